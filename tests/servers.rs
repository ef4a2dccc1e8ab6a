//! Real servers on simulated machines: their life cycle, rows as effects, and final states.

use std::{env, fs, path::Path, process::Command};

use crate::clients::environment::{self, python};

/// Runs a scenario of `fixtures/servers` with more arguments, and returns the exit code and the output on one line.
fn run(scenario: &str, arguments: &[&str], path: &str) -> (i32, String) {
    let output = Command::new(env!("CARGO_BIN_EXE_retrial"))
        .args(["run", &format!("{scenario}.scenario.toml")])
        .args(arguments)
        .current_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/servers"))
        .env("PATH", path)
        .output()
        .unwrap();
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    (output.status.code().unwrap(), text.split_whitespace().collect::<Vec<_>>().join(" "))
}

/// Returns the search path with the Python that has the client libraries first.
fn with_python() -> String {
    format!("{}:{}", python().parent().unwrap().display(), env::var("PATH").unwrap())
}

#[track_caller]
fn assert_ends(code: i32, message: &str, (actual, output): (i32, String)) {
    assert!(actual == code && output.contains(message), "exit code {actual}: {output}");
}

#[test]
fn the_state_of_a_topic_is_the_last_value_of_each_key() {
    assert_ends(0, "4 of 4 expectations met", run("topic", &[], ""));
}

#[test]
fn a_server_that_is_not_installed_is_a_set_up_error() {
    assert_ends(2, "`apt install redis-server`", run("any", &[], ""));
}

#[test]
#[ignore = "needs Python and Redis"]
fn any_program_can_be_a_server() {
    let path = with_python();
    assert_ends(0, "3 of 3 expectations met", run("any", &["--twice"], &path));
    let with = |change| run("any", &["--variant", "base", "--set", change], &path);
    assert_ends(2, "does not accept connections on port 81", with("servers.web.port=81"));
    assert_ends(2, "Bad directive", with("servers.cache.config.colour='red'"));
}

/// Runs variants of `peers`, whose program has the assertions.
fn assert_peers(variants: &[&str]) {
    for variant in variants {
        assert_ends(
            0,
            "shop as expected",
            run("peers", &["--variant", variant, "--logs"], &with_python()),
        );
    }
}

#[test]
#[ignore = "needs Python, PostgreSQL and Redis"]
fn a_step_hits_the_request_or_response_that_triggers_it() {
    assert_peers(&["statuses", "responses"]);
}

#[test]
#[ignore = "needs Python, PostgreSQL and Redis"]
fn databases_reject_writes_and_delay_commits() {
    assert_peers(&["deadlocks", "loading", "commits"]);
}

#[test]
#[ignore = "needs Python, PostgreSQL and Redis"]
fn clients_and_servers_detect_a_dead_peer() {
    assert_peers(&["keepalive", "locks"]);
}

#[test]
#[ignore = "needs Python"]
fn an_accepted_request_is_owed() {
    assert_ends(0, "expectations met", run("requests", &[], &with_python()));
    let directory = tempfile::tempdir().unwrap();
    let trace = directory.path().join("trace");
    let traced = ["--variant", "base", "--trace", trace.to_str().unwrap()];
    assert_ends(0, "expectations met", run("requests", &traced, &with_python()));
    let mut replay = Command::new(env!("CARGO_BIN_EXE_retrial"));
    environment::run(replay.arg("replay").arg(trace).env("PATH", with_python())).unwrap();
    let sleeps = ["--variant", "base", "--set", "servers.shop.env.DELAY='600'"];
    assert_ends(0, "expectations met", run("requests", &sleeps, &with_python()));
    let sleeps = ["--variant", "base", "--set", "servers.shop.env.DELAY='7000'"];
    assert_ends(
        1,
        "unknown: the trial stopped waiting for shop",
        run("requests", &sleeps, &with_python()),
    );
}

#[test]
#[ignore = "needs Python"]
fn members_take_requests_and_call_each_other_and_services() {
    assert_ends(0, "expectations met", run("members", &[], &with_python()));
    let twice = ["--variant", "base", "--twice"];
    assert_ends(0, "expectations met", run("members", &twice, &with_python()));
}

