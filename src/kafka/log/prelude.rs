//! Imports shared by most modules of this crate.

pub(crate) use std::{collections::BTreeMap, io, sync::Arc, time::Duration};

pub(crate) use bytes::Bytes;
pub(crate) use retrial_config::{CleanupPolicy, TopicConfig};
pub(crate) use retrial_env::{Disk, File, OpenMode, WallTime};
pub(crate) use retrial_protocol::batch::{Batch, BatchError, BatchHeader, EndTransactionMarker};
pub(crate) use retrial_types::{
    LeaderEpoch, Offset, ProducerEpoch, ProducerId, ProducerIdAndEpoch, Sequence, SortedMap,
    Timestamp, reached,
};
