//! The next step of one member towards the target assignment (`CurrentAssignmentBuilder`).

use kafka_protocol::messages::consumer_group_heartbeat_request::TopicPartitions;

use crate::prelude::*;
use crate::records::consumer::{Assignment, MemberState, Owned, Partitions};

/// The inputs of one reconciliation step: the member's target, and what its heartbeat reports.
pub(super) struct Goal<'a> {
    /// The epoch of the target assignment.
    pub epoch: i32,
    pub target: &'a Partitions,
    /// The member's subscribed topics.
    pub topics: &'a SortedSet<Uuid>,
    pub has_new_topics: bool,
    /// The partitions that the member reports as owned; `None` if the heartbeat omits them.
    pub owned: Option<&'a [TopicPartitions]>,
    /// True for a partition that another member owns or is still revoking.
    pub is_taken: &'a dyn Fn(Uuid, i32) -> bool,
}

/// Returns the member's next assignment, which may equal the current one. `None` means that the member must rejoin.
pub(super) fn advance(now: &Assignment, goal: &Goal<'_>) -> Option<Assignment> {
    let waits = now.progress == MemberState::Unrevoked && goal.still_owns(&now.revoking);
    let is_reconciled = now.progress == MemberState::Stable && now.epoch == goal.epoch;
    if now.progress == MemberState::Unknown && goal.owned.is_none_or(|owned| !owned.is_empty()) {
        return None;
    }
    if !waits && !is_reconciled {
        return Some(goal.next_assignment(now));
    }
    Some(if goal.has_new_topics { goal.revoke_unsubscribed(now) } else { now.clone() })
}

impl Goal<'_> {
    /// True unless the member has reported that it owns none of these partitions.
    fn still_owns(&self, revoking: &Owned) -> bool {
        let Some(owned) = self.owned else { return true };
        owned.iter().any(|topic| {
            let revoking = revoking.get(&topic.topic_id);
            revoking.is_some_and(|it| topic.partitions.iter().any(|number| it.contains_key(number)))
        })
    }

    /// Revokes the partitions of topics to which the member is no longer subscribed. Other changes follow with the next
    /// target assignment.
    fn revoke_unsubscribed(&self, now: &Assignment) -> Assignment {
        let mut next = now.clone();
        let mut revoking = now.revoking.clone();
        next.assigned.retain(|topic, partitions| {
            let is_subscribed = self.topics.contains(topic);
            if !is_subscribed {
                let dropped = partitions.iter().map(|(number, epoch)| (*number, *epoch));
                revoking.entry(*topic).or_default().extend(dropped);
            }
            is_subscribed
        });
        if next.assigned == now.assigned {
            return next;
        }
        next.previous_epoch = now.epoch;
        if self.still_owns(&revoking) {
            next.progress = MemberState::Unrevoked;
            next.revoking = revoking;
        }
        next
    }

    /// Computes the next step: first revoke the partitions outside the target, then assign those that are free.
    fn next_assignment(&self, now: &Assignment) -> Assignment {
        let is_in_target = |topic: &Uuid, partition: &i32| {
            let target = self.target.get(topic).filter(|_| self.topics.contains(topic));
            target.is_some_and(|target| target.contains(partition))
        };
        let kept = part(&now.assigned, |topic, partition| is_in_target(topic, partition));
        let revoking = part(&now.assigned, |topic, partition| !is_in_target(topic, partition));
        if !revoking.is_empty() && self.still_owns(&revoking) {
            return Assignment {
                epoch: now.epoch,
                previous_epoch: now.epoch,
                progress: MemberState::Unrevoked,
                assigned: kept,
                revoking,
            };
        }
        let mut assigned = kept;
        let mut progress = MemberState::Stable;
        for (topic, target) in self.target.iter().filter(|(topic, _)| self.topics.contains(*topic))
        {
            for partition in target {
                if has(&assigned, topic, *partition) {
                    continue;
                }
                if (self.is_taken)(*topic, *partition) && !has(&now.revoking, topic, *partition) {
                    reached!("consumer groups: holds back a partition that is not yet revoked");
                    progress = MemberState::Unreleased;
                } else {
                    assigned.entry(*topic).or_default().insert(*partition, self.epoch);
                }
            }
        }
        let revoking = Owned::new();
        Assignment { epoch: self.epoch, previous_epoch: now.epoch, progress, assigned, revoking }
    }
}

fn has(owned: &Owned, topic: &Uuid, partition: i32) -> bool {
    owned.get(topic).is_some_and(|partitions| partitions.contains_key(&partition))
}

/// Returns the partitions for which `belongs` is true.
fn part(owned: &Owned, belongs: impl Fn(&Uuid, &i32) -> bool) -> Owned {
    let mut part = owned.clone();
    part.retain(|topic, partitions: &mut SortedMap<i32, i32>| {
        partitions.retain(|partition, _| belongs(topic, partition));
        !partitions.is_empty()
    });
    part
}
