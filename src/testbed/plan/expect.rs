//! The expectations of a trial: a guarantee's verdict with its cause, or a fact.

use std::{fmt, str::FromStr};

use retrial_types::{Offset, TopicPartition};
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Deserializer, Serialize};

use crate::named;

use super::written::{Written, read, written};
use super::{Guarantee, Span, whole::is_default};

/// A record in a log: `orders-0@2`.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
#[allow(missing_docs)]
pub struct RecordAt {
    pub partition: TopicPartition,
    pub offset: Offset,
}

impl fmt::Display for RecordAt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{}", self.partition, self.offset)
    }
}

fn record_at(text: &str) -> Option<RecordAt> {
    let (partition, offset) = text.split_once('@')?;
    Some(RecordAt {
        partition: TopicPartition::try_from(partition.to_owned()).ok()?,
        offset: Offset(offset.parse().ok()?),
    })
}

impl FromStr for RecordAt {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        record_at(text).ok_or_else(|| {
            format!("`{text}` is not a record: expected topic-partition@offset, like orders-0@2")
        })
    }
}

impl Written for RecordAt {
    const EXPECTED: &'static str = "a record in quotes, like \"orders-0@2\"";

    fn from_text(text: &str) -> Result<Self, String> {
        text.parse()
    }
}

written!(RecordAt as text);

/// One record, or several: `orders-0@2..4`.
struct Range(Vec<RecordAt>);

/// The longest range of records, which keeps a list of them readable.
const LONGEST_RANGE: i64 = 10_000;

impl Written for Range {
    const EXPECTED: &'static str = RecordAt::EXPECTED;

    fn from_text(text: &str) -> Result<Self, String> {
        let Some((first, last)) = text.split_once("..") else {
            return Ok(Range(vec![text.parse()?]));
        };
        let first: RecordAt = first.parse()?;
        let last: i64 =
            last.parse().map_err(|_| format!("`{last}` is not the last offset of a range"))?;
        if last < first.offset.0 || last - first.offset.0 >= LONGEST_RANGE {
            return Err(format!("`{text}` is no range of up to {LONGEST_RANGE} records"));
        }
        let offsets = first.offset.0..=last;
        Ok(Range(
            offsets.map(|offset| RecordAt { offset: Offset(offset), ..first.clone() }).collect(),
        ))
    }
}

impl<'de> Deserialize<'de> for Range {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        read(deserializer)
    }
}

pub(crate) fn records<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Vec<RecordAt>, D::Error> {
    let ranges: Vec<Range> = Deserialize::deserialize(deserializer)?;
    Ok(ranges.into_iter().flat_map(|range| range.0).collect())
}

