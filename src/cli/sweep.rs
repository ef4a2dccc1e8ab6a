//! Runs many trials in parallel, with output that does not depend on the number of threads.
//!
//! Trials finish in any order. Their lines are buffered and printed in the order of the cases, and the totals are
//! order-independent.

use retrial_env::Lock;
use std::time::{Duration, Instant};
use std::{io, num::NonZeroUsize, ops::RangeInclusive, path::PathBuf, sync::Arc};

use anyhow::{Context, bail};
use retrial_plan::Plan;
use retrial_report::{
    Layout, Origin, Report, Tally, count, finished_line, logs, printed_lines, run_lines,
    sweep_coverage, sweep_holds, sweep_line, sweep_summary, write_trace,
};
use retrial_trial::Job;
use retrial_types::SortedMap;

use super::junit::{CaseResult, FirstFailure, Junit};
use super::streams::{Destination, Streams};
use super::{exit::Exit, interrupt::Interrupt, outputs, progress::Progress};

/// The limit on trials per sweep, which keeps a job and possibly some buffered output for each. Split larger ranges.
const MAX_TRIALS: u64 = 10_000_000;

/// One plan over its seeds.
pub(super) struct Case {
    pub plan: Arc<Plan>,
    pub variant: Option<String>,
    pub origin: Origin,
    pub seeds: RangeInclusive<u64>,
}

impl Case {
    fn seeds(&self) -> u64 {
        (self.seeds.end() - self.seeds.start()).saturating_add(1)
    }

    /// Returns its empty result. The arguments are those of [`Options`].
    pub(super) fn tally(&self, is_exploratory: bool, repeats_seed: bool) -> Tally {
        let mut tally = Tally::new(Arc::clone(&self.plan), self.variant.clone());
        tally.is_exploratory = is_exploratory;
        tally.is_repetition = repeats_seed && self.seeds() == 1;
        tally
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Format {
    Text,
    JsonLines,
}

/// Which seeds run twice, as a check of determinism.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Repeats {
    /// A sample, and only with real programs, which might observe something that is not simulated.
    Sample,
    All,
}

/// One seed in this many runs twice.
const SAMPLE: u64 = 20;

impl Repeats {
    /// Returns how often a seed runs.
    fn times(self, case: &Case, seed: u64) -> usize {
        let is_sample = (seed - case.seeds.start()).is_multiple_of(SAMPLE);
        let is_real = case.plan.has_programs() || case.plan.run.apache_kafka.is_some();
        let may_diverge = is_real && case.plan.is_repeatable();
        // A single seed is repeated only on request, with `--twice`.
        let is_sweep = case.seeds.start() != case.seeds.end();
        match self {
            Repeats::All => 2,
            Repeats::Sample if is_sweep && may_diverge && is_sample => 2,
            Repeats::Sample => 1,
        }
    }
}

pub(super) struct Options {
    pub format: Format,
    pub repeats: Repeats,
    pub threads: usize,
    pub trace: Option<PathBuf>,
    pub junit: Option<PathBuf>,
    /// True if the output of real programs is printed.
    pub shows_logs: bool,
    /// True if the guarantees that hold are listed, too.
    pub shows_holds: bool,
    /// True if a case may pass without expectations.
    pub is_exploratory: bool,
    /// True if a case with a single seed is a repetition, and not a test.
    pub repeats_seed: bool,
}

/// Returns the value of `--jobs`, or else the number of cores.
#[allow(clippy::disallowed_methods, reason = "parallelism affects no trial")]
pub(super) fn threads(jobs: Option<NonZeroUsize>) -> usize {
    jobs.or_else(|| std::thread::available_parallelism().ok()).map_or(1, NonZeroUsize::get)
}

#[allow(clippy::disallowed_methods, reason = "wall-clock time, only for the summary")]
pub(super) fn sweep(
    cases: Vec<Case>,
    options: &Options,
    streams: &mut Streams,
) -> anyhow::Result<Exit> {
    let began = Instant::now();
    let trials = cases.iter().map(Case::seeds).fold(0, u64::saturating_add);
    if trials > MAX_TRIALS {
        bail!("{trials} trials are too many for one run: at most {MAX_TRIALS} are allowed");
    }
    let mut jobs = Vec::new();
    let mut positions = Vec::new();
    let mut runs = 0;
    for (number, case) in cases.iter().enumerate() {
        for seed in case.seeds.clone() {
            let times = options.repeats.times(case, seed);
            for time in 0..times {
                let plan = Arc::clone(&case.plan);
                jobs.push(Job { plan, variant: case.variant.clone(), seed });
                positions.push(JobPosition { case: number, run: runs, is_first: time == 0, times });
            }
            runs += 1;
        }
    }
    let layout = streams.layout();
    let format = options.format;
    let interrupt = match streams.destination {
        Destination::Process => Interrupt::listen(&[]),
        Destination::Buffers => Interrupt::default(),
    };
    if format == Format::Text {
        streams.eprint(&opening(runs, jobs.len() - runs, options.threads))?;
    }
    let progress = Progress::new(streams, runs);
    let collector = Lock::new(Collector::new(cases, positions, options, layout, streams, progress));
    retrial_trial::sweep(
        &jobs,
        options.threads,
        |job| match options.trace {
            Some(_) => super::page::run_traced(&job.plan, job.variant.as_deref(), job.seed).0,
            None => Report::new(job.run()),
        },
        |index, report| {
            let mut collector = collector.lock();
            collector.on_trial_finished(index, report);
            if interrupt.is_pressed() {
                let _ = collector.summary(began.elapsed(), Exit::Interrupted);
                let _ = collector.write_junit(began.elapsed());
                std::process::exit(i32::from(Exit::Interrupted.code()));
            }
        },
    );
    let mut collector = collector.into_inner();
    collector.write_junit(began.elapsed())?;
    if let Some(error) = collector.failed_to_print.take() {
        return Err(error.into());
    }
    let exit = collector.exit();
    collector.summary(began.elapsed(), exit)?;
    if let Some(file) = &options.trace {
        outputs::write(file, &collector.traces.text).context("failed to write the trace")?;
    }
    Ok(exit)
}

/// Returns the first line of a sweep. A repetition is not a trial of its own, here or in any other count.
fn opening(trials: usize, repeated: usize, threads: usize) -> String {
    let twice = match repeated {
        0 => String::new(),
        _ => format!(", and repeating {repeated} to check determinism"),
    };
    format!("     Running {} on {}{twice}\n", count(trials, "trial"), count(threads, "thread"))
}

/// A reorder buffer: pieces of text arrive in any order and are released in the order of their indices.
#[derive(Default)]
pub(super) struct ReorderBuffer {
    waiting: SortedMap<usize, String>,
    next: usize,
    text: String,
}

impl ReorderBuffer {
    pub fn add(&mut self, index: usize, piece: String) {
        self.waiting.insert(index, piece);
        while let Some(piece) = self.waiting.remove(&self.next) {
            self.text.push_str(&piece);
            self.next += 1;
        }
    }

