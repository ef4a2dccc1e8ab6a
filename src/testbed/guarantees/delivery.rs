//! Delivery guarantees: how many times a group completes each record.
//!
//! The unit is a *piece of work*: a record, together with its copies in the log and in retry topics. It is *completed*
//! when it has all required effects, or an alternative effect. An output record counts as one effect for each committed
//! copy in its log.

use std::cell::LazyCell;

use retrial_history::{EventId, RecordId};
use retrial_model::{Entry, Model, SeenRecord};
use retrial_plan::{EffectKind, Exemption};

use crate::anomalies::{CommitAhead, CopyRepeated, Measure, Repeated, Survival, Unprocessed};
use crate::check::{Check, Unknown};
use crate::required;

fn sink(model: &Model<'_>, group: &str) -> EffectKind {
    model.history.setup.groups.get(group).map_or(EffectKind::None, |group| group.effect)
}

fn is_program(model: &Model<'_>, group: &str) -> bool {
    model.history.setup.groups.get(group).is_some_and(|group| group.program)
}

/// `processed-at-least-once`, `effect-at-least-once`: by the end of the trial the group has completed every
/// acknowledged record.
///
/// *Examines* and *excludes* as [`required::records`] says. A record that Kafka lost before the group completed it is a
/// violation. A real program's processing is observed only through its effects, so an aborted or lost output does not
/// count as processing. If the trial stopped waiting for the group, records that it could still have completed are
/// unknown. So are the records that a real producer could still have sent.
///
/// A real program owes for each record what its contract says, or a permitted alternative. Its outputs without an id must
/// not be fewer than in the serial run, and its keyed stores must end with the same values. A value
/// that a partition's former owner overwrites with an older one violates only `effects-in-key-order`.
///
/// *Does not check* that the work was correct, or that it was committed.
pub(crate) fn at_least_once<'a>(
    model: &'a Model<'a>,
    group: &'a str,
    measure: Measure,
    output: Option<&str>,
) -> Check<'a> {
    if measure == Measure::Effects && sink(model, group) == EffectKind::None {
        return Check::unknown(Unknown::NoEffect);
    }
    Check::at_end(model, || all_done(model, group, measure, true, output))
}

/// `surviving-records-processed`: like `processed-at-least-once`, but also *excludes* `lost-by-kafka`. It checks only
/// the consumers, under settings with which Kafka may lose acknowledged records.
pub(crate) fn surviving_records_processed<'a>(model: &'a Model<'a>, group: &'a str) -> Check<'a> {
    Check::at_end(model, || all_done(model, group, Measure::Processing, false, None))
}

fn all_done<'a>(
    model: &'a Model<'a>,
    group: &'a str,
    measure: Measure,
    requires_lost: bool,
    output: Option<&str>,
) -> Check<'a> {
    let shown_by = if is_program(model, group) { Measure::Effects } else { measure };
    let works = LazyCell::new(|| model.consumption.works(group));
    let mut check = Check::default();
    let mut missing = Vec::new();
    for record in required::records(model, group) {
        let record = record.and_then(|record| match record.survival {
            Survival::Lost if !requires_lost => Err(Exemption::LostByKafka),
            _ => Ok(record),
        });
        let Some(record) = check.examine(record) else { continue };
        let acked = record.acked;
        let own = model.consumption.entry(group, acked.partition, acked.offset, Some(acked.record));
        let first_missing = |effects: &[EventId]| {
            let all = model.missing_effects(group, (acked.partition, Some(acked.record)), effects);
            all.into_iter().find(|it| model.is_at(group, *it, output))
        };
        if own.is_some_and(|it| first_missing(shown_by.of(it)).is_none()) {
            continue;
        }
        let copies =
            works.get(&model.consumption.work_of(group, acked.record)).into_iter().flatten();
        let all: Vec<_> = copies.flat_map(|copy| shown_by.of(copy.entry)).copied().collect();
        let effect = first_missing(&all);
        missing.extend(effect.map(|effect| Unprocessed { record, measure, effect }));
    }
    let (open, gone) = missing.into_iter().partition(|it| it.record.survival == Survival::InLog);
    let check = check.or_unknown(model.cut_off_input(group).map(Unknown::CutOff));
    check.with::<Unprocessed<'_>>(gone).with_unfinished(model, group, open)
}

/// `processed-at-most-once`, `effect-at-most-once`: no record is completed twice.
///
/// *Examines* every record that the group completed. Processing is repeated if a handler finishes the record at one
/// offset twice, or finishes two copies that the group itself sent to a retry topic. An effect is repeated if a piece
/// of work has it twice from any of its copies, or has both an alternative effect and the required ones. A sink that
/// upserts by offset shows one effect for each offset. Under a contract, no number of outputs and no aggregate may be in
/// excess; a write to a keyed store that leaves the same value is no repetition.
///
/// *Excludes* `uncommitted-transaction`: a real program's processing is observed only through its effects, and an
/// aborted output is not an effect.
///
/// *Does not check* effects that the history cannot show, such as a printed line that was still in the program's buffer
/// when it was killed.
pub(crate) fn at_most_once<'a>(
    model: &'a Model<'a>,
    group: &'a str,
    measure: Measure,
    output: Option<&str>,
) -> Check<'a> {
    let sink = sink(model, group);
    if measure == Measure::Effects && sink == EffectKind::None {
        return Check::unknown(Unknown::NoEffect);
    }
    let mut check = Check::default();
    let mut repeated = Vec::new();
    for record in model.consumption.seen_by(group) {
        let events = measure.of(record.entry);
        check.checked += u64::from(!events.is_empty());
        let twice = match measure {
            Measure::Processing if is_program(model, group) => {
                let counted = model.repeated_effect(group, &record.entry.effects);
                if counted.is_none() && events.len() > 1 && has_aborted_output(model, record.entry)
                {
                    check.exclude(Exemption::UncommittedTransaction);
                    continue;
                }
                events.first_chunk().copied()
            }
            Measure::Processing => events.first_chunk().copied(),
            Measure::Effects if sink == EffectKind::Upsert => None,
            Measure::Effects if output.is_some() => {
                let there = events
                    .iter()
                    .filter(|it| model.is_at(group, model.kind_of_effect(**it), output));
                model.repeated_effect(group, &there.copied().collect::<Vec<_>>())
            }
            Measure::Effects => model.repeated_effect(group, events),
        };
        repeated.extend(twice.map(|done| Repeated { record, measure, done }));
    }
    let mut works: Vec<_> =
        model.consumption.works(group).into_values().filter(|it| it.len() > 1).collect();
    works.sort_by_key(|copies| (copies[0].partition, copies[0].offset));
    let copied = works.iter().flat_map(|copies| {
        (1..copies.len()).filter_map(|later| {
            let mut earlier = copies[..later].iter();
            earlier.find_map(|earlier| {
                both_done(model, group, measure, output, [*earlier, copies[later]])
            })
        })
    });
    check.with(repeated).with(copied.collect())
}

