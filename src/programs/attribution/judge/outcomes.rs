//! The permitted outcomes of an input. Each is a list of effects, and an input is complete once it has all effects of one.
//!
//! | outcome | its effects |
//! |---|---|
//! | the usual one | each hand-written `effect`, and each output in `causes` |
//! | a second provider or a mirror | the same: its output is the effect that it replaces |
//! | an alternative, hand-written or in `permit` | that one |
//! | a rejection for good | the other outputs in `causes` or, if `permit` has it, none |
//! | that of a bad record, or of one that its sender did not owe | none |
//!
//! Callers say which effects an input has, since that may or may not include aborted sends and proposed patches.

use crate::judge::{Judge, ids::InputIndex, ledger::Rejection};

impl Judge<'_> {
    /// Returns the effects of the usual outcome that an input lacks.
    pub fn missing(&self, work: InputIndex, has: impl Fn(usize) -> bool) -> Vec<usize> {
        let mut usual = self.spec.owed(&self.class(work));
        usual.retain(|effect| !has(*effect));
        usual
    }

    /// True if an input lacks an effect of the usual outcome so far.
    pub fn lacks_effect(&self, work: InputIndex) -> bool {
        !self.missing(work, |effect| self.ledger.inputs[work].count(effect) > 0).is_empty()
    }

    /// True if an input has another outcome than the usual one.
    pub fn has_other_outcome(&self, work: InputIndex, has: impl Fn(usize) -> bool) -> bool {
        self.is_put_aside(work, &has)
            || self.after_rejection(work).is_some_and(|effects| effects.into_iter().all(has))
    }

    /// True if an input has an outcome without any of its usual outputs, and so has no share in a total either.
    pub fn is_put_aside(&self, work: InputIndex, has: impl Fn(usize) -> bool) -> bool {
        let owes_nothing = match &self.ledger.inputs[work].rejection {
            Some(Rejection { by, .. }) => self.spec.setup.contract.permits_rejection_by(by),
            None => self.ledger.is_waived(work),
        };
        owes_nothing || self.spec.alternatives().any(has)
    }

    /// Returns what an input still owes after a service has rejected it for good. A hand-written effect may show the rejected work.
    pub fn after_rejection(&self, work: InputIndex) -> Option<Vec<usize>> {
        let (rejected, class) =
            (&self.ledger.inputs[work].rejection.as_ref()?.effects, self.class(work));
        let caused = self.spec.required().flat_map(|destination| destination.effects(&class));
        Some(caused.filter(|effect| !rejected.contains(effect)).collect())
    }
}
