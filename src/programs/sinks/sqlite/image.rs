//! The committed pages of a database: what recovery would make of its files (<https://www.sqlite.org/fileformat2.html>).

use std::{
    collections::{BTreeMap, BTreeSet},
    ffi::OsStr,
    os::unix::ffi::OsStrExt as _,
    path::{Path, PathBuf},
};

use retrial_kernel::{FileWrites, Files};

use crate::mirror::Mirror;

/// Begins a database.
pub(super) const MAGIC: &[u8; 16] = b"SQLite format 3\0";

/// Begins each segment of a journal that has to be rolled back, and ends the name of a super-journal.
pub(super) const JOURNAL_MAGIC: [u8; 8] = [0xd9, 0xd5, 0x05, 0xf9, 0x20, 0xa1, 0x63, 0xd7];

/// Begins a write-ahead log. Its lowest bit is set if the checksums read words as big-endian.
const WAL_MAGIC: u32 = 0x377f_0682;

/// The offsets of fields in the header of a database.
const PAGE_SIZE: usize = 16;
pub(super) const WRITE_VERSION: usize = 18;
const CHANGE_COUNTER: usize = 24;
const PAGE_COUNT: usize = 28;

const WAL_HEADER_BYTES: usize = 32;
const FRAME_HEADER_BYTES: usize = 24;
const MIN_PAGE_BYTES: usize = 512;

/// One of the files that recovery reads. It does not read the `-shm` file.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Part {
    Database,
    Journal,
    Wal,
}

impl Part {
    pub const ALL: [Part; 3] = [Part::Database, Part::Journal, Part::Wal];

    pub fn path(self, database: &Path) -> PathBuf {
        let mut path = database.as_os_str().to_owned();
        path.push(["", "-journal", "-wal"][self as usize]);
        path.into()
    }
}

/// The files of a database. The default is one that does not exist.
#[derive(Default)]
pub(super) struct Image {
    database: Mirror,
    journal: Mirror,
    wal: Mirror,
    is_hot: bool,
    frames: Frames,
    /// The pages whose committed content may have changed since [`Self::take_dirty`].
    dirty: BTreeSet<u32>,
    /// The pages that a hot journal was hiding then.
    hidden: BTreeSet<u32>,
}

/// The valid frames of a write-ahead log.
#[derive(Default)]
struct Frames {
    /// Where the latest committed version of each page begins.
    committed: BTreeMap<u32, usize>,
    uncommitted: Vec<(u32, usize)>,
    /// The size of the database after the last commit.
    page_count: Option<u32>,
    /// The end and the checksum of the last commit frame, and of the last frame.
    at_commit: (usize, [u32; 2]),
    at_end: (usize, [u32; 2]),
}

/// The committed pages at one moment. They are numbered from 1.
pub(super) struct Pages<'i> {
    image: &'i Image,
    /// The pages that a rollback would restore.
    originals: BTreeMap<u32, &'i [u8]>,
    pub size: usize,
    pub count: u32,
}

impl<'i> Pages<'i> {
    pub fn get(&self, number: u32) -> Option<&'i [u8]> {
        let index = number.checked_sub(1).filter(|it| *it < self.count)? as usize;
        let rest = match (self.image.frames.committed.get(&number), self.originals.get(&number)) {
            (Some(start), _) => self.image.wal.bytes.get(*start..)?,
            (None, Some(original)) => original,
            (None, None) => self.image.database.bytes.get(index * self.size..)?,
        };
        rest.get(..self.size)
    }
}

impl Image {
    /// Reads the writes to one of the files of the database at `path`. Returns true if they have changed anything.
    pub fn update(
        &mut self,
        files: &dyn Files,
        path: &Path,
        part: Part,
        writes: &FileWrites,
    ) -> bool {
        let (path, size_before) = (part.path(path), self.page_size());
        let mirror = match part {
            Part::Database => &mut self.database,
            Part::Journal => &mut self.journal,
            Part::Wal => &mut self.wal,
        };
        let changed = mirror.update(files, &path, writes);
        let (has_problem, size, was_hot) =
            (mirror.problem.is_some(), self.page_size(), self.is_hot);
        match part {
            Part::Database if size != size_before => {
                self.dirty.extend(1..=(self.database.bytes.len() / size).max(1) as u32);
            }
            Part::Database => {
                let pages = changed.iter().flat_map(|it| it.start / size..it.end.div_ceil(size));
                // A checkpoint writes only pages that the log hides.
                let is_visible = |page: &u32| !self.frames.committed.contains_key(page);
                self.dirty.extend(pages.map(|index| index as u32 + 1).filter(is_visible));
            }
            Part::Journal => self.is_hot = is_hot(&self.journal.bytes, files),
            Part::Wal => {
                if let Some(first) = changed.iter().map(|it| it.start).min() {
                    self.frames.rewind(first, &mut self.dirty);
                    self.frames.advance(&self.wal.bytes, &mut self.dirty);
                }
            }
        }
        if part == Part::Journal && (!changed.is_empty() || !self.is_hot) {
            self.dirty.append(&mut self.hidden);
        }
        self.dirty.extend(has_problem.then_some(1));
        !changed.is_empty() || was_hot != self.is_hot
    }

