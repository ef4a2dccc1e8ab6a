//! Turns a history into timeline lines.
//!
//! The rounds of a machine's loop are merged until an event interrupts them: a crash, a rebalance, an error. Each
//! action of the interrupted round then gets its own line, because that is where the cause lies. The merged lines of
//! other machines end too, so that no line spans a fault.

use std::sync::Arc;

use retrial_history::{
    BrokerEvent, Change, ClientEvent, CommitKind, DecisionReason, Event, EventId, EventKind,
    GroupChange, LogChange, Loss, MachineEvent, Medium, NodeName, Outcome, Phase, PositionReason,
    ProgramEvent, TransactionChange, TransactionResult, TrialEvent, Uncertainty,
};
use retrial_model::Timelines;
use retrial_plan::{Action, Span};
use retrial_types::{Offset, SortedMap, SortedSet, TopicPartition};
use retrial_verdicts::{Trial, TrialEnd};

use super::super::layout::Tone;
use super::super::text::{self, Naming};
use super::line::{NOTE, Status, TimelineEntry, Weight};
use super::merge::{ActionKind, Rounds, Sends};
use super::replicas::{Links, Replicas, TimelineChange, led_by};
use super::steps::{coalesce, fired_action, step_effects};

/// Positions set within this time after a join, in nanoseconds, are shown as part of the join.
const SETTLING: u64 = 1_000_000_000;

/// The number of partitions whose state is shown below a line.
const MAX_PARTITION_STATES: usize = 3;

/// Returns the timeline's lines, ordered by their first events. Those before `narration_end` have their narration.
pub(super) fn lines(
    trial: &Trial,
    timelines: &Timelines,
    narration_end: EventId,
) -> Vec<TimelineEntry> {
    let mut writer = TimelineWriter::new(trial, timelines, narration_end);
    for event in &trial.history.events {
        writer.on_event(event);
    }
    writer.flush_all(None);
    let mut lines = writer.lines;
    lines.sort_by_key(|line| line.first);
    coalesce(lines)
}

fn line(event: &Event, word: &str, text: impl ToString) -> TimelineEntry {
    TimelineEntry::new(event.id, event.at, &event.node, word, text.to_string())
}

struct TimelineWriter<'a> {
    trial: &'a Trial,
    timelines: &'a Timelines,
    naming: Naming,
    narration_end: EventId,
    /// The event that shows a step's effect, and the step's index.
    step_of_effect: SortedMap<EventId, usize>,
    /// Steps whose effect another event shows.
    effect_of_step: SortedMap<EventId, EventId>,
    sends: SortedMap<NodeName, Sends>,
    rounds: SortedMap<NodeName, Rounds>,
    /// Lines about joins that still collect positions, as an index into `lines`.
    joins: SortedMap<NodeName, usize>,
    /// The record that a member is processing.
    in_progress: SortedMap<NodeName, String>,
    /// Members that reported their own departure, so that the coordinator's event needs no line.
    left: SortedMap<NodeName, EventId>,
    /// The uncertainties that have a line already.
    uncertain: SortedSet<(NodeName, Uncertainty)>,
    replicas: Replicas,
    links: Links,
    lines: Vec<TimelineEntry>,
    /// True if a fault was injected or a machine went down, so that the heal phase has an effect.
    had_faults: bool,
}

impl<'a> TimelineWriter<'a> {
    fn new(trial: &'a Trial, timelines: &'a Timelines, narration_end: EventId) -> Self {
        let partitions: u32 =
            trial.history.setup.topics.values().map(|topic| topic.partitions).sum();
        let (step_of_effect, effect_of_step) = step_effects(trial);
        TimelineWriter {
            trial,
            timelines,
            naming: if partitions == 1 { Naming::OffsetsOnly } else { Naming::Full },
            narration_end,
            step_of_effect,
            effect_of_step,
            sends: SortedMap::new(),
            rounds: SortedMap::new(),
            joins: SortedMap::new(),
            in_progress: SortedMap::new(),
            left: SortedMap::new(),
            uncertain: SortedSet::new(),
            replicas: Replicas::default(),
            links: Links::default(),
            lines: Vec::new(),
            had_faults: false,
        }
    }

