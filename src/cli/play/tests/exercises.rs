//! Tries every answer that the page offers, and compares the judge with the task as the exercise words it.
//!
//! The tasks here count the events of a trial by themselves, and use none of the guarantees.

use std::collections::BTreeSet;

use retrial_history::{EventKind, FinalEvent, Outcome, ProgramEvent};
use retrial_plan::EffectKind;
use retrial_report::Report;
use retrial_trial::run_trial;
use retrial_verdicts::Trial;
use serde_json::Value;

use super::{Page, list, single_faults, text};
use crate::exercise::feedback;

/// What became of the orders of `shop`, by their numbers.
#[derive(Default)]
struct Orders {
    all: Vec<u64>,
    acked: Vec<u64>,
    /// At the end, in the order of the log.
    logged: Vec<u64>,
    charged: Vec<u64>,
    rows: Vec<u64>,
    mails: usize,
}

impl Orders {
    fn of(trial: &Trial) -> Self {
        let mut orders = Orders::default();
        orders.all.extend(0..trial.plan.producers["shop"].records);
        for event in &trial.history.events {
            match (&*event.node, &event.kind) {
                (
                    "shop",
                    EventKind::Program(ProgramEvent::SendEnded {
                        record,
                        outcome: Outcome::Ok,
                        offset,
                        ..
                    }),
                ) if offset.0 >= 0 => orders.acked.push(record.number),
                (
                    "billing/1",
                    EventKind::Program(ProgramEvent::Processed { record: Some(record), .. }),
                ) => orders.charged.push(record.number),
                (_, EventKind::Program(ProgramEvent::Effect { record: Some(record), .. })) => {
                    orders.rows.push(record.number)
                }
                ("mailer/1", EventKind::Program(ProgramEvent::Processed { .. })) => {
                    orders.mails += 1
                }
                (_, EventKind::Final(FinalEvent::Log { partition, records, .. }))
                    if partition.topic.as_str() == "orders" =>
                {
                    orders.logged.extend(records.iter().flat_map(|it| &it.id).map(|id| id.number));
                }
                _ => {}
            }
        }
        if trial.plan.groups.get("billing").is_some_and(|it| it.app.effect == EffectKind::Upsert) {
            orders.rows = first_times(&orders.rows);
        }
        orders
    }

    fn has_all(&self, some: &[u64]) -> bool {
        self.all.iter().all(|order| some.contains(order))
    }

    fn has_each_once(&self, some: &[u64]) -> bool {
        self.has_all(some) && some.len() == self.all.len()
    }

    fn loses_acked(&self) -> bool {
        self.acked.iter().any(|order| !self.logged.contains(order))
    }
}

fn first_times(orders: &[u64]) -> Vec<u64> {
    let mut seen = BTreeSet::new();
    orders.iter().copied().filter(|order| seen.insert(*order)).collect()
}

/// True if the trial achieves what the summary of the exercise asks for.
fn achieves_task(exercise: &str, it: &Orders) -> bool {
    match exercise {
        "e01" => it.has_all(&it.charged),
        "e02" => it.has_all(&it.charged) && !it.has_each_once(&it.charged),
        "e03" => !it.acked.is_empty() && !it.loses_acked(),
        "e04" | "e07" => it.loses_acked(),
        "e05" => it.has_all(&it.acked) && it.has_each_once(&it.logged),
        "e06" => it.has_all(&it.acked) && first_times(&it.logged) == it.all,
        "e08" => it.has_all(&it.acked) && it.has_each_once(&it.logged) && it.has_all(&it.charged),
        "e09" => it.has_each_once(&it.rows),
        "e10" => it.has_all(&it.charged) && it.mails == it.all.len(),
        _ => panic!("{exercise} has no task here"),
    }
}

