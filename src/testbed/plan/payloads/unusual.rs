//! Varies a value in ways that its parser accepts, and that programs and databases often do not.

use serde_json::Value;

/// The most fields of one value that are varied.
const MAX_FIELDS: usize = 12;
/// More than a `TEXT` column of MySQL or a term of Lucene holds.
const LONG_TEXT: usize = 70_000;
const UNKNOWN_FIELD: &str = "added_by_retrial";

/// Returns the most bytes that all variations of a record of this size have together.
pub fn most_unusual_bytes(record: u64) -> u64 {
    // One variation adds a field. Each field has two extremes, of which one may be long, is null, and is missing.
    let (variations, padding) = (1 + 4 * MAX_FIELDS, MAX_FIELDS * LONG_TEXT);
    record.saturating_mul(variations as u64).saturating_add(padding as u64)
}

/// Returns the variations of a value, each with a phrase such as `lacks /amount`. The mildest come first.
///
/// `next` is another record from the same template. The fields in which the two differ are ids, and stay as they are, because
/// outputs are attributed by them.
pub(super) fn variations(text: &str, next: &str) -> Vec<(String, String)> {
    let Ok(value @ Value::Object(_)) = serde_json::from_str(text) else {
        let all = extreme_texts(&format!("{text} "));
        return Vec::from(all.map(|(text, how)| (text, format!("has {how} in its value"))));
    };
    let (constants, payload) = constants(&value, next);
    let with = |field: &str, new| with(&value, field, new);
    let unknown = format!("{payload}/{UNKNOWN_FIELD}");
    let mut all =
        vec![(with(&unknown, Some(true.into())), format!("has the unknown field {unknown}"))];
    for field in &constants {
        let extremes = match value.pointer(field) {
            Some(Value::String(text)) => {
                Vec::from(extreme_texts(text).map(|(text, how)| (text.into(), how)))
            }
            Some(Value::Number(number)) if number.is_f64() => {
                vec![(f64::MAX.into(), "the largest double")]
            }
            Some(Value::Number(_)) => vec![
                (i32::MAX.into(), "the largest 32-bit integer"),
                (i64::MAX.into(), "the largest 64-bit integer"),
            ],
            _ => Vec::new(),
        };
        let extremes = extremes.into_iter().chain([(Value::Null, "null")]);
        all.extend(
            extremes.map(|(new, how)| (with(field, Some(new)), format!("has {how} in {field}"))),
        );
        all.push((with(field, None), format!("lacks {field}")));
    }
    all.into_iter().filter_map(|(text, how)| Some((text?, how))).collect()
}

/// Returns the pointers of the fields to vary, and that of the object with the ids.
fn constants(value: &Value, next: &str) -> (Vec<String>, String) {
    let next: Value = serde_json::from_str(next).unwrap_or_default();
    let mut fields = Vec::new();
    collect_fields(value, String::new(), &mut fields);
    let (mut constants, ids): (Vec<_>, Vec<_>) =
        fields.into_iter().partition(|field| value.pointer(field) == next.pointer(field));
    // In an envelope, the fields beside an id are the payload.
    let payload = ids.first().map_or("", |id| split(id).0);
    constants.sort_by_key(|field| split(field).0 != payload);
    constants.truncate(MAX_FIELDS);
    (constants, payload.to_owned())
}

/// Returns the text of a value in which one field is replaced or removed.
fn with(value: &Value, field: &str, new: Option<Value>) -> Option<String> {
    let (mut changed, (parent, name)) = (value.clone(), split(field));
    let object = changed.pointer_mut(parent).and_then(Value::as_object_mut);
    let (object, name) = (object?, name.replace("~1", "/").replace("~0", "~"));
    match new {
        Some(new) => drop(object.insert(name, new)),
        None => object.retain(|own, _| *own != name),
    }
    Some(changed.to_string())
}

fn extreme_texts(text: &str) -> [(String, &'static str); 2] {
    [
        (format!("{text}\0"), "U+0000"),
        (format!("{text}{}", "x".repeat(LONG_TEXT)), "70,000 further characters"),
    ]
}

/// Adds the JSON pointers (RFC 6901) of the scalar members of all objects.
fn collect_fields(value: &Value, pointer: String, fields: &mut Vec<String>) {
    match value {
        Value::Object(members) => {
            for (name, member) in members {
                let name = name.replace('~', "~0").replace('/', "~1");
                collect_fields(member, format!("{pointer}/{name}"), fields);
            }
        }
        Value::Array(elements) => {
            for (index, element) in elements.iter().enumerate().filter(|(_, own)| own.is_object()) {
                collect_fields(element, format!("{pointer}/{index}"), fields);
            }
        }
        _ => fields.push(pointer),
    }
}

/// Returns the pointer of a field's object, and its name there.
fn split(pointer: &str) -> (&str, &str) {
    pointer.rsplit_once('/').unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_variation_parses_keeps_the_id_and_differs_from_all_others() {
        let record =
            |id| format!(r#"{{"kind":"order","order":{{"id":"{id}","a/b":2,"tags":["x"]}}}}"#);
        let all = variations(&record("o-1"), &record("o-2"));
        let mut seen = vec![serde_json::from_str::<Value>(&record("o-1")).unwrap()];
        for (text, how) in &all {
            let value: Value = serde_json::from_str(text).unwrap();
            assert!(value["order"]["id"] == "o-1" && !seen.contains(&value), "{how}");
            seen.push(value);
        }
        let phrases = Vec::from_iter(all.iter().map(|(_, how)| &**how));
        assert_eq!(phrases.len(), 9);
        assert_eq!(phrases[0], "has the unknown field /order/added_by_retrial");
        assert_eq!(phrases[4..6], ["lacks /order/a~1b", "has U+0000 in /kind"]);
    }
}
