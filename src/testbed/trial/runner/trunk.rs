//! The trial without further faults, from which a worker process forks one branch after the other.
//!
//! A worker gets the index of a branch from its parent, and responds with one [`Response`] as a line of JSON.

use std::{
    io::{self, BufRead as _, BufReader, Read as _, Write as _},
    net::Shutdown,
    os::unix::net::UnixStream,
    sync::Arc,
    time::Duration,
};

use retrial_kernel::Checkpoint;
use retrial_plan::Plan;
use rustix::process::{Pid, WaitOptions, waitpid};
use serde::{Deserialize, Serialize};

use crate::programs::{Snapshot, TrialDirectories};

/// How often a worker starts its trunk again because a branch has changed files, before it gives up.
const MAX_RESTARTS: usize = 3;

/// The reason for a missing response.
pub(super) const DIED: &str = "a fork of Retrial has died";

/// A trial whose plan is that of the trunk with further steps.
#[derive(Clone, Debug)]
pub struct Branch {
    /// Its whole plan.
    pub plan: Arc<Plan>,
    /// The virtual time at which the first of the further steps is expected to fire. A wrong time only costs speed.
    pub at: Duration,
}

/// The result of a request for a branch.
#[derive(Serialize, Deserialize)]
pub(super) enum Response<T> {
    /// The digest of the trial, and its summary.
    Finished(String, T),
    /// This trial has to run from its start.
    Skipped,
    /// All trials have to run from their start, for this reason. The worker is no longer usable.
    Failed(String),
}

/// The connection between a process and a fork of it. The child exits when it drops its end, and the parent waits for that.
pub(super) struct Link {
    socket: BufReader<UnixStream>,
    /// `None` in the child.
    child: Option<Pid>,
}

impl Link {
    /// Forks this process, and returns in both.
    pub(super) fn fork() -> io::Result<Link> {
        let (parent, child) = UnixStream::pair()?;
        let pid = retrial_kernel::fork()?.and_then(Pid::from_raw);
        let socket = BufReader::new(if pid.is_some() { parent } else { child });
        Ok(Link { socket, child: pid })
    }

    pub(super) fn is_child(&self) -> bool {
        self.child.is_none()
    }

    /// Sends a line. A failure shows when the next one is received.
    pub(super) fn send(&mut self, message: &impl Serialize) {
        let line = serde_json::to_string(message).expect("messages have string keys") + "\n";
        let _ = self.socket.get_mut().write_all(line.as_bytes());
    }

    /// Returns the next line; `None` if the other process has closed its end or died.
    pub(super) fn receive<T: serde::de::DeserializeOwned>(&mut self) -> Option<T> {
        let mut line = String::new();
        self.socket.read_line(&mut line).ok()?;
        line.ends_with('\n')
            .then(|| serde_json::from_str(&line).expect("both ends are this program"))
    }
}

impl Drop for Link {
    fn drop(&mut self) {
        let Some(child) = self.child else { std::process::exit(0) };
        // Later forks have copies of this end, so closing it would not suffice.
        let _ = self.socket.get_ref().shutdown(Shutdown::Write);
        let _ = self.socket.read_to_end(&mut Vec::new());
        let _ = waitpid(Some(child), WaitOptions::empty());
    }
}

/// What a trial does after [`Trunk::serve`].
pub(super) enum Next {
    Continue,
    /// It is a branch now, with this plan.
    Branch(Arc<Plan>),
    /// It is no longer needed, or no longer usable.
    Stop,
}

/// The state of a worker process.
pub(super) struct Trunk {
    parent: Link,
    branches: Vec<Branch>,
    /// The branch that has been requested, and has no response yet.
    requested: Option<usize>,
    /// In the process of a branch: its index, and the connection to the worker.
    pub branch: Option<(usize, Link)>,
    restarts: usize,
    /// True if the running trial has been stopped in order to start it again.
    pub is_spoiled: bool,
}

impl Trunk {
    pub(super) fn new(parent: Link, branches: Vec<Branch>) -> Self {
        Trunk { parent, branches, requested: None, branch: None, restarts: 0, is_spoiled: false }
    }

    /// Waits for a request unless one is open. Returns `None` if no further one will come.
    pub(super) fn requested(&mut self) -> Option<usize> {
        self.requested = self.requested.or_else(|| self.parent.receive());
        self.requested
    }

    fn respond(&mut self, response: &impl Serialize) {
        self.requested = None;
        self.parent.send(response);
    }

    /// Responds that the open request, if any, cannot be served.
    pub(super) fn skip(&mut self) {
        if self.requested.is_some() {
            self.respond(&Response::<()>::Skipped);
        }
    }

    /// Runs the branches that are due until `until`. `has_missed` tells whether a further step of a plan would already
    /// have fired.
    pub(super) fn serve(
        &mut self,
        until: Duration,
        directories: &TrialDirectories,
        has_missed: impl Fn(&Plan) -> bool,
    ) -> Next {
        self.try_serve(until, directories, has_missed).unwrap_or_else(|reason| {
            match self.branch.take() {
                Some((_, mut worker)) => worker.send(&Response::<()>::Failed(reason)),
                None => self.respond(&Response::<()>::Failed(reason)),
            }
            // This kills the programs, and their directories are then removed.
            std::process::exit(0)
        })
    }

    fn try_serve(
        &mut self,
        until: Duration,
        directories: &TrialDirectories,
        has_missed: impl Fn(&Plan) -> bool,
    ) -> Result<Next, String> {
        let of_files = |error| format!("the programs' files cannot be restored: {error}");
        let mut saved: Option<(Checkpoint, Snapshot)> = None;
        let next = loop {
            let Some(index) = self.requested() else { break Next::Stop };
            let Branch { plan, at } = self.branches[index].clone();
            if at > until {
                break Next::Continue;
            }
            if has_missed(&plan) {
                self.skip();
                continue;
            }
            let (mut checkpoint, files) = match saved.take() {
                Some(saved) => saved,
                None => (Checkpoint::take()?, directories.snapshot().map_err(of_files)?),
            };
            checkpoint.copy()?;
            let mut link = Link::fork().map_err(|error| format!("fork failed: {error}"))?;
            if link.is_child() {
                self.branch = Some((index, link));
                return checkpoint.adopt().map(|()| Next::Branch(plan));
            }
            let response: Option<serde_json::Value> = link.receive();
            drop(link);
            checkpoint.discard()?;
            self.respond(&response.ok_or(DIED)?);
            let restored = files.restore();
            saved = Some((checkpoint, files));
            match restored {
                Ok(()) => {}
                Err(error) if self.restarts == MAX_RESTARTS => return Err(of_files(error)),
                Err(_) => {
                    self.restarts += 1;
                    self.is_spoiled = true;
                    break Next::Stop;
                }
            }
        };
        saved.map_or(Ok(()), |(checkpoint, _)| checkpoint.release())?;
        Ok(next)
    }
}
