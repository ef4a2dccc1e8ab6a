//! A program's serial runs as its specification, after Line-Up (Burckhardt et al., PLDI 2010).
//!
//! One member gets one record at a time, without faults. A second run differs in all that must not matter: the seed, the
//! clock, the member, the pace, and the order across keys. What both runs agree on is owed. A field on which they disagree
//! is masked, and a destination on which they disagree is not judged.

mod destination;
mod group;
mod run;

pub(crate) use destination::{Destination, Entry, Part};
pub use group::Baseline;
pub(crate) use run::Class;
pub use run::SerialRun;
