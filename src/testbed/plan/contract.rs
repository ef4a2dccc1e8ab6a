//! The contract of a real program: what each of its inputs must cause, and what its owner permits instead.

use std::{ops::Not, time::Duration};

use indexmap::IndexMap;
use serde::{Deserialize, Serialize};

use crate::{Action, EventName, Expectation, Plan, ProducerPlan, Reference, Span, Trigger, named};

/// What the records of a group, or the requests of a caller, must cause. `retrial check --write` proposes it from serial runs
/// without faults, and updates it later. As long as it has no `causes`, each command proposes the rest anew.
///
/// Outputs have the names that `retrial check` lists. In `require`, `mask`, `waive` and `permit`, * stands for any text, and
/// the longest pattern applies.
#[derive(Clone, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case", deny_unknown_fields, default)]
pub struct ContractPlan {
    /// The fields of each sample that identify a record. An output that contains one of their values belongs to that
    /// record. A sample is named after its producer or caller, with #2 for the second of its `samples`. The records of a
    /// real producer are one sample, named like "topic orders". "value.text#3" is the third word of that field.
    /// For a simulated producer or a caller, the default is the fields into which its templates put an id such as order-{i}.
    #[serde(skip_serializing_if = "IndexMap::is_empty")]
    pub ids: IndexMap<String, Vec<String>>,
    /// Like `ids`, for values that a program may also write by chance, such as 3. One counts only in an `effect`, and only
    /// where that says the id is: as the whole of {record}, of the only column or field, or of the field that its `id` names.
    #[serde(skip_serializing_if = "IndexMap::is_empty")]
    pub short_ids: IndexMap<String, Vec<String>>,
    /// For a topic that a real program writes, the field whose value decides what a record causes, such as the type of an event.
    /// Each value is then a sample, named like "topic orders with value.type=refund".
    #[serde(skip_serializing_if = "IndexMap::is_empty")]
    pub split: IndexMap<String, String>,
    /// The outputs that must not be lost: "at-least-once". With "exactly-once", a duplicate fails `retrial check` too.
    /// Lines on stdout and stderr are compared only if they are listed here.
    #[serde(skip_serializing_if = "IndexMap::is_empty")]
    pub require: IndexMap<String, Level>,
    /// How each output is compared with the serial run. The default is "each".
    #[serde(skip_serializing_if = "IndexMap::is_empty")]
    pub compare: IndexMap<String, ComparedBy>,
    /// An earlier spelling of `compare`: these outputs are compared by "last" or, if their content has an amount, by "sum".
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub by_final_value: Vec<String>,
    /// The topics whose updates the program may merge, as the cache of Kafka Streams does. An entry is the last
    /// record with one key and the same values in these further fields, such as the start of a window. If at most eight
    /// records have the id in its key, it is compared only after the last of them.
    #[serde(skip_serializing_if = "IndexMap::is_empty")]
    pub merged: IndexMap<String, Vec<String>>,
    /// What the program writes in order to read it back: checkpoints, queues, and files or topics of offsets. It is not compared.
    /// If it is wrong after a fault, that shows in the other outputs. In a name, * stands for any text.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub state: Vec<String>,
    /// For each output, the writes without an id that a timer causes, such as heartbeats. Their content is written as in `causes`,
    /// without the headers of a request. They may occur any number of times.
    #[serde(skip_serializing_if = "IndexMap::is_empty")]
    pub background: IndexMap<String, Vec<IndexMap<String, String>>>,
    /// Like `background`, for what the program writes before its first record, and so after each restart.
    #[serde(skip_serializing_if = "IndexMap::is_empty")]
    pub at_start: IndexMap<String, Vec<IndexMap<String, String>>>,
    /// The fields of each output that are not compared at all, such as the number of an attempt. The end of a field's
    /// path is enough. With "order of value.tags", the elements of that list may come in any order.
    #[serde(skip_serializing_if = "IndexMap::is_empty")]
    pub mask: IndexMap<String, Vec<String>>,
    /// For each output, the further values that a field may have until its entry is overwritten or removed, written as in
    /// `causes`. An empty text stands for an absent field, and {...} for any value or none.
    #[serde(skip_serializing_if = "IndexMap::is_empty")]
    pub intermediate: IndexMap<String, IndexMap<String, Vec<String>>>,
    /// Proposed waivers, each with its reason. Such an output is compared, and if some of it is missing, the verdict is
    /// unknown until you move it to `waive` or to `require`.
    #[serde(skip_serializing_if = "IndexMap::is_empty")]
    pub ask: IndexMap<String, String>,
    /// What cannot be tested, each with the reason. No check passes until you have removed the obstacle, or have moved
    /// the entry to `waive`.
    #[serde(skip_serializing_if = "IndexMap::is_empty")]
    pub untested: IndexMap<String, String>,
    /// What does not matter, each with your reason: an output that is best effort, or anything else that a check has
    /// asked about, such as "input refunds". With "*", nothing is compared.
    #[serde(skip_serializing_if = "IndexMap::is_empty")]
    pub waive: IndexMap<String, String>,
    /// The outputs that may complete a record in place of its usual ones: a dead-letter topic, a second provider, a mirror, or a
    /// result that says "failed". With "rejection by POST payments/charges", a record is complete once that call is rejected for good.
    #[serde(skip_serializing_if = "IndexMap::is_empty")]
    pub permit: IndexMap<String, Alternative>,
    /// The longest time from a record to its last output, if that is more than a minute, as with a timer: "5m". Serial runs and
    /// trials wait that much longer.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub within: Option<Span>,
    /// True if a serial run leaves 12 seconds between two records instead of one, for a program that flushes slowly.
    #[serde(skip_serializing_if = "Not::not")]
    pub slow: bool,
    /// True if it holds only for the `records` of the producers, so that a check cannot send further ones in rounds.
    #[serde(skip_serializing_if = "Not::not")]
    pub fixed_input: bool,
    /// The outputs that the samples cause. If the program's serial run differs from them, the check fails at once.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub causes: Vec<CausedOutput>,
    /// True while `--write` proposes it again. Not a key of scenario files.
    #[serde(skip)]
    pub is_outdated: bool,
}

