//! Runs a check: the reference, each single fault, and then the likeliest pairs.
//!
//! The result depends on neither the number of threads nor the order in which trials finish.

use std::{ops::ControlFlow, sync::Arc};

use retrial_checker::{Trial, TrialEnd};
use retrial_env::Lock;
use retrial_hunt::Find;
use retrial_plan::{
    EventName, Expectation, Format, Guarantee, OutputLevel, Plan, ProducerPlan, Span, Start,
    TextTemplate, matches_pattern,
};
use retrial_report::Notices;
use retrial_trial::{JAVA_TOOL_OPTIONS, run_observed, run_trial, setup_of, sweep, without_faults};
use retrial_types::{SortedMap, SortedSet};

use crate::attempt::{Attempt, Options, Remark, Tried};
use crate::claims::{Claim, Judgement, Symptom, claims, for_each_output, is_under_test, judge};
use crate::faults::{Fault, Injection, Injector, MALFORMED, RESTART, faults_at};
use crate::outcome::Outcome;
use crate::outputs::{rejection, remarks, silent_peers};
use crate::points::{Activity, Point, activities, early_commits, last_points, points};

/// The restart delay of a program in a crash loop. A shorter one would only cost more starts.
const CRASH_LOOP_RESTART: Span = Span::from_millis(30_000);

/// Options of the JIT compiler that make a JVM's start cheaper, which is most of what its trials cost. A program's command
/// line overrides them. They have it compile only with C1, only hot methods, and at once: one thread runs at a time, so
/// compiling in the background gains nothing.
const JVM_OPTIONS: &str = "-XX:TieredStopAtLevel=1 -XX:CompileThresholdScaling=5 -Xbatch";

/// The default value of a malformed record. It is not valid as JSON, Protobuf or Confluent's wire format. It has letters
/// and a digit, so it identifies its record anywhere in an effect if a program processes it anyway.
const MALFORMED_VALUE: &str = "malformed-x1";

/// Checks the programs of a plan. The plan's own faults are ignored. `progress` gets the number of finished trials and
/// of those that are planned so far, and may end the search.
///
/// # Errors
/// Returns a message with the remedy if the trial without faults cannot be judged, so that nothing was tested.
pub fn check(
    plan: &Plan,
    options: &Options,
    progress: impl FnMut(usize, usize) -> ControlFlow<()> + Send,
) -> Result<Outcome, String> {
    let plan = &with_outputs(plan, options)?;
    let mut claims = claims(plan, &options.required, options.malformed.is_some());
    let setup = setup_of(&base_plan(plan, &claims));
    claims.extend(for_each_output(&claims, plan, &setup));
    let base = Arc::new(base_plan(plan, &claims));
    let (trial, observations) = run_observed(&base, base.run.seed);
    let actions = activities(&trial);
    let points =
        [early_commits(&trial, &actions), points(&actions), last_points(&setup, &actions)].concat();
    let known = points.iter().map(|point| point.label.clone()).collect();
    let search =
        Search { base: &base, claims: &claims, options, known, progress: Lock::new(progress) };
    let reference = search.keep(Vec::new(), &trial);
    if matches!(trial.end, TrialEnd::SetupFailed { .. } | TrialEnd::NoProgress { .. }) {
        return Err(Find::of_end(&trial).expect("the trial did not finish").to_string());
    }
    let silent = silent_peers(plan, &observations, options)?;
    require_verdicts(&claims, &reference)?;

    let injector = Injector { plan: &base, observations: &observations };
    let mut singles = singles(&injector, &points);
    let mut outcome = Outcome::new(&claims, &points, singles.len(), options);
    outcome.remarks.extend(
        silent
            .into_iter()
            .map(|it| ((String::new(), it), Remark::BestEffort("it never responded"))),
    );
    for (name, baseline) in
        setup.groups.iter().filter_map(|(name, it)| Some((name, it.baseline.clone()?)))
    {
        outcome.doubts.extend(rejection(plan, name, &baseline));
        outcome.baselines.insert(name.to_string(), baseline);
    }
    let is_broken = reference.fails(&claims) || reference.bug.is_some();
    outcome.add(reference);
    if is_broken {
        return Ok(outcome);
    }
    let mut numbers = 0..;
    singles.retain(|_| {
        numbers.next().is_some_and(|it| it % options.shard.count == options.shard.index)
    });
    if singles.is_empty() {
        return Err(format!(
            "shard {} has none of the {} faults: use fewer shards",
            options.shard, outcome.singles.planned
        ));
    }
    let (tried, ended) = search.run_all(&singles, 0);
    let mut pairs = pairs(&injector, &tried);
    outcome.pairs.planned = pairs.len();
    pairs.truncate(if ended.is_break() { 0 } else { options.pairs });
    let (second, _) = search.run_all(&pairs, singles.len());
    tried.into_iter().chain(second).for_each(|it| outcome.add(it));
    Ok(outcome)
}

