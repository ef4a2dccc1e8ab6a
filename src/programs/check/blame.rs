//! Tells the faults that are shown to cause a finding from those that were only seen with it.
//!
//! A trial has many rounds, and what one fault leaves behind may do its harm during another. So a fault is blamed only by a
//! trial that has no other, since the reference has shown what happens without any, or by one that passes without it.
//! `reduce` runs such trials.

use retrial_types::SortedSet;

use crate::attempt::{Attempt, Tried};
use crate::claims::Origin;
use crate::space::{Fault, add_condition, is_part};

/// What is known about the faults behind a finding.
#[derive(Clone, Debug, Default)]
pub(crate) struct Blame {
    /// The faults that cause it. A pair is listed only if neither of its faults suffices.
    pub under: Vec<Vec<Fault>>,
    /// The faults of the rounds that had both a record and its violation.
    pub seen: SortedSet<Vec<Fault>>,
    /// The trials of the rounds whose records went wrong only in a later round, one for each kind of fault.
    pub suspects: Vec<Attempt>,
}

impl Blame {
    /// Returns what one violation in this round shows.
    pub fn of_violation(tried: &Tried, origin: Origin) -> Blame {
        let Tried { attempt, injected, .. } = tried;
        if tried.has_inherited(origin) {
            return Blame { suspects: vec![attempt.of_origin(origin)], ..Blame::default() };
        }
        let under = Vec::from_iter(attempt.is_isolated().then(|| injected.clone()));
        Blame { under, seen: [injected.clone()].into(), suspects: Vec::new() }
    }

    /// Returns the faults of a round that has no verdict. They are where to look, and accuse nobody.
    pub fn of_round(tried: &Tried) -> Blame {
        let seen = SortedSet::from_iter([tried.faults()]);
        Blame { under: vec![tried.faults()], seen, suspects: Vec::new() }
    }

    pub fn merge(&mut self, other: Blame) {
        other.under.into_iter().for_each(|faults| add_condition(&mut self.under, faults));
        self.seen.extend(other.seen);
        for suspect in other.suspects {
            let kinds = suspect.round().kinds();
            if self.suspects.iter().all(|known| known.round().kinds() != kinds) {
                self.suspects.push(suspect);
            }
        }
    }

    /// True if these faults, or a part of them, are known to cause it.
    pub fn explains(&self, faults: &[Fault]) -> bool {
        self.under.iter().any(|known| is_part(known, faults))
    }

    /// Returns the faults that were seen with it, and not tried alone.
    pub fn unproven(&self) -> Vec<Vec<Fault>> {
        let mut all = Vec::new();
        // A round without faults may follow some, in a reduction.
        for faults in self.seen.iter().filter(|faults| !faults.is_empty() && !self.explains(faults))
        {
            add_condition(&mut all, faults.clone());
        }
        all
    }
}
