//! `retrial check`: finds the delivery semantics of a program, or of the programs of a scenario.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, anyhow, bail};
use retrial_check::locate::locate;
use retrial_check::{CheckError, Fault, Options, Outcome, Progress, describe};
use retrial_discover::{Discovered, Program, Sample, discover};
use retrial_env::Lock;
use retrial_harness::report::{
    CheckReport, Conclusion, Finding, Location, Question, Severity, Shard, Status,
};
use retrial_plan::{Plan, TextTemplate};
use retrial_report::viewer::check_page;
use retrial_report::{Tone, fit, quoted};
use retrial_scenario::{Acceptance, MAX_SAMPLE_FILE_BYTES, Scenario, decode, to_toml};
use tokio::signal::unix::SignalKind;
use xxhash_rust::xxh3::xxh3_64;

use super::{
    args::{Check, Merge, Reports},
    contract,
    exit::Exit,
    interrupt::Interrupt,
    junit::Junit,
    page::{RecordedRun, run_one},
    results::{JSON, Programs, Results, file_stem},
    review::Pending,
    sarif::{sarif, source},
    scenarios::{self, DRAFT_HEADER, SUFFIX},
    secrets,
    streams::{Destination, Streams},
    sweep::threads,
    variables::Given,
    worker::{Estimate, Limits, Update, Updates},
};

/// The file that a failed discovery leaves.
const DRAFT: &str = "draft.scenario.toml";

/// The other reports in the output directory.
const PAGE: &str = "report.html";
const JUNIT: &str = "junit.xml";
const SARIF: &str = "report.sarif";

/// The most findings whose trials are repeated for the page. The others show only their evidence.
const MAX_PAGE_RUNS: usize = 8;

/// The size limit of a report.
const MAX_REPORT_BYTES: u64 = 64 << 20;

#[allow(
    clippy::disallowed_methods,
    reason = "wall-clock time, only for the budget and the reports"
)]
pub(super) fn check(args: &Check, streams: &mut Streams) -> anyhow::Result<Exit> {
    let began = Instant::now();
    let interrupt = match streams.destination {
        Destination::Process => Interrupt::listen(&[SignalKind::terminate()]),
        Destination::Buffers => Interrupt::default(),
    };
    let limits = Limits {
        interrupt,
        began,
        budget: args.budget.map(|budget| budget.0),
        deadline: Default::default(),
        trial_time: Default::default(),
    };
    if args.write.is_some() {
        if !args.discovers() && !args.overrides.is_empty() {
            bail!("`--set` cannot be used with `--write` of an existing scenario: edit the file");
        }
        // There are no results that a signal would have to wait for.
        limits.interrupt.finish();
    }
    discard_old_reports(&args.reports, args.file.as_slice(), streams)?;
    let found =
        match args.discovers().then(|| infer_scenario(args, &limits, streams)).transpose()? {
            Some(None) => {
                let outcome = Outcome::unstarted(
                    "program",
                    args.seed.unwrap_or(1),
                    &options(args, None, Vec::new()),
                );
                let session = Session {
                    args,
                    limits: &limits,
                    programs: Programs::here(),
                    source: None,
                    shard: None,
                    pending: Pending::default(),
                    announced: RefCell::default(),
                };
                return session.conclude(&outcome, streams);
            }
            found => found.flatten(),
        };
    let (plan, accepted, text) = plan(args, found.as_ref(), streams)?;
    let deadline = limits.deadline.clone();
    let options = Options { deadline, ..options(args, found.as_ref(), accepted) };
    match (&args.write, &found) {
        (Some(file), Some(found)) => {
            let text = discovered_text(args, found, text);
            return contract::write(file, &text, &found.gaps, &plan, &options, streams);
        }
        (Some(file), None) => return contract::update(file, &plan, &options, streams),
        _ if args.reports.json => {}
        _ => streams.print(&fit(&describe(&plan), streams.layout().width))?,
    }
    let session = Session {
        args,
        limits: &limits,
        programs: Programs::of(&plan),
        source: source(args),
        shard: shard(&text, plan.run.seed, &options, streams.build),
        pending: pending(args, found.as_ref(), text, &streams.consent.given),
        announced: RefCell::default(),
    };
    let outcome = session.search(plan, options, streams).map_err(|error| match &found {
        Some(found) => with_draft(&error.to_string(), found, args, &streams.consent.given),
        None => error.into(),
    });
    // The search's own error matters more.
    let mut outcome = outcome.inspect_err(|_| drop(session.restore_announced()))?;
    if let Some(found) = found {
        outcome.add_discovery(found.notes, found.gaps);
    }
    session.conclude(&outcome, streams)
}

