//! Runs programs that every Linux system has.

#![cfg_attr(not(target_arch = "x86_64"), allow(dead_code, reason = "the fast path is x86-64 only"))]

use std::{ffi::OsString, path::Path, time::Duration};

use crate::{
    ClockPage, ExitStatus, ExternalFiles, Filter, Launch, NoopConditions, Notification, Rule,
    Supervisor, Syscall,
};

const FIRST_VIRTUAL_FD: u32 = 600;

fn start(program: &str, arguments: &[&str], intercepted: &[i64]) -> Supervisor {
    let rules = (0..1000).map(|number| {
        let rule = match i64::from(number) {
            libc::SYS_write => Rule::InterceptVirtualOrStdio(0),
            libc::SYS_execve => Rule::Intercept,
            number if intercepted.contains(&number) => Rule::Intercept,
            _ => Rule::Allow,
        };
        (number, rule)
    });
    let filter = Filter { rules: rules.collect(), first_virtual_fd: FIRST_VIRTUAL_FD };
    let arguments: Vec<OsString> =
        [&[program], arguments].concat().into_iter().map(OsString::from).collect();
    let launch = Launch {
        program: Path::new(program),
        arguments: &arguments,
        environment: &[("LC_ALL".into(), "C".into())],
        root: None,
        directory: Path::new("/"),
        writable: &["/dev/null".into()],
        max_file_bytes: 1 << 20,
        filter: &filter,
    };
    Supervisor::start(&launch).expect("this kernel can do it")
}

fn next_call(supervisor: &mut Supervisor) -> Option<Syscall> {
    match supervisor.next(Duration::from_secs(20)).unwrap().expect("something happens") {
        Notification::Syscall(call) => Some(call),
        Notification::Exited(_) => None,
    }
}

/// Runs the program to its end, and returns what it printed.
fn output(mut supervisor: Supervisor, clock: ClockPage) -> (String, ExitStatus) {
    let first = supervisor.first();
    supervisor.set_clock(clock);
    let mut printed = Vec::new();
    while let Some(call) = next_call(&mut supervisor) {
        match i64::from(call.number) {
            libc::SYS_execve => {
                assert!(supervisor.execve(&call, &(&call).into(), first, [7; 16]).unwrap());
            }
            libc::SYS_write => {
                let mut bytes = vec![0; call.arguments[2] as usize];
                crate::memory::read(first, call.arguments[1], &mut bytes).unwrap();
                printed.extend(bytes);
                supervisor.complete(&call, call.arguments[2] as i64).unwrap();
            }
            _ => supervisor.pass_through(&call).unwrap(),
        }
    }
    let exit = supervisor.exit_status(supervisor.first()).unwrap();
    (String::from_utf8(printed).unwrap(), exit)
}

#[test]
#[ignore = "needs Linux 5.15 and ptrace"]
fn a_program_reads_the_clock_that_it_is_given() {
    let clock =
        ClockPage { monotonic: 5_000_000_000, wall_offset: 1_767_225_600_000_000_000, step: 1 };
    let date = start("/bin/date", &["-u", "+%F %T"], &[]);
    assert_eq!(output(date, clock), ("2026-01-01 00:00:05\n".to_owned(), ExitStatus::Code(0)));
}

#[test]
#[ignore = "needs Linux 5.15 and ptrace"]
fn a_program_writes_only_where_it_may() {
    let shell = start("/bin/sh", &["-c", "echo hello > /retrial-was-here; exit 3"], &[]);
    let (printed, exit) = output(shell, ClockPage::default());
    assert!(printed.contains("cannot create /retrial-was-here"), "{printed}");
    assert_ne!(exit, ExitStatus::Code(0));
}

#[test]
#[ignore = "needs Linux 5.15 and ptrace"]
fn a_dropped_supervisor_leaves_no_process() {
    let mut sleeper = start("/bin/sleep", &["1000"], &[libc::SYS_clock_nanosleep]);
    let process = sleeper.first();
    let call = next_call(&mut sleeper).unwrap();
    assert!(sleeper.execve(&call, &(&call).into(), process, [0; 16]).unwrap());
    let sleeps = next_call(&mut sleeper).unwrap();
    assert_eq!(i64::from(sleeps.number), libc::SYS_clock_nanosleep);
    drop(sleeper);
    assert!(!Path::new(&format!("/proc/{process}")).exists());
}

#[test]
#[ignore = "needs Linux 5.15 and ptrace"]
fn a_program_that_does_not_exist_is_an_error() {
    let mut nothing = start("/no/such/program", &[], &[]);
    let process = nothing.first();
    let call = next_call(&mut nothing).unwrap();
    assert!(!nothing.execve(&call, &(&call).into(), process, [0; 16]).unwrap());
    assert_eq!(next_call(&mut nothing), None);
    assert_eq!(nothing.exit_status(nothing.first()).unwrap(), ExitStatus::Code(127));
}

