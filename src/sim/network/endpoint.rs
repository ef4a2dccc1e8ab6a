//! Access to a simulated socket beyond reading and writing.

use std::sync::{Arc, Weak};
use std::task::{Context, Poll};
use std::{io, pin::Pin};

use retrial_env::Stream;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use super::{connection::Connection, stream::SimStream, timeouts::TcpTimeouts};

/// One end of a simulated connection. It does not keep the connection open.
#[derive(Clone)]
pub struct Endpoint {
    connection: Weak<Connection>,
    side: usize,
}

impl Endpoint {
    /// Returns the end that a stream reads from; `None` unless it is simulated.
    pub fn of(stream: &mut Stream) -> Option<Endpoint> {
        let any = (**stream).as_any();
        if let Some(relayed) = any.downcast_ref::<Relayed>() {
            return Some(relayed.endpoint.clone());
        }
        let stream = any.downcast_ref::<SimStream>()?;
        Some(Endpoint { connection: Arc::downgrade(stream.connection()), side: stream.side })
    }

    /// Returns the other end.
    #[must_use]
    pub fn peer(&self) -> Endpoint {
        Endpoint { connection: self.connection.clone(), side: 1 - self.side }
    }

    /// Returns the name of its machine, while the connection exists.
    pub fn machine(&self) -> Option<Arc<str>> {
        Some(self.connection.upgrade()?.links[self.side].from.name.clone())
    }

    /// Shows `observer` each write at this end, before it can arrive. The observer may inject faults.
    pub fn observe_writes(&self, observer: impl Fn(&[u8]) + Send + Sync + 'static) {
        if let Some(connection) = self.connection.upgrade() {
            connection.observers[self.side].get_or_init(|| Box::new(observer));
        }
    }

    /// Makes this end detect a dead peer as Linux does. Until then it never gives up.
    pub fn set_timeouts(&self, timeouts: TcpTimeouts) {
        if let Some(connection) = self.connection.upgrade() {
            connection.set_timeouts(self.side, timeouts);
        }
    }

    /// Makes the timeouts of this end apply to `outer` instead. A relay in front of a server is then transparent to them.
    pub fn delegate_timeouts(&self, outer: &Endpoint) {
        if let Some(connection) = self.connection.upgrade() {
            connection.delegate_timeouts(self.side, (outer.connection.clone(), outer.side));
        }
    }

    /// Makes this the endpoint of a stream to which a relay copies its bytes.
    pub fn attach_to(self, stream: Stream) -> Stream {
        Box::new(Relayed { stream, endpoint: self })
    }
}

struct Relayed {
    stream: Stream,
    endpoint: Endpoint,
}

impl AsyncRead for Relayed {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(context, buf)
    }
}

impl AsyncWrite for Relayed {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(context, buf)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}
