//! The table of settings must agree with Apache Kafka's own classes and with librdkafka.
//!
//! Both have the same names and defaults. Every setting then gets the values at and beyond the ends of both ranges, and
//! each choice in several spellings. What the original accepts, Retrial reads in the same way or says that it does not
//! simulate. What the original rejects, Retrial does not accept. A simulated client's setting goes through the real
//! client's constructor, as do some combinations.

use std::{collections::BTreeSet, path::Path, process::Command};

use retrial_config::{
    ClientLibrary, ConfigError, ConsumerConfig, Kind, ProducerConfig, Row, Rule, Setting, Settings,
    Side, Support, rows,
};

use super::{environment, program};

const SIDES: [Side; 5] = [Side::Producer, Side::Consumer, Side::Broker, Side::Topic, Side::Group];

/// The rows that Kafka 4.4 does not have in the `ConfigDef` of their side.
const NOT_IN_KAFKAS_TABLE: [&str; 8] = [
    // The admin client's.
    "bootstrap.controllers",
    // The authoriser's.
    "allow.everyone.if.no.acl.found",
    "super.users",
    // These can only be set at run time.
    "follower.replication.throttled.rate",
    "leader.replication.throttled.rate",
    "replica.alter.log.dirs.io.max.bytes.per.second",
    // Earlier releases have these.
    "leader.imbalance.per.broker.percentage",
    "metadata.log.segment.min.bytes",
];

/// The properties that librdkafka takes, but leaves out of its list.
const HIDDEN: [&str; 3] =
    ["client.software.name", "client.software.version", "enable.sparse.connections"];

/// Values that every setting gets.
const VALUES: &[&str] = &[
    "",
    "x",
    "-2",
    "-1",
    "0",
    "1",
    "2",
    " 7",
    "7 ",
    "+7",
    "0.5",
    "1.5",
    "0x10",
    "010",
    "7ms",
    "true",
    "FALSE",
    " true",
    "t",
    "F",
    "yes",
    "2147483647",
    "2147483648",
    "-2147483649",
    "9223372036854775807",
    "9223372036854775808",
];

/// Values with a syntax of their own, and combinations, for both clients where they have the names.
const CASES: &[&str] = &[
    "acks=ALL",
    "auto.offset.reset=by_duration:PT1H",
    "auto.offset.reset=by_duration:p1dt2h3m4,5s",
    "auto.offset.reset=by_duration:PT1H-5M",
    "auto.offset.reset=by_duration:-PT1H",
    "auto.offset.reset=by_duration:P1W",
    "auto.offset.reset=by_duration:PT0.1234567891S",
    "auto.offset.reset=by_duration:",
    "auto.offset.reset=BY_DURATION:PT1H",
    "partition.assignment.strategy=cooperative-sticky,range",
    "partition.assignment.strategy=roundrobin,range",
    "partition.assignment.strategy=org.apache.kafka.clients.consumer.StickyAssignor",
    "enable.idempotence=true acks=1",
    "enable.idempotence=true retries=0",
    "enable.idempotence=true max.in.flight.requests.per.connection=5",
    "enable.idempotence=true max.in.flight.requests.per.connection=6",
    "enable.idempotence=false max.in.flight.requests.per.connection=6",
    "transactional.id=a acks=1",
    "transactional.id=a retries=0",
    "transactional.id=a enable.idempotence=false",
    "transactional.id=a delivery.timeout.ms=0",
    "transactional.id=a delivery.timeout.ms=60001",
    "transactional.id=a transaction.timeout.ms=1000 linger.ms=1000",
    "delivery.timeout.ms=0 linger.ms=100",
    "delivery.timeout.ms=100 linger.ms=100",
    "delivery.timeout.ms=30100 linger.ms=100",
    "delivery.timeout.ms=2147483647 linger.ms=2147483647",
    "reconnect.backoff.ms=500 reconnect.backoff.max.ms=499",
    "retry.backoff.ms=500 retry.backoff.max.ms=499",
    "fetch.max.bytes=1000 message.max.bytes=1000",
    "heartbeat.interval.ms=6000 session.timeout.ms=6000",
    "max.poll.interval.ms=6000 session.timeout.ms=6000",
    "group.protocol=consumer max.poll.interval.ms=6000",
    "group.protocol=CONSUMER session.timeout.ms=6000",
    "group.protocol=consumer heartbeat.interval.ms=1000",
    "group.protocol=consumer partition.assignment.strategy=range",
    "group.protocol=consumer group.remote.assignor=range",
];

