//! Indices, aliases, templates and documents.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use retrial_plan::matches_pattern;
use serde_json::{Value, json};
use tokio::sync::oneshot;
use xxhash_rust::xxh3::xxh3_128_with_seed;

use super::json::{illegal, list, members, merge, text};
use super::settings::{self, GC_DELETES, REFRESH_INTERVAL};
use crate::http::{Failure, Wait};
use crate::names::generalise;

const MAX_NAME_BYTES: usize = 255;

/// The default of `cluster.max_shards_per_node`.
const MAX_INDICES: usize = 1_000;

#[derive(Default)]
pub(super) struct Store {
    pub indices: BTreeMap<String, Index>,
    /// Templates, policies, pipelines and scripts, by the path of their API and their name.
    pub resources: BTreeMap<(String, String), Value>,
    now: i64,
    ids: u64,
}

#[derive(Default)]
pub(super) struct Index {
    /// An object with the objects `aliases`, `mappings` and `settings`.
    pub definition: Value,
    pub documents: BTreeMap<String, Arc<Document>>,
    /// The documents at the last refresh. A program that searches for duplicates misses the later ones in production too.
    pub searchable: BTreeMap<String, Arc<Document>>,
    unrefreshed: BTreeSet<String>,
    /// When it was created, or when its refresh interval changed. The periodic refreshes count from then.
    scheduled: i64,
    /// The requests that wait for the next refresh. Dropping one of these wakes its request.
    listeners: Vec<oneshot::Sender<()>>,
    pub next_sequence: u64,
}

pub(super) struct Document {
    /// `None` once it is deleted.
    pub source: Option<Value>,
    pub version: u64,
    pub sequence: u64,
    pub written: i64,
    pub has_generated_id: bool,
}

impl Store {
    /// Does the periodic refreshes that were due since the last request.
    pub fn advance(&mut self, now: i64) {
        let before = std::mem::replace(&mut self.now, now);
        let due =
            self.indices.values_mut().filter(|it| it.next_refresh(before) != it.next_refresh(now));
        due.for_each(Index::refresh);
    }

    /// Returns a new id. It depends on the time, so that a contract masks it wherever a program passes it on.
    pub fn generate_id(&mut self) -> String {
        self.ids += 1;
        format!("{:020x}", xxh3_128_with_seed(&self.now.to_le_bytes(), self.ids) >> 48)
    }

    /// Returns the indices for a list of names, aliases and patterns.
    pub fn select(&self, patterns: &str) -> Vec<String> {
        let all = self.indices.iter().filter(|(name, index)| {
            is_selected(patterns, name) || index.aliases().any(|it| is_selected(patterns, it.0))
        });
        all.map(|(name, _)| name.clone()).collect()
    }

    pub fn is_alias(&self, name: &str) -> bool {
        self.indices.values().any(|it| it.definition["aliases"].get(name).is_some())
    }

    /// Returns the one index behind a name, which need not exist.
    pub fn resolve(&self, name: &str) -> Result<String, Failure> {
        let all = self.indices.iter();
        let all: Vec<_> =
            all.filter_map(|(own, it)| Some((own, it.definition["aliases"].get(name)?))).collect();
        match all.iter().find(|(_, alias)| all.len() == 1 || alias["is_write_index"] == true) {
            Some((index, _)) => Ok((*index).clone()),
            None if all.is_empty() => Ok(name.to_owned()),
            None => Err(illegal(&format!("no write index is defined for alias [{name}]"))),
        }
    }

    /// Returns `index orders-*` for `orders-2026.01.02`, and for an alias of it.
    pub fn destination(&self, name: &str) -> String {
        let name = self.resolve(name).unwrap_or_else(|_| name.to_owned());
        let words = name.split_inclusive(['-', '_', '.']);
        let constant: String = words.take_while(|it| generalise(it) == *it).collect();
        format!("index {constant}{}", if constant == name { "" } else { "*" })
    }

    pub fn document(&self, index: &str, id: &str) -> Option<Arc<Document>> {
        let index = self.indices.get(index)?;
        let is_known = |it: &Document| self.now - it.written < GC_DELETES.of(&index.definition);
        index.documents.get(id).filter(|it| it.source.is_some() || is_known(it)).cloned()
    }

    pub fn resource(&self, kind: &str, name: &str) -> Option<&Value> {
        self.resources.get(&(kind.to_owned(), name.to_owned()))
    }

