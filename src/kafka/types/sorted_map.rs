//! An ordered map backed by a sorted vector.
//!
//! It replaces `BTreeMap` for the small maps that dominate this code base. It is as fast for few entries, and each
//! instantiation compiles in a tenth of the time; `BTreeMap` used to take a third of the build. Insertion is O(n), so
//! use `BTreeMap` for a map that receives thousands of keys one by one in arbitrary order, especially if an untrusted
//! client chooses them. `collect` is O(n log n) and fine at any size.
//!
//! The existing crates do not fit: `litemap` has no set, `range` or `split_off`, `sorted_vector_map` always depends on
//! `quickcheck` and `itertools`, and both instantiate the standard sort for each type that is collected, which is slow
//! to compile.

use std::{
    borrow::Borrow,
    cmp::Ordering,
    fmt::{self, Debug, Formatter},
    iter, mem,
    ops::{Bound, Index, RangeBounds},
    slice, vec,
};

/// A map with the methods of `BTreeMap`, over a sorted vector.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct SortedMap<K, V> {
    /// Each key is greater than the one before.
    entries: Vec<(K, V)>,
}

type Pairs<'a, K, V> = iter::Map<slice::Iter<'a, (K, V)>, fn(&'a (K, V)) -> (&'a K, &'a V)>;
type PairsMut<'a, K, V> =
    iter::Map<slice::IterMut<'a, (K, V)>, fn(&'a mut (K, V)) -> (&'a K, &'a mut V)>;

fn pair<K, V>((key, value): &(K, V)) -> (&K, &V) {
    (key, value)
}

fn pair_mut<K, V>((key, value): &mut (K, V)) -> (&K, &mut V) {
    (key, value)
}

#[allow(missing_docs, reason = "as in the standard library")]
impl<K, V> SortedMap<K, V> {
    pub const fn new() -> Self {
        SortedMap { entries: Vec::new() }
    }

    pub fn len(&self) -> usize {
        self.entries.len()
    }

    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    pub fn clear(&mut self) {
        self.entries.clear();
    }

    pub fn iter(&self) -> Pairs<'_, K, V> {
        self.entries.iter().map(pair)
    }

    pub fn iter_mut(&mut self) -> PairsMut<'_, K, V> {
        self.entries.iter_mut().map(pair_mut)
    }

    pub fn keys(&self) -> impl DoubleEndedIterator<Item = &K> + ExactSizeIterator + Clone {
        self.entries.iter().map(|(key, _)| key)
    }

    pub fn values(&self) -> impl DoubleEndedIterator<Item = &V> + ExactSizeIterator + Clone {
        self.entries.iter().map(|(_, value)| value)
    }

    pub fn values_mut(&mut self) -> impl DoubleEndedIterator<Item = &mut V> + ExactSizeIterator {
        self.entries.iter_mut().map(|(_, value)| value)
    }

    pub fn into_values(self) -> impl DoubleEndedIterator<Item = V> + ExactSizeIterator {
        self.entries.into_iter().map(|(_, value)| value)
    }

    pub fn first_key_value(&self) -> Option<(&K, &V)> {
        self.entries.first().map(pair)
    }

    pub fn last_key_value(&self) -> Option<(&K, &V)> {
        self.entries.last().map(pair)
    }

    /// Removes the first entry, in O(n).
    pub fn pop_first(&mut self) -> Option<(K, V)> {
        (!self.is_empty()).then(|| self.entries.remove(0))
    }

    pub fn pop_last(&mut self) -> Option<(K, V)> {
        self.entries.pop()
    }

    pub fn retain(&mut self, mut keep: impl FnMut(&K, &mut V) -> bool) {
        self.entries.retain_mut(|(key, value)| keep(key, value));
    }
}

#[allow(missing_docs, reason = "as in the standard library")]
impl<K: Ord, V> SortedMap<K, V> {
    /// Returns the key's index, or the index at which it would be inserted.
    fn find<Q: Ord + ?Sized>(&self, key: &Q) -> Result<usize, usize>
    where
        K: Borrow<Q>,
    {
        self.entries.binary_search_by(|(own, _)| own.borrow().cmp(key))
    }

    pub fn contains_key<Q: Ord + ?Sized>(&self, key: &Q) -> bool
    where
        K: Borrow<Q>,
    {
        self.find(key).is_ok()
    }

