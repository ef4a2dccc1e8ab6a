//! Everything is accounted for: an output is owed, an equal repetition, permitted, or else it ends the pass.

use proptest::{prelude::*, sample::select};
use retrial_plan::Guarantee;

use super::*;
use retrial_attribution::judge::{
    alternatives::{has_subtree, quotes},
    items::whole,
};

pub(super) const ALL: &[u64] = &[0, 1, 2, 3];

/// One of each medium that holds work. `#` is the record's number.
const SINKS: &[&str] = &["POST", "POST/#", "table/#", "topic~bills", "topic~bills/#", "cache/#"];

/// The same, for destinations that the program does not use without a fault.
const OTHERS: &[&str] = &["spare", "spare/#", "refunds/#", "topic~refunds", "DELETE/#"];

/// True if a verdict passes where duplicates are allowed.
pub(super) fn passes(verdict: &str) -> bool {
    verdict.split(", ").all(|part| ["", "Excess"].contains(&part) || part.starts_with("twice"))
}

pub(super) fn write(sink: &str, fields: &str, record: u64) -> String {
    format!("{sink} {fields};").replace('#', &record.to_string())
}

pub(super) const RIGHT: &str = "id=order-# sku=lamp amount=25";

/// Content that no repetition has. Adding the amount again after a redelivery gives 50.
fn wrong() -> impl Strategy<Value = String> {
    let amount = (-3000..3000).prop_filter("a repetition", |amount| ![25, 50].contains(amount));
    let others = &[
        "id=order-# sku=desk amount=25",
        "id=order-# sku=lamp amount=25 refund_of=order-#",
        "id=order-# sku=lamp amount=25 attempt=2",
        "id=order-# sku=lamp amount=25 state=cancelled",
        "id=order-# n=# sku=lamp",
        "id=order-#",
        "payment=pay-77",
    ];
    prop_oneof![
        amount.prop_map(|amount| format!("id=order-# sku=lamp amount={amount}")),
        select(others).prop_map(str::to_owned),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(96))]

    #[test]
    fn only_an_equal_repetition_passes_beside_the_owed_outputs(
        sink in select(SINKS),
        other in prop::option::of(select(OTHERS)),
        wrong in prop::option::weighted(0.7, wrong()),
        before in select(&["", "fault", "fault; #", "fault; @2; #", "fault; calm"][..]),
        record in select(ALL),
    ) {
        let program = |record, _| write("audit", "id=order-#", record) + &write(sink, RIGHT, record);
        let further = write(other.unwrap_or(sink), wrong.as_deref().unwrap_or(RIGHT), record);
        let verdict = judge_with("", program, ALL, &(write(before, "", record) + &further));
        prop_assert_eq!(passes(&verdict), other.is_none() && wrong.is_none(), "{}", verdict);
    }

    #[test]
    fn a_dead_letter_excuses_no_wrong_output(sink in select(&SINKS[..5]), wrong in wrong()) {
        let program = |record, _| write(sink, RIGHT, record);
        let rest = format!("{DEAD_LETTER}; {}", write(sink, &wrong, 3));
        prop_assert!(!passes(&judge_with(PERMITS_DLQ, program, &ALL[..3], &rest)));
    }

    #[test]
    fn a_sum_passes_only_up_to_what_was_delivered(
        (shares, rest) in (prop_oneof![0..3, 20..200], prop_oneof![Just(0), 1..25]),
    ) {
        let last = format!("2; 3; table/0 name=revenue sum={}", 100 + 25 * shares + rest);
        let verdict = judge(sum, ALL, &last);
        prop_assert_eq!(passes(&verdict), 25 * shares + rest <= 50, "{}", verdict);
    }

    #[test]
    fn a_wrong_value_in_place_of_the_right_one_does_not_keep_at_most_once(
        (sink, wrong, times) in (select(&SINKS[..5]), wrong(), 1..3_usize),
    ) {
        let program = |record, _| write(sink, RIGHT, record);
        let spec = Arc::new(spec(&proposal(&plan(""), program).contract, program));
        let rest = format!("3; {}", write(sink, &wrong, 3)).repeat(times);
        let events = fold(&plan(""), Some(&spec), &(steps(program, &ALL[..3], 0) + &rest));
        let is_reported = |kind: &Deviation| events.iter().any(|event| match event {
            ProgramEvent::Deviated { how, .. } => how == kind,
            ProgramEvent::Asked(question) => question.concerns(*kind, None),
            // Under a proposed mask it counts as the right one, so a repetition shows.
            ProgramEvent::Observed { of, .. } => of.offset.0 == 3 && wrong.contains("attempt"),
            _ => false,
        });
        prop_assert!(Deviation::violating(Guarantee::EffectAtMostOnce).iter().any(is_reported));
    }

    #[test]
    fn the_right_value_excuses_no_wrong_one_before_it(
        sink in select(&["POST/#", "table/#", "topic~bills/#"][..]),
        wrong in prop::option::weighted(0.8, wrong()),
        (before, has_draft) in (select(&["", "fault"][..]), any::<bool>()),
    ) {
        let program = |record, now| {
            let draft = write(sink, &format!("{RIGHT} state=new since={now}"), record);
            draft.repeat(has_draft.into()) + &write(sink, RIGHT, record)
        };
        let early = write(sink, wrong.as_deref().unwrap_or(RIGHT), 3);
        let rest = format!("{before}; 3; {early} {}", program(3, 900));
        let verdict = judge_with("", program, &ALL[..3], &rest);
        prop_assert_eq!(passes(&verdict), wrong.is_none(), "{}", verdict);
    }

    #[test]
    fn an_entry_that_the_serial_run_removes_may_remain_only_with_a_waiver(
        (content, is_waived) in (prop_oneof![Just(RIGHT.to_owned()), wrong()], any::<bool>()),
    ) {
        let program = |record, _| write("inbox/#", &format!("{RIGHT}; POST {RIGHT}; inbox/#"), record);
        let lines = if is_waived { "waive.'further writes to inbox' = 'a job removes them'" } else { "" };
        let verdict = judge_with(lines, program, ALL, &write("fault; 3; inbox/#", &content, 3));
        prop_assert_eq!(passes(&verdict), is_waived, "{}", verdict);
    }

    #[test]
    fn a_malformed_record_excuses_only_what_quotes_it(
        (sink, other) in (select(&SINKS[..5]), prop::option::of(select(OTHERS))),
        wrong in prop::option::weighted(0.7, select(&["payment=pay-77", "id=null sku=lamp amount=25"][..])),
    ) {
        let further = write(other.unwrap_or(sink), wrong.unwrap_or("error=cannot~parse~malformed"), 4);
        let program = |record, _| write(sink, RIGHT, record);
        let verdict = judge_with("", program, ALL, &format!("4 malformed; {further}"));
        let is_permitted = other.is_none_or(|other| other.starts_with("topic"));
        prop_assert_eq!(passes(&verdict), wrong.is_none() && is_permitted, "{}", verdict);
    }

    #[test]
    fn one_bad_record_excuses_nothing_for_another(
        (sink, other) in (select(&SINKS[..5]), prop::option::of(select(&OTHERS[..3]))),
        others in select(&["", "5 malformed;"][..]),
    ) {
        let program = |record, _| write(sink, RIGHT, record);
        let further = write(other.unwrap_or(sink), "id=key-49999 amount=999 raw=malformed", 4);
        let verdict = judge_with("", program, ALL, &format!("4 malformed; {others} {further}"));
        prop_assert!(!passes(&verdict), "{}", verdict);
    }

    #[test]
    fn a_bad_record_may_get_the_usual_envelope_and_nothing_else(
        kind in select(&["archived", "paid"][..]),
        further in select(&["", "raw.sku=lamp"][..]),
        has_copy in any::<bool>(),
    ) {
        let program = |record, _| write("POST", "kind=archived raw.id=order-# raw.n=# raw.sku=lamp", record);
        let raw = if has_copy { "malformed" } else { "key-49999" };
        let verdict = judge_with("", program, ALL, &format!("4 malformed; POST kind={kind} raw={raw} {further}"));
        prop_assert_eq!(passes(&verdict), kind == "archived" && further.is_empty() && has_copy, "{}", verdict);
    }

    #[test]
    fn a_malformed_record_causes_no_work_and_excuses_none_on_another(
        (sink, other) in (select(&SINKS[..5]), prop::option::of(select(&OTHERS[..4]))),
        content in select(&["id=key-49999 sku=lamp amount=25", "id=order-3 amount=-25 why=malformed"][..]),
    ) {
        let program = |record, _| write(sink, RIGHT, record);
        let further = write(other.unwrap_or(sink), content, 4);
        let verdict = judge_with("", program, ALL, &format!("4 malformed; {further}"));
        prop_assert!(!passes(&verdict), "{}", verdict);
    }

    #[test]
    fn a_copy_of_a_malformed_record_excuses_no_other_content_at_a_usual_output(
        sink in select(&SINKS[..5]),
        other in prop::option::of(select(&["amount=25", "amount=-25", "sku=lamp"][..])),
    ) {
        let program = |record, _| write(sink, RIGHT, record);
        let further = write(sink, &format!("raw=malformed {}", other.unwrap_or_default()), 4);
        let verdict = judge_with("", program, ALL, &format!("4 malformed; {further}"));
        prop_assert_eq!(passes(&verdict), other.is_none(), "{}", verdict);
    }

    #[test]
    fn an_unusual_record_excuses_only_its_own_value(
        // No total is known after an unusual record, and the entries of a topic are compared as such.
        (sink, name) in (select(&SINKS[..4]), select(&["sku", "article"][..])),
        value in select(&["", "null", "lampxxxx"][..]),
        written in select(&["null", "lampxxxx", "lamp", "desk"][..]),
        text in select(&["null", "lampxxxx", "desk"][..]),
        amount in select(&["25", "25", "0", "999999"][..]),
    ) {
        let output = |sku: &str, text: &str, amount: &str, record| {
            write(sink, &format!("id=order-# {name}={sku} text=one~{text} amount={amount}"), record)
        };
        let field = if value.is_empty() { String::new() } else { format!("value.sku={value}") };
        let steps = format!("4 unusual {field}; {}", output(written, text, amount, 4));
        let verdict = judge_with("", |record, _| output("lamp", "lamp", "25", record), ALL, &steps);
        let own = if value.is_empty() { "null" } else { value };
        prop_assert_eq!(passes(&verdict), [written, text, amount] == [own, own, "25"], "{}", verdict);
    }

    #[test]
    fn a_dead_letter_gives_an_unusual_record_no_value_that_it_lacks(
        own in select(&["", "value.sku=null", "value.sku=lampxxxx"][..]),
        sku in prop::option::of(select(&["null", "lampxxxx", "lamp", "0"][..])),
        [whole, field] in select(&[
            ["value.record.id=order-4 value.record.n=4 _", "value.record.sku=_"],
            ["value.text=sku:~invalid~{'id':'order-4','n':4_}", ",'sku':'_'"],
            ["value.text={'sku':'is~required'}~in~{id:order-4,n:4_}", ",sku:_"],
            ["value.text=id:~order-4~n:~4_", "~sku:~_"],
            ["value.text=Order(id=order-4,n=4_)", ",sku=_"],
        ][..]),
    ) {
        let copy = whole.replace('_', &sku.map_or(String::new(), |sku| field.replace('_', sku)));
        let steps = format!("4 unusual {own}; topic~dlq value.order=order-4 {copy}");
        let verdict = judge(CHARGE, ALL, &steps);
        let is_same = sku.unwrap_or("null") == own.strip_prefix("value.sku=").unwrap_or("null");
        prop_assert_eq!(passes(&verdict), is_same, "{}", verdict);
    }

    #[test]
    fn only_a_column_may_change_the_type_of_a_copy(
        root in select(&["", "value.", "value.record.", "payload."][..]),
        value in select(&["25", "true", "null"][..]),
        are_literals in any::<[bool; 2]>(),
    ) {
        let [record, copy] = [("value.", are_literals[0]), (root, are_literals[1])].map(|(root, is_literal)| {
            let mut content = content(&format!("{root}id=order-3 {root}amount={value}"));
            content.fields[1].is_literal = is_literal;
            content
        });
        let is_same = root.is_empty() || are_literals[0] == are_literals[1];
        prop_assert_eq!(has_subtree(&whole(&copy), &record), is_same);
    }

    #[test]
    fn a_quoted_record_has_each_value_after_its_own_name(values in Just(["order-3", "3", "lamp"]).prop_shuffle()) {
        let [id, n, sku] = values;
        let text = format!(r#"failed: {{"sku": "{sku}", "id": "{id}", "n": {n}}}"#);
        prop_assert_eq!(quotes(&text, &order(3)), values == ["order-3", "3", "lamp"]);
    }

    #[test]
    fn no_name_excuses_a_destination_that_the_contract_lacks(name in select(&["GET", "cache/#", "spare"][..])) {
        let verdict = judge(CHARGE, ALL, &("fault;".to_owned() + &write(name, "refund=order-#", 3)));
        prop_assert!(!passes(&verdict), "{}", verdict);
    }

    #[test]
    fn a_total_has_no_more_repeated_shares_than_repetitions(shares in 1..5_usize, redeliveries in 0..5_usize) {
        let last = format!("{} table/0 name=revenue sum={}", "3;".repeat(1 + redeliveries), 100 + 25 * shares);
        prop_assert_eq!(passes(&judge(sum, &ALL[..3], &last)), shares <= redeliveries);
    }

    #[test]
    fn the_records_of_one_key_are_sent_in_their_order(
        states in prop::collection::vec(select(&["held", "released"][..]), 2..5),
    ) {
        let send = |state: &str, record| write("topic~funds", &format!("key=order-# value={state}"), record);
        let program = |record, _| send("held", record) + &send("released", record);
        let sends = String::from_iter(states.iter().map(|state| send(state, 3)));
        let is_in_order = states.windows(2).any(|pair| pair == ["held", "released"]);
        let waiver = "waive.'further writes to topic funds' = 'they do no harm'";
        let verdict = judge_with(waiver, program, &ALL[..3], &format!("3; {sends}"));
        prop_assert_eq!(passes(&verdict), is_in_order, "{}", verdict);
    }

    #[test]
    fn a_dead_letter_permits_only_the_outputs_before_it(is_last in any::<bool>(), sink in select(&SINKS[..4])) {
        let program = |record, _| write("audit", "id=order-#", record) + &write(sink, RIGHT, record);
        let mut writes = [write(sink, RIGHT, 3), "dlq id=order-3 n=3 sku=lamp;".into()];
        writes.rotate_left((!is_last).into());
        let rest = format!("3; fault; {}", writes.concat());
        prop_assert_eq!(passes(&judge_with(PERMITS_DLQ, program, &ALL[..3], &rest)), is_last);
    }

    #[test]
    fn a_merged_total_passes_only_up_to_what_was_delivered(rest in prop_oneof![Just(0), 1..25_u64]) {
        let update = |key, sum| format!("topic~billing-store-changelog/{key} key=key-{key} value={sum}");
        let program = |record, _| update(record % 2, 1 + record / 2);
        let verdict = judge_with("", program, ALL, &format!("3; {}", update(1, 3 + rest)));
        prop_assert_eq!(passes(&verdict), rest == 0, "{}", verdict);
    }

    #[test]
    fn a_dead_letter_has_each_value_in_its_own_field(
        values in Just(["order-3", "#", "lamp"]).prop_shuffle(),
        number in select(&["3", "-3", "3.5", "0.3"][..]),
    ) {
        let [id, n, sku] = values.map(|value| value.replace('#', number));
        let letter = format!("3; fault; dlq id={id} n={n} sku={sku}");
        let verdict = judge_with(PERMITS_DLQ, CHARGE, &ALL[..3], &letter);
        prop_assert_eq!(passes(&verdict), letter == DEAD_LETTER, "{}", verdict);
    }
}

