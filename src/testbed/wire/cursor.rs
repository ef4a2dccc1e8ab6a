//! A consumer's position in one partition, and the evidence for why it moves.
//!
//! `seek()`, `pause()` and `poll()` send no request, and clients fetch ahead and discard what they fetched. So a fetch from
//! an unexpected offset gets a reason only if the wire has seen one:
//!
//! | the fetch | evidence | result |
//! |---|---|---|
//! | first of an assignment | the committed offset | `Committed` |
//! | first, or after "out of range" | an end of the log that it asked for, and no usable commit | a reset |
//! | first | it did not ask for the commit, or goes on within what it had fetched | `Seek` |
//! | later | another offset that it has just asked for | `Seek` or `LogTruncated` |
//! | back | the record there is not done, or its transaction was aborted | `Unhandled` |
//! | back | it began there before, and has since processed and committed that record | no reason: its polls are not monotone |
//! | any other | | uncertain |
//!
//! A client that falls back to a stale start offset looks like a program that replays its committed work from there, so such
//! a replay counts as not monotone too.

use std::collections::{BTreeMap, BTreeSet};

use retrial_history::{Delivery, PositionReason};
use retrial_types::Offset;

/// The number of looked-up offsets that are kept. Programs that watch their lag ask all the time.
const MOST_LOOKUPS: usize = 8;

#[derive(Default)]
pub(crate) struct Cursor {
    /// `None` until the first fetch of an assignment.
    position: Option<Position>,
    /// The connection of the last fetch.
    pub connection: Option<u64>,
    /// The position when the last assignment ended. Clients may keep the records that they had fetched.
    reached: Option<Offset>,
    /// The last committed offset that the consumer knows.
    committed: Option<Offset>,
    /// The highest offset that it has committed itself in this assignment.
    own_commit: Option<Offset>,
    /// The offsets at which it began to fetch in this assignment: after a move, or from another broker.
    starts: BTreeSet<Offset>,
    /// The evidence since its last move.
    hints: Hints,
    /// The records that it has received in this assignment; true for those that are done.
    received: BTreeMap<Offset, bool>,
    /// A response that did not fit the position when it came. The client may have kept it.
    late: Option<Fetched>,
}

#[derive(Default)]
struct Hints {
    /// True if it has asked for the committed offset.
    has_asked: bool,
    /// The offset in the response. A commit of its own may follow before it fetches.
    committed: Option<Offset>,
    /// The offsets that it has looked up, with the reason that each would be.
    lookups: Vec<(Offset, PositionReason)>,
    is_out_of_range: bool,
}

/// A client may go on from any offset in this range, which has only markers, aborted records and gaps.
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

/// Why a consumer fetches from another offset than its position.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Move {
    For(PositionReason),
    /// The application's `seek()` and a bug of the client look the same.
    Uncertain,
    /// It reads again what it has processed and committed.
    Unjustified,
}

/// The facts about a consumer that decide how its moves are read.
#[derive(Clone, Copy)]
pub(crate) struct Context {
    pub is_member: bool,
    /// True if the wire learns which of its records are done.
    pub shows_work: bool,
}

impl Cursor {
    pub(crate) fn has_position(&self) -> bool {
        self.position.is_some()
    }

    /// True if a fetch from this offset goes on where the last one ended.
    pub(crate) fn is_at(&self, offset: Offset) -> bool {
        self.position.is_some_and(|position| position.has(offset))
    }

    /// True if the consumer has no position yet, and has learnt this offset as one to begin with.
    pub(crate) fn may_begin_at(&self, offset: Offset) -> bool {
        !self.has_position() && (self.is_committed(offset) || self.lookup(offset).is_some())
    }

    fn is_committed(&self, offset: Offset) -> bool {
        [self.committed, self.hints.committed].contains(&Some(offset))
    }

    /// Returns the reason that the consumer's latest lookup of this offset would be.
    pub(crate) fn lookup(&self, offset: Offset) -> Option<PositionReason> {
        self.hints.lookups.iter().rfind(|(found, _)| *found == offset).map(|(_, why)| *why)
    }

    pub(crate) fn looked_up(&mut self, offset: Offset, why: PositionReason) {
        let lookups = &mut self.hints.lookups;
        lookups.retain(|known| *known != (offset, why));
        if lookups.len() == MOST_LOOKUPS {
            lookups.remove(0);
        }
        lookups.push((offset, why));
    }

    pub(crate) fn learnt_commit(&mut self, offset: Option<Offset>) {
        self.committed = offset;
        self.hints.has_asked = true;
        self.hints.committed = offset;
    }

    pub(crate) fn has_committed(&mut self, offset: Offset) {
        self.committed = Some(offset);
        self.own_commit = self.own_commit.max(Some(offset));
    }

    /// Notes the connection of a fetch, and returns that of the fetch before.
    pub(crate) fn fetches_on(&mut self, connection: u64, offset: Offset) -> Option<u64> {
        let before = self.connection.replace(connection);
        if before != Some(connection) && self.is_at(offset) {
            self.starts.insert(offset);
        }
        before
    }

    pub(crate) fn was_out_of_range(&mut self) {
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
        let has_asked = self.hints.has_asked;
        if self.is_committed(offset) {
            return Move::For(PositionReason::Committed);
        }
        let resets = if has_asked { !self.has_usable_commit() } else { !context.is_member };
        if let Some(why) = self.lookup(offset).filter(|_| resets) {
            return Move::For(why);
        }
        let has_fetched = self.committed <= Some(offset) && Some(offset) <= self.reached;
        let skips_nothing = self.committed.is_none() && offset == Offset(0);
        if !has_asked || has_fetched || skips_nothing {
            return Move::For(PositionReason::Seek);
        }
        Move::Uncertain
    }

    /// True if there is a commit, and it is within the ends of the log as far as the consumer knows them.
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
        if self.hints.has_asked && self.is_committed(offset) {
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

    /// Returns the records of a response that fits the position, and advances it. Keeps any other response.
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

    /// Returns the kept response if a fetch from this offset shows that the client has used it, without the records that
    /// it had received before.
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
