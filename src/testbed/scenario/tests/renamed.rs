//! Tests that deprecated spellings still load, mean the same as their replacements, and are reported.

use super::{keys::scenarios, load};
use crate::{NameKind, RENAMED, Scenario, Warning, explain};

/// Uses every deprecated spelling of files. `<old|new>` marks each use.
const TEMPLATE: &str = r#"scenario = 1
title = "Both spellings"
run.end = "<quiet|quiescent>"
cluster.controllers = { <apart|dedicated> = 1 }
chaos = { faults = ["crash", "<sever|network-partition>"], nodes = ["b1"], every = "1s", for = "1s", until = "5s" }
step = [
  { at = "1s", do = "<sever|network-partition>", node = "b1" },
  { at = "2s", do = "lose-packets", node = "b1", <share|probability> = 0.5 },
  { when = "<isr-change-asked|isr-change-requested>", do = "note" },
  { when = "<isr-change-answered|isr-change-completed>", do = "note" },
  { when = "<offsets-refused|offsets-rejected>", do = "note" },
  { when = "<marker-refused|marker-rejected>", do = "note" },
]

[<behaviour|historical-bugs>]
truncation = "high-watermark"
stale-broker-epoch = "<asks-on|keeps-old-epoch>"
renumbered-batches = "<of-all-partitions|all-partitions>"
transaction-protocol = "<of-the-cluster|cluster-version>"
late-stored-offsets = "<refused|rejected>"

[topics.orders]

[groups.billing]
topics = ["orders"]
start = { when = "<isr-grown|isr-expanded>", of = "orders" }

[services.payments]
<answer|body> = "paid"
<takes|latency> = "3s"
<loses-answers|loses-responses> = 0.25

[[expect]]
fact = "<standstill|longest-stall>"
of = "billing"
is = 0

[[expect]]
guarantee = "<protocol-kept|protocol-conformance>"
of = "cluster"
verdict = "holds"
except = ["<historical-behaviour|historical-bug>"]

[[expect]]
guarantee = "<losers-cannot-commit|zombies-cannot-commit>"
of = "billing"
verdict = "violated"
cause = "<answer-lost|response-lost>"

[[variant]]
id = "other"
unset = ["<behaviour|historical-bugs>.truncation", "services.payments.<takes|latency>"]
set.<behaviour|historical-bugs>.renumbered-batches = "<of-the-partition|affected-partition>"
add.services.mail.<answer|body> = "sent"
step = [{ at = "3s", do = "<sever|network-partition>", links = "all" }]

[[variant.expect]]
guarantee = "<one-holder|one-lock-holder>"
of = "billing"
verdict = "violated"
cause = ["<answered-early|acknowledged-early>", "<wrong-answer|wrong-send-result>", "<taken-for-duplicate|false-duplicate>"]

[[variant.expect]]
guarantee = "<request-at-least-once|effect-at-least-once>"
of = "billing"
verdict = "holds"

[[variant.expect]]
guarantee = "<request-at-most-once|effect-at-most-once>"
of = "billing"
verdict = "holds"

[[variant.expect]]
guarantee = "<monotone-polls|monotonic-polls>"
of = "billing"
verdict = "violated"
cause = ["<position-given-up|spurious-reset>", "<offsets-apart|offsets-outside-transaction>"]
"#;

/// Loads the template with the old (0) or the new (1) spellings.
fn spelt(side: usize, overrides: &[&str]) -> Scenario {
    let parts = TEMPLATE.split(['<', '>']).map(|part| part.split('|').nth(side).unwrap_or(part));
    let overrides: Vec<String> = overrides.iter().map(|set| (*set).to_owned()).collect();
    Scenario::load("test", "test.toml", &parts.collect::<String>(), &overrides)
        .unwrap_or_else(|problems| panic!("{problems}"))
}

fn lines(warnings: &[Warning]) -> Vec<String> {
    warnings.iter().map(ToString::to_string).collect()
}

#[test]
fn old_spellings_load_as_the_same_scenario() {
    assert_eq!(Scenario { warnings: Vec::new(), ..spelt(0, &[]) }, spelt(1, &[]));
}

