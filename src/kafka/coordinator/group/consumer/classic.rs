//! Classic-protocol members in a consumer group (KIP-848).
//!
//! The coordinator assigns their partitions, so none of them is the leader, and a member's generation is its member
//! epoch. JoinGroup advances its reconciliation by one step, SyncGroup returns the resulting assignment, and Heartbeat
//! triggers a rejoin when the next step is possible. No member waits for another's JoinGroup.

use kafka_protocol::messages::consumer_group_heartbeat_request::TopicPartitions;

use super::{
    draft::Draft,
    group::{ConsumerGroup, LEAVING_STATIC, Member},
    patterns::PatternChange,
    response::Rejection,
};
use crate::prelude::*;
use crate::{
    group::{
        Effect, GroupCoordinator, GroupResponse,
        context::Deadline,
        join::REQUIRES_MEMBER_ID,
        member::millis,
        subscription::{PROTOCOL_TYPE, encode_assignment, read_subscription},
        writes::Deferred,
    },
    interface::{Now, Request},
    records::consumer::{ClassicMember, ConsumerRecord, MemberDetails, MemberState},
};

impl GroupCoordinator {
    /// True if a classic-protocol request must be routed as an input: its group is a consumer group, or has a change in
    /// flight.
    pub(in crate::group) fn is_consumer_input(&self, group: &str) -> bool {
        self.consumer_groups.contains_key(group) || self.changes.contains(group)
    }

    /// Handles a classic member's JoinGroup. An empty consumer group is replaced by a classic group instead.
    pub(super) fn on_join(
        &mut self,
        now: Now,
        group: &GroupId,
        request: Request<JoinGroupRequest>,
        new_member: Uuid,
        effects: &mut Vec<Effect>,
    ) {
        let token = request.token;
        let Some(mut draft) = self.draft(now, group).filter(|it| !it.members.is_empty()) else {
            return self.join_classic_group(now, request, new_member, effects);
        };
        let response = draft.join(&request, new_member);
        let change = draft.finish();
        match response {
            Err(rejection) => {
                let is_id = rejection.error == ResponseError::MemberIdRequired;
                let member = if is_id { new_member.to_string() } else { String::new() };
                let response = GroupResponse::join_error(&member, rejection.error);
                effects.push(Effect::Reply { request: token, response });
            }
            Ok(response) => {
                let member = MemberId::from(response.member_id.as_str());
                self.renew_classic_member(now, group, &change.group.members[&member]);
                self.deadlines.cancel(&Deadline::MemberJoin(group.clone(), member.clone()));
                let end = now.instant + millis(request.body.rebalance_timeout_ms);
                self.deadlines.set(Deadline::MemberSync(group.clone(), member), end);
                let reply = Deferred::promise(token, GroupResponse::Join(response));
                self.commit_change(now, change, Some(reply), effects);
            }
        }
    }

    /// Handles a classic member's SyncGroup, returning its assignment.
    pub(super) fn on_sync(
        &mut self,
        now: Now,
        group: &GroupId,
        request: Request<SyncGroupRequest>,
        effects: &mut Vec<Effect>,
    ) {
        let Some(known) = self.consumer_groups.get(group).cloned() else {
            return self.handle_sync_group(now, request, effects);
        };
        let synced = self.sync_member(now, &known, request.body);
        let response = synced.map_or_else(GroupResponse::sync_error, GroupResponse::Sync);
        effects.push(Effect::Reply { request: request.token, response });
    }

    fn sync_member(
        &mut self,
        now: Now,
        group: &ConsumerGroup,
        body: SyncGroupRequest,
    ) -> Result<SyncGroupResponse, ResponseError> {
        let instance = body.group_instance_id.as_deref();
        let member = group.classic_member(&body.member_id, instance, body.generation_id)?;
        let first = member.details.classic.as_ref().and_then(|classic| classic.protocols.first());
        let (name, subscription) = first.ok_or(ResponseError::InconsistentGroupProtocol)?;
        if body.protocol_type.as_deref().is_some_and(|requested| requested != PROTOCOL_TYPE)
            || body.protocol_name.as_ref().is_some_and(|requested| requested != name)
        {
            return Err(ResponseError::InconsistentGroupProtocol);
        }
        // A member that must revoke partitions stays in its epoch, and learns here which ones it keeps.
        let now_has = &member.assignment;
        if now_has.epoch < group.target.epoch && now_has.progress != MemberState::Unrevoked {
            self.await_join(now, &group.id, member);
            return Err(ResponseError::RebalanceInProgress);
        }
        self.deadlines.cancel(&Deadline::MemberSync(group.id.clone(), member.id.clone()));
        self.renew_classic_member(now, &group.id, member);
        let topics = now_has.assigned.iter();
        let topics = topics.map(|(topic, numbers)| (*topic, numbers.keys().copied().collect()));
        Ok(SyncGroupResponse::default()
            .with_protocol_type(body.protocol_type)
            .with_protocol_name(body.protocol_name)
            .with_assignment(encode_assignment(topics, subscription, &self.metadata.image)))
    }

