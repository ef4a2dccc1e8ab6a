//! Draws each partition's log as a strip, with the deliveries and processing of each record in each group below it.
//!
//! A cell per offset shows `■` for a record in the log, `□` for one of an aborted transaction, and `C` or `A` for the
//! marker that ends a transaction. For a group it shows `✗` for never, `1`, `2` for how often, and `·` for a record that
//! is not for it: before it began to read, or not committed. A long log shows only the offsets near something unusual,
//! and a log without any becomes one line.

use std::sync::Arc;

use retrial_checker::{Trial, Verdict};
use retrial_history::{
    ClientEvent, Event, Fate, Fates, FinalEvent, GroupSetup, History, LogChange, LoggedRecord,
    PositionReason, TransactionResult,
};
use retrial_model::{Entries, Entry, Ledgers, Model};
use retrial_plan::EffectKind;
use retrial_types::{Offset, SortedMap, SortedSet, TopicPartition};

use super::look::{Tone, pad, width_of};
use super::{Look, words};

/// Number of offsets shown on either side of a change.
const AROUND: i64 = 2;
/// A log of at most so many offsets is shown whole.
const SHORT: i64 = 24;
/// If all strips together take more lines than this, only those with something unusual are drawn, as far as there is
/// room.
const LINES: usize = 24;
/// So many logs that are not drawn have a line of their own.
const NAMED: usize = 6;

/// Returns all strips as text with colours; empty if the trial read no log back.
pub(crate) fn ledgers(trial: &Trial, look: &Look) -> String {
    let ledgers = Model::of(&trial.history).ledgers;
    let strips = strips(trial, &ledgers);
    let mut out = String::new();
    let lines: usize = strips.iter().map(Strip::lines).sum();
    let mut room = LINES;
    let mut plain = 0;
    for strip in &strips {
        let is_drawn = match strip.odd {
            // The first one is drawn, however long it is.
            true => room == LINES || strip.lines() <= room,
            false => lines <= LINES && strip.end.0 - strip.start.0 <= SHORT,
        };
        if is_drawn {
            strip.draw(look, &mut out);
            room = room.saturating_sub(strip.lines());
            continue;
        }
        if plain < NAMED {
            out.push_str(&strip.one_line());
        }
        plain += 1;
    }
    if plain > NAMED {
        let more = words::count(plain - NAMED, "more partition");
        out.push_str(&format!("    and {more}\n"));
    }
    // A strip ends in a blank line, but a log in one line does not.
    if !out.is_empty() && !out.ends_with("\n\n") {
        out.push('\n');
    }
    look.finish(out)
}

/// A row of counts below the log.
#[derive(Default)]
struct Row<'a> {
    name: String,
    /// Number of times, by offset; offsets without an entry are 0.
    counts: SortedMap<Offset, usize>,
    /// Text after the row.
    note: String,
    group: &'a str,
    /// The first offset that the group had to read.
    began: Offset,
    /// Offsets that are not for the group.
    others: SortedSet<Offset>,
}

struct Strip<'a> {
    partition: &'a TopicPartition,
    start: Offset,
    end: Offset,
    records: SortedMap<Offset, &'a LoggedRecord>,
    /// Records that are there twice, or after a later one of their producer. If there are any, the strip shows the
    /// records' own numbers.
    late: SortedSet<Offset>,
    /// The leader epoch that wrote each offset; empty if one epoch wrote all.
    epochs: SortedMap<Offset, i32>,
    /// Offsets of acknowledged records that are not there in the end.
    lost: SortedSet<Offset>,
    /// Markers, and records in transactions that are not committed.
    uncommitted: SortedMap<Offset, Uncommitted>,
    rows: Vec<Row<'a>>,
    /// True if any record is missing, repeated, late, or named by a verdict.
    odd: bool,
    /// Offsets that look different from the previous one.
    changes: SortedSet<Offset>,
}

/// An offset that consumers with `read_committed` do not get.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Uncommitted {
    Marker(TransactionResult),
    Record,
}

/// Returns the offsets of a log that are not for everyone.
fn uncommitted(fates: &Fates<'_>, partition: &TopicPartition) -> SortedMap<Offset, Uncommitted> {
    let mut found = SortedMap::new();
    for (batch, fate) in fates.batches(partition) {
        let kind = match (batch.marker, fate) {
            (Some(result), _) => Uncommitted::Marker(result),
            (None, Fate::Committed) => continue,
            (None, Fate::Aborted | Fate::Open) => Uncommitted::Record,
        };
        for offset in batch.base.0..=batch.last.0 {
            found.insert(Offset(offset), kind);
        }
    }
    found
}

