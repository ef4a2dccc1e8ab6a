//! Deserialises the syntax tree, reporting every error rather than only the first.
//!
//! Serde stops at the first error, so `read` removes the offending value from the tree and starts again.

use std::fmt;

use retrial_types::SortedSet;
use serde::de::{
    DeserializeOwned, DeserializeSeed, EnumAccess, Error, Expected, IntoDeserializer, MapAccess,
    SeqAccess, Unexpected, VariantAccess, Visitor, value::StrDeserializer,
};
use serde::{Deserializer, forward_to_deserialize_any};

use super::problem::{Findings, Place};
use super::tree::{Entry, Node, Table, Value};
use super::{dotted, glossary::did_you_mean, tree::ABOUT, tree::NOT_KEYS};

/// Deserialises a table. If a required key is missing, or a name lacks its quotes, reports that and returns `None`.
///
/// Valid values stay in the tree, because later checks look up their spans there.
pub(crate) fn read<T: DeserializeOwned>(
    root: &mut Table,
    header: Place,
    found: &mut Findings,
) -> Option<T> {
    let mut removed: SortedSet<(Place, String)> = SortedSet::new();
    let mut split_names: Vec<Vec<Part>> = Vec::new();
    loop {
        let value = Value::Table(std::mem::take(root));
        let read = T::deserialize(Reader { value: &value, place: header, header });
        let Value::Table(table) = value else {
            unreachable!("the value was just built from a table")
        };
        *root = table;
        let mut error = match read {
            // Validation would miss the real names, and report every use of them.
            Ok(read) => return split_names.is_empty().then_some(read),
            Err(error) => error,
        };
        error.path.reverse();
        let place = error.place.unwrap_or(header);
        // Do not report a value as missing if it was removed after an earlier error.
        let known = match &error.what {
            // The keys of a name that a dot has split were removed with its second part.
            ErrorKind::MissingKey(key) => {
                removed.contains(&(place, (*key).to_owned())) || split_names.contains(&error.path)
            }
            ErrorKind::EmptyTable => removed.iter().any(|(table, _)| *table == place),
            _ => false,
        };
        if !known {
            error.report(place, found);
        }
        if let Some(Dotted { below, .. }) = error.dotted.as_deref() {
            split_names.push(error.path[..error.path.len() - below].to_vec());
        }
        removed.insert(remove(root, header, &error.path)?);
    }
}

/// One segment of the path to a value.
#[derive(Clone, PartialEq, Eq, Debug)]
enum Part {
    Key(String),
    Index(usize),
}

/// Removes the value at `path`. Returns its table's header and its key, or `None` if the path is empty.
fn remove(root: &mut Table, header: Place, path: &[Part]) -> Option<(Place, String)> {
    let (first, rest) = path.split_first()?;
    let Part::Key(key) = first else { return None };
    let index = root.entries.iter().position(|entry| entry.key == *key)?;
    if rest.is_empty() {
        root.entries.remove(index);
        return Some((header, key.clone()));
    }
    let entry = &mut root.entries[index];
    let header = entry.key_place;
    remove_in(&mut entry.node, header, rest)
}

fn remove_in(node: &mut Node, header: Place, path: &[Part]) -> Option<(Place, String)> {
    match (&mut node.value, path) {
        (Value::Table(table), _) => remove(table, header, path),
        (Value::List(list), [Part::Index(index)]) => {
            list.remove(*index);
            Some((header, String::new()))
        }
        (Value::List(list), [Part::Index(index), rest @ ..]) => {
            let place = list[*index].place;
            remove_in(&mut list[*index], place, rest)
        }
        _ => None,
    }
}

#[derive(Debug)]
enum ErrorKind {
    /// A complete message.
    Custom(String),
    /// A value of the wrong type, such as a string where a number is expected.
    WrongType { wanted: String, got: &'static str },
    /// A required key is missing.
    MissingKey(&'static str),
    /// A key that the table does not accept.
    UnknownKey { key: String, known: &'static [&'static str] },
    /// A string that is not a variant of the enum.
    UnknownVariant { word: String, kind: Box<str>, known: &'static [&'static str] },
    /// A value that is out of range, with the reason.
    OutOfRange(String),
    /// An empty table where an enum value is expected.
    EmptyTable,
}