    fn on_event(&mut self, event: &Event) {
        self.on_replica(event);
        self.on_machine(event);
        self.on_producer(event);
        self.on_broker(event);
        self.on_member(event);
        self.on_round(event);
        if let Some((line, member)) = super::shares::line(event) {
            self.flush(member);
            self.push(line);
        }
        match &event.kind {
            EventKind::Trial(TrialEvent::Phase { phase: Phase::Heal }) if self.had_faults => {
                let text = "all faults end, and stopped machines restart";
                self.push(line(event, "heal", text).tone(Tone::Dim).notable());
            }
            EventKind::Trial(TrialEvent::Phase { phase: Phase::Check })
                if self.trial.end == TrialEnd::Finished =>
            {
                self.flush_all(None);
                self.push(line(event, "quiescent", "").tone(Tone::Dim).notable());
            }
            EventKind::Machine(MachineEvent::Fault { .. } | MachineEvent::Paused) => {
                self.had_faults = true
            }
            EventKind::Machine(MachineEvent::Stopped { loss }) => {
                self.had_faults |= *loss != Loss::Nothing
            }
            _ => {}
        }
    }

    /// Adds a line, with the step that caused it and the step's narration.
    fn push(&mut self, mut line: TimelineEntry) {
        if let Some(&index) = self.step_of_effect.get(&line.first) {
            let step = &self.trial.plan.steps[index];
            line.step = step.id.clone();
            line.say =
                step.say.as_deref().filter(|_| line.first < self.narration_end).map(Arc::from);
            line = line.notable();
        }
        self.lines.push(line);
    }

    /// Flushes all merged lines. The last round of the `interrupted` machine gets one line per action.
    fn flush_all(&mut self, interrupted: Option<&NodeName>) {
        for (node, sends) in std::mem::take(&mut self.sends) {
            self.write_sends(&node, sends);
        }
        for (node, rounds) in std::mem::take(&mut self.rounds) {
            if interrupted == Some(&node) {
                rounds.write_last_in_detail(&node, self.naming, &mut self.lines);
            } else {
                rounds.write_merged(&node, self.naming, &mut self.lines);
            }
        }
    }

    /// Flushes the merged lines of one machine.
    fn flush(&mut self, node: &NodeName) {
        if let Some(sends) = self.sends.remove(node) {
            self.write_sends(node, sends);
        }
        if let Some(rounds) = self.rounds.remove(node) {
            rounds.write_last_in_detail(node, self.naming, &mut self.lines);
        }
    }

    fn write_sends(&mut self, node: &NodeName, sends: Sends) {
        let setup = self.trial.history.setup.producers.get(node);
        let unacked = setup.is_some_and(|setup| &*setup.acks == "0");
        sends.write_lines(node, unacked, &mut self.lines);
    }

    /// Handles steps, faults, and starts and stops of machines. Each ends every merged line.
    fn on_machine(&mut self, event: &Event) {
        let line = match &event.kind {
            EventKind::Trial(TrialEvent::Step { step, say }) => {
                self.on_step(event, *step, say);
                return;
            }
            EventKind::Trial(TrialEvent::Stalled { what }) => {
                line(event, "stalled", what).tone(Tone::Warning)
            }
            EventKind::Trial(TrialEvent::IdleTimeout { what }) => {
                line(event, "idle", what).tone(Tone::Warning).last()
            }
            EventKind::Trial(TrialEvent::InexactTotal { output }) => {
                let text = format!(
                    "no further step fires: a total of {output} could hide the damage of another fault"
                );
                line(event, "ends", text).tone(Tone::Warning).last()
            }
            EventKind::Trial(TrialEvent::NoProgress { what }) => {
                line(event, "✗ STUCK", what).tone(Tone::Bad).last()
            }
            EventKind::Trial(TrialEvent::CutOff { client, what, key }) => {
                let text = format!("{client}: {what}; raise {key} to wait longer");
                line(event, "? timeout", text).tone(Tone::Warning).last()
            }
            EventKind::Trial(TrialEvent::SetupFailed { client, .. }) => {
                line(event, "✗ SET-UP", client).tone(Tone::Bad).last()
            }
            EventKind::Machine(change) => {
                let Some(line) = self.line_of_machine(event, change) else { return };
                // An additional client in the same process repeats the events of its machine.
                if retrial_model::machine_of(&event.node) != &*event.node {
                    self.flush(&event.node);
                    return self.push(line.silent());
                }
                line
            }
            _ => return,
        };
        let line = self.with_partition_states(event, line);
        self.flush_all(Some(&event.node));
        let is_plain = line.weight == Weight::Routine;
        self.push(if is_plain { line.notable() } else { line });
    }

