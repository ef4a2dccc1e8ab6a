//! `retrial check` without a scenario: what it learns by running a program, and what it asks for.

use std::{fs, process::Command};

use tempfile::TempDir;

use crate::clients::environment::python;

const SAMPLE: &str = r#"{"order_id": "A", "weight": 3}"#;
const CONSUMER: (&str, &str) = ("main.py", include_str!("fixtures/programs/undeclared.py"));

/// A directory, with the path of the Python program in it.
pub(crate) struct Project(TempDir, &'static str);

impl Project {
    pub fn new(files: &[(&str, &str)]) -> Project {
        let directory = tempfile::tempdir().unwrap();
        for (name, text) in files {
            let file = directory.path().join(name);
            fs::create_dir_all(file.parent().unwrap()).unwrap();
            fs::write(file, text).unwrap();
        }
        Project(directory, "main.py")
    }

    /// Returns a directory that has this program only as an installed package.
    pub fn installed(program: &str) -> Project {
        const PATH: &str = "site-packages/main.py";
        Project(Project::new(&[(PATH, program)]).0, PATH)
    }

    /// Returns all that a check prints, which has to end with this exit code.
    #[track_caller]
    pub fn check(&self, code: i32, arguments: &[&str]) -> String {
        self.check_with(Command::new(env!("CARGO_BIN_EXE_retrial")), code, arguments)
    }

    /// Like [`Self::check`], with the contract saved first. No check of an output without an id passes otherwise.
    #[track_caller]
    pub fn check_saved(&self, code: i32, arguments: &[&str]) -> String {
        let is_of_search = |it: &&str| {
            ["--only", "--pairs", "--fail-fast", "--verbose"]
                .iter()
                .any(|flag| it.starts_with(flag))
        };
        let is_repeated = |it: &&str| it.starts_with("--env") || it.starts_with("--expect");
        let discovery = arguments.iter().copied().filter(|it| !is_of_search(it));
        self.check(0, &Vec::from_iter(discovery.chain(["--write=saved.scenario.toml"])));
        let search = arguments.iter().copied().filter(|it| is_of_search(it) || is_repeated(it));
        let mut command = Command::new(env!("CARGO_BIN_EXE_retrial"));
        command.current_dir(self.0.path()).args(["check", "saved.scenario.toml"]).args(search);
        printed(&mut command, code)
    }

    #[track_caller]
    fn check_with(&self, mut command: Command, code: i32, arguments: &[&str]) -> String {
        command.current_dir(self.0.path()).arg("check").args(arguments);
        printed(command.arg("--").arg(python()).arg(self.1), code)
    }

    /// Like [`Self::check`], for a scenario file whose group has this name.
    #[track_caller]
    pub fn run(&self, code: i32, file: &str, group: &str) -> String {
        let program = format!("--set=groups.{group}.program=[{:?}, {:?}]", python(), self.1);
        let mut command = Command::new(env!("CARGO_BIN_EXE_retrial"));
        printed(command.current_dir(self.0.path()).args(["run", file, &program]), code)
    }

    /// Returns the number of trials of a discovery that succeeds, and all that it prints.
    #[track_caller]
    fn discovery_trials(&self, arguments: &[&str]) -> (usize, String) {
        let mut command = Command::new(env!("CARGO_BIN_EXE_retrial"));
        command.env("RETRIAL_LOG", "retrial_discover=debug");
        let printed = self.check_with(command, 0, arguments);
        (printed.matches("discovery number=").count(), printed)
    }

    /// Requires that a report has commands, and that their files exist.
    #[track_caller]
    fn assert_has_printed_files(&self, report: &str) {
        assert_has(report, &["retrial run "]);
        for command in report.split("retrial run ").skip(1) {
            assert!(self.0.path().join(command.split(' ').next().unwrap()).exists(), "{report}");
        }
    }

    pub fn read(&self, name: &str) -> String {
        fs::read_to_string(self.0.path().join(name)).unwrap()
    }
}

/// Returns all that a command prints, on one line. It has to end with this exit code.
#[track_caller]
fn printed(command: &mut Command, code: i32) -> String {
    let output = command.output().unwrap();
    let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert_eq!(output.status.code(), Some(code), "{printed}");
    printed.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Returns the scenario that is discovered for the consumer.
#[track_caller]
fn discover(arguments: &[&str]) -> String {
    let project = Project::new(&[CONSUMER]);
    project.check(0, &[&["--write", "found.toml", "--records", SAMPLE], arguments].concat());
    project.read("found.toml")
}

#[track_caller]
pub(crate) fn assert_has(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "{part}\n{text}");
    }
}

