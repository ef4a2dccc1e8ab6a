//! Queries about faults, machines, and how the trial ended.

use retrial_history::{
    Event, EventId, EventKind, FaultKind, MachineEvent, Phase, TrialEvent, cut_off_reason,
};
use retrial_plan::{Reference, Subject};
use retrial_types::TopicPartition;

use crate::clients::machine_of;
use crate::model::Model;

/// Why the state that an expectation is about is unknown.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "the messages describe the variants")]
pub enum UnknownState<'a> {
    #[error("{}", cut_off_reason(.client, .what, .key))]
    CutOff { client: &'a str, what: &'a str, key: &'a str },
    #[error("the trial did not reach its end")]
    Unfinished,
    #[error("{0}")]
    Unreadable(&'a str),
}

/// The reason why the history lacks the final logs and offsets.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum MissingFinalState<'a> {
    /// The trial reached a limit while this was pending.
    Limit(&'a str),
    /// A node's code panicked.
    Crashed,
    /// The plan has no heal phase, so the logs were not read back.
    NotReadBack,
}

impl<'a> Model<'a> {
    /// Returns the event at which the phase began, if it did.
    pub fn phase(&self, wanted: Phase) -> Option<&'a Event> {
        self.phases.iter().find(|(phase, _)| *phase == wanted).map(|(_, event)| *event)
    }

    /// Returns the first stop of the machine after the event.
    pub fn stop_after(&self, node: &str, from: EventId) -> Option<EventId> {
        self.stops(node).map(|(stop, _)| stop).find(|stop| *stop > from)
    }

    /// Returns the stop because of which the machine is down at the event, or else its first stop after it.
    pub fn stop_around(&self, node: &str, at: EventId) -> Option<EventId> {
        let started = self.starts(node).rfind(|start| *start < at);
        self.stop_after(node, started.unwrap_or_default())
    }

    /// True if the machine's process exists at the end.
    pub fn is_running(&self, node: &str) -> bool {
        let stop = self.stops(node).next_back().map(|(stop, _)| EventId(stop.0 + 1));
        // A fault may be injected into the links of a process that has ended.
        self.events_on(node, stop.unwrap_or_default()..).any(|event| {
            use MachineEvent::{Fault, Healed};
            !matches!(event.kind.machine(), Some(Fault { .. } | Healed { .. }))
        })
    }

    /// Returns the last time that the trial stopped waiting for any client.
    pub fn last_cut_off(&self) -> Option<&'a Event> {
        self.cut_offs.last().copied()
    }

    /// Returns the last time that the trial stopped waiting for this producer, or for a member of this group.
    pub fn cut_off(&self, of: &str) -> Option<&'a Event> {
        self.cut_offs.iter().copied().rfind(|event| {
            matches!(event.kind.trial(), Some(TrialEvent::CutOff { client, .. })
                if self.stands_for(client, of))
        })
    }

    /// Returns the event at which the trial stopped waiting for a real producer, which may have had more records to
    /// send.
    pub fn cut_off_program(&self, producer: &str) -> Option<&'a Event> {
        let machine = machine_of(producer);
        self.cut_off(machine)
            .filter(|_| self.is_program(machine) && self.group_of(machine).is_none())
    }

    /// Returns the event at which the trial stopped waiting for a real producer that writes to one of the group's
    /// topics.
    pub fn cut_off_input(&self, group: &str) -> Option<&'a Event> {
        self.cut_offs.first()?;
        let planned = self.history.setup.producers.iter().map(|(name, it)| (name, &it.topic));
        let acked = self.acked.iter().map(|it| (&it.record.producer, &it.partition.topic.0));
        let topics = self.topics_of(group);
        let mut writers = planned.chain(acked).filter(|(_, topic)| topics.contains(topic));
        writers.find_map(|(producer, _)| self.cut_off_program(producer))
    }

    /// Returns the state that the plan's expectation with this index is about: that of this trial, or with
    /// `is_reference` that of the trial without faults.
    ///
    /// # Errors
    /// Says why it is unknown: it could not be read, or the trial stopped waiting for a client that could have changed it.
    pub fn inspected(
        &self,
        expectation: usize,
        is_reference: bool,
    ) -> Result<&'a str, UnknownState<'a>> {
        if let Some(TrialEvent::CutOff { client, what, key }) =
            self.last_cut_off().and_then(|event| event.kind.trial())
        {
            return Err(UnknownState::CutOff { client, what, key });
        }
        let result =
            *self.inspected.get(&(expectation, is_reference)).ok_or(UnknownState::Unfinished)?;
        result.map_err(UnknownState::Unreadable)
    }

    /// Returns why the history lacks the final logs and offsets; `None` if it has them.
    pub fn missing_final_state(&self) -> Option<MissingFinalState<'a>> {
        match self.aborted_by {
            Some(Event { kind: EventKind::Trial(TrialEvent::NoProgress { what }), .. }) => {
                Some(MissingFinalState::Limit(what))
            }
            Some(_) => Some(MissingFinalState::Crashed),
            None => {
                let is_read = !self.logs.is_empty() || !self.leaderless.is_empty();
                (!is_read && !self.partitions.are_all_deleted())
                    .then_some(MissingFinalState::NotReadBack)
            }
        }
    }

    /// Returns the last event at or before this virtual time, in nanoseconds.
    pub fn event_at(&self, time: u64) -> Option<&'a Event> {
        let events = &self.history.events;
        events[..events.partition_point(|event| event.at <= time)].last()
    }

    /// Returns what `class_of` makes of each event up to and including `until`, for statistics. It sees one event at a
    /// time and can keep nothing: a question about several events belongs in a table of the model.
    pub fn classify<T>(
        &self,
        until: EventId,
        class_of: impl Fn(&Event) -> T,
    ) -> impl Iterator<Item = T> {
        self.history.events.iter().take_while(move |event| event.id <= until).map(class_of)
    }

    /// True if no member of the group is running at the end.
    pub fn has_no_member(&self, group: &str) -> bool {
        let group = self.history.setup.groups.get(group);
        group.is_some_and(|group| !group.members.iter().any(|member| self.is_running(member)))
    }

    /// Returns a partition of this topic, producer or group that had no leader at the end.
    pub fn leaderless(&self, of: &str) -> Option<&'a TopicPartition> {
        let mut all = self.leaderless.iter().copied();
        self.leaderless_of_client(of).or_else(|| all.find(|it| Self::matches_partition(it, of)))
    }

    /// Returns a partition of this producer or group that had no leader at the end.
    pub fn leaderless_of_client(&self, of: &str) -> Option<&'a TopicPartition> {
        let of = Reference::parse(of);
        let producer = of.as_machine().and_then(|it| self.history.setup.producers.get(it));
        let read = of.as_kind(Subject::Group).into_iter().flat_map(|it| self.topics_of(it));
        let mut topics = producer.map(|it| &it.topic).into_iter().chain(read);
        topics.find_map(|topic| self.leaderless.iter().copied().find(|it| it.topic.0 == *topic))
    }

    /// True if the partition had no leader at the end.
    pub fn is_leaderless(&self, partition: &TopicPartition) -> bool {
        self.leaderless.contains(&partition)
    }

    /// Returns the first fault of this kind on the machine, from the event on.
    pub fn fault_on(&self, node: &str, wanted: FaultKind, from: EventId) -> Option<EventId> {
        let mut faults =
            self.injected.iter().filter(|(event, kind)| *event >= from && *kind == wanted);
        faults.find(|(event, _)| *self.history.event(*event).node == *node).map(|(event, _)| *event)
    }

    /// Returns the wipe of each replica's disk, if all of them were wiped after the event.
    pub fn wipes(&self, partition: &TopicPartition, since: EventId) -> Option<Vec<EventId>> {
        let replicas = self.partitions.at(partition, since).replicas();
        let wipes = replicas.iter().map(|node| self.fault_on(node, FaultKind::WipedDisk, since));
        wipes.collect::<Option<Vec<_>>>().filter(|wipes| !wipes.is_empty())
    }
}
