//! Proofs of who a client is, and decisions on what it may do. Sans-io: no sockets, no files, no clock.
//!
//! - `sasl`: the exchange of one connection, over `plain` and `scram`
//! - `jaas`: the users in `plain.sasl.jaas.config`
//! - `acl`, `acls`, `filter`: access control entries, all of them, and questions about them
//! - `authorizer`: the decisions of Kafka's `StandardAuthorizer`
//!
//! A trial has none of this: its clients are `User:ANONYMOUS` and may do everything.

mod acl;
mod acls;
mod authorizer;
mod error;
mod filter;
mod jaas;
mod plain;
mod principal;
mod sasl;
mod scram;
mod scram_exchange;
mod subnet;

pub use acl::{Acl, CLUSTER_NAME, Operation, PatternType, Permission, ResourceType};
pub use acls::Acls;
pub use authorizer::{Authorizer, Requester};
pub use error::SaslError;
pub use filter::{AclFilter, Choice, PatternChoice};
pub use plain::PlainUsers;
pub use principal::Principal;
pub use sasl::{Exchange, Mechanism};
pub use scram::{ScramCredential, ScramMechanism, random_bytes};
pub use subnet::Subnet;
