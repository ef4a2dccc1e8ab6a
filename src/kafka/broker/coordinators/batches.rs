//! Encodes a coordinator's records into batches, and replays them from its partition.

use retrial_coordinator::{Content, Coordinator, Now, records::Record};
use retrial_protocol::batch::{Batch, EndTransactionMarker};

use crate::{partition::partition::Partition, prelude::*};

/// The size limit of a batch of coordinator records, in bytes. The topic's own limit applies too.
const BATCH_LIMIT: usize = 1 << 20;

pub(crate) fn encode(content: &Content, compression: Compression, now: Timestamp) -> Bytes {
    match content {
        Content::Records(records) => build(records, compression, now, &BatchOptions::default()),
        Content::OfTransaction(producer, records) => {
            let options = BatchOptions {
                producer_id: producer.id,
                producer_epoch: producer.epoch,
                base_sequence: Sequence(0),
                transactional: true,
                ..BatchOptions::default()
            };
            build(records, compression, now, &options)
        }
        Content::EndOfTransaction(producer, marker) => marker.to_batch(*producer, now),
    }
}

fn build(
    records: &[Record],
    compression: Compression,
    now: Timestamp,
    options: &BatchOptions,
) -> Bytes {
    let mut batch = BatchBuilder::new(compression, BATCH_LIMIT);
    for record in records {
        batch.append(now, Some(&record.key), record.value.as_deref(), &[]);
    }
    batch.build(options)
}

/// Replays the partition's whole log into the coordinator, including records above the high watermark.
pub(crate) fn replay(
    partition: &Partition,
    load_buffer_bytes: usize,
    now: Now,
    coordinator: &mut impl Coordinator,
) {
    let mut from = partition.log().start_offset();
    while let Some((records, next)) = read(partition, from, load_buffer_bytes) {
        for batch in Batches::new(records).flatten() {
            replay_batch(partition, &batch, from, now, coordinator);
        }
        from = next;
    }
}

fn replay_batch(
    partition: &Partition,
    batch: &Batch,
    from: Offset,
    now: Now,
    coordinator: &mut impl Coordinator,
) {
    let header = &batch.header;
    let attributes = batch.header.attributes;
    let producer = ProducerIdAndEpoch { id: header.producer_id, epoch: header.producer_epoch };
    if attributes.is_control() {
        if let Ok(Some(marker)) = EndTransactionMarker::read(batch) {
            coordinator.replay_marker(now, producer, marker.result);
        }
        return;
    }
    let producer = attributes.is_transactional().then_some(producer);
    for record in batch.records().into_iter().flatten().flatten() {
        let Some(key) = record.key.filter(|_| record.offset >= from) else { continue };
        if let Err(error) = coordinator.replay(now, producer, key, record.value) {
            tracing::warn!(partition = %partition.id, %error, "skipped an unreadable coordinator record");
        }
    }
}

fn read(partition: &Partition, from: Offset, max_bytes: usize) -> Option<(Bytes, Offset)> {
    let log = partition.log();
    let read = log.read(from, max_bytes, log.end_offset(), MinOneMessage::Yes).ok()?;
    reached!(
        !read.records.is_empty() && read.next_offset > log.high_watermark(),
        "coordinator: loads records above the high watermark"
    );
    (!read.records.is_empty()).then_some((read.records, read.next_offset))
}
