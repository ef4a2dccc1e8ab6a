//! Programs with state. The records 0 and 2 have one key, and 1 and 3 another.

use proptest::{prelude::*, sample::select};
use retrial_env::WallTime;

use super::*;

fn untested(program: Program) -> Vec<String> {
    let spec = spec(&proposal(&plan(""), program).contract, program);
    spec.setup.untested.iter().map(|question| question.answer.clone()).collect()
}

#[test]
fn a_total_may_exceed_the_serial_run_only_by_redelivered_records() {
    let total: Program =
        |number, _| format!("POST id=order-{number} total={}", [25, 40, 65, 65][number as usize]);
    for (rest, expected) in [
        ("2; POST id=order-2 total=65", ""),
        ("0; 2; POST id=order-2 total=90", "twice 2"),
        ("2; 2; POST id=order-2 total=105", "twice 2"),
        ("2; POST id=order-2 total=90", "lost 2"),
        ("1; 2; POST id=order-2 total=105", "lost 2"),
        ("0; 2; POST id=order-2 total=115", "lost 2"),
        ("0; 2; POST id=order-2 total=40", "lost 2"),
    ] {
        assert_eq!(judge(total, &[0, 1, 3], rest), expected, "{rest}");
    }
}

/// The serial run shows what is a total, and each record's share. The records that a trial has so far may not.
#[test]
fn a_repeated_share_is_a_duplicate_whatever_other_keys_have_got_before() {
    let total: Program =
        |number, _| format!("POST id=order-{number} total={}", [25, 40, 65, 65][number as usize]);
    let other_key = "1; POST id=order-1 total=40; 3; POST id=order-3 total=65";
    for (first, expected) in [(50, "twice 0, twice 2"), (51 + 40, "lost 0, lost 2")] {
        let own =
            format!("0; 0; POST id=order-0 total={first}; 2; POST id=order-2 total={}", first + 40);
        for steps in [format!("{other_key}; {own}"), format!("{own}; {other_key}")] {
            assert_eq!(judge(total, &[], &steps), expected, "{steps}");
        }
    }
}

