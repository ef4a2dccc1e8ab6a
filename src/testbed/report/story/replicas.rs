//! Timeline lines about replicated partitions: leaders and epochs, the ISR, log end offsets, and truncations.
//!
//! Internal topics are omitted, because their elections coincide with those of other topics.

use std::sync::Arc;

use retrial_history::{ElectionKind, Event, EventId, LogChange, NodeName, PartitionChange, Setup};
use retrial_model::{Incarnation, Timelines};
use retrial_types::{Offset, SortedMap, TopicPartition};

use super::super::{look::Tone, words};
use super::line::StoryLine;

/// The creation of a topic with more partitions than this gets no lines.
const TOLD_AT_CREATION: u32 = 4;

/// A partition just after an event.
struct Copies<'a> {
    partition: &'a TopicPartition,
    state: &'a Incarnation,
    event: EventId,
}

/// Writes the lines about partitions with more than one replica.
#[derive(Debug, Default)]
pub(super) struct Replicas {
    /// The last change of an ISR: the index of its line, and its partition epoch.
    isr_told: Option<(usize, TopicPartition, i32)>,
}

/// The effect of an event on the timeline.
pub(super) enum StoryChange {
    Add(StoryLine),
    /// This line replaces an earlier one.
    Replace(usize, StoryLine),
    Nothing,
}

impl Replicas {
    /// Handles an event; `next` is the index that its line would get.
    pub(crate) fn hear(
        &mut self,
        event: &Event,
        next: usize,
        timelines: &Timelines,
        setup: &Setup,
    ) -> StoryChange {
        let copies = event.kind.partition().and_then(|it| Copies::at(timelines, it, event.id));
        let Some(copies) = copies else { return StoryChange::Nothing };
        let partition = copies.partition;
        if let Some((_, LogChange::Truncated { from, to })) = event.kind.log()
            && from > to
        {
            return StoryChange::Add(copies.cut(event, *from, *to));
        }
        let Some((_, change)) = event.kind.partition_change() else { return StoryChange::Nothing };
        match change {
            PartitionChange::IsrShrunk { isr, was, partition_epoch }
            | PartitionChange::IsrGrown { isr, was, partition_epoch } => {
                self.isr_told = Some((next, partition.clone(), *partition_epoch));
                let text = format!("{partition}: {} → {}", set(was), set(isr));
                let node = copies.leader().cloned().unwrap_or_else(trial);
                StoryChange::Add(line(event, &node, "ISR", text).tone(tone(isr, was)).notable())
            }
            PartitionChange::Elected { leader, was, how, partition_epoch, .. } => {
                if leader == was {
                    return StoryChange::Nothing;
                }
                let line = copies.elected(event, was.as_ref(), *how);
                match self.isr_told.take() {
                    Some((place, of, with)) if of == *partition && with == *partition_epoch => {
                        StoryChange::Replace(place, line)
                    }
                    _ => StoryChange::Add(line),
                }
            }
            PartitionChange::ReplicasChanged { replicas } => {
                let node = copies.leader().cloned().unwrap_or_else(trial);
                let text = format!("{partition} to {}", set(replicas));
                StoryChange::Add(line(event, &node, "assigned", text).notable())
            }
            PartitionChange::Created { leader, isr, epoch, .. } => {
                let topic = setup.topics.get(partition.topic.as_str());
                let is_small = topic.is_none_or(|topic| topic.partitions <= TOLD_AT_CREATION);
                let Some(leader) = leader.as_ref().filter(|_| is_small) else {
                    return StoryChange::Nothing;
                };
                let text = format!("{partition}, epoch {epoch}; ISR {}", set(isr));
                StoryChange::Add(line(event, leader, "▶ leads", text).tone(Tone::Accent).notable())
            }
        }
    }
}

/// Returns the state of the partitions that the machine of the event leads.
pub(super) fn led_by(timelines: &Timelines, event: &Event) -> Vec<String> {
    let existing = timelines.incarnations.existing(event.id).into_iter();
    let all = existing.filter_map(|(partition, _)| Copies::at(timelines, partition, event.id));
    all.filter(|copies| copies.leader() == Some(&event.node)).map(|it| it.standing()).collect()
}

impl<'a> Copies<'a> {
    /// Returns `None` for an internal partition, and for one that was created with a single replica.
    fn at(timelines: &'a Timelines, partition: &'a TopicPartition, event: EventId) -> Option<Self> {
        let state = timelines.incarnations.at(partition, event);
        let (_, replicas) = state.assigned.until(event).first()?;
        let is_shown = replicas.len() > 1 && !partition.topic.as_str().starts_with("__");
        is_shown.then_some(Copies { partition, state, event })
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

    fn elected(&self, event: &Event, was: Option<&NodeName>, how: ElectionKind) -> StoryLine {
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

    fn cut(&self, event: &Event, from: Offset, to: Offset) -> StoryLine {
        let whose = match self.leader() {
            Some(leader) if *leader != event.node => {
                format!(": not in the log of {leader}, the leader in epoch {}", self.epoch())
            }
            _ => String::new(),
        };
        let text = words::span(self.partition, to, from) + &whose;
        line(event, &event.node, "✗ truncate", text).tone(Tone::Bad).notable()
    }

    /// Returns `orders-0: epoch 0, ISR {b1,b2,b3}, high watermark 10; logs end at b1 25, b2 11, b3 11`.
    fn standing(&self) -> String {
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

fn line(event: &Event, node: &NodeName, word: &str, text: String) -> StoryLine {
    StoryLine::new(event.id, event.at, node, word, text)
}

fn trial() -> NodeName {
    Arc::from("trial")
}

fn tone(isr: &[NodeName], was: &[NodeName]) -> Tone {
    if isr.len() < was.len() { Tone::Doubt } else { Tone::Good }
}

fn set(names: &[NodeName]) -> String {
    format!("{{{}}}", names.join(","))
}

/// Merges the link faults that one step injects or heals at once into one line: `delay by 2s b1 <-> b2, b1 <-> b3`.
#[derive(Debug, Default)]
pub(super) struct Links {
    /// The index of the line and its links, by step, word and time.
    told: SortedMap<(EventId, &'static str, u64), (usize, Vec<String>)>,
}

impl Links {
    /// Adds a link. Returns the index and the new text of its line, if that line exists already.
    pub(crate) fn more(
        &mut self,
        event: &Event,
        word: &'static str,
        what: &str,
        next: usize,
    ) -> Option<(usize, String)> {
        let key = (event.cause?, word, event.at);
        let (place, all) = self.told.entry(key).or_insert((next, Vec::new()));
        all.push(what.to_owned());
        (all.len() > 1).then(|| (*place, joined(all)))
    }
}

/// Number of links that are named before the rest is counted.
const NAMED_LINKS: usize = 4;

/// Joins `["sever b1 -> b2", "sever b2 -> b1"]` to `sever b1 <-> b2`.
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
