//! Runs one seed of a hunt with the copy's binary, in a separate process, because a mutant may spin or exhaust memory.

use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
    process::Command,
};

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::switch::{REACHED, VARIABLE};

/// Limits the CPU time and the memory of a seed, runs it, and prints its CPU time.
const SHELL: &str = r#"ulimit -t "$1"; ulimit -v 8000000; shift; "$@"; times"#;
const SEED_CPU_SECONDS: &str = "60";
const SHRINK_CPU_SECONDS: &str = "600";

/// The copy's `retrial` binary.
pub struct Program {
    /// Its file.
    pub path: PathBuf,
}

/// What a hunt can target.
pub struct Targets {
    /// The names of the general campaigns.
    pub campaigns: Vec<String>,
    /// The numbers and names of the historical bugs.
    pub historical: Vec<(String, String)>,
}

/// One seed of one campaign or historical bug.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Seed {
    /// The name that `retrial hunt` takes.
    pub target: String,
    /// The seed.
    pub number: u64,
}

/// The result of a seed.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct Run {
    /// The number of trials: the plan, and the variations that ran.
    pub trials: u64,
    /// CPU time of the process.
    pub seconds: f64,
    /// The mutants that it reached.
    pub places: BTreeSet<String>,
    /// Its first anomaly.
    pub find: Option<Find>,
    /// The steps of the shrunk plan, if shrinking was requested.
    pub steps: Option<u64>,
}

/// An anomaly.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Find {
    /// A guarantee, an invariant, or `crash`, `no-progress` and the like.
    pub checker: String,
    /// The cause of a violated guarantee; `None` for other anomalies.
    pub cause: Option<String>,
    /// Its description.
    pub what: String,
}

impl Program {
    /// Returns what `retrial hunt --list` names.
    ///
    /// # Errors
    /// If the program does not start.
    pub fn targets(&self) -> Result<Targets, String> {
        let output = Command::new(&self.path).args(["hunt", "--list"]).output();
        let output = output.map_err(|error| format!("{}: {error}", self.path.display()))?;
        let text = String::from_utf8_lossy(&output.stdout);
        let [campaigns, _, historical] = text.split("\n\n").collect::<Vec<_>>()[..] else {
            return Err(format!("`hunt --list` does not have three parts:\n{text}"));
        };
        let campaigns = rows(campaigns).map(|(name, _)| name).collect();
        Ok(Targets { campaigns, historical: rows(historical).collect() })
    }

    /// Runs a seed with this mutant enabled, or with none.
    pub fn run(&self, seed: &Seed, mutant: Option<&str>) -> Run {
        self.hunt(seed, mutant, SEED_CPU_SECONDS, &["--no-shrink"])
    }

    /// Like [`Self::run`], but also shrinks the finding and writes it into `dir`.
    pub fn shrink(&self, seed: &Seed, mutant: Option<&str>, dir: &Path) -> Run {
        // An existing journal belongs to another build.
        let _ = std::fs::remove_dir_all(dir);
        self.hunt(seed, mutant, SHRINK_CPU_SECONDS, &["--out", &dir.to_string_lossy()])
    }

    fn hunt(&self, seed: &Seed, mutant: Option<&str>, seconds: &str, options: &[&str]) -> Run {
        let output = Command::new("sh")
            .args(["-c", SHELL, "sh", seconds])
            .arg(&self.path)
            .args(["hunt", &seed.target, "--seeds", &seed.number.to_string()])
            .args(["--json", "--jobs", "1"])
            .args(options)
            .env(VARIABLE, mutant.unwrap_or_default())
            .output()
            .expect("the system has a shell");
        read(&String::from_utf8_lossy(&output.stdout), &String::from_utf8_lossy(&output.stderr))
    }
}

/// Returns the first two words of each line below a heading.
fn rows(list: &str) -> impl Iterator<Item = (String, String)> {
    list.lines().skip(1).filter_map(|line| {
        let mut words = line.split_whitespace().map(str::to_owned);
        words.next().zip(words.next())
    })
}

/// Reads what the shell printed: the journal, a line for each shrunk finding, and two lines of times.
pub(crate) fn read(out: &str, err: &str) -> Run {
    let lines: Vec<Value> = out.lines().flat_map(serde_json::from_str).collect();
    let places = err.lines().filter_map(|line| line.strip_prefix(REACHED)).map(str::to_owned);
    let run = Run {
        trials: 1,
        seconds: out.lines().last().unwrap_or_default().split(' ').filter_map(seconds).sum(),
        places: places.collect(),
        steps: lines.get(1).and_then(|shrunk| shrunk["steps"].as_u64()),
        find: None,
    };
    let Some(summary) = lines.first().map(|journal| &journal["summary"]) else {
        let what = err.lines().rfind(|line| !line.starts_with(REACHED)).unwrap_or_default();
        let find = Find { checker: "no-end".to_owned(), cause: None, what: what.to_owned() };
        return Run { find: Some(find), ..run };
    };
    let find = summary["found"].get(0).map(|found| find(&found["find"]));
    Run { trials: summary["trials"].as_u64().unwrap_or(1), find, ..run }
}

/// Reads `1m2.5s`.
fn seconds(time: &str) -> Option<f64> {
    let (minutes, seconds) = time.strip_suffix('s')?.split_once('m')?;
    Some(60.0 * minutes.parse::<f64>().ok()? + seconds.replace(',', ".").parse::<f64>().ok()?)
}

fn find(find: &Value) -> Find {
    let anomaly = &find["anomaly"];
    let kind = anomaly.as_object().and_then(|kinds| kinds.keys().next()).map(String::as_str);
    let checker = anomaly["violated"][0].as_str().or(anomaly["invariant"].as_str());
    Find {
        checker: checker.or(kind).or(anomaly.as_str()).unwrap_or_default().to_owned(),
        cause: anomaly["violated"][1].as_str().map(str::to_owned),
        what: find["what"].as_str().unwrap_or_default().to_owned(),
    }
}
