//! The terminal report of a sweep: a line for each variant, then a summary that repeats the failed ones.

use std::time::Duration;

use retrial_verdicts::Problem;

use super::layout::{Tone, wrap};
use super::reasons::{SeedGroup, Severity};
use super::{Layout, Origin, Tally, text};

const NO_EXPECTATIONS: &str = "it has no [[expect]], so it would pass whatever happened";
const ADD_EXPECTATION: &str = "→ Add one for each guarantee that must hold, with `guarantee`, `of` and `verdict = \"holds\"`.";

/// Returns `PASS [ 200/200   0.4s] 12-commit-before-processing  commit-after`, and below it the guarantees that
/// were violated or unknown on any seed.
pub fn sweep_line(tally: &Tally, layout: &Layout) -> String {
    let word = match tally.passed() {
        true => Tone::Good.paint("PASS"),
        false => Tone::Bad.paint("FAIL"),
    };
    let passed = format!("{}/{}", tally.runs - tally.failed, tally.runs);
    let seconds = tally.wall.as_secs_f64();
    let mut out = format!("        {word} [{passed:>9} {seconds:>6.1}s] {}\n", title(tally));
    for (rate, _, enough) in tally.rates() {
        let symbol = if enough { Tone::Good.paint("✓") } else { Tone::Bad.paint("✗") };
        point(&symbol, &rate, layout, &mut out);
    }
    notices(tally, layout, &mut out);
    let mut findings = tally.verdicts();
    findings.retain(|(severity, _)| *severity != Severity::Holds);
    if tally.expects_nothing() {
        let result = if findings.is_empty() { "No guarantee was violated or unknown." } else { "" };
        point(" ", &format!("The scenario has no expectations. {result}"), layout, &mut out);
    }
    // The expectations alone decide whether a seed passes.
    let symbol =
        if tally.expects_nothing() { Tone::Bad.paint("✗") } else { Tone::Warning.paint("!") };
    list(&findings, &symbol, layout, &mut out);
    layout.finish(out)
}

/// Lists the delivery guarantees and the expected guarantees that held, each with its seeds and what was checked.
pub fn sweep_holds(tally: &Tally, layout: &Layout) -> String {
    let mut findings = tally.verdicts();
    findings.retain(|(severity, _)| *severity == Severity::Holds);
    let mut out = String::new();
    list(&findings, "", layout, &mut out);
    layout.finish(out)
}

/// Says which of the situations in which clients go wrong the faults have reached, and which never.
pub fn sweep_coverage(tally: &Tally, layout: &Layout) -> String {
    let mut out = String::new();
    for line in tally.coverage().iter().filter(|_| tally.is_sweep_of_faults()) {
        point(" ", line, layout, &mut out);
    }
    layout.finish(out)
}

fn notices(tally: &Tally, layout: &Layout, out: &mut String) {
    for sentence in tally.notices.sentences() {
        point(&Tone::Warning.paint("!"), &sentence, layout, out);
    }
}

/// Writes a wrapped list item, with a symbol before its first line.
fn point(symbol: &str, text: &str, layout: &Layout, out: &mut String) {
    for (index, line) in wrap(text, layout.width.saturating_sub(15)).iter().enumerate() {
        let symbol = if index == 0 { symbol } else { " " };
        out.push_str(&format!("             {symbol} {line}\n"));
    }
}

/// Writes reasons, each with all its seeds and the result of the first one. `bad` is the symbol for a failure.
fn list(reasons: &[(Severity, &SeedGroup)], bad: &str, layout: &Layout, out: &mut String) {
    for (index, (severity, seen)) in reasons.iter().enumerate() {
        let symbol = match severity {
            Severity::Holds => Tone::Good.paint("✓"),
            Severity::Unknown => Tone::Warning.paint("?"),
            _ => bad.to_owned(),
        };
        point(&symbol, &format!("{}: {}", seen.reason, seen.list()), layout, out);
        let first =
            (!seen.first.is_empty()).then(|| format!("seed {}: {}", seen.seed(), seen.first));
        let is_new = reasons[..index].iter().all(|(_, earlier)| earlier.advice != seen.advice);
        let advice = seen.advice.as_ref().filter(|_| is_new).map(|advice| format!("→ {advice}"));
        let hits = (*severity == Severity::Holds).then(|| seen.hits());
        for text in hits.into_iter().chain(first).chain(advice) {
            for line in wrap(&text, layout.width.saturating_sub(19)) {
                out.push_str(&format!("{:19}{line}\n", ""));
            }
        }
    }
}

