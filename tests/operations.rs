//! `retrial check` on programs that behave like widely deployed systems, and the faults that their operators meet.

use crate::discovery::{Project, assert_has};

const PROGRAM: &str = include_str!("fixtures/programs/operated.py");
const SAMPLE: &str = r#"{"topic": "orders", "key": "ORD-10482", "payload": {"id": "ORD-10482", "amount": 25, "country": "DE"}}"#;

/// Checks the program in a mode, and returns all that is printed.
#[track_caller]
fn check_in(project: &Project, mode: &str, code: i32, flags: &str) -> String {
    let mode = format!("--env=MODE={mode}");
    let fixed = [&*mode, "--records", SAMPLE];
    project.check(code, &Vec::from_iter(fixed.into_iter().chain(flags.split(' '))))
}

#[track_caller]
fn check(mode: &str, code: i32, flags: &str) -> String {
    check_in(&Project::new(&[("main.py", PROGRAM)]), mode, code, &format!("--pairs=0 {flags}"))
}

/// Like [`check`], with a saved contract that waives what the program's state contains.
#[track_caller]
fn check_saved(mode: &str, code: i32, flags: &str) -> String {
    let mode = format!("--env=MODE={mode}");
    let fixed = [&*mode, "--records", SAMPLE, "--pairs=0", "--expect=content of *=best-effort"];
    let all = Vec::from_iter(fixed.into_iter().chain(flags.split(' ')));
    Project::new(&[("main.py", PROGRAM)]).check_saved(code, &all)
}

/// Returns the scenario that is discovered and saved.
#[track_caller]
fn scenario(mode: &str, flags: &str) -> String {
    let project = Project::new(&[("main.py", PROGRAM)]);
    check_in(&project, mode, 0, format!("--write=found.toml {flags}").trim_end());
    project.read("found.toml")
}

#[test]
#[ignore = "needs Python"]
fn a_topic_keeps_the_partitions_and_settings_with_which_the_program_creates_it() {
    let text = scenario("creates", "");
    let (_, topic) = text.split_once("[topics.settings]").unwrap();
    assert!(topic.starts_with("\npartitions = 1\n"), "{text}");
    assert_has(topic, &["compact", "60000"]);
}

#[test]
#[ignore = "needs Python"]
fn an_override_applies_from_the_first_trial() {
    let report = check("creates", 2, "--set=topics.settings.partitions=2");
    assert_has(&report, &["failed at its start", "settings must have one partition"]);
}

#[test]
#[ignore = "needs Python"]
fn a_program_with_two_clusters_is_rejected() {
    assert_has(
        &check("mirrors", 2, "--only=kill"),
        &["two Kafka clusters, backup:9092 and kafka:9092"],
    );
}

#[test]
#[ignore = "needs Python"]
fn a_binary_checkpoint_passes_only_as_saved_state() {
    assert_has(
        &check_saved("checkpoints", 0, "--only=leader-move"),
        &["file checkpoints/*: state"],
    );
    let report = check("checkpoints", 1, "--only=leader-move");
    assert_has(
        &report,
        &["checkpoints/latest is taken for state", "--write billing.scenario.toml"],
    );
}

#[test]
#[ignore = "needs Python"]
fn a_topic_that_a_member_reads_back_is_no_input_and_passes_only_as_saved_state() {
    let shown = ["is taken for state", "--write", "content of topic progress is not tested"];
    assert_has(&check("restores", 1, "--only=terminate"), &shown);
    assert_has(&check_saved("restores", 0, "--only=terminate"), &["topic progress: state"]);
}

#[test]
#[ignore = "needs Python"]
fn each_table_that_records_change_in_a_database_of_snapshots_is_a_question() {
    assert_has(
        &check_saved("snapshots", 0, "--only=terminate"),
        &["table * in recovery.db: state"],
    );
    for (books, table) in [("table", "books"), ("pickled", "snapshots"), ("counted", "snapshots")] {
        let report = check("snapshots", 1, &format!("--only=leader-move --env=BOOKS={books}"));
        assert_has(&report, &[&format!("content of table {table} in recovery.db is not tested")]);
    }
}

