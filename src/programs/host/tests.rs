//! Tests the loading of samples, formats and schemas, and their errors.

#![allow(clippy::disallowed_methods, reason = "the files are the test's own")]

use std::fs;

use retrial_history::ProgramEvent;
use retrial_plan::{Format, Plan};
use retrial_scenario::{Problems, Scenario, to_toml};

fn load_text(text: &str) -> Result<Scenario, Problems> {
    crate::install();
    Scenario::load("test", "test.scenario.toml", text, &[])
}

/// Loads a scenario beside these files. The keys of its producer begin in line 6. Errors are `LINE: MESSAGE`.
fn load(keys: &str, files: &[(&str, &[u8])]) -> Result<Plan, Vec<String>> {
    crate::install();
    let outer = tempfile::tempdir().unwrap();
    let directory = outer.path().join("project");
    for (name, content) in files {
        let path = directory.join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, content).unwrap();
    }
    let text = format!(
        "scenario = 1\ntitle = \"t\"\n[topics.orders]\n[producers.shop]\ntopic = \"orders\"\n{keys}"
    );
    match Scenario::load("test", &directory.join("test.toml").to_string_lossy(), &text, &[]) {
        Ok(scenario) => Ok(Plan::clone(&scenario.plan)),
        Err(all) => Err(all.findings().map(|it| format!("{}: {}", it.line, it.message)).collect()),
    }
}

#[track_caller]
fn assert_error(keys: &str, files: &[(&str, &[u8])], expected: &str) {
    let errors = load(keys, files).unwrap_err();
    assert!(matches!(&errors[..], [only] if only.starts_with(expected)), "{errors:#?}");
}

/// Checks that the plan can be written and loaded again without any other file.
fn assert_self_contained(plan: &Plan) {
    let again = load_text(&to_toml(plan)).unwrap_or_else(|problems| panic!("{problems}"));
    assert_eq!(*again.plan, *plan);
}

#[test]
fn the_lines_of_a_sample_file_become_part_of_the_plan() {
    let keys = "samples = 'a.txt'\nheaders = { 'trace.id' = '{uuid}' }\ntimestamp = '{now}'";
    let plan = load(keys, &[("a.txt", "\u{feff}one \r\n\n\"two\"".as_bytes())]).unwrap();
    let shop = &plan.producers["shop"];
    assert_eq!(shop.samples.iter().map(|it| &*it.0).collect::<Vec<_>>(), ["one ", "\"two\""]);
    assert_eq!((shop.records, &*shop.value.0), (2, "{sample}"));
    assert_self_contained(&plan);
}

#[test]
fn only_the_lines_that_are_sent_are_read() {
    let large = "0123456789\n".repeat(100_000);
    let files = [("a.txt", large.as_bytes())];
    assert_eq!(
        load("samples = 'a.txt'\nrecords = 3", &files).unwrap().producers[0].samples.len(),
        3
    );
    assert_error("samples = 'a.txt'", &files, "6: a.txt is too large");
    assert_error(
        "samples = 'a.txt'\nrecords = 60000",
        &files,
        "6: the samples and schemas are too large",
    );
}

#[test]
fn a_bad_sample_file_is_reported_with_its_line() {
    let files: [(&str, &[u8]); 4] = [
        ("a.jsonl", b"{\"id\": 1}\n\n{\"key\": 2}\n"),
        ("binary", b"a\n\xff\n"),
        ("blank", b"\n"),
        ("../secret", b"a"),
    ];
    for (keys, expected) in [
        (
            "samples = 'a.jsonl'\nkey = '{sample.id}'",
            "6: a.jsonl:3: `key` of record 1: the sample has no field `id`",
        ),
        (
            "samples = 'a.jsonl'\nvalue-format = 'long'",
            "6: a.jsonl:1: `value` of record 0: expected an integer",
        ),
        ("samples = 'b.jsonl'\nkey = '{sample.id}'", "6: cannot read b.jsonl: No such file"),
        ("samples = '../secret'", "6: cannot read ../secret: it is outside"),
        ("samples = '.'", "6: cannot read .: it is not a regular file"),
        ("samples = 'binary'", "6: binary:2: the line is not UTF-8"),
        ("samples = 'blank'", "6: blank is empty"),
    ] {
        assert_error(keys, &files, expected);
    }
}

