//! Protocol Buffers. Values are written in the JSON mapping of proto3.

use std::path::Path;

use base64::{Engine as _, prelude::BASE64_STANDARD};
use prost_reflect::prost::Message as _;
use prost_reflect::prost::encoding::{self, DecodeContext, WireType};
use prost_reflect::prost_types::{DescriptorProto, FileDescriptorProto};
use prost_reflect::{
    Cardinality, DynamicMessage, FieldDescriptor, FileDescriptor, Kind, MessageDescriptor,
    ReflectMessage as _, SerializeOptions,
};
use protox::file::{File, FileResolver, GoogleFileResolver};
use serde_json::{Value, json};

use super::Source;

/// The deepest nesting of braces in a schema. The parser is recursive.
const MAX_NESTING: usize = 64;

/// The imports that the registry and its serializers have built in, and protox has not (`ProtobufSchema`).
const BUILT_IN: [&str; 2] = ["google/type/", "confluent/"];

pub(crate) struct Protobuf {
    /// Without comments and positions.
    descriptor: FileDescriptorProto,
    /// `None` if the schema is presumably valid, but needs editions or one of [`BUILT_IN`].
    compiled: Option<FileDescriptor>,
}

impl Protobuf {
    pub fn parse(source: &Source, imports: &[Source]) -> Result<Self, String> {
        let all = [source].into_iter().chain(imports);
        let files = all.map(file).collect::<Result<Vec<_>, _>>()?;
        let is_beyond_protox = files.iter().map(File::file_descriptor_proto).any(|file| {
            let mut missing =
                file.dependency.iter().filter(|it| imports.iter().all(|known| known.name != **it));
            file.syntax() == "editions"
                || missing.any(|name| BUILT_IN.iter().any(|prefix| name.starts_with(prefix)))
        });
        let parsed = files[0].file_descriptor_proto().clone();
        let mut compiler = protox::Compiler::with_file_resolver(Files(files));
        let compiled = match compiler.open_file(&source.name) {
            Ok(compiler) => compiler.descriptor_pool().get_file_by_name(&source.name),
            Err(_) if is_beyond_protox => None,
            // Only this form has the line.
            Err(error) => return Err(format!("{error:?}")),
        };
        let descriptor = compiled.as_ref().map_or(parsed, |it| it.file_descriptor_proto().clone());
        let descriptor = FileDescriptorProto { source_code_info: None, ..descriptor };
        Ok(Protobuf { descriptor, compiled })
    }

    /// Returns the schema as the registry's `format=serialized` has it.
    pub fn serialised(&self) -> String {
        BASE64_STANDARD.encode(self.descriptor.encode_to_vec())
    }

    pub fn canonical(&self) -> Vec<u8> {
        /// Compilers differ in whether they write out a field's default JSON name, and in the capitals of the type that
        /// they make for the entries of a map (`ProtobufSchema.toMapEntry`).
        fn normalise(messages: &mut [DescriptorProto], scope: &str) {
            for message in messages {
                let scope = format!("{scope}.{}", message.name());
                message.field.iter_mut().for_each(|field| field.json_name = None);
                normalise(&mut message.nested_type, &scope);
                for entry in &mut message.nested_type {
                    if entry.options.as_ref().is_some_and(|it| it.map_entry()) {
                        let full_name = format!("{scope}.{}", entry.name());
                        let name = entry.name().to_ascii_lowercase();
                        for field in &mut message.field {
                            if field.type_name() == full_name {
                                field.type_name = Some(format!("{scope}.{name}"));
                            }
                        }
                        entry.name = Some(name);
                    }
                }
            }
        }
        let mut file = FileDescriptorProto { name: None, ..self.descriptor.clone() };
        file.syntax.take_if(|syntax| syntax == "proto2");
        let scope =
            if file.package().is_empty() { String::new() } else { format!(".{}", file.package()) };
        normalise(&mut file.message_type, &scope);
        file.encode_to_vec()
    }

    /// Returns the messages with their positions: the index of each enclosing message, and their own. The entries of
    /// maps do not count, as they are not in the text.
    fn messages(&self) -> Vec<(Vec<usize>, MessageDescriptor)> {
        let top = self.compiled.iter().flat_map(FileDescriptor::messages);
        let mut all: Vec<_> = top.enumerate().map(|(index, it)| (vec![index], it)).collect();
        let mut next = 0;
        while let Some((position, message)) = all.get(next).cloned() {
            let inner = message.child_messages().filter(|it| !it.is_map_entry()).enumerate();
            all.extend(inner.map(|(index, it)| ([&position[..], &[index]].concat(), it)));
            next += 1;
        }
        all
    }

    fn message_at(&self, position: &[usize]) -> Option<MessageDescriptor> {
        self.messages().into_iter().find(|(at, _)| at == position).map(|(_, message)| message)
    }

