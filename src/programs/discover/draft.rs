//! What the owner says about a program, and what is known about it so far.

use std::path::{Path, PathBuf};

use retrial_history::{ClientEvent, ProgramEvent};
use retrial_host::{Observations, Protocol};
use retrial_model::{extra_name, machine_of};
use retrial_plan::{
    Command, ContractPlan, Environment, Format, Level, ProducerPlan, ServiceKind, TopicPlan,
    Untested, matches_pattern, shortened,
};
use retrial_scenario::{ComposeFiles, Variables};
use retrial_types::{SortedMap, SortedSet};
use retrial_verdicts::Trial;

use super::peers::{Peer, Peers};
use super::probes::{Input, SECOND};
use super::project::{self, Compose};
use super::samples::{Request, Response, Sample};
use super::services::{self, HOST, Selection, Service, names};
use super::streams::internal_topics;
use super::variants::chains;

/// Each further sample makes discovery and the serial runs longer.
const MAX_SAMPLES: usize = 20;

/// The seconds from a consumer's last assignment to the first record. One that starts at the end of its partitions must have
/// done so by then.
const HEAD_START: u64 = 3;

/// A program without a scenario, and what cannot be learnt by running it. The fields are the flags of `retrial check`.
#[derive(Clone, Debug, Default)]
#[allow(missing_docs)]
pub struct Program {
    /// Empty if `services` or the Compose file has the programs.
    pub command: Command,
    /// The names of `--env`.
    pub env: Vec<String>,
    /// The values to which `${env:NAME}` resolves.
    pub variables: Environment,
    /// The headers of the request that have references. They are not varied.
    pub credentials: Vec<(String, String)>,
    pub env_files: Vec<PathBuf>,
    pub compose: Vec<PathBuf>,
    pub services: Vec<Selection>,
    pub setup: Vec<String>,
    pub migrations: Vec<String>,
    pub samples: Vec<Sample>,
    /// The origins of the samples that have no value.
    pub tombstones: Vec<String>,
    /// Each is `[TOPIC=]FORMAT[#MESSAGE]`.
    pub value_formats: Vec<String>,
    pub key_formats: Vec<String>,
    pub request: Option<Request>,
    pub responses: Vec<Response>,
    pub topic: Option<String>,
    pub line: Option<String>,
    pub outputs: Vec<(String, Option<Level>)>,
    /// The values of `--set`.
    pub overrides: Vec<String>,
    /// True with `--expect ordered`.
    pub needs_order: bool,
    /// True with `--write`.
    pub is_to_be_saved: bool,
}

/// What is tried if the program does no work.
#[derive(Clone, Default)]
pub(super) struct Guesses {
    /// A directory of migrations in the project, with the name of its layout.
    pub migrations: Option<(String, &'static str)>,
    /// True if records begin with the id of their schema, whether or not the program asks a registry for it.
    pub is_framed: bool,
    /// The status with which HTTP services respond, instead of 200.
    pub status: Option<u16>,
    /// True if the times in the samples are set to the start of a trial.
    pub moves_times: bool,
    /// True if samples that have an id in common keep it in common.
    pub links: bool,
}

pub(super) struct Draft<'p> {
    pub program: &'p Program,
    /// At least one. The first gets the request, if there is one.
    pub services: Vec<Service>,
    /// The formats of keys and of values, each with its topic unless it is for all.
    pub formats: [Vec<(Option<String>, Format)>; 2],
    pub compose: Compose,
    pub peers: Peers,
    pub guesses: Guesses,
    pub topics: SortedMap<String, TopicPlan>,
    /// Those that the program creates with another replication factor than they have here, each with that.
    pub less_replicated: SortedMap<String, u32>,
    /// Those of which the program reads only the first partitions.
    pub narrowed: Vec<String>,
    /// Further topics that exist until the scenario is final, if the program lists all.
    pub guessed_topics: Option<Vec<String>>,
    pub input: Input,
    /// When the program is ready for input, in seconds.
    pub ready: u64,
    /// What the report says about the configuration and the samples.
    pub notes: Vec<String>,
}

