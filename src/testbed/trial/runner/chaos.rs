//! Generates the faults of `[chaos]` from a trial's seed.
//!
//! Without a window, a dry run of the same seed shows when and where the work happens. The trial equals its dry run up to
//! the first fault, so that fault can wait for an exact event. The others follow it at the times at which the dry run worked.

use std::{sync::Arc, time::Duration};

use rand::{SeedableRng, seq::IndexedRandom};
use rand_chacha::ChaCha8Rng;
use retrial_history::History;
use retrial_machines::sample;
use retrial_plan::{
    Action, ChaosFault, ChaosPlan, End, EventName, Link, Links, NodeRef, Plan, Span, SpanRange,
    Step, Subject, Trigger, Victim,
};
use retrial_types::SortedSet;

use super::moments::{Moment, moments};

/// A separate random stream, independent of the seed's other uses.
const STREAM: u64 = 0x6368_616f;

/// The moments at which work is half done, each with the faults that can undo it. The first that the plan allows is used.
const AIMS: [(EventName, &[ChaosFault]); 6] = {
    use ChaosFault::*;
    [
        // The record may be committed, and is not processed yet. Of a real program, only the commit is visible.
        (EventName::Processing, &[Crash, PowerLoss, Freeze]),
        (EventName::Committed, &[Crash, PowerLoss, Freeze]),
        // It is processed, and may not be committed yet.
        (EventName::Processed, &[Crash, PowerLoss, Freeze]),
        // The leader has it, and its producer does not know that yet.
        (EventName::Appended, &[Reset, ForgetConnections, Crash]),
        // The leader has it, and no follower does yet.
        (EventName::Appended, &[NetworkPartition, Hold]),
        // It is acknowledged, and may be neither replicated nor synced.
        (EventName::Acked, &[PowerLoss, Crash]),
    ]
};

/// One in this many seeds begins with a random fault instead of one of [`AIMS`].
const RANDOM_EVERY: u64 = 4;

/// The time that the last steps of a fault need after its duration.
const LAST_STEPS: Duration = Duration::from_secs(1);

/// Returns the plan with `[chaos]` expanded into steps, so that rerunning the result generates nothing new.
pub fn expand(
    plan: &Arc<Plan>,
    seed: u64,
    dry_run: impl FnOnce(&Arc<Plan>) -> History,
) -> Arc<Plan> {
    let Some(chaos) = &plan.chaos else { return Arc::clone(plan) };
    let with = |steps: Vec<Step>| {
        let steps = [plan.steps.clone(), steps, disk_steps(plan, chaos)].concat();
        Arc::new(Plan { chaos: None, steps, ..(**plan).clone() })
    };
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    rng.set_stream(STREAM);
    let mut generator = Generator { plan, chaos, rng, steps: Vec::new(), count: 0 };
    if chaos.is_aimed() {
        let mut work = moments(plan, &dry_run(&with(Vec::new())));
        work.retain(|moment| moment.at < generator.deadline());
        generator.follow(&work, seed);
    }
    // A cluster without clients can still be tested.
    if generator.steps.is_empty() {
        generator.fill_window();
    }
    with(generator.steps)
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
        say: None,
    };
    programs.map(step).collect()
}

struct Generator<'p> {
    plan: &'p Plan,
    chaos: &'p ChaosPlan,
    rng: ChaCha8Rng,
    steps: Vec<Step>,
    /// The number of faults so far.
    count: usize,
}

/// A fault without its time.
struct Choice {
    fault: ChaosFault,
    victim: Victim,
    lasts: Duration,
}

