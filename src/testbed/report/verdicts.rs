//! Reports verdicts and expectations in the terminal, and each violation with its cause, evidence and remedy.

use indexmap::IndexMap;
use retrial_history::History;
use retrial_plan::{Cause, Expectation, ExpectedVerdict, Tolerance};
use retrial_verdicts::{
    BrokenInvariant, Evidence, ExpectationResult, Trial, TrialEnd, Verdict, Violation,
};

use super::layout::{Tone, pad, width_of, wrap};
use super::selection::{Report, ReportedVerdict, entries, names, violations};
use super::{
    Layout,
    advice::{advice, evidence},
    summarise, text,
};

/// The maximum number of events shown from one chain of evidence.
const LINKS: usize = 18;

/// Renders the summary sentence and the verdicts of a trial with their evidence. The text ends with a newline.
pub(super) fn verdicts(report: &Report, layout: &Layout) -> String {
    let finding = Tone::Strong.paint(&hanging(&summarise(report).join(" "), 4, layout));
    let mut out = format!("    {finding}\n\n{}", list(&report.trial, &report.entries, layout));
    for problem in report.of_sweep.iter().flat_map(|(_, problems)| problems) {
        let text = hanging(&problem.to_string(), 6, layout);
        out.push_str(&layout.finish(format!("    {} {text}\n", Tone::Bad.paint("✗"))));
    }
    out
}

/// Renders only the verdicts that the scenario has expectations for, without checking other guarantees.
pub fn expectations(trial: &Trial, layout: &Layout) -> String {
    list(trial, &entries(trial, &[]), layout)
}

fn list(trial: &Trial, entries: &[ReportedVerdict], layout: &Layout) -> String {
    let (prominent, rest): (Vec<&ReportedVerdict>, Vec<&ReportedVerdict>) =
        entries.iter().partition(|entry| entry.is_prominent());
    let subjects = prominent.iter().map(|entry| (entry.guarantee.to_string(), entry.of.clone()));
    let subjects = subjects.chain(trial.plan.expectations.iter().map(text::subject));
    let widths = subjects.fold((0, 0), |(what, of), subject| {
        (what.max(width_of(&subject.0)), of.max(width_of(&subject.1)))
    });
    let mut list = List { trial, layout, widths, explained: Vec::new(), out: String::new() };
    for (index, entry) in prominent.iter().enumerate() {
        if let Some(judgement) = entry.expectation_result(trial) {
            list.write_expected(judgement);
            continue;
        }
        // Unknowns with the same reason share its text.
        if !prominent[..index].iter().any(|it| shares_reason(trial, entry, it)) {
            list.write_unexpected(entry);
            let same = prominent[index + 1..].iter().filter(|it| shares_reason(trial, entry, it));
            let same = names(same.copied());
            if !same.is_empty() {
                list.point(
                    &Tone::Warning.paint("?"),
                    &format!("unknown for the same reason: {same}"),
                );
            }
        }
    }
    trial
        .expectation_results
        .iter()
        .filter(|it| it.verdict.is_none())
        .for_each(|fact| list.write_expected(fact));
    if !rest.is_empty() {
        list.point(&Tone::Good.paint("✓"), &format!("also holds: {}", names(rest)));
    }
    for reason in other_failures(trial) {
        list.point(&Tone::Bad.paint("✗"), &reason);
    }
    if let TrialEnd::SetupFailed { client, output, .. } = &trial.end
        && !output.is_empty()
    {
        list.out.push_str(&format!("      last output of {client}:\n"));
        output.iter().for_each(|line| list.out.push_str(&format!("        {line}\n")));
    }
    if let TrialEnd::Broken(broken) = &trial.end {
        chain(&broken.why, &trial.history, layout, &mut list.out);
    }
    layout.finish(list.out)
}

/// True if both verdicts are unknown for one reason, and the other has no expectation.
fn shares_reason(trial: &Trial, entry: &ReportedVerdict, other: &ReportedVerdict) -> bool {
    entry.is_unknown() && other.actual == entry.actual && other.expectation_result(trial).is_none()
}

/// True if a violation with this cause fails an expectation, which then gets the evidence.
fn fails_expectation(trial: &Trial, cause: Cause) -> bool {
    let unmet = trial.expectation_results.iter().filter(|it| !it.met);
    unmet.filter_map(|it| it.verdict.as_ref()).flat_map(violations).any(|it| it.cause == cause)
}

