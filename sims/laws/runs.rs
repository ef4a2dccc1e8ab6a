//! Tests laws 6 to 9 of `docs/verdicts.md`, which are about whole runs. It reads only what users get: the trace, and the
//! lines of `--json`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{LazyLock, Mutex};
use std::{ops::RangeInclusive, time::Duration};

use retrial::seeds;
use retrial_plan::Guarantee;
use retrial_report::{Origin, Report, run_lines, write_trace};
use retrial_scenario::Scenario;
use retrial_trial::{run_trial, sweep};
use retrial_verdicts::{Checker, Trial, Verdict};
use serde_json::Value;

use super::pipelines::{self, Defect};
use super::second_opinion::Trace;

/// Each seed has two trials: as generated, and either with a later end or with a defect. Some have a third, with an endless pause.
const SEEDS: RangeInclusive<u64> = 0..=79;

#[test]
fn a_fault_lasts_as_long_as_it_says() {
    assert_law("as written", &["outlasts the work", "overlaps another"]);
}

#[test]
fn a_later_end_changes_no_verdict() {
    assert_law("later end", &["holds", "violated"]);
}

#[test]
fn a_client_that_dies_is_restarted() {
    assert_law("restarted", &["died"]);
}

#[test]
fn work_that_waits_in_the_log_is_stalled_and_not_lost() {
    assert_law("stalled", &["waits", "passed"]);
}

#[test]
fn what_has_no_effect_or_gets_nowhere_fails() {
    let defects = Defect::ALL.map(|defect| format!("{defect:?}"));
    assert_law("takes effect", &defects.each_ref().map(String::as_str));
}

#[test]
fn only_what_could_have_failed_counts_as_checked() {
    assert_law("checked", &["acks=0", "resent", "unique keys", "not all covered"]);
}

#[test]
fn work_keeps_its_identity_through_a_hop() {
    assert_law("identity", &["once", "twice from two records"]);
}

