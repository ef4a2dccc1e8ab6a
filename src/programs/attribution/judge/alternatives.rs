//! Compares an item with an entry of `permit`.
//!
//! No serial run shows whether a list in such an output is a batch, so the leaves of each path are compared in their order,
//! without their indices.

use std::collections::{BTreeMap, BTreeSet};

use retrial_history::{Content, Field};
use retrial_plan::{Alternative, longest_match};

use crate::judge::{
    ids::Slots,
    items::{Item, columns, fields, without_indices},
    ledger::Input,
    template::{Fields, Known, MASKED, is_null, read_value},
};

type Columns<'f> = BTreeMap<String, Vec<&'f str>>;

/// True if an item has the [content](Alternative::content) of an alternative. `usual` is the output that it replaces.
pub(crate) fn has_content(
    alternative: &Alternative,
    item: &Item,
    input: &Input,
    usual: &Fields,
) -> bool {
    let repetitions = input.repetitions.iter().map(|(content, slots)| (content, slots));
    repetitions.chain([(&input.content, input.slots())]).any(|(record, slots)| match alternative {
        Alternative { instead_of: None, content, .. } if content.is_empty() => {
            copy_in(item, record).is_some()
        }
        _ => matches(alternative, item, (record, slots), usual),
    })
}

fn matches(
    Alternative { content, .. }: &Alternative,
    item: &Item,
    (record, slots): (&Content, &Slots),
    usual: &Fields,
) -> bool {
    let (record, mut slots) = (fields(record), slots.clone());
    slots.extend(record.clone());
    let (record, usual, mut rest) = (columns(&record), columns(usual), columns(&item.fields));
    let is_match = |pattern: &str, value: &str| {
        read_value(pattern, "", value, Known { input: Some(&slots), previous: None }).is_some()
    };
    let has_listed =
        content.iter().filter(|(name, _)| !name.contains('*')).all(|(name, pattern)| {
            let path = pattern.strip_prefix('{').and_then(|rest| rest.strip_suffix('}'));
            match path.filter(|path| record.keys().any(|name| below(name, path).is_some())) {
                Some(path) => take_copy(&mut rest, name, &record, path),
                None => rest
                    .remove(name)
                    .is_some_and(|values| values.iter().all(|value| is_match(pattern, value))),
            }
        });
    let is_permitted = |(name, values): (&String, &Vec<&str>)| match (
        longest_match(content, name),
        usual.get(name),
    ) {
        (Some((_, pattern)), _) => {
            pattern == MASKED || values.iter().all(|value| is_match(pattern, value))
        }
        (None, Some(usual)) => {
            usual.len() == values.len()
                && usual.iter().zip(values).all(|(usual, value)| is_match(usual, value))
        }
        (None, None) => {
            item.incidental.iter().any(|incidental| without_indices(incidental) == *name)
        }
    };
    has_listed
        && rest.iter().all(is_permitted)
        && (!content.is_empty() || usual.keys().all(|name| rest.contains_key(name)))
}

/// Returns the rest of a name that is at or below a path.
fn below<'n>(name: &'n str, path: &str) -> Option<&'n str> {
    name.strip_prefix(path).filter(|rest| rest.is_empty() || rest.starts_with('.'))
}

/// True if two values are equal, or differ in the zeros that a column adds to a number.
pub(crate) fn is_copy(copy: &str, original: &str) -> bool {
    fn plain(value: &str) -> &str {
        if value.contains('.') && value.parse::<f64>().is_ok() {
            value.trim_end_matches('0').trim_end_matches('.')
        } else {
            value
        }
    }
    plain(copy) == plain(original)
}

/// Removes the leaves at `root` that are named like those of a record at `path`. True if all are equal. One that is null may be absent.
fn take_copy(item: &mut Columns<'_>, root: &str, record: &Columns<'_>, path: &str) -> bool {
    record.iter().all(|(name, originals)| {
        below(name, path).is_none_or(|rest| {
            match item.remove(format!("{root}{rest}").trim_start_matches('.')) {
                Some(copies) => {
                    copies.len() == originals.len()
                        && copies
                            .iter()
                            .zip(originals)
                            .all(|(copy, original)| is_copy(copy, original))
                }
                None => originals.iter().all(|value| is_null(value)),
            }
        })
    })
}

/// Returns the path at which an item has the whole value of a record. It is empty if its fields are columns.
pub(crate) fn copy_in(item: &Item, record: &Content) -> Option<String> {
    let (record, actual) = (fields(record), columns(&item.fields));
    let parents = actual
        .keys()
        .flat_map(|name| name.match_indices('.').map(|(at, _)| &name[..at]).chain([&**name, ""]));
    let is_root =
        |root: &&str| take_copy(&mut actual.clone(), root, &columns(&record), Field::VALUE);
    BTreeSet::from_iter(parents).into_iter().rfind(is_root).map(str::to_owned)
}
