//! Tracks the pending work of real programs, and when they last made progress.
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
    ClientEvent, Delivery, Event, EventKind, MachineEvent, NO_RESPONSE, NodeName, Outcome,
    PROGRAM_FAILED, ProgramEvent, RecordId, Setup,
};
use retrial_model::machine_of;
use retrial_plan::Plan;
use retrial_types::{Offset, TopicPartition};

use super::callers::Callers;

/// The number of printed lines that are kept for each machine.
const LAST_LINES: usize = 12;

/// A record in a log. After a truncation, one offset can hold another record.
pub(super) type Place = (TopicPartition, Offset, Option<RecordId>);

/// The work of all real programs.
#[derive(Default)]
pub(super) struct Work {
    pub programs: BTreeMap<NodeName, Program>,
    pub groups: BTreeMap<Arc<str>, GroupWork>,
    pub callers: Callers,
    /// The last lines of each server.
    pub servers: BTreeMap<NodeName, VecDeque<Arc<str>>>,
    /// When a program last made progress.
    pub last_progress: Instant,
}

/// The records that the members of a group have received.
#[derive(Default)]
pub(super) struct GroupWork {
    /// The topics whose records need effects; empty if the scenario declares none.
    topics: Vec<Arc<str>>,
    /// Records that were received and lack their effects.
    pub undone: BTreeSet<Place>,
    done: BTreeSet<Place>,
    /// The original of each copy in a retry topic.
    originals: BTreeMap<RecordId, Place>,
}

/// The state of one machine's program across restarts.
#[derive(Default)]
pub(super) struct Program {
    /// `None` for a producer.
    pub group: Option<Arc<str>>,
    pub process: Process,
    /// True if it has received or sent a record, or called a service.
    pub has_worked: bool,
    pub has_sent: bool,
    pub first_failure: Option<Instant>,
    /// The nonexistent topics that it requested before its first record, to which it evidently subscribes.
    pub awaited_topics: Option<Vec<String>>,
    /// The longest time for which it held a record and completed none.
    pub longest_silence: Duration,
    /// Its last lines, from both output streams.
    pub output: VecDeque<Arc<str>>,
    /// The next offsets that it received and completed. A failure does not reset them, so a crash loop makes no progress.
    received: BTreeMap<TopicPartition, Offset>,
    completed: BTreeSet<Place>,
}

/// The current or last process of a machine.
#[derive(Default)]
pub(super) struct Process {
    pub started: Instant,
    /// The records that it received and has not completed itself, with the time of their receipt.
    pub unfinished: BTreeMap<Place, Instant>,
    /// Its sends without an outcome, by producer and number.
    pub sends: BTreeSet<(Arc<str>, u64)>,
    pub first_received: Option<Instant>,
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

fn keep_line(output: &mut VecDeque<Arc<str>>, line: &Arc<str>) {
    if output.len() == LAST_LINES {
        output.pop_front();
    }
    output.push_back(line.clone());
}

fn place(of: &Delivery) -> Place {
    (of.partition.clone(), of.offset, of.record.clone())
}

impl Work {
    pub(super) fn new(plan: &Plan, setup: &Setup) -> Self {
        let servers = setup.servers.iter().map(|name| (name.clone(), VecDeque::new()));
        let mut work =
            Work { servers: servers.collect(), callers: Callers::new(setup), ..Work::default() };
        for (name, _) in plan.producers.iter().filter(|(_, plan)| plan.is_program()) {
            work.programs.insert(name.as_str().into(), Program::default());
        }
        for (name, group) in setup.groups.iter().filter(|(_, group)| group.program) {
            let topics = if group.shows_work { group.topics.clone() } else { Vec::new() };
            work.groups.insert(name.clone(), GroupWork { topics, ..GroupWork::default() });
            for member in &group.members {
                let program = Program { group: Some(name.clone()), ..Program::default() };
                work.programs.insert(member.clone(), program);
            }
        }
        work
    }

