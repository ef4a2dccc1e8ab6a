//! Decides whether a document matches a query. Each function returns `None` unless the answer is certain.

use std::{cell::Cell, cmp::Ordering};

use base64::{Engine as _, prelude::BASE64_STANDARD};
use serde_json::Value;

use super::json::{list, members, text};

/// Dynamic mapping indexes no longer keyword, and the standard analyser splits a longer word.
const MAX_TERM_BYTES: usize = 255;

/// A document in its index.
pub(super) struct Candidate<'c> {
    /// That of the index.
    pub definition: &'c Value,
    pub id: &'c str,
    pub source: &'c Value,
    /// Set once a query may score it differently from another match.
    pub is_ranked: Cell<bool>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Keyword,
    Text,
    Number,
    Date,
}

/// A value as it is indexed.
#[derive(PartialEq, PartialOrd)]
pub(super) enum Term {
    Word(String),
    Number(f64),
}

/// True if an object has no other members than these and those that never change a result.
fn has_only(object: &Value, names: &str) -> bool {
    members(object).all(|(name, _)| names.split(' ').chain(["boost", "_name"]).any(|it| it == name))
}

fn only_member(object: &Value) -> Option<(&str, &Value)> {
    let mut all = members(object).filter(|(name, _)| !matches!(&***name, "boost" | "_name"));
    all.next().filter(|_| all.next().is_none()).map(|(name, value)| (&**name, value))
}

impl Kind {
    fn term(self, value: &Value) -> Option<Term> {
        let text = text(value);
        // Larger integers have no exact float.
        let number = || text.parse().ok().filter(|it: &f64| it.abs() < 9e15);
        match self {
            _ if value.is_object() || value.is_array() || text.len() > MAX_TERM_BYTES => None,
            Kind::Date if value.is_string() => {
                let time = text.parse::<jiff::Timestamp>().or_else(|_| format!("{text}Z").parse());
                Some(Term::Number(time.ok()?.as_millisecond() as f64))
            }
            Kind::Number | Kind::Date => number().map(Term::Number),
            Kind::Keyword | Kind::Text => Some(Term::Word(text)),
        }
    }

    /// Applies the standard analyser, if a text has no character whose meaning depends on its neighbours.
    fn analyse(self, value: &Value) -> Option<Vec<Term>> {
        match self.term(value)? {
            Term::Word(text) if self == Kind::Text => {
                let words = text.split([' ', '-', '/', '@']).filter(|it| !it.is_empty());
                let is_plain =
                    |it: &str| it.bytes().all(|it| it.is_ascii_alphanumeric() || it == b'_');
                words.map(|it| is_plain(it).then(|| Term::Word(it.to_lowercase()))).collect()
            }
            term => Some(vec![term]),
        }
    }
}

/// True for the date formats that [`Kind::term`] reads.
fn is_usual_format(format: &str) -> bool {
    matches!(
        format.trim_start_matches("strict_"),
        "" | "date_optional_time" | "date_time" | "epoch_millis"
    )
}

/// Returns the values at a path. A name in a document may itself have dots.
fn values_at<'v>(value: &'v Value, path: &str) -> Vec<&'v Value> {
    let all = list(value).iter().flat_map(members).flat_map(|(name, inner)| {
        match path.strip_prefix(&**name) {
            Some("") => list(inner).iter().filter(|it| !it.is_null()).collect(),
            Some(rest) if rest.starts_with('.') => values_at(inner, &rest[1..]),
            _ => Vec::new(),
        }
    });
    all.collect()
}

