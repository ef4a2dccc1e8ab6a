//! Where each value comes from: the topic, a dynamic broker setting, `server.properties` or the default (Kafka's
//! `ServerTopicConfigSynonyms` and `ConfigHelper`).

use retrial_types::SortedMap;

use super::{
    listener::{strip_listener_prefix, strip_own_listener_prefix},
    settings::Settings,
    side::Side,
    table::{self, Kind, Row},
};

const MINUTE_MS: i64 = 60_000;
const HOUR_MS: i64 = 60 * MINUTE_MS;

/// A broker setting that topics inherit, and the factor that converts it to the topic setting's unit.
type Synonym = (&'static str, i64);

/// The broker synonyms of each topic setting, in order of precedence.
const SYNONYMS: &[(&str, &[Synonym])] = &[
    ("cleanup.policy", &[("log.cleanup.policy", 1)]),
    ("compression.gzip.level", &[("compression.gzip.level", 1)]),
    ("compression.lz4.level", &[("compression.lz4.level", 1)]),
    ("compression.type", &[("compression.type", 1)]),
    ("compression.zstd.level", &[("compression.zstd.level", 1)]),
    ("delete.retention.ms", &[("log.cleaner.delete.retention.ms", 1)]),
    ("file.delete.delay.ms", &[("log.segment.delete.delay.ms", 1)]),
    ("flush.messages", &[("log.flush.interval.messages", 1)]),
    ("flush.ms", &[("log.flush.interval.ms", 1), ("log.flush.scheduler.interval.ms", 1)]),
    ("index.interval.bytes", &[("log.index.interval.bytes", 1)]),
    ("local.retention.bytes", &[("log.local.retention.bytes", 1)]),
    ("local.retention.ms", &[("log.local.retention.ms", 1)]),
    ("max.compaction.lag.ms", &[("log.cleaner.max.compaction.lag.ms", 1)]),
    ("max.decompressed.message.bytes", &[("max.decompressed.message.bytes", 1)]),
    ("max.message.bytes", &[("message.max.bytes", 1)]),
    ("message.timestamp.after.max.ms", &[("log.message.timestamp.after.max.ms", 1)]),
    ("message.timestamp.before.max.ms", &[("log.message.timestamp.before.max.ms", 1)]),
    ("message.timestamp.type", &[("log.message.timestamp.type", 1)]),
    ("min.cleanable.dirty.ratio", &[("log.cleaner.min.cleanable.ratio", 1)]),
    ("min.compaction.lag.ms", &[("log.cleaner.min.compaction.lag.ms", 1)]),
    ("min.insync.replicas", &[("min.insync.replicas", 1)]),
    ("preallocate", &[("log.preallocate", 1)]),
    ("remote.copy.lag.bytes", &[("log.remote.copy.lag.bytes", 1)]),
    ("remote.copy.lag.ms", &[("log.remote.copy.lag.ms", 1)]),
    ("retention.bytes", &[("log.retention.bytes", 1)]),
    (
        "retention.ms",
        &[
            ("log.retention.ms", 1),
            ("log.retention.minutes", MINUTE_MS),
            ("log.retention.hours", HOUR_MS),
        ],
    ),
    ("segment.bytes", &[("log.segment.bytes", 1)]),
    ("segment.index.bytes", &[("log.index.size.max.bytes", 1)]),
    ("segment.jitter.ms", &[("log.roll.jitter.ms", 1), ("log.roll.jitter.hours", HOUR_MS)]),
    ("segment.ms", &[("log.roll.ms", 1), ("log.roll.hours", HOUR_MS)]),
    ("unclean.leader.election.enable", &[("unclean.leader.election.enable", 1)]),
];

/// The source of a value.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub enum ConfigSource {
    Topic,
    Group,
    /// A dynamic setting of this broker (`DYNAMIC_BROKER_CONFIG`).
    DynamicBroker,
    /// A dynamic cluster-wide default (`DYNAMIC_DEFAULT_BROKER_CONFIG`).
    DynamicDefault,
    /// The broker's properties file (`STATIC_BROKER_CONFIG`).
    Broker,
    Default,
}

/// A broker's static settings, and the dynamic ones layered on top.
#[derive(Clone, Copy, Debug)]
#[allow(missing_docs)]
pub struct BrokerLayers<'a> {
    pub file: &'a Settings,
    /// The name of the broker's listener for clients.
    pub listener: &'a str,
    /// The cluster-wide dynamic settings. Those in `per_broker`, for this broker alone, take precedence.
    pub cluster_default: Option<&'a SortedMap<String, String>>,
    pub per_broker: Option<&'a SortedMap<String, String>>,
}

