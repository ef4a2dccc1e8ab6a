//! Tracks pending steps and decides which are due. It performs no I/O.

use std::time::Duration;

use retrial_history::Event;
use retrial_plan::{EARLY_OR_LAST, EventName, Step, Trigger, matches_pattern};
use retrial_types::SortedMap;
use retrial_verdicts::UnfiredStep;

use super::watches::{Counted, Watches, bit};
use crate::{
    acts::ActKind,
    watch::{EventFilter, name_of},
};

/// The steps, by the condition that they wait for.
#[derive(Debug, Default)]
pub(super) struct Board {
    watches: Watches,
    /// Steps that wait for an action, with the number of those so far. It is `None` until their `after` has fired.
    aiming: Vec<(usize, Trigger, Option<u64>)>,
    /// Steps that wait for another step, with their delays, by that step's id.
    following: SortedMap<String, Vec<(usize, Duration)>>,
    /// Steps that wait for a virtual time, counted from the trial's beginning.
    timed: Vec<(Duration, usize)>,
    fired: Vec<bool>,
    /// All steps before this one have fired. The runner asks ten times a second whether any is left.
    first_unfired: usize,
    /// For each step, the one that it waits for.
    earlier: Vec<Option<usize>>,
    /// Steps that were due while no machine had one of their roles, and the reason.
    missed: SortedMap<usize, String>,
    closed: bool,
}

impl Board {
    pub(super) fn new(steps: &[Step]) -> Self {
        let ids = steps
            .iter()
            .enumerate()
            .rev()
            .filter_map(|(index, it)| Some((it.id.as_deref()?, index)));
        let ids: SortedMap<&str, usize> = ids.collect();
        let earlier = steps.iter().map(|step| ids.get(step.trigger.after()?).copied()).collect();
        let mut board = Board { fired: vec![false; steps.len()], earlier, ..Board::default() };
        for (step, whole @ Step { trigger, say, .. }) in steps.iter().enumerate() {
            match trigger {
                Trigger::At(span) => board.timed.push((span.0, step)),
                Trigger::After { step: id, wait } => {
                    board.following.entry(id.clone()).or_default().push((step, wait.0));
                }
                Trigger::On { after, .. } => {
                    board.aiming.push((step, trigger.clone(), after.is_none().then_some(0)))
                }
                Trigger::When { event, of, record, count, after } => {
                    let filter =
                        EventFilter { event: *event, of: of.clone(), record: record.clone() };
                    let counted =
                        Counted { filter, outlasts_load: whole.is_narration() && say.is_some() };
                    board.watches.add(step, counted, *count, after.as_deref());
                }
            }
        }
        board
    }

    pub(super) fn wants(&self, event: &Event) -> bool {
        let mut wanted = self.watches.wanted();
        if !self.aiming.is_empty() && !self.closed {
            wanted = EventName::ACTIONS.iter().fold(wanted, |bits, it| bits | bit(*it));
        }
        wanted != 0 && name_of(&event.kind).is_some_and(|name| wanted & bit(name) != 0)
    }

    /// Returns the steps that the event makes due, in file order.
    pub(super) fn on_event(&mut self, event: &Event) -> Vec<usize> {
        self.watches.on_event(event)
    }

    /// Records that a step fired at `now`, which starts the delays of the steps that follow it.
    pub(super) fn fire(&mut self, step: usize, id: Option<&str>, now: Duration) {
        self.fired[step] = true;
        self.first_unfired += self.fired[self.first_unfired..].iter().take_while(|it| **it).count();
        let Some(id) = id else { return };
        for (follower, wait) in self.following.remove(id).unwrap_or_default() {
            self.timed.push((now + wait, follower));
        }
        self.watches.unblock(id, now);
        for (.., seen) in self.aiming.iter_mut().filter(|it| it.1.after() == Some(id)) {
            *seen = (!self.closed).then_some(0);
        }
    }

    /// Returns the steps that an action makes due, in file order.
    pub(super) fn on_act(
        &mut self,
        act: &ActKind,
        is_early_or_last: impl Fn() -> bool,
    ) -> Vec<usize> {
        let due = self.aiming.extract_if(.., |(_, trigger, seen)| {
            let (Trigger::On { event, of, what, count, .. }, Some(seen)) = (trigger, seen) else {
                return false;
            };
            let fits = |what: &str| match what {
                EARLY_OR_LAST => is_early_or_last(),
                _ => matches_pattern(what, &act.what),
            };
            *seen += u64::from(
                *event == act.name && *of == act.actor && what.as_deref().is_none_or(fits),
            );
            seen == count
        });
        due.map(|it| it.0).collect()
    }

