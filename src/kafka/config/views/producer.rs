//! Settings that a producer reads.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::super::{
    error::{ConfigError, conflict},
    library::ClientLibrary,
    settings::Settings,
};

/// `acks`: which replicas must have a batch before the leader acknowledges it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub enum Acks {
    None,
    Leader,
    All,
}

impl Acks {
    /// Returns `0`, `1` or `all`, as in Kafka.
    pub fn name(self) -> &'static str {
        match self {
            Acks::None => "0",
            Acks::Leader => "1",
            Acks::All => "all",
        }
    }
}

/// How a key chooses its partition, by the names of librdkafka's `partitioner`. Those without `Random` hash a missing
/// key as an empty one.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub enum Partitioner {
    Random,
    Consistent,
    ConsistentRandom,
    Murmur2,
    /// Also the partitioner of Java, kafka-python and kafkajs.
    Murmur2Random,
    Fnv1a,
    Fnv1aRandom,
}

impl Partitioner {
    fn of(settings: &Settings) -> Self {
        match settings.text("partitioner") {
            _ if settings.library() != ClientLibrary::Librdkafka => Partitioner::Murmur2Random,
            "random" => Partitioner::Random,
            "consistent" => Partitioner::Consistent,
            "murmur2" => Partitioner::Murmur2,
            "murmur2_random" => Partitioner::Murmur2Random,
            "fnv1a" => Partitioner::Fnv1a,
            "fnv1a_random" => Partitioner::Fnv1aRandom,
            _ => Partitioner::ConsistentRandom,
        }
    }
}

/// The producer's historical bug switches, written as `in-flight-limit = "per-connection"`. The defaults are the
/// current behaviour.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case", deny_unknown_fields)]
#[allow(missing_docs)]
pub struct ProducerPolicy {
    pub in_flight_limit: InFlightLimit,
    pub renumbered_batches: RenumberedBatches,
    pub transaction_protocol: TransactionProtocol,
    pub offset_fencing: OffsetFencing,
}

/// The scope of `max.in.flight.requests.per.connection=1`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum InFlightLimit {
    /// The limit also applies per partition: the next batch waits until the previous one is acknowledged or has failed,
    /// even across a leader change.
    #[default]
    PerPartition,
    /// The limit applies only per connection, as before Kafka 0.10 (KAFKA-3197). After a leader change, a partition's
    /// next batch can overtake the one still in flight to the old leader.
    PerConnection,
}

/// Which batches get new sequence numbers when an idempotent producer bumps its epoch.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RenumberedBatches {
    /// Only those of the partition with the gap. The others keep theirs, so their leaders can still deduplicate them.
    #[default]
    AffectedPartition,
    /// Those of all partitions, as in librdkafka (confluentinc/librdkafka#4953).
    AllPartitions,
}

/// The protocol of a producer's transactions.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum TransactionProtocol {
    /// The cluster's feature `transaction.version` decides.
    #[default]
    ClusterVersion,
    /// Always version 1, as in all clients before Kafka 4.0 (KIP-890).
    V1,
}

/// How a group coordinator fences transactional offset commits from zombies.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum OffsetFencing {
    /// By member id and generation: the commit must come from a current member (KIP-447).
    #[default]
    ByGeneration,
    /// Only by the producer epoch of the `transactional.id`, as before Kafka 2.5.
    ByProducerEpoch,
}

/// `producer.properties`, as far as the producer models it.
#[derive(Clone, PartialEq, Debug)]
#[allow(missing_docs)]
pub struct ProducerConfig {
    pub acks: Acks,
    pub enable_idempotence: bool,
    pub retries: u32,
    pub max_in_flight: usize,
    pub batch_size: usize,
    pub linger: Duration,
    pub buffer_memory: usize,
    /// `queue.buffering.max.messages`: the number of buffered records at which librdkafka rejects further sends.
    pub max_buffered: Option<usize>,
    pub max_block: Duration,
    /// How long a send waits for metadata while no broker responds.
    pub max_block_without_broker: Duration,
    pub max_request_size: usize,
    pub common: super::CommonClientConfig,
    /// [`Duration::MAX`] if records never expire.
    pub delivery_timeout: Duration,
    pub partitioner: Partitioner,
    /// How long librdkafka keeps records without a key on one partition.
    pub sticky_linger: Duration,
    pub partitioner_ignore_keys: bool,
    pub compression: String,
    pub transactional_id: Option<String>,
    pub transaction_timeout: Duration,
    pub library: ClientLibrary,
    /// Historical bug switches, which only a trial sets. Not a Kafka setting.
    pub policy: ProducerPolicy,
}

