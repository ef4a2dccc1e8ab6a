//! `retrial check`: finds the delivery semantics of a program, or of the programs of a scenario.

use std::ops::ControlFlow;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, anyhow, bail};
use retrial_check::{
    CheckError, Discovered, Fault, Options, Outcome, Program, Progress, Sample, describe, discover,
};
use retrial_env::Lock;
use retrial_harness::report::{CheckReport, Conclusion, Severity, Status};
use retrial_plan::{Plan, TextTemplate};
use retrial_report::{Tone, fit, quoted};
use retrial_scenario::{Acceptance, Scenario, toml_key};
use retrial_viewer::check_page;
use tokio::signal::unix::SignalKind;

use super::{
    args::Check,
    contract,
    exit::Exit,
    interrupt::Interrupt,
    junit::Junit,
    outputs,
    page::run_one,
    progress::LiveLine,
    results::{Programs, Results},
    scenarios, secrets,
    streams::{Destination, Streams},
    sweep::threads,
    variables::Given,
};

/// The file that a failed discovery leaves, and its first line.
const DRAFT: &str = "draft.scenario.toml";
const DRAFT_HEADER: &str =
    "# A draft by `retrial check`, which overwrites it as long as it has this line.\n";

/// The reports in the output directory.
const PAGE: &str = "report.html";
const JSON: &str = "report.json";
const JUNIT: &str = "junit.xml";

/// The most findings whose trials are repeated for the page. The others show only their evidence.
const MAX_PAGE_RUNS: usize = 8;

/// The size limit of a file of samples.
const MAX_SAMPLE_BYTES: u64 = 64 << 20;

#[allow(clippy::disallowed_methods, reason = "wall-clock time, only for the JUnit report")]
pub(super) fn check(args: &Check, streams: &mut Streams) -> anyhow::Result<Exit> {
    let began = Instant::now();
    let reports = [("--junit", args.junit.as_deref()), ("--html", args.html.as_deref())];
    outputs::check(&reports, &[args.file.as_slice(), &args.records, &args.env_file].concat())?;
    let interrupt = match streams.destination {
        Destination::Process => Interrupt::listen(&[SignalKind::terminate()]),
        Destination::Buffers => Interrupt::default(),
    };
    // Before the search, there are no results that a signal would have to wait for.
    interrupt.finish();
    discard_old_reports(args, streams)?;
    let found = (!args.program.is_empty()).then(|| infer_scenario(args, streams)).transpose()?;
    let (plan, accepted) = plan(args, found.as_ref(), streams)?;
    if !plan.is_repeatable() {
        bail!("this command needs a deterministic trial: no real time and no real server");
    }
    let options = options(args, found.as_ref(), accepted);
    match (&args.write, &found, &args.file) {
        (Some(file), Some(found), _) => {
            return contract::write(file, found, &plan, &options, streams);
        }
        (.., Some(file)) if args.update => return contract::update(file, &plan, &options, streams),
        _ if args.json => {}
        _ => streams.print(&fit(&describe(&plan), streams.layout().width))?,
    }
    interrupt.defer();
    let mut outcome =
        search(&plan, &options, args, &interrupt, streams).map_err(|error| match &found {
            Some(found) => with_draft(&error.to_string(), found, args, &streams.consent.given),
            None => error.into(),
        })?;
    if let Some(found) = found {
        outcome.add_discovery(found);
    }
    let mut report = outcome.report(interrupt.finish());
    for question in report.questions.iter_mut().filter(|_| args.file.is_none()) {
        let line = format!("contract.{}.{}", toml_key(&question.of), question.answer);
        question.flag = Some(format!("--set {}", quoted(&line)));
    }
    // A full disk must not cost the result.
    let saved = save(&outcome, &mut report, &plan, args, began.elapsed(), streams);
    for warning in &report.warnings {
        streams.eprint(&format!("warning: {warning}\n"))?;
    }
    streams.print(&match args.json {
        true => serde_json::to_string(&report)? + "\n",
        false => retrial_check::text(&report, &streams.layout()),
    })?;
    saved?;
    Ok(match report.result {
        Conclusion::Pass => Exit::AsExpected,
        Conclusion::Fail if outcome.status() == Status::Crashed => Exit::Crashed,
        Conclusion::Fail => Exit::NotAsExpected,
        Conclusion::Interrupted => Exit::Interrupted,
    })
}

/// Makes sure that a check that dies leaves no green report of an earlier one, and that the reports can be written.
fn discard_old_reports(args: &Check, streams: &Streams) -> anyhow::Result<()> {
    let mut junit = Junit::new(streams.layout());
    junit.add_error("unfinished", "the check ended before it had results", String::new());
    if let Some(out) = &args.out {
        let results = Results::at(out)?;
        results.clear(args.file.as_slice());
        results.path(PAGE).and(results.path(JSON))?;
        results.write(&results.path(JUNIT)?, &junit.xml(Duration::ZERO)?)?;
    }
    args.html.as_deref().map(|it| outputs::clear(it, outputs::Kind::Page)).transpose()?;
    args.junit.iter().try_for_each(|file| junit.write(file, Duration::ZERO))
}

