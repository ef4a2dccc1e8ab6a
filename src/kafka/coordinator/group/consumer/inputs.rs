//! Dispatches the inputs of a consumer group, and applies the resulting changes once they are committed.

use super::{
    change::Input,
    draft::{Change, Draft, DraftContext},
    group::{ConsumerGroup, JOINING, LEAVING_STATIC, Member},
    patterns::SEARCH_PAUSE,
    request::check,
    response::{HeartbeatResult, Rejection},
    search::FoundTopics,
};
use crate::prelude::*;
use crate::{
    group::{
        Effect, GroupCoordinator, GroupResponse, GroupState,
        context::Deadline,
        effect::observe,
        leave::leave_response,
        member::{host_name, millis},
        writes::{Deferred, Write},
    },
    interface::{AppendToken, Content, Now, Request},
    records::{
        Record,
        consumer::{ConsumerRecord, MemberState},
    },
};

/// Delay before retrying a timer-triggered removal whose append failed.
pub(in crate::group) const REMOVAL_BACKOFF: Duration = Duration::from_millis(500);

impl GroupCoordinator {
    /// Handles ConsumerGroupHeartbeat. `new_member` is random, and becomes the id of a member without one.
    pub fn handle_consumer_group_heartbeat(
        &mut self,
        now: Now,
        mut request: Request<ConsumerGroupHeartbeatRequest>,
        new_member: Uuid,
        effects: &mut Vec<Effect>,
    ) {
        if let Err(rejection) = check(&request, &self.config.consumer.assignors) {
            let response = GroupResponse::rejected_heartbeat(&rejection);
            return effects.push(Effect::Reply { request: request.token, response });
        }
        if request.body.member_id.is_empty() {
            request.body.member_id = StrBytes::from_string(new_member.to_string());
        }
        let group = GroupId::from(request.body.group_id.as_str());
        self.on_input(now, &group, Input::Heartbeat(Box::new(request)), effects);
    }

    /// Handles the result of resolving a group's regular expressions to topics.
    pub fn handle_topics_found(
        &mut self,
        now: Now,
        group: &str,
        found: FoundTopics,
        effects: &mut Vec<Effect>,
    ) {
        self.searches.remove(group);
        self.on_input(now, &GroupId::from(group), Input::TopicsFound(found), effects);
    }

    /// Handles an input, or queues it while its group has a change in flight.
    pub(in crate::group) fn on_input(
        &mut self,
        now: Now,
        group: &GroupId,
        input: Input,
        effects: &mut Vec<Effect>,
    ) {
        // The deadlines of a classic group end with it.
        if matches!(input, Input::ClassicDeadline(_)) && !self.groups.contains_key(group) {
            return;
        }
        // A request that arrived in time may be queued ahead of this expiry, and will then move or cancel the deadline.
        if let Some(key) = input.deadline(group).filter(|_| self.changes.contains(group.as_str())) {
            self.deadlines.park(key);
        }
        let Some(input) = self.changes.hold(group, input, effects) else { return };
        match input {
            Input::Share(input) => self.on_share_input(now, group, input, effects),
            Input::Heartbeat(request) => self.on_consumer_heartbeat(now, group, &request, effects),
            Input::Leave(request) => self.on_leave(now, group, *request, effects),
            Input::SessionEnded(member) => {
                self.fence(now, group, &member, RemovalReason::SessionTimeout, effects);
            }
            Input::RevocationEnded(member) => {
                self.fence(now, group, &member, RemovalReason::RebalanceTimeout, effects);
            }
            Input::Join(request, new) => self.on_join(now, group, *request, new, effects),
            Input::Sync(request) => self.on_sync(now, group, *request, effects),
            Input::ClassicHeartbeat(request) => {
                self.on_classic_heartbeat(now, group, *request, effects)
            }
            Input::ClassicWaitEnded(member, reason) => {
                self.fence(now, group, &member, reason, effects)
            }
            Input::ClassicDeadline(due) => self.on_classic_deadline(now, group, &due, effects),
            Input::TopicsFound(found) => {
                let Some(mut draft) = self.draft(now, group) else { return };
                draft.on_topics_resolved(found);
                let change = draft.finish();
                self.commit_change(now, change, None, effects);
            }
        }
    }

