//! ACL evaluation, as in Kafka's `StandardAuthorizer`.
//!
//! Super users are always allowed. For others, a matching DENY overrides every ALLOW. Without a matching ALLOW access
//! is denied, unless the resource has no ACLs at all and `allow.everyone.if.no.acl.found` is set.

use std::collections::BTreeSet;

use crate::{
    acl::{Acl, Operation, PatternType, Permission, ResourceType, WILDCARD},
    acls::Acls,
    principal::Principal,
};

/// Authorizes operations against a set of ACLs (`StandardAuthorizer`).
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Authorizer {
    /// `super.users`, each in the form `User:alice`.
    pub super_users: BTreeSet<String>,
    /// `allow.everyone.if.no.acl.found`
    pub allow_if_no_acl: bool,
}

/// The client that an operation is authorized for.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Requester {
    /// The authenticated user.
    pub principal: Principal,
    /// The client's IP address.
    pub host: String,
}

impl Authorizer {
    /// True if the client may perform the operation on the resource. DENY takes precedence over ALLOW.
    pub fn allows(
        &self,
        acls: &Acls,
        requester: &Requester,
        operation: Operation,
        resource: (ResourceType, &str),
    ) -> bool {
        if self.super_users.contains(requester.principal.as_str()) {
            return true;
        }
        let (kind, name) = resource;
        let mut is_known = false;
        let mut is_allowed = false;
        for acl in acls.for_resource(kind, name) {
            is_known = true;
            if !acl.matches_client(requester.principal.as_str(), &requester.host)
                || !acl.covers(operation)
            {
                continue;
            }
            match acl.permission {
                Permission::Deny => return false,
                Permission::Allow => is_allowed = true,
            }
        }
        is_allowed || (!is_known && self.allow_if_no_acl)
    }

    /// True if the operation is allowed on at least one possible resource of the type
    /// (`Authorizer.authorizeByResourceType`).
    pub fn allows_any(
        &self,
        acls: &Acls,
        requester: &Requester,
        operation: Operation,
        kind: ResourceType,
    ) -> bool {
        // Kafka probes the same dummy name, which covers super users and `allow.everyone.if.no.acl.found`.
        if self.allows(acls, requester, operation, (kind, "hardcode")) {
            return true;
        }
        let relevant = acls.of_type(kind).filter(|acl| {
            acl.matches_client(requester.principal.as_str(), &requester.host)
                && (acl.operation == operation || acl.operation == Operation::All)
        });
        let (allowing, denying): (Vec<_>, Vec<_>) =
            relevant.partition(|acl| acl.permission == Permission::Allow);
        allowing.iter().any(|allowed| !denying.iter().any(|denied| covers_all(denied, allowed)))
    }
}