impl BrokerLayers<'_> {
    /// Returns the effective settings.
    pub fn effective(&self) -> Settings {
        let mut settings = self.file.clone();
        // The broker that accepted a change has validated it. Names that are not in the table are for plug-ins.
        for (name, value) in self.changes() {
            let _ = settings.set(name, value);
        }
        // A per-listener setting overrides the broker-wide one.
        for (name, value) in self.changes() {
            if let Some(setting) = strip_own_listener_prefix(name, self.listener) {
                let _ = settings.set(setting, value);
            }
        }
        settings
    }

    /// Returns the dynamic settings, lowest precedence first.
    fn changes(&self) -> impl Iterator<Item = (&String, &String)> {
        [self.cluster_default, self.per_broker].into_iter().flatten().flatten()
    }
}

/// True if topics inherit this broker setting. Such a setting is dynamic (`DynamicLogConfig`), but its synonyms in
/// coarser units are not.
pub(crate) fn is_inherited(name: &str) -> bool {
    SYNONYMS.iter().any(|(_, synonyms)| synonyms[0].0 == name)
}

/// One value of a setting, under the name by which it was set.
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct SourcedValue {
    pub name: &'static str,
    pub value: String,
    pub source: ConfigSource,
}

/// A setting as DescribeConfigs shows it.
#[derive(Clone, PartialEq, Debug)]
#[allow(missing_docs)]
pub struct DescribedSetting {
    pub row: &'static Row,
    /// In the setting's own unit. `None` where Kafka has null.
    pub value: Option<String>,
    pub source: ConfigSource,
    /// The candidate values, highest precedence first. As in Kafka, a synonym in a coarser unit is only listed after an
    /// entry for the primary name, so most values that come from `log.retention.hours` list none.
    pub synonyms: Vec<SourcedValue>,
}

impl DescribedSetting {
    fn new(
        row: &'static Row,
        name: &str,
        own: Option<SourcedValue>,
        inherited: Vec<(SourcedValue, i64)>,
    ) -> Self {
        let (value, source) = match (&own, inherited.first()) {
            (Some(own), _) => (Some(format_value(row, own.value.clone())), own.source),
            (None, Some((first, unit))) => {
                (Some(format_value(row, in_unit(&first.value, *unit))), first.source)
            }
            (None, None) => (default_of(row), ConfigSource::Default),
        };
        let inherited = inherited
            .into_iter()
            .map(|(sourced, _)| sourced)
            .skip_while(|sourced| sourced.name != name);
        DescribedSetting {
            row,
            value,
            source,
            synonyms: own.into_iter().chain(inherited).collect(),
        }
    }
}

/// Formats a number as Java does; returns any other value unchanged.
fn format_value(row: &Row, value: String) -> String {
    match (row.kind, value.trim().parse::<f64>()) {
        (Kind::Double { .. }, Ok(number)) if (1e-3..1e7).contains(&number) => format!("{number:?}"),
        (Kind::Int { .. } | Kind::Long { .. }, Ok(_)) => value.trim().to_owned(),
        _ => value,
    }
}

/// Returns the default; `None` where Kafka has null. A topic's list is never null.
fn default_of(row: &Row) -> Option<String> {
    let is_list = row.side == Side::Topic && matches!(row.kind, Kind::List(_));
    let is_null = row.default.is_empty() && !is_list;
    (!is_null).then(|| row.default.to_owned())
}

/// Describes every setting of a topic, given its own values and the broker's. Internal ones are included only if they
/// are set.
pub fn describe_topic(
    topic: &SortedMap<String, String>,
    broker: BrokerLayers<'_>,
) -> impl Iterator<Item = DescribedSetting> {
    let shown = table::rows(Side::Topic)
        .iter()
        .filter(|row| !row.name.starts_with("internal.") || topic.contains_key(row.name));
    shown.map(move |row| {
        let inherits = synonyms(row.name);
        let name = inherits.first().map_or(row.name, |(name, _)| name);
        let own = given(row, topic, ConfigSource::Topic);
        DescribedSetting::new(row, name, own, inherited(inherits, broker))
    })
}

/// Describes every setting of a group, given its own values and the broker's.
pub fn describe_group(
    group: &SortedMap<String, String>,
    broker: BrokerLayers<'_>,
) -> impl Iterator<Item = DescribedSetting> {
    table::rows(Side::Group).iter().map(move |row| {
        let own = given(row, group, ConfigSource::Group);
        match table::find(Side::Broker, &format!("group.{}", row.name)) {
            Some(of_all) => {
                DescribedSetting::new(row, of_all.name, own, inherited(&[(of_all.name, 1)], broker))
            }
            None => DescribedSetting::new(row, row.name, own, Vec::new()),
        }
    })
}