    fn on_step(&mut self, event: &Event, step: usize, say: &Option<Arc<str>>) {
        let step = &self.trial.plan.steps[step];
        let say = say.clone().filter(|_| event.id < self.narration_end);
        // A note without text only marks a time for other steps to refer to.
        if self.effect_of_step.contains_key(&event.id)
            || (step.action == Action::Note && say.is_none())
        {
            return;
        }
        let line = match fired_action(self.trial, event) {
            Some(Action::Note) | None => line(event, NOTE, ""),
            Some(action) => line(event, "!", action),
        };
        self.flush_all(None);
        self.lines.push(TimelineEntry { step: step.id.clone(), say, ..line.notable() });
    }

    /// Returns `None` if the change needs no new visible line.
    fn line_of_machine(&mut self, event: &Event, change: &MachineEvent) -> Option<TimelineEntry> {
        use MachineEvent::*;
        Some(match change {
            Started { incarnation: ..=1 } => {
                self.push(line(event, "start", "").silent().becomes(Status::Up));
                return None;
            }
            Started { .. } => line(event, "restart", "").tone(Tone::Good).becomes(Status::Up),
            Stopped { loss } => self.on_stopped(event, *loss),
            Paused => line(event, "‖ paused", self.in_progress_note(&event.node))
                .tone(Tone::Warning)
                .becomes(Status::Paused),
            Resumed => line(event, "resumes", "").tone(Tone::Good).becomes(Status::Up),
            Fault { fault, what } => {
                self.line_of_link(event, "! fault", &fault.describe(what))?.tone(Tone::Bad)
            }
            // `[chaos]` marks the disks that it may break in this way.
            Healed { .. } if event.at == 0 => return None,
            Healed { what } => self.line_of_link(event, "healed", what)?.tone(Tone::Good),
            Crashed { message } => {
                line(event, "✗ PANIC", message).tone(Tone::Bad).last().becomes(Status::Down)
            }
        })
    }

    /// True if the machine is a broker or a controller.
    fn is_server(&self, node: &str) -> bool {
        let cluster = &self.trial.plan.cluster;
        let brokers = cluster.broker_names();
        let added = self.trial.plan.added_brokers().into_iter().map(|(name, _)| name.to_owned());
        brokers.chain(added).chain(cluster.controllers.names()).any(|name| name == node)
    }

    /// Adds the state of the partitions that a stopped broker led.
    fn with_partition_states(&self, event: &Event, mut line: TimelineEntry) -> TimelineEntry {
        if line.becomes.is_some_and(|status| status != Status::Up) {
            line.partition_states = led_by(self.timelines, event);
            if line.partition_states.len() > MAX_PARTITION_STATES + 1 {
                let more = line.partition_states.len() - MAX_PARTITION_STATES;
                line.partition_states.truncate(MAX_PARTITION_STATES);
                line.partition_states.push(format!("and {more} more partitions"));
            }
        }
        line
    }

    /// Returns the line for a fault or its healing; `None` if it was merged into an existing line of the same step.
    fn line_of_link(
        &mut self,
        event: &Event,
        word: &'static str,
        what: &str,
    ) -> Option<TimelineEntry> {
        self.flush_all(Some(&event.node));
        let Some((place, text)) = self.links.add(event, word, what, self.lines.len()) else {
            return Some(line(event, word, what));
        };
        let line = &mut self.lines[place];
        line.text = text;
        line.node = Arc::from("trial");
        None
    }

    fn on_replica(&mut self, event: &Event) {
        match self.replicas.on_event(
            event,
            self.lines.len(),
            self.timelines,
            &self.trial.history.setup,
        ) {
            TimelineChange::Add(line) => self.push(line),
            TimelineChange::Replace(place, line) => {
                self.lines[place].weight = Weight::Silent;
                self.push(line);
            }
            TimelineChange::Nothing => {}
        }
    }

    fn on_stopped(&mut self, event: &Event, loss: Loss) -> TimelineEntry {
        let note = self.in_progress_note(&event.node);
        self.in_progress.remove(&event.node);
        self.joins.remove(&event.node);
        match loss {
            Loss::Process => line(event, "✗ CRASH", note).tone(Tone::Bad).becomes(Status::Down),
            Loss::Power => {
                let text = if note.is_empty() { "power lost".to_owned() } else { note };
                line(event, "✗ POWER", text).tone(Tone::Bad).becomes(Status::Down)
            }
            Loss::Nothing if self.is_server(&event.node) => {
                line(event, "stops", "").becomes(Status::Idle)
            }
            // The program has reported its end already, unless a step ended it.
            Loss::Nothing => line(event, "ends", "").silent().becomes(Status::Idle),
        }
    }

