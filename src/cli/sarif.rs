//! Writes the findings of a check as SARIF 2.1.0, which code scanning and editors show at their lines.
#![allow(clippy::disallowed_methods, reason = "the user's files, outside any trial")]

use std::path::Path;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use retrial_harness::report::{CheckReport, Code, Conclusion, Finding, Severity};
use serde_json::{Value, json};

/// The characters that are escaped in the path of a URI (RFC 3986).
const ESCAPED: &AsciiSet =
    &NON_ALPHANUMERIC.remove(b'/').remove(b'.').remove(b'-').remove(b'_').remove(b'~');

/// Returns the log of a report.
pub(super) fn sarif(report: &CheckReport) -> String {
    let run = json!({
        "tool": {"driver": {"name": "Retrial", "version": env!("CARGO_PKG_VERSION")}},
        "invocations": [{"executionSuccessful": report.result != Conclusion::Interrupted}],
        "results": Vec::from_iter(report.findings.iter().map(result)),
    });
    let schema = "https://json.schemastore.org/sarif-2.1.0.json";
    format!("{}\n", json!({"$schema": schema, "version": "2.1.0", "runs": [run]}))
}

fn result(finding: &Finding) -> Value {
    let code: Vec<_> = finding.location.iter().flat_map(|own| &own.code).map(location).collect();
    // GitHub rejects a result without a location.
    let scenario = finding.file.iter().map(|file| json!({"physicalLocation": physical(file)}));
    let mut result = json!({
        "ruleId": finding.cause.as_deref().unwrap_or("unknown"),
        "level": if finding.severity == Severity::Failure { "error" } else { "note" },
        "message": {"text": finding.to_string()},
        "locations": Vec::from_iter(code.iter().cloned().chain(scenario).take(1)),
    });
    if !code.is_empty() {
        let frames = Vec::from_iter(code.iter().map(|location| json!({"location": location})));
        result["stacks"] = json!([{"frames": frames}]);
    }
    if let Some(reason) = &finding.reason {
        result["suppressions"] = json!([{"kind": "external", "justification": reason}]);
    }
    result
}

fn location(Code { file, line, function, source }: &Code) -> Value {
    let mut physical = physical(file);
    physical["region"] = json!({"startLine": line, "snippet": {"text": source}});
    json!({"physicalLocation": physical, "logicalLocations": [{"name": function, "kind": "function"}]})
}

/// Names a file from the root of its repository, if it is in one.
fn physical(file: &str) -> Value {
    let real = Path::new(file).canonicalize().unwrap_or_default();
    let root = real.ancestors().find(|parent| parent.join(".git").exists());
    let path = root.and_then(|root| real.strip_prefix(root).ok()).unwrap_or(Path::new(file));
    let uri = utf8_percent_encode(&path.to_string_lossy(), ESCAPED).to_string();
    json!({"artifactLocation": {"uri": uri}})
}
