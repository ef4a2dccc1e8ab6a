//! Pairs the entries of a trial with those of the serial run, and applies `last` or `sum` to each of their fields.

use std::collections::BTreeSet;

use retrial_history::{Deviation, EventId, Field, Question};
use retrial_plan::Untested;

use super::{
    Allowance, Comparer, Duty, Finding,
    last::{self, Last, Written},
    repetition,
    sum::{self, Sum, Term},
};
use crate::judge::{
    items::{joined, without_indices},
    ledger::{DELETED, Write},
    residue::Further,
    spec::{Destination, Entry, Version},
    template::{Fields, MASKED, contrast, differences, increment, is_null, number, quoted},
};

/// The values of one entry of a trial, each with its write.
type Found<'w> = Vec<(&'w Write, Option<&'w Fields>)>;

/// An entry of the serial run, and the trial's.
struct Pair<'p> {
    entry: &'p Entry,
    /// The versions whose inputs were sent.
    versions: &'p [Version],
    found: Found<'p>,
}

fn expected(versions: &[Version]) -> Option<&Fields> {
    versions.last()?.1.as_ref()
}

fn actual<'w>(found: &Found<'w>) -> Option<&'w Fields> {
    found.last()?.1
}

impl<'c> Comparer<'c> {
    pub(super) fn compare_entries(
        &self,
        entries: &'c [Entry],
        allowance: &Allowance<'_>,
    ) -> Vec<Finding> {
        let (judge, destination) = (self.judge(), self.destination);
        let ((pairs, further), mut findings) = (self.pair(entries), Vec::new());
        for (write, _) in further.iter().filter_map(|found| found.last()) {
            let Some(item) = write.unmatched.first() else { continue };
            let mut values = entries.iter().flat_map(|entry| &entry.versions).flat_map(|it| &it.1);
            if (item.named.is_empty() && !item.is_expected && destination.has_background)
                || (!judge.bad_records(write).is_empty()
                    && item.named.iter().all(|input| judge.ledger.is_waived(*input)))
            {
                // `residue` accounts for these.
            } else if destination.asked.is_some()
                || !write.matches.is_empty()
                || values.any(|value| *value == item.fields)
            {
                findings.push(repetition(write));
            } else {
                let answer = Further::Unowed.waiver_line(&destination.name);
                findings.extend(self.unexpected(write, "").map(|it| it.unless(answer)));
            }
        }
        findings.extend(pairs.iter().flat_map(|pair| self.compare_entry(pair, allowance)));
        let stores = judge.ledger.writes_to(&destination.name).map(|write| &write.store);
        if destination.is_local && !findings.is_empty() && BTreeSet::from_iter(stores).len() > 1 {
            return vec![Finding::unknown(
                "each member has a part of it on its own disk, so it cannot be compared. Set `members = 1`",
            )];
        }
        findings
    }

