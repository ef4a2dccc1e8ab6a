//! After any clicks and edits, the page agrees with its file and with `retrial run`.

use proptest::prelude::*;
use proptest::sample::{Index, select};
use retrial_history::EventKind;
use retrial_model::Model;
use retrial_trial::run_trial;
use serde_json::Value;

use super::{Edit, Page, joined, list, number, result, single_faults, text, time_of};
use crate::{scenarios, tests::commands::retrial};

/// With a fixed end and without, and with random faults.
const FILES: [&str; 5] = ["00", "12", "20", "e02", "../../examples/replicated.scenario.toml"];

#[derive(Clone, Debug)]
enum Act {
    /// One of the faults, at one of the milliseconds before the repair. With `None`, at the last of them.
    Click(Index, Option<Index>),
    AddMember(Index),
    Set(Index, Index),
    RemoveSteps,
    Retitle,
}

fn acts() -> impl Strategy<Value = Vec<Act>> {
    let act = prop_oneof![
        6 => (any::<Index>(), prop::option::weighted(0.8, any::<Index>())).prop_map(|(it, at)| Act::Click(it, at)),
        1 => any::<Index>().prop_map(Act::AddMember),
        2 => any::<(Index, Index)>().prop_map(|(control, choice)| Act::Set(control, choice)),
        1 => Just(Act::RemoveSteps),
        1 => Just(Act::Retitle),
    ];
    prop::collection::vec(act, 1..5)
}

/// Returns the events of the machines before this time.
fn past(page: &Page, millis: u64) -> Vec<(u64, String, EventKind)> {
    let plan = page.file.load(&page.text).unwrap().plan;
    let events = run_trial(&plan, None, plan.run.seed).history.events.into_iter();
    let events =
        events.filter(|event| event.at < millis * 1_000_000 && event.kind.trial().is_none());
    // A fault of all the links of a broker includes those to a member that has not started yet.
    let is_absent = |name: &str| plan.is_spare(name);
    let events = events
        .filter(|it| !is_absent(&it.node) && !Model::peer_in_fault(it).is_some_and(is_absent));
    events.map(|event| (event.at, event.node.to_string(), event.kind)).collect()
}

/// Returns the file without this top-level key.
fn besides(page: &Page, key: &str) -> toml::Table {
    let mut table: toml::Table = page.text.parse().unwrap();
    table.remove(key);
    table
}

/// Returns the state of a machine, or whether a link is cut, at the end of this millisecond.
fn state_of(run: &Value, target: &str, millis: u64) -> String {
    let has_passed = |event: &Value| {
        list(&run["events"])
            .get(number(event) as usize)
            .is_some_and(|it| number(&it[0]) < millis * 1_000_000 + 100_000)
    };
    if let Some((one, other)) = target.split_once(" <-> ") {
        let mut faults = list(&run["cluster"]["faults"]).iter();
        let is_cut = faults.any(|it| {
            it["from"] == one
                && it["to"] == other
                && has_passed(&it["since"])
                && !has_passed(&it["until"])
        });
        return if is_cut { "cut" } else { "up" }.into();
    }
    let machine = list(&run["cluster"]["machines"]).iter().find(|it| it["name"] == target);
    let state =
        machine.and_then(|it| list(&it["states"]).iter().rfind(|change| has_passed(&change[0])));
    state.map_or("waiting", |change| text(&change[1])).into()
}

fn click(page: &mut Page, run: &Value, fault: Index, millis: u64) {
    let (action, target) = fault.get(&single_faults(run)).clone();
    let (action, expected) = match (&*state_of(run, &target, millis), action) {
        ("waiting", _) => return,
        ("stopped", _) if target == "shop" => return,
        ("cut", _) => ("heal", "up"),
        ("paused", _) => ("resume", "up"),
        ("down" | "stopped", _) => ("restart", "up"),
        (_, "network-partition") => (action, "cut"),
        (_, "pause") => (action, "paused"),
        _ => (action, "down"),
    };
    let before = (past(page, millis), besides(page, "step"));
    page.click(millis, action, &target);
    assert!(before == (past(page, millis), besides(page, "step")), "{}", page.text);
    assert_eq!(state_of(&page.run(), &target, millis), expected, "{}", page.text);
}

fn apply(page: &mut Page, act: &Act) {
    let (view, run) = (page.inspect(None, &[])["view"].take(), page.run());
    let last = (time_of(&run, &run["cluster"]["heal"]).div_ceil(1_000_000) - 2) as usize;
    match act {
        Act::Click(fault, at) => {
            click(page, &run, *fault, at.map_or(last, |at| 1 + at.index(last)) as u64)
        }
        Act::AddMember(at) if view["exercise"].is_null() => {
            let (millis, group) =
                (1 + at.index(last) as u64, text(&run["cluster"]["groups"][0]).into());
            let before = past(page, millis);
            page.inspect(Some(Edit::AddMember { at: format!("{millis}ms"), group }), &[]);
            assert!(before == past(page, millis), "{}", page.text);
        }
        Act::Set(control, choice) if !list(&view["controls"]).is_empty() => {
            let (valid, control) = (page.text.clone(), control.get(list(&view["controls"])));
            let value = choice.get(list(&control["choices"]));
            let response = page.set(text(&control["key"]), text(value));
            if let Some(controls) = response["view"]["controls"].as_array() {
                assert_eq!(
                    controls.iter().find(|it| it["key"] == control["key"]).unwrap()["value"],
                    *value
                );
            } else {
                assert_eq!(response["values"][0], *value);
                page.text = valid;
            }
        }
        Act::RemoveSteps if view["mayRemoveSteps"] == true => {
            let rest = besides(page, "step");
            page.inspect(Some(Edit::RemoveSteps), &[]);
            assert_eq!(page.text.parse::<toml::Table>().unwrap(), rest);
        }
        Act::Retitle => assert_eq!(page.set("title", "My own")["view"]["title"], "My own"),
        _ => {}
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]

    #[test]
    fn a_click_does_what_it_says_and_the_saved_file_repeats_the_run(file in select(&FILES[..]), acts in acts()) {
        let mut page = Page::open(file);
        acts.iter().for_each(|act| apply(&mut page, act));
        let (dir, run) = (tempfile::tempdir().unwrap(), page.run());
        let saved = dir.path().join(page.file.saved.file_name().unwrap());
        scenarios::write(&saved, &page.text).unwrap();
        let (_, terminal, _) = retrial(&["run", saved.to_str().unwrap(), "--variant=base"]);
        let terminal = Vec::from_iter(terminal.split_whitespace()).join(" ");
        prop_assert!(terminal.contains(text(&result(&run)["digest"])), "{terminal}");
        prop_assert!(terminal.contains(&joined(&run["finding"])), "{terminal}");
    }
}
