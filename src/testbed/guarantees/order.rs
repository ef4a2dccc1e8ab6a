//! Finds items that are out of order, for all guarantees about order.

use std::hash::Hash;

use rustc_hash::FxHashMap as HashMap;

/// The item with the highest rank so far in each stream. Ranks must not decrease within a stream.
pub(crate) struct Order<Stream, Rank, Item>(HashMap<Stream, (Rank, Item)>);

impl<Stream: Eq + Hash, Rank: Ord + Copy, Item: Copy> Order<Stream, Rank, Item> {
    pub(crate) fn new() -> Self {
        Order(HashMap::default())
    }

    /// Appends an item to each of its streams: a record is in one for each branch of its log that has it.
    ///
    /// Returns the item that overtook it, from the first stream that has one with a higher rank.
    pub(crate) fn append(
        &mut self,
        streams: impl IntoIterator<Item = Stream>,
        rank: Rank,
        item: Item,
    ) -> Option<Item> {
        let mut overtaken_by = None;
        for stream in streams {
            let highest = self.0.entry(stream).or_insert((rank, item));
            if rank < highest.0 {
                overtaken_by.get_or_insert(highest.1);
            } else {
                *highest = (rank, item);
            }
        }
        overtaken_by
    }
}