fn some_records<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Option<Vec<RecordAt>>, D::Error> {
    records(deserializer).map(Some)
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[allow(missing_docs, reason = "a doc line would be part of the schema")]
pub enum ExpectedVerdict {
    /// The guarantee holds, and the trial had something to check.
    Holds,
    /// The guarantee is broken, for the stated cause.
    Violated,
}

/// The cause of a broken guarantee. The checker finds it in the history.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub enum Cause {
    /// A commit covered records that were not processed yet, and then the member failed.
    CommittedBeforeProcessing,
    /// A member processed records and died before it committed them. The next process processed them again.
    ReprocessedAfterRestart,
    /// A member processed records and lost the partition before it committed them. The next owner processed them
    /// again.
    ReprocessedAfterRebalance,
    /// After an error close() committed records that were returned but not processed.
    ClosedAfterError,
    /// Records were handed off to another task and committed. The task did not finish them.
    HandedOff,
    /// The handler failed on the record, and the loop went on with the next one.
    SkippedAfterError,
    /// The record was acknowledged while it was only in the page cache. Then the power failed.
    UnflushedPowerLoss,
    /// The leader failed before the next leader had the record. The record was then truncated.
    TruncatedAfterElection,
    /// The controllers lost committed metadata, and the cluster went on without it.
    MetadataLost,
    /// A replica that was not in sync became the leader. The records that it lacked are lost.
    UncleanElection,
    /// Bytes of the log were damaged on the disk.
    DamagedLog,
    /// The disk with the record was wiped.
    WipedDisk,
    /// A follower did not truncate records that its leader lacks, and fetched the next ones after them.
    NotTruncated,
    /// A follower that did not know a later leader epoch kept records that its leader had truncated.
    StaleFollower,
    /// A follower showed records as committed before it truncated them.
    ShownBeforeTruncation,
    /// The partition had fewer in-sync replicas than min.insync.replicas.
    NotEnoughReplicas,
    /// A replica in the ISR did not copy the records in time, so the leader did not acknowledge them.
    NotReplicated,
    /// The partition had no leader, or its leader did not answer the client in time.
    NoLeader,
    /// The record or its batch is larger than the producer, the topic or the broker allows.
    RecordTooLarge,
    /// The topic does not accept such a record: its timestamp is too far from the broker's clock, or it has no key and
    /// the topic is compacted.
    InvalidRecord,
    /// The topic was deleted. If it is created again, a commit of the old one may pass over records of the new one.
    TopicDeleted,
    /// The producer's buffer was full for longer than max.block.ms, or at all in librdkafka.
    BufferFull,
    /// The broker could not write to its disk.
    DiskFailed,
    /// The disk reported a sync that it had not done.
    LyingDisk,
    /// The program ended before its client had sent the record, or had committed the record's transaction.
    NeverSent,
    /// A batch was appended, but its answer was lost. The leader appended the retry too.
    RetryDuplicate,
    /// A batch's retry was appended after a later batch.
    RetryReorder,
    /// A producer's process ended while a request of it waited at the leader. A record of its next process was appended first.
    OvertakenAfterRestart,
    /// A leader appended a later batch before an earlier one, and then refused the earlier one for good.
    SequenceGap,
    /// The application sent the record again, because it did not know the outcome of the first send.
    Resent,
    /// The consumer had no committed offset, or its position was out of range. It started at the end of the log and
    /// skipped the records before it.
    ResetToLatest,
    /// The consumer had no committed offset, or its position was out of range. It started at the beginning of the log
    /// and repeated records.
    ResetToEarliest,
    /// An operator or another program changed or deleted the group's committed offset.
    OffsetsReset,
    /// The coordinator deleted the group's committed offset, because the group had no member for
    /// offsets.retention.minutes. Before Kafka 2.1 it was enough that the commit was so old.
    OffsetsExpired,
    /// Retention or an operator deleted the record before the group had read it.
    DeletedBeforeRead,
    /// Retention deleted the record before retention.ms had passed, because the record's timestamp or the broker's clock
    /// was wrong. Or a broker deleted more records than an operator had named.
    DeletedEarly,
    /// A replica was away for longer than delete.retention.ms, and missed the marker of a transaction, which its leader had
    /// removed by then. On that replica the producer's next marker decides on the records.
    MarkerMissed,
    /// The program could not start its work: its client was refused, or its coordinator did not answer.
    CouldNotStart,
    /// The program itself stood still, so its client could not send the record in time.
    Paused,
    /// The group processed the records and did not commit them.
    NotCommitted,
    /// The handler fails on a record. So the group does not go on, or its client hands it the whole batch again.
    HandlerFails,
    /// The handler took longer than max.poll.interval.ms, so the member lost its partitions before it committed.
    PollTimeout,
    /// The program of a member ended with an error, and did not get past these records afterwards.
    ProgramFailed,
    /// A member joined its group again and again, and got no record in between.
    RebalanceLoop,
    /// The member's assignor uses the eager protocol, so the member gives up all of its partitions in each rebalance.
    EagerRebalance,
    /// The group is stable, and no member got the partition. Kafka and its clients miss a rebalance if a static member restarts
    /// while its topic grows or while it hands a partition over, if a coordinator moves while the group goes back to the classic
    /// protocol, or if a late heartbeat gets the assignment. kafkajs looks for the topics of a pattern only once.
    NeverAssigned,
    /// No member of the group was running.
    NoMember,
    /// Records of one key went to several partitions.
    KeyMoved,
    /// The records are in several partitions. Kafka keeps no order between partitions.
    SeveralPartitions,
    /// The consumer has isolation.level=read_uncommitted, so it also gets records of open and aborted transactions.
    ReadUncommitted,
    /// The program aborted a transaction and did not move its consumer back, so it never processed those records again.
    NotRewound,
    /// The answer to a call did not come, so the program made the call again, and the service did its work twice.
    AnswerLost,
    /// The program got the record once, and did its work twice.
    RepeatedByProgram,
    /// A transaction was aborted, and its records were processed again. Kafka undoes no effect outside of its topics.
    ReprocessedAfterAbort,
    /// The program committed the offsets outside of the transaction, and only one of the two took effect.
    OffsetsApart,
    /// A new owner of the partition started at the committed offset while a transaction with a later one was open.
    PendingOffsets,
    /// The coordinator aborted the transaction after transaction.timeout.ms. The producer's next records were refused, or
    /// were committed without the earlier ones.
    TransactionTimeout,
    /// Two programs have the same transactional.id or group.instance.id, and Kafka fenced the older one.
    Fenced,
    /// Kafka had deleted the producer's identity, because the producer had not used it for
    /// transactional.id.expiration.ms.
    ProducerExpired,
    /// A delayed request to end a transaction arrived during the next one, and ended that.
    LateEnd,
    /// A delayed batch was appended after its transaction had ended.
    LateAppend,
    /// A leader had deleted what it knew of the producer, and appended records of a process that was already replaced.
    ProducerForgotten,
    /// The coordinator accepted a commit without asking whether it came from a member.
    UnfencedCommit,
    /// A member committed an offset from before it had last lost the partition, or its request arrived late. So it undid
    /// later commits.
    StaleCommit,
    /// The assignor gave a partition to a member before its owner had given it up.
    NotRevoked,
    /// The process of a member had ended, and the coordinator never removed the member.
    DeadMemberKept,
    /// A member of a share group kept the record for longer than share.record.lock.duration.ms, so it was delivered again.
    LockExpired,
    /// A member of a share group lost its lock before it acknowledged the record: the partition got another leader, or
    /// the member's connection ended.
    LockLost,
    /// The share group gave the record up after share.delivery.count.limit deliveries.
    DeliveryLimit,
    /// The program rejected the record, so its share group never gets it again.
    Rejected,
    /// The record came back to its share group, which had gone on with later ones.
    Redelivered,
    /// Several members of a share group worked on one partition at the same time.
    SharedPartition,
    /// A bug: a leader or a coordinator confirmed a write before its followers had it.
    AnsweredEarly,
    /// A bug: the producer told its program another offset than the record has, or a failure of a record that is written.
    WrongAnswer,
    /// A bug: the leader took a new batch for the retry of an earlier one, and did not append it. Or the producer gave
    /// both the same sequence number (KAFKA-14397).
    TakenForDuplicate,
    /// A bug: compaction removed the last committed record of a key, or a marker whose records are still there.
    RemovedByCompaction,
    /// A bug: a broker gave a consumer a record above its high watermark.
    ReadAboveHighWatermark,
    /// A bug: the last stable offset passed a transaction that was open.
    ReadPastOpenTransaction,
    /// A bug: a consumer with read_committed got an aborted record. The broker did not list its transaction, or the client
    /// did not skip it.
    AbortNotSkipped,
    /// A bug: a poll left out records at the consumer's position or returned earlier ones, or no poll returns them.
    WrongRecordsPolled,
    /// A bug: a consumer took its position for out of range or truncated, although the log has it.
    PositionGivenUp,
    /// A bug: a member or a coordinator did not go on at the group's last accepted commit, although no log has lost that.
    WrongCommittedOffset,
    /// A bug: a new coordinator did not load the group's last generation with its members, although its log has them.
    GenerationForgotten,
    /// A bug: the group has members that run, and none of them gets the partition.
    NoOwner,
    /// A bug: a partition holds a transaction open for good. Its coordinator never ended it there, or the log forgot the
    /// marker.
    TransactionNotEnded,
    /// A bug: the records of a transaction count otherwise than its program was told.
    WrongOutcome,
    /// A bug: Kafka took a record, a commit or a marker from a producer or a coordinator that another had replaced. Or the
    /// controller took an ISR from a leader that did not know the partition's last change.
    NotFenced,
    /// A bug: a leader finished a record of a share group that no member had finished, or forgot an acknowledgement.
    WrongShareState,
    /// A bug: a producer never sends to a partition again, although the cluster has healed.
    SendStuck,
    /// The history shows no single cause.
    Unexplained,
}