#[test]
#[ignore = "needs Python"]
fn declared_input_is_owed() {
    let path = with_python();
    assert_ends(0, "a kill can hide those still in a buffer", run("inputs", &[], &path));
    let with = |change| run("inputs", &["--variant", "base", "--set", change], &path);
    // The kill hides the lines of exactly those items that it loses.
    assert_ends(1, "in its output buffer", with("producers.connector.env.MODE='early, buffered'"));
    assert_ends(1, "no item was declared", with("inputs.printed.accepted.line='took {record}'"));
    // Only those from o-10 on are long enough to count in any field.
    assert_ends(1, "name the field of a short id", with("producers.connector.env.MODE='short'"));
    let wrong_field = "inputs.printed.effect={ topic = 'orders', id = 'sku' }";
    assert_ends(1, "no request has had the effect", with(wrong_field));
}

#[test]
#[ignore = "needs Python"]
fn a_response_can_give_the_id_of_its_request() {
    assert_ends(0, "expectations met", run("tickets", &[], &with_python()));
    let variant = |id| run("tickets", &["--variant", id], &with_python());
    assert_ends(0, "accepted request 2 never reached", variant("forgotten"));
    assert_ends(0, "unknown: no response gave the id", variant("a-lost-response-hides-an-id"));
    assert_ends(
        0,
        "unknown: the response to request 0 of other",
        variant("two-callers-get-one-id"),
    );
    let no_id = ["--variant", "base", "--set", "callers.customer.response-id='seats'"];
    assert_ends(1, "has the id 2, like an earlier one", run("tickets", &no_id, &with_python()));
}

/// Each variant also counts the rows with a query of its own, or expects exactly the records that are affected.
#[test]
#[ignore = "needs Python and PostgreSQL"]
fn committed_rows_that_still_exist_are_effects() {
    assert_ends(0, "expectations met", run("rows", &[], &with_python()));
}

#[test]
#[ignore = "needs Python and PostgreSQL"]
fn the_end_of_a_session_is_no_lost_response() {
    let work = "groups.billing.env.WORK='insert into invoices (order_id) values (ID) &quit'";
    let (code, output) = run("rows", &["--variant", "base", "--set", work], &with_python());
    assert!(code == 0 && !output.contains("NoAnswer"), "{output}");
}

#[test]
#[ignore = "needs Python and PostgreSQL"]
fn a_run_with_a_database_does_not_depend_on_the_cache() {
    let digest = |cache: Option<&Path>| {
        let output = Command::new(env!("CARGO_BIN_EXE_retrial"))
            .args(["run", "tests/fixtures/servers/rows.scenario.toml", "--json", "--logs"])
            .args(["--variant", "a-power-loss-keeps-committed-rows"])
            .current_dir(env!("CARGO_MANIFEST_DIR"))
            .env("PATH", with_python())
            .envs(cache.map(|cache| ("XDG_CACHE_HOME", cache)))
            .output()
            .unwrap();
        let lines = serde_json::Deserializer::from_slice(&output.stdout).into_iter();
        let mut lines = lines.map(Result::<serde_json::Value, _>::unwrap);
        lines.find_map(|line| Some(line["digest"].as_str()?.to_owned())).unwrap()
    };
    let empty = tempfile::tempdir().unwrap();
    assert_eq!(digest(None), digest(Some(empty.path())));
}

#[test]
#[ignore = "needs Python and PostgreSQL"]
fn a_wrong_schema_or_query_is_a_set_up_error() {
    let path = with_python();
    let with = |change: &str| run("rows", &["--variant", "base", "--set", change], &path);
    let rows = |query| with(&format!("groups.billing.effect={{ rows = '{query}', in = 'db' }}"));
    assert_ends(2, "column \"order\" does not exist", rows("select \"order\" from invoices"));
    assert_ends(2, "relation \"bills\" does not exist", rows("select order_id from bills"));
    assert_ends(2, "division by zero", rows("select 1 / (order_id - 3) from invoices"));
    assert_ends(2, "read-only transaction", rows("delete from invoices returning order_id"));
    assert_ends(2, "missing.sql, cannot be read", with("servers.db.init='missing.sql'"));
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("1.sql"), "create table a ();\ncreate tabel b ();\n").unwrap();
    let init = format!("servers.db.init='{}'", directory.path().display());
    assert_ends(2, "1.sql:2: ERROR: syntax error", with(&init));
}

/// Each variant also counts the rows, or expects exactly the records that are affected.
#[test]
#[ignore = "needs Python"]
fn committed_rows_in_sqlite_are_effects() {
    assert_ends(0, "expectations met", run("sqlite", &[], &with_python()));
}

