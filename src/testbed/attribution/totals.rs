//! Compares what belongs to no single record with the baseline: outputs by their number, and entries by their final value.
//!
//! A total shows only the balance, so a loss and a duplicate in one trial can cancel out. The verdict says so.

use std::collections::{BTreeMap, BTreeSet};

use retrial_history::{Deviation, EventId, RecordId};
use rustc_hash::FxHashMap as HashMap;

use crate::{
    baseline::{Class, Destination, Entry},
    items::{Fields, contrast, differences, quoted, similarity},
    ledger::{DELETED, Write},
    parts::{Reader, number},
};

/// What only Kafka's final logs can tell.
pub trait FinalLogs {
    /// Returns the number of committed copies of a record.
    fn copies(&self, record: &RecordId) -> usize;
    /// True if the group had to process this record of a simulated producer.
    fn is_required(&self, group: &str, producer: &str, number: u64) -> bool;
}

/// The topic of each record that has been sent.
pub(crate) type Sent = HashMap<RecordId, std::sync::Arc<str>>;

/// A difference from the baseline.
pub(crate) struct Finding {
    /// `None` if it cannot be judged.
    pub deviation: Option<Deviation>,
    pub what: String,
    /// The write that shows it, if one does.
    pub write: Option<EventId>,
}

/// The values of one entry of a trial, each with its write.
type Versions<'w> = Vec<(&'w Write, Option<Fields>)>;

/// The comparison of one destination.
pub(crate) struct Totals<'t> {
    pub reader: &'t Reader<'t>,
    pub name: &'t str,
    pub destination: &'t Destination,
    pub logs: &'t dyn FinalLogs,
    pub sent: &'t Sent,
}

