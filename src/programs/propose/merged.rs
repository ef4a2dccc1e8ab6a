//! Finds the topics whose updates a stream processor merges.

use std::collections::BTreeSet;

use indexmap::IndexMap;
use retrial_history::Change;
use retrial_plan::{ContractPlan, Untested};

use super::hints::is_changelog;
use retrial_attribution::judge::{ledger::identity, serial::SerialRun};

/// Sets [`ContractPlan::merged`]: the compacted changelogs of a program and, if it has one, each topic that gets the same keys
/// but another number of records at another pace. Such a topic is a question, unless it has the updates of a store.
pub(super) fn add<'r>(
    contract: &mut ContractPlan,
    runs: &'r [SerialRun; 2],
    backlog: impl FnOnce() -> &'r SerialRun,
) {
    let records = runs[0]
        .ledger
        .writes
        .iter()
        .map(|write| &write.output)
        .filter(|output| output.record.is_some());
    let stores = records
        .clone()
        .filter(|output| is_changelog(&output.destination) && output.change != Change::Append);
    let mut merged: IndexMap<_, _> =
        stores.map(|output| (output.destination.to_string(), Vec::new())).collect();
    let others: BTreeSet<_> = records
        .map(|output| &*output.destination)
        .filter(|name| !merged.contains_key(*name))
        .collect();
    if !merged.is_empty() && !others.is_empty() {
        let runs = [&runs[0], &runs[1], backlog()];
        let stores = Vec::from_iter(merged.keys().cloned());
        for name in others {
            let Some(fields) = identifying(runs, name) else { continue };
            merged.insert(name.to_owned(), fields);
            if !stores.iter().any(|store| runs.iter().all(|run| mirrors(run, name, store))) {
                let why = "serial runs have different numbers of them, so only the last of each key is compared. Unless a cache \
                           merges them, the program loses work";
                contract.untested.insert(Untested::Intermediate(name).to_string(), why.into());
            }
        }
    }
    merged.sort_keys();
    contract.merged = merged;
}

/// True if a topic has one record for each update in a changelog, and none with the id of an input. All that it can lack is
/// then an intermediate value of the store, which the last one includes.
fn mirrors(run: &SerialRun, topic: &str, changelog: &str) -> bool {
    let updates = run
        .ledger
        .writes_to(changelog)
        .filter(|write| matches!(write.output.change, Change::Set(_)));
    run.ledger.writes_to(topic).count() == updates.count()
        && run
            .ledger
            .writes_to(topic)
            .all(|write| run.ledger.named_in(&write.output.content).is_empty())
}

/// Adds the headers of a changelog to its mask. They have the offsets that the program had reached at a flush.
pub(super) fn mask(contract: &ContractPlan, output: &str, mut mask: Vec<String>) -> Vec<String> {
    let headers = "headers.*".to_owned();
    if contract.merged.contains_key(output) && is_changelog(output) && !mask.contains(&headers) {
        mask.push(headers);
    }
    mask
}

/// Returns the fields that divide the records of a topic into the most entries that all runs have; `None` if none is merged.
fn identifying(runs: [&SerialRun; 3], topic: &str) -> Option<Vec<String>> {
    let contents = runs
        .map(|run| Vec::from_iter(run.ledger.writes_to(topic).map(|write| &write.output.content)));
    let entries = |names: &[String]| {
        let [first, second, third]: [Option<BTreeSet<_>>; 3] = contents
            .each_ref()
            .map(|all| all.iter().map(|content| identity(content, names)).collect());
        (first == second && first == third).then_some(first?.len())
    };
    let (mut names, mut most) = (Vec::new(), entries(&[])?);
    for field in &contents[0].first()?.fields {
        names.push(field.name.to_string());
        match entries(&names) {
            Some(more) if more > most => most = more,
            _ => _ = names.pop(),
        }
    }
    contents.iter().any(|all| all.len() != contents[0].len()).then_some(names)
}