/// Returns the scenario to save. Only the one that was discovered has comments, so it is preferred unless `--set` has changed it.
fn discovered_text(args: &Check, found: &Discovered, overridden: String) -> String {
    if args.overrides.is_empty() { found.text.clone() } else { overridden }
}

/// Says where the patches of a check belong. `overridden` is its scenario with the values of `--set`.
fn pending(args: &Check, found: Option<&Discovered>, overridden: String, given: &Given) -> Pending {
    let flag = |name: &str, value: &str| format!(" --{name} {}", quoted(value));
    let mut flags = String::from_iter(args.expect.iter().map(|own| flag("expect", &own.text)));
    flags.extend(args.skip.iter().map(|fault| flag("skip", fault.id())));
    flags.extend(args.variant.iter().map(|id| flag("variant", id)));
    flags.extend(args.kafka.iter().map(|release| flag("kafka", release)));
    let (file, discovered) = match found {
        Some(found) => {
            (file_stem(&found.name) + SUFFIX, Some(discovered_text(args, found, overridden)))
        }
        None => {
            flags.extend(args.overrides.iter().map(|set| flag("set", set)));
            (args.file.clone().unwrap_or_default().display().to_string(), None)
        }
    };
    Pending { file, discovered, flags: flags + &given.flags(), questions: BTreeMap::new() }
}

/// Describes the shard that runs here; `None` if the check is not split. `scenario` has references in place of secrets.
fn shard(scenario: &str, seed: u64, options: &Options, build: &str) -> Option<Shard> {
    let retrial_search::Shard { index, count } =
        Some(options.shard).filter(|shard| shard.count > 1)?;
    let shared =
        Options { shard: retrial_search::Shard { index: 0, count }, threads: 1, ..options.clone() };
    let hash = xxh3_64(format!("{build} {seed} {shared:?} {scenario}").as_bytes());
    Some(Shard { index, count, check: format!("{hash:016x}"), reference: None })
}

/// Merges the reports of shards.
pub(super) fn merge(
    Merge { files, reports: args }: &Merge,
    streams: &mut Streams,
) -> anyhow::Result<Exit> {
    let read = |file: &PathBuf| -> anyhow::Result<_> {
        let report: CheckReport = serde_json::from_slice(&retrial_scenario::read_whole(
            file,
            MAX_REPORT_BYTES,
            "a report",
        )?)
        .with_context(|| format!("{} is not the {JSON} of a check", file.display()))?;
        Ok((file.display().to_string(), report))
    };
    // They may be in the output directory, and an error must not leave a green report there.
    let reports: anyhow::Result<Vec<_>> = files.iter().map(read).collect();
    let is_in_out = |file: &PathBuf| {
        args.out.as_ref().is_some_and(|out| {
            out.join(JSON).canonicalize().ok() == Some(file.canonicalize().unwrap_or_default())
        })
    };
    if files.iter().any(is_in_out) {
        bail!("--out has the results of a shard, which the merged ones would replace");
    }
    discard_old_reports(args, &[], streams)?;
    let mut report = retrial_check::merge(reports?)?;
    let results = args.out.as_deref().map(Results::at).transpose()?;
    let saved = save_report(&mut report, &[], results.as_ref(), Duration::ZERO, streams);
    print(&report, saved, args, streams)
}