#[test]
fn an_id_is_no_copy_of_a_record_whose_other_fields_are_null() {
    let record = content("value.id=order-3 value.amount=null");
    assert!(!quotes("order-3", &record));
    assert!(quotes("{'id': 'order-3'}", &record));
    assert!(!has_subtree(&whole(&content("error=invalid")), &content("value.amount=null")));
}

#[test]
fn a_total_may_pass_through_any_number_but_no_other_name() {
    for (early, expected) in [("name=revenue sum=60", true), ("name=refunds sum=75", false)] {
        let rest = format!("3; table/0 {early}; table/0 name=revenue sum=100");
        assert_eq!(passes(&judge(sum, &ALL[..3], &rest)), expected, "{early}");
    }
}

#[test]
fn the_patch_for_a_dead_letter_that_renames_or_wraps_its_fields_permits_no_other_value() {
    for fields in ["order=order-3 count=3.0 item=lamp", "id=77 text={id:order-3,n:3,sku:lamp}"] {
        let letter = format!("3; fault; dlq {fields}");
        let patch = judge_with(PERMITS_DLQ, CHARGE, &ALL[..3], &letter);
        assert_eq!(judge_with(&patch, CHARGE, &ALL[..3], &letter), "", "{patch}");
        for wrong in
            [letter.replace("lamp", "lamps"), letter.replace("=3", "=-3").replace(":3", ":-3")]
        {
            assert!(!passes(&judge_with(&patch, CHARGE, &ALL[..3], &wrong)), "{patch}: {wrong}");
        }
    }
}

