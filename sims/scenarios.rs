//! Each scenario file and each campaign as a test with its own name, so that `cargo test acks` selects those about `acks`.
//!
//! The first tier runs the first seeds of a file, and the second tier the rest.

#![allow(clippy::unwrap_used, clippy::disallowed_methods)]

use std::{ops::Range, panic::resume_unwind, thread};

use libtest_mimic::{Arguments, Trial};
use retrial::{Sim, campaigns, check_campaign};
use retrial_allocator as _;
use retrial_plan::Tolerance;

/// The number of seeds of a file in the first tier. Its faults are fixed, so further seeds vary little.
const FIRST_SEEDS: u64 = 2;
/// The seeds of a campaign in the first tier. Those of the second stay below these, so that none runs twice.
const CAMPAIGN_SEEDS: Range<u64> = 1_000..1_003;

/// The changes that win the game of lesson 30. Each of them is needed.
const WINNING: [&str; 5] = [
    "topics.payments.replication-factor=3",
    "producers.shop.config.acks=all",
    "producers.shop.config.enable.idempotence=true",
    "producers.shop.config.delivery.timeout.ms=120000",
    "groups.billing.app.loop=[\"poll\", \"process\", \"commit\"]",
];

/// How many of the game's seeds are run here; all of them would take a minute. With any one change missing, one of the
/// first seeds fails.
const SEEDS_TO_WIN: u64 = 100;
const SEEDS_TO_LOSE: u64 = 12;

fn main() {
    let mut tests = Vec::new();
    for sim in Sim::load_dir("scenarios") {
        let (name, scenario) = (sim.name().replace('/', "::"), sim.scenario());
        // Real programs have to be built first, so `tests/examples.rs` runs their scenarios.
        if scenario.game.is_some() || scenario.plan.has_programs() {
            continue;
        }
        // An expectation about a share of the seeds needs them all.
        let plans = scenario.variants.iter().map(|variant| &variant.plan).chain([&scenario.plan]);
        let mut expectations = plans.flat_map(|plan| &plan.expectations);
        let has_rate = expectations.any(|expected| expected.tolerance() != Tolerance::EverySeed);
        let (first, last) = scenario.seeds.into_inner();
        let split = if has_rate { last } else { last.min(first + FIRST_SEEDS - 1) };
        if split < last {
            let sim = sim.clone();
            // It fails under the name of the first test, which a plain `cargo test` can repeat.
            let run = named(&name, move || _ = sim.check(split + 1..=last));
            tests.push(Trial::test(format!("{name}::other_seeds"), run).with_ignored_flag(true));
        }
        tests.push(Trial::test(&name, named(&name, move || _ = sim.check(first..=split))));
    }
    for campaign in campaigns() {
        let name = format!("campaigns::{campaign}");
        tests.push(Trial::test(
            &name,
            named(&name, || _ = check_campaign(campaign, CAMPAIGN_SEEDS)),
        ));
    }
    let game = "scenarios::the_game_is_won_with_five_changes_and_no_fewer";
    tests.push(
        Trial::test(game, named(game, the_game_is_won_with_five_changes_and_no_fewer))
            .with_ignored_flag(true),
    );
    libtest_mimic::run(&Arguments::from_args(), tests).exit()
}

/// Runs a test on a thread of its name, as the standard harness does. That is how a failure knows its command.
fn named<F: FnOnce() + Send + 'static>(
    name: &str,
    test: F,
) -> impl FnOnce() -> Result<(), libtest_mimic::Failed> + use<F> {
    let thread = thread::Builder::new().name(name.into());
    || thread.spawn(test)?.join().map_err(|panic| resume_unwind(panic))
}

fn the_game_is_won_with_five_changes_and_no_fewer() {
    let with = |changes: &[&str]| {
        let game = Sim::load("scenarios/games/30-make-it-survive.scenario.toml");
        assert!(changes.len() <= game.scenario().game.unwrap().changes);
        let changes = changes.iter().map(|change| change.split_once('=').unwrap());
        changes.fold(game, |game, (key, value)| game.set(key, value))
    };
    let is_lost = |game: Sim| (1..=SEEDS_TO_LOSE).any(|seed| !game.run(seed).is_as_expected());
    assert!(is_lost(with(&[])));
    with(&WINNING).check(1..=SEEDS_TO_WIN);
    // Kafka's client rejects idempotence without acks=all.
    for left_out in WINNING.into_iter().filter(|change| !change.ends_with("acks=all")) {
        let changes = Vec::from_iter(WINNING.into_iter().filter(|change| *change != left_out));
        assert!(is_lost(with(&changes)), "won without {left_out}");
    }
}