#[test]
fn merged_updates_are_judged_by_the_last_of_each_key_and_window() {
    // With a backlog, whose clock begins at 300, only the second record of each key is flushed.
    let count: Program = |number, now| match (number % 2, 11 + number / 2) {
        (_, 11) if now / 100 == 3 => String::new(),
        (key, count) => format!(
            "topic~billing-store-changelog/{key} key=key-{key} value={count};\
             topic~counts key=key-{key} value.window=early value.count={count};\
             topic~counts key=key-{key} value.window=late value.count={count}"
        ),
    };
    assert_eq!(proposal(&plan(""), count).contract.merged["topic counts"], ["value.window"]);
    for (early, expected) in
        [(12, ""), (11, "Shortfall"), (13, r#"mask."topic counts" = ["value.count"]"#)]
    {
        let last =
            count(3, 0).replace("early value.count=12", &format!("early value.count={early}"));
        assert_eq!(judge(count, &[0, 2], &format!("1; 3; 3; {last}")), expected);
    }
}

#[test]
fn a_delayed_row_is_paired_by_its_id_and_not_by_the_record_in_hand() {
    // The row that all records write makes the table one that is compared by its final values.
    let delayed: Program = |number, now| {
        let written = match (now / 100, number) {
            (1, 0) => vec![],
            (1, 3) => vec![2, 3],
            (1, _) => vec![number - 1],
            _ => vec![number],
        };
        let row = |own| format!("table/{own} id=order-{own} amount={};", 10 + own);
        format!("{}table/mark id=mark at={now}", String::from_iter(written.into_iter().map(row)))
    };
    let causes = proposal(&plan(""), delayed).contract.causes;
    let amounts = Vec::from_iter(causes.iter().filter_map(|cause| cause.content.get("amount")));
    assert!(!amounts.is_empty() && amounts.iter().all(|amount| *amount != "{*}"), "{causes:?}");
}

#[test]
fn a_masked_total_is_a_question_whatever_its_first_value() {
    for first in ["none", "EUR0", "7"] {
        let total = |number: u64, now: u64| match number {
            0 | 1 => format!("table/{number} key=key-{number} credit={first}"),
            _ => format!("table/{0} key=key-{0} credit={now}", number % 2),
        };
        let untested = proposal(&plan(""), total).contract.untested;
        assert!(untested.contains_key("credit in table"), "{first}: {untested:?}");
    }
}

const FORMATS: [&str; 11] = [
    "%s",
    "%s000",
    "%s.25",
    "%Y%m%d%H%M%S",
    "%Y%m%dT%H%M%S",
    "%Y%m%dT%H%M%SZ",
    "%Y-%m-%dT%H:%M:%SZ",
    "%Y-%m-%dT%H:%M:%S.000+00:00",
    "%Y-%m-%d~%H:%M:%S",
    "until:%Y-%m-%dT%H:%M:%S",
    "%a,~%d~%b~%Y~%H:%M:%S~GMT",
];

/// Returns the time that is some seconds ahead of the clock of a run. No virtual time passes in these runs.
fn time(format: &str, now: u64, ahead: i64) -> String {
    let start = if now / 100 == 2 { SerialRun::SECOND_START } else { WallTime::SIMULATION_START };
    jiff::Timestamp::from_second(start.0 / 1_000 + ahead).unwrap().strftime(format).to_string()
}

#[test]
fn a_masked_time_that_records_extend_is_a_question_in_any_format() {
    let plan = plan("");
    for format in FORMATS {
        // Each record adds an hour, or else sets the time anew.
        for step in [3600, 0] {
            let program = |_, now: u64| {
                format!(
                    "table/0 name=licence until={}",
                    time(format, now, step * (now as i64 % 100))
                )
            };
            let untested = proposal(&plan, program).contract.untested;
            assert_eq!(untested.contains_key("until in table"), step > 0, "{format}: {untested:?}");
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn a_time_must_keep_its_distance_from_the_clock(
        format in select(&FORMATS[..]),
        ahead in select(&[0, 90, 1_800, -90 * 86_400, 30 * 86_400, 3_650 * 86_400][..]),
        error in select(&[0, -900, -5, 5, 1_800, 86_400][..]),
        output in select(&["POST id=order-#", "table/# id=order-#", "table/0 name=licence", "topic~bills/# key=key-#", "POST id=order-#; cache/# id=order-#"][..]),
    ) {
        let write = |number: u64, now, ahead| {
            format!("{} until={}", output.replace('#', &number.to_string()), time(format, now, ahead))
        };
        let program = |number, now| write(number, now, ahead);
        prop_assert!(proposal(&plan(""), program).contract.untested.is_empty());
        let verdict = judge_with("", program, &[0, 1, 2], &format!("3; {}", write(3, 400, ahead + error)));
        prop_assert_eq!(verdict.is_empty(), error == 0, "{}", verdict);
    }
}

#[test]
fn a_mask_hides_only_the_part_of_a_word_that_varies() {
    let varying: [fn(u64, u64) -> String; 3] = [
        |_, now| time("%s", now, 0),
        |number, now| format!("{:x}", (now * 1_000 + number).wrapping_mul(0x9e37_79b9_7f4a_7c15)),
        |_, now| (now / 100).to_string(),
    ];
    for (usual, wrong) in [
        ("shipped:*", "failed:*"),
        ("*:shipped", "*:failed"),
        ("order-#:shipped:*", "order-#:failed:*"),
        ("paid:lamp:*", "paid:desk:*"),
        ("live_*.pdf", "test_*.pdf"),
        ("p1:*", "p9:*"),
        ("live_*~live_*", "test_*~test_*"),
    ] {
        for varying in varying {
            let write = |word: &str, number: u64, now| {
                let word =
                    word.replace('#', &number.to_string()).replace('*', &varying(number, now));
                format!("POST id=order-{number} state={word};")
            };
            let verdict = |words: &[&str]| {
                let writes = String::from_iter(words.iter().map(|word| write(word, 3, 400)));
                judge_with(
                    "",
                    |number, now| write(usual, number, now),
                    &[0, 1, 2],
                    &format!("3; {writes}"),
                )
            };
            assert_eq!(verdict(&[usual]), "", "{usual}");
            assert_eq!(verdict(&[wrong]), "lost 3", "{wrong}");
            assert_eq!(verdict(&[usual, wrong]), "Unexpected", "{wrong}");
        }
    }
}

#[test]
fn a_timestamp_that_a_program_chooses_keeps_its_distance_from_the_clock() {
    let send = |number, now, ahead| {
        format!("topic~bills id=order-{number} ?timestamp={}", time("%s000", now, ahead))
    };
    for ahead in [-3_600, -60 * 3_600] {
        let rest = format!("3; {}", send(3, 400, ahead));
        let verdict = judge_with("", |number, now| send(number, now, -3_600), &[0, 1, 2], &rest);
        assert_eq!(verdict.is_empty(), ahead == -3_600, "{verdict}");
    }
}

#[test]
fn a_time_hides_no_number_in_its_word() {
    let program = |number: u64, now| {
        format!("POST id=order-{number} state={}:{}", 7 * number, time("%s", now, 0))
    };
    assert!(proposal(&plan(""), program).contract.untested.contains_key("state in POST"));
}

#[test]
fn a_later_record_may_not_replace_a_time_or_an_id_that_its_entry_usually_keeps() {
    let values: [fn(u64, u64) -> String; 2] = [
        |_, now| time("%s", now, 0),
        |key, now| format!("{:x}", (now / 100 * 10 + key).wrapping_mul(0x9e37_79b9_7f4a_7c15)),
    ];
    for (value, other) in values.into_iter().zip([time("%s", 400, 9), values[1](7, 400)]) {
        let write = |number: u64, since: &str| {
            format!("table/{0} account=key-{0} last=order-{number} since={since};", number % 2)
        };
        let program = |number, now| write(number, &value(number % 2, now)) + "wait 0";
        for (rest, is_right) in [
            (format!("3; wait 9; {}", write(3, &value(1, 400))), true),
            (format!("3; wait 9; {}", write(3, &other)), false),
            (format!("3; wait 9; table/1; {}", write(3, &other)), false),
            (format!("wait 9; {} 3; {}", write(1, &other), write(3, &other)), true),
        ] {
            let verdict = judge_with("", program, &[0, 2, 1], &rest);
            assert_eq!(verdict.contains("mask."), !is_right, "{rest}: {verdict}");
        }
    }
}

#[test]
fn a_time_keeps_its_unit_its_zone_its_date_and_its_bucket() {
    for (usual, actual, ahead, is_right) in [
        ("%s", "%s000", 0, false),
        ("%FT%T+00:00", "%FT%T+09:00", 0, false),
        ("%FT%T+00:00", "%FT%T-05:30", -19_800, true),
        ("%FT%T+00:00", "%FT%T", 0, false),
        ("%FT%TZ", "%FT%T.5Z", 0, true),
        ("%FT%T", "%T", 0, false),
        ("%FT%H:00:00", "%FT%H:00:00", 3_600, false),
        ("%FT%H:00:00", "%FT%T", -17, false),
        ("%FT%H:00:00", "%FT%H:%M:00", -300, false),
    ] {
        let write = |number, format, now, ahead| {
            format!("POST id=order-{number} at={}", time(format, now, ahead))
        };
        let rest = format!("3; {}", write(3, actual, 400, ahead));
        let verdict = judge_with("", |number, now| write(number, usual, now, 0), &[0, 1, 2], &rest);
        assert_eq!(verdict.is_empty(), is_right, "{usual}, {actual}: {verdict}");
    }
}

#[test]
fn a_time_that_an_entry_keeps_is_judged_at_its_first_write() {
    let row = |number, now, days: i64| {
        let until = time("%s", now, days * 86_400);
        ["new", "paid"]
            .map(|state| format!("table/{number} id=order-{number} state={state} until={until};"))
    };
    for days in [30, 600] {
        let rest = format!("3; {}", row(3, 400, days).join("wait 600;"));
        let verdict =
            judge_with("", |number, now| row(number, now, 30).concat(), &[0, 1, 2], &rest);
        assert_eq!(verdict.is_empty(), days == 30, "{verdict}");
    }
}

#[test]
fn an_intermediate_time_is_free_only_if_the_serial_runs_have_another_there() {
    let row = |number, now, pending: i64| {
        let all = [("new", pending), ("paid", 3_600)]
            .map(|(state, ahead)| (state, time("%s", now, ahead)));
        all.map(|(state, until)| {
            format!("table/{number} id=order-{number} state={state} until={until};")
        })
        .concat()
    };
    for (usual, actual, is_right) in [(3_600, 3_600, true), (3_600, 60, false), (60, 60, true)] {
        let rest = format!("3; {}", row(3, 400, actual));
        let verdict = judge_with("", |number, now| row(number, now, usual), &[0, 1, 2], &rest);
        assert_eq!(verdict.is_empty(), is_right, "{usual}, {actual}: {verdict}");
    }
}

#[test]
fn only_a_time_that_the_serial_runs_keep_may_be_from_an_earlier_round() {
    for (is_renewed, expected) in [(false, "{kept:now}"), (true, "{now}")] {
        let write = |number, now, at: u64| {
            format!("table/0 name=session count={number} at={};", time("%s", now, at as i64))
        };
        let program = |_, now: u64| {
            format!(
                "{} wait 7",
                write(now % 100, now, if is_renewed { 7 * (now % 100) } else { 0 })
            )
        };
        let contract = proposal(&plan(""), program).contract;
        assert!(
            contract.causes.iter().all(|cause| cause.content["at"] == expected),
            "{contract:?}"
        );
        let verdict =
            judge_with("", program, &[0, 1, 2], &format!("calm; 3; {}", write(3, 400, 0)));
        assert_eq!(verdict.contains("mask."), is_renewed, "{verdict}");
    }
}

#[test]
fn a_time_may_be_read_at_any_moment_of_its_record_and_may_be_rounded() {
    let write = |number, now, ahead: i64| {
        format!("POST id=order-{number} until={}", time("%s", now, 1_800 + ahead))
    };
    let program = |number, now| write(number, now, 0);
    for (steps, ahead, is_right) in [
        ("3; wait 600", 0, true),
        ("3; wait 600; 3", 300, true),
        ("3; wait 600", 610, false),
        ("wait 600; 3", 300, false),
    ] {
        let verdict =
            judge_with("", program, &[0, 1, 2], &format!("{steps}; {}", write(3, 400, ahead)));
        assert_eq!(verdict.is_empty(), is_right, "{steps}, {ahead}: {verdict}");
    }
    let hourly =
        |number, now| format!("POST id=order-{number} hour={}", time("%Y-%m-%dT%H:00", now, 0));
    assert_eq!(proposal(&plan(""), hourly).contract.causes[0].content["hour"], "{now~1h}");
    let timed = |number, now: u64| format!("POST id=order-{number} took=00:00:00.{now}");
    assert!(proposal(&plan(""), timed).contract.untested.is_empty());
}

#[test]
fn each_repetition_explains_one_share_of_its_own_total() {
    let write = |row, key, cents| format!("table/{row} account=key-{key} cents={cents};");
    let total = |number: u64, _| write(number % 2, number % 2, 100 * (1 + number / 2));
    let redelivered = format!("2; {}", write(0, 0, 300));
    assert_eq!(judge_with("", total, &[0, 1, 2, 3], &redelivered), "Excess");
    let twice = judge_with("", total, &[0, 1, 2, 3], &format!("2; {}", write(0, 0, 400)));
    assert!(twice.contains("mask."), "{twice}");
}

#[test]
fn a_total_that_has_its_only_record_twice_is_a_duplicate() {
    // The first total of a key equals a field of its record, as if it were a copy.
    let write = |key, total| format!("table/{key} account=key-{key} total={total};");
    let total = |number: u64, _| write(number % 2, [0, 1, 3, 4][number as usize]);
    let rest = format!("1; {} 1; {}", write(1, 1), write(1, 2));
    let plan = plan("[run]\npaced = true");
    let spec = Arc::new(spec(&proposal(&plan, total).contract, total));
    let events = fold(&plan, Some(&spec), &(steps(total, &[0, 2], 400) + &rest));
    let deviations = events.into_iter().filter_map(|event| match event {
        ProgramEvent::Deviated { how, .. } => Some(how),
        _ => None,
    });
    assert_eq!(Vec::from_iter(deviations), [Deviation::Excess]);
}

#[test]
fn the_question_about_listed_state_outlasts_a_further_proposal() {
    let lines = "state = ['checkpoint']\nuntested.'content of checkpoint' = 'it may hold a total'";
    let program: Program = |number, now| format!("{}; checkpoint/0 at={now}", CHARGE(number, now));
    let contract = proposal(&plan(&format!("[contract.billing]\n{lines}")), program).contract;
    assert!(contract.untested.contains_key("content of checkpoint"));
}

#[test]
fn a_topic_is_no_state_store_by_its_name() {
    let audit: Program =
        |number, _| format!("topic~audit-changelog key=key-{} value=order-{number}", number % 2);
    assert_eq!(judge(audit, &[1, 2, 3], "0"), "lost 0");
}

#[test]
fn a_program_that_only_reports_failures_is_a_question() {
    assert!(
        untested(|number, _| format!("table/{number} id=order-{number} status=REJECTED"))[0]
            .contains("sample that succeeds")
    );
    assert_eq!(untested(|number, _| format!("POST id=order-{number} status=PAID")), [""; 0]);
}

#[test]
fn a_final_value_that_another_service_writes_first_is_a_question() {
    let shared: Program = |number, _| {
        format!("@other; table/{0} status=new; @1; table/{0} last=order-{number}", number % 2)
    };
    assert!(untested(shared)[0].contains("order of writers at table"));
}

#[test]
fn an_opening_balance_is_no_share_of_the_first_record() {
    let stock: Program = |number, _| format!("POST id=order-{number} stock={}", 99 - number / 2);
    assert_eq!(judge(stock, &[0, 1, 3], "0; 2; POST id=order-2 stock=97"), "twice 2");
    assert_eq!(judge(stock, &[0, 1, 3], "0; 2; POST id=order-2 stock=197"), "lost 2");
}

#[test]
fn a_missing_record_beside_a_changelog_is_a_question_unless_it_is_an_update_of_that() {
    let is_asked = |record: fn(u64) -> String, always_stores: bool| {
        let program = |number: u64, now: u64| {
            let (key, count) = (number % 2, 11 + number / 2);
            let update = format!("topic~billing-store-changelog/{key} key=key-{key} value={count}");
            match now / 100 == 3 && count == 11 {
                true if always_stores => update,
                true => String::new(),
                false => format!("{update}; topic~mails key=key-{key} value={}", record(number)),
            }
        };
        let spec = spec(&proposal(&plan(""), program).contract, program);
        spec.setup
            .untested
            .iter()
            .any(|question| question.answer.contains("intermediate records in topic mails"))
    };
    assert!(!is_asked(|number| (11 + number / 2).to_string(), false));
    assert!(is_asked(|number| (11 + number / 2).to_string(), true));
    assert!(is_asked(|number| format!("order-{number}"), false));
}
