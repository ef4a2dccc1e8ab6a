//! Runs programs that every Linux system has.

#![cfg_attr(not(target_arch = "x86_64"), allow(dead_code, reason = "the fast path is x86-64 only"))]

use std::{ffi::OsString, path::Path, time::Duration};

use crate::{Call, ClockPage, Exit, Filter, Foreign, Happening, Launch, Quiet, Rule, Supervisor};

const FIRST_KEPT: u32 = 600;

fn start(program: &str, arguments: &[&str], held: &[i64]) -> Supervisor {
    let rules = (0..1000).map(|number| {
        let rule = match i64::from(number) {
            libc::SYS_write => Rule::HoldKeptOrStandard(0),
            libc::SYS_execve => Rule::Hold,
            number if held.contains(&number) => Rule::Hold,
            _ => Rule::Run,
        };
        (number, rule)
    });
    let filter = Filter { rules: rules.collect(), first_kept: FIRST_KEPT };
    let arguments: Vec<OsString> =
        [&[program], arguments].concat().into_iter().map(OsString::from).collect();
    let launch = Launch {
        program: Path::new(program),
        arguments: &arguments,
        environment: &[("LC_ALL".into(), "C".into())],
        directory: Path::new("/"),
        writable: &["/dev/null".into()],
        largest_file: 1 << 20,
        filter: &filter,
    };
    Supervisor::start(&launch).expect("this kernel can do it")
}

fn next_call(supervisor: &mut Supervisor) -> Option<Call> {
    match supervisor.next(Duration::from_secs(20)).unwrap().expect("something happens") {
        Happening::Called(call) => Some(call),
        Happening::Ended(_) => None,
    }
}

/// Runs the program to its end, and returns what it printed.
fn output(mut supervisor: Supervisor, clock: ClockPage) -> (String, Exit) {
    let first = supervisor.first();
    supervisor.set_clock(clock);
    let mut printed = Vec::new();
    while let Some(call) = next_call(&mut supervisor) {
        match i64::from(call.number) {
            libc::SYS_execve => {
                assert!(supervisor.load(&call, first, [7; 16]).unwrap());
            }
            libc::SYS_write => {
                let mut bytes = vec![0; call.arguments[2] as usize];
                supervisor.read(first, call.arguments[1], &mut bytes).unwrap();
                printed.extend(bytes);
                supervisor.answer(&call, call.arguments[2] as i64).unwrap();
            }
            _ => supervisor.let_run(&call).unwrap(),
        }
    }
    let exit = supervisor.exit().unwrap().expect("it has ended");
    (String::from_utf8(printed).unwrap(), exit)
}

#[test]
#[ignore = "needs Linux 5.19 and ptrace"]
fn a_program_reads_the_clock_that_it_is_given() {
    let clock =
        ClockPage { monotonic: 5_000_000_000, wall_ahead: 1_767_225_600_000_000_000, step: 1 };
    let date = start("/bin/date", &["-u", "+%F %T"], &[]);
    assert_eq!(output(date, clock), ("2026-01-01 00:00:05\n".to_owned(), Exit::Code(0)));
}

#[test]
#[ignore = "needs Linux 5.19 and ptrace"]
fn a_program_writes_only_where_it_may() {
    let shell = start("/bin/sh", &["-c", "echo hello > /retrial-was-here; exit 3"], &[]);
    let (printed, exit) = output(shell, ClockPage::default());
    assert!(printed.contains("cannot create /retrial-was-here"), "{printed}");
    assert_ne!(exit, Exit::Code(0));
}

#[test]
#[ignore = "needs Linux 5.19 and ptrace"]
fn a_dropped_supervisor_leaves_no_process() {
    let mut sleeper = start("/bin/sleep", &["1000"], &[libc::SYS_clock_nanosleep]);
    let process = sleeper.first();
    let call = next_call(&mut sleeper).unwrap();
    assert!(sleeper.load(&call, process, [0; 16]).unwrap());
    let sleeps = next_call(&mut sleeper).unwrap();
    assert_eq!(i64::from(sleeps.number), libc::SYS_clock_nanosleep);
    drop(sleeper);
    assert!(!Path::new(&format!("/proc/{process}")).exists());
}

#[test]
#[ignore = "needs Linux 5.19 and ptrace"]
fn a_program_that_does_not_exist_is_an_error() {
    let mut nothing = start("/no/such/program", &[], &[]);
    let process = nothing.first();
    let call = next_call(&mut nothing).unwrap();
    assert!(!nothing.load(&call, process, [0; 16]).unwrap());
    assert_eq!(next_call(&mut nothing), None);
    assert_eq!(nothing.exit().unwrap(), Some(Exit::Code(127)));
}

