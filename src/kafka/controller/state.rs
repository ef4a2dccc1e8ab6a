//! The controller's state, and how a request's records are appended and its response is released.

use std::collections::VecDeque;

use retrial_metadata::Image;

use super::{
    ControllerConfig, ControllerResponse, Effect, RequestToken, heartbeats::Heartbeats,
    periodic::Periodic,
};
use crate::prelude::*;

/// A topic's id and the index of a partition.
pub(super) type PartitionKey = (Uuid, i32);

/// The active controller. Its invariants:
///
/// - `image` includes all records before `next_offset`, even uncommitted ones.
/// - A partition's leader is in its ISR.
/// - Responses are queued in the order of their records, and released as soon as these are committed.
/// - `leaderless` holds the partitions without a leader, and `imbalanced` those not led by their preferred replica.
/// - Every registered broker has a session in `heartbeats`, fenced as in the image, and an offset in `registered_at`.
#[derive(Debug)]
pub struct Controller {
    pub(super) config: ControllerConfig,
    pub(super) image: Image,
    pub(super) heartbeats: Heartbeats,
    /// Offsets of the brokers' registrations; a broker is caught up once it has read its own.
    pub(super) registered_at: SortedMap<BrokerId, Offset>,
    pub(super) leaderless: SortedSet<PartitionKey>,
    pub(super) imbalanced: SortedSet<PartitionKey>,
    pub(super) periodic: Periodic,
    /// The next record's offset.
    next_offset: Offset,
    /// The offset after the last record that this controller wrote.
    written: Offset,
    committed: Offset,
    /// Sorted by `end`.
    waiting: VecDeque<Waiting>,
}

/// A response that waits until the records before `end` are committed.
#[derive(Debug)]
struct Waiting {
    end: Offset,
    request: RequestToken,
    response: ControllerResponse,
}

/// The records to write for a request, and its response (Kafka's `ControllerResult`).
pub(super) struct ControllerResult {
    pub records: Vec<MetadataRecord>,
    pub response: ControllerResponse,
}

impl Controller {
    /// Creates the controller after the node became leader of the quorum. `image` is the committed metadata, and
    /// `log_end` the offset of the next record. All earlier records are committed, as with Kafka's `RaftClient`.
    ///
    /// Departure from Kafka: a broker is unfenced once it has read its registration, but only registrations by this
    /// controller have a known offset. For earlier ones the broker's epoch is used, which is the first offset of the
    /// registration's batch. Kafka stores the offset on every node.
    pub fn activate(config: ControllerConfig, image: Image, log_end: Offset, now: Instant) -> Self {
        let mut heartbeats = Heartbeats::new(config.session_timeout);
        let mut registered_at = SortedMap::new();
        for broker in image.brokers() {
            heartbeats.register(now, broker.id, broker.fenced);
            registered_at.insert(broker.id, Offset(broker.epoch.0));
        }
        let mut controller = Controller {
            periodic: Periodic::new(config.no_op_interval.map(|interval| now + interval)),
            config,
            heartbeats,
            registered_at,
            leaderless: SortedSet::new(),
            imbalanced: SortedSet::new(),
            next_offset: log_end,
            written: log_end,
            committed: log_end,
            waiting: VecDeque::new(),
            image: Image::default(),
        };
        for topic in image.topics() {
            for (index, partition) in &topic.partitions {
                reached!(
                    !partition.has_leader(),
                    "controller: takes over a partition without a leader"
                );
                controller.track_leader((topic.id, *index), partition);
            }
        }
        controller.image = image;
        controller.schedule(now);
        controller
    }

    /// Returns the metadata with all written records, committed or not.
    pub fn image(&self) -> &Image {
        &self.image
    }

    /// Returns the next record's offset.
    pub fn next_offset(&self) -> Offset {
        self.next_offset
    }

    /// Writes the bootstrap records from storage formatting (feature levels and initial users) if the metadata is still
    /// empty. Otherwise does nothing.
    pub fn handle_bootstrap(
        &mut self,
        now: Instant,
        records: Vec<MetadataRecord>,
        effects: &mut Vec<Effect>,
    ) {
        if self.image == Image::default() {
            self.append(now, records, effects);
        }
    }

    /// Handles a new high watermark of the quorum, and sends the responses that waited for it.
    pub fn handle_committed(&mut self, committed: Offset, effects: &mut Vec<Effect>) {
        self.committed = self.committed.max(committed);
        while self.waiting.front().is_some_and(|waiting| waiting.end <= self.committed) {
            let Some(Waiting { request, response, .. }) = self.waiting.pop_front() else { return };
            effects.push(Effect::Reply { request, response });
        }
        self.check_invariants();
    }

    /// Deactivates the controller after the node lost leadership. Waiting clients get NOT_CONTROLLER, although their
    /// records may still be committed.
    pub fn resign(self, effects: &mut Vec<Effect>) {
        for Waiting { request, response, .. } in self.waiting {
            effects.push(Effect::Reply { request, response: response.not_controller() });
        }
    }

