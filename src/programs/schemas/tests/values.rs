//! Tests the values of each kind of schema, from JSON to bytes and back.

use retrial_plan::SchemaPlan;
use serde_json::{Value, json};

use super::{encode, schema, served};
use crate::Schemas;
use retrial_plan::payloads::Part;

const AVRO: &str = r#"{"type": "record", "name": "Order", "namespace": "shop", "fields": [
    {"name": "id", "type": {"type": "string", "logicalType": "uuid"}, "default": "00000000-0000-0000-0000-000000000000"},
    {"name": "total", "type": {"type": "bytes", "logicalType": "decimal", "precision": 4, "scale": 2}, "default": "\u0000"},
    {"name": "at", "type": {"type": "long", "logicalType": "timestamp-millis"}, "default": 0},
    {"name": "day", "type": {"type": "int", "logicalType": "date"}, "default": 0},
    {"name": "state", "type": {"type": "enum", "name": "State", "symbols": ["NEW", "PAID"]}, "default": "NEW"},
    {"name": "code", "type": ["null", "int", "long", "string"], "default": null},
    {"name": "tags", "type": {"type": "map", "values": "float"}, "default": {}},
    {"name": "lines", "default": [], "type": {"type": "array", "items":
        {"type": "record", "name": "Line", "fields": [{"name": "count", "type": "int"}]}}},
    {"name": "replaces", "type": ["null", "Order"], "default": null}]}"#;

const PROTO: &str = r#"syntax = "proto3";
    package shop;
    import "google/protobuf/timestamp.proto";
    message Order {
        int64 order_id = 1;
        map<string, Line> lines = 2;
        google.protobuf.Timestamp at = 3;
        message Line { map<string, int32> options = 1; }
    }"#;

fn round_trip(schema: &SchemaPlan, value: &Value) -> Value {
    let schemas = &mut served();
    let bytes = encode(schemas, schema, &value.to_string()).unwrap();
    serde_json::from_str(&schemas.decode("any", Part::Value, &bytes).unwrap()).unwrap()
}

#[test]
fn avro_has_the_bytes_of_its_specification() {
    let test = r#"{"type": "record", "name": "test", "fields": [{"name": "a", "type": "long"},
        {"name": "b", "type": "string"}, {"name": "c", "type": {"type": "array", "items": ["null", "int", "long"]}}]}"#;
    let test = schema(&[("a.avsc", test)]);
    let value = r#"{"a": 27, "b": "foo", "c": [null, 3, {"long": 3}]}"#;
    let bare = b"\x36\x06foo\x06\x00\x02\x06\x04\x06\x00";
    assert_eq!(encode(&mut Schemas::default(), &test, value).unwrap(), bare);
    assert_eq!(encode(&mut served(), &test, value).unwrap(), [b"\0\0\0\0\x01", &bare[..]].concat());
}

#[test]
fn avro_values_are_plain_json() {
    let id = "6ba7b810-9dad-41d1-80b4-00c04fd430c8";
    let given = json!({
        "id": id, "total": -19.9, "at": "1970-01-01T00:00:01.5Z", "day": "1970-01-03", "state": "PAID",
        "code": 5_000_000_000_u64, "tags": { "a": 0.1 }, "lines": [{ "count": 2 }], "replaces": { "code": "x" },
    });
    let mut decoded = round_trip(&schema(&[("a.avsc", AVRO)]), &given);
    assert_eq!(decoded["replaces"].take()["code"], "x");
    let expected = json!({
        "id": id, "total": "-19.90", "at": 1500, "day": 2, "state": "PAID",
        "code": 5_000_000_000_u64, "tags": { "a": 0.1 }, "lines": [{ "count": 2 }], "replaces": null,
    });
    assert_eq!(decoded, expected);
}