/// Makes a shell stat a path 100 times, and returns how many of those calls were intercepted.
fn held_looks(path: &str, foreign: &Foreign, free_calls: u64) -> usize {
    let script = format!("for i in {}; do [ -d {path} ]; done; exit 0", "x ".repeat(100));
    let mut shell = start("/bin/sh", &["-c", &script], &[libc::SYS_newfstatat]);
    let process = shell.first();
    shell.set_foreign(foreign).unwrap();
    let call = next_call(&mut shell).unwrap();
    assert!(shell.load(&call, process, [0; 16]).unwrap());
    let mut held = 0;
    while let Some(call) = next_call(&mut shell) {
        let mut asked = vec![0; path.len() + 1];
        shell.read(process, call.arguments[1], &mut asked).unwrap();
        if asked.strip_suffix(&[0]) == Some(path.as_bytes()) {
            held += 1;
            shell.set_free_calls(free_calls);
            shell.shorten(process, &call);
        }
        shell.let_run(&call).unwrap();
    }
    assert_eq!(shell.exit().unwrap(), Some(Exit::Code(0)));
    held
}

#[test]
#[ignore = "needs Linux 5.19 and ptrace"]
#[cfg(target_arch = "x86_64")]
fn a_process_looks_at_foreign_files_itself_while_it_has_free_calls() {
    let by_path = Foreign { except: &[Path::new("/dev/"), Path::new("/etc")], before: 0 };
    for path in ["/usr", "/no/such/folder", "/et"] {
        assert_eq!(held_looks(path, &by_path, 1000), 1, "{path}");
    }
    for path in ["/etc", "/dev/shm", "//etc", "/./etc", "usr"] {
        assert_eq!(held_looks(path, &by_path, 1000), 100, "{path}");
    }
    assert_eq!(held_looks("/usr", &by_path, 10), 10);
    let by_age = Foreign { before: u64::MAX, ..by_path };
    assert_eq!(held_looks("usr", &by_age, 1000), 1);
    for path in ["/dev/null", "missing"] {
        assert_eq!(held_looks(path, &by_age, 1000), 100, "{path}");
    }
}

/// Makes Perl issue a call 100 times, and returns how many were intercepted and how many took the fast path.
fn held_and_quiet(number: i64, arguments: &str, terms: Option<Quiet>) -> (u64, u64) {
    let script = format!("syscall({number}, {arguments}) for 1..100");
    let mut perl = start("/usr/bin/perl", &["-e", &script], &[number]);
    let process = perl.first();
    perl.set_foreign(&Foreign { except: &[], before: 0 }).unwrap();
    let call = next_call(&mut perl).unwrap();
    assert!(perl.load(&call, process, [0; 16]).unwrap());
    perl.set_free_calls(2);
    perl.set_quiet(terms);
    let mut held = 0;
    while let Some(call) = next_call(&mut perl) {
        if call.arguments[0] == 4096 {
            held += 1;
            perl.shorten(process, &call);
        }
        perl.let_run(&call).unwrap();
    }
    (held, perl.take_quiet_calls().map_or(0, |calls| calls.count))
}

#[test]
#[ignore = "needs Perl"]
#[cfg(target_arch = "x86_64")]
fn a_process_answers_quiet_calls_itself_on_the_terms_that_it_is_given() {
    let terms = Quiet { until: 1000, call_time: 10, thread: 7, free_calls: 2, awaited: &[8, 12] };
    let gettid = |terms| held_and_quiet(libc::SYS_gettid, "4096", terms);
    assert_eq!(gettid(Some(terms)), (1, 99));
    assert_eq!(gettid(Some(Quiet { until: 300, ..terms })), (71, 29));
    assert_eq!(gettid(None), (100, 0));
    let futex = |operation: i32, awaited| {
        let arguments = format!("4096, {operation}, 1");
        held_and_quiet(libc::SYS_futex, &arguments, Some(Quiet { awaited, ..terms }))
    };
    let wake = libc::FUTEX_WAKE | libc::FUTEX_PRIVATE_FLAG;
    assert_eq!(futex(wake, &[8, 12]), (1, 99));
    for awaited in [&[4096, 8][..], &[8, 4096], &[8; 1000]] {
        assert_eq!(futex(wake, awaited), (100, 0));
    }
    assert_eq!(futex(libc::FUTEX_WAKE, &[]), (100, 0));
}