/// True if the evidence of two violations has the same events, which each guarantee describes in its own words.
fn is_same_incident(one: &Violation, other: &Violation) -> bool {
    let [first, second] = [one, other].map(|it| it.why.iter().map(|link| link.event));
    one.cause == other.cause && !one.why.is_empty() && first.eq(second)
}

/// The verdict list under construction.
struct List<'a> {
    trial: &'a Trial,
    layout: &'a Layout,
    /// The widths of the columns for the guarantee and its subject.
    widths: (usize, usize),
    /// The violations whose evidence was shown.
    explained: Vec<&'a Violation>,
    out: String,
}

impl<'a> List<'a> {
    fn is_explained(&self, cause: Cause) -> bool {
        self.explained.iter().any(|violation| violation.cause == cause)
    }

    /// Writes a verdict or a fact that the scenario has an expectation for.
    fn write_expected(&mut self, judgement: &'a ExpectationResult) {
        let expectation = &self.trial.plan.expectations[judgement.expectation];
        let mut text = outcome(self.trial, judgement);
        if judgement.met && matches!(judgement.verdict, Some(Verdict::Holds { .. })) {
            text.push_str(" [expected]");
        }
        self.headline(&symbol(judgement, expectation), &text::subject(expectation), &text);
        if let Some(Verdict::Violated { violations, .. }) = &judgement.verdict {
            for (cause, same) in by_cause(violations) {
                let is_shown = self.explained.iter().any(|it| match judgement.met {
                    true => it.why == same[0].why,
                    false => is_same_incident(it, same[0]),
                });
                if !is_shown {
                    self.evidence(cause, &same, judgement.met);
                }
            }
        }
        if let Some(say) = expectation.say().filter(|_| judgement.met) {
            self.out.push_str(&format!("        {}\n", hanging(say, 8, self.layout)));
        }
    }

    /// Writes a verdict without an expectation. Evidence is omitted for a cause that is shown elsewhere.
    fn write_unexpected(&mut self, entry: &'a ReportedVerdict) {
        let mut text = without_end(self.trial, &entry.actual);
        let symbol = match entry.verdict {
            Verdict::Holds { .. } => Tone::Good.paint("✓"),
            Verdict::Unknown { .. } => Tone::Warning.paint("?"),
            Verdict::Violated { .. } if self.trial.expectation_results.is_empty() => {
                Tone::Bad.paint("✗")
            }
            // The expectations alone decide whether the run passes.
            Verdict::Violated { .. } => {
                text.push_str(" [no expectation]");
                Tone::Warning.paint("!")
            }
        };
        self.headline(&symbol, &(entry.guarantee.to_string(), entry.of.clone()), &text);
        for (cause, same) in by_cause(entry.violations()) {
            if !self.is_explained(cause) && !fails_expectation(self.trial, cause) {
                self.evidence(cause, &same, true);
            }
        }
    }

    fn point(&mut self, symbol: &str, text: &str) {
        self.out.push_str(&format!("    {symbol} {}\n", hanging(text, 6, self.layout)));
    }

    /// Writes `✓ processed-at-least-once  billing  violated, as expected: orders-0@2`.
    fn headline(&mut self, symbol: &str, (what, of): &(String, String), text: &str) {
        let head = format!("{}  {}", pad(what, self.widths.0), pad(of, self.widths.1));
        // The result follows the subject if there is room, and goes on the next line otherwise.
        let indent = 6 + width_of(&head) + 2;
        if indent + 30 <= self.layout.width {
            self.out.push_str(&format!(
                "    {symbol} {head}  {}\n",
                hanging(text, indent, self.layout)
            ));
        } else {
            self.point(symbol, &format!("{what} {of}"));
            self.out.push_str(&format!("        {}\n", hanging(text, 8, self.layout)));
        }
    }

