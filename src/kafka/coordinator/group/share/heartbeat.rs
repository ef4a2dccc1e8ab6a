//! ShareGroupHeartbeat: members join, learn their partitions, and leave.

use kafka_protocol::messages::share_group_heartbeat_response::{self as wire, TopicPartitions};

use super::{
    assignor::{Subscriber, assign},
    group::Draft,
    request::ShareResult,
};
use crate::prelude::*;
use crate::{
    fields::fits_record,
    group::{
        consumer::{Rejection, hash_of_topics},
        member::host_name,
    },
    interface::Caller,
    records::{
        consumer::{GroupEpoch, Partitions, TargetEpoch},
        share::{Assignment, ShareRecord},
    },
};

pub(super) const JOINING: i32 = 0;
const LEAVING: i32 = -1;

/// True if a member may have this id. The longest is a UUID with dashes (`KafkaApis.isMemberIdValid`).
pub fn is_member_id(id: &str) -> bool {
    (1..=36).contains(&id.len())
}

/// Performs the validation that does not depend on the group.
pub(super) fn check(caller: &Caller, body: &ShareGroupHeartbeatRequest) -> Result<(), Rejection> {
    if !is_member_id(&body.member_id) {
        return Err(ResponseError::InvalidRequest.into());
    }
    let topics = body.subscribed_topic_names.as_deref().unwrap_or_default();
    let texts = [&caller.client_id].into_iter().chain(&body.rack_id);
    let problem = if body.group_id.trim().is_empty() {
        "GroupId can't be empty."
    } else if body.rack_id.as_ref().is_some_and(|rack| rack.trim().is_empty()) {
        "RackId can't be empty."
    } else if body.member_epoch == JOINING && topics.is_empty() {
        "SubscribedTopicNames must be set in first request."
    } else if body.member_epoch < LEAVING {
        "MemberEpoch is invalid."
    } else if !texts.chain(topics.iter().map(|it| &it.0)).all(|it| fits_record(it)) {
        "A text is too long."
    } else {
        return Ok(());
    };
    Err(Rejection::new(ResponseError::InvalidRequest, problem))
}

