//! Makes many records from a few samples, by renaming their ids.
//!
//! A check sends the samples again and again, and each pass has fresh ids. Equal ids stay equal within a record, and among
//! the samples whose order Kafka keeps, so each pass is a history that the program could see in production. Names and shapes
//! only suggest which words are ids. Whether one may change, or refers to something that has to exist, is tried (`probes`).
//!
//! The last variants may be *stories*: further records about the entity that an id names, each with its own event ids. A single
//! sample is repeated, and several are followed by the first again, as in save, delete, save.
//!
//! Samples of different topics or keys that have an id in common can be *linked* into one chain, which is then a story itself.
//!
//! Texts are edited in place and never parsed, which keeps their layout and works for any textual format.

use std::ops::Range;

use base64::prelude::{BASE64_STANDARD_NO_PAD, Engine as _};
use retrial_plan::{ServerPlan, TextTemplate};
use retrial_types::SortedMap;

use super::samples::Sample;

/// More than the passes of any trial, so that the ranges of two ids never meet.
const PASSES: u64 = ServerPlan::COPIES;
/// The copies of a sample in a story. Each has its share of an id's range, since a trial has that many times fewer passes.
const STORY: u64 = 3;
/// The most stories with different values, and the most with another entity than the key.
const MAX_STORIES: usize = 2;
const MAX_IDS: usize = 16;
/// The most variants of one chain that change different ids.
const MAX_VARIANTS: usize = 9;

/// The last words of the names of ids, and of other fields that tend to be unique.
const ID_NAMES: [&str; 7] = ["id", "ids", "uid", "uuid", "guid", "key", "pk"];
const UNIQUE_NAMES: [&str; 11] = [
    "email",
    "username",
    "login",
    "slug",
    "sku",
    "isbn",
    "ref",
    "reference",
    "number",
    "name",
    "title",
];

/// Samples with the same topic and key or linked ones, in order, and the ways to vary them.
pub(super) struct Chain {
    pub samples: Vec<Sample>,
    /// The likeliest to be accepted comes first. There is at least one.
    pub variants: Vec<Variant>,
}

impl Chain {
    /// Returns the words of its samples that look most like ids.
    pub fn ids(&self) -> Vec<String> {
        ids(&self.samples)
            .0
            .into_iter()
            .filter(|it| it[0].rank() <= 2)
            .map(|it| it[0].text.clone())
            .collect()
    }

    /// True if its samples need several producers.
    pub fn is_linked(&self) -> bool {
        is_linked(&self.samples)
    }

    /// True if the two are about one entity, and one producer cannot send both.
    pub fn relates_to(&self, other: &Chain) -> bool {
        self.samples.iter().any(|own| other.samples.iter().any(|other| are_related(own, other)))
    }

    pub fn origins(&self) -> String {
        self.samples.iter().map(|it| &*it.origin).collect::<Vec<_>>().join(" and ")
    }

    pub fn unvaried(samples: &[Sample]) -> Chain {
        let variant = Variant { samples: samples.to_vec(), ..Variant::default() };
        Chain { samples: samples.to_vec(), variants: vec![variant] }
    }
}

/// The samples of a chain as templates.
#[derive(Default)]
pub(super) struct Variant {
    pub samples: Vec<Sample>,
    /// The names of the fields that change.
    pub fields: Vec<String>,
    /// What those are in the first pass.
    pub words: Vec<String>,
    /// True if they all look like ids.
    pub has_ids: bool,
    /// If it is the story of the first variant, the name of the field that stays the same within a pass.
    pub entity: Option<String>,
    /// One more record for the story of a single sample.
    pub further: Option<Sample>,
    /// The words of a story's second record that its first lacks.
    pub of_second: Vec<String>,
    /// The ids of its first record that its second lacks.
    pub of_first: Vec<String>,
    pub kind: StoryKind,
    /// The entry of [`ServerPlan::copies`] that it needs, if it renames an id of existing rows.
    pub copy: Option<(String, String)>,
}

/// How the records of a story are related.
#[derive(Clone, Copy, PartialEq, Eq, Default)]
pub(super) enum StoryKind {
    /// They have one key.
    #[default]
    Plain,
    /// They have one key, and each has an id of its own.
    Events,
    /// They refer to one entity, which is not their key. So Kafka keeps no order between them.
    Unordered,
}

