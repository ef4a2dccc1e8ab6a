//! Checks `config` tables: each setting must be known, modelled and in range, and their combination must be valid.

use retrial_config::{ConfigError, Setting, Settings, Side};
use retrial_plan::ClientLibrary;
use retrial_types::SortedMap;

use super::cursor::Cursor;
use crate::glossary::did_you_mean;
use crate::problem::{Findings, Place};
use crate::tree::{Entry, Value, text_of};

const SIDES: [Side; 4] = [Side::Broker, Side::Topic, Side::Producer, Side::Consumer];

const NOT_MODELLED: &str = "not modelled";

/// A validated `config` table.
pub(crate) struct CheckedSettings {
    pub settings: Settings,
    /// The span of each setting that the file contains.
    places: SortedMap<String, Place>,
    header: Place,
    is_valid: bool,
}

/// The settings for which Kafka allows 0, although they are the period of a timer.
const PERIODS: [&str; 3] =
    ["heartbeat.interval.ms", "broker.heartbeat.interval.ms", "broker.session.timeout.ms"];

/// Reads a client's `config` table as its library does. Settings in `ignored` may be unmodelled.
pub(super) fn of_client(
    at: Cursor<'_>,
    side: Side,
    library: ClientLibrary,
    ignored: &[String],
    found: &mut Findings,
) -> CheckedSettings {
    let mut given = CheckedSettings {
        settings: Settings::of_library(side, library),
        places: SortedMap::new(),
        header: at.header,
        is_valid: true,
    };
    for entry in &at.table.entries {
        given.is_valid &= given.insert_checked(entry, ignored, found);
    }
    given
}

/// Reads a `config` table as Kafka does. Settings in `ignored` may be unmodelled.
pub(super) fn given(
    at: Cursor<'_>,
    side: Side,
    ignored: &[String],
    found: &mut Findings,
) -> CheckedSettings {
    of_client(at, side, ClientLibrary::Java, ignored, found)
}

impl CheckedSettings {
    /// Merges two tables. The settings of `other` take precedence.
    pub(super) fn overridden_by(&self, other: CheckedSettings) -> CheckedSettings {
        let mut all = other;
        for (name, value) in self.settings.given() {
            if !all.settings.is_set(name) {
                // `insert_checked` has already validated the value.
                let _ = all.settings.set(name, value);
            }
        }
        for (name, place) in &self.places {
            all.places.entry(name.clone()).or_insert(*place);
        }
        all.is_valid &= self.is_valid;
        all
    }

    /// Stores a valid setting, or reports an invalid one and returns false.
    fn insert_checked(&mut self, entry: &Entry, ignored: &[String], found: &mut Findings) -> bool {
        let name = entry.key.as_str();
        let (library, side) = (self.settings.library(), self.settings.side());
        let setting = Setting::find(library, side, name);
        let row = setting.as_ref().ok().and_then(Setting::row);
        let kafka_name = row.map_or(name, |row| row.name);
        if let Some(first) = self.places.insert(kafka_name.to_owned(), entry.place()) {
            let message = format!("`{kafka_name}` is set twice");
            found.add(entry.place(), message).also(first, "first here");
            return false;
        }
        let setting = match setting {
            Ok(setting) => setting,
            Err(error) => {
                unknown(library, side, entry, &error, found);
                return false;
            }
        };
        if !setting.is_modelled() && !ignored.iter().any(|ignored| ignored == name) {
            let owner = if row.is_some() { "Kafka" } else { library.name() };
            let message = format!("`{name}` is a {owner} setting that has no effect in a trial");
            let help =
                format!("remove it, or write `ignored = [\"{name}\"]` at the top of the file");
            found.add(entry.key_place, message).label(NOT_MODELLED).help(help);
            return false;
        }
        // `read` reports values of the wrong type.
        let Some(text) = text_of(&entry.node) else { return true };
        if PERIODS.contains(&kafka_name) && text.trim().parse() == Ok(0_i64) {
            let message = format!("`{name}` cannot be 0 in a trial: expected at least 1");
            let help = "a timer with this period would fire forever, and virtual time would stall";
            found.add(entry.node.place, message).help(help);
            return false;
        }
        let Err(error) = self.settings.set(name, &text) else { return true };
        found.add(entry.node.place, error.to_string()).label(self.label(&error));
        false
    }

