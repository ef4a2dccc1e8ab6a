//! Checks the times that a program computes from its clock, such as `{now}` and the expiry `{now+30m}`.
//!
//! The program has read the clock for a record after that was sent, and before the first write that has the result. A fault may move
//! the reading anywhere between those two, so that is all that is required. The format must be one of the serial run.

use std::{collections::BTreeMap, fmt, time::Duration};

use retrial_env::WallTime;
use retrial_plan::Span;

use crate::judge::{
    Judge,
    compare::Finding,
    ids::{DAY, Time},
    items::Item,
    ledger::{Ledger, Write},
    spec::Destination,
    template::{ANY, Template, around_mask, has_clock, read, words},
    unexpected::FinalWrites,
};

/// In seconds. The times of a timer with a short period may all be multiples of a smaller number by chance.
const MIN_BUCKET: i64 = 10;

/// The placeholder of a time. `{now+30m~1m}` is 30 minutes ahead of the clock, and rounded down to the minute.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Now {
    /// In seconds.
    pub offset: i64,
    /// In seconds. Fractions of one are not compared.
    pub precision: i64,
    /// True for `{kept:now}`, which later records may leave as it is.
    pub is_kept: bool,
}

impl Now {
    pub fn parse(pattern: &str) -> Option<Self> {
        let inside = around_mask(pattern)?[1].strip_prefix('{')?.strip_suffix('}')?;
        let kept = inside.strip_prefix("kept:");
        let rest = kept.unwrap_or(inside).strip_prefix("now")?;
        let (offset, precision) = rest.split_once('~').unwrap_or((rest, "1s"));
        let span = |text: &str| Some(text.parse::<Span>().ok()?.0.as_secs() as i64);
        let offset = match offset.split_at_checked(1) {
            None => 0,
            Some(("+", ahead)) => span(ahead)?,
            Some(("-", behind)) => -span(behind)?,
            Some(_) => return None,
        };
        Some(Now { offset, precision: span(precision)?, is_kept: kept.is_some() })
    }

    /// Returns the roundest one for a time that is between these seconds ahead of the clock, once it is rounded down.
    pub fn between([least, most]: [f64; 2], precision: i64) -> Option<Self> {
        // A program's clock also advances with its system calls.
        let offsets =
            [DAY, 3_600, 60, 1].map(|unit| ((least - 0.1) / unit as f64).ceil() as i64 * unit);
        let offset =
            offsets.into_iter().find(|offset| *offset as f64 <= most + precision as f64)?;
        Some(Now { offset, precision, is_kept: false })
    }
}

impl fmt::Display for Now {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let span = |seconds: i64| Span(Duration::from_secs(seconds.unsigned_abs()));
        f.write_str(if self.is_kept { "{kept:now" } else { "{now" })?;
        if self.offset != 0 {
            write!(f, "{}{}", if self.offset > 0 { '+' } else { '-' }, span(self.offset))?;
        }
        if self.precision != 1 {
            write!(f, "~{}", span(self.precision))?;
        }
        f.write_str("}")
    }
}

/// A word of an output that may be a time.
pub struct Reading<'r> {
    pub field: &'r String,
    /// Its position in the field.
    pub position: usize,
    pub pattern: &'r str,
    pub word: &'r str,
    pub time: Option<Time>,
    pub item: &'r Item,
    /// The first write of its entry that has it.
    pub first: &'r Write,
    /// The seconds since 1970 between which the clock can have been read for that write, and for the latest record of its own.
    clocks: [[f64; 2]; 2],
}

impl Reading<'_> {
    /// Returns its seconds since 1970. A time of day gets the date that is nearest to its write.
    pub fn instant(&self) -> Option<f64> {
        let (time, day) = (self.time?, DAY as f64);
        let days =
            if time.has_date() { 0.0 } else { ((self.clocks[0][1] - time.utc()) / day).round() };
        Some(time.utc() + days * day)
    }

    /// Returns the fewest and the most seconds by which it was ahead of the clock at its first write.
    pub fn offsets(&self) -> Option<[f64; 2]> {
        self.instant().map(|time| [time - self.clocks[0][1], time - self.clocks[0][0]])
    }

    /// Describes how it differs from its pattern. Unless that is kept, the `final` value of an entry must be new.
    fn difference(
        &self,
        judge: &Judge<'_>,
        destination: &Destination,
        is_final: bool,
    ) -> Option<String> {
        let Reading { field, pattern, word, .. } = *self;
        let Some(now) = Now::parse(pattern) else {
            return Some(format!(
                "{field} cannot be compared, because {pattern} is no time like {{now+30m}} or {{now~1h}}"
            ));
        };
        let skew = judge.plan.clock_skew().as_secs_f64();
        let is_usual =
            |time: &Time| destination.time_formats.contains(&(field.clone(), time.format));
        let Some(time) = self.time.filter(is_usual) else {
            return Some(format!("{field} has the unusual format {word}"));
        };
        if now.precision >= MIN_BUCKET && time.local % now.precision as f64 != 0.0 {
            return Some(format!("{field} is {word}, which is not rounded like {now}"));
        }
        let must_be_new = is_final && destination.entries.is_some() && !now.is_kept;
        self.distance(now, skew, must_be_new)
    }

    /// Describes its distance from the clock, if that is another one. `skew` is in seconds.
    fn distance(&self, now: Now, skew: f64, must_be_new: bool) -> Option<String> {
        let time = self.instant()?;
        let [since, until] =
            self.clocks[..=usize::from(must_be_new)].iter().find(|[since, until]| {
                !(since - skew - now.precision as f64..=until + skew + 1.0)
                    .contains(&(time - now.offset as f64))
            })?;
        let actual = Now::between([time - until, time - since], now.precision)?;
        Some(format!("{} is {actual} instead of {now}", self.field))
    }
}