#[test]
fn bad_templates_and_formats_are_reported_at_their_key() {
    for (keys, expected) in [
        ("value = '{sample}'", "7: `value` of record 0: the producer has no `samples`"),
        ("headers.at = '{now-soon}'", "7: unknown placeholder `{now-soon}`"),
        ("headers.retrial = 'a'", "7: the header `retrial` is reserved"),
        ("timestamp = 'today'", "7: `timestamp` of record 0: expected milliseconds"),
        ("value-format = 'utf8'", "7: unknown format `utf8`"),
        ("key-format = 'int'", "7: `key-format` has no effect"),
        (
            "value-format = 'hex'\nsamples = [\n'00',\n'0g']",
            "10: `value` of record 1: expected pairs",
        ),
    ] {
        assert_error(&format!("records = 2\n{keys}"), &[], expected);
    }
}

const ORDER: &str = r#"{"type": "record", "name": "Order", "fields": [
  {"name": "id", "type": "long"}]}"#;

#[test]
fn a_schema_becomes_part_of_the_plan_with_its_imports() {
    let order = "syntax = \"proto3\";\nimport \"common/money.proto\";\nimport \"google/protobuf/empty.proto\";\n\
                 message Other {}\nmessage Order { Money total = 1; }";
    let files: [(&str, &[u8]); 3] = [
        ("proto/shop/order.proto", order.as_bytes()),
        ("proto/common/money.proto", b"syntax = 'proto3'; message Money { int64 cents = 1; }"),
        ("order.avsc", ORDER.as_bytes()),
    ];
    let keys = "records = 1\nvalue = '{\"total\": {\"cents\": 5}}'\n\
                value-format = { schema = 'proto/shop/order.proto', message = 'Order' }\n\
                [services.registry]\nkind = 'schema-registry'\nsubjects.invoices-value = 'order.avsc'";
    let plan = load(keys, &files).unwrap();
    let Format::Schema(schema) = &plan.producers["shop"].value_format else { panic!("{plan:?}") };
    assert_eq!(
        schema.files.keys().collect::<Vec<_>>(),
        ["proto/shop/order.proto", "common/money.proto"]
    );
    assert_eq!(plan.services["registry"].port, 8081);
    assert_self_contained(&plan);
}

#[test]
fn bad_schemas_and_registries_are_reported_with_file_line_and_key() {
    let files: [(&str, &[u8]); 8] = [
        ("order.avsc", ORDER.as_bytes()),
        ("a.jsonl", b"{\"id\": 1}\n{\"id\": \"2\"}\n"),
        ("comma.avsc", b"{\n\"type\": \"int\",\n}"),
        ("unknown.avsc", b"\"Money\""),
        ("type.proto", b"syntax = 'proto3';\nmessage A {\n  Money a = 1;\n}"),
        ("import.proto", b"syntax = 'proto3';\nimport 'gone.proto';"),
        ("cycle.json", b"{\"items\": {\"$ref\": \"cycle.json\"}}"),
        ("type.json", b"{\"type\": \"text\"}"),
    ];
    let registry = "[services.registry]\nkind = 'schema-registry'";
    for (keys, expected) in [
        (
            "value-format = 'order.avsc'\nsamples = 'a.jsonl'",
            "8: a.jsonl:2: `value` of record 1: `id`: expected long, found \"2\"",
        ),
        ("value-format = 'gone.avsc'", "7: cannot read gone.avsc"),
        ("value-format = 'comma.avsc'", "7: comma.avsc:3:1: trailing comma"),
        ("value-format = 'unknown.avsc'", "7: unknown.avsc: Unknown primitive type: Money"),
        ("value-format = 'type.proto'", "7: type.proto:3:3: name 'Money' is not defined"),
        ("value-format = 'import.proto'", "7: import.proto:2:1: import 'gone.proto' not found"),
        ("value-format = 'cycle.json'", "7: cycle.json is part of a cycle"),
        ("value-format = 'type.json'", "7: type.json: `type`: "),
        (
            "value-format = { schema = 'order.avsc', message = 'A' }",
            "7: order.avsc: only a Protobuf",
        ),
        (&format!("{registry}\nsubjects.a = 'comma.avsc'"), "9: comma.avsc:3:1"),
        (&format!("{registry}\nsubjects.a = 'a.jsonl'"), "9: `a.jsonl` is not a schema"),
        (&format!("{registry}\nstatus = 201"), "9: `status` does not apply"),
        (
            &format!("{registry}\n[services.other]\nkind = 'schema-registry'"),
            "10: a scenario has at most one",
        ),
        ("[services.mail]\nsubjects.a = 'order.avsc'", "8: `subjects` has no effect"),
    ] {
        assert_error(&format!("records = 2\n{keys}"), &files, expected);
    }
}