/// A setting as its owner describes it.
struct Original {
    side: Side,
    name: String,
    default: String,
    /// The ends of its range, or its choices.
    samples: Vec<String>,
}

struct Question {
    side: Side,
    /// The first is the setting in question.
    pairs: Vec<(String, String)>,
    /// True if the client is created, and does not only read the value.
    creates_client: bool,
}

impl Question {
    fn new(library: ClientLibrary, side: Side, pairs: &[(&str, &str)]) -> Self {
        let is_modelled = Setting::find(library, side, pairs[0].0).is_ok_and(|it| it.is_modelled());
        let creates_client = is_modelled && matches!(side, Side::Producer | Side::Consumer);
        let needs_group = side == Side::Consumer && pairs[0].0 != "group.id";
        let pairs = pairs.iter().copied().chain(needs_group.then_some(("group.id", "billing")));
        let pairs = pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        Question { side, pairs, creates_client }
    }

    fn line(&self) -> String {
        let depth = if self.creates_client { "client" } else { "value" };
        let pairs = self.pairs.iter().map(|(name, value)| format!("\t{name}\t{value}"));
        format!("{depth}\t{}{}\n", self.side, pairs.collect::<String>())
    }

    /// Returns what Retrial makes of the settings if the first has this value, or its default.
    fn meaning(&self, library: ClientLibrary, value: Option<&str>) -> Result<String, ConfigError> {
        let name = self.pairs[0].0.as_str();
        let others = self.pairs[1..].iter().map(|(name, value)| (name.as_str(), value.as_str()));
        let pairs = others.chain(value.map(|value| (name, value)));
        let first = |mut errors: Vec<ConfigError>| errors.remove(0);
        let settings = Settings::of_library(self.side, library).with(pairs).map_err(first)?;
        if self.creates_client {
            let view = match self.side {
                Side::Producer => {
                    ProducerConfig::from_settings(&settings).map(|it| format!("{it:?}"))
                }
                _ => ConsumerConfig::from_settings(&settings).map(|it| format!("{it:?}")),
            };
            return view.map_err(first);
        }
        let setting = Setting::find(library, self.side, name)?;
        let text = match value {
            Some(value) => setting.read(value)?,
            None => setting.row().map_or("", |row| settings.text(row.name)).to_owned(),
        };
        let is_double = setting.row().is_some_and(|row| matches!(row.kind, Kind::Double { .. }));
        Ok(text.parse::<f64>().ok().filter(|_| is_double).map_or(text, |it| it.to_string()))
    }
}

fn originals(command: &mut Command) -> Vec<Original> {
    let printed = program::run(command).unwrap();
    let all = printed.lines().map(|line| {
        let fields: Vec<String> = line.split('\t').map(str::to_owned).collect();
        let [side, name, default, samples @ ..] = &fields[..] else { panic!("{line}") };
        let side = SIDES.into_iter().find(|it| it.to_string() == *side).unwrap();
        Original { side, name: name.clone(), default: default.clone(), samples: samples.to_vec() }
    });
    all.collect()
}

