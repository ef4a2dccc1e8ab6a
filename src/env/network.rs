//! Byte streams between nodes, with TCP's semantics.
//!
//! The simulated and the real network both guarantee (and `tests/conformance` checks):
//! - bytes arrive in order and unchanged, or not at all;
//! - a write may return before the peer has read, and reads may be short;
//! - a clean shutdown of one direction reads as end of file, a reset as an error;
//! - connecting to a port without a listener fails.

use std::{any::Any, fmt, io};

use serde::{Deserialize, Serialize};
use tokio::io::{AsyncRead, AsyncWrite};

use super::BoxFuture;

/// The address of a node. In the simulated world the host is the machine's name.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[allow(missing_docs)]
pub struct Address {
    pub host: String,
    pub port: u16,
}

impl Address {
    /// Makes an address without resolving the host.
    pub fn new(host: impl Into<String>, port: u16) -> Self {
        Address { host: host.into(), port }
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.host.contains(':') {
            write!(f, "[{}]:{}", self.host, self.port)
        } else {
            write!(f, "{}:{}", self.host, self.port)
        }
    }
}

/// Both directions of a connection. Dropping it closes both.
pub trait Connection: AsyncRead + AsyncWrite + Send + Unpin {
    /// Lets [`File::poll_send`](crate::File::poll_send) downcast to the socket for sendfile(2).
    fn as_any(&mut self) -> &mut dyn Any;
}

impl<T: AsyncRead + AsyncWrite + Send + Unpin + 'static> Connection for T {
    fn as_any(&mut self) -> &mut dyn Any {
        self
    }
}

/// A connection, simulated or real.
pub type Stream = Box<dyn Connection>;

/// A listening socket.
pub trait Listener: Send {
    /// Returns the next connection and its peer's address. An error affects only that connection; the listener stays
    /// usable.
    fn accept(&mut self) -> BoxFuture<'_, io::Result<(Stream, Address)>>;

    /// Returns the bound address, with the real port if port 0 was requested.
    fn local_address(&self) -> Address;
}

/// The network as one machine sees it.
pub trait Network: Send + Sync {
    /// Listens on an address.
    ///
    /// # Errors
    /// `AddrInUse` while another listener on the same machine is bound to the port.
    fn listen(&self, address: Address) -> BoxFuture<'static, io::Result<Box<dyn Listener>>>;

    /// Connects to an address. Hangs during a network partition, so callers need their own timeout.
    ///
    /// # Errors
    /// `ConnectionRefused` if nothing listens on the port.
    fn connect(&self, address: Address) -> BoxFuture<'static, io::Result<Stream>>;
}

/// A connection that has completed its TLS handshake.
#[allow(missing_docs)]
pub struct Secured {
    pub stream: Stream,
    /// The subject of the client's certificate, such as `CN=alice,O=example`; `None` if it presented none.
    pub client_subject: Option<String>,
}

/// The server side of a TLS handshake. The simulator does not implement it.
pub trait Handshake: Send + Sync {
    /// Performs the handshake on an accepted connection. It has no timeout of its own.
    fn accept(&self, stream: Stream) -> BoxFuture<'static, io::Result<Secured>>;
}
