//! `retrial shrink`: reduces a trial to what its anomaly needs.

use std::path::Path;

use anyhow::bail;
use retrial_report::Notices;
use retrial_search::{Anomaly, Find, Shrunk, finds};
use retrial_trial::Job;
use retrial_verdicts::Trial;

use super::results::{Programs, Results};
use super::{
    args::Shrink, exit::Exit, outputs, progress::LiveLine, scenarios, streams::Streams,
    sweep::threads,
};

/// Runs the trial that the command line names, and returns its first anomaly.
fn failing(args: &Shrink, streams: &mut Streams) -> anyhow::Result<(Job, Trial, Find)> {
    let plan = scenarios::load_plan(&args.file, &args.overrides, args.variant.as_deref(), streams)?;
    streams.consent.require_effect([&plan])?;
    let job = Job { seed: args.seed.unwrap_or(plan.run.seed), plan, variant: None };
    let trial = job.run();
    streams.eprint(&Notices::of(&trial).lines("warning: "))?;
    let mut finds = finds(&trial);
    if let Some(wanted) = args.guarantee.as_deref() {
        finds.retain(
            |find| matches!(find.anomaly, Anomaly::Violated(it, _) if it.to_string() == wanted),
        );
    }
    let Some(find) = finds.into_iter().next() else {
        let wanted = args.guarantee.as_deref().unwrap_or("guarantee that the file names");
        bail!(
            "seed {} violates no {wanted}, has no wrong final state, and neither crashes nor stalls. An unmet fact is not enough",
            job.seed
        );
    };
    Ok((job, trial, find))
}

pub(super) fn shrink(args: &Shrink, streams: &mut Streams) -> anyhow::Result<Exit> {
    let Shrink { file, jobs, json, .. } = args;
    if let Some(out) = &args.out {
        outputs::check_is_no_input("--out", out, std::slice::from_ref(file))?;
        outputs::check_is_replaceable(out, Some(outputs::Kind::Toml("shrink")))?;
    }
    let (job, trial, find) = failing(args, streams)?;
    let out = &match &args.out {
        Some(out) => out.clone(),
        None => Results::named("shrink")?.new_path(&scenarios::name(file), "scenario.toml"),
    };
    let command = Programs::of(&job.plan).command(out, &streams.consent.given);
    let origin = format!("Shrunk from seed {} of {}.", job.seed, scenarios::name(file));
    let before = sizes(&trial);
    let shrunk = shrink_to_file(trial, find, ("shrink", &origin), out, threads(*jobs), streams)?;
    let out = out.display().to_string();
    let Shrunk { trial, find, trials } = &shrunk;
    streams.print(&if *json {
        json_line(&shrunk, &out)
    } else {
        let after = sizes(trial);
        format!(
            "{find}\n\nfrom  {before}\nto    {after}, in {}\n{command}\n",
            retrial_report::count(*trials, "trial"),
        )
    })?;
    Ok(Exit::AsExpected)
}

pub(super) fn shrink_to_file(
    trial: Trial,
    find: Find,
    (command, origin): (&str, &str),
    file: &Path,
    threads: usize,
    streams: &mut Streams,
) -> anyhow::Result<Shrunk> {
    let mut line = LiveLine::new(streams);
    let programs = Programs::of(&trial.plan);
    let write = |it: &Shrunk| {
        outputs::write(file, &(outputs::header(command) + &programs.add_to(&it.to_file(origin))))
    };
    let mut written = Ok(());
    // Each smaller plan is written at once, so that Ctrl-C leaves the smallest one so far.
    let shrunk = retrial_search::shrink(trial, find, threads, |shrunk| {
        line.show(streams.err, || format!("shrinking: {}", sizes(&shrunk.trial)));
        written = write(shrunk);
    });
    line.finish();
    written?;
    write(&shrunk)?;
    Ok(shrunk)
}

pub(super) fn json_line(shrunk: &Shrunk, file: &str) -> String {
    let steps = shrunk.trial.plan.steps.len();
    let mut line = serde_json::json!({ "file": file, "steps": steps, "find": shrunk.find });
    let notices = Notices::of(&shrunk.trial);
    if !notices.is_empty() {
        line["notices"] = serde_json::json!(notices);
    }
    format!("{line}\n")
}

pub(super) fn sizes(trial: &Trial) -> String {
    let plan = &trial.plan;
    let records: u64 = plan.producers.values().map(|producer| producer.records).sum();
    format!(
        "steps {}, brokers {}, records {records}, events {}",
        plan.steps.len(),
        plan.cluster.brokers,
        trial.history.events.len()
    )
}
