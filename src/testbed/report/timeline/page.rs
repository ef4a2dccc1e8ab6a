//! Lays out the timeline: the header, one column per machine, narration and gaps.

use std::sync::Arc;

use retrial_history::{EventId, NodeName};
use retrial_model::Timelines;
use retrial_types::SortedMap;
use retrial_verdicts::Trial;

use super::super::layout::{Tone, pad, width_of, wrap};
use super::super::{Layout, Report, text};
use super::fold::{choose, merge_bursts};
use super::line::{NOTE, Status, TimelineEntry, Weight};

/// The width of the time column, including padding.
const TIME: usize = 13;
/// The minimum width of the text. To keep it, the machine columns are narrowed or dropped.
const MIN_TEXT: usize = 40;
/// Width of a cell with a word in it.
const WORD: usize = 10;
/// The maximum width of narration.
const SAY: usize = 78;
/// A gap of at least this long between events is marked, in nanoseconds.
const SILENCE: u64 = 2_000_000_000;

/// How the machines are shown.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Columns {
    /// One column for each, with a word for the acting machine.
    Words,
    /// One column for each, with status symbols only; the text names the acting machine.
    Symbols,
    /// No columns: too many machines for the page.
    None,
}

struct Page<'a> {
    layout: &'a Layout,
    machines: Vec<NodeName>,
    columns: Columns,
    widths: Vec<usize>,
    status: SortedMap<NodeName, Status>,
    out: String,
}

/// A line of the timeline, independent of any layout.
#[allow(missing_docs)]
pub struct Line {
    /// The first event that it covers.
    pub event: EventId,
    /// Virtual time of that event, and of the last one, in nanoseconds.
    pub at: u64,
    pub until: u64,
    pub node: NodeName,
    /// `poll`, `✗ CRASH`
    pub word: String,
    pub text: String,
    /// True if something goes wrong here.
    pub is_bad: bool,
}

impl Line {
    /// Returns the line with its machine.
    pub fn whole(&self) -> String {
        format!("{} {} {}", self.node, self.word, self.text).trim_end().to_owned()
    }
}

/// Returns all lines of the timeline, in order, but for those that have only narration.
pub fn timeline_lines(report: &Report, timelines: &Timelines) -> Vec<Line> {
    let lines = merge_bursts(super::build::lines(&report.trial, timelines, report.narration_end));
    let visible =
        lines.into_iter().filter(|line| line.weight != Weight::Silent && line.word != NOTE);
    visible
        .map(|line| Line {
            event: line.first,
            at: line.at,
            until: line.until,
            node: line.node,
            word: line.word,
            text: line.text,
            is_bad: line.tone == Tone::Bad,
        })
        .collect()
}

/// Renders the timeline with colours. The text ends with a newline.
pub fn timeline(report: &Report, layout: &Layout) -> String {
    timeline_of(report, &Timelines::of(&report.trial.history), layout)
}

/// Like [`timeline`], for a trial whose timelines exist already.
pub(crate) fn timeline_of(report: &Report, timelines: &Timelines, layout: &Layout) -> String {
    let lines = super::build::lines(&report.trial, timelines, report.narration_end);
    layout.finish(lay_out(report, &merge_bursts(lines), layout))
}

fn lay_out(report: &Report, lines: &[TimelineEntry], layout: &Layout) -> String {
    let mut page = Page::new(&report.trial, lines, layout);
    page.header();
    let shown = choose(report, lines, &|line| page.height(line));
    let visible = lines.iter().zip(&shown);
    let all = visible.filter(|(line, shown)| !**shown && line.weight != Weight::Silent).count();
    let mut last = None;
    let mut omitted = 0;
    for (line, shown) in lines.iter().zip(shown) {
        if let Some(status) = line.becomes {
            page.status.insert(line.node.clone(), status);
        }
        if line.weight == Weight::Silent {
            continue;
        }
        if !shown {
            omitted += 1;
            last = Some(line.until);
            continue;
        }
        if omitted > 0 {
            page.note(&format!("⋮ {} omitted", text::count(omitted, "line")));
            omitted = 0;
        } else if let Some(silence) = last.and_then(|last| line.at.checked_sub(last))
            && silence >= SILENCE
        {
            page.note(&format!("⋮ {:.1} s", silence as f64 / 1e9));
        }
        page.line(line);
        last = Some(last.unwrap_or(0).max(line.until));
    }
    if all > 0 {
        let all = text::count(all, "line");
        page.note(&format!("{all} omitted; `retrial run --html` shows all"));
    }
    page.out
}

impl<'a> Page<'a> {
    fn new(trial: &Trial, lines: &[TimelineEntry], layout: &'a Layout) -> Self {
        let mut machines: Vec<NodeName> = Vec::new();
        let plan = &trial.plan;
        machines.extend(plan.producers.keys().map(|name| Arc::from(name.as_str())));
        machines.extend(plan.cluster.broker_names().map(Arc::from));
        for group in plan.groups.values() {
            machines.extend(group.members.iter().map(|name| Arc::from(name.as_str())));
        }
        machines.extend(plan.readers.keys().map(|name| Arc::from(name.as_str())));
        for line in lines {
            if &*line.node != "trial" && !machines.contains(&line.node) {
                machines.push(line.node.clone());
            }
        }
        let (columns, widths) = columns(&machines, layout);
        let status = (1..=plan.cluster.brokers)
            .map(|number| (Arc::from(format!("b{number}")), Status::Up))
            .collect();
        Page { layout, machines, columns, widths, status, out: String::new() }
    }

