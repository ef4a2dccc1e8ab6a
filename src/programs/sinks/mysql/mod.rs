//! Servers of the MySQL protocol, and their rows. The server is MariaDB.
//!
//! It listens on an internal port, behind a relay on its own machine. Before the relay passes a response on, it reads what
//! has been committed to the binary log. So a row is in the history before any client can know of its commit. Each
//! session has the `server_id` of its client's machine, which the log keeps with every event.
//!
//! Triggers would be visible to programs, and could not be added atomically to a table that a program creates.
//!
//! | module | contents |
//! |---|---|
//! | `installed` | finds MariaDB, prepares its data directory, and builds its command line |
//! | `packet`, `dialogue` | the packets of a connection, and which command they belong to |
//! | `session` | a connection to the server |
//! | `login` | accepts any credentials, and creates missing databases |
//! | `relay`, `connection` | passes commands on, fails writes and delays commits |
//! | `dialect` | translates the names that only MySQL 8 has |
//! | `binlog`, `table`, `value` | decodes the binary log |
//! | `definition` | what the log does not say about a table |
//! | `monitor` | reads the new transactions of the log, and repeats declared queries |

mod binlog;
mod connection;
mod definition;
mod dialect;
mod dialogue;
mod installed;
mod login;
mod monitor;
mod packet;
mod relay;
mod session;
mod table;
mod value;

use std::path::PathBuf;

use retrial_plan::{Plan, ServerKind, ServerPlan};

use crate::installed::prepare_each;
use crate::relational::{servers, template};
use crate::sink::{Factory, SetupError};

pub(crate) fn prepare(plan: &Plan) -> Result<Factory, SetupError> {
    let prepared = prepare_each(plan, ServerKind::Mysql, |server| {
        let (executable, data) = template(plan, server)?;
        Ok((installed::command(&executable, server), data))
    })?;
    Ok(servers::factory::<relay::Relay>(prepared))
}

/// Returns the executable of a server, and its prepared data directory.
pub(crate) fn template(plan: &Plan, server: &ServerPlan) -> Result<(PathBuf, PathBuf), String> {
    let executable = installed::find()?;
    let data = template::prepare(&installed::RECIPE, &executable, server, plan)?;
    Ok((executable, data))
}
