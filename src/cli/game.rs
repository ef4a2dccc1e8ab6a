//! `retrial play --terminal`: the player changes settings of a `[game]` scenario until every seed meets its
//! expectations.

use retrial_env::Lock;
use std::{ops::RangeInclusive, path::Path, sync::Arc};

use anyhow::Context;
use retrial_checker::Trial;
use retrial_report::{Tally, as_expected};
use retrial_scenario::{Scenario, SettingsError, changed_settings};
use retrial_trial::{Job, sweep};

use super::{exit::Exit, scenarios, streams::Streams, sweep::threads};

/// Seeds run in batches of this size, and stop after the first batch with a failure.
const BATCH_SIZE: u64 = 100;

const HELP: &str = "\
KEY=VALUE     changes a setting: producers.shop.config.acks=all
undo KEY      reverts a change
seeds         runs all seeds, up to the first that fails
quit          ends the game
";

/// Returns 0 if the game was won.
pub(super) fn play(file: &Path, streams: &mut Streams) -> anyhow::Result<Exit> {
    let mut changes: Vec<String> = Vec::new();
    let scenario = match scenarios::load_one(file, &changes)? {
        Ok(scenario) => scenario,
        Err(problems) => {
            scenarios::print_problems(&[problems], streams)?;
            return Ok(Exit::BadInput);
        }
    };
    let game = scenario.game.context("the file is not a game: it has no [game] table")?;
    let seeds = scenario.seeds.clone();
    streams.print(&format!(
        "{}\n\n{}\nAt most {} settings may change, and {} seeds must end as expected.\n\n{HELP}",
        scenario.title,
        scenario.summary.as_deref().unwrap_or_default(),
        game.changes,
        seeds.end() - seeds.start() + 1,
    ))?;
    loop {
        streams.print(&format!("\n{} of {} changes> ", changes.len(), game.changes))?;
        streams.out.flush()?;
        let mut line = String::new();
        if streams.input.read_line(&mut line)? == 0 {
            return Ok(Exit::NotAsExpected);
        }
        let line = line.trim();
        if line == "quit" {
            return Ok(Exit::NotAsExpected);
        } else if line == "seeds" {
            let Ok(mut scenario) = scenarios::load_one(file, &changes)? else { continue };
            streams.consent.admit(&mut scenario.plan)?;
            if is_won(&scenario, streams)? {
                return Ok(Exit::AsExpected);
            }
        } else if let Some(key) = line.strip_prefix("undo ") {
            changes.retain(|change| key_of(change) != key.trim());
        } else if line.contains('=') {
            let mut next = changes.clone();
            next.retain(|change| key_of(change) != key_of(line));
            next.push(line.to_owned());
            let settings: Result<Vec<usize>, _> = next.iter().map(|it| settings(it)).collect();
            if let Err(error) = &settings {
                streams.print(&format!("{error}\n"))?;
            } else if settings.is_ok_and(|each| each.iter().sum::<usize>() > game.changes) {
                streams.print("That is one change too many: `undo` another one first.\n")?;
            } else if let Err(problems) = scenarios::load_one(file, &next)? {
                scenarios::print_problems(&[problems], streams)?;
            } else {
                changes = next;
            }
        } else {
            streams.print(HELP)?;
        }
    }
}

/// Returns the number of settings in a change; an inline table may set several.
fn settings(change: &str) -> Result<usize, SettingsError> {
    // An unquoted string is not valid TOML, but counts as one value.
    let changed = changed_settings("", change)
        .or_else(|_| changed_settings("", &format!("{}=0", key_of(change))))?;
    Ok(changed.len())
}

fn key_of(change: &str) -> &str {
    change.split('=').next().unwrap_or_default().trim()
}

/// Runs the seeds up to the first failure, and prints the outcome.
fn is_won(scenario: &Scenario, streams: &mut Streams) -> anyhow::Result<bool> {
    let mut first = *scenario.seeds.start();
    let last = *scenario.seeds.end();
    while first <= last {
        let upto = last.min(first + BATCH_SIZE - 1);
        if let Some((seed, why)) = failures(scenario, first..=upto).first() {
            streams.print(&streams.layout().finish(format!("Seed {seed} fails:\n{why}\n")))?;
            return Ok(false);
        }
        streams.print(&format!("seeds up to {upto} hold\n"))?;
        first = upto + 1;
    }
    streams.print("Every seed holds: you have won.\n")?;
    Ok(true)
}

/// Returns why the trial failed, one reason per line.
fn reason(trial: &Trial) -> String {
    let mut tally = Tally::new(Arc::clone(&trial.plan), None);
    tally.add(trial);
    tally.first_failure.map_or(String::new(), |failure| failure.lines.join("\n"))
}

/// Runs these seeds in parallel. Returns the failing ones in ascending order, each with its reasons.
pub(super) fn failures(scenario: &Scenario, seeds: RangeInclusive<u64>) -> Vec<(u64, String)> {
    let jobs: Vec<Job> =
        seeds.map(|seed| Job { plan: Arc::clone(&scenario.plan), variant: None, seed }).collect();
    let failed = Lock::new(Vec::new());
    sweep(&jobs, threads(None), Job::run, |_, trial| {
        if !as_expected(trial) {
            let failure = (trial.seed, reason(trial));
            failed.lock().push(failure);
        }
    });
    let mut failed = failed.into_inner();
    failed.sort();
    failed
}
