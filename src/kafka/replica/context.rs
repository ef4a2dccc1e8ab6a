//! The context of an input: the log, the brokers, the partition's registration.

use crate::prelude::*;

/// A view of the local log, which belongs to the shell.
pub trait LogView {
    /// Returns the first offset that clients may read.
    fn start_offset(&self) -> Offset;
    /// Returns the offset the next record gets.
    fn end_offset(&self) -> Offset;
    /// Returns the end of the committed records, as far as this replica knows.
    fn high_watermark(&self) -> Offset;
    /// Returns the last epoch in the log's epoch history.
    fn latest_epoch(&self) -> Option<LeaderEpoch>;
    /// Returns the largest epoch up to `epoch` and where it ended, as `LeaderEpochFileCache.endOffsetFor`.
    fn end_offset_for_epoch(&self, epoch: LeaderEpoch) -> Option<(LeaderEpoch, Offset)>;
    /// Returns the topic's `min.insync.replicas`.
    fn min_insync_replicas(&self) -> usize;
    /// Returns the offset up to which a leader's own log counts as replicated: its end, or less if records wait for a
    /// sync.
    fn acknowledged_end(&self) -> Offset {
        self.end_offset()
    }
}

/// Detects whether a fetcher's log diverges from this one. If so, returns the largest epoch they may share and its end
/// offset in this log. The fetcher has all records before `offset`, the last of them from `last_epoch`.
pub(super) fn diverging(
    log: &dyn LogView,
    last_epoch: Option<LeaderEpoch>,
    offset: Offset,
) -> Result<Option<(LeaderEpoch, Offset)>, ResponseError> {
    let Some(last_epoch) = last_epoch else { return Ok(None) };
    let (epoch, end) =
        log.end_offset_for_epoch(last_epoch).ok_or(ResponseError::OffsetOutOfRange)?;
    // Deleted records cannot be compared.
    if offset < log.start_offset() {
        return Err(ResponseError::OffsetOutOfRange);
    }
    reached!(epoch < last_epoch && offset <= end, "leader: finds a divergence by the epoch alone");
    Ok((epoch < last_epoch || end < offset).then_some((epoch, end)))
}

/// A broker's state in the current metadata.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct KnownBroker {
    pub epoch: BrokerEpoch,
    pub status: BrokerStatus,
}

/// The state of a broker in the metadata. Only an active one may join an ISR.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub enum BrokerStatus {
    Active,
    Fenced,
    InControlledShutdown,
}

/// The brokers in this broker's copy of the metadata.
pub trait Brokers {
    /// Returns a broker's state; `None` if it is not registered.
    fn broker(&self, id: BrokerId) -> Option<KnownBroker>;
    /// True if the broker's `broker.rack` is `rack`.
    fn is_in_rack(&self, id: BrokerId, rack: &str) -> bool;
    /// Returns the epoch that this broker got with its registration.
    fn own_epoch(&self) -> BrokerEpoch;
}

/// The context of an input. It must be current: the shell has performed the effects of all earlier calls.
#[derive(Clone, Copy)]
#[allow(missing_docs)]
pub struct ReplicaContext<'a> {
    pub now: Instant,
    pub log: &'a dyn LogView,
    pub brokers: &'a dyn Brokers,
}

/// The part of the partition's registration that concerns a replica. Only the controller uses the eligible leader
/// replicas (KIP-966).
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct PartitionMetadata {
    pub leader: Option<BrokerId>,
    pub leader_epoch: LeaderEpoch,
    pub partition_epoch: PartitionEpoch,
    /// In the order of assignment.
    pub replicas: Vec<BrokerId>,
    pub isr: SortedSet<BrokerId>,
    pub adding: Vec<BrokerId>,
    pub removing: Vec<BrokerId>,
}
