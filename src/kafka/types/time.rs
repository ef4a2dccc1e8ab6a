//! Record timestamps.

use std::fmt;

use retrial_env::WallTime;
use serde::{Deserialize, Serialize};

/// A record's or batch's timestamp in milliseconds since the Unix epoch; -1 if there is none.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize, Deserialize,
)]
#[serde(transparent)]
pub struct Timestamp(pub i64);

impl Timestamp {
    /// Kafka's `NO_TIMESTAMP`.
    pub const NONE: Timestamp = Timestamp(-1);
}

impl From<WallTime> for Timestamp {
    fn from(wall: WallTime) -> Self {
        Timestamp(wall.0)
    }
}

impl fmt::Display for Timestamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}