#[test]
#[ignore = "needs Python"]
fn rows_and_files_are_outputs_before_the_program_can_act_on_them() {
    let (path, directory) = (with_python(), tempfile::tempdir().unwrap());
    let trace = directory.path().join("trace");
    let files = ["rewritten", "replaced", "rotated", "packed.gz", "order-*.json"];
    let mut readable = files.map(|it| format!("file {it}")).to_vec();
    readable.push("table orders in orders.db".into());
    for variant in ["base", "simulated-disk", "power-loss", "wipe"] {
        let arguments = ["--variant", variant, "--twice", "--trace", trace.to_str().unwrap()];
        assert_ends(0, "", run("files", &arguments, &path));
        let text = fs::read_to_string(&trace).unwrap();
        let events: Vec<serde_json::Value> =
            text.lines().map(|it| serde_json::from_str(it).unwrap()).collect();
        let steps = |destination: &str| -> String {
            let steps = events.iter().filter_map(|it| match it["change"].as_object() {
                Some(change) if it["destination"] == destination => change.keys().next().cloned(),
                _ => (it["event"] == "offsets-committed").then(|| "commit".into()),
            });
            steps.map(|it| it + " ").collect()
        };
        let mut lost = 0;
        for destination in &readable {
            let steps = steps(destination);
            assert!(
                steps.starts_with(&"set commit ".repeat(4)),
                "{variant}, {destination}: {steps}"
            );
            lost += steps.matches("lost").count();
        }
        match variant {
            "power-loss" => assert!(lost > 0),
            "wipe" => assert_eq!(lost, 4 * readable.len()),
            _ => assert_eq!(lost, 0),
        }
        assert!(steps("file counter").contains(&"unknown commit ".repeat(4)), "{variant}");
        let mut work =
            events.iter().filter(|it| it["medium"] == "file").map(|it| &it["destination"]);
        assert_eq!(
            work.find(|it| *it != "file counter" && readable.iter().all(|name| *it != name)),
            None
        );
    }
}

#[test]
#[ignore = "needs Python"]
fn a_wrong_sqlite_file_or_query_is_a_set_up_error() {
    let path = with_python();
    let rows = |query: &str, file: &str| {
        let effect = format!("groups.billing.effect={{ rows = \"{query}\", in = '{file}' }}");
        run("sqlite", &["--variant", "base", "--set", &effect], &path)
    };
    let all = "select order_id from invoices";
    assert_ends(2, "bills.db does not exist", rows(all, "bills.db"));
    assert_ends(2, "its path has a symbolic link", rows(all, "link.db"));
    assert_ends(2, "no such table: bills", rows("select order_id from bills", "billing.db"));
    let constant = "select 'open' as order_id from invoices";
    assert_ends(1, "has no id of a record", rows(constant, "billing.db"));
    assert_ends(1, "lacks the field", rows("select state from invoices", "billing.db"));
    assert_ends(2, "one `select`", rows("delete from invoices returning order_id", "billing.db"));
}

#[test]
#[ignore = "needs Python"]
fn tls_and_sasl_change_no_verdict() {
    let path = with_python();
    assert_ends(0, "4 of 4 expectations met", run("secure", &["--twice"], &path));
    let with = |changes: &[&str]| {
        let changes = changes.iter().flat_map(|change| ["--set", change]);
        run("secure", &["--variant", "base"].into_iter().chain(changes).collect::<Vec<_>>(), &path)
    };
    for protocol in ["PLAINTEXT", "SSL", "SASL_PLAINTEXT"] {
        let protocol = format!("groups.billing.env.PROTOCOL={protocol}");
        let changes = [&protocol, "groups.billing.env.MECHANISM=PLAIN"];
        assert_ends(0, "3 of 3 expectations met", with(&changes));
    }
    let plaintext =
        ["producers.shop.env.PROTOCOL=PLAINTEXT", "groups.billing.env.PROTOCOL=PLAINTEXT"];
    let mistakes: [(&[&str], _); 4] = [
        (&["groups.billing.env.PASSWORD=wrong"], "SASL authentication with SCRAM-SHA-512 failed"),
        (&["groups.billing.env.CA=../tls/ca.pem"], "rejected the TLS certificate of b1"),
        (&["security.tls=false", plaintext[0]], "wants a TLS handshake with b1"),
        (&["security.tls=false", plaintext[0], plaintext[1]], "TLS handshake with payments"),
    ];
    for (changes, message) in mistakes {
        assert_ends(2, message, with(changes));
    }
}
