//! The signals that `serve` handles.

use std::io;

use retrial_real::NodeSockets;
use tokio::signal::unix::{Signal, SignalKind, signal};

/// SIGINT and SIGTERM, which stop the nodes.
pub(super) struct Stops {
    interrupt: Signal,
    terminate: Signal,
}

impl Stops {
    pub(crate) fn listen() -> io::Result<Self> {
        let interrupt = signal(SignalKind::interrupt())?;
        let terminate = signal(SignalKind::terminate())?;
        Ok(Stops { interrupt, terminate })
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
pub(super) struct Cuts {
    cut: Signal,
    join: Signal,
}

impl Cuts {
    pub(crate) fn listen() -> io::Result<Self> {
        let cut = signal(SignalKind::user_defined1())?;
        let join = signal(SignalKind::user_defined2())?;
        Ok(Cuts { cut, join })
    }

    /// Handles the next signal, and returns the message for the user.
    pub(crate) async fn obey(&mut self, link: &NodeSockets) -> &'static str {
        let is_connected = tokio::select! {
            biased;
            _ = self.cut.recv() => false,
            _ = self.join.recv() => true,
        };
        link.set_connected(is_connected);
        match is_connected {
            true => "reconnected to the other nodes\n",
            false => "partitioned from the other nodes until SIGUSR2\n",
        }
    }
}
