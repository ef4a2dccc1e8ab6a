//! A value that changes with the events of a history.

use std::ops::RangeBounds;

use retrial_history::EventId;

use crate::index::within;

/// The successive values of a variable, each with the event that set it.
#[derive(Clone, PartialEq, Debug)]
pub struct Timeline<T>(Vec<(EventId, T)>);

impl<T> Default for Timeline<T> {
    fn default() -> Self {
        Timeline(Vec::new())
    }
}

impl<T> Timeline<T> {
    pub(crate) fn set(&mut self, event: EventId, value: T) {
        assert!(self.0.last().is_none_or(|(last, _)| *last <= event), "events come in order");
        self.0.push((event, value));
    }

    /// Returns the value just after the event; `None` before the first one.
    pub fn at(&self, event: EventId) -> Option<&T> {
        self.until(event).last().map(|(_, value)| value)
    }

    /// Returns the latest value.
    pub fn now(&self) -> Option<&T> {
        self.0.last().map(|(_, value)| value)
    }

    /// Returns the event that set the latest value.
    pub fn last_change(&self) -> Option<EventId> {
        self.0.last().map(|(event, _)| *event)
    }

    /// Returns all changes, in order.
    pub fn changes(&self) -> &[(EventId, T)] {
        &self.0
    }

    /// Returns the changes in the range, in order.
    pub fn during(&self, range: impl RangeBounds<EventId>) -> &[(EventId, T)] {
        within(&self.0, range, |(event, _)| *event)
    }

    /// Returns the changes up to and including the event, in order.
    pub fn until(&self, event: EventId) -> &[(EventId, T)] {
        &self.0[..self.0.partition_point(|(id, _)| *id <= event)]
    }
}
