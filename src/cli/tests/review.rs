//! Tests of `retrial review`. `tests/contract.rs` has it after a check, and with prompts.

use retrial_harness::report::{Question, QuestionKind};
use tempfile::TempDir;

use super::super::{Exit, results::Results, review::Pending, scenarios};
use super::commands::{assert_has, retrial, text_of};

const SCENARIO: &str = "scenario = 1
title = 'orders'
topics.orders = {}
groups.billing = { topics = ['orders'], program = ['true'] }
groups.mail = { topics = ['orders'], program = ['true'] }
";

/// Returns a directory with a scenario that ends in these lines, and with patches for `billing`.
fn pending(contract: &str, patches: &[&str]) -> TempDir {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("s.toml").display().to_string();
    scenarios::write(file.as_ref(), &format!("{SCENARIO}{contract}")).unwrap();
    let questions = patches.iter().map(|patch| Question {
        kind: QuestionKind::Difference,
        of: "billing".into(),
        subject: "billing".into(),
        what: "it differs".into(),
        under: Vec::new(),
        answer: patch.to_string(),
        command: None,
    });
    let pending = Pending { file, questions: (1..).zip(questions).collect(), ..Pending::default() };
    pending.save(&Results::at(directory.path()).unwrap()).unwrap();
    directory
}

/// Returns the contracts after a review, and all that it has printed.
#[track_caller]
fn accept(directory: &TempDir, which: &str, expected: Exit) -> (String, String) {
    let (exit, out, err) =
        retrial(&["review", directory.path().to_str().unwrap(), "--accept", which]);
    assert_eq!(exit, expected, "{out}{err}");
    (text_of(&directory.path().join("s.toml")).strip_prefix(SCENARIO).unwrap().into(), out + &err)
}

#[test]
fn masks_are_merged_and_an_alternative_is_replaced_however_they_are_written() {
    let patches = ["mask.t = ['a', 'b']", "mask.t = ['a', 'c']", "permit.d = { reason = 'new' }"];
    let expected = "contract.billing = { mask.t = ['a', 'b', 'c'], permit.d.reason = 'new' }";
    for contract in [
        "",
        "[contract.billing]",
        "[contract.billing]\r\nmask.t = ['a']\r\npermit.d = { instead-of = 'x', reason = 'old' }",
        "[contract.billing]\nmask.t = [\n'a']\npermit.d.instead-of = 'x'\npermit.d.reason = 'old'",
        "[contract.billing.mask]\nt = ['a']\n",
    ] {
        let (actual, _) = accept(&pending(contract, &patches), "all", Exit::AsExpected);
        assert_eq!(actual.parse::<toml::Table>(), expected.parse(), "{actual}");
    }
}

#[test]
fn a_patch_keeps_comments_and_other_contracts_and_a_skipped_one_keeps_its_number() {
    let contracts = "[contract.mail]\nwithin = '2m'\n[contract.billing]\n# Why.\nwithin = '3m'\n";
    let directory = pending(contracts, &["within = '5m'", "waive.x = 'a log'"]);
    let (actual, printed) = accept(&directory, "1", Exit::AsExpected);
    assert_eq!(actual, contracts.replace("'3m'", "\"5m\""));
    assert_has(&printed, &["Is this difference intended?", "Answered 1 of 2"]);
    assert_has(&accept(&directory, "1", Exit::BadInput).1, &["the pending patches are [2]"]);
    assert_has(&accept(&directory, "2", Exit::AsExpected).0, &["billing]\nwaive.x = ", "# Why."]);
    assert_has(&accept(&directory, "all", Exit::AsExpected).1, &["No patch is pending"]);
}

#[test]
fn an_invalid_patch_changes_nothing() {
    for patch in ["no toml", "wave.x = 'y'", "slow = true\n[groups.other]"] {
        let (actual, printed) = accept(&pending("", &[patch]), "all", Exit::BadInput);
        assert_eq!(actual, "");
        assert_has(&printed, &["s.toml: cannot add", "contract.billing"]);
    }
    assert_has(&retrial(&["review", "nowhere"]).2, &["nowhere has no report.json"]);
}
