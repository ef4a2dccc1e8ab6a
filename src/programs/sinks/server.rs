//! The state of one server: whether it is ready, and whether its set-up has failed.

use std::time::Duration;

use retrial_env::Lock;
use retrial_history::{FaultKind, MachineEvent, NodeName, ProgramEvent};
use retrial_machines::Machines;
use retrial_plan::{Plan, ServerPlan, Span};

/// How often a server that is not ready is tried again.
pub const RETRY_INTERVAL: Duration = Duration::from_millis(50);

/// A real server, with or without a kind.
#[allow(missing_docs)]
pub struct Server {
    pub name: NodeName,
    pub plan: ServerPlan,
    machines: Machines,
    state: Lock<State>,
}

#[derive(Default)]
struct State {
    /// The start count of its latest run.
    start: u32,
    /// The start count of the last run in which it became ready.
    listened: Option<u32>,
    setup_error: Option<String>,
    is_stopped_by_sink: bool,
}

impl Server {
    pub(crate) fn new(name: &str, plan: &Plan, machines: &Machines) -> Self {
        Server {
            name: name.into(),
            plan: plan.servers[name].clone(),
            machines: machines.clone(),
            state: Lock::default(),
        }
    }

    /// Notes the start count of a new run.
    pub fn on_start(&self, start: u32) {
        self.state.lock().start = start;
    }

    /// Records that the current run accepts connections.
    pub fn on_listening(&self) {
        let mut state = self.state.lock();
        state.listened = Some(state.start);
        drop(state);
        self.machines.record(&self.name, None, ProgramEvent::Listening { port: self.plan.port() });
    }

    /// True if it has ever been ready.
    pub fn has_listened(&self) -> bool {
        self.state.lock().listened.is_some()
    }

    /// True if it accepts connections now.
    pub fn is_ready(&self) -> bool {
        self.state.lock().listened.is_some_and(|start| self.machines.runs(&self.name, start))
    }

    /// Returns the signal to shut down the current run, which its program then does not get. The run ends with the task
    /// of [`Sink::serve`](crate::Sink::serve).
    pub(crate) fn take_shutdown_signal(&self) -> impl Future<Output = ()> + use<> {
        self.state.lock().is_stopped_by_sink = true;
        self.machines.shutdown_signal(&self.name)
    }

    /// True if its sink has taken the signal to shut down.
    pub fn is_stopped_by_sink(&self) -> bool {
        self.state.lock().is_stopped_by_sink
    }

    /// Counts a call of this kind. True if a step makes it fail.
    pub(crate) fn fails_call(&self, what: &str) -> bool {
        self.machines.with_failures(&self.name, |it, now| it.on_call(what, None, now)).is_some()
    }

    /// Returns for how long a step delays the commit that this machine is about to make, and records the fault.
    pub(crate) fn commit_delay(&self, client: &str) -> Option<Duration> {
        let delay = self.machines.with_failures(&self.name, |it, _| it.on_commit(client))?;
        let what = format!("a commit of {client} is delayed for {}", Span(delay)).into();
        self.machines.record(
            &self.name,
            None,
            MachineEvent::Fault { fault: FaultKind::DelayedCommit, what },
        );
        Some(delay)
    }

    /// Ends the trial with a set-up error.
    pub fn fail(&self, why: String) {
        self.state.lock().setup_error.get_or_insert(why);
    }

    /// Returns the first error that was passed to [`Self::fail`].
    pub fn setup_error(&self) -> Option<String> {
        self.state.lock().setup_error.clone()
    }
}
