//! Generates the faults of `[chaos]` from a trial's seed.
//!
//! Without a window, a dry run of the same seed shows when and where the work happens. The trial equals its dry run up to
//! the first fault, so that fault can wait for an exact event. The others follow it at the times at which the dry run worked.

mod aims;
mod durations;
mod input;
mod moments;
mod pace;

use std::{sync::Arc, time::Duration};

use rand::{RngExt as _, SeedableRng, seq::IndexedRandom};
use rand_chacha::ChaCha8Rng;
use retrial_history::History;
use retrial_machines::sample;
use retrial_plan::{
    Action, ChaosFault, ChaosPlan, End, Link, Links, NodeRef, Plan, Span, SpanRange, Step, Subject,
    Trigger, Victim,
};
use retrial_types::SortedSet;

use self::aims::{Aim, aims, at_early_commits};
use self::durations::{Durations, Length};
use self::moments::{Moment, moments};

/// A separate random stream, independent of the seed's other uses.
const STREAM: u64 = 0x6368_616f;

/// One in this many seeds begins with a random fault instead of an [`Aim`].
const RANDOM_EVERY: u64 = 6;

/// The time that the last steps of a fault need after its duration.
const LAST_STEPS: Duration = Duration::from_secs(1);

/// Returns the plan with `[chaos]` expanded into steps, so that rerunning the result generates nothing new.
pub fn expand(plan: &Arc<Plan>, seed: u64, run: impl Fn(&Arc<Plan>) -> History) -> Arc<Plan> {
    let Some(chaos) = &plan.chaos else { return Arc::clone(plan) };
    // A click must move no earlier fault.
    if plan.steps.iter().any(|step| step.clicked) {
        let unclicked = Arc::new(plan.without_clicks());
        let mut whole = Arc::unwrap_or_clone(expand(&unclicked, seed, run));
        whole.steps.splice(..unclicked.steps.len(), plan.steps.iter().cloned());
        whole.groups.clone_from(&plan.groups);
        return Arc::new(whole);
    }
    let with = |plan: &Plan, steps: Vec<Step>| {
        let steps = [plan.steps.clone(), steps, disk_steps(plan, chaos)].concat();
        Plan { chaos: None, steps, ..plan.clone() }
    };
    let run_load = |mut plan: Plan| {
        // What is known of real programs is cached by their plan, so that stays as it is.
        if !plan.needs_host() {
            (plan.run.heal, plan.expectations) = (false, Vec::new());
        }
        run(&Arc::new(plan))
    };
    let dry_run = |plan: &Plan| run_load(with(plan, Vec::new()));
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    rng.set_stream(STREAM);
    let mut plan = Plan::clone(plan);
    if chaos.is_aimed() {
        pace::choose(&mut plan, &mut rng, &dry_run);
    }
    let plan = &plan;
    let work = if chaos.is_aimed() { moments(plan, &dry_run(plan)) } else { Vec::new() };
    let generate = |chaos| Generator::new(plan, chaos, rng.clone()).generate(&work, seed);
    let (steps, risks_input) = generate(chaos);
    let faulty = with(plan, steps);
    if !risks_input || !input::is_mostly_lost(plan, chaos, &run_load(faulty.clone())) {
        return Arc::new(faulty);
    }
    // The trial would have too little to check.
    let careful = ChaosPlan { spares_producers: true, ..chaos.clone() };
    Arc::new(with(plan, generate(&careful).0))
}

/// A program's disk is simulated only if a step concerns it. That must not depend on which faults the seed picks.
fn disk_steps(plan: &Plan, chaos: &ChaosPlan) -> Vec<Step> {
    use ChaosFault::*;
    let needs_disks =
        chaos.faults.iter().any(|fault| matches!(fault, PowerLoss | FullDisk | Freeze));
    let nodes = chaos.targets(PowerLoss, plan).into_iter();
    let programs = nodes.filter(|node| needs_disks && plan.runs_program(&node.to_string()));
    let step = |node| Step {
        id: None,
        trigger: Trigger::At(Span::default()),
        action: Action::HealDisk { node },
        rejected: None,
        clicked: false,
        say: None,
    };
    programs.map(step).collect()
}

struct Generator<'p> {
    plan: &'p Plan,
    chaos: &'p ChaosPlan,
    /// The kinds among which a random fault is chosen.
    faults: Vec<ChaosFault>,
    durations: Durations<'p>,
    rng: ChaCha8Rng,
    steps: Vec<Step>,
    /// The number of faults so far.
    count: usize,
    /// True if one of them may cost a producer its records.
    risks_input: bool,
}

/// A fault without its time.
struct Choice {
    fault: ChaosFault,
    victim: Victim,
    lasts: Duration,
}

impl<'p> Generator<'p> {
    fn new(plan: &'p Plan, chaos: &'p ChaosPlan, rng: ChaCha8Rng) -> Self {
        let mut faults = chaos.faults.clone();
        faults.retain(|fault| !chaos.targets(*fault, plan).is_empty());
        let (durations, steps) = (Durations::new(plan, chaos), Vec::new());
        Generator { plan, chaos, faults, durations, rng, steps, count: 0, risks_input: false }
    }

    /// Returns the steps, and whether they may cost a producer its records.
    fn generate(mut self, work: &[Moment], seed: u64) -> (Vec<Step>, bool) {
        if self.chaos.is_aimed() {
            self.follow(&work[..work.partition_point(|moment| moment.at < self.deadline())], seed);
        }
        // A cluster without clients can still be tested.
        if self.steps.is_empty() {
            self.fill_window();
        }
        (self.steps, self.risks_input)
    }