    /// Removes and returns the text that is in order so far.
    pub fn take(&mut self) -> String {
        std::mem::take(&mut self.text)
    }
}

/// The position of a job in the sweep.
struct JobPosition {
    /// The index of its case.
    case: usize,
    /// The index of its seed, counted across all cases.
    run: usize,
    /// False for the repetition of a seed.
    is_first: bool,
    /// How often the seed runs.
    times: usize,
}

struct CaseProgress {
    tally: Tally,
    origin: Origin,
    seeds: RangeInclusive<u64>,
    /// Kept only for `--junit`.
    first_failure: FirstFailure,
    /// The number of unfinished jobs.
    left: usize,
    /// By seed, the digest of a first run that is waiting for its repetition.
    digests: SortedMap<u64, String>,
}

struct Collector<'s, 'io> {
    cases: Vec<CaseProgress>,
    /// Indexed by job.
    positions: Vec<JobPosition>,
    /// The case whose line is printed next.
    next: usize,
    options: &'s Options,
    layout: Layout,
    lines: ReorderBuffer,
    traces: ReorderBuffer,
    progress: Progress,
    streams: &'s mut Streams<'io>,
    since: Instant,
    failed_to_print: Option<io::Error>,
}

impl<'s, 'io> Collector<'s, 'io> {
    #[allow(
        clippy::disallowed_methods,
        reason = "wall-clock time, only for the durations in the output"
    )]
    fn new(
        cases: Vec<Case>,
        positions: Vec<JobPosition>,
        options: &'s Options,
        layout: Layout,
        streams: &'s mut Streams<'io>,
        progress: Progress,
    ) -> Self {
        let cases = cases.into_iter().map(|case| CaseProgress {
            tally: case.tally(options.is_exploratory, options.repeats_seed),
            origin: case.origin,
            seeds: case.seeds,
            first_failure: FirstFailure::default(),
            left: 0,
            digests: SortedMap::new(),
        });
        let mut cases: Vec<_> = cases.collect();
        for position in &positions {
            cases[position.case].left += 1;
        }
        Collector {
            cases,
            positions,
            next: 0,
            options,
            layout,
            lines: ReorderBuffer::default(),
            traces: ReorderBuffer::default(),
            progress,
            streams,
            since: Instant::now(),
            failed_to_print: None,
        }
    }

    /// Handles the trial of job `index`.
    fn on_trial_finished(&mut self, index: usize, report: &Report) {
        let trial = &report.trial;
        let position = &self.positions[index];
        let case = &mut self.cases[position.case];
        case.left -= 1;
        if position.is_first {
            case.tally.add_report(report);
            let text = match (self.options.format, self.options.shows_logs) {
                (Format::Text, false) => String::new(),
                (Format::Text, true) => logs(trial),
                (Format::JsonLines, false) => run_lines(report, &case.origin),
                (Format::JsonLines, true) => {
                    printed_lines(trial) + &run_lines(report, &case.origin)
                }
            };
            self.lines.add(position.run, text);
            if self.options.junit.is_some() {
                case.first_failure.add(report, &self.layout);
            }
            if self.options.trace.is_some() {
                self.traces.add(position.run, write_trace(trial, &case.origin, self.streams.build));
            }
        }
        if position.times > 1 {
            let digest = trial.digest();
            match case.digests.remove(&trial.seed) {
                Some(other) if other != digest => {
                    // Sorted, so that the output does not depend on which run finished first.
                    let mut both = [&other, &digest];
                    both.sort();
                    case.tally.record_difference(trial.seed, both[0], both[1]);
                }
                Some(_) => {}
                None => {
                    case.digests.insert(trial.seed, digest);
                }
            }
        }
        if let Err(error) = self.print(position.is_first) {
            self.failed_to_print.get_or_insert(error);
        }
    }

    /// Prints the lines that are complete and next in order. `is_new` is false after a repetition.
    fn print(&mut self, is_new: bool) -> io::Result<()> {
        if is_new {
            self.progress.step(self.streams.err)?;
        }
        let mut text = self.lines.take();
        while let Some(case) = self.cases.get_mut(self.next).filter(|case| case.left == 0) {
            case.tally.wall = self.since.elapsed();
            self.since += case.tally.wall;
            if self.options.format == Format::Text {
                text.push_str(&sweep_line(&case.tally, &self.layout));
                if self.options.shows_holds {
                    text.push_str(&sweep_holds(&case.tally, &self.layout));
                }
                if self.options.shows_holds || case.tally.has_chaos() {
                    text.push_str(&sweep_coverage(&case.tally, &self.layout));
                }
            }
            self.next += 1;
        }
        if text.is_empty() {
            return Ok(());
        }
        let streams = &mut *self.streams;
        self.progress.suspend(|| streams.print(&text))
    }

    fn exit(&self) -> Exit {
        let exits = self.cases.iter().map(|case| Exit::of_tally(&case.tally));
        exits.fold(Exit::AsExpected, Exit::worst)
    }

    fn write_junit(&self, wall: Duration) -> anyhow::Result<()> {
        let Some(file) = &self.options.junit else { return Ok(()) };
        let mut junit = Junit::new(self.layout);
        for CaseProgress { tally, origin, seeds, first_failure, left, .. } in &self.cases {
            let is_undecided = *left > 0 && tally.failed == 0 && tally.difference.is_none();
            let exit = if is_undecided { Exit::Interrupted } else { Exit::of_tally(tally) };
            junit.add(&CaseResult { origin, seeds, tally, first_failure, exit });
        }
        junit.write(file, wall)
    }

    fn summary(&mut self, wall: Duration, exit: Exit) -> io::Result<()> {
        self.progress.finish();
        // After an interrupt, cases that never started are omitted.
        let begun = self.cases.iter().filter(|case| case.tally.runs > 0);
        let all = begun.map(|case| (&case.tally, &case.origin));
        let text = match self.options.format {
            Format::Text => sweep_summary(all, wall, &self.layout),
            Format::JsonLines => finished_line(&all.collect::<Vec<_>>(), exit.code()),
        };
        self.streams.print(&text)
    }
}
