//! `retrial diff`: aligns two runs, and shows where they diverge.

use retrial_checker::{Trial, survey};
use retrial_history::Event;
use similar::{Algorithm, DiffOp, capture_diff_slices};

use super::look::{Tone, pad, width_of, wrap};
use super::story::{Line, story_lines};
use super::{Look, sentence::sentence, words};

/// The number of context lines before and after a difference.
const AROUND: usize = 2;
/// The maximum number of lines shown; the first differences are the most informative.
const SHOWN: usize = 60;

/// Renders the first event in which two runs differ, a diff of their timelines, and the verdicts that differ. `names`
/// labels the runs.
pub fn parting(trials: [&Trial; 2], names: [&str; 2], look: &Look) -> String {
    let mut out = String::new();
    let [one, other] = trials.map(|trial| &trial.history.events[..]);
    let longest = one.len().max(other.len());
    let first = (0..longest).find(|index| one.get(*index).map(said) != other.get(*index).map(said));
    let Some(first) = first else {
        out.push_str("The same events in the same order.\n");
        return look.finish(out);
    };
    let head =
        format!("The first {} are the same. Then they diverge:", words::count(first, "event"));
    for line in wrap(&head, look.width) {
        out.push_str(&format!("{}\n", Tone::Strong.paint(&line)));
    }
    let width = names.map(width_of).into_iter().max().unwrap_or(0);
    for (name, events) in names.iter().zip([one, other]) {
        let what = events.get(first).map_or_else(
            || "has ended".to_owned(),
            |event| format!("{}  {} {}", words::time(event.at), event.id, said(event)),
        );
        let indent = 4 + width + 2;
        let lines = wrap(&what, look.width.saturating_sub(indent).max(12));
        let text = lines.join(&format!("\n{:indent$}", ""));
        out.push_str(&format!("    {}  {text}\n", pad(name, width)));
    }
    out.push('\n');
    stories(trials, names, look, &mut out);
    verdicts(trials, names, look, &mut out);
    look.finish(out)
}

fn said(event: &Event) -> String {
    format!("{} {}", event.node, sentence(&event.kind))
}

/// Writes a unified diff of the two timelines.
fn stories(trials: [&Trial; 2], names: [&str; 2], look: &Look, out: &mut String) {
    let [one, other] = trials.map(story_lines);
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
    wrap(&head, look.width).iter().for_each(|line| out.push_str(&format!("{line}\n")));
    let mut shown = 0;
    let mut left_out = 0;
    for (index, (sign, line)) in rows.iter().enumerate() {
        let near = index.saturating_sub(AROUND)..rows.len().min(index + AROUND + 1);
        let is_near = rows[near].iter().any(|(sign, _)| *sign != ' ');
        if !is_near || shown == SHOWN {
            left_out += 1;
            continue;
        }
        gap(&mut left_out, out);
        shown += 1;
        let tone = match sign {
            '-' => Tone::Bad,
            '+' => Tone::Good,
            _ => Tone::Dim,
        };
        let parts = wrap(&line.whole(), look.width.saturating_sub(14).max(12));
        out.push_str(&format!("  {sign} {:>8}  {}\n", words::time(line.at), tone.paint(&parts[0])));
        for part in &parts[1..] {
            out.push_str(&format!("{:14}{}\n", "", tone.paint(part)));
        }
    }
    gap(&mut left_out, out);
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

fn gap(left_out: &mut usize, out: &mut String) {
    if *left_out > 0 {
        out.push_str(&format!("    ⋮ {}\n", words::count(*left_out, "line")));
        *left_out = 0;
    }
}

/// Writes the guarantees whose verdicts differ. The runs may have different expectations, so every guarantee is
/// checked.
fn verdicts(trials: [&Trial; 2], names: [&str; 2], look: &Look, out: &mut String) {
    let [one, other] = trials.map(|trial| survey(&trial.plan, &trial.history));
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
            for line in wrap(&format!("{name}: {actual}"), look.width.saturating_sub(4)) {
                out.push_str(&format!("    {line}\n"));
            }
        }
    }
    if same {
        out.push_str("Every guarantee has the same verdict.\n");
    }
}