/// The delivery semantics that are required of one output.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum Level {
    /// It must not be lost.
    AtLeastOnce,
    /// It must not be lost or duplicated.
    ExactlyOnce,
}

named!(Level);

/// The law by which an output is compared with the serial run.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum ComparedBy {
    /// The output carries the id of a record, and each record must have its outputs.
    Each,
    /// Each key ends with the value that the serial run gives it, or that a repeated record gives it there.
    Last,
    /// A number lies between what was owed and what was delivered: a field with an amount such as {+25}, or else the number of
    /// equal outputs.
    Sum,
}

named!(ComparedBy);

impl ComparedBy {
    /// Says what it cannot see; `None` if it sees each record.
    pub fn blind_spot(self) -> Option<&'static str> {
        match self {
            ComparedBy::Each => None,
            ComparedBy::Last => {
                Some("a lost or wrong write does not show if a later record overwrites it")
            }
            ComparedBy::Sum => Some("a loss and a duplicate that cancel out do not show"),
        }
    }
}

/// One output that a sample causes.
#[derive(Clone, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct CausedOutput {
    /// The sample, named as in `ids`. It is omitted if the output follows no single record, like a total that a timer
    /// flushes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sample: Option<String>,
    /// The name of the output.
    pub output: String,
    /// How often each record of the sample causes it. The default is 1, and 0 means that only some records do: the
    /// serial run shows which.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub times: Option<u32>,
    /// All of its fields. {value.id} is that field of the record. {*} is a masked value or word, such as a duration:
    /// anything but null. {now+30m} is a time that far ahead of the clock, {now~1h} is rounded down to the hour, and
    /// {kept:now} may be from an earlier record.
    /// {$payment} is a generated id or a sequence number: the same in all outputs of one record, and in no other's.
    /// {$same:pin} is the same in all outputs of one record, and other records may have it too.
    /// {any:paid:free} is one of those words. {serial} depends on the record, and must be as in the serial run. So must
    /// any header of a request that is not listed. {+25} is a sum to which each record adds 25, and {+value.amount} one to which
    /// it adds that field. With {+serial} it adds what it does in the serial run. In a name, *
    /// stands for any text. A list whose elements are named without their indices is a batch: each is an output of its own.
    #[serde(default)]
    pub content: IndexMap<String, String>,
    /// The fields with {serial}, as they are for the first record that causes this output, so that an edit of those is a
    /// difference too. A long value is written as its checksum: {crc32c:1a2b3c4d}.
    #[serde(default, skip_serializing_if = "IndexMap::is_empty")]
    pub first: IndexMap<String, String>,
}

