//! The interface between the generic coordinator runtime and each kind of coordinator.

use retrial_coordinator::{Coordinator, Effects, Now};

use crate::prelude::*;

/// A metadata update for a coordinator.
pub struct NewMetadata<'a> {
    pub image: &'a Arc<Image>,
    /// The offset after the last metadata record in `image`.
    pub end: Offset,
    /// True if topics were created.
    pub has_new_topics: bool,
}

/// What differs between group, transaction and share coordinators.
pub trait Kind: Send + Sync + Sized + 'static {
    type Coordinator: Coordinator;

    /// The internal topic that stores the state.
    const TOPIC: &'static str;
    /// The `acks` of the coordinator's appends; `All` enforces `min.insync.replicas`.
    const ACKS: RequiredAcks;
    /// True if the coordinator is reloaded when the leader epoch changes, even if this broker remains the leader.
    const RELOADS_ON_NEW_EPOCH: bool;

    /// Creates an empty coordinator, ready for replay.
    fn coordinator(&self) -> Self::Coordinator;

    fn compression(&self) -> Compression;

    /// Returns how many bytes to read at a time during replay.
    fn load_buffer_bytes(&self) -> usize;

    /// Executes an effect specific to this kind. `partition` is the coordinator's partition of the internal topic.
    fn perform(&self, partition: i32, task: <Self::Coordinator as Coordinator>::Task);

    /// Passes the cluster metadata to a coordinator, once after loading and then at every change.
    fn on_metadata(_: &mut Self::Coordinator, _: &NewMetadata<'_>) {}

    /// Notifies a coordinator of deleted partitions.
    fn on_partitions_deleted(
        coordinator: &mut Self::Coordinator,
        now: Now,
        deleted: &[TopicPartition],
        effects: &mut Effects<Self::Coordinator>,
    );
}
