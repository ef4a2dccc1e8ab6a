//! Tells a program's state from its work.
//!
//! State is what a program writes in order to read it back. But ledgers and totals are read back too, and are work all the same.
//! So an output is never state if it has the id of a record. Nor is it if it can be compared, unless it has only offsets or
//! hardly any record changes it. And a program's only output is always its work.

use std::{cell::LazyCell, collections::BTreeSet, sync::Arc};

use indexmap::IndexMap;
use retrial_history::Medium;
use retrial_plan::ContractPlan;

use super::hints::{has_ids, has_only_offsets, is_changelog, of_destination};
use crate::judge::{ledger::Write, serial::SerialRun};

/// The outputs that a program reads after a restart. They cost a further run, so they are asked for only if they matter.
pub(super) type AfterRestart<'r> = &'r dyn Fn() -> BTreeSet<Arc<str>>;

/// Finds the state of one program.
pub(super) struct State<'r> {
    runs: &'r [SerialRun; 2],
    after_restart: LazyCell<BTreeSet<Arc<str>>, AfterRestart<'r>>,
    has_work: bool,
}

impl<'r> State<'r> {
    /// `has_effects` is true if the program's work is known, although no output looks like it.
    pub fn new(
        runs: &'r [SerialRun; 2],
        after_restart: AfterRestart<'r>,
        has_effects: bool,
    ) -> Self {
        let run = &runs[0];
        let is_work = |name: &Arc<str>| {
            let may_be_state = is_file(run, name) || run.read_back.contains(name);
            of_destination(runs, name).is_none()
                && run.unreadable(name).is_none()
                && run.ledger.writes_to(name).any(|write| write.during.is_some())
                && (!may_be_state || has_ids(run, name))
        };
        let has_work = has_effects || run.destinations().into_iter().any(is_work);
        State { runs, after_restart: LazyCell::new(after_restart), has_work }
    }

    /// True if an output is state, whether or not it could be compared.
    pub fn is_evident(&self, name: &Arc<str>) -> bool {
        let run = &self.runs[0];
        let is_opaque = is_file(run, name) && run.unreadable(name).is_some();
        // Without a restart, so that a file which only marks a start costs no run.
        let is_quiet =
            || self.runs.iter().all(|run| is_quiet(run, name)) && run.read_back.contains(name);
        (is_opaque || has_only_offsets(run, name) || is_quiet()) && self.is_read_back(name)
    }

    /// True if the program reads an output back that has no ids, and has other work that can show whether it does so correctly.
    pub fn is_read_back(&self, name: &Arc<str>) -> bool {
        let run = &self.runs[0];
        self.has_work
            && !is_changelog(name)
            && !has_ids(run, name)
            && (run.read_back.contains(name)
                || (is_file(run, name) && self.after_restart.contains(name)))
    }

    /// Replaces each file of the state with the outermost directory in which no record leaves anything else. A fault leaves
    /// drafts and further kinds of file there.
    pub fn widen(&self, contract: &mut ContractPlan) {
        let run = &self.runs[0];
        let others = run.destinations().into_iter().filter(|name| {
            contract.state_pattern(name).is_none()
                && of_destination(self.runs, name).is_none()
                && (has_ids(run, name) || !is_quiet(run, name))
        });
        let others = Vec::from_iter(others);
        let widened = contract.state.iter().map(|name| {
            let directories = name.match_indices('/').map(|(at, _)| &name[..=at]);
            // `/tmp` and the like are shared with everything else.
            let mut own = directories.skip(if name.starts_with("file /") { 2 } else { 0 });
            let directory = own.find(|own| others.iter().all(|other| !other.starts_with(own)));
            directory.map_or(name.clone(), |directory| format!("{directory}*"))
        });
        contract.state = BTreeSet::from_iter(widened).into_iter().collect();
        let state = ContractPlan { state: contract.state.clone(), ..ContractPlan::default() };
        let is_work = |name: &str| state.state_pattern(name).is_none();
        let keep_work = |table: &mut IndexMap<String, _>| table.retain(|name, _| is_work(name));
        keep_work(&mut contract.background);
        keep_work(&mut contract.at_start);
        contract.untested.retain(|name, _| is_work(name));
    }
}

fn is_file(run: &SerialRun, name: &str) -> bool {
    run.ledger.writes_to(name).any(|write| write.output.medium == Medium::File)
}

/// True if an output has no id of a record, and the second half of the input leaves it as it is.
fn is_quiet(run: &SerialRun, name: &str) -> bool {
    let is_early = |write: &Write| write.during < Some(run.ledger.inputs.len() / 2);
    !has_ids(run, name) && run.ledger.writes_to(name).all(is_early)
}
