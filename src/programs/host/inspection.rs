//! Looks into the programs of a trial that is run again for that purpose. No verdict comes from such a trial.

use std::{collections::BTreeMap, io, sync::Arc};

use retrial_env::{BoxFuture, Lock};
use retrial_history::{ClientEvent, Event, EventId, NodeName, ProgramEvent, Watcher};
use retrial_kernel::{Program, StackDump};
use retrial_plan::StateExpectation;
use retrial_processes::preload_in_node;
use tokio::sync::Notify;

const SCRIPT: &str = include_str!("inspection.cjs");

/// How the script's writes to stderr begin. The number of a stack follows and, the first time, a line break and its text.
const MARK: &str = "\x1eretrial-stack ";

/// What to find out.
#[derive(Clone, Debug)]
pub enum Inspection {
    /// The trial ends at this event, which an earlier run has recorded. Up to there it is the same trial. The program of
    /// `machine` is asked for its stacks, and then the queries are run.
    #[allow(missing_docs)]
    At { event: Box<Event>, machine: NodeName, queries: Vec<StateExpectation> },
    /// Node.js reports the stack of each request. That changes the timing of the trial.
    NodeRequests,
}

/// The results of an [`Inspection`].
#[derive(Clone, Default, Debug)]
pub struct Inspected {
    /// One for each process. Empty if the machine was down, or if the trial did not repeat.
    pub dumps: Vec<StackDump>,
    /// The rows or the error of each query.
    pub results: Vec<Result<String, String>>,
    /// The stack of each event for which [`is_request`] is true, as V8 prints it.
    pub requests: BTreeMap<EventId, Arc<str>>,
}

/// True for the events that are recorded within the system call that writes a request.
pub fn is_request(event: &Event) -> bool {
    use ProgramEvent::{PeerRequested, Sent, TransactionEnding};
    matches!(event.kind.client(), Some(ClientEvent::CommitInvoked { .. }))
        || matches!(
            event.kind.program(),
            Some(PeerRequested { .. } | Sent { .. } | TransactionEnding { .. })
        )
}

/// Carries out an inspection in one trial.
pub struct Inspector {
    /// What it is to find out.
    pub inspection: Inspection,
    reached: Notify,
    /// What it has found out so far.
    pub inspected: Lock<Inspected>,
    /// The stacks of Node.js by machine: the latest one, and all by their numbers.
    reported: Lock<BTreeMap<NodeName, Reported>>,
}

#[derive(Default)]
struct Reported {
    latest: Arc<str>,
    by_number: BTreeMap<String, Arc<str>>,
}

impl Inspector {
    /// Returns one that has to watch the trial's history.
    pub fn new(inspection: Inspection) -> Arc<Self> {
        let (reached, inspected, reported) = Default::default();
        Arc::new(Inspector { inspection, reached, inspected, reported })
    }

    /// Completes at the event of the inspection, if it is polled before that.
    pub async fn reached(self: Arc<Self>) {
        self.reached.notified().await;
    }

    /// Returns [`Self::reached`] if the program of this machine is to be asked.
    pub(crate) fn signal_for(self: &Arc<Self>, node: &str) -> Option<BoxFuture<'static, ()>> {
        let is_asked =
            matches!(&self.inspection, Inspection::At { machine, .. } if **machine == *node);
        is_asked.then(|| Box::pin(Arc::clone(self).reached()) as _)
    }

    pub(crate) fn prepare(&self, program: &mut Program) -> io::Result<()> {
        match self.inspection {
            Inspection::At { .. } => Ok(()),
            Inspection::NodeRequests => preload_in_node(program, "inspection.cjs", SCRIPT),
        }
    }

    /// Returns true if these bytes are a report of the script, and no output of the program.
    pub(crate) fn take_report(&self, node: &NodeName, bytes: &[u8]) -> bool {
        let Some(report) = bytes.strip_prefix(MARK.as_bytes()) else { return false };
        let report = String::from_utf8_lossy(report);
        let mut all = self.reported.lock();
        let Reported { latest, by_number } = all.entry(node.clone()).or_default();
        *latest = match report.split_once('\n') {
            Some((number, stack)) => {
                by_number.insert(number.to_owned(), stack.into());
                Arc::clone(&by_number[number])
            }
            None => by_number.get(&*report).cloned().unwrap_or_default(),
        };
        matches!(self.inspection, Inspection::NodeRequests)
    }
}

impl Watcher for Inspector {
    fn observe(&self, event: &Event) {
        match &self.inspection {
            // Comparing all of it keeps a trial that does not repeat from showing another moment.
            Inspection::At { event: wanted, .. } if event.id == wanted.id && *event == **wanted => {
                self.reached.notify_waiters();
            }
            Inspection::NodeRequests if is_request(event) => {
                let machine = retrial_model::machine_of(&event.node);
                if let Some(Reported { latest, .. }) = self.reported.lock().get(machine) {
                    self.inspected.lock().requests.insert(event.id, Arc::clone(latest));
                }
            }
            _ => {}
        }
    }
}
