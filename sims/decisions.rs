//! Together, the long campaigns hit every coverage point (`reached!`) of the brokers and clients, and every served API.

use std::{collections::BTreeSet, fs, path::Path};

use retrial::kafka::broker::SERVED;

use crate::campaigns::SWEEPS;

/// Collects the name of each `reached!` call below a directory.
fn named_in(folder: &Path, names: &mut Vec<String>) {
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            named_in(&path, names);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            let text = fs::read_to_string(&path).unwrap();
            for call in text.split("reached!(").skip(1) {
                let arguments = call.split_once(");").unwrap().0;
                names.extend(arguments.rsplit('"').nth(1).map(str::to_owned));
            }
        }
    }
}

fn named() -> Vec<String> {
    let mut names = Vec::new();
    for entry in fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("src/kafka")).unwrap() {
        let folder = entry.unwrap().path();
        // This crate only defines the macro.
        if !folder.ends_with("types") {
            named_in(&folder, &mut names);
        }
    }
    names
}

#[test]
fn each_decision_has_a_name_of_its_own() {
    let mut names = named();
    names.sort();
    assert!(names.len() > 50 && names.iter().all(|name| name.contains(": ")), "{names:#?}");
    let twice: Vec<_> = names.windows(2).filter(|pair| pair[0] == pair[1]).collect();
    assert!(twice.is_empty(), "{twice:?}");
}

#[test]
#[ignore = "long campaign"]
fn every_named_decision_and_every_api_is_reached() {
    let reached: BTreeSet<&String> =
        SWEEPS.iter().flat_map(|(_, summary)| summary.reached.keys()).collect();
    let mut missed = named();
    missed.extend(SERVED.iter().filter_map(|api| api.expected_decision()).map(str::to_owned));
    missed.retain(|name| !reached.contains(name));
    assert!(
        missed.is_empty(),
        "no campaign hits {missed:#?}\n`retrial hunt --coverage --for 10m` shows which campaigns come close"
    );
}
