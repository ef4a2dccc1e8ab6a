//! Request bodies and errors.

use serde_json::{Map, Value, json};

use crate::http::Failure;

/// The status and the body of a response.
pub(super) type Reply = Result<(u16, Value), Failure>;

/// Parses an object. No text is an empty one.
pub(super) fn parse(text: &[u8]) -> Result<Value, Failure> {
    if text.trim_ascii().is_empty() {
        return Ok(json!({}));
    }
    let object = serde_json::from_slice::<Map<_, _>>(text).map(Value::Object);
    object.map_err(|error| Failure::Error(400, "mapper_parsing_exception", error.to_string()))
}

pub(super) fn members(value: &Value) -> impl Iterator<Item = (&String, &Value)> {
    value.as_object().into_iter().flatten()
}

/// Returns the elements of a list, for which a single value may stand.
pub(super) fn list(value: &Value) -> &[Value] {
    match value {
        Value::Null => &[],
        Value::Array(all) => all,
        one => std::slice::from_ref(one),
    }
}

/// Returns a scalar as text. Elasticsearch takes `7` and `"7"` alike.
pub(super) fn text(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) => text.clone(),
        other => other.to_string(),
    }
}

/// Merges objects member by member, and replaces anything else.
pub(super) fn merge(into: &mut Value, from: &Value) {
    match (into, from) {
        (Value::Object(into), Value::Object(from)) => {
            from.iter().for_each(|(name, it)| merge(into.entry(name).or_insert(Value::Null), it));
        }
        (into, from) => into.clone_from(from),
    }
}

pub(super) fn shards() -> Value {
    json!({ "total": 1, "successful": 1, "failed": 0 })
}

pub(super) fn illegal(why: &str) -> Failure {
    Failure::Error(400, "illegal_argument_exception", why.to_owned())
}

/// Returns the error that Elasticsearch has for an injected status.
pub(super) fn injected(status: u16) -> Failure {
    let (status, code, why) = match status {
        429 => (429, "es_rejected_execution_exception", "rejected execution of primary operation"),
        503 => (503, "unavailable_shards_exception", "primary shard is not active"),
        400 | 422 => (400, "mapper_parsing_exception", "failed to parse"),
        401 | 403 => (status, "security_exception", "the action is unauthorized"),
        _ => (status, "exception", "the request has failed"),
    };
    Failure::Error(status, code, why.to_owned())
}
