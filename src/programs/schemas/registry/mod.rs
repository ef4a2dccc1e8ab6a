//! The state of a Schema Registry: schemas by id, and their versions under each subject.

mod api;

use std::{collections::BTreeMap, sync::Arc};

use retrial_plan::{SchemaPlan, SchemaType};
use serde::{Deserialize, Serialize};
use uuid::Uuid;
use xxhash_rust::xxh3::xxh3_128;

use crate::schema::{Schema, Source, imports};

pub use api::Response;

/// The most versions of all subjects together.
const MAX_VERSIONS: usize = 1000;

/// The longest chain of files that import each other.
const MAX_IMPORT_DEPTH: usize = 32;

/// A schema's dependency on a version of a subject. `name` is what the schema calls it.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct Reference {
    name: String,
    subject: String,
    /// From 1. In a request, -1 is the latest.
    version: i64,
}

/// A schema with all that it refers to.
struct Entry {
    kind: SchemaType,
    text: Arc<str>,
    references: Vec<Reference>,
    /// What it refers to, directly or not.
    imports: Vec<Source>,
    schema: Arc<Schema>,
    /// Equal for equal schemas.
    guid: Uuid,
}

/// Which earlier versions a new one must be able to read (`BACKWARD`), or be readable by (`FORWARD`).
#[derive(Clone, Copy, Default, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
enum Level {
    None,
    #[default]
    Backward,
    BackwardTransitive,
    Forward,
    ForwardTransitive,
    Full,
    FullTransitive,
}

#[derive(Default)]
pub(crate) struct Registry {
    /// In the order of their ids, which begin at 1.
    entries: Vec<Entry>,
    /// The id of each version.
    subjects: BTreeMap<String, Vec<u32>>,
    level: Level,
    subject_levels: BTreeMap<String, Level>,
}

impl Registry {
    pub fn schema(&self, id: u32) -> Option<&Arc<Schema>> {
        self.entry(id).map(|entry| &entry.schema)
    }

    fn entry(&self, id: u32) -> Option<&Entry> {
        self.entries.get(usize::try_from(id).ok()?.checked_sub(1)?)
    }

    /// Registers a schema of the plan, and returns its id and itself. Each file that it imports becomes a subject of that
    /// name, as with Confluent's serializers. Compatibility is not checked, so that a scenario can have a breaking change.
    pub fn declare(
        &mut self,
        subject: &str,
        plan: &SchemaPlan,
    ) -> Result<(u32, Arc<Schema>), String> {
        let mut declared = BTreeMap::new();
        let entry = self.parse_file(plan, &plan.schema, &mut declared, 0)?;
        let schema = Arc::clone(&entry.schema);
        Ok((self.add(subject, entry)?.0, schema))
    }

    /// `declared` has the version of each import that is registered already.
    fn parse_file(
        &mut self,
        plan: &SchemaPlan,
        name: &str,
        declared: &mut BTreeMap<String, usize>,
        depth: usize,
    ) -> Result<Entry, String> {
        let kind = plan.schema_type().ok_or_else(|| format!("{name} is not a schema"))?;
        let text = plan.files.get(name).ok_or_else(|| format!("{name} is not among `files`"))?;
        if depth > MAX_IMPORT_DEPTH {
            return Err(format!(
                "{name} is part of a cycle of imports, which a registry cannot hold"
            ));
        }
        let mut references = Vec::new();
        for import in imports(kind, text).into_iter().filter(|it| plan.files.contains_key(it)) {
            if !declared.contains_key(&import) {
                let entry = self.parse_file(plan, &import, declared, depth + 1)?;
                declared.insert(import.clone(), self.add(&import, entry)?.1);
            }
            let version = declared[&import] as i64;
            references.push(Reference { name: import.clone(), subject: import, version });
        }
        self.parse(kind, &Source { name: name.to_owned(), text: text.as_str().into() }, references)
    }

    fn parse(
        &self,
        kind: SchemaType,
        source: &Source,
        mut references: Vec<Reference>,
    ) -> Result<Entry, String> {
        let mut imports: Vec<Source> = Vec::new();
        for Reference { name, subject, version } in &mut references {
            let (number, id) = self.version(subject, *version).ok_or_else(|| {
                format!("No schema reference found for subject \"{subject}\" and version {version}")
            })?;
            *version = number as i64;
            let entry = &self.entries[id as usize - 1];
            let own = Source { name: name.clone(), text: Arc::clone(&entry.text) };
            for import in entry.imports.iter().chain([&own]) {
                if imports.iter().all(|known| known.name != import.name) {
                    imports.push(import.clone());
                }
            }
        }
        let schema = Schema::parse(kind, source, &imports)?;
        let mut sorted = references.clone();
        sorted.sort();
        let mut identity = serde_json::to_vec(&(kind, sorted)).unwrap_or_default();
        identity.extend(schema.canonical());
        let guid = Uuid::from_u128(xxh3_128(&identity));
        Ok(Entry {
            kind,
            text: Arc::clone(&source.text),
            references,
            imports,
            schema: schema.into(),
            guid,
        })
    }

    /// Returns the number and the id of a version. -1 is the latest.
    fn version(&self, subject: &str, version: i64) -> Option<(usize, u32)> {
        let ids = self.subjects.get(subject)?;
        let number = if version == -1 { ids.len() } else { usize::try_from(version).ok()? };
        Some((number, *ids.get(number.checked_sub(1)?)?))
    }

    fn id_of(&self, guid: Uuid) -> Option<u32> {
        (1..).zip(&self.entries).find(|(_, entry)| entry.guid == guid).map(|(id, _)| id)
    }

    /// Returns the id and the version of a schema, if the subject has it.
    fn find(&self, subject: &str, entry: &Entry) -> Option<(u32, usize)> {
        let id = self.id_of(entry.guid)?;
        Some((id, self.subjects.get(subject)?.iter().position(|it| *it == id)? + 1))
    }

    /// Makes a schema the subject's latest version, unless it is one already. Returns its id and its version.
    fn add(&mut self, subject: &str, entry: Entry) -> Result<(u32, usize), String> {
        if let Some(known) = self.find(subject, &entry) {
            return Ok(known);
        }
        if self.subjects.values().map(Vec::len).sum::<usize>() >= MAX_VERSIONS {
            return Err(format!("the registry is full: it holds {MAX_VERSIONS} versions"));
        }
        let id = self.id_of(entry.guid).unwrap_or_else(|| {
            self.entries.push(entry);
            self.entries.len() as u32
        });
        let ids = self.subjects.entry(subject.to_owned()).or_default();
        ids.push(id);
        Ok((id, ids.len()))
    }

    /// Checks a schema against the version with the id `only`, or else those that the subject's level names.
    fn check(&self, subject: &str, new: &Schema, only: Option<u32>) -> Result<(), String> {
        use Level::*;
        let level = self.subject_levels.get(subject).copied().unwrap_or(self.level);
        let is_transitive =
            matches!(level, BackwardTransitive | ForwardTransitive | FullTransitive);
        let all = self.subjects.get(subject).map_or(&[][..], Vec::as_slice);
        let ids = if only.is_some() { only.as_slice() } else { all };
        let ids = ids.iter().rev().take(if is_transitive { usize::MAX } else { 1 });
        ids.filter_map(|id| self.schema(*id)).try_for_each(|old| match level {
            Level::None => Ok(()),
            Backward | BackwardTransitive => new.can_read(old),
            Forward | ForwardTransitive => old.can_read(new),
            Full | FullTransitive => new.can_read(old).and(old.can_read(new)),
        })
    }
}