    fn fill_window(&mut self) {
        let (Span(mut at), Span(until)) = self.chaos.window();
        while self.count < ChaosPlan::MAX_FAULTS {
            at += self.sample(self.chaos.every);
            let is_due = at <= until && at < self.deadline();
            let Some(choice) = self.random(Length::Any).filter(|_| is_due) else { break };
            at = self.add(choice, Trigger::At(Span(at)), at);
        }
    }

    /// Adds faults for as long as there is work.
    fn follow(&mut self, work: &[Moment], seed: u64) {
        let Some((first, choice)) = self.aimed(work, seed).or_else(|| self.unaimed(work)) else {
            return;
        };
        let mut began = first.at;
        let mut ended = self.add(choice, first.trigger(self.plan), began);
        // Swarm testing: a seed with few kinds of fault repeats them, and so reaches states that a mix would undo.
        let kinds = self.rng.random_range(1..=self.faults.len() as u32);
        self.faults = self.faults.sample(&mut self.rng, kinds as usize).copied().collect();
        while self.count < ChaosPlan::MAX_FAULTS {
            let earliest = ended + self.sample(self.chaos.every);
            let next = work.get(work.partition_point(|moment| moment.at < earliest));
            let Some((next, choice)) = next.zip(self.random(Length::Further)) else { break };
            let trigger = Trigger::After { step: self.last_id(), wait: Span(next.at - began) };
            began = next.at;
            ended = self.add(choice, trigger, began);
        }
    }

    /// Returns a fault at one of the [`aims`]. Consecutive seeds take them in turn, so that a short sweep has them all.
    fn aimed<'w>(&mut self, work: &'w [Moment], seed: u64) -> Option<(&'w Moment, Choice)> {
        let early = at_early_commits(self.plan, self.chaos, work);
        let all = aims(self.plan, self.chaos, work);
        let Aim { fault, length, moments } = if !early.is_empty() && self.rng.random() {
            early.choose(&mut self.rng)?
        } else if all.is_empty() || seed.is_multiple_of(RANDOM_EVERY) {
            return None;
        } else {
            &all[((seed - seed / RANDOM_EVERY) % all.len() as u64) as usize]
        };
        let moment = *moments.choose(&mut self.rng)?;
        let links = links_in_cluster(self.plan, &moment.machine);
        let victim = match length {
            // Its clients still reach it, so it goes on accepting records until it is replaced.
            Length::Failover if !links.is_empty() => Victim::Links(Links::Some(links)),
            _ => Victim::Node(moment.machine.clone()),
        };
        let lasts = self.durations.choose(&moment.machine.to_string(), *length, &mut self.rng);
        Some((moment, Choice { fault: *fault, victim, lasts }))
    }

    /// Returns a random fault, at a moment of its victim if that has any.
    fn unaimed<'w>(&mut self, work: &'w [Moment]) -> Option<(&'w Moment, Choice)> {
        let choice = self.random(Length::Any)?;
        let is_own = |moment: &Moment| matches!(&choice.victim, Victim::Node(node) if *node == moment.machine);
        let has_own = work.iter().any(is_own);
        let moments: Vec<_> = work.iter().filter(|moment| !has_own || is_own(moment)).collect();
        Some((moments.choose(&mut self.rng)?, choice))
    }

    fn random(&mut self, length: Length) -> Option<Choice> {
        let Generator { plan, chaos, .. } = *self;
        let stated = chaos.lasts.map(|lasts| self.sample(lasts));
        let fault = *self.faults.choose(&mut self.rng)?;
        let node = chaos.targets(fault, plan).choose(&mut self.rng)?.clone();
        let lasts = stated
            .unwrap_or_else(|| self.durations.choose(&node.to_string(), length, &mut self.rng));
        Some(Choice { fault, victim: fault.victim(node, plan), lasts })
    }

    /// Adds the steps of a fault that begins at this time, and returns when it ends.
    fn add(
        &mut self,
        Choice { fault, victim, lasts }: Choice,
        trigger: Trigger,
        at: Duration,
    ) -> Duration {
        let lasts = lasts.min(self.deadline() - at);
        self.count += 1;
        self.risks_input |= input::is_at_risk(self.plan, self.chaos, fault, &victim, lasts);
        for mut step in fault.steps(self.last_id(), trigger, victim, Span(lasts)) {
            // Only `stop` also applies to a group, which may have the machine's name.
            if let Action::Stop { node: NodeRef::Name(name) } = &mut step.action {
                *name = self.plan.reference(name, Subject::MACHINES);
            }
            step.allow_rejection();
            self.steps.push(step);
        }
        at + lasts
    }

    /// Returns the time by which all faults must end. A step after `run.end` would never fire, and so fail the trial.
    fn deadline(&self) -> Duration {
        match self.plan.run.end {
            End::At(end) => end.0 - LAST_STEPS.min(end.0 / 10),
            End::Quiescent => Duration::MAX,
        }
    }

    fn last_id(&self) -> String {
        format!("chaos-{}", self.count)
    }

    fn sample(&mut self, range: SpanRange) -> Duration {
        sample(&range, &mut self.rng)
    }
}

/// Returns the links between a broker and the other brokers and controllers.
fn links_in_cluster(plan: &Plan, broker: &NodeRef) -> Vec<Link> {
    let nodes: SortedSet<_> =
        plan.cluster.broker_names().chain(plan.cluster.controllers.names()).collect();
    let others = nodes.into_iter().map(NodeRef::Name).filter(|node| node != broker);
    others.map(|to| Link { from: broker.clone(), to, both_ways: true }).collect()
}
