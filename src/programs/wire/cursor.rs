//! A consumer's position in one partition, and the evidence for why it moves.
//!
//! `seek()`, `pause()` and `poll()` send no request, and clients prefetch records that they may later discard. So a
//! fetch from an unexpected offset is given a reason only if the traffic shows one:
//!
//! | fetch | evidence | result |
//! |---|---|---|
//! | first of an assignment | it is at the committed offset | `Committed` |
//! | first, or after "out of range" | it is at a log end that was looked up, and there is no usable commit | a reset |
//! | first | the commit was not fetched, or the offset is within what was prefetched | `Seek` |
//! | later | the offset was just looked up | `Seek` or `LogTruncated` |
//! | backwards | the record there is unprocessed, or its transaction was aborted | `Unhandled` |
//! | backwards | an earlier start offset, whose record is processed and committed | none: polls are not monotonic |
//! | any other | | uncertain |
//!
//! A client that falls back to a stale start offset is indistinguishable from a program that replays its committed work
//! from there, so such a replay also counts as not monotonic.

use std::collections::{BTreeMap, BTreeSet};

use retrial_history::{Delivery, PositionReason};
use retrial_types::Offset;

/// The number of looked-up offsets that are kept. Programs that monitor their lag look up offsets constantly.
const MAX_LOOKUPS: usize = 8;

#[derive(Default)]
pub(crate) struct Cursor {
    /// `None` until the first fetch of an assignment.
    position: Option<Position>,
    /// The connection of the last fetch.
    pub connection: Option<u64>,
    /// The position when the last assignment ended. Clients may keep their prefetched records.
    reached: Option<Offset>,
    /// The last committed offset that the consumer knows.
    committed: Option<Offset>,
    /// The highest offset that it has committed itself in this assignment.
    own_commit: Option<Offset>,
    /// The offsets at which it started fetching in this assignment: after a move, or on a new connection.
    starts: BTreeSet<Offset>,
    /// The evidence since its last move.
    hints: Hints,
    /// The records received in this assignment; true for those that have been processed.
    received: BTreeMap<Offset, bool>,
    /// A response that did not match the position when it arrived. The client may have kept it.
    late: Option<Fetched>,
}

#[derive(Default)]
struct Hints {
    /// True if it has fetched the committed offset.
    has_fetched_commit: bool,
    /// The offset in that response. The consumer may commit another one before it fetches records.
    committed: Option<Offset>,
    /// The offsets that it has looked up, each with the reason that a move to it would get.
    lookups: Vec<(Offset, PositionReason)>,
    is_out_of_range: bool,
}

/// A client may continue from any offset in this range, which holds only markers, aborted records and gaps.
#[derive(Clone, Copy)]
struct Position {
    after_records: Offset,
    after_batches: Offset,
}

impl Position {
    fn has(self, offset: Offset) -> bool {
        (self.after_records..=self.after_batches).contains(&offset)
    }
}

/// The records of one partition in a fetch response.
pub(crate) struct Fetched {
    /// The offset in the request.
    pub from: Offset,
    /// The offset after the last batch.
    pub next: Offset,
    pub records: Vec<Delivery>,
}

impl Fetched {
    fn end(&self) -> Position {
        let after_records = self.records.last().map_or(self.from, |last| last.offset + 1);
        Position { after_records, after_batches: self.next }
    }
}

/// Why a consumer fetches from an offset other than its position.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Move {
    For(PositionReason),
    /// A `seek()` by the application cannot be distinguished from a client bug.
    Uncertain,
    /// It rereads records that it has processed and committed.
    Unjustified,
}

/// The facts about a consumer that determine how its moves are interpreted.
#[derive(Clone, Copy)]
pub(crate) struct Context {
    pub is_member: bool,
    /// True if effects reveal which of its records have been processed.
    pub shows_work: bool,
}

impl Cursor {
    pub(crate) fn has_position(&self) -> bool {
        self.position.is_some()
    }

    /// True if a fetch from this offset continues where the last one ended.
    pub(crate) fn is_at(&self, offset: Offset) -> bool {
        self.position.is_some_and(|position| position.has(offset))
    }

    /// True if the consumer has no position yet, and has obtained this offset as a possible start.
    pub(crate) fn may_begin_at(&self, offset: Offset) -> bool {
        !self.has_position() && (self.is_committed(offset) || self.lookup(offset).is_some())
    }

    fn is_committed(&self, offset: Offset) -> bool {
        [self.committed, self.hints.committed].contains(&Some(offset))
    }

    /// Returns the reason implied by the consumer's latest lookup of this offset.
    pub(crate) fn lookup(&self, offset: Offset) -> Option<PositionReason> {
        self.hints.lookups.iter().rfind(|(found, _)| *found == offset).map(|(_, why)| *why)
    }

    pub(crate) fn record_lookup(&mut self, offset: Offset, why: PositionReason) {
        let lookups = &mut self.hints.lookups;
        lookups.retain(|known| *known != (offset, why));
        if lookups.len() == MAX_LOOKUPS {
            lookups.remove(0);
        }
        lookups.push((offset, why));
    }

