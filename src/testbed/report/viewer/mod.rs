//! Renders trials, or the result of a check, as a single, self-contained HTML file that needs no network.
//!
//! The page's scripts only draw. Everything that they show is computed in Rust: the same tables and timeline as in the
//! terminal.
//!
//! | module | contents |
//! |---|---|
//! | `run` | converts one trial to the JSON that the scripts read |
//! | `cluster` | adds the machines and their links, for `retrial play` |
//! | `page` | bundles that data, the scripts and the style sheet into one file |
//! | `check` | the page of `retrial check`: its report, and an excerpt of the trial of each finding |
//! | `contents` | the index page of `retrial book` |
//! | `cards` | the delivery semantics that a trial has shown, for `retrial play` |
//! | `language`, `translator` | the translations in `chinese/`, and how a sentence is matched with them |
//!
//! | script in `page/` | contents |
//! |---|---|
//! | `data.mjs` | the embedded data, and the translation of the scripts' own texts |
//! | `run.mjs` | the rows of the tables after a given event |
//! | `scenes.mjs` | one key moment: large tables, a caption, and navigation |
//! | `tables.mjs` | partitions: their replicas, and the groups that read them |
//! | `record.mjs` | the story of the record that was clicked |
//! | `time.mjs` | the time axis, which compresses idle periods |
//! | `timeline.mjs` | machines, events, messages and faults on a canvas |
//! | `events.mjs` | that canvas as a component, and the same events as a list |
//! | `verdicts.mjs` | the summary, and the verdicts with their evidence |
//! | `app.mjs` | assembles the page, and tracks the current event |
//! | `play/` | `retrial play`: the cluster in `stage.mjs`, `logs.mjs` and `links.mjs`, its time in `player.mjs`, its verdicts and narration in `lesson.mjs`, the settings in `settings.mjs`, the file in `file.mjs`, the keyboard in `keys.mjs`, and their requests in `session.mjs` |
//! | `check/` | the page of a check: `overview.mjs` with `diagram.mjs` and `matrix.mjs`, and `finding.mjs` |
//!
//! `libraries/` contains vendored copies of d3 (scales and zooming) and of preact with htm (components).

mod cards;
mod check;
mod cluster;
mod contents;
mod language;
mod page;
mod run;
mod translator;

pub use check::check_page;
pub use contents::{Entry, Section, contents};
pub use language::Catalogue;
pub use page::{Link, Page, Question, playground};
pub use run::PageRun;
pub use translator::Translator;
