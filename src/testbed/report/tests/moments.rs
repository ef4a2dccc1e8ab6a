//! Tests the tables of a moment, and the moment with which a page opens.

use retrial_verdicts::{Trial, TrialEnd};

use super::super::{Cell, Picture, picture};
use super::{report, sample};

/// Returns the row of a table after an event, one letter for each offset.
fn row(picture: &Picture, event: retrial_history::EventId, table: &str, name: &str) -> String {
    let index = picture.tables.iter().position(|one| one.name == table).unwrap();
    let heads = &picture.tables[index].rows;
    let place = heads.iter().position(|head| format!("{} {}", head.name, head.what) == name);
    let rows = picture.after(event, index);
    let cells = &rows[place.unwrap_or_else(|| panic!("{heads:?}")) + 1].cells;
    cells.iter().map(|cell| cell.map_or('~', Cell::letter)).collect()
}

/// Returns the lesson's trial, with the broker's events added.
pub(crate) fn lesson() -> Trial {
    let restart = "billing/1 starts 5 committed";
    let lines = sample::COMMITTED_FIRST.replace(restart, &format!("{restart}\nwait 50"));
    let lines = format!("c makes b1\nb1 writes 0..9 0\n{lines}");
    sample::trial(sample::plan(), &lines)
}

/// Returns the sentence with which a page opens, and what a group has done by then.
fn opening(trial: &Trial) -> (String, String) {
    let picture = picture(&report(trial), 9);
    let scene = &picture.scenes[picture.opens];
    (scene.caption.clone(), row(&picture, scene.event, "orders-0", "billing processed"))
}

#[test]
fn a_page_opens_where_the_group_has_passed_its_lost_records() {
    let (says, processed) = opening(&lesson());
    assert!(says.ends_with("started orders-0 at the committed offset, 5"), "{says}");
    assert_eq!(processed, "11mmm     ", "0 and 1 are done, 2 to 4 are lost, the others come next");
}

#[test]
fn a_record_is_lost_only_when_nobody_will_process_it() {
    let picture = picture(&report(&lesson()), 9);
    let events = picture.scenes.iter().map(|scene| scene.event);
    let rows: Vec<_> =
        events.map(|at| row(&picture, at, "orders-0", "billing processed")).collect();
    // The first record, the crash, the restart, the new position, and the end.
    let expected = ["          ", "11ddd     ", "11ddd     ", "11mmm     ", "11mmm11111"];
    assert_eq!(rows, expected);
}

#[test]
fn a_stuck_trial_opens_with_the_reason() {
    let trial = sample::failing_trial();
    assert!(matches!(trial.end, TrialEnd::NoProgress { .. }));
    let picture = picture(&report(&trial), 9);
    assert_eq!(picture.opens, picture.scenes.len() - 1);
    assert_eq!(picture.scenes[picture.opens].caption, "no progress: the limit of 1m");
}