    fn compare_entry(&self, pair: &Pair<'_>, allowance: &Allowance<'_>) -> Vec<Finding> {
        let (destination, write) = (self.destination, pair.found.last().map(|it| it.0.event));
        if !allowance.has_failed() && actual(&pair.found) == expected(pair.versions) {
            return self.replaced_value(pair).into_iter().collect();
        }
        // A repeated record shifts the elements of a list, so that is one value.
        let [value, goal] = [actual(&pair.found), expected(pair.versions)].map(|it| it.map(joined));
        let what = match (&value, &goal) {
            (Some(value), Some(goal)) if value == goal => format!("`{}` has it", quoted(value)),
            (Some(value), Some(goal)) => {
                format!("in `{}`, {}", quoted(value), contrast(value, goal))
            }
            (Some(value), None) => format!("`{}` should have been deleted", quoted(value)),
            (None, goal) => format!("`{}` is missing", quoted(goal.iter().flatten())),
        };
        let (mut lasts, mut others, mut is_repeated) = (BTreeSet::new(), Vec::new(), false);
        let names = match value.as_ref().zip(goal.as_ref()) {
            Some((value, goal)) => Vec::from_iter(value.keys().chain(goal.keys()).map(Some)),
            None => vec![None],
        };
        for name in BTreeSet::from_iter(names) {
            let sum = name.and_then(|name| self.sum(pair, name, allowance));
            let last = match (sum, self.last(pair, name, allowance)) {
                (Some(Sum::Right), _) => Last::Right,
                (None | Some(Sum::Short), last @ (Last::Repeated | Last::SetBack)) => last,
                (Some(Sum::Short), _) => Last::Behind,
                (Some(Sum::Repeated), _) => Last::Right,
                (Some(Sum::Beyond), _) => Last::Other,
                (None, last) => last,
            };
            is_repeated |= matches!(sum, Some(Sum::Repeated | Sum::Beyond));
            others.extend(name.filter(|_| last == Last::Other).cloned());
            lasts.insert(last);
        }
        let violation = |how| Finding::violation(how, &*what, write);
        let mut findings = Vec::from_iter(is_repeated.then(|| violation(Deviation::Excess)));
        if lasts.contains(&Last::Repeated) || lasts.contains(&Last::SetBack) {
            findings.push(violation(Deviation::Stale));
        }
        let late = Untested::LateWrites(&destination.name);
        let answer = match others.is_empty() {
            true => Question::waiver(&destination.name, "it is best effort"),
            false => destination.mask_line(&others),
        };
        if !allowance.has_failed() && value.is_some() && self.is_wrong_for_its_record(pair) {
            findings.push(violation(Deviation::Shortfall));
            findings.push(violation(Deviation::Excess).unless(answer));
        } else if lasts.contains(&Last::Other) {
            findings.push(Finding { is_awaited: true, ..Finding::question(&*what, write, answer) });
        } else if lasts.contains(&Last::SetBack) || lasts.contains(&Last::Behind) {
            findings.push(violation(Deviation::Shortfall));
        } else if lasts.contains(&Last::Repeated) && !self.judge().spec.setup.contract.waives(late)
        {
            let what = format!(
                "a late write has set back a value, and may have erased later work: {what}"
            );
            let answer = Question::waiver(late, "each record replaces the value");
            findings.push(Finding::violation(Deviation::Shortfall, what, write).unless(answer));
        }
        findings
    }

    /// True if one record writes an entry with its id, and has never written the right value. That breaks the law of `each`.
    fn is_wrong_for_its_record(&self, Pair { entry, versions, found }: &Pair<'_>) -> bool {
        let mut items = found.iter().flat_map(|(write, _)| &write.unmatched);
        entry.versions.iter().all(|(by, _)| *by == versions[0].0)
            && entry.amounts.is_empty()
            && !self.destination.hides_inputs()
            && items.any(|item| !item.named.is_empty())
            && found.iter().all(|(_, value)| *value != expected(versions))
    }

    /// Applies `sum` to a field; `None` unless the contract names its amounts.
    fn sum(&self, pair: &Pair<'_>, name: &str, allowance: &Allowance<'_>) -> Option<Sum> {
        let amounts = pair.entry.amounts.get(name).or(self.destination.amounts.get(name))?;
        let value = |fields: Option<&Fields>| match fields?.contains_key(name) {
            true => number(fields?, name),
            false => Some(0.0),
        };
        let difference = increment(value(expected(pair.versions))?, value(actual(&pair.found))?);
        let sent = amounts.iter().filter(|(class, _)| !self.is_unsent(class));
        let mut terms = Vec::from_iter(sent.map(|(class, amount)| {
            let repetitions = self.deliveries(Some(class)) - 1;
            Term { amount: *amount, duty: allowance.duty(Some(class)), repetitions }
        }));
        // A write that the program sends again delivers its amount again. After a failure it may be a wrong compensation.
        let redelivered = terms.iter().map(|term| term.repetitions).sum::<usize>();
        let further = pair.found.len().saturating_sub(pair.versions.len() + redelivered);
        let resent = if allowance.has_failed() { 0 } else { further };
        let all = terms.iter().map(|term| term.amount);
        let extremes = [all.clone().min()?.min(0), all.max()?.max(0)];
        let term = |amount, duty, repetitions| Term { amount, duty, repetitions };
        for amount in extremes {
            terms.push(term(amount, Duty::Required, resent));
            terms.push(term(-amount * allowance.bad_records as i64, Duty::Optional, 0));
        }
        Some(sum::law(difference, &terms))
    }