/// A word of a sample.
#[derive(Clone)]
struct Word {
    /// The index of its sample, and that of its text there.
    at: (usize, usize),
    range: Range<usize>,
    text: String,
    /// The field or header whose value it begins; empty if there is none.
    name: String,
}

/// Hands out ranges of numbers, by the text around them and their width.
#[derive(Default)]
struct Ranges(SortedMap<(String, u32), u64>);

fn is_linked(samples: &[Sample]) -> bool {
    samples[1..].iter().any(|sample| !sample.is_ordered_with(&samples[0]))
}

/// True if two samples of different layouts or keys have an id in common.
fn are_related(one: &Sample, other: &Sample) -> bool {
    !one.is_ordered_with(other) && one.origin != other.origin && {
        let (all, likely) = ids(&[one.clone(), other.clone()]);
        all[..likely].iter().any(|id| id.iter().any(|word| word.at.0 != id[0].at.0))
    }
}

/// Groups samples into chains. `seeds` is the text of the data that exists before the first record. With `needs_order`, the
/// records of a story differ even if their only id is the key. With `links`, related samples are one chain.
pub(super) fn chains(
    samples: &[Sample],
    seeds: &str,
    needs_order: bool,
    links: bool,
) -> Vec<Chain> {
    let mut groups: Vec<Vec<usize>> = Vec::new();
    for (index, sample) in samples.iter().enumerate() {
        let continues = |earlier: &usize| {
            let earlier = &samples[*earlier];
            earlier.is_ordered_with(sample) || (links && are_related(earlier, sample))
        };
        let continued = groups.extract_if(.., |group| group.iter().any(continues));
        let mut group = Vec::from_iter(continued.flatten().chain([index]));
        group.sort_unstable();
        groups.push(group);
    }
    groups.sort_unstable();
    let mut ranges = Ranges::default();
    groups
        .into_iter()
        .map(|group| {
            let samples = Vec::from_iter(group.into_iter().map(|index| samples[index].clone()));

            Chain { variants: variants(&samples, seeds, needs_order, &mut ranges), samples }
        })
        .collect()
}

/// Returns the texts that samples have in Base64, such as the claims of a token. An id in them is not renamed there, so a
/// program may reject a copy that has another.
fn decoded(samples: &[Sample]) -> String {
    const MIN_LENGTH: usize = 24;
    let is_outside = |it: char| !it.is_ascii_alphanumeric() && !"+/-_".contains(it);
    let words = samples.iter().flat_map(Sample::texts).flat_map(|text| text.split(is_outside));
    let texts = words.filter(|word| word.len() >= MIN_LENGTH).filter_map(|word| {
        let standard = word.replace('-', "+").replace('_', "/");
        String::from_utf8(BASE64_STANDARD_NO_PAD.decode(standard).ok()?).ok()
    });
    texts.collect::<Vec<_>>().join("\n")
}

