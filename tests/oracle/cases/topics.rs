//! Topics: creation, deletion, partitions and replicas.

use kafka_protocol::{
    messages::{
        AlterPartitionReassignmentsRequest, BrokerId, CreatePartitionsRequest, CreateTopicsRequest,
        DeleteTopicsRequest, DescribeTopicPartitionsRequest, ElectLeadersRequest,
        ListPartitionReassignmentsRequest, MetadataRequest, OffsetFetchRequest,
        alter_partition_reassignments_request::{ReassignablePartition, ReassignableTopic},
        create_partitions_request::{CreatePartitionsAssignment, CreatePartitionsTopic},
        create_topics_request::{CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig},
        delete_topics_request::DeleteTopicState,
        describe_topic_partitions_request::{Cursor, TopicRequest},
        elect_leaders_request::TopicPartitions,
        list_partition_reassignments_request::ListPartitionReassignmentsTopics,
        metadata_request::MetadataRequestTopic,
        offset_fetch_request::{OffsetFetchRequestGroup, OffsetFetchRequestTopics},
    },
    protocol::StrBytes,
};
use uuid::Uuid;

use super::offsets::commit_of;
use super::records::{at, fetch_from, plain, produce_to};
use crate::oracle::message::message;
use crate::oracle::session::{Session, owned};

pub fn create_topics(session: &mut Session<'_>) {
    let topic = |name: StrBytes, num_partitions, replication_factor| {
        message!(CreatableTopic { num_partitions, replication_factor }).with_name(name.into())
    };
    let request = |topics: Vec<_>| message!(CreateTopicsRequest { topics, timeout_ms: 10_000 });
    session.topic("exists", 1, &[]);
    session.about("once in each version");
    for version in 2..=4 {
        session.call(version, &request(vec![topic(owned(&format!("created-{version}")), 2, 1)]));
    }
    session.about("names");
    let long = "x".repeat(250);
    let internal = ["__consumer_offsets", "__cluster_metadata"];
    for name in
        [&["exists"], &internal[..], &["", ".", "..", "a topic", "a/b", "é", &long]].concat()
    {
        session.call(4, &request(vec![topic(owned(name), 1, 1)]));
    }
    session.call(4, &request(vec![topic("dotted.name".into(), 1, 1)]));
    session.call(4, &request(vec![topic("dotted_name".into(), 1, 1)]));
    session.call(4, &request(vec![topic("twice".into(), 1, 1), topic("twice".into(), 1, 1)]));
    session.about("numbers");
    for (partitions, replicas) in [(0, 1), (-2, 1), (1, 0), (1, -2), (1, 2), (1, 100)] {
        session.call(4, &request(vec![topic("wrong-numbers".into(), partitions, replicas)]));
    }
    session.about("validation alone");
    let validate = request(vec![topic("validated".into(), 1, 1), topic("exists".into(), 1, 1)]);
    session.call(4, &validate.with_validate_only(true));
    session.about("assignments");
    let assigned = |partitions: &[(i32, &[i32])]| {
        let assignment = |&(index, brokers): &(i32, &[i32])| {
            let brokers: Vec<_> = brokers.iter().copied().map(BrokerId).collect();
            message!(CreatableReplicaAssignment { partition_index: index, broker_ids: brokers })
        };
        let assignments = partitions.iter().map(assignment).collect();
        topic("assigned".into(), -1, -1).with_assignments(assignments)
    };
    for wrong in [
        &[(0, &[7][..])][..],
        &[(0, &[])],
        &[(0, &[1, 1])],
        &[(1, &[1])],
        &[(0, &[1]), (0, &[1])],
        &[(0, &[-1])],
    ] {
        session.call(4, &request(vec![assigned(wrong)]));
    }
    session.call(4, &request(vec![assigned(&[(0, &[1])]).with_num_partitions(1)]));
    session.call(4, &request(vec![assigned(&[(0, &[1])]).with_replication_factor(1)]));
    session.call(4, &request(vec![assigned(&[(0, &[1]), (1, &[1])])]));
}

