//! Share groups (KIP-932): members, deliveries, operators, and the share coordinator.

use std::{thread::sleep, time::Duration};

use kafka_protocol::messages::{
    alter_share_group_offsets_request::{
        AlterShareGroupOffsetsRequestPartition as AlteredPartition,
        AlterShareGroupOffsetsRequestTopic as AlteredTopic,
    },
    delete_share_group_offsets_request::DeleteShareGroupOffsetsRequestTopic as DeletedTopic,
    describe_share_group_offsets_request::{
        DescribeShareGroupOffsetsRequestGroup as DescribedGroup,
        DescribeShareGroupOffsetsRequestTopic as DescribedTopic,
    },
    join_group_request::JoinGroupRequestProtocol,
    share_acknowledge_request::{AcknowledgePartition, AcknowledgeTopic, AcknowledgementBatch},
    share_fetch_request::{self, FetchPartition, FetchTopic},
    *,
};
use uuid::Uuid;

use super::{
    configs::set,
    offsets::commit_of,
    records::{plain, produce_to},
};
use crate::oracle::{message::message, session::Session};

const ACCEPT: i8 = 1;
const RELEASE: i8 = 2;
const REJECT: i8 = 3;
const RENEW: i8 = 4;
/// `ConfigResource.Type.GROUP`
const GROUP: i8 = 32;

fn beat(
    group_id: &'static str,
    member_id: &'static str,
    member_epoch: i32,
) -> ShareGroupHeartbeatRequest {
    message!(ShareGroupHeartbeatRequest { group_id, member_id, member_epoch })
}

fn join(
    group: &'static str,
    member: &'static str,
    topic: &'static str,
) -> ShareGroupHeartbeatRequest {
    beat(group, member, 0).with_subscribed_topic_names(Some(vec![TopicName(topic.into())]))
}

/// Joins until the group has the state of all partitions, which the transcript does not show. Returns the member's epoch.
fn settle(session: &mut Session<'_>, request: &ShareGroupHeartbeatRequest) -> i32 {
    let has_partitions = |response: &ShareGroupHeartbeatResponse| {
        response.assignment.as_ref().is_some_and(|it| !it.topic_partitions.is_empty())
    };
    session.until(1, request, has_partitions).member_epoch
}

/// Sets a group's settings, which the transcript does not show.
fn configure(
    session: &mut Session<'_>,
    group: &'static str,
    settings: &[(&'static str, &'static str)],
) {
    for setting in settings {
        session.until(1, &set(GROUP, group, *setting), |response| {
            response.responses[0].error_code == 0
        });
    }
}

fn offsets_of(group_id: &'static str) -> DescribeShareGroupOffsetsRequest {
    message!(DescribeShareGroupOffsetsRequest {
        groups: [message!(DescribedGroup { group_id, topics: None })]
    })
}

fn show_offsets(session: &mut Session<'_>, group: &'static str) {
    session.call(1, &offsets_of(group));
}

pub fn members(session: &mut Session<'_>) {
    session.topic("shared", 2, &[]);
    session.about("heartbeats that no group takes");
    session.call(1, &join("", "one", "shared"));
    session.call(1, &join("odd", "", "shared"));
    session.call(1, &join("odd", "one", "shared").with_rack_id(Some("".into())));
    for epoch in [0, 1, -1, -2] {
        session.call(1, &beat("odd", "one", epoch));
    }
    session.call(1, &message!(ShareGroupDescribeRequest { group_ids: ["odd", ""] }));
    session.about("a member gets partitions when they have a state");
    session.call(1, &join("queue", "one", "shared"));
    let epoch = settle(session, &join("queue", "one", "shared"));
    for (member, epoch) in
        [("one", epoch), ("one", epoch + 5), ("one", 1), ("other", epoch), ("other", -1)]
    {
        session.call(1, &beat("queue", member, epoch));
    }
    let describe = message!(ShareGroupDescribeRequest {
        group_ids: ["queue"],
        include_authorized_operations: true
    });
    session.call(1, &describe);
    session.about("requests for other kinds of groups");
    session.call(5, &ListGroupsRequest::default());
    session.call(6, &message!(DescribeGroupsRequest { groups: ["queue"] }));
    session.call(1, &message!(ConsumerGroupDescribeRequest { group_ids: ["queue"] }));
    session.call(9, &commit_of("queue", "shared", 0, 5));
    let protocols = [message!(JoinGroupRequestProtocol { name: "range" })];
    let classic = message!(JoinGroupRequest {
        group_id: "queue",
        session_timeout_ms: 10_000,
        protocol_type: "consumer",
        protocols
    });
    session.call(9, &classic);
    session.call(9, &commit_of("plain", "shared", 0, 5));
    session.call(1, &join("plain", "one", "shared"));
    session.call(1, &message!(ShareGroupDescribeRequest { group_ids: ["plain"] }));
    operators(session);
    session.about("settings of a group");
    for setting in [
        ("share.record.lock.duration.ms", "70000"),
        ("share.delivery.count.limit", "11"),
        ("share.session.timeout.ms", "1000"),
        ("share.auto.offset.reset", "none"),
        ("share.auto.offset.reset", "by_duration:PT1H"),
    ] {
        session.call(1, &set(GROUP, "odd", setting));
    }
}

