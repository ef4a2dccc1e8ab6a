//! Real programs in place of simulated clients.

use indexmap::IndexMap;

use crate::{GroupPlan, Plan, ProducerPlan};

/// A command and its arguments.
pub type Command = Vec<String>;

/// The environment variables of a program. {member} is its machine's name, with `-` for `/`, and {i} its number.
pub type Environment = IndexMap<String, String>;

impl Plan {
    /// False if real time or a real server takes part.
    pub fn is_repeatable(&self) -> bool {
        !self.run.real_time && self.services.values().all(|service| service.real.is_none())
    }

    /// True if a real program takes part.
    pub fn has_programs(&self) -> bool {
        self.producers.values().any(ProducerPlan::is_program)
            || self.groups.values().any(GroupPlan::is_program)
    }
}

impl ProducerPlan {
    /// True if a real program takes its place.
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
