//! The causes of violations: what happened, whose bug it is if it is one, and what to change.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::named;

/// The component that has a bug.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum BugIn {
    /// A broker, a coordinator or a controller.
    Broker,
    /// A client library.
    Client,
    /// One of the two. The cause alone does not say which.
    Either,
}

/// Each row is `Name => "remedy";`, or `Name in Broker => "remedy";` for a bug.
macro_rules! causes {
    (@bug) => { None };
    (@bug $bug:ident) => { Some(BugIn::$bug) };
    ($($(#[$doc:meta])* $name:ident $(in $bug:ident)? => $remedy:expr;)*) => {
        /// The cause of a broken guarantee. The checker finds it in the history.
        #[derive(
            Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize, JsonSchema,
        )]
        #[serde(rename_all = "kebab-case")]
        pub enum Cause {
            $($(#[$doc])* $name,)*
        }

        impl Cause {
            /// Every cause.
            pub const ALL: &[Cause] = &[$(Cause::$name),*];

            /// Returns one sentence on what to change.
            pub fn remedy(self) -> &'static str {
                match self {
                    $(Cause::$name => $remedy,)*
                }
            }

            /// Returns the faulty component, or `None` if Kafka and its clients worked as designed.
            pub fn bug(self) -> Option<BugIn> {
                match self {
                    $(Cause::$name => causes!(@bug $($bug)?),)*
                }
            }
        }
    };
}

/// The remedy for a bug that has no workaround.
const REPORT: &str = "Report it with the command that reproduces this trial.";

causes! {
    /// A commit covered records that were not processed yet, and then the member failed.
    CommittedBeforeProcessing =>
        "Commit an offset only after its record is processed, and turn off automatic commits that can run ahead.";
    /// A member processed records and died before it committed them. The next process processed them again.
    ReprocessedAfterRestart => "Make the work idempotent, or store the result and the offset in one transaction.";
    /// A member processed records and lost the partition before it committed them. The next owner processed them
    /// again.
    ReprocessedAfterRebalance =>
        "Commit when partitions are revoked, and make the work idempotent, because that commit can fail.";
    /// After an error close() committed records that were returned but not processed.
    ClosedAfterError => "Set enable.auto.commit=false and commit only processed records, so that close() commits nothing.";
    /// Records were handed off to another task and committed. The task did not finish them.
    HandedOff => "Commit an offset only after the tasks have finished that record and all before it.";
    /// The handler failed on the record, and the loop went on with the next one.
    SkippedAfterError => "Retry the failed record, or write it to a dead-letter topic before you commit past it.";
    /// The program received the record and committed past it, and the effect never came although the program lived on.
    SkippedByProgram =>
        "Find the branch that drops such a record or the buffer that keeps it, or name that outcome as an alternative effect.";
    /// A process stopped while it had the record. The next one received it again and dropped it, as if it were done.
    SkippedAsDuplicate => "Mark a record as done in the same transaction as its work, and not before.";
    /// The program made its call, and the service dropped it, because an earlier call had the same idempotency key.
    CallDeduplicated => "Derive the idempotency key from the record's own id, so that different records never share one.";
    /// A consumer read records again that it had finished, without a rebalance or a reset. The program called seek(), or its
    /// client library has a bug.
    Rewound => "Seek only to unfinished records; if the program never seeks, upgrade its client library.";
    /// A member had several records in hand, and finished a later one first.
    ParallelWorkers => "Work on the records of one key one at a time, in the order of their offsets.";
    /// The record went through a retry topic, and later records were finished meanwhile.
    RetryTopic => "Retry in place where order matters, or send the later records of that key the same way.";
    /// A bug: a running member stopped its heartbeats, was removed from its group, and never joined again.
    HeartbeatsStopped in Client => "Upgrade the client library, and restart a member that has had no assignment for long.";
    /// The record was acknowledged while it was only in the page cache. Then the power failed.
    UnflushedPowerLoss =>
        "Use acks=all and min.insync.replicas=2 with replicas that do not share their power, or set flush.messages=1.";
    /// The leader failed before the next leader had the record. The record was then truncated.
    TruncatedAfterElection => "Use acks=all with three replicas and min.insync.replicas=2.";
    /// The controllers lost committed metadata, and the cluster went on without it.
    MetadataLost =>
        "Run three or five controllers on disks that honour fsync, and never let a wiped one vote under its old identity.";
    /// A replica that was not in sync became the leader. The records that it lacked are lost.
    UncleanElection =>
        "Set unclean.leader.election.enable=false and wait for an in-sync replica instead of forcing an election.";
    /// Bytes of the log were damaged on the disk.
    DamagedLog => "Keep three replicas, and restore a damaged one from the others before it can lead.";
    /// The disk with the record was wiped.
    WipedDisk => "Use acks=all with three replicas and min.insync.replicas=2, and replace one disk at a time.";
    /// A follower did not truncate records that its leader lacks, and fetched the next ones after them.
    NotTruncated =>
        "Use Kafka 2.1 or later, which truncates by leader epoch (KIP-101, KIP-279), on disks that honour fsync.";
    /// A follower that did not know a later leader epoch kept records that its leader had truncated.
    StaleFollower => "Use Kafka 2.1 or later, whose leaders reject fetches with a stale leader epoch (KIP-320).";
    /// A follower showed records as committed before it truncated them.
    ShownBeforeTruncation => "Use Kafka 3.5 or later (KAFKA-14704), or fetch only from leaders.";
    /// The partition had fewer in-sync replicas than min.insync.replicas.
    NotEnoughReplicas =>
        "Keep more replicas than min.insync.replicas, and retry the send until enough of them are in sync.";
    /// A replica in the ISR did not copy the records in time, so the leader did not acknowledge them.
    NotReplicated =>
        "Set delivery.timeout.ms well above replica.lag.time.max.ms, so that retries outlast a stalled follower.";
    /// The partition had no leader, or its leader did not answer the client in time.
    NoLeader => "Replicate the partition, and let retries and delivery.timeout.ms outlast a leader election.";
    /// The record or its batch is larger than the producer, the topic or the broker allows.
    RecordTooLarge => "Send smaller records, or raise both max.request.size and the topic's max.message.bytes.";
    /// The topic does not accept such a record: its timestamp is too far from the broker's clock, or it has no key and
    /// the topic is compacted.
    InvalidRecord => "Give each record of a compacted topic a key, and keep timestamps within the topic's limits.";
    /// The topic was deleted. If it is created again, a commit of the old one may pass over records of the new one.
    TopicDeleted => "Stop the consumers before you delete a topic, and reset their offsets before you recreate it.";
    /// The producer's buffer was full for longer than max.block.ms, or at all in librdkafka.
    BufferFull =>
        "Wait and send again when the buffer is full, or raise buffer.memory (queue.buffering.max.messages in librdkafka).";
    /// The broker could not write to its disk.
    DiskFailed => "Replicate the partition so that another broker can take over, and retry the send.";
    /// The disk reported a sync that it had not done.
    LyingDisk => "Use disks that honour fsync, or acks=all with replicas that do not share their power.";
    /// The program ended before its client had sent the record, or had committed the record's transaction.
    NeverSent => "Wait for the acknowledgement, or for the transaction's commit, before you report success or exit.";
    /// A batch was appended, but its answer was lost. The leader appended the retry too.
    RetryDuplicate => "Set enable.idempotence=true.";
    /// A batch's retry was appended after a later batch.
    RetryReorder => "Set enable.idempotence=true, or max.in.flight.requests.per.connection=1.";
    /// A producer's process ended while a request of it waited at the leader. A record of its next process was appended first.
    OvertakenAfterRestart => "Give the producer a transactional.id, which fences the requests of its previous process.";
    /// A leader appended a later batch before an earlier one, and then refused the earlier one for good.
    SequenceGap => "Set max.in.flight.requests.per.connection=1, so that no batch can overtake another.";
    /// The application sent the record again, because it did not know the outcome of the first send.
    Resent => "Leave retries to the idempotent producer, or put an id into each record and deduplicate in the consumer.";
    /// The consumer had no committed offset, or its position was out of range. It started at the end of the log and
    /// skipped the records before it.
    ResetToLatest => "Set auto.offset.reset=earliest, or none to handle a missing position yourself.";
    /// The consumer had no committed offset, or its position was out of range. It started at the beginning of the log
    /// and repeated records.
    ResetToEarliest =>
        "Commit offsets regularly and make the work idempotent, or set auto.offset.reset=none to handle the reset yourself.";
    /// An operator or another program changed or deleted the group's committed offset.
    OffsetsReset =>
        "Give each application its own group.id, and reset offsets only if it may skip or repeat those records.";
    /// The coordinator deleted the group's committed offset, because the group had no member for
    /// offsets.retention.minutes. Before Kafka 2.1 it was enough that the commit was so old.
    OffsetsExpired => "Set offsets.retention.minutes above the longest time for which the group is down or idle.";
    /// Retention or an operator deleted the record before the group had read it.
    DeletedBeforeRead =>
        "Keep records for longer than the group can lag (retention.ms, retention.bytes), and alert on its lag.";
    /// Retention deleted the record before retention.ms had passed, because the record's timestamp or the broker's clock
    /// was wrong. Or a broker deleted more records than an operator had named.
    DeletedEarly =>
        "Synchronise the brokers' clocks, and set message.timestamp.type=LogAppendTime if the producers' timestamps are wrong.";
    /// A replica was away for longer than delete.retention.ms, and missed the marker of a transaction, which its leader had
    /// removed by then. On that replica the producer's next marker decides on the records.
    MarkerMissed =>
        "Set delete.retention.ms above the longest outage of a replica, or rebuild a replica that was down for longer.";
    /// The program could not start its work: its client was refused, or its coordinator did not answer.
    CouldNotStart => "Retry the start until the coordinator responds, and fix the setting that a rejection names.";
    /// The program itself stood still, so its client could not send the record in time.
    Paused => "Set delivery.timeout.ms above the program's longest pause, and handle sends that fail.";
    /// The group processed the records and did not commit them.
    NotCommitted => "Commit after processing, and retry a commit that fails.";
    /// The handler fails on a record. So the group does not go on, or its client hands it the whole batch again.
    HandlerFails => "Limit the attempts for a record, then write it to a dead-letter topic and commit past it.";
    /// The handler took longer than max.poll.interval.ms, so the member lost its partitions before it committed.
    PollTimeout =>
        "Lower max.poll.records or raise max.poll.interval.ms, so that each batch finishes before the next poll is due.";
    /// The program of a member ended with an error, and did not get past these records afterwards.
    ProgramFailed => "Handle the error that ended the program, or have a supervisor restart it.";
    /// A member joined its group again and again, and got no record in between.
    RebalanceLoop =>
        "Set session.timeout.ms and max.poll.interval.ms above the longest pause and the slowest batch of a member.";
    /// The member's assignor uses the eager protocol, so the member gives up all of its partitions in each rebalance.
    EagerRebalance => "Use the cooperative-sticky assignor, or group.protocol=consumer.";
    /// The group is stable, and no member got the partition. Kafka and its clients miss a rebalance if a static member restarts
    /// while its topic grows or while it hands a partition over, if a coordinator moves while the group goes back to the classic
    /// protocol, or if a late heartbeat gets the assignment. kafkajs looks for the topics of a pattern only once.
    NeverAssigned =>
        "Alert on partitions that have lag and no owner, and force a rebalance by adding or removing a member.";
    /// No member of the group was running.
    NoMember => "Run several members, and have a supervisor restart those that stop.";
    /// Records of one key went to several partitions.
    KeyMoved =>
        "Use one partitioner in all producers, and do not add partitions to a topic whose keys must stay in order.";
    /// The records are in several partitions. Kafka keeps no order between partitions.
    SeveralPartitions => "Give records that must stay in order the same key, or use a single partition.";
    /// The consumer has isolation.level=read_uncommitted, so it also gets records of open and aborted transactions.
    ReadUncommitted => "Set isolation.level=read_committed.";
    /// The program aborted a transaction and did not move its consumer back, so it never processed those records again.
    NotRewound => "After an abort, seek the consumer back to its committed offsets.";
    /// The answer to a call did not come, so the program made the call again, and the service did its work twice.
    ResponseLost => "Send an idempotency key with each call, so that the service can recognise a retry.";
    /// The program got the record once, and did its work twice.
    RepeatedByProgram => "Retry only the step that failed, or make the work idempotent.";
    /// A transaction was aborted, and its records were processed again. Kafka undoes no effect outside of its topics.
    ReprocessedAfterAbort =>
        "Make effects outside Kafka idempotent, or let a read_committed consumer of the output perform them.";
    /// The program committed the offsets outside of the transaction, and only one of the two took effect.
    OffsetsOutsideTransaction => "Commit the offsets with sendOffsetsToTransaction(), and set enable.auto.commit=false.";
    /// A new owner of the partition started at the committed offset while a transaction with a later one was open.
    PendingOffsets =>
        "Use brokers and clients of Kafka 2.5 or later with isolation.level=read_committed, which wait for pending offsets (KIP-447).";
    /// The coordinator aborted the transaction after transaction.timeout.ms. The producer's next records were refused, or
    /// were committed without the earlier ones.
    TransactionTimeout =>
        "Keep transactions shorter than transaction.timeout.ms, and redo the whole transaction after an abort.";
    /// Two programs have the same transactional.id or group.instance.id, and Kafka fenced the older one.
    Fenced => "Give each running instance its own transactional.id and group.instance.id.";
    /// Kafka had deleted the producer's identity, because the producer had not used it for
    /// transactional.id.expiration.ms.
    ProducerExpired =>
        "Create a new producer after this error, or set transactional.id.expiration.ms above its longest idle time.";
    /// A delayed request to end a transaction arrived during the next one, and ended that.
    LateEnd => "Use transaction.version=2 with a client that supports it (KIP-890).";
    /// A delayed batch was appended after its transaction had ended.
    LateAppend =>
        "Use Kafka 3.6 or later with transaction verification, and transaction.version=2 if the client supports it (KIP-890).";
    /// A leader had deleted what it knew of the producer, and appended records of a process that was already replaced.
    ProducerForgotten =>
        "Use Kafka 3.6 or later with transaction verification, and keep producer.id.expiration.ms above the longest pause.";
    /// The coordinator accepted a commit without asking whether it came from a member.
    UnfencedCommit => "Commit as a member of the group: in a transaction, pass the consumer's group metadata (KIP-447).";
    /// A member committed an offset from before it had last lost the partition, or its request arrived late. So it undid
    /// later commits.
    StaleCommit => "Discard the stored offsets of a revoked partition, and never retry a commit after a later one.";
    /// The assignor gave a partition to a member before its owner had given it up.
    NotRevoked =>
        "Stop work on a partition when it is revoked or lost, and use a client with the fix for KAFKA-14639 (Java: 3.6).";
    /// The process of a member had ended, and the coordinator never removed the member.
    DeadMemberKept => "Lower session.timeout.ms for static members, and use Kafka 3.0 or later (KAFKA-9752, KAFKA-12890).";
    /// A member of a share group kept the record for longer than share.record.lock.duration.ms, so it was delivered again.
    LockExpired => "Acknowledge records sooner or raise share.record.lock.duration.ms, and make the work idempotent.";
    /// A member of a share group lost its lock before it acknowledged the record: the partition got another leader, or
    /// the member's connection ended.
    LockLost => "Make the work idempotent, because a share group delivers at least once.";
    /// The share group gave the record up after share.delivery.count.limit deliveries.
    DeliveryLimit =>
        "Raise share.delivery.count.limit, or write the record to a dead-letter topic before its last attempt ends.";
    /// The program rejected the record, so its share group never gets it again.
    Rejected => "Release a record that may succeed later, and write it to a dead-letter topic before you reject it.";
    /// The record came back to its share group, which had gone on with later ones.
    Redelivered => "Use a consumer group if the order of records matters.";
    /// Several members of a share group worked on one partition at the same time.
    SharedPartition => "Use a consumer group if the order of records matters.";
    /// A bug: a leader or a coordinator confirmed a write before its followers had it.
    AcknowledgedEarly in Broker => REPORT;
    /// A bug: the producer told its program another offset than the record has, or a failure of a record that is written.
    WrongSendResult in Either => REPORT;
    /// A bug: the leader took a new batch for the retry of an earlier one, and did not append it. Or the producer gave
    /// both the same sequence number (KAFKA-14397).
    FalseDuplicate in Client =>
        "Upgrade the library, or wait for each send before the next and create a new producer after a failed one.";
    /// A bug: compaction removed the last committed record of a key, or a marker whose records are still there.
    RemovedByCompaction in Broker => REPORT;
    /// A bug: a broker gave a consumer a record above its high watermark.
    ReadAboveHighWatermark in Broker => REPORT;
    /// A bug: the last stable offset passed a transaction that was open.
    ReadPastOpenTransaction in Broker => REPORT;
    /// A bug: a consumer with read_committed got an aborted record. The broker did not list its transaction, or the client
    /// did not skip it.
    AbortNotSkipped in Either => REPORT;
    /// A bug: a poll left out records at the consumer's position or returned earlier ones, or no poll returns them.
    WrongRecordsPolled in Either => REPORT;
    /// A bug: a consumer took its position for out of range or truncated, although the log has it.
    SpuriousReset in Either => REPORT;
    /// A bug: a member or a coordinator did not go on at the group's last accepted commit, although no log has lost that.
    WrongCommittedOffset in Either => REPORT;
    /// A bug: a new coordinator did not load the group's last generation with its members, although its log has them.
    GenerationForgotten in Broker => REPORT;
    /// A bug: the group has members that run, and none of them gets the partition.
    NoOwner in Either => "Alert on partitions that have lag and no owner, and restart the members.";
    /// A bug: a partition holds a transaction open for good. Its coordinator never ended it there, or the log forgot the
    /// marker.
    TransactionNotEnded in Broker => "Find the transaction with kafka-transactions find-hanging, and abort it (KIP-664).";
    /// A bug: the records of a transaction count otherwise than its program was told.
    WrongOutcome in Either => REPORT;
    /// A bug: Kafka took a record, a commit or a marker from a producer or a coordinator that another had replaced. Or the
    /// controller took an ISR from a leader that did not know the partition's last change.
    NotFenced in Broker => REPORT;
    /// A bug: a leader finished a record of a share group that no member had finished, or forgot an acknowledgement.
    WrongShareState in Broker => REPORT;
    /// A bug: a producer never sends to a partition again, although the cluster has healed.
    SendStuck in Client => "Upgrade the library, or create a new producer when sends keep expiring on a healthy cluster.";
    /// The history shows no single cause.
    Unexplained => "Follow the evidence in the trial's page (--html) and in the programs' output (--logs).";
}

named!(Cause);