/// Prints a report, and then the error with which saving it has failed: a full disk must not cost the result.
fn print(
    report: &CheckReport,
    saved: anyhow::Result<()>,
    args: &Reports,
    streams: &mut Streams,
) -> anyhow::Result<Exit> {
    for warning in &report.warnings {
        streams.eprint(&format!("warning: {warning}\n"))?;
    }
    streams.print(&match args.json {
        true => serde_json::to_string(report)? + "\n",
        false => retrial_check::text(report, &streams.layout(), args.verbose),
    })?;
    saved?;
    Ok(match report.result {
        Conclusion::Pass => Exit::AsExpected,
        Conclusion::Fail if report.findings.iter().any(|it| it.status == Status::Crashed) => {
            Exit::Crashed
        }
        Conclusion::Fail => Exit::NotAsExpected,
        Conclusion::Interrupted => Exit::Interrupted,
    })
}

/// Makes sure that a check that dies leaves no green report of an earlier one, and that the reports can be written.
fn discard_old_reports(
    args: &Reports,
    inputs: &[PathBuf],
    streams: &Streams,
) -> anyhow::Result<()> {
    let Some(out) = &args.out else { return Ok(()) };
    let (results, mut junit) = (Results::at(out)?, Junit::new(streams.layout()));
    junit.add_error("unfinished", "the check ended before it had results", String::new());
    results.clear(inputs);
    results.path(PAGE).and(results.path(JSON)).and(results.path(SARIF))?;
    results.write(&results.path(JUNIT)?, &junit.xml(Duration::ZERO)?)
}

