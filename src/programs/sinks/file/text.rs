//! Splits the content of a file into the texts of its entries, and pairs them with those of an earlier version.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, VecDeque},
    io::Write as _,
};

use flate2::write::MultiGzDecoder;
use serde::de::IgnoredAny;

/// The limit on the size of a decompressed file.
const MAX_INFLATED_BYTES: usize = 64 << 20;

/// The limit on the pairs of changed lines that are compared. More are paired in their order.
const MAX_COMPARISONS: usize = 100_000;

const GZIP_MAGIC: [u8; 2] = [0x1f, 0x8b];

/// Decompresses a file as it grows.
#[derive(Default)]
pub(super) struct Inflater {
    decoder: Option<Box<MultiGzDecoder<Vec<u8>>>>,
    taken: usize,
    has_failed: bool,
}

impl Inflater {
    /// Returns the content of a file that has only grown since the last call; `None` if it is damaged or too large.
    pub fn content<'c>(&'c mut self, bytes: &'c [u8]) -> Option<&'c [u8]> {
        if !bytes.starts_with(&GZIP_MAGIC) {
            return Some(bytes);
        }
        let decoder = self.decoder.get_or_insert_with(|| Box::new(MultiGzDecoder::new(Vec::new())));
        let mut chunks = bytes.get(std::mem::replace(&mut self.taken, bytes.len())..)?.chunks(4096);
        self.has_failed = self.has_failed
            || chunks.any(|it| {
                decoder.write_all(it).is_err() || decoder.get_ref().len() > MAX_INFLATED_BYTES
            })
            || decoder.flush().is_err();
        (!self.has_failed).then_some(decoder.get_ref())
    }
}

/// True if there are control characters other than those of terminals and the usual separators of fields.
pub(super) fn is_binary(bytes: &[u8]) -> bool {
    bytes.iter().any(|byte| matches!(byte, 2..=6 | 0x0e..=0x1a))
        || crate::content::binary::has_binary_zeros(bytes)
}

/// True for exactly one JSON object or array.
pub(super) fn is_json(bytes: &[u8]) -> bool {
    matches!(bytes.trim_ascii(), [b'{', .., b'}'] | [b'[', .., b']'])
        && serde_json::from_slice::<IgnoredAny>(bytes).is_ok()
}

/// Returns the lines that are not blank. If a power loss has damaged the file, zeros are a hole, which destroys the text before it.
pub(super) fn lines(bytes: &[u8], is_damaged: bool) -> impl Iterator<Item = &[u8]> {
    let lines = bytes.split(|byte| *byte == b'\n');
    let lines = lines.filter_map(move |line| line.rsplit(|byte| is_damaged && *byte == 0).next());
    lines.map(|it| it.strip_suffix(b"\r").unwrap_or(it)).filter(|it| !it.trim_ascii().is_empty())
}

/// Returns, for each new text, the index of the old one that it replaces: an equal one, or else the most similar.
pub(super) fn pair(old: &[&[u8]], new: &[&[u8]]) -> Vec<Option<usize>> {
    let mut unpaired: BTreeMap<&[u8], VecDeque<usize>> = BTreeMap::new();
    for (index, text) in old.iter().enumerate() {
        unpaired.entry(text).or_default().push_back(index);
    }
    let mut paired: Vec<_> = new.iter().map(|it| unpaired.get_mut(it)?.pop_front()).collect();
    let mut removed: Vec<usize> = unpaired.into_values().flatten().collect();
    removed.sort_unstable();
    let added: Vec<usize> = (0..new.len()).filter(|it| paired[*it].is_none()).collect();
    let mut candidates: Vec<(usize, usize)> = match removed.len() * added.len() {
        0..=MAX_COMPARISONS => {
            removed.iter().flat_map(|from| added.iter().map(|to| (*from, *to))).collect()
        }
        _ => removed.into_iter().zip(added).collect(),
    };
    candidates.sort_by_cached_key(|(from, to)| Reverse(similarity(old[*from], new[*to])));
    let mut is_taken = vec![false; old.len()];
    for (from, to) in candidates {
        if paired[to].is_none() && !std::mem::replace(&mut is_taken[from], true) {
            paired[to] = Some(from);
        }
    }
    paired
}

/// Returns the lengths of the common beginning and end. What identifies a line mostly comes first.
fn similarity(one: &[u8], other: &[u8]) -> (usize, usize) {
    let is_equal = |(one, other): &(&u8, &u8)| one == other;
    let from_end = one.iter().rev().zip(other.iter().rev());
    (one.iter().zip(other).take_while(is_equal).count(), from_end.take_while(is_equal).count())
}
