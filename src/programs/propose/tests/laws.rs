//! The laws of `last` and `sum`, against a model that executes the deliveries. `properties` does the same for `each`.

use proptest::prelude::*;
use retrial_attribution::judge::compare::{
    Duty,
    last::{self, Last, Version, Written},
    sum::{self, Sum, Term},
};

use super::{accounting::ALL, *};

proptest! {
    /// Each record has an amount, a number of deliveries, and the number of times that it was added.
    #[test]
    fn a_sum_lies_between_what_was_owed_and_what_was_delivered(
        records in prop::collection::vec((1..1_000_i64, 1..4_usize, 0..5_usize), 1..8),
        sign in prop::sample::select(&[1_i64, -1][..]),
    ) {
        let total = |times: fn(usize, usize) -> usize| -> i64 {
            records.iter().map(|&(amount, delivered, added)| amount * times(delivered, added) as i64).sum()
        };
        let [owed, delivered, actual] = [total(|_, _| 1), total(|it, _| it), total(|_, it| it)];
        let terms = records.iter().map(|&(amount, delivered, _)| {
            Term { amount: sign * amount, duty: Duty::Required, repetitions: delivered - 1 }
        });
        let expected = match actual {
            _ if actual < owed => Sum::Short,
            _ if actual == owed => Sum::Right,
            _ if actual <= delivered => Sum::Repeated,
            _ => Sum::Beyond,
        };
        prop_assert_eq!(sum::law(sign * (actual - owed), &Vec::from_iter(terms)), expected);
    }

    #[test]
    fn a_program_that_adds_each_amount_as_often_as_it_may_breaks_no_law(
        records in prop::collection::vec((-1_000..1_000_i64, 0..3_usize, 0..3_usize, 0..9_usize), 1..8),
    ) {
        let (mut terms, mut difference) = (Vec::new(), 0);
        for (amount, duty, repetitions, choice) in records {
            let (duty, times) = [
                (Duty::Required, 1 + choice % (repetitions + 1)),
                (Duty::Optional, choice % (repetitions + 2)),
                (Duty::Forbidden, 0),
            ][duty];
            terms.push(Term { amount, duty, repetitions });
            difference += amount * (times as i64 - 1);
        }
        prop_assert!(matches!(sum::law(difference, &terms), Sum::Right | Sum::Repeated));
    }

    /// The owner writes the first records, and then some write may follow. The value 9 is that of no record.
    #[test]
    fn a_key_ends_with_its_last_value_or_with_that_of_a_repeated_record(
        (records, done) in (1..6_usize).prop_flat_map(|records| (Just(records), 0..=records)),
        late in prop::option::of((prop::sample::select(&[0_usize, 1, 2, 9][..]), any::<bool>())),
    ) {
        let late = late.filter(|(value, _)| *value < done || *value == 9);
        let serial = (0..records).map(|value| Version { value: Some(value), duty: Duty::Required });
        let writes = (0..done).map(|value| (value, false)).chain(late);
        let trial = Vec::from_iter(writes.map(|(value, is_by_zombie)| {
            Written { value: Some(value), is_after_last_input: true, is_by_zombie }
        }));
        let expected = match late {
            Some((9, _)) => Last::Other,
            _ if done < records => Last::Behind,
            Some((value, true)) if value + 1 < records => Last::Repeated,
            Some((value, false)) if value + 1 < records => Last::SetBack,
            _ => Last::Right,
        };
        prop_assert_eq!(last::law(&Vec::from_iter(serial), &trial), expected);
    }

    /// A redelivery renews the time of the update, and raises the version.
    #[test]
    fn a_repeated_upsert_is_never_a_loss(is_shared in any::<bool>(), version in 1..4_u64) {
        let row = |record: u64, version: u64, updated: &str| {
            let key = if is_shared { record % 2 } else { record };
            format!("table/{key} id=order-{record} version={version} updated={updated};")
        };
        let program = |record, _| row(record, 0, "null");
        let rest = format!("fault; 3; {}", row(3, version, "2026-01-01T00:00:00Z"));
        let verdict = judge_with("", program, ALL, &rest);
        prop_assert!(verdict.starts_with("mask.") && !verdict.contains("lost") && !verdict.contains("Shortfall"), "{}", verdict);
    }
}

#[test]
fn a_counter_in_a_file_beside_other_work_may_start_again() {
    let program = |record, now: u64| {
        format!("{}; file~metrics/0 charged={}", CHARGE(record, now), 100 * (now % 100 + 1))
    };
    let verdict = judge_with("", program, &ALL[..3], &format!("fault; 3; {}", program(3, 400)));
    assert_eq!(verdict, r#"waive."file metrics" = "a metric or a checkpoint""#);
}

#[test]
fn no_check_passes_on_a_guess_until_the_scenario_has_its_line() {
    let unsaved = |lines: &str, program: Program| {
        let plan = plan(&format!("[contract.billing]\n{lines}"));
        let spec = proposal(&plan, program).into_spec(
            &plan,
            "billing",
            &mut run(&plan, program, ALL, 100),
        );
        let questions = spec.setup.untested.iter().filter(|it| it.needs_saving());
        String::from_iter(questions.map(|question| question.answer.clone()))
    };
    let cases: [(Program, &str); 6] = [
        (CHARGE, ""),
        (|record, now| format!("GET id=order-{record}; {}", CHARGE(record, now)), ""),
        (sum, r#"compare."table" = "sum""#),
        (|_, _| "POST text=hello".into(), r#"compare."POST" = "sum""#),
        (
            |record, _| format!("table/{} last=order-{record}", record % 2),
            r#"compare."table" = "last""#,
        ),
        (
            |record, now| format!("file~app.log id=order-{record}; {}", CHARGE(record, now)),
            r#"waive."file app.log" = "it does not matter""#,
        ),
    ];
    for (program, line) in cases {
        assert_eq!(unsaved("", program), line);
        assert_eq!(unsaved(line, program), "");
        assert!(
            !proposed_spec(&plan(""), program).setup.untested.iter().any(|it| it.needs_saving())
        );
    }
}

#[test]
fn a_saved_line_says_what_its_comparison_cannot_see() {
    let text = contracts(&saved(&proposal(&plan(""), sum).contract));
    assert!(
        text.contains("compare.table = \"sum\" # a loss and a duplicate that cancel"),
        "{text}"
    );
    assert!(text.contains("content.sum = \"{+25}\""), "{text}");
}

#[test]
fn a_contract_of_the_first_release_is_compared_as_before_or_asks_to_be_saved_again() {
    let first_release = |program: Program| {
        let mut contract = proposal(&plan(""), program).contract;
        let has_entries = contract.causes[0].output == "table";
        contract.by_final_value.extend(has_entries.then(|| "table".into()));
        contract.compare.clear();
        Arc::new(spec(&contract, program))
    };
    let spec = first_release(sum);
    let events = fold(&plan(""), Some(&spec), &(steps(sum, &ALL[..3], 400) + "3"));
    assert!(matches!(events[..], [.., ProgramEvent::Deviated { how: Deviation::Shortfall, .. }]));
    assert_eq!(spec.setup.untested, []);
    let counted = first_release(|_, _| "POST text=hello".into());
    assert!(counted.setup.untested[0].what.contains("retrial check --write"));
}
