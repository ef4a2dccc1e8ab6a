//! Reads events as the actions of clients, which is how a step with `on` addresses them.
//!
//! A kind of action is the same for every member, record and seed. So such a step keeps its aim when timings change.

use std::sync::Arc;

use retrial_history::{ClientEvent, Event, EventKind, GroupChange, NodeName, ProgramEvent};
use retrial_model::{extra_name, machine_of};
use retrial_plan::{EventName, Plan, ServiceCall};
use retrial_types::{SortedMap, TopicPartition};

use crate::watch::name_of;

/// What all actions of one kind have in common.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct ActKind {
    /// The group, producer or server that acts.
    pub actor: String,
    /// One of [`EventName::ACTIONS`].
    pub name: EventName,
    /// The topic, the request or the destination; empty if the action has none.
    pub what: Arc<str>,
}

/// One action of a client, or its arrival at a broker.
#[derive(Clone, Debug)]
pub struct Act {
    /// Its kind.
    pub kind: ActKind,
    /// The client's machine.
    pub machine: NodeName,
    /// The machine at the other end, if the event shows it.
    pub peer: Option<NodeName>,
    /// The partition, if it concerns one.
    pub partition: Option<TopicPartition>,
}

/// Turns the events of one trial into actions. It must see all of them that are in [`EventName::ACTIONS`], in order.
#[derive(Default)]
pub struct Acts {
    /// The machine that last sent a request which causes this event at a broker, by topic or by [`commit_key`].
    requests: SortedMap<(EventName, Arc<str>), NodeName>,
}

impl Acts {
    /// Returns the action that the next event is, if any.
    pub fn read(&mut self, plan: &Plan, event: &Event) -> Option<Act> {
        use EventName::*;
        let name = name_of(&event.kind).filter(|it| EventName::ACTIONS.contains(it))?;
        let Event { kind, node, .. } = event;
        let partition = kind.partition().or(kind.polled().first().map(|it| &it.partition));
        let (own, none) = (NodeName::from(machine_of(node)), Arc::<str>::default());
        let mut arrival = |key: &Arc<str>, what: &Arc<str>| {
            Some((self.requests.remove(&(name, key.clone()))?, Some(node.clone()), what.clone()))
        };
        let (machine, peer, what) = match (name, kind, kind.program()) {
            (Appended, ..) => arrival(&partition?.topic.0, &partition?.topic.0)?,
            (OffsetsAccepted, EventKind::Group { group, .. }, _) => {
                arrival(&commit_key(group, kind)?, &none)?
            }
            (TransactionDecided, ..) => arrival(&none, &none)?,
            (Polled, ..) => (own, None, partition?.topic.0.clone()),
            (.., Some(ProgramEvent::Sent { topic, .. })) => (own, None, topic.clone()),
            (
                ..,
                Some(
                    ProgramEvent::PeerRequested { peer, what }
                    | ProgramEvent::PeerResponded { peer, what },
                ),
            ) => (own, Some(peer.clone()), what.clone()),
            (.., Some(ProgramEvent::Output(it))) => {
                (it.by.clone(), Some(own).filter(|own| *own != it.by), it.destination.clone())
            }
            (.., Some(ProgramEvent::Accepted { by, .. })) => (by.clone(), None, none.clone()),
            (Accepted, ..) => {
                let call: ServiceCall = plan.callers.get(&**node)?.call.0.parse().ok()?;
                ((*plan.programs_at(&call.service).first()?).into(), None, none.clone())
            }
            _ => (own, None, none.clone()),
        };
        let actor =
            plan.group_of(&machine).map_or(machine.to_string(), |(name, _)| name.to_string());
        let request = match name {
            Sent => Some((Appended, what.clone())),
            Committing => {
                let additional = extra_name(node).filter(|name| {
                    plan.groups
                        .get(&actor)
                        .is_some_and(|group| group.additional_groups.contains_key(*name))
                });
                commit_key(additional.unwrap_or(&actor), kind).map(|key| (OffsetsAccepted, key))
            }
            TransactionEnding => Some((TransactionDecided, none)),
            _ => None,
        };
        if let Some(request) = request {
            self.requests.insert(request, machine.clone());
        }
        Some(Act {
            kind: ActKind { actor, name, what },
            machine,
            peer,
            partition: partition.cloned(),
        })
    }
}

/// Returns what a commit request and its acceptance have in common. The timers of members may fire together, but they commit
/// different partitions.
fn commit_key(group: &str, kind: &EventKind) -> Option<Arc<str>> {
    let (EventKind::Client(ClientEvent::CommitInvoked { offsets, .. })
    | EventKind::Group { change: GroupChange::OffsetsCommitted { offsets, .. }, .. }) = kind
    else {
        return None;
    };
    Some(format!("{group} {}", offsets.iter().map(|it| &it.partition).min()?).into())
}
