//! The expectations of a trial: a guarantee's verdict with its cause, or a fact.

use std::{fmt, str::FromStr};

use retrial_types::{Offset, TopicPartition};
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Deserializer, Serialize};

use crate::named;

use super::written::{Written, read, written};
use super::{Cause, Exemption, Guarantee, Span, whole::is_default};

/// A record in a log: `orders-0@2`.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
#[allow(missing_docs)]
pub struct RecordAt {
    pub partition: TopicPartition,
    pub offset: Offset,
}

impl fmt::Display for RecordAt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{}", self.partition, self.offset)
    }
}

fn record_at(text: &str) -> Option<RecordAt> {
    let (partition, offset) = text.split_once('@')?;
    Some(RecordAt {
        partition: TopicPartition::try_from(partition.to_owned()).ok()?,
        offset: Offset(offset.parse().ok()?),
    })
}

impl FromStr for RecordAt {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        record_at(text).ok_or_else(|| {
            format!("`{text}` is not a record: expected topic-partition@offset, like orders-0@2")
        })
    }
}

impl Written for RecordAt {
    const EXPECTED: &'static str = "a record in quotes, like \"orders-0@2\"";

    fn from_text(text: &str) -> Result<Self, String> {
        text.parse()
    }
}

written!(RecordAt as text);

/// One record, or several: `orders-0@2..4`.
struct Range(Vec<RecordAt>);

/// The longest range of records, which keeps a list of them readable.
const LONGEST_RANGE: i64 = 10_000;

impl Written for Range {
    const EXPECTED: &'static str = RecordAt::EXPECTED;

    fn from_text(text: &str) -> Result<Self, String> {
        let Some((first, last)) = text.split_once("..") else {
            return Ok(Range(vec![text.parse()?]));
        };
        let first: RecordAt = first.parse()?;
        let last: i64 =
            last.parse().map_err(|_| format!("`{last}` is not the last offset of a range"))?;
        if last < first.offset.0 || last - first.offset.0 >= LONGEST_RANGE {
            return Err(format!("`{text}` is no range of up to {LONGEST_RANGE} records"));
        }
        let offsets = first.offset.0..=last;
        Ok(Range(
            offsets.map(|offset| RecordAt { offset: Offset(offset), ..first.clone() }).collect(),
        ))
    }
}

impl<'de> Deserialize<'de> for Range {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        read(deserializer)
    }
}

pub(crate) fn records<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Vec<RecordAt>, D::Error> {
    let ranges: Vec<Range> = Deserialize::deserialize(deserializer)?;
    Ok(ranges.into_iter().flat_map(|range| range.0).collect())
}

fn some_records<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Option<Vec<RecordAt>>, D::Error> {
    records(deserializer).map(Some)
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[allow(missing_docs, reason = "a doc line would be part of the schema")]
pub enum ExpectedVerdict {
    /// The guarantee holds, and the trial had something to check.
    Holds,
    /// The guarantee is broken, for the stated cause.
    Violated,
}

/// The seeds of a sweep on which an expectation must be met.
#[derive(Clone, Copy, PartialEq, Default, Debug)]
#[allow(missing_docs)]
pub enum Tolerance {
    #[default]
    EverySeed,
    SomeSeed,
    /// At least this share of them.
    Rate(f64),
}

impl fmt::Display for Tolerance {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Tolerance::EverySeed => f.write_str("every-seed"),
            Tolerance::SomeSeed => f.write_str("some-seed"),
            Tolerance::Rate(share) => write!(f, "rate >= {share}"),
        }
    }
}

/// Reads `rate >= 0.2`.
fn rate(text: &str) -> Option<f64> {
    let share = text.strip_prefix("rate")?.trim().strip_prefix(">=")?.trim();
    share.parse().ok().filter(|share| (0.0..=1.0).contains(share))
}

impl Written for Tolerance {
    const EXPECTED: &'static str = "text in quotes, like \"some-seed\"";

    fn from_text(text: &str) -> Result<Self, String> {
        match text {
            "every-seed" => Ok(Tolerance::EverySeed),
            "some-seed" => Ok(Tolerance::SomeSeed),
            _ => rate(text).map(Tolerance::Rate).ok_or_else(|| {
                format!(
                    "`{text}` does not say on how many seeds: write \"every-seed\", \"some-seed\" or \"rate >= 0.2\""
                )
            }),
        }
    }
}

written!(Tolerance as text);

/// `"= 10"`, `">= 1"`, `"< 30s"`; a bare value means equality.
#[derive(Clone, PartialEq, Debug)]
#[allow(missing_docs)]
pub enum Comparison {
    Equal(i64),
    AtLeast(i64),
    AtMost(i64),
    MoreThan(i64),
    LessThan(i64),
}

impl fmt::Display for Comparison {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Comparison::Equal(value) => write!(f, "= {value}"),
            Comparison::AtLeast(value) => write!(f, ">= {value}"),
            Comparison::AtMost(value) => write!(f, "<= {value}"),
            Comparison::MoreThan(value) => write!(f, "> {value}"),
            Comparison::LessThan(value) => write!(f, "< {value}"),
        }
    }
}

impl Written for Comparison {
    const EXPECTED: &'static str = "a comparison in quotes, like \">= 1\"";