fn operators(session: &mut Session<'_>) {
    let start = |partition_index| message!(AlteredPartition { partition_index, start_offset: 0 });
    let topics = [
        message!(AlteredTopic { topic_name: "shared", partitions: [start(0), start(7)] }),
        message!(AlteredTopic { topic_name: "unknown", partitions: [start(0)] }),
    ];
    let alter = message!(AlterShareGroupOffsetsRequest { group_id: "queue", topics });
    let topics = ["shared", "unknown"].map(|topic_name| message!(DeletedTopic { topic_name }));
    let forget = message!(DeleteShareGroupOffsetsRequest { group_id: "queue", topics });
    let delete = message!(DeleteGroupsRequest { groups_names: ["queue"] });
    session.about("operators cannot change a group with members");
    session.call(0, &alter);
    session.call(0, &forget);
    session.call(2, &delete);
    session.about("an empty group");
    session.call(1, &beat("queue", "one", -1));
    session.call(0, &alter);
    session.call(0, &offsets_of("queue"));
    show_offsets(session, "queue");
    let topics = ["shared", "unknown"]
        .map(|topic_name| message!(DescribedTopic { topic_name, partitions: [1] }));
    let group = message!(DescribedGroup { group_id: "queue", topics });
    session.call(1, &message!(DescribeShareGroupOffsetsRequest { groups: [group] }));
    session.call(0, &forget);
    session.call(0, &forget);
    show_offsets(session, "queue");
    session.call(2, &delete);
    session.call(2, &delete);
    session.call(0, &forget);
    show_offsets(session, "queue");
}

/// A member with its share session.
struct Member {
    id: &'static str,
    topic: Uuid,
    epoch: i32,
}

impl Member {
    fn next_epoch(&mut self) -> i32 {
        self.epoch += 1;
        self.epoch - 1
    }

    fn fetch(&mut self, max_records: i32) -> ShareFetchRequest {
        let topic =
            message!(FetchTopic { topic_id: self.topic, partitions: [FetchPartition::default()] });
        message!(ShareFetchRequest {
            group_id: "workers",
            member_id: self.id,
            share_session_epoch: self.next_epoch(),
            max_wait_ms: 300,
            min_bytes: 1,
            max_bytes: 1 << 20,
            max_records,
            batch_size: max_records,
            topics: [topic]
        })
    }

    fn say(
        &mut self,
        (first_offset, last_offset): (i64, i64),
        types: &[i8],
    ) -> ShareAcknowledgeRequest {
        let batch = message!(AcknowledgementBatch {
            first_offset,
            last_offset,
            acknowledge_types: types.to_vec()
        });
        let partition = message!(AcknowledgePartition { acknowledgement_batches: [batch] });
        message!(ShareAcknowledgeRequest {
            group_id: "workers",
            member_id: self.id,
            share_session_epoch: self.next_epoch(),
            topics: [message!(AcknowledgeTopic { topic_id: self.topic, partitions: [partition] })]
        })
    }
}

pub fn deliveries(session: &mut Session<'_>) {
    let topic = session.topic("jobs", 1, &[]);
    let settings = [("share.auto.offset.reset", "earliest"), ("share.delivery.count.limit", "2")];
    configure(session, "workers", &settings);
    for values in [&["a", "b", "c"][..], &["d", "e"], &["f", "g"]] {
        session.call_unrecorded(9, &produce_to("jobs", topic, 0, plain(values)));
    }
    settle(session, &join("workers", "one", "jobs"));
    let [mut one, mut two] = ["one", "two"].map(|id| Member { id, topic, epoch: 0 });
    session.about("requests without a session");
    session.call(1, &one.fetch(1).with_share_session_epoch(3));
    session.call(1, &one.fetch(1).with_share_session_epoch(-1));
    session.call(1, &one.fetch(1).with_member_id(Some("".into())));
    session.call(1, &one.say((0, 0), &[ACCEPT]).with_share_session_epoch(0));
    session.call(1, &one.say((0, 0), &[ACCEPT]));
    one.epoch = 0;
    session.about("whole batches, or as many records as the member asks for");
    session.call(1, &one.fetch(1).with_max_wait_ms(10_000));
    session.call(2, &two.fetch(1).with_share_acquire_mode(1));
    session.about("acknowledgements that are refused");
    session.call(1, &two.say((0, 2), &[ACCEPT]));
    session.call(1, &one.say((0, 2), &[ACCEPT, ACCEPT]));
    session.call(1, &one.say((0, 0), &[9]));
    session.call(1, &one.say((50, 50), &[ACCEPT]));
    session.call(1, &one.say((0, 0), &[ACCEPT]).with_share_session_epoch(77));
    one.epoch -= 1;
    session.about("renew, accept, release and reject");
    let renew = one.say((0, 2), &[RENEW]).with_is_renew_ack(true);
    session.call(2, &renew);
    session.call(1, &one.say((0, 2), &[ACCEPT, RELEASE, REJECT]));
    show_offsets(session, "workers");
    session.call(1, &one.say((0, 0), &[ACCEPT]));
    session.call(1, &one.fetch(1));
    session.about("a record is given up at the limit, with a fetch that also acknowledges");
    let mut fetch = one.fetch(1);
    let release = share_fetch_request::AcknowledgementBatch::default()
        .with_first_offset(1)
        .with_last_offset(1);
    fetch.topics[0].partitions[0].acknowledgement_batches =
        vec![release.with_acknowledge_types(vec![RELEASE])];
    session.call(1, &fetch);
    show_offsets(session, "workers");
    locks(session, one, two);
}

