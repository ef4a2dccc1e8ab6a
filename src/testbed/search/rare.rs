//! Selects the plans with rare coverage, so that a long hunt spends more trials on them.
//!
//! The last seed of each window of 64 compares the window's plans and varies the rarest, so a seed's result still
//! depends only on its number. The hunt caches each plan's coverage, and reruns the plans that are not cached: those of
//! other shards, and those from before it was resumed.

use std::{collections::BTreeMap, ops::RangeInclusive};

use retrial_env::Lock;
use retrial_types::SortedSet;

/// The number of seeds that are compared.
pub(crate) const WINDOW: u64 = 64;
/// A state is rare if at most this many plans of a window reached it.
const RARE: usize = 2;
/// The most plans of a window that are kept.
const MAX_KEPT: usize = 3;

/// The states and coverage points that a trial reached.
pub(crate) type States = SortedSet<String>;

/// The coverage of recent plans, by search space and position in the window.
#[derive(Default)]
pub(crate) struct CoverageCache(Lock<BTreeMap<(String, u64), (u64, States)>>);

impl CoverageCache {
    pub(crate) fn insert(&self, space: &str, seed: u64, states: States) {
        self.0.lock().insert((space.to_owned(), seed % WINDOW), (seed, states));
    }

    pub(crate) fn get(&self, space: &str, seed: u64) -> Option<States> {
        let known = self.0.lock();
        let (of, states) = known.get(&(space.to_owned(), seed % WINDOW))?;
        (*of == seed).then(|| states.clone())
    }
}

/// Returns the window that ends with this seed, if one does.
pub(crate) fn window_before(seed: u64) -> Option<RangeInclusive<u64>> {
    (seed % WINDOW == WINDOW - 1).then(|| seed - (WINDOW - 1)..=seed)
}

/// Greedily selects the seeds with the most rare states, each with those states. A state counts only for the first seed
/// selected.
pub(crate) fn rarest(window: &[(u64, States)]) -> Vec<(u64, States)> {
    let mut counts: BTreeMap<&String, usize> = BTreeMap::new();
    for state in window.iter().flat_map(|(_, states)| states) {
        *counts.entry(state).or_default() += 1;
    }
    counts.retain(|_, count| *count <= RARE);
    let mut kept = Vec::new();
    while kept.len() < MAX_KEPT && !counts.is_empty() {
        let of_seeds = window.iter().map(|(seed, states)| {
            let rare: States =
                states.iter().filter(|it| counts.contains_key(it)).cloned().collect();
            (*seed, rare)
        });
        let (seed, rare) =
            of_seeds.max_by_key(|(_, rare)| rare.len()).expect("a seed has the state");
        counts.retain(|state, _| !rare.contains(*state));
        kept.push((seed, rare));
    }
    kept
}

#[cfg(test)]
mod tests {
    use super::*;

    fn states(names: &str) -> States {
        names.split(' ').map(str::to_owned).collect()
    }

    #[test]
    fn each_rare_state_keeps_one_plan() {
        let window = ["usual", "usual a", "usual a b", "usual c", "usual"].map(states);
        let window: Vec<_> = (10..).zip(window).collect();
        assert_eq!(rarest(&window), [(12, states("a b")), (13, states("c"))]);
        assert_eq!(rarest(&vec![(1, states("usual")); 3]), []);
    }

    #[test]
    fn the_cache_holds_one_window() {
        let cache = CoverageCache::default();
        cache.insert("groups", 3, states("a"));
        cache.insert("groups", 3 + WINDOW, states("b"));
        assert_eq!(cache.get("groups", 3), None);
        assert_eq!(cache.get("groups", 3 + WINDOW), Some(states("b")));
        assert_eq!(cache.get("queues", 3 + WINDOW), None);
    }
}
