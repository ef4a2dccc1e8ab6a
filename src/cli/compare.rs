//! `retrial compare`: runs scenarios and campaigns on both Retrial's brokers and Apache Kafka, and lists the
//! differences.

use std::{
    fs,
    path::{Path, PathBuf},
    sync::Arc,
};

use anyhow::{Context, bail};
use retrial_env::Lock;
use retrial_plan::Plan;
use retrial_report::{BASE, Disagreement, Notices, Scope, disagreements};
use retrial_scenario::to_toml;
use retrial_search::SearchSpace;
use retrial_trial::{Job, run_trial};
use retrial_types::SortedMap;

use super::{
    args::{Compare, Seeds},
    exit::Exit,
    lessons, outputs,
    run::{prepare_release, select},
    scenarios::{self, Loaded},
    streams::Streams,
    sweep::{ReorderBuffer, threads},
};

/// A trial on Apache Kafka takes seconds, so a larger comparison is almost certainly a typo.
const MAX_TRIALS: usize = 10_000;

const HEAD: &str = "| scenario | variant | seed | differs in | here | on Apache Kafka |\n|---|---|---|---|---|---|\n";

/// A trial to run on both kinds of broker.
struct Pair {
    job: Job,
    scope: Scope,
}

/// The comparison so far.
struct Table<'s, 'io> {
    rows: ReorderBuffer,
    differing: usize,
    notices: Notices,
    streams: &'s mut Streams<'io>,
}

/// Prints a Markdown table with one row per difference, or a single row for a trial without any.
pub(super) fn compare(args: &Compare, streams: &mut Streams) -> anyhow::Result<Exit> {
    let (paths, campaigns): (Vec<_>, Vec<_>) = args
        .paths
        .iter()
        .cloned()
        .partition(|it| it.exists() || lessons::is_name(it) || lessons::is_directory(it));
    let loaded = match scenarios::load(&paths, &[])? {
        Ok(loaded) => loaded,
        Err(problems) => {
            scenarios::print_problems(&problems, streams)?;
            return Ok(Exit::BadInput);
        }
    };
    let mut pairs = file_trials(args, &loaded)?;
    pairs.iter_mut().try_for_each(|pair| streams.consent.admit(&mut pair.job.plan))?;
    streams.consent.require_effect(pairs.iter().map(|pair| &pair.job.plan))?;
    if args.out.is_some() && campaigns.is_empty() {
        bail!("--out has no effect, because only the plans of campaigns are written");
    }
    pairs.extend(generated_trials(args, &campaigns)?);
    if pairs.len() > MAX_TRIALS {
        bail!("too many trials for one comparison: at most {MAX_TRIALS} are allowed");
    }
    let mut skipped: SortedMap<String, usize> = SortedMap::new();
    pairs.retain(|pair| {
        let Some(why) = skip_reason(&pair.job.plan) else { return true };
        *skipped.entry(why).or_default() += 1;
        false
    });
    for (why, trials) in skipped {
        streams.eprint(&format!("skipped trials: {trials}. {why}\n"))?;
    }
    if pairs.is_empty() {
        bail!("nothing to compare: all plans were skipped");
    }
    if let Some(dir) = &args.out {
        write_generated(&pairs, dir)?;
    }
    prepare_release(&args.kafka)?;
    streams.eprint(&format!("Comparing {}\n", retrial_report::count(pairs.len(), "trial")))?;
    if !args.json {
        streams.print(HEAD)?;
    }
    let table = Lock::new(Table {
        rows: ReorderBuffer::default(),
        differing: 0,
        notices: Notices::default(),
        streams,
    });
    retrial_trial::sweep(
        &pairs,
        threads(args.jobs),
        |pair| run_on_both(pair, &args.kafka),
        |index, (found, notices)| {
            let mut table = table.lock();
            table.notices.merge(notices.clone());
            table.differing += usize::from(!found.is_empty());
            let job = &pairs[index].job;
            let text = if args.json { json(job, found) } else { rows(job, found) };
            table.rows.add(index, text);
            let ready = table.rows.take();
            // A write error recurs, and is reported, when the summary is printed.
            let _ = table.streams.print(&ready);
        },
    );
    let Table { differing, notices, streams, .. } = table.into_inner();
    streams.eprint(&notices.lines("warning: "))?;
    if !args.json {
        streams.print(&format!("\n{differing} of {} trials differ.\n", pairs.len()))?;
    }
    Ok(if differing == 0 { Exit::AsExpected } else { Exit::NotAsExpected })
}

