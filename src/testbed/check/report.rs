//! Renders the result of a check: as text, as JSON, and each finding as a scenario file.

use retrial_hunt::Anomaly;
use retrial_plan::{Expectation, Guarantee, Observable, Plan};
use retrial_report::{count, quoted};
use retrial_scenario::to_toml;
use serde_json::{Value, json};

use crate::claims::{Claim, Symptom, is_under_test};
use crate::outcome::{Finding, Outcome, Status, add_condition};
use crate::outputs::Remark;
use crate::space::Fault;

/// The first line of a finding's scenario file.
pub const FINDING_HEADER: &str = "# Written by `retrial check`, which may overwrite it.";

/// Returns a sentence about each program under test: what it reads, and what counts as its work.
pub fn describe(plan: &Plan) -> String {
    let mut text = String::new();
    for (name, group) in plan.groups.iter().filter(|(name, _)| is_under_test(plan, name)) {
        let effects = |alternative| {
            let all = group.effect.iter().filter(move |it| it.is_alternative == alternative);
            all.map(|effect| match &effect.observable {
                Observable::Line(line) => format!("prints \"{line}\""),
                Observable::Topic(topic) => format!("sends to {topic}"),
                Observable::Call(call) => format!("calls {call}"),
                Observable::Rows { database, .. } => format!("writes a row in {database}"),
            })
        };
        let required = effects(false).collect::<Vec<_>>().join(" and ");
        let work =
            [required].into_iter().chain(effects(true)).collect::<Vec<_>>().join(", or else ");
        let work = match (work.is_empty(), group.is_program()) {
            (false, _) => format!(" For each record it {work}."),
            (true, true) if group.is_unobserved() => " Its own work is not judged.".to_owned(),
            (true, true) => " Each record owes what it causes in a serial run.".to_owned(),
            (true, false) => String::new(),
        };
        let topics = plan.topics_of(group).join(" and ");
        text += &format!(
            "The group {name} reads {topics} with {}.{work}\n",
            count(group.members.len(), "member")
        );
    }
    for name in plan.producers.keys().filter(|name| is_under_test(plan, name)) {
        text += &format!(
            "The producer {name} is judged by the records that were acknowledged to it.\n"
        );
    }
    text
}

impl Claim {
    /// Returns what its subject does if it is violated, and if it holds.
    fn verbs(&self) -> (String, String) {
        let (violated, holds) = match (self.symptom, &self.expectation) {
            (
                Symptom::Loss,
                Expectation::Guarantee { guarantee: Guarantee::AckedRecordsSurvive, .. },
            ) => ("loses acknowledged records", "loses no acknowledged record"),
            (Symptom::Loss, _) => ("loses work", "loses nothing"),
            (Symptom::Stall, _) => ("stalls", "does not stall"),
            (Symptom::Blocked, _) => ("stops at a bad record", "gets past a bad record"),
            (Symptom::BlockedByNull, _) => {
                ("stops at a null key or value", "gets past a null key or value")
            }
            (Symptom::BlockedByRejection, _) => {
                ("stops at a rejected request", "gets past a rejected request")
            }
            (Symptom::Hang, _) => ("stalls in one process", "keeps every process working"),
            (Symptom::Uncommitted, _) => ("never commits some offsets", "commits its offsets"),
            (Symptom::RepeatedInput, _) => {
                ("repeats a duplicate record", "ignores a duplicate record")
            }
            (Symptom::Duplicate, _) => ("duplicates work", "duplicates nothing"),
            (Symptom::Reorder, _) => ("reorders a key", "keeps each key in order"),
            (Symptom::Unmet, Expectation::Guarantee { guarantee, .. }) => {
                return (format!("violates {guarantee}"), format!("keeps {guarantee}"));
            }
            (Symptom::Unmet, _) => ("ends in a wrong state", "ends in the right state"),
        };
        let at = self.output().map(|it| format!(" at {it}")).unwrap_or_default();
        (format!("{violated}{at}"), format!("{holds}{at}"))
    }

    /// Returns the claim as a sentence: `billing loses nothing`.
    fn sentence(&self) -> String {
        format!("{} {}", self.of, self.verbs().1)
    }
}

/// Returns `SIGKILL`, `a slow response and then SIGKILL`, or `no fault`.
fn condition(faults: &[Fault]) -> String {
    let faults: Vec<String> = faults.iter().map(Fault::to_string).collect();
    if faults.is_empty() { "no fault at all".to_owned() } else { faults.join(" and then ") }
}

