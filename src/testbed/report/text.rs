//! Formats times, counts, offsets and expectations, consistently for all reports.

use retrial_history::{Loss, PartitionOffset};
use retrial_model::MachineState;
use retrial_plan::{Expectation, ExpectedVerdict, RecordAt};
use retrial_types::{Offset, SortedMap, TopicPartition};

/// Returns virtual time in seconds: `3.074s`.
pub(super) fn time(nanos: u64) -> String {
    format!("{}.{:03}s", nanos / 1_000_000_000, nanos / 1_000_000 % 1000)
}

/// Returns a duration for people: `31 ms`, `27.4 s`, `3 min 20 s`.
pub(super) fn length(length: std::time::Duration) -> String {
    let millis = length.as_millis();
    match millis {
        0..1000 => format!("{millis} ms"),
        1000..120_000 => format!("{:.1} s", length.as_secs_f64()),
        _ => format!("{} min {} s", millis / 60_000, millis / 1000 % 60),
    }
}

/// Returns `1 record`, `2 records`.
pub fn count(number: usize, noun: &str) -> String {
    if number == 1 { format!("1 {noun}") } else { format!("{} {noun}s", thousands(number)) }
}

/// Returns `11 400`: digits in groups of three.
pub(super) fn thousands(number: usize) -> String {
    let digits = number.to_string();
    let mut text = String::new();
    for (index, digit) in digits.chars().enumerate() {
        if index > 0 && (digits.len() - index).is_multiple_of(3) {
            text.push(' ');
        }
        text.push(digit);
    }
    text
}

/// Returns `up`, `paused`, `down`, or `ended` after a graceful stop.
pub(super) fn state(state: MachineState) -> &'static str {
    match state {
        MachineState::Up => "up",
        MachineState::Paused => "paused",
        MachineState::Stopped(Loss::Nothing) => "ended",
        MachineState::Stopped(_) => "down",
    }
}

/// Describes an expectation: `key-order of orders: holds`.
pub fn expectation(expectation: &Expectation) -> String {
    let (subject, of) = subject(expectation);
    format!("{subject} of {of}: {}", expected(expectation))
}

/// Whether offsets are written with their partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Naming {
    Full,
    /// Offsets only, because the trial has one partition.
    OffsetsOnly,
}

/// Offsets by partition, in insertion order.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct Places(SortedMap<TopicPartition, Vec<i64>>);

/// Partitions beyond this number are counted instead of named.
const NAMED_PARTITIONS: usize = 4;

impl Places {
    pub(crate) fn add(&mut self, partition: &TopicPartition, offset: Offset) {
        match self.0.get_mut(partition) {
            Some(offsets) => offsets.push(offset.0),
            None => {
                self.0.insert(partition.clone(), vec![offset.0]);
            }
        }
    }

    pub(crate) fn extend(&mut self, other: Places) {
        for (partition, offsets) in other.0 {
            self.0.entry(partition).or_default().extend(offsets);
        }
    }

    /// Returns `orders-0@0..4, orders-1@7`.
    pub(crate) fn text(&self, naming: Naming) -> String {
        let named = self.0.iter().take(NAMED_PARTITIONS).map(|(partition, offsets)| match naming {
            Naming::Full => format!("{partition}@{}", ranges(offsets, ", @")),
            Naming::OffsetsOnly => ranges(offsets, ", "),
        });
        let mut parts: Vec<String> = named.collect();
        if self.0.len() > NAMED_PARTITIONS {
            let rest = self.0.values().skip(NAMED_PARTITIONS);
            let records: usize = rest.map(Vec::len).sum();
            parts.push(format!("and {} elsewhere", count(records, "record")));
        }
        parts.join(", ")
    }
}

/// Returns `0..4, 7`: at most four runs of consecutive offsets.
pub(super) fn ranges(offsets: &[i64], separator: &str) -> String {
    const RUNS: usize = 4;
    let mut runs: Vec<(i64, i64)> = Vec::new();
    for &offset in offsets {
        match runs.last_mut() {
            Some((_, last)) if *last + 1 == offset => *last = offset,
            _ => runs.push((offset, offset)),
        }
    }
    let named = runs.iter().take(RUNS).map(|(first, last)| match last - first {
        0 => first.to_string(),
        1 => format!("{first}{separator}{last}"),
        _ => format!("{first}..{last}"),
    });
    let mut parts: Vec<String> = named.collect();
    if runs.len() > RUNS {
        parts.push("…".to_owned());
    }
    parts.join(separator)
}

