//! Checks producers, groups and readers.

use retrial_config::{BrokerConfig, ConsumerConfig, GroupProtocol, ProducerConfig, Side};
use retrial_plan::{
    App, ClientLibrary, GroupPlan, LoopStep, OnError, Plan, ProducerPlan, ReaderPlan, Start,
    Subject, TextTemplate,
};
use retrial_types::{Pattern, TopicPartition};

use super::settings::{self, Given};
use super::{
    programs, references::References, spot::Spot, steps::awaited, transactions, whole::within,
};
use crate::problem::{Findings, Place};
use crate::shape::short_name;

/// Limits, because the reports of larger trials are hard to read.
const MAX_RECORDS: i64 = 1_000_000;
const MAX_WORKERS: i64 = 64;
const MAX_ATTEMPTS: i64 = 1_000;

/// A coordinator of KIP-848 assigns them like any others, and they have no records of the trial.
const INTERNAL_TOPICS: [&str; 3] =
    ["__consumer_offsets", "__share_group_state", "__transaction_state"];

/// The reason why a file cannot set `client.id`.
pub(super) const CLIENT_ID: &str = "a client is called by its machine's name";

/// The data against which clients are checked.
pub(super) struct Clients<'n> {
    pub references: References<'n>,
    pub ignored: &'n [String],
    pub broker: Option<&'n BrokerConfig>,
}

