//! The table: every setting of Apache Kafka 4.4, by side.

use std::sync::LazyLock;

use crate::{ClientLibrary, Side};

/// Maps the first keyword of a row to its [`Support`].
macro_rules! support {
    (modelled) => {
        $crate::table::Support::Modelled
    };
    (served) => {
        $crate::table::Support::Served
    };
    (other) => {
        $crate::table::Support::NotModelled
    };
}

/// Maps the optional rule of a row to its [`Rule`].
macro_rules! rule {
    () => {
        $crate::table::Rule::Plain
    };
    ($rule:expr) => {{
        use $crate::table::Rule::*;
        $rule
    }};
}

/// Defines a file's rows, in any order: support, name, type, an optional [`Rule`], default (empty where Kafka has null)
/// and description.
macro_rules! settings {
    ($($support:ident $name:literal: $kind:expr $(, $rule:expr)? => $default:literal, $meaning:literal;)+) => {
        pub(in $crate::table) const ROWS: &[$crate::table::Row] = &[$($crate::table::Row {
            name: $name,
            // A placeholder, replaced when the rows of a side are collected.
            side: $crate::Side::Broker,
            kind: $kind,
            rule: rule!($($rule)?),
            default: $default,
            support: support!($support),
            meaning: $meaning,
        }),+];
    };
}

mod broker;
mod client;
mod consumer;
mod group;
pub(crate) mod librdkafka;
mod producer;
mod shared;
mod topic;

/// Type and range, as in Kafka's `ConfigDef`.
#[derive(Clone, Copy, PartialEq, Debug)]
#[allow(missing_docs)]
pub enum Kind {
    Boolean,
    Int {
        min: i64,
        max: i64,
    },
    Long {
        min: i64,
        max: i64,
    },
    Double {
        min: f64,
        max: f64,
    },
    Text,
    /// The name of a Java class.
    Class,
    /// A sensitive string, which is never displayed.
    Password,
    OneOf(&'static [&'static str]),
    /// A comma-separated list of these values, or of any values if the slice is empty.
    List(&'static [&'static str]),
}

/// What a row's [`Kind`] does not say about its values.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Rule {
    /// Nothing.
    Plain,
    /// The choices may be written in any letter case.
    AnyCase,
    /// The value must not be empty.
    NotEmpty,
    /// The number must not be 0.
    NotZero,
    /// Besides the choices there is `by_duration:` with an ISO 8601 duration (KIP-1106).
    OrDuration,
    /// Kafka's `ConfigDef` has this wider type. Retrial does not simulate the additional values.
    Wider(Kind),
    /// The setting is not Kafka's: only this client library has it.
    Only(ClientLibrary),
}

/// Whether Retrial implements a setting.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Support {
    /// The setting has the effect that it has in Kafka.
    Modelled,
    /// Kafka has the setting, but here it has no effect. Setting it is an error unless the scenario lists it in
    /// `ignored`.
    NotModelled,
    /// The setting takes effect in `retrial serve`, but not in a trial.
    Served,
}

/// One setting.
#[derive(Clone, Copy, PartialEq, Debug)]
#[allow(missing_docs)]
pub struct Row {
    pub name: &'static str,
    pub side: Side,
    pub kind: Kind,
    pub rule: Rule,
    /// As text; empty where Kafka has null.
    pub default: &'static str,
    pub support: Support,
    /// A description in one or two sentences, for `retrial explain` and the documentation field of DescribeConfigs.
    pub meaning: &'static str,
}

/// `Integer.MAX_VALUE`.
const INT_MAX: i64 = i32::MAX as i64;

const BOOLEAN: Kind = Kind::Boolean;
const TEXT: Kind = Kind::Text;
const CLASS: Kind = Kind::Class;
const PASSWORD: Kind = Kind::Password;
/// A comma-separated list of any values.
const LIST: Kind = Kind::List(&[]);
const ANY_INT: Kind = int(i32::MIN as i64);
const ANY_LONG: Kind = long(i64::MIN);
const DOUBLE: Kind = double(f64::MIN, f64::MAX);