#[test]
fn a_value_that_does_not_fit_names_its_field() {
    let avro = schema(&[("a.avsc", AVRO)]);
    let proto = schema(&[("a.proto", PROTO)]);
    let json = schema(&[
        (
            "a.json",
            r#"{"$id": "https://shop.example/a", "properties": {"to": {"$ref": "b.json"}}}"#,
        ),
        ("b.json", r#"{"required": ["city"]}"#),
    ]);
    for (schema, value, expected) in [
        (&avro, r#"{"lines": [{"count": 1}, {}]}"#, "`lines.1.count` is missing"),
        (&avro, r#"{"lines": [{"count": 5000000000}]}"#, "`lines.0.count`: expected int"),
        (&avro, r#"{"replaces": {"state": "OLD"}}"#, "`replaces.state`: expected one of NEW, PAID"),
        (&avro, r#"{"code": true}"#, "`code`: expected null or int or long or string"),
        (&avro, r#"{"total": "0.001"}"#, "`total`: expected a decimal of at most 4 digits"),
        (&avro, r#"{"total": "100"}"#, "`total`: expected a decimal"),
        (&avro, r#"{"total": "1e999999999"}"#, "`total`: expected a decimal"),
        (&avro, r#"{"id": "order-1"}"#, "`id`: expected uuid"),
        (&avro, r#"{"sum": 1}"#, "`sum` is unknown: Order has id, total,"),
        (&avro, "{", "`{` is not JSON"),
        (&proto, r#"{"order_id": "x"}"#, "`order_id`: "),
        (&proto, r#"{"sum": 1}"#, "`sum`: "),
        (&json, r#"{"to": {}}"#, "`to`: missing properties 'city'"),
    ] {
        let error = encode(&mut served(), schema, value).unwrap_err();
        assert!(error.starts_with(expected), "{value}: {error}");
    }
}

#[test]
fn protobuf_frames_have_the_position_of_the_message() {
    let mut plan = schema(&[("a.proto", PROTO)]);
    assert_eq!(
        encode(&mut served(), &plan, r#"{"orderId": 3}"#).unwrap(),
        b"\0\0\0\0\x01\0\x08\x03"
    );
    let order = round_trip(&plan, &json!({ "at": "2026-01-01T00:00:00Z" }));
    assert_eq!(order, json!({ "order_id": 0, "lines": {}, "at": "2026-01-01T00:00:00Z" }));
    plan.message = Some("Order.Line".to_owned());
    assert_eq!(encode(&mut served(), &plan, "{}").unwrap(), b"\0\0\0\0\x01\x04\0\0");
    assert_eq!(round_trip(&plan, &json!({})), json!({ "options": {} }));
    plan.message = Some("Item".to_owned());
    let error = encode(&mut served(), &plan, "{}").unwrap_err();
    assert_eq!(error, "a.proto: it has no message `Item`, only Order, Order.Line");
}

#[test]
fn maps_are_always_written_in_the_same_order() {
    let map =
        |value: Value| ('a'..='l').map(|key| (key.to_string(), value.clone())).collect::<Value>();
    let lines = json!({ "order_id": 0, "lines": map(json!({ "options": map(json!(1)) })) });
    let proto = schema(&[("a.proto", PROTO)]);
    assert_eq!(round_trip(&proto, &lines), lines);
    for (schema, value) in
        [(proto, lines), (schema(&[("a.avsc", AVRO)]), json!({ "tags": map(json!(1)) }))]
    {
        let bytes = || encode(&mut served(), &schema, &value.to_string()).unwrap();
        assert_eq!(bytes(), bytes());
    }
}

#[test]
fn only_whole_values_of_a_known_schema_are_decoded() {
    let schemas = &mut served();
    let nulls = schema(&[("a.avsc", r#"{"type": "array", "items": "null"}"#)]);
    assert_eq!(encode(schemas, &nulls, "[null]").unwrap(), b"\0\0\0\0\x01\x02\0");
    assert_eq!(schemas.decode_framed(b"\0\0\0\0\x01\x02\0").as_deref(), Some("[null]"));
    let endless = b"\0\0\0\0\x01\xfe\xff\xff\xff\xff\xff\x01\0";
    for bytes in
        [&b"\0\0\0\0\x01\x02\0\0"[..], b"\0\0\0\0\x01\x02", b"\0\0\0\0\x02\0", b"\0", endless]
    {
        assert_eq!(schemas.decode_framed(bytes), None, "{bytes:?}");
    }
}

#[test]
fn without_a_registry_the_schema_of_the_topic_decodes() {
    let schemas = &mut Schemas::default();
    let bytes = encode(schemas, &schema(&[("a.proto", PROTO)]), r#"{"order_id": 3}"#).unwrap();
    let decoded = schemas.decode("orders", Part::Value, &bytes);
    assert_eq!(decoded.as_deref(), Some(r#"{"lines":{},"order_id":3}"#));
    assert_eq!(schemas.decode("invoices", Part::Value, &bytes), None);
    assert_eq!(schemas.decode("orders", Part::Key, &bytes), None);
    assert_eq!(schemas.decode("orders", Part::Value, b"xy"), None);
    assert_eq!(schemas.decode("orders", Part::Value, b""), None);
}

#[test]
fn numbers_are_not_rounded() {
    let mut schemas = served();
    let exact = r#"{"a":12345678901234567890.01}"#;
    let bytes = encode(&mut schemas, &schema(&[("a.json", "{}")]), exact).unwrap();
    assert_eq!(schemas.decode_framed(&bytes).unwrap(), exact);
    let union = schema(&[("a.avsc", r#"["float", "long"]"#)]);
    let bytes = encode(&mut schemas, &union, "123456789").unwrap();
    assert_eq!(schemas.decode_framed(&bytes).unwrap(), "123456789");
    assert!(encode(&mut schemas, &union, "1e300").is_err());
}

#[test]
fn a_deeply_nested_option_is_an_error() {
    for level in ["a<", "a{ /* } */", "a{ b: '}'"] {
        let text = format!("option (o) = {{ {}", level.repeat(100_000));
        let error = encode(&mut served(), &schema(&[("a.proto", &text)]), "{}").unwrap_err();
        assert!(error.contains("levels of braces"), "{error}");
    }
}

#[test]
fn a_nested_message_needs_its_required_fields() {
    let text = r#"syntax = "proto2";
        message Order { repeated Line lines = 1; }
        message Line { required int32 count = 1; }"#;
    let encoded = |value| encode(&mut served(), &schema(&[("a.proto", text)]), value);
    encoded(r#"{"lines": [{"count": 0}]}"#).unwrap();
    let error = encoded(r#"{"lines": [{"count": 1}, {}]}"#).unwrap_err();
    assert!(error.starts_with("`lines.count` is missing"), "{error}");
}

#[test]
fn references_that_chain_or_multiply_are_an_error() {
    let encoded = |levels: usize, copies: usize, prefix: &str| {
        let definitions = (0..=levels).map(|level| {
            let next = json!({ "$ref": format!("{prefix}d{}", level + 1) });
            let all = if level < levels { vec![next; copies] } else { vec![json!(true)] };
            (format!("d{level}"), json!({ "$id": format!("#d{level}"), "allOf": all }))
        });
        let definitions: Value = definitions.collect();
        let text = json!({ "allOf": [{ "$ref": "#d0" }], "definitions": definitions }).to_string();
        encode(&mut served(), &schema(&[("a.json", &text)]), "{}")
    };
    for prefix in ["#/definitions/", "#"] {
        encoded(5, 2, prefix).unwrap();
        assert!(encoded(5000, 1, prefix).unwrap_err().contains("a chain of more than"));
        assert!(encoded(12, 8, prefix).unwrap_err().contains("expands to more than"));
    }
}

#[test]
fn protobuf_is_decoded_without_the_position_of_its_message() {
    let mut schemas = served();
    let mut bytes =
        encode(&mut schemas, &schema(&[("a.proto", PROTO)]), r#"{"order_id": 7}"#).unwrap();
    let decoded = schemas.decode_framed(&bytes).unwrap();
    bytes.remove(5);
    assert_eq!(schemas.decode_framed(&bytes), Some(decoded));
}
