//! The changes that clicks make to the text of a scenario. They keep its comments and its layout.

use anyhow::Context;
use serde::Deserialize;
use toml_edit::{Array, ArrayOfTables, DocumentMut, Item, Table, TableLike, Value, value};

/// A change of a scenario. A time is written as in the file: `3.271s`.
#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub(super) enum Edit {
    /// Appends a step whose action is on a machine or on a link.
    Step { at: String, action: String, node: Option<String>, link: Option<String> },
    /// Starts a further member of a group.
    AddMember { at: String, group: String },
    /// Gives a dotted key a value, as `--set` does. An empty value removes the key.
    Set { key: String, value: String },
    /// Removes all steps, and nothing else.
    RemoveSteps,
}

impl Edit {
    /// Returns the changed text. Fails if the text is no TOML, or lacks what is to be changed.
    pub(super) fn apply(self, text: &str) -> anyhow::Result<String> {
        let mut file: DocumentMut = text.parse()?;
        match self {
            Edit::Step { at, action, node, link } => {
                let links = link.map(|link| ("links", Array::from_iter([link]).into()));
                add_step(&mut file, at, &action, node.map(|node| ("node", node.into())).or(links))?;
            }
            Edit::AddMember { at, group } => {
                let table = file.get_mut("groups").and_then(|groups| groups.get_mut(&group));
                let table = table
                    .and_then(Item::as_table_like_mut)
                    .with_context(|| format!("there is no group {group}"))?;
                let member = add_member(table, &group)?;
                add_step(&mut file, at, "start", Some(("node", member.into())))?;
            }
            Edit::Set { key, value } if value.is_empty() => unset(file.as_table_mut(), &key),
            Edit::Set { key, value } => {
                set(file.as_table_mut(), &key, value.parse().unwrap_or_else(|_| value.into()))?;
            }
            Edit::RemoveSteps => _ = file.remove("step"),
        }
        // It stays at the end, where the page hides its hints.
        if let Some((key, Item::Table(mut exercise))) =
            file.contains_table("exercise").then(|| file.remove_entry("exercise")).flatten()
        {
            exercise.set_position(Some(isize::MAX));
            file.insert_formatted(&key, exercise.into());
        }
        Ok(file.to_string())
    }
}

fn add_step(
    file: &mut DocumentMut,
    at: String,
    action: &str,
    target: Option<(&str, Value)>,
) -> anyhow::Result<()> {
    let keys = [("at", at.into()), ("do", action.into())].into_iter().chain(target);
    let step = Table::from_iter(keys.chain([("clicked", true.into())]));
    match file.entry("step").or_insert(ArrayOfTables::new().into()) {
        Item::ArrayOfTables(steps) => steps.push(step),
        steps => steps.as_array_mut().context("`step` is no list")?.push(step.into_inline_table()),
    }
    Ok(())
}

/// Adds a spare member, which only a step starts, and returns its name.
fn add_member(group: &mut dyn TableLike, name: &str) -> anyhow::Result<String> {
    let count = |key, default| group.get(key).map_or(Some(default), Item::as_integer);
    let counts = count("members", 1).zip(count("spare-members", 0));
    let (members, spare) = counts.context("to add a member here, `members` must be a number")?;
    set(group, "members", members.saturating_add(1).into())?;
    set(group, "spare-members", spare.saturating_add(1).into())?;
    Ok(format!("{name}/{}", members.saturating_add(1)))
}

fn set(table: &mut dyn TableLike, key: &str, mut new: Value) -> anyhow::Result<()> {
    // A setting such as "enable.idempotence" may be one quoted key.
    if let Some(old) = table.get_mut(key).and_then(Item::as_value_mut) {
        // The comment after it was about the old value.
        new.decor_mut().clear();
        *old = new;
    } else if let Some((first, rest)) = key.split_once('.') {
        let mut dotted = Table::new();
        dotted.set_dotted(true);
        if !table.contains_key(first) {
            table.insert(first, dotted.into());
        }
        let inner = table.get_mut(first).and_then(Item::as_table_like_mut);
        set(inner.with_context(|| format!("`{first}` is no table"))?, rest, new)?;
    } else {
        table.insert(key, value(new));
    }
    Ok(())
}

fn unset(table: &mut dyn TableLike, key: &str) {
    if table.remove(key).is_none()
        && let Some((first, rest)) = key.split_once('.')
        && let Some(inner) = table.get_mut(first).and_then(Item::as_table_like_mut)
    {
        unset(inner, rest);
    }
}

#[cfg(test)]
mod tests {
    use retrial_history::{Phase, TrialEvent};
    use retrial_scenario::Scenario;
    use retrial_trial::run_trial;

    use super::Edit;
    use crate::lessons;

    #[test]
    fn a_setting_is_changed_in_any_spelling_and_the_comments_stay() {
        let spellings = [
            "[producers.shop]\n",
            "[producers.shop]\nconfig.enable.idempotence = true\n",
            "[producers.shop.config]\n\"enable.idempotence\" = true\n",
            "[producers]\nshop = { config = { acks = 1 } }\n",
        ];
        for text in spellings.map(|text| format!("# mine\n{text}")) {
            let edit = Edit::Set {
                key: "producers.shop.config.enable.idempotence".into(),
                value: "false".into(),
            };
            let changed = edit.apply(&text).unwrap();
            assert!(changed.starts_with("# mine") && changed.contains("false"), "{changed}");
            assert_eq!(changed.matches("idempotence").count(), 1, "{changed}");
            changed.parse::<toml::Table>().unwrap();
        }
    }

    #[test]
    fn a_click_leaves_the_past_of_each_lesson_as_it_was() {
        for lesson in lessons::ALL.iter().filter(|lesson| !lesson.name.starts_with('e')) {
            let run = |text: &str| {
                let scenario = Scenario::load(lesson.name, lesson.name, text, &[]);
                let plan = scenario.unwrap_or_else(|problems| panic!("{problems}")).plan;
                run_trial(&plan, None, plan.run.seed)
            };
            let before = run(lesson.text);
            let events = &before.history.events;
            assert!(before.unfired.is_empty(), "{}", lesson.name);
            let heal = TrialEvent::Phase { phase: Phase::Heal };
            let load = events.iter().take_while(|event| event.kind.trial() != Some(&heal)).count();
            let millis = events[load * 3 / 4].at / 1_000_000;
            let at = format!("{millis}ms");
            let edit = match before.plan.groups.keys().next().cloned() {
                Some(group) => Edit::AddMember { at, group },
                None => {
                    Edit::Step { at, action: "pause".into(), node: Some("b1".into()), link: None }
                }
            };
            let after = run(&edit.apply(lesson.text).unwrap());
            let past = events.partition_point(|event| event.at < millis * 1_000_000);
            assert!(events[..past] == after.history.events[..past], "{}", lesson.name);
            assert_ne!(before.digest(), after.digest(), "{}", lesson.name);
        }
    }
}
