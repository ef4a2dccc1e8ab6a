//! The start offset of each leader epoch: Kafka's `LeaderEpochFileCache` (KIP-101).
//!
//! The checkpoint file is rewritten by a flush, before the recovery point moves, and not on every change. Every batch
//! carries its epoch, so recovery can rebuild the entries after the recovery point. Departure from Kafka: if such a
//! batch and the file disagree about an epoch, the batch wins ([`LeaderEpochs::on_recovered_batch`]).

use super::checkpoint::{self, CheckpointError};
use crate::prelude::*;

pub(super) const FILE_NAME: &str = "leader-epoch-checkpoint";

/// A sentinel greater than any real offset.
const MAX_OFFSET: Offset = Offset(i64::MAX);

/// An epoch and the first offset written (or to be written) under it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct EpochEntry {
    pub epoch: LeaderEpoch,
    pub start: Offset,
}

/// How the entries changed since the file was written.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Change {
    /// Entries at the beginning or the end were removed or moved.
    Truncated,
    /// An entry was added, or all were removed.
    Renewed,
}

/// Epochs and their start offsets, both strictly increasing. An epoch without records is dropped when the next one
/// begins.
#[derive(Debug, Default)]
pub(super) struct LeaderEpochs {
    entries: SortedMap<LeaderEpoch, Offset>,
    /// Changes since the last [`LeaderEpochs::take_dirty`], and the lowest offset they affect.
    changed: Option<(Change, Offset)>,
    /// The same for the changes that are being written to the file.
    writing: Option<(Change, Offset)>,
}

impl LeaderEpochs {
    /// Loads the file. Unlike in Kafka a malformed file counts as empty, because the log is complete without it.
    pub(crate) fn load(disk: &dyn Disk, dir: &str) -> Result<Self, CheckpointError> {
        let entries = checkpoint::load(disk, &format!("{dir}/{FILE_NAME}"), |line| {
            let (epoch, start) = line.split_once(' ')?;
            Some((epoch.parse().ok()?, start.trim().parse().ok()?))
        });
        let entries = match entries {
            Err(CheckpointError::Malformed { .. }) => Vec::new(),
            entries => entries?,
        };
        let mut epochs = LeaderEpochs::default();
        for (epoch, start) in entries {
            epochs.assign(LeaderEpoch(epoch), Offset(start));
        }
        epochs.changed = None;
        Ok(epochs)
    }

    pub(crate) fn latest(&self) -> Option<EpochEntry> {
        self.entries.last_key_value().map(|(&epoch, &start)| EpochEntry { epoch, start })
    }

    pub(crate) fn earliest(&self) -> Option<EpochEntry> {
        self.entries.first_key_value().map(|(&epoch, &start)| EpochEntry { epoch, start })
    }

    /// Records that `epoch` writes from `start` on, and removes entries that contradict it.
    pub(crate) fn assign(&mut self, epoch: LeaderEpoch, start: Offset) {
        let latest = self.latest();
        let is_known = latest.is_some_and(|it| epoch == it.epoch && start >= it.start);
        if epoch.0 < 0 || is_known {
            return;
        }
        let mut from = start;
        while let Some(last) = self.latest()
            && (last.epoch >= epoch || last.start >= start)
        {
            self.entries.pop_last();
            from = from.min(last.start);
        }
        self.entries.insert(epoch, start);
        self.mark_changed(Change::Renewed, from);
    }

    /// Records the epoch of a batch found during recovery, and removes entries that claim its offset for a later epoch.
    /// Such an entry is stale: a power loss undid the truncation before it, or the file was not written after the entry
    /// was removed. Kafka trusts the file, so a follower cannot detect where its log diverges from the leader's.
    pub(crate) fn on_recovered_batch(&mut self, epoch: LeaderEpoch, offset: Offset) {
        let is_known = self.entries.get(&epoch).is_some_and(|start| *start <= offset);
        let later = self.entries.range(next_of(epoch)..).next();
        let is_contradicted = later.is_some_and(|(_, start)| *start <= offset);
        if epoch.0 < 0 || (is_known && !is_contradicted) {
            return;
        }
        let mut from = offset;
        if is_contradicted {
            // Entries of still later epochs are stale too.
            for start in self.entries.split_off(&next_of(epoch)).into_values() {
                from = from.min(start);
            }
        }
        if !is_known {
            self.entries.retain(|other, start| *other > epoch || *start < offset);
            self.entries.insert(epoch, offset);
        }
        self.mark_changed(Change::Renewed, from);
    }