    /// Returns an index, which is created from the templates if it does not exist.
    pub fn open(&mut self, name: &str) -> Result<&mut Index, Failure> {
        let mut new = Index { scheduled: self.now, ..Index::default() };
        if !self.indices.contains_key(name) {
            if name.starts_with('<') {
                return Err(Failure::Unsupported("date math in the name of an index".into()));
            }
            let is_invalid = |it: char| it.is_uppercase() || "\\/*?\"<>| ,#:".contains(it);
            if matches!(name, "" | "." | "..")
                || name.len() > MAX_NAME_BYTES
                || name.starts_with(['_', '-', '+'])
                || name.contains(is_invalid)
                || self.is_alias(name)
            {
                let why = format!("Invalid index name [{name}]");
                return Err(Failure::Error(400, "invalid_index_name_exception", why));
            }
            if self.indices.len() == MAX_INDICES {
                return Err(illegal("this cluster has the maximum number of shards open"));
            }
            let settings = json!({ "number_of_shards": "1", "number_of_replicas": "0" });
            new.definition =
                json!({ "aliases": {}, "mappings": {}, "settings": { "index": settings } });
            self.templates(name).into_iter().for_each(|it| new.define(it, self.now));
        }
        Ok(self.indices.entry(name.to_owned()).or_insert(new))
    }

    /// Returns the definitions for a new index, in the order in which they apply.
    fn templates(&self, index: &str) -> Vec<&Value> {
        let matching = |kind: &str, rank: &str| {
            let all = self.resources.iter().filter(|((own, _), it)| {
                own == kind
                    && list(&it["index_patterns"])
                        .iter()
                        .any(|it| matches_pattern(&text(it), index))
            });
            let mut all: Vec<_> = all.map(|(_, it)| it).collect();
            all.sort_by_key(|it| it[rank].as_i64().unwrap_or(0));
            all
        };
        let Some(template) = matching("_index_template", "priority").pop() else {
            return matching("_template", "order");
        };
        let components = list(&template["composed_of"]).iter();
        let components =
            components.filter_map(|it| self.resource("_component_template", &text(it)));
        components.chain([template]).map(|it| &it["template"]).collect()
    }
}

/// True unless a list of patterns has a wildcard, or stands for all.
pub(super) fn is_one_name(patterns: &str) -> bool {
    !matches!(patterns, "" | "_all") && !patterns.contains('*')
}

/// True if a name is in a list of patterns. An empty list has all.
pub(super) fn is_selected(patterns: &str, name: &str) -> bool {
    patterns.split(',').fold(false, |is_in, pattern| match pattern.strip_prefix('-') {
        Some(excluded) => is_in && !matches_pattern(excluded, name),
        None => is_in || matches!(pattern, "" | "_all") || matches_pattern(pattern, name),
    })
}

impl Index {
    pub fn aliases(&self) -> impl Iterator<Item = (&String, &Value)> {
        members(&self.definition["aliases"])
    }

    /// Adds aliases, mappings and settings.
    pub fn define(&mut self, definition: &Value, now: i64) {
        let interval = REFRESH_INTERVAL.of(&self.definition);
        for part in ["aliases", "mappings"].into_iter().filter(|it| definition[*it].is_object()) {
            merge(&mut self.definition[part], &definition[part]);
        }
        for (name, value) in settings::given(definition) {
            let all = &mut self.definition["settings"]["index"];
            match value {
                Value::Null => _ = all.as_object_mut().map(|it| it.remove(name)),
                Value::Number(_) | Value::Bool(_) => all[name] = text(value).into(),
                _ => all[name] = value.clone(),
            }
        }
        if REFRESH_INTERVAL.of(&self.definition) != interval {
            self.scheduled = now;
            self.refresh();
        }
    }

    /// Returns the time of its first periodic refresh after this one, if it has any.
    fn next_refresh(&self, now: i64) -> Option<i64> {
        let interval = Some(REFRESH_INTERVAL.of(&self.definition)).filter(|it| *it > 0)?;
        Some(now.saturating_add(interval - (now - self.scheduled).rem_euclid(interval)))
    }

    /// Returns the wait for its next refresh, whether that is periodic or another request asks for it.
    pub fn wait_for_refresh(&mut self, now: i64) -> Wait {
        let (listener, over) = oneshot::channel();
        self.listeners.push(listener);
        let most = self
            .next_refresh(now)
            .map_or(Duration::MAX, |it| Duration::from_millis(it.abs_diff(now)));
        Wait { most, over }
    }

    pub fn insert(&mut self, id: &str, document: Arc<Document>) {
        self.next_sequence += 1;
        self.unrefreshed.insert(id.to_owned());
        self.documents.insert(id.to_owned(), document);
    }

    pub fn refresh(&mut self) {
        self.listeners.clear();
        for id in std::mem::take(&mut self.unrefreshed) {
            self.searchable.extend(self.documents.get(&id).map(|it| (id, Arc::clone(it))));
        }
    }
}
