//! Turns the outcome of a check into its public report, and each finding into a scenario file.

use retrial_harness::report::{self, CheckReport, Conclusion, Delivery, Output, Severity, Status};
use retrial_history::Breach;
use retrial_plan::{Observable, Plan};
use retrial_report::count;
use retrial_scenario::to_toml;
use retrial_types::SortedSet;

use crate::accept;
use crate::blame::Blame;
use crate::claims::{Symptom, is_under_test};
use crate::outcome::{Finding, Outcome, cause_of};
use crate::outputs::Remark;
use crate::reduce::MAX_BLAMED;
use crate::space::{Fault, add_condition, condition};

/// What limits the verdict on duplicates if no program was killed: the note on an output, and the end of a claim's extent.
pub(crate) const NO_KILL: &str = "no duplicate, but SIGKILL was not tried";
pub(crate) const NOT_KILLED: &str = ", none of them with SIGKILL";

/// Stands for the faults of a finding until a trial has isolated one.
pub(crate) const UNDETERMINED: &str = "an undetermined fault";

/// What limits a pass if planned rounds are left.
pub(crate) const BUDGET_SPENT: &str = ", when the budget was spent";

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
            (true, true) if plan.is_unobserved(name) => " Its own work is not judged.".to_owned(),
            (true, true) if plan.contract.get(name).is_some_and(|it| it.is_saved()) => {
                " Each record must produce the outputs that the contract lists.".to_owned()
            }
            (true, true) => {
                " Each record must produce the same outputs as without faults.".to_owned()
            }
            (true, false) => String::new(),
        };
        let topics = plan.topics_of(group).join(" and ");
        text += &format!(
            "The group {name} reads {topics} with {}.{work}\n",
            count(group.members.len(), "member")
        );
        for (additional, topics) in &group.additional_groups {
            let topics = topics.join(" and ");
            text += &format!("Its claims cover the group {additional}, which reads {topics}.\n");
        }
    }
    for name in plan.producers.keys().filter(|name| is_under_test(plan, name)) {
        text += &format!("For the producer {name}, only acknowledged records are checked.\n");
    }
    text
}

/// Returns the first few conditions, so that the summary fits on a screen. The findings list all.
fn abridged(all: &[String]) -> String {
    let shown = if all.len() > 4 { 3 } else { all.len() };
    let first = all[..shown].join(", ");
    if shown < all.len() { format!("{first} and {} more", all.len() - shown) } else { first }
}

fn conditions(all: &[Vec<Fault>]) -> Vec<String> {
    all.iter().map(|faults| condition(faults)).collect()
}

/// Returns the extent of a violated claim: `under SIGKILL; also seen with a pause`.
pub(crate) fn extent_of_violation(under: &[String], seen_with: &[String]) -> String {
    match (under, seen_with) {
        ([], []) => format!("under {UNDETERMINED}"),
        ([], _) => format!("under {UNDETERMINED}; seen with {}", abridged(seen_with)),
        (_, []) => format!("under {}", abridged(under)),
        _ => format!("under {}; also seen with {}", abridged(under), abridged(seen_with)),
    }
}

impl Outcome {
    pub(crate) fn title(&self, finding: &Finding) -> String {
        let title = finding.claim.map(|it| self.tallies[it].claim.title(finding.anomaly()));
        title.unwrap_or_else(|| "the simulation failed".to_owned())
    }

    /// Returns the part of a finding's title that no later trial changes. If it stands for all causes, its example may change.
    pub fn stable_title(&self, finding: &Finding) -> String {
        match finding.claim.zip(finding.anomaly()).filter(|_| self.own_anomaly(finding).is_none()) {
            Some((index, anomaly)) => {
                let claim = &self.tallies[index].claim;
                format!("{} {}", claim.subject, claim.violation(anomaly))
            }
            None => self.title(finding),
        }
    }

    /// Returns the scenario file of a finding, which fails until its cause is fixed.
    pub fn to_file(&self, finding: &Finding) -> String {
        let plan = Plan { title: self.title(finding), ..finding.plan() };
        let advice = finding.advice.as_ref().map(|it| format!("\n→ {it}")).unwrap_or_default();
        let origin = format!("{}{advice}", trigger(finding));
        match &finding.find {
            Some(find) => find.to_file(&origin, &plan),
            None => {
                origin.lines().map(|line| format!("# {line}\n")).collect::<String>()
                    + &to_toml(&plan)
            }
        }
    }

