//! The lessons that come with the binary. Tests run in the crate's directory, which has no `scenarios`.

use std::path::Path;

use super::super::{Exit, scenarios};
use super::commands::{assert_has, output_of, retrial, text_of};

#[test]
fn every_lesson_and_exercise_of_the_repository_is_listed() {
    let files = scenarios::files(
        &["lessons", "exercises"].map(|it| format!("../../scenarios/{it}").into()),
    );
    let names: Vec<_> = files.unwrap().iter().map(|it| scenarios::name(it)).collect();
    let list = output_of(&["list"]);
    let listed = list.lines().filter_map(|it| it.split(' ').next()).filter(|it| !it.is_empty());
    assert_eq!(listed.collect::<Vec<_>>(), names);
}

#[test]
fn a_lesson_runs_by_its_name_or_number_and_by_the_printed_command() {
    let first = output_of(&["run", "1"]);
    let line = first.lines().find_map(|it| it.strip_prefix("reproduce  retrial ")).unwrap();
    for line in [line, "run 01-a-topic-is-a-few-logs"] {
        let again = output_of(&line.split(' ').collect::<Vec<_>>());
        assert_eq!(again.lines().last(), first.lines().last());
    }
    let (_, _, err) = retrial(&["run", "scenarios/lessons/05-segments.scenario.toml"]);
    assert_has(&err, &["is named 05-segments"]);
}

#[test]
fn all_lessons_pass_and_the_exercise_runs_only_if_it_is_named() {
    let (exit, out, err) = retrial(&["run", "lessons", "--variant=base"]);
    assert_eq!(exit, Exit::AsExpected, "{out}{err}");
    assert_has(&out, &["01-a-topic-is-a-few-logs", "31-a-queue"]);
    assert_has(&err, &["the exercises are not run", "run.seeds of 32 files are left out"]);
    let (exit, out, _) = retrial(&["run", "e1"]);
    assert_eq!(exit, Exit::NotAsExpected);
    assert_has(&out, &["Not solved yet", "Hint: "]);
}

#[test]
fn an_exercise_is_solved_only_on_all_seeds_and_only_with_what_it_permits() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("mine.scenario.toml");
    // Half of its solution passes on some seeds.
    let text = text_of("../../scenarios/exercises/e09-charge-once.scenario.toml".as_ref());
    scenarios::write(&file, &text.replace(r#""commit", "process""#, r#""process", "commit""#))
        .unwrap();
    let run = |path: &Path, flag: &str| retrial(&["run", path.to_str().unwrap(), flag]);
    let lucky = (1..=20).find(|seed| run(&file, &format!("--seed={seed}")).0 == Exit::AsExpected);
    for path in [dir.path(), &file] {
        assert_eq!(run(path, &format!("--set=run.seed={}", lucky.unwrap())).0, Exit::NotAsExpected);
    }
    let (exit, _, err) = run(&file, "--set=producers.shop.records=1");
    assert_eq!(exit, Exit::BadInput);
    assert_has(&err, &["You may change only groups.billing.app.loop"]);
    let (exit, out, _) = run(&file, "--set=groups.billing.app.effect=upsert");
    assert_eq!(exit, Exit::AsExpected);
    assert_has(&out, &["Solved, on 20 seeds."]);
}

#[test]
fn a_book_of_lessons_is_translated_and_can_be_written_again() {
    let dir = tempfile::tempdir().unwrap();
    for _ in 0..2 {
        let (_, out, err) = retrial(&["book", dir.path().to_str().unwrap(), "--lessons=1"]);
        assert_eq!(err, "");
        assert_has(&out, &["01-a-topic-is-a-few-logs.html"]);
    }
}

#[test]
fn a_second_copy_keeps_what_was_edited() {
    let dir = tempfile::tempdir().unwrap();
    let (name, file) = (dir.path().to_str().unwrap(), dir.path().join("05-segments.scenario.toml"));
    output_of(&["list", "--copy", name]);
    assert_eq!(
        text_of(&file),
        text_of("../../scenarios/lessons/05-segments.scenario.toml".as_ref())
    );
    scenarios::write(&file, "mine").unwrap();
    output_of(&["list", "--copy", name]);
    assert_eq!(text_of(&file), "mine");
}