/// The seeds of a sweep on which an expectation must be met.
#[derive(Clone, Copy, PartialEq, Default, Debug)]
#[allow(missing_docs)]
pub enum Tolerance {
    #[default]
    EverySeed,
    SomeSeed,
    /// At least this share of them.
    Rate(f64),
}

impl fmt::Display for Tolerance {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Tolerance::EverySeed => f.write_str("every-seed"),
            Tolerance::SomeSeed => f.write_str("some-seed"),
            Tolerance::Rate(share) => write!(f, "rate >= {share}"),
        }
    }
}

/// Reads `rate >= 0.2`.
fn rate(text: &str) -> Option<f64> {
    let share = text.strip_prefix("rate")?.trim().strip_prefix(">=")?.trim();
    share.parse().ok().filter(|share| (0.0..=1.0).contains(share))
}

impl Written for Tolerance {
    const EXPECTED: &'static str = "text in quotes, like \"some-seed\"";

    fn from_text(text: &str) -> Result<Self, String> {
        match text {
            "every-seed" => Ok(Tolerance::EverySeed),
            "some-seed" => Ok(Tolerance::SomeSeed),
            _ => rate(text).map(Tolerance::Rate).ok_or_else(|| {
                format!(
                    "`{text}` does not say on how many seeds: write \"every-seed\", \"some-seed\" or \"rate >= 0.2\""
                )
            }),
        }
    }
}

