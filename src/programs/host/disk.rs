//! Decides which programs get a simulated disk. It costs an interception for each write, so most do without.

use retrial_plan::{Action, NodeRef, Party, Plan, Target, Trigger};

/// True if a step of the plan may cut the power of this machine, or act on its disk.
pub(super) fn is_disk_at_risk(plan: &Plan, machine: &str) -> bool {
    plan.steps.iter().any(|step| match &step.action {
        Action::PowerLoss { node }
        | Action::SlowDisk { node, .. }
        | Action::FullDisk { node, .. }
        | Action::LyingDisk { node, .. }
        | Action::FailingDisk { node, .. }
        | Action::WipeDisk { node }
        | Action::HealDisk { node } => may_be(plan, node, machine, plan.steps.len()),
        _ => false,
    })
}

/// True if the reference may denote the machine, through at most `depth` other steps.
fn may_be(plan: &Plan, node: &NodeRef, machine: &str, depth: usize) -> bool {
    match node {
        NodeRef::Name(name) => name == machine,
        NodeRef::Party(party, id) => {
            plan.steps.iter().filter(|it| it.id.as_ref() == Some(id)).any(|step| {
                use retrial_plan::EventName::{Requested, Responded, Stored};
                match (party, &step.trigger) {
                    (Party::Actor | Party::OtherMember, Trigger::On { of, .. }) => {
                        plan.programs_at(of).contains(&machine)
                    }
                    (Party::Peer, Trigger::On { event: Requested | Responded | Stored, .. }) => {
                        true
                    }
                    _ => false,
                }
            })
        }
        NodeRef::Step(id) if depth > 0 => {
            let step = plan.steps.iter().find(|step| step.id.as_ref() == Some(id));
            step.is_some_and(|step| match step.action.clone().target() {
                Target::Machine(node) => may_be(plan, node, machine, depth - 1),
                Target::Links(_) => true,
                Target::None => false,
            })
        }
        _ => false,
    }
}
