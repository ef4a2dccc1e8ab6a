//! The bytes of a file, in which a large hole takes no memory.

use std::collections::BTreeMap;

pub(super) const PAGE: u64 = 4096;

/// A hole up to this size is filled with zeros, so that an ordinary file stays contiguous.
const MAX_FILLED_HOLE: usize = 1 << 20;

const PAGE_BYTES: usize = PAGE as usize;

/// Behaves as a vector of bytes.
#[derive(Clone, Default)]
pub(super) struct Content {
    /// Everything before the first large hole. Reads and appends there are plain copies.
    head: Vec<u8>,
    /// The pages after that which have been written, by their number. They hold zeros beyond `len`.
    rest: BTreeMap<usize, Box<[u8]>>,
    len: usize,
}

impl From<Vec<u8>> for Content {
    fn from(head: Vec<u8>) -> Self {
        Content { len: head.len(), head, rest: BTreeMap::new() }
    }
}

impl Content {
    pub(super) fn len(&self) -> usize {
        self.len
    }

    /// True if the page with this number is known to hold only zeros.
    pub(super) fn is_hole(&self, page: usize) -> bool {
        page * PAGE_BYTES >= self.head.len() && !self.rest.contains_key(&page)
    }

    /// Fills the buffer. Bytes beyond the end are zeros.
    pub(super) fn read(&self, start: usize, buf: &mut [u8]) {
        let head = self.head.get(start..).unwrap_or_default();
        let (front, back) = buf.split_at_mut(head.len().min(buf.len()));
        front.copy_from_slice(&head[..front.len()]);
        if back.is_empty() {
            return;
        }
        back.fill(0);
        let start = start + front.len();
        let end = start.saturating_add(back.len());
        for (number, page) in self.rest.range(start / PAGE_BYTES..end.div_ceil(PAGE_BYTES)) {
            let base = number * PAGE_BYTES;
            let (from, to) = (start.max(base), end.min(base + PAGE_BYTES));
            back[from - start..to - start].copy_from_slice(&page[from - base..to - base]);
        }
    }

    /// Stores bytes, and grows if necessary.
    pub(super) fn write(&mut self, start: usize, bytes: &[u8]) {
        if start > self.len {
            self.resize(start);
        }
        let (front, mut back) =
            bytes.split_at(self.head.len().saturating_sub(start).min(bytes.len()));
        if !front.is_empty() {
            self.head[start..start + front.len()].copy_from_slice(front);
        }
        if self.is_contiguous() {
            self.head.extend_from_slice(back);
            self.len = self.head.len();
            return;
        }
        let mut at = start + front.len();
        while !back.is_empty() {
            let (number, within) = (at / PAGE_BYTES, at % PAGE_BYTES);
            let (part, later) = back.split_at((PAGE_BYTES - within).min(back.len()));
            if self.rest.contains_key(&number) || part.iter().any(|byte| *byte != 0) {
                let page = self.rest.entry(number).or_insert_with(|| vec![0; PAGE_BYTES].into());
                page[within..within + part.len()].copy_from_slice(part);
            }
            (at, back) = (at + part.len(), later);
        }
        self.len = self.len.max(at);
    }

    /// Truncates, or extends with zeros.
    pub(super) fn resize(&mut self, len: usize) {
        if len <= self.head.len() || self.is_contiguous() && len - self.len <= MAX_FILLED_HOLE {
            self.head.resize(len, 0);
            self.rest.clear();
        } else if len < self.len {
            self.rest.split_off(&len.div_ceil(PAGE_BYTES));
            if let Some(last) = self.rest.get_mut(&(len / PAGE_BYTES)) {
                last[len % PAGE_BYTES..].fill(0);
            }
        }
        self.len = len;
    }

    fn is_contiguous(&self) -> bool {
        self.len == self.head.len()
    }
}

#[cfg(test)]
mod tests {
    use rand::{RngExt as _, SeedableRng as _};

    use super::*;

    #[test]
    fn it_behaves_as_a_vector() {
        for seed in 0..20 {
            let mut rng = rand_chacha::ChaCha8Rng::seed_from_u64(seed);
            let (mut content, mut model) = (Content::default(), Vec::new());
            for _ in 0..40 {
                let at = rng.random_range(0..3) * (MAX_FILLED_HOLE + PAGE_BYTES)
                    + rng.random_range(0..6) * PAGE_BYTES / 2
                    + rng.random_range(0..2);
                if rng.random_bool(0.25) {
                    content.resize(at);
                    model.resize(at, 0);
                } else {
                    let bytes = vec![rng.random_range(0..3); rng.random_range(1..2 * PAGE_BYTES)];
                    content.write(at, &bytes);
                    model.resize(model.len().max(at + bytes.len()), 0);
                    model[at..at + bytes.len()].copy_from_slice(&bytes);
                }
                let start = rng.random_range(0..=model.len().min(PAGE_BYTES));
                let mut read = vec![9; model.len() - start + 1];
                content.read(start, &mut read);
                assert_eq!((content.len(), read.pop()), (model.len(), Some(0)));
                assert!(read == model[start..], "seed {seed}");
            }
        }
    }

    #[test]
    fn a_hole_takes_no_memory() {
        let mut content = Content::default();
        content.write(1 << 40, b"x");
        content.write(1 << 30, &[0; 3 * PAGE_BYTES]);
        assert_eq!((content.head.capacity(), content.rest.len()), (0, 1));
    }
}
