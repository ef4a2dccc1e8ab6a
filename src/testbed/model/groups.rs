//! The requests of a group's members, and the decisions of its coordinators.

use std::sync::Arc;

use retrial_history::{
    ClientEvent, CommitKind, Event, EventId, GroupChange, NodeName, Outcome, PartitionOffset,
    ProgramEvent,
};
use retrial_types::{Offset, SortedMap, SortedSet, TopicPartition};

use crate::ownership::Ownerships;

/// An offset commit that took effect.
#[derive(Clone, Copy, Debug)]
#[allow(missing_docs)]
pub struct Commit<'a> {
    pub event: EventId,
    /// The member that made it.
    pub member: &'a str,
    pub upto: Offset,
    /// True if `close()` made it.
    pub closing: bool,
}

/// What one consumer's program did, in event order.
#[derive(Clone, Debug, Default)]
pub struct Activity {
    /// Polls that returned.
    pub polls: Vec<EventId>,
    /// The times that the handler started a record.
    pub begun: Vec<EventId>,
    /// The times that the handler failed on a record.
    pub failures: Vec<EventId>,
    /// The kind of its last commit.
    pub(crate) committing: Option<CommitKind>,
}

/// Returns the first of these ascending events after `from`.
pub fn first_after(events: &[EventId], from: EventId) -> Option<EventId> {
    events.get(events.partition_point(|id| *id <= from)).copied()
}

/// A member received its assignment.
#[derive(Clone, Copy, Debug)]
#[allow(missing_docs)]
pub struct Join<'a> {
    pub event: &'a Event,
    pub generation: i32,
    pub partitions: &'a [TopicPartition],
}

/// An offset commit, as its member saw it.
#[derive(Clone, Copy, Debug)]
#[allow(missing_docs)]
pub struct CommitCall<'a> {
    pub member: &'a NodeName,
    pub invoked: EventId,
    pub offsets: &'a [PartitionOffset],
    /// `None` if the member stopped before the response, or still waits for it.
    pub ended: Option<(EventId, &'a Outcome)>,
}

/// A request with offsets that a coordinator accepted: a commit, or offsets for a transaction.
#[derive(Clone, Copy, Debug)]
#[allow(missing_docs)]
pub struct OffsetWrite<'a> {
    pub event: &'a Event,
    pub client: &'a str,
    /// The members that this coordinator knew at that time.
    pub members: &'a [Arc<str>],
}

/// The events of one group or one reader. Each list is in event order.
#[derive(Default)]
pub struct GroupLog<'a> {
    /// The events of its coordinators, including those that had been replaced.
    pub coordinator_events: Vec<&'a Event>,
    /// The assignments that its members received.
    pub joins: Vec<Join<'a>>,
    /// The times that a member left, or stopped its heartbeats.
    pub withdrawals: Vec<&'a Event>,
    /// The polls of its members.
    pub polls: Vec<&'a Event>,
    /// The errors of its members.
    pub errors: Vec<&'a Event>,
    /// The commits of its members.
    pub commit_calls: Vec<CommitCall<'a>>,
    /// The offsets that its coordinators accepted from clients.
    pub offset_writes: Vec<OffsetWrite<'a>>,
    /// The partitions that its members believed they owned.
    pub ownerships: Ownerships<'a>,
    /// Indexes into `commit_calls` of the commits without a response.
    open_calls: Vec<usize>,
    /// The members that each coordinator knows.
    members: SortedMap<&'a NodeName, &'a [Arc<str>]>,
    /// The clients with offsets in a transaction. The coordinator reports the end of that transaction as their commit.
    pending: SortedSet<&'a str>,
}

impl<'a> GroupLog<'a> {
    /// Applies an event of a coordinator.
    pub(crate) fn apply_decision(&mut self, event: &'a Event, change: &'a GroupChange) {
        self.coordinator_events.push(event);
        let client = match change {
            GroupChange::Loaded { members, .. }
            | GroupChange::Generation { members, .. }
            | GroupChange::Reconciling { members, .. } => {
                self.members.insert(&event.node, members);
                return;
            }
            GroupChange::OffsetsPending { client, .. } => {
                self.pending.insert(client);
                client
            }
            GroupChange::OffsetsCommitted { client, .. } if !self.pending.remove(&**client) => {
                client
            }
            _ => return,
        };
        let members = self.members.get(&event.node).copied().unwrap_or_default();
        self.offset_writes.push(OffsetWrite { event, client, members });
    }

    /// Applies an event of a member.
    pub(crate) fn apply(&mut self, event: &'a Event) {
        self.ownerships.apply(event);
        let member = &event.node;
        if let Some(ProgramEvent::Polled { .. }) = event.kind.program() {
            self.polls.push(event);
        }
        match event.kind.client() {
            Some(ClientEvent::Joined { generation, partitions }) => {
                self.joins.push(Join { event, generation: *generation, partitions });
            }
            Some(ClientEvent::LeftGroup { .. } | ClientEvent::WentSilent { .. }) => {
                self.withdrawals.push(event);
            }
            Some(ClientEvent::Error { .. }) => self.errors.push(event),
            Some(ClientEvent::CommitInvoked { offsets, .. }) => {
                self.open_calls.push(self.commit_calls.len());
                let call = CommitCall { member, invoked: event.id, offsets, ended: None };
                self.commit_calls.push(call);
            }
            Some(ClientEvent::CommitEnded { offsets, outcome, .. }) => {
                let mut open = self.open_calls.iter().map(|call| &self.commit_calls[*call]);
                if let Some(own) = open.position(|it| it.member == member && it.offsets == offsets)
                {
                    self.commit_calls[self.open_calls.remove(own)].ended =
                        Some((event.id, outcome));
                }
            }
            _ if event.kind.is_stop() => {
                self.open_calls.retain(|call| self.commit_calls[*call].member != member);
            }
            _ => {}
        }
    }
}
