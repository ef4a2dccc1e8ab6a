//! Decides which records the words of an effect identify.
//!
//! The kinds of evidence are tried in this order, and the first that identifies a record wins:
//! 1. codes (`order-3`), and other words labelled with the name of the id (`"id": 3`);
//! 2. a record's whole value;
//! 3. words labelled with the name of another unique field, if no field of the records is named like an id;
//! 4. an unlabelled word, if all words of the effect occur in that record.

use std::collections::{BTreeMap, BTreeSet};

use crate::catalog::{Catalog, Entry, Topic, WorkId};
use crate::pattern::Mention;
use crate::words::{Kind, Word, is_joiner, kind, name, words};

/// The most parts of a compound word that are searched for an id.
const MAX_PARTS: usize = 16;

/// Why an effect cannot be attributed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Unattributable {
    /// It contains no id of a received record.
    NoRecord,
    /// It has several interpretations.
    Ambiguous,
    /// It contains one record's id several times, which may or may not mean duplicated work.
    Recurring,
}

/// The records that an effect identifies, in order of first mention.
pub(crate) type Named = Vec<Naming>;

/// One record that an effect identifies.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Naming {
    pub work: WorkId,
    pub times: usize,
    /// True if the batch is known to contain the record that many times. Otherwise an id may recur for another reason,
    /// as in the line items of an order.
    pub is_repeated: bool,
}

impl Naming {
    fn once(work: WorkId) -> Named {
        vec![Naming { work, times: 1, is_repeated: false }]
    }
}

/// How often an effect mentions each record.
type Counts = BTreeMap<WorkId, usize>;

/// The records that one column of an effect identifies.
struct Batch {
    column: Vec<String>,
    /// The record fields in which the column's words occur.
    fields: BTreeSet<usize>,
    counts: Counts,
}

/// How strongly a word identifies a record.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Evidence {
    Id,
    OtherField,
}

/// A word of an effect that occurs in a unique field of a record.
struct Hit<'w> {
    word: &'w Word,
    entry: Entry,
    evidence: Evidence,
}

/// One lookup in a catalog.
pub(crate) struct Lookup<'c> {
    pub catalog: &'c Catalog,
    /// The scenario's name for the field with the id.
    pub id: Option<&'c str>,
    /// True for the records that the machine had received at the time of the effect.
    pub is_received: &'c dyn Fn(WorkId) -> bool,
}

