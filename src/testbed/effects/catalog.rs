//! An inverted index of a group's records, from each word to the records and fields that contain it.

use std::{collections::BTreeSet, sync::Arc};

use bytes::Bytes;
use rustc_hash::FxHashMap as HashMap;

use crate::pattern::Mention;
use crate::words::{KEY, Kind, Word, binary_numbers, name, words};

/// The id of a record in a catalog. Redeliveries, resent records and copies in retry topics share the id.
pub(crate) type WorkId = usize;

/// One field of the records of one topic.
pub(crate) struct Field {
    pub topic: usize,
    path: Vec<String>,
    /// The number of records that have this field, and the latest of them.
    records: usize,
    last: Option<WorkId>,
    /// Whether a code occurs in this field of two records, and the first other word that does. They are tracked
    /// separately so that two malformed records do not disqualify a field of ids.
    repeats_code: bool,
    repeated_other: Option<String>,
}

impl Field {
    /// True if no word of this kind occurs in this field of two records.
    pub fn is_unique(&self, kind: Kind) -> bool {
        !if kind == Kind::Code { self.repeats_code } else { self.repeated_other.is_some() }
    }

    pub fn is_key(&self) -> bool {
        self.path == [KEY]
    }
}

/// The fields of one topic's records.
#[derive(Default)]
pub(crate) struct Topic {
    /// The field names that denote a record's id: `id`, and for the topic `orders` also `order` and `orderid`.
    pub id_names: Vec<String>,
    records: usize,
    /// By path and position.
    fields: HashMap<(Vec<String>, String), usize>,
    /// By concatenated path, so that `customer.id` equals `customer_id`.
    by_path: HashMap<String, Vec<usize>>,
    by_last_name: HashMap<String, Vec<usize>>,
}

impl Topic {
    /// Returns the fields that a word of an effect was copied from, judging by its label.
    pub fn fields_called(&self, label: &[String]) -> &[usize] {
        let by_path = (0..label.len()).find_map(|outer| self.by_path.get(&label[outer..].concat()));
        by_path.map_or_else(
            || label.last().map_or(&[][..], |last| self.fields_named(last)),
            Vec::as_slice,
        )
    }

    /// Returns the fields with this name at any depth.
    pub fn fields_named(&self, name: &str) -> &[usize] {
        self.by_last_name.get(name).map_or(&[], Vec::as_slice)
    }

    /// Returns the fields with the id name that the scenario gives, or else the top-level fields that are named like an
    /// id.
    pub fn id_fields(&self, id: Option<&str>) -> Vec<usize> {
        if let Some(fields @ [_, ..]) = id.map(|id| self.fields_named(id)) {
            return fields.to_vec();
        }
        self.id_names.iter().filter_map(|name| self.by_path.get(name)).flatten().copied().collect()
    }

    /// True if more than half of the records have the field.
    pub fn is_usual(&self, field: &Field) -> bool {
        2 * field.records > self.records
    }
}

/// The first record in which a word occurs in a given field.
#[derive(Clone, Copy)]
pub(crate) struct Entry {
    pub field: usize,
    pub work: WorkId,
}

#[derive(Default)]
pub(crate) struct Catalog {
    topic_names: Vec<Arc<str>>,
    pub topics: Vec<Topic>,
    pub fields: Vec<Field>,
    by_word: HashMap<String, Vec<Entry>>,
    by_value: HashMap<Bytes, BTreeSet<WorkId>>,
    /// The key and the value of each record.
    contents: Vec<[Bytes; 2]>,
}

impl Catalog {
    /// Adds a record that the catalog does not have yet.
    pub fn add(&mut self, topic: &Arc<str>, key: &[u8], value: &[u8]) -> WorkId {
        let work = self.contents.len();
        // Copying avoids keeping the whole fetch response alive.
        let value = Bytes::copy_from_slice(value);
        self.contents.push([Bytes::copy_from_slice(key), value.clone()]);
        self.add_value(&value, work);
        let topic = self.topic(topic);
        self.topics[topic].records += 1;
        let mut numbers = 0;
        for word in self.words_of(work) {
            let (path, position) = match word.kind {
                _ if word.is_first => (word.path.clone(), String::new()),
                Kind::Code => (word.path.clone(), word.shape()),
                Kind::Number if word.is_adjacent => (word.label(), String::new()),
                Kind::Number => (word.path.clone(), numbers.to_string()),
                Kind::Plain => continue,
            };
            // CSV columns have no names, so they are numbered.
            let is_column = word.is_first && word.path.is_empty() && !word.is_in_list;
            let position = if is_column { numbers.to_string() } else { position };
            numbers +=
                usize::from(word.path.is_empty() && (is_column || word.kind == Kind::Number));
            let field = self.field(topic, path, position);
            self.add_word(word, Entry { field, work });
        }
        work
    }

