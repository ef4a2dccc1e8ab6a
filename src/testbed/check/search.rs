//! Runs a check: the reference, the short faults, the long ones, the likeliest pairs, and then random rounds.
//!
//! The result depends on neither the number of threads nor the order in which trials finish.

use std::{ops::ControlFlow, sync::Arc};

use retrial_env::Lock;
use retrial_hunt::Anomaly;
use retrial_plan::Plan;
use retrial_trial::sweep;
use retrial_types::{SortedMap, SortedSet};

use crate::accept::has_new_failure;
use crate::attempt::{Attempt, Tried};
use crate::contracts::is_confirmed;
use crate::error::CheckError;
use crate::options::Options;
use crate::outcome::Outcome;
use crate::planning::{Corpus, early_commits, pairs, singles, with_new_writes};
use crate::reduce::reduce;
use crate::reference::Reference;
use crate::rounds::{Round, Setting, packs};
use crate::space::{Fault, Load};
use crate::stage::{Serial, Stage};

/// The random rounds that are generated before the corpus learns from them.
const GENERATION: usize = 96;

/// What a check is doing. Its caller may end each of these activities.
#[derive(Clone, Copy, Debug)]
pub enum Progress<'p> {
    /// It has these results so far. Their order depends on the threads, and their findings may not be reduced yet.
    Results(&'p Outcome),
    /// Those are void, and it begins again with longer serial runs.
    Restarting,
    /// It does this, which takes about this many trials of one member without faults.
    Doing(&'static str, u32),
    /// It has run this many of the rounds that are planned so far.
    Planned(usize, usize),
    /// It has run those, and this many random ones. It goes on until it is stopped.
    Random(usize),
    /// It has reduced this many of its findings, and measured their failure rates.
    Reducing(usize, usize),
}

/// Checks the programs of a plan. The plan's own faults are ignored. `progress` may end the search, and has to end its random
/// part.
///
/// # Errors
/// Fails if the trial without faults cannot be judged, so that nothing was tested.
pub fn check(
    plan: &Plan,
    options: &Options,
    mut progress: impl FnMut(Progress) -> ControlFlow<()> + Send,
) -> Result<Outcome, CheckError> {
    let mut outcome = search(plan, options, Serial::Brief, &mut progress)?;
    // A program may treat one of many records differently, or write a rare random value, and brief serial runs miss that. A
    // trial then has an output that the contract lacks, or a finding that needs many records or some seeds.
    let mut failures =
        outcome.findings.iter().filter(|finding| outcome.is_required(finding)).peekable();
    let doubted = match failures.peek() {
        Some(_) => {
            failures.find(|finding| !finding.is_certain()).map(|finding| &finding.attempt.stage)
        }
        None => outcome.unconfirmed.as_ref(),
    };
    let Some(stage) = doubted.filter(|stage| stage.has_brief_serial_runs()) else {
        return Ok(outcome);
    };
    if progress(Progress::Doing("making longer serial runs, to confirm the contract", 4)).is_break()
    {
        return Ok(outcome);
    } else if is_confirmed(stage, options) {
        outcome.unconfirmed = None;
        return Ok(outcome);
    }
    let _ = progress(Progress::Restarting);
    search(plan, options, Serial::Full, &mut progress)
}

fn search(
    plan: &Plan,
    options: &Options,
    serial: Serial,
    mut progress: impl FnMut(Progress) -> ControlFlow<()> + Send,
) -> Result<Outcome, CheckError> {
    // Whether to go on is asked again after each trial.
    let mut doing = |what, trials| _ = progress(Progress::Doing(what, trials));
    let reference = match Reference::of(plan, options, serial, &mut doing) {
        Err(CheckError::Breach { of, breach }) => {
            return Ok(Outcome { breach: Some((of, breach)), ..Outcome::empty(plan, options) });
        }
        reference => reference?,
    };
    let stage = &Arc::clone(&reference.stage);
    let all = singles(stage, &reference.points);
    let mut outcome = Outcome::new(&reference, &all, options);
    let allowed = all.iter().filter(|it| it.fault().is_some_and(|it| options.allows(it)));
    let own =
        allowed.clone().skip(options.shard.index as usize).step_by(options.shard.count as usize);
    let own: Vec<_> = own.cloned().collect();
    let is_own = |fault: &Fault| own.iter().any(|round| round.fault() == Some(*fault));
    outcome.of_other_shards =
        allowed.filter_map(Round::fault).filter(|fault| !is_own(fault)).collect();
    // A failure without faults is a result, whatever was selected.
    let has_failed = reference.tried.iter().any(|tried| has_new_failure(tried, &options.accepted));
    if own.is_empty() && !has_failed {
        return Err(match options.shard.count {
            1 => CheckError::NoTarget,
            _ => CheckError::EmptyShard {
                shard: options.shard,
                faults: outcome.coverage.singles().planned,
            },
        });
    }
    outcome.selected = own.len();
    let mut search = Search {
        stage,
        options,
        confirmed: reference.tried.iter().flat_map(Tried::failures).collect(),
        is_slow_to_settle: reference.tried.iter().any(|it| it.is_unsettled),
        has_ended: reference.tried.iter().any(|it| {
            it.bug.is_some() || (options.fails_fast && has_new_failure(it, &options.accepted))
        }),
        progress: Lock::new((progress, Progress::Planned(0, own.len()))),
        so_far: Lock::new(Outcome { is_cut_short: true, is_unfinished: true, ..outcome.clone() }),
    };
    let mut tried = reference.tried;
    search.announce(&tried);
    search.has_ended |= search.advance(0).is_break();
    tried.extend(search.singles(own, &mut outcome));
    let stage = &with_found_topics(stage, &tried);
    search.stage = stage;
    tried.extend(search.with_all_members(with_new_writes(stage, &reference.points, &tried)));
    let mut pairs = pairs(stage, &reference.points, &tried, options);
    let is_aimed = options.allows(Fault::Kill)
        && options.pairs > 0
        && !tried.iter().any(|it| has_new_failure(it, &options.accepted));
    if options.pairs > 0
        && tried.iter().any(|it| it.fails() && !has_new_failure(it, &options.accepted))
    {
        outcome.coverage.gaps.push("second faults after an accepted finding".to_owned());
    }
    let mut aimed = if is_aimed { early_commits(&tried) } else { Vec::new() };
    outcome.coverage.pairs.planned = pairs.len() + aimed.len();
    aimed.truncate(options.pairs.div_ceil(4));
    pairs.truncate(options.pairs - aimed.len());
    search.so_far.lock().coverage = outcome.coverage.clone();
    search.plan(pairs.len() + aimed.iter().map(|it| it.rounds.len()).sum::<usize>());
    let mut second = search.run(&aimed);
    second.retain(|it| aimed.iter().any(|own| own.round() == it.round()));
    second.extend(search.run(&attempts(stage, pairs, false)));
    outcome.coverage.pairs.tried = second.iter().filter(|it| it.has_fired).count();
    outcome.coverage.missed.extend(missed_rounds(&second));
    let mut corpus = Corpus::new(plan.run.seed.wrapping_add(options.shard.index));
    for tried in tried.into_iter().chain(second) {
        corpus.add(&tried, true);
        outcome.add(&tried);
    }
    outcome
        .coverage
        .gaps
        .extend(search.has_ended.then(|| "anything after the search was stopped".to_owned()));
    outcome.is_cut_short = search.has_ended;
    *search.so_far.lock() = outcome.clone();
    search.announce(&[]);
    search.at_random(corpus, &mut outcome);
    search.reduce(&mut outcome);
    Ok(outcome)
}

struct Search<'s, P> {
    stage: &'s Arc<Stage>,
    options: &'s Options,
    /// The failures that have lasted for a whole idle timeout. A shorter one suffices to recognise them again.
    confirmed: SortedSet<(usize, Option<Anomaly>)>,
    /// True if even a trial without faults waits for its idle timeout.
    is_slow_to_settle: bool,
    has_ended: bool,
    progress: Lock<(P, Progress<'static>)>,
    /// The results in the order in which the trials end.
    so_far: Lock<Outcome>,
}

impl<P: FnMut(Progress) -> ControlFlow<()> + Send> Search<'_, P> {
    fn singles(&mut self, own: Vec<Round>, outcome: &mut Outcome) -> Vec<Tried> {
        let (mut long, short): (Vec<_>, Vec<_>) = own.into_iter().partition(Round::is_long);
        let without_faults = self.confirmed.clone();
        let mut tried = self.run(&attempts(self.stage, short, true));
        let implied = long.extract_if(.., |long| {
            let failed = tried.iter().filter(|it| {
                // Only a failure of the check makes the long form needless: it may hide another behind an accepted one.
                has_new_failure(it, &self.options.accepted)
                    && it.failures().iter().any(|it| !without_faults.contains(it))
            });
            failed
                .flat_map(|it| &it.round().faults)
                .any(|it| (it.fault, &it.point) == (long.faults[0].fault, &long.faults[0].point))
        });
        outcome.coverage.implied = implied.filter_map(|it| it.fault()).collect();
        // A point that is rare or depends on a timer gets a longer load.
        let missed = tried.iter().filter(|it| it.has_begun && !it.has_fired).map(|it| {
            let mut again = Round { load: Load::Steady, ..it.round().clone() };
            again.faults[0].count = 1;
            again
        });
        let missed: Vec<_> = missed.collect();
        self.plan(missed.len());
        let later = self.run(&attempts(self.stage, [missed, long].concat(), false));
        outcome.coverage.missed = missed_rounds(&later);
        tried.extend(later);
        for fault in tried.iter().filter(|it| it.has_fired).filter_map(|it| it.round().fault()) {
            outcome.coverage.faults.entry(fault).or_default().tried += 1;
        }
        tried
    }

    fn with_all_members(&mut self, rounds: Vec<Round>) -> Vec<Tried> {
        self.plan(rounds.len());
        let stage = Arc::new(Stage { starts_all_members: true, ..Stage::clone(self.stage) });
        self.run(&attempts(&stage, rounds, false))
    }

    fn at_random(&mut self, mut corpus: Corpus, outcome: &mut Outcome) {
        self.progress.lock().1 = Progress::Random(0);
        let mut seed = self.stage.plan.run.seed;
        while !self.has_ended && self.advance(0).is_continue() {
            let mut attempts = attempts(
                self.stage,
                (0..GENERATION).map_while(|_| corpus.vary(self.stage, self.options)).collect(),
                false,
            );
            for attempt in &mut attempts {
                seed = seed.wrapping_add(1);
                attempt.seed = seed;
            }
            self.has_ended = attempts.is_empty();
            for tried in self.run(&attempts) {
                outcome.coverage.random += usize::from(tried.has_fired);
                corpus.add(&tried, false);
                outcome.add(&tried);
            }
        }
    }

    fn reduce(&self, outcome: &mut Outcome) {
        self.progress.lock().1 = Progress::Reducing(0, outcome.findings.len());
        let reduced = Lock::new(outcome.findings.clone());
        let run = |finding: &_| {
            self.advance(1).is_continue().then(|| reduce(finding, outcome.is_required(finding)))
        };
        sweep(&outcome.findings, self.options.threads, run, |index, it| {
            let Some(finding) = it else { return };
            reduced.lock()[index] = finding.clone();
            *self.so_far.lock() = Outcome { findings: reduced.lock().clone(), ..outcome.clone() };
            self.announce(&[]);
        });
        outcome.findings.clear();
        reduced.into_inner().into_iter().for_each(|it| outcome.add_finding(it));
    }

    fn plan(&self, more: usize) {
        if let Progress::Planned(_, planned) = &mut self.progress.lock().1 {
            *planned += more;
        }
    }

    fn advance(&self, more: usize) -> ControlFlow<()> {
        let (report, progress) = &mut *self.progress.lock();
        if let Progress::Planned(done, _) | Progress::Random(done) | Progress::Reducing(done, _) =
            progress
        {
            *done += more;
        }
        report(*progress)
    }

    /// Reports the results so far, with these rounds.
    fn announce(&self, rounds: &[Tried]) {
        let (mut so_far, (report, progress)) = (self.so_far.lock(), &mut *self.progress.lock());
        for tried in rounds {
            let coverage = &mut so_far.coverage;
            match (tried.round().fault().filter(|_| tried.has_fired), &progress) {
                (None, _) => {}
                (_, Progress::Random(_)) => coverage.random += 1,
                _ if tried.round().faults.len() > 1 => coverage.pairs.tried += 1,
                // A pair may repeat the single faults that came before it.
                (Some(fault), _) => {
                    let share = coverage.faults.entry(fault).or_default();
                    share.tried = share.planned.min(share.tried + 1);
                }
            }
            so_far.add(tried);
        }
        // The next `advance` asks again whether to go on.
        let _ = report(Progress::Results(&so_far));
    }

    /// Returns the results of all rounds or, if the search ends early, of the first ones.
    fn run(&mut self, packs: &[Attempt]) -> Vec<Tried> {
        let numbered: Vec<_> = packs.iter().enumerate().filter(|_| !self.has_ended).collect();
        let (results, last) = (Lock::new(SortedMap::new()), Lock::new(usize::MAX));
        let run = |&(index, pack): &(usize, &Attempt)| {
            if index <= *last.lock() {
                let mut tried = Vec::new();
                if self.run_pack(pack, &mut tried).is_break() {
                    let mut last = last.lock();
                    *last = index.min(*last);
                }
                results.lock().insert(index, tried);
            }
        };
        sweep(&numbered, self.options.threads, run, |_, ()| {});
        let last = last.into_inner();
        self.has_ended |= last != usize::MAX;
        // Only a failure ends the search at the same pack for any number of threads.
        let kept =
            results.into_inner().into_iter().filter(|it| it.0 <= last || !self.options.fails_fast);
        let tried: Vec<_> = kept.flat_map(|it| it.1).collect();
        self.confirmed.extend(tried.iter().flat_map(Tried::failures));
        tried
    }

    /// Runs the rounds of a pack. Those after one that does not settle get a new trial.
    fn run_pack(&self, pack: &Attempt, all: &mut Vec<Tried>) -> ControlFlow<()> {
        while let Some(rest) = pack.rounds.get(all.len()..).filter(|it| !it.is_empty()) {
            let rounds = if self.stage.plan.run.paced { rest } else { &rest[..1] };
            let attempt = Attempt { rounds: rounds.to_vec(), ..pack.clone() };
            let confirmed: Vec<_> = all
                .iter()
                .flat_map(Tried::failures)
                .chain(self.confirmed.iter().cloned())
                .collect();
            let is_hurried = self.is_slow_to_settle
                || !confirmed.is_empty()
                || rest[0].setting() == Setting::Irregular;
            let mut tried = attempt.run(is_hurried);
            if is_hurried
                && tried.iter().any(|it| {
                    it.is_unsettled && it.failures().iter().any(|it| !confirmed.contains(it))
                })
            {
                tried = attempt.run(false);
            }
            let failure = tried.iter().position(|it| {
                self.options.fails_fast && has_new_failure(it, &self.options.accepted)
            });
            tried.truncate(failure.map_or(usize::MAX, |it| it + 1));
            self.announce(&tried);
            let flow = self.advance(tried.len());
            all.extend(tried);
            failure.map_or(flow, |_| ControlFlow::Break(()))?;
        }
        ControlFlow::Continue(())
    }
}

fn missed_rounds(rounds: &[Tried]) -> Vec<Round> {
    rounds.iter().filter(|tried| !tried.has_fired).map(|tried| tried.round().clone()).collect()
}

/// Adds the topics that a program has asked for only after a fault, so that a second fault can be aimed at them.
fn with_found_topics(stage: &Stage, rounds: &[Tried]) -> Arc<Stage> {
    let mut stage = stage.clone();
    for (name, topic) in rounds.iter().flat_map(|tried| &tried.attempt.stage.plan.topics) {
        stage.plan.topics.entry(name.clone()).or_insert_with(|| topic.clone());
    }
    Arc::new(stage)
}

fn attempts(stage: &Arc<Stage>, rounds: Vec<Round>, is_first: bool) -> Vec<Attempt> {
    let attempt = |rounds| Attempt { stage: Arc::clone(stage), rounds, seed: stage.plan.run.seed };
    packs(stage, rounds, is_first).into_iter().map(attempt).collect()
}
