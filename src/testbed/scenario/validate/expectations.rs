//! Checks the expectations of a plan.

use retrial_plan::{Expectation, ExpectedVerdict, FactKind, Plan, StateExpectation, Subject};

use super::{cursor::Cursor, programs, references::References};
use crate::glossary::{ERRORS, PROGRAM_ERRORS, did_you_mean};
use crate::problem::{Findings, Place};

/// The subjects that a fact accepts.
enum Known {
    Of(&'static [Subject]),
    /// A group and a partition: `billing orders-0`.
    GroupInPartition,
    /// One of these, or a group and a partition.
    OfOrInPartition(&'static [Subject]),
}

fn known(fact: FactKind) -> Known {
    use FactKind::*;
    use Subject::{Broker, Group, Member, Partition, Producer, Reader, Topic};
    match fact {
        Partitions => Known::Of(&[Topic]),
        LogStart | LogEnd => Known::Of(&[Partition]),
        Committed | Lag | Owner => Known::GroupInPartition,
        Owned => Known::Of(&[Member]),
        Generation | Rebalances | IdleMembers => Known::Of(&[Group]),
        Error => Known::Of(&[Producer, Group, Member, Reader]),
        Records => Known::Of(&[Topic, Partition]),
        Acked | Retries => Known::Of(&[Producer, Group, Member]),
        Delivered | Processed | SentToFollower => Known::Of(&[Group, Member, Reader]),
        LongestStall => Known::OfOrInPartition(&[Group, Member, Reader]),
        Unowned | Overlap | Moves => Known::OfOrInPartition(&[Group]),
        Batches | Deduplicated => Known::Of(&[Topic, Partition]),
        Leader | Epoch | Isr | Hw => Known::Of(&[Partition]),
        Elections => Known::Of(&[Topic, Partition]),
        Leads | Replicas => Known::Of(&[Broker]),
    }
}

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
                self.references.check(of, at.value("of"), guarantee.subjects(), found);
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
                match known(*fact) {
                    Known::OfOrInPartition(_) if of.contains(' ') => {
                        self.pair(of, at.value("of"), found)
                    }
                    Known::Of(allowed) | Known::OfOrInPartition(allowed) => {
                        self.references.check(of, at.value("of"), allowed, found);
                    }
                    Known::GroupInPartition => self.pair(of, at.value("of"), found),
                }
                let names = self.references.names;
                if matches!(fact, FactKind::Acked | FactKind::Retries)
                    && matches!(names.subject(of), Some(Subject::Group | Subject::Member))
                    && !names.produces(of)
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
                self.references.check(of, place, &[Subject::Server, Subject::Topic], found);
                if self.plan.run.real_time {
                    found.add(at.entry("command"), "a `command` runs only in virtual time");
                }
            }
            (None, None) if self.plan.servers.contains_key(of) => {
                found.add(at.header, "the state of a server needs a `query` or a `command`");
            }
            (None, None) => _ = self.references.check(of, place, &[Subject::Topic], found),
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
        let machines = [Subject::Member, Subject::Producer, Subject::Server];
        let has_kind = self.plan.servers.get(of).is_some_and(|it| it.kind.is_some());
        if self.references.check(of, at.value("of"), &machines, found).is_some()
            && (has_kind || !self.plan.runs_program(of))
        {
            found.add(at.entry("in"), format!("`{of}` has no `program`, and so no SQLite file"));
        }
        let places = [at.value("in"), at.value("query")];
        programs::sqlite(file.as_deref().unwrap_or_default(), query, self.plan, places, found);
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
