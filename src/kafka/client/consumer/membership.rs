//! The member's side of the classic group protocol: generation, heartbeats and leaving (`AbstractCoordinator`).

use kafka_protocol::messages::leave_group_request::MemberIdentity;
use retrial_config::OwnedPartitions;

use super::{
    context::Context,
    coordinator::Coordinator,
    heartbeat::{Heartbeat, MemberAction},
    member::Member,
    request::{Generation, Request},
};
use crate::prelude::*;
use crate::{
    error::{ClientError, Result},
    network::{ClientResponse, NodeKey},
};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum MemberState {
    Unjoined,
    /// JoinGroup was sent, or is about to be.
    PreparingRebalance,
    /// JoinGroup has completed; SyncGroup has not.
    CompletingRebalance,
    Stable,
}

pub(crate) struct Membership {
    group: GroupId,
    instance: Option<String>,
    state: MemberState,
    generation: Generation,
    /// The reason for the next JoinGroup; `None` if the member need not join again.
    rejoin: Option<String>,
    /// True if the next JoinGroup must wait until partitions are revoked.
    needs_join_prepare: bool,
    heartbeat: Heartbeat,
    /// The error that stopped heartbeats permanently. The next poll returns it.
    failure: Option<ClientError>,
    leaving: bool,
    /// The membership under which the application got its assignment.
    assignment_generation: Generation,
}

impl Membership {
    pub(crate) fn new(group: GroupId, instance: Option<String>) -> Self {
        Membership {
            group,
            instance,
            state: MemberState::Unjoined,
            generation: Generation::none(),
            rejoin: Some(String::new()),
            needs_join_prepare: true,
            heartbeat: Heartbeat::default(),
            failure: None,
            leaving: false,
            assignment_generation: Generation::none(),
        }
    }

    /// Records that the application has received this generation's assignment.
    pub(crate) fn on_assigned(&mut self) {
        self.assignment_generation = self.generation.clone();
    }

    /// Returns the generation to report along with the owned partitions. kafka-python and kafkajs send subscriptions in
    /// version 0, which has no generation, so their metadata is identical each time they rejoin.
    pub(crate) fn generation_of_owned(&self, cx: &Context) -> GenerationId {
        if matches!(cx.config.library, ClientLibrary::KafkaPython | ClientLibrary::Kafkajs) {
            return Generation::none().id;
        }
        match cx.config.policy.owned_partitions {
            OwnedPartitions::PerPartitionGeneration => self.generation.id,
            OwnedPartitions::MaxGenerationOnly => self.assignment_generation.id,
        }
    }

    /// Returns the group id in its wire type.
    pub(crate) fn group(&self) -> StrBytes {
        text(self.group.as_str())
    }

    pub(crate) fn instance(&self) -> Option<StrBytes> {
        self.instance.clone().map(StrBytes::from_string)
    }

    fn has_joined(&self) -> bool {
        matches!(self.state, MemberState::CompletingRebalance | MemberState::Stable)
    }

    pub(crate) fn needs_rejoin(&self) -> bool {
        self.rejoin.is_some()
    }

    pub(crate) fn request_rejoin(&mut self, reason: &str) {
        self.rejoin = Some(reason.to_owned());
    }

    pub(crate) fn request_rejoin_if_necessary(&mut self, reason: &str) {
        if self.rejoin.is_none() {
            self.request_rejoin(reason);
        }
    }

    pub(crate) fn needs_join_prepare(&self) -> bool {
        self.needs_join_prepare
    }

    pub(crate) fn set_needs_join_prepare(&mut self, needed: bool) {
        self.needs_join_prepare = needed;
    }

    /// Restarts the poll timeout, and returns any fatal error from the heartbeats.
    pub(crate) fn on_poll(&mut self, cx: &Context) -> Result<()> {
        self.heartbeat.on_poll(cx);
        match self.failure.take() {
            Some(error) => Err(error),
            None => Ok(()),
        }
    }

    /// Restarts the session timeout when a coordinator has been found.
    pub(crate) fn on_coordinator_found(&mut self, cx: &Context) {
        self.heartbeat.restart_session(cx);
    }

    /// Records that JoinGroup is being sent, and returns the reason to include in it.
    pub(crate) fn begin_join(&mut self) -> String {
        self.state = MemberState::PreparingRebalance;
        self.rejoin.clone().unwrap_or_default()
    }

    /// Stores the member id from a MEMBER_ID_REQUIRED response for the next JoinGroup (KIP-394).
    pub(crate) fn on_member_id_required(&mut self, member: MemberId) {
        self.generation = Generation { member, ..Generation::none() };
        self.request_rejoin("need to re-join with the given member-id");
    }

