//! One trial, written out: cluster, settings, workload and every fault, explicit and serialisable.
//!
//! A scenario file is a plan in TOML; a campaign draws one from a seed; shrinking edits one. The plan and
//! the seed decide everything that happens: the seed picks latencies, interleavings and torn pages, the
//! plan all that a person would want to read or change.

mod action;
mod actor;
mod apache;
mod cause;
mod chaos;
mod clients;
mod cluster;
mod duration;
mod effect;
mod exemption;
mod expect;
mod guarantee;
mod placement;
mod program;
mod service;
mod settings;
mod times;
mod trigger;
mod whole;
mod written;

use indexmap::IndexMap;

pub use action::{Action, Damage, ElectionType, Link, Links, NodeRef, Target};
pub use actor::{
    App, AwaitSend, CommitEvery, EffectKind, GroupPlan, LoopStep, MemberPlan, MemberProducer,
    OnError, OnSendError, ProducerApp, ProducerExit, ProducerPlan, ReaderPlan, SeekTo, Start,
    TextTemplate,
};
pub use apache::{Obstacle, Part};
pub use cause::{BugIn, Cause};
pub use chaos::{ChaosFault, ChaosPlan};
pub use cluster::{ClusterPlan, Controllers, TopicPlan};
pub use duration::{Span, SpanRange, SpanShape};
pub use effect::{EffectPlan, Effects, ServiceCall, Visible};
pub use exemption::Exemption;
pub use expect::{Comparison, Expectation, ExpectedVerdict, FactKind, RecordAt, Tolerance};
pub use guarantee::{Guarantee, Subject};
pub use placement::replicas_of_topics;
pub use program::{Command, Environment};
pub use retrial_config::ClientLibrary;
pub use service::{RealServer, ServicePlan};
pub use trigger::{EventName, Trigger};
pub use whole::{End, NetworkPlan, Plan, RunPlan, Step};

/// Settings by Kafka's names, values as text.
pub type ConfigMap = IndexMap<String, String>;
