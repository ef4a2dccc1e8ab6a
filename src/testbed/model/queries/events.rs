//! Queries for the events of one machine, partition, topic or group in a range of the history.

use std::{borrow::Borrow, hash::Hash, ops::RangeBounds, sync::Arc};

use retrial_history::{Event, EventId, GroupChange, TrialEvent};
use retrial_plan::Action;
use retrial_types::{Offset, TopicPartition};
use rustc_hash::FxHashMap as HashMap;

use crate::index::{Events, Index, within};
use crate::{model::Model, transactions::Append};

impl<'a> Model<'a> {
    /// Returns the action of a `Step` event.
    pub fn action_of(&self, event: &Event) -> Option<&'a Action> {
        let TrialEvent::Step { step, .. } = event.kind.trial()? else { return None };
        self.history.setup.actions.get(*step)
    }

    /// Returns the steps that fired before the event, in order, each with its action.
    pub fn actions(
        &self,
        before: EventId,
    ) -> impl DoubleEndedIterator<Item = (&'a Event, &'a Action)> {
        let fired = within(&self.steps, ..before, |step| step.id).iter();
        fired.filter_map(|&step| Some((step, self.action_of(step)?)))
    }

    fn select<'m, K: Borrow<Q> + Clone + Eq + Hash + 'a, Q: Eq + Hash + ?Sized>(
        &self,
        index: &'m Index<K>,
        key_of: impl Fn(&'a Event) -> Option<&'a K>,
        key: &Q,
        range: impl RangeBounds<EventId>,
    ) -> Events<'m, 'a> {
        let index = index.get_or_init(|| {
            let mut index: HashMap<&K, Vec<EventId>> = HashMap::default();
            for event in &self.history.events {
                if let Some(key) = key_of(event) {
                    index.entry(key).or_default().push(event.id);
                }
            }
            index.into_iter().map(|(key, ids)| (key.clone(), ids)).collect()
        });
        let all = index.get(key).map_or(&[][..], Vec::as_slice);
        Events { history: self.history, ids: within(all, range, |id| *id).iter() }
    }

    fn membership(&self, event: &Event) -> Option<&'a Arc<str>> {
        self.group_of.get(&*event.node).copied()
    }

    /// Returns the events of a machine, or of an additional client in its process.
    pub fn events_on(&self, node: &str, range: impl RangeBounds<EventId>) -> Events<'_, 'a> {
        self.select(&self.indexes.machines, |event| Some(&event.node), node, range)
    }

    /// Returns the events of brokers, controllers and clients that concern only this partition, in any of its lifetimes.
    pub fn events_of_partition(
        &self,
        partition: &TopicPartition,
        range: impl RangeBounds<EventId>,
    ) -> Events<'_, 'a> {
        self.select(&self.indexes.partitions, |event| event.kind.partition(), partition, range)
    }

    /// Like [`Self::events_of_partition`], for all partitions of a topic.
    pub fn events_of_topic(&self, topic: &str, range: impl RangeBounds<EventId>) -> Events<'_, 'a> {
        let topic_of = |event: &'a Event| Some(&event.kind.partition()?.topic.0);
        self.select(&self.indexes.topics, topic_of, topic, range)
    }

    /// Returns the events of the machines on which the group's members run.
    pub fn events_of_members(
        &self,
        group: &str,
        range: impl RangeBounds<EventId>,
    ) -> Events<'_, 'a> {
        self.select(&self.indexes.members, |event| self.membership(event), group, range)
    }

    /// Returns the events of the group's members and coordinators, including coordinators that had been replaced.
    pub fn events_of_group(&self, group: &str, range: impl RangeBounds<EventId>) -> Events<'_, 'a> {
        let group_of =
            |event: &'a Event| event.kind.group().map(|it| it.0).or_else(|| self.membership(event));
        self.select(&self.indexes.groups, group_of, group, range)
    }

    /// Returns what the group's coordinators reported, including those that had been replaced.
    pub fn group_changes<R: RangeBounds<EventId>>(
        &self,
        group: &str,
        range: R,
    ) -> impl DoubleEndedIterator<Item = (&'a Event, &'a GroupChange)> + Clone + use<'_, 'a, R>
    {
        let events = within(&self.group(group).coordinator_events, range, |event| event.id);
        events.iter().filter_map(|&event| Some((event, event.kind.group()?.1)))
    }

    /// Returns the batches that leaders appended to the partition, including those that were truncated later.
    /// Leaders of a topic that had already been recreated do not count.
    pub fn appends(
        &self,
        partition: &TopicPartition,
        range: impl RangeBounds<EventId>,
    ) -> impl DoubleEndedIterator<Item = Append> {
        let events = self.events_of_partition(partition, range);
        events.filter_map(Append::of).filter(|append| !self.partitions.is_stale(append.event))
    }

    /// Returns the last event at which a leader appended the record at this offset.
    pub fn append_of(&self, partition: &TopicPartition, offset: Offset) -> Option<EventId> {
        Some(self.appends(partition, ..).rfind(|append| append.has(offset))?.event)
    }

    /// Returns the last event of the history.
    pub fn last_event(&self) -> Option<&'a Event> {
        self.history.events.last()
    }
}

#[cfg(test)]
mod tests {
    use retrial_script::history_of;

    use super::*;

    #[test]
    fn an_index_returns_the_events_of_its_key_in_the_range() {
        let history = history_of("b1 crashes\nb2 crashes\nb1 boots\nb1 crashes");
        let model = Model::of(&history);
        let ids = |events: Events<'_, '_>| events.map(|event| event.id.0).collect::<Vec<_>>();
        let [first, second, last] = [0, 2, 3].map(EventId);
        assert_eq!(ids(model.events_on("b1", ..)), [0, 2, 3]);
        assert_eq!(ids(model.events_on("b1", first..last)), [0, 2]);
        assert_eq!(ids(model.events_on("b1", second..=last)), [2, 3]);
        assert!(ids(model.events_on("b1", last..first)).is_empty());
        assert!(ids(model.events_on("b3", ..)).is_empty());
    }
}
