//! Request bodies and errors.

use serde_json::{Map, Value, json};

use super::node::Product;
use crate::http::Failure;

/// The status and the body of a response.
pub(super) type Reply = Result<(u16, Value), Failure>;

/// Parses an object. No text is an empty one. The type of the error depends on the API.
pub(super) fn parse(text: &[u8], code: &'static str) -> Result<Value, Failure> {
    if text.trim_ascii().is_empty() {
        return Ok(json!({}));
    }
    let object = serde_json::from_slice::<Map<_, _>>(text).map(Value::Object);
    object.map_err(|error| Failure::Error(400, code, error.to_string()))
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

pub(super) fn invalid(why: &str) -> Failure {
    let why = format!("Validation Failed: 1: {why};");
    Failure::Error(400, "action_request_validation_exception", why)
}

/// Returns the body of a request that needs one.
pub(super) fn required(body: &[u8]) -> Result<&[u8], Failure> {
    let missing = || Failure::Error(400, "parse_exception", "request body is required".into());
    Some(body).filter(|it| !it.is_empty()).ok_or_else(missing)
}

/// Returns the error that Elasticsearch has for an injected status.
pub(super) fn injected(status: u16, product: Product) -> Failure {
    let (status, code, why) = match status {
        429 => (429, product.overloaded(), "rejected execution of primary operation"),
        503 => (503, "unavailable_shards_exception", "primary shard is not active"),
        400 | 422 => (400, product.bad_document(), "failed to parse"),
        401 | 403 => (status, "security_exception", "the action is unauthorized"),
        _ => (status, "exception", "the request has failed"),
    };
    Failure::Error(status, code, why.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_injected_error_has_the_type_of_the_claimed_version() {
        for (status, product, expected) in [
            (422, Product::Elasticsearch(7), "mapper_parsing_exception"),
            (422, Product::Elasticsearch(8), "document_parsing_exception"),
            (422, Product::OpenSearch, "mapper_parsing_exception"),
            (429, Product::Elasticsearch(9), "es_rejected_execution_exception"),
            (429, Product::OpenSearch, "rejected_execution_exception"),
        ] {
            assert!(
                matches!(injected(status, product), Failure::Error(_, code, _) if code == expected),
                "{expected}"
            );
        }
    }
}
