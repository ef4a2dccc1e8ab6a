//! Checks the `[historical-bugs]` table, which selects behaviours of other Kafka releases by name.

use retrial_behaviour::{Behaviour, Switch, find, switches};

use crate::tree::{Node, Table, Value};
use crate::{problem::Findings, words::did_you_mean};

/// Checks each behaviour and removes wrong ones.
pub(crate) fn behaviour(root: &mut Table, found: &mut Findings) {
    let Some(table) = root.table_mut("historical-bugs") else { return };
    table.entries.retain(|entry| match find(&entry.key) {
        Some(switch) => is_sound(switch, &entry.node, found),
        None => {
            let help = suggest(&entry.key, switches().iter().map(|switch| switch.key));
            let message = format!("no behaviour is called `{}`", entry.key);
            found.add(entry.key_place, message).help(help);
            false
        }
    });
}

fn is_sound(switch: &Switch, node: &Node, found: &mut Findings) -> bool {
    let names = switch.choices.iter().map(|choice| choice.name);
    match &node.value {
        Value::Text(value) => {
            let Err(error) = Behaviour::default().set(switch.key, value) else { return true };
            let label = format!("retrial explain {}", switch.key);
            found.add(node.place, error.to_string()).label(label).help(suggest(value, names));
        }
        Value::Boolean(value) => {
            // Authors may expect that a behaviour is true or false.
            let message = format!("`{}` is a name in quotes, not {value}", switch.key);
            found.add(node.place, message).help(known(names));
        }
        other => found.wrong_kind(node.place, "text in quotes", other),
    }
    false
}

fn suggest<'n>(wrong: &str, names: impl Iterator<Item = &'n str> + Clone) -> String {
    did_you_mean(wrong, names.clone()).unwrap_or_else(|| known(names))
}

fn known<'n>(names: impl Iterator<Item = &'n str>) -> String {
    format!("known: {}", names.collect::<Vec<_>>().join(", "))
}