    /// Applies `last` to a field or, without a name, to whether the entry exists.
    fn last(&self, pair: &Pair<'_>, name: Option<&String>, allowance: &Allowance<'_>) -> Last {
        let judge = self.judge();
        let field = |fields: Option<&Fields>| match name {
            Some(name) => joined(fields?).remove(name),
            None => fields.map(|_| String::new()),
        };
        let values = Vec::from_iter(pair.versions.iter().map(|(_, value)| field(value.as_ref())));
        let found = Vec::from_iter(pair.found.iter().map(|(_, value)| field(*value)));
        let mut serial =
            Vec::from_iter(pair.versions.iter().zip(&values).map(|(version, value)| {
                last::Version { value: value.as_ref(), duty: allowance.duty(version.0.as_ref()) }
            }));
        // Any input may have been merged into any version.
        if self.destination.hides_inputs() && allowance.has_failed() {
            serial.insert(0, last::Version { value: None, duty: Duty::Optional });
        }
        let setter =
            (0..values.len()).rev().take_while(|at| Some(&values[*at]) == values.last()).last();
        let inputs = || pair.versions.iter().map(|(by, _)| judge.input_of(by.as_ref()?));
        let delivery = setter.and_then(|at| Some(inputs().nth(at)??.event));
        // A send may take effect only after a later one.
        let mut moment = EventId::default();
        // The owner's write of another field keeps what a zombie has left in this one.
        let is_kept = |at: usize| {
            name.is_some()
                && at > 0
                && found[at] == found[at - 1]
                && pair.found[at].1 != pair.found[at - 1].1
        };
        let trial = (0..found.len()).filter(|at| !is_kept(*at)).map(|at| {
            let (write, value) = (pair.found[at].0, &found[at]);
            moment = moment.max(write.event);
            let is_by_zombie = judge.ledger.is_by_zombie(write, inputs().flatten(), moment);
            Written {
                value: value.as_ref(),
                is_after_last_input: Some(moment) > delivery,
                is_by_zombie,
            }
        });
        // A store that recovers has lost the later writes.
        let Destination { is_topic, is_local, .. } = *self.destination;
        let is_recovered = |(write, _): &(&Write, _)| write.output.by == write.store;
        match last::law(&serial, &Vec::from_iter(trial)) {
            Last::SetBack
                if !is_topic && !is_local && pair.found.last().is_some_and(is_recovered) =>
            {
                Last::Behind
            }
            last => last,
        }
    }

    /// Describes a write that replaces a `{kept:now}` or a generated id, unless it repeats the record that sets it. Such a value is
    /// masked, so the final value does not show that.
    fn replaced_value(&self, Pair { versions, found, .. }: &Pair<'_>) -> Option<Finding> {
        self.destination.kept.iter().find_map(|name| {
            let has_it = |fields: &Fields| fields.get(name).is_some_and(|value| !is_null(value));
            let (setter, first) = versions.iter().find(|it| it.1.as_ref().is_some_and(has_it))?;
            // An entry that the serial run removes may get a new value afterwards.
            let is_removed = versions.iter().any(|(_, fields)| fields.is_none());
            let values = found.iter().map(|(write, fields)| (*write, *fields, write.value(name)));
            let values = Vec::from_iter(values.filter(|(.., value)| is_removed || value.is_some()));
            values.windows(2).filter(|_| self.deliveries(setter.as_ref()) < 2).find_map(|pair| {
                let [(.., before), (new, fields, after)] = [pair[0], pair[1]];
                let (before, content) =
                    (before.filter(|it| after.is_some_and(|new| new != *it))?, &new.output.content);
                let what = format!(
                    "`{content}` replaces the {name} {before}, which later records usually keep,"
                );
                let answer = self.destination.mask_line(std::slice::from_ref(name));
                (fields != first.as_ref()).then(|| Finding::question(what, Some(new.event), answer))
            })
        })
    }