    /// Enters the generation of a JoinGroup response; false if the member has left the group in the meantime.
    pub(crate) fn on_joined(&mut self, cx: &Context, generation: Generation) -> bool {
        if self.state != MemberState::PreparingRebalance {
            return false;
        }
        self.state = MemberState::CompletingRebalance;
        self.generation = generation;
        self.heartbeat.restart(cx);
        cx.wake_task();
        true
    }

    /// Completes the rebalance after SyncGroup. Returns false if the member has been removed in the meantime.
    pub(crate) fn on_synced(&mut self) -> bool {
        if self.state != MemberState::CompletingRebalance {
            return false;
        }
        self.state = MemberState::Stable;
        self.rejoin = None;
        true
    }

    /// True if a heartbeat is due or in flight.
    pub(crate) fn is_heartbeat_pending(&self, cx: &Context) -> bool {
        self.is_stable() && self.heartbeat.is_due_or_in_flight(cx.now)
    }

    fn send_heartbeat(&mut self, cx: &mut Context, node: NodeKey) {
        self.heartbeat.on_sent(cx);
        let generation = self.generation.clone();
        let request = HeartbeatRequest::default()
            .with_group_id(self.group().into())
            .with_generation_id(generation.id.0)
            .with_member_id(text(generation.member.as_str()))
            .with_group_instance_id(self.instance());
        cx.cluster.send(node, Request::Heartbeat(generation), cx.now, |_| request);
    }

    pub(crate) fn handle_heartbeat(
        &mut self,
        cx: &mut Context,
        coordinator: &mut Coordinator,
        sent: &Generation,
        client_response: ClientResponse,
    ) {
        use ResponseError as E;
        let read =
            coordinator.read::<HeartbeatResponse>(cx, client_response, |read| read.error_code);
        match read.map(|(_, error)| error) {
            Ok(None) => self.heartbeat.on_response(cx),
            Ok(Some(E::RebalanceInProgress)) => {
                if self.state == MemberState::Stable {
                    self.request_rejoin("group is already rebalancing");
                }
                self.heartbeat.on_response(cx);
            }
            Ok(Some(error @ (E::IllegalGeneration | E::UnknownMemberId | E::FencedInstanceId))) => {
                if self.generation != *sent {
                    return self.heartbeat.on_response(cx);
                }
                if error == E::FencedInstanceId {
                    self.failure = Some(ClientError::Broker(error));
                }
                self.heartbeat.on_failure(cx);
                self.on_fenced(cx, error);
            }
            Ok(Some(_)) | Err(_) => self.heartbeat.on_failure(cx),
        }
    }

    /// Ends the membership, because the coordinator no longer knows it.
    pub(crate) fn on_fenced(&mut self, cx: &Context, error: ResponseError) {
        let reason = LeaveReason::Fenced(exception_of(error).into());
        cx.events.emit(|| ClientEvent::LeftGroup { reason });
        let policy = match error {
            ResponseError::IllegalGeneration => MemberIdPolicy::Kept,
            _ => MemberIdPolicy::Dropped,
        };
        self.reset_and_rejoin(&format!("encountered {error:?}"), policy);
    }

    fn send_leave(&mut self, cx: &mut Context, node: NodeKey, reason: &LeaveReason) {
        self.leaving = true;
        let member = text(self.generation.member.as_str());
        let request = LeaveGroupRequest::default().with_group_id(self.group().into());
        cx.cluster.send(node, Request::Leave, cx.now, |version| {
            if version < 3 {
                return request.with_member_id(member);
            }
            let reason =
                (version >= 5).then(|| StrBytes::from_static_str(leave_reason_text(reason)));
            let identity = MemberIdentity::default().with_member_id(member).with_reason(reason);
            request.with_members(vec![identity])
        });
    }

    pub(crate) fn handle_leave(&mut self) {
        self.leaving = false;
    }

    /// Ends the membership, so that the next join requests a new one. A member that only missed a generation keeps its
    /// id.
    pub(crate) fn reset_and_rejoin(&mut self, reason: &str, member: MemberIdPolicy) {
        self.state = MemberState::Unjoined;
        let left = std::mem::replace(&mut self.generation, Generation::none());
        if member == MemberIdPolicy::Kept {
            self.generation.member = left.member;
        }
        self.request_rejoin(reason);
        self.needs_join_prepare = true;
    }
}

impl Member for Membership {
    fn generation(&self) -> &Generation {
        &self.generation
    }

    fn is_lost(&self) -> bool {
        self.generation.id == Generation::none().id || !self.generation.has_member_id()
    }

    fn generation_for_transaction(&self) -> &Generation {
        &self.assignment_generation
    }

    fn is_leaving(&self) -> bool {
        self.leaving
    }

    fn is_stable(&self) -> bool {
        self.state == MemberState::Stable
    }

