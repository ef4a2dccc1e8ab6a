//! The identity of a replica, and the end of a log.

use std::fmt;

use crate::prelude::*;

/// A replica of the metadata log: a node and the directory that holds its log (KIP-853).
///
/// A node whose disk was wiped is another replica, and does not have the old one's votes.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct ReplicaKey {
    /// `node.id`
    pub id: BrokerId,
    /// Nil if unknown, as in `controller.quorum.voters`.
    pub directory: Uuid,
}

impl ReplicaKey {
    /// `directory` distinguishes replicas with the same id on different disks (KIP-853).
    pub const fn new(id: BrokerId, directory: Uuid) -> Self {
        ReplicaKey { id, directory }
    }

    /// True if `other` can be this replica; a key without a directory matches any directory.
    pub fn matches(self, other: ReplicaKey) -> bool {
        self.id == other.id && (self.directory.is_nil() || self.directory == other.directory)
    }
}

impl fmt::Display for ReplicaKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.directory.is_nil() {
            write!(f, "{}", self.id)
        } else {
            write!(f, "{}@{}", self.id, self.directory)
        }
    }
}

/// The end of a log or a snapshot. Ordered by epoch first, then by offset.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
#[allow(missing_docs)]
pub struct OffsetAndEpoch {
    pub epoch: LeaderEpoch,
    /// Offset of the next record.
    pub offset: Offset,
}

impl OffsetAndEpoch {
    /// `epoch` is that of the last record before `offset`.
    pub const fn new(offset: Offset, epoch: LeaderEpoch) -> Self {
        OffsetAndEpoch { epoch, offset }
    }
}

impl fmt::Display for OffsetAndEpoch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@e{}", self.offset, self.epoch)
    }
}
