//! Runs every scenario file of the project with all of its seeds, which are split between the two tiers of tests.
//!
//! `RETRIAL_SCENARIO=acks` selects the files with `acks` in their path, and `RETRIAL_SEED=17` runs that seed alone.

use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};

use retrial_history::{Event, Loss, MachineEvent};
use retrial_plan::{Plan, Tolerance};
use retrial_report::Tally;
use retrial_scenario::Scenario;
use retrial_trial::{Job, sweep};

/// Number of seeds of a scenario that the first tier runs. It runs all seeds of `scenarios/historical`, whose trials
/// are cheap and nearly all inject faults.
const FIRST_SEEDS: u64 = 5;
/// The first tier promises at least this many trials with an injected fault.
const MIN_FAULT_SCENARIOS: usize = 3_000;

/// Collects all scenario files below a directory, sorted.
fn files(directory: &Path, found: &mut Vec<PathBuf>) {
    let mut entries: Vec<_> = directory.read_dir().unwrap().map(|it| it.unwrap().path()).collect();
    entries.sort();
    for path in entries {
        if path.is_dir() {
            files(&path, found);
        } else if path.to_string_lossy().ends_with(".scenario.toml") {
            found.push(path);
        }
    }
}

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

fn load(path: &Path, overrides: &[String]) -> Scenario {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let shown = path.strip_prefix(root).unwrap().to_string_lossy().into_owned();
    let name = path.file_name().unwrap().to_string_lossy().replace(".scenario.toml", "");
    let bytes = std::fs::read(path).expect("readable");
    Scenario::load_bytes(&name, &shown, &bytes, overrides)
        .unwrap_or_else(|problems| panic!("\n{problems}"))
}

/// Splits the seeds of a scenario into those of the first tier and those of the second.
fn split_seeds(path: &Path, scenario: &Scenario) -> (Vec<u64>, Vec<u64>) {
    let mut plans = scenario.variants.iter().map(|variant| &variant.plan).chain([&scenario.plan]);
    let is_whole = path.parent().unwrap().ends_with("historical") || plans.any(|it| has_rate(it));
    scenario.seeds.clone().partition(|seed| is_whole || seed - scenario.seeds.start() < FIRST_SEEDS)
}

/// True if an expectation is about a share of the seeds, so that they can only be judged together.
fn has_rate(plan: &Plan) -> bool {
    plan.expectations.iter().any(|expectation| {
        let over = &expectation.tolerance();
        *over != Tolerance::EverySeed
    })
}

/// True for a crash, a power loss, a pause, or a fault of a link, a disk or a clock.
fn is_fault(event: &Event) -> bool {
    match event.kind.machine() {
        Some(MachineEvent::Fault { .. } | MachineEvent::Paused) => true,
        Some(MachineEvent::Stopped { loss }) => *loss != Loss::Nothing,
        _ => false,
    }
}

/// Runs the scenario and its variants on `seeds`. Returns a tally for each, and the number of trials with a fault.
fn check(scenario: &Scenario, seeds: &[u64]) -> (Vec<Tally>, usize) {
    let variants = scenario.variants.iter().map(|v| (Some(v.id.clone()), v.plan.clone()));
    let plans: Vec<_> = [(None, scenario.plan.clone())].into_iter().chain(variants).collect();
    let mut jobs = Vec::new();
    for (variant, plan) in &plans {
        let job = |&seed| Job { plan: plan.clone(), variant: variant.clone(), seed };
        jobs.extend(seeds.iter().map(job));
    }
    let tallies: Vec<_> =
        plans.into_iter().map(|(variant, plan)| Mutex::new(Tally::new(plan, variant))).collect();
    let with_faults = AtomicUsize::new(0);
    let threads = std::thread::available_parallelism().map_or(1, usize::from);
    sweep(&jobs, threads, Job::run, |index, trial| {
        with_faults.fetch_add(trial.history.events.iter().any(is_fault).into(), Ordering::Relaxed);
        tallies[index / seeds.len()].lock().unwrap().add(trial)
    });
    let tallies = tallies.into_iter().map(|tally| tally.into_inner().unwrap());
    (tallies.collect(), with_faults.into_inner())
}

