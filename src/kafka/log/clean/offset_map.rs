//! A bounded map from each key to its latest offset: Kafka's `SkimpyOffsetMap`.
//!
//! The map stores a 128-bit hash of each key, as in Kafka (MD5 there), so the memory limit is a limit on the number of
//! keys. Kafka allocates all of the memory at once and probes in it. Here the map grows with use, up to the same number
//! of keys.

use xxhash_rust::xxh3::xxh3_128;

use crate::prelude::*;

/// Bytes of a hash and an offset.
const ENTRY_BYTES: u64 = 24;

#[derive(Debug)]
pub(super) struct OffsetMap {
    offsets: BTreeMap<u128, Offset>,
    capacity: usize,
    latest: Offset,
}

/// The map has no room for another key.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Full;

impl OffsetMap {
    /// Creates a map that may fill the fraction `load_factor` of `memory` bytes (`log.cleaner.dedupe.buffer.size`).
    pub(super) fn new(memory: u64, load_factor: f64) -> Self {
        let slots = memory.min(i32::MAX as u64) / ENTRY_BYTES;
        // With a capacity of zero a cleaning would never finish. Kafka fails to start with such a configuration.
        let capacity = ((slots as f64 * load_factor) as usize).max(1);
        OffsetMap { offsets: BTreeMap::new(), capacity, latest: Offset(-1) }
    }

    /// Records that `key` occurs at `offset`. As in Kafka, a full map rejects even a key that it already contains.
    pub(super) fn put(&mut self, key: &[u8], offset: Offset) -> Result<(), Full> {
        if self.offsets.len() >= self.capacity {
            return Err(Full);
        }
        self.offsets.insert(xxh3_128(key), offset);
        self.latest = offset;
        Ok(())
    }

    /// True if the map has a later record of the key than the one at `offset`.
    pub(super) fn supersedes(&self, key: &[u8], offset: Offset) -> bool {
        self.offsets.get(&xxh3_128(key)).is_some_and(|&last| offset < last)
    }

    /// Returns the offset up to which all records are in the map; -1 for none.
    pub(super) fn latest(&self) -> Offset {
        self.latest
    }

    pub(super) fn set_latest(&mut self, offset: Offset) {
        self.latest = offset;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_latest_offset_of_a_key_wins() {
        let mut map = OffsetMap::new(1 << 20, 0.9);
        map.put(b"a", Offset(1)).unwrap();
        map.put(b"b", Offset(2)).unwrap();
        map.put(b"a", Offset(5)).unwrap();
        assert!(map.supersedes(b"a", Offset(1)) && map.supersedes(b"a", Offset(4)));
        assert!(!map.supersedes(b"a", Offset(5)) && !map.supersedes(b"b", Offset(2)));
        assert!(!map.supersedes(b"c", Offset(0)));
        assert_eq!(map.latest(), Offset(5));
    }

    #[test]
    fn memory_bounds_the_number_of_keys() {
        let mut map = OffsetMap::new(10 * ENTRY_BYTES, 0.5);
        for key in 0..5_u8 {
            map.put(&[key], Offset(i64::from(key))).unwrap();
        }
        assert_eq!(map.put(b"more", Offset(5)), Err(Full));
        assert_eq!(map.put(&[0], Offset(5)), Err(Full));
        assert_eq!(map.latest(), Offset(4));
    }
}
