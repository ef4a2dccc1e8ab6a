//! ACLs, SCRAM credentials and quotas.

use bytes::Bytes;
use kafka_protocol::messages::alter_client_quotas_request::{EntityData, EntryData, OpData};
use kafka_protocol::messages::alter_user_scram_credentials_request::{
    ScramCredentialDeletion, ScramCredentialUpsertion,
};
use kafka_protocol::messages::{
    AlterClientQuotasRequest, AlterUserScramCredentialsRequest, CreateAclsRequest,
    DeleteAclsRequest, DescribeAclsRequest, DescribeClientQuotasRequest,
    DescribeUserScramCredentialsRequest, SaslAuthenticateRequest, SaslHandshakeRequest,
    create_acls_request::AclCreation, delete_acls_request::DeleteAclsFilter,
    describe_client_quotas_request::ComponentData,
    describe_user_scram_credentials_request::UserName,
};
use kafka_protocol::protocol::StrBytes;

use crate::oracle::{message::message, session::Session};

/// Returns an ACL for a principal on any host.
pub fn acl(
    resource_type: i8,
    resource_name: &'static str,
    resource_pattern_type: i8,
    principal: &'static str,
    operation: i8,
) -> AclCreation {
    let acl =
        message!(AclCreation { resource_type, resource_name, resource_pattern_type, principal });
    acl.with_host("*".into()).with_operation(operation).with_permission_type(3)
}

