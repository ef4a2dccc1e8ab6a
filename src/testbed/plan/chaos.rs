//! Random faults, generated from the seed.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{NodeRef, Span, SpanRange};
use crate::named;

/// Random faults, injected one at a time. Each seed generates its own sequence, which the timeline shows as steps.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct ChaosPlan {
    /// The kinds of fault to choose from.
    pub faults: Vec<ChaosFault>,
    /// The machines and clients to choose from: ["b1", "b2", "billing/1"].
    pub nodes: Vec<NodeRef>,
    /// The interval between the end of one fault and the start of the next.
    pub every: SpanRange,
    /// How long each fault lasts.
    #[serde(rename = "for")]
    pub lasts: SpanRange,
    /// No fault starts before this time.
    #[serde(default)]
    pub from: Span,
    /// No fault starts after this time.
    pub until: Span,
}

/// A kind of random fault.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub enum ChaosFault {
    /// Kills the process and restarts it later.
    Crash,
    /// Cuts the machine's power and restarts it later.
    PowerLoss,
    /// Suspends the whole process.
    Pause,
    /// Isolates the machine by dropping all packets on its links.
    NetworkPartition,
}

named!(ChaosFault);
