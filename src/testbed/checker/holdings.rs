//! Measures the time between and beside the holdings of a group's members.

use retrial_history::Event;
pub(super) use retrial_model::{Holding, changes_holdings, ends_holding};
use retrial_plan::FactKind;
use retrial_types::{SortedMap, TopicPartition};

use super::index::Index;

/// Returns the holdings of each partition in the group after these events, in the order of their beginnings.
pub(super) fn holdings<'a>(
    index: &Index<'a>,
    events: &[Event],
    group: &str,
) -> SortedMap<&'a TopicPartition, Vec<Holding<'a>>> {
    index.group(group).holdings.until(events.last().map(|last| last.id).unwrap_or_default())
}

/// Measures `unowned`, `overlap` or `moves` of a group, or of one of its partitions: `billing orders-0`.
pub(super) fn measure(
    index: &Index<'_>,
    events: &[Event],
    fact: FactKind,
    of: &str,
) -> Result<i64, String> {
    let (group, only) = of.split_once(' ').map_or((of, None), |(group, it)| (group, Some(it)));
    let mut all = holdings(index, events, group);
    all.retain(|partition, _| only.is_none_or(|only| Index::is_of(partition, only)));
    let Some(last) = events.last().filter(|_| !all.is_empty()) else {
        return Err(format!("no member got a partition of {of}"));
    };
    let mut moves = 0;
    let mut unowned = 0;
    let mut overlap = 0;
    for holdings in all.values() {
        // The latest end of the holdings so far.
        let mut until = 0;
        for [earlier, later] in holdings.windows(2).map(|pair| [pair[0], pair[1]]) {
            until = earlier.ended.unwrap_or(last).at.max(until);
            moves += u64::from(earlier.began.node != later.began.node);
            unowned = later.began.at.saturating_sub(until).max(unowned);
            let shared = until.min(later.ended.unwrap_or(last).at);
            overlap = shared.saturating_sub(later.began.at).max(overlap);
        }
    }
    let value = match fact {
        FactKind::Unowned => unowned / 1_000_000,
        FactKind::Overlap => overlap / 1_000_000,
        _ => moves,
    };
    Ok(i64::try_from(value).unwrap_or(i64::MAX))
}
