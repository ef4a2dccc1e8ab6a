//! Finds the faults that preceded a violation of a real program, and the errors that the program printed.
//!
//! These are facts, and have no part in the cause. An error is recognised in any language and log format: it is a line
//! of a shape that no program printed before the first fault, unless its level says that it is routine.

use retrial_history::{ClientEvent, Event, EventId, PROGRAM_FAILED, ProgramEvent};
use retrial_invariants::{Evidence, Violation, at, ranges};
use retrial_model::{END, machine_of};
use retrial_plan::{Cause, RecordAt};
use retrial_types::Offset;
use rustc_hash::{FxHashMap as HashMap, FxHashSet as HashSet};

use crate::diagnosis::{case::Case, causes::evidence_of, faults::Fault};

/// The most printed lines in the evidence of one violation, and the most characters of each.
const MAX_LINES: usize = 3;
const MAX_CHARS: usize = 240;

/// The levels of log4j, Python, Go, PostgreSQL and MySQL. PostgreSQL's details follow a line that has the error itself.
const ROUTINE: [&str; 15] = [
    "trace",
    "debug",
    "dbg",
    "fine",
    "info",
    "inf",
    "information",
    "note",
    "notice",
    "LOG",
    "STATEMENT",
    "CONTEXT",
    "DETAIL",
    "HINT",
    "QUERY",
];
const SEVERE: [&str; 9] =
    ["warn", "wrn", "warning", "err", "error", "severe", "critical", "fatal", "panic"];

/// A printed line.
pub(crate) struct Line<'a> {
    event: &'a Event,
    text: &'a str,
    /// The first line with the same shape.
    first: EventId,
}

/// Returns the lines of all real programs in order, except for their effects, their routine logging and the indented lines of
/// stack traces.
pub(crate) fn printed_lines<'a>(case: &Case<'a>) -> Vec<Line<'a>> {
    let mut events: Vec<&Event> =
        case.real_machines().flat_map(|it| case.events_on(it, ..)).collect();
    events.sort_by_key(|it| it.id);
    let effects = events.iter().filter(|event| {
        event.kind.output().is_some_and(|output| output.effects.iter().any(|it| !it.is_partial))
    });
    let effects: HashSet<EventId> = effects.filter_map(|it| it.cause).collect();
    let mut shapes = HashMap::default();
    let lines = events.into_iter().filter(|it| !effects.contains(&it.id)).filter_map(|event| {
        let ProgramEvent::Printed { line } = event.kind.program()? else { return None };
        let shape = Some(shape_of(line)).filter(|shape| {
            !shape.is_empty()
                && !is_routine(line)
                && !line.starts_with("  ")
                && !line.starts_with('\t')
        })?;
        Some(Line { event, text: line, first: *shapes.entry(shape).or_insert(event.id) })
    });
    lines.collect()
}

