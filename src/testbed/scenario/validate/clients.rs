//! Checks producers, groups and readers.

use retrial_config::{BrokerConfig, ConsumerConfig, GroupProtocol, ProducerConfig, Side};
use retrial_plan::{
    App, ClientLibrary, GroupPlan, LoopStep, OnError, Plan, ProducerPlan, ReaderPlan, Start,
    Subject, TextTemplate,
};
use retrial_types::{Pattern, TopicPartition};

use super::settings::{self, CheckedSettings};
use super::{
    cursor::{Cursor, within},
    programs,
    references::References,
    steps::awaited,
    transactions,
};
use crate::problem::{Findings, Place};
use crate::shorthand::short_name;

/// Upper limits. Reports of larger trials are hard to read.
pub(super) const MAX_RECORDS: i64 = 1_000_000;
const MAX_WORKERS: i64 = 64;
const MAX_ATTEMPTS: i64 = 1_000;

/// A KIP-848 coordinator would assign these like any other matching topic, but they contain none of the trial's
/// records.
const INTERNAL_TOPICS: [&str; 3] =
    ["__consumer_offsets", "__share_group_state", "__transaction_state"];

/// Why a file cannot set `client.id`.
pub(super) const CLIENT_ID: &str = "it is always the name of the client's machine";

/// The context for checking clients.
pub(super) struct Clients<'n> {
    pub references: References<'n>,
    pub plan: &'n Plan,
    pub ignored: &'n [String],
    pub broker: Option<&'n BrokerConfig>,
}

