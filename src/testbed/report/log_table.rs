//! The tables at the end of a terminal report: each partition's final log, and how often each group received and
//! processed each record.
//!
//! There is one column per offset. The log row shows `■` for a record, `□` for a record of an aborted transaction, and
//! `C` or `A` for a commit or abort marker. A group's rows show a count, `✗` for never, `?` for not observed, and `·`
//! for a record that the group was not expected to read (before its start, or not committed). A long log shows only the
//! offsets near an anomaly, and a log without any is reduced to one line.
//!
//! Unlike `picture`, which follows each replica over time, this shows the log as it was read back, with leader epochs
//! and delivery counts.

use retrial_history::{LogChange, TransactionResult};
use retrial_model::Model;
use retrial_types::{Offset, SortedMap, SortedSet, TopicPartition};

use super::layout::{Tone, pad, width_of};
use super::records::{Reader, Records, Times, Transaction, partitions};
use super::{Layout, Report, text};

/// Number of offsets shown on either side of a change.
const AROUND: i64 = 2;
/// A log with at most this many offsets is shown in full.
const SHORT: i64 = 24;
/// If all tables together need more lines than this, only those with an anomaly are drawn, as far as they fit.
const LINES: usize = 24;
/// At most this many of the logs without a table get a summary line.
const NAMED: usize = 6;

/// Renders all tables, with colours. Returns an empty string if the trial read no log back.
pub(crate) fn log_tables(report: &Report, model: &Model<'_>, layout: &Layout) -> String {
    let mut partitions = partitions(report, model);
    partitions.sort_by(|one, other| one.partition.cmp(&other.partition));
    let tables: Vec<LogTable> =
        partitions.iter().filter_map(|it| LogTable::new(model, it)).collect();
    let mut out = String::new();
    let lines: usize = tables.iter().map(LogTable::lines).sum();
    let mut space = LINES;
    let mut plain = 0;
    for table in &tables {
        let is_drawn = match table.has_anomaly {
            // The first one is drawn, however long it is.
            true => space == LINES || table.lines() <= space,
            false => lines <= LINES && table.end.0 - table.start.0 <= SHORT,
        };
        if is_drawn {
            table.draw(layout, &mut out);
            space = space.saturating_sub(table.lines());
            continue;
        }
        if plain < NAMED {
            out.push_str(&table.one_line());
        }
        plain += 1;
    }
    if plain > NAMED {
        let more = text::count(plain - NAMED, "more partition");
        out.push_str(&format!("    and {more}\n"));
    }
    // A table ends with a blank line, but a summary line does not.
    if !out.is_empty() && !out.ends_with("\n\n") {
        out.push('\n');
    }
    layout.finish(out)
}

/// A row of counts below the log.
struct Row<'a> {
    name: String,
    reader: &'a Reader<'a>,
    times: &'a Times,
    /// False if the absence of an event does not prove that the record was not handled.
    is_certain: bool,
    /// Text after the row.
    note: String,
}

struct LogTable<'a> {
    records: &'a Records<'a>,
    start: Offset,
    end: Offset,
    /// The leader epoch that wrote each offset; empty if one epoch wrote all.
    epochs: SortedMap<Offset, i32>,
    rows: Vec<Row<'a>>,
    /// True if any record is missing, duplicated, out of order, or named by a verdict.
    has_anomaly: bool,
    /// Offsets that look different from the previous one.
    changes: SortedSet<Offset>,
}

/// Returns the leader epoch that wrote each offset, as found on a disk at the end.
fn epochs(model: &Model<'_>, of: &TopicPartition) -> SortedMap<Offset, i32> {
    let found = model.events_of_partition(of, ..).rev().find_map(|event| match event.kind.log() {
        Some((_, LogChange::Found { batches })) => Some(batches),
        _ => None,
    });
    let batches = found.map_or(&[][..], |batches| batches);
    let several = batches.windows(2).any(|pair| pair[0].epoch != pair[1].epoch);
    let batches = batches.iter().filter(|_| several);
    batches.flat_map(|b| (b.base.0..=b.last.0).map(|at| (Offset(at), b.epoch))).collect()
}