impl Lookup<'_> {
    pub fn named(&self, mention: &Mention) -> Result<Named, Unattributable> {
        let all = mention.words();
        let is_array = !all.is_empty() && all.iter().all(|it| it.is_in_list && it.path.is_empty());
        let is_list = mention.is_list || is_array;
        let mut words: Vec<Word> = all.iter().flat_map(|word| self.known_parts(word)).collect();
        if is_list {
            words.iter_mut().for_each(|word| (word.after, word.is_adjacent) = (None, false));
        }
        if let Some(id) = self.id {
            let is_id =
                |word: &Word| word.path.iter().chain(&word.after).any(|it| is_called(word, it, id));
            if words.iter().any(is_id) {
                words.retain(is_id);
            } else if self.catalog.topics.iter().all(|topic| topic.fields_named(id).is_empty()) {
                return Err(Unattributable::NoRecord);
            }
        }
        let hits: Vec<Hit<'_>> = words.iter().flat_map(|word| self.hits(word, is_list)).collect();
        let by = |evidence| {
            let hits: Vec<&Hit<'_>> = hits.iter().filter(|hit| hit.evidence == evidence).collect();
            Ok(self.in_order(&self.agreed(&hits, &words)?, &words, &all, mention.is_list))
        };
        let by_id = by(Evidence::Id);
        if by_id.is_ok() {
            return by_id;
        }
        let values = mention.texts.iter().filter(|text| !is_one_word(text));
        let mut works = values.filter_map(|text| self.catalog.with_value(text));
        if let Some(work) = works.find(|work| (self.is_received)(*work)) {
            return Ok(Naming::once(work));
        }
        match by_id {
            Err(Unattributable::NoRecord) => match by(Evidence::OtherField) {
                Err(Unattributable::NoRecord) => self.alone(&words),
                other => other,
            },
            other => other,
        }
    }

    fn entries(&self, word: &str) -> impl Iterator<Item = Entry> {
        self.catalog.entries(word).iter().copied().filter(|entry| (self.is_received)(entry.work))
    }

    fn topic(&self, entry: Entry) -> &Topic {
        &self.catalog.topics[self.catalog.fields[entry.field].topic]
    }

    fn is_unique(&self, field: usize, word: &Word) -> bool {
        self.catalog.fields[field].is_unique(word.kind)
    }

    /// False if the scenario names another field of these records as their id.
    fn may_be_id(&self, entry: Entry) -> bool {
        let named = self.id.map_or(&[][..], |id| self.topic(entry).fields_named(id));
        named.is_empty() || named.contains(&entry.field)
    }

    /// Returns the word, or else the longest code within it that a record contains: `order-3` in `invoice-order-3.pdf`.
    /// Failing that, a trailing number is labelled with the part before it.
    fn known_parts(&self, word: &Word) -> Vec<Word> {
        if word.kind != Kind::Code || self.entries(&word.text).next().is_some() {
            return vec![word.clone()];
        }
        let joints = word.text.match_indices(is_joiner).map(|(at, _)| at).take(MAX_PARTS);
        let ends: Vec<usize> = joints.chain([word.text.len()]).collect();
        let starts = [0].into_iter().chain(ends.iter().map(|end| end + 1));
        let parts =
            starts.flat_map(|start| ends.iter().filter_map(move |end| word.text.get(start..*end)));
        let known =
            parts.filter(|part| kind(part) == Kind::Code && self.entries(part).next().is_some());
        if let Some(part) = known.max_by_key(|part| part.len()) {
            return vec![Word { text: part.to_owned(), ..word.clone() }];
        }
        match word.text.rsplit_once(['-', '_']) {
            Some((label, number)) if kind(label) == Kind::Plain && kind(number) == Kind::Number => {
                let after = Some(name(label));
                vec![Word {
                    text: number.to_owned(),
                    kind: Kind::Number,
                    after,
                    is_adjacent: true,
                    ..word.clone()
                }]
            }
            _ => vec![word.clone()],
        }
    }

    fn hits<'w>(&self, word: &'w Word, is_list: bool) -> Vec<Hit<'w>> {
        let mut entries: Vec<Entry> =
            self.entries(&word.text).filter(|it| self.may_be_id(*it)).collect();
        if word.kind != Kind::Code {
            let unique = entries.into_iter().filter(|entry| self.is_unique(entry.field, word));
            let hits = unique.filter_map(|entry| {
                Some(Hit { word, entry, evidence: self.evidence(word, entry, is_list)? })
            });
            return hits.collect();
        }
        // One record may refer to another: {"id": "order-3", "replaces": "order-2"}.
        narrow(&mut entries, |it| self.topic(*it).fields_called(&word.path).contains(&it.field));
        narrow(&mut entries, |it| self.topic(*it).id_fields(self.id).contains(&it.field));
        let unique = entries.iter().find(|entry| self.is_unique(entry.field, word)).copied();
        entries.retain(|it| {
            unique.is_some_and(|one| self.is_unique(it.field, word) || it.work != one.work)
        });
        entries.into_iter().map(|entry| Hit { word, entry, evidence: Evidence::Id }).collect()
    }

    /// Weighs the match of a number or plain word with a unique field; `None` if it may be a coincidence.
    fn evidence(&self, word: &Word, entry: Entry, is_list: bool) -> Option<Evidence> {
        let topic = self.topic(entry);
        let ids = topic.id_fields(self.id);
        let label = word.label();
        let is_named = |name: &str| label.last().is_some_and(|last| is_called(word, last, name));
        let same = topic.fields_called(&label);
        let is_declared = self.id.is_some_and(is_named);
        let is_meant = if same.is_empty() || (is_declared && !same.contains(&entry.field)) {
            let says_id = is_declared
                || topic.id_names.iter().any(|name| is_named(name))
                || (is_list && word.path.is_empty());
            let field = &self.catalog.fields[entry.field];
            says_id && (ids.contains(&entry.field) || (ids.is_empty() && topic.is_usual(field)))
        } else {
            same.contains(&entry.field)
        };
        if is_meant && ids.contains(&entry.field) {
            Some(Evidence::Id)
        } else {
            let has_id = ids.iter().any(|id| self.is_unique(*id, word));
            (is_meant && !has_id).then_some(Evidence::OtherField)
        }
    }

    /// Returns the records on which the hits agree. A batch is several words with the same label that match the same
    /// field.
    fn agreed(&self, hits: &[&Hit<'_>], words: &[Word]) -> Result<Batch, Unattributable> {
        let mut by_word: BTreeMap<(&str, &[String]), WorkId> = BTreeMap::new();
        let mut readings: BTreeMap<(Vec<String>, usize), Counts> = BTreeMap::new();
        for Hit { word, entry, .. } in hits {
            if *by_word.entry((&word.text, &word.path)).or_insert(entry.work) != entry.work {
                return Err(Unattributable::Ambiguous);
            }
            *readings
                .entry((word.column(), entry.field))
                .or_default()
                .entry(entry.work)
                .or_default() += 1;
        }
        let is_outlier = |field: &usize| {
            hits.iter()
                .filter(|hit| hit.entry.field == *field)
                .all(|hit| self.is_outlier(hit.word, hit.entry))
        };
        let largest =
            readings.iter().max_by_key(|((_, field), named)| (!is_outlier(field), named.len()));
        let ((name, field), _) = largest.ok_or(Unattributable::NoRecord)?;
        // A batch may have records of several topics.
        let topic = |field: &usize| self.catalog.fields[*field].topic;
        let is_listed =
            |field: &usize| hits.iter().any(|it| it.entry.field == *field && it.word.is_in_list);
        let batch = readings.iter().filter(|((other_name, other), _)| {
            let is_beside = other_name == name;
            (is_beside && (other == field || topic(other) != topic(field)))
                || ((is_beside || is_listed(other)) && is_outlier(other))
        });
        let fields = batch.clone().map(|((_, field), _)| *field).collect();
        let mut named: Counts = batch.flat_map(|(_, named)| named.clone()).collect();
        let of_codes =
            hits.iter().any(|hit| hit.word.kind == Kind::Code && hit.entry.field == *field);
        for word in words.iter().filter(|word| word.kind != Kind::Code) {
            let entry = self.entries(&word.text).find(|entry| entry.field == *field);
            let is_beside = word.column() == *name;
            if of_codes {
                // A hexadecimal id may happen to have no letter.
                if let Some(entry) = entry.filter(|_| is_beside && self.is_unique(*field, word)) {
                    named.entry(entry.work).or_insert(1);
                }
            } else if word.kind == Kind::Number {
                // A list with an unmatched number is not a list of ids, and an unlabelled number may continue a batch.
                let is_stray =
                    is_beside && word.is_in_list && !hits.iter().any(|hit| hit.word == word);
                let is_nameless = !word.is_adjacent && (word.path.is_empty() || !word.is_first);
                if is_stray
                    || (is_nameless && entry.is_some_and(|it| !named.contains_key(&it.work)))
                {
                    return Err(Unattributable::Ambiguous);
                }
            }
        }
        if readings.values().flat_map(Counts::keys).any(|work| !named.contains_key(work)) {
            return Err(Unattributable::Ambiguous);
        }
        Ok(Batch { column: name.clone(), fields, counts: named })
    }

    /// True if the word is the whole value of a record, and most records of its topic have another format. A batch may
    /// contain such a value as it is.
    fn is_outlier(&self, word: &Word, entry: Entry) -> bool {
        self.catalog.with_value(word.text.as_bytes()) == Some(entry.work)
            && !self.topic(entry).is_usual(&self.catalog.fields[entry.field])
    }

    /// Returns the words of a batch by record, each with its position.
    fn ids<'w>(
        &self,
        batch: &Batch,
        words: &'w [Word],
    ) -> BTreeMap<WorkId, Vec<(usize, &'w Word)>> {
        let mut ids: BTreeMap<WorkId, Vec<_>> = BTreeMap::new();
        for (at, word) in words.iter().enumerate() {
            let is_in_batch = |entry: &Entry| {
                batch.fields.contains(&entry.field)
                    && (word.column() == batch.column || self.is_outlier(word, *entry))
            };
            if let Some(entry) = self.entries(&word.text).find(is_in_batch) {
                ids.entry(entry.work).or_default().push((at, word));
            }
        }
        ids
    }

    /// Sorts the records in order of mention. Records that are keys of a map keep the order in which they were
    /// received.
    fn in_order(&self, batch: &Batch, words: &[Word], all: &[Word], is_list: bool) -> Named {
        let mut ids = self.ids(batch, words);
        let mut named = Vec::new();
        for (&work, &times) in &batch.counts {
            let (positions, ids): (Vec<usize>, Vec<&Word>) =
                ids.remove(&work).into_iter().flatten().unzip();
            let position = positions.first().copied().filter(|at| !words[*at].is_unordered);
            let naming = if is_list || times == 1 {
                Naming { work, times, is_repeated: times > 1 }
            } else {
                self.recurring(work, times, &ids, all, batch.counts.len() > 1)
            };
            named.push((position, naming));
        }
        named.sort_by_key(|(position, _)| *position);
        named.into_iter().map(|(_, naming)| naming).collect()
    }

    /// Interprets an effect that contains a record's id several times.
    fn recurring(
        &self,
        work: WorkId,
        times: usize,
        ids: &[&Word],
        all: &[Word],
        is_batch: bool,
    ) -> Naming {
        let elements: BTreeSet<usize> = ids.iter().filter_map(|word| word.element).collect();
        let is_spread = elements.len() == times;
        // The record may repeat its id itself, as in its key and value. Only its own lists explain several elements.
        let mut own = self.catalog.words_of(work);
        own.retain(|word| {
            (!is_spread || word.element.is_some()) && ids.iter().any(|id| id.text == word.text)
        });
        if times <= own.len() {
            return Naming { work, times: 1, is_repeated: false };
        }
        let elements: Vec<Vec<Word>> = elements
            .into_iter()
            .map(|element| all.iter().filter(|it| it.element == Some(element)).cloned().collect())
            .collect();
        let is_sure = self.id.is_some() || ids.iter().all(|word| word.kind == Kind::Code);
        let are_alike = elements.windows(2).all(|pair| {
            pair[0].iter().map(|it| &it.text).eq(pair[1].iter().map(|it| &it.text))
                || (is_sure
                    && is_batch
                    && !self.catalog.are_different_parts(work, &pair[0], &pair[1]))
        });
        Naming { work, times, is_repeated: is_spread && are_alike }
    }

    /// Returns the record whose id or whole value is an unlabelled word, if the record also contains all other words.
    fn alone(&self, words: &[Word]) -> Result<Named, Unattributable> {
        let mut works = BTreeSet::new();
        for word in words.iter().filter(|word| word.path.is_empty()) {
            let outliers = self.entries(&word.text).filter(|it| self.is_outlier(word, *it));
            works.extend(outliers.map(|it| it.work));
            for entry in self
                .entries(&word.text)
                .filter(|it| self.is_unique(it.field, word) && self.may_be_id(*it))
            {
                let topic = self.topic(entry);
                let field = &self.catalog.fields[entry.field];
                let ids = topic.id_fields(self.id);
                if ids.contains(&entry.field)
                    || field.is_key()
                    || (ids.is_empty() && topic.is_usual(field))
                {
                    works.insert(entry.work);
                }
            }
        }
        let work = works.pop_first().ok_or(Unattributable::NoRecord)?;
        let own = if words.len() > 1 { self.catalog.words_of(work) } else { words.to_vec() };
        if !works.is_empty()
            || !words.iter().all(|word: &Word| own.iter().any(|it| it.text == word.text))
        {
            return Err(Unattributable::Ambiguous);
        }
        Ok(Naming::once(work))
    }
}

/// A value of one word is no better evidence than that word.
fn is_one_word(text: &[u8]) -> bool {
    matches!(&words(text, None)[..], [word] if word.text.as_bytes() == text.trim_ascii())
}

/// True if `label` is `name`, or is its plural and labels a list.
fn is_called(word: &Word, label: &str, name: &str) -> bool {
    label == name || (word.is_in_list && label.strip_suffix('s') == Some(name))
}

/// Keeps only the preferred entries, if there are any.
fn narrow(entries: &mut Vec<Entry>, is_preferred: impl Fn(&Entry) -> bool) {
    if entries.iter().any(&is_preferred) {
        entries.retain(is_preferred);
    }
}
