//! Validation of dynamic broker configuration changes (KIP-226, `DynamicBrokerConfig`).

use retrial_types::SortedMap;

use super::{
    error::ConfigError,
    listener::{LISTENERS, PROTOCOLS, listeners, protocol_of, strip_listener_prefix},
    settings::Settings,
    side::Side,
    synonyms::{BrokerLayers, is_inherited},
    table::find,
    views::{BrokerConfig, MIN_SEGMENT_BYTES},
};

/// Cluster-wide dynamic settings, apart from the topic defaults. Some have no effect here.
const CLUSTER_WIDE: [&str; 42] = [
    "background.threads",
    "config.providers",
    "errors.deadletterqueue.auto.create.topics.enable",
    "errors.deadletterqueue.topic.name.prefix",
    "follower.fetch.last.tiered.offset.enable",
    "follower.replication.throttled.rate",
    "group.consumer.assignment.interval.ms",
    "group.consumer.assignor.offload.enable",
    "group.coordinator.cached.buffer.max.bytes",
    "group.share.assignment.interval.ms",
    "group.share.assignor.offload.enable",
    "group.streams.assignment.interval.ms",
    "group.streams.assignor.offload.enable",
    "leader.replication.throttled.rate",
    "log.cleaner.backoff.ms",
    "log.cleaner.dedupe.buffer.size",
    "log.cleaner.io.buffer.load.factor",
    "log.cleaner.io.buffer.size",
    "log.cleaner.io.max.bytes.per.second",
    "log.cleaner.threads",
    "max.connection.creation.rate",
    "max.connections",
    "max.connections.per.ip",
    "max.connections.per.ip.overrides",
    "metric.reporters",
    "num.io.threads",
    "num.network.threads",
    "num.recovery.threads.per.data.dir",
    "num.replica.fetchers",
    "producer.id.expiration.ms",
    "remote.fetch.max.wait.ms",
    "remote.list.offsets.request.timeout.ms",
    "remote.log.index.file.cache.total.size.bytes",
    "remote.log.manager.copier.thread.pool.size",
    "remote.log.manager.copy.max.bytes.per.second",
    "remote.log.manager.expiration.thread.pool.size",
    "remote.log.manager.fetch.max.bytes.per.second",
    "remote.log.manager.follower.thread.pool.size",
    "remote.log.reader.threads",
    "replica.alter.log.dirs.io.max.bytes.per.second",
    "share.coordinator.cached.buffer.max.bytes",
    "transaction.partition.verification.enable",
];

/// A listener's key store and trust store. They can be updated per broker, with the listener prefix
/// (`DYNAMIC_SECURITY_CONFIGS`).
const CERTIFICATES: [&str; 10] = [
    "ssl.key.password",
    "ssl.keystore.certificate.chain",
    "ssl.keystore.key",
    "ssl.keystore.location",
    "ssl.keystore.password",
    "ssl.keystore.type",
    "ssl.truststore.certificates",
    "ssl.truststore.location",
    "ssl.truststore.password",
    "ssl.truststore.type",
];

/// Other per-broker settings, which Kafka accepts for a new listener but rejects for an existing one
/// (`PER_BROKER_CONFIGS`).
const NEW_LISTENERS_ONLY: [&str; 24] = [
    "principal.builder.class",
    "sasl.enabled.mechanisms",
    "sasl.jaas.config",
    "sasl.kerberos.kinit.cmd",
    "sasl.kerberos.min.time.before.relogin",
    "sasl.kerberos.principal.to.local.rules",
    "sasl.kerberos.service.name",
    "sasl.kerberos.ticket.renew.jitter",
    "sasl.kerberos.ticket.renew.window.factor",
    "sasl.login.refresh.buffer.seconds",
    "sasl.login.refresh.min.period.seconds",
    "sasl.login.refresh.window.factor",
    "sasl.login.refresh.window.jitter",
    "sasl.mechanism.inter.broker.protocol",
    "ssl.cipher.suites",
    "ssl.client.auth",
    "ssl.enabled.protocols",
    "ssl.endpoint.identification.algorithm",
    "ssl.engine.factory.class",
    "ssl.keymanager.algorithm",
    "ssl.protocol",
    "ssl.provider",
    "ssl.secure.random.implementation",
    "ssl.trustmanager.algorithm",
];

