//! The cluster at each moment of a trial as tables of cells: a column for each offset, and a row for each copy of a log
//! and each group that reads it.
//!
//! | module | does |
//! |---|---|
//! | `cells` | lists what a cell may show |
//! | `tables` | defines the parts of a picture |
//! | `columns` | chooses the offsets that a table shows |
//! | `partition`, `producer` | ask the model for the rows of a table at an event |
//! | `paint` | notes each change of a row |
//! | `scenes` | chooses the moments that tell the story |
//!
//! The terminal (`moment`) and the page of a run draw the same tables.

mod cells;
mod columns;
mod paint;
mod partition;
mod producer;
mod scenes;
mod tables;

pub use cells::Cell;
pub use paint::picture;
pub use tables::{Change, Picture, Row, Table};
