//! A copy of the data of a Redis server. Its changes are the outputs.

use std::{
    collections::{BTreeMap, BTreeSet},
    hash::{Hash as _, Hasher as _},
    sync::Arc,
};

use bytes::Bytes;
use retrial_history::{Change, Content, Field, Medium, NodeName, Output};
use xxhash_rust::xxh3::Xxh3;

use super::value::{Action, Edit, Item, Kind, Value, requested_ttl};
use crate::{content::Decoder, names::generalise};

/// The number of a database, and a key in it.
pub(super) type Key = (u32, Bytes);

/// The part of an executed command that concerns one key or channel.
#[derive(Clone)]
pub(super) struct Write {
    pub by: NodeName,
    /// In milliseconds of the server's clock.
    pub time: u64,
    pub key: Key,
    pub name: String,
    /// Those after the key.
    pub arguments: Vec<Bytes>,
}

impl Write {
    pub fn is_message(&self) -> bool {
        matches!(&*self.name, "publish" | "spublish")
    }
}

/// The values of some keys at one time.
#[derive(Default)]
pub(super) struct Reading {
    pub time: u64,
    pub values: BTreeMap<Key, Value>,
}

/// A client whose last command may be blocked, with the keys of that command.
pub(super) type Waiter = (NodeName, Vec<Key>);

pub(super) struct Keyspace {
    /// The server whose events the outputs are.
    store: NodeName,
    /// Ends the name of each destination.
    suffix: String,
    decoder: Decoder,
    values: BTreeMap<Key, Value>,
    /// The number in the key of each element of a list or a stream. It stays after a removal, which may be lost.
    numbers: BTreeMap<(Key, Item), u64>,
    last_number: u64,
    /// The hashes of all versions of all entries. They tell a reverted entry from a write that was not reported.
    versions: BTreeSet<u64>,
    /// With the medium of the last write.
    destinations: BTreeMap<Arc<str>, Medium>,
    /// Those that have not been recorded yet.
    pub outputs: Vec<Output>,
}

impl Keyspace {
    pub fn new(store: NodeName, suffix: String, decoder: Decoder) -> Self {
        Keyspace {
            store,
            suffix,
            decoder,
            values: BTreeMap::new(),
            numbers: BTreeMap::new(),
            last_number: 0,
            versions: BTreeSet::new(),
            destinations: BTreeMap::new(),
            outputs: Vec::new(),
        }
    }

    fn take(&mut self, key: &Key, now: u64) -> Value {
        let mut value = self.values.remove(key).unwrap_or_default();
        value.expire(now);
        value
    }

    fn keep(&mut self, key: &Key, value: Value) {
        if value.exists() {
            self.values.insert(key.clone(), value);
        }
    }

    /// Reports commands, given the values of their keys after the last. `waiters` are in the order of their turns.
    pub fn on_writes(&mut self, writes: &[Write], mut reading: Reading, waiters: &[Waiter]) {
        let mut by_key: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for write in writes.iter().filter(|it| !it.is_message()) {
            by_key.entry(&write.key).or_default().push(write);
        }
        // For each key: how many writes are left, whether the model applies, and who has done what it does not explain.
        let mut progress = BTreeMap::new();
        for write @ Write { key, by, .. } in writes {
            let Some(found) = reading.values.get(key).filter(|_| !write.is_message()) else {
                self.on_unread(write);
                continue;
            };
            let mut value = self.take(key, write.time);
            let (left, is_modelled, others) = progress.entry(key).or_insert_with(|| {
                (by_key[key].len(), agrees(&value, &by_key[key], found), BTreeSet::new())
            });
            match is_modelled.then(|| value.apply(&write.name, &write.arguments)).flatten() {
                Some(edits) => {
                    // Only the server knows the id of a stream entry.
                    let source = if value.kind == Kind::Stream { found } else { &value };
                    edits.iter().for_each(|edit| self.on_edit(key, source, edit, by));
                }
                None => _ = others.insert(by),
            }
            self.keep(key, value);
            *left -= 1;
            if *left == 0
                && let Some(mut found) = reading.values.remove(key)
            {
                // A reading shows only what is left of a TTL.
                let mut latest = by_key[key].iter().rev().filter(|_| !others.is_empty());
                found.granted = latest.find_map(|own| requested_ttl(&own.name, &own.arguments));
                let mut writers: Vec<_> = others.iter().copied().collect();
                let is_ambiguous = writers.len() > 1;
                if writers.is_empty() {
                    writers.extend(waiting_for(key, waiters).chain([by]));
                }
                if self.settle(key, found, reading.time, &writers) && is_ambiguous {
                    self.report_key(
                        key,
                        "several machines have changed a key at once. Try another seed",
                    );
                }
            }
        }
        // These are the other keys of blocked commands, such as the target of a BLMOVE.
        for (key, found) in reading.values {
            self.settle(&key, found, reading.time, &waiting_for(&key, waiters).collect::<Vec<_>>());
        }
    }

