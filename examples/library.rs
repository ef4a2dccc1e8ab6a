//! Uses Retrial as a library: runs one scenario with two values of `acks`, and prints what the checkers say.

use retrial::testbed::{scenario::Scenario, trial::run_trial};

const LESSON: &str = include_str!("../scenarios/lessons/20-acks-1-leader-loss.scenario.toml");

fn main() {
    for acks in ["1", "all"] {
        let overrides = [format!("producers.shop.config.acks={acks}")];
        let scenario = Scenario::load("lesson 20", "lesson 20", LESSON, &overrides);
        let plan = scenario.expect("the lesson is valid").plan;
        for seed in 1..=3 {
            println!("acks={acks}, seed {seed}");
            let trial = run_trial(&plan, None, seed);
            for judgement in trial.expectation_results.iter().filter(|it| it.verdict.is_some()) {
                println!("  {}", judgement.actual);
            }
        }
    }
}