/// Adds the levels of the command line to the groups that have a baseline. Each goes to those that have such an output or,
/// if none has, to all of them, which then report it.
fn with_outputs(plan: &Plan, options: &Options) -> Result<Plan, String> {
    let mut changed = plan.clone();
    let mut groups: Vec<_> = changed
        .groups
        .iter_mut()
        .filter(|(_, it)| it.is_program() && it.effect.is_empty())
        .collect();
    for (pattern, level) in &options.outputs {
        if groups.is_empty() && *level != OutputLevel::BestEffort {
            return Err(format!(
                "--output {pattern}={level} needs a group of real programs without an `effect`"
            ));
        }
        let setup = (groups.len() > 1).then(|| setup_of(&base_plan(plan, &[])));
        let has_it = |group: &str| {
            let baseline = setup.as_ref().and_then(|it| it.groups[group].baseline.as_ref());
            baseline
                .is_some_and(|it| it.outputs.iter().any(|it| matches_pattern(pattern, &it.name)))
        };
        let is_known = groups.iter().any(|(name, _)| has_it(name));
        for (_, group) in groups.iter_mut().filter(|(name, _)| !is_known || has_it(name)) {
            group.outputs.insert(pattern.clone(), *level);
        }
    }
    Ok(changed)
}

/// Returns the plan without its faults, with a supervisor for each program, and with the claims as its expectations.
pub(crate) fn base_plan(plan: &Plan, claims: &[Claim]) -> Plan {
    let mut base = without_faults(plan);
    base.steps.iter_mut().for_each(|step| step.say = None);
    // A former fault stays as a note only if another step waits for it.
    while let Some(unused) = base.steps.iter().position(|step| {
        let is_awaited = |id| base.steps.iter().any(|it| it.trigger.after() == Some(id));
        step.is_narration() && !step.id.as_deref().is_some_and(is_awaited)
    }) {
        base.steps.remove(unused);
    }
    base.run.heal = true;
    let groups = base.groups.iter_mut().map(|(name, it)| (name, &mut it.app.restart_after));
    let producers = base.producers.iter_mut().map(|(name, it)| (name, &mut it.app.restart_after));
    for (_, restart) in groups.chain(producers).filter(|(name, _)| is_under_test(plan, name)) {
        restart.get_or_insert(RESTART);
    }
    let groups = base.groups.values_mut().map(|it| (&it.program, &mut it.env));
    let producers = base.producers.values_mut().map(|it| (&it.program, &mut it.env));
    for (_, env) in groups.chain(producers).filter(|(program, _)| is_java(program.as_deref())) {
        env.entry(JAVA_TOOL_OPTIONS.to_owned()).or_insert_with(|| JVM_OPTIONS.to_owned());
    }
    // These only show where to aim a crash.
    let groups = claims.iter().filter(|claim| claim.symptom == Symptom::Stall);
    let aims = groups.map(|it| Expectation::holds(Guarantee::NoCommitPassesUnprocessed, &it.of));
    base.expectations = claims.iter().map(|it| it.expectation.clone()).chain(aims).collect();
    base
}

fn is_java(command: Option<&[String]>) -> bool {
    command.and_then(<[_]>::first).is_some_and(|file| file.rsplit('/').next() == Some("java"))
}

