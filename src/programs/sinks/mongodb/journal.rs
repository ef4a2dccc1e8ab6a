//! Applies the oplog to a copy of all documents, and takes back what a recovery has lost.
//!
//! An entry has only the changed fields, and the server only the latest version. The copy gives each version whole.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use bson::{Bson, Document, Timestamp, doc};
use retrial_history::Change;

use super::document::{content, patch};
use crate::content::Decoder;

/// The limit on all documents, and on all versions that a trial writes.
pub(super) const MAX_BYTES: usize = 64 << 20;

/// Documents by namespace, such as `shop.invoices`, and by key.
pub(super) type Collections = BTreeMap<Arc<str>, BTreeMap<Arc<str>, Arc<Document>>>;

/// A change, with its namespace and its document.
pub(super) type Changed = (Arc<str>, Change, Arc<Document>);

/// The election term and the time of an entry. The time of a lost one may be used again, but in a later term.
type Position = (i64, Timestamp);

pub(super) fn too_large() -> String {
    format!("they are larger than {} MiB", MAX_BYTES >> 20)
}

/// False for the server's own collections.
pub(super) fn is_data(namespace: &str) -> bool {
    namespace.split_once('.').is_some_and(|(database, collection)| {
        !matches!(database, "config" | "local") && !collection.starts_with("system.")
    })
}

pub(super) fn key(document: &Document) -> Arc<str> {
    document.get("_id").map(Bson::to_string).unwrap_or_default().into()
}

fn position(entry: &Document) -> Position {
    let time = entry.get_timestamp("ts").unwrap_or(Timestamp { time: 0, increment: 0 });
    (entry.get_i64("t").unwrap_or_default(), time)
}

struct Write {
    entry: Position,
    namespace: Arc<str>,
    key: Arc<str>,
    before: Option<Arc<Document>>,
    after: Option<Arc<Document>>,
}

impl Write {
    fn changed(&self, change: fn(Arc<str>) -> Change) -> Option<Changed> {
        let document = self.after.clone().or_else(|| self.before.clone())?;
        // `$out` fills such a collection, and then renames it.
        let is_temporary = self.namespace.contains(".tmp.agg_out.");
        (!is_temporary)
            .then(|| (Arc::clone(&self.namespace), change(Arc::clone(&self.key)), document))
    }
}

pub(super) struct Journal {
    collections: Collections,
    /// The last entry from before the trial, and the last that has been applied.
    first: Position,
    last: Position,
    writes: Vec<Write>,
    bytes: usize,
}

impl Journal {
    pub fn new(collections: Collections, last_entry: &Document) -> Self {
        let first = position(last_entry);
        Journal { collections, first, last: first, writes: Vec::new(), bytes: 0 }
    }

    /// Returns the filter for the new entries, or after a recovery for all of the trial.
    pub fn filter(&self, has_recovered: bool) -> Document {
        if has_recovered {
            doc! { "$or": [{ "t": { "$gt": self.first.0 } }, { "ts": { "$gt": self.first.1 } }] }
        } else {
            doc! { "ts": { "$gt": self.last.1 } }
        }
    }

    pub fn is_full(&self) -> bool {
        self.bytes > MAX_BYTES
    }

    /// Returns the namespaces that have been written to.
    pub fn written(&self) -> BTreeSet<Arc<str>> {
        self.writes.iter().filter_map(|it| Some(it.changed(Change::Set)?.0)).collect()
    }

    /// Returns the namespaces in which the server has other documents than the copy.
    pub fn differences(&self, actual: &Collections) -> BTreeSet<Arc<str>> {
        // NaN is not equal to itself.
        let is_same = |a: &Document, b: &Document| {
            a == b || content(a, Decoder::default()) == content(b, Decoder::default())
        };
        let none = BTreeMap::new();
        let differs = |namespace: &&Arc<str>| {
            let [a, b] = [actual, &self.collections].map(|it| it.get(*namespace).unwrap_or(&none));
            !a.keys().eq(b.keys()) || !a.values().zip(b.values()).all(|(a, b)| is_same(a, b))
        };
        actual.keys().chain(self.collections.keys()).filter(differs).cloned().collect()
    }

