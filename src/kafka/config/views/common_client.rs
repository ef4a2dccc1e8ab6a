//! Settings that every kind of client has.

use std::time::Duration;

use super::super::{
    error::{ConfigError, conflict},
    library::ClientLibrary,
    settings::Settings,
};

/// How a client reaches brokers (`CommonClientConfigs`).
#[derive(Clone, PartialEq, Debug)]
#[allow(missing_docs)]
pub struct CommonClientConfig {
    pub client_id: String,
    pub request_timeout: Duration,
    pub retry_backoff: Duration,
    pub retry_backoff_max: Duration,
    pub reconnect_backoff: Duration,
    pub reconnect_backoff_max: Duration,
    /// Departure: it does not grow with repeated failures.
    pub connection_setup_timeout: Duration,
    pub metadata_max_age: Duration,
    /// True if a client that can reach no known broker falls back to the bootstrap addresses (KIP-899).
    pub rebootstraps: bool,
}

impl CommonClientConfig {
    pub(super) fn of(settings: &Settings) -> Result<Self, Vec<ConfigError>> {
        let (first, most) = ("reconnect.backoff.ms", "reconnect.backoff.max.ms");
        if settings.library() == ClientLibrary::Librdkafka
            && settings.int(most) < settings.int(first)
        {
            return conflict(
                &[first, most],
                format!("librdkafka requires {most} to be at least {first}"),
            );
        }
        Ok(CommonClientConfig {
            client_id: settings.text("client.id").into(),
            request_timeout: settings.millis("request.timeout.ms"),
            retry_backoff: settings.millis("retry.backoff.ms"),
            retry_backoff_max: settings.millis("retry.backoff.max.ms"),
            reconnect_backoff: settings.millis("reconnect.backoff.ms"),
            reconnect_backoff_max: settings.millis("reconnect.backoff.max.ms"),
            connection_setup_timeout: settings.millis("socket.connection.setup.timeout.ms"),
            metadata_max_age: metadata_max_age(settings),
            rebootstraps: settings.text("metadata.recovery.strategy") == "rebootstrap",
        })
    }
}

/// Returns the time between two refreshes. librdkafka has a timer for them, and also refreshes metadata that has expired
/// (`rd_kafka_topic_scan_all`). By default that takes three periods of the timer.
fn metadata_max_age(settings: &Settings) -> Duration {
    const NAME: &str = "metadata.max.age.ms";
    let period = settings.millis("topic.metadata.refresh.interval.ms");
    match settings.millis(NAME) {
        age if settings.library() != ClientLibrary::Librdkafka || period.is_zero() => age,
        age if settings.is_set(NAME) => age.min(period),
        _ => period,
    }
}
