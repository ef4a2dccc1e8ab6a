//! Deterministic simulation testing for Kafka, from `cargo test`.
//!
//! A [`Sim`] describes a cluster, its clients and their faults. [`Sim::check`] runs it with many seeds, each in a
//! single-threaded simulator with a virtual clock, network and disk. A client is Retrial's own, your async function with a
//! [`Member`] or a [`Producer`], or with the feature `programs` your real service, as a `Program`.
//!
//! ```
//! use retrial::{Fault, Guarantee, Member, Sim};
//! use std::time::Duration;
//!
//! async fn billing(mut member: Member) -> retrial::Result {
//!     loop {
//!         for record in member.poll().await? {
//!             member.sleep(Duration::from_millis(20)).await;
//!             member.processed(&record);
//!         }
//!         member.commit().await?;
//!     }
//! }
//!
//! Sim::new(3)
//!     .topic("orders", 3)
//!     .producer("shop", "orders", 30)
//!     .group("billing", "orders", 2)
//!     .config("billing", "auto.offset.reset", "earliest")
//!     .config("billing", "enable.auto.commit", false)
//!     .member_code("billing", billing)
//!     .chaos([Fault::Crash, Fault::NetworkPartition])
//!     .expect(Guarantee::ProcessedAtLeastOnce, "billing")
//!     .check(0..5);
//! ```
//!
//! A failure is shrunk, and the panic has its evidence and the command that repeats it. Its seed and its faults are added
//! to `retrial-regressions/TEST.txt` in your package, and run first from then on. Commit that file.
//!
//! | variable | effect |
//! |---|---|
//! | `RETRIAL_SEED=17` | runs only this seed |
//! | `RETRIAL_SEEDS=0..5000` | runs these seeds instead |
//! | `RETRIAL_LOG=my_crate=debug` | prints `tracing` events, each with its virtual time and node |
//!
//! Your project needs `--cfg madsim` and an optimised profile; `docs/first-test.md` has the lines to add.

mod library;

pub use library::{Effect, Run, Sim, Stats, campaigns, check_campaign, check_strategy, seeds};
#[cfg(feature = "programs")]
pub use library::{Program, processed};
/// The events of a trial, for [`Run::events`]. They may change in any release.
pub use retrial_history as history;
pub use retrial_plan::{ChaosFault as Fault, ClientLibrary as Client, Guarantee};
pub use retrial_search::Summary;
pub use retrial_trial::user::{
    Ack, Error, Listener, Member, Message, Node, Producer, Receipt, Record, Result, Sender, Store,
    TopicPartition, Transaction,
};
pub use retrial_verdicts::Verdict;