/// A deserialisation error with its location.
#[derive(Debug)]
struct ReadError {
    what: ErrorKind,
    place: Option<Place>,
    /// Innermost segment first, until `read` reverses it.
    path: Vec<Part>,
    dotted: Option<Box<Dotted>>,
}

/// A name with dots, whose lack of quotes would explain an error.
#[derive(Debug)]
struct Dotted {
    name: String,
    /// The number of segments of the error's path that follow the name's first part.
    below: usize,
}

/// The most names that an error lists. Nobody reads a longer list.
const MAX_LISTED: usize = 50;

/// Where to look for a name that is like no known one.
pub const RENAMED: &str = "CHANGELOG.md lists the names that have changed";

/// The keys of a step that are independent of its action.
const OF_STEPS: &[&str] = &[
    "id", "at", "when", "on", "of", "what", "record", "count", "after", "wait", "do", "rejected",
    "clicked", "say",
];

impl ReadError {
    fn new(what: ErrorKind) -> Self {
        ReadError { what, place: None, path: Vec::new(), dotted: None }
    }

    /// Adds an outer segment to the path. The innermost segment determines the span.
    fn within(mut self, part: Part, place: Place) -> Self {
        self.place.get_or_insert(place);
        self.path.push(part);
        self
    }

    /// Returns the name that would avoid this error in the value of `entry`, whose key the author has chosen.
    fn dotted(&self, entry: &Entry) -> Option<Dotted> {
        let Value::Table(table) = &entry.node.value else { return None };
        let (second, keys) = match (&self.what, &self.path[..]) {
            (ErrorKind::WrongType { .. }, []) => (table.entries.first()?, None),
            (ErrorKind::WrongType { got: "a table", .. }, [Part::Key(key)]) => {
                (table.get(key)?, Some(&[][..]))
            }
            (ErrorKind::UnknownKey { key, known }, [_]) => (table.get(key)?, Some(*known)),
            _ => return None,
        };
        Some(Dotted { name: dotted::name(&entry.key, second, keys)?, below: self.path.len() })
    }

    /// Returns the help that shows a name with dots in quotes.
    fn quoting(&self) -> Option<String> {
        let Dotted { name, below } = self.dotted.as_deref()?;
        let owner = &self.path[..self.path.len() - below - 1];
        let keys = owner.iter().rev().map_while(|part| match part {
            Part::Key(key) => Some(key.as_str()),
            Part::Index(_) => None,
        });
        let mut keys: Vec<_> = keys.collect();
        keys.reverse();
        // Only a table outside of all lists has a header of its own.
        let has_header = *below > 0 && keys.len() == owner.len();
        let written = match has_header {
            true => format!("[{}]", dotted::path(keys.into_iter().chain([name.as_str()]))),
            false => dotted::path(keys.pop().into_iter().chain([name.as_str()])),
        };
        Some(dotted::help(name, &written))
    }

    fn report(&self, place: Place, found: &mut Findings) {
        let last = self.path.iter().rev().find_map(|part| match part {
            Part::Key(key) => Some(key.as_str()),
            Part::Index(_) => None,
        });
        let problem = match &self.what {
            ErrorKind::Custom(message) => found.add(place, message),
            ErrorKind::EmptyTable => found.add(place, "expected a string, found a table"),
            // A type's description of what it expects may end in an example, which becomes the help.
            ErrorKind::WrongType { wanted, got } => match wanted.split_once(", like ") {
                Some((wanted, example)) => found
                    .add(place, format!("expected {wanted}, found {got}"))
                    .help(format!("write it like {example}")),
                None => found.add(place, format!("expected {wanted}, found {got}")),
            },
            ErrorKind::OutOfRange(message) => {
                found.add(place, format!("`{}` cannot be {message}", last.unwrap_or_default()))
            }
            ErrorKind::MissingKey(key) => {
                let table = table_name(&self.path);
                let owner = if table.is_empty() { "a scenario" } else { &table };
                let links = "write links = [\"b1 <-> b2\"], links = \"all\", or node = \"b1\" for all links of b1";
                let problem = found.add(place, format!("{owner} needs `{key}`"));
                problem.help = (*key == "links").then(|| links.to_owned());
                problem
            }
            ErrorKind::UnknownVariant { word, kind, known } => {
                let message = format!("unknown {kind} `{word}`");
                found.add(place, message).help(suggest(word, known))
            }
            ErrorKind::UnknownKey { key, known } => {
                let table = table_name(&self.path[..self.path.len() - 1]);
                let owner = if table.is_empty() {
                    "at the top level".into()
                } else {
                    format!("in {table}")
                };
                let others = match table.as_str() {
                    "" => &ABOUT[..],
                    "[[step]]" => OF_STEPS,
                    _ => &[],
                };
                let known = known.iter().filter(|it| !(table.is_empty() && NOT_KEYS.contains(it)));
                let known: Vec<_> = known.chain(others).copied().collect();
                let message = format!("unknown key `{key}` {owner}");
                if key == "program" && table.starts_with("[readers.") {
                    let help = "a reader is simulated. Put a program that reads without a group under [producers]";
                    found.add(place, message).help(help)
                } else {
                    found.add(place, message).help(suggest(key, &known))
                }
            }
        };
        if let Some(quoting) = self.quoting() {
            let other = problem.help.take().map(|help| format!("\notherwise: {help}"));
            problem.help(quoting + &other.unwrap_or_default());
        }
    }
}

