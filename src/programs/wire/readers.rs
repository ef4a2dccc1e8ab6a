//! Distinguishes the consumers of one process.
//!
//! All consumers of one group are one [`Reader`], because the coordinator's events name only their machine. The reader
//! of the scenario's group has the machine's name, and those of other groups are named `MACHINE+GROUP`. A fetch names
//! no group: it belongs to the reader that has the partition under the same client id.

use std::sync::Arc;

use retrial_history::{
    ClientEvent, Delivery, EventKind, NodeName, PositionReason, ProgramEvent, Uncertainty,
};
use retrial_types::{Offset, SortedMap, SortedSet, TopicPartition};

use crate::cursor::{Context, Cursor, Move};
use crate::membership::Member;
use crate::wire::{Origin, Wire};

/// The consumers of a process that belong to one group.
#[derive(Default)]
pub(crate) struct Reader {
    pub node: NodeName,
    /// `None` for the first reader of a program that has no group in the scenario.
    pub group: Option<Arc<str>>,
    /// Empty if the application assigns the partitions itself.
    pub members: Vec<Member>,
    /// The client ids that have sent requests for the group.
    pub clients: SortedSet<Arc<str>>,
    /// The connections that have carried requests of its members, and those of its fetches.
    pub group_connections: SortedSet<u64>,
    pub fetch_connections: SortedSet<u64>,
    pub cursors: SortedMap<TopicPartition, Cursor>,
    /// True if the application may still be processing the last records.
    pub is_busy: bool,
    is_uncertain: bool,
    /// The events inferred from the current message so far.
    pub events: Vec<EventKind>,
}

/// The reader of a fetched partition.
#[derive(Clone, Copy)]
pub(crate) struct Attribution {
    pub reader: usize,
    /// False for a partition that its group has not assigned to the client.
    pub is_assigned: bool,
    /// True if the fetch could also be one of another reader.
    pub is_shared: bool,
}

impl Reader {
    pub(crate) fn new(node: NodeName, group: Option<Arc<str>>) -> Self {
        Reader { node, group, ..Reader::default() }
    }

    pub(crate) fn emit(&mut self, event: impl Into<EventKind>) {
        self.events.push(event.into());
    }

    pub(crate) fn cursor(&mut self, partition: &TopicPartition) -> &mut Cursor {
        self.cursors.entry(partition.clone()).or_default()
    }

    /// True if this client may fetch the partition for the group.
    pub(crate) fn has(&self, client: &str, partition: &TopicPartition) -> bool {
        if self.members.is_empty() {
            return self.clients.contains(client) && self.cursors.contains_key(partition);
        }
        self.members.iter().any(|it| *it.client == *client && it.assigned.contains(partition))
    }

    /// Scores how well a fetch matches this reader, for comparison with others that have the same client id and
    /// partition. The strongest evidence comes first.
    fn fit(&self, origin: &Origin, partition: &TopicPartition, offset: Offset) -> [bool; 7] {
        let connection = origin.connection;
        let cursor = self.cursors.get(partition);
        let is_at = cursor.is_some_and(|it| it.is_at(offset));
        let is_known = self.fetch_connections.contains(&connection);
        let last = cursor.and_then(|it| it.connection);
        let is_served = last.is_some_and(|last| self.fetch_connections.contains(&last));
        [
            self.group_connections.contains(&connection),
            self.has(&origin.client, partition),
            is_known && is_at,
            cursor.is_some_and(|it| it.may_begin_at(offset)),
            is_known,
            is_at && !is_served,
            is_at,
        ]
    }

    /// Reports that the consumer continues from an offset other than its position.
    ///
    /// `is_alone` is false if the fetch may be from another consumer in the process.
    pub(crate) fn move_to(
        &mut self,
        partition: &TopicPartition,
        offset: Offset,
        shows_work: bool,
        is_alone: bool,
    ) {
        let context = Context { is_member: !self.members.is_empty(), shows_work };
        let why = match self.cursor(partition).move_to(offset, context) {
            Move::For(why) => why,
            Move::Unjustified if is_alone => return,
            Move::Unjustified | Move::Uncertain => {
                self.report_uncertain(partition, offset, context, is_alone);
                PositionReason::Seek
            }
        };
        self.emit(ClientEvent::PositionSet { partition: partition.clone(), offset, why });
    }