    fn generation_for_commit(&self, cx: &Context) -> Result<Generation> {
        match self.state {
            MemberState::Stable => Ok(self.generation.clone()),
            MemberState::Unjoined => Err(ClientError::CommitFailed),
            // librdkafka sends the commit anyway and lets the coordinator decide (`rd_kafka_cgrp_offsets_commit`).
            _ if cx.config.library == ClientLibrary::Librdkafka && !self.is_lost() => {
                Ok(self.generation.clone())
            }
            _ => Err(ClientError::RebalanceInProgress),
        }
    }

    fn on_commit_error(
        &mut self,
        cx: &Context,
        sent: &Generation,
        error: ResponseError,
    ) -> ClientError {
        use ResponseError as E;
        let same = self.generation == *sent;
        let preparing = self.state == MemberState::PreparingRebalance;
        match error {
            E::RebalanceInProgress => {
                self.request_rejoin("offset commit failed since group is already rebalancing");
                ClientError::RebalanceInProgress
            }
            E::FencedInstanceId if same => ClientError::Broker(error),
            E::FencedInstanceId | E::UnknownMemberId | E::IllegalGeneration
                if !same && preparing =>
            {
                ClientError::RebalanceInProgress
            }
            E::FencedInstanceId => ClientError::CommitFailed,
            E::UnknownMemberId | E::IllegalGeneration => {
                // A manually assigned consumer has no membership that the error could end, even if its commit conflicts
                // with the members of a group.
                if cx.subscription.is_group_managed() {
                    self.on_fenced(cx, error);
                }
                ClientError::CommitFailed
            }
            error => ClientError::Broker(error),
        }
    }

    fn poll(&mut self, cx: &mut Context, coordinator: &mut Coordinator) -> Instant {
        if !self.has_joined() {
            return Instant::FAR_FUTURE;
        }
        let due = self.heartbeat.due(cx.now);
        match cx.config.library {
            // librdkafka's main thread treats the assignment as lost (`rd_kafka_cgrp_session_timeout_check`).
            ClientLibrary::Librdkafka if due == MemberAction::NewCoordinator => {
                cx.events.emit(|| ClientEvent::WentSilent { reason: LeaveReason::SessionTimeout });
                self.reset_and_rejoin("session timed out", MemberIdPolicy::Dropped);
                cx.wake_app();
                return Instant::FAR_FUTURE;
            }
            // kafkajs has no heartbeat thread: its consume loop heartbeats between records and while waiting for them.
            ClientLibrary::Kafkajs if !cx.in_call => return Instant::FAR_FUTURE,
            _ => {}
        }
        let Some(node) = coordinator.node(cx).filter(|_| due != MemberAction::NewCoordinator)
        else {
            coordinator.mark_unknown(cx);
            coordinator.look_up(cx);
            return coordinator.next_lookup(cx.now);
        };
        match due {
            MemberAction::Leave => {
                self.leave(cx, coordinator, LeaveReason::PollTimeout);
                return Instant::FAR_FUTURE;
            }
            MemberAction::Heartbeat if !cx.sendable(node) => return self.heartbeat.next_timeout(),
            MemberAction::Heartbeat => self.send_heartbeat(cx, node),
            MemberAction::Nothing | MemberAction::NewCoordinator => {}
        }
        self.heartbeat.next_deadline()
    }

    fn leave(&mut self, cx: &mut Context, coordinator: &mut Coordinator, reason: LeaveReason) {
        // After a commit with a stale generation, librdkafka and kafkajs still send LeaveGroup; the others do not.
        let leaves = match cx.config.library {
            ClientLibrary::Java | ClientLibrary::KafkaPython => self.state != MemberState::Unjoined,
            ClientLibrary::Librdkafka | ClientLibrary::Kafkajs => true,
        };
        if leaves && self.generation.has_member_id() {
            if self.instance.is_none()
                && let Some(node) = coordinator.node(cx)
                && cx.sendable(node)
            {
                self.send_leave(cx, node, &reason);
                cx.events.emit(|| ClientEvent::LeftGroup { reason });
            } else {
                cx.events.emit(|| ClientEvent::WentSilent { reason });
            }
        }
        let reason = "consumer pro-actively leaving the group";
        self.reset_and_rejoin(reason, MemberIdPolicy::Dropped);
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum MemberIdPolicy {
    Kept,
    Dropped,
}

/// Returns the `reason` field of LeaveGroup, worded as in Kafka's client.
fn leave_reason_text(reason: &LeaveReason) -> &'static str {
    match reason {
        LeaveReason::Closed => "the consumer is being closed",
        LeaveReason::Unsubscribed => "the consumer unsubscribed from all topics",
        LeaveReason::PollTimeout => "consumer poll timeout has expired.",
        LeaveReason::Fenced(_) => "fenced",
        LeaveReason::SessionTimeout => "session timed out",
        LeaveReason::Unstated => "",
    }
}
