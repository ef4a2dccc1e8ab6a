//! Applies an update of the oplog to a document, and decodes it. The server limits the depth of both.

use bson::{Bson, Document};
use retrial_history::Content;

use crate::content::Decoder;

/// Applies a delta: `d` deletes fields, `u` and `i` set them, and `sNAME` is the delta of one. `None` if it does not fit.
pub(super) fn patch(document: &mut Document, delta: &Document) -> Option<()> {
    for (section, value) in delta {
        let value = value.as_document()?;
        match section.split_at_checked(1)? {
            ("d", "") => value.keys().for_each(|name| drop(document.remove(name))),
            ("u" | "i", "") => document.extend(value.clone()),
            ("s", name) => patch_value(document.get_mut(name)?, value)?,
            _ => return None,
        }
    }
    Some(())
}

/// In the delta of an array, `l` is its length, `uINDEX` sets an element, and `sINDEX` is the delta of one.
fn patch_value(target: &mut Bson, delta: &Document) -> Option<()> {
    let Bson::Array(array) = target else { return patch(target.as_document_mut()?, delta) };
    for (section, value) in delta {
        match section.split_at_checked(1)? {
            ("a", "") => {}
            ("l", "") => array.resize(value.as_i32()?.try_into().ok()?, Bson::Null),
            ("u", index) => {
                let index: usize = index.parse().ok()?;
                array.resize(array.len().max(index + 1), Bson::Null);
                array[index] = value.clone();
            }
            ("s", index) => {
                patch_value(array.get_mut(index.parse::<usize>().ok()?)?, value.as_document()?)?
            }
            _ => return None,
        }
    }
    Some(())
}

pub(super) fn content(document: &Document, mut decoder: Decoder) -> Content {
    add_fields(&mut decoder, "", document);
    decoder.finish()
}

fn add_fields(decoder: &mut Decoder, prefix: &str, document: &Document) {
    // A program that takes them from a hash map sends them in any order.
    let mut fields: Vec<_> = document.iter().collect();
    fields.sort_by_key(|it| it.0);
    for (name, value) in fields {
        // Like a serial key: an insert that is repeated with a new one is the same work. Mongoose also gives one to each subdocument.
        decoder.incidental(name == "_id" && matches!(value, Bson::ObjectId(_)));
        add(decoder, &format!("{prefix}{name}"), value);
        decoder.incidental(false);
    }
}

fn add(decoder: &mut Decoder, name: &str, value: &Bson) {
    match value {
        Bson::Document(document) if !document.is_empty() => {
            add_fields(decoder, &format!("{name}."), document)
        }
        Bson::Array(array) if !array.is_empty() => {
            for (index, element) in array.iter().enumerate() {
                add(decoder, &format!("{name}[{index}]"), element);
            }
        }
        Bson::String(text) => _ = decoder.text(name, text),
        Bson::ObjectId(id) => _ = decoder.scalar(name, &id.to_hex()),
        Bson::DateTime(time) => {
            decoder
                .scalar(name, &time.try_to_rfc3339_string().unwrap_or_else(|_| time.to_string()));
        }
        Bson::Binary(binary) => add_binary(decoder, name, binary),
        other => _ = decoder.literal(name, &other.to_string()),
    }
}

fn add_binary(decoder: &mut Decoder, name: &str, binary: &bson::Binary) {
    use bson::UuidRepresentation::{CSharpLegacy, JavaLegacy, PythonLegacy, Standard};
    // The byte order of a legacy UUID depends on the driver, so each reading is searched for ids.
    let readings = [Standard, JavaLegacy, CSharpLegacy, PythonLegacy];
    let uuids: Vec<_> =
        readings.into_iter().filter_map(|it| binary.to_uuid_with_representation(it).ok()).collect();
    if uuids.is_empty() {
        decoder.bytes(name, &binary.bytes);
    }
    for uuid in uuids {
        decoder.scalar(name, &uuid.to_string()).incidental(true);
    }
    decoder.incidental(false);
}
