//! Finds the cause of a breach: settings that permit losses, or more faults than Kafka tolerates.
//!
//! Kafka acknowledges from the page cache, and relies on replicas that do not fail together. A loss is excused if at
//! least `min.insync.replicas` replicas lost records, by a power loss, a lying disk or a wiped one. An unclean election
//! is a choice. The metadata quorum syncs before it acknowledges, so only a disk that lied or was wiped excuses it.

use retrial_history::{ElectionKind, EventId, Loss as Stop};
use retrial_plan::Cause;
use retrial_types::{Offset, SortedMap};

use super::invariant::{Breach, Invariant, Seen};
use super::partition::Partition;
use crate::{Evidence, Violation, verdict::at};

/// The loss of records by a replica: its cause and event.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct Loss {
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

    /// Returns the loss that explains missing committed records, and whether it excuses the breach.
    fn loss(&self, machines: &Machines<'_>) -> Option<(Loss, bool)> {
        if let Some(excuse) = self.excuse {
            return Some((excuse, true));
        }
        let unclean = self.elections.values().rev().find(|(how, _)| *how == ElectionKind::Unclean);
        if let Some((_, event)) = unclean
            && !self.is_metadata()
        {
            return Some((Loss { cause: Cause::UncleanElection, event: *event }, true));
        }
        self.loss_of_disks(machines)
    }

    /// Returns why a replica does not catch up. An unclean election makes logs differ, but keeps no follower from fetching.
    fn why_behind(&self, machines: &Machines<'_>) -> Option<(Loss, bool)> {
        let damage = self.damaged.map(|event| Loss { cause: Cause::DamagedLog, event });
        let excuse = self.excuse.filter(|loss| loss.cause != Cause::UncleanElection);
        excuse.or(damage).map(|loss| (loss, true)).or_else(|| self.loss_of_disks(machines))
    }

    fn loss_of_disks(&self, machines: &Machines<'_>) -> Option<(Loss, bool)> {
        let impaired = self.impaired(machines);
        let own = self.takeovers.last().and_then(|takeover| takeover.loss);
        let loss = own.or_else(|| impaired.first().copied())?;
        Some((loss, self.excuses(&impaired)))
    }

    fn excuses(&self, impaired: &[Loss]) -> bool {
        if self.is_metadata() {
            return impaired.iter().any(|loss| loss.cause != Cause::UnflushedPowerLoss);
        }
        impaired.len() as u32 >= self.min_insync_replicas
    }

    pub(super) fn blame(&mut self, seen: Seen, machines: &Machines<'_>) -> Breach {
        let Seen { invariant, what, offsets, mut why, divergence, node } = seen;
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
            | Invariant::HighWatermarkRises => None,
            Invariant::NoGap => {
                node.and_then(|node| Some((machines.get(&*node)?.loss().or(self.excuse)?, true)))
            }
            Invariant::Heals if divergence.is_none() => self.why_behind(machines),
            Invariant::CommittedStays
            | Invariant::ReplicasAgree
            | Invariant::HighWatermarkWithinIsr
            | Invariant::Heals => self.loss(machines),
        };
        let (cause, excused) = match loss {
            Some((loss, excused)) => {
                if excused {
                    self.excuse = Some(loss);
                }
                let says = match loss.cause {
                    Cause::UncleanElection => "a replica that may lack records was elected",
                    Cause::LyingDisk => "a disk began to say it had synced when it had not",
                    Cause::DamagedLog => "bytes of the log were damaged",
                    Cause::WipedDisk => "a disk was wiped",
                    _ => "power was lost",
                };
                why.push(Evidence::new(loss.event, says));
                (loss.cause, excused)
            }
            None if invariant == Invariant::CommittedStays => {
                (Cause::TruncatedAfterElection, false)
            }
            None => (Cause::Unexplained, false),
        };
        why.sort_by_key(|evidence| evidence.event);
        let records = offsets.map_or(Vec::new(), |(first, last)| {
            (first.0..=last.0).map(|offset| at(self.id, Offset(offset))).collect()
        });
        let anomaly = invariant.anomaly().into();
        let violation = Violation { anomaly, what, records, cause, why };
        Breach { invariant, partition: self.id.clone(), violation, excused }
    }
}
