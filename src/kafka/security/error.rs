//! Authentication errors.

/// Why a SASL exchange failed.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum SaslError {
    /// Invalid credentials. The client gets no details, which could reveal whether the user exists.
    #[error("invalid credentials")]
    Credentials,
    /// A failure whose message is sent to the client.
    #[error("{0}")]
    Rejected(String),
}