    /// Registers the value of a record or of one of its copies.
    pub fn add_value(&mut self, value: &Bytes, work: WorkId) {
        self.by_value.entry(value.slice_ref(value.trim_ascii())).or_default().insert(work);
    }

    pub fn words_of(&self, work: WorkId) -> Vec<Word> {
        let [key, value] = &self.contents[work];
        [
            words(key, Some(KEY)),
            words(value, None),
            binary_numbers(key, Some(KEY)),
            binary_numbers(value, None),
        ]
        .concat()
    }

    /// True if the text is in the record's key or value.
    pub fn contains(&self, work: WorkId, text: &str) -> bool {
        self.contents[work].iter().any(|content| String::from_utf8_lossy(content).contains(text))
    }

    /// True if the effect contains a code from a non-unique field, such as a customer id.
    pub fn has_shared_code(&self, mention: &Mention) -> bool {
        let words = mention.words().into_iter().filter(|word| word.kind == Kind::Code);
        words
            .flat_map(|word| self.entries(&word.text))
            .any(|it| !self.fields[it.field].is_unique(Kind::Code))
    }

    /// Returns an id that several records share, if a word of the effect occurs in that id field. `id` is the
    /// scenario's name for the field.
    pub fn shared_id(&self, mention: &Mention, id: Option<&str>) -> Option<&str> {
        let words = mention.words();
        words.iter().flat_map(|word| self.entries(&word.text)).find_map(|entry| {
            let field = &self.fields[entry.field];
            let is_id = self.topics[field.topic].id_fields(id).contains(&entry.field);
            field.repeated_other.as_deref().filter(|_| is_id)
        })
    }

    /// True if two effects of a record differ in a plain word or in one of the record's codes, as line items do.
    /// Numbers and other codes are ignored, because timestamps, counters and UUIDs may differ between attempts.
    pub fn are_different_parts(&self, work: WorkId, one: &[Word], other: &[Word]) -> bool {
        let [one, other] = [one, other].map(|words| {
            let lasting = words.iter().filter(|word| match word.kind {
                Kind::Plain => true,
                Kind::Code => self.contains(work, &word.text),
                Kind::Number => false,
            });
            lasting.map(|word| &word.text).collect::<BTreeSet<_>>()
        });
        one != other
    }

    pub fn entries(&self, word: &str) -> &[Entry] {
        self.by_word.get(word).map_or(&[], Vec::as_slice)
    }

    /// Returns the record with this value, if there is exactly one.
    pub fn with_value(&self, value: &[u8]) -> Option<WorkId> {
        self.by_value.get(value.trim_ascii()).filter(|all| all.len() == 1)?.first().copied()
    }

    /// For an effect that is a single unlabelled number or plain word, returns the non-unique fields that contain it.
    pub fn repeating_fields(&self, mention: &Mention) -> BTreeSet<usize> {
        let [word] = &mention.words()[..] else { return BTreeSet::new() };
        let fields = self.entries(&word.text).iter().map(|entry| entry.field);
        let is_bare = word.kind != Kind::Code && word.path.is_empty();
        fields.filter(|field| is_bare && !self.fields[*field].is_unique(word.kind)).collect()
    }

    fn topic(&mut self, topic: &Arc<str>) -> usize {
        self.topic_names.iter().position(|known| known == topic).unwrap_or_else(|| {
            let plural = name(topic);
            let singular = plural.strip_suffix('s').unwrap_or(&plural);
            let id_names = vec!["id".to_owned(), singular.to_owned(), format!("{singular}id")];
            self.topic_names.push(Arc::clone(topic));
            self.topics.push(Topic { id_names, ..Topic::default() });
            self.topics.len() - 1
        })
    }

    fn field(&mut self, topic: usize, path: Vec<String>, position: String) -> usize {
        let Topic { fields, by_path, by_last_name, .. } = &mut self.topics[topic];
        *fields.entry((path, position)).or_insert_with_key(|(path, _)| {
            let number = self.fields.len();
            if let Some(last) = path.last() {
                by_path.entry(path.concat()).or_default().push(number);
                by_last_name.entry(last.clone()).or_default().push(number);
            }
            self.fields.push(Field {
                topic,
                path: path.clone(),
                records: 0,
                last: None,
                repeats_code: false,
                repeated_other: None,
            });
            number
        })
    }

    fn add_word(&mut self, word: Word, entry: Entry) {
        let field = &mut self.fields[entry.field];
        field.records += usize::from(field.last.replace(entry.work) != Some(entry.work));
        let entries = self.by_word.entry(word.text.clone()).or_default();
        match entries.iter().find(|known| known.field == entry.field) {
            None => entries.push(entry),
            Some(known) if known.work == entry.work => {}
            Some(_) if word.kind == Kind::Code => field.repeats_code = true,
            Some(_) => _ = field.repeated_other.get_or_insert(word.text),
        }
    }
}
