//! The input of diagnosis.

use std::{cell::OnceCell, ops::Deref};

use retrial_invariants::{Invariants, Violation};
use retrial_model::{Model, machine_of};

use crate::diagnosis::faults::{Fault, faults_of};

/// The model of a history, to which it dereferences, and what the invariants know of its replicas.
pub(crate) struct Case<'a> {
    pub model: &'a Model<'a>,
    pub invariants: &'a Invariants<'a>,
    all_faults: OnceCell<Vec<Fault<'a>>>,
}

impl<'a> Deref for Case<'a> {
    type Target = Model<'a>;

    fn deref(&self) -> &Model<'a> {
        self.model
    }
}

impl<'a> Case<'a> {
    pub(crate) fn new(model: &'a Model<'a>, invariants: &'a Invariants<'a>) -> Self {
        Case { model, invariants, all_faults: OnceCell::new() }
    }

    /// Returns the faults of all kinds, in the order in which they began.
    pub(crate) fn all_faults(&self) -> &[Fault<'a>] {
        self.all_faults.get_or_init(|| faults_of(self.model))
    }

    /// Returns the machines that run real programs or servers.
    pub(crate) fn real_machines(&self) -> impl Iterator<Item = &'a str> {
        let setup = &self.history.setup;
        let members = setup.groups.values().filter(|it| it.program).flat_map(|it| &it.members);
        let servers = setup.servers.iter().filter(|it| !setup.programs.contains(it));
        members.chain(&setup.programs).chain(servers).map(|it| &**it)
    }

    /// True if the client is part of a real program or server.
    pub(crate) fn is_real(&self, client: &str) -> bool {
        self.real_machines().any(|it| it == machine_of(client))
    }

    /// Returns the real machines that a violation of `of` involves: those in its evidence, or else those behind `of`.
    pub(crate) fn programs_in(&self, of: &str, violation: &Violation) -> Vec<&'a str> {
        let nodes = violation.why.iter().map(|it| machine_of(&self.history.event(it.event).node));
        let shown: Vec<_> =
            self.real_machines().filter(|it| nodes.clone().any(|node| node == *it)).collect();
        if !shown.is_empty() {
            return shown;
        }
        let is_caller = self.history.setup.callers.contains_key(of);
        let is_simulated = nodes.clone().any(|it| self.history.setup.producers.contains_key(it));
        let behind = self.real_machines().filter(|it| {
            is_caller || self.works_for(it, of) || (!is_simulated && self.writes_to(it, of))
        });
        behind.collect()
    }
}
