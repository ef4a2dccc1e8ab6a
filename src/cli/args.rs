//! The clap definitions of the command line. Their doc comments are the text of `--help`.

use std::{num::NonZeroUsize, ops::RangeInclusive, path::PathBuf, str::FromStr};

use clap::{ArgGroup, CommandFactory, Parser, Subcommand};
use clap_complete::Shell;
use retrial_plan::{Controllers, Span};
use retrial_report::Moment;
use retrial_search::Shard;

use super::address::{Advertise, Listen, Only};
use super::help::{sections, with_grouped_commands};
use super::lessons;
use super::programs::{Fault, Request, Requirement, Response, Selection};

/// Deterministic simulation testing for Kafka and its clients
///
/// Retrial runs a Kafka cluster and its producers and consumers in a seeded simulation, injects faults (crashes, power
/// losses, network partitions), and checks which delivery guarantees held. The clients can be simulated or your own
/// unmodified programs, and the brokers Retrial's or Apache Kafka's. A failure comes with its evidence and the seed
/// that reproduces it.
#[derive(Parser, Debug)]
#[command(name = "retrial", bin_name = "retrial", version, after_help = sections("retrial"), max_term_width = 100)]
pub(super) struct Args {
    #[command(subcommand)]
    pub subcommand: Subcommands,

    /// Use only ASCII characters in the output
    #[arg(long, global = true)]
    pub ascii: bool,

    /// Run programs even if the kernel has no Landlock to confine them
    #[arg(long, global = true)]
    pub unconfined: bool,

    /// Set a variable that the scenario refers to, or else one of all its programs. A bare NAME takes your own value
    #[arg(long, global = true, value_name = "NAME[=VALUE]", value_parser = variable)]
    pub env: Vec<(String, Option<String>)>,
}

#[derive(Subcommand, Debug)]
pub(super) enum Subcommands {
    /// Find out what a program loses, duplicates, reorders or stalls on
    ///
    /// The program runs once without faults. Then it runs once for each fault, such as SIGKILL or a slow response, at each
    /// kind of its actions, and for some pairs of faults. Each finding is written as a scenario file. Loss or a stall
    /// fails the command.
    ///
    /// A program after `--` needs no scenario: its group, topics, services and effects are discovered. Of a scenario file,
    /// the faults are ignored, and the guarantees and final states that it expects are required too.
    #[command(after_help = sections("check"))]
    Check(Box<Check>),
    /// Accept or skip the patches to a contract that a check has offered
    ///
    /// A check asks whether a difference is intended, or whether it matters that something was not tested. Each question has a
    /// patch. The accepted ones are written into the scenario file, which is created if the check had none. Run this in the
    /// directory of the check.
    #[command(after_help = sections("review"))]
    Review(Review),
    /// Merge the shards of a check into one report and one exit code
    #[command(after_help = sections("merge"))]
    Merge(Merge),
    /// Run scenarios and check their expectations
    ///
    /// One file with one seed prints the full report: timeline, logs, verdicts and evidence. Several files, or --seeds,
    /// print a line for each variant and a summary, and fail a variant that has no expectation.
    #[command(after_help = sections("run"))]
    Run(Run),
    /// Search many seeds for a violation, and shrink what is found
    ///
    /// Each seed of a campaign generates a different cluster, workload and fault schedule. A scenario file is run with
    /// each seed instead. Each finding is written as a scenario file.
    #[command(after_help = sections("hunt"))]
    Hunt(Hunt),
    /// Reduce a failing trial to a smaller scenario with the same anomaly and cause
    #[command(after_help = sections("shrink"))]
    Shrink(Shrink),
    /// Rerun the trials of a trace file, and check that they repeat exactly
    #[command(after_help = sections("replay"))]
    Replay(Replay),
    /// Run scenarios or campaigns on Apache Kafka too, and list the differences
    #[command(after_help = sections("compare"))]
    Compare(Compare),
    /// Break a cluster in the browser, or solve an exercise
    #[command(after_help = sections("play"))]
    Play(Play),
    /// Write the lessons as HTML pages, in English and Chinese
    #[command(after_help = sections("book"))]
    Book(Book),
    /// List the lessons, or the scenarios of a directory
    #[command(after_help = sections("list"))]
    List(List),
    /// Explain a scenario key, Kafka setting, guarantee, cause, event, action or campaign
    #[command(after_help = sections("explain"))]
    Explain(Explain),
    /// Print the JSON Schema of scenario files, for completion and validation in editors
    #[command(after_help = sections("schema"))]
    Schema(Schema),
    /// Check scenario files without running them
    #[command(after_help = sections("lint"))]
    Lint(Lint),
    /// Run Retrial's broker for real clients, on TCP ports and a data directory
    #[command(after_help = sections("serve"))]
    Serve(Serve),
    /// Print a shell completion script
    #[command(after_help = sections("completions"))]
    Completions(Completions),
    /// Print the man page, or write one for each command
    #[command(after_help = sections("man"))]
    Man(Man),
}

