//! Tells a program's state from its work.
//!
//! State is what a program writes in order to read it back. But ledgers and totals are read back too, and are work all the same.
//! So an output is never state if the id of a record stays in it, or if it is the program's only one. It is state if it can have
//! no work: it has only offsets, or hardly any record changes it. Any other output is compared. If that is not possible, it is
//! state only if there is a way in which the other outputs depend on it. Otherwise nothing would judge it, which is a question.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use indexmap::IndexMap;
use retrial_history::{Field, ProgramEvent};
use retrial_plan::{ContractPlan, Plan, matches_pattern};

use super::hints::{
    embedded_database, has_ids, has_only_offsets, has_snapshots, is_changelog, is_file, is_opaque,
    of_destination,
};
use super::rerun::Rerun;
use crate::judge::{ledger::Write, serial::SerialRun, spec::Spec, template::SERIAL};

/// Finds the state of one program.
pub(super) struct State<'r> {
    runs: &'r [SerialRun; 2],
    /// It costs a further run, so it is made only if it matters.
    rerun: &'r dyn Fn() -> &'r Rerun,
    has_work: bool,
}

impl<'r> State<'r> {
    /// `has_effects` is true if the program's work is known, although no output looks like it.
    pub fn new(
        runs: &'r [SerialRun; 2],
        rerun: &'r dyn Fn() -> &'r Rerun,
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
        State { runs, rerun, has_work }
    }

    /// True if an output is state, whether or not it could be compared.
    pub fn is_evident(&self, name: &Arc<str>) -> bool {
        let run = &self.runs[0];
        // Without a restart, so that a file which only marks a start costs no run.
        let is_quiet = || self.is_quiet(name) && run.read_back.contains(name);
        (has_only_offsets(run, name) || is_quiet()) && self.is_read_back(name)
    }

