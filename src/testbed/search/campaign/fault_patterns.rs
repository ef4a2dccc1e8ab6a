//! Generates the fault schedule of a stress campaign: many short faults in sequence, so that the cluster is always in
//! transition.
//!
//! Faults at independent random times overlap, and then the cluster is mostly unavailable. Here each fault pattern is
//! nearly over when the next one starts, and all timeouts are short, so one trial has a dozen leader and coordinator
//! changes under load. Half of the patterns are triggered by an event on their machine.

use std::ops::RangeInclusive;

use proptest::{prelude::*, test_runner::TestRng};
use retrial_plan::{Action, EventName, Link, Links, NodeRef, Plan, Span, Step, Trigger};

use super::{actors::first_partition, nemeses::named};

/// A short sequence of related faults.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum FaultPattern {
    /// A broker fails, and starts again soon.
    Failure,
    /// A broker fails while it replaces segments by a compacted one.
    FailureInCompaction,
    /// A broker shuts down gracefully, and starts again soon.
    Restart,
    /// A broker is isolated from the other brokers, but not from clients. It may fail before the network heals.
    IsolatedBroker,
    /// A broker is isolated from the other brokers and from the controllers, so that it is deposed without knowing it.
    Deposed,
    /// A coordinator or leader stays up, but has no followers for long enough that its writes fail. A client may be
    /// paused.
    NoFollowers,
    /// A partition is being reassigned, its old replicas shut down, and an operator cancels the reassignment.
    StrandedReassignment,
    /// The links between a broker and the others are slow.
    Lagging,
    /// A broker gets the metadata late, while another one shuts down.
    StaleMetadata,
    /// Two brokers shut down one after the other, and the third may fail. They return in any order.
    Outage,
    /// A broker's AlterPartition request arrives after the broker has retried it.
    LateIsrChange,
    /// The markers of a transaction arrive after their coordinator has crashed and its successor has resent them.
    MarkerOfCrashedCoordinator,
    /// The markers of a transaction arrive after their coordinator has resent them.
    LateMarker,
    /// The first batch of a transaction arrives after its producer has aborted the transaction and begun the next one.
    LateFirstBatch,
    /// A coordinator's verification response to a leader is delayed, and meanwhile the producer or its next process
    /// aborts the transaction.
    OvertakenVerification,
    /// Requests of a producer to a broker arrive just when a coordinator has decided on a transaction.
    HeldUntilDecision,
    /// The coordinator is slow to store an assignment, while a member crashes and is back at once.
    CrashInSlowAssignment,
    /// One member is slow to end a rebalance, while another one crashes and is back at once.
    CrashInSlowRebalance,
    /// The links of a client are slow.
    SlowClient,
    /// A client's requests to a broker arrive after they have timed out.
    LateRequests,
    /// A member's commit arrives after its group has rebalanced.
    LateCommit,
    /// A member's handler fails on a record.
    HandlerFails,
    /// A broker's responses to a client are lost with their connection.
    LostResponses,
    /// A client is isolated from all brokers.
    IsolatedClient,
    /// A client is paused.
    ClientPause,
    /// Two members of a pipeline are paused, each with offsets in its open transaction.
    TwoPauses,
    /// A client crashes, and starts again.
    ClientCrash,
    /// A controller loses power, and restarts immediately.
    VoterFailure,
    /// The active controller is isolated from the other voters, but not from the brokers.
    IsolatedController,
    /// There is a network partition between two voters.
    VotersPartitioned,
}

/// The patterns that target brokers.
pub(super) const OF_BROKERS: &[FaultPattern] = {
    use FaultPattern::*;
    &[
        Failure,
        Failure,
        Restart,
        Restart,
        IsolatedBroker,
        IsolatedBroker,
        Deposed,
        NoFollowers,
        Lagging,
        StaleMetadata,
        Outage,
        LateIsrChange,
    ]
};

/// The broker events that may trigger a pattern, in any plan.
pub(super) const OF_REPLICAS: &[EventName] = {
    use EventName::*;
    &[Appended, Appended, Replicated, Leads, HighWatermarkMoved, IsrChangeRequested, Truncated]
};

