//! Queries about a group's work: whether the history shows it, and how often a record was completed.

use retrial_history::{Event, EventId, Outcome, ProgramEvent, Uncertainty};

use crate::model::Model;

/// The reason why the history does not show which records a real program processed.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum HiddenWork<'a> {
    /// The scenario names no effect.
    NoEffect,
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
                && (*event.node == *of || self.group_of(&event.node) == Some(of))
        })
    }

    /// Returns why the history does not show which records a group or member processed; `None` if it does.
    pub fn hidden_work(&self, of: &str) -> Option<HiddenWork<'a>> {
        let name = self.group_of(of).unwrap_or(of);
        let setup = self.history.setup.groups.get(name)?;
        if !setup.shows_work {
            return Some(HiddenWork::NoEffect);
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
        (setup.program && has_committed && !has_worked).then_some(HiddenWork::NothingMatched)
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

    /// Returns the first required effect that is not among `effects`. Returns `None` if they complete a record, which
    /// takes all required effects or any alternative one.
    pub fn missing_effect(&self, group: &str, effects: &[EventId]) -> Option<usize> {
        let setups = self.history.setup.groups.get(group).map_or(&[][..], |it| &it.effects);
        if setups.len() < 2 {
            return effects.is_empty().then_some(0);
        }
        if effects.iter().any(|effect| self.is_alternative(group, *effect)) {
            return None;
        }
        let mut required = (0..setups.len()).filter(|kind| !setups[*kind].is_alternative);
        let missing =
            required.find(|kind| effects.iter().all(|it| self.kind_of_effect(*it) != *kind));
        missing.or(effects.is_empty().then_some(0))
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
            let other = *others.last().filter(|_| self.missing_effect(group, &others).is_none())?;
            Some([alternative.min(other), alternative.max(other)])
        })
    }
}