    pub fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        self.find(key).ok().map(|at| &self.entries[at].1)
    }

    pub fn get_mut<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
    {
        self.find(key).ok().map(|at| &mut self.entries[at].1)
    }

    /// Inserts a value and returns the key's previous one.
    pub fn insert(&mut self, key: K, value: V) -> Option<V> {
        match self.find(&key) {
            Ok(at) => Some(mem::replace(&mut self.entries[at].1, value)),
            Err(at) => {
                self.entries.insert(at, (key, value));
                None
            }
        }
    }

    pub fn remove<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        self.find(key).ok().map(|at| self.entries.remove(at).1)
    }

    /// Removes the entries from this key on, and returns them.
    pub fn split_off(&mut self, from: &K) -> Self {
        let at = self.find(from).unwrap_or_else(|at| at);
        SortedMap { entries: self.entries.split_off(at) }
    }

    pub fn entry(&mut self, key: K) -> Entry<'_, K, V> {
        let place = self.find(&key);
        Entry { map: self, key, place }
    }

    /// Returns the entries whose keys are in the range.
    pub fn range(&self, keys: impl RangeBounds<K>) -> Pairs<'_, K, V> {
        let start = self.place(keys.start_bound(), false);
        let end = self.place(keys.end_bound(), true);
        self.entries[start..end.max(start)].iter().map(pair)
    }

    /// Returns how many entries are before a bound.
    fn place(&self, bound: Bound<&K>, is_end: bool) -> usize {
        let (key, is_after) = match bound {
            Bound::Unbounded if is_end => return self.len(),
            Bound::Unbounded => return 0,
            Bound::Included(key) => (key, is_end),
            Bound::Excluded(key) => (key, !is_end),
        };
        self.find(key).map_or_else(|at| at, |at| at + usize::from(is_after))
    }
}

/// A vacant or occupied entry of a map.
pub struct Entry<'a, K, V> {
    map: &'a mut SortedMap<K, V>,
    key: K,
    place: Result<usize, usize>,
}

#[allow(missing_docs, reason = "as in the standard library")]
impl<'a, K, V> Entry<'a, K, V> {
    /// Returns the value, first inserting the result of `make` if the entry is vacant.
    pub fn or_insert_with(self, make: impl FnOnce() -> V) -> &'a mut V {
        let entries = &mut self.map.entries;
        let at = self.place.unwrap_or_else(|at| {
            entries.insert(at, (self.key, make()));
            at
        });
        &mut entries[at].1
    }

    pub fn or_insert(self, value: V) -> &'a mut V {
        self.or_insert_with(|| value)
    }

    pub fn or_default(self) -> &'a mut V
    where
        V: Default,
    {
        self.or_insert_with(V::default)
    }

    pub fn and_modify(self, change: impl FnOnce(&mut V)) -> Self {
        if let Ok(at) = self.place {
            change(&mut self.map.entries[at].1);
        }
        self
    }
}

impl<K, V> Default for SortedMap<K, V> {
    fn default() -> Self {
        SortedMap::new()
    }
}

impl<K: Debug, V: Debug> Debug for SortedMap<K, V> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.iter()).finish()
    }
}

impl<K: Ord + Borrow<Q>, V, Q: Ord + ?Sized> Index<&Q> for SortedMap<K, V> {
    type Output = V;

    fn index(&self, key: &Q) -> &V {
        self.get(key).expect("the map has the key")
    }
}

impl<K: Ord, V> Extend<(K, V)> for SortedMap<K, V> {
    fn extend<I: IntoIterator<Item = (K, V)>>(&mut self, entries: I) {
        for (key, value) in entries {
            self.insert(key, value);
        }
    }
}

impl<K: Ord, V> FromIterator<(K, V)> for SortedMap<K, V> {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(entries: I) -> Self {
        let entries: Vec<_> = entries.into_iter().collect();
        let mut map = SortedMap::new();
        map.extend(in_order(entries, |(one, _), (other, _)| one.cmp(other)));
        map
    }
}

/// Up to this many entries are inserted without sorting them first.
const FEW: usize = 64;

/// Sorts many entries stably, so that each insertion is an append.
pub(crate) fn in_order<T>(entries: Vec<T>, compare: impl Fn(&T, &T) -> Ordering) -> Vec<T> {
    if entries.len() <= FEW || entries.is_sorted_by(|one, other| compare(one, other).is_le()) {
        return entries;
    }
    let order = order(entries.len(), &|one, other| compare(&entries[one], &entries[other]));
    let mut entries: Vec<_> = entries.into_iter().map(Some).collect();
    order.into_iter().filter_map(|at| entries[at].take()).collect()
}

