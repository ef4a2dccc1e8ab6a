//! Online migration of a group between the classic and the consumer protocol (`group.consumer.migration.policy`).
//!
//! The first consumer-protocol member upgrades a classic group: its generation becomes the group epoch, and its members
//! keep their partitions. When the last such member leaves, the group is downgraded. Each conversion is a single batch,
//! which deletes the records of one protocol and writes those of the other. The group's requests and deadlines are
//! queued until it is committed.

use kafka_protocol::messages::join_group_request::JoinGroupRequestProtocol;

use super::{
    change::Input,
    draft::{Downgrade, Draft},
    group::{ConsumerGroup, ConsumerGroupState, Member},
    response::Rejection,
};
use crate::prelude::*;
use crate::{
    group::{
        Effect, GroupCoordinator, GroupResponse, GroupState,
        context::{Deadline, GroupContext},
        group_state::Group,
        member::Member as MemberOfClassic,
        subscription::{PROTOCOL_TYPE, encode_assignment, read_assignment, read_subscription},
    },
    interface::Now,
    records::consumer::{
        Assignment, ClassicMember, ConsumerRecord, GroupEpoch, MemberDetails, MemberState, Owned,
        Partitions, TargetEpoch,
    },
};

/// Reasons for rejecting an upgrade, worded as in Kafka's error messages.
const MALFORMED: &str = "the embedded consumer protocol is malformed.";
const CUSTOM_ASSIGNOR: &str = "an unsupported custom assignor is in use. Please refer to the \
    documentation or switch to a default assignor before re-attempting the upgrade.";

impl GroupCoordinator {
    /// Converts a non-empty classic group to a consumer group.
    pub(super) fn upgraded(&self, classic: &Group) -> Result<ConsumerGroup, Rejection> {
        let config = &self.config.consumer;
        let converted = if !config.migration.allows_upgrade() {
            Err("online upgrade is disabled.")
        } else if !classic.is_consumer_group() {
            Err("the group does not use the consumer embedded protocol.")
        } else if classic.members.len() > config.max_size {
            Err("the group size exceeds the consumer group maximum size.")
        } else {
            ConsumerGroup::of_classic(classic, &self.metadata.image)
        };
        converted.map_err(|why| {
            let id = &classic.id;
            let message =
                format!("Cannot upgrade classic group {id} to consumer group because {why}");
            Rejection::new(ResponseError::GroupIdNotFound, message)
        })
    }

    /// Replaces a classic group with the upgraded one, once the upgrade is committed.
    pub(super) fn on_upgrade_written(&mut self, now: Now, group: Arc<ConsumerGroup>) {
        let id = group.id.clone();
        if let Some(classic) = self.groups.remove(&id) {
            for member in classic.members.into_keys().chain(classic.pending_joins) {
                self.deadlines.cancel(&Deadline::Session(id.clone(), member));
            }
        }
        self.deadlines.cancel(&Deadline::Join(id.clone()));
        self.deadlines.cancel(&Deadline::Sync(id.clone()));
        for member in group.members.values() {
            self.renew_classic_member(now, &id, member);
        }
        self.consumer_groups.insert(id, group);
    }

    /// Replaces a consumer group with the downgraded one, once the downgrade is committed.
    pub(super) fn on_downgrade_written(
        &mut self,
        now: Now,
        downgrade: Downgrade,
        effects: &mut Vec<Effect>,
    ) {
        let Downgrade { group, rebalances } = downgrade;
        let id = group.id.clone();
        let members: Vec<MemberId> = group.members.keys().cloned().collect();
        for member in &members {
            self.cancel_deadlines(&id, member);
        }
        self.consumer_groups.remove(&id);
        self.groups.insert(id.clone(), group);
        let Some(mut context) = self.context(id.as_str(), now, effects) else { return };
        for member in &members {
            context.renew_session(member.as_str());
        }
        context.observe_assignment();
        if rebalances {
            context.prepare_rebalance("the last member of the new protocol has left".into());
        }
    }

