//! The settings of one broker, topic, group or client, validated as by Kafka's `ConfigDef`.
//!
//! Values are text, as in a properties file, and parsed by the row's kind. A setting without a value has the row's
//! default.

use std::{fmt, time::Duration};

use retrial_types::SortedMap;

use super::{
    library::ClientLibrary,
    table::{self, Kind, Row, Side},
};

/// Why a configuration is invalid; the equivalent of Kafka's `ConfigException`.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[allow(missing_docs)]
pub enum ConfigError {
    #[error("Kafka has no {side} setting `{name}`")]
    Unknown { side: Side, name: String },
    #[error("`{name}` cannot be `{value}`: {reason}")]
    Invalid { name: String, value: String, reason: String },
    #[error("{reason}")]
    Conflict { names: Vec<&'static str>, reason: String },
    /// Kafka accepts the value, but this build does not model it.
    #[error("{reason}")]
    NotModelled { names: Vec<&'static str>, reason: String },
}

/// Returns the error for settings that contradict each other, or that the client library does not support.
pub(crate) fn conflict<T>(
    names: &[&'static str],
    reason: impl Into<String>,
) -> Result<T, Vec<ConfigError>> {
    Err(vec![ConfigError::Conflict { names: names.to_vec(), reason: reason.into() }])
}

/// Validated settings of one [`Side`]. A setting that was not given has its default.
#[derive(Clone, PartialEq, Eq)]
pub struct Settings {
    side: Side,
    library: ClientLibrary,
    values: SortedMap<&'static str, String>,
}

impl fmt::Debug for Settings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let shown = self.given().map(|(name, text)| {
            let is_secret = self.row(name).kind == Kind::Password;
            (name, if is_secret { "[hidden]" } else { text })
        });
        f.debug_map().entries(shown).finish()
    }
}

impl Settings {
    /// Returns empty settings, with the Java defaults.
    pub fn new(side: Side) -> Self {
        Settings { side, library: ClientLibrary::Java, values: SortedMap::new() }
    }

    /// Returns the same values, with another client library's defaults.
    #[must_use]
    pub fn with_library(self, library: ClientLibrary) -> Self {
        Settings { library, ..self }
    }

    /// Returns the library whose defaults apply.
    pub fn library(&self) -> ClientLibrary {
        self.library
    }

    /// Builds settings from name-value pairs.
    ///
    /// # Errors
    /// One for every unknown name or invalid value, not only for the first.
    pub fn from_pairs<'a>(
        side: Side,
        pairs: impl IntoIterator<Item = (&'a str, &'a str)>,
    ) -> Result<Self, Vec<ConfigError>> {
        let mut settings = Settings::new(side);
        let errors: Vec<_> =
            pairs.into_iter().filter_map(|(name, text)| settings.set(name, text).err()).collect();
        if errors.is_empty() { Ok(settings) } else { Err(errors) }
    }

    /// Sets a value.
    ///
    /// # Errors
    /// `Unknown` if the table has no such setting; `Invalid` if the value has the wrong type or is out of range.
    pub fn set(&mut self, name: &str, text: &str) -> Result<(), ConfigError> {
        let row = table::find(self.side, name)
            .ok_or_else(|| ConfigError::Unknown { side: self.side, name: name.into() })?;
        row.check(text).map_err(|reason| ConfigError::Invalid {
            name: name.into(),
            value: text.into(),
            reason,
        })?;
        self.values.insert(row.name, text.into());
        Ok(())
    }

    /// Returns the kind of resource or client that these settings configure.
    pub fn side(&self) -> Side {
        self.side
    }

    /// True if the value was set explicitly, even if it equals the default.
    pub fn is_set(&self, name: &str) -> bool {
        self.values.contains_key(name)
    }

    /// Returns the explicitly set values, sorted by name.
    pub fn given(&self) -> impl Iterator<Item = (&'static str, &str)> {
        self.values.iter().map(|(name, text)| (*name, text.as_str()))
    }

    fn row(&self, name: &str) -> &'static Row {
        table::find(self.side, name)
            .unwrap_or_else(|| panic!("the {} table has no row `{name}`", self.side))
    }

    /// Returns the value as it was given, or the default. Panics if the table does not have the name.
    pub fn text(&self, name: &str) -> &str {
        self.values.get(name).map_or_else(|| self.default(name), String::as_str)
    }

    /// Returns a string value; `None` if it is empty.
    pub fn optional_text(&self, name: &str) -> Option<String> {
        let text = self.text(name);
        (!text.is_empty()).then(|| text.to_owned())
    }

    fn default(&self, name: &str) -> &'static str {
        let own = self.library.defaults(self.side).iter().find(|(own, _)| *own == name);
        own.map_or_else(|| self.row(name).default, |(_, value)| value)
    }

    /// Returns a `SHORT`, `INT` or `LONG` value. Panics if the setting has another type.
    pub fn int(&self, name: &str) -> i64 {
        assert!(matches!(self.row(name).kind, Kind::Int { .. } | Kind::Long { .. }));
        self.text(name).trim().parse().expect("checked when it was set")
    }

    /// Returns an integer setting whose range excludes negative values.
    pub fn usize(&self, name: &str) -> usize {
        self.int(name) as usize
    }

    /// Returns a `BOOLEAN` value, parsed case-insensitively.
    pub fn boolean(&self, name: &str) -> bool {
        self.text(name).trim().eq_ignore_ascii_case("true")
    }

    /// Returns a `DOUBLE` value.
    pub fn double(&self, name: &str) -> f64 {
        self.text(name).trim().parse().expect("checked when it was set")
    }

    /// Returns the parts of a comma-separated list, without empty ones.
    pub fn list(&self, name: &str) -> Vec<&str> {
        self.text(name).split(',').map(str::trim).filter(|part| !part.is_empty()).collect()
    }

    /// Returns a `*.ms` value; `None` if it is negative ("none", "no limit").
    pub fn duration(&self, name: &str) -> Option<Duration> {
        u64::try_from(self.int(name)).ok().map(Duration::from_millis)
    }

    /// Returns a `*.ms` setting whose range excludes negative values.
    pub fn millis(&self, name: &str) -> Duration {
        self.duration(name).unwrap_or(Duration::ZERO)
    }
}
