//! What a setting belongs to.

use std::fmt;

/// The kind of resource or client that a setting configures.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
#[allow(missing_docs)]
pub enum Side {
    Broker,
    Topic,
    Producer,
    Consumer,
    Group,
}

impl fmt::Display for Side {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Side::Broker => "broker",
            Side::Topic => "topic",
            Side::Producer => "producer",
            Side::Consumer => "consumer",
            Side::Group => "group",
        })
    }
}
