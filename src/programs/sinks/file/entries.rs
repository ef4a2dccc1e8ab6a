//! The entries of one file, and how a new version of it changes them.

use std::{
    collections::{BTreeSet, VecDeque},
    path::Path,
    sync::Arc,
};

use retrial_history::Change;
use retrial_kernel::{FileWrites, Files};
use xxhash_rust::xxh3::xxh3_64;

use super::{names, text};
use crate::mirror::Mirror;

/// The limit on the entries of a file.
const MAX_ENTRIES: usize = 1_000_000;

/// How much of an unreadable file is searched for texts after each change.
const SEARCHED_BYTES: usize = 2_048;

/// How many versions of unreadable files are remembered.
const MAX_VERSIONS: usize = 64;

const BINARY: &str = "it is neither text nor gzip";

/// A change of an entry, before its text is decoded.
pub(super) struct EntryChange {
    /// The path at which its file was written. Rotation does not change it.
    pub path: Arc<Path>,
    pub change: Change,
    pub text: Arc<[u8]>,
    /// True if the entry is its whole file, so that the path identifies it.
    pub is_document: bool,
}

/// The changes in the files of a machine, and the keys of their entries.
#[derive(Default)]
pub(super) struct Changes {
    pub list: Vec<EntryChange>,
    /// The paths that are in use as keys. A rotated file takes its key along.
    paths: BTreeSet<Arc<str>>,
    numbered: u64,
    /// The hashes and the numbers of recent versions of unreadable files, the latest first.
    versions: VecDeque<(u64, u64)>,
    last_version: u64,
    /// True if a version is named after the hash of all of its content but the texts instead. That shows whether only they have changed.
    pub has_hashes: bool,
}

impl Changes {
    fn new_key(&mut self, path: &Path, is_document: bool) -> Arc<str> {
        let path: Arc<str> = path.to_string_lossy().into();
        if is_document && self.paths.insert(Arc::clone(&path)) {
            return path;
        }
        self.numbered += 1;
        // No path ends with a slash.
        format!("{}/", self.numbered).into()
    }

    fn version(&mut self, hash: u64) -> u64 {
        let known = self.versions.iter().position(|(own, _)| *own == hash);
        let (_, number) =
            known.and_then(|index| self.versions.remove(index)).unwrap_or_else(|| {
                self.last_version += 1;
                (hash, self.last_version)
            });
        self.versions.push_front((hash, number));
        self.versions.truncate(MAX_VERSIONS);
        number
    }

    fn push(&mut self, path: &Arc<Path>, change: fn(Arc<str>) -> Change, entry: &Entry) {
        let Entry { key, text, is_document } = entry.clone();
        self.list.push(EntryChange {
            path: Arc::clone(path),
            change: change(key),
            text,
            is_document,
        });
    }

    /// `content` is that of the file. The texts near its end show whether it has the ids of records, and the number
    /// of its version, such as `(v3)`, whether that end has occurred recently. A hash would put each random byte into the digest.
    pub fn push_unknown(&mut self, path: &Arc<Path>, why: &str, content: &[u8]) {
        let (start, end) = content.split_at(content.len().saturating_sub(SEARCHED_BYTES));
        let runs = end.chunk_by(|one, other| one.is_ascii_graphic() == other.is_ascii_graphic());
        let is_text = |run: &&[u8]| run[0].is_ascii_graphic() && run.len() > 4;
        let texts = runs.clone().filter(is_text);
        let rest = runs.map(|run| if is_text(&run) { b"(text)" } else { run });
        let version = (!end.is_empty()).then(|| match self.has_hashes {
            true => {
                format!("({:016x})", xxh3_64(&[start, &Vec::from_iter(rest).concat()].concat()))
            }
            false => format!("(v{})", self.version(xxh3_64(end))),
        });
        let texts = texts.chain(version.as_ref().map(String::as_bytes));
        let change = Change::Unknown(why.into());
        self.list.push(EntryChange {
            path: Arc::clone(path),
            change,
            text: Vec::from_iter(texts).join(&b' ').into(),
            is_document: false,
        });
    }
}

#[derive(Clone)]
struct Entry {
    key: Arc<str>,
    text: Arc<[u8]>,
    is_document: bool,
}

