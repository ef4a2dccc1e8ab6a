//! `cargo bench --bench programs [-- [--variant=ID] FILE...]`: what the simulation adds to the CPU time of real programs.
//!
//! A scenario runs in virtual time and in real time, in turns. In real time only the programs count. Two parts of the
//! virtual run are set against that:
//!
//! - The programs with their held calls: their own time, and the time that `retrial` spends on them
//!   (`process/kernel/meter.rs`).
//! - The whole trial. It also has the brokers, the simulated clients, the checkers, the report and the start of `retrial`.
//!
//! Without files it takes the examples, as far as they are prepared (`examples/README.md`). Real time takes long: up to
//! eight minutes for each example.
#![allow(clippy::disallowed_methods, reason = "real processes, and what the system tells of them")]

use std::{
    env, fs, io,
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use rustix::process::{Pid, WaitId, WaitIdOptions, waitid};

/// How often a scenario runs in real time. It runs in virtual time before and after each of these.
const ROUNDS: usize = 3;

/// The unit of the times in `/proc`, in seconds.
const TICK: f64 = 0.01;

/// The CPU time of one run, in seconds.
struct Cost {
    retrial: f64,
    /// The part of `retrial` that starts the programs, answers their calls and ends them; 0 in real time.
    serving: f64,
    programs: f64,
}

fn main() -> io::Result<()> {
    let named = env::args().skip(1).filter(|argument| !argument.starts_with("--"));
    let mut files: Vec<PathBuf> = named.map(PathBuf::from).collect();
    if files.is_empty() {
        files = examples()?;
    }
    println!("| scenario | programs alone | with held calls | ratio | whole trial | ratio |");
    println!("|---|---|---|---|---|---|");
    for file in files {
        let name = file.parent().and_then(Path::file_name).unwrap_or_default().display();
        match compare(&file) {
            Ok(figures) => println!("| {name} | {figures} |"),
            Err(error) => eprintln!("{}: {error}", file.display()),
        }
    }
    Ok(())
}

fn examples() -> io::Result<Vec<PathBuf>> {
    let folders = fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("examples"))?;
    let entries = folders.flatten().flat_map(|folder| fs::read_dir(folder.path())).flatten();
    let mut files: Vec<PathBuf> = entries.flatten().map(|entry| entry.path()).collect();
    files.retain(|file| file.to_string_lossy().ends_with(".scenario.toml"));
    files.sort();
    Ok(files)
}

/// Returns the medians of a scenario, as cells of a table.
fn compare(file: &Path) -> io::Result<String> {
    let mut simulated = Vec::new();
    let mut real = Vec::new();
    for _ in 0..ROUNDS {
        simulated.push(run(file, &[])?);
        real.push(run(file, &["--real-time"])?);
        simulated.push(run(file, &[])?);
    }
    let alone = median(&real, |cost| cost.programs);
    let whole = median(&simulated, |cost| cost.retrial + cost.programs);
    let held = median(&simulated, |cost| cost.serving + cost.programs);
    if simulated.iter().any(|cost| cost.serving == 0.0) {
        return Err(io::Error::other("retrial did not log the time that it spent on programs"));
    }
    let cells = [held, whole].map(|time| format!("{time:.2} s | {:.2}", time / alone));
    Ok(format!("{alone:.2} s | {}", cells.join(" | ")))
}

fn median(costs: &[Cost], part: fn(&Cost) -> f64) -> f64 {
    let mut times: Vec<f64> = costs.iter().map(part).collect();
    times.sort_by(f64::total_cmp);
    times[(times.len() - 1) / 2].midpoint(times[times.len() / 2])
}

/// Runs one trial of the scenario, which must meet its expectations: a program that fails at once costs nothing.
fn run(file: &Path, options: &[&str]) -> io::Result<Cost> {
    let variant = env::args().find(|argument| argument.starts_with("--variant="));
    let mut retrial = Command::new(env!("CARGO_BIN_EXE_retrial"))
        .args(["run", variant.as_deref().unwrap_or("--variant=base"), "--seed", "1"])
        .args(options)
        .arg(file)
        .envs([("RETRIAL_LOG", "retrial_kernel::meter=debug"), ("NO_COLOR", "1")])
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()?;
    let log = io::read_to_string(retrial.stderr.take().expect("it is piped"))?;
    let logged = log.lines().filter_map(|line| line.split_once("cpu_seconds="));
    let serving = logged.flat_map(|(_, seconds)| seconds.parse::<f64>()).sum();
    // Linux keeps the CPU times of an ended process in /proc until its parent reads the exit code.
    waitid(WaitId::Pid(Pid::from_child(&retrial)), WaitIdOptions::EXITED | WaitIdOptions::NOWAIT)?;
    let status = fs::read_to_string(format!("/proc/{}/stat", retrial.id()))?;
    if !retrial.wait()?.success() {
        return Err(io::Error::other(format!("its trial failed {options:?}. Is it prepared?")));
    }
    // Behind the name are eleven other fields, and then the times of user and system: its own, and those of its children.
    let fields = status.rsplit(')').next().unwrap_or_default().split_whitespace();
    let ticks: Vec<f64> = fields.skip(11).take(4).flat_map(str::parse).collect();
    // Each of two times was rounded down, by half a tick on average.
    let seconds = |pair: &[f64]| (pair.iter().sum::<f64>() + 1.0) * TICK;
    Ok(Cost { retrial: seconds(&ticks[..2]), serving, programs: seconds(&ticks[2..]) })
}
