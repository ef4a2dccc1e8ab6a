//! Groups of the new protocol (KIP-848).

use kafka_protocol::messages::offset_delete_request::{
    OffsetDeleteRequestPartition, OffsetDeleteRequestTopic,
};
use kafka_protocol::messages::{
    ConsumerGroupDescribeRequest, ConsumerGroupHeartbeatRequest, DeleteGroupsRequest,
    DescribeGroupsRequest, JoinGroupRequest, LeaveGroupRequest, ListGroupsRequest,
    OffsetDeleteRequest, OffsetFetchRequest, consumer_group_heartbeat_request::TopicPartitions,
    join_group_request::JoinGroupRequestProtocol, leave_group_request::MemberIdentity,
    offset_fetch_request::OffsetFetchRequestGroup,
};
use kafka_protocol::protocol::StrBytes;
use uuid::Uuid;

use super::configs::set;
use super::offsets::commit_of;
use crate::oracle::{message::message, session::Session};

type Heartbeat = ConsumerGroupHeartbeatRequest;

pub fn join(group: &'static str, member: &'static str, topic: &'static str) -> Heartbeat {
    message!(ConsumerGroupHeartbeatRequest {
        group_id: group,
        member_id: member,
        rebalance_timeout_ms: 60_000,
        subscribed_topic_names: [topic],
        topic_partitions: Vec::<TopicPartitions>::new()
    })
}

pub fn beat(group_id: &'static str, member_id: &'static str, member_epoch: i32) -> Heartbeat {
    message!(Heartbeat { group_id, member_id, member_epoch, rebalance_timeout_ms: -1 })
}

/// Adds the member's owned partitions to a heartbeat.
pub fn having(mut beat: Heartbeat, topic: Uuid, partitions: &[i32]) -> Heartbeat {
    let owned = TopicPartitions::default().with_topic_id(topic);
    beat.topic_partitions = Some(vec![owned.with_partitions(partitions.to_vec())]);
    beat
}

/// Removes the group's minimum interval between assignments. Not shown in the transcript.
pub fn without_pauses(session: &mut Session<'_>, group: &'static str) {
    let alter = set(32, group, ("consumer.assignment.interval.ms", "0"));
    session.until(1, &alter, |response| response.responses[0].error_code == 0);
}

pub fn consumer_groups(session: &mut Session<'_>) {
    let topic = session.topic("consumed", 4, &[]);
    for group in ["new", "fixed", "by-pattern"] {
        without_pauses(session, group);
    }
    rejected(session);
    two_members(session, topic);
    as_operators_see_it(session);
    static_member(session, topic);
    pattern(session);
}

fn rejected(session: &mut Session<'_>) {
    session.about("heartbeats that no group takes");
    session.call_all_versions(&join("", "one", "consumed"));
    session.call_all_versions(&join("odd", "", "consumed").with_member_epoch(5));
    session.call_all_versions(&beat("odd", "one", 0));
    session.call_all_versions(&join("odd", "one", "consumed").with_topic_partitions(None));
    session.call_all_versions(&join("odd", "one", "consumed").with_subscribed_topic_names(None));
    session.call_all_versions(&join("odd", "one", "consumed").with_instance_id(Some(" ".into())));
    session.call_all_versions(&join("odd", "one", "consumed").with_rack_id(Some("".into())));
    session.call_all_versions(
        &join("odd", "one", "consumed").with_server_assignor(Some("sticky".into())),
    );
    for epoch in [1, -1, -2, -3] {
        session.call_all_versions(&beat("odd", "one", epoch));
    }
    session.call_all_versions(&message!(ConsumerGroupDescribeRequest { group_ids: ["odd", ""] }));
}

fn two_members(session: &mut Session<'_>, topic: Uuid) {
    session.about("a member alone");
    session.call(1, &join("new", "one", "consumed"));
    session.call(1, &having(beat("new", "one", 2), topic, &[0, 1, 2, 3]));
    session.call(0, &beat("new", "one", 2));
    session.about("wrong epochs, and an unknown member");
    session.call(1, &beat("new", "one", 7));
    session.call(1, &beat("new", "other", 2));
    session.call(1, &beat("new", "other", -1));
    session.about("a second member gets partitions when the first has given them up");
    session.call(1, &join("new", "two", "consumed"));
    let describe = message!(ConsumerGroupDescribeRequest {
        group_ids: ["new"],
        include_authorized_operations: true
    });
    session.call(1, &beat("new", "one", 2));
    session.call(1, &beat("new", "two", 3));
    session.call(1, &having(beat("new", "one", 2), topic, &[0, 1]));
    session.call(1, &beat("new", "two", 3));
    session.call(1, &beat("new", "one", 3));
    session.call_all_versions(&describe);
}