// The headings of `retrial check --help`.
const INPUT: &str = "Input";
const SURROUNDINGS: &str = "Services and data";
const REQUIREMENTS: &str = "Requirements";
const SEARCH: &str = "Search";
const RESULTS: &str = "Results";

/// The default of `--pairs`.
pub(super) const PAIRS: usize = 12;

/// The options that say what a scenario file would.
const DISCOVERY: [&str; 9] =
    ["records", "schema", "request", "respond", "env_file", "setup", "migrations", "topic", "line"];

/// The options that concern only the results and the extent of a search, or that a saved file would lack.
const NOT_FOR_WRITE: [&str; 7] = ["json", "verbose", "out", "variant", "budget", "time", "shard"];

#[derive(clap::Args, Debug)]
#[command(group = ArgGroup::new("programs").args(["program", "compose", "service"]).multiple(true))]
#[command(group = ArgGroup::new("discovery").args(DISCOVERY).multiple(true).requires("programs"))]
pub(super) struct Check {
    /// A scenario file
    #[arg(value_name = "FILE", conflicts_with_all = DISCOVERY, conflicts_with_all = ["program", "compose", "service", "write", "header"])]
    pub file: Option<PathBuf>,

    /// The command line of a program, which runs in the current directory
    #[arg(last = true, value_name = "PROGRAM")]
    pub program: Vec<String>,

    /// A file of sample values, or of records as `kcat -C -J` prints them, or one value: '{"id": "order-1"}'. Ids are varied, unless {i} or {uuid} stands for them
    #[arg(long, value_name = "FILE|VALUE", help_heading = INPUT)]
    pub records: Vec<String>,

    /// Encode the samples, which are JSON, with this schema: order.avsc, or orders=shop.proto#Order. One with a topic is also in the Schema Registry. For their keys: key:id.avsc, key:int or key:long
    #[arg(long, value_name = "[key:][TOPIC=]FILE", help_heading = INPUT)]
    pub schema: Vec<String>,

    /// A sample request, for a web service that produces: 'POST http://localhost:8000/orders {"id": "order-1"}'
    #[arg(long, value_name = "REQUEST", conflicts_with_all = ["records", "topic"], help_heading = INPUT)]
    pub request: Option<Request>,

    /// A header of that request
    #[arg(long, value_name = "NAME:VALUE", requires = "request", value_parser = header, help_heading = INPUT)]
    pub header: Vec<(String, String)>,

    /// Set what an HTTP service responds: http://payments=201, or 'GET http://crm/users/{id}=200 {"name": "Ada"}'
    #[arg(long, value_name = "URL=RESPONSE", help_heading = SURROUNDINGS)]
    pub respond: Vec<Response>,

    /// A shell command that prepares the data once for all trials, such as "python manage.py migrate"
    #[arg(long, value_name = "COMMAND", help_heading = SURROUNDINGS)]
    pub setup: Vec<String>,

