//! Counts the faults under which a guarantee held. Without them, "holds" would suggest more than was tested.
//!
//! The faults are read from the history, not from the plan, because a step may find its machine already down.

use std::fmt;

use retrial_history::{Event, EventId, FaultKind};
use retrial_model::Model;
use retrial_types::SortedMap;

/// The faults that a guarantee survived.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct FaultModel {
    /// The number of each kind; 0 for one that lasted for the whole trial. A network fault counts once, however many
    /// links it affects. Other faults count once for each machine.
    pub survived: SortedMap<FaultKind, u64>,
    /// The number of faults that came after all work was done, and so tested nothing.
    pub too_late: u64,
}

impl FaultModel {
    /// Counts the faults up to `last_work`, or all faults if that is `None`.
    pub(crate) fn of(model: &Model<'_>, last_work: Option<EventId>) -> Self {
        let mut faults = FaultModel::default();
        let mut last = None;
        for (event, kind) in &model.injected {
            // The events of one fault on several links are consecutive, and have the same step and time.
            let Event { cause, at, .. } = model.history.event(*event);
            let injection = (kind, cause, at);
            if last.replace(injection) == Some(injection) && kind.is_on_links() {
                continue;
            }
            match last_work.is_none_or(|last| *event <= last) {
                true => *faults.survived.entry(*kind).or_default() += 1,
                false => faults.too_late += 1,
            }
        }
        if model.history.setup.loses_packets {
            faults.survived.insert(FaultKind::LosePackets, 0);
        }
        faults
    }
}

impl fmt::Display for FaultModel {
    /// Writes `without faults`, or `under 2 network partitions, 1 broker crash; 1 fault came after the work`.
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
        match self.too_late {
            0 => Ok(()),
            1 => f.write_str("; 1 fault came after the work"),
            late => write!(f, "; {late} faults came after the work"),
        }
    }
}
