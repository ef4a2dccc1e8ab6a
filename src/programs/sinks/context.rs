//! What a sink may use of its trial.

use std::{path::PathBuf, sync::Arc};

use retrial_history::{EffectMatch, EventId, NodeName, Output, ProgramEvent};
use retrial_machines::Machines;
use retrial_plan::{EffectPlan, Observable, Plan};
use retrial_processes::{TrialDirectories, Tuning};
use retrial_types::SortedMap;
use retrial_wire::Written;

use crate::{content::Decoder, schemas::SharedSchemas, server::Server};

/// What the sinks and the real programs of a trial share; cheap to clone.
#[derive(Clone)]
#[allow(missing_docs)]
pub struct Context {
    pub plan: Arc<Plan>,
    pub machines: Machines,
    pub schemas: SharedSchemas,
    pub written: Arc<Written>,
    /// `None` if the plan has no programs.
    pub directories: Option<Arc<TrialDirectories>>,
    /// All of the plan's, by name.
    pub servers: SortedMap<String, Arc<Server>>,
    /// True in the trial of `[setup]`. Its outputs are not used, and what a server has at its shutdown must be on its disk.
    pub is_setup: bool,
    /// True in a serial run. Its digest is not used, and its binary files are compared with those of another.
    pub is_serial: bool,
    pub tuning: Tuning,
}

impl Context {
    /// Returns the context of a new trial.
    pub fn new(
        plan: &Arc<Plan>,
        machines: &Machines,
        directories: Option<Arc<TrialDirectories>>,
    ) -> Self {
        let server = |name: &String| (name.clone(), Arc::new(Server::new(name, plan, machines)));
        Context {
            plan: Arc::clone(plan),
            machines: machines.clone(),
            schemas: SharedSchemas::new(plan),
            written: Arc::default(),
            directories,
            servers: plan.servers.keys().map(server).collect(),
            is_setup: false,
            is_serial: false,
            tuning: Tuning::default(),
        }
    }

    /// Returns a decoder for one input or output.
    pub fn decoder(&self) -> Decoder {
        Decoder::with_schemas(self.schemas.clone())
    }

    /// Records an output on the machine that holds the data. That may be down by now: the data has left the program.
    pub fn record(&self, node: &NodeName, cause: Option<EventId>, output: Output) -> EventId {
        self.machines.record(node, cause, ProgramEvent::Output(Arc::new(output)))
    }

    /// True if the machine's own writes are outputs: it runs a real client, or a server without a kind.
    pub fn is_observed(&self, machine: &str) -> bool {
        self.plan.runs_program(machine)
            && self.plan.servers.get(machine).is_none_or(|it| it.kind.is_none())
    }

    /// Returns the machines whose own writes are outputs.
    pub(crate) fn observed_machines(&self) -> impl Iterator<Item = NodeName> {
        let members = self.plan.groups.values().flat_map(|group| &group.members);
        let all = self.plan.producers.keys().chain(self.plan.servers.keys()).chain(members);
        all.filter(|it| self.is_observed(it)).map(|it| it.as_str().into())
    }

    /// Returns all declared effects, hops and declarations, each with the name of its group, caller or input.
    pub(crate) fn declared(&self) -> impl Iterator<Item = (&String, &EffectPlan)> {
        let Plan { groups, callers, inputs, .. } = &*self.plan;
        let groups = groups.iter().flat_map(|(of, it)| it.effect.iter().map(move |it| (of, it)));
        let callers = callers.iter().flat_map(|(of, it)| it.hops().map(move |it| (of, it)));
        let inputs = inputs.iter().flat_map(|(of, it)| it.observed().map(move |it| (of, it)));
        groups.chain(callers).chain(inputs)
    }

    /// Returns what has to be observed for them, without repetitions.
    pub(crate) fn observables(&self) -> Vec<&Observable> {
        let mut all = Vec::new();
        for (_, EffectPlan { observable, .. }) in self.declared() {
            if !all.contains(&observable) {
                all.push(observable);
            }
        }
        all
    }

    /// Returns a directory of the trial that no program can write to.
    pub(crate) fn scratch_directory(&self) -> Result<PathBuf, StartError> {
        let directories = self.directories.as_ref().ok_or(StartError::NoPrograms)?;
        let made = directories.of_machine("trial");
        made.map(|(directory, _)| directory).map_err(StartError::Directory)
    }
}

/// Why a sink cannot be created.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "the messages describe the variants")]
pub enum StartError {
    #[error(transparent)]
    Pattern(#[from] regex::Error),
    #[error("{0}")]
    MalformedCall(String),
    #[error("the plan has no programs")]
    NoPrograms,
    #[error("it has no folder: {0}")]
    Directory(std::io::Error),
}

/// Returns the match of an output whose whole content is this effect.
pub(crate) fn whole_match(observable: &Observable) -> EffectMatch {
    EffectMatch { effect: observable.to_string().into(), captured: None, is_partial: false }
}
