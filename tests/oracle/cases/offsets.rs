//! Committed offsets, and groups as an operator sees them.

use kafka_protocol::{
    messages::{
        DeleteGroupsRequest, DescribeGroupsRequest, ListGroupsRequest, OffsetCommitRequest,
        OffsetDeleteRequest, OffsetFetchRequest,
        offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic},
        offset_delete_request::{OffsetDeleteRequestPartition, OffsetDeleteRequestTopic},
        offset_fetch_request::{
            OffsetFetchRequestGroup, OffsetFetchRequestTopic, OffsetFetchRequestTopics,
        },
    },
    protocol::StrBytes,
};

use uuid::Uuid;

use super::groups::{half_joined, member_of};
use crate::oracle::message::message;
use crate::oracle::session::{Session, owned};

pub fn commit_of(
    group_id: &'static str,
    name: &'static str,
    partition_index: i32,
    committed_offset: i64,
) -> OffsetCommitRequest {
    let partition = message!(OffsetCommitRequestPartition { partition_index, committed_offset });
    let partitions = [partition.with_committed_metadata(Some("why".into()))];
    let topics = [message!(OffsetCommitRequestTopic { name, partitions })];
    message!(OffsetCommitRequest { group_id, generation_id_or_member_epoch: -1, topics })
}

pub fn commit(session: &mut Session<'_>) {
    let id = session.topic("committed", 2, &[]);
    // Each version has either the name of a topic or its id.
    let by_id = |mut commit: OffsetCommitRequest| {
        commit.topics[0].topic_id = id;
        commit
    };
    session.about("without members");
    session.call_all_versions(&by_id(commit_of("simple", "committed", 0, 5)));
    session.call(10, &by_id(commit_of("simple", "", 7, 5)));
    for (topic, partition, offset) in
        [("committed", 7, 5), ("committed-none", 0, 5), ("committed", 1, -1), ("committed", 1, -5)]
    {
        session.call_all_versions(&commit_of("simple", topic, partition, offset));
    }
    session.call_all_versions(&commit_of("", "committed", 0, 5));
    let mut long = commit_of("simple", "committed", 1, 5);
    long.topics[0].partitions[0].committed_metadata = Some(owned(&"x".repeat(5000)));
    session.call_unrecorded(9, &long);
    let mut null = commit_of("simple", "committed", 1, 6);
    null.topics[0].partitions[0].committed_metadata = None;
    session.call_all_versions(&null);
    session.about("generations and members");
    let member = member_of(session, "strict");
    let by = |member: StrBytes, generation| {
        let mut commit = commit_of("strict", "committed", 0, 9);
        (commit.member_id, commit.generation_id_or_member_epoch) = (member, generation);
        by_id(commit)
    };
    for commit in [
        by(member.clone(), 1),
        by(member, 7),
        by("unknown".into(), 1),
        by(StrBytes::default(), -1),
        by(StrBytes::default(), 1),
    ] {
        session.call_all_versions(&commit);
    }
    session.call_all_versions(
        &by("unknown".into(), 3).with_group_id(StrBytes::from("nowhere").into()),
    );
    fetch(session, id);
    delete(session);
}

fn fetch(session: &mut Session<'_>, id: Uuid) {
    session.about("offsets of one group");
    let topic = |name: &'static str| {
        message!(OffsetFetchRequestTopic { name, partition_indexes: [0, 1, 7] })
    };
    for group_id in ["simple", "unknown", ""] {
        let topics = [topic("committed"), topic("committed-none")];
        session.call_all_versions(&message!(OffsetFetchRequest { group_id, topics }));
    }
    for version in [2, 7] {
        session.call(version, &message!(OffsetFetchRequest { group_id: "simple", topics: None }));
    }
    session.about("offsets of several groups");
    let topic = message!(OffsetFetchRequestTopics {
        name: "committed",
        partition_indexes: [0, 1, 7],
        topic_id: id
    });
    let unknown =
        message!(OffsetFetchRequestTopics { partition_indexes: [0], topic_id: Uuid::from_u128(7) });
    let group =
        message!(OffsetFetchRequestGroup { group_id: "simple", topics: [topic.clone(), unknown] });
    session.call(10, &message!(OffsetFetchRequest { groups: [group] }));
    let groups = ["simple", "strict", "unknown", ""].map(|group| {
        message!(OffsetFetchRequestGroup { group_id: group, topics: [topic.clone()] })
    });
    session.call_all_versions(&message!(OffsetFetchRequest { groups }));
    let all = message!(OffsetFetchRequestGroup { group_id: "simple", topics: None });
    session
        .call_all_versions(&message!(OffsetFetchRequest { groups: [all], require_stable: true }));
    let mut member = message!(OffsetFetchRequestGroup { group_id: "strict", member_epoch: 7 });
    member.member_id = Some("unknown".into());
    session.call(9, &message!(OffsetFetchRequest { groups: [member] }));
}

fn delete(session: &mut Session<'_>) {
    session.about("single offsets");
    for (group, topic, partition) in [
        ("simple", "committed", 0),
        ("simple", "committed", 0),
        ("simple", "committed-none", 0),
        ("strict", "committed", 0),
        ("unknown", "committed", 0),
        ("", "committed", 0),
    ] {
        let partition = message!(OffsetDeleteRequestPartition { partition_index: partition });
        let topic = message!(OffsetDeleteRequestTopic { name: topic, partitions: [partition] });
        session
            .call_all_versions(&message!(OffsetDeleteRequest { group_id: group, topics: [topic] }));
    }
}

pub fn groups(session: &mut Session<'_>) {
    session.topic("grouped", 1, &[]);
    member_of(session, "busy");
    session.call_unrecorded(8, &commit_of("idle", "grouped", 0, 5));
    session.about("groups in detail");
    let groups = ["busy", "idle", "unknown", ""];
    session.call_all_versions(&message!(DescribeGroupsRequest { groups }));
    session.call_all_versions(&message!(DescribeGroupsRequest {
        groups: ["idle"],
        include_authorized_operations: true
    }));
    session.about("a group between two generations");
    let joining = half_joined(session, "joining");
    session.call_all_versions(&message!(DescribeGroupsRequest { groups: ["joining"] }));
    session.call(3, &message!(DeleteGroupsRequest { groups_names: ["joining"] }));
    let mut commit = commit_of("joining", "grouped", 0, 5);
    (commit.member_id, commit.generation_id_or_member_epoch) = (joining, 1);
    session.call(8, &commit);
    session.about("all groups, by state and type");
    for states in [["Stable"], ["stable"], ["none"]] {
        let listed =
            session.call_unrecorded(4, &message!(ListGroupsRequest { states_filter: states }));
        // Groups of other cases are also there.
        let mut own = listed.groups;
        own.retain(|group| ["busy", "idle"].contains(&group.group_id.as_str()));
        own.sort_by_key(|group| group.group_id.to_string());
        session.note(&format!("{states:?}: {} {own:?}", listed.error_code));
    }
    for types in [["none"], ["share"]] {
        session.call_all_versions(&message!(ListGroupsRequest { types_filter: types }));
    }
    session.call_all_versions(&message!(ListGroupsRequest { states_filter: ["Dead"] }));
    session.about("deletion");
    session.call_all_versions(&message!(DeleteGroupsRequest { groups_names: groups }));
    session.call_all_versions(&message!(DescribeGroupsRequest { groups: ["idle"] }));
}
