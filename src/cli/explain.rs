//! `retrial explain` and `retrial schema`: documentation of the names in scenario files and reports.

use retrial_report::{fit, lines_schema};
use retrial_scenario::{self as scenario, Explanation};
use retrial_search::campaign::{campaigns, entries};

use super::args::{Explain, Schema};
use super::{exit::Exit, streams::Streams};

pub(super) fn explain(args: &Explain, streams: &mut Streams) -> anyhow::Result<Exit> {
    let Some(name) = &args.name else {
        streams.print(&scenario::vocabulary(streams.layout().width))?;
        streams.print("\nretrial hunt --list names the campaigns and the historical bugs.\n")?;
        return Ok(Exit::AsExpected);
    };
    match meanings(name) {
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

/// Returns every meaning of a name, in scenario files and as a target of `hunt`, or else similar names.
fn meanings(name: &str) -> Result<String, Vec<String>> {
    let targets = hunt_targets();
    let meant = targets.iter().filter(|target| target.name == name);
    let mut texts: Vec<String> = meant.map(ToString::to_string).collect();
    match scenario::explain(name) {
        Ok(text) => texts.insert(0, text),
        Err(mut similar) if texts.is_empty() => {
            let near = scenario::nearest(name, targets.iter().map(|target| target.name.as_str()));
            similar.extend(
                near.filter(|near| !similar.iter().any(|it| it == near)).map(str::to_owned),
            );
            return Err(similar);
        }
        Err(_) => {}
    }
    Ok(texts.join("\n"))
}

/// Builds the entries of the campaigns and of the historical bugs that they search for.
fn hunt_targets() -> Vec<Explanation> {
    let campaigns = campaigns().into_iter().map(|campaign| {
        let meaning = format!("Generates a plan from each seed, to test that {}.", campaign.claim);
        Explanation::new(campaign.name, "a campaign", &meaning)
    });
    let bugs = entries().into_iter().map(|entry| {
        let campaign = entry.campaign.name;
        let meaning =
            format!("Restores bug {} in the plans of the campaign {campaign}.", entry.number);
        Explanation::new(entry.name, "a historical bug to hunt", &meaning)
    });
    let mut targets: Vec<Explanation> = campaigns.chain(bugs).collect();
    for target in &mut targets {
        target.details.push(("example", format!("retrial hunt {} --seeds 0..100", target.name)));
    }
    targets
}

/// `retrial schema`.
pub(super) fn schema(args: &Schema, streams: &mut Streams) -> anyhow::Result<Exit> {
    let schema = if args.lines { lines_schema() } else { scenario::schema() };
    streams.print(&format!("{schema:#}\n"))?;
    Ok(Exit::AsExpected)
}