#[test]
fn a_record_has_its_own_share_of_a_count_that_is_flushed_for_several() {
    let update = |count| format!("topic~billing-store-changelog/0 key=all value={count}");
    let program = |_, now| update(now % 100 + 1).repeat(now as usize % 2);
    assert_eq!(judge_with("", program, ALL, &format!("3; {}", update(5))), "Excess");
}

#[test]
fn a_refund_is_shown_with_its_content_until_the_contract_waives_it() {
    let program: Program = |record, _| write("POST", RIGHT, record);
    let spec = Arc::new(spec(&proposal(&plan(""), program).contract, program));
    for sink in ["POST", "spare"] {
        let refund = format!("fault; {sink} id=order-3 sku=lamp amount=-25");
        let events = fold(&plan(""), Some(&spec), &(steps(program, ALL, 0) + &refund));
        let last = format!("{:?}", events.last());
        assert!(last.contains("Unexpected") && last.contains("amount=-25"), "{last}");
        let waiver = format!("waive.'further writes to {sink}' = 'refunds'");
        assert_eq!(judge_with(&waiver, program, ALL, &refund), "");
    }
}

#[test]
fn what_a_correct_program_leaves_after_a_fault_is_expected() {
    let program: Program = |record, _| {
        let steps =
            "cache/# id=order-#; table/# id=order-# state=new; table/# id=order-# state=paid";
        write(steps, "; cache/#", record)
    };
    for (rest, expected) in [
        ("3; table/9 id=order-3 state=new", "Excess"),
        ("3; cache/3 id=order-3", ""),
        ("log line=retrying~order-3", ""),
        ("4 malformed; topic~dlq value=malformed", ""),
    ] {
        assert_eq!(judge(program, ALL, &format!("fault; {rest}")), expected, "{rest}");
    }
    assert!(!passes(&judge(program, ALL, "4 malformed; calm; topic~dlq value=malformed")));
}

