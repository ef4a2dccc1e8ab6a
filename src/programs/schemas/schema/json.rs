//! JSON Schema.

use std::{collections::HashMap, error::Error};

use boon::{Compiler, Draft, SchemaIndex, Schemas, UrlLoader, ValidationError};
use percent_encoding::percent_decode_str;
use serde_json::Value;

use super::Source;

/// The address against which the references of a schema without an `$id` are resolved.
const BASE: &str = "registry:///schema";

/// The most subschemas that may apply to one value, in a chain and for the whole schema. The validator recurses for
/// each, and references can multiply them.
const MAX_CHAIN: usize = 32;
const MAX_APPLIED: usize = 200_000;

pub(crate) struct Json {
    document: Value,
    compiled: Schemas,
    root: SchemaIndex,
}

impl Json {
    pub fn parse(source: &Source, imports: &[Source]) -> Result<Self, String> {
        let document = source.json()?;
        let imported = imports.iter().filter_map(|it| Some((&*it.name, it.json().ok()?)));
        let all: Vec<_> = imported.chain([(&*source.name, document.clone())]).collect();
        check_expansion(&all).map_err(|why| format!("{}: {why}", source.name))?;
        let mut compiler = Compiler::new();
        // The registry's default for a schema without `$schema`.
        compiler.set_default_draft(Draft::V7);
        compiler.use_loader(Box::new(Imports(imports.to_vec())));
        let mut compiled = Schemas::new();
        let root = compiler
            .add_resource(BASE, document.clone())
            .map_err(Box::new)
            .and_then(|()| compiler.compile(BASE, &mut compiled).map_err(Box::new))
            .map_err(|error| match *error {
                boon::CompileError::ValidationError { src, .. } => first_cause(&src),
                other => format!("{other:#}").replace(BASE, "").replace("registry:///", ""),
            })
            .map_err(|why| format!("{}: {why}", source.name))?;
        Ok(Json { document, compiled, root })
    }

    pub fn canonical(&self) -> Vec<u8> {
        self.document.to_string().into_bytes()
    }

    pub fn validate(&self, value: &Value) -> Result<(), String> {
        self.compiled.validate(value, self.root).map_err(|error| first_cause(&error))
    }
}

/// Describes one of the innermost causes. The library's order of them is random, so it takes the least.
fn first_cause(error: &ValidationError<'_, '_>) -> String {
    error.causes.iter().map(first_cause).min().unwrap_or_else(|| {
        match error.instance_location.to_string().replace('/', ".").strip_prefix('.') {
            Some(path) => format!("`{path}`: {}", error.kind),
            None => error.kind.to_string(),
        }
    })
}

/// Rejects documents, given with their names, whose references apply too many subschemas to the same value.
fn check_expansion(documents: &[(&str, Value)]) -> Result<(), String> {
    let all = || documents.iter().flat_map(|(_, root)| values(root).map(move |it| (root, it)));
    let mut named = HashMap::new();
    for (root, value) in all() {
        for name in ["$id", "id", "$anchor"].iter().filter_map(|key| value[key].as_str()) {
            named.insert(name.trim_start_matches('#'), (root, value));
        }
    }
    named.extend(documents.iter().map(|(name, root)| (*name, (root, root))));
    let resolve = |root, reference: &str| {
        let (file, fragment) = reference.split_once('#').unwrap_or((reference, ""));
        let fragment = percent_decode_str(fragment).decode_utf8().ok()?;
        if !fragment.is_empty() && !fragment.starts_with('/') {
            return named.get(&*fragment).copied();
        }
        let (root, base) = if file.is_empty() { (root, root) } else { *named.get(file)? };
        Some((root, base.pointer(&fragment)?))
    };
    let starts = all().filter(|(_, value)| value["$ref"].is_string());
    let mut open: Vec<_> = starts.map(|start| (start, 0)).collect();
    for _ in 0..MAX_APPLIED {
        let Some(((root, schema), depth)) = open.pop() else { return Ok(()) };
        if depth > MAX_CHAIN {
            return Err(format!(
                "`$ref` forms a loop, or a chain of more than {MAX_CHAIN} schemas"
            ));
        }
        let lists = ["allOf", "anyOf", "oneOf"].map(|key| schema[key].as_array());
        let maps = ["dependencies", "dependentSchemas"].map(|key| schema[key].as_object());
        let inner = (["not", "if", "then", "else"].iter().filter_map(|key| schema.get(key)))
            .chain(lists.into_iter().flatten().flatten())
            .chain(maps.into_iter().flatten().flat_map(|it| it.values()));
        let target = schema["$ref"].as_str().and_then(|reference| resolve(root, reference));
        open.extend(inner.map(|it| (root, it)).chain(target).map(|it| (it, depth + 1)));
    }
    Err(format!("`$ref` expands to more than {MAX_APPLIED} schemas"))
}

/// Returns a document and all values in it.
fn values(document: &Value) -> impl Iterator<Item = &Value> {
    let mut open = vec![document];
    std::iter::from_fn(move || {
        let value = open.pop()?;
        open.extend(value.as_array().into_iter().flatten());
        open.extend(value.as_object().into_iter().flat_map(|it| it.values()));
        Some(value)
    })
}

/// Resolves references by their names. It replaces the library's loader, which would read files.
struct Imports(Vec<Source>);

impl UrlLoader for Imports {
    fn load(&self, url: &str) -> Result<Value, Box<dyn Error>> {
        // The URL is the name, resolved against the `$id` of the schema that refers to it.
        let is_named = |import: &&Source| {
            let before = url.strip_suffix(import.name.trim_start_matches(['.', '/']));
            before.is_some_and(|it| it.is_empty() || it.ends_with('/'))
        };
        let import = self.0.iter().filter(is_named).max_by_key(|import| import.name.len());
        Ok(import.ok_or("there is no such schema")?.json()?)
    }
}

/// Returns the files that `$ref` names.
pub(super) fn imports(text: &str) -> Vec<String> {
    let document = serde_json::from_str(text).unwrap_or_default();
    let files = values(&document).filter_map(|value| value["$ref"].as_str()?.split('#').next());
    let mut files: Vec<_> =
        files.filter(|it| !it.is_empty() && !it.contains(':')).map(str::to_owned).collect();
    files.sort();
    files.dedup();
    files
}
