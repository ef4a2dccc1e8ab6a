//! Coordinators, and the members of classic groups.

use kafka_protocol::messages::{
    FindCoordinatorRequest, HeartbeatRequest, JoinGroupRequest, LeaveGroupRequest,
    ListGroupsRequest, SyncGroupRequest, join_group_request::JoinGroupRequestProtocol,
    leave_group_request::MemberIdentity, sync_group_request::SyncGroupRequestAssignment,
};
use kafka_protocol::protocol::StrBytes;

use super::offsets::commit_of;
use crate::oracle::{message::message, session::Session};

pub fn find_coordinator(session: &mut Session<'_>) {
    for key_type in [0, 1, 2, 3] {
        let find = message!(FindCoordinatorRequest { key: "a", key_type });
        session.call_all_versions(&find);
        let find = message!(FindCoordinatorRequest { coordinator_keys: ["a", ""], key_type });
        session.call_all_versions(&find);
    }
    session.call_all_versions(&FindCoordinatorRequest::default());
    session.about("no group is there yet");
    session.call_all_versions(&ListGroupsRequest::default());
}

fn protocol(name: &'static str) -> JoinGroupRequestProtocol {
    message!(JoinGroupRequestProtocol { name, metadata: "metadata" })
}

fn join(group: &'static str, member: &StrBytes) -> JoinGroupRequest {
    message!(JoinGroupRequest {
        group_id: group,
        session_timeout_ms: 10_000,
        rebalance_timeout_ms: 10_000,
        member_id: member.clone(),
        protocol_type: "consumer",
        protocols: [protocol("range"), protocol("roundrobin")]
    })
}

fn sync(group_id: &'static str, generation_id: i32, member: &StrBytes) -> SyncGroupRequest {
    let assignments =
        [message!(SyncGroupRequestAssignment { member_id: member.clone(), assignment: "part" })];
    message!(SyncGroupRequest { group_id, generation_id, member_id: member.clone(), assignments })
}

/// Adds the protocol, which a request has from version 5 on.
fn with_protocol(sync: SyncGroupRequest) -> SyncGroupRequest {
    sync.with_protocol_type(Some("consumer".into())).with_protocol_name(Some("range".into()))
}

pub fn heartbeat(
    group_id: &'static str,
    generation_id: i32,
    member: &StrBytes,
) -> HeartbeatRequest {
    message!(HeartbeatRequest { group_id, generation_id, member_id: member.clone() })
}

/// Joins as the only member, without sending SyncGroup. Not shown in the transcript.
pub fn half_joined(session: &mut Session<'_>, group: &'static str) -> StrBytes {
    let member = session.call_unrecorded(9, &join(group, &StrBytes::default())).member_id;
    session.until(9, &join(group, &member), |response| response.error_code == 0);
    member
}

/// Joins as the only member, which the transcript does not show.
pub fn member_of(session: &mut Session<'_>, group: &'static str) -> StrBytes {
    let member = half_joined(session, group);
    session.until(5, &with_protocol(sync(group, 1, &member)), |response| response.error_code == 0);
    member
}

pub fn join_group(session: &mut Session<'_>) {
    let nobody = StrBytes::default();
    session.about("alone, in each version");
    for version in 2..=9 {
        let mut joined = session.call(version, &join("alone", &nobody));
        if version >= 4 {
            joined = session.call(version, &join("alone", &joined.member_id));
        }
        let member = joined.member_id;
        let sync = sync("alone", joined.generation_id, &member);
        session.call(version.min(5), &if version >= 5 { with_protocol(sync) } else { sync });
        session.call(version.min(4), &heartbeat("alone", joined.generation_id, &member));
        let leave = message!(LeaveGroupRequest { group_id: "alone", member_id: member.clone() });
        let identity = message!(MemberIdentity { member_id: member });
        let leave_many = message!(LeaveGroupRequest { group_id: "alone", members: [identity] });
        if version < 5 {
            session.call(version - 2, &leave);
        } else {
            session.call((version - 2).min(5), &leave_many);
        }
    }
    errors(session);
    two_members(session);
}