impl Clients<'_> {
    pub(super) fn all(&self, top: Cursor<'_>, found: &mut Findings) {
        let plan = self.plan;
        for (name, producer) in &plan.producers {
            let at = top.inner("producers").inner(name);
            self.name(name, Subject::Producer, at.header, found);
            self.producer(name, producer, at, found);
        }
        for (name, group) in &plan.groups {
            let at = top.inner("groups").inner(name);
            self.name(name, Subject::Group, at.header, found);
            self.group(name, group, at, found);
        }
        for (name, reader) in &plan.readers {
            let at = top.inner("readers").inner(name);
            self.name(name, Subject::Reader, at.header, found);
            self.reader(name, reader, at, found);
        }
        for (name, service) in &plan.services {
            let at = top.inner("services").inner(name);
            self.name(name, Subject::Service, at.header, found);
            super::services::service(service, at, found);
        }
        for name in plan.servers.keys() {
            let at = top.inner("servers").inner(name);
            self.name(name, Subject::Server, at.header, found);
            super::servers::server(name, plan, at, found);
        }
        for (name, caller) in &plan.callers {
            let at = top.inner("callers").inner(name);
            self.name(name, Subject::Caller, at.header, found);
            self.start(name, &caller.start, at, found);
            super::callers::caller(caller, plan, self.references, at, found);
        }
        for (name, input) in &plan.inputs {
            let at = top.inner("inputs").inner(name);
            self.name(name, Subject::Input, at.header, found);
            super::callers::input(input, plan, self.references, at, found);
        }
        super::hosts::hosts(plan, self.references.names, top, found);
    }

    /// Checks that a client's name is legal and unique, because references depend on it. A clash is reported at the
    /// later kind, in the order producers, groups, readers, services, servers, callers, inputs.
    fn name(&self, name: &str, kind: Subject, place: Place, found: &mut Findings) {
        if !legal(name) {
            let what = match kind {
                Subject::Service => "service",
                Subject::Server => "server",
                Subject::Input => "input",
                _ => "client",
            };
            let message = format!("`{name}` is not a valid {what} name");
            found.add(place, message).help("use letters, digits, `.`, `_` and `-`");
        }
        // Events carry only the name of their machine or group. A server without a kind may be a Kafka client, whose
        // events could then pass for those of the group.
        let is_passive = kind == Subject::Service
            || (kind == Subject::Server && self.plan.servers[name].kind.is_some());
        let mut earlier =
            self.references.names.kinds(name).into_iter().take_while(|it| *it != kind);
        let taken = matches!(name, "controller" | "trial" | "operator")
            || earlier.any(|other| other != Subject::Group || !is_passive);
        if taken {
            let message = format!("the name `{name}` is already in use");
            let help = "only a topic can share a name, or a group with a service or a server that has a `kind`";
            found.add(place, message).help(help);
        }
    }

    fn producer(&self, name: &str, plan: &ProducerPlan, at: Cursor<'_>, found: &mut Findings) {
        let records = i64::try_from(plan.records).unwrap_or(i64::MAX);
        within("records", records, 0..=MAX_RECORDS, at, found);
        let topic = self.references.check(&plan.topic, at.value("topic"), &[Subject::Topic], found);
        if programs::producer(plan, at, found) {
            return self.start(name, &plan.start, at, found);
        }
        if let (Some(_), Some(index)) = (topic, plan.partition) {
            let partition = TopicPartition::new(plan.topic.as_str(), index);
            self.references.partition(&partition, at.value("partition"), found);
        }
        self.start(name, &plan.start, at, found);
        if let Some(help) = plan.follows.as_ref().and_then(|first| self.cannot_follow(name, first))
        {
            found
                .add(at.value("follows"), format!("{name} cannot follow this producer"))
                .help(help);
        }
        if plan.app.flush_timeout.is_some() && !plan.app.flush {
            let message = "`flush-timeout` has no effect: the program does not call flush()";
            found.add(at.inner("app").entry("flush-timeout"), message).help("remove one of them");
        }
        let config = at.inner("config");
        let mut given =
            settings::of_client(config, Side::Producer, plan.client, self.ignored, found);
        given.reserve("client.id", name, CLIENT_ID, found);
        given.view(ProducerConfig::from_settings, found);
        transactions::of_producer(plan, &given, at.inner("app"), found);
    }

    /// Returns the remedy if a producer cannot follow another. A serial run has to send the other's record first.
    fn cannot_follow(&self, name: &str, first: &str) -> Option<&'static str> {
        let Plan { producers, groups, .. } = self.plan;
        let is_earlier = producers.get_index_of(first) < producers.get_index_of(name);
        let Some(first) = producers.get(first).filter(|first| is_earlier && !first.is_program())
        else {
            return Some("name a simulated producer that comes earlier in the file");
        };
        let own = &producers[name];
        if (own.records, own.interval(), &own.start)
            != (first.records, first.interval(), &first.start)
        {
            return Some("give both the same `records`, `every` and `start`");
        }
        let mut programs = groups.values().filter(|group| group.is_program());
        let is_read = programs.any(|group| self.plan.inputs_of(group).contains(&first.topic));
        (!is_read).then_some("its topic must be read by a group that has a `program`")
    }

    fn group(&self, name: &str, plan: &GroupPlan, at: Cursor<'_>, found: &mut Findings) {
        match &plan.pattern {
            Some(pattern) => self.pattern(pattern, plan, at.value("pattern"), found),
            None if plan.topics.is_empty() => {
                let message = format!("[groups.{name}] does not subscribe to any topic");
                found.add(at.value("topics"), message).help("add `topics` or a `pattern`");
            }
            None => {}
        }
        for (index, topic) in plan.topics.iter().enumerate() {
            self.references.check(topic, at.item("topics", index), &[Subject::Topic], found);
        }
        for (index, member) in plan.members.iter().enumerate() {
            let short = short_name(name, member);
            let place = at.item("members", index);
            if !legal(short) {
                let message = format!("`{short}` is not a valid member name");
                found.add(place, message).help("use letters, digits, `.`, `_` and `-`");
            }
            if let Some(first) = plan.members[..index].iter().position(|other| other == member) {
                let message = format!("duplicate member `{short}`");
                let first = at.item("members", first);
                found.add(place, message).also(first, "first here");
            }
        }
        self.start(name, &plan.start, at, found);
        if plan.spare_members > 0 && plan.spare_members >= plan.members.len() {
            let what = format!(
                "`spare-members` must be less than the {} of `members`",
                plan.members.len()
            );
            found
                .add(at.value("spare-members"), what)
                .help("to start none, write start = \"by-step\"");
        }
        if programs::group(plan, self.plan, self.references, at, found) {
            return;
        }
        self.app(&plan.app, plan.client, at.inner("app"), found);
        super::shares::group(plan, self.broker, self.ignored, at, found);
        self.members_producer(name, plan, at, found);
        let given = self.member_settings(name, plan.client, at.inner("config"), found);
        stores(&plan.app, &given, at.inner("app").value("loop"), found);
        for member in plan.member_config.keys() {
            let at = at.inner("member").inner(member);
            if !plan.members.contains(member) {
                let keys: Vec<_> =
                    plan.members.iter().map(|member| short_name(name, member)).collect();
                let short = short_name(name, member);
                found
                    .add(at.header, format!("{name} has no member `{short}`"))
                    .help(format!("expected one of: {}", keys.join(", ")));
            }
            let own = self.member_settings(name, plan.client, at.inner("config"), found);
            self.check_member(&given.overridden_by(own), found);
        }
        if plan.member_config.len() < plan.members.len() {
            self.check_member(&given, found);
        }
    }

    /// Checks a group's subscription pattern.
    fn pattern(&self, text: &str, plan: &GroupPlan, place: Place, found: &mut Findings) {
        let mut topics = self.references.names.topics.keys();
        let (message, help) = match Pattern::new(text) {
            _ if !plan.topics.is_empty() => {
                ("a group cannot have both `topics` and a `pattern`", "remove one of them")
            }
            _ if plan.share.is_some() => {
                ("a share group cannot subscribe to a `pattern`", "list its `topics`")
            }
            None => ("invalid regular expression", "use RE2 syntax: \"orders-.*\""),
            Some(pattern) if INTERNAL_TOPICS.iter().any(|topic| pattern.matches(topic)) => (
                "the pattern also matches Kafka's internal topics",
                "start it with a literal prefix",
            ),
            Some(pattern) if !topics.any(|topic| pattern.matches(topic)) => (
                "the pattern does not match any topic in this file",
                "it must match the full name: \"orders-.*\"",
            ),
            Some(_) => return,
        };
        found.add(place, message).help(help);
    }

    fn member_settings(
        &self,
        group: &str,
        client: ClientLibrary,
        config: Cursor<'_>,
        found: &mut Findings,
    ) -> CheckedSettings {
        let mut given = settings::of_client(config, Side::Consumer, client, self.ignored, found);
        for entry in &config.table.entries {
            if let Some(text) = config.table.text(&entry.key) {
                check_template(&TextTemplate(text.to_owned()), entry.place(), found);
            }
        }
        // Java checks the letters of the id that a member gets, which has no placeholders.
        const INSTANCE: &str = "group.instance.id";
        if given.settings.is_set(INSTANCE) {
            let id = TextTemplate(given.settings.text(INSTANCE).to_owned()).render(1);
            given.settings.set(INSTANCE, &id).expect("a rendered id is not empty");
        }
        given.reserve("client.id", group, CLIENT_ID, found);
        given.reserve("group.id", group, "it is always the name of the group's table", found);
        given
    }

    fn check_member(&self, given: &CheckedSettings, found: &mut Findings) {
        let consumer = given.view(ConsumerConfig::from_settings, found);
        if let (Some(consumer), Some(broker)) = (consumer, self.broker) {
            session(&consumer, broker, given, found);
            fetch_wait(&consumer, broker, given, found);
        }
    }

    fn reader(&self, name: &str, plan: &ReaderPlan, at: Cursor<'_>, found: &mut Findings) {
        // A malformed item has been reported and left out.
        if plan.assign.is_empty() && found.problems.is_empty() {
            found
                .add(at.value("assign"), "`assign` must not be empty")
                .help("list a partition, like orders-0");
        }
        for (index, partition) in plan.assign.iter().enumerate() {
            self.references.partition(partition, at.item("assign", index), found);
        }
        for partition in plan.seek.keys().filter(|partition| !plan.assign.contains(partition)) {
            let message = format!("`{partition}` is not assigned to this reader");
            let assigned: Vec<_> = plan.assign.iter().map(ToString::to_string).collect();
            let place = at.inner("seek").value(&partition.to_string());
            found.add(place, message).help(format!("its partitions are: {}", assigned.join(", ")));
        }
        if plan.client == ClientLibrary::Kafkajs {
            let message = "kafkajs has no assign(): every consumer joins a group";
            found.add(at.value("client"), message).help("make it a group, or use another client");
        }
        self.start(name, &plan.start, at, found);
        self.app(&plan.app, plan.client, at.inner("app"), found);
        super::shares::other_consumer(&plan.app, at.inner("app"), &[at.inner("config")], found);
        transactions::of_reader(&plan.app, at.inner("app"), found);
        let config = at.inner("config");
        let mut given =
            settings::of_client(config, Side::Consumer, plan.client, self.ignored, found);
        given.reserve("client.id", name, CLIENT_ID, found);
        let group = plan.group_id.as_deref().unwrap_or_default();
        given.reserve("group.id", group, "use `group-id` in the reader's table", found);
        if plan.client == ClientLibrary::Librdkafka && plan.group_id.is_none() {
            let message = "librdkafka requires a group.id for every consumer";
            found.add(at.header, message).help("add `group-id`; the reader need not commit");
            return;
        }
        given.view(ConsumerConfig::from_settings, found);
    }

    fn start(&self, name: &str, start: &Start, at: Cursor<'_>, found: &mut Findings) {
        match start {
            Start::At(_) => {}
            Start::When { event, of, count } => {
                let at = at.inner("start");
                awaited(*event, Some(of), None, *count, self.references, at, found);
            }
            Start::ByStep if self.is_started(name) => {}
            Start::ByStep => {
                let help = format!("add a step with do = \"start\" and node = \"{name}\"");
                found.add(at.value("start"), format!("no step starts `{name}`")).help(help);
            }
        }
    }

    fn is_started(&self, actor: &str) -> bool {
        let names = self.references.names;
        let members = names.groups.get(actor).map(Vec::as_slice).unwrap_or_default();
        names.started.contains(actor)
            || (!members.is_empty() && members.iter().all(|one| names.started.contains(one)))
    }

    fn app(&self, app: &App, client: ClientLibrary, at: Cursor<'_>, found: &mut Findings) {
        let place = at.value("loop");
        if !matches!(app.steps.first(), Some(LoopStep::Poll | LoopStep::Next)) {
            let message = "a loop must start with \"poll\" or \"next\"";
            found.add(place, message).help("there are no records to process before that");
        }
        for step in &app.steps {
            if let Some((message, help)) = unsupported_by(client, *step) {
                found.add(place, message).help(help);
            }
        }
        within("workers", app.workers, 1..=MAX_WORKERS, at, found);
        if app.workers > 1 && !app.steps.contains(&LoopStep::HandOff) {
            let message = "`workers` has no effect: the loop has no \"hand-off\" step";
            let help = "add \"hand-off\" to the loop, or remove `workers`";
            found.add(at.entry("workers"), message).help(help);
        }
        if app.attempts.is_some() {
            attempts(app, client, at, found);
        }
        self.references.records(&app.fails_on, at.value("fails-on"), found);
    }
}

