//! JSON Schema.

use std::error::Error;

use boon::{Compiler, Draft, SchemaIndex, Schemas, UrlLoader, ValidationError};
use serde_json::Value;

use super::Source;

/// The address against which the references of a schema without an `$id` are resolved.
const BASE: &str = "registry:///schema";

pub(crate) struct Json {
    document: Value,
    compiled: Schemas,
    root: SchemaIndex,
}

impl Json {
    pub fn parse(source: &Source, imports: &[Source]) -> Result<Self, String> {
        let document = source.json()?;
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
    let mut files = Vec::new();
    let mut open: Vec<&Value> = vec![&document];
    while let Some(value) = open.pop() {
        let file = value["$ref"].as_str().and_then(|it| it.split('#').next());
        files.extend(file.filter(|it| !it.is_empty() && !it.contains(':')).map(str::to_owned));
        open.extend(value.as_array().into_iter().flatten());
        open.extend(value.as_object().into_iter().flat_map(|it| it.values()));
    }
    files.sort();
    files.dedup();
    files
}

/// Parses the text of one key, value or sample.
pub(crate) fn parse_value(text: &str) -> Result<Value, String> {
    serde_json::from_str(text).map_err(|error| {
        // The line within the text would be mistaken for that of the sample file.
        let why = error.to_string().replace(" at line 1 column ", " at column ");
        format!("`{}` is not JSON: {why}", crate::shortened(text))
    })
}
