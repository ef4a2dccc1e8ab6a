//! Validates broker settings from `--set` and `--properties`, and reports all errors at once.

use std::collections::BTreeSet;

use retrial_config::{
    BrokerConfig, ConfigError, MIN_SEGMENT_BYTES, Settings, Side, Support, find, rows,
};
use retrial_scenario::nearest;

use super::properties::Property;

/// The replication factors of internal topics. With fewer than three brokers, Kafka's default of 3 would make offset
/// commits and transactions impossible. The `server.properties` that Kafka ships also sets 1.
const INTERNAL_TOPIC_REPLICAS: [&str; 3] = [
    "offsets.topic.replication.factor",
    "transaction.state.log.replication.factor",
    "share.coordinator.state.topic.replication.factor",
];

/// The default of `queued.max.request.bytes`, which is unlimited in Kafka.
const REQUEST_MEMORY: i64 = 512 << 20;

/// Settings that cannot be set, each with a hint at the flag or tool to use instead.
const FLAGS: &[(&str, &str)] = &[
    ("advertised.listeners", "use --advertise"),
    ("broker.id", "brokers are numbered from 1; use --brokers to set their number"),
    ("listeners", "use --listen"),
    ("follower.replication.throttled.rate", RUNNING),
    ("leader.replication.throttled.rate", RUNNING),
    ("log.dir", "use --data"),
    ("log.dirs", "use --data"),
    ("metadata.log.dir", "use --data"),
    ("node.id", "brokers are numbered from 1; use --brokers to set their number"),
    ("replica.alter.log.dirs.io.max.bytes.per.second", RUNNING),
];
const RUNNING: &str = "it is a dynamic setting: use kafka-configs on the running cluster";

/// The prefix of per-listener settings.
pub(super) const LISTENER: &str = "listener.name.";
/// The setting that lists the users of SASL/PLAIN. It is prefixed with the mechanism.
const JAAS: &str = "sasl.jaas.config";

/// An invalid setting: the problem, and a hint on how to fix it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct SettingError {
    pub message: String,
    pub help: Option<String>,
}

impl SettingError {
    pub(crate) fn new(message: impl Into<String>, help: Option<String>) -> Self {
        SettingError { message: message.into(), help }
    }

    /// Adds the file and the line.
    pub(crate) fn at(self, place: &str) -> Self {
        SettingError { message: format!("{place}: {}", self.message), ..self }
    }
}

/// Settings as the user gave them.
#[derive(Default)]
pub(super) struct Given {
    /// Those of `--set`.
    pub arguments: Vec<(String, String)>,
    /// Those of `--properties`, with other names.
    pub file: Vec<Property>,
    pub errors: Vec<SettingError>,
}

impl Given {
    /// Reads `name=value` pairs.
    pub(crate) fn from_arguments(arguments: &[String]) -> Self {
        let mut given = Given::default();
        for pair in arguments {
            let Some((name, value)) = pair.split_once('=') else {
                let help = Some("write --set name=value".into());
                given.errors.push(SettingError::new(format!("`{pair}` sets nothing"), help));
                continue;
            };
            let name = name.trim().to_owned();
            if given.arguments.iter().any(|(known, _)| *known == name) {
                given.errors.push(SettingError::new(format!("`{name}` is set twice"), None));
            } else {
                given.arguments.push((name, value.trim().to_owned()));
            }
        }
        given
    }

    /// Adds the settings of a file, in which the last value of a name wins. The command line takes precedence.
    pub(crate) fn add_file(&mut self, properties: Vec<Property>) {
        let mut names: BTreeSet<_> = self.arguments.iter().map(|(name, _)| name.clone()).collect();
        let new = properties.into_iter().rev().filter(|it| names.insert(it.name.clone()));
        // Java keeps the blanks at the end of a line, and Kafka's `ConfigDef` removes them.
        self.file =
            new.map(|it| Property { value: it.value.trim_ascii().to_owned(), ..it }).collect();
        self.file.reverse();
    }
}