/// Returns the values to try: those that either table mentions, and their neighbours.
fn values(original: &Original, row: Option<&Row>) -> BTreeSet<String> {
    let mut samples = original.samples.clone();
    samples.push(original.default.clone());
    match row.map(|row| row.kind) {
        // The value would be loaded as code.
        Some(Kind::Class) => return BTreeSet::new(),
        _ if original.name == "plugin.library.paths" => return BTreeSet::new(),
        // The plan sets these, and `config` cannot.
        _ if ["client.id", "group.id"].contains(&original.name.as_str()) => return BTreeSet::new(),
        Some(Kind::Int { min, max } | Kind::Long { min, max }) => {
            samples.extend([min, max].map(|end| end.to_string()));
        }
        Some(Kind::OneOf(words) | Kind::List(words)) => {
            samples.extend(words.iter().map(|word| (*word).to_owned()));
        }
        _ => {}
    }
    let near = samples.iter().flat_map(|it| match it.parse::<i128>() {
        Ok(number) => [number - 1, number, number + 1].map(|it| it.to_string()).to_vec(),
        Err(_) => vec![
            it.clone(),
            it.to_uppercase(),
            it.to_lowercase(),
            format!(" {it}"),
            format!("{it} "),
        ],
    });
    near.chain(VALUES.iter().map(|value| (*value).to_owned())).collect()
}

fn questions(library: ClientLibrary, originals: &[Original]) -> Vec<Question> {
    let mut all = Vec::new();
    for original @ Original { side, name, .. } in originals {
        let row = Setting::find(library, *side, name).ok().and_then(|it| it.row());
        let values = values(original, row);
        all.extend(values.iter().map(|value| Question::new(library, *side, &[(name, value)])));
    }
    for case in CASES {
        let pairs: Vec<_> = case.split(' ').map(|pair| pair.split_once('=').unwrap()).collect();
        for side in [Side::Producer, Side::Consumer] {
            let has = |name| originals.iter().any(|it| it.side == side && it.name == name);
            if pairs.iter().all(|(name, _)| has(*name)) {
                all.push(Question::new(library, side, &pairs));
            }
        }
    }
    all
}

/// True if Retrial takes the value on purpose, although the original rejects it.
fn is_departure(library: ClientLibrary, question: &Question, reason: &str) -> bool {
    let (name, value) = &question.pairs[0];
    let row = Setting::find(library, question.side, name).unwrap().row();
    let is_free_text = |row: &Row| matches!(row.kind, Kind::Text | Kind::Password | Kind::List([]));
    match (library, name.strip_prefix("topic.").unwrap_or(name)) {
        // Every library takes Kafka's `none`, and both the short names and the class names of assignors.
        (ClientLibrary::Librdkafka, "auto.offset.reset") => value == "none",
        (ClientLibrary::Librdkafka, "partition.assignment.strategy") => value.contains("Assignor"),
        (ClientLibrary::Java, "partition.assignment.strategy") => !value.contains('.'),
        // Trials have small segments.
        (
            ClientLibrary::Java,
            "segment.bytes" | "log.segment.bytes" | "metadata.log.segment.bytes",
        ) => reason.contains("must be at least"),
        // `ShareConfig::check_group` and `retrial serve` check these, and Retrial never reads those without an effect.
        (ClientLibrary::Java, _) => {
            name == "share.auto.offset.reset"
                || row.is_some_and(|row| row.support != Support::Modelled && is_free_text(row))
        }
        // These have no effect here, and their strings are not parsed.
        (_, "blacklist" | "broker.version.fallback" | "sasl.mechanism" | "sasl.mechanisms") => true,
        // What a build supports is not a part of the table.
        _ => reason.contains("not supported in this build") || name == "builtin.features",
    }
}

/// Returns the differences in names and defaults.
fn compare_tables(library: ClientLibrary, originals: &[Original]) -> Vec<String> {
    let mut wrong = Vec::new();
    for Original { side, name, default, .. } in originals {
        let Ok(setting) = Setting::find(library, *side, name) else {
            wrong.push(format!("{side} {name}: Retrial does not know it"));
            continue;
        };
        // Retrial has no default for a property of librdkafka without an effect, and the plan names its clients.
        if library == ClientLibrary::Librdkafka && (!setting.is_modelled() || name == "client.id") {
            continue;
        }
        let question = Question::new(library, *side, &[(name, default)]);
        let agrees = match default.as_str() {
            "" => setting.row().is_some_and(|row| row.default.is_empty()),
            _ => question
                .meaning(library, None)
                .is_ok_and(|ours| Ok(ours) == question.meaning(library, Some(default))),
        };
        if !agrees {
            wrong.push(format!("{side} {name}: its default is `{default}`"));
        }
    }
    wrong
}

