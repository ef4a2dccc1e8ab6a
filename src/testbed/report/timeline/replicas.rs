//! Timeline lines about replicated partitions: leaders and epochs, the ISR, log end offsets, and truncations.
//!
//! Internal topics are omitted, because their elections coincide with those of other topics.

use std::sync::Arc;

use retrial_history::{ElectionKind, Event, EventId, LogChange, NodeName, PartitionChange, Setup};
use retrial_model::{PartitionTimeline, Timelines};
use retrial_types::{Offset, SortedMap, TopicPartition};

use super::super::{layout::Tone, text};
use super::line::TimelineEntry;

/// The creation of a topic with more partitions than this gets no lines.
const MAX_SHOWN_AT_CREATION: u32 = 4;

/// A partition just after an event.
struct PartitionState<'a> {
    partition: &'a TopicPartition,
    state: &'a PartitionTimeline,
    event: EventId,
}

/// Writes the lines about partitions with more than one replica.
#[derive(Debug, Default)]
pub(super) struct Replicas {
    /// The last change of an ISR: the index of its line, and its partition epoch.
    last_isr_line: Option<(usize, TopicPartition, i32)>,
}

/// The effect of an event on the timeline.
pub(super) enum TimelineChange {
    Add(TimelineEntry),
    /// This line replaces an earlier one.
    Replace(usize, TimelineEntry),
    Nothing,
}

impl Replicas {
    /// Handles an event; `next` is the index that its line would get.
    pub(crate) fn on_event(
        &mut self,
        event: &Event,
        next: usize,
        timelines: &Timelines,
        setup: &Setup,
    ) -> TimelineChange {
        let snapshot =
            event.kind.partition().and_then(|it| PartitionState::at(timelines, it, event.id));
        let Some(snapshot) = snapshot else { return TimelineChange::Nothing };
        let partition = snapshot.partition;
        if let Some((_, LogChange::Truncated { from, to })) = event.kind.log()
            && from > to
        {
            return TimelineChange::Add(snapshot.truncation(event, *from, *to));
        }
        let Some((_, change)) = event.kind.partition_change() else {
            return TimelineChange::Nothing;
        };
        match change {
            PartitionChange::IsrShrunk { isr, was, partition_epoch }
            | PartitionChange::IsrExpanded { isr, was, partition_epoch } => {
                self.last_isr_line = Some((next, partition.clone(), *partition_epoch));
                let text = format!("{partition}: {} → {}", set(was), set(isr));
                let node = snapshot.leader().cloned().unwrap_or_else(trial);
                TimelineChange::Add(line(event, &node, "ISR", text).tone(tone(isr, was)).notable())
            }
            PartitionChange::Elected { leader, was, how, partition_epoch, .. } => {
                if leader == was {
                    return TimelineChange::Nothing;
                }
                let line = snapshot.elected(event, was.as_ref(), *how);
                match self.last_isr_line.take() {
                    Some((place, of, with)) if of == *partition && with == *partition_epoch => {
                        TimelineChange::Replace(place, line)
                    }
                    _ => TimelineChange::Add(line),
                }
            }
            PartitionChange::ReplicasChanged { replicas } => {
                let node = snapshot.leader().cloned().unwrap_or_else(trial);
                let text = format!("{partition} to {}", set(replicas));
                TimelineChange::Add(line(event, &node, "assigned", text).notable())
            }
            PartitionChange::Created { leader, isr, epoch, .. } => {
                let topic = setup.topics.get(partition.topic.as_str());
                let is_small = topic.is_none_or(|topic| topic.partitions <= MAX_SHOWN_AT_CREATION);
                let Some(leader) = leader.as_ref().filter(|_| is_small) else {
                    return TimelineChange::Nothing;
                };
                let text = format!("{partition}, epoch {epoch}; ISR {}", set(isr));
                TimelineChange::Add(
                    line(event, leader, "▶ leads", text).tone(Tone::Accent).notable(),
                )
            }
        }
    }
}

/// Returns the state of the partitions that the machine of the event leads.
pub(super) fn led_by(timelines: &Timelines, event: &Event) -> Vec<String> {
    let existing = timelines.partitions.existing(event.id).into_iter();
    let all =
        existing.filter_map(|(partition, _)| PartitionState::at(timelines, partition, event.id));
    all.filter(|snapshot| snapshot.leader() == Some(&event.node)).map(|it| it.describe()).collect()
}

impl<'a> PartitionState<'a> {
    /// Returns `None` for an internal partition, and for one that was created with a single replica.
    fn at(timelines: &'a Timelines, partition: &'a TopicPartition, event: EventId) -> Option<Self> {
        let state = timelines.partitions.at(partition, event);
        let (_, replicas) = state.assigned.until(event).first()?;
        let is_shown = replicas.len() > 1 && !partition.topic.as_str().starts_with("__");
        is_shown.then_some(PartitionState { partition, state, event })
    }

