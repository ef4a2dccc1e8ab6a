//! The groups of commands in `--help`, and the sections after the options: examples, exit codes and environment variables.
//!
//! A section is an unindented heading that ends in a colon, followed by indented lines; `manual` relies on that layout.
//! `tests/command_line.rs` runs the examples.

use clap::Command;

/// The exit codes of every command except `serve`, with their meanings. See [`Exit`](crate::Exit).
pub const EXIT_CODES: &[(u8, &str)] = &[
    (0, "every expectation was met"),
    (1, "an expectation was not met, a step never fired, or a check or hunt found a violation"),
    (2, "invalid usage, an invalid file, or a program that is set up wrongly; nothing was tested"),
    (3, "nondeterminism: the same seed produced two different traces"),
    (4, "no progress: a trial reached its virtual time limit, or time stood still"),
    (101, "a bug: simulated code panicked, or an invariant of the cluster was violated"),
    (130, "interrupted"),
];

/// The exit codes of `serve`, with their meanings.
pub const SERVE_EXIT_CODES: &[(u8, &str)] = &[
    (0, "shut down gracefully after a signal; all data is on disk"),
    (1, "a broker stopped because its storage failed"),
    (2, "not started: invalid usage or settings, or an unusable address or directory"),
    (101, "a broker task panicked"),
    (130, "terminated by a second signal; the next start recovers the logs"),
];

/// The environment variables that every command reads, with their meanings.
pub const ENVIRONMENT: &[(&str, &str)] = &[
    ("RETRIAL_LOG", "log to standard error: a level (info), or CRATE=LEVEL (retrial_broker=debug)"),
    ("NO_COLOR", "disable colours"),
];

/// The first command of each group, and the group's heading.
const GROUPS: [(&str, &str); 5] = [
    ("check", "Test"),
    ("shrink", "Investigate a failure"),
    ("play", "Learn"),
    ("explain", "Write scenarios"),
    ("serve", "Other commands"),
];

/// Lists the subcommands under the headings of [`GROUPS`]. clap itself has only one heading for all of them.
pub(super) fn with_grouped_commands(retrial: Command) -> Command {
    let styles = retrial.get_styles();
    let (header, literal) = (*styles.get_header(), *styles.get_literal());
    let width = retrial.get_subcommands().map(|it| it.get_name().len()).max().unwrap_or(0);
    let mut list = String::new();
    for command in retrial.get_subcommands() {
        let name = command.get_name();
        if let Some((_, heading)) = GROUPS.iter().find(|(first, _)| *first == name) {
            list.push_str(&format!("\n{header}{heading}:{header:#}\n"));
        }
        let about = command.get_about().unwrap_or_default();
        list.push_str(&format!("  {literal}{name:width$}{literal:#}  {about}\n"));
    }
    // Unlike the text of the template, `before_help` is wrapped to the terminal's width.
    retrial.before_help(list.trim().to_owned()).help_template(format!(
        "{{about-with-newline}}\n{{usage-heading}} {{usage}}\n\n\
         {{before-help}}{header}Options:{header:#}\n{{options}}{{after-help}}"
    ))
}

/// A description and a command line.
type Example = (&'static str, &'static str);

/// Returns the sections of a command. The top level is named `retrial`.
pub(super) fn sections(command: &str) -> String {
    let mut text = "Examples:\n".to_owned();
    for (what, line) in examples(command) {
        text.push_str(&format!("  # {what}\n  {line}\n"));
    }
    match command {
        "retrial" | "check" | "run" | "hunt" => {
            text.push_str(&exit_codes(EXIT_CODES));
            text.push_str("  If several apply, the order of precedence is 130, 101, 2, 3, 4, 1.\n");
        }
        "serve" => text.push_str(&(SERVE_NOTES.to_owned() + &exit_codes(SERVE_EXIT_CODES))),
        _ => return text.trim_end().to_owned(),
    }
    text.push_str("\nEnvironment:");
    for (name, meaning) in ENVIRONMENT {
        text.push_str(&format!("\n  {name:11}  {meaning}"));
    }
    text
}

fn exit_codes(codes: &[(u8, &str)]) -> String {
    let rows: String =
        codes.iter().map(|(code, meaning)| format!("  {code:3}  {meaning}\n")).collect();
    format!("\nExit status:\n{rows}")
}