    fn from_text(written: &str) -> Result<Self, String> {
        let text = written.trim();
        // The longer signs first.
        type Make = fn(i64) -> Comparison;
        let signs: [(&str, Make); 5] = [
            (">=", Comparison::AtLeast),
            ("<=", Comparison::AtMost),
            (">", Comparison::MoreThan),
            ("<", Comparison::LessThan),
            ("=", Comparison::Equal),
        ];
        let sign = signs.iter().find_map(|(sign, make)| Some((*make, text.strip_prefix(sign)?)));
        let (make, number) = sign.unwrap_or((Comparison::Equal, text));
        let number = number.trim();
        if let Ok(number) = number.parse() {
            return Ok(make(number));
        }
        // A time counts as milliseconds.
        let millis = number.parse::<Span>().ok().map(|span| i64::try_from(span.0.as_millis()));
        match millis {
            Some(Ok(millis)) => Ok(make(millis)),
            _ => Err(format!(
                "`{written}` is no comparison: expected =, >, <, >= or <= and a whole number"
            )),
        }
    }

    fn from_number(number: i64) -> Option<Self> {
        Some(Comparison::Equal(number))
    }
}

written!(Comparison as number_or_text);

/// A number that is measured at the end, or when a step fires.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub enum FactKind {
    /// Partitions of a topic: of = "orders".
    Partitions,
    /// The first offset of a partition's log: of = "orders-0".
    LogStart,
    /// The offset that the next record of a partition will get: of = "orders-0".
    LogEnd,
    /// A group's committed offset of a partition: of = "billing orders-0".
    Committed,
    /// Records between a group's committed offset and the end of the log: of = "billing orders-0".
    Lag,
    /// The generation of a group: of = "billing".
    Generation,
    /// Completed rebalances of a group: of = "billing".
    Rebalances,
    /// Errors with that `name` at an actor or machine: of = "billing/1".
    Error,
    /// Records in the log of a topic or partition: of = "orders".
    Records,
    /// Records acknowledged to a producer: of = "shop".
    Acked,
    /// Records that poll() returned to a group, member or reader: of = "billing".
    Delivered,
    /// Records that the handlers of a group, member or reader finished.
    Processed,
    /// The longest time between two records that a group or member processed, in milliseconds or like "<= 30s". For
    /// one partition: of = "billing orders-0".
    LongestStall,
    /// The longest time for which a partition was between two owners, in milliseconds: of = "billing", or
    /// "billing orders-0".
    Unowned,
    /// The longest time for which two members both took a partition for their own, in milliseconds: of = "billing", or
    /// "billing orders-0".
    Overlap,
    /// Times a partition went from one member to another: of = "billing", or "billing orders-0".
    Moves,
    /// The number of the member that owns a partition in the group's last generation, 0 for none: of = "billing orders-0".
    Owner,
    /// Partitions that a member owns in its group's last generation: of = "billing/1".
    Owned,
    /// Members of a group that own no partition in its last generation.
    IdleMembers,
    /// Batches appended to a topic or partition: of = "orders-0".
    Batches,
    /// Repeated batches that the leader recognised, of a topic or partition.
    Deduplicated,
    /// Times a producer sent a batch again, after the error of that `name` if given: of = "shop".
    Retries,
    /// The number of the broker that leads a partition, -1 for none: of = "orders-0".
    Leader,
    /// The leader epoch of a partition: of = "orders-0".
    Epoch,
    /// In-sync replicas of a partition: of = "orders-0".
    Isr,
    /// The high watermark of a partition's leader: of = "orders-0".
    Hw,
    /// Changes of a partition's leader by the controller: of = "orders-0".
    Elections,
    /// Times a leader sent a consumer to a follower in its rack: of = "billing".
    SentToFollower,
    /// Partitions of topics that a broker leads: of = "b1".
    Leads,
    /// Partitions of topics of which a broker has a copy: of = "b4".
    Replicas,
}

fn one_or_several(generator: &mut SchemaGenerator) -> Schema {
    let cause = generator.subschema_for::<Cause>();
    json_schema!({ "anyOf": [cause, { "type": "array", "items": cause }] })
}

/// An expected result of the trial: a guarantee with its verdict, or a fact.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
#[allow(missing_docs)]
pub enum Expectation {
    Guarantee {
        /// The guarantee to check.
        guarantee: Guarantee,
        /// The subject: orders, orders-0, shop, billing.
        of: String,
        /// The expected verdict.
        verdict: ExpectedVerdict,
        /// Exactly the records for which the guarantee is violated: orders-0@2..4.
        #[serde(
            default,
            skip_serializing_if = "Option::is_none",
            deserialize_with = "some_records"
        )]
        records: Option<Vec<RecordAt>>,
        /// The number of these records.
        count: Option<Comparison>,
        /// The cause of the violation, or a list of all causes if it has several.
        #[serde(default, rename = "cause", skip_serializing_if = "Vec::is_empty")]
        #[schemars(schema_with = "one_or_several")]
        causes: Vec<Cause>,
        /// Known behaviours of Kafka. If these cover every violation, the expectation that the guarantee holds is still met.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        except: Vec<Exemption>,
        /// The seeds on which it must be met: "every-seed", "some-seed", "rate >= 0.2".
        #[serde(default, skip_serializing_if = "is_default")]
        over: Tolerance,
        /// A text for the report, printed if the expectation is met.
        say: Option<String>,
    },
    Fact {
        /// The fact to measure.
        fact: FactKind,
        /// The subject: orders, orders-0, shop, billing.
        of: String,
        /// The error to count, or the error that caused the retries.
        name: Option<String>,
        /// The fact's value: "= 10", ">= 1", "< 30s".
        is: Comparison,
        /// The step at which the fact is measured. Without it, the fact is measured at the end.
        after: Option<String>,
        /// Time after that step.
        #[serde(default, skip_serializing_if = "is_default")]
        wait: Span,
        /// The seeds on which it must be met: "every-seed", "some-seed", "rate >= 0.2".
        #[serde(default, skip_serializing_if = "is_default")]
        over: Tolerance,
        /// A text for the report, printed if the expectation is met.
        say: Option<String>,
    },
}

named!(ExpectedVerdict, FactKind);
