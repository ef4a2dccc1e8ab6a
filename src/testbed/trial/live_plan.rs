//! The plan of a running trial, which gets further steps if the trial branches at a checkpoint.

use std::{
    ops::Deref,
    sync::{Arc, OnceLock},
};

use retrial_plan::Plan;

/// A handle to a trial's current plan; cheap to clone.
#[derive(Clone)]
pub(crate) struct LivePlan {
    first: Arc<Plan>,
    branch: Arc<OnceLock<Arc<Plan>>>,
}

impl LivePlan {
    pub(crate) fn new(first: Arc<Plan>) -> Self {
        LivePlan { first, branch: Arc::default() }
    }

    /// Replaces the plan for all clones of this handle.
    pub(crate) fn branch(&self, plan: Arc<Plan>) {
        assert!(self.branch.set(plan).is_ok(), "a trial branches only once");
    }

    pub(crate) fn current(&self) -> &Arc<Plan> {
        self.branch.get().unwrap_or(&self.first)
    }
}

impl Deref for LivePlan {
    type Target = Plan;

    fn deref(&self) -> &Plan {
        self.current()
    }
}
