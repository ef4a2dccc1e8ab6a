//! The consumer's state, shared under a lock by the application's calls and the background task. It owns the request
//! managers and decides the order in which they run.
//!
//! The background task does network I/O, handles responses and sends heartbeats. Everything that Kafka does in `poll()`
//! happens in the application's call here too: joining, revoking and assigning partitions, auto-commit, updating
//! positions and returning records. A JoinGroup response is buffered until then.

use retrial_config::{GroupProtocol, TruncationDetection};
use retrial_env::Rng;

use super::{
    assignor::Assignor,
    commits::Commits,
    consumer_member::ConsumerMember,
    context::Context,
    coordinator::Coordinator,
    fetcher::Fetcher,
    member::{self, Callback, JoinStep, Member},
    membership::Membership,
    position::PositionsByPartition,
    positions::{self, Positions},
    rebalance::Rebalance,
    record::ConsumerRecords,
    request::{CommitCause, CommitMode, CommitOutcome, Request},
    subscription::Mode,
};
use crate::prelude::*;
use crate::{
    error::{ClientError, Result},
    network::{ClientResponse, Event},
    observer::OffsetsByPartition,
};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Lifecycle {
    Open,
    Closed,
}

pub(crate) struct Core {
    pub(crate) cx: Context,
    /// `None` without `group.id`.
    group: Option<Group>,
    positions: Positions,
    fetcher: Fetcher,
    pub(crate) lifecycle: Lifecycle,
    woken_up: bool,
}

/// The request managers of a consumer with a group.
pub(crate) struct Group {
    pub(crate) coordinator: Coordinator,
    pub(crate) protocol: Protocol,
    pub(crate) commits: Commits,
}

/// The request managers of a `group.protocol`.
pub(crate) enum Protocol {
    Classic(Membership, Box<Rebalance>),
    Consumer(ConsumerMember),
}

/// The result of one step of a poll.
pub(crate) enum PollStep {
    Records(ConsumerRecords),
    Invoke(Callback),
    /// Nothing to do before this instant, unless something arrives.
    Wait(Instant),
}

/// Whether a poll has time left. With `Up`, this step is its last.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum PollTime {
    Left,
    Up,
}

impl Protocol {
    pub(crate) fn member(&self) -> &dyn Member {
        match self {
            Protocol::Classic(membership, _) => membership,
            Protocol::Consumer(member) => member,
        }
    }

    fn member_mut(&mut self) -> &mut dyn Member {
        match self {
            Protocol::Classic(membership, _) => membership,
            Protocol::Consumer(member) => member,
        }
    }

    fn handle(
        &mut self,
        cx: &mut Context,
        coordinator: &mut Coordinator,
        request: Request,
        client_response: ClientResponse,
    ) {
        match (self, request) {
            (Protocol::Classic(_, rebalance), Request::Join(sent)) => {
                rebalance.handle_join(sent, client_response)
            }
            (Protocol::Classic(membership, rebalance), Request::Sync(sent)) => {
                rebalance.handle_sync(cx, coordinator, membership, &sent, client_response);
            }
            (Protocol::Classic(membership, _), Request::Heartbeat(sent)) => {
                membership.handle_heartbeat(cx, coordinator, &sent, client_response);
            }
            (Protocol::Classic(membership, _), Request::Leave) => membership.handle_leave(),
            (Protocol::Consumer(member), Request::ConsumerHeartbeat) => {
                member.handle(cx, coordinator, client_response);
            }
            _ => {}
        }
    }
}

impl Group {
    fn new(cx: &Context, id: GroupId, rng: &Rng) -> Result<Self> {
        let protocol = match cx.config.group_protocol {
            GroupProtocol::Consumer => Protocol::Consumer(ConsumerMember::new(rng)),
            GroupProtocol::Classic if cx.config.assignors.is_empty() => {
                return Err(ClientError::IllegalArgument(
                    "partition.assignment.strategy has no assignor".into(),
                ));
            }
            GroupProtocol::Classic => {
                let assignors = cx.config.assignors.iter().copied().map(Assignor::from_config);
                let membership = Membership::new(id.clone(), cx.config.group_instance_id.clone());
                Protocol::Classic(membership, Box::new(Rebalance::new(assignors.collect())))
            }
        };
        Ok(Group { coordinator: Coordinator::new(id), protocol, commits: Commits::new(cx) })
    }

    /// Joins the group if necessary, and applies the assignment.
    fn join(&mut self, cx: &mut Context) -> Result<JoinStep> {
        let Group { coordinator, protocol, commits } = self;
        let (membership, rebalance) = match protocol {
            Protocol::Classic(membership, rebalance) => (membership, rebalance),
            Protocol::Consumer(member) => return member.on_poll(cx, coordinator, commits),
        };
        membership.on_poll(cx)?;
        if coordinator.ready(cx)?.is_none() && coordinator.node(cx).is_none() {
            return Ok(JoinStep::Wait);
        }
        rebalance.poll(cx, coordinator, membership, commits)
    }

