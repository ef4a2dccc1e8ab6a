//! Tests the terminal reports.

use std::time::Duration;

use insta::assert_snapshot;

use super::super::{Charset, Layout, Origin, closing, trial_page, variant_line};
use super::{plain, report, sample};

const ABOUT: &str = "
A consumer that commits a batch before it processes the batch loses what it had not
processed when it dies.
";

fn layout() -> Layout {
    Layout::new(100, Charset::Unicode)
}

fn origin() -> Origin {
    Origin {
        file: "scenarios/lessons/12-commit-before-processing.scenario.toml".to_owned(),
        overrides: Vec::new(),
        variants: 2,
        env: Vec::new(),
    }
}

#[test]
fn a_lesson_reads_as_timeline_log_table_and_verdicts() {
    let trial = sample::lesson();
    let mut page = trial_page(&report(&trial), 2, Some(ABOUT), &layout());
    page.push_str(&closing(
        &[&report(&trial)],
        crate::Notices::default(),
        &origin(),
        Duration::from_millis(31),
        &layout(),
    ));
    assert_snapshot!(plain(&page));
}

#[test]
fn a_failing_trial_says_everything_that_went_wrong() {
    let trial = sample::failing_trial();
    let mut page = trial_page(&report(&trial), 0, None, &layout());
    page.push_str(&closing(
        &[&report(&trial)],
        crate::Notices::default(),
        &origin(),
        Duration::from_millis(1500),
        &layout(),
    ));
    assert_snapshot!(plain(&page));
}

#[test]
fn ascii_pages_are_ascii_and_aligned() {
    let layout = Layout::new(100, Charset::Ascii);
    let page = plain(&trial_page(&report(&sample::lesson()), 2, None, &layout));
    assert!(page.is_ascii(), "{page}");
    assert_snapshot!(page);
}

#[test]
fn a_narrow_page_has_symbols_instead_of_words_in_its_columns() {
    let layout = Layout::new(60, Charset::Unicode);
    assert_snapshot!(plain(&trial_page(&report(&sample::lesson()), 0, None, &layout)));
}

#[test]
fn no_line_is_wider_than_the_page() {
    for width in [40, 46, 60, 72, 80, 100, 160, 200] {
        let layout = Layout::new(width, Charset::Unicode);
        for trial in [sample::lesson(), sample::failing_trial()] {
            let page = plain(&trial_page(&report(&trial), 2, Some(ABOUT), &layout));
            for line in page.lines() {
                assert!(unicode_width::UnicodeWidthStr::width(line) <= width, "{width}: {line}");
            }
        }
    }
}

#[test]
fn every_colour_comes_with_a_symbol_or_a_word() {
    let page = trial_page(&report(&sample::lesson()), 2, None, &layout());
    assert!(page.contains("\u{1b}["), "the page has colours to lose");
    assert!(!plain(&page).contains('\u{1b}'));
}

#[test]
fn a_variant_that_went_well_is_one_line() {
    let mut trial = sample::lesson();
    trial.variant = Some("commit-after".to_owned());
    let say = "Same seed, same crash. All that the file says of a variant is printed.";
    assert_snapshot!(plain(&variant_line(&report(&trial), Some(say), 16, &layout())));
}

#[test]
fn a_variants_page_has_its_name_before_the_lessons_title() {
    let mut trial = sample::lesson();
    trial.variant = Some("commit-after".to_owned());
    let page = plain(&trial_page(&report(&trial), 0, Some("Only the order changes."), &layout()));
    let head: Vec<_> = page.lines().take(4).collect();
    assert!(head[0].starts_with("Variant commit-after of \""), "{head:#?}");
    assert_eq!(head[3], "    Only the order changes.");
}

#[test]
fn a_variant_that_went_wrong_is_reported_in_full() {
    let mut trial = sample::failing_trial();
    trial.variant = Some("auto-commit".to_owned());
    assert_snapshot!(plain(&variant_line(&report(&trial), None, 16, &layout())));
}