impl CausedOutput {
    /// True if it has a number to which each record adds an amount.
    pub fn has_sum(&self) -> bool {
        self.content.values().any(|pattern| pattern.starts_with("{+"))
    }
}

/// An output that may complete a record in place of its usual ones.
#[derive(Clone, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct Alternative {
    /// The one output that it replaces, as a second provider does. If omitted, it replaces all outputs of its record.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub instead_of: Option<String>,
    /// Its fields, written as in `causes`. {value} is the record's whole value, and {...} is any text. A field that is not
    /// listed must be as in the usual output, unless it is a serial key or a header of a request. If this is omitted, it
    /// must equal the output of `instead-of`, or else have an unchanged copy of the record's value beside any other fields.
    #[serde(default, skip_serializing_if = "IndexMap::is_empty")]
    pub content: IndexMap<String, String>,
    /// When the program may choose it. The default is "fault".
    #[serde(default, skip_serializing_if = "Occasion::is_default")]
    pub when: Occasion,
    /// Why that is acceptable.
    pub reason: String,
}

/// When an alternative is permitted.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum Occasion {
    /// After a fault. In a check, only until the end of that fault's round.
    #[default]
    Fault,
    /// At any time, as one of several mirrors. It needs `instead-of`, and counts as that output in every respect.
    Always,
    /// As the dead letter of a record that is malformed, lacks its key or value, or was rejected for good. It must have a copy of
    /// the record's value or, for a tombstone, of its key, and go to none of the usual outputs.
    BadRecord,
}

impl Occasion {
    fn is_default(&self) -> bool {
        *self == Occasion::default()
    }
}

/// True if the name matches a pattern in which `*` stands for any text.
pub fn matches_pattern(pattern: &str, name: &str) -> bool {
    matches_parts(pattern.split('*'), name)
}

/// True if a file names this output. In files, `***` replaces a secret, such as that in the path of a webhook.
pub fn matches_masked(written: &str, name: &str) -> bool {
    matches_parts(Vec::from_iter(written.split("***")).into_iter(), name)
}

/// True if the name consists of these parts, with any text between them.
pub fn matches_parts<'p>(mut parts: impl DoubleEndedIterator<Item = &'p str>, name: &str) -> bool {
    let Some(rest) = name.strip_prefix(parts.next().unwrap_or_default()) else { return false };
    let Some(end) = parts.next_back() else { return rest.is_empty() };
    parts
        .try_fold(rest, |rest, part| Some(rest.split_once(part)?.1))
        .is_some_and(|it| it.ends_with(end))
}

/// Returns the entry with the longest pattern that matches the name.
pub fn longest_match<'t, T>(
    table: &'t IndexMap<String, T>,
    name: &str,
) -> Option<(&'t String, &'t T)> {
    let matching = table.iter().filter(|(pattern, _)| matches_pattern(pattern, name));
    matching.max_by_key(|(pattern, _)| pattern.len())
}

impl ContractPlan {
    /// How long outputs are awaited after the last record, beyond `within`. It outlasts a flush every minute.
    pub const TAIL: Duration = Duration::from_secs(65);

    /// Returns the value of `within` for an output that comes this long after its record; `None` if it needs none.
    pub fn within_for(delay: Duration) -> Option<Span> {
        (delay > Self::TAIL).then(|| Span::from_millis((delay.as_secs() + 30) / 60 * 60_000))
    }

    /// Returns the reason for which this is not compared: it is waived, or state. A longer pattern in `require` takes precedence.
    pub fn waiver(&self, name: &str) -> Option<&str> {
        let waived = longest_match(&self.waive, name).map(|(pattern, why)| (pattern, &**why));
        let state = || Some((self.state_pattern(name)?, "it is the program's own state"));
        let (pattern, reason) = waived.or_else(state)?;
        let required = longest_match(&self.require, name);
        required.is_none_or(|(other, _)| other.len() <= pattern.len()).then_some(reason)
    }

    /// True if `waive` has exactly this name. Unlike for [`Self::waiver`], no pattern counts.
    pub fn waives(&self, name: Untested<'_>) -> bool {
        !self.waive.is_empty() && self.waive.contains_key(&name.to_string())
    }

