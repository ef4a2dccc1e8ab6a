//! The top-level [`Plan`], with its run options, network and steps.

use std::fmt;

use indexmap::IndexMap;
use retrial_historical_bugs::HistoricalBugs;
use serde::{Deserialize, Serialize};

use super::file_format::{FileValue, file_value};
use super::{
    Action, CallerPlan, ChaosPlan, ClusterPlan, CodeByName, ContractPlan, Expectation, GroupPlan,
    InputPlan, ProducerPlan, ReaderPlan, SecurityPlan, ServerPlan, ServicePlan, SetupPlan, Span,
    SpanRange, SpanShape, TopicPlan, Trigger,
};

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
#[allow(missing_docs, reason = "a doc line would be part of the schema")]
pub struct Plan {
    /// The name in reports: the scenario's file stem, or the campaign's name and seed. Not a key of scenario files.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schemars(skip))]
    pub name: String,
    /// The directory of the scenario file, which contains its programs. Not a key of scenario files.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    #[cfg_attr(feature = "schema", schemars(skip))]
    pub folder: String,
    /// The Rust code that replaces the `app` of a producer or a group, by its name. Only the library sets it.
    #[serde(skip)]
    pub code: CodeByName,
    /// The claim that the scenario demonstrates. It defaults to the name of the file.
    pub title: String,
    /// The Kafka release whose defaults apply: 4.1.
    #[serde(default = "profile")]
    pub kafka: String,
    /// Settings that the file may contain although the simulation does not model them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ignored: Vec<String>,
    /// The seed, end condition and time limits of the trial.
    #[serde(default)]
    pub run: RunPlan,
    /// The latency and packet loss of all links.
    #[serde(default)]
    pub network: NetworkPlan,
    /// The brokers and controllers.
    pub cluster: ClusterPlan,
    /// The TLS and SASL that real programs may use.
    #[serde(default, skip_serializing_if = "is_default")]
    pub security: SecurityPlan,
    /// Historical bugs to bring back, and other behaviour that differs between Kafka releases: truncation =
    /// "high-watermark".
    #[serde(default, skip_serializing_if = "is_default")]
    #[cfg_attr(
        feature = "schema",
        schemars(schema_with = "crate::schema::historical_bugs_schema")
    )]
    pub historical_bugs: HistoricalBugs,
    /// The topics that exist when the trial starts.
    #[serde(default)]
    pub topics: IndexMap<String, TopicPlan>,
    /// Applications that produce records.
    #[serde(default)]
    pub producers: IndexMap<String, ProducerPlan>,
    /// Consumer groups.
    #[serde(default)]
    pub groups: IndexMap<String, GroupPlan>,
    /// Standalone consumers, which call assign() instead of joining a group.
    #[serde(default)]
    pub readers: IndexMap<String, ReaderPlan>,
    /// Simulated HTTP clients, which send requests to real programs.
    #[serde(default, skip_serializing_if = "IndexMap::is_empty")]
    pub callers: IndexMap<String, CallerPlan>,
    /// Input that real programs read by themselves, and declare accepted.
    #[serde(default, skip_serializing_if = "IndexMap::is_empty")]
    pub inputs: IndexMap<String, InputPlan>,
    /// HTTP services that real programs call.
    #[serde(default, skip_serializing_if = "IndexMap::is_empty")]
    pub services: IndexMap<String, ServicePlan>,
    /// Real servers that programs use, such as databases.
    #[serde(default, skip_serializing_if = "IndexMap::is_empty")]
    pub servers: IndexMap<String, ServerPlan>,
    /// Commands that run once before all trials, such as migrations.
    #[serde(default, skip_serializing_if = "is_default")]
    pub setup: SetupPlan,
    /// What the inputs of real programs must cause, by the name of their group or caller.
    #[serde(default, skip_serializing_if = "IndexMap::is_empty")]
    pub contract: IndexMap<String, ContractPlan>,
    /// The variables that had references. Not a key of scenario files.
    #[serde(skip)]
    pub resolved: Vec<Resolved>,
    /// The faults and other actions, each with its trigger.
    #[serde(default, rename = "step")]
    pub steps: Vec<Step>,
    /// Random faults, generated from the seed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub chaos: Option<ChaosPlan>,
    /// The expected results. If there are none, the run reports the verdict of every guarantee.
    #[serde(default, rename = "expect")]
    pub expectations: Vec<Expectation>,
}