/// Thread pool sizes, which one update may at most double or halve. Departure: there are no such pools here, so the
/// values have no effect.
const THREADS: [&str; 5] = [
    "background.threads",
    "num.io.threads",
    "num.network.threads",
    "num.recovery.threads.per.data.dir",
    "num.replica.fetchers",
];
const CLEANER_THREADS: &str = "log.cleaner.threads";

/// True if the broker setting can be updated at run time.
pub fn is_dynamic(name: &str) -> bool {
    is_inherited(name) || CLUSTER_WIDE.contains(&name) || is_per_broker(name)
}

fn is_per_broker(name: &str) -> bool {
    CERTIFICATES.contains(&name)
        || NEW_LISTENERS_ONLY.contains(&name)
        || name == LISTENERS
        || name == PROTOCOLS
}

/// True if the setting is part of a listener's key store or trust store.
pub fn changes_certificates(name: &str) -> bool {
    strip_listener_prefix(name).is_some_and(|setting| CERTIFICATES.contains(&setting))
}

/// Returns an error that names the settings, if there are any (`DynamicBrokerConfig.checkInvalidProps`).
fn check_none<'a>(problem: &str, names: impl Iterator<Item = &'a String>) -> Result<(), String> {
    let names: Vec<_> = names.map(String::as_str).collect();
    if names.is_empty() { Ok(()) } else { Err(format!("{problem}: [{}]", names.join(", "))) }
}

/// Formats Kafka's error message for a dynamic update that a broker component rejects.
pub fn rejected_change(problem: &str) -> String {
    format!(
        "Invalid value org.apache.kafka.common.config.ConfigException: {problem} for configuration Invalid dynamic \
         configuration"
    )
}

/// Validates the complete new set of dynamic settings of one broker or, with `is_cluster_default`, of the cluster default.
/// `layers` holds the settings before the change. Unknown names are accepted, because plug-ins may use them.
///
/// # Errors
/// The message that Kafka returns for the same change.
pub fn check_changes(
    layers: BrokerLayers<'_>,
    is_cluster_default: bool,
    changes: &SortedMap<String, String>,
) -> Result<(), String> {
    check_none(
        "Cannot update these configs dynamically",
        changes.keys().filter(|name| find(Side::Broker, name).is_some() && !is_dynamic(name)),
    )?;
    check_none(
        "These security configs can be dynamically updated only per-listener using the listener prefix",
        changes.keys().filter(|name| CERTIFICATES.contains(&name.as_str())),
    )?;
    for (name, value) in changes {
        let setting = strip_listener_prefix(name).unwrap_or(name);
        if let Some(message) =
            find(Side::Broker, setting).and_then(|row| row.validation_error(value))
        {
            return Err(message);
        }
    }
    if is_cluster_default {
        check_none(
            "Cannot update these configs at default cluster level, broker id must be specified",
            changes
                .keys()
                .filter(|name| is_per_broker(strip_listener_prefix(name).unwrap_or(name))),
        )?;
    }
    if changes.keys().any(|name| NEW_LISTENERS_ONLY.contains(&name.as_str())) {
        let listener = layers.listener;
        return Err(rejected_change(&format!(
            "Configs cannot be updated dynamically for existing listener ListenerName({listener}), restart broker or \
             create a new listener for update"
        )));
    }
    let before = layers.effective();
    let after = if is_cluster_default {
        BrokerLayers { cluster_default: Some(changes), ..layers }
    } else {
        BrokerLayers { per_broker: Some(changes), ..layers }
    };
    let after = after.effective();
    let segment = after.int("log.segment.bytes");
    if segment < MIN_SEGMENT_BYTES && changes.contains_key("log.segment.bytes") {
        let reason = format!("Value must be at least {MIN_SEGMENT_BYTES}");
        return Err(format!(
            "Invalid value {segment} for configuration log.segment.bytes: {reason}"
        ));
    }
    BrokerConfig::from_settings(&after).map_err(|errors| match errors.first() {
        Some(ConfigError::Conflict { reason, .. }) => format!("requirement failed: {reason}"),
        Some(error) => error.to_string(),
        None => String::new(),
    })?;
    if changes.contains_key(LISTENERS) || changes.contains_key(PROTOCOLS) {
        check_listeners(layers.listener, &before, &after)?;
    }
    let problem = THREADS
        .into_iter()
        .find_map(|name| thread_count_error(name, before.int(name), after.int(name)))
        .or_else(|| cleaner_thread_count_error(&before, &after))
        .or_else(|| {
            let mut limits = ["max.connections", "max.connection.creation.rate"].into_iter();
            let none = limits.find(|name| after.int(name) == 0)?;
            Some(format!("Invalid {none} 0"))
        });
    match problem {
        Some(problem) => Err(rejected_change(&problem)),
        None => Ok(()),
    }
}

