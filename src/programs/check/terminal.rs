//! Renders the report of a check for the terminal. What matters most comes last, where it stays on the screen.

use retrial_harness::report::{
    CheckReport, Conclusion, Coverage, Delivery, Finding, Output, Question, Row, Severity, Status,
};
use retrial_report::{Layout, Tone, count, fit};

/// Returns the findings, what was tried, the claims, the outputs and the result. The text has colour escapes.
/// `is_verbose` adds the names of the faults, and of all that was not tried.
pub fn text(report: &CheckReport, layout: &Layout, is_verbose: bool) -> String {
    let mut screen = Screen { text: String::new(), width: layout.width };
    let mut findings: Vec<_> = report.findings.iter().collect();
    findings.sort_by_key(|it| it.severity);
    findings.into_iter().for_each(|it| screen.finding(it));
    if !report.matrix.rows.is_empty() {
        screen.coverage(report);
        if is_verbose {
            screen.faults(report);
        }
    }
    screen.claims(report);
    screen.outputs(report);
    // Each shard has a command of its own.
    for questions in report.questions.chunk_by(|one, next| one.command == next.command) {
        questions.iter().for_each(|question| screen.question(question));
        if let Some(command) = &questions[0].command {
            screen.text +=
                &format!("\nTo accept or skip each patch:\n    {}\n", Tone::Accent.paint(command));
        }
    }
    screen.result(report);
    layout.finish(screen.text)
}

fn mark(status: Status, severity: Option<Severity>) -> (char, Tone) {
    let tone = if severity == Some(Severity::Failure) { Tone::Bad } else { Tone::Warning };
    match status {
        Status::NotChecked => ('·', if severity.is_some() { tone } else { Tone::Dim }),
        Status::Holds => ('✓', Tone::Good),
        Status::Unknown => ('?', tone),
        Status::Violated | Status::Crashed => (if tone == Tone::Bad { '✗' } else { '!' }, tone),
    }
}

struct Screen {
    text: String,
    width: usize,
}

impl Screen {
    fn add(&mut self, tone: Tone, text: &str) {
        fit(text, self.width).lines().for_each(|it| self.text += &(tone.paint(it) + "\n"));
    }

    /// Colours only the first occurrence of `part`. That comes after the wrapping, which would count the escapes.
    fn add_with(&mut self, tone: Tone, part: &str, text: &str) {
        self.text += &fit(text, self.width).replacen(part, &tone.paint(part), 1);
    }

    /// A command is not wrapped, so that it can be copied.
    fn command(&mut self, finding: &Finding) {
        self.text
            .extend(finding.command.iter().map(|it| format!("    {}\n", Tone::Accent.paint(it))));
    }

    fn finding(&mut self, finding: &Finding) {
        let (symbol, tone) = mark(finding.status, Some(finding.severity));
        self.add(tone, &format!("\n{symbol} {}", finding.title));
        let all = Finding { command: None, ..finding.clone() }.to_string();
        match &finding.reason {
            Some(reason) => self.add(Tone::Plain, &format!("    accepted  {reason}")),
            None => all.lines().skip(1).for_each(|it| self.add(Tone::Plain, it)),
        }
        self.command(finding);
    }

    /// The answer is not wrapped, so that it can be copied.
    fn question(&mut self, question: &Question) {
        let [what, request, answer] = question.lines();
        self.add_with(Tone::Bad, "?", &format!("\n? {what}"));
        self.add(Tone::Plain, &format!("    {request}"));
        self.text += &format!("    {}\n", Tone::Accent.paint(&answer));
    }

    /// What was not tried is counted, so that a pass does not look stronger than it is.
    fn coverage(&mut self, CheckReport { coverage, matrix, .. }: &CheckReport) {
        let Coverage { faults, pairs, points, random, untried } = coverage;
        let random = (*random > 0).then(|| format!(", then {}", count(*random, "random round")));
        let without_target =
            matrix.rows.iter().filter(|row| row.planned == 0 && !points.is_empty());
        let left = [
            (faults.planned.saturating_sub(faults.tried), "fault", ""),
            (without_target.count(), "kind", " of fault for which the program has no target"),
            (untried.len(), "other case", ""),
        ];
        let left = left.into_iter().filter(|(number, ..)| *number > 0);
        let left = Vec::from_iter(left.map(|(number, noun, rest)| count(number, noun) + rest));
        let left = (!left.is_empty())
            .then(|| format!(" Not tried: {}. --verbose lists them.", left.join(", ")));
        let tried = format!(
            "Tried {} of {} and {} of {}{}.",
            faults.tried,
            count(faults.planned, "fault"),
            pairs.tried,
            count(pairs.planned, "pair"),
            random.unwrap_or_default()
        );
        self.add(Tone::Strong, &format!("\n{tried}{}", left.unwrap_or_default()));
    }

