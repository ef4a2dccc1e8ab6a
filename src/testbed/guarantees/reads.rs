//! Guarantees about the records that polls return.

use retrial_history::{Delivery, Event, EventId};
use retrial_model::{Fate, Model, StoredRecord};
use retrial_types::{Offset, SortedMap};
use rustc_hash::{FxHashMap as HashMap, FxHashSet as HashSet};

use crate::anomalies::{Logged, OffsetReused, ReadVanished, Rewound};
use crate::{check::Check, logs::is_lost, progress};

/// A poll, a record that it returned, and the consumer's position before it, if any, with the event that set that
/// position.
type Read<'a> = (&'a Event, &'a Delivery, Option<(Offset, EventId)>);

pub(crate) fn reads<'a>(model: &'a Model<'a>, group: &'a str) -> impl Iterator<Item = Read<'a>> {
    model.group(group).polls.iter().flat_map(move |poll| {
        let mut in_poll = SortedMap::new();
        poll.kind.polled().iter().map(move |record| {
            let position = in_poll.insert(&record.partition, (record.offset + 1, poll.id));
            (
                *poll,
                record,
                position.or_else(|| model.position(&poll.node, &record.partition, poll.id)),
            )
        })
    })
}

/// Returns the workload's records that polls returned to the group, each with its poll.
pub(crate) fn delivered<'a>(
    model: &'a Model<'a>,
    group: &'a str,
) -> impl Iterator<Item = (&'a Event, &'a StoredRecord<'a>)> {
    model.delivered_to(group).filter_map(|(poll, read, _)| Some((poll, stored(model, poll, read)?)))
}

/// Returns the record of a delivery; `None` if the workload did not write it.
pub(crate) fn stored<'a>(
    model: &'a Model<'a>,
    poll: &Event,
    read: &Delivery,
) -> Option<&'a StoredRecord<'a>> {
    model.stored.seen((&read.partition, read.offset), read.record.as_ref()?, poll.id)
}

/// `monotonic-polls`: a consumer receives increasing offsets, until its next assignment, reset or seek.
///
/// *Examines* every delivered record against its consumer's position. *Does not check* where a position starts:
/// `positions-follow-commits` does.
pub(crate) fn monotonic_polls<'a>(model: &'a Model<'a>, group: &'a str) -> Check<'a> {
    let mut check = Check::default();
    let mut rewound = Vec::new();
    for (poll, record, position) in reads(model, group) {
        check.checked += 1;
        let position = position.filter(|(next, _)| record.offset < *next);
        rewound.extend(position.map(|position| Rewound { poll, record, position }));
    }
    check.with(rewound)
}

/// `offsets-agree`: all clients see the same record at an offset, and committed offsets are not lost.
///
/// *Examines* every acknowledgement, delivery and record that was not lost in a topic or partition; a recreated topic
/// has its own offsets. It also examines each group's committed offset after every change of its coordinator and at
/// the end, which must be the last one that was accepted.
///
/// *Excludes* `commit-in-doubt`. *Does not check* that a record is still in the log: `acked-records-survive` does.
pub(crate) fn offsets_agree<'a>(model: &'a Model<'a>, of: &'a str) -> Check<'a> {
    let acks = model.acked_of(of).filter_map(|acked| Some((acked.event, model.stored.of(acked)?)));
    let deliveries = model.history.setup.groups.keys().flat_map(|group| model.delivered_to(group));
    let polls = deliveries
        .filter(|(_, read, _)| Model::matches_partition(&read.partition, of))
        .filter_map(|(poll, read, _)| Some((poll, stored(model, poll, read)?)));
    let kept = model.stored_of(of).filter(|record| !record.is_lost()).map(|record| {
        let log = model.logs.get(record.partition).filter(|_| record.fate == Fate::Present);
        (log.map(|log| log.event).or(record.fate.removal()).unwrap_or(record.since), record)
    });
    let mut sightings: Vec<_> =
        acks.chain(polls.map(|(poll, record)| (poll.id, record))).chain(kept).collect();
    sightings.retain(|(_, record)| Model::matches_partition(record.partition, of));
    sightings.sort_by_key(|(event, _)| *event);
    let mut firsts = HashMap::default();
    let mut reused = Vec::new();
    for (event, record) in sightings {
        let (place, second) = (record.place(), (record.id, event));
        let first = *firsts.entry((place, record.generation)).or_insert(second);
        reused.extend((first.0 != record.id).then_some(OffsetReused { place, first, second }));
    }
    let mut check = Check::default();
    check.checked = firsts.len() as u64;
    let lost = progress::lost_commits(model, of, &mut check);
    check.with(reused).with(lost)
}

/// `committed-reads-stable`: a record that the group has read stays in the log, and no offset returns two different
/// records.
///
/// *Examines* every delivered record. *Excludes* the same records as `acked-records-survive`. The broker's invariants also
/// check that no read was above the high watermark.
pub(crate) fn committed_reads_stable<'a>(model: &'a Model<'a>, group: &'a str) -> Check<'a> {
    let mut check = Check::of_logs(model);
    let mut firsts = HashMap::default();
    let mut reported = HashSet::default();
    let mut vanished = Vec::new();
    for (poll, record) in delivered(model, group) {
        let place = record.place();
        let is_lost = check.examine(is_lost(model, record)) == Some(true);
        let (id, first_poll) =
            *firsts.entry((place, record.generation)).or_insert((record.id, poll));
        let now = if id != record.id {
            (Some(record.id), poll.id)
        } else if is_lost && reported.insert((place, id)) {
            let is_deleted = model.partitions.of_replica(place.0, record.since).is_deleted();
            match model.logs.get(place.0).filter(|log| !is_deleted && place.1 >= log.start) {
                Some(log) => (log.at(place.1).and_then(|there| there.id.as_ref()), log.event),
                None => (None, record.fate.loss().unwrap_or(poll.id)),
            }
        } else {
            continue;
        };
        // The client may have buffered the record.
        let since = model.ack_of(id).map_or(first_poll.id, |acked| acked.event.min(first_poll.id));
        vanished.push(ReadVanished { read: Logged { place, id }, since, poll: first_poll, now });
    }
    check.with(vanished)
}