#[test]
#[ignore = "needs Python"]
fn what_a_timer_counts_is_a_question_and_hides_no_total_beside_it() {
    let report = check_saved("renews_lease", 1, "--only=error");
    assert_has(&report, &["value in table counters in counters.db is not tested", "1 question"]);
    let report = check("renews_lease", 1, "--only=error --fail-fast --env=BUG=yes");
    assert_has(&report, &["table counters in counters.db: lost"]);
}

#[test]
#[ignore = "needs Python"]
fn a_wrong_total_is_no_stall_of_a_program_that_never_commits() {
    let report = check("stores_offsets", 1, "--only=error --env=BUG=yes");
    assert_has(&report, &["✗ billing loses work", "nothing shows whether billing/1 has stopped"]);
    assert!(!report.contains("✗ billing stalls"), "{report}");
    assert_has(&report, &["? billing does not stall"]);
    assert_has(&check("stores_offsets", 1, "--only=error --env=HANGS=yes"), &["✗ billing stalls"]);
}

#[test]
#[ignore = "needs Python"]
fn a_ledger_is_work_although_the_program_reads_it_back() {
    let report = check("keeps_ledger", 1, "--only=error --fail-fast --env=BUG=yes");
    assert_has(&report, &["✗ billing loses work", "file ledger.jsonl: lost"]);
}

#[test]
#[ignore = "needs Python"]
fn work_among_state_does_not_pass() {
    for (books, shown) in [
        ("total", "revenue"),
        ("binary", "invoices.bin"),
        ("binary-total", "revenue.bin is not tested"),
        ("beside-checkpoint", "revenue.bin is not tested"),
        ("in-checkpoint", "checkpoints/latest is not tested"),
        ("second-total", "content of file checkpoints/latest is not tested"),
        ("count", "content of file checkpoints/latest is not tested"),
        ("settled", "content of file checkpoints/latest is not tested"),
        ("first-amount", "content of file revenue.bin is not tested"),
        ("first-word", "content of file revenue.bin is not tested"),
        ("words", "content of file checkpoints/latest is not tested"),
        ("errors", "content of file checkpoints/latest is not tested"),
        ("in-queue", "revenue.bin is not tested"),
        ("refund", "checkpoints/refund.json"),
    ] {
        let report =
            check("keeps_books", 1, &format!("--only=error --fail-fast --env=BOOKS={books}"));
        assert_has(&report, &[shown]);
    }
}

#[test]
#[ignore = "needs Python"]
fn a_failed_request_has_its_share_of_a_total_only_together_with_its_other_outputs() {
    let request = r#"--request=POST http://shop:8000/orders {"id": "ORD-10482", "amount": 25}"#;
    for (bug, code, shown) in [
        ("none", 0, "✓ shop loses nothing"),
        ("only-revenue", 1, "further writes to POST books/revenue after an alternative"),
        ("only-charge", 1, "✗ shop loses work"),
    ] {
        let bug = format!("--env=BUG={bug}");
        let project = Project::new(&[("main.py", include_str!("fixtures/programs/revenue.py"))]);
        let report = project.check_saved(code, &[request, "--pairs=0", "--only=error", &bug]);
        assert_has(&report, &[shown]);
    }
}

#[test]
#[ignore = "needs Python"]
fn the_checkpoint_of_a_source_is_state_whose_content_is_a_question() {
    let project = Project::new(&[("main.py", include_str!("fixtures/programs/source.py"))]);
    let request = r#"--request=POST http://shop:8000/orders {"id": "ORD-10482"}"#;
    let report = project.check(1, &[request, "--pairs=0", "--only=leader-move"]);
    assert_has(&report, &["file position.bin: state", "content of file position.bin"]);
}

#[test]
#[ignore = "needs Python"]
fn a_program_may_begin_to_fetch_only_once_there_are_records() {
    assert_has(&check("waits_for_input", 0, "--only=terminate"), &["✓ billing loses nothing"]);
}

#[test]
#[ignore = "needs Python"]
fn a_stop_at_a_bad_record_is_no_loss_if_nothing_shows_how_far_the_program_is() {
    let report = check("never_commits", 1, "--only=tombstone --fail-fast");
    assert_has(&report, &["? program loses nothing", "neither committed an offset"]);
}

#[test]
#[ignore = "needs Python"]
fn a_binary_queue_with_ids_is_a_question() {
    for queue in ["file", "spool"] {
        let report = check("queues", 1, &format!("--only=leader-move --env=QUEUE={queue}"));
        assert_has(&report, &["file queue/", "neither text nor gzip"]);
    }
}