fn as_operators_see_it(session: &mut Session<'_>) {
    session.about("offsets of members");
    let commit = |member: &'static str, epoch| {
        let commit = commit_of("new", "consumed", 0, 5).with_member_id(member.into());
        commit.with_generation_id_or_member_epoch(epoch)
    };
    for (member, epoch) in [("one", 3), ("one", 2), ("one", 1), ("one", 9), ("other", 3), ("", -1)]
    {
        session.call(9, &commit(member, epoch));
    }
    session.call(8, &commit("one", 3));
    for (member, member_epoch) in
        [(Some("one"), 3), (Some("one"), 2), (Some("other"), 3), (None, -1)]
    {
        let group =
            message!(OffsetFetchRequestGroup { group_id: "new", member_epoch, topics: None });
        let groups = [group.with_member_id(member.map(StrBytes::from))];
        session.call(9, &message!(OffsetFetchRequest { groups }));
    }
    session.about("for requests about classic groups");
    session.call_all_versions(&message!(DescribeGroupsRequest { groups: ["new"] }));
    session.call(2, &message!(DeleteGroupsRequest { groups_names: ["new"] }));
    let protocol = message!(JoinGroupRequestProtocol { name: "range", metadata: "metadata" });
    let join = message!(JoinGroupRequest { group_id: "new", session_timeout_ms: 10_000 });
    session.call(3, &join.with_protocol_type("connect".into()).with_protocols(vec![protocol]));
    let partition = message!(OffsetDeleteRequestPartition { partition_index: 0 });
    let topic = message!(OffsetDeleteRequestTopic { name: "consumed", partitions: [partition] });
    session.call(0, &message!(OffsetDeleteRequest { group_id: "new", topics: [topic] }));
    session.about("all leave: one by itself, one removed by an administrator");
    session.call(1, &beat("new", "two", -1));
    let named = message!(MemberIdentity { member_id: "one" });
    let unknown = message!(MemberIdentity { member_id: "other" });
    session.call(5, &message!(LeaveGroupRequest { group_id: "new", members: [named, unknown] }));
    session.call(1, &message!(ConsumerGroupDescribeRequest { group_ids: ["new"] }));
    let listed =
        session.call_unrecorded(5, &message!(ListGroupsRequest { types_filter: ["Consumer"] }));
    session.note(&format!("{:?}", listed.groups));
    session.call(2, &message!(DeleteGroupsRequest { groups_names: ["new"] }));
}

fn static_member(session: &mut Session<'_>, topic: Uuid) {
    session.about("a static member goes away and comes back");
    let fixed = |beat: Heartbeat| beat.with_instance_id(Some("i".into()));
    session.call(1, &fixed(join("fixed", "one", "consumed")));
    session.call(1, &fixed(join("fixed", "two", "consumed")));
    session.call(1, &having(fixed(beat("fixed", "one", 2)), topic, &[0, 1, 2, 3]));
    session.call(1, &fixed(beat("fixed", "one", -2)));
    session.call(1, &fixed(join("fixed", "two", "consumed")));
    session.call(1, &fixed(beat("fixed", "one", 2)));
    session.call(1, &message!(ConsumerGroupDescribeRequest { group_ids: ["fixed"] }));
    session.call(1, &fixed(beat("fixed", "two", -1)));
}

fn pattern(session: &mut Session<'_>) {
    session.about("a regular expression");
    let by = |pattern: &'static str| {
        let join = join("by-pattern", "one", "").with_subscribed_topic_names(None);
        join.with_subscribed_topic_regex(Some(pattern.into()))
    };
    session.call(1, &by("consum.*"));
    let next = beat("by-pattern", "one", 1);
    session.until(1, &next, |response| response.member_epoch == 2);
    session.call(1, &message!(ConsumerGroupDescribeRequest { group_ids: ["by-pattern"] }));
    session.call(1, &beat("by-pattern", "one", -1));
}
