//! Names the faults under which a guarantee held, because a verdict alone says less than it seems to.
//!
//! The faults are read from the history, not from the plan, because a step may find its machine already down.

use std::fmt;

use retrial_history::FaultKind;
use retrial_model::Model;
use retrial_types::SortedSet;

/// The kinds of fault that occurred in a run.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct FaultModel(SortedSet<FaultKind>);

impl FaultModel {
    pub fn of(model: &Model<'_>) -> Self {
        let mut kinds: SortedSet<FaultKind> =
            model.injected.iter().map(|(_, kind)| *kind).collect();
        if model.history.setup.loses_packets {
            kinds.insert(FaultKind::LosePackets);
        }
        FaultModel(kinds)
    }

    pub fn kinds(&self) -> impl Iterator<Item = FaultKind> + '_ {
        self.0.iter().copied()
    }
}

impl fmt::Display for FaultModel {
    /// Writes `without faults` or `under severed links, broker crashes`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.0.is_empty() {
            return f.write_str("without faults");
        }
        let kinds: Vec<String> = self.kinds().map(|kind| kind.to_string()).collect();
        write!(f, "under {}", kinds.join(", "))
    }
}