/// Fails unless the trial without faults has decided something, and has left no required claim open.
fn require_verdicts(claims: &[Claim], reference: &Tried) -> Result<(), String> {
    let mut is_decided = reference.bug.is_some();
    for (claim, judgement) in claims.iter().zip(&reference.judgements) {
        match judgement {
            Judgement::Unknown(reason) if claim.is_required && !reference.fails(claims) => {
                return Err(format!(
                    "{} cannot be judged, even without faults: {reason}",
                    claim.of
                ));
            }
            Judgement::Holds | Judgement::Violated(_) => {
                is_decided |= claim.is_required && claim.symptom != Symptom::Stall
            }
            Judgement::Unknown(_) | Judgement::Vacuous(_) | Judgement::Skipped => {}
        }
    }
    let nothing = "there is nothing to check: no producer sends a record, and no group shows its work on one. Give the \
                   group's topic a producer, and do not make all outputs best effort";
    if is_decided { Ok(()) } else { Err(nothing.to_owned()) }
}

/// Returns each fault at each of its points, the likeliest faults first.
fn singles(injector: &Injector, points: &[Point]) -> Vec<Attempt> {
    let (mut all, mut of_peers) = (Vec::<Injection>::new(), SortedSet::new());
    for point in points {
        for injection in faults_at(point).iter().filter_map(|it| injector.inject(*it, point, 1)) {
            // Each output of a peer has its own error handling. The other faults are about the peer or the member.
            let Activity { kind, peer, .. } = &point.after;
            let is_new = matches!(
                injection.fault,
                Fault::Kill | Fault::Reset | Fault::FailCalls | Fault::Outage
            ) || !matches!(
                kind.name,
                EventName::Called | EventName::Stored | EventName::Processed
            ) || of_peers.insert((injection.fault, &kind.actor, peer));
            if is_new && all.iter().all(|known| known.steps != injection.steps) {
                all.push(injection);
            }
        }
    }
    all.sort_by_key(|injection| injection.fault);
    all.into_iter().map(|injection| vec![injection]).collect()
}

/// Returns the pairs of faults, the likeliest first. The second is a crash at a point that the first has brought about.
fn pairs(injector: &Injector, singles: &[Tried]) -> Vec<Attempt> {
    let all = singles.iter().flat_map(|tried| tried.next.iter().map(move |next| (tried, next)));
    let mut seen = SortedSet::new();
    let mut repeats: SortedMap<&str, usize> = SortedMap::new();
    let mut ranked = Vec::new();
    for (tried, (rank, point)) in all {
        let first = &tried.attempt[0];
        if seen.insert((first.fault, &point.label)) {
            // Each point gets a trial before any gets a second, after another first fault.
            let repeat = repeats.entry(&point.label).or_default();
            *repeat += usize::from(*rank > 0);
            let second = injector.inject(Fault::Kill, point, 2).expect("any program can be killed");
            ranked.push(((*repeat, *rank), vec![first.clone(), second]));
        }
    }
    ranked.sort_by_key(|(order, _)| *order);
    ranked.into_iter().map(|(_, attempt)| attempt).collect()
}

struct Search<'s, P> {
    base: &'s Plan,
    claims: &'s [Claim],
    options: &'s Options,
    /// The labels of the reference's points.
    known: SortedSet<String>,
    progress: Lock<P>,
}

