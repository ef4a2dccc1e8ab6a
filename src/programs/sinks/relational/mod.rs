//! What the sinks of SQL servers share.
//!
//! | module | contents |
//! |---|---|
//! | `servers` | the sink of servers behind a relay |
//! | `template` | prepares a data directory once |
//! | `sql` | names statements |
//! | `database` | records changed rows, and the results of declared queries, as outputs |
//! | `journal` | gives rows their keys, and finds what a recovery has lost |
//! | `shape` | the columns of a table, and the decoding of its rows |

pub(crate) mod database;
pub(crate) mod journal;
pub(crate) mod servers;
pub(crate) mod shape;
pub(crate) mod sql;
pub(crate) mod template;
