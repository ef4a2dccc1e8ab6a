//! The user's files, through the binary: what a program gets from them, and what a full disk leaves of them.

use std::fs;

use crate::command_line::Shell;

/// Prints its variable `MODE` in capitals, which no mask hides, and fails.
const PRINTS_MODE: &str = "-- sh -c 'echo \"Error: mode is $MODE.\" | tr a-z A-Z >&2; exit 3'";
const BASE: (&str, &str) =
    ("compose.yaml", "services: {app: {build: ., environment: {MODE: '${MODE:-base}'}}}");
const OVERRIDE: (&str, &str) =
    ("compose.override.yaml", "services: {app: {environment: [MODE=later]}}");

fn project(files: &[(&str, &str)]) -> Shell {
    let shell = Shell::new();
    fs::create_dir(shell.0.path().join(".git")).unwrap();
    for (name, text) in files {
        fs::write(shell.0.path().join(name), text).unwrap();
    }
    shell
}

/// Requires that a line ends with this exit code, and prints this text.
#[track_caller]
fn assert_prints(shell: &Shell, line: &str, code: i32, text: &str) {
    let output = shell.try_run(line);
    let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert!(
        output.status.code() == Some(code) && printed.contains(text),
        "{line}: {}\n{printed}",
        output.status
    );
}

#[test]
fn a_program_gets_the_environment_of_its_compose_project() {
    let with_profile = "services: {app: {build: ., environment: [MODE=usual]}, \
                        debug: {build: ., profiles: [debug], environment: [MODE=debug]}}";
    let with_env_file = "services: {app: {build: ., env_file: app.env}}";
    for (files, flags, mode) in [
        (&[BASE, (".env", "MODE=chosen\nHTTP_PROXY\n")][..], "", "CHOSEN"),
        (&[BASE, (".env", "MODE=part-{i}")], "", "PART-{I}"),
        (&[BASE, OVERRIDE], "", "LATER"),
        (&[BASE, OVERRIDE], "--compose compose.yaml", "BASE"),
        (&[BASE, OVERRIDE], "--compose compose.yaml --compose compose.override.yaml", "LATER"),
        (&[("compose.yaml", with_profile)], "", "USUAL"),
        (&[("compose.yaml", with_profile)], "--service debug", "DEBUG"),
        (
            &[
                ("compose.yaml", with_env_file),
                (".env", "HOST=db"),
                ("app.env", "MODE=\"\\$$HOST\""),
            ],
            "",
            "$DB",
        ),
    ] {
        let (shell, said) = (project(files), format!("MODE IS {mode}."));
        assert_prints(&shell, &format!("retrial check --out out {flags} {PRINTS_MODE}"), 2, &said);
        // The references of the saved scenario give the same.
        let (logs, _) = shell.run("retrial run out/draft.scenario.toml --logs || true");
        assert!(logs.contains(&said), "{logs}");
    }
}

#[test]
fn a_compose_project_with_an_error_starts_no_program() {
    let required = (
        "compose.yaml",
        "services: {app: {build: ., environment: ['MODE=${MODE:?choose a mode}']}}",
    );
    let check = format!("retrial check {PRINTS_MODE}");
    assert_prints(
        &project(&[required]),
        &check,
        2,
        "compose.yaml:1: the required variable MODE has no value: choose a mode",
    );
    assert_prints(
        &project(&[BASE, (".env", "A=1\nnot valid")]),
        &check,
        2,
        ".env:2: expected NAME=VALUE",
    );
    assert_prints(
        &project(&[required]),
        &format!("retrial check --env MODE=given {PRINTS_MODE}"),
        2,
        "MODE IS GIVEN.",
    );
}

