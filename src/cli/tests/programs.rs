//! What the commands allow real programs, and what they say about them.
#![cfg(target_os = "linux")]
#![allow(clippy::disallowed_methods, reason = "temporary files of the tests")]

use std::{fs, process::Command};

use tempfile::TempDir;

use super::super::Exit;
use super::commands::{assert_has, output_of, retrial, text_of};

/// Writes a scenario whose producer is this C program, and returns its file and a path for a trace.
fn with_program(dir: &TempDir, body: &str, rest: &str) -> [String; 2] {
    let [source, binary, file, trace] =
        ["main.c", "main", "s.scenario.toml", "out/trace"].map(|name| dir.path().join(name));
    let headers = "#include <stdio.h>\n#include <unistd.h>\n#include <netinet/in.h>";
    fs::write(&source, format!("{headers}\nint main() {{ {body} }}")).unwrap();
    assert!(Command::new("cc").arg("-o").args([&binary, &source]).status().unwrap().success());
    let head = "scenario = 1\ntitle = 's'\ntopics.t = {}\nproducers.p.program = ['./main']";
    fs::write(&file, format!("{head}\n{rest}")).unwrap();
    fs::create_dir_all(dir.path().join("out")).unwrap();
    [file, trace].map(|path| path.to_str().unwrap().to_owned())
}

#[test]
fn only_a_flag_lets_a_scenario_leave_the_simulation() {
    let dir = tempfile::tempdir().unwrap();
    for (rest, flag) in [
        ("services.db.real = 'localhost:1'", "--real-services"),
        ("run.apache-kafka = './kafka'", "--kafka ./kafka"),
    ] {
        let [file, _] = with_program(&dir, "", rest);
        for command in [&["run"][..], &["hunt"], &["shrink"]] {
            let (exit, out, err) = retrial(&[command, &[&file]].concat());
            assert_eq!((exit, out.as_str()), (Exit::BadInput, ""), "{command:?}");
            assert_has(&err, &[flag]);
        }
    }
    let [file, trace] = with_program(&dir, "", "services.db.real = 'localhost:1'");
    retrial(&["run", &file, "--real-services", "--trace", &trace]);
    assert_has(&retrial(&["replay", &trace]).2, &["--real-services"]);
    assert_has(&retrial(&["replay", &trace, "--real-services"]).1, &["the same trace again"]);
}

#[test]
fn every_format_reports_an_escape_an_unsupported_call_and_a_deadlock() {
    let dir = tempfile::tempdir().unwrap();
    let body = "syscall(9999);
        struct sockaddr_in to = {AF_INET, htons(1), {htonl(INADDR_LOOPBACK)}};
        connect(socket(AF_INET, SOCK_STREAM, 0), (void *) &to, sizeof to);
        sleep(1);
        int ends[2];
        pipe(ends);
        read(ends[0], &to, 1);";
    let rest = "services.db.real = 'localhost:1'\nexpect = [{ fact = 'acked', of = 'p', is = 1 }]";
    let [file, written] = with_program(&dir, body, rest);
    for command in [
        &["run"][..],
        &["run", "--seeds=1..=2"],
        &["run", "--json"],
        &["run", "--junit", &written],
        &["run", "--trace", &written],
        &["run", "--html", &written],
        &["hunt", "--seeds=1", "--no-shrink"],
        &["hunt", "--seeds=1", "--no-shrink", "--json"],
    ] {
        let (_, out, _) = retrial(&[command, &[&file, "--real-services"]].concat());
        assert!(!out.contains("reproduce  "), "{command:?}\n{out}");
        let text = if command.contains(&&*written) { text_of(written.as_ref()) } else { out };
        assert_has(
            &text,
            &["system call 9999", "localhost:1", "p is deadlocked", "waits for a pipe"],
        );
    }
}

#[test]
fn a_program_lists_neither_scenarios_nor_the_outputs_of_earlier_runs() {
    let dir = tempfile::tempdir().unwrap();
    let [file, _] = with_program(&dir, r#"execlp("ls", "ls", "-m", NULL);"#, "");
    let [renamed, trace, page, junit] =
        ["other.toml", "t", "p", "j"].map(|name| dir.path().join(name).display().to_string());
    fs::write(dir.path().join("settings.toml"), "[test]\nscenario = 1").unwrap();
    let listing = "main, main.c, out, settings.toml\n";
    let outputs = ["--trace", &trace, "--html", &page, "--junit", &junit];
    assert_has(&retrial(&[&["run", &file, "--logs"][..], &outputs].concat()).1, &[listing]);
    assert!([&trace, &page, &junit].iter().all(|output| fs::exists(output).unwrap()));
    fs::copy(&file, &renamed).unwrap();
    assert_has(&retrial(&["run", &renamed, "--logs"]).1, &[listing]);
}

#[test]
fn a_replay_names_the_binary_that_changed_and_the_first_call_that_differs() {
    let dir = tempfile::tempdir().unwrap();
    let [file, trace] = with_program(&dir, "puts(\"one\");", "");
    let digest = |out: &str| out.lines().last().unwrap().to_owned();
    let traced = retrial(&["run", &file, "--trace", &trace]).1;
    assert_eq!(digest(&traced), digest(&retrial(&["run", &file]).1));
    assert_has(&output_of(&["replay", &trace]), &["the same trace again"]);

    with_program(&dir, "puts(\"two\");", "");
    let (exit, out, _) = retrial(&["replay", &trace]);
    assert_eq!(exit, Exit::NotDeterministic);
    assert_has(&out, &["main has changed", "first system call that differs", "4) \"two\\n\""]);
}

/// Counts its starts in a file that it syncs, and in one that it does not.
const COUNTS_STARTS: &str = r#"
    FILE *synced = fopen("synced", "a"), *unsynced = fopen("unsynced", "a");
    printf("found %ld and %s\n", ftell(synced), ftell(unsynced) == ftell(synced) << 16 ? "all" : "less");
    fputc('x', synced), fflush(synced);
    if (fsync(fileno(synced))) perror("fsync");
    fprintf(unsynced, "%65536s", ""), fflush(unsynced), fflush(stdout);
    sleep(100);"#;

#[test]
fn steps_and_chaos_reach_the_files_of_a_program() {
    let dir = tempfile::tempdir().unwrap();
    let [file, _] = with_program(&dir, COUNTS_STARTS, "run.end = '5s'");
    let steps = |first: &str, second: &str| {
        format!(
            "step = [{{ id = 'a', at = '2s', do = '{first}', node = 'p' }}, \
             {{ at = '3s', do = '{second}', node = 'step:a' }}, {{ at = '4s', do = 'restart', node = 'p' }}]"
        )
    };
    let chaos = "chaos = { faults = ['power-loss'], nodes = ['p'], every = '2s', for = '1s', until = '3s' }";
    let head = text_of(file.as_ref());
    let shows = |faults: &str, text: &str, seeds: u64| {
        fs::write(&file, format!("{head}\n{faults}")).unwrap();
        (1..=seeds).any(|seed| {
            output_of(&["run", &file, "--logs", &format!("--seed={seed}")]).contains(text)
        })
    };
    assert!(shows(&steps("crash", "heal-disk"), "found 1 and all", 1));
    assert!(shows(&steps("crash", "failing-disk"), "fsync: Input/output error", 1));
    assert!(!shows(&steps("crash", "wipe-disk"), "found 1", 1));
    for faults in [&steps("power-loss", "heal-disk"), chaos] {
        assert!(shows(faults, "found 1 and less", 20), "{faults}");
    }
}
