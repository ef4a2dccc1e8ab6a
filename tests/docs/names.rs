//! Checks what prose mentions and no session runs: paths, commands, flags, and the names of scenario files.

use std::{collections::BTreeSet, fs, path::Path};

use regex::Regex;

use crate::markdown::{Page, files, pages};
use crate::session::Session;

/// Hyphenated names that belong to other projects or to an example.
const FOREIGN: [&str; 9] = [
    "docker-compose",
    "kafka-acls",
    "kafka-configs",
    "kafka-console-consumer",
    "kafka-protocol",
    "leader-epoch-checkpoint",
    "no-switches",
    "redis-cli",
    "x-amz-content-sha256",
];

/// Fails with every inline code span for which `is_wrong` is true.
fn assert_no_span(problem: &str, is_wrong: impl Fn(&Page, &str) -> bool) {
    let mut wrong = Vec::new();
    // The changelog names what no longer exists.
    for page in pages().iter().filter(|page| !page.path.ends_with("CHANGELOG.md")) {
        let skipped = page.blocks().into_iter().filter(|block| block.directive("skip").is_some());
        let spans =
            page.spans().chain(skipped.flat_map(|block| block.body.lines()).map(Into::into));
        let spans = spans.filter(|span| is_wrong(page, span));
        wrong.extend(spans.map(|span| format!("{}: {span}", page.path.display())));
    }
    assert!(wrong.is_empty(), "{problem}:\n{}", wrong.join("\n"));
}

#[test]
fn paths_exist() {
    let path =
        r"^((src|sims|benches|tests|scenarios|examples|docs|\.ci)/[a-z0-9][\w./-]*|[\w/-]+\.rs)$";
    let path = Regex::new(path).unwrap();
    assert_no_span("no such file", |page, span| {
        let bases = ["", "src", "src/kafka", "src/testbed", "src/programs"].map(Path::new);
        let mut bases = bases.into_iter().chain(page.path.parent());
        let is_created = || page.blocks().iter().any(|block| block.directive("file") == Some(span));
        path.is_match(span)
            && !is_created()
            && !bases.any(|base| crate::root().join(base).join(span).exists())
    });
}

#[test]
fn commands_and_flags_exist() {
    let mut retrial = retrial_cli::command();
    retrial.build();
    let is_wrong = |span: &str| {
        let mut words = span.split_whitespace();
        let (Some("retrial"), Some(name)) = (words.next(), words.next()) else { return false };
        let command = retrial.get_subcommands().find(|command| command.get_name() == name);
        let Some(command) = command else { return name.starts_with(char::is_alphabetic) };
        // What follows `--` belongs to another program.
        let mut flags =
            words.take_while(|word| *word != "--").filter_map(|word| word.strip_prefix("--"));
        flags.any(|flag| command.get_arguments().all(|known| known.get_long() != Some(flag)))
    };
    assert!(is_wrong("retrial walk") && is_wrong("retrial run --sed 1"));
    assert_no_span("no such command or flag", |_, span| is_wrong(span));
}

#[test]
fn cargo_packages_and_targets_exist() {
    let mut manifests = files(Path::new(""));
    manifests.retain(|file| file.ends_with("Cargo.toml"));
    let read = |file| fs::read_to_string(crate::root().join(file)).unwrap();
    let manifests: String = manifests.iter().map(read).collect();
    let target = Regex::new(r" (?:-p|--test|--bench|--example) ([\w-]+)").unwrap();
    assert_no_span("no such package or target", |_, span| {
        let mut names = target.captures_iter(span).map(|found| format!("name = {:?}", &found[1]));
        span.contains("cargo ") && names.any(|name| !manifests.contains(&name))
    });
}

#[test]
fn hyphenated_names_are_current() {
    let mut known: BTreeSet<String> = FOREIGN.map(str::to_owned).into();
    for entry in retrial_scenario::explanations() {
        // The labels include the values of historical bugs.
        known.extend(entry.details.iter().map(|(label, _)| (*label).to_owned()));
        known.extend(entry.name.split('.').map(str::to_owned));
    }
    let campaigns = Session::new().run("retrial hunt --list", 0).unwrap();
    known.extend(campaigns.split_whitespace().map(str::to_owned));
    for file in files(Path::new("")) {
        known.extend(file.to_str().unwrap().split(['/', '.']).map(str::to_owned));
    }
    // A name that ends in a number is a partition.
    let hyphenated = Regex::new(r"^([a-z0-9]+-)+[a-z][a-z0-9]*$").unwrap();
    assert_no_span("not a name of `explain`, a campaign or a file", |_, span| {
        hyphenated.is_match(span) && !known.contains(span) && !span.starts_with("retrial-")
    });
}
