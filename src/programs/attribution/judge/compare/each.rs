//! The comparison `each`: an output counts for the record whose id it carries, if it equals one that this record owes.
//!
//! That is sound because an id is a value of one record alone, so only work on that record can have written it. Each output counts
//! for at most one owed output of a record. So a loss leaves one with nothing, a repetition gives one two, and an altered or swapped
//! value is a loss. Content that only one record causes in the serial run serves as an id.

use retrial_history::{Content, Deviation};

use super::{
    Comparer, Duty, Finding, repetition,
    sum::{Sum, Term, law},
};
use crate::judge::{
    Judge, Reading, expected,
    ids::InputIndex,
    items::{Item, apply_mask},
    ledger::Write,
    residue::Further,
    spec::{Destination, Expected},
    template::{self, Fields, contrast, differences, increment, number},
    unexpected::Leftover,
};

impl Judge<'_> {
    /// Returns the inputs that an item belongs to.
    pub fn owners(&self, destination: &Destination, item: &Item) -> Vec<InputIndex> {
        if !item.named.is_empty() {
            return item.named.clone();
        }
        Vec::from_iter(
            destination
                .compared(&item.fields)
                .and_then(|fields| self.work(destination.owner(&fields)?)),
        )
    }

    /// Returns the outputs that an input owes at a destination, each with its effect.
    pub fn owed<'d>(
        &self,
        destination: &'d Destination,
        work: InputIndex,
    ) -> impl Iterator<Item = (usize, &'d Expected)> + use<'d> {
        (destination.first_effect..)
            .zip(destination.owed.get(&self.class(work)).into_iter().flatten())
    }

    /// True if an item is this output of an input, apart from a further mask.
    fn is_equal(
        &self,
        destination: &Destination,
        owed: &Expected,
        item: &Item,
        work: InputIndex,
        mask: &[String],
    ) -> bool {
        let slots = self.ledger.inputs[work].slots_for(item);
        if item.named.is_empty() || !owed.is_named {
            item.named.is_empty()
                && !owed.is_named
                && destination.compared(&item.fields) == owed.fields
        } else if mask.is_empty() {
            let (content, known) = (&destination.templates[owed.template].content, Some(slots));
            template::read(content, &item.fields, known)
                .is_some_and(|actual| owed.fields.iter().all(|expected| actual == *expected))
        } else {
            let [actual, expected] = [item.fields.clone(), expected(destination, owed, slots)]
                .map(|fields| apply_mask(mask, fields));
            differences(&actual, &expected).is_empty()
        }
    }

    /// Returns the effects of the outputs of an input that an item equals, apart from a further mask.
    pub fn equal(
        &self,
        destination: &Destination,
        item: &Item,
        work: InputIndex,
        mask: &[String],
    ) -> impl Iterator<Item = usize> {
        let owed = self.owed(destination, work);
        owed.filter(move |(_, owed)| self.is_equal(destination, owed, item, work, mask))
            .map(|(effect, _)| effect)
    }

    /// Returns how often the entry of a write had an effect before it.
    pub fn held(&self, write: &Write, work: InputIndex, effect: usize) -> usize {
        let held =
            write.previous.iter().flat_map(|previous| &self.ledger.writes[*previous].matches);
        held.filter(|matched| (matched.work, matched.effect) == (work, effect)).count()
    }

    /// Counts an item as an output that one input owes, if it is one apart from a further mask. Returns the effect.
    pub fn count_for(
        &self,
        write: &Write,
        item: &Item,
        work: InputIndex,
        mask: &[String],
        reading: &mut Reading,
    ) -> Option<usize> {
        let destination = self.spec.destinations.get(&write.output.destination)?;
        // Equal outputs count in turn. What the entry held before this write is replaced by it.
        let effect = self.equal(destination, item, work, mask).min_by_key(|effect| {
            let new = reading.effects.iter().filter(|new| **new == (work, *effect)).count();
            self.ledger.inputs[work].count(*effect) + new - self.held(write, work, *effect)
        })?;
        reading.effects.push((work, effect));
        Some(effect)
    }

    /// Counts an item for each input that owes it. A running total that has repeated work counts twice.
    pub fn count(
        &self,
        destination: &Destination,
        write: &Write,
        item: &Item,
        reading: &mut Reading,
    ) {
        let before = reading.effects.len();
        if destination.entries.is_some() {
            return;
        }
        for work in self.owners(destination, item) {
            self.count_for(write, item, work, &[], reading);
        }
        if reading.effects.len() == before
            && let Some(effect) = self.repeated_total(destination, item)
        {
            reading.effects.extend([effect; 2]);
        }
    }

    /// Returns the input and the effect that an item is, if its running totals have the amounts of redelivered records of its key
    /// again, as `sum` allows. One that is still missing comes first.
    pub fn repeated_total(
        &self,
        destination: &Destination,
        item: &Item,
    ) -> Option<(InputIndex, usize)> {
        let inputs = &self.ledger.inputs;
        let candidates = match item.named[..] {
            _ if destination.amounts.is_empty() => return None,
            [] => 0..inputs.len(),
            [work] => work..work + 1,
            _ => return None,
        };
        let is_repeated = |work: InputIndex, expected: &Fields, name: &String| {
            let terms = destination.amounts.get(name)?.iter().filter_map(|(class, amount)| {
                let other = self.input_of(class).filter(|it| it.key().eq(inputs[work].key()))?;
                let repetitions = other.receipts.len().saturating_sub(1);
                Some(Term { amount: *amount, duty: Duty::Required, repetitions })
            });
            let difference = increment(number(expected, name)?, number(&item.fields, name)?);
            Some(law(difference, &Vec::from_iter(terms)) == Sum::Repeated)
        };
        let all = candidates.flat_map(|work| {
            self.owed(destination, work).filter_map(move |(effect, owed)| {
                let expected = owed.fields.as_ref()?;
                let mut names = differences(&item.fields, expected).into_iter().peekable();
                names.peek()?;
                names
                    .all(|name| is_repeated(work, expected, name) == Some(true))
                    .then_some((work, effect))
            })
        });
        all.min_by_key(|&(work, effect)| inputs[work].count(effect))
    }

    /// Returns the output of an input from which an item with its id differs least, as its effect and its expected fields.
    pub fn nearest(
        &self,
        destination: &Destination,
        item: &Item,
        work: InputIndex,
    ) -> Option<(usize, Fields)> {
        let input = &self.ledger.inputs[work];
        let named = self
            .owed(destination, work)
            .filter(|(_, owed)| owed.is_named && !item.named.is_empty());
        let all = named
            .map(|(effect, owed)| (effect, expected(destination, owed, input.slots_for(item))));
        all.min_by_key(|(effect, expected)| {
            (differences(&item.fields, expected).len(), input.count(*effect))
        })
    }
}