/// Returns the output directory of the check of a scenario, without the results of its last run.
fn results(args: &Check, scenario: &str, has_passed: bool) -> anyhow::Result<Option<Results>> {
    if let Some(out) = &args.out {
        return Results::at(out).map(Some);
    }
    let shard = (args.shard.count > 1).then(|| format!("shard {}", args.shard.index));
    let name = format!(
        "{scenario} {} {}",
        args.variant.as_deref().unwrap_or_default(),
        shard.unwrap_or_default()
    );
    Results::remove(&name, args.file.as_slice());
    (!has_passed).then(|| Results::named(&name)).transpose()
}

/// Returns the plan to check and its known findings.
fn plan(
    args: &Check,
    found: Option<&Discovered>,
    streams: &mut Streams,
) -> anyhow::Result<(Plan, Vec<Acceptance>)> {
    let scenario = match (&args.file, found) {
        (Some(file), _) => scenarios::load_one(file, &args.overrides)?
            .map_err(|problems| anyhow!("\n{problems}"))?,
        (None, None) => {
            bail!(
                "name a scenario file, or a program after `--`: retrial check -- python3 billing.py"
            )
        }
        (None, Some(Discovered { name, text, .. })) => {
            Scenario::load(name, DRAFT, text, &args.overrides)
                .map_err(|problems| anyhow!("\n{problems}"))?
        }
    };
    for name in scenario.accepted.iter().flat_map(|it| it.under.iter().flatten()) {
        name.parse::<Fault>().map_err(|it| {
            anyhow!("{}: `accept.under` has the unknown fault `{name}`: {it}", scenario.file)
        })?;
    }
    let variant = args.variant.as_deref().filter(|it| *it != retrial_report::BASE);
    let mut plan = Arc::clone(scenarios::plan_of(&scenario, variant)?);
    streams.consent.admit(&mut plan)?;
    streams.eprint(&streams.consent.unused(&[&plan]))?;
    let mut plan = Arc::unwrap_or_clone(plan);
    plan.run.seed = args.seed.unwrap_or(plan.run.seed);
    Ok((plan, scenario.accepted))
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
fn samples(
    args: &Check,
    headers: &[(String, String)],
    tombstones: &mut Vec<String>,
) -> anyhow::Result<Vec<Sample>> {
    let read = |file: &Path| {
        String::from_utf8(scenarios::read(file, MAX_SAMPLE_BYTES)?).with_context(|| {
            format!("{} is not UTF-8. Write binary records as JSON (`kcat -s value=avro`), and pass --schema", file.display())
        })
    };
    let mut all: Vec<_> = args.request.iter().map(|it| it.sample(headers)).collect();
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
    let (credentials, headers): (_, Vec<_>) =
        args.header.iter().cloned().partition(|it| it.1.contains("${"));
    let program = Program {
        command: args.program.clone(),
        env: streams.consent.given.of_env.clone(),
        variables: streams.consent.given.values.clone(),
        credentials,
        env_files: args.env_file.clone(),
        compose: args.compose.clone(),
        service: args.service.clone(),
        setup: args.setup.clone(),
        migrations: args.migrations.clone(),
        samples: samples(args, &headers, &mut tombstones)?,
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
    secrets::add(&found.variables, &found.text);
    for note in found.notes.iter().filter(|_| !args.json) {
        streams.print(&fit(&format!("{note}.\n"), streams.layout().width))?;
    }
    match &found.failure {
        Some(failure) => Err(with_draft(failure, &found, args, &streams.consent.given)),
        None => Ok(found),
    }
}

/// Writes what has been discovered, and returns an error that says where.
fn with_draft(message: &str, found: &Discovered, args: &Check, given: &Given) -> anyhow::Error {
    let write = || {
        if let Some(file) = &args.write {
            return scenarios::write(file, &format!("{DRAFT_HEADER}{}", found.text))
                .map(|()| file.clone());
        }
        let results =
            results(args, &found.name, false)?.expect("a failure has an output directory");
        let file = results.new_path("draft", "scenario.toml");
        results.write(&file, &Programs::here().add_to(&found.text)).map(|()| file)
    };
    match write() {
        Ok(file) => anyhow!(
            "{message}\n  = note: to see all that it prints, run the draft of its scenario: {} --logs",
            Programs::here().command(&file, given)
        ),
        Err(error) => anyhow!("{message}\n  = note: {error:#}"),
    }
}

fn options(args: &Check, found: Option<&Discovered>, accepted: Vec<Acceptance>) -> Options {
    Options {
        accepted,
        required: args.expect.clone(),
        only: args.only.clone(),
        skip: args.skip.clone(),
        pairs: args.pairs,
        outputs: found.map_or(&args.output, |found| &found.outputs).clone(),
        malformed: args.malformed.clone(),
        fails_fast: args.fail_fast,
        shard: args.shard,
        threads: threads(args.jobs),
    }
}

/// Runs the search, and shows its progress and its findings on standard error.
#[allow(clippy::disallowed_methods, reason = "wall-clock time, only for --for and for progress")]
fn search(
    plan: &Plan,
    options: &Options,
    args: &Check,
    interrupt: &Interrupt,
    streams: &mut Streams,
) -> Result<Outcome, CheckError> {
    let mut line = LiveLine::new(streams);
    line.show(streams.err, || "making serial runs".to_owned());
    let began = Instant::now();
    let outcome = retrial_check::check(plan, options, |progress| {
        let err = &mut *streams.err;
        match progress {
            Progress::Random(_) if began.elapsed() >= args.time.unwrap_or_default().0 => {
                return ControlFlow::Break(());
            }
            Progress::Planned(done, all) => line.show(err, || format!("{done} of {all} rounds")),
            Progress::Random(done) => line.show(err, || format!("{done} random rounds")),
            Progress::Reducing(done, all) => {
                line.show(err, || format!("reducing finding {done} of {all}"))
            }
            Progress::Found(severity, what) => {
                let what = secrets::mask(what);
                let label = match severity {
                    Severity::Failure => Tone::Bad.paint("    FOUND"),
                    Severity::Accepted => Tone::Warning.paint(" ACCEPTED"),
                    Severity::Allowed => Tone::Warning.paint("  ALLOWED"),
                };
                line.print(
                    err,
                    &format!("{label} [{:5.1}s] {what}", began.elapsed().as_secs_f64()),
                );
            }
        }
        if interrupt.is_pressed() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    });
    line.finish();
    outcome
}

/// Writes the findings and the reports, and adds their paths to the report.
fn save(
    outcome: &Outcome,
    report: &mut CheckReport,
    plan: &Plan,
    args: &Check,
    wall: Duration,
    streams: &mut Streams,
) -> anyhow::Result<()> {
    let results = results(args, &plan.name, report.result == Conclusion::Pass)?;
    if let Some(results) = &results {
        let programs = Programs::of(plan);
        for (finding, shown) in outcome.findings.iter().zip(&mut report.findings) {
            let file = results.new_path(&shown.title, "scenario.toml");
            results.write(&file, &programs.add_to(&outcome.to_file(finding)))?;
            (shown.command, shown.file) = (
                Some(programs.command(&file, &streams.consent.given)),
                Some(file.display().to_string()),
            );
        }
        if let Some(tables) = Some(outcome.acceptances()).filter(|it| !it.is_empty()) {
            let text = format!(
                "\n# At the end of a scenario, these keep known findings from failing its check.\n{tables}"
            );
            results.write(&results.new_path("accept", "toml"), &text)?;
        }
    }
    let write = |name, copy: Option<&Path>, text: &str| {
        results.iter().try_for_each(|it| it.write(&it.path(name)?, text))?;
        copy.map_or(Ok(()), |file| outputs::write(file, text))
    };
    let mut junit = Junit::new(streams.layout());
    junit.add_check(report);
    write(JUNIT, args.junit.as_deref(), &junit.xml(wall)?)?;
    if let Some(file) =
        args.html.clone().or(results.as_ref().map(|it| it.path(PAGE)).transpose()?)
    {
        let mut line = LiveLine::new(streams);
        line.show(streams.err, || "writing the page".to_owned());
        let html = page(report, outcome, threads(args.jobs));
        line.finish();
        write(PAGE, args.html.as_deref(), &html)?;
        report.page = Some(file.display().to_string());
    }
    write(JSON, None, &(serde_json::to_string(report)? + "\n"))
}

/// Returns the page, with the trials of the first findings.
fn page(report: &CheckReport, outcome: &Outcome, threads: usize) -> String {
    let most = if report.result == Conclusion::Interrupted { 0 } else { MAX_PAGE_RUNS };
    let plans: Vec<_> =
        outcome.findings.iter().take(most).map(|it| Arc::new(it.plan())).enumerate().collect();
    let runs = Lock::new(Vec::new());
    let run = |(index, plan): &(usize, Arc<Plan>)| {
        let run = run_one(plan, None, plan.run.seed);
        runs.lock().push((*index, run));
    };
    retrial_trial::sweep(&plans, threads, run, |_, ()| {});
    let mut runs = runs.into_inner();
    runs.sort_by_key(|it| it.0);
    check_page(report, &runs.into_iter().map(|it| it.1).collect::<Vec<_>>())
}