    /// Returns the committed pages, or why there are none.
    pub fn pages(&self) -> Result<Pages<'_>, String> {
        let parts = [&self.database, &self.journal, &self.wal];
        if let Some(problem) = parts.iter().find_map(|it| it.problem.clone()) {
            return Err(problem);
        }
        let size = self.page_size();
        let count = self.frames.page_count.filter(|_| !self.is_empty());
        let count = count.unwrap_or(self.database.bytes.len().div_ceil(size) as u32);
        let mut pages = Pages { image: self, originals: BTreeMap::new(), size, count };
        if self.is_hot && !self.is_empty() {
            roll_back(&self.journal.bytes, &mut pages);
        }
        // No more pages exist than the files hold, whatever their headers claim.
        let held = parts.iter().map(|it| it.bytes.len()).sum::<usize>().div_ceil(pages.size);
        pages.count = pages.count.min(held as u32);
        match pages.count == 0 || pages.get(1).is_some_and(|it| it.starts_with(MAGIC)) {
            true => Ok(pages),
            false => Err("file is not a database".into()),
        }
    }

    /// True if something may have been committed since [`Self::take_dirty`].
    pub fn is_dirty(&self) -> bool {
        !self.dirty.is_empty()
    }

    /// Returns the pages whose committed content may have changed since the last call.
    pub fn take_dirty(&mut self) -> BTreeSet<u32> {
        if self.is_hot {
            self.hidden.extend(&self.dirty);
        }
        std::mem::take(&mut self.dirty)
    }

    /// True if the database does not exist, or nothing has been written to it.
    pub fn is_empty(&self) -> bool {
        self.database.bytes.is_empty()
    }

    pub fn has_unreadable_file(&self) -> bool {
        [&self.database, &self.journal, &self.wal].iter().any(|it| it.problem.is_some())
    }

    pub fn has_journal_file(&self) -> bool {
        self.journal.exists
    }

    /// True if a transaction is unfinished, and its journal would undo it.
    pub fn has_hot_journal(&self) -> bool {
        self.is_hot
    }

    /// True if a journal or a write-ahead log keeps uncommitted pages out of [`Self::pages`].
    pub fn is_recoverable(&self) -> bool {
        self.is_hot || self.database.bytes.get(WRITE_VERSION) == Some(&2)
    }

    /// Returns a number that changes with the first commit after a writer has taken its lock, except in WAL mode.
    pub fn change_counter(&self) -> u32 {
        word(&self.database.bytes, CHANGE_COUNTER).unwrap_or(0)
    }

    /// True if the database has as many pages as its header says. Only a commit writes the header.
    pub fn has_declared_length(&self) -> bool {
        let pages = word(&self.database.bytes, PAGE_COUNT).unwrap_or(0) as usize;
        pages * self.page_size() == self.database.bytes.len()
    }

    fn page_size(&self) -> usize {
        let size = word(&self.database.bytes, PAGE_SIZE).map(|it| it >> 16);
        let size = size.and_then(|it| valid_size(if it == 1 { 1 << 16 } else { it }));
        size.or_else(|| valid_size(word(&self.wal.bytes, 8)?)).unwrap_or(MIN_PAGE_BYTES)
    }
}

pub(super) fn word(bytes: &[u8], offset: usize) -> Option<u32> {
    Some(u32::from_be_bytes(*bytes.get(offset..)?.first_chunk()?))
}

fn valid_size(size: u32) -> Option<usize> {
    Some(size as usize).filter(|it| it.is_power_of_two() && (MIN_PAGE_BYTES..=1 << 16).contains(it))
}

