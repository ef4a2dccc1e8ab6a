//! Why a check could test nothing.

use retrial_history::Breach;
use retrial_plan::{Level, Plan};
use retrial_scenario::toml_key;
use retrial_search::{Find, Shard};

/// The programs cannot be judged even without faults, or the options leave nothing to try. The message has the remedy.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "the messages describe the variants")]
pub enum CheckError {
    #[error("{0}")]
    Unfinished(Box<Find>),
    #[error(
        "the {0} never completed an exchange, even without faults, so the work that needs it was not done\n  = help: \
         supply it in a scenario (`retrial explain servers`), or pass --expect '{0}=best-effort' if it does not matter"
    )]
    SilentPeer(String),
    #[error("{of} cannot be judged, even without faults: {reason}")]
    Unjudged { of: String, reason: String },
    #[error(
        "there is nothing to check: no producer sends a record, and no group shows its work on one. Give the \
         group's topic a producer, and do not make all outputs best effort"
    )]
    NoWork,
    #[error(
        "--expect {pattern}={level} needs a group of real programs or a caller that has a contract"
    )]
    NoContract { pattern: String, level: Level },
    #[error("{of} {breach}")]
    Breach { of: String, breach: Breach },
    #[error("none of the selected faults has a target in this program")]
    NoTarget,
    #[error("shard {shard} has none of the {faults} faults: use fewer shards")]
    EmptyShard { shard: Shard, faults: usize },
}

impl CheckError {
    /// Returns the error for a group or a caller whose verdict is unknown for this reason.
    pub(crate) fn unjudged(plan: &Plan, of: &str, reason: &str) -> Self {
        let effects = plan.groups.get(of).map(|group| &group.effect);
        let effects = effects.or(plan.callers.get(of).map(|caller| &caller.effect));
        let mut reason = reason.to_owned();
        if plan.has_contract(of) && effects.is_some_and(|effects| !effects.is_empty()) {
            reason += &format!(
                "\n  = help: to judge nothing but its `effect`, add contract.{}.waive.\"*\" = \"your reason\"",
                toml_key(of)
            );
        }
        CheckError::Unjudged { of: of.to_owned(), reason }
    }
}