fn variants(
    samples: &[Sample],
    seeds: &str,
    needs_order: bool,
    ranges: &mut Ranges,
) -> Vec<Variant> {
    let is_template =
        samples.iter().flat_map(Sample::texts).any(|it| TextTemplate(it.clone()).is_varied());
    let (ids, likely) = if is_template { Default::default() } else { ids(samples) };
    let such =
        |keep: &dyn Fn(usize) -> bool| (0..likely).filter(|it| keep(*it)).collect::<Vec<_>>();
    let fixed = decoded(samples);
    // The rows of the entity are copied. Those that it refers to, such as products, are shared.
    let mut own = such(&|index| is_key(&ids[index])).into_iter().chain(0..likely.min(1));
    let copied = own.find(|index| ids[*index][0].is_in(seeds) && !ids[*index][0].is_in(&fixed));
    let seeds = &format!("{seeds}\n{fixed}");
    let is_seeded = |it: usize| it > 0 && Some(it) != copied && ids[it][0].is_in(seeds);
    let mut sets = vec![
        such(&|it| !is_seeded(it)),
        such(&|it| it == 0 || ids[it].iter().any(|it| it.name == "key")),
    ];
    sets.extend([such(&|it| !ids[it][0].is_in(seeds)), such(&|_| true), such(&|it| it == 0)]);
    sets.extend((0..likely).map(|kept| such(&|it| it != kept)));
    sets.extend((0..ids.len()).map(|it| vec![it]));
    let mut unique: Vec<Vec<usize>> = Vec::new();
    for set in sets {
        if !set.is_empty() && !unique.contains(&set) && unique.len() < MAX_VARIANTS {
            unique.push(set);
        }
    }
    let mut sets: Vec<_> = unique.iter().map(|it| (&it[..], false)).collect();
    // A short number is no id to the attribution, so it keeps its width only if the program insists.
    let has_number = |set: &&Vec<usize>| set.iter().any(|it| ids[*it][0].is_short_number());
    sets.extend(unique.iter().filter(has_number).take(2).map(|it| (&it[..], true)));
    sets.extend(sets.is_empty().then_some((&[][..], false)));
    let mut templates = SortedMap::new();
    // `offset` says which number of its range each id begins with. `amount` is a further word, with its new value.
    let mut rename = |(set, is_narrow): (&[usize], bool),
                      offset: &dyn Fn(usize) -> u64,
                      amount: Option<(&Word, String)>| {
        let mut variant = Variant {
            samples: samples.to_vec(),
            has_ids: set.iter().all(|it| *it < likely),
            ..Variant::default()
        };
        let mut edits = Vec::from_iter(amount);
        for &index in set {
            let id = &ids[index];
            let key = (index, is_narrow && id[0].is_short_number());
            let (pattern, first) =
                templates.entry(key).or_insert_with(|| ranges.pattern(&id[0].text, key.1));
            if Some(index) == copied {
                variant.copy =
                    Some((pattern.replace('#', &format!("{{pass+{first}}}")), id[0].text.clone()));
            }
            let first = *first + offset(index);
            edits.extend(
                id.iter().map(|it| (it, pattern.replace('#', &format!("{{pass+{first}}}")))),
            );
            variant.words.push(pattern.replace('#', &first.to_string()));
            let (name, text) = (id[0].label(), &id[0].text);
            // A program may treat a larger number differently without showing it.
            let word = variant.words.last().filter(|it| is_number(text) && it.len() > text.len());
            variant
                .fields
                .push(word.map_or(name.to_owned(), |it| format!("{name} ({text} becomes {it})")));
        }
        edits.sort_by_key(|(it, _)| std::cmp::Reverse(it.range.start));
        for (Word { at, range, .. }, template) in edits {
            let text = variant.samples[at.0].texts_mut().nth(at.1).expect("the word is from there");
            text.replace_range(range.clone(), &template);
        }
        variant
    };
    // Each variant is tried once beside the others, and only one is kept.
    let mut all: Vec<_> =
        sets.iter().zip(0..).map(|(set, number)| rename(*set, &|_| number, None)).collect();
    let first = sets[0];
    for (Story { kept, value, kind }, number) in
        stories(samples, &ids, first.0, likely, needs_order).into_iter().zip(sets.len() as u64..)
    {
        // Returns the samples for one entity of a pass. Each step has other event ids, from its share of their ranges.
        let mut records = |owner: u64, step: u64| {
            let share = PASSES / STORY;
            let of_step = if step < STORY { step * share } else { share / 2 };
            let offset =
                |index| number + owner * share + if kept.contains(&index) { 0 } else { of_step };
            rename(first, &offset, value.map(|word| (word, word.at_step(step))))
        };
        let mut story = records(0, 0);
        let rest = if samples.len() > 1 {
            // One entity still ends with the last sample, because a later write would hide the loss of that.
            let mut again = records(1, 1);
            again.samples.truncate(1);
            vec![records(1, 0), again]
        } else {
            story.further = records(0, STORY).samples.pop();
            (1..STORY).map(|step| records(0, step)).collect()
        };
        let new = rest[0].words.iter().filter(|word| !story.words.contains(word)).cloned();
        story.of_second = new.chain(value.map(|word| word.at_step(1))).collect();
        story.of_first =
            story.words.iter().filter(|word| !rest[0].words.contains(word)).cloned().collect();
        for next in rest {
            story.samples.extend(next.samples);
            story.words.extend(next.words);
        }
        all.push(Variant { entity: Some(ids[kept[0]][0].label().to_owned()), kind, ..story });
    }
    all
}