    /// A directory of SQL migrations, or an SQL file with a schema or with seed data [default: the project's, if a table is missing]
    #[arg(long, value_name = "PATH", help_heading = SURROUNDINGS)]
    pub migrations: Vec<String>,

    /// Take environment variables and init scripts from this Compose file, or from `none`. Repeat it for override files [default: the project's]
    #[arg(long, value_name = "FILE", help_heading = SURROUNDINGS)]
    pub compose: Vec<PathBuf>,

    /// The program's service in that file [default: the one that is built from the current directory]. Without PROGRAM, each of the services to check together [default: all that --compose builds]
    #[arg(long, value_name = "NAME[=COMMAND]", help_heading = SURROUNDINGS)]
    pub service: Vec<Selection>,

    /// Read environment variables of the program from this file
    #[arg(long, value_name = "FILE", help_heading = SURROUNDINGS)]
    pub env_file: Vec<PathBuf>,

    /// Send records only to this topic [default: all that the program reads, except retry topics]
    #[arg(long, value_name = "NAME", help_heading = INPUT)]
    pub topic: Option<String>,

    /// The printed line that shows finished work, such as "charged {record}". Of several services, it is for those that only print
    #[arg(long, value_name = "PATTERN", help_heading = REQUIREMENTS)]
    pub line: Option<String>,

    /// Check nothing, and write what was discovered to this scenario file, with a proposed contract. Without a program, update the contract in that file. The command for the check is printed, with the flags that select faults
    #[arg(long, value_name = "FILE", conflicts_with_all = NOT_FOR_WRITE, help_heading = REQUIREMENTS)]
    pub write: Option<PathBuf>,

    /// Use this variant of the file
    #[arg(long, value_name = "ID", conflicts_with = "programs")]
    pub variant: Option<String>,

    /// Override a value in the scenario, as in groups.billing.members=1
    #[arg(long = "set", value_name = "KEY=VALUE")]
    pub overrides: Vec<String>,

    /// What is required: exactly-once, ordered, skips-malformed[=TEXT], survives-operators or OUTPUT=LEVEL
    ///
    /// `exactly-once` also fails on duplicates, and `ordered` on reordered keys. `skips-malformed` fails if the program stops at a
    /// null key or value, at an unusual field, or at a value that it cannot parse: TEXT, or else "malformed_by_retrial".
    /// `survives-operators` fails if it loses work after its topic is recreated, or after its group is rewound.
    ///
    /// The level of an output is best-effort, at-least-once or exactly-once, as in 'table audit=best-effort'. In its name, *
    /// stands for any text.
    #[arg(long, value_name = "REQUIREMENT", help_heading = REQUIREMENTS)]
    pub expect: Vec<Requirement>,

    /// Inject only these faults, by their names in --verbose: kill,reset
    #[arg(long, value_name = "FAULTS", value_delimiter = ',', help_heading = SEARCH)]
    pub only: Vec<Fault>,

    /// Leave out these faults, because they cannot happen to this program
    #[arg(long, value_name = "FAULTS", value_delimiter = ',', help_heading = SEARCH)]
    pub skip: Vec<Fault>,

    /// Go on with further seeds and combinations until the search has taken this wall-clock time, such as 10m
    #[arg(long = "for", value_name = "TIME", help_heading = SEARCH)]
    pub time: Option<Span>,

    /// Stop after this wall-clock time, such as 5m, and report what has been tried. Running trials get a tenth more, to be judged
    #[arg(long, value_name = "TIME", help_heading = SEARCH)]
    pub budget: Option<Span>,

    /// Pass when the budget is spent, if all claims have held under at least this percentage of the faults
    #[arg(long, value_name = "PERCENT", requires = "budget", value_parser = clap::value_parser!(u8).range(1..=100), help_heading = SEARCH)]
    pub min_coverage: Option<u8>,

    /// The most pairs of faults to try
    #[arg(long, value_name = "N", default_value_t = PAIRS, help_heading = SEARCH)]
    pub pairs: usize,

