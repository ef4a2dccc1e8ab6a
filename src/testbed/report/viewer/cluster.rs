//! Converts the machines of a trial, their states and their links to the data of the playground's picture.

use retrial_history::{FaultKind, Loss, MachineEvent, Phase};
use retrial_model::{END, MachineState, Model};
use serde_json::{Value, json};

/// Each change is `[event, value]`, in order.
pub(super) fn cluster(model: &Model<'_>) -> Value {
    let setup = &model.history.setup;
    let machines = model.machines.iter().filter_map(|(name, states)| {
        let group = model.group_of(name);
        let (role, topics) = match (group, setup.producers.get(name)) {
            (Some(group), _) => ("member", model.topics_of(group).to_vec()),
            (None, Some(producer)) => ("producer", vec![producer.topic.clone()]),
            _ if is_numbered(name, 'b') => ("broker", Vec::new()),
            _ if is_numbered(name, 'c') => ("controller", Vec::new()),
            _ => return None,
        };
        let states = states.changes().iter().map(|(event, state)| json!([event, word(*state)]));
        let assignments = group.and_then(|group| model.groups.get(group));
        let assignments = assignments.iter().flat_map(|group| group.assignments.changes());
        let owned = assignments.map(|(event, assignment)| {
            let own = assignment.owners.iter().filter(|(_, owner)| owner == name);
            json!([event, own.map(|(partition, _)| partition.to_string()).collect::<Vec<_>>()])
        });
        Some(json!({
            "name": name,
            "role": role,
            "group": group,
            "topics": topics,
            "states": states.collect::<Vec<_>>(),
            "partitions": owned.collect::<Vec<_>>(),
        }))
    });
    let links = model.faults.iter().filter_map(|event| {
        let MachineEvent::Fault { fault, .. } = event.kind.machine()? else { return None };
        let (to, end) = (Model::peer_in_fault(event)?, model.end_of_fault(event));
        let is_cut = *fault == FaultKind::NetworkPartition;
        Some(json!({ "from": event.node, "to": to, "isCut": is_cut, "since": event.id, "until": end }))
    });
    let heal = model.phase(Phase::Heal).or(model.last_event());
    json!({
        "machines": machines.collect::<Vec<_>>(),
        "faults": links.collect::<Vec<_>>(),
        "groups": setup.groups.iter().filter(|(_, group)| !group.reader).map(|(name, _)| name).collect::<Vec<_>>(),
        "heal": heal.map_or(END, |event| event.id),
    })
}

fn word(state: MachineState) -> &'static str {
    match state {
        MachineState::Up => "up",
        MachineState::Paused => "paused",
        MachineState::Stopped(Loss::Nothing) => "stopped",
        MachineState::Stopped(_) => "down",
    }
}

/// True for names like `b1`, with this letter.
pub(super) fn is_numbered(name: &str, letter: char) -> bool {
    name.strip_prefix(letter).is_some_and(|rest| rest.parse::<u32>().is_ok())
}
