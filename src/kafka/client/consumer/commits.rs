//! Committing offsets: on request, by interval, and before a rebalance (`CommitRequestManager`).

use kafka_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use retrial_events::{CommitKind, Outcome};
use tokio::sync::oneshot::{self, error::TryRecvError};

use super::{
    context::Context,
    coordinator::Coordinator,
    member::Member,
    position::{PositionsByPartition, offsets_of},
    request::{Commit, CommitCause, CommitMode, CommitOutcome, Generation, Request},
};
use crate::prelude::*;
use crate::{
    error::{ClientError, Result},
    network::{Answer, NodeKey, wire_name},
};

/// The trigger of a client library's automatic commits.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum AutoCommitBy {
    /// A poll of the application.
    Poll,
    /// A timer in the client's own task.
    Timer,
    /// The library's loop around the handler.
    Loop,
}

pub(crate) struct Commits {
    /// Commits for which the coordinator is not known or not connected yet.
    waiting: VecDeque<Commit>,
    in_flight: usize,
    /// When auto-commit is due.
    next_auto: Instant,
    revocation: Revocation,
    /// Another instance took this one's `group.instance.id`; the next call returns the error.
    fenced: bool,
}

/// The commit before partitions are revoked.
#[derive(Default)]
struct Revocation {
    outcome: Option<CommitOutcome>,
    retry_at: Instant,
    /// End of the time that the commit may take.
    ends: Option<Instant>,
}

impl Commits {
    pub(crate) fn new(cx: &Context) -> Self {
        Commits {
            waiting: VecDeque::new(),
            in_flight: 0,
            next_auto: cx.now + cx.config.auto_commit_interval,
            revocation: Revocation::default(),
            fenced: false,
        }
    }

    pub(crate) fn check_fenced(&self) -> Result<()> {
        if self.fenced { Err(ClientError::Broker(ResponseError::FencedInstanceId)) } else { Ok(()) }
    }

    /// True if a commit has no outcome yet.
    pub(crate) fn has_pending(&self) -> bool {
        self.in_flight > 0 || self.waiting.iter().any(|commit| !is_given_up(commit))
    }

    /// Auto-commit at the start of a poll: once per interval, commits the positions that earlier polls reached. A later
    /// commit covers the records that this poll returns.
    pub(crate) fn auto_commit_in_poll(
        &mut self,
        cx: &mut Context,
        coordinator: &mut Coordinator,
        member: &dyn Member,
    ) {
        if self.next_auto_commit(cx, AutoCommitBy::Poll) <= cx.now {
            self.auto_commit(cx, coordinator, member);
        }
    }

    /// Sends waiting commits, and commits for librdkafka: once per interval, it commits the records returned so far,
    /// whether the application polls or not (`rd_kafka_cgrp_offset_commit_tmr_cb`). Returns when it is due again.
    pub(crate) fn poll(
        &mut self,
        cx: &mut Context,
        coordinator: &mut Coordinator,
        member: &dyn Member,
    ) -> Instant {
        self.send_waiting(cx, coordinator, member);
        if self.next_auto_commit(cx, AutoCommitBy::Timer) <= cx.now {
            // It commits nothing during a rebalance, but the timer goes on.
            if !cx.subscription.is_group_managed() || member.is_stable() {
                self.auto_commit(cx, coordinator, member);
            } else {
                self.next_auto = cx.now + cx.config.auto_commit_interval;
            }
        }
        self.next_auto_commit(cx, AutoCommitBy::Timer)
    }

    /// Restarts the interval for a new generation, except for a timer.
    pub(crate) fn restart_auto_commit(&mut self, cx: &Context) {
        if auto_commit_by(cx) == AutoCommitBy::Poll {
            self.next_auto = cx.now + cx.config.auto_commit_interval;
        }
    }

    fn auto_commit(
        &mut self,
        cx: &mut Context,
        coordinator: &mut Coordinator,
        member: &dyn Member,
    ) {
        self.next_auto = cx.now + cx.config.auto_commit_interval;
        let positions = cx.subscription.positions_to_commit(cx.config.library);
        let cause = CommitCause::Interval;
        self.start(cx, coordinator, member, positions, cause, CommitMode::Async);
    }

