//! Tests the parts of the benchmark, and that each mutant still applies to the code.

use std::path::Path;

use crate::copy::changed_files;
use crate::mutant::{Mutant, load_mutants, mutate};
use crate::program::{self, Find, Run, Seed};
use crate::search::{Hit, Search};
use crate::table::{HEAD, Row};

fn mutant(table: &str) -> Mutant {
    let mutant = toml::from_str(&format!("description = \"\"\nfile = \"f.rs\"\n{table}")).unwrap();
    Mutant { name: "it".into(), ..mutant }
}

/// When this fails after a change to the code, update the mutant's `right`.
#[test]
fn every_mutant_applies_to_the_code() {
    let here = Path::new(env!("CARGO_MANIFEST_DIR"));
    let mutants = load_mutants(&here.join("bugs")).unwrap_or_else(|problem| panic!("{problem}"));
    assert!(mutants.len() >= 80);
    changed_files(&here.join("../.."), &mutants).unwrap_or_else(|problems| panic!("{problems}"));
}

#[test]
fn a_mutant_replaces_its_code_regardless_of_line_breaks() {
    let text = "fn a() { x.min(y) }\nfn b() { x\n    .min(y); }";
    let value = mutant("after = 'fn a('\nright = 'x.min(y)'\nwrong = 'y'");
    let effect = mutant("right = 'x.min(y);'\nwrong = ''\nwhen = 'x > y'");
    assert_eq!(
        mutate(text, &[&effect, &value]).unwrap().replace("::retrial_types::mutants::", ""),
        "fn a() { choose(\"it\", x.min(y), y) }\n\
         fn b() { if (x > y) && is_enabled(\"it\") {  } else { x\n    .min(y); } }"
    );
    let twice = mutant("right = 'x.min(y)'\nwrong = 'y'");
    assert_eq!(mutate(text, &[&twice]).unwrap_err(), "it: f.rs has `x.min(y)` 2 times, not once");
    assert!(mutate(text, &[&value, &value]).unwrap_err().contains("overlaps"));
}

#[test]
fn a_run_is_read_from_what_the_hunt_and_its_shell_print() {
    let out = r#"{"summary":{"trials":2,"found":[{"find":{"anomaly":{"violated":["no-skip","resent"]},"what":"gone"}}]}}
{"steps":3}
0m0.00s 0m0.00s
1m1.50s 0m0.25s"#;
    let run = program::read(out, "reached the mutant it\n");
    let find =
        Find { checker: "no-skip".into(), cause: Some("resent".into()), what: "gone".into() };
    let places = ["it".to_owned()].into();
    assert_eq!(run, Run { trials: 2, seconds: 61.75, places, find: Some(find), steps: Some(3) });
    assert_eq!(program::read("0m30s 0m0s", "Killed").find.unwrap().checker, "no-end");
}

#[test]
fn a_bug_that_takes_several_times_the_trials_fails() {
    let find =
        Find { checker: "no-skip".into(), cause: Some("resent".into()), what: String::new() };
    let seed = Seed { target: "delivery".into(), number: 0 };
    let row = |trials, hits| {
        let hit = Hit { seed: seed.clone(), find: find.clone(), trials, seconds: 1.0 };
        let search = Search { trials, seconds: 1.0, hits: vec![hit; hits] };
        Row { name: "it".into(), search, causes: Some(Vec::new()), ..Row::default() }
    };
    let kept = format!("{HEAD}\n{}\n", row(300, 3));
    assert_eq!(row(1_500, 3).has_become_harder(&kept), None);
    assert!(row(1_600, 3).has_become_harder(&kept).is_some());
    assert!(row(2_000, 0).has_become_harder(&kept).is_some());
    assert_eq!(row(2_000, 0).has_become_harder(&row(2_000, 0).to_string()), None);
    assert!(row(300, 3).has_become_harder("").unwrap().contains("no saved result"));
    let right = Row { causes: Some(vec!["resent".into()]), ..row(300, 3) };
    assert!(row(300, 3).has_become_harder(&right.to_string()).unwrap().contains("wrong cause"));
}