/// Runs each file with `filter` in its path on the seeds that `seeds_of` picks. Returns the number of trials with a
/// fault.
fn check_files(filter: &str, seeds_of: impl Fn(&Path, &Scenario) -> Vec<u64>) -> usize {
    let mut paths = Vec::new();
    files(&Path::new(env!("CARGO_MANIFEST_DIR")).join("scenarios"), &mut paths);
    let mut tallies = Vec::new();
    let mut with_faults = 0;
    for path in paths.iter().filter(|path| path.to_string_lossy().contains(filter)) {
        let scenario = load(path, &[]);
        let seeds = seeds_of(path, &scenario);
        // Real programs have to be built first, so `examples.rs` runs their scenarios.
        if scenario.game.is_none() && !scenario.plan.has_programs() && !seeds.is_empty() {
            let checked = check(&scenario, &seeds);
            tallies.extend(checked.0);
            with_faults += checked.1;
        }
    }
    assert!(!tallies.is_empty(), "no scenario to run has `{filter}` in its path");
    let trials: usize = tallies.iter().map(|tally| tally.runs).sum();
    let line = format!(
        "scenario files: ran {with_faults} seeded fault scenarios, and {} trials without a fault\n",
        trials - with_faults
    );
    // Unlike `eprintln!`, this is not captured by the test harness.
    std::io::stderr().write_all(line.as_bytes()).unwrap();
    let failed: Vec<String> = tallies.iter().filter(|tally| !tally.passed()).map(render).collect();
    assert!(failed.is_empty(), "\n{}", failed.join("\n"));
    with_faults
}

/// The applications themselves are not in the repository.
#[test]
fn the_scenarios_of_public_applications_are_valid() {
    let mut found = Vec::new();
    files(&Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/applications"), &mut found);
    assert!(!found.is_empty());
    for path in found {
        load(&path, &[]);
    }
}

#[test]
fn every_scenario_meets_its_expectations() {
    let filter = std::env::var("RETRIAL_SCENARIO").unwrap_or_default();
    let seed = std::env::var("RETRIAL_SEED").ok().map(|seed| seed.parse().expect("a numeric seed"));
    let with_faults = check_files(&filter, |path, scenario| match seed {
        Some(seed) => vec![seed],
        None => split_seeds(path, scenario).0,
    });
    if filter.is_empty() && seed.is_none() {
        assert!(with_faults >= MIN_FAULT_SCENARIOS, "only {with_faults} trials injected a fault");
    }
}

#[test]
#[ignore = "long campaign"]
fn the_remaining_seeds_of_the_scenarios_meet_their_expectations() {
    check_files("", |path, scenario| split_seeds(path, scenario).1);
}

#[test]
#[ignore = "long campaign"]
fn the_game_is_lost_at_first_and_won_with_five_changes_and_no_fewer() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("scenarios/games/30-make-it-survive.scenario.toml");
    let played = |changes: &[&str], seeds: u64| {
        let changes: Vec<String> = changes.iter().map(|change| (*change).to_owned()).collect();
        let scenario = load(&path, &changes);
        assert!(changes.len() <= scenario.game.as_ref().expect("it is a game").changes);
        check(&scenario, &Vec::from_iter(1..=seeds)).0.remove(0)
    };
    assert!(!played(&[], SEEDS_TO_LOSE).passed());
    let won = played(&WINNING, SEEDS_TO_WIN);
    assert!(won.passed(), "{}", render(&won));
    for left_out in 0..WINNING.len() {
        let mut changes = WINNING.to_vec();
        let change = changes.remove(left_out);
        // Kafka's client rejects idempotence without acks=all.
        if change != "producers.shop.config.acks=all" {
            assert!(!played(&changes, SEEDS_TO_LOSE).passed(), "won without {change}");
        }
    }
}

/// Returns the failure and the command that repeats it.
fn render(tally: &Tally) -> String {
    let variant = tally.variant.as_deref().unwrap_or("base");
    let mut text =
        format!("{} ({variant}): {} of {} seeds\n", tally.name, tally.failed, tally.runs);
    if let Some(first) = &tally.first_failure {
        text.extend(first.lines.iter().map(|line| format!("  {line}\n")));
        text.push_str(&format!(
            "  reproduce  RETRIAL_SCENARIO={} RETRIAL_SEED={} cargo test --test tests every_scenario\n",
            tally.name, first.seed
        ));
    }
    for (rate, met, _) in tally.rates().iter().filter(|(.., enough)| !enough) {
        text.push_str(&format!("  {rate}: {met}\n"));
    }
    text
}