impl Generator<'_> {
    fn fill_window(&mut self) {
        let (Span(mut at), Span(until)) = self.chaos.window();
        while self.count < ChaosPlan::MAX_FAULTS {
            at += self.sample(self.chaos.every);
            let is_due = at <= until && at < self.deadline();
            let Some(choice) = self.random().filter(|_| is_due) else { break };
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
        while self.count < ChaosPlan::MAX_FAULTS {
            let earliest = ended + self.sample(self.chaos.every);
            let next = work.get(work.partition_point(|moment| moment.at < earliest));
            let Some((next, choice)) = next.zip(self.random()) else { break };
            let trigger = Trigger::After { step: self.last_id(), wait: Span(next.at - began) };
            began = next.at;
            ended = self.add(choice, trigger, began);
        }
        // The load waits for steps, and not for the end of a fault. If the clients finished first, the heal phase would cut a
        // network partition short, before the election that loses their records.
        if let Some((wait, action)) = self.steps.last().and_then(|step| step.action.end()) {
            let trigger = Trigger::After { step: self.last_id(), wait };
            self.steps.push(Step { id: None, trigger, action, say: None });
        }
    }

    /// Returns one of [`AIMS`] for one group or topic. Consecutive seeds take them in turn, so that a short sweep has them all.
    fn aimed<'w>(&mut self, work: &'w [Moment], seed: u64) -> Option<(&'w Moment, Choice)> {
        let mut aims = Vec::new();
        for (event, faults) in AIMS {
            let Some(&fault) = faults.iter().find(|fault| self.chaos.faults.contains(fault)) else {
                continue;
            };
            let targets = self.chaos.targets(fault, self.plan);
            let fits =
                |moment: &&Moment| moment.event == event && targets.contains(&moment.machine);
            let mut moments: Vec<_> = work.iter().filter(fits).collect();
            moments.sort_by_key(|moment| &moment.of);
            aims.extend(
                moments.chunk_by(|one, next| one.of == next.of).map(|same| (fault, same.to_vec())),
            );
        }
        if aims.is_empty() || seed.is_multiple_of(RANDOM_EVERY) {
            return None;
        }
        let turn = (seed - seed / RANDOM_EVERY) % aims.len() as u64;
        let (fault, moments) = aims.swap_remove(turn as usize);
        let moment = self.early(&moments)?;
        let links = links_in_cluster(self.plan, &moment.machine);
        let (victim, lasts) = match fault {
            // Its clients still reach it, so it goes on accepting records until it is replaced.
            ChaosFault::NetworkPartition | ChaosFault::Hold if !links.is_empty() => {
                (Victim::Links(Links::Some(links)), self.chaos.failover_duration())
            }
            _ => (Victim::Node(moment.machine.clone()), self.chaos.duration()),
        };
        Some((moment, Choice { fault, victim, lasts: self.sample(lasts) }))
    }

    /// Returns a random fault, at a moment of its victim if that has any.
    fn unaimed<'w>(&mut self, work: &'w [Moment]) -> Option<(&'w Moment, Choice)> {
        let choice = self.random()?;
        let is_own = |moment: &Moment| matches!(&choice.victim, Victim::Node(node) if *node == moment.machine);
        let has_own = work.iter().any(is_own);
        let moments: Vec<_> = work.iter().filter(|moment| !has_own || is_own(moment)).collect();
        Some((self.early(&moments)?, choice))
    }

    /// Picks a moment within one interval of the first, which leaves the rest of the work to further faults.
    fn early<'w>(&mut self, moments: &[&'w Moment]) -> Option<&'w Moment> {
        let latest = moments.first()?.at + self.chaos.every.max.0;
        moments[..moments.partition_point(|moment| moment.at <= latest)]
            .choose(&mut self.rng)
            .copied()
    }

    fn random(&mut self) -> Option<Choice> {
        let Generator { plan, chaos, .. } = *self;
        let lasts = self.sample(chaos.duration());
        let mut faults = chaos.faults.clone();
        faults.retain(|fault| !chaos.targets(*fault, plan).is_empty());
        let fault = *faults.choose(&mut self.rng)?;
        let node = chaos.targets(fault, plan).choose(&mut self.rng)?.clone();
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
        for mut step in fault.steps(self.last_id(), trigger, victim, Span(lasts)) {
            // Only `stop` also applies to a group, which may have the machine's name.
            if let Action::Stop { node: NodeRef::Name(name) } = &mut step.action {
                *name = self.plan.reference(name, Subject::MACHINES);
            }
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
