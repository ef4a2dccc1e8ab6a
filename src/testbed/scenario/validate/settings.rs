//! Checks `config` tables: each setting must be known, modelled and in range, and their combination must be valid.

use retrial_config::{ConfigError, Settings, Side, Support, find, rows};
use retrial_plan::ClientLibrary;
use retrial_types::SortedMap;

use super::cursor::Cursor;
use crate::glossary::did_you_mean;
use crate::problem::{Findings, Place};
use crate::tree::{Entry, Node, Value};

const SIDES: [Side; 4] = [Side::Broker, Side::Topic, Side::Producer, Side::Consumer];

/// Names the exception that a Kafka user would see for the same error.
const REJECTED: &str = "Kafka rejects this with ConfigException";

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

/// Reads a client's `config` table with the defaults of its library. Settings in `ignored` may be unmodelled.
pub(super) fn of_client(
    at: Cursor<'_>,
    side: Side,
    library: ClientLibrary,
    ignored: &[String],
    found: &mut Findings,
) -> CheckedSettings {
    let given = given(at, side, ignored, found);
    CheckedSettings { settings: given.settings.with_library(library), ..given }
}

/// Reads a `config` table for one side. Settings in `ignored` may be unmodelled.
pub(super) fn given(
    at: Cursor<'_>,
    side: Side,
    ignored: &[String],
    found: &mut Findings,
) -> CheckedSettings {
    let mut given = CheckedSettings {
        settings: Settings::new(side),
        places: SortedMap::new(),
        header: at.header,
        is_valid: true,
    };
    for entry in &at.table.entries {
        given.is_valid &= given.insert_checked(entry, side, ignored, found);
    }
    given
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
    fn insert_checked(
        &mut self,
        entry: &Entry,
        side: Side,
        ignored: &[String],
        found: &mut Findings,
    ) -> bool {
        let name = entry.key.as_str();
        if let Some(first) = self.places.insert(name.to_owned(), entry.place()) {
            found.add(entry.place(), format!("`{name}` is set twice")).also(first, "first here");
            return false;
        }
        let Some(row) = find(side, name) else {
            unknown(side, name, entry.key_place, found);
            return false;
        };
        if row.support != Support::Modelled && !ignored.iter().any(|ignored| ignored == name) {
            let message = format!("`{name}` is a Kafka setting that has no effect in a trial");
            let help =
                format!("remove it, or write `ignored = [\"{name}\"]` at the top of the file");
            found.add(entry.key_place, message).label("not modelled").help(help);
            return false;
        }
        // `read` reports values of the wrong type.
        let Some(text) = text_of(&entry.node) else { return true };
        if PERIODS.contains(&row.name) && text.trim().parse() == Ok(0_i64) {
            let message = format!("`{name}` cannot be 0 in a trial: expected at least 1");
            let help = "a timer with this period would fire forever, and virtual time would stall";
            found.add(entry.node.place, message).help(help);
            return false;
        }
        let Err(error) = self.settings.set(name, &text) else { return true };
        found.add(entry.node.place, error.to_string()).label(REJECTED);
        false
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
        let (names, label) = match error {
            ConfigError::Conflict { names, .. } => (names.as_slice(), REJECTED),
            ConfigError::NotModelled { names, .. } => (names.as_slice(), "not modelled"),
            ConfigError::Unknown { .. } | ConfigError::Invalid { .. } => (&[][..], REJECTED),
        };
        let mut places = names.iter().filter_map(|name| self.place_of(name));
        let place = places.next().unwrap_or(self.header);
        let problem = found.add(place, error.to_string()).label(label);
        for place in places {
            problem.also(place, "and this");
        }
        if names.contains(&"enable.idempotence") {
            problem.help("resolve the conflict, or set enable.idempotence = false");
        }
    }
}

/// Converts a value to a string, as it would be written in a properties file.
fn text_of(node: &Node) -> Option<String> {
    match &node.value {
        Value::Text(text) => Some(text.clone()),
        Value::Integer(number) => Some(number.to_string()),
        Value::Float(number) => Some(number.to_string()),
        Value::Boolean(value) => Some(value.to_string()),
        Value::List(parts) => {
            let parts: Option<Vec<_>> = parts.iter().map(text_of).collect();
            Some(parts?.join(","))
        }
        Value::Table(_) | Value::Other(_) => None,
    }
}

/// Reports a setting that does not exist on this side.
fn unknown(side: Side, name: &str, place: Place, found: &mut Findings) {
    // Kafka has dozens of security settings, so they share one message.
    if name.starts_with("ssl.") || name.starts_with("sasl.") {
        let message = format!("`{name}` has no effect: only real programs use TLS and SASL");
        let help = "remove it. `[security]` enables both for real programs";
        found.add(place, message).label("not modelled").help(help);
        return;
    }
    let of_library = ClientLibrary::ALL.into_iter().find_map(|library| {
        let own = library.aliases(side).iter().find(|own| own.name == name)?;
        Some((library.name(), own.kafka_name))
    });
    if let Some((library, kafkas)) = of_library {
        let message = format!("`{name}` is specific to {library}");
        let help = format!("write `{kafkas}`, or client = \"{library}\"");
        found.add(place, message).label("unknown setting").help(help);
        return;
    }
    let near = did_you_mean(name, rows(side).iter().map(|row| row.name));
    let elsewhere = SIDES.into_iter().find(|other| find(*other, name).is_some());
    let elsewhere = elsewhere
        .map(|other| format!("`{name}` is a Kafka {other} setting; this is a {side} table"));
    let message = format!("Kafka has no {side} setting `{name}`");
    found.add(place, message).label("unknown setting").help = match (elsewhere, near) {
        (Some(elsewhere), Some(near)) => Some(format!("{elsewhere}; {near}")),
        (elsewhere, near) => elsewhere.or(near),
    };
}

/// Validates the top-level `ignored` list and returns its names.
pub(super) fn ignored(top: Cursor<'_>, found: &mut Findings) -> Vec<String> {
    let mut names = Vec::new();
    for node in top.table.list("ignored") {
        let Value::Text(name) = &node.value else { continue };
        let of_sides: Vec<_> = SIDES.into_iter().filter_map(|side| find(side, name)).collect();
        if of_sides.is_empty() {
            let all = SIDES.into_iter().flat_map(rows).map(|row| row.name);
            let problem = found.add(node.place, format!("Kafka has no setting `{name}`"));
            problem.help = did_you_mean(name, all);
        } else if of_sides.iter().all(|row| row.support == Support::Modelled) {
            found.add(node.place, format!("`{name}` is modelled, so it cannot be ignored"));
        } else {
            names.push(name.to_owned());
        }
    }
    names
}