const TRANSACTIONAL_ID: &str = "transactional.id";

impl ProducerConfig {
    /// Builds the view.
    ///
    /// # Errors
    /// For the settings that the client library's constructor rejects, as with Java's `ConfigException`.
    pub fn from_settings(settings: &Settings) -> Result<Self, Vec<ConfigError>> {
        let acks = match settings.text("acks") {
            "0" => Acks::None,
            "1" => Acks::Leader,
            _ => Acks::All,
        };
        let retries = retries(settings);
        let max_in_flight = max_in_flight(settings);
        let delivery_timeout = delivery_timeout(settings)?;
        Ok(ProducerConfig {
            acks,
            enable_idempotence: idempotence(settings, acks, retries, max_in_flight)?,
            retries,
            max_in_flight,
            batch_size: settings.usize("batch.size"),
            // librdkafka shortens its default, so that a batch is sent before it expires.
            linger: match linger(settings) {
                linger
                    if linger >= delivery_timeout
                        && settings.library() == ClientLibrary::Librdkafka =>
                {
                    delivery_timeout.saturating_sub(Duration::from_micros(100))
                }
                linger => linger,
            },
            buffer_memory: settings.usize("buffer.memory"),
            max_buffered: max_buffered(settings),
            max_block: settings.millis("max.block.ms"),
            max_block_without_broker: max_block_without_broker(settings, delivery_timeout),
            max_request_size: settings.usize("max.request.size"),
            common: super::CommonClientConfig::of(settings)?,
            delivery_timeout,
            partitioner: Partitioner::of(settings),
            sticky_linger: sticky_linger(settings),
            partitioner_ignore_keys: settings.boolean("partitioner.ignore.keys"),
            compression: settings.text("compression.type").into(),
            transactional_id: settings.optional_text(TRANSACTIONAL_ID),
            transaction_timeout: settings.millis("transaction.timeout.ms"),
            library: settings.library(),
            policy: ProducerPolicy::default(),
        })
    }
}

/// True if idempotence is enabled, directly or by `transactional.id`.
fn requests_idempotence(settings: &Settings) -> bool {
    settings.boolean("enable.idempotence") || !settings.text(TRANSACTIONAL_ID).is_empty()
}

/// Returns the limit. If the producer is idempotent, librdkafka lowers its default of a million to 5
/// (`rd_kafka_conf_finalize`). kafkajs then sends one request after the other (`acquireBrokerLock`).
fn max_in_flight(settings: &Settings) -> usize {
    const NAME: &str = "max.in.flight.requests.per.connection";
    match settings.library() {
        ClientLibrary::Kafkajs if requests_idempotence(settings) => 1,
        ClientLibrary::Librdkafka if requests_idempotence(settings) && !settings.is_set(NAME) => 5,
        _ => settings.usize(NAME),
    }
}

/// Returns the maximum number of retries. An idempotent kafkajs producer has no limit by default.
fn retries(settings: &Settings) -> u32 {
    const NAME: &str = "retries";
    match settings.library() {
        ClientLibrary::Kafkajs if requests_idempotence(settings) && !settings.is_set(NAME) => {
            i32::MAX as u32
        }
        _ => settings.int(NAME) as u32,
    }
}

fn max_buffered(settings: &Settings) -> Option<usize> {
    let messages = settings.usize("queue.buffering.max.messages");
    (settings.library() == ClientLibrary::Librdkafka && messages > 0).then_some(messages)
}

/// librdkafka has no `max.block.ms`, and its records wait for metadata in its queue. So Java's default must not cut a
/// longer `message.timeout.ms` short.
fn max_block_without_broker(settings: &Settings, delivery_timeout: Duration) -> Duration {
    let max_block = settings.millis("max.block.ms");
    let is_queued =
        settings.library() == ClientLibrary::Librdkafka && !settings.is_set("max.block.ms");
    if is_queued { max_block.max(delivery_timeout) } else { max_block }
}

/// Returns `linger.ms`, which may have a fraction in librdkafka.
fn linger(settings: &Settings) -> Duration {
    match settings.library() {
        ClientLibrary::Librdkafka => {
            Duration::from_micros((settings.double("linger.ms") * 1000.0) as u64)
        }
        _ => settings.millis("linger.ms"),
    }
}