    /// Returns `while processing orders-0@2`, if the member was processing.
    fn in_progress_note(&self, node: &NodeName) -> String {
        self.in_progress
            .get(node)
            .map_or(String::new(), |record| format!("while processing {record}"))
    }

    fn on_producer(&mut self, event: &Event) {
        match &event.kind {
            EventKind::Program(ProgramEvent::Sent { topic, .. }) => {
                self.sends_of(event).on_sent(event, topic)
            }
            EventKind::Program(ProgramEvent::Serialised { record, content }) => {
                self.sends_of(event).on_serialised(record, content)
            }
            EventKind::Program(ProgramEvent::SendEnded { record, outcome, .. }) => {
                let (word, what) = match outcome {
                    Outcome::Ok => {
                        self.sends_of(event).on_acked(event);
                        return;
                    }
                    Outcome::Failed { error } => ("✗ send", format!("failed with {error}")),
                    Outcome::Unknown { error } => ("? send", format!("outcome unknown, {error}")),
                };
                self.sends_of(event).on_problem(event, word, what, Some(record));
            }
            EventKind::Client(ClientEvent::BatchRetried {
                partition,
                base_sequence,
                error,
                ..
            }) => {
                let batch =
                    if *base_sequence < 0 { "a batch" } else { &format!("batch {base_sequence}") };
                let what = format!("{batch} to {partition} again after {error}");
                self.sends_of(event).on_problem(event, "retries", what, None);
            }
            EventKind::Program(ProgramEvent::ProducerDone { abandoned }) => {
                self.flush(&event.node);
                let line = if *abandoned > 0 {
                    let records = text::count(*abandoned as usize, "record");
                    let text = format!("ends without waiting: {records} never sent");
                    line(event, "✗ exit", text).tone(Tone::Bad).notable()
                } else {
                    line(event, "done", "")
                };
                self.push(line.becomes(Status::Done));
            }
            _ => {}
        }
    }

    fn on_broker(&mut self, event: &Event) {
        let line = match &event.kind {
            EventKind::Log { partition, change: LogChange::Recovered { end, cut_bytes } } => {
                if *cut_bytes == 0 && (end.0 == 0 || partition.topic.as_str().starts_with("__")) {
                    return;
                }
                let mut text = format!("{partition} up to {end}");
                if *cut_bytes > 0 {
                    let bytes = text::count(*cut_bytes as usize, "byte");
                    text.push_str(&format!("; a torn tail of {bytes} truncated"));
                }
                line(event, "recovers", text)
            }
            EventKind::Log { partition, change: LogChange::Deduplicated { base_offset, .. } } => {
                let text =
                    format!("a retry of {partition}@{base_offset} is recognised: nothing appended");
                line(event, "dedup", text).tone(Tone::Good)
            }
            EventKind::Log { partition, change: LogChange::AppendRejected { error } } => {
                line(event, "rejects", format!("an append to {partition}: {error}"))
                    .tone(Tone::Warning)
            }
            EventKind::Log { partition, change: LogChange::StartMoved { offset } } => {
                let Some(gone) = self.deleted(event.id, partition, *offset) else { return };
                line(event, "deletes", format!("{gone}; the log starts at {offset}"))
            }
            EventKind::Broker(BrokerEvent::StorageFailed { error }) => {
                // The broker reports the error, and then its process ends with the same one.
                if self.lines.last().is_some_and(|it| it.word == "✗ disk" && it.node == event.node)
                {
                    return;
                }
                line(event, "✗ disk", error).tone(Tone::Bad)
            }
            EventKind::Group { group, change: GroupChange::RebalanceStarted { reason } } => {
                if self.trial.history.setup.groups.get(group).is_none_or(|g| g.members.len() < 2) {
                    return;
                }
                let reason = self.timelines.with_names(reason);
                line(event, "rebalance", format!("{group}: {reason}"))
            }
            EventKind::Transaction {
                transactional_id,
                change: TransactionChange::Decided { result, reason },
            } if *result == TransactionResult::Abort && *reason != DecisionReason::Requested => {
                let text = format!("the transaction of {transactional_id}: {reason}");
                line(event, "aborts", text).tone(Tone::Warning)
            }
            EventKind::Group { group, change: GroupChange::MemberLeft { client, reason, .. } } => {
                if self.left.remove(client).is_some() {
                    return;
                }
                line(event, "removes", format!("{client} from {group}: {reason}"))
                    .tone(Tone::Warning)
            }
            _ => return,
        };
        self.push(line.notable());
    }

