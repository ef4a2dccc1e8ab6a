//! Queries about a group's work: whether the history shows it, and how often a record was completed.

use retrial_history::{
    ContractSetup, Delivery, Event, EventId, Outcome, ProgramEvent, RecordId, Uncertainty,
};
use retrial_types::{Offset, TopicPartition};

use crate::model::Model;

/// The reason why the history does not show which records a real program processed.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum HiddenWork<'a> {
    /// The scenario names no effect.
    NoEffect,
    /// Its contract cannot be applied, for this reason.
    NoContract(&'a str),
    /// This event says that an effect could not be traced to its record.
    Uncertain(&'a Event),
    /// The program has committed records, and nothing that it did matches its effects.
    NothingMatched,
}

impl<'a> Model<'a> {
    /// Returns the first uncertainty of this kind about the machine, or about a member of the group.
    pub fn uncertainty(&self, of: &str, wanted: Uncertainty) -> Option<&'a Event> {
        self.uncertainties.iter().copied().find(|event| {
            matches!(event.kind.program(), Some(ProgramEvent::Uncertain { about, .. }) if *about == wanted)
                && self.stands_for(&event.node, of)
        })
    }

    /// True if anything about a real program is uncertain.
    pub fn has_uncertainties(&self) -> bool {
        !self.uncertainties.is_empty()
    }

    /// Returns why the history does not show which records a group or member processed; `None` if it does.
    pub fn hidden_work(&self, of: &str) -> Option<HiddenWork<'a>> {
        let name = self.group_of(of).unwrap_or(of);
        let setup = self.history.setup.groups.get(name)?;
        if !setup.shows_work {
            let problem = self.contract(name).and_then(|it| it.problem.as_deref());
            return Some(problem.map_or(HiddenWork::NoEffect, HiddenWork::NoContract));
        }
        let log = self.group(name);
        if let Some(event) = self.uncertainty(name, Uncertainty::Effects) {
            return Some(HiddenWork::Uncertain(event));
        }
        let received = log.polls.iter().find(|poll| !poll.kind.polled().is_empty())?.id;
        let has_committed = log
            .commit_calls
            .iter()
            .any(|call| matches!(call.ended, Some((ended, Outcome::Ok)) if ended > received))
            || self.commits.iter().any(|((group, _), all)| {
                *group == name && all.iter().any(|commit| commit.event > received)
            });
        let has_worked = self.failed.keys().any(|(group, ..)| *group == name)
            || self.consumption.seen_by(name).any(|seen| {
                let entry = seen.entry;
                !(entry.processed.is_empty()
                    && entry.effects.is_empty()
                    && entry.outputs.is_empty())
            });
        (setup.program && self.contract(name).is_none() && has_committed && !has_worked)
            .then_some(HiddenWork::NothingMatched)
    }

    /// Returns the index of an effect in its group's list of effects; 0 for a simulated member.
    pub fn kind_of_effect(&self, effect: EventId) -> usize {
        match self.history.event(effect).kind.program() {
            Some(ProgramEvent::Observed { effect, .. }) => *effect,
            _ => 0,
        }
    }

    /// True if the effect completes a record in place of the required ones.
    pub fn is_alternative(&self, group: &str, effect: EventId) -> bool {
        let effects = self.history.setup.groups.get(group).map_or(&[][..], |it| &it.effects);
        effects.get(self.kind_of_effect(effect)).is_some_and(|it| it.is_alternative)
    }

    /// True if the effect is an output that has taken the place of another, as a call to a second provider does.
    pub fn is_substitute(&self, effect: EventId) -> bool {
        let observed = self.history.event(effect);
        let (Some(ProgramEvent::Observed { of, .. }), Some(write)) =
            (observed.kind.program(), observed.cause)
        else {
            return false;
        };
        self.events_on(&observed.node, write..effect).any(|event| {
            event.cause == Some(write)
                && matches!(event.kind.program(), Some(ProgramEvent::Diverted { of: diverted, .. }) if diverted.record == of.record)
        })
    }

    /// Returns the contract of a group or a caller that has serial runs.
    pub fn contract(&self, of: &str) -> Option<&'a ContractSetup> {
        self.history.setup.contracts.get(self.history.setup.main_group(of)).map(|it| &**it)
    }

    /// True if the effect or hop with this index is at the output with this name, or if there is no name.
    pub fn is_at(&self, of: &str, effect: usize, output: Option<&str>) -> bool {
        output.is_none_or(|name| *self.history.setup.effects_of(of)[effect].name == *name)
    }

    /// Returns the effects that a record owes and that are not among `effects`; none if an alternative one is.
    pub fn missing_effects(
        &self,
        group: &str,
        (partition, record): (&TopicPartition, Option<&RecordId>),
        effects: &[EventId],
    ) -> Vec<usize> {
        let setup = &self.history.setup;
        let setups = setup.effects_of(group);
        let mut owed = match self.contract(group) {
            None if setups.len() < 2 => {
                return effects.is_empty().then_some(0).into_iter().collect();
            }
            _ if effects.iter().any(|effect| self.is_alternative(group, *effect)) => {
                return Vec::new();
            }
            None => (0..setups.len()).filter(|kind| !setups[*kind].is_alternative).collect(),
            Some(contract) => {
                let own = record.and_then(|it| contract.owed_by(&it.producer, it.number));
                let classes =
                    record.and_then(|record| self.classes.get(record)).into_iter().flatten();
                let mut classes = classes.copied().chain([partition.topic.as_str()]);
                own.or_else(|| classes.find_map(|class| contract.owed_by_topic.get(class)))
                    .cloned()
                    .unwrap_or_default()
            }
        };
        owed.retain(|kind| effects.iter().all(|it| self.kind_of_effect(*it) != *kind));
        owed
    }

    /// True if the group has moved past an offset and will not come back to it: it has committed a later one or, if it never
    /// commits, has had an effect for one.
    pub fn has_passed(&self, group: &str, partition: &TopicPartition, offset: Offset) -> bool {
        let setup = &self.history.setup;
        // Any reader in the process may be the one whose work is missing.
        let mut others = setup.with_additional(group).filter(|other| {
            self.topics_of(other).contains(&partition.topic.0)
                && self.is_second_reader(other, partition)
        });
        if others.any(|other| self.last_commit(other, partition).is_some_and(|next| next <= offset))
        {
            return false;
        }
        self.has_first_reader_passed(group, partition, offset)
    }

    /// Like [`Self::has_passed`], whatever the further readers of that topic in the process have done.
    pub fn has_first_reader_passed(
        &self,
        group: &str,
        partition: &TopicPartition,
        offset: Offset,
    ) -> bool {
        let group = self.history.setup.group_reading(group, &partition.topic.0).unwrap_or(group);
        if self.commits.keys().any(|(it, _)| *it == group) {
            return self.last_commit(group, partition) > Some(offset);
        }
        self.consumption.seen_by(group).any(|it| {
            it.partition == partition && it.offset > offset && !it.entry.effects.is_empty()
        })
    }

    /// True if these effects of one record complete it, which takes at least one.
    pub fn completes(&self, group: &str, effects: &[EventId]) -> bool {
        effects.first().is_some_and(|first| match self.history.event(*first).kind.program() {
            Some(ProgramEvent::Observed { of, .. }) => {
                let Delivery { partition, record, .. } =
                    self.consumption.original_delivery(group, of);
                self.missing_effects(group, (partition, record.as_ref()), effects).is_empty()
            }
            _ => true,
        })
    }

    /// Returns two of the ordered `effects` that complete a record twice: two of the same kind, or an alternative
    /// effect and another way of completing the record.
    pub fn repeated_effect(&self, group: &str, effects: &[EventId]) -> Option<[EventId; 2]> {
        let same = (1..effects.len()).find_map(|later| {
            let kind = self.kind_of_effect(effects[later]);
            let earlier = effects[..later].iter().find(|it| self.kind_of_effect(**it) == kind)?;
            Some([*earlier, effects[later]])
        });
        same.or_else(|| {
            let alternative = *effects.iter().find(|it| self.is_alternative(group, **it))?;
            let others: Vec<_> = effects.iter().copied().filter(|it| *it != alternative).collect();
            let other = *others.last().filter(|_| self.completes(group, &others))?;
            Some([alternative.min(other), alternative.max(other)])
        })
    }
}
