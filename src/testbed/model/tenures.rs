//! Tells which member of a group had each partition, since when, and what took it away.
//!
//! A member goes on with the records in its hand after it has lost their partition, because it does not know yet. So two
//! members may process one record in the wrong order.

use retrial_history::{
    ClientEvent, Event, EventId, EventKind, GroupChange, LeaveReason, MachineEvent, NodeName,
    ProgramEvent,
};
use retrial_types::TopicPartition;
use rustc_hash::FxHashMap as HashMap;

/// A member's time with a partition.
#[derive(Clone, Copy, Debug)]
#[allow(missing_docs)]
pub struct Tenure<'a> {
    pub member: &'a NodeName,
    /// The event that set its position. For a consumer whose history begins later, that is its first poll.
    pub began: &'a Event,
    /// The first event by which it lost the partition, whether it knew or not. `None` if it still has it.
    pub ended: Option<&'a Event>,
}

impl Tenure<'_> {
    /// True if the event can end it. A consumer that leaves its group gives up its partitions first.
    fn is_open(&self, event: &Event) -> bool {
        use LeaveReason::{Closed, PollTimeout, Unsubscribed};
        let leaves = matches!(withdrawal(event), Some(Closed | Unsubscribed | PollTimeout));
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

/// All tenures of all groups.
#[derive(Default)]
pub struct Tenures<'a> {
    /// By group and partition, in order.
    all: HashMap<(&'a str, &'a TopicPartition), Vec<Tenure<'a>>>,
    /// The member id that a coordinator gave to each client last. An earlier process of the client may still have one.
    ids: HashMap<&'a str, &'a str>,
}

impl<'a> Tenures<'a> {
    /// Handles an event of a member of the group, or of the group's coordinator.
    pub(crate) fn take(&mut self, event: &'a Event, group: &'a str) {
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
        let tenures = self.all.entry((group, partition)).or_default();
        if let Some(last) = tenures.last_mut() {
            last.ended.get_or_insert(event);
        }
        tenures.push(Tenure { member: &event.node, began: event, ended: None });
    }

    fn end(
        &mut self,
        event: &'a Event,
        group: &str,
        ends: impl Fn(&TopicPartition, &Tenure<'a>) -> bool,
    ) {
        for ((of, partition), tenures) in &mut self.all {
            // Each tenure ends when the next one begins, so only the last can be open.
            let open = tenures.last_mut().filter(|it| *of == group && it.is_open(event));
            if let Some(last) = open.filter(|last| ends(partition, last)) {
                last.ended = Some(event);
            }
        }
    }

    /// Returns the tenure in which the member got a record by this poll.
    pub fn of<'i>(
        &'i self,
        group: &'i str,
        partition: &'i TopicPartition,
        member: &NodeName,
        poll: EventId,
    ) -> Option<&'i Tenure<'a>> {
        let tenures = self.all.get(&(group, partition))?;
        tenures.iter().rfind(|it| it.member == member && it.began.id <= poll)
    }
}