    /// Handles a deadline of a classic group. During an upgrade it is queued, because it could rewrite the classic
    /// group's record.
    pub(in crate::group) fn on_classic_deadline(
        &mut self,
        now: Now,
        group: &GroupId,
        due: &Deadline,
        effects: &mut Vec<Effect>,
    ) {
        if self.changes.contains(group.as_str()) {
            return self.on_input(now, group, Input::ClassicDeadline(due.clone()), effects);
        }
        let Some(mut context) = self.context(group.as_str(), now, effects) else { return };
        match due {
            Deadline::Session(_, member) => context.on_session_expired(member),
            Deadline::Join(_) => context.on_join_timeout(),
            _ => context.on_sync_timeout(),
        }
    }
}

impl GroupContext<'_> {
    /// Fails pending JoinGroup and SyncGroup requests with REBALANCE_IN_PROGRESS, because the group is being upgraded.
    pub(super) fn interrupt(&mut self) {
        let error = ResponseError::RebalanceInProgress;
        let members = self.group.members.values_mut();
        let waiting = members.filter_map(|it| Some((it.awaiting_join.take()?, it.id.clone())));
        for (request, member) in waiting.collect::<Vec<_>>() {
            self.reply(request, GroupResponse::join_error(member.as_str(), error));
            self.renew_session(member.as_str());
        }
        self.complete_syncs(Some(error));
    }
}

impl ConsumerGroup {
    /// Converts a classic group. Each member's last assignment becomes both its current and its target assignment.
    fn of_classic(classic: &Group, image: &Image) -> Result<Self, &'static str> {
        let epoch = classic.generation.0;
        let mut group = ConsumerGroup::new(classic.id.clone());
        for member in classic.members.values() {
            let chosen =
                member.protocols.iter().find(|it| Some(&it.name) == classic.protocol.as_ref());
            // The group has no protocol before its first generation.
            let protocol = chosen.or(member.protocols.first()).ok_or(MALFORMED)?;
            let subscription = read_subscription(protocol.metadata.clone()).ok_or(MALFORMED)?;
            let details = MemberDetails {
                instance_id: member.instance_id.clone(),
                client_id: text(&member.client_id),
                client_host: member.client_host.clone(),
                rebalance_timeout_ms: member.rebalance_timeout_ms,
                classic: Some(ClassicMember::new(member.session_timeout_ms, &member.protocols)),
                ..Member::new(member.id.clone()).details.subscribed(&subscription)
            };
            let target = partitions_of(&member.assignment, image)?;
            let assigned = target.iter().map(|(topic, numbers)| {
                (*topic, numbers.iter().map(|number| (*number, epoch)).collect())
            });
            let assignment = Assignment {
                epoch,
                previous_epoch: epoch,
                progress: MemberState::Stable,
                assigned: assigned.collect(),
                revoking: Owned::new(),
            };
            group.apply(&ConsumerRecord::Member(member.id.clone(), Some(details)));
            group.apply(&ConsumerRecord::MemberTarget(member.id.clone(), Some(target)));
            group.apply(&ConsumerRecord::Assignment(member.id.clone(), Some(assignment)));
        }
        let topics_hash = group.topics_hash(image);
        group.epoch = GroupEpoch { epoch: epoch.max(group.epoch.epoch), topics_hash };
        group.target = TargetEpoch { epoch, made_at: Timestamp(0) };
        Ok(group)
    }

    /// Returns the records that create a converted group.
    pub(super) fn records(&self) -> Vec<ConsumerRecord> {
        let details = self
            .members
            .values()
            .map(|it| ConsumerRecord::Member(it.id.clone(), Some(it.details.clone())));
        let mut records: Vec<ConsumerRecord> = details.collect();
        records.push(ConsumerRecord::Group(Some(self.epoch)));
        records.extend(self.targets.iter().map(|(member, target)| {
            ConsumerRecord::MemberTarget(member.clone(), Some(Partitions::clone(target)))
        }));
        records.push(ConsumerRecord::Target(Some(self.target)));
        records.extend(
            self.members
                .values()
                .map(|it| ConsumerRecord::Assignment(it.id.clone(), Some(it.assignment.clone()))),
        );
        records
    }
}

