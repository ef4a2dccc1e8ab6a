//! Tests every check on a hand-written history that violates it, on a valid variant, and on one with nothing to check.

mod causes;
mod consuming;
mod coverage;
mod every_guarantee;
mod exemptions;
mod expectations;
mod faults;
mod groups;
mod later;
mod logs;
mod members;
mod mutations;
mod programs;
mod protocol_violations;
mod rebalances;
mod replicas;
mod required;
mod transactions;
mod truncation;
mod writes;

use retrial_plan::{Cause, Guarantee, RecordAt};
use retrial_script::history_of;
use serde_json::from_value;

use super::{Checker, Verdict, Violation};

fn verdict(guarantee: Guarantee, of: &str, lines: &str) -> Verdict {
    Checker::of(&history_of(lines)).check(guarantee, of)
}

/// Runs test cases. A case is a title after `#`, the lines of its history, and its verdicts:
///
/// ```text
/// = holds billing no-skip lag-drains     or `unknown`, `violated`, or `excluded` if exemptions cover all
/// = handed-off billing no-skip 0@1 0@2   one violation with this cause, or this anomaly, and these records of orders
/// ! billing/1 skipped orders-0@1..2      its description, or the whole text of another verdict
/// - the log holds orders-0@1..2          its evidence; `...` stands for any
/// + b1 crashed                           its whole context
/// ~ billing/1 received orders-0@1        its whole timeline
/// > Set acks=all                         the start of its remedy, or `nothing`
/// * log 0..1 => log 0; log orders-1@     changes the history for the verdicts below, until the next changes
/// ```
fn check_cases(cases: &str) {
    let mut failed = Vec::new();
    for script in cases.split("# ").skip(1) {
        let mut lines = script.lines().map(str::trim).peekable();
        let title = lines.next().unwrap();
        let mut history = Vec::new();
        while let Some(line) = lines.next_if(|line| !line.starts_with("= ")) {
            history.push(line);
        }
        let original = history.join("\n");
        let (mut changed, mut is_checked) = (original.clone(), false);
        while let Some(line) = lines.next() {
            if let Some((old, new)) =
                line.strip_prefix("* ").and_then(|line| line.split_once(" =>"))
            {
                if std::mem::take(&mut is_checked) {
                    changed.clone_from(&original);
                }
                let [old, new] = [old, new.trim()].map(|lines| lines.replace("; ", "\n"));
                assert!(changed.contains(&old), "there is no `{old}` to change");
                changed = changed.replace(&old, &new);
            } else if let Some(verdict) = line.strip_prefix("= ") {
                is_checked = true;
                let mut expected = Vec::new();
                while let Some(line) =
                    lines.next_if(|line| line.starts_with(['!', '-', '+', '~', '>']))
                {
                    expected.push(line);
                }
                if std::panic::catch_unwind(|| check_line(verdict, &expected, &changed)).is_err() {
                    failed.push(format!("{title}: {verdict}, in\n{changed}"));
                }
            }
        }
    }
    assert!(failed.is_empty(), "{}", failed.join("\n\n"));
}

/// Checks a history against a line such as `holds billing no-skip`.
fn check_line(line: &str, description: &[&str], history: &str) {
    let mut words = line.split_whitespace();
    let (expected, of) = (words.next().unwrap(), words.next().unwrap());
    let (records, guarantees): (Vec<_>, Vec<_>) = words.partition(|word| word.contains('@'));
    for guarantee in guarantees {
        let guarantee: Guarantee = from_value(guarantee.into()).unwrap();
        let violation = match (expected, verdict(guarantee, of, history)) {
            ("holds", seen @ Verdict::Holds { examined: 1.., .. })
            | ("unknown", seen @ Verdict::Unknown { .. }) => {
                description.iter().for_each(|line| assert_eq!(line[2..], seen.describe()));
                continue;
            }
            ("violated", Verdict::Violated { .. }) => continue,
            ("excluded", Verdict::Unknown { reason, .. }) if reason.contains(" excluded (") => {
                continue;
            }
            (_, Verdict::Violated { mut violations, .. }) if violations.len() == 1 => {
                violations.remove(0)
            }
            (_, other) => panic!("{guarantee:?}: {other:?}"),
        };
        match from_value::<Cause>(expected.into()) {
            Ok(cause) => {
                let of_orders = |record: &RecordAt| record.to_string().replace("orders-", "");
                let concerned: Vec<String> = violation.records.iter().map(of_orders).collect();
                assert_eq!((violation.cause, concerned.join(" ")), (cause, records.join(" ")));
            }
            Err(_) => assert_eq!(&*violation.anomaly, expected, "{violation:?}"),
        }
        let is_ascending = violation.why.is_sorted_by(|a, b| a.event <= b.event);
        assert!(is_ascending && !violation.why.is_empty(), "{violation:?}");
        assert_description(&violation, description);
    }
}

/// Asserts a violation's description, evidence and remedy, given as the lines after its verdict.
fn assert_description(violation: &Violation, expected: &[&str]) {
    let of_kind = |marker| expected.iter().filter_map(move |line| line.strip_prefix(marker));
    assert!(of_kind("! ").all(|what| *violation.what == *what), "{violation:?}");
    let remedy = violation.advice().remedy.unwrap_or("nothing");
    assert!(of_kind("> ").all(|start| remedy.starts_with(start)), "{remedy}");
    let context = violation.evidence().into_iter().filter(|it| violation.context.contains(it));
    let context: Vec<String> = context.map(|it| it.says.to_string()).collect();
    assert!(of_kind("+ ").count() == 0 || of_kind("+ ").eq(&context), "{context:#?}");
    let timeline =
        Vec::from_iter(violation.timeline.iter().map(|evidence| evidence.says.trim_end()));
    assert!(of_kind("~ ").count() == 0 || of_kind("~ ").eq(timeline.clone()), "{timeline:#?}");
    let chain: Vec<&str> = of_kind("- ").collect();
    let said: Vec<&str> = violation.why.iter().map(|evidence| &*evidence.says).collect();
    match chain.iter().position(|line| *line == "...") {
        None => assert!(chain.is_empty() || chain == said, "{said:#?}"),
        Some(first) => {
            let is_said = |line: &&str| *line == "..." || said.contains(line);
            assert!(chain.iter().all(is_said) && chain[..first] == said[..first], "{said:#?}");
        }
    }
}
