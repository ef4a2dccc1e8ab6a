//! What a program connects to, and the brokers, services and servers that follow from that.

use retrial_host::{Handshake, Observations, Protocol};
use retrial_plan::{Discovery, Plan, ServerKind, ServiceKind};
use retrial_types::{SortedMap, SortedSet};

use super::project::{self, Compose, Container};

/// The port of OTLP over gRPC, and that of Jaeger's collector.
const TELEMETRY_PORTS: [u16; 2] = [4317, 14250];

/// A host and a port, as the program has them.
pub(super) type Address = (String, u16);

/// All that a program has asked of the network.
#[derive(Clone, PartialEq, Default)]
pub(super) struct Peers {
    pub handshakes: SortedMap<Address, Handshake>,
    /// The names that it has looked up.
    pub lookups: SortedSet<String>,
    /// The addresses at which it was refused on purpose.
    pub refused: SortedSet<Address>,
    pub discovery: Discovery,
    pub has_tls: bool,
    pub has_sasl: bool,
    pub obsolete_request: Option<String>,
}

/// A service or a server of the scenario.
pub(super) struct Peer<'c> {
    pub name: String,
    pub addresses: Vec<Address>,
    pub handshake: Handshake,
    pub container: Option<&'c Container>,
}

impl Peers {
    /// Adds what a trial of this plan has shown. Returns true if it gave a peer the wrong treatment, so that it says nothing
    /// about the program.
    pub fn learn(&mut self, asked: &Observations, plan: &Plan, compose: &Compose) -> bool {
        // Whether a client insists on STARTTLS shows only in its errors.
        let smtp = Protocol::Service(ServiceKind::Smtp);
        self.has_tls |= asked.uses_tls || asked.handshakes.values().any(|it| it.protocol == smtp);
        let before = (self.discovery.clone(), self.has_tls, self.has_sasl);
        let mut is_void = false;
        for ((host, port), handshake) in &asked.handshakes {
            let is_own = asked.ports.contains(port)
                && (host == "localhost" || !plan.programs_at(host).is_empty());
            if is_own && !plan.has_sink_at(host) {
                self.discovery.own_ports.extend((host == "localhost").then_some(*port));
                continue;
            }
            let alias = plan.aliases().find(|it| {
                it.of == host
                    && it.port == *port
                    && self.handshakes.contains_key(&(it.address.host.clone(), it.address.port))
            });
            let address =
                alias.map_or((host.clone(), *port), |it| (it.address.host, it.address.port));
            let known = self.handshakes.entry(address.clone()).or_default();
            let old = known.clone();
            known.merge(handshake.clone());
            if let Some(container) = compose
                .servers
                .iter()
                .find(|it| it.is_at(&address) && known.protocol <= Protocol::Silent)
            {
                known.protocol = Protocol::Server(container.kind);
            }
            if known.protocol == Protocol::Silent && !self.discovery.silent.contains(&address) {
                self.discovery.silent.push(address);
            }
            self.has_tls |= known.needs_tls;
            // A database is known here if the trial has started it. A service had the substitute that its first request suggested.
            is_void |= *known != old
                && (matches!(known.protocol, Protocol::Server(_)) || known.is_ambiguous);
        }
        let own = &self.discovery.own_ports;
        self.handshakes.retain(|(host, port), _| host != "localhost" || !own.contains(port));
        for (host, port) in asked.peers.keys() {
            match port {
                Some(port) => self
                    .refused
                    .extend(self.discovery.refuses(host, *port).then(|| (host.clone(), *port))),
                None => self
                    .lookups
                    .extend((!host.contains("metadata.google")).then(|| host.to_lowercase())),
            }
        }
        self.obsolete_request.clone_from(&asked.obsolete_request);
        self.has_tls |= asked.wants_tls;
        self.has_sasl |= asked.wants_sasl;
        is_void || before != (self.discovery.clone(), self.has_tls, self.has_sasl)
    }

    /// Adds the servers that a running trial of this plan has asked for, once their clients have named the database.
    pub fn add_servers(&mut self, asked: &Observations, plan: &Plan) {
        for (address, handshake) in &asked.handshakes {
            if handshake.describes_server() && !plan.has_sink_at(&address.0) {
                self.handshakes.entry(address.clone()).or_default().merge(handshake.clone());
            }
        }
    }