    /// Takes back the writes that are missing from the oplog, newest first, and leaves only the new entries in that. A
    /// recovery rebuilds the collections from the oplog, so it keeps both or neither.
    pub fn recover(&mut self, oplog: &mut Vec<Document>) -> Vec<Changed> {
        let kept: BTreeSet<_> = oplog.iter().map(position).collect();
        oplog.retain(|it| position(it) > self.last);
        let lost: Vec<_> = self.writes.extract_if(.., |it| !kept.contains(&it.entry)).collect();
        let (mut changes, mut restored) = (Vec::new(), BTreeMap::new());
        for write in lost.into_iter().rev() {
            changes.extend(write.changed(Change::Lost));
            self.put(&write.namespace, &write.key, write.before.clone());
            let place = (Arc::clone(&write.namespace), Arc::clone(&write.key));
            restored.insert(place, Write { after: None, ..write });
        }
        changes.extend(restored.values().filter_map(|it| it.changed(Change::Set)));
        changes
    }

    /// Returns the changes of an entry.
    pub fn apply(&mut self, entry: &Document) -> Vec<Changed> {
        self.last = position(entry);
        let (start, mut changes) = (self.writes.len(), Vec::new());
        // A transaction or a batch is one entry.
        let batch = entry.get_document("o").and_then(|it| it.get_array("applyOps")).ok();
        for operation in batch.into_iter().flatten().filter_map(Bson::as_document).chain([entry]) {
            if self.execute(operation).is_none() {
                let namespace =
                    operation.get_str("ns").unwrap_or_default().replace(".system.buckets.", ".");
                let why = "its changes cannot be decoded, as with a time series. Use an ordinary collection";
                changes.push((namespace.into(), Change::Unknown(why.into()), Arc::default()));
            }
        }
        let new = self.writes[start..].iter();
        changes.extend(new.filter_map(|it| {
            it.changed(if it.after.is_some() { Change::Set } else { Change::Delete })
        }));
        changes
    }

    fn execute(&mut self, operation: &Document) -> Option<()> {
        let namespace = operation.get_str("ns").unwrap_or_default();
        let object = operation.get_document("o").ok();
        match operation.get_str("op").ok()? {
            "n" => {}
            "c" => self.on_command(namespace.trim_end_matches("$cmd"), object?),
            _ if namespace.contains(".system.buckets.")
                || operation.contains_key("isTimeseries") =>
            {
                return None;
            }
            _ if !is_data(namespace) => {}
            "i" => self.write(namespace, key(object?), Some(object?.clone().into())),
            "d" => self.write(namespace, key(object?), None),
            "u" => {
                let key = key(operation.get_document("o2").ok()?);
                let mut document = object?.clone();
                // Only a replacement has the key.
                if !document.contains_key("_id") {
                    document = Document::clone(self.collections.get(namespace)?.get(&key)?);
                    patch(&mut document, object?.get_document("diff").ok()?)?;
                }
                self.write(namespace, key, Some(document.into()));
            }
            _ => return None,
        }
        Some(())
    }

    /// `dropDatabase` needs nothing, because each of its collections has an entry.
    fn on_command(&mut self, prefix: &str, command: &Document) {
        if let Ok(collection) = command.get_str("drop") {
            self.clear(&format!("{prefix}{collection}"));
        } else if let (Ok(from), Ok(to)) =
            (command.get_str("renameCollection"), command.get_str("to"))
        {
            self.clear(to);
            for (key, document) in self.clear(from) {
                self.write(to, key, Some(document));
            }
        }
    }

    fn clear(&mut self, namespace: &str) -> BTreeMap<Arc<str>, Arc<Document>> {
        let all = self.collections.get(namespace).cloned().unwrap_or_default();
        all.keys().for_each(|key| self.write(namespace, Arc::clone(key), None));
        all
    }

    fn write(&mut self, namespace: &str, key: Arc<str>, after: Option<Arc<Document>>) {
        if self.is_full() {
            return;
        }
        self.bytes += after.as_ref().and_then(|it| it.to_vec().ok()).map_or(0, |it| it.len());
        let namespace = namespace.into();
        let before = self.put(&namespace, &key, after.clone());
        self.writes.push(Write { entry: self.last, namespace, key, before, after });
    }

    fn put(
        &mut self,
        namespace: &Arc<str>,
        key: &Arc<str>,
        document: Option<Arc<Document>>,
    ) -> Option<Arc<Document>> {
        let collection = self.collections.entry(Arc::clone(namespace)).or_default();
        match document {
            Some(document) => collection.insert(Arc::clone(key), document),
            None => collection.remove(key),
        }
    }
}
