//! The members of share groups.
//!
//! `share a epoch=2 topics=t` is a member's heartbeat, and `stated t-0` says that a share coordinator has the state of a
//! partition.

use super::*;
use super::{super::share::ShareRequest, show::topic_id};
use crate::records::consumer::Partitions;

impl Driver {
    pub fn share(&mut self, who: &str, options: &Options<'_>) {
        let topics = options.get("topics");
        let topics = topics.map(|names| names.split(',').map(|it| text(it).into()).collect());
        let body = ShareGroupHeartbeatRequest::default()
            .with_group_id(text("g").into())
            .with_member_id(text(who))
            .with_member_epoch(options.number("epoch", 0))
            .with_subscribed_topic_names(topics);
        self.send_share_request(who, ShareRequest::Heartbeat(body));
    }

    pub fn stated(&mut self, names: &[&str]) {
        let mut partitions = Partitions::new();
        for it in names.iter().copied().map(partition) {
            partitions.entry(topic_id(it.topic.as_str())).or_default().insert(it.partition);
        }
        self.send_share_request("broker", ShareRequest::Initialized(partitions));
    }

    fn send_share_request(&mut self, who: &str, body: ShareRequest) {
        let request = self.new_request(who, body, 1);
        self.with(|coordinator, now, effects| {
            coordinator.handle_share_request(now, "g", request, effects);
        });
    }

    /// `a` has the one partition of `t`, in epoch 3.
    fn with_a_share_group(self) -> Self {
        self.plays(transcript!(@r"
        topics t=1 u=1
        tick 1s
        share a topics=t
            + g a reads t
            + g epoch 2
            + g target 2
            + g a in 2 []
            + g states [], initializing [t-0]
            * a joined
            a <- epoch 2 [] initialize [t-0]
        stated t-0
            + g states [t-0], initializing []
            broker <- epoch 0
        tick 1s
        share a epoch=2
            + g epoch 3
            + g a shall have [t-0]
            + g target 3
            + g a in 3 [t-0]
            a <- epoch 3 [t-0]
        "))
    }
}

#[test]
fn a_partition_that_is_added_to_a_topic_of_the_group_begins_at_offset_0() {
    coordinator().with_a_share_group().plays(transcript!(@r"
    topics t=2
    share a epoch=3 topics=t,u
        + g a reads t,u
        + g epoch 4
        + g states [t-0], initializing [t-1 u-0]
        a <- epoch 3 [t-0] initialize [t-1 u-0], t at 0
    "));
}

#[test]
fn a_member_loses_a_topic_that_it_has_left_before_the_next_target_assignment() {
    coordinator().with_a_share_group().plays(transcript!(@r"
    share a epoch=3 topics=u
        + g a reads u
        + g epoch 4
        + g a in 3 []
        + g states [t-0], initializing [u-0]
        a <- epoch 3 [] initialize [u-0]
    "));
}

#[test]
fn a_member_that_missed_one_response_continues_and_an_older_one_is_fenced() {
    coordinator().with_a_share_group().plays(transcript!(@r"
    share a epoch=2
        a <- epoch 3 [t-0]
    share a epoch=1
        a <- FENCED_MEMBER_EPOCH
    share a epoch=4
        a <- FENCED_MEMBER_EPOCH
    share b epoch=3
        b <- UNKNOWN_MEMBER_ID
    "));
}

#[test]
fn the_next_coordinator_continues_with_the_share_group() {
    coordinator().with_a_share_group().plays(transcript!(@r"
    restart
    share a epoch=3
        a <- epoch 3
    tick 45s
        at 47.000s
        + g a has nothing
        + g a shall have nothing
        + g a removed
        + g epoch 4
        * a left: no heartbeat within session.timeout.ms
    "));
}

#[test]
fn the_removal_of_a_silent_member_is_tried_again_if_it_is_lost() {
    coordinator().with_a_share_group().plays(transcript!(@r"
    hold
    tick 45s
        at 47.000s
        + g a has nothing
        + g a shall have nothing
        + g a removed
        + g epoch 4
    fail NOT_ENOUGH_REPLICAS
    tick 1s
        at 47.500s
        + g a has nothing
        + g a shall have nothing
        + g a removed
        + g epoch 4
    done
        * a left: no heartbeat within session.timeout.ms
    "));
}

#[test]
fn a_share_group_whose_first_records_are_lost_does_not_keep_its_name() {
    coordinator().plays(transcript!(@r"
    hold
    share a topics=t
        + g a reads t
        + g epoch 2
        + g target 2
        + g a in 2 []
    fail NOT_ENOUGH_REPLICAS
        a <- COORDINATOR_NOT_AVAILABLE
    join b
        b <- join MEMBER_ID_REQUIRED b~2
        + g generation 0
    "));
}
