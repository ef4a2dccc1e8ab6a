//! One server over all its runs. It finds the writer of each entry of the oplog, and records the outputs.

use std::{collections::BTreeMap, io, sync::Arc};

use bson::{Bson, Document};
use retrial_env::Lock;
use retrial_history::{Change, Medium, NodeName, Output};

use super::journal::{Changed, Journal, too_large};
use super::message::{Message, invalid};
use super::{document::content, session::Session};
use crate::{context::Context, server::Server};

pub(super) struct Store {
    pub context: Context,
    pub server: Arc<Server>,
    /// True if the trial has other MongoDB servers.
    has_others: bool,
    state: Lock<State>,
}

#[derive(Default)]
struct State {
    /// `None` until the first observation.
    journal: Option<Journal>,
    /// By number. They outlast a crash, so that a commit just before it keeps its writer.
    writers: BTreeMap<u64, Writer>,
    last_number: u64,
    is_unreadable: bool,
}

/// A command whose changes may not have been observed yet.
struct Writer {
    machine: NodeName,
    /// The session of a transaction or a retryable write. Only their entries name it.
    session: Option<Vec<u8>>,
    collection: Option<String>,
}

/// Returns the machine whose command has made an entry. The server itself removes expired documents.
fn writer<'w>(
    writers: &'w BTreeMap<u64, Writer>,
    entry: &Document,
    namespace: &str,
) -> Option<&'w NodeName> {
    let session = match entry.get_document("lsid").ok().and_then(|it| it.get("id")) {
        Some(Bson::Binary(id)) => Some(&id.bytes),
        _ => None,
    };
    let collection = namespace.split_once('.').map(|it| it.1);
    // The relay lets commands without a session overlap only if the earlier ones are blocked, so the latest is preferred.
    let fitting = writers.values().filter(|it| it.session.as_ref() == session);
    Some(&fitting.max_by_key(|it| it.collection.as_deref() == collection)?.machine)
}

impl Store {
    pub fn new(context: &Context, name: &str, has_others: bool) -> Self {
        let server = Arc::clone(&context.servers[name]);
        Store { context: context.clone(), server, has_others, state: Lock::default() }
    }

    /// Notes a command that may commit changes, and returns its number.
    pub fn begin_write(&self, machine: &NodeName, request: &Message) -> u64 {
        let session = request.body.get_document("lsid").and_then(|it| it.get_binary("id")).ok();
        let session = session.filter(|_| request.has("txnNumber")).map(|it| it.bytes.to_vec());
        let collection = request.collection().map(String::from);
        let State { writers, last_number, .. } = &mut *self.state.lock();
        *last_number += 1;
        writers.insert(*last_number, Writer { machine: machine.clone(), session, collection });
        *last_number
    }

    /// The changes of this command have been observed.
    pub fn end_write(&self, number: u64) {
        self.state.lock().writers.remove(&number);
    }

    pub fn has_writers(&self) -> bool {
        !self.state.lock().writers.is_empty()
    }

    pub fn is_readable(&self) -> bool {
        !self.state.lock().is_unreadable
    }

    /// Records the changes since the last observation. Nothing is noted before all is read, so it can be cancelled.
    pub async fn observe(&self, session: &mut Session, has_recovered: bool) -> io::Result<()> {
        let filter = self.state.lock().journal.as_ref().map(|it| it.filter(has_recovered));
        let Some(filter) = filter else {
            // No client has connected yet, so none of this is an output.
            let last = session.last_entry().await?;
            let journal = Journal::new(session.documents().await?, &last);
            self.state.lock().journal = Some(journal);
            return Ok(());
        };
        for (by, changed) in self.apply(session.entries(filter).await?, has_recovered)? {
            self.record(by, changed);
        }
        Ok(())
    }

    fn apply(
        &self,
        mut entries: Vec<Document>,
        has_recovered: bool,
    ) -> io::Result<Vec<(Option<NodeName>, Changed)>> {
        let mut changes = Vec::new();
        let mut state = self.state.lock();
        let State { journal: Some(journal), writers, .. } = &mut *state else { return Ok(changes) };
        if has_recovered {
            changes.extend(journal.recover(&mut entries).into_iter().map(|it| (None, it)));
        }
        for entry in &entries {
            changes.extend(
                journal
                    .apply(entry)
                    .into_iter()
                    .map(|it| (writer(writers, entry, &it.0).cloned(), it)),
            );
        }
        if has_recovered {
            writers.clear();
        }
        if journal.is_full() { Err(invalid(too_large())) } else { Ok(changes) }
    }

    /// Compares all documents with the copy, so that no change can go unnoticed.
    pub async fn verify(&self, session: &mut Session) -> io::Result<()> {
        let position = || self.state.lock().journal.as_ref().map(|it| it.filter(false));
        let before = position();
        let actual = session.documents().await?;
        self.observe(session, false).await?;
        // A program that is still writing, such as to renew a lease, makes the two incomparable.
        if position() == before {
            let different = self.state.lock().journal.as_ref().map(|it| it.differences(&actual));
            let why = "its documents differ from what the oplog shows. Check them with the `command` of an expectation";
            self.report(different.unwrap_or_default(), why);
        }
        Ok(())
    }

    /// Stops observing.
    pub fn on_unreadable(&self, error: &io::Error) {
        self.state.lock().is_unreadable = true;
        self.report_unknown(&format!(
            "its documents cannot be read: {error}. Check them with the `command` of an expectation"
        ));
    }

    /// Records that its collections cannot be known. The reason ends with the remedy.
    pub fn report_unknown(&self, reason: &str) {
        let written = self.state.lock().journal.as_ref().map(Journal::written);
        self.report(written.into_iter().flatten().chain(["*".into()]), reason);
    }

    fn report(&self, namespaces: impl IntoIterator<Item = Arc<str>>, reason: &str) {
        for namespace in namespaces {
            self.record(None, (namespace, Change::Unknown(reason.into()), Arc::default()));
        }
    }

    fn record(&self, by: Option<NodeName>, (namespace, change, document): Changed) {
        let name = &self.server.name;
        let place = if self.has_others { format!(" in {name}") } else { String::new() };
        let output = Output {
            destination: format!("collection {namespace}{place}").into(),
            medium: Medium::Store,
            by: by.unwrap_or_else(|| name.clone()),
            change,
            content: content(&document, self.context.decoder()),
            record: None,
            effects: Vec::new(),
        };
        self.context.record(name, None, output);
    }
}
