//! Writes a draft as a scenario file.

use retrial_plan::{Discovery, Environment, HTTPS_PORT, SMTPS_PORT, ServerKind, ServiceKind};
use retrial_scenario::toml_key;
use retrial_trial::Protocol;
use serde::Serialize;

use super::draft::{Draft, HOST};
use super::peers::{Address, Peer};
use super::probes::GAP;
use super::samples::{LITERAL_BRACE, Sample};

/// The number of records of each producer, unless they are sent in rounds.
const RECORDS: usize = 40;
/// The virtual time in which a program has to join a group, or to send its records and exit.
pub(super) const START_SECONDS: u64 = 90;
/// The seconds after the last probe, for a program that flushes every minute.
const TAIL: u64 = 65;
/// The seconds without a fault at the start of [`Purpose::Failures`], and those for each peer.
pub(super) const CALM: u64 = 20;
const OUTAGE: u64 = 60;
/// A scenario needs a topic, also before the program has asked for one.
const UNUSED: &str = "retrial-unused";

/// What a scenario is for.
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

struct Writer<'d> {
    draft: &'d Draft<'d>,
    purpose: Purpose,
    peers: Vec<Peer<'d>>,
    lines: Vec<String>,
}

/// Returns the scenario file.
pub(super) fn text(draft: &Draft<'_>, purpose: Purpose) -> String {
    let mut file = Writer {
        draft,
        purpose,
        peers: draft.supplied(purpose == Purpose::Check),
        lines: Vec::new(),
    };
    file.set("scenario", &1);
    file.set("title", &format!("What {} guarantees", draft.program.command.join(" ")));
    let end = match purpose {
        Purpose::Probes(start) => Some(
            draft
                .input
                .probes(start)
                .iter()
                .flatten()
                .map(|it| it.at + TAIL)
                .fold(START_SECONDS, u64::max),
        ),
        Purpose::Failures => Some(draft.ready + file.failures_seconds()),
        Purpose::Check => None,
    };
    file.lines.extend(end.map(|it| format!("[run]\nend = \"{it}s\"\nheal = false")));
    file.cluster();
    for peer in draft.supplied(purpose == Purpose::Check) {
        match peer.handshake.protocol {
            Protocol::Server(kind) => file.server(&peer, kind),
            Protocol::Service(kind) => file.service(&peer, kind),
            _ => file.service(&peer, ServiceKind::Http),
        }
    }
    file.substitutes();
    if !draft.program.setup.is_empty() {
        file.add("\n[setup]");
        file.set("commands", &draft.program.setup);
        file.env(&draft.written_env);
    }
    file.input();
    file.program();
    file.steps();
    file.lines.join("\n") + "\n"
}

pub(super) fn written((host, port): &Address) -> String {
    format!("{host}:{port}")
}

/// Writes a value as TOML.
fn value(value: &impl Serialize) -> String {
    toml::Value::try_from(value).expect("strings, lists and tables are representable").to_string()
}