/// Checks that the client listener is kept, with the same security protocol. Departure: all other listeners must use
/// that protocol too.
fn check_listeners(own: &str, before: &Settings, after: &Settings) -> Result<(), String> {
    let protocol = protocol_of(own, after);
    if protocol.is_none() {
        return Err(format!("No security protocol defined for listener {own}"));
    }
    if protocol != protocol_of(own, before) {
        return Err(rejected_change(&format!(
            "Security protocol cannot be updated for existing listener ListenerName({own})"
        )));
    }
    // The initial address comes from a flag of `serve`, so `listeners` is only ever set dynamically.
    if !after.is_set(LISTENERS) {
        return Ok(());
    }
    let all = listeners(after)?;
    if !all.iter().any(|listener| listener.name == own) {
        let names: Vec<_> = all.iter().map(|listener| listener.name.as_str()).collect();
        return Err(format!(
            "requirement failed: inter.broker.listener.name must be a listener name defined in advertised.listeners. The \
             valid options based on currently configured listeners are {}",
            names.join(",")
        ));
    }
    match all.iter().find(|listener| protocol_of(&listener.name, after) != protocol) {
        None => Ok(()),
        Some(other) => Err(rejected_change(&format!(
            "Listener {} must have the security protocol of listener {own}",
            other.name
        ))),
    }
}

/// Why a change of a thread count is invalid.
enum InvalidResize {
    None,
    LessThanHalf,
    MoreThanDouble,
}

fn invalid_resize(before: i64, after: i64) -> Option<InvalidResize> {
    match after {
        _ if after == before => None,
        ..=0 => Some(InvalidResize::None),
        _ if after < before / 2 => Some(InvalidResize::LessThanHalf),
        _ if after > before * 2 => Some(InvalidResize::MoreThanDouble),
        _ => None,
    }
}

fn thread_count_error(name: &str, before: i64, after: i64) -> Option<String> {
    let problem = match invalid_resize(before, after)? {
        InvalidResize::None => "value should be at least 1".to_owned(),
        InvalidResize::LessThanHalf => {
            format!("value should be at least half the current value {before}")
        }
        InvalidResize::MoreThanDouble => {
            format!("value should not be greater than double the current value {before}")
        }
    };
    Some(format!("Dynamic thread count update validation failed for {name}={after}, {problem}"))
}