    /// Also returns the entries of the trial that stand for none of the serial run.
    fn pair(&self, entries: &'c [Entry]) -> (Vec<Pair<'c>>, Vec<Found<'c>>) {
        let (judge, destination, logs) = (self.judge(), self.destination, self.writes.logs);
        let all =
            judge.ledger.entries(&destination.name).into_iter().map(|mut writes| -> Found<'_> {
                writes.retain(|write| write.copies(logs) > 0 && self.includes(write.event));
                writes.sort_by_key(|write| write.position(logs));
                writes
                    .into_iter()
                    .map(|it| (it, it.unmatched.first().map(|item| &item.fields)))
                    .collect()
            });
        let is_compared =
            |(write, _): &(&Write, _)| !judge.spec.must_remove(write, &judge.ledger.ids);
        let mut further = Vec::from_iter(all.filter(|found| found.last().is_some_and(is_compared)));
        let is_unsent = |(by, _): &Version| by.as_ref().is_some_and(|by| self.is_unsent(by));
        // The serial run has a merged value only after the whole story of its key, and a buffered one may never be written.
        let (pending, due): (Vec<_>, Vec<_>) =
            entries.iter().partition(|Entry { versions, .. }| {
                let at = if expected(versions).is_some() { 0 } else { versions.len() - 1 };
                destination.is_merged && is_unsent(&versions[at])
            });
        let pairs = due.into_iter().filter_map(|entry @ Entry { versions, .. }| {
            let versions = &versions[..versions.iter().take_while(|it| !is_unsent(it)).count()];
            let equal = further
                .iter()
                .position(|it| actual(it).is_some() && actual(it) == expected(versions));
            let found = equal.map(|at| further.remove(at)).unwrap_or_default();
            (!versions.is_empty()).then_some(Pair { entry, versions, found })
        });
        let mut pairs = Vec::from_iter(pairs);
        let is_pending = |fields: &Fields| {
            let mut values =
                pending.iter().filter_map(|it| it.versions.iter().find_map(|it| it.1.as_ref()));
            values.any(|value| {
                let mut key = value
                    .iter()
                    .filter(|it| it.0.starts_with(Field::KEY) && !it.1.contains(MASKED));
                key.all(|(name, value)| fields.get(name) == Some(value))
            })
        };
        further.retain(|found| {
            !actual(found).is_some_and(|fields| {
                fields.contains_key(DELETED)
                    || destination.initial.contains(fields)
                    || is_pending(fields)
            })
        });
        self.pair_by_identity(&mut pairs, &mut further);
        (pairs, further)
    }

    /// Gives each pair without an entry of the trial one of the `further` ones, if it has a value in common or the same identity.
    ///
    /// The key of a store may be generated, so an entry is identified by the fields that no write of the serial run changes. In a
    /// topic, those are its key and the fields of `merged`.
    fn pair_by_identity(&self, pairs: &mut [Pair<'c>], further: &mut [Found<'c>]) {
        let Destination { name, entries, is_topic, .. } = self.destination;
        let merged = self.judge().spec.setup.contract.merged.get(&**name);
        let changes = entries.iter().flatten().flat_map(|entry| entry.versions.windows(2));
        let changes = changes.filter_map(|pair| pair[0].1.as_ref().zip(pair[1].1.as_ref()));
        let changing = changes.flat_map(|(old, new)| differences(new, old));
        let changing = BTreeSet::from_iter(changing.map(|name| without_indices(name)));
        let identity = |fields: &Fields| {
            let mut identity = fields.clone();
            identity.retain(|name, _| match is_topic {
                true => {
                    name.starts_with(Field::KEY) || merged.is_some_and(|all| all.contains(name))
                }
                false => !changing.contains(&without_indices(name)),
            });
            identity
        };
        // An entry lacks the fields that only a failed record would have set.
        let is_part = |part: Fields, whole: &Fields| {
            part.is_empty() == whole.is_empty()
                && part.iter().all(|it| whole.get(it.0) == Some(it.1))
        };
        for needs_common_value in [true, false] {
            for Pair { versions, found, .. } in pairs.iter_mut().filter(|it| it.found.is_empty()) {
                let wanted = expected(versions).map(identity).filter(|_| !needs_common_value);
                let same = further.iter().position(|other| {
                    other.iter().filter_map(|(_, value)| *value).any(|value| {
                        let has_identity = |wanted| is_part(identity(value), wanted);
                        versions.iter().any(|(_, known)| known.as_ref() == Some(value))
                            || (actual(other).is_some()
                                && wanted.as_ref().is_some_and(has_identity))
                    })
                });
                *found = same.map(|at| std::mem::take(&mut further[at])).unwrap_or_default();
            }
        }
    }
}
