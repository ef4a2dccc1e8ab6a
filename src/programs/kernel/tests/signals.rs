//! Signals, the family of processes, threads and timers. The checks are in `signals.c`.
#![allow(clippy::disallowed_methods, reason = "the tests build and run real programs")]

use std::{fs, process::Command, sync::LazyLock};

use super::{
    Ran,
    descriptors::{check, check_as_on_linux},
    run_program,
};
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

#[test]
fn the_limit_on_cpu_time_counts_virtual_time() {
    check(
        r#"int warnings;
        void warn(int signal) { CHECK(clock() / CLOCKS_PER_SEC == 2 + warnings++); }
        int main() {
        struct rlimit limit; struct rusage used; int status;
        CHECK(!getrlimit(RLIMIT_CPU, &limit) && limit.rlim_max == RLIM_INFINITY);
        CHECK(!setrlimit(RLIMIT_CPU, &(struct rlimit) {2, 4}));
        EXPECT(EPERM, setrlimit(RLIMIT_CPU, &(struct rlimit) {2, 5}));
        CHECK(!prlimit(getpid(), RLIMIT_CPU, 0, &limit) && limit.rlim_cur == 2 && limit.rlim_max == 4);
        CHILD(for (;;) sched_yield());
        CHECK(wait(&status) > 0 && WTERMSIG(status) == SIGXCPU);
        CHILD(signal(SIGXCPU, warn); sleep(10); for (;;) sched_yield());
        CHECK(wait4(-1, &status, 0, &used) > 0 && WTERMSIG(status) == SIGKILL && used.ru_utime.tv_sec == 4);
    }"#,
    );
}

#[test]
fn a_loop_that_only_yields_takes_few_calls_and_delays_no_timer() {
    check(
        r#"#include <pthread.h>
        volatile long done, calls;
        void *spin(void *unused) { while (!done && ++calls < 30000) sched_yield(); }
        int main() {
        pthread_t thread; struct timespec start, end;
        for (int i = 0; i < 2; i++) pthread_create(&thread, 0, spin, 0);
        clock_gettime(CLOCK_MONOTONIC, &start);
        sleep(20);
        clock_gettime(CLOCK_MONOTONIC, &end);
        done = 1;
        CHECK(calls < 30000 && (end.tv_sec - start.tv_sec - 20) * 1000000000 + end.tv_nsec - start.tv_nsec < 3000000);
    }"#,
    );
}

#[test]
fn calls_cost_more_in_a_loop_that_never_blocks() {
    check(
        r#"long cost() { long start = clock(); for (int i = 0; i < 100; i++) gettid(); return (clock() - start) / 100; }
        int main() {
        for (int i = 0; i < 1100; i++) if (cost() > 5 && i < 900) return 1;
        CHECK(cost() >= 15);
        usleep(1000);
        CHECK(cost() == 5);
    }"#,
    );
}

#[test]
fn a_thread_starts_with_an_explicit_policy_or_affinity() {
    check_as_on_linux(
        r#"#include <pthread.h>
        void *policy(void *unused) { return (void *) (long) sched_getscheduler(0); }
        int main() {
        cpu_set_t cpus; sched_getaffinity(0, sizeof cpus, &cpus);
        for (int round = 0; round < 20; round++) {
            pthread_attr_t attributes; pthread_t thread; void *found;
            pthread_attr_init(&attributes);
            pthread_attr_setinheritsched(&attributes, PTHREAD_EXPLICIT_SCHED);
            pthread_attr_setschedpolicy(&attributes, SCHED_OTHER);
            if (round % 2) pthread_attr_setaffinity_np(&attributes, sizeof cpus, &cpus);
            CHECK(!pthread_create(&thread, &attributes, policy, 0) && !pthread_join(thread, &found) && !found);
        }
    }"#,
    );
}

#[test]
fn threads_have_names_and_mutexes_with_priority_inheritance() {
    check_as_on_linux(
        r#"#include <pthread.h>
        pthread_mutex_t mutex; volatile int owners, is_held;
        void *wait_for_it(void *unused) {
            char name[16];
            CHECK(pthread_mutex_trylock(&mutex) == EBUSY && pthread_mutex_timedlock(&mutex, &(struct timespec) {1}) == ETIMEDOUT);
            owners++;
            CHECK(!pthread_mutex_lock(&mutex) && !is_held);
            CHECK(!prctl(PR_GET_NAME, name) && !strcmp(name, "waiter"));
            owners++;
            usleep(20000);
        }
        int main() {
        pthread_mutexattr_t kind; pthread_t thread; char name[16];
        pthread_mutexattr_init(&kind);
        pthread_mutexattr_setprotocol(&kind, PTHREAD_PRIO_INHERIT);
        pthread_mutexattr_setrobust(&kind, PTHREAD_MUTEX_ROBUST);
        CHECK(!pthread_mutex_init(&mutex, &kind) && !pthread_mutex_lock(&mutex));
        is_held = 1;
        pthread_create(&thread, 0, wait_for_it, 0);
        CHECK(!pthread_setname_np(thread, "waiter") && !pthread_getname_np(thread, name, 16) && !strcmp(name, "waiter"));
        sigaction(SIGUSR1, &(struct sigaction) { .sa_handler = on_signal }, 0);
        do usleep(10000); while (owners < 1);
        pthread_kill(thread, SIGUSR1);
        usleep(10000);
        is_held = 0;
        CHECK(!pthread_mutex_unlock(&mutex));
        while (owners < 2) usleep(1000);
        CHECK(pthread_mutex_lock(&mutex) == EOWNERDEAD);
    }"#,
    );
}

#[test]
fn a_truncated_executable_ends_only_its_process() {
    check_as_on_linux(
        r#"#include <pthread.h>
        void *run(void *unused) { execl("./cut", "cut", NULL); exit(1); }
        int main(int count, char **words) {
        static char bytes[2000]; int file = creat("cut", 0755), status; pthread_t thread;
        write(file, bytes, read(open(words[0], O_RDONLY), bytes, sizeof bytes));
        close(file);
        setrlimit(RLIMIT_CORE, &(struct rlimit) {0, 0});
        CHILD(run(0));
        CHECK(wait(&status) > 0 && WIFSIGNALED(status));
        CHILD(pthread_create(&thread, 0, run, 0); pause());
        CHECK(wait(&status) > 0 && WIFSIGNALED(status));
    }"#,
    );
}
