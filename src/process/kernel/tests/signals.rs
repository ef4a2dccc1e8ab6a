//! Signals, the family of processes, threads and timers. The checks are in `signals.c`.
#![allow(clippy::disallowed_methods, reason = "the tests build and run real programs")]

use std::{fs, process::Command, sync::LazyLock};

use super::{Ran, run_program};
use crate::Termination;

static CHECKS: LazyLock<String> = LazyLock::new(|| {
    let binary = std::env::current_exe().unwrap().with_extension("signals");
    let source = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/signals.c");
    let built = Command::new("cc").args(["-w", "-pthread", source, "-o"]).arg(&binary).status();
    assert!(built.unwrap().success());
    binary.to_str().unwrap().to_owned()
});

fn run_check(seed: u64, check: &str) -> Ran {
    run_program(seed, &CHECKS, &[check])
}

/// Requires a check to pass on the host, and in several schedules on a machine, where it must also repeat.
fn passes_as_on_linux(check: &str) {
    let native = Command::new(&*CHECKS).arg(check).output().unwrap();
    assert_eq!(String::from_utf8_lossy(&native.stdout), "done\n", "on the host");
    for seed in 1..=4 {
        let ran = run_check(seed, check);
        assert_eq!(
            (&*ran.printed, &ran.termination),
            ("done\n", &Termination::Exited(0)),
            "{seed}"
        );
        assert_eq!(ran, run_check(seed, check));
    }
}

#[test]
fn an_interrupted_call_restarts_or_fails() {
    passes_as_on_linux("restart");
}

#[test]
fn a_handler_learns_where_its_signal_came_from() {
    passes_as_on_linux("origins");
}

#[test]
fn a_wait_has_a_mask_of_its_own() {
    passes_as_on_linux("masks");
}

#[test]
fn signals_can_be_read_and_waited_for() {
    passes_as_on_linux("waits");
}

#[test]
fn timers_expire() {
    passes_as_on_linux("timers");
}

#[test]
fn processes_have_groups_sessions_and_pidfds() {
    passes_as_on_linux("groups");
    passes_as_on_linux("pidfds");
}

#[test]
fn a_process_stops_and_continues() {
    passes_as_on_linux("stops");
}

#[test]
fn orphans_are_adopted() {
    passes_as_on_linux("orphans");
}

#[test]
fn threads_are_cancelled_die_with_locks_and_call_execve() {
    passes_as_on_linux("threads");
}

#[test]
fn clocks_and_priorities_are_those_of_linux() {
    passes_as_on_linux("settings");
}

#[test]
fn timers_that_nobody_hears_do_not_stop_time() {
    let ran = run_check(1, "unheard_timers");
    assert_eq!((&*ran.printed, ran.ended / 1000), ("done\n", 1000));
}

#[test]
fn the_clock_runs_faster_while_a_thread_spins_on_it() {
    assert_eq!(run_check(1, "spins").printed, "done\n");
}

#[test]
fn a_daemon_does_not_outlive_its_program() {
    assert_eq!(run_check(1, "daemon_stays").printed, "done\n");
    let processes = fs::read_dir("/proc").unwrap().flatten();
    let mut commands = processes.filter_map(|entry| fs::read(entry.path().join("cmdline")).ok());
    let own = format!("{}\0daemon_stays\0", *CHECKS);
    assert!(!commands.any(|command| command == own.as_bytes()));
}

#[test]
fn a_deadlock_and_a_stop_are_named() {
    assert_eq!(
        run_check(1, "deadlock").printed,
        "[is deadlocked, or waits for ever on purpose \
         (thread 100 waits for a lock or condition, thread 101 waits for a pipe)]"
    );
    assert_eq!(
        run_check(1, "stop_self").printed,
        "[is stopped by a signal, and nothing can continue it (thread 100 is stopped)]"
    );
}