/// From version 5, the response includes all settings.
pub fn topic_settings(session: &mut Session<'_>) {
    for version in 5..=7 {
        let mut topic = message!(CreatableTopic { num_partitions: -1, replication_factor: -1 });
        topic.name = owned(&format!("created-{version}")).into();
        session
            .call(version, &message!(CreateTopicsRequest { topics: [topic], timeout_ms: 10_000 }));
    }
    for (name, value) in [
        ("retention.ms", Some("1000")),
        ("retention.ms", Some("soon")),
        ("retention.ms", Some("-2")),
        ("retention.ms", None),
        ("cleanup.policy", Some("keep")),
        ("no.such.setting", Some("1")),
        ("min.insync.replicas", Some("0")),
    ] {
        let value = value.map(StrBytes::from_static_str);
        let configs = [message!(CreatableTopicConfig { name, value })];
        let topic = message!(CreatableTopic { name: "set", num_partitions: 1, configs });
        let topics = [topic.with_replication_factor(1)];
        session.call(4, &message!(CreateTopicsRequest { topics, validate_only: true }));
    }
}

pub fn delete_topics(session: &mut Session<'_>) {
    for version in 1..=5 {
        session.topic("deleted", 1, &[]);
        let topic_names = ["deleted", "deleted-none", ""];
        session.call(version, &message!(DeleteTopicsRequest { topic_names, timeout_ms: 10_000 }));
    }
    let (id, other) = (session.topic("deleted", 1, &[]), session.topic("deleted-2", 1, &[]));
    let delete = |topics: Vec<DeleteTopicState>| {
        message!(DeleteTopicsRequest { topics, timeout_ms: 10_000 })
    };
    let by_id = |id: Uuid| message!(DeleteTopicState { topic_id: id });
    session.about("what names no topic, or two");
    session.call(6, &delete(vec![by_id(Uuid::nil())]));
    session.call(6, &delete(vec![by_id(Uuid::from_u128(7))]));
    session.call(6, &delete(vec![message!(DeleteTopicState { name: "deleted", topic_id: id })]));
    session.call(6, &delete(vec![message!(DeleteTopicState { name: "deleted" }), by_id(id)]));
    session.call(6, &delete(vec![by_id(other), by_id(other)]));
    session.about("by id and by name");
    session.call(6, &delete(vec![by_id(id), message!(DeleteTopicState { name: "deleted-2" })]));
}

/// Requests that still use the id of a deleted topic after it has been recreated.
pub fn created_again(session: &mut Session<'_>) {
    let old = session.topic("again", 1, &[]);
    session.call_unrecorded(9, &produce_to("again", old, 0, plain(&["a"])));
    let commit = commit_of("again", "again", 0, 1);
    session.until(8, &commit, |response| response.topics[0].partitions[0].error_code == 0);
    let name = message!(DeleteTopicState { name: "again" });
    session.call(6, &message!(DeleteTopicsRequest { topics: [name.clone()], timeout_ms: 10_000 }));
    let gone =
        message!(MetadataRequest { topics: [message!(MetadataRequestTopic { name: "again" })] });
    session.until(12, &gone, |response| response.topics[0].error_code == 3);
    let topic = message!(OffsetFetchRequestTopics { name: "again", partition_indexes: [0] });
    let group = message!(OffsetFetchRequestGroup { group_id: "again", topics: [topic] });
    let offsets = message!(OffsetFetchRequest { groups: [group] });
    session.until(8, &offsets, |response| {
        response.groups[0].topics[0].partitions[0].committed_offset == -1
    });
    session.about("while it does not exist");
    session.call(8, &offsets);
    session.call(13, &produce_to("again", old, 0, plain(&["a"])));
    session.call(13, &fetch_from("again", old, at(0)));
    session.call(12, &fetch_from("again", old, at(0)));
    session.about("after it was created again");
    let new = session.topic("again", 1, &[]);
    session.call(13, &produce_to("again", old, 0, plain(&["a"])));
    session.call(13, &fetch_from("again", old, at(0)));
    session.call(13, &fetch_from("again", new, at(0)));
    let topics = [message!(MetadataRequestTopic { topic_id: old })];
    session.call(12, &message!(MetadataRequest { topics }));
    let topics = [message!(DeleteTopicState { topic_id: old })];
    session.call(6, &message!(DeleteTopicsRequest { topics, timeout_ms: 10_000 }));
}