    /// Handles the inputs that were queued for a change. If one of them starts another change, the rest are queued
    /// again.
    pub(in crate::group) fn resume(
        &mut self,
        now: Now,
        group: &GroupId,
        append: AppendToken,
        effects: &mut Vec<Effect>,
    ) {
        for input in self.changes.end(group, append) {
            if input.deadline(group).is_none_or(|key| self.deadlines.unpark(&key)) {
                self.on_input(now, group, input, effects);
            }
        }
    }

    pub(super) fn draft(&self, now: Now, group: &GroupId) -> Option<Draft<'_>> {
        let group = self.consumer_groups.get(group)?;
        Some(Draft::new(Arc::clone(group), self.draft_context(now)))
    }

    fn draft_context(&self, now: Now) -> DraftContext<'_> {
        DraftContext {
            config: &self.config.consumer,
            max_classic_size: self.config.max_size,
            metadata: &self.metadata,
            now,
        }
    }

    fn on_consumer_heartbeat(
        &mut self,
        now: Now,
        group: &GroupId,
        request: &Request<ConsumerGroupHeartbeatRequest>,
        effects: &mut Vec<Effect>,
    ) {
        let token = request.token;
        match self.decide_heartbeat(now, group, request) {
            Err(rejection) => {
                let response = GroupResponse::rejected_heartbeat(&rejection);
                effects.push(Effect::Reply { request: token, response });
            }
            Ok((change, mut beat)) => {
                if request.body.member_epoch >= JOINING {
                    let member = beat.response.member_id.as_deref().unwrap_or_default();
                    self.renew_member(now, group, member);
                }
                if !beat.unresolved.is_empty() && !self.may_search(now, group) {
                    beat.unresolved.clear();
                }
                if change.upgrade.is_some()
                    && let Some(mut context) = self.context(group.as_str(), now, effects)
                {
                    context.interrupt();
                }
                let deferred = Deferred::promise(token, GroupResponse::ConsumerHeartbeat(beat));
                self.commit_change(now, change, Some(deferred), effects);
            }
        }
    }

    fn decide_heartbeat(
        &self,
        now: Now,
        group: &GroupId,
        request: &Request<ConsumerGroupHeartbeatRequest>,
    ) -> Result<(Change, HeartbeatResult), Rejection> {
        let body = &request.body;
        let mut upgrade = None;
        let mut draft = match self.draft(now, group) {
            Some(draft) => draft,
            None => {
                self.check_missing(group, body.member_epoch)?;
                let classic = self.groups.get(group).filter(|it| it.state != GroupState::Empty);
                upgrade = classic.map(|classic| self.upgraded(classic)).transpose()?.map(Arc::new);
                let new =
                    upgrade.clone().unwrap_or_else(|| Arc::new(ConsumerGroup::new(group.clone())));
                Draft::new(new, self.draft_context(now))
            }
        };
        let beat = if body.member_epoch < JOINING {
            HeartbeatResult { response: draft.leave(body)?, unresolved: Vec::new() }
        } else {
            draft.apply_heartbeat(&request.caller, body)?
        };
        Ok((Change { upgrade, ..draft.finish() }, beat))
    }

    /// Checks that this heartbeat may create the consumer group, or upgrade a classic group of the same name.
    fn check_missing(&self, group: &GroupId, epoch: i32) -> Result<(), Rejection> {
        let message = match self.groups.get(group) {
            _ if self.share_groups.contains_key(group) => {
                format!("Group {group} is not a consumer group.")
            }
            Some(_) if epoch != JOINING => {
                format!("Group {group} is not a consumer group.")
            }
            _ if epoch == JOINING => return Ok(()),
            _ if epoch < JOINING => format!("Group {group} not found."),
            _ => format!("Consumer group {group} not found."),
        };
        Err(Rejection::new(ResponseError::GroupIdNotFound, message))
    }

    /// Restarts the session of a member.
    fn renew_member(&mut self, now: Now, group: &GroupId, member: &str) {
        let own = self.draft_context(now).setting(group.as_str(), "consumer.session.timeout.ms");
        let own = own.map(std::time::Duration::from_millis);
        let timeout = own.unwrap_or(self.config.consumer.session_timeout);
        let key = Deadline::Member(group.clone(), MemberId::from(member));
        self.deadlines.set(key, now.instant + timeout);
    }

    /// Records that the shell will resolve the group's regular expressions. Returns false if it is already doing so.
    fn may_search(&mut self, now: Now, group: &GroupId) -> bool {
        self.searches.retain(|_, begun| now.instant < *begun + SEARCH_PAUSE);
        if self.searches.contains_key(group) {
            return false;
        }
        self.searches.insert(group.clone(), now.instant);
        true
    }

    /// Handles LeaveGroup, with which classic members leave and administrators remove members.
    fn on_leave(
        &mut self,
        now: Now,
        group: &GroupId,
        request: Request<LeaveGroupRequest>,
        effects: &mut Vec<Effect>,
    ) {
        let Some(mut draft) = self.draft(now, group) else {
            return self.handle_leave_group(now, request, effects);
        };
        let mut left = Vec::new();
        let mut results = Vec::with_capacity(request.body.members.len());
        for identity in request.body.members {
            let named = draft.named(&identity);
            results.push((identity, named.as_ref().map(|_| ()).map_err(|error| *error)));
            left.extend(named.ok().filter(|id| !left.contains(id)));
        }
        draft.fence(&left, RemovalReason::Left(None));
        let change = draft.finish();
        let response = leave_response(results.into_iter(), request.caller.api_version);
        let deferred = Deferred::promise(request.token, GroupResponse::Leave(response));
        self.commit_change(now, change, Some(deferred), effects);
    }

    /// Removes a member after its session timeout or rebalance timeout.
    fn fence(
        &mut self,
        now: Now,
        group: &GroupId,
        member: &MemberId,
        reason: RemovalReason,
        effects: &mut Vec<Effect>,
    ) {
        let Some(mut draft) = self.draft(now, group) else { return };
        let Some(known) = draft.members.get(member) else { return };
        let is_slow = known.is_classic() || known.assignment.progress == MemberState::Unrevoked;
        if reason == RemovalReason::SessionTimeout || is_slow {
            draft.fence(std::slice::from_ref(member), reason);
            let change = draft.finish();
            self.commit_change(now, change, None, effects);
        }
    }

    /// Appends a change. If it has no records, responds immediately.
    pub(super) fn commit_change(
        &mut self,
        now: Now,
        change: Change,
        reply: Option<Deferred>,
        effects: &mut Vec<Effect>,
    ) {
        if change.records.is_empty() {
            if let Some(Deferred { request, reply, .. }) = reply {
                let response = self.read(reply);
                effects.push(Effect::Reply { request, response });
            }
            return;
        }
        let group = change.group.id.clone();
        let classic = self.groups.contains_key(&group).then(|| Record::group(&group, None));
        let converted = change.upgrade.as_ref().map(|it| it.records()).unwrap_or_default();
        let records = converted.iter().chain(&change.records).map(|record| record.encode(&group));
        let mut records: Vec<Record> = classic.into_iter().chain(records).collect();
        if let Some(downgrade) = &change.downgrade {
            records.extend(change.group.tombstones().iter().map(|record| record.encode(&group)));
            let value = downgrade.group.to_value(|member| member.assignment.clone());
            records.push(Record::group(&group, Some(&value)));
        }
        let content = Content::Records(records);
        self.changes.begin(&group, self.writes.next_token());
        self.append(now, Write::ConsumerGroup(Box::new(change)), content, reply, effects);
    }

    /// Applies a committed change.
    pub(in crate::group) fn on_change_written(
        &mut self,
        now: Now,
        change: Change,
        effects: &mut Vec<Effect>,
    ) {
        let Change { group, records, reason, upgrade, downgrade } = change;
        if let Some(converted) = upgrade {
            self.on_upgrade_written(now, converted);
        }
        let id = group.id.clone();
        let before = self.consumer_groups.get(&id).cloned();
        // The group may have been a classic one without members.
        self.forget_group(&id);
        self.consumer_groups.insert(id.clone(), Arc::clone(&group));
        // A rejoining static member has two member records, but is reported only once.
        let mut joined = SortedSet::new();
        for record in records {
            match record {
                ConsumerRecord::Group(Some(_)) => {
                    let reason = group.reason_of_epoch(before.as_deref());
                    effects.push(observe(&id, GroupChange::RebalanceStarted { reason }));
                }
                ConsumerRecord::Member(member, Some(_)) => {
                    let known = before.as_ref().and_then(|before| before.members.get(&member));
                    if known.is_none() && joined.insert(member.clone()) {
                        let member = group.members.get(&member);
                        effects.extend(member.map(|member| observe(&id, member.joined())));
                    }
                }
                ConsumerRecord::Member(member, None) => {
                    // A static member may come back under the same id.
                    if !group.members.contains_key(&member) {
                        self.cancel_deadlines(&id, &member);
                    }
                    let known = before.as_ref().and_then(|before| before.members.get(&member));
                    let known = known.filter(|known| !group.still_has(known));
                    let reason = reason.clone().unwrap_or(RemovalReason::Left(None));
                    effects.extend(known.map(|known| observe(&id, known.left(reason))));
                }
                ConsumerRecord::Assignment(member, _) => {
                    self.watch_revocation(now, &id, group.members.get(&member), member);
                }
                _ => {}
            }
        }
        match downgrade {
            Some(downgrade) => self.on_downgrade_written(now, downgrade, effects),
            None => {
                let progress = group.progress(before.as_deref(), &self.metadata.image);
                effects.extend(progress.map(|change| observe(&id, change)));
            }
        }
    }

    /// Handles a failed append. If the change removed a member after a timeout, schedules a retry.
    pub(in crate::group) fn on_change_lost(&mut self, now: Now, change: Change) {
        let id = &change.group.id;
        let Some(group) = self.consumer_groups.get(id) else { return };
        for member in group.members.values().filter(|it| !change.group.members.contains_key(&it.id))
        {
            let key = match change.reason {
                Some(RemovalReason::SessionTimeout) => Deadline::Member,
                Some(RemovalReason::SyncTimeout) => Deadline::MemberSync,
                Some(RemovalReason::RebalanceTimeout) if member.is_classic() => {
                    Deadline::MemberJoin
                }
                Some(RemovalReason::RebalanceTimeout) => Deadline::Revocation,
                _ => return,
            };
            self.deadlines.set(key(id.clone(), member.id.clone()), now.instant + REMOVAL_BACKOFF);
        }
    }

    /// Cancels a member's session, rejoin and sync deadlines.
    pub(super) fn cancel_deadlines(&mut self, group: &GroupId, member: &MemberId) {
        for key in [Deadline::Member, Deadline::MemberJoin, Deadline::MemberSync] {
            self.deadlines.cancel(&key(group.clone(), member.clone()));
        }
    }

    /// Starts or cancels a member's revocation timeout. A classic member has a rejoin timeout instead.
    pub(in crate::group) fn watch_revocation(
        &mut self,
        now: Now,
        group: &GroupId,
        known: Option<&Arc<Member>>,
        member: MemberId,
    ) {
        let key = Deadline::Revocation(group.clone(), member);
        // A static member that has left temporarily has nothing to revoke.
        match known.filter(|it| {
            it.assignment.progress == MemberState::Unrevoked
                && it.assignment.epoch != LEAVING_STATIC
                && !it.is_classic()
        }) {
            Some(known) => {
                let timeout = millis(known.details.rebalance_timeout_ms);
                self.deadlines.set(key, now.instant + timeout);
            }
            None => self.deadlines.cancel(&key),
        }
    }

    /// Starts the sessions of the members loaded from the log.
    pub(in crate::group) fn begin_consumer_groups(&mut self, now: Now, effects: &mut Vec<Effect>) {
        let groups: Vec<Arc<ConsumerGroup>> = self.consumer_groups.values().cloned().collect();
        for group in groups {
            for member in group.members.values() {
                reached!(
                    member.assignment.progress != MemberState::Stable,
                    "consumer groups: loads a member in the middle of a rebalance"
                );
                self.renew_member(now, &group.id, member.id.as_str());
                self.watch_revocation(now, &group.id, Some(member), member.id.clone());
            }
            let members = group.members.values().map(|member| member.client()).collect();
            let offsets = self.offsets.loaded(group.id.as_str());
            let change = GroupChange::Loaded { generation: group.epoch.epoch, members, offsets };
            effects.push(observe(&group.id, change));
        }
    }
}

impl Member {
    /// Returns the host from which the member joined.
    pub(crate) fn client(&self) -> Arc<str> {
        host_name(&self.details.client_host)
    }

    pub(super) fn joined(&self) -> GroupChange {
        GroupChange::MemberJoined { member: self.id.0.clone(), client: self.client() }
    }

    pub(super) fn left(&self, reason: RemovalReason) -> GroupChange {
        GroupChange::MemberLeft { member: self.id.0.clone(), client: self.client(), reason }
    }
}