/// Reports the outputs that have the id of a record, and count for none.
pub(super) fn surplus(judge: &Judge<'_>, comparer: &Comparer<'_>) -> Vec<Finding> {
    let (destination, mut findings) = (comparer.destination, Vec::new());
    for (write, leftover) in comparer.writes.leftovers(destination) {
        // Only the beginning of a long content is shown, which may lack the difference.
        let is_long = write.output.content.to_string().len() >= Content::MAX_SHOWN_CHARS;
        let difference = write.unmatched.first().filter(|_| is_long).and_then(|item| {
            let (_, expected) = judge.nearest(destination, item, *item.named.first()?)?;
            Some(format!(" ({})", contrast(&item.fields, &expected)))
        });
        let unexpected = comparer.unexpected(write, &difference.unwrap_or_default());
        match leftover {
            Leftover::Covered | Leftover::Unspecified => {}
            Leftover::Wrong(_) if Further::Unowed.is_waived(judge, &destination.name) => {}
            // A wrong value is a loss. Whether it also has some work twice cannot be known.
            Leftover::Wrong(fields) => {
                let what = format!("`{}` is wrong, and may repeat work", write.output.content);
                let finding = Finding::violation(Deviation::Excess, what, Some(write.event));
                findings.push(finding.unless(destination.mask_line(&fields)));
            }
            Leftover::Repetition => findings.push(repetition(write)),
            Leftover::Unexpected => findings.extend(unexpected),
            Leftover::Restated(fields) => {
                findings.push(repetition(write));
                findings.extend(unexpected.map(|it| it.unless(destination.mask_line(&fields))));
            }
        }
    }
    findings
}