const SERVE_NOTES: &str = "
Differences from Kafka:
  With fewer than three brokers, offsets.topic.replication.factor,
  transaction.state.log.replication.factor and share.coordinator.state.topic.replication.factor
  default to 1, as in the server.properties that Kafka ships.
  queued.max.request.bytes defaults to 512 MiB instead of no limit.
  All brokers together accept at most half as many connections as the process may open files
  (ulimit -n). The rest is reserved for logs and for connections between brokers.

Signals:
  SIGINT (Ctrl-C) and SIGTERM start a graceful shutdown. A second signal exits immediately.
";

#[rustfmt::skip]
fn examples(command: &str) -> &'static [Example] {
    match command {
        "retrial" => &[
            ("Crash a leader that acknowledged with acks=1, and see which records are lost",
             "retrial run 20-acks-1-leader-loss"),
            ("Look up a setting, a guarantee or a cause",
             "retrial explain acks"),
        ],
        "check" => &[
            ("Find the delivery semantics of a program that reads records like those in orders.jsonl",
             "retrial check --records orders.jsonl -- python3 billing.py"),
            ("Check the clients of a scenario, with single faults only",
             "retrial check 13-process-first-then-crash --pairs 0"),
        ],
        "review" => &[
            ("Answer the questions of the last check, one by one",
             "retrial review"),
            ("Accept all of its patches",
             "retrial review --accept all"),
        ],
        "merge" => &[
            ("Run both shards of a check",
             "for k in 0 1; do retrial check 13 --only kill --pairs 0 --shard $k/2 --out shard-$k; done"),
            ("Merge their reports",
             "retrial merge shard-*/report.json"),
        ],
        "run" => &[
            ("Show the timeline and the verdicts of one scenario",
             "retrial run 14-auto-commit"),
            ("Run ten seeds, and write a report for a CI system",
             "retrial run 05-segments --seeds 1..=10 --junit junit.xml"),
            ("Show the brokers' log",
             "RETRIAL_LOG=retrial_broker=debug retrial run 05-segments"),
        ],
        "hunt" => &[
            ("List the campaigns and the historical bugs",
             "retrial hunt --list"),
            ("Run three seeds of a campaign, and list the coverage points that they hit",
             "retrial hunt producers --seeds 0..3 --keep-going --coverage"),
        ],
        "shrink" => &[
            ("Reduce a scenario to what its violation needs",
             "retrial shrink 14-auto-commit --out small.scenario.toml"),
        ],
        "replay" => &[
            ("Record a trace",
             "retrial run 14-auto-commit --variant base --trace run.trace"),
            ("Replay it, and show the cluster after four seconds of virtual time",
             "retrial replay run.trace --until 4s"),
        ],
        "compare" => &[
            ("Check a lesson against Apache Kafka 4.4.0 (needs Java and Maven)",
             "retrial compare 14-auto-commit --kafka 4.4.0"),
        ],
        "play" => &[
            ("Break a healthy cluster, at the address that is printed",
             "retrial play"),
            ("Solve the first exercise",
             "retrial play e01"),
        ],
        "book" => &[
            ("Write the lessons; then open site/index.html",
             "retrial book site"),
        ],
        "list" => &[
            ("List the lessons",
             "retrial list"),
            ("Get their files, to edit them",
             "retrial list --copy my-lessons"),
        ],
        "explain" => &[
            ("Explain a guarantee",
             "retrial explain processed-at-least-once"),
            ("List every name",
             "retrial explain"),
        ],
        "schema" => &[
            ("Save the schema for an editor",
             "retrial schema > scenario.schema.json"),
        ],
        "lint" => &[
            ("Check every scenario file in a directory",
             "retrial lint lessons"),
        ],
        "serve" => &[
            ("One broker on 127.0.0.1:9092, with a temporary data directory",
             "retrial serve"),
            ("Prepare three brokers that can be killed one by one, and print their commands",
             "retrial serve --data cluster --brokers 3 --separate-processes"),
        ],
        "completions" => &[
            ("Write the script for bash; load it with `source retrial.bash`",
             "retrial completions bash > retrial.bash"),
        ],
        "man" => &[
            ("Write a page for each command; read one with `man -l man1/retrial-run.1`",
             "retrial man --out man1"),
        ],
        other => unreachable!("`{other}` has no examples"),
    }
}