    /// Returns the entry of `state` that an output matches.
    pub fn state_pattern(&self, output: &str) -> Option<&String> {
        self.state.iter().find(|pattern| matches_pattern(pattern, output))
    }

    /// Returns the entry of `permit` that applies to an output on this occasion.
    pub fn alternative(&self, output: &str, when: Occasion) -> Option<&Alternative> {
        let matching = self.permit.iter().filter(|(pattern, alternative)| {
            alternative.when == when && matches_pattern(pattern, output)
        });
        matching.max_by_key(|(pattern, _)| pattern.len()).map(|(_, alternative)| alternative)
    }

    /// How the entries of `permit` for rejections begin.
    pub const REJECTION_BY: &str = "rejection by ";

    /// True if a record is complete once this output is rejected for good. A pattern for any output does not say that.
    pub fn permits_rejection_by(&self, output: &str) -> bool {
        let mut patterns =
            self.permit.keys().filter_map(|name| name.strip_prefix(Self::REJECTION_BY));
        patterns.any(|pattern| matches_pattern(pattern, output))
    }

    /// Returns the fields of an output that are not compared.
    pub fn mask_of(&self, output: &str) -> &[String] {
        longest_match(&self.mask, output).map_or(&[], |(_, fields)| fields)
    }

    /// Returns how an output is compared.
    pub fn comparison_of(&self, output: &str) -> ComparedBy {
        let is_named = |written: &String| matches_masked(written, output);
        let has_sum = || self.causes.iter().any(|it| is_named(&it.output) && it.has_sum());
        match self.compare.iter().find(|(written, _)| is_named(written)) {
            Some((_, comparison)) => *comparison,
            None if !self.by_final_value.iter().any(is_named) => ComparedBy::Each,
            None if has_sum() => ComparedBy::Sum,
            None => ComparedBy::Last,
        }
    }

    /// Returns what is required of an output.
    pub fn level_of(&self, output: &str) -> Option<Level> {
        let (_, level) = longest_match(&self.require, output)?;
        self.waiver(output).is_none().then_some(*level)
    }

    /// Sets what is required of the outputs that match a pattern. `None` waives them.
    pub fn set_level(&mut self, pattern: &str, level: Option<Level>) {
        self.require.retain(|name, _| !matches_pattern(pattern, name));
        self.waive.retain(|name, _| !matches_pattern(pattern, name));
        self.state.retain(|name| !matches_pattern(pattern, name));
        match level {
            Some(level) => drop(self.require.insert(pattern.into(), level)),
            None => drop(self.waive.insert(pattern.into(), "it is best effort".into())),
        }
    }

    /// True if it lists ids, and says nothing else.
    pub fn has_only_ids(&self) -> bool {
        let (ids, short_ids) = (self.ids.clone(), self.short_ids.clone());
        ids.len() + short_ids.len() > 0
            && *self == ContractPlan { ids, short_ids, ..ContractPlan::default() }
    }

    /// True if it has been saved, and so is not proposed again.
    pub fn is_saved(&self) -> bool {
        !self.causes.is_empty() && !self.is_outdated
    }

    /// True if `causes` says what every record of a sample owes, so that a serial run need not have each of them.
    pub fn is_general(&self) -> bool {
        let is_general = |cause: &CausedOutput| {
            cause.sample.is_some()
                && self.comparison_of(&cause.output) == ComparedBy::Each
                && cause.times != Some(0)
                && !cause.has_sum()
                && cause.content.values().all(|value| !value.contains("{serial}"))
        };
        self.causes.iter().all(is_general)
    }

    /// Returns it without what a proposal has taken from the serial runs, so that the next one starts afresh.
    pub fn without_proposal(&self) -> ContractPlan {
        let mut kept = ContractPlan {
            require: self.require.clone(),
            mask: self.mask.clone(),
            untested: self.untested.clone(),
            waive: self.waive.clone(),
            state: self.state.clone(),
            permit: self.permit.clone(),
            within: self.within,
            ..ContractPlan::default()
        };
        kept.untested.retain(|name, _| Untested::outlasts_proposal(name));
        kept
    }
}

