//! JoinGroup: a client becomes a member, or a member rejoins for the next generation.

use super::{
    Effect, GroupCoordinator, GroupResponse, GroupState, Now, Request, RequestToken,
    consumer::Input,
    context::GroupContext,
    effect::wire_id,
    group_state::{Group, JoinWait},
    member::{Member, millis},
    writes::{SkipAssignment, StaticRejoin, Write},
};
use crate::prelude::*;
use crate::{
    fields::fits_record,
    interface::Content,
    records::{GroupValue, Record},
};

/// From this version on a new dynamic member must join again with the id it is given (KIP-394).
pub(super) const REQUIRES_MEMBER_ID: i16 = 4;
/// The first version whose response has the `SkipAssignment` flag (KIP-814).
const SKIPS_ASSIGNMENT: i16 = 9;
/// How long a new member may wait in a rebalance, because it cannot send heartbeats yet
/// (`CLASSIC_GROUP_NEW_MEMBER_JOIN_TIMEOUT_MS`).
const NEW_MEMBER_JOIN_TIMEOUT: Duration = Duration::from_secs(5 * 60);

impl GroupCoordinator {
    /// Handles JoinGroup. `new_member` is random, and becomes the suffix of the member id if a new one is needed.
    pub fn handle_join_group(
        &mut self,
        now: Now,
        mut request: Request<JoinGroupRequest>,
        new_member: Uuid,
        effects: &mut Vec<Effect>,
    ) {
        let token = request.token;
        if let Some(error) = self.validate_join(&request) {
            let response = GroupResponse::join_error(&request.body.member_id, error);
            return effects.push(Effect::Reply { request: token, response });
        }
        if request.caller.api_version == 0 {
            request.body.rebalance_timeout_ms = request.body.session_timeout_ms;
        }
        let group = GroupId::from(request.body.group_id.as_str());
        self.on_input(now, &group, Input::Join(Box::new(request), new_member), effects);
    }

    /// Handles a valid JoinGroup of a group that is classic, new or empty.
    pub(super) fn join_classic_group(
        &mut self,
        now: Now,
        request: Request<JoinGroupRequest>,
        new_member: Uuid,
        effects: &mut Vec<Effect>,
    ) {
        let token = request.token;
        let group = GroupId::from(request.body.group_id.as_str());
        let is_new_group = !self.groups.contains_key(&group);
        if is_new_group {
            if !request.body.member_id.is_empty() {
                let error = ResponseError::UnknownMemberId;
                let response = GroupResponse::join_error(&request.body.member_id, error);
                return effects.push(Effect::Reply { request: token, response });
            }
            self.delete_empty_consumer_group(now, &group, effects);
            self.groups.insert(group.clone(), Group::new(group.clone(), now));
        }
        let mut context = self
            .context(group.as_str(), now, effects)
            .expect("the group exists or was just created");
        context.join(request, new_member);
        if is_new_group {
            context.write_new_group(now);
        }
    }

    /// Deletes an empty consumer group, so that a classic group can take its name.
    fn delete_empty_consumer_group(&mut self, now: Now, id: &GroupId, effects: &mut Vec<Effect>) {
        let Some(group) = self.consumer_groups.remove(id) else { return };
        let records = group.tombstones().iter().map(|record| record.encode(id)).collect();
        // A failure of this append is harmless: on replay, the classic group's record replaces the consumer group.
        let write = Write::EmptyGeneration { group: id.clone() };
        self.append(now, write, Content::Records(records), None, effects);
    }