fn locks(session: &mut Session<'_>, mut one: Member, mut two: Member) {
    session.about("the end of a session gives records back");
    configure(session, "workers", &[("share.record.lock.duration.ms", "1000")]);
    session.call(1, &two.fetch(1).with_share_session_epoch(-1).with_topics(Vec::new()));
    sleep(Duration::from_millis(300));
    session.call(1, &one.fetch(1));
    session.about("a lock runs out");
    session.call(1, &one.fetch(1));
    sleep(Duration::from_millis(1500));
    session.call(1, &one.say((5, 6), &[ACCEPT]));
    session.call(1, &one.fetch(1));
    session.about("partitions that do not exist");
    let mut unknown = Member { id: "three", topic: Uuid::from_u128(7), epoch: 0 };
    session.call(1, &unknown.fetch(1));
    let mut beyond = Member { id: "four", topic: one.topic, epoch: 0 }.fetch(1);
    beyond.topics[0].partitions[0].partition_index = 7;
    session.call(1, &beyond);
}

/// Returns a request to the share coordinator about one partition of the group `kept`.
macro_rules! about {
    ($request:ident, $topic:expr, { $($field:ident: $value:expr),* }) => {{
        let mut request = message!($request { group_id: "kept" });
        request.topics.push(Default::default());
        request.topics[0].topic_id = $topic;
        request.topics[0].partitions.push(Default::default());
        $(request.topics[0].partitions[0].$field = $value;)*
        request
    }};
}

pub fn state(session: &mut Session<'_>) {
    use write_share_group_state_request::StateBatch;
    let topic = session.topic("stored", 1, &[]);
    let batch = |first_offset: i64, last_offset: i64, delivery_state: i8, delivery_count: i16| {
        message!(StateBatch { first_offset, last_offset, delivery_state, delivery_count })
    };
    let write = |state_epoch, leader_epoch, start_offset, state_batches| {
        about!(WriteShareGroupStateRequest, topic, {
            state_epoch: state_epoch, leader_epoch: leader_epoch, start_offset: start_offset, state_batches: state_batches
        })
    };
    let read = |epoch| about!(ReadShareGroupStateRequest, topic, { leader_epoch: epoch });
    let initialize = |epoch| about!(InitializeShareGroupStateRequest, topic, { state_epoch: epoch, start_offset: 2 });
    let summary = about!(ReadShareGroupStateSummaryRequest, topic, {});
    let delete = about!(DeleteShareGroupStateRequest, topic, {});
    session.about("before the state is there");
    session.call(0, &read(0));
    session.call(0, &write(0, 0, 0, Vec::new()));
    session.call(0, &summary);
    session.call(0, &about!(ReadShareGroupStateRequest, Uuid::from_u128(7), {}));
    session.about("later deliveries count more, and then later states");
    session.call(0, &initialize(5));
    session.call(0, &read(3));
    session.call(0, &write(5, 3, 2, vec![batch(2, 9, 0, 1), batch(12, 13, 2, 1)]));
    let mut later =
        write(5, 3, 4, vec![batch(5, 6, 2, 1), batch(8, 10, 0, 2), batch(13, 13, 0, 1)]);
    later.topics[0].partitions[0].delivery_complete_count = 4;
    session.call(1, &later);
    session.call(0, &read(3));
    session.call(1, &summary);
    session.about("old epochs");
    session.call(0, &read(2));
    session.call(0, &write(5, 2, 4, Vec::new()));
    session.call(0, &write(4, 3, 4, Vec::new()));
    session.call(0, &initialize(4));
    session.about("deleted");
    session.call(0, &delete);
    session.call(0, &delete);
    session.call(0, &read(3));
}
