//! Builds the plan of a draft.

use retrial_host::Protocol;
use retrial_plan::{
    Action, CallerPlan, ClusterPlan, ContractPlan, Controllers, Discovery, EffectPlan, End, Format,
    GroupPlan, HTTPS_PORT, Irregularity, NodeRef, Observable, Paths, Plan, ProducerPlan, RoutePlan,
    SMTPS_PORT, SchemaPlan, ServerKind, ServerPlan, ServiceKind, ServicePlan, Span, SpanRange,
    Start, TextTemplate, TopicPlan, Trigger,
};

use super::draft::{Draft, usual_topic};
use super::peers::{Address, Peer};
use super::probes::Templates;
use super::samples::{LITERAL_BRACE, Sample};
use super::services::Service;
use super::streams::{CONSTANT, WINDOWED};
use retrial_check::trials::BACKOFF;
use retrial_check::trials::step;

/// The number of records of each producer, unless they are sent in rounds.
const RECORDS: u64 = 40;
/// The virtual time in which a program has to join a group, or to send its records and exit.
pub(super) const START_SECONDS: u64 = 90;
/// The seconds without a fault at the start of [`Purpose::Failures`], and those for each peer.
pub(super) const CALM: u64 = 20;
const OUTAGE: u64 = 60;
/// The seconds at its end in which the program has a malformed record.
pub(super) const MALFORMED: u64 = 5;
/// A scenario needs a topic, also before the program has asked for one.
const UNUSED: &str = "retrial-unused";

/// What a plan is for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Purpose {
    /// To see how the program starts, and what it does with the probes from this second on. It runs as a producer, which may
    /// join any group.
    Probes(u64),
    /// To see whether it can have two members, and what it does while each of its peers fails.
    Failures,
    /// To be checked, and read by people.
    Check,
}

struct Builder<'d> {
    draft: &'d Draft<'d>,
    purpose: Purpose,
    peers: &'d [Peer<'d>],
    /// The names of the programs.
    names: Vec<String>,
    plan: Plan,
}

/// What one producer or caller sends, and when.
struct Source<'s> {
    samples: Vec<&'s Sample>,
    start: u64,
    count: u64,
    every: SpanRange,
    /// See [`Templates::follows`].
    follows: bool,
}

/// Returns the plan, with references in place of the values of variables. Its files have not been read.
pub(super) fn plan(draft: &Draft<'_>, purpose: Purpose) -> Plan {
    let peers = &draft.supplied(purpose == Purpose::Check);
    let title = match &draft.services[..] {
        [only] if only.command != only.written_command => format!("What {} guarantees", only.label),
        [only] => format!("What {} guarantees", only.command.join(" ")),
        all => format!(
            "What {} guarantee",
            Vec::from_iter(all.iter().map(|service| &*service.label)).join(" and ")
        ),
    };
    let names = draft.services.iter().map(|service| match purpose {
        Purpose::Probes(_) => service.machine.clone(),
        _ => service.name(),
    });
    let mut builder = Builder {
        draft,
        purpose,
        peers,
        names: names.collect(),
        plan: Plan::blank(&title, cluster(draft, purpose, peers)),
    };
    builder.topics();
    for peer in peers {
        match peer.handshake.protocol {
            Protocol::Server(kind) => builder.server(peer, kind),
            Protocol::Service(kind) => builder.service(peer, kind),
            _ => builder.service(peer, ServiceKind::Http),
        }
    }
    builder.substitutes();
    builder.input();
    for (index, service) in draft.services.iter().enumerate() {
        builder.program(index, service);
    }
    builder.contracts();
    let end = match purpose {
        Purpose::Probes(start) => Some(draft.input.end(start).max(START_SECONDS)),
        Purpose::Failures => Some(builder.fail_peers()),
        Purpose::Check => None,
    };
    let mut plan = builder.plan;
    if let Some(end) = end {
        (plan.run.end, plan.run.heal) = (End::At(seconds(end)), false);
    }
    plan.security.tls = draft.peers.has_tls || matches!(purpose, Purpose::Probes(_));
    plan.security.sasl = draft.peers.has_sasl;
    if !draft.program.setup.is_empty() {
        (plan.setup.commands, plan.setup.env) =
            (draft.program.setup.clone(), draft.services[0].written_env.clone());
    }
    plan
}

pub(super) fn written((host, port): &Address) -> String {
    format!("{host}:{port}")
}

