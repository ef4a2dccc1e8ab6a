//! No argument of a system call makes a handler panic, hang, or fail the machine.

use std::{ops::Range, panic::catch_unwind};

use retrial_trap::Rule;
use syscalls::Sysno;

use super::{
    policy::{build_c, run_c},
    run_with_disk,
};
use crate::{Termination, calls};

/// The number of processes for each seed. Each makes up to 200 calls.
const PROCESSES: &str = "25";

/// Returns the numbers of the calls that may reach a handler, except for those that only end the caller.
fn intercepted() -> Vec<String> {
    let rules = calls::filter(true, true, true).rules;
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
        match catch_unwind(|| run_with_disk(seed, &binary, &arguments, seed % 2 == 1)) {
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

/// Sequences that are too long for chance to find.
#[test]
fn handlers_survive_extreme_values_that_take_effect_later() {
    let source = r#"
    #include <limits.h>
    #include <poll.h>
    #include <sys/epoll.h>
    #include <sys/time.h>
    #include <sys/timerfd.h>
    #include <time.h>
    void nothing(int unused) {}
    int main() {
        struct epoll_event event = {EPOLLIN};
        struct itimerspec left;
        struct stat status;
        long buffer[8];
        int ends[2], chain = epoll_create1(0), first = chain;
        sigaction(SIGALRM, &(struct sigaction) {.sa_handler = nothing}, 0);
        socketpair(AF_UNIX, SOCK_STREAM, 0, ends);
        int file = open("file", O_RDWR | O_CREAT, 0600);

        for (int i = 0; i < 500; i++) {
            int outer = epoll_create1(0);
            epoll_ctl(outer, EPOLL_CTL_ADD, chain, &event);
            epoll_ctl(chain, EPOLL_CTL_ADD, outer, &event);
            chain = outer;
        }
        epoll_ctl(first, EPOLL_CTL_ADD, chain, &event);
        epoll_wait(chain, &event, 1, 1);
        epoll_wait(first, &event, INT_MAX / 16, 1);

        long extremes[] = {0, 1L << 33, 18446744073, LONG_MAX, LONG_MIN};
        for (int i = 0; i < 5; i++) for (int flags = 0; flags < 2; flags++) for (int clock = 0; clock < 2; clock++) {
            struct timespec time = {extremes[i], 1};
            struct itimerspec settings[] = {{time, time}, {time, {0, 1}}, {{0, 1}, time}};
            for (int j = 0; j < 3; j++) {
                int timer = timerfd_create(clock, TFD_NONBLOCK);
                timer_t id;
                timer_create(clock, &(struct sigevent) {.sigev_notify = SIGEV_NONE}, &id);
                timerfd_settime(timer, flags, &settings[j], 0);
                timer_settime(id, flags, &settings[j], 0);
                usleep(1000);
                read(timer, buffer, 8);
                timerfd_gettime(timer, &left);
                timer_gettime(id, &left);
                timer_delete(id);
                close(timer);
            }
            setitimer(ITIMER_REAL, &(struct itimerval) {{extremes[i], 999999}, {0, 1000}}, 0);
            clock_nanosleep(clock, flags, &time, &left.it_value);
            getitimer(ITIMER_REAL, (void *) &left);
            alarm(1);
            setsockopt(ends[0], SOL_SOCKET, SO_RCVTIMEO, &time, sizeof time);
            read(ends[0], buffer, 8);
            alarm(1);
            ppoll(0, 0, &time, 0);
            alarm(0);
            futimens(file, (struct timespec[]) {time, time});
            fstat(file, &status);
            struct flock range = {F_WRLCK, flags ? SEEK_END : SEEK_SET, extremes[i], clock ? -1 : LONG_MAX};
            fcntl(file, F_SETLK, &range);
            fcntl(file, F_OFD_GETLK, &range);
            struct iovec vectors[] = {{buffer, extremes[i]}, {buffer, extremes[i]}, {buffer, extremes[i]}};
            writev(ends[0], vectors, 3);
            fcntl(ends[0], F_DUPFD, extremes[i] - 1);
        }
    }"#;
    assert_eq!(run_c(1, source, &[]).termination, Termination::Exited(0));
}

#[test]
#[ignore = "needs a minute"]
fn handlers_survive_more_hostile_arguments() {
    fuzz(3..25);
}
