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
use crate::wire::{Origin, RequestContext, Wire};

/// The member epochs that mean "join" and "static member leaves temporarily".
const JOINING: i32 = 0;
const STATIC_LEAVE: i32 = -2;

/// The default of `group.consumer.session.timeout.ms`. No message says how long the session is.
const SESSION: Duration = Duration::from_secs(45);

#[derive(Default)]
pub(crate) struct Reconciling {
    /// The epoch of the last response; [`JOINING`] outside of the group.
    epoch: i32,
    /// The last assignment. The client may not know the names of its topics yet.
    assignment: Vec<TopicPartitions>,
}

impl Reconciling {
    fn assignment(&self, topics: &Topics) -> SortedSet<TopicPartition> {
        topics.named(self.assignment.iter().map(|it| (it.topic_id, &it.partitions)))
    }
}

impl Reader {
    /// Records a member's new epoch or assignment. A heartbeat names topics by id, so this waits until their names are known.
    pub(crate) fn apply_assignment(&mut self, member: usize, topics: &Topics) {
        let known = &self.members[member];
        let epoch = known.reconciling.epoch;
        let given = known.reconciling.assignment(topics);
        let count: usize = known.reconciling.assignment.iter().map(|it| it.partitions.len()).sum();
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
    pub(crate) fn on_consumer_heartbeat_request(
        &mut self,
        origin: &Origin,
        request: &ConsumerGroupHeartbeatRequest,
    ) -> Option<RequestContext> {
        let ConsumerGroupHeartbeatRequest { group_id, member_id, member_epoch, .. } = request;
        let at = match *member_epoch {
            JOINING => {
                self.written.record_rebalance_timeout(request.rebalance_timeout_ms);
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
                kept.extend(reader.members[at.member].reconciling.assignment(&self.topics));
                reader.revoke_all_but(at.member, &kept);
            }
            return Some(RequestContext::ConsumerHeartbeat(at));
        }
        reader.members[at.member].reconciling = Reconciling::default();
        let reason = LeaveReason::Unstated;
        match *member_epoch {
            JOINING => {
                reader.revoke_all_but(at.member, &SortedSet::new());
                reader.members[at.member].generation = None;
                return Some(RequestContext::ConsumerHeartbeat(at));
            }
            STATIC_LEAVE => reader.withdraw(at.member, ClientEvent::WentSilent { reason }),
            _ => reader.withdraw(at.member, ClientEvent::LeftGroup { reason }),
        }
        None
    }

    pub(crate) fn on_consumer_heartbeat_response(
        &mut self,
        at: MemberAt,
        response: ConsumerGroupHeartbeatResponse,
    ) {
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
                    member.reconciling.assignment = assignment.topic_partitions;
                }
                reader.apply_assignment(at.member, &self.topics);
            }
        }
    }
}
