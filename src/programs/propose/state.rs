//! Tells a program's state from its work.
//!
//! State is what a program writes in order to read it back. But ledgers and totals are read back too, and are work all the same.
//! So an output is never state if it has the id of a record, or if it is the program's only one. It is state if it has only offsets,
//! if hardly any record changes it, or if it cannot be compared. Whatever records change in it is a question.

use std::{collections::BTreeSet, sync::Arc};

use indexmap::IndexMap;
use retrial_attribution::SerialRun;
use retrial_plan::{ContractPlan, Untested, matches_pattern};

use super::hints::{
    embedded_database, has_ids, has_only_offsets, has_snapshots, is_changelog, is_file,
    of_destination,
};

const MAY_HOLD_WORK: &str = "this state is not compared, and may hold more than offsets, such as a total. A wrong value in it shows only \
                             if it reaches another output. Write each result that matters to an output too";

/// True if the program has an output that is no state.
pub(super) fn has_work(runs: &[SerialRun; 2]) -> bool {
    let run = &runs[0];
    run.destinations().into_iter().any(|name| {
        of_destination(runs, name).is_none()
            && run.unreadable(name).is_none()
            && run.ledger.writes_to(name).any(|write| write.during.is_some())
            && !(may_be_state(run, name) && embedded_database(name).is_none())
    })
}

/// True if the program reads an output back or has it on its own disk, and it has no id of a record.
pub(super) fn may_be_state(run: &SerialRun, name: &Arc<str>) -> bool {
    let is_kept =
        run.read_back.contains(name) || is_file(run, name) || embedded_database(name).is_some();
    is_kept && !is_changelog(name) && !has_ids(run, name)
}

/// True if such an output is state, whether or not it could be compared. So are all tables of a database of snapshots.
pub(super) fn is_evident(runs: &[SerialRun; 2], name: &Arc<str>) -> bool {
    let run = &runs[0];
    let Some(database) = embedded_database(name) else {
        return has_only_offsets(run, name)
            || (run.read_back.contains(name) && runs.iter().all(|run| is_quiet(run, name)));
    };
    let mut tables = run.destinations();
    tables.retain(|table| embedded_database(table) == Some(database));
    tables.iter().any(|it| has_snapshots(run, it)) && !tables.iter().any(|it| has_ids(run, it))
}

/// Lists an output as state, and asks about its content if records change that.
pub(super) fn add(contract: &mut ContractPlan, run: &SerialRun, name: &str) {
    contract.state.push(name.to_owned());
    if run.ledger.writes_to(name).any(|write| write.during.is_some()) {
        ask(contract, name);
    }
}

pub(super) fn ask(contract: &mut ContractPlan, name: &str) {
    let content = Untested::State(name).to_string();
    if contract.waiver(&content).is_none() {
        contract.untested.insert(content, MAY_HOLD_WORK.into());
    }
}

/// Replaces each file of the state with the outermost directory in which no record leaves anything else, and each table with
/// its database. A fault leaves drafts and further kinds of file there.
pub(super) fn widen(contract: &mut ContractPlan, runs: &[SerialRun; 2]) {
    let run = &runs[0];
    let others = run.destinations().into_iter().filter(|name| {
        contract.state_pattern(name).is_none()
            && of_destination(runs, name).is_none()
            && (has_ids(run, name) || !is_quiet(run, name))
    });
    let others = Vec::from_iter(others);
    let widened = contract.state.iter().map(|name| {
        if let Some(path) = embedded_database(name) {
            return format!("table * in {path}");
        }
        let directory =
            directories(name).find(|it| others.iter().all(|other| !other.starts_with(it)));
        directory.map_or(name.clone(), |directory| format!("{directory}*"))
    });
    contract.state = BTreeSet::from_iter(widened).into_iter().collect();
    let state = &contract.state;
    let is_work = |name: &str| state.iter().all(|pattern| !matches_pattern(pattern, name));
    let keep_work = |table: &mut IndexMap<String, _>| table.retain(|name, _| is_work(name));
    keep_work(&mut contract.background);
    keep_work(&mut contract.at_start);
    contract.untested.retain(|name, _| is_work(name));
}

/// Returns the directories of a file that a program may have for itself, the outermost first. `/tmp` and the like are shared with
/// everything else.
fn directories(name: &str) -> impl Iterator<Item = &str> {
    let all = name.match_indices('/').map(|(at, _)| &name[..=at]);
    all.filter(|_| name.starts_with("file ")).skip(if name.starts_with("file /") { 2 } else { 0 })
}

/// True if an output has no id of a record, and the second half of the input leaves it as it is.
fn is_quiet(run: &SerialRun, name: &str) -> bool {
    let half = Some(run.ledger.inputs.len() / 2);
    !has_ids(run, name) && run.ledger.writes_to(name).all(|write| write.during < half)
}
