//! Judges an exercise, for `retrial run` and `retrial play`.

use retrial_env::Lock;
use retrial_plan::{Expectation, Trigger};
use retrial_report::{Layout, Report, Tone, count, fit, interruptions, summarise};
use retrial_scenario::Scenario;
use retrial_trial::{run_trial, sweep};
use retrial_verdicts::Verdict;

use super::{controls, lessons};

/// Returns the seed whose trial decides an exercise: the first, in its order, that fails. If none does, it is the first of all.
pub(super) fn deciding_seed(scenario: &Scenario, threads: usize) -> u64 {
    let order = || scenario.exercise.iter().flat_map(|exercise| exercise.order(&scenario.seeds));
    let mut seeds = order();
    loop {
        let batch = Vec::from_iter(seeds.by_ref().take(threads));
        if batch.is_empty() {
            return order().next().unwrap_or(scenario.plan.run.seed);
        }
        let failed = Lock::new(Vec::new());
        let run = |seed: &u64| run_trial(&scenario.plan, None, *seed).passed();
        sweep(&batch, threads, run, |index, passed| {
            failed.lock().extend((!passed).then_some(index))
        });
        if let Some(index) = failed.into_inner().into_iter().min() {
            return batch[index];
        }
    }
}

/// Explains the trial of the deciding seed: what the student has done and achieved, or else the goals that it misses.
pub(super) fn feedback(scenario: &Scenario, report: &Report) -> Vec<String> {
    let trial = &report.trial;
    if !trial.passed() {
        let goals = trial.unmet().map(|result| {
            let goal = goal(&trial.plan.expectations[result.expectation]);
            match &result.verdict {
                Some(Verdict::Unknown { .. }) => format!("This run cannot show this goal: {goal}"),
                _ => format!("This goal is not met: {goal}"),
            }
        });
        // The remedy of a problem is for the author of a scenario.
        let problems = trial.problems.iter().map(|problem| problem.what.clone());
        let others = problems.chain(interruptions(trial));
        return goals.chain(others.map(|it| format!("{}.", it.trim_end_matches('.')))).collect();
    }
    let Some(exercise) = &scenario.exercise else { return Vec::new() };
    let settings = controls::of(scenario).into_iter().filter(|control| !control.value.is_empty());
    let settings = Vec::from_iter(settings.map(|control| control.describe()));
    let steps = Vec::from_iter(scenario.plan.steps.iter().map(|step| match step.trigger {
        Trigger::At(at) => format!("at {at}, {}", step.action),
        _ => step.action.to_string(),
    }));
    let mut sentences = Vec::new();
    sentences
        .extend((!settings.is_empty()).then(|| format!("Your settings: {}.", settings.join("; "))));
    if exercise.has_free_steps() {
        sentences.push(format!("Your steps: {}.", steps.join("; ")));
        sentences.extend(summarise(report));
    } else {
        sentences
            .extend(trial.plan.expectations.iter().filter_map(Expectation::say).map(str::to_owned));
    }
    sentences.extend(exercise.takeaway.clone());
    sentences
}

fn goal(expectation: &Expectation) -> String {
    expectation.say().map_or_else(|| retrial_report::expectation(expectation), str::to_owned)
}

/// Returns the last lines of `retrial run`, after the report of the deciding seed.
pub(super) fn result(scenario: &Scenario, report: &Report, layout: &Layout) -> String {
    let Some(exercise) = &scenario.exercise else { return String::new() };
    let mut lines = feedback(scenario, report);
    let head = if report.trial.passed() {
        let next = lessons::next(&scenario.plan.name).into_iter();
        lines.extend(next.map(|(text, number)| format!("{text}: retrial play {number}.")));
        Tone::Good.paint(&format!("Solved, on {}.", count(scenario.seeds.clone().count(), "seed")))
    } else {
        lines.push(format!("You may change {}.", exercise.permitted()));
        lines.extend(exercise.hints.first().map(|hint| format!("Hint: {hint}")));
        lines.extend(
            (exercise.hints.len() > 1).then(|| "The end of the file has further hints.".into()),
        );
        if lessons::find(scenario.file.as_ref()).is_some() {
            lines.push(format!(
                "Solve it with `retrial play {}`, or in a copy: `retrial list --copy course`.",
                scenario.file
            ));
        }
        Tone::Bad.paint(&format!("Not solved yet. The run above has seed {}.", report.trial.seed))
    };
    layout.finish(format!("\n{head}\n{}", fit(&lines.join("\n"), layout.width)))
}
