//! Tests reports by snapshots of hand-written trials.

mod crowd;
mod data;
mod moments;
mod pages;
mod replicas;
mod sample;
mod sums;
mod verdicts;

pub(crate) use sample::lesson;

fn report(trial: &retrial_checker::Trial) -> super::Report {
    super::Report::new(trial.clone())
}

fn plain(text: &str) -> String {
    anstream::adapter::strip_str(text).to_string()
}
