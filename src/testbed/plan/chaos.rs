//! Random faults, and the steps that inject and end a fault.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Action, Links, NodeRef, Plan, Span, SpanRange, SpanShape, Step, Trigger};
use crate::named;

/// Random faults, injected one at a time. Each seed generates its own sequence, which the timeline shows as steps. Every key
/// has a default, so an empty table is enough.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields, default)]
pub struct ChaosPlan {
    /// The kinds of fault to choose from. The default has all but `power-loss`, which Kafka does not survive with its
    /// default settings.
    pub faults: Vec<ChaosFault>,
    /// The machines and clients to choose from: ["b1", "b2", "billing/1"]. If omitted, they are all brokers, controllers,
    /// members of groups, services and servers.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub nodes: Option<Vec<NodeRef>>,
    /// The interval between the end of one fault and the start of the next.
    pub every: SpanRange,
    /// How long each fault lasts.
    #[serde(rename = "for")]
    pub lasts: SpanRange,
    /// No fault starts before this time.
    pub from: Span,
    /// No fault starts after this time.
    pub until: Span,
}

impl Default for ChaosPlan {
    fn default() -> Self {
        use ChaosFault::*;
        let millis = |min, max| SpanRange {
            min: Span::from_millis(min),
            max: Span::from_millis(max),
            shape: SpanShape::Uniform,
        };
        ChaosPlan {
            faults: vec![Crash, Stop, Pause, NetworkPartition, Hold, Reset, FailCalls, FailLookups],
            nodes: None,
            every: millis(500, 4_000),
            lasts: millis(200, 8_000),
            from: Span::default(),
            until: Span::from_millis(60_000),
        }
    }
}

impl ChaosPlan {
    /// Returns the machines among which this kind of fault chooses; empty if it applies to none.
    pub fn targets(&self, fault: ChaosFault, plan: &Plan) -> Vec<NodeRef> {
        let mut nodes = self.nodes.clone().unwrap_or_else(|| {
            let brokers = plan.cluster.broker_names();
            let controllers = plan.cluster.controllers.names().filter(|it| it.starts_with('c'));
            let members = plan.groups.values().flat_map(|group| &group.members);
            let others = members.chain(plan.services.keys()).chain(plan.servers.keys()).cloned();
            brokers.chain(controllers).chain(others).map(NodeRef::Name).collect()
        });
        nodes.retain(|node| fault.applies_to(node, plan));
        nodes
    }
}

/// A kind of fault that `[chaos]`, `retrial check` and the campaigns inject.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub enum ChaosFault {
    /// Kills the process and restarts it later.
    Crash,
    /// Cuts the machine's power and restarts it later.
    PowerLoss,
    /// Suspends the whole process.
    Pause,
    /// Isolates the machine by dropping all packets on its links.
    NetworkPartition,
    /// Shuts the process down gracefully and restarts it later. A real program gets SIGTERM.
    Stop,
    /// Holds back all packets on the machine's links, and delivers them later.
    Hold,
    /// Resets the machine's open connections.
    Reset,
    /// Makes a simulated service respond to every call with status 500.
    FailCalls,
    /// Makes a real program's DNS lookups fail, and resets its connections.
    FailLookups,
}

named!(ChaosFault);

/// What a [`ChaosFault`] hits.
#[derive(Clone, Debug)]
pub enum Victim {
    /// A machine. A network fault hits all of its links.
    Node(NodeRef),
    /// Only these links.
    Links(Links),
}

impl ChaosFault {
    /// True if this machine of the plan can have the fault.
    pub fn applies_to(self, node: &NodeRef, plan: &Plan) -> bool {
        let name = node.to_string();
        match self {
            ChaosFault::FailCalls => plan.is_simulated_service(&name),
            ChaosFault::FailLookups => plan.runs_program(&name) && !plan.run.real_time,
            // A simulated service has no graceful shutdown.
            ChaosFault::Stop => !plan.services.contains_key(&name),
            _ => true,
        }
    }

    /// Returns the step `id`, which injects the fault, followed by the step that completes or ends it if it needs one.
    ///
    /// # Panics
    /// Panics if the victim is links, and the fault is not a network fault.
    pub fn steps(self, id: String, trigger: Trigger, victim: Victim, lasts: Span) -> Vec<Step> {
        let links = || match victim.clone() {
            Victim::Node(node) => Links::Of(node),
            Victim::Links(links) => links,
        };
        let node = || match victim.clone() {
            Victim::Node(node) => node,
            Victim::Links(_) => panic!("{self} needs a machine"),
        };
        let restart = || match node() {
            node @ NodeRef::Name(_) => Some((lasts, Action::Restart { node })),
            // A role may have moved by then.
            _ => Some((lasts, Action::Restart { node: NodeRef::Step(id.clone()) })),
        };
        let (action, then) = match self {
            ChaosFault::Crash => (Action::Crash { node: node() }, restart()),
            ChaosFault::PowerLoss => (Action::PowerLoss { node: node() }, restart()),
            ChaosFault::Stop => (Action::Stop { node: node() }, restart()),
            ChaosFault::Pause => (Action::Pause { node: node(), lasts: Some(lasts) }, None),
            ChaosFault::NetworkPartition => {
                (Action::NetworkPartition { links: links(), lasts: Some(lasts) }, None)
            }
            ChaosFault::Hold => (Action::Hold { links: links(), lasts: Some(lasts) }, None),
            ChaosFault::Reset => (Action::Reset { links: links() }, None),
            ChaosFault::FailCalls => (Action::fail_calls(node(), lasts), None),
            ChaosFault::FailLookups => {
                let reset = (Span::default(), Action::Reset { links: links() });
                (Action::FailLookups { node: node(), lasts }, Some(reset))
            }
        };
        let then = then.map(|(wait, action)| Step {
            id: None,
            trigger: Trigger::After { step: id.clone(), wait },
            action,
            say: None,
        });
        [Step { id: Some(id), trigger, action, say: None }].into_iter().chain(then).collect()
    }
}