/// Returns the only supported Kafka profile, which supplies all defaults.
impl Plan {
    /// Returns a plan with nothing but this cluster, and the defaults of a scenario file.
    pub fn blank(title: &str, cluster: ClusterPlan) -> Plan {
        Plan {
            name: String::new(),
            folder: String::new(),
            code: IndexMap::new(),
            title: title.into(),
            kafka: profile(),
            ignored: Vec::new(),
            run: RunPlan::default(),
            network: NetworkPlan::default(),
            cluster,
            security: Default::default(),
            historical_bugs: Default::default(),
            topics: IndexMap::new(),
            producers: IndexMap::new(),
            groups: IndexMap::new(),
            readers: IndexMap::new(),
            callers: IndexMap::new(),
            inputs: IndexMap::new(),
            services: IndexMap::new(),
            servers: IndexMap::new(),
            setup: Default::default(),
            contract: IndexMap::new(),
            resolved: Vec::new(),
            steps: Vec::new(),
            chaos: None,
            expectations: Vec::new(),
        }
    }
}

fn profile() -> String {
    "4.1".to_owned()
}

pub(crate) fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// The seed, end condition and time limits of the trial.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case", deny_unknown_fields, default)]
pub struct RunPlan {
    /// The seed that determines every random choice. From 2^63 on it is written as a string, because TOML has no such
    /// integers.
    #[serde(with = "crate::seed")]
    #[cfg_attr(feature = "schema", schemars(with = "u64"))]
    pub seed: u64,
    /// The number of consecutive seeds, from `seed` on, that `retrial run` tries unless it is given one. It reports the first
    /// trial that fails. A finding of `retrial check` has enough of them to fail again when timings have changed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub trials: Option<u16>,
    /// If true, simulated producers and callers send only what `send` steps ask for.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub paced: bool,
    /// When the workload and the steps end: at a fixed time, or "quiescent", once nothing is left to do. A fault that has
    /// begun lasts as long as its `for` says in either case, unless `heal` is false and the time is fixed.
    pub end: End,
    /// If true, a sweep passes although none of its faults has met any work. It is for a scenario that shows a fault to be
    /// harmless while the clients are idle.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub faults_may_miss: bool,
    /// Whether all faults are repaired and all machines restarted before the trial is checked. If false, the trial ends
    /// with its faults in place, and the logs are not read back.
    #[serde(skip_serializing_if = "Clone::clone")]
    pub heal: bool,
    /// The limit in virtual time for the workload, and separately for the phases after it. If omitted, it is an hour
    /// more than the file's own schedule. Work that the limit cuts off is reported as unknown, not as lost.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub limit: Option<Span>,
    /// How long the trial waits without progress for a real program that has work pending. Printing and polling do not
    /// count as progress. If the program could still act when the timeout expires, because it is sleeping, waiting for
    /// a response or holding uncommitted records, its unfinished work is reported as unknown. If a producer is cut off,
    /// so is the work of the groups that consume its topics. The default is 6 minutes, slightly more than the longest
    /// timeouts of Kafka's clients. Raise it too if the code of a library test waits for longer than that.
    ///
    /// When all work is done, the trial waits once more, within this timeout, for timers that a consumer set while
    /// working: a sleep, a timer with its own thread, or any other timed wait of up to 30 seconds. Timers inside an
    /// event loop (asyncio, Node.js, Go) are not visible; set `end` to a later time to wait for those.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub idle_timeout: Option<Span>,
    /// Runs the brokers and controllers of Apache Kafka instead of Retrial's: a release such as "4.4.0", or the
    /// directory of an unpacked one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub apache_kafka: Option<String>,
    /// The probability that a thread of a real Java program is preempted for a few milliseconds before each
    /// `synchronized` and each call into `java.util.concurrent`. With 0, and in other languages, threads switch only at
    /// system calls.
    #[serde(skip_serializing_if = "is_default")]
    pub thread_switches: f64,
    /// How late a real program may be woken while its event loop ticks every millisecond without work, as that of KafkaJS
    /// does. This makes such a program far cheaper to run. I/O still wakes it at once, and with "100ms" its longer
    /// timers take at most twice as long. It has no effect on other programs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub timer_slack: Option<Span>,
    /// If true, real programs start faster. A JVM gets options for a short life, and its Spring Boot jar is unpacked. After
    /// the first serial run, it has an archive of its classes, and Python and Node.js have their compile caches. `retrial
    /// check` sets it, unless it is false.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tune_runtimes: Option<bool>,
    /// Set while `retrial check` discovers a scenario. Not a key of scenario files.
    #[serde(skip)]
    pub discovery: Option<crate::Discovery>,
    /// True if the idle timeout also ends the wait for a sleeping thread, whose work then counts as lost. It is for a trial that
    /// only has to recognise a known failure. Not a key of scenario files.
    #[serde(skip)]
    pub ignores_sleeps: bool,
}

