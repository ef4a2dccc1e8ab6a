//! Formats the results as a Markdown table, and compares them with the saved ones.

use std::fmt;

use crate::search::{Hit, Search};

/// A bug fails the benchmark if a finding takes more than this many times the saved number of trials.
const MAX_SLOWDOWN: u64 = 5;
/// The lower bound for the saved number of trials. A hunt needs about this many to visit each campaign once, so smaller
/// numbers only reflect the order of the campaigns.
const MIN_TRIALS: u64 = 60;

/// The header of the table.
pub const HEAD: &str = "\
| bug | first finding: trials | CPU-seconds | trials per finding | checker | cause | steps | shrinking: CPU-seconds | coverage |
|---|---|---|---|---|---|---|---|---|";

/// The results for one mutant or historical bug.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Row {
    pub name: String,
    pub search: Search,
    /// The causes that count as a correct diagnosis; `None` for a historical bug, whose scenario checks its cause.
    pub causes: Option<Vec<String>>,
    /// The steps of the first finding's shrunk plan, and the CPU time for that.
    pub shrunk: Option<(u64, f64)>,
    /// The fraction of seeds that reach the mutant.
    pub reached: Option<f64>,
}

/// How well a finding identifies the bug.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Diagnosis {
    /// A correct cause, or an invariant or assertion that names the component's bug directly.
    Right,
    /// The symptom alone.
    NoCause,
    /// An incorrect cause.
    Wrong,
}

impl Row {
    /// Rates the first finding; `None` if there is none.
    pub fn diagnosis(&self) -> Option<Diagnosis> {
        let find = &self.search.hits.first()?.find;
        Some(match (&find.cause, &self.causes) {
            (None, _) if matches!(&*find.checker, "no-progress" | "no-end") => Diagnosis::NoCause,
            (Some(cause), _) if cause == "unexplained" => Diagnosis::NoCause,
            (Some(cause), Some(causes)) if !causes.contains(cause) => Diagnosis::Wrong,
            _ => Diagnosis::Right,
        })
    }

    /// No finding counts as half a finding.
    fn trials_per_finding(&self) -> u64 {
        2 * self.search.trials / (2 * self.search.hits.len() as u64).max(1)
    }

    /// Returns a message if the bug is several times harder to find than in the saved table, or is now misdiagnosed.
    pub fn has_become_harder(&self, kept: &str) -> Option<String> {
        let Some(row) = kept.lines().find(|line| line.starts_with(&format!("| {} |", self.name)))
        else {
            return Some(format!(
                "{} has no saved result: run the benchmark with --keep",
                self.name
            ));
        };
        if self.diagnosis() == Some(Diagnosis::Wrong) && !row.contains("**") {
            return Some(format!("{} is now diagnosed with a wrong cause", self.name));
        }
        let cell = row.split('|').nth(4)?;
        let was: u64 = cell.trim().trim_start_matches("about ").parse().ok()?;
        let now = self.trials_per_finding();
        (now > MAX_SLOWDOWN * was.max(MIN_TRIALS))
            .then(|| format!("{} takes {now} trials per finding, up from {was}", self.name))
    }
}

impl fmt::Display for Row {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "| {} | ", self.name)?;
        let each = self.trials_per_finding();
        match self.search.hits.first() {
            None => write!(f, "**none in {}** | | about {each} | | |", self.search.trials)?,
            Some(Hit { find, trials, seconds, .. }) => {
                write!(f, "{trials} | {seconds:.0} | {each} | {} | ", find.checker)?;
                let cause = find.cause.as_deref().unwrap_or_default();
                match self.diagnosis() {
                    Some(Diagnosis::Wrong) => write!(f, "{cause} (**wrong**) |")?,
                    Some(Diagnosis::NoCause) => write!(f, "**none** |")?,
                    _ => write!(f, "{cause} |")?,
                }
            }
        }
        match self.shrunk {
            Some((steps, seconds)) => write!(f, " {steps} | {seconds:.0} |")?,
            None => write!(f, " | |")?,
        }
        match self.reached {
            Some(share) => write!(f, " {:.1} % |", 100.0 * share),
            None => write!(f, " |"),
        }
    }
}

/// Returns a summary, followed by the rows as a table.
pub fn section(rows: &[Row], what: &str) -> String {
    if rows.is_empty() {
        return String::new();
    }
    let lines: String = rows.iter().map(|row| format!("{row}\n")).collect();
    format!("\n{}\n\n{HEAD}\n{lines}", totals(rows, what))
}

fn totals(rows: &[Row], what: &str) -> String {
    let firsts: Vec<&Hit> = rows.iter().filter_map(|row| row.search.hits.first()).collect();
    let reported = |diagnosis| rows.iter().filter(|row| row.diagnosis() == Some(diagnosis)).count();
    let mut text = format!(
        "Of {} {what} {} were found, at a median of {:.0} trials and {:.0} CPU-seconds. \
         The first finding has the right cause for {}, no cause for {}, and a wrong one for {}.",
        rows.len(),
        firsts.len(),
        median(firsts.iter().map(|hit| hit.trials as f64)),
        median(firsts.iter().map(|hit| hit.seconds)),
        reported(Diagnosis::Right),
        reported(Diagnosis::NoCause),
        reported(Diagnosis::Wrong),
    );
    let shrunk: Vec<(u64, f64)> = rows.iter().filter_map(|row| row.shrunk).collect();
    if !shrunk.is_empty() {
        text.push_str(&format!(
            " Shrinking leaves a median of {:.0} steps, and takes a median of {:.0} CPU-seconds.",
            median(shrunk.iter().map(|(steps, _)| *steps as f64)),
            median(shrunk.iter().map(|(_, seconds)| *seconds)),
        ));
    }
    text
}

fn median(values: impl Iterator<Item = f64>) -> f64 {
    let mut values: Vec<f64> = values.collect();
    values.sort_by(f64::total_cmp);
    values.get(values.len() / 2).copied().unwrap_or_default()
}
