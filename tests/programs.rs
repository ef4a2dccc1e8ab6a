//! Real programs on the machines of a simulated world. `examples/` has those that use a client of Kafka.

use std::{
    fs,
    io::{BufRead as _, BufReader, Write as _},
    net::TcpListener,
    path::{Path, PathBuf},
    process::{Command, Stdio},
    thread,
    time::Duration,
};

use retrial_history::{ClientEvent, ClusterEvent, EventKind, PROGRAM_FAILED, ProgramEvent};
use retrial_report::difference;
use retrial_scenario::Scenario;
use retrial_trial::run_trial;
use retrial_verdicts::{Trial, TrialEnd};

use crate::clients::environment::{self, require};

fn file() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/programs/charge.scenario.toml")
}

fn run(overrides: &[&str], seed: u64) -> Trial {
    run_with("", overrides, seed)
}

/// Runs the scenario with more tables at its end.
fn run_with(more: &str, overrides: &[&str], seed: u64) -> Trial {
    let file = file();
    let bytes = (fs::read_to_string(&file).unwrap() + more).into_bytes();
    let overrides: Vec<_> = overrides.iter().map(|change| (*change).to_owned()).collect();
    retrial_host::install();
    let scenario = Scenario::load_bytes("charge", &file.to_string_lossy(), &bytes, &overrides);
    run_trial(&scenario.unwrap_or_else(|problems| panic!("\n{problems}")).plan, None, seed)
}

/// Returns the program's output, the calls to the service, and how the program exited.
fn outputs(trial: &Trial) -> Vec<String> {
    let events = trial.history.events.iter();
    let outputs = events.filter_map(|event| match event.kind.program() {
        Some(ProgramEvent::Printed { line }) => Some(line.to_string()),
        Some(ProgramEvent::Called { request, has_worked, .. }) => {
            Some(format!("{request}, {}", if *has_worked { "done" } else { "failed" }))
        }
        _ => match event.kind.client() {
            Some(ClientEvent::Error { message, .. }) => Some(message.to_string()),
            _ => None,
        },
    });
    outputs.collect()
}

#[test]
#[ignore = "needs Python"]
fn a_program_lives_in_virtual_time_and_repeats_itself() {
    let trial = run(&[], 1);
    let outputs = outputs(&trial);
    let [calls @ .., after, end] = outputs.as_slice() else { panic!("{outputs:?}") };
    let charged = |number| format!("charged {number} 201");
    let called = || "POST /charges, done".to_owned();
    assert_eq!(calls, [called(), charged(0), called(), charged(1), called(), charged(2)]);
    // Three sleeps of 50 s, each with 1 s for the response.
    assert!(after.starts_with("after 153 s, with "), "{after}");
    assert!(end.starts_with("the program ended with exit code 3"), "{end}");
    assert_eq!(difference(&trial, &run(&[], 1)), None);
    assert_ne!(self::outputs(&run(&[], 2)), outputs, "another seed has other random numbers");
}

#[test]
#[ignore = "needs Python"]
fn a_service_that_fails_has_done_no_work() {
    let trial = run(&["services.payments.fails=1.0"], 1);
    let outputs = outputs(&trial);
    assert_eq!(outputs[0], "POST /charges, failed");
    let end = outputs.last().unwrap();
    assert!(end.contains("exit code 1") && end.contains("HTTP Error 500"), "{end}");
}

#[test]
#[ignore = "needs Python"]
fn a_service_that_rejects_a_call_has_done_no_work() {
    assert_eq!(outputs(&run(&["services.payments.status=409"], 1))[0], "POST /charges, failed");
}

#[test]
#[ignore = "needs Python"]
fn a_lost_response_is_reported_after_the_work() {
    let trial = run(&["services.payments.loses-responses=1.0"], 1);
    let outputs = outputs(&trial);
    assert_eq!(outputs[..2], ["POST /charges, done", "payments did not answer its call"]);
    let end = outputs.last().unwrap();
    assert!(end.contains("exit code 1") && end.contains("RemoteDisconnected"), "{end}");
}

#[test]
#[ignore = "needs Python"]
fn lookups_of_other_machines_fail_for_a_while() {
    let script = "import socket, time\nfor _ in range(3):\n socket.gethostbyname('shop')\n try: socket.gethostbyname('payments'); \
                  print('found')\n except OSError as error: print(error)\n time.sleep(10)";
    let program = format!("producers.shop.program=['python3', '-c', {script:?}]");
    let step = "[[step]]\nat = '5s'\ndo = 'fail-lookups'\nnode = 'shop'\nfor = '10s'";
    let outputs = outputs(&run_with(step, &[&program], 1));
    assert_eq!(outputs, ["found", "[Errno -3] Temporary failure in name resolution", "found"]);
}

#[test]
#[ignore = "needs Linux 5.15 and ptrace"]
fn a_program_first_starts_when_the_cluster_is_there() {
    let trial = run(&["producers.shop.program=['true']", "cluster.brokers=3"], 1);
    let before = trial.history.events.iter().take_while(|event| &*event.node != "shop");
    let serving = before
        .filter(|it| matches!(it.kind, EventKind::Cluster(ClusterEvent::BrokerUnfenced { .. })));
    assert_eq!(serving.count(), 3);
}