    pub(super) fn apply(&mut self, event: &Event) {
        if let Some(ProgramEvent::Printed { line }) = event.kind.program()
            && let Some(output) = self.servers.get_mut(&event.node)
        {
            keep_line(output, line);
        }
        if self.callers.apply(event) {
            self.last_progress = Instant::from_nanos(event.at);
        }
        if self.programs.is_empty() {
            return;
        }
        let client = match event.kind.program() {
            Some(ProgramEvent::Called { caller, .. }) => caller,
            _ => &event.node,
        };
        let Some(program) = self.programs.get_mut(machine_of(client)) else { return };
        let group = program.group.as_ref().and_then(|name| self.groups.get_mut(name));
        let now = Instant::from_nanos(event.at);
        let is_progress = match &event.kind {
            EventKind::Machine(MachineEvent::Started { .. }) if !client.contains('+') => {
                if program.start(now) {
                    self.last_progress = now;
                }
                false
            }
            EventKind::Client(ClientEvent::Error { name, message }) => {
                match &**name {
                    PROGRAM_FAILED => {
                        program.first_failure.get_or_insert(now);
                        program.process.failure = Some((now, message.clone()));
                    }
                    NO_RESPONSE => program.process.last_error = Some(now),
                    _ => {}
                }
                false
            }
            EventKind::Program(event) => program.apply(event, group, now),
            _ => false,
        };
        if is_progress {
            program.process.has_progressed = true;
            self.last_progress = now;
        }
    }
}

impl GroupWork {
    /// True if the record, or the one of which it is a copy, was received and lacks its effects.
    pub(super) fn is_undone(&self, place: &Place) -> bool {
        self.undone.contains(&self.original(place))
    }

    /// Returns the original of a record: the record itself, unless it is a copy in a retry topic.
    fn original(&self, place: &Place) -> Place {
        place.2.as_ref().and_then(|id| self.originals.get(id)).unwrap_or(place).clone()
    }
}

impl Program {
    /// True if it has completed a record.
    pub(super) fn has_completed(&self) -> bool {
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
    fn apply(&mut self, event: &ProgramEvent, group: Option<&mut GroupWork>, now: Instant) -> bool {
        let process = &mut self.process;
        match (event, group) {
            (ProgramEvent::Polled { records }, group) => {
                return self.receive(records, group, now);
            }
            (ProgramEvent::Processed { partition, offset, record }, Some(group)) => {
                return self.complete((partition.clone(), *offset, record.clone()), group, now);
            }
            (ProgramEvent::Forwarded { of, copy }, Some(group)) => {
                let original = group.original(&place(of));
                group.originals.insert(copy.clone(), original);
                // The group may have received the copy before it was recognised as one.
                group.undone.retain(|(_, _, record)| record.as_ref() != Some(copy));
                process.unfinished.remove(&place(of));
            }
            (ProgramEvent::Sent { record, .. }, _) => {
                self.has_worked = true;
                self.has_sent = true;
                process.last_sent = Some(now);
                process.sends.insert((record.producer.clone(), record.number));
            }
            (ProgramEvent::SendEnded { record, outcome, .. }, group) => {
                process.sends.remove(&(record.producer.clone(), record.number));
                if *outcome != Outcome::Ok {
                    process.last_error = Some(now);
                }
                // A member's sends count as progress only through effects. Other sends, such as metrics, may never
                // stop.
                if group.is_none() && *outcome == Outcome::Ok {
                    process.last_active = now;
                    return true;
                }
            }
            (ProgramEvent::ProcessingFailed { .. }, _) => process.last_error = Some(now),
            (ProgramEvent::Called { .. }, _) => self.has_worked = true,
            (ProgramEvent::ConsumerClosed | ProgramEvent::ProducerDone { .. }, _) => {
                process.has_exited = true;
            }
            (ProgramEvent::Printed { line }, _) => keep_line(&mut self.output, line),
            _ => {}
        }
        false
    }

    fn receive(
        &mut self,
        records: &[Delivery],
        mut group: Option<&mut GroupWork>,
        now: Instant,
    ) -> bool {
        let mut is_new = false;
        for record in records {
            let partition = &record.partition;
            let next = record.offset + 1;
            self.has_worked = true;
            let Some(group) = &mut group else { continue };
            let place = place(record);
            let original = group.original(&place);
            let needs_effects = group.topics.contains(&original.0.topic.0);
            // Other topics, such as one with heartbeats, may never end.
            if !needs_effects && !group.topics.is_empty() {
                continue;
            }
            self.process.last_active = now;
            self.process.first_received.get_or_insert(now);
            let furthest = self.received.entry(partition.clone()).or_default();
            is_new |= next > *furthest;
            *furthest = next.max(*furthest);
            if needs_effects {
                self.process.unfinished.entry(place).or_insert(now);
                if !group.done.contains(&original) {
                    group.undone.insert(original);
                }
            }
        }
        is_new
    }

    fn complete(&mut self, place: Place, group: &mut GroupWork, now: Instant) -> bool {
        let process = &mut self.process;
        let original = group.original(&place);
        if let Some(received) = process.unfinished.remove(&place) {
            let silence = now.since(received.max(process.last_completed));
            self.longest_silence = self.longest_silence.max(silence);
        }
        if !group.originals.is_empty() {
            process.unfinished.retain(|held, _| group.original(held) != original);
        }
        process.last_completed = now;
        process.last_active = now;
        group.undone.remove(&original);
        group.done.insert(original.clone());
        self.completed.insert(original)
    }
}
