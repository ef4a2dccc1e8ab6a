//! `replay --until`: the state of the cluster at one moment, with the same tables as the HTML page.

use std::{fmt, str::FromStr};

use retrial_history::{Event, EventId};
use retrial_model::Timelines;
use retrial_plan::Span;

use super::layout::{Tone, pad, width_of, wrap};
use super::picture::{Cell, Picture, Row, Table, picture};
use super::{Layout, Report, sentence::sentence, text, timeline};

/// A moment of a trial.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Moment {
    /// Virtual time in nanoseconds: `12.5s`, `800ms`.
    At(u64),
    /// Right after an event: `e212`.
    After(EventId),
}

/// Why a moment cannot be shown.
#[derive(PartialEq, Eq, Debug, thiserror::Error)]
#[allow(missing_docs, reason = "the messages describe the variants")]
pub enum MomentError {
    #[error("`{0}` is neither a time like 12.5s nor an event like e212")]
    Malformed(String),
    #[error("the trial has no event at {moment}: it has e0 to e{last}, and ends at {end}")]
    OutOfRange { moment: Moment, last: usize, end: Moment },
}

impl FromStr for Moment {
    type Err = MomentError;

    fn from_str(text: &str) -> Result<Self, MomentError> {
        if let Some(Ok(id)) = text.strip_prefix('e').map(str::parse) {
            return Ok(Moment::After(EventId(id)));
        }
        let time: Result<Span, _> = text.parse();
        let time = time.map_err(|_| MomentError::Malformed(text.to_owned()))?;
        Ok(Moment::At(u64::try_from(time.0.as_nanos()).unwrap_or(u64::MAX)))
    }
}

impl fmt::Display for Moment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Moment::At(nanos) => f.write_str(&text::time(*nanos)),
            Moment::After(id) => id.fmt(f),
        }
    }
}

/// Renders the timeline up to the moment, and the state of the cluster then. Fails if the trial has no event there.
pub fn moment(report: &Report, moment: Moment, layout: &Layout) -> Result<String, MomentError> {
    let trial = &report.trial;
    let events = &trial.history.events;
    let upto = match moment {
        Moment::At(nanos) => events.partition_point(|event| event.at <= nanos),
        Moment::After(id) => id.0 as usize + 1,
    };
    let last = events.get(..upto).and_then(<[Event]>::last).ok_or_else(|| {
        let last = events.len().saturating_sub(1);
        let end = Moment::At(events.last().map_or(0, |event| event.at));
        MomentError::OutOfRange { moment, last, end }
    })?;
    // Verdicts are dropped, because their evidence may lie after the moment.
    let mut before = Report { entries: Vec::new(), of_sweep: None, ..report.clone() };
    before.trial.history.events.truncate(upto);
    let mut out = timeline(&before, layout);
    let time = text::time(last.at);
    let head = format!("At {time}, after {}: {} {}", last.id, last.node, sentence(&last.kind));
    out.push('\n');
    for line in wrap(&head, layout.width) {
        out.push_str(&format!("{}\n", Tone::Strong.paint(&line)));
    }
    out.push('\n');
    machines(&Timelines::of(&before.trial.history), layout, &mut out);
    let picture = picture(report, usize::MAX);
    for (index, table) in picture.tables.iter().enumerate() {
        let rows = picture.after(last.id, index);
        if rows.iter().any(|row| !row.note.is_empty() || !row.cells.is_empty()) {
            draw(&picture, table, &rows, layout, &mut out);
        }
    }
    Ok(layout.finish(out))
}

/// Writes the latest state of each machine.
fn machines(timelines: &Timelines, layout: &Layout, out: &mut String) {
    let machines = timelines.machines.iter().filter(|(node, _)| ***node != *"trial");
    let machines = machines.filter_map(|(node, states)| Some((node, text::state(*states.now()?))));
    let machines: Vec<String> = machines.map(|(node, state)| format!("{node} {state}")).collect();
    for line in wrap(&machines.join(", "), layout.width.saturating_sub(4)) {
        out.push_str(&format!("    {line}\n"));
    }
}

/// Writes one table, with the same symbols as the tables at the end of a report.
fn draw(picture: &Picture, table: &Table, rows: &[Row], layout: &Layout, out: &mut String) {
    let head = format!("{}  {}", Tone::Strong.paint(&table.name), rows[0].note);
    out.push_str(&format!("\n    {}\n", head.trim_end()));
    let names = table.rows.iter().map(|row| match row.what {
        "log" => row.name.clone(),
        what => format!("{} {what}", row.name).trim_start().to_owned(),
    });
    let names: Vec<String> = names.collect();
    let label = names.iter().map(|name| width_of(name)).max().unwrap_or(0).max(6) + 2;
    let numbers = table.columns.iter().flatten().map(|number| number.to_string().len());
    let texts = rows[1..].iter().zip(&table.rows).map(|(row, head)| {
        let text =
            |at: usize| match (row.cells.get(at), row.records.get(at).and_then(Option::as_ref)) {
                (Some(Some(Cell::Key)), _) => head.texts[at].clone(),
                (Some(Some(Cell::Replicated | Cell::Acked)), Some(record)) => picture.label(record),
                (Some(Some(cell)), Some(record))
                    if ["log", "acknowledged"].contains(&head.what) && *cell != Cell::Deleted =>
                {
                    cell.symbol() + &picture.label(record)
                }
                (Some(Some(cell)), _) => cell.symbol(),
                _ => " ".to_owned(),
            };
        Vec::from_iter((0..table.columns.len()).map(text))
    });
    let texts = Vec::from_iter(texts);
    let cell =
        numbers.chain(texts.iter().flatten().map(|text| width_of(text))).max().unwrap_or(1) + 1;
    let space = (layout.width.saturating_sub(6 + label) / cell).max(4);
    let columns: Vec<usize> = (0..table.columns.len()).collect();
    for piece in columns.chunks(space) {
        let mut text = format!("      {}", pad("offset", label));
        for &at in piece {
            let number = table.columns[at].map_or("…".to_owned(), |number| number.to_string());
            text.push_str(&format!("{number:>cell$}"));
        }
        out.push_str(&format!("{}\n", Tone::Dim.paint(&text)));
        for ((name, row), texts) in names.iter().zip(&rows[1..]).zip(&texts) {
            let mut text = format!("      {}", pad(name, label));
            for &at in piece {
                text.push_str(&format!("{:>cell$}", texts[at]));
            }
            let used = width_of(&text) + 2 + width_of(&row.note);
            let is_last = piece.last() == columns.last();
            let note = match (row.note.is_empty() || !is_last, used <= layout.width) {
                (true, _) => String::new(),
                (false, true) => format!("  {}", row.note),
                (false, false) => format!("\n{:1$}{2}", "", 6 + label, row.note),
            };
            out.push_str(&format!("{text}{note}\n"));
        }
    }
    legend(rows, layout, out);
}

/// Writes a legend for the symbols that are not self-explanatory.
fn legend(rows: &[Row], layout: &Layout, out: &mut String) {
    let mut entries: Vec<String> = Vec::new();
    for cell in rows.iter().flat_map(|row| &row.cells).flatten() {
        let text = format!("{} {}", cell.symbol(), cell.meaning());
        let is_number = matches!(cell, Cell::Times(_));
        if !cell.meaning().is_empty() && !is_number && !entries.contains(&text) {
            entries.push(text);
        }
    }
    for line in wrap(&entries.join("; "), layout.width.saturating_sub(6)) {
        if !line.is_empty() {
            out.push_str(&format!("      {}\n", Tone::Dim.paint(&line)));
        }
    }
}