fn seconds(seconds: u64) -> Span {
    Span::from_millis(seconds * 1_000)
}

fn millis(min: u64, max: u64) -> SpanRange {
    SpanRange { min: Span::from_millis(min), max: Span::from_millis(max), ..SpanRange::default() }
}

/// Returns a cluster with three replicas, as in production, at the addresses where the program looks for its brokers.
fn cluster(draft: &Draft<'_>, purpose: Purpose, peers: &[Peer<'_>]) -> ClusterPlan {
    let mut config = vec![("default.replication.factor", "3"), ("min.insync.replicas", "2")];
    let brokers = draft.peers.brokers(draft.settings());
    let mut names: Vec<_> = brokers.iter().map(written).collect();
    if purpose == Purpose::Check {
        let addresses = peers.iter().flat_map(|peer| &peer.addresses).chain(&brokers);
        let hosts: Vec<_> =
            addresses.map(|(host, _)| host).chain(peers.iter().map(|peer| &peer.name)).collect();
        // A name with port 1 only has to resolve.
        names.extend(
            draft
                .peers
                .lookups
                .iter()
                .filter(|host| !hosts.contains(host))
                .map(|host| format!("{host}:1")),
        );
    } else {
        config.push(("num.partitions", "3"));
    }
    let config = config.into_iter().map(|(name, value)| (name.into(), value.into())).collect();
    ClusterPlan {
        brokers: 3,
        controllers: Controllers::default_for(3),
        racks: Vec::new(),
        names,
        config,
    }
}

/// Returns the further addresses of a peer that listens on this port.
fn names(peer: &Peer<'_>, port: u16) -> Vec<String> {
    peer.addresses
        .iter()
        .filter(|address| address.0 != peer.name || address.1 != port)
        .map(written)
        .collect()
}