/// Returns the configuration for this listener name and number of brokers.
pub(super) fn broker_config(
    given: Given,
    listener: &str,
    brokers: u16,
) -> Result<BrokerConfig, Vec<SettingError>> {
    let mut settings = Settings::new(Side::Broker);
    let Given { arguments, file, errors: mut all_errors } = given;
    let located = |name: &str, error: SettingError| match file.iter().find(|it| it.name == name) {
        Some(property) => error.at(&property.place),
        None => error,
    };
    let pairs = arguments.iter().map(|(name, value)| (name, value));
    let pairs = pairs.chain(file.iter().map(|it| (&it.name, &it.value)));
    // Per-listener settings are applied last, because they take precedence.
    let (own, general): (Vec<_>, Vec<_>) = pairs.partition(|(name, _)| name.starts_with(LISTENER));
    for (name, value) in general {
        all_errors.extend(apply(&mut settings, name, value).map_err(|it| located(name, it)).err());
    }
    for (name, value) in own {
        let taken = of_listener(name, listener).and_then(|name| match name {
            Some(name) => apply(&mut settings, name, value),
            None => Ok(()),
        });
        all_errors.extend(taken.map_err(|it| located(name, it)).err());
    }
    for (name, value) in own_defaults(&settings, brokers) {
        let set = settings.set(name, &value.to_string());
        all_errors.extend(set.err().map(|error| SettingError::new(error.to_string(), None)));
    }
    for name in INTERNAL_TOPIC_REPLICAS.into_iter().chain(["default.replication.factor"]) {
        let replicas = settings.int(name);
        if replicas > i64::from(brokers) {
            let message = format!("`{name}` cannot be {replicas} with --brokers {brokers}");
            let help = format!("start more brokers, or set it to at most {brokers}");
            all_errors.push(located(name, SettingError::new(message, Some(help))));
        }
    }
    let segment = settings.int("log.segment.bytes");
    if segment < MIN_SEGMENT_BYTES {
        let message = format!(
            "`log.segment.bytes` cannot be {segment}: Kafka 4 requires at least {MIN_SEGMENT_BYTES}"
        );
        let help = "for smaller segments, create topics with internal.segment.bytes";
        all_errors
            .push(located("log.segment.bytes", SettingError::new(message, Some(help.into()))));
    }
    let config = BrokerConfig::from_settings(&settings);
    let errors = config.as_ref().err().into_iter().flatten();
    all_errors.extend(errors.map(|error| SettingError::new(error.to_string(), None)));
    config.ok().filter(|_| all_errors.is_empty()).ok_or(all_errors)
}

/// Returns the defaults that differ from Kafka's, for the settings that the user has not set.
fn own_defaults(settings: &Settings, brokers: u16) -> Vec<(&'static str, i64)> {
    let replicas = INTERNAL_TOPIC_REPLICAS.into_iter().map(|name| (name, 1));
    let replicas = replicas.filter(|(name, _)| settings.int(name) > i64::from(brokers));
    let memory = REQUEST_MEMORY.max(settings.int("socket.request.max.bytes"));
    let defaults = replicas.chain([("queued.max.request.bytes", memory)]);
    defaults.filter(|(name, _)| !settings.is_set(name)).collect()
}

/// Strips the prefix `listener.name.LISTENER.`. Returns `None` for a setting that is accepted but ignored.
fn of_listener<'a>(name: &'a str, listener: &str) -> Result<Option<&'a str>, SettingError> {
    let prefix = format!("{LISTENER}{}.", listener.to_lowercase());
    let Some(setting) = name.strip_prefix(&prefix) else {
        let message = format!("`{name}`: the only listener is {listener}");
        let help = "--listen names it, as in SASL_SSL://127.0.0.1:9092";
        return Err(SettingError::new(message, Some(help.into())));
    };
    match setting.strip_suffix(JAAS) {
        Some("plain.") => Ok(Some(JAAS)),
        _ => Ok((!is_scram_login(setting)).then_some(setting)),
    }
}

/// True for the JAAS setting of a SCRAM mechanism. SCRAM credentials are in the metadata log, and Kafka uses these options only
/// for connections between brokers.
pub(super) fn is_scram_login(setting: &str) -> bool {
    matches!(setting.strip_suffix(JAAS), Some("scram-sha-256." | "scram-sha-512."))
}

/// Returns what to use instead of a setting that cannot be set.
pub(super) fn instead(name: &str) -> Option<&'static str> {
    FLAGS.iter().find(|(known, _)| *known == name).map(|(_, hint)| *hint)
}