impl Totals<'_> {
    pub fn compare(&self) -> Vec<Finding> {
        use retrial_plan::Irregularity::{Malformed, Tombstone};
        let Totals { reader: reader @ Reader { ledger, baseline, .. }, destination, .. } = *self;
        let mut extras =
            (0..ledger.inputs.len()).filter(|it| matches!(reader.class(*it), Class::Extra(..)));
        let has_extras = extras.clone().next().is_some();
        let may_count = |it: usize| {
            !matches!(
                ledger.waived.get(&ledger.inputs[it].origin),
                Some(Some(Malformed | Tombstone))
            )
        };
        let is_partial =
            destination.needs_whole_input && baseline.reached.keys().any(|it| self.is_unsent(it));
        if destination.has_totals() && (is_partial || extras.any(may_count)) {
            let what = "its total is known only for the producers' `records`. Let the `send` \
                        steps send exactly those"
                .into();
            return vec![Finding { deviation: None, what, write: None }];
        }
        let mut findings =
            if destination.entries.is_empty() { self.count() } else { self.compare_entries() };
        // The baseline does not say what an extra record or a rejection may add.
        findings.retain(|it| {
            it.deviation != Some(Deviation::Excess) || (!has_extras && ledger.waived.is_empty())
        });
        findings
    }

    /// True for a record of the baseline that no step has asked for yet. Paced producers send a prefix of their records, so
    /// the first serial run has passed through the totals that the trial must have.
    fn is_unsent(&self, class: &Class) -> bool {
        matches!(class, Class::Generated(producer, number) if self.reader.plan.run.paced
            && !self.sent.contains_key(&RecordId { producer: producer.clone(), number: *number, attempt: 1 }))
    }

    fn copies(&self, write: &Write) -> usize {
        write.output.record.as_ref().map_or(1, |it| self.logs.copies(it))
    }

    /// Returns how often each effect of each input exists.
    fn paid(&self) -> BTreeSet<(usize, usize)> {
        let writes = self.reader.ledger.writes.iter().filter(|it| self.copies(it) > 0);
        writes.flat_map(|it| &it.credits).map(|it| (it.work, it.effect)).collect()
    }

    /// Returns the records whose share of a total may be missing: they were diverted, or were never owed.
    fn excused(&self) -> BTreeSet<&Class> {
        let (paid, baseline) = (self.paid(), self.reader.baseline);
        let excused = baseline.reached.keys().filter(|class| {
            let is_diverted = self.reader.work(class).is_some_and(|it| paid.contains(&(it, baseline.diversion())) || self.reader.ledger.is_waived(it));
            is_diverted || matches!(class, Class::Generated(producer, number) if !self.logs.is_required(self.name, producer, *number))
        });
        excused.collect()
    }

    fn count(&self) -> Vec<Finding> {
        let Totals { reader, destination, .. } = *self;
        let (paid, excused) = (self.paid(), self.excused());
        let mut findings = Vec::new();
        let mut found: BTreeMap<Fields, Vec<EventId>> = BTreeMap::new();
        for write in reader
            .ledger
            .writes_to(&destination.name)
            .filter(|it| it.next.is_none() && self.copies(it) > 0)
        {
            for item in &write.strays {
                // Its record has all that it owes here, so this is a repetition with other content.
                let is_extra = item.named.iter().any(|(work, _)| {
                    let class = reader.class(*work);
                    let parts = destination.parts.get(&class).map_or(0, Vec::len);
                    reader.baseline.reached.contains_key(&class)
                        && (0..parts)
                            .all(|it| paid.contains(&(*work, destination.first_effect + it)))
                });
                if item.named.is_empty() {
                    found
                        .entry(destination.project(&item.fields))
                        .or_default()
                        .extend(vec![write.event; self.copies(write)]);
                } else if is_extra && !destination.is_log {
                    let what = format!(
                        "`{}` is there beside all that its record owes",
                        write.output.content
                    );
                    findings.push(Finding {
                        deviation: Some(Deviation::Excess),
                        what,
                        write: Some(write.event),
                    });
                }
            }
        }
        let expected = destination.anonymous.keys().filter(|it| destination.owner(it).is_none());
        for fields in expected.chain(found.keys()).collect::<BTreeSet<_>>() {
            let writes = found.get(fields).map_or(&[][..], Vec::as_slice);
            let mut causes = destination.anonymous.get(fields).cloned().unwrap_or_default();
            causes.retain(|it| !it.as_ref().is_some_and(|it| self.is_unsent(it)));
            let optional = causes
                .iter()
                .filter(|it| it.as_ref().is_some_and(|it| excused.contains(it)))
                .count();
            let optional = if causes.contains(&None) {
                excused.len() * causes.len().div_ceil(reader.baseline.reached.len())
            } else {
                optional
            };
            let is_unrelated = destination.ambient.contains(fields)
                || (causes.is_empty()
                    && (destination.has_background
                        || destination.is_log
                        || fields.contains_key(DELETED)));
            let deviation = match writes.len() {
                count if count + optional < causes.len() => Deviation::Shortfall,
                count if count > causes.len() && !is_unrelated => Deviation::Excess,
                _ => continue,
            };
            let what = format!(
                "the number of `{}` is {} instead of {}",
                quoted(fields),
                writes.len(),
                causes.len()
            );
            findings.push(Finding {
                deviation: Some(deviation),
                what,
                write: writes.last().copied(),
            });
        }
        findings
    }

    fn compare_entries(&self) -> Vec<Finding> {
        let Totals { reader: Reader { ledger, .. }, destination, .. } = *self;
        let entries = ledger.entries(&destination.name).into_iter().map(|writes| {
            let counted = writes.into_iter().filter(|it| self.copies(it) > 0);
            counted
                .map(|it| {
                    (
                        it,
                        it.items(&ledger.ids, true).pop().map(|it| destination.project(&it.fields)),
                    )
                })
                .collect()
        });
        let mut actual: Vec<Versions<'_>> =
            entries.filter(|it: &Versions<'_>| !it.is_empty()).collect();
        let stores: BTreeSet<_> = actual.iter().map(|it| &it[0].0.store).collect();
        let expected = destination.entries.iter().map(|entry| {
            let sent = entry
                .versions
                .iter()
                .take_while(|it| !it.0.as_ref().is_some_and(|it| self.is_unsent(it)));
            Entry { versions: sent.cloned().collect() }
        });
        let expected: Vec<Entry> = expected.filter(|it| !it.versions.is_empty()).collect();
        let mut unmatched: Vec<&Entry> = expected.iter().collect();
        unmatched.retain(|entry| {
            let equal =
                actual.iter().position(|it| entry.last().is_some() && last(it) == entry.last());
            equal.map(|at| actual.remove(at)).is_none()
        });
        actual.retain(|it| {
            !last(it).is_some_and(|it| it.contains_key(DELETED) || destination.ambient.contains(it))
        });

        let (excused, mut findings) = (self.excused(), Vec::new());
        for (entry, found) in pair(unmatched, &mut actual) {
            let deviations = self.deviations(entry, &found);
            let what = match (last(&found), entry.last()) {
                (Some(actual), Some(expected)) => {
                    format!("in `{}`, {}", quoted(actual), contrast(actual, expected))
                }
                (Some(actual), None) => format!("`{}` should have been deleted", quoted(actual)),
                (None, Some(expected)) => format!("`{}` is missing", quoted(expected)),
                (None, None) => continue,
            };
            let is_excused = !entry.writers().is_disjoint(&excused);
            let write = found.last().map(|it| it.0.event);
            let counted =
                deviations.into_iter().filter(|it| !is_excused || *it != Deviation::Shortfall);
            findings.extend(counted.map(|it| Finding {
                deviation: Some(it),
                what: what.clone(),
                write,
            }));
        }
        for (write, fields) in actual.iter().filter_map(|it| Some((it.last()?.0, last(it)?))) {
            let what = format!("`{}` is an entry too many", quoted(fields));
            findings.push(Finding {
                deviation: Some(Deviation::Excess),
                what,
                write: Some(write.event),
            });
        }
        if destination.is_local && stores.len() > 1 && !findings.is_empty() {
            let what = "each member has a part of it on its own disk, so it cannot be compared. \
                        Set `members = 1`"
                .into();
            return vec![Finding { deviation: None, what, write: None }];
        }
        findings
    }

    /// True if a field of an entry always has a value of the record that wrote it, so that it is no aggregate.
    fn is_copied(&self, entry: &Entry, name: &str) -> bool {
        let versions = entry.versions.iter().filter_map(|(by, it)| {
            Some((self.reader.work(by.as_ref()?)?, number(it.as_ref()?, name)?))
        });
        versions.into_iter().all(|(work, value)| {
            self.reader.ledger.inputs[work]
                .content
                .fields
                .iter()
                .any(|it| it.value.parse() == Ok(value))
        })
    }

    /// Says how the final value of an entry is wrong.
    fn deviations(&self, entry: &Entry, found: &Versions<'_>) -> Vec<Deviation> {
        let Some((write, value)) = found.last() else { return vec![Deviation::Shortfall] };
        if let Some((actual, expected)) = value.as_ref().zip(entry.last())
            && differences(actual, expected).iter().all(|name| {
                is_beyond(entry, found, name, self.is_copied(entry, name)) == Some(true)
            })
        {
            return vec![Deviation::Excess];
        }
        let right = found.iter().rfind(|it| it.1.as_ref() == entry.last());
        let older = entry
            .versions
            .iter()
            .rfind(|it| it.1 == *value)
            .and_then(|it| self.reader.work(it.0.as_ref()?));
        let Some(((right, _), older)) = right.zip(older).filter(|_| {
            write.output.by != write.store || self.destination.is_topic || self.destination.is_local
        }) else {
            return vec![Deviation::Shortfall];
        };
        // The partition had moved to the member that wrote the right value. So the stale write is the late duplicate that
        // at-least-once delivery allows, and what it breaks is the order.
        let receipts = &self.reader.ledger.inputs[older].receipts;
        let of = |machine| {
            receipts.iter().filter(move |it| it.machine == machine).map(|it| &it.delivery)
        };
        let is_zombie = right.output.by != write.output.by
            && of(write.output.by.clone())
                .next_back()
                .is_some_and(|own| of(right.output.by.clone()).any(|it| it == own));
        if is_zombie {
            vec![Deviation::Stale]
        } else {
            vec![Deviation::Stale, Deviation::Shortfall]
        }
    }
}