/// True if the level of a line is below a warning, or if it is about Retrial's own objects in a database.
fn is_routine(line: &str) -> bool {
    /// A level is among the first words, after the time and the thread.
    const WORDS: usize = 8;
    let is_in = |levels: &[&str], word: &str| {
        levels.contains(&word) || levels.contains(&&*word.to_lowercase())
    };
    let words = line.split(|letter: char| !letter.is_alphabetic()).filter(|word| word.len() > 2);
    let level = words.take(WORDS).find(|word| is_in(&ROUTINE, word) || is_in(&SEVERE, word));
    // In a sentence, `info` or `note` is no level.
    let is_marked = |level: &str| {
        !level.contains(char::is_lowercase)
            || [
                format!("[{level}]"),
                format!("={level} "),
                format!(":\"{level}\""),
                format!(": \"{level}\""),
            ]
            .iter()
            .any(|marked| line.contains(marked))
            || line.starts_with(&format!("{level}: "))
    };
    // librdkafka begins with the level of syslog, Redis marks it after the time, and MongoDB has a letter for it.
    let is_of_redis = line.split(' ').nth(5).is_some_and(|mark| [".", "-", "*"].contains(&mark))
        && line.split(' ').next().is_some_and(|role| {
            role.ends_with(":M") || role.ends_with(":S") || role.ends_with(":C")
        });
    level.is_some_and(|level| is_in(&ROUTINE, level) && is_marked(level))
        || ["%5|", "%6|", "%7|"].iter().any(|level| line.starts_with(level))
        || is_of_redis
        || line.contains(r#""s":"I""#)
        || line.contains("_retrial_")
}

/// Returns the gap in the offsets that precedes the first record of a violation, if the group has not finished that.
fn gap_before(case: &Case<'_>, group: &str, violation: &Violation) -> Option<Evidence> {
    let RecordAt { partition, offset } = violation.records.first()?;
    let (entries, log) =
        (case.consumption.group(group)?.get(partition)?, case.logs.get(partition)?);
    let entry = entries.get(offset).and_then(|here| here.last());
    let (previous, before) = entries.iter().take_while(|(earlier, _)| *earlier < offset).last()?;
    let between = log.between(Offset(previous.0 + 1), *offset);
    if previous.0 + 1 == offset.0
        || entry.is_some_and(|entry| !entry.processed.is_empty())
        || between.iter().any(|record| case.may_read(group, partition, record.offset))
    {
        return None;
    }
    let poll = entry.into_iter().chain(before.last()).find_map(|entry| entry.delivered.first())?;
    let what = match between {
        [] if log.is_complete() => "transaction markers",
        [] => "transaction markers or deleted records",
        _ => "an aborted transaction",
    };
    let gap = ranges(previous.0 + 1..offset.0);
    Some(Evidence::new(
        *poll,
        format!("{partition} has a gap before offset {offset}: {what} at {gap}"),
    ))
}

/// Says what is unusual about the first such record that the group has not passed, in the partition of a violation.
fn unusual_record(case: &Case<'_>, group: &str, violation: &Violation) -> Option<Evidence> {
    let RecordAt { partition, .. } = violation.records.first()?;
    let records = case.logs.get(partition)?.records.iter();
    let mut open = records.filter(|stored| !case.has_passed(group, partition, stored.offset));
    open.find_map(|stored| {
        let id = stored.id.as_ref()?;
        let (.., waiver) = case.waived.iter().find(|(_, waived, _)| *waived == id)?;
        // The producer says how right after that.
        let event = case.events_on(&id.producer, *waiver..).nth(1)?;
        let ProgramEvent::Unusual { how, .. } = event.kind.program()? else { return None };
        Some(Evidence::new(event.id, format!("{} {how}", at(partition, stored.offset))))
    })
}

/// Returns the words of a line that have no digit. Times, ids and addresses have one.
fn shape_of(line: &str) -> String {
    let words = line.split(|it: char| !it.is_alphanumeric() && !matches!(it, '-' | '_'));
    words.filter(|it| !it.contains(char::is_numeric)).collect()
}

/// Returns the faults, the gap in the offsets and the errors around a violation of `of` that its evidence does not have yet.
pub(crate) fn context_of(
    case: &Case<'_>,
    lines: &[Line<'_>],
    of: &str,
    violation: &Violation,
) -> Vec<Evidence> {
    let machines = case.programs_in(of, violation);
    let period = Period::of(case, of, violation);
    let faults = period.faults(case, violation, &machines);
    let from = faults.first().map_or(period.from, |it| it.began);
    let to = faults.last().map_or(period.to, |it| it.began.max(period.to));
    // An error may be printed long after the harm is done, but one after the next fault may belong to that.
    let until = case.all_faults().iter().map(|it| it.began).find(|it| *it > to).unwrap_or(END);
    let events = machines.iter().flat_map(|it| case.events_on(it, from..until));
    let exit = events.filter(|it| it.kind.is_error(PROGRAM_FAILED)).min_by_key(|it| it.id);
    let message = match exit.and_then(|it| it.kind.client()) {
        Some(ClientEvent::Error { message, .. }) => message,
        _ => "",
    };
    let calm = case.all_faults().first().map_or(from, |it| it.began.min(from));
    let mut shapes = HashSet::default();
    let later = lines[lines.partition_point(|it| it.event.id < from)..].iter();
    let errors = later.take_while(|it| it.event.id < until).filter(|it| {
        it.first >= calm
            && machines.contains(&&*it.event.node)
            && shapes.insert(it.first)
            && !message.contains(it.text.trim())
    });
    let errors =
        select(errors.collect(), from, to).into_iter().map(|Line { event, text, .. }| {
            let text = abridged(text.trim()).replace(char::is_control, " ");
            Evidence::new(event.id, format!("{} printed: {text}", event.node))
        });
    let exit = exit.filter(|_| !violation.why.iter().any(|it| it.says.contains(message)));
    let faults = faults.iter().filter(|it| !is_shown(case, violation, it)).map(|it| it.event);
    let gap =
        gap_before(case, of, violation).into_iter().chain(unusual_record(case, of, violation));
    faults.chain(exit).map(|it| evidence_of(case, it)).chain(gap).chain(errors).collect()
}

/// Selects the first lines, preferring those that earlier faults did not provoke, and the last one before the harm was
/// done: libraries log at once, and the program only when they give up.
fn select<'l, 'a>(mut lines: Vec<&'l Line<'a>>, from: EventId, to: EventId) -> Vec<&'l Line<'a>> {
    let last = lines.iter().map(|it| it.event.id).rfind(|it| *it <= to);
    lines.sort_by_key(|it| (Some(it.event.id) != last, it.first < from));
    lines.truncate(MAX_LINES);
    lines
}

/// Drops the middle of a long line, because the innermost error usually comes last.
fn abridged(line: &str) -> String {
    let chars: Vec<char> = line.chars().collect();
    if chars.len() <= MAX_CHARS {
        return line.to_owned();
    }
    let ends = [&chars[..MAX_CHARS / 2], &chars[chars.len() - MAX_CHARS / 2..]];
    ends.map(String::from_iter).join(" ... ")
}

/// True if the evidence has this fault, on any of its links.
fn is_shown(case: &Case<'_>, violation: &Violation, fault: &Fault<'_>) -> bool {
    let mut same = case.all_faults().iter().filter(|it| it.began == fault.began);
    same.any(|same| violation.why.iter().any(|it| it.event == same.event.id))
}

/// The part of a trial in which a violation arose.
struct Period {
    from: EventId,
    to: EventId,
    /// True if it only marks where a group's progress ended, so that the fault may also follow it.
    is_stall: bool,
}

impl Period {
    fn of(case: &Case<'_>, of: &str, violation: &Violation) -> Period {
        let events = violation.why.iter().map(|it| it.event);
        let mut events = events.filter(|it| {
            *it < case.read_back && case.history.event(*it).kind.final_event().is_none()
        });
        let shown = events.clone().next().zip(events.next_back());
        let record = violation.records.first().filter(|_| case.runs_programs(of));
        match (shown, record) {
            // No single record is known to be behind a total.
            _ if violation.cause == Cause::TotalDiffers => Period::whole(case),
            (Some((from, to)), _) if violation.cause != Cause::NotCommitted => {
                // A record may wait long in a batch. Its turn comes when the one before it is done.
                let is_waiting = !case.history.event(from).kind.polled().is_empty();
                let turn = record.filter(|_| is_waiting).and_then(|it| turn_of(case, of, it, to));
                Period { from: turn.map_or(from, |it| it.max(from)), to, is_stall: false }
            }
            (_, Some(RecordAt { partition, offset })) => {
                let from = case.last_progress(of, partition);
                let to = case.append_of(partition, *offset).map_or(from, |it| it.max(from));
                Period { from, to, is_stall: true }
            }
            _ => Period::whole(case),
        }
    }

    fn whole(case: &Case<'_>) -> Period {
        let to = case.last_event().map(|it| it.id).unwrap_or_default();
        let from = case.all_faults().first().map_or(to, |it| it.began);
        Period { from, to, is_stall: false }
    }

    /// Returns the fault nearest to its start and the last one within it, unless the evidence has a fault already.
    fn faults<'a>(
        &self,
        case: &Case<'a>,
        violation: &Violation,
        machines: &[&str],
    ) -> Vec<Fault<'a>> {
        let all = case.all_faults().iter().copied();
        let shown =
            all.clone().find(|fault| violation.why.iter().any(|it| it.event == fault.event.id));
        let time = |id| case.history.event(id).at;
        let distance = |fault: &Fault<'_>| {
            time(self.from).abs_diff(time(self.from.clamp(fault.began, fault.ended)))
        };
        // Of the links of one fault, that of the program says most.
        let is_foreign = |fault: &Fault<'_>| {
            let is_own = machines.contains(&machine_of(&fault.event.node));
            (!machines.iter().any(|it| fault.is_on_link_of(it)), !is_own)
        };
        let rank = |fault: &Fault<'_>| (std::cmp::Reverse(fault.began), is_foreign(fault));
        let candidates = all.clone().filter(|it| match shown {
            Some(shown) => it.overlaps(self.from.min(shown.began), shown.began),
            None => self.is_stall || it.began <= self.to,
        });
        let nearest = candidates.min_by_key(|it| (distance(it), rank(it)));
        let last = shown.or_else(|| {
            all.filter(|it| (self.from..=self.to).contains(&it.began)).min_by_key(rank)
        });
        let mut faults: Vec<_> = nearest.into_iter().chain(last).collect();
        faults.sort_by_key(|it| it.began);
        faults.dedup_by_key(|it| it.began);
        faults
    }
}

/// Returns when the group first finished the record before this one, if that was before `to`.
fn turn_of(case: &Case<'_>, group: &str, record: &RecordAt, to: EventId) -> Option<EventId> {
    let entries = case.consumption.group(group)?.get(&record.partition)?;
    let (_, previous) = entries.iter().take_while(|(offset, _)| **offset < record.offset).last()?;
    previous.last()?.processed.first().copied().filter(|it| *it < to)
}