/// One test of a law: its name, the kind of situation, and how the law was broken, if it was.
type Case = (&'static str, String, Option<String>);

fn case(law: &'static str, kind: &str, is_kept: bool, breach: impl FnOnce() -> String) -> Case {
    (law, kind.to_owned(), (!is_kept).then(breach))
}

/// The cases of each seed. The laws share their trials.
static CASES: LazyLock<BTreeMap<u64, Vec<Case>>> = LazyLock::new(|| {
    let (seeds, all): (Vec<_>, _) = (seeds(SEEDS).collect(), Mutex::new(BTreeMap::new()));
    let threads = std::thread::available_parallelism().map_or(1, usize::from);
    let keep = |index: usize, cases: &Vec<Case>| {
        all.lock().unwrap().insert(seeds[index], cases.clone());
    };
    sweep(&seeds, threads, |seed| cases(*seed), keep);
    all.into_inner().unwrap()
});

/// Asserts that no case breaks the law, and that the usual seeds have tested it in each of the `needed` situations.
fn assert_law(law: &str, needed: &[&str]) {
    let (mut counts, mut breaches) = (BTreeMap::<&str, u64>::new(), Vec::new());
    for (seed, cases) in &*CASES {
        for (_, kind, breach) in cases.iter().filter(|case| case.0 == law) {
            *counts.entry(kind).or_default() += 1;
            breaches.extend(breach.as_ref().map(|breach| (seed, format!("{kind}: {breach}"))));
        }
    }
    println!("{law}: {counts:?}");
    breaches.iter().for_each(|(seed, breach)| println!("seed {seed}: {breach}"));
    if let Some((seed, _)) = breaches.first() {
        println!("{}", pipelines::generate(**seed));
        panic!("{} breaches; RETRIAL_SEED={seed} cargo test --test sims laws", breaches.len());
    }
    for kind in needed.iter().filter(|_| seeds(SEEDS) == SEEDS) {
        assert!(counts.get(kind) >= Some(&2), "too few trials have: {kind}");
    }
}

/// A trial as its user sees it.
struct Seen {
    trial: Trial,
    trace: String,
    events: Vec<Value>,
    lines: Vec<Value>,
}

impl Seen {
    fn run(text: &str, overrides: &[String], seed: u64) -> Seen {
        let scenario = Scenario::load("generated", "generated.scenario.toml", text, overrides);
        let plan = scenario.unwrap_or_else(|problems| panic!("\n{problems}")).plan;
        let report = Report::new(run_trial(&plan, None, seed));
        let parse = |line: &str| serde_json::from_str::<Value>(line).unwrap();
        let lines = run_lines(&report, &Origin::default()).lines().map(parse).collect();
        let trace = write_trace(&report.trial, &Origin::default(), "test");
        let is_needed = |line: &&str| {
            ["trial", "machine", "program", "final"]
                .iter()
                .any(|about| line.contains(&format!("\"about\":\"{about}\"")))
        };
        let events = trace.lines().skip(1).filter(is_needed).map(parse).collect();
        Seen { trial: report.trial, trace, events, lines }
    }

    fn all(&self, kind: &str) -> impl DoubleEndedIterator<Item = &Value> {
        self.events.iter().filter(move |event| event["event"] == kind)
    }

    fn verdicts(&self) -> impl Iterator<Item = &Value> {
        self.lines.iter().filter(|line| line["type"] == "verdict")
    }

    fn verdict(&self, guarantee: &str, of: &str) -> &Value {
        let mut verdicts = self.verdicts();
        verdicts.find(|it| it["guarantee"] == guarantee && it["of"] == of).unwrap_or(&Value::Null)
    }

    fn result(&self) -> &Value {
        self.lines.last().unwrap()
    }
}

fn at(event: &Value) -> Duration {
    Duration::from_nanos(event["at"].as_u64().unwrap())
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

fn cases(seed: u64) -> Vec<Case> {
    let scenario = pipelines::generate(seed);
    let seen = Seen::run(&scenario, &[], seed);
    let mut cases = [durations, restarts, stalls, checked, identity].map(|law| law(&seen)).concat();
    // No generated plan has a defect of its own, but a client that gives up may not have committed anything by then.
    let problems = items(&seen.result()["problems"]).iter().map(text);
    let problems = problems.filter(|problem| !problem.starts_with("mailer never"));
    // And a producer that crashes may lose so much that the poison record is really missing.
    let invoices = seen.all("log").filter(|log| log["partition"] == "invoices-0");
    let has_poison = invoices.flat_map(|log| items(&log["records"])).any(|it| it["offset"] == 1);
    let alarms = Vec::from_iter(problems.filter(|it| has_poison || !it.contains("poison record")));
    let is_clean = seen.result()["end"] == "finished" && alarms.is_empty();
    cases.push(case("takes effect", "none", is_clean, || seen.result().to_string()));
    if seed.is_multiple_of(8) {
        // Only the heal ends this pause, so the member learns in the drain that it has lost its partitions.
        let pause =
            "[[step]]\nwhen = 'processed'\nof = 'billing/1'\ndo = 'pause'\nnode = 'billing/1'\n";
        let end = format!("run.end={}ms", pipelines::LAST_STEP + 100);
        cases.extend(restarts(&Seen::run(&(scenario.clone() + pause), &[end], seed)));
    }
    if seed.is_multiple_of(2) {
        // One end comes while most faults last, and the other when all have long been over.
        let end = if seed.is_multiple_of(4) { pipelines::LAST_STEP + 100 } else { 30_000 };
        let other = Seen::run(&scenario, &[format!("run.end={end}ms")], seed);
        cases.extend(durations(&other).into_iter().chain(same_verdicts(&seen, &other)));
    } else {
        let defect = Defect::ALL[(seed / 2) as usize % Defect::ALL.len()];
        let (tables, message) = defect.text();
        let result = Seen::run(&(scenario + &tables), &[], seed).result().clone();
        let is_named = items(&result["problems"]).iter().any(|it| text(it).contains(message));
        let fails = result["passed"] == false && is_named;
        cases.push(case("takes effect", &format!("{defect:?}"), fails, || result.to_string()));
    }
    cases
}

/// Law 6: neither the heal nor the end of another fault cuts a fault short.
fn durations(seen: &Seen) -> Vec<Case> {
    let heal = at(seen.all("phase").find(|event| event["phase"] == "Heal").unwrap());
    let last_work = seen.all("processed").chain(seen.all("send-ended")).map(at).max().unwrap();
    let faults = seen.all("fault").chain(seen.all("paused")).filter_map(|fault| {
        let step = seen.all("step").find(|step| step["e"] == fault["cause"])?;
        let step = &seen.trial.plan.steps[step["step"].as_u64().unwrap() as usize];
        Some((fault, at(fault) + step.action.end()?.0.0))
    });
    let faults: Vec<_> = faults.collect();
    let link = |event: &Value| Some(text(&event["what"]).rsplit_once(" -> ")?.1.to_owned());
    let is_same_place = |one: &Value, other: &Value| {
        one["node"] == other["node"] && link(one) == link(other) && one["e"] != other["e"]
    };
    let cases = faults.iter().map(|(fault, due)| {
        let ends = seen.all("healed").chain(seen.all("resumed"));
        let ends = ends.filter(|end| is_same_place(end, fault) && at(end) > at(fault));
        let end = ends.map(at).fold(heal, Duration::min);
        let mut others = faults.iter().filter(|(other, _)| is_same_place(other, fault));
        let kind = match others.any(|(_, end)| (at(fault)..*due).contains(end)) {
            true => "overlaps another",
            false if *due > last_work => "outlasts the work",
            false => "ends during the work",
        };
        // The events of a fault and of its step differ by a few of the simulator's ticks.
        let is_kept = end + Duration::from_micros(1) >= *due;
        case("as written", kind, is_kept, || format!("{} ended at {end:?}", fault["says"]))
    });
    cases.collect()
}

/// Law 6. The heal restarts a client that has died, so with a later end that happens at another moment of the work.
fn same_verdicts(seen: &Seen, other: &Seen) -> Vec<Case> {
    if [seen, other].iter().any(|seen| deaths(seen).next().is_some()) {
        return Vec::new();
    }
    let cases = seen.verdicts().filter_map(|one| {
        let (guarantee, of) = (text(&one["guarantee"]), text(&one["of"]));
        let then = other.verdict(guarantee, of).get("verdict")?;
        let breach = || format!("{guarantee} of {of} is {then} with the other end");
        Some(case("later end", text(&one["verdict"]), one["verdict"] == *then, breach))
    });
    cases.collect()
}

/// Returns the ends of processes that no step has caused.
fn deaths(seen: &Seen) -> impl Iterator<Item = &Value> {
    let is_of_step = |stop: &Value| seen.all("step").any(|step| step["e"] == stop["cause"]);
    seen.all("stopped").filter(move |stop| stop["loss"] == "Process" && !is_of_step(stop))
}

/// Law 6.
fn restarts(seen: &Seen) -> Vec<Case> {
    let cases = deaths(seen).map(|death| {
        let mut starts = seen.all("started").filter(|start| start["node"] == death["node"]);
        let is_restarted = starts.any(|start| at(start) >= at(death));
        case("restarted", "died", is_restarted, || format!("{} stays down", death["node"]))
    });
    cases.collect()
}

/// Law 6: a record that a group has not processed is stalled exactly if it is in the log, from its committed offset on.
fn stalls(seen: &Seen) -> Vec<Case> {
    let mut cases = Vec::new();
    for group in ["billing", "mailer"] {
        for violation in items(&seen.verdict("processed-at-least-once", group)["violations"]) {
            for record in items(&violation["records"]) {
                let (partition, offset) = text(record).split_once('@').unwrap();
                let offset: i64 = offset.parse().unwrap();
                let mut commits = seen.all("committed").filter(|it| it["group"] == group);
                let commit = commits.find(|it| it["partition"] == partition).unwrap();
                let log = seen.all("log").find(|log| log["partition"] == partition).unwrap();
                let is_logged = items(&log["records"]).iter().any(|it| it["offset"] == offset);
                // After a truncation, the log may have another record at that offset.
                if !is_logged || text(&violation["cause"]).contains("election") {
                    continue;
                }
                let waits = commit["offset"].as_i64().unwrap_or(0) <= offset;
                let is_stalled = items(&violation["stalled"]).contains(record);
                let word = if waits { "stalled" } else { "lost" };
                let is_kept = waits == is_stalled && text(&seen.result()["finding"]).contains(word);
                let kind = if waits { "waits" } else { "passed" };
                cases.push(case("stalled", kind, is_kept, || format!("{record} is not {word}")));
            }
        }
    }
    cases
}

/// Law 8.
fn checked(seen: &Seen) -> Vec<Case> {
    let mut cases = Vec::new();
    for (producer, topic) in [("shop", "orders"), ("sensor", "metrics")] {
        let own = |kind| seen.all(kind).filter(move |event| event["node"] == producer);
        let record = |event: &Value| text(&event["record"]).split('.').next().unwrap().to_owned();
        let sent: BTreeSet<_> = own("sent").map(record).collect();
        let acked = own("send-ended").filter(|end| end["offset"].as_i64() >= Some(0));
        let acked: BTreeSet<_> = acked.map(record).collect();
        let accepted = &seen.verdict("writes-accepted", producer)["verdict"];
        let breach = || format!("{} of {} acked, and it {accepted}", acked.len(), sent.len());
        if seen.trial.plan.producers[producer].config.get("acks").is_some_and(|it| it == "0") {
            cases.push(case("checked", "acks=0", accepted != "holds", breach));
        } else if sent == acked && own("sent").count() > sent.len() {
            cases.push(case("checked", "resent", accepted == "holds", breach));
        }
        if own("sent").map(|send| text(&send["key"])).collect::<BTreeSet<_>>().len() == sent.len() {
            let holds = seen.verdict("key-order", topic)["verdict"] == "holds";
            cases.push(case("checked", "unique keys", !holds, || "key-order holds".into()));
        }
        let survive = seen.verdict("acked-records-survive", topic);
        if survive["verdict"] == "holds" {
            let kind = if sent == acked { "all covered" } else { "not all covered" };
            let is_said = survive["basis"]["uncovered"] == sent.len() - acked.len();
            cases.push(case("checked", kind, is_said, || text(&survive["actual"]).to_owned()));
        }
    }
    cases
}

/// Law 9, with the second opinion of law 3.
fn identity(seen: &Seen) -> Vec<Case> {
    let trace = Trace::read(&seen.trace, "");
    let repeated = trace.orders_applied_twice("mailer");
    let kind = match repeated.values().any(|records| records.len() > 1) {
        true => "twice from two records",
        false if repeated.is_empty() => "once",
        false => "twice from one record",
    };
    let verdict = Checker::of(&seen.trial.history).check(Guarantee::EffectAtMostOnce, "mailer");
    let agrees = matches!(verdict, Verdict::Violated { .. }) != repeated.is_empty();
    vec![case("identity", kind, agrees, || format!("{repeated:?}, but {verdict:?}"))]
}