const fn int(min: i64) -> Kind {
    int_to(min, INT_MAX)
}

const fn int_to(min: i64, max: i64) -> Kind {
    Kind::Int { min, max }
}

const fn short(min: i64) -> Kind {
    int_to(min, i16::MAX as i64)
}

const fn long(min: i64) -> Kind {
    Kind::Long { min, max: i64::MAX }
}

const fn double(min: f64, max: f64) -> Kind {
    Kind::Double { min, max }
}

const fn one_of(allowed: &'static [&'static str]) -> Kind {
    Kind::OneOf(allowed)
}

const fn list_of(allowed: &'static [&'static str]) -> Kind {
    Kind::List(allowed)
}

/// Returns all rows of one side, sorted by name.
pub fn rows(side: Side) -> &'static [Row] {
    match side {
        Side::Broker => &BROKER,
        Side::Topic => &TOPIC,
        Side::Producer => &PRODUCER,
        Side::Consumer => &CONSUMER,
        Side::Group => &GROUP,
    }
}

static BROKER: LazyLock<Vec<Row>> = LazyLock::new(|| {
    let own = [
        broker::ROWS,
        broker::groups::ROWS,
        broker::log::ROWS,
        broker::metadata::ROWS,
        broker::quotas::ROWS,
        broker::security::ROWS,
        broker::tiered::ROWS,
    ];
    collect_rows(Side::Broker, own.concat().into_iter().chain(shared::ROWS.iter().copied()))
});
static TOPIC: LazyLock<Vec<Row>> =
    LazyLock::new(|| collect_rows(Side::Topic, topic::ROWS.iter().copied()));
static PRODUCER: LazyLock<Vec<Row>> = LazyLock::new(|| client_rows(Side::Producer, producer::ROWS));
static CONSUMER: LazyLock<Vec<Row>> = LazyLock::new(|| client_rows(Side::Consumer, consumer::ROWS));
static GROUP: LazyLock<Vec<Row>> =
    LazyLock::new(|| collect_rows(Side::Group, group::ROWS.iter().copied()));

/// Returns a client's own settings, those of all clients, and those that clients share with brokers.
fn client_rows(side: Side, own: &[Row]) -> Vec<Row> {
    // `Served` applies only to brokers; simulated clients implement none of these.
    let shared = shared::ROWS.iter().map(|row| {
        let range = client::RANGES.iter().find(|(name, _)| *name == row.name);
        let kind = range.map_or(row.kind, |(_, kind)| *kind);
        Row { support: Support::NotModelled, kind, ..*row }
    });
    collect_rows(side, client::ROWS.iter().chain(own).copied().chain(shared))
}

fn collect_rows(side: Side, rows: impl Iterator<Item = Row>) -> Vec<Row> {
    let mut rows: Vec<_> = rows.map(|row| Row { side, ..row }).collect();
    rows.sort_by_key(|row| row.name);
    rows
}

/// Returns the row of a setting, by Kafka's name.
pub fn find(side: Side, name: &str) -> Option<&'static Row> {
    let rows = rows(side);
    rows.binary_search_by_key(&name, |row| row.name).ok().map(|index| &rows[index])
}

#[cfg(test)]
mod tests {
    use super::*;

    const SIDES: [Side; 5] =
        [Side::Broker, Side::Topic, Side::Producer, Side::Consumer, Side::Group];

    #[test]
    fn rows_are_sorted_and_every_default_is_allowed() {
        for side in SIDES {
            assert!(rows(side).is_sorted_by(|a, b| a.name < b.name), "{side}");
            for row in rows(side).iter().filter(|row| !row.default.is_empty()) {
                assert!(row.read(row.default).is_ok(), "{}", row.name);
                assert_eq!(row.side, side);
            }
        }
    }
}