impl<'p> Draft<'p> {
    /// Reads the project's files.
    pub fn new(program: &'p Program) -> Result<Self, String> {
        let (mut values, mut notes) = (Variables::new(&program.variables), Vec::new());
        let mut given = values.references(&program.env_files)?;
        if !program.env_files.is_empty() {
            let files = Vec::from_iter(program.env_files.iter().map(|it| it.display().to_string()));
            notes.push(format!("From {}: {}", files.join(" and "), names(&given)));
        }
        given.extend(program.env.iter().map(|it| (it.clone(), Variables::reference(it))));
        let env_files = program.env_files.clone();
        let compose = match &program.compose[..] {
            [] => project::find_compose(&env_files, &program.variables),
            [none] if none == Path::new("none") => Ok(None),
            files => Ok(Some(ComposeFiles { files: files.to_vec(), env_files })),
        };
        let compose = compose
            .and_then(|files| {
                files.map(|it| Compose::read(&it, &mut values, &mut notes)).transpose()
            })
            .map_err(|why| {
                why + "\n  = help: to check without a Compose file, pass --compose none"
            })?
            .unwrap_or_default();
        let unset = Vec::from_iter(values.unset().cloned()).join(", ");
        notes.extend((!unset.is_empty()).then(|| {
            format!("Not set, and so empty: {}. Pass each with --env", shortened(&unset, 200))
        }));
        notes.extend(program.samples.iter().find_map(Sample::doubt));
        let mut selected = services::select(&program.command, &program.services, &compose)?;
        let called = program.request.as_ref().map(|request| &request.call.service);
        selected.sort_by_key(|(name, ..)| Some(name) != called);
        if let (Some(host), [(label, _, definition)]) = (called, &mut selected[..])
            && !program.command.is_empty()
        {
            let is_name = host != "localhost" && !host.contains(['.', ':']);
            let name = definition.map(|service| &service.name).or(is_name.then_some(host));
            *label = name.unwrap_or(label).clone();
        }
        let services = services::prepare(selected, &compose, &given, &mut values, &mut notes)?;
        let has_topics = !program.samples.is_empty()
            && program.samples.iter().all(|sample| sample.topic.is_some());
        if services.len() > 1 && !has_topics && program.topic.is_none() {
            return Err("several services need samples that name their topic (--records), or --topic, or --request".into());
        }
        if services.len() == 1 && program.request.is_some() && program.line.is_some() {
            return Err("--line is for a consumer, and --request for a web service: name both programs with --service".into());
        }
        if let Some(missing) = program.migrations.iter().find(|it| !Path::new(it).exists()) {
            return Err(format!("--migrations {missing}: there is no such file or directory"));
        }
        let topics = program
            .samples
            .iter()
            .flat_map(|it| &it.topic)
            .chain(&program.topic)
            .filter(|it| !it.is_empty());
        let is_framed = program.value_formats.iter().any(|it| it.ends_with(".avsc"));
        let has_tls = services
            .iter()
            .flat_map(|service| service.env.values())
            .any(|it| it.contains("{ca}") || it.contains("{truststore}"));
        let mut draft = Draft {
            program,
            services,
            formats: [formats(&program.key_formats)?, formats(&program.value_formats)?],
            compose,
            peers: Peers { has_tls, ..Peers::default() },
            guesses: Guesses { is_framed, ..Guesses::default() },
            topics: topics.map(|it| (it.clone(), usual_topic())).collect(),
            less_replicated: SortedMap::new(),
            guessed_topics: None,
            narrowed: Vec::new(),
            input: Input::default(),
            ready: 0,
            notes,
        };
        draft.choose_samples();
        Ok(draft)
    }

    /// Returns the name and the value of all that the scenario may refer to.
    pub fn referenced(&self) -> Vec<(String, String)> {
        let mut variables = Variables::new(&self.program.variables);
        for env in self
            .compose
            .servers
            .iter()
            .map(|it| &it.env)
            .chain(self.services.iter().map(|service| &service.written_env))
        {
            variables.values(env);
        }
        for service in &self.services {
            // An error has ended the discovery before it began.
            let _ = variables.command(&service.written_command, Path::new(""));
        }
        variables.used().cloned().chain(self.program.variables.clone()).collect()
    }