    /// Gives up the steps that wait for an action now, because their round is over.
    pub(super) fn expire(&mut self) {
        for (step, _, seen) in self.aiming.extract_if(.., |it| it.2.is_some()) {
            let seen = seen.unwrap_or_default();
            self.missed.insert(step, format!("its action occurred {seen} times in its round"));
        }
    }

    /// True if a step waits for an action now.
    pub(super) fn is_armed(&self) -> bool {
        self.aiming.iter().any(|it| it.2.is_some())
    }

    /// Returns the time since which a step has waited for this event and nothing else.
    pub(super) fn awaited_since(&self, name: EventName) -> Option<Duration> {
        self.watches.awaited_since(name)
    }

    /// True if a step may yet fire at a milestone.
    pub(super) fn has_milestones(&self, steps: &[Step]) -> bool {
        self.watches.steps_for(|it| it.is_milestone()).any(|step| !self.is_missed(step, steps))
    }

    /// True if a round has injected a fault, and another round or fault is to come. If the fault is only in the timing of a round's
    /// input, a note marks it.
    pub(super) fn is_between_faults(&self, steps: &[Step]) -> bool {
        let is_fault = |step: &Step| !step.action.is_routine();
        let ends_round =
            |step: &Step| matches!(step.trigger, Trigger::When { event: EventName::CaughtUp, .. });
        let (fired, pending): (Vec<_>, Vec<_>) = (0..steps.len())
            .filter(|index| !self.is_missed(*index, steps))
            .partition(|index| self.fired[*index]);
        fired.iter().any(|index| is_fault(&steps[*index]) || steps[*index].is_narration())
            && pending.iter().any(|index| is_fault(&steps[*index]) || ends_round(&steps[*index]))
    }

    /// Records that a step was due and could not act. Neither it nor the steps that wait for it will fire.
    pub(super) fn miss(&mut self, step: usize, why: String) {
        self.missed.insert(step, why);
    }

    pub(super) fn next_time(&self) -> Option<Duration> {
        if self.closed { None } else { self.timed.iter().map(|(at, _)| *at).min() }
    }

    /// Removes and returns the steps due at `now`, earliest first, ties in file order.
    pub(super) fn take_due(&mut self, now: Duration) -> Vec<usize> {
        if self.closed {
            return Vec::new();
        }
        let mut due: Vec<_> = self.timed.extract_if(.., |(at, _)| *at <= now).collect();
        due.sort_unstable();
        due.into_iter().map(|(_, step)| step).collect()
    }

    pub(super) fn close(&mut self) {
        self.expire();
        self.closed = true;
        self.watches.close();
    }

    /// True if every step with an action has fired or never will. Narration steps are ignored.
    pub(super) fn is_done(&self, steps: &[Step]) -> bool {
        (self.first_unfired..steps.len()).all(|index| {
            self.fired[index] || steps[index].is_narration() || self.is_missed(index, steps)
        })
    }

    /// True if the step, or one that it waits for, was due and could not act.
    fn is_missed(&self, index: usize, steps: &[Step]) -> bool {
        if self.missed.is_empty() {
            return false;
        }
        let mut index = index;
        // Scenario files cannot contain a cycle of steps, but other plans can.
        for _ in 0..steps.len() {
            if self.missed.contains_key(&index) {
                return true;
            }
            let Some(earlier) = self.earlier[index] else { return false };
            index = earlier;
        }
        false
    }

    /// Returns the steps that did not fire, with their progress.
    pub(super) fn unfired(&self, steps: &[Step]) -> Vec<UnfiredStep> {
        let mut unfired = Vec::new();
        for (index, step) in steps.iter().enumerate() {
            if !self.fired[index] && !step.is_narration() {
                unfired.push(UnfiredStep { step: index, progress: self.progress(index, step) });
            }
        }
        unfired
    }

    /// Returns why a step did not fire.
    fn progress(&self, index: usize, step: &Step) -> String {
        if let Some(why) = self.missed.get(&index) {
            return why.clone();
        }
        if let Some(progress) = self.watches.progress(index) {
            return progress;
        }
        match &step.trigger {
            Trigger::After { step: id, .. }
                if !self.timed.iter().any(|(_, timed)| *timed == index) =>
            {
                format!("step `{id}` did not fire")
            }
            Trigger::On { after: Some(id), .. } | Trigger::When { after: Some(id), .. } => {
                format!("step `{id}` did not fire")
            }
            _ => "the trial ended before its time".into(),
        }
    }
}
