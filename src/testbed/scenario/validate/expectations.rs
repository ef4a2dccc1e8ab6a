//! Checks the expectations of a plan.

use retrial_plan::{
    Expectation, ExpectedVerdict, FactKind, Guarantee, Plan, Reference, StateExpectation, Subject,
};

use super::{cursor::Cursor, programs, references::References};
use crate::glossary::{ERRORS, PROGRAM_ERRORS, did_you_mean};
use crate::problem::{Findings, Place};

pub(super) struct Expectations<'n> {
    pub references: References<'n>,
    pub plan: &'n Plan,
}

impl Expectations<'_> {
    pub(super) fn all(&self, all: &[Expectation], cursors: Vec<Cursor<'_>>, found: &mut Findings) {
        for (expectation, at) in all.iter().zip(cursors) {
            self.one(expectation, at.only(), found);
        }
    }

    fn one(&self, expectation: &Expectation, at: Cursor<'_>, found: &mut Findings) {
        match expectation {
            Expectation::Guarantee { guarantee, of, verdict, records, .. } => {
                self.references.resolve(of, at.value("of"), guarantee.subjects(), found);
                use Guarantee::{
                    EffectAtLeastOnce, EffectAtMostOnce, EffectExactlyOnce, EffectsInKeyOrder,
                };
                if at.is_explicit("output")
                    && !matches!(
                        guarantee,
                        EffectAtLeastOnce
                            | EffectAtMostOnce
                            | EffectExactlyOnce
                            | EffectsInKeyOrder
                    )
                {
                    found
                        .add(
                            at.entry("output"),
                            format!("`{guarantee}` is not about single outputs"),
                        )
                        .help("use a guarantee on effects, such as `effect-at-least-once`");
                }
                if *verdict == ExpectedVerdict::Holds {
                    only_of_violations(at, found);
                } else if at.is_explicit("except") {
                    let message = "`except` applies only to a guarantee that is expected to hold";
                    found
                        .add(at.entry("except"), message)
                        .help("name the violation's `cause` instead");
                }
                let records = records.as_deref().unwrap_or_default();
                self.references.records(records, at.value("records"), found);
            }
            Expectation::Fact { fact, of, name, after, .. } => {
                if fact.applies_to_pairs() && (of.contains(' ') || fact.subjects().is_empty()) {
                    self.pair(of, at.value("of"), found);
                } else if self
                    .references
                    .resolve(of, at.value("of"), fact.subjects(), found)
                    .is_some()
                    && matches!(fact, FactKind::Acked | FactKind::Retries)
                    && !self.references.names.produces(Reference::parse(of).name)
                {
                    let message = format!("`{fact}` counts sends, but `{of}` has no producer");
                    found.add(at.value("of"), message);
                }
                error_name(*fact, name.as_deref(), at, found);
                match after {
                    Some(step) => self.references.step(step, at.value("after"), found),
                    None if at.is_explicit("wait") => {
                        let message = "`wait` requires `after`";
                        found.add(at.entry("wait"), message).help("add `after` with the step's id");
                    }
                    None => {}
                }
            }
            Expectation::State(state) => self.state(state, at, found),
        }
    }

    fn state(&self, state: &StateExpectation, at: Cursor<'_>, found: &mut Findings) {
        let StateExpectation { of, query, command, result, same_as_without_faults, .. } = state;
        let place = at.value("of");
        match (query, command) {
            (Some(_), Some(_)) => {
                found.add(at.entry("command"), "write a `query` or a `command`, not both");
            }
            (Some(query), None) if state.file.is_some() => self.file(state, query, at, found),
            (None, _) if state.file.is_some() => {
                found.add(
                    at.entry("in"),
                    "`in` names the SQLite file of a `query`, and there is none",
                );
            }
            (Some(_), None) => programs::database(of, self.plan, self.references, place, found),
            (None, Some(command)) => {
                programs::command_at("command", command, at, found);
                self.references.resolve(of, place, state.subjects(), found);
            }
            (None, None) if self.references.names.kinds(of) == [Subject::Server] => {
                found.add(at.header, "the state of a server needs a `query` or a `command`");
            }
            (None, None) => _ = self.references.check(of, place, state.subjects(), found),
        }
        if result.is_some() == *same_as_without_faults {
            let message = "a final state needs either `result` or `same-as-without-faults = true`";
            found.add(at.header, message);
        }
        if !self.plan.run.heal {
            found
                .add(at.header, "a final state is read only after the trial has healed")
                .help("remove `heal = false` from [run]");
        }
    }

    /// Checks the final state of an SQLite file.
    fn file(&self, state: &StateExpectation, query: &str, at: Cursor<'_>, found: &mut Findings) {
        let StateExpectation { of, file, .. } = state;
        let has_kind = self.plan.servers.get(of).is_some_and(|it| it.kind.is_some());
        if self.references.check(of, at.value("of"), state.subjects(), found).is_some()
            && (has_kind || !self.plan.runs_program(of))
        {
            found.add(at.entry("in"), format!("`{of}` has no `program`, and so no SQLite file"));
        }
        let places = [at.value("in"), at.value("query")];
        programs::sqlite(file.as_deref().unwrap_or_default(), query, places, found);
    }

    /// Checks a group and a partition: `billing orders-0`.
    fn pair(&self, of: &str, place: Place, found: &mut Findings) {
        let Some((group, partition)) = of.split_once(' ') else {
            let message = format!("`{of}` is not a group and a partition");
            found.add(place, message).help("write it like of = \"billing orders-0\"");
            return;
        };
        self.references.check(group, place, &[Subject::Group], found);
        self.references.check(partition, place, &[Subject::Partition], found);
    }
}

/// Reports keys that are valid only when a violation is expected.
fn only_of_violations(at: Cursor<'_>, found: &mut Findings) {
    for key in ["records", "count", "cause"].into_iter().filter(|key| at.is_explicit(key)) {
        let message =
            format!("`{key}` describes a violation, but this guarantee is expected to hold");
        found.add(at.entry(key), message);
    }
}

fn error_name(fact: FactKind, name: Option<&str>, at: Cursor<'_>, found: &mut Findings) {
    let place = at.value("name");
    match (fact, name) {
        (FactKind::Error, None) => {
            found.add(at.header, "[[expect]] needs `name`");
        }
        (FactKind::Error | FactKind::Retries, Some("ConfigException")) => {
            let message = "an invalid configuration is reported when the file is loaded";
            found.add(place, message).label("this error never occurs in a run");
        }
        (FactKind::Error | FactKind::Retries, Some(name)) => {
            let known = ERRORS.iter().chain(PROGRAM_ERRORS).map(|error| error.name);
            if !known.clone().any(|known| known == name) {
                let problem = found.add(place, format!("no client reports `{name}`"));
                problem.help = did_you_mean(name, known);
            }
        }
        (_, Some(_)) => {
            found.add(at.entry("name"), format!("`{fact}` does not take a `name`"));
        }
        (_, None) => {}
    }
}
