//! The state of the cluster after each event of a trial, as tables: a column for each offset, and a row for each
//! replica and each group that reads the partition.
//!
//! | module | contents |
//! |---|---|
//! | `cells` | the states that a cell can show |
//! | `tables` | the data types: tables, rows and their changes |
//! | `columns` | chooses the offsets that a table shows |
//! | `partition`, `producer` | query the model for the rows of a table after an event |
//! | `paint` | records each change of a row |
//! | `stories` | follows one record from its send to the commits past it |
//! | `scenes` | chooses the key moments, which the HTML page steps through |
//!
//! The terminal (`moment`) and the HTML page render the same tables.

mod cells;
mod columns;
mod paint;
mod partition;
mod producer;
mod scenes;
mod stories;
mod tables;

pub use cells::Cell;
pub use paint::picture;
pub(crate) use stories::story;
pub use tables::{Change, Picture, Row, Table};
