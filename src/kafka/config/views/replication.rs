//! Settings that a broker reads for its replicas.

use std::time::Duration;

use super::super::{error::ConfigError, settings::Settings};

/// How a follower fetches from its leader, and the other settings of replication.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ReplicationConfig {
    pub fetch_min_bytes: i32,
    /// The limit per partition; `fetch_response_max_bytes` limits the whole response.
    pub fetch_max_bytes: i32,
    pub fetch_response_max_bytes: i32,
    pub fetch_backoff: Duration,
    /// How long a leader's response may take.
    pub request_timeout: Duration,
    pub lag_time_max: Duration,
    /// How often high watermarks are written.
    pub high_watermark_interval: Duration,
    /// True if consumers may read from a replica in their rack.
    pub rack_aware_reads: bool,
}

impl ReplicationConfig {
    pub fn from_settings(settings: &Settings) -> Result<Self, Vec<ConfigError>> {
        Ok(ReplicationConfig {
            fetch_min_bytes: settings.int("replica.fetch.min.bytes") as i32,
            fetch_max_bytes: settings.int("replica.fetch.max.bytes") as i32,
            fetch_response_max_bytes: settings.int("replica.fetch.response.max.bytes") as i32,
            fetch_backoff: settings.millis("replica.fetch.backoff.ms"),
            request_timeout: settings.millis("replica.socket.timeout.ms"),
            lag_time_max: settings.millis("replica.lag.time.max.ms"),
            high_watermark_interval: settings
                .millis("replica.high.watermark.checkpoint.interval.ms"),
            rack_aware_reads: rack_aware_reads(settings)?,
        })
    }
}

/// True if `replica.selector.class` selects replicas by rack. Kafka does not start if it cannot load the class.
fn rack_aware_reads(settings: &Settings) -> Result<bool, Vec<ConfigError>> {
    const NAME: &str = "replica.selector.class";
    match settings.text(NAME) {
        "" | "org.apache.kafka.common.replica.LeaderSelector" => Ok(false),
        "org.apache.kafka.common.replica.RackAwareReplicaSelector" => Ok(true),
        other => Err(vec![ConfigError::NotModelled {
            names: vec![NAME],
            reason: format!("the class `{other}` is not supported"),
        }]),
    }
}