    /// Finds a message by its name, with or without the package.
    pub fn position_of(&self, name: Option<&str>) -> Result<Vec<usize>, String> {
        if self.compiled.is_none() {
            let [google, confluent] = BUILT_IN;
            return Err(format!(
                "copy the files that it imports from {google} or {confluent} beside it"
            ));
        }
        let all = self.messages();
        let is_meant = |message: &MessageDescriptor| {
            name.is_none_or(|name| message.full_name() == name || local_name(message) == name)
        };
        all.iter().find(|(_, it)| is_meant(it)).map(|(at, _)| at.clone()).ok_or_else(|| {
            let known: Vec<_> = all.iter().map(|(_, message)| local_name(message)).collect();
            match name.filter(|_| !known.is_empty()) {
                Some(name) => format!("it has no message `{name}`, only {}", known.join(", ")),
                None => "it has no message".to_owned(),
            }
        })
    }

    /// Finds the most common of the changes that the registry's `SchemaDiff` rejects.
    pub fn can_read(&self, writer: &Protobuf) -> Result<(), String> {
        if self.descriptor.package != writer.descriptor.package {
            return Err("PACKAGE_CHANGED".to_owned());
        }
        let Some(file) = &self.compiled else { return Ok(()) };
        let is_required = |field: &FieldDescriptor| field.cardinality() == Cardinality::Required;
        for (_, old) in writer.messages() {
            let new = file.parent_pool().get_message_by_name(old.full_name());
            let new = new.ok_or_else(|| format!("MESSAGE_REMOVED at {}", old.full_name()))?;
            for field in old.fields().chain(new.fields()) {
                let change = match [&old, &new].map(|it| it.get_field(field.number())) {
                    [Some(old), Some(new)] if encoding_of(&old) != encoding_of(&new) => {
                        "FIELD_KIND_CHANGED"
                    }
                    [Some(_), None] if is_required(&field) => "REQUIRED_FIELD_REMOVED",
                    [None, Some(_)] if is_required(&field) => "REQUIRED_FIELD_ADDED",
                    _ => continue,
                };
                return Err(format!("{change} at {}", field.full_name()));
            }
        }
        Ok(())
    }

    pub fn encode(&self, position: &[usize], value: &Value) -> Result<Vec<u8>, String> {
        let descriptor = self.message_at(position).ok_or("the schema has no such message")?;
        let read = |value: &Value| DynamicMessage::deserialize(descriptor.clone(), value);
        let message = read(value).map_err(|error| {
            // The library does not say which field it is.
            let mut fields = value.as_object().into_iter().flatten();
            let alone =
                fields.find_map(|(name, it)| Some((name, read(&json!({ name: it })).err()?)));
            alone.map_or(error.to_string(), |(name, error)| format!("`{name}`: {error}"))
        })?;
        if let Some(path) = missing_field(&message) {
            return Err(format!("`{path}` is missing, and is required"));
        }
        let bytes = with_sorted_maps(&message.encode_to_vec(), &descriptor);
        bytes.ok_or_else(|| "the value is nested too deeply".to_owned())
    }

    pub fn decode(&self, position: &[usize], bytes: &[u8]) -> Option<Value> {
        let message = DynamicMessage::decode(self.message_at(position)?, bytes).ok()?;
        // Much that is no message at all can be read as unknown fields.
        if message.unknown_fields().next().is_some() {
            return None;
        }
        // An id may be 0, and is a number in effects.
        let options = SerializeOptions::new()
            .skip_default_fields(false)
            .stringify_64_bit_integers(false)
            .use_proto_field_name(true);
        message.serialize_with_options(serde_json::value::Serializer, &options).ok()
    }
}

/// Returns the path of a required field that the message, or one in it, lacks.
fn missing_field(message: &DynamicMessage) -> Option<String> {
    message.descriptor().fields().find_map(|field| {
        if !message.has_field(&field) {
            return (field.cardinality() == Cardinality::Required).then(|| field.name().to_owned());
        }
        let value = message.get_field(&field);
        let items = value.as_list().into_iter().flatten();
        let entries = value.as_map().into_iter().flat_map(|it| it.values());
        let inner = items.chain(entries).chain([&*value]).filter_map(|it| it.as_message());
        // The order of a map is random.
        Some(format!("{}.{}", field.name(), inner.filter_map(missing_field).min()?))
    })
}

/// Parses a schema. The serializers that are not written in Java register a `FileDescriptorProto` in Base64.
fn file(source: &Source) -> Result<File, String> {
    let Source { name, text } = source;
    let bytes = BASE64_STANDARD.decode(&**text).ok();
    if let Some(descriptor) = bytes.and_then(|it| FileDescriptorProto::decode(&*it).ok()) {
        return Ok(FileDescriptorProto { name: Some(name.clone()), ..descriptor }.into());
    }
    if nesting(text) > MAX_NESTING {
        return Err(format!("{name}: more than {MAX_NESTING} levels of braces"));
    }
    File::from_source(name, text).map_err(|error| format!("{error:?}"))
}

