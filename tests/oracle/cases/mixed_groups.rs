//! Groups with members of both protocols, and their conversions (KIP-848).

use bytes::{BufMut, Bytes, BytesMut};
use kafka_protocol::messages::{
    ConsumerGroupDescribeRequest, ConsumerProtocolAssignment, ConsumerProtocolSubscription,
    DescribeGroupsRequest, JoinGroupRequest, SyncGroupRequest,
    consumer_protocol_assignment::TopicPartition, join_group_request::JoinGroupRequestProtocol,
    sync_group_request::SyncGroupRequestAssignment,
};
use kafka_protocol::protocol::{Encodable, StrBytes};

use super::consumer_groups::{beat, having, join as enter, without_pauses};
use super::groups::{heartbeat, member_of};
use super::offsets::commit_of;
use crate::oracle::{message::message, session::Session};

const TOPIC: &str = "shared";

fn versioned(message: &impl Encodable) -> Bytes {
    let mut bytes = BytesMut::new();
    bytes.put_i16(1);
    message.encode(&mut bytes, 1).unwrap();
    bytes.freeze()
}

fn join(group: &'static str, member: &StrBytes) -> JoinGroupRequest {
    let subscription = ConsumerProtocolSubscription::default().with_topics(vec![TOPIC.into()]);
    let range = message!(JoinGroupRequestProtocol { name: "range" });
    message!(JoinGroupRequest {
        group_id: group,
        session_timeout_ms: 30_000,
        rebalance_timeout_ms: 30_000,
        member_id: member.clone(),
        protocol_type: "consumer",
        protocols: [range.with_metadata(versioned(&subscription))]
    })
}

fn sync(group_id: &'static str, generation_id: i32, member: &StrBytes) -> SyncGroupRequest {
    message!(SyncGroupRequest { group_id, generation_id, member_id: member.clone() })
}

/// Makes a classic group whose only member has both partitions, which the transcript does not show.
fn classic_group(
    session: &mut Session<'_>,
    group: &'static str,
    instance: Option<StrBytes>,
    user_data: Option<Bytes>,
) -> StrBytes {
    without_pauses(session, group);
    let join = join(group, &StrBytes::default()).with_group_instance_id(instance.clone());
    let member = session.call_unrecorded(if instance.is_some() { 9 } else { 3 }, &join).member_id;
    let both = message!(TopicPartition { topic: TOPIC }).with_partitions(vec![0, 1]);
    let part = ConsumerProtocolAssignment::default()
        .with_assigned_partitions(vec![both])
        .with_user_data(user_data);
    let part = message!(SyncGroupRequestAssignment { member_id: member.clone() })
        .with_assignment(versioned(&part));
    session.call_unrecorded(3, &sync(group, 1, &member).with_assignments(vec![part]));
    member
}

pub fn mixed_groups(session: &mut Session<'_>) {
    let topic = session.topic(TOPIC, 2, &[]);
    let old = classic_group(session, "mixed", None, None);
    session.about("a member of the new protocol upgrades the group");
    session.call(1, &beat("mixed", "new", 1));
    session.call(1, &enter("mixed", "new", TOPIC).with_server_assignor(Some("range".into())));
    session.call(4, &heartbeat("mixed", 1, &old));
    session.call(3, &sync("mixed", 1, &old));
    let commit = commit_of("mixed", TOPIC, 0, 5).with_member_id(old.clone());
    for generation in [1, 2] {
        session.call(8, &commit.clone().with_generation_id_or_member_epoch(generation));
    }
    session.call(9, &join("mixed", &old));
    for name in ["sticky", "range"] {
        let sync = sync("mixed", 2, &old).with_protocol_type(Some("consumer".into()));
        session.call(5, &sync.with_protocol_name(Some(name.into())));
    }
    session.call(1, &beat("mixed", "new", 2));
    session.call(1, &having(beat("mixed", "new", 2), topic, &[0]));
    session.about("classic requests that the group refuses");
    for (generation, member) in [(2, &old), (1, &old), (2, &"new".into()), (2, &"other".into())] {
        session.call(4, &heartbeat("mixed", generation, member));
    }
    let mut other = join("mixed", &StrBytes::default());
    session.call(9, &other);
    other.protocols[0].name = "sticky".into();
    session.call(3, &other);
    session.about("its last member downgrades it");
    session.call(1, &beat("mixed", "new", -1));
    session.call(4, &heartbeat("mixed", 2, &old));
    session.call(5, &message!(DescribeGroupsRequest { groups: ["mixed"] }));
    session.call(9, &join("mixed", &old));
    static_member(session);
    session.about("groups that cannot be upgraded");
    classic_group(session, "custom", None, Some("data".into()));
    session.call(1, &enter("custom", "new", TOPIC));
    member_of(session, "unreadable");
    session.call(1, &enter("unreadable", "new", TOPIC));
}

fn static_member(session: &mut Session<'_>) {
    let instance = || Some(StrBytes::from("i"));
    let old = classic_group(session, "rolled", instance(), None);
    session
        .about("a static member comes back with the new protocol, and then with the classic one");
    session.call(1, &enter("rolled", "new", TOPIC).with_instance_id(instance()));
    session.call(4, &heartbeat("rolled", 1, &old).with_group_instance_id(instance()));
    session.call(1, &message!(ConsumerGroupDescribeRequest { group_ids: ["rolled"] }));
    let back =
        session.call(9, &join("rolled", &StrBytes::default()).with_group_instance_id(instance()));
    session.call(3, &sync("rolled", back.generation_id, &back.member_id));
    session.call(5, &message!(DescribeGroupsRequest { groups: ["rolled"] }));
}