    /// Reports how a key differs from its copy, one entry for each writer and the rest for the last. True if it does.
    fn settle(&mut self, key: &Key, found: Value, now: u64, writers: &[&NodeName]) -> bool {
        let old = self.take(key, now);
        let found = found.with_ttl_of(&old);
        let edits = old.difference(&found);
        if found.kind == Kind::Other {
            self.report_key(
                key,
                "its type is that of a module. Check it with an expectation that has a `command`",
            );
        } else {
            let writers = writers.iter().chain(writers.last().into_iter().cycle());
            edits.iter().zip(writers).for_each(|(edit, by)| self.on_edit(key, &found, edit, by));
        }
        self.keep(key, found);
        !edits.is_empty()
    }

    /// Reports a message, or a write to a server whose data is not followed.
    pub fn on_unread(&mut self, write: &Write) {
        let Write { key, by, arguments, .. } = write;
        if write.is_message() {
            self.add_key(key).bytes(Field::VALUE, &arguments.concat());
            let content = self.decoder.finish();
            self.push(self.destination(key), Medium::Store, by, Change::Append, content);
        } else {
            let why = "it was written to a server that is not the latest primary. Set `min-replicas-to-write`";
            self.report_key(key, why);
        }
    }

    /// Reports all differences from a reading of all keys as the writes of one machine.
    pub fn on_rewrite(&mut self, reading: Reading, by: &NodeName) {
        for (key, found) in self.with_missing(reading.values) {
            self.settle(&key, found, reading.time, &[by]);
        }
    }

    /// Reports what is gone or reverted in a reading of all keys. `sender` has sent the commands that were not observed.
    pub fn on_recovery(&mut self, reading: Reading, sender: Option<&NodeName>) {
        let store = self.store.clone();
        for (key, found) in self.with_missing(reading.values) {
            let old = self.take(&key, reading.time);
            let found = found.with_ttl_of(&old);
            for edit in old.difference(&found) {
                if edit.action == Action::Remove {
                    self.emit(&key, &old, &edit, &store, Change::Lost);
                } else if self.versions.contains(&version(&key, &found, &edit)) {
                    self.emit(&key, &old, &edit, &store, Change::Lost);
                    self.emit(&key, &found, &edit, &store, Change::Set);
                } else if let Some(sender) = sender {
                    self.on_edit(&key, &found, &edit, sender);
                } else {
                    self.report_key(
                        &key,
                        "it has a value that no client was seen to write. Check it with an \
                         expectation that has a `command`",
                    );
                }
            }
            self.keep(&key, found);
        }
    }

    fn with_missing(&self, values: BTreeMap<Key, Value>) -> BTreeMap<Key, Value> {
        let mut all: BTreeMap<_, _> =
            self.values.keys().map(|key| (key.clone(), Value::default())).collect();
        all.extend(values);
        all
    }

    fn on_edit(&mut self, key: &Key, value: &Value, edit: &Edit, by: &NodeName) {
        if edit.action == Action::Remove {
            return self.emit(key, &Value::default(), edit, by, Change::Delete);
        }
        if let Some(item) = &edit.item
            && edit.kind.is_sequence()
            && edit.action == Action::Add
        {
            self.last_number += 1;
            self.numbers.insert((key.clone(), item.clone()), self.last_number);
        }
        self.versions.insert(version(key, value, edit));
        self.emit(key, value, edit, by, Change::Set);
    }

    fn emit(
        &mut self,
        key: &Key,
        value: &Value,
        edit: &Edit,
        by: &NodeName,
        change: fn(Arc<str>) -> Change,
    ) {
        let mut entry = format!("{} '{}'", key.0, key.1.escape_ascii());
        if let Some(item) = &edit.item {
            entry += &match self.numbers.get(&(key.clone(), item.clone())) {
                Some(number) if edit.kind.is_sequence() => format!(" #{number}"),
                _ => format!(" '{}'", item.0.concat().escape_ascii()),
            };
        }
        let decoder = self.add_key(key);
        if let Some(ttl) = value.expires.and(value.granted.as_ref()) {
            decoder.incidental(true).scalar(Field::TTL, ttl).incidental(false);
        }
        let content = content(decoder, value, edit);
        let medium = if edit.has_ttl { Medium::Expiring } else { Medium::Store };
        let destination = self.destination(key);
        self.destinations.insert(Arc::clone(&destination), medium);
        self.push(destination, medium, by, change(entry.into()), content);
    }