    /// Stop at the first finding that fails the command
    #[arg(long, help_heading = SEARCH)]
    pub fail_fast: bool,

    /// Use this seed, for other timings
    #[arg(long, value_name = "N", allow_negative_numbers = true, value_parser = seed, help_heading = SEARCH)]
    pub seed: Option<u64>,

    /// Run shard K of N of the faults, to split a check across machines. K counts from 0
    #[arg(long, value_name = "K/N", default_value = "0/1", help_heading = SEARCH)]
    pub shard: Shard,

    /// Allow a scenario that uses the Apache Kafka in this directory
    #[arg(long, value_name = "DIR")]
    pub kafka: Option<String>,

    /// Number of trials to run in parallel [default: one per core]
    #[arg(long, value_name = "N", allow_negative_numbers = true, value_parser = jobs, help_heading = SEARCH)]
    pub jobs: Option<NonZeroUsize>,

    #[command(flatten)]
    pub reports: Reports,
}

#[derive(clap::Args, Debug)]
pub(super) struct Merge {
    /// The report.json of every shard
    #[arg(required = true, value_name = "REPORT")]
    pub files: Vec<PathBuf>,

    #[command(flatten)]
    pub reports: Reports,
}

#[derive(clap::Args, Debug)]
pub(super) struct Reports {
    /// Print a line of JSON instead of text
    #[arg(long, help_heading = RESULTS)]
    pub json: bool,

    /// List the faults that were tried, and all that was not
    #[arg(long, conflicts_with = "json", help_heading = RESULTS)]
    pub verbose: bool,

    /// The directory for report.html, junit.xml, report.json and the other results [default for a check that does not pass: retrial-out/NAME]
    #[arg(long, value_name = "DIR", help_heading = RESULTS)]
    pub out: Option<PathBuf>,
}

impl Check {
    /// True if it names programs, and no scenario.
    pub fn discovers(&self) -> bool {
        !self.program.is_empty() || !self.service.is_empty() || !self.compose.is_empty()
    }

    /// Returns the scenario file that it reads.
    pub fn scenario(&self) -> Option<&PathBuf> {
        self.file.as_ref().or(self.write.as_ref()).filter(|_| !self.discovers())
    }
}

#[derive(clap::Args, Debug)]
pub(super) struct Network {
    /// Let a scenario's services connect to the real servers that it names
    #[arg(long)]
    pub real_services: bool,
}

#[derive(clap::Args, Debug)]
pub(super) struct Review {
    /// The output directory of the check [default: the newest in retrial-out]
    #[arg(value_name = "DIR")]
    pub directory: Option<PathBuf>,

    /// Ask nothing, and accept these patches: `all`, or their numbers, such as 1,3
    #[arg(long, value_name = "PATCHES", value_delimiter = ',', value_parser = accepted)]
    pub accept: Vec<Accepted>,

    /// The scenario file to create, if the check had none [default: NAME.scenario.toml]
    #[arg(long, value_name = "FILE")]
    pub write: Option<String>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Accepted {
    All,
    One(usize),
}

fn accepted(text: &str) -> Result<Accepted, &'static str> {
    match text {
        "all" => Ok(Accepted::All),
        _ => text.parse().map(Accepted::One).or(Err("expected `all`, or numbers such as 1,3")),
    }
}

fn variable(text: &str) -> Result<(String, Option<String>), &'static str> {
    let (name, value) = text.split_once('=').map_or((text, None), |it| (it.0, Some(it.1)));
    if name.is_empty() || name.contains(['{', '}']) {
        return Err("expected NAME=VALUE or NAME, without braces in the name");
    }
    Ok((name.to_owned(), value.map(str::to_owned)))
}

#[derive(clap::Args, Debug)]
pub(super) struct Run {
    /// Scenario files, directories with *.scenario.toml files, or lessons of `retrial list`
    #[arg(required = true, value_name = "FILE|DIR")]
    pub paths: Vec<PathBuf>,

