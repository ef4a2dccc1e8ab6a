//! The cases: functions that send requests and assert nothing. Only their transcripts are compared.

mod acls;
mod cluster;
mod configs;
mod consumer_groups;
mod groups;
mod logins;
mod mixed_groups;
mod offsets;
mod records;
mod share_groups;
mod storage;
mod topics;
mod transactions;

use super::{server::Setup, session::Session};

type Case = fn(&mut Session<'_>);

/// Cases that share a broker, in their order.
pub struct Group {
    pub setup: Setup,
    pub cases: &'static [(&'static str, Case)],
}

const ANYONE: Setup = Setup {
    listener: "PLAINTEXT",
    settings: &[
        ("offsets.topic.replication.factor", "1"),
        ("offsets.topic.num.partitions", "1"),
        ("transaction.state.log.replication.factor", "1"),
        ("transaction.state.log.min.isr", "1"),
        ("transaction.state.log.num.partitions", "1"),
        ("auto.create.topics.enable", "false"),
        ("group.initial.rebalance.delay.ms", "0"),
        ("group.min.session.timeout.ms", "100"),
        ("log.cleaner.backoff.ms", "200"),
        ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
        ("super.users", "User:ANONYMOUS"),
    ],
    login: None,
};

const USERS: Setup = Setup {
    listener: "SASL_PLAINTEXT",
    settings: &[
        ("offsets.topic.replication.factor", "1"),
        ("offsets.topic.num.partitions", "1"),
        ("transaction.state.log.replication.factor", "1"),
        ("transaction.state.log.min.isr", "1"),
        ("transaction.state.log.num.partitions", "1"),
        ("sasl.enabled.mechanisms", "PLAIN"),
        (
            "listener.name.sasl_plaintext.plain.sasl.jaas.config",
            "org.apache.kafka.common.security.plain.PlainLoginModule required username=\"admin\" \
             password=\"secret\" user_admin=\"secret\" user_alice=\"wonderland\";",
        ),
        ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
        ("super.users", "User:admin;User:ANONYMOUS"),
    ],
    login: Some(("admin", "secret")),
};

const LOGINS: Group = Group {
    setup: USERS,
    cases: &[
        ("logins", logins::logins),
        ("rights", logins::acls),
        ("rights_to_settings", logins::acls_to_settings),
    ],
};

const SHARES: Group = Group {
    setup: Setup {
        listener: "PLAINTEXT",
        settings: &[
            ("offsets.topic.replication.factor", "1"),
            ("offsets.topic.num.partitions", "1"),
            ("transaction.state.log.replication.factor", "1"),
            ("transaction.state.log.min.isr", "1"),
            ("transaction.state.log.num.partitions", "1"),
            ("share.coordinator.state.topic.replication.factor", "1"),
            ("share.coordinator.state.topic.min.isr", "1"),
            ("share.coordinator.state.topic.num.partitions", "1"),
            ("group.share.assignment.interval.ms", "0"),
            ("group.share.min.record.lock.duration.ms", "1000"),
        ],
        login: None,
    },
    cases: &[
        ("share_groups", share_groups::members),
        ("share_deliveries", share_groups::deliveries),
        ("share_state", share_groups::state),
    ],
};

pub const GROUPS: &[Group] = &[
    LOGINS,
    SHARES,
    Group {
        setup: ANYONE,
        cases: &[
            ("api_versions", cluster::api_versions),
            ("describe_cluster", cluster::describe_cluster),
            ("metadata", cluster::metadata),
            ("describe_quorum", cluster::describe_quorum),
            ("requests_of_nodes", cluster::requests_of_nodes),
            ("malformed", cluster::malformed),
            ("update_features", cluster::update_features),
            ("create_topics", topics::create_topics),
            ("topic_settings", topics::topic_settings),
            ("delete_topics", topics::delete_topics),
            ("create_partitions", topics::create_partitions),
            ("describe_topic_partitions", topics::describe_topic_partitions),
            ("replicas", topics::replicas),
            ("produce", records::produce),
            ("broken_batches", records::broken_batches),
            ("idempotence", records::idempotence),
            ("fetch", records::fetch),
            ("fetch_as_a_follower", records::fetch_as_a_follower),
            ("fetch_sessions", records::fetch_sessions),
            ("list_offsets", records::list_offsets),
            ("delete_records", records::delete_records),
            ("find_coordinator", groups::find_coordinator),
            ("join_group", groups::join_group),
            ("static_members", groups::static_members),
            ("commit", offsets::commit),
            ("groups", offsets::groups),
            ("consumer_groups", consumer_groups::consumer_groups),
            ("created_again", topics::created_again),
            ("transactions", transactions::transactions),
            ("continuing_producers", transactions::continuing),
            ("transaction_errors", transactions::errors),
            ("markers", transactions::markers),
            ("compression", storage::compression),
            ("compaction", storage::compaction),
            ("log_dirs", storage::log_dirs),
            ("describe_configs", configs::describe_configs),
            ("alter_configs", configs::alter_configs),
            ("acls", acls::acls),
            ("scram", acls::scram),
            ("quotas", acls::quotas),
            ("sasl_without_a_login", acls::sasl),
            ("mixed_groups", mixed_groups::mixed_groups),
        ],
    },
];