    /// Writes the first of the violations that have this cause, and then what to change.
    fn evidence(&mut self, cause: Cause, same: &[&'a Violation], met: bool) {
        let is_new = !self.is_explained(cause);
        self.explained.push(same[0]);
        let List { trial, layout, out, .. } = self;
        let because = hanging(&format!("because {cause}"), 8, layout).replacen(' ', "  ", 1);
        let because = if met { because } else { Tone::Warning.paint(&because) };
        out.push_str(&format!("        {because}\n"));
        let violation = same[0];
        if !met || violation.why.is_empty() {
            let what = format!("{}: {}", violation.anomaly, violation.what);
            out.push_str(&format!("         {}\n", hanging(&what, 9, layout)));
        }
        chain(&evidence(trial, violation), &trial.history, layout, out);
        if same.len() > 1 {
            out.push_str(&format!(
                "         and {} more like it\n",
                text::thousands(same.len() - 1)
            ));
        }
        if is_new && let Some(advice) = advice(trial, violation) {
            let advice = hanging(&advice, 10, layout);
            out.push_str(&format!("        {} {advice}\n", Tone::Accent.paint("→")));
        }
    }
}

/// Summarises a variant: its name padded to `width` columns, a symbol per expectation, the violated and unknown
/// guarantees, and its description. A variant that failed also shows all evidence.
pub fn variant_line(report: &Report, say: Option<&str>, width: usize, layout: &Layout) -> String {
    let trial = &report.trial;
    let id = trial.variant.as_deref().unwrap_or("base");
    let symbols = trial
        .expectation_results
        .iter()
        .map(|it| symbol(it, &trial.plan.expectations[it.expectation]));
    let symbols = symbols.collect::<Vec<_>>().join(" ");
    let notes = if report.passed() { not_holding(report) } else { Vec::new() };
    let mut out = format!("    variant {}  {symbols}", Tone::Strong.paint(&pad(id, width)));
    let indent = 4 + 8 + width.max(width_of(id)) + 2 + trial.expectation_results.len() * 2 + 1;
    if indent + 30 <= layout.width {
        let notes: Vec<String> = notes.iter().map(|note| hanging(note, indent, layout)).collect();
        out.push_str(if symbols.is_empty() { " " } else { "  " });
        out.push_str(&notes.join(&format!("\n{:indent$}", "")));
    } else {
        let id = hanging(&format!("variant {id}"), 8, layout);
        out = format!("    {}\n        {symbols}", Tone::Strong.paint(&id));
        for text in &notes {
            out.push_str(&format!("\n        {}", hanging(text, 8, layout)));
        }
    }
    let mut out = format!("{}\n", out.trim_end());
    for line in say.into_iter().flat_map(|say| wrap(say, layout.width.saturating_sub(12).min(88))) {
        out.push_str(&format!("        {line}\n"));
    }
    let mut out = layout.finish(out);
    if !report.passed() {
        out.push_str(&verdicts(report, layout));
    }
    out
}

/// Returns a note for each violation that the scenario is about, and lists the other violated or unknown guarantees by
/// name.
fn not_holding(report: &Report) -> Vec<String> {
    let Report { trial, entries, .. } = report;
    let violated = entries.iter().filter(|entry| !entry.violations().is_empty());
    let (full, named): (Vec<&ReportedVerdict>, Vec<&ReportedVerdict>) = violated.partition(|it| {
        trial.expectation_results.is_empty() || it.expectation_result(trial).is_some()
    });
    let mut notes: Vec<String> =
        full.iter().map(|it| format!("{} {} {}", it.guarantee, it.of, it.actual)).collect();
    let unknown = names(entries.iter().filter(|entry| entry.is_unknown()));
    for (label, names) in [("violated, no expectation", names(named)), ("unknown", unknown)] {
        if !names.is_empty() {
            notes.push(format!("{label}: {names}"));
        }
    }
    notes
}

fn symbol(judgement: &ExpectationResult, expectation: &Expectation) -> String {
    match (&judgement.verdict, judgement.met) {
        // A violation is never shown in green, even if the scenario expects it.
        (Some(Verdict::Violated { .. }), true) => Tone::Warning.paint("✓"),
        (_, true) => Tone::Good.paint("✓"),
        (Some(Verdict::Unknown { .. }), false) => Tone::Warning.paint("?"),
        (_, false) if expectation.tolerance() != Tolerance::EverySeed => Tone::Dim.paint("·"),
        (_, false) => Tone::Bad.paint("✗"),
    }
}

/// Wraps a text, indenting every line but the first.
fn hanging(text: &str, indent: usize, layout: &Layout) -> String {
    wrap(text, layout.width.saturating_sub(indent).min(88)).join(&format!("\n{:indent$}", ""))
}

/// Describes the actual result in relation to the expected one.
pub(super) fn outcome(trial: &Trial, judgement: &ExpectationResult) -> String {
    let expectation = &trial.plan.expectations[judgement.expectation];
    let actual: &str = &without_end(trial, &judgement.actual);
    match (expectation, judgement.met) {
        (Expectation::Guarantee { verdict: ExpectedVerdict::Violated, .. }, true) => {
            match actual.strip_prefix("violated") {
                Some(rest) => format!("violated, as expected{rest}"),
                None => actual.to_owned(),
            }
        }
        (Expectation::Guarantee { .. }, true) => actual.to_owned(),
        (Expectation::State(state), true) => match (state.differs, &state.result) {
            (true, _) => format!("differs, as expected: {actual}"),
            (false, Some(_)) => format!("is {actual}"),
            (false, None) => format!("is {actual}, as without faults"),
        },
        (Expectation::Fact { is, .. }, true) => match is.to_string() {
            equal if equal == format!("= {actual}") => equal,
            bound => format!("{bound} ({actual})"),
        },
        (_, false) => {
            let mut text =
                format!("expected {}, {}", text::expected(expectation), but(expectation, actual));
            if expectation.tolerance() != Tolerance::EverySeed {
                text.push_str(" (not required on every seed)");
            }
            text
        }
    }
}

/// Removes the reason for an early end from a verdict, because the report shows it once, below all verdicts.
fn without_end(trial: &Trial, actual: &str) -> String {
    match &trial.end {
        TrialEnd::NoProgress { what } => actual.replacen(&format!(": {what}"), "", 1),
        _ => actual.to_owned(),
    }
}

fn but(expectation: &Expectation, actual: &str) -> String {
    let number = actual.parse::<i64>().is_ok();
    match expectation {
        Expectation::Fact { .. } if number => format!("but it was {actual}"),
        Expectation::State(_) => format!("but it is {actual}"),
        _ => format!("but {actual}"),
    }
}

/// Returns the violations by cause, in the checker's order.
pub(super) fn by_cause(violations: &[Violation]) -> IndexMap<Cause, Vec<&Violation>> {
    let mut causes: IndexMap<_, Vec<_>> = IndexMap::new();
    for violation in violations {
        causes.entry(violation.cause).or_default().push(violation);
    }
    causes
}

/// Writes a chain of evidence as a numbered list, with event ids on the right.
fn chain(why: &[Evidence], history: &History, layout: &Layout, out: &mut String) {
    let space = layout.width.saturating_sub(30).min(72);
    for (number, link) in (1..).zip(why.iter().take(LINKS)) {
        let event = history.event(link.event);
        if space < 30 {
            let time = text::time(event.at);
            let says = hanging(&link.says, 12, layout);
            out.push_str(&format!("        {number:2}  {time}  {}\n{:12}{says}\n", event.id, ""));
            continue;
        }
        let lines = wrap(&link.says, space);
        let head = format!("        {number:2}  {:>8}  ", text::time(event.at));
        let id = Tone::Dim.paint(&event.id.to_string());
        out.push_str(&format!("{head}{}  {id}\n", pad(&lines[0], space.min(60))));
        for line in &lines[1..] {
            out.push_str(&format!("{:22}{line}\n", ""));
        }
    }
    if why.len() > LINKS {
        out.push_str(&format!("            … {} more\n", why.len() - LINKS));
    }
}

/// Returns other reasons why a trial fails: steps that never fired, its problems, an early end.
pub(super) fn other_failures(trial: &Trial) -> impl Iterator<Item = String> {
    unfired(trial).chain(trial.problems.iter().map(ToString::to_string)).chain(end(trial))
}

/// Returns those reasons without the problems.
pub fn interruptions(trial: &Trial) -> impl Iterator<Item = String> {
    unfired(trial).chain(end(trial))
}

fn unfired(trial: &Trial) -> impl Iterator<Item = String> {
    trial.unfired.iter().map(|unfired| {
        let step = trial.plan.steps[unfired.step].name(unfired.step);
        format!("step {step} never fired: {}", unfired.progress)
    })
}

/// Returns the reason why the trial ended early.
pub(super) fn end(trial: &Trial) -> Option<String> {
    match &trial.end {
        TrialEnd::Finished => None,
        TrialEnd::NoProgress { what } => Some(format!("no progress: {what}")),
        TrialEnd::SetupFailed { client, what, .. } => {
            Some(format!("set-up error of {client}: {what}"))
        }
        TrialEnd::Crashed { message, .. } if trial.has_users_panic() => {
            Some(format!("your code on {message}"))
        }
        TrialEnd::Crashed { node, message } => Some(format!("BUG: {node} panicked: {message}")),
        TrialEnd::Broken(BrokenInvariant { invariant, what, more, .. }) => {
            let more = if *more > 0 { format!(" (and {more} more)") } else { String::new() };
            Some(format!("BUG: invariant {invariant} was violated: {what}{more}"))
        }
    }
}