    /// Returns when auto-commit is due next, if `by` triggers it.
    fn next_auto_commit(&self, cx: &Context, by: AutoCommitBy) -> Instant {
        if cx.config.enable_auto_commit && auto_commit_by(cx) == by {
            self.next_auto
        } else {
            Instant::FAR_FUTURE
        }
    }

    /// True if the last commit was an `auto.commit.interval.ms` ago.
    pub(crate) fn is_interval_over(&self, cx: &Context) -> bool {
        self.next_auto <= cx.now
    }

    /// Returns when a waiting poll has something to commit.
    pub(crate) fn deadlines(&self, cx: &Context) -> [Instant; 2] {
        [self.next_auto_commit(cx, AutoCommitBy::Poll), self.revocation.retry_at]
    }

    /// Commits the consumed offsets before partitions are revoked, with auto-commit. Returns true when that has ended.
    /// A retriable error is retried until `max.poll.interval.ms` have passed.
    pub(crate) fn ended_before_revocation(
        &mut self,
        cx: &mut Context,
        coordinator: &mut Coordinator,
        member: &dyn Member,
    ) -> bool {
        if !cx.config.enable_auto_commit {
            return true;
        }
        let limit = cx.now + cx.config.max_poll_interval;
        let ends = *self.revocation.ends.get_or_insert(limit);
        if self.revocation.outcome.is_none() {
            if self.revocation.retry_at > cx.now {
                return false;
            }
            if !cx.config.is_cooperative() {
                cx.subscription.mark_pending_revocation(&cx.subscription.assignment());
            }
            let positions = cx.subscription.positions_to_commit(cx.config.library);
            let cause = CommitCause::Rebalance;
            let outcome = self.start(cx, coordinator, member, positions, cause, CommitMode::Sync);
            self.revocation.outcome = Some(outcome);
        }
        match self.revocation.outcome.as_mut().map(CommitOutcome::try_recv) {
            _ if cx.now >= ends => {}
            Some(Err(TryRecvError::Empty)) => return false,
            Some(Ok(Err(error))) if error.is_retriable() || error.is_stale_epoch() => {
                self.revocation.outcome = None;
                self.revocation.retry_at = cx.retry_soon();
                return false;
            }
            _ => {}
        }
        self.revocation = Revocation::default();
        true
    }

    /// Ends the wait for that commit, because the partitions are lost.
    pub(crate) fn forget_revocation(&mut self) {
        self.revocation = Revocation::default();
    }

    /// Starts a commit. It is sent when the coordinator is ready.
    pub(crate) fn start(
        &mut self,
        cx: &mut Context,
        coordinator: &mut Coordinator,
        member: &dyn Member,
        positions: PositionsByPartition,
        cause: CommitCause,
        mode: CommitMode,
    ) -> CommitOutcome {
        let (outcome, receiver) = oneshot::channel();
        if positions.is_empty() {
            // The send cannot fail, because the receiver is returned below.
            let _ = outcome.send(Ok(()));
        } else {
            self.waiting.push_back(Commit { positions, cause, mode, outcome });
            self.send_waiting(cx, coordinator, member);
        }
        receiver
    }

    fn send_waiting(
        &mut self,
        cx: &mut Context,
        coordinator: &mut Coordinator,
        member: &dyn Member,
    ) {
        self.waiting.retain(|commit| !is_given_up(commit));
        while !self.waiting.is_empty() {
            let Some(ready) = coordinator.ready(cx).transpose() else { return };
            let Some(commit) = self.waiting.pop_front() else { return };
            // An application that assigns its partitions itself has no membership.
            let generation = match cx.subscription.is_group_managed() {
                true => member.generation_for_commit(cx),
                false => Ok(Generation::none()),
            };
            match ready.and_then(|node| Ok((node, generation?))) {
                Ok((node, generation)) => self.send(cx, coordinator, node, generation, commit),
                Err(error) => self.end(cx, commit, Err(error)),
            }
        }
    }