/// Describes the fields of an intermediate value whose times have the distance of none of the templates. It matches none of those,
/// as a row does while it is pending.
pub fn of_intermediate<'t>(
    ledger: &Ledger,
    (start, skew): (WallTime, Duration),
    (write, item): (&Write, &Item),
    templates: impl Iterator<Item = &'t Template>,
) -> Vec<(String, String)> {
    let mut places = BTreeMap::new();
    for found_time in
        templates.flat_map(|content| readings(ledger, start, (write, item), content, has_clock))
    {
        let how = Now::parse(found_time.pattern)
            .and_then(|now| found_time.distance(now, skew.as_secs_f64(), false));
        let known = places.entry((found_time.field, found_time.position)).or_insert(how.clone());
        *known = known.take().and(how);
    }
    places.into_iter().filter_map(|((field, _), how)| Some((field.clone(), how?))).collect()
}

/// Returns the selected words of an item that matches a template. `start` is the wall time at which the run began.
pub fn readings<'r>(
    ledger: &'r Ledger,
    start: WallTime,
    (write, item): (&'r Write, &'r Item),
    template: &'r Template,
    is_selected: impl Fn(&str) -> bool,
) -> Vec<Reading<'r>> {
    let wall = |at: u64| start.0 as f64 / 1e3 + at as f64 / 1e9;
    let origins = item.named.iter().map(|work| &ledger.inputs[*work].origin);
    let named = origins.filter_map(|origin| ledger.beginnings.of_inputs.get(origin).copied());
    let (earliest, latest) = (named.clone().min(), named.max().unwrap_or(write.since));
    let history = std::iter::successors(Some(write), |it| Some(&ledger.writes[it.previous?]));
    let mut all = Vec::new();
    for (field, patterns) in template {
        // Another record may have set the envelope of a batch, or an entry.
        let is_shared = item.envelope.contains(field) || write.previous.is_some();
        let since = |first: &Write| {
            earliest.map_or(first.since, |it| if is_shared { it.min(first.since) } else { it })
        };
        let actual = item.fields.get(field).map_or(Vec::new(), |value| words(value));
        for (position, (pattern, word)) in words(patterns).into_iter().zip(&actual).enumerate() {
            let has_word = |candidate: &&Write| {
                let mut fields =
                    candidate.output.content.fields.iter().filter(|it| *it.name == **field);
                fields.any(|it| {
                    it.value.contains(word) && words(&it.value).get(position) == Some(word)
                })
            };
            if is_selected(pattern) {
                let time = Time::among(&actual, position);
                let first =
                    time.and_then(|_| history.clone().filter(has_word).last()).unwrap_or(write);
                all.push(Reading {
                    field,
                    position,
                    pattern,
                    word,
                    time,
                    item,
                    first,
                    clocks: [[since(first), first.at], [latest, write.at]].map(|it| it.map(wall)),
                });
            }
        }
    }
    all
}

/// Returns the first write to each destination whose time the clock does not explain. A program may mean to use another
/// time after a fault, so those are questions.
pub fn check<'r>(final_writes: &FinalWrites<'r>) -> Vec<(&'r Destination, Finding)> {
    let (judge, ledger) = (final_writes.judge, final_writes.judge.ledger);
    let destinations = judge.spec.of_work().filter(|own| {
        own.templates.iter().any(|cause| cause.content.values().any(|it| has_clock(it)))
    });
    let findings = destinations.filter_map(|destination| {
        let mut writes = ledger.writes_to(&destination.name).filter(|write| {
            write.during.is_some()
                && write.copies(final_writes.logs) > 0
                && judge.bad_records(write).is_empty()
        });
        let finding = writes.find_map(|write| {
            let items = write.items(&ledger.ids, &destination.layout);
            items.iter().find_map(|item| wrong_time(judge, destination, (write, item)))
        });
        Some((destination, finding?))
    });
    findings.collect()
}

/// Describes a time of an item, if each template that it matches has a wrong one.
fn wrong_time(
    judge: &Judge<'_>,
    destination: &Destination,
    (write, item): (&Write, &Item),
) -> Option<Finding> {
    let templates = match item.named.is_empty() || destination.entries.is_some() {
        true => Vec::from_iter(0..destination.templates.len()),
        false => {
            let owed = item.named.iter().flat_map(|work| judge.owed(destination, *work));
            owed.map(|(_, owed)| owed.template).collect()
        }
    };
    let contents = templates.into_iter().map(|index| &destination.templates[index].content);
    let matching = contents.clone().filter(|content| read(content, &item.fields, None).is_some());
    let wrong = matching.map(|content| {
        let all =
            readings(judge.ledger, WallTime::SIMULATION_START, (write, item), content, has_clock);
        all.iter().find_map(|it| {
            Some((it.field.clone(), it.difference(judge, destination, write.next.is_none())?))
        })
    });
    let (field, how) = wrong.collect::<Option<Vec<_>>>()?.into_iter().next().or_else(|| {
        let clock = (WallTime::SIMULATION_START, judge.plan.clock_skew());
        let is_listed = |field: &String| {
            destination.intermediate.get(field).is_some_and(|all| all.iter().any(|it| it == ANY))
        };
        write.next.and_then(|_| {
            of_intermediate(judge.ledger, clock, (write, item), contents)
                .into_iter()
                .find(|(field, _)| !is_listed(field))
        })
    })?;
    let what = format!("in `{}`, {how}", write.output.content);
    Some(Finding::question(what, Some(write.event), destination.mask_line(&[field])))
}
