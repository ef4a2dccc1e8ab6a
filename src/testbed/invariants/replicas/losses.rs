//! Finds the loss that a violation follows from: a setting that permits it, or more faults than Kafka tolerates.
//!
//! Kafka acknowledges from the page cache, and relies on replicas that do not fail together. A loss is exempted if at
//! least `min.insync.replicas` replicas lost records, by a power loss, a lying disk or a wiped one. An unclean election
//! is a deliberate setting. The metadata quorum syncs before it acknowledges, so only a disk that lied or was wiped
//! exempts it.
//!
//! Neither exempts the records of later leader epochs.

use retrial_history::EventId;
use retrial_plan::{Cause, Exemption};
use retrial_types::Offset;

use super::invariant::{Detected, Invariant, InvariantViolation};
use super::{partition::Partition, view::View};
use crate::violation::{Evidence, Reason, Violation, at};

/// The loss of records by a replica: its cause and event.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
#[allow(missing_docs)]
pub struct Loss {
    pub cause: Cause,
    pub event: EventId,
}

impl Partition<'_> {
    /// Returns the losses of impaired replicas: those that came back without records, and those that are down after a
    /// power loss.
    fn impaired(&self, view: &View<'_, '_>) -> Vec<Loss> {
        let losses = self.replicas.iter().filter_map(|(node, replica)| {
            replica.loss.or_else(|| view.loss(node).filter(|_| view.is_down(node)))
        });
        losses.collect()
    }

    /// Returns the loss that explains missing or different records of this epoch, and whether Kafka permits it.
    fn loss(&self, epoch: i32, view: &View<'_, '_>) -> Option<(Loss, bool)> {
        if let Some((_, loss)) = self.permitted_loss.filter(|(upto, _)| epoch <= *upto) {
            return Some((loss, true));
        }
        if let Some(event) =
            view.unclean_elections(epoch).next_back().filter(|_| !self.is_metadata())
        {
            return Some((Loss { cause: Cause::UncleanElection, event }, true));
        }
        self.loss_of_disks(view)
    }

    /// Returns why a replica does not catch up. An unclean election makes logs differ, but keeps no follower from fetching.
    fn why_lagging(&self, view: &View<'_, '_>) -> Option<(Loss, bool)> {
        let damage = view.damage().map(|event| Loss { cause: Cause::DamagedLog, event });
        let earlier = self.permitted_loss.map(|(_, loss)| loss);
        earlier.or(damage).map(|loss| (loss, true)).or_else(|| self.loss_of_disks(view))
    }

    fn loss_of_disks(&self, view: &View<'_, '_>) -> Option<(Loss, bool)> {
        let impaired = self.impaired(view);
        let own = self.takeovers.last().and_then(|takeover| takeover.loss);
        let loss = own.or_else(|| impaired.first().copied())?;
        Some((loss, self.is_beyond_tolerance(&impaired)))
    }

    fn is_beyond_tolerance(&self, impaired: &[Loss]) -> bool {
        if self.is_metadata() {
            return impaired.iter().any(|loss| loss.cause != Cause::UnflushedPowerLoss);
        }
        impaired.len() as u32 >= self.min_insync_replicas
    }

    /// Gives a violation its cause and its exemption.
    pub(super) fn classify(
        &mut self,
        detected: Detected,
        view: &View<'_, '_>,
    ) -> InvariantViolation {
        let Detected { invariant, what, offsets, mut why, divergence, epoch } = detected;
        let loss = match invariant {
            // No fault permits these.
            Invariant::OneLeaderPerEpoch
            | Invariant::IsrByController
            | Invariant::ServesInEpoch
            | Invariant::FollowersKeepCommitted
            | Invariant::OneVotePerEpoch
            | Invariant::ProducersFollowLog
            | Invariant::SyncedStays
            | Invariant::IsrByLeader
            | Invariant::FollowerSyncs
            | Invariant::ReassignmentWaits
            | Invariant::NoGap
            | Invariant::HighWatermarkRises => None,
            Invariant::Heals if divergence.is_none() => self.why_lagging(view),
            Invariant::CommittedStays
            | Invariant::ReplicasAgree
            | Invariant::HighWatermarkWithinIsr
            | Invariant::Heals => self.loss(epoch, view),
        };
        let (cause, exemption) = match loss {
            Some((loss, is_permitted)) => {
                let exemption = is_permitted.then_some(match loss.cause {
                    Cause::UncleanElection => Exemption::UncleanElection,
                    Cause::DamagedLog => Exemption::DamagedLog,
                    _ => Exemption::ReplicasLostData,
                });
                let is_new = self.permitted_loss.is_none_or(|(_, known)| known != loss);
                if exemption == Some(Exemption::ReplicasLostData) && is_new {
                    let current = self.leaders.keys().next_back().copied().unwrap_or(i32::MAX);
                    self.permitted_loss = Some((current, loss));
                }
                let says = match loss.cause {
                    Cause::UncleanElection => "a replica that may lack records was elected",
                    Cause::LyingDisk => "a disk began to acknowledge syncs without performing them",
                    Cause::DamagedLog => "bytes of the log were corrupted",
                    Cause::WipedDisk => "a disk was wiped",
                    _ => "power was lost",
                };
                why.push(Evidence::new(loss.event, says));
                (loss.cause, exemption)
            }
            None if invariant == Invariant::CommittedStays => (Cause::TruncatedAfterElection, None),
            None => (Cause::Unexplained, None),
        };
        why.sort_by_key(|evidence| evidence.event);
        let records = offsets.map_or(Vec::new(), |(first, last)| {
            (first.0..=last.0).map(|offset| at(self.id, Offset(offset))).collect()
        });
        let anomaly = invariant.anomaly();
        let violation = Violation::new(anomaly, what, Reason { cause, why }).of(records);
        InvariantViolation { invariant, partition: self.id.clone(), violation, exemption }
    }
}