    /// Handles a classic member's Heartbeat: renews its session, and returns REBALANCE_IN_PROGRESS if it must rejoin.
    pub(super) fn on_classic_heartbeat(
        &mut self,
        now: Now,
        group: &GroupId,
        request: Request<HeartbeatRequest>,
        effects: &mut Vec<Effect>,
    ) {
        let Some(mut draft) = self.draft(now, group) else {
            return self.handle_heartbeat(now, request, effects);
        };
        let body = &request.body;
        let instance = body.group_instance_id.as_deref();
        let member = match draft.classic_member(&body.member_id, instance, body.generation_id) {
            Ok(member) => Arc::clone(member),
            Err(error) => {
                let response = GroupResponse::heartbeat(Some(error));
                return effects.push(Effect::Reply { request: request.token, response });
            }
        };
        // The target assignment is normally updated by consumer-protocol heartbeats. If no member sends those, update
        // it here.
        if draft.members.values().all(|it| it.is_classic() || it.assignment.epoch == LEAVING_STATIC)
        {
            draft.renew_epoch(false);
            draft.renew_target();
        }
        let must_join = draft.must_join(&member);
        let change = draft.finish();
        self.renew_classic_member(now, group, &member);
        if must_join {
            self.await_join(now, group, &member);
        }
        let error = must_join.then_some(ResponseError::RebalanceInProgress);
        let reply = Deferred::promise(request.token, GroupResponse::heartbeat(error));
        self.commit_change(now, change, Some(reply), effects);
    }

    /// Restarts the session of a classic member, which has a timeout of its own.
    pub(super) fn renew_classic_member(&mut self, now: Now, group: &GroupId, member: &Member) {
        if let Some(classic) = &member.details.classic {
            let key = Deadline::Member(group.clone(), member.id.clone());
            self.deadlines.set(key, now.instant + millis(classic.session_timeout_ms));
        }
    }

    /// Starts a member's rejoin timeout, unless it is already running.
    fn await_join(&mut self, now: Now, group: &GroupId, member: &Member) {
        let key = Deadline::MemberJoin(group.clone(), member.id.clone());
        if !self.deadlines.contains(&key) {
            self.deadlines.set(key, now.instant + millis(member.details.rebalance_timeout_ms));
        }
    }
}

impl ConsumerGroup {
    /// Returns the classic member that a request names, if the request has its generation.
    fn classic_member(
        &self,
        id: &str,
        instance: Option<&str>,
        generation: i32,
    ) -> Result<&Arc<Member>, ResponseError> {
        let known = instance.map_or_else(|| self.members.get(id), |it| self.static_member(it));
        match known {
            Some(member) if member.id.as_str() != id => Err(ResponseError::FencedInstanceId),
            Some(member) if member.is_classic() && member.assignment.epoch == generation => {
                Ok(member)
            }
            Some(member) if member.is_classic() => Err(ResponseError::IllegalGeneration),
            _ => Err(ResponseError::UnknownMemberId),
        }
    }

    /// True if a JoinGroup would advance the member's reconciliation.
    fn must_join(&self, member: &Member) -> bool {
        let target = self.targets.get(&member.id).into_iter().flat_map(|target| target.iter());
        let mut target =
            target.flat_map(|(topic, numbers)| numbers.iter().map(|number| (*topic, *number)));
        member.assignment.epoch < self.target.epoch
            || match member.assignment.progress {
                MemberState::Unrevoked => true,
                MemberState::Unreleased => !target
                    .any(|(topic, number)| self.is_held_by_another(&member.id, topic, number)),
                MemberState::Stable | MemberState::Unknown => false,
            }
    }

