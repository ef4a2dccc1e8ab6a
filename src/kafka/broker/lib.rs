//! A Kafka node, acting as broker, KRaft controller or both: the async runtime around the sans-io state machines of the
//! other `kafka` crates.
//!
//! [`Node`] is the entry point. It does all I/O through `retrial-env`, so the same code runs in the simulator and on
//! real sockets and files. There is one task per connection and a fixed number of others, never one per partition,
//! request or group. A request goes from `server` to its handler in `api`, and from there to a partition, a coordinator
//! or the quorum. Responses are sent in request order.
//!
//! # Modules
//!
//! | module | contents |
//! |---|---|
//! | `node` | builds, wires, starts and stops all components |
//! | `config`, `current_config`, `current_tls` | static configuration, dynamic configuration, TLS certificates |
//! | `context` | the clock, disk, configuration and metadata that most components share |
//! | `runtime` | tasks, timers, waiters, the disk queue and shutdown; independent of Kafka |
//! | `server` | listeners, connections, SASL authentication and request dispatch |
//! | `security` | listener security and authorization |
//! | `quotas` | client and replication quotas |
//! | `api` | one handler per Kafka API, and the table of served versions |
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
//! | `events`, `readiness`, `inspect` | observing a node from outside: events, start-up progress, test access |

mod api;
mod config;
mod context;
mod controller;
mod coordinators;
mod current_config;
mod current_tls;
mod events;
mod fetch_sessions;
mod groups;
mod ids;
mod inspect;
mod metadata;
mod node;
mod partition;
mod peer;
mod prelude;
mod publisher;
mod quorum;
mod quotas;
mod readiness;
mod replication;
mod runtime;
mod security;
mod server;
mod share;
mod storage;
mod transactions;

pub use api::table::{Listener, SERVED, find as find_api};
pub use config::{BrokerEndpoint, InitialTopic, NodeConfig};
pub use events::Observer;
pub use inspect::Inspector;
pub use metadata::{snapshot_file::decode as decode_snapshot, store::Loaded};
pub use node::Node;
pub use readiness::Readiness;
pub use retrial_events::Event;
pub use security::config::{Sasl, Security, SecurityProtocol, Tls, TlsFactory};
pub use storage::meta_properties::{claim_directory, cluster_of, new_cluster_id};
