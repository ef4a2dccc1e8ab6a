//! Avro.
//!
//! Values are written as plain JSON. A union takes its first branch that fits, unless the value names one as in Avro's own
//! JSON encoding: `{"string": "a"}`. Times may also be given as in RFC 3339, and decimals as numbers.

use apache_avro::reader::datum::GenericDatumReader;
use apache_avro::schema::{DecimalSchema, NamesRef, RecordSchema, ResolvedSchema, UnionSchema};
use apache_avro::schema_compatibility::{Compatibility, SchemaCompatibility};
use apache_avro::validator::{SchemaNameValidator, set_schema_name_validator};
use apache_avro::writer::datum::GenericDatumWriter;
use apache_avro::{AvroResult, BigDecimal, Decimal, Schema, types::Value as Datum};
use jiff::{Timestamp, civil, tz::Offset};
use serde_json::{Map, Value};

use super::Source;

/// The most bytes that decoding allocates at once. A length in a corrupt value may be anything.
const MAX_ALLOCATION_BYTES: usize = 16 << 20;

/// The deepest nesting of a value. A recursive record can be its own default.
const MAX_DEPTH: usize = 100;

/// The most parts of a value that are tried, and the most types that are expanded. Unions make both exponential.
const MAX_STEPS: usize = 200_000;

/// The most digits after a decimal's point, and the most zeros before it.
const MAX_SCALE: i64 = 1000;

pub(crate) struct Avro(Schema);

/// Accepts any name of a type, such as `order-created`. The specification does not, but several libraries do, and no name is
/// a part of the binary encoding.
struct AnyName;

impl SchemaNameValidator for AnyName {
    /// Returns where the name begins, after its namespace.
    fn validate(&self, full_name: &str) -> AvroResult<usize> {
        Ok(full_name.rfind('.').map_or(0, |dot| dot + 1))
    }
}

impl Avro {
    pub fn parse(source: &Source, imports: &[Source]) -> Result<Self, String> {
        // Only the first call has an effect.
        let _ = set_schema_name_validator(Box::new(AnyName));
        // The library's syntax errors have no line.
        source.json()?;
        let invalid = |error: apache_avro::Error| format!("{}: {error}", source.name);
        let texts = imports.iter().map(|import| &import.text);
        let (mut schema, imported) =
            Schema::parse_str_with_list(&source.text, texts).map_err(invalid)?;
        if !imported.is_empty() {
            schema.denormalize(&imported).map_err(invalid)?;
        }
        ResolvedSchema::new(&schema).map_err(invalid)?;
        Ok(Avro(schema))
    }

    /// Unlike Avro's Parsing Canonical Form, this keeps defaults, logical types and documentation, as the registry does.
    pub fn canonical(&self) -> Vec<u8> {
        serde_json::to_value(&self.0).unwrap_or_default().to_string().into_bytes()
    }

    fn names(&self) -> NamesRef<'_> {
        ResolvedSchema::new(&self.0).map(|it| it.get_names().clone()).unwrap_or_default()
    }

    pub fn can_read(&self, writer: &Avro) -> Result<(), String> {
        let [writer, reader] = [writer, self].map(|avro| {
            let mut schema = avro.0.clone();
            expand(&mut schema, &avro.names(), &mut Vec::new(), &mut 0);
            schema
        });
        match SchemaCompatibility::can_read(&writer, &reader) {
            Ok(Compatibility::Full) => Ok(()),
            Ok(Compatibility::Partial) => {
                Err("the reader lacks a symbol of an enum or a branch of a union".to_owned())
            }
            Err(error) => Err(error.to_string()),
        }
    }

    pub fn encode(&self, value: &Value) -> Result<Vec<u8>, String> {
        let mut writer = Writer { names: self.names(), bytes: Vec::new(), depth: 0, steps: 0 };
        writer.write(&self.0, value, "")?;
        Ok(writer.bytes)
    }

    pub fn decode(&self, mut bytes: &[u8]) -> Option<Value> {
        apache_avro::util::max_allocation_bytes(MAX_ALLOCATION_BYTES);
        let reader = GenericDatumReader::builder(&self.0).build().ok()?;
        let datum = reader.read_value(&mut bytes).ok()?;
        bytes.is_empty().then(|| to_json(datum, &self.0, &self.names()))
    }
}

/// Returns the definition of a type that is referred to by its name.
fn defined<'s>(schema: &'s Schema, names: &NamesRef<'s>) -> &'s Schema {
    match schema {
        Schema::Ref { name } => names.get(name).copied().unwrap_or(schema),
        _ => schema,
    }
}

