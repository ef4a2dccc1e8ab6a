//! The components of a Kafka node: the async runtime around the sans-io state machines of the other `kafka` crates.
//!
//! `retrial-broker-node` wires them together. All I/O goes through `retrial-env`, so the same code runs in the simulator and on
//! real sockets and files. There is one task per connection and a fixed number of others, never one per partition,
//! request or group. A request goes from `server` to its handler, and from there to a partition, a coordinator
//! or the quorum. Responses are sent in request order.
//!
//! # Modules
//!
//! | module | contents |
//! |---|---|
//! | `config`, `current_config`, `current_tls` | static configuration, dynamic configuration, TLS certificates |
//! | `context` | the clock, disk, configuration and metadata that most components share |
//! | `runtime` | tasks, timers, waiters, the disk queue and shutdown; independent of Kafka |
//! | `server` | listeners, connections, SASL authentication and request dispatch |
//! | `security` | listener security and authorization |
//! | `quotas` | client and replication quotas |
//! | `api` | what all handlers share, and those of Produce and Fetch |
//! | `fetch_sessions` | incremental fetch sessions (KIP-227) and delayed fetches |
//! | `partition` | one replica: its log, its replication state and its waiting requests |
//! | `replication` | replica fetchers, ISR changes, creation and deletion of replicas |
//! | `storage` | the log directory: recovery, checkpoints, retention and compaction |
//! | `metadata`, `publisher` | the metadata log and image, and applying changes to the components |
//! | `quorum` | this node's Raft replica, and the active controller |
//! | `controller` | registration, heartbeats and forwarding to the active controller |
//! | `coordinators` | the runtime shared by all coordinators |
//! | `groups`, `transactions`, `share` | consumer groups, transactions and share groups (KIP-932) |
//! | `peer` | a connection to another node |
//! | `ids` | random UUIDs |
//! | `events` | observing a node from outside |
//!
//! # A request
//!
//! 1. `server` reads a frame, checks its version, and looks the API up in the table of `retrial-broker-node`.
//! 2. The API's file handles it. Produce appends to a `partition`, which owns a log.
//! 3. The append wakes delayed fetches: `fetch_sessions/fetch_read.rs` waits for enough data, and `partition/read.rs` reads it.

#![allow(missing_docs, reason = "the modules are public only for `retrial-broker-node`")]

pub mod api;
pub mod config;
pub mod context;
pub mod controller;
pub mod coordinators;
pub mod current_config;
pub mod current_tls;
pub mod events;
pub mod fetch_sessions;
pub mod groups;
pub mod ids;
pub mod metadata;
pub mod partition;
pub mod peer;
pub mod prelude;
pub mod publisher;
pub mod quorum;
pub mod quotas;
pub mod replication;
pub mod runtime;
pub mod security;
pub mod server;
pub mod share;
pub mod storage;
pub mod transactions;

pub use config::{BrokerEndpoint, InitialTopic, NodeConfig};
pub use events::Observer;
pub use metadata::{snapshot_file::decode as decode_snapshot, store::Loaded};
pub use retrial_types::events::Event;
pub use security::config::{Sasl, Security, SecurityProtocol, Tls, TlsFactory};
pub use storage::meta_properties::{claim_directory, cluster_of, new_cluster_id};