    /// Returns the `[[accept]]` tables for the findings that fail the check; an empty text if there are none.
    pub fn acceptances(&self) -> String {
        accept::to_toml(
            self.findings.iter().filter(|it| self.is_required(it)).flat_map(|it| &it.occurrences),
        )
    }

    /// Returns the questions that need no fault.
    pub fn early_questions(&self) -> impl Iterator<Item = report::Question> {
        self.questions.early().map(|question| {
            let subject = self.subjects.get(&question.of).unwrap_or(&question.of).clone();
            report::Question { subject, ..question }
        })
    }

    /// Returns the report, with the findings in the order of [`Outcome::findings`]. It names no files yet.
    pub fn report(&self, is_interrupted: bool) -> CheckReport {
        let result = match self.status() {
            _ if is_interrupted => Conclusion::Interrupted,
            Status::Holds => Conclusion::Pass,
            _ => Conclusion::Fail,
        };
        let outputs = self.outputs();
        let findings: Vec<_> = self.findings.iter().map(|it| self.finding_report(it)).collect();
        let mut report = CheckReport {
            version: report::VERSION,
            name: self.name.clone(),
            seed: self.seed,
            result,
            headline: self.headline(result) + &headline_suffix(result, &findings, &outputs),
            claims: self.claims().map(|it| self.claim_report(it)).collect(),
            findings,
            topology: self.flows.topology(&outputs),
            outputs,
            matrix: self.matrix(),
            coverage: self.coverage.report(&self.options),
            discovery: self.sources.clone(),
            questions: self.questions.report(),
            notes: self.notes().collect(),
            warnings: self.notices.sentences().collect(),
            page: None,
            source: None,
            shard: None,
        };
        let columns = report.matrix.columns.iter_mut().filter(|column| column.output.is_some());
        let outputs = report.outputs.iter_mut().map(|output| &mut output.of);
        let questions = report.questions.iter_mut().map(|question| &mut question.subject);
        for of in outputs.chain(questions).chain(columns.map(|column| &mut column.of)) {
            *of = self.subjects.get(of).unwrap_or(of).clone();
        }
        match &self.breach {
            Some((of, breach)) => with_breach(report, self.subjects.get(of).unwrap_or(of), breach),
            None => report,
        }
    }

    fn headline(&self, result: Conclusion) -> String {
        let share = self.coverage.singles();
        let tried = format!("{} of {}", share.tried, count(share.planned, "fault"));
        let with = |severity| self.findings.iter().filter(move |it| self.severity(it) == severity);
        let failure = with(Severity::Failure).next().map(|it| self.title(it));
        let accepted = with(Severity::Accepted).count();
        match (result, failure) {
            (Conclusion::Interrupted, None) if share.planned == 0 => {
                "before the first fault".to_owned()
            }
            (Conclusion::Interrupted, None) => format!("after {tried}"),
            (Conclusion::Interrupted, Some(title)) => format!("after {tried}: {title}"),
            (_, Some(title)) => title,
            (Conclusion::Pass, _) if self.is_unfinished => {
                format!("no new finding under {tried}{BUDGET_SPENT}")
            }
            (Conclusion::Pass, _) if accepted > 0 => format!("no new finding under {tried}"),
            (Conclusion::Pass, _) => format!("all required claims held under {tried}"),
            _ if self.questions.is_open() => {
                format!("{} to answer", count(self.questions.report().len(), "question"))
            }
            _ if share.tried == 0 => "no fault could be injected".to_owned(),
            _ => "a required claim was never checked".to_owned(),
        }
    }

    /// Returns the claims that have a line of their own.
    fn claims(&self) -> impl Iterator<Item = usize> {
        (0..self.tallies.len()).filter(|index| {
            let claim = &self.tallies[*index].claim;
            !claim.is_detail() && (!claim.is_rare() || self.status_of(*index) > Status::Holds)
        })
    }

