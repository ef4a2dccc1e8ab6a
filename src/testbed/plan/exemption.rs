//! The exemptions: everything that a guarantee or an invariant does not demand, because Kafka does not promise it.
//!
//! Each one applies to the scope that its row states, never to a whole trial. A verdict counts the exemptions that it used.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::named;

macro_rules! exemptions {
    ($($(#[$doc:meta])* $name:ident { scope: $scope:literal, source: $source:literal })*) => {
        /// A reason why a check leaves something out.
        #[derive(
            Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize, JsonSchema,
        )]
        #[serde(rename_all = "kebab-case")]
        pub enum Exemption {
            $($(#[$doc])* $name,)*
        }

        impl Exemption {
            /// Every exemption, in the order of reports.
            pub const ALL: &[Exemption] = &[$(Exemption::$name),*];

            /// Returns the records, partition or interval that one use of it covers.
            pub fn scope(self) -> &'static str {
                match self {
                    $(Exemption::$name => $scope,)*
                }
            }

            /// Returns the KIP, JIRA issue, setting or class in Apache Kafka that justifies it.
            pub fn source(self) -> &'static str {
                match self {
                    $(Exemption::$name => $source,)*
                }
            }
        }
    };
}

exemptions! {
    // Exemptions of guarantees.

    /// A later record in a compacted partition has the same key.
    SupersededByCompaction { scope: "one record", source: "cleanup.policy=compact; LogCleaner" }
    /// The record is a tombstone, and compaction has kept it for delete.retention.ms.
    TombstoneExpired { scope: "one record", source: "delete.retention.ms; KIP-534" }
    /// Retention or an operator deleted the record, or its topic.
    DeletedByPolicy { scope: "one record", source: "retention.ms, retention.bytes; DeleteRecords (KIP-107)" }
    /// The record was deleted before the group first read its partition.
    DeletedBeforeStart { scope: "one record", source: "auto.offset.reset=earliest starts at the log start offset" }
    /// The record was sent with acks=0, so no broker acknowledged it.
    AcksZero { scope: "one record", source: "acks=0 in ProducerConfig" }
    /// The record's transaction was not committed, so consumers need not get it and compaction may remove it.
    UncommittedTransaction { scope: "one record", source: "KIP-98" }
    /// The record was written, or its transaction was still going on, while the logs were read back.
    AfterReadBack { scope: "one record or transaction", source: "a fetch ends at the high watermark of its moment" }
    /// Kafka lost the record. acked-records-survive and the at-least-once guarantees report that.
    LostByKafka { scope: "one record", source: "acks=1, unclean.leader.election.enable (KIP-106), flush.messages" }
    /// The record was sent after the commit, and got an offset that a truncation had freed.
    OffsetReused { scope: "one record and one commit", source: "KIP-101, KIP-320" }
    /// A consumer with assign() has no such partition, or began after the record.
    OutsideAssignment { scope: "one record", source: "KafkaConsumer.assign" }
    /// The group itself sent the record to a retry topic. It is judged together with its original.
    CopyInRetryTopic { scope: "one record", source: "Kafka has no retry of single records; Spring's @RetryableTopic" }
    /// The application chose the position with seek().
    ApplicationSeek { scope: "one position, or one record before it", source: "KafkaConsumer.seek" }
    /// The position was not in the log, so auto.offset.reset chose another.
    OffsetOutOfRange { scope: "one position", source: "auto.offset.reset; OFFSET_OUT_OF_RANGE" }
    /// The offset is that of a commit whose outcome is open: it has no response, or its coordinator was replaced.
    CommitInDoubt { scope: "one offset", source: "CoordinatorRuntime appends a commit before it responds" }
    /// A group without members accepts commits of any client, because tools and assign() need that.
    EmptyGroup { scope: "one commit", source: "ClassicGroup.validateOffsetCommit" }
    /// A static member stays in a generation for which it did not join, so it revokes partitions later.
    StaticMemberAbsent { scope: "one revocation", source: "KIP-345" }
    /// Something else changed the group while a static member restarted: a member, a topic, a deploy or its coordinator.
    DisturbedRestart { scope: "one restart", source: "KIP-345" }
    /// A simulated application called send() again for the record. Idempotence covers only the client's own retries.
    ApplicationResend { scope: "one record", source: "KafkaProducer, on enable.idempotence" }
    /// The program aborted the transaction before the record had left its client.
    AbortedByProgram { scope: "one record", source: "TransactionAbortedException (KIP-654)" }
    /// The record has no outcome, and a log has since lost or deleted an unacknowledged record that may have been it.
    AppendUnconfirmed { scope: "one record", source: "a leader appends before it responds (ReplicaManager.appendRecords)" }

    // Exemptions of invariants.

    /// An out-of-sync replica was elected, so committed records may be lost or differ between replicas.
    UncleanElection {
        scope: "one partition: the records of leader epochs before the election",
        source: "unclean.leader.election.enable=true; KIP-106"
    }
    /// At least min.insync.replicas replicas, or the only one, lost records to a power loss, a lying disk or a wiped one.
    ReplicasLostData {
        scope: "one partition: the records of leader epochs up to the loss",
        source: "flush.messages; KIP-966"
    }
    /// Bytes of the log were damaged on a disk. Kafka does not repair them from other replicas.
    DamagedLog { scope: "one partition, from the damage on", source: "LogSegment.recover; CorruptRecordException" }
    /// The disk reported a sync that it had not done, so a restart may find less than was synced.
    LyingDisk { scope: "the recoveries and votes of one broker", source: "FileRecords.flush; KIP-595" }
    /// A follower truncates to match a leader of an earlier epoch, which lacks records that were committed without the two.
    StaleLeader { scope: "one truncation", source: "KIP-595; AbstractFetcherThread" }
    /// A power loss during a truncation restored only some segments. The follower truncates them again.
    TruncationUndone { scope: "one replica: the truncated offsets", source: "UnifiedLog.truncateTo does not sync" }
    /// The disk of the last in-sync replica was wiped, so the partition waits for an operator.
    LastReplicaWiped { scope: "one partition at the end", source: "KIP-858" }
    /// The batch may still be on its way to the followers.
    RecentAppend { scope: "the appends of the last 5 s", source: "replica.fetch.wait.max.ms" }
    /// The partitions in which coordinators keep offsets, transactions or share state lost committed records.
    CoordinatorStateLost {
        scope: "the groups or transactions of these coordinators, from the loss on",
        source: "offsets.topic.replication.factor; transaction.state.log.min.isr"
    }
    /// The quorum lost committed metadata, so leader epochs and producer ids may be used twice.
    MetadataLost { scope: "from the loss on", source: "KIP-595" }
    /// A replica was away for longer than delete.retention.ms and never received a transaction's marker.
    MarkerMissed {
        scope: "one partition: the visibility of records, from that transaction on",
        source: "delete.retention.ms; LogCleaner"
    }
    /// A clock was moved, and retention and expiry go by timestamps.
    ClockSkew { scope: "deletions and expiries after the fault", source: "retention.ms; KIP-33" }
    /// The leader may have expired the producer's state, and with it the epoch that fences older requests.
    ProducerStateExpired { scope: "one batch", source: "producer.id.expiration.ms; KIP-360" }
    /// A delayed Produce or EndTxn request reached the next transaction, with transaction version 1 or without verification.
    LateTransactionRequest { scope: "one transaction", source: "KIP-890; KAFKA-17754" }
    /// A leader that does not know of its successor yet still serves consumers.
    DeposedLeader { scope: "one partition, while two brokers lead it", source: "KIP-320; KIP-932" }
    /// An operator deleted or reset the group's offsets, or they expired.
    OffsetsRemoved { scope: "one group: the commits before the removal", source: "KIP-211; KIP-229; KIP-496" }
    /// A delayed OffsetCommit request overwrote a newer offset.
    StaleCommit { scope: "one partition of one group", source: "OffsetMetadataManager.commitOffset" }
    /// Partitions were added while the group's static leader was away, and its return starts no rebalance.
    StaticLeaderMissedPartitions { scope: "the added partitions of one group", source: "KIP-345; KIP-814" }
    /// A static member restarted between the two rounds of a cooperative rebalance, so the second round never starts.
    StaticMemberSkippedRejoin { scope: "the partitions that it had to revoke", source: "KIP-345; KIP-429" }
    /// A coordinator moved while its group was downgraded to the classic protocol, and the next one loaded the group as stable.
    DowngradeInterrupted { scope: "the unowned partitions of one group", source: "KIP-848; GroupMetadataManager" }
    /// A cooperative group was upgraded during a rebalance, when its coordinator did not know what the members still own.
    UpgradeDuringRebalance { scope: "one group, until its next rebalance", source: "KIP-848; ConsumerGroup.fromClassicGroup" }
    /// The coordinator sent a new assignment once, in response to a heartbeat that had already timed out.
    AssignmentLost { scope: "a partition assigned within 10 s of a delay on the member's link", source: "KIP-848" }
    /// The client matches its subscription pattern only when it starts.
    PatternMatchedOnce { scope: "the topics created later, for one group", source: "kafkajs, consumer.subscribe" }
    /// The group's committed offset is of a deleted topic, and its leader epoch makes the consumer ignore the new topic's metadata.
    CommitOfDeletedTopic { scope: "one partition of one group", source: "KIP-320; Metadata.updateLastSeenEpochIfNewer" }
    /// The partition, or one of a coordinator, has no leader.
    NoLeader { scope: "the clients of that partition, at the end", source: "unclean.leader.election.enable=false" }
    /// Consumers with read_committed wait for a transaction that is still open.
    OpenTransaction { scope: "one partition, from the last stable offset on", source: "KIP-98" }
    /// A member has stopped, and keeps its partitions until its session expires.
    SessionNotExpired { scope: "one group, for one session", source: "session.timeout.ms; KIP-345" }
    /// The application holds itself up: it has ended, fails, exceeds max.poll.interval.ms, or has received an error from its client.
    ApplicationFailed { scope: "one group or producer, since its last progress", source: "KafkaConsumer; KafkaProducer; KIP-62" }
    /// The group rebalances again and again, so its members never get to fetch.
    RebalanceLoop { scope: "one group, since its last record", source: "max.poll.interval.ms; KIP-62" }
    /// The check needs the inner state of a client, and this client is a real program.
    RealClient { scope: "one client", source: "the Kafka protocol shows only requests and responses" }
    /// A real producer sent other records with a sequence number that it had used. The broker rightly took them for a retry.
    SequenceReused { scope: "one batch", source: "KIP-98; KAFKA-14397" }
    /// The check needs state of a broker that Apache Kafka neither writes nor sends.
    NotObservable { scope: "one kind of check, on Apache Kafka", source: "plan/apache.rs" }
    /// A behaviour of an earlier Kafka release is switched on, and is known to break this rule.
    HistoricalBug { scope: "the rules that the behaviour concerns", source: "the KIP or JIRA issue in `retrial explain` of the behaviour" }
}

named!(Exemption);
