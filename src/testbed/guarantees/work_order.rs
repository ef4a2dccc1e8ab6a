//! Guarantees about the order in which a group receives and completes records.

use retrial_history::{EventId, ProgramEvent};
use retrial_model::{Branch, Model, SeenRecord};
use retrial_plan::EffectKind;
use rustc_hash::{FxHashMap as HashMap, FxHashSet as HashSet};

use crate::anomalies::{DeliveredOutOfOrder, DoneOutOfOrder, Logged, Measure, OutputsSplit, Place};
use crate::{check::Check, delivery::output_copies, order::Order};

/// The first completion of a record. Completions with the same partition and `stream` must be in offset order.
struct Done<'a> {
    record: SeenRecord<'a>,
    event: EventId,
    stream: (Option<&'a str>, usize),
    /// Where it is, if it is an output record of a real program. Its readers see the order of that log.
    output: Option<Place<'a>>,
}

/// `effects-in-key-order`: the effects of the records of each key happen in offset order.
///
/// *Examines* the first effect of each kind for every piece of work with a key; in a group without effects, its first
/// processing. Work that went through a retry topic keeps the offset of its original record. The output records of a real
/// program must be in one partition for each key, and in order there. An entry of a keyed store must not end with an older
/// value than it has had. If no key has two records, there is nothing to check.
///
/// *Does not check* the order of two records that were never in the same log, repetitions (`effect-at-most-once` does),
/// alternative effects, a key in several partitions (`key-order` does), or outputs without an id.
pub(crate) fn effects_in_key_order<'a>(
    model: &'a Model<'a>,
    group: &'a str,
    output: Option<&str>,
) -> Check<'a> {
    let has_effects =
        model.history.setup.groups.get(group).is_some_and(|it| it.effect != EffectKind::None);
    let mut all = Vec::new();
    for copies in model.consumption.works(group).into_values() {
        let mut originals = copies.iter().filter_map(|it| Some((*it, it.entry.record.as_ref()?)));
        let original = originals.find(|(_, id)| model.consumption.original(group, id) == *id);
        let Some((record, id)) = original else { continue };
        let Some(key) = model.key_of(id) else { continue };
        let entries = copies.iter().map(|copy| copy.entry);
        let measure = if has_effects { Measure::Effects } else { Measure::Processing };
        let mut done: Vec<_> =
            entries.clone().flat_map(|entry| measure.of(entry)).copied().collect();
        // Output records that Kafka has lost had their order all the same. Those that it lost last replaced any earlier ones.
        if done.is_empty() {
            let lost: Vec<_> =
                entries.flat_map(|entry| output_copies(model, group, entry)).collect();
            let last = lost.iter().filter_map(|(copy, _)| copy.fate.loss()).max();
            done.extend(
                lost.iter().filter(|(copy, _)| copy.fate.loss() == last).map(|(_, event)| event),
            );
        }
        let mut events: Vec<(usize, EventId)> = done
            .iter()
            .filter(|event| {
                !has_effects
                    || !(model.is_alternative(group, **event) || model.is_substitute(**event))
            })
            .map(|event| (model.kind_of_effect(*event), *event))
            .collect();
        events.retain(|(kind, _)| model.is_at(group, *kind, output));
        let place = |event| match model.history.event(event).kind.program() {
            Some(ProgramEvent::Observed { output: Some(record), .. }) => {
                model.copies_of(record).first().copied()
            }
            _ => None,
        };
        // The output that was sent first may be delayed, and be appended after its repetition.
        events.sort_unstable_by_key(|&(kind, event)| (kind, place(event).map(|it| it.1), event));
        events.dedup_by_key(|(kind, _)| *kind);
        all.extend(events.into_iter().map(|(kind, event)| Done {
            record,
            event,
            stream: (Some(key), kind),
            output: place(event),
        }));
    }
    let streams: HashSet<_> = all.iter().map(|done| done.stream).collect();
    if streams.len() == all.len() {
        return Check::default();
    }
    in_order(model, all)
}

/// `processed-in-order`: the records of each partition are finished in offset order.
///
/// *Examines* the first time that a handler finished the record at each offset. *Does not check* repetitions, or the
/// order of two records that were never in the same log.
pub(crate) fn processed_in_order<'a>(model: &'a Model<'a>, group: &'a str) -> Check<'a> {
    let all = model.consumption.seen_by(group).filter_map(|record| {
        Some(Done {
            record,
            event: *record.entry.processed.first()?,
            stream: (None, 0),
            output: None,
        })
    });
    in_order(model, all.collect())
}

fn in_order<'a>(model: &'a Model<'a>, mut all: Vec<Done<'a>>) -> Check<'a> {
    all.sort_by_key(|done| (done.output, done.event, done.record.partition, done.record.offset));
    let mut check = Check::default();
    let mut order = Order::new();
    let mut late = Vec::new();
    let (mut homes, mut split) = (HashMap::default(), Vec::new());
    for Done { record, event, stream, output } in all {
        let read = record.entry.delivered.first().copied().unwrap_or(event);
        let id = record.entry.record.as_ref();
        let stored =
            id.and_then(|id| model.stored.seen((record.partition, record.offset), id, read));
        let branches = stored.into_iter().flat_map(|stored| stored.branches());
        check.checked += 1;
        let output = output.map(|(partition, _)| partition);
        if let Some((key, partition)) = stream.0.zip(output) {
            let home = *homes.entry((stream, &partition.topic)).or_insert((partition, event));
            split.extend(
                (home.0 != partition).then_some(OutputsSplit {
                    key: Some(key),
                    outputs: [home, (partition, event)],
                }),
            );
        }
        let branches = branches.chain(stored.is_none().then_some(Branch::Main(0)));
        let streams = branches.map(|branch| (record.partition, branch, stream, output));
        let overtaken_by = order.append(streams, record.offset, (record, event));
        late.extend(
            overtaken_by.map(|overtaking| DoneOutOfOrder { late: (record, event), overtaking }),
        );
    }
    check.with(late).with(split)
}

/// `topic-order`: a group receives each producer's records in the order in which they were first sent, across all
/// partitions. Kafka does not guarantee this.
///
/// *Examines* the first delivery of every record. *Does not check* the order between producers.
pub(crate) fn topic_order<'a>(model: &'a Model<'a>, group: &'a str) -> Check<'a> {
    let mut check = Check::default();
    let mut order = Order::new();
    let mut seen = HashSet::default();
    let mut late = Vec::new();
    for (poll, delivery, id) in model.delivered_to(group) {
        let Some(sent) = model.first_sent(id).filter(|_| seen.insert(id)) else { continue };
        check.checked += 1;

        let record = Logged { place: (&delivery.partition, delivery.offset), id };
        let overtaken_by = order.append([&*id.producer], sent, record);
        late.extend(overtaken_by.map(|overtaking| DeliveredOutOfOrder {
            poll,
            late: record,
            overtaking,
        }));
    }
    check.with(late)
}