fn conditions(all: &[Vec<Fault>]) -> String {
    all.iter().map(|faults| condition(faults)).collect::<Vec<_>>().join(", ")
}

fn symbol(status: Status, is_required: bool) -> char {
    match status {
        Status::NotChecked => '·',
        Status::Holds => '✓',
        Status::Unknown => '?',
        Status::Violated if !is_required => '!',
        Status::Violated | Status::Crashed => '✗',
    }
}

/// Aligns rows of two columns.
fn columns(rows: Vec<(String, String)>) -> String {
    let width = rows.iter().map(|(head, _)| head.chars().count()).max().unwrap_or_default();
    rows.iter().map(|(head, rest)| format!("{head:width$}  {rest}\n")).collect()
}

/// The verdict on one output.
#[derive(serde::Serialize)]
struct OutputReport<'o> {
    of: &'o str,
    name: &'o str,
    verdict: &'static str,
    notes: Vec<String>,
}

/// The result of one claim, for a test report.
#[derive(Debug)]
pub struct ClaimReport {
    /// `billing loses nothing`.
    pub name: String,
    /// Set if the claim fails the check: one line about why.
    pub failure: Option<String>,
    /// False if no trial had anything to check.
    pub is_checked: bool,
    /// Its findings in full.
    pub details: String,
}

impl Outcome {
    /// Returns `billing loses work (closed-after-error)`.
    pub fn title(&self, finding: &Finding) -> String {
        let Some(claim) = finding.claim.map(|index| &self.tallies[index].claim) else {
            return "the simulation failed".to_owned();
        };
        match finding.anomaly() {
            None => format!("unknown whether {}", claim.sentence()),
            Some(Anomaly::Violated(_, cause)) => {
                format!("{} {} ({cause})", claim.of, claim.verbs().0)
            }
            Some(_) => format!("{} {}", claim.of, claim.verbs().0),
        }
    }

    /// Returns the scenario file of a finding, which fails until its cause is fixed.
    pub fn to_file(&self, finding: &Finding) -> String {
        let plan = Plan { title: self.title(finding), ..finding.plan() };
        let advice = finding.advice.as_ref().map(|it| format!("\n→ {it}")).unwrap_or_default();
        let origin = format!("{}{advice}", trigger(finding));
        let rest = match &finding.find {
            Some(find) => find.to_file(&origin, &plan),
            None => {
                origin.lines().map(|line| format!("# {line}\n")).collect::<String>()
                    + &to_toml(&plan)
            }
        };
        format!("{FINDING_HEADER}\n{rest}")
    }

    /// Returns the whole report. `files` has the path of each finding's scenario file.
    pub fn text(&self, files: &[String]) -> String {
        let mut text = String::new();
        // What fails the check comes last, next to the summary.
        for is_required in [false, true] {
            let all = self.findings.iter().zip(files);
            for (finding, file) in all.filter(|(it, _)| self.is_required(it) == is_required) {
                text += &format!("\n{}", self.details(finding, file));
            }
        }
        text += &format!("\n{}\n", self.coverage());
        text += &self.outputs_text();
        text += &columns(self.claims().map(|claim| self.row(claim)).collect());
        self.doubts.iter().for_each(|doubt| text += &format!("? {doubt}\n"));
        text
    }

    fn has_failed_fast(&self) -> bool {
        self.options.fails_fast && self.status() == Status::Violated
    }

    /// Returns the claims that have a line of their own.
    fn claims(&self) -> impl Iterator<Item = usize> {
        (0..self.tallies.len()).filter(|index| {
            let claim = &self.tallies[*index].claim;
            !claim.is_detail() && (!claim.is_rare() || self.status_of(*index) > Status::Holds)
        })
    }

