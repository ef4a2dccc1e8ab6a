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
    pub query: LeaderQuery,
}

/// The API and arguments of a follower's next request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub enum LeaderQuery {
    /// Fetch, with the log's start offset at the time of sending.
    Fetch { offset: Offset, last_fetched_epoch: Option<LeaderEpoch> },
    /// OffsetForLeaderEpoch.
    EpochEnd(LeaderEpoch),
    /// ListOffsets for the leader's log end.
    LatestOffset,
    /// ListOffsets for the leader's log start.
    EarliestOffset,
}

/// The leader's response to a [`LeaderQuery`].
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub enum LeaderResponse {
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
    delayed_truncation: Option<(Instant, Offset)>,
}

/// Delay of the truncation under [`FollowerApplies::HighWatermarkThenTruncate`]. Kafka's fetcher processes all
/// partitions of a response before it truncates (`AbstractFetcherThread.truncateOnFetchResponse`), and clients can read
/// in between.
const TRUNCATION_DELAY: Duration = Duration::from_millis(1);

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
            Some(_) => Start::new(config.policy.truncation, context.log),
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
            delayed_truncation: None,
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
        if self.delayed_until.is_some_and(|until| context.now < until)
            || self.delayed_truncation.is_some()
        {
            return None;
        }
        self.request(context.log)
    }

    fn request(&self, log: &dyn LogView) -> Option<FollowerRequest> {
        let latest = log.latest_epoch();
        let query = match self.phase {
            Phase::Leaderless | Phase::Fenced => return None,
            Phase::Fetching => LeaderQuery::Fetch {
                offset: log.end_offset(),
                last_fetched_epoch: match self.divergence {
                    DivergenceCheck::ByFetch => latest,
                    DivergenceCheck::Before => None,
                },
            },
            Phase::QueryingEpochEnd(_) => match latest {
                Some(latest) => LeaderQuery::EpochEnd(latest),
                // Truncation has removed every epoch, so there is none to look up.
                None => LeaderQuery::Fetch { offset: log.end_offset(), last_fetched_epoch: None },
            },
            Phase::QueryingLatest => LeaderQuery::LatestOffset,
            Phase::QueryingEarliest => LeaderQuery::EarliestOffset,
        };
        let current_leader_epoch = match self.policy.fetch_epoch_check {
            FetchEpochCheck::Off => None,
            FetchEpochCheck::Kip320 => Some(self.epoch),
        };
        Some(FollowerRequest { leader: self.leader?, current_leader_epoch, query })
    }

    /// Handles a response, unless its request differs from the one that the follower would send now. Kafka compares
    /// only the fetch offset, and so accepts a response from before an epoch change if the leader stayed the same.
    pub(in super::super) fn handle_response(
        &mut self,
        context: ReplicaContext<'_>,
        request: &FollowerRequest,
        response: Result<LeaderResponse, ResponseError>,
        effects: &mut Vec<Effect>,
    ) {
        if self.request(context.log).as_ref() != Some(request) {
            return;
        }
        match response {
            Ok(response) => self.on_response(context, response, effects),
            Err(error) => self.on_error(context.now, request, error),
        }
    }

    fn on_response(
        &mut self,
        context: ReplicaContext<'_>,
        response: LeaderResponse,
        effects: &mut Vec<Effect>,
    ) {
        let log = context.log;
        match response {
            LeaderResponse::Fetched { high_watermark, log_start } => {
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
            LeaderResponse::Diverging { epoch, end, high_watermark } => {
                // If the logs still diverge, the next fetch shows it.
                let (Truncated::Incomplete(to) | Truncated::Complete(to)) =
                    truncation_by_epoch_end(log, Some((Some(epoch), end)));
                match self.policy.follower_applies {
                    FollowerApplies::HighWatermarkThenTruncate => {
                        effects.push(Effect::SetHighWatermark(high_watermark));
                        self.delayed_truncation = Some((context.now + TRUNCATION_DELAY, to));
                    }
                    // Until the truncation, local records below the leader's high watermark may be wrong. Truncate
                    // immediately, so that no consumer can see them.
                    FollowerApplies::TruncateThenHighWatermark => {
                        effects.push(Effect::TruncateTo(to));
                    }
                }
            }
            LeaderResponse::EpochEnd(epoch_end) => self.on_epoch_end(log, epoch_end, effects),
            LeaderResponse::Offset(offset) => self.on_list_offsets(log, offset, effects),
        }
    }

    fn on_epoch_end(
        &mut self,
        log: &dyn LogView,
        epoch_end: Option<(LeaderEpoch, Offset)>,
        effects: &mut Vec<Effect>,
    ) {
        let Phase::QueryingEpochEnd(ends) = self.phase else { return };
        let to = match ends.truncation(log, epoch_end) {
            Truncated::Complete(to) => {
                self.phase = Phase::Fetching;
                to
            }
            Truncated::Incomplete(to) => to,
        };
        effects.push(Effect::TruncateTo(to));
    }

    /// Handles an offset outside the leader's range. A log that ends beyond the leader's is truncated to the leader's
    /// end (after an unclean election). A log that ends before the leader's start is emptied and starts there.
    /// Otherwise fetching continues.
    fn on_list_offsets(&mut self, log: &dyn LogView, offset: Offset, effects: &mut Vec<Effect>) {
        match self.phase {
            Phase::QueryingLatest if offset < log.end_offset() => {
                self.phase = Phase::Fetching;
                effects.push(Effect::TruncateTo(offset));
            }
            Phase::QueryingLatest => self.phase = Phase::QueryingEarliest,
            Phase::QueryingEarliest => {
                self.phase = Phase::Fetching;
                if offset > log.end_offset() {
                    reached!("follower: starts again at its leader's log start");
                    effects.push(Effect::TruncateFullyAndStartAt(offset));
                }
            }
            Phase::Leaderless | Phase::Fetching | Phase::QueryingEpochEnd(_) | Phase::Fenced => {}
        }
    }

    fn on_error(&mut self, now: Instant, request: &FollowerRequest, error: ResponseError) {
        let is_fetch = matches!(request.query, LeaderQuery::Fetch { .. });
        match error {
            ResponseError::OffsetOutOfRange if is_fetch => self.phase = Phase::QueryingLatest,
            ResponseError::FencedLeaderEpoch => self.phase = Phase::Fenced,
            // After another error the follower starts again with a Fetch, as in `handleOutOfRangeError`.
            _ => {
                if matches!(self.phase, Phase::QueryingLatest | Phase::QueryingEarliest) {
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
        let truncation = self.delayed_truncation.map(|(at, _)| at);
        self.delayed_until.into_iter().chain(truncation).min().unwrap_or(Instant::FAR_FUTURE)
    }

    pub(in super::super) fn handle_deadline(&mut self, now: Instant, effects: &mut Vec<Effect>) {
        self.delayed_until = self.delayed_until.filter(|until| now < *until);
        if let Some((_, to)) = self.delayed_truncation.take_if(|(at, _)| *at <= now) {
            effects.push(Effect::TruncateTo(to));
        }
    }
}