    /// Returns the name of the scenario, which is that of its first program.
    pub fn name(&self) -> String {
        self.services[0].name()
    }

    /// True if some program is checked as a group.
    pub fn has_group(&self) -> bool {
        self.services.iter().any(|service| service.group.is_some())
    }

    /// Returns the groups whose work nothing shows.
    pub fn unobserved(&self) -> impl Iterator<Item = String> {
        let silent =
            self.services.iter().filter(|service| service.only_logs && service.group.is_some());
        silent.filter(|_| self.program.line.is_none()).map(Service::name)
    }

    /// Returns the groups of all programs, with their topics.
    pub fn groups(&self) -> impl Iterator<Item = (&String, &SortedSet<String>)> {
        self.services.iter().flat_map(|service| service.groups.iter())
    }

    /// Returns the values of the variables of all programs.
    pub fn settings(&self) -> impl Iterator<Item = &String> {
        self.services.iter().flat_map(|service| service.env.values())
    }

    /// Returns the text in which the programs may be configured: their variables, their commands, and the project's files.
    pub fn configuration(&self) -> impl Iterator<Item = String> {
        let commands = self.services.iter().map(|service| service.command.join(" "));
        let files = project::texts().into_iter().map(|(text, _)| text);
        self.settings().cloned().chain(commands).chain(files)
    }

