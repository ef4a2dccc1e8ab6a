//! The network as real programs and callers see it: with host names in place of machine names, and a host for each group.

use std::{io, sync::Arc};

use rand::seq::IndexedRandom as _;
use rand_chacha::ChaCha8Rng;
use retrial_env::{Address, BoxFuture, Env, Listener, Lock, Network, Stream};
use retrial_plan::{Plan, host_name};

use retrial_machines::Machines;

struct HostNetwork {
    inner: Arc<dyn Network>,
    plan: Arc<Plan>,
    machines: Machines,
    rng: Lock<ChaCha8Rng>,
}

/// Returns an environment whose network takes and gives host names.
pub fn with_host_names(env: Env, plan: &Arc<Plan>, machines: &Machines) -> Env {
    let network = Arc::new(HostNetwork {
        inner: env.network,
        plan: Arc::clone(plan),
        machines: machines.clone(),
        rng: Lock::new(env.rng.stream("endpoints")),
    });
    Env { network, ..env }
}

impl Network for HostNetwork {
    fn listen(&self, address: Address) -> BoxFuture<'static, io::Result<Box<dyn Listener>>> {
        let listening = self.inner.listen(address);
        Box::pin(async move { Ok(Box::new(HostListener(listening.await?)) as _) })
    }

    /// A group is like a Kubernetes Service without a readiness probe: each connection goes to a random member that is up
    /// and not shutting down, even if that is paused or cut off, and is refused if there is none.
    fn connect(&self, address: Address) -> BoxFuture<'static, io::Result<Stream>> {
        let mut endpoints = self.plan.programs_at(&address.host);
        if endpoints.is_empty() {
            return self.inner.connect(address);
        }
        if self.plan.is_host_of_group(&address.host) {
            endpoints.retain(|it| self.machines.is_up(it) && !self.machines.is_shutting_down(it));
        }
        match endpoints.choose(&mut *self.rng.lock()) {
            Some(machine) => self.inner.connect(Address::new(*machine, address.port)),
            None => Box::pin(std::future::ready(Err(io::ErrorKind::ConnectionRefused.into()))),
        }
    }
}

struct HostListener(Box<dyn Listener>);

impl Listener for HostListener {
    fn accept(&mut self) -> BoxFuture<'_, io::Result<(Stream, Address)>> {
        Box::pin(async move {
            let (stream, peer) = self.0.accept().await?;
            Ok((stream, Address::new(host_name(&peer.host), peer.port)))
        })
    }

    fn local_address(&self) -> Address {
        self.0.local_address()
    }
}
