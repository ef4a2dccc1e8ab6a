//! Defines the tables of a finished history.

use std::{cell::OnceCell, ops::Deref};

use retrial_history::{Event, EventId, Fates, FaultKind, History, NodeName, RecordId};
use retrial_types::{Offset, SortedMap, SortedSet, TopicPartition};
use rustc_hash::{FxHashMap as HashMap, FxHashSet as HashSet};

use crate::groups::{Commit, Doings, GroupLog};
use crate::records::{Acked, FinalLog};
use crate::{ledger::Ledgers, shares::ShareGroup, tenures::Tenures};
use crate::{timelines::Timelines, transactions::Transactions};

/// In nanoseconds. A trial stalls for at least so long before it goes on.
pub const A_MINUTE: u64 = 60_000_000_000;

/// Something of one group in one partition.
type ByGroup<'a, T> = SortedMap<(&'a str, &'a TopicPartition), T>;

/// A finished history with its tables. It dereferences to its [`Timelines`]. Each list is in the order of events.
pub struct Model<'a> {
    /// The history that the tables are about.
    pub history: &'a History,
    pub(crate) timelines: Timelines,

    /// The event by which each attempt at a record was sent.
    pub sent: HashMap<&'a RecordId, EventId>,
    /// The event by which each attempt's outcome was known.
    pub(crate) ended: HashMap<&'a RecordId, EventId>,
    /// The ends of all sends.
    pub send_ends: Vec<&'a Event>,
    /// The acknowledged sends.
    pub acked: Vec<Acked<'a>>,
    /// Each client with the partitions to which it has sent.
    pub(crate) targets: SortedSet<(&'a NodeName, &'a TopicPartition)>,
    /// Batches sent again, by machine.
    pub retries: SortedMap<&'a NodeName, Vec<&'a Event>>,
    /// The ends of `initTransactions()` and of simulated producers, by machine.
    pub producer_events: SortedMap<&'a NodeName, Vec<&'a Event>>,
    /// Records whose acknowledgement came when their topic was already recreated, with an event before that.
    pub(crate) late: HashMap<&'a RecordId, EventId>,
    /// The last record of each key that counts, in partitions of compacted topics.
    pub(crate) last_of_key: HashMap<(&'a TopicPartition, &'a str), (EventId, Offset)>,
    /// Transactions, as their programs made them.
    pub transactions: Transactions<'a>,

    /// Deliveries, processing and effects of each record.
    pub ledgers: Ledgers<'a>,
    pub(crate) group_of: SortedMap<&'a str, &'a str>,
    pub(crate) group_logs: SortedMap<&'a str, GroupLog<'a>>,
    pub(crate) no_group: GroupLog<'a>,
    /// The time for which each member really had a partition.
    pub tenures: Tenures<'a>,
    /// Positions set by the members of a group.
    pub positions: ByGroup<'a, Vec<&'a Event>>,
    /// Commits of a group: as its coordinator accepted them, and as its members got the response.
    pub commits: ByGroup<'a, Vec<Commit<'a>>>,
    /// Actions of consumers, by machine.
    pub doings: HashMap<&'a str, Doings>,
    /// The first time that a record was given to a worker, by group.
    pub handed_off: HashMap<(&'a str, &'a TopicPartition, Offset), EventId>,
    /// The last time that the handler failed on a record, by group.
    pub failed: HashMap<(&'a str, &'a TopicPartition, Offset), EventId>,
    /// The locks and acknowledgements of each share group.
    pub shares: SortedMap<&'a str, ShareGroup<'a>>,
    /// The leaders that read the state of a share group.
    pub share_loads: ByGroup<'a, Vec<&'a Event>>,
    pub(crate) uncertainties: Vec<&'a Event>,

    /// The steps that fired.
    pub steps: Vec<&'a Event>,
    /// Every fault that took effect. A step may find its machine already down.
    pub injected: Vec<(EventId, FaultKind)>,
    /// Faults on links, disks, clocks and handlers, and pauses of machines.
    pub faults: Vec<&'a Event>,
    /// Recoveries by partition: the event and where the log then ended.
    pub recoveries: SortedMap<&'a TopicPartition, Vec<(EventId, Offset)>>,
    /// Compactions of logs.
    pub cleanings: Vec<&'a Event>,
    /// Damage to logs on their disks.
    pub damages: Vec<&'a Event>,

    /// The logs at the end.
    pub logs: SortedMap<&'a TopicPartition, FinalLog<'a>>,
    /// Their records. Few checks need the set, so it is filled on first use.
    pub(crate) logged: OnceCell<HashSet<RecordId>>,
    /// How transactions ended in these logs.
    pub fates: Fates<'a>,
    /// The last stable offset of each log with transactions at the end, and the event that shows it.
    pub last_stable: SortedMap<&'a TopicPartition, (EventId, Offset)>,
    /// The committed offsets at the end.
    pub final_commits: ByGroup<'a, (EventId, Option<Offset>)>,
    /// The state of each group at the end, by Kafka's name.
    pub final_states: SortedMap<&'a str, (EventId, &'a str)>,
    /// Partitions without a leader at the end, whose logs could not be read.
    pub(crate) leaderless: Vec<&'a TopicPartition>,
    /// The event from which on the logs were read back. If a trial stalls, its programs are busy even then.
    pub read_back: EventId,
    /// The limit or bug that ended the trial early.
    pub cut_short: Option<&'a Event>,
    /// The last time that the trial stalled.
    pub stood_still: Option<EventId>,
    pub(crate) cut_offs: Vec<&'a Event>,
    /// The first set-up error.
    pub setup_failure: Option<&'a Event>,
}

impl Deref for Model<'_> {
    type Target = Timelines;

    fn deref(&self) -> &Timelines {
        &self.timelines
    }
}
