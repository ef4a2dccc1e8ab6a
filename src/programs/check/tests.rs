//! Checks of simulated clients, whose delivery semantics follow from their poll loops.

use std::{ops::ControlFlow, sync::Arc};

use proptest::{prelude::*, sample::select};
use retrial_harness::report::{Conclusion, Severity, Status, Symptom};
use retrial_history::EventId;
use retrial_plan::{Action, Cause, Plan, Trigger};
use retrial_report::{Charset, Layout};
use retrial_scenario::{Scenario, to_toml};
use retrial_search::Shard;
use retrial_trial::run_trial;
use retrial_verdicts::{Trial, Verdict};

use crate::accept::Occurrence;
use crate::attempt::{Attempt, JUDGED, Tried};
use crate::blame::Blame;
use crate::claims::Origin;
use crate::occurrences::Occurrences;
use crate::planning::singles;
use crate::points::Point;
use crate::reduce::reduce;
use crate::reference::Reference;
use crate::rounds::{Round, last_id, packs, plan_of, round_id};
use crate::space::Load;
use crate::stage::{Serial, Stage, base_plan, paced};
use crate::verdicts::RoundVerdicts;
use crate::{Fault, Options, Outcome, Progress, Semantics, check};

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
        accepted: Vec::new(),
        outputs: Vec::new(),
        required: Vec::new(),
        only: Vec::new(),
        skip: Vec::new(),
        pairs: 4,
        malformed: None,
        fails_fast: false,
        shard,
        threads: 2,
        deadline: Default::default(),
    }
}

fn only(faults: &[Fault]) -> Options {
    Options { only: faults.to_vec(), ..options() }
}

fn planned(progress: Progress) -> ControlFlow<()> {
    if matches!(progress, Progress::Random(_)) {
        ControlFlow::Break(())
    } else {
        ControlFlow::Continue(())
    }
}

fn checked(plan: &Plan, options: &Options) -> Outcome {
    check(plan, options, planned).unwrap()
}

fn text(outcome: &Outcome) -> String {
    let coloured =
        crate::text(&outcome.report(false), &Layout::new(1_000, Charset::Unicode), false);
    anstream::adapter::strip_str(&coloured).to_string()
}

fn commits_first() -> Arc<Plan> {
    plan(&COMMITS_LAST.replace(r#""process", "commit""#, r#""commit", "process""#))
}

/// Requires that the later results have each finding of the earlier ones, and a better verdict on no claim.
fn assert_keeps(earlier: &Outcome, later: &Outcome) {
    for finding in &earlier.findings {
        let title = earlier.title(finding);
        let is_kept = later.findings.iter().any(|kept| {
            (later.title(kept), later.severity(kept)) == (title.clone(), earlier.severity(finding))
                && finding.occurrences.iter().all(|seen| kept.occurrences.contains(seen))
        });
        assert!(is_kept, "{title} was announced:\n{}", text(later));
    }
    let [before, after] = [earlier, later].map(|outcome| outcome.coverage.singles().tried);
    assert!(after >= before, "a count of {before} faults was announced:\n{}", text(later));
    for claim in 0..earlier.tallies.len() {
        assert!(later.status_of(claim) >= earlier.status_of(claim), "{}", text(later));
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 16, max_shrink_iters: 12, ..ProptestConfig::default() })]

    /// A signal or a budget makes any results so far the summary, so each of those has to keep the ones before it.
    #[test]
    fn nothing_that_was_seen_is_dropped(
        group in select(vec![
            COMMITS_LAST,
            "app.loop = ['poll', 'commit', 'process']\nconfig.enable.auto.commit = false",
            "client = 'librdkafka'\napp.loop = ['poll', 'process']",
        ]),
        (seed, threads, work) in (0..1000_u64, 2..=4_usize, 100..900),
        // The whole space has parallel trials to end. One round leaves most for its reduction to see.
        round in prop::option::weighted(0.7, 0..4_u64),
        budget in prop_oneof![1 => 3..20_usize, 3 => Just(usize::MAX)],
    ) {
        let mut plan = Plan::clone(&plan(group));
        (plan.name, plan.run.seed) = ("generated".into(), seed);
        plan.groups["billing"].app.process = format!("50ms..{work}ms").parse().unwrap();
        let options = match round {
            Some(index) => Options { shard: Shard { index, count: 99 }, ..only(&[Fault::Kill]) },
            None => Options { fails_fast: true, ..options() },
        };
        let mut all = Vec::new();
        let watch = |progress: Progress| {
            if let Progress::Results(so_far) = progress {
                all.push(so_far.clone());
            }
            if all.len() < budget { planned(progress) } else { ControlFlow::Break(()) }
        };
        let options = Options { required: vec![Semantics::ExactlyOnce], pairs: 0, threads, ..options };
        let summary = check(&plan, &options, watch).unwrap();
        let judged = std::mem::take(&mut *JUDGED.lock().unwrap());
        all.push(summary.clone());
        all.windows(2).for_each(|pair| assert_keeps(&pair[0], &pair[1]));
        // A hurried trial that does not settle is repeated, and only then has a verdict.
        let own = judged.iter().filter(|tried| {
            tried.attempt.stage.plan.name == plan.name && !tried.is_unsettled
        });
        for tried in own {
            for (claim, seen) in Occurrence::all(tried) {
                let mut findings = summary.findings.iter();
                let is_kept = findings.any(|finding| finding.occurrences.contains(&seen));
                let is_violation = tried.judgements[claim].status() == Status::Violated;
                prop_assert!(is_kept || !is_violation, "{seen:?} was seen:\n{}", text(&summary));
            }
        }
        for finding in summary.findings.iter().filter(|finding| finding.find.is_some()) {
            let written = load(&summary.to_file(finding));
            prop_assert!(!run_trial(&written, None, written.run.seed).passed());
        }
    }
}

