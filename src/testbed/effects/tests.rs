//! Tests attribution by feeding a tracker records and effects as a trial would.

use retrial_history::{Delivery, ProgramEvent, RecordId};
use retrial_plan::{EffectPlan, Observable, TextTemplate};
use retrial_types::{Offset, TopicPartition};

use crate::{Call, Process, Tracker};

const UNKNOWN: &str = "unknown";
const ORDER: &str = r#"{"id": {i}, "quantity": 2, "version": 1}"#;

fn effect(visible: Observable) -> EffectPlan {
    EffectPlan { observable: visible, id: None, is_alternative: false }
}

fn line(pattern: &str) -> EffectPlan {
    effect(Observable::Line(pattern.to_owned()))
}

fn topic(name: &str) -> EffectPlan {
    effect(Observable::Topic(name.to_owned()))
}

fn member(number: u32) -> Process {
    Process { machine: format!("billing/{number}").into(), start: 1 }
}

fn id(producer: &str, number: u64) -> RecordId {
    RecordId { producer: producer.into(), number, attempt: 1 }
}

fn at(topic: &str, offset: u64, record: RecordId) -> Delivery {
    Delivery {
        partition: TopicPartition::new(topic, 0),
        offset: Offset(offset as i64),
        record: Some(record),
    }
}

/// Abbreviates events. An effect is shown as its record's offset, with the topic unless that is `orders`.
fn short(events: impl IntoIterator<Item = ProgramEvent>) -> String {
    let place = |of: &Delivery| {
        format!("{}{}", of.partition.topic.as_str().replace("orders", ""), of.offset)
    };
    let all = events.into_iter().filter_map(|event| match event {
        ProgramEvent::Observed { of, .. } => Some(place(&of)),
        ProgramEvent::Forwarded { of, copy } => Some(format!("{}>{copy}", place(&of))),
        ProgramEvent::ProcessingFailed { offset, error, .. } => Some(format!("{offset}: {error}")),
        ProgramEvent::Uncertain { .. } => Some(UNKNOWN.to_owned()),
        _ => None,
    });
    all.collect::<Vec<_>>().join(" ")
}

struct Group(Tracker);

impl Group {
    fn new(effects: &[EffectPlan], topics: &[&str]) -> Self {
        Group(
            Tracker::new(effects, topics.iter().map(|topic| (*topic).to_owned()).collect())
                .unwrap(),
        )
    }

    /// Makes a group whose first member has received 13 records.
    fn with(effects: &[EffectPlan], key: &str, value: &str) -> Self {
        let mut group = Group::new(effects, &["orders"]);
        for number in 0..13 {
            let [key, value] =
                [key, value].map(|text| TextTemplate(text.to_owned()).render(number));
            group.receive(number, &key, value.as_bytes());
        }
        group
    }

    fn receive(&mut self, number: u64, key: &str, value: &[u8]) {
        self.0.on_receive(
            &member(1),
            &at("orders", number, id("shop", number)),
            key.as_bytes(),
            value,
        );
    }

    fn print(&mut self, line: &str) -> String {
        short(self.0.on_line(&member(1), line))
    }

    fn send(&mut self, by: u32, number: u64, topic: &str, key: &str, value: &str) -> String {
        short(self.0.on_send(
            &member(by),
            &id("billing", number),
            topic,
            key.as_bytes(),
            value.as_bytes(),
        ))
    }

    fn finish(&mut self) -> String {
        short(self.0.finish().into_iter().map(|(_, event)| event))
    }
}

/// Checks which records each text identifies, using a new group for each.
#[track_caller]
fn check(key: &str, value: &str, table: &[(&str, &str)]) {
    for (text, named) in table {
        let mut group = Group::with(&[line("charged {record}")], key, value);
        assert_eq!(group.print(&format!("charged {text}")), *named, "{text}");
    }
}

