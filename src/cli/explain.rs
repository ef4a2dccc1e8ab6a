//! `retrial explain` and `retrial schema`: documentation of the names in scenario files and reports.

use retrial_report::{fit, lines_schema};
use retrial_scenario as scenario;

use super::args::{Explain, Schema};
use super::{exit::Exit, streams::Streams};

pub(super) fn explain(args: &Explain, streams: &mut Streams) -> anyhow::Result<Exit> {
    let Some(name) = &args.name else {
        streams.print(&scenario::vocabulary(streams.layout().width))?;
        return Ok(Exit::AsExpected);
    };
    match scenario::explain(name) {
        Ok(text) => {
            streams.print(&fit(text.trim_end(), streams.layout().width))?;
            Ok(Exit::AsExpected)
        }
        Err(similar) => {
            let mut text = format!("error: nothing is named `{name}`\n");
            if similar.is_empty() {
                text.push_str(
                    "  = help: `retrial explain` lists all names: Kafka settings, guarantees, causes, exemptions, facts, \
                     events, actions, errors and the keys of scenario files\n",
                );
            } else {
                let names: Vec<String> = similar.iter().map(|name| format!("`{name}`")).collect();
                text.push_str(&format!("  = help: did you mean {}?\n", names.join(" or ")));
            }
            streams.eprint(&text)?;
            Ok(Exit::BadInput)
        }
    }
}

/// `retrial schema`.
pub(super) fn schema(args: &Schema, streams: &mut Streams) -> anyhow::Result<Exit> {
    let schema = if args.lines { lines_schema() } else { scenario::schema() };
    streams.print(&format!("{schema:#}\n"))?;
    Ok(Exit::AsExpected)
}
