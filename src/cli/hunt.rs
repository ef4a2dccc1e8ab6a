//! `retrial hunt`: runs seeds in parallel until the range ends, time runs out or a violation is found, and shrinks the
//! findings.

use std::{
    ops::ControlFlow,
    path::Path,
    sync::atomic::{AtomicBool, Ordering},
    time::{Duration, Instant},
};

use anyhow::{Context, bail};
use retrial_report::quoted;
use retrial_search::campaign::{campaigns, entries, general_campaigns};
use retrial_search::{Anomaly, FoundAnomaly, Hunt, SearchSpace, Shrunk, Summary};
use tokio::signal::unix::SignalKind;

use super::results::{Programs, Results};
use super::{
    args,
    exit::Exit,
    interrupt::Interrupt,
    journal::HuntJournal,
    lessons, outputs,
    progress::LiveLine,
    run, scenarios,
    shrink::{json_line, shrink_to_file, sizes},
    streams::{Destination, Streams},
    sweep::threads,
};

/// How often the journal is written.
const SAVE_EVERY: Duration = Duration::from_secs(10);

/// The number of coverage points listed without `--coverage`.
const RAREST: usize = 5;

pub(super) fn hunt(args: &args::Hunt, streams: &mut Streams) -> anyhow::Result<Exit> {
    if args.list {
        streams.print(&list())?;
        return Ok(Exit::AsExpected);
    }
    if !args.merge.is_empty() {
        streams.consent.require_effect([])?;
        let journal = HuntJournal::merged(&args.merge)?;
        return print_summary(&journal, args, streams);
    }
    let hunt = Hunt {
        spaces: targets(args, streams)?,
        seeds: args.seeds.as_ref().map_or(0..=u64::MAX, |seeds| seeds.0.clone()),
        shard: args.shard,
        variations: args.variations,
    };
    let mut journal = HuntJournal::open(
        args.out.as_deref(),
        seed_flags(args) + &streams.consent.given.flags(),
        &hunt,
    )?;
    let is_interrupted = search(args, &hunt, &mut journal, streams)?;
    journal.save()?;
    let exit = print_summary(&journal, args, streams)?;
    if is_interrupted {
        return Ok(Exit::Interrupted);
    }
    for found in &journal.summary.found {
        save_finding(args, &hunt, &journal, found, streams)?;
    }
    Ok(exit)
}

fn list() -> String {
    let mut text = "general campaigns (the default)\n".to_owned();
    let general = general_campaigns().len();
    for (index, campaign) in campaigns().into_iter().enumerate() {
        if index == general {
            text.push_str("\ncampaigns that target one kind of bug\n");
        }
        text.push_str(&format!("  {:32} {}\n", campaign.name, campaign.claim));
    }
    text.push_str(
        "\nhistorical bugs, by number or name, and the campaign that searches for each\n",
    );
    for entry in entries() {
        text.push_str(&format!("  {:4} {:32} {}\n", entry.number, entry.name, entry.campaign.name));
    }
    text
}

fn targets(args: &args::Hunt, streams: &mut Streams) -> anyhow::Result<Vec<SearchSpace>> {
    let mut of_files = args.overrides.clone();
    of_files.extend(args.kafka.as_deref().map(run::prepare_release).transpose()?);
    let mut names: Vec<&str> = args.targets.iter().map(String::as_str).collect();
    if names.is_empty() {
        names.extend(general_campaigns().into_iter().map(|campaign| campaign.name));
    }
    let mut targets: Vec<SearchSpace> = Vec::new();
    let mut plans = Vec::new();
    for name in names {
        let space = if Path::new(name).is_file() || lessons::is_name(name.as_ref()) {
            let plan =
                scenarios::load_plan(Path::new(name), &of_files, args.variant.as_deref(), streams)?;
            plans.push(plan.clone());
            SearchSpace::of_file(name, plan)
        } else {
            SearchSpace::named(name, &args.overrides)?.on(args.kafka.clone())
        };
        if targets.iter().any(|known| known.name == space.name) {
            bail!("`{}` is named twice", space.name);
        }
        targets.push(space);
    }
    // The command that repeats a finding has one seed, and the flags that its hunt had for other targets.
    if args.seeds.as_ref().is_some_and(|seeds| seeds.0.start() == seeds.0.end()) {
        return Ok(targets);
    }
    streams.consent.require_effect(&plans)?;
    if args.variant.is_some() && plans.is_empty() {
        bail!("--variant has no effect, because only scenario files have variants");
    }
    if args.variations > 1 && plans.len() == targets.len() {
        bail!("--variations has no effect, because only the plans of campaigns are varied");
    }
    Ok(targets)
}