fn last<'v>(versions: &'v Versions<'_>) -> Option<&'v Fields> {
    versions.last()?.1.as_ref()
}

/// Removes and returns the trial's entry for each of the baseline's, best matches first; no versions if there is none.
fn pair<'e, 'w>(
    expected: Vec<&'e Entry>,
    actual: &mut [Versions<'w>],
) -> Vec<(&'e Entry, Versions<'w>)> {
    let mut scores = Vec::new();
    for (one, entry) in expected.iter().enumerate() {
        let known: BTreeSet<_> = entry.versions.iter().filter_map(|it| it.1.as_ref()).collect();
        for (other, versions) in actual.iter().enumerate() {
            let shared = versions
                .iter()
                .filter_map(|it| it.1.as_ref())
                .filter(|it| known.contains(it))
                .count();
            let similar = entry.last().zip(last(versions)).map(|(a, b)| similarity(a, b));
            scores.extend((shared > 0 || similar.is_some()).then_some((
                (shared > 0, similar, shared),
                one,
                other,
            )));
        }
    }
    scores.sort_unstable();
    let mut pairs: Vec<_> = expected.into_iter().map(|it| (it, Versions::new())).collect();
    for (_, one, other) in scores.into_iter().rev() {
        if pairs[one].1.is_empty() {
            pairs[one].1 = std::mem::take(&mut actual[other]);
        }
    }
    pairs
}

/// True if a field has gone further than in the baseline: a list has more elements, or a number has passed its final value.
/// A number that moves both ways has if it was written more often and is not copied from the records.
fn is_beyond(entry: &Entry, found: &Versions<'_>, name: &str, is_copied: bool) -> Option<bool> {
    let (actual, expected) = (last(found)?, entry.last()?);
    let Some((value, goal)) = number(actual, name).zip(number(expected, name)) else {
        let (has, needs) = (actual.get(name)?, expected.get(name)?);
        return Some(has.len() > needs.len() && needs.iter().all(|it| has.contains(it)));
    };
    let course: Vec<f64> =
        entry.versions.iter().filter_map(|it| number(it.1.as_ref()?, name)).collect();
    Some(match (course.is_sorted(), course.iter().rev().is_sorted()) {
        (true, false) => value > goal,
        (false, true) => value < goal,
        _ => found.len() > entry.versions.len() && !is_copied,
    })
}
