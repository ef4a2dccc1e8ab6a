//! Transactions of one partition that hold back the last stable offset, and the markers that end them.

use retrial_types::SortedSet;

use crate::prelude::*;

/// Reads the marker in the batch at the start of `bytes`; `None` if it has none.
pub(super) fn marker_in(
    header: &BatchHeader,
    bytes: &[u8],
) -> Result<Option<EndTransactionMarker>, BatchError> {
    if !may_have_marker(header) {
        return Ok(None);
    }
    let bytes = Bytes::copy_from_slice(&bytes[..header.size()]);
    EndTransactionMarker::read(&Batch { header: *header, bytes })
}

pub(super) fn may_have_marker(header: &BatchHeader) -> bool {
    header.attributes.is_control() && header.has_producer_id()
}

/// `ongoingTxns` and `unreplicatedTxns` of `ProducerStateManager`, by their first offsets.
#[derive(Debug, Default)]
pub(super) struct Transactions {
    open: SortedSet<Offset>,
    /// Marker offsets of completed transactions that are not yet below the high watermark, so a new leader may lack
    /// them. As in Kafka, a restart or truncation drops the entries older than the last snapshot.
    unreplicated: SortedMap<Offset, Offset>,
}

impl Transactions {
    pub(crate) fn begin(&mut self, first: Offset) {
        self.open.insert(first);
    }

    /// Ends a transaction with the marker at `marker`. Returns the offset before which all transactions have ended.
    pub(crate) fn end(&mut self, first: Offset, marker: Offset) -> Offset {
        reached!(
            self.open.first() != Some(&first),
            "log: ends a transaction while an older one is open"
        );
        self.open.remove(&first);
        self.unreplicated.insert(first, marker);
        self.open.first().copied().unwrap_or(marker + 1)
    }

    /// Forgets an open transaction, along with its producer.
    pub(crate) fn forget(&mut self, first: Offset) {
        self.open.remove(&first);
    }

    pub(crate) fn on_high_watermark_updated(&mut self, high_watermark: Offset) {
        if !self.unreplicated.is_empty() {
            self.unreplicated.retain(|_, marker| *marker >= high_watermark);
        }
    }

    /// Returns the first offset whose transaction has no replicated marker.
    pub(crate) fn first_unstable_offset(&self) -> Option<Offset> {
        let unreplicated = self.unreplicated.first_key_value().map(|(first, _)| first);
        self.open.first().into_iter().chain(unreplicated).min().copied()
    }
}
