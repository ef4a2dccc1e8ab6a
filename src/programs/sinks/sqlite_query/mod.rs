//! Queries a private copy of a program's SQLite database. A program under test has written it, so it is not trusted.
//!
//! | module | contents |
//! |---|---|
//! | `query` | runs a read-only query within limits |
//! | `schema` | how tables store their rows |

mod query;
mod schema;

pub use query::{QueryError, Reader, Rows, check};
pub use schema::{Column, Table, tables};
