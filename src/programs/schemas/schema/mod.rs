//! Parsed schemas, and the conversion between JSON and the values that they describe.

mod avro;
mod json;
mod protobuf;

use std::sync::Arc;

use retrial_plan::SchemaType;
use serde_json::Value;

use retrial_plan::payloads::parse_value;

/// The text of a schema, and the name by which errors and other schemas refer to it.
#[derive(Clone)]
pub(crate) struct Source {
    pub name: String,
    pub text: Arc<str>,
}

impl Source {
    /// Parses a schema that is written in JSON.
    fn json(&self) -> Result<Value, String> {
        serde_json::from_str(&self.text).map_err(|error| {
            let (line, column) = (error.line(), error.column());
            let why = error.to_string().replace(&format!(" at line {line} column {column}"), "");
            format!("{}:{line}:{column}: {why}", self.name)
        })
    }
}

/// Returns the names of the files that a schema refers to, or none if it does not parse. Avro refers to types, not files.
pub fn imports(kind: SchemaType, text: &str) -> Vec<String> {
    match kind {
        SchemaType::Avro => Vec::new(),
        SchemaType::Protobuf => protobuf::imports(text),
        SchemaType::Json => json::imports(text),
    }
}

pub(crate) enum Schema {
    Avro(Box<avro::Avro>),
    Protobuf(Box<protobuf::Protobuf>),
    Json(json::Json),
}

impl Schema {
    /// Parses a schema. `imports` are all that it refers to, directly or not. An error begins with the name of a source.
    pub fn parse(kind: SchemaType, source: &Source, imports: &[Source]) -> Result<Self, String> {
        Ok(match kind {
            SchemaType::Avro => Schema::Avro(avro::Avro::parse(source, imports)?.into()),
            SchemaType::Protobuf => {
                Schema::Protobuf(protobuf::Protobuf::parse(source, imports)?.into())
            }
            SchemaType::Json => Schema::Json(json::Json::parse(source, imports)?),
        })
    }

    /// Returns bytes that are equal for all spellings of the schema.
    pub fn canonical(&self) -> Vec<u8> {
        match self {
            Schema::Avro(avro) => avro.canonical(),
            Schema::Protobuf(protobuf) => protobuf.canonical(),
            Schema::Json(json) => json.canonical(),
        }
    }

    /// Checks that a consumer with this schema can read what was written with another. Every change of a JSON Schema
    /// passes.
    pub fn can_read(&self, writer: &Schema) -> Result<(), String> {
        match (self, writer) {
            (Schema::Avro(reader), Schema::Avro(writer)) => reader.can_read(writer),
            (Schema::Protobuf(reader), Schema::Protobuf(writer)) => reader.can_read(writer),
            (Schema::Json(_), Schema::Json(_)) => Ok(()),
            _ => Err("Incompatible because of different schema type".to_owned()),
        }
    }

    /// Returns the position of a Protobuf message, by default of the first. Other schemas have none.
    pub fn message(&self, name: Option<&str>) -> Result<Vec<usize>, String> {
        match (self, name) {
            (Schema::Protobuf(protobuf), _) => protobuf.position_of(name),
            (_, None) => Ok(Vec::new()),
            (_, Some(_)) => Err("only a Protobuf schema has a `message`".to_owned()),
        }
    }

    /// Encodes a value that is written in JSON. An error names the field that does not fit.
    pub fn encode(&self, message: &[usize], text: &str) -> Result<Vec<u8>, String> {
        let value = parse_value(text)?;
        match self {
            Schema::Avro(avro) => avro.encode(&value),
            Schema::Protobuf(protobuf) => protobuf.encode(message, &value),
            Schema::Json(json) => json.validate(&value).map(|()| text.into()),
        }
    }

    /// Decodes a value to JSON; `None` unless the bytes are exactly one.
    pub fn decode(&self, message: &[usize], bytes: &[u8]) -> Option<String> {
        match self {
            Schema::Avro(avro) => avro.decode(bytes).map(|json| json.to_string()),
            Schema::Protobuf(protobuf) => {
                protobuf.decode(message, bytes).map(|json| json.to_string())
            }
            // Printing the parsed value would round its numbers.
            Schema::Json(_) => str::from_utf8(bytes)
                .ok()
                .filter(|text| parse_value(text).is_ok())
                .map(str::to_owned),
        }
    }
}