#[test]
fn a_bad_record_may_be_put_aside_only_where_the_contract_permits() {
    let (plan, mut contract) = (plan(""), proposal(&plan(""), CHARGE).contract);
    let permitted = contract.permit.shift_remove("topic *").unwrap();
    contract.permit.insert("topic dlq".into(), permitted);
    let spec = Arc::new(spec(&contract, CHARGE));
    for (sink, is_asked) in [("topic~dlq", false), ("topic~refunds", true)] {
        let steps = format!("{} 4 malformed; {sink} raw=malformed", steps(CHARGE, ALL, 0));
        let events = fold(&plan, Some(&spec), &steps);
        assert_eq!(events.iter().any(|event| matches!(event, ProgramEvent::Asked(_))), is_asked);
    }
}

#[test]
fn the_key_of_a_dead_letter_is_no_copy_of_its_record() {
    let program = |record, _| write("POST", RIGHT, record);
    for (value, expected) in [("malformed", true), ("other", false)] {
        let rest =
            format!("4 malformed; topic~dlq key=malformed value.id=key-49999 value.raw={value}");
        assert_eq!(passes(&judge_with("", program, ALL, &rest)), expected, "{value}");
    }
}

#[test]
fn a_bad_record_may_take_the_usual_way() {
    let line: Program = |record, _| format!("POST line=order-{record},key-{},charged", record % 2);
    for (state, expected) in [("charged", true), ("refunded", false)] {
        assert_eq!(
            passes(&judge(line, ALL, &format!("4 keyless; POST line=order-4,,{state}"))),
            expected
        );
    }
    let upsert: Program = |record, _| {
        format!(
            "table/{0} path=/of/key-{0} value.id=order-{record} value.n={record} value.sku=lamp",
            record % 2
        )
    };
    assert_eq!(judge(upsert, ALL, "4 malformed; table/9 path=/of/key-49999 value=malformed"), "");
}

#[test]
fn a_tombstone_may_be_passed_on_or_put_aside_and_causes_nothing_else() {
    let post: Program = |record, _| write("POST", "path=/mails value.id=order-# value.n=#", record);
    for (further, expected) in [
        ("topic~dlq key=key-49999", true),
        ("topic~dlq value.key=key-49999 value.raw=null value.error=empty", true),
        ("topic~refunds key=key-49999 value.amount=-25", false),
        ("POST path=/mails", true),
        ("POST path=/refunds", false),
        ("POST path=/mails value.n=3", false),
    ] {
        let verdict = judge(post, ALL, &format!("4 tombstone; {further}"));
        assert_eq!(passes(&verdict), expected, "{further}: {verdict}");
    }
}

const REJECTS: &str = "[services.pay]\n[[step]]\nat = '1s'\ndo = 'fail-calls'\nnode = 'pay'\nfor = '1s'\nstatus = 422\nrepeats = true";
const PERMITS_REJECTION: &str = "permit.'rejection by POST' = { reason = 'nothing follows' }";

#[test]
fn only_a_line_for_rejections_lets_one_complete_a_record() {
    let program = |record, _| write("POST", RIGHT, record) + &write("audit", "id=order-#", record);
    let rest = format!("3; fault; {}", write("POST/rejects", RIGHT, 3));
    let is_asked = |line: &str| {
        judge_with(&format!("{line}\n{REJECTS}"), program, &ALL[..3], &rest)
            .contains("rejection by POST")
    };
    assert!(is_asked(""));
    assert!(is_asked("permit.'*' = { reason = 'a dead letter' }"));
    assert!(!is_asked(PERMITS_REJECTION));
}

#[test]
fn a_rejection_excuses_a_share_of_another_total_only_with_a_line_for_it() {
    let program = |record, now| write("POST", RIGHT, record) + &sum(record, now);
    let judge = |line: &str, rest: &str| {
        let rest = format!("3; fault; {} {rest}", write("POST/rejects", RIGHT, 3));
        judge_with(&format!("{line}\n{REJECTS}"), program, &ALL[..3], &rest).replace("lost 3", "")
    };
    assert!(judge("", "").contains("rejection by POST"));
    assert_eq!(judge(PERMITS_REJECTION, ""), "");
    assert!(judge(PERMITS_REJECTION, "table/0 name=revenue sum=50").contains("Shortfall"));
}

#[test]
fn a_further_share_in_the_round_of_a_failed_record_may_be_a_wrong_compensation() {
    let program = |record, now| format!("{};{}", sum(record, now), write("POST", RIGHT, record));
    let (own, further) = (sum(3, 3), sum(3, 4));
    let waiver = "waive.'further writes to table after an alternative' = 'it counts them all'";
    for (line, end) in [
        (format!("{PERMITS_REJECTION}\n{REJECTS}"), write("POST/rejects", RIGHT, 3)),
        (PERMITS_DLQ.to_owned(), "dlq id=order-3 n=3 sku=lamp;".to_owned()),
    ] {
        for (waiver, rest) in [
            ("", format!("{end} {further}")),
            ("", format!("{further}; {end}")),
            ("", format!("{further}; {end} 2; 3")),
            ("", format!("{further}; {end} calm; 2")),
            (waiver, format!("{further}; {end}")),
        ] {
            let rest = format!("3; {own}; fault; {rest}");
            let verdict = judge_with(&format!("{waiver}\n{line}"), program, &ALL[..3], &rest);
            assert!(verdict.contains("mask.") || verdict.contains("waive."), "{rest}: {verdict}");
        }
    }
}

