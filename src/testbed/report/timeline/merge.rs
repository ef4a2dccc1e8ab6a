//! Merges uninterrupted activity into one line: a producer's sends, or the rounds of a consumer's poll loop.

use std::sync::Arc;

use indexmap::IndexMap;
use retrial_history::{Event, EventId, NodeName, PartitionOffset, RecordId};
use retrial_types::{Offset, TopicPartition};

use super::super::layout::Tone;
use super::super::text::{self, Naming, Places};
use super::line::TimelineEntry;

/// Several similar events with one text: errors, retries, failed sends.
#[derive(Debug)]
struct Repeated {
    first: EventId,
    at: u64,
    until: u64,
    times: usize,
    from: Option<RecordId>,
    to: Option<RecordId>,
}

/// A producer's sends since the last interruption.
#[derive(Debug, Default)]
pub(super) struct Sends {
    begin: Option<(EventId, u64)>,
    until: u64,
    /// The number of records by topic.
    sent: IndexMap<Arc<str>, usize>,
    /// The first record that has a schema, with its content.
    example: Option<String>,
    acked: usize,
    acked_until: u64,
    /// By word and error.
    problems: IndexMap<(&'static str, String), Repeated>,
}

impl Sends {
    pub(crate) fn on_sent(&mut self, event: &Event, topic: &Arc<str>) {
        self.touch(event);
        *self.sent.entry(Arc::clone(topic)).or_default() += 1;
    }

    pub(crate) fn on_serialised(&mut self, record: &RecordId, content: &str) {
        self.example.get_or_insert_with(|| format!("; {record} is {content}"));
    }

    pub(crate) fn on_acked(&mut self, event: &Event) {
        self.touch(event);
        self.acked += 1;
        self.acked_until = event.at;
    }

    /// Records a send that failed or has an unknown outcome, or a retried batch.
    pub(crate) fn on_problem(
        &mut self,
        event: &Event,
        word: &'static str,
        what: String,
        record: Option<&RecordId>,
    ) {
        let entry = self.problems.entry((word, what)).or_insert(Repeated {
            first: event.id,
            at: event.at,
            until: event.at,
            times: 0,
            from: record.cloned(),
            to: None,
        });
        entry.times += 1;
        entry.until = event.at;
        entry.to = record.cloned();
    }

    fn touch(&mut self, event: &Event) {
        self.begin.get_or_insert((event.id, event.at));
        self.until = event.at;
    }

    pub(crate) fn write_lines(
        self,
        node: &NodeName,
        unacked: bool,
        lines: &mut Vec<TimelineEntry>,
    ) {
        if let Some((first, at)) = self.begin {
            // Without sends, these acknowledge records that were sent before the last interruption.
            let word = match (self.sent.is_empty(), unacked) {
                (false, _) => "sends",
                (true, false) => "is acked",
                (true, true) => "has sent",
            };
            let line = TimelineEntry::new(first, at, node, word, self.text(unacked));
            lines.push(line.until(self.until));
        }
        for ((word, what), times) in self.problems {
            let mut text = what;
            match (&times.from, &times.to) {
                (Some(from), Some(to)) if from != to => {
                    text =
                        format!("{}, {from} to {to}: {text}", text::count(times.times, "record"));
                }
                (Some(record), _) => text = format!("{record}: {text}"),
                _ if times.times > 1 => text.push_str(&format!(" (×{})", times.times)),
                _ => {}
            }
            let tone = if word.starts_with('✗') { Tone::Bad } else { Tone::Warning };
            let line = TimelineEntry::new(times.first, times.at, node, word, text).tone(tone);
            lines.push(line.until(times.until).notable());
        }
    }

    fn text(&self, unacked: bool) -> String {
        let by = text::time(self.acked_until);
        let acked = if self.sent.is_empty() {
            return format!("{} by {by}", text::count(self.acked, "record"));
        } else if unacked {
            "no acknowledgement requested".to_owned()
        } else if self.acked == 0 {
            "none acknowledged yet".to_owned()
        } else if self.acked == self.sent.values().sum::<usize>() {
            format!("all acknowledged by {by}")
        } else if self.acked > self.sent.values().sum::<usize>() {
            format!("with earlier ones, {} acknowledged by {by}", self.acked)
        } else {
            format!("{} acknowledged by {by}", self.acked)
        };
        let topics = self.sent.iter();
        let topics =
            topics.map(|(topic, sent)| format!("{} to {topic}", text::count(*sent, "record")));
        let example = self.example.as_deref().unwrap_or_default();
        format!("{}; {acked}{example}", topics.collect::<Vec<_>>().join(", "))
    }
}

/// The actions of a consumer in a round of its loop, in the order of their first occurrence.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum ActionKind {
    Poll,
    Process,
    HandOff,
    /// It sends the record to a topic that it consumes itself, such as a retry topic.
    Forward,
    /// It applies an alternative effect to the record, such as writing a dead letter.
    Divert,
    Commit,
    AutoCommit,
}

#[derive(Debug)]
struct Act {
    kind: ActionKind,
    first: EventId,
    at: u64,
    until: u64,
    places: Places,
    reach: Vec<PartitionOffset>,
}

/// A consumer's rounds since the last interruption. A round begins with a poll that returned records.
#[derive(Debug, Default)]
pub(super) struct Rounds {
    done: Vec<Act>,
    polls: usize,
    round: Vec<Act>,
}

