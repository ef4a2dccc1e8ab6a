//! Reads a history and says which guarantees held, with evidence.
//!
//! A checker shares no code with the system that it judges, and sees nothing but the history. Every checker is linear
//! in the history's length, apart from look-ups, and has failed on a hand-written history. It answers *unknown*, not
//! *holds*, if there was nothing to judge.

mod agreement;
mod causes;
mod commits;
mod coverage;
mod delivery;
mod effects;
mod facts;
mod faults;
mod gaps;
mod handovers;
mod holdings;
mod index;
mod judge;
mod leadership;
mod liveness;
mod order;
mod owners;
mod polls;
mod positions;
mod rebalances;
mod replication;
mod shares;
mod survival;
#[cfg(test)]
mod tests;
mod transactions;
mod trial;
mod verdict;
mod writes;

use retrial_invariants as replicas;
use retrial_model::{
    self as compaction, self as damage, self as incarnations, self as loads, owed,
};

pub use coverage::{CoverageGoal, reached};
pub use index::Index;
pub use judge::{Finding, Judged, Judgement, check, judge, judge_all, survey};
pub use retrial_invariants::{Broken, Invariant};
pub use survival::lost_records;
pub use trial::{Trial, TrialEnd, UnfiredStep};
pub use verdict::{Evidence, Verdict, Violation};
