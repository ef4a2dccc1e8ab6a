//! Why settings are refused.

use super::{ClientLibrary, Side};

/// Why a configuration is invalid; the equivalent of Kafka's `ConfigException`.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[allow(missing_docs)]
pub enum ConfigError {
    #[error("Kafka has no {side} setting `{name}`")]
    Unknown { side: Side, name: String },
    /// Only another client library has the setting.
    #[error("`{name}` is specific to {}", library.name())]
    Foreign { library: ClientLibrary, name: String },
    #[error("`{name}` is a {other} setting, which a {side} of librdkafka ignores")]
    OtherSide { side: Side, other: Side, name: String },
    #[error("`{name}` cannot be `{value}`: {reason}")]
    Invalid { name: String, value: String, reason: String },
    #[error("{reason}")]
    Conflict { names: Vec<&'static str>, reason: String },
    /// Retrial does not simulate the value, whether or not Kafka accepts it.
    #[error("{reason}")]
    NotModelled { names: Vec<&'static str>, reason: String },
}

/// Returns the error for settings that contradict each other, or that the client library does not support.
pub(crate) fn conflict<T>(
    names: &[&'static str],
    reason: impl Into<String>,
) -> Result<T, Vec<ConfigError>> {
    Err(vec![ConfigError::Conflict { names: names.to_vec(), reason: reason.into() }])
}
