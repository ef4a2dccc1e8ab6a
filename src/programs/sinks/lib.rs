//! Observes what real programs write, and records it as [`Output`](retrial_history::Output) events.
//!
//! Each kind of destination is one directory, which implements the trait in `sink` and is listed in `registry`. A sink
//! knows nothing of ids, or of the input that caused a write. The other modules are shared:
//!
//! | module | contents |
//! |---|---|
//! | `context` | what a sink may use of its trial, and the declared effects |
//! | `content`, `schemas` | decompresses and decodes data into fields |
//! | `dialogue` | names the requests on a connection |
//! | `migrations` | the layouts of a server's `init` |
//! | `names` | replaces the varying parts of a destination's name |
//! | `pattern` | the patterns of declared lines and paths |
//! | `relational` | the data directories, statements and rows of SQL servers |
//! | `scram` | authenticates a program with whatever password it has |
//! | `service` | the machine of a simulated service, and the faults of its calls |
//! | `view` | the results of declared queries |
//! | `copies` | the rows that each new id gets |
//! | `local`, `mirror` | data in the files of a program's own machine, and copies of those files |
//! | `server`, `installed` | the state of a real server, and its executable on the host |
//!
//! # A server and its rows
//!
//! Clients reach a server through a relay on its machine, which observes it in a session of its own before it passes a response on.
//! So a write is in the history before a client can know of it. Writes that are missing after a recovery are lost.
//!
//! | server | how its writes are observed |
//! |---|---|
//! | PostgreSQL | Hidden triggers copy each changed row into a log table, with the client's machine |
//! | MySQL | In the binary log, each session has the server id of its machine |
//! | Redis | `MONITOR` shows the commands, and their keys are compared with a copy |
//! | MongoDB | The oplog is applied to a copy. The writer of an entry is the open command with its session |
//!
//! # Files and SQLite
//!
//! Files have no responses to hold back. So the kernel calls the sinks after each turn of a thread, and before it changes a second
//! file, and `mirror` reads only the changed ranges. `sqlite` applies the journal or the write-ahead log as recovery would. `file`
//! takes all other files, and waits until a version is complete. After a power loss, both read everything again.
//!
//! `README.md` says what each sink does not observe, and how to add one.

mod content;
mod context;
mod copies;
mod dialogue;
mod elasticsearch;
mod file;
mod http;
mod installed;
mod local;
mod migrations;
mod mirror;
mod mongodb;
mod mysql;
mod names;
mod pattern;
mod postgres;
mod redis;
mod registry;
mod relational;
mod s3;
mod schemas;
mod scram;
mod server;
mod service;
mod sink;
mod smtp;
mod sqlite;
pub mod sqlite_query;
mod stdout;
mod topic;
mod view;

pub use content::Decoder;
pub use context::Context;
pub use copies::copy_commands;
pub use dialogue::Dialogue;
pub use http::{MAX_HEADERS, chunked};
pub use migrations::find_migrations;
pub use registry::{Prepared, Sinks};
pub use schemas::SharedSchemas;
pub use scram::Scram;
pub use server::{RETRY_INTERVAL, Server};
pub use sink::{Line, Pending, Process, SentRecord, SetupError, Sink};
