//! The index of a segment's aborted transactions: `.txnindex`, Kafka's `TransactionIndex`.
//!
//! It lists the transactions whose abort marker is in this segment; their records may start in an earlier one. The file
//! is created with the first entry. Entries are kept in memory and written through.

use bytes::{Buf, BufMut};

use super::{
    checkpoint::read_file,
    error::{LogError, Result},
};
use crate::prelude::*;

/// `AbortedTxn.CURRENT_VERSION`
const VERSION: i16 = 0;
const ENTRY_LEN: usize = 34;

/// An aborted transaction. A `read_committed` reader skips the producer's records from the first offset up to the marker.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct AbortedTransaction {
    pub producer_id: ProducerId,
    pub first_offset: Offset,
    /// The offset of the abort marker.
    pub last_offset: Offset,
    /// The offset before which all transactions had ended when this one did.
    pub last_stable_offset: Offset,
}

impl AbortedTransaction {
    fn encode(&self, out: &mut Vec<u8>) {
        out.put_i16(VERSION);
        out.put_i64(self.producer_id.0);
        out.put_i64(self.first_offset.0);
        out.put_i64(self.last_offset.0);
        out.put_i64(self.last_stable_offset.0);
    }

    fn decode(mut bytes: &[u8]) -> Option<Self> {
        (bytes.len() == ENTRY_LEN && bytes.get_i16() == VERSION).then(|| AbortedTransaction {
            producer_id: ProducerId(bytes.get_i64()),
            first_offset: Offset(bytes.get_i64()),
            last_offset: Offset(bytes.get_i64()),
            last_stable_offset: Offset(bytes.get_i64()),
        })
    }
}

pub(super) struct TransactionIndex {
    path: String,
    /// `None` until there is an entry.
    file: Option<Arc<dyn File>>,
    /// By the offset of the marker.
    entries: Vec<AbortedTransaction>,
    is_corrupt: bool,
    dirty: bool,
}

impl TransactionIndex {
    /// Loads the file, if there is one. A corrupt one loads as empty.
    pub(crate) fn open(disk: &dyn Disk, path: String, base: Offset) -> Result<Self> {
        let mut file = None;
        let mut entries: Option<Vec<AbortedTransaction>> = Some(Vec::new());
        match read_file(disk, &path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            bytes => {
                let bytes = bytes.map_err(LogError::io("read", &path))?;
                entries = bytes.chunks(ENTRY_LEN).map(AbortedTransaction::decode).collect();
                let opened = disk.open(&path, OpenMode::ReadWrite);
                file = Some(opened.map_err(LogError::io("open", &path))?);
            }
        }
        let entries = entries.filter(|entries| {
            entries.first().is_none_or(|first| first.last_offset >= base)
                && entries.is_sorted_by(|a, b| a.last_offset < b.last_offset)
        });
        let is_corrupt = entries.is_none();
        let entries = entries.unwrap_or_default();
        Ok(TransactionIndex { path, file, entries, is_corrupt, dirty: false })
    }

    pub(crate) fn exists(&self) -> bool {
        self.file.is_some()
    }

    /// True if the file was corrupt when it was loaded, and the entries were not replaced since.
    pub(crate) fn is_corrupt(&self) -> bool {
        self.is_corrupt
    }

    pub(crate) fn entries(&self) -> &[AbortedTransaction] {
        &self.entries
    }

    /// Adds an entry. Returns true if that created the file.
    pub(crate) fn append(&mut self, disk: &dyn Disk, entry: AbortedTransaction) -> Result<bool> {
        let is_new = !self.exists();
        let position = self.entries.len() * ENTRY_LEN;
        self.write(disk, position, &[entry])?;
        self.entries.push(entry);
        Ok(is_new)
    }

    /// Replaces all entries, rewriting the file only if they differ.
    pub(crate) fn replace(
        &mut self,
        disk: &dyn Disk,
        entries: Vec<AbortedTransaction>,
    ) -> Result<()> {
        if self.is_corrupt || self.entries != entries {
            self.truncate(0)?;
            self.write(disk, 0, &entries)?;
            self.entries = entries;
            self.is_corrupt = false;
        }
        Ok(())
    }

    fn write(
        &mut self,
        disk: &dyn Disk,
        position: usize,
        entries: &[AbortedTransaction],
    ) -> Result<()> {
        let mut bytes = Vec::with_capacity(entries.len() * ENTRY_LEN);
        entries.iter().for_each(|entry| entry.encode(&mut bytes));
        let file = match &self.file {
            Some(file) => file,
            None => {
                let created = disk.open(&self.path, OpenMode::Truncate);
                self.file.insert(created.map_err(LogError::io("create", &self.path))?)
            }
        };
        file.write_at(position as u64, &bytes).map_err(LogError::io("write", &self.path))?;
        self.dirty = true;
        Ok(())
    }

    /// Removes the transactions whose marker lies at or after `offset`.
    pub(crate) fn truncate_to(&mut self, offset: Offset) -> Result<()> {
        let keep = self.entries.partition_point(|entry| entry.last_offset < offset);
        reached!(keep < self.entries.len(), "log: truncates an abort marker");
        if keep < self.entries.len() { self.truncate(keep) } else { Ok(()) }
    }

    fn truncate(&mut self, count: usize) -> Result<()> {
        let Some(file) = &self.file else { return Ok(()) };
        file.set_len((count * ENTRY_LEN) as u64).map_err(LogError::io("truncate", &self.path))?;
        self.entries.truncate(count);
        self.dirty = true;
        Ok(())
    }

    /// Updates the path after the file was renamed.
    pub(crate) fn set_path(&mut self, path: String) {
        self.path = path;
    }

    pub(crate) fn take_dirty(&mut self) -> Option<(String, Arc<dyn File>)> {
        let file = self.file.clone().filter(|_| std::mem::take(&mut self.dirty));
        file.map(|file| (self.path.clone(), file))
    }
}
