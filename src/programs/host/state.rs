//! Runs the queries and commands of expectations at the end of a trial.

use std::time::Duration;

use retrial_history::ProgramEvent;
use retrial_plan::{Command, StateExpectation};

use crate::set::Programs;

/// The limit in virtual time for a command.
const COMMAND_LIMIT: Duration = Duration::from_secs(60);

/// Returns the result of the expectation's query or command, or why there is none; `None` if it has neither.
pub async fn read_state(
    programs: &Programs,
    index: usize,
    state: &StateExpectation,
) -> Option<Result<String, String>> {
    if state.query.is_some() {
        let query = programs.context.sinks.iter().find_map(|sink| sink.query(state));
        let Some(query) = query else { return Some(Err(format!("{} takes no query", state.of))) };
        return Some(query.await);
    }
    let result = run(programs, &format!("trial/{index}"), state.command.as_ref()?).await;
    Some(result.map_err(|why| format!("the command failed: {why}")))
}

/// Runs a command on a new machine of this name, which no scenario can define.
async fn run(programs: &Programs, machine: &str, command: &Command) -> Result<String, String> {
    let ran = programs.run_command(machine, command, COMMAND_LIMIT).await?;
    if let Some(how) = ran.escape {
        let escaped = ProgramEvent::Escaped { how: how.into() };
        programs.context.trial.machines.record(&"trial".into(), None, escaped);
    }
    Ok(ran.stdout)
}
