//! Decides which records of one batch are kept.

use retrial_protocol::batch::{Record, retain, retain_none};

use super::{offset_map::OffsetMap, transactions::Role};
use crate::{prelude::*, producers::LastRecord};

/// The retention rules of one cleaning.
pub(super) struct Filter<'a> {
    pub map: &'a OffsetMap,
    /// The last record of each producer whose state is kept.
    pub producers: &'a BTreeMap<ProducerId, LastRecord>,
    pub now: Timestamp,
    /// `delete.retention.ms`
    pub delete_retention_ms: i64,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum FilteredBatch {
    Nothing,
    Unchanged,
    Changed(Bytes),
}

impl Filter<'_> {
    /// Filters one batch. `keep_offsets` keeps the batch even without records.
    pub(super) fn apply(
        &self,
        batch: &Batch,
        role: Role,
        keep_offsets: bool,
    ) -> Result<FilteredBatch, BatchError> {
        let header = &batch.header;
        let is_past = self.is_past_horizon(header);
        // The log must keep the producer's last sequence and epoch.
        let keep_empty = keep_offsets || self.has_last_record(header);
        reached!(role == Role::Aborted, "cleaner: removes the records of an aborted transaction");
        reached!(
            role == Role::ObsoleteMarker && is_past,
            "cleaner: removes a marker after delete.retention.ms"
        );
        match role {
            Role::NeededMarker => return Ok(FilteredBatch::Unchanged),
            Role::ObsoleteMarker if header.record_count > 0 && !is_past => {
                return self.with_horizon(batch);
            }
            Role::Aborted | Role::ObsoleteMarker => return Ok(without_records(batch, keep_empty)),
            Role::Records => {}
        }
        let mut kept = Vec::new();
        let mut tombstones = false;
        let mut count = 0;
        for record in batch.records()? {
            let record = record?;
            count += 1;
            if self.should_retain(header, &record) {
                tombstones |= record.value.is_none();
                kept.push(record);
            }
        }
        if kept.is_empty() {
            return Ok(without_records(batch, keep_empty));
        }
        let new_horizon =
            (tombstones && header.delete_horizon().is_none()).then(|| self.new_horizon());
        if kept.len() == count && new_horizon.is_none() {
            return Ok(FilteredBatch::Unchanged);
        }
        Ok(FilteredBatch::Changed(retain(header, &kept, new_horizon)?))
    }

    /// Retains a marker and sets its delete horizon, unless it has one.
    fn with_horizon(&self, batch: &Batch) -> Result<FilteredBatch, BatchError> {
        if batch.header.delete_horizon().is_some() {
            return Ok(FilteredBatch::Unchanged);
        }
        let records: Vec<_> = batch.records()?.collect::<Result<_, _>>()?;
        Ok(FilteredBatch::Changed(retain(&batch.header, &records, Some(self.new_horizon()))?))
    }

    fn new_horizon(&self) -> Timestamp {
        Timestamp(self.now.0.saturating_add(self.delete_retention_ms))
    }

    fn is_past_horizon(&self, header: &BatchHeader) -> bool {
        header.delete_horizon().is_some_and(|horizon| horizon <= self.now)
    }

    /// True if the batch carries its producer's last sequence, or is the last marker of a producer without records.
    fn has_last_record(&self, header: &BatchHeader) -> bool {
        match self.producers.get(&header.producer_id) {
            Some(LastRecord::At(offset)) => header.last_offset() == *offset,
            Some(LastRecord::Marker(epoch)) => {
                header.attributes.is_control() && header.producer_epoch == *epoch
            }
            None => false,
        }
    }

    /// True if the record is kept, as in `Cleaner.shouldRetainRecord`. A record without a key is removed.
    fn should_retain(&self, header: &BatchHeader, record: &Record) -> bool {
        if record.offset > self.map.latest() {
            return true;
        }
        let Some(key) = &record.key else { return false };
        reached!(
            record.value.is_none() && self.is_past_horizon(header),
            "cleaner: removes a tombstone after delete.retention.ms"
        );
        !self.map.supersedes(key, record.offset)
            && (record.value.is_some() || !self.is_past_horizon(header))
    }
}

fn without_records(batch: &Batch, keep: bool) -> FilteredBatch {
    if !keep {
        FilteredBatch::Nothing
    } else if batch.header.record_count == 0 {
        FilteredBatch::Unchanged
    } else {
        FilteredBatch::Changed(retain_none(&batch.header))
    }
}