    /// Removes the epochs that begin at or after `end`, after a truncation.
    pub(crate) fn truncate_from_end(&mut self, end: Offset) {
        while self.latest().is_some_and(|last| last.start >= end) {
            self.entries.pop_last();
            self.mark_changed(Change::Truncated, end);
        }
    }

    /// Removes the epochs before `start`; the epoch of that offset becomes the first.
    pub(crate) fn truncate_from_start(&mut self, start: Offset) {
        let mut current = None;
        while self.earliest().is_some_and(|first| first.start <= start) {
            current = self.entries.pop_first();
        }
        if let Some((epoch, was)) = current {
            self.entries.insert(epoch, start);
            // A restart would remove the same entries again, so recovery does not need the new file.
            if was != start {
                self.mark_changed(Change::Truncated, MAX_OFFSET);
            }
        }
    }

    pub(crate) fn clear(&mut self) {
        if let Some(first) = self.earliest() {
            self.mark_changed(Change::Renewed, first.start);
        }
        self.entries.clear();
    }

    fn mark_changed(&mut self, change: Change, from: Offset) {
        self.changed = Some(match self.changed {
            Some((other, upto)) => (change.max(other), from.min(upto)),
            None => (change, from),
        });
        self.check_invariants();
    }

    /// Checks the order of the last two epochs.
    fn check_invariants(&self) {
        let mut latest = self.entries.iter().rev();
        if let (Some(last), Some(before)) = (latest.next(), latest.next()) {
            assert!(before.1 < last.1, "epoch and start {last:?} follow {before:?}");
        }
    }

    /// Returns the OffsetForLeaderEpoch result for `epoch` in a log that ends at `end`: the largest epoch not above
    /// `epoch`, and the start offset of the next one. Returns `None` for epoch -1 (undefined).
    pub(crate) fn end_offset_for(
        &self,
        epoch: LeaderEpoch,
        end: Offset,
    ) -> Option<(LeaderEpoch, Offset)> {
        if epoch == LeaderEpoch(-1) {
            return None;
        }
        if self.latest()?.epoch == epoch {
            return Some((epoch, end));
        }
        let (_, &next) = self.entries.range(next_of(epoch)..).next()?;
        let floor = self.entries.range(..=epoch).next_back();
        Some((floor.map_or(epoch, |(&floor, _)| floor), next))
    }

    pub(crate) fn epoch_for(&self, offset: Offset) -> Option<LeaderEpoch> {
        self.entries.iter().rev().find(|(_, start)| **start <= offset).map(|(&epoch, _)| epoch)
    }

    pub(crate) fn is_dirty(&self) -> bool {
        self.changed.is_some()
    }

    /// Returns the offset up to which the file is correct. Recovery rebuilds later entries from the batches.
    pub(crate) fn written_upto(&self) -> Offset {
        let unwritten = self.changed.into_iter().chain(self.writing);
        unwritten.map(|(_, from)| from).min().unwrap_or(MAX_OFFSET)
    }

    /// True if the file has all entries.
    pub(crate) fn is_written(&self) -> bool {
        self.changed.is_none() && self.writing.is_none()
    }

    /// Records that the contents from [`LeaderEpochs::take_dirty`] were written.
    pub(crate) fn on_written(&mut self) {
        self.writing = None;
    }

    /// Records that the write was abandoned, which makes its changes dirty again.
    pub(crate) fn on_write_abandoned(&mut self) {
        if let Some((change, from)) = self.writing.take() {
            self.mark_changed(change, from);
        }
    }

    /// Returns the new file contents and the kind of change, if anything changed since the last call. Report the
    /// outcome with [`LeaderEpochs::on_written`] or [`LeaderEpochs::on_write_abandoned`] before calling this again.
    pub(crate) fn take_dirty(&mut self) -> Option<(String, Change)> {
        self.writing = Some(self.changed.take()?);
        let (change, _) = self.writing?;
        let lines: Vec<_> =
            self.entries.iter().map(|(epoch, start)| format!("{epoch} {start}")).collect();
        Some((checkpoint::encode(lines.into_iter()), change))
    }
}

