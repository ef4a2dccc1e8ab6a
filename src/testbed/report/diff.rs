//! `retrial diff`: aligns two runs, and shows where they diverge.

use retrial_checker::{Trial, check_all_guarantees};
use retrial_history::Event;
use similar::{Algorithm, DiffOp, capture_diff_slices};

use super::layout::{Tone, pad, width_of, wrap};
use super::timeline::{Line, timeline_lines};
use super::{Layout, sentence::sentence, text};

/// The number of context lines before and after a difference.
const AROUND: usize = 2;
/// The maximum number of lines shown; the first differences are the most informative.
const SHOWN: usize = 60;

/// Renders the first event in which two runs differ, a diff of their timelines, and the verdicts that differ. `names`
/// labels the runs.
pub fn diff_trials(trials: [&Trial; 2], names: [&str; 2], layout: &Layout) -> String {
    let mut out = String::new();
    let [one, other] = trials.map(|trial| &trial.history.events[..]);
    let longest = one.len().max(other.len());
    let first =
        (0..longest).find(|index| one.get(*index).map(describe) != other.get(*index).map(describe));
    let Some(first) = first else {
        out.push_str("The same events in the same order.\n");
        return layout.finish(out);
    };
    let head =
        format!("The first {} are the same. Then they diverge:", text::count(first, "event"));
    for line in wrap(&head, layout.width) {
        out.push_str(&format!("{}\n", Tone::Strong.paint(&line)));
    }
    let width = names.map(width_of).into_iter().max().unwrap_or(0);
    for (name, events) in names.iter().zip([one, other]) {
        let what = events.get(first).map_or_else(
            || "has ended".to_owned(),
            |event| format!("{}  {} {}", text::time(event.at), event.id, describe(event)),
        );
        let indent = 4 + width + 2;
        let lines = wrap(&what, layout.width.saturating_sub(indent).max(12));
        let text = lines.join(&format!("\n{:indent$}", ""));
        out.push_str(&format!("    {}  {text}\n", pad(name, width)));
    }
    out.push('\n');
    diff_timelines(trials, names, layout, &mut out);
    verdicts(trials, names, layout, &mut out);
    layout.finish(out)
}

fn describe(event: &Event) -> String {
    format!("{} {}", event.node, sentence(&event.kind))
}

/// Writes a unified diff of the two timelines.
fn diff_timelines(trials: [&Trial; 2], names: [&str; 2], layout: &Layout, out: &mut String) {
    let [one, other] = trials.map(timeline_lines);
    let texts = [&one, &other]
        .map(|lines| lines.iter().map(|line| timeless(&line.whole())).collect::<Vec<_>>());
    let changes = capture_diff_slices(Algorithm::Patience, &texts[0], &texts[1]);
    let mut rows: Vec<(char, &Line)> = Vec::new();
    for change in &changes {
        if let DiffOp::Equal { .. } = change {
            rows.extend(one[change.old_range()].iter().map(|line| (' ', line)));
        } else {
            rows.extend(one[change.old_range()].iter().map(|line| ('-', line)));
            rows.extend(other[change.new_range()].iter().map(|line| ('+', line)));
        }
    }
    let [minus, plus] = names;
    let head = format!("Their timelines (- {minus}; + {plus}):");
    wrap(&head, layout.width).iter().for_each(|line| out.push_str(&format!("{line}\n")));
    let mut shown = 0;
    let mut omitted = 0;
    for (index, (symbol, line)) in rows.iter().enumerate() {
        let near = index.saturating_sub(AROUND)..rows.len().min(index + AROUND + 1);
        let is_near = rows[near].iter().any(|(symbol, _)| *symbol != ' ');
        if !is_near || shown == SHOWN {
            omitted += 1;
            continue;
        }
        gap(&mut omitted, out);
        shown += 1;
        let tone = match symbol {
            '-' => Tone::Bad,
            '+' => Tone::Good,
            _ => Tone::Dim,
        };
        let parts = wrap(&line.whole(), layout.width.saturating_sub(14).max(12));
        out.push_str(&format!(
            "  {symbol} {:>8}  {}\n",
            text::time(line.at),
            tone.paint(&parts[0])
        ));
        for part in &parts[1..] {
            out.push_str(&format!("{:14}{}\n", "", tone.paint(part)));
        }
    }
    gap(&mut omitted, out);
    out.push('\n');
}

/// Removes the times from a line, because they differ between any two runs.
fn timeless(text: &str) -> String {
    let words = text.split(' ').filter(|word| {
        let number = word.trim_end_matches([',', ';', ')']).strip_suffix('s');
        number.is_none_or(|number| number.parse::<f64>().is_err())
    });
    words.collect::<Vec<_>>().join(" ")
}

fn gap(omitted: &mut usize, out: &mut String) {
    if *omitted > 0 {
        out.push_str(&format!("    ⋮ {}\n", text::count(*omitted, "line")));
        *omitted = 0;
    }
}

/// Writes the guarantees whose verdicts differ. The runs may have different expectations, so every guarantee is
/// checked.
fn verdicts(trials: [&Trial; 2], names: [&str; 2], layout: &Layout, out: &mut String) {
    let [one, other] = trials.map(|trial| check_all_guarantees(&trial.plan, &trial.history));
    let mut subjects: Vec<_> =
        one.iter().chain(&other).map(|finding| (finding.guarantee, &finding.of)).collect();
    subjects.sort();
    subjects.dedup();
    let mut same = true;
    for (guarantee, of) in subjects {
        let actual = [&one, &other].map(|findings| {
            let mut findings = findings.iter();
            let found =
                findings.find(|finding| finding.guarantee == guarantee && finding.of == *of);
            found.map_or("not checked", |finding| finding.actual.as_str())
        });
        let is_broken = actual.iter().any(|actual| actual.starts_with("violated"));
        if actual[0] == actual[1] || !is_broken {
            continue;
        }
        same = false;
        out.push_str(&format!("{guarantee} {of}\n"));
        for (name, actual) in names.iter().zip(actual) {
            for line in wrap(&format!("{name}: {actual}"), layout.width.saturating_sub(4)) {
                out.push_str(&format!("    {line}\n"));
            }
        }
    }
    if same {
        out.push_str("Every guarantee has the same verdict.\n");
    }
}