fn strips<'a>(trial: &'a Trial, ledgers: &Ledgers<'_>) -> Vec<Strip<'a>> {
    let history = &trial.history;
    let mut committed: SortedMap<(&str, &TopicPartition), Option<Offset>> = SortedMap::new();
    for event in &history.events {
        if let Some(FinalEvent::Committed { group, partition, offset }) = event.kind.final_event() {
            committed.insert((group, partition), *offset);
        }
    }
    let accused = accused(trial);
    let lost = retrial_guarantees::lost_records(&Model::of(history));
    let began = beginnings(history);
    let fates = Fates::of(history);
    let mut strips = Vec::new();
    for event in &history.events {
        let Some(FinalEvent::Log { partition, start, end, records }) = event.kind.final_event()
        else {
            continue;
        };
        let groups = history.setup.groups.iter().filter(|(_, group)| {
            group.topics.iter().any(|topic| **topic == *partition.topic.as_str())
        });
        let mut strip = Strip {
            partition,
            start: *start,
            end: *end,
            records: records.iter().map(|record| (record.offset, record)).collect(),
            late: late(records),
            epochs: epochs(&history.events, partition),
            lost: lost.get(partition).cloned().unwrap_or_default(),
            uncommitted: uncommitted(&fates, partition),
            rows: Vec::new(),
            odd: false,
            changes: SortedSet::new(),
        };
        let groups: Vec<(&Arc<str>, &GroupSetup)> = groups.collect();
        for (name, group) in &groups {
            let entries = ledgers.group(name).and_then(|group| group.get(partition));
            let entries = entries.map(|entries| in_log(entries, &strip.records));
            let committed = committed.get(&(&***name, partition)).copied().flatten();
            if group.reader && entries.is_none() && committed.is_none() {
                continue;
            }
            let prefix = if groups.len() > 1 { format!("{name} ") } else { String::new() };
            let mut began = began.get(&(&***name, partition)).copied().unwrap_or_default();
            // If a verdict says that a group missed a record, the group had to read it.
            if let Some(first) = accused.get(partition).and_then(SortedSet::first)
                && !group.reader
            {
                began = began.min(*first);
            }
            let mut rows = rows(name, &prefix, group, entries.as_ref(), committed, began);
            let mut others = strip.uncommitted.clone();
            others.retain(|_, kind| group.read_committed || matches!(kind, Uncommitted::Marker(_)));
            let others: SortedSet<Offset> = others.keys().copied().collect();
            rows.iter_mut().for_each(|row| row.others.clone_from(&others));
            strip.rows.extend(rows);
        }
        strip.compare(&accused);
        strips.push(strip);
    }
    strips.sort_by_key(|strip| strip.partition);
    strips
}

/// Returns the offset at which each group began to read. A reset to the end does not count for a group, because the
/// group had to read the records before it. A reader chose its partitions and its start.
pub(super) fn beginnings(history: &History) -> SortedMap<(&str, &TopicPartition), Offset> {
    let mut began: SortedMap<(&str, &TopicPartition), Offset> = SortedMap::new();
    for event in &history.events {
        let Some(ClientEvent::PositionSet { partition, offset, why }) = event.kind.client() else {
            continue;
        };
        let mut groups = history.setup.groups.iter();
        let of_node = groups.find(|(_, group)| group.members.contains(&event.node));
        let Some((name, group)) = of_node else { continue };
        let missed = *why == PositionReason::ResetToLatest && !group.reader;
        let from = if missed { Offset(0) } else { *offset };
        began.entry((name, partition)).and_modify(|it| *it = from.min(*it)).or_insert(from);
    }
    began
}

/// Returns the records that verdicts name.
fn accused(trial: &Trial) -> SortedMap<&TopicPartition, SortedSet<Offset>> {
    let mut accused: SortedMap<&TopicPartition, SortedSet<Offset>> = SortedMap::new();
    for judgement in &trial.judgements {
        let Some(Verdict::Violated { violations }) = &judgement.verdict else { continue };
        for record in violations.iter().flat_map(|violation| &violation.records) {
            accused.entry(&record.partition).or_default().insert(record.offset);
        }
    }
    accused
}

