//! The fields in which an unusual record differs from a usual one of its sample, and how an output may follow them.

use std::collections::BTreeSet;

use crate::judge::{
    alternatives::{NULLS, is_copy},
    items::payload,
    ledger::{Input, last_name},
    template::{Fields, is_null},
};

/// Returns how programs write an absent value: as the null of their language or, like Go and Protobuf, as the zero of its type.
fn absent<'a>() -> Vec<&'a str> {
    [&NULLS[..], &["0", "0.0", "false"]].concat()
}

fn is_ordinary(number: &str) -> bool {
    number.parse::<i32>().is_ok_and(|number| (1..i32::MAX).contains(&number))
}

/// One field of both records. A value is `None` if it is absent or null.
struct Pair {
    /// See [`last_name`].
    name: String,
    usual: Option<String>,
    unusual: Option<String>,
}

pub(super) struct Variations {
    /// These include the ids.
    varied: Vec<Pair>,
    equal: Vec<Pair>,
    /// An unusual record gets a new key. Where a sample's key equals its id, a contract cannot say which of them an output has.
    key: Option<Pair>,
}

impl Variations {
    pub fn between(usual: &Input, unusual: &Input) -> Self {
        let keys =
            [usual, unusual].map(|input| input.key().next().map(|key| key.value.to_string()));
        let [usual, unusual] = [usual, unusual].map(|input| {
            let leaves = payload(&input.content).filter(|leaf| !is_null(&leaf.value));
            Fields::from_iter(leaves.map(|leaf| (leaf.name.to_string(), leaf.value.to_string())))
        });
        let paths = BTreeSet::from_iter(usual.keys().chain(unusual.keys()));
        let pairs = paths.into_iter().map(|path| Pair {
            name: last_name(path),
            usual: usual.get(path).cloned(),
            unusual: unusual.get(path).cloned(),
        });
        let (equal, varied): (Vec<_>, Vec<_>) = pairs.partition(|pair| pair.usual == pair.unusual);
        let [usual_key, own_key] = keys;
        let id = varied.iter().find(|pair| pair.usual.is_some() && pair.usual == usual_key);
        let key =
            id.map(|id| Pair { name: String::new(), usual: id.unusual.clone(), unusual: own_key });
        Variations { varied, equal, key }
    }

    /// True if a field of an output has an unusual value where the usual output has the usual one.
    pub fn explain(&self, name: &str, expected: Option<&String>, actual: Option<&String>) -> bool {
        let (name, actual) = (last_name(name), actual.map_or("", String::as_str));
        let is_named = |pair: &Pair| pair.name == name && pair.usual.as_ref() == expected;
        // It is the copy of another field, which happens to be equal in the sample.
        let is_of_other = self.equal.iter().any(is_named) && !self.varied.iter().any(is_named);
        !is_of_other
            && self.varied.iter().chain(&self.key).any(|pair| pair.gives(&name, expected, actual))
    }

    /// True if a number other than 0 is absent, or is no ordinary number. An id may differ by being another.
    pub fn lack_number(&self) -> bool {
        let changed =
            self.varied.iter().filter(|it| it.unusual.as_ref().is_none_or(|new| !is_ordinary(new)));
        let mut numbers = changed.filter_map(|pair| pair.usual.as_ref()?.parse().ok());
        numbers.any(|number: f64| number != 0.0)
    }

    /// True if a field of an output still has a value that the record no longer has, as when it is left from the record before.
    pub fn is_stale(&self, name: &str, actual: &String) -> bool {
        let name = last_name(name);
        let has = |pair: &&Pair| pair.usual.as_ref().is_some_and(|usual| is_copy(actual, usual));
        let others = Vec::from_iter(self.equal.iter().filter(has));
        // A program may have such a constant of its own.
        let is_common = actual.len() < 2 || actual.parse::<bool>().is_ok();
        let is_copy_of = |pair: &Pair| match pair.name == name {
            true => others.iter().all(|other| other.name != name),
            false => others.is_empty() && !is_common,
        };
        let mut candidates = self.varied.iter().filter(has);
        candidates.any(|pair| is_copy_of(pair) && !pair.gives(&name, Some(actual), actual))
    }
}

impl Pair {
    /// True if the expected value of an output's field turns into the actual one when this field changes.
    fn gives(&self, name: &str, expected: Option<&String>, actual: &str) -> bool {
        let spellings = self.unusual.as_deref().map_or_else(absent, |value| vec![value]);
        // Many JSON parsers read every number as a double (RFC 8259, section 6).
        let is_same = |value: &str| {
            is_copy(actual, value)
                || value.parse::<f64>().is_ok_and(|number| actual.parse() == Ok(number))
        };
        spellings.into_iter().any(|unusual| match (&self.usual, expected) {
            (None, None) => name == self.name && is_same(unusual),
            (Some(usual), Some(expected)) if is_copy(expected, usual) => is_same(unusual),
            (Some(usual), Some(expected)) => {
                let mut places = expected.match_indices(usual).map(|(at, _)| at);
                places.any(|at| {
                    actual == [&expected[..at], unusual, &expected[at + usual.len()..]].concat()
                }) || (expected.contains(usual) && actual == expected.replace(usual, unusual))
            }
            _ => false,
        })
    }
}
