//! `retrial run`: reports one scenario in full, or summarises several scenarios or seeds.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, bail};
use retrial_report::{
    BASE, Notices, RELEASE, Tally, Tone, closing, count, difference, fit, logs, trial_page,
    variant_line, write_trace,
};
use retrial_scenario::{Problems, Variables};
use retrial_verdicts::Trial;

use super::args::{Run, Seeds};
use super::junit::{CaseResult, FirstFailure, Junit};
use super::page::{RecordedRun, page, run_one, run_traced, run_without_messages};
use super::scenarios::{self, Loaded, description};
use super::sweep::{self, Case, Format};
use super::{exercise, exit::Exit, lessons, narration, outputs, streams::Streams};

pub(super) fn run(args: &Run, streams: &mut Streams) -> anyhow::Result<Exit> {
    let reports = [("--junit", &args.junit), ("--trace", &args.trace), ("--html", &args.html)];
    outputs::check(&reports.map(|(flag, file)| (flag, file.as_deref())), &args.paths)?;
    let layout = streams.layout();
    let write_error = |kind: &str, message: &str, text: String| {
        let Some(file) = &args.junit else { return Ok(()) };
        let mut junit = Junit::new(layout);
        junit.add_error(kind, message, text);
        junit.write(file, Duration::ZERO)
    };
    // Fail before the trials if the file is not writable. This also replaces the results of an earlier run, and remains
    // if the process is killed.
    write_error("unfinished", "the run ended before it had results", String::new())?;
    let (loaded, mut cases) = match prepare(args, streams) {
        Ok(Ok(prepared)) => prepared,
        Ok(Err(problems)) => {
            let texts: Vec<String> = problems.iter().map(ToString::to_string).collect();
            let message = "invalid scenario files; nothing was run";
            write_error("invalid-scenario", message, texts.join("\n"))?;
            if args.json {
                for problem in problems.iter().flat_map(Problems::to_json) {
                    streams.print(&format!("{problem}\n"))?;
                }
            }
            scenarios::print_problems(&problems, streams)?;
            return Ok(Exit::BadInput);
        }
        Err(error) => {
            write_error("bad-input", &format!("{error}; nothing was run"), format!("{error:#}"))?;
            return Err(error);
        }
    };
    if is_full_report(args) && args.seed.is_none() && loaded[0].scenario.exercise.is_some() {
        let seed = exercise::deciding_seed(&loaded[0].scenario, sweep::threads(args.jobs));
        cases.iter_mut().for_each(|case| case.seeds = seed..=seed);
        let (exit, ran) = report_in_full(args, &loaded[0], &cases, streams)?;
        streams.print(&exercise::result(&loaded[0].scenario, &ran[0].0, &layout))?;
        return Ok(exit);
    }
    if is_full_report(args) {
        return Ok(report_in_full(args, &loaded[0], &cases, streams)?.0);
    }
    let options = sweep::Options {
        format: if args.json { Format::JsonLines } else { Format::Text },
        repeats: if args.twice { sweep::Repeats::All } else { sweep::Repeats::Sample },
        threads: sweep::threads(args.jobs),
        trace: args.trace.clone(),
        junit: args.junit.clone(),
        shows_logs: args.logs,
        shows_holds: is_one_file(args),
        is_exploratory: is_exploratory(args),
        repeats_seed: repeats_seed(args),
    };
    sweep::sweep(cases, &options, streams)
}

fn is_one_file(args: &Run) -> bool {
    matches!(&args.paths[..], [path] if path.is_file() || lessons::find(path).is_some())
}

/// One run of one file shows what happens. Anything else is a test, of which often only the exit code is read.
fn is_exploratory(args: &Run) -> bool {
    is_one_file(args) && args.seeds.is_none()
}

/// True if a case with a single seed is run in order to look at that seed, and not as a test.
fn repeats_seed(args: &Run) -> bool {
    is_exploratory(args) || args.seed.is_some()
}

fn is_full_report(args: &Run) -> bool {
    is_exploratory(args) && !args.json
}

