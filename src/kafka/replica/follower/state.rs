//! The follower's state machine: `AbstractFetcherThread`, for one partition.

use super::{
    super::{
        Effect, FetchEpochCheck, FollowerApplies, LogView, PartitionMetadata, ReplicaConfig,
        ReplicaContext, ReplicaPolicy,
    },
    phase::{DivergenceCheck, Phase, Start},
    truncation::{Truncated, truncation_by_epoch_end},
};
use crate::prelude::*;

/// One request to the leader for this partition; the shell may combine it with other partitions' requests.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct FollowerRequest {
    pub leader: BrokerId,
    pub current_leader_epoch: Option<LeaderEpoch>,
    pub question: Question,
}

/// The API and arguments of a follower's next request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub enum Question {
    /// Fetch, with the log's start offset at the time of sending.
    Fetch { offset: Offset, last_fetched_epoch: Option<LeaderEpoch> },
    /// OffsetForLeaderEpoch.
    EpochEnd(LeaderEpoch),
    /// ListOffsets for the leader's log end.
    LatestOffset,
    /// ListOffsets for the leader's log start.
    EarliestOffset,
}

/// The leader's response to a [`Question`].
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub enum Answer {
    /// A successful Fetch. The shell keeps the records, if there are any.
    Fetched { high_watermark: Offset, log_start: Offset },
    /// A Fetch response that reports a diverging epoch.
    Diverging { epoch: LeaderEpoch, end: Offset, high_watermark: Offset },
    /// An OffsetForLeaderEpoch response; `None` if the leader does not know that epoch.
    EpochEnd(Option<(LeaderEpoch, Offset)>),
    /// A ListOffsets response.
    Offset(Offset),
}

/// A follower in one leader epoch.
///
/// - Its phase is `Leaderless` if and only if the partition has no leader.
/// - It always fetches at the end of its log.
/// - It appends and truncates only on a response to the request that it would send now.
#[derive(Debug)]
pub struct Follower {
    policy: ReplicaPolicy,
    fetch_backoff: Duration,
    leader: Option<BrokerId>,
    epoch: LeaderEpoch,
    phase: Phase,
    /// Whether Fetch requests carry the last fetched epoch.
    divergence: DivergenceCheck,
    delayed_until: Option<Instant>,
    /// A delayed truncation: its time and the new end of the log.
    cut_later: Option<(Instant, Offset)>,
}

/// Delay of the truncation under [`FollowerApplies::HighWatermarkThenTruncate`]. Kafka's fetcher processes all
/// partitions of a response before it truncates (`AbstractFetcherThread.truncateOnFetchResponse`), and clients can read
/// in between.
const TURN: Duration = Duration::from_millis(1);

impl Follower {
    /// Begins to follow in a new leader epoch.
    pub(in super::super) fn new(
        config: &ReplicaConfig,
        context: ReplicaContext<'_>,
        metadata: &PartitionMetadata,
        effects: &mut Vec<Effect>,
    ) -> Self {
        let leader = metadata.leader;
        let epoch = metadata.leader_epoch;
        effects.push(Effect::BecomeFollower { leader, epoch });
        let start = match leader {
            Some(_) => Start::under(config.policy.truncation, context.log),
            None => Start { phase: Phase::Leaderless, ..Start::default() },
        };
        effects.extend(start.truncate_to.map(Effect::TruncateTo));
        Follower {
            policy: config.policy,
            fetch_backoff: config.fetch_backoff,
            leader,
            epoch,
            phase: start.phase,
            divergence: start.divergence,
            delayed_until: None,
            cut_later: None,
        }
    }

    /// Returns `None` while the partition has no leader.
    pub fn leader(&self) -> Option<BrokerId> {
        self.leader
    }

    pub(in super::super) fn epoch(&self) -> LeaderEpoch {
        self.epoch
    }

    pub(in super::super) fn check_invariants(&self) {
        let leader = self.leader;
        let phase = &self.phase;
        let is_leaderless = *phase == Phase::Leaderless;
        assert!(is_leaderless == leader.is_none(), "the leader is {leader:?}, but {phase:?}");
    }

    pub(in super::super) fn next_request(
        &self,
        context: ReplicaContext<'_>,
    ) -> Option<FollowerRequest> {
        if self.delayed_until.is_some_and(|until| context.now < until) || self.cut_later.is_some() {
            return None;
        }
        self.request(context.log)
    }

    fn request(&self, log: &dyn LogView) -> Option<FollowerRequest> {
        let latest = log.latest_epoch();
        let question = match self.phase {
            Phase::Leaderless | Phase::Fenced => return None,
            Phase::Fetching => Question::Fetch {
                offset: log.end_offset(),
                last_fetched_epoch: match self.divergence {
                    DivergenceCheck::ByFetch => latest,
                    DivergenceCheck::Before => None,
                },
            },
            Phase::AskingEpochEnd(_) => match latest {
                Some(latest) => Question::EpochEnd(latest),
                // Truncation has removed every epoch, so there is none to look up.
                None => Question::Fetch { offset: log.end_offset(), last_fetched_epoch: None },
            },
            Phase::AskingLatest => Question::LatestOffset,
            Phase::AskingEarliest => Question::EarliestOffset,
        };
        let current_leader_epoch = match self.policy.fetch_epoch_check {
            FetchEpochCheck::Off => None,
            FetchEpochCheck::Kip320 => Some(self.epoch),
        };
        Some(FollowerRequest { leader: self.leader?, current_leader_epoch, question })
    }