    fn handle(&mut self, cx: &mut Context, request: Request, client_response: ClientResponse) {
        let Group { coordinator, protocol, commits } = self;
        match request {
            Request::FindCoordinator => {
                match (coordinator.handle_lookup(cx, client_response), protocol) {
                    (Ok(()), Protocol::Classic(membership, _)) => {
                        membership.on_coordinator_found(cx)
                    }
                    (Ok(()), Protocol::Consumer(_)) => {}
                    (Err(error), _) => commits.fail_waiting(cx, &error),
                }
            }
            Request::Commit(commit, sent) => {
                commits.handle(
                    cx,
                    coordinator,
                    protocol.member_mut(),
                    commit,
                    &sent,
                    client_response,
                );
            }
            Request::Committed(reply) => {
                // The send fails if the caller has stopped waiting.
                let _ =
                    reply.send(positions::read_committed_offsets(cx, coordinator, client_response));
            }
            request => protocol.handle(cx, coordinator, request, client_response),
        }
    }
}

impl Core {
    pub(crate) fn new(cx: Context, rng: &Rng) -> Result<Self> {
        let id = cx.config.group_id.as_deref().map(GroupId::from);
        Ok(Core {
            group: id.map(|id| Group::new(&cx, id, rng)).transpose()?,
            cx,
            positions: Positions::default(),
            fetcher: Fetcher::default(),
            lifecycle: Lifecycle::Open,
            woken_up: false,
        })
    }

    pub(crate) fn group(&mut self) -> Result<(&mut Group, &mut Context)> {
        match &mut self.group {
            Some(group) => Ok((group, &mut self.cx)),
            None => Err(ClientError::Broker(ResponseError::InvalidGroupId)),
        }
    }

    /// Runs one step of Kafka's `poll`, in its order: membership, auto-commit, positions, buffered records, new
    /// fetches.
    pub(crate) fn poll(&mut self, time: PollTime) -> Result<PollStep> {
        self.check_woken_up()?;
        let cx = &mut self.cx;
        cx.begin_poll();
        if cx.config.policy.truncation_detection == TruncationDetection::Kip320 {
            cx.subscription.validate_on_leader_change(cx.cluster.metadata());
        }
        if let Some(group) = &self.group {
            group.commits.check_fenced()?;
        }
        let step = match (cx.subscription.mode(), &mut self.group) {
            (Mode::None, _) => {
                return Err(ClientError::IllegalState(
                    "consumer is not subscribed to any topics or assigned any partitions".into(),
                ));
            }
            (Mode::Topics(_), Some(group)) => group.join(cx)?,
            (Mode::Manual, _) | (_, None) => JoinStep::Settled,
        };
        let ready = match (step, &mut self.group) {
            (JoinStep::Invoke(callback), _) => return Ok(PollStep::Invoke(callback)),
            // Without a coordinator, Kafka spends the whole poll looking for it before it returns buffered records. A
            // rebalance in progress does not withhold records. librdkafka fetches without a coordinator, too.
            (JoinStep::Wait, Some(group)) => {
                cx.config.library == ClientLibrary::Librdkafka
                    || group.coordinator.node(cx).is_some()
            }
            _ => {
                self.auto_commit();
                self.update_positions()?
            }
        };
        if ready || time == PollTime::Up {
            let cx = &mut self.cx;
            let records = self.fetcher.collect(cx)?;
            // Responses may have shown that positions are out of range.
            positions::send_resets(cx);
            // kafkajs fetches only after all buffered records have been handled, and all offsets are resolved
            // (`OffsetManager.resolveOffsets`).
            let is_idle = records.partitions.is_empty() && self.fetcher.is_empty();
            if cx.config.library != ClientLibrary::Kafkajs
                || is_idle && !positions::awaits_reset(cx)
            {
                self.fetcher.poll(cx);
            }
            if !records.partitions.is_empty() {
                return Ok(PollStep::Records(records));
            }
        }
        Ok(PollStep::Wait(self.next_poll()))
    }

    /// Commits the records of earlier polls if `auto.commit.interval.ms` has passed.
    pub(crate) fn auto_commit(&mut self) {
        if let Some(Group { coordinator, protocol, commits }) = &mut self.group {
            commits.auto_commit_in_poll(&mut self.cx, coordinator, protocol.member());
        }
    }

    /// True if kafkajs would commit in the middle of a batch.
    pub(crate) fn is_auto_commit_due(&self) -> bool {
        let cx = &self.cx;
        let threshold = cx.config.auto_commit_threshold;
        threshold.is_some_and(|records| cx.subscription.uncommitted() >= records)
            || self.group.as_ref().is_some_and(|group| group.commits.is_interval_over(cx))
    }

    /// Makes progress towards a position for every assigned partition; see [`Positions::poll`].
    pub(crate) fn update_positions(&mut self) -> Result<bool> {
        let coordinator = self.group.as_mut().map(|group| &mut group.coordinator);
        self.positions.poll(&mut self.cx, coordinator)
    }