/// Returns the output directory of the check of a scenario, without the results of its last run.
fn results(args: &Check, scenario: &str, has_passed: bool) -> anyhow::Result<Option<Results>> {
    if let Some(out) = &args.reports.out {
        return Results::at(out).inspect(|results| results.clear(args.file.as_slice())).map(Some);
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

/// Returns the plan to check, its known findings, and its text without the values of variables.
fn plan(
    args: &Check,
    found: Option<&Discovered>,
    streams: &mut Streams,
) -> anyhow::Result<(Plan, Vec<Acceptance>, String)> {
    let scenario = match (args.scenario(), found) {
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
    let text = to_toml(&plan);
    streams.consent.admit(&mut plan)?;
    streams.consent.require_effect([&plan])?;
    let mut plan = Arc::unwrap_or_clone(plan);
    plan.run.seed = args.seed.unwrap_or(plan.run.seed);
    Ok((plan, scenario.accepted, text))
}

/// Returns the samples of the command line, and lists where it has tombstones.
fn samples(
    args: &Check,
    headers: &[(String, String)],
    tombstones: &mut Vec<String>,
) -> anyhow::Result<Vec<Sample>> {
    let read = |file: &Path| {
        let bytes = retrial_scenario::read_whole(file, MAX_SAMPLE_FILE_BYTES, "samples")?;
        decode(file, &bytes).map_err(|error| {
            anyhow!("{error}\n  = help: write binary records as JSON (`kcat -s value=avro`), and pass --schema")
        })
    };
    let mut all: Vec<_> = args.request.iter().map(|it| it.sample(headers)).collect();
    for given in &args.records {
        let json = serde_json::from_str::<serde_json::Value>(given);
        // Both a JSON object and a placeholder have a brace.
        let (origin, lines) = match &json {
            _ if Path::new(given).exists() => (&**given, read(Path::new(given))?),
            _ if !given.contains('{') => bail!(
                "--records {given} is not a file, a JSON object, or a text with {{i}} or {{uuid}}"
            ),
            _ if Sample::is_record(given) => ("--records", given.clone()),
            Err(error) if given.starts_with('{') && !TextTemplate(given.clone()).is_varied() => {
                bail!("--records is not JSON: {error}")
            }
            _ => {
                all.push(Sample::of_value(given));
                continue;
            }
        };
        all.extend(Sample::read_all(origin, &lines, tombstones).map_err(anyhow::Error::msg)?);
    }
    Ok(all)
}

/// Runs the program of the command line, and returns its scenario; `None` if a limit is reached first.
fn infer_scenario(
    args: &Check,
    limits: &Limits,
    streams: &mut Streams,
) -> anyhow::Result<Option<Discovered>> {
    let help = "to update its contract, leave out the program and its samples";
    args.write.iter().try_for_each(|file| scenarios::check_new(file, help))?;
    let mut tombstones = Vec::new();
    let (credentials, headers): (_, Vec<_>) =
        args.header.iter().cloned().partition(|it| it.1.contains("${"));
    let Options { required, outputs, .. } = options(args, None, Vec::new());
    let schemas = || args.schema.iter();
    let program = Program {
        command: args.program.clone(),
        env: streams.consent.given.of_env.clone(),
        variables: streams.consent.given.values.clone(),
        credentials,
        env_files: args.env_file.clone(),
        compose: args.compose.clone(),
        services: args.service.clone(),
        setup: args.setup.clone(),
        migrations: args.migrations.clone(),
        samples: samples(args, &headers, &mut tombstones)?,
        tombstones,
        value_formats: schemas().filter(|schema| !schema.starts_with("key:")).cloned().collect(),
        key_formats: schemas()
            .filter_map(|schema| schema.strip_prefix("key:"))
            .map(str::to_owned)
            .collect(),
        request: args.request.clone(),
        responses: args.respond.clone(),
        topic: args.topic.clone(),
        line: args.line.clone(),
        outputs,
        overrides: args.overrides.clone(),
        needs_order: required.contains(&retrial_check::Semantics::Ordered),
        is_to_be_saved: args.write.is_some(),
    };
    let phase = move |updates: Updates| {
        discover(&program, &mut |what, trials| _ = updates.status(what, Estimate::Trials(trials)))
    };
    let Some(found) = limits.run(streams, phase, |_, _| String::new()) else { return Ok(None) };
    let found = found.map_err(anyhow::Error::msg)?;
    secrets::add(&found.variables, &found.text);
    for note in found.notes.iter().filter(|_| !args.reports.json) {
        streams.print(&fit(&format!("{note}.\n"), streams.layout().width))?;
    }
    match &found.failure {
        Some(failure) => Err(with_draft(failure, &found, args, &streams.consent.given)),
        None => Ok(Some(found)),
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
    let outputs = args.expect.iter().filter_map(|required| required.output.clone());
    Options {
        accepted,
        required: args.expect.iter().flat_map(|required| required.semantics.clone()).collect(),
        only: args.only.clone(),
        skip: args.skip.clone(),
        pairs: args.pairs,
        outputs: found.map_or_else(|| outputs.collect(), |found| found.outputs.clone()),
        malformed: args.expect.iter().rev().find_map(|required| required.malformed.clone()),
        fails_fast: args.fail_fast,
        shard: args.shard,
        threads: threads(args.jobs),
        deadline: Default::default(),
    }
}

/// What the search and the reports of a check share.
struct Session<'s> {
    args: &'s Check,
    limits: &'s Limits,
    programs: Programs,
    source: Option<String>,
    shard: Option<Shard>,
    /// It has no questions.
    pending: Pending,
    /// The files whose commands have been printed, with their texts.
    announced: RefCell<BTreeMap<PathBuf, String>>,
}

impl Session<'_> {
    /// Runs the search, and shows and saves each finding when it is found. If a limit is reached, returns the results so far.
    fn search(
        &self,
        plan: Plan,
        options: Options,
        streams: &mut Streams,
    ) -> Result<Outcome, CheckError> {
        let mut so_far = Outcome::unstarted(&plan.name, plan.run.seed, &options);
        let (mut shown, mut asked) = (BTreeSet::new(), BTreeSet::new());
        let on_results = |outcome: Outcome, streams: &Streams| {
            let (mut report, mut text) = (self.report(&outcome, true), String::new());
            let titles = outcome.findings.iter().map(|finding| outcome.stable_title(finding));
            let new = titles.enumerate().filter(|(index, title)| {
                shown.insert((report.findings[*index].severity, title.clone()))
            });
            let new: Vec<_> = new.collect();
            if new.iter().any(|(index, _)| report.findings[*index].severity == Severity::Failure) {
                // If this fails, it does so again at the end, and is reported then.
                let _ = self.save(&outcome, &mut report, &[], streams);
            }
            for (index, title) in new {
                let finding = &report.findings[index];
                text += &announcement(&title, finding, self.limits, streams);
                if let (Severity::Failure, Some(file)) = (finding.severity, &finding.file) {
                    let scenario = self.programs.add_to(&outcome.to_file(&outcome.findings[index]));
                    self.announced.borrow_mut().insert(file.into(), scenario);
                }
            }
            for question in outcome.early_questions() {
                if asked.insert((question.of.clone(), question.answer.clone())) {
                    text +=
                        &early_question(&self.with_write_command(question), self.limits, streams);
                }
            }
            so_far = outcome;
            secrets::mask(&text).into_owned()
        };
        let time = self.args.time.unwrap_or_default().0;
        let phase = move |updates| {
            retrial_check::check(&plan, &options, reporter(updates, time, options.threads))
        };
        self.limits.run(streams, phase, on_results).unwrap_or(Ok(so_far))
    }

    fn report(&self, outcome: &Outcome, is_interrupted: bool) -> CheckReport {
        let shard =
            self.shard.clone().map(|shard| Shard { reference: outcome.reference.clone(), ..shard });
        let mut report = outcome.report(is_interrupted);
        report.questions =
            report.questions.into_iter().map(|it| self.with_write_command(it)).collect();
        CheckReport { source: self.source.clone(), shard, ..report }
    }

    /// Names the `--write` that saves the contract, if that answers a question.
    fn with_write_command(&self, mut question: Question) -> Question {
        if question.what.ends_with(retrial_history::Question::UNSAVED) {
            let file = quoted(&self.pending.file);
            question.what += &match self.pending.discovered {
                Some(_) => format!(". To save it, repeat this command with `--write {file}`"),
                None => format!(". To save it, run `retrial check --write {file}`"),
            };
        }
        question
    }

    /// Saves and prints the report of a check that has ended or has been stopped.
    fn conclude(&self, outcome: &Outcome, streams: &mut Streams) -> anyhow::Result<Exit> {
        let Session { args, limits, .. } = *self;
        let mut report = self.report(
            outcome,
            limits.interrupt.is_pressed() || !outcome.is_decided(args.min_coverage),
        );
        let has_page = args.reports.out.is_some() || report.result != Conclusion::Pass;
        let shown = outcome.findings.iter().zip(&report.findings);
        let most =
            if args.fail_fast && report.result == Conclusion::Fail { 1 } else { MAX_PAGE_RUNS };
        let shown = shown.take(if has_page { most } else { 0 }).map(|(finding, shown)| {
            let needs_line = shown.cause.is_some() && shown.severity == Severity::Failure;
            (Arc::new(finding.plan()), needs_line.then(|| shown.clone()))
        });
        let (plans, threads) = (Vec::from_iter(shown), threads(args.jobs));
        let runs = limits.run(
            streams,
            move |updates| page_runs(&plans, threads, &updates),
            |_, _| String::new(),
        );
        limits.interrupt.finish();
        let (runs, locations): (Vec<_>, Vec<_>) = runs.into_iter().flatten().unzip();
        for (finding, location) in report.findings.iter_mut().zip(locations) {
            finding.location = location;
        }
        let saved = self.save(outcome, &mut report, &runs, streams);
        print(&report, saved, &args.reports, streams)
    }

    /// Writes the findings and the reports, and adds their paths to the report. `runs` are the trials of the first findings.
    fn save(
        &self,
        outcome: &Outcome,
        report: &mut CheckReport,
        runs: &[RecordedRun],
        streams: &Streams,
    ) -> anyhow::Result<()> {
        let results = results(self.args, &report.name, report.result == Conclusion::Pass)?;
        let page =
            results.as_ref().map(|results| results.path(PAGE)).transpose()?.unwrap_or_default();
        secrets::withhold_values(|| {
            own_words(outcome, report, &self.programs, streams)
                + &self.pending.to_json()
                + "retrial review"
                + &self.programs.command(&page, &streams.consent.given)
        });
        if let Some(results) = &results {
            for (finding, shown) in outcome.findings.iter().zip(&mut report.findings) {
                let file = results.new_path(&shown.title, "scenario.toml");
                results.write(&file, &self.programs.add_to(&outcome.to_file(finding)))?;
                shown.command = Some(self.programs.command(&file, &streams.consent.given));
                shown.file = Some(file.display().to_string());
            }
            if !report.questions.is_empty() {
                let questions = (1..).zip(report.questions.clone()).collect();
                let command = Pending { questions, ..self.pending.clone() }.save(results)?;
                report
                    .questions
                    .iter_mut()
                    .for_each(|question| question.command = Some(command.clone()));
            }
            if let Some(tables) = Some(outcome.acceptances()).filter(|it| !it.is_empty()) {
                let text = format!(
                    "\n# At the end of a scenario, these keep known findings from failing its check.\n{tables}"
                );
                results.write(&results.new_path("accept", "toml"), &text)?;
            }
        }
        self.restore_announced()?;
        save_report(report, runs, results.as_ref(), self.limits.began.elapsed(), streams)
    }

    /// Writes the files of printed commands again if newer results lack them, as they do those of withdrawn findings.
    fn restore_announced(&self) -> anyhow::Result<()> {
        for (file, text) in self.announced.borrow().iter().filter(|(file, _)| !file.exists()) {
            Results::at(file.parent().expect("it is in an output directory"))?.write(file, text)?;
        }
        Ok(())
    }
}

/// Returns the text of a check's results without anything that they quote from a program.
fn own_words(
    outcome: &Outcome,
    report: &CheckReport,
    programs: &Programs,
    streams: &Streams,
) -> String {
    let mut bare = report.clone();
    for finding in &mut bare.findings {
        (finding.violation, finding.evidence) = (None, Vec::new());
        // The reason for an unknown verdict may quote an output.
        finding.advice.take_if(|_| finding.status == Status::Unknown);
    }
    bare.questions.iter_mut().for_each(|question| question.what.clear());
    let plans = outcome.findings.iter().map(|finding| programs.add_to(&to_toml(&finding.plan())));
    let junit = junit_of(&bare, streams).xml(Duration::ZERO).unwrap_or_default();
    plans.chain([check_page(&bare, &[]), sarif(&bare), junit, outcome.acceptances()]).collect()
}

fn junit_of(report: &CheckReport, streams: &Streams) -> Junit {
    let mut junit = Junit::new(streams.layout());
    junit.add_check(report);
    junit
}

/// Returns the callback of a search, which goes on at random until it has taken this time.
#[allow(clippy::disallowed_methods, reason = "wall-clock time, only for --for and for progress")]
fn reporter(
    updates: Updates,
    time: Duration,
    threads: usize,
) -> impl FnMut(Progress) -> ControlFlow<()> {
    /// What reducing a finding costs, in trials of one member without faults. A round costs about one.
    const REDUCTION: usize = 6;
    let (began, mut first_round) = (Instant::now(), None);
    let roughly = move |trials: usize| Estimate::Roughly(trials.div_ceil(threads) as u32);
    move |progress| match progress {
        Progress::Random(_) if began.elapsed() >= time => ControlFlow::Break(()),
        Progress::Random(done) => {
            let end = began.checked_add(time).map(Estimate::At);
            updates.send(Update::Status(format!("{done} random rounds"), end))
        }
        Progress::Planned(done, all) => {
            let since = *first_round.get_or_insert_with(Instant::now);
            let estimate = match done {
                0 => roughly(all),
                _ => Estimate::At(since + since.elapsed().mul_f64(all as f64 / done as f64)),
            };
            updates.status(&format!("{done} of {all} rounds"), estimate)
        }
        Progress::Reducing(done, all) => {
            let left = (REDUCTION * all.saturating_sub(done)).div_ceil(threads) + REDUCTION;
            updates.status(
                &format!("reducing finding {done} of {all}"),
                Estimate::Roughly(left as u32),
            )
        }
        Progress::Doing(what, trials) => updates.status(what, Estimate::Trials(trials)),
        Progress::Results(outcome) => updates.send(Update::Results(Box::new(outcome.clone()))),
        Progress::Restarting(difference) => {
            let difference = secrets::mask(difference);
            updates.send(Update::Note(format!(
                "    Longer serial runs show more than the first ones: {difference}. \
                 The check begins again, and judges its findings so far by those."
            )))
        }
    }
}

/// Returns the line about a new finding and, if it fails the check, its violation and command. The report has the evidence.
/// It names no fault, because the reduction may show that another is to blame.
fn announcement(title: &str, finding: &Finding, limits: &Limits, streams: &Streams) -> String {
    let (label, details) = match finding.severity {
        Severity::Failure => {
            let what = finding.violation.iter().chain(&finding.advice).take(1);
            let what = what.map(|what| fit(&format!("    {what}"), streams.layout().width));
            let command = finding.command.iter().map(|command| format!("    {command}\n"));
            (Tone::Bad.paint("    FOUND"), what.chain(command).collect::<String>() + "\n")
        }
        Severity::Accepted => (Tone::Warning.paint(" ACCEPTED"), String::new()),
        Severity::Allowed => (Tone::Warning.paint("  ALLOWED"), String::new()),
    };
    let seconds = limits.began.elapsed().as_secs_f64();
    streams.layout().finish(format!("{label} [{seconds:5.1}s] {title}\n{details}"))
}

/// Returns the lines about a question that needs no fault, so that its owner need not wait for the search.
fn early_question(question: &Question, limits: &Limits, streams: &Streams) -> String {
    let ([what, request, patch], layout) = (question.lines(), streams.layout());
    let (label, seconds) = (Tone::Bad.paint(" QUESTION"), limits.began.elapsed().as_secs_f64());
    let text = fit(&format!("    {what}\n    {request}\n"), layout.width);
    let hint = "to answer it now, press Ctrl-C and run `retrial review`";
    layout.finish(format!("{label} [{seconds:5.1}s] {hint}\n{text}    {patch}\n\n"))
}

/// Writes a report as JUnit XML, as a page, as SARIF and as JSON, and adds the path of the page to it.
fn save_report(
    report: &mut CheckReport,
    runs: &[RecordedRun],
    results: Option<&Results>,
    wall: Duration,
    streams: &Streams,
) -> anyhow::Result<()> {
    let Some(results) = results else { return Ok(()) };
    let write = |name, text: &str| results.write(&results.path(name)?, text);
    write(JUNIT, &junit_of(report, streams).xml(wall)?)?;
    write(PAGE, &check_page(report, runs))?;
    report.page = Some(results.path(PAGE)?.display().to_string());
    write(SARIF, &sarif(report))?;
    write(JSON, &(serde_json::to_string(report)? + "\n"))
}

/// Repeats the trials of findings, for the page, and locates those that come with their report.
fn page_runs(
    findings: &[(Arc<Plan>, Option<Finding>)],
    threads: usize,
    updates: &Updates,
) -> Vec<(RecordedRun, Option<Location>)> {
    let trials = findings.len() + findings.iter().filter(|(_, finding)| finding.is_some()).count();
    let _ = updates.status(
        "replaying the findings for their source lines",
        Estimate::Roughly(2 * trials.div_ceil(threads) as u32),
    );
    let runs = Lock::new(BTreeMap::new());
    let run = |(index, (plan, finding)): &(usize, &(Arc<Plan>, Option<Finding>))| {
        let run = run_one(plan, None, plan.run.seed);
        let state =
            finding.as_ref().and_then(|finding| locate(plan, &run.0.trial, Some(finding), None));
        runs.lock().insert(*index, (run, state.map(|state| state.location)));
    };
    retrial_trial::sweep(&Vec::from_iter(findings.iter().enumerate()), threads, run, |_, ()| {});
    runs.into_inner().into_values().collect()
}