    pub fn speaking(&self, protocol: Protocol) -> impl Iterator<Item = &Address> {
        self.handshakes.iter().filter(move |(_, it)| it.protocol == protocol).map(|it| it.0)
    }

    /// Returns the bootstrap servers. A client may try some of them only after a fault, so these include the rest of a list in
    /// the settings, and a port between two others.
    pub fn brokers<'s>(&self, settings: impl Iterator<Item = &'s String>) -> SortedSet<Address> {
        let seen: SortedSet<_> = self.speaking(Protocol::Kafka).cloned().collect();
        let address = |text: &str| {
            let (host, port) = text.trim().split_once(':')?;
            Some((host.to_lowercase(), port.parse().ok()?))
        };
        let lists =
            settings.filter_map(|it| it.split(',').map(address).collect::<Option<Vec<Address>>>());
        let listed = lists.filter(|all| all.iter().any(|it| seen.contains(it))).flatten();
        let between = seen
            .iter()
            .filter(|(host, port)| {
                port.checked_add(2).is_some_and(|next| seen.contains(&(host.clone(), next)))
            })
            .map(|(host, port)| (host.clone(), port + 1));
        listed
            .chain(between)
            .filter(|it| !self.handshakes.contains_key(it))
            .chain(seen.iter().cloned())
            .collect()
    }

    /// Returns the services and servers. A port that is only checked gets a service if `is_final`.
    pub fn supplied<'c>(&self, compose: &'c Compose, is_final: bool) -> Vec<Peer<'c>> {
        let mut all: Vec<Peer<'_>> = Vec::new();
        for (address @ (host, port), handshake) in &self.handshakes {
            let protocol = &handshake.protocol;
            let kind = match protocol {
                Protocol::Service(ServiceKind::Http) => format!("service-{port}"),
                Protocol::PortCheck if is_final => format!("service-{port}"),
                Protocol::Service(kind) => kind.to_string(),
                Protocol::Server(kind) => kind.to_string(),
                _ => continue,
            };
            let alike: Vec<_> = compose
                .servers
                .iter()
                .filter(|it| Protocol::Server(it.kind) == *protocol)
                .collect();
            let container = alike.iter().find(|it| it.is_at(address)).copied();
            let container = container.or(project::only(&alike, |it| it.is_active));
            // Their clients list the nodes of one cluster, or have a host name for each bucket.
            let is_cluster = matches!(
                protocol,
                Protocol::Service(
                    ServiceKind::SchemaRegistry | ServiceKind::Elasticsearch | ServiceKind::S3
                ) | Protocol::Server(ServerKind::Mongodb)
            );
            let is_same = |it: &&mut Peer<'_>| {
                it.handshake.protocol == *protocol
                    && (is_cluster
                        || it.container.zip(container).is_some_and(|(a, b)| a.name == b.name))
            };
            if let Some(same) = all.iter_mut().find(is_same) {
                same.addresses.push(address.clone());
                same.handshake.merge(handshake.clone());
                continue;
            }
            let is_anonymous =
                host == "localhost" || host.contains(':') || !host.contains(char::is_alphabetic);
            let mut name = if is_anonymous { kind } else { host.replace('.', "-") };
            while ["controller", "trial", "operator", "setup"].contains(&&*name)
                || all.iter().any(|it| it.name == name)
                || self.handshakes.keys().any(|it| it != address && it.0 == name)
            {
                name = format!("{name}-{port}");
            }
            all.push(Peer {
                name,
                addresses: vec![address.clone()],
                handshake: handshake.clone(),
                container,
            });
        }
        all
    }

    /// Returns the addresses that Retrial cannot serve, each with what the program speaks there, or `None` for telemetry.
    pub fn unsupported(&self) -> impl Iterator<Item = (&Address, Option<String>)> {
        self.handshakes.iter().filter_map(|(address, it)| {
            let what = match &it.protocol {
                Protocol::Foreign(Protocol::GRPC) if TELEMETRY_PORTS.contains(&address.1) => None,
                Protocol::Foreign(name) => Some(format!("{name}, for which Retrial has no server")),
                Protocol::Unknown(bytes) => Some(format!(
                    "a protocol that Retrial does not know (it begins with \"{bytes}\")"
                )),
                Protocol::Silent => Some(
                    "a protocol that Retrial does not know (it waits for the server to begin)"
                        .into(),
                ),
                Protocol::Tls => Some("TLS, and does not complete its handshake".into()),
                _ => return None,
            };
            Some((address, what))
        })
    }
}