written!(Tolerance as text);

/// `"= 10"`, `">= 1"`, `"< 30s"`; a bare value means equality.
#[derive(Clone, PartialEq, Debug)]
#[allow(missing_docs)]
pub enum Comparison {
    Equal(i64),
    AtLeast(i64),
    AtMost(i64),
    MoreThan(i64),
    LessThan(i64),
}

impl fmt::Display for Comparison {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Comparison::Equal(value) => write!(f, "= {value}"),
            Comparison::AtLeast(value) => write!(f, ">= {value}"),
            Comparison::AtMost(value) => write!(f, "<= {value}"),
            Comparison::MoreThan(value) => write!(f, "> {value}"),
            Comparison::LessThan(value) => write!(f, "< {value}"),
        }
    }
}

impl Written for Comparison {
    const EXPECTED: &'static str = "a comparison in quotes, like \">= 1\"";

    fn from_text(written: &str) -> Result<Self, String> {
        let text = written.trim();
        // The longer signs first.
        type Make = fn(i64) -> Comparison;
        let signs: [(&str, Make); 5] = [
            (">=", Comparison::AtLeast),
            ("<=", Comparison::AtMost),
            (">", Comparison::MoreThan),
            ("<", Comparison::LessThan),
            ("=", Comparison::Equal),
        ];
        let sign = signs.iter().find_map(|(sign, make)| Some((*make, text.strip_prefix(sign)?)));
        let (make, number) = sign.unwrap_or((Comparison::Equal, text));
        let number = number.trim();
        if let Ok(number) = number.parse() {
            return Ok(make(number));
        }
        // A time counts as milliseconds.
        let millis = number.parse::<Span>().ok().map(|span| i64::try_from(span.0.as_millis()));
        match millis {
            Some(Ok(millis)) => Ok(make(millis)),
            _ => Err(format!(
                "`{written}` is no comparison: expected =, >, <, >= or <= and a whole number"
            )),
        }
    }

    fn from_number(number: i64) -> Option<Self> {
        Some(Comparison::Equal(number))
    }
}

written!(Comparison as number_or_text);

