//! Writes the findings of a check as SARIF 2.1.0, which code scanning and editors show at their lines.
//!
//! The log has every property that GitHub's "SARIF support for code scanning" marks as required.
#![allow(clippy::disallowed_methods, reason = "the user's files, outside any trial")]

use std::collections::{BTreeMap, BTreeSet};
use std::path::{self, Path, PathBuf};
use std::{fs, process::Command};

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use retrial_harness::report::{CheckReport, Code, Conclusion, Finding, Severity};
use retrial_scenario::explanations;
use serde_json::{Value, json};
use xxhash_rust::xxh3::xxh3_64;

use super::args::Check;

/// The characters that are escaped in the path of a URI (RFC 3986).
const ESCAPED: &AsciiSet =
    &NON_ALPHANUMERIC.remove(b'/').remove(b'.').remove(b'-').remove(b'_').remove(b'~');

/// The rule of the findings that have no cause.
const UNKNOWN: &str = "unknown";

/// The size limit of a file in which a line is looked up.
const MAX_SOURCE_BYTES: u64 = 16 << 20;

/// The files that stand for a program whose command line names none of its sources, the best first.
const PROJECT_FILES: &str = "pom.xml build.gradle.kts build.gradle build.sbt go.mod Cargo.toml package.json pyproject.toml \
                             requirements.txt CMakeLists.txt Makefile Dockerfile README.md";

/// Returns the file for the findings that have no line of code. GitHub shows a result only in a file of the repository.
pub(super) fn source(args: &Check) -> Option<String> {
    let named = args.scenario().into_iter().chain(&args.compose).cloned();
    let arguments = args.program.iter().map(PathBuf::from);
    let projects = PROJECT_FILES.split(' ').map(PathBuf::from);
    let others = fs::read_dir(".").into_iter().flatten().flatten();
    let others = BTreeSet::from_iter(others.map(|it| PathBuf::from(it.file_name())));
    let others = others.into_iter().filter(|it| !it.to_string_lossy().starts_with('.'));
    let mut all = arguments.chain(named).chain(projects).chain(others);
    let found =
        all.find(|it| in_repository(it).is_some() && text_of(it).is_some() && !is_ignored(it));
    found.map(|it| it.display().to_string())
}

/// True if Git leaves a file out of the repository, as it does the results of a build.
fn is_ignored(file: &Path) -> bool {
    let git = Command::new("git").args(["check-ignore", "--quiet", "--"]).arg(file).output();
    git.is_ok_and(|it| it.status.success())
}

fn text_of(file: &Path) -> Option<String> {
    let bytes = file.is_file().then(|| retrial_scenario::read_head(file, MAX_SOURCE_BYTES))?;
    String::from_utf8(bytes.ok()?).ok()
}

/// Returns the log of a report.
pub(super) fn sarif(report: &CheckReport) -> String {
    let rules = BTreeSet::from_iter(report.findings.iter().map(rule_id));
    let mut occurrences = BTreeMap::new();
    let results = report.findings.iter().map(|it| result(report, it, &mut occurrences));
    let driver = json!({
        "name": "Retrial", "version": env!("CARGO_PKG_VERSION"), "rules": Vec::from_iter(rules.into_iter().map(rule)),
    });
    let run = json!({
        "tool": {"driver": driver},
        "invocations": [{"executionSuccessful": report.result != Conclusion::Interrupted}],
        "columnKind": "unicodeCodePoints",
        "results": Vec::from_iter(results),
    });
    let schema = "https://json.schemastore.org/sarif-2.1.0.json";
    format!("{}\n", json!({"$schema": schema, "version": "2.1.0", "runs": [run]}))
}

fn rule_id(finding: &Finding) -> &str {
    finding.cause.as_deref().unwrap_or(UNKNOWN)
}

fn rule(id: &str) -> Value {
    // Only the explanation of a cause has a remedy.
    let cause = explanations().iter().filter(|it| it.name == id).find_map(|it| {
        let (_, remedy) = it.details.iter().find(|(label, _)| *label == "remedy")?;
        Some((&*it.meaning, &**remedy))
    });
    let (meaning, help) = cause.unwrap_or((
        "Retrial could not judge a claim, or name the cause of its violation.",
        "The message of the result says why.",
    ));
    let first_sentence = meaning.split_inclusive(". ").next().unwrap_or(meaning).trim_end();
    json!({"id": id, "shortDescription": {"text": first_sentence}, "fullDescription": {"text": meaning}, "help": {"text": help}})
}