fn suggest(word: &str, known: &[&'static str]) -> String {
    let near = did_you_mean(word, known.iter().copied());
    near.unwrap_or_else(|| match known.len() {
        0..=MAX_LISTED => format!("expected one of: {}; {RENAMED}", known.join(", ")),
        _ => format!("`retrial explain` lists those that exist, and {RENAMED}"),
    })
}

/// Returns a table's name for messages: `[producers.shop]`, `[[step]]`, or `start` for an inline table.
fn table_name(path: &[Part]) -> String {
    const IN_LINE: [&str; 7] =
        ["effect", "start", "every", "process", "latency", "controllers", "seek"];
    let mut names = Vec::new();
    for part in path {
        match part {
            Part::Index(_) => return format!("[[{}]]", dotted::path(names)),
            Part::Key(key) if IN_LINE.contains(&key.as_str()) => return format!("`{key}`"),
            Part::Key(key) => names.push(key.as_str()),
        }
    }
    if names.is_empty() { String::new() } else { format!("[{}]", dotted::path(names)) }
}

impl fmt::Display for ReadError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", self.what)
    }
}

impl std::error::Error for ReadError {}

impl Error for ReadError {
    fn custom<T: fmt::Display>(message: T) -> Self {
        ReadError::new(ErrorKind::Custom(message.to_string()))
    }

    fn invalid_type(got: Unexpected<'_>, wanted: &dyn Expected) -> Self {
        let got = match got {
            Unexpected::Str(_) => "a string",
            Unexpected::Signed(_) | Unexpected::Unsigned(_) => "an integer",
            Unexpected::Float(_) => "a number",
            Unexpected::Bool(_) => "a boolean",
            Unexpected::Seq => "a list",
            Unexpected::Map => "a table",
            _ => "a value of another type",
        };
        let wanted = wanted.to_string();
        let wanted = match wanted.as_str() {
            "string or map" => "a string",
            "a sequence" => "a list",
            "u32" | "u64" | "i32" | "i64" | "usize" => "an integer",
            "f64" => "a number",
            table if table.starts_with("struct ") || table == "a map" => "a table",
            other => other,
        };
        ReadError::new(ErrorKind::WrongType { wanted: wanted.to_owned(), got })
    }

    fn invalid_value(got: Unexpected<'_>, wanted: &dyn Expected) -> Self {
        match got {
            Unexpected::Signed(number) if number < 0 => {
                ReadError::new(ErrorKind::OutOfRange(format!("{number}: it must not be negative")))
            }
            Unexpected::Signed(number) => {
                ReadError::new(ErrorKind::OutOfRange(format!("{number}: it is too large")))
            }
            other => ReadError::custom(format!("expected {wanted}, found {other}")),
        }
    }

    fn unknown_variant(word: &str, known: &'static [&'static str]) -> Self {
        ReadError::new(ErrorKind::UnknownVariant {
            word: word.to_owned(),
            kind: "value".into(),
            known,
        })
    }

    fn unknown_field(key: &str, known: &'static [&'static str]) -> Self {
        ReadError::new(ErrorKind::UnknownKey { key: key.to_owned(), known })
    }

    fn missing_field(key: &'static str) -> Self {
        ReadError::new(ErrorKind::MissingKey(key))
    }

    fn duplicate_field(key: &'static str) -> Self {
        ReadError::custom(format!("`{key}` is given twice, under different spellings"))
    }
}

