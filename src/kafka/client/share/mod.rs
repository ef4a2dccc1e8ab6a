//! The consumer of a share group (KIP-932, `KafkaShareConsumer`).
//!
//! [`ShareConsumer`] and one background task share a `Core` under a lock. The task sends the heartbeats (`membership`).
//! It fetches only while the application waits in `poll()`, because a record's acquisition lock starts at the fetch. It
//! sends each acknowledgement to the leader that delivered the record (`session`).

mod api;
mod core;
mod membership;
mod session;

pub use api::ShareConsumer;
