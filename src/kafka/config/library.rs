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
pub struct OwnName {
    pub name: &'static str,
    pub kafkas: &'static str,
    /// Pairs of the library's value and Kafka's, where they differ.
    values: &'static [(&'static str, &'static str)],
}

impl OwnName {
    /// Translates one of the library's values into Kafka's.
    pub fn value(&self, own: &str) -> String {
        let known = self.values.iter().find(|(value, _)| own.eq_ignore_ascii_case(value));
        known.map_or(own, |(_, kafkas)| kafkas).to_owned()
    }
}

const fn same(name: &'static str, kafkas: &'static str) -> OwnName {
    OwnName { name, kafkas, values: &[] }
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
                ("reconnect.backoff.max.ms", "10000"),
                ("reconnect.backoff.ms", "100"),
            ],
            (ClientLibrary::Librdkafka, Side::Consumer) => &[
                ("allow.auto.create.topics", "false"),
                ("check.crcs", "false"),
                ("isolation.level", "read_committed"),
                ("partition.assignment.strategy", "range,roundrobin"),
                ("reconnect.backoff.max.ms", "10000"),
                ("reconnect.backoff.ms", "100"),
                ("request.timeout.ms", "60000"),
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
    pub fn own_names(self, side: Side) -> &'static [OwnName] {
        match (self, side) {
            (ClientLibrary::Librdkafka, Side::Producer) => LIBRDKAFKAS_PRODUCER,
            (ClientLibrary::Librdkafka, Side::Consumer) => LIBRDKAFKAS_CONSUMER,
            (ClientLibrary::Kafkajs, Side::Producer) => KAFKAJS_PRODUCER,
            (ClientLibrary::Kafkajs, Side::Consumer) => KAFKAJS_CONSUMER,
            _ => &[],
        }
    }
}

const LIBRDKAFKAS_PRODUCER: &[OwnName] = &[
    same("compression.codec", "compression.type"),
    same("max.in.flight", "max.in.flight.requests.per.connection"),
    same("message.max.bytes", "max.request.size"),
    same("message.send.max.retries", "retries"),
    same("message.timeout.ms", "delivery.timeout.ms"),
    same("queue.buffering.max.ms", "linger.ms"),
    same("request.required.acks", "acks"),
    same("topic.metadata.refresh.interval.ms", "metadata.max.age.ms"),
];

const LIBRDKAFKAS_CONSUMER: &[OwnName] = &[
    OwnName {
        name: "auto.offset.reset",
        kafkas: "auto.offset.reset",
        values: &[
            ("smallest", "earliest"),
            ("beginning", "earliest"),
            ("largest", "latest"),
            ("end", "latest"),
            ("error", "none"),
        ],
    },
    same("fetch.message.max.bytes", "max.partition.fetch.bytes"),
    same("fetch.wait.max.ms", "fetch.max.wait.ms"),
    same("socket.timeout.ms", "request.timeout.ms"),
    same("topic.metadata.refresh.interval.ms", "metadata.max.age.ms"),
];

const KAFKAJS_PRODUCER: &[OwnName] = &[
    same("idempotent", "enable.idempotence"),
    same("maxInFlightRequests", "max.in.flight.requests.per.connection"),
    same("metadataMaxAge", "metadata.max.age.ms"),
    same("requestTimeout", "request.timeout.ms"),
    same("retry.retries", "retries"),
    same("transactionTimeout", "transaction.timeout.ms"),
    same("transactionalId", "transactional.id"),
];

const KAFKAJS_CONSUMER: &[OwnName] = &[
    same("allowAutoTopicCreation", "allow.auto.create.topics"),
    same("autoCommit", "enable.auto.commit"),
    same("autoCommitInterval", "auto.commit.interval.ms"),
    same("autoCommitThreshold", "auto.commit.threshold"),
    OwnName {
        name: "fromBeginning",
        kafkas: "auto.offset.reset",
        values: &[("true", "earliest"), ("false", "latest")],
    },
    same("heartbeatInterval", "heartbeat.interval.ms"),
    same("maxBytes", "fetch.max.bytes"),
    same("maxBytesPerPartition", "max.partition.fetch.bytes"),
    same("maxWaitTimeInMs", "fetch.max.wait.ms"),
    same("metadataMaxAge", "metadata.max.age.ms"),
    same("minBytes", "fetch.min.bytes"),
    same("rackId", "client.rack"),
    OwnName {
        name: "readUncommitted",
        kafkas: "isolation.level",
        values: &[("true", "read_uncommitted"), ("false", "read_committed")],
    },
    same("rebalanceTimeout", "max.poll.interval.ms"),
    same("sessionTimeout", "session.timeout.ms"),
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
                    assert_eq!(row.check(value), Ok(()), "{library:?} {name}");
                    assert_ne!(row.default, *value, "{library:?} {name}");
                }
            }
        }
    }

    #[test]
    fn every_name_of_a_library_stands_for_a_setting_of_kafka() {
        for library in ClientLibrary::ALL {
            for side in [Side::Producer, Side::Consumer] {
                for own in library.own_names(side) {
                    let row = find(side, own.kafkas).unwrap();
                    for (value, _) in own.values {
                        assert_eq!(row.check(&own.value(value)), Ok(()), "{} {value}", own.name);
                    }
                }
            }
        }
    }
}