/// Returns the permutation that sorts the entries. It sorts indexes so that the slow-to-compile sort is instantiated
/// only once.
fn order(entries: usize, compare: &dyn Fn(usize, usize) -> Ordering) -> Vec<usize> {
    let mut order: Vec<_> = (0..entries).collect();
    order.sort_by(|one, other| compare(*one, *other));
    order
}

impl<K: Ord, V, const N: usize> From<[(K, V); N]> for SortedMap<K, V> {
    fn from(entries: [(K, V); N]) -> Self {
        SortedMap::from_iter(entries)
    }
}

impl<K, V> IntoIterator for SortedMap<K, V> {
    type Item = (K, V);
    type IntoIter = vec::IntoIter<(K, V)>;

    fn into_iter(self) -> Self::IntoIter {
        self.entries.into_iter()
    }
}

impl<'a, K, V> IntoIterator for &'a SortedMap<K, V> {
    type Item = (&'a K, &'a V);
    type IntoIter = Pairs<'a, K, V>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter()
    }
}

impl<'a, K, V> IntoIterator for &'a mut SortedMap<K, V> {
    type Item = (&'a K, &'a mut V);
    type IntoIter = PairsMut<'a, K, V>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter_mut()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};

    use proptest::prelude::*;

    use super::*;
    use crate::SortedSet;

    #[derive(Clone, Debug)]
    enum Step {
        Insert(u8, u8),
        Add(u8),
        Remove(u8),
        Retain(u8),
        SplitOff(u8),
        PopFirst,
        PopLast,
    }

    fn step() -> impl Strategy<Value = Step> {
        prop_oneof![
            6 => (0..20_u8, any::<u8>()).prop_map(|(key, value)| Step::Insert(key, value)),
            3 => (0..20_u8).prop_map(Step::Add),
            3 => (0..20_u8).prop_map(Step::Remove),
            1 => (2..5_u8).prop_map(Step::Retain),
            1 => (0..20_u8).prop_map(Step::SplitOff),
            1 => Just(Step::PopFirst),
            1 => Just(Step::PopLast),
        ]
    }

    proptest! {
        #[test]
        fn a_sorted_map_behaves_as_a_btree_map(
            steps in prop::collection::vec(step(), 0..60),
            (low, high) in (0..20_u8).prop_flat_map(|low| (Just(low), low..21)),
        ) {
            let (mut map, mut model) = (SortedMap::new(), BTreeMap::new());
            for step in steps {
                match step {
                    Step::Insert(key, value) => {
                        prop_assert_eq!(map.insert(key, value), model.insert(key, value));
                    }
                    Step::Add(key) => {
                        let add = |value: &mut u8| *value = value.wrapping_add(1);
                        map.entry(key).and_modify(add).or_default();
                        model.entry(key).and_modify(add).or_default();
                    }
                    Step::Remove(key) => prop_assert_eq!(map.remove(&key), model.remove(&key)),
                    Step::Retain(part) => {
                        map.retain(|key, _| key % part > 0);
                        model.retain(|key, _| key % part > 0);
                    }
                    Step::SplitOff(key) => {
                        let (rest, others) = (map.split_off(&key), model.split_off(&key));
                        prop_assert!(rest.iter().eq(&others));
                    }
                    Step::PopFirst => prop_assert_eq!(map.pop_first(), model.pop_first()),
                    Step::PopLast => prop_assert_eq!(map.pop_last(), model.pop_last()),
                }
                prop_assert!(map.iter().eq(&model));
                prop_assert!((0..20).all(|key| map.get(&key) == model.get(&key)));
                prop_assert!(map.range(low..high).eq(model.range(low..high)));
                prop_assert!(map.range(low..=high).eq(model.range(low..=high)));
                prop_assert!(map.range(..high).eq(model.range(..high)));
            }
        }

        #[test]
        fn many_entries_are_collected_as_few_are(
            entries in prop::collection::vec((0..200_u8, any::<u8>()), 0..300),
        ) {
            let arranged = in_order(entries.clone(), Ord::cmp);
            prop_assert!(entries.len() <= FEW || arranged.is_sorted());
            let map: SortedMap<_, _> = entries.iter().copied().collect();
            let set: SortedSet<_> = entries.iter().copied().collect();
            prop_assert!(map.iter().eq(&entries.iter().copied().collect::<BTreeMap<_, _>>()));
            prop_assert!(set.iter().eq(&entries.into_iter().collect::<BTreeSet<_>>()));
        }
    }
}
