//! Counts the records that were sent, and about which a verdict says nothing.

use retrial_model::Model;
use retrial_plan::Guarantee;
use rustc_hash::FxHashSet as HashSet;

use crate::check::Check;

/// Returns how many of the records that were sent to the subject's topics, or by the subject, the check has not examined. All
/// attempts at a record count as one. It is 0 for a guarantee that is about something other than each record.
pub fn uncovered(model: &Model<'_>, guarantee: Guarantee, of: &str, check: &Check<'_>) -> u64 {
    let Some(covered) = &check.covered else { return 0 };
    let is_of_writes = guarantee.applies_to_topics() || guarantee == Guarantee::WritesAccepted;
    let read = model.topics_of(of).iter().filter(|_| !is_of_writes).flat_map(|topic| {
        model.sends_of(topic).filter(move |(_, partition)| partition.topic.0 == *topic)
    });
    let sent = is_of_writes.then(|| model.sends_of(of)).into_iter().flatten().chain(read);
    let records = sent.map(|(record, _)| (&*record.producer, record.number));
    records.filter(|record| !covered.contains(record)).collect::<HashSet<_>>().len() as u64
}
