//! A process's end of a connection.

use std::io::{self, IoSlice};
use std::task::{Context, Poll, Waker};
use std::{pin::Pin, sync::Arc};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use super::connection::Connection;
use crate::machine::Process;

/// A socket. Dropping it closes the connection if its process is alive. The kernel has already closed the sockets of a
/// killed process; after a power loss, connections stay half-open.
pub(super) struct SimStream {
    connection: Arc<Connection>,
    pub side: usize,
    /// Wakes the connection when a packet from this side arrives.
    arrivals: Waker,
    process: Arc<Process>,
}

impl SimStream {
    pub(crate) fn new(connection: Arc<Connection>, side: usize, process: Arc<Process>) -> Self {
        let arrivals = connection.arrivals(side);
        SimStream { connection, side, arrivals, process }
    }

    pub(crate) fn connection(&self) -> &Arc<Connection> {
        &self.connection
    }

    pub(crate) fn arrivals(&self) -> &Waker {
        &self.arrivals
    }
}

impl AsyncRead for SimStream {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.connection.poll_read(self.side, context, buf)
    }
}

impl AsyncWrite for SimStream {
    fn poll_write(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(context, &[IoSlice::new(buf)])
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bufs: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let result = self.connection.poll_write(self.side, context, bufs, &self.arrivals);
        if let Some(observer) = self.connection.observers[self.side].get()
            && let Poll::Ready(Ok(written @ 1..)) = result
        {
            observer(
                &bufs.iter().flat_map(|it| it.iter().copied()).take(written).collect::<Vec<_>>(),
            );
        }
        result
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    /// Writes are sent at once, so there is nothing to flush.
    fn poll_flush(self: Pin<&mut Self>, _context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(self.connection.shutdown(self.side, &self.arrivals))
    }
}

impl Drop for SimStream {
    fn drop(&mut self) {
        if self.process.is_alive() {
            self.connection.close(self.side, &self.arrivals);
        }
    }
}