/// One way to give an entity several records.
struct Story<'w> {
    /// The indices of the ids that stay the same. The first names the entity.
    kept: Vec<usize>,
    /// A further word that tells the records apart.
    value: Option<&'w Word>,
    kind: StoryKind,
}

/// Returns the stories that are worth a probe. `varied` has the indices of the ids that change in each pass.
fn stories<'w>(
    samples: &[Sample],
    ids: &'w [Vec<Word>],
    varied: &[usize],
    likely: usize,
    needs_order: bool,
) -> Vec<Story<'w>> {
    let is_request = samples[0].topic.as_deref() == Some("");
    let is_own_id = |index: &usize| ids[*index][0].rank() == 0;
    let varied = || varied.iter().copied().filter(|_| !is_linked(samples));
    // A request without an id in its path is about all that it refers to.
    let referred = varied().filter(|index| is_request && *index < likely).min_by_key(is_own_id);
    let key = varied().find(|index| is_key(&ids[*index])).or(referred);
    let (values, mut all) = (|| ids[likely..].iter().map(|id| &id[0]), Vec::new());
    if let Some(key) = key {
        // Beside a key that is called `id`, other ids are attributes, such as the customer of an order.
        let others = varied().filter(|index| *index != key);
        let (attributes, events): (Vec<_>, Vec<_>) =
            others.partition(|index| (is_request || is_own_id(&key)) && !is_own_id(index));
        let kept = [vec![key], attributes].concat();
        // Without an event id, only a value can show their order.
        let value = values()
            .find(|word| word.text.parse::<u32>().is_ok())
            .filter(|_| events.is_empty() && needs_order && samples.len() == 1);
        if samples.len() == 1 && events.iter().any(is_own_id) {
            let values = values()
                .filter(|word| {
                    word.at.1 == 0 && !word.name.is_empty() && varied().all(|index| index < likely)
                })
                .take(MAX_STORIES);
            all.extend([None].into_iter().chain(values.map(Some)).map(|value| Story {
                kept: kept.clone(),
                value,
                kind: StoryKind::Events,
            }));
        } else {
            all.push(Story { kept, value, kind: StoryKind::Plain });
        }
    }
    let others = varied().filter(|index| Some(*index) != key && !is_own_id(index));
    let others = others
        .filter(|_| samples.len() == 1 && !is_request && varied().count() > 1)
        .take(MAX_STORIES);
    all.extend(others.map(|index| Story {
        kept: vec![index],
        value: None,
        kind: StoryKind::Unordered,
    }));
    // Records with one key that is their own id are mere duplicates, so any other entity is better.
    all.sort_by_key(|story| story.kind == StoryKind::Plain && is_own_id(&story.kept[0]));
    all
}

/// True if an id is the key of a record, or in the path of a request.
fn is_key(id: &[Word]) -> bool {
    id.iter().any(|word| word.at.1 == 1 && ["key", ""].contains(&&*word.name))
}

/// Returns the occurrences of each word that might be varied, and how many of them, from the first, look like ids.
fn ids(samples: &[Sample]) -> (Vec<Vec<Word>>, usize) {
    let mut all = Vec::new();
    for (index, sample) in samples.iter().enumerate() {
        // The path of a request has an id only if it looks like one.
        let key = sample.key.iter().map(|it| if it.starts_with('/') { "" } else { "key" });
        let names = [""].into_iter().chain(key).chain(sample.headers.iter().map(|it| &*it.0));
        for (part, (text, name)) in sample.texts().zip(names).enumerate() {
            if !text.contains("{i%") {
                let schema = embedded_schema(text);
                let own = words(text, name, (index, part)).into_iter();
                all.extend(own.filter(|word| !schema.contains(&word.range.start)));
            }
        }
    }
    all.sort_by_cached_key(|it| {
        (it.rank(), it.rank() > 4 && !(is_number(&it.text) && it.text.len() > 3))
    });
    let mut ids: Vec<Vec<Word>> = Vec::new();
    for word in all {
        // A short number may equal an id by chance.
        let is_same = |first: &Word| {
            first.text == word.text
                && (!word.is_short_number()
                    || first.name == word.name
                    || (word.rank() <= 4 && (word.text.len() > 2 || word.at.1 > 0)))
        };
        match ids.iter().position(|it| is_same(&it[0])) {
            Some(known) => ids[known].push(word),
            None if ids.len() < MAX_IDS && word.rank() < 8 => ids.push(vec![word]),
            None => {}
        }
    }
    let likely = ids.iter().filter(|it| it[0].rank() <= 4).count();
    (ids, likely)
}

