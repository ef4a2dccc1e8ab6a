//! What is known about a program so far, and the scenario file that follows from it.

use retrial_checker::Trial;
use retrial_plan::{Command, Environment, HTTPS_PORT, OutputLevel, host_name};
use retrial_scenario::toml_key;
use retrial_trial::{Observations, is_kafka_port};
use retrial_types::{SortedMap, SortedSet};
use serde::Serialize;

use crate::outputs::is_internal;

/// The number of records that a consumer gets.
const RECORDS: usize = 40;

/// The virtual time in which a program has to join a group, or to send its records and exit.
pub(super) const START_SECONDS: u64 = 90;

/// The ports of servers that do not speak HTTP, or whose responses matter.
const SERVERS: [(u16, &str); 5] = [
    (3306, "MySQL"),
    (5432, "PostgreSQL"),
    (6379, "Redis"),
    (8081, "a Schema Registry"),
    (27017, "MongoDB"),
];

/// A program without a scenario, and what cannot be learnt by running it.
#[derive(Clone, Debug, Default)]
pub struct Program {
    /// Its command line. It runs in the current directory.
    pub command: Command,
    /// Its environment variables.
    pub env: Environment,
    /// A sample of a record's value, or a template.
    pub value: Option<String>,
    /// The only topic that gets records, if it reads several.
    pub topic: Option<String>,
    /// The pattern of the line that shows its work.
    pub line: Option<String>,
    /// What is required of its outputs.
    pub outputs: Vec<(String, OutputLevel)>,
}

/// What a scenario is for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Purpose {
    /// To see how the program starts. It runs as a producer, which may join any group.
    Start,
    /// To see what it does with records.
    Work,
    /// To see what it does while a service fails.
    Failure,
    /// To be checked, and read by people.
    Check,
}

/// The group of a consumer.
pub(super) struct Group {
    pub name: String,
    pub topics: Vec<String>,
    /// Those of `topics` that get records.
    pub inputs: Vec<String>,
    /// The time of the first record, in seconds.
    pub first_record: u64,
}

pub(super) struct Draft<'p> {
    pub program: &'p Program,
    /// The template of a record's value.
    pub value: String,
    pub group: Option<Group>,
    pub members: usize,
    /// The service that fails for [`Purpose::Failure`].
    pub failing: Option<String>,
    /// The addresses of brokers, as `host:port`.
    brokers: SortedSet<String>,
    /// The names that the program has looked up. They have to resolve before it shows a port.
    names: SortedSet<String>,
    /// The host and port of each HTTP service, by its name in the scenario.
    services: SortedMap<String, (String, u16)>,
    topics: SortedSet<String>,
    has_tls: bool,
}

impl<'p> Draft<'p> {
    pub(super) fn new(program: &'p Program, value: String) -> Self {
        Draft {
            program,
            value,
            group: None,

            members: 1,
            failing: None,
            brokers: SortedSet::new(),
            names: SortedSet::new(),
            services: SortedMap::new(),
            topics: SortedSet::new(),
            has_tls: false,
        }
    }

    /// Returns the name of the scenario, which is that of the program in it.
    pub(super) fn name(&self) -> String {
        self.group.as_ref().map_or_else(|| self.unused("program"), |group| group.name.clone())
    }

    pub(super) fn service_names(&self) -> Vec<String> {
        self.services.keys().cloned().collect()
    }

    /// Returns a name like this one that no topic, group or service has.
    fn unused(&self, name: &str) -> String {
        let is_used = self.topics.contains(name)
            || self.services.contains_key(name)
            || self.group.as_ref().is_some_and(|group| group.name == name);
        if is_used { self.unused(&format!("{name}-2")) } else { name.to_owned() }
    }

