//! The command line as types.

use std::{num::NonZeroUsize, ops::RangeInclusive, path::PathBuf, str::FromStr};

use clap::{Parser, Subcommand};
use retrial_hunt::Shard;
use retrial_plan::{Controllers, Span};
use retrial_report::Moment;

use super::address::{Advertise, Listen, Only};
use super::exit;

/// A whole Kafka cluster on trial: run a scenario, see what happened and which guarantees held.
#[derive(Parser, Debug)]
#[command(name = "retrial", version, after_help = exit::HELP, max_term_width = 100)]
pub(super) struct Args {
    #[command(subcommand)]
    pub verb: Verb,

    /// Use ASCII signs only
    #[arg(long, global = true)]
    pub ascii: bool,
}

#[derive(Subcommand, Debug)]
pub(super) enum Verb {
    /// Run scenarios: a file tells its story, several files or seeds are summed up
    #[command(after_help = exit::HELP)]
    Run(Run),
    /// Search seeds for an anomaly, in campaigns or in a file, and shrink what is found
    #[command(after_help = exit::HELP)]
    Hunt(Hunt),
    /// Cut a failing trial down to the smallest scenario with the same anomaly and cause
    Shrink(Shrink),
    /// Find the point of no return of a failing trial: the moment after which most futures fail
    Futures(Futures),
    /// Run what a trace file carries again, and compare
    Replay(Replay),
    /// Line up two runs of a scenario, and show where they part: two seeds, or something changed
    Diff(Diff),
    /// Run scenarios or campaigns on Apache Kafka itself, too, and list the verdicts that differ
    Compare(Compare),
    /// Try a scenario in the browser: change its text, see the run, keep the file. Also the games
    Play(Play),
    /// Write lessons as pages for a browser, with a list of contents, in English and Chinese
    Book(Book),
    /// List scenarios with their titles
    List(List),
    /// Explain a setting, guarantee, cause, event or verb, or how to try a scenario file by hand
    Explain(Explain),
    /// Print the JSON Schema of scenario files, for editors that complete and check
    Schema(Schema),
    /// Check scenario files without running them
    Lint(Lint),
    /// Serve real clients: the broker that trials test, on TCP ports and in a directory
    #[command(after_help = exit::SERVE_HELP)]
    Serve(Serve),
}

#[derive(clap::Args, Debug)]
pub(super) struct Run {
    /// Scenario files, or directories with *.scenario.toml files
    #[arg(required = true, value_name = "FILE|DIR")]
    pub paths: Vec<PathBuf>,

    /// Use this seed instead of the file's
    #[arg(long, value_name = "N", conflicts_with = "seeds", allow_negative_numbers = true)]
    #[arg(value_parser = seed)]
    pub seed: Option<u64>,

    /// Run every seed of this range, on all cores
    #[arg(long, value_name = "A..=B", allow_negative_numbers = true)]
    pub seeds: Option<Seeds>,

    /// Run one variant; `base` is the scenario without any, `all` is both
    #[arg(long, value_name = "ID", default_value = "all")]
    pub variant: String,

    /// Override a value of the file: producers.shop.config.acks=all
    #[arg(long = "set", value_name = "KEY=VALUE")]
    pub overrides: Vec<String>,

    /// Print JSON lines instead of text
    #[arg(long)]
    pub json: bool,

    /// Print what real programs wrote to standard output and standard error, with time and machine
    #[arg(long)]
    pub logs: bool,

    /// Write everything that happened to this file (`replay` reads it)
    #[arg(long, value_name = "FILE", conflicts_with = "seeds")]
    pub trace: Option<PathBuf>,

    /// Write a page for a browser to this file: the run as a picture, step by step
    #[arg(long, value_name = "PAGE", conflicts_with_all = ["seeds", "json"])]
    pub html: Option<PathBuf>,

    /// Run each seed twice and compare the traces' digests
    #[arg(long)]
    pub twice: bool,

    /// Let time pass as on the wall, with real programs as ordinary processes or containers
    #[arg(long, conflicts_with = "twice")]
    pub real_time: bool,

