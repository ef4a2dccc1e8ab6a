//! Reads what a real client says to brokers, and tells it as the events that a simulated client would record.
//!
//! A [`Wire`] belongs to one machine. It gets the bytes of all of its connections, and returns events: sends and
//! acknowledgements, positions, polls, commits, assignments, transactions. So stories, guarantees and causes are the same
//! for a program in any language. A process may have several producers (`producers.rs`) and groups (`readers.rs`), so each
//! event comes with the name of its client.
//!
//! Some of a client's life is not on the wire, and is told as well as it can be known:
//! - A poll is told when the records arrive. The program may get them later, in smaller batches.
//! - A send is told when its batch leaves. Records that never left a buffer are not known.
//! - A member of KIP-848 does not say why it leaves; it counts as closed.
//! - Whether a record is sent again (`sends.rs`) and why a consumer moves (`cursor.rs`) is inferred by fixed rules. Where these
//!   do not decide, an `Uncertain` event says so.
//! - A commit's kind is not known; it counts as one that the program waited for.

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
pub use seen::{Content, Seen};
pub use wire::Wire;
pub use written::Written;
