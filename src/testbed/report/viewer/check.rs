//! The page of `retrial check`: its report, and an excerpt of the trial of each finding.

use crate::{Origin, Report};
use retrial_harness::report::CheckReport;
use retrial_history::Message;
use serde_json::{Map, Value, json};

use super::page::{D3, MODULES, document, escaped};
use super::run::{self, PageRun};

const CHECK_MODULES: [(&str, &str); 6] = [
    ("report", include_str!("page/check/report.mjs")),
    ("diagram", include_str!("page/check/diagram.mjs")),
    ("matrix", include_str!("page/check/matrix.mjs")),
    ("overview", include_str!("page/check/overview.mjs")),
    ("finding", include_str!("page/check/finding.mjs")),
    ("app", include_str!("page/check/app.mjs")),
];

/// An excerpt has this many of each: events, messages, lines of the timeline and lines of the log.
const MAX_ITEMS: usize = 1_500;
/// The size limit of one text.
const MAX_TEXT_BYTES: usize = 4_096;
/// The size limit of all excerpts together, so that the page can be attached to a ticket.
const MAX_RUNS_BYTES: usize = 8 << 20;

/// Returns the page of a check as an HTML file.
///
/// `runs` has the trials of the first findings in order, with their messages. A finding that has none, or whose trial would
/// make the page too large, is shown with the evidence from the report.
pub fn check_page(report: &CheckReport, runs: &[(Report, Vec<Message>)]) -> String {
    let runs = runs.iter().zip(&report.findings).map(|((report, messages), finding)| {
        let shown = PageRun { report, origin: &Origin::default(), about: None, messages };
        excerpt(run::data(&shown, None), finding.violation.as_deref())
    });
    let runs = within(MAX_RUNS_BYTES, runs);
    let mut shown = json!(report);
    // A JavaScript number has only 53 bits.
    shown["seed"] = report.seed.to_string().into();
    shorten(&mut shown);
    let data = format!("{{\"report\":{shown},\"runs\":[{}]}}", runs.join(","));
    let title = format!("{}: {}", report.result, report.headline);
    // CI servers such as Jenkins serve reports with scripts disabled.
    let outputs = report.outputs.iter().map(|it| format!("{}: {}", it.name, it.verdict));
    let claims = report.claims.iter().map(|it| format!("{} ({})", it.observed, it.extent));
    let lines: Vec<_> =
        outputs.chain(claims).chain(report.questions.iter().map(ToString::to_string)).collect();
    let plain = escaped(&format!("{title}\n\n{}", lines.join("\n")));
    let top = format!("<noscript><pre>{plain}</pre></noscript>\n");
    let style = include_str!("page/check/style.css");
    document("en", &title, &top, &data, D3, style, &[&MODULES[..], &CHECK_MODULES].concat())
}

/// Serialises the runs, with `null` for each that does not fit into what is left of `bytes`.
fn within(mut bytes: usize, runs: impl Iterator<Item = Value>) -> Vec<String> {
    let texts = runs.map(|run| {
        let text = run.to_string();
        // The page escapes each `<` with six bytes.
        bytes = bytes.checked_sub(text.len() + 5 * text.matches('<').count())?;
        Some(text)
    });
    texts.map(|text| text.unwrap_or_else(|| "null".to_owned())).collect()
}