    /// Says who rejects a value. Only the rules of Kafka and of librdkafka are known in full.
    fn label(&self, error: &ConfigError) -> &'static str {
        match (error, self.settings.library()) {
            (ConfigError::Invalid { .. }, ClientLibrary::Java) => {
                "Kafka rejects this with ConfigException"
            }
            (ConfigError::Conflict { .. }, ClientLibrary::Java) => "Kafka rejects this",
            (ConfigError::Invalid { name, .. }, ClientLibrary::Librdkafka)
                if !Setting::find(ClientLibrary::Librdkafka, self.settings.side(), name)
                    .is_ok_and(|it| it.is_of_librdkafka()) =>
            {
                NOT_MODELLED
            }
            (
                ConfigError::Invalid { .. } | ConfigError::Conflict { .. },
                ClientLibrary::Librdkafka,
            ) => "librdkafka rejects this",
            _ => NOT_MODELLED,
        }
    }

    /// Sets a value that Retrial controls. If the file sets it too, reports that with the reason `why`.
    pub(super) fn reserve(
        &mut self,
        name: &'static str,
        value: &str,
        why: &str,
        found: &mut Findings,
    ) {
        if let Some(place) = self.places.get(name) {
            found.add(*place, format!("`{name}` cannot be set: {why}")).help("remove this line");
        }
        // This cannot fail, because the reserved settings accept any string.
        let _ = self.settings.set(name, value);
    }

    pub(super) fn place_of(&self, name: &str) -> Option<Place> {
        self.places.get(name).copied()
    }

    /// Returns the span at which to report a problem with `name`: the setting if it is present, or else the table's
    /// header.
    pub(super) fn place_near(&self, name: &str) -> Place {
        self.place_of(name).unwrap_or(self.header)
    }

    /// Builds the typed configuration, and reports whatever Kafka's constructor would reject.
    pub(super) fn view<V>(
        &self,
        build: impl FnOnce(&Settings) -> Result<V, Vec<ConfigError>>,
        found: &mut Findings,
    ) -> Option<V> {
        // Combinations are checked only if every individual setting is valid.
        if !self.is_valid {
            return None;
        }
        match build(&self.settings) {
            Ok(view) => Some(view),
            Err(errors) => {
                errors.iter().for_each(|error| self.report_rejection(error, found));
                None
            }
        }
    }

    fn report_rejection(&self, error: &ConfigError, found: &mut Findings) {
        let names = match error {
            ConfigError::Conflict { names, .. } | ConfigError::NotModelled { names, .. } => {
                &names[..]
            }
            _ => &[],
        };
        let mut places = names.iter().filter_map(|name| self.place_of(name));
        let place = places.next().unwrap_or(self.header);
        let problem = found.add(place, error.to_string()).label(self.label(error));
        for place in places {
            problem.also(place, "and this");
        }
        if names.contains(&"enable.idempotence") {
            problem.help("resolve the conflict, or set enable.idempotence = false");
        }
    }
}

/// Reports a name that this library does not take on this side.
fn unknown(
    library: ClientLibrary,
    side: Side,
    entry: &Entry,
    error: &ConfigError,
    found: &mut Findings,
) {
    let (name, place) = (entry.key.as_str(), entry.key_place);
    // Kafka has dozens of security settings, so they share one message.
    if name.starts_with("ssl.") || name.starts_with("sasl.") {
        let message = format!("`{name}` has no effect: only real programs use TLS and SASL");
        let help = "remove it. `[security]` enables both for real programs";
        found.add(place, message).label(NOT_MODELLED).help(help);
        return;
    }
    if let ConfigError::OtherSide { .. } = error {
        found.add(place, error.to_string()).label("no effect").help("remove it");
        return;
    }
    if let ConfigError::Foreign { library: owner, .. } = error {
        let setting = Setting::find(*owner, side, name).ok().filter(Setting::is_modelled);
        let client = format!("client = \"{}\"", owner.name());
        let help = match setting.and_then(|it| it.row()) {
            Some(row) if row.name != name => format!("write `{}`, or {client}", row.name),
            Some(_) => format!("remove it, or write {client}"),
            None => "remove it".to_owned(),
        };
        found.add(place, error.to_string()).label("unknown setting").help(help);
        return;
    }
    let near = did_you_mean(name, Setting::names(library, side));
    let is_kafkas = |other: &Side| Setting::find(ClientLibrary::Java, *other, name).is_ok();
    let elsewhere = SIDES.into_iter().find(is_kafkas);
    let elsewhere = elsewhere
        .map(|other| format!("`{name}` is a Kafka {other} setting; this is a {side} table"));
    found.add(place, error.to_string()).label("unknown setting").help = match (elsewhere, near) {
        (Some(elsewhere), Some(near)) => Some(format!("{elsewhere}; {near}")),
        (elsewhere, near) => elsewhere.or(near),
    };
}

/// Validates the top-level `ignored` list and returns its names.
pub(super) fn ignored(top: Cursor<'_>, found: &mut Findings) -> Vec<String> {
    let tables =
        || ClientLibrary::ALL.into_iter().flat_map(|library| SIDES.map(|side| (library, side)));
    let mut names = Vec::new();
    for node in top.table.list("ignored") {
        let Value::Text(name) = &node.value else { continue };
        let of_sides: Vec<_> = tables()
            .filter_map(|(library, side)| Setting::find(library, side, name).ok())
            .collect();
        if of_sides.is_empty() {
            let all = tables().flat_map(|(library, side)| Setting::names(library, side));
            let problem = found.add(node.place, format!("Kafka has no setting `{name}`"));
            problem.help = did_you_mean(name, all);
        } else if of_sides.iter().all(Setting::is_modelled) {
            found.add(node.place, format!("`{name}` is modelled, so it cannot be ignored"));
        } else {
            names.push(name.to_owned());
        }
    }
    names
}