    /// Use this seed instead of the file's
    #[arg(long, value_name = "N", conflicts_with = "seeds", allow_negative_numbers = true)]
    #[arg(value_parser = seed)]
    pub seed: Option<u64>,

    /// Run every seed in this range, in parallel [default for several files: their `run.seeds`]
    #[arg(long, value_name = "A..=B", allow_negative_numbers = true, value_parser = seed_range)]
    pub seeds: Option<Seeds>,

    /// The variant to run: its id, `base` (the scenario without a variant) or `all`
    #[arg(long, value_name = "ID", default_value = "all")]
    pub variant: String,

    /// Override a value in the file, as in producers.shop.config.acks=all
    #[arg(long = "set", value_name = "KEY=VALUE")]
    pub overrides: Vec<String>,

    /// Print JSON lines instead of text
    #[arg(long)]
    pub json: bool,

    /// Print the standard output and standard error of real programs, with time and machine
    #[arg(long)]
    pub logs: bool,

    /// Replay a violation up to the moment that explains it, and print the program's line and the stacks of all its threads
    #[arg(long, conflicts_with_all = ["seeds", "json"])]
    pub stacks: bool,

    /// Also run this query on PostgreSQL or MariaDB at that moment, and print its rows
    #[arg(long, value_name = "SQL", requires = "stacks")]
    pub query: Option<String>,

    /// Write every event to this file, for `retrial replay`
    #[arg(long, value_name = "FILE", conflicts_with = "seeds")]
    pub trace: Option<PathBuf>,

    /// Write the run to this file as an interactive HTML page
    #[arg(long, value_name = "PAGE", conflicts_with_all = ["seeds", "json"])]
    pub html: Option<PathBuf>,

    /// Write the results to this file as JUnit XML, with one test case for each variant
    #[arg(long, value_name = "FILE")]
    pub junit: Option<PathBuf>,

    /// Check determinism: run each seed twice and compare the trace digests
    #[arg(long)]
    pub twice: bool,

    /// Use Apache Kafka's brokers and controllers: a version such as 4.4.0 (fetched with Maven), or the directory of an
    /// unpacked release
    #[arg(long, value_name = "VERSION|DIR")]
    pub kafka: Option<String>,

    /// Number of trials to run in parallel [default: one per core]
    #[arg(long, value_name = "N", allow_negative_numbers = true, value_parser = jobs)]
    pub jobs: Option<NonZeroUsize>,

    #[command(flatten)]
    pub network: Network,
}

#[derive(clap::Args, Debug)]
pub(super) struct Hunt {
    /// Campaigns, historical bugs (see --list) or scenario files [default: the general campaigns]
    #[arg(value_name = "CAMPAIGN|FILE")]
    pub targets: Vec<String>,

    /// List the campaigns and the historical bugs
    #[arg(long, exclusive = true)]
    pub list: bool,

    /// Run the seeds in this range [default: 0 upwards]
    #[arg(long, value_name = "A..=B", allow_negative_numbers = true)]
    pub seeds: Option<Seeds>,

    /// Stop after this wall-clock time, such as 90s or 8h
    #[arg(long = "for", value_name = "TIME")]
    pub time: Option<Span>,

    /// Continue after the first finding
    #[arg(long)]
    pub keep_going: bool,

    /// Override a value in each plan, as in historical-bugs.truncation=high-watermark
    #[arg(long = "set", value_name = "KEY=VALUE")]
    pub overrides: Vec<String>,

    /// Use this variant of the scenario files
    #[arg(long, value_name = "ID")]
    pub variant: Option<String>,

    /// Use Apache Kafka's brokers and controllers: a version such as 4.4.0 (fetched with Maven), or the directory of an
    /// unpacked release
    #[arg(long, value_name = "VERSION|DIR")]
    pub kafka: Option<String>,

