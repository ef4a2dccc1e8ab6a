//! The security configuration of the client listener. Simulated nodes have none.

use std::fmt;

use retrial_env::Handshake;
use retrial_security::{Authorizer, Mechanism, PlainUsers};

use crate::prelude::*;

/// `security.protocol`. The discriminants are the codes used in broker registrations.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
#[allow(missing_docs)]
pub enum SecurityProtocol {
    #[default]
    Plaintext = 0,
    Ssl = 1,
    SaslPlaintext = 2,
    SaslSsl = 3,
}

impl SecurityProtocol {
    const ALL: [(SecurityProtocol, &str); 4] = [
        (SecurityProtocol::Plaintext, "PLAINTEXT"),
        (SecurityProtocol::Ssl, "SSL"),
        (SecurityProtocol::SaslPlaintext, "SASL_PLAINTEXT"),
        (SecurityProtocol::SaslSsl, "SASL_SSL"),
    ];

    /// Parses a name such as `SASL_SSL`.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.iter().find(|(_, known)| *known == name).map(|(protocol, _)| *protocol)
    }

    /// True if connections are encrypted.
    pub fn has_tls(self) -> bool {
        matches!(self, SecurityProtocol::Ssl | SecurityProtocol::SaslSsl)
    }

    /// True if clients authenticate with SASL.
    pub fn has_sasl(self) -> bool {
        matches!(self, SecurityProtocol::SaslPlaintext | SecurityProtocol::SaslSsl)
    }
}

/// The SASL settings of a listener.
#[derive(Clone, Debug, Default)]
pub struct Sasl {
    /// `sasl.enabled.mechanisms`
    pub mechanisms: Vec<Mechanism>,
    /// The users of the PLAIN mechanism.
    pub plain: PlainUsers,
    /// `sasl.server.max.receive.size`
    pub max_receive_bytes: usize,
    /// `connections.max.reauth.ms`; `None` if clients never need to re-authenticate.
    pub max_session: Option<Duration>,
}

/// A TLS configuration with a fixed set of certificates.
pub struct Tls {
    /// Performs the TLS handshake on a new connection.
    pub handshake: Arc<dyn Handshake>,
    /// The distinguished name in the broker's certificate.
    pub subject: String,
    /// The host names in that certificate (subject alternative names).
    pub hosts: Vec<String>,
}

/// Builds a TLS configuration from a broker's settings, rereading the files on every call.
pub trait TlsFactory: Send + Sync {
    /// Loads the key store that the `ssl.*` settings name. The error is a message for the operator.
    fn create(&self, settings: &Settings) -> Result<Tls, String>;
}

/// The encryption, authentication and authorization of one listener.
#[derive(Clone, Default)]
#[allow(missing_docs)]
pub struct Security {
    /// The name of the listener.
    pub listener: String,
    pub protocol: SecurityProtocol,
    pub tls: Option<Arc<dyn TlsFactory>>,
    pub sasl: Option<Sasl>,
    /// `None` disables authorization.
    pub authorizer: Option<Authorizer>,
    /// The SCRAM credentials of a new cluster (`kafka-storage format --add-scram`).
    pub first_users: Vec<MetadataRecord>,
}

impl fmt::Debug for Security {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Security({} {:?})", self.listener, self.protocol)
    }
}
