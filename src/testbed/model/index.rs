//! Indexes of events by machine, partition, topic and group.
//!
//! These are for evidence, and for checks of the order of events. State belongs in a table or a timeline. Each index is
//! built on first use, because most trials need only some of them.

use std::ops::{Bound, RangeBounds};
use std::{cell::OnceCell, slice, sync::Arc};

use retrial_history::{Event, EventId, History};
use retrial_types::TopicPartition;
use rustc_hash::FxHashMap as HashMap;

/// The ascending events of each key.
pub(crate) type Index<K> = OnceCell<HashMap<K, Vec<EventId>>>;

#[derive(Default)]
pub(crate) struct Indexes {
    pub machines: Index<Arc<str>>,
    pub partitions: Index<TopicPartition>,
    pub topics: Index<Arc<str>>,
    pub members: Index<Arc<str>>,
    pub groups: Index<Arc<str>>,
}

/// Some events of a history, in order.
#[derive(Clone)]
pub struct Events<'m, 'a> {
    pub(crate) history: &'a History,
    pub(crate) ids: slice::Iter<'m, EventId>,
}

impl<'a> Iterator for Events<'_, 'a> {
    type Item = &'a Event;

    fn next(&mut self) -> Option<&'a Event> {
        self.ids.next().map(|id| self.history.event(*id))
    }
}

impl DoubleEndedIterator for Events<'_, '_> {
    fn next_back(&mut self) -> Option<Self::Item> {
        self.ids.next_back().map(|id| self.history.event(*id))
    }
}

/// Returns the part of a list in event order that lies in the range. An inverted range is empty.
pub(crate) fn within<T>(
    all: &[T],
    range: impl RangeBounds<EventId>,
    id: impl Fn(&T) -> EventId,
) -> &[T] {
    let from: (_, Bound<&EventId>) = (range.start_bound(), Bound::Unbounded);
    let later = &all[all.partition_point(|it| !from.contains(&id(it)))..];
    &later[..later.partition_point(|it| range.contains(&id(it)))]
}