impl Writer<'_> {
    fn add(&mut self, line: &str) {
        self.lines.push(line.to_owned());
    }

    fn set(&mut self, key: &str, it: &impl Serialize) {
        self.lines.push(format!("{key} = {}", value(it)));
    }

    fn table(&mut self, kind: &str, name: &str) {
        self.lines.push(format!("\n[{kind}.{}]", toml_key(name)));
    }

    fn env(&mut self, env: &Environment) {
        env.iter().for_each(|(name, it)| self.set(&format!("env.{}", toml_key(name)), it));
    }

    fn name(&self) -> String {
        if matches!(self.purpose, Purpose::Probes(_)) { HOST.to_owned() } else { self.draft.name() }
    }

    fn failures_seconds(&self) -> u64 {
        CALM + OUTAGE * self.peers.len() as u64
    }

    fn cluster(&mut self) {
        let Draft { peers, topics, .. } = self.draft;
        self.add("\n# Three replicas, as in production. Settings such as these decide what Kafka itself can lose.");
        self.add("[cluster]\nbrokers = 3\nconfig.default.replication.factor = 3\nconfig.min.insync.replicas = 2");
        let brokers = peers.brokers(self.draft.env.values());
        let mut names: Vec<_> = brokers.iter().map(written).collect();
        let addresses = self.peers.iter().flat_map(|it| &it.addresses).chain(&brokers);
        let hosts: Vec<_> =
            addresses.map(|it| &it.0).chain(self.peers.iter().map(|it| &it.name)).collect();
        let others: Vec<_> = peers
            .lookups
            .iter()
            .filter(|it| !hosts.contains(it))
            .map(|it| format!("{it}:1"))
            .collect();
        if self.purpose != Purpose::Check {
            self.add("config.num.partitions = 3");
        } else if !others.is_empty() {
            self.add("# A name with port 1 only has to resolve.");
            names.extend(others);
        }
        if !names.is_empty() {
            self.add(&format!(
                "names = {}  # where the program looks for its brokers",
                value(&names)
            ));
        }
        if peers.has_tls || peers.has_sasl {
            self.add(&format!("\n[security]\ntls = {}\nsasl = {}", peers.has_tls, peers.has_sasl));
        }
        let unused = (topics.is_empty()
            || (self.draft.program.request.is_some() && self.effects().is_empty()))
        .then_some((UNUSED, (3, false)));
        for (name, (partitions, is_compacted)) in
            topics.iter().map(|(name, it)| (&**name, *it)).chain(unused)
        {
            self.table("topics", name);
            self.add(&format!("partitions = {partitions}\nreplication-factor = 3"));
            self.lines.extend(is_compacted.then(|| "config.cleanup.policy = \"compact\"".into()));
        }
        // Kafka rejects names that differ only in `.` and `_`.
        let mut taken: Vec<_> = topics.keys().map(|it| it.replace('.', "_")).collect();
        for name in self.draft.guessed_topics.iter().flatten() {
            if self.purpose != Purpose::Check && !taken.contains(&name.replace('.', "_")) {
                taken.push(name.replace('.', "_"));
                self.table("topics", name);
                self.add("partitions = 1\nreplication-factor = 2");
            }
        }
    }

    /// Writes the addresses of a peer that listens on this port.
    fn names(&mut self, peer: &Peer<'_>, port: u16) {
        let others = peer.addresses.iter().filter(|it| it.0 != peer.name || it.1 != port);
        let names: Vec<_> = others.map(written).collect();
        if !names.is_empty() {
            self.set("names", &names);
        }
    }

    fn server(&mut self, peer: &Peer<'_>, kind: ServerKind) {
        self.table("servers", &peer.name);
        self.set("kind", &kind);
        self.names(peer, kind.usual_port());
        let is_plain = |it: &&String| {
            it.len() < 64 && it.chars().all(|it| it.is_ascii_alphanumeric() || "_-".contains(it))
        };
        for (key, name) in [("user", &peer.handshake.user), ("database", &peer.handshake.database)]
        {
            name.iter().filter(is_plain).for_each(|it| self.set(key, it));
        }
        let init = self.draft.init(peer);
        if !init.is_empty() {
            self.set("init", &init);
        }
        if let Some(container) = peer.container.filter(|it| kind.is_sql() && !it.init.is_empty()) {
            // PGDATA, PGPORT and the like describe the container.
            let env = container
                .env
                .clone()
                .into_iter()
                .filter(|it| !it.0.starts_with("PG") && it.0 != "MYSQL_HOST");
            self.env(&env.collect());
        }
        let mut uris = self
            .draft
            .env
            .values()
            .chain(&self.draft.program.command)
            .filter(|_| kind == ServerKind::Mongodb);
        if let Some(name) = uris.find_map(|it| it.split_once("replicaSet=")?.1.split('&').next()) {
            self.set("config.replSet", &name);
        }
    }

    fn service(&mut self, peer: &Peer<'_>, kind: ServiceKind) {
        self.table("services", &peer.name);
        let port = match peer.addresses[0].1 {
            _ if kind == ServiceKind::Smtp && peer.handshake.needs_tls => SMTPS_PORT,
            HTTPS_PORT => kind.usual_port(),
            port => port,
        };
        self.set("kind", &kind);
        self.set("port", &port);
        self.names(peer, port);
        self.set("latency", &if kind == ServiceKind::Http { "50ms..250ms" } else { "10ms..50ms" });
        if kind == ServiceKind::Http {
            self.add("idempotency-key = \"Idempotency-Key\"  # remove this if the real service ignores that header");
            self.responses(Some(&peer.addresses[0]));
        } else if kind == ServiceKind::SchemaRegistry {
            self.subjects();
        }
    }

    /// Registers the schemas that name their topic, for a program that does not register those of its output.
    fn subjects(&mut self) {
        let program = self.draft.program;
        for (part, formats) in [("key", &program.key_formats), ("value", &program.value_formats)] {
            for (topic, format) in
                formats.iter().filter_map(|it| it.split_once('=')).filter(|it| it.1.contains('.'))
            {
                let file = format.split_once('#').map_or(format, |it| it.0);
                self.set(&format!("subjects.{}", toml_key(&format!("{topic}-{part}"))), &file);
            }
        }
    }

    /// Writes what the service at this address responds, or the catch-all service.
    fn responses(&mut self, address: Option<&Address>) {
        let all = self
            .draft
            .program
            .responses
            .iter()
            .filter(|it| address.is_none_or(|address| it.is_for(address)));
        let (general, routes): (Vec<_>, Vec<_>) =
            all.partition(|it| it.call.method.is_empty() && it.call.path == "/");
        self.set(
            "status",
            &general.last().map(|it| it.status).or(self.draft.guesses.status).unwrap_or(200),
        );
        self.set("body", &general.last().map_or("{}", |it| &it.body));
        let mut keys = Vec::new();
        for it in routes {
            let methods = ["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE"].into_iter();
            for method in methods.filter(|method| {
                it.call.method.is_empty() || method.eq_ignore_ascii_case(&it.call.method)
            }) {
                let key = value(&format!("{method} {}", it.call.path));
                if !keys.contains(&key) {
                    self.add(&format!(
                        "routes.{key} = {{ status = {}, body = {} }}",
                        it.status,
                        value(&it.body)
                    ));
                    keys.push(key);
                }
            }
        }
    }

    /// Writes the services that the program has not asked for.
    fn substitutes(&mut self) {
        if self.draft.guesses.is_framed && !self.draft.uses(ServiceKind::SchemaRegistry) {
            self.table("services", &Discovery::catch_all(ServiceKind::SchemaRegistry));
            self.add("kind = \"schema-registry\"  # with one, each value begins with the id of its schema");
            self.subjects();
        }
        if self.purpose != Purpose::Check {
            self.table("services", &Discovery::catch_all(ServiceKind::Http));
            self.responses(None);
        }
    }

    fn input(&mut self) {
        let Draft { input, ready, program, .. } = self.draft;
        let count = if program.request.is_some() { "requests" } else { "records" };
        let schedule = |start: u64, number: usize, every: &str| {
            format!("start = \"{start}s\"\n{count} = {number}\nevery = \"{every}\"")
        };
        let probes;
        let sources: Vec<(Vec<&Sample>, String)> = match self.purpose {
            Purpose::Probes(start) => {
                probes = input.probes(start);
                let every = format!("{}s", GAP * probes.len() as u64);
                // A caller has one template. In one partition, a record that blocks the program blocks all later ones.
                let (size, partition) = if program.request.is_some() {
                    (1, "")
                } else {
                    (usize::MAX, "\npartition = 0")
                };
                let all = probes.iter().flat_map(|it| it.chunks(size));
                all.map(|it| {
                    (
                        it.iter().map(|it| &it.sample).collect(),
                        schedule(it[0].at, it.len(), &every) + partition,
                    )
                })
                .collect()
            }
            Purpose::Failures | Purpose::Check if input.is_fixed() => {
                // Each can be sent only once, so they all meet the first outage.
                let start = ready + if self.purpose == Purpose::Check { 0 } else { CALM };
                input
                    .templates()
                    .into_iter()
                    .map(|it| (it.clone(), schedule(start, it.len(), "1s")))
                    .collect()
            }
            Purpose::Failures => {
                let schedule = schedule(*ready, self.failures_seconds() as usize / 2, "2s");
                input.templates().into_iter().map(|it| (it, schedule.clone())).collect()
            }
            Purpose::Check => input
                .templates()
                .into_iter()
                .map(|it| (it, schedule(*ready, RECORDS, "0s..400ms")))
                .collect(),
        };
        for (index, (samples, schedule)) in sources.iter().enumerate() {
            let mut name =
                if index == 0 { "input".to_owned() } else { format!("input{}", index + 1) };
            while name == self.name()
                || self.draft.topics.contains_key(&name)
                || self.peers.iter().any(|it| it.name == name)
            {
                name += "-source";
            }
            self.table(if program.request.is_some() { "callers" } else { "producers" }, &name);
            self.add(schedule);
            self.templates(samples);
        }
    }

    fn templates(&mut self, samples: &[&Sample]) {
        let (program, mut first) = (self.draft.program, samples[0].clone());
        if samples.len() > 1 || first.texts().any(|it| it.contains(LITERAL_BRACE)) {
            self.add("samples = [");
            for sample in samples {
                let line: serde_json::Value = sample.texts().cloned().collect();
                self.add(&format!(
                    "    {},",
                    value(&line.to_string().replace(LITERAL_BRACE, r"\u007b"))
                ));
            }
            self.add("]");
            first
                .texts_mut()
                .zip(0..)
                .for_each(|(text, index)| *text = format!("{{sample.{index}}}"));
        }
        first
            .headers
            .iter()
            .chain(&program.credentials)
            .for_each(|(name, it)| self.set(&format!("headers.{}", toml_key(name)), it));
        if let Some(request) = &program.request {
            let (call, path) = (&request.call, first.key.unwrap_or_default());
            self.set(
                "call",
                &format!("{} http://{}:{}{path}", call.method, self.name(), call.port),
            );
            self.set("body", &first.value);
            if !first.headers.iter().any(|it| it.0.eq_ignore_ascii_case("host")) {
                self.set("headers.Host", &format!("{}:{}", call.service, call.port));
            }
            let topics = Some(self.effects())
                .filter(|it| !it.is_empty())
                .unwrap_or_else(|| vec![UNUSED.into()]);
            let effects: Vec<_> =
                topics.iter().map(|it| format!("{{ topic = {} }}", value(it))).collect();
            return self.add(&format!("effect = [{}]", effects.join(", ")));
        }
        let topic = first.topic.unwrap_or_default();
        self.set("topic", &topic);
        for (key, text, formats) in [
            ("key", first.key, &program.key_formats),
            ("value", Some(first.value), &program.value_formats),
        ] {
            let Some(text) = text else { continue };
            self.set(key, &text);
            let own = formats.iter().find_map(|it| it.strip_prefix(&topic)?.strip_prefix('='));
            match own
                .or(formats.iter().map(|it| &**it).find(|it| !it.contains('=')))
                .map(|it| it.split_once('#').ok_or(it))
            {
                Some(Ok((file, message))) => self.add(&format!(
                    "{key}-format = {{ schema = {}, message = {} }}",
                    value(&file),
                    value(&message)
                )),
                Some(Err(format)) => self.set(&format!("{key}-format"), &format),
                None => {}
            }
        }
    }

    /// Returns the topics that the id of a request reaches.
    fn effects(&self) -> Vec<String> {
        let named = self.draft.input.best(0).into_iter().flat_map(|it| &it.1.named);
        named.filter_map(|it| it.strip_prefix("topic ")).map(str::to_owned).collect()
    }

    fn program(&mut self) {
        let (draft, name) = (self.draft, self.name());
        let is_probed = matches!(self.purpose, Purpose::Probes(_));
        let group = draft.group.as_ref().filter(|_| !is_probed);
        if let Some(request) = &draft.program.request {
            self.table("servers", &name);
            self.set("port", &request.call.port);
            self.set("names", &[format!("localhost:{}", request.call.port)]);
        } else if let Some(group) = group {
            self.table("groups", &name);
            self.set("topics", &draft.groups.get(group).into_iter().flatten().collect::<Vec<_>>());
            self.add(
                &draft.alone.map_or("members = 2".into(), |why| format!("members = 1  # {why}")),
            );
            self.lines.extend(group.contains(HOST).then(|| format!("hostname = \"{HOST}\"")));
        } else {
            self.table("producers", &name);
        }
        self.set("program", &draft.program.command);
        self.env(&draft.written_env);
        if !is_probed && draft.program.request.is_none() {
            self.add("app.restart-after = \"10s\"  # its supervisor");
        }
        if group.is_some() && self.purpose != Purpose::Check {
            self.add("outputs.\"*\" = \"best-effort\"");
        } else if group.is_some() {
            self.lines.extend(
                draft.program.line.iter().map(|it| format!("effect = {{ line = {} }}", value(it))),
            );
            draft
                .levels()
                .iter()
                .for_each(|(name, level)| self.set(&format!("outputs.{}", toml_key(name)), level));
        }
    }

    /// Fails one peer at a time, because the first failure hides what the program does about a later one.
    fn steps(&mut self) {
        for (peer, number) in
            self.peers.iter().zip(0..).filter(|_| self.purpose == Purpose::Failures)
        {
            let at = self.draft.ready + CALM + OUTAGE * number;
            for (wait, action) in
                [(0, "\"fail-calls\"\nfor = \"30s\""), (15, "\"crash\""), (30, "\"restart\"")]
            {
                self.lines.push(format!(
                    "[[step]]\nat = \"{}s\"\nnode = {}\ndo = {action}",
                    at + wait,
                    value(&peer.name)
                ));
            }
        }
    }
}