#[test]
fn each_use_is_reported_once_with_its_line() {
    let mut uses = Vec::new();
    for (line, number) in TEMPLATE.lines().zip(1..) {
        let marks = line.split(['<', '>']).filter_map(|part| part.split_once('|'));
        uses.extend(marks.map(|(old, new)| (format!("test.toml:{number}"), old, new)));
    }
    let warnings = spelt(0, &[]).warnings;
    let reported = warnings.iter().map(|it| (it.location.clone(), it.renamed.old, it.renamed.new));
    assert_eq!(reported.collect::<Vec<_>>(), uses);
    assert_eq!(
        warnings[3].to_string(),
        "test.toml:7: `sever` (action) has been renamed to `network-partition`"
    );
    for renamed in RENAMED.iter().filter(|renamed| renamed.kind != NameKind::Campaign) {
        assert!(warnings.iter().any(|it| it.renamed == renamed), "the template lacks {renamed:?}");
    }
}

#[test]
fn an_override_with_an_old_spelling_replaces_the_new_key() {
    let old = ["behaviour.truncation=leader-epoch-kip101", "run.end=quiet"];
    let new = ["historical-bugs.truncation=leader-epoch-kip101", "run.end=quiescent"];
    let scenario = spelt(1, &old);
    assert_eq!(scenario.plan, spelt(1, &new).plan);
    assert_ne!(scenario.plan, spelt(1, &[]).plan);
    let expected = [
        "--set: `behaviour` (table) has been renamed to `historical-bugs`",
        "--set: `quiet` (value of run.end) has been renamed to `quiescent`",
    ];
    assert_eq!(lines(&scenario.warnings), expected);
    assert_eq!(lines(&Warning::of_overrides(&old.map(str::to_owned))), expected);
}

#[test]
fn the_same_words_are_left_alone_elsewhere() {
    let text = r#"scenario = 1
title = "quiet"
predict = { ask = "sever", options = ["apart"], answer = 1 }
topics.behaviour = {}
groups.takes = { topics = ["behaviour"], share = {} }
step = [{ id = "sever", at = "1s", do = "note", say = "sever" }]
"#;
    assert_eq!(load(text).unwrap_or_else(|problems| panic!("{problems}")).warnings, []);
}

#[test]
fn both_spellings_of_one_key_are_an_error() {
    let variant = "[[variant]]\nid = 'v'\n";
    for (lines, line, old, new) in [
        ("takes = '1s'\nlatency = '2s'".to_owned(), 4, "takes", "latency"),
        ("latency = '2s'\ntakes = '1s'".to_owned(), 5, "takes", "latency"),
        (
            format!("{variant}set.services.mail = {{ latency = '2s', takes = '1s' }}"),
            6,
            "takes",
            "latency",
        ),
        (
            format!("{variant}add.services.fax.body = 'a'\nadd.services.fax.answer = 'b'"),
            7,
            "answer",
            "body",
        ),
        (
            format!(
                "{variant}set.behaviour.truncation = 'high-watermark'\nset.historical-bugs.truncation = 'high-watermark'"
            ),
            6,
            "behaviour",
            "historical-bugs",
        ),
    ] {
        let problems =
            load(&format!("scenario = 1\ntitle = 't'\n[services.mail]\n{lines}\n")).unwrap_err();
        let found: Vec<_> = problems.findings().map(|it| (it.line, it.message)).collect();
        assert_eq!(found, [(line, format!("`{new}` is given twice: `{old}` is its old spelling"))]);
    }
}

#[test]
fn explain_leads_from_an_old_spelling_to_the_new_one() {
    for renamed in RENAMED {
        let text = explain(renamed.old).unwrap();
        assert!(text.contains(&renamed.to_string()), "{text}");
    }
    assert!(explain("sever").unwrap().ends_with(&explain("network-partition").unwrap()));
    assert!(explain("behaviour.pre-vote").unwrap().ends_with(&explain("pre-vote").unwrap()));
    assert!(explain("answer").unwrap().contains("answer: a key of [predict]"));
    assert!(!explain("predict.answer").unwrap().contains("renamed"));
}

#[test]
fn no_scenario_of_the_repository_uses_an_old_spelling() {
    for (name, text) in scenarios() {
        let scenario = Scenario::load("x", &name, &text, &[]).unwrap();
        assert_eq!(lines(&scenario.warnings), [""; 0]);
    }
}
