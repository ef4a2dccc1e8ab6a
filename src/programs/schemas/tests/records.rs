//! Tests the records that generators make.

use retrial_plan::{Format, ProducerPlan, TextTemplate};

use crate::Schemas;
use retrial_plan::payloads::{Generated, Generator};

/// 2026-01-01T00:00:01.500Z
const NOW: i64 = 1_767_225_601_500;

fn template(text: &str) -> TextTemplate {
    TextTemplate(text.to_owned())
}

fn plan(value: &str, value_format: Format) -> ProducerPlan {
    ProducerPlan { value: template(value), value_format, records: 3, ..ProducerPlan::default() }
}

fn record(plan: &ProducerPlan, number: u64) -> Generated {
    Generator::new("shop", plan, &mut Schemas::default()).unwrap().generate(number, NOW).unwrap()
}

fn text(bytes: Option<Vec<u8>>) -> String {
    String::from_utf8(bytes.unwrap()).unwrap()
}

#[test]
fn a_uuid_depends_on_the_producer_and_the_number_only() {
    let uuid = |producer, number, now| {
        let generator =
            Generator::new(producer, &plan("{uuid}", Format::Text), &mut Schemas::default())
                .unwrap();
        text(generator.generate(number, now).unwrap().value)
    };
    assert_eq!(uuid("shop", 1, 0), uuid("shop", 1, NOW));
    assert_ne!(uuid("shop", 1, 0), uuid("shop", 2, 0));
    assert_ne!(uuid("shop", 1, 0), uuid("web", 1, 0));
    assert_eq!(uuid::Uuid::parse_str(&uuid("shop", 1, 0)).unwrap().get_version_num(), 4);
}

#[test]
fn times_are_those_of_the_producers_clock() {
    let mut plan = plan("{now} {now-1500ms} {millis} {millis+1s}", Format::Text);
    plan.timestamp = Some(template("{now-1h}"));
    let record = record(&plan, 0);
    assert_eq!(record.timestamp, Some(NOW - 3_600_000));
    assert_eq!(
        text(record.value),
        "2026-01-01T00:00:01.500Z 2026-01-01T00:00:00.000Z 1767225601500 1767225602500"
    );
}

#[test]
fn samples_repeat_and_supply_the_fields_of_other_templates() {
    let mut plan = plan("{sample}", Format::Text);
    plan.samples = vec![
        template(r#"{"id": {i}, "by": {"name": "ada"}, "at": 5, "note": "{sample} {other}"}"#),
        template(r#"{"id": {i}, "by": {"name": "bo"}, "at": "1970-01-01T01:00:00.007+01:00"}"#),
    ];
    plan.key = Some(template("{sample.by.name}"));
    plan.headers.insert("order".to_owned(), template("order-{sample.id}"));
    plan.timestamp = Some(template("{sample.at}"));
    let second = record(&plan, 1);
    assert_eq!((text(second.key).as_str(), second.timestamp), ("bo", Some(7)));
    let third = record(&plan, 2);
    assert_eq!(third.headers, [("order".to_owned(), "order-2".to_owned())]);
    assert_eq!(
        text(third.value),
        r#"{"id": 2, "by": {"name": "ada"}, "at": 5, "note": "{sample} {other}"}"#
    );
}

#[test]
fn binary_formats_give_their_bytes() {
    let bytes = |value, format| record(&plan(value, format), 2).value.unwrap();
    assert_eq!(bytes("00 fF 0{i}", Format::Hex), [0, 255, 2]);
    assert_eq!(bytes("AP8=", Format::Base64), [0, 255]);
    assert_eq!(bytes("-{i}", Format::Int), [255, 255, 255, 254]);
    assert_eq!(bytes("{i}56", Format::Long), [0, 0, 0, 0, 0, 0, 1, 0]);
}

#[test]
fn validation_finds_the_first_record_that_cannot_be_made() {
    let plan = ProducerPlan { records: 11, ..plan("0{i}", Format::Hex) };
    let invalid =
        Generator::new("shop", &plan, &mut Schemas::default()).unwrap().validate().unwrap_err();
    assert_eq!(
        invalid.message,
        "`value` of record 10: expected pairs of hexadecimal digits, found `010`"
    );
}
