//! Detects a second field of an effect that could also be the record's id throughout a trial.
//!
//! In `{"id": 7, "source": 8}`, `id` may be the output's own counter. No single effect reveals this.

use std::collections::{BTreeMap, BTreeSet};

use crate::catalog::{Catalog, WorkId};
use crate::pattern::Mention;
use crate::rule::Named;
use crate::words::{Kind, Word, name};

/// One occurrence of an effect, and the records that it was attributed to.
pub(crate) struct Instance<'i> {
    pub mention: &'i Mention,
    pub named: &'i Named,
}

/// Returns the name of such a field, and the first occurrence in which it identifies a different record.
///
/// `read` looks up an occurrence as if the scenario had given this name as `id`.
pub(crate) fn rival(
    catalog: &Catalog,
    instances: &[Instance<'_>],
    read: impl Fn(usize, &str) -> Option<Named>,
) -> Option<(String, usize)> {
    let mut columns: BTreeMap<String, BTreeMap<usize, Vec<Word>>> = BTreeMap::new();
    for (number, instance) in instances.iter().enumerate() {
        let words = instance.mention.words();
        if !words.iter().any(|word| is_code_of(catalog, word, instance.named)) {
            for word in words {
                let Some(column) = word.label().pop() else { continue };
                columns.entry(column).or_default().entry(number).or_default().push(word);
            }
        }
    }
    let records = instances.iter().flat_map(|it| works(it.named)).collect::<BTreeSet<_>>().len();
    columns.into_iter().find_map(|(column, values)| {
        if 2 * values.len() <= instances.len() || is_quantity(&values, records) {
            return None;
        }
        let mut first = None;
        for number in values.keys().copied() {
            if works(&read(number, &column)?) != works(instances[number].named) {
                first.get_or_insert(number);
            }
        }
        let first = first.filter(|_| !is_copied(catalog, instances, &values));
        first.map(|first| (spelling(instances[first].mention, column), first))
    })
}

fn works(named: &Named) -> BTreeSet<WorkId> {
    named.iter().map(|it| it.work).collect()
}

/// True if the word is a code that identifies one of the records. A code does not match an id by chance.
fn is_code_of(catalog: &Catalog, word: &Word, named: &Named) -> bool {
    word.kind == Kind::Code
        && catalog.entries(&word.text).iter().any(|entry| {
            catalog.fields[entry.field].is_unique(Kind::Code)
                && named.iter().any(|it| it.work == entry.work)
        })
}

/// True for a constant, and for numbers that are too small to distinguish this many records.
fn is_quantity(values: &BTreeMap<usize, Vec<Word>>, records: usize) -> bool {
    let distinct: BTreeSet<&str> = values.values().flatten().map(|it| it.text.as_str()).collect();
    (distinct.len() == 1 && records > 1)
        || distinct.iter().all(|text| text.parse().is_ok_and(|it: usize| it <= records / 2))
}

/// True if the values are all copies of one field of the records, as when each record refers to another.
fn is_copied(
    catalog: &Catalog,
    instances: &[Instance<'_>],
    values: &BTreeMap<usize, Vec<Word>>,
) -> bool {
    let mut common: Option<BTreeSet<Vec<String>>> = None;
    for (number, words) in values {
        let named = instances[*number].named.iter();
        let own: Vec<Word> = named.flat_map(|it| catalog.words_of(it.work)).collect();
        for word in words {
            let fields = own.iter().filter(|it| it.text == word.text).map(Word::label).collect();
            common = Some(common.map(|common| &common & &fields).unwrap_or(fields));
        }
    }
    common.is_some_and(|fields| !fields.is_empty())
}

/// Returns a field's name as the effect spells it.
fn spelling(mention: &Mention, column: String) -> String {
    let text = String::from_utf8_lossy(&mention.texts.join(&b' ')).into_owned();
    let mut words = text.split(|it: char| !it.is_alphanumeric() && !"-_".contains(it));
    words.find(|word| name(word) == column).map_or(column, str::to_owned)
}
