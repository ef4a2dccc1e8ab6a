//! Decides how far the texts of a lesson apply to one of its trials, for the terminal and for all pages.

use std::sync::Arc;

use retrial_history::{EventId, TrialEvent};
use retrial_report::Report;
use retrial_scenario::Scenario;
use retrial_trial::run_trial;

use super::lessons;

/// Ends the narration of a lesson at the first click. A lesson that does not end as it expects, even without its clicks, has been
/// changed in another way, and gets no narration at all.
pub(super) fn limit(scenario: &Scenario, report: &mut Report) {
    if !scenario.is_lesson() {
        return;
    }
    let trial = &report.trial;
    let click = trial.history.events.iter().find(|event| match event.kind.trial() {
        Some(TrialEvent::Step { step, .. }) => trial.plan.steps[*step].clicked,
        _ => false,
    });
    let is_as_written = match click {
        Some(_) => run_trial(&Arc::new(trial.plan.without_clicks()), None, trial.seed).passed(),
        None => trial.passed(),
    };
    if !is_as_written {
        report.narration_end = EventId(0);
    } else if let Some(click) = click {
        report.narration_end = click.id;
    }
}

/// Returns the last paragraphs of a lesson in the terminal: its conclusion, and the way to the next lesson.
pub(super) fn ending(scenario: &Scenario, report: &Report) -> Vec<String> {
    let conclusion = match report.ends_as_written() {
        true => scenario.takeaway.clone(),
        false => Some(
            "This is not the run that the lesson describes, so its narration is left out.".into(),
        ),
    };
    let next =
        lessons::next(&scenario.plan.name).into_iter().filter(|_| scenario.exercise.is_none());
    let next = Vec::from_iter(next.map(|(text, number)| match number.starts_with('e') {
        true => format!("{text}: retrial play {number}."),
        false => format!("{text}: retrial run {number}."),
    }));
    conclusion.into_iter().chain((!next.is_empty()).then(|| next.join(" "))).collect()
}