#[test]
fn stories_and_copies_of_rows_are_checked() {
    let server = "records = 1\n[servers.db]\nkind = 'postgres'\ncopies.ORD-2 = 'ORD-1'";
    assert_error(server, &[], "9: `ORD-2` is the same for every copy");
    let caller = "records = 1\n[servers.web]\nprogram = ['true']\nport = 80\n[callers.user]\ncall = 'POST http://web/'\nrequests = 4\n\
                  samples = ['[{i}, 1]', '[{i}]']\nbody = '{sample.1}'";
    assert_error(caller, &[], "14: unknown placeholder `{sample.1}`");
    let plan = load(&caller.replace("sample.1", "sample.0"), &[]).unwrap();
    assert_self_contained(&Plan { folder: ".".into(), ..plan });
}

#[test]
fn mistakes_in_queries_of_sqlite_files_are_reported() {
    let found = load_text(
        r#"
scenario = 1
title = "what a file cannot say of SQLite"
[topics.orders]
[groups.audit]
topics = ["orders"]
[groups.billing]
topics = ["orders"]
program = ["python3", "billing.py"]
effect = [
    { rows = "select order from invoices", in = "billing.db" },
    { rows = "attach 'other.db' as other", in = "../billing.db" },
    { rows = "select id from invoices", in = "billing" },
]
[[expect]]
of = "billing"
in = "billing.db"
query = "select 1"
result = "1"
[[expect]]
of = "audit/1"
in = "audit.db"
query = "select 1"
result = "1"
[[expect]]
of = "orders"
in = "billing.db"
result = "1"
"#,
    );
    insta::assert_snapshot!(found.expect_err("nothing of this is possible").to_string());
}

#[test]
fn records_with_a_schema_are_decoded_for_the_history_and_the_final_state() {
    let scenario = load_text(
        r#"
scenario = 1
title = "a trial"
expect = [{ of = "orders", result = "0|{\"count\":2}\n1|{\"count\":1}" }]
services.registry.kind = "schema-registry"
[topics.orders]
[producers.shop]
topic = "orders"
records = 3
key = "{i%2}"
key-format = { schema = "key.avsc", files = { "key.avsc" = '"int"' } }
value = '{"count": {i}}'
value-format = { schema = "a.proto", files = { "a.proto" = "message A { optional int32 count = 1; }" } }
"#,
    );
    let trial = retrial_trial::run_trial(&scenario.unwrap().plan, None, 1);
    assert!(trial.passed(), "{:?}", trial.expectation_results);
    let last = trial.history.events.iter().rev().find_map(|event| match event.kind.program()? {
        ProgramEvent::Serialised { record, content } => Some(format!("{record}: {content}")),
        _ => None,
    });
    assert_eq!(last.unwrap(), r#"shop#2: key 0, value {"count":2}"#);
}