#[test]
#[ignore = "needs Python"]
fn a_copy_of_a_made_up_record_is_work_unless_it_comes_with_an_error() {
    let project = Project::new(&[("main.py", PROGRAM)]);
    let flags = ["--env=MODE=forwards", "--pairs=0", "--only=terminate"];
    assert_has(&project.check(0, &flags), &["topic later: "]);
    let report = project.check(1, &[&flags[..], &["--env=BUG=yes"]].concat());
    assert_has(&report, &["it may have rejected them all"]);
}

#[test]
#[ignore = "needs Python"]
fn an_operator_excuses_no_wrong_value() {
    for fault in ["rewind", "recreate-topic"] {
        let flags = format!("--only={fault},leader-move --fail-fast --expect=file*=best-effort");
        check("counts_offsets", 0, &flags);
        let report = check("counts_offsets", 1, &format!("{flags} --env=BUG=yes"));
        assert_has(&report, &["✗ billing writes a wrong value"]);
    }
}

#[test]
#[ignore = "needs Python"]
fn a_value_that_an_unusual_record_does_not_have_is_a_question() {
    check("charges", 0, "--only=unusual");
    let report = check("charges", 1, "--only=unusual --env=BUG=yes");
    assert_has(&report, &["999999", "for bad records"]);
}

