//! Derives the flow of data between topics, programs and peers from the trial without faults.

use retrial_harness::report::{Delivery, Edge, Node, NodeKind, Output, Topology};
use retrial_plan::{EventName, Plan};
use retrial_report::count;
use retrial_verdicts::Trial;

use crate::{claims::is_under_test, points::Point};

/// The flows of a trial, each with the output that it carries, as its program and its name.
#[derive(Clone, Debug, Default)]
pub(crate) struct Flows(Vec<([Node; 2], Option<[String; 2]>)>);

/// More would not fit into a diagram.
const MAX_FLOWS: usize = 100;

impl Flows {
    pub fn of(trial: &Trial, points: &[Point]) -> Flows {
        let (plan, mut flows) = (&*trial.plan, Flows::default());
        for (name, caller) in &plan.callers {
            let from =
                Node { kind: NodeKind::Caller, name: name.clone(), detail: "HTTP requests".into() };
            let url = caller.call.0.split_once("://").map_or("", |it| it.1);
            let authority = url.split('/').next().unwrap_or_default();
            let host = authority.split(':').next().unwrap_or_default();
            let aliased = plan
                .servers
                .iter()
                .find(|it| it.1.names.iter().any(|it| it == authority || it == host));
            flows.add([from, machine(plan, aliased.map_or(host, |it| it.0))], None);
        }
        for Point { kind, peer, .. } in points {
            let program = machine(plan, &kind.actor);
            match (kind.name, peer) {
                (EventName::Polled, _) => flows.add([topic(plan, &kind.what), program], None),
                (EventName::Sent, _) => {
                    let output = [kind.actor.clone(), format!("topic {}", kind.what)];
                    flows.add([program, topic(plan, &kind.what)], Some(output));
                }
                (_, Some(peer)) => flows.add([program, machine(plan, peer)], None),
                _ => {}
            }
        }
        for event in &trial.history.events {
            let Some(output) = event.kind.output().filter(|it| it.record.is_none()) else {
                continue;
            };
            let program = machine(plan, &output.by);
            let to = match event.node == output.by {
                true => local(&program),
                false => machine(plan, &event.node),
            };
            if program.kind == NodeKind::Program {
                let output = [program.name.clone(), output.destination.to_string()];
                flows.add([program, to], Some(output));
            }
        }
        flows
    }

    fn add(&mut self, ends: [Node; 2], output: Option<[String; 2]>) {
        let flow = (ends, output);
        if self.0.len() < MAX_FLOWS && !self.0.contains(&flow) {
            self.0.push(flow);
        }
    }

    /// Returns the graph, whose edges refer to these outputs.
    pub fn topology(&self, outputs: &[Output]) -> Topology {
        let Topology { mut nodes, mut edges } = Topology::default();
        for (ends, output) in &self.0 {
            // The outputs of a web service are judged as those of its caller.
            let output = output.as_ref().and_then(|[of, name]| {
                let own = outputs.iter().position(|it| it.of == *of && it.name == *name);
                own.or_else(|| outputs.iter().position(|it| it.name == *name))
            });
            // Nearly every program writes a log.
            if ends[1] == local(&ends[0])
                && output.is_none_or(|it| outputs[it].verdict == Delivery::BestEffort)
            {
                continue;
            }
            let [from, to] = ends.each_ref().map(|end| {
                nodes.iter().position(|it| it == end).unwrap_or_else(|| {
                    nodes.push(end.clone());
                    nodes.len() - 1
                })
            });
            match edges.iter_mut().find(|it| (it.from, it.to) == (from, to)) {
                Some(edge) => edge.outputs.extend(output),
                None => edges.push(Edge { from, to, outputs: Vec::from_iter(output) }),
            }
        }
        Topology { nodes, edges }
    }
}

/// Returns the place of a program's files and standard streams.
fn local(program: &Node) -> Node {
    let detail = format!("on the machines of {}", program.name);
    Node { kind: NodeKind::Peer, name: "local".into(), detail }
}

fn topic(plan: &Plan, name: &str) -> Node {
    let detail = plan.topics.get(name).map(|it| count(it.partitions as usize, "partition"));
    Node { kind: NodeKind::Topic, name: name.to_owned(), detail: detail.unwrap_or_default() }
}

/// Returns the program or the peer that has this name, or runs on this machine.
fn machine(plan: &Plan, name: &str) -> Node {
    let name = plan.group_of(name).map_or(name.to_owned(), |it| it.0.to_string());
    let server = plan.servers.get(&name).and_then(|it| it.kind).map(|it| it.to_string());
    let service = || plan.services.get(&name).map(|it| format!("simulated {}", it.kind));
    let group = || plan.groups.get(&name).map(|it| count(it.members.len(), "member"));
    let detail = server.or_else(service).or_else(group).unwrap_or_default();
    let kind = if is_under_test(plan, &name) { NodeKind::Program } else { NodeKind::Peer };
    Node { kind, name, detail }
}