    /// Run the brokers and controllers of Apache Kafka itself: a release such as 4.4.0, which Maven brings, or the folder
    /// of an unpacked one
    #[arg(long, value_name = "VERSION|DIR", conflicts_with = "real_time")]
    pub kafka: Option<String>,

    /// Threads to run trials on [default: all cores]
    #[arg(long, value_name = "N", allow_negative_numbers = true, value_parser = jobs)]
    pub jobs: Option<NonZeroUsize>,

    /// Ask for a prediction before the run
    #[arg(long, conflicts_with_all = ["json", "seeds"])]
    pub ask: bool,
}

#[derive(clap::Args, Debug)]
pub(super) struct Hunt {
    /// Campaigns, past behaviours of Kafka (see --list), or scenario files [default: the wide campaigns]
    #[arg(value_name = "CAMPAIGN|FILE")]
    pub grounds: Vec<String>,

    /// List the campaigns and the past behaviours
    #[arg(long, exclusive = true)]
    pub list: bool,

    /// Run the seeds of this range [default: from 0 on]
    #[arg(long, value_name = "A..=B", allow_negative_numbers = true)]
    pub seeds: Option<Seeds>,

    /// Stop after this time, like 90s or 8h
    #[arg(long = "for", value_name = "TIME")]
    pub time: Option<Span>,

    /// Do not stop at the first find
    #[arg(long)]
    pub go_on: bool,

    /// Override a value of each plan: historical-bugs.truncation=high-watermark
    #[arg(long = "set", value_name = "KEY=VALUE")]
    pub overrides: Vec<String>,

    /// Take this variant of the scenario files
    #[arg(long, value_name = "ID")]
    pub variant: Option<String>,

    /// Hunt in Apache Kafka itself: a release such as 4.4.0, which Maven brings, or the folder of an
    /// unpacked one
    #[arg(long, value_name = "VERSION|DIR")]
    pub kafka: Option<String>,

    /// Run each drawn plan so many times more, with one of its faults moved onto an event. Plans that came
    /// somewhere rare get more
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u32).range(..=100))]
    pub variations: u32,

    /// Run one of N parts of the seeds, for one of N machines. K counts from 0
    #[arg(long, value_name = "K/N", default_value = "0/1")]
    pub shard: Shard,

    /// The folder for finds, and for a journal from which the same command goes on [default: finds
    /// go into the current folder]
    #[arg(long, value_name = "DIR")]
    pub out: Option<PathBuf>,

    /// Run nothing, and sum up the journals of all shards
    #[arg(long, value_name = "JOURNAL", num_args = 1.., conflicts_with_all = ["grounds", "seeds", "out"])]
    pub merge: Vec<PathBuf>,

    /// List all states and decisions that were reached, and how often in each campaign
    #[arg(long)]
    pub reached: bool,

    /// Do not shrink the finds. Their plans are written only with --out
    #[arg(long)]
    pub no_shrink: bool,

    /// Threads to run trials on [default: all cores]
    #[arg(long, value_name = "N", allow_negative_numbers = true, value_parser = jobs)]
    pub jobs: Option<NonZeroUsize>,

    /// Print JSON lines instead of text: the journal, and then a line for each shrunk find
    #[arg(long)]
    pub json: bool,
}

/// A trial with an anomaly.
#[derive(clap::Args, Debug)]
pub(super) struct Failing {
    /// A scenario file
    #[arg(value_name = "FILE")]
    pub file: PathBuf,

    /// Use this seed instead of the file's
    #[arg(long, value_name = "N", allow_negative_numbers = true, value_parser = seed)]
    pub seed: Option<u64>,

    /// Take the violation of this guarantee [default: the first anomaly]
    #[arg(long, value_name = "NAME")]
    pub guarantee: Option<String>,

    /// Take this variant of the file
    #[arg(long, value_name = "ID")]
    pub variant: Option<String>,

    /// Override a value of the file: producers.shop.config.acks=all
    #[arg(long = "set", value_name = "KEY=VALUE")]
    pub overrides: Vec<String>,

