//! Rebalances: waiting for members to join, electing the leader, and starting the next generation.

use super::{
    GroupResponse, GroupState,
    context::{Deadline, GroupContext},
    effect::wire_id,
    group_state::JoinWait,
    policy::{FirstSession, SyncTimer},
    writes::Write,
};
use crate::{prelude::*, records::Record};

impl GroupContext<'_> {
    pub(super) fn rebalance_or_complete_join(&mut self, reason: impl FnOnce() -> String) {
        if self.group.can_rebalance() {
            self.prepare_rebalance(reason());
        } else {
            self.maybe_complete_join();
        }
    }

    /// Ends the wait once all members have joined; an initial wait always lasts until its timeout.
    pub(super) fn maybe_complete_join(&mut self) {
        if self.group.state == GroupState::PreparingRebalance
            && self.group.join_wait == JoinWait::Rejoin
            && self.group.has_all_members_joined()
        {
            self.complete_join();
        }
    }

    pub(super) fn prepare_rebalance(&mut self, reason: String) {
        if self.group.state == GroupState::CompletingRebalance {
            self.reset_assignment(ResponseError::RebalanceInProgress);
        }
        self.cancel_sync_wait();
        let was_empty = self.group.state == GroupState::Empty;
        self.group.transition(GroupState::PreparingRebalance, self.now);
        self.observe(GroupChange::RebalanceStarted { reason: reason.into() });
        if was_empty {
            let delay = self.config.initial_rebalance_delay;
            let remaining = self.group.rebalance_timeout().saturating_sub(delay);
            self.wait_for_joins(JoinWait::Initial { delay, remaining }, delay);
        } else if self.group.has_all_members_joined() {
            self.group.join_wait = JoinWait::Rejoin;
            self.complete_join();
        } else {
            self.wait_for_joins(JoinWait::Rejoin, self.group.rebalance_timeout());
        }
    }

    fn wait_for_joins(&mut self, wait: JoinWait, at_most: Duration) {
        self.group.join_wait = wait;
        self.deadlines.set(Deadline::Join(self.group.id.clone()), self.now.instant + at_most);
    }

    /// Handles the end of a wait for joining members, unless it is an initial wait that is extended.
    pub(super) fn on_join_timeout(&mut self) {
        if self.group.state != GroupState::PreparingRebalance {
            return;
        }
        match self.group.join_wait {
            JoinWait::Initial { delay, remaining }
                if self.group.new_member_added && !remaining.is_zero() =>
            {
                self.group.new_member_added = false;
                let next = self.config.initial_rebalance_delay.min(remaining);
                let remaining = remaining.saturating_sub(delay);
                self.wait_for_joins(JoinWait::Initial { delay: next, remaining }, next);
            }
            _ => self.complete_join(),
        }
    }

    /// Begins the next generation with the members that joined. Static members stay even if they did not.
    pub(super) fn complete_join(&mut self) {
        self.deadlines.cancel(&Deadline::Join(self.group.id.clone()));
        let absent: Vec<MemberId> = self
            .group
            .members
            .values()
            .filter(|member| member.awaiting_join.is_none() && !member.is_static())
            .map(|member| member.id.clone())
            .collect();
        for member in absent {
            reached!("groups: removes a member that did not join again in time");
            self.remove_member(member.as_str(), RemovalReason::RebalanceTimeout);
        }
        if !self.group.elect_joined_leader() && !self.group.members.is_empty() {
            // Only absent static members are left, so the wait continues until their sessions end.
            self.wait_for_joins(JoinWait::Rejoin, self.group.rebalance_timeout());
            return;
        }
        self.group.begin_next_generation(self.now);
        let generation = self.group.generation.0;
        let members: Vec<_> = self.group.members.keys().map(|id| id.0.clone()).collect();
        self.observe(if members.is_empty() {
            // The group has no member that could own partitions.
            GroupChange::Generation { generation, members, owners: Vec::new() }
        } else {
            GroupChange::GenerationFormed { generation, members }
        });
        if self.group.state == GroupState::Empty {
            let value = self.group.to_value(|member| member.assignment.clone());
            let group = self.group.id.clone();
            let record = Record::group(&group, Some(&value));
            self.append(Write::EmptyGeneration { group }, vec![record]);
        } else {
            self.complete_joins();
        }
    }

    fn complete_joins(&mut self) {
        let ids: Vec<MemberId> = self.group.members.keys().cloned().collect();
        for id in &ids {
            let response = self.join_response(id);
            let member = self.group.members.get_mut(id).expect("no member was removed");
            let is_new = std::mem::take(&mut member.is_new);
            if let Some(request) = member.awaiting_join.take() {
                self.reply(request, GroupResponse::Join(response));
            }
            if is_new && self.config.policy.first_session == FirstSession::WithRequest {
                self.deadlines.cancel(&self.session_key(id));
            } else {
                self.renew_session(id.as_str());
            }
        }
        if self.config.policy.sync_timer == SyncTimer::None {
            return;
        }
        self.group.pending_syncs.extend(ids);
        let timeout = self.group.rebalance_timeout();
        self.deadlines.set(Deadline::Sync(self.group.id.clone()), self.now.instant + timeout);
    }

    /// Returns the current generation for `member`; only the leader gets the list of members.
    pub(super) fn join_response(&self, member: &MemberId) -> JoinGroupResponse {
        let leads = self.group.is_leader(member.as_str());
        JoinGroupResponse::default()
            .with_member_id(wire_id(Some(member)))
            .with_generation_id(self.group.generation.0)
            .with_protocol_name(self.group.protocol.clone())
            .with_protocol_type(self.group.protocol_type.clone())
            .with_leader(wire_id(self.group.leader.as_ref()))
            .with_members(if leads { self.group.members_for_leader() } else { Vec::new() })
    }

    /// Removes members that joined, but did not send SyncGroup in time.
    pub(super) fn on_sync_timeout(&mut self) {
        let group = &self.group;
        let waits = matches!(group.state, GroupState::CompletingRebalance | GroupState::Stable);
        if !waits || group.pending_syncs.is_empty() {
            return;
        }
        // As in Kafka this may be a static member's former id, and then no member is removed.
        let missing: Vec<MemberId> = self.group.pending_syncs.iter().cloned().collect();
        for member in &missing {
            self.remove_member(member.as_str(), RemovalReason::SyncTimeout);
        }
        self.prepare_rebalance(format!("no SyncGroup in time from {}", list(&missing)));
    }

    pub(super) fn cancel_sync_wait(&mut self) {
        self.group.pending_syncs.clear();
        self.deadlines.cancel(&Deadline::Sync(self.group.id.clone()));
    }

    /// Removes all assignments, and fails the pending SyncGroup requests with an error.
    pub(super) fn reset_assignment(&mut self, error: ResponseError) {
        for member in self.group.members.values_mut() {
            member.assignment = Bytes::new();
        }
        self.complete_syncs(Some(error));
    }

    /// Completes every pending SyncGroup, and restarts these members' sessions, which may have expired during the wait.
    pub(super) fn complete_syncs(&mut self, error: Option<ResponseError>) {
        let (kind, name) = match error {
            None => (self.group.protocol_type.clone(), self.group.protocol.clone()),
            Some(_) => (None, None),
        };
        let code = error.map_or(0, |error| error.code());
        let mut replies = Vec::new();
        for member in self.group.members.values_mut() {
            if let Some(request) = member.awaiting_sync.take() {
                let response = SyncGroupResponse::default()
                    .with_protocol_type(kind.clone())
                    .with_protocol_name(name.clone())
                    .with_assignment(member.assignment.clone())
                    .with_error_code(code);
                replies.push((member.id.clone(), request, response));
            }
        }
        for (member, request, response) in replies {
            self.reply(request, GroupResponse::Sync(response));
            self.renew_session(member.as_str());
        }
    }

    /// Handles the expiry of a session. It is ignored for a member that is waiting for the coordinator.
    pub(super) fn on_session_expired(&mut self, id: &MemberId) {
        if self.group.is_pending(id.as_str()) {
            self.remove_pending(id.as_str());
            self.complete_join_if_all_joined();
        } else if self.group.members.get(id).is_some_and(|member| !member.has_satisfied_heartbeat())
        {
            self.remove_member(id.as_str(), RemovalReason::SessionTimeout);
            match self.group.state {
                GroupState::Stable | GroupState::CompletingRebalance => {
                    self.prepare_rebalance(format!("the session of {id} ended"));
                }
                _ => self.complete_join_if_all_joined(),
            }
        }
    }

    /// Ends the wait once all members have joined. Unlike [`Self::maybe_complete_join`] this also ends an initial wait,
    /// as in Kafka.
    fn complete_join_if_all_joined(&mut self) {
        if self.group.state == GroupState::PreparingRebalance && self.group.has_all_members_joined()
        {
            self.complete_join();
        }
    }

    /// Empties a group whose first record was lost. Its members get an error and join again.
    pub(super) fn abort_creation(&mut self, error: ResponseError) {
        let members: Vec<MemberId> = self.group.members.keys().cloned().collect();
        for id in members {
            let Some(member) = self.group.remove(id.as_str()) else { continue };
            self.deadlines.cancel(&self.session_key(&id));
            if let Some(request) = member.awaiting_join {
                self.reply(request, GroupResponse::join_error("", error));
            }
        }
        let pending: Vec<MemberId> = self.group.pending_joins.iter().cloned().collect();
        for id in pending {
            self.remove_pending(id.as_str());
        }
        self.deadlines.cancel(&Deadline::Join(self.group.id.clone()));
    }
}

fn list(members: &[MemberId]) -> String {
    let names: Vec<&str> = members.iter().map(MemberId::as_str).collect();
    names.join(", ")
}