/// Returns the leader epoch that wrote each offset, as found on a disk at the end.
fn epochs(events: &[Event], of: &TopicPartition) -> SortedMap<Offset, i32> {
    let found = events.iter().rev().find_map(|event| match event.kind.log() {
        Some((partition, LogChange::Found { batches })) if partition == of => Some(batches),
        _ => None,
    });
    let batches = found.map_or(&[][..], |batches| batches);
    let several = batches.windows(2).any(|pair| pair[0].epoch != pair[1].epoch);
    let batches = batches.iter().filter(|_| several);
    batches.flat_map(|b| (b.base.0..=b.last.0).map(|at| (Offset(at), b.epoch))).collect()
}

/// Returns the offsets of records that are there twice, or after a later one of the same producer.
pub(super) fn late(records: &[LoggedRecord]) -> SortedSet<Offset> {
    let mut highest: SortedMap<&str, u64> = SortedMap::new();
    let mut late = SortedSet::new();
    for record in records {
        let Some(id) = &record.id else { continue };
        if highest.get(&*id.producer).is_some_and(|highest| *highest >= id.number) {
            late.insert(record.offset);
        } else {
            highest.insert(&id.producer, id.number);
        }
    }
    late
}

/// Returns the entry of the record that each offset holds at the end, or held last.
fn in_log<'a>(
    entries: &'a Entries,
    records: &SortedMap<Offset, &LoggedRecord>,
) -> SortedMap<Offset, &'a Entry> {
    let mut found = SortedMap::new();
    for (offset, here) in entries {
        let entry = match records.get(offset) {
            Some(logged) => {
                here.iter().find(|entry| entry.record.is_none() || entry.record == logged.id)
            }
            None => here.last(),
        };
        found.extend(entry.map(|entry| (*offset, entry)));
    }
    found
}

/// Returns a number for each record that the group has received.
fn counts(
    entries: Option<&SortedMap<Offset, &Entry>>,
    count: fn(&Entry) -> usize,
) -> SortedMap<Offset, usize> {
    entries.into_iter().flatten().map(|(offset, entry)| (*offset, count(entry))).collect()
}

fn rows<'a>(
    name: &'a str,
    prefix: &str,
    group: &GroupSetup,
    entries: Option<&SortedMap<Offset, &Entry>>,
    committed: Option<Offset>,
    began: Offset,
) -> Vec<Row<'a>> {
    let processed = counts(entries, |entry| entry.processed.len());
    let effects = counts(entries, |entry| entry.effects.len());
    // Appended effects repeat the row above, unless a crash came between the two.
    let show_effect = group.effect != EffectKind::None && effects != processed;
    let mut shown = vec![("delivered", counts(entries, |entry| entry.delivered.len()))];
    if group.shows_work {
        shown.push(("processed", processed));
    }
    if show_effect {
        shown.push(("effect", effects));
    }
    let mut rows = Vec::new();
    for (what, counts) in shown {
        let label = format!("{prefix}{what}");
        rows.push(Row { name: label, counts, group: name, began, ..Row::default() });
    }
    let note = match committed {
        Some(offset) => format!("{name} committed {offset}"),
        None if group.reader || group.delivery_limit.is_some() => String::new(),
        None => format!("{name} committed nothing"),
    };
    rows.last_mut().expect("one row or more").note = note;
    rows
}

