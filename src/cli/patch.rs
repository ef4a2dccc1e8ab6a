//! Applies the patch of a question, which is one line of TOML, to a contract in the text of a scenario.

use anyhow::{Context, bail};
use retrial_plan::Plan;
use retrial_scenario::{toml_key, with_contracts};
use toml::{Table, Value};

/// Returns the scenario with the patch in the contract of `of`. A list, such as a mask, is merged with the one that is there.
/// Any other entry is replaced. `plan` is any plan of that scenario.
pub(super) fn apply(scenario: &str, plan: &Plan, of: &str, patch: &str) -> anyhow::Result<String> {
    let (path, mut value) =
        entry(patch).context("a patch must be one line like `waive.NAME = \"reason\"`")?;
    let mut expected: Table = scenario.parse()?;
    let (name, parents) = path.split_last().expect("an entry has a key");
    let mut table = &mut expected;
    for key in ["contract", of].into_iter().chain(parents.iter().map(String::as_str)) {
        let Value::Table(inner) = table.entry(key).or_insert(Table::new().into()) else {
            bail!("`{key}` must be a table");
        };
        table = inner;
    }
    if let (Some(Value::Array(old)), Value::Array(new)) = (table.get(name), &mut value) {
        new.retain(|item| !old.contains(item));
        new.splice(..0, old.iter().cloned());
    }
    let key = Vec::from_iter(path.iter().map(|key| toml_key(key))).join(".");
    let end = if scenario.contains("\r\n") { "\r\n" } else { "\n" };
    let new = format!("{key} = {value}{end}");
    table.insert(name.clone(), value);

    // An edit of one line keeps the comments. TOML has many ways to write a table, so only parsing shows that it is right.
    let lines = Vec::from_iter(scenario.split_inclusive('\n'));
    let edits = lines.iter().enumerate().filter_map(|(index, line)| {
        let kept = match line.trim_start().starts_with("[contract") {
            true => index + 1,
            false => entry(line).filter(|(own, _)| *own == path).map(|_| index)?,
        };
        Some(lines[..kept].concat() + &new + &lines[index + 1..].concat())
    });
    let appended = format!("{scenario}{end}[contract.{}]{end}{new}", toml_key(of));
    let is_right = |text: &String| text.parse::<Table>().is_ok_and(|actual| actual == expected);
    if let Some(edited) = edits.chain([appended]).find(is_right) {
        return Ok(edited);
    }
    let contract = expected["contract"].clone().try_into()?;
    Ok(with_contracts(scenario, &Plan { contract, ..plan.clone() }))
}

/// Returns the one or two keys and the value of a line of a contract.
fn entry(line: &str) -> Option<(Vec<String>, Value)> {
    let only = |table: Table| Some(table).filter(|table| table.len() == 1)?.into_iter().next();
    match only(line.parse().ok()?)? {
        (key, Value::Table(entries)) => only(entries).map(|(name, value)| (vec![key, name], value)),
        (key, value) => Some((vec![key], value)),
    }
}