    /// Returns the verdict on each output, the judged ones first.
    fn outputs(&self) -> Vec<Output> {
        let judged =
            self.tallies.iter().map(|it| &it.claim).filter(|it| it.symptom == Symptom::Loss);
        let judged =
            judged.filter_map(|claim| Some(self.judged_output(&claim.of, claim.output()?)));
        let others = self.remarks.iter().map(|((of, name), remark)| {
            let (verdict, note) = match remark {
                Remark::BestEffort(why) => (Delivery::BestEffort, why.clone()),
                Remark::State => (
                    Delivery::State,
                    "its content is not compared, only the other outputs are".into(),
                ),
                Remark::NotJudged(why) => (Delivery::NotJudged, why.clone()),
                Remark::Diverted(why) => (Delivery::Diverted, why.clone()),
                Remark::Asked(why) => {
                    // It is compared only for the records that have their required outputs.
                    let is_intact = self.is_searched()
                        && self.status_at(Symptom::Loss, of, None) <= Status::Unknown
                        && !self.questions.may_lack(of, name);
                    let verdict = if is_intact { Delivery::AtLeastOnce } else { Delivery::Unknown };
                    (verdict, format!("it looks like {why}"))
                }
            };
            Output { of: of.to_owned(), name: name.to_owned(), verdict, notes: vec![note] }
        });
        judged.chain(others).collect()
    }

    fn status_at(&self, symptom: Symptom, of: &str, output: Option<&str>) -> Status {
        let mut claims = self.tallies.iter().map(|it| &it.claim);
        let own =
            claims.position(|it| it.symptom == symptom && it.of == of && it.output() == output);
        own.map_or(Status::NotChecked, |it| self.status_of(it))
    }

    /// True if all selected faults were tried. Otherwise the others may be the ones that matter.
    fn is_searched(&self) -> bool {
        self.coverage.singles().tried > 0 && !self.is_cut_short
    }

    /// True if a program was killed at work. That makes any program repeat some, so only then does it show that it can cope.
    fn has_killed(&self) -> bool {
        self.coverage.faults.get(&Fault::Kill).is_some_and(|share| share.tried > 0)
    }

    fn judged_output(&self, of: &str, name: &str) -> Output {
        let status = |symptom| self.status_at(symptom, of, Some(name));
        let verdict = match (status(Symptom::Loss), status(Symptom::Duplicate)) {
            (Status::Violated, Status::Violated) => Delivery::LostAndDuplicated,
            (Status::Violated, _) => Delivery::Lost,
            _ if !self.is_searched() => Delivery::Unknown,
            (Status::Holds, Status::Holds) if self.has_killed() => Delivery::ExactlyOnce,
            (Status::Holds, _) => Delivery::AtLeastOnce,
            _ => Delivery::Unknown,
        };
        let mut notes = Vec::from_iter(
            (status(Symptom::Reorder) == Status::Violated).then(|| "out of order".to_owned()),
        );
        let is_repeated = status(Symptom::Duplicate) == Status::Violated;
        notes
            .extend((verdict == Delivery::Unknown && is_repeated).then(|| "duplicated".to_owned()));
        let has_wrong_value = self.findings.iter().any(|finding| {
            let claim = finding.claim.map(|index| &self.tallies[index].claim);
            let mut outputs = finding.occurrences.iter().flat_map(|occurrence| &occurrence.outputs);
            claim.zip(finding.anomaly()).is_some_and(|(claim, anomaly)| {
                claim.of == of && claim.symptom_of(anomaly) == Symptom::WrongValue
            }) && outputs.any(|output| output == name)
        });
        notes.extend(has_wrong_value.then(|| "it has a wrong value".to_owned()));
        let is_open =
            verdict == Delivery::AtLeastOnce && status(Symptom::Duplicate) == Status::Holds;
        notes.extend(is_open.then(|| NO_KILL.to_owned()));
        let output = self.contracts.get(of).and_then(|it| it.select(Some(name)).next());
        notes.extend(output.into_iter().flat_map(|it| it.treatment.notes()));
        Output { of: of.to_owned(), name: name.to_owned(), verdict, notes }
    }

    /// Returns what is surprising, and violates no claim.
    fn notes(&self) -> impl Iterator<Item = String> {
        let exits = self.exits.iter().map(|(of, faults)| {
            let under: Vec<_> = faults.iter().map(|it| vec![*it]).collect();
            format!("{of}: a member exits with code 0 under {}, and only a supervisor that always restarts brings it back", abridged(&conditions(&under)))
        });
        let is_whole =
            !self.is_cut_short && self.options.shard.count == 1 && self.options.only.is_empty();
        let unused = self.options.accepted.iter().enumerate().filter(move |(index, _)| {
            is_whole && self.findings.iter().all(|it| it.accepted != Some(*index))
        });
        let unused = unused.map(|(_, it)| {
            format!(
                "the [[accept]] for \"{}\" matches no failure; remove it if that is fixed",
                it.finding
            )
        });
        let added = self.topics.iter().filter(|(_, is_added)| **is_added).map(|(name, _)| {
            format!("the scenario lacks the topic {name}, which a program asks for after a fault, so those trials have it")
        });
        let longer = self.of_longer_runs.iter().map(|it| format!("in longer serial runs, {it}"));
        let notes = self.unreported().chain(longer).chain(self.questions.notes());
        notes.chain(added).chain(exits).chain(unused)
    }