/// Reads the assignment of a classic member. Topics that were deleted are left out.
fn partitions_of(assignment: &Bytes, image: &Image) -> Result<Partitions, &'static str> {
    let mut partitions = Partitions::new();
    if assignment.is_empty() {
        return Ok(partitions);
    }
    let assignment = read_assignment(assignment).ok_or(MALFORMED)?;
    // Server-side assignors cannot reproduce a custom assignor's user data.
    if assignment.user_data.is_some_and(|data| !data.is_empty()) {
        return Err(CUSTOM_ASSIGNOR);
    }
    for assigned in assignment.assigned_partitions {
        if let Some(topic) =
            image.topic(&assigned.topic).filter(|_| !assigned.partitions.is_empty())
        {
            partitions.entry(topic.id).or_default().extend(assigned.partitions);
        }
    }
    Ok(partitions)
}

impl Draft<'_> {
    /// True if the group has only classic members, and may become a classic group.
    pub(super) fn may_downgrade(&self) -> bool {
        self.context.config.migration.allows_downgrade()
            && (1..=self.context.max_classic_size).contains(&self.members.len())
            && self.members.values().all(|member| member.is_classic())
    }

    /// Converts the group. Its epoch becomes the generation, and its target the assignment.
    pub(super) fn downgrade(&mut self) {
        let mut group = Group::new(self.id.clone(), self.context.now);
        group.state = GroupState::Stable;
        group.generation = GenerationId(self.epoch.epoch);
        group.protocol_type = Some(text(PROTOCOL_TYPE));
        self.members.values().for_each(|member| group.add(member.to_classic()));
        group.protocol = group.select_protocol();
        group.subscribed_topics = group.read_subscriptions();
        let protocol = group.protocol.as_deref().unwrap_or_default();
        for member in group.members.values_mut() {
            let target = self.targets.get(&member.id).into_iter().flat_map(|target| target.iter());
            let target = target.map(|(topic, numbers)| (*topic, numbers.iter().copied().collect()));
            member.assignment = encode_assignment(target, &member.metadata(protocol), self.image());
        }
        let rebalances = self.reason.is_some() || self.state() != ConsumerGroupState::Stable;
        self.downgrade = Some(Downgrade { group, rebalances });
    }
}

impl Member {
    pub(super) fn is_classic(&self) -> bool {
        self.details.classic.is_some()
    }

    /// Converts the member to a classic group member, without its assignment.
    fn to_classic(&self) -> MemberOfClassic {
        let details = self.details.clone();
        let classic = details.classic.unwrap_or_default();
        let protocols = classic.protocols.into_iter().map(|(name, metadata)| {
            JoinGroupRequestProtocol::default().with_name(name).with_metadata(metadata)
        });
        MemberOfClassic {
            id: self.id.clone(),
            instance_id: details.instance_id,
            client_id: details.client_id.as_str().into(),
            client_host: details.client_host,
            rebalance_timeout_ms: details.rebalance_timeout_ms,
            session_timeout_ms: classic.session_timeout_ms,
            protocols: protocols.collect(),
            assignment: Bytes::new(),
            awaiting_join: None,
            awaiting_sync: None,
            is_new: false,
        }
    }
}

impl MemberDetails {
    /// Returns these details with the topics and the rack of a classic subscription, which has no regular expression.
    pub(super) fn subscribed(&self, subscription: &ConsumerProtocolSubscription) -> Self {
        let rack = subscription.rack_id.clone().filter(|rack| !rack.is_empty());
        MemberDetails {
            rack_id: rack.or_else(|| self.rack_id.clone()),
            topics: subscription.topics.iter().map(|it| TopicName::from(it.as_str())).collect(),
            pattern: Some(StrBytes::default()),
            ..self.clone()
        }
    }
}

impl ClassicMember {
    pub(super) fn new(session_timeout_ms: i32, protocols: &[JoinGroupRequestProtocol]) -> Self {
        let protocols = protocols.iter().map(|it| (it.name.clone(), it.metadata.clone()));
        ClassicMember { session_timeout_ms, protocols: protocols.collect() }
    }
}