    /// Adds the hosts and topics that the program has missed in a trial. True if there were any.
    ///
    /// # Errors
    /// Fails if it needs a server that cannot be inferred.
    pub(super) fn supply(&mut self, asked: &Observations, trial: &Trial) -> Result<bool, String> {
        let before = self.text(Purpose::Work);
        let created = &trial.history.setup.topics;
        let topics = asked.unknown_topics.iter().filter(|it| !created.contains_key(it.as_str()));
        self.topics.extend(topics.filter(|topic| !is_internal(topic)).cloned());
        self.has_tls |= asked.wants_tls;
        for (host, port) in &asked.addresses {
            let plan = &trial.plan;
            let is_broker = plan.cluster.broker_names().any(|broker| *host == broker);
            let is_served = plan.services.get(host).is_some_and(|it| Some(it.port) == *port);
            // Outside of a trial a group is no host, so the program means a service of that name.
            let is_own = match plan.groups.get(&self.name()) {
                Some(group) => group.members.iter().any(|member| host_name(member) == *host),
                None => *host == self.name(),
            };
            if !is_broker && !is_served && !is_own {
                self.add_address(host, *port)?;
            }
        }
        Ok(self.text(Purpose::Work) != before)
    }

    fn add_address(&mut self, host: &str, port: Option<u16>) -> Result<(), String> {
        let Some(port) = port else {
            self.names.insert(host.to_owned());
            return Ok(());
        };
        if let Some((_, server)) = SERVERS.iter().find(|(usual, _)| *usual == port) {
            return Err(format!(
                "the program connects to {host}:{port}, which is probably {server}\n  = help: that needs a scenario file; see \
                 `retrial explain servers` and `retrial explain services`"
            ));
        }
        let address = (host.to_owned(), port);
        if is_kafka_port(port) {
            self.brokers.insert(format!("{host}:{port}"));
        } else if self.services.values().all(|known| *known != address) {
            self.has_tls |= port == HTTPS_PORT;
            let is_anonymous =
                host == "localhost" || host.contains(':') || !host.contains(char::is_alphabetic);
            let name =
                if is_anonymous { format!("service-{port}") } else { host.replace('.', "-") };
            let name = if self.services.contains_key(&name) { self.unused(&name) } else { name };
            self.services.insert(name, address);
        }
        Ok(())
    }

    /// Returns the scenario file.
    pub(super) fn text(&self, purpose: Purpose) -> String {
        let title = value(&format!("What {} guarantees", self.program.command.join(" ")));
        let mut lines = vec!["scenario = 1".to_owned(), format!("title = {title}")];
        match purpose {
            Purpose::Start => {
                lines.push(format!("[run]\nend = \"{START_SECONDS}s\"\nheal = false"))
            }
            Purpose::Work | Purpose::Failure => lines.push("[run]\nidle-timeout = \"40s\"".into()),
            Purpose::Check => {}
        }
        self.write_cluster(purpose, &mut lines);
        self.write_services(&mut lines);
        self.write_clients(purpose, &mut lines);
        for service in self.failing.iter().filter(|_| purpose == Purpose::Failure) {
            let (id, node) = (value(&format!("fail-{service}")), value(service));
            lines.push(format!("[[step]]\nid = {id}\nwhen = \"called\"\nof = {node}\ndo = \"fail-calls\"\nnode = {node}\nfor = \"30s\""));
            for (wait, action) in [(15, "crash"), (30, "restart")] {
                lines.push(format!(
                    "[[step]]\nafter = {id}\nwait = \"{wait}s\"\ndo = \"{action}\"\nnode = {node}"
                ));
            }
        }
        lines.join("\n") + "\n"
    }

