//! Loads Compose files with those that they include and extend, and merges their services.

use std::path::{Path, PathBuf};

use retrial_plan::Environment;

use super::keys::{TOP_LEVEL_KEYS, check_keys};
use super::merge::{merge, normalize, resolved};
use super::parse::documents;
use super::yaml::{Map, Node, Tag, Value};
use crate::env_file::read_all;
use crate::interpolation::{Interpolation, Scope};

/// The most times that files are read for one project.
const MAX_READS: usize = 1_000;
/// How deep `include` and `extends` may nest. A cycle ends here too.
const MAX_DEPTH: usize = 50;

pub(super) struct Loader<'l> {
    interpolation: &'l mut Interpolation,
    reads: usize,
}

/// What the paths and the variables of a file refer to.
#[derive(Clone, Copy)]
pub(super) struct Context<'c> {
    pub directory: &'c Path,
    pub scope: Scope<'c>,
    pub depth: usize,
}

impl Context<'_> {
    /// Returns the context of what an `include` or an `extends` names.
    fn below(self, node: &Node) -> Result<Self, String> {
        match self.depth < MAX_DEPTH {
            true => Ok(Context { depth: self.depth + 1, ..self }),
            false => Err(format!(
                "{}: this is a cycle, or `include` and `extends` nest more than {MAX_DEPTH} deep",
                node.place
            )),
        }
    }

    fn file(self, node: &Node) -> Result<PathBuf, String> {
        let path = node.text()?;
        if path.contains("://") || path.starts_with("git@") {
            return Err(format!("{}: Retrial reads no remote file, such as {path}", node.place));
        }
        Some(resolved(self.directory, path))
            .filter(|file| file.exists())
            .ok_or_else(|| format!("{}: there is no file {path}", node.place))
    }
}

/// Returns the variables of the `.env` in a directory.
pub(super) fn dot_env(
    directory: &Path,
    scope: Scope<'_>,
    interpolation: &mut Interpolation,
) -> Result<Environment, String> {
    // A virtual environment of Python may have that name too.
    let file = Some(directory.join(".env")).filter(|file| file.is_file());
    read_all(file.as_slice(), scope, interpolation)
}

impl<'l> Loader<'l> {
    pub fn new(interpolation: &'l mut Interpolation) -> Self {
        Loader { interpolation, reads: 0 }
    }

    /// Returns the normalised services of a project.
    pub fn project(&mut self, files: &[PathBuf], context: Context<'_>) -> Result<Map, String> {
        let mut all = Map::new();
        for file in files {
            for document in self.documents(file, context)? {
                if document.get("services").is_some_and(|it| it.tag == Some(Tag::Override)) {
                    all.clear();
                }
                let mut own = self.services(&document, context)?;
                for include in document.items_of("include") {
                    for (name, included) in self.include(include, context.below(include)?)? {
                        let service = own.entry(name).or_default();
                        *service = merge(included, std::mem::take(service));
                    }
                }
                for name in own.keys() {
                    let later = self.extended(&own, name, context)?;
                    let service = all.entry(name.clone()).or_default();
                    *service = merge(std::mem::take(service), later);
                }
                all.retain(|_, service| service.tag != Some(Tag::Reset));
            }
        }
        // In an included project, the default is its own directory.
        let here = Value::Text(resolved(context.directory, ".").display().to_string());
        for service in all.values_mut() {
            *service = std::mem::take(service).settled();
            if let Value::Map(keys) = &mut service.value
                && let Some(Node { value: Value::Map(build), place, .. }) = keys.get_mut("build")
            {
                let context = Node { place: place.clone(), tag: None, value: here.clone() };
                build.entry("context".into()).or_insert(context);
            }
        }
        Ok(all)
    }

    fn documents(&mut self, file: &Path, context: Context<'_>) -> Result<Vec<Node>, String> {
        self.reads += 1;
        if self.reads > MAX_READS {
            return Err(format!(
                "{}: a project may include and extend files {MAX_READS} times",
                file.display()
            ));
        }
        let mut all = documents(file)?;
        for document in &mut all {
            check_keys(document, TOP_LEVEL_KEYS)?;
            document.try_map_texts(&mut |text| self.interpolation.expand(text, context.scope))?;
        }
        Ok(all)
    }

    fn services(&mut self, document: &Node, context: Context<'_>) -> Result<Map, String> {
        let mut inherited = |name: &str| self.interpolation.get(name, context.scope);
        let services = document.entries_of("services")?.into_iter().map(|(name, service)| {
            Ok((name.clone(), normalize(service, context.directory, &mut inherited)?))
        });
        services.collect()
    }

    fn include(&mut self, include: &Node, context: Context<'_>) -> Result<Map, String> {
        let files_of = |node: &Node| -> Result<Vec<_>, _> {
            node.items().map(|path| context.file(path)).collect()
        };
        let files = files_of(include.get("path").unwrap_or(include))?;
        let first = files.first().ok_or_else(|| include.expected("a `path`"))?;
        let directory = match include.text_of("project_directory")? {
            Some(directory) => resolved(context.directory, directory),
            None => first.with_file_name(""),
        };
        let variables = match include.get("env_file") {
            Some(env_files) => {
                let mut env_files = files_of(env_files)?;
                // This is how a project turns the default off.
                env_files.retain(|file| file != Path::new("/dev/null"));
                read_all(&env_files, context.scope, self.interpolation)?
            }
            None => dot_env(&directory, context.scope, self.interpolation)?,
        };
        let scope = [context.scope, &[&variables]].concat();
        self.project(&files, Context { directory: &directory, scope: &scope, ..context })
    }

    /// Returns one of these services, merged with those that it extends.
    fn extended(
        &mut self,
        services: &Map,
        name: &str,
        context: Context<'_>,
    ) -> Result<Node, String> {
        let service = &services[name];
        let Some(extends) = service.get("extends") else { return Ok(service.clone()) };
        let (name, context) =
            (extends.get("service").unwrap_or(extends).text()?, context.below(extends)?);
        let base_in = |loader: &mut Self, services: &Map, context: Context<'_>| match services
            .contains_key(name)
        {
            true => loader.extended(services, name, context),
            false => Err(format!("{}: there is no service `{name}` to extend", extends.place)),
        };
        let base = match extends.get("file") {
            None => base_in(self, services, context)?,
            Some(file) => {
                let file = context.file(file)?;
                let context = Context { directory: &file.with_file_name(""), ..context };
                let mut others = Map::new();
                for document in self.documents(&file, context)? {
                    others.extend(self.services(&document, context)?);
                }
                base_in(self, &others, context)?
            }
        };
        let mut merged = merge(base, service.clone());
        if let Value::Map(keys) = &mut merged.value {
            keys.shift_remove("extends");
        }
        Ok(merged)
    }
}
