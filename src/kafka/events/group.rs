//! Changes of a consumer group, as its coordinator decides them.

use std::sync::Arc;

use retrial_types::{Offset, TopicPartition, TransactionResult};
use serde::Serialize;

use super::{PositionReason, RemovalReason, Settlement, SharedRecords};

/// Everything below `offset` of a partition, as a commit or a position covers it.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[allow(missing_docs)]
pub struct OffsetReach {
    pub partition: TopicPartition,
    pub offset: Offset,
}

impl From<(TopicPartition, Offset)> for OffsetReach {
    fn from((partition, offset): (TopicPartition, Offset)) -> Self {
        OffsetReach { partition, offset }
    }
}

/// The offsets of a group that a coordinator has read from its log.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct LoadedOffsets {
    /// The offsets that are in force.
    pub committed: Vec<OffsetReach>,
    /// The ids of the producers that have offsets in an open transaction.
    pub open: Vec<i64>,
}

/// `member` is a member's id in the group, and `client` the machine from which it joined.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(tag = "event", rename_all = "kebab-case")]
#[allow(missing_docs)]
pub enum GroupChange {
    /// A static member that comes back joins under another id; the old id is fenced.
    MemberJoined {
        member: Arc<str>,
        client: Arc<str>,
    },
    MemberLeft {
        member: Arc<str>,
        client: Arc<str>,
        reason: RemovalReason,
    },
    RebalanceStarted {
        reason: Arc<str>,
    },
    /// The generation's assignment is decided and durable. Members and owners are clients; the owners are known only for
    /// protocol type `consumer`. With KIP-848 the generation is the group's epoch, which all members have reached.
    Generation {
        generation: i32,
        members: Vec<Arc<str>>,
        owners: Vec<(TopicPartition, Arc<str>)>,
    },
    /// A coordinator read the group from its log. The rebalance that an earlier coordinator had begun is forgotten.
    Loaded {
        generation: i32,
        members: Vec<Arc<str>>,
        /// Apache Kafka does not show them.
        offsets: Option<Box<LoadedOffsets>>,
    },
    /// The coordinator accepted a commit.
    OffsetsCommitted {
        client: Arc<str>,
        offsets: Vec<OffsetReach>,
    },
    /// The coordinator accepted offsets of an open transaction. They come into force if it is committed.
    OffsetsPending {
        producer_id: i64,
        client: Arc<str>,
        offsets: Vec<OffsetReach>,
    },
    /// The coordinator deleted committed offsets: the group had no members for too long, or the topic was deleted.
    OffsetsRemoved {
        partitions: Vec<TopicPartition>,
    },
    CommitRejected {
        client: Arc<str>,
        error: Arc<str>,
    },
    /// All members have joined the generation, by their ids. Their assignment is not decided yet.
    GenerationFormed {
        generation: i32,
        members: Vec<Arc<str>>,
    },
    /// A transaction ended, and its offsets are committed or dropped. Those that a later commit has replaced are left
    /// out.
    TransactionEnded {
        producer_id: i64,
        result: TransactionResult,
        offsets: Vec<OffsetReach>,
    },
    /// A group of KIP-848 made a durable step towards the assignment of its epoch. Members and owners are clients.
    Reconciling {
        epoch: i32,
        members: Vec<Arc<str>>,
        owners: Vec<(TopicPartition, Arc<str>)>,
        /// The partitions that members must give up, and still have.
        revoking: Vec<(TopicPartition, Arc<str>)>,
        /// True if the group has members of both protocols.
        is_mixed: bool,
    },
    /// A partition's leader read the state of a share group. It knows no locks of earlier leaders.
    ShareLoaded {
        partition: TopicPartition,
        start: Offset,
        why: PositionReason,
    },
    /// A partition's leader locked records for a member of a share group.
    Acquired {
        client: Arc<str>,
        records: SharedRecords,
    },
    /// A member's lock ended. Records that are given up have reached the limit of deliveries.
    Settled {
        client: Arc<str>,
        records: SharedRecords,
        how: Settlement,
        is_given_up: bool,
    },
    /// A share group has finished all records before `start`.
    ShareAdvanced {
        partition: TopicPartition,
        start: Offset,
    },
}

impl GroupChange {
    /// Returns the owner of each partition, if the change says that.
    pub fn owners(&self) -> Option<&[(TopicPartition, Arc<str>)]> {
        match self {
            GroupChange::Generation { owners, .. } | GroupChange::Reconciling { owners, .. } => {
                Some(owners)
            }
            _ => None,
        }
    }
}