/// Replaces names with their definitions, except within themselves. The library takes the two for different types, so
/// it would reject a version that defines a type at another of its uses.
fn expand(schema: &mut Schema, names: &NamesRef<'_>, within: &mut Vec<String>, steps: &mut usize) {
    *steps += 1;
    let name = schema.name().map(ToString::to_string);
    if *steps > MAX_STEPS
        || within.len() > MAX_DEPTH
        || name.as_ref().is_some_and(|it| within.contains(it))
    {
        return;
    }
    if let Schema::Ref { .. } = schema {
        *schema = defined(schema, names).clone();
    }
    within.push(name.unwrap_or_default());
    let mut inner = |schema: &mut Schema| expand(schema, names, within, steps);
    match schema {
        Schema::Record(record) => record.fields.iter_mut().for_each(|it| inner(&mut it.schema)),
        Schema::Array(array) => inner(&mut array.items),
        Schema::Map(map) => inner(&mut map.types),
        Schema::Union(union) => {
            let mut branches = union.variants().to_vec();
            branches.iter_mut().for_each(inner);
            if let Ok(expanded) = UnionSchema::new(branches) {
                *union = expanded;
            }
        }
        _ => {}
    }
    within.pop();
}

/// Encodes JSON. It lays out records, unions, arrays and maps itself, and leaves all other values to the library, which
/// would write a map's entries in random order.
struct Writer<'s> {
    names: NamesRef<'s>,
    bytes: Vec<u8>,
    depth: usize,
    steps: usize,
}

impl<'s> Writer<'s> {
    /// `path` names the value in errors: `lines.0.price`.
    fn write(&mut self, schema: &'s Schema, value: &Value, path: &str) -> Result<(), String> {
        self.steps += 1;
        if self.depth == MAX_DEPTH || self.steps > MAX_STEPS {
            return Err("the value is too large or nested too deeply".to_owned());
        }
        self.depth += 1;
        let written = match (defined(schema, &self.names), value) {
            (Schema::Union(union), _) => self.union(union.variants(), value, path),
            (Schema::Record(record), Value::Object(fields)) => self.record(record, fields, path),
            (Schema::Array(array), Value::Array(items)) => {
                self.block(items.iter().enumerate(), |writer, (index, item)| {
                    writer.write(&array.items, item, &below(path, &index.to_string()))
                })
            }
            (Schema::Map(map), Value::Object(entries)) => {
                self.block(entries.iter(), |writer, (key, value)| {
                    writer.datum(&Schema::String, Datum::String(key.clone()))?;
                    writer.write(&map.types, value, &below(path, key))
                })
            }
            (schema, _) => {
                let written = datum(schema, value).and_then(|it| self.datum(schema, it).ok());
                written.ok_or_else(|| mismatch(&expected(schema), value, path))
            }
        };
        self.depth -= 1;
        written
    }

    fn datum(&mut self, schema: &Schema, datum: Datum) -> Result<(), String> {
        let writer = GenericDatumWriter::builder(schema).build();
        let written = writer.and_then(|it| it.write_value(&mut self.bytes, datum));
        written.map(drop).map_err(|error| error.to_string())
    }

    fn count(&mut self, count: usize) -> Result<(), String> {
        self.datum(&Schema::Long, Datum::Long(count as i64))
    }

    /// Writes an array or a map: one block with all items, and an empty block at the end.
    fn block<T>(
        &mut self,
        mut items: impl ExactSizeIterator<Item = T>,
        write: impl Fn(&mut Self, T) -> Result<(), String>,
    ) -> Result<(), String> {
        if items.len() > 0 {
            self.count(items.len())?;
        }
        items.try_for_each(|item| write(self, item))?;
        self.count(0)
    }

    fn record(
        &mut self,
        record: &'s RecordSchema,
        given: &Map<String, Value>,
        path: &str,
    ) -> Result<(), String> {
        if let Some(unknown) = given.keys().find(|name| !record.lookup.contains_key(*name)) {
            let known: Vec<_> = record.fields.iter().map(|field| field.name.as_str()).collect();
            let (unknown, name) = (below(path, unknown), record.name.name());
            return Err(format!("`{unknown}` is unknown: {name} has {}", known.join(", ")));
        }
        record.fields.iter().try_for_each(|field| {
            let path = below(path, &field.name);
            match (given.get(&field.name), &field.default, defined(&field.schema, &self.names)) {
                // The default of a decimal is its bytes.
                (None, Some(Value::String(default)), decimal @ Schema::Decimal(_)) => {
                    let default = latin1(default).and_then(|bytes| Decimal::new(bytes).ok());
                    let default =
                        default.ok_or_else(|| format!("`{path}` has no valid default"))?;
                    self.datum(decimal, Datum::Decimal(default))
                }
                (Some(value), ..) | (None, Some(value), _) => {
                    self.write(&field.schema, value, &path)
                }
                (None, None, _) => Err(format!("`{path}` is missing, and has no default")),
            }
        })
    }

