//! PostgreSQL servers, and their rows.
//!
//! PostgreSQL listens on an internal port, behind a relay on its own machine. Before the relay passes a response on, it
//! looks for committed rows in a session of its own. So a row is in the history before any client can know of its commit,
//! and a step that it triggers comes before the response.
//!
//! Changes are captured by triggers. Logical decoding would show an asynchronous commit only after its flush, and would
//! miss unlogged tables, unchanged TOAST values, the old rows of tables without a key, and the writer.
//!
//! | module | contents |
//! |---|---|
//! | `installed` | finds PostgreSQL, and builds its command line |
//! | `template`, `init.sh` | prepares its data directory once |
//! | `capture.sql` | the triggers that log each change of a row |
//! | `relay`, `startup` | passes connections on, and tells the server whose they are |
//! | `dialogue` | follows the messages of a client, and names its statements |
//! | `faults` | fails writes and delays commits |
//! | `monitor` | reads the new entries of the log, and repeats declared queries |
//! | `session` | a client for the simple query protocol |

mod dialogue;
mod faults;
mod installed;
mod monitor;
mod relay;
mod session;
mod startup;
mod template;

use std::path::PathBuf;

use retrial_plan::{Plan, ServerKind, ServerPlan};

pub(crate) use self::installed::find;
use self::{relay::Relay, template::RECIPE};
use crate::sink::{Factory, SetupError};
use crate::{installed::prepare_each, relational};

pub(crate) fn prepare(plan: &Plan) -> Result<Factory, SetupError> {
    let prepared = prepare_each(plan, ServerKind::Postgres, |server| {
        let (executable, data) = template(plan, server)?;
        Ok((installed::command(&executable, server), data))
    })?;
    Ok(Box::new(|context| {
        let prepared = prepared.into_iter().map(|(name, (mut command, data))| {
            // The writer of what no client has written, such as the rows of a subscription.
            if !context.is_setup {
                command.extend(["-c".to_owned(), format!("retrial.client={name}")]);
            }
            (name, (command, data))
        });
        relational::servers::factory::<Relay>(prepared.collect())(context)
    }))
}

/// Returns the executable of a server, and its prepared data directory.
pub(crate) fn template(plan: &Plan, server: &ServerPlan) -> Result<(PathBuf, PathBuf), String> {
    let executable = installed::find()?;
    let data = relational::template::prepare(&RECIPE, &executable, server, plan)?;
    Ok((executable, data))
}
