//! The client libraries that a simulated client can emulate, and where their defaults differ from the Java client's.

use serde::{Deserialize, Serialize};

use super::Side;

/// A client library that simulated clients emulate. The emulation covers:
/// - the offsets that `commit()` commits, and when auto-commit happens;
/// - how many records a call returns;
/// - how a record's partition is chosen;
/// - what happens to topics that do not exist, and to members without a coordinator;
/// - which thread sends heartbeats;
/// - the defaults and names of settings.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ClientLibrary {
    /// Apache Kafka's own `KafkaProducer` and `KafkaConsumer` 4.1.
    #[default]
    Java,
    /// kafka-python 3.0.
    KafkaPython,
    /// librdkafka 2.16, which confluent-kafka for Python, Go and .NET, and kcat use.
    Librdkafka,
    /// kafkajs 2.2.
    Kafkajs,
}

/// A library's alias for one of Kafka's settings.
#[derive(Debug)]
pub struct Alias {
    pub name: &'static str,
    pub kafka_name: &'static str,
    /// Pairs of the library's value and Kafka's, where they differ.
    values: &'static [(&'static str, &'static str)],
    /// The library's unit as a multiple of Kafka's.
    unit: i64,
}

impl Alias {
    /// Translates one of the library's values into Kafka's.
    pub fn kafka_value(&self, own: &str) -> String {
        if let Ok(number) = own.parse::<i64>() {
            return number.saturating_mul(self.unit).to_string();
        }
        let known = self.values.iter().find(|(value, _)| own.eq_ignore_ascii_case(value));
        known.map_or(own, |(_, kafkas)| kafkas).to_owned()
    }
}

const fn alias(name: &'static str, kafkas: &'static str) -> Alias {
    Alias { name, kafka_name: kafkas, values: &[], unit: 1 }
}

impl ClientLibrary {
    /// All libraries, Java first.
    pub const ALL: [ClientLibrary; 4] = [
        ClientLibrary::Java,
        ClientLibrary::KafkaPython,
        ClientLibrary::Librdkafka,
        ClientLibrary::Kafkajs,
    ];

    /// Returns the library's name in scenario files.
    pub fn name(self) -> &'static str {
        match self {
            ClientLibrary::Java => "java",
            ClientLibrary::KafkaPython => "kafka-python",
            ClientLibrary::Librdkafka => "librdkafka",
            ClientLibrary::Kafkajs => "kafkajs",
        }
    }

    /// Returns name and default of each setting whose default differs from the table's.
    pub fn defaults(self, side: Side) -> &'static [(&'static str, &'static str)] {
        match (self, side) {
            // `KafkaProducer.DEFAULT_CONFIG`, `KafkaConsumer.DEFAULT_CONFIG`.
            (ClientLibrary::KafkaPython, Side::Producer) => {
                &[("linger.ms", "0"), ("reconnect.backoff.max.ms", "30000")]
            }
            (ClientLibrary::KafkaPython, Side::Consumer) => &[
                ("partition.assignment.strategy", "range,roundrobin"),
                ("reconnect.backoff.max.ms", "30000"),
            ],
            // `CONFIGURATION.md`
            (ClientLibrary::Librdkafka, Side::Producer) => &[
                ("batch.size", "1000000"),
                ("buffer.memory", "1073741824"),
                ("delivery.timeout.ms", "300000"),
                ("enable.idempotence", "false"),
                ("max.in.flight.requests.per.connection", "1000000"),
                ("max.request.size", "1000000"),
                ("metadata.max.age.ms", "900000"),
                ("reconnect.backoff.max.ms", "10000"),
                ("reconnect.backoff.ms", "100"),
                ("socket.connection.setup.timeout.ms", "30000"),
            ],
            (ClientLibrary::Librdkafka, Side::Consumer) => &[
                ("allow.auto.create.topics", "false"),
                ("check.crcs", "false"),
                ("isolation.level", "read_committed"),
                ("metadata.max.age.ms", "900000"),
                ("partition.assignment.strategy", "range,roundrobin"),
                ("reconnect.backoff.max.ms", "10000"),
                ("reconnect.backoff.ms", "100"),
                ("request.timeout.ms", "60000"),
                ("socket.connection.setup.timeout.ms", "30000"),
            ],
            // `retry/defaults.js`, `producer/index.js`. A send is bounded by its retries, not by a timeout.
            (ClientLibrary::Kafkajs, Side::Producer) => &[
                ("delivery.timeout.ms", "2147483647"),
                ("enable.idempotence", "false"),
                ("linger.ms", "0"),
                ("max.in.flight.requests.per.connection", "1000000"),
                ("max.request.size", "2147483647"),
                ("retries", "5"),
                ("retry.backoff.max.ms", "30000"),
                ("retry.backoff.ms", "300"),
                ("socket.connection.setup.timeout.ms", "1000"),
            ],
            // `consumer/index.js`. By default it commits after each batch rather than on an interval.
            // `max.poll.interval.ms` is its `rebalanceTimeout`.
            (ClientLibrary::Kafkajs, Side::Consumer) => &[
                ("auto.commit.interval.ms", "2147483647"),
                ("check.crcs", "false"),
                ("fetch.max.bytes", "10485760"),
                ("fetch.max.wait.ms", "5000"),
                ("isolation.level", "read_committed"),
                ("max.poll.interval.ms", "60000"),
                ("partition.assignment.strategy", "roundrobin"),
                ("retry.backoff.max.ms", "30000"),
                ("retry.backoff.ms", "300"),
                ("session.timeout.ms", "30000"),
                ("socket.connection.setup.timeout.ms", "1000"),
            ],
            (ClientLibrary::Java, _) | (_, Side::Broker | Side::Topic | Side::Group) => &[],
        }
    }

    /// Returns all of the library's aliases.
    pub fn aliases(self, side: Side) -> &'static [Alias] {
        match (self, side) {
            (ClientLibrary::Librdkafka, Side::Producer) => LIBRDKAFKA_PRODUCER,
            (ClientLibrary::Librdkafka, Side::Consumer) => LIBRDKAFKA_CONSUMER,
            (ClientLibrary::Kafkajs, Side::Producer) => KAFKAJS_PRODUCER,
            (ClientLibrary::Kafkajs, Side::Consumer) => KAFKAJS_CONSUMER,
            _ => &[],
        }
    }
}