    fn report_uncertain(
        &mut self,
        at: &TopicPartition,
        offset: Offset,
        context: Context,
        is_alone: bool,
    ) {
        if std::mem::replace(&mut self.is_uncertain, true) {
            return;
        }
        let remedy = if !is_alone {
            "Give each consumer of the process its own client.id"
        } else if !context.shows_work {
            "Say with `effect` how the program shows its work"
        } else {
            "If the program seeks on purpose, judge it by its effects; if not, its client library has moved"
        };
        let node = &self.node;
        let reason = format!(
            "{node} went on from {at}@{offset}, and its requests do not show whether the program \
             called seek(). {remedy}"
        );
        self.emit(ProgramEvent::Uncertain { about: Uncertainty::Positions, reason: reason.into() });
    }

    /// Records a poll. An empty one is an event only if it follows one with records.
    pub(crate) fn on_poll(&mut self, records: Vec<Delivery>) {
        if std::mem::replace(&mut self.is_busy, !records.is_empty()) || self.is_busy {
            self.emit(ProgramEvent::Polled { records });
        }
    }
}

impl Wire {
    /// Returns the index of a group's reader, and associates this client with it.
    pub(crate) fn reader(&mut self, origin: &Origin, group: &str) -> usize {
        let known = self.readers.iter().position(|it| it.group.as_deref() == Some(group));
        let index = known.unwrap_or_else(|| {
            let node = format!("{}+{group}", self.machine).into();
            self.readers.push(Reader::new(node, Some(group.into())));
            self.readers.len() - 1
        });
        self.readers[index].clients.insert(Arc::clone(&origin.client));
        index
    }

    /// Returns the reader that fetches a partition. `None` for a groupless consumer in a process that also has group
    /// members, such as the restore consumer of Kafka Streams.
    pub(crate) fn attribute(
        &self,
        origin: &Origin,
        partition: &TopicPartition,
        offset: Offset,
    ) -> Option<Attribution> {
        let client = &origin.client;
        let all = self.readers.iter().enumerate().rev();
        let candidates =
            all.filter(|(_, it)| it.clients.contains(client) && it.cursors.contains_key(partition));
        let is_shared = candidates.clone().count() > 1;
        let best = candidates.max_by_key(|(_, it)| it.fit(origin, partition, offset));
        if let Some((reader, found)) = best {
            let is_assigned = found.has(client, partition);
            return Some(Attribution { reader, is_assigned, is_shared });
        }

        let topic = partition.topic.as_str();
        let is_table =
            || self.tables.get(topic).copied().unwrap_or_else(|| self.written.is_compacted(topic));
        (self.has_no_group() && !is_table()).then_some(Attribution {
            reader: 0,
            is_assigned: true,
            is_shared: false,
        })
    }

    /// Says which topics of the scenario are *tables*: no input, and compacted if inputs are not known. A consumer that reads one outside of any group
    /// restores the program's state from it, and is not followed. So is any compacted topic that a program creates.
    pub fn expect_tables(&mut self, topics: SortedMap<String, bool>) {
        self.tables = topics;
    }

    /// Records that the program uses a reader's group.
    pub(crate) fn record_group(&self, reader: usize) {
        let Reader { node, group: Some(group), cursors, .. } = &self.readers[reader] else {
            return;
        };
        if let Some(expected) = &self.readers[0].group {
            self.written.record_group(expected, group);
        }
        if reader > 0 {
            self.written.record_extra_group(group, node, cursors.keys().map(|it| &it.topic.0));
        }
    }

    /// True if no consumer of the process has tried to join a group.
    pub(crate) fn has_no_group(&self) -> bool {
        self.readers.iter().all(|reader| reader.members.is_empty())
    }

    /// True if effects reveal which records of this partition the reader has processed. They cover the scenario's
    /// group, and the records that it forwards to other topics.
    pub(crate) fn shows_work(&self, reader: usize, partition: &TopicPartition) -> bool {
        let mut of_scenario = self.readers[0].cursors.keys();
        self.has_effects && (reader == 0 || of_scenario.all(|it| it.topic != partition.topic))
    }

    /// Marks a record as processed: all of its effects have been observed.
    pub fn on_processed(&mut self, partition: &TopicPartition, offset: Offset) {
        let cursors = self.readers.iter_mut().filter_map(|it| it.cursors.get_mut(partition));
        cursors.for_each(|cursor| cursor.finish(offset));
    }
}
