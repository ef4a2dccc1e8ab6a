//! `retrial replay`: reruns the trials of a trace file, and compares them with the recording.

use std::{fs::File, io::BufReader};

use anyhow::Context;
use retrial_report::viewer::{Page, PageRun};
use retrial_report::{
    BASE, MAX_TRACE_BYTES, Notices, Tally, closing, logs, moment, read_trace, trial_page,
};

use super::page::{RecordedRun, run_traced};
use super::{args::Replay, exit::Exit, outputs, streams::Streams};

/// Returns the exit code that `run` would, or 3 if a trial did not repeat exactly.
#[allow(
    clippy::disallowed_methods,
    reason = "the user's file, and wall-clock time for the closing line"
)]
pub(super) fn replay(args: &Replay, streams: &mut Streams) -> anyhow::Result<Exit> {
    outputs::check(&[("--html", args.html.as_deref())], std::slice::from_ref(&args.file))?;
    let failed = || format!("failed to read {}", args.file.display());
    let file = File::open(&args.file).with_context(failed)?;
    // A pipe has no size, so reading counts the bytes too.
    let size = file.metadata().with_context(failed)?.len();
    retrial_scenario::check_size(&args.file, size, MAX_TRACE_BYTES, "a trace")?;
    let mut recordings = read_trace(BufReader::new(file)).with_context(failed)?;
    if let Some(other) = recordings.iter().find_map(|it| it.other_version(streams.build)) {
        streams.eprint(&format!(
            "warning: {} was written by {other}, and this is another version, {}, so its trial may differ\n",
            args.file.display(),
            streams.build
        ))?;
    }
    for recording in &mut recordings {
        let located = recording.locate(&args.file);
        located.with_context(|| format!("failed to replay {}", args.file.display()))?;
        streams.consent.admit(&mut recording.plan)?;
    }
    streams.consent.require_effect(recordings.iter().map(|recording| &recording.plan))?;
    let layout = streams.layout();
    let began = std::time::Instant::now();
    let mut exit = Exit::AsExpected;
    let mut runs: Vec<RecordedRun> = Vec::new();
    let mut comparison = String::new();
    for recording in &recordings {
        let (report, sent) =
            run_traced(&recording.plan, recording.variant.as_deref(), recording.seed);
        let trial = &report.trial;
        let mut tally = Tally::new(recording.plan.clone(), recording.variant.clone());
        (tally.is_exploratory, tally.is_repetition) = (true, true);
        tally.add(trial);
        exit = exit.worst(Exit::of_tally(&tally));
        if args.logs {
            streams.print(&logs(trial))?;
        }
        if let Some(until) = args.until {
            let shown = moment(&report, until, &layout)?;
            streams.print(&shown)?;
        } else if runs.is_empty() {
            streams.print(&trial_page(&report, recordings.len() - 1, None, &layout))?;
        }
        let variant = recording.variant.as_deref().unwrap_or(BASE);
        match recording.difference(trial) {
            None => comparison.push_str(&format!(
                "✓ {variant}, seed {}: the same trace again, {}\n",
                trial.seed,
                trial.digest()
            )),
            Some(difference) => {
                comparison.push_str(&format!("✗ {variant}: not the same trace: {difference}\n"));
                if let Some(other) = recording.other_version(streams.build) {
                    comparison.push_str(&format!("  to repeat it exactly, use {other}\n"));
                }
                exit = exit.worst(Exit::NotDeterministic);
            }
        }
        runs.push((report, sent));
    }
    let shown: Vec<_> = runs.iter().map(|(report, _)| report).collect();
    streams.print(&closing(
        &shown,
        Notices::default(),
        &recordings[0].origin,
        began.elapsed(),
        &layout,
    ))?;
    streams.print(&layout.finish(comparison))?;
    if let Some(file) = &args.html {
        let title = recordings[0].plan.title.as_str();
        let origin = &recordings[0].origin;
        let page = Page {
            title,
            summary: None,
            takeaway: None,
            question: None,
            links: &[],
            next_command: None,
            language: None,
        };
        let shown =
            runs.iter().map(|(report, messages)| PageRun { report, origin, about: None, messages });
        let html = page.html(&shown.collect::<Vec<_>>());
        outputs::write(file, &html).context("failed to write the page")?;
    }
    Ok(exit)
}
