//! Infers from a real client's Kafka traffic the events that a simulated client would record.
//!
//! A [`Wire`] belongs to one machine. It is fed the bytes of all of its connections, and returns events: sends,
//! acknowledgements, positions, polls, commits, assignments and transactions. Timelines, guarantees and causes
//! therefore work the same for a program in any language. A process may have several producers and groups, so each
//! event carries the name of its client.
//!
//! Some of a client's behaviour is not visible on the wire, and is approximated:
//! - A poll is reported when the records arrive. The application may get them later, in smaller batches.
//! - A send is reported when its batch is transmitted. Records that never leave the buffer are not seen.
//! - A KIP-848 member does not say why it leaves, so it counts as closed.
//! - Retries and position changes are inferred by fixed rules. Where those are inconclusive, an `Uncertain` event says
//!   so.
//! - Every commit counts as synchronous.
//!
//! | module | contents |
//! |---|---|
//! | `wire`, `frames`, `topics` | framing, matching responses to requests, and topic ids |
//! | `producers`, `readers` | distinguish the producers and the consumer groups of one process |
//! | `producing`, `sends` | Produce requests; whether a record is new, a retry or a resend |
//! | `transactions` | the transaction APIs |
//! | `consuming`, `cursor` | Fetch requests; why a consumer's position moves |
//! | `offsets` | offset commits and lookups |
//! | `membership`, `reconciling` | the classic group protocol, and that of KIP-848 |
//! | `identity`, `written` | record ids and client settings, shared by all programs of a trial |
//! | `seen` | the keys and values of records, for attributing effects |

mod consuming;
mod cursor;
mod frames;
mod identity;
mod membership;
mod offsets;
mod producers;
mod producing;
mod readers;
mod reconciling;
mod seen;
mod sends;
#[cfg(test)]
mod tests;
mod topics;
mod transactions;
mod wire;
mod written;

pub use frames::Frames;
pub use identity::Stored;
pub use seen::{Payload, Seen};
pub use wire::Wire;
pub use written::{CreatedTopic, LastFetch, Written};
