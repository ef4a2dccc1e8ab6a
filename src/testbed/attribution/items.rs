//! Splits an output into items, so that a batch equals the single outputs that it replaces, and compares their contents.

use std::collections::{BTreeMap, BTreeSet};

use retrial_history::{Content, Field, Output};

use crate::ids::{Ids, Work, has_digit};

/// Content without its layout: the sorted values of each field. A text of several words has a field for each position,
/// `line#2/5`, so that a time in it does not mask the rest.
pub(crate) type Fields = BTreeMap<String, Vec<String>>;

/// The most elements of one output that become items, each with a copy of the envelope.
const MAX_ELEMENTS: usize = 20_000;

/// An element of a batch together with its envelope, or else a whole output.
#[derive(Clone, Debug)]
pub(crate) struct Item {
    /// The inputs whose ids it has, in order, each with the number of occurrences.
    pub named: Vec<(Work, usize)>,
    pub fields: Fields,
    /// The fields of the envelope that may describe the whole batch, such as its size.
    pub of_batch: BTreeSet<String>,
}

/// A field, with the inputs that it names.
type Named<'f> = (&'f Field, Vec<Work>);

/// Returns the items of an output. With `is_whole` there is only one.
pub(crate) fn items(output: &Output, ids: &Ids, is_whole: bool) -> Vec<Item> {
    let find = |field: &Field| [ids.find(&field.name), ids.find(&field.value)].concat();
    let mut all: Vec<Named<'_>> = output.content.fields.iter().map(|it| (it, find(it))).collect();
    // A header of a batch may have the id of any of its records.
    if all.iter().any(|(field, named)| !field.is_incidental && !named.is_empty()) {
        all.retain(|(field, _)| !field.is_incidental);
    }
    let all: Vec<_> = all.iter().collect();
    let mut items = if is_whole { vec![item(&all, &[])] } else { split(&all, &[], 0) };
    // If all elements are of one input, so is the envelope, apart from their number.
    if items.iter().flat_map(|it| &it.named).all(|it| it.0 == items[0].named[0].0) {
        let count = [items.len().to_string()];
        items.iter_mut().for_each(|it| it.of_batch.retain(|name| it.fields[name] == count));
    }
    items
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
    let mut of_batch = fields(envelope.iter().map(|it| it.0));
    of_batch.retain(|_, values| values.iter().any(|it| has_digit(it)));
    let fields = fields(own.iter().chain(envelope).map(|it| it.0));
    Item { named, fields, of_batch: of_batch.into_keys().collect() }
}

/// Returns the fields that are compared.
pub(crate) fn fields<'f>(all: impl Iterator<Item = &'f Field>) -> Fields {
    let mut fields = Fields::new();
    for field in all.filter(|it| !it.is_incidental) {
        let name = without_indices(&field.name);
        let words =
            field.value.split(|it: char| it.is_whitespace() || ",;|/&=()[]{}\"'\\".contains(it));
        let words: Vec<_> = words.filter(|it| !it.is_empty()).collect();
        if words.len() < 2 {
            fields.entry(name).or_default().push(words.concat());
            continue;
        }
        for (at, word) in words.iter().enumerate() {
            let name = format!("{name}#{}/{}", at + 1, words.len());
            fields.entry(name).or_default().push((*word).to_owned());
        }
    }
    fields.values_mut().for_each(|values| values.sort());
    fields
}

/// Returns `value.items.sku` for `value.items[2].sku`.
pub(crate) fn without_indices(name: &str) -> String {
    name.split(['[', ']']).step_by(2).collect()
}

/// Returns the name of a field without the position of a word.
pub(crate) fn without_position(name: &str) -> &str {
    name.rsplit_once('#').map_or(name, |(name, _)| name)
}

/// Returns the fields of a record's value or of a request's body; without one, all fields.
pub(crate) fn payload(content: &Content) -> impl Iterator<Item = &Field> {
    let is_value = |field: &&Field| field.name.starts_with(Field::VALUE);
    let has_value = content.fields.iter().any(|it| is_value(&it));
    content.fields.iter().filter(move |it| !has_value || is_value(it))
}

/// Returns all values, whatever their field.
pub(crate) fn values(fields: &Fields) -> BTreeSet<&str> {
    fields.values().flatten().map(String::as_str).collect()
}

/// Returns the names of the fields that are not equal in both.
pub(crate) fn differences<'f>(one: &'f Fields, other: &'f Fields) -> BTreeSet<&'f String> {
    one.keys().chain(other.keys()).filter(|name| one.get(*name) != other.get(*name)).collect()
}

/// Returns the number of fields that are equal in both.
pub(crate) fn similarity(one: &Fields, other: &Fields) -> usize {
    one.iter().filter(|(name, values)| other.get(*name) == Some(values)).count()
}

/// Describes the first differences: `state is failed instead of paid`.
pub(crate) fn contrast(actual: &Fields, expected: &Fields) -> String {
    let names: BTreeSet<_> =
        differences(actual, expected).into_iter().map(|it| without_position(it)).collect();
    let described = names.into_iter().take(3).map(|name| {
        let [actual, expected] = [actual, expected].map(|it| text_of(it, name));
        match (actual, expected) {
            (Some(actual), Some(expected)) => format!("{name} is {actual} instead of {expected}"),
            _ => format!("{name} differs"),
        }
    });
    described.collect::<Vec<_>>().join(", ")
}

/// Writes the beginning of the fields, for a message.
pub(crate) fn quoted(fields: &Fields) -> String {
    let names: BTreeSet<_> = fields.keys().map(|it| without_position(it)).collect();
    let texts: Vec<_> =
        names.into_iter().map(|it| (it, text_of(fields, it).unwrap_or_default())).collect();
    Content::of(texts.iter().map(|(name, text)| (*name, &**text))).to_string()
}

fn text_of(fields: &Fields, name: &str) -> Option<String> {
    let mut words: Vec<_> = fields.iter().filter(|(it, _)| without_position(it) == name).collect();
    words.sort_by_key(|(it, _)| it.len());
    let text = words.iter().map(|(_, it)| it.join(",")).collect::<Vec<_>>().join(" ");
    (!words.is_empty()).then(|| Content::of([(name, &*text)]).to_string())
}
