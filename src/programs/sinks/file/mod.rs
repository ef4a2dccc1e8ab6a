//! Observes the files that real programs write. Each line is an entry, unless the file is one document.
//!
//! | module | contents |
//! |---|---|
//! | `tree` | the files of a machine: renames, and when a version is complete |
//! | `entries` | the entries of one file, and how a version changes them |
//! | `text` | decompression, lines, and the pairing of changed lines |
//! | `names` | temporary files and the files of runtimes |

mod entries;
mod names;
#[cfg(test)]
mod tests;
mod text;
mod tree;

use std::{collections::BTreeSet, path::Path, sync::Arc};

use retrial_env::Lock;
use retrial_history::{Change, EventId, Field, Medium, NodeName, ProgramEvent};
use retrial_kernel::{FileCall, FileChange, FileObserver, Files};
use retrial_plan::{STATE_FILES, is_changelog};
use retrial_types::SortedMap;

use self::{entries::EntryChange, tree::Tree};
use crate::local::{Local, Outbox, Store};
use crate::names::generalise;
use crate::sink::{Factory, Line, Process, SentRecord, Sink};

const REMEDY: &str = "Let the program write text, or waive this output";

/// Says whether a file is another sink's.
type IsClaimed = fn(&dyn Files, &Path) -> bool;

/// The changelogs to which programs have sent records.
type Changelogs = Arc<Lock<BTreeSet<String>>>;

struct FileSink {
    machines: SortedMap<NodeName, Arc<Local<OfMachine>>>,
    changelogs: Changelogs,
}

struct OfMachine {
    tree: Tree,
    changelogs: Changelogs,
    is_claimed: IsClaimed,
    /// The drafts that a stop has left behind. Nothing reads them, so a record in one is not safe.
    leftovers: BTreeSet<Arc<Path>>,
    /// The files that the program has opened for reading in this turn, and the outputs that its process has read before.
    opened: Vec<Arc<Path>>,
    read_back: BTreeSet<String>,
}

/// Returns the sink for all files but the claimed ones.
pub(crate) fn except(is_claimed: IsClaimed) -> Factory {
    Box::new(move |context| {
        let changelogs = Changelogs::default();
        let machines = context.observed_machines().map(|node| {
            let mut tree = Tree::default();
            tree.changes.has_hashes = context.is_serial;
            let local = Local::new(
                context,
                &node,
                OfMachine {
                    tree,
                    changelogs: Arc::clone(&changelogs),
                    is_claimed,
                    leftovers: BTreeSet::new(),
                    opened: Vec::new(),
                    read_back: BTreeSet::new(),
                },
            );
            (node, local)
        });
        Ok(Arc::new(FileSink { machines: machines.collect(), changelogs }))
    })
}

impl Sink for FileSink {
    fn on_record(&self, _: &Process, record: &SentRecord<'_>, _: EventId) {
        self.changelogs.lock().extend(is_changelog(record.topic).then(|| record.topic.to_owned()));
    }

    fn file_observer(&self, machine: &str) -> Option<Arc<dyn FileObserver>> {
        Some(Arc::clone(self.machines.get(machine)?) as _)
    }

    fn on_end(&self, of: &Process, _: &[Line]) {
        if let Some(machine) = self.machines.get(&of.machine) {
            // A draft that a running program has not published is its work.
            machine.with(|store, outbox| {
                store.tree.on_end();
                store.report(outbox);
            });
        }
    }
}

impl OfMachine {
    fn report_after_stop(&mut self, outbox: &mut Outbox) {
        let paths = self.tree.changes.list.iter().map(|it| &it.path);
        self.leftovers.extend(paths.filter(|it| self.tree.is_draft(it)).cloned());
        self.report(outbox);
    }

    fn report(&mut self, outbox: &mut Outbox) {
        for EntryChange { path, mut change, text, is_document } in self.tree.changes.list.drain(..)
        {
            let anonymous = outbox.anonymous(&path);
            let general = generalise(&anonymous);
            // Which file a line is in depends on rotation and batching, which differ between trials.
            let is_named = is_document && general != anonymous;
            let is_cache =
                self.changelogs.lock().iter().any(|topic| names::is_cache_of(&path, topic));
            let mut decoder = outbox.context.decoder();
            decoder.incidental(!is_named).scalar("path", &anonymous).incidental(false);
            if let Change::Unknown(why) = &mut change {
                *why = format!("{why}. {REMEDY}").into();
                // A changelog stands for a store's files. RocksDB puts an id in them that differs between runs of one seed.
                if !is_cache {
                    decoder.scalar(Field::VALUE, &String::from_utf8_lossy(&text));
                }
            } else if !text.is_empty() {
                decoder.bytes(Field::VALUE, &text);
            } else if !is_named {
                continue;
            }
            let medium = if self.leftovers.contains(&path) { Medium::Draft } else { Medium::File };
            let destination =
                if is_cache { STATE_FILES.to_owned() } else { format!("file {general}") };
            outbox.push(&destination, medium, change, decoder.finish());
        }
        for path in self.opened.drain(..).filter(|path| !names::is_temporary(path)) {
            let output = format!("file {}", generalise(&outbox.anonymous(&path)));
            if self.read_back.insert(output.clone()) {
                let machines = outbox.context.machines.clone();
                let event = ProgramEvent::ReadBack { output: output.into() };
                outbox.defer(move |node| _ = machines.record(node, None, event));
            }
        }
    }
}

impl Store for OfMachine {
    fn on_start(&mut self, files: &dyn Files, outbox: &mut Outbox) {
        self.read_back.clear();
        self.tree.on_recovery(files);
        self.report_after_stop(outbox);
    }

    fn on_change(&mut self, files: &dyn Files, path: &Path, change: FileChange<'_>) {
        if matches!(change, FileChange::Read) {
            self.opened.extend(self.tree.origin(path).cloned());
        } else if !self.tree.follows(path) && (self.is_claimed)(files, path) {
            self.tree.forget(path);
        } else {
            self.tree.on_change(files, path, change);
        }
    }

    fn on_turn(&mut self, files: &dyn Files, thread: i32, call: FileCall, outbox: &mut Outbox) {
        self.tree.on_turn(files, thread, call);
        self.report(outbox);
    }

    fn on_stop(&mut self, _: bool, outbox: &mut Outbox) {
        self.tree.on_end();
        self.report_after_stop(outbox);
    }

    fn on_wipe(&mut self, _: &mut Outbox) {
        self.tree = Tree::default();
    }
}