    fn union(&mut self, branches: &'s [Schema], value: &Value, path: &str) -> Result<(), String> {
        let wrapped = value.as_object().filter(|it| it.len() == 1).and_then(|it| it.iter().next());
        let named = wrapped.and_then(|(name, inner)| {
            Some((branches.iter().position(|branch| type_name(branch) == *name)?, inner))
        });
        let start = self.bytes.len();
        let mut errors = Vec::new();
        for (index, value) in named.into_iter().chain((0..branches.len()).map(|it| (it, value))) {
            self.count(index)?;
            match self.write(&branches[index], value, path) {
                Ok(()) => return Ok(()),
                Err(_) if matches!(branches[index], Schema::Null) => {}
                Err(error) => errors.push(error),
            }
            self.bytes.truncate(start);
        }
        // The error of the only branch that can be meant says more than a list of all.
        if !errors.is_empty() && (errors.len() == 1 || named.is_some()) {
            return Err(errors.swap_remove(0));
        }
        let names: Vec<_> = branches.iter().map(type_name).collect();
        Err(mismatch(&names.join(" or "), value, path))
    }
}

fn below(path: &str, name: &str) -> String {
    if path.is_empty() { name.to_owned() } else { format!("{path}.{name}") }
}

fn mismatch(expected: &str, value: &Value, path: &str) -> String {
    let place = if path.is_empty() { String::new() } else { format!("`{path}`: ") };
    format!("{place}expected {expected}, found {}", crate::shortened(&value.to_string()))
}

/// Returns the name by which Avro's JSON encoding selects a branch of a union.
fn type_name(schema: &Schema) -> String {
    schema.name().map_or_else(
        || {
            let written = serde_json::to_value(schema).unwrap_or_default();
            written.as_str().or(written["type"].as_str()).unwrap_or_default().to_owned()
        },
        ToString::to_string,
    )
}

/// Describes the values of a type.
fn expected(schema: &Schema) -> String {
    match schema {
        Schema::Enum(it) => format!("one of {}", it.symbols.join(", ")),
        Schema::Fixed(it) => format!("{} bytes", it.size),
        Schema::Decimal(DecimalSchema { precision, scale, .. }) => {
            format!("a decimal of at most {precision} digits, {scale} of them after the point")
        }
        _ => {
            let written = serde_json::to_value(schema).unwrap_or_default();
            written["logicalType"].as_str().map_or_else(|| type_name(schema), str::to_owned)
        }
    }
}

/// Converts a value that has no parts; `None` if it is not of that type.
fn datum(schema: &Schema, value: &Value) -> Option<Datum> {
    let int = |number: i64| i32::try_from(number).ok();
    // A number is in the type's own unit, which lasts this many nanoseconds.
    let time = |unit: i128, nanos: fn(&str) -> Option<i128>| match value {
        Value::String(text) => i64::try_from(nanos(text)?.div_euclid(unit)).ok(),
        _ => value.as_i64(),
    };
    Some(match schema {
        Schema::Null => value.as_null().map(|()| Datum::Null)?,
        Schema::Boolean => Datum::Boolean(value.as_bool()?),
        Schema::Int => Datum::Int(int(value.as_i64()?)?),
        Schema::Long => Datum::Long(value.as_i64()?),
        Schema::Float => {
            // A union must not round an integer that another branch can hold.
            let float = value.as_f64()? as f32;
            let is_exact = value.as_i64().is_none_or(|integer| float as i64 == integer);
            (float.is_finite() && is_exact).then_some(Datum::Float(float))?
        }
        Schema::Double => Datum::Double(value.as_f64()?),
        Schema::String => Datum::String(value.as_str()?.to_owned()),
        Schema::Bytes => Datum::Bytes(latin1(value.as_str()?)?),
        Schema::Fixed(_) => latin1(value.as_str()?).map(|it| Datum::Fixed(it.len(), it))?,
        Schema::Enum(it) => {
            let index = it.symbols.iter().position(|symbol| value == symbol)?;
            Datum::Enum(index as u32, it.symbols[index].clone())
        }
        Schema::Uuid(_) => Datum::Uuid(value.as_str()?.parse().ok()?),
        Schema::Decimal(it) => Datum::Decimal(unscaled(&decimal(value)?, it)?),
        Schema::BigDecimal => Datum::BigDecimal(decimal(value)?),
        Schema::Duration(_) => {
            Datum::Duration(<[u8; 12]>::try_from(latin1(value.as_str()?)?).ok()?.into())
        }
        Schema::Date => Datum::Date(int(time(86_400_000_000_000, local)?)?),
        Schema::TimeMillis => Datum::TimeMillis(int(time(1_000_000, time_of_day)?)?),
        Schema::TimeMicros => Datum::TimeMicros(time(1000, time_of_day)?),
        Schema::TimestampMillis => Datum::TimestampMillis(time(1_000_000, instant)?),
        Schema::TimestampMicros => Datum::TimestampMicros(time(1000, instant)?),
        Schema::TimestampNanos => Datum::TimestampNanos(time(1, instant)?),
        Schema::LocalTimestampMillis => Datum::LocalTimestampMillis(time(1_000_000, local)?),
        Schema::LocalTimestampMicros => Datum::LocalTimestampMicros(time(1000, local)?),
        Schema::LocalTimestampNanos => Datum::LocalTimestampNanos(time(1, local)?),
        _ => return None,
    })
}

