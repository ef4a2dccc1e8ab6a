//! The moments at which a trial worked on records and requests, for `[chaos]` to aim at.

use std::time::Duration;

use retrial_history::History;
use retrial_model::{extra_name, machine_of};
use retrial_plan::{EventName, NodeRef, Plan, Span, Subject, Trigger};
use retrial_types::{SortedMap, SortedSet};

use crate::watch::{Occurrence, occurrences};

/// An event of the work.
pub(super) struct Moment {
    pub event: EventName,
    pub at: Duration,
    /// The topic, the group or the other client whose event it is.
    pub of: String,
    /// The machine that has the work: a client, or the leader of a partition.
    pub machine: NodeRef,
    /// What `of` can be.
    kinds: &'static [Subject],
    /// The number of such events until this one, or 0 if no event marks the moment.
    count: u64,
}

impl Moment {
    /// Returns the trigger that fires at it.
    pub(super) fn trigger(&self, plan: &Plan) -> Trigger {
        if self.count == 0 {
            return Trigger::At(Span(self.at));
        }
        let of = Some(plan.reference(&self.of, self.kinds));
        Trigger::When { event: self.event, of, record: None, count: self.count, after: None }
    }
}

/// Returns the moments of the load phase, in order.
pub(super) fn moments(plan: &Plan, history: &History) -> Vec<Moment> {
    use EventName::*;
    let (mut all, mut counts) = (Vec::new(), SortedMap::<_, u64>::new());
    let (mut leaders, mut uncommitted) = (SortedMap::new(), SortedSet::new());
    let mut last_moments = SortedMap::new();
    for Occurrence { name, event, at, topic, partition, delivers, .. } in occurrences(history) {
        let event = history.event(event);
        let mut machine = machine_of(&event.node);
        let (of, kinds): (_, &[_]) = match (name, topic, plan.group_of(machine)) {
            (Appended | Acked, Some(topic), _)
                if history.setup.topics.contains_key(topic.as_str()) =>
            {
                let leader = leaders.entry((topic.clone(), partition)).or_insert(machine);
                if name == Appended {
                    *leader = machine;
                }
                machine = *leader;
                (topic.to_string(), &[Subject::Topic])
            }
            (Polled | Processing | Processed | Committed, _, Some((group, _))) => {
                (group.to_string(), &[Subject::Group])
            }
            (Polled | Processing | Processed | Accepted, ..)
                if extra_name(&event.node).is_none() =>
            {
                (machine.to_owned(), &[Subject::Reader, Subject::Caller, Subject::Input])
            }
            _ => continue,
        };
        let count = counts.entry((name, of.clone())).or_default();
        *count += 1;
        match name {
            Polled if !delivers => continue,
            Polled if plan.runs_program(machine) || plan.code.contains_key(&of) => {
                _ = uncommitted.insert(machine)
            }
            // Auto-commit goes on when nothing is left to do.
            Committed if !uncommitted.remove(machine) => continue,
            _ => {}
        }
        let previous = last_moments.insert(machine, at);
        let moment = |event, at, count| {
            let (at, machine) = (Duration::from_nanos(at), NodeRef::Name(machine.to_owned()));
            Moment { event, at, of: of.clone(), machine, kinds, count }
        };
        // The user's code shows only the end of its work on a record, which may have several steps.
        if let Some(since) = previous.filter(|since| *since < at)
            && name == Processed
            && plan.code.contains_key(&of)
        {
            let sixths = [1, 3, 5].map(|sixths| since + (at - since) * sixths / 6);
            all.extend(sixths.map(|at| moment(Processing, at, 0)));
        }
        all.push(moment(name, at, *count));
    }
    all.sort_by_key(|moment| moment.at);
    all
}