impl Clients<'_> {
    pub(super) fn all(&self, plan: &Plan, top: Spot<'_>, found: &mut Findings) {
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
    }

    /// Checks that an actor's name is legal and unique, because references use it. If two actors share a name, the
    /// later kind is reported: producers, then groups, then readers.
    fn name(&self, name: &str, kind: Subject, place: Place, found: &mut Findings) {
        if !legal(name) {
            let message = format!("`{name}` cannot be an actor's name");
            found.add(place, message).help("letters, digits, `.`, `_` and `-`");
        }
        let names = self.references.names;
        let taken = names.brokers().any(|broker| broker == name)
            || names.topics.contains_key(name)
            || matches!(name, "controller" | "trial" | "operator")
            || (kind != Subject::Producer && names.producers.contains_key(name))
            || (kind == Subject::Reader && names.groups.contains_key(name));
        if taken {
            let message = format!("`{name}` is the name of something else as well");
            found.add(place, message).help("a name stands for one machine, actor or topic");
        }
    }

    fn producer(&self, name: &str, plan: &ProducerPlan, at: Spot<'_>, found: &mut Findings) {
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
        for (key, template) in [("key", plan.key.as_ref()), ("value", Some(&plan.value))] {
            if let Some(template) = template {
                check_template(&template.with_uuid(name, 0), at.value(key), found);
            }
        }
        self.start(name, &plan.start, at, found);
        if plan.tombstones {
            tombstones(plan, at, found);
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

    fn group(&self, name: &str, plan: &GroupPlan, at: Spot<'_>, found: &mut Findings) {
        match &plan.pattern {
            Some(pattern) => self.pattern(pattern, plan, at.value("pattern"), found),
            None if plan.topics.is_empty() => {
                let message = format!("[groups.{name}] reads no topic");
                found
                    .add(at.value("topics"), message)
                    .help("name some in `topics`, or give a `pattern`");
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
                let message = format!("`{short}` cannot be a member's name");
                found.add(place, message).help("letters, digits, `.`, `_` and `-`");
            }
            if let Some(first) = plan.members[..index].iter().position(|other| other == member) {
                let message = format!("two members are called `{short}`");
                let first = at.item("members", first);
                found.add(place, message).also(first, "first here");
            }
        }
        self.start(name, &plan.start, at, found);
        if programs::group(plan, self.references, at, found) {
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
                    .help(format!("what can be: {}", keys.join(", ")));
            }
            let own = self.member_settings(name, plan.client, at.inner("config"), found);
            self.check_member(&given.overridden_by(own), found);
        }
        if plan.member_config.len() < plan.members.len() {
            self.check_member(&given, found);
        }
    }

    /// Checks the regular expression of a group.
    fn pattern(&self, text: &str, plan: &GroupPlan, place: Place, found: &mut Findings) {
        let mut topics = self.references.names.topics.keys();
        let (message, help) = match Pattern::new(text) {
            _ if !plan.topics.is_empty() => {
                ("a group has `topics` or a `pattern`", "remove one of them")
            }
            _ if plan.share.is_some() => ("a share group has no `pattern`", "name its `topics`"),
            None => ("this is no valid regular expression", "write it as for RE2: \"orders-.*\""),
            Some(pattern) if INTERNAL_TOPICS.iter().any(|topic| pattern.matches(topic)) => {
                ("the pattern also matches topics of Kafka's own", "begin it with a part of a name")
            }
            Some(pattern) if !topics.any(|topic| pattern.matches(topic)) => (
                "the pattern matches no topic of the file",
                "it must match a whole name: \"orders-.*\"",
            ),
            Some(_) => return,
        };
        found.add(place, message).help(help);
    }

    fn member_settings(
        &self,
        group: &str,
        client: ClientLibrary,
        config: Spot<'_>,
        found: &mut Findings,
    ) -> Given {
        let mut given = settings::of_client(config, Side::Consumer, client, self.ignored, found);
        for entry in &config.table.entries {
            if let Some(text) = config.table.text(&entry.key) {
                check_template(&TextTemplate(text.to_owned()), entry.place(), found);
            }
        }
        given.reserve("client.id", group, CLIENT_ID, found);
        given.reserve("group.id", group, "it is the name of the group's table", found);
        given
    }

    fn check_member(&self, given: &Given, found: &mut Findings) {
        let consumer = given.view(ConsumerConfig::from_settings, found);
        if let (Some(consumer), Some(broker)) = (consumer, self.broker) {
            session(&consumer, broker, given, found);
        }
    }

    fn reader(&self, name: &str, plan: &ReaderPlan, at: Spot<'_>, found: &mut Findings) {
        for (index, partition) in plan.assign.iter().enumerate() {
            self.references.partition(partition, at.item("assign", index), found);
        }
        for partition in plan.seek.keys().filter(|partition| !plan.assign.contains(partition)) {
            let message = format!("`{partition}` is not assigned to this reader");
            let assigned: Vec<_> = plan.assign.iter().map(ToString::to_string).collect();
            let place = at.inner("seek").value(&partition.to_string());
            found.add(place, message).help(format!("assigned are: {}", assigned.join(", ")));
        }
        if plan.client == ClientLibrary::Kafkajs {
            let message = "kafkajs has no assign(): each consumer is a member of a group";
            found.add(at.value("client"), message).help("make it a group, or name another client");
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
        given.reserve("group.id", group, "write `group-id` in the reader's table", found);
        if plan.client == ClientLibrary::Librdkafka && plan.group_id.is_none() {
            let message = "librdkafka creates no consumer without a group";
            found.add(at.header, message).help("add `group-id`, for which nobody needs to commit");
            return;
        }
        given.view(ConsumerConfig::from_settings, found);
    }

    fn start(&self, name: &str, start: &Start, at: Spot<'_>, found: &mut Findings) {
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

    fn app(&self, app: &App, client: ClientLibrary, at: Spot<'_>, found: &mut Findings) {
        let place = at.value("loop");
        if !matches!(app.steps.first(), Some(LoopStep::Poll | LoopStep::Next)) {
            let message = "a loop begins with \"poll\" or \"next\"";
            found.add(place, message).help("there is nothing to handle before it");
        }
        for step in &app.steps {
            if let Some((message, help)) = unknown_to(client, *step) {
                found.add(place, message).help(help);
            }
        }
        within("workers", app.workers, 1..=MAX_WORKERS, at, found);
        if app.workers > 1 && !app.steps.contains(&LoopStep::HandOff) {
            let message = "`workers` has no effect: the loop hands nothing off";
            let help = "put \"hand-off\" into the loop, or remove it";
            found.add(at.entry("workers"), message).help(help);
        }
        if app.attempts.is_some() {
            attempts(app, client, at, found);
        }
        self.references.records(&app.fails_on, at.value("fails-on"), found);
    }
}

fn attempts(app: &App, client: ClientLibrary, at: Spot<'_>, found: &mut Findings) {
    let place = at.entry("attempts");
    if client == ClientLibrary::Kafkajs {
        let message = "kafkajs never gives a record up";
        found.add(place, message).help("remove `attempts`, or write on-error = \"skip\"");
    } else if app.on_error != OnError::Retry {
        let message = "`attempts` has no effect: the loop tries nothing again";
        found.add(place, message).help("write on-error = \"retry\", or remove it");
    }
    within("attempts", app.attempts.unwrap_or(1), 1..=MAX_ATTEMPTS, at, found);
}

/// Returns why the library cannot do this step of a loop, and what to write instead.
fn unknown_to(client: ClientLibrary, step: LoopStep) -> Option<(&'static str, &'static str)> {
    use ClientLibrary::{KafkaPython, Kafkajs, Librdkafka};
    match (step, client) {
        (LoopStep::Next, KafkaPython)
        | (LoopStep::StoreOffsets, Librdkafka)
        | (LoopStep::ProcessBatch, Kafkajs) => None,
        (LoopStep::Next, _) => Some((
            "only kafka-python hands out records by `next`",
            "write \"poll\", or client = \"kafka-python\"",
        )),
        (LoopStep::StoreOffsets, _) => Some((
            "only librdkafka has `store-offsets`",
            "remove it, or write client = \"librdkafka\"",
        )),
        (LoopStep::ProcessBatch, _) => Some((
            "only kafkajs gives its handler a whole batch",
            "write \"process\", or client = \"kafkajs\"",
        )),
        (LoopStep::ProcessWhilePolling, Kafkajs) => Some((
            "kafkajs polls only between two calls of its handler",
            "write \"process\", or name another client",
        )),
        (LoopStep::ProcessThenCommit | LoopStep::CommitAsync, Kafkajs) => Some((
            "kafkajs has no commit() without offsets inside of its handler",
            "write \"process+commit-record\", or \"process\" and \"commit\"",
        )),
        _ => None,
    }
}

/// Checks that librdkafka leaves the storing of offsets to the loop that does it.
fn stores(app: &App, given: &Given, place: Place, found: &mut Findings) {
    if app.steps.contains(&LoopStep::StoreOffsets)
        && given.settings.library() == ClientLibrary::Librdkafka
        && given.settings.boolean("enable.auto.offset.store")
    {
        let message = "librdkafka stores the offsets itself, and refuses `store-offsets`";
        found
            .add(place, message)
            .label("store_offsets() fails with _INVALID_ARG")
            .help("set config.enable.auto.offset.store = false");
    }
}

/// Checks a producer of records without a value.
fn tombstones(plan: &ProducerPlan, at: Spot<'_>, found: &mut Findings) {
    if plan.key.is_none() {
        let message = "a tombstone deletes its key, and these records have none";
        found.add(at.entry("tombstones"), message).help("add `key`, for example \"user-{i}\"");
    }
    if plan.value != TextTemplate::default() {
        found.add(at.entry("value"), "a tombstone has no value").help("remove `value`");
    }
}

fn legal(name: &str) -> bool {
    !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || "._-".contains(c))
}

pub(super) fn check_template(template: &TextTemplate, place: Place, found: &mut Findings) {
    if let Some(unknown) = template.unknown_placeholder() {
        let help = "{i} is the number of the record or member, {i%4} its remainder; `key` and `value` may also have {uuid}";
        found.add(place, format!("`{{{unknown}}}` stands for nothing")).help(help);
    }
}

/// Checks the session timeout, because the coordinator refuses members whose timeout is outside its bounds.
fn session(consumer: &ConsumerConfig, broker: &BrokerConfig, given: &Given, found: &mut Findings) {
    let min = broker.group_min_session_timeout;
    let max = broker.group_max_session_timeout;
    if consumer.group_protocol == GroupProtocol::Consumer
        || (min..=max).contains(&consumer.session_timeout)
    {
        return;
    }
    let min = min.as_millis();
    let max = max.as_millis();
    let message = format!("the broker accepts a session.timeout.ms from {min} to {max}");
    found
        .add(given.place_near("session.timeout.ms"), message)
        .label("the member could never join (InvalidSessionTimeoutException)")
        .help("or set group.min.session.timeout.ms, group.max.session.timeout.ms of the cluster");
}
