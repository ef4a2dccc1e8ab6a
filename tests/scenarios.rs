//! Runs every scenario file of the project with all of its seeds.

use std::path::{Path, PathBuf};
use std::sync::Mutex;

use retrial::testbed::trial::{Job, sweep};
use retrial::testbed::{report::Tally, scenario::Scenario};

/// Collects all scenario files below a folder, sorted.
fn files(folder: &Path, found: &mut Vec<PathBuf>) {
    let mut entries: Vec<_> = folder.read_dir().unwrap().map(|it| it.unwrap().path()).collect();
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

/// So many seeds of the game run here, because all of them take a minute. With a change too few, one of the first fails.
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

/// Runs the scenario and its variants on its seeds (or the one of `RETRIAL_SEED`).
fn check(scenario: &Scenario) -> Vec<Tally> {
    let only = std::env::var("RETRIAL_SEED").map(|seed| seed.parse().expect("a numeric seed"));
    let seeds = only.map_or(scenario.seeds.clone(), |seed| seed..=seed);
    let variants = scenario.variants.iter().map(|v| (Some(v.id.clone()), v.plan.clone()));
    let plans: Vec<_> = [(None, scenario.plan.clone())].into_iter().chain(variants).collect();
    let mut jobs = Vec::new();
    for (variant, plan) in &plans {
        let job = |seed| Job { plan: plan.clone(), variant: variant.clone(), seed };
        jobs.extend(seeds.clone().map(job));
    }
    let tallies: Vec<_> =
        plans.into_iter().map(|(variant, plan)| Mutex::new(Tally::new(plan, variant))).collect();
    let per_plan = jobs.len() / tallies.len();
    let threads = std::thread::available_parallelism().map_or(1, usize::from);
    sweep(&jobs, threads, Job::run, |index, trial| {
        tallies[index / per_plan].lock().unwrap().add(trial)
    });
    tallies.into_iter().map(|tally| tally.into_inner().unwrap()).collect()
}

#[test]
fn every_scenario_meets_its_expectations_on_every_seed() {
    let mut paths = Vec::new();
    files(&Path::new(env!("CARGO_MANIFEST_DIR")).join("scenarios"), &mut paths);
    assert!(!paths.is_empty());
    let only = std::env::var("RETRIAL_SCENARIO").unwrap_or_default();
    paths.retain(|path| path.to_string_lossy().contains(&only));
    let scenarios = paths.iter().map(|path| load(path, &[]));
    // A real program has to be built first, so `examples.rs` runs those.
    let plain = scenarios.filter(|it| it.game.is_none() && !it.plan.has_programs());
    let tallies: Vec<Tally> = plain.flat_map(|it| check(&it)).collect();
    let failed: Vec<String> = tallies.iter().filter(|tally| !tally.passed()).map(tell).collect();
    assert!(failed.is_empty(), "\n{}", failed.join("\n"));
}

#[test]
fn the_game_is_lost_at_first_and_won_with_five_changes_and_no_fewer() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("scenarios/games/30-make-it-survive.scenario.toml");
    let played = |changes: &[&str], seeds: u64| {
        let changes: Vec<String> = changes.iter().map(|change| (*change).to_owned()).collect();
        let scenario = load(&path, &changes);
        assert!(changes.len() <= scenario.game.expect("it is a game").changes);
        check(&Scenario { seeds: 1..=seeds, ..scenario }).remove(0)
    };
    assert!(!played(&[], SEEDS_TO_LOSE).passed());
    let won = played(&WINNING, SEEDS_TO_WIN);
    assert!(won.passed(), "{}", tell(&won));
    for left_out in 0..WINNING.len() {
        let mut changes = WINNING.to_vec();
        let change = changes.remove(left_out);
        // Kafka's client refuses idempotence without acks=all.
        if change != "producers.shop.config.acks=all" {
            assert!(!played(&changes, SEEDS_TO_LOSE).passed(), "won without {change}");
        }
    }
}

/// Returns the failure and the command that repeats it.
fn tell(tally: &Tally) -> String {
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
