//! The members and groups of a process.

use super::*;

#[test]
fn a_member_that_joins_again_revokes_its_partitions() {
    let mut app = Process::new();
    app.join("billing", "m", 4, &[0, 1]);
    app.disconnect();
    app.rejoin("billing", "");
    assert_eq!(app.take_events(), "joined 4 [0, 1]; revoked [0, 1]");
}

#[test]
fn consumers_of_one_group_keep_their_own_partitions() {
    let mut app = Process::new();
    app.on(1).join("billing", "m", 1, &[0]);
    app.on(2).join("billing", "n", 1, &[1]);
    app.on(1).rejoin("billing", "m");
    assert_eq!(app.take_events(), "joined 1 [0]; joined 1 [0, 1]; revoked [0]");
    for (member, expected) in [("m", ""), ("n", "revoked [1]; left")] {
        let leave = LeaveGroupRequest::default().with_group_id(StrBytes::from("billing").into());
        app.request(1, &leave.with_member_id(member.into()));
        assert_eq!(app.take_events(), expected);
    }
}

#[test]
fn groups_with_one_client_id_and_topic_are_distinguished() {
    let mut app = Process::new();
    app.on(1).join("audit", "a", 1, &[0]);
    app.learn_commit("audit", 0);
    app.on(2).join("billing", "b", 1, &[0]);
    app.learn_commit("billing", 0);
    app.take_events();
    app.on(3).read(0, 1);
    app.on(4).read(0, 2);
    assert_eq!(
        app.take_events(),
        "at 0 committed; polled [0]; +audit at 0 committed; +audit polled [0, 1]"
    );
    app.on(3).read(1, 1);
    app.on(4).read(2, 1);
    app.on(3).read(2, 1);
    app.on(1).commit("audit", 3);
    assert_eq!(app.take_events(), "polled [1]; +audit polled [2]; polled [2]; +audit commit 3");
    let mut setup = retrial_history::Setup::default();
    app.written.describe(&mut setup);
    let audit = &setup.groups["audit"];
    assert_eq!((&*audit.members[0], &*audit.topics[0]), ("app+audit", "orders"));
}

#[test]
fn a_group_is_misnamed_until_the_program_joins_it() {
    let mut app = Process::new();
    app.rejoin("payments", "");
    assert_eq!(app.written.used_instead_of("billing").as_deref(), Some("payments"));
    app.on(2).rejoin("billing", "");
    assert_eq!(app.written.used_instead_of("billing"), None);
}

/// Plays a heartbeat of KIP-848 and its response, each with an epoch and partitions. Returns the events of both.
fn beats(
    app: &mut Process,
    reason: (i32, &[i32]),
    got: Result<(i32, &[i32]), ResponseError>,
) -> String {
    use {
        consumer_group_heartbeat_request as request, consumer_group_heartbeat_response as response,
    };
    let owned = request::TopicPartitions::default().with_partitions(reason.1.to_vec());
    let request = ConsumerGroupHeartbeatRequest::default()
        .with_group_id(StrBytes::from("billing").into())
        .with_member_id("m".into())
        .with_member_epoch(reason.0)
        .with_topic_partitions(Some(vec![owned]));
    let response = match got {
        Err(error) => ConsumerGroupHeartbeatResponse::default().with_error_code(error.code()),
        Ok((epoch, given)) => {
            let given = response::TopicPartitions::default().with_partitions(given.to_vec());
            let assignment = response::Assignment::default().with_topic_partitions(vec![given]);
            ConsumerGroupHeartbeatResponse::default()
                .with_member_epoch(epoch)
                .with_assignment(Some(assignment))
        }
    };
    let request = app.request(1, &request);
    app.respond(request, &response);
    app.take_events()
}

#[test]
fn heartbeats_of_the_new_protocol_show_a_members_partitions() {
    let app = &mut Process::new();
    assert_eq!(beats(app, (0, &[]), Ok((2, &[0, 1]))), "", "the topic has no name");
    let request = app.request(12, &MetadataRequest::default());
    let topic = metadata_response::MetadataResponseTopic::default().with_name(Some(orders()));
    app.respond(request, &MetadataResponse::default().with_topics(vec![topic]));
    assert_eq!(app.take_events(), "joined 2 [0, 1]");
    assert_eq!(beats(app, (2, &[]), Ok((2, &[0, 1]))), "", "the client is taking them over");
    assert_eq!(beats(app, (2, &[0, 1]), Ok((2, &[0]))), "", "it still has both");
    assert_eq!(beats(app, (2, &[0]), Ok((3, &[0]))), "revoked [1]; joined 3 [0]");
    assert_eq!(beats(app, (3, &[0]), Err(ResponseError::FencedMemberEpoch)), "lost [0]; left");
    assert_eq!(beats(app, (0, &[]), Ok((5, &[1]))), "joined 5 [1]");
    assert_eq!(beats(app, (-1, &[]), Ok((-1, &[]))), "revoked [1]; left");
}