/// Judges the page's text, and returns whether it is accepted. `answer` has what the student did, as the praise must name it.
fn judge(exercise: &str, page: &Page, answer: &[String]) -> bool {
    let Ok(scenario) = page.file.load(&page.text) else { return false };
    let mut seeds = scenario.exercise.as_ref().unwrap().order(&scenario.seeds);
    let mut deciding = None;
    let is_accepted = seeds.all(|seed| {
        let trial = run_trial(&scenario.plan, None, seed);
        let (orders, passed) = (Orders::of(&trial), trial.passed());
        assert_eq!(passed, achieves_task(exercise, &orders), "{exercise} {answer:?} seed {seed}");
        deciding = Some((trial, orders.has_all(&orders.logged)));
        passed
    });
    let (trial, keeps_all) = deciding.unwrap();
    let report = Report::new(trial);
    let said = feedback(&scenario, &report).join(" ");
    if is_accepted {
        assert!(keeps_all || ["e04", "e07"].contains(&exercise), "{exercise} {answer:?}");
        assert!(answer.iter().all(|part| said.contains(part)), "{answer:?}: {said}");
    } else {
        for result in &report.trial.expectation_results {
            let goal = scenario.plan.expectations[result.expectation].say().unwrap();
            assert_eq!(said.contains(goal), !result.met, "{exercise} {answer:?}: {said}");
        }
    }
    // On the page, a run that is accepted on many seeds would take them all again.
    let shown =
        page.request(Some(report.trial.seed), !is_accepted || scenario.seeds.clone().count() < 50);
    if shown["judged"].is_object() {
        assert_eq!(shown["judged"]["isSolved"], is_accepted);
        assert!(is_accepted || super::result(&shown["run"])["digest"] == report.trial.digest());
    }
    is_accepted
}

/// Returns the choices of a menu. For a number, they are on both sides of each value at which the result could change.
fn values_of(control: &Value) -> Vec<&str> {
    match text(&control["key"]).rsplit('.').next().unwrap() {
        _ if !list(&control["choices"]).is_empty() => {
            list(&control["choices"]).iter().map(text).collect()
        }
        "replication-factor" => vec!["1", "2", "3", "4"],
        "retries" => vec!["0", "1", "100"],
        "connection" => vec!["0", "1", "2", "3", "4", "5", "6"],
        "ms" => vec!["1000", "3000", "120000"],
        other => panic!("there are no values for {other}"),
    }
}

/// Returns the combinations of the controls that are accepted.
fn accepted_settings(exercise: &str) -> Vec<String> {
    let mut page = Page::in_chinese(exercise);
    let view = page.inspect(None, &[])["view"].take();
    let controls = list(&view["controls"]);
    let combinations = controls.iter().fold(vec![vec![]], |all: Vec<Vec<&str>>, control| {
        let longer = |some: &Vec<_>| {
            values_of(control).into_iter().map(|it| [&some[..], &[it]].concat()).collect::<Vec<_>>()
        };
        all.iter().flat_map(longer).collect()
    });
    let mut accepted = Vec::new();
    for values in combinations {
        for (control, value) in controls.iter().zip(&values) {
            page.set(text(&control["key"]), value);
        }
        let answer =
            Vec::from_iter(values.iter().map(|value| {
                format!("={}", value.replace(['"', '[', ']'], "").replace(", ", " → "))
            }));
        if judge(exercise, &page, &answer) {
            accepted.push(values.join(" ").replace('"', ""));
        }
    }
    page.assert_is_translated();
    accepted
}

#[test]
fn exactly_the_settings_that_achieve_the_task_are_accepted() {
    let exercises = ["e01", "e03", "e05", "e06", "e09", "e10"];
    let accepted = exercises.map(|it| format!("{it}: {}", accepted_settings(it).join("; ")));
    insta::assert_snapshot!(accepted.join("\n"));
}

#[test]
fn exactly_the_settings_that_survive_the_random_faults_are_accepted() {
    insta::assert_snapshot!(accepted_settings("e08").join("\n"));
}

#[test]
fn exactly_the_faults_that_achieve_the_task_are_accepted() {
    // No single fault solves the last two, so each is also tried after the first fault of their solutions.
    for (exercise, cut) in [("e02", None), ("e04", Some(4_000)), ("e07", Some(3_000))] {
        let mut page = Page::in_chinese(exercise);
        page.inspect(None, &[]);
        let (given, mut accepted) = (page.text.clone(), 0);
        for (action, target) in single_faults(&page.run()) {
            for (earlier, millis) in [(None, 2_500), (None, 5_000), (cut, 9_000)] {
                page.text.clone_from(&given);
                earlier.inspect(|at| page.click(*at, "network-partition", "b1 <-> b2"));
                page.click(millis, action, &target);
                accepted += usize::from(judge(exercise, &page, std::slice::from_ref(&target)));
            }
        }
        assert!(accepted > 0, "{exercise}");
        page.assert_is_translated();
    }
}