#[test]
#[ignore = "needs Python"]
fn the_fields_of_an_unusual_record_may_be_copied_each_to_its_own_place() {
    let project = Project::new(&[("main.py", PROGRAM)]);
    let sample = SAMPLE.replace(r#""amount": 25"#, r#""item": "lamp", "quantity": 1, "line": 1"#);
    let flags =
        ["--env=MODE=copies_everywhere", "--pairs=0", "--only=unusual", "--records", &sample];
    project.check(0, &flags);
    let report = project.check(1, &[&flags[..], &["--env=BUG=yes"]].concat());
    assert_has(&report, &["further writes to topic invoices for bad records"]);
}

#[test]
#[ignore = "needs Python"]
fn the_only_output_is_work_although_it_is_a_copy_and_named_like_a_log() {
    assert_has(
        &check("ships_logs", 0, "--only=leader-move"),
        &["file logs/orders.log: at least once"],
    );
}

#[test]
#[ignore = "needs Python"]
fn stored_offsets_are_state_and_outlive_a_recreated_topic() {
    let (only, finding) =
        ("--only=recreate-topic,rewind", "billing loses work after its topic is recreated");
    let right = check_saved("skips_offsets", 0, &format!("{only} --expect=survives-operators"));
    assert_has(&right, &["file offsets.json: state", "✓ billing goes on after a rewind"]);
    assert_has(
        &check_saved("skips_offsets", 0, &format!("{only} --env=BUG=yes")),
        &[&format!("! {finding}")],
    );
    let flags = format!("{only} --env=BUG=yes --expect=survives-operators --fail-fast");
    assert_has(&check("skips_offsets", 1, &flags), &[&format!("✗ {finding}")]);
}

#[test]
#[ignore = "needs Python"]
fn a_rewind_repeats_work_without_failing_exactly_once() {
    let report = check("needs_amount", 0, "--only=rewind,leader-move --expect=exactly-once");
    assert_has(
        &report,
        &["! billing repeats or loses work after a rewind", "✓ billing duplicates nothing"],
    );
}

#[test]
#[ignore = "needs Python"]
fn a_program_may_stop_at_a_record_that_parses() {
    assert_has(&check("needs_amount", 0, "--only=unusual"), &["✓ billing gets past a bad record"]);
    let report = check("needs_amount", 0, "--only=unusual --env=BUG=yes");
    assert_has(&report, &["! billing stops at a bad record", "lacks /amount"]);
}

#[test]
#[ignore = "needs Python"]
fn the_errors_of_two_rounds_do_not_cancel_out_in_a_total() {
    let faults = "--only=malformed,tombstone";
    assert_has(&check_saved("miscounts", 0, faults), &["✓ billing loses nothing", "Tried 2 of"]);
    let report = check("miscounts", 1, &format!("{faults} --env=BUG=yes"));
    assert_has(&report, &["✗ billing loses work", "under a tombstone"]);
}

#[test]
#[ignore = "needs Python"]
fn a_later_duplicate_does_not_make_up_for_a_record_that_kafka_has_lost() {
    let flags = "--only=leader-stop,coordinator-crash --set=groups.billing.members=1";
    assert_has(&check("ticks", 1, flags), &["✗ billing loses work"]);
    let scenario = ("ticks.scenario.toml", include_str!("fixtures/programs/ticks.scenario.toml"));
    let report = Project::new(&[("main.py", PROGRAM), scenario]).run(1, scenario.0, "billing");
    assert_has(&report, &["the effect of delivery errors on topic ticks"]);
}

#[test]
#[ignore = "needs Python"]
fn a_later_total_does_not_make_up_for_a_failed_send() {
    let flags = r#"--only=reset --set=groups.billing.members=1 --set=topics.totals.config."cleanup.policy"=compact"#;
    check_saved("publishes_total", 0, flags);
    let report = check("publishes_total", 1, &format!("{flags} --env=BUG=yes"));
    assert_has(&report, &["✗ billing loses work", "topic totals: lost"]);
}

#[test]
#[ignore = "needs Python"]
fn no_later_record_removes_a_leftover_lock_or_relays_a_forgotten_row() {
    for (mode, shown) in [
        ("locks", "further writes to table locks"),
        ("relays", "✗ billing loses"),
        ("flags_sent", "delays of "),
    ] {
        assert_has(&check(mode, 0, "--only=error"), &["✓ billing loses nothing"]);
        assert_has(&check(mode, 1, "--only=error --env=BUG=yes"), &[shown]);
    }
}

/// Like [`check`], with a story of these states of one order.
#[track_caller]
fn check_story(mode: &str, states: &[&str], code: i32, flags: &str) -> String {
    let sample = |state| SAMPLE.replace(r#""amount": 25"#, &format!(r#""state": "{state}""#));
    let records = Vec::from_iter(states.iter().map(sample)).join("\n");
    let flags = format!("--env=MODE={mode} --records=records.jsonl --pairs=0 {flags}");
    Project::new(&[("main.py", PROGRAM), ("records.jsonl", &records)])
        .check(code, &Vec::from_iter(flags.split(' ')))
}

#[test]
#[ignore = "needs Python"]
fn an_outage_meets_each_step_of_a_story_as_the_last_record() {
    let states = ["opened", "packed", "shipped", "closed"];
    let report = check_story("parks_last_step", &states, 0, "--only=unavailable");
    assert_has(&report, &["✓ billing does not stall"]);
    let report = check_story("parks_last_step", &states, 1, "--only=unavailable --env=BUG=yes");
    assert_has(&report, &["delays of POST", "? billing does not stall"]);
}

#[test]
#[ignore = "needs Python"]
fn an_error_meets_each_call_of_a_batch_after_the_last_record() {
    assert_has(&check("batches_in_steps", 0, "--only=error"), &["✓ billing does not stall"]);
    assert_has(&check("batches_in_steps", 1, "--only=error --env=BUG=yes"), &["delays of POST"]);
}

#[test]
#[ignore = "needs Python"]
fn an_error_meets_a_batch_that_no_record_follows() {
    for only in ["--only=error", "--only=refuse"] {
        assert_has(&check("stops_batch", 0, only), &["✓ billing does not stall"]);
        assert_has(&check("stops_batch", 1, &format!("{only} --env=BUG=yes")), &["delays of POST"]);
    }
}

#[test]
#[ignore = "needs Python"]
fn a_fault_of_a_topic_meets_the_very_send_at_which_it_is_injected() {
    for only in ["--only=reject-records", "--only=offline"] {
        assert_has(&check("parks_second_send", 0, only), &["✓ billing does not stall"]);
        let report = check("parks_second_send", 1, &format!("{only} --env=BUG=yes"));
        assert_has(&report, &["delays of topic events"]);
    }
}

#[test]
#[ignore = "needs Python"]
fn a_topic_still_rejects_the_late_retry_of_a_send_that_has_timed_out() {
    assert_has(&check("parks_rejected", 0, "--only=reject-records"), &["✓ billing does not stall"]);
    let report = check("parks_rejected", 1, "--only=reject-records --env=BUG=yes");
    assert_has(&report, &["delays of topic events"]);
}

#[test]
#[ignore = "needs Python"]
fn an_error_meets_the_record_of_each_topic_as_the_last() {
    let refund = r#"{"topic": "refunds", "key": "REF-77120", "payload": {"id": "REF-77120"}}"#;
    let project =
        Project::new(&[("main.py", PROGRAM), ("records.jsonl", &[SAMPLE, refund].join("\n"))]);
    let flags =
        "--env=MODE=parks_first_topic --env=BUG=yes --records=records.jsonl --pairs=0 --only=error";
    assert_has(&project.check(1, &Vec::from_iter(flags.split(' '))), &["delays of POST"]);
}

#[test]
#[ignore = "needs Python"]
fn a_later_record_overtakes_the_retry_of_each_write() {
    let states = ["packed", "shipped", "delivered"];
    let report = check_story("tracks_twice", &states, 1, "--only=error --fail-fast");
    assert_has(&report, &["writes a wrong value"]);
}

#[test]
#[ignore = "needs Python"]
fn only_the_fresh_input_gets_a_second_idle_timeout() {
    check("backs_off", 0, "--only=error --env=PAUSE=240");
    assert_has(&check("backs_off", 1, "--only=error --env=PAUSE=540"), &["✗ billing stalls"]);
    assert_has(&check("batches_slowly", 1, "--only=error"), &["FAIL 1 question to answer"]);
}

#[test]
#[ignore = "needs Python and Redis"]
fn a_pause_between_a_read_and_its_write_shows_a_lost_update() {
    let project = Project::new(&[
        ("main.py", include_str!("../benches/corpus/services/merged_document.py")),
        ("service.py", include_str!("../benches/corpus/services/service.py")),
        ("records.jsonl", include_str!("../benches/corpus/services/merged_document.jsonl")),
    ]);
    let report = project.check(1, &["--records=records.jsonl", "--pairs=0", "--only=pause"]);
    assert_has(&report, &["late writes to redis order:*"]);
}

#[test]
#[ignore = "needs Python"]
fn fresh_input_follows_a_stale_value() {
    let scenario = ("zombie.scenario.toml", include_str!("fixtures/programs/zombie.scenario.toml"));
    Project::new(&[("main.py", PROGRAM), scenario]).run(0, scenario.0, "billing");
}

const WAIVES_SHARES: &str = "--expect=totals after unusual records=best-effort";

/// Sends only unusual records, whose share of the totals is waived.
#[track_caller]
fn check_unusual(mode: &str, code: i32, flags: &[&str]) -> String {
    let mode = format!("--env=MODE={mode}");
    let fixed = [&*mode, "--records", SAMPLE, "--pairs=0", "--only=unusual", WAIVES_SHARES];
    Project::new(&[("main.py", PROGRAM)]).check_saved(code, &[&fixed, flags].concat())
}

#[test]
#[ignore = "needs Python"]
fn a_loss_that_unusual_records_make_up_for_does_not_pass() {
    let report = check_saved("sums_up", 1, "--only=unusual --env=AFTER=skips");
    assert_has(&report, &["? billing loses nothing", "totals after unusual records", "1 question"]);
}

#[test]
#[ignore = "needs Python"]
fn the_records_around_an_unusual_one_are_owed_although_a_total_is_not_known() {
    let report = check_unusual("counts_charges", 0, &["--verbose"]);
    assert_has(&report, &["✓ billing gets past a bad record", "totals after unusual records"]);
    let report = check("counts_charges", 1, "--only=unusual --fail-fast --env=BUG=yes");
    assert_has(&report, &["✗ billing loses work", "POST payments/charges: lost"]);
}

#[test]
#[ignore = "needs Python"]
fn a_program_with_state_may_neither_stop_at_an_unusual_record_nor_lose_another() {
    let sample = r#"{"topic": "orders", "key": "CUS-77310", "payload": {"id": "ORD-10482", "customer": "CUS-77310", "amount": 25}}"#;
    let check = |code, flags: &[&str]| {
        let fixed = "--env=MODE=keeps_balances --only=unusual --expect=skips-malformed --pairs=0 --fail-fast";
        let all = fixed.split(' ').chain(["--records", sample]).chain(flags.iter().copied());
        Project::new(&[("main.py", PROGRAM)]).check_saved(code, &Vec::from_iter(all))
    };
    // Nothing shows which record has made the balance without a customer. That is all that keeps the correct program from a pass.
    let question = ["totals after unusual records", "FAIL 1 question to answer"];
    assert_has(&check(1, &["--env=SENDS=yes"]), &question);
    assert_has(&check(0, &["--env=SENDS=yes", WAIVES_SHARES]), &["✓ billing loses nothing"]);
    for (flags, shown) in [
        ("--env=EXITS=yes", "✗ billing stops at a bad record"),
        ("--env=BUG=yes", "? billing loses nothing"),
        ("--env=BUG=yes --env=SENDS=yes", "POST payments/charges: lost"),
        ("--env=BUG=yes --env=FORWARDS=yes", "lacks its usual output at table balances"),
    ] {
        assert_has(&check(1, &Vec::from_iter(flags.split(' '))), &[shown]);
    }
}

#[test]
#[ignore = "needs Python"]
fn a_hang_after_an_unusual_record_is_found_although_no_total_shows_it() {
    let flags = ["--env=AFTER=hangs", "--expect=skips-malformed", "--fail-fast"];
    assert_has(&check_unusual("sums_up", 1, &flags), &["✗ billing stops at a bad record"]);
}

#[test]
#[ignore = "needs Python"]
fn a_member_is_killed_between_two_files_and_resumes_from_them() {
    assert_has(
        &check_saved("archives", 0, "--only=kill"),
        &["with 2 members", "✓ billing loses nothing"],
    );
    let report = check("archives", 1, "--only=kill --fail-fast --env=BUG=yes");
    assert_has(&report, &["✗ billing loses work", "after a write to file position.json"]);
}

#[test]
#[ignore = "needs Python"]
fn a_partition_returns_while_its_error_is_being_retried() {
    check("retries", 0, "--only=handover-in-outage");
    let report = check("retries", 1, "--only=handover-in-outage --fail-fast --env=BUG=yes");
    assert_has(&report, &["✗ billing loses work"]);
}

#[test]
#[ignore = "needs Python"]
fn a_partition_returns_while_it_is_paused_for_a_retry() {
    check("pauses_a_minute", 0, "--only=handover-in-outage");
    let report = check("pauses_a_minute", 1, "--only=handover-in-outage --fail-fast --env=BUG=yes");
    assert_has(&report, &["✗ billing stalls (partition-paused)"]);
    assert!(!report.contains(":fault-"), "{report}");
}

#[test]
#[ignore = "needs Python"]
fn an_error_response_has_the_statuses_of_a_gateway() {
    check("drops_status", 0, "--only=error --env=STATUS=422");
    for status in [408, 502, 504] {
        let report = check("drops_status", 1, &format!("--only=error --env=STATUS={status}"));
        assert_has(&report, &["✗ billing loses work", &format!("got {status}")]);
    }
}

#[test]
#[ignore = "needs Python"]
fn an_outage_that_ends_before_the_program_gives_up_is_listed() {
    let gap = "what billing does when it gives up";
    assert_has(&check("drops_status", 0, "--only=unavailable --env=STATUS=422 --verbose"), &[gap]);
    let report = check("drops_status", 1, "--only=unavailable --env=STATUS=503 --verbose");
    assert!(!report.contains(gap), "{report}");
}

#[test]
#[ignore = "needs Python"]
fn a_key_is_updated_before_and_after_an_operator_acts() {
    let story = ["new", "paid"]
        .map(|state| SAMPLE.replace(r#""amount": 25"#, &format!(r#""state": "{state}""#)));
    for fault in ["add-partitions", "recreate-topic"] {
        let only = format!("--only={fault}");
        let flags = [
            "--env=MODE=versions",
            "--records",
            &story[0],
            "--records",
            &story[1],
            &only,
            "--pairs=0",
        ];
        let more = [
            "--set=groups.billing.members=1",
            "--expect=survives-operators",
            "--expect=file*=best-effort",
        ];
        let (project, flags) =
            (|| Project::new(&[("main.py", PROGRAM)]), [&flags[..], &more].concat());
        project().check_saved(0, &flags);
        let report = project().check(1, &[&flags[..], &["--env=BUG=yes", "--fail-fast"]].concat());
        assert_has(&report, &["✗ billing loses work"]);
    }
}

#[test]
#[ignore = "needs Python"]
fn a_finding_stays_if_longer_serial_runs_cannot_be_judged() {
    let report = check("fills_queue", 1, "--only=error,unavailable --fail-fast");
    assert_has(&report, &["FAIL", "billing loses work", "Queue full"]);
    assert!(!report.contains("INTERRUPTED"), "{report}");
}

#[test]
#[ignore = "needs Python"]
fn a_record_that_is_stored_for_a_late_retry_has_no_dead_letter_and_no_duplicate() {
    for (place, name) in [("topic", "topic jobs"), ("table", "table jobs in jobs.db")] {
        let flags = format!("--only=error --env=IN={place} --env=DELAY=120");
        let (report, permit) = (check("defers", 1, &flags), format!("permit.\"{name}\""));
        assert_has(&report, &[&format!("waive.\"further writes to {name}\"")]);
        assert!(!report.contains(&permit) && !report.contains("duplicates work"), "{report}");
        let report = check("defers", 1, &format!("{flags} --env=BUG=yes"));
        assert_has(&report, &["lacks its usual output at POST payments/charges", &permit]);
    }
}

#[test]
#[ignore = "needs Python"]
fn a_waiver_for_a_store_of_retries_excuses_neither_a_loss_nor_a_late_repetition() {
    let project = Project::new(&[("main.py", PROGRAM)]);
    let waiver =
        r#"--set=contract.billing.waive={"further writes to table jobs in jobs.db"="retries"}"#;
    let flags = "--env=MODE=defers --env=IN=table --env=DELAY=60 --pairs=0 --only=error --expect=exactly-once --fail-fast";
    for (variant, code, shown) in [
        ("--env=BUG=no", 0, "✓ billing duplicates nothing"),
        ("--env=BUG=yes", 1, "✗ billing loses work"),
        ("--env=REPEATS=yes", 1, "✗ billing duplicates work"),
    ] {
        let all = flags.split(' ').chain(["--records", SAMPLE, waiver, variant]);
        assert_has(&project.check(code, &Vec::from_iter(all)), &[shown]);
    }
}

#[test]
#[ignore = "needs Python"]
fn an_operator_is_told_of_a_paused_partition_and_of_settings_but_not_of_code() {
    let flags = "--pairs=0 --only=error --fail-fast --env=BUG=yes";
    let own = check_in(&Project::new(&[("main.py", PROGRAM)]), "pauses", 1, flags);
    assert_has(
        &own,
        &["✗ billing stalls (partition-paused)", "has paused orders-", "Resume a paused"],
    );

    let report = check_in(&Project::installed(PROGRAM), "pauses", 1, flags);
    assert_has(
        &report,
        &["has paused orders-", "isolation.level=read_committed", "session.timeout.ms=45000"],
    );
    assert!(!report.contains("Resume a paused"), "{report}");
}

#[test]
#[ignore = "needs Python and Redis"]
fn the_removal_of_a_key_that_does_not_exist_is_owed() {
    let project = Project::new(&[
        ("main.py", include_str!("fixtures/programs/unchanged.py")),
        ("service.py", include_str!("../benches/corpus/services/service.py")),
    ]);
    let flags = ["--records", SAMPLE, "--pairs=0", "--only=error", "--env=STORE=redis"];
    project.check(0, &flags);
    let report = project.check(1, &[&flags[..], &["--env=BUG=yes", "--fail-fast"]].concat());
    assert_has(&report, &["✗ billing loses work", "redis cache:*: lost"]);
}

#[test]
#[ignore = "needs Python, PostgreSQL and MariaDB"]
fn an_update_that_never_changes_a_row_is_not_tested() {
    for store in ["postgres", "mysql"] {
        let project = Project::new(&[
            ("main.py", include_str!("fixtures/programs/unchanged.py")),
            ("service.py", include_str!("../benches/corpus/services/service.py")),
            (
                "schema.sql",
                "create table carts (id text, state text); create table orders (id text, state text);",
            ),
        ]);
        let store = format!("--env=STORE={store}");
        let flags = [
            "--records",
            SAMPLE,
            "--pairs=0",
            "--only=leader-move",
            "--migrations=schema.sql",
            &store,
        ];
        let report = project.check(1, &flags);
        assert_has(&report, &["the effect of UPDATE carts is not tested", "1 question to answer"]);
    }
}