impl Strip<'_> {
    /// Returns the number of lines that it takes if its offsets fit on one.
    fn lines(&self) -> usize {
        let rare = [!self.late.is_empty(), !self.epochs.is_empty(), !self.lost.is_empty()];
        3 + self.rows.len() + rare.iter().filter(|it| **it).count()
    }

    /// Returns the offsets of the log, and after them those of lost acknowledged records.
    fn offsets(&self) -> impl Iterator<Item = Offset> + use<> {
        (self.start.0..self.shown_end().0).map(Offset)
    }

    fn shown_end(&self) -> Offset {
        self.lost.last().map_or(self.end, |last| self.end.max(*last + 1))
    }

    /// Finds the unusual offsets, and those where the strip changes.
    fn compare(&mut self, accused: &SortedMap<&TopicPartition, SortedSet<Offset>>) {
        let named = accused.get(self.partition);
        let mut before = None;
        for offset in self.offsets() {
            // Markers are in their places, and no group gets them.
            if matches!(self.uncommitted.get(&offset), Some(Uncommitted::Marker(_))) {
                continue;
            }
            let there = self.records.contains_key(&offset);
            let blamed =
                self.late.contains(&offset) || named.is_some_and(|named| named.contains(&offset));
            let counts: Vec<usize> = self.rows.iter().map(|row| row.count(offset)).collect();
            let epoch = self.epochs.get(&offset).copied();
            let lost = self.lost.contains(&offset);
            self.odd |= !there || blamed || lost || self.rows.iter().any(|row| row.is_odd(offset));
            let state = Some((there, blamed, lost, epoch, counts));
            if before.is_some() && before != state {
                self.changes.insert(offset);
            }
            before = state;
        }
    }

    /// Returns the line for a log without anything unusual.
    fn one_line(&self) -> String {
        let mut line =
            format!("    {}  {}", self.partition, words::count(self.records.len(), "record"));
        if self.end > self.start {
            line.push_str(&format!(", {}..{}", self.start, self.end.0 - 1));
        }
        let mut groups: SortedSet<String> = SortedSet::new();
        for row in &self.rows {
            groups.insert(match row.began > self.start {
                true => format!("{} (from {} on)", row.group, row.began),
                false => row.group.to_owned(),
            });
        }
        if !groups.is_empty() && self.end > self.start {
            let names: Vec<String> = groups.into_iter().collect();
            let shows_work = self.rows.iter().any(|row| row.name.ends_with("processed"));
            let done = if shows_work { "delivered and processed" } else { "delivered" };
            line.push_str(&format!("; each {done} once by {}", names.join(", ")));
        }
        line.push('\n');
        line
    }

    /// Returns the offsets to show; `None` stands for a gap.
    fn columns(&self) -> Vec<Option<Offset>> {
        let all: Vec<Offset> = self.offsets().collect();
        if self.shown_end().0 - self.start.0 <= SHORT {
            return all.into_iter().map(Some).collect();
        }
        let mut columns = Vec::new();
        for offset in all {
            let near = offset + -AROUND..=offset + AROUND;
            let is_near = self.changes.iter().any(|change| near.contains(change));
            if is_near || offset == self.start || offset + 1 == self.shown_end() {
                columns.push(Some(offset));
            } else if columns.last() != Some(&None) {
                columns.push(None);
            }
        }
        columns
    }

    fn draw(&self, look: &Look, out: &mut String) {
        let names = self.rows.iter().map(|row| width_of(&row.name));
        let label = names.chain([width_of(&self.partition.to_string()), 9]).max().unwrap_or(9) + 2;
        let cell = (self.shown_end().0 - 1).max(0).to_string().len() + 1;
        // Subtract the blanks before the label, and leave room for the notes at the end of the last piece.
        let room = look.width.saturating_sub(4 + label + 2);
        let columns = self.columns();
        if columns.is_empty() {
            out.push_str(&format!("    {}  empty, log-end {}\n\n", self.partition, self.end));
            return;
        }
        let pieces: Vec<&[Option<Offset>]> = columns.chunks((room / cell).max(8)).collect();
        for (index, piece) in pieces.iter().enumerate() {
            let is_last = index + 1 == pieces.len();
            self.draw_piece(&Piece { columns: piece, is_last, label, cell, look }, out);
        }
        out.push('\n');
    }

    fn draw_piece(&self, piece: &Piece<'_>, out: &mut String) {
        let name = self.partition.to_string();
        let bounds = match self.start.0 {
            0 => format!("log-end {}", self.end),
            start => format!("log-start {start}, log-end {}", self.end),
        };
        piece.line(&name, Tone::Strong, |offset| (offset.to_string(), Tone::Dim), &bounds, out);
        let has_aborted = self.uncommitted.values().any(|kind| *kind == Uncommitted::Record);
        let note = match (self.uncommitted.is_empty(), has_aborted) {
            (true, _) => "",
            (false, false) => "C ends a transaction",
            (false, true) => "□ is not committed; C and A end transactions",
        };
        piece.line("log", Tone::Plain, |offset| self.logged(offset), note, out);
        if !self.late.is_empty() {
            piece.line("record", Tone::Plain, |offset| self.number(offset), "", out);
        }
        if !self.epochs.is_empty() {
            piece.line("epoch", Tone::Plain, |offset| self.epoch(offset), "", out);
        }
        if !self.lost.is_empty() {
            let gone = format!("{} gone", words::count(self.lost.len(), "acknowledged record"));
            piece.line("acked", Tone::Plain, |offset| self.acked(offset), &gone, out);
        }
        for row in &self.rows {
            piece.line(&row.name, Tone::Plain, |offset| row.cell(offset), &row.note, out);
        }
    }

    /// Returns the sign for the record or marker at an offset.
    fn logged(&self, offset: Offset) -> (String, Tone) {
        let (sign, tone) = match self.uncommitted.get(&offset) {
            Some(Uncommitted::Marker(TransactionResult::Commit)) => ("C", Tone::Dim),
            Some(Uncommitted::Marker(TransactionResult::Abort)) => ("A", Tone::Dim),
            Some(Uncommitted::Record) => ("□", Tone::Doubt),
            None if self.records.contains_key(&offset) => ("■", Tone::Accent),
            None => ("·", Tone::Dim),
        };
        (sign.to_owned(), tone)
    }

    fn epoch(&self, offset: Offset) -> (String, Tone) {
        match self.epochs.get(&offset) {
            Some(epoch) => (epoch.to_string(), Tone::Plain),
            None => ("·".to_owned(), Tone::Dim),
        }
    }

    /// Returns the mark of an offset: whether the log still holds its acknowledged record.
    fn acked(&self, offset: Offset) -> (String, Tone) {
        match self.lost.contains(&offset) {
            true => ("✗".to_owned(), Tone::Bad),
            false => ("✓".to_owned(), Tone::Good),
        }
    }

    /// Returns the record's own number, marked if the record is late.
    fn number(&self, offset: Offset) -> (String, Tone) {
        let Some(id) = self.records.get(&offset).and_then(|record| record.id.as_ref()) else {
            return ("·".to_owned(), Tone::Dim);
        };
        let late = self.late.contains(&offset);
        (id.number.to_string(), if late { Tone::Bad } else { Tone::Plain })
    }
}