    /// Returns the verdict on each output, the judged ones first.
    fn outputs(&self) -> Vec<OutputReport<'_>> {
        let judged =
            self.tallies.iter().map(|it| &it.claim).filter(|it| it.symptom == Symptom::Loss);
        let judged =
            judged.filter_map(|claim| Some(self.judged_output(&claim.of, claim.output()?)));
        let others = self.remarks.iter().map(|((of, name), remark)| {
            let (verdict, note) = match remark {
                Remark::BestEffort(why) => ("best effort", *why),
                Remark::NotJudged(why) => ("not judged", &**why),
                Remark::Diverted => {
                    ("diverted", "records that go there during a fault count as done")
                }
            };
            OutputReport { of, name, verdict, notes: vec![note.to_owned()] }
        });
        judged.chain(others).collect()
    }

    fn judged_output<'o>(&self, of: &'o str, name: &'o str) -> OutputReport<'o> {
        let status = |symptom| {
            let mut claims = self.tallies.iter().map(|it| &it.claim);
            let own = claims
                .position(|it| it.symptom == symptom && it.of == of && it.output() == Some(name));
            own.map_or(Status::NotChecked, |it| self.status_of(it))
        };
        let verdict = match (status(Symptom::Loss), status(Symptom::Duplicate)) {
            (Status::Violated, Status::Violated) => "lost and duplicated",
            (Status::Violated, _) => "lost",
            // The faults that were not tried may be the ones that matter for this output.
            _ if self.coverage.singles().tried == 0
                || self.has_failed_fast()
                || !self.doubts.is_empty() =>
            {
                "unknown"
            }
            (Status::Holds, Status::Holds) => "exactly once",
            (Status::Holds, _) => "at least once",
            _ => "unknown",
        };
        let mut notes = Vec::from_iter(
            (status(Symptom::Reorder) == Status::Violated).then(|| "out of order".to_owned()),
        );
        let output = self.baselines.get(of).and_then(|it| it.select(Some(name)).next());
        notes.extend(output.into_iter().flat_map(|it| it.standing.notes()));
        OutputReport { of, name, verdict, notes }
    }

    /// Returns what is surprising, and violates no claim.
    fn notes(&self) -> impl Iterator<Item = String> {
        let exits = self.exits.iter().map(|(of, faults)| {
            let under: Vec<_> = faults.iter().map(|it| vec![*it]).collect();
            format!("{of}: a member exits with code 0 under {}, and only a supervisor that always restarts brings it back", conditions(&under))
        });
        self.baselines
            .iter()
            .flat_map(|(of, it)| it.notes.iter().map(move |note| format!("{of}: {note}")))
            .chain(exits)
    }

    fn outputs_text(&self) -> String {
        let mut outputs = self.outputs();
        outputs.sort_by_key(|it| (it.of.is_empty(), it.of));
        let mut text = String::new();
        for all in outputs.chunk_by(|a, b| a.of == b.of) {
            text += &if all[0].of.is_empty() {
                "Peers\n".to_owned()
            } else {
                format!("Outputs of {}\n", all[0].of)
            };
            for OutputReport { name, verdict, notes, .. } in all {
                let notes = (!notes.is_empty()).then(|| format!(" ({})", notes.join("; ")));
                text += &format!("    {name}: {verdict}{}\n", notes.unwrap_or_default());
            }
        }
        self.notes().for_each(|note| text += &format!("! {note}\n"));
        if text.is_empty() { text } else { text + "\n" }
    }

    /// Returns the line of a claim in the summary, in two columns.
    fn row(&self, index: usize) -> (String, String) {
        let tally = &self.tallies[index];
        let status = self.status_of(index);
        let findings = || self.findings_of(index).filter(|finding| finding.status() == status);
        let mut all: Vec<Vec<Fault>> = findings().flat_map(|it| it.under.clone()).collect();
        all.sort_by_key(|faults| (faults.len(), faults.clone()));
        let mut under = Vec::new();
        all.into_iter().for_each(|faults| add_condition(&mut under, faults));
        let (violated, holds) = tally.claim.verbs();
        let (verb, rest) = match status {
            Status::NotChecked => (
                holds,
                format!(
                    "not checked: {}",
                    tally.vacuous.as_deref().unwrap_or("no round tested it")
                ),
            ),
            Status::Holds => {
                let others = tally.unchecked;
                let others = (others > 0).then(|| format!("; {others} more had nothing to check"));
                (holds, format!("in {}{}", count(tally.held, "round"), others.unwrap_or_default()))
            }
            Status::Unknown => (
                holds,
                format!("in {}; unknown under {}", count(tally.held, "round"), conditions(&under)),
            ),
            Status::Violated | Status::Crashed => {
                (violated, format!("under {}", conditions(&under)))
            }
        };
        (format!("{} {} {verb}", symbol(status, tally.claim.is_required), tally.claim.of), rest)
    }

    fn details(&self, finding: &Finding, file: &str) -> String {
        let symbol = symbol(finding.status(), self.is_required(finding));
        let mut lines = vec![
            format!("{symbol} {}", self.title(finding)),
            format!(
                "    under   {}; in {}",
                conditions(&finding.under),
                count(finding.rounds, "round")
            ),
            format!("    first   {}", trigger(finding)),
        ];
        if let Some(find) = &finding.find {
            lines.push(format!("    result  {}", find.what));
            lines.extend(find.timeline.iter().map(|line| format!("           {line}")));
        }
        lines.extend(finding.advice.iter().map(|it| format!("    →  {it}")));
        lines.push(format!("    retrial run {}\n", quoted(file)));
        lines.join("\n")
    }

    /// Says what was tried and what was not.
    fn coverage(&self) -> String {
        let mut text = self.coverage.text(&self.options);
        if self.status() == Status::NotChecked {
            text += "The check fails, because a required claim was never checked.\n";
        }
        text
    }

    /// Returns the result of each claim, and of the simulation itself if it failed. `files` is as in [`Outcome::text`].
    pub fn claim_reports(&self, files: &[String]) -> Vec<ClaimReport> {
        let has_bug = self.status() == Status::Crashed;
        let claims = self.claims().map(Some).chain(has_bug.then_some(None));
        let reports = claims.map(|claim| {
            let own = || self.findings.iter().zip(files).filter(|(it, _)| it.claim == claim);
            let failure =
                own().map(|it| it.0).filter(|it| self.is_required(it)).max_by_key(|it| it.status());
            ClaimReport {
                name: claim.map_or("simulation".to_owned(), |it| self.tallies[it].claim.sentence()),
                failure: failure.map(|finding| self.title(finding)).or_else(|| {
                    let claim = claim.filter(|it| self.status_of(*it) == self.status())?;
                    let is_missing = self.status() == Status::NotChecked
                        && self.tallies[claim].claim.is_required;
                    is_missing.then(|| "it was never checked".to_owned())
                }),
                is_checked: claim.is_none_or(|it| self.status_of(it) != Status::NotChecked),
                details: own().map(|(finding, file)| self.details(finding, file)).collect(),
            }
        });
        let doubts = self.doubts.iter().map(|it| ClaimReport {
            name: "the input is accepted".to_owned(),
            failure: Some(it.clone()),
            is_checked: true,
            details: String::new(),
        });
        reports.chain(doubts).collect()
    }

    /// Returns the result as a JSON object. `files` is as in [`Outcome::text`].
    pub fn json(&self, files: &[String]) -> Value {
        let claims = self.tallies.iter().enumerate().map(|(index, tally)| {
            let Claim { symptom, of, is_required, .. } = &tally.claim;
            json!({ "symptom": symptom, "of": of, "output": tally.claim.output(), "required": is_required, "status": self.status_of(index), "held": tally.held })
        });
        let findings = self.findings.iter().zip(files).map(|(finding, file)| {
            json!({
                "title": self.title(finding),
                "claim": finding.claim,
                "status": finding.status(),
                "rounds": finding.rounds,
                "rate": finding.rate,
                "under": finding.under.iter().map(|faults| condition(faults)).collect::<Vec<_>>(),
                "first": trigger(finding),
                "find": finding.find,
                "advice": finding.advice,
                "file": file,
            })
        });
        json!({
            "status": self.status(),
            "points": self.coverage.points,
            "faults": self.coverage.singles(),
            "pairs": self.coverage.pairs,
            "coverage": self.coverage.json(&self.options),
            "claims": claims.collect::<Vec<_>>(),
            "findings": findings.collect::<Vec<_>>(),
            "outputs": self.outputs(),
            "notes": self.notes().collect::<Vec<_>>(),
            "discovery": self.sources,
            "doubts": self.doubts,
            "notices": self.notices,
        })
    }
}

/// Returns the faults of a finding's trial: `SIGKILL (billing after a commit); fails on 3 of 4 seeds`.
fn trigger(Finding { attempt, rate, .. }: &Finding) -> String {
    let faults: Vec<_> = attempt.round().faults.iter().map(ToString::to_string).collect();
    let mut text = if faults.is_empty() { condition(&[]) } else { faults.join(", and then ") };
    if attempt.rounds.len() > 1 {
        text += &format!(", after {}", count(attempt.rounds.len() - 1, "other round"));
    }
    text + &format!("; fails on {} of {}", rate.failures, count(rate.trials as usize, "seed"))
}
