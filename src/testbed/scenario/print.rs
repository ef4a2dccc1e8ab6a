//! Writes a plan as a scenario file, so that a hunt can save what it finds. Loading the file yields the same plan.

use retrial_plan::{ComparedBy, ContractPlan, Plan};
use toml::{Table, Value};

use super::shorthand::{fold, short_name};
use super::validate::programs::{OF_APP, OF_GROUPS, OF_PRODUCERS};
use super::{dotted::toml_key, metadata::VERSION, tree::NAMED, tree::NOT_KEYS};

/// Keys whose tables get a header of their own. All other tables are written inline.
const SECTIONS: [&str; 4] = ["app", "config", "member", "historical-bugs"];

/// Returns a scenario file that loads as this plan, which must come from a scenario file or a campaign.
pub fn to_toml(plan: &Plan) -> String {
    try_to_toml(plan).expect("every value in a plan is representable in TOML")
}

/// Like [`to_toml`], for a plan from any source.
///
/// # Errors
/// Fails if the plan has a value that TOML cannot represent, such as an integer of 64 bits.
pub fn try_to_toml(plan: &Plan) -> Result<String, toml::ser::Error> {
    let written = Table::try_from(plan.with_references())?;
    let mut text = format!("scenario = {VERSION}\n");
    for (key, value) in written {
        match value {
            Value::Table(tables) if NAMED.contains(&key.as_str()) => {
                for (name, value) in tables {
                    let Value::Table(mut table) = value else { continue };
                    if key == "groups" {
                        shorten(&name, &mut table);
                    }
                    if key != "servers" && table.contains_key("program") {
                        keep_what_programs_have(&key, &mut table);
                    }
                    if table.contains_key("replicas") {
                        table.remove("replication-factor");
                    }
                    section(&format!("{key}.{}", toml_key(&name)), table, &mut text);
                }
            }
            Value::Table(_) if key == "contract" => text.push_str(&contracts(plan)),
            Value::Table(table) => section(&key, table, &mut text),
            Value::Array(list) if matches!(key.as_str(), "step" | "expect") => {
                for one in list {
                    let Value::Table(one) = one else { continue };
                    text.push_str(&format!("\n[[{key}]]\n"));
                    lines(fold(one), &mut text);
                }
            }
            _ if NOT_KEYS.contains(&key.as_str()) => {}
            value => line(&key, &value, &mut text),
        }
    }
    Ok(text)
}

/// Returns the tables of all contracts of a plan.
pub fn contracts(plan: &Plan) -> String {
    plan.contract.iter().map(|(name, contract)| contract_tables(name, contract)).collect()
}

/// Returns the tables of the contract of a group or a caller, with one line for each entry and each field.
fn contract_tables(name: &str, contract: &ContractPlan) -> String {
    fn dotted(table: Table, text: &mut String) {
        for (key, value) in table {
            let Value::Table(entries) = value else {
                line(&key, &value, text);
                continue;
            };
            for (name, value) in entries {
                let comparison = value.clone().try_into().ok().filter(|_| key == "compare");
                let remark = comparison.and_then(ComparedBy::blind_spot);
                let remark = remark.map(|it| format!(" # {it}")).unwrap_or_default();
                text.push_str(&format!(
                    "{key}.{} = {}{remark}\n",
                    toml_key(&name),
                    in_line(&value)
                ));
            }
        }
    }
    let mut table = Table::try_from(contract).expect("a contract is representable in TOML");
    let (header, causes) = (format!("contract.{}", toml_key(name)), table.remove("causes"));
    let mut text = format!("\n[{header}]\n");
    dotted(table, &mut text);
    for cause in causes.iter().filter_map(Value::as_array).flatten().filter_map(Value::as_table) {
        text.push_str(&format!("\n[[{header}.causes]]\n"));
        dotted(cause.clone(), &mut text);
    }
    text
}

/// Returns the text of a scenario file with the contracts of this plan in place of its own. They take the place of the first
/// `[contract]` table, or else follow the last line. The rest of the file stays as it is.
pub fn with_contracts(file: &str, plan: &Plan) -> String {
    let (mut text, mut new, mut is_inside) = (String::new(), Some(contracts(plan)), false);
    // The comments and blank lines before a header belong to that header.
    let mut gap = String::new();
    for line in file.split_inclusive('\n') {
        let trimmed = line.trim();
        if trimmed.is_empty() || trimmed.starts_with('#') {
            gap.push_str(line);
            continue;
        }
        if trimmed.starts_with('[') {
            let name = trimmed.trim_start_matches('[').split(['.', ']']).next();
            is_inside = name.map(str::trim) == Some("contract");
        }
        let gap = std::mem::take(&mut gap);
        if !is_inside {
            text.extend([&gap, line]);
        } else if let Some(new) = new.take() {
            text.extend([&gap, new.trim_start()]);
        }
    }
    text.push_str(&gap);
    if !text.ends_with('\n') {
        text.push('\n');
    }
    text + &new.unwrap_or_default()
}

