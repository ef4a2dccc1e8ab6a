//! Splits an output into items, so that a batch equals the single outputs that it replaces.
//!
//! Splitting loses nothing: each leaf is in the item of its element or, if it is in none, in all items.

use std::collections::{BTreeMap, BTreeSet};

use retrial_history::{Content, Field, Medium, Output};
use retrial_plan::matches_pattern;

use crate::judge::{
    ids::{InputIndex, has_digit, is_unmistakable, words},
    template::{Fields, MASKED},
    texts,
};

/// The beginning of an entry of a mask that hides the order of a list.
pub const ORDER_OF: &str = "order of ";

/// The most elements of one output that become items, each with a copy of the envelope.
const MAX_ELEMENTS: usize = 20_000;

/// An element of a batch together with its envelope, or else a whole output.
#[derive(Clone, Default, Debug)]
pub struct Item {
    /// The inputs whose ids it has, in order.
    pub named: Vec<InputIndex>,
    pub fields: Fields,
    /// The fields that it shares with the other elements of its batch.
    pub envelope: BTreeSet<String>,
    /// The fields that are [incidental](Field::is_incidental).
    pub incidental: BTreeSet<String>,
    /// The paths, without indices, of its strings that spell another JSON value, like `"25"` and `"null"`.
    pub strings: BTreeSet<String>,
    /// True if its output is about no other input.
    pub is_alone: bool,
    /// True once it is known to match a template of its destination.
    pub is_expected: bool,
}

impl Item {
    /// Returns the fields that are not incidental.
    pub fn own_fields(&self) -> impl Iterator<Item = (&String, &String)> {
        self.fields.iter().filter(|(name, _)| !self.incidental.contains(*name))
    }
}

/// How the outputs of one destination become items.
#[derive(Clone, Default, Debug)]
pub struct Layout {
    pub mask: Vec<String>,
    /// True if no output is a batch.
    pub is_whole: bool,
    /// The lists that are no batches. If that is not known, it goes for those with an id outside of them.
    pub lists: Option<BTreeSet<String>>,
    /// Set if a text about several inputs is a batch. It then has the content of single outputs, where that is known.
    pub singles: Option<Vec<Fields>>,
    /// The incidental fields that have one value throughout the serial run, each with whether every output has it. A contract
    /// does not list them, because they change with the version of a library. An item has one only if it differs.
    pub constants: BTreeMap<String, (String, bool)>,
    /// True if no entry of the serial run has a time to live.
    pub is_permanent: bool,
    /// For the paths of the serial run, the kinds of [literal] that they have, and whether as literals or as strings.
    types: BTreeMap<String, BTreeSet<(char, bool)>>,
}

/// A field, with the inputs that it names.
#[derive(Clone)]
struct Leaf<'f> {
    /// Without the indices of the batches that it is in.
    path: String,
    field: &'f Field,
    named: Vec<InputIndex>,
}

/// Returns a letter for the type of the JSON value that a text spells, unless that can only be a string.
fn literal(text: &str) -> Option<char> {
    match text {
        "true" | "false" => Some('b'),
        "null" | "[]" | "{}" => text.chars().next(),
        _ => text.parse::<f64>().ok().map(|_| '0'),
    }
}

impl Layout {
    pub fn whole() -> Self {
        Layout { is_whole: true, ..Layout::default() }
    }

