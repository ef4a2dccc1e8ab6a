//! Adds servers to a running discovery, so that a program's first start goes on once it has asked for a database.
//!
//! The trial's thread blocks while another prepares the server, so virtual time stands still and the trial stays
//! deterministic. Its faults and its checkers do not know such a server. Only the outputs of its sink are in the history.

use std::sync::{Arc, mpsc};

use crate::{Observations, Probes, Programs, Servers};
use retrial_env::{Address, Lock};
use retrial_plan::Plan;
use retrial_sinks::{Context, Prepared};

use super::Hosted;

/// Asks for the plan that has the servers which the programs want, and for the sinks of those that are new.
pub(in crate::runner) struct Request {
    observations: Observations,
    /// The servers that are running.
    running: Vec<String>,
    response: mpsc::Sender<Supplied>,
}

struct Supplied {
    plan: Plan,
    /// The same, with only the new servers.
    added: Arc<Plan>,
    sinks: Prepared,
}

impl Request {
    /// Responds, unless `supply` has no plan or a server cannot be prepared. The trial then ends for lack of that peer.
    pub fn respond(self, supply: &mut dyn FnMut(&Observations) -> Option<Plan>) {
        let Some(plan) = supply(&self.observations) else { return };
        let mut added = plan.clone();
        added.servers.retain(|name, server| server.kind.is_some() && !self.running.contains(name));
        if let Ok(sinks) = Prepared::of_servers(&added) {
            let _ = self.response.send(Supplied { plan, added: Arc::new(added), sinks });
        }
    }
}

/// The servers that a trial has added.
pub(in crate::runner) struct LateServers {
    requests: mpsc::Sender<Option<Request>>,
    /// The latest plan, and the programs that have been added for it.
    state: Lock<(Option<Plan>, Vec<Programs>)>,
}

impl LateServers {
    pub fn new(requests: mpsc::Sender<Option<Request>>) -> Self {
        LateServers { requests, state: Lock::default() }
    }

    /// Returns the server that the latest plan has at an address.
    fn server_at(&self, to: &Address) -> Option<Address> {
        let (Some(plan), _) = &*self.state.lock() else { return None };
        let mut aliases = plan.aliases();
        let alias = aliases.find(|it| it.address.host == to.host && it.address.port == to.port);
        let (name, port) = alias.map_or((&*to.host, to.port), |alias| (alias.of, alias.port));
        let server = plan.servers.get(name)?;
        (server.kind.is_some() && server.port() == port).then(|| Address::new(name, port))
    }
}

impl Hosted<'_> {
    /// Starts the servers for which connections of a program are waiting.
    pub(super) fn add_late_servers(&self) {
        for to in self.real.probes.routes.requested() {
            let server = self.real.late.as_ref().and_then(|late| {
                late.server_at(&to).or_else(|| self.request_servers(late).and(late.server_at(&to)))
            });
            self.real.probes.routes.set(&to, server);
        }
    }

    fn request_servers(&self, late: &LateServers) -> Option<()> {
        let (response, responses) = mpsc::channel();
        let observations = self.real.probes.observations(&self.real.context);
        let running = self.machines.names().iter().map(ToString::to_string).collect();
        late.requests.send(Some(Request { observations, running, response })).ok()?;
        let Supplied { plan, added, sinks } = responses.recv().ok()?;
        let context = Context::new(&added, &self.machines, self.real.context.directories.clone());
        let sinks = sinks.start(&context).ok()?;
        let programs = Programs::new(&context, &sinks, &Probes::default()).ok()?;
        Servers::add(&programs).ok()?;
        added.servers.keys().for_each(|name| self.machines.start(&name.as_str().into(), None));
        let (latest, all) = &mut *late.state.lock();
        *latest = Some(plan);
        all.push(programs);
        Some(())
    }
}