/// Returns the trials of the scenario files; at most one more than the limit, so that the caller can reject the range.
fn file_trials(args: &Compare, loaded: &[Loaded]) -> anyhow::Result<Vec<Pair>> {
    if loaded.is_empty() {
        return Ok(Vec::new());
    }
    let cases = select(loaded, &args.variant, args.seeds.as_ref(), None)?;
    let jobs = cases.iter().flat_map(|case| {
        let seeds = case.seeds.clone();
        seeds.map(|seed| Job { plan: Arc::clone(&case.plan), variant: case.variant.clone(), seed })
    });
    Ok(jobs.take(MAX_TRIALS + 1).map(|job| Pair { job, scope: Scope::Everything }).collect())
}

/// Returns the trials of the campaigns, ordered by seed and then by campaign, with the same limit.
fn generated_trials(args: &Compare, campaigns: &[PathBuf]) -> anyhow::Result<Vec<Pair>> {
    let mut targets = Vec::new();
    for name in campaigns {
        let target = SearchSpace::named(&name.to_string_lossy(), &[])?;
        targets.push(target.on(Some(args.kafka.clone())));
    }
    let Some(first) = targets.first() else { return Ok(Vec::new()) };
    let Some(Seeds(seeds)) = &args.seeds else {
        bail!("the campaign `{}` needs --seeds, like 0..100", first.name);
    };
    let all = seeds.clone().flat_map(|seed| targets.iter().map(move |target| (target, seed)));
    let mut pairs = Vec::new();
    for (target, seed) in all.take(MAX_TRIALS + 1) {
        let plan = target.plan(seed)?;
        pairs.push(Pair { job: Job { plan, variant: None, seed }, scope: Scope::Claims });
    }
    Ok(pairs)
}

/// Writes each generated plan with its seed. The file runs on Retrial's brokers, or with `--kafka` on Apache Kafka.
fn write_generated(pairs: &[Pair], dir: &Path) -> anyhow::Result<()> {
    fs::create_dir_all(dir).with_context(|| format!("failed to create {}", dir.display()))?;
    for Pair { job, .. } in pairs.iter().filter(|pair| pair.scope == Scope::Claims) {
        let mut plan = Plan::clone(&job.plan);
        plan.run.apache_kafka = None;
        plan.run.seed = job.seed;
        let text = outputs::header("compare") + &to_toml(&plan);
        outputs::write(&dir.join(format!("{}.scenario.toml", plan.name)), &text)?;
    }
    Ok(())
}

/// Returns why the plan cannot run unchanged on Apache Kafka, if it cannot.
fn skip_reason(plan: &Plan) -> Option<String> {
    if plan.has_broker_bugs() {
        return Some("Apache Kafka cannot switch the [historical-bugs] of its brokers".to_owned());
    }
    plan.obstacles().into_iter().next().map(|obstacle| obstacle.why)
}

fn run_on_both(Pair { job, scope }: &Pair, release: &str) -> (Vec<Disagreement>, Notices) {
    let [here, apache] = [None, Some(release.to_owned())].map(|brokers| {
        let mut plan = Plan::clone(&job.plan);
        plan.run.apache_kafka = brokers;
        run_trial(&Arc::new(plan), job.variant.as_deref(), job.seed)
    });
    let mut notices = Notices::of(&here);
    notices.merge(Notices::of(&apache));
    (disagreements(&here, &apache, *scope), notices)
}

fn rows(job: &Job, found: &[Disagreement]) -> String {
    let variant = job.variant.as_deref().unwrap_or(BASE);
    let trial = format!("| {} | {variant} | {}", job.plan.name, job.seed);
    if found.is_empty() {
        return format!("{trial} | nothing | | |\n");
    }
    found
        .iter()
        .map(|it| format!("{trial} | {} | {} | {} |\n", it.about, it.here, it.apache))
        .collect()
}

fn json(job: &Job, found: &[Disagreement]) -> String {
    let line = serde_json::json!({
        "scenario": job.plan.name,
        "variant": job.variant,
        "seed": job.seed,
        "differences": found,
    });
    format!("{line}\n")
}
