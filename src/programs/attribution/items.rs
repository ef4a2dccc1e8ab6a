//! Splits an output into items, so that a batch equals the single outputs that it replaces.

use std::collections::{BTreeMap, BTreeSet};

use retrial_history::{Content, Field};
use retrial_plan::matches_pattern;

use crate::ids::{Work, is_unmistakable, words};

/// Content without its layout: the value of each field. The elements of a list are sorted, and joined with [`LIST`].
pub(crate) type Fields = BTreeMap<String, String>;

/// The placeholder of a masked value.
pub(crate) const MASKED: &str = "{*}";

pub(crate) const LIST: &str = " | ";

/// The most elements of one output that become items, each with a copy of the envelope.
const MAX_ELEMENTS: usize = 20_000;

/// An element of a batch together with its envelope, or else a whole output.
#[derive(Clone, Default, Debug)]
pub(crate) struct Item {
    /// The inputs whose ids it has, in order, each with the number of occurrences.
    pub named: Vec<(Work, usize)>,
    pub fields: Fields,
    /// The fields that it shares with the other elements of its batch.
    pub envelope: BTreeSet<String>,
    /// True if its output is about no other input.
    pub is_alone: bool,
    /// The headers of its request, if it is alone. Client libraries choose most of them, so a contract lists none.
    pub headers: Fields,
    /// True once it is known to match a template of its destination.
    pub is_expected: bool,
}

/// A field, with the inputs that it names.
type Named<'f> = (&'f Field, Vec<Work>);

/// Returns the items of an output's content, without the fields of `mask`. With `is_whole` there is only one. `find` returns
/// the inputs whose ids are in a field.
pub(crate) fn items(
    content: &Content,
    find: &dyn Fn(&Field) -> Vec<Work>,
    is_whole: bool,
    mask: &[String],
) -> Vec<Item> {
    let mut all: Vec<Named<'_>> = content.fields.iter().map(|field| (field, find(field))).collect();
    // A header of a batch may have the id of any of its records.
    if all.iter().any(|(field, named)| !field.is_incidental && !named.is_empty()) {
        all.retain(|(field, _)| !field.is_incidental);
    }
    let all: Vec<_> = all.iter().collect();
    let mut items = if is_whole { vec![item(&all, &[])] } else { split(&all, &[], 0) };
    let works: BTreeSet<_> =
        items.iter().flat_map(|item| &item.named).map(|(work, _)| *work).collect();
    let headers = content
        .fields
        .iter()
        .filter(|field| field.is_incidental && field.name.starts_with(Field::HEADERS));
    let headers: Fields =
        headers.map(|field| (field.name.to_string(), field.value.to_string())).collect();
    for item in &mut items {
        item.is_alone = works.len() < 2;
        item.headers = if item.is_alone { headers.clone() } else { Fields::new() };
        for fields in [&mut item.fields, &mut item.headers] {
            fields.retain(|name, _| !is_masked(mask, name));
        }
    }
    items
}

/// Returns the inputs that each field lists, in order: in its elements, in its lines, or as nothing but ids. The keys of maps are
/// the field without a name.
pub(crate) fn lists(
    content: &Content,
    find: &dyn Fn(&Field) -> Vec<Work>,
) -> BTreeMap<String, Vec<Work>> {
    let mut lists: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for field in &content.fields {
        let keys = find(&Field { value: "".into(), ..field.clone() });
        if !keys.is_empty() {
            let list = lists.entry(String::new()).or_default();
            list.extend(keys);
            list.dedup();
            continue;
        }
        for line in field.value.lines() {
            let mut works = find(&Field { value: line.into(), ..field.clone() });
            // `order-3..order-7` stands for more than it names.
            let is_plain = works.len() == words(line).count() && !line.contains("..");
            if works.iter().all(|work| *work == works[0]) {
                works.dedup();
            }
            if works.len() == 1 || (is_plain && works.len() > 1) {
                lists.entry(without_indices(&field.name)).or_default().extend(works);
            }
        }
    }
    lists
}

/// True if a mask has the path of a field, or the end of its path.
pub(crate) fn is_masked(mask: &[String], name: &str) -> bool {
    mask.iter().any(|pattern| matches_pattern(&format!("*.{pattern}"), &format!(".{name}")))
}

