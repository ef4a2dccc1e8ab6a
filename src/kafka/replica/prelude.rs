//! Imports shared by most modules of this crate.

pub(crate) use std::time::Duration;

pub(crate) use retrial_env::Instant;
pub(crate) use retrial_protocol::ResponseError;
pub(crate) use retrial_types::{
    BrokerEpoch, BrokerId, LeaderEpoch, Offset, PartitionEpoch, SortedSet, reached,
};