/// The parameters of a fault schedule.
pub(super) struct FaultSchedule {
    /// The patterns to choose from.
    pub patterns: Vec<FaultPattern>,
    /// The broker events that may trigger a pattern.
    pub events: Vec<EventName>,
    /// The member events that may trigger a pattern that targets the member.
    pub member_events: &'static [EventName],
    /// The interval in which patterns start, in milliseconds.
    pub during: RangeInclusive<u64>,
    /// The clients that patterns may target.
    pub clients: Vec<String>,
    /// False if no request may arrive after it has timed out. Transaction version 1 is not safe against such requests.
    pub has_late_packets: bool,
    /// False if the plan has crashes of its own.
    pub may_lose_power: bool,
}

/// The state while the steps of a schedule are generated.
struct ScheduleBuilder<'a> {
    schedule: &'a FaultSchedule,
    rng: &'a mut TestRng,
    brokers: Vec<String>,
    voters: Vec<String>,
    /// The only broker that may lose power. If there is one, no broker crashes: see the fault model of the
    /// `replication` campaign.
    power_loss_broker: Option<String>,
    steps: Vec<Step>,
    /// The trigger of the next step.
    next: Trigger,
}

impl FaultSchedule {
    /// Adds its steps to the plan.
    pub(super) fn add_to(&self, plan: &mut Plan, rng: &mut TestRng) {
        let brokers: Vec<String> = plan.cluster.broker_names().collect();
        let mut builder = ScheduleBuilder {
            schedule: self,
            power_loss_broker: (self.may_lose_power && rng.random_bool(0.3))
                .then(|| one_of(&brokers, rng)),
            rng,
            brokers,
            voters: plan.cluster.controllers.names().collect(),
            steps: std::mem::take(&mut plan.steps),
            next: Trigger::At(Span::default()),
        };
        // Omitting some patterns makes the others more frequent.
        let mut patterns = self.patterns.clone();
        let kept = one_of(&patterns, builder.rng);
        let share = one_of(&[0.4, 0.7, 1.0], builder.rng);
        patterns.retain(|pattern| *pattern == kept || builder.rng.random_bool(share));
        let mut at = *self.during.start();
        while self.during.contains(&at) {
            builder.next = Trigger::At(Span::from_millis(at));
            let pattern = one_of(&patterns, builder.rng);
            let lasts = builder.add_pattern(pattern);
            at += builder.rng.random_range(lasts / 3..=lasts + 500);
        }
        plan.steps = builder.steps;
    }
}

/// Picks one of the values at random.
pub(super) fn one_of<T: Clone>(values: &[T], rng: &mut TestRng) -> T {
    values[rng.random_range(0..values.len())].clone()
}

fn lasting(millis: u64) -> Option<Span> {
    Some(Span::from_millis(millis))
}

fn between(one: &NodeRef, others: &[String], both_ways: bool) -> Links {
    let others = others.iter().map(|name| named(name)).filter(|other| other != one);
    Links::Some(others.map(|to| Link { from: one.clone(), to, both_ways }).collect())
}

