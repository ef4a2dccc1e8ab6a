//! Tests of exit codes as functions of results.

use std::sync::{Arc, LazyLock};

use retrial_report::Tally;
use retrial_scenario::Scenario;
use retrial_trial::run_trial;
use retrial_verdicts::{Trial, TrialEnd, UnfiredStep};

use super::super::Exit;

/// Returns a trial that is as expected.
fn passed() -> Trial {
    static TRIAL: LazyLock<Trial> = LazyLock::new(|| {
        let text =
            include_str!("../../../scenarios/lessons/12-commit-before-processing.scenario.toml");
        run_trial(&Scenario::load("12", "12", text, &[]).unwrap().plan, None, 1)
    });
    TRIAL.clone()
}

fn unmet() -> Trial {
    let mut trial = passed();
    trial.expectation_results[0].met = false;
    trial
}

fn ended(end: TrialEnd) -> Trial {
    Trial { end, ..passed() }
}

fn stuck() -> Trial {
    ended(TrialEnd::NoProgress { what: "the limit".to_owned() })
}

fn crashed() -> Trial {
    ended(TrialEnd::Crashed { node: "b1".to_owned(), message: "a bug".to_owned() })
}

fn tally(trials: &[Trial]) -> Tally {
    let mut tally = Tally::new(Arc::clone(&passed().plan), None);
    trials.iter().for_each(|trial| tally.add(trial));
    tally
}

#[test]
fn a_trial_ends_with_the_documented_code() {
    assert_eq!(Exit::of_tally(&tally(&[passed()])).code(), 0);
    assert_eq!(Exit::of_tally(&tally(&[unmet()])).code(), 1);
    assert_eq!(Exit::of_tally(&tally(&[stuck()])).code(), 4);
    assert_eq!(Exit::of_tally(&tally(&[crashed()])).code(), 101);
}

#[test]
fn a_step_that_never_fired_is_not_as_expected() {
    let mut trial = passed();
    trial.unfired = vec![UnfiredStep { step: 0, progress: "0 of 1".to_owned() }];
    assert_eq!(Exit::of_tally(&tally(&[trial])), Exit::NotAsExpected);
}

#[test]
fn a_sweep_ends_with_the_most_severe_code() {
    assert_eq!(Exit::of_tally(&tally(&[passed()])), Exit::AsExpected);
    assert_eq!(Exit::of_tally(&tally(&[passed(), unmet()])), Exit::NotAsExpected);
    assert_eq!(Exit::of_tally(&tally(&[unmet(), stuck()])), Exit::NoProgress);
    let mut twofold = tally(&[stuck()]);
    twofold.record_difference(1, "a", "b");
    assert_eq!(Exit::of_tally(&twofold).code(), 3);
    assert_eq!(Exit::of_tally(&tally(&[crashed(), stuck()])), Exit::Crashed);
}

#[test]
fn a_run_without_trials_does_not_succeed() {
    assert_eq!(Exit::of_tally(&tally(&[])), Exit::NotAsExpected);
}

#[test]
fn of_several_endings_the_worst_wins_whatever_the_order() {
    let worse_and_worse = [
        Exit::AsExpected,
        Exit::NotAsExpected,
        Exit::NoProgress,
        Exit::NotDeterministic,
        Exit::Crashed,
    ];
    for (index, low) in worse_and_worse.iter().enumerate() {
        for high in &worse_and_worse[index..] {
            assert_eq!(low.worst(*high), *high);
            assert_eq!(high.worst(*low), *high);
        }
    }
}

#[test]
fn the_documented_codes_are_those_of_the_enum() {
    use Exit::*;
    let all =
        [AsExpected, NotAsExpected, BadInput, NotDeterministic, NoProgress, Crashed, Interrupted];
    let documented: Vec<u8> = crate::EXIT_CODES.iter().map(|(code, _)| *code).collect();
    assert_eq!(documented, all.map(Exit::code));
}
