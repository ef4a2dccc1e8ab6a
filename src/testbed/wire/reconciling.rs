//! Infers the assignment of a KIP-848 member from its heartbeats.
//!
//! It may read a partition once a response has assigned it. It has revoked a partition once a heartbeat no longer lists
//! it.

use std::time::Duration;

use kafka_protocol::messages::{
    ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse,
    consumer_group_heartbeat_response::TopicPartitions,
};
use retrial_history::{ClientEvent, LeaveReason};
use retrial_protocol::ResponseError;
use retrial_types::{SortedSet, TopicPartition};

use crate::membership::MemberAt;
use crate::readers::Reader;
use crate::topics::Topics;
use crate::wire::{About, Origin, Wire};

/// The member epochs that mean "join" and "static member leaves temporarily".
const JOINING: i32 = 0;
const AWAY: i32 = -2;

/// The default of `group.consumer.session.timeout.ms`. No message says how long the session is.
const SESSION: Duration = Duration::from_secs(45);

#[derive(Default)]
pub(crate) struct Reconciling {
    /// The epoch of the last response; [`JOINING`] outside of the group.
    epoch: i32,
    /// The last assignment. The client may not know the names of its topics yet.
    given: Vec<TopicPartitions>,
}

impl Reconciling {
    fn given(&self, topics: &Topics) -> SortedSet<TopicPartition> {
        topics.named(self.given.iter().map(|it| (it.topic_id, &it.partitions)))
    }
}

impl Reader {
    /// Records a member's new epoch or assignment. A heartbeat names topics by id, so this waits until their names are known.
    pub(crate) fn take_given(&mut self, member: usize, topics: &Topics) {
        let known = &self.members[member];
        let epoch = known.reconciling.epoch;
        let given = known.reconciling.given(topics);
        let count: usize = known.reconciling.given.iter().map(|it| it.partitions.len()).sum();
        let is_new_epoch = known.generation != Some(epoch) && given.len() == count;
        let has_more = given.iter().any(|partition| !known.assigned.contains(partition));
        if epoch > JOINING && (is_new_epoch || has_more) {
            self.assign(member, epoch, given);
        }
    }
}

impl Wire {
    /// Handles a ConsumerGroupHeartbeat request. Returns `None` if the member leaves, since the response is then
    /// irrelevant.
    pub(crate) fn consumer_heartbeat(
        &mut self,
        origin: &Origin,
        request: &ConsumerGroupHeartbeatRequest,
    ) -> Option<About> {
        let ConsumerGroupHeartbeatRequest { group_id, member_id, member_epoch, .. } = request;
        let at = match *member_epoch {
            JOINING => {
                self.enter(origin, group_id, member_id, request.instance_id.as_ref(), SESSION)
            }
            _ => self.member(group_id, member_id)?,
        };
        let reader = &mut self.readers[at.reader];
        if *member_epoch > JOINING {
            if let Some(owned) = &request.topic_partitions {
                let mut kept =
                    self.topics.named(owned.iter().map(|it| (it.topic_id, &it.partitions)));
                // The client may not have taken over all of its new partitions yet.
                kept.extend(reader.members[at.member].reconciling.given(&self.topics));
                reader.keep(at.member, &kept);
            }
            return Some(About::ConsumerHeartbeat(at));
        }
        reader.members[at.member].reconciling = Reconciling::default();
        let reason = LeaveReason::Closed;
        match *member_epoch {
            JOINING => {
                reader.keep(at.member, &SortedSet::new());
                reader.members[at.member].generation = None;
                return Some(About::ConsumerHeartbeat(at));
            }
            AWAY => reader.withdraw(at.member, ClientEvent::WentSilent { reason }),
            _ => reader.withdraw(at.member, ClientEvent::LeftGroup { reason }),
        }
        None
    }

    pub(crate) fn consumer_beat(&mut self, at: MemberAt, response: ConsumerGroupHeartbeatResponse) {
        use ResponseError::{FencedInstanceId, FencedMemberEpoch, UnknownMemberId};
        let reader = &mut self.readers[at.reader];
        let member = &mut reader.members[at.member];
        match ResponseError::try_from_code(response.error_code) {
            Some(code @ (FencedMemberEpoch | UnknownMemberId | FencedInstanceId)) => {
                member.reconciling = Reconciling::default();
                reader.lose(at.member, code);
            }
            Some(_) => {}
            None => {
                if let Some(id) = response.member_id.filter(|id| !id.is_empty()) {
                    member.id = id;
                }
                member.reconciling.epoch = response.member_epoch;
                if let Some(assignment) = response.assignment {
                    member.reconciling.given = assignment.topic_partitions;
                }
                reader.take_given(at.member, &self.topics);
            }
        }
    }
}
