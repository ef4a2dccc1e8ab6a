//! What is required of the outputs of a real program that is judged against its baseline.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{EventName, Expectation, GroupPlan, Plan, ProducerPlan, Reference, Trigger, named};

/// What is required of one output.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename = "Level", rename_all = "kebab-case")]
pub enum OutputLevel {
    /// It is listed, and not judged.
    BestEffort,
    /// It is judged, and `retrial check` fails if it is lost.
    AtLeastOnce,
    /// It is judged, and `retrial check` fails if it is lost or duplicated.
    ExactlyOnce,
}

named!(OutputLevel);

/// True if the name matches a pattern in which `*` stands for any text.
pub fn matches_pattern(pattern: &str, name: &str) -> bool {
    matches_parts(pattern.split('*'), name)
}

/// True if the name consists of these parts, with any text between them.
pub fn matches_parts<'p>(mut parts: impl DoubleEndedIterator<Item = &'p str>, name: &str) -> bool {
    let Some(rest) = name.strip_prefix(parts.next().unwrap_or_default()) else { return false };
    let Some(end) = parts.next_back() else { return rest.is_empty() };
    parts
        .try_fold(rest, |rest, part| Some(rest.split_once(part)?.1))
        .is_some_and(|it| it.ends_with(end))
}

impl GroupPlan {
    /// Returns what `outputs` says about the output with this name. The longest pattern that matches applies.
    pub fn level_of(&self, output: &str) -> Option<OutputLevel> {
        let matching = self.outputs.iter().filter(|(it, _)| matches_pattern(it, output));
        matching.max_by_key(|(it, _)| it.len()).map(|(_, level)| *level)
    }

    /// True if it is a real program whose work nothing shows: it declares no effect, and all its outputs are best effort.
    pub fn is_unobserved(&self) -> bool {
        self.effect.is_empty()
            && self.outputs.contains_key("*")
            && self.outputs.values().all(|it| *it == OutputLevel::BestEffort)
    }
}

impl ProducerPlan {
    /// True if it is simulated and has `acks=0`, so that no group owes its records.
    pub fn is_unacknowledged(&self) -> bool {
        self.config.get("acks").is_some_and(|it| it == "0")
    }
}

impl Plan {
    /// True if the group is judged against its baseline. That costs two trials, so a plan whose expectations and steps are
    /// all about other things goes without.
    pub fn needs_baseline(&self, name: &str) -> bool {
        let is_expected = self.expectations.iter().any(|it| {
            matches!(it, Expectation::Guarantee { guarantee, of, .. } if of == name && guarantee.depends_on_processing())
        });
        // The trigger may also name a topic or a partition, which any group may read.
        let is_about_it = |of: &str| {
            let actor = of.split('/').next().unwrap_or(of);
            actor == name || !(self.groups.contains_key(actor) || self.readers.contains_key(actor))
        };
        let is_awaited = self.steps.iter().any(|step| {
            matches!(&step.trigger, Trigger::When { event: EventName::Processing | EventName::Processed, of, .. }
                if of.as_ref().is_none_or(|it| is_about_it(Reference::parse(it).name)))
        });
        self.groups.get(name).is_some_and(|group| {
            group.is_program()
                && group.effect.is_empty()
                && !group.is_unobserved()
                && self.is_repeatable()
                && (self.expectations.is_empty()
                    || is_expected
                    || is_awaited
                    || !group.outputs.is_empty())
        })
    }

    /// True if the machine is a server whose writes Retrial reads.
    pub fn has_sink_at(&self, machine: &str) -> bool {
        self.servers.get(machine).is_some_and(|it| it.kind.is_some())
    }
}