    pub(crate) fn on_commit_fetched(&mut self, offset: Option<Offset>) {
        self.committed = offset;
        self.hints.has_fetched_commit = true;
        self.hints.committed = offset;
    }

    pub(crate) fn on_commit(&mut self, offset: Offset) {
        self.committed = Some(offset);
        self.own_commit = self.own_commit.max(Some(offset));
    }

    /// Records the connection of a fetch, and returns that of the previous fetch.
    pub(crate) fn on_fetch(&mut self, connection: u64, offset: Offset) -> Option<u64> {
        let before = self.connection.replace(connection);
        if before != Some(connection) && self.is_at(offset) {
            self.starts.insert(offset);
        }
        before
    }

    pub(crate) fn on_out_of_range(&mut self) {
        self.hints.is_out_of_range = true;
    }

    pub(crate) fn finish(&mut self, offset: Offset) {
        self.received.entry(offset).and_modify(|is_done| *is_done = true);
    }

    pub(crate) fn undo_work(&mut self) {
        self.received.values_mut().for_each(|is_done| *is_done = false);
    }

    /// Ends the assignment.
    pub(crate) fn revoke(&mut self) {
        *self = Cursor {
            reached: self.position.map(|it| it.after_batches).or(self.reached),
            committed: self.committed,
            connection: self.connection,
            late: self.late.take(),
            ..Cursor::default()
        };
    }

    /// Moves the position, and returns why the consumer did so.
    pub(crate) fn move_to(&mut self, offset: Offset, context: Context) -> Move {
        let why = match self.position {
            None => self.why_begun(offset, context),
            Some(position) => self.why_moved(position, offset, context),
        };
        self.position = Some(Position { after_records: offset, after_batches: offset });
        self.starts.insert(offset);
        self.hints = Hints::default();
        why
    }

    fn why_begun(&self, offset: Offset, context: Context) -> Move {
        let has_fetched_commit = self.hints.has_fetched_commit;
        if self.is_committed(offset) {
            return Move::For(PositionReason::Committed);
        }
        let resets =
            if has_fetched_commit { !self.has_usable_commit() } else { !context.is_member };
        if let Some(why) = self.lookup(offset).filter(|_| resets) {
            return Move::For(why);
        }
        let has_fetched = self.committed <= Some(offset) && Some(offset) <= self.reached;
        let skips_nothing = self.committed.is_none() && offset == Offset(0);
        if !has_fetched_commit || has_fetched || skips_nothing {
            return Move::For(PositionReason::Seek);
        }
        Move::Uncertain
    }

    /// True if there is a committed offset, and it is within the log bounds that the consumer has looked up.
    fn has_usable_commit(&self) -> bool {
        self.hints.committed.is_some_and(|committed| {
            self.hints.lookups.iter().all(|(end, why)| match why {
                PositionReason::ResetToEarliest => *end <= committed,
                PositionReason::ResetToLatest => committed <= *end,
                _ => true,
            })
        })
    }

    fn why_moved(&self, position: Position, offset: Offset, context: Context) -> Move {
        let lookup = self.lookup(offset);
        if let Some(why) = lookup.filter(|why| !why.is_reset() || self.hints.is_out_of_range) {
            return Move::For(why);
        }
        if self.hints.has_fetched_commit && self.is_committed(offset) {
            return Move::For(PositionReason::Seek);
        }
        let is_back = offset < position.after_records;
        match self.received.range(offset..).next().filter(|_| is_back && context.shows_work) {
            Some((again, true))
                if self.own_commit > Some(*again) && self.starts.contains(&offset) =>
            {
                Move::Unjustified
            }
            Some((_, false)) => Move::For(PositionReason::Unhandled),
            _ if lookup.is_some() => Move::For(PositionReason::Seek),
            _ => Move::Uncertain,
        }
    }

    /// If the response matches the position, advances the position and returns the records. Otherwise keeps the
    /// response.
    pub(crate) fn receive(&mut self, mut fetched: Fetched) -> Vec<Delivery> {
        if !self.is_at(fetched.from) {
            match &mut self.late {
                Some(late) if late.end().has(fetched.from) => {
                    late.next = fetched.next;
                    late.records.append(&mut fetched.records);
                }
                _ if fetched.next > fetched.from => self.late = Some(fetched),
                _ => {}
            }
            return Vec::new();
        }
        let mut end = fetched.end();
        if let Some(before) = self.position.filter(|_| fetched.records.is_empty()) {
            end = Position { after_batches: before.after_batches.max(end.after_batches), ..before };
        }
        self.position = Some(end);
        self.received.extend(fetched.records.iter().map(|record| (record.offset, false)));
        fetched.records
    }

    /// Returns the kept response, minus records already received, if a fetch from this offset shows that the client
    /// used it.
    pub(crate) fn take_late(&mut self, offset: Offset) -> Option<Fetched> {
        let mut late = self.late.take().filter(|late| late.end().has(offset))?;
        match self.position {
            None => (!self.may_begin_at(offset)).then_some(late),
            Some(Position { after_batches, .. }) => {
                let overlaps = (late.from..offset).contains(&after_batches);
                late.from = after_batches;
                late.records.retain(|record| record.offset >= after_batches);
                overlaps.then_some(late)
            }
        }
    }
}