    pub fn supplied(&self, is_final: bool) -> Vec<Peer<'_>> {
        self.peers.supplied(&self.compose, is_final)
    }

    /// Leaves out the settings with which a server of the Compose file has failed. Returns true if it had any.
    pub fn drop_settings(&mut self, server: &str, error: &str) -> bool {
        let peer = self.supplied(false).into_iter().find(|peer| peer.name == server);
        let name = peer.and_then(|peer| Some(peer.container?.name.clone()));
        let container =
            self.compose.servers.iter_mut().find(|own| Some(&own.name) == name.as_ref());
        container.is_some_and(|container| container.drop_settings(error))
    }

    pub fn topic_count(&self) -> usize {
        self.topics
            .keys()
            .chain(self.guessed_topics.iter().flatten())
            .collect::<SortedSet<_>>()
            .len()
    }

    pub fn uses(&self, kind: ServiceKind) -> bool {
        self.peers.speaking(Protocol::Service(kind)).next().is_some()
    }

    /// Returns what the owner says about an output: its level, or `None` if it is best effort.
    pub fn level_of(&self, output: &str) -> Option<Option<Level>> {
        self.program.outputs.iter().rfind(|it| matches_pattern(&it.0, output)).map(|it| it.1)
    }

    /// Returns what discovery knows of the contract: what the scenario leaves untested, and what the owner has said.
    pub fn contract(&self) -> ContractPlan {
        let mut contract = ContractPlan { within: self.input.within, ..ContractPlan::default() };
        let peer = |address: &str| Untested::Peer(address).to_string();
        for ((host, port), _) in self.peers.unsupported().filter(|it| it.1.is_none()) {
            let why = "Retrial cannot serve gRPC, and it looks like a collector of telemetry";
            contract.untested.insert(peer(&format!("{host}:{port}")), why.into());
        }
        // Neither of these ever gets a byte from the program.
        for (host, port) in &self.peers.refused {
            let address = if host.ends_with(".internal") {
                format!("{host}*")
            } else {
                format!("{host}:{port}")
            };
            contract.waive.insert(
                peer(&address),
                "it is closed on purpose: a cloud's metadata service, or a port of the program"
                    .into(),
            );
        }
        for checked in
            self.supplied(true).iter().filter(|it| it.handshake.protocol == Protocol::PortCheck)
        {
            contract
                .waive
                .insert(peer(&format!("{}:*", checked.name)), "its port is only checked".into());
        }
        for (host, port) in self.peers.speaking(Protocol::Service(ServiceKind::Http)) {
            if self.services.len() > 1 && self.services.iter().any(|service| service.label == *host)
            {
                let why = "a simulated service responds in place of the real one";
                contract.untested.insert(peer(&format!("{host}:{port}")), why.into());
            }
        }
        contract.waive.extend(self.input.stream.waiver());
        let fed = self.services.len() > 1 && self.program.request.is_none();
        for relay in self.services.iter().filter(|service| fed && service.group.is_none()) {
            let why = "it reads no topic, so a record that it drops would not show. Declare its [inputs] in a scenario";
            contract
                .untested
                .insert(Untested::Input(&format!("of {}", relay.label)).to_string(), why.into());
        }
        for name in self.unobserved() {
            let why = "it writes nothing but logs and caches, so name the line that shows its work with --line";
            contract.untested.insert(Untested::Group(&name).to_string(), why.into());
        }
        for (what, why, is_chosen) in self.left_out() {
            match is_chosen {
                true => contract.waive.insert(what, "--topic selects another".into()),
                false => contract.untested.insert(what, why),
            };
        }
        for (pattern, level) in &self.program.outputs {
            // Only the serial runs show which of several programs has an output.
            if level.is_none() || self.services.len() == 1 {
                contract.set_level(pattern, *level);
            }
            contract.untested.retain(|name, _| level.is_some() || !matches_pattern(pattern, name));
        }
        contract
    }

    /// Returns the samples, topics and groups that the scenario does not test, each with the reason, and whether `--topic`
    /// excludes it.
    fn left_out(&self) -> Vec<(String, String, bool)> {
        let Draft { input, program, services, .. } = self;
        let of_input = |name: &str, why: &str, is_chosen| {
            (Untested::Input(name).to_string(), why.to_owned(), is_chosen)
        };
        let tombstone =
            "it is a tombstone, whose work is judged only for a producer with `tombstones = true`";
        let mut all: Vec<_> =
            program.tombstones.iter().map(|origin| of_input(origin, tombstone, false)).collect();
        if program
            .samples
            .iter()
            .filter(|sample| sample.topic.as_ref().is_none_or(|topic| self.is_input(topic)))
            .count()
            > MAX_SAMPLES
        {
            let why = format!(
                "a check takes only {MAX_SAMPLES} of the samples, so pass one for each path through the program"
            );
            all.push(of_input("of further samples", &why, false));
        }
        // What it does about a rejected record looks like work, such as a notification with the record's id.
        let errs = "the program prints an error for every sample, so a check may test only how it rejects them";
        all.extend(input.always_errs().then(|| of_input("without errors", errs, false)));
        if let Some([first, later]) = input.unlinked().filter(|_| self.guesses.links) {
            let why = format!(
                "{first} and {later} belong together, but the samples are too many or the program accepts no copy of them"
            );
            all.push(of_input("as one story", &why, false));
        }
        let rejected =
            input.chains.iter().enumerate().filter(|(index, _)| input.is_rejected(*index));
        all.extend(rejected.map(|(_, chain)| {
            of_input(&chain.origins(), "the program accepts no copy of it with other ids", false)
        }));
        for (entity, output) in (0..input.chains.len()).filter_map(|chain| input.unreached(chain)) {
            let why =
                format!("only several records with one {entity} cause it. Pass them as samples");
            all.push(of_input(&format!("that reaches {output}"), &why, false));
        }
        let own: SortedSet<_> = services.iter().flat_map(Service::inputs).cloned().collect();
        if own.is_empty() {
            return all;
        }
        let is_excluded =
            |topic: &String| program.topic.as_ref().is_some_and(|wanted| wanted != topic);
        all.extend(
            own.iter().filter(|topic| is_excluded(topic)).map(|topic| of_input(topic, "", true)),
        );
        for topic in self.topics.keys().filter(|topic| !own.contains(*topic)) {
            match self.groups().find(|(_, topics)| topics.contains(topic)) {
                // The work of a group that reads what the program writes is among the outputs of the first record.
                Some(_) if services.iter().any(|service| service.written.contains(topic)) => {}
                Some((group, _)) => {
                    let why = format!(
                        "it reads {topic}, and needs a group id and a sample with that topic in --records"
                    );
                    all.push((Untested::Group(group).to_string(), why, is_excluded(topic)));
                }
                None if program
                    .samples
                    .iter()
                    .any(|sample| sample.topic.as_ref() == Some(topic)) =>
                {
                    all.push(of_input(
                        topic,
                        "it has samples, and the program does not read it",
                        is_excluded(topic),
                    ));
                }
                None => {}
            }
        }
        all
    }

    /// Returns the scripts of a server. The owner's migrations are for the first SQL database.
    pub fn init(&self, peer: &Peer<'_>) -> Vec<String> {
        let is_sql = |it: &Peer<'_>| matches!(it.handshake.protocol, Protocol::Server(kind) if kind.is_sql());
        let mut all =
            peer.container.filter(|_| is_sql(peer)).map(|it| it.init.clone()).unwrap_or_default();
        if self.supplied(false).into_iter().find(is_sql).is_some_and(|it| it.name == peer.name) {
            for path in
                self.guesses.migrations.iter().map(|it| &it.0).chain(&self.program.migrations)
            {
                let real = |it: &String| Path::new(it).canonicalize().unwrap_or_else(|_| it.into());
                if !all.iter().any(|it| real(path).starts_with(real(it))) {
                    all.push(path.clone());
                }
            }
        }
        all
    }

    /// Adds the topics and the groups that the program has used in a trial.
    pub fn learn_kafka(&mut self, trial: &Trial, asked: &Observations) {
        if asked.lists_topics && self.guessed_topics.is_none() {
            let settings = self.services.iter().flat_map(|Service { env, command, .. }| {
                env.iter().map(|(name, value)| format!("{name}={value}")).chain([command.join(" ")])
            });
            self.guessed_topics =
                Some(super::topics::mentioned(&Vec::from_iter(settings).join("\n")));
        }
        let is_internal = internal_topics(trial);
        let mut used: SortedSet<&str> = asked.unknown_topics.iter().map(|it| &**it).collect();
        for event in
            trial.history.events.iter().filter(|it| trial.plan.runs_program(machine_of(&it.node)))
        {
            let machine = machine_of(&event.node);
            let name = trial.plan.group_of(machine).map_or(machine, |(name, _)| name);
            let is_own = |service: &&mut Service| service.machine == name || service.name() == name;
            let Some(service) = self.services.iter_mut().find(is_own) else { continue };
            if let Some(ProgramEvent::Sent { topic, .. }) = event.kind.program() {
                used.insert(topic);
                service.written.insert(topic.to_string());
            }
            let partitions = match event.kind.client() {
                Some(ClientEvent::Joined { partitions, .. }) => &partitions[..],
                Some(ClientEvent::PositionSet { partition, .. }) => std::slice::from_ref(partition),
                _ => continue,
            };
            let own = trial.plan.group_of(&event.node).and(service.group.as_deref());
            let group = extra_name(&event.node).or(own).unwrap_or_default();
            for topic in partitions.iter().map(|it| it.topic.as_str()).filter(|it| !is_internal(it))
            {
                used.insert(topic);
                if matches!(event.kind.client(), Some(ClientEvent::Joined { .. })) {
                    service.assigned.entry(group.to_owned()).or_default().insert(topic.to_owned());
                }
                service.groups.entry(group.to_owned()).or_default().insert(topic.to_owned());
            }
        }
        self.services.iter_mut().for_each(Service::drop_state_topics);
        for (name, created) in asked.created_topics.iter().filter(|(name, _)| !is_internal(name)) {
            let topic = self.topics.entry(name.to_string()).or_insert_with(usual_topic);
            if !self.narrowed.iter().any(|narrowed| **narrowed == **name) {
                topic.partitions = created.partitions.unwrap_or(topic.partitions);
            }
            topic.config = created.settings.clone().into_iter().collect();
            let factor = created.replication_factor.filter(|own| *own < topic.replication_factor);
            self.less_replicated.extend(factor.map(|factor| (name.to_string(), factor)));
        }
        used.into_iter()
            .filter(|it| !is_internal(it))
            .for_each(|it| _ = self.topics.entry(it.to_owned()).or_insert_with(usual_topic));
    }

    /// Gives each input topic only as many partitions as the program assigns to itself.
    pub fn drop_unread_partitions(&mut self, trial: &Trial) {
        for (name, TopicPlan { partitions, .. }) in self.topics.iter_mut() {
            let read = trial.history.events.iter().filter_map(|it| match it.kind.client()? {
                ClientEvent::PositionSet { partition, .. } if partition.topic.as_str() == name => {
                    Some(partition.partition as u32 + 1)
                }
                _ => None,
            });
            if let Some(read) = read.max().filter(|it| it < partitions) {
                *partitions = read;
                self.narrowed.push(name.clone());
            }
        }
    }

    /// Notes when the program had a position in each of its input topics, or listened for requests. `start` is the second of the
    /// first probe.
    ///
    /// A program that works in batches may fetch only once there are records, and so is later than any start. That is assumed if
    /// it follows the first probe closely and misses nothing, or is late again after the probes have been put off for it.
    pub fn learn_start(&mut self, trial: &Trial, start: u64) {
        /// The seconds that a batch may follow its first record.
        const BATCH_DELAY: u64 = 10;
        let is_put_off = self.ready == start;
        let mut waiting: SortedSet<&str> =
            self.input.chains.iter().filter_map(|it| it.samples[0].topic.as_deref()).collect();
        let piped =
            self.services.iter().filter(|_| self.services.len() > 1).flat_map(Service::inputs);
        waiting.extend(piped.map(String::as_str));
        for event in &trial.history.events {
            let is_new = match (event.kind.client(), event.kind.program()) {
                (Some(ClientEvent::PositionSet { partition, .. }), _) => {
                    waiting.remove(partition.topic.as_str())
                }
                (_, Some(ProgramEvent::Listening { .. })) => {
                    *event.node == *HOST && waiting.remove("")
                }
                _ => false,
            };
            if is_new {
                let at = event.at.div_ceil(SECOND);
                let follows_probe = match event.kind.client() {
                    Some(ClientEvent::PositionSet { offset, .. }) if at > start => {
                        offset.0 == 0 && (is_put_off || at <= start + BATCH_DELAY)
                    }
                    _ => false,
                };
                self.ready = if follows_probe { start } else { at + HEAD_START };
            }
        }
    }

    /// True if the owner's samples, or made-up ones, are for this topic.
    pub fn is_input(&self, topic: &str) -> bool {
        let Program { samples, topic: wanted, .. } = self.program;
        let is_only = self.groups().flat_map(|(_, topics)| topics).all(|it| it == topic);
        let takes_any = wanted.is_some() || is_only || !is_retry(topic);
        wanted.as_ref().is_none_or(|it| it == topic)
            && (samples.iter().any(|it| it.topic.as_ref().map_or(takes_any, |it| it == topic))
                || (samples.is_empty() && takes_any))
    }

    /// Chooses the groups that get samples or the outputs of another program, and returns the topics of those.
    fn choose_groups(&mut self) -> SortedSet<String> {
        let mut services = self.services.clone();
        for service in services.iter_mut().skip(usize::from(self.program.request.is_some())) {
            let others = self.services.iter().filter(|other| other.label != service.label);
            let piped = Vec::from_iter(others.flat_map(|other| &other.written));
            // A sample without a topic hardly fits two groups.
            let is_named = |topic: &String| {
                self.program.samples.iter().any(|sample| sample.topic.as_ref() == Some(topic))
            };
            service.choose_groups(
                |topic| piped.contains(&topic) || self.is_input(topic),
                |topic| piped.contains(&topic) || (self.is_input(topic) && is_named(topic)),
            );
        }
        self.services = services;
        self.services.iter().flat_map(Service::inputs).cloned().collect()
    }

    /// Chooses the groups and their samples. Returns true if there are any that have not been sent.
    pub fn choose_samples(&mut self) -> bool {
        let topics = Some(Vec::from_iter(self.choose_groups()))
            .filter(|topics| !topics.is_empty() && self.program.request.is_none());
        let invented = [Sample {
            origin: "a made-up record".into(),
            ..Sample::of_value(ProducerPlan::MADE_UP_VALUE)
        }];
        let given =
            if self.program.samples.is_empty() { &invented[..] } else { &self.program.samples };
        let mut samples = Vec::new();
        for sample in given {
            let sample = if self.guesses.moves_times { sample.at_start() } else { sample.clone() };
            let own = topics.as_deref().unwrap_or(sample.topic.as_slice()).iter();
            for (index, topic) in own
                .filter(|it| {
                    self.is_input(it) && sample.topic.as_ref().is_none_or(|own| own == *it)
                })
                .enumerate()
            {
                // {i} is unique only within one producer.
                let value = sample.value.replace("{i}", if index == 0 { "{i}" } else { "{id}" });
                samples.push(Sample { topic: Some(topic.clone()), value, ..sample.clone() });
            }
        }
        let samples = diverse(samples);
        let old: Vec<_> = self.input.chains.iter().flat_map(|it| &it.samples).collect();
        if old.len() == samples.len() && samples.iter().all(|it| old.contains(&it)) {
            return false;
        }
        let scripts =
            self.compose.servers.iter().flat_map(|it| &it.init).chain(&self.program.migrations);
        let files = self
            .program
            .setup
            .iter()
            .flat_map(|it| it.split_whitespace())
            .filter(|it| !it.contains("bin/"));
        let read = |path: &str, depth| project::read_all(Path::new(path), depth);
        let seeds = scripts.map(|script| read(script, 2)).chain(files.map(|file| read(file, 0)));
        let seeds = seeds.collect::<String>() + &self.program.setup.join("\n");
        let needs_order = self.program.needs_order;
        self.input =
            Input::new(chains(&samples, &seeds, needs_order, self.guesses.links), needs_order);
        true
    }
}