    fn write_cluster(&self, purpose: Purpose, lines: &mut Vec<String>) {
        lines.push("\n# Three replicas, as in production. Settings such as these decide what Kafka itself can lose.".into());
        lines.push("[cluster]\nbrokers = 3\nconfig.default.replication.factor = 3\nconfig.min.insync.replicas = 2".into());
        let mut names: Vec<String> = self.brokers.iter().cloned().collect();
        if purpose != Purpose::Check {
            lines.push("config.auto.create.topics.enable = false".into());
            let is_known = |name: &str| {
                self.services.values().any(|(host, _)| host == name)
                    || self
                        .brokers
                        .iter()
                        .any(|it| it.rsplit_once(':').is_some_and(|it| it.0 == name))
            };
            names.extend(self.names.iter().filter(|it| !is_known(it)).map(|it| format!("{it}:1")));
        }
        if !names.is_empty() {
            lines.push(format!(
                "names = {}  # where the program looks for its brokers",
                value(&names)
            ));
        }
        if self.has_tls {
            lines.push("\n[security]\ntls = true".into());
        }
        // A scenario needs a topic, also before the program has asked for one.
        for topic in self
            .topics
            .iter()
            .map(String::as_str)
            .chain(self.topics.is_empty().then_some("retrial-unused"))
        {
            lines.push(format!(
                "\n[topics.{}]\npartitions = 3\nreplication-factor = 3",
                toml_key(topic)
            ));
        }
    }

    fn write_services(&self, lines: &mut Vec<String>) {
        for (name, (host, port)) in &self.services {
            lines.push("\n# Simulated: it responds to every call with 200 and {}. `routes` can give other responses.".into());
            lines.push(format!("[services.{}]", toml_key(name)));
            if ![80, HTTPS_PORT].contains(port) {
                lines.push(format!("port = {port}"));
            }
            if name != host {
                lines.push(format!("names = {}", value(&[format!("{host}:{port}")])));
            }
            lines.push("latency = \"50ms..250ms\"".into());
            lines.push("idempotency-key = \"Idempotency-Key\"  # remove this if the real service ignores that header".into());
        }
    }

    fn write_clients(&self, purpose: Purpose, lines: &mut Vec<String>) {
        let name = toml_key(&self.name());
        match &self.group {
            None => lines.push(format!("\n[producers.{name}]")),
            Some(Group { topics, inputs, first_record, .. }) => {
                lines.push("\n# The input. It begins once the group has its partitions, and each value has a unique id.".into());
                for (index, topic) in inputs.iter().enumerate() {
                    // {i} is unique only within one producer.
                    let (name, template) = match index {
                        0 => ("input".to_owned(), self.value.clone()),
                        _ => (format!("input{}", index + 1), self.value.replace("{i}", "{id}")),
                    };
                    lines.push(format!(
                        "[producers.{}]\ntopic = {}",
                        self.unused(&name),
                        value(topic)
                    ));
                    lines.push(format!(
                        "start = \"{first_record}s\"\nrecords = {RECORDS}\nevery = \"0s..400ms\""
                    ));
                    lines.push(format!("key = \"key-{{i%5}}\"\nvalue = {}", value(&template)));
                }
                lines.push(format!("\n[groups.{name}]\ntopics = {}", value(topics)));
                let why = if self.members == 1 {
                    "  # with two, the program fails or splits its state"
                } else {
                    ""
                };
                lines.push(format!("members = {}{why}", self.members));
            }
        }
        lines.push(format!("program = {}", value(&self.program.command)));
        lines.extend(
            self.program
                .env
                .iter()
                .map(|(name, it)| format!("env.{} = {}", toml_key(name), value(it))),
        );
        match purpose {
            Purpose::Check => lines.push("app.restart-after = \"10s\"  # its supervisor".into()),
            Purpose::Failure => lines.push("app.restart-after = \"10s\"".into()),
            Purpose::Start | Purpose::Work => {}
        }
        match (&self.group, purpose) {
            (None, _) => {}
            (_, Purpose::Check) => {
                lines.extend(
                    self.program
                        .line
                        .iter()
                        .map(|it| format!("effect = {{ line = {} }}", value(it))),
                );
                lines.extend(
                    self.program
                        .outputs
                        .iter()
                        .map(|(name, level)| format!("outputs.{} = \"{level}\"", toml_key(name))),
                );
            }
            _ => lines.push("outputs.\"*\" = \"best-effort\"".into()),
        }
    }
}

/// Writes a value as TOML.
fn value(value: &impl Serialize) -> String {
    toml::Value::try_from(value).expect("strings, lists and tables are representable").to_string()
}
