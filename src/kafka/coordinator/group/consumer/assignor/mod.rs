//! The server-side assignors, which distribute partitions among the members of a consumer group.

mod choice;
mod range;
mod spec;
mod spread;
mod uniform;

#[cfg(test)]
mod tests;

pub(crate) use choice::Assignor;
pub(super) use spec::{GroupSpec, Subscriber};
