//! What a name and a value mean to one client library.
//!
//! Every library takes Kafka's names, and its own. Where librdkafka has a name, its types and ranges apply.

use super::{
    error::ConfigError,
    library::{Alias, ClientLibrary},
    librdkafka,
    side::Side,
    table::{self, Kind, Row, Rule, Support, librdkafka::Property},
    values::Refusal,
};

/// A setting, found by one of its names.
#[derive(Clone, Copy, Debug)]
pub struct Setting<'n> {
    given: &'n str,
    alias: Option<&'static Alias>,
    property: Option<&'static Property>,
    /// `None` for a property of librdkafka that has no counterpart in the table.
    row: Option<&'static Row>,
}

impl<'n> Setting<'n> {
    /// Looks a name up. Brokers, topics and groups count as Java.
    ///
    /// # Errors
    /// `Foreign` if only another library has the name, `OtherSide` if librdkafka ignores it on this side, and otherwise
    /// `Unknown`.
    pub fn find(library: ClientLibrary, side: Side, given: &'n str) -> Result<Self, ConfigError> {
        if let Some(setting) = Self::of_library(library, side, given) {
            return Ok(setting);
        }
        let name = given.to_owned();
        let other = if side == Side::Producer { Side::Consumer } else { Side::Producer };
        if library == ClientLibrary::Librdkafka && librdkafka::find(other, given).is_some() {
            return Err(ConfigError::OtherSide { side, other, name });
        }
        let has_it = |other: &ClientLibrary| Self::of_library(*other, side, given).is_some();
        Err(match ClientLibrary::ALL.into_iter().find(has_it) {
            Some(library) => ConfigError::Foreign { library, name },
            None => ConfigError::Unknown { side, name },
        })
    }

    fn of_library(library: ClientLibrary, side: Side, given: &'n str) -> Option<Self> {
        let is_librdkafka = library == ClientLibrary::Librdkafka;
        let property = is_librdkafka.then(|| librdkafka::find(side, given)).flatten();
        let name = property.map_or(given, |(name, _)| name);
        // A topic property is not the global one of the same name, which is the one that Retrial simulates.
        let is_shadowed = name != given && !librdkafka::is_only_of_topics(side, name);
        let alias = library.aliases(side).iter().find(|alias| alias.name == name);
        let row = table::find(side, alias.map_or(name, |alias| alias.kafka_name))
            .filter(|row| !is_shadowed && !matches!(row.rule, Rule::Only(only) if only != library));
        (row.is_some() || property.is_some()).then_some(Setting { given, alias, property, row })
    }

    /// Returns all names that a library takes on one side.
    pub fn names(library: ClientLibrary, side: Side) -> impl Iterator<Item = &'static str> {
        let kafkas = table::rows(side).iter().map(|row| row.name);
        let aliases = library.aliases(side).iter().map(|alias| alias.name);
        let all = kafkas.chain(aliases).chain(librdkafka::names(side));
        all.filter(move |name| Setting::of_library(library, side, name).is_some())
    }

    /// Returns the row that holds the value; `None` for a property of librdkafka that the table lacks.
    pub fn row(&self) -> Option<&'static Row> {
        self.row
    }

    /// True if librdkafka's own rules apply, because it is the library and has this name.
    pub fn is_of_librdkafka(&self) -> bool {
        self.property.is_some()
    }

    /// True if the setting takes effect in a trial.
    pub fn is_modelled(&self) -> bool {
        self.row.is_some_and(|row| row.support == Support::Modelled)
    }

    /// Returns the value in the canonical form and the unit of the row.
    ///
    /// # Errors
    /// `Invalid` if Kafka or the library rejects the value; `NotModelled` if only Retrial does.
    pub fn read(&self, text: &str) -> Result<String, ConfigError> {
        self.translate(text).map_err(|refusal| {
            let (name, value) = (self.given.to_owned(), text.to_owned());
            match refusal {
                Refusal::Invalid(reason) => ConfigError::Invalid { name, value, reason },
                Refusal::NotModelled(reason) => ConfigError::NotModelled {
                    names: self.row.iter().map(|row| row.name).collect(),
                    reason: format!("Retrial does not simulate `{name}` = `{value}`: {reason}"),
                },
            }
        })
    }

    fn translate(&self, text: &str) -> Result<String, Refusal> {
        let kafkas = |own: &str| self.alias.map_or(own.into(), |alias| alias.kafka_value(own));
        let (property, row) = match (self.property, self.row) {
            (Some(property), Some(row)) if self.is_modelled() => (property, row),
            (Some(property), _) => return librdkafka::read(property, text),
            (None, row) => return row.expect("a setting has one of both").read(&kafkas(text)),
        };
        // Kafka's word for a choice is valid in every library, because that is how a plan stores it.
        if matches!(row.kind, Kind::OneOf(allowed) if allowed.contains(&text)) {
            return Ok(text.into());
        }
        let value = kafkas(&librdkafka::read(property, text)?);
        // `linger.ms` may have a fraction, which Kafka's type does not allow.
        if matches!(property.1, Kind::Double { .. }) {
            return Ok(value);
        }
        row.read(&value).map_err(|(Refusal::Invalid(expected) | Refusal::NotModelled(expected))| {
            Refusal::NotModelled(expected)
        })
    }
}