fn apply(settings: &mut Settings, name: &str, value: &str) -> Result<(), SettingError> {
    if let Some(hint) = instead(name) {
        return Err(SettingError::new(format!("`{name}` cannot be set here"), Some(hint.into())));
    }
    if find(Side::Broker, name).is_some_and(|row| row.support == Support::NotModelled) {
        let message = format!("`{name}` is a Kafka setting that has no effect here");
        return Err(SettingError::new(message, Some("remove it".into())));
    }
    settings.set(name, value).map_err(|error| {
        let help = match &error {
            ConfigError::Unknown { name, .. } => unknown(name),
            _ => None,
        };
        SettingError::new(error.to_string(), help)
    })
}

/// Returns a hint for a name that is not a broker setting.
pub(super) fn unknown(name: &str) -> Option<String> {
    let near = nearest(name, rows(Side::Broker).iter().map(|row| row.name))
        .map(|near| format!("did you mean `{near}`?"));
    let elsewhere = [Side::Topic, Side::Producer, Side::Consumer]
        .into_iter()
        .find(|side| find(*side, name).is_some())
        .map(|side| format!("`{name}` is a {side} setting"));
    match (elsewhere, near) {
        (Some(elsewhere), Some(near)) => Some(format!("{elsewhere}; {near}")),
        (elsewhere, near) => elsewhere.or(near),
    }
}

#[cfg(test)]
mod tests {
    use super::{Given, broker_config};

    fn errors(pairs: &[&str]) -> String {
        let pairs: Vec<_> = pairs.iter().map(|pair| (*pair).to_owned()).collect();
        let given = Given::from_arguments(&pairs);
        let errors = broker_config(given, "SASL_SSL", 1).unwrap_err();
        let lines = errors
            .iter()
            .map(|error| format!("{} / {}", error.message, error.help.as_deref().unwrap_or("-")));
        lines.collect::<Vec<_>>().join("\n")
    }

    #[test]
    fn the_offsets_topic_has_one_replica_where_there_are_too_few_brokers_for_kafkas_default() {
        let factor = |set: &[String], brokers| {
            let given = Given::from_arguments(set);
            broker_config(given, "PLAINTEXT", brokers).unwrap().offsets_topic_replication_factor
        };
        assert_eq!([1, 2, 3, 5].map(|brokers| factor(&[], brokers)), [1, 1, 3, 3]);
        let set = ["offsets.topic.replication.factor=2".to_owned()];
        assert_eq!(factor(&set, 3), 2);
    }

    /// Regression test: with a blank after `required`, clients needed no certificate.
    #[test]
    fn blanks_after_a_value_of_a_file_are_removed() {
        let mut given = Given::default();
        let [name, value, place] = ["ssl.client.auth", "required ", "f:1"].map(str::to_owned);
        given.add_file(vec![super::Property { name, value, place }]);
        let config = broker_config(given, "SSL", 1).unwrap();
        assert_eq!(config.settings.text("ssl.client.auth"), "required");
    }

    #[test]
    fn every_wrong_setting_is_reported_with_a_hint() {
        insta::assert_snapshot!(errors(&[
            "num.partition=3",
            "num.partitions=many",
            "offsets.topic.num.partitions=0",
            "auto.create.topics.enable",
            "flush.messages=1",
            "ssl.provider=SunJSSE",
            "listener.name.other.ssl.client.auth=none",
            "listener.name.sasl_ssl.ssl.client.auth=maybe",
            "listeners=PLAINTEXT://:9092",
            "num.io.threads=8",
            "default.replication.factor=3",
            "message.max.bytes=1",
            "message.max.bytes=2",
        ]), @r"
        `auto.create.topics.enable` sets nothing / write --set name=value
        `message.max.bytes` is set twice / -
        Kafka has no broker setting `num.partition` / did you mean `num.partitions`?
        `num.partitions` cannot be `many`: expected a whole number / -
        `offsets.topic.num.partitions` cannot be `0`: expected a number from 1 to 2147483647 / -
        Kafka has no broker setting `flush.messages` / `flush.messages` is a topic setting
        `ssl.provider` is a Kafka setting that has no effect here / remove it
        `listeners` cannot be set here / use --listen
        `num.io.threads` is a Kafka setting that has no effect here / remove it
        `listener.name.other.ssl.client.auth`: the only listener is SASL_SSL / --listen names it, as in SASL_SSL://127.0.0.1:9092
        `ssl.client.auth` cannot be `maybe`: expected one of required, requested, none / -
        `default.replication.factor` cannot be 3 with --brokers 1 / start more brokers, or set it to at most 1
        ");
    }
}
