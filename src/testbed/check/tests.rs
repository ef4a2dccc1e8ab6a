//! Checks of simulated clients, whose delivery semantics follow from their poll loops.

use std::{ops::ControlFlow, sync::Arc};

use retrial_hunt::Shard;
use retrial_plan::Plan;
use retrial_scenario::{Scenario, to_toml};
use retrial_trial::{run_observed, run_trial};

use crate::faults::{Fault, Injector, faults_at};
use crate::points::{activities, points};
use crate::search::base_plan;
use crate::{Options, Outcome, Semantics, Status, check};

const COMMITS_LAST: &str = r#"app.loop = ["poll", "process", "commit"]
config.enable.auto.commit = false"#;

const TRANSACTIONAL: &str = r#"app.loop = ["poll", "begin-transaction", "process", "send-offsets", "commit-transaction"]
app.effect = "produce"
app.on-error = "abort"
config.enable.auto.commit = false
config.isolation.level = "read_committed"
producer = { topic = "invoices", config.transactional.id = "billing-{i}" }"#;

fn load(text: &str) -> Arc<Plan> {
    Scenario::load("test", "test", text, &[]).unwrap_or_else(|problems| panic!("{problems}")).plan
}

/// Returns a plan with a careful producer, and a group with these further lines.
fn plan(group: &str) -> Arc<Plan> {
    load(&format!(
        r#"scenario = 1
title = "orders"
cluster = {{ brokers = 3, config.min.insync.replicas = 2, config.offsets.topic.num.partitions = 1 }}
topics.orders = {{ partitions = 2, replication-factor = 3 }}
topics.invoices = {{ replication-factor = 3 }}
producers.shop = {{ topic = "orders", records = 20, every = "300ms", key = "k{{i%7}}", start = "6s" }}
[groups.billing]
topics = ["orders"]
members = 2
app.process = "100ms"
config.auto.offset.reset = "earliest"
config.session.timeout.ms = 6000
config.heartbeat.interval.ms = 2000
{group}"#
    ))
}

fn options() -> Options {
    let shard = Shard { index: 0, count: 1 };
    Options {
        outputs: Vec::new(),
        required: Vec::new(),
        pairs: 4,
        malformed: None,
        fails_fast: false,
        shard,
        threads: 2,
    }
}

fn checked(plan: &Plan, options: &Options) -> Outcome {
    check(plan, options, |_, _| ControlFlow::Continue(())).unwrap()
}

fn text(outcome: &Outcome) -> String {
    outcome.text(&vec!["FILE".to_owned(); outcome.findings.len()])
}

#[test]
fn a_loop_that_commits_last_loses_nothing_and_duplicates_after_a_kill() {
    let outcome = checked(&plan(COMMITS_LAST), &options());
    let text = text(&outcome);
    assert_eq!(outcome.status(), Status::Holds, "{text}");
    assert!(text.contains("✓ billing loses nothing"), "{text}");
    assert!(
        text.contains("! billing duplicates work (reprocessed-after-restart)\n    under   SIGKILL"),
        "{text}"
    );
    assert_eq!(outcome.singles.tried, outcome.singles.planned, "{text}");
}

#[test]
fn duplicates_fail_a_check_if_the_options_or_the_file_forbid_them() {
    let fast = Options { fails_fast: true, ..options() };
    let strict = Options { required: vec![Semantics::ExactlyOnce], ..fast.clone() };
    assert_eq!(checked(&plan(COMMITS_LAST), &strict).status(), Status::Violated);
    let expects =
        "[[expect]]\nguarantee = 'effect-exactly-once'\nof = 'billing'\nverdict = 'holds'";
    assert_eq!(
        checked(&plan(&format!("{COMMITS_LAST}\n{expects}")), &fast).status(),
        Status::Violated
    );
}

#[test]
fn findings_that_fail_a_check_come_before_allowed_ones() {
    // With librdkafka's auto-commit, the search finds a duplicate before it finds the loss.
    let auto_commit = "client = 'librdkafka'\napp.loop = ['poll', 'process']";
    let outcome = checked(&plan(auto_commit), &options());
    let required: Vec<bool> = outcome.findings.iter().map(|it| outcome.is_required(it)).collect();
    assert!(required[0] && !required[required.len() - 1], "{}", text(&outcome));
    assert!(required.is_sorted_by(|earlier, later| earlier >= later), "{}", text(&outcome));
}

