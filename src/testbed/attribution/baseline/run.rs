//! What one group received and wrote in one serial run.

use std::{collections::BTreeSet, sync::Arc};

use retrial_history::{Change, History, ProgramEvent, Purpose, Source};
use retrial_plan::Plan;

use crate::{
    ids::Work,
    items::{Fields, fields},
    ledger::{Given, Ledger, Origin, Write},
};

/// The inputs that owe the same.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Class {
    /// The record of a simulated producer with this number, which is the same in every trial.
    Generated(Arc<str>, u64),
    /// A record that a simulated producer makes from this sample beyond its `records`. No serial run has it.
    Extra(Arc<str>, u64),
    /// Any other record of this topic. Those differ between trials, so they owe only what all of them cause.
    Other(Arc<str>),
}

impl Class {
    /// Returns the class of the extra records that are made from the same sample as this one.
    pub fn like(producer: &Arc<str>, number: u64, plan: &Plan) -> Class {
        let samples = plan.producers[&**producer].samples.len().max(1);
        Class::Extra(producer.clone(), number % samples as u64)
    }

    pub fn of(input: &Given, plan: &Plan) -> Class {
        match &input.origin {
            Origin::Numbered(name, number)
                if plan.producers.get(&**name).is_some_and(|it| !it.is_program()) =>
            {
                match *number < plan.producers[&**name].records {
                    true => Class::Generated(name.clone(), *number),
                    false => Class::like(name, *number, plan),
                }
            }
            _ => Class::Other(input.topic().cloned().unwrap_or_default()),
        }
    }
}

/// The inputs and writes of a group in a trial without faults.
pub struct SerialRun {
    pub(crate) ledger: Ledger,
    /// The class of each input.
    pub(crate) classes: Vec<Class>,
    /// The topics that any consumer in the program subscribes to.
    pub(crate) reads: BTreeSet<Arc<str>>,
    /// The virtual times of the first input, of the last, and of the end, in nanoseconds.
    times: [u64; 3],
}

impl SerialRun {
    /// Reads the run of a group from a history.
    ///
    /// # Panics
    /// If the history has no such group.
    pub fn of(history: &History, plan: &Plan, group: &str) -> Self {
        let setup = &history.setup.groups[group];
        let (mut ledger, mut first_input, mut last_input) = (Ledger::default(), None, 0);
        for event in &history.events {
            match event.kind.program() {
                Some(ProgramEvent::Input(input)) if setup.members.contains(&event.node) => {
                    if let Source::Record(delivery) = &input.source
                        && setup.topics.contains(&delivery.partition.topic.0)
                        && !delivery.record.as_ref().is_some_and(|it| ledger.sent.contains_key(it))
                    {
                        let work = ledger.add_input(Origin::of(delivery), &input.content);
                        ledger.add_receipt(work, &event.node, delivery);
                        first_input.get_or_insert(event.at);
                        last_input = event.at;
                    }
                }
                Some(ProgramEvent::Output(output)) if output.purpose != Purpose::View => {
                    let is_of_store =
                        matches!(output.change, Change::Unknown(_)) && plan.has_sink_at(&output.by);
                    if is_of_store || setup.members.contains(&output.by) {
                        ledger.add_write(event, output);
                    }
                }
                _ => {}
            }
        }
        let is_own =
            |client: &Arc<str>| setup.members.iter().any(|it| client.split('+').next() == Some(it));
        let groups = history.setup.groups.values().filter(|it| it.members.iter().any(is_own));
        SerialRun {
            classes: ledger.inputs.iter().map(|it| Class::of(it, plan)).collect(),
            reads: groups.flat_map(|it| it.topics.clone()).collect(),
            times: [
                first_input.unwrap_or(0),
                last_input,
                history.events.last().map_or(0, |it| it.at),
            ],
            ledger,
        }
    }

    /// True if a timer causes these writes, and no record: they go on without input, at about the same rate, and
    /// what is constant in them then is the same while there is input.
    pub(crate) fn is_periodic<'w>(&self, writes: impl Iterator<Item = &'w Write>) -> bool {
        let [first, last, end] = self.times;
        let (times, contents): (Vec<u64>, Vec<_>) =
            writes.map(|it| (it.at, fields(it.output.content.fields.iter()))).unzip();
        let count =
            |from: u64, to: u64| times.iter().filter(|it| (from..to).contains(it)).count() as u64;
        // The first third of the idle time may still have work, and a delayed flush is in only one of the others.
        let third = (end - last) / 3;
        let idle = [count(last + third, end - third), count(end - third, end)];
        let [busy, quiet] =
            [first, last + third].map(|from| &contents[times.partition_point(|it| *it < from)..]);
        let is_constant =
            |all: &[Fields], name| all.iter().all(|it| it.get(name) == all[0].get(name));
        // An empty batch lacks the fields of a full one.
        let follows_input = busy
            .iter()
            .flat_map(Fields::keys)
            .any(|it| is_constant(quiet, it) && !is_constant(busy, it));
        !follows_input
            && !idle.contains(&0)
            && count(first, last) <= (idle[0].max(idle[1]) + 1) * (last - first) / third + idle[0]
    }

    /// Returns the inputs that a write is for: those that it names, or else the one in hand.
    pub(crate) fn causes(&self, write: &Write) -> BTreeSet<Work> {
        let named = self.ledger.named_in(&write.output.content);
        if named.is_empty() { write.during.into_iter().collect() } else { named }
    }
}
