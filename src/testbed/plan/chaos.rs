//! Faults that each seed draws for itself.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{NodeRef, Span, SpanRange};
use crate::named;

/// Faults that come at random, one after another. Each seed has its own, and the trial's story shows them as steps.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct ChaosPlan {
    /// The kinds of faults to draw from.
    pub faults: Vec<ChaosFault>,
    /// The machines and clients to draw from: ["b1", "b2", "billing/1"].
    pub nodes: Vec<NodeRef>,
    /// The time between the end of a fault and the next one.
    pub every: SpanRange,
    /// The time that a fault lasts.
    #[serde(rename = "for")]
    pub lasts: SpanRange,
    /// No fault begins before this time.
    #[serde(default)]
    pub from: Span,
    /// No fault begins after this time.
    pub until: Span,
}

/// A kind of fault that can be drawn.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub enum ChaosFault {
    /// The process is killed, and starts again later.
    Crash,
    /// The machine's power is cut, and the machine starts again later.
    PowerLoss,
    /// The whole process stands still.
    Pause,
    /// All links of the machine lose all packets.
    NetworkPartition,
}

named!(ChaosFault);