impl ScheduleBuilder<'_> {
    /// Adds the steps of a pattern, and returns its duration in milliseconds.
    fn add_pattern(&mut self, pattern: FaultPattern) -> u64 {
        let broker = one_of(&self.brokers, self.rng);
        match pattern {
            FaultPattern::Failure => {
                let broker = self.power_loss_broker.clone().unwrap_or(broker);
                self.maybe_at_event(&broker);
                self.fail(&broker)
            }
            FaultPattern::FailureInCompaction => {
                let broker = self.power_loss_broker.clone().unwrap_or(broker);
                self.at_event(EventName::Compacted, &broker);
                self.step(Action::Note);
                let later = one_of(&[0, 0, 1, 3], self.rng);
                self.wait(later);
                self.fail(&broker)
            }
            FaultPattern::NoFollowers => self.remove_followers(&broker),
            FaultPattern::StrandedReassignment => self.stranded_reassignment(),
            FaultPattern::LateCommit => self.late_commit(),
            FaultPattern::LateFirstBatch => {
                let producer = one_of(&self.schedule.clients, self.rng);
                self.at_event(EventName::TransactionBegun, &producer);
                let links = between(&named(&producer), &self.brokers, false);
                let by = Span::from_millis(self.rng.random_range(500..=1_500));
                self.step(Action::Delay { links, by, lasts: lasting(20) });
                500
            }
            FaultPattern::TwoPauses => self.two_pauses(),
            FaultPattern::Restart => {
                self.maybe_at_event(&broker);
                self.away(Action::Stop { node: named(&broker) }, &broker)
            }
            FaultPattern::IsolatedBroker => self.isolate(&broker, self.brokers.clone(), 20..=2_000),
            FaultPattern::Deposed => {
                self.isolate(&broker, [&self.brokers[..], &self.voters].concat(), 900..=2_200)
            }
            FaultPattern::Lagging => {
                let links = between(&named(&broker), &self.brokers, true);
                let by = Span::from_millis(self.rng.random_range(30..=300));
                self.step(Action::Delay { links, by, lasts: lasting(2_500) });
                300
            }
            FaultPattern::StaleMetadata => {
                let links = between(&named(&broker), &self.voters, true);
                let late = self.rng.random_range(100..=700);
                self.step(Action::Hold { links, lasts: lasting(late) });
                self.add_pattern(FaultPattern::Restart)
            }
            FaultPattern::Outage => self.outage(),
            FaultPattern::LateIsrChange => {
                self.at_event(EventName::IsrChangeRequested, &broker);
                let links = between(&named(&broker), &self.voters, false);
                let by = Span::from_millis(self.rng.random_range(1_100..=4_000));
                self.step(Action::Delay { links, by, lasts: lasting(5) });
                0
            }
            FaultPattern::MarkerOfCrashedCoordinator if self.power_loss_broker.is_none() => {
                self.marker_of_crashed_coordinator()
            }
            FaultPattern::MarkerOfCrashedCoordinator => self.overtaken_verification(),
            FaultPattern::LateMarker if self.schedule.has_late_packets => self.late_marker(),
            FaultPattern::LateMarker | FaultPattern::OvertakenVerification => {
                self.overtaken_verification()
            }
            FaultPattern::HeldUntilDecision => self.held_until_decision(&broker),
            FaultPattern::CrashInSlowAssignment => self.crash_in_slow_assignment(),
            FaultPattern::CrashInSlowRebalance => self.crash_in_slow_rebalance(),
            FaultPattern::SlowClient
            | FaultPattern::LateRequests
            | FaultPattern::LostResponses
            | FaultPattern::IsolatedClient
            | FaultPattern::ClientPause
            | FaultPattern::HandlerFails
            | FaultPattern::ClientCrash => self.of_client(pattern, &broker),
            FaultPattern::VoterFailure
            | FaultPattern::IsolatedController
            | FaultPattern::VotersPartitioned => self.of_voter(pattern),
        }
    }

    /// The brokers that shut down gracefully stay eligible, so that nothing is lost with the third (KIP-966).
    fn outage(&mut self) -> u64 {
        let mut brokers = self.brokers.clone();
        brokers.sort_by_cached_key(|_| self.rng.random::<u32>());
        brokers.sort_by_key(|broker| self.power_loss_broker.as_ref() != Some(broker));
        brokers.truncate(3);
        for broker in &brokers[1..] {
            self.step(Action::Stop { node: named(broker) });
            self.wait(400);
        }
        if self.rng.random_bool(0.7) {
            let failure = self.failure(&brokers[0]);
            self.step(failure);
        } else {
            brokers.remove(0);
        }
        self.restart_all(brokers);
        3_000
    }

    /// Makes the next step wait until the coordinator of some producer has decided a transaction. Returns that
    /// coordinator.
    fn at_decision(&mut self) -> NodeRef {
        let producer = one_of(&self.schedule.clients, self.rng);
        self.at_event(EventName::TransactionEnding, &producer);
        self.step(Action::Note);
        self.next_event(EventName::TransactionDecided, None);
        NodeRef::Coordinator(producer)
    }

    fn late_marker(&mut self) -> u64 {
        let links = between(&self.at_decision(), &self.brokers, false);
        let by = Span::from_millis(self.rng.random_range(1_150..=2_000));
        self.step(Action::Delay { links, by, lasts: lasting(3) });
        400
    }

    /// The epoch of the coordinator fences such a marker, also with transaction version 1.
    fn marker_of_crashed_coordinator(&mut self) -> u64 {
        let coordinator = self.at_decision();
        let links = between(&coordinator, &self.brokers, false);
        let by = Span::from_millis(self.rng.random_range(1_300..=3_000));
        self.step(Action::Delay { links, by, lasts: lasting(3) });
        self.wait(3);
        self.step(Action::Crash { node: coordinator });
        let crash = self.next.after().expect("it follows a step").to_owned();
        self.wait(1_000);
        self.step(Action::Restart { node: NodeRef::Step(crash) });
        1_600
    }

    fn overtaken_verification(&mut self) -> u64 {
        let producer = one_of(&self.schedule.clients, self.rng);
        self.at_event(EventName::TransactionBegun, &producer);
        self.step(Action::Note);
        let requested = self.rng.random_range(10..=25);
        self.wait(requested);
        let links = between(&NodeRef::Coordinator(producer.clone()), &self.brokers, false);
        self.step(Action::Delay { links, by: Span::from_millis(700), lasts: lasting(15) });
        if self.rng.random_bool(0.4) {
            self.wait(15);
            self.step(Action::Crash { node: named(&producer) });
            self.step(Action::Restart { node: named(&producer) });
        }
        500
    }

    /// The hold is too short for a coordinator to move away and back, so a request to end a transaction is not late.
    fn held_until_decision(&mut self, broker: &str) -> u64 {
        let producer = one_of(&self.schedule.clients, self.rng);
        let links = between(&named(&producer), &[broker.to_owned()], false);
        self.at_event(EventName::TransactionBegun, &producer);
        self.step(Action::Hold { links: links.clone(), lasts: lasting(800) });
        self.next_event(EventName::TransactionDecided, None);
        self.step(Action::Note);
        let later = self.rng.random_range(0..=25);
        self.wait(later);
        self.step(Action::Heal { links });
        500
    }

    fn crash_in_slow_assignment(&mut self) -> u64 {
        let member = one_of(&self.schedule.clients, self.rng);
        let (group, _) = member.split_once('/').expect("a member is named after its group");
        let links = between(&NodeRef::Coordinator(group.to_owned()), &self.brokers, false);
        self.step(Action::Note);
        self.next_event(EventName::RebalanceStarted, None);
        self.step(Action::Delay { links, by: Span::from_millis(800), lasts: lasting(1_500) });
        let later = self.rng.random_range(500..=1_300);
        self.wait(later);
        self.step(Action::Crash { node: named(&member) });
        self.step(Action::Restart { node: named(&member) });
        500
    }

    fn crash_in_slow_rebalance(&mut self) -> u64 {
        let slow = named(&one_of(&self.schedule.clients, self.rng));
        let node = named(&one_of(&self.schedule.clients, self.rng));
        self.step(Action::Note);
        self.next_event(EventName::RebalanceStarted, None);
        self.step(Action::Hold { links: Links::Of(slow), lasts: lasting(1_500) });
        self.wait(30);
        self.step(Action::Crash { node: node.clone() });
        self.wait(30);
        self.step(Action::Restart { node });
        500
    }

    /// Isolated followers stay in the ISR of an idle partition. Those that shut down leave it at once.
    fn remove_followers(&mut self, broker: &str) -> u64 {
        let client = one_of(&self.schedule.clients, self.rng);
        let lasts = self.rng.random_range(2_000..=3_500);
        let mut stopped = Vec::new();
        if self.rng.random_bool(0.5) {
            self.disconnect(between(&named(broker), &self.brokers, true), lasts);
        } else {
            stopped.extend(self.brokers.iter().filter(|it| *it != broker).take(2).cloned());
        }
        for follower in &stopped {
            self.step(Action::Stop { node: named(follower) });
            self.wait(200);
        }
        if self.rng.random_bool(0.7) {
            self.step(Action::Pause { node: named(&client), lasts: lasting(lasts) });
        }
        self.wait(lasts - 500);
        self.step(Action::Note);
        self.restart_all(stopped);
        lasts + 500
    }

    /// The partition is on the first three brokers. The fifth is down, so that the reassignment cannot finish.
    fn stranded_reassignment(&mut self) -> u64 {
        let mut away = vec![self.brokers[4].clone()];
        let replicas = [&self.brokers[3..5], &[one_of(&self.brokers[..3], self.rng)]].concat();
        self.step(Action::Stop { node: named(&away[0]) });
        self.wait(300);
        self.step(Action::Reassign { partition: first_partition(), replicas });
        for old in self.brokers.clone().into_iter().take(3) {
            if self.rng.random_bool(0.9) {
                self.wait(600);
                self.step(Action::Stop { node: named(&old) });
                away.push(old);
            }
        }
        self.wait(400);
        self.step(Action::CancelReassignment { partition: first_partition() });
        self.wait(500);
        self.restart_all(away);
        5_000
    }

    /// Restarts the brokers in random order.
    fn restart_all(&mut self, mut brokers: Vec<String>) {
        brokers.sort_by_cached_key(|_| self.rng.random::<u32>());
        for broker in &brokers {
            let later = self.rng.random_range(100..=900);
            self.wait(later);
            self.step(Action::Restart { node: named(broker) });
        }
    }

    fn late_commit(&mut self) -> u64 {
        let member = one_of(&self.schedule.clients, self.rng);
        let other = named(&one_of(&self.schedule.clients, self.rng));
        self.at_event(EventName::Committing, &member);
        let links = between(&named(&member), &self.brokers, false);
        let by = Span::from_millis(self.rng.random_range(2_500..=5_000));
        self.step(Action::Delay { links, by, lasts: lasting(5) });
        self.wait(50);
        self.step(Action::deploy(other, Default::default()));
        2_000
    }

    fn two_pauses(&mut self) -> u64 {
        let mut members = self.schedule.clients.clone();
        members.sort_by_cached_key(|_| self.rng.random::<u32>());
        for member in members.iter().take(2) {
            self.at_event(EventName::OffsetsSent, member);
            let lasts = lasting(self.rng.random_range(2_000..=4_000));
            self.step(Action::Pause { node: named(member), lasts });
        }
        2_000
    }

    fn of_client(&mut self, pattern: FaultPattern, broker: &str) -> u64 {
        let client = one_of(&self.schedule.clients, self.rng);
        let lasts = self.rng.random_range(200..=4_000);
        let is_member = client.contains('/');
        if is_member && !self.schedule.member_events.is_empty() && self.rng.random_bool(0.5) {
            let event = one_of(self.schedule.member_events, self.rng);
            self.at_event(event, &client);
        }
        match pattern {
            FaultPattern::LateRequests if self.schedule.has_late_packets => {
                self.delay_briefly(&named(&client), lasts / 2);
            }
            FaultPattern::SlowClient => {
                let by = Span::from_millis(lasts / 10);
                self.step(Action::Delay {
                    links: Links::Of(named(&client)),
                    by,
                    lasts: lasting(4_000),
                });
            }
            FaultPattern::LateRequests | FaultPattern::LostResponses => {
                let links = between(&named(broker), &[client], false);
                self.maybe_at_event(broker);
                self.step(Action::Hold { links: links.clone(), lasts: lasting(lasts / 3 + 1) });
                self.wait(lasts / 3);
                self.step(Action::Reset { links });
            }
            FaultPattern::IsolatedClient => self.disconnect(Links::Of(named(&client)), lasts),
            FaultPattern::HandlerFails if is_member => {
                self.step(Action::Throw { node: named(&client) })
            }
            FaultPattern::ClientPause | FaultPattern::HandlerFails => {
                self.step(Action::Pause { node: named(&client), lasts: lasting(lasts) });
            }
            _ => {
                self.maybe_at_event(broker);
                self.step(Action::Crash { node: named(&client) });
                let down = one_of(&[lasts, lasts / 40], self.rng);
                self.wait(down);
                self.step(Action::Restart { node: named(&client) });
            }
        }
        // The brokers are not affected, so the next pattern need not wait.
        lasts / 4
    }

    fn of_voter(&mut self, pattern: FaultPattern) -> u64 {
        let voter = one_of(&self.voters, self.rng);
        let lasts = self.rng.random_range(300..=1_500);
        match pattern {
            FaultPattern::VoterFailure => {
                let events = [EventName::Voted, EventName::Voted, EventName::ControllerElected];
                if self.rng.random_bool(0.7) {
                    let event = one_of(&events, self.rng);
                    self.at_event(event, &voter);
                    let later = self.rng.random_range(0..=15);
                    self.step(Action::Note);
                    self.wait(later);
                }
                self.step(Action::PowerLoss { node: named(&voter) });
                let back = one_of(&[1, 10, 300], self.rng);
                self.wait(back);
                self.step(Action::Restart { node: named(&voter) });
                100
            }
            FaultPattern::IsolatedController => {
                let links = between(&NodeRef::Controller, &self.voters, true);
                self.disconnect(links, lasts);
                lasts
            }
            _ => {
                let mut others = self.voters.clone();
                others.retain(|other| *other != voter);
                let other = one_of(&others, self.rng);
                let links = between(&named(&voter), &[other], self.rng.random_bool(0.5));
                self.step(Action::NetworkPartition { links, lasts: lasting(2 * lasts) });
                100
            }
        }
    }

    /// Isolates the broker from the machines in `from`. In half of the cases it fails just before the network heals.
    fn isolate(&mut self, broker: &str, from: Vec<String>, lasts: RangeInclusive<u64>) -> u64 {
        let lasts = self.rng.random_range(lasts);
        self.maybe_at_event(broker);
        self.disconnect(between(&named(broker), &from, true), lasts);
        if self.power_loss_broker.as_ref().is_some_and(|victim| victim != broker)
            || self.rng.random_bool(0.5)
        {
            return lasts + 300;
        }
        self.wait(lasts - 1);
        lasts + self.fail(broker)
    }

    /// Delays what the machine sends to brokers in the next moment, for longer than its request timeout.
    fn delay_briefly(&mut self, from: &NodeRef, more: u64) {
        let links = between(from, &self.brokers, false);
        let lasts = lasting(self.rng.random_range(20..=300));
        self.step(Action::Delay { links, by: Span::from_millis(1_000 + more), lasts });
    }

    fn disconnect(&mut self, links: Links, millis: u64) {
        if !self.schedule.has_late_packets {
            // Otherwise TCP would retransmit the requests of a closed connection when the network heals.
            self.step(Action::ForgetConnections { links: links.clone() });
        }
        if self.schedule.has_late_packets && self.rng.random_bool(0.5) {
            self.step(Action::Hold { links, lasts: lasting(millis) });
        } else {
            self.step(Action::NetworkPartition { links, lasts: lasting(millis) });
        }
    }

    fn failure(&self, broker: &str) -> Action {
        let node = named(broker);
        if self.power_loss_broker.is_some() {
            Action::PowerLoss { node }
        } else {
            Action::Crash { node }
        }
    }

    fn fail(&mut self, broker: &str) -> u64 {
        self.away(self.failure(broker), broker)
    }

    /// Adds an action that ends a broker's process, and the restart.
    fn away(&mut self, action: Action, broker: &str) -> u64 {
        let down = self.rng.random_range(200..=1_200);
        self.step(action);
        self.wait(down);
        self.step(Action::Restart { node: named(broker) });
        down + 600
    }

    fn maybe_at_event(&mut self, broker: &str) {
        if self.rng.random_bool(0.5) {
            let event = one_of(&self.schedule.events, self.rng);
            self.at_event(event, broker);
        }
    }

    /// Makes the next step wait for the first such event of the machine.
    fn at_event(&mut self, event: EventName, machine: &str) {
        self.step(Action::Note);
        self.next_event(event, Some(machine.to_owned()));
    }

    /// Makes the next step wait for the first such event after the last step.
    fn next_event(&mut self, event: EventName, of: Option<String>) {
        let after = self.next.after().map(str::to_owned);
        self.next = Trigger::When { event, of, record: None, count: 1, after };
    }

    /// Adds a step. The next one follows at once.
    fn step(&mut self, action: Action) {
        let id = format!("pattern-{}", self.steps.len() + 1);
        let next = Trigger::After { step: id.clone(), wait: Span::default() };
        let trigger = std::mem::replace(&mut self.next, next);
        self.steps.push(Step {
            id: Some(id),
            trigger,
            action,
            rejected: None,
            clicked: false,
            say: None,
        });
    }

    /// Delays the next step by `millis`.
    fn wait(&mut self, millis: u64) {
        if let Trigger::After { wait, .. } = &mut self.next {
            *wait = Span::from_millis(millis);
        }
    }
}
