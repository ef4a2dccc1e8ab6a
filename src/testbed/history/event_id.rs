//! The id by which events refer to each other.

use std::fmt;

use serde::{Deserialize, Serialize};

/// Position in the history; shown as `e212`.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize, Deserialize,
)]
#[serde(transparent)]
pub struct EventId(pub u32);

/// An id after that of every event.
pub const END: EventId = EventId(u32::MAX);

impl fmt::Display for EventId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "e{}", self.0)
    }
}