/// Returns where a JSON text describes its own type, in an object named `schema`. The names in that are no ids.
fn embedded_schema(text: &str) -> Range<usize> {
    let range = || {
        let rest = text.split_once("\"schema\"")?.1.trim_start().strip_prefix(':')?;
        let mut values = serde_json::Deserializer::from_str(rest).into_iter::<serde_json::Value>();
        values.next()?.ok().filter(serde_json::Value::is_object)?;
        let start = text.len() - rest.len();
        Some(start..start + values.byte_offset())
    };
    range().unwrap_or_default()
}

/// Returns the words of a text, without the names of its fields. `name` is that of the whole text.
fn words(text: &str, name: &str, at: (usize, usize)) -> Vec<Word> {
    let is_inside = |it: char| it.is_alphanumeric() || "-_.@+".contains(it);
    let (mut all, mut name, mut end) = (Vec::new(), name, 0);
    while let Some(gap) = text[end..].find(is_inside) {
        let start = end + gap;
        end = text[start..].find(|it| !is_inside(it)).map_or(text.len(), |it| start + it);
        let (word, rest) =
            (text[start..end].trim_end_matches('.'), text[end..].trim_start_matches('\\'));
        if rest.strip_prefix('"').is_some_and(|it| it.trim_start().starts_with(':'))
            || rest.starts_with('=')
        {
            // Avro's JSON wraps the value of a union in the name of its type.
            name = if ["string", "int", "long"].contains(&word) { name } else { word };
        } else if rest.starts_with("://") {
            // The scheme of a URL is a constant.
            name = "";
        } else if !text[..start].ends_with('\\') && !word.is_empty() {
            let range = start..start + word.len();
            all.push(Word { at, range, text: word.into(), name: std::mem::take(&mut name).into() });
        }
    }
    all
}

impl Word {
    /// Returns its name for people.
    fn label(&self) -> &str {
        if self.name.is_empty() { &self.text } else { &self.name }
    }

    /// Returns another value of its type for each record of a story, and itself for the first.
    fn at_step(&self, step: u64) -> String {
        match self.text.parse::<u32>() {
            _ if step == 0 => self.text.clone(),
            Ok(number) => (u64::from(number) + step).to_string(),
            Err(_) => format!("{}{step}", self.text),
        }
    }

    fn is_short_number(&self) -> bool {
        self.text.len() < 8 && is_number(&self.text)
    }

    fn is_in(&self, text: &str) -> bool {
        text.match_indices(&self.text).any(|(at, it)| {
            !text[..at].ends_with(char::is_alphanumeric)
                && !text[at + it.len()..].starts_with(char::is_alphanumeric)
        })
    }

    /// Says how likely it identifies its record. Up to 4 it looks like an id, and from 8 on it is never varied for its own sake.
    fn rank(&self) -> u8 {
        let (text, name) = (&self.text, self.name.to_lowercase());
        let is_in_name = |parts: &[&str]| parts.iter().any(|it| name.contains(it));
        let ends = |all: &[&str]| {
            all.iter().filter_map(|it| name.strip_suffix(it)).any(|head| {
                !head.ends_with(char::is_alphabetic)
                    || self
                        .name
                        .get(head.len()..)
                        .is_some_and(|it| it.starts_with(char::is_uppercase))
            })
        };
        let is_date = matches!(text.as_bytes(), [b'1' | b'2', _, _, _, b'-', _, _, b'-', ..]);
        let is_plain = !text.contains(['.', '+']) && text.is_ascii();
        let has_shape = is_plain
            && text.len() >= 6
            && text.contains(char::is_alphabetic)
            && text.matches(char::is_numeric).count() >= 3;
        match () {
            () if is_date
                || text.len() > 64
                || text.starts_with('-')
                || ["true", "false", "null", "0"].contains(&&**text) =>
            {
                8
            }
            () if is_in_name(&["type", "version", "schema", "authorization", "reply"]) => 8,
            () if is_plain && ends(&ID_NAMES) && self.at.1 == 0 => {
                u8::from(!(ID_NAMES.contains(&&*name) || is_in_name(&["event", "message"])))
            }
            () if is_plain && ends(&ID_NAMES) => 2,
            () if has_shape
                || (is_plain
                    && name.len() > 5
                    && name.ends_with("id")
                    && !name.ends_with("paid")) =>
            {
                3
            }
            () if text.contains('@') || (is_plain && ends(&UNIQUE_NAMES)) => 4,
            () if name.is_empty() => {
                if self.at.1 == 0 && is_plain {
                    7
                } else {
                    8
                }
            }
            () if text.parse::<f64>().is_ok() => 6,
            () => 5,
        }
    }
}