    /// Appends a request's records, which take effect in the image immediately, and sends its response once they are
    /// committed. A response without records waits for all earlier records, because it may depend on them.
    pub(super) fn write_and_reply(
        &mut self,
        now: Instant,
        request: RequestToken,
        result: ControllerResult,
        effects: &mut Vec<Effect>,
    ) {
        self.append(now, result.records, effects);
        let response = result.response;
        if self.written <= self.committed {
            effects.push(Effect::Reply { request, response });
        } else {
            self.waiting.push_back(Waiting { end: self.written, request, response });
        }
    }

    pub(super) fn append(
        &mut self,
        now: Instant,
        records: Vec<MetadataRecord>,
        effects: &mut Vec<Effect>,
    ) {
        if !records.is_empty() {
            let base = self.next_offset;
            for record in &records {
                self.replay(now, record);
            }
            self.written = self.next_offset;
            effects.push(Effect::Append { base, records });
        }
        self.schedule(now);
        self.check_invariants();
    }

    /// Asserts the invariants on offsets and brokers. The partition sets are not checked, since that would scan the
    /// whole image.
    fn check_invariants(&self) {
        let next = self.next_offset;
        let written = self.written;
        let committed = self.committed;
        assert!(
            written <= next,
            "records were written up to {written}, but the log ends at {next}"
        );
        if let (Some(first), Some(last)) = (self.waiting.front(), self.waiting.back()) {
            let ends = (first.end, last.end);
            let is_waiting = committed < ends.0 && ends.0 <= ends.1 && ends.1 <= written;
            assert!(is_waiting, "responses wait for {ends:?}, outside {committed}..={written}");
        }
        let mut brokers = 0;
        for broker in self.image.brokers() {
            brokers += 1;
            let fenced = self.heartbeats.is_fenced(broker.id);
            assert!(
                fenced == Some(broker.fenced),
                "{broker:?} has a session with fenced={fenced:?}"
            );
            assert!(
                self.registered_at.contains_key(&broker.id),
                "{broker:?} has no registration offset"
            );
        }
        let sessions = self.heartbeats.len();
        let offsets = self.registered_at.len();
        assert!(
            sessions == brokers && offsets == brokers,
            "{brokers} brokers have {sessions} sessions and {offsets} offsets"
        );
    }

    /// Returns the offset of the last record, committed or not.
    pub(super) fn last_offset(&self) -> Offset {
        self.next_offset + -1
    }

    fn replay(&mut self, now: Instant, record: &MetadataRecord) {
        let offset = self.next_offset;
        if let MetadataRecord::RemoveTopic { id } = record {
            self.forget_topic(*id);
        }
        self.image.apply(record.clone());
        self.next_offset = offset + 1;
        match record {
            MetadataRecord::RegisterBroker(broker) => {
                self.registered_at.insert(broker.id, offset);
                self.heartbeats.remove(broker.id);
                self.heartbeats.register(now, broker.id, broker.fenced);
            }
            MetadataRecord::UnregisterBroker { id, .. } => {
                self.registered_at.remove(id);
                self.heartbeats.remove(*id);
            }
            MetadataRecord::RegistrationChange { id, .. } => {
                if let Some(broker) = self.image.broker(*id) {
                    self.heartbeats.register(now, *id, broker.fenced);
                }
            }
            MetadataRecord::Partition { topic_id, partition, .. }
            | MetadataRecord::PartitionChange { topic_id, partition, .. } => {
                let topic = self.image.topic_by_id(*topic_id);
                let image = topic.and_then(|topic| topic.partitions.get(partition)).cloned();
                if let Some(image) = image {
                    self.track_leader((*topic_id, *partition), &image);
                }
            }
            _ => {}
        }
    }

    fn track_leader(&mut self, key: PartitionKey, partition: &PartitionImage) {
        assert!(
            !partition.has_leader_outside_isr(),
            "the leader of {key:?} is not in the ISR: {partition:?}"
        );
        set_membership(&mut self.leaderless, key, !partition.has_leader());
        set_membership(&mut self.imbalanced, key, !partition.has_preferred_leader());
    }

    fn forget_topic(&mut self, id: Uuid) {
        let Some(topic) = self.image.topic_by_id(id) else { return };
        for index in topic.partitions.keys() {
            self.leaderless.remove(&(id, *index));
            self.imbalanced.remove(&(id, *index));
        }
    }

    /// True if a broker may lead and be in sync.
    pub(super) fn is_active(&self, broker: BrokerId) -> bool {
        self.image.broker(broker).is_some_and(|broker| broker.is_active())
    }

    /// Returns the directory for a new replica of a broker.
    pub(super) fn default_directory(&self, broker: BrokerId) -> Uuid {
        let unassigned = retrial_metadata::directory::UNASSIGNED;
        self.image.broker(broker).map_or(unassigned, |broker| broker.default_directory())
    }
}

/// Inserts the partition into the set if `is_in`, and removes it otherwise.
fn set_membership(set: &mut SortedSet<PartitionKey>, key: PartitionKey, is_in: bool) {
    if is_in {
        set.insert(key);
    } else {
        set.remove(&key);
    }
}