    /// Rerun each generated plan N times with one of its faults retimed to coincide with an event. Plans that hit rare
    /// coverage points get more variations
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u32).range(..=100))]
    pub variations: u32,

    /// Run shard K of N of the seeds, to split a hunt across machines. K counts from 0
    #[arg(long, value_name = "K/N", default_value = "0/1")]
    pub shard: Shard,

    /// The directory for findings, and for a journal from which the same command resumes [default: findings go into
    /// retrial-out/hunt]
    #[arg(long, value_name = "DIR")]
    pub out: Option<PathBuf>,

    /// Run nothing, and summarise the journals of all shards
    #[arg(long, value_name = "JOURNAL", num_args = 1.., conflicts_with_all = ["targets", "seeds", "out", "time", "keep_going", "overrides", "variant", "kafka", "variations", "shard", "no_shrink", "jobs"])]
    pub merge: Vec<PathBuf>,

    /// List every coverage point that was hit, with its count in each campaign
    #[arg(long)]
    pub coverage: bool,

    /// Do not shrink findings. Their plans are then written only with --out
    #[arg(long)]
    pub no_shrink: bool,

    /// Number of trials to run in parallel [default: one per core]
    #[arg(long, value_name = "N", allow_negative_numbers = true, value_parser = jobs)]
    pub jobs: Option<NonZeroUsize>,

    /// Print JSON lines instead of text: the journal, then one line for each shrunk finding
    #[arg(long)]
    pub json: bool,

    #[command(flatten)]
    pub network: Network,
}

#[derive(clap::Args, Debug)]
pub(super) struct Shrink {
    /// A scenario file
    #[arg(value_name = "FILE")]
    pub file: PathBuf,

    /// Use this seed instead of the file's
    #[arg(long, value_name = "N", allow_negative_numbers = true, value_parser = seed)]
    pub seed: Option<u64>,

    /// Allow a scenario that uses the Apache Kafka in this directory
    #[arg(long, value_name = "DIR")]
    pub kafka: Option<String>,

    /// Use the violation of this guarantee [default: the first anomaly]
    #[arg(long, value_name = "NAME")]
    pub guarantee: Option<String>,

    /// Use this variant of the file
    #[arg(long, value_name = "ID")]
    pub variant: Option<String>,

    /// Override a value in the file, as in producers.shop.config.acks=all
    #[arg(long = "set", value_name = "KEY=VALUE")]
    pub overrides: Vec<String>,

    /// Number of trials to run in parallel [default: one per core]
    #[arg(long, value_name = "N", allow_negative_numbers = true, value_parser = jobs)]
    pub jobs: Option<NonZeroUsize>,

    /// Print a line of JSON instead of text
    #[arg(long)]
    pub json: bool,

    /// The file to write [default: retrial-out/shrink/NAME.scenario.toml]
    #[arg(long, value_name = "FILE")]
    pub out: Option<PathBuf>,
}

#[derive(clap::Args, Debug)]
pub(super) struct Replay {
    /// A file written by `run --trace`
    #[arg(value_name = "TRACE")]
    pub file: PathBuf,

    /// Write the run to this file as an interactive HTML page
    #[arg(long, value_name = "PAGE")]
    pub html: Option<PathBuf>,

    /// Print the standard output and standard error of real programs, with time and machine
    #[arg(long, conflicts_with = "until")]
    pub logs: bool,

    /// Stop at this time (12.5s) or event (e212), and show the state of the cluster
    #[arg(long, value_name = "TIME|EVENT", conflicts_with = "html")]
    pub until: Option<Moment>,

    /// Allow a trace that uses the Apache Kafka in this directory
    #[arg(long, value_name = "DIR")]
    pub kafka: Option<String>,

    #[command(flatten)]
    pub network: Network,
}

#[derive(clap::Args, Debug)]
pub(super) struct Compare {
    /// Scenario files, directories with *.scenario.toml files, or campaigns (see `hunt --list`)
    #[arg(required = true, value_name = "FILE|DIR|CAMPAIGN")]
    pub paths: Vec<PathBuf>,

    /// The Apache Kafka to use: a version such as 4.4.0 (fetched with Maven), or the directory of an unpacked release
    #[arg(long, value_name = "VERSION|DIR")]
    pub kafka: String,