/// True if the pattern of `acl` matches every resource that the pattern of `other` does.
fn covers_all(acl: &Acl, other: &Acl) -> bool {
    match acl.pattern_type {
        PatternType::Prefixed => other.resource_name.starts_with(&acl.resource_name),
        PatternType::Literal => {
            acl.resource_name == WILDCARD
                || (other.pattern_type == PatternType::Literal
                    && other.resource_name == acl.resource_name)
        }
    }
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;

    use super::*;

    /// Reads lines such as `User:alice@* allow Read Topic orders*`, where a trailing `*` makes the name a prefix.
    fn acls(lines: &[&str]) -> Acls {
        let mut acls = Acls::default();
        for (id, line) in (1..).zip(lines) {
            let words: [&str; 4] = line.split(' ').collect::<Vec<_>>().try_into().unwrap();
            let [requester, permission, operation, name] = words;
            let (principal, host) = requester.split_once('@').unwrap();
            let prefix = name.strip_suffix('*').filter(|prefix| !prefix.is_empty());
            let acl = Acl {
                resource_type: ResourceType::Topic,
                resource_name: prefix.unwrap_or(name).to_owned(),
                pattern_type: prefix.map_or(PatternType::Literal, |_| PatternType::Prefixed),
                principal: principal.to_owned(),
                host: host.to_owned(),
                operation: match operation {
                    "read" => Operation::Read,
                    "write" => Operation::Write,
                    "describe" => Operation::Describe,
                    "alter-configs" => Operation::AlterConfigs,
                    _ => Operation::All,
                },
                permission: if permission == "deny" { Permission::Deny } else { Permission::Allow },
            };
            acls.insert(Uuid::from_u128(id), acl);
        }
        acls
    }

    fn alice() -> Requester {
        Requester { principal: Principal::user("alice"), host: "10.0.0.1".into() }
    }

    #[test]
    fn an_acl_matches_by_user_host_name_and_operation() {
        use Operation as O;
        let cases: &[(&[&str], Operation, bool)] = &[
            (&[], O::Read, false),
            (&["User:alice@* allow read orders"], O::Read, true),
            (&["User:alice@* allow read orders"], O::Write, false),
            (&["User:alice@* allow read orders"], O::Describe, true),
            (&["User:alice@* allow describe orders"], O::Read, false),
            (&["User:alice@* allow alter-configs orders"], O::DescribeConfigs, true),
            (&["User:alice@* allow alter-configs orders"], O::Describe, false),
            (&["User:alice@* allow all orders"], O::Write, true),
            (&["User:alice@10.0.0.1 allow read orders"], O::Read, true),
            (&["User:alice@10.0.0.2 allow read orders"], O::Read, false),
            (&["User:alice@10.0.0.0/8 allow read orders"], O::Read, true),
            (&["User:alice@10.1.0.0/16 allow read orders"], O::Read, false),
            (&["User:alice@* allow read *", "User:*@10.0.0.0/24 deny read *"], O::Read, false),
            (&["User:bob@* allow read orders"], O::Read, false),
            (&["User:*@* allow read orders"], O::Read, true),
            (&["User:alice@* allow read *"], O::Read, true),
            (&["User:alice@* allow read ord*"], O::Read, true),
            (&["User:alice@* allow read ord"], O::Read, false),
            (&["User:alice@* allow read orders2*"], O::Read, false),
            (&["User:alice@* allow read *", "User:*@* deny read o*"], O::Read, false),
            (&["User:alice@* allow read orders", "User:alice@* deny all *"], O::Read, false),
            (&["User:alice@* allow read orders", "User:alice@* deny read *"], O::Describe, true),
        ];
        for (lines, operation, expected) in cases {
            let resource = (ResourceType::Topic, "orders");
            let allowed =
                Authorizer::default().allows(&acls(lines), &alice(), *operation, resource);
            assert_eq!(allowed, *expected, "{lines:?} {operation:?}");
        }
    }

    #[test]
    fn a_resource_without_acls_follows_allow_everyone_if_no_acl_found() {
        let authorizer = Authorizer { allow_if_no_acl: true, ..Authorizer::default() };
        let acls = acls(&["User:bob@* allow read orders"]);
        let allows =
            |name| authorizer.allows(&acls, &alice(), Operation::Read, (ResourceType::Topic, name));
        assert!(allows("payments") && !allows("orders"));
    }

    #[test]
    fn some_topic_is_allowed_unless_all_that_allow_are_denied() {
        let cases: &[(&[&str], bool)] = &[
            (&[], false),
            (&["User:alice@* allow write orders"], true),
            (&["User:alice@* allow read orders"], false),
            (&["User:alice@* allow write orders", "User:alice@* deny write orders"], false),
            (&["User:alice@* allow write orders", "User:alice@* deny write ord*"], false),
            (&["User:alice@* allow write orders*", "User:alice@* deny write orders"], true),
            (&["User:alice@* allow write orders", "User:alice@* deny write *"], false),
            (&["User:alice@* allow write *", "User:alice@* deny write h*"], true),
        ];
        for (lines, expected) in cases {
            let (acls, authorizer) = (acls(lines), Authorizer::default());
            let any = authorizer.allows_any(&acls, &alice(), Operation::Write, ResourceType::Topic);
            assert_eq!(any, *expected, "{lines:?}");
        }
    }
}
