//! The names and addresses by which real programs reach the machines of a trial.

use crate::{HTTPS_PORT, Plan, RealServer, Reference, Subject};

/// Returns the host name of a machine. That of the member `billing/1` is `billing-1`, as in a Kubernetes StatefulSet.
pub fn host_name(machine: &str) -> String {
    machine.replace('/', "-")
}

/// One of the `names` of a service or a server.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Alias<'p> {
    /// The address that programs use.
    pub address: RealServer,
    /// The name of the service or server.
    pub of: &'p str,
    /// The port on which that listens.
    pub port: u16,
}

impl Plan {
    /// True if a connection to this host goes to a member of the group of that name. A service or a server keeps its
    /// host name for itself, so that a group can call its namesake.
    pub fn is_host_of_group(&self, host: &str) -> bool {
        self.groups.get(host).is_some_and(|group| group.is_program())
            && !self.services.contains_key(host)
            && !self.servers.contains_key(host)
    }

    /// Returns the real programs behind a host name or a qualified name: one machine, or all members of a group. It is
    /// empty for any other name.
    pub fn programs_at(&self, host: &str) -> Vec<&str> {
        let Reference { kind, name: host } = Reference::parse(host);
        let is_group = kind == Some(Subject::Group) || self.is_host_of_group(host);
        if let Some(group) = self.groups.get(host).filter(|_| is_group) {
            let members = group.members.iter().filter(|_| group.is_program());
            return members.map(String::as_str).collect();
        }
        let members = self.groups.values().flat_map(|group| &group.members);
        let machines = self.producers.keys().chain(self.servers.keys()).chain(members);
        let found = machines.filter(|it| host_name(it) == host && self.runs_program(it));
        found.map(String::as_str).collect()
    }

    /// True if this is the host name of a service or of real programs, to which a connection carries no Kafka traffic.
    pub fn is_callable(&self, host: &str) -> bool {
        self.services.contains_key(host) || !self.programs_at(host).is_empty()
    }

    /// Returns the valid `names` of the cluster.
    pub fn broker_aliases(&self) -> impl Iterator<Item = RealServer> {
        self.cluster.names.iter().filter_map(|name| {
            let (host, port) = name.rsplit_once(':').unwrap_or((name, "9092"));
            Some(RealServer { host: host.to_owned(), port: port.parse().ok()? })
        })
    }

    /// Returns the valid `names` of all services and servers, and the HTTPS port of each simulated service.
    pub fn aliases(&self) -> impl Iterator<Item = Alias<'_>> {
        let services = self.services.iter().map(|(of, it)| (of, &it.names, it.port));
        let servers = self.servers.iter().map(|(of, it)| (of, &it.names, it.port()));
        services.chain(servers).flat_map(|(of, names, port)| {
            let addresses = names.iter().filter_map(|it| RealServer::try_from(it.clone()).ok());
            let has_https = self.security.tls && self.is_simulated_service(of);
            let https = has_https.then(|| RealServer { host: of.clone(), port: HTTPS_PORT });
            addresses.chain(https).map(move |address| Alias { address, of, port })
        })
    }
}