/// Splits at the lists of this depth, unless an id outside of them shows that they are a part of one input's output.
fn split(all: &[&Named<'_>], envelope: &[&Named<'_>], depth: usize) -> Vec<Item> {
    fn element<'f>(it: &Named<'f>, depth: usize) -> Option<&'f str> {
        let (end, _) = it.0.name.match_indices(']').nth(depth)?;
        Some(&it.0.name[..end]).filter(|_| !it.0.is_incidental)
    }
    let has_id = |fields: &[&Named<'_>]| fields.iter().any(|(_, named)| !named.is_empty());
    let (inside, outside): (Vec<&Named<'_>>, Vec<_>) =
        all.iter().copied().partition(|it| element(it, depth).is_some());
    let elements: Vec<_> = inside.chunk_by(|a, b| element(a, depth) == element(b, depth)).collect();
    if has_id(&outside) || !(1..=MAX_ELEMENTS).contains(&elements.len()) {
        return vec![item(all, envelope)];
    }
    if !has_id(&inside) {
        return elements.iter().map(|it| item(&[it, &outside[..]].concat(), &[])).collect();
    }
    let envelope = [envelope, &outside].concat();
    elements.iter().filter(|it| has_id(it)).flat_map(|it| split(it, &envelope, depth + 1)).collect()
}

fn item(own: &[&Named<'_>], envelope: &[&Named<'_>]) -> Item {
    let mut named: Vec<(Work, usize)> = Vec::new();
    for work in own.iter().flat_map(|(_, works)| works) {
        match named.iter_mut().rfind(|(known, _)| known == work) {
            Some((_, times)) => *times += 1,
            None => named.push((*work, 1)),
        }
    }
    let fields_of = |named: &[&Named<'_>]| fields(named.iter().map(|(field, _)| *field));
    let (fields, envelope) = (fields_of(&[own, envelope].concat()), fields_of(envelope));
    Item { named, fields, envelope: envelope.into_keys().collect(), ..Item::default() }
}

/// Returns the fields that a contract lists. A blank header says nothing.
pub(crate) fn fields<'f>(all: impl Iterator<Item = &'f Field>) -> Fields {
    let is_blank =
        |field: &Field| field.name.starts_with(Field::HEADERS) && field.value.trim().is_empty();
    let mut all: Vec<_> = all.filter(|field| !field.is_incidental && !is_blank(field)).collect();
    let elements =
        |field: &'f Field| field.name.match_indices(']').map(move |(end, _)| &field.name[..end]);
    // Elements are sorted as a whole, so that their fields stay together. Generated ids come last, because they would
    // shuffle the others.
    let mut contents: BTreeMap<&str, Vec<_>> = BTreeMap::new();
    for field in &all {
        let key = || (is_unmistakable(&field.value), without_indices(&field.name), &field.value);
        elements(field).for_each(|element| contents.entry(element).or_default().push(key()));
    }
    contents.values_mut().for_each(|content| content.sort_unstable());
    all.sort_by_cached_key(|field| {
        (Vec::from_iter(elements(field).map(|element| &contents[element])), &field.value)
    });
    let mut values: BTreeMap<_, Vec<&str>> = BTreeMap::new();
    all.iter().for_each(|field| {
        values.entry(without_indices(&field.name)).or_default().push(&field.value)
    });
    // What a program writes must not be read as a mask.
    values
        .into_iter()
        .map(|(name, values)| (name, values.join(LIST).replace(MASKED, r"{\*}")))
        .collect()
}

/// Returns `value.items.sku` for `value.items[2].sku`.
pub(crate) fn without_indices(name: &str) -> String {
    name.split(['[', ']']).step_by(2).collect()
}

/// Returns the fields of a record's value or of a request's body; without one, all fields.
pub(crate) fn payload(content: &Content) -> impl Iterator<Item = &Field> {
    let is_value = |field: &&Field| field.name.starts_with(Field::VALUE);
    let has_value = content.fields.iter().any(|it| is_value(&it));
    content.fields.iter().filter(move |it| !has_value || is_value(it))
}