/// `occurrences` counts the results with each fingerprint, because GitHub would merge equal ones.
fn result(
    report: &CheckReport,
    finding: &Finding,
    occurrences: &mut BTreeMap<u64, usize>,
) -> Value {
    let claim = finding.claim.and_then(|it| report.claims.get(it));
    let code = finding.location.as_ref().map_or(&[][..], |it| &it.code);
    let own = code.iter().find(|it| in_repository(it.file.as_ref()).is_some());
    let file = report.source.as_ref().or(finding.file.as_ref());
    let primary = own.map(location).or_else(|| {
        let (file, subject) = (file?, claim.map_or("", |it| &it.of));
        let line = text_of(file.as_ref()).and_then(|it| declaration(&it, subject));
        Some(json!({"physicalLocation": physical(file, line.unwrap_or(1), "")}))
    });
    // An alert has to outlive edits elsewhere in its file, so no line number is part of this.
    let identity =
        json!([claim.map(|it| &it.name), finding.cause, finding.symptom, own.map(|it| &it.source)]);
    let hash = xxh3_64(identity.to_string().as_bytes());
    let occurrence = *occurrences.entry(hash).and_modify(|it| *it += 1).or_insert(1);
    let mut result = json!({
        "ruleId": rule_id(finding),
        "level": if finding.severity == Severity::Failure { "error" } else { "note" },
        // A single brace would begin a placeholder (SARIF 3.11.5).
        "message": {"text": finding.to_string().replace('{', "{{").replace('}', "}}")},
        "locations": Vec::from_iter(primary),
        "partialFingerprints": {"primaryLocationLineHash": format!("{hash:016x}:{occurrence}")},
    });
    if !code.is_empty() {
        let frames = Vec::from_iter(code.iter().map(|it| json!({"location": location(it)})));
        result["stacks"] = json!([{"frames": frames}]);
    }
    if let Some(reason) = &finding.reason {
        result["suppressions"] = json!([{"kind": "external", "justification": reason}]);
    }
    result
}

/// Returns the line of a scenario that declares the subject of a claim; `None` for any other file.
fn declaration(text: &str, subject: &str) -> Option<u32> {
    let scenario = toml_edit::Document::parse(text).ok()?;
    // A topic may have the name of its group.
    let tables = scenario.iter().filter(|(name, _)| *name != "topics");
    let span = tables.filter_map(|(_, it)| it.as_table_like()?.key(subject)?.span()).next()?;
    u32::try_from(text[..span.start].matches('\n').count() + 1).ok()
}

fn location(Code { file, line, function, source }: &Code) -> Value {
    let mut physical = physical(file, *line, source);
    physical["region"]["snippet"] = json!({"text": source});
    json!({"physicalLocation": physical, "logicalLocations": [{"name": function, "kind": "function"}]})
}

/// Describes a line without its indentation. `known` stands for its text where the file is missing, as in a job that only merges.
fn physical(file: &str, line: u32, known: &str) -> Value {
    let text = text_of(file.as_ref());
    let text = text.as_ref().and_then(|it| it.lines().nth(line.checked_sub(1)? as usize));
    let text = text.unwrap_or(known).trim_end();
    let end = text.chars().count() + 1;
    let start = end - text.trim_start().chars().count();
    let encoded = |path: &Path| utf8_percent_encode(&path.to_string_lossy(), ESCAPED).to_string();
    let uri = match in_repository(file.as_ref()) {
        Some(path) => encoded(&path),
        None => format!("file://{}", encoded(&resolved(file.as_ref()))),
    };
    let region =
        json!({"startLine": line, "startColumn": start, "endLine": line, "endColumn": end});
    json!({"artifactLocation": {"uri": uri}, "region": region})
}

/// Returns an absolute path without symbolic links, which GitHub does not follow.
fn resolved(file: &Path) -> PathBuf {
    file.canonicalize().or_else(|_| path::absolute(file)).unwrap_or_else(|_| file.into())
}

/// Returns the path of a file from the root of the repository: that of the current directory, or else the file's own. Without either,
/// the current directory is the root.
fn in_repository(file: &Path) -> Option<PathBuf> {
    let (here, file) = (resolved(".".as_ref()), resolved(file));
    let root = here.ancestors().chain(file.ancestors()).find(|it| it.join(".git").exists());
    file.strip_prefix(root.unwrap_or(&here)).ok().map(Path::to_owned)
}

#[cfg(test)]
mod tests {
    use retrial_plan::Cause;

    use super::*;

    #[test]
    fn each_cause_is_a_rule_within_the_limits_of_github() {
        for cause in Cause::ALL {
            let rule = rule(&cause.to_string());
            assert_eq!(rule["help"]["text"], cause.remedy());
            for description in ["shortDescription", "fullDescription"] {
                assert!(
                    (1..=1024).contains(&rule[description]["text"].as_str().unwrap().len()),
                    "{rule}"
                );
            }
        }
    }
}