fn cleaner_thread_count_error(before: &Settings, after: &Settings) -> Option<String> {
    let before = before.int(CLEANER_THREADS);
    let after = after.int(CLEANER_THREADS);
    let problem = match invalid_resize(before, after)? {
        InvalidResize::None => "should be at least 1".to_owned(),
        InvalidResize::LessThanHalf => {
            format!("cannot be reduced to less than half the current value {before}")
        }
        InvalidResize::MoreThanDouble => {
            format!("cannot be increased to more than double the current value {before}")
        }
    };
    Some(format!("Log cleaner threads {problem}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dynamic_settings_are_in_the_table() {
        for names in [&CLUSTER_WIDE[..], &CERTIFICATES, &NEW_LISTENERS_ONLY] {
            assert!(names.is_sorted());
            assert!(names.iter().all(|name| find(Side::Broker, name).is_some()));
        }
    }

    #[test]
    fn changes_are_rejected_with_kafkas_messages() {
        let file = Settings::new(Side::Broker);
        let layers =
            BrokerLayers { file: &file, listener: "SSL", cluster_default: None, per_broker: None };
        let check = |name: &str, value: &str| {
            check_changes(layers, false, &[(name.to_owned(), value.to_owned())].into())
        };
        assert_eq!(check("log.retention.ms", "5"), Ok(()));
        assert_eq!(check("num.io.threads", "9"), Ok(()));
        assert_eq!(check("my.plugin.setting", "5"), Ok(()));
        assert_eq!(check("listeners", "SSL://:9092"), Ok(()));
        assert_eq!(check("listener.name.ssl.ssl.keystore.location", "/new.pem"), Ok(()));
        assert_eq!(check("listener.name.other.max.connections", "50"), Ok(()));
        let dynamic = |reason: &str| {
            format!(
                "Invalid value org.apache.kafka.common.config.ConfigException: {reason} for configuration Invalid \
                 dynamic configuration"
            )
        };
        for (name, value, problem) in [
            ("num.partitions", "3", "Cannot update these configs dynamically: [num.partitions]".to_owned()),
            (
                "log.retention.ms",
                "abc",
                "Invalid value abc for configuration log.retention.ms: Not a number of type LONG".to_owned(),
            ),
            (
                "log.cleaner.dedupe.buffer.size",
                "1000",
                "requirement failed: log.cleaner.dedupe.buffer.size must be at least 1MB per cleaner thread."
                    .to_owned(),
            ),
            (
                "num.io.threads",
                "99",
                dynamic(
                    "Dynamic thread count update validation failed for num.io.threads=99, value should not be \
                     greater than double the current value 8",
                ),
            ),
            (
                "log.cleaner.threads",
                "5",
                dynamic("Log cleaner threads cannot be increased to more than double the current value 1"),
            ),
            ("max.connections", "0", dynamic("Invalid max.connections 0")),
            (
                "listeners",
                "PLAINTEXT://:9093",
                "requirement failed: inter.broker.listener.name must be a listener name defined in \
                 advertised.listeners. The valid options based on currently configured listeners are PLAINTEXT"
                    .to_owned(),
            ),
            (
                "listeners",
                "SSL://:9092,PLAINTEXT://:9093",
                dynamic("Listener PLAINTEXT must have the security protocol of listener SSL"),
            ),
            (
                "listener.security.protocol.map",
                "SSL:PLAINTEXT",
                dynamic("Security protocol cannot be updated for existing listener ListenerName(SSL)"),
            ),
            (
                "ssl.keystore.location",
                "/new.pem",
                "These security configs can be dynamically updated only per-listener using the listener prefix: \
                 [ssl.keystore.location]"
                    .to_owned(),
            ),
            (
                "ssl.client.auth",
                "required",
                dynamic(
                    "Configs cannot be updated dynamically for existing listener ListenerName(SSL), restart broker or \
                     create a new listener for update",
                ),
            ),
        ] {
            assert_eq!(check(name, value), Err(problem));
        }
        let name = "listener.name.ssl.ssl.keystore.location";
        let for_all =
            check_changes(layers, true, &[(name.to_owned(), "/new.pem".to_owned())].into());
        let problem =
            "Cannot update these configs at default cluster level, broker id must be specified";
        assert_eq!(for_all, Err(format!("{problem}: [{name}]")));
    }
}
