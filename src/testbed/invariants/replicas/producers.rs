//! Checks that a replica's producer state matches its log.
//!
//! A log rebuilds that state from a snapshot and the batches after it. A bug there shows much later or never: only when
//! the replica leads, and a retry or a `read_committed` consumer reaches that offset.

use retrial_history::{Event, EventId, KnownProducer, TransactionPart, TransactionResult};
use retrial_types::{Offset, SortedMap};

use super::invariant::{Detected, Invariant};
use super::{log::StoredBatch, partition::Partition};
use crate::violation::Evidence;

/// The producer of a batch, and the batch's role in its transaction.
#[derive(Clone, Copy, Debug)]
pub(super) struct Author {
    pub producer: i64,
    pub part: Option<TransactionPart>,
}

impl Author {
    pub(super) fn is_marker(&self) -> bool {
        self.part.is_some_and(|part| part.marker.is_some())
    }
}

/// The state that a replica reports after a recovery or a truncation.
pub(super) struct Rebuilt<'a> {
    pub start: Offset,
    pub producers: &'a [KnownProducer],
    pub aborted: &'a [Offset],
}

/// The result of a replay of a log, from the first offset that retention and compaction have not touched.
#[derive(Default)]
struct Replay {
    from: Offset,
    end: Offset,
    /// The last batch with records of each producer.
    last: SortedMap<i64, StoredBatch>,
    /// The last marker of each producer, also from before `from`.
    markers: SortedMap<i64, StoredBatch>,
    /// The first batch of each open transaction.
    open: SortedMap<i64, StoredBatch>,
    /// The abort markers by offset, and whether the replay includes records of their transaction.
    aborts: SortedMap<Offset, (EventId, bool)>,
}

/// A difference between the state and the log: a phrase to follow the replica's name, and the batch that shows it.
type Difference = (String, Option<EventId>);

impl Partition<'_> {
    pub(super) fn producers_rebuilt(
        &mut self,
        event: &Event,
        state: &Rebuilt<'_>,
    ) -> Option<Detected> {
        let replay = self.replay(&event.node, state.start)?;
        self.examine(Invariant::ProducersFollowLog);
        let of_producers = state.producers.iter().find_map(|known| replay.contradicts(known));
        let (says, batch) = of_producers
            .or_else(|| replay.forgotten_transaction(state.producers))
            .or_else(|| replay.other_aborts(state.aborted))?;
        let what = format!("in {} {} {says}", self.id, event.node);
        let batch = batch.map(|batch| Evidence::new(batch, "this batch was appended to its log"));
        let why = batch.into_iter().chain([Evidence::new(event.id, what.clone())]).collect();
        Some(Detected::new(Invariant::ProducersFollowLog, what, why))
    }

    /// Returns `None` if the log has a gap, or a batch that no leader of this topic has appended.
    fn replay(&self, node: &str, start: Offset) -> Option<Replay> {
        let replica = self.replicas.get(node)?;
        let log = &replica.log;
        let from = start.max(self.compared_from).max(log.start());
        let mut markers = replica.markers.clone();
        markers.retain(|_, marker| marker.batch.base < from.min(log.end()));
        let mut replay = Replay { from, end: from, markers, ..Replay::default() };
        for placed in log.between(from, log.end()) {
            let Author { producer, part } = *self.authors.get(&placed.batch)?;
            if placed.batch.base > replay.end {
                return None;
            }
            replay.end = placed.batch.last + 1;
            if let Some((result, _)) = part.and_then(|part| part.marker) {
                let has_records = replay.open.remove(&producer).is_some();
                replay.markers.insert(producer, *placed);
                if result == TransactionResult::Abort {
                    replay.aborts.insert(placed.batch.base, (placed.event, has_records));
                }
            } else {
                replay.last.insert(producer, *placed);
                if part.is_some() && placed.batch.base >= from {
                    replay.open.entry(producer).or_insert(*placed);
                }
            }
        }
        Some(replay)
    }
}

impl Replay {
    fn contradicts(&self, known: &KnownProducer) -> Option<Difference> {
        let id = known.id;
        let logged = self.last.get(&id);
        if let Some(last) = known.last
            && logged.map_or(last >= self.from, |logged| logged.batch.last != last)
        {
            let says = format!("takes {last} for the last offset of producer {id}, unlike its log");
            return Some((says, logged.map(|logged| logged.event)));
        }
        let first = known.open_from?;
        let marker = self.markers.get(&id).filter(|marker| marker.batch.base >= first);
        (marker.is_some() || first >= self.end).then(|| {
            let says =
                format!("has a transaction of producer {id} open from {first}, unlike its log");
            (says, marker.map(|marker| marker.event))
        })
    }

    fn forgotten_transaction(&self, known: &[KnownProducer]) -> Option<Difference> {
        self.open.iter().find_map(|(id, first)| {
            let base = first.batch.base;
            let open_from = known.iter().find(|it| it.id == *id).and_then(|it| it.open_from);
            open_from.is_none_or(|open_from| open_from > base).then(|| {
                let says = format!("forgot the open transaction of producer {id} from {base}");
                (says, Some(first.event))
            })
        })
    }

    fn other_aborts(&self, listed: &[Offset]) -> Option<Difference> {
        if let Some(at) =
            listed.iter().find(|at| **at >= self.from && !self.aborts.contains_key(at))
        {
            return Some((format!("lists an abort at {at}, where its log has none"), None));
        }
        let mut unlisted = self.aborts.iter().filter(|(at, _)| !listed.contains(at));
        let (at, (marker, _)) = unlisted.find(|(_, (_, has_records))| *has_records)?;
        Some((format!("does not list the abort at {at}"), Some(*marker)))
    }
}