fn sticky_linger(settings: &Settings) -> Duration {
    const NAME: &str = "sticky.partitioning.linger.ms";
    match settings.is_set(NAME) {
        true => settings.millis(NAME),
        false => Duration::from_millis((2.0 * settings.double("linger.ms")).min(900_000.0) as u64),
    }
}

/// Returns whether the producer is idempotent (`ProducerConfig.postProcessAndValidateIdempotenceConfigs`). A
/// conflicting setting is an error if idempotence was set; otherwise it turns idempotence off.
fn idempotence(
    settings: &Settings,
    acks: Acks,
    retries: u32,
    max_in_flight: usize,
) -> Result<bool, Vec<ConfigError>> {
    const NAME: &str = "enable.idempotence";
    // A transactional id implies idempotence in the libraries where it is off by default.
    let implied = !settings.text(TRANSACTIONAL_ID).is_empty() && !settings.is_set(NAME);
    if !settings.boolean(NAME) && !implied {
        return without_idempotence(settings);
    }
    let mut problems = Vec::new();
    if acks != Acks::All {
        problems.push(("acks", "acks must be \"all\" when enable.idempotence = true"));
    }
    if retries == 0 {
        let problem = "retries must be greater than 0 when enable.idempotence = true";
        problems.push(("retries", problem));
    }
    // Kafka rejects this conflict even if idempotence is only the default.
    let too_many = max_in_flight > 5;
    if too_many {
        problems.push((
            "max.in.flight.requests.per.connection",
            "max.in.flight.requests.per.connection must be at most 5 when enable.idempotence = true",
        ));
    }
    if problems.is_empty() {
        return Ok(true);
    }
    if !settings.is_set(NAME) && !too_many {
        return without_idempotence(settings);
    }
    let conflicts = problems.into_iter().map(|(name, reason)| ConfigError::Conflict {
        names: vec![name, NAME],
        reason: reason.to_owned(),
    });
    Err(conflicts.collect())
}

/// Returns false, or an error if the producer is transactional, because transactions require idempotence.
fn without_idempotence(settings: &Settings) -> Result<bool, Vec<ConfigError>> {
    if settings.text(TRANSACTIONAL_ID).is_empty() {
        return Ok(false);
    }
    conflict(
        &[TRANSACTIONAL_ID, "enable.idempotence"],
        "Cannot set a transactional.id without also enabling idempotence.",
    )
}

/// Returns the delivery timeout (`KafkaProducer.configureDeliveryTimeout`). If it is below `linger.ms +
/// request.timeout.ms`, an explicit value is an error and the default is raised. librdkafka and kafkajs accept such a
/// value, and time the last request out early.
fn delivery_timeout(settings: &Settings) -> Result<Duration, Vec<ConfigError>> {
    const NAME: &str = "delivery.timeout.ms";
    let given = settings.millis(NAME);
    match settings.library() {
        ClientLibrary::Librdkafka => return librdkafka_delivery_timeout(settings, given),
        ClientLibrary::Kafkajs if settings.is_set(NAME) => return Ok(given),
        ClientLibrary::Kafkajs => return Ok(kafkajs_longest_send(settings).min(given)),
        ClientLibrary::Java | ClientLibrary::KafkaPython => {}
    }
    let least = linger(settings) + settings.millis("request.timeout.ms");
    let least = least.min(Duration::from_millis(i32::MAX as u64));
    if given >= least {
        Ok(given)
    } else if settings.is_set(NAME) {
        conflict(
            &[NAME, "linger.ms", "request.timeout.ms"],
            "delivery.timeout.ms should be equal to or larger than linger.ms + request.timeout.ms",
        )
    } else {
        Ok(least)
    }
}

/// Returns an upper bound for a kafkajs send, which is limited by its retries rather than by a timeout.
fn kafkajs_longest_send(settings: &Settings) -> Duration {
    let attempt = settings.millis("request.timeout.ms") + settings.millis("retry.backoff.max.ms");
    attempt.saturating_mul(retries(settings).saturating_add(1))
}