fn is_number(text: &str) -> bool {
    text.bytes().all(|it| it.is_ascii_digit())
}

impl Ranges {
    /// Returns the word with `#` for a number, and the first of a range of such numbers. Digits fit every format of ids:
    /// decimal, hexadecimal, Base32 and UUIDs. The word grows only if it has no room for enough different ones.
    fn pattern(&mut self, word: &str, is_narrow: bool) -> (String, u64) {
        let (own, domain) = word.split_at(word.find('@').unwrap_or(word.len()));
        let longest = own.split(['-', '_']).max_by_key(|it| it.len()).unwrap_or(own);
        let is_hex = |it: &str| it.bytes().all(|it| it.is_ascii_hexdigit());
        let (pattern, mut width) = if is_number(word) && word.len() < 8 {
            // Nine digits fit a 32-bit integer.
            if is_narrow { ("#".to_owned(), word.len().max(4)) } else { ("710#".to_owned(), 6) }
        } else if longest.len() >= 8
            && own.is_ascii()
            && longest.contains(char::is_numeric)
            && (is_hex(longest) || longest.len() >= 16)
        {
            let end = own.rfind(longest).unwrap_or(0) + longest.len();
            // Programs abbreviate a UUID by its beginning.
            let (head, from) =
                if own.len() >= 32 && end >= 16 && is_hex(&own[..8]) { ("#", 6) } else { ("", 0) };
            (format!("{head}{}#{}", &own[from..end - 6], &word[end..]), 6)
        } else {
            let end = own.rfind(|it: char| it.is_ascii_digit()).map_or(own.len(), |it| it + 1);
            let digits = own[..end].bytes().rev().take_while(u8::is_ascii_digit).count().min(6);
            // A short hexadecimal word could be a part of any hash.
            let least = if is_hex(own) { 8_usize.saturating_sub(own.len() - digits) } else { 0 };
            (format!("{}#{}{domain}", &own[..end - digits], &own[end..]), digits.max(least).max(4))
        };
        loop {
            let unit = 10_u64.pow(width as u32 - 1);
            let next = self.0.entry((pattern.clone(), width as u32)).or_insert(2 * unit);
            *next += PASSES;
            if *next <= 10 * unit {
                return (pattern, *next - PASSES);
            }
            width += 1;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn first(samples: &[(&str, &str)], seeds: &str) -> Vec<String> {
        let sample = |(key, value): &(&str, &str)| Sample {
            key: Some((*key).into()),
            ..Sample::of_value(value)
        };
        let all = chains(&samples.iter().map(sample).collect::<Vec<_>>(), seeds, false, false);
        all.iter()
            .flat_map(|it| &it.variants[0].samples)
            .map(|it| format!("{} {}", it.key.as_ref().unwrap(), it.value))
            .collect()
    }

    #[test]
    fn an_id_keeps_its_format_and_grows_only_if_it_must() {
        for (word, expected) in [
            ("0b9f3c1e-7a55-4c1d-9d59-2f6f8a1b7c10", "2000001e-7a55-4c1d-9d59-2f6f8a200000"),
            ("01ARZ3NDEKTSV4RRFFQ69G5FAV", "01ARZ3NDEKTSV4RRFFQ6200000"),
            ("ORD-2024-00017", "ORD-2024-20000"),
            ("1234567890", "1234200000"),
            ("ada@example.com", "ada20000@example.com"),
            ("o-1", "o-2000"),
            ("zoë", "zoë2000"),
            ("7", "710200000"),
        ] {
            let (pattern, first) = Ranges::default().pattern(word, false);
            assert_eq!(pattern.replace('#', &first.to_string()), expected);
        }
    }

    #[test]
    fn equal_ids_stay_equal_where_kafka_keeps_their_order() {
        let samples = [
            ("o-1", r#"{"orderId": "o-1"}"#),
            ("o-2", r#"{"orderId": "o-2"}"#),
            ("o-1", "cancel o-1."),
        ];
        assert_eq!(
            first(&samples, ""),
            [
                r#"o-{pass+2000} {"orderId": "o-{pass+2000}"}"#,
                "o-{pass+2000} cancel o-{pass+2000}.",
                r#"o-{pass+4000} {"orderId": "o-{pass+4000}"}"#,
            ]
        );
    }

    #[test]
    fn a_sample_links_all_earlier_ones_that_it_refers_to() {
        let samples = [
            ("users", "id=USR-101"),
            ("news", "id=ART-404"),
            ("products", "id=SKU-202"),
            ("orders", "user=USR-101 product=SKU-202"),
        ];
        let samples = samples.map(|(topic, value)| Sample {
            origin: topic.into(),
            topic: Some(topic.into()),
            value: value.into(),
            ..Sample::default()
        });
        assert_eq!(chains(&samples, "", false, false).len(), 4);
        let linked = chains(&samples, "", false, true);
        assert_eq!(
            Vec::from_iter(linked.iter().map(Chain::origins)),
            ["users and products and orders", "news"]
        );
        let story =
            Vec::from_iter(linked[0].variants[0].samples.iter().map(|sample| &sample.value));
        assert_eq!(
            story,
            [
                "id=USR-{pass+2000}",
                "id=SKU-{pass+2000}",
                "user=USR-{pass+2000} product=SKU-{pass+2000}"
            ]
        );
    }

    #[test]
    fn a_story_keeps_its_key_and_tells_its_records_apart() {
        let story = |value: &str, needs_order| {
            let sample = Sample { key: Some("ACC-10482".into()), ..Sample::of_value(value) };
            let variants = chains(&[sample], "", needs_order, false).remove(0).variants;
            let story = variants.into_iter().find(|variant| variant.entity.is_some());
            Vec::from_iter(
                story.into_iter().flat_map(|story| story.samples).map(|sample| sample.value),
            )
        };
        let payments = [20_005, 20_671, 21_337]
            .map(|first| format!("id=PAY-{{pass+{first}}} account=ACC-{{pass+20005}} amount=25"));
        assert_eq!(story("id=PAY-77120 account=ACC-10482 amount=25", false), payments);
        let prices = [25, 26, 27].map(|price| format!("id=ACC-{{pass+20003}} price={price}"));
        assert_eq!(story("id=ACC-10482 price=25", true), prices);
        assert_eq!(story("id=ACC-10482 price=25", false), [&*prices[0]; 3]);
    }

    #[test]
    fn an_id_in_an_encoded_token_and_the_scheme_of_a_url_are_kept() {
        let token =
            base64::prelude::BASE64_STANDARD.encode(r#"{"identity": {"org_id": "5894300"}}"#);
        let sample =
            format!(r#"{{"id":"o-1","org_id":"5894300","token":"{token}","ref":"https://shop"}}"#);
        let expected = sample.replace("o-1", "o-{pass+2000}");
        assert_eq!(first(&[("o-1", &sample)], ""), [format!("o-{{pass+2000}} {expected}")]);
    }

    #[test]
    fn the_name_of_an_embedded_schema_is_no_id() {
        let sample = r#"{"schema": {"type": "struct", "name": "order"}, "payload": {"id": "o-1"}}"#;
        let expected = sample.replace("o-1", "o-{pass+2000}");
        assert_eq!(first(&[("o-1", sample)], ""), [format!("o-{{pass+2000}} {expected}")]);
    }

    #[test]
    fn quantities_times_and_seeded_ids_are_kept() {
        let sample = r#"{"id":1,"paid":1,"user_id":"u-9","at":"2026-01-02T10:30:00Z"}"#;
        let expected = sample.replace(r#""id":1"#, r#""id":710{pass+200000}"#);
        assert_eq!(
            first(&[("1", sample)], "values ('u-9')"),
            [format!("710{{pass+200000}} {expected}")]
        );
    }
}