/// Returns `orders-0@3..7` for the offsets `from..end`. The printed range is inclusive.
pub(super) fn span(partition: &TopicPartition, from: Offset, end: Offset) -> String {
    match end - from {
        1 => format!("{partition}@{from}"),
        _ => format!("{partition}@{from}..{}", end.0 - 1),
    }
}

/// Returns commits or positions: `orders-0 → 5`.
pub(super) fn reach(offsets: &[PartitionOffset], naming: Naming) -> String {
    let named = offsets.iter().take(NAMED_PARTITIONS).map(|to| match naming {
        Naming::Full => format!("{} → {}", to.partition, to.offset),
        Naming::OffsetsOnly => format!("→ {}", to.offset),
    });
    let mut parts: Vec<String> = named.collect();
    if offsets.len() > NAMED_PARTITIONS {
        parts.push(format!("and {} more", offsets.len() - NAMED_PARTITIONS));
    }
    parts.join(", ")
}

pub(super) fn partitions(list: &[TopicPartition]) -> String {
    if list.is_empty() {
        return "nothing".to_owned();
    }
    let mut names: Vec<String> = list.iter().take(8).map(TopicPartition::to_string).collect();
    if list.len() > 8 {
        names.push(format!("and {} more", list.len() - 8));
    }
    names.join(", ")
}

/// Returns `orders-0@2, @3, orders-1@7`.
pub(super) fn records(list: &[RecordAt]) -> String {
    let mut text = String::new();
    let mut last: Option<&TopicPartition> = None;
    for (index, record) in list.iter().enumerate() {
        if index == 12 {
            text.push_str(&format!(" and {} more", list.len() - index));
            break;
        }
        if index > 0 {
            text.push_str(", ");
        }
        if last == Some(&record.partition) {
            text.push_str(&format!("@{}", record.offset));
        } else {
            text.push_str(&record.to_string());
        }
        last = Some(&record.partition);
    }
    text
}

/// Returns the subject of an expectation, and its group, topic or other owner.
pub(super) fn subject(expectation: &Expectation) -> (String, String) {
    match expectation {
        Expectation::Guarantee { guarantee, of, .. } => (guarantee.to_string(), of.clone()),
        Expectation::Fact { fact, of, name, .. } => {
            let of = match name {
                Some(name) => format!("{of} {name}"),
                None => of.clone(),
            };
            (fact.to_string(), of)
        }
        Expectation::State(state) => ("final state".to_owned(), state.of.clone()),
    }
}

/// Returns the expected result: `holds`, `violated: orders-0@2 because retry-duplicate`, `= 10`.
pub(super) fn expected(expectation: &Expectation) -> String {
    match expectation {
        Expectation::Guarantee { verdict: ExpectedVerdict::Holds, .. } => "holds".to_owned(),
        Expectation::Guarantee { records: wanted, count, causes, .. } => {
            let mut text = "violated".to_owned();
            if let Some(wanted) = wanted {
                text.push_str(&format!(": {}", records(wanted)));
            }
            if let Some(count) = count {
                text.push_str(&format!(", records {count}"));
            }
            if !causes.is_empty() {
                let causes: Vec<_> = causes.iter().map(|cause| cause.to_string()).collect();
                text.push_str(&format!(", because {}", causes.join(" and ")));
            }
            text
        }
        Expectation::Fact { is, .. } => is.to_string(),
        Expectation::State(state) => {
            let relation = if state.differs { "different from" } else { "the same as" };
            let other = if state.result.is_some() { "`result`" } else { "that without faults" };
            format!("{relation} {other}")
        }
    }
}

/// Returns `orders-0@2..4`.
pub(super) fn offsets(partition: &TopicPartition, offsets: &[Offset]) -> String {
    let mut places = Places::default();
    offsets.iter().for_each(|offset| places.add(partition, *offset));
    places.text(Naming::Full)
}