#[test]
fn a_number_is_an_id_alone_or_under_its_name() {
    check(
        "",
        ORDER,
        &[
            (r#"{"id": 1, "quantity": 2, "version": 1}"#, "1"),
            ("{'id': 2, 'quantity': 2, 'version': 1}", "2"),
            ("2", "2"),
            ("order 3 amount 7", "3"),
            ("order-3", "3"),
            ("Order{id=3, total=4}", "3"),
            (r#"{"total": 4, "orderId": 3, "at": "12:00:05"}"#, "3"),
            (r#"{"event": "{\"id\":3,\"total\":4}"}"#, "3"),
            ("<order><id>3</id><total>4</total></order>", "3"),
        ],
    );
}

#[test]
fn a_number_that_may_be_something_else_is_never_attributed() {
    check(
        "",
        ORDER,
        &[
            ("5 orders", UNKNOWN),
            ("3 4", UNKNOWN),
            ("3 2", UNKNOWN),
            ("order 3 and 4", UNKNOWN),
            ("ids=3,4", UNKNOWN),
            ("id=3 4 items", UNKNOWN),
            ("id=3, 4 items", UNKNOWN),
            ("[3, 1999]", UNKNOWN),
            (r#"{"total": 3}"#, UNKNOWN),
            (r#"{"quantity": 2}"#, UNKNOWN),
            (r#"{"id": -1}"#, UNKNOWN),
            (r#"{"id": 4, "order_id": 3}"#, UNKNOWN),
            (r#"{"id": 99, "total": 3}"#, UNKNOWN),
        ],
    );
}

#[test]
fn other_unique_fields_do_not_disturb_the_id() {
    let value =
        r#"{"id": {i}, "cents": {i}0, "customer": {"id": {i%3}}, "at": "2026-01-01T00:00:{i}Z"}"#;
    check(
        "",
        value,
        &[
            (r#"{"id": 2, "cents": 40}"#, "2"),
            (r#"{"id": 2, "at": "2026-01-01T00:00:5Z"}"#, "2"),
            (r#"{"order": {"id": 5, "customer": {"id": 2}}}"#, "5"),
            (r#"{"customer_id": 2}"#, UNKNOWN),
            ("10", "10"),
        ],
    );
    check(
        "",
        r#"{"seq": {i}, "size": {i%3}}"#,
        &[(r#"{"attempt": 1, "seq": 7}"#, "7"), ("7", "7")],
    );
    check(
        "",
        r#"{"id": "order-{i}", "parent": "order-{i%2}"}"#,
        &[("order-1", "1"), (r#"{"parent":"order-1","id":"order-5"}"#, "5")],
    );
}

#[test]
fn a_code_counts_anywhere_but_only_whole() {
    check(
        "customer-{i%2}",
        "order-{i}",
        &[
            ("order-1", "1"),
            ("order-12.", "12"),
            ("order-3 for customer-1, 5 EUR", "3"),
            ("invoice-order-3.pdf", "3"),
            (r#"{"text": "paid\norder-3"}"#, "3"),
            ("order-100", UNKNOWN),
            ("customer-1", UNKNOWN),
        ],
    );
    check("k{i}", "same", &[("k7", "7"), ("k7 same", "7")]);
    check("k{i%3}", "{i}", &[("k1 7", "7"), ("k0 7", UNKNOWN)]);
    check("", "{i},2,paid", &[("7", "7"), ("7,2,paid", "7")]);
    check(
        "",
        &format!("{} order-{{i}} v1", "lorem ipsum 4 ".repeat(500)),
        &[("order-7 by v1", "7")],
    );
}

#[test]
fn an_effect_covers_a_batch_if_its_ids_stand_side_by_side() {
    check(
        "customer-{i}",
        "order-{i}",
        &[
            ("order-1 order-2, order-4", "1 2 4"),
            ("['order-1', 'order-2'] for customer-1", "1 2"),
            ("orders: order-1, order-2", "1 2"),
            ("the batch order-1, order-2", "1 2"),
            (r#"{"order-1": 5, "order-2": 7}"#, "1 2"),
            ("orders-0@1 orders-0@2", "1 2"),
            ("[]", ""),
            ("order-2 after order-1", UNKNOWN),
            ("order-2 for customer-1", UNKNOWN),
            ("order-1 at orders-0@1", "1"),
            ("order-1 up to orders-0@2", UNKNOWN),
            ("order-1..order-4", UNKNOWN),
            ("order-1 order-1", UNKNOWN),
        ],
    );
    check(
        "",
        ORDER,
        &[
            ("[3, 4]", "3 4"),
            (r#"{"count": 2, "ids": [3, 4]}"#, "3 4"),
            (r#"[{"id": 3, "quantity": 2}, {"id": 4, "quantity": 2}]"#, "3 4"),
        ],
    );
    let mut group = Group::with(&[line("charged {*}: {records}")], "", ORDER);
    assert_eq!(group.print("charged 3 orders: 5 6 6"), "5 6 6");
}

#[test]
fn the_scenario_can_name_the_field() {
    let named = |id: &str| [EffectPlan { id: Some(id.to_owned()), ..topic("invoices") }];
    let mut group = Group::with(&named("source"), "", ORDER);
    assert_eq!(group.send(1, 0, "invoices", "7", r#"{"id": 4, "source": 3}"#), "3");
    assert_eq!(group.send(1, 1, "invoices", "", r#"{"id": 4}"#), UNKNOWN);
    let mut group = Group::with(&named("number"), "", r#"{"id": {i}, "number": 1{i}}"#);
    assert_eq!(group.send(1, 0, "invoices", "", "12"), "2");
}

#[test]
fn ids_are_found_in_binary_values() {
    type Encode = fn(u8) -> Vec<u8>;
    // The bytes around each id are letters and digits.
    let table: [(Encode, &str); 8] = [
        (|i| [&b"\0\0\0\0\x01\x0eorder-"[..], &[b'0' + i], b"0"].concat(), "order-3"),
        (|i| [&b"\x0a\x07order-"[..], &[b'0' + i], b"8\x02"].concat(), "order-3"),
        (
            |i| format!("H0000000{i}-0000-4000-8000-00000000000aa").into_bytes(),
            "00000003-0000-4000-8000-00000000000a",
        ),
        (|i| vec![0, 0, 0, 0, 1, 2 * i, 4], "3"),
        (|i| vec![0, 0, 0, 0, 1, 0, 0x10, 2, 0x18, i], "3"),
        (|i| u64::from(i).to_be_bytes().to_vec(), "3"),
        (|i| vec![0x08, i, 0x10, 2], "3"),
        (|i| [&b"\xff\xfeorder-"[..], &[b'0' + i], b"\xff"].concat(), r"b'\xff\xfeorder-3\xff'"),
    ];
    for (encode, text) in table {
        let mut group = Group::new(&[line("charged {record}"), topic("copies")], &["orders"]);
        (1..6).for_each(|number| group.receive(number.into(), "", &encode(number)));
        assert_eq!(group.print(&format!("charged {text}")), "3", "{text}");
        assert_eq!(
            short(group.0.on_send(&member(1), &id("billing", 0), "copies", b"", &encode(4))),
            "4"
        );
    }
}

#[test]
fn an_id_that_a_later_record_shares_is_uncertain_in_the_end() {
    for (text, in_the_end) in [("customer-0", UNKNOWN), ("order-0 for customer-0", "")] {
        let mut group = Group::new(&[line("charged {record}")], &["orders"]);
        group.receive(0, "customer-0", b"order-0");
        assert_eq!(group.print(&format!("charged {text}")), "0");
        group.receive(1, "customer-0", b"order-1");
        assert_eq!(group.finish(), in_the_end);
    }
}

#[test]
fn the_numbers_of_customers_do_not_count_for_orders() {
    for (printed, in_the_end) in [([0, 1, 0], UNKNOWN), ([0, 1, 2], "")] {
        let mut group = Group::with(&[line("charged {record}")], "{i%2}", "{i}");
        for number in printed {
            group.print(&format!("charged {number}"));
        }
        assert_eq!(group.finish(), in_the_end);
    }
}

#[test]
fn a_record_that_is_twice_in_the_log_is_one_record() {
    let mut group = Group::with(&[line("charged {record}")], "", "order-{i}");
    let resent = RecordId { attempt: 2, ..id("shop", 3) };
    group.0.on_receive(&member(1), &at("orders", 13, resent), b"", b"order-3");
    assert_eq!([0; 3].map(|_| group.print("charged order-3")), ["3", "13", "13"]);
    group.receive(3, "", b"order-3");
    assert_eq!(group.print("charged order-3"), "3");
    assert_eq!(group.finish(), "");
}

#[test]
fn an_effect_names_only_records_of_its_machine_and_its_topics() {
    let mut group = Group::with(&[line("charged {record}")], "", ORDER);
    group.0.on_receive(&member(1), &at("customers", 0, id("crm", 0)), b"", br#"{"id": 3}"#);
    assert_eq!(group.print("charged 3"), "3");
    assert_eq!(short(group.0.on_line(&member(2), "charged 3")), UNKNOWN);
    let mut group = Group::new(&[line("charged {record}")], &["orders", "refunds"]);
    group.receive(0, "", br#"{"id": 3}"#);
    group.0.on_receive(
        &member(1),
        &at("refunds", 0, id("desk", 0)),
        b"",
        br#"{"id": 3, "why": "late"}"#,
    );
    assert_eq!(group.print(r#"charged {"id": 3, "why": "late"}"#), "refunds0");
    assert_eq!(group.print("charged 3"), UNKNOWN);
}

#[test]
fn a_pattern_matches_the_whole_line() {
    let mut group = Group::with(&[line("charged {record}")], "", "order-{i}");
    for text in ["uncharged order-3", "not charged order-3", "12:00 INFO charged order-3"] {
        assert_eq!(group.print(text), "");
    }
    let [(_, ProgramEvent::Uncertain { reason, .. })] = &group.0.finish()[..] else {
        panic!("no doubt")
    };
    assert!(reason.contains("`uncharged order-3` matches in part"), "{reason}");
    let mut group = Group::with(&[line("{*} INFO charged {record} in {*} ms")], "", ORDER);
    assert_eq!(group.print("7 INFO charged 3 in 4 ms"), "3");
    assert_eq!(group.print("7 INFO charged 5 in 4 ms, but failed"), "");
    assert_eq!(group.finish(), "");
    let mut group =
        Group::with(&[line("[{topic}/{partition}] {offset}"), line("at {offset}")], "", "same");
    assert_eq!([group.print("[orders/0] 8"), group.print("at 9")], ["8", "9"]);
}

#[test]
fn a_line_with_other_words_than_the_rest_may_not_be_a_success() {
    let mut group = Group::with(&[line("charged {record}")], "", "order-{i}");
    assert_eq!(group.print("charged order-1 for 5 EUR"), "1");
    assert_eq!(group.print("charged order-2 for 7 EUR"), "2");
    assert_eq!(group.print("charged order-3 for 7 EUR failed: timeout"), "unknown 3");
    let mut group = Group::new(&[line("charged {record}")], &["orders"]);
    for (number, value) in [(0, "order-0 gift"), (1, "order-1")] {
        group.receive(number, "", value.as_bytes());
        assert_eq!(group.print(&format!("charged {value}")), number.to_string());
    }
}

#[test]
fn a_line_counts_for_the_longest_pattern_that_it_matches() {
    let mut group = Group::with(
        &[line("charged {record} too late"), line("charged {record}")],
        "",
        "order-{i}",
    );
    let events = group.0.on_line(&member(1), "charged order-1 too late");
    assert!(matches!(events[..], [_, ProgramEvent::Observed { effect: 0, .. }]), "{events:?}");
}

#[test]
fn a_torn_line_is_not_attributed() {
    let group = || Group::with(&[line("charged {record}")], "", "order-{i}");
    assert_eq!(short(group().0.on_unterminated_line("charged order-1")), UNKNOWN);
    assert_eq!(short(group().0.on_unterminated_line("waiting")), "");
    assert_eq!(group().print("charged charged order-1"), UNKNOWN);
}

#[test]
fn a_call_counts_if_its_whole_path_matches_and_it_is_accepted() {
    let calls = ["POST http://pay/charges", "PUT http://pay/orders/{record}/paid"];
    let mut group =
        Group::with(&calls.map(|call| effect(Observable::Call(call.to_owned()))), "", ORDER);
    let call = |line, body: &'static str| Call {
        service: "pay",
        line,
        body: body.as_bytes(),
        is_form: false,
    };
    for (line, body, named) in [
        ("POST /charges", r#"{"id": 3}"#, "3"),
        ("POST /charges/?order%5Fid=4&cents=5", "", "4"),
        ("POST /charges-refunds", "3", ""),
        ("POST /charges/3/refund", "3", ""),
        ("GET /charges", "3", ""),
        ("PUT /orders/5/paid", r#"{"id": 6}"#, "5"),
    ] {
        assert_eq!(short(group.0.on_call(&member(1), call(line, body))), named, "{line}");
    }
    assert_eq!(
        short(group.0.on_rejected_call(&member(1), call("POST /charges", "7"), 503)),
        "7: POST /charges got 503"
    );
    assert_eq!(group.finish(), "");
}

#[test]
fn a_record_is_processed_when_it_has_all_required_effects_or_an_alternative() {
    let effects = [
        line("charged {record}"),
        line("mailed {record}"),
        EffectPlan { is_alternative: true, ..line("dead {record}") },
    ];
    let mut group = Group::with(&effects, "", "order-{i}");
    let lines = [
        "charged order-1",
        "charged order-1",
        "mailed order-1",
        "mailed order-1",
        "charged order-1",
        "dead order-2",
    ];
    let completes = lines.map(|line| {
        matches!(group.0.on_line(&member(1), line).last(), Some(ProgramEvent::Processed { .. }))
    });
    assert_eq!(completes, [false, false, true, true, false, true]);
}

#[test]
fn a_record_stays_the_same_work_through_retry_topics() {
    let mut group = Group::new(&[line("charged {record}")], &["orders", "retry"]);
    (2..4).for_each(|number| group.receive(number, "", format!("order-{number}").as_bytes()));
    let copy = r#"{"attempt": 1, "payload": "order-3"}"#;
    assert_eq!(group.send(1, 0, "retry", "", copy), "3>billing#0");
    assert_eq!(
        short(group.0.on_receive(
            &member(2),
            &at("retry", 0, id("billing", 0)),
            b"",
            copy.as_bytes()
        )),
        ""
    );
    // The scenario does not list this topic, so only its consumer shows that it is a retry topic.
    assert_eq!(group.send(2, 1, "later", "", copy), "");
    let received =
        group.0.on_receive(&member(1), &at("later", 0, id("billing", 1)), b"", copy.as_bytes());
    assert_eq!(short(received), "retry0>billing#1");
    assert_eq!(group.print("charged order-3"), "later0");
    assert_eq!(group.send(1, 2, "later", "", "order-2"), "2>billing#2");
    assert_eq!(group.finish(), "");
    assert_eq!(group.send(1, 3, "retry", "", "try again"), UNKNOWN);
}

/// Returns the reason of the only `Uncertain` event.
fn reason(events: impl IntoIterator<Item = ProgramEvent>) -> String {
    let reasons = events.into_iter().filter_map(|event| match event {
        ProgramEvent::Uncertain { reason, .. } => Some(reason.to_string()),
        _ => None,
    });
    reasons.collect()
}

#[test]
fn a_second_field_that_may_be_the_id_is_uncertain_until_the_scenario_names_one() {
    let run = |id: Option<&str>, value: &str, others: [u64; 6]| {
        let effects = [EffectPlan { id: id.map(str::to_owned), ..topic("out") }];
        let mut group = Group::with(&effects, "", value);
        let named = (0..).zip(others).map(|(own, other)| {
            group.send(1, own, "out", "", &format!(r#"{{"id": {own}, "made_from": {other}}}"#))
        });
        let named = named.collect::<Vec<_>>().join(" ");
        (named, reason(group.0.finish().into_iter().map(|(_, event)| event)))
    };
    for sources in [[0, 1, 2, 3, 5, 5], [0, 2, 4, 1, 3, 5], [2, 2, 2, 5, 5, 5]] {
        let (_, reason) = run(None, ORDER, sources);
        assert!(reason.contains(r#"id = "made_from""#), "{sources:?}: {reason}");
    }
    assert_eq!(
        run(Some("made_from"), ORDER, [0, 1, 2, 3, 5, 5]),
        ("0 1 2 3 5 5".into(), String::new())
    );
    assert_eq!(run(Some("id"), ORDER, [0, 1, 2, 3, 5, 5]), ("0 1 2 3 4 5".into(), String::new()));
    assert_ne!(run(None, r#"{"id": {i}, "size": 5}"#, [0, 1, 2, 3, 5, 5]).1, "");
    // The same reading, a quantity, a constant, and a number that is not an id.
    for others in [[0, 1, 2, 3, 4, 5], [1, 3, 2, 1, 1, 2], [9; 6], [1, 2, 3, 4, 5, 99]] {
        assert_eq!(run(None, ORDER, others).1, "", "{others:?}");
    }
    assert_eq!(run(None, r#"{"id": {i}, "next": 1{i%3}}"#, [10, 11, 12, 10, 11, 12]).1, "");
}

#[test]
fn a_batch_keeps_its_order_unless_it_is_a_map() {
    check(
        "",
        ORDER,
        &[("[4, 2, 3]", "4 2 3"), (r#"[{"id": 4, "quantity": 2}, {"id": 2}]"#, "4 2")],
    );
    check(
        "",
        "order-{i}",
        &[("order-2 order-1", "2 1"), (r#"{"order-10": 5, "order-9": 7}"#, "9 10")],
    );
    let mut group = Group::with(&[line("charged {records}")], "", ORDER);
    assert_eq!(group.print("charged 6 5"), "6 5");
}

#[test]
fn a_record_that_is_twice_in_a_batch_counts_twice() {
    check(
        "{i}",
        ORDER,
        &[
            (r#"{"ids": [3, 4, 4]}"#, "3 4 4"),
            (r#"[{"id": 4, "tags": [7, 8]}, {"id": 3}, {"id": 4, "tags": [7, 8]}]"#, "4 4 3"),
            (r#"[{"id": 4, "line": 1}, {"id": 4, "line": 2}]"#, UNKNOWN),
        ],
    );
    check(
        "order-{i}",
        r#"{"id": "order-{i}"}"#,
        &[
            (
                r#"[{"id": "order-3"}, {"id": "order-4", "at": 7}, {"id": "order-4", "at": 8}]"#,
                "3 4 4",
            ),
            (
                r#"[{"id": "order-3"}, {"id": "order-4", "sku": "hat"}, {"id": "order-4", "sku": "cap"}]"#,
                UNKNOWN,
            ),
            ("order-4 order-4", "4"),
        ],
    );
}

#[test]
fn a_wildcard_hides_a_prefix_but_no_failure() {
    for (first, second, named) in [
        ("12:00:01 INFO", "12:00:02 ERROR not", "4 unknown"),
        ("12:00:01 INFO", "12:00:02 ERROR", "4 unknown"),
        ("INFO successfully", "INFO not", "4 unknown"),
        ("INFO", "INFO would have", "4 unknown"),
        ("Dec 31 INFO main", "Jan  1 INFO worker", "4"),
        ("INFO MainThread", "INFO Thread-1 (run all)", "4"),
        ("[main] INFO a.Billing -", "[error-handler 2] INFO a.Retry -", "4"),
        ("1 WARN", "2 WARN", "4"),
    ] {
        let mut group = Group::with(&[line("{*} charged {record}")], "", ORDER);
        assert_eq!(group.print(&format!("{first} charged 3")), "3");
        assert_eq!(group.print(&format!("{second} charged 4")), named, "{second}");
    }
    let mut group = Group::with(&[line("{*} charged {record}")], "", ORDER);
    assert_eq!(group.print("ERROR not charged 4"), "4 unknown");
    let mut group = Group::with(&[line("charged {record} for {*}")], "", ORDER);
    let lines = ["charged 1 for Bob", "charged 2 for Jane Doe", "charged 3 for Bob: failed"];
    assert_eq!(lines.map(|line| group.print(line)), ["1", "2", "3 unknown"]);
}

#[test]
fn records_that_share_an_id_are_named_as_the_reason() {
    for is_late in [false, true] {
        let effects = [EffectPlan { id: Some("id".to_owned()), ..line("charged {record}") }];
        let mut group = Group::with(&effects, "", ORDER);
        let mut events = Vec::new();
        if is_late {
            events = group.0.on_line(&member(1), "charged 1");
        }
        group.receive(13, "", br#"{"id": 4, "at": 99}"#);
        if !is_late {
            events = group.0.on_line(&member(1), "charged 1");
        }
        events.extend(group.0.finish().into_iter().map(|(_, event)| event));
        let reason = reason(events);
        assert!(reason.contains("several records have the id 4"), "{reason}");
    }
}

#[test]
fn different_effects_of_one_delivery_may_be_parts_of_the_work() {
    for (second, is_redelivered, named) in [
        (r#"{"id": 3, "sku": "hat", "at": 200}"#, false, "3"),
        (r#"{"id": 3, "sku": "cap", "at": 100}"#, false, "unknown 3"),
        (r#"{"id": 3, "sku": "cap", "at": 100}"#, true, "3"),
    ] {
        let mut group = Group::with(&[topic("out")], "", ORDER);
        assert_eq!(group.send(1, 0, "out", "", r#"{"id": 3, "sku": "hat", "at": 100}"#), "3");
        if is_redelivered {
            group.receive(3, "", b"");
        }
        assert_eq!(group.send(1, 1, "out", "", second), named, "{second}");
    }
}

/// Passes results of a query, and abbreviates each change: `+3 by 1` is an effect of offset 3 by the first member.
fn rows(group: &mut Group, caller: u32, result: &[&str]) -> String {
    let result = result.iter().map(|row| format!("{{\"order_id\": {row}}}")).collect();
    let changes =
        group.0.on_rows(0, &"db".into(), result, &[member(1), member(2)], &member(caller).machine);
    let shown = changes.into_iter().map(|change| {
        let events = match &change.events[..] {
            [ProgramEvent::Retracted { of, .. }] => format!("-{}", of.offset),
            _ => format!("+{}", short(change.events)),
        };
        format!("{events} by {}", &change.by.machine["billing/".len()..])
    });
    shown.collect::<Vec<_>>().join(", ")
}

fn group_with_rows() -> Group {
    let query = Observable::Rows { query: String::new(), database: "db".into() };
    let mut group = Group::with(&[effect(query)], "", ORDER);
    assert_eq!(rows(&mut group, 1, &["99"]), "", "the first result has no effects");
    group
}

#[test]
fn each_copy_of_a_row_is_an_effect_until_it_disappears() {
    let group = &mut group_with_rows();
    assert_eq!(rows(group, 1, &["99", "10", "9"]), "+9 by 1, +10 by 1");
    assert_eq!(rows(group, 1, &["9", "10", "9"]), "+9 by 1");
    assert_eq!(rows(group, 1, &["9", "9", "10, \"state\": \"paid\""]), "", "an update");
    assert_eq!(rows(group, 1, &["9"]), "-10 by 1, -9 by 1");
    assert_eq!(rows(group, 1, &["9", "77"]), "+unknown by 1");
}

#[test]
fn a_row_belongs_to_the_member_that_owes_it() {
    let group = &mut group_with_rows();
    assert_eq!(rows(group, 2, &["3"]), "+3 by 1", "only the first has received it");
    for number in [3, 4] {
        let value = TextTemplate(ORDER.to_owned()).render(number);
        group.0.on_receive(
            &member(2),
            &at("orders", number, id("shop", number)),
            b"",
            value.as_bytes(),
        );
    }
    assert_eq!(rows(group, 1, &["3", "3"]), "+3 by 2", "the first has written its row");
    assert_eq!(
        rows(group, 1, &["3", "3", "4"]),
        "+4 by 1",
        "both owe it, and the first has called"
    );
}

#[test]
fn a_value_of_one_word_identifies_its_record_among_objects() {
    for id in [None, Some("id".to_owned())] {
        let effect = EffectPlan { id, ..line("charged {record}") };
        let mut group = Group::with(&[effect], "", ORDER);
        group.receive(13, "", b"oops");
        assert_eq!(group.print("charged oops"), "13");
        // It could be this record or the one with that id.
        group.receive(14, "", b"7");
        assert_eq!(group.print("charged 7"), UNKNOWN);
    }
}

#[test]
fn a_batch_may_contain_a_value_of_another_format() {
    let mut group = Group::with(&[line("stored [{records}]"), line("posted {record}")], "", ORDER);
    group.receive(13, "", b"oops-1");
    assert_eq!(group.print("stored [3, oops-1, 4]"), "3 13 4");
    assert_eq!(group.print(r#"posted [{"id": 5}, oops-1]"#), "5 13");
    assert_eq!(group.print(r#"posted {"id": 6, "after": "oops-1"}"#), UNKNOWN);
}