/// Returns the rows of a group; none for a reader that did not use the partition.
fn rows<'a>(model: &Model<'_>, records: &Records<'_>, reader: &'a Reader<'a>) -> Vec<Row<'a>> {
    let Reader { group, setup, .. } = *reader;
    let committed = model.final_commits.get(&(group, &records.partition)).and_then(|it| it.1);
    if setup.reader && reader.delivered.is_empty() && committed.is_none() {
        return Vec::new();
    }
    let prefix = if records.readers.len() > 1 { format!("{group} ") } else { String::new() };
    let kinds = [
        ("delivered", Some(&reader.delivered)),
        ("processed", setup.shows_work.then_some(&reader.processed)),
        ("effect", reader.effects.as_ref()),
    ];
    let rows = kinds.into_iter().filter_map(|(what, times)| {
        let is_certain = reader.is_certain || what == "delivered";
        Some(Row {
            name: format!("{prefix}{what}"),
            reader,
            times: times?,
            is_certain,
            note: String::new(),
        })
    });
    let mut rows: Vec<Row> = rows.collect();
    rows.last_mut().expect("one row or more").note = match committed {
        Some(offset) => format!("{group} committed {offset}"),
        None if setup.reader || setup.delivery_limit.is_some() => String::new(),
        None => format!("{group} committed nothing"),
    };
    rows
}

impl<'a> LogTable<'a> {
    /// Returns `None` if the log was not read back.
    fn new(model: &Model<'_>, records: &'a Records<'a>) -> Option<Self> {
        let log = records.log?;
        let mut table = LogTable {
            records,
            start: log.start,
            end: log.end,
            epochs: epochs(model, &records.partition),
            rows: records.readers.iter().flat_map(|reader| rows(model, records, reader)).collect(),
            has_anomaly: false,
            changes: SortedSet::new(),
        };
        table.find_changes();
        Some(table)
    }

    /// Returns the height of the table, assuming that its columns do not wrap.
    fn lines(&self) -> usize {
        let rare = [self.has_numbers(), !self.epochs.is_empty(), !self.records.lost.is_empty()];
        3 + self.rows.len() + rare.iter().filter(|it| **it).count()
    }

    /// Returns the offsets of the log, and after them those of lost acknowledged records.
    fn offsets(&self) -> impl Iterator<Item = Offset> + use<> {
        (self.start.0..self.shown_end().0).map(Offset)
    }

    fn shown_end(&self) -> Offset {
        self.records.lost.last().map_or(self.end, |last| self.end.max(*last + 1))
    }

    /// Finds the anomalous offsets, and those that look different from their predecessor.
    fn find_changes(&mut self) {
        let mut before = None;
        for offset in self.offsets() {
            // Transaction markers are never delivered, so their counts mean nothing.
            if self.records.is_marker(offset) {
                continue;
            }
            let there = self.records.at(offset).is_some();
            let blamed =
                self.records.late.contains(&offset) || self.records.named.contains(&offset);
            let counts: Vec<usize> = self.rows.iter().map(|row| row.count(offset)).collect();
            let epoch = self.epochs.get(&offset).copied();
            let lost = self.records.lost.contains(&offset);
            self.has_anomaly |=
                !there || blamed || lost || self.rows.iter().any(|row| row.is_anomalous(offset));
            let state = Some((there, blamed, lost, epoch, counts));
            if before.is_some() && before != state {
                self.changes.insert(offset);
            }
            before = state;
        }
    }

