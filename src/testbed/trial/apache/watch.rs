//! Watches one start of a node: what it prints, sends and syncs, and what its logs then have.

use std::{io, path::Path, sync::Arc};

use bytes::Bytes;
use retrial_coordinator::{OFFSETS_TOPIC, TRANSACTIONS_TOPIC};
use retrial_env::{Address, BoxFuture, Lock};
use retrial_events::{Event, LogChange, ReplicaChange, TransactionPart};
use retrial_history::{NodeName, ProgramEvent};
use retrial_kernel::{Names, Observer, Output};
use retrial_metadata::METADATA_TOPIC;
use retrial_protocol::batch::{Batch, Batches, EndTransactionMarker};
use retrial_types::{BrokerId, Offset, SortedMap, TopicPartition};

use super::{
    coordinators::Coordinators,
    logs::{Logs, News},
    metadata::Metadata,
    requests::{Requests, Shown},
};
use crate::{
    cluster::{Machines, contents},
    programs::{Complaints, Lines},
};

pub struct Watch {
    pub node: NodeName,
    pub id: BrokerId,
    pub start: u32,
    pub machines: Machines,
    pub metadata: Metadata,
    pub names: Arc<Names>,
    pub logs: Lock<Logs>,
    pub requests: Lock<Requests>,
    pub coordinators: Lock<Coordinators>,
    pub seen: Lock<SortedMap<TopicPartition, Seen>>,
    pub leading: Lock<Leading>,
    pub said: Lock<Said>,
}

/// The partitions that the node shall lead.
#[derive(Default)]
pub struct Leading {
    /// The end of the metadata that was looked at.
    read: Offset,
    /// Those that it has not begun to lead yet, with the epochs.
    next: Vec<(TopicPartition, i32)>,
}

/// The state of a partition on the node, as far as it has shown it.
pub struct Seen {
    /// The last epoch in which it has led; -1 before any.
    epoch: i32,
    end: Offset,
    /// The last high watermark that was recorded; -1 before any.
    high_watermark: Offset,
    /// That of the leader, as it has told this follower; -1 before any.
    of_leader: Offset,
    /// True once a leader has answered a Fetch of it.
    follows: bool,
}

impl Default for Seen {
    fn default() -> Self {
        Seen {
            epoch: -1,
            end: Offset(0),
            high_watermark: Offset(-1),
            of_leader: Offset(-1),
            follows: false,
        }
    }
}

/// The errors that a node has printed.
#[derive(Default)]
pub struct Said {
    lines: Lines,
    pub complaints: Complaints,
}

impl Watch {
    fn record(&self, event: Event) {
        self.machines.record(&self.node, None, event);
    }

    /// Records what the node finds in its logs when it starts again.
    pub fn starts_again(&self) {
        let partitions = match self.logs.lock().partitions() {
            Ok(partitions) => partitions,
            Err(error) => return self.escaped(&format!("has logs that cannot be read: {error}")),
        };
        for partition in partitions.into_iter().filter(|partition| !is_metadata(partition)) {
            self.recovered(partition, 0);
        }
    }

    fn recovered(&self, partition: TopicPartition, cut_bytes: u64) {
        let batches = contents(&self.machines.world.disk(&self.node), &partition);
        let end = batches.last().map_or(Offset(0), |batch| batch.last + 1);
        self.with(&partition, |seen| seen.end = end);
        self.record(LogChange::Recovered { end, cut_bytes }.of(partition.clone()));
        if !batches.is_empty() {
            self.record(LogChange::Found { batches }.of(partition));
        }
    }

