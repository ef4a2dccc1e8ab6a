//! Runs a check: the reference, the short faults, the long ones, the likeliest pairs, and then random rounds.
//!
//! The result depends on neither the number of threads nor the order in which trials finish, unless the search ends early.
//! The trials that are under way then still count.

use std::{ops::ControlFlow, sync::Arc};

use retrial_env::Lock;
use retrial_plan::Plan;
use retrial_search::Anomaly;
use retrial_trial::sweep;
use retrial_types::SortedSet;

use crate::accept::has_new_failure;
use crate::attempt::{Attempt, Tried};
use crate::contracts::difference_of_full_runs;
use crate::error::CheckError;
use crate::faults::Injection;
use crate::ledger::{Batch, Ledger};
use crate::occurrences::Occurrences;
use crate::options::Options;
use crate::outcome::{Finding, Outcome};
use crate::planning::{Corpus, early_commits, pairs, singles, with_local_state, with_new_writes};
use crate::points::Point;
use crate::reduce::reduce;
use crate::reference::{Activity, Reference};
use crate::rounds::{Round, Setting, packs};
use crate::space::{Fault, Load};
use crate::stage::{Members, Serial, Stage};

/// The random rounds that are generated before the corpus learns from them.
const GENERATION: usize = 96;

const BY_BRIEF_RUNS: &str = "Only the contract from the brief serial runs has shown that";