/// True if recovery would roll a journal back. A transaction on several databases commits by removing a super-journal,
/// whose path ends each of their journals.
fn is_hot(journal: &[u8], files: &dyn Files) -> bool {
    let super_journal = || {
        let rest = journal.strip_suffix(&JOURNAL_MAGIC)?;
        // The path is followed by its length and a checksum.
        let end = rest.len().checked_sub(8)?;
        rest.get(end.checked_sub(word(rest, end)? as usize)?..end).filter(|it| !it.is_empty())
    };
    journal.starts_with(&JOURNAL_MAGIC)
        && super_journal().is_none_or(|path| files.read(Path::new(OsStr::from_bytes(path))).is_ok())
}

/// Plays a journal back. As in SQLite, that ends at the first record that is incomplete or invalid.
fn roll_back<'i>(journal: &'i [u8], pages: &mut Pages<'i>) -> Option<()> {
    let sector =
        word(journal, 20).filter(|it| *it >= 32 && *it as usize <= journal.len())? as usize;
    let size = valid_size(word(journal, 24)?)?;
    (pages.size, pages.count) = (size, word(journal, 16)?);
    let mut at = 0;
    while journal.get(at..)?.starts_with(&JOURNAL_MAGIC) {
        let (records, nonce) = (word(journal, at + 8)?, word(journal, at + 12)?);
        at += sector;
        for _ in 0..records {
            let page = journal.get(at + 4..at + 4 + size)?;
            let sampled = page.iter().rev().skip(199).step_by(200);
            let sum = sampled.fold(nonce, |sum, byte| sum.wrapping_add(u32::from(*byte)));
            word(journal, at + 4 + size).filter(|it| *it == sum)?;
            pages.originals.insert(word(journal, at).filter(|it| *it != 0)?, page);
            at += size + 8;
        }
        at = at.next_multiple_of(sector);
    }
    Some(())
}

impl Frames {
    /// Forgets the frames that a write at this offset may have invalidated.
    fn rewind(&mut self, offset: usize, dirty: &mut BTreeSet<u32>) {
        if offset < self.at_commit.0 {
            dirty.extend(std::mem::take(self).committed.into_keys());
        } else if offset < self.at_end.0 {
            self.uncommitted.clear();
            self.at_end = self.at_commit;
        }
    }

    /// Reads further frames, up to the first that is incomplete, torn, or left from before a restart of the log.
    fn advance(&mut self, wal: &[u8], dirty: &mut BTreeSet<u32>) -> Option<()> {
        let header = wal.get(..WAL_HEADER_BYTES)?;
        let is_big_endian = word(header, 0).filter(|it| it & !1 == WAL_MAGIC)? & 1 == 1;
        let read = if is_big_endian { u32::from_be_bytes } else { u32::from_le_bytes };
        let checksum = |[mut low, mut high]: [u32; 2], bytes: &[u8]| {
            for [first, second] in bytes.as_chunks().0.as_chunks().0 {
                low = low.wrapping_add(read(*first)).wrapping_add(high);
                high = high.wrapping_add(read(*second)).wrapping_add(low);
            }
            [low, high]
        };
        let stored = |bytes: &[u8], at: usize| Some([word(bytes, at)?, word(bytes, at + 4)?]);
        if self.at_end.0 == 0 {
            let sum = stored(header, 24).filter(|it| *it == checksum([0, 0], &header[..24]))?;
            self.at_end = (WAL_HEADER_BYTES, sum);
        }
        let frame_bytes = FRAME_HEADER_BYTES + valid_size(word(header, 8)?)?;
        loop {
            let (at, sum) = self.at_end;
            let frame = wal.get(at..at + frame_bytes).filter(|it| it[8..16] == header[16..24])?;
            let sum = checksum(checksum(sum, &frame[..8]), &frame[FRAME_HEADER_BYTES..]);
            self.at_end = (at + frame_bytes, stored(frame, 16).filter(|it| *it == sum)?);
            self.uncommitted.push((word(frame, 0)?, at + FRAME_HEADER_BYTES));
            if let count @ 1.. = word(frame, 4)? {
                dirty.extend(self.uncommitted.iter().map(|(page, _)| page));
                self.committed.extend(self.uncommitted.drain(..));
                (self.page_count, self.at_commit) = (Some(count), self.at_end);
            }
        }
    }
}
