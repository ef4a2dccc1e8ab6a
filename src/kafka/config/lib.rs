//! Kafka's configuration: one table of names, types, defaults and descriptions, and typed views of it.
//!
//! The table is the single source for the broker, the clients, the scenario loader, `retrial explain` and the
//! documentation. It also lists the settings that are not modelled, marked [`Support::NotModelled`], so that setting
//! one is an error rather than a silent no-op.
//!
//! | module | contents |
//! |---|---|
//! | `table` | every setting of Kafka 4.4 as a [`Row`], and the properties of librdkafka 2.16 |
//! | `values`, `librdkafka` | how Kafka and librdkafka read a value |
//! | `setting` | [`Setting`]: what a name and a value mean to one library |
//! | `settings` | [`Settings`]: validated values, as text |
//! | `views` | typed configurations, such as [`BrokerConfig`] and [`ProducerConfig`] |
//! | `library` | the defaults and aliases of each [`ClientLibrary`] |
//! | `synonyms` | precedence between topic, dynamic and static values, as DescribeConfigs reports it |
//! | `dynamic` | validation of run-time changes to a broker |
//! | `listener` | `listeners` and per-listener settings |
//! | `validation` | Kafka's exact error messages for invalid values |

mod dynamic;
mod error;
mod library;
mod librdkafka;
mod listener;
mod setting;
mod settings;
mod side;
mod synonyms;
mod table;
mod validation;
mod values;
mod views;

#[cfg(test)]
mod tests;

pub use dynamic::{changes_certificates, check_changes, is_dynamic, rejected_change};
pub use error::ConfigError;
pub use library::ClientLibrary;
pub use listener::{ListenerAddress, listeners, protocol_of};
pub use setting::Setting;
pub use settings::Settings;
pub use side::Side;
pub use synonyms::{
    BrokerLayers, ConfigSource, DescribedSetting, OtherSetting, SourcedValue, describe_broker,
    describe_group, describe_others, describe_topic,
};
pub use table::{Kind, Row, Rule, Support, find, rows};
pub use values::is_topic_name;
pub use views::{
    Acks, AssignorKind, BrokerConfig, CleanupPolicy, CommonClientConfig, ConsumerConfig,
    GroupProtocol, InFlightLimit, IsolationLevel, MIN_SEGMENT_BYTES, MetadataLogConfig,
    OffsetFencing, OffsetReset, Partitioner, ProducerConfig, ProducerPolicy, RenumberedBatches,
    TopicConfig, TransactionConfig, TransactionProtocol,
};
pub use views::{
    ConsumerGroupSettings, ConsumerPolicy, LateStoredOffsets, MigrationPolicy, OwnedPartitions,
    TruncationDetection,
};
pub use views::{ShareConfig, ShareGroupConfig, ShareReset};