#[test]
fn a_transactional_loop_is_exactly_once() {
    let strict = Options { required: vec![Semantics::ExactlyOnce], ..options() };
    let outcome = checked(&plan(TRANSACTIONAL), &strict);
    let loses_or_repeats = outcome.findings.iter().any(|it| it.claim.is_some_and(|it| it < 3));
    assert!(!loses_or_repeats && outcome.singles.tried > 40, "{}", text(&outcome));
}

#[test]
fn a_crash_is_aimed_at_an_early_commit_and_its_file_fails_until_the_loop_is_fixed() {
    let early = COMMITS_LAST.replace(r#""process", "commit""#, r#""commit", "process""#);
    let outcome = checked(&plan(&early), &Options { fails_fast: true, ..options() });
    let finding = outcome.findings.iter().find(|it| outcome.is_required(it)).unwrap();
    assert_eq!(outcome.title(finding), "billing loses work (committed-before-processing)");
    assert_eq!(
        finding.first,
        [(Fault::Kill, "billing after a commit that passes unfinished work".into())]
    );

    let mut written = Plan::clone(&load(&outcome.to_file(finding)));
    assert!(!run_trial(&Arc::new(written.clone()), None, written.run.seed).passed());
    written.groups["billing"].app.steps = plan(COMMITS_LAST).groups["billing"].app.steps.clone();
    assert!(run_trial(&Arc::new(written.clone()), None, written.run.seed).passed());
}

#[test]
fn the_result_does_not_depend_on_threads_and_the_shards_add_up() {
    let plan = plan(COMMITS_LAST);
    let shard = |index, threads| {
        checked(&plan, &Options { shard: Shard { index, count: 2 }, threads, ..options() })
    };
    let (first, second) = (shard(0, 1), shard(1, 2));
    assert_eq!(text(&first), text(&shard(0, 5)));
    assert_eq!(first.singles.tried + second.singles.tried, first.singles.planned);
}

#[test]
fn a_violation_without_faults_ends_the_search() {
    let outcome =
        checked(&plan("app.fails-on = ['orders-1@1']\napp.on-error = 'skip'"), &options());
    assert_eq!((outcome.status(), outcome.singles.tried), (Status::Violated, 0));
    assert!(text(&outcome).contains("under no fault at all"), "{}", text(&outcome));
}

#[test]
fn a_plan_without_work_is_an_error_and_not_a_pass() {
    let idle = load(
        "scenario = 1\ntitle = 'idle'\n[topics.orders]\n[groups.billing]\ntopics = ['orders']",
    );
    let error = check(&idle, &options(), |_, _| ControlFlow::Continue(())).unwrap_err();
    assert!(error.starts_with("there is nothing to check"), "{error}");
}

#[test]
fn every_fault_at_every_point_is_a_valid_scenario() {
    let plan = plan(TRANSACTIONAL);
    let (trial, observations) = run_observed(&plan, 1);
    let injector = Injector { plan: &plan, observations: &observations };
    let mut faults = Vec::new();
    for point in points(&activities(&trial)) {
        for injection in faults_at(&point).iter().filter_map(|it| injector.inject(*it, &point, 1)) {
            if injection.fault == Fault::Malformed {
                continue;
            }
            let faulty = Plan { steps: injection.steps, ..Plan::clone(&plan) };
            assert_eq!(load(&to_toml(&faulty)).steps, faulty.steps);
            faults.push(injection.fault);
        }
    }
    for fault in [
        Fault::LeaderMove,
        Fault::LeaderIsolated,
        Fault::CoordinatorStop,
        Fault::CoordinatorCrash,
        Fault::RollingDeploy,
        Fault::SlowResponse,
    ] {
        assert!(faults.contains(&fault), "{fault}");
    }
}

#[test]
fn an_order_that_was_never_checked_and_an_empty_shard_do_not_pass() {
    let mut keyless = Plan::clone(&plan(COMMITS_LAST));
    keyless.producers["shop"].key = None;
    let shard = |index| Options {
        required: vec![Semantics::Ordered],
        shard: Shard { index, count: 999 },
        ..options()
    };
    assert_eq!(checked(&keyless, &shard(0)).status(), Status::NotChecked);
    let error = check(&keyless, &shard(998), |_, _| ControlFlow::Continue(())).unwrap_err();
    assert!(error.ends_with("use fewer shards"), "{error}");
}

#[test]
fn a_malformed_record_is_sent_verbatim_to_the_topic_that_has_the_work() {
    let mut two = Plan::clone(&plan(COMMITS_LAST));
    two.groups["billing"].topics.insert(0, "invoices".into());
    // The handler fails on the record after the producer's last, so it stalls only if there is one.
    two.topics["orders"].partitions = 1;
    two.groups["billing"].app.fails_on = vec!["orders-0@20".parse().unwrap()];
    let outcome =
        checked(&two, &Options { malformed: Some("{oops}".into()), pairs: 0, ..options() });
    assert!(text(&outcome).contains("first   a malformed record"), "{}", text(&outcome));
}

#[test]
fn a_group_that_stops_at_a_malformed_record_does_not_hide_the_losses_of_another() {
    let lossy = "[groups.audit]\ntopics = ['orders']\nconfig.auto.offset.reset = 'earliest'\napp.on-error = 'skip'";
    let mut two = Plan::clone(&plan(&format!("{COMMITS_LAST}\n{lossy}")));
    two.topics["orders"].partitions = 1;
    // Only the malformed record makes the log that long.
    for group in two.groups.values_mut() {
        group.app.fails_on = vec!["orders-0@20".parse().unwrap()];
    }
    let text = text(&checked(&two, &Options { pairs: 0, ..options() }));
    assert!(text.contains("! billing stops at a bad record"), "{text}");
    let loss = "audit loses work (skipped-after-error)\n    under   a malformed record";
    assert!(text.contains(loss), "{text}");
}

#[test]
fn only_a_jvm_without_options_of_its_own_gets_those_for_a_cheap_start() {
    let options = |program: &str, own: Option<&str>| {
        let mut plan = Plan::clone(&plan(COMMITS_LAST));
        let group = &mut plan.groups["billing"];
        group.program = Some(vec![program.to_owned()]);
        group.env.extend(own.map(|own| ("JAVA_TOOL_OPTIONS".to_owned(), own.to_owned())));
        base_plan(&plan, &[]).groups["billing"].env.get("JAVA_TOOL_OPTIONS").cloned()
    };
    assert!(options("/opt/jdk/bin/java", None).is_some_and(|it| it.contains("-Xbatch")));
    assert_eq!(options("java", Some("")), Some(String::new()));
    assert_eq!(options("python3", None), None);
}

#[test]
fn a_check_finds_the_same_if_clients_have_the_names_of_topics() {
    let early = COMMITS_LAST.replace(r#""process", "commit""#, r#""commit", "process""#);
    for client in ["billing", "shop"] {
        let plan = load(&to_toml(&plan(&early)).replace("orders", client));
        let outcome = checked(&plan, &Options { fails_fast: true, ..options() });
        let finding = outcome.findings.iter().find(|it| outcome.is_required(it)).unwrap();
        assert_eq!(outcome.title(finding), "billing loses work (committed-before-processing)");
        let written = load(&outcome.to_file(finding));
        assert!(!run_trial(&written, None, written.run.seed).passed());
    }
}

#[test]
fn generated_triggers_say_which_namesake_they_mean() {
    let text = to_toml(&plan(TRANSACTIONAL));
    let plan = load(&text.replace("orders", "billing").replace("invoices", "shop"));
    let (trial, observations) = run_observed(&plan, 1);
    let injector = Injector { plan: &plan, observations: &observations };
    for point in points(&activities(&trial)) {
        let steps = injector.inject(Fault::Kill, &point, 1).unwrap().steps;
        let faulty = Plan { steps, ..Plan::clone(&plan) };
        assert_eq!(load(&to_toml(&faulty)).steps, faulty.steps);
    }
}
