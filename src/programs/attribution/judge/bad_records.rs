//! Accounts for what a program writes for a *bad record*: a malformed or unusual one, a tombstone, or one without a key.
//!
//! Nothing is owed for such a record, and no serial run has one. The program may skip it, pass it on or put it aside, since none
//! of that makes anything up. Any other output has content that the record cannot have given it, as when a handler goes on with
//! the value of the record before. That may also be how the program reports an error, so it is a question.
//!
//! The other comparisons leave out exactly the writes that are for a bad record, so each write is accounted for once.

use std::{
    borrow::Cow,
    cell::LazyCell,
    collections::{BTreeMap, BTreeSet},
};

use retrial_history::{Change, Content, Field, Medium};
use retrial_plan::{CausedOutput, Irregularity, Occasion};

use crate::judge::{
    Judge,
    alternatives::{has_subtree, quotes},
    ids::InputIndex,
    items::{Item, payload, without_indices},
    ledger::{Input, Write},
    spec::Destination,
    template::{differences, instantiate, is_null, read, read_value},
    variations::Variations,
};

impl Judge<'_> {
    /// Returns the bad records that a write is for: those whose ids it has or, in their round, whose keys. Failing that, those of
    /// whose value it has a copy, or the usual output. That comes last, because all malformed records have the same value.
    pub fn bad_records(&self, write: &Write) -> Vec<InputIndex> {
        let (ledger, content) = (self.ledger, &write.output.content);
        let waived = ledger.waived.keys().filter_map(|origin| ledger.works.get(origin).copied());
        let bad = waived.filter(|work| ledger.defect(*work).is_some());
        let is_after =
            |work: InputIndex| write.follows_bad_record && write.event > ledger.inputs[work].event;
        let has_key = |work: InputIndex| {
            let mut key = ledger.inputs[work].key().filter(|key| !is_null(&key.value)).peekable();
            key.peek().is_some()
                && key.all(|key| content.fields.iter().any(|it| it.value.contains(&*key.value)))
        };
        let named = LazyCell::new(|| ledger.named_in(content));
        let (identified, mut others): (Vec<_>, Vec<_>) =
            bad.partition(|work| named.contains(work) || (is_after(*work) && has_key(*work)));
        if !identified.is_empty() {
            return identified;
        }
        let destination = self.spec.destinations.get(&write.output.destination);
        let is_usual = |work: InputIndex| {
            let is_usual = |usual, item| is_usual_without_key(usual, &item, &ledger.inputs[work]);
            destination
                .is_some_and(|it| self.items(write).into_iter().any(|item| is_usual(it, item)))
        };
        let leaves = |work: InputIndex| payload(&ledger.inputs[work].content);
        others.retain(|&work| match ledger.defect(work).filter(|_| is_after(work)) {
            None => false,
            Some(Irregularity::Tombstone) => destination
                .is_some_and(|it| self.items(write).iter().any(|item| is_empty_copy(it, item))),
            Some(Irregularity::MissingKey) => self.has_copy(write, work) || is_usual(work),
            // The usual output of a value that has only nulls has nothing else of it.
            Some(_) if leaves(work).all(|leaf| is_null(&leaf.value)) => {
                content.fields.iter().any(|field| !field.is_incidental && is_null(&field.value))
                    || self.has_copy(write, work)
            }
            Some(_) => self.has_copy(write, work),
        });
        others
    }

    /// True if a write has the whole value of a record: as a subtree, or quoted in one text. That of a tombstone is null.
    pub fn has_copy(&self, write: &Write, work: InputIndex) -> bool {
        let output = &write.output;
        if self.ledger.defect(work) == Some(Irregularity::Tombstone) {
            let mut fields = output.content.fields.iter().filter(|field| !field.is_incidental);
            let has_value = fields.clone().any(|field| field.name.starts_with(Field::VALUE));
            return (output.medium == Medium::Topic && !has_value)
                || fields.any(|field| is_null(&field.value));
        }
        // An item lacks the further readings of a field, such as the text in its Base64. A key may merely equal the only field of a value.
        let mut fields = output.content.fields.iter().filter(|it| *it.name != *Field::KEY);
        let record = &self.with_absent_fields(work);
        fields.any(|field| quotes(&field.value, record))
            || self.items(write).iter().any(|item| has_subtree(item, record))
    }

    /// Returns a record, with a null for each field of its sample that an unusual one lacks. A copy may have further fields, but one
    /// of those would be a value that the record never had.
    fn with_absent_fields(&self, work: InputIndex) -> Cow<'_, Content> {
        let (inputs, received) = (&self.ledger.inputs, &self.ledger.inputs[work].content);
        let is_unusual = self.ledger.defect(work) == Some(Irregularity::Unusual);
        let Some(usual) = is_unusual.then(|| self.usual_records(work).next()).flatten() else {
            return Cow::Borrowed(received);
        };
        let mut paths =
            BTreeSet::from_iter(payload(received).map(|leaf| without_indices(&leaf.name)));
        let absent = payload(&inputs[usual].content)
            .filter(|leaf| paths.insert(without_indices(&leaf.name)));
        let nulls =
            absent.map(|leaf| Field { value: "null".into(), is_literal: true, ..leaf.clone() });
        let mut whole = received.clone();
        whole.fields.extend(nulls);
        Cow::Owned(whole)
    }

    /// True if a write is a dead letter that the contract permits for a bad or a rejected record. One that is permitted for any
    /// record after a fault is permitted for those too.
    pub fn is_dead_letter(&self, write: &Write, work: InputIndex) -> bool {
        let (name, contract) = (&write.output.destination, &self.spec.setup.contract);
        let permitted =
            [Occasion::BadRecord, Occasion::Fault].map(|when| contract.alternative(name, when));
        let mut permitted = permitted.into_iter().flatten();
        !self.spec.destinations.contains_key(name)
            && permitted.any(|it| it.instead_of.is_none() && it.content.is_empty())
            && self.has_copy(write, work)
    }

    /// True if a write is for a bad record, and is no permitted outcome of that.
    pub fn exceeds_bad_records(&self, write: &Write) -> bool {
        let (works, inputs) = (self.bad_records(write), &self.ledger.inputs);
        // Bad records of different rounds may have the same key, and the write is then for only one of them.
        let shares_key = |one: InputIndex, other: InputIndex| {
            one == other
                || (inputs[one].key().next().is_some() && inputs[one].key().eq(inputs[other].key()))
        };
        let is_explained = |work| {
            works.iter().any(|other| shares_key(work, *other) && self.is_outcome(write, *other))
        };
        !works.iter().copied().all(is_explained)
    }

    fn is_outcome(&self, write: &Write, work: InputIndex) -> bool {
        let (spec, output) = (self.spec, &write.output);
        let is_usual = spec.setup.select(Some(&output.destination)).next().is_some()
            && !spec.uncaused.contains_key(&output.destination);
        let is_permitted = |item: &Item| self.is_permitted(output, item, work);
        let is_tombstone = self.ledger.defect(work) == Some(Irregularity::Tombstone);
        if is_tombstone && matches!(output.change, Change::Delete(_)) {
            return true;
        }
        let items = self.items(write);
        let mut written_items =
            items.iter().filter(|item| item.named.is_empty() || item.named.contains(&work));
        match spec.destinations.get(&output.destination) {
            Some(destination) => {
                let similar = self.most_similar(work);
                let causes = self.caused_by(&similar, destination, work);
                let is_varied = |item: &Item| {
                    similar.first().is_some_and(|usual| {
                        self.is_usual_but_varied(&causes, item, [*usual, work])
                    })
                };
                written_items.all(|item| {
                    is_permitted(item)
                        || is_varied(item)
                        || (!causes.is_empty() && self.passes_on(destination, write, item, work))
                })
            }
            None => is_usual || self.is_dead_letter(write, work) || written_items.all(is_permitted),
        }
    }

    /// True if an item at a usual output has nothing that the bad record cannot have given it.
    fn passes_on(
        &self,
        destination: &Destination,
        write: &Write,
        item: &Item,
        work: InputIndex,
    ) -> bool {
        let input = &self.ledger.inputs[work];
        match self.ledger.defect(work) {
            Some(Irregularity::Tombstone) => {
                let mut values =
                    item.own_fields().filter(|(name, _)| name.starts_with(Field::VALUE));
                (write.output.medium == Medium::Topic && values.all(|(_, value)| is_null(value)))
                    || is_empty_copy(destination, item)
            }
            Some(Irregularity::MissingKey) => {
                let difference = destination.difference(item, Some((&self.class(work), input)));
                difference.values().all(|value| is_null(value))
                    || is_usual_without_key(destination, item, input)
            }
            _ => self.has_copy(write, work) && self.has_only_copy(destination, item, input),
        }
    }

    /// True if an item is a usual output of an unusual record's sample, with the unusual value in place of the usual one.
    /// No serial run shows what the program should compute from that value, so nothing else may differ.
    fn is_usual_but_varied(
        &self,
        causes: &[&CausedOutput],
        item: &Item,
        [usual, work]: [InputIndex; 2],
    ) -> bool {
        let inputs = &self.ledger.inputs;
        if self.ledger.defect(work) != Some(Irregularity::Unusual)
            || item.named.iter().any(|named| *named != work)
        {
            return false;
        }
        let variations = Variations::between(&inputs[usual], &inputs[work]);
        causes.iter().any(|cause| {
            // A number may be computed from the one that the record lacks, and so be left from the record before.
            let is_outdated = |name: &String| {
                let constant = cause.content.get(name).filter(|it| it.parse::<f64>().is_ok());
                constant.is_some_and(|it| variations.lack_number() && !inputs[work].has_value(it))
            };
            let expected = instantiate(&cause.content, inputs[work].slots());
            let different = differences(&item.fields, &expected);
            item.fields.keys().chain(expected.keys()).all(|name| {
                let (expected, actual) = (expected.get(name), item.fields.get(name));
                match different.contains(&name) {
                    true => {
                        variations.explain(name, expected, actual)
                            || actual.is_some_and(|text| quotes(text, &inputs[work].content))
                    }
                    false => actual.is_none_or(|actual| {
                        !variations.is_stale(name, actual) && !is_outdated(name)
                    }),
                }
            })
        })
    }

    /// Returns the outputs of a bad record's sample at a destination. One that only some records cause, such as a refund, is among
    /// them only if all of the `similar` records cause it.
    fn caused_by<'d>(
        &self,
        similar: &[InputIndex],
        destination: &'d Destination,
        work: InputIndex,
    ) -> Vec<&'d CausedOutput> {
        let sample = self.class(work).sample(self.plan);
        let caused = destination.templates.iter().enumerate().filter(move |(template, cause)| {
            let owes = |other: &InputIndex| {
                let known = Some(self.ledger.inputs[*other].slots());
                self.owed(destination, *other).any(|(_, owed)| match &owed.fields {
                    // Its id may be too short to show.
                    Some(fields) if !owed.is_named => read(&cause.content, fields, known).is_some(),
                    _ => owed.template == *template,
                })
            };
            cause.sample.as_ref().is_none_or(|it| *it == sample)
                && (cause.times != Some(0) || (!similar.is_empty() && similar.iter().all(owes)))
        });
        caused.map(|(_, cause)| cause).collect()
    }

    /// Returns the usual records of a bad one's sample.
    fn usual_records(&self, work: InputIndex) -> impl Iterator<Item = InputIndex> {
        let sample = self.class(work).extra(self.plan);
        (0..self.ledger.inputs.len()).filter(move |other| {
            !self.ledger.is_unspecified(*other) && self.class(*other).extra(self.plan) == sample
        })
    }

    /// Returns those of them that share the most words with it.
    fn most_similar(&self, work: InputIndex) -> Vec<InputIndex> {
        let (inputs, mut by_shared) = (&self.ledger.inputs, BTreeMap::<_, Vec<_>>::new());
        for other in self.usual_records(work) {
            let slots = inputs[other].slots().iter();
            let shared = slots.filter(|(slot, word)| inputs[work].slots().get(*slot) == Some(word));
            by_shared.entry(shared.count()).or_default().push(other);
        }
        by_shared.into_values().next_back().unwrap_or_default()
    }

    /// True if each field of an item is from a malformed record. Where the usual output is an envelope around its record, that one
    /// may get the same envelope.
    fn has_only_copy(&self, destination: &Destination, item: &Item, input: &Input) -> bool {
        let mut usual = self.ledger.writes_to(&destination.name).filter_map(|usual| {
            let mut works = self.ledger.named_in(&usual.output.content).into_iter();
            Some((usual, works.find(|work| !self.ledger.is_waived(*work))?))
        });
        let wrapped = usual.next().filter(|(usual, work)| self.has_copy(usual, *work));
        let known = Some(input.slots());
        let is_of_envelope = |name: &String, value: &str| {
            let mut patterns =
                destination.templates.iter().filter_map(|cause| cause.content.get(name));
            wrapped.is_some_and(|(_, other)| !self.ledger.inputs[other].has_value(value))
                && patterns.any(|pattern| read_value(pattern, value, known).is_some())
        };
        item.own_fields().all(|(name, value)| {
            is_null(value)
                || quotes(value, &input.content)
                || input.has_value(value)
                || is_of_envelope(name, value)
        })
    }
}

/// True if an item is a usual output without a value, as when a program posts the empty value of a tombstone.
fn is_empty_copy(destination: &Destination, item: &Item) -> bool {
    destination.templates.iter().any(|cause| {
        cause
            .content
            .iter()
            .any(|(name, pattern)| name.starts_with(Field::VALUE) && pattern.contains("{value"))
            && item.own_fields().all(|(name, value)| {
                is_null(value)
                    || (!name.starts_with(Field::VALUE) && cause.content.get(name) == Some(value))
            })
    })
}

/// True if an item is what the contract gives to this record, with nothing or null in place of its key.
fn is_usual_without_key(destination: &Destination, item: &Item, input: &Input) -> bool {
    const KEY: &str = "{key}";
    let known = Some(input.slots());
    let mut contents = destination.templates.iter().map(|cause| &cause.content);
    contents.any(|content| {
        content.values().any(|pattern| pattern.contains("{value"))
            && ["", "null"].into_iter().any(|key| {
                let mut patterns = content.clone();
                patterns.retain(|name, pattern| pattern != KEY || item.fields.contains_key(name));
                patterns.values_mut().for_each(|pattern| *pattern = pattern.replace(KEY, key));
                read(&patterns, &item.fields, known).is_some()
            })
    })
}