    /// Records what the node has appended and cut since the last time.
    fn look(&self) {
        let news = match self.logs.lock().news() {
            Ok(news) => news,
            // The files of a deleted topic go while they are looked at.
            Err(error) if error.kind() == io::ErrorKind::NotFound => return,
            Err(error) => return self.escaped(&format!("has logs that cannot be read: {error}")),
        };
        self.lead();
        for change in news {
            match change {
                News::Grown(partition, batches) if is_metadata(&partition) => {
                    for (node, event) in self.metadata.appended(&self.node, &batches) {
                        let node = node.unwrap_or_else(|| self.node.clone());
                        self.machines.record(&node, None, event);
                    }
                }
                News::Grown(partition, batches) => self.appended(&partition, batches),
                News::Cut(partition, _) if is_metadata(&partition) => self.metadata.cut(&self.node),
                // No leader has asked for this cut, so the node has found a damaged batch.
                News::Cut(partition, bytes) if !self.with(&partition, |seen| seen.follows) => {
                    self.recovered(partition, bytes);
                }
                News::Cut(partition, _) => {
                    let to = self.end(&partition);
                    let from = self.with(&partition, |seen| std::mem::replace(&mut seen.end, to));
                    self.record(LogChange::Truncated { from, to }.of(partition));
                }
                News::Begins(partition, offset) => {
                    self.record(LogChange::StartMoved { offset }.of(partition));
                }
                News::Rewritten(partition) => {
                    let upto = self.end(&partition);
                    self.record(LogChange::Cleaned { upto }.of(partition));
                }
            }
        }
        self.follow();
    }

    fn with<T>(&self, partition: &TopicPartition, change: impl FnOnce(&mut Seen) -> T) -> T {
        change(self.seen.lock().entry(partition.clone()).or_default())
    }

    fn end(&self, partition: &TopicPartition) -> Offset {
        let kept = contents(&self.machines.world.disk(&self.node), partition);
        kept.last().map_or(Offset(0), |batch| batch.last + 1)
    }

    fn appended(&self, partition: &TopicPartition, batches: Bytes) {
        let leads = self.metadata.leads(self.id, partition);
        let mut end = Offset(0);
        for batch in Batches::new(batches).flatten() {
            if leads {
                self.decide(partition, &batch);
            }
            let header = &batch.header;
            let base_offset = header.base_offset;
            end = header.next_offset();
            let records = u32::try_from(header.next_offset().0 - base_offset.0).unwrap_or_default();
            let epoch = header.leader_epoch.0;
            let checksum = header.crc;
            let change = match leads {
                true => LogChange::Appended {
                    base_offset,
                    records,
                    epoch,
                    checksum,
                    producer_id: header.producer_id.0,
                    base_sequence: header.base_sequence.0,
                    transaction: header.attributes.is_transactional().then(|| part_of(&batch)),
                },
                false => LogChange::Replicated { base_offset, records, epoch, checksum },
            };
            self.record(change.of(partition.clone()));
        }
        self.with(partition, |seen| seen.end = end);
        // A record without other replicas is committed at once.
        if leads && self.metadata.is_alone(partition) {
            self.show(partition, end);
        }
    }

    /// Records a new high watermark.
    fn show(&self, partition: &TopicPartition, offset: Offset) {
        let before =
            self.with(partition, |seen| std::mem::replace(&mut seen.high_watermark, offset));
        if before != offset && offset >= Offset(0) && !is_metadata(partition) {
            self.record(ReplicaChange::HighWatermark { offset }.of(partition.clone()));
        }
    }

    /// Records the high watermarks that the node has as a follower: those of its leaders, as far as its logs reach.
    fn follow(&self) {
        let mut reached = Vec::new();
        for (partition, seen) in self.seen.lock().iter() {
            let offset = seen.of_leader.min(seen.end);
            if offset > seen.high_watermark {
                reached.push((partition.clone(), offset));
            }
        }
        reached.into_iter().for_each(|(partition, offset)| self.show(&partition, offset));
    }