    /// Run every seed in this range; required for campaigns [default: the seed of each file]
    #[arg(long, value_name = "A..=B", allow_negative_numbers = true)]
    pub seeds: Option<Seeds>,

    /// The variant to run: its id, `base` (the scenario without a variant) or `all`
    #[arg(long, value_name = "ID", default_value = "all")]
    pub variant: String,

    /// Write the generated plans of campaigns into this directory, as scenario files
    #[arg(long, value_name = "DIR")]
    pub out: Option<PathBuf>,

    /// Number of trials to run in parallel [default: one per core]
    #[arg(long, value_name = "N", allow_negative_numbers = true, value_parser = jobs)]
    pub jobs: Option<NonZeroUsize>,

    /// Print JSON lines instead of a table
    #[arg(long)]
    pub json: bool,

    #[command(flatten)]
    pub network: Network,
}

#[derive(clap::Args, Debug)]
pub(super) struct Play {
    /// A scenario file with simulated clients, or a lesson or an exercise of `retrial list`
    #[arg(value_name = "FILE", default_value = "00-playground")]
    pub file: PathBuf,

    /// The port to listen on, at 127.0.0.1 [default: a free port]
    #[arg(long, value_name = "N", default_value_t = 0, hide_default_value = true)]
    pub port: u16,

    /// Run one trial for the page, in a process that a newer edit can end
    #[arg(long, hide = true)]
    pub worker: bool,
}

#[derive(clap::Args, Debug)]
pub(super) struct Book {
    /// The output directory
    #[arg(value_name = "DIR")]
    pub dir: PathBuf,

    /// Directories of scenario files, numbers of lessons, or `lessons` for all that come with Retrial
    #[arg(long, value_name = "DIR", default_value = lessons::DIRECTORY)]
    pub lessons: Vec<PathBuf>,

    #[command(flatten)]
    pub network: Network,
}

#[derive(clap::Args, Debug)]
pub(super) struct List {
    /// A directory with *.scenario.toml files, or `lessons` for those that come with Retrial
    #[arg(value_name = "DIR", default_value = lessons::DIRECTORY)]
    pub dir: PathBuf,

    /// Write the files of Retrial's lessons into this directory, to edit them
    #[arg(long, value_name = "DIR", conflicts_with = "dir")]
    pub copy: Option<PathBuf>,
}

#[derive(clap::Args, Debug)]
pub(super) struct Explain {
    /// A name such as acks, processed-at-most-once or power-loss [default: list all names]
    pub name: Option<String>,
}

#[derive(clap::Args, Debug)]
pub(super) struct Schema {
    /// Print the schema of the `run --json` output instead
    #[arg(long)]
    pub lines: bool,
}

#[derive(clap::Args, Debug)]
pub(super) struct Lint {
    /// Scenario files, or directories with *.scenario.toml files
    #[arg(required = true, value_name = "PATH")]
    pub paths: Vec<PathBuf>,
}

#[derive(clap::Args, Debug)]
pub(super) struct Serve {
    /// The data directory; brokers use DIR/broker-1, DIR/broker-2, ... [default: a temporary directory, removed on
    /// exit]
    #[arg(long, value_name = "DIR")]
    pub data: Option<PathBuf>,

    /// The listener of the first broker; the others use the following ports, and port 0 picks free ones. As in Kafka,
    /// NAME selects the security protocol: PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL
    #[arg(long, value_name = "[NAME://]HOST:PORT", default_value = "127.0.0.1:9092")]
    pub listen: Listen,

    /// Allow a public listener without authentication, or with passwords in clear text
    #[arg(long)]
    pub allow_everyone: bool,

    /// The address given to clients, like Kafka's advertised.listeners; the port increases by one per broker [default:
    /// the listen address]
    #[arg(long, value_name = "HOST[:PORT]")]
    pub advertise: Option<Advertise>,