/// The scenarios, and the cases that the arguments select from them.
type Prepared = (Vec<Loaded>, Vec<Case>);

/// Does everything that can fail before the first trial. The inner error lists the problems in the scenario files.
fn prepare(args: &Run, streams: &mut Streams) -> anyhow::Result<Result<Prepared, Vec<Problems>>> {
    let mut overrides = args.overrides.clone();
    overrides.extend(args.kafka.as_deref().map(prepare_release).transpose()?);
    let mut loaded = match scenarios::load(&args.paths, &overrides)? {
        Ok(loaded) => loaded,
        Err(problems) => return Ok(Err(problems)),
    };
    set_exercises_apart(&mut loaded, &args.paths, streams)?;
    loaded.iter_mut().for_each(|it| it.origin.env = streams.consent.given.names());
    let mut cases = select(&loaded, &args.variant, args.seeds.as_ref(), args.seed)?;
    if args.seeds.is_none() && args.seed.is_none() {
        use_seeds_of_files(args, &loaded, &mut cases, streams)?;
    }
    cases.iter_mut().try_for_each(|case| streams.consent.admit(&mut case.plan))?;
    streams.consent.require_effect(cases.iter().map(|case| &case.plan))?;
    // The command that repeats a case must not be refused.
    for Case { origin, plan, .. } in &mut cases {
        origin.env.retain(|name| Variables::is_used(name, plan));
    }
    if args.kafka.is_some() && cases.iter().any(|case| case.plan.has_broker_bugs()) {
        streams.eprint("note: [historical-bugs] changes only simulated clients. Apache Kafka's brokers are not affected\n")?;
    }
    if args.stacks && !is_full_report(args) {
        bail!("--stacks needs exactly one scenario file");
    }
    if let Some(file) = &args.trace {
        outputs::check_is_writable(file, outputs::Kind::Trace)
            .context("failed to write the trace")?;
    }
    if let Some(file) = &args.html {
        if !is_full_report(args) {
            bail!("--html needs exactly one scenario file");
        }
        outputs::check_is_writable(file, outputs::Kind::Page)
            .context("failed to write the page")?;
    }
    Ok(Ok((loaded, cases)))
}

/// Gives the cases of a test the `run.seeds` of their files. An exercise is a test even alone, since one seed is easy to pass.
fn use_seeds_of_files(
    args: &Run,
    loaded: &[Loaded],
    cases: &mut [Case],
    streams: &mut Streams,
) -> io::Result<()> {
    let mut left_out = 0;
    for Loaded { scenario, origin } in loaded {
        let (file, seeds, own) = (&origin.file, &scenario.seeds, scenario.plan.run.seed);
        if *seeds == (own..=own) {
            continue;
        }
        // Retrial's own tests run the thousands of trials of its lessons.
        let is_lesson = scenario.exercise.is_none() && lessons::is_name(Path::new(file));
        if is_one_file(args) && scenario.exercise.is_none() {
            let (first, last) = seeds.clone().into_inner();
            // A lesson is read in one trial.
            if scenario.teaches.is_empty() {
                streams.eprint(&format!(
                    "note: one file runs one seed. For its run.seeds, pass --seeds {first}..={last}\n"
                ))?;
            }
        } else if is_lesson || (args.trace.is_some() && !is_full_report(args)) {
            left_out += 1;
        } else {
            let of_file = cases.iter_mut().filter(|case| case.origin.file == *file);
            of_file.for_each(|case| case.seeds = seeds.clone());
        }
    }
    if left_out > 0 {
        streams.eprint(&format!(
            "note: the run.seeds of {} are left out: built-in lessons and --trace use one seed\n",
            count(left_out, "file")
        ))?;
    }
    Ok(())
}