const LIBRDKAFKA_PRODUCER: &[Alias] = &[
    alias("compression.codec", "compression.type"),
    alias("max.in.flight", "max.in.flight.requests.per.connection"),
    alias("message.max.bytes", "max.request.size"),
    alias("message.send.max.retries", "retries"),
    alias("message.timeout.ms", "delivery.timeout.ms"),
    Alias { unit: 1024, ..alias("queue.buffering.max.kbytes", "buffer.memory") },
    alias("queue.buffering.max.ms", "linger.ms"),
    alias("request.required.acks", "acks"),
];

const LIBRDKAFKA_CONSUMER: &[Alias] = &[
    Alias {
        values: &[
            ("smallest", "earliest"),
            ("beginning", "earliest"),
            ("largest", "latest"),
            ("end", "latest"),
            ("error", "none"),
        ],
        ..alias("auto.offset.reset", "auto.offset.reset")
    },
    alias("fetch.message.max.bytes", "max.partition.fetch.bytes"),
    alias("fetch.wait.max.ms", "fetch.max.wait.ms"),
    alias("socket.timeout.ms", "request.timeout.ms"),
];

const KAFKAJS_PRODUCER: &[Alias] = &[
    alias("idempotent", "enable.idempotence"),
    alias("maxInFlightRequests", "max.in.flight.requests.per.connection"),
    alias("metadataMaxAge", "metadata.max.age.ms"),
    alias("requestTimeout", "request.timeout.ms"),
    alias("retry.retries", "retries"),
    alias("transactionTimeout", "transaction.timeout.ms"),
    alias("transactionalId", "transactional.id"),
];

const KAFKAJS_CONSUMER: &[Alias] = &[
    alias("allowAutoTopicCreation", "allow.auto.create.topics"),
    alias("autoCommit", "enable.auto.commit"),
    alias("autoCommitInterval", "auto.commit.interval.ms"),
    alias("autoCommitThreshold", "auto.commit.threshold"),
    Alias {
        values: &[("true", "earliest"), ("false", "latest")],
        ..alias("fromBeginning", "auto.offset.reset")
    },
    alias("heartbeatInterval", "heartbeat.interval.ms"),
    alias("maxBytes", "fetch.max.bytes"),
    alias("maxBytesPerPartition", "max.partition.fetch.bytes"),
    alias("maxWaitTimeInMs", "fetch.max.wait.ms"),
    alias("metadataMaxAge", "metadata.max.age.ms"),
    alias("minBytes", "fetch.min.bytes"),
    alias("rackId", "client.rack"),
    Alias {
        values: &[("true", "read_uncommitted"), ("false", "read_committed")],
        ..alias("readUncommitted", "isolation.level")
    },
    alias("rebalanceTimeout", "max.poll.interval.ms"),
    alias("sessionTimeout", "session.timeout.ms"),
];

#[cfg(test)]
mod tests {
    use super::*;
    use crate::find;

    #[test]
    fn defaults_of_libraries_are_valid_and_differ_from_the_tables() {
        for library in ClientLibrary::ALL {
            for side in [Side::Broker, Side::Topic, Side::Producer, Side::Consumer] {
                for (name, value) in library.defaults(side) {
                    let row = find(side, name).unwrap();
                    assert_eq!(row.read(value).as_deref(), Ok(*value), "{library:?} {name}");
                    assert_ne!(row.default, *value, "{library:?} {name}");
                }
            }
        }
    }

    #[test]
    fn every_alias_names_a_kafka_setting() {
        for library in ClientLibrary::ALL {
            for side in [Side::Producer, Side::Consumer] {
                for own in library.aliases(side) {
                    let row = find(side, own.kafka_name).unwrap();
                    for (value, _) in own.values {
                        assert!(row.read(&own.kafka_value(value)).is_ok(), "{} {value}", own.name);
                    }
                }
            }
        }
    }
}
