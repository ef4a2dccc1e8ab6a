//! Finds the loss that a violation follows from: a setting that permits it, or more faults than Kafka tolerates.
//!
//! Kafka acknowledges from the page cache, and relies on replicas that do not fail together. A loss is exempted if at
//! least `min.insync.replicas` replicas lost records, by a power loss, a lying disk or a wiped one. An unclean election
//! is a deliberate setting. The metadata quorum syncs before it acknowledges, so only a disk that lied or was wiped
//! exempts it.
//!
//! Neither exempts the records of later leader epochs.

use retrial_history::{ElectionKind, EventId, Loss as Stop};
use retrial_plan::{Cause, Exemption};
use retrial_types::{Offset, SortedMap};

use super::invariant::{Detected, Invariant, InvariantViolation};
use super::partition::Partition;
use crate::violation::{Evidence, Violation, at};

/// The loss of records by a replica: its cause and event.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
#[allow(missing_docs)]
pub struct Loss {
    pub cause: Cause,
    pub event: EventId,
}

/// The state of a machine, as far as it matters to its disk.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct MachineState {
    pub lies: Option<EventId>,
    pub stop: Option<(EventId, Stop)>,
    /// True if it was started again after the stop.
    pub is_up: bool,
}

impl MachineState {
    /// Returns the loss that explains why a recovery found fewer records than before.
    pub(crate) fn loss(&self) -> Option<Loss> {
        let (event, stop) = self.stop?;
        match (self.lies, stop) {
            (Some(event), Stop::Power) => Some(Loss { cause: Cause::LyingDisk, event }),
            (None, Stop::Power) => Some(Loss { cause: Cause::UnflushedPowerLoss, event }),
            (_, Stop::Process | Stop::Nothing) => None,
        }
    }
}

pub(super) type Machines<'a> = SortedMap<&'a str, MachineState>;

impl Partition<'_> {
    /// Returns the losses of impaired replicas: those that came back without records, and those that are down after a
    /// power loss.
    fn impaired(&self, machines: &Machines<'_>) -> Vec<Loss> {
        let losses = self.replicas.iter().filter_map(|(node, replica)| {
            replica.loss.or_else(|| machines.get(*node).filter(|machine| !machine.is_up)?.loss())
        });
        losses.collect()
    }

    /// Returns the loss that explains missing or different records of this epoch, and whether Kafka permits it.
    fn loss(&self, epoch: i32, machines: &Machines<'_>) -> Option<(Loss, bool)> {
        if let Some((_, loss)) = self.permitted_loss.filter(|(upto, _)| epoch <= *upto) {
            return Some((loss, true));
        }
        let mut later = self.elections.iter().rev().take_while(|(elected, _)| **elected > epoch);
        if let Some((_, (_, event))) = later.find(|(_, (how, _))| *how == ElectionKind::Unclean)
            && !self.is_metadata()
        {
            return Some((Loss { cause: Cause::UncleanElection, event: *event }, true));
        }
        self.loss_of_disks(machines)
    }

    /// Returns why a replica does not catch up. An unclean election makes logs differ, but keeps no follower from fetching.
    fn why_lagging(&self, machines: &Machines<'_>) -> Option<(Loss, bool)> {
        let damage = self.damaged.map(|event| Loss { cause: Cause::DamagedLog, event });
        let earlier = self.permitted_loss.map(|(_, loss)| loss);
        earlier.or(damage).map(|loss| (loss, true)).or_else(|| self.loss_of_disks(machines))
    }

    fn loss_of_disks(&self, machines: &Machines<'_>) -> Option<(Loss, bool)> {
        let impaired = self.impaired(machines);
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
        machines: &Machines<'_>,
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
            Invariant::Heals if divergence.is_none() => self.why_lagging(machines),
            Invariant::CommittedStays
            | Invariant::ReplicasAgree
            | Invariant::HighWatermarkWithinIsr
            | Invariant::Heals => self.loss(epoch, machines),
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
        let anomaly = invariant.anomaly().into();
        let violation = Violation { anomaly, what, records, cause, why };
        InvariantViolation { invariant, partition: self.id.clone(), violation, exemption }
    }
}