fn errors(session: &mut Session<'_>) {
    let nobody = StrBytes::default();
    session.about("requests that no group takes");
    session.call_all_versions(&join("", &nobody));
    for timeout in [1, 100_000_000] {
        session.call(9, &join("odd", &nobody).with_session_timeout_ms(timeout));
    }
    session.call(3, &join("odd", &nobody).with_protocols(vec![]));
    session.call(3, &join("odd", &nobody).with_protocol_type(StrBytes::default()));
    session.call_all_versions(&join("odd", &"unknown".into()));
    session.call_all_versions(&sync("odd", 1, &"unknown".into()));
    session.call_all_versions(&heartbeat("odd", 1, &"unknown".into()));
    session.call_all_versions(&heartbeat("", 1, &"unknown".into()));
    session
        .call_all_versions(&message!(LeaveGroupRequest { group_id: "odd", member_id: "unknown" }));
    let unknown = message!(MemberIdentity { member_id: "unknown" });
    session.call_all_versions(&message!(LeaveGroupRequest { group_id: "odd", members: [unknown] }));
    session.about("a member in a wrong generation, and with other protocols");
    let member = member_of(session, "judged");
    session.call_all_versions(&heartbeat("judged", 7, &member));
    session.call_all_versions(&heartbeat("judged", 1, &"unknown".into()));
    session.call_all_versions(&sync("judged", 7, &member));
    session.call(5, &sync("judged", 1, &member).with_protocol_type(Some("connect".into())));
    session.call(9, &join("judged", &nobody).with_protocol_type("connect".into()));
    session.call(9, &join("judged", &nobody).with_protocols(vec![protocol("sticky")]));
}

fn two_members(session: &mut Session<'_>) {
    session.about("a second member");
    let nobody = StrBytes::default();
    let first = member_of(session, "shared");
    let second = session.call(9, &join("shared", &nobody)).member_id;
    let mut other = join("shared", &second);
    other.protocols[0].metadata = "of the second".into();
    let joining = session.send(1, 9, other);
    session.until(4, &heartbeat("shared", 1, &first), |response| response.error_code != 0);
    session.call(4, &heartbeat("shared", 1, &first));
    session.call(5, &sync("shared", 1, &first));
    session.call(9, &join("shared", &first));
    session.receive(joining);
    let waiting = session.send(1, 4, sync("shared", 2, &second).with_assignments(vec![]));
    session.call(4, &sync("shared", 2, &first));
    session.receive(waiting);
    session.about("the first one leaves");
    let leaving = message!(MemberIdentity { member_id: first, reason: "done" });
    session.call(5, &message!(LeaveGroupRequest { group_id: "shared", members: [leaving] }));
    session.call(4, &heartbeat("shared", 2, &second));
    session.call(9, &join("shared", &second));
}

pub fn static_members(session: &mut Session<'_>) {
    let nobody = StrBytes::default();
    let one = Some(StrBytes::from("one"));
    let named = |member: &StrBytes| join("static", member).with_group_instance_id(one.clone());
    let sync = |member: &StrBytes| sync("static", 1, member).with_group_instance_id(one.clone());
    session.about("a static member, and its next process");
    let first = session.call(9, &named(&nobody)).member_id;
    session.call(4, &sync(&first));
    let second = session.call(9, &named(&nobody)).member_id;
    session.about("the previous process");
    session.call(9, &named(&first));
    session.call(4, &sync(&first));
    session.call_all_versions(&heartbeat("static", 1, &first).with_group_instance_id(one.clone()));
    session.call_all_versions(&heartbeat("static", 1, &first));
    session.about("the next process");
    session.call_all_versions(&heartbeat("static", 1, &second).with_group_instance_id(one.clone()));
    session.about("its offsets");
    session.topic("static", 1, &[]);
    for member in [&first, &second] {
        let mut commit = commit_of("static", "static", 0, 1);
        (commit.member_id, commit.generation_id_or_member_epoch) = (member.clone(), 1);
        session.call(8, &commit.with_group_instance_id(one.clone()));
    }
    session.about("another one by the same id, and one that is unknown");
    session.call(4, &heartbeat("static", 1, &second).with_group_instance_id(Some("two".into())));
    let both = [("one", first.clone()), ("two", second.clone())].map(|(instance, member)| {
        message!(MemberIdentity { group_instance_id: instance, member_id: member })
    });
    session.call(5, &message!(LeaveGroupRequest { group_id: "static", members: both }));
    session.about("an operator removes it");
    for instance in ["two", "one"] {
        let identity = message!(MemberIdentity { group_instance_id: instance });
        session.call(5, &message!(LeaveGroupRequest { group_id: "static", members: [identity] }));
    }
}
