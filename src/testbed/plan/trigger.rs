//! When a step fires: at a time, on an event, or some time after another step.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::named;

use super::{RecordAt, Span};

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
#[allow(missing_docs, reason = "a doc line would be part of the schema")]
pub enum Trigger {
    /// Time since the trial began.
    At(Span),
    /// At the end of the `count`-th matching event, before any other event. With `after`, only events since that step
    /// count. With `record`, the event concerns that record: a commit that covers it, or a poll that returned it.
    When {
        /// The event that it waits for.
        #[serde(rename = "when")]
        event: EventName,
        /// The machine, client, topic or partition of the event.
        of: Option<String>,
        /// The record that the event concerns: orders-0@2.
        record: Option<RecordAt>,
        /// The number of matching events to wait for.
        #[serde(default = "one")]
        count: u64,
        /// The step that must fire first.
        after: Option<String>,
    },
    /// Some time after another step fired.
    After {
        /// The step that must fire first.
        #[serde(rename = "after")]
        step: String,
        /// Time after that step.
        #[serde(default)]
        wait: Span,
    },
}

impl Trigger {
    /// Returns the id of the step that must fire first, if there is one.
    pub fn after(&self) -> Option<&str> {
        match self {
            Trigger::At(_) => None,
            Trigger::When { after, .. } => after.as_deref(),
            Trigger::After { step, .. } => Some(step),
        }
    }
}

pub(crate) fn one() -> u64 {
    1
}

/// Events a step or an actor can wait for.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub enum EventName {
    /// A producer's send() was called.
    Sent,
    /// A leader appended a batch to a topic's partition.
    Appended,
    /// A producer learnt that its record was acknowledged.
    Acked,
    /// A producer learnt that its send failed, or that the outcome stays unknown.
    Failed,
    /// A producer has sent all records, knows the outcome of each, and is closed.
    Done,
    /// A consumer's poll() returned records.
    Polled,
    /// A handler started to process a record.
    Processing,
    /// A handler finished a record.
    Processed,
    /// A consumer sent a commit, and has no answer yet.
    Committing,
    /// A consumer's commit was accepted.
    Committed,
    /// A consumer's commit failed.
    CommitFailed,
    /// A member got its assignment in a new generation of its group.
    Joined,
    /// A consumer knows the offset at which it starts to read a partition.
    Positioned,
    /// A member left its group: it was closed, or max.poll.interval.ms passed.
    Left,
    /// A group completed a rebalance: a new generation has its assignment.
    Rebalanced,
    /// A machine's program has started.
    Started,
    /// A log was truncated: recovery found a partly written batch, or a follower had records that its leader lacks.
    Truncated,
    /// The controller made another replica the leader of a partition; `of` may be that replica's broker.
    Elected,
    /// A broker learnt that it leads a partition.
    Leads,
    /// A follower fetched a batch from its leader.
    Replicated,
    /// A follower learnt that its log diverges from its leader's, and has not truncated it yet.
    Diverged,
    /// A leader asked the controller to change the ISR, and has no answer yet.
    IsrChangeRequested,
    /// The controller removed replicas from a partition's ISR; `of` may be a broker that left it.
    IsrShrunk,
    /// The controller added replicas to a partition's ISR; `of` may be a broker that joined it.
    IsrExpanded,
    /// A controller became the active one.
    ControllerElected,
    /// The controller fenced a broker: its session ended, or it shut down.
    Fenced,
    /// The controller unfenced a broker, which can now lead partitions.
    Unfenced,
    /// A call of an application or a client failed, or a handler failed.
    Error,
    /// A program called beginTransaction().
    TransactionBegun,
    /// A member added the offsets of its batch to its transaction.
    OffsetsSent,
    /// A program called commitTransaction() or abortTransaction(), and has no answer yet.
    TransactionEnding,
    /// A program learnt that its transaction is committed.
    TransactionCommitted,
    /// A program learnt that its transaction is aborted.
    TransactionAborted,
    /// A coordinator decided how a transaction ends.
    TransactionDecided,
    /// A service has done the work of a call, and has not answered yet.
    Called,
    /// A broker has recovered its logs, and listens.
    Ready,
    /// A log was read from the disk at a start, and had no partly written batch.
    Recovered,
    /// A log's records are on the disk.
    Synced,
    /// A leader recognised a retry, and has not answered it yet.
    Deduplicated,
    /// A leader refused a batch.
    AppendRejected,
    /// Retention or an operator moved the start of a log.
    LogStartMoved,
    /// Compaction rewrote a log.
    Compacted,
    /// A broker learnt that it follows a partition.
    Follows,
    /// A replica's high watermark moved.
    HighWatermarkMoved,
    /// A leader got the controller's answer to its change of the ISR.
    IsrChangeCompleted,
    /// The controller created a partition.
    Created,
    /// The controller found no replica that may lead a partition.
    Leaderless,
    /// The controller gave a partition other replicas.
    Reassigned,
    /// The controller deleted a topic.
    TopicDeleted,
    /// The controller registered a new process of a broker.
    Registered,
    /// A controller voted for a candidate.
    Voted,
    /// A node appended a batch to its metadata log.
    MetadataAppended,
    /// A broker applied metadata.
    MetadataApplied,
    /// A coordinator read a group from its log, or a leader the state of a share group.
    GroupLoaded,
    /// A coordinator added a member to its group.
    MemberAdded,
    /// A coordinator removed a member from its group.
    MemberRemoved,
    /// A coordinator began a rebalance.
    RebalanceStarted,
    /// A group of KIP-848 came closer to its assignment. Classic groups have only `rebalance-started` and `rebalanced`.
    Rebalancing,
    /// A coordinator accepted offsets, and has not answered yet.
    OffsetsAccepted,
    /// A coordinator refused offsets.
    OffsetsRejected,
    /// A coordinator deleted committed offsets.
    OffsetsRemoved,
    /// A transaction coordinator could not write a marker.
    MarkerRejected,
    /// A leader locked records for a member of a share group.
    Acquired,
    /// A leader ended the lock of a member of a share group.
    Settled,
    /// A member of a share group has the answer to its acknowledgement.
    Acknowledged,
    /// A member gave up partitions, or lost them.
    Revoked,
    /// A producer sent a batch again.
    Retried,
    /// A producer raised its own epoch.
    EpochBumped,
}

named!(EventName);