/// What a check is doing. Its caller may end each of these activities.
#[derive(Clone, Copy, Debug)]
pub enum Progress<'p> {
    /// It has these results so far. Their order depends on the threads, and their findings may not be reduced yet.
    Results(&'p Outcome),
    /// It begins again with longer serial runs, by which it first judges the trials of those findings. They differ in this way.
    Restarting(&'p str),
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
    let mut outcome = search(plan, options, Serial::Brief, &[], &mut progress)?;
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
    let Some(stage) =
        doubted.filter(|stage| stage.has_brief_serial_runs() && !options.deadline.has_passed())
    else {
        return Ok(outcome);
    };
    if progress(Progress::Doing("making longer serial runs, to confirm the contract", 4)).is_break()
    {
        return Ok(outcome);
    }
    let Some(difference) = difference_of_full_runs(stage, options) else {
        outcome.unconfirmed = None;
        return Ok(outcome);
    };
    let _ = progress(Progress::Restarting(&difference));
    let earlier = outcome.findings.iter().map(|finding| (outcome.stable_title(finding), finding));
    let again = search(plan, options, Serial::Full, &Vec::from_iter(earlier), &mut progress);
    // Only a trial can withdraw a finding, and without contracts none has run.
    let has_contracts = again.as_ref().is_ok_and(|again| again.breach.is_none());
    if has_contracts || !outcome.findings.iter().any(|finding| outcome.is_required(finding)) {
        return again;
    }
    Ok(Outcome { of_longer_runs: Some(difference), ..outcome })
}

/// `earlier` has the findings of a search with other contracts, with their titles.
fn search(
    plan: &Plan,
    options: &Options,
    serial: Serial,
    earlier: &[(String, &Finding)],
    mut progress: impl FnMut(Progress) -> ControlFlow<()> + Send,
) -> Result<Outcome, CheckError> {
    let titles = || earlier.iter().map(|(title, _)| title.clone());
    let suspecting = |outcome| Outcome { suspected: titles().collect(), ..outcome };
    let unstarted = Outcome::unstarted(&plan.name, plan.run.seed, options);
    // Whether to go on is asked again after each trial.
    let _ = progress(Progress::Results(&suspecting(unstarted)));
    let mut report = |activity: Activity| match activity {
        Activity::Doing(what, trials) => _ = progress(Progress::Doing(what, trials)),
        Activity::FallingBack(first) => {
            // Shards are compared by the digest of the reference that they end with.
            let mut outcome = Outcome { reference: None, ..Outcome::new(first, &[], options) };
            first.tried.iter().for_each(|tried| outcome.add(tried));
            let _ = progress(Progress::Results(&suspecting(outcome)));
        }
    };
    let reference = match Reference::of(plan, options, serial, &mut report) {
        Err(CheckError::Breach { of, breach }) => {
            return Ok(Outcome { breach: Some((of, breach)), ..Outcome::empty(plan, options) });
        }
        reference => reference?,
    };
    let (outcome, own) = select(&reference, options)?;
    let Reference { stage, tried, points, obstacle, .. } = reference;
    let mut search = Search {
        stage,
        options,
        confirmed: tried.iter().flat_map(Tried::failures).collect(),
        is_slow_to_settle: tried.iter().any(|tried| tried.is_unsettled && !tried.is_incidental),
        has_ended: obstacle.is_some() || tried.iter().any(|tried| tried.bug.is_some()),
        progress: Lock::new((progress, Progress::Planned(0, own.len()))),
        ledger: Lock::new(Ledger::new(outcome)),
    };
    search.ledger.lock().record(0, tried);
    let mut tried = search.ledger.lock().close();
    search.judge_again(earlier);
    search.has_ended |= options.fails_fast && search.has_failed();
    search.has_ended |= search.advance(0).is_break();
    tried.extend(search.singles(own));
    search.stage = with_found_topics(&search.stage, &tried);
    search.repeat(Members::First, with_local_state(&search.stage, &points, &tried));
    tried.extend(search.repeat(Members::All, with_new_writes(&search.stage, &points, &tried)));
    tried.extend(search.pairs(&points, &tried));
    search.update(|Ledger { closed: outcome, .. }| {
        let why = obstacle.map(|obstacle| format!(" ({obstacle})")).unwrap_or_default();
        let gap = search.has_ended.then(|| format!("anything after the search was stopped{why}"));
        outcome.coverage.gaps.extend(gap);
        outcome.is_cut_short = search.has_ended;
        outcome.is_unfinished = search.has_ended && options.deadline.has_passed();
    });
    search.at_random(&tried);
    search.reduce();
    Ok(search.ledger.into_inner().outcome())
}

/// Returns the results before the first round, and the single faults that the options select.
fn select(reference: &Reference, options: &Options) -> Result<(Outcome, Vec<Round>), CheckError> {
    let all = singles(&reference.stage, &reference.points);
    let mut outcome = Outcome::new(reference, &all, options);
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
    Ok((outcome, own))
}

/// A required claim that did not hold, as [`Tried::failures`] lists it.
type Failure = (usize, Option<Anomaly>);

struct Search<'s, P> {
    stage: Arc<Stage>,
    options: &'s Options,
    /// The failures that have lasted for a whole idle timeout. A shorter one suffices to recognise them again.
    confirmed: SortedSet<Failure>,
    /// True if even a trial without faults waits for its idle timeout.
    is_slow_to_settle: bool,
    has_ended: bool,
    progress: Lock<(P, Progress<'static>)>,
    ledger: Lock<Ledger>,
}

impl<P: FnMut(Progress) -> ControlFlow<()> + Send> Search<'_, P> {
    /// Repeats the trials of findings with the present contracts. Those that no longer show are withdrawn.
    fn judge_again(&self, earlier: &[(String, &Finding)]) {
        let titles = || earlier.iter().map(|(title, _)| title.clone());
        let (stage, no_job) = (&self.stage, earlier.len());
        self.update(|ledger| _ = ledger.suspected.insert(no_job, titles().collect()));
        let run = |&(job, (_, finding)): &(usize, &(String, &Finding))| {
            let Attempt { mut rounds, seed, wait, .. } = finding.attempt.clone();
            rounds.retain(|round| round.faults.iter().all(|fault| fault.applies(stage)));
            for pack in attempts(stage, rounds, false) {
                let size = if stage.plan.run.paced { pack.rounds.len() } else { 1 };
                for rounds in pack.rounds.chunks(size) {
                    let attempt = Attempt { rounds: rounds.to_vec(), seed, wait, ..pack.clone() };
                    self.trial(job, &attempt, None, |_| true);
                }
            }
        };
        sweep(&Vec::from_iter(earlier.iter().enumerate()), self.options.threads, run, |_, ()| {});
        self.update(|ledger| {
            ledger.suspected.remove(&no_job);
            ledger.closed.withdrawn.extend(titles().map(|title| (title, BY_BRIEF_RUNS)));
            ledger.close();
        });
    }

    fn singles(&mut self, own: Vec<Round>) -> Vec<Tried> {
        let ending = own.iter().filter(|round| round.load.ends_at_fault());
        let ending = Vec::from_iter(ending.map(|round| round.faults[0].clone()));
        // A round that ends at its fault has to wait until the occurrences are known.
        let (mut later, mut first): (Vec<_>, Vec<_>) =
            own.into_iter().partition(|round| round.is_long() || round.load.ends_at_fault());
        if !ending.is_empty() {
            let observing = Occurrences::observing(&self.stage);
            self.plan(observing.len());
            first.extend(observing);
        }
        let without_faults = self.confirmed.clone();
        let mut tried = self.run(Batch::Singles, &attempts(&self.stage, first, true));
        let implied = later.extract_if(.., |long| {
            let failed = tried.iter().filter(|it| {
                // Only a failure of the check makes the long form needless: it may hide another behind an accepted one.
                has_new_failure(it, &self.options.accepted)
                    && it.failures().iter().any(|it| !without_faults.contains(it))
            });
            long.is_long() && failed.map(Tried::round).any(|round| round.has(&long.faults[0]))
        });
        self.ledger.lock().closed.coverage.implied = implied.filter_map(|it| it.fault()).collect();
        let occurrences = Occurrences::of(&tried);
        // A point that is rare or depends on a timer gets a longer load.
        let missed = tried.iter().filter(|it| it.has_begun && !it.has_fired);
        let mut rounds =
            Vec::from_iter(missed.map(|it| Round::of(&it.round().faults[0], 1, Load::Steady)));
        self.plan(rounds.len());
        later.sort_by_key(Round::is_long);
        rounds.extend(later.into_iter().map(|round| occurrences.aimed(round)));
        let later = self.run(Batch::Singles, &attempts(&self.stage, rounds, false));
        self.ledger.lock().closed.coverage.missed.extend(missed_rounds(&later));
        tried.extend(later);
        tried.extend(self.at_other_occurrences(ending, &occurrences, &tried));
        tried
    }

    /// Injects these faults at the occurrences of their points that they have not met, unless they fail the check already.
    fn at_other_occurrences(
        &mut self,
        mut faults: Vec<Injection>,
        occurrences: &Occurrences,
        singles: &[Tried],
    ) -> Vec<Tried> {
        let fails =
            |tried: &&Tried| has_new_failure(tried, &self.options.accepted) || tried.has_delay();
        let failed = Vec::from_iter(singles.iter().filter(fails).map(Tried::round));
        faults.retain(|fault| !failed.iter().any(|round| round.has(fault)));
        let rounds = faults.iter().flat_map(|fault| occurrences.rounds_of(fault, &self.stage));
        let rounds = rounds.filter(|round| singles.iter().all(|tried| tried.round() != round));
        let tried = self.repeat(self.stage.members, rounds.collect());
        let missed = missed_rounds(&tried).into_iter();
        let missed =
            missed.map(|round| format!("{} at an occurrence that did not recur", round.describe()));
        let gaps = faults.iter().filter_map(|fault| occurrences.gap(fault)).chain(missed);
        self.ledger.lock().closed.coverage.gaps.extend(SortedSet::from_iter(gaps));
        tried
    }

    fn repeat(&mut self, members: Members, rounds: Vec<Round>) -> Vec<Tried> {
        self.plan(rounds.len());
        let stage = Arc::new(Stage { members, ..Stage::clone(&self.stage) });
        self.run(Batch::Uncounted, &attempts(&stage, rounds, false))
    }

    fn pairs(&mut self, points: &[Point], singles: &[Tried]) -> Vec<Tried> {
        let options = self.options;
        let mut pairs = pairs(&self.stage, points, singles, options);
        let is_aimed = options.allows(Fault::Kill) && options.pairs > 0 && !self.has_failed();
        let mut aimed = if is_aimed { early_commits(singles) } else { Vec::new() };
        let is_accepted =
            |tried: &Tried| tried.fails() && !has_new_failure(tried, &options.accepted);
        self.update(|Ledger { closed: Outcome { coverage, .. }, .. }| {
            coverage.pairs.planned = pairs.len() + aimed.len();
            if options.pairs > 0 && singles.iter().any(is_accepted) {
                coverage.gaps.push("second faults after an accepted finding".to_owned());
            }
        });
        aimed.truncate(options.pairs.div_ceil(4));
        pairs.truncate(options.pairs - aimed.len());
        self.plan(pairs.len() + aimed.iter().map(|attempt| attempt.rounds.len()).sum::<usize>());
        let mut tried = self.run(Batch::AimedPairs, &aimed);
        tried.extend(self.run(Batch::Pairs, &attempts(&self.stage, pairs, false)));
        self.ledger.lock().closed.coverage.missed.extend(missed_rounds(&tried));
        tried
    }

    fn at_random(&mut self, planned: &[Tried]) {
        self.progress.lock().1 = Progress::Random(0);
        let mut seed = self.stage.plan.run.seed;
        let mut corpus = Corpus::new(seed.wrapping_add(self.options.shard.index));
        planned.iter().for_each(|tried| corpus.add(tried, true));
        while !self.has_ended && self.advance(0).is_continue() {
            let rounds = (0..GENERATION).map_while(|_| corpus.vary(&self.stage, self.options));
            let mut attempts = attempts(&self.stage, rounds.collect(), false);
            for attempt in &mut attempts {
                seed = seed.wrapping_add(1);
                attempt.seed = seed;
            }
            self.has_ended = attempts.is_empty();
            self.run(Batch::Random, &attempts).iter().for_each(|tried| corpus.add(tried, false));
        }
    }

    /// Reduces the findings, and then those that only their reduction has shown.
    fn reduce(&self) {
        let mut reduced = SortedSet::new();
        loop {
            let outcome = self.ledger.lock().outcome();
            // Whoever fails fast waits for that one finding. One that showed only in a later round would name no fault at all.
            let is_hurried = self.options.fails_fast && self.has_failed();
            let new = outcome.findings.iter().enumerate().filter(|(_, finding)| {
                reduced.insert((finding.claim, finding.accepted, outcome.stable_title(finding)))
                    && (!is_hurried
                        || outcome.is_required(finding)
                        || finding.blame.seen.is_empty())
            });
            let new = Vec::from_iter(new);
            if new.is_empty() {
                return;
            }
            self.progress.lock().1 = Progress::Reducing(0, new.len());
            let run = |&(job, finding): &(usize, &Finding)| {
                if self.advance(1).is_break() {
                    return;
                }
                // A reduction sees to unknown verdicts itself.
                let claims = 0..finding.attempt.stage.claims.len();
                let own = finding.claim_in_trial.map(|claim| (claim, finding.anomaly().cloned()));
                let known = Vec::from_iter(claims.map(|claim| (claim, None)).chain(own));
                let finding = reduce(finding, &outcome, |attempt, is_hurried| {
                    self.trial(job, attempt, is_hurried.then_some(&known), |_| true)
                });
                // A trial that was cut short proves nothing about a fault.
                if !self.options.deadline.has_passed() {
                    self.update(|ledger| ledger.closed.findings[job] = finding);
                }
            };
            sweep(&new, self.options.threads, run, |_, ()| {});
            self.ledger.lock().close();
        }
    }

    fn has_failed(&self) -> bool {
        let outcome = &self.ledger.lock().closed;
        outcome
            .findings
            .iter()
            .any(|finding| outcome.is_required(finding) && finding.find.is_some())
    }

    fn plan(&self, more: usize) {
        if let Progress::Planned(_, planned) = &mut self.progress.lock().1 {
            *planned += more;
        }
        let _ = self.advance(0);
    }

    fn advance(&self, more: usize) -> ControlFlow<()> {
        let (report, progress) = &mut *self.progress.lock();
        if let Progress::Planned(done, _) | Progress::Random(done) | Progress::Reducing(done, _) =
            progress
        {
            *done += more;
        }
        if self.options.deadline.has_passed() { ControlFlow::Break(()) } else { report(*progress) }
    }

    /// Changes the ledger, and reports the results so far.
    fn update(&self, change: impl FnOnce(&mut Ledger)) {
        let mut ledger = self.ledger.lock();
        change(&mut ledger);
        // The next `advance` asks again whether to go on.
        let _ = (self.progress.lock().0)(Progress::Results(&ledger.outcome()));
    }

    /// Runs a trial and records its rounds. Every trial of a search goes through here, so no caller can drop a result.
    ///
    /// With `known`, it is hurried, and repeated with the whole idle timeout if it ends in a failure that is neither among those
    /// nor confirmed, or if an incidental round ends with a new question.
    fn trial(
        &self,
        job: usize,
        attempt: &Attempt,
        known: Option<&[Failure]>,
        is_incidental: impl Fn(&Tried) -> bool,
    ) -> Vec<Tried> {
        let has_time = || !self.options.deadline.has_passed();
        let mut rounds = if has_time() { attempt.run(known.is_some()) } else { Vec::new() };
        let unsettled = rounds.iter().filter(|tried| tried.is_unsettled).flat_map(Tried::failures);
        let new = unsettled.filter(|failure| {
            known.is_some_and(|known| {
                has_time() && !known.contains(failure) && !self.confirmed.contains(failure)
            })
        });
        let claims = &attempt.stage.claims;
        let titles =
            Vec::from_iter(new.map(|(claim, anomaly)| claims[claim].title(anomaly.as_ref())));
        let has_new_question = |tried: &Tried| {
            let asked = &self.ledger.lock().closed.questions;
            (tried.has_delay() || (tried.is_unsettled && is_incidental(tried)))
                && !tried.questions.iter().all(|question| asked.has(question))
        };
        if !titles.is_empty()
            || (known.is_some() && has_time() && rounds.iter().any(has_new_question))
        {
            self.update(|ledger| {
                let settled =
                    rounds.drain(..).filter(|tried| !tried.is_unsettled && !tried.has_delay());
                ledger.record(job, settled.map(Tried::incidental));
                ledger.suspected.insert(job, titles);
            });
            rounds = attempt.run(false);
        }
        // No file could repeat a round that the deadline has cut short.
        let cut_short = rounds.pop_if(|last| last.is_unsettled && !has_time());
        let violated = cut_short.iter().flat_map(Tried::failures);
        let titles =
            violated.filter_map(|(claim, anomaly)| Some(claims[claim].title(Some(&anomaly?))));
        self.update(|ledger| {
            let marked =
                |tried: Tried| if is_incidental(&tried) { tried.incidental() } else { tried };
            ledger.record(job, rounds.iter().cloned().map(marked));
            let suspected = ledger.suspected.entry(job).or_default();
            suspected.retain(|_| !has_time());
            suspected.extend(titles);
        });
        rounds
    }

    /// Returns the results of all rounds or, if the search ends early, of those that have run.
    fn run(&mut self, batch: Batch, packs: &[Attempt]) -> Vec<Tried> {
        self.ledger.lock().batch = batch;
        let jobs: Vec<_> = packs.iter().enumerate().filter(|_| !self.has_ended).collect();
        // The packs before this one go on, so that the first failure is the same for any number of threads.
        let last = Lock::new(usize::MAX);
        let run = |&(job, pack): &(usize, &Attempt)| {
            let mut done = Vec::new();
            while done.len() < pack.rounds.len() && job < *last.lock() {
                if self.continue_pack(batch, job, pack, &mut done).is_break() {
                    let mut last = last.lock();
                    *last = job.min(*last);
                }
            }
        };
        sweep(&jobs, self.options.threads, run, |_, ()| {});
        self.has_ended |= last.into_inner() != usize::MAX;
        let tried = self.ledger.lock().close();
        self.confirmed.extend(tried.iter().flat_map(Tried::failures));
        tried
    }

    /// Runs a trial with the rounds of a pack that are not done. It ends at one that does not settle.
    fn continue_pack(
        &self,
        batch: Batch,
        job: usize,
        pack: &Attempt,
        done: &mut Vec<Tried>,
    ) -> ControlFlow<()> {
        let rest = &pack.rounds[done.len()..];
        let rounds = if self.stage.plan.run.paced { rest } else { &rest[..1] };
        let attempt = Attempt { rounds: rounds.to_vec(), ..pack.clone() };
        let known: Vec<_> = done.iter().flat_map(Tried::failures).collect();
        let is_hurried = self.is_slow_to_settle
            || !known.is_empty()
            || !self.confirmed.is_empty()
            || matches!(rest[0].setting(), Setting::Irregular | Setting::Operator);
        let is_past = |tried: &Tried| batch == Batch::AimedPairs && tried.round() != pack.round();
        let tried = self.trial(job, &attempt, is_hurried.then_some(&known), is_past);
        let has_failed = tried.iter().any(|tried| has_new_failure(tried, &self.options.accepted));
        let flow = self.advance(tried.len());
        done.extend(tried);
        if has_failed && self.options.fails_fast { ControlFlow::Break(()) } else { flow }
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
    let attempt = |rounds| Attempt {
        stage: Arc::clone(stage),
        rounds,
        seed: stage.plan.run.seed,
        wait: None,
    };
    packs(stage, rounds, is_first).into_iter().map(attempt).collect()
}
