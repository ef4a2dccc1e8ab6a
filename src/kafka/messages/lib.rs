//! Bounded decoding of Kafka messages, and the codecs of rarely used ones.
//!
//! The codecs of `kafka-protocol` are generic, so they are compiled in the crate that uses them, and optimising them is
//! slow. Most messages are too rare to affect a trial's speed, so their codecs are instantiated here, in a crate that
//! is built without optimisation (see the workspace's `Cargo.toml`). Those of frequent messages are in
//! `retrial-protocol`.
//!
//! # Modules
//!
//! | module | contents |
//! |---|---|
//! | `guarded` | [`decode`], which bounds the allocations that an untrusted message can cause |
//! | `rare` | the list of rare messages, and their [`Rare`] codecs |

mod guarded;
mod rare;

pub use guarded::decode;
pub use rare::{Rare, encode};
