//! The member's side of the KIP-848 consumer group protocol (`ConsumerHeartbeatRequestManager`,
//! `ConsumerMembershipManager`).
//!
//! The member joins, stays and leaves through heartbeats, which the background task sends. The responses carry the
//! member epoch and the assignment. The coordinator sets the heartbeat interval, and only the coordinator tracks the
//! session timeout.

use rand::RngExt as _;
use retrial_env::Rng;

use super::{
    commits::Commits,
    context::Context,
    coordinator::Coordinator,
    member::{JoinStep, Member, revocation_callback},
    reconciliation::Reconciliation,
    request::{Generation, Request, millis},
};
use crate::prelude::*;
use crate::{
    error::{ClientError, Result},
    network::{ClientResponse, NodeKey, wire_name},
};

/// The member epoch that requests a join.
const JOINING: GenerationId = GenerationId(0);
/// The member epoch that requests a leave.
const LEAVING: GenerationId = GenerationId(-1);
/// The member epoch with which a static member leaves temporarily.
const LEAVING_STATIC: GenerationId = GenerationId(-2);

/// A member id is a `Uuid` in URL-safe Base64.
const ID_ALPHABET: &[u8] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
const ID_LENGTH: usize = 22;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum MemberState {
    /// The member has not joined yet, has left, or was fenced. The next poll reports its partitions as lost, and joins.
    Unjoined,
    Joining,
    Joined,
    /// The coordinator returned a non-retriable error.
    Fatal,
}

pub(crate) struct ConsumerMember {
    state: MemberState,
    /// The member id, which stays the same for the consumer's lifetime (KIP-1082), and the latest member epoch.
    generation: Generation,
    reconciliation: Reconciliation,
    /// The subscription last sent to the coordinator; `None` if the next heartbeat must include all fields.
    sent_topics: Option<SortedSet<TopicName>>,
    /// The regular expression last sent to the coordinator.
    sent_pattern: Option<StrBytes>,
    next_at: Instant,
    poll_deadline: Instant,
    failures: u32,
    /// The number of heartbeats in flight. Only a leave heartbeat is sent while another is outstanding.
    in_flight: usize,
    /// The error that the next poll returns.
    failure: Option<ClientError>,
}

impl ConsumerMember {
    pub(crate) fn new(rng: &Rng) -> Self {
        let mut rng = rng.stream("consumer/member-id");
        let characters = (0..ID_LENGTH)
            .map(|_| ID_ALPHABET[usize::from(rng.random::<u8>()) % ID_ALPHABET.len()]);
        let id: String = characters.map(char::from).collect();
        ConsumerMember {
            state: MemberState::Unjoined,
            generation: Generation { member: id.as_str().into(), ..Generation::none() },
            reconciliation: Reconciliation::default(),
            sent_topics: None,
            sent_pattern: None,
            next_at: Instant::default(),
            poll_deadline: Instant::default(),
            failures: 0,
            in_flight: 0,
            failure: None,
        }
    }

    /// Runs the member's part of a poll: joins the group, or takes the next reconciliation step.
    pub(crate) fn on_poll(
        &mut self,
        cx: &mut Context,
        coordinator: &mut Coordinator,
        commits: &mut Commits,
    ) -> Result<JoinStep> {
        self.poll_deadline = cx.now + cx.config.max_poll_interval;
        if self.is_lost() {
            commits.cancel_commit_before_revocation();
            let partitions = cx.subscription.assignment();
            if !partitions.is_empty() {
                reached!("consumer: gives up its partitions after it lost its member epoch");
                return Ok(JoinStep::Invoke(revocation_callback(cx, true, partitions)));
            }
        }
        if let Some(error) = self.failure.take() {
            return Err(error);
        }
        match self.state {
            // Wait for outstanding heartbeats, so that their responses are not applied to the new membership.
            MemberState::Unjoined if self.in_flight == 0 => {
                self.state = MemberState::Joining;
                self.reconciliation = Reconciliation::default();
                self.sent_topics = None;
                self.next_at = cx.now;
                cx.wake_task();
            }
            MemberState::Joined if !self.reconciliation.is_done(self.generation.id) => {
                return Ok(self.reconcile(cx, coordinator, commits));
            }
            _ => {}
        }
        Ok(JoinStep::Settled)
    }

