//! What Elasticsearch checks before it executes a write, and in the document that it is to index.

use serde_json::Value;

use super::json::{illegal, invalid, members, parse};
use super::node::Product;
use super::operation::{NUMBERS, Write};
use crate::http::Failure;

const MAX_ID_BYTES: usize = 512;

/// The members that the metadata of a bulk item may have, besides `_type` in version 7.
const ITEM_OPTIONS: &str = "_index _id _source routing op_type opType version version_type if_seq_no if_primary_term \
    retry_on_conflict pipeline require_alias require_data_stream list_executed_pipelines dynamic_templates";

/// The members that the body of an update may have.
const UPDATE_MEMBERS: &str =
    "doc script upsert doc_as_upsert scripted_upsert detect_noop _source if_seq_no if_primary_term";

/// The metadata fields, besides `_type` in version 7.
const METADATA_FIELDS: &str = "_id _index _source _version _routing _seq_no _ignored _field_names";

fn is_in(names: &str, name: &str) -> bool {
    names.split(' ').any(|it| it == name)
}

/// Checks the metadata of a bulk item.
pub(super) fn check_action(kind: &str, options: &Value, product: Product) -> Result<(), Failure> {
    for (name, value) in members(options).filter(|(_, it)| !it.is_null()) {
        if !(is_in(ITEM_OPTIONS, name) || name == "_type" && product.has_types()) {
            return Err(illegal(&format!(
                "Action/metadata line contains an unknown parameter [{name}]"
            )));
        }
        if (value.is_object() || value.is_array()) && !is_in("_source dynamic_templates", name) {
            return Err(illegal(&format!(
                "Malformed action/metadata line, expected a simple value for field [{name}]"
            )));
        }
    }
    if kind == "update" && !options["version"].is_null() {
        return Err(illegal(
            "Update requests do not support versioning. Please use `if_seq_no` and `if_primary_term` instead",
        ));
    }
    Ok(())
}

/// Parses the source of a document.
pub(super) fn parse_document(text: &[u8], product: Product) -> Result<Value, Failure> {
    if matches!(product, Product::Elasticsearch(8..))
        && !text.is_empty()
        && !text.trim_ascii().starts_with(b"{")
    {
        let why = "Compressor detection can only be called on some xcontent bytes or compressed xcontent bytes";
        return Err(Failure::Error(500, "not_x_content_exception", why.into()));
    }
    serde_json::from_slice(text).map(Value::Object).map_err(|error| {
        Failure::Error(400, product.bad_document(), format!("failed to parse: {error}"))
    })
}

pub(super) fn check_document(source: &Value, product: Product) -> Result<(), Failure> {
    let is_metadata =
        |name: &str| is_in(METADATA_FIELDS, name) || name == "_type" && product.has_types();
    match members(source).find(|(name, _)| is_metadata(name)) {
        Some((name, _)) => {
            let why =
                format!("Field [{name}] is a metadata field and cannot be added inside a document");
            Err(Failure::Error(400, product.bad_document(), why))
        }
        None => Ok(()),
    }
}

impl Write<'_> {
    /// Checks what needs no data. If that fails for one item of a bulk request, none is executed.
    pub fn validate(&self, product: Product) -> Result<(), Failure> {
        let update = if self.kind == "update" { self.parse_update(product)? } else { Value::Null };
        self.check_syntax()?;
        let (is_update, needs_id) =
            (self.kind == "update", matches!(self.kind, "update" | "delete"));
        let id = self.id.as_deref().unwrap_or_default();
        let (version, is_external) =
            (self.number("version"), self.option("version_type").starts_with("external"));
        let compares = self.number("if_seq_no").is_some();
        let creates = self.only_creates() || self.id.is_none();
        let [has_doc, has_script] = ["doc", "script"].map(|it| !update[it].is_null());
        let doc_as_upsert = update["doc_as_upsert"] == true;
        let rules = [
            (self.index.is_empty(), "index is missing"),
            (needs_id && id.is_empty(), "id is missing"),
            (
                self.kind != "delete" && id.len() > MAX_ID_BYTES,
                &format!("id is too long, must be no longer than {MAX_ID_BYTES} bytes"),
            ),
            (
                version.is_some() && (is_update || !is_external),
                "internal versioning can not be used for optimistic concurrency control",
            ),
            (
                is_external && version.is_none_or(|it| it < 0),
                "illegal version value for its version type",
            ),
            (
                creates && is_external,
                "create operations only support internal versioning. use index instead",
            ),
            (
                creates && compares,
                "create operations do not support compare and set. use index instead",
            ),
            (compares && is_external, "compare and write operations can not use versioning"),
            (
                compares != self.number("if_primary_term").is_some(),
                "if_seq_no and if_primary_term must be set together",
            ),
            (
                compares && is_update && self.number("retry_on_conflict").is_some(),
                "compare and write operations can not be retried",
            ),
            (
                compares && (doc_as_upsert || !update["upsert"].is_null()),
                "compare and write operations can not be used with upsert",
            ),
            (is_update && !has_doc && !has_script, "script or doc is missing"),
            (has_doc && has_script, "can't provide both script and doc"),
            (doc_as_upsert && !has_doc, "doc must be specified if doc_as_upsert is enabled"),
        ];
        rules
            .into_iter()
            .find(|(is_broken, _)| *is_broken)
            .map_or(Ok(()), |(_, why)| Err(invalid(why)))
    }

    fn check_syntax(&self) -> Result<(), Failure> {
        let is_valid = |name: &str, value: &str| match name {
            "op_type" => is_in("index create", &value.to_lowercase()),
            "version_type" => is_in("internal external external_gt external_gte", value),
            _ => value.parse::<i64>().is_ok(),
        };
        for name in NUMBERS.map(|it| it.0).into_iter().chain(["op_type", "version_type"]) {
            let value = self.option(name);
            if !value.is_empty() && !is_valid(name, &value) {
                return Err(illegal(&format!(
                    "Failed to parse parameter [{name}] with value [{value}]"
                )));
            }
        }
        Ok(())
    }

    fn parse_update(&self, product: Product) -> Result<Value, Failure> {
        let update = parse(self.body, product.bad_request())?;
        let is_valid = |name: &str, value: &Value| {
            is_in(UPDATE_MEMBERS, name) && (value.is_object() || !is_in("doc upsert", name))
        };
        if let Some((name, _)) = members(&update).find(|(name, value)| !is_valid(name, value)) {
            let why = format!("[UpdateRequest] unknown field or wrong type of [{name}]");
            return Err(Failure::Error(400, "x_content_parse_exception", why));
        }
        Ok(update)
    }
}
