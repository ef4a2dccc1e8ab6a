//! The settings of one broker, topic, group or client, validated as by Kafka's `ConfigDef`.
//!
//! Values are text, as in a properties file, and kept in their canonical form. A setting without a value has the row's
//! default.

use std::{fmt, time::Duration};

use retrial_types::SortedMap;

use super::{
    error::ConfigError,
    library::ClientLibrary,
    setting::Setting,
    side::Side,
    table::{self, Kind, Row},
};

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
        Settings::of_library(side, ClientLibrary::Java)
    }

    /// Returns empty settings, with the names, values and defaults of a client library.
    pub fn of_library(side: Side, library: ClientLibrary) -> Self {
        Settings { side, library, values: SortedMap::new() }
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
        Settings::new(side).with(pairs)
    }

    /// Adds name-value pairs.
    ///
    /// # Errors
    /// One for every unknown name or invalid value, not only for the first.
    pub fn with<'a>(
        mut self,
        pairs: impl IntoIterator<Item = (&'a str, &'a str)>,
    ) -> Result<Self, Vec<ConfigError>> {
        let errors: Vec<_> =
            pairs.into_iter().filter_map(|(name, text)| self.set(name, text).err()).collect();
        if errors.is_empty() { Ok(self) } else { Err(errors) }
    }

    /// Sets a value, by Kafka's name or by the library's.
    ///
    /// # Errors
    /// Those of [`Setting::find`] and [`Setting::read`].
    pub fn set(&mut self, name: &str, text: &str) -> Result<(), ConfigError> {
        let setting = Setting::find(self.library, self.side, name)?;
        let value = setting.read(text)?;
        if let Some(row) = setting.row() {
            self.values.insert(row.name, value);
        }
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

    /// Returns the value in its canonical form, or the default. Panics if the table does not have the name.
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
        self.text(name).parse().expect("checked when it was set")
    }

    /// Returns an integer setting whose range excludes negative values.
    pub fn usize(&self, name: &str) -> usize {
        self.int(name) as usize
    }

    /// Returns a `BOOLEAN` value.
    pub fn boolean(&self, name: &str) -> bool {
        self.text(name) == "true"
    }

    /// Returns a `DOUBLE` value.
    pub fn double(&self, name: &str) -> f64 {
        self.text(name).parse().expect("checked when it was set")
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