#[test]
#[ignore = "needs Python"]
fn brokers_group_services_and_dead_letters_are_discovered() {
    let parts = [
        r#"names = ["kafka.internal:29092", "spare:29092"]"#,
        r#"names = ["localhost:8080"]"#,
        "topics = [\"paid\"]\nmembers = 2",
        "[topics.unshipped]",
        "# [[expect]]\n# guarantee = \"effect-at-most-once\"",
    ];
    assert_has(
        &discover(&["--env=MODE=calls", "--env=BROKERS=kafka.internal:29092,spare:29092"]),
        &parts,
    );
}

#[test]
#[ignore = "needs Python"]
fn a_failed_discovery_names_what_is_missing_and_leaves_a_draft() {
    let project = Project::new(&[CONSUMER, (".env.example", "MODE=calls")]);
    assert_has(&project.check(2, &[]), &["KeyError: 'MODE'", "--env-file .env.example"]);
    assert_has(&project.check(2, &["--env=MODE=prints"]), &["KeyError: 'order_id'", "--records"]);
    assert_has(&project.read("retrial-out/shipping/draft.scenario.toml"), &["[groups.shipping]"]);
    let error = project.check(2, &["--env=MODE=prints", "--records", SAMPLE]);
    assert_has(&error, &["received order A", "shipped order A", "--line"]);
    let error = project.check(2, &["--env=MODE=queues", "--records", SAMPLE]);
    assert_has(&error, &["at rabbit:5672 the program speaks AMQP", "[servers.NAME]"]);
}

#[test]
#[ignore = "needs Python"]
fn a_consumer_that_exits_when_idle_is_not_blamed_on_its_samples() {
    let program = r#"
from confluent_kafka import Consumer
consumer = Consumer({"bootstrap.servers": "kafka:9092", "group.id": "shipping"})
consumer.subscribe(["paid"])
while not consumer.assignment():
    consumer.poll(0.1)
while record := consumer.poll(1):
    print(record.value())
consumer.close()
"#;
    let error = Project::new(&[("main.py", program)]).check(2, &["--records", SAMPLE]);
    assert_has(&error, &["exited without an error", "keep polling"]);
}

/// Reads the first `TOPICS` topics, and posts the `BODY` of each record that has one.
const CHARGER: &str = r#"
import json, urllib.request
from confluent_kafka import Consumer
consumer = Consumer({"bootstrap.servers": "kafka:9092", "group.id": "billing", "auto.offset.reset": "earliest", "enable.auto.commit": False})
consumer.subscribe(["orders", "refunds"][:TOPICS])
while True:
    if (record := consumer.poll(1)) and not record.error():
        if body := BODY:
            urllib.request.urlopen("http://payments/charges", body)
        consumer.commit(record, asynchronous=False)
"#;

#[test]
#[ignore = "needs Python"]
fn a_contract_from_brief_serial_runs_raises_no_alarm_about_a_later_record() {
    // The first 60 orders are charged, and then every other.
    let body = r#"(n := int(json.loads(record.value())["id"][6:])) < 60 or n % 2"#;
    let program =
        CHARGER.replace("TOPICS", "1").replace("BODY", &format!("({body}) and record.value()"));
    let project = Project::new(&[("main.py", &program)]);
    let report = project.check(
        0,
        &[
            "--records",
            r#"{"id": "order-{i}"}"#,
            "--only=terminate,reset",
            "--pairs=0",
            "--set=contract.billing.waive.'gaps in POST payments/charges'='sampled'",
        ],
    );
    assert_has(&report, &["The check begins again", "! withdrawn: billing loses work", "PASS"]);
    project.assert_has_printed_files(&report);
}

#[test]
#[ignore = "needs Python"]
fn a_violation_in_the_warm_up_outlasts_the_fall_back_to_other_input() {
    let project = Project::new(&[("main.py", include_str!("fixtures/programs/warm_up.py"))]);
    let check = |code, mode| {
        let slow = ["--set=producers.input.every=500ms", "--set=groups.billing.members=1"];
        let flags = [mode, "--only=leader-move", "--pairs=0", "--fail-fast"];
        project.check(code, &[&slow[..], &flags].concat())
    };
    let report = check(1, "--env=MODE=drops");
    assert_has(&report, &["✗ billing loses work under no fault at all", "charges: lost"]);
    project.assert_has_printed_files(&report);
    assert_has(&check(0, "--env=MODE=batches"), &["! withdrawn: billing stalls"]);
}

