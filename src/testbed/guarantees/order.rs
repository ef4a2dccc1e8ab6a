//! Finds items that are out of order, for all guarantees about order.

use std::hash::Hash;

use rustc_hash::FxHashMap as HashMap;

/// Items in streams. Ranks must not decrease within a stream.
pub(crate) struct Order<Stream, Rank, Item> {
    streams: HashMap<Stream, Top<Rank, Item>>,
    /// Each item, and whether one of its streams has an item of another rank.
    items: Vec<(Item, bool)>,
}

/// The item with the highest rank so far in a stream.
struct Top<Rank, Item> {
    rank: Rank,
    item: Item,
    /// The indices of the stream's items while they all have one rank; `None` afterwards.
    alike: Option<Vec<usize>>,
}

impl<Stream: Eq + Hash, Rank: Ord + Copy, Item: Copy> Order<Stream, Rank, Item> {
    pub(crate) fn new() -> Self {
        Order { streams: HashMap::default(), items: Vec::new() }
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
        let (index, mut overtaken_by) = (self.items.len(), None);
        self.items.push((item, false));
        for stream in streams {
            let top = self.streams.entry(stream).or_insert(Top { rank, item, alike: Some(vec![]) });
            match &mut top.alike {
                Some(alike) if rank == top.rank => alike.push(index),
                alike => {
                    let compared = alike.take().into_iter().flatten().chain([index]);
                    compared.for_each(|index| self.items[index].1 = true);
                }
            }
            if rank < top.rank {
                overtaken_by.get_or_insert(top.item);
            } else {
                (top.rank, top.item) = (rank, item);
            }
        }
        overtaken_by
    }

    /// Returns the items that could have been out of order. One that is alone in its streams shows nothing.
    pub(crate) fn compared(&self) -> impl Iterator<Item = Item> {
        self.items.iter().filter(|(_, is_compared)| *is_compared).map(|(item, _)| *item)
    }
}
