//! Drives the trial of `[setup]`, and gives the other trials the files that it has left.

use std::sync::Arc;

use crate::Observations;
use retrial_history::NodeName;
use retrial_machines::Status;
use retrial_plan::Plan;
use retrial_processes::{DirectoriesError, TrialDirectories};

use super::{Ended, Hosted, POLL_INTERVAL};

/// The machine that runs the commands.
pub(in crate::runner) const SETUP: &str = "setup";

/// How much of a plan the commands are given.
#[derive(Clone, Copy, PartialEq, Hash)]
pub(in crate::runner) enum Scope {
    /// The servers with a kind.
    Stores,
    /// All but the topics.
    Peers,
    All,
}

impl Scope {
    /// True if a program has asked for something that may have been left out. Once true, it stays so.
    pub fn is_exceeded(self, plan: &Plan, seen: &Observations) -> bool {
        let has_other_peer = || seen.peers.keys().any(|(host, _)| !plan.servers.contains_key(host));
        match self {
            Scope::Stores => !seen.unknown_topics.is_empty() || has_other_peer(),
            Scope::Peers => !seen.unknown_topics.is_empty(),
            Scope::All => false,
        }
    }
}

/// What a trial has to do with `[setup]`.
#[derive(Default)]
pub(in crate::runner) enum Stage {
    /// Its plan has none.
    #[default]
    Only,
    /// It runs the commands in these directories, and ends early if they exceed the scope.
    Setup(Arc<TrialDirectories>, Scope),
    /// It begins with copies of these directories. The listed servers have their own, and other programs the commands'.
    After(Arc<TrialDirectories>, Vec<String>),
}

impl Stage {
    pub(super) fn scope(&self) -> Option<Scope> {
        if let Stage::Setup(_, scope) = self { Some(*scope) } else { None }
    }

    pub(super) fn directories(
        &self,
        plan: &Plan,
        seed: u64,
    ) -> Result<Arc<TrialDirectories>, DirectoriesError> {
        let (earlier, servers) = match self {
            Stage::Only => return TrialDirectories::new(plan, seed).map(Arc::new),
            Stage::Setup(directories, _) => return Ok(Arc::clone(directories)),
            Stage::After(earlier, servers) => (earlier, servers),
        };
        let mut directories = TrialDirectories::new(plan, seed)?;
        let members = plan.groups.values().flat_map(|group| &group.members);
        for machine in plan.producers.keys().chain(plan.servers.keys()).chain(members) {
            directories.inherit(
                machine,
                earlier,
                if servers.contains(machine) { machine } else { SETUP },
            );
        }
        Ok(Arc::new(directories))
    }
}

impl Hosted<'_> {
    /// Waits until the commands have ended, and then shuts the servers down.
    pub(super) async fn await_commands(&self, scope: Scope) -> Ended<()> {
        let limit = self.plan.limit();
        let deadline = self.world.now() + limit.0;
        let problem = loop {
            if scope.is_exceeded(&self.plan, &self.real.probes.observations(&self.real.context)) {
                return Ok(());
            }
            let (status, is_late) = (self.machines.status(SETUP), self.world.now() >= deadline);
            self.check_setup(is_late || matches!(status, Some(Status::Ended | Status::Down)))?;
            match status {
                Some(Status::Ended) => return self.stop_servers().await,
                Some(Status::Down) => break "Check the command and its environment".to_owned(),
                _ if is_late => {
                    break format!(
                        "it did not end within {limit}. Start a program that keeps running with `&`"
                    );
                }
                _ => self.world.sleep(POLL_INTERVAL).await,
            }
        };
        Err(self.fail_setup((SETUP.into(), problem)))
    }

    /// Stops them in the reverse order of their starts, since one may need those before it.
    async fn stop_servers(&self) -> Ended<()> {
        for (name, server) in self.plan.servers.iter().rev() {
            let node = NodeName::from(name.as_str());
            let killed_at = self.world.now() + self.plan.grace_period(name).unwrap_or_default();
            self.machines.shut_down(&node, None);
            while self.machines.is_shutting_down(name) {
                self.world.sleep(POLL_INTERVAL).await;
            }
            let is_clean =
                self.machines.status(name) == Some(Status::Ended) && self.world.now() < killed_at;
            if server.kind.is_some() && !is_clean {
                let what = "it did not shut down after the set-up commands, so their data may be lost. Check its `config`";
                return Err(self.fail_setup((node, what.into())));
            }
        }
        Ok(())
    }
}