    /// Threads to run trials on [default: all cores]
    #[arg(long, value_name = "N", allow_negative_numbers = true, value_parser = jobs)]
    pub jobs: Option<NonZeroUsize>,

    /// Print a line of JSON instead of text
    #[arg(long)]
    pub json: bool,
}

#[derive(clap::Args, Debug)]
pub(super) struct Shrink {
    #[command(flatten)]
    pub failing: Failing,

    /// The file to write [default: NAME-shrunk.scenario.toml, beside the scenario]
    #[arg(long, value_name = "FILE")]
    pub out: Option<PathBuf>,
}

#[derive(clap::Args, Debug)]
pub(super) struct Futures {
    #[command(flatten)]
    pub failing: Failing,

    /// Futures to run from each moment
    #[arg(long, value_name = "N", default_value_t = 20, value_parser = clap::value_parser!(u64).range(1..=10_000))]
    pub count: u64,
}

#[derive(clap::Args, Debug)]
pub(super) struct Replay {
    /// A file that `run --trace` wrote
    #[arg(value_name = "TRACE")]
    pub file: PathBuf,

    /// Write a page for a browser to this file: the run as a picture, step by step
    #[arg(long, value_name = "PAGE")]
    pub html: Option<PathBuf>,

    /// Print what real programs wrote to standard output and standard error, with time and machine
    #[arg(long, conflicts_with = "until")]
    pub logs: bool,

    /// Stop at this moment, like 12.5s or e212, and show the cluster as it was
    #[arg(long, value_name = "TIME|EVENT", conflicts_with = "html")]
    pub until: Option<Moment>,
}

#[derive(clap::Args, Debug)]
pub(super) struct Diff {
    /// A scenario file. The first run is the file as it is
    #[arg(value_name = "FILE")]
    pub file: PathBuf,

    /// The seed of the second run
    #[arg(long, value_name = "N", allow_negative_numbers = true, value_parser = seed)]
    pub seed: Option<u64>,

    /// The variant of the second run
    #[arg(long, value_name = "ID")]
    pub variant: Option<String>,

    /// A value that the second run changes: producers.shop.config.acks=all
    #[arg(long = "set", value_name = "KEY=VALUE")]
    pub overrides: Vec<String>,
}

#[derive(clap::Args, Debug)]
pub(super) struct Compare {
    /// Scenario files, directories with *.scenario.toml files, or campaigns (see `hunt --list`)
    #[arg(required = true, value_name = "FILE|DIR|CAMPAIGN")]
    pub paths: Vec<PathBuf>,

    /// A release such as 4.4.0, which Maven brings, or the folder of an unpacked one
    #[arg(long, value_name = "VERSION|DIR")]
    pub kafka: String,

    /// Run every seed of this range [default: the seed of each file; a campaign has none]
    #[arg(long, value_name = "A..=B", allow_negative_numbers = true)]
    pub seeds: Option<Seeds>,

    /// Run one variant; `base` is the scenario without any, `all` is both
    #[arg(long, value_name = "ID", default_value = "all")]
    pub variant: String,

    /// Write the plans of campaigns into this folder, as scenario files for `run`
    #[arg(long, value_name = "DIR")]
    pub out: Option<PathBuf>,

    /// Threads to run trials on [default: all cores]
    #[arg(long, value_name = "N", allow_negative_numbers = true, value_parser = jobs)]
    pub jobs: Option<NonZeroUsize>,

    /// Print JSON lines instead of a table
    #[arg(long)]
    pub json: bool,
}

#[derive(clap::Args, Debug)]
pub(super) struct Play {
    /// A scenario file
    #[arg(value_name = "FILE")]
    pub file: PathBuf,

    /// The port of the page, on 127.0.0.1 [default: a free one]
    #[arg(long, value_name = "N", default_value_t = 0, hide_default_value = true)]
    pub port: u16,

    /// Play a game in the terminal
    #[arg(long, conflicts_with = "port")]
    pub terminal: bool,
}