impl Candidate<'_> {
    pub fn matches(&self, query: &Value) -> Option<bool> {
        let (kind, body) = only_member(query)?;
        match kind {
            "match_all" => Some(true),
            "match_none" => Some(false),
            "ids" => Some(list(&body["values"]).iter().any(|it| text(it) == self.id)),
            "constant_score" => self.matches(&body["filter"]),
            "exists" => Some(!self.field(body["field"].as_str()?)?.1.is_empty()),
            "bool" => self.matches_all(body),
            "wrapper" => {
                let inner = serde_json::from_slice::<Value>(
                    &BASE64_STANDARD.decode(body["query"].as_str()?).ok()?,
                )
                .ok();
                // Nested ones would evade the parser's limit on depth.
                self.matches(&inner.filter(|it| !it.to_string().contains("\"wrapper\":"))?)
            }
            // Spring Data derives it from the name of a method.
            "query_string" if has_only(body, "query fields default_operator") => {
                let ([field], word) = (list(&body["fields"]), body["query"].as_str()?) else {
                    return None;
                };
                let is_literal = word
                    .replace("\\-", "")
                    .chars()
                    .all(|it| it.is_alphanumeric() || "_@.".contains(it));
                let word = is_literal.then(|| word.replace('\\', ""))?.into();
                self.has_words(field.as_str()?, &word, &text(&body["default_operator"]))
            }
            _ => {
                let (field, options) = only_member(body)?;
                self.matches_field(kind, field, options)
            }
        }
    }

    fn matches_all(&self, clauses: &Value) -> Option<bool> {
        let results = |name: &str| -> Option<Vec<bool>> {
            list(&clauses[name]).iter().map(|it| self.matches(it)).collect()
        };
        let (required, optional) =
            ([results("must")?, results("filter")?].concat(), results("should")?);
        let least = match clauses.get("minimum_should_match") {
            Some(least) => text(least).parse().ok()?,
            None => 0,
        };
        let least = usize::from(required.is_empty() && !optional.is_empty()).max(least);
        self.is_ranked.set(self.is_ranked.get() || !optional.is_empty());
        Some(
            !required.contains(&false)
                && !results("must_not")?.contains(&true)
                && optional.iter().filter(|it| **it).count() >= least,
        )
    }

    fn matches_field(&self, query: &str, field: &str, options: &Value) -> Option<bool> {
        let (kind, terms) = self.field(field)?;
        let given = |name| options.get::<&str>(name).unwrap_or(options);
        match query {
            "term" | "terms" if has_only(options, "value") => list(given("value"))
                .iter()
                .try_fold(false, |found, it| Some(found || terms.contains(&kind.term(it)?))),
            "match" if has_only(options, "query operator") => {
                self.has_words(field, given("query"), &text(&options["operator"]))
            }
            "match_phrase"
                if has_only(options, "query") && values_at(self.source, field).len() < 2 =>
            {
                let words = kind.analyse(given("query"))?;
                Some(!words.is_empty() && terms.windows(words.len()).any(|it| it == words))
            }
            "range" if has_only(options, "gt gte lt lte") => {
                let mut within = terms;
                let tests = [Ordering::is_gt, Ordering::is_ge, Ordering::is_lt, Ordering::is_le];
                for (name, test) in ["gt", "gte", "lt", "lte"].into_iter().zip(tests) {
                    if !options[name].is_null() {
                        let bound = kind.term(&options[name])?;
                        within.retain(|it| it.partial_cmp(&bound).is_some_and(test));
                    }
                }
                Some(!within.is_empty())
            }
            _ => None,
        }
    }

    fn has_words(&self, field: &str, words: &Value, operator: &str) -> Option<bool> {
        let (kind, terms) = self.field(field)?;
        let words = kind.analyse(words)?;
        let least = if operator.eq_ignore_ascii_case("and") { words.len().max(1) } else { 1 };
        Some(words.iter().filter(|it| terms.contains(it)).count() >= least)
    }

    /// Returns the one value by which a field sorts it.
    pub fn sort_key(&self, field: &str) -> Option<Term> {
        let (kind, mut terms) = self.field(field)?;
        terms.pop().filter(|_| kind != Kind::Text && terms.is_empty())
    }

    /// Returns how a field is indexed, by its mapping or else by the rules of dynamic mapping, and its terms.
    fn field(&self, path: &str) -> Option<(Kind, Vec<Term>)> {
        if path.starts_with('_') || path.contains(['*', '^']) {
            return (path == "_id").then(|| (Kind::Keyword, vec![Term::Word(self.id.to_owned())]));
        }
        let root = &self.definition["mappings"];
        let mut is_dynamic = true;
        let (mut mapping, mut stored) = (root, path);
        for name in path.split('.') {
            is_dynamic &= has_only(mapping, "properties _meta");
            if mapping["type"] == "nested"
                || members(&mapping["properties"])
                    .any(|(name, it)| name.contains('.') || !it["copy_to"].is_null())
            {
                return None;
            }
            mapping = match mapping["fields"].get(name) {
                Some(multi_field) => {
                    stored = path.rsplit_once('.')?.0;
                    multi_field
                }
                None => &mapping["properties"][name],
            };
        }
        if mapping.is_null() && values_at(self.source, path).is_empty() {
            stored = path.strip_suffix(".keyword").unwrap_or(path);
        }
        let values = values_at(self.source, stored);
        let is_date = |it: &str| {
            matches!(it.as_bytes(), [b'0'..=b'9', _, _, _, b'-' | b'/', _, _, b'-' | b'/', ..])
        };
        let kind = match (mapping["type"].as_str(), values.first()) {
            _ if !has_only(mapping, "type fields store ignore_above format") => return None,
            _ if !text(&mapping["format"]).split("||").all(is_usual_format) => return None,
            _ if mapping["ignore_above"].as_u64().is_some_and(|it| it < MAX_TERM_BYTES as u64) => {
                return None;
            }
            (Some("keyword" | "boolean"), _) => Kind::Keyword,
            (Some("text"), _) => Kind::Text,
            (Some("long" | "integer" | "short" | "byte" | "double" | "float"), _) => Kind::Number,
            (Some("date"), _) => Kind::Date,
            (given, _) if given.is_some() || !is_dynamic => return None,
            (_, Some(Value::String(it))) if !is_date(it) && stored == path => Kind::Text,
            (_, Some(Value::String(it))) if !is_date(it) => Kind::Keyword,
            (_, Some(_)) if stored != path => return Some((Kind::Keyword, Vec::new())),
            (_, Some(Value::String(_))) => Kind::Date,
            (_, Some(Value::Number(_))) => Kind::Number,
            _ => Kind::Keyword,
        };
        if kind == Kind::Text {
            self.is_ranked.set(true);
            if members(&self.definition["settings"]["index"]).any(|it| it.0.starts_with("analysis"))
            {
                return None;
            }
        }
        let terms: Option<Vec<_>> = values.into_iter().map(|it| kind.analyse(it)).collect();
        Some((kind, terms?.into_iter().flatten().collect()))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_query_follows_the_mapping_or_has_no_answer() {
        let properties = json!({ "sku": { "type": "keyword" }, "note": { "type": "text", "analyzer": "english" } });
        let candidate = Candidate {
            definition: &json!({ "mappings": { "properties": properties } }),
            id: "7",
            source: &json!({ "sku": "A-1", "order": "Order-7", "note": "runs", "at": "2026-01-02T03:04:05Z", "items": [{ "n": 2 }] }),
            is_ranked: Cell::default(),
        };
        for (query, expected) in [
            (json!({ "term": { "sku": { "value": "A-1" } } }), Some(true)),
            (json!({ "term": { "order": "Order-7" } }), Some(false)),
            (json!({ "terms": { "order.keyword": ["Order-7"] } }), Some(true)),
            (json!({ "match": { "order": "order-8" } }), Some(true)),
            (json!({ "match_phrase": { "order": "order-8" } }), Some(false)),
            (json!({ "query_string": { "query": "A\\-1", "fields": ["sku"] } }), Some(true)),
            (
                json!({ "bool": { "must_not": { "range": { "items.n": { "gt": 2 } } } } }),
                Some(true),
            ),
            (json!({ "range": { "at": { "lt": "2026-01-02T04:00:00+02:00" } } }), Some(false)),
            (json!({ "range": { "at": { "lt": "now-1d" } } }), None),
            (json!({ "match": { "note": "run" } }), None),
            (json!({ "wrapper": { "query": "eyJtYXRjaF9hbGwiOnt9fQ==" } }), Some(true)),
            (json!({ "fuzzy": { "sku": "A-2" } }), None),
        ] {
            assert_eq!(candidate.matches(&query), expected, "{query}");
        }
    }
}
