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
//! | `stories`, `episode` | follows one record from its send to the commits past it |
//! | `causes` | adds the faults that have lost or repeated a record to its story |
//! | `order` | the order in which each group has processed the records |
//! | `scenes` | chooses the key moments, which the HTML page steps through |
//!
//! The terminal (`moment`) and the HTML page render the same tables.

mod causes;
mod cells;
mod columns;
mod episode;
mod order;
mod paint;
mod partition;
mod producer;
mod scenes;
mod stories;
mod tables;

pub(crate) use causes::Causes;
pub use cells::Cell;
pub(crate) use order::processing_order;
pub use paint::picture;
pub(crate) use stories::story;
pub use tables::{Change, Picture, Row, Table};