    fn reconcile(
        &mut self,
        cx: &mut Context,
        coordinator: &mut Coordinator,
        commits: &mut Commits,
    ) -> JoinStep {
        let callback = if self.reconciliation.stop_revoked(cx) {
            let has_ended = commits.poll_commit_before_revocation(cx, coordinator, self);
            has_ended.then(|| self.reconciliation.revoke())
        } else {
            self.reconciliation.assign(cx, self.generation.id)
        };
        callback.map_or(JoinStep::Settled, JoinStep::Invoke)
    }

    fn request(&self, cx: &Context, coordinator: &Coordinator) -> ConsumerGroupHeartbeatRequest {
        ConsumerGroupHeartbeatRequest::default()
            .with_group_id(coordinator.group().into())
            .with_member_id(text(self.generation.member.as_str()))
            .with_instance_id(cx.config.group_instance_id.as_deref().map(text))
    }

    /// Sends a heartbeat with only the fields that have changed (`HeartbeatState.buildRequestData`).
    fn send_heartbeat(&mut self, cx: &mut Context, coordinator: &Coordinator, node: NodeKey) {
        let mut request = self.request(cx, coordinator);
        let config = &cx.config;
        if self.sent_topics.is_none() {
            request.rebalance_timeout_ms = millis(config.max_poll_interval);
            request.server_assignor = config.remote_assignor.as_deref().map(text);
            request.rack_id = (!config.client_rack.is_empty()).then(|| text(&config.client_rack));
        }
        if self.sent_topics.is_none() || self.reconciliation.must_acknowledge() {
            request.topic_partitions = Some(self.reconciliation.acknowledge());
        }
        let pattern = cx.subscription.pattern.as_ref().map(|pattern| pattern.text.clone());
        if self.sent_topics.is_none() && pattern.is_some() || self.sent_pattern != pattern {
            // An empty expression clears the previous one.
            request.subscribed_topic_regex = Some(pattern.clone().unwrap_or_default());
            self.sent_pattern = pattern;
        }
        if self.sent_topics.as_ref() != cx.subscription.topics() {
            self.sent_topics = cx.subscription.topics().cloned();
            request.subscribed_topic_names =
                Some(self.sent_topics.iter().flatten().map(wire_name).collect());
        }
        let epoch = if self.state == MemberState::Joining { JOINING } else { self.generation.id };
        self.send(cx, node, epoch, request);
    }

    fn send(
        &mut self,
        cx: &mut Context,
        node: NodeKey,
        epoch: GenerationId,
        request: ConsumerGroupHeartbeatRequest,
    ) {
        self.in_flight += 1;
        let request = request.with_member_epoch(epoch.0);
        cx.cluster.send(node, Request::ConsumerHeartbeat, cx.now, |_| request);
    }

    pub(crate) fn handle(
        &mut self,
        cx: &mut Context,
        coordinator: &mut Coordinator,
        client_response: ClientResponse,
    ) {
        use ResponseError as E;
        self.in_flight -= 1;
        let read =
            coordinator.read::<ConsumerGroupHeartbeatResponse>(cx, client_response, |read| {
                read.error_code
            });
        if self.is_lost() {
            return;
        }
        let error = match read {
            Ok((response, None)) => return self.on_success(cx, response),
            Ok((_, Some(error))) => ClientError::Broker(error),
            Err(error) => error,
        };
        match error {
            ClientError::Broker(code @ (E::FencedMemberEpoch | E::UnknownMemberId)) => {
                self.on_fenced(cx, code, MemberState::Unjoined);
            }
            error if error.is_retriable() => {
                self.sent_topics = None;
                self.next_at = cx.now + cx.retry_delay(self.failures);
                self.failures += 1;
            }
            error => self.fail(cx, error),
        }
    }

    fn on_success(&mut self, cx: &mut Context, response: ConsumerGroupHeartbeatResponse) {
        self.state = MemberState::Joined;
        self.generation.id = GenerationId(response.member_epoch);
        cx.offset_fetch_member = Some(self.generation.clone());
        self.failures = 0;
        let interval =
            Duration::from_millis(response.heartbeat_interval_ms.max(0).unsigned_abs().into());
        self.next_at = cx.now + interval;
        if let Some(assignment) = response.assignment {
            self.reconciliation.set_target(assignment);
        }
    }

