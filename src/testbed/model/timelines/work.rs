//! The processes of real programs: the work that they have in hand, and when they last made progress.
//!
//! Progress is a record that a program receives or completes for the first time, and an acknowledged send of a
//! producer. Printing, polling, and repeating the same work after a failure are not.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::Arc,
    time::Duration,
};

use retrial_env::Instant;
use retrial_history::{
    ClientEvent, Delivery, Event, EventKind, MachineEvent, Medium, NO_RESPONSE, NodeName, Outcome,
    PROGRAM_FAILED, ProgramEvent, Setup,
};
use retrial_types::{Offset, TopicPartition};

use super::consumption::Consumption;
use crate::clients::{extra_name, machine_of};

/// The number of printed lines that are kept for each machine.
const LAST_LINES: usize = 12;

/// The work of all real programs.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Work {
    /// The real producers and group members, by machine.
    pub programs: BTreeMap<NodeName, Program>,
    /// The groups of those members.
    pub groups: BTreeMap<Arc<str>, GroupWork>,
    /// When one of these programs last made progress.
    pub last_progress: Instant,
    /// When one of them last got an input.
    pub last_input: Instant,
    /// When one of them first received each record, by producer and number.
    pub receipts: BTreeMap<(Arc<str>, u64), (Instant, Delivery)>,
    /// When any program last wrote something other than a printed line.
    pub last_output: Instant,
    /// The last lines of each machine, from both output streams.
    output: BTreeMap<NodeName, VecDeque<Arc<str>>>,
}

/// The work of a group of real programs.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct GroupWork {
    /// The records that any consumer in their processes has received and that lack their effects. A copy in a retry
    /// topic appears as its original.
    pub undone: BTreeSet<Delivery>,
    /// The topics whose records need effects; empty if the scenario declares none.
    topics: Vec<Arc<str>>,
    /// Its name, and those of its additional groups.
    names: Vec<Arc<str>>,
    /// The pieces of work that are complete. Another record of one needs no effect, because a program may deduplicate.
    done: BTreeSet<(Arc<str>, u64)>,
}

/// The group of a program, while one of its events is applied.
struct Member<'m> {
    work: &'m mut GroupWork,
    consumption: &'m Consumption,
}

impl<'m> Member<'m> {
    fn original<'r>(&self, of: &'r Delivery) -> &'r Delivery
    where
        'm: 'r,
    {
        self.work.names.iter().fold(of, |of, group| self.consumption.original_delivery(group, of))
    }

    fn work_of(&self, original: &Delivery) -> Option<(Arc<str>, u64)> {
        let (producer, number) =
            self.consumption.work_of(&self.work.names[0], original.record.as_ref()?);
        Some((producer.into(), number))
    }

    fn is_processed(&self, original: &Delivery) -> bool {
        self.work_of(original).is_some_and(|work| self.work.done.contains(&work))
            || self.work.names.iter().any(|group| self.consumption.is_processed(group, original))
    }
}

/// The state of one machine's program across restarts.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Program {
    /// `None` for a producer.
    pub group: Option<Arc<str>>,
    /// Its current or last process.
    pub process: Process,
    /// True if it has received or sent a record, or called a service.
    pub has_worked: bool,
    /// True if it has sent a record.
    pub has_sent: bool,
    /// When a process of it first ended with an error.
    pub first_failure: Option<Instant>,
    /// When one last did.
    pub last_failure: Option<Instant>,
    /// The longest time for which it held a record and completed none.
    pub longest_silence: Duration,
    /// The next offsets that it received and completed. A failure does not reset them, so a crash loop makes no progress.
    received: BTreeMap<TopicPartition, Offset>,
    completed: BTreeSet<Delivery>,
}

/// The current or last process of a machine.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Process {
    /// When it started.
    pub started: Instant,
    /// The records that it received and has not completed itself, with the time of their receipt.
    pub unfinished: BTreeMap<Delivery, Instant>,
    /// Its sends without an outcome, by producer and number.
    pub sends: BTreeSet<(Arc<str>, u64)>,
    /// When it received its first record.
    pub first_received: Option<Instant>,
    /// When it last sent a record.
    pub last_sent: Option<Instant>,
    /// When it last received or completed a record, or a send of it ended.
    pub last_active: Instant,
    /// When a call or a send last failed. The program may retry it.
    pub last_error: Option<Instant>,
    /// When and how it ended with an error.
    pub failure: Option<(Instant, Arc<str>)>,
    /// True if it ended without an error.
    pub has_exited: bool,
    last_completed: Instant,
    has_progressed: bool,
}

