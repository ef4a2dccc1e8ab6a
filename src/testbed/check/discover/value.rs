//! Turns a sample of a record's value into a template that gives each record a unique id.

use serde_json::Value;

use crate::outputs::INVENTED_VALUE;

/// Returns the template for a sample. One that has `{i}` or `{uuid}` is a template already.
///
/// # Errors
/// Fails if the sample has neither a placeholder nor a field that is evidently its id.
pub(super) fn template(sample: Option<&str>) -> Result<String, String> {
    let sample = sample.unwrap_or(INVENTED_VALUE).trim();
    if ["{i}", "{id}", "{uuid}"].iter().any(|it| sample.contains(it)) {
        return Ok(sample.to_owned());
    }
    const HELP: &str = "  = help: put {i} or {uuid} where each record has its own id";
    let json = serde_json::from_str(sample)
        .map_err(|error| format!("--value is not JSON: {error}\n{HELP}"))?;
    with_unique_id(json).ok_or_else(|| {
        format!("--value is not a JSON object with exactly one id field, such as `id` or `order_id`\n{HELP}")
    })
}

fn with_unique_id(sample: Value) -> Option<String> {
    const MARK: &str = "\0";
    let Value::Object(mut fields) = sample else { return None };
    let is_id = |name: &&String| ["_id", "Id", "ID"].iter().any(|suffix| name.ends_with(suffix));
    let ids: Vec<&String> = fields.keys().filter(is_id).collect();
    let name = match ids[..] {
        _ if fields.contains_key("id") => "id".to_owned(),
        [only] => only.clone(),
        _ => return None,
    };
    let is_short = fields[&name].as_str().is_some_and(|it| {
        it.len() < 3 || (it.len() < 7 && it.bytes().all(|it| it.is_ascii_hexdigit()))
    });
    // The id keeps its type and form, because the program may parse it.
    let id = match std::mem::replace(&mut fields[&name], MARK.into()) {
        Value::Number(_) => "{id}".to_owned(),
        Value::String(id) if id.len() == 36 && id.matches('-').count() == 4 => {
            "\"{uuid}\"".to_owned()
        }
        Value::String(id) => Value::from(id + if is_short { "{id}" } else { "{i}" }).to_string(),
        _ => return None,
    };
    Some(Value::Object(fields).to_string().replace(&Value::from(MARK).to_string(), &id))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_id_of_a_sample_becomes_unique_and_keeps_its_type() {
        let of = |sample| template(Some(sample)).ok();
        assert_eq!(of(r#"{"id": 7}"#).unwrap(), r#"{"id":{id}}"#);
        assert_eq!(of(r#"{"orderId": "A-7"}"#).unwrap(), r#"{"orderId":"A-7{i}"}"#);
        assert_eq!(
            of(r#"{"id": "0b9f3c1e-7a55-4c1d-9d59-2f6f8a1b7c10"}"#).unwrap(),
            r#"{"id":"{uuid}"}"#
        );
        assert_eq!(of("order-{i}\n").unwrap(), "order-{i}");
        for unclear in ["order-7", "[1]", r#"{"order_id": 1, "customer_id": 2}"#, r#"{"id": null}"#]
        {
            assert_eq!(of(unclear), None, "{unclear}");
        }
    }
}
