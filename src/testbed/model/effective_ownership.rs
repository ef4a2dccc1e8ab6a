//! Effective partition ownership: which member consumed each partition, since when, and what ended that.
//!
//! A member continues with the records that it has polled after losing their partition, because it has not noticed yet.
//! Two members may therefore process a record in the opposite order of their ownership.

use retrial_history::{
    ClientEvent, Event, EventId, EventKind, GroupChange, LeaveReason, MachineEvent, NodeName,
    ProgramEvent,
};
use retrial_types::TopicPartition;
use rustc_hash::FxHashMap as HashMap;

/// The interval in which a member effectively owned a partition.
#[derive(Clone, Copy, Debug)]
#[allow(missing_docs)]
pub struct EffectiveOwnership<'a> {
    pub member: &'a NodeName,
    /// The event that set its position, or its first poll if the history has no such event.
    pub began: &'a Event,
    /// The first event at which it lost the partition, whether or not it noticed. `None` if it still owns it.
    pub ended: Option<&'a Event>,
}

impl EffectiveOwnership<'_> {
    /// True if the event can end the interval. A consumer revokes its partitions before it leaves the group, so the
    /// leave replaces that revocation as the end.
    fn is_open(&self, event: &Event) -> bool {
        use LeaveReason::{Closed, PollTimeout, Unstated, Unsubscribed};
        let leaves =
            matches!(withdrawal(event), Some(Closed | Unsubscribed | PollTimeout | Unstated));
        self.ended.is_none_or(|ended| {
            let is_revoked = matches!(ended.kind.client(), Some(ClientEvent::Revoked { .. }));
            leaves && ended.node == event.node && is_revoked
        })
    }
}

/// Returns why the member withdrew from its group. A static member only stops its heartbeats.
pub fn withdrawal(event: &Event) -> Option<&LeaveReason> {
    match event.kind.client()? {
        ClientEvent::LeftGroup { reason } | ClientEvent::WentSilent { reason } => Some(reason),
        _ => None,
    }
}

/// The effective ownership intervals of all groups.
#[derive(Default)]
pub struct EffectiveOwnerships<'a> {
    /// By group and partition, in order.
    all: HashMap<(&'a str, &'a TopicPartition), Vec<EffectiveOwnership<'a>>>,
    /// The latest member id of each client. An earlier process of the client may still be a member under another id.
    ids: HashMap<&'a str, &'a str>,
}

impl<'a> EffectiveOwnerships<'a> {
    /// Handles an event of a member of the group, or of the group's coordinator.
    pub(crate) fn apply(&mut self, event: &'a Event, group: &'a str) {
        use ClientEvent::{LeftGroup, Lost, PositionSet, Revoked, WentSilent};
        match &event.kind {
            EventKind::Client(PositionSet { partition, .. }) => self.begin(event, group, partition),
            EventKind::Program(ProgramEvent::Polled { records }) => {
                for of_partition in records.chunk_by(|one, next| one.partition == next.partition) {
                    let partition = &of_partition[0].partition;
                    if self.of(group, partition, &event.node, event.id).is_none() {
                        self.begin(event, group, partition);
                    }
                }
            }
            EventKind::Client(Revoked { partitions } | Lost { partitions }) => {
                self.end(event, group, |at, it| {
                    *it.member == event.node && partitions.contains(at)
                });
            }
            EventKind::Machine(MachineEvent::Stopped { .. })
            | EventKind::Client(LeftGroup { .. } | WentSilent { .. }) => {
                self.end(event, group, |_, it| *it.member == event.node);
            }
            EventKind::Group { change: GroupChange::MemberJoined { member, client }, .. } => {
                self.ids.insert(client, member);
            }
            EventKind::Group { change: GroupChange::MemberLeft { member, client, .. }, .. } => {
                let is_current = self.ids.get(&**client).is_none_or(|id| *id == &**member);
                self.end(event, group, |_, it| is_current && **it.member == **client);
            }
            EventKind::Group { change, .. } => {
                let Some(owners) = change.owners() else { return };
                self.end(event, group, |at, it| {
                    let owner = owners.iter().find(|(partition, _)| partition == at);
                    owner.is_some_and(|(_, owner)| **owner != **it.member)
                });
            }
            _ => {}
        }
    }

    fn begin(&mut self, event: &'a Event, group: &'a str, partition: &'a TopicPartition) {
        let ownerships = self.all.entry((group, partition)).or_default();
        if let Some(last) = ownerships.last_mut() {
            last.ended.get_or_insert(event);
        }
        ownerships.push(EffectiveOwnership { member: &event.node, began: event, ended: None });
    }

    fn end(
        &mut self,
        event: &'a Event,
        group: &str,
        ends: impl Fn(&TopicPartition, &EffectiveOwnership<'a>) -> bool,
    ) {
        for ((of, partition), ownerships) in &mut self.all {
            // Each interval ends when the next one starts, so only the last can be open.
            let open = ownerships.last_mut().filter(|it| *of == group && it.is_open(event));
            if let Some(last) = open.filter(|last| ends(partition, last)) {
                last.ended = Some(event);
            }
        }
    }

    /// Returns the interval in which the member received the records of this poll.
    pub fn of<'i>(
        &'i self,
        group: &'i str,
        partition: &'i TopicPartition,
        member: &NodeName,
        poll: EventId,
    ) -> Option<&'i EffectiveOwnership<'a>> {
        let ownerships = self.all.get(&(group, partition))?;
        ownerships.iter().rfind(|it| it.member == member && it.began.id <= poll)
    }
}