fn attempts(app: &App, client: ClientLibrary, at: Cursor<'_>, found: &mut Findings) {
    let place = at.entry("attempts");
    if client == ClientLibrary::Kafkajs {
        let message = "kafkajs never stops retrying a record";
        found.add(place, message).help("remove `attempts`, or write on-error = \"skip\"");
    } else if app.on_error != OnError::Retry {
        let message = "`attempts` has no effect: the loop does not retry";
        found.add(place, message).help("write on-error = \"retry\", or remove it");
    }
    within("attempts", app.attempts.unwrap_or(1), 1..=MAX_ATTEMPTS, at, found);
}

/// If the library does not support this loop step, returns the error message and the help.
fn unsupported_by(client: ClientLibrary, step: LoopStep) -> Option<(&'static str, &'static str)> {
    use ClientLibrary::{KafkaPython, Kafkajs, Librdkafka};
    match (step, client) {
        (LoopStep::Next, KafkaPython)
        | (LoopStep::StoreOffsets, Librdkafka)
        | (LoopStep::ProcessBatch, Kafkajs) => None,
        (LoopStep::Next, _) => Some((
            "only kafka-python supports `next`",
            "write \"poll\", or client = \"kafka-python\"",
        )),
        (LoopStep::StoreOffsets, _) => Some((
            "only librdkafka supports `store-offsets`",
            "remove it, or write client = \"librdkafka\"",
        )),
        (LoopStep::ProcessBatch, _) => Some((
            "only kafkajs supports `process-batch`",
            "write \"process\", or client = \"kafkajs\"",
        )),
        (LoopStep::ProcessWhilePolling, Kafkajs) => Some((
            "kafkajs does not poll while its handler runs",
            "write \"process\", or use another client",
        )),
        (LoopStep::ProcessThenCommit | LoopStep::CommitAsync, Kafkajs) => Some((
            "kafkajs cannot commit without explicit offsets inside its handler",
            "write \"process+commit-record\", or \"process\" and \"commit\"",
        )),
        _ => None,
    }
}

