//! What a contract and its serial run leave untested. No check passes until that is removed or waived.

use super::{Destination, Spec};
use std::collections::{BTreeMap, BTreeSet};

use retrial_history::{Change, ContractSetup, Medium, Question, Treatment};
use retrial_plan::{ComparedBy, Plan, Untested, matches_pattern};

use crate::judge::{ids::InputIndex, serial::SerialRun};

impl Spec {
    /// Returns what the contract leaves untested, and does not waive.
    pub(super) fn untested(
        &self,
        plan: &Plan,
        name: &str,
        setup: &ContractSetup,
        run: &SerialRun,
    ) -> Vec<Question> {
        let mut all: BTreeMap<String, String> =
            setup.contract.untested.clone().into_iter().collect();
        let has_work = |sample: &String| {
            let mut templates =
                self.destinations.values().flat_map(|destination| &destination.templates);
            self.owed_by_all().next().is_some()
                || templates.any(|template| template.sample.as_ref().is_none_or(|it| it == sample))
        };
        // What a reply or a later part of a story causes is owed by the record whose id it has.
        let compared = run
            .ledger
            .writes
            .iter()
            .filter(|write| self.destinations.contains_key(&write.output.destination));
        let replies = compared.filter_map(|write| {
            write.during.filter(|work| {
                let follows =
                    |named: InputIndex| run.classes[*work].follows(&run.classes[named], plan);
                run.ledger.is_reply(*work)
                    || (plan.has_followers() && run.causes(write).into_iter().any(follows))
            })
        });
        let indirect = BTreeSet::from_iter(
            replies.chain(run.merged.iter().copied()).map(|work| &run.samples[work]),
        );
        for (input, sample) in run.ledger.inputs.iter().zip(&run.samples).rev() {
            if !has_work(sample) && !indirect.contains(sample) {
                let why = format!("it causes nothing that is compared (`{}`)", input.content);
                all.insert(Untested::Sample(sample).to_string(), why);
            }
        }
        for Destination { name, .. } in
            self.required().filter(|destination| destination.is_unchanged)
        {
            all.insert(Untested::Unchanged(name).to_string(), describe_unchanged(name));
        }
        let unguarded = self.required().filter(|it| !it.writes_last || it.entries.is_some());
        for Destination { name, .. } in unguarded.filter(|it| run.overwrites_other(&it.name)) {
            let why = "it overwrites entries of another service there, and a late write of that one would not show";
            all.insert(Untested::Writers(name).to_string(), why.into());
        }
        for destination @ Destination { name, .. } in
            self.destinations.values().chain(self.uncaused.values())
        {
            if self.hides_leftovers(destination, run) {
                let why = "an entry that it must remove again looks like those of its start or its timer, so a leftover would not show";
                all.insert(Untested::Unexpected(name).to_string(), why.into());
            }
            if destination.is_counted() && setup.contract.comparison_of(name) == ComparedBy::Each {
                let why = "some of its outputs have no id, and the contract names no comparison for those. Run `retrial check --write`";
                all.insert(format!("the number of outputs at {name}"), why.into());
            }
        }
        for (name, send) in run.aborted.iter().filter(|it| setup.contract.waiver(it.0).is_none()) {
            let why = format!(
                "even without faults, it aborts `{}`. That is lost, unless it is sent again",
                send.content
            );
            all.insert(Untested::Aborted(name).to_string(), why);
        }
        for (what, _) in run.updates.iter().filter(|(_, has_changed)| !**has_changed) {
            let why = "it changes nothing even without faults, so its loss would not show. Create what it should change, with \
                       `retrial check --migrations` or with an earlier sample";
            all.insert(Untested::Update(what).to_string(), why.into());
        }
        let uncompared = run.uncompared(plan, name, &setup.contract);
        all.extend(uncompared.map(|(what, why)| (what.to_string(), why.into())));
        all.retain(|what, _| {
            setup.contract.waiver(what).is_none() && setup.select(Some(what)).next().is_none()
        });
        all.into_iter().map(|(what, why)| Question::untested(name, what, &why)).collect()
    }

    /// True if a run removes an entry that the contract would let stay as a timer's.
    pub(super) fn hides_leftovers(&self, destination: &Destination, run: &SerialRun) -> bool {
        let ledger = &run.ledger;
        let is_removal =
            |next: usize| matches!(ledger.writes[next].output.change, Change::Delete(_));
        self.removals.contains_key(&destination.name)
            && ledger.writes_to(&destination.name).any(|write| {
                let items = || write.items(&ledger.ids, &destination.layout);
                write.is_lasting()
                    && write.output.medium != Medium::Draft
                    && write.next.is_some_and(is_removal)
                    && items()
                        .iter()
                        .any(|item| item.named.is_empty() && destination.is_background(item))
            })
    }

    /// Returns why nothing can be judged.
    pub(super) fn problem(&self, setup: &ContractSetup, run: &SerialRun) -> Option<String> {
        let names: Vec<&str> = setup.outputs.iter().map(|output| &*output.name).collect();
        let list = if names.is_empty() { "nothing".to_owned() } else { names.join(", ") };
        let is_unknown =
            |pattern: &&String| !names.iter().any(|name| matches_pattern(pattern, name));
        if let Some(pattern) = setup.contract.require.keys().find(is_unknown) {
            return Some(format!("it has no output `{pattern}`. It writes to {list}"));
        } else if self.required().any(|destination| !destination.is_unchanged)
            || self.owed_by_all().next().is_some()
        {
            return None;
        } else if let Some(unchanged) = self.required().next() {
            return Some(describe_unchanged(&unchanged.name));
        }
        let unjudged = setup.outputs.iter().find_map(|output| match &output.treatment {
            Treatment::NotJudged(why) => Some((&output.name, why)),
            _ => None,
        });
        if let Some((name, why)) = unjudged {
            return Some(format!("it writes to {name}, which cannot be judged: {why}"));
        }
        let lines = run.ledger.writes.iter().filter(|write| write.during == Some(1));
        let lines = lines.filter(|write| write.output.medium == Medium::Printed).take(4);
        let lines: String =
            lines.map(|line| format!(" It prints `{}`.", line.output.content)).collect();
        Some(format!(
            "no record causes an output that is judged (it writes to {list}), so it may have rejected them all.{lines} Give \
             it records that it accepts (`value`, or `retrial check --records`), or say what shows its work (`effect` or \
             `require`, or `retrial check --line`). If it writes only full batches, configure a batch size of 1"
        ))
    }
}

fn describe_unchanged(name: &str) -> String {
    format!(
        "nearly all records leave the entries of {name} as they were, apart from masked values, so a lost write would not show. If records should \
         change them, pass samples that do"
    )
}