/// Returns the value set on the topic or group itself.
fn given(
    row: &Row,
    values: &SortedMap<String, String>,
    source: ConfigSource,
) -> Option<SourcedValue> {
    values.get(row.name).map(|value| SourcedValue { name: row.name, value: value.clone(), source })
}

/// Describes every setting of a broker, with sensitive values redacted. Dynamic-only settings are included only if they
/// are set.
pub fn describe_broker(broker: BrokerLayers<'_>) -> impl Iterator<Item = DescribedSetting> {
    let shown = table::rows(Side::Broker).iter().filter(move |row| {
        let mut given = [broker.cluster_default, broker.per_broker].into_iter().flatten();
        !is_only_dynamic(row.name) || given.any(|given| given.contains_key(row.name))
    });
    shown.map(move |row| {
        if row.kind == Kind::Password {
            return DescribedSetting {
                row,
                value: None,
                source: ConfigSource::Default,
                synonyms: Vec::new(),
            };
        }
        let own = inherited(&[(row.name, 1)], broker);
        let mut described = DescribedSetting::new(row, row.name, None, own);
        let most_synonyms = SYNONYMS
            .iter()
            .map(|(_, synonyms)| *synonyms)
            .filter(|synonyms| synonyms.iter().any(|(name, _)| *name == row.name))
            .max_by_key(|synonyms| synonyms.len());
        if let Some(names) = most_synonyms {
            let synonyms: Vec<_> = inherited(names, broker)
                .into_iter()
                .map(|(sourced, _)| sourced)
                .skip_while(|sourced| sourced.name != row.name)
                .collect();
            if !synonyms.is_empty() {
                described.synonyms = synonyms;
            }
        }
        described
    })
}

/// A dynamic broker setting whose name is not in the table: a per-listener setting, or a plug-in's.
#[derive(Clone, PartialEq, Debug)]
#[allow(missing_docs)]
pub struct OtherSetting {
    pub name: String,
    /// `None` if the value is sensitive. As in Kafka, unknown settings are assumed to be.
    pub value: Option<String>,
    pub source: ConfigSource,
    /// For a per-listener setting, the broker setting that it overrides.
    pub row: Option<&'static Row>,
    /// The values that would apply without the per-listener override.
    pub inherited: Vec<SourcedValue>,
}

/// Describes the dynamic settings whose names are not in the table.
pub fn describe_others(broker: BrokerLayers<'_>) -> Vec<OtherSetting> {
    let layers = [
        (broker.per_broker, ConfigSource::DynamicBroker),
        (broker.cluster_default, ConfigSource::DynamicDefault),
    ];
    let mut others: Vec<OtherSetting> = Vec::new();
    for (changes, source) in layers {
        for (name, value) in changes.into_iter().flatten() {
            let is_known = table::find(Side::Broker, name).is_some()
                || others.iter().any(|other| other.name == *name);
            if is_known {
                continue;
            }
            let row = strip_listener_prefix(name).and_then(|name| table::find(Side::Broker, name));
            let value = row.filter(|row| row.kind != Kind::Password).map(|_| value.clone());
            let inherited = match row {
                Some(row) if value.is_some() => inherited(&[(row.name, 1)], broker),
                _ => Vec::new(),
            };
            let inherited = inherited.into_iter().map(|(sourced, _)| sourced).collect();
            others.push(OtherSetting { name: name.clone(), value, source, row, inherited });
        }
    }
    others
}

/// True for the throttle rates that can only be set dynamically (`QuotaConfig.brokerQuotaConfigs`).
pub(crate) fn is_only_dynamic(name: &str) -> bool {
    name.ends_with(".replication.throttled.rate")
        || name == "replica.alter.log.dirs.io.max.bytes.per.second"
}

fn synonyms(topic_setting: &str) -> &'static [Synonym] {
    let found = SYNONYMS.binary_search_by_key(&topic_setting, |(name, _)| name);
    found.map_or(&[], |index| SYNONYMS[index].1)
}