    /// Says what has become of each violation that was seen, and is no finding.
    fn unreported(&self) -> impl Iterator<Item = String> {
        let suspected = self
            .suspected
            .iter()
            .map(|title| (title, format!("not confirmed before the check was stopped: {title}")));
        let withdrawn = self.withdrawn.iter().filter(|(title, _)| !self.suspected.contains(*title));
        let withdrawn = withdrawn.map(|(title, why)| (title, format!("withdrawn: {title}. {why}")));
        let is_reported = |title: &str| {
            self.findings.iter().any(|finding| self.title(finding).starts_with(title))
        };
        suspected
            .chain(withdrawn)
            .filter(move |(title, _)| !is_reported(title))
            .map(|(_, note)| note)
    }

    fn claim_report(&self, index: usize) -> report::Claim {
        let tally = &self.tallies[index];
        let status = self.status_of(index);
        let is_missing = tally.claim.is_required
            && ([status, self.status()] == [Status::NotChecked; 2] || !tally.asked.is_empty());
        let severity = self.findings_of(index).map(|it| self.severity(it)).max();
        let findings = || self.findings_of(index).filter(|finding| finding.status() == status);
        let mut blame = Blame::default();
        findings().for_each(|finding| blame.merge(finding.blame.clone()));
        for faults in tally.asked.iter().filter(|_| status == Status::Unknown) {
            add_condition(&mut blame.under, faults.clone());
        }
        blame.under.sort_by_key(|faults| (faults.len(), faults.clone()));
        let under = conditions(&blame.under);
        let (usual, holds) = tally.claim.verbs();
        let seen =
            findings().filter_map(Finding::anomaly).map(|anomaly| tally.claim.violation(anomaly));
        let seen = Vec::from_iter(seen.collect::<SortedSet<_>>());
        let violated = if seen.is_empty() { usual } else { seen.join(" and ") };
        let (verb, extent) = match status {
            Status::NotChecked => (
                holds,
                format!(
                    "not checked: {}",
                    tally.vacuous.as_deref().unwrap_or("no round tested it")
                ),
            ),
            Status::Holds => {
                let others = tally.unchecked;
                let others = (others > 0).then(|| format!("; {others} more did not test this"));
                let is_mild = tally.claim.symptom == Symptom::Duplicate && !self.has_killed();
                let limit = if is_mild { NOT_KILLED } else { "" };
                (
                    holds,
                    format!(
                        "in {}{limit}{}",
                        count(tally.held, "round"),
                        others.unwrap_or_default()
                    ),
                )
            }
            Status::Unknown => (
                holds,
                format!("in {}; unknown under {}", count(tally.held, "round"), abridged(&under)),
            ),
            Status::Violated | Status::Crashed => {
                (violated, extent_of_violation(&under, &conditions(&blame.unproven())))
            }
        };
        report::Claim {
            name: tally.claim.sentence(),
            of: tally.claim.subject.clone(),
            symptom: tally.claim.symptom,
            required: tally.claim.is_required,
            status,
            severity: severity.or(is_missing.then_some(Severity::Failure)),
            observed: format!("{} {verb}", tally.claim.subject),
            extent: extent + if severity == Some(Severity::Accepted) { " (accepted)" } else { "" },
            held: tally.held,
        }
    }

    fn finding_report(&self, finding: &Finding) -> report::Finding {
        let find = finding.find.as_ref();
        let claim = finding.claim.map(|index| &self.tallies[index].claim);
        report::Finding {
            title: self.title(finding),
            claim: self.claims().position(|it| Some(it) == finding.claim),
            symptom: claim.zip(finding.anomaly()).map(|(claim, anomaly)| claim.symptom_of(anomaly)),
            status: finding.status(),
            severity: self.severity(finding),
            reason: finding.accepted.map(|it| self.options.accepted[it].reason.clone()),
            cause: find.and_then(cause_of).map(|cause| cause.to_string()),
            under: match &finding.blame.under[..] {
                [] => vec![UNDETERMINED.to_owned()],
                under => conditions(under),
            },
            seen_with: conditions(&finding.blame.unproven()),
            rounds: finding.rounds,
            trigger: trigger(finding),
            seed: finding.attempt.seed,
            violation: find.map(|find| with_outputs(&find.what, finding)),
            at: find.map(|it| it.at.as_secs_f64()),
            evidence: find.map(|it| it.timeline.clone()).unwrap_or_default(),
            location: None,
            advice: advice(finding),
            file: None,
            command: None,
        }
    }
}

