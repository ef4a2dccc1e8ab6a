//! Judges a total or a count to which unusual records have added unknown shares.
//!
//! An unusual record may add anything to a sum, such as the very share that another has lost. So the right value proves something only
//! in an entry that none of them concerns, or in one that each record overwrites. Any other total is a question, and has a lower bound.
//!
//! No write has the share of a record that was sent after it. So if every record of the serial run moves a sum in one direction, it must
//! from any moment on grow at least by the shares of the records that were sent since. The serial run does not show that a total is a
//! sum: it may be a mean, or have a limit that only unusual records reach. So a total below its bound is a further question.

use std::collections::BTreeSet;

use retrial_history::{Deviation, EventId};
use retrial_plan::Untested;

use crate::judge::{
    items::joined,
    ledger::{Input, Write},
    serial::Class,
    spec::{Entry, Repetition, Version},
    template::{SERIAL, differences, number, quoted},
    totals::{Excuse, Finding, Pairs, Totals, Versions, goal, last},
};

/// From here on, a double no longer changes by 1, and a 64-bit integer is about to overflow.
const MAX_EXACT: f64 = (1_u64 << f64::MANTISSA_DIGITS) as f64;

/// The least of the large numbers that unusual records have.
const LARGE: f64 = i32::MAX as f64;

/// Returns the questions about the totals of one destination. No violation replaces them, because that may be allowed or accepted.
pub(crate) fn check(totals: &Totals<'_>) -> Vec<Finding> {
    let Totals { judge, destination, .. } = *totals;
    if destination.asked.is_some() || totals.unusual().next().is_none() {
        return Vec::new();
    }
    let (pairs, further) =
        destination.entries.as_ref().map(|own| totals.pair(own)).unwrap_or_default();
    let is_asked = !judge.spec.setup.contract.waives(Untested::UnusualShares)
        && !is_complete(totals, &pairs, &further);
    let hidden = is_asked.then(|| shortfall("it may hide a loss", None, Excuse::UnusualShares));
    hidden.into_iter().chain(below_bound(totals, &pairs)).collect()
}

/// True if the entries show that they have the work of all ordinary records and no other, whatever unusual ones have done.
fn is_complete(totals: &Totals<'_>, pairs: &Pairs<'_, '_>, further: &[Versions<'_>]) -> bool {
    let Some(entries) = &totals.destination.entries else { return false };
    let is_ordinary = |write: &Write| totals.judge.bad_records(write).is_empty();
    let is_overwritten = is_overwritten(totals, entries);
    // An entry that nothing attributes to an unusual record may be another's.
    let mut further = further.iter().filter(|found| last(found).is_some()).flatten();
    !further.any(|(write, _)| is_ordinary(write))
        && pairs.iter().all(|(entry, found)| {
            let latest = found.iter().rfind(|(write, _)| is_ordinary(write));
            latest.and_then(|(_, value)| *value) == goal(entry)
                && (is_overwritten || totals.is_apart(entry))
        })
}

/// True if the last record alone decides the value of each entry. The contract must take each field from that record or from nowhere.
/// A repeated record must set each field that it has changed as it did at first, and some record must thereby have set it back.
fn is_overwritten(totals: &Totals<'_>, entries: &[Entry]) -> bool {
    let Totals { judge, destination, .. } = *totals;
    let mut patterns = destination.templates.iter().flat_map(|cause| cause.content.values());
    let is_replaced = |entry: &Entry| {
        let classes = || entry.iter().filter_map(|(by, _)| by.as_ref());
        entry.array_windows().all(|[(_, old), (by, new)]| {
            let Some(by) = by else { return true };
            // A removal changes every field.
            let [old, new] = [old, new].map(|value| value.as_ref().map(joined).unwrap_or_default());
            differences(&new, &old).into_iter().all(|name| {
                let repetition = |class| judge.repetition(class, destination, name);
                repetition(by).is_some_and(|own| own != Repetition::Differs)
                    && classes().any(|class| repetition(class) == Some(Repetition::Restores))
            })
        })
    };
    !destination.hides_shares()
        && !patterns.any(|pattern| pattern.contains("{+") || pattern.contains(SERIAL))
        && entries.iter().all(is_replaced)
}

/// Describes a total that is below its bound.
fn below_bound(totals: &Totals<'_>, pairs: &Pairs<'_, '_>) -> Option<Finding> {
    let Totals { judge, destination, .. } = *totals;
    let versions = destination.entries.iter().flatten().flatten().map(|(by, _)| by);
    let causes = versions.chain(destination.unnamed.values().flatten()).flatten();
    let causes = BTreeSet::from_iter(causes);
    // Further records would change which one has a share, as when a program writes after every tenth.
    let samples = BTreeSet::from_iter(causes.iter().map(|class| class.sample(judge.plan)));
    let generated = judge.spec.reached.keys().filter(|class| matches!(class, Class::Generated(..)));
    let mut others = generated.filter(|class| !causes.contains(class));
    let writes = judge.ledger.writes_to(&destination.name);
    let is_split =
        destination.is_local && BTreeSet::from_iter(writes.map(|write| &write.store)).len() > 1;
    if destination.hides_shares()
        || is_split
        || judge.spec.setup.contract.waives(Untested::Growth(&destination.name))
        || others.any(|class| samples.contains(&class.sample(judge.plan)))
    {
        return None;
    }
    let bounds = Bounds { totals, excused: totals.optional_shares() };
    match &destination.entries {
        Some(entries) => {
            pairs.iter().find_map(|(entry, found)| bounds.of_entry(entries, entry, found))
        }
        None => bounds.of_count(causes),
    }
}

