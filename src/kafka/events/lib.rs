//! Names what happens in a cluster: the events of brokers, coordinators and clients, as plain data.
//!
//! Each family of events is about one subject. Events about one partition or one group are changes of it; the history
//! has its name beside them.

mod batch;
mod broker;
mod client;
mod event;
mod group;
mod log;
mod metadata;
mod node;
mod outcome;
mod reason;
mod replica;
mod share;
mod transaction;

pub use batch::{BatchAt, KnownProducer, TransactionPart};
pub use broker::BrokerEvent;
pub use client::{ClientEvent, CommitKind};
pub use event::Event;
pub use group::{GroupChange, LoadedOffsets, OffsetReach};
pub use log::LogChange;
pub use metadata::{ClusterEvent, ElectionKind, PartitionChange};
pub use node::{NodeName, name_of, names_of};
pub use outcome::{Failure, OUT_OF_RANGE, Outcome};
pub use reason::{DecisionReason, LeaveReason, PositionReason, RemovalReason};
pub use replica::ReplicaChange;
pub use share::{Settlement, SharedRecords};
pub use transaction::TransactionChange;
