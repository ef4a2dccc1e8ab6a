//! `retrial check`: finds the delivery semantics of a program, or of the programs of a scenario.

use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, anyhow, bail};
use retrial_check::{
    FINDING_HEADER, Options, Outcome, Program, Progress, Status, describe, discover,
};
use retrial_plan::Plan;
use retrial_report::{Origin, fit, quoted};
use retrial_scenario::Scenario;
use retrial_viewer::{Page, PageRun};

use super::{
    args::Check,
    exit::Exit,
    interrupt::Interrupt,
    junit::Junit,
    outputs,
    page::run_one,
    progress::LiveLine,
    scenarios,
    streams::{Destination, Streams},
    sweep::threads,
};

#[allow(clippy::disallowed_methods, reason = "wall-clock time, only for the JUnit report")]
pub(super) fn check(args: &Check, streams: &mut Streams) -> anyhow::Result<Exit> {
    let began = Instant::now();
    let reports = [("--junit", args.junit.as_deref()), ("--html", args.html.as_deref())];
    outputs::check(&reports, args.file.as_slice())?;
    if let Some(file) = &args.junit {
        let mut junit = Junit::new(streams.layout());
        junit.add_error("unfinished", "the check ended before it had results", String::new());
        junit.write(file, Duration::ZERO)?;
    }
    let Some(plan) = plan(args, streams)? else { return Ok(Exit::AsExpected) };
    if !plan.is_repeatable() {
        bail!("this command needs a deterministic trial: no real time and no real server");
    }
    if !args.json {
        streams.print(&fit(&describe(&plan), streams.layout().width))?;
    }
    let (outcome, is_interrupted) = search(&plan, args, streams)?;
    streams.eprint(&outcome.notices.lines("warning: "))?;
    let files = write_findings(&outcome, &plan, args)?;
    let layout = streams.layout();
    streams.print(&match args.json {
        true => format!("{}\n", outcome.json(&files)),
        false => layout.finish(fit_except_commands(&outcome.text(&files), layout.width)),
    })?;
    if let Some(file) = args.junit.as_ref().filter(|_| !is_interrupted) {
        let mut junit = Junit::new(layout);
        for claim in outcome.claim_reports(&files) {
            junit.add_claim(&plan.name, claim);
        }
        junit.write(file, began.elapsed())?;
    }
    if let Some(file) = &args.html {
        write_page(file, &outcome, &plan, &files, streams)?;
    }
    Ok(match outcome.status() {
        _ if is_interrupted => Exit::Interrupted,
        Status::Holds => Exit::AsExpected,
        Status::NotChecked | Status::Unknown | Status::Violated => Exit::NotAsExpected,
        Status::Crashed => Exit::Crashed,
    })
}

/// Returns the plan to check; `None` if it was only to be written.
fn plan(args: &Check, streams: &mut Streams) -> anyhow::Result<Option<Plan>> {
    let mut plan = match &args.file {
        Some(file) => {
            let variant = args.variant.as_deref().filter(|it| *it != retrial_report::BASE);
            scenarios::load_plan(file, &args.overrides, variant, streams)?
        }
        None if args.program.is_empty() => {
            bail!(
                "name a scenario file, or a program after `--`: retrial check -- python3 billing.py"
            )
        }
        None => {
            if let Some(file) = &args.write {
                check_new_scenario(file)?;
            }
            let (name, text) = infer_scenario(args, streams)?;
            let scenario =
                Scenario::load(&name, &format!("{name}.scenario.toml"), &text, &args.overrides);
            let plan = scenario.map_err(|problems| anyhow!("\n{problems}"))?.plan;
            if let Some(file) = &args.write {
                scenarios::write(file, &text)?;
                let next = format!("retrial check {}\n", quoted(&file.display().to_string()));
                streams.print(&(fit(&describe(&plan), streams.layout().width) + &next))?;
                return Ok(None);
            }
            streams.consent.check(&plan)?;
            plan
        }
    };
    Arc::make_mut(&mut plan).run.seed = args.seed.unwrap_or(plan.run.seed);
    Ok(Some(Arc::unwrap_or_clone(plan)))
}

fn check_new_scenario(file: &Path) -> anyhow::Result<()> {
    if file.exists() {
        bail!("--write {}: the file exists, and is not overwritten", file.display());
    }
    if file.parent().is_some_and(|dir| !["", "."].map(Path::new).contains(&dir)) {
        bail!("--write must be in the current directory, because the program runs there");
    }
    Ok(())
}

/// Runs the program of the command line, and returns the name and the text of its scenario.
fn infer_scenario(args: &Check, streams: &mut Streams) -> anyhow::Result<(String, String)> {
    let value = match args.value.as_deref() {
        Some(file) if Path::new(file).is_file() => {
            let bytes = scenarios::read(Path::new(file), Scenario::MAX_BYTES as u64)?;
            Some(String::from_utf8(bytes).with_context(|| format!("--value {file} is not UTF-8"))?)
        }
        // Both a JSON object and a placeholder have a brace.
        Some(text) if !text.contains('{') => {
            bail!("--value {text} is not a file, a JSON object, or a text with {{i}} or {{uuid}}")
        }
        text => text.map(str::to_owned),
    };
    let program = Program {
        command: args.program.clone(),
        env: args.env.iter().cloned().collect(),
        value,
        topic: args.topic.clone(),
        line: args.line.clone(),
        outputs: args.output.clone(),
    };
    let mut line = LiveLine::new(streams);
    let found = discover(&program, |what| line.show(streams.err, || what.to_owned()));
    line.finish();
    found.map_err(anyhow::Error::msg)
}