/// A serde deserialiser for one value. `header` is the span at which a missing key is reported.
#[derive(Clone, Copy)]
struct Reader<'t> {
    value: &'t Value,
    place: Place,
    header: Place,
}

impl<'t> Reader<'t> {
    fn of(entry: &'t Entry) -> Self {
        let Entry { node: Node { value, place }, key_place, .. } = entry;
        Reader { value, place: *place, header: *key_place }
    }

    /// Visits a table. `has_names` is true if the author chooses its keys.
    fn table<'de, V: Visitor<'de>>(
        self,
        table: &'t Table,
        has_names: bool,
        visitor: V,
    ) -> Result<V::Value, ReadError> {
        let entries = Entries { entries: table.entries.iter(), next: None, has_names };
        // A missing key is reported at the table's header.
        let at_header =
            |error: ReadError| ReadError { place: error.place.or(Some(self.header)), ..error };
        visitor.visit_map(entries).map_err(at_header)
    }
}

impl<'de> Deserializer<'de> for Reader<'_> {
    type Error = ReadError;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ReadError> {
        let read = match self.value {
            Value::Text(text) => visitor.visit_str(text),
            Value::Integer(number) => visitor.visit_i64(*number),
            Value::Float(number) => visitor.visit_f64(*number),
            Value::Boolean(value) => visitor.visit_bool(*value),
            Value::Other(written) => Err(ReadError::new(ErrorKind::OutOfRange(format!(
                "{written}: dates, non-finite numbers and integers beyond 64 bits are not supported"
            )))),
            Value::List(list) => visitor.visit_seq(Elements { list, next: 0 }),
            Value::Table(table) => self.table(table, false, visitor),
        };
        read.map_err(|error| ReadError { place: error.place.or(Some(self.place)), ..error })
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ReadError> {
        match self.value {
            Value::Table(table) => self.table(table, true, visitor),
            _ => self.deserialize_any(visitor),
        }
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ReadError> {
        visitor.visit_some(self)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        visitor: V,
    ) -> Result<V::Value, ReadError> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        name: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, ReadError> {
        let (word, content, place) = match self.value {
            Value::Text(word) => (word, None, self.place),
            Value::Table(table) if table.entries.len() == 1 => {
                let entry = &table.entries[0];
                (&entry.key, Some(Reader::of(entry)), entry.key_place)
            }
            Value::Table(table) if table.entries.is_empty() => {
                return Err(ReadError {
                    place: Some(self.header),
                    ..ReadError::new(ErrorKind::EmptyTable)
                });
            }
            _ => {
                let got = self.value.kind();
                let what = ErrorKind::WrongType { wanted: "a string".to_owned(), got };
                return Err(ReadError { place: Some(self.place), ..ReadError::new(what) });
            }
        };
        if !variants.contains(&word.as_str()) {
            let what = ErrorKind::UnknownVariant {
                word: word.clone(),
                kind: kind(name).into(),
                known: variants,
            };
            return Err(ReadError { place: Some(place), ..ReadError::new(what) });
        }
        visitor.visit_enum(Variant { word, content })
    }

    forward_to_deserialize_any! {
        bool i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char str string bytes byte_buf unit
        unit_struct seq tuple tuple_struct struct identifier ignored_any
    }
}

/// Returns the noun by which messages refer to an enum.
fn kind(name: &str) -> String {
    match name {
        "EventName" => "event".to_owned(),
        "ServiceKind" => "kind of service".to_owned(),
        "FactKind" => "fact".to_owned(),
        "ExpectedVerdict" => "verdict".to_owned(),
        "ElectionType" => "election".to_owned(),
        "ClientLibrary" => "client".to_owned(),
        "LoopStep" => "loop step".to_owned(),
        "OnError" | "OnSendError" => "error policy".to_owned(),
        "ChaosFault" => "fault".to_owned(),
        "ServerKind" => "kind of server".to_owned(),
        "EffectKind" => "effect".to_owned(),
        // A name of several words means nothing to a user.
        name if name.chars().skip(1).any(char::is_uppercase) => "value".to_owned(),
        name => name.to_lowercase(),
    }
}

/// Serde's map access for a table.
struct Entries<'t> {
    entries: std::slice::Iter<'t, Entry>,
    next: Option<&'t Entry>,
    has_names: bool,
}