    /// Returns the one-line summary of a log.
    fn one_line(&self) -> String {
        let mut line = format!(
            "    {}  {}",
            self.records.partition,
            text::count(self.records.logged().len(), "record")
        );
        if self.end > self.start {
            line.push_str(&format!(", {}..{}", self.start, self.end.0 - 1));
        }
        let mut groups: SortedSet<String> = SortedSet::new();
        for row in &self.rows {
            groups.insert(match row.reader.began > self.start {
                true => format!("{} (from {} on)", row.reader.group, row.reader.began),
                false => row.reader.group.to_owned(),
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

    /// Returns the offsets to show; `None` marks a gap.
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

    fn draw(&self, layout: &Layout, out: &mut String) {
        let names = self.rows.iter().map(|row| width_of(&row.name));
        let label =
            names.chain([width_of(&self.records.partition.to_string()), 9]).max().unwrap_or(9) + 2;
        let columns = self.columns();
        let texts = columns.iter().flatten().flat_map(|&offset| {
            let counts = self.rows.iter().map(move |row| row.cell(offset));
            let numbers = self.has_numbers().then(|| [self.number(offset), self.lost(offset)]);
            counts.chain(numbers.into_iter().flatten()).chain([self.epoch(offset)])
        });
        let widest = texts.map(|(text, _)| width_of(&text)).max().unwrap_or(0);
        let cell = (self.shown_end().0 - 1).max(0).to_string().len().max(widest) + 1;
        // Subtract the indent, the row labels and a margin.
        let space = layout.width.saturating_sub(4 + label + 2);
        if columns.is_empty() {
            out.push_str(&format!(
                "    {}  empty, log-end {}\n\n",
                self.records.partition, self.end
            ));
            return;
        }
        let pieces: Vec<&[Option<Offset>]> = columns.chunks((space / cell).max(8)).collect();
        for (index, piece) in pieces.iter().enumerate() {
            let is_last = index + 1 == pieces.len();
            self.draw_piece(&Piece { columns: piece, is_last, label, cell, layout }, out);
        }
        out.push('\n');
    }

    fn draw_piece(&self, piece: &Piece<'_>, out: &mut String) {
        let name = self.records.partition.to_string();
        let bounds = match self.start.0 {
            0 => format!("log-end {}", self.end),
            start => format!("log-start {start}, log-end {}", self.end),
        };
        piece.line(&name, Tone::Strong, |offset| (offset.to_string(), Tone::Dim), &bounds, out);
        let transactions = &self.records.transactions;
        let has_aborted = transactions.keys().any(|offset| self.records.is_aborted(*offset));
        let note = match (transactions.is_empty(), has_aborted) {
            (true, _) => "",
            (false, false) => "C ends a transaction",
            (false, true) => "□ is aborted or open; C and A end transactions",
        };
        piece.line("log", Tone::Plain, |offset| self.logged(offset), note, out);
        if self.has_numbers() {
            let note = "by number";
            piece.line("record", Tone::Plain, |offset| self.number(offset), note, out);
        }
        if !self.epochs.is_empty() {
            piece.line("epoch", Tone::Plain, |offset| self.epoch(offset), "", out);
        }
        if !self.records.lost.is_empty() {
            let lost = self.records.lost.iter().flat_map(|offset| self.records.lost_at(*offset));
            let note = format!("{} lost", text::count(lost.count(), "acknowledged record"));
            piece.line("lost", Tone::Plain, |offset| self.lost(offset), &note, out);
        }
        for row in &self.rows {
            piece.line(&row.name, Tone::Plain, |offset| row.cell(offset), &row.note, out);
        }
    }

    /// Returns the symbol for the record or marker at an offset.
    fn logged(&self, offset: Offset) -> (String, Tone) {
        let (symbol, tone) = match self.records.transaction(offset) {
            Some(Transaction::Marker(TransactionResult::Commit)) => ("C", Tone::Dim),
            Some(Transaction::Marker(TransactionResult::Abort)) => ("A", Tone::Dim),
            Some(Transaction::Aborted) => ("□", Tone::Warning),
            _ if self.records.at(offset).is_some() => ("■", Tone::Accent),
            _ => ("·", Tone::Dim),
        };
        (symbol.to_owned(), tone)
    }

    fn epoch(&self, offset: Offset) -> (String, Tone) {
        match self.epochs.get(&offset) {
            Some(epoch) => (epoch.to_string(), Tone::Plain),
            None => ("·".to_owned(), Tone::Dim),
        }
    }

    /// True if the offsets alone would not tell a record from its duplicate or its replacement.
    fn has_numbers(&self) -> bool {
        !self.records.late.is_empty() || !self.records.lost.is_empty()
    }

    /// Returns the number of the first acknowledged record that was lost at this offset.
    fn lost(&self, offset: Offset) -> (String, Tone) {
        match self.records.lost_at(offset).next() {
            Some(record) => (record.number.to_string(), Tone::Bad),
            None => ("·".to_owned(), Tone::Dim),
        }
    }

    /// Returns the number that the producer gave the record, highlighted if it is duplicated or out of order.
    fn number(&self, offset: Offset) -> (String, Tone) {
        let Some(id) = self.records.at(offset).and_then(|record| record.id.as_ref()) else {
            return ("·".to_owned(), Tone::Dim);
        };
        let late = self.records.late.contains(&offset);
        (id.number.to_string(), if late { Tone::Bad } else { Tone::Plain })
    }
}

/// The columns of a table that fit on one line.
struct Piece<'a> {
    columns: &'a [Option<Offset>],
    is_last: bool,
    /// The width of the row labels.
    label: usize,
    /// The width of a cell.
    cell: usize,
    layout: &'a Layout,
}

impl Piece<'_> {
    /// Writes one row. The note is shown only in the last piece.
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
            let gap = match used <= self.layout.width {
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
        self.times.get(&offset).map_or(0, Vec::len)
    }

    /// True if the count is above one, or zero although the group was expected to read the record.
    fn is_anomalous(&self, offset: Offset) -> bool {
        match self.count(offset) {
            0 => self.reader.expected.contains(&offset),
            count => count > 1,
        }
    }

    fn cell(&self, offset: Offset) -> (String, Tone) {
        match self.count(offset) {
            0 if !self.is_anomalous(offset) => ("·".to_owned(), Tone::Dim),
            0 if !self.is_certain => ("?".to_owned(), Tone::Warning),
            0 => ("✗".to_owned(), Tone::Bad),
            1 => ("1".to_owned(), Tone::Plain),
            more => (more.to_string(), Tone::Warning),
        }
    }
}
