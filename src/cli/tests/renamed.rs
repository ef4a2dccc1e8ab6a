//! Deprecated spellings on the command line: they work, and a warning goes to standard error.

use retrial_campaign::campaigns;
use retrial_hunt::SearchSpace;
use retrial_scenario::{NameKind, RENAMED};

use super::super::{Exit, scenarios};
use super::commands::retrial;

#[test]
fn a_file_with_an_old_spelling_runs_with_a_warning() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("old.scenario.toml");
    scenarios::write(&file, "scenario = 1\ntitle = \"Old\"\n\n[run]\nend = \"quiet\"\n").unwrap();
    let file = file.to_str().unwrap();
    let warning =
        format!("warning: {file}:5: `quiet` (value of run.end) has been renamed to `quiescent`\n");
    for args in [&["lint", file][..], &["run", file, "--json"], &["hunt", file, "--seeds", "1"]] {
        let (exit, out, err) = retrial(args);
        assert_eq!(exit, Exit::AsExpected, "{out}{err}");
        assert!(err.starts_with(&warning) && !out.contains("renamed"), "{args:?}: {out}{err}");
    }
}

#[test]
fn a_hunt_accepts_an_old_campaign_name_and_an_old_override() {
    let args = ["hunt", "disks-beyond", "--seeds", "1", "--set", "behaviour.pre-vote=on"];
    let (exit, out, err) = retrial(&args);
    assert_eq!(exit, Exit::AsExpected, "{out}{err}");
    let warnings = "warning: `disks-beyond` (campaign) has been renamed to `disks-unsynced`\n\
                    warning: --set: `behaviour` (table) has been renamed to `historical-bugs`\n";
    assert!(err.starts_with(warnings), "{err}");
}

#[test]
fn every_old_campaign_name_leads_to_an_existing_campaign() {
    for renamed in RENAMED.iter().filter(|renamed| renamed.kind == NameKind::Campaign) {
        assert!(campaigns().iter().all(|campaign| campaign.name != renamed.old));
        assert_eq!(SearchSpace::named(renamed.old, &[]).unwrap().name, renamed.new);
    }
}
