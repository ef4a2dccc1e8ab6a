//! The causes of violations. Each has a description, a remedy and, if it is a bug, the component at fault.

use serde::{Deserialize, Serialize};

use crate::named;

/// The component that has a bug.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum BugIn {
    /// A broker, a coordinator or a controller.
    Broker,
    /// A client library.
    Client,
    /// The broker or the client library; the cause alone does not say which.
    Either,
}

/// Each row is `Name => "remedy";`, or `Name in Broker => "remedy";` for a bug.
macro_rules! causes {
    (@bug) => { None };
    (@bug $bug:ident) => { Some(BugIn::$bug) };
    ($($(#[$doc:meta])* $name:ident $(in $bug:ident)? => $remedy:expr;)*) => {
        /// The cause of a violation, as diagnosed from the history.
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
        #[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
        #[serde(rename_all = "kebab-case")]
        pub enum Cause {
            $($(#[$doc])* $name,)*
        }

        impl Cause {
            /// Every cause.
            pub const ALL: &[Cause] = &[$(Cause::$name),*];

            /// Returns a one-sentence recommendation.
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
    /// A commit covered records that had not been processed yet, and then the member failed.
    CommittedBeforeProcessing =>
        "Commit an offset only after its record is processed, and turn off automatic commits that can run ahead.";
    /// A member processed records and crashed before committing them, so its next process processed them again.
    ReprocessedAfterRestart => "Make the work idempotent, or store the result and the offset in one transaction.";
    /// A member processed records and lost the partition before committing them, so the next owner processed them
    /// again.
    ReprocessedAfterRebalance =>
        "Commit when partitions are revoked, and make the work idempotent, because that commit can fail.";
    /// A member gave up the partition in an orderly way, at a shutdown or in a rebalance, and had not tried to commit its
    /// work. So the next owner did it again. That needs no crash, and happens at every deployment.
    ReprocessedAfterHandover =>
        "Finish and commit the work in hand when a partition is revoked, and after SIGTERM before the program exits.";
    /// After an error, close() committed records that had been returned but not processed.
    ClosedAfterError => "Set enable.auto.commit=false and commit only processed records, so that close() commits nothing.";
    /// Records were handed off to another task and committed, but the task never finished them.
    HandedOff => "Commit an offset only after the tasks have finished that record and all before it.";
    /// The handler failed on the record, and the loop continued with the next one.
    SkippedAfterError => "Retry the failed record, or write it to a dead-letter topic before you commit past it.";
    /// The program moved past the record before it had processed an earlier one of the same story, in another partition.
    OvertookPredecessor => "Store a record that comes early, and complete its work when the other arrives: Kafka keeps no order between partitions.";
    /// The program received the record and committed past it, but never produced its effect, although it kept running.
    SkippedByProgram =>
        "Find the branch that drops such a record or the buffer that keeps it, or if that is intended remove `effect`, so that a contract is proposed.";
    /// A process stopped while handling the record. The next process received it again and discarded it as already
    /// processed.
    SkippedAsDuplicate => "Mark a record as done in the same transaction as its work, and not before.";
    /// The program made its call, but the service discarded it because an earlier call had used the same idempotency
    /// key.
    CallDeduplicated => "Derive the idempotency key from the record's own id, so that different records never share one.";
    /// The program's row was committed, and was gone after the database had restarted.
    LostByDatabase => "Commit durably before the offset: with synchronous_commit in PostgreSQL, innodb_flush_log_at_trx_commit = 1 in MySQL, synchronous = FULL in SQLite.";
    /// The program's row was committed, and a later transaction deleted it or changed it so that the query omits it.
    RowDeleted => "Find the statement that deletes or overwrites the row, or query rows that are meant to stay.";
    /// The program accepted a request, which then had none of its effects.
    AcceptedTooEarly => "Accept a request only after it is stored durably: in a committed row, or in an acknowledged record.";
    /// A request had one of the effects on its way, and never the next. Or a record is lost in a program that stores
    /// records and finishes them later, even after a restart.
    LostBetweenHops =>
        "Keep work pending in durable state, such as an outbox row or an uncommitted offset, until the next hop has confirmed it.";
    /// The caller sent a request again, and the program treated it as a new one.
    RequestRetried => "Store the request's id or idempotency key with its result, and respond to a repetition from there.";
    /// A program passed a request on twice, and no later one recognised the repetition.
    RepeatedBetweenHops => "Make the last hop idempotent, because every hop that retries can repeat a request.";
    /// A consumer re-read records that it had finished, without a rebalance or an offset reset. Either the program
    /// called seek(), or its client library has a bug.
    Rewound => "If the program seeks, seek only to unfinished records.";
    /// A member had received both records, and finished the later one first, as happens with parallel workers or a local queue.
    ReorderedByProgram => "Work on the records of one key one at a time, in the order of their offsets.";
    /// The record went through a retry topic, and later records were finished in the meantime.
    RetryTopic => "Retry in place where order matters, or send the later records of that key the same way.";
    /// The work on the record failed, and later records were finished before it was retried.
    RetriedLater => "Hold back the later records of a key until the one that failed has succeeded.";
    /// A running member has fetched the record and keeps its partition, but has stopped working on that partition.
    HandlerBlocked =>
        "Look at where it waits: for a lock that an error has left held, in a call without a timeout, in a loop that retries a connection, or for records that its client or a buffer holds back.";
    /// A running member stopped sending heartbeats, was removed from its group, and never rejoined.
    HeartbeatsStopped => "Exit the process when its consumer has stopped, so that a supervisor restarts it.";
    /// A program left its group, kept running, and never rejoined. Client libraries do that when the application has
    /// not polled for max.poll.interval.ms.
    StoppedPolling => "Exit the process when it has stopped polling, so that a supervisor restarts it.";
    /// A running member is assigned the partition, but does not fetch it. The program has left it paused, or its client
    /// library has given up on it after an error.
    PartitionPaused => "Resume a paused partition after the error or the rebalance that paused it, and exit or subscribe again if poll() returns an error.";
    /// The record was acknowledged while it was only in the page cache, and then the power failed.
    UnflushedPowerLoss =>
        "Use acks=all and min.insync.replicas=2 with replicas that do not share their power, or set flush.messages=1.";
    /// The leader failed before its successor had replicated the record, so the record was truncated.
    TruncatedAfterElection => "Use acks=all with three replicas and min.insync.replicas=2.";
    /// The controllers lost committed metadata, and the cluster continued without it.
    MetadataLost =>
        "Run three or five controllers on disks that honour fsync, and never let a wiped one vote under its old identity.";
    /// An out-of-sync replica became the leader, so the records that it lacked were lost.
    UncleanElection =>
        "Set unclean.leader.election.enable=false and wait for an in-sync replica instead of forcing an election.";
    /// The log was corrupted on disk.
    DamagedLog => "Keep three replicas, and restore a damaged one from the others before it can lead.";
    /// The disk that held the record was wiped.
    WipedDisk => "Use acks=all with three replicas and min.insync.replicas=2, and replace one disk at a time.";
    /// A follower failed to truncate records that its leader does not have, and appended new records after them.
    NotTruncated =>
        "Use Kafka 2.1 or later, which truncates by leader epoch (KIP-101, KIP-279), on disks that honour fsync.";
    /// A follower that had missed a leader epoch kept records that its leader had truncated.
    StaleFollower => "Use Kafka 2.1 or later, whose leaders reject fetches with a stale leader epoch (KIP-320).";
    /// A follower exposed records as committed and then truncated them.
    ShownBeforeTruncation => "Use Kafka 3.5 or later (KAFKA-14704), or fetch only from leaders.";
    /// The partition had fewer in-sync replicas than min.insync.replicas.
    NotEnoughReplicas =>
        "Keep more replicas than min.insync.replicas, and retry the send until enough of them are in sync.";
    /// A replica in the ISR did not fetch the records in time, so the leader did not acknowledge them.
    NotReplicated =>
        "Set delivery.timeout.ms well above replica.lag.time.max.ms, so that retries outlast a stalled follower.";
    /// The partition had no leader, or its leader did not respond to the client in time.
    NoLeader => "Replicate the partition, and let retries and delivery.timeout.ms outlast a leader election.";
    /// The controllers had lost their majority, so no leader could be elected and no ISR could shrink.
    NoQuorum => "Keep a majority of the controllers running and connected: run three or five, on machines of their own.";
    /// The record or its batch exceeds the size limit of the producer, the topic or the broker.
    RecordTooLarge => "Send smaller records, or raise both max.request.size and the topic's max.message.bytes.";
    /// The topic rejects the record: its timestamp is too far from the broker's clock, or it has no key and the topic
    /// is compacted.
    InvalidRecord => "Give each record of a compacted topic a key, and keep timestamps within the topic's limits.";
    /// The topic was deleted. If it is recreated, an offset committed for the old topic may skip records of the new
    /// one.
    TopicDeleted => "Stop the consumers before you delete a topic, and reset their offsets before you recreate it.";
    /// The producer's buffer stayed full for longer than max.block.ms. librdkafka fails as soon as it is full.
    BufferFull =>
        "Wait and send again when the buffer is full, or raise buffer.memory (queue.buffering.max.messages in librdkafka).";
    /// The broker could not write to its disk.
    DiskFailed => "Replicate the partition so that another broker can take over, and retry the send.";
    /// The disk reported a successful fsync without making the data durable.
    LyingDisk => "Use disks that honour fsync, or acks=all with replicas that do not share their power.";
    /// The program exited before its client had sent the record or committed the record's transaction.
    NeverSent => "Wait for the acknowledgement, or for the transaction's commit, before you report success or exit.";
    /// A real program sent the record with acks=0, so it never learnt that the record did not reach the log.
    AcksZero => "Set acks=all, so that a send that is lost fails.";
    /// A real program committed an offset or reported success, although the record that it had to send was never
    /// acknowledged: the send failed, expired, or did not leave the process.
    DeliveryNotChecked => "Check the result of each send, and commit the offset or report success only if it was acknowledged.";
    /// A fault on the connection between a real program and a broker left a send without a response.
    ConnectionLost => "Retry a send whose connection fails.";
    /// A batch was appended but the response was lost, and the leader appended the retry as well.
    RetryDuplicate => "Set enable.idempotence=true.";
    /// The retry of a batch was appended after a later batch.
    RetryReorder => "Set enable.idempotence=true, or max.in.flight.requests.per.connection=1.";
    /// A producer process exited while one of its requests was still pending at the leader, and a record from its next
    /// process was appended first.
    OvertakenAfterRestart => "Give the producer a transactional.id, which fences the requests of its previous process.";
    /// A leader appended a later batch before an earlier one, and then rejected the earlier one permanently.
    SequenceGap => "Set max.in.flight.requests.per.connection=1, so that no batch can overtake another.";
    /// The application sent the record again because the outcome of the first send was unknown.
    Resent => "Leave retries to the idempotent producer, or put an id into each record and deduplicate in the consumer.";
    /// A real program restarted, and sent a record again that its previous process had already written. Idempotence
    /// covers only the retries of one producer.
    ResentAfterRestart => "Commit the program's progress in one transaction with its records, or deduplicate by an id in the consumer.";
    /// An upstream service sent its output for one record twice, and this one took the second for new work.
    RepeatedUpstream => "Deduplicate by an id that is the same in both records: derive it from the upstream input, and do not generate it for each send.";
    /// The consumer had no committed offset, or its position was out of range, so it started at the end of the log, or
    /// as far back as `by_duration` allows, and skipped the earlier records.
    ResetToLatest => "Set auto.offset.reset=earliest, or none to handle a missing position yourself.";
    /// The consumer had no committed offset, or its position was out of range, so it started at the beginning of the
    /// log, or as far back as `by_duration` allows, and re-read records.
    ResetToEarliest =>
        "Commit offsets regularly and make the work idempotent, or set auto.offset.reset=none to handle the reset yourself.";
    /// An operator or another program changed or deleted the group's committed offset.
    OffsetsReset =>
        "Give each application its own group.id, and reset offsets only if it may skip or repeat those records.";
    /// The group's committed offset expired because the group had been empty for offsets.retention.minutes. Before
    /// Kafka 2.1, it was enough for the commit to be that old.
    OffsetsExpired => "Set offsets.retention.minutes above the longest time for which the group is down or idle.";
    /// `__consumer_offsets` got more partitions. A broker that has started since then looks for the group in another one, which
    /// does not have its offsets.
    OffsetsTopicGrown => "Add no partitions to __consumer_offsets, or set each group's offsets again after the brokers have restarted.";
    /// Retention or an operator deleted the record before the group had read it.
    DeletedBeforeRead =>
        "Keep records for longer than the group can lag (retention.ms, retention.bytes), and alert on its lag.";
    /// Retention deleted the record before retention.ms had passed, because the record's timestamp or the broker's
    /// clock or time index was wrong; or a broker deleted more records than an operator had requested.
    DeletedEarly =>
        "Check the brokers' clocks and, after a power loss, their time indexes, or set message.timestamp.type=LogAppendTime if the producers' timestamps are wrong.";
    /// A replica was offline for longer than delete.retention.ms and missed a transaction marker, which its leader had
    /// removed by then. On that replica, the producer's next marker determines the outcome of the records.
    MarkerMissed =>
        "Set delete.retention.ms above the longest outage of a replica, or rebuild a replica that was down for longer.";
    /// The program failed to initialise: its client was rejected, or its coordinator did not respond.
    CouldNotStart => "Retry the start until the coordinator responds, and fix the setting that a rejection names.";
    /// The program itself was paused, so its client could not send the record in time.
    Paused => "Set delivery.timeout.ms above the program's longest pause, and handle sends that fail.";
    /// The group processed the records but did not commit them.
    NotCommitted => "Commit after processing, and retry a commit that fails.";
    /// The handler keeps failing on a record, so the group is stuck or its client redelivers the whole batch.
    HandlerFails => "Limit the attempts for a record, then write it to a dead-letter topic and commit past it.";
    /// The handler took longer than max.poll.interval.ms, so the member lost its partitions before it committed.
    PollTimeout =>
        "Lower max.poll.records or raise max.poll.interval.ms, so that each batch finishes before the next poll is due.";
    /// A member's program exited with an error and never got past these records.
    ProgramFailed => "Handle the error that ended the program, or have a supervisor restart it.";
    /// A member rejoined its group repeatedly without receiving any records in between.
    RebalanceLoop =>
        "Set session.timeout.ms and max.poll.interval.ms above the longest pause and the slowest batch of a member.";
    /// The member's assignor uses the eager protocol, so the member revokes all of its partitions in every rebalance.
    EagerRebalance => "Use the cooperative-sticky assignor, or group.protocol=consumer.";
    /// The group is stable, but no member was assigned the partition. Kafka and its clients miss a rebalance if a
    /// static member restarts while partitions are added to its topic or while it transfers a partition, if a
    /// coordinator moves while the group is downgraded to the classic protocol, or if the assignment is sent in
    /// response to a late heartbeat. kafkajs matches a subscription pattern only once.
    NeverAssigned =>
        "Alert on partitions that have lag and no owner, and force a rebalance by adding or removing a member.";
    /// No member of the group was running.
    NoMember => "Run several members, and have a supervisor restart those that stop.";
    /// Records with the same key were sent to different partitions.
    KeyMoved =>
        "Use one partitioner in all producers, and do not add partitions to a topic whose keys must stay in order.";
    /// The records are in different partitions, and Kafka does not order records across partitions.
    SeveralPartitions => "Give records that must stay in order the same key, or use a single partition.";
    /// The consumer uses isolation.level=read_uncommitted, so it also receives records of open and aborted
    /// transactions.
    ReadUncommitted => "Set isolation.level=read_committed.";
    /// The program aborted a transaction without rewinding its consumer, so it never processed those records again.
    NotRewound => "After an abort, seek the consumer back to its committed offsets.";
    /// The code of a library test has moved its position past a record that it had not finished.
    SkippedBySeek => "Seek to the offset of the first unfinished record: one more than that of the last finished one.";
    /// The response to a call was lost, so the program retried the call and the service performed it twice.
    ResponseLost => "Send an idempotency key with each call, so that the service can recognise a retry.";
    /// The program received the record once but processed it twice.
    RepeatedByProgram => "Retry only the step that failed, or make the work idempotent.";
    /// A transaction was aborted and its input records were processed again. Kafka cannot roll back effects outside its
    /// topics.
    ReprocessedAfterAbort =>
        "Make effects outside Kafka idempotent, or let a read_committed consumer of the output perform them.";
    /// The program committed the offsets outside the transaction, and only one of the two commits took effect.
    OffsetsOutsideTransaction => "Commit the offsets with sendOffsetsToTransaction(), and set enable.auto.commit=false.";
    /// The partition's new owner started at the committed offset while a transaction with a later offset was still
    /// open.
    PendingOffsets =>
        "Use brokers and clients of Kafka 2.5 or later with isolation.level=read_committed, which wait for pending offsets (KIP-447).";
    /// The coordinator aborted the transaction after transaction.timeout.ms. The producer's subsequent records were
    /// rejected, or were committed without the earlier ones.
    TransactionTimeout =>
        "Keep transactions shorter than transaction.timeout.ms, and redo the whole transaction after an abort.";
    /// Two instances use the same transactional.id or group.instance.id, and Kafka fenced the older one.
    Fenced => "Give each running instance its own transactional.id and group.instance.id.";
    /// The coordinator expired the producer's transactional.id, which had been unused for
    /// transactional.id.expiration.ms.
    ProducerExpired =>
        "Create a new producer after this error, or set transactional.id.expiration.ms above its longest idle time.";
    /// A delayed EndTxn request arrived during the next transaction and ended that one instead.
    LateEnd => "Use transaction.version=2 with a client that supports it (KIP-890).";
    /// A delayed batch was appended after its transaction had ended.
    LateAppend =>
        "Use Kafka 3.6 or later with transaction verification, and transaction.version=2 if the client supports it (KIP-890).";
    /// A leader had discarded its producer state, and appended records from a process that had already been replaced.
    ProducerForgotten =>
        "Use Kafka 3.6 or later with transaction verification, and keep producer.id.expiration.ms above the longest pause.";
    /// The coordinator accepted a commit without checking that it came from a current member.
    UnfencedCommit => "Commit as a member of the group: in a transaction, pass the consumer's group metadata (KIP-447).";
    /// A member committed an offset from before it last lost the partition, or its request arrived late, which undid
    /// later commits.
    StaleCommit => "Discard the stored offsets of a revoked partition, and never retry a commit after a later one.";
    /// The assignor gave a partition to a member before the previous owner had revoked it.
    NotRevoked =>
        "Stop work on a partition when it is revoked or lost, and use a client with the fix for KAFKA-14639 (Java: 3.6).";
    /// A member's process had exited, but the coordinator never removed the member.
    DeadMemberKept => "Lower session.timeout.ms for static members, and use Kafka 3.0 or later (KAFKA-9752, KAFKA-12890).";
    /// A share group member held the record for longer than share.record.lock.duration.ms, so it was redelivered.
    LockExpired => "Acknowledge records sooner or raise share.record.lock.duration.ms, and make the work idempotent.";
    /// A share group member lost its acquisition lock before acknowledging the record, because the partition's leader
    /// changed or the member's connection closed.
    LockLost => "Make the work idempotent, because a share group delivers at least once.";
    /// The share group archived the record after share.delivery.count.limit delivery attempts.
    DeliveryLimit =>
        "Raise share.delivery.count.limit, or write the record to a dead-letter topic before its last attempt ends.";
    /// The program rejected the record, so it is never redelivered to the share group.
    Rejected => "Release a record that may succeed later, and write it to a dead-letter topic before you reject it.";
    /// The record was redelivered to its share group after later records had been processed.
    Redelivered => "Use a consumer group if the order of records matters.";
    /// Several members of a share group processed records of the same partition concurrently.
    SharedPartition => "Use a consumer group if the order of records matters.";
    /// The program wrote an output for the record, but with other content than its contract requires.
    OutputDiffers => "Retry the record until it has its usual result, or list a field that may differ in the contract's `mask`.";
    /// An aggregate, an entry of a keyed store or the number of some outputs differs from the serial run.
    TotalDiffers => "Commit only after the write has succeeded, and store an id or the offset with it so that a repetition changes nothing.";
    /// An older record overwrote the value of a newer one.
    StaleValue => "Store the offset or a version with the value, so that the store or the readers of the topic keep only the newest.";
    /// The outputs of one key went to several partitions.
    KeyNotKept => "If their order matters, send each output with the key of its input.";
    /// A request failed, and has caused some of its outputs but not the others.
    FailedInPart => "Write one output in the request, and derive the others from it: an outbox in the same transaction, or a consumer of the record.";
    /// A request was passed on after a later one with the same key.
    ReorderedBetweenHops => "Hold back the later requests of a key until the earlier one is acknowledged.";
    /// A bug: a leader or a coordinator acknowledged a write before its followers had replicated it.
    AcknowledgedEarly in Broker => REPORT;
    /// A bug: the producer reported the wrong offset to its application, or reported failure for a record that was
    /// written.
    WrongSendResult in Either => REPORT;
    /// A bug: the leader mistook a new batch for a retry and did not append it, or the producer gave two batches the
    /// same sequence number (KAFKA-14397).
    FalseDuplicate in Client =>
        "Upgrade the library, or wait for each send before the next and create a new producer after a failed one.";
    /// A bug: compaction removed the last committed record of a key, or a transaction marker whose records still exist.
    RemovedByCompaction in Broker => REPORT;
    /// A bug: a broker returned a record above its high watermark to a consumer.
    ReadAboveHighWatermark in Broker => REPORT;
    /// A bug: the last stable offset advanced past an open transaction.
    ReadPastOpenTransaction in Broker => REPORT;
    /// A bug: a read_committed consumer received an aborted record. Either the broker did not list the aborted
    /// transaction, or the client did not filter it out.
    AbortNotSkipped in Either => REPORT;
    /// A bug: a poll skipped records at the consumer's position or returned earlier ones, or no poll ever returned
    /// them.
    WrongRecordsPolled in Either => REPORT;
    /// A bug: a consumer treated its position as out of range or truncated, although the log contains it.
    SpuriousReset in Either => REPORT;
    /// A bug: a member or a coordinator did not resume from the group's last accepted commit, although no log lost that
    /// commit.
    WrongCommittedOffset in Either => REPORT;
    /// A bug: a new coordinator did not load the group's last generation and members, although they are in its log.
    GenerationForgotten in Broker => REPORT;
    /// A bug: the group has running members, but none of them is assigned the partition.
    NoOwner in Either => "Alert on partitions that have lag and no owner, and restart the members.";
    /// A bug: a transaction stays open in a partition forever. Either its coordinator never wrote the marker there, or
    /// the log lost track of the marker.
    TransactionNotEnded in Broker => "Find the transaction with kafka-transactions find-hanging, and abort it (KIP-664).";
    /// A bug: the outcome of a transaction in the log differs from what commit or abort returned to the program.
    WrongOutcome in Either => REPORT;
    /// A bug: Kafka accepted a record, a commit or a marker from a producer or coordinator that had been replaced, or
    /// the controller accepted an ISR change from a leader with a stale view of the partition.
    NotFenced in Broker => REPORT;
    /// A bug: a leader completed a share group record that no member had acknowledged, or lost an acknowledgement.
    WrongShareState in Broker => REPORT;
    /// A bug: a producer never sends to a partition again, although the cluster has recovered.
    SendStuck in Client => "Upgrade the library, or create a new producer when sends keep expiring on a healthy cluster.";
    /// No single cause could be identified in the history.
    Unexplained => "Follow the evidence in the trial's page (`retrial run --html`) and in the programs' output (`retrial run --logs`).";
}

named!(Cause);
