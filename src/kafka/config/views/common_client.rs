//! Settings that every kind of client has.

use std::time::Duration;

use super::super::settings::Settings;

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
    pub(super) fn of(settings: &Settings) -> Self {
        CommonClientConfig {
            client_id: settings.text("client.id").into(),
            request_timeout: settings.millis("request.timeout.ms"),
            retry_backoff: settings.millis("retry.backoff.ms"),
            retry_backoff_max: settings.millis("retry.backoff.max.ms"),
            reconnect_backoff: settings.millis("reconnect.backoff.ms"),
            reconnect_backoff_max: settings.millis("reconnect.backoff.max.ms"),
            connection_setup_timeout: settings.millis("socket.connection.setup.timeout.ms"),
            metadata_max_age: settings.millis("metadata.max.age.ms"),
            rebootstraps: settings.text("metadata.recovery.strategy") == "rebootstrap",
        }
    }
}