/// What a contract may waive, other than an output.
#[derive(Clone, Copy, Debug)]
pub enum Untested<'n> {
    /// A topic that has samples and no reader, or a reader and no samples.
    Input(&'n str),
    /// A further group of the program.
    Group(&'n str),
    /// An address that Retrial does not serve.
    Peer(&'n str),
    /// A sample that causes no work.
    Sample(&'n str),
    /// An output that equal records do not all cause.
    Gaps(&'n str),
    /// An output whose entries hardly any record changes.
    Unchanged(&'n str),
    /// An update or a deletion that never changes anything, such as `UPDATE orders`.
    Update(&'n str),
    /// A field of this output that is masked, although records change it.
    Masked(&'n str, &'n str),
    /// A story whose later part is read before its part in this topic.
    Lag(&'n str),
    /// The order in which two services write the entries of this output.
    Writers(&'n str),
    /// What a service does about the alternatives that another sends to this topic.
    Alternatives(&'n str),
    /// The records of this output that a later one with their key has replaced.
    Intermediate(&'n str),
    /// What a program writes to this output beside all that is owed.
    Unexpected(&'n str),
    /// What it writes to this output for a record that is malformed or unusual, or lacks its key or value.
    OfBadRecords(&'n str),
    /// Whether a total in this output only looks right, because later work has made up for a lost, repeated or reordered record.
    LostRecords(&'n str),
    /// Whether the late write of a zombie to this output erases what later records have done.
    LateWrites(&'n str),
    /// Whether a program may leave its writes to this output until further input arrives.
    Delays(&'n str),
    /// What it writes to this output after a record's alternative.
    AfterAlternative(&'n str),
    /// The order among the records that one input causes in this topic.
    Order(&'n str),
    /// The sends to this output that a serial run aborts.
    Aborted(&'n str),
    /// The partitions of this output to which a key goes, or to which one record causes equal sends.
    Partitions(&'n str),
    /// The choice between this output and its mirrors.
    Mirrors(&'n str),
    /// What this output of the program's state has beside a position in its input.
    State(&'n str),
    /// The share of unusual records in totals and state, behind which the loss of another record can hide.
    UnusualTotals,
    /// The headers and the body of a web service's responses.
    Responses,
    /// The partition of a record without a key, or with one that no earlier record and no serial run has.
    NewKeys,
    /// What a retry in a topic of the group has beside the copy of its record.
    RetryFields,
}

impl Untested<'_> {
    /// True if a further proposal would not find an entry with this name again: it is from discovery, or about listed state.
    fn outlasts_proposal(name: &str) -> bool {
        let kinds =
            [Untested::Input(""), Untested::Group(""), Untested::Peer(""), Untested::State("")];
        kinds.iter().any(|kind| name.starts_with(&kind.to_string()))
    }
}

/// Writes its key in `untested` and `waive`.
impl std::fmt::Display for Untested<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Untested::Input(topic) => write!(f, "input {topic}"),
            Untested::Mirrors(output) => write!(f, "choice among the mirrors of {output}"),
            Untested::Group(group) => write!(f, "group {group}"),
            Untested::Peer(address) => write!(f, "peer {address}"),
            Untested::Sample(sample) => write!(f, "sample {sample}"),
            Untested::Gaps(output) => write!(f, "gaps in {output}"),
            Untested::Unchanged(output) => write!(f, "overwriting {output}"),
            Untested::Update(what) => write!(f, "the effect of {what}"),
            Untested::Masked(output, field) => write!(f, "{field} in {output}"),
            Untested::Writers(output) => write!(f, "order of writers at {output}"),
            Untested::Alternatives(topic) => write!(f, "alternatives in {topic}"),
            Untested::Intermediate(output) => write!(f, "intermediate records in {output}"),
            Untested::Unexpected(output) => write!(f, "further writes to {output}"),
            Untested::OfBadRecords(output) => {
                write!(f, "further writes to {output} for bad records")
            }
            Untested::AfterAlternative(output) => {
                write!(f, "further writes to {output} after an alternative")
            }
            Untested::LostRecords(output) => {
                write!(f, "the effect of delivery errors on {output}")
            }
            Untested::LateWrites(output) => write!(f, "late writes to {output}"),
            Untested::Delays(output) => write!(f, "delays of {output}"),
            Untested::Order(output) => write!(f, "order of writes to {output}"),
            Untested::Aborted(output) => write!(f, "aborted records in {output}"),
            Untested::Partitions(output) => write!(f, "partitions of {output}"),
            Untested::State(output) => write!(f, "content of {output}"),
            Untested::Lag(topic) => write!(f, "lag of {topic}"),
            Untested::UnusualTotals => f.write_str("totals after unusual records"),
            Untested::Responses => f.write_str("the content of responses"),
            Untested::NewKeys => f.write_str("the partition of a new or null key"),
            Untested::RetryFields => f.write_str("further fields of retries"),
        }
    }
}

impl ProducerPlan {
    /// The value that `retrial check` sends if it has no sample. The second field tells a copy of it from a mention of its id.
    pub const MADE_UP_VALUE: &'static str = r#"{"id": "record-{i}", "origin": "retrial"}"#;

    /// The size of a large record. The lowest default limit is librdkafka's `message.max.bytes` of 1,000,000.
    pub const LARGE_BYTES: usize = 900_000;

    /// The default value of a malformed record. It is not valid as JSON, Protobuf or Confluent's wire format. No program writes
    /// it by chance, so an output that has it is a copy.
    pub const MALFORMED_VALUE: &'static str = "malformed_by_retrial";

    /// True if it is simulated and has `acks=0`, so that no group owes its records.
    pub fn is_unacknowledged(&self) -> bool {
        self.config.get("acks").is_some_and(|it| it == "0")
    }
}

impl Plan {
    /// True if this is a group of real programs or a caller whose outputs are compared with serial runs. Hand-written effects
    /// are its whole contract, unless it has a table under `[contract]` that does not merely list ids.
    pub fn has_contract(&self, name: &str) -> bool {
        let group = self.groups.get(name).filter(|it| it.is_program()).map(|it| &it.effect);
        let caller = self.callers.get(name).filter(|it| it.response_id.is_none());
        let Some(effects) = group.or(caller.map(|it| &it.effect)) else { return false };
        match self.contract.get(name).filter(|contract| !contract.has_only_ids()) {
            Some(contract) => !contract.waive.contains_key("*") || !contract.require.is_empty(),
            None => effects.is_empty(),
        }
    }

    /// True if a contract says that no record is read before the one in this topic that it follows.
    pub fn rules_out_lag(&self, topic: &str) -> bool {
        let name = Untested::Lag(topic).to_string();
        self.contract.values().any(|contract| contract.waive.contains_key(&name))
    }

    /// Returns the longest `within` of its contracts, or zero.
    pub fn output_delay(&self) -> Duration {
        self.contract.values().filter_map(|contract| contract.within).max().unwrap_or_default().0
    }

    /// Returns the most by which its steps, in their order, set a clock wrong.
    pub fn clock_skew(&self) -> Duration {
        let (mut skews, mut most) = (IndexMap::<String, i64>::new(), 0);
        for step in &self.steps {
            if let Action::Skew { node, by_ms } = &step.action {
                let skew = skews.entry(node.to_string()).or_default();
                *skew = skew.saturating_add(*by_ms);
                most = skew.unsigned_abs().max(most);
            }
        }
        Duration::from_millis(most)
    }

    /// True if the timestamps of some records follow their numbers, so that sending them in another order makes some late.
    pub fn has_event_time(&self) -> bool {
        let mut timestamps = self.producers.values().flat_map(|producer| &producer.timestamp);
        timestamps.any(|timestamp| timestamp.is_varied() || timestamp.0.contains("{sample"))
    }

    /// True if it is a group of real programs whose work nothing shows.
    pub fn is_unobserved(&self, name: &str) -> bool {
        let group = self.groups.get(name);
        group.is_some_and(|it| it.is_program() && it.effect.is_empty()) && !self.has_contract(name)
    }

    /// True if trials need the serial runs of this group or caller. A plan whose expectations and steps are all about other
    /// things goes without them.
    pub fn needs_serial_runs(&self, name: &str) -> bool {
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
        self.has_contract(name)
            && self.is_repeatable()
            && (self.expectations.is_empty()
                || is_expected
                || is_awaited
                || self.contract.contains_key(name)
                || self.callers.contains_key(name))
    }

    /// True if the machine is a server whose writes Retrial reads.
    pub fn has_sink_at(&self, machine: &str) -> bool {
        self.servers.get(machine).is_some_and(|it| it.kind.is_some())
    }
}