#[test]
#[ignore = "needs kcat"]
fn a_program_gets_its_sample_however_that_was_saved() {
    let value = r#"{"schema": {"type": "struct"}, "payload": {"name": "María", "amount": 2.50}}"#;
    let record = serde_json::json!({"topic": "orders", "offset": 0, "key": "k", "payload": value});
    let utf16 = format!("\u{feff}{record}\r\n");
    let consumer = r#"kcat -b kafka:9092 -G billing -o beginning -q -u -c 1 -f "Error: got %s\n" orders >&2; exit 1"#;
    for bytes in [
        value.into(),
        format!("{record:#}").into(),
        format!("[{record}]").into(),
        Vec::from_iter(utf16.encode_utf16().flat_map(u16::to_le_bytes)),
    ] {
        let shell = project(&[]);
        fs::write(shell.0.path().join("samples"), bytes).unwrap();
        assert_prints(
            &shell,
            &format!("retrial check --records samples -- sh -c '{consumer}'"),
            2,
            value,
        );
    }
}

#[test]
fn a_write_that_fails_leaves_no_part_of_a_file() {
    let shell = project(&[]);
    let run = "retrial run 1 --html man/page --trace man/trace > /dev/null";
    let (whole, _) = shell.run(&format!("retrial man --out man && {run} && cksum man/*"));
    assert_prints(&shell, &format!("trap '' XFSZ; ulimit -f 1; {run}"), 2, "File too large");
    assert_prints(&shell, "trap '' XFSZ; ulimit -f 1; retrial man --out man", 2, "File too large");
    assert_eq!(shell.run("ls -A man | grep -c '^[.]'; cksum man/*").0, format!("0\n{whole}"));
}

#[test]
fn a_full_standard_output_is_an_error_and_no_interruption() {
    for command in ["list", "--help", "run 1"] {
        let error = "error: failed to write to standard output: No space left on device";
        assert_prints(&project(&[]), &format!("retrial {command} > /dev/full"), 2, error);
    }
}

/// Runs a script with a file system of this size at `small`.
fn on_small_disk(shell: &Shell, size: &str, script: &str) -> String {
    fs::write(
        shell.0.path().join("script"),
        format!("mkdir small && mount -t tmpfs -o size={size} none small || exit\n{script}"),
    )
    .unwrap();
    shell.run("unshare -rm sh script 2>&1").0
}

#[test]
#[ignore = "needs kcat and user namespaces"]
fn a_full_disk_leaves_a_scenario_as_it_was() {
    let scenario = "scenario = 1\ntopics.orders = {}\nproducers.shop = { topic = 'orders', records = 3, value = '{uuid}' }\n\
                    [contract.billing]\nrequire.stdout = 'at-least-once'\n[groups.billing]\ntopics = ['orders']\n\
                    program = ['sh', '-c', 'exec kcat -b $KAFKA_BOOTSTRAP_SERVERS -G billing -X auto.offset.reset=earliest -q -u orders']\n";
    let script = "cp a.toml small; cat /dev/zero > small/fill 2> /dev/null\n\
                  retrial check --write small/a.toml; cmp a.toml small/a.toml && echo unchanged\n\
                  rm small/fill; retrial check --write small/a.toml";
    let printed = on_small_disk(&project(&[("a.toml", scenario)]), "16k", script);
    for part in [
        "failed to write small/a.toml: No space left on device",
        "unchanged",
        "Updated the contract",
    ] {
        assert!(printed.contains(part), "{printed}");
    }
}

#[test]
#[ignore = "needs user namespaces"]
fn a_check_on_a_full_disk_works_again_when_there_is_room() {
    let check =
        "retrial check a.toml --expect exactly-once --only kill --pairs 0 --jobs 1 --out small/out";
    let script = format!(
        "{check}; echo first $?; mount -o remount,size=50m small; {check}; echo second $?; ls -A small/out"
    );
    let printed = on_small_disk(
        &project(&[("a.toml", include_str!("../examples/quickstart.scenario.toml"))]),
        "100k",
        &script,
    );
    let (first, second) = printed.split_once("first 2").expect(&printed);
    assert!(first.contains("report.html: No space left on device"), "{printed}");
    assert!(
        second.contains("second 1")
            && second.contains("report.json")
            && !second.contains(".retrial-"),
        "{printed}"
    );
}