/// Reduces the data of a run to the surroundings of one violation, whose evidence becomes its scenes. If it has no evidence, as
/// with a wrong final state, the scenes are the faults, and the run opens at its end.
fn excerpt(mut run: Value, violation: Option<&str>) -> Value {
    let Some(end) = list(&run["events"]).len().checked_sub(1) else { return Value::Null };
    let lines = run["lines"].take();
    let mut violations = list(&lines).iter().flat_map(|line| list(&line["violations"]));
    let own = violations.find(|it| it["what"].as_str() == violation);
    let evidence = own.map_or(&[][..], |it| list(&it["why"]));
    let mut scenes: Vec<_> = evidence.iter().map(|it| json!([it["event"], it["says"]])).collect();
    if evidence.is_empty() {
        let steps = list(&lines).iter().filter(|it| it["type"] == "step-fired");
        scenes.extend(steps.map(|it| json!([it["event"], it["action"]])));
        scenes.push(json!([end, "the trial ends"]));
    }
    // The testbed's own events, such as reading the logs back, come long after the damage.
    let opens = evidence.iter().rposition(|it| it["node"] != "trial").unwrap_or(scenes.len() - 1);
    let focus = number(&scenes[opens][0]);
    run["scenes"] = scenes.into();
    run["opens"] = opens.into();
    run["hasEvidence"] = (!evidence.is_empty()).into();
    // The report has the verdicts. Those of the trial are about its own expectation, and know nothing of what the check allows.
    let is_frame = |line: &&Value| line["type"] == "run-started" || line["type"] == "run-finished";
    run["lines"] = list(&lines).iter().filter(is_frame).cloned().collect();
    run["lines"][1]["finding"] = Value::Null;
    run["finding"] = Value::Null;

    let events = run["events"].take();
    run["totals"] = json!({ "events": end + 1, "printed": list(&run["printed"]).len() });
    let time = number(&events[focus][0]);
    for (key, field, now) in [("printed", 0, focus), ("timeline", 0, focus), ("messages", 2, time)]
    {
        let all = list(&run[key]);
        let place = all.iter().filter(|it| number(&it[field]) < now).count();
        run[key] = all[around(place, all.len())].into();
    }
    let named = ["scenes", "printed", "timeline"].into_iter().flat_map(|key| list(&run[key]));
    let kept = named.map(|it| number(&it[0])).chain(around(focus, end + 1));
    run["events"] =
        kept.map(|it| (it.to_string(), events[it].clone())).collect::<Map<_, _>>().into();
    shorten(&mut run);
    run
}

/// Returns at most [`MAX_ITEMS`] indexes of a list, most of them before `place`, where the cause is.
fn around(place: usize, length: usize) -> std::ops::Range<usize> {
    let end = (place + MAX_ITEMS / 4).max(MAX_ITEMS).min(length);
    end.saturating_sub(MAX_ITEMS)..end
}

fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

fn number(value: &Value) -> usize {
    value.as_u64().and_then(|it| it.try_into().ok()).unwrap_or_default()
}

fn shorten(value: &mut Value) {
    match value {
        Value::Array(all) => all.iter_mut().for_each(shorten),
        Value::Object(all) => all.values_mut().for_each(shorten),
        Value::String(text) if text.len() > MAX_TEXT_BYTES => {
            let kept = text.char_indices().take_while(|(at, _)| *at < MAX_TEXT_BYTES);
            *text = kept.map(|(_, it)| it).chain(['…']).collect();
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A run in which each of 20,000 events prints a line.
    fn noisy() -> Value {
        let why = |event, node| json!({ "event": event, "node": node, "says": "é".repeat(9_000) });
        json!({
            "events": (0..20_000).map(|at| json!([at, 0, "prints"])).collect::<Value>(),
            "printed": (0..20_000).map(|event| json!([event, "line"])).collect::<Value>(),
            "lines": [
                { "type": "run-started" },
                { "type": "step-fired", "event": 5, "action": "kill" },
                { "violations": [
                    { "what": "twice", "why": [why(3, "app")] },
                    { "what": "lost", "why": [why(7, "app"), why(9_000, "app"), why(19_990, "trial")] },
                ] },
                { "type": "run-finished" },
            ],
        })
    }

    #[test]
    fn a_long_trial_keeps_its_evidence_and_the_log_around_the_violation() {
        let run = excerpt(noisy(), Some("lost"));
        assert_eq!(run["scenes"][number(&run["opens"])][0], 9_000);
        assert_eq!(run["events"]["7"][0], 7);
        assert!(list(&run["printed"]).contains(&json!([9_001, "line"])));
        assert_eq!(run["totals"]["printed"], 20_000);
        assert!(run.to_string().len() < 80_000);
    }

    #[test]
    fn the_evidence_of_another_violation_is_not_shown() {
        let run = excerpt(noisy(), Some("stalled"));
        assert_eq!(run["scenes"], json!([[5, "kill"], [19_999, "the trial ends"]]));
    }

    #[test]
    fn a_run_that_does_not_fit_leaves_its_room_to_the_next() {
        let runs = [json!(1234), json!("<"), json!(5678), json!(901)];
        assert_eq!(within(10, runs.into_iter()), ["1234", "null", "5678", "null"]);
    }
}