/// The state in which a file is read.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum State {
    /// The program may write more.
    Open,
    Closed,
    /// The program or the trial has ended before it was closed.
    Abandoned,
    /// It is as a power loss has left it.
    Recovered,
}

/// A file that a program has opened for writing.
pub(super) struct File {
    pub path: Arc<Path>,
    mirror: Mirror,
    inflater: text::Inflater,
    entries: Vec<Entry>,
    /// The length of the complete lines that have been read and not changed since, and the number of their entries.
    done: (usize, usize),
    /// The length of the content that the entries came from.
    length: usize,
    /// True if it has changed since then, other than by growing.
    pub is_rewritten: bool,
    /// True once it is known to be a list of lines, rather than a document.
    has_lines: bool,
    pub appends: bool,
    pub is_mapped: bool,
    is_binary: bool,
    /// True if it has been reported as binary, and not yet as removed.
    is_unreadable: bool,
    /// True if it was text before a power loss, which may have left anything in it.
    is_damaged: bool,
}

impl File {
    pub fn new(path: &Path) -> Self {
        File {
            path: path.into(),
            mirror: Mirror::default(),
            inflater: text::Inflater::default(),
            entries: Vec::new(),
            done: (0, 0),
            length: 0,
            is_rewritten: false,
            has_lines: names::has_lines(path),
            appends: false,
            is_mapped: false,
            is_binary: false,
            is_unreadable: false,
            is_damaged: false,
        }
    }

    pub fn has_entries(&self) -> bool {
        !self.entries.is_empty()
    }

    pub fn is_document(&self) -> bool {
        matches!(self.entries[..], [Entry { is_document: true, .. }])
    }

    pub fn size(&self) -> usize {
        self.mirror.bytes.len()
    }

    pub fn exists(&self) -> bool {
        self.mirror.exists
    }

    /// Reads writes to the file, which is at `path` now. Returns true if they may have changed it.
    pub fn update(&mut self, files: &dyn Files, path: &Path, writes: &FileWrites) -> bool {
        let (size, existed) = (self.size(), self.exists());
        let changed = self.mirror.update(files, path, writes);
        if changed.iter().any(|it| it.start < size) {
            self.restart();
        }
        self.appends |= writes.appends;
        self.is_mapped = (self.is_mapped || writes.is_mapped) && self.exists();
        !changed.is_empty()
            || existed != self.exists()
            || self.mirror.problem.is_some()
            || writes.is_mapped
    }

    /// Removes all entries, because another file has taken its name.
    pub fn remove(mut self, changes: &mut Changes) {
        self.restart();
        self.replace(&[], false, State::Closed, changes);
    }

    fn restart(&mut self) {
        (self.done, self.is_rewritten, self.is_binary) = ((0, 0), true, false);
        self.inflater = text::Inflater::default();
    }

    /// Brings the entries up to date. Returns false if that has to be repeated when the file is closed.
    pub fn read(&mut self, state: State, changes: &mut Changes) -> bool {
        self.is_damaged |= state == State::Recovered && self.has_entries();
        let (mirror, mut inflater) =
            (std::mem::take(&mut self.mirror), std::mem::take(&mut self.inflater));
        let result = match (&mirror.problem, inflater.content(&mirror.bytes)) {
            // Its last version is then empty.
            _ if !mirror.exists && std::mem::take(&mut self.is_unreadable) => Err(BINARY),
            (Some(problem), _) => Err(problem.as_str()),
            _ if self.is_mapped => Err("it is mapped into memory"),
            (None, None) => Err("its compressed content is damaged or too large"),
            (None, Some(content)) => self.read_content(content, mirror.exists, state, changes),
        };
        // Runtimes unpack libraries and keep shared memory there.
        let is_scratch = names::is_in_temporary_directory(&self.path) && !self.has_entries();
        if let Some(why) = result.err().filter(|_| !is_scratch) {
            changes.push_unknown(&self.path, why, &mirror.bytes);
            self.is_unreadable = mirror.exists && why == BINARY && !self.has_entries();
        }
        let is_final = result.unwrap_or(true);
        (self.mirror, self.inflater) = (mirror, inflater);
        is_final
    }

