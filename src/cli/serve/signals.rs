//! The signals that `serve` handles.

use std::io;

use retrial_real::NodeSockets;
use tokio::signal::unix::{Signal, SignalKind, signal};

/// SIGINT and SIGTERM, which stop the nodes.
pub(super) struct ShutdownSignals {
    interrupt: Signal,
    terminate: Signal,
}

impl ShutdownSignals {
    pub(crate) fn listen() -> io::Result<Self> {
        let interrupt = signal(SignalKind::interrupt())?;
        let terminate = signal(SignalKind::terminate())?;
        Ok(ShutdownSignals { interrupt, terminate })
    }

    pub(crate) async fn next(&mut self) {
        tokio::select! {
            biased;
            _ = self.interrupt.recv() => {}
            _ = self.terminate.recv() => {}
        }
    }
}

/// SIGUSR1 partitions a node that runs in its own process from the other nodes, and SIGUSR2 heals the network
/// partition.
///
/// Their default action terminates the process, so the handlers are installed first.
pub(super) struct IsolationSignals {
    isolate: Signal,
    reconnect: Signal,
}

impl IsolationSignals {
    pub(crate) fn listen() -> io::Result<Self> {
        let isolate = signal(SignalKind::user_defined1())?;
        let reconnect = signal(SignalKind::user_defined2())?;
        Ok(IsolationSignals { isolate, reconnect })
    }

    /// Handles the next signal, and returns the message for the user.
    pub(crate) async fn handle_signal(&mut self, link: &NodeSockets) -> &'static str {
        let is_connected = tokio::select! {
            biased;
            _ = self.isolate.recv() => false,
            _ = self.reconnect.recv() => true,
        };
        link.set_connected(is_connected);
        match is_connected {
            true => "reconnected to the other nodes\n",
            false => "partitioned from the other nodes until SIGUSR2\n",
        }
    }
}