#[test]
fn a_round_follows_only_if_a_total_would_show_its_loss_or_duplicate() {
    let total = |sum: u64| format!("table/0 name=revenue sum={sum};");
    let program = |record, now| format!("{};{}", sum(record, now), write("POST", RIGHT, record));
    let usual = write("POST", RIGHT, 3);
    let ends = [
        usual.clone(),
        format!("{usual} 4 malformed;"),
        write("POST/rejects", RIGHT, 3),
        "dlq id=order-3 n=3 sku=lamp;".to_owned(),
    ];
    let permits = format!("{PERMITS_DLQ}\n{PERMITS_REJECTION}");
    let waives = format!("{permits}\nwaive.'further writes to table' = 'no'");
    let mut hidden = Vec::new();
    for lines in ["", &permits, &waives].map(|lines| format!("{lines}\n{REJECTS}")) {
        let plan = plan(&format!("[contract.billing]\n{lines}"));
        let spec = Arc::new(spec(&proposal(&plan, program).contract, program));
        for (end, sum) in ends.iter().flat_map(|end| [75, 100, 125].map(|sum| (end, sum))) {
            let round = format!("3; fault; {end} {}", total(sum));
            let trial = apply(&plan, Some(&spec), &(steps(program, &ALL[..3], 400) + &round)).0;
            let sends = &Sends::default();
            let goes_on =
                trial.deviations(sends).is_empty() && trial.inexact_total(sends).is_none();
            assert!(goes_on || (end, sum) != (&usual, 100), "{lines}: {round}");
            assert!(goes_on || (end, sum) != (&ends[1], 100) || lines.contains("waive"), "{round}");
            for (next, how) in [(sum - 25, "Shortfall"), (sum + 25, "Excess")] {
                let rest = format!("{round} calm; fault; 2; {}", total(next));
                let is_shown =
                    |verdict: String| verdict.contains(how) || verdict.contains("bad records");
                if goes_on && !is_shown(judge_with(&lines, program, &ALL[..3], &rest)) {
                    hidden.push(rest);
                }
            }
        }
    }
    assert_eq!(hidden, [""; 0]);
}

#[test]
fn a_violation_does_not_replace_the_question_about_a_total_after_unusual_records() {
    let program = |record, _| write("POST", RIGHT, record) + "POST text=hello";
    let rest = write("4 unusual value.sku=null; 3; POST", RIGHT, 3) + "POST id=order-2 amount=7";
    let verdict = judge_with("", program, &ALL[..3], &rest);
    assert!(verdict.contains("Unexpected") && verdict.contains("after unusual"), "{verdict}");
}

#[test]
fn a_right_total_proves_nothing_if_an_unusual_record_may_have_added_to_it() {
    let count: Program = |_, _| "POST text=hello".into();
    let list: Program =
        |_, now| format!("table/0 name=sold skus={}", "lamp,".repeat(now as usize % 100 + 1));
    let text: Program = |_, now| format!("table/0 name=revenue sum=EUR~{}", 25 * (now % 100 + 1));
    let is_asked = |line: &str, program: Program, done: &[u64], rest: &str| {
        let verdict = judge_with(line, program, done, rest);
        assert!(verdict.is_empty() || verdict.contains("after unusual"), "{rest}: {verdict}");
        !verdict.is_empty()
    };
    // The unusual record takes the place of the last one.
    for program in [sum, count, list, text] {
        let rest = format!("4 unusual value.sku=lamp value.gift=true; {}; 3", program(4, 3));
        assert!(is_asked("", program, &ALL[..3], &rest), "{rest}");
        assert!(!is_asked(
            "waive.'totals after unusual records' = 'no'",
            program,
            &ALL[..3],
            &rest
        ));
    }
    let by_key: Program =
        |record, _| format!("table/{0} name=key-{0} sum={1}", record % 2, 25 + 25 * (record / 2));
    let latest: Program = |record, _| format!("table/{} id=order-{record}", record % 2);
    assert!(is_asked("", by_key, ALL, "4 unusual value.sku=null"));
    assert!(is_asked("", latest, ALL, "4 unusual value.sku=null; table/0 id=order-4"));
    assert!(!is_asked("", latest, ALL, "4 unusual value.sku=null; table/7 id=order-4"));
    assert!(is_asked("", latest, ALL, "4 unusual value.sku=null; 3; table/7 id=order-3"));
    assert!(is_asked("", latest, ALL, "4 unusual value.sku=null; 3; table/7 id=-3"));
    assert!(!is_asked("", latest, &ALL[..3], &format!("4 null; 3; {}", latest(3, 0))));
    assert!(is_asked("", by_key, ALL, "4 unusual value.sku=null; 3; table/7 name=key-1 sum=25"));
    assert!(is_asked("", latest, &ALL[..3], "4 unusual value.sku=null; 3"));
}