impl Draft<'_> {
    pub(super) fn apply_heartbeat(
        &mut self,
        caller: &Caller,
        body: &ShareGroupHeartbeatRequest,
    ) -> Result<ShareResult, Rejection> {
        let id = MemberId::from(body.member_id.as_str());
        self.check_member(&id, body.member_epoch)?;
        let mut response =
            ShareGroupHeartbeatResponse::default().with_member_id(Some(body.member_id.clone()));
        if body.member_epoch == LEAVING {
            self.remove(&id, RemovalReason::Left(None));
            let heartbeat = response.with_member_epoch(LEAVING);
            return Ok(ShareResult { heartbeat, ..ShareResult::default() });
        }
        let has_changed = self.update_details(&id, caller, body);
        let assignable = self.assignable();
        self.renew_epoch(has_changed || self.lacks(&assignable));
        self.renew_target(&assignable);
        let member = &self.group.members[&id];
        // The target assignment may be older than the member's subscription.
        let mut partitions = member.target.clone();
        partitions.retain(|id, _| {
            self.image.topic_by_id(*id).is_some_and(|it| member.details.topics.contains(&it.name))
        });
        let is_new = member.assignment.partitions != partitions;
        if is_new || body.subscribed_topic_names.is_some() {
            response.assignment = Some(to_wire(&partitions));
        }
        response.member_epoch = self.group.target.epoch;
        response.heartbeat_interval_ms = self.config.heartbeat_interval.as_millis() as i32;
        if is_new || member.assignment.epoch != response.member_epoch {
            let assignment = Assignment {
                epoch: response.member_epoch,
                previous_epoch: member.assignment.epoch,
                partitions,
            };
            self.write(ShareRecord::Assignment(id, Some(assignment)));
        } else if body.member_epoch != response.member_epoch {
            // The member has missed the last response.
            response.assignment = Some(to_wire(&partitions));
        }
        Ok(ShareResult { heartbeat: response, ..self.initialize_missing() })
    }

    fn check_member(&self, id: &MemberId, epoch: i32) -> Result<(), Rejection> {
        let Some(member) = self.group.members.get(id) else {
            let max = self.broker.max_size;
            return if epoch != JOINING {
                let message = format!("Member {id} is not a member of group {}.", self.id);
                Err(Rejection::new(ResponseError::UnknownMemberId, message))
            } else if self.group.members.len() >= max {
                let message =
                    format!("The share group has reached its maximum capacity of {max} members.");
                Err(Rejection::new(ResponseError::GroupMaxSizeReached, message))
            } else {
                Ok(())
            };
        };
        let Assignment { epoch: known, previous_epoch, .. } = member.assignment;
        if [JOINING, LEAVING, known, previous_epoch].contains(&epoch) {
            return Ok(());
        }
        let (relation, previous) = match epoch > known {
            true => ("greater", String::new()),
            false => (
                "smaller",
                format!(", and it does not match the previous member epoch ({previous_epoch})"),
            ),
        };
        let message = format!(
            "The share group member has a {relation} member epoch ({epoch}) than the one known by the group \
             coordinator ({known}){previous}. The member must abandon all its partitions and rejoin."
        );
        Err(Rejection::new(ResponseError::FencedMemberEpoch, message))
    }

    /// Returns true if the member's subscription has changed.
    fn update_details(
        &mut self,
        id: &MemberId,
        caller: &Caller,
        body: &ShareGroupHeartbeatRequest,
    ) -> bool {
        let known = self.group.members.get(id).map(|member| member.details.clone());
        let mut details = known.clone().unwrap_or_default();
        details.client_id = text(&caller.client_id);
        details.client_host = caller.client_host.clone();
        details.rack_id = body.rack_id.clone().or(details.rack_id);
        if let Some(topics) = &body.subscribed_topic_names {
            details.topics = topics.iter().map(|topic| TopicName::from(topic.as_str())).collect();
        }
        if known.is_none() {
            let client = host_name(&details.client_host);
            self.events.push(GroupChange::MemberJoined { member: id.0.clone(), client });
        }
        let has_changed = known.as_ref().is_none_or(|known| known.topics != details.topics);
        if known.as_ref() != Some(&details) {
            self.write(ShareRecord::Member(id.clone(), Some(details)));
        }
        has_changed
    }

    pub(super) fn remove(&mut self, id: &MemberId, reason: RemovalReason) {
        let Some(member) = self.group.members.get(id) else { return };
        let client = host_name(&member.details.client_host);
        self.events.push(GroupChange::MemberLeft { member: id.0.clone(), client, reason });
        self.write(ShareRecord::Assignment(id.clone(), None));
        self.write(ShareRecord::MemberTarget(id.clone(), None));
        self.write(ShareRecord::Member(id.clone(), None));
        self.renew_epoch(true);
    }

    /// Bumps the group epoch if the group or the metadata of its topics has changed.
    pub(super) fn renew_epoch(&mut self, has_changed: bool) {
        let topics_hash = hash_of_topics(&self.group.topics(), self.image);
        if has_changed || topics_hash != self.group.epoch.topics_hash {
            let epoch = self.group.epoch.epoch + 1;
            self.write(ShareRecord::Group(Some(GroupEpoch { epoch, topics_hash })));
        }
    }

    /// Returns the subscribed partitions whose share state is initialised.
    fn assignable(&self) -> Partitions {
        let topics = self.group.topics();
        let ids = topics.iter().filter_map(|name| Some(self.image.topic(name.as_str())?.id));
        ids.filter_map(|id| Some((id, self.group.states.initialized.get(&id)?.clone()))).collect()
    }

    /// True if the target assignment of this epoch leaves out a partition.
    fn lacks(&self, assignable: &Partitions) -> bool {
        self.group.target.epoch == self.group.epoch.epoch
            && assignable.iter().any(|(topic, partitions)| {
                let targets = self.group.members.values().filter_map(|it| it.target.get(topic));
                targets.flatten().collect::<SortedSet<_>>().len() < partitions.len()
            })
    }

    /// Computes the target assignment for the group epoch, unless it exists or the previous one is too recent.
    fn renew_target(&mut self, assignable: &Partitions) {
        let now = self.now.timestamp();
        let group = Arc::clone(&self.group);
        let age = now.0.saturating_sub(group.target.made_at.0);
        let is_young = (0..self.config.assignment_interval.as_millis() as i64).contains(&age);
        if group.target.epoch >= group.epoch.epoch || (is_young && group.target.made_at.0 != 0) {
            return;
        }
        let members = group.members.values().map(|member| {
            let topics =
                member.details.topics.iter().filter_map(|it| self.image.topic(it.as_str()));
            Subscriber { topics: topics.map(|topic| topic.id).collect(), before: &member.target }
        });
        let targets = assign(&members.collect::<Vec<_>>(), assignable);
        for ((id, member), target) in group.members.iter().zip(targets) {
            if member.target != target {
                self.write(ShareRecord::MemberTarget(id.clone(), Some(target)));
            }
        }
        let target = TargetEpoch { epoch: group.epoch.epoch, made_at: now };
        self.write(ShareRecord::Target(Some(target)));
    }
}

fn to_wire(partitions: &Partitions) -> wire::Assignment {
    let topics = partitions.iter().map(|(topic, partitions)| {
        let partitions = partitions.iter().copied().collect();
        TopicPartitions::default().with_topic_id(*topic).with_partitions(partitions)
    });
    wire::Assignment::default().with_topic_partitions(topics.collect())
}