impl Work {
    pub(super) fn new(setup: &Setup) -> Self {
        let producers = setup.programs.iter().map(|name| (name.clone(), Program::default()));
        let mut work = Work { programs: producers.collect(), ..Work::default() };
        let mains = setup.groups.iter().filter(|(name, _)| !setup.main_groups.contains_key(*name));
        for (name, group) in mains.filter(|(_, group)| group.program) {
            let names: Vec<Arc<str>> = setup.with_additional(name).map(Into::into).collect();
            let topics = names.iter().flat_map(|name| setup.groups[name].topics.clone());
            let topics = topics.filter(|_| group.shows_work).collect();
            work.groups.insert(name.clone(), GroupWork { topics, names, ..GroupWork::default() });
            for member in &group.members {
                let program = Program { group: Some(name.clone()), ..Program::default() };
                work.programs.insert(member.clone(), program);
            }
        }
        work
    }

    /// True if the records of a topic need effects in some group.
    pub fn is_input(&self, topic: &Arc<str>) -> bool {
        self.groups.values().any(|group| group.topics.contains(topic))
    }

    /// Returns the last lines that a machine's programs printed, in order.
    pub fn last_lines(&self, machine: &str) -> impl Iterator<Item = &str> + use<'_> {
        self.output.get(machine).into_iter().flatten().map(|line| &**line)
    }

    /// Applies an event that `consumption` has already seen.
    pub(super) fn apply(&mut self, event: &Event, consumption: &Consumption) {
        if let Some(ProgramEvent::Printed { line }) = event.kind.program() {
            let output = self.output.entry(event.node.clone()).or_default();
            if output.len() == LAST_LINES {
                output.pop_front();
            }
            output.push_back(line.clone());
        }
        match event.kind.program() {
            Some(ProgramEvent::Input(_)) => self.last_input = Instant::from_nanos(event.at),
            Some(ProgramEvent::Output(it)) if it.medium != Medium::Printed => {
                self.last_output = Instant::from_nanos(event.at)
            }
            _ => {}
        }
        if self.programs.is_empty() {
            return;
        }
        let client = match event.kind.program() {
            Some(ProgramEvent::Called { caller, .. }) => caller,
            _ => &event.node,
        };
        let Some(program) = self.programs.get_mut(machine_of(client)) else { return };
        let now = Instant::from_nanos(event.at);
        for delivery in event.kind.polled() {
            let Some(record) = &delivery.record else { continue };
            self.receipts
                .entry((record.producer.clone(), record.number))
                .or_insert_with(|| (now, delivery.clone()));
        }
        let is_progress = match &event.kind {
            EventKind::Machine(MachineEvent::Started { .. }) if extra_name(client).is_none() => {
                if program.start(now) {
                    self.last_progress = now;
                }
                false
            }
            EventKind::Client(ClientEvent::Error { name, message }) => {
                match &**name {
                    PROGRAM_FAILED => {
                        program.first_failure.get_or_insert(now);
                        program.last_failure = Some(now);
                        program.process.failure = Some((now, message.clone()));
                    }
                    NO_RESPONSE => program.process.last_error = Some(now),
                    _ => {}
                }
                false
            }
            EventKind::Program(act) => {
                let group = program.group.clone();
                let member = group.as_deref().and_then(|group| {
                    Some(Member { work: self.groups.get_mut(group)?, consumption })
                });
                program.apply(act, member, now)
            }
            _ => false,
        };
        if is_progress {
            program.process.has_progressed = true;
            self.last_progress = now;
        }
    }
}

impl Program {
    /// True if it has completed a record.
    pub fn has_completed(&self) -> bool {
        !self.completed.is_empty()
    }

