//! Runs a scenario with its network messages recorded, and renders the runs as an HTML page.

use std::sync::Arc;

use retrial_history::Message;
use retrial_plan::Plan;
use retrial_report::viewer::{Catalogue, Link, Page, PageRun, Question};
use retrial_report::{Origin, Report};
use retrial_scenario::Scenario;
use retrial_trial::{run_trial_with_messages, run_trial_with_verdicts};

use super::{lessons, narration, scenarios::description};

/// A checked trial, and the messages sent on its network.
pub(super) type RecordedRun = (Report, Vec<Message>);

/// Runs and checks one trial.
pub(super) fn run_one(plan: &Arc<Plan>, variant: Option<&str>, seed: u64) -> RecordedRun {
    let (trial, messages) = run_trial_with_messages(plan, variant, seed);
    (Report::new(trial), messages)
}

/// Like [`run_one`], for a trial that gets no page. Keeping the messages would make it a tenth slower.
pub(super) fn run_without_messages(
    plan: &Arc<Plan>,
    variant: Option<&str>,
    seed: u64,
) -> RecordedRun {
    let (trial, verdicts) = run_trial_with_verdicts(plan, variant, seed);
    (Report::with(trial, &verdicts), Vec::new())
}

/// Like [`run_one`], and keeps what explains a difference between two runs of real programs.
pub(super) fn run_traced(plan: &Arc<Plan>, variant: Option<&str>, seed: u64) -> RecordedRun {
    let (trial, messages) = retrial_trial::run_traced(plan, variant, seed);
    (Report::new(trial), messages)
}

/// Runs a scenario and its variants.
pub(super) fn run_all(scenario: &Scenario) -> Vec<RecordedRun> {
    let variants =
        scenario.variants.iter().map(|variant| (Some(variant.id.as_str()), &variant.plan));
    let all = [(None, &scenario.plan)].into_iter().chain(variants);
    let all = all.map(|(variant, plan)| run_one(plan, variant, scenario.plan.run.seed));
    let mut all = Vec::from_iter(all);
    all.iter_mut().for_each(|(report, _)| narration::limit(scenario, report));
    all
}

/// Renders the page; in English if `language` is `None`.
pub(super) fn page(
    scenario: &Scenario,
    origin: &Origin,
    ran: &[RecordedRun],
    links: &[Link],
    language: Option<&Catalogue>,
) -> String {
    let shown = ran.iter().map(|(report, messages)| PageRun {
        report,
        origin,
        about: description(scenario, report.trial.variant.as_deref()),
        messages,
    });
    let next =
        lessons::next(&scenario.plan.name).first().map(|(_, it)| format!("retrial play {it}"));
    let page = Page { links, language, next_command: next.as_deref(), ..frame(scenario) };
    page.html(&shown.collect::<Vec<_>>())
}

/// Returns the texts of a scenario's page.
pub(super) fn frame(scenario: &Scenario) -> Page<'_> {
    Page {
        title: &scenario.title,
        summary: scenario.summary.as_deref(),
        takeaway: scenario.takeaway.as_deref(),
        question: scenario.predict.as_ref().map(|it| Question {
            ask: &it.ask,
            options: &it.options,
            answer: it.answer,
        }),
        links: &[],
        next_command: None,
        language: None,
    }
}