    fn leader(&self) -> Option<&'a NodeName> {
        self.state.leader_at(self.event)
    }

    fn epoch(&self) -> i32 {
        self.state.leaders.at(self.event).map_or(0, |leadership| leadership.epoch)
    }

    fn isr(&self) -> String {
        set(self.state.isr.at(self.event).map_or(&[], Vec::as_slice))
    }

    fn end_of(&self, node: &NodeName) -> Offset {
        self.state.logs.get(node).and_then(|it| it.end.at(self.event)).copied().unwrap_or_default()
    }

    fn elected(&self, event: &Event, was: Option<&NodeName>, how: ElectionKind) -> TimelineEntry {
        let partition = self.partition;
        let epoch = self.epoch();
        let isr = self.isr();
        let Some(leader) = self.leader() else {
            let text = format!(
                "{partition}, epoch {epoch}: no live replica is known to have every record; ISR {isr}"
            );
            return line(event, &trial(), "✗ leaderless", text).tone(Tone::Bad).notable();
        };
        let mut text = format!("{partition}, epoch {epoch} from offset {} on", self.end_of(leader));
        if let Some(was) = was {
            text.push_str(&format!(", after {was}"));
        }
        let mut tone = Tone::Accent;
        if how == ElectionKind::Unclean {
            text.push_str("; an unclean election: it may lack acknowledged records");
            tone = Tone::Bad;
        }
        line(event, leader, "▶ leads", format!("{text}; ISR {isr}")).tone(tone).notable()
    }

    fn truncation(&self, event: &Event, from: Offset, to: Offset) -> TimelineEntry {
        let whose = match self.leader() {
            Some(leader) if *leader != event.node => {
                format!(": not in the log of {leader}, the leader in epoch {}", self.epoch())
            }
            _ => String::new(),
        };
        let text = text::span(self.partition, to, from) + &whose;
        line(event, &event.node, "✗ truncate", text).tone(Tone::Bad).notable()
    }

    /// Returns `orders-0: epoch 0, ISR {b1,b2,b3}, high watermark 10; logs end at b1 25, b2 11, b3 11`.
    fn describe(&self) -> String {
        let log = self.leader().and_then(|leader| self.state.logs.get(leader));
        let high_watermark = log.and_then(|log| log.high_watermark.at(self.event));
        let replicas = self.state.assigned.at(self.event).into_iter().flatten();
        let ends = replicas.map(|node| format!("{node} {}", self.end_of(node)));
        format!(
            "{}: epoch {}, ISR {}, high watermark {}; logs end at {}",
            self.partition,
            self.epoch(),
            self.isr(),
            high_watermark.copied().unwrap_or_default(),
            ends.collect::<Vec<_>>().join(", ")
        )
    }
}

fn line(event: &Event, node: &NodeName, word: &str, text: String) -> TimelineEntry {
    TimelineEntry::new(event.id, event.at, node, word, text)
}

fn trial() -> NodeName {
    Arc::from("trial")
}

fn tone(isr: &[NodeName], was: &[NodeName]) -> Tone {
    if isr.len() < was.len() { Tone::Warning } else { Tone::Good }
}

fn set(names: &[NodeName]) -> String {
    format!("{{{}}}", names.join(","))
}

/// Merges the link faults that one step injects or heals at once into one line: `delay by 2s b1 <-> b2, b1 <-> b3`.
#[derive(Debug, Default)]
pub(super) struct Links {
    /// The index of the line and its links, by step, word and time.
    lines: SortedMap<(EventId, &'static str, u64), (usize, Vec<String>)>,
}

impl Links {
    /// Adds a link. Returns the index and the new text of its line, if that line exists already.
    pub(crate) fn add(
        &mut self,
        event: &Event,
        word: &'static str,
        what: &str,
        next: usize,
    ) -> Option<(usize, String)> {
        let key = (event.cause?, word, event.at);
        let (place, all) = self.lines.entry(key).or_insert((next, Vec::new()));
        all.push(what.to_owned());
        (all.len() > 1).then(|| (*place, joined(all)))
    }
}

/// Number of links that are named before the rest is counted.
const NAMED_LINKS: usize = 4;

/// Joins `["healed b1 -> b2", "healed b2 -> b1"]` into `healed b1 <-> b2`.
fn joined(all: &[String]) -> String {
    let mut lead = "";
    let mut links: Vec<(&str, &str, &str)> = Vec::new();
    for what in all {
        let Some((head, to)) = what.split_once(" -> ") else { return all.join(", ") };
        let (before, from) = head.rsplit_once(' ').unwrap_or(("", head));
        lead = before;
        match links.iter_mut().find(|(a, _, b)| (*a, *b) == (to, from)) {
            Some(link) => link.1 = "<->",
            None => links.push((from, "->", to)),
        }
    }
    let named =
        links.iter().take(NAMED_LINKS).map(|(from, arrow, to)| format!("{from} {arrow} {to}"));
    let mut text = named.collect::<Vec<_>>().join(", ");
    if links.len() > NAMED_LINKS {
        text.push_str(&format!(" and {} more links", links.len() - NAMED_LINKS));
    }
    format!("{lead} {text}").trim_start().to_owned()
}