/// Returns the value that a broker has from this source.
fn value_from(source: ConfigSource, name: &str, broker: BrokerLayers<'_>) -> Option<String> {
    match source {
        ConfigSource::Topic | ConfigSource::Group => None,
        ConfigSource::DynamicBroker => broker.per_broker?.get(name).cloned(),
        ConfigSource::DynamicDefault => broker.cluster_default?.get(name).cloned(),
        ConfigSource::Broker => broker.file.is_set(name).then(|| broker.file.text(name).to_owned()),
        ConfigSource::Default => table::find(Side::Broker, name).and_then(default_of),
    }
}

/// Returns the broker's values for these synonyms with their unit factors, highest precedence first.
fn inherited(names: &[Synonym], broker: BrokerLayers<'_>) -> Vec<(SourcedValue, i64)> {
    let mut values = Vec::new();
    for source in [
        ConfigSource::DynamicBroker,
        ConfigSource::DynamicDefault,
        ConfigSource::Broker,
        ConfigSource::Default,
    ] {
        values.extend(names.iter().filter_map(|(name, unit)| {
            Some((SourcedValue { name, value: value_from(source, name, broker)?, source }, *unit))
        }));
    }
    values
}

/// Converts a value to the topic setting's unit; -1 ("no limit") is the same in every unit.
fn in_unit(value: &str, unit: i64) -> String {
    match value.trim().parse::<i64>() {
        Ok(number) if number > 0 && unit > 1 => number.saturating_mul(unit).to_string(),
        _ => value.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn described(
        name: &str,
        topic: &[(&str, &str)],
        broker: &[(&str, &str)],
    ) -> (String, ConfigSource, usize) {
        let topic = topic.iter().map(|(n, v)| ((*n).to_owned(), (*v).to_owned())).collect();
        let file = Settings::from_pairs(Side::Broker, broker.iter().copied()).unwrap();
        let broker = BrokerLayers {
            file: &file,
            listener: "PLAINTEXT",
            cluster_default: None,
            per_broker: None,
        };
        let found =
            describe_topic(&topic, broker).find(|setting| setting.row.name == name).unwrap();
        (found.value.clone().unwrap(), found.source, found.synonyms.len())
    }

    #[test]
    fn the_table_is_sorted_and_names_settings_of_both_sides() {
        assert!(SYNONYMS.is_sorted_by_key(|(name, _)| *name));
        for (name, synonyms) in SYNONYMS {
            assert!(table::find(Side::Topic, name).is_some(), "{name}");
            for (broker, _) in *synonyms {
                assert!(table::find(Side::Broker, broker).is_some(), "{broker}");
            }
        }
    }

    #[test]
    fn precedence_is_topic_then_broker_then_default() {
        let hours = ("log.retention.hours", "2");
        let week = (7 * 24 * 3_600_000).to_string();
        assert_eq!(described("retention.ms", &[], &[]), (week, ConfigSource::Default, 0));
        let (value, source, sources) = described("retention.ms", &[], &[hours]);
        assert_eq!((value.as_str(), source, sources), ("7200000", ConfigSource::Broker, 0));
        let (value, source, sources) =
            described("retention.ms", &[("retention.ms", "5")], &[hours]);
        assert_eq!((value.as_str(), source, sources), ("5", ConfigSource::Topic, 1));
        assert!(is_inherited("log.retention.ms") && !is_inherited("log.retention.hours"));
        let for_ever = ("log.retention.hours", "-1");
        assert_eq!(described("retention.ms", &[], &[for_ever]).0, "-1");
    }

    /// The expected values are those of Apache Kafka 4.4.
    #[test]
    fn a_change_overrides_the_file_and_brings_the_coarser_synonyms() {
        let file = Settings::new(Side::Broker);
        let changes = [("log.retention.ms".to_owned(), "1000".to_owned())].into();
        let broker = BrokerLayers {
            file: &file,
            listener: "PLAINTEXT",
            cluster_default: Some(&changes),
            per_broker: None,
        };
        let listed = |setting: super::DescribedSetting| {
            setting.synonyms.iter().map(|it| (it.name, it.source)).collect::<Vec<_>>()
        };
        let expected = [
            ("log.retention.ms", ConfigSource::DynamicDefault),
            ("log.retention.hours", ConfigSource::Default),
        ];
        let none = Default::default();
        let mut all = describe_topic(&none, broker);
        let of_topic = all.find(|it| it.row.name == "retention.ms").unwrap();
        assert_eq!(
            (of_topic.value.as_deref(), listed(of_topic.clone())),
            (Some("1000"), expected.to_vec())
        );
        let mut all = describe_broker(broker);
        let of_broker = all.find(|it| it.row.name == "log.retention.ms").unwrap();
        assert_eq!(listed(of_broker), expected);
    }
}