/// Returns the nanoseconds since the Unix epoch.
fn instant(text: &str) -> Option<i128> {
    text.parse().ok().map(Timestamp::as_nanosecond)
}

/// Like [`instant`], for a date or a time that may have no offset.
fn local(text: &str) -> Option<i128> {
    let civil =
        text.parse::<civil::DateTime>().ok().and_then(|it| Offset::UTC.to_timestamp(it).ok());
    civil.map(Timestamp::as_nanosecond).or_else(|| instant(text))
}

/// Returns the nanoseconds since midnight.
fn time_of_day(text: &str) -> Option<i128> {
    Some(text.parse::<civil::Time>().ok()?.duration_since(civil::Time::midnight()).as_nanos())
}

/// Reads bytes as Avro's JSON encoding has them: one character for each.
fn latin1(text: &str) -> Option<Vec<u8>> {
    text.chars().map(|character| u8::try_from(character).ok()).collect()
}

fn decimal(value: &Value) -> Option<BigDecimal> {
    let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    let number: BigDecimal = text.parse().ok()?;
    (-MAX_SCALE..=MAX_SCALE).contains(&number.fractional_digit_count()).then_some(number)
}

/// Returns `None` if the number would have to be rounded, or has too many digits.
fn unscaled(number: &BigDecimal, schema: &DecimalSchema) -> Option<Decimal> {
    let scale = i64::try_from(schema.scale).ok().filter(|scale| *scale <= MAX_SCALE)?;
    let scaled = number.with_scale(scale);
    let fits = scaled == *number && scaled.digits() <= schema.precision.get() as u64;
    Decimal::new(scaled.into_bigint_and_exponent().0.to_signed_bytes_be()).ok().filter(|_| fits)
}

/// Converts a value to the JSON from which it could be encoded. The library's conversion knows no scale, and would make
/// lists of numbers of decimals and bytes.
fn to_json<'s>(datum: Datum, schema: &'s Schema, names: &NamesRef<'s>) -> Value {
    match (datum, defined(schema, names)) {
        (Datum::Union(index, inner), Schema::Union(union)) => {
            let branch = union.variants().get(index as usize);
            branch.map(|branch| to_json(*inner, branch, names)).unwrap_or_default()
        }
        (Datum::Record(fields), Schema::Record(record)) => {
            let fields = fields.into_iter().zip(&record.fields);
            fields.map(|((name, it), field)| (name, to_json(it, &field.schema, names))).collect()
        }
        (Datum::Array(items), Schema::Array(array)) => {
            items.into_iter().map(|item| to_json(item, &array.items, names)).collect()
        }
        (Datum::Map(entries), Schema::Map(map)) => {
            entries.into_iter().map(|(key, it)| (key, to_json(it, &map.types, names))).collect()
        }
        (Datum::Decimal(unscaled), Schema::Decimal(schema)) => {
            BigDecimal::new(unscaled.into(), schema.scale as i64).to_string().into()
        }
        (Datum::BigDecimal(number), _) => number.to_string().into(),
        (Datum::Bytes(bytes) | Datum::Fixed(_, bytes), _) => {
            bytes.into_iter().map(char::from).collect::<String>().into()
        }
        // Widening would turn 0.1 into 0.10000000149011612.
        (Datum::Float(number), _) => number.to_string().parse().unwrap_or_default(),
        (other, _) => other.try_into().unwrap_or_default(),
    }
}