    /// True if an output that cannot be compared is state. `contract` has the causes of those that can.
    pub fn is_judged_indirectly<'v>(
        &self,
        name: &Arc<str>,
        plan: &Plan,
        contract: &ContractPlan,
        running: &dyn Fn() -> &'v Vec<(String, String)>,
    ) -> bool {
        let run = &self.runs[0];
        if has_ids(run, name) {
            return is_drained(run, name) && self.is_read_back(name);
        }
        // If it has numbers of the records, a running value in another output must show those.
        let is_needed = || match (self.rerun)().varied_files.contains(name) {
            true => running()
                .iter()
                .any(|(output, field)| (self.rerun)().has_varied_field(output, field)),
            false => self.has_position(name, plan) || !running().is_empty(),
        };
        let is_checkpoint = || self.is_only_checkpoint(name) && is_needed();
        let is_bookkeeping = |table: &Arc<str>| {
            self.is_quiet(table)
                || (contract.background.contains_key(&**table)
                    && contract.level_of(table).is_none())
        };
        match embedded_database(name) {
            // A database is read whenever it is opened, so only the lack of any other position shows that it is needed.
            Some(_) => {
                self.has_work
                    && has_snapshots(run, name)
                    && self.siblings(name).all(is_bookkeeping)
                    && self.has_position(name, plan)
                    && is_checkpoint()
            }
            None => {
                self.is_read_back(name)
                    && (!is_file(run, name) || self.is_quiet(name) || is_checkpoint())
            }
        }
    }

    /// Returns the other tables in the embedded database of this one.
    fn siblings(&self, table: &str) -> impl Iterator<Item = &'r Arc<str>> {
        let all = self.runs[0].destinations().into_iter();
        all.filter(move |other| {
            ***other != *table && embedded_database(other) == embedded_database(table)
        })
    }

    /// True unless a file outside of this one's directory may be the checkpoint. Nothing would then show which of them is needed.
    fn is_only_checkpoint(&self, name: &Arc<str>) -> bool {
        let (run, own) = (&self.runs[0], directories(name).next().unwrap_or(name));
        let mut others = run.destinations().into_iter().filter(|other| !other.starts_with(own));
        !others.any(|other| {
            (is_opaque(run, other) || has_only_offsets(run, other) || has_snapshots(run, other))
                && !has_ids(run, other)
                && !self.is_quiet(other)
                && (embedded_database(other).is_some() || self.is_read_back(other))
        })
    }

    /// True if the writer of a file has to know by itself where its input continues. A web service need not, and neither does a
    /// consumer that resumes from the committed offsets of its group.
    fn has_position(&self, name: &str, plan: &Plan) -> bool {
        self.runs[1].ledger.writes_to(name).map(|write| &*write.output.by).all(|machine| {
            !plan.servers.contains_key(machine)
                && !(self.rerun)().read_back.contains(&ProgramEvent::offsets_of(machine))
        })
    }

    fn is_quiet(&self, name: &str) -> bool {
        self.runs.iter().all(|run| is_quiet(run, name))
    }

    /// True if the program reads an output back, and has other work that can show whether it does so correctly.
    fn is_read_back(&self, name: &Arc<str>) -> bool {
        let run = &self.runs[0];
        self.has_work
            && !is_changelog(name)
            && (run.read_back.contains(name)
                || (is_file(run, name) && (self.rerun)().read_back.contains(name)))
    }

    /// Replaces each file of the state with the outermost directory in which no record leaves anything else, and each table with
    /// its database. A fault leaves drafts and further kinds of file there.
    pub fn widen(&self, contract: &mut ContractPlan) {
        let run = &self.runs[0];
        let others = run.destinations().into_iter().filter(|name| {
            contract.state_pattern(name).is_none()
                && of_destination(self.runs, name).is_none()
                && (has_ids(run, name) || !is_quiet(run, name))
        });
        let others = Vec::from_iter(others);
        let widened = contract.state.iter().map(|name| {
            if let Some(path) = embedded_database(name) {
                return format!("table * in {path}");
            }
            let directory =
                directories(name).find(|own| others.iter().all(|other| !other.starts_with(own)));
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
}

/// Returns the outputs and their fields whose values depend on earlier records. `contract` must account for every output.
pub(super) fn running_values(
    plan: &Plan,
    name: &str,
    contract: ContractPlan,
    run: &SerialRun,
) -> Vec<(String, String)> {
    let stateful = Spec::of_identified(plan, name, contract.clone(), run).setup.stateful.clone();
    let mut patterns: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
    for cause in &contract.causes {
        for (field, pattern) in &cause.content {
            patterns.entry((cause.output.clone(), field.clone())).or_default().insert(pattern);
        }
    }
    patterns.retain(|(output, _), all| {
        let has = |placeholder| all.iter().any(|pattern| pattern.contains(placeholder));
        let is_stateful = stateful.iter().any(|own| **own == **output);
        plan.has_followers() || has("{+") || (is_stateful && (all.len() > 1 || has(SERIAL)))
    });
    patterns.into_keys().collect()
}

/// True if each file of an output is like a queue: once the ids of records are gone from it, it is removed, or has the same content
/// as the last time. Anything else that changes in it may be a total.
fn is_drained(run: &SerialRun, name: &str) -> bool {
    let has_id = |field: &Field| !run.ledger.ids.find_in(field).is_empty();
    let (mut files, mut idle) = (BTreeMap::new(), BTreeSet::new());
    for write in run.ledger.writes_to(name) {
        let field =
            |name: &str| write.output.content.fields.iter().find(|field| *field.name == *name);
        let (path, content) =
            (field("path"), field(Field::VALUE).filter(|own| !own.value.is_empty()));
        let is_idle = content.is_none_or(|content| !has_id(content) && !path.is_some_and(has_id));
        files.insert(path.map(|path| &path.value), is_idle);
        idle.extend(content.filter(|_| is_idle && write.during.is_some()).map(|own| &own.value));
    }
    is_opaque(run, name) && idle.len() <= 1 && files.into_values().all(|is_idle| is_idle)
}

/// Returns the directories of a file that a program may have for itself, the outermost first. `/tmp` and the like are shared with
/// everything else.
fn directories(name: &str) -> impl Iterator<Item = &str> {
    let all = name.match_indices('/').map(|(at, _)| &name[..=at]);
    all.filter(|_| name.starts_with("file ")).skip(if name.starts_with("file /") { 2 } else { 0 })
}

/// True if an output has no id of a record, and the second half of the input leaves it as it is.
fn is_quiet(run: &SerialRun, name: &str) -> bool {
    let is_early = |write: &Write| write.during < Some(run.ledger.inputs.len() / 2);
    !has_ids(run, name) && run.ledger.writes_to(name).all(is_early)
}
