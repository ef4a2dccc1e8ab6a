//! No argument of a system call makes a handler panic, hang, or fail the machine.

use std::{ops::Range, panic::catch_unwind};

use retrial_trap::Rule;
use syscalls::Sysno;

use super::{policy::build_c, run_program};
use crate::{Termination, calls};

/// The number of processes for each seed. Each makes up to 200 calls.
const PROCESSES: &str = "25";

/// Returns the numbers of the calls that may reach a handler, except for those that only end the caller.
fn intercepted() -> Vec<String> {
    let rules = calls::filter(true).rules;
    let is_decided = |call: &Sysno| {
        let first = rules.iter().find(|(number, _)| *number == call.id() as u32);
        matches!(first, Some((_, Rule::Allow | Rule::Errno(_))))
    };
    let ends = [Sysno::exit, Sysno::exit_group, Sysno::rt_sigreturn];
    let calls = Sysno::iter().filter(|call| !is_decided(call) && !ends.contains(call));
    calls.map(|call| call.id().to_string()).collect()
}

fn fuzz(seeds: Range<u64>) {
    let (_directory, binary) = build_c(include_str!("fuzz.c"));
    let numbers = intercepted();
    let mut failures = Vec::new();
    for seed in seeds {
        let text = seed.to_string();
        let mut arguments = vec![text.as_str(), PROCESSES];
        arguments.extend(numbers.iter().map(String::as_str));
        match catch_unwind(|| run_program(seed, &binary, &arguments)) {
            Ok(ran) if ran.termination == Termination::Exited(0) => {
                assert!(ran.printed.lines().count() > 500, "seed {seed} made few calls");
            }
            Ok(ran) => {
                let last = ran.printed.lines().last().unwrap_or_default();
                failures.push(format!("seed {seed}: {:?} after {last}", ran.termination));
            }
            Err(_) => failures.push(format!("seed {seed} panicked")),
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

#[test]
fn handlers_survive_hostile_arguments() {
    fuzz(0..3);
}

#[test]
#[ignore = "needs a minute"]
fn handlers_survive_more_hostile_arguments() {
    fuzz(3..50);
}