impl Builder<'_> {
    fn failures_seconds(&self) -> u64 {
        CALM + OUTAGE * self.peers.len() as u64
    }

    fn topics(&mut self) {
        let topics = &mut self.plan.topics;
        topics.extend(self.draft.topics.clone());
        if topics.is_empty() {
            topics.insert(UNUSED.into(), usual_topic());
        }
        for name in
            self.draft.guessed_topics.iter().flatten().filter(|_| self.purpose != Purpose::Check)
        {
            // Kafka rejects names that differ only in `.` and `_`.
            if topics.keys().all(|taken| taken.replace('.', "_") != name.replace('.', "_")) {
                topics.insert(
                    name.clone(),
                    TopicPlan { partitions: 1, replication_factor: 2, ..usual_topic() },
                );
            }
        }
    }

    fn server(&mut self, peer: &Peer<'_>, kind: ServerKind) {
        let is_plain = |name: &String| {
            name.len() < 64
                && name.chars().all(|it| it.is_ascii_alphanumeric() || "_-".contains(it))
        };
        let container =
            peer.container.filter(|container| kind.is_sql() && !container.init.is_empty());
        let mut env = container.map(|container| container.env.clone()).unwrap_or_default();
        // PGDATA, PGPORT and the like describe the container.
        env.retain(|name, _| !name.starts_with("PG") && name != "MYSQL_HOST");
        let mut uris = self
            .draft
            .settings()
            .chain(self.draft.services.iter().flat_map(|service| &service.command))
            .filter(|_| kind == ServerKind::Mongodb);
        let replica_set = uris.find_map(|uri| uri.split_once("replicaSet=")?.1.split('&').next());
        let mut config = peer.container.map(|own| own.settings.clone()).unwrap_or_default();
        config.extend(replica_set.map(|name| ("replSet".into(), name.into())));
        let init = self.draft.init(peer);
        let copies = self.draft.input.copies(matches!(self.purpose, Purpose::Probes(_)));
        let server = ServerPlan {
            kind: Some(kind),
            names: names(peer, kind.usual_port()),
            user: peer.handshake.user.clone().filter(is_plain),
            database: peer.handshake.database.clone().filter(is_plain),
            copies: copies
                .filter(|_| {
                    kind.is_sql() && !(init.is_empty() && self.draft.program.setup.is_empty())
                })
                .cloned()
                .collect(),
            init: Paths(init),
            env,
            config,
            ..ServerPlan::default()
        };
        self.plan.servers.insert(peer.name.clone(), server);
    }

    fn service(&mut self, peer: &Peer<'_>, kind: ServiceKind) {
        let port = match peer.addresses[0].1 {
            _ if kind == ServiceKind::Smtp && peer.handshake.needs_tls => SMTPS_PORT,
            HTTPS_PORT => kind.usual_port(),
            port => port,
        };
        let service = match kind {
            ServiceKind::Http => ServicePlan {
                latency: millis(50, 250),
                idempotency_key: Some("Idempotency-Key".into()),
                ..self.http(Some(&peer.addresses[0]))
            },
            ServiceKind::SchemaRegistry => {
                ServicePlan { latency: millis(10, 50), ..self.registry() }
            }
            kind => ServicePlan { kind, latency: millis(10, 50), ..ServicePlan::default() },
        };
        self.plan
            .services
            .insert(peer.name.clone(), ServicePlan { port, names: names(peer, port), ..service });
    }

    /// Returns a registry with the schemas that name their topic, for a program that does not register those of its output.
    fn registry(&self) -> ServicePlan {
        let kind = ServiceKind::SchemaRegistry;
        let mut service = ServicePlan { kind, port: kind.usual_port(), ..ServicePlan::default() };
        for (part, formats) in ["key", "value"].iter().zip(&self.draft.formats) {
            for (topic, format) in formats {
                if let (Some(topic), Format::Schema(schema)) = (topic, format) {
                    service.subjects.insert(
                        format!("{topic}-{part}"),
                        SchemaPlan { message: None, ..(**schema).clone() },
                    );
                }
            }
        }
        service
    }

    /// Returns the HTTP service at this address, or the catch-all service.
    fn http(&self, address: Option<&Address>) -> ServicePlan {
        let all = self
            .draft
            .program
            .responses
            .iter()
            .filter(|response| address.is_none_or(|address| response.is_for(address)));
        let (general, routes): (Vec<_>, Vec<_>) =
            all.partition(|response| response.call.method.is_empty() && response.call.path == "/");
        let mut service = ServicePlan {
            status: general
                .last()
                .map(|response| response.status)
                .or(self.draft.guesses.status)
                .unwrap_or(200),
            body: general.last().map_or("{}", |response| &response.body).to_owned(),
            ..ServicePlan::default()
        };
        for response in routes {
            let (own, methods) =
                (&response.call.method, ["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE"]);
            for method in methods
                .into_iter()
                .filter(|method| own.is_empty() || method.eq_ignore_ascii_case(own))
            {
                let route = RoutePlan {
                    status: response.status,
                    body: response.body.clone(),
                    ..RoutePlan::default()
                };
                service.routes.entry(format!("{method} {}", response.call.path)).or_insert(route);
            }
        }
        service
    }

    /// Adds the services that the program has not asked for.
    fn substitutes(&mut self) {
        let is_probed = matches!(self.purpose, Purpose::Probes(_));
        // With a registry, each value that has a schema begins with the id of that.
        let has_formats = self.draft.formats.iter().any(|formats| !formats.is_empty());
        if (self.draft.guesses.is_framed || (is_probed && !has_formats))
            && !self.draft.uses(ServiceKind::SchemaRegistry)
        {
            self.plan
                .services
                .insert(Discovery::catch_all(ServiceKind::SchemaRegistry), self.registry());
        }
        if is_probed {
            for kind in [ServiceKind::Smtp, ServiceKind::Elasticsearch, ServiceKind::S3] {
                let service =
                    ServicePlan { kind, port: kind.usual_port(), ..ServicePlan::default() };
                self.plan.services.insert(Discovery::catch_all(kind), service);
            }
        }
        if self.purpose != Purpose::Check {
            self.plan.services.insert(Discovery::catch_all(ServiceKind::Http), self.http(None));
        }
    }

    fn input(&mut self) {
        let Draft { input, ready, program, .. } = self.draft;
        let probes;
        let all = |start, count: Option<u64>, every| -> Vec<Source<'_>> {
            let sources = input.templates().into_iter();
            sources
                .map(|Templates { samples, follows }| Source {
                    follows,
                    start,
                    count: count.unwrap_or(samples.len() as u64),
                    every,
                    samples,
                })
                .collect()
        };
        let sources = match self.purpose {
            Purpose::Probes(start) => {
                probes = input.probes(start);
                // The samples of a caller would be one story.
                let size = if program.request.is_some() { 1 } else { usize::MAX };
                let sources = probes.iter().flat_map(|own| own.chunks(size)).map(|own| {
                    let gap = own.get(1).map_or(0, |second| 1_000 * (second.at - own[0].at));
                    Source {
                        samples: own.iter().map(|probe| &probe.sample).collect(),
                        start: own[0].at,
                        count: own.len() as u64,
                        every: millis(gap, gap),
                        follows: false,
                    }
                });
                sources.collect()
            }
            // Each can be sent only once, so they all meet the first outage.
            Purpose::Failures if input.is_fixed() => all(ready + CALM, None, millis(1_000, 1_000)),
            Purpose::Check if input.is_fixed() => all(*ready, None, millis(1_000, 1_000)),
            Purpose::Failures => {
                all(*ready, Some(self.failures_seconds() / 2), millis(2_000, 2_000))
            }
            Purpose::Check => all(*ready, Some(RECORDS), millis(0, 400)),
        };
        for (source, number) in sources.into_iter().zip(1..) {
            let mut name = if number == 1 { "input".to_owned() } else { format!("input{number}") };
            while self.names.contains(&name)
                || self.draft.topics.contains_key(&name)
                || self.peers.iter().any(|peer| peer.name == name)
            {
                name += "-source";
            }
            self.source(name, source);
        }
    }

    fn source(
        &mut self,
        name: String,
        Source { samples, start, count, every, follows }: Source<'_>,
    ) {
        let (program, mut first, start) =
            (self.draft.program, samples[0].clone(), Start::At(seconds(start)));
        let mut lines = Vec::new();
        let input = Some(&self.draft.input)
            .filter(|input| input.stream.has_store && self.purpose == Purpose::Check);
        let times = input.and_then(|input| input.late()).map_or(&[][..], |_| &WINDOWED);
        let timestamp = input.map(|_| match times {
            [] => CONSTANT.to_owned(),
            _ => format!("{{sample.{}}}", first.texts().count()),
        });
        let mut samples = Vec::from_iter(samples.into_iter().cloned());
        // The slash stays in the caller's address.
        for path in samples
            .iter_mut()
            .chain([&mut first])
            .filter(|_| program.request.is_some())
            .flat_map(|sample| &mut sample.key)
        {
            *path = path.strip_prefix('/').unwrap_or(path).to_owned();
        }
        if samples.len() > 1 || first.texts().any(|text| text.contains(LITERAL_BRACE)) {
            let json = samples.iter().enumerate().map(|(index, sample)| {
                sample
                    .texts()
                    .map(String::as_str)
                    .chain(times.get(index).copied())
                    .collect::<serde_json::Value>()
            });
            lines.extend(
                json.map(|line| TextTemplate(line.to_string().replace(LITERAL_BRACE, r"\u007b"))),
            );
            first
                .texts_mut()
                .zip(0..)
                .for_each(|(text, index)| *text = format!("{{sample.{index}}}"));
        }
        let headers = first.headers.iter().chain(&program.credentials);
        let headers =
            headers.map(|(name, value)| (name.clone(), TextTemplate(value.clone()))).collect();
        if let Some(call) = program.request.as_ref().map(|request| &request.call) {
            let line = format!(
                "{} http://{}:{}/{}",
                call.method,
                self.names[0],
                call.port,
                first.key.unwrap_or_default()
            );
            let body = Some(TextTemplate(first.value));
            let mut caller = CallerPlan {
                start,
                every,
                body,
                headers,
                samples: lines,
                ..CallerPlan::new(TextTemplate(line), count)
            };
            if !caller.headers.keys().any(|name| name.eq_ignore_ascii_case("host")) {
                caller
                    .headers
                    .insert("Host".into(), TextTemplate(format!("{}:{}", call.service, call.port)));
            }
            self.plan.callers.insert(name, caller);
            return;
        }
        let topic = first.topic.unwrap_or_default();
        let [key_format, value_format] = self.draft.formats.each_ref().map(|formats| {
            let of = |wanted: Option<&String>| {
                formats.iter().find(|(topic, _)| topic.as_ref() == wanted)
            };
            of(Some(&topic)).or(of(None)).map(|(_, format)| format.clone()).unwrap_or_default()
        });
        let producer = ProducerPlan {
            topic,
            records: count,
            every: Some(every),
            start,
            key_format: if first.key.is_some() { key_format } else { Format::default() },
            key: first.key.map(TextTemplate),
            value: TextTemplate(first.value),
            value_format,
            samples: lines,
            timestamp: timestamp.map(TextTemplate),
            follows: self.plan.producers.keys().next_back().filter(|_| follows).cloned(),
            headers,
            // In one partition, a record that blocks the program blocks all later ones.
            partition: matches!(self.purpose, Purpose::Probes(_)).then_some(0),
            ..ProducerPlan::default()
        };
        self.plan.producers.insert(name, producer);
    }

    fn program(&mut self, index: usize, service: &Service) {
        let (draft, name) = (self.draft, self.names[index].clone());
        let (program, env) = (Some(service.written_command.clone()), service.written_env.clone());
        let is_probed = matches!(self.purpose, Purpose::Probes(_));
        if let Some(port) =
            draft.program.request.as_ref().filter(|_| index == 0).map(|request| request.call.port)
        {
            let names = vec![format!("localhost:{port}")];
            self.plan.servers.insert(
                name,
                ServerPlan { program, env, port: Some(port), names, ..ServerPlan::default() },
            );
        } else if service.group.is_some() && !is_probed {
            let members = 1..=if service.alone.is_some() { 1 } else { 2 };
            let mut group = GroupPlan {
                program,
                env,
                topics: service.topics().cloned().collect(),
                additional_groups: service.additional.iter().cloned().collect(),
                members: members.map(|number| format!("{name}/{number}")).collect(),
                hostname: service.is_named_after_host().then(|| service.machine.clone()),
                ..GroupPlan::default()
            };
            group.app.restart_after = Some(BACKOFF);
            let prints = service.only_logs || draft.services.len() == 1;
            let lines =
                draft.program.line.iter().filter(|_| prints && self.purpose == Purpose::Check);
            let effects = lines.map(|line| EffectPlan {
                observable: Observable::Line(line.clone()),
                id: None,
                is_alternative: false,
            });
            group.effect.0 = effects.collect();
            self.plan.groups.insert(name, group);
        } else {
            let topic = self.plan.topics.keys().next().expect("a plan has a topic").clone();
            let mut producer = ProducerPlan { program, env, topic, ..ProducerPlan::default() };
            producer.app.restart_after = (!is_probed).then_some(BACKOFF);
            self.plan.producers.insert(name, producer);
        }
    }

    /// Adds the contract of the group or of each caller. The trials of a discovery compare nothing.
    fn contracts(&mut self) {
        let contract = match self.purpose {
            Purpose::Check => self.draft.contract(),
            _ => ContractPlan {
                waive: [("*".into(), "a discovery".into())].into(),
                ..ContractPlan::default()
            },
        };
        let names = self.plan.groups.keys().chain(self.plan.callers.keys());
        self.plan.contract = names.map(|name| (name.clone(), contract.clone())).collect();
        for name in self.draft.unobserved() {
            let Some(own) = self.plan.contract.get_mut(&name) else { continue };
            *own = ContractPlan {
                waive: [("*".into(), "it only logs".into())].into(),
                ..ContractPlan::default()
            };
        }
        // One answer is enough.
        let asking =
            self.plan.contract.values_mut().filter(|contract| !contract.untested.is_empty());
        asking.skip(1).for_each(|contract| contract.untested.clear());
    }

    /// Fails one peer at a time, because the first failure hides what the program does about a later one. Returns the second
    /// at which that ends.
    fn fail_peers(&mut self) -> u64 {
        let (ready, end) = (self.draft.ready, self.draft.ready + self.failures_seconds());
        let at = |second, action| step(None, Trigger::At(seconds(second)), action);
        for (peer, number) in self.peers.iter().zip(0..) {
            let (start, node) =
                (ready + CALM + OUTAGE * number, || NodeRef::Name(peer.name.clone()));
            let errors = Action::FailCalls {
                node: node(),
                lasts: seconds(30),
                status: None,
                calls: None,
                to: None,
                repeats: false,
                once: false,
            };
            self.plan.steps.extend([
                at(start, errors),
                at(start + 15, Action::Crash { node: node() }),
                at(start + 30, Action::Restart { node: node() }),
            ]);
        }
        // A program that lists all topics never asks for the one that it needs for a bad record.
        if let Some(actor) = self
            .plan
            .producers
            .keys()
            .next()
            .filter(|name| self.draft.guessed_topics.is_some() && !self.names.contains(name))
            .cloned()
        {
            let with = Some(Irregularity::Malformed);
            self.plan.steps.push(at(
                end - MALFORMED,
                Action::Send { actor, records: 1, every: None, with, value: None },
            ));
        }
        end
    }
}
