//! Shows what the real programs of a trial printed, on standard output and standard error.

use retrial_history::{Event, ProgramEvent};
use retrial_verdicts::Trial;

use super::layout::{Tone, pad, width_of};
use super::{BASE, text};

/// Returns each printed line with its event, in order.
pub fn printed(trial: &Trial) -> impl Iterator<Item = (&Event, &str)> {
    trial.history.events.iter().filter_map(|event| match event.kind.program() {
        Some(ProgramEvent::Printed { line, .. }) => Some((event, &**line)),
        _ => None,
    })
}

/// Returns the printed lines with their time and machine, below a heading that names the run.
pub fn logs(trial: &Trial) -> String {
    let variant = trial.variant.as_deref().unwrap_or(BASE);
    let heading = format!("Output of {}, variant {variant}, seed {}", trial.plan.name, trial.seed);
    let mut out = format!("{}\n", Tone::Strong.paint(&heading));
    let Some(width) = printed(trial).map(|(event, _)| width_of(&event.node)).max() else {
        return out + "    No program printed anything.\n\n";
    };
    for (event, line) in printed(trial) {
        let origin = format!("{:>10}  {}", text::time(event.at), pad(&event.node, width));
        // Control characters could move the cursor, and overwrite other lines of the report.
        let line = anstream::adapter::strip_str(&line.replace('\r', " ")).to_string();
        out.push_str(&format!("{}  {line}\n", Tone::Dim.paint(&origin)));
    }
    out + "\n"
}