#[test]
#[ignore = "needs Python"]
fn further_input_does_not_overwrite_a_loss_in_the_warm_up() {
    let program = include_str!("fixtures/programs/keyed_warm_up.py");
    let input = ["--set=producers.input.every=500ms", r#"--set=producers.input.key="k{i%7}""#];
    let flags =
        ["--set=groups.billing.members=1", "--only=leader-move", "--pairs=0", "--fail-fast"];
    let commit = "consumer.commit(asynchronous=False)";
    for (replacement, finding) in [
        (commit, "✗ billing loses work (total-differs) under no fault at all"),
        ("pass", "✗ billing loses work (total-differs) under no fault at all"),
        // With commits that lag, the write may as well be waiting.
        (&format!("if count == 1 or count > 30: {commit}"), "✗ billing stalls"),
    ] {
        let project = Project::new(&[("main.py", &program.replace(commit, replacement))]);
        assert_has(&project.check(1, &[&input[..], &flags].concat()), &[finding]);
    }
}

#[test]
#[ignore = "needs Python"]
fn an_output_that_only_a_later_record_has_is_not_left_unjudged() {
    let review = r#"b"order-45" in record.value() and not urllib.request.urlopen("http://payments/reviews", record.value())"#;
    let program =
        CHARGER.replace("TOPICS", "1").replace("BODY", &format!("({review}) or record.value()"));
    let arguments = ["--records", r#"{"id": "order-{i}"}"#, "--only=reset", "--pairs=0"];
    let report = Project::new(&[("main.py", &program)]).check(1, &arguments);
    assert_has(&report, &["The check begins again", "gaps in POST payments/reviews"]);
}

#[test]
#[ignore = "needs Python"]
fn plain_avro_is_tried_for_a_topic_that_causes_nothing_with_a_schema_from_elsewhere() {
    // A plain value begins with the length of its text, and a framed one with 0.
    let body = r#"record.value().lstrip(b"\0")[1:] if record.topic() == "refunds" or record.value()[0] else None"#;
    let program = CHARGER.replace("TOPICS", "2").replace("BODY", &format!("({body})"));
    let schema = r#"{"type": "record", "name": "order-created", "fields": [{"name": "id", "type": "string"}]}"#;
    let elsewhere = Project::new(&[("order.avsc", schema)]);
    let samples = r#"{"topic": "orders", "payload": "{\"id\": \"ORD-10482\"}"}
        {"topic": "refunds", "payload": "{\"id\": \"REF-10482\"}"}"#;
    let project = Project::new(&[("main.py", &program), ("samples.jsonl", samples)]);
    let schemas = ["orders", "refunds"].map(|topic| {
        format!("--schema={topic}={}", elsewhere.0.path().join("order.avsc").display())
    });
    project.check(0, &["--records=samples.jsonl", &schemas[0], &schemas[1], "--write=found.toml"]);
    let scenario = project.read("found.toml");
    assert!(
        scenario.contains("order-created") && !scenario.contains("schema-registry"),
        "{scenario}"
    );
    assert_has(&scenario, &["sample = \"input\"", "sample = \"input2\""]);
}

#[test]
#[ignore = "needs Python"]
fn a_program_without_outputs_is_told_how_far_it_got() {
    let program = CHARGER.replace("TOPICS", "1").replace("BODY", r#"print("invalid order")"#);
    let error = Project::new(&[("main.py", &program)]).check(2, &["--records", SAMPLE]);
    assert_has(
        &error,
        &["It has fetched", "sent no request to a peer, and printed `invalid order` last"],
    );
}

#[test]
#[ignore = "needs Python"]
fn a_group_may_have_the_name_of_its_topic_and_of_a_host_that_it_calls() {
    let scenario = discover(&["--env=MODE=calls", "--env=GROUP=paid", "--env=HOST=paid"]);
    assert_has(&scenario, &["[topics.paid]", "[groups.paid]", "[services.paid]"]);
}

#[test]
#[ignore = "needs Python"]
fn a_correct_consumer_passes_however_it_gets_its_partitions() {
    for (setting, note) in [
        ("TOPIC=^pa.*", "reads paid with 2 members"),
        ("ASSIGNS=1", "it assigns its partitions itself"),
        ("GROUP=on-{host}", "its group id has its host name"),
    ] {
        let earliest = r#"--env=SETTINGS={"auto.offset.reset": "earliest"}"#;
        let arguments = [
            "--env=MODE=calls",
            earliest,
            "--env",
            setting,
            "--topic=paid",
            "--records",
            SAMPLE,
            "--only=kill",
            "--pairs=0",
        ];
        assert_has(&Project::new(&[CONSUMER]).check(0, &arguments), &[note, "duplicates work"]);
    }
}

#[test]
#[ignore = "needs Python"]
fn brokers_and_mail_servers_accept_production_settings() {
    let settings = r#"--env=SETTINGS={"bootstrap.servers": "eu.example.cloud:443", "security.protocol": "SASL_SSL",
        "sasl.mechanism": "PLAIN", "sasl.username": "key", "sasl.password": "secret"}"#;
    let parts =
        [r#"names = ["eu.example.cloud:443"]"#, "tls = true\nsasl = true", r#"kind = "smtp""#];
    assert_has(&discover(&["--env=MODE=mails", settings]), &parts);
}

#[test]
#[ignore = "needs Python"]
fn the_first_start_of_a_program_goes_on_with_tls_and_with_each_kind_of_service() {
    let sample = r#"{"topic": "paid", "payload": {"order_id": "order-7"}}"#;
    let project = Project::new(&[CONSUMER, ("paid.jsonl", sample)]);
    let flags = ["--env=MODE=mails", "--env=INDEX=1", "--records=paid.jsonl", "--write=found.toml"];
    // The second trial fails its peers.
    assert_eq!(project.discovery_trials(&flags).0, 2);
    let parts = ["tls = true", "kind = \"smtp\"", "kind = \"elasticsearch\"", "index orders"];
    assert_has(&project.read("found.toml"), &parts);
}

#[test]
#[ignore = "needs Python"]
fn a_consumer_that_stops_fetching_in_a_serial_run_is_a_finding() {
    let body =
        r#"record.value() if record.offset() < 12 else consumer.pause(consumer.assignment())"#;
    let program = CHARGER.replace("TOPICS", "1").replace("BODY", body);
    let flags = ["--topic=orders", "--records", SAMPLE, "--only=error", "--pairs=0"];
    let report = Project::new(&[("main.py", &program)]).check(1, &flags);
    assert_has(&report, &["stalls or skips records without any fault", "received only"]);
}

#[test]
#[ignore = "needs Python, PostgreSQL and MariaDB"]
fn the_first_start_of_a_program_goes_on_with_the_databases_that_it_asks_for() {
    let schema = "create table if not exists parcels (id text, depot int);";
    let project = Project::new(&[CONSUMER, ("schema.sql", schema)]);
    let sample = r#"{"topic": "paid", "payload": {"order_id": "order-7", "depot_id": 42}}"#;
    fs::write(project.0.path().join("paid.jsonl"), sample).unwrap();
    let flags = [
        "--records=paid.jsonl",
        "--migrations=schema.sql",
        "--env=MODE=stores",
        "--env=DATABASE_URL=postgresql://post@localhost:15432/office",
        "--env=MYSQL_HOST=vault",
        "--write=found.toml",
    ];
    let (trials, printed) = project.discovery_trials(&flags);
    // The second trial fails its peers.
    assert_eq!(trials, 2, "{printed}");
    assert_has(&printed, &["postgres, database office", "At vault:3306: mysql, database archive"]);
    assert_has(&project.read("found.toml"), &["table parcels", "table copies"]);
    assert!(!project.read("found.toml").contains("tls"), "libpq only prefers it");
}

#[test]
#[ignore = "needs Python and PostgreSQL"]
fn a_database_gets_the_projects_migrations_and_a_foreign_key_is_not_varied() {
    let schema = "create table depots (id int primary key); insert into depots values (40 + 2);
                  create table parcels (id uuid, depot int references depots);";
    let project = Project::new(&[
        CONSUMER,
        ("migrations/1_parcels.up.sql", schema),
        ("migrations/1_parcels.down.sql", "drop table parcels;"),
        (
            "local.env",
            "MODE=stores\nDATABASE_URL=postgresql://post:secret@localhost:15432/office?sslmode=require",
        ),
        (
            "paid.jsonl",
            r#"{"topic": "paid", "payload": {"order_id": "0b9f3c1e-7a55-4c1d-9d59-2f6f8a1b7c10", "depot_id": 42}}"#,
        ),
    ]);
    let report = project
        .check(0, &["--records=paid.jsonl", "--env-file=local.env", "--only=kill", "--pairs=0"]);
    let parts = [
        "From local.env: MODE, DATABASE_URL.",
        "At localhost:15432: postgres, database office, initialised from migrations.",
        "Each copy of paid.jsonl:1 gets new values in: order_id.",
        "table parcels: ",
        "duplicates work",
    ];
    assert_has(&report, &parts);
}

#[test]
#[ignore = "needs Python"]
fn a_web_service_is_checked_with_a_sample_request() {
    let project = Project::new(&[("main.py", include_str!("fixtures/programs/undeclared_web.py"))]);
    let request = r#"POST http://localhost:8000/orders {"id": "ORD-10482"}"#;
    let report = project.check(1, &["--request", request, "--only=kill", "--fail-fast"]);
    assert_has(&report, &["accepted-too-early"]);
}

#[test]
#[ignore = "needs Python"]
fn braces_in_a_sample_are_text_and_a_tombstone_keeps_the_check_from_passing() {
    let records = r#"{"topic": "paid", "payload": {"order_id": "ORD-10482", "link": "/{name}/{id}"}}
                     {"topic": "paid", "key": "ORD-10482", "payload": null}"#;
    let arguments = [
        "--env=MODE=calls",
        "--records=paid.jsonl",
        "--only=leader-move",
        "--pairs=0",
        "--respond=GET http://localhost:8080/v1/rates=200",
        "--respond=GET http://localhost:8080/v1/rats=200",
    ];
    let report = Project::new(&[CONSUMER, ("paid.jsonl", records)]).check(1, &arguments);
    assert_has(
        &report,
        &[
            "Each copy of paid.jsonl:1 gets new values in: order_id.",
            "input paid.jsonl:2 is not tested: it is a tombstone",
            "--respond for localhost/v1/rats",
        ],
    );
    assert!(!report.contains("--respond for localhost/v1/rates"), "{report}");
}

#[test]
#[ignore = "needs Python"]
fn a_written_scenario_expects_what_the_command_line_required() {
    let text = discover(&["--env=MODE=calls", "--expect=exactly-once"]);
    let tables = ["effect-at-least-once", "effect-at-most-once"].map(|it| {
        format!("\n[[expect]]\nguarantee = \"{it}\"\nof = \"shipping\"\nverdict = \"holds\"\n")
    });
    assert!(text.ends_with(&tables.concat()), "{text}");
}

#[test]
#[ignore = "needs Python"]
fn no_result_has_a_secret_and_the_printed_command_repeats_the_finding() {
    let leak = "def do_POST(self):
        from os import environ
        got = [environ[it] for it in 'ABCDE'] + [self.headers['Authorization']]
        assert all('made-up' in it for it in got)
        print('got', *got, 'for', environ['G'])";
    let project = Project::new(&[
        (
            "main.py",
            &include_str!("fixtures/programs/undeclared_web.py")
                .replace("def do_POST(self):", leak),
        ),
        (
            "compose.yml",
            "services: {app: {build: ., env_file: c.env, environment: ['D=x://u:${PW:-no}@db', E=made-up-666666, F=plainly, G=Jane Doe, H=violated]}}",
        ),
        ("b.env", "B=made-up-222222"),
        ("c.env", "C=made-up-333333"),
        (".env", "PW=made-up-444444"),
    ]);
    let mut all = project.check(
        1,
        &[
            r#"--request=POST http://localhost:8000/orders {"id": "ORD-10482"}"#,
            "--header=Authorization: Bearer made-up-555555",
            "--env=A=made-up-111111",
            "--env-file=b.env",
            "--only=kill",
            "--fail-fast",
            "--out=out",
        ],
    );
    let printed: Vec<_> = all.rsplit_once("retrial ").unwrap().1.split(' ').take(6).collect();
    let lines = [
        printed.join(" ") + " --logs --trace=out/trace",
        format!("replay out/trace {}", printed[2..].join(" ")),
    ];
    for line in lines {
        let replay = Command::new(env!("CARGO_BIN_EXE_retrial"))
            .args(line.split(' '))
            .envs([("A", "made-up-111111"), ("AUTHORIZATION", "Bearer made-up-555555")])
            .current_dir(project.0.path())
            .output()
            .unwrap();
        assert_eq!(replay.status.code(), Some(1), "{replay:?}");
        all += &String::from_utf8_lossy(&replay.stdout);
    }
    assert_has(&project.read("out/report.html"), &["got *** *** *** x://u:***@db *** *** for ***"]);
    assert_has(&project.read("out/report.json"), &[r#""status":"violated""#]);
    for file in fs::read_dir(project.0.path().join("out")).unwrap() {
        all += &fs::read_to_string(file.unwrap().path()).unwrap();
    }
    // A trace has the environment only as references, whether or not a value looks secret.
    assert!(!all.contains("plainly") && all.contains("✗ app loses work"), "{all}");
    // A trace shortens the data of system calls, which may leave the first few characters.
    assert!((1..=6).all(|it| !all.contains(&format!("made-up-{it}{it}{it}{it}"))));
}

#[test]
#[ignore = "needs Python and PostgreSQL"]
fn a_draft_has_no_password_of_a_database_in_the_compose_file() {
    let compose = "services:
      app: {build: ., environment: {MODE: stores, DATABASE_URL: 'postgresql://post:sesame@db/office'}}
      db: {image: postgres, environment: {POSTGRES_PASSWORD: sesame}, volumes: [./init.sql:/docker-entrypoint-initdb.d/1.sql]}";
    let schema = "create table parcels (id text, depot int);";
    let project = Project::new(&[CONSUMER, ("compose.yaml", compose), ("init.sql", schema)]);
    project.check(2, &["--out=out"]);
    let draft = project.read("out/draft.scenario.toml");
    assert_has(&draft, &["${compose:compose.yaml:db:POSTGRES_PASSWORD}"]);
    assert!(!draft.contains("sesame"), "{draft}");
}

#[test]
#[ignore = "needs Python"]
fn a_program_that_reports_an_error_for_every_sample_does_not_pass_unasked() {
    let flags = ["--env=MODE=complains", "--records", SAMPLE, "--only=reset", "--pairs=0"];
    let report = Project::new(&[CONSUMER]).check(1, &flags);
    assert_has(&report, &["input without errors is not tested: the program prints an error"]);
}

#[test]
#[ignore = "needs Python"]
fn the_failure_rate_of_a_stall_counts_the_seeds_on_which_a_long_timer_is_pending() {
    let flags = ["--env=MODE=quits", "--records", SAMPLE, "--only=error", "--pairs=0"];
    assert_has(&Project::new(&[CONSUMER]).check(1, &flags), &["stalls", "fails on 4 of 4 seeds"]);
}

#[test]
#[ignore = "needs Python"]
fn the_heartbeats_to_a_service_registry_are_no_work() {
    let sample = r#"--records={"order_id": "ORD-10482"}"#;
    let flags = ["--env=MODE=calls", "--env=REGISTRY=1", sample, "--only=terminate", "--pairs=0"];
    assert_has(
        &Project::new(&[CONSUMER]).check_saved(0, &flags),
        &["best effort (written at the start or by a timer)"],
    );
}

#[test]
#[ignore = "needs Python"]
fn an_entry_that_a_timer_repeats_is_no_heartbeat_if_it_needs_a_record() {
    let scenario = discover(&["--env=MODE=calls", "--env=REGISTRY=after-an-order"]);
    assert_has(&scenario, &["registry/apps"]);
    assert!(!scenario.contains("background.\"resource registry"), "{scenario}");
}

#[test]
#[ignore = "needs Python"]
fn an_error_path_that_writes_is_tried_with_all_members() {
    let sample = r#"--records={"order_id": "ORD-10482"}"#;
    let permit = "--set=contract.shipping.permit.'topic unshipped'.reason='on call replays them'";
    let flags =
        ["--env=MODE=diverts", sample, permit, "--only=throttle", "--pairs=0", "--fail-fast"];
    assert_has(&Project::new(&[CONSUMER]).check(1, &flags), &["✗ shipping loses work"]);
}

#[test]
#[ignore = "needs Python"]
fn records_that_change_no_final_value_do_not_pass_unasked() {
    let project = Project::new(&[CONSUMER]);
    let flags = ["--env=MODE=overwrites", "--records", SAMPLE, "--only=error", "--pairs=0"];
    assert_has(&project.check(2, &flags), &["a lost write would not show"]);
    // Beside another output, it is a question. The answer still gives it no verdict.
    let flags = [&flags[..], &["--env=INDEX=1"]].concat();
    let waiver = "--set=contract.shipping.waive.'overwriting *'='a constant'";
    let report = project.check_saved(0, &[&flags[..], &[waiver]].concat());
    assert_has(&report, &["unknown (records hardly change it", "1 unjudged output"]);
}