/// Leaves out the exercises that come with Retrial, unless they are named. They fail until a copy of them is solved.
fn set_exercises_apart(
    loaded: &mut Vec<Loaded>,
    named: &[PathBuf],
    streams: &mut Streams,
) -> io::Result<()> {
    let is_exercise = |one: &mut Loaded| {
        let file = Path::new(&one.origin.file);
        one.scenario.exercise.is_some()
            && lessons::is_name(file)
            && !named.iter().any(|path| path == file)
    };
    match loaded.extract_if(.., is_exercise).count() {
        0 => Ok(()),
        _ => streams
            .eprint("note: the exercises are not run. Solve the first with `retrial play e01`\n"),
    }
}

/// Prepares a release of Apache Kafka, downloading it if necessary, and returns the override that selects it in a plan.
pub(super) fn prepare_release(release: &str) -> anyhow::Result<String> {
    super::programs::prepare_release(release)?;
    Ok(format!("{RELEASE}{release}"))
}

/// Returns the cases to run: base and variants, each with its seeds.
pub(super) fn select(
    loaded: &[Loaded],
    variant: &str,
    seeds: Option<&Seeds>,
    seed: Option<u64>,
) -> anyhow::Result<Vec<Case>> {
    let mut cases = Vec::new();
    for one in loaded {
        let run = &one.scenario.plan.run;
        let own = seed.unwrap_or(run.seed);
        let more = run.trials.filter(|_| seed.is_none()).map_or(0, |it| it.saturating_sub(1));
        let seeds =
            seeds.map_or(own..=own.saturating_add(more.into()), |Seeds(range)| range.clone());
        let variants = one.scenario.variants.iter();
        let variants = variants.map(|changed| (Some(changed.id.as_str()), &changed.plan));
        for (id, plan) in [(None, &one.scenario.plan)].into_iter().chain(variants) {
            if variant == "all" || variant == id.unwrap_or(BASE) {
                cases.push(Case {
                    plan: Arc::clone(plan),
                    variant: id.map(str::to_owned),
                    origin: one.origin.clone(),
                    seeds: seeds.clone(),
                });
            }
        }
    }
    if cases.is_empty() {
        let variants = loaded.iter().flat_map(|one| &one.scenario.variants);
        let known: Vec<_> = [BASE].into_iter().chain(variants.map(|it| it.id.as_str())).collect();
        bail!("no variant `{variant}`; there are: all, {}", known.join(", "));
    }
    Ok(cases)
}

/// Runs the seeds of a case until one fails. Returns their result, and the trial that shows it best: the one that failed, or else
/// the first that missed a rate which is not met, or else the last.
fn run_case(args: &Run, case: &Case) -> (Tally, RecordedRun) {
    let run = match (args.twice || args.trace.is_some(), args.html.is_some()) {
        (true, _) => run_traced,
        (false, true) => run_one,
        (false, false) => run_without_messages,
    };
    let mut tally = case.tally(true, true);
    let (mut last, mut first_unmet) = (None, None);
    for seed in case.seeds.clone() {
        let ran = run(&case.plan, case.variant.as_deref(), seed);
        tally.add_report(&ran.0);
        if tally.failed > 0 {
            return (tally, ran);
        }
        if first_unmet.is_none() && ran.0.trial.expectation_results.iter().any(|it| !it.met) {
            first_unmet = Some(ran.clone());
        }
        last = Some(ran);
    }
    let shown = first_unmet.filter(|_| !tally.passed()).or(last);
    (tally, shown.expect("a case has a seed"))
}

