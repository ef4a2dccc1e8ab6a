//! Iteration over the batches in a segment's file, by header alone or with the checksum.

use retrial_protocol::batch::{HEADER_LEN, check_crc};

use super::{
    error::{LogError, Result},
    transactions,
};
use crate::prelude::*;

/// How much of each batch is read.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Depth {
    /// The header; the checksum stays unchecked.
    Header,
    /// The batch, which must have a valid checksum.
    Whole,
}

/// Bytes read at a time: about one index interval of headers, or enough to read whole batches cheaply.
const HEADER_CHUNK: usize = 4 << 10;
const WHOLE_CHUNK: usize = 64 << 10;

/// An iteration over `position..end` of one file.
pub(super) struct Scan<'a> {
    file: &'a dyn File,
    path: &'a str,
    depth: Depth,
    position: u64,
    end: u64,
    buffer: Vec<u8>,
    /// Position in the file at which the buffer starts.
    buffered_from: u64,
}

/// A batch in the file.
#[derive(Clone, Copy, Debug)]
pub(super) struct ScannedBatch {
    pub header: BatchHeader,
    pub position: u64,
}

/// Why a scan stopped early.
#[derive(Debug)]
pub(super) enum ScanError {
    /// There is no valid batch at the current position.
    Bad(BatchError),
    Log(LogError),
}

impl<'a> Scan<'a> {
    pub(crate) fn new(
        file: &'a dyn File,
        path: &'a str,
        from: u64,
        end: u64,
        depth: Depth,
    ) -> Self {
        Scan { file, path, depth, position: from, end, buffer: Vec::new(), buffered_from: from }
    }

    /// Returns where the next batch starts; after an error, where the invalid data starts.
    pub(crate) fn position(&self) -> u64 {
        self.position
    }

    /// Returns the next batch; `None` at the end.
    pub(crate) fn next(&mut self) -> Result<Option<ScannedBatch>, ScanError> {
        let left = self.end - self.position;
        if left == 0 {
            return Ok(None);
        }
        let head = self.bytes(HEADER_LEN.min(left as usize))?;
        let header = BatchHeader::parse(head).map_err(ScanError::Bad)?;
        let size = header.size();
        if size as u64 > left {
            let error = BatchError::Incomplete { have: left as usize, need: size };
            return Err(ScanError::Bad(error));
        }
        if self.depth == Depth::Whole {
            let batch = self.bytes(size)?;
            check_crc(&header, batch).map_err(ScanError::Bad)?;
        }
        let found = ScannedBatch { header, position: self.position };
        self.position += size as u64;
        Ok(Some(found))
    }

    /// Returns the bytes of the last batch, in a scan with [`Depth::Whole`].
    pub(crate) fn last_batch(&self, found: &ScannedBatch) -> Bytes {
        let from = (found.position - self.buffered_from) as usize;
        Bytes::copy_from_slice(&self.buffer[from..from + found.header.size()])
    }

    /// Like [`Scan::next`], but reports invalid data as [`LogError::Corrupt`].
    pub(crate) fn expect_next(&mut self) -> Result<Option<ScannedBatch>> {
        self.next().map_err(|error| self.expected(error, self.position))
    }

    /// Reads the marker in a batch; `None` if it has none.
    pub(crate) fn marker(
        &self,
        found: &ScannedBatch,
    ) -> Result<Option<EndTransactionMarker>, ScanError> {
        if !transactions::may_have_marker(&found.header) {
            return Ok(None);
        }
        let mut batch = vec![0; found.header.size()];
        let read = self
            .file
            .read_at(found.position, &mut batch)
            .map_err(|e| ScanError::Log(LogError::io("read", self.path)(e)))?;
        if read < batch.len() {
            return Err(ScanError::Bad(BatchError::Incomplete { have: read, need: batch.len() }));
        }
        transactions::marker_in(&found.header, &batch).map_err(ScanError::Bad)
    }

    /// Like [`Scan::marker`], but reports invalid data as [`LogError::Corrupt`].
    pub(crate) fn expect_marker(
        &self,
        found: &ScannedBatch,
    ) -> Result<Option<EndTransactionMarker>> {
        self.marker(found).map_err(|error| self.expected(error, found.position))
    }

    fn expected(&self, error: ScanError, position: u64) -> LogError {
        match error {
            ScanError::Log(error) => error,
            ScanError::Bad(source) => {
                LogError::Corrupt { path: self.path.into(), position, source }
            }
        }
    }

    /// Returns `len` bytes from the current position on.
    fn bytes(&mut self, len: usize) -> Result<&[u8], ScanError> {
        let mut from = (self.position - self.buffered_from) as usize;
        if self.buffer.len() < from + len {
            let chunk = match self.depth {
                Depth::Header => HEADER_CHUNK,
                Depth::Whole => WHOLE_CHUNK,
            };
            let left = usize::try_from(self.end - self.position).unwrap_or(usize::MAX);
            self.buffer.resize(chunk.max(len).min(left), 0);
            self.buffered_from = self.position;
            from = 0;
            let read = self
                .file
                .read_at(self.position, &mut self.buffer)
                .map_err(|e| ScanError::Log(LogError::io("read", self.path)(e)))?;
            self.buffer.truncate(read);
        }
        let have = self.buffer.len() - from;
        let error = BatchError::Incomplete { have, need: len };
        self.buffer.get(from..from + len).ok_or(ScanError::Bad(error))
    }
}
