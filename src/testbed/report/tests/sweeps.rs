//! Tests the aggregation of sweeps.

use std::{sync::Arc, time::Duration};

use insta::assert_snapshot;
use retrial_plan::{Expectation, Plan, Tolerance};
use retrial_verdicts::{Trial, TrialEnd};

use super::super::{
    Charset, Layout, Origin, Report, Tally, sweep_holds, sweep_line, sweep_summary,
};
use super::{plain, sample};

fn layout() -> Layout {
    Layout::new(100, Charset::Unicode)
}

fn origin() -> Origin {
    Origin {
        file: "lessons/12.toml".to_owned(),
        overrides: vec!["producers.shop.records = 5".into()],
        variants: 2,
        env: Vec::new(),
    }
}

fn with_seed(trial: Trial, seed: u64) -> Trial {
    Trial { seed, ..trial }
}

/// Returns the summary of a sweep of one plan with this duration.
fn summary(tally: &Tally, seconds: u64) -> String {
    let all = [(tally, &origin())];
    plain(&sweep_summary(all.into_iter(), Duration::from_secs(seconds), &layout()))
}

fn tolerant(over: Tolerance) -> Plan {
    let mut plan = sample::plan();
    for expectation in &mut plan.expectations {
        match expectation {
            Expectation::State(_) => {}
            Expectation::Guarantee { over: it, .. } | Expectation::Fact { over: it, .. } => {
                *it = over;
            }
        }
    }
    plan
}

#[test]
fn a_sweep_counts_and_repeats_what_failed() {
    let mut good = Tally::new(Arc::new(sample::plan()), None);
    let mut bad = Tally::new(Arc::new(sample::plan()), Some("auto-commit".to_owned()));
    for seed in 1..=20 {
        good.add(&with_seed(sample::lesson(), seed));
        let trial = if seed % 7 == 3 { sample::failing_trial() } else { sample::lesson() };
        bad.add(&with_seed(trial, seed));
    }
    good.wall = Duration::from_millis(400);
    bad.wall = Duration::from_millis(1900);
    let mut out = sweep_line(&good, &layout());
    out.push_str(&sweep_line(&bad, &layout()));
    let origin = origin();
    let all = [(&good, &origin), (&bad, &origin)];
    out.push_str(&sweep_summary(all.into_iter(), Duration::from_secs(2), &layout()));
    assert_snapshot!(plain(&out));
}

#[test]
fn a_sweep_lists_every_failing_seed_by_cause_the_worst_first() {
    let mut tally = Tally::new(Arc::new(sample::plan()), None);
    for seed in 1..=30 {
        let mut trial = match seed {
            // These stall, and come after many less severe failures.
            12 | 29 => sample::failing_trial(),
            _ => sample::lesson(),
        };
        if seed % 5 < 2 {
            let verdict = &mut trial.expectation_results[1];
            verdict.met = false;
        }
        if seed == 17 {
            let (node, message) = ("b1".to_owned(), "index out of bounds".to_owned());
            trial.end = TrialEnd::Crashed { node, message };
        }
        tally.add(&with_seed(trial, seed));
    }
    assert_snapshot!(summary(&tally, 2));
}

#[test]
fn a_tally_does_not_depend_on_the_order_of_its_trials() {
    let trials: Vec<Trial> = (1..=9)
        .map(|seed| {
            with_seed(if seed % 4 == 2 { sample::failing_trial() } else { sample::lesson() }, seed)
        })
        .collect();
    let sum = |trials: &mut dyn Iterator<Item = &Trial>| {
        let mut tally = Tally::new(Arc::new(sample::plan()), None);
        trials.for_each(|trial| tally.add(trial));
        format!("{tally:?}")
    };
    assert_eq!(sum(&mut trials.iter()), sum(&mut trials.iter().rev()));
}

#[test]
fn an_expectation_on_some_seeds_fails_only_if_no_seed_meets_it() {
    let plan = tolerant(Tolerance::SomeSeed);
    let mut tally = Tally::new(Arc::new(plan.clone()), None);
    let mut unmet = sample::lesson();
    unmet.plan = Arc::new(plan.clone());
    for judgement in &mut unmet.expectation_results {
        judgement.met = false;
    }
    tally.add(&unmet);
    assert!(!tally.passed());
    let mut met = with_seed(sample::lesson(), 2);
    met.plan = Arc::new(plan);
    tally.add(&met);
    assert!(tally.passed());
    assert_snapshot!(plain(&sweep_line(&tally, &layout())));
}

#[test]
fn a_rate_is_the_share_of_the_seeds() {
    let plan = tolerant(Tolerance::Rate(0.5));
    let mut tally = Tally::new(Arc::new(plan.clone()), None);
    for seed in 1..=4 {
        let mut trial = with_seed(sample::lesson(), seed);
        trial.plan = Arc::new(plan.clone());
        for judgement in &mut trial.expectation_results {
            judgement.met = seed <= 2;
        }
        tally.add(&trial);
    }
    assert!(tally.passed());
}

#[test]
fn a_sweep_over_nothing_does_not_pass() {
    assert!(!Tally::new(Arc::new(sample::plan()), None).passed());
}

#[test]
fn a_seed_with_two_digests_fails_the_sweep() {
    let mut tally = Tally::new(Arc::new(sample::plan()), None);
    tally.add(&sample::lesson());
    tally.record_difference(1, "aa", "bb");
    assert!(!tally.passed());
    assert_snapshot!(summary(&tally, 1));
}

#[test]
fn a_sweep_says_in_how_many_trials_a_fault_hit_the_work() {
    let mut tally = Tally::new(Arc::new(sample::plan()), None);
    for seed in 1..=2 {
        tally.add_report(&Report::new(with_seed(sample::lesson(), seed)));
    }
    let text = plain(&sweep_holds(&tally, &layout()));
    let below =
        |verdict| text.lines().skip_while(|line| !line.contains(verdict)).nth(1).map(str::trim);
    assert_eq!(below("processed-at-most-once"), Some("a fault hit its work in 2 of 2 trials"));
    assert_eq!(below("no-duplicate-append"), Some("a fault hit its work in 0 of 2 trials"));
}
