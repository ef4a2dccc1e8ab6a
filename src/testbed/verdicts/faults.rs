//! Counts the faults under which a guarantee held. Without them, "holds" would suggest more than was tested.
//!
//! The faults are read from the history, not from the plan, because a step may find its machine already down.

use std::fmt;

use retrial_history::{EventId, FaultKind};
use retrial_model::{Exposure, Model};
use retrial_plan::Guarantee;
use retrial_types::SortedMap;

/// The faults that a guarantee survived.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct FaultModel {
    /// The number of each kind; 0 for one that lasted for the whole trial. A network fault counts once, however many
    /// links it affects. Other faults count once for each machine.
    pub survived: SortedMap<FaultKind, u64>,
    /// The number of faults that found no work to harm, and so tested nothing.
    pub missed: u64,
}

impl FaultModel {
    /// Counts the faults that could have harmed the work which the guarantee covers, and the others.
    pub(crate) fn of(model: &Model<'_>, guarantee: Guarantee, of: &str) -> Self {
        let mut faults = FaultModel::default();
        if model.history.setup.loses_packets {
            faults.survived.insert(FaultKind::LosePackets, 0);
        }
        if model.injected.is_empty() {
            return faults;
        }
        let exposure = Exposure::of(model, guarantee, of);
        // The events of one fault on several links are consecutive, and have the same step and time.
        let injection = |&(event, kind): &(EventId, FaultKind)| {
            let event = model.history.event(event);
            (kind, event.cause, event.at)
        };
        let all = model
            .injected
            .chunk_by(|one, next| one.1.is_on_links() && injection(one) == injection(next));
        for events in all {
            let (_, kind) = events[0];
            match events
                .iter()
                .any(|(event, _)| exposure.is_hit_by(model.history.event(*event), kind))
            {
                true => *faults.survived.entry(kind).or_default() += 1,
                false => faults.missed += 1,
            }
        }
        faults
    }
}

impl fmt::Display for FaultModel {
    /// Writes `without faults`, or `under 2 network partitions, 1 broker crash; 1 fault missed the work`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kinds = self.survived.iter().map(|(kind, count)| match count {
            0 => kind.to_string(),
            1 => format!("1 {}", kind.singular()),
            _ => format!("{count} {kind}"),
        });
        match self.survived.is_empty() {
            true => f.write_str("without faults")?,
            false => write!(f, "under {}", kinds.collect::<Vec<_>>().join(", "))?,
        }
        match self.missed {
            0 => Ok(()),
            1 => f.write_str("; 1 fault missed the work"),
            missed => write!(f, "; {missed} faults missed the work"),
        }
    }
}