/// Asks the original about all values, and returns the differences.
fn compare_values(
    library: ClientLibrary,
    originals: &[Original],
    command: impl FnOnce(&Path) -> Command,
) -> Vec<String> {
    let questions = questions(library, originals);
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, questions.iter().map(Question::line).collect::<String>()).unwrap();
    let answers = program::run(&mut command(file.path())).unwrap();
    assert_eq!(answers.lines().count(), questions.len());
    let (mut wrong, mut rejected, mut not_modelled) = (Vec::new(), 0, 0);
    for (question, answer) in questions.iter().zip(answers.lines()) {
        let ours = question.meaning(library, Some(&question.pairs[0].1));
        let (verdict, text) = answer.split_once('\t').unwrap();
        rejected += usize::from(verdict == "rejected");
        let agrees = match (verdict, &ours) {
            (_, Err(ConfigError::NotModelled { .. })) => {
                not_modelled += usize::from(verdict == "accepted");
                true
            }
            ("accepted", Ok(_)) => {
                !is_compared(library, question) || ours == question.meaning(library, Some(text))
            }
            ("accepted", Err(_)) => false,
            (_, Ok(_)) => is_departure(library, question, text),
            (_, Err(_)) => true,
        };
        if !agrees {
            wrong.push(format!(
                "{} {:?}: {answer}, but here {:?}",
                question.side,
                question.pairs,
                ours.map(drop)
            ));
        }
    }
    let clients = questions.iter().filter(|it| it.creates_client).count();
    println!(
        "{}: {} settings, {} values ({clients} with a client), {rejected} rejected, {not_modelled} accepted but not simulated",
        library.name(),
        originals.len(),
        questions.len(),
    );
    wrong
}

/// True if the meaning of a value is compared. librdkafka prints flags and patterns in a form of its own.
fn is_compared(library: ClientLibrary, question: &Question) -> bool {
    library == ClientLibrary::Java || question.creates_client
}

#[test]
#[ignore = "needs Java and Maven"]
fn settings_are_read_as_apache_kafka_reads_them() {
    let compiled = environment::java_settings();
    let originals = originals(&mut program::java(&compiled, "Settings"));
    let mut wrong = compare_tables(ClientLibrary::Java, &originals);
    let own = SIDES.into_iter().flat_map(rows).filter(|row| {
        !matches!(row.rule, Rule::Only(_))
            && !originals.iter().any(|it| it.side == row.side && it.name == row.name)
    });
    assert_eq!(own.map(|row| row.name).collect::<BTreeSet<_>>(), NOT_IN_KAFKAS_TABLE.into());
    wrong.extend(compare_values(ClientLibrary::Java, &originals, |file| {
        let mut command = program::java(&compiled, "Settings");
        command.arg(file);
        command
    }));
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
#[ignore = "needs Python"]
fn settings_are_read_as_librdkafka_reads_them() {
    const LIBRARY: ClientLibrary = ClientLibrary::Librdkafka;
    let (python, script) =
        (environment::python(), environment::sources().join("settings/librdkafka.py"));
    let originals = originals(&mut program::python(&python, &script));
    let mut wrong = compare_tables(LIBRARY, &originals);
    let own = [Side::Producer, Side::Consumer].into_iter().flat_map(|side| {
        let originals = &originals;
        Setting::names(LIBRARY, side).filter(move |name| {
            Setting::find(ClientLibrary::Java, side, name).is_err()
                && !originals.iter().any(|it| it.side == side && it.name == *name)
        })
    });
    assert_eq!(own.collect::<BTreeSet<_>>(), HIDDEN.into());
    wrong.extend(compare_values(LIBRARY, &originals, |file| {
        let mut command = program::python(&python, &script);
        command.arg(file);
        command
    }));
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}
