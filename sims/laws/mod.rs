//! Tests the laws of `docs/verdicts.md` on generated trials: here the first three, and in `runs` and `front_ends` the last five.
//!
//! `RETRIAL_SEEDS=1000..2000 cargo test --test sims laws -- --nocapture` tries other seeds, and prints what it compared.

mod front_ends;
mod pipelines;
mod plans;
mod runs;
mod second_opinion;

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::{LazyLock, Mutex};

use retrial_history::{
    ClientEvent, Event, EventKind, GroupChange, History, ProgramEvent, Retention,
};
use retrial_plan::{Action, Guarantee, Subject};
use retrial_report::{Origin, write_trace};
use retrial_scenario::Scenario;
use retrial_trial::{run_trial, sweep};
use retrial_verdicts::{Checker, Trial, Verdict};

use retrial::seeds;
use second_opinion::Trace;

/// Each seed has two trials: one with further steps, and one without.
const SEEDS: RangeInclusive<u64> = 0..=99;
/// The seeds of the second tier.
const FURTHER_SEEDS: RangeInclusive<u64> = 100..=199;

#[test]
fn what_happens_later_excuses_nothing() {
    let often = ["partition-order", "no-duplicate-append", "acked-records-survive", "no-skip"];
    assert_law(Law::Later, &often.map(|guarantee| format!("{guarantee} violated")));
}

#[test]
fn an_exemption_needs_an_event() {
    assert_law(Law::Event, &["processed-at-least-once violated".into(), "no-skip violated".into()]);
}

#[test]
fn a_second_opinion_agrees() {
    let guarantees = Trace::read("", "orders").suspects().map(|(guarantee, _)| guarantee);
    let verdicts = guarantees.map(|name| [format!("{name} holds"), format!("{name} violated")]);
    let of_outputs = ["effects-in-key-order violated".into()];
    assert_law(Law::SecondOpinion, &[verdicts.as_flattened(), &of_outputs].concat());
}