#[derive(clap::Args, Debug)]
pub(super) struct Book {
    /// The folder for the pages
    #[arg(value_name = "DIR")]
    pub dir: PathBuf,

    /// Folders of scenario files
    #[arg(long, value_name = "DIR", default_values = ["scenarios/lessons", "scenarios/games"])]
    pub lessons: Vec<PathBuf>,
}

#[derive(clap::Args, Debug)]
pub(super) struct List {
    #[arg(value_name = "DIR", default_value = "scenarios")]
    pub dir: PathBuf,
}

#[derive(clap::Args, Debug)]
pub(super) struct Explain {
    /// acks, processed-at-most-once, committed-before-processing, power-loss, ..., or a scenario file; without a
    /// name, lists them all
    pub name: Option<String>,
    /// Of a scenario file: the programs of this variant
    #[arg(long, value_name = "ID")]
    pub variant: Option<String>,
}

#[derive(clap::Args, Debug)]
pub(super) struct Schema {
    /// The schema of the lines that `run --json` prints
    #[arg(long)]
    pub lines: bool,
}

#[derive(clap::Args, Debug)]
pub(super) struct Lint {
    #[arg(required = true, value_name = "PATH")]
    pub paths: Vec<PathBuf>,
}

#[derive(clap::Args, Debug)]
pub(super) struct Serve {
    /// Where brokers keep their data: DIR/broker-1, DIR/broker-2, ...
    /// [default: a temporary directory, removed at the end]
    #[arg(long, value_name = "DIR")]
    pub data: Option<PathBuf>,

    /// Where the first broker listens; the others take the ports after it. Port 0 takes free ones. The
    /// listener's name says how it is secured, as in Kafka: SSL, SASL_SSL, SASL_PLAINTEXT or PLAINTEXT
    #[arg(long, value_name = "[NAME://]HOST:PORT", default_value = "127.0.0.1:9092")]
    pub listen: Listen,

    /// Let everyone who reaches a public address in, without a password or certificate
    #[arg(long)]
    pub allow_everyone: bool,

    /// The address that clients connect to, as Kafka's advertised.listeners; a port counts up with the
    /// brokers [default: where they listen]
    #[arg(long, value_name = "HOST[:PORT]")]
    pub advertise: Option<Advertise>,

    /// Brokers of the cluster [default: as many as the data directory holds, or 1]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=100))]
    pub brokers: Option<u16>,

    /// Controllers that are not brokers: 1, 3 or 5 [default: the first 1, 3 or 5 brokers are the controllers]
    #[arg(long, value_name = "N", value_parser = controllers)]
    pub controllers: Option<u16>,

    /// Run each node in a process of its own, so that one can be killed while the others go on: prepares the
    /// data directory, and prints the commands
    #[arg(long, requires = "data", conflicts_with = "only")]
    pub apart: bool,

    /// Run only this node of the cluster, as --apart says: b2 for a broker, c1 for a controller
    #[arg(long, value_name = "NODE", requires = "data")]
    pub only: Option<Only>,

    /// A setting of all brokers, by Kafka's name: log.flush.interval.messages=1
    #[arg(long = "set", value_name = "NAME=VALUE")]
    pub settings: Vec<String>,

    /// A file of settings, like Kafka's server.properties. Other users of the machine can read passwords on a
    /// command line, but not those in a file of your own. --set comes first
    #[arg(long, value_name = "FILE")]
    pub properties: Option<PathBuf>,

    /// A user with whom a new cluster begins, as for kafka-storage: SCRAM-SHA-256=[name=alice,password=secret]
    #[arg(long, value_name = "CREDENTIAL")]
    pub add_scram: Vec<String>,

    /// Print JSON lines instead of text
    #[arg(long)]
    pub json: bool,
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
    text.parse().map_err(|_| "expected a whole number from 1 on".to_owned())
}

/// `1..=200`, `0..10` (without its end), or one seed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Seeds(pub RangeInclusive<u64>);

/// Reads one end of a range.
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