    /// Takes the constants and the types from those outputs of serial runs that have items.
    pub fn new<'w>(
        mask: Vec<String>,
        is_whole: bool,
        outputs: impl Iterator<Item = &'w Output>,
    ) -> Self {
        let mut layout = Layout { mask, is_whole, is_permanent: true, ..Layout::default() };
        let (mut values, mut count) = (BTreeMap::<_, Vec<_>>::new(), 0);
        for output in outputs {
            count += 1;
            layout.is_permanent &= output.medium != Medium::Expiring;
            layout.add_types(&output.content);
            for field in output.content.fields.iter().filter(|field| field.is_incidental) {
                values.entry(&field.name).or_default().push(&field.value);
            }
        }
        for (name, all) in values {
            // A serial key or the number of a file may be constant by chance.
            if all.iter().all(|value| *value == all[0])
                && (name.starts_with(Field::HEADERS) || !has_digit(all[0]))
            {
                layout.constants.insert(name.to_string(), (all[0].to_string(), all.len() == count));
            }
        }
        layout
    }

    /// Notes the JSON types that the fields of some content have.
    pub fn add_types(&mut self, content: &Content) {
        for field in content.fields.iter().filter(|field| !field.is_incidental) {
            if let Some(kind) = literal(&field.value) {
                let known = self.types.entry(without_indices(&field.name)).or_default();
                known.insert((kind, field.is_literal));
            }
        }
    }

    /// Returns the items of an output's content. `find` returns the inputs whose ids are in a field.
    pub fn items(&self, content: &Content, find: &dyn Fn(&Field) -> Vec<InputIndex>) -> Vec<Item> {
        let is_constant = |field: &Field| {
            field.is_incidental
                && self
                    .constants
                    .get(&*field.name)
                    .is_some_and(|(value, _)| **value == *field.value)
        };
        let fields = content.fields.iter().filter(|field| !is_constant(field));
        let mut leaves = Vec::from_iter(fields.map(|field| Leaf {
            path: field.name.to_string(),
            field,
            named: find(field),
        }));
        // A header of a batch may have the id of any of its records.
        if leaves.iter().any(|leaf| !leaf.field.is_incidental && !leaf.named.is_empty()) {
            leaves
                .iter_mut()
                .filter(|leaf| leaf.field.is_incidental)
                .for_each(|leaf| leaf.named.clear());
        }
        let mut items = if self.is_whole {
            vec![self.item(&leaves, &[])]
        } else {
            self.split(leaves, &[], find)
        };
        let is_alone = BTreeSet::from_iter(items.iter().flat_map(|item| &item.named)).len() < 2;
        for (name, (_, is_required)) in &self.constants {
            if *is_required
                && content.fields.iter().all(|field| *field.name != **name)
                && !is_masked(&self.mask, name)
            {
                for item in &mut items {
                    item.fields.insert(name.clone(), "(absent)".into());
                    item.incidental.insert(name.clone());
                }
            }
        }
        items.iter_mut().for_each(|item| item.is_alone = is_alone);
        items
    }

    /// Splits at the outermost lists that have ids or, if there is no id at all, at all of them.
    fn split<'f>(
        &self,
        leaves: Vec<Leaf<'f>>,
        envelope: &[Leaf<'f>],
        find: &dyn Fn(&Field) -> Vec<InputIndex>,
    ) -> Vec<Item> {
        let list = |leaf: &Leaf<'_>| {
            let (list, _) = leaf.path.split_once('[').filter(|_| !leaf.field.is_incidental)?;
            self.lists.iter().all(|lists| !lists.contains(list)).then(|| list.to_owned())
        };
        let with_ids =
            BTreeSet::from_iter(leaves.iter().filter(|leaf| !leaf.named.is_empty()).map(list));
        let is_element = |leaf: &Leaf<'_>| {
            list(leaf).is_some() && (with_ids.is_empty() || with_ids.contains(&list(leaf)))
        };
        if !leaves.iter().any(is_element) || (self.lists.is_none() && with_ids.contains(&None)) {
            return self.split_element(&leaves, envelope, find);
        }
        let (inside, mut outside): (Vec<_>, Vec<_>) = leaves.iter().cloned().partition(is_element);
        outside.extend_from_slice(envelope);
        let elements = Vec::from_iter(
            inside
                .chunk_by(|one, other| one.path.split(']').next() == other.path.split(']').next()),
        );
        if elements.len() > MAX_ELEMENTS {
            return vec![self.item(&leaves, envelope)];
        }
        let items = elements.into_iter().flat_map(|element| {
            let element = Vec::from_iter(element.iter().map(|leaf| {
                let (list, rest) = leaf.path.split_once('[').expect("it is in a list");
                Leaf {
                    path: list.to_owned() + rest.split_once(']').map_or(rest, |(_, rest)| rest),
                    ..leaf.clone()
                }
            }));
            match element.iter().all(|leaf| leaf.named.is_empty()) {
                true => vec![self.item(&element, &outside)],
                false => self.split(element, &outside, find),
            }
        });
        items.collect()
    }

    /// Splits a map whose keys are ids, or a text that has several.
    fn split_element(
        &self,
        leaves: &[Leaf<'_>],
        envelope: &[Leaf<'_>],
        find: &dyn Fn(&Field) -> Vec<InputIndex>,
    ) -> Vec<Item> {
        let whole = self.item(leaves, envelope);
        let (Some(singles), Some(longest)) =
            (&self.singles, leaves.iter().max_by_key(|leaf| leaf.named.len()))
        else {
            return vec![whole];
        };
        let find = |text: &str| find(&Content::of([("", text)]).fields[0]);
        let mut by_key = BTreeMap::<_, Vec<_>>::new();
        for leaf in leaves.iter().filter(|_| whole.named.len() > 1) {
            let key = find(&leaf.path)
                .first()
                .and_then(|key| whole.named.iter().position(|named| named == key));
            by_key.entry(key).or_default().push(leaf.clone());
        }
        let outside = [&by_key.remove(&None).unwrap_or_default(), envelope].concat();
        if by_key.len() > 1 {
            return by_key.values().map(|entry| self.item(entry, &outside)).collect();
        }
        let path = &longest.path;
        let patterns = Vec::from_iter(
            singles.iter().filter_map(|single| single.get(path)).map(String::as_str),
        );
        let text =
            whole.fields.get(path).filter(|_| (2..=MAX_ELEMENTS).contains(&longest.named.len()));
        let Some(parts) = text.and_then(|text| texts::split(text, &patterns, &find)) else {
            return vec![whole];
        };
        let items = parts.into_iter().map(|(named, text)| {
            let mut item = Item { named: Vec::from_iter(named), ..whole.clone() };
            item.envelope = item.fields.keys().filter(|other| *other != path).cloned().collect();
            item.fields.insert(path.clone(), text);
            item
        });
        items.collect()
    }

    fn item(&self, leaves: &[Leaf<'_>], envelope: &[Leaf<'_>]) -> Item {
        let mut item = Item::default();
        for work in leaves.iter().flat_map(|leaf| &leaf.named) {
            if !item.named.contains(work) {
                item.named.push(*work);
            }
        }
        item.envelope.extend(envelope.iter().map(|leaf| leaf.path.clone()));
        for Leaf { path, field, .. } in leaves.iter().chain(envelope) {
            match item.fields.get_mut(path) {
                // It is another reading of the same bytes.
                Some(_) if field.is_incidental && !item.incidental.contains(path) => {}
                Some(earlier) => *earlier = format!("{earlier}\n{}", self.value(field)),
                None => {
                    item.fields.insert(path.clone(), self.value(field));
                    item.incidental.extend(field.is_incidental.then(|| path.clone()));
                    if !field.is_literal && literal(&field.value).is_some() {
                        item.strings.insert(without_indices(path));
                    }
                }
            }
        }
        Item { fields: apply_mask(&self.mask, item.fields), ..item }
    }

    /// Returns the value of a field, with its type if that differs from the serial run.
    fn value(&self, field: &Field) -> String {
        let types = literal(&field.value)
            .and_then(|kind| Some((kind, self.types.get(&without_indices(&field.name))?)));
        match types.map(|(kind, types)| {
            [false, true].map(|is_literal| types.contains(&(kind, is_literal)))
        }) {
            Some([false, true]) if !field.is_literal => format!("\"{}\"", field.value),
            Some([true, false]) if field.is_literal => format!("{} (unquoted)", field.value),
            // What a program writes must not be read as a placeholder.
            _ if field.value.contains('{') => field
                .value
                .replace(MASKED, r"{\*}")
                .replace("{$", r"{\$")
                .replace("{...}", r"{\...}"),
            _ => field.value.to_string(),
        }
    }
}

/// Removes the fields of a mask, and sorts the lists whose order it hides.
pub fn apply_mask(mask: &[String], mut fields: Fields) -> Fields {
    if mask.is_empty() {
        return fields;
    }
    fields.retain(|name, _| !is_masked(mask, name));
    // Inner lists come first, because the order of outer ones depends on them.
    let lists = BTreeSet::from_iter(mask.iter().filter_map(|entry| entry.strip_prefix(ORDER_OF)));
    lists.into_iter().rfold(fields, |fields, list| sorted(&fields, list))
}

fn sorted(fields: &Fields, path: &str) -> Fields {
    let (mut lists, mut result) = (BTreeMap::<_, BTreeMap<_, BTreeSet<_>>>::new(), Fields::new());
    for (name, value) in fields {
        let start = name.match_indices('[').find(|(at, _)| without_indices(&name[..*at]) == path);
        match start.and_then(|(at, _)| Some((&name[..at], name[at..].split_once(']')?))) {
            // Generated ids come last, because they would shuffle the elements.
            Some((list, (index, rest))) => {
                lists.entry(list).or_default().entry(index).or_default().insert((
                    is_unmistakable(value),
                    rest,
                    value,
                ));
            }
            None => _ = result.insert(name.clone(), value.clone()),
        }
    }
    for (list, elements) in lists {
        let mut elements = Vec::from_iter(elements.into_values());
        elements.sort();
        for (index, element) in elements.into_iter().enumerate() {
            result.extend(
                element
                    .into_iter()
                    .map(|(_, rest, value)| (format!("{list}[{index}]{rest}"), value.clone())),
            );
        }
    }
    result
}

/// Returns the values of each path without its indices, in the order of their elements.
pub fn columns(fields: &Fields) -> BTreeMap<String, Vec<&str>> {
    let (mut leaves, mut columns) = (Vec::from_iter(fields), BTreeMap::<_, Vec<_>>::new());
    leaves.sort_by_key(|(name, _)| name.len());
    leaves
        .into_iter()
        .for_each(|(name, value)| columns.entry(without_indices(name)).or_default().push(&**value));
    columns
}

/// Returns the fields with each list as one value: `[a, b]`.
pub fn joined(fields: &Fields) -> Fields {
    let leaves = columns(fields).into_iter().map(|(path, values)| match fields.get(&path) {
        Some(value) => (path, value.clone()),
        None => (path, format!("[{}]", values.join(", "))),
    });
    leaves.collect()
}

/// Returns some content as one item.
pub fn whole(content: &Content) -> Item {
    Layout::whole().items(content, &|_| Vec::new()).swap_remove(0)
}

/// Returns all leaves of some content.
pub fn fields(content: &Content) -> Fields {
    whole(content).fields
}

/// Returns the inputs that each field lists, in order: in its elements, in its lines, or as nothing but ids. The keys of maps are
/// the field without a name.
pub fn lists(
    content: &Content,
    find: &dyn Fn(&Field) -> Vec<InputIndex>,
) -> BTreeMap<String, Vec<InputIndex>> {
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
pub fn is_masked(mask: &[String], name: &str) -> bool {
    mask.iter().any(|pattern| {
        let path = if pattern.contains('[') { name.to_owned() } else { without_indices(name) };
        matches_pattern(&format!("*.{pattern}"), &format!(".{path}"))
    })
}

/// Returns `value.items.sku` for `value.items[2].sku`.
pub fn without_indices(name: &str) -> String {
    if name.contains('[') { name.split(['[', ']']).step_by(2).collect() } else { name.to_owned() }
}

/// Returns the fields of a record's value or of a request's body; without one, all fields.
pub fn payload(content: &Content) -> impl Iterator<Item = &Field> {
    let is_value = |field: &&Field| field.name.starts_with(Field::VALUE);
    let has_value = content.fields.iter().any(|field| is_value(&field));
    content.fields.iter().filter(move |field| !has_value || is_value(field))
}