#[test]
fn a_dead_letter_may_quote_a_record_of_nulls() {
    let verdict = |text| judge_with(PERMITS_DLQ, CHARGE, ALL, &format!("4 null; dlq error={text}"));
    assert_eq!(verdict(r#"invalid~{"sku":null}"#), "");
    assert!(!passes(&verdict("invalid")));
}

#[test]
fn a_retry_has_only_a_copy_of_its_record_unless_the_contract_says_otherwise() {
    let retry = "3; fault; topic~orders key=key-1 value.id=order-3 value.n=3 value.sku=lamp";
    let waiver = "waive.'further fields of retries' = 'they count attempts'";
    assert_eq!(judge(CHARGE, ALL, retry), "");
    for other in [format!("{retry} value.refund=true"), retry.replace("key-1", "key-0")] {
        assert!(judge(CHARGE, ALL, &other).contains("further fields of retries"), "{other}");
        assert_eq!(judge_with(waiver, CHARGE, ALL, &other), "");
    }
}

#[test]
fn a_contract_names_all_that_is_not_compared() {
    let program = |record, _| write("topic~bills", RIGHT, record);
    let mut contract = proposal(&plan(""), program).contract;
    assert_eq!(spec(&contract, program).setup.untested, []);
    assert!(contract.waive.shift_remove("the partition of a new or null key").is_some());
    assert_eq!(spec(&contract, program).setup.untested.len(), 1);
}

#[test]
fn a_rejection_permits_only_the_outputs_before_it() {
    for sink in ["ship", "cache/#"] {
        let program = |record, _| write("POST", RIGHT, record) + &write(sink, "id=order-#", record);
        let mut writes = [write("POST/rejects", RIGHT, 3), write(sink, "id=order-#", 3)];
        for is_asked in [true, false] {
            let verdict =
                judge_with(REJECTS, program, &ALL[..3], &format!("3; fault; {}", writes.concat()));
            assert_eq!(verdict.contains("after an alternative"), is_asked, "{sink}: {verdict}");
            writes.reverse();
        }
    }
}

#[test]
fn only_a_tombstone_may_remove_an_entry_and_no_bad_record_may_get_one_that_expires() {
    let program = |record, _| {
        write("table/#", RIGHT, record) + &write("cache/#", "id=order-# pass=gold", record)
    };
    for (rest, expected) in [
        ("4 tombstone; DELETE/4 path=/orders/key-49999", true),
        ("4 malformed; DELETE/4 path=/orders/key-49999", false),
        ("4 unusual; DELETE/4 path=/orders/order-4", false),
        ("4 malformed; cache/4 id=key-49999 pass=gold", false),
        ("4 unusual; cache/4 id=order-4 pass=gold", true),
    ] {
        let verdict = judge_with("", program, ALL, rest);
        assert_eq!(passes(&verdict), expected, "{rest}: {verdict}");
    }
}

#[test]
fn an_unusual_record_without_its_number_may_not_get_a_number_that_the_usual_ones_get() {
    let varied = |record, amount| format!("{record} varied value.amount={amount};");
    let charge = |record| format!("POST id=order-{record} gross=30;");
    let usual = String::from_iter(ALL.iter().map(|record| varied(record, 25) + &charge(*record)));
    let plan = plan("");
    let run = || {
        SerialRun::of(&Recording::of(&history(&plan, &usual), &plan, |_| None), &plan, "billing")
    };
    let proposal = propose_with(&plan, &mut [run(), run()], run);
    let spec = Arc::new(proposal.into_spec(&plan, "billing", &mut run()));
    for (fields, is_asked) in [("", true), ("value.amount=25 value.note=new", false)] {
        let events =
            fold(&plan, Some(&spec), &format!("{usual} 4 unusual {fields}; {}", charge(4)));
        assert_eq!(
            events.iter().any(|it| matches!(it, ProgramEvent::Asked(_))),
            is_asked,
            "{fields}"
        );
    }
}

#[test]
fn a_key_stays_in_its_partition_if_it_has_one_without_faults() {
    let send = |record: u64, partition| {
        format!("topic~bills key=key-{} id=order-{record}>{partition}", record % 2)
    };
    for (is_keyed, partition, is_right) in [(true, 1, true), (true, 0, false), (false, 0, true)] {
        let program =
            |record, now: u64| send(record, if is_keyed { record % 2 } else { now / 100 });
        let verdict = judge_with("", program, &ALL[..3], &format!("3; {}", send(3, partition)));
        assert_eq!(verdict.is_empty(), is_right, "{is_keyed}, {partition}: {verdict}");
    }
    let passed_on = "4 tombstone; topic~bills key=key-49999>0; topic~bills key=key-49999>1";
    assert_eq!(judge_with("", |record, _| send(record, record % 2), ALL, passed_on), "");
}

/// Returns the write of a record to a total of its key, which has had these records including it.
fn total(kind: &str, records: &[u64]) -> String {
    let (last, key) = (records[records.len() - 1], records[0] % 2);
    let value = match kind {
        "count" => return "tally event=sale;".into(),
        "sum" => format!("sum={}", 25 * records.len()),
        "list" => format!("all={}", vec!["lamp"; records.len()].join("~")),
        _ => format!("state={}", ["open", "paid"][last as usize / 2]),
    };
    format!("totals/{key} account=key-{key} {value};")
}

#[test]
fn no_total_may_have_a_share_that_follows_a_rejection_or_a_dead_letter() {
    let ends = [("POST/rejects", RIGHT), ("dlq", "id=order-# n=# sku=lamp")];
    let lines = format!("{PERMITS_REJECTION}\n{PERMITS_DLQ}\n{REJECTS}");
    // The first state of a key is overwritten, and so does not show.
    for (kind, failing) in [("count", 0..4), ("sum", 0..4), ("list", 0..4), ("state", 2..4)] {
        let share = |record: u64, without: Option<u64>| {
            let own = (record % 2..=record).step_by(2).filter(|own| Some(*own) != without);
            total(kind, &Vec::from_iter(own))
        };
        let program = |record, _| write("POST", RIGHT, record) + &share(record, None);
        let cases =
            failing.flat_map(|failed| ends.map(|end| [(failed, end, true), (failed, end, false)]));
        for (failed, (sink, fields), goes_on) in cases.flatten() {
            let without = (!goes_on).then_some(failed);
            let steps = ALL.iter().map(|&record| {
                let call = match record == failed {
                    true => format!("fault; {}", write(sink, fields, record)),
                    false => write("POST", RIGHT, record),
                };
                let share = (without != Some(record)).then(|| share(record, without));
                format!("{record}; {call} {}", share.unwrap_or_default())
            });
            let verdict = judge_with(&lines, program, &[], &String::from_iter(steps));
            let verdict = verdict.replace(&format!("lost {failed}"), "");
            // No law says what a list is without one of its earlier elements.
            let is_unknown = kind == "list" && failed < 2;
            assert_eq!(
                verdict.contains("after an alternative"),
                goes_on || is_unknown,
                "{kind}, {failed}, {sink}: {verdict}"
            );
            assert!(
                goes_on || is_unknown || verdict.is_empty(),
                "{kind}, {failed}, {sink}: {verdict}"
            );
        }
    }
}

/// Returns the contract of a program that writes this at its start, and whether a later write is a question.
fn with_start(start: &str, later: &str) -> (String, bool) {
    let plan = plan("");
    let row: Program = |record, _| write("table/#", RIGHT, record);
    let run = |order: &[u64], clock| {
        let history = history(&plan, &format!("{start}; {}", steps(row, order, clock)));
        SerialRun::of(&Recording::of(&history, &plan, |_| None), &plan, "billing")
    };
    let mut runs = [run(ALL, 100), run(&[1, 3, 0, 2], 200)];
    let proposal = propose_with(&plan, &mut runs, || run(ALL, 300));
    let contract = format!("{:?}", proposal.contract);
    let spec = Arc::new(proposal.into_spec(&plan, "billing", &mut runs[0]));
    let events = fold(&plan, Some(&spec), &format!("{start}; {} {later}", steps(row, ALL, 0)));
    (contract, events.iter().any(|event| matches!(event, ProgramEvent::Asked(_))))
}

#[test]
fn a_write_at_the_start_excuses_only_its_like() {
    let start = "POST command=register path=/apps/7";
    assert!(!with_start(start, "POST command=register path=/apps/8").1);
    assert!(with_start(start, "POST command=register path=/apps/8/all").1);
    assert!(with_start(start, "POST command=cancel~all").1);
    let many =
        String::from_iter(('a'..='z').map(|name| format!("POST command=create name={name};")));
    assert!(!with_start(&many, "POST command=create name=q").1);
    assert!(with_start(&many, "POST command=drop name=q").1);
}

#[test]
fn an_entry_of_the_start_excuses_no_total_that_only_failures_add_to() {
    let start = "debts/0 name=owed total=0";
    assert!(!with_start(start, start).1);
    assert!(with_start(start, "debts/0 name=owed total=25").1);
    assert!(with_start(&format!("{start}.00~EUR"), "debts/0 name=owed total=25.00~EUR").1);
    assert!(!with_start(start, "@2; debts/0 name=owed total=1").1);
}

#[test]
fn a_contract_has_no_part_of_a_token_that_is_sent_at_the_start() {
    let (contract, _) = with_start("POST path=/hooks/T07/verysecret password=opensesame", "");
    assert!(!contract.contains("verysecret") && !contract.contains("opensesame"), "{contract}");
}

#[test]
fn a_removal_a_further_entry_and_a_doubled_value_need_a_reason() {
    let compacted: Program = |record, _| write("topic~bills/#", RIGHT, record);
    assert!(!passes(&judge(compacted, ALL, "topic~bills/3")));
    assert!(judge(sum, ALL, "table/1 name=refunds sum=25").contains("further writes to table"));
    let row: Program = |record, _| write("table/#", RIGHT, record);
    assert!(!passes(&judge(row, ALL, "table/older")));
    let doubled = "table/3 id=order-3 sku=lamp amount=50";
    assert!(!passes(&judge(row, ALL, doubled)));
    assert_eq!(judge(row, ALL, &format!("3; {doubled}")), r#"mask."table" = ["amount"], twice 3"#);
}

#[test]
fn a_generated_id_has_one_value_in_each_attempt() {
    let pay = |id: u64| format!("POST id=order-3 payment=payment{id};");
    let book = |id: u64| format!("books id=order-3 for=ref:payment{id};");
    let program =
        |record, now| (pay(now) + &book(now)).replace("order-3", &format!("order-{record}"));
    for (writes, expected) in [
        (vec![pay(1), book(1)], ""),
        (vec![pay(1), pay(2), book(2)], "twice 3"),
        (vec![pay(1), book(2)], "Unexpected"),
        (vec![pay(1), book(1), pay(2), book(3)], "Unexpected, twice 3"),
    ] {
        assert_eq!(
            judge_with("", program, &ALL[..3], &format!("3; {}", writes.concat())),
            expected
        );
    }
}

proptest::proptest! {
    /// The values are too short for ids, so two records may have the same one.
    #[test]
    fn a_value_that_the_outputs_of_a_record_share_stays_equal(stored in 0..3_u64, sent in 0..3_u64) {
        let pin = |now: u64| 1000 + now * 7919 % 8999;
        let writes = |record, stored, sent| {
            format!("locker id=order-{record} pin={}; POST id=order-{record} code={}", pin(stored), pin(sent))
        };
        let rest = format!("3; {}", writes(3, 401 + stored, 401 + sent));
        let verdict = judge_with("", |record, now| writes(record, now, now), &ALL[..3], &rest);
        proptest::prop_assert_eq!(verdict.is_empty(), stored == sent, "{}", verdict);
    }
}

#[test]
fn a_generated_id_or_a_sequence_number_belongs_to_one_record() {
    let question = r#"mask."POST" = ["ref"]"#;
    // The clock is at 300 with a backlog, and at 400 in the trial.
    type Value = fn(u64) -> String;
    let kinds: [(Value, bool); 9] = [
        (|now| format!("INV-{now}"), true),
        (|now| format!("{now:05}-2027"), true),
        (|now| format!("{:06x}", now * 2_654_435_761 % (1 << 24)), true),
        (|now| format!("https://docs/{:x}.pdf", now * 2_654_435_761), true),
        (|now| format!("{}", now * 997), false),
        (|now| format!("{}.{}ms", now % 7, now * 997), false),
        (|now| format!("20260101T000{now}"), false),
        (|now| format!("{}", 1_767_225_600 + now), false),
        (|now| format!("INV-{}", if now / 100 == 3 { 300 } else { now }), true),
    ];
    for (value, is_id) in kinds {
        let write = |record: u64, now: u64| format!("POST id=order-{record} ref={}", value(now));
        let judge =
            |lines, rest: String| judge_with(lines, write, &ALL[..3], &format!("3; {rest}"));
        assert_eq!(judge("", write(3, 900)), "");
        assert_eq!(judge("", write(3, 402)), if is_id { question } else { "" }, "{}", value(402));
        assert_eq!(judge(question, write(3, 402)), "");
        assert_eq!(judge("", format!("{0}; 3; {0}", write(3, 900))), "twice 3");
    }
}

#[test]
fn a_duplicate_hides_no_shared_id() {
    let row = |record, id: u64, amount| {
        write("table/#", &format!("id=order-# ref=INV-{id} amount={amount}"), record)
    };
    for (id, is_shared) in [(403, false), (402, true)] {
        let rest = format!("3; {}", row(3, id, 50));
        let verdict = judge_with("", |record, now| row(record, now, 25), ALL, &rest);
        assert_eq!(verdict.contains(r#"["ref"]"#), is_shared, "{verdict}");
    }
}

#[test]
fn only_the_records_of_one_batch_may_share_its_id() {
    let batch = |records: &[u64], id: u64, is_common: bool| {
        let elements = records.iter().enumerate().map(|(at, record)| match is_common {
            true => format!("rows[{at}].id=order-{record} "),
            false => format!("rows[{at}].id=order-{record} rows[{at}].ref=INV-{id} "),
        });
        let envelope = format!("ref=INV-{id}").repeat(is_common.into());
        format!("POST {}{envelope};", String::from_iter(elements))
    };
    for (is_common, batches, expected) in [
        (true, &[&[1, 2, 3][..]][..], true),
        (true, &[&[1, 2, 3], &[3]], true),
        (true, &[&[1, 2], &[3]], false),
        (true, &[&[1, 2], &[1, 3]], false),
        (false, &[&[1, 2, 3]], false),
    ] {
        let writes =
            String::from_iter(batches.iter().map(|records| batch(records, 900, is_common)));
        let program = |record, now| batch(&[record], now, is_common);
        let verdict = judge_with("", program, &[0], &format!("1; 2; 3; {writes}"));
        assert_eq!(passes(&verdict), expected, "{writes}: {verdict}");
    }
}

#[test]
fn an_unusual_record_may_cause_only_what_the_records_like_it_do() {
    // Only the first record is refunded, and nothing shows why.
    let program = |record, _| {
        write("POST", RIGHT, record)
            + &write("POST", "id=order-# sku=lamp refund=yes", record).repeat((record == 0).into())
    };
    for (content, expected) in [("amount=25", true), ("refund=yes", false)] {
        let rest = format!("4 unusual value.sku=null; POST id=order-4 sku=null {content}");
        let verdict = judge_with("", program, ALL, &rest);
        assert_eq!(passes(&verdict), expected, "{content}: {verdict}");
    }
}

#[test]
fn a_bad_record_may_be_passed_on_only_where_the_records_like_it_go() {
    let copy = |sink, record| write(sink, "value.id=order-# value.n=# value.sku=lamp", record);
    let program = |record, _| {
        copy("topic~bills", record) + &copy("topic~refunds", record).repeat((record == 0).into())
    };
    for (sink, expected) in [("topic~bills", true), ("topic~refunds", false)] {
        for (record, content) in
            [("unusual", "value.id=order-4 value.n=4"), ("malformed", "value.id=malformed")]
        {
            let verdict = judge_with("", program, ALL, &format!("4 {record}; {sink} {content}"));
            assert_eq!(passes(&verdict), expected, "{record} at {sink}: {verdict}");
        }
    }
}

#[test]
fn a_hand_written_alternative_is_an_outcome_like_a_permitted_one() {
    let effects =
        "effect = [{ line = 'done {record}' }, { line = 'parked {record}', alternative = true }]";
    let program = |record, now| format!("{}; done id=order-{record}", sum(record, now));
    let plan = plan(effects);
    let mut run = run(&plan, program, ALL, 500);
    let spec = Arc::new(Spec::new(&plan, "billing", proposal(&plan, program).contract, &mut run));
    for (rest, expected) in [("3; fault; parked id=order-3", false), ("3; fault", true)] {
        let events = fold(&plan, Some(&spec), &(steps(program, &ALL[..3], 400) + rest));
        let lacks_share = |event: &ProgramEvent| matches!(event, ProgramEvent::Deviated { .. });
        assert_eq!(events.iter().any(lacks_share), expected, "{rest}");
    }
}

#[test]
fn a_short_word_in_place_of_a_generated_id_is_a_question() {
    let program: Program =
        |record, now| format!("POST id=order-{record} ref={:x}", now * 2_654_435_761);
    let verdict = judge(program, &ALL[..3], "3; POST id=order-3 ref=None");
    assert_eq!(verdict, r#"mask."POST" = ["ref"]"#);
}

#[test]
fn equal_sequence_numbers_with_one_name_that_diverge_are_a_question() {
    let write = |record, booked, mailed| {
        format!("POST id=order-{record} invoice={booked}; mail id=order-{record} invoice={mailed}")
    };
    let judge = |last| judge_with("", |record, now| write(record, now, now), &ALL[..3], last);
    let [same, other] = [403, 404].map(|mailed| format!("3; {}", write(3, 403, mailed)));
    assert_eq!(judge(&same), "");
    assert_eq!(judge(&other), r#"mask."mail" = ["invoice"]"#);
}

#[test]
fn each_element_of_a_text_or_a_map_has_the_values_of_its_own_record() {
    let text: Program =
        |record, _| format!("POST sql=insert~({},order-{record})~done", 10 + record);
    let map: Program = |record, _| format!("POST value.order-{record}={}", 10 + record);
    for (program, batch) in [
        (text, "sql=insert~(A,order-2),(B,order-3)~done"),
        (map, "value.order-2=A value.order-3=B"),
    ] {
        let verdict = |first, second| {
            judge(
                program,
                &[0, 1],
                &format!("2; 3; POST {}", batch.replace('A', first).replace('B', second)),
            )
        };
        assert_eq!(
            [verdict("12", "13"), verdict("13", "12"), verdict("12", "-13")],
            ["", "lost 2, lost 3", "lost 3"]
        );
    }
}

#[test]
fn an_element_without_an_id_belongs_to_its_output() {
    let mail: Program =
        |record, _| format!("POST blocks[0].text=hello blocks[1].text=order-{record}");
    assert_eq!(
        judge(mail, &ALL[..3], "3; POST blocks[0].text=bye blocks[1].text=order-3"),
        "lost 3"
    );
}