/// Returns the summary line, followed by each failure and the command that reproduces it.
pub fn sweep_summary<'a>(
    tallies: impl Iterator<Item = (&'a Tally, &'a Origin)> + Clone,
    wall: Duration,
    layout: &Layout,
) -> String {
    let runs: usize = tallies.clone().map(|(tally, _)| tally.runs).sum();
    let passed = tallies.clone().filter(|(tally, _)| tally.passed()).count();
    let failed = tallies.clone().count() - passed;
    let unknown = match tallies.clone().map(|(tally, _)| tally.unknown).sum() {
        0 => String::new(),
        count => format!("; {}", text::count(count, "unknown verdict")),
    };
    let speed = runs as f64 / wall.as_secs_f64().max(0.001);
    let mut out = format!(
        "     Summary {} in {:.1}s ({speed:.0}/s): {passed} passed, {failed} failed{unknown}\n",
        text::count(runs, "trial"),
        wall.as_secs_f64(),
    );
    for (tally, origin) in tallies.filter(|(tally, _)| !tally.passed()) {
        failed_tally(tally, origin, layout, &mut out);
    }
    layout.finish(out)
}

/// Returns the most severe reason why a tally failed, on one line; empty if it passed.
pub fn failure_message(tally: &Tally) -> String {
    let reasons = tally.reasons();
    let reason = reasons.first().map(|(_, seen)| format!("{}: {}", seen.reason, seen.list()));
    let differs =
        tally.difference.as_ref().map(|it| format!("not deterministic: seed {}", it.seed));
    let problem = tally.problems().into_iter().next().map(|problem| problem.what);
    let empty = tally.lacks_expectations().then(|| NO_EXPECTATIONS.to_owned());
    reason.or(differs).or(problem).or(empty).unwrap_or_default()
}

/// Returns the part of [`sweep_summary`] about one failed tally: its reasons, and the commands that reproduce them.
pub fn failure_details(tally: &Tally, origin: &Origin, look: &Layout) -> String {
    let mut out = String::new();
    failed_tally(tally, origin, look, &mut out);
    look.finish(out)
}

fn title(tally: &Tally) -> String {
    match &tally.variant {
        Some(variant) => format!("{}  {variant}", tally.name),
        None => tally.name.clone(),
    }
}

fn failed_tally(tally: &Tally, origin: &Origin, layout: &Layout, out: &mut String) {
    let reasons = tally.reasons();
    let mut seeds: Vec<u64> = reasons.first().map(|(_, seen)| seen.seed()).into_iter().collect();
    let count = match tally.failed {
        0 => String::new(),
        failed => format!(": {failed} of {} seeds", tally.runs),
    };
    out.push_str(&format!("        {} {}{count}\n", Tone::Bad.paint("FAIL"), title(tally)));
    list(&reasons, &Tone::Bad.paint("✗"), layout, out);
    if tally.lacks_expectations() {
        point(&Tone::Bad.paint("✗"), NO_EXPECTATIONS, layout, out);
        point(" ", ADD_EXPECTATION, layout, out);
    }
    let problems = tally.problems();
    for Problem { what, remedy } in &problems {
        point(&Tone::Bad.paint("✗"), what, layout, out);
        point(" ", remedy, layout, out);
    }
    if let Some(difference) = &tally.difference {
        let (first, second) = &difference.digests;
        out.push_str(&format!(
            "             ✗ not deterministic: seed {} gave {first}, then {second}\n",
            difference.seed
        ));
        if tally.has_programs() {
            out.push_str("               → `retrial run --twice` with this seed shows the first system call that differs\n");
        }
        seeds.push(difference.seed);
    }
    notices(tally, layout, out);
    if let Some((first, last)) = tally.seeds.filter(|_| !problems.is_empty()) {
        let line = origin.reproduce_range(tally.variant.as_deref(), &(first..=last));
        out.push_str(&format!("  {}  {line}\n", tally.notices.label()));
    }
    seeds.dedup();
    for seed in seeds {
        let line = origin.reproduce(tally.variant.as_deref(), seed);
        out.push_str(&format!("  {}  {line}\n", tally.notices.label()));
    }
}