/// Checks that automatic offset storing is disabled if the loop calls `store_offsets()`, as librdkafka requires.
fn stores(app: &App, given: &CheckedSettings, place: Place, found: &mut Findings) {
    if app.steps.contains(&LoopStep::StoreOffsets)
        && given.settings.library() == ClientLibrary::Librdkafka
        && given.settings.boolean("enable.auto.offset.store")
    {
        let message = "librdkafka rejects `store-offsets` while it stores offsets automatically";
        found
            .add(place, message)
            .label("store_offsets() fails with _INVALID_ARG")
            .help("set config.enable.auto.offset.store = false");
    }
}

fn legal(name: &str) -> bool {
    !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || "._-".contains(c))
}

pub(super) fn check_template(template: &TextTemplate, place: Place, found: &mut Findings) {
    if let Some(unknown) = template.other_placeholders().next() {
        let help = "{i} is the number of the member, and {i%4} that number modulo 4";
        found.add(place, format!("unknown placeholder `{{{unknown}}}`")).help(help);
    }
}

/// Checks the session timeout against the broker's bounds. Outside them, the coordinator would reject the member.
fn session(
    consumer: &ConsumerConfig,
    broker: &BrokerConfig,
    given: &CheckedSettings,
    found: &mut Findings,
) {
    let min = broker.group_min_session_timeout;
    let max = broker.group_max_session_timeout;
    if consumer.group_protocol == GroupProtocol::Consumer
        || (min..=max).contains(&consumer.session_timeout)
    {
        return;
    }
    let min = min.as_millis();
    let max = max.as_millis();
    let message = format!("the broker requires a session.timeout.ms from {min} to {max}");
    found
        .add(given.place_near("session.timeout.ms"), message)
        .label("the member could never join (InvalidSessionTimeoutException)")
        .help("change it, or change the cluster's group.min.session.timeout.ms or group.max.session.timeout.ms");
}

/// Checks that a fetch that waits for more bytes gets its response. Apache Kafka, too, counts a connection with a delayed
/// fetch as idle.
fn fetch_wait(
    consumer: &ConsumerConfig,
    broker: &BrokerConfig,
    given: &CheckedSettings,
    found: &mut Findings,
) {
    if consumer.fetch_min_bytes <= 1 || consumer.fetch_max_wait < broker.connections_max_idle {
        return;
    }
    let idle = broker.connections_max_idle.as_millis();
    let message = format!("the broker closes the connection of a fetch that waits for {idle} ms");
    found
        .add(given.place_near("fetch.min.bytes"), message)
        .label("the last records would never be delivered")
        .help("set fetch.max.wait.ms below the cluster's connections.max.idle.ms");
}
