//! Tests of the viewer in a real browser: keys, clicks and visible text.

use std::io::{BufRead, BufReader, Read, Write};
use std::process::{Command, Stdio};
use std::{net::TcpStream, path::Path};

use serde_json::json;

use crate::clients::environment::{chromium, node_modules, python, require, which};
use crate::clients::program;
use crate::clients::program::Process;

const LESSON: &str = "scenarios/lessons/12-commit-before-processing.scenario.toml";

const SCENARIO: &str =
    "scenario = 1\n[topics.orders]\n[producers.shop]\ntopic = 'orders'\nrecords = 10\n";

/// Runs `retrial` in the project's root directory.
fn retrial() -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_retrial"));
    command.current_dir(env!("CARGO_MANIFEST_DIR"));
    command
}

/// Runs a program in JavaScript that opens `address` in the browser. Returns what it prints.
fn browse(script: &str, address: &Path) -> String {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/browser");
    let chromium = chromium();
    let modules = node_modules(&directory);
    let mut look = program::node(&modules, &directory.join(script));
    let printed = program::run(look.arg(address).arg(chromium));
    printed.unwrap_or_else(|why| panic!("{why}"))
}

#[test]
#[ignore = "needs Chromium and Node.js"]
fn a_page_is_read_with_keys_and_clicks_and_needs_no_network() {
    let page = tempfile::Builder::new().suffix(".html").tempfile().unwrap();
    program::run(retrial().args(["run", LESSON, "--html"]).arg(page.path())).unwrap();
    let printed = browse("look.mjs", page.path());
    insta::assert_snapshot!(printed);
}

#[test]
#[ignore = "needs Chromium, Node.js and Python"]
fn the_page_of_a_check_leads_from_its_result_to_the_violation() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("mailer.py"), include_str!("mailer.py")).unwrap();
    for (fault, page, passes) in [("error", "failing.html", false), ("kill", "passing.html", true)]
    {
        let mut check = retrial();
        check.current_dir(&dir).args(["check", "--pairs", "0", "--only", fault, "--out=out"]);
        let ran = program::run(check.arg("--").arg(python()).arg("mailer.py"));
        assert_eq!(ran.is_ok(), passes, "{ran:?}");
        std::fs::rename(dir.path().join("out/report.html"), dir.path().join(page)).unwrap();
    }
    browse("check.mjs", dir.path());
}

/// Starts `retrial play` in a directory. Returns the address of its page.
fn play(directory: &Path, file: &str) -> (Process, String) {
    let mut command = retrial();
    let mut server =
        Process::start(command.current_dir(directory).args(["play", file]).stdout(Stdio::piped()));
    let mut line = String::new();
    BufReader::new(server.0.stdout.take().unwrap()).read_line(&mut line).unwrap();
    let address = line.split(' ').next().unwrap();
    (server, address.to_owned())
}

#[test]
#[ignore = "needs Chromium and Node.js"]
fn clicks_break_the_cluster_and_the_saved_file_repeats_their_run() {
    let dir = tempfile::tempdir().unwrap();
    let servers = ["00", "20", "e01", "e02"].map(|lesson| play(dir.path(), lesson));
    let addresses = Vec::from_iter(servers.iter().map(|(_, address)| address.as_str())).join(" ");
    let printed = browse("play.mjs", addresses.as_ref());
    let (printed, digest) = printed.trim_end().rsplit_once("\ndigest: ").unwrap();
    insta::assert_snapshot!(printed);
    let again =
        program::run(retrial().current_dir(&dir).args(["run", "00-playground.scenario.toml"]));
    assert!(again.unwrap().contains(&format!("trace {digest}")));
}

/// Runs the tests of a file, each of which starts its own `retrial play`.
fn play_in(browser: &Path, script: &str) {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/browser");
    let mut node = program::node(&node_modules(&directory), &directory.join(script));
    let ran =
        program::run(node.env("RETRIAL", env!("CARGO_BIN_EXE_retrial")).env("BROWSER", browser));
    ran.unwrap_or_else(|why| panic!("{why}"));
}

#[test]
#[ignore = "needs Chromium and Node.js"]
fn the_page_and_the_file_agree() {
    play_in(&chromium(), "agreement.mjs");
}

