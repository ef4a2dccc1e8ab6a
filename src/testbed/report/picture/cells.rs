//! The states that a table cell can show.

use retrial_history::TransactionResult;

/// The state of one offset in a row, or of one record of a producer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Cell {
    /// Nothing yet.
    Empty,
    /// The log had the record and has deleted it.
    Deleted,
    /// In the log, below the high watermark.
    Replicated,
    /// In the log, at or above the high watermark.
    Written,
    /// In the log, but other replicas have a different record here.
    Differing,
    /// In a transaction that has not ended.
    Open,
    /// In an aborted transaction.
    Aborted,
    /// A transaction marker, which is never delivered to applications.
    Marker(TransactionResult),
    /// The record's key; the text is in the row's head.
    Key,
    /// In the log, after another copy of itself.
    Duplicate,
    /// In the log, after a record that its producer sent later.
    Late,
    /// Acknowledged to its producer.
    Acked,
    /// Acknowledged, but no longer in the leader's log.
    Lost,
    /// `send()` was called and has not completed.
    Sent,
    /// The send failed, or the producer exited before sending it.
    Failed,
    /// Not expected by this group, which started later or reads only committed records.
    Other,
    /// Delivered to a member, and not processed yet.
    Delivered,
    /// Processed this many times.
    Times(u8),
    /// Processed, although its transaction was aborted.
    Unwanted,
    /// The group moved past it without processing it.
    Missed,
}

impl Cell {
    /// Returns the letter that encodes the cell in the data of an HTML page.
    pub fn letter(self) -> char {
        match self {
            Cell::Empty => ' ',
            Cell::Deleted => '.',
            Cell::Replicated => 'c',
            Cell::Written => 'w',
            Cell::Differing => 'D',
            Cell::Open => 'o',
            Cell::Aborted => 'a',
            Cell::Marker(TransactionResult::Commit) => 'C',
            Cell::Marker(TransactionResult::Abort) => 'A',
            Cell::Key => 'r',
            Cell::Duplicate => 'p',
            Cell::Late => 'l',
            Cell::Acked => 'k',
            Cell::Lost => 'x',
            Cell::Sent => 's',
            Cell::Failed => 'f',
            Cell::Other => '-',
            Cell::Delivered => 'd',
            Cell::Times(times) => char::from(b'0' + times.min(9)),
            Cell::Unwanted => 'u',
            Cell::Missed => 'm',
        }
    }

    /// Returns the symbol in the terminal, the same as in the tables at the end of a report.
    pub(crate) fn symbol(self) -> String {
        let symbol = match self {
            Cell::Empty | Cell::Deleted | Cell::Other => "·",
            Cell::Replicated => "■",
            Cell::Written | Cell::Open => "+",
            Cell::Differing => "≠",
            Cell::Aborted => "□",
            Cell::Marker(TransactionResult::Commit) => "C",
            Cell::Marker(TransactionResult::Abort) => "A",
            // The table has the text.
            Cell::Key => "",
            Cell::Duplicate => "=",
            Cell::Late => "<",
            Cell::Acked => "✓",
            Cell::Lost | Cell::Missed | Cell::Failed => "✗",
            Cell::Sent | Cell::Delivered => "0",
            Cell::Times(times) => return times.to_string(),
            Cell::Unwanted => "1",
        };
        symbol.to_owned()
    }

    /// Returns the legend text; empty if the symbol is self-explanatory.
    pub fn meaning(self) -> &'static str {
        match self {
            Cell::Empty | Cell::Replicated | Cell::Acked | Cell::Other | Cell::Key => "",
            Cell::Times(0 | 1) => "",
            Cell::Deleted => "deleted",
            Cell::Written => "above the high watermark",
            Cell::Differing => "differs between replicas",
            Cell::Open => "in an open transaction",
            Cell::Aborted => "aborted",
            Cell::Marker(TransactionResult::Commit) => "the commit marker of a transaction",
            Cell::Marker(TransactionResult::Abort) => "the abort marker of a transaction",
            Cell::Duplicate => "a duplicate",
            Cell::Late => "out of order",
            Cell::Lost => "acknowledged, and lost",
            Cell::Sent => "sent, no response yet",
            Cell::Failed => "never acknowledged",
            Cell::Delivered => "delivered, not processed yet",
            Cell::Times(_) => "processed more than once",
            Cell::Unwanted => "delivered, although it was aborted",
            Cell::Missed => "never processed",
        }
    }

    /// True if something went wrong with the record.
    pub(super) fn is_damage(self) -> bool {
        use Cell::{Differing, Duplicate, Failed, Late, Lost, Missed, Times, Unwanted};
        matches!(
            self,
            Lost | Missed | Failed | Unwanted | Late | Duplicate | Differing | Times(2..)
        )
    }
}