    fn read_content(
        &mut self,
        content: &[u8],
        exists: bool,
        state: State,
        changes: &mut Changes,
    ) -> Result<bool, &'static str> {
        let rest = &content[self.done.0..];
        self.is_binary = self.is_binary || !self.is_damaged && text::is_binary(rest);
        if self.is_binary {
            return Err(BINARY);
        }
        if state == State::Open && self.is_unfinished(content) {
            return Ok(false);
        }
        let (complete, tail) =
            rest.split_at(rest.iter().rposition(|it| *it == b'\n').map_or(0, |it| it + 1));
        let mut texts: Vec<_> =
            text::lines(complete, self.is_damaged).take(MAX_ENTRIES + 1).collect();
        let mut done = (self.done.0 + complete.len(), self.done.1 + texts.len());
        if done.1 > MAX_ENTRIES {
            return Err("it has more than a million lines");
        }
        // A file that stays open after its first line is going to get more.
        self.has_lines |=
            self.appends || state == State::Open && !self.has_entries() && done.1 == 1;
        let is_marker = exists && state == State::Closed && !self.has_lines && !self.has_entries();
        let is_whole = match content {
            [] => is_marker,
            _ if done.0 == 0 => {
                !(self.is_damaged && content.contains(&0))
                    && (!self.has_lines || state == State::Closed)
            }
            _ => self.done.0 == 0 && text::is_json(content),
        };
        if is_whole {
            (texts, done) = (vec![content.trim_ascii_end()], (0, 0));
        } else if state == State::Closed || text::is_json(tail) {
            texts.extend(text::lines(tail, self.is_damaged));
        }
        self.has_lines |= texts.len() + self.done.1 > 1;
        self.replace(&texts, !self.has_lines, state, changes);
        (self.done, self.length, self.is_rewritten) = (done, content.len(), false);
        Ok(state != State::Open || is_whole || tail.is_empty())
    }

    /// True if the content of an open file looks like the beginning of a version that is still being written. Complete
    /// lines that are new never wait, since the program may keep the file open, and act on them.
    fn is_unfinished(&self, content: &[u8]) -> bool {
        if content.is_empty() || !self.is_rewritten && self.has_entries() {
            return content.is_empty();
        }
        // A list of JSON lines has trailing characters instead.
        let is_partial_json = matches!(content[0], b'{' | b'[')
            && serde_json::from_slice::<serde::de::IgnoredAny>(content)
                .is_err_and(|it| it.is_eof());
        let is_shorter = self.entries.len() > 1 && content.len() < self.length;
        let is_prefix = || {
            text::lines(content, self.is_damaged)
                .zip(&self.entries)
                .all(|(new, old)| *new == *old.text)
        };
        is_partial_json && (content[0] == b'{' || self.entries.len() == 1)
            || is_shorter && (!content.ends_with(b"\n") && !self.appends || is_prefix())
    }

    /// Replaces the entries after those that are done.
    fn replace(&mut self, texts: &[&[u8]], is_document: bool, state: State, changes: &mut Changes) {
        let old = self.entries.split_off(self.done.1);
        let paired = text::pair(&old.iter().map(|it| &*it.text).collect::<Vec<_>>(), texts);
        let mut old: Vec<_> = old.into_iter().map(Some).collect();
        let replaced: Vec<_> = paired.into_iter().map(|it| old[it?].take()).collect();
        let is_lost = state == State::Recovered;
        for entry in old.iter().flatten() {
            changes.paths.remove(&entry.key);
            changes.push(&self.path, if is_lost { Change::Lost } else { Change::Delete }, entry);
        }
        for (text, old) in texts.iter().copied().zip(replaced) {
            let key = old.as_ref().map(|it| Arc::clone(&it.key));
            let key = key.unwrap_or_else(|| changes.new_key(&self.path, is_document));
            let entry = Entry { key, text: text.into(), is_document };
            match old {
                Some(old) if old.text == entry.text => {}
                Some(old) if is_lost => {
                    changes.push(&self.path, Change::Lost, &old);
                    // What is left of a torn write is no older value.
                    if !old.text.starts_with(text) && !old.text.ends_with(text) {
                        changes.push(&self.path, Change::Set, &entry);
                    }
                }
                _ => changes.push(&self.path, Change::Set, &entry),
            }
            self.entries.push(entry);
        }
    }
}