/// A number that is measured at the end, or when a step fires.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub enum FactKind {
    /// Partitions of a topic: of = "orders".
    Partitions,
    /// The first offset of a partition's log: of = "orders-0".
    LogStart,
    /// The offset that the next record of a partition will get: of = "orders-0".
    LogEnd,
    /// A group's committed offset of a partition: of = "billing orders-0".
    Committed,
    /// Records between a group's committed offset and the end of the log: of = "billing orders-0".
    Lag,
    /// The generation of a group: of = "billing".
    Generation,
    /// Completed rebalances of a group: of = "billing".
    Rebalances,
    /// Errors with that `name` at an actor or machine: of = "billing/1".
    Error,
    /// Records in the log of a topic or partition: of = "orders".
    Records,
    /// Records acknowledged to a producer: of = "shop".
    Acked,
    /// Records that poll() returned to a group, member or reader: of = "billing".
    Delivered,
    /// Records that the handlers of a group, member or reader finished.
    Processed,
    /// The longest time between two records that a group or member processed, in milliseconds or like "<= 30s". For
    /// one partition: of = "billing orders-0".
    Standstill,
    /// The longest time for which a partition was between two owners, in milliseconds: of = "billing", or
    /// "billing orders-0".
    Unowned,
    /// The longest time for which two members both took a partition for their own, in milliseconds: of = "billing", or
    /// "billing orders-0".
    Overlap,
    /// Times a partition went from one member to another: of = "billing", or "billing orders-0".
    Moves,
    /// The number of the member that owns a partition in the group's last generation, 0 for none: of = "billing orders-0".
    Owner,
    /// Partitions that a member owns in its group's last generation: of = "billing/1".
    Owned,
    /// Members of a group that own no partition in its last generation.
    IdleMembers,
    /// Batches appended to a topic or partition: of = "orders-0".
    Batches,
    /// Repeated batches that the leader recognised, of a topic or partition.
    Deduplicated,
    /// Times a producer sent a batch again, after the error of that `name` if given: of = "shop".
    Retries,
    /// The number of the broker that leads a partition, -1 for none: of = "orders-0".
    Leader,
    /// The leader epoch of a partition: of = "orders-0".
    Epoch,
    /// In-sync replicas of a partition: of = "orders-0".
    Isr,
    /// The high watermark of a partition's leader: of = "orders-0".
    Hw,
    /// Changes of a partition's leader by the controller: of = "orders-0".
    Elections,
    /// Times a leader sent a consumer to a follower in its rack: of = "billing".
    SentToFollower,
    /// Partitions of topics that a broker leads: of = "b1".
    Leads,
    /// Partitions of topics of which a broker has a copy: of = "b4".
    Replicas,
}

fn one_or_several(generator: &mut SchemaGenerator) -> Schema {
    let cause = generator.subschema_for::<Cause>();
    json_schema!({ "anyOf": [cause, { "type": "array", "items": cause }] })
}

/// An expected result of the trial: a guarantee with its verdict, or a fact.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
#[allow(missing_docs)]
pub enum Expectation {
    Guarantee {
        /// The guarantee to check.
        guarantee: Guarantee,
        /// The subject: orders, orders-0, shop, billing.
        of: String,
        /// The expected verdict.
        verdict: ExpectedVerdict,
        /// Exactly the records for which the guarantee is violated: orders-0@2..4.
        #[serde(
            default,
            skip_serializing_if = "Option::is_none",
            deserialize_with = "some_records"
        )]
        records: Option<Vec<RecordAt>>,
        /// The number of these records.
        count: Option<Comparison>,
        /// The cause of the violation, or a list of all causes if it has several.
        #[serde(default, rename = "cause", skip_serializing_if = "Vec::is_empty")]
        #[schemars(schema_with = "one_or_several")]
        causes: Vec<Cause>,
        /// The seeds on which it must be met: "every-seed", "some-seed", "rate >= 0.2".
        #[serde(default, skip_serializing_if = "is_default")]
        over: Tolerance,
        /// A text for the report, printed if the expectation is met.
        say: Option<String>,
    },
    Fact {
        /// The fact to measure.
        fact: FactKind,
        /// The subject: orders, orders-0, shop, billing.
        of: String,
        /// The error to count, or the error that caused the retries.
        name: Option<String>,
        /// The fact's value: "= 10", ">= 1", "< 30s".
        is: Comparison,
        /// The step at which the fact is measured. Without it, the fact is measured at the end.
        after: Option<String>,
        /// Time after that step.
        #[serde(default, skip_serializing_if = "is_default")]
        wait: Span,
        /// The seeds on which it must be met: "every-seed", "some-seed", "rate >= 0.2".
        #[serde(default, skip_serializing_if = "is_default")]
        over: Tolerance,
        /// A text for the report, printed if the expectation is met.
        say: Option<String>,
    },
}

named!(ExpectedVerdict, Cause, FactKind);
