//! The phases of a follower, and the first one in a leader epoch.

use super::{
    super::{LogView, Truncation},
    truncation::EpochEnds,
};
use crate::prelude::*;

#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Phase {
    /// There is no leader.
    Leaderless,
    Fetching,
    /// Using OffsetForLeaderEpoch to find the truncation point before fetching.
    QueryingEpochEnd(EpochEnds),
    /// A fetch returned OFFSET_OUT_OF_RANGE, so the follower looks up the leader's offsets.
    QueryingLatest,
    QueryingEarliest,
    /// The leader has a newer epoch, so the follower waits for the metadata.
    Fenced,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum DivergenceCheck {
    ByFetch,
    Before,
}

/// A follower's first steps in a leader epoch.
#[derive(Debug)]
pub(super) struct Start {
    pub truncate_to: Option<Offset>,
    pub phase: Phase,
    pub divergence: DivergenceCheck,
}

impl Default for Start {
    fn default() -> Self {
        let divergence = DivergenceCheck::ByFetch;
        Start { truncate_to: None, phase: Phase::Fetching, divergence }
    }
}

impl Start {
    pub(super) fn new(truncation: Truncation, log: &dyn LogView) -> Self {
        let mut start = Start::default();
        if truncation != Truncation::OnFetch {
            start.divergence = DivergenceCheck::Before;
        }
        // A log without epochs cannot be compared.
        if truncation == Truncation::HighWatermark || log.latest_epoch().is_none() {
            let high_watermark = log.high_watermark();
            start.truncate_to = (high_watermark < log.end_offset()).then_some(high_watermark);
            return start;
        }
        match truncation {
            Truncation::LeaderEpochKip101 => {
                start.phase = Phase::QueryingEpochEnd(EpochEnds::OffsetAlone);
            }
            Truncation::LeaderEpochKip279 => {
                start.phase = Phase::QueryingEpochEnd(EpochEnds::EpochAndOffset);
            }
            Truncation::HighWatermark | Truncation::OnFetch => {}
        }
        start
    }
}
