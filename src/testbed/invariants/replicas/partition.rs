//! Keeps the state of one partition: the logs of its replicas, and what the checks have seen.

use retrial_history::{BatchAt, ElectionKind, Event, EventId, NodeName};
use retrial_model::{END, METADATA_TOPIC, Model};
use retrial_plan::Exemption;
use retrial_types::{Offset, SortedMap, SortedSet, TopicPartition};
use rustc_hash::FxHashMap as HashMap;

use super::log::{Committed, ReplicaLog, StoredBatch};
use super::{invariant::Invariant, losses::Loss, producers::Author, view::View};

/// One broker's replica.
#[derive(Debug, Default)]
pub(crate) struct Replica<'a> {
    pub(super) log: ReplicaLog,
    /// True if a reassignment has removed or added this replica, and no event has shown its log since.
    pub(super) may_be_new: bool,
    /// The log is durable before this offset.
    pub(super) synced: Offset,
    /// The truncation or append under the current leader that it must sync next.
    pub(super) pending_sync: Option<&'a Event>,
    /// The last high watermark that it has reported, in any role.
    pub(super) high_watermark: Offset,
    /// True if it has reported no high watermark since it last began to lead.
    pub(super) inherits_high_watermark: bool,
    /// The log has been compared with the committed batches up to here.
    pub(super) compared: Offset,
    /// The fault in which it lost records, until it has them again.
    pub(super) loss: Option<Loss>,
    /// The last marker of each producer that it has appended. Those at or past the log end have been truncated.
    pub(super) markers: SortedMap<i64, StoredBatch>,
    /// The ISR that it knows, with its partition epoch.
    pub(super) confirmed: Option<(i32, &'a [NodeName])>,
}

/// A broker began to lead.
#[derive(Debug)]
#[allow(missing_docs)]
pub struct Takeover<'a> {
    pub event: EventId,
    pub leader: &'a NodeName,
    pub epoch: i32,
    /// The end of its log.
    pub start: Offset,
    pub previous: Option<&'a NodeName>,
    /// The last stop of the previous leader's machine, if that is down or leads again.
    pub stop: Option<EventId>,
    pub how: Option<ElectionKind>,
    /// The fault in which the new leader had lost records.
    pub loss: Option<Loss>,
    /// The log ends of the other replicas and their last events, without the previous leader's.
    pub fetched: Vec<(&'a str, Offset, Option<EventId>)>,
}

/// A truncation of a log, other than by a recovery.
#[derive(Debug)]
#[allow(missing_docs)]
pub struct Truncation<'a> {
    pub event: EventId,
    pub node: &'a NodeName,
    pub from: Offset,
    pub to: Offset,
}

/// The replicas of one partition.
#[derive(Debug)]
#[allow(missing_docs)]
pub struct Partition<'a> {
    pub id: &'a TopicPartition,
    /// The topic id. A recreated topic starts with empty state.
    pub(super) topic_id: &'a str,
    /// The event at which the state was last reset for that reason.
    since: EventId,
    pub(super) replicas: SortedMap<&'a str, Replica<'a>>,
    /// The first broker that led in each epoch, and since when.
    pub(super) leaders: SortedMap<i32, (&'a NodeName, EventId)>,
    pub(super) committed: Committed<'a>,
    /// Batches before this offset are no longer compared: compaction has rewritten them on some replica, or a leader
    /// has deleted them. A follower may briefly keep different records there, but never serves them.
    pub(super) compared_from: Offset,
    pub takeovers: Vec<Takeover<'a>>,
    pub truncations: Vec<Truncation<'a>>,
    /// Brokers whose disk was wiped.
    pub(super) wiped: SortedSet<&'a str>,
    pub(super) authors: HashMap<BatchAt, Author>,
    /// The replicas that a leader has proposed for the ISR, once for each request that has not taken effect.
    pub(super) proposed: Vec<&'a str>,
    /// The replicas that a reassignment has added, and that were not in the ISR since.
    pub(super) catching_up: SortedMap<&'a str, EventId>,
    /// Number of checks of each invariant, in the order of `Invariant::ALL`.
    examined: [u64; Invariant::ALL.len()],
    /// The last loss that exceeded what Kafka tolerates, with the last leader epoch whose records it affects.
    pub(super) permitted_loss: Option<(i32, Loss)>,
    /// One exemption for each check that was skipped.
    pub(super) exempted: Vec<Exemption>,
    /// A loss is exempted if at least this many replicas lost records.
    pub(super) min_insync_replicas: u32,
}