fn next_of(epoch: LeaderEpoch) -> LeaderEpoch {
    LeaderEpoch(epoch.0.saturating_add(1))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn epochs(entries: &[(i32, i64)]) -> LeaderEpochs {
        let mut epochs = LeaderEpochs::default();
        for &(epoch, start) in entries {
            epochs.assign(LeaderEpoch(epoch), Offset(start));
        }
        epochs
    }

    fn written(epochs: &mut LeaderEpochs) -> Option<String> {
        epochs.take_dirty().map(|(text, _)| text)
    }

    #[test]
    fn the_file_lists_epoch_and_start() {
        let mut epochs = epochs(&[(0, 0), (2, 10)]);
        assert_eq!(written(&mut epochs).as_deref(), Some("0\n2\n0 0\n2 10\n"));
        assert_eq!(epochs.take_dirty(), None);
        epochs.assign(LeaderEpoch(2), Offset(15));
        assert!(!epochs.is_dirty());
    }

    #[test]
    fn the_epoch_of_a_batch_overrides_the_checkpoint() {
        let file = [(0, 0), (5, 10), (6, 15)];
        let found = |batches: &[(i32, i64)]| {
            let mut epochs = epochs(&file);
            for &(epoch, offset) in batches {
                epochs.on_recovered_batch(LeaderEpoch(epoch), Offset(offset));
            }
            epochs.entries.iter().map(|(epoch, start)| (epoch.0, start.0)).collect::<Vec<_>>()
        };
        assert_eq!(found(&[(0, 3), (5, 12), (6, 15)]), file);
        assert_eq!(found(&[(2, 12)]), [(0, 0), (2, 12)], "what claims 12 is of another log");
        assert_eq!(found(&[(2, 8)]), [(0, 0), (2, 8), (5, 10), (6, 15)]);
        assert_eq!(found(&[(2, 8), (2, 12)]), [(0, 0), (2, 8)]);
        assert_eq!(found(&[(5, 9)]), [(0, 0), (5, 9), (6, 15)]);
        assert_eq!(found(&[(7, 12)]), [(0, 0), (5, 10), (7, 12)]);
        assert_eq!(found(&[(-1, 20)]), file, "an old format says nothing");
    }

    #[test]
    fn an_epoch_that_wrote_nothing_is_replaced() {
        let mut epochs = epochs(&[(0, 0), (1, 10), (3, 10)]);
        assert_eq!(written(&mut epochs).as_deref(), Some("0\n2\n0 0\n3 10\n"));
    }

    #[test]
    fn a_truncation_is_distinguished_from_a_new_entry() {
        let mut epochs = epochs(&[(1, 5), (3, 10)]);
        let changed = |epochs: &mut LeaderEpochs| epochs.take_dirty().map(|(_, change)| change);
        assert_eq!(changed(&mut epochs), Some(Change::Renewed));
        epochs.truncate_from_end(Offset(10));
        assert_eq!(changed(&mut epochs), Some(Change::Truncated));
        epochs.truncate_from_start(Offset(7));
        assert_eq!(changed(&mut epochs), Some(Change::Truncated));
        epochs.truncate_from_start(Offset(8));
        epochs.assign(LeaderEpoch(4), Offset(9));
        assert_eq!(changed(&mut epochs), Some(Change::Renewed), "it carries the cut with it");
        epochs.clear();
        assert_eq!(changed(&mut epochs), Some(Change::Renewed));
    }

    #[test]
    fn end_offsets_match_kafkas_cache() {
        let epochs = epochs(&[(1, 5), (3, 10), (4, 20)]);
        let ask = |epoch| {
            epochs
                .end_offset_for(LeaderEpoch(epoch), Offset(30))
                .map(|(epoch, offset)| (epoch.0, offset.0))
        };
        assert_eq!(ask(4), Some((4, 30)));
        assert_eq!(ask(3), Some((3, 20)));
        assert_eq!(ask(2), Some((1, 10)));
        assert_eq!(ask(0), Some((0, 5)));
        assert_eq!(ask(5), None);
        assert_eq!(ask(-1), None);
    }

    #[test]
    fn truncation_keeps_the_epoch_of_the_edge() {
        let mut epochs = epochs(&[(1, 5), (3, 10), (4, 20)]);
        epochs.truncate_from_end(Offset(20));
        epochs.truncate_from_start(Offset(7));
        assert_eq!(written(&mut epochs).as_deref(), Some("0\n2\n1 7\n3 10\n"));
        assert_eq!(epochs.epoch_for(Offset(9)), Some(LeaderEpoch(1)));
    }
}