/// Returns the trial of the first finding under SIGKILL.
fn killed(plan: &Plan) -> (Arc<Stage>, Trial) {
    let outcome = checked(plan, &Options { pairs: 0, ..only(&[Fault::Kill]) });
    let attempt @ Attempt { stage, seed, .. } = &outcome.findings[0].attempt;
    (Arc::clone(stage), run_trial(&Arc::new(attempt.plan(false)), None, *seed))
}

fn index_of(stage: &Stage, symptom: Symptom) -> usize {
    stage.claims.iter().position(|claim| claim.symptom == symptom).unwrap()
}

/// Returns the result of each claim in a round that has all violations of a trial.
fn statuses(stage: &Stage, trial: &Trial, tolerated: Option<Symptom>, start: u32) -> Vec<Status> {
    let round = RoundVerdicts {
        unjudged: &[],
        shows_only_stalls: false,
        stage,
        trial,
        model: &Default::default(),
        is_own: &|_| true,
        questions: &[],
        start: EventId(start),
        earlier: &[],
        is_last: true,
        tolerated,
    };
    round.judgements().iter().map(|judgement| judgement.status()).collect()
}

#[test]
fn a_round_tolerates_no_duplicate_from_before_its_start() {
    let (stage, trial) = killed(&plan(COMMITS_LAST));
    let claim = index_of(&stage, Symptom::Duplicate);
    let status = |start| statuses(&stage, &trial, Some(Symptom::RepeatedInput), start)[claim];
    assert_eq!(
        [0, trial.history.events.len() as u32 - 1].map(status),
        [Status::NotChecked, Status::Violated]
    );
}

#[test]
fn no_cause_changes_a_verdict() {
    let (stage, mut trial) = killed(&commits_first());
    let [loss, stall] = [Symptom::Loss, Symptom::Stall].map(|symptom| index_of(&stage, symptom));
    for cause in [Cause::Unexplained, Cause::ProgramFailed, Cause::OutputDiffers] {
        // Beside the loss, the group gets lag and work that waits.
        let results = &mut trial.expectation_results;
        let Some(Verdict::Violated { violations, .. }) = &mut results[loss].verdict else {
            panic!("{}", results[loss].actual)
        };
        violations.insert(0, violations[0].clone());
        violations[0].records.clear();
        violations.iter_mut().for_each(|violation| violation.cause = cause);
        (results[stall].met, results[stall].verdict) = (false, results[loss].verdict.clone());
        assert_eq!(statuses(&stage, &trial, Some(Symptom::Blocked), 0)[loss], Status::Violated);
    }
}

