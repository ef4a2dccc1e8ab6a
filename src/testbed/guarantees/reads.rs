//! Guarantees about the records that polls return.

use retrial_history::{Delivery, Event, EventId, RecordId};
use retrial_model::{Acked, Model, may_remove};
use retrial_plan::Exemption;
use retrial_types::{Offset, SortedMap};
use rustc_hash::FxHashMap as HashMap;

use crate::anomalies::{Logged, OffsetReused, Place, ReadVanished, Rewound};
use crate::{check::Check, progress};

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
/// *Examines* every acknowledgement, delivery and record of the final log in a topic or partition; a recreated topic
/// has its own offsets. It also examines each group's final committed offset, which must be the last one that was
/// accepted.
///
/// *Excludes* `commit-in-doubt`. *Does not check* that a record is still in the log: `acked-records-survive` does.
pub(crate) fn offsets_agree<'a>(model: &'a Model<'a>, of: &'a str) -> Check<'a> {
    let mut sightings: Vec<(EventId, Place<'_>, &RecordId)> = Vec::new();
    sightings.extend(model.acked.iter().map(|it| (it.event, (it.partition, it.offset), it.record)));
    for group in model.history.setup.groups.keys() {
        let delivered = model.delivered_to(group);
        sightings.extend(delivered.map(|(poll, it, id)| (poll.id, (&it.partition, it.offset), id)));
    }
    for (partition, log) in &model.logs {
        let records = log.records.iter();
        sightings.extend(
            records.filter_map(|it| Some((log.event, (*partition, it.offset), it.id.as_ref()?))),
        );
    }
    sightings.retain(|(_, (partition, offset), _)| {
        Model::matches_partition(partition, of) && *offset >= Offset(0)
    });
    sightings.sort_by_key(|(event, ..)| *event);
    let mut firsts = HashMap::default();
    let mut reused = Vec::new();
    for (event, place, id) in sightings {
        let since = model.present_since(id, event);
        let created = model.partitions.at(place.0, since).created();
        let first = *firsts.entry((place, created)).or_insert((id, since));
        reused.extend((first.0 != id).then_some(OffsetReused {
            place,
            first,
            second: (id, event),
        }));
    }
    let mut check = Check::default();
    check.checked = firsts.len() as u64;
    let lost = progress::lost_final_commits(model, of, &mut check);
    check.with(reused).with(lost)
}

/// `committed-reads-stable`: a record that the group has read stays in the log, and no offset returns two different
/// records.
///
/// *Examines* every delivered record. *Excludes* `deleted-by-policy` and `superseded-by-compaction`. The broker's
/// invariants also check that no read was above the high watermark.
pub(crate) fn committed_reads_stable<'a>(model: &'a Model<'a>, group: &'a str) -> Check<'a> {
    Check::at_end(model, || {
        let mut check = Check::default();
        let end = model.last_event().map(|event| event.id).unwrap_or_default();
        let mut firsts = HashMap::default();
        let mut vanished = Vec::new();
        for (poll, Delivery { partition, offset, .. }, id) in model.delivered_to(group) {
            let place = (partition, *offset);
            let since = model.present_since(id, poll.id);
            let timeline = model.partitions.at(partition, since);
            let log = model
                .logs
                .get(partition)
                .filter(|log| *offset >= log.start && !timeline.is_deleted());
            let there = log.and_then(|log| log.at(*offset)?.id.as_ref());
            let read = Acked { record: id, partition, offset: *offset, event: poll.id };
            let is_truncated = || model.is_truncated(&Acked { event: since, ..read });
            let kept = match log {
                None if is_truncated() => Ok(end),
                None => Err(Exemption::DeletedByPolicy),
                Some(_) if there.is_none() && may_remove(model, &read) && !is_truncated() => {
                    Err(Exemption::SupersededByCompaction)
                }
                Some(log) => Ok(log.event),
            };
            let Some(observed) = check.examine(kept) else { continue };
            let (first, first_poll) =
                *firsts.entry((place, timeline.created())).or_insert((id, poll));
            let now = match first != id {
                true => (Some(id), poll.id),
                false if there != Some(id) && first_poll.id == poll.id => (there, observed),
                false => continue,
            };
            vanished.push(ReadVanished {
                read: Logged { place, id: first },
                poll: first_poll,
                now,
            });
        }
        check.with(vanished)
    })
}