fn shortfall(what: impl Into<String>, write: Option<EventId>, unless: Excuse) -> Finding {
    Finding::new(Some(Deviation::Shortfall), what, write).unless(unless)
}

struct Bounds<'b> {
    totals: &'b Totals<'b>,
    /// The records whose shares may be missing.
    excused: BTreeSet<&'b Class>,
}

impl Bounds<'_> {
    /// Returns those of these records that are owed and have arrived, each with the time at which it was sent, the latest first.
    fn owed<'c>(&self, classes: impl Iterator<Item = &'c Class>) -> Vec<(u64, &Input)> {
        let judge = self.totals.judge;
        let works = classes.filter(|class| !self.excused.contains(class));
        let inputs = works.filter_map(|class| Some(&judge.ledger.inputs[judge.work(class)?]));
        let sent = &judge.ledger.beginnings.of_inputs;
        let mut all = Vec::from_iter(inputs.filter_map(|own| Some((*sent.get(&own.origin)?, own))));
        all.sort_by_key(|(at, _)| std::cmp::Reverse(*at));
        all
    }

    fn of_count(&self, causes: BTreeSet<&Class>) -> Option<Finding> {
        let Totals { destination, logs, .. } = *self.totals;
        let remains = self.totals.remains();
        let writes = remains.writes().filter(|write| write.output.destination == destination.name);
        let writes = Vec::from_iter(writes);
        let mut owed = (1..).zip(self.owed(causes.into_iter()));
        owed.find_map(|(expected, (sent, input))| {
            let since = writes.iter().filter(|write| write.at >= sent);
            let actual: usize =
                since.map(|own| own.copies(logs) * own.unmatched.len().max(1)).sum();
            let what = format!(
                "since {input} was sent, the number of outputs is {actual} instead of at least {expected}"
            );
            let last = writes.last().map(|write| write.event);
            (actual < expected).then(|| shortfall(what, last, Excuse::Limit))
        })
    }

    /// `entry` is the beginning of one of `entries`, as far as its records were sent.
    fn of_entry(
        &self,
        entries: &[Entry],
        entry: &[Version],
        found: &Versions<'_>,
    ) -> Option<Finding> {
        let whole = entries.iter().find(|whole| whole.starts_with(entry))?;
        let (write, actual) = found.last().and_then(|(write, value)| Some((write, (*value)?)))?;
        let owed = BTreeSet::from_iter(entry.iter().filter_map(|(by, _)| by.as_ref()));
        let owed = self.owed(owed.into_iter());
        goal(entry)?.keys().find_map(|name| {
            let course = whole.iter().map(|(_, value)| number(value.as_ref()?, name));
            let course = course.collect::<Option<Vec<_>>>()?;
            let steps = || course.windows(2).map(|pair| pair[1] - pair[0]);
            let least = steps().min_by(|one, other| one.abs().total_cmp(&other.abs()))?;
            let values =
                found.iter().map(|(write, value)| Some((write.at, number((*value)?, name)?)));
            let values = Vec::from_iter(values.flatten());
            let end = number(actual, name);
            let start = course[0] - least;
            let previous = std::iter::once(start).chain(values.iter().map(|(_, value)| *value));
            let actual_steps = values.iter().zip(previous).map(|((at, new), old)| (*at, new - old));
            // A record without its kind may count as the opposite, such as a debit. A longer step back takes the shares of others.
            let is_opposite =
                |own: f64| own * least < 0.0 && steps().any(|step| own.abs() <= step.abs());
            if !steps().all(|step| step * least > 0.0)
                || actual_steps.clone().skip(1).any(|(_, step)| is_opposite(step))
                || self.totals.is_copied(whole, name)
                || values.iter().any(|(_, value)| value.abs() >= MAX_EXACT)
            {
                return None;
            }
            let is_small = course.iter().all(|value| value.abs() < LARGE);
            (1..).zip(&owed).find_map(|(records, (sent, input))| {
                let before = values.iter().rfind(|(at, _)| at < sent).map(|(_, value)| *value);
                // A large number is known to be the share of an unusual record, and would hide any loss.
                let since = actual_steps.clone().filter(|(at, _)| at >= sent && is_small);
                let large: f64 = since.map(|(_, step)| step - step % LARGE).sum();
                let bound = before.unwrap_or(start) + large + least * f64::from(records);
                // Half a share allows for rounding errors.
                let is_short = end.is_none_or(|end| (bound - end) / least > 0.5);
                let what = format!(
                    "in `{}`, {name} has not reached {bound} with the records since {input}",
                    quoted(actual)
                );
                is_short.then(|| shortfall(what, Some(write.event), Excuse::Limit))
            })
        })
    }
}