/// The part of a strip that fits beside the names on one page.
struct Piece<'a> {
    columns: &'a [Option<Offset>],
    is_last: bool,
    /// The width of the names.
    label: usize,
    /// The width of a cell.
    cell: usize,
    look: &'a Look,
}

impl Piece<'_> {
    /// Writes a line with a cell for each column. The last piece has the note.
    fn line(
        &self,
        name: &str,
        tone: Tone,
        cell: impl Fn(Offset) -> (String, Tone),
        note: &str,
        out: &mut String,
    ) {
        let mut text = format!("    {}", tone.paint(&pad(name, self.label)));
        for column in self.columns {
            let (word, tone) = column.map_or(("…".to_owned(), Tone::Dim), &cell);
            let missing = self.cell.saturating_sub(width_of(&word));
            text.push_str(&format!("{:missing$}{}", "", tone.paint(&word)));
        }
        if self.is_last && !note.is_empty() {
            let used = 4 + self.label + self.columns.len() * self.cell + 3 + width_of(note);
            // A note that does not fit gets a line of its own.
            let gap = match used <= self.look.width {
                true => " │ ".to_owned(),
                false => format!("\n{:1$}    │ ", "", self.label),
            };
            text.push_str(&format!("{gap}{note}"));
        }
        out.push_str(text.trim_end());
        out.push('\n');
    }
}

impl Row<'_> {
    fn count(&self, offset: Offset) -> usize {
        self.counts.get(&offset).copied().unwrap_or(0)
    }

    /// True if the record was counted more than once, or never although the group had to read it.
    fn is_odd(&self, offset: Offset) -> bool {
        match self.count(offset) {
            0 => offset >= self.began && !self.others.contains(&offset),
            count => count > 1,
        }
    }

    fn cell(&self, offset: Offset) -> (String, Tone) {
        match self.count(offset) {
            0 if !self.is_odd(offset) => ("·".to_owned(), Tone::Dim),
            0 => ("✗".to_owned(), Tone::Bad),
            1 => ("1".to_owned(), Tone::Plain),
            more => (more.to_string(), Tone::Doubt),
        }
    }
}
