//! Replaces the roles in an action with the machines that currently have them.
//!
//! A fault must be healed on the machine where it was injected, even if the role has moved since. A step is *missed* if
//! no machine has its role, so that a scenario cannot appear to test a fault that never happened. It is also missed if
//! it would wipe the disk of a running machine, or corrupt a record that the machine does not have.

use std::fmt;

use retrial_history::NodeName;
use retrial_machines::stored_batch;
use retrial_plan::{Action, Link, Links, NodeRef, Target};
use retrial_types::{Offset, SortedSet};

use super::Nemesis;

/// The reason why an action would have no effect.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Missed {
    NoMachine(NodeRef),
    /// All of its links are from a machine to itself.
    NoLinks,
    /// The machine is up; a disk is wiped only while its machine is down.
    Up(NodeName),
    /// The machine does not have the record that is to be corrupted.
    NoRecord(NodeName),
}

impl fmt::Display for Missed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Missed::NoMachine(role) => write!(f, "no machine was `{role}`"),
            Missed::NoLinks => f.write_str("its links joined no two machines"),
            Missed::Up(machine) => write!(f, "{machine}, whose disk it wipes, was up"),
            Missed::NoRecord(machine) => write!(f, "{machine} had no such record"),
        }
    }
}

/// Returns the machine that the action names, or whose links it names.
fn machine(action: &mut Action) -> Option<&mut NodeRef> {
    match action.target() {
        Target::Machine(node) | Target::Links(Links::Of(node)) => Some(node),
        Target::Links(_) | Target::None => None,
    }
}

/// Returns one copy of the action per machine, or a single action on explicit links. Fails if the step is missed.
pub(super) fn resolve(nemesis: &Nemesis, action: &Action) -> Result<Vec<Action>, Missed> {
    let mut action = action.clone();
    if let Some(role) = machine(&mut action).cloned() {
        let machines = machines_with_role(nemesis, &role)?;
        let up = machines.iter().find(|machine| nemesis.machines.is_up(machine));
        if let (Action::WipeDisk { .. }, Some(up)) = (&action, up) {
            return Err(Missed::Up(up.clone()));
        }
        if let Action::DamageLog { partition, offset, .. } = &action {
            for machine in &machines {
                let disk = nemesis.machines.world.disk(machine);
                if stored_batch(&disk, partition, Offset(*offset)).is_none() {
                    return Err(Missed::NoRecord(machine.clone()));
                }
            }
        }
        let mut actions = Vec::new();
        for node in &machines {
            let mut action = action.clone();
            machine(&mut action).into_iter().for_each(|role| *role = name(node));
            actions.push(action);
        }
        return Ok(actions);
    }
    if let Target::Links(Links::Some(links)) = action.target() {
        *links = named(nemesis, links)?;
    }
    Ok(vec![action])
}

fn machines_with_role(nemesis: &Nemesis, role: &NodeRef) -> Result<Vec<NodeName>, Missed> {
    let machines = nemesis.resolve(role);
    if machines.is_empty() { Err(Missed::NoMachine(role.clone())) } else { Ok(machines) }
}

/// Returns the machines that a resolved action affects; for links, their source machines.
pub(super) fn machines(action: &Action) -> Vec<NodeName> {
    let mut action = action.clone();
    let nodes: Vec<&NodeRef> = match action.target() {
        Target::Machine(node) | Target::Links(Links::Of(node)) => vec![node],
        Target::Links(Links::Some(links)) => links.iter().map(|link| &link.from).collect(),
        Target::Links(Links::All) | Target::None => Vec::new(),
    };
    let mut names = Vec::new();
    for node in nodes {
        if let NodeRef::Name(name) = node
            && !names.iter().any(|other: &NodeName| **other == **name)
        {
            names.push(name.as_str().into());
        }
    }
    names
}

/// Returns each direction of each pair once, in the order of the links.
fn named(nemesis: &Nemesis, links: &[Link]) -> Result<Vec<Link>, Missed> {
    let mut seen = SortedSet::new();
    let mut named = Vec::new();
    for link in links {
        let froms = machines_with_role(nemesis, &link.from)?;
        let tos = machines_with_role(nemesis, &link.to)?;
        for from in &froms {
            for to in tos.iter().filter(|to| *to != from) {
                let back = link.both_ways.then_some((to, from));
                for (from, to) in [(from, to)].into_iter().chain(back) {
                    if seen.insert((from.clone(), to.clone())) {
                        named.push(Link { from: name(from), to: name(to), both_ways: false });
                    }
                }
            }
        }
    }
    if named.is_empty() { Err(Missed::NoLinks) } else { Ok(named) }
}

pub(super) fn name(machine: &NodeName) -> NodeRef {
    NodeRef::Name(machine.to_string())
}