/// Runs one scenario, and reports its first case in full and the others briefly.
#[allow(clippy::disallowed_methods, reason = "wall-clock time, only for the closing line")]
fn report_in_full(
    args: &Run,
    loaded: &Loaded,
    cases: &[Case],
    streams: &mut Streams,
) -> anyhow::Result<(Exit, Vec<RecordedRun>)> {
    let layout = streams.layout();
    let names = cases.iter().filter_map(|case| case.variant.as_ref()).map(String::len);
    let width = names.max().unwrap_or(0);
    let began = Instant::now();
    let mut exit = Exit::AsExpected;
    let mut ran: Vec<RecordedRun> = Vec::new();
    let mut junit = Junit::new(layout);
    let mut notices = Notices::default();
    for case in cases {
        let variant = case.variant.as_deref();
        let started = Instant::now();
        let (mut tally, (mut report, sent)) = run_case(args, case);
        let (first, last) = case.seeds.clone().into_inner();
        if report.trial.seed > first && tally.failed > 0 {
            streams.print(&format!("Seeds {first} to {} passed.\n", report.trial.seed - 1))?;
        }
        tally.wall = started.elapsed();
        let repetition = args.twice.then(|| repeat(case, &report.trial, &mut tally));
        tally.conclude(&mut report);
        narration::limit(&loaded.scenario, &mut report);
        if args.logs {
            streams.print(&logs(&report.trial))?;
        }
        let about = description(&loaded.scenario, variant).filter(|_| report.begins_as_written());
        if ran.is_empty() {
            streams.print(&trial_page(&report, cases.len() - 1, about, &layout))?;
            if cases.len() > 1 {
                streams.print("\n")?;
            }
        } else {
            streams.print(&variant_line(&report, about, width, &layout))?;
        }
        if args.stacks && ran.is_empty() {
            streams.print(&layout.finish(super::programs::stacks(
                &case.plan,
                &report.trial,
                args.query.as_deref(),
            )))?;
        }
        if let Some(repetition) = repetition {
            streams.print(&layout.finish(repetition))?;
            notices.merge(tally.notices.clone());
        }
        let own_exit = Exit::of_tally(&tally);
        if first < last && tally.failed == 0 {
            // The title of a finding that is fixed still says what went wrong.
            let verdict = match tally.passed() {
                true => Tone::Good.paint(&format!("PASS  on seeds {first} to {last}")),
                false => Tone::Bad.paint(&format!("FAIL  on seeds {first} to {last}")),
            };
            let coverage = tally.coverage().into_iter().filter(|_| tally.is_sweep_of_faults());
            let coverage: String = coverage.map(|line| fit(&line, layout.width)).collect();
            streams.print(&layout.finish(format!("\n{verdict}\n{coverage}")))?;
        }
        exit = exit.worst(own_exit);
        if args.junit.is_some() {
            let mut first_failure = FirstFailure::default();
            first_failure.add(&report, &layout);
            junit.add(&CaseResult {
                origin: &case.origin,
                seeds: &case.seeds,
                tally: &tally,
                first_failure: &first_failure,
                exit: own_exit,
            });
        }
        ran.push((report, sent));
    }
    for paragraph in narration::ending(&loaded.scenario, &ran[0].0) {
        streams.print(&retrial_report::takeaway(&paragraph, &layout))?;
    }
    let shown: Vec<_> = ran.iter().map(|(report, _)| report).collect();
    streams.print(&closing(&shown, notices, &loaded.origin, began.elapsed(), &layout))?;
    write_files(args, loaded, &ran, streams.build)?;
    if let Some(file) = &args.junit {
        junit.write(file, began.elapsed())?;
    }
    Ok((exit, ran))
}

/// Writes the files of `--trace` and `--html`.
fn write_files(
    args: &Run,
    loaded: &Loaded,
    ran: &[RecordedRun],
    build: &str,
) -> anyhow::Result<()> {
    let Loaded { scenario, origin } = loaded;
    if let Some(file) = &args.trace {
        let text: String =
            ran.iter().map(|(report, _)| write_trace(&report.trial, origin, build)).collect();
        outputs::write(file, &text).context("failed to write the trace")?;
    }
    if let Some(file) = &args.html {
        let html = page(scenario, origin, ran, &[], None);
        outputs::write(file, &html).context("failed to write the page")?;
    }
    Ok(())
}

/// Runs a case again, and returns the line that compares the traces.
fn repeat(case: &Case, first: &Trial, tally: &mut Tally) -> String {
    let (again, _) = retrial_trial::run_traced(&case.plan, case.variant.as_deref(), first.seed);
    let Some(difference) = difference(first, &again) else {
        return format!("    twice: the same trace, {}\n", first.digest());
    };
    tally.record_difference(first.seed, &first.digest(), &again.digest());
    format!("    ✗ not deterministic: {difference}\n")
}
