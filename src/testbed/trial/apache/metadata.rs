//! Follows the metadata logs of all voters, and tells what the controller has decided.
//!
//! A record is committed once a majority of the voters has it.

use std::sync::Arc;

use bytes::Bytes;
use retrial_broker::{Event, Loaded};
use retrial_env::Lock;
use retrial_events::{ReplicaChange, name_of};
use retrial_history::NodeName;
use retrial_metadata::{Image, METADATA_TOPIC, METADATA_TOPIC_ID};
use retrial_protocol::batch::{Batch, Batches};
use retrial_types::{BrokerId, Offset, SortedMap, TopicPartition};
use uuid::Uuid;

/// The type of the control record by which a new controller begins its epoch (`ControlRecordType.LEADER_CHANGE`).
const LEADER_CHANGE: i16 = 2;

/// The metadata of a cluster as its voters' logs show it; cheap to clone.
#[derive(Clone)]
pub struct Metadata(Arc<Lock<QuorumLogs>>);

struct QuorumLogs {
    logs: SortedMap<NodeName, VoterLog>,
    loaded: Loaded,
}

#[derive(Default)]
struct VoterLog {
    end: Offset,
    /// Batches that are not committed yet.
    open: Vec<Bytes>,
}

impl Metadata {
    pub fn new(voters: impl IntoIterator<Item = NodeName>) -> Self {
        let logs = voters.into_iter().map(|voter| (voter, VoterLog::default())).collect();
        Metadata(Arc::new(Lock::new(QuorumLogs { logs, loaded: Loaded::default() })))
    }

    /// Takes the batches that a voter has appended. Returns the events of the records that are committed by that, each with
    /// the machine that it is about if that is not the voter.
    pub fn appended(&self, voter: &NodeName, batches: &Bytes) -> Vec<(Option<NodeName>, Event)> {
        let mut state = self.0.lock();
        let QuorumLogs { logs, loaded } = &mut *state;
        // A broker that is no voter has the log, too.
        let Some(log) = logs.get_mut(voter) else { return Vec::new() };
        let mut rest = batches.clone();
        for batch in Batches::new(batches.clone()).flatten() {
            let size = batch.header.size();
            log.end = batch.header.next_offset();
            log.open.push(rest.split_to(size));
        }
        let mut ends: Vec<Offset> = logs.values().map(|log| log.end).collect();
        ends.sort_unstable();
        let committed = ends[(ends.len() - 1) / 2];
        let log = logs.get_mut(voter).expect("it was there");
        let mut events = Vec::new();
        for bytes in std::mem::take(&mut log.open) {
            let Some(batch) = Batches::new(bytes.clone()).flatten().next() else { continue };
            if batch.header.next_offset() > committed {
                log.open.push(bytes);
                continue;
            }
            if batch.header.next_offset() <= loaded.end {
                continue;
            }
            events.extend(new_controller(&batch));
            loaded.replay(bytes, |_, decisions| {
                events.extend(decisions.into_iter().map(|event| (None, event)));
            });
        }
        events
    }

    /// Forgets what a voter has cut off its log.
    pub fn cut(&self, voter: &NodeName) {
        let mut state = self.0.lock();
        let end = state.loaded.end;
        if let Some(log) = state.logs.get_mut(voter) {
            *log = VoterLog { end, open: Vec::new() };
        }
    }

    /// Returns the end of the committed records that are known.
    pub fn end(&self) -> Offset {
        self.0.lock().loaded.end
    }

    /// Returns the partitions that the broker leads, with the epochs in which it does.
    pub fn led_by(&self, broker: BrokerId) -> Vec<(TopicPartition, i32)> {
        let state = self.0.lock();
        let mut led = Vec::new();
        for topic in state.loaded.image.topics() {
            for (number, partition) in &topic.partitions {
                if partition.leader == broker {
                    let id = TopicPartition::new(topic.name.clone(), *number);
                    led.push((id, partition.leader_epoch.0));
                }
            }
        }
        led
    }

    /// True if the broker leads the partition.
    pub fn leads(&self, broker: BrokerId, partition: &TopicPartition) -> bool {
        let state = self.0.lock();
        state.loaded.image.partition(partition).is_some_and(|found| found.leader == broker)
    }

    /// Lends the metadata as it is now.
    pub fn with_image<T>(&self, look: impl FnOnce(&Image) -> T) -> T {
        look(&self.0.lock().loaded.image)
    }

    /// Returns the name of the topic with this id.
    pub fn topic_of(&self, id: Uuid) -> Option<String> {
        if id == METADATA_TOPIC_ID {
            return Some(METADATA_TOPIC.to_owned());
        }
        let state = self.0.lock();
        state.loaded.image.topic_by_id(id).map(|topic| topic.name.to_string())
    }

    /// Returns the partition's in-sync replicas.
    pub fn isr(&self, partition: &TopicPartition) -> Vec<BrokerId> {
        let state = self.0.lock();
        state.loaded.image.partition(partition).map(|found| found.isr.clone()).unwrap_or_default()
    }

    /// True if the partition has one replica.
    pub fn is_alone(&self, partition: &TopicPartition) -> bool {
        let state = self.0.lock();
        state.loaded.image.partition(partition).is_some_and(|found| found.replicas.len() == 1)
    }

    /// Returns the topic's id; an empty text for an unknown topic.
    pub fn topic_id(&self, topic: &str) -> Arc<str> {
        let state = self.0.lock();
        state.loaded.image.topic(topic).map_or_else(String::new, |it| it.id.to_string()).into()
    }

    /// True if all of these brokers are there and serve clients.
    pub fn has(&self, brokers: impl IntoIterator<Item = BrokerId>) -> bool {
        let state = self.0.lock();
        let image = &state.loaded.image;
        brokers.into_iter().all(|id| image.broker(id).is_some_and(|broker| !broker.fenced))
    }
}

/// Returns the event that a machine became the active controller, if the batch begins its epoch.
fn new_controller(batch: &Batch) -> Option<(Option<NodeName>, Event)> {
    if !batch.header.attributes.is_control() {
        return None;
    }
    let record = batch.records().ok()?.next()?.ok()?;
    let kind = i16::from_be_bytes(*record.key?.get(2..)?.first_chunk()?);
    let leader = i32::from_be_bytes(*record.value?.get(2..)?.first_chunk()?);
    if kind != LEADER_CHANGE {
        return None;
    }
    let change = ReplicaChange::Leads {
        topic_id: METADATA_TOPIC_ID.to_string().into(),
        epoch: batch.header.leader_epoch.0,
        start: batch.header.base_offset,
    };
    Some((Some(name_of(BrokerId(leader))), change.of(TopicPartition::new(METADATA_TOPIC, 0))))
}
