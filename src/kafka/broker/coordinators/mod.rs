//! The runtime shared by all kinds of coordinators: loading, ordered appends, deadlines and resignation.

pub(crate) mod batches;
pub(crate) mod kind;
pub(crate) mod shard;
pub(crate) mod shards;