impl<P: FnMut(usize, usize) -> ControlFlow<()> + Send> Search<'_, P> {
    /// Runs the attempts, and returns the results of all or, if the search ends early, of the first ones. `before` is the
    /// number of trials of earlier rounds.
    fn run_all(&self, attempts: &[Attempt], before: usize) -> (Vec<Tried>, ControlFlow<()>) {
        let results = Lock::new(SortedMap::new());
        let last = Lock::new(usize::MAX);
        let numbered: Vec<(usize, &Attempt)> = attempts.iter().enumerate().collect();
        let run = |&(index, attempt): &(usize, &Attempt)| {
            if index > *last.lock() {
                return;
            }
            let plan = Arc::new(self.plan_of(attempt));
            let tried = self.keep(attempt.clone(), &run_trial(&plan, None, plan.run.seed));
            let fails = self.options.fails_fast && tried.fails(self.claims);
            let mut results = results.lock();
            results.insert(index, tried);
            let flow = (self.progress.lock())(before + results.len(), before + attempts.len());
            if fails || flow.is_break() {
                let mut last = last.lock();
                *last = index.min(*last);
            }
        };
        sweep(&numbered, self.options.threads, run, |_, ()| {});
        let last = last.into_inner();
        let results = results.into_inner().into_iter().filter(|(index, _)| *index <= last);
        let flow =
            if last == usize::MAX { ControlFlow::Continue(()) } else { ControlFlow::Break(()) };
        (results.map(|(_, tried)| tried).collect(), flow)
    }

    fn plan_of(&self, attempt: &Attempt) -> Plan {
        let mut plan = self.base.clone();
        plan.steps.extend(attempt.iter().flat_map(|injection| injection.steps.clone()));
        if is_malformed(attempt) {
            let value = self.options.malformed.as_deref().unwrap_or(MALFORMED_VALUE);
            let topic = attempt[0].topic.clone().expect("a fetch has a topic");
            // As text, its braces would be placeholders.
            let value = TextTemplate(value.bytes().map(|byte| format!("{byte:02x}")).collect());
            // Without an acknowledgement the record is not owed, whereas all others still are.
            let config = [("acks", "0"), ("enable.idempotence", "false")];
            let producer = ProducerPlan {
                config: config.into_iter().map(|(key, it)| (key.into(), it.into())).collect(),
                value_format: Format::Hex,
                topic,
                records: 1,
                value,
                start: Start::ByStep,
                ..ProducerPlan::default()
            };
            plan.producers.insert(MALFORMED.to_owned(), producer);
            for restart in plan.groups.values_mut().filter_map(|it| it.app.restart_after.as_mut()) {
                *restart = CRASH_LOOP_RESTART;
            }
        }
        plan
    }

    fn keep(&self, attempt: Attempt, trial: &Trial) -> Tried {
        let mut judgements = judge(self.claims, trial);
        let is_bug = matches!(trial.end, TrialEnd::Crashed { .. } | TrialEnd::Broken(_));
        let blocked = self.claims.iter().zip(&judgements).filter(|(claim, judgement)| {
            claim.symptom == Symptom::Blocked && !matches!(judgement, Judgement::Holds)
        });
        let blocked: Vec<&str> = blocked.map(|(claim, _)| claim.of.as_str()).collect();
        // Any group may be a hop of a caller's requests.
        let is_blocked = |of: &str| match self.base.groups.contains_key(of) {
            true => blocked.contains(&of),
            false => !blocked.is_empty() && !self.base.producers.contains_key(of),
        };
        for (claim, judgement) in self.claims.iter().zip(&mut judgements) {
            let applies = match claim.symptom {
                Symptom::Blocked => is_malformed(&attempt),
                // The records behind a malformed one are waiting, and not lost.
                Symptom::Loss => !(is_malformed(&attempt) && is_blocked(&claim.of)),
                _ => !is_malformed(&attempt),
            };
            // Violations after a bug are its consequences.
            if is_bug || !applies {
                *judgement = Judgement::Skipped;
            } else if let TrialEnd::SetupFailed { client, what, .. } = &trial.end {
                *judgement = Judgement::Unknown(format!("{client}: {what}"));
            }
        }
        let mut tried = Tried {
            plan: Arc::clone(&trial.plan),
            judgements,
            has_fired: trial.unfired.iter().all(|it| it.step < self.base.steps.len()),
            bug: Find::of_end(trial).filter(|_| is_bug),
            notices: Notices::of(trial),
            remarks: remarks(trial),
            next: Vec::new(),
            attempt,
        };
        if tried.attempt.len() == 1 && !is_malformed(&tried.attempt) && !tried.fails(self.claims) {
            tried.next = self.new_points(trial);
        }
        tried
    }

    /// Returns the points after a trial's fault that are worth a second one: commits that pass unfinished work, then new
    /// kinds of action, then new successions.
    fn new_points(&self, trial: &Trial) -> Vec<(u8, Point)> {
        let fault = trial.history.events.iter().find(|event| {
            matches!(event.kind.trial(), Some(retrial_history::TrialEvent::Step { step, .. })
                if *step >= self.base.steps.len() && !trial.plan.steps[*step].is_narration())
        });
        let mut actions = activities(trial);
        actions.retain(|action| fault.is_some_and(|fault| action.at > fault.at));
        let aimed = early_commits(trial, &actions).into_iter().map(|point| (0, point));
        let new = points(&actions).into_iter().filter(|point| !self.known.contains(&point.label));
        aimed.chain(new.map(|point| (1 + u8::from(point.before.is_some()), point))).collect()
    }
}

fn is_malformed(attempt: &Attempt) -> bool {
    attempt.iter().any(|injection| injection.fault == Fault::Malformed)
}