    /// Number of brokers [default: as many as the data directory holds, or 1]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=100))]
    pub brokers: Option<u16>,

    /// Number of dedicated controllers: 1, 3 or 5 [default: the first 1, 3 or 5 brokers are also controllers]
    #[arg(long, value_name = "N", value_parser = controllers)]
    pub controllers: Option<u16>,

    /// Prepare the data directory and print a command for each node, so that nodes run in separate processes and can be
    /// killed individually
    #[arg(long, requires = "data", conflicts_with = "only")]
    pub separate_processes: bool,

    /// Run only this node of a cluster prepared with --separate-processes: b2 for a broker, c1 for a controller
    #[arg(long, value_name = "NODE", requires = "data")]
    pub only: Option<Only>,

    /// Set a Kafka broker setting on all brokers, as in log.flush.interval.messages=1
    #[arg(long = "set", value_name = "NAME=VALUE")]
    pub settings: Vec<String>,

    /// Read settings from a file like Kafka's server.properties; --set takes precedence. Prefer this for passwords,
    /// because other users of the machine can see a command line
    #[arg(long, value_name = "FILE")]
    pub properties: Option<PathBuf>,

    /// Create a user in a new cluster, as kafka-storage does: SCRAM-SHA-256=[name=alice,password=secret]
    #[arg(long, value_name = "CREDENTIAL")]
    pub add_scram: Vec<String>,

    /// Print JSON lines instead of text
    #[arg(long)]
    pub json: bool,
}

#[derive(clap::Args, Debug)]
pub(super) struct Completions {
    /// The shell to generate the script for
    pub shell: Shell,
}

#[derive(clap::Args, Debug)]
pub(super) struct Man {
    /// Write retrial.1, retrial-run.1 and so on into this directory
    #[arg(long, value_name = "DIR")]
    pub out: Option<PathBuf>,
}

/// Returns the definition of the command line, from which help, completions and man pages are generated.
pub fn command() -> clap::Command {
    with_grouped_commands(Args::command())
}

fn seed(text: &str) -> Result<u64, String> {
    text.parse().map_err(|_| format!("expected a whole number from 0 to {}", u64::MAX))
}

fn controllers(text: &str) -> Result<u16, String> {
    let count = text.parse().ok().filter(|count| Controllers::COUNTS.contains(&u32::from(*count)));
    // An even number would tolerate no more failures than the odd number below it.
    count.ok_or_else(|| "expected 1, 3 or 5".to_owned())
}

fn jobs(text: &str) -> Result<NonZeroUsize, String> {
    text.parse().map_err(|_| "expected a positive whole number".to_owned())
}

/// A seed range: `1..=200`, `0..10` (end excluded), or a single seed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Seeds(pub RangeInclusive<u64>);

/// Parses one end of a range.
fn bound(text: &str) -> Result<u64, String> {
    let seed = text.trim().parse();
    seed.map_err(|_| format!("`{text}` is not a seed: expected A..=B, like 1..=200"))
}

impl FromStr for Seeds {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let range = if let Some((first, last)) = text.split_once("..=") {
            bound(first)?..=bound(last)?
        } else if let Some((first, end)) = text.split_once("..") {
            let last = bound(end)?.checked_sub(1).ok_or("the range is empty")?;
            bound(first)?..=last
        } else {
            let one = bound(text)?;
            one..=one
        };
        if range.is_empty() { Err("the range is empty".to_owned()) } else { Ok(Seeds(range)) }
    }
}

/// Rejects a single number, which looks like a count and would run one seed.
fn seed_range(text: &str) -> Result<Seeds, String> {
    match text.parse::<u64>() {
        Ok(number @ 2..) => {
            Err(format!("pass --seeds 1..={number} for that many, or --seed {number} for that one"))
        }
        _ => text.parse(),
    }
}

fn header(text: &str) -> Result<(String, String), &'static str> {
    let (name, value) = text.split_once(':').ok_or("expected 'Name: value'")?;
    Ok((name.trim().to_owned(), value.trim().to_owned()))
}
