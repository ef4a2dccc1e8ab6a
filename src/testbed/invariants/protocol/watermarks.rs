//! Tracks the highest high watermark that any replica of each partition has reported.

use retrial_history::{Event, EventId, EventKind, PartitionChange, ReplicaChange};
use retrial_types::{Offset, TopicPartition};
use rustc_hash::FxHashMap as HashMap;

use crate::violation::Evidence;

/// The highest high watermark of each partition that has several replicas. A single replica reports none.
#[derive(Default)]
pub(super) struct Watermarks<'a>(HashMap<&'a TopicPartition, Option<(Offset, EventId)>>);

impl<'a> Watermarks<'a> {
    pub(super) fn apply(&mut self, event: &'a Event) {
        use PartitionChange::{Created, ReplicasChanged};
        match &event.kind {
            EventKind::Partition {
                partition,
                change: Created { replicas, .. } | ReplicasChanged { replicas },
            } if replicas.len() < 2 => {
                self.0.insert(partition, None);
            }
            EventKind::Partition { partition, change: Created { .. } } => {
                self.0.entry(partition).or_insert(Some((Offset(0), event.id)));
            }
            EventKind::Replica { partition, change: ReplicaChange::HighWatermark { offset } } => {
                let shown = (*offset, event.id);
                if let Some(known) = self.0.entry(partition).or_insert(Some(shown)) {
                    *known = shown.max(*known);
                }
            }
            _ => {}
        }
    }

    /// Returns the high watermark so far, with its event.
    pub(super) fn of(&self, partition: &TopicPartition) -> Option<(Offset, EventId)> {
        *self.0.get(partition)?
    }

    /// Returns the high watermark as evidence, if the record at this offset is not committed yet.
    pub(super) fn uncommitted_at(
        &self,
        partition: &TopicPartition,
        offset: Offset,
    ) -> Option<Evidence> {
        let (shown, since) = self.of(partition).filter(|(shown, _)| *shown <= offset)?;
        Some(Evidence::new(since, format!("the high watermark of {partition} is {shown}")))
    }
}
