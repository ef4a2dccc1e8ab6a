//! Keeps the results of auxiliary trials for the other trials of this process.

use std::sync::{Arc, OnceLock};

use retrial_env::Lock;

/// The most results that are kept.
const CAPACITY: usize = 16;

/// The latest results of a function, each of which only one thread computes.
pub(super) struct Memo<K, V>(Lock<Vec<(K, Arc<OnceLock<V>>)>>);

impl<K: PartialEq + Clone, V: Clone> Memo<K, V> {
    pub fn new() -> Self {
        Memo(Lock::default())
    }

    pub fn get(&self, key: &K, compute: impl FnOnce() -> V) -> V {
        let mut all = self.0.lock();
        let at = all.iter().position(|(known, _)| known == key);
        let slot = at.map(|at| all.remove(at).1).unwrap_or_default();
        all.insert(0, (key.clone(), Arc::clone(&slot)));
        all.truncate(CAPACITY);
        drop(all);
        slot.get_or_init(compute).clone()
    }
}
