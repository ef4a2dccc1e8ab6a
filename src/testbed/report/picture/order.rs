//! The order in which each group has processed the records.

use retrial_history::{EventId, RecordId};
use retrial_model::Model;
use retrial_plan::Guarantee::{
    EffectsInKeyOrder, KeyOrder, PartitionOrder, ProcessedInOrder, TopicOrder,
};
use retrial_types::SortedMap;

use super::cells::Cell;
use crate::Report;

/// Returns each time that the group has processed one of the records that are shown, in order.
///
/// A record that follows a later one is marked only if a guarantee of order is violated. Across partitions that is normal.
pub(crate) fn processing_order<'m>(
    report: &Report,
    model: &'m Model<'m>,
    group: &'m str,
    is_shown: impl Fn(&RecordId) -> bool,
) -> Vec<(EventId, &'m RecordId, Cell)> {
    let is_disordered = report.violations().any(|(entry, _)| {
        let of_order = [PartitionOrder, KeyOrder, EffectsInKeyOrder, ProcessedInOrder, TopicOrder];
        of_order.contains(&entry.guarantee)
    });
    let mut done = Vec::new();
    for seen in model.consumption.seen_by(group) {
        let Some(record) = seen.entry.record.as_ref().filter(|it| is_shown(it)) else { continue };
        done.extend(seen.entry.processed.iter().map(|event| (*event, record)));
    }
    done.sort_unstable();
    let (mut times, mut highest) = (SortedMap::<_, u8>::new(), SortedMap::<_, u64>::new());
    let cells = done.into_iter().map(|(event, record)| {
        let times = times.entry((&record.producer, record.number)).or_default();
        *times = times.saturating_add(1);
        let highest = highest.entry(&record.producer).or_default();
        *highest = record.number.max(*highest);
        let is_late = is_disordered && *times == 1 && record.number < *highest;
        (event, record, if is_late { Cell::Late } else { Cell::Times(*times) })
    });
    cells.collect()
}
