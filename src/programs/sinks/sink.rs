//! The interface of a kind of destination.

use std::{future::ready, path::Path, sync::Arc};

use retrial_env::{BoxFuture, Env};
use retrial_history::{EventId, NodeName, RecordId};
use retrial_kernel::FileObserver;
use retrial_plan::{Command, StateExpectation};
use retrial_types::Timestamp;
use retrial_wire::Payload;

use crate::{
    context::{Context, StartError},
    dialogue::Dialogue,
};

/// A machine's name, and what is wrong with its set-up.
pub type SetupError = (NodeName, String);

/// Creates a sink in the simulation, before the machines of real programs exist.
pub(crate) type Factory = Box<dyn FnOnce(&Context) -> Result<Arc<dyn Sink>, StartError> + Send>;

/// One run of a real program.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Process {
    /// Its machine.
    pub machine: NodeName,
    /// The start count of that machine.
    pub start: u32,
}

/// A printed line, with its stream.
pub type Line = (retrial_kernel::Output, String);

/// A record that a program has sent.
#[allow(missing_docs)]
pub struct SentRecord<'r> {
    pub id: &'r RecordId,
    pub topic: &'r str,
    pub payload: &'r Payload,
    pub timestamp: Timestamp,
}

/// Work of a server that may still change its data, although its client may have given up on it.
pub struct Pending {
    /// The server's machine.
    pub server: NodeName,
    /// A clause: "it is still executing `…`". `None` for a wait that may rightly last forever, like that of a standby.
    pub what: Option<String>,
}

/// All destinations of one kind in a trial. Every sink gets every call, and ignores those that are not for it.
///
/// Recording an event may trigger a step that calls the sink again, so a sink must hold no lock while it records.
#[allow(unused_variables)]
pub trait Sink: Send + Sync {
    /// Returns the command line of a server that it manages.
    fn command(&self, server: &str) -> Option<Command> {
        None
    }

    /// Prepares a server's working directory on the host, before each start.
    ///
    /// # Errors
    /// The message ends the trial as a set-up error.
    fn install(&self, server: &str, directory: &Path) -> Result<(), String> {
        Ok(())
    }

    /// Returns what runs beside a server until that ends, such as a relay. It must call
    /// [`Server::on_listening`](crate::Server::on_listening). Without one, a server is ready once its port is open.
    /// The server runs in `env`, whose network the sink may wrap.
    fn serve(&self, server: &str, env: &mut Env) -> Option<BoxFuture<'static, ()>> {
        None
    }

    /// See [`retrial_kernel::Observer::runs_on_after_wake`].
    fn runs_on_after_wake(&self, server: &str) -> bool {
        false
    }

    /// True if it records what programs write to this host. Requests to other hosts are recorded as unknown changes.
    fn understands(&self, host: &str) -> bool {
        false
    }

    /// Returns what follows a new connection to this host, if it knows the protocol.
    fn dialogue(&self, host: &str) -> Option<Box<dyn Dialogue>> {
        None
    }

    /// True if one write of a client is a message of its protocol that has no response.
    fn is_one_way(&self, bytes: &[u8]) -> bool {
        false
    }

    /// Returns its observer of a machine's files, at each start. An earlier observer may just have stopped the machine
    /// when this one is called.
    fn file_observer(&self, machine: &str) -> Option<Arc<dyn FileObserver>> {
        None
    }

    /// A process has printed a line.
    fn on_line(&self, by: &Process, line: &Line, printed: EventId) {}

    /// A process has sent a record.
    fn on_record(&self, by: &Process, record: &SentRecord<'_>, sent: EventId) {}

    /// Returns a mistake in the scenario, once it is certain.
    fn setup_error(&self) -> Option<SetupError> {
        None
    }

    /// Returns what the trial should wait for before it ends.
    fn pending(&self) -> BoxFuture<'_, Vec<Pending>> {
        Box::pin(ready(Vec::new()))
    }

    /// The trial has stopped waiting for a server's pending work.
    fn on_cut_off(&self, server: &str, reason: &str) {}

    /// Observes for the last time, if the trial has healed. Returns a mistake in the scenario that shows only now.
    fn finish(&self) -> BoxFuture<'_, Option<SetupError>> {
        Box::pin(ready(None))
    }

    /// Runs the query of an expectation about one of its destinations, after [`Sink::finish`].
    fn query<'s>(
        &'s self,
        state: &'s StateExpectation,
    ) -> Option<BoxFuture<'s, Result<String, String>>> {
        None
    }

    /// The trial has ended, in any way. Called for each process that has run, with the lines that it left unterminated.
    fn on_end(&self, of: &Process, unterminated: &[Line]) {}
}
