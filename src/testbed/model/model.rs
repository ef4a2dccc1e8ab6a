//! Defines the tables of a finished history.

use std::{ops::Deref, sync::Arc};

use retrial_history::{
    AppendedRecord, Cleaning, Event, EventId, FaultKind, History, NodeName, Phase, RecordId,
    TransactionOutcomes,
};
use retrial_types::{Offset, SortedMap, TopicPartition};
use rustc_hash::FxHashMap as HashMap;

use crate::groups::{Activity, Commit, GroupLog};
use crate::records::{Acked, FinalLog, Likeness};
use crate::{effective_ownership::EffectiveOwnerships, shares::ShareGroup};
use crate::{index::Indexes, terms::Terms, transactions::Transactions};
use crate::{stored::StoredRecords, timelines::Timelines};

/// In nanoseconds. The runner waits at least this long for a stalled trial before it moves on.
pub const A_MINUTE: u64 = 60_000_000_000;

/// A table keyed by group and partition.
type ByGroup<'a, T> = SortedMap<(&'a str, &'a TopicPartition), T>;

/// A finished history with its tables. It dereferences to its [`Timelines`]. Each list is in event order.
pub struct Model<'a> {
    /// The history that the tables are about.
    pub history: &'a History,
    pub(crate) timelines: Timelines,
    pub(crate) indexes: Indexes,
    pub(crate) subjects: crate::subjects::Subjects,

    /// The event at which each attempt at a record was sent.
    pub sent: HashMap<&'a RecordId, EventId>,
    /// The event at which each attempt's outcome became known.
    pub(crate) ended: HashMap<&'a RecordId, EventId>,
    /// The records of real programs that have the content of an earlier one, by producer and number.
    pub(crate) equals: HashMap<(&'a str, u64), Likeness<'a>>,
    /// The `SendEnded` events of all sends.
    pub send_ends: Vec<&'a Event>,
    /// The acknowledged sends.
    pub acked: Vec<Acked<'a>>,
    /// The records that a log has had, although no response gave their offset. Each has the event of its append.
    pub unconfirmed: Vec<Acked<'a>>,
    /// Each client with the partitions to which it has sent, and the acknowledgements that it received from them.
    pub(crate) targets: SortedMap<(&'a NodeName, &'a TopicPartition), Vec<EventId>>,
    /// Batch retries, by machine.
    pub retries: SortedMap<&'a NodeName, Vec<&'a Event>>,
    /// The events at which `initTransactions()` returned or a simulated producer finished, by machine.
    pub producer_events: SortedMap<&'a NodeName, Vec<&'a Event>>,
    /// Transactions, as their programs ran them.
    pub transactions: Transactions<'a>,

    pub(crate) group_of: SortedMap<&'a str, &'a Arc<str>>,
    pub(crate) group_logs: SortedMap<&'a str, GroupLog<'a>>,
    pub(crate) no_group: GroupLog<'a>,
    /// The consumers of real programs whose group the scenario does not declare.
    pub(crate) undeclared: GroupLog<'a>,
    /// The intervals in which each member effectively owned a partition.
    pub effective_ownerships: EffectiveOwnerships<'a>,
    /// Positions set by the members of a group.
    pub positions: ByGroup<'a, Vec<&'a Event>>,
    /// Commits of a group: as its coordinator accepted them, and as its members got the response.
    pub commits: ByGroup<'a, Vec<Commit<'a>>>,
    /// The activity of each consumer, by machine.
    pub activity: HashMap<&'a str, Activity>,
    /// The first time that a record was given to a worker, by group.
    pub handed_off: HashMap<(&'a str, &'a TopicPartition, Offset), EventId>,
    /// The last time that the handler failed on a record, by group.
    pub failed: HashMap<(&'a str, &'a TopicPartition, Offset), EventId>,
    /// The calls that a service accepted without doing the work, by caller.
    pub deduplicated_calls: SortedMap<&'a NodeName, Vec<&'a Event>>,
    /// The calls that got an error response, by caller.
    pub rejected_calls: SortedMap<&'a NodeName, Vec<&'a Event>>,
    /// The locks and acknowledgements of each share group.
    pub shares: SortedMap<&'a str, ShareGroup<'a>>,
    /// The events at which a leader loaded the state of a share partition.
    pub share_loads: ByGroup<'a, Vec<&'a Event>>,
    pub(crate) uncertainties: Vec<&'a Event>,
    /// What the contracts do not permit yet.
    pub questions: Vec<&'a retrial_history::Question>,

    /// The start of each phase.
    pub(crate) phases: Vec<(Phase, &'a Event)>,
    /// The steps that fired.
    pub steps: Vec<&'a Event>,
    /// Every fault that took effect. A step may find its machine already down.
    pub injected: Vec<(EventId, FaultKind)>,
    /// Faults on links, disks, clocks and handlers, and pauses of machines.
    pub faults: Vec<&'a Event>,
    /// The events at which the plan ended a fault, each with the fault's description.
    pub heals: Vec<(&'a Event, &'a str)>,
    pub(crate) terms: Terms<'a>,
    /// Recoveries by partition: the event and where the log then ended.
    pub recoveries: SortedMap<&'a TopicPartition, Vec<(EventId, Offset)>>,
    /// Compactions of logs.
    pub cleanings: Vec<&'a Event>,
    /// Corruptions of logs on disk.
    pub damages: Vec<&'a Event>,

    /// The final logs, as read back at the end of the trial.
    pub logs: SortedMap<&'a TopicPartition, FinalLog<'a>>,
    /// The appended records and the cleanings of the partitions whose final logs do not show them all.
    pub(crate) log_histories: SortedMap<&'a TopicPartition, (&'a [AppendedRecord], &'a [Cleaning])>,
    /// Every record that a log has had, with its fate.
    pub stored: StoredRecords<'a>,
    /// How transactions ended in the final logs.
    pub transaction_outcomes: TransactionOutcomes<'a>,
    /// The final last stable offset of each log with transactions, and the event that reports it.
    pub last_stable: SortedMap<&'a TopicPartition, (EventId, Offset)>,
    /// The final committed offsets.
    pub final_commits: ByGroup<'a, (EventId, Option<Offset>)>,
    /// The final state of each group, by Kafka's name for it.
    pub final_states: SortedMap<&'a str, (EventId, &'a str)>,
    /// The states that expectations are about, by the expectation's index and whether it is the state without faults.
    pub(crate) inspected: SortedMap<(usize, bool), Result<&'a str, &'a str>>,
    /// Partitions without a leader at the end, whose logs could not be read.
    pub leaderless: Vec<&'a TopicPartition>,
    /// The event at which reading back the logs began. In a stalled trial, programs are still active at that point.
    pub read_back: EventId,
    /// The limit or bug that ended the trial early.
    pub aborted_by: Option<&'a Event>,
    /// The last time that the trial stalled.
    pub stalled: Option<EventId>,
    pub(crate) cut_offs: Vec<&'a Event>,
    /// The first setup failure.
    pub setup_failure: Option<&'a Event>,
    /// The records for which nothing is owed: the group that is excused, or `None` for all, the record and the event.
    pub waived: Vec<(Option<&'a str>, &'a RecordId, EventId)>,
    /// The classes of each record in the contracts that split its topic.
    pub(crate) classes: HashMap<&'a RecordId, Vec<&'a str>>,
    /// The real programs that stopped working, each with the event and its description.
    pub hangs: Vec<(&'a Event, &'a str)>,
    /// How often the trial was found quiescent for a step.
    pub quiescences: u64,
}

impl Deref for Model<'_> {
    type Target = Timelines;

    fn deref(&self) -> &Timelines {
        &self.timelines
    }
}