impl Rounds {
    pub(crate) fn on_polled<'a>(
        &mut self,
        event: &Event,
        records: impl Iterator<Item = (&'a TopicPartition, Offset)>,
    ) {
        let round = std::mem::take(&mut self.round);
        merge(&mut self.done, round);
        self.polls += 1;
        let act = self.act(ActionKind::Poll, event);
        for (partition, offset) in records {
            act.places.add(partition, offset);
        }
    }

    pub(crate) fn on_handled(
        &mut self,
        kind: ActionKind,
        event: &Event,
        of: &TopicPartition,
        at: Offset,
    ) {
        self.act(kind, event).places.add(of, at);
    }

    pub(crate) fn on_committed(
        &mut self,
        kind: ActionKind,
        event: &Event,
        offsets: &[PartitionOffset],
    ) {
        let act = self.act(kind, event);
        advance(&mut act.reach, offsets);
    }

    fn act(&mut self, kind: ActionKind, event: &Event) -> &mut Act {
        let index = self.round.iter().position(|act| act.kind == kind).unwrap_or_else(|| {
            self.round.push(Act {
                kind,
                first: event.id,
                at: event.at,
                until: event.at,
                places: Places::default(),
                reach: Vec::new(),
            });
            self.round.len() - 1
        });
        let act = &mut self.round[index];
        act.until = event.at;
        act
    }

    /// Writes the rounds as one line.
    pub(crate) fn write_merged(
        mut self,
        node: &NodeName,
        naming: Naming,
        lines: &mut Vec<TimelineEntry>,
    ) {
        merge(&mut self.done, std::mem::take(&mut self.round));
        write_as_one_line(&self.done, self.polls, node, naming, lines);
    }

    /// Writes the earlier rounds as one line, and each action of the last, interrupted round on its own line.
    pub(crate) fn write_last_in_detail(
        self,
        node: &NodeName,
        naming: Naming,
        lines: &mut Vec<TimelineEntry>,
    ) {
        let in_round = self.round.iter().any(|act| act.kind == ActionKind::Poll);
        write_as_one_line(&self.done, self.polls - usize::from(in_round), node, naming, lines);
        for act in &self.round {
            let line = TimelineEntry::new(act.first, act.at, node, act.word(), act.text(naming));
            lines.push(line.until(act.until).notable());
        }
    }
}

impl Act {
    fn word(&self) -> &'static str {
        match self.kind {
            ActionKind::Poll => "poll",
            ActionKind::Process => "process",
            ActionKind::HandOff => "hand off",
            ActionKind::Forward => "forward",
            ActionKind::Divert => "divert",
            ActionKind::Commit | ActionKind::AutoCommit => "commit",
        }
    }

    fn text(&self, naming: Naming) -> String {
        match self.kind {
            ActionKind::Poll => format!("← {}", self.places.text(naming)),
            ActionKind::Process | ActionKind::HandOff => self.places.text(naming),
            ActionKind::Forward => format!("{} for a retry", self.places.text(naming)),
            ActionKind::Divert => format!("{} to its alternative effect", self.places.text(naming)),
            ActionKind::Commit => text::reach(&self.reach, naming),
            ActionKind::AutoCommit => format!("{} (auto)", text::reach(&self.reach, naming)),
        }
    }
}

fn merge(done: &mut Vec<Act>, round: Vec<Act>) {
    for act in round {
        match done.iter_mut().find(|earlier| earlier.kind == act.kind) {
            Some(earlier) => {
                earlier.until = act.until;
                earlier.places.extend(act.places);
                advance(&mut earlier.reach, &act.reach);
            }
            None => done.push(act),
        }
    }
}

fn advance(reach: &mut Vec<PartitionOffset>, offsets: &[PartitionOffset]) {
    for to in offsets {
        match reach.iter_mut().find(|earlier| earlier.partition == to.partition) {
            Some(earlier) => earlier.offset = to.offset,
            None => reach.push(to.clone()),
        }
    }
}

fn write_as_one_line(
    acts: &[Act],
    polls: usize,
    node: &NodeName,
    naming: Naming,
    lines: &mut Vec<TimelineEntry>,
) {
    let Some(head) = acts.first() else { return };
    let polled = acts.iter().find(|act| act.kind == ActionKind::Poll).map(|act| &act.places);
    let mut parts = Vec::new();
    for (index, act) in acts.iter().enumerate() {
        let all = polled.is_some_and(|polled| *polled == act.places);
        // The first action's word is already the word of the line.
        let text = if index == 0 {
            act.text(naming)
        } else {
            format!("{} {}", act.word(), act.text(naming))
        };
        parts.push(match act.kind {
            ActionKind::Poll if polls > 1 => format!("{text} in {polls} polls"),
            ActionKind::Process if all => "all processed".to_owned(),
            ActionKind::Process if index > 0 => format!("processed {}", act.text(naming)),
            ActionKind::HandOff if all => "all handed off".to_owned(),
            ActionKind::HandOff if index > 0 => format!("handed off {}", act.text(naming)),
            _ => text,
        });
    }
    let until = acts.iter().map(|act| act.until).max().unwrap_or(head.at);
    let line = TimelineEntry::new(head.first, head.at, node, head.word(), parts.join(", "));
    lines.push(line.until(until));
}