#[test]
#[ignore = "more seeds"]
fn the_laws_hold_on_further_seeds() {
    let all = sweep_cases(FURTHER_SEEDS);
    for law in [Law::Later, Law::Event, Law::SecondOpinion] {
        assert_kept(&all, law);
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Law {
    Later,
    Event,
    SecondOpinion,
}

/// One verdict that was tested against a law.
#[derive(Clone)]
struct Case {
    law: Law,
    /// The guarantee and its verdict: `no-skip violated`.
    verdict: String,
    breach: Option<String>,
}

impl Case {
    fn new(law: Law, guarantee: Guarantee, verdict: &Verdict, breach: Option<String>) -> Case {
        Case { law, verdict: format!("{guarantee} {}", word(verdict)), breach }
    }
}

/// The cases of each seed. The laws share their trials.
static CASES: LazyLock<BTreeMap<u64, Vec<Case>>> = LazyLock::new(|| sweep_cases(seeds(SEEDS)));

fn sweep_cases(seeds: RangeInclusive<u64>) -> BTreeMap<u64, Vec<Case>> {
    let seeds: Vec<_> = seeds.collect();
    let all = Mutex::new(BTreeMap::new());
    let threads = std::thread::available_parallelism().map_or(1, usize::from);
    sweep(
        &seeds,
        threads,
        |seed| cases(*seed),
        |index, cases| {
            all.lock().unwrap().insert(seeds[index], cases.clone());
        },
    );
    all.into_inner().unwrap()
}

/// Asserts that no case breaks the law, and that the usual seeds have tested it on each of the `needed` verdicts.
fn assert_law(law: Law, needed: &[String]) {
    let counts = assert_kept(&CASES, law);
    for verdict in needed.iter().filter(|_| seeds(SEEDS) == SEEDS) {
        assert!(counts.get(&**verdict) >= Some(&3), "too few trials have {verdict}");
    }
}

/// Returns how often each verdict was tested.
fn assert_kept(all: &BTreeMap<u64, Vec<Case>>, law: Law) -> BTreeMap<&str, u64> {
    let mut counts: BTreeMap<&str, u64> = BTreeMap::new();
    let mut breaches = Vec::new();
    for (seed, cases) in all {
        for Case { verdict, breach, .. } in cases.iter().filter(|case| case.law == law) {
            *counts.entry(verdict).or_default() += 1;
            breaches
                .extend(breach.as_ref().map(|breach| (seed, format!("{verdict}, but {breach}"))));
        }
    }
    println!("{law:?}: {counts:?}");
    breaches.iter().for_each(|(seed, breach)| println!("seed {seed}: {breach}"));
    if let Some((seed, _)) = breaches.first() {
        let plans::Generated { scenario, further_steps } = plans::generate(**seed);
        println!("{scenario}# further steps\n{further_steps}");
        panic!("{} breaches; RETRIAL_SEED={seed} cargo test --test sims laws", breaches.len());
    }
    counts
}

fn cases(seed: u64) -> Vec<Case> {
    let plans::Generated { scenario, further_steps } = plans::generate(seed);
    let [trial, further] = [scenario.clone(), scenario + &further_steps].map(|text| {
        let scenario = Scenario::load("generated", "generated.scenario.toml", &text, &[]);
        run_trial(&scenario.unwrap_or_else(|problems| panic!("\n{problems}")).plan, None, seed)
    });
    let [before, after] = [&trial, &further].map(|trial| verdicts(&trial.history));
    let mut cases = with_further_steps([&trial, &further], [&before, &after]);
    cases.extend(with_idle_settings(&trial, &before));
    cases.extend(with_second_opinion(&trial, &before));
    cases.extend(with_second_opinion(&further, &after));
    cases
}

type Verdicts = BTreeMap<Guarantee, Verdict>;

fn verdicts(history: &History) -> Verdicts {
    let checker = Checker::of(history);
    let verdicts = Guarantee::ALL.iter().map(|&guarantee| {
        let of = match guarantee.subjects()[0] {
            Subject::Group => "billing",
            Subject::Topic => "orders",
            Subject::Producer => "shop",
            _ => "cluster",
        };
        (guarantee, checker.check(guarantee, of))
    });
    verdicts.collect()
}

fn word(verdict: &Verdict) -> &'static str {
    match verdict {
        Verdict::Holds { .. } => "holds",
        Verdict::Violated { .. } => "violated",
        Verdict::Unknown { .. } => "unknown",
    }
}

/// Splits the work of the applications, and each start of a consumer in a partition, at the time of the further steps.
fn work(trial: &Trial) -> [Vec<&EventKind>; 2] {
    use ProgramEvent::{Processed, SendEnded, Sent};
    let is_work = |event: &&Event| {
        matches!(event.kind.program(), Some(Sent { .. } | SendEnded { .. } | Processed { .. }))
            || matches!(
                event.kind,
                EventKind::Group { change: GroupChange::ShareLoaded { .. }, .. }
            )
            || (event.node.starts_with("billing")
                && matches!(event.kind.client(), Some(ClientEvent::PositionSet { .. })))
    };
    let events = &trial.history.events;
    let (early, late) =
        events.split_at(events.partition_point(|event| event.at < plans::LATER * 1_000_000_000));
    [early, late].map(|events| events.iter().filter(is_work).map(|event| &event.kind).collect())
}

/// Law 1. It does not apply to the guarantees about the final state, and a group may still do the work that it had left out.
fn with_further_steps(trials: [&Trial; 2], [before, after]: [&Verdicts; 2]) -> Vec<Case> {
    use Guarantee::*;
    let [[early, late], [repeated, resumed]] = trials.map(work);
    if early != repeated {
        let breach = Some("the further steps changed earlier events".into());
        return vec![Case { law: Law::Later, verdict: "the seed is the same".into(), breach }];
    }
    let applies = |guarantee| match guarantee {
        LagDrains
        | GroupSettles
        | ClusterHeals
        | NoHangingTransaction
        | LastStableOffsetAdvances => false,
        ProcessedAtLeastOnce
        | EffectAtLeastOnce
        | ProcessedExactlyOnce
        | EffectExactlyOnce
        | SurvivingRecordsProcessed
        | NoSkip => resumed.iter().all(|event| event.program().is_none()),
        _ => true,
    };
    let violated = before.iter().filter(|(guarantee, verdict)| {
        late.is_empty() && applies(**guarantee) && word(verdict) == "violated"
    });
    let cases = violated.map(|(guarantee, verdict)| {
        let then = word(&after[guarantee]);
        let breach = (then != "violated").then(|| format!("{then} after the further steps"));
        Case::new(Law::Later, *guarantee, verdict, breach)
    });
    cases.collect()
}

/// Law 2: the same events have the same verdicts under settings that would permit more.
fn with_idle_settings(trial: &Trial, before: &Verdicts) -> Vec<Case> {
    let mut history = trial.history.clone();
    // Under a moved clock, retention decides whether a deletion came too early.
    let has_skew = trial.plan.steps.iter().any(|step| matches!(step.action, Action::Skew { .. }));
    for topic in history.setup.topics.values_mut() {
        (topic.compacted, topic.has_chosen_timestamps) = (true, true);
        if !has_skew {
            topic.retention = Retention::default();
        }
    }
    let cases = verdicts(&history).into_iter().map(|(guarantee, verdict)| {
        let differs = word(&verdict) != word(&before[&guarantee]);
        let breach = differs.then(|| format!("{} with other settings", word(&verdict)));
        Case::new(Law::Event, guarantee, &before[&guarantee], breach)
    });
    cases.collect()
}

/// Law 3: a violation has a suspect, and a verdict holds only if each suspect has an exclusion that the trace bears out.
fn with_second_opinion(trial: &Trial, verdicts: &Verdicts) -> Vec<Case> {
    let text = write_trace(trial, &Origin::default(), "test");
    let [trace, outputs] = ["orders", "invoices"].map(|topic| Trace::read(&text, topic));
    let cases = trace.suspects().map(|(name, mut suspects)| {
        let guarantee: Guarantee = serde_json::from_value(name.into()).unwrap();
        let verdict = &verdicts[&guarantee];
        let breach = match verdict {
            Verdict::Violated { .. } => {
                suspects.is_empty().then(|| "the trace shows nothing".into())
            }
            Verdict::Holds { exclusions, .. } => {
                for exclusion in exclusions {
                    let id = exclusion.record.as_ref().unwrap().to_string();
                    let (exemption, event) =
                        (exclusion.exemption.to_string(), exclusion.event.0.into());
                    if trace.bears_out(&exemption, &id, event, !guarantee.applies_to_topics()) {
                        suspects.remove(&*id);
                    }
                }
                (!suspects.is_empty()).then(|| format!("nothing excuses {suspects:?}"))
            }
            Verdict::Unknown { .. } => None,
        };
        Case::new(Law::SecondOpinion, guarantee, verdict, breach)
    });
    // Of the order of outputs, it sees only what the final logs have.
    let (late, guarantee) = (trace.with_late_output(&outputs), Guarantee::EffectsInKeyOrder);
    let verdict = &verdicts[&guarantee];
    let breach = (word(verdict) == "holds").then(|| format!("the outputs of {late:?} are late"));
    let of_outputs =
        (!late.is_empty()).then(|| Case::new(Law::SecondOpinion, guarantee, verdict, breach));
    cases.into_iter().chain(of_outputs).collect()
}
