//! Real programs that replace simulated clients.

use std::time::Duration;

use indexmap::IndexMap;

use crate::{GroupPlan, Plan, ProducerPlan, host_name};

/// A command and its arguments.
pub type Command = Vec<String>;

/// A program's environment variables. `{member}` expands to its machine name, with `/` replaced by `-`, and `{i}` to
/// its number.
pub type Environment = IndexMap<String, String>;

/// Replaces `{member}` and `{i}` as in an [`Environment`], for the machine with this number in its group, from 1.
pub fn expand_member(text: &str, machine: &str, number: usize) -> String {
    text.replace("{member}", &host_name(machine)).replace("{i}", &number.to_string())
}

/// The default of `grace-period`: that of `terminationGracePeriodSeconds` in Kubernetes.
const GRACE_PERIOD: Duration = Duration::from_secs(30);

impl Plan {
    /// True if this machine runs a real program.
    pub fn runs_program(&self, machine: &str) -> bool {
        self.grace_period(machine).is_some()
    }

    /// Returns the time between SIGTERM and SIGKILL for the real program of a machine; `None` if it has none.
    pub fn grace_period(&self, machine: &str) -> Option<Duration> {
        let given = match (self.producers.get(machine), self.servers.get(machine)) {
            (Some(producer), _) => producer.is_program().then_some(producer.grace_period),
            (_, Some(server)) => Some(server.grace_period),
            _ => self
                .group_of(machine)
                .and_then(|(_, it)| it.is_program().then_some(it.grace_period)),
        };
        Some(given?.map_or(GRACE_PERIOD, |period| period.0))
    }

    /// True if the trial is deterministic, which it is unless it uses a real server.
    pub fn is_repeatable(&self) -> bool {
        self.services.values().all(|service| service.real.is_none())
    }

    /// True if the trial runs a real program: a client, a server, or the command of an expectation.
    pub fn has_programs(&self) -> bool {
        !self.servers.is_empty()
            || self.final_states().any(|(_, state)| state.command.is_some())
            || self.producers.values().any(ProducerPlan::is_program)
            || self.groups.values().any(GroupPlan::is_program)
    }

    /// True if it needs more than the simulator: real programs, their peers, Apache Kafka or a schema.
    pub fn needs_host(&self) -> bool {
        self.has_programs()
            || self.run.apache_kafka.is_some()
            || self.setup != crate::SetupPlan::default()
            || !(self.services.is_empty() && self.callers.is_empty())
            || self.producers.values().any(ProducerPlan::has_schema)
    }
}

impl ProducerPlan {
    /// True if the producer is a real program.
    pub fn is_program(&self) -> bool {
        self.program.is_some()
    }
}

impl GroupPlan {
    /// True if its members run a real program.
    pub fn is_program(&self) -> bool {
        self.program.is_some()
    }
}