    /// Records which partitions the node has begun to lead.
    fn lead(&self) {
        let mut leading = self.leading.lock();
        let read = self.metadata.end();
        if leading.read != read {
            leading.read = read;
            leading.next = self.metadata.led_by(self.id);
            leading.next.retain(|(partition, epoch)| self.with(partition, |it| it.epoch) != *epoch);
        }
        let mut begun = Vec::new();
        leading.next.retain(|(partition, epoch)| {
            let start = self.logs.lock().start_of_epoch(partition, *epoch);
            begun.extend(start.map(|start| (partition.clone(), *epoch, start)));
            start.is_none()
        });
        drop(leading);
        for (partition, epoch, start) in begun {
            self.with(&partition, |seen| seen.epoch = epoch);
            let topic_id = self.metadata.topic_id(partition.topic.as_str());
            self.record(ReplicaChange::Leads { topic_id, epoch, start }.of(partition));
        }
    }

    /// Records what a coordinator on this node has decided, if the batch has that.
    fn decide(&self, partition: &TopicPartition, batch: &Batch) {
        let mut requests = self.requests.lock();
        let events = match partition.topic.as_str() {
            OFFSETS_TOPIC => self.coordinators.lock().of_groups(
                batch,
                &self.names,
                &self.metadata,
                &mut requests,
            ),
            TRANSACTIONS_TOPIC => self.coordinators.lock().of_transactions(batch, &mut requests),
            _ => Vec::new(),
        };
        drop(requests);
        events.into_iter().for_each(|event| self.record(event));
    }
}

fn is_metadata(partition: &TopicPartition) -> bool {
    partition.topic.as_str() == METADATA_TOPIC
}

impl Observer for Watch {
    fn is_alive(&self) -> bool {
        self.machines.runs(&self.node, self.start)
    }

    fn printed(&self, _: Output, bytes: &[u8]) {
        let mut said = self.said.lock();
        for line in said.lines.add(bytes) {
            tracing::debug!(node = %self.node, "{line}");
            said.complaints.add(&line);
        }
    }

    fn connected(&self, connection: u64, to: &Address) {
        self.requests.lock().connected(connection, to);
    }

    fn accepted(&self, connection: u64, from: &Address) -> bool {
        self.requests.lock().accepted(connection, from);
        true
    }

    /// The history knows what is in the logs before others can learn it. A step may stop the node at that.
    fn sends(&self, _: u64) {
        self.look();
    }

    fn sent(&self, connection: u64, bytes: &[u8]) {
        let told = self.requests.lock().sent(connection, bytes);
        for shown in told {
            match shown {
                Shown::HighWatermark(partition, offset) => self.show(&partition, offset),
                Shown::Event(event) => self.record(event),
            }
        }
    }

    fn received(&self, connection: u64, bytes: &[u8]) {
        let learnt = self.requests.lock().received(connection, bytes);
        for shown in learnt {
            if let Shown::HighWatermark(partition, _)
            | Shown::Event(Event::Replica {
                partition,
                change: ReplicaChange::Diverged { .. },
            }) = &shown
            {
                self.with(partition, |seen| seen.follows = true);
            }
            match shown {
                Shown::HighWatermark(partition, offset) => {
                    self.with(&partition, |seen| seen.of_leader = offset);
                }
                Shown::Event(event) => self.record(event),
            }
        }
    }

    fn disconnected(&self, connection: u64) {
        self.requests.lock().closed(connection);
    }

    fn refuses(&self, file: &Path, length: usize) -> Option<io::Error> {
        self.logs.lock().refuses(file, length)
    }

    fn synced(&self, file: &Path) -> Option<BoxFuture<'static, io::Result<()>>> {
        self.look();
        self.logs.lock().sync(file)
    }

    fn escaped(&self, how: &str) {
        self.machines.record(&self.node, None, ProgramEvent::Escaped { how: how.into() });
    }
}

/// Returns the part that a transactional batch has in its transaction.
fn part_of(batch: &Batch) -> TransactionPart {
    let marker = EndTransactionMarker::read(batch).ok().flatten();
    TransactionPart {
        producer_epoch: batch.header.producer_epoch.0,
        marker: marker.map(|marker| (marker.result, marker.coordinator_epoch)),
    }
}
