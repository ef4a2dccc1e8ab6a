//! `retrial check`: finds the delivery semantics of a program, or of the programs of a scenario.

use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, anyhow, bail};
use retrial_check::{
    Discovered, FINDING_HEADER, Options, Outcome, Program, Progress, Sample, Status, describe,
    discover,
};
use retrial_plan::{OutputLevel, Plan, TextTemplate};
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

/// The file that a failed discovery leaves, and its first line.
const DRAFT: &str = "draft.scenario.toml";
const DRAFT_HEADER: &str =
    "# A draft by `retrial check`, which overwrites it as long as it has this line.\n";

/// The size limit of a file of samples.
const MAX_SAMPLE_BYTES: u64 = 64 << 20;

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
    let found = (!args.program.is_empty()).then(|| infer_scenario(args, streams)).transpose()?;
    let Some(plan) = plan(args, found.as_ref(), streams)? else { return Ok(Exit::AsExpected) };
    if !plan.is_repeatable() {
        bail!("this command needs a deterministic trial: no real time and no real server");
    }
    if !args.json {
        streams.print(&fit(&describe(&plan), streams.layout().width))?;
    }
    let levels = found.as_ref().map_or(&args.output, |it| &it.outputs);
    let (mut outcome, is_interrupted) =
        search(&plan, levels, args, streams).map_err(|error| match &found {
            Some(found) => with_draft(&error.to_string(), found, args),
            None => error,
        })?;
    if let Some(found) = found {
        outcome.add_discovery(found);
    }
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
fn plan(
    args: &Check,
    found: Option<&Discovered>,
    streams: &mut Streams,
) -> anyhow::Result<Option<Plan>> {
    let mut plan = match (&args.file, found) {
        (Some(file), _) => {
            let variant = args.variant.as_deref().filter(|it| *it != retrial_report::BASE);
            scenarios::load_plan(file, &args.overrides, variant, streams)?
        }
        (None, None) => {
            bail!(
                "name a scenario file, or a program after `--`: retrial check -- python3 billing.py"
            )
        }
        (None, Some(Discovered { name, text, gaps, doubt, .. })) => {
            let scenario = Scenario::load(name, DRAFT, text, &args.overrides);
            let plan = scenario.map_err(|problems| anyhow!("\n{problems}"))?.plan;
            if let Some(file) = &args.write {
                scenarios::write(file, text)?;
                for gap in gaps.iter().chain(doubt) {
                    streams.print(&fit(&format!("Left out: {gap}.\n"), streams.layout().width))?;
                }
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

/// True if a file does not exist, or is a draft.
fn is_free(file: &Path) -> bool {
    !file.exists()
        || scenarios::read(file, DRAFT_HEADER.len() as u64)
            .is_ok_and(|it| it == DRAFT_HEADER.as_bytes())
}

fn check_new_scenario(file: &Path) -> anyhow::Result<()> {
    if !is_free(file) {
        bail!("--write {}: the file exists, and is not overwritten", file.display());
    }
    if file.parent().is_some_and(|dir| !["", "."].map(Path::new).contains(&dir)) {
        bail!("--write must be in the current directory, because the program runs there");
    }
    Ok(())
}

/// Returns the samples of the command line, and lists where it has tombstones.
fn samples(args: &Check, tombstones: &mut Vec<String>) -> anyhow::Result<Vec<Sample>> {
    let read = |file: &Path| {
        String::from_utf8(scenarios::read(file, MAX_SAMPLE_BYTES)?).with_context(|| {
            format!("{} is not UTF-8. Write binary records as JSON (`kcat -s value=avro`), and pass --schema", file.display())
        })
    };
    let mut all: Vec<_> = args.request.iter().map(|it| it.sample(&args.header)).collect();
    for file in &args.records {
        all.extend(
            Sample::read_all(&file.display().to_string(), &read(file)?, tombstones)
                .map_err(anyhow::Error::msg)?,
        );
    }
    let value = match args.value.as_deref() {
        Some(file) if Path::new(file).is_file() => read(Path::new(file))?,
        // Both a JSON object and a placeholder have a brace.
        Some(text) if !text.contains('{') => {
            bail!("--value {text} is not a file, a JSON object, or a text with {{i}} or {{uuid}}")
        }
        Some(text) => text.to_owned(),
        None => return Ok(all),
    };
    if value.starts_with('{') && !TextTemplate(value.clone()).is_varied() {
        serde_json::from_str::<serde_json::Value>(&value)
            .map_err(|it| anyhow!("--value is not JSON: {it}"))?;
    }
    Ok(vec![Sample::of_value(&value)])
}

/// Runs the program of the command line, and returns its scenario.
fn infer_scenario(args: &Check, streams: &mut Streams) -> anyhow::Result<Discovered> {
    args.write.as_deref().map(check_new_scenario).transpose()?;
    let mut tombstones = Vec::new();
    let program = Program {
        command: args.program.clone(),
        env: args.env.iter().cloned().collect(),
        env_files: args.env_file.clone(),
        compose: args.compose.clone(),
        service: args.service.clone(),
        setup: args.setup.clone(),
        migrations: args.migrations.clone(),
        samples: samples(args, &mut tombstones)?,
        tombstones,
        value_formats: args.schema.clone(),
        key_formats: args.key_format.clone(),
        request: args.request.clone(),
        responses: args.respond.clone(),
        topic: args.topic.clone(),
        line: args.line.clone(),
        outputs: args.output.clone(),
    };
    let mut line = LiveLine::new(streams);
    let found = discover(&program, &mut |what| line.show(streams.err, || what.to_owned()));
    line.finish();
    let found = found.map_err(anyhow::Error::msg)?;
    for note in found.notes.iter().filter(|_| !args.json) {
        streams.print(&fit(&format!("{note}.\n"), streams.layout().width))?;
    }
    match &found.failure {
        Some(failure) => Err(with_draft(failure, &found, args)),
        None => Ok(found),
    }
}

/// Writes what has been discovered, and returns an error that says where.
fn with_draft(message: &str, found: &Discovered, args: &Check) -> anyhow::Error {
    let others = (2..).map(|number| format!("draft-{number}.scenario.toml").into());
    let file = args
        .write
        .clone()
        .into_iter()
        .chain([DRAFT.into()])
        .chain(others)
        .find(|it| is_free(it))
        .expect("there are numbers without end");
    match scenarios::write(&file, &format!("{DRAFT_HEADER}{}", found.text)) {
        Ok(()) => {
            let file = quoted(&file.display().to_string()).to_string();
            anyhow!(
                "{message}\n  = note: the draft of its scenario is in {file}. To see all that it prints: retrial run {file} --logs"
            )
        }
        Err(error) => anyhow!("{message}\n  = note: {error:#}"),
    }
}

/// Returns the result, and whether Ctrl-C cut the search short.
#[allow(clippy::disallowed_methods, reason = "wall-clock time, only for --for")]
fn search(
    plan: &Plan,
    levels: &[(String, OutputLevel)],
    args: &Check,
    streams: &mut Streams,
) -> anyhow::Result<(Outcome, bool)> {
    let options = Options {
        required: args.expect.clone(),
        only: args.only.clone(),
        skip: args.skip.clone(),
        pairs: args.pairs,
        outputs: levels.to_vec(),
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