    /// Returns the records deleted at the start of a log, unless another replica has reported them.
    fn deleted(&self, event: EventId, partition: &TopicPartition, start: Offset) -> Option<String> {
        let state = self.timelines.partitions.at(partition, event);
        let before = event.0.checked_sub(1).map_or(Offset(0), |it| state.start_at(EventId(it)));
        let is_shown = before < start && !partition.topic.as_str().starts_with("__");
        is_shown.then(|| text::span(partition, before, start))
    }

    /// Handles membership, errors and ends of consumers. Each ends the member's own merged line.
    fn on_member(&mut self, event: &Event) {
        let line = match &event.kind {
            EventKind::Client(change) => self.line_of_member(event, change),
            EventKind::Program(ProgramEvent::ProcessingFailed { partition, offset, error }) => {
                self.in_progress.remove(&event.node);
                let text = format!("{partition}@{offset}: {error}");
                Some(line(event, "✗ handler", text).tone(Tone::Bad))
            }
            EventKind::Program(ProgramEvent::Uncertain { about, reason }) => {
                // A program may report the same uncertainty for every record; show only the first.
                if self.uncertain.insert((event.node.clone(), *about)) {
                    self.push(line(event, "? unclear", reason).tone(Tone::Warning).notable());
                }
                None
            }
            EventKind::Program(ProgramEvent::Terminating { grace_period_ms }) => {
                let period = Span::from_millis(*grace_period_ms);
                Some(line(event, "SIGTERM", format!("has {period} to exit")))
            }
            EventKind::Program(ProgramEvent::GracePeriodExpired { grace_period_ms }) => {
                let period = Span::from_millis(*grace_period_ms);
                let text = format!("still runs {period} after SIGTERM");
                Some(line(event, "✗ SIGKILL", text).tone(Tone::Bad))
            }
            EventKind::Program(response @ ProgramEvent::Responded { request, status })
                if !response.accepts() =>
            {
                let how =
                    status.as_ref().map_or_else(ToString::to_string, |it| format!("status {it}"));
                Some(line(event, "✗ request", format!("{request}: {how}")).tone(Tone::Warning))
            }
            EventKind::Program(ProgramEvent::Listening { port }) => {
                Some(line(event, "ready", format!("on port {port}")))
            }
            EventKind::Program(ProgramEvent::Output(output))
                if matches!(output.change, Change::Lost(_)) && output.medium != Medium::View =>
            {
                Some(
                    line(
                        event,
                        "✗ write lost",
                        format!("{}: {}", output.destination, output.content),
                    )
                    .tone(Tone::Warning),
                )
            }
            EventKind::Program(ProgramEvent::ConsumerClosed) => {
                self.left.insert(event.node.clone(), event.id);
                Some(line(event, "ends", "").becomes(Status::Idle))
            }
            _ => None,
        };
        let Some(line) = line else { return };
        self.flush(&event.node);
        self.joins.remove(&event.node);
        if matches!(event.kind.client(), Some(ClientEvent::Joined { .. })) {
            self.joins.insert(event.node.clone(), self.lines.len());
        }
        self.push(line.notable());
    }

    fn line_of_member(&mut self, event: &Event, change: &ClientEvent) -> Option<TimelineEntry> {
        use ClientEvent::*;
        Some(match change {
            Joined { generation, partitions } => {
                self.left.remove(&event.node);
                let text =
                    format!("generation {generation}, owns {}", text::partitions(partitions));
                line(event, "▶ joins", text).tone(Tone::Accent).becomes(Status::Up)
            }
            PositionSet { partition, offset, why } => {
                let place = match self.naming {
                    Naming::OffsetsOnly => format!("offset {offset}"),
                    Naming::Full => format!("{partition}@{offset}"),
                };
                self.on_position(event, &place, *why);
                return None;
            }
            Revoked { partitions } if !partitions.is_empty() => {
                line(event, "revokes", text::partitions(partitions))
            }
            Lost { partitions } => {
                line(event, "✗ loses", text::partitions(partitions)).tone(Tone::Bad)
            }
            ReadsFrom { partition, broker } => {
                let text = format!(
                    "{partition} from {broker}, in its own rack, as directed by the leader"
                );
                line(event, "reads", text)
            }
            LeftGroup { reason } => {
                self.left.insert(event.node.clone(), event.id);
                line(event, "leaves", reason).tone(Tone::Warning)
            }
            WentSilent { reason } => {
                let text = format!("{reason}; its group keeps it until its session expires");
                line(event, "is silent", text).tone(Tone::Warning)
            }
            Error { name, message } => {
                let text = if message.is_empty() { &**name } else { &format!("{name}: {message}") };
                line(event, "! error", text).tone(Tone::Bad)
            }
            CommitEnded { outcome: Outcome::Failed { error }, offsets, .. } => {
                let text = format!("{} rejected: {error}", text::reach(offsets, self.naming));
                line(event, "✗ commit", text).tone(Tone::Bad)
            }
            CommitEnded { outcome: Outcome::Unknown { error }, offsets, .. } => {
                let text = format!("{} unknown: {error}", text::reach(offsets, self.naming));
                line(event, "? commit", text).tone(Tone::Warning)
            }
            _ => return None,
        })
    }

