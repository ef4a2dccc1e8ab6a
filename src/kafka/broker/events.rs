//! Gives observers the events of the broker.

use retrial_events::KnownProducer;
use retrial_log::Log;
use retrial_protocol::batch::starts_with_partial;

use crate::prelude::*;

/// Receives the events in the order in which they happen. The broker waits for it, so it must return soon and must not
/// call the broker.
pub trait Observer: Send + Sync {
    /// Takes an event at the moment at which it happens.
    fn observe(&self, event: Event);

    /// Receives the decisions in the record of committed metadata at this offset. Every broker reads every record.
    fn observe_metadata(&self, _offset: Offset, decisions: Vec<Event>) {
        decisions.into_iter().for_each(|event| self.observe(event));
    }
}

/// Returns the appends of the complete batches of fetched records.
pub(crate) fn replicated(records: &[u8]) -> impl Iterator<Item = LogChange> {
    let mut rest = records;
    std::iter::from_fn(move || {
        if starts_with_partial(rest) {
            return None;
        }
        let header = BatchHeader::parse(rest).ok()?;
        rest = rest.get(header.size()..)?;
        Some(LogChange::Replicated {
            base_offset: header.base_offset,
            records: count(header.base_offset, header.last_offset()),
            epoch: header.leader_epoch.0,
            checksum: header.crc,
        })
    })
}

/// Returns what the log knows of its producers, after it has built that state again.
pub(crate) fn producers_rebuilt(log: &Log) -> LogChange {
    let producers = log.active_producers().map(|producer| KnownProducer {
        id: producer.id.0,
        last: producer.last_offset,
        open_from: producer.transaction_start,
    });
    LogChange::ProducersRebuilt {
        start: log.start_offset(),
        producers: producers.collect(),
        aborted: log.abort_markers().collect(),
    }
}

/// Returns the number of records of a batch.
pub(crate) fn count(first: Offset, last: Offset) -> u32 {
    u32::try_from(last - first + 1).unwrap_or(u32::MAX)
}
