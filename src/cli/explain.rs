//! `retrial explain`: the meaning of a name in a scenario file or a report, or how to try a scenario by hand.

use std::path::Path;

use retrial_report::{client_scripts, fit, lines_schema};
use retrial_scenario as scenario;

use super::args::{Explain, Schema};
use super::scenarios::{self, about, plan_of};
use super::{exit::Exit, streams::Streams};

pub(super) fn explain(args: &Explain, streams: &mut Streams) -> anyhow::Result<Exit> {
    let Some(name) = &args.name else {
        streams.print(&scenario::vocabulary(streams.look().width))?;
        return Ok(Exit::AsExpected);
    };
    let file = Path::new(name);
    if file.is_file() {
        return explain_file(file, args, streams);
    }
    match scenario::explain(name) {
        Ok(text) => {
            streams.print(&fit(text.trim_end(), streams.look().width))?;
            Ok(Exit::AsExpected)
        }
        Err(similar) => {
            let mut text = format!("error: nothing is named `{name}`\n");
            if similar.is_empty() {
                text.push_str(
                    "  = help: there are settings of Kafka, guarantees, causes, exemptions, facts, \
                     events, actions, errors and the other words of scenario files\n",
                );
            } else {
                let names: Vec<String> = similar.iter().map(|name| format!("`{name}`")).collect();
                text.push_str(&format!("  = help: did you mean {}?\n", names.join(" or ")));
            }
            streams.complain(&text)?;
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

fn explain_file(file: &Path, args: &Explain, streams: &mut Streams) -> anyhow::Result<Exit> {
    match scenarios::load_one(file, &[])? {
        Ok(scenario) => {
            let variant = args.variant.as_deref();
            let plan = plan_of(&scenario, variant)?;
            let about = about(&scenario, variant);
            streams.print(&client_scripts(plan, about))?;
            Ok(Exit::AsExpected)
        }
        Err(problems) => {
            scenarios::complain(&[problems], streams)?;
            Ok(Exit::BadInput)
        }
    }
}