#[test]
#[ignore = "needs Linux 5.15 and ptrace"]
fn a_program_that_cannot_start_is_restarted_ever_more_slowly() {
    let restart = "producers.shop.app.restart-after=1s";
    let waits = "[[step]]\nwhen = 'error'\ndo = 'note'\n";
    let trial = run_with(waits, &["producers.shop.program=['false']", restart], 1);
    let failures = trial.history.events.iter().filter(|it| it.kind.is_error(PROGRAM_FAILED));
    let seconds: Vec<u64> = failures.map(|event| event.at / 1_000_000_000).collect();
    let pauses: Vec<u64> = seconds.windows(2).map(|pair| pair[1] - pair[0]).collect();
    assert_eq!(pauses[..9], [1, 1, 1, 2, 4, 8, 16, 30, 30]);
}

#[test]
#[ignore = "needs Python"]
fn a_program_that_never_starts_is_a_set_up_error_unless_a_fault_explains_it() {
    let missing = "producers.shop.program=['no-such-command']";
    for changes in [&[missing][..], &[missing, "producers.shop.app.restart-after=1s"]] {
        let trial = run(changes, 1);
        let TrialEnd::SetupFailed { what, .. } = &trial.end else { panic!("{:?}", trial.end) };
        assert!(what.contains("no-such-command could not be started"), "{what}");
        assert!(trial.virtual_time < Duration::from_secs(60), "{:?}", trial.virtual_time);
    }
    let crash = "[[step]]\nat = '1s'\ndo = 'crash'\nnode = 'payments'\n";
    let trial = run_with(crash, &["producers.shop.start='2s'"], 1);
    assert!(outputs(&trial).last().unwrap().contains("exit code 1"), "{:?}", outputs(&trial));
    assert_eq!(trial.end, TrialEnd::Finished);
}

#[test]
#[ignore = "needs Java"]
fn a_jvm_can_write_temporary_files_and_their_path_is_not_recorded() {
    require("a JDK", environment::run(Command::new("javac").arg("-version")));
    let script =
        "mkdir elsewhere && cd elsewhere && java -XX:TieredStopAtLevel=1 ../Temporary.java";
    let trial = run(&[&format!("producers.shop.program=['sh', '-c', '{script}']")], 1);
    assert_eq!(outputs(&trial), ["created"]);
}

/// Starts a server that echoes a line in upper case after a third of a real second, and returns its port.
#[allow(clippy::disallowed_methods, reason = "a real server")]
fn slow_server() -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    thread::spawn(move || {
        for stream in listener.incoming() {
            let mut stream = stream.unwrap();
            let mut line = String::new();
            BufReader::new(&stream).read_line(&mut line).unwrap();
            thread::sleep(Duration::from_millis(300));
            stream.write_all(line.to_uppercase().as_bytes()).unwrap();
        }
    });
    port
}

#[test]
#[ignore = "needs Python"]
fn a_real_server_is_reached_only_if_the_file_names_it() {
    let port = slow_server();
    let program = format!(
        "producers.shop.program=['python3', 'ask.py', 'localhost:{port}', 'payments:{port}']"
    );
    let forbidden = run(&[&program], 1);
    assert_eq!(outputs(&forbidden), ["ConnectionRefusedError", "ConnectionRefusedError"]);
    let allowed = run(&[&program, &format!("services.payments.real=localhost:{port}")], 1);
    assert_eq!(outputs(&allowed), ["HELLO LOCALHOST", "HELLO PAYMENTS"]);
    let mut events = allowed.history.events.iter();
    assert!(events.any(|it| matches!(it.kind.program(), Some(ProgramEvent::Escaped { .. }))));
}

#[test]
#[ignore = "needs Linux 5.15 and ptrace"]
fn endless_output_ends_a_program() {
    let trial = run(&["producers.shop.program=['yes']"], 1);
    // Each line is an event, and so is its output.
    assert!(trial.history.events.len() < 2 * 300_000);
    assert!(outputs(&trial).last().unwrap().starts_with("it printed more than"));
}

/// True if a process has this word in its command line.
fn is_running(word: &str) -> bool {
    let processes = fs::read_dir("/proc").unwrap().flatten();
    let mut commands =
        processes.filter_map(|it| fs::read_to_string(it.path().join("cmdline")).ok());
    commands.any(|command| command.split('\0').any(|one| one == word))
}

#[allow(clippy::disallowed_methods, reason = "real processes")]
fn wait_until(what: &str, is_so: impl Fn() -> bool) {
    for _ in 0..3_000 {
        if is_so() {
            return;
        }
        thread::sleep(Duration::from_millis(10));
    }
    panic!("it never happened that {what}");
}

#[test]
#[ignore = "needs Linux 5.15 and ptrace"]
fn no_process_of_a_program_outlives_a_killed_run() {
    // The child makes no system call, so it never learns that the run has ended.
    let name = format!("child-{}", std::process::id());
    let program =
        format!("producers.shop.program=['sh', '-c', 'sh -c \"while :; do :; done\" {name}; :']");
    let mut retrial = Command::new(env!("CARGO_BIN_EXE_retrial"))
        .arg("run")
        .arg(file())
        .args(["--set", &program])
        .stdout(Stdio::null())
        .spawn()
        .unwrap();
    wait_until("the child began", || is_running(&name));
    retrial.kill().unwrap();
    retrial.wait().unwrap();
    wait_until("the child ended", || !is_running(&name));
}

#[test]
#[ignore = "needs Linux 5.15 and ptrace"]
fn a_container_is_refused() {
    let trial = run(&["producers.shop.program=['docker', 'run', 'shop']"], 1);
    assert!(
        matches!(&outputs(&trial)[..], [why] if why.starts_with("a container cannot be simulated"))
    );
}