pub fn create_partitions(session: &mut Session<'_>) {
    session.topic("grown", 2, &[]);
    let ask = |name: &'static str, count, assignments: Option<&[&[i32]]>| {
        let assignments = assignments.map(|assignments| {
            let assignment = |brokers: &&[i32]| {
                let brokers: Vec<_> = brokers.iter().copied().map(BrokerId).collect();
                message!(CreatePartitionsAssignment { broker_ids: brokers })
            };
            assignments.iter().map(assignment).collect::<Vec<_>>()
        });
        let topic = message!(CreatePartitionsTopic { name, count, assignments });
        message!(CreatePartitionsRequest { topics: [topic], timeout_ms: 10_000 })
    };
    for (name, count) in [("grown", 2), ("grown", 1), ("grown", 0), ("grown", -1), ("none", 3)] {
        session.call_all_versions(&ask(name, count, None));
    }
    session.call(3, &ask("__consumer_offsets", 1, None));
    for wrong in [&[][..], &[&[][..]], &[&[7][..]], &[&[1][..], &[1]], &[&[1, 1][..]]] {
        session.call(3, &ask("grown", 3, Some(wrong)));
    }
    let mut twice = ask("grown", 3, None);
    twice.topics.extend(ask("grown", 4, None).topics);
    session.call(3, &twice);
    session.call_all_versions(&ask("grown", 3, None).with_validate_only(true));
    for (version, count) in (0..).zip(3..=6) {
        session.call(version, &ask("grown", count, Some(&[&[1]])));
    }
}

pub fn describe_topic_partitions(session: &mut Session<'_>) {
    session.topic("described", 5, &[]);
    session.topic("described-too", 1, &[]);
    let names = ["described-too", "described", "described-none", "no topic"]
        .map(|name| message!(TopicRequest { name }));
    let cursor = |topic_name: &'static str, partition_index| {
        message!(Cursor { topic_name, partition_index })
    };
    let all = message!(DescribeTopicPartitionsRequest { topics: names });
    let at_most = |partitions| all.clone().with_response_partition_limit(partitions);
    session.call_all_versions(&at_most(3));
    for (topic, partition) in [("described", 3), ("described", 9), ("described", -1), ("e", 0)] {
        session.call_all_versions(&at_most(100).with_cursor(Some(cursor(topic, partition))));
    }
    for limit in [0, -1] {
        session.call_all_versions(&at_most(limit));
    }
}

pub fn replicas(session: &mut Session<'_>) {
    session.topic("placed", 2, &[]);
    session.about("elections");
    let elect = |topic: &'static str, partition| {
        message!(TopicPartitions { topic, partitions: [partition] })
    };
    let some = vec![elect("placed", 0), elect("placed", 7), elect("none", 0)];
    for election_type in [0, 1] {
        let request = message!(ElectLeadersRequest { election_type, timeout_ms: 10_000 });
        session.call_all_versions(&request.with_topic_partitions(Some(some.clone())));
    }
    let odd = message!(ElectLeadersRequest { election_type: 9, topic_partitions: some });
    session.call_all_versions(&odd);
    let all = message!(ElectLeadersRequest { topic_partitions: None, timeout_ms: 10_000 });
    session.call(2, &all);
    session.about("reassignments");
    let assign = |topic: &'static str, partition, brokers: Option<&[i32]>| {
        let brokers =
            brokers.map(|brokers| brokers.iter().copied().map(BrokerId).collect::<Vec<_>>());
        let partition =
            message!(ReassignablePartition { partition_index: partition, replicas: brokers });
        let topic = message!(ReassignableTopic { name: topic, partitions: [partition] });
        message!(AlterPartitionReassignmentsRequest { topics: [topic], timeout_ms: 10_000 })
    };
    for (topic, partition, brokers) in [
        ("placed", 0, Some(&[1][..])),
        ("placed", 0, None),
        ("placed", 0, Some(&[])),
        ("placed", 0, Some(&[7])),
        ("placed", 0, Some(&[1, 1])),
        ("placed", 0, Some(&[-1])),
        ("placed", 7, Some(&[1])),
        ("none", 0, Some(&[1])),
    ] {
        session.call_all_versions(&assign(topic, partition, brokers));
    }
    session.call_all_versions(
        &assign("placed", 0, Some(&[1])).with_allow_replication_factor_change(false),
    );
    session.call_all_versions(&message!(ListPartitionReassignmentsRequest { topics: None }));
    let listed =
        message!(ListPartitionReassignmentsTopics { name: "none", partition_indexes: [0] });
    session.call_all_versions(&message!(ListPartitionReassignmentsRequest { topics: [listed] }));
}