/// Returns librdkafka's `message.timeout.ms`. 0 means no limit, and the default of a transactional producer is its
/// transaction timeout (`rd_kafka_topic_conf_finalize`).
fn librdkafka_delivery_timeout(
    settings: &Settings,
    given: Duration,
) -> Result<Duration, Vec<ConfigError>> {
    const NAME: &str = "delivery.timeout.ms";
    let transaction = settings.millis("transaction.timeout.ms");
    let is_transactional = !settings.text(TRANSACTIONAL_ID).is_empty();
    let given = if is_transactional && !settings.is_set(NAME) { transaction } else { given };
    if given.is_zero() {
        return Ok(Duration::MAX);
    }
    if is_transactional && given > transaction {
        return conflict(
            &[NAME, "transaction.timeout.ms"],
            "librdkafka requires message.timeout.ms to be at most transaction.timeout.ms",
        );
    }
    if settings.is_set("linger.ms") && given <= linger(settings) {
        let names = vec![NAME, "linger.ms"];
        let reason = "librdkafka requires message.timeout.ms to be above linger.ms".to_owned();
        // If no topic property is set, it creates the producer and notices only when that uses a topic.
        return Err(vec![match settings.is_set(NAME) {
            true => ConfigError::Conflict { names, reason },
            false => ConfigError::NotModelled { names, reason },
        }]);
    }
    Ok(given)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Side;

    fn config(pairs: &[(&str, &str)]) -> Result<ProducerConfig, Vec<ConfigError>> {
        of(ClientLibrary::Java, pairs)
    }

    fn of(
        library: ClientLibrary,
        pairs: &[(&str, &str)],
    ) -> Result<ProducerConfig, Vec<ConfigError>> {
        let settings = Settings::of_library(Side::Producer, library);
        ProducerConfig::from_settings(&settings.with(pairs.iter().copied()).unwrap())
    }

    #[test]
    fn defaults_are_those_of_kafka_4_1() {
        let config = config(&[]).unwrap();
        assert_eq!((config.acks, config.enable_idempotence), (Acks::All, true));
        assert_eq!(config.linger, Duration::from_millis(5));
        assert_eq!(
            (config.retries, config.max_in_flight, config.batch_size),
            (i32::MAX as u32, 5, 16384)
        );
    }

    #[test]
    fn librdkafka_is_idempotent_only_on_request_and_then_has_five_requests_in_flight() {
        let config = |pairs: &[(&str, &str)]| of(ClientLibrary::Librdkafka, pairs).unwrap();
        let (plain, asked) = (config(&[]), config(&[("enable.idempotence", "true")]));
        assert_eq!((plain.enable_idempotence, plain.max_in_flight), (false, 1_000_000));
        assert_eq!((asked.enable_idempotence, asked.max_in_flight), (true, 5));
    }

    #[test]
    fn a_conflict_with_idempotence_is_rejected_only_if_it_was_requested() {
        assert!(!config(&[("acks", "1")]).unwrap().enable_idempotence);
        let rejected = config(&[("acks", "1"), ("enable.idempotence", "true")]).unwrap_err();
        assert_eq!(rejected[0].to_string(), "acks must be \"all\" when enable.idempotence = true");
    }

    #[test]
    fn transactions_need_idempotence_and_imply_it() {
        let id = ("transactional.id", "shop");
        assert_eq!(config(&[id]).unwrap().transactional_id.as_deref(), Some("shop"));
        assert_eq!(config(&[]).unwrap().transactional_id, None);
        let rejected = "Cannot set a transactional.id without also enabling idempotence.";
        for conflict in [("enable.idempotence", "false"), ("acks", "1")] {
            assert_eq!(config(&[id, conflict]).unwrap_err()[0].to_string(), rejected);
        }
        let config = of(ClientLibrary::Librdkafka, &[id]).unwrap();
        assert_eq!((config.enable_idempotence, config.max_in_flight), (true, 5));
    }

    #[test]
    fn kafkajs_fails_after_five_retries_unless_it_is_idempotent() {
        let config = |pairs: &[(&str, &str)]| of(ClientLibrary::Kafkajs, pairs).unwrap();
        let (plain, asked) = (config(&[]), config(&[("enable.idempotence", "true")]));
        assert_eq!((plain.enable_idempotence, plain.retries), (false, 5));
        assert_eq!(plain.delivery_timeout, Duration::from_secs(6 * (30 + 30)));
        assert_eq!((asked.retries, asked.max_in_flight), (i32::MAX as u32, 1));
    }

    #[test]
    fn only_java_rejects_a_delivery_timeout_below_one_attempt() {
        assert!(config(&[("delivery.timeout.ms", "1000")]).is_err());
        assert!(of(ClientLibrary::Librdkafka, &[("delivery.timeout.ms", "1000")]).is_ok());
        assert!(config(&[("request.timeout.ms", "200000")]).is_ok());
    }
}