fn has_aborted_output(model: &Model<'_>, entry: &Entry) -> bool {
    entry.outputs.iter().any(|output| model.transactions.may_be_aborted(output))
}

/// Returns the anomaly if the work was repeated across these two copies of a record.
fn both_done<'a>(
    model: &Model<'_>,
    group: &str,
    measure: Measure,
    output: Option<&str>,
    [one, other]: [SeenRecord<'a>; 2],
) -> Option<CopyRepeated<'a>> {
    let [first, second] = [one, other].map(|copy| measure.of(copy.entry));
    let is_forwarded = [one, other]
        .iter()
        .filter_map(|it| it.entry.record.as_ref())
        .any(|id| model.consumption.original(group, id) != id);
    let pairs = first.iter().flat_map(|a| second.iter().map(move |b| [*a, *b]));
    let mut pairs = pairs
        .filter(|pair| pair.iter().all(|it| model.is_at(group, model.kind_of_effect(*it), output)));
    let [a, b] = match measure {
        Measure::Processing => pairs.next().filter(|_| is_forwarded)?,
        Measure::Effects => pairs.find(|[a, b]| {
            model.kind_of_effect(*a) == model.kind_of_effect(*b)
                || (model.is_alternative(group, *a) && model.completes(group, second))
                || (model.is_alternative(group, *b) && model.completes(group, first))
        })?,
    };
    Some(CopyRepeated { measure, copies: [(one, a), (other, b)] })
}

/// `no-commit-passes-unprocessed`: no commit covers a record that was not finished.
///
/// *Examines* each accepted commit that advances the group's offset, and within it each readable record from the
/// group's first position on. A record is finished if a handler has finished any copy of it, or if its copy in a retry
/// topic is acknowledged. A real program's work is not finished if all of its outputs were aborted.
///
/// *Excludes* `offset-reused`.
///
/// *Does not check* whether the record is completed later, or records that are no longer in the log.
pub(crate) fn no_commit_passes_unprocessed<'a>(model: &'a Model<'a>, group: &'a str) -> Check<'a> {
    let works = LazyCell::new(|| model.consumption.works(group));
    Check::at_end(model, || {
        let mut check = Check::default();
        let mut ahead = Vec::new();
        for (_, partition) in model
            .commits
            .keys()
            .filter(|(name, partition)| *name == group && !model.is_second_reader(group, partition))
        {
            let Some(log) = model.logs.get(partition) else { continue };
            let timeline = model.partitions.last(partition);
            let mut from = model.first_position(group, partition, timeline).unwrap_or_default();
            for commit in model.commits_in(group, partition, timeline) {
                check.checked += u64::from(commit.upto > from);
                let mut offsets = Vec::new();
                for record in log.between(from, commit.upto) {
                    let Some(id) = record.id.as_ref() else { continue };
                    let own = model.consumption.entry(group, partition, record.offset, Some(id));
                    if !model.may_read(group, partition, record.offset)
                        || own.is_some_and(|own| is_finished(model, group, own, commit.event))
                    {
                        continue;
                    }
                    let mut copies =
                        works.get(&model.consumption.work_of(group, id)).into_iter().flatten();
                    if model.sent(id).is_some_and(|sent| sent >= commit.event) {
                        check.exclude(Exemption::OffsetReused);
                    } else if !copies
                        .any(|copy| is_done_before(model, group, copy.entry, commit.event))
                    {
                        offsets.push(record.offset);
                    }
                }
                ahead.extend((!offsets.is_empty()).then_some(CommitAhead {
                    partition,
                    commit: *commit,
                    offsets,
                }));
                from = from.max(commit.upto);
            }
        }
        check.with(ahead)
    })
}

fn is_done_before(model: &Model<'_>, group: &str, entry: &Entry, commit: EventId) -> bool {
    let is_aborted = is_program(model, group)
        && entry.effects.is_empty()
        && !entry.outputs.is_empty()
        && entry.outputs.iter().all(|output| model.transactions.may_be_aborted(output));
    !is_aborted && entry.processed.first().is_some_and(|first| *first < commit)
}

fn is_finished(model: &Model<'_>, group: &str, entry: &Entry, commit: EventId) -> bool {
    is_done_before(model, group, entry, commit)
        || entry.outputs.iter().any(|output| is_forwarded_before(model, group, output, commit))
}

fn is_forwarded_before(model: &Model<'_>, group: &str, output: &RecordId, commit: EventId) -> bool {
    model.consumption.original(group, output) != output
        && model.ack_of(output).is_some_and(|acked| acked.event < commit)
}