/// Returns how deeply brackets of any kind are nested, outside of comments and strings. The parser recurses for each.
fn nesting(text: &str) -> usize {
    let (mut depth, mut deepest) = (0_usize, 0);
    let mut bytes = text.bytes().peekable();
    while let Some(byte) = bytes.next() {
        match (byte, bytes.peek().copied()) {
            (b'{' | b'<' | b'[' | b'(', _) => depth += 1,
            (b'}' | b'>' | b']' | b')', _) => depth = depth.saturating_sub(1),
            (b'/', Some(b'/')) | (b'#', _) => _ = bytes.find(|it| *it == b'\n'),
            (b'/', Some(b'*')) => {
                bytes.next();
                while bytes.next().is_some_and(|it| it != b'*' || bytes.next_if_eq(&b'/').is_none())
                {
                }
            }
            (b'"' | b'\'', _) => {
                while let Some(inner) = bytes.next().filter(|it| *it != byte && *it != b'\n') {
                    bytes.next_if(|_| inner == b'\\');
                }
            }
            _ => {}
        }
        deepest = deepest.max(depth);
    }
    deepest
}

pub(super) fn imports(text: &str) -> Vec<String> {
    let file = file(&Source { name: String::new(), text: text.into() });
    file.map(|file| FileDescriptorProto::from(file).dependency).unwrap_or_default()
}

/// A schema and its imports, and behind them the well-known types.
struct Files(Vec<File>);

impl FileResolver for Files {
    fn resolve_path(&self, path: &Path) -> Option<String> {
        path.to_str().map(str::to_owned)
    }

    fn open_file(&self, name: &str) -> Result<File, protox::Error> {
        let own = self.0.iter().find(|file| file.name() == name).cloned();
        own.map_or_else(|| GoogleFileResolver::new().open_file(name), Ok)
    }
}

/// Returns the name of a message without its package.
fn local_name(message: &MessageDescriptor) -> &str {
    message.full_name()[message.package_name().len()..].trim_start_matches('.')
}

/// Returns a name that is equal for the types of which each can be read as the other (`FieldSchemaDiff`).
fn encoding_of(field: &FieldDescriptor) -> String {
    match field.kind() {
        Kind::Message(_) if field.is_map() => "map",
        Kind::Message(message) => return format!("message {}", local_name(&message)),
        Kind::Int32 | Kind::Int64 | Kind::Uint32 | Kind::Uint64 | Kind::Bool | Kind::Enum(_) => {
            "varint"
        }
        Kind::Sint32 | Kind::Sint64 => "zigzag",
        Kind::String | Kind::Bytes => "bytes",
        Kind::Fixed32 | Kind::Sfixed32 => "fixed32",
        Kind::Fixed64 | Kind::Sfixed64 => "fixed64",
        Kind::Float => "float",
        Kind::Double => "double",
    }
    .to_owned()
}

/// Sorts the entries of all maps in an encoded message. The library writes them in random order, which would make a
/// trial unrepeatable.
fn with_sorted_maps(mut bytes: &[u8], message: &MessageDescriptor) -> Option<Vec<u8>> {
    let mut fields: Vec<(u32, Vec<u8>)> = Vec::new();
    // The type of the `value` of an `Any`, which its `type_url` names before.
    let mut packed = None;
    while !bytes.is_empty() {
        let start = bytes;
        let (number, wire_type) = encoding::decode_key(&mut bytes).ok()?;
        let key_length = start.len() - bytes.len();
        let mut content = bytes;
        encoding::skip_field(wire_type, number, &mut bytes, DecodeContext::default()).ok()?;
        let mut field = start[..start.len() - bytes.len()].to_vec();
        let mut end = field.len();
        match wire_type {
            WireType::LengthDelimited => _ = encoding::decode_varint(&mut content).ok()?,
            WireType::StartGroup => end -= key_length,
            _ => {}
        }
        let content = &mut field[start.len() - content.len()..end];
        let kind = message.get_field(number).map(|field| field.kind());
        if let Some(inner) = packed.take().or(kind.and_then(|it| it.as_message().cloned())) {
            let sorted = with_sorted_maps(content, &inner)?;
            content.copy_from_slice(&sorted);
        } else if message.full_name() == "google.protobuf.Any" {
            let name = str::from_utf8(content).ok().and_then(|url| url.rsplit('/').next());
            packed = name.and_then(|name| message.parent_pool().get_message_by_name(name));
        }
        fields.push((number, field));
    }
    for run in fields.chunk_by_mut(|one, next| one.0 == next.0) {
        if message.get_field(run[0].0).is_some_and(|field| field.is_map()) {
            run.sort();
        }
    }
    Some(fields.into_iter().flat_map(|(_, field)| field).collect())
}