    fn header(&mut self) {
        if self.columns == Columns::None {
            return;
        }
        let mut line = pad("      time", TIME);
        for (name, width) in self.machines.iter().zip(&self.widths) {
            line.push_str(&pad(name, *width));
        }
        self.write(&Tone::Dim.paint(line.trim_end()));
    }

    fn write(&mut self, line: &str) {
        self.out.push_str(line.trim_end());
        self.out.push('\n');
    }

    /// Returns the width of the columns before the text.
    fn columns_width(&self) -> usize {
        TIME + self.widths.iter().sum::<usize>()
    }

    /// Returns the number of rows that a line takes.
    fn height(&self, line: &TimelineEntry) -> usize {
        let space = self.layout.width.saturating_sub(self.columns_width()).max(MIN_TEXT / 2);
        let say = line.say.as_ref().map_or(0, |say| wrap(say, SAY).len());
        wrap(&line.text, space).len() + line.partition_states.len() + say
    }

    /// Writes a note about the timeline itself, such as a gap.
    fn note(&mut self, text: &str) {
        let text = format!("{:10}{text}", "");
        self.write(&Tone::Dim.paint(&text));
    }

    fn line(&mut self, line: &TimelineEntry) {
        let mut cells = pad(&format!("{:>10}", text::time(line.at)), TIME);
        let mut text = String::new();
        let in_column = self.columns == Columns::Words && self.machines.contains(&line.node);
        // Without columns there are no widths.
        for (name, width) in self.machines.iter().zip(&self.widths) {
            if *name == line.node && in_column {
                cells.push_str(&line.tone.cell(&line.word, *width));
            } else {
                let (symbol, tone) =
                    self.status.get(name).copied().unwrap_or(Status::Idle).symbol();
                cells.push_str(&tone.cell(symbol, *width));
            }
        }
        if !in_column {
            if &*line.node != "trial" {
                text.push_str(&format!("{} ", line.node));
            }
            text.push_str(&format!("{} ", line.word));
        }
        text.push_str(&line.text);
        let lead = if in_column { None } else { Some(line.tone) };
        self.text(&cells, &text, lead, line.step.as_deref());
        for state in &line.partition_states {
            for part in wrap(state, self.layout.width.saturating_sub(TIME)) {
                let text = format!("{:TIME$}{part}", "");
                self.write(&Tone::Dim.paint(&text));
            }
        }
        if let Some(say) = &line.say {
            self.say(say);
        }
    }

    /// Writes the text after the cells, on as many lines as it needs, with the step's id at its end.
    fn text(&mut self, cells: &str, text: &str, lead: Option<Tone>, step: Option<&str>) {
        let used = self.columns_width();
        let tag = step.map(|id| format!("[step {id}]")).unwrap_or_default();
        let space = self.layout.width.saturating_sub(used).max(MIN_TEXT / 2);
        let mut lines = wrap(text, space);
        let last = lines.last_mut().expect("wrap gives at least one line");
        if !tag.is_empty() {
            if width_of(last) + 2 + width_of(&tag) <= space {
                let gap = if last.is_empty() { "" } else { "  " };
                last.push_str(&format!("{gap}{tag}"));
            } else {
                lines.push(tag.clone());
            }
        }
        for (index, line) in lines.iter().enumerate() {
            let before = if index == 0 { cells.to_owned() } else { " ".repeat(used) };
            let painted = match line.strip_suffix(&tag) {
                Some(body) if !tag.is_empty() => {
                    format!("{}{}", paint(lead, index, body), Tone::Dim.paint(&tag))
                }
                _ => paint(lead, index, line),
            };
            self.write(&format!("{before}{painted}"));
        }
    }

    fn say(&mut self, say: &str) {
        let indent = TIME;
        for line in wrap(say, self.layout.width.saturating_sub(indent).min(SAY)) {
            let text = format!("{}{} {line}", " ".repeat(indent - 2), Tone::Accent.paint("│"));
            self.write(&text);
        }
    }
}

/// Returns the widest columns, with their widths, that leave enough room for the text.
fn columns(machines: &[NodeName], layout: &Layout) -> (Columns, Vec<usize>) {
    for (columns, least) in [(Columns::Words, WORD), (Columns::Symbols, 1)] {
        let widths: Vec<usize> =
            machines.iter().map(|name| width_of(name).max(least) + 1).collect();
        if TIME + widths.iter().sum::<usize>() + MIN_TEXT <= layout.width {
            return (columns, widths);
        }
    }
    (Columns::None, Vec::new())
}

/// Colours the first line of the text, if the line's word has no column.
fn paint(lead: Option<Tone>, index: usize, text: &str) -> String {
    match lead {
        Some(tone) if index == 0 => tone.paint(text),
        _ => text.to_owned(),
    }
}
