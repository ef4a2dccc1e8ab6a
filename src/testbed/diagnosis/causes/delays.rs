//! Tracks what delays a producer's records, because a timeout does not say why it expired.

use retrial_history::{
    BrokerEvent, ClientEvent, Event, EventId, EventKind, Failure, LogChange, MachineEvent,
    NodeName, Outcome, PartitionChange, ProgramEvent, ReplicaChange,
};
use retrial_invariants::Evidence;
use retrial_types::{Offset, SortedMap, TopicPartition};

/// A batch retry, and the error of the previous attempt.
#[derive(Clone, Copy)]
pub(crate) struct Retry<'a> {
    pub event: EventId,
    pub error: &'a Failure,
}

/// The retries of a producer's process.
#[derive(Default)]
struct Retries<'a> {
    /// The last retry to each partition.
    last: SortedMap<&'a TopicPartition, Retry<'a>>,
    /// The last acknowledgement of each partition.
    acked: SortedMap<&'a TopicPartition, EventId>,
}

/// How soon after a pause a client expires its old batches, in nanoseconds.
const EXPIRY_AFTER_PAUSE: u64 = 1_000_000_000;

/// The last pause of the program, with its times in nanoseconds.
#[derive(Clone, Copy)]
struct Pause {
    event: EventId,
    from: u64,
    to: u64,
}

/// The leader of a partition with several replicas.
struct Leader<'a> {
    node: &'a NodeName,
    end: Offset,
    /// The event since which the ISR lacks a record, if it lacks one.
    waits_since: Option<EventId>,
    /// True if a retry reached the leader after a timeout, while the ISR still lacked that record.
    is_reached: bool,
    is_paused: bool,
}

/// The state of one producer and of the leaders, at one moment of the history.
#[derive(Default)]
pub(crate) struct Delays<'a> {
    retries: Retries<'a>,
    pause: Option<Pause>,
    leaders: SortedMap<&'a TopicPartition, Leader<'a>>,
    /// The previous leader of each partition, and the event at which its successor took over.
    deposed: SortedMap<&'a TopicPartition, (Leader<'a>, EventId)>,
    /// The last leader that the controller chose for each partition.
    chosen: SortedMap<&'a TopicPartition, &'a NodeName>,
    /// The failure of each broker's disk, until the broker leads or appends again.
    failed_disks: SortedMap<&'a NodeName, &'a Event>,
}

impl<'a> Delays<'a> {
    pub(crate) fn apply(&mut self, event: &'a Event, producer: &str) {
        use LogChange::{Appended, Deduplicated};
        use PartitionChange::{Created, Elected};
        if *event.node == *producer {
            self.retries.apply(event);
            match event.kind.machine() {
                Some(MachineEvent::Paused) => {
                    self.pause = Some(Pause { event: event.id, from: event.at, to: event.at });
                }
                Some(MachineEvent::Resumed) => {
                    self.pause = self.pause.map(|pause| Pause { to: event.at, ..pause });
                }
                _ => {}
            }
            return;
        }
        match &event.kind {
            EventKind::Replica { partition, change: ReplicaChange::Leads { start, .. } } => {
                let node = &event.node;
                let leader = Leader {
                    node,
                    end: *start,
                    waits_since: None,
                    is_reached: false,
                    is_paused: false,
                };
                let before = self.leaders.insert(partition, leader);
                self.deposed.extend(before.map(|before| (partition, (before, event.id))));
            }
            EventKind::Log { partition, change: Appended { base_offset, records, .. } } => {
                self.failed_disks.remove(&event.node);
                self.on_append(event, partition, *base_offset + i64::from(*records));
            }
            EventKind::Log { partition, change: Deduplicated { .. } } => {
                self.on_append(event, partition, Offset(0))
            }
            EventKind::Replica { partition, change: ReplicaChange::HighWatermark { offset } } => {
                let leader = self.leaders.get_mut(partition);
                if let Some(leader) = leader.filter(|leader| *leader.node == event.node) {
                    leader.waits_since = (*offset < leader.end).then_some(event.id);
                    leader.is_reached = false;
                }
            }
            EventKind::Machine(MachineEvent::Stopped { .. }) => {
                self.leaders.retain(|_, leader| *leader.node != event.node);
            }
            EventKind::Machine(change @ (MachineEvent::Paused | MachineEvent::Resumed)) => {
                for leader in self.leaders.values_mut().filter(|it| *it.node == event.node) {
                    leader.is_paused = matches!(change, MachineEvent::Paused);
                }
            }
            EventKind::Partition {
                partition,
                change: Created { leader: Some(leader), .. } | Elected { leader: Some(leader), .. },
            } => {
                self.chosen.insert(partition, leader);
                self.failed_disks.remove(leader);
            }
            EventKind::Broker(BrokerEvent::StorageFailed { .. }) => {
                self.failed_disks.insert(&event.node, event);
            }
            _ => {}
        }
    }