#[test]
fn lag_with_work_of_unknown_fate_does_not_hold() {
    let (stage, mut trial) = killed(&commits_first());
    let [loss, stall] = [Symptom::Loss, Symptom::Stall].map(|symptom| index_of(&stage, symptom));
    let results = &mut trial.expectation_results;
    (results[stall].met, results[stall].verdict) = (false, results[loss].verdict.clone());
    // No round has the question, so no answer would settle it.
    for is_asked in [false, true] {
        let unknown = Verdict::Unknown { reason: "hidden".into(), is_open: true, is_asked };
        trial.expectation_results[loss].verdict = Some(unknown);
        let all = statuses(&stage, &trial, None, 0);
        assert_eq!([all[loss], all[stall]], [Status::Unknown; 2]);
    }
}

#[test]
fn a_loss_that_only_a_reduction_sees_is_a_finding() {
    // Without keys, the partition gets the record that is skipped only on some seeds.
    let skips = format!("{COMMITS_LAST}\napp.fails-on = ['orders-0@10']\napp.on-error = 'skip'");
    let mut plan = Plan::clone(&plan(&skips));
    plan.producers["shop"].key = None;
    let required = vec![Semantics::ExactlyOnce];
    let options = Options { required, threads: 1, ..only(&[Fault::Kill]) };
    let has_loss = |outcome: &Outcome| text(outcome).contains("✗ billing loses work");
    let is_found_late = |seed| {
        plan.run.seed = seed;
        let (mut is_reducing, mut is_found_early) = (false, false);
        let watch = |progress: Progress| {
            match progress {
                Progress::Reducing(..) => is_reducing = true,
                Progress::Results(so_far) if !is_reducing => is_found_early = has_loss(so_far),
                _ => {}
            }
            planned(progress)
        };
        has_loss(&check(&plan, &options, watch).unwrap()) && !is_found_early
    };
    assert!((1..=20).any(is_found_late));
}

#[test]
fn the_merged_headline_has_the_failure_of_an_interrupted_shard() {
    let outcome = checked(&commits_first(), &Options { fails_fast: true, ..only(&[Fault::Kill]) });
    let mut report = outcome.report(true);
    let (check, reference) = Default::default();
    report.shard = Some(retrial_harness::report::Shard { index: 0, count: 1, check, reference });
    let merged = crate::merge(vec![(String::new(), report)]).unwrap();
    assert!(merged.headline.contains("billing loses work"), "{}", merged.headline);
}

#[test]
fn an_accepted_finding_fails_only_under_another_fault() {
    let plan = commits_first();
    let kills = Options { pairs: 0, ..only(&[Fault::Kill]) };
    let file = to_toml(&plan) + &checked(&plan, &kills).acceptances();
    let accepted = Scenario::load("test", "test", &file, &[]).unwrap().accepted;
    let known = Options { accepted, fails_fast: true, ..kills };
    let outcome = checked(&plan, &known);
    assert!(
        text(&outcome).contains("PASS  no new finding") && !outcome.is_cut_short,
        "{}",
        text(&outcome)
    );
    let mut other = known;
    other.accepted[0].under = Some(vec!["terminate".into()]);
    let report = checked(&plan, &other).report(false);
    let new = &report.findings[0];
    assert_eq!((report.result, &new.title), (Conclusion::Fail, &other.accepted[0].finding));
    assert_eq!((new.severity, &*new.under[0]), (Severity::Failure, "SIGKILL"));
}

#[test]
fn an_acceptance_covers_only_its_own_outputs() {
    let at = |outputs: &[&str]| crate::accept::Occurrence {
        title: "billing loses work".into(),
        faults: Vec::new(),
        outputs: outputs.iter().map(|it| it.to_string()).collect(),
    };
    let file = to_toml(&commits_first()) + &crate::accept::to_toml([at(&["table \"a\""])].iter());
    let accepted = Scenario::load("test", "test", &file, &[]).unwrap().accepted;
    assert_eq!(at(&["table \"a\""]).accepted_by(&accepted), Some(0));
    assert_eq!(at(&["table \"a\"", "table b"]).accepted_by(&accepted), None);
    let mut masked = accepted;
    masked[0].outputs = Some(vec!["POST hooks/***/to/***/send".into()]);
    assert_eq!(at(&["POST hooks/s3cret/to/t0ken/send"]).accepted_by(&masked), Some(0));
    assert_eq!(at(&["POST hooks/s3cret/from/t0ken/send"]).accepted_by(&masked), None);
}