/// Returns a topic about which the program says nothing. It has three replicas, as in production.
pub(super) fn usual_topic() -> TopicPlan {
    TopicPlan { partitions: 3, replication_factor: 3, replicas: None, config: Default::default() }
}

/// Parses formats that are written as `[TOPIC=]FORMAT[#MESSAGE]`.
fn formats(all: &[String]) -> Result<Vec<(Option<String>, Format)>, String> {
    let parsed = all.iter().map(|text| {
        let (topic, format) = text
            .split_once('=')
            .map_or((None, &**text), |(topic, format)| (Some(topic.to_owned()), format));
        let format = match format.split_once('#') {
            Some((schema, message)) => serde_json::json!({ "schema": schema, "message": message }),
            None => format.into(),
        };
        let mut format =
            serde_json::from_value(format).map_err(|error| format!("{text}: {error}"))?;
        if let Format::Schema(schema) = &mut format {
            project::embed_if_elsewhere(schema)?;
        }
        Ok((topic, format))
    });
    parsed.collect()
}

/// Returns at most [`MAX_SAMPLES`], in their order. The first of each topic and each number of fields take precedence.
fn diverse(samples: Vec<Sample>) -> Vec<Sample> {
    let mut seen = SortedMap::<_, usize>::new();
    let ranked = samples.into_iter().enumerate().map(|(index, sample)| {
        let count =
            seen.entry((sample.topic.clone(), sample.value.matches("\":").count())).or_default();
        *count += 1;
        (*count, index, sample)
    });
    let mut ranked: Vec<_> = ranked.collect();
    ranked.sort_by_key(|it| it.0);
    ranked.truncate(MAX_SAMPLES);
    ranked.sort_by_key(|it| it.1);
    ranked.into_iter().map(|it| it.2).collect()
}

/// True if the name is that of a topic which a program fills itself, after a failure.
fn is_retry(topic: &str) -> bool {
    let name = topic.to_lowercase();
    name.contains("retry") || name.ends_with("dlt") || name.ends_with("dlq")
}