    /// Handles a new position: it is appended to a recent join, or else gets its own line.
    fn on_position(&mut self, event: &Event, place: &str, why: PositionReason) {
        let why = format!(" ({})", why.to_string().replace('-', " "));
        let join = self.joins.get(&event.node).map(|&index| &mut self.lines[index]);
        if let Some(join) = join.filter(|join| event.at - join.at < SETTLING) {
            let text = &mut join.text;
            // Consecutive positions with the same reason state it once.
            if text.ends_with(&why) {
                text.truncate(text.len() - why.len());
                text.push_str(&format!(", {place}{why}"));
            } else {
                text.push_str(&format!(", reads from {place}{why}"));
            }
            return;
        }
        // A new position does not interrupt a round.
        let text = format!("reads from {place}{why}");
        self.joins.insert(event.node.clone(), self.lines.len());
        self.push(line(event, "position", text).notable());
    }

    fn sends_of(&mut self, event: &Event) -> &mut Sends {
        self.sends.entry(event.node.clone()).or_default()
    }

    fn rounds_of(&mut self, event: &Event) -> &mut Rounds {
        self.rounds.entry(event.node.clone()).or_default()
    }

    fn is_alternative(&self, member: &NodeName, effect: usize) -> bool {
        let mut groups = self.trial.history.setup.groups.values();
        let group = groups.find(|group| group.members.contains(member));
        group.and_then(|group| group.effects.get(effect)).is_some_and(|it| it.is_alternative)
    }

    /// Handles the routine events of a consumer's poll loop.
    fn on_round(&mut self, event: &Event) {
        match &event.kind {
            EventKind::Program(ProgramEvent::Polled { records }) if !records.is_empty() => {
                let places = records.iter().map(|record| (&record.partition, record.offset));
                self.rounds_of(event).on_polled(event, places);
            }
            EventKind::Program(ProgramEvent::Processing { partition, offset, .. }) => {
                self.in_progress.insert(event.node.clone(), format!("{partition}@{offset}"));
            }
            EventKind::Program(ProgramEvent::Processed { partition, offset, .. }) => {
                self.in_progress.remove(&event.node);
                self.rounds_of(event).on_handled(ActionKind::Process, event, partition, *offset);
            }
            EventKind::Program(ProgramEvent::HandedOff { partition, offset }) => {
                self.rounds_of(event).on_handled(ActionKind::HandOff, event, partition, *offset);
            }
            EventKind::Program(ProgramEvent::Forwarded { of, .. }) => {
                self.rounds_of(event).on_handled(
                    ActionKind::Forward,
                    event,
                    &of.partition,
                    of.offset,
                );
            }
            // A required effect is part of `process`.
            EventKind::Program(ProgramEvent::Observed { effect, of, .. })
                if self.is_alternative(&event.node, *effect) =>
            {
                self.rounds_of(event).on_handled(
                    ActionKind::Divert,
                    event,
                    &of.partition,
                    of.offset,
                );
            }
            EventKind::Client(ClientEvent::CommitEnded { kind, outcome: Outcome::Ok, offsets }) => {
                let kind = match kind {
                    CommitKind::Sync | CommitKind::Async => ActionKind::Commit,
                    CommitKind::Auto | CommitKind::Close => ActionKind::AutoCommit,
                };
                if !offsets.is_empty() {
                    self.rounds_of(event).on_committed(kind, event, offsets);
                }
            }
            _ => {}
        }
    }
}
