//! Everything is accounted for: an output is owed, an equal repetition, permitted, or else it ends the pass.

use proptest::{prelude::*, sample::select};

use super::*;

const ALL: &[u64] = &[0, 1, 2, 3];

/// One of each medium that holds work. `#` is the record's number.
const SINKS: &[&str] = &["POST", "POST/#", "table/#", "topic~bills", "topic~bills/#", "cache/#"];

/// The same, for destinations that the program does not use without a fault.
const OTHERS: &[&str] = &["spare", "spare/#", "refunds/#", "topic~refunds", "DELETE/#"];

/// True if a verdict passes where duplicates are allowed.
fn passes(verdict: &str) -> bool {
    verdict.split(", ").all(|part| ["", "Excess"].contains(&part) || part.starts_with("twice"))
}

fn write(sink: &str, fields: &str, record: u64) -> String {
    format!("{sink} {fields};").replace('#', &record.to_string())
}

const RIGHT: &str = "id=order-# sku=lamp amount=25";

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
    fn a_final_value_passes_only_with_whole_shares_of_its_records(
        (shares, rest) in (prop_oneof![0..3, 20..200], prop_oneof![Just(0), 1..25]),
    ) {
        let last = format!("2; 3; table/0 name=revenue sum={}", 100 + 25 * shares + rest);
        let verdict = judge(sum, ALL, &last);
        prop_assert_eq!(passes(&verdict), shares < 3 && rest == 0, "{}", verdict);
    }
}

#[test]
fn a_refund_is_shown_with_its_content_until_the_contract_waives_it() {
    let program: Program = |record, _| write("POST", RIGHT, record);
    let terms = Arc::new(terms(&proposal(&plan(""), program).contract, program));
    for sink in ["POST", "spare"] {
        let refund = format!("fault; {sink} id=order-3 sku=lamp amount=-25");
        let events = fold(&plan(""), Some(&terms), &(steps(program, ALL, 0) + &refund));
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
            "locks/# id=order-#; table/# id=order-# state=new; table/# id=order-# state=paid";
        write(steps, "; locks/#", record)
    };
    for (rest, expected) in [
        ("3; table/9 id=order-3 state=new", "Excess"),
        ("3; locks/3 id=order-3", ""),
        ("GET id=order-3; log line=retrying~order-3", ""),
        ("4 malformed; topic~dlq value=garbage", ""),
    ] {
        assert_eq!(judge(program, ALL, &format!("fault; {rest}")), expected, "{rest}");
    }
    assert!(!passes(&judge(program, ALL, "4 malformed; calm; topic~dlq value=garbage")));
}

#[test]
fn a_removal_a_further_entry_and_a_doubled_value_need_a_reason() {
    let compacted: Program = |record, _| write("topic~bills/#", RIGHT, record);
    assert!(!passes(&judge(compacted, ALL, "topic~bills/3")));
    assert_eq!(judge(sum, ALL, "table/1 name=refunds sum=25"), "Unexpected");
    let row: Program = |record, _| write("table/#", RIGHT, record);
    assert!(!passes(&judge(row, ALL, "table/older")));
    let doubled = "table/3 id=order-3 sku=lamp amount=50";
    assert!(!passes(&judge(row, ALL, doubled)));
    assert_eq!(judge(row, ALL, &format!("3; {doubled}")), "twice 3");
}