#[test]
#[ignore = "needs Chromium and Node.js"]
fn a_student_can_read_the_course_in_both_languages() {
    play_in(&chromium(), "reading.mjs");
}

#[test]
#[ignore = "needs Firefox and Node.js"]
fn a_lesson_plays_in_firefox() {
    let firefox = which("firefox-esr").or_else(|| which("firefox"));
    play_in(&require("Firefox", firefox.ok_or("no `firefox` in PATH")), "firefox.mjs");
}

/// Sends a raw HTTP request. Returns the response's status and body.
fn call(address: &str, head: &str, body: &str) -> (String, String) {
    let (host, secret) = address.trim_start_matches("http://").split_once('/').unwrap();
    let mut stream = TcpStream::connect(host).unwrap();
    let head = head.replace("HOST", host).replace("SECRET/", secret);
    let head = format!("{head}\r\nConnection: close\r\nContent-Length: {}", body.len());
    write!(stream, "{head}\r\n\r\n{body}").unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).unwrap();
    let (head, body) = response.split_once("\r\n\r\n").unwrap();
    (head.split(' ').nth(1).unwrap().to_owned(), body.to_owned())
}

#[test]
fn a_change_of_the_file_needs_the_pages_origin_and_the_current_text() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("scenario");
    // With Windows line endings, which the page does not have.
    let (text, on_disk) = (SCENARIO.to_owned(), SCENARIO.replace('\n', "\r\n"));
    std::fs::write(&file, &on_disk).unwrap();
    let (_server, address) = play(dir.path(), "scenario");
    let keep = |before: &str| {
        json!({ "before": before, "text": "new\n", "how": "with-errors" }).to_string()
    };
    let own = "POST /SECRET/save HTTP/1.1\r\nHost: HOST\r\nX-Retrial: play";
    for (head, body, status) in [
        ("GET /SECRET/ HTTP/1.1\r\nHost: evil.example", String::new(), "403"),
        ("POST /SECRET/save HTTP/1.1\r\nHost: HOST", keep(&text), "403"),
        ("GET / HTTP/1.1\r\nHost: HOST", String::new(), "403"),
        ("POST /save HTTP/1.1\r\nHost: HOST\r\nX-Retrial: play", keep(&text), "403"),
        (own, keep("another text"), "200"),
        ("GET /SECRET/scenario.toml/ HTTP/1.1\r\nHost: HOST", String::new(), "404"),
        (own, "x".repeat(5 << 20), "413"),
        (own, "no texts".to_owned(), "400"),
    ] {
        assert_eq!(call(&address, head, &body).0, status, "{head}");
        assert_eq!(std::fs::read_to_string(&file).unwrap(), on_disk);
    }
    assert_eq!(call(&address, own, &keep(&text)).0, "200");
    assert_eq!(std::fs::read_to_string(&file).unwrap(), "new\r\n");
}

#[test]
fn no_request_starts_a_program() {
    let dir = tempfile::tempdir().unwrap();
    let (_server, address) = play(dir.path(), "00");
    let head = |path| format!("POST /SECRET/{path} HTTP/1.1\r\nHost: HOST\r\nX-Retrial: play");
    let post =
        |path, request: serde_json::Value| call(&address, &head(path), &request.to_string()).1;
    assert!(post("run", json!({ "text": SCENARIO })).contains("run-finished"));
    for more in [
        "[groups.billing]\ntopics = ['orders']\nprogram = ['true']",
        "[servers.db]\nkind = 'redis'",
        "[run]\napache-kafka = '4.4.0'",
    ] {
        let text = format!("{SCENARIO}{more}");
        assert!(retrial_scenario::Scenario::load("valid", "valid", &text, &[]).is_ok(), "{text}");
        assert!(post("inspect", json!({ "text": text })).contains("starts no real programs"));
        for judge in [false, true] {
            assert_eq!(post("run", json!({ "text": text, "judge": judge })), "{}", "{text}");
        }
    }
    let edit = json!({ "set": { "key": "run.apache-kafka", "value": "4.4.0" } });
    assert!(post("inspect", json!({ "text": SCENARIO, "edit": edit })).contains("starts no real"));
}