#[test]
fn the_matrix_tells_a_violation_from_a_pass_and_from_what_was_not_tried() {
    let report = checked(&commits_first(), &only(&[Fault::Kill, Fault::LeaderMove])).report(false);
    let column = report.matrix.columns.iter().position(|it| it.of == "billing").unwrap();
    let row = |fault| report.matrix.rows.iter().find(|it| it.faults == [fault]).unwrap();
    let statuses =
        ["kill", "leader-move", "reset", "throttle"].map(|it| row(it).cells[column].status);
    assert_eq!(statuses, [Status::Violated, Status::Holds, Status::NotChecked, Status::NotChecked]);
    assert!(
        report.findings[row("kill").cells[column].findings[0]]
            .title
            .starts_with("billing loses work")
    );
    assert!(
        row("reset").untried.as_ref().unwrap().contains("--only") && row("throttle").planned == 0
    );
    let name = |node: usize| &*report.topology.nodes[node].name;
    let mut edges: Vec<_> =
        report.topology.edges.iter().map(|it| [it.from, it.to].map(name)).collect();
    edges.sort_unstable();
    assert_eq!(edges, [["orders", "billing"], ["shop", "orders"]]);
}

#[test]
fn results_so_far_decide_a_check_only_with_a_failure_or_with_enough_coverage() {
    let first = |plan: &Plan| {
        let mut first = None;
        let until_tried = |progress: Progress| {
            if let Progress::Results(so_far) = progress
                && so_far.coverage.singles().tried > 0
            {
                first.get_or_insert_with(|| so_far.clone());
            }
            if first.is_some() { ControlFlow::Break(()) } else { planned(progress) }
        };
        check(plan, &Options { threads: 1, ..options() }, until_tried).unwrap();
        first.unwrap()
    };
    let clean = first(&plan(COMMITS_LAST));
    let share = clean.coverage.singles();
    let percent = (100 * share.tried / share.planned) as u8;
    assert_eq!(
        [None, Some(percent + 1), Some(percent)].map(|least| clean.is_decided(least)),
        [false, false, true]
    );
    let early = COMMITS_LAST.replace(r#""process", "commit""#, r#""commit", "process""#);
    let lossy = checked(&plan(&early), &Options { fails_fast: true, ..options() });
    assert!(Outcome { is_unfinished: true, ..lossy }.is_decided(None));
}

#[test]
fn a_finding_is_announced_during_the_search_and_an_interrupted_report_has_no_tick() {
    let mut is_found = false;
    let until_found = |progress: Progress| {
        is_found |= matches!(progress, Progress::Results(so_far) if so_far.findings.iter().any(|it| so_far.title(it).contains("duplicates work")));
        if is_found { ControlFlow::Break(()) } else { planned(progress) }
    };
    let outcome =
        check(&plan(COMMITS_LAST), &Options { threads: 1, ..options() }, until_found).unwrap();
    let text = crate::text(&outcome.report(true), &Layout::new(1_000, Charset::Unicode), true);
    assert!(text.lines().last().unwrap().contains("INTERRUPTED") && !text.contains('✓'), "{text}");
    assert!(
        text.lines().any(|it| it.contains("Not tried") && it.contains("cluster-outage")),
        "{text}"
    );
}

#[test]
fn the_last_screen_counts_what_was_not_tried_and_names_no_fault() {
    let outcome = checked(&plan(COMMITS_LAST), &Options { pairs: 0, ..only(&[Fault::LeaderMove]) });
    let (text, share) = (text(&outcome), outcome.coverage.singles());
    let left = format!(". Not tried: {} faults, ", share.planned - share.tried);
    assert!(text.contains(&left) && text.contains("kinds of fault for which"), "{text}");
    assert!(!text.contains("leader-move") && !text.contains("cluster-outage"), "{text}");
}

#[test]
fn a_failure_without_faults_is_reported_although_no_selected_fault_has_a_target() {
    let options = only(&[Fault::Throttle]);
    assert!(check(&plan(COMMITS_LAST), &options, planned).is_err());
    let failing = plan("app.fails-on = [\"orders-0@3\"]");
    assert_eq!(checked(&failing, &options).status(), Status::Violated);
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
    assert_eq!(outcome.coverage.singles().tried, outcome.coverage.singles().planned, "{text}");
}

#[test]
fn a_finding_that_stands_for_several_causes_names_the_others() {
    let mut outcome = checked(&plan(COMMITS_LAST), &Options { pairs: 0, ..only(&[Fault::Kill]) });
    assert!(!text(&outcome).contains("in other rounds"), "{}", text(&outcome));
    let mut other = outcome.findings[0].clone();
    other.causes.insert(Cause::RetryDuplicate);
    outcome.add_finding(other);
    let text = text(&outcome);
    assert!(text.contains(". Causes in other rounds: retry-duplicate.\n"), "{text}");
}

#[test]
fn duplicates_at_an_orderly_stop_are_a_finding_apart_from_those_at_a_crash() {
    let options = Options { pairs: 0, ..only(&[Fault::Kill, Fault::Terminate]) };
    let causes = |group: &str| {
        let findings = checked(&plan(group), &options).report(false).findings.into_iter();
        let duplicates = findings.filter(|finding| finding.symptom == Some(Symptom::Duplicate));
        Vec::from_iter(duplicates.map(|finding| finding.cause.unwrap()))
    };
    assert_eq!(causes(COMMITS_LAST), ["reprocessed-after-restart"]);
    let never_commits = COMMITS_LAST.replace(r#", "commit""#, "");
    assert_eq!(causes(&never_commits), ["reprocessed-after-restart", "reprocessed-after-handover"]);
}

fn first_round(plan: &Plan, fault: Fault) -> (Arc<Stage>, Vec<Round>) {
    let Reference { stage, points, .. } =
        Reference::of(plan, &options(), Serial::Brief, &mut |_| {}).unwrap();
    let first = singles(&stage, &points).into_iter().find(|round| round.fault() == Some(fault));
    (stage, vec![first.unwrap()])
}

#[test]
fn a_fault_that_follows_another_is_not_blamed_for_what_its_round_shows() {
    let (stage, mut rounds) = first_round(&plan(COMMITS_LAST), Fault::LeaderMove);
    rounds.extend(first_round(&plan(COMMITS_LAST), Fault::Kill).1);
    let attempt = Attempt { stage, rounds, seed: 1, wait: None };
    // Only real programs have several rounds in a trial.
    let last = Attempt { rounds: attempt.rounds[1..].to_vec(), ..attempt.clone() };
    let tried = Tried { attempt, ..last.run(false).remove(0) };
    let blame = |round| Blame::of_violation(&tried, Origin { round, ..Origin::default() });
    let (inherited, own) = (blame(0), blame(1));
    assert!(own.under.is_empty() && own.unproven() == [[Fault::Kill]]);
    assert!(inherited.under.is_empty() && inherited.seen.is_empty());
    assert_eq!(inherited.suspects[0].round().kinds(), [Fault::LeaderMove]);
}

#[test]
fn a_fault_is_not_blamed_if_the_violation_stays_without_it() {
    let skips = format!("{COMMITS_LAST}\napp.fails-on = ['orders-0@3']\napp.on-error = 'skip'");
    let (stage, rounds) = first_round(&plan(&skips), Fault::LeaderMove);
    // As if the reference had missed it.
    let mut outcome = Outcome::empty(&stage.plan, &options());
    outcome.add(&Attempt { stage, rounds, seed: 1, wait: None }.run(false)[0]);
    assert_eq!(outcome.findings[0].blame.under, [[Fault::LeaderMove]]);
    outcome.findings[0] = reduce(&outcome.findings[0], &outcome, Attempt::run);
    let text = text(&outcome);
    assert!(text.contains("under   no fault at all") && !text.contains("a leader"), "{text}");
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
    assert!(!loses_or_repeats && outcome.coverage.singles().tried > 40, "{}", text(&outcome));
}

#[test]
fn a_crash_is_aimed_at_an_early_commit_and_its_file_fails_until_the_loop_is_fixed() {
    let early = COMMITS_LAST.replace(r#""process", "commit""#, r#""commit", "process""#);
    let outcome = checked(&plan(&early), &only(&[Fault::Kill]));
    let finding = outcome.findings.iter().find(|it| outcome.is_required(it)).unwrap();
    assert_eq!(outcome.title(finding), "billing loses work (committed-before-processing)");
    assert!(text(&outcome).contains("; fails on 4 of 4 seeds"), "{}", text(&outcome));
    let mut written = Plan::clone(&load(&outcome.to_file(finding)));
    assert!(!run_trial(&Arc::new(written.clone()), None, written.run.seed).passed());
    written.groups["billing"].app.steps = plan(COMMITS_LAST).groups["billing"].app.steps.clone();
    assert!(run_trial(&Arc::new(written.clone()), None, written.run.seed).passed());
}

#[test]
fn the_result_does_not_depend_on_threads_and_the_shards_add_up() {
    let plan = plan(COMMITS_LAST);
    let shard = |index, threads| {
        checked(
            &plan,
            &Options {
                shard: Shard { index, count: 2 },
                threads,
                ..only(&[Fault::Kill, Fault::Reset])
            },
        )
    };
    let (first, second) = (shard(0, 1), shard(1, 2));
    assert_eq!(text(&first), text(&shard(0, 5)));
    let planned = [Fault::Kill, Fault::Reset].map(|it| first.coverage.faults[&it].planned);
    assert_eq!(
        first.coverage.singles().tried + second.coverage.singles().tried,
        planned[0] + planned[1]
    );
}

#[test]
fn the_search_goes_on_after_a_violation_without_faults() {
    let skips =
        plan(&format!("{COMMITS_LAST}\napp.fails-on = ['orders-1@1']\napp.on-error = 'skip'"));
    let text = text(&checked(&skips, &only(&[Fault::Kill])));
    assert!(
        text.contains("under no fault at all") && text.contains("! billing duplicates work"),
        "{text}"
    );
}

#[test]
fn random_rounds_go_on_until_they_are_stopped() {
    let some = |it: Progress| {
        if matches!(it, Progress::Random(..5)) { ControlFlow::Continue(()) } else { planned(it) }
    };
    let outcome =
        check(&plan(COMMITS_LAST), &Options { threads: 1, ..only(&[Fault::Kill]) }, some).unwrap();
    assert!(
        (1..=5).contains(&outcome.coverage.random) && outcome.status() == Status::Holds,
        "{}",
        text(&outcome)
    );
}

#[test]
fn a_finding_whose_fault_no_longer_fires_does_not_pass() {
    let outcome = checked(&plan(COMMITS_LAST), &only(&[Fault::Kill]));
    let mut idle = outcome.findings[0].plan();
    idle.producers["shop"].records = 1;
    let trial = run_trial(&Arc::new(idle), None, 1);
    assert!(trial.expectation_results[0].met && !trial.passed());
}

#[test]
fn chaos_has_the_faults_of_topics_and_of_the_input() {
    let faults = "move-leaders offline-partitions reject-records compact add-partitions freeze skew failing-disk forget-connections \
                  hot-key duplicate large-record tombstone missing-key malformed";
    for fault in faults.split(' ') {
        let expects =
            "[[expect]]\nguarantee = 'effect-at-least-once'\nof = 'billing'\nverdict = 'holds'";
        let plan = plan(&format!(
            "{COMMITS_LAST}\n[chaos]\nfaults = ['{fault}']\nfrom = '6s'\nevery = '1s'\nuntil = '7s'\n{expects}"
        ));
        let trial = run_trial(&plan, None, 1);
        assert!(!trial.plan.steps.is_empty() && trial.passed(), "{fault}: {:?}", trial.end);
    }
}

#[test]
fn a_plan_without_work_is_an_error_and_not_a_pass() {
    let idle = load(
        "scenario = 1\ntitle = 'idle'\n[topics.orders]\n[groups.billing]\ntopics = ['orders']",
    );
    let error = check(&idle, &options(), planned).unwrap_err().to_string();
    assert!(error.starts_with("there is nothing to check"), "{error}");
}

#[test]
fn every_fault_at_every_point_is_a_valid_scenario_even_among_namesakes() {
    let text = to_toml(&plan(TRANSACTIONAL));
    for text in [text.replace("orders", "billing").replace("invoices", "shop"), text] {
        let Reference { stage, points, .. } =
            Reference::of(&load(&text), &options(), Serial::Brief, &mut |_| {}).unwrap();
        let rounds = singles(&stage, &points);
        for round in rounds.chunks(1) {
            let faulty = plan_of(&stage, round, false);
            assert_eq!(load(&to_toml(&faulty)).steps, faulty.steps);
        }
        for fault in [
            Fault::LeaderMove,
            Fault::LeaderIsolated,
            Fault::CoordinatorStop,
            Fault::Offline,
            Fault::Hang,
        ] {
            assert!(rounds.iter().any(|it| it.fault() == Some(fault)), "{fault}");
        }
    }
}

#[test]
fn a_group_that_works_and_owes_nothing_does_not_pass_beside_another() {
    let plan = plan(&format!(
        r#"{COMMITS_LAST}
[groups.mail]
topics = ["invoices"]
config.auto.offset.reset = "earliest"
[producers.careless]
topic = "invoices"
records = 20
config = {{ acks = 0, enable.idempotence = false }}"#
    ));
    let options = Options { pairs: 0, ..only(&[Fault::LeaderMove]) };
    assert_eq!(checked(&plan, &options).status(), Status::NotChecked);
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
    let error = check(&keyless, &shard(998), planned).unwrap_err().to_string();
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
        checked(&two, &Options { malformed: Some("{oops}".into()), ..only(&[Fault::Malformed]) });
    assert!(text(&outcome).contains("first   a malformed record"), "{}", text(&outcome));
}

#[test]
fn only_the_shards_without_the_malformed_record_pass_without_its_claim() {
    let passes = |index| {
        let (shard, malformed) = (Shard { index, count: 2 }, Some("oops".into()));
        let options =
            Options { shard, malformed, pairs: 0, ..only(&[Fault::Kill, Fault::Malformed]) };
        let mut outcome = checked(&plan(COMMITS_LAST), &options);
        outcome.findings.clear();
        let blocked =
            outcome.tallies.iter_mut().filter(|tally| tally.claim.symptom == Symptom::Blocked);
        blocked.for_each(|tally| tally.held = 0);
        outcome.status() == Status::Holds
    };
    assert_ne!(passes(0), passes(1));
}

#[test]
fn a_spare_member_neither_starts_nor_keeps_a_trial_waiting() {
    let trial = run_trial(&plan(&format!("spare-members = 1\n{COMMITS_LAST}")), None, 1);
    let has_events = |member| trial.history.events.iter().any(|event| &*event.node == member);
    assert!(has_events("billing/1") && !has_events("billing/2"));
    assert!(trial.virtual_time < std::time::Duration::from_secs(60), "{:?}", trial.end);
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
    let text = text(&checked(&two, &only(&[Fault::Malformed])));
    assert!(text.contains("! billing stops at a bad record"), "{text}");
    let loss = "audit loses work (skipped-after-error)\n    under   a malformed record";
    assert!(text.contains(loss), "{text}");
}

#[test]
fn real_programs_are_tuned_unless_the_scenario_forbids_that() {
    let tuned = |program: Option<&str>, given| {
        let mut plan = Plan::clone(&plan(COMMITS_LAST));
        plan.groups["billing"].program = program.map(|file| vec![file.into()]);
        plan.run.tune_runtimes = given;
        base_plan(&plan, &[]).run.tune_runtimes
    };
    assert_eq!(tuned(Some("java"), None), Some(true));
    assert_eq!(tuned(Some("java"), Some(false)), Some(false));
    assert_eq!(tuned(None, None), None);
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
fn every_fault_of_the_space_makes_a_valid_scenario_for_a_real_program() {
    use retrial_plan::EventName::*;
    let plan = load(
        r#"scenario = 1
title = "orders"
cluster.brokers = 3
topics = { orders = { partitions = 3, replication-factor = 3 }, invoices.replication-factor = 3 }
services.api = {}
services.search.kind = "elasticsearch"
servers.db.kind = "postgres"
producers.shop = { topic = "orders", records = 20, key = "k{i%7}", value = "{uuid} {i%2}" }
groups.billing = { program = ["true"], topics = ["orders"], members = 2, effect.call = "POST http://api/charges" }"#,
    );
    // Stories rule some faults out, and others in.
    let mut stories = Plan::clone(&plan);
    let shop = &mut stories.producers["shop"];
    (shop.key, shop.samples) =
        (Some(retrial_plan::TextTemplate("k{pass+1}".into())), vec![shop.value.clone(); 3]);
    shop.value.0 = "{sample}".into();
    let mut till = shop.clone();
    (till.topic, till.follows) = ("invoices".into(), Some("shop".into()));
    stories.producers.insert("till".into(), till);
    let point = |name, what: &str, peer: Option<&str>| {
        let kind = retrial_trial::ActKind { actor: "billing".into(), name, what: what.into() };
        Point { kind, peer: peer.map(Into::into), is_write: true, times: 1, final_times: 1 }
    };
    let mut points =
        vec![point(Polled, "orders", None), point(Requested, "INSERT invoices", Some("db"))];
    points.extend([Requested, Responded].map(|it| point(it, "POST api/charges", Some("api"))));
    points.push(point(Requested, "POST search/_bulk", Some("search")));
    points.extend([Sent, Appended].map(|it| point(it, "invoices", None)));
    points.extend([Processed, Committing, OffsetsAccepted].map(|it| point(it, "", None)));
    let mut untried = Vec::from_iter(Fault::all());
    for plan in [&*plan, &stories] {
        let stage = Stage::new(&paced(plan, Serial::Brief).unwrap(), &options());
        let rounds = singles(&stage, &points);
        let has_hot_key = rounds.iter().any(|round| round.fault() == Some(Fault::HotKey));
        assert_ne!(has_hot_key, stage.has_stories());
        untried.retain(|fault| rounds.iter().all(|round| round.fault() != Some(*fault)));
        for pack in packs(&stage, rounds, true) {
            for first in 0..pack.len() {
                let records: u64 = crate::rounds::sizes(&stage, &pack[first..]).iter().sum();
                assert!(records <= crate::stage::capacity(&stage.plan));
            }
            let plan = plan_of(&stage, &pack, false);
            assert_eq!(*load(&to_toml(&plan)), plan);
        }
    }
    assert_eq!(untried, []);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]

    /// Otherwise a fault would be aimed at another sample's calls, or a further record would hide its damage.
    #[test]
    fn each_sample_is_the_last_input_of_one_round(samples in prop::collection::vec(1..6_usize, 1..4)) {
        let mut plan = Plan::clone(&load(
            r#"scenario = 1
title = "orders"
topics.orders.partitions = 3
services.api = {}
producers.shop = { topic = "orders", records = 20, value = "{uuid}" }
groups.billing = { program = ["true"], topics = ["orders"], effect.call = "POST http://api/charges" }"#,
        ));
        let (_, shop) = plan.producers.pop().unwrap();
        for (source, count) in samples.iter().enumerate() {
            let own = plan.producers.entry(source.to_string()).or_insert(shop.clone());
            (own.samples, own.value.0) = (vec![shop.value.clone(); *count], "{sample}".into());
        }
        let stage = Stage::new(&paced(&plan, Serial::Brief).unwrap(), &options());
        let mut ended = Vec::new();
        for pack in packs(&stage, Occurrences::observing(&stage), false) {
            let (mut sent, mut number, mut has_earlier) = (vec![0; samples.len()], 0, false);
            for step in plan_of(&stage, &pack, false).steps {
                if step.id == Some(round_id(number + 1)) {
                    prop_assert!(sent.iter().all(|records| *records == sent[0]));
                    (number, has_earlier) = (number + 1, false);
                }
                let Action::Send { actor, records, .. } = step.action else { continue };
                let source: usize = actor.parse().unwrap();
                if step.id == Some(last_id(number)) {
                    let Load::Until(last) = pack[number - 1].load else { unreachable!() };
                    let sample = (source, sent[source] % samples[source] as u64);
                    prop_assert_eq!((sample, records), ((last.source, last.index), 1));
                    let waits = matches!(step.trigger, Trigger::When { .. });
                    prop_assert_eq!(waits, has_earlier);
                    ended.push(sample);
                }
                (sent[source], has_earlier) = (sent[source] + records, true);
            }
        }
        ended.sort_unstable();
        ended.dedup();
        prop_assert_eq!(ended.len(), samples.iter().sum::<usize>());
    }
}
