//! All ACLs of a cluster, indexed by id and by resource.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use uuid::Uuid;

use crate::{
    acl::{Acl, PatternType, ResourceType, WILDCARD},
    filter::AclFilter,
};

/// A set of ACLs. Every entry of `by_id` is also in `by_resource`, under its resource type and pattern name.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Acls {
    by_id: BTreeMap<Uuid, Arc<Acl>>,
    by_resource: BTreeMap<ResourceType, BTreeMap<String, BTreeSet<Arc<Acl>>>>,
}

impl Acls {
    /// True if there are no ACLs.
    pub fn is_empty(&self) -> bool {
        self.by_id.is_empty()
    }

    /// Returns all entries with their ids.
    pub fn iter(&self) -> impl Iterator<Item = (Uuid, &Acl)> {
        self.by_id.iter().map(|(id, acl)| (*id, acl.as_ref()))
    }

    /// True if an equal entry exists, under any id.
    pub fn contains(&self, acl: &Acl) -> bool {
        let names = self.by_resource.get(&acl.resource_type);
        let of_name = names.and_then(|names| names.get(&acl.resource_name));
        of_name.is_some_and(|acls| acls.contains(acl))
    }

    /// Adds an ACL, replacing any with the same id.
    pub fn insert(&mut self, id: Uuid, acl: Acl) {
        self.remove(id);
        let acl = Arc::new(acl);
        let names = self.by_resource.entry(acl.resource_type).or_default();
        names.entry(acl.resource_name.clone()).or_default().insert(Arc::clone(&acl));
        self.by_id.insert(id, acl);
    }

    /// Removes an ACL. An unknown id is ignored.
    pub fn remove(&mut self, id: Uuid) {
        let Some(acl) = self.by_id.remove(&id) else { return };
        let Some(names) = self.by_resource.get_mut(&acl.resource_type) else { return };
        if let Some(acls) = names.get_mut(&acl.resource_name) {
            acls.remove(&acl);
            if acls.is_empty() {
                names.remove(&acl.resource_name);
            }
        }
        if names.is_empty() {
            self.by_resource.remove(&acl.resource_type);
        }
    }

    /// Returns the ACLs that match a filter, with their ids.
    pub fn matching<'a>(&'a self, filter: &'a AclFilter) -> impl Iterator<Item = (Uuid, &'a Acl)> {
        self.iter().filter(move |(_, acl)| filter.matches(acl))
    }

    /// Returns the ACLs whose patterns match the resource.
    pub fn for_resource<'a>(
        &'a self,
        kind: ResourceType,
        name: &'a str,
    ) -> impl Iterator<Item = &'a Acl> {
        let names = self.by_resource.get(&kind);
        let by_prefix = name
            .char_indices()
            .filter_map(move |(start, last)| names?.get(&name[..start + last.len_utf8()]))
            .flatten()
            .filter(move |acl| {
                acl.pattern_type == PatternType::Prefixed || acl.resource_name == name
            });
        let by_wildcard = names
            .and_then(|names| names.get(WILDCARD))
            .into_iter()
            .flatten()
            .filter(|acl| acl.pattern_type == PatternType::Literal);
        by_prefix.chain(by_wildcard).map(Arc::as_ref)
    }

    /// Returns all ACLs for a resource type.
    pub fn of_type(&self, kind: ResourceType) -> impl Iterator<Item = &Acl> {
        let names = self.by_resource.get(&kind).into_iter().flatten();
        names.flat_map(|(_, acls)| acls).map(Arc::as_ref)
    }
}
