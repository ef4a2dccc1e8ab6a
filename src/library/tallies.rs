//! Judges the seeds of a check together, once each of them has passed.

use std::{io::Write as _, sync::Arc};

use retrial_plan::Plan;
use retrial_report::Tally;
use retrial_trial::Job;
use retrial_verdicts::Trial;

use super::environment::{Test, is_single_seed};

/// A tally for each variant. A strategy may draw plans with different expectations, which get one each.
#[derive(Default)]
pub(super) struct Tallies(Vec<(Arc<Plan>, Tally)>);

impl Tallies {
    pub fn add(&mut self, job: &Job, trial: &Trial) {
        let known = self.0.iter().position(|(plan, tally)| {
            tally.variant == job.variant && plan.expectations == job.plan.expectations
        });
        let index = known.unwrap_or_else(|| {
            let mut tally = Tally::new(Arc::clone(&job.plan), job.variant.clone());
            // The check has made sure that there is an expectation or a predicate.
            (tally.is_exploratory, tally.is_repetition) = (true, is_single_seed());
            self.0.push((Arc::clone(&job.plan), tally));
            self.0.len() - 1
        });
        self.0[index].1.add(trial);
    }

    /// Says what random faults have reached.
    ///
    /// # Panics
    /// If the seeds of a variant fail together.
    #[track_caller]
    pub fn conclude(self, test: &Test) {
        for (plan, tally) in self.0 {
            let variant = tally.variant.as_ref().map(|id| format!(", variant {id}"));
            let name =
                format!("{}{}", test.name().unwrap_or(&plan.name), variant.unwrap_or_default());
            if !tally.passed() {
                let problems: String =
                    tally.problems().iter().map(|it| format!("\n{it}")).collect();
                test.fail_sweep(&format!("{name} failed over its seeds\n{problems}"));
            }
            if tally.has_chaos() && tally.is_sweep_of_faults() {
                let lines = tally.coverage().into_iter().map(|line| format!("{name} {line}\n"));
                // Unlike `eprintln!`, this is shown although the test passes.
                let _ = std::io::stderr().write_all(lines.collect::<String>().as_bytes());
            }
        }
    }
}
