//! The batches that are neither acknowledged nor failed, and the memory that they hold (`IncompleteBatches`).

use super::batch::{BatchId, ProducerBatch};
use crate::prelude::*;

/// Sorted oldest first. Batches are added at the back and mostly complete from the front, so both stay cheap with
/// thousands of batches.
#[derive(Default)]
pub(super) struct IncompleteBatches {
    batches: VecDeque<ProducerBatch>,
    reserved: usize,
}

impl IncompleteBatches {
    fn find(&self, id: BatchId) -> Result<usize, usize> {
        match self.batches.front() {
            // Fast path: most lookups are for the oldest batch.
            Some(oldest) if oldest.id == id => Ok(0),
            _ => self.batches.binary_search_by_key(&id, |batch| batch.id),
        }
    }

    pub(super) fn get(&self, id: BatchId) -> Option<&ProducerBatch> {
        self.find(id).ok().map(|index| &self.batches[index])
    }

    pub(super) fn get_mut(&mut self, id: BatchId) -> Option<&mut ProducerBatch> {
        self.find(id).ok().map(|index| &mut self.batches[index])
    }

    /// # Panics
    /// If there is a batch with the same id.
    pub(super) fn insert(&mut self, batch: ProducerBatch) {
        let index = self.find(batch.id).expect_err("ids of batches are unique");
        self.reserved += batch.reserved();
        self.batches.insert(index, batch);
    }

    pub(super) fn remove(&mut self, id: BatchId) -> Option<ProducerBatch> {
        let batch = self.batches.remove(self.find(id).ok()?)?;
        self.reserved -= batch.reserved();
        Some(batch)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &ProducerBatch> {
        self.batches.iter()
    }

    pub(super) fn oldest(&self) -> Option<&ProducerBatch> {
        self.batches.front()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.batches.is_empty()
    }

    /// Returns the bytes of `buffer.memory` that the batches hold.
    pub(super) fn reserved(&self) -> usize {
        self.reserved
    }
}

#[cfg(test)]
mod tests {
    use retrial_protocol::batch::{BatchBuilder, Compression};

    use super::*;

    #[test]
    fn the_parts_of_a_split_batch_keep_its_age() {
        let mut batches = IncompleteBatches::default();
        let id = |created, number| BatchId { created: Instant::from_nanos(created), number };
        let mut insert = |id, reserved| {
            let builder = BatchBuilder::new(Compression::None, 100);
            let place = TopicPartition::new("orders", 0);
            batches.insert(ProducerBatch::new(id, place, builder, reserved));
        };
        let (old, young, part) = (id(1, 1), id(5, 2), id(1, 3));
        insert(old, 100);
        insert(young, 100);
        insert(part, 0);
        assert!(batches.remove(old).is_some() && batches.remove(old).is_none());
        assert_eq!(batches.oldest().map(|batch| batch.id), Some(part));
        assert_eq!(batches.get(young).map(|batch| batch.id), Some(young));
        assert_eq!(batches.iter().map(|batch| batch.id).collect::<Vec<_>>(), [part, young]);
        assert_eq!(batches.reserved(), 100);
    }
}