    /// Ends the membership, because the coordinator has rejected it.
    fn on_fenced(&mut self, cx: &mut Context, error: ResponseError, next: MemberState) {
        if self.state == MemberState::Joined {
            let reason = LeaveReason::Fenced(exception_of(error).into());
            cx.events.emit(|| ClientEvent::LeftGroup { reason });
        }
        self.end(cx, next);
    }

    /// Stops heartbeating permanently. The application must close the consumer.
    fn fail(&mut self, cx: &mut Context, error: ClientError) {
        match error {
            ClientError::Broker(code) => self.on_fenced(cx, code, MemberState::Fatal),
            _ => self.end(cx, MemberState::Fatal),
        }
        self.failure = Some(error);
    }

    fn end(&mut self, cx: &mut Context, next: MemberState) {
        self.state = next;
        cx.offset_fetch_member = None;
        cx.wake_app();
    }
}

impl Member for ConsumerMember {
    fn generation(&self) -> &Generation {
        &self.generation
    }

    fn generation_for_transaction(&self) -> &Generation {
        &self.generation
    }

    /// When it is not a member, the Java client commits without an epoch. The coordinator accepts that if the group is
    /// empty.
    fn generation_for_commit(&self, cx: &Context) -> Result<Generation> {
        match (self.state, cx.config.library) {
            (MemberState::Joined, _) => Ok(self.generation.clone()),
            (_, ClientLibrary::Librdkafka) => Err(ClientError::CommitFailed),
            _ => Ok(Generation { id: Generation::none().id, ..self.generation.clone() }),
        }
    }

    /// Only a heartbeat response can end the membership. librdkafka sends its next heartbeat immediately.
    fn on_commit_error(
        &mut self,
        cx: &Context,
        _: &Generation,
        error: ResponseError,
    ) -> ClientError {
        use ResponseError as E;
        if cx.config.library == ClientLibrary::Librdkafka
            && matches!(error, E::UnknownMemberId | E::StaleMemberEpoch)
        {
            self.next_at = cx.now;
        }
        match error {
            E::UnknownMemberId => ClientError::CommitFailed,
            error => ClientError::Broker(error),
        }
    }

    fn is_stable(&self) -> bool {
        self.state == MemberState::Joined
    }

    fn is_lost(&self) -> bool {
        matches!(self.state, MemberState::Unjoined | MemberState::Fatal)
    }

    fn is_leaving(&self) -> bool {
        self.is_lost() && self.in_flight > 0
    }

    fn poll(&mut self, cx: &mut Context, coordinator: &mut Coordinator) -> Instant {
        if self.is_lost() {
            return Instant::FAR_FUTURE;
        }
        let node = match coordinator.ready(cx) {
            Ok(Some(node)) => node,
            Ok(None) => {
                // `ready` may just have found the coordinator unreachable.
                if coordinator.node(cx).is_none() {
                    coordinator.look_up(cx);
                }
                return coordinator.next_lookup(cx.now);
            }
            Err(error) => {
                self.fail(cx, error);
                return Instant::FAR_FUTURE;
            }
        };
        if cx.now >= self.poll_deadline {
            self.leave(cx, coordinator, LeaveReason::PollTimeout);
            return Instant::FAR_FUTURE;
        }
        if self.in_flight == 0 && (cx.now >= self.next_at || self.reconciliation.must_acknowledge())
        {
            self.send_heartbeat(cx, coordinator, node);
        }
        if self.in_flight > 0 { self.poll_deadline } else { self.poll_deadline.min(self.next_at) }
    }

    fn leave(&mut self, cx: &mut Context, coordinator: &mut Coordinator, reason: LeaveReason) {
        if self.is_lost() {
            return;
        }
        let is_static = cx.config.group_instance_id.is_some();
        let node = coordinator.node(cx).filter(|node| cx.sendable(*node));
        if let Some(node) = node {
            let request = self.request(cx, coordinator);
            self.send(cx, node, if is_static { LEAVING_STATIC } else { LEAVING }, request);
        }
        cx.events.emit(|| match node {
            Some(_) if !is_static => ClientEvent::LeftGroup { reason },
            _ => ClientEvent::WentSilent { reason },
        });
        self.end(cx, MemberState::Unjoined);
    }
}
