//! Shows trials in a browser: one HTML file that needs no network.
//!
//! The program of the page only draws. `run` gives it everything that it shows: the tables and the story that the terminal
//! shows too, in the page's language.
//!
//! | file in `page/` | does |
//! |---|---|
//! | `data.mjs` | has what the page shows, and its own texts in its language |
//! | `run.mjs` | finds the present rows of the tables |
//! | `scenes.mjs` | shows a moment: large tables, one sentence, and the way to the next |
//! | `tables.mjs` | draws partitions: copies of the log, and groups that read it |
//! | `time.mjs` | makes the scale of time, in which quiet times are short |
//! | `timeline.mjs` | draws machines, the story, messages and faults |
//! | `verdicts.mjs` | states the finding, and lists the verdicts with their evidence |
//! | `app.mjs` | puts the page together, and moves through time |
//! | `play.mjs` | asks `retrial play` for a run, and shows its page |
//! | `editor.mjs` | is the page of `retrial play`: a scenario's text beside such a run |
//! | `game.mjs` | is the page of a game: its settings as fields beside such a run |
//!
//! `libraries/` has d3, which draws and zooms, and preact with htm, which writes the page's elements.

mod contents;
mod language;
mod page;
mod run;

pub use contents::{Entry, contents};
pub use language::Catalogue;
pub use page::{Link, Page, Question, editor, game_page};
pub use run::Shown;
