//! The options of a check.

use retrial_plan::Level;
use retrial_scenario::Acceptance;
use retrial_search::Shard;

use crate::{claims::Semantics, space::Fault};

/// What a check requires, and how much it tries.
#[derive(Clone, Debug)]
pub struct Options {
    /// What is required in addition to [`Semantics::AtLeastOnce`] and the plan's own expectations.
    pub required: Vec<Semantics>,
    /// Further entries for `require` in each contract or, with `None`, for `waive`.
    pub outputs: Vec<(String, Option<Level>)>,
    /// The known findings.
    pub accepted: Vec<Acceptance>,
    /// The faults to inject; all if it is empty.
    pub only: Vec<Fault>,
    /// The faults to leave out.
    pub skip: Vec<Fault>,
    /// The most pairs of faults to try.
    pub pairs: usize,
    /// The value of the malformed record. If it is given, the programs must get past it.
    pub malformed: Option<String>,
    /// If true, the search ends with the first finding that fails the check.
    pub fails_fast: bool,
    /// This machine's share of the single faults. Its pairs begin with those.
    pub shard: Shard,
    /// The number of trials that run in parallel.
    pub threads: usize,
}

impl Options {
    pub(crate) fn allows(&self, fault: Fault) -> bool {
        (self.only.is_empty() || self.only.contains(&fault)) && !self.skip.contains(&fault)
    }
}
