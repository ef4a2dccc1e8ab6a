//! What commands other than `check` need of real programs. `no_programs.rs` replaces it in a build without them.

use std::sync::Arc;

use retrial_check::locate::{State, locate};
pub(super) use retrial_check::{Fault, Requirement};
pub(super) use retrial_discover::{Request, Response, Selection};
pub(super) use retrial_host::{allow_unconfined, install};
use retrial_plan::Plan;
use retrial_report::Tone;
use retrial_verdicts::Trial;

/// Fails unless this host can run real programs.
pub(super) fn check_host() -> anyhow::Result<()> {
    Ok(retrial_host::check_host()?)
}

/// Prepares a release of Apache Kafka, and downloads it if necessary.
pub(super) fn prepare_release(release: &str) -> anyhow::Result<()> {
    retrial_host::Release::prepare(release, &|what| eprintln!("{what}"))?;
    Ok(())
}

/// Returns the text of `--stacks`.
pub(super) fn stacks(plan: &Arc<Plan>, trial: &Trial, query: Option<&str>) -> String {
    let Some(State { location, threads, results }) = locate(plan, trial, None, query) else {
        return "\nNo stacks: no call and no stall of a real program explains a violation of this trial.\n".into();
    };
    let mut text = format!("\n{location}");
    for thread in threads {
        text += &format!("\n    {}\n", Tone::Strong.paint(&thread.name));
        text.extend(thread.lines().map(|frame| format!("        {frame}\n")));
    }
    if query.is_some() && results.is_empty() {
        text += "\n    The query was not run: the scenario has neither PostgreSQL nor MariaDB.\n";
    }
    for (server, result) in results {
        let rows = result.unwrap_or_else(|error| error);
        text += &format!(
            "\n    {}\n",
            Tone::Strong.paint(&format!("The rows of the query on {server}"))
        );
        let rows = if rows.is_empty() { "no rows" } else { &rows };
        text.extend(rows.lines().map(|row| format!("        {row}\n")));
    }
    text + "\n"
}