/// Makes a shell stat a path 100 times, and returns how many of those calls were intercepted.
fn intercepted_stats(path: &str, external: &ExternalFiles, free_calls: u64) -> usize {
    let script = format!("for i in {}; do [ -d {path} ]; done; exit 0", "x ".repeat(100));
    let mut shell = start("/bin/sh", &["-c", &script], &[libc::SYS_newfstatat]);
    let process = shell.first();
    shell.set_external(external).unwrap();
    let call = next_call(&mut shell).unwrap();
    assert!(shell.execve(&call, &(&call).into(), process, [0; 16]).unwrap());
    let mut intercepted = 0;
    while let Some(call) = next_call(&mut shell) {
        let mut asked = vec![0; path.len() + 1];
        crate::memory::read(process, call.arguments[1], &mut asked).unwrap();
        if asked.strip_suffix(&[0]) == Some(path.as_bytes()) {
            intercepted += 1;
            shell.set_free_calls(free_calls);
            shell.patch_call_site(process, &call);
        }
        shell.pass_through(&call).unwrap();
    }
    assert_eq!(shell.exit_status(shell.first()).unwrap(), ExitStatus::Code(0));
    intercepted
}

#[test]
#[ignore = "needs Linux 5.15 and ptrace"]
#[cfg(target_arch = "x86_64")]
fn the_fast_path_stats_external_files_while_it_has_free_calls() {
    let except = &[Path::new("/dev/"), Path::new("/etc")];
    let old = ExternalFiles { except, before: u64::MAX, devices: &[] };
    for path in ["/usr", "/no/such/folder", "/et", "usr", "/etc"] {
        assert_eq!(intercepted_stats(path, &old, 1000), 1, "{path}");
    }
    for path in ["/dev/null", "/etc/missing", "//missing", "/./missing", "missing"] {
        assert_eq!(intercepted_stats(path, &old, 1000), 100, "{path}");
    }
    assert_eq!(intercepted_stats("/usr", &old, 10), 10);
    let devices = &[rustix::fs::stat("/usr").unwrap().st_dev];
    assert_eq!(intercepted_stats("/usr", &ExternalFiles { devices, ..old }, 1000), 100);
    assert_eq!(intercepted_stats("/usr", &ExternalFiles { before: 0, ..old }, 1000), 100);
}

/// Makes Perl issue a call 100 times, and returns how many were intercepted and how many took the fast path.
fn intercepted_and_noop(
    number: i64,
    arguments: &str,
    conditions: Option<NoopConditions>,
) -> (u64, u64) {
    let script = format!("syscall({number}, {arguments}) for 1..100");
    let mut perl = start("/usr/bin/perl", &["-e", &script], &[number]);
    let process = perl.first();
    perl.set_external(&ExternalFiles { except: &[], before: 0, devices: &[] }).unwrap();
    let call = next_call(&mut perl).unwrap();
    assert!(perl.execve(&call, &(&call).into(), process, [0; 16]).unwrap());
    perl.set_free_calls(2);
    perl.set_noop(conditions);
    let mut intercepted = 0;
    while let Some(call) = next_call(&mut perl) {
        if call.arguments[0] == 4096 {
            intercepted += 1;
            perl.patch_call_site(process, &call);
        }
        perl.pass_through(&call).unwrap();
    }
    (intercepted, perl.take_noop_calls().map_or(0, |calls| calls.count))
}

#[test]
#[ignore = "needs Perl"]
#[cfg(target_arch = "x86_64")]
fn the_fast_path_handles_noop_calls_under_the_given_conditions() {
    let conditions =
        NoopConditions { until: 1000, call_time: 10, thread: 7, free_calls: 2, awaited: &[8, 12] };
    let gettid = |conditions| intercepted_and_noop(libc::SYS_gettid, "4096", conditions);
    assert_eq!(gettid(Some(conditions)), (1, 99));
    assert_eq!(gettid(Some(NoopConditions { until: 300, ..conditions })), (71, 29));
    assert_eq!(gettid(None), (100, 0));
    let futex = |operation: i32, awaited| {
        let arguments = format!("4096, {operation}, 1");
        intercepted_and_noop(
            libc::SYS_futex,
            &arguments,
            Some(NoopConditions { awaited, ..conditions }),
        )
    };
    let wake = libc::FUTEX_WAKE | libc::FUTEX_PRIVATE_FLAG;
    assert_eq!(futex(wake, &[8, 12]), (1, 99));
    for awaited in [&[4096, 8][..], &[8, 4096], &[8; 1000]] {
        assert_eq!(futex(wake, awaited), (100, 0));
    }
    assert_eq!(futex(libc::FUTEX_WAKE, &[]), (100, 0));
}