    /// Returns when a blocked poll must next wake up. Overdue work is ignored, because it is waiting for an event that
    /// will wake the poll anyway: a commit for its coordinator, a position for its leader.
    pub(crate) fn next_poll(&self) -> Instant {
        let cx = &self.cx;
        let now = cx.now;
        let of_group = self.group.iter().flat_map(|group| {
            let Group { coordinator, commits, protocol } = group;
            let [commit, revocation] = commits.deadlines(cx);
            let [join, search] = match protocol {
                Protocol::Classic(_, rebalance) => rebalance.retries_at(),
                Protocol::Consumer(_) => [Instant::FAR_FUTURE; 2],
            };
            [commit, revocation, join, search, coordinator.next_lookup(now)]
        });
        let own = self.positions.deadlines(cx).into_iter().chain([cx.next_reconnect()]);
        own.chain(of_group).filter(|at| *at > now).min().unwrap_or(Instant::FAR_FUTURE)
    }

    pub(crate) fn wake_up(&mut self) {
        self.woken_up = true;
        self.cx.wake_app();
    }

    pub(crate) fn check_woken_up(&mut self) -> Result<()> {
        if std::mem::take(&mut self.woken_up) { Err(ClientError::Wakeup) } else { Ok(()) }
    }

    /// Runs one iteration of the background task, and returns when the next is due.
    pub(crate) fn run_once(&mut self, task: &mut std::task::Context<'_>) -> Instant {
        let cx = &mut self.cx;
        let happened = cx.cluster.poll(task, cx.now);
        while let Some(event) = self.cx.cluster.next_event() {
            self.handle(event);
        }
        let cx = &mut self.cx;
        let mut deadline = Instant::FAR_FUTURE;
        if let Some(Group { coordinator, protocol, commits }) = &mut self.group {
            let commit = commits.poll(cx, coordinator, protocol.member());
            deadline = commit.min(protocol.member_mut().poll(cx, coordinator));
        }
        if happened {
            cx.wake_app();
        }
        deadline.min(cx.cluster.next_deadline(cx.now))
    }

    fn handle(&mut self, event: Event<Request>) {
        let cx = &mut self.cx;
        let client_response = event.client_response;
        match event.context {
            Request::Fetch(broker, plan) => self.fetcher.handle(cx, broker, plan, client_response),
            Request::Reset(partitions) => {
                self.positions.handle_reset(cx, partitions, client_response)
            }
            Request::Validate(requested) => {
                self.positions.handle_validation(cx, requested, client_response)
            }
            Request::ListOffsets(reply, partitions) => {
                // The send fails if the caller has stopped waiting.
                let _ = reply.send(positions::read_offsets(cx, partitions, client_response));
            }
            request => {
                if let Some(group) = &mut self.group {
                    group.handle(cx, request, client_response);
                }
            }
        }
    }

    /// Returns the positions that a commit covers: the given offsets, or else those after the records that polls have
    /// returned. Given offsets have no epoch, as with `new OffsetAndMetadata(offset)`.
    pub(crate) fn positions_to_commit(
        &mut self,
        offsets: Option<OffsetsByPartition>,
    ) -> Result<PositionsByPartition> {
        let (group, cx) = self.group()?;
        group.commits.check_fenced()?;
        let Some(offsets) = offsets else {
            return Ok(cx.subscription.positions_to_commit(cx.config.library));
        };
        let given = offsets.into_iter().map(|(partition, offset)| (partition, offset.into()));
        Ok(given.collect())
    }

    pub(crate) fn commit(
        &mut self,
        positions: PositionsByPartition,
        cause: CommitCause,
        mode: CommitMode,
    ) -> Result<CommitOutcome> {
        let (Group { coordinator, protocol, commits }, cx) = self.group()?;
        Ok(commits.start(cx, coordinator, protocol.member(), positions, cause, mode))
    }

    /// Returns the listener callback to run before the consumer leaves its group (`onLeavePrepare`).
    pub(crate) fn prepare_leave(&mut self) -> Option<Callback> {
        member::prepare_leave(&self.cx, self.group.as_ref()?.protocol.member())
    }

    /// Removes revoked or lost partitions once their listener callback has returned.
    pub(crate) fn on_callback_returned(&mut self, callback: Callback) {
        if let Some(group) = &self.group {
            member::complete_revocation(&mut self.cx, group.protocol.member(), callback);
        }
    }

    pub(crate) fn leave(&mut self, reason: LeaveReason) {
        if let Some(Group { coordinator, protocol, .. }) = &mut self.group {
            protocol.member_mut().leave(&mut self.cx, coordinator, reason);
        }
    }

    pub(crate) fn unsubscribe(&mut self) {
        self.leave(LeaveReason::Unsubscribed);
        if let Some(Group { protocol: Protocol::Classic(_, rebalance), .. }) = &mut self.group {
            rebalance.unsubscribe();
        }
        self.cx.subscription.unsubscribe();
        self.cx.update_wanted_topics();
    }
}
