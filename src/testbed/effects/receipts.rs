//! Tracks which machine has received which record, and at which offsets.
//!
//! A record may exist at several offsets: duplicated in its log, or copied to a retry topic. An effect is attributed to
//! the earliest of them that the process has not handled yet.

use std::collections::BTreeSet;

use retrial_history::{Delivery, NodeName};
use retrial_types::Offset;
use rustc_hash::FxHashMap as HashMap;

use crate::catalog::WorkId;
use crate::pattern::{Mention, Place};
use crate::rule::Unattributable;

/// One run of a program on a machine.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Process {
    /// The machine on which it runs.
    pub machine: NodeName,
    /// The machine's start count, from 1.
    pub start: u32,
}

/// The latest delivery of a record to a machine from one offset.
struct Receipt {
    delivery: Delivery,
    start: u32,
    /// The effects observed since that delivery.
    observed: BTreeSet<usize>,
    is_forwarded: bool,
}

impl Receipt {
    /// True if the process itself got this delivery, and still owes the effect for it.
    fn is_open(&self, by: &Process, effect: Option<usize>) -> bool {
        self.start == by.start
            && !self.is_forwarded
            && effect.is_none_or(|effect| !self.observed.contains(&effect))
    }
}

/// The receipts of one record on one machine.
struct Held {
    /// The logical time of the first receipt.
    since: usize,
    /// That of the last.
    latest: usize,
    times: usize,
    receipts: Vec<Receipt>,
}

#[derive(Default)]
struct OfMachine {
    by_work: HashMap<WorkId, Held>,
    by_offset: HashMap<Offset, Vec<(WorkId, Delivery)>>,
}

#[derive(Default)]
pub(crate) struct Receipts {
    machines: HashMap<NodeName, OfMachine>,
    time: usize,
}

impl Receipts {
    /// Returns the number of receipts so far, which serves as a logical clock.
    pub fn time(&self) -> usize {
        self.time
    }

    pub fn add(&mut self, by: &Process, work: WorkId, delivery: &Delivery) {
        self.time += 1;
        let machine = self.machines.entry(by.machine.clone()).or_default();
        let held = machine.by_work.entry(work).or_insert(Held {
            since: self.time,
            latest: 0,
            times: 0,
            receipts: Vec::new(),
        });
        held.latest = self.time;
        held.times += 1;
        held.receipts.retain(|earlier| earlier.delivery != *delivery);
        held.receipts.push(Receipt {
            delivery: delivery.clone(),
            start: by.start,
            observed: BTreeSet::new(),
            is_forwarded: false,
        });
        // After a truncation the offset holds a different record.
        let places = machine.by_offset.entry(delivery.offset).or_default();
        places.retain(|(_, earlier)| earlier.partition != delivery.partition);
        places.push((work, delivery.clone()));
    }

    /// True if the machine had received the record by that time. An earlier process counts, since it may have stored
    /// the record.
    pub fn had(&self, machine: &NodeName, work: WorkId, time: usize) -> bool {
        self.held(machine, work).is_some_and(|held| held.since <= time)
    }

    /// Returns how often the machine has received the record.
    pub fn times(&self, by: &Process, work: WorkId) -> usize {
        self.held(&by.machine, work).map_or(0, |held| held.times)
    }

    /// Returns the time at which the machine last received the record.
    pub fn latest(&self, by: &Process, work: WorkId) -> usize {
        self.held(&by.machine, work).map_or(0, |held| held.latest)
    }

    /// True if the process has a delivery of the record for which the effect has not been observed.
    pub fn is_open(&self, by: &Process, work: WorkId, effect: usize) -> bool {
        let mut receipts = self.held(&by.machine, work).into_iter().flat_map(|held| &held.receipts);
        receipts.any(|it| it.is_open(by, Some(effect)))
    }

    /// Returns the deliveries of a record, in the order in which further effects are attributed to them.
    pub fn next_of(&self, by: &Process, work: WorkId, effect: Option<usize>) -> Vec<Delivery> {
        let receipts = self.held(&by.machine, work).into_iter().flat_map(|held| &held.receipts);
        let (open, done): (Vec<&Receipt>, Vec<&Receipt>) =
            receipts.partition(|it| it.is_open(by, effect));
        open.into_iter().chain(done.into_iter().rev()).map(|it| it.delivery.clone()).collect()
    }

    /// Records that an effect was observed for this delivery.
    pub fn mark_observed(&mut self, by: &Process, work: WorkId, of: &Delivery, effect: usize) {
        let held = self.machines.get_mut(&by.machine).and_then(|it| it.by_work.get_mut(&work));
        for receipt in held.into_iter().flat_map(|held| &mut held.receipts) {
            if receipt.delivery == *of {
                receipt.observed.insert(effect);
            }
        }
    }

    /// Records that this delivery was forwarded, so the work continues with the copy.
    pub fn mark_forwarded(&mut self, work: WorkId, of: &Delivery) {
        let held = self.machines.values_mut().filter_map(|it| it.by_work.get_mut(&work));
        for receipt in held.flat_map(|held| &mut held.receipts) {
            receipt.is_forwarded |= receipt.delivery == *of;
        }
    }

    pub fn work_of(&self, by: &Process, of: &Delivery) -> Option<WorkId> {
        self.at(by, of.offset).find(|(_, delivery)| delivery == of).map(|(work, _)| *work)
    }

    /// Returns the received records that a mention identifies by offset.
    pub fn at_places(
        &self,
        by: &Process,
        mention: &Mention,
    ) -> Result<Vec<(WorkId, Delivery)>, Unattributable> {
        if let Some(place) = &mention.place {
            let found: Vec<_> = self.at_place(by, place).collect();
            // An offset without a partition may need the rest of the line to be unambiguous.
            return match found.len() {
                0 => Err(Unattributable::NoRecord),
                1 => Ok(found),
                _ if mention.texts.is_empty() && mention.key.is_empty() => {
                    Err(Unattributable::Ambiguous)
                }
                _ => Ok(Vec::new()),
            };
        }
        let mut found = Vec::new();
        let mut columns = BTreeSet::new();
        for word in mention.words() {
            let one = Place::parse(&word.text).and_then(|place| self.at_place(by, &place).next());
            columns.extend(one.is_some().then(|| word.column()));
            found.extend(one);
        }
        // A line may give both the original and the retry offset of a record.
        found.dedup_by(|(work, one), (other_work, other)| {
            work == other_work && one.partition != other.partition
        });
        if found.len() > 1 && columns.len() > 1 && !mention.is_list {
            Err(Unattributable::Ambiguous)
        } else {
            Ok(found)
        }
    }

    fn at_place(&self, by: &Process, place: &Place) -> impl Iterator<Item = (WorkId, Delivery)> {
        self.at(by, place.offset)
            .filter(|(_, Delivery { partition, .. }): &&(WorkId, Delivery)| {
                place.topic.as_ref().is_none_or(|topic| topic == partition.topic.as_str())
                    && place.partition.is_none_or(|number| number == partition.partition)
            })
            .cloned()
    }

    fn held(&self, machine: &NodeName, work: WorkId) -> Option<&Held> {
        self.machines.get(machine)?.by_work.get(&work)
    }

    fn at(&self, by: &Process, offset: Offset) -> impl Iterator<Item = &(WorkId, Delivery)> {
        self.machines
            .get(&by.machine)
            .and_then(|it| it.by_offset.get(&offset))
            .into_iter()
            .flatten()
    }
}