impl Default for RunPlan {
    fn default() -> Self {
        RunPlan {
            seed: 1,
            trials: None,
            paced: false,
            end: End::Quiescent,
            faults_may_miss: false,
            heal: true,
            limit: None,
            idle_timeout: None,
            apache_kafka: None,
            thread_switches: 0.0,
            timer_slack: None,
            tune_runtimes: None,
            discovery: None,
            ignores_sleeps: false,
        }
    }
}

/// When the workload and the steps end.
#[derive(Clone, Copy, PartialEq, Debug)]
#[allow(missing_docs)]
pub enum End {
    /// When every step has fired and nothing is left to send, deliver, process or commit.
    Quiescent,
    At(Span),
}

impl fmt::Display for End {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            End::Quiescent => f.write_str("quiescent"),
            End::At(end) => end.fmt(f),
        }
    }
}

impl FileValue for End {
    const EXPECTED: &'static str = "\"quiescent\", or a time like \"60s\"";

    fn from_text(text: &str) -> Result<Self, String> {
        Ok(if text == "quiescent" { End::Quiescent } else { End::At(text.parse()?) })
    }
}

file_value!(End as text);

/// The latency and packet loss of all links.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case", deny_unknown_fields, default)]
pub struct NetworkPlan {
    /// The one-way latency of a packet.
    pub latency: SpanRange,
    /// The probability that a packet is lost, below 1. TCP retransmits it, so the data arrives late but in order.
    pub loss: f64,
}

impl Default for NetworkPlan {
    fn default() -> Self {
        let min = Span::from_millis(1);
        let max = Span::from_millis(4);
        NetworkPlan { latency: SpanRange { min, max, shape: SpanShape::Uniform }, loss: 0.0 }
    }
}

/// An action on the cluster or its clients, together with the trigger that fires it.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
#[allow(missing_docs)]
pub struct Step {
    /// A name by which other steps and expectations refer to this step.
    pub id: Option<String>,
    pub trigger: Trigger,
    pub action: Action,
    /// For an operator's step, such as `reset-offsets`: the error with which Kafka must reject it, such as
    /// "GroupNotEmptyException", or "maybe" if it may succeed or fail. If omitted, a rejection fails the trial.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rejected: Option<String>,
    /// True if a click in `retrial play` has added the step. `[chaos]` chooses its faults as if the step were absent. Without a
    /// fixed `run.end`, all faults are repaired 45 seconds after the last such step with `at`, or later while other steps go on.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub clicked: bool,
    /// Text that is shown when the step fires. It should say only what has happened by then.
    pub say: Option<String>,
}

impl Step {
    /// The value of `rejected` with which any result is fine.
    pub const MAYBE: &str = "maybe";

    /// Returns its id, or else `#1` for the step with the index 0.
    pub fn name(&self, index: usize) -> String {
        self.id.clone().unwrap_or_else(|| format!("#{}", index + 1))
    }

    /// Lets Kafka reject it. A generated step cannot know what the faults before it have left.
    pub fn allow_rejection(&mut self) {
        self.rejected = self.action.is_operation().then(|| Step::MAYBE.to_owned());
    }
}

/// A variable, a header or the end of a command line whose references have been replaced by their values.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Resolved {
    /// The name of the variable or header; empty for a command line.
    pub name: String,
    /// What the scenario has: `Bearer ${env:TOKEN}`.
    pub written: String,
    /// What the program gets. NUL separates the words of a command line.
    pub value: String,
}