/// Returns the requests that describe and delete by a filter: resource type, name, pattern, operation and permission.
pub fn filters(
    filter: (i8, Option<&'static str>, i8, i8, i8),
) -> (DescribeAclsRequest, DeleteAclsRequest) {
    let (resource_type_filter, name, pattern_type_filter, operation, permission_type) = filter;
    let name = name.map(StrBytes::from_static_str);
    let describe =
        message!(DescribeAclsRequest { resource_type_filter, pattern_type_filter, operation });
    let delete =
        message!(DeleteAclsFilter { resource_type_filter, pattern_type_filter, operation });
    let describe =
        describe.with_permission_type(permission_type).with_resource_name_filter(name.clone());
    let filters = [delete.with_permission_type(permission_type).with_resource_name_filter(name)];
    (describe, message!(DeleteAclsRequest { filters }))
}

pub fn acls(session: &mut Session<'_>) {
    session.about("creation");
    for acl in [
        acl(2, "ruled", 3, "User:alice", 3),
        acl(2, "ruled", 3, "User:alice", 3),
        acl(2, "rul", 4, "User:bob", 4),
        acl(3, "*", 3, "User:alice", 3),
        acl(4, "kafka-cluster", 3, "User:alice", 7),
        acl(4, "other", 3, "User:alice", 7),
        acl(2, "", 3, "User:alice", 3),
        acl(2, "ruled", 1, "User:alice", 3),
        acl(2, "ruled", 2, "User:alice", 3),
        acl(2, "ruled", 3, "alice", 3),
        acl(2, "ruled", 3, "", 3),
        acl(2, "ruled", 3, "User:alice", 1),
        acl(2, "ruled", 3, "User:alice", 0),
        acl(1, "ruled", 3, "User:alice", 3),
        acl(0, "ruled", 3, "User:alice", 3),
        acl(2, "no topic", 3, "User:alice", 3),
        acl(2, "ruled", 3, "User:alice", 12),
    ] {
        session.call_all_versions(&message!(CreateAclsRequest { creations: [acl] }));
    }
    session.about("filters");
    for filter in [
        (1, None, 1, 1, 1),
        (2, Some("ruled"), 3, 1, 1),
        (2, Some("ruled"), 2, 1, 1),
        (2, Some("ruled"), 4, 1, 1),
        (2, None, 1, 4, 1),
        (2, None, 1, 1, 2),
        (0, None, 1, 1, 1),
        (2, None, 0, 1, 1),
        (2, None, 1, 0, 1),
        (2, None, 1, 1, 0),
    ] {
        let (describe, delete) = filters(filter);
        session.call_all_versions(&describe);
        if filter.0 != 1 {
            session.call_all_versions(&delete);
        }
    }
}

pub fn scram(session: &mut Session<'_>) {
    let upsert = |name: &'static str, mechanism, iterations, salt: &'static str| {
        let salted_password = Bytes::from_static(&[7; 32]);
        message!(ScramCredentialUpsertion { name, mechanism, iterations, salt, salted_password })
    };
    for changes in [
        vec![upsert("carol", 1, 4096, "salt")],
        vec![upsert("carol", 1, 4095, "salt")],
        vec![upsert("carol", 1, 100_000, "salt")],
        vec![upsert("carol", 0, 4096, "salt")],
        vec![upsert("carol", 9, 4096, "salt")],
        vec![upsert("", 1, 4096, "salt")],
        vec![upsert("carol", 1, 4096, "")],
        vec![upsert("carol", 1, 4096, "salt"), upsert("carol", 1, 4097, "salt")],
    ] {
        session
            .call_all_versions(&message!(AlterUserScramCredentialsRequest { upsertions: changes }));
    }
    let ask = |names: &[&'static str]| {
        let users: Vec<_> = names.iter().map(|&name| message!(UserName { name })).collect();
        message!(DescribeUserScramCredentialsRequest { users })
    };
    session.until(0, &ask(&["carol"]), |response| response.results[0].error_code == 0);
    session.call_all_versions(&ask(&["carol", "nobody", ""]));
    session.call_all_versions(&ask(&["carol", "carol"]));
    session.call_all_versions(&ask(&[]));
    for (name, mechanism) in [("carol", 2), ("nobody", 1), ("carol", 9), ("", 1), ("carol", 1)] {
        let deletion = message!(ScramCredentialDeletion { name, mechanism });
        session.call_all_versions(&message!(AlterUserScramCredentialsRequest {
            deletions: [deletion]
        }));
    }
    let all = message!(DescribeUserScramCredentialsRequest { users: None });
    session.until(0, &all, |response| response.results.is_empty());
    session.call_all_versions(&all);
}

pub fn quotas(session: &mut Session<'_>) {
    let dave = ("user", Some("dave"));
    for (entity, key, value, remove) in [
        (vec![dave], "producer_byte_rate", 1000.0, false),
        (vec![dave, ("client-id", None)], "request_percentage", 50.5, false),
        (vec![("ip", Some("127.0.0.9"))], "connection_creation_rate", 5.0, false),
        (vec![dave], "speed", 1.0, false),
        (vec![dave], "producer_byte_rate", -1.0, false),
        (vec![dave], "producer_byte_rate", 0.5, false),
        (vec![dave], "connection_creation_rate", 5.0, false),
        (vec![dave, ("ip", None)], "connection_creation_rate", 5.0, false),
        (vec![dave, dave], "producer_byte_rate", 1.0, false),
        (vec![("planet", Some("earth"))], "producer_byte_rate", 1.0, false),
        (vec![("user", Some(""))], "producer_byte_rate", 1.0, false),
        (vec![], "producer_byte_rate", 1.0, false),
        (vec![dave], "consumer_byte_rate", 0.0, true),
        (vec![dave, ("client-id", None)], "request_percentage", 0.0, true),
    ] {
        let part = |(kind, name): (&'static str, Option<&'static str>)| {
            let name = name.map(StrBytes::from_static_str);
            message!(EntityData { entity_type: kind, entity_name: name })
        };
        let entity: Vec<_> = entity.into_iter().map(part).collect();
        let op = message!(OpData { key, value, remove });
        let entry = message!(EntryData { entity, ops: vec![op] });
        session.call_all_versions(&message!(AlterClientQuotasRequest { entries: vec![entry] }));
    }
    let part = |entity_type: &'static str, match_type, name: Option<&'static str>| {
        let name = name.map(StrBytes::from_static_str);
        message!(ComponentData { entity_type, match_type, _match: name })
    };
    for components in [
        vec![],
        vec![part("user", 0, Some("dave"))],
        vec![part("user", 1, None)],
        vec![part("user", 2, None), part("client-id", 2, None)],
        vec![part("user", 2, None), part("user", 2, None)],
        vec![part("ip", 2, None), part("user", 2, None)],
        vec![part("ip", 0, Some("nowhere.invalid"))],
        vec![part("planet", 2, None)],
        vec![part("", 2, None)],
        vec![part("user", 0, None)],
        vec![part("user", 1, Some("dave"))],
        vec![part("user", 9, None)],
    ] {
        session.call_all_versions(&message!(DescribeClientQuotasRequest { components }));
    }
}

/// A listener without SASL does not support authentication.
pub fn sasl(session: &mut Session<'_>) {
    session.call_all_versions(&message!(SaslHandshakeRequest { mechanism: "PLAIN" }));
    session.call_all_versions(&SaslAuthenticateRequest::default());
}
