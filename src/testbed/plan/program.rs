//! Real programs that replace simulated clients.

use indexmap::IndexMap;

use crate::{GroupPlan, Plan, ProducerPlan};

/// A command and its arguments.
pub type Command = Vec<String>;

/// A program's environment variables. `{member}` expands to its machine name, with `/` replaced by `-`, and `{i}` to
/// its number.
pub type Environment = IndexMap<String, String>;

impl Plan {
    /// True if the trial is deterministic, which it is unless it uses real time or a real server.
    pub fn is_repeatable(&self) -> bool {
        !self.run.real_time && self.services.values().all(|service| service.real.is_none())
    }

    /// True if any client is a real program.
    pub fn has_programs(&self) -> bool {
        self.producers.values().any(ProducerPlan::is_program)
            || self.groups.values().any(GroupPlan::is_program)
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
