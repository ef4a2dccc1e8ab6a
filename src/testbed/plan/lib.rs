//! The complete, serialisable description of one trial: cluster, configuration, workload, faults and expectations.
//!
//! A scenario file is a [`Plan`] in TOML, a campaign generates one from a seed, and shrinking edits one. The plan and
//! the seed together determine everything that happens. The plan holds what a person would want to read or change; the
//! seed chooses latencies, interleavings and torn pages.
//!
//! The doc comments of the serialisable types are user documentation: `retrial explain`, the JSON Schema and the
//! reference are generated from them.
//!
//! | Module | Contents |
//! |---|---|
//! | `top_level` | [`Plan`], its run and network options, and [`Step`] |
//! | `cluster`, `placement` | brokers, controllers and topics; the default replica assignment |
//! | `actor`, `clients` | producers, groups and readers; their typed client configurations |
//! | `code` | the Rust code of a library test |
//! | `caller` | simulated HTTP clients, and input that programs declare |
//! | `hosts`, `security` | host names and further addresses; TLS and SASL |
//! | `discovery` | the network in which a scenario is discovered |
//! | `names` | references to things that share a name |
//! | `payload` | the templates, formats and schemas of keys and values |
//! | `program`, `effect`, `service`, `server` | real programs, their observable effects, and the services and servers they use |
//! | `contract` | what the inputs of a real program must cause, and its waivers |
//! | `trigger`, `action`, `chaos` | when a step fires, what it does, and random faults |
//! | `expect`, `guarantee`, `cause`, `exemption` | expectations, and the vocabulary of verdicts |
//! | `time_limits` | time limits derived from a plan |
//! | `variables` | values that are referenced, not stored |
//! | `text` | shortening of quoted texts |
//! | `apache` | the parts of a plan that cannot run on Apache Kafka |
//! | `duration`, `settings`, `file_format` | serde support for durations, `config` tables and values with several forms |

mod action;
mod actor;
mod apache;
mod caller;
mod calls;
mod cause;
mod chaos;
mod clicks;
mod clients;
mod cluster;
mod code;
mod contract;
mod discovery;
mod duration;
mod effect;
mod exemption;
mod expect;
mod file_format;
mod guarantee;
mod hosts;
mod names;
mod payload;
pub mod payloads;
mod placement;
mod program;
mod rounds;
#[cfg(feature = "schema")]
mod schema;
mod security;
mod seed;
mod server;
mod service;
mod settings;
mod text;
mod time_limits;
mod top_level;
mod trigger;
mod variables;

use indexmap::IndexMap;

pub use action::{Action, Damage, ElectionType, Link, Links, NodeRef, Target};
pub use actor::{
    App, AwaitSend, CommitEvery, EffectKind, GroupPlan, LoopStep, MemberPlan, MemberProducer,
    OnError, OnSendError, ProducerApp, ProducerExit, ProducerPlan, ReaderPlan, SeekTo, Start,
};
pub use apache::{Obstacle, Part};
pub use caller::{CallerPlan, InputPlan};
pub use calls::CallFailure;
pub use cause::{BugIn, Cause};
pub use chaos::{ChaosFault, ChaosPlan, Victim};
pub use cluster::{ClusterPlan, Controllers, TopicPlan};
pub use code::{Code, CodeAct, CodeByName, CodeEffect, Function};
pub use contract::{
    Alternative, CausedOutput, ComparedBy, ContractPlan, Level, Occasion, Untested, longest_match,
    matches_masked, matches_parts, matches_pattern,
};
pub use discovery::{Discovery, SMTPS_PORT};
pub use duration::{Span, SpanRange, SpanShape};
pub use effect::{EffectPlan, Effects, Observable, ServiceCall};
pub use exemption::Exemption;
pub use expect::{
    Comparison, Expectation, ExpectedVerdict, FactKind, RecordAt, StateExpectation, Tolerance,
};
pub use guarantee::{Guarantee, Subject};
pub use hosts::{Alias, host_name};
pub use names::{Reference, STATE_FILES, is_changelog};
pub use payload::{Format, SchemaPlan, SchemaType, TextTemplate};
pub use placement::replicas_of_topics;
pub use program::{Command, Environment, expand_member};
pub use retrial_config::ClientLibrary;
pub use rounds::{EARLY_OR_LAST, GIVES_UP_WITHIN, Irregularity, Party};
pub use security::{HTTPS_PORT, SecurityPlan};
pub use server::{Paths, ServerKind, ServerPlan, SetupPlan};
pub use service::{RealServer, RoutePlan, ServiceKind, ServicePlan};
pub use text::{shortened, truncated};
pub use top_level::{End, NetworkPlan, Plan, Resolved, RunPlan, Step};
pub use trigger::{EventName, Trigger};

/// Settings by Kafka's property names, with their values as strings.
pub type ConfigMap = IndexMap<String, String>;