    /// Handles a batch that reached the leader.
    fn on_append(&mut self, event: &Event, partition: &TopicPartition, end: Offset) {
        let leader = self.leaders.get_mut(partition);
        let Some(leader) = leader.filter(|leader| *leader.node == event.node) else { return };
        leader.end = leader.end.max(end);
        let since = *leader.waits_since.get_or_insert(event.id);
        let retry = self.retries.last.get(partition);
        leader.is_reached |= retry.is_some_and(|retry| retry.event > since);
    }

    /// Returns the last retry that delayed a record of this partition: of its own batch, or of an earlier one. The
    /// latter counts until the partition's next acknowledgement. A record without a partition waited for all
    /// partitions.
    pub(crate) fn retry(
        &self,
        partition: Option<&TopicPartition>,
        sent: EventId,
    ) -> Option<Retry<'a>> {
        let retries = self.retries.last.iter();
        let before = retries.filter(|(of, _)| partition.is_none_or(|partition| partition == **of));
        let (of, retry) = before.max_by_key(|(_, retry)| retry.event)?;
        let is_over = self.retries.acked.get(of).is_some_and(|acked| *acked > retry.event);
        (retry.event > sent || !is_over).then_some(*retry)
    }

    /// True if the producer received an acknowledgement after this event.
    pub(crate) fn acked_since(&self, event: EventId) -> bool {
        self.retries.acked.values().any(|acked| *acked > event)
    }

    /// Returns the pause that made the record expire, if it took up most of the record's lifetime. A record that is
    /// sent right after the program resumes may join a batch that was created before the pause.
    pub(crate) fn pause(&self, sent: &Event, ended: &Event) -> Option<Evidence> {
        let pause = self.pause?;
        let length = pause.to - pause.from;
        let is_reason = match sent.id < pause.event {
            true => length * 2 > ended.at - sent.at,
            false => ended.at - pause.to < EXPIRY_AFTER_PAUSE,
        };
        is_reason.then(|| Evidence::new(pause.event, format!("{} was paused", ended.node)))
    }

    /// Returns the disk failure that left the partition without a leader.
    pub(crate) fn failed_disk(&self, partition: &TopicPartition) -> Option<&'a Event> {
        self.failed_disks.get(self.chosen.get(partition)?).copied()
    }

    /// Returns since when the partition's leader has been waiting for a replica, provided that the producer can reach
    /// the leader. `is_linked` is true if there is no network fault between the two.
    pub(crate) fn missing_copy(
        &self,
        partition: &TopicPartition,
        sent: EventId,
        is_linked: bool,
    ) -> Option<Evidence> {
        // A record that was sent only once waited at the leader of that time, whose response may arrive after its
        // successor has taken over.
        let is_once = self.retries.last.get(partition).is_none_or(|retry| retry.event < sent);
        let deposed = self.deposed.get(partition).filter(|(_, next)| is_once && sent < *next);
        let waiting = deposed.map(|(leader, _)| leader).filter(|it| it.waits_since.is_some());
        let leader = waiting.or(self.leaders.get(partition))?;
        if !leader.is_reached && (!is_linked || leader.is_paused) {
            return None;
        }
        let says = format!("{} waited for a replica in the ISR from here on", leader.node);
        Some(Evidence::new(leader.waits_since?, says))
    }
}

impl<'a> Retries<'a> {
    fn apply(&mut self, event: &'a Event) {
        match &event.kind {
            EventKind::Client(ClientEvent::BatchRetried { partition, error, .. }) => {
                self.last.insert(partition, Retry { event: event.id, error });
            }
            EventKind::Program(ProgramEvent::SendEnded {
                outcome: Outcome::Ok, partition, ..
            }) => {
                self.acked.extend(partition.iter().map(|partition| (partition, event.id)));
            }
            EventKind::Machine(MachineEvent::Stopped { .. }) => *self = Retries::default(),
            _ => {}
        }
    }
}
