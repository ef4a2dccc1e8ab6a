//! `hunt` and `shrink`, from their command lines to their files.

use super::super::{Exit, scenarios};
use super::commands::{assert_has, output_of, retrial};

#[test]
fn a_hunt_ends_at_its_first_finding_with_a_file_that_shows_it() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path().to_str().unwrap();
    let (exit, out, err) = retrial(&["hunt", "acks1-failover", "--out", dir]);
    assert_eq!(exit, Exit::NotAsExpected, "{out}{err}");
    assert_has(&out, &["findings 1", "acked-records-survive violated", "build: retrial 0."]);
    let file = out.lines().last().unwrap().trim().strip_prefix("retrial run ").unwrap();
    assert_eq!(retrial(&["run", file]).0, Exit::NotAsExpected);
    let small = format!("{dir}/small.scenario.toml");
    assert_has(&output_of(&["shrink", file, "--out", &small]), &["acked-records-survive", &small]);
}

#[test]
fn shards_resume_from_their_journals_and_merge() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path().to_str().unwrap();
    let shard = |shard, seeds| {
        retrial(&["hunt", "producers", "--shard", shard, "--seeds", seeds, "--out", dir])
    };
    assert_has(&shard("0/2", "0..4").1, &["seeds 2,", "findings 0"]);
    assert_has(&shard("0/2", "0..6").2, &["Resuming after 2 seeds"]);
    assert_has(&shard("0/2", "0..2").2, &["has more seeds than --seeds"]);
    assert_has(&shard("0/2", "2..6").2, &["belongs to another hunt", "choose another directory"]);
    assert_eq!(shard("1/2", "0..6").0, Exit::AsExpected);

    let [first, second] = [0, 1].map(|index| format!("{dir}/hunt-{index}-of-2.json"));
    let merged = output_of(&["hunt", "--merge", &second, &first]);
    assert_eq!(merged, output_of(&["hunt", "producers", "--seeds", "0..6"]));
    for files in [[&first, &first], [&second, &second]] {
        let (_, _, err) = retrial(&["hunt", "--merge", files[0], files[1]]);
        assert_has(&err, &["each shard of the hunt is needed exactly once"]);
    }
}

#[test]
fn a_hunt_fails_a_file_as_a_run_does_and_notices_its_changes() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("ten.scenario.toml");
    let plan = "scenario = 1\ntitle = 'ten'\n[topics.orders]\n[producers.shop]\ntopic = 'orders'\nrecords = 10\n\
                [[expect]]\nfact = 'acked'\nof = 'shop'\nis = '11'\n";
    let args =
        ["hunt", file.to_str().unwrap(), "--seeds", "0..2", "--out", dir.path().to_str().unwrap()];
    scenarios::write(&file, plan).unwrap();
    let (exit, out, err) = retrial(&args);
    assert_eq!(exit, Exit::NotAsExpected, "{out}{err}");
    assert_has(&out, &["not as expected", "acked"]);
    scenarios::write(&file, &plan.replace("11", "10")).unwrap();
    assert_has(&retrial(&args).2, &["belongs to another hunt"]);
}

#[test]
fn a_hunt_without_anything_to_run_is_wrong_usage() {
    let wrong: [(&[&str], &str); 3] = [
        (&["hunt", "replicaton"], "did you mean `replication`?"),
        (&["hunt", "producers", "--seeds", "1", "--shard", "0/2"], "no seed has run"),
        (
            &["hunt", "producers", "--set", "historical-bugs.nothing=1"],
            "does not fit the plan of seed 0",
        ),
    ];
    for (args, expected) in wrong {
        let (exit, _, err) = retrial(args);
        assert_eq!(exit, Exit::BadInput, "{args:?}");
        assert_has(&err, &[expected]);
    }
}

#[test]
fn a_comparison_of_nothing_is_wrong_usage() {
    let file = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../../scenarios/historical/03-hw-truncation-loss.scenario.toml"
    );
    let (exit, _, err) = retrial(&["compare", file, "--variant", "base", "--kafka", "4.4.0"]);
    assert_eq!(exit, Exit::BadInput);
    assert_has(&err, &["nothing to compare"]);
}

#[test]
fn a_comparison_of_a_campaign_needs_seeds_and_reports_what_it_skips() {
    assert_has(&retrial(&["compare", "producers", "--kafka", "4.4.0"]).2, &["needs --seeds"]);
    let (_, _, err) =
        retrial(&["compare", "hw-truncation-loss", "--seeds", "0..3", "--kafka", "4.4.0"]);
    assert_has(&err, &["skipped trials: 3. Apache Kafka cannot switch"]);
}

#[test]
fn a_finding_that_is_not_shrunk_is_written_as_it_is() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path().to_str().unwrap();
    let (_, out, _) = retrial(&["hunt", "acks1-failover", "--no-shrink", "--out", dir]);
    assert!(!out.contains("  from  "), "{out}");
    let file = out.split("retrial run ").nth(1).unwrap().lines().next().unwrap();
    assert_has(&retrial(&["run", file]).1, &["violated"]);
}

#[test]
fn explain_knows_the_targets_of_a_hunt() {
    let explained = |name| retrial(&["explain", name]);
    assert_has(
        &explained("stress-groups").1,
        &["stress-groups: a campaign", "retrial hunt stress-groups"],
    );
    assert_has(&explained("producers").1, &["producers: a key", "producers: a campaign"]);
    assert_has(&explained("stress-grups").2, &["did you mean `stress-groups`"]);
    assert_has(
        &explained(retrial_search::campaign::entries()[0].name).1,
        &["a historical bug to hunt"],
    );
}
