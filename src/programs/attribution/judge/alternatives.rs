//! Compares an item with an entry of `permit`.
//!
//! No serial run shows whether a list in such an output is a batch, so the leaves of each path are compared in their order,
//! without their indices.

use std::collections::{BTreeMap, BTreeSet};

use retrial_history::{Content, Field};
use retrial_plan::{Alternative, longest_match};

use crate::judge::{
    ids::Slots,
    items::{Item, columns, fields, payload, whole, without_indices},
    ledger::Input,
    template::{Fields, MASKED, is_null, read_value, words},
};

/// How programs write null in a text.
pub(super) const NULLS: [&str; 6] = ["", "null", "None", "nil", "<nil>", "undefined"];

type Columns<'f> = BTreeMap<String, Vec<&'f str>>;

/// True if an item has the [content](Alternative::content) of an alternative. `usual` is the output that it replaces.
pub fn has_content(alternative: &Alternative, item: &Item, input: &Input, usual: &Fields) -> bool {
    let repetitions = input.repetitions.iter().map(|(content, slots)| (content, slots));
    repetitions.chain([(&input.content, input.slots())]).any(|(record, slots)| match alternative {
        Alternative { instead_of: None, content, .. } if content.is_empty() => {
            has_subtree(item, record)
        }
        _ => matches(alternative, item, (record, slots), usual),
    })
}

fn matches(
    Alternative { content, instead_of, .. }: &Alternative,
    item: &Item,
    (record, slots): (&Content, &Slots),
    usual: &Fields,
) -> bool {
    let (record, mut slots) = (fields(record), slots.clone());
    slots.extend(record.clone());
    let (record, usual, mut rest) = (columns(&record), columns(usual), columns(&item.fields));
    let is_match = |pattern: &str, value: &str| read_value(pattern, value, Some(&slots)).is_some();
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
    // Content that lists only how it differs from the usual output needs all the rest of that, except what the work
    // would have generated.
    let unlisted = usual.iter().filter(|(name, values)| {
        let is_generated =
            matches!(values[..], [value] if value.contains(MASKED) && words(value).len() == 1);
        content.is_empty() || (longest_match(content, name).is_none() && !is_generated)
    });
    let mut unlisted = unlisted.map(|(name, _)| name);
    let is_partial = content.is_empty()
        || (instead_of.is_none() && unlisted.clone().any(|name| rest.contains_key(name)));
    has_listed
        && rest.iter().all(is_permitted)
        && (!is_partial || unlisted.all(|name| rest.contains_key(name)))
}

/// Returns the rest of a name that is at or below a path.
fn below<'n>(name: &'n str, path: &str) -> Option<&'n str> {
    name.strip_prefix(path).filter(|rest| rest.is_empty() || rest.starts_with('.'))
}

/// True if two values are equal, or differ in the zeros that a column adds to a number.
pub fn is_copy(copy: &str, original: &str) -> bool {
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

/// True if an item has the leaves of a record's value, below one path or as its columns. A column has a type of its own, and any other
/// leaf must keep that of the record.
pub fn has_subtree(item: &Item, record: &Content) -> bool {
    let record = whole(record);
    let (originals, actual) = (columns(&record.fields), columns(&item.fields));
    let parents = actual
        .keys()
        .flat_map(|name| name.match_indices('.').map(|(at, _)| &name[..at]).chain([&**name, ""]));
    let is_root = |root: &str| {
        let keeps_type = |name: &String| {
            let Some(copy) = below(name, Field::VALUE).map(|rest| root.to_owned() + rest) else {
                return true;
            };
            !actual.contains_key(&copy)
                || item.strings.contains(&copy) == record.strings.contains(name)
        };
        let mut rest = actual.clone();
        // Null leaves may be absent, so anything would be a copy of a value that has no others.
        take_copy(&mut rest, root, &originals, Field::VALUE)
            && rest.len() < actual.len()
            && originals.keys().all(keeps_type)
    };
    BTreeSet::from_iter(parents).into_iter().any(is_root)
}

/// True if a text has each leaf of a record's value. Unless that is the only one or in a list, it must follow its name. A null may be
/// left out, but its name must be given no other value. A message beside the brackets of the copy may say anything.
pub fn quotes(text: &str, record: &Content) -> bool {
    let (nulls, leaves): (Vec<_>, Vec<_>) =
        payload(record).partition(|leaf| is_null(&leaf.value) && *leaf.name != *Field::VALUE);
    let name_of = |leaf: &Field| leaf.name.rsplit('.').next().unwrap_or_default().to_owned();
    let has_leaves = |text: &str| {
        let is_quoted = |leaf: &&Field| {
            if leaves.len() + nulls.len() == 1 || leaf.name.ends_with(']') {
                return locate(text, &leaf.value).is_some();
            }
            after(text, &name_of(leaf)).any(|(_, value)| locate(value, &leaf.value) == Some(0))
        };
        let is_named = |null: &&Field| locate(text, &name_of(null)).is_some();
        (!leaves.is_empty() || nulls.iter().any(is_named)) && leaves.iter().all(is_quoted)
    };
    let is_filled = |text: &str, name: &str| {
        let values = after(text, name).filter(|(separator, value)| {
            let word = value.split(|it: char| !it.is_alphanumeric() && it != '-').next();
            separator.contains([':', '=']) && word.is_some_and(|word| !NULLS.contains(&word))
        });
        values.count() > leaves.iter().filter(|leaf| name_of(leaf).ends_with(name)).count()
    };
    let mut parts = std::iter::once(text).chain(bracketed(text));
    has_leaves(text)
        && parts.any(|part| {
            has_leaves(part) && !nulls.iter().any(|null| is_filled(part, &name_of(null)))
        })
}

/// Returns what follows each occurrence of a name in a text: the punctuation before a value, and the rest.
fn after<'t>(text: &'t str, name: &str) -> impl Iterator<Item = (&'t str, &'t str)> {
    text.match_indices(name).map(|(at, name)| {
        let rest = &text[at + name.len()..];
        rest.split_at(rest.len() - rest.trim_start_matches(['"', '\'', '\\', ':', '=', ' ']).len())
    })
}

/// Returns the outermost parts of a text that are in each kind of brackets.
fn bracketed(text: &str) -> impl Iterator<Item = &str> {
    [['{', '}'], ['[', ']'], ['(', ')']].into_iter().flat_map(move |pair| {
        let mut starts = Vec::new();
        text.match_indices(pair).filter_map(move |(at, bracket)| {
            if bracket.starts_with(pair[0]) {
                starts.push(at);
                return None;
            }
            starts.pop().filter(|_| starts.is_empty()).map(|start| &text[start..=at])
        })
    })
}

/// Returns where a text has a value that is no part of a longer word or number.
pub fn locate(text: &str, value: &str) -> Option<usize> {
    let continues = |character: char| character.is_alphanumeric() || character == '-';
    text.match_indices(value).map(|(at, _)| at).find(|at| {
        let (before, after) = (&text[..*at], &text[at + value.len()..]);
        let is_fraction = before.trim_end_matches('.').ends_with(char::is_numeric)
            || after.trim_start_matches('.').starts_with(char::is_numeric);
        !before.ends_with(continues) && !after.starts_with(continues) && !is_fraction
    })
}
