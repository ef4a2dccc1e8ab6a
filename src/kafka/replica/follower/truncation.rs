//! Where a follower truncates its log for a new leader: `getOffsetTruncationState`, and its earlier versions.

use super::super::LogView;
use crate::prelude::*;

/// The fields of the OffsetForLeaderEpoch response that a follower uses.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum EpochEnds {
    /// Version 0 of the response had no epoch.
    OffsetAlone,
    EpochAndOffset,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Truncated {
    /// The log agrees with the leader's up to here.
    Complete(Offset),
    /// The log must be truncated at least to here. Then the follower looks up an older epoch.
    Incomplete(Offset),
}

impl EpochEnds {
    pub(super) fn truncation(
        self,
        log: &dyn LogView,
        epoch_end: Option<(LeaderEpoch, Offset)>,
    ) -> Truncated {
        truncation_by_epoch_end(
            log,
            epoch_end.map(|(epoch, end)| match self {
                EpochEnds::OffsetAlone => (None, end),
                EpochEnds::EpochAndOffset => (Some(epoch), end),
            }),
        )
    }
}

/// Returns where to truncate, given the leader's largest epoch up to the follower's own, and the end of that epoch.
pub(super) fn truncation_by_epoch_end(
    log: &dyn LogView,
    leaders: Option<(Option<LeaderEpoch>, Offset)>,
) -> Truncated {
    // If the leader knows no such epoch, the follower truncates to its high watermark.
    let Some((epoch, leaders_end)) = leaders else {
        return Truncated::Complete(log.high_watermark());
    };
    let known = epoch.and_then(|epoch| Some((epoch, log.end_offset_for_epoch(epoch)?)));
    match known {
        Some((epoch, (own_epoch, own_end))) if own_epoch != epoch => {
            reached!("follower: truncates for an epoch that it never had");
            Truncated::Incomplete(own_end.min(log.end_offset()))
        }
        Some((_, (_, own_end))) => {
            Truncated::Complete(own_end.min(leaders_end).min(log.end_offset()))
        }
        None => Truncated::Complete(leaders_end.min(log.end_offset())),
    }
}