/// Returns the flags that determine which trials a seed produces.
fn seed_flags(args: &args::Hunt) -> String {
    let sets = args.overrides.iter().map(|set| format!(" --set {}", quoted(set)));
    let variant = args.variant.iter().map(|id| format!(" --variant {}", quoted(id)));
    let release = args.kafka.iter().map(|release| format!(" --kafka {}", quoted(release)));
    format!(
        "--variations {}{}",
        args.variations,
        sets.chain(release).chain(variant).collect::<String>()
    )
}

/// Runs seeds until a stop condition is met. Returns true if that was a signal.
#[allow(clippy::disallowed_methods, reason = "wall-clock time, which affects no trial")]
fn search(
    args: &args::Hunt,
    hunt: &Hunt,
    journal: &mut HuntJournal,
    streams: &mut Streams,
) -> anyhow::Result<bool> {
    let interrupt = match streams.destination {
        // Job schedulers stop their jobs with SIGTERM.
        Destination::Process => Interrupt::listen(&[SignalKind::terminate()]),
        Destination::Buffers => Interrupt::default(),
    };
    let before = journal.summary.clone();
    if before.seeds > 0 {
        streams.eprint(&format!("Resuming after {} seeds\n", before.seeds))?;
    }
    if is_over(args, &before) {
        return Ok(interrupt.finish());
    }
    let began = Instant::now();
    let mut saved = began;
    let mut line = LiveLine::new(streams);
    let stop = AtomicBool::new(false);
    let searched = hunt.run_until(before.seeds, threads(args.jobs), &stop, |of_seed| {
        journal.summary.merge(of_seed);
        let summary = &journal.summary;
        let rate = (summary.trials - before.trials) as f64 / began.elapsed().as_secs_f64();
        let (rate, unit) = if rate < 1.0 { (rate * 60.0, "min") } else { (rate, "s") };
        line.show(streams.err, || format!("{}, {rate:.1} trials/{unit}", totals(summary)));
        if saved.elapsed() > SAVE_EVERY {
            saved = Instant::now();
            // A write error recurs, and is reported, at the final save.
            let _ = journal.save();
        }
        let is_late = args.time.is_some_and(|time| began.elapsed() >= time.0);
        // A seed that is under way may have the only finding.
        stop.store(is_late || interrupt.is_pressed(), Ordering::Relaxed);
        if is_over(args, summary) { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    });
    line.finish();
    if searched.is_err() && !journal.summary.found.is_empty() {
        journal.save()?;
        print_summary(journal, args, streams)?;
    }
    searched?;
    Ok(interrupt.finish())
}

fn is_over(args: &args::Hunt, summary: &Summary) -> bool {
    summary.is_not_deterministic() || (!args.keep_going && !summary.found.is_empty())
}

fn totals(summary: &Summary) -> String {
    let Summary { seeds, trials, simulated, reached, found, .. } = summary;
    let hours = simulated.as_secs_f64() / 3600.0;
    let finds: u64 = found.iter().map(|found| found.count).sum();
    format!(
        "seeds {seeds}, trials {trials}, simulated {hours:.2} h, coverage points {}, findings {finds}",
        reached.len()
    )
}

/// Prints the summary, and returns the exit code of the most severe finding.
fn print_summary(
    journal: &HuntJournal,
    args: &args::Hunt,
    streams: &mut Streams,
) -> anyhow::Result<Exit> {
    let summary = &journal.summary;
    if summary.seeds == 0 {
        bail!("no seed has run: none of the range belongs to this shard");
    }
    let exits = summary.found.iter().map(|found| match found.find.anomaly {
        Anomaly::NotDeterministic => Exit::NotDeterministic,
        Anomaly::Crash(_) | Anomaly::Invariant(_) => Exit::Crashed,
        Anomaly::SetupFailed => Exit::BadInput,
        Anomaly::NoProgress(_) => Exit::NoProgress,
        Anomaly::Violated(..) | Anomaly::WrongState | Anomaly::Unmet => Exit::NotAsExpected,
    });
    let exit = exits.fold(Exit::AsExpected, Exit::worst);
    if args.json {
        streams.print(&format!("{}\n", serde_json::to_string(journal)?))?;
        return Ok(exit);
    }
    let mut text = format!("{}\n{}", totals(summary), coverage(summary, args.coverage));
    for (why, seeds) in &summary.left_out {
        text.push_str(&format!("skipped seeds: {seeds}. {why}\n"));
    }
    text.push_str(&summary.notices.lines("! "));
    text.push_str(&format!("build: {}\n", journal.build));
    for found in &summary.found {
        let seeds: Vec<String> = found.seeds.iter().map(u64::to_string).collect();
        let FoundAnomaly { space, count, find, .. } = found;
        text.push_str(&format!(
            "\n✗ {find}\n  in {space}, seeds: {count} ({})\n",
            seeds.join(", ")
        ));
        text.push_str(&format!("  {}  {}\n", summary.notices.label(), reproduce(journal, found)));
    }
    streams.print(&streams.layout().finish(text))?;
    Ok(exit)
}

/// Lists the rarest coverage points, or with `all` every point with its count in each campaign.
fn coverage(summary: &Summary, all: bool) -> String {
    let mut states: Vec<(u64, &String)> =
        summary.reached.iter().map(|(state, trials)| (trials.values().sum(), state)).collect();
    states.sort();
    let mut text = "trials  coverage point (rarest first)\n".to_owned();
    for (trials, state) in states.into_iter().take(if all { usize::MAX } else { RAREST }) {
        text.push_str(&format!("{trials:6}  {state}\n"));
        if all {
            let targets = summary.reached[state].iter().map(|(name, n)| format!("{name} {n}"));
            text.push_str(&format!("          {}\n", targets.collect::<Vec<_>>().join(", ")));
        }
    }
    text
}

fn reproduce(journal: &HuntJournal, found: &FoundAnomaly) -> String {
    format!("retrial hunt {} --seeds {} {}", quoted(&found.space), found.seeds[0], journal.options)
}

/// Shrinks a finding and writes it as a scenario file.
fn save_finding(
    args: &args::Hunt,
    hunt: &Hunt,
    journal: &HuntJournal,
    found: &FoundAnomaly,
    streams: &mut Streams,
) -> anyhow::Result<()> {
    if (args.no_shrink && args.out.is_none()) || !found.find.anomaly.can_be_shrunk() {
        return Ok(());
    }
    let again = reproduce(journal, found);
    let trial =
        hunt.repeat(found).with_context(|| format!("the finding did not reproduce: {again}"))?;
    let name = match &found.find.anomaly {
        Anomaly::Violated(guarantee, cause) => format!("{guarantee}-{cause}"),
        other => other.to_string().replace(' ', "-"),
    };
    let seed = found.seeds[0];
    let name = format!("{}-{seed}-{name}", scenarios::name(Path::new(&found.space)));
    let file = match &args.out {
        Some(out) => out.join(name + ".scenario.toml"),
        None => Results::named("hunt")?.new_path(&name, "scenario.toml"),
    };
    let programs = Programs::of(&trial.plan);
    let command = programs.command(&file, &streams.consent.given);
    let mut origin = format!("Found by {}: {again}", journal.build);
    if trial.seed != seed {
        origin += &format!(
            "\nThat seed varies the plan of seed {}, which reached rare states.",
            trial.seed
        );
    }
    let before = sizes(&trial);
    let find = found.find.clone();
    let shrunk = if args.no_shrink {
        let whole = Shrunk { trial, find, trials: 0 };
        let text = outputs::header("hunt") + &programs.add_to(&whole.to_file(&origin));
        outputs::write(&file, &text)?;
        whole
    } else {
        shrink_to_file(trial, find, ("hunt", &origin), &file, threads(args.jobs), streams)?
    };
    let file = file.display().to_string();
    streams.print(&if args.json {
        json_line(&shrunk, &file)
    } else if args.no_shrink {
        format!("\n{}\n  {command}\n", found.find.anomaly)
    } else {
        let after = sizes(&shrunk.trial);
        format!("\n{}\n  from  {before}\n  to    {after}\n  {command}\n", found.find.anomaly)
    })?;
    Ok(())
}
