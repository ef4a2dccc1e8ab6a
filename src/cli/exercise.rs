//! Judges an exercise, for `retrial run` and `retrial play`.

use retrial_env::Lock;
use retrial_report::{Layout, Tone, count, fit};
use retrial_scenario::Scenario;
use retrial_trial::{run_trial, sweep};

use super::lessons;

/// Returns the first seed, in the order of the exercise, on which the scenario does not end as expected.
pub(super) fn first_failure(scenario: &Scenario, threads: usize) -> Option<u64> {
    let mut seeds = scenario.exercise.as_ref()?.order(&scenario.seeds);
    loop {
        let batch = Vec::from_iter(seeds.by_ref().take(threads));
        let failed = Lock::new(Vec::new());
        let run = |seed: &u64| run_trial(&scenario.plan, None, *seed).passed();
        sweep(&batch, threads, run, |index, passed| {
            failed.lock().extend((!passed).then_some(index))
        });
        match failed.into_inner().into_iter().min() {
            None if !batch.is_empty() => {}
            first => return first.map(|index| batch[index]),
        }
    }
}

/// Returns the last lines of `retrial run`.
pub(super) fn result(scenario: &Scenario, failure: Option<u64>, layout: &Layout) -> String {
    let Some(exercise) = &scenario.exercise else { return String::new() };
    let (head, lines) = match failure {
        None => {
            let seeds = count(scenario.seeds.clone().count(), "seed");
            (
                Tone::Good.paint(&format!("Solved, on {seeds}.")),
                Vec::from_iter(exercise.takeaway.clone()),
            )
        }
        Some(seed) => {
            let mut lines = vec![format!("You may change {}.", exercise.permitted())];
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
            (
                Tone::Bad.paint(&format!("Not solved yet: seed {seed} does not end as expected.")),
                lines,
            )
        }
    };
    layout.finish(format!("\n{head}\n{}", fit(&lines.join("\n"), layout.width)))
}