    fn add_key(&mut self, (database, key): &Key) -> &mut Decoder {
        if *database != 0 {
            self.decoder.scalar("database", &database.to_string());
        }
        match str::from_utf8(key) {
            Ok(text) => self.decoder.scalar(Field::KEY, text),
            Err(_) => self.decoder.bytes(Field::KEY, key),
        }
    }

    fn destination(&self, (_, key): &Key) -> Arc<str> {
        format!("redis {}{}", key_pattern(key), self.suffix).into()
    }

    fn report_key(&mut self, key: &Key, reason: &str) {
        self.report(self.destination(key), reason);
    }

    /// Reports that nothing that has been written can be known. The reason ends with the remedy.
    pub fn report_all(&mut self, reason: &str) {
        self.destinations.clone().into_keys().for_each(|it| self.report(it, reason));
    }

    /// Reports that later writes, to whichever keys, cannot be known either.
    pub fn report_unreadable(&mut self, reason: &str) {
        self.report_all(reason);
        self.report(format!("server {}", self.store).into(), reason);
    }

    fn report(&mut self, destination: Arc<str>, reason: &str) {
        let medium = self.destinations.get(&destination).copied().unwrap_or(Medium::Store);
        self.push(
            destination,
            medium,
            &self.store.clone(),
            Change::Unknown(reason.into()),
            Content::default(),
        );
    }

    fn push(
        &mut self,
        destination: Arc<str>,
        medium: Medium,
        by: &NodeName,
        change: Change,
        content: Content,
    ) {
        let (by, effects) = (by.clone(), Vec::new());
        self.outputs.push(Output {
            destination,
            medium,
            by,
            change,
            content,
            record: None,
            effects,
        });
    }
}

/// True if the model's steps can be reported. Each step of a string or a hash depends on all earlier ones, so they must
/// lead to the value that was found. An item is added whatever else happens to its collection.
fn agrees(before: &Value, writes: &[&Write], found: &Value) -> bool {
    if !found.kind.is_whole() {
        return true;
    }
    let mut value = before.clone();
    writes.iter().for_each(|it| drop(value.apply(&it.name, &it.arguments)));
    !value.kind.is_whole() || value.items == found.items
}

fn waiting_for<'w>(key: &Key, waiters: &'w [Waiter]) -> impl Iterator<Item = &'w NodeName> {
    waiters.iter().filter(move |(_, keys)| keys.contains(key)).map(|(client, _)| client)
}

fn version(key: &Key, value: &Value, edit: &Edit) -> u64 {
    let mut hasher = Xxh3::new();
    (key, &edit.item, edit.has_ttl).hash(&mut hasher);
    match &edit.item {
        None => value.items.hash(&mut hasher),
        Some(item) => {
            value.items.get(item).filter(|_| edit.kind == Kind::SortedSet).hash(&mut hasher)
        }
    }
    hasher.finish()
}

fn content(decoder: &mut Decoder, value: &Value, edit: &Edit) -> Content {
    let field = |name: &Bytes| format!("{}.{}", Field::VALUE, String::from_utf8_lossy(name));
    let Some(item @ (words, _)) = &edit.item else {
        for ((name, _), data) in &value.items {
            decoder.bytes(&name.first().map_or(Field::VALUE.into(), field), data);
        }
        return decoder.finish();
    };
    match &words[..] {
        [member] => _ = decoder.bytes(Field::VALUE, member),
        pairs => {
            for [name, data] in pairs.as_chunks().0 {
                decoder.bytes(&field(name), data);
            }
        }
    }
    match (edit.kind, value.items.get(item).map(|it| String::from_utf8_lossy(it))) {
        (Kind::SortedSet, Some(score)) => decoder.scalar("score", &score).finish(),
        (Kind::Stream, Some(id)) => {
            decoder.incidental(true).scalar("id", &id).incidental(false).finish()
        }
        _ => decoder.finish(),
    }
}

/// Returns a key without its varying parts: `seen:*`.
pub(super) fn key_pattern(key: &[u8]) -> String {
    generalise(str::from_utf8(key).ok().filter(|it| !it.contains(char::is_control)).unwrap_or("*"))
}