    /// Handles a restart. Returns false if it only continues a crash loop.
    fn start(&mut self, now: Instant) -> bool {
        let process = Process { started: now, ..Process::default() };
        let before = std::mem::replace(&mut self.process, process);
        if before.failure.is_none() {
            self.received.clear();
            self.completed.clear();
        }
        before.failure.is_none() || before.has_progressed
    }

    /// Applies an event, and returns true if it is progress.
    fn apply(&mut self, event: &ProgramEvent, member: Option<Member<'_>>, now: Instant) -> bool {
        let process = &mut self.process;
        match (event, member) {
            (ProgramEvent::Polled { records }, member) => {
                self.has_worked |= !records.is_empty();
                return member.is_some_and(|member| self.receive(records, member, now));
            }
            (ProgramEvent::Processed { partition, offset, record }, Some(member)) => {
                let of = Delivery {
                    partition: partition.clone(),
                    offset: *offset,
                    record: record.clone(),
                };
                return self.complete(&of, member, now);
            }
            (ProgramEvent::Forwarded { of, copy }, Some(member)) => {
                // The group may have received the copy before it was recognised as one.
                member.work.undone.retain(|it| it.record.as_ref() != Some(copy));
                process.unfinished.remove(of);
            }
            (ProgramEvent::Repeats { of, .. }, Some(member)) if member.is_processed(of) => {
                member.work.undone.remove(of);
            }
            (ProgramEvent::Sent { record, .. }, _) => {
                self.has_worked = true;
                self.has_sent = true;
                process.last_sent = Some(now);
                process.sends.insert((record.producer.clone(), record.number));
            }
            (ProgramEvent::SendEnded { record, outcome, .. }, member) => {
                process.sends.remove(&(record.producer.clone(), record.number));
                if *outcome != Outcome::Ok {
                    process.last_error = Some(now);
                }
                // A member's sends count as progress only through effects. Other sends, such as metrics, may never
                // stop.
                if member.is_none() && *outcome == Outcome::Ok {
                    process.last_active = now;
                    return true;
                }
            }
            (ProgramEvent::ProcessingFailed { .. }, _) => process.last_error = Some(now),
            (ProgramEvent::Called { .. }, _) => self.has_worked = true,
            (ProgramEvent::ConsumerClosed | ProgramEvent::ProducerDone { .. }, _) => {
                process.has_exited = true;
            }
            _ => {}
        }
        false
    }

    fn receive(&mut self, records: &[Delivery], member: Member<'_>, now: Instant) -> bool {
        let mut is_new = false;
        for record in records {
            let original = member.original(record);
            let needs_effects = member.work.topics.contains(&original.partition.topic.0);
            // Other topics, such as one with heartbeats, may never end.
            if !needs_effects && !member.work.topics.is_empty() {
                continue;
            }
            self.process.last_active = now;
            self.process.first_received.get_or_insert(now);
            let furthest = self.received.entry(record.partition.clone()).or_default();
            let next = record.offset + 1;
            is_new |= next > *furthest;
            *furthest = next.max(*furthest);
            if needs_effects {
                self.process.unfinished.entry(record.clone()).or_insert(now);
                if !member.is_processed(original) {
                    member.work.undone.insert(original.clone());
                }
            }
        }
        is_new
    }

    fn complete(&mut self, of: &Delivery, member: Member<'_>, now: Instant) -> bool {
        let process = &mut self.process;
        let original = member.original(of);
        if let Some(received) = process.unfinished.remove(of) {
            let silence = now.since(received.max(process.last_completed));
            self.longest_silence = self.longest_silence.max(silence);
        }
        // Most trials have no retry topic.
        if member.consumption.has_copies() {
            process.unfinished.retain(|held, _| member.original(held) != original);
        }
        process.last_completed = now;
        process.last_active = now;
        member.work.undone.remove(original);
        if let Some(work) = member.work_of(original) {
            let GroupWork { undone, names, done, .. } = member.work;
            let is_same =
                |record: &_| member.consumption.work_of(&names[0], record) == (&*work.0, work.1);
            undone.retain(|other| !other.record.as_ref().is_some_and(is_same));
            done.insert(work);
        }
        self.completed.insert(original.clone())
    }
}
