//! The differences between the coordinators of groups and those of transactions.

use retrial_coordinator::{Coordinator, Effects, Now};

use crate::prelude::*;

/// The cluster's metadata from now on.
pub struct NewMetadata<'a> {
    pub image: &'a Arc<Image>,
    /// The offset after its last record.
    pub end: Offset,
    /// True if topics were created.
    pub has_new_topics: bool,
}

/// The differences between the coordinators of groups, transactions and share groups.
pub trait Kind: Send + Sync + Sized + 'static {
    type Coordinator: Coordinator;

    /// The internal topic that keeps the state.
    const TOPIC: &'static str;
    /// The replicas that must be in sync for an append.
    const ACKS: RequiredAcks;
    /// True if a coordinator is loaded again when its broker leads the partition in a new epoch.
    const ENDS_WITH_EPOCH: bool;

    /// Returns a coordinator that has not read its partition yet.
    fn coordinator(&self) -> Self::Coordinator;

    fn compression(&self) -> Compression;

    /// Returns how many bytes of a partition are read at once.
    fn load_buffer_bytes(&self) -> usize;

    /// Does what only this kind of coordinator asks for. `partition` is the coordinator's own.
    fn perform(&self, partition: i32, task: <Self::Coordinator as Coordinator>::Task);

    /// Tells a coordinator the cluster's metadata, before it begins and at each change.
    fn metadata_changed(_: &mut Self::Coordinator, _: &NewMetadata<'_>) {}

    /// Tells a coordinator which partitions were deleted.
    fn partitions_deleted(
        coordinator: &mut Self::Coordinator,
        now: Now,
        deleted: &[TopicPartition],
        effects: &mut Effects<Self::Coordinator>,
    );
}