    fn faults(&mut self, CheckReport { coverage, matrix, .. }: &CheckReport) {
        let mut line = |tone, head: &str, items: String| {
            if !items.is_empty() {
                self.add(tone, &format!("    {head:10}  {items}"));
            }
        };
        let names = |rows: &[Row], is_listed: fn(&Row) -> bool| {
            let names = rows.iter().filter(|it| is_listed(it)).map(
                |Row { faults, planned, tried, .. }| {
                    let share =
                        (1..*planned).contains(tried).then(|| format!(" ({tried} of {planned})"));
                    faults.join("+") + &share.unwrap_or_default()
                },
            );
            names.collect::<Vec<_>>().join(", ")
        };
        for rows in matrix.rows.chunk_by(|a, b| a.group == b.group) {
            line(Tone::Dim, &rows[0].group, names(rows, |it| it.tried > 0));
        }
        // Only the trial without faults shows the targets.
        if !coverage.points.is_empty() {
            line(Tone::Dim, "No target", names(&matrix.rows, |it| it.planned == 0));
        }
        let faults =
            names(&matrix.rows, |it| it.planned > 0 && it.tried == 0 && it.faults.len() == 1);
        let untried = [&faults].into_iter().chain(&coverage.untried).filter(|it| !it.is_empty());
        line(Tone::Plain, "Not tried", untried.cloned().collect::<Vec<_>>().join("; "));
    }

    fn claims(&mut self, report: &CheckReport) {
        self.text += "\n";
        let width =
            report.claims.iter().map(|it| it.observed.chars().count()).max().unwrap_or_default();
        for claim in &report.claims {
            let (symbol, tone) = match (claim.status, report.result) {
                (Status::Holds, Conclusion::Interrupted) => ('…', Tone::Dim),
                _ => mark(claim.status, claim.severity),
            };
            let head = format!("{symbol} {}", claim.observed);
            self.add_with(
                tone,
                &head,
                &format!("{symbol} {:width$}  {}", claim.observed, claim.extent),
            );
        }
        report.notes.iter().for_each(|it| self.add_with(Tone::Warning, "!", &format!("! {it}")));
    }

    fn outputs(&mut self, report: &CheckReport) {
        let mut outputs: Vec<_> = report.outputs.iter().collect();
        outputs.sort_by_key(|it| (it.of.is_empty(), &it.of));
        for all in outputs.chunk_by(|a, b| a.of == b.of) {
            match &*all[0].of {
                "" => self.add(Tone::Strong, "\nPeers"),
                of => self.add(Tone::Strong, &format!("\nOutputs of {of}")),
            }
            for Output { name, verdict, notes, .. } in all {
                let tone = match verdict {
                    Delivery::ExactlyOnce | Delivery::AtLeastOnce => Tone::Good,
                    Delivery::Lost | Delivery::LostAndDuplicated => Tone::Bad,
                    Delivery::Unknown | Delivery::NotJudged => Tone::Warning,
                    Delivery::BestEffort | Delivery::Diverted | Delivery::State => Tone::Dim,
                };
                let head = format!("{name}: {verdict}");
                let notes = (!notes.is_empty()).then(|| format!(" ({})", notes.join("; ")));
                self.add_with(tone, &head, &format!("    {head}{}", notes.unwrap_or_default()));
            }
        }
    }

    fn result(&mut self, report: &CheckReport) {
        let tone = match report.result {
            Conclusion::Pass => Tone::Good,
            Conclusion::Fail => Tone::Bad,
            Conclusion::Interrupted => Tone::Warning,
        };
        self.text += "\n";
        self.text.extend(report.page.iter().map(|it| format!("Report: {it}\n")));
        self.add(tone, &format!("{}  {}", report.result, report.headline));
        let failure = report.findings.first().filter(|it| it.severity == Severity::Failure);
        failure.into_iter().for_each(|it| self.command(it));
    }
}
