//! Tests that a written plan reads back as the same plan.

use super::{GOOD, keys::scenarios, load};
use crate::{Scenario, to_toml};

#[test]
fn every_scenario_round_trips() {
    for (name, text) in scenarios() {
        let scenario = Scenario::load("x", &name, &text, &[]);
        let scenario = scenario.unwrap_or_else(|problems| panic!("{problems}"));
        if name.contains("lessons") {
            assert!(*scenario.seeds.end() >= 50, "{name}");
            assert!(!scenario.plan.expectations.is_empty(), "{name}");
        }
        let variants = scenario.variants.iter().map(|variant| &variant.plan);
        for plan in variants.chain([&scenario.plan]) {
            let text = to_toml(plan);
            let again = Scenario::load("x", &name, &text, &[]);
            let again = again.unwrap_or_else(|problems| panic!("{problems}\n{text}"));
            assert_eq!(again.plan, *plan, "{name}\n{text}");
        }
    }
}

#[test]
fn arbitrary_strings_round_trip() {
    let mut plan = (*load(GOOD).unwrap().plan).clone();
    for text in ["", "\"'''\"\"\"\r\n\t\\", "{\"id\": {i}}", "名前 ✓"] {
        plan.title = text.to_owned();
        plan.steps[0].say = Some(text.to_owned());
        plan.producers[0].value.0 = text.to_owned();
        let written = to_toml(&plan);
        let again = load(&written).unwrap_or_else(|problems| panic!("{problems}\n{written}"));
        assert_eq!(*again.plan, plan, "{written}");
    }
}

#[test]
fn a_printed_plan_looks_hand_written() {
    insta::assert_snapshot!(to_toml(&load(GOOD).unwrap().plan));
}