    /// True if one of the request's protocols is supported by all classic members, as a later downgrade requires.
    fn supports(&self, body: &JoinGroupRequest) -> bool {
        let classic = || self.members.values().filter_map(|it| it.details.classic.as_ref());
        body.protocol_type.as_str() == PROTOCOL_TYPE
            && body.protocols.iter().any(|requested| {
                classic()
                    .all(|known| known.protocols.iter().any(|(name, _)| *name == requested.name))
            })
    }
}

impl Draft<'_> {
    /// Applies a JoinGroup, and advances the member one step towards its target assignment.
    fn join(
        &mut self,
        request: &Request<JoinGroupRequest>,
        new_member: Uuid,
    ) -> Result<JoinGroupResponse, Rejection> {
        let body = &request.body;
        let instance = body.group_instance_id.as_ref();
        if !self.context.config.migration.allows_mixing() || !self.supports(body) {
            return Err(ResponseError::InconsistentGroupProtocol.into());
        }
        self.check_capacity(&body.member_id, instance)?;
        let is_dynamic_and_new = body.member_id.is_empty() && instance.is_none();
        if is_dynamic_and_new && request.caller.api_version >= REQUIRES_MEMBER_ID {
            return Err(ResponseError::MemberIdRequired.into());
        }
        let first = &body.protocols[0];
        let subscription =
            read_subscription(first.metadata.clone()).ok_or(ResponseError::UnknownServerError)?;
        let replaced = instance.and_then(|instance| self.static_member(instance));
        let replaces_consumer = replaced.is_some_and(|replaced| !replaced.is_classic());
        let member = self.find_or_add(body, new_member)?;
        let details = updated_details(&member.details, request, &subscription);
        let names_changed = details.topics != member.details.topics;
        if details != member.details {
            self.write(ConsumerRecord::Member(member.id.clone(), Some(details)));
        }
        let has_changed = self.change_pattern(&member)? != PatternChange::None || names_changed;
        self.renew_epoch(has_changed);
        let downgrades = replaces_consumer && self.may_downgrade();
        if !downgrades {
            self.renew_target();
        }
        let owned = subscription.owned_partitions.iter().filter_map(|owned| {
            let topic = TopicPartitions::default().with_partitions(owned.partitions.clone());
            Some(topic.with_topic_id(self.image().topic(&owned.topic)?.id))
        });
        let owned: Vec<TopicPartitions> = owned.collect();
        let epoch = self.reconcile(&member, has_changed, Some(&owned))?.epoch;
        if downgrades {
            self.downgrade();
        }
        Ok(JoinGroupResponse::default()
            .with_member_id(text(member.id.as_str()))
            .with_generation_id(epoch)
            .with_protocol_type(Some(text(PROTOCOL_TYPE)))
            .with_protocol_name(Some(first.name.clone())))
    }

    /// Returns the member as it was before this JoinGroup. A static member without a member id replaces the current
    /// holder of its instance id.
    fn find_or_add(
        &mut self,
        body: &JoinGroupRequest,
        new_member: Uuid,
    ) -> Result<Arc<Member>, Rejection> {
        let is_new = body.member_id.is_empty();
        let id = match is_new {
            true => MemberId::from(new_member.to_string()),
            false => MemberId::from(body.member_id.as_str()),
        };
        let Some(instance) = &body.group_instance_id else { return Ok(self.member_or_new(id)) };
        match self.static_member(instance).cloned() {
            None if is_new => Ok(self.member_or_new(id)),
            None => Err(ResponseError::UnknownMemberId.into()),
            Some(known) if is_new => Ok(self.replace(&known, id)),
            Some(known) => self.check_instance(&known, &id, instance).map(|()| known),
        }
    }
}

/// Returns the member's details, updated from its JoinGroup.
fn updated_details(
    known: &MemberDetails,
    request: &Request<JoinGroupRequest>,
    subscription: &ConsumerProtocolSubscription,
) -> MemberDetails {
    let body = &request.body;
    MemberDetails {
        instance_id: body.group_instance_id.clone().or_else(|| known.instance_id.clone()),
        client_id: request.caller.client_id.clone(),
        client_host: request.caller.client_host.clone(),
        rebalance_timeout_ms: body.rebalance_timeout_ms,
        classic: Some(ClassicMember::new(body.session_timeout_ms, &body.protocols)),
        ..known.subscribed(subscription)
    }
}
