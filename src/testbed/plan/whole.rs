//! A whole plan: its run, its network and its steps.

use std::fmt;

use indexmap::IndexMap;
use retrial_behaviour::Behaviour;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize};

use super::written::{Written, written};
use super::{
    Action, ChaosPlan, ClusterPlan, Expectation, GroupPlan, ProducerPlan, ReaderPlan, ServicePlan,
    Span, SpanRange, SpanShape, TopicPlan, Trigger,
};

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
#[allow(missing_docs, reason = "a doc line would be part of the schema")]
pub struct Plan {
    /// The name in the report: the scenario's file stem, or the campaign's name. It is no key of files.
    #[serde(default)]
    #[schemars(skip)]
    pub name: String,
    /// The folder of the scenario's file, where its programs are. It is no key of files.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    #[schemars(skip)]
    pub folder: String,
    /// A claim that the scenario shows.
    pub title: String,
    /// The Kafka release whose defaults apply: 4.1.
    #[serde(default = "profile")]
    pub kafka: String,
    /// Settings that are given although they have no effect here.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ignored: Vec<String>,
    /// Seed, end and limit of the trial.
    #[serde(default)]
    pub run: RunPlan,
    /// Latency and packet loss of all links.
    #[serde(default)]
    pub network: NetworkPlan,
    /// Brokers and controllers.
    pub cluster: ClusterPlan,
    /// Older behaviour of Kafka, by key: truncation = "high-watermark".
    #[serde(default, skip_serializing_if = "is_default")]
    #[schemars(schema_with = "switches")]
    pub historical_bugs: Behaviour,
    /// Topics that exist at the start.
    #[serde(default)]
    pub topics: IndexMap<String, TopicPlan>,
    /// Programs with a producer.
    #[serde(default)]
    pub producers: IndexMap<String, ProducerPlan>,
    /// Consumer groups.
    #[serde(default)]
    pub groups: IndexMap<String, GroupPlan>,
    /// Consumers that call assign().
    #[serde(default)]
    pub readers: IndexMap<String, ReaderPlan>,
    /// HTTP services that real programs call.
    #[serde(default, skip_serializing_if = "IndexMap::is_empty")]
    pub services: IndexMap<String, ServicePlan>,
    /// Faults and actions, each at its time.
    #[serde(default, rename = "step")]
    pub steps: Vec<Step>,
    /// Faults that each seed draws for itself.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub chaos: Option<ChaosPlan>,
    /// The expected results. Without any, the run reports the verdict of every guarantee.
    #[serde(default, rename = "expect")]
    pub expectations: Vec<Expectation>,
}

/// Returns the only profile. All defaults come from it.
fn profile() -> String {
    "4.1".to_owned()
}

fn switches(_: &mut SchemaGenerator) -> Schema {
    json_schema!({ "type": "object" })
}

pub(crate) fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// Seed, end and limit of the trial.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields, default)]
pub struct RunPlan {
    /// The seed of all random choices.
    pub seed: u64,
    /// The end of load and faults: "quiescent", when nothing is left to do, or a time.
    pub end: End,
    /// True if all faults end and all machines start before the trial is judged. With false, the trial ends with its
    /// faults, and no log is read back.
    #[serde(skip_serializing_if = "Clone::clone")]
    pub heal: bool,
    /// The longest virtual time of the load, and again of what comes after it. Without it, there is an hour more than the
    /// file's own times take. Work that the limit cuts off is unknown, not lost.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub limit: Option<Span>,
    /// How long the trial waits for a real program that has work pending while nothing makes progress. Printing and polling
    /// are not progress. If the program could still act then, because it sleeps, waits for a response, or holds records that
    /// it has not committed, its unfinished work is unknown. The default is 6 minutes, a little more than the longest
    /// timeouts of Kafka's clients, and 1 minute in real time. If a producer is cut off, so is the work of the groups that
    /// read its topics. When all work is done, the trial still waits once, within this timeout, for the timers that a consumer
    /// set while it worked: a sleep, a timer with a thread of its own, and any other timed wait of up to 30 seconds. It does
    /// not see the timers of an event loop (asyncio, Node.js, Go); set `end` to a later time to wait for those.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub idle_timeout: Option<Span>,
    /// True if the trial runs in real time. Its programs are then ordinary processes, or containers, and the run cannot be
    /// repeated exactly.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub real_time: bool,
    /// The release of Apache Kafka whose own brokers and controllers run, such as "4.4.0", or the folder of an unpacked
    /// one. Without it they are those of this project.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub apache_kafka: Option<String>,
    /// The probability that a thread of a real program in Java loses its processor for some milliseconds, before each
    /// `synchronized` and each call into `java.util.concurrent`. With 0, and in other languages, threads switch only at
    /// system calls. It has no effect in real time.
    #[serde(skip_serializing_if = "is_default")]
    pub thread_switches: f64,
}

impl Default for RunPlan {
    fn default() -> Self {
        RunPlan {
            seed: 1,
            end: End::Quiescent,
            heal: true,
            limit: None,
            idle_timeout: None,
            real_time: false,
            apache_kafka: None,
            thread_switches: 0.0,
        }
    }
}

/// The end of load and faults.
#[derive(Clone, Copy, PartialEq, Debug)]
#[allow(missing_docs)]
pub enum End {
    /// The end is when nothing is left to send, deliver, process or commit, and every step has fired.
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

impl Written for End {
    const EXPECTED: &'static str = "\"quiescent\", or a time like \"60s\"";

    fn from_text(text: &str) -> Result<Self, String> {
        Ok(if text == "quiescent" { End::Quiescent } else { End::At(text.parse()?) })
    }
}

written!(End as text);

/// Latency and packet loss of all links.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields, default)]
pub struct NetworkPlan {
    /// The time that a packet takes, one way.
    pub latency: SpanRange,
    /// The probability that a packet is lost. TCP sends it again, so it arrives later and in order.
    pub loss: f64,
}

impl Default for NetworkPlan {
    fn default() -> Self {
        let min = Span::from_millis(1);
        let max = Span::from_millis(4);
        NetworkPlan { latency: SpanRange { min, max, shape: SpanShape::Uniform }, loss: 0.0 }
    }
}

/// An action on the cluster or its clients, or only a text for the story.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
#[allow(missing_docs)]
pub struct Step {
    /// A name for other steps and expectations.
    pub id: Option<String>,
    pub trigger: Trigger,
    pub action: Action,
    /// A text for the story at this point.
    pub say: Option<String>,
}