/// Returns the result, and whether Ctrl-C cut the search short.
#[allow(clippy::disallowed_methods, reason = "wall-clock time, only for --for")]
fn search(plan: &Plan, args: &Check, streams: &mut Streams) -> anyhow::Result<(Outcome, bool)> {
    let options = Options {
        required: args.expect.clone(),
        only: args.only.clone(),
        skip: args.skip.clone(),
        pairs: args.pairs,
        outputs: args.output.clone(),
        malformed: args.malformed.clone(),
        fails_fast: args.fail_fast,
        shard: args.shard,
        threads: threads(args.jobs),
    };
    let interrupt = match streams.destination {
        Destination::Process => Interrupt::listen(&[]),
        Destination::Buffers => Interrupt::default(),
    };
    let mut line = LiveLine::new(streams);
    let began = Instant::now();
    let outcome = retrial_check::check(plan, &options, |progress| {
        if matches!(progress, Progress::Random(_))
            && began.elapsed() >= args.time.unwrap_or_default().0
        {
            return ControlFlow::Break(());
        }
        line.show(streams.err, || match progress {
            Progress::Planned(done, planned) => format!("{done} of {planned} rounds"),
            Progress::Random(done) => format!("{done} random rounds"),
            Progress::Reducing(done, all) => format!("reducing finding {done} of {all}"),
        });
        if interrupt.is_pressed() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    });
    line.finish();
    Ok((outcome.map_err(anyhow::Error::msg)?, interrupt.finish()))
}

/// Writes each finding as a scenario file, and returns their paths.
fn write_findings(outcome: &Outcome, plan: &Plan, args: &Check) -> anyhow::Result<Vec<String>> {
    // A scenario's programs are in its own directory.
    let beside = args.file.as_deref().and_then(Path::parent).filter(|_| plan.has_programs());
    let shard =
        Some(args.shard).filter(|shard| shard.count > 1).map(|it| format!("shard {}", it.index));
    let scenario = args.file.as_deref().map(scenarios::name);
    let mut files: Vec<String> = Vec::new();
    for finding in &outcome.findings {
        let parts =
            [scenario.clone(), args.variant.clone(), Some(outcome.title(finding)), shard.clone()];
        let name = parts.into_iter().flatten().collect::<Vec<_>>().join(" ");
        let words = name.split(|it: char| !it.is_alphanumeric()).filter(|word| !word.is_empty());
        let stem = words.collect::<Vec<_>>().join("-");
        let candidates = (1..).map(|number| {
            let suffix = if number == 1 { String::new() } else { format!("-{number}") };
            beside.unwrap_or(Path::new("")).join(format!("{stem}{suffix}.scenario.toml"))
        });
        let is_free = |file: &PathBuf| {
            let head = scenarios::read(file, FINDING_HEADER.len() as u64);
            let is_replaceable =
                !file.exists() || head.is_ok_and(|it| it == FINDING_HEADER.as_bytes());
            is_replaceable
                && Some(file) != args.file.as_ref()
                && !files.contains(&file.display().to_string())
        };
        let file = candidates.into_iter().find(is_free).expect("there are numbers without end");
        scenarios::write(&file, &outcome.to_file(finding))?;
        files.push(file.display().to_string());
    }
    Ok(files)
}

/// Wraps a report, but not its command lines, which have to be copied whole.
fn fit_except_commands(text: &str, width: usize) -> String {
    let is_command = |line: &str| line.trim_start().starts_with("retrial run ");
    let lines = text.split_inclusive('\n');
    lines.map(|line| if is_command(line) { line.to_owned() } else { fit(line, width) }).collect()
}

/// Writes a page with the first trial of each finding.
fn write_page(
    file: &Path,
    outcome: &Outcome,
    plan: &Plan,
    files: &[String],
    streams: &mut Streams,
) -> anyhow::Result<()> {
    if outcome.findings.is_empty() {
        outputs::clear(file)?;
        return Ok(streams.eprint("note: --html shows findings, and there are none\n")?);
    }
    let runs = outcome.findings.iter().zip(files).map(|(finding, file)| {
        let title = outcome.title(finding);
        let origin = Origin { file: file.clone(), ..Origin::default() };
        let plan = Arc::new(finding.plan());
        (run_one(&plan, None, plan.run.seed), origin, title)
    });
    let runs: Vec<_> = runs.collect();
    let summary = describe(plan);
    let page = Page {
        title: &plan.title,
        summary: Some(&summary),
        takeaway: None,
        question: None,
        is_game: false,
        links: &[],
        language: None,
    };
    let shown = runs.iter().map(|((report, messages), origin, title)| PageRun {
        report,
        origin,
        name: Some(title),
        about: None,
        messages,
    });
    outputs::write(file, &page.html(&shown.collect::<Vec<_>>())).context("failed to write the page")
}
