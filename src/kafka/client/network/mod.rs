//! Requests and responses over connections to brokers, driven by one task per client.
//!
//! [`NetworkClient`] has the shape of Kafka's `NetworkClient`:
//! - each node has one connection;
//! - requests are pipelined, and responses arrive in order;
//! - a lost connection fails all requests in flight on it.
//!
//! It has no task of its own: reads happen when its owner polls it, and sends write immediately. [`Metadata`] is the
//! client's view of the cluster, and [`Cluster`] keeps it fresh.

mod channel;
mod cluster;
mod coordinator;
mod metadata;
mod multiplexer;
mod timer;
mod versions;

pub(crate) use channel::{Failure, FailureCause};
pub(crate) use cluster::{Cluster, ClusterConfig, Event};
pub(crate) use coordinator::{CoordinatorType, find_coordinator, read_coordinator};
pub(crate) use metadata::{
    AutoCreate, Metadata, MissingTopics, PartitionMetadata, WantedTopics, is_stale_metadata,
    wire_name,
};
pub(crate) use multiplexer::{ClientResponse, NetworkClient, NodeKey, Readiness};
pub(crate) use timer::LazyTimer;
pub(crate) use versions::{FinalizedFeatures, decode};
