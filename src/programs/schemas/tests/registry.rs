//! Tests the REST API. The second tier also runs Confluent's own serializers against it.

use serde_json::{Value, json};

use super::{encode, schema, served};
use crate::Schemas;

fn call(schemas: &mut Schemas, line: &str, body: &Value) -> (u16, Value) {
    let response = schemas.respond(line, body.to_string().as_bytes());
    (response.status, serde_json::from_str(&response.body).unwrap())
}

fn get(schemas: &mut Schemas, target: &str) -> Value {
    call(schemas, &format!("GET {target}"), &Value::Null).1
}

/// Returns the id of the schema, or the error code.
fn register(schemas: &mut Schemas, subject: &str, body: &Value) -> Value {
    let (status, mut body) =
        call(schemas, &format!("POST /subjects/{subject}/versions?normalize=false"), body);
    body[if status == 200 { "id" } else { "error_code" }].take()
}

fn avro(fields: &Value) -> Value {
    json!({ "schema": json!({ "type": "record", "name": "Order", "fields": fields }).to_string() })
}

fn proto(body: &str) -> Value {
    json!({ "schemaType": "PROTOBUF", "schema": format!("syntax = \"proto3\"; {body}") })
}

#[test]
fn a_schema_has_one_id_however_it_is_spelled_and_wherever_it_is_registered() {
    let schemas = &mut served();
    let file = r#"{"type": "record", "namespace": "shop", "name": "A", "fields": [{"name": "a", "type": "int"}]}"#;
    encode(schemas, &schema(&[("a.avsc", file)]), r#"{"a": 1}"#).unwrap();
    let same = json!({ "schema": r#"{"name":"shop.A","fields":[{"type":{"type":"int"},"name":"a"}],"type":"record"}"# });
    assert_eq!(call(schemas, "POST /subjects/orders-value?deleted=false", &same).1["version"], 1);
    assert_eq!(register(schemas, "orders-value", &same), 1);
    assert_eq!(register(schemas, "a%2Fb", &same), 1);
    assert_eq!(register(schemas, "other", &json!({ "schema": "\"string\"" })), 2);
    assert_eq!(get(schemas, "/subjects"), json!(["a/b", "orders-value", "other"]));
    assert_eq!(get(schemas, "/subjects/orders-value/versions"), json!([1]));
    assert_eq!(get(schemas, "/schemas/ids/1/subjects"), json!(["a/b", "orders-value"]));
    let first = get(schemas, "/schemas/ids/1?fetchMaxId=false&subject=orders-value");
    assert_eq!(first["schema"], file);
    assert_eq!(get(schemas, &format!("/schemas/guids/{}", first["guid"].as_str().unwrap())), first);
    assert_eq!(get(schemas, "/subjects/other/versions/latest/schema"), "string");
}

#[test]
fn errors_have_the_codes_of_the_original() {
    let schemas = &mut served();
    register(schemas, "a", &json!({ "schema": "\"int\"" }));
    let long = json!({ "schema": "\"long\"" });
    let dangling =
        json!({ "schema": "\"B\"", "references": [{ "name": "B", "subject": "b", "version": 1 }] });
    for (line, body, expected) in [
        ("GET /schemas/ids/0", &long, (404, 40403)),
        ("GET /subjects/b/versions/latest", &long, (404, 40401)),
        ("GET /subjects/a/versions/2", &long, (404, 40402)),
        ("GET /subjects/a/versions/0", &long, (422, 42202)),
        ("POST /subjects/b", &long, (404, 40401)),
        ("POST /subjects/a", &long, (404, 40403)),
        ("POST /subjects/a/versions", &json!({ "schema": "{" }), (422, 42201)),
        ("POST /subjects/a/versions", &dangling, (422, 42201)),
        ("POST /subjects/a/versions", &proto(&"message A {".repeat(50_000)), (422, 42201)),
        ("POST /subjects/a/versions", &proto("message A {}"), (409, 40901)),
        ("GET /config/a", &long, (404, 40408)),
        ("PUT /config", &json!({ "compatibility": "SOME" }), (422, 42203)),
        ("GET /associations/resources/-/orders", &long, (404, 404)),
    ] {
        let (status, body) = call(schemas, line, body);
        assert_eq!((status, body["error_code"].as_i64().unwrap()), expected, "{line}");
    }
}

#[test]
fn a_new_version_must_be_compatible() {
    let schemas = &mut served();
    let id = json!({ "name": "id", "type": "long" });
    let optional = avro(&json!([id, { "name": "note", "type": "string", "default": "" }]));
    let required = avro(&json!([id, { "name": "note", "type": "string" }]));
    assert_eq!(register(schemas, "a", &avro(&json!([id]))), 1);
    assert_eq!(register(schemas, "a", &required), 40901);
    assert_eq!(register(schemas, "a", &optional), 2);
    let is_compatible = |schemas: &mut Schemas, version: &str| {
        let line = format!("POST /compatibility/subjects/a/versions/{version}");
        call(schemas, &line, &required).1["is_compatible"] == true
    };
    assert_eq!(["", "latest", "1"].map(|it| is_compatible(schemas, it)), [true, true, false]);
    call(schemas, "PUT /config/a", &json!({ "compatibility": "BACKWARD_TRANSITIVE" }));
    assert_eq!(register(schemas, "a", &required), 40901);
    call(schemas, "PUT /config/a", &json!({ "compatibility": "FORWARD" }));
    assert_eq!(register(schemas, "a", &avro(&json!([]))), 40901);
    assert_eq!(register(schemas, "a", &required), 3);
    assert_eq!(register(schemas, "p", &proto("message A { int32 a = 1; }")), 4);
    assert_eq!(register(schemas, "p", &proto("message A { string a = 1; }")), 40901);
    assert_eq!(register(schemas, "p", &proto("message B { int32 a = 1; }")), 40901);
    assert_eq!(register(schemas, "p", &proto("message A { int64 b = 1; string c = 2; }")), 5);
}

#[test]
fn a_type_may_be_defined_at_another_of_its_uses() {
    let schemas = &mut served();
    let place = json!({ "type": "record", "name": "Place", "fields": [] });
    register(schemas, "a", &avro(&json!([{ "name": "to", "type": place }])));
    let fields = json!([{ "name": "from", "type": ["null", place], "default": null }, { "name": "to", "type": "Place" }]);
    assert_eq!(register(schemas, "a", &avro(&fields)), 2);
}

#[test]
fn references_are_resolved() {
    let schemas = &mut served();
    let state = json!({ "type": "enum", "name": "State", "symbols": ["NEW", "PAID"] });
    register(schemas, "state", &json!({ "schema": state.to_string() }));
    let mut order =
        avro(&json!([{ "name": "was", "type": "State" }, { "name": "is", "type": "State" }]));
    order["references"] = json!([{ "name": "State", "subject": "state", "version": -1 }]);
    assert_eq!(register(schemas, "a", &order), 2);
    assert_eq!(get(schemas, "/schemas/ids/2")["references"][0]["version"], 1);
    let decoded = schemas.decode_framed(b"\0\0\0\0\x02\0\x02");
    assert_eq!(decoded.as_deref(), Some(r#"{"is":"PAID","was":"NEW"}"#));
}

#[test]
fn protobuf_is_the_same_schema_as_text_and_as_a_descriptor() {
    let schemas = &mut served();
    register(schemas, "a", &proto("message A { int32 order_id = 1; } // A comment."));
    let serialised = get(schemas, "/schemas/ids/1?format=serialized");
    assert!(!serialised["schema"].as_str().unwrap().contains(' '));
    assert_eq!(register(schemas, "b", &serialised), 1);
    let money = proto("import \"google/type/money.proto\"; message A { google.type.Money a = 1; }");
    assert_eq!(register(schemas, "c", &money), 2);
}

/// Java's serializer writes out the type of a map's entries: `TagsEntry` for a generated class, and `tagsEntry` for a
/// `DynamicMessage` that its deserializer made.
#[test]
fn a_map_is_the_same_as_its_entries_written_out() {
    for package in ["", "package shop;"] {
        let schemas = &mut served();
        let map = proto(&format!("{package} message A {{ map<string, int32> tags = 1; }}"));
        assert_eq!(register(schemas, "map", &map), 1);
        for (name, is_map, id) in
            [("TagsEntry", true, 1), ("tagsEntry", true, 1), ("tagsEntry", false, 2)]
        {
            let entry = format!("option map_entry = {is_map}; string key = 1; int32 value = 2;");
            let text = format!(
                "{package} message A {{ repeated {name} tags = 1; message {name} {{ {entry} }} }}"
            );
            assert_eq!(register(schemas, &format!("{name}-{id}"), &proto(&text)), id, "{text}");
        }
    }
}