impl<'a> Partition<'a> {
    pub(crate) fn new(id: &'a TopicPartition, min_insync_replicas: u32) -> Self {
        Partition {
            id,
            topic_id: "",
            since: EventId::default(),
            replicas: SortedMap::new(),
            leaders: SortedMap::new(),
            committed: Committed::default(),
            compared_from: Offset(0),
            takeovers: Vec::new(),
            truncations: Vec::new(),
            wiped: SortedSet::new(),
            authors: HashMap::default(),
            proposed: Vec::new(),
            catching_up: SortedMap::new(),
            examined: [0; Invariant::ALL.len()],
            permitted_loss: None,
            exempted: Vec::new(),
            min_insync_replicas,
        }
    }

    pub(crate) fn is_metadata(&self) -> bool {
        self.id.topic.as_str() == METADATA_TOPIC
    }

    /// Returns what the model knows of the partition just before the event.
    pub(super) fn view<'m>(&self, model: &'m Model<'a>, event: EventId) -> View<'m, 'a> {
        View { model, id: self.id, during: self.since..event }
    }

    /// False if it was last reported without a leader, or with fewer in-sync replicas than `min.insync.replicas`.
    pub(crate) fn accepts_writes(&self, model: &Model<'a>) -> bool {
        let minimum = self.min_insync_replicas as usize;
        self.view(model, END)
            .reported()
            .is_none_or(|it| it.leader.is_some() && it.isr.len() >= minimum)
    }

    pub(crate) fn examined(&self, invariant: Invariant) -> u64 {
        self.examined[invariant as usize]
    }

    /// True if the broker has had a replica.
    pub(crate) fn has_replica(&self, node: &str) -> bool {
        self.replicas.contains_key(node)
    }

    /// Counts the use of an exemption in place of a violation.
    pub(super) fn exempt<T>(&mut self, exemption: Exemption) -> Option<T> {
        self.exempted.push(exemption);
        None
    }

    pub(super) fn examine(&mut self, invariant: Invariant) {
        self.examined[invariant as usize] += 1;
    }

    /// Resets the state if the topic id has changed, which means that the topic was recreated.
    pub(super) fn of_topic(&mut self, topic_id: &'a str, event: EventId) {
        if self.topic_id != topic_id && !topic_id.is_empty() {
            let examined = self.examined;
            if !self.topic_id.is_empty() {
                *self =
                    Partition { since: event, ..Partition::new(self.id, self.min_insync_replicas) };
            }
            self.topic_id = topic_id;
            self.examined = examined;
        }
    }

    pub(super) fn replica(&mut self, node: &'a NodeName) -> &mut Replica<'a> {
        self.replicas.entry(node).or_default()
    }

    /// Returns the log ends of the other replicas at this moment.
    pub(super) fn ends_without(
        &self,
        excluded: &[&str],
    ) -> Vec<(&'a str, Offset, Option<EventId>)> {
        let others = self.replicas.iter().filter(|(node, _)| !excluded.contains(node));
        others.map(|(node, it)| (*node, it.log.end(), it.log.last().map(|it| it.event))).collect()
    }

    /// Forgets committed batches from `from` on, because later ones take their place. Replicas are compared with those
    /// again.
    pub(super) fn forget_committed(&mut self, from: Offset) {
        self.committed.forget_from(from);
        for replica in self.replicas.values_mut() {
            replica.compared = replica.compared.min(from);
        }
    }
}