/// Removes the keys that configure a simulated client from the table of a real program.
fn keep_what_programs_have(key: &str, table: &mut Table) {
    let keys: &[&str] = if key == "groups" { &OF_GROUPS } else { &OF_PRODUCERS };
    table.retain(|key, _| keys.contains(&key));
    if let Some(Value::Table(app)) = table.get_mut("app") {
        app.retain(|key, _| OF_APP.contains(&key));
    }
}

/// Shortens the members' machine names: `billing/1` becomes `1`.
fn shorten(group: &str, table: &mut Table) {
    if let Some(members) = table.get_mut("members") {
        let names = members.as_array().into_iter().flatten().filter_map(Value::as_str);
        let names: Vec<String> = names.map(|name| short_name(group, name).to_owned()).collect();
        let counted = (1..=names.len()).map(|number| number.to_string());
        *members = match counted.eq(names.iter().cloned()) {
            true => Value::Integer(names.len() as i64),
            false => Value::from(names),
        };
    }
    if let Some(Value::Table(members)) = table.get_mut("member") {
        let all = std::mem::take(members).into_iter();
        *members = all.map(|(name, own)| (short_name(group, &name).to_owned(), own)).collect();
    }
}

/// Writes a table under its header, followed by the nested tables that get their own headers.
fn section(header: &str, mut table: Table, text: &mut String) {
    let inner = SECTIONS.iter().filter_map(|key| match table.remove(*key)? {
        Value::Table(inner) if !inner.is_empty() => Some(((*key).to_owned(), inner)),
        _ => None,
    });
    let inner: Vec<(String, Table)> = inner.collect();
    if !table.is_empty() {
        text.push_str(&format!("\n[{header}]\n"));
        if header.ends_with(".config") {
            table.keys().for_each(|name| text.push_str(&format!("{}\n", setting(name, &table))));
        } else {
            lines(table, text);
        }
    }
    for (key, inner) in inner {
        let header = format!("{header}.{key}");
        if key != "member" {
            section(&header, inner, text);
            continue;
        }
        for (member, own) in inner {
            if let Value::Table(own) = own {
                section(&format!("{header}.{}", toml_key(&member)), own, text);
            }
        }
    }
}

fn lines(table: Table, text: &mut String) {
    for (key, value) in table {
        match value {
            Value::Table(config) if key == "config" && !config.is_empty() => {
                config.keys().for_each(|name| {
                    text.push_str(&format!("config.{}\n", setting(name, &config)));
                });
            }
            Value::Array(samples) if key == "samples" => {
                text.push_str("samples = [\n");
                samples.iter().for_each(|sample| text.push_str(&format!("  {sample},\n")));
                text.push_str("]\n");
            }
            value => line(&key, &value, text),
        }
    }
}

fn line(key: &str, value: &Value, text: &mut String) {
    text.push_str(&format!("{} = {}\n", toml_key(key), in_line(value)));
}

/// Formats a setting as `name = value`. Integers and booleans are unquoted if they read back as the same string.
fn setting(name: &str, config: &Table) -> String {
    let value = &config[name];
    // TOML reads dots as nested tables, so a name that extends another name must be quoted.
    let continues = name.match_indices('.').any(|(dot, _)| config.contains_key(&name[..dot]));
    let name = if continues { toml_key(name) } else { name.to_owned() };
    let written = value.as_str().unwrap_or_default();
    let number = written.parse::<i64>().is_ok_and(|number| number.to_string() == written);
    match number || written == "true" || written == "false" {
        true => format!("{name} = {written}"),
        false => format!("{name} = {value}"),
    }
}

fn in_line(value: &Value) -> String {
    match value {
        Value::Table(table) => {
            let mut all = Vec::new();
            for (key, value) in table {
                match value {
                    Value::Table(config) if key == "config" => {
                        all.extend(
                            config.keys().map(|name| format!("config.{}", setting(name, config))),
                        );
                    }
                    value => all.push(format!("{} = {}", toml_key(key), in_line(value))),
                }
            }
            format!("{{ {} }}", all.join(", "))
        }
        Value::Array(list) => {
            let all: Vec<_> = list.iter().map(in_line).collect();
            format!("[{}]", all.join(", "))
        }
        other => other.to_string(),
    }
}
