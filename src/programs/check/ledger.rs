//! Holds the results of a search. Rounds can be recorded, and never removed.
//!
//! The results so far and the final ones are the same fold over those rounds, so the summary has all that was announced.

use retrial_types::SortedMap;

use crate::attempt::Tried;
use crate::outcome::Outcome;

/// What the rounds of a batch count as in the coverage.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Batch {
    Singles,
    Pairs,
    /// Only the last round of each pack is a pair. The others repeat its past.
    AimedPairs,
    Random,
    Uncounted,
}

/// The rounds of a search, which runs one batch of parallel jobs after the other.
pub(crate) struct Ledger {
    /// The results of the closed batches.
    pub closed: Outcome,
    pub batch: Batch,
    /// The rounds of the open batch by job, so that the order in which trials end does not matter.
    open: SortedMap<usize, Vec<Tried>>,
    /// By job, the titles of the failures that a trial with the whole idle timeout is about to confirm.
    pub suspected: SortedMap<usize, Vec<String>>,
}

impl Ledger {
    pub fn new(closed: Outcome) -> Self {
        let (open, suspected) = Default::default();
        Ledger { closed, batch: Batch::Uncounted, open, suspected }
    }

    pub fn record(&mut self, job: usize, rounds: impl IntoIterator<Item = Tried>) {
        self.open.entry(job).or_default().extend(rounds);
    }

    /// Returns the results of all rounds so far.
    pub fn outcome(&self) -> Outcome {
        let mut outcome = self.closed.clone();
        let mut rounds = Vec::from_iter(self.open.values().flatten());
        rounds.sort_by_key(|tried| tried.is_incidental);
        for tried in rounds {
            outcome.add(tried);
            let Some(fault) = tried.round().fault().filter(|_| tried.is_evidence()) else {
                continue;
            };
            let coverage = &mut outcome.coverage;
            match self.batch {
                Batch::Singles => coverage.faults.entry(fault).or_default().tried += 1,
                Batch::Pairs | Batch::AimedPairs => coverage.pairs.tried += 1,
                Batch::Random => coverage.random += 1,
                Batch::Uncounted => {}
            }
        }
        outcome.suspected = self.suspected.values().flatten().cloned().collect();
        outcome
    }

    /// Ends the batch, and returns its rounds for planning the next.
    pub fn close(&mut self) -> Vec<Tried> {
        (self.closed, self.batch) = (self.outcome(), Batch::Uncounted);
        let rounds = std::mem::take(&mut self.open).into_iter().flat_map(|(_, rounds)| rounds);
        rounds.filter(|tried| !tried.is_incidental).collect()
    }
}