impl<'de> MapAccess<'de> for Entries<'_> {
    type Error = ReadError;

    fn next_key_seed<K: DeserializeSeed<'de>>(
        &mut self,
        seed: K,
    ) -> Result<Option<K::Value>, ReadError> {
        self.next = self.entries.next();
        let Some(entry) = self.next else { return Ok(None) };
        let key: StrDeserializer<'_, ReadError> = entry.key.as_str().into_deserializer();
        let key = seed.deserialize(key);
        key.map(Some).map_err(|error| error.within(Part::Key(entry.key.clone()), entry.key_place))
    }

    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value, ReadError> {
        let entry = self.next.expect("serde asks for the key first");
        let read = seed.deserialize(Reader::of(entry));
        read.map_err(|mut error| {
            if self.has_names && error.dotted.is_none() {
                error.dotted = error.dotted(entry).map(Box::new);
            }
            error.within(Part::Key(entry.key.clone()), entry.node.place)
        })
    }
}

/// Serde's sequence access for a list.
struct Elements<'t> {
    list: &'t [Node],
    next: usize,
}

impl<'de> SeqAccess<'de> for Elements<'_> {
    type Error = ReadError;

    fn next_element_seed<T: DeserializeSeed<'de>>(
        &mut self,
        seed: T,
    ) -> Result<Option<T::Value>, ReadError> {
        let Some(Node { value, place }) = self.list.get(self.next) else { return Ok(None) };
        let index = self.next;
        self.next += 1;
        let read = seed.deserialize(Reader { value, place: *place, header: *place });
        read.map(Some).map_err(|error| error.within(Part::Index(index), *place))
    }
}

/// An enum value: a variant name, with a table if the variant has fields.
struct Variant<'t> {
    word: &'t str,
    content: Option<Reader<'t>>,
}

impl<'de, 't> EnumAccess<'de> for Variant<'t> {
    type Error = ReadError;
    type Variant = Content<'t>;

    fn variant_seed<V: DeserializeSeed<'de>>(
        self,
        seed: V,
    ) -> Result<(V::Value, Content<'t>), ReadError> {
        let word: StrDeserializer<'_, ReadError> = self.word.into_deserializer();
        Ok((seed.deserialize(word)?, Content { word: self.word, reader: self.content }))
    }
}

struct Content<'t> {
    word: &'t str,
    reader: Option<Reader<'t>>,
}

impl Content<'_> {
    fn read<T>(
        self,
        read: impl FnOnce(Reader<'_>) -> Result<T, ReadError>,
    ) -> Result<T, ReadError> {
        let Some(reader) = self.reader else {
            return Err(ReadError::custom(format!("`{}` requires further keys", self.word)));
        };
        let place = reader.header;
        read(reader).map_err(|error| error.within(Part::Key(self.word.to_owned()), place))
    }
}

impl<'de> VariantAccess<'de> for Content<'_> {
    type Error = ReadError;

    fn unit_variant(self) -> Result<(), ReadError> {
        match self.reader {
            None => Ok(()),
            Some(_) => self.read(|reader| match reader.value {
                Value::Table(table) => match table.entries.first() {
                    None => Ok(()),
                    Some(Entry { key, key_place, .. }) => {
                        let unknown = ReadError::unknown_field(key, &[]);
                        Err(unknown.within(Part::Key(key.clone()), *key_place))
                    }
                },
                _ => Err(ReadError::custom("expected no value here")),
            }),
        }
    }

    fn newtype_variant_seed<T: DeserializeSeed<'de>>(self, seed: T) -> Result<T::Value, ReadError> {
        self.read(|reader| seed.deserialize(reader))
    }

    fn tuple_variant<V: Visitor<'de>>(self, _: usize, visitor: V) -> Result<V::Value, ReadError> {
        self.read(|reader| reader.deserialize_any(visitor))
    }

    fn struct_variant<V: Visitor<'de>>(
        self,
        _: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, ReadError> {
        self.read(|reader| reader.deserialize_any(visitor))
    }
}
