//! The options of a check, and what it keeps of each trial.

use std::sync::Arc;

use retrial_hunt::{Find, Shard};
use retrial_plan::{OutputLevel, Plan};
use retrial_report::Notices;
use retrial_types::SortedMap;

use crate::claims::{Claim, Judgement, Semantics};
use crate::faults::Injection;
use crate::points::Point;

/// What a check requires, and how much it tries.
#[derive(Clone, Debug)]
pub struct Options {
    /// What is required in addition to [`Semantics::AtLeastOnce`] and the plan's own expectations.
    pub required: Vec<Semantics>,
    /// Further entries for the `outputs` of each group.
    pub outputs: Vec<(String, OutputLevel)>,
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

/// The faults of one trial: none, one or two.
pub(crate) type Attempt = Vec<Injection>;

/// What is kept of one trial.
pub(crate) struct Tried {
    pub attempt: Attempt,
    pub plan: Arc<Plan>,
    /// One for each claim.
    pub judgements: Vec<Judgement>,
    /// False if a fault could not be injected, for example because no broker had its role.
    pub has_fired: bool,
    /// Set if the trial ended with a bug in the simulation.
    pub bug: Option<Find>,
    pub notices: Notices,
    pub remarks: Remarks,
    /// The points for a second fault, each with its rank; the lowest is tried first.
    pub next: Vec<(u8, Point)>,
}

impl Tried {
    /// True if it violated a required claim.
    pub(crate) fn fails(&self, claims: &[Claim]) -> bool {
        let mut results = claims.iter().zip(&self.judgements);
        results.any(|(claim, it)| claim.is_required && matches!(it, Judgement::Violated(_)))
    }
}

/// Why an output has no verdict. Of several for one output, the last counts.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Remark {
    BestEffort(&'static str),
    NotJudged(String),
    Diverted,
}

/// By the program's name and the output's.
pub(crate) type Remarks = SortedMap<(String, String), Remark>;
