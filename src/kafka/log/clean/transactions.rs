//! Tracks transactions during a cleaning: which batches are aborted, and which markers are still needed (Kafka's
//! `CleanedTransactionMetadata`).

use std::collections::BTreeSet;

use crate::{prelude::*, transaction_index::AbortedTransaction};

/// The role of a batch in its transaction.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Role {
    /// Committed or non-transactional records.
    Records,
    /// Records of an aborted transaction.
    Aborted,
    /// A marker whose transaction still had a batch, or another control batch.
    NeededMarker,
    /// A marker whose transaction has no batches left.
    ObsoleteMarker,
}

pub(super) struct CleanedTransactions {
    /// By producer and offset of the marker.
    aborted: BTreeMap<(ProducerId, Offset), AbortedTransaction>,
    /// Producers for which a batch was seen after their last marker.
    ongoing: BTreeSet<ProducerId>,
}

impl CleanedTransactions {
    pub(super) fn new(aborted: Vec<AbortedTransaction>) -> Self {
        let by_marker = aborted
            .into_iter()
            .map(|aborted| ((aborted.producer_id, aborted.last_offset), aborted));
        CleanedTransactions { aborted: by_marker.collect(), ongoing: BTreeSet::new() }
    }

    pub(super) fn is_aborted(&self, batch: &BatchHeader) -> bool {
        let ends_next = self.aborted.range((batch.producer_id, batch.last_offset())..).next();
        batch.attributes.is_transactional()
            && ends_next.is_some_and(|((producer, _), aborted)| {
                *producer == batch.producer_id && aborted.first_offset <= batch.base_offset
            })
    }

    /// Processes the next batch in offset order, and returns its role.
    pub(super) fn on_batch(
        &mut self,
        batch: &BatchHeader,
        marker: Option<EndTransactionMarker>,
    ) -> Role {
        let producer = batch.producer_id;
        if marker.is_some() {
            return if self.ongoing.remove(&producer) {
                Role::NeededMarker
            } else {
                Role::ObsoleteMarker
            };
        }
        if batch.attributes.is_control() {
            // An empty control batch is a marker whose record an earlier cleaning removed.
            let is_empty = batch.record_count == 0;
            return if is_empty { Role::ObsoleteMarker } else { Role::NeededMarker };
        }
        if batch.attributes.is_transactional() {
            self.ongoing.insert(producer);
        }
        if self.is_aborted(batch) { Role::Aborted } else { Role::Records }
    }

    /// Returns the aborted transaction that this marker ends.
    pub(super) fn aborted_by(&self, marker: &BatchHeader) -> Option<AbortedTransaction> {
        self.aborted.get(&(marker.producer_id, marker.base_offset)).copied()
    }
}
