//! A lower bound for a total or a count to which unusual records have added unknown shares.
//!
//! If every record of the serial run moves a total in one direction, an unusual record can only move it further. No write has the share
//! of a record that was sent after it. So from any moment on, the total must grow at least by the shares of the records that were sent
//! since. A loss can still hide behind what unusual records add at the same time, so meeting the bound proves nothing.

use std::collections::BTreeSet;

use retrial_history::Deviation;

use crate::judge::{
    ledger::Input,
    serial::Class,
    spec::{Entry, Version},
    template::{number, quoted},
    totals::{Finding, Totals, Versions, goal},
};

/// From here on, a double no longer changes by 1, and a 64-bit integer is about to overflow.
const MAX_EXACT: f64 = (1_u64 << f64::MANTISSA_DIGITS) as f64;

/// Describes a total that is below its bound. `excused` are the records whose shares may be missing.
pub(crate) fn check(totals: &Totals<'_>, excused: &BTreeSet<&Class>) -> Option<Finding> {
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
        || others.any(|class| samples.contains(&class.sample(judge.plan)))
    {
        return None;
    }
    let bounds = Bounds { totals, excused };
    match &destination.entries {
        Some(entries) => {
            let mut pairs = totals.pair(entries).0.into_iter();
            pairs.find_map(|(entry, found)| bounds.of_entry(entries, entry, &found))
        }
        None => bounds.of_count(causes),
    }
}

struct Bounds<'b> {
    totals: &'b Totals<'b>,
    excused: &'b BTreeSet<&'b Class>,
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
            (actual < expected).then(|| Finding::new(Some(Deviation::Shortfall), what, last))
        })
    }

    /// `entry` is the beginning of one of `entries`, as far as its records were sent.
    fn of_entry(
        &self,
        entries: &[Entry],
        entry: &[Version],
        found: &Versions<'_>,
    ) -> Option<Finding> {
        let whole = entries.iter().find(|whole| whole.as_ptr() == entry.as_ptr())?;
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
            // A record without its kind may count as the opposite, such as a debit. A longer step back takes the shares of others.
            let mut actual_steps = values.windows(2).map(|pair| pair[1].1 - pair[0].1);
            let is_opposite =
                |own: f64| own * least < 0.0 && steps().any(|step| own.abs() <= step.abs());
            // The total may have a limit, which unusual records make it reach sooner.
            if !steps().all(|step| step * least > 0.0)
                || actual_steps.any(is_opposite)
                || self.totals.is_copied(whole, name)
                || end == course.last().copied()
                || values.iter().any(|(_, value)| value.abs() >= MAX_EXACT)
            {
                return None;
            }
            (1..).zip(&owed).find_map(|(records, (sent, input))| {
                let before = values.iter().rfind(|(at, _)| at < sent).map(|(_, value)| *value);
                let bound = before.unwrap_or(course[0] - least) + least * f64::from(records);
                // Half a share allows for rounding errors.
                let is_short = end.is_none_or(|end| (bound - end) / least > 0.5);
                let what = format!(
                    "in `{}`, {name} has not reached {bound} with the records since {input}",
                    quoted(actual)
                );
                is_short.then(|| Finding::new(Some(Deviation::Shortfall), what, Some(write.event)))
            })
        })
    }
}