    fn send(
        &mut self,
        cx: &mut Context,
        coordinator: &Coordinator,
        node: NodeKey,
        generation: Generation,
        commit: Commit,
    ) {
        let partitions = commit.positions.iter().map(|(partition, position)| {
            let committed = OffsetCommitRequestPartition::default()
                .with_partition_index(partition.partition)
                .with_committed_offset(position.offset.0)
                .with_committed_leader_epoch(position.epoch.map_or(-1, |epoch| epoch.0))
                .with_committed_metadata(Some(StrBytes::new()));
            (partition, committed)
        });
        let topics = by_topic(partitions).into_iter().map(|(topic, partitions)| {
            OffsetCommitRequestTopic::default()
                .with_name(wire_name(topic))
                .with_partitions(partitions)
        });
        let managed = cx.subscription.is_group_managed();
        let request = OffsetCommitRequest::default()
            .with_group_id(coordinator.group().into())
            .with_generation_id_or_member_epoch(generation.id.0)
            .with_member_id(text(generation.member.as_str()))
            .with_group_instance_id(
                cx.config.group_instance_id.as_deref().map(text).filter(|_| managed),
            )
            .with_retention_time_ms(-1)
            .with_topics(topics.collect());
        cx.events.emit(|| ClientEvent::CommitInvoked {
            kind: commit.kind(),
            offsets: offsets_of(&commit.positions),
        });
        self.in_flight += 1;
        cx.cluster.send(node, Request::Commit(commit, generation), cx.now, |_| request);
    }

    pub(crate) fn handle(
        &mut self,
        cx: &mut Context,
        coordinator: &mut Coordinator,
        member: &mut dyn Member,
        commit: Commit,
        sent: &Generation,
        answer: Answer,
    ) {
        self.in_flight -= 1;
        let read = coordinator.read::<OffsetCommitResponse>(cx, answer, |response| {
            let mut parts = response.topics.iter().flat_map(|topic| &topic.partitions);
            parts.find(|part| part.error_code != 0).map_or(0, |part| part.error_code)
        });
        let result = match read {
            Err(error) => Err(error),
            Ok((_, None)) => Ok(()),
            Ok((_, Some(error))) => {
                if error == ResponseError::RequestTimedOut {
                    coordinator.mark_unknown(cx);
                }
                let error = member.commit_refused(cx, sent, error);
                let is_java_sync =
                    cx.config.library == ClientLibrary::Java && commit.kind() == CommitKind::Sync;
                // `commitSyncExceptionForError`
                Err(if is_java_sync && error.is_stale_epoch() {
                    ClientError::CommitFailed
                } else {
                    error
                })
            }
        };
        self.end(cx, commit, result);
    }

    fn end(&mut self, cx: &mut Context, commit: Commit, result: Result<()>) {
        match &result {
            Ok(()) => {
                cx.subscription.set_committed(&commit.positions);
                if auto_commit_by(cx) == AutoCommitBy::Loop {
                    self.next_auto = cx.now + cx.config.auto_commit_interval;
                }
            }
            Err(error) => {
                if *error == ClientError::Broker(ResponseError::FencedInstanceId) {
                    self.fenced |= commit.mode == CommitMode::Async;
                }
                if commit.cause == CommitCause::Interval && error.is_retriable() {
                    self.next_auto = cx.retry_soon();
                }
            }
        }
        cx.events.emit(|| ClientEvent::CommitEnded {
            kind: commit.kind(),
            outcome: result.as_ref().err().map_or(Outcome::Ok, ClientError::outcome),
            offsets: offsets_of(&commit.positions),
        });
        // The send fails if the caller dropped the outcome.
        let _ = commit.outcome.send(result);
        cx.wake_app();
    }

    /// Fails the commits that wait for a coordinator, because the coordinator cannot be found.
    pub(crate) fn fail_waiting(&mut self, cx: &mut Context, error: &ClientError) {
        for commit in std::mem::take(&mut self.waiting) {
            self.end(cx, commit, Err(error.clone()));
        }
    }
}

fn auto_commit_by(cx: &Context) -> AutoCommitBy {
    match cx.config.library {
        ClientLibrary::Java | ClientLibrary::KafkaPython => AutoCommitBy::Poll,
        ClientLibrary::Librdkafka => AutoCommitBy::Timer,
        ClientLibrary::Kafkajs => AutoCommitBy::Loop,
    }
}

/// True if the call that waited for the commit has ended before the commit was sent.
fn is_given_up(commit: &Commit) -> bool {
    commit.mode == CommitMode::Sync && commit.outcome.is_closed()
}
