//! Fetch sessions (KIP-227): a client names its partitions once, and from then on only what is new.
//!
//! The broker remembers for each session which partitions the client wants, and what it knows of them. A request adds,
//! changes and removes partitions, and the answer has only those with news. An epoch that counts the requests keeps
//! both sides in step. `session` is one client's memory. `cache` has all sessions and evicts them. Both are pure.
//! `fetch_read` reads the partitions that they name.
//!
//! A follower's session also remembers the partitions of which the follower knows everything (`IdlePartitions`). Requests skip
//! them until they change.
//!
//! Departures from Kafka: there is one cache instead of eight shards, and it has a limit in bytes as well as in slots,
//! because names of topics that do not exist are remembered too.

pub(crate) mod cache;
pub(crate) mod fetch_read;
pub(crate) mod session;
#[cfg(test)]
mod tests;
