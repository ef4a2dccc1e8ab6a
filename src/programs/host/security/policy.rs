//! Decides which connections may use TLS and SASL.

use std::sync::Arc;

use retrial_env::{Address, Stream};
use retrial_machines::{BROKER_PORT, bootstrap};
use retrial_plan::{HTTPS_PORT, Plan, SMTPS_PORT};

use super::{
    authority::Authority,
    sasl::Authenticator,
    terminator::{Tap, Terminator},
};
use crate::catch_all::is_undeclared;

/// The TLS and SASL of one trial.
pub struct Security {
    plan: Arc<Plan>,
    /// Including those that steps add.
    brokers: Vec<Address>,
    authority: Option<Authority>,
}

impl Security {
    /// # Errors
    /// Fails if a host name cannot be in a certificate.
    pub fn new(plan: &Arc<Plan>) -> Result<Self, rcgen::Error> {
        let mut brokers = bootstrap(plan);
        brokers
            .extend(plan.added_brokers().iter().map(|(name, _)| Address::new(*name, BROKER_PORT)));
        let authority = plan.security.tls.then(|| Authority::new(host_names(plan, &brokers)));
        Ok(Security { plan: Arc::clone(plan), authority: authority.transpose()?, brokers })
    }

    /// Returns the certificate authority; `None` if TLS is not enabled.
    pub fn authority(&self) -> Option<&Authority> {
        self.authority.as_ref()
    }

    /// True if it is Retrial that would speak TLS at this address, and not a real program.
    pub fn is_terminated(&self, to: &Address) -> bool {
        self.brokers.contains(to)
            || self.plan.is_simulated_service(&to.host)
            || self.plan.has_sink_at(&to.host)
    }

    /// True for the HTTPS port of a simulated service that does not listen there.
    pub fn is_closed_https_port(&self, to: &Address) -> bool {
        to.port == HTTPS_PORT
            && self.plan.is_simulated_service(&to.host)
            && self.plan.services[&to.host].port != HTTPS_PORT
    }

    /// Returns the program's end of a connection to this address, with a tap if it may use TLS or SASL.
    pub fn terminate(&self, to: &Address, stream: Stream) -> (Stream, Option<Tap>) {
        // Every authority has the same keys, so the program trusts this one too.
        let names = || with_loopback(vec![to.host.clone()]);
        let own = (self.authority.is_some() && is_undeclared(&self.plan, to))
            .then(|| Authority::new(names()).ok())
            .flatten();
        let tls = own.as_ref().or(self.authority.as_ref().filter(|_| self.is_terminated(to)));
        let has_sasl = self.brokers.contains(to) && Authenticator::is_enabled(&self.plan);
        if tls.is_none() && !has_sasl {
            return (stream, None);
        }
        let sasl = has_sasl.then(|| Authenticator::new(&self.plan));
        let tls = tls.map(|authority| Arc::clone(&authority.config));
        let (mut terminator, tap) = Terminator::new(stream, &to.host, tls, sasl);
        if to.port == SMTPS_PORT {
            terminator.require_tls();
        }
        if self.plan.run.discovery.as_ref().is_some_and(|discovery| discovery.probes_tls) {
            terminator.skip_postgres();
        }
        (Box::new(terminator), Some(tap))
    }
}

/// Returns every name by which a program can reach a broker or a service.
fn host_names(plan: &Plan, brokers: &[Address]) -> Vec<String> {
    let mut names: Vec<String> = brokers.iter().map(|it| it.host.clone()).collect();
    names.extend(plan.broker_aliases().map(|it| it.host));
    let aliases =
        plan.aliases().filter(|it| plan.is_simulated_service(it.of) || plan.has_sink_at(it.of));
    names.extend(plan.servers.keys().filter(|it| plan.has_sink_at(it)).cloned());
    names.extend(aliases.map(|it| it.address.host));
    with_loopback(names)
}

fn with_loopback(mut names: Vec<String>) -> Vec<String> {
    if names.iter().any(|name| name == "localhost") {
        names.extend(["127.0.0.1", "::1"].map(str::to_owned));
    }
    names.sort();
    names.dedup();
    names
}