    /// Validates a request before it is dispatched to its group, and returns the error, if any.
    fn validate_join(&self, request: &Request<JoinGroupRequest>) -> Option<ResponseError> {
        let body = &request.body;
        if self.share_groups.contains_key(body.group_id.as_str()) {
            return Some(ResponseError::InconsistentGroupProtocol);
        }
        if body.group_id.is_empty() {
            return Some(ResponseError::InvalidGroupId);
        }
        let session = millis(body.session_timeout_ms);
        if session < self.config.min_session_timeout || session > self.config.max_session_timeout {
            return Some(ResponseError::InvalidSessionTimeout);
        }
        let caller = &request.caller;
        let mut texts = vec![&*body.group_id.0, &body.member_id, &body.protocol_type];
        texts.extend([&*caller.client_id, &*caller.client_host]);
        texts.extend(body.group_instance_id.as_deref());
        texts.extend(body.protocols.iter().map(|protocol| &*protocol.name));
        (!texts.into_iter().all(fits_record)).then_some(ResponseError::InvalidRequest)
    }
}

impl GroupContext<'_> {
    fn join(&mut self, request: Request<JoinGroupRequest>, new_member: Uuid) {
        let token = request.token;
        let member = request.body.member_id.clone();
        if !self.has_room_for(&member) {
            self.remove_member(&member, RemovalReason::GroupFull);
            self.remove_pending(&member);
            let response = GroupResponse::join_error("", ResponseError::GroupMaxSizeReached);
            self.reply(token, response);
        } else if !self.group.supports(&request.body.protocol_type, &request.body.protocols) {
            let error = ResponseError::InconsistentGroupProtocol;
            self.reply(token, GroupResponse::join_error(&member, error));
        } else if member.is_empty() {
            self.join_unknown(request, new_member);
        } else {
            self.join_known(request);
        }
    }

    /// True if the group has room. In `PreparingRebalance` only members that wait are counted, so that the last to
    /// rejoin are rejected.
    fn has_room_for(&self, member: &str) -> bool {
        let known = self.group.members.get(member);
        match self.group.state {
            GroupState::Empty => true,
            GroupState::PreparingRebalance => {
                known.is_some_and(|member| member.awaiting_join.is_some())
                    || self.group.awaiting_join() < self.config.max_size
            }
            GroupState::CompletingRebalance | GroupState::Stable => {
                known.is_some() || self.group.members.len() < self.config.max_size
            }
        }
    }

    fn join_unknown(&mut self, request: Request<JoinGroupRequest>, new_member: Uuid) {
        let body = &request.body;
        let name = body.group_instance_id.as_deref().unwrap_or(&request.caller.client_id);
        let id = MemberId::from(format!("{name}-{new_member}"));
        if let Some(instance) = &body.group_instance_id {
            match self.group.static_members.get(instance).cloned() {
                Some(old) => self.replace_static(request, old, id),
                None => self.add_member(request, id),
            }
        } else if request.caller.api_version >= REQUIRES_MEMBER_ID {
            let end = self.now.instant + millis(body.session_timeout_ms);
            self.deadlines.set(self.session_key(&id), end);
            let error = ResponseError::MemberIdRequired;
            self.reply(request.token, GroupResponse::join_error(id.as_str(), error));
            self.group.pending_joins.insert(id);
        } else {
            self.add_member(request, id);
        }
    }

    fn join_known(&mut self, request: Request<JoinGroupRequest>) {
        let token = request.token;
        let body = &request.body;
        let id = MemberId::from(body.member_id.as_str());
        if self.group.is_pending(id.as_str()) {
            // A pending member is never static; Kafka fails here with an internal error.
            if body.group_instance_id.is_some() {
                let error = ResponseError::UnknownServerError;
                return self.reply(token, GroupResponse::join_error(id.as_str(), error));
            }
            return self.add_member(request, id);
        }
        if let Err(error) =
            self.group.validate_member(&body.member_id, body.group_instance_id.as_ref())
        {
            return self.reply(token, GroupResponse::join_error(&body.member_id, error));
        }
        let Some(member) = self.group.members.get(&id) else { return };
        let same = member.protocols == body.protocols;
        let leads = self.group.is_leader(id.as_str());
        match self.group.state {
            GroupState::PreparingRebalance => {
                self.update_member(request, &id, |id| format!("{id} joined again"));
            }
            // The member may have missed the response to its first JoinGroup.
            GroupState::CompletingRebalance if same => {
                self.reply_with_current_generation(token, &id)
            }
            GroupState::Stable if same && !leads => self.reply_with_current_generation(token, &id),
            // The leader may have seen changes that are not in its metadata, such as new partitions.
            GroupState::Stable if leads => {
                self.update_member(request, &id, |id| format!("the leader {id} joined again"));
            }
            GroupState::Stable | GroupState::CompletingRebalance => {
                self.update_member(request, &id, |id| format!("{id} changed its subscription"));
            }
            GroupState::Empty => {
                let error = ResponseError::UnknownMemberId;
                self.reply(token, GroupResponse::join_error(id.as_str(), error));
            }
        }
    }

    fn reply_with_current_generation(&mut self, token: RequestToken, id: &MemberId) {
        let response = self.join_response(id);
        self.reply(token, GroupResponse::Join(response));
    }

    fn add_member(&mut self, request: Request<JoinGroupRequest>, id: MemberId) {
        let caller = request.caller;
        let body = request.body;
        if self.group.members.is_empty() {
            self.group.protocol_type = Some(body.protocol_type);
        }
        if self.group.state == GroupState::PreparingRebalance
            && matches!(self.group.join_wait, JoinWait::Initial { .. })
        {
            self.group.new_member_added = true;
        }
        let member = Member {
            id: id.clone(),
            instance_id: body.group_instance_id,
            client_id: caller.client_id.as_str().into(),
            client_host: caller.client_host,
            rebalance_timeout_ms: body.rebalance_timeout_ms,
            session_timeout_ms: body.session_timeout_ms,
            protocols: body.protocols,
            assignment: Bytes::new(),
            awaiting_join: Some(request.token),
            awaiting_sync: None,
            is_new: true,
        };
        self.observe(member.joined());
        self.deadlines.set(self.session_key(&id), self.now.instant + NEW_MEMBER_JOIN_TIMEOUT);
        self.group.add(member);
        self.rebalance_or_complete_join(|| format!("{id} joined"));
    }

    fn update_member(
        &mut self,
        request: Request<JoinGroupRequest>,
        id: &MemberId,
        reason: impl FnOnce(&MemberId) -> String,
    ) {
        let reported = request.body.reason.clone().filter(|reported| !reported.is_empty());
        self.update(id, &request.body);
        self.await_join(id.as_str(), request.token);
        self.rebalance_or_complete_join(|| match reported {
            Some(reported) => format!("{}: {reported}", reason(id)),
            None => reason(id),
        });
    }

    fn update(&mut self, id: &MemberId, body: &JoinGroupRequest) {
        if let Some(member) = self.group.members.get_mut(id) {
            member.protocols = body.protocols.clone();
            member.rebalance_timeout_ms = body.rebalance_timeout_ms;
            member.session_timeout_ms = body.session_timeout_ms;
        }
    }

    /// Replaces the id of a static member that joins without one, as after a restart (KIP-345); the old id is fenced.
    /// In a stable group the member keeps its assignment, without a rebalance.
    fn replace_static(&mut self, request: Request<JoinGroupRequest>, old: MemberId, new: MemberId) {
        let leader_before = self.group.leader.clone();
        let before = self.rename(&old, &new);
        let skipping = if request.caller.api_version >= SKIPS_ASSIGNMENT {
            SkipAssignment::Supported
        } else {
            SkipAssignment::Unsupported
        };
        let rejoin = StaticRejoin {
            group: self.group.id.clone(),
            generation: self.group.generation,
            request: request.token,
            old,
            new: new.clone(),
            leader_before,
            protocols_before: before.protocols,
            rebalance_timeout_ms_before: before.rebalance_timeout_ms,
            session_timeout_ms_before: before.session_timeout_ms,
            skipping,
        };
        self.renew_session(new.as_str());
        self.update(&new, &request.body);
        self.await_join(new.as_str(), request.token);
        match self.group.state {
            GroupState::Stable if self.group.protocol == self.group.select_protocol() => {
                reached!("groups: takes a static member back without a rebalance");
                let value = self.group.to_value(|member| member.assignment.clone());
                let record = Record::group(&self.group.id, Some(&value));
                self.append(Write::StaticRejoin(Box::new(rejoin)), vec![record]);
            }
            GroupState::Stable => {
                self.prepare_rebalance(format!("{new} came back with other protocols"));
            }
            // The leader may be about to assign partitions to the old id.
            GroupState::CompletingRebalance => {
                reached!("groups: rebalances for a static member that returns during SyncGroup");
                self.prepare_rebalance(format!("{new} came back during the assignment"));
            }
            GroupState::PreparingRebalance | GroupState::Empty => self.maybe_complete_join(),
        }
    }

    /// Moves a static member to its new id, and fences the pending requests of the old one. Returns the member's
    /// previous state.
    fn rename(&mut self, old: &MemberId, new: &MemberId) -> Member {
        let member = self.group.members.get_mut(old).expect("static members are members");
        let join = member.awaiting_join.take();
        let sync = member.awaiting_sync.take();
        // In Kafka the replacing member is not new either.
        member.is_new = false;
        let before = member.clone();
        let error = ResponseError::FencedInstanceId;
        if let Some(request) = join {
            self.reply(request, GroupResponse::join_error(old.as_str(), error));
        }
        if let Some(request) = sync {
            self.reply(request, GroupResponse::sync_error(error));
        }
        self.deadlines.cancel(&self.session_key(old));
        self.group.rename_static(old, new);
        self.observe(self.group.members[new].joined());
        before
    }

    /// Responds to a static member once its new id is durable. If a rebalance has begun since, the member waits for
    /// that instead.
    pub(super) fn on_static_rejoin_written(&mut self, rejoin: StaticRejoin) {
        if self.group.state != GroupState::Stable || self.group.generation != rejoin.generation {
            return;
        }
        let Some(member) = self.group.members.get_mut(&rejoin.new) else { return };
        let Some(request) = member.awaiting_join.take() else { return };
        let mut response = self.join_response(&rejoin.new);
        match rejoin.skipping {
            SkipAssignment::Supported => {
                response.skip_assignment = self.group.is_leader(rejoin.new.as_str());
            }
            // An old client that believes it leads would assign partitions, so it gets the leader's old id.
            SkipAssignment::Unsupported => {
                response.members = Vec::new();
                response.leader = wire_id(rejoin.leader_before.as_ref());
            }
        }
        self.reply(request, GroupResponse::Join(response));
        self.renew_session(rejoin.new.as_str());
    }

    /// Restores a static member after the record of its new id was lost.
    pub(super) fn on_static_rejoin_failed(&mut self, rejoin: StaticRejoin, error: ResponseError) {
        let Some(member) = self.group.members.get_mut(&rejoin.new) else { return };
        if member.awaiting_join != Some(rejoin.request) {
            return;
        }
        member.awaiting_join = None;
        member.protocols = rejoin.protocols_before;
        member.rebalance_timeout_ms = rejoin.rebalance_timeout_ms_before;
        member.session_timeout_ms = rejoin.session_timeout_ms_before;
        let response = JoinGroupResponse::default()
            .with_generation_id(self.group.generation.0)
            .with_error_code(error.code());
        self.reply(rejoin.request, GroupResponse::Join(response));
        self.rename(&rejoin.new, &rejoin.old);
        self.renew_session(rejoin.old.as_str());
    }

    /// Writes a group without a generation to the log.
    fn write_new_group(&mut self, now: Now) {
        let group = self.group.id.clone();
        let value = GroupValue {
            protocol_type: Default::default(),
            generation: GenerationId(0),
            protocol: None,
            leader: None,
            state_since: Some(now.timestamp()),
            members: Vec::new(),
        };
        let record = Record::group(&group, Some(&value));
        self.append(Write::NewGroup { group }, vec![record]);
    }
}