    /// Handles a response, unless its request differs from the one that the follower would send now. Kafka compares
    /// only the fetch offset, and so accepts a response from before an epoch change if the leader stayed the same.
    pub(in super::super) fn handle_answer(
        &mut self,
        context: ReplicaContext<'_>,
        request: &FollowerRequest,
        answer: Result<Answer, ResponseError>,
        effects: &mut Vec<Effect>,
    ) {
        if self.request(context.log).as_ref() != Some(request) {
            return;
        }
        match answer {
            Ok(answer) => self.take(context, answer, effects),
            Err(error) => self.failed(context.now, request, error),
        }
    }

    fn take(&mut self, context: ReplicaContext<'_>, answer: Answer, effects: &mut Vec<Effect>) {
        let log = context.log;
        match answer {
            Answer::Fetched { high_watermark, log_start } => {
                self.phase = Phase::Fetching;
                effects.push(Effect::AppendFetched);
                // The leader's high watermark applies even if it is lower, within the limits of this log.
                if high_watermark != log.high_watermark() {
                    effects.push(Effect::SetHighWatermark(high_watermark));
                }
                // An empty log may have restarted at the base of the batch that contains the leader's log start offset.
                let may_fall = log.start_offset() == log.end_offset() && log_start > Offset(0);
                if log_start > log.start_offset() || may_fall {
                    effects.push(Effect::RaiseLogStart(log_start));
                }
            }
            Answer::Diverging { epoch, end, high_watermark } => {
                // If the logs still diverge, the next fetch shows it.
                let (Truncated::Further(to) | Truncated::Enough(to)) =
                    truncation_by_epoch_end(log, Some((Some(epoch), end)));
                match self.policy.follower_applies {
                    FollowerApplies::HighWatermarkThenTruncate => {
                        effects.push(Effect::SetHighWatermark(high_watermark));
                        self.cut_later = Some((context.now + TURN, to));
                    }
                    // Until the truncation, local records below the leader's high watermark may be wrong. Truncate
                    // immediately, so that no consumer can see them.
                    FollowerApplies::TruncateThenHighWatermark => {
                        effects.push(Effect::TruncateTo(to));
                    }
                }
            }
            Answer::EpochEnd(epoch_end) => self.take_epoch_end(log, epoch_end, effects),
            Answer::Offset(offset) => self.take_offset(log, offset, effects),
        }
    }

    fn take_epoch_end(
        &mut self,
        log: &dyn LogView,
        epoch_end: Option<(LeaderEpoch, Offset)>,
        effects: &mut Vec<Effect>,
    ) {
        let Phase::AskingEpochEnd(ends) = self.phase else { return };
        let to = match ends.truncation(log, epoch_end) {
            Truncated::Enough(to) => {
                self.phase = Phase::Fetching;
                to
            }
            Truncated::Further(to) => to,
        };
        effects.push(Effect::TruncateTo(to));
    }

    /// Handles an offset outside the leader's range. A log that ends beyond the leader's is truncated to the leader's
    /// end (after an unclean election). A log that ends before the leader's start is emptied and starts there.
    /// Otherwise fetching continues.
    fn take_offset(&mut self, log: &dyn LogView, offset: Offset, effects: &mut Vec<Effect>) {
        match self.phase {
            Phase::AskingLatest if offset < log.end_offset() => {
                self.phase = Phase::Fetching;
                effects.push(Effect::TruncateTo(offset));
            }
            Phase::AskingLatest => self.phase = Phase::AskingEarliest,
            Phase::AskingEarliest => {
                self.phase = Phase::Fetching;
                if offset > log.end_offset() {
                    reached!("follower: starts again at its leader's log start");
                    effects.push(Effect::TruncateFullyAndStartAt(offset));
                }
            }
            Phase::Leaderless | Phase::Fetching | Phase::AskingEpochEnd(_) | Phase::Fenced => {}
        }
    }

    fn failed(&mut self, now: Instant, request: &FollowerRequest, error: ResponseError) {
        let is_fetch = matches!(request.question, Question::Fetch { .. });
        match error {
            ResponseError::OffsetOutOfRange if is_fetch => self.phase = Phase::AskingLatest,
            ResponseError::FencedLeaderEpoch => self.phase = Phase::Fenced,
            // After another error the follower starts again with a Fetch, as in `handleOutOfRangeError`.
            _ => {
                if matches!(self.phase, Phase::AskingLatest | Phase::AskingEarliest) {
                    self.phase = Phase::Fetching;
                }
                self.back_off(now);
            }
        }
    }

    /// Pauses requests for `replica.fetch.backoff.ms`.
    pub(in super::super) fn back_off(&mut self, now: Instant) {
        self.delayed_until = Some(now + self.fetch_backoff);
    }

    pub(in super::super) fn next_deadline(&self) -> Instant {
        let cut = self.cut_later.map(|(at, _)| at);
        self.delayed_until.into_iter().chain(cut).min().unwrap_or(Instant::FAR_FUTURE)
    }

    pub(in super::super) fn handle_deadline(&mut self, now: Instant, effects: &mut Vec<Effect>) {
        self.delayed_until = self.delayed_until.filter(|until| now < *until);
        if let Some((_, to)) = self.cut_later.take_if(|(at, _)| *at <= now) {
            effects.push(Effect::TruncateTo(to));
        }
    }
}
