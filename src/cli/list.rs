//! `retrial list`: the lessons, or the scenarios of a directory, with their titles.

use std::path::Path;

use retrial_report::fit;
use retrial_scenario::Scenario;

use super::{args::List, exit::Exit, lessons, outputs, scenarios, streams::Streams, translations};

pub(super) fn list(args: &List, streams: &mut Streams) -> anyhow::Result<Exit> {
    if let Some(dir) = &args.copy {
        return copy(dir, streams);
    }
    let files = scenarios::files(std::slice::from_ref(&args.dir))?;
    let mut exit = Exit::AsExpected;
    let mut rows = Vec::new();
    for file in &files {
        let name = scenarios::name(file);
        match scenarios::load_one(file, &[])? {
            Ok(scenario) => rows.push((name, about(&scenario))),
            Err(_) => {
                let lint = format!("✗ not a scenario: see retrial lint {}", file.display());
                rows.push((name, vec![lint]));
                exit = Exit::BadInput;
            }
        }
    }
    let layout = streams.layout();
    let width = rows.iter().map(|(name, _)| name.len()).max().unwrap_or(0);
    // In a narrow terminal the text goes below the name.
    let indent = if width + 42 <= layout.width { width + 2 } else { 4 };
    for (name, about) in rows {
        let about = fit(&about.join("\n"), layout.width - indent);
        let mut text = if indent > width { String::new() } else { format!("{name}\n") };
        for (index, line) in about.lines().enumerate() {
            let name = if index == 0 && indent > width { name.as_str() } else { "" };
            text.push_str(&format!("{name:indent$}{line}\n"));
        }
        streams.print(&layout.finish(text))?;
    }
    if lessons::is_directory(&args.dir) {
        streams.eprint(&format!(
            "\nOpen one in the browser with `retrial play NUMBER`, or run it with `retrial run NUMBER`.\n\
             For a first hour, take the lessons {}. Then solve the exercises, from e01 on.\n",
            lessons::FIRST_HOUR.join(", ")
        ))?;
    }
    Ok(exit)
}

/// Writes the files of the lessons, except those that are there already.
fn copy(dir: &Path, streams: &mut Streams) -> anyhow::Result<Exit> {
    let all = lessons::ALL.iter().map(|it| (format!("{}{}", it.name, scenarios::SUFFIX), it.text));
    for (name, text) in all.chain([(translations::FILE.to_owned(), translations::BUILT_IN)]) {
        let file = dir.join(name);
        let done =
            if file.exists() { "kept " } else { outputs::write(&file, text).map(|()| "wrote")? };
        streams.print(&format!("{done} {}\n", file.display()))?;
    }
    Ok(Exit::AsExpected)
}

/// Returns the scenario's title, what it teaches, and its variants.
fn about(scenario: &Scenario) -> Vec<String> {
    let mut lines = vec![scenario.title.clone()];
    if !scenario.teaches.is_empty() {
        lines.push(format!("teaches   {}", scenario.teaches.join(", ")));
    }
    if !scenario.variants.is_empty() {
        let ids: Vec<&str> = scenario.variants.iter().map(|one| one.id.as_str()).collect();
        lines.push(format!("variants  {}", ids.join(", ")));
    }
    lines
}
