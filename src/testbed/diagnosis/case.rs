//! The input of diagnosis.

use std::ops::Deref;

use retrial_invariants::Invariants;
use retrial_model::Model;

/// The model of a history, to which it dereferences, and what the invariants know of its replicas.
pub(crate) struct Case<'a> {
    pub model: &'a Model<'a>,
    pub invariants: &'a Invariants<'a>,
}

impl<'a> Deref for Case<'a> {
    type Target = Model<'a>;

    fn deref(&self) -> &Model<'a> {
        self.model
    }
}

impl Case<'_> {
    /// True if the members of the group are real programs.
    pub(crate) fn runs_programs(&self, group: &str) -> bool {
        self.history.setup.groups.get(group).is_some_and(|group| group.program)
    }
}
