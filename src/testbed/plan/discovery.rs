//! The network of the trials from which `retrial check` writes a scenario.

use crate::ServiceKind;

/// The port at which SMTP begins with TLS (RFC 8314).
pub const SMTPS_PORT: u16 = 465;

/// The metadata services of clouds, which SDKs probe. A response would make them believe that they run there.
const METADATA_HOSTS: [&str; 3] = ["169.254.169.254", "169.254.170.2", "metadata.google.internal"];

/// With it, every host name resolves, and every address accepts connections until their protocol shows.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct Discovery {
    /// The ports of localhost on which the programs listen themselves, sooner or later.
    pub own_ports: Vec<u16>,
    /// The addresses at which a client has not responded to the likelier greeting.
    pub silent: Vec<(String, u16)>,
    /// True if `security.tls` is set only to find out whether the programs use it. PostgreSQL does not offer it then, because
    /// its clients accept that offer by default, and every later trial would pay for the encryption.
    pub probes_tls: bool,
}

impl Discovery {
    /// Returns the name of the service that stands in for all undeclared ones of a kind.
    pub fn catch_all(kind: ServiceKind) -> String {
        format!("any-{kind}")
    }

    /// True if connections to this address fail as they do in other trials.
    pub fn refuses(&self, host: &str, port: u16) -> bool {
        METADATA_HOSTS.contains(&host) || (host == "localhost" && self.own_ports.contains(&port))
    }

    /// True if a client that waits for the server is greeted with SMTP, and false for MySQL.
    pub fn greets_as_smtp(&self, host: &str, port: u16) -> bool {
        let is_likely = port % 100 == 25 || [SMTPS_PORT, 587].contains(&port);
        is_likely != self.silent.iter().any(|it| it.0 == host && it.1 == port)
    }
}
