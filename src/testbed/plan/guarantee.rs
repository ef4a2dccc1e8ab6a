//! The guarantees, each with its meaning and its possible subjects.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::named;

/// The kind of thing that has a name.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
#[allow(missing_docs)]
pub enum Subject {
    Broker,
    /// A controller that is not a broker.
    Controller,
    Producer,
    Group,
    Member,
    Reader,
    /// An HTTP service outside of the cluster.
    Service,
    Topic,
    Partition,
    /// All brokers and controllers together.
    Cluster,
}

impl Subject {
    /// Returns the kind with its article.
    pub fn word(self) -> &'static str {
        match self {
            Subject::Broker => "a broker",
            Subject::Controller => "a controller",
            Subject::Producer => "a producer",
            Subject::Group => "a group",
            Subject::Member => "a member of a group",
            Subject::Reader => "a reader",
            Subject::Service => "a service",
            Subject::Topic => "a topic",
            Subject::Partition => "a partition",
            Subject::Cluster => "the cluster",
        }
    }
}

macro_rules! guarantees {
    ($($(#[$doc:meta])* $name:ident: $($subject:ident)+;)*) => {
        /// A guarantee that a checker judges.
        #[derive(
            Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize, JsonSchema,
        )]
        #[serde(rename_all = "kebab-case")]
        pub enum Guarantee {
            $($(#[$doc])* $name,)*
        }

        impl Guarantee {
            /// Every guarantee, in the order of reports.
            pub const ALL: &[Guarantee] = &[$(Guarantee::$name),*];

            /// Returns the possible subjects, the usual one first.
            pub fn subjects(self) -> &'static [Subject] {
                match self {
                    $(Guarantee::$name => &[$(Subject::$subject),+],)*
                }
            }
        }
    };
}

guarantees! {
    /// The group's handlers finish no record twice.
    ProcessedAtMostOnce: Group Reader;
    /// At the end the group's handlers have finished every acknowledged record. One that Kafka lost first is a violation.
    ProcessedAtLeastOnce: Group Reader;
    /// Every acknowledged record is processed, none twice.
    ProcessedExactlyOnce: Group Reader;
    /// No record has two effects in the group's sink.
    EffectAtMostOnce: Group Reader;
    /// At the end every acknowledged record has an effect in the group's sink.
    EffectAtLeastOnce: Group Reader;
    /// Every acknowledged record has one effect in the group's sink, and no more.
    EffectExactlyOnce: Group Reader;
    /// The records of each key have their first effects in the order of their offsets.
    EffectsInKeyOrder: Group Reader;
    /// At the end the group's handlers have finished every acknowledged record that Kafka has not lost. It judges the
    /// consumers alone.
    SurvivingRecordsProcessed: Group Reader;
    /// In each partition the records of one producer are in the order in which they were first sent.
    PartitionOrder: Topic Partition Producer;
    /// The records of one key are in one partition, in the order in which they were first sent.
    KeyOrder: Topic Partition Producer;
    /// A group gets the records of a topic in the order in which they were sent, whatever their partition. Kafka does
    /// not promise this.
    TopicOrder: Group;
    /// One send is one record in the log. For a real program, a record that it sends again after a failure counts too.
    NoDuplicateAppend: Topic Partition Producer;
    /// Every acknowledged record is in the log at the end, at its offset.
    AckedRecordsSurvive: Topic Partition Producer;
    /// No commit of the group covers a record that its handlers had not finished.
    NoCommitPassesUnprocessed: Group Reader;
    /// Each member starts at the group's last accepted commit, and only members commit.
    PositionsFollowCommits: Group;
    /// All reads of one offset return the same record.
    OffsetsAgree: Topic Partition;
    /// A consumer gets rising offsets, until its next assignment or seek.
    MonotonicPolls: Group Reader;
    /// In each generation of the group a partition has one owner.
    OneOwner: Group;
    /// A member cannot commit for a partition that it still reads, once another member has got that partition.
    ZombiesCannotCommit: Group;
    /// In a rebalance a member gives up only the partitions that it does not keep. The eager protocol does not promise
    /// this.
    OnlyMovedPartitionsStop: Group;
    /// A static member that starts again within its session gets its partitions back, without a rebalance.
    StaticMembersKeepPartitions: Group;
    /// The group skips no record.
    NoSkip: Group Reader;
    /// After all faults have ended, the group catches up with its topics.
    LagDrains: Group;
    /// After all faults have ended, the group becomes stable.
    GroupSettles: Group;
    /// No two replicas show different records at one offset, and at the end their logs are equal.
    ReplicasAgree: Cluster Topic Partition;
    /// The group read only below the high watermark, the log still has these records at the end, and no offset returned two
    /// different ones.
    CommittedReadsStable: Group Reader;
    /// Every send of the producer is acknowledged, and every transaction that it asks to commit is committed.
    WritesAccepted: Producer;
    /// The controllers' quorum has one leader per epoch, and no committed metadata changes: of = "cluster".
    QuorumAgrees: Cluster;
    /// After all faults have ended, every partition has a leader, its full ISR and equal logs: of = "cluster".
    ClusterHeals: Cluster Topic Partition;
    /// A committed transaction is in the log with all of its records, and an aborted one with none that count.
    TransactionsAtomic: Topic Producer Group;
    /// The group gets no record of a transaction that is aborted or still open.
    ReadCommitted: Group Reader;
    /// In each partition the transactions of one transactional.id follow each other in the order in which they began.
    TransactionsInOrder: Topic Partition;
    /// After all faults have ended, no transaction stays open: each one is committed or aborted.
    NoHangingTransaction: Topic Partition;
    /// After all transactions have ended, consumers with read_committed can read each log to its end.
    LastStableOffsetAdvances: Topic Partition;
    /// No two transactions got records of each other, directly or through others (Jepsen's G1c).
    NoReadCycle: Cluster;
    /// No two transactions wrote to two partitions in opposite orders (Jepsen's G0). Kafka does not promise this.
    NoWriteCycle: Cluster;
    /// A leader locks a record for one member of a share group at a time, and no more often than the limit of deliveries.
    OneLockHolder: Group;
    /// A share group never gets a record again after a member was told that it is accepted or rejected.
    AcknowledgedIsFinal: Group;
    /// A group finishes the records of each partition in the order of their offsets. A share group does not promise this.
    ProcessedInOrder: Group;
    /// No broker, coordinator or client library does what Kafka never does, whatever the settings: of = "cluster". Writes are
    /// confirmed when they are replicated, and a poll has the records at its position that it may see.
    ProtocolConformance: Cluster;
}

named!(Guarantee);

impl Guarantee {
    /// True if it asks on which records a group has worked. A real program shows that only by its effects.
    pub fn is_about_work(self) -> bool {
        use Guarantee::*;
        matches!(self, ProcessedAtMostOnce | ProcessedAtLeastOnce | ProcessedExactlyOnce)
            || matches!(self, EffectAtMostOnce | EffectAtLeastOnce | EffectExactlyOnce)
            || matches!(self, EffectsInKeyOrder | SurvivingRecordsProcessed | ProcessedInOrder)
            || self == NoCommitPassesUnprocessed
    }
}
