//! Judges guarantees about replicas, and the invariants that hold in every trial.

use retrial_history::{Event, EventId, RecordId};
use retrial_types::{Offset, TopicPartition};
use rustc_hash::FxHashMap as HashMap;

use super::causes::{Reason, why_vanished};
use super::index::{Acked, Index};
use super::replicas::{Invariant, METADATA, above_high_watermark};
use super::verdict::{Breaches, Verdict, Violation, at};
use super::{compaction::may_remove, survival::instead};

/// The name in `of` of a guarantee about the whole cluster.
const CLUSTER: &str = "cluster";

fn is_of(partition: &TopicPartition, of: &str) -> bool {
    of == CLUSTER || Index::is_of(partition, of)
}

/// Judges some invariants for the partitions that `of` names.
fn invariants(index: &Index<'_>, wanted: &[Invariant], of: &str, nothing: &str) -> Verdict {
    let (examined, violations) = index.invariants.replicas.select(wanted, |it| is_of(it, of));
    Verdict::of(index, examined, violations, nothing)
}

/// Checks that brokers, coordinators and simulated clients kept the protocol.
pub(super) fn protocol_kept(index: &Index<'_>) -> Verdict {
    let report = index.invariants.protocol(index);
    let exempted = report.exempted.iter().map(|(exemption, uses)| format!("{uses} {exemption}"));
    let exempted = exempted.collect::<Vec<_>>().join(", ");
    let violations = Vec::from_iter(report.violation);
    Verdict::of(index, report.examined, violations, "nothing was written or read").besides(
        (report.examined > 0 && !exempted.is_empty()).then(|| format!("exempted: {exempted}")),
    )
}

/// Checks that replicas agree below their high watermarks, one leads per epoch, and logs are equal in the end.
pub(super) fn replicas_agree(index: &Index<'_>, of: &str) -> Verdict {
    let nothing = "no follower showed a record as committed";
    let wanted = [Invariant::ReplicasAgree, Invariant::OneLeaderPerEpoch];
    let during = invariants(index, &wanted, of, nothing);
    if let Some(reason) = index.no_end() {
        return during.and(Verdict::unknown(reason));
    }
    // The absence of a second leader alone does not make it hold: records must have been compared.
    let during = match invariants(index, &wanted[..1], of, nothing) {
        compared @ Verdict::Unknown { .. } => compared.and(during),
        _ => during,
    };
    during.and(heals(index, of))
}

/// Checks that the metadata log's committed records stay, and that no replica shows others.
pub(super) fn quorum_agrees(index: &Index<'_>) -> Verdict {
    let wanted = [
        Invariant::OneLeaderPerEpoch,
        Invariant::CommittedStays,
        Invariant::ReplicasAgree,
        Invariant::HighWatermarkWithinIsr,
        Invariant::HighWatermarkRises,
    ];
    invariants(index, &wanted, METADATA, "no controller led")
}

pub(super) fn heals(index: &Index<'_>, of: &str) -> Verdict {
    invariants(index, &[Invariant::Heals], of, "no partition has replicas")
}

/// Checks that polled records were committed, that they are in the log at the end, unless deleted, and that each offset showed one record.
pub(super) fn committed_reads_stable(index: &Index<'_>, group: &str) -> Verdict {
    let mut examined = 0;
    let mut breaches = Breaches::new();
    let mut read: HashMap<(&TopicPartition, Offset), (&RecordId, EventId)> = HashMap::default();
    for (event, delivery, id) in index.delivered_to(group) {
        let partition = &delivery.partition;
        let offset = delivery.offset;
        // A deleted topic takes its records with it. Another one of its name has others.
        let there_since = index.there_since(id, event.id);
        let is_deleted = index.incarnations.at(partition, there_since).is_deleted();
        let log = index.logs.get(partition).filter(|log| offset >= log.start && !is_deleted);
        let Some(log) = log else { continue };
        let there = log.at(offset).and_then(|record| record.id.as_ref());
        let acked = Acked { record: id, partition, offset, event: event.id };
        if there.is_none() && may_remove(index, &acked) {
            continue;
        }
        examined += 1;
        let (first, since) = *read.entry((partition, offset)).or_insert((id, event.id));
        let (now, shown) = match (first != id, there == Some(id)) {
            (true, _) => (Some(id), event.id),
            (false, false) if since == event.id => (there, log.event),
            _ => continue,
        };
        let lost = Vanished { record: first, partition, offset, since, now, shown };
        let reason = why_vanished(index, partition, offset, index.there_since(first, since));
        let key = (partition, reason.cause);
        breaches.add(key, at(partition, offset), || lost.violation(event, reason));
    }
    let mut violations = breaches.into_violations();
    violations.extend(above_high_watermark(index, group));
    Verdict::of(index, examined, violations, "no record was delivered")
}

/// A record that was read, and the record that took its place.
struct Vanished<'a> {
    record: &'a RecordId,
    partition: &'a TopicPartition,
    offset: Offset,
    since: EventId,
    now: Option<&'a RecordId>,
    shown: EventId,
}

impl Vanished<'_> {
    fn violation(&self, event: &Event, reason: Reason) -> Violation {
        let Vanished { record, partition, offset, since, now, shown } = self;
        let place = at(partition, *offset);
        let now = instead(partition, *offset, *now);
        let what = format!("{record} was read at {place}; {now}");
        Violation::new("inconsistent-offsets", what, reason)
            .because(*since, format!("{} read {record} at {place}", event.node))
            .because(*shown, now)
            .of([place])
    }
}