/// Returns the end of the last line. That may be the only one that is read, so that of a pass has what limits it.
pub(crate) fn headline_suffix(
    result: Conclusion,
    findings: &[report::Finding],
    outputs: &[Output],
) -> String {
    let with = |severity| findings.iter().filter(move |finding| finding.severity == severity);
    let unjudged = outputs
        .iter()
        .filter(|output| matches!(output.verdict, Delivery::NotJudged | Delivery::Unknown));
    let counts = [
        (with(Severity::Failure).skip(1).count(), "more failure"),
        (with(Severity::Accepted).count(), "accepted finding"),
        (with(Severity::Allowed).count(), "allowed finding"),
        (unjudged.filter(|_| result == Conclusion::Pass).count(), "unjudged output"),
    ];
    counts
        .into_iter()
        .filter(|(number, _)| *number > 0)
        .map(|(number, noun)| format!("; {}", count(number, noun)))
        .collect()
}

/// Adds the outputs that have shown a finding to its violation, unless that names one.
fn with_outputs(violation: &str, finding: &Finding) -> String {
    let outputs = finding.occurrences.iter().flat_map(|occurrence| &occurrence.outputs);
    let outputs = Vec::from_iter(outputs.map(String::as_str).collect::<SortedSet<_>>());
    match outputs.is_empty() || outputs.iter().any(|output| violation.contains(output)) {
        true => violation.to_owned(),
        false => format!("{violation} (found at {})", outputs.join(", ")),
    }
}

/// Returns the remedy for the example of a finding, and names the causes in its other rounds, to which that may not apply.
fn advice(finding: &Finding) -> Option<String> {
    let own = finding.find.as_ref().and_then(cause_of);
    let others = finding.causes.iter().filter(|cause| Some(**cause) != own);
    let others = Vec::from_iter(others.map(ToString::to_string)).join(", ");
    let others = (!others.is_empty()).then(|| format!("Causes in other rounds: {others}."));
    finding.advice.iter().cloned().chain(others).reduce(|remedy, others| remedy + " " + &others)
}

/// Returns the faults of a finding's trial: `SIGKILL (billing after a commit); fails on 3 of 4 seeds`.
fn trigger(Finding { attempt, origin, rate, .. }: &Finding) -> String {
    let faults = Vec::from_iter(attempt.injections().map(ToString::to_string));
    let text = match faults.len() {
        0 => condition(&[]),
        1..=MAX_BLAMED => faults.join(", and then "),
        _ => {
            let others = count(attempt.rounds.len() - 1, "other round");
            format!("{}, among {others}", attempt.rounds[origin.round].describe())
        }
    };
    text + &format!("; fails on {} of {}", rate.failures, count(rate.trials as usize, "seed"))
}

/// Returns the report of a check that has ended with the serial run of this group or caller.
fn with_breach(report: CheckReport, of: &str, breach: &Breach) -> CheckReport {
    let (what, differences, remedy) = breach.describe();
    let (title, under) = (format!("{of} {what}"), condition(&[]));
    let claim = report::Claim {
        name: format!("{of} keeps its contract"),
        of: of.to_owned(),
        symptom: Symptom::Unmet,
        required: true,
        status: Status::Violated,
        severity: Some(Severity::Failure),
        observed: title.clone(),
        extent: format!("under {under}"),
        held: 0,
    };
    let finding = report::Finding {
        title: title.clone(),
        claim: Some(0),
        symptom: Some(Symptom::Unmet),
        status: Status::Violated,
        severity: Severity::Failure,
        reason: None,
        cause: None,
        under: vec![under],
        seen_with: Vec::new(),
        rounds: 1,
        trigger: "a serial run: one member, and one record at a time".into(),
        seed: report.seed,
        violation: Some(count(differences.len(), "difference")),
        at: None,
        evidence: differences.to_vec(),
        location: None,
        advice: Some(remedy.into()),
        file: None,
        command: None,
    };
    CheckReport {
        headline: title,
        claims: vec![claim],
        findings: vec![finding],
        matrix: Default::default(),
        ..report
    }
}
