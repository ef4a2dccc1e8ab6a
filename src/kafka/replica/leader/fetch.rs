//! Follower fetches at the leader: validation, and tracking of the follower's progress.

use super::{
    super::{
        BrokerStatus, DivergingFetch, Effect, FetchBrokerEpoch, LogView, ReplicaContext,
        context::diverging, remote::Progress,
    },
    Leader,
};
use crate::prelude::*;

/// One partition of a follower's Fetch. -1 in the request is `None` here, except for the broker epoch.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct FollowerFetch {
    pub follower: BrokerId,
    /// `ReplicaEpoch`; -1 if the request has none.
    pub broker_epoch: BrokerEpoch,
    pub current_leader_epoch: Option<LeaderEpoch>,
    pub fetch_offset: Offset,
    pub last_fetched_epoch: Option<LeaderEpoch>,
    /// The log start offset of the follower.
    pub log_start: Offset,
}

/// The result of a follower's fetch. The high watermark is read before the fetch is processed, so a follower learns of
/// a commit with its next fetch.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FetchResult {
    pub high_watermark: Offset,
    pub log_start: Offset,
    pub outcome: FetchOutcome,
}

/// Whether a follower gets records, or must truncate first.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub enum FetchOutcome {
    /// Records from the fetch offset on, up to the end of the log.
    Records,
    /// No records, because the logs diverge: the largest epoch not above the requested one, and its end in this log.
    Diverging { epoch: LeaderEpoch, end: Offset },
}

impl Leader {
    pub(in super::super) fn check_fetch(
        &self,
        log: &dyn LogView,
        fetch: &FollowerFetch,
    ) -> Result<FetchResult, ResponseError> {
        if !self.remotes.contains_key(&fetch.follower) {
            // The follower knows of an assignment that this broker's metadata does not have yet.
            return Err(match fetch.current_leader_epoch {
                Some(_) => ResponseError::UnknownLeaderEpoch,
                None => ResponseError::NotLeaderOrFollower,
            });
        }
        let divergence = diverging(log, fetch.last_fetched_epoch, fetch.fetch_offset)?;
        let within = log.start_offset()..=log.end_offset();
        if divergence.is_none() && !within.contains(&fetch.fetch_offset) {
            return Err(ResponseError::OffsetOutOfRange);
        }
        let outcome = divergence
            .map_or(FetchOutcome::Records, |(epoch, end)| FetchOutcome::Diverging { epoch, end });
        Ok(FetchResult {
            high_watermark: log.high_watermark(),
            log_start: log.start_offset(),
            outcome,
        })
    }

    pub(in super::super) fn handle_fetch(
        &mut self,
        context: ReplicaContext<'_>,
        fetch: &FollowerFetch,
        effects: &mut Vec<Effect>,
    ) -> Result<FetchResult, ResponseError> {
        let response = self.check_fetch(context.log, fetch)?;
        let counts_as_progress = match response.outcome {
            FetchOutcome::Records => true,
            // The follower is about to truncate its log, so its offset says nothing about its progress.
            FetchOutcome::Diverging { .. } => {
                self.policy.diverging_fetch == DivergingFetch::CountsAsProgress
            }
        };
        if counts_as_progress {
            self.record(context, fetch, effects)?;
        }
        Ok(response)
    }

    /// Fast path for a fetch identical to the last one: records only its time. Returns false if it needs full handling.
    pub(in super::super) fn handle_repeated_fetch(
        &mut self,
        context: ReplicaContext<'_>,
        fetch: &FollowerFetch,
    ) -> bool {
        let broker_epoch = self.fetch_broker_epoch(fetch);
        let may_join = !self.isr.is_pending() && !self.isr.members().contains(&fetch.follower);
        let Some(remote) = self.remotes.get_mut(&fetch.follower) else { return false };
        let is_same = remote.log_start == fetch.log_start
            && remote.log_end == fetch.fetch_offset
            && remote.broker_epoch == Some(broker_epoch);
        if may_join || !is_same || fetch.fetch_offset != context.log.end_offset() {
            return false;
        }
        remote.on_fetch(progress(context, fetch, broker_epoch));
        true
    }

    fn fetch_broker_epoch(&self, fetch: &FollowerFetch) -> BrokerEpoch {
        match self.policy.fetch_broker_epoch {
            // -1 matches any broker epoch, here and at the controller.
            FetchBrokerEpoch::Off => BrokerEpoch(-1),
            FetchBrokerEpoch::Kip903 => fetch.broker_epoch,
        }
    }

    fn record(
        &mut self,
        context: ReplicaContext<'_>,
        fetch: &FollowerFetch,
        effects: &mut Vec<Effect>,
    ) -> Result<(), ResponseError> {
        let broker_epoch = self.fetch_broker_epoch(fetch);
        let registered = context.brokers.broker(fetch.follower);
        let alive = registered.filter(|broker| broker.status != BrokerStatus::Fenced);
        let is_newer = alive.is_some_and(|broker| broker.epoch > broker_epoch);
        if broker_epoch != BrokerEpoch(-1) && is_newer {
            reached!("leader: refuses a fetch of a follower's earlier process");
            // The fetch has a stale broker epoch: it was sent before the follower restarted.
            return Err(ResponseError::NotLeaderOrFollower);
        }
        let remote = self.remotes.get_mut(&fetch.follower).expect("check_fetch found the follower");
        let start_before = remote.log_start;
        let end_before = remote.log_end;
        remote.on_fetch(progress(context, fetch, broker_epoch));
        let end = remote.log_end;
        self.maybe_expand_isr(context, fetch.follower, effects);
        if end != end_before {
            self.maybe_increment_high_watermark(context, effects);
        }
        // A live follower's log start offset has advanced. That raises the low watermark unless another replica's is as
        // low.
        let rises = alive.is_some() && start_before < fetch.log_start;
        if rises && start_before < self.low_watermark(context) {
            effects.push(Effect::LowWatermarkMoved);
        }
        Ok(())
    }
}

fn progress(
    context: ReplicaContext<'_>,
    fetch: &FollowerFetch,
    broker_epoch: BrokerEpoch,
) -> Progress {
    Progress {
        at: context.now,
        log_start: fetch.log_start,
        fetch_offset: fetch.fetch_offset,
        leader_end: context.log.end_offset(),
        broker_epoch,
    }
}
