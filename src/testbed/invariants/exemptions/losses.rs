//! Lists the losses of committed records that Kafka permits. Whatever was read from these records, or stored in them,
//! may differ from the final logs.

use std::ops::Range;

use retrial_history::{
    ClusterEvent, ElectionKind, Event, EventId, FaultKind, LogChange, Loss, PartitionChange,
};
use retrial_model::{END, METADATA_TOPIC, Model, OFFSETS_TOPIC, TRANSACTIONS_TOPIC};
use retrial_plan::Exemption;
use retrial_types::{Offset, TopicPartition};

use super::expiry::was_cleaned;
use crate::replicas::{Invariant, Replicas};
use crate::violation::Violation;

const SHARE_TOPIC: &str = "__share_group_state";

struct PermittedLoss<'a> {
    partition: &'a TopicPartition,
    /// The first offset that it affects.
    from: Offset,
    since: EventId,
    exemption: Exemption,
}

pub(crate) struct Losses<'a>(Vec<PermittedLoss<'a>>);

impl<'a> Losses<'a> {
    pub(crate) fn of(model: &'a Model<'_>, replicas: &'a Replicas<'_>) -> Self {
        let mut all = Vec::new();
        for found in replicas.violations() {
            let Some(exemption) =
                found.exemption.filter(|_| found.invariant != Invariant::FollowerSyncs)
            else {
                continue;
            };
            let partition = &found.partition;
            // A lost marker or a lost newer value also affects the records before it.
            let reaches_back = was_cleaned(model, partition, END)
                || !model.transaction_outcomes.batches(partition).is_empty();
            let first = found.violation.records.first().filter(|_| !reaches_back);
            let since = found.violation.why.first().map(|it| it.event).unwrap_or_default();
            let from = first.map_or(Offset(0), |record| record.offset);
            all.push(PermittedLoss { partition, from, since, exemption });
            if exemption == Exemption::UncleanElection
                && election_after_interrupted_registration(model, partition).is_some_and(
                    |election| found.violation.why.iter().any(|it| it.event == election),
                )
            {
                let exemption = Exemption::RegistrationInterrupted;
                all.push(PermittedLoss { partition, from, since, exemption });
            }
        }
        for damage in &model.damages {
            let Some((partition, _)) = damage.kind.log() else { continue };
            let exemption = Exemption::DamagedLog;
            all.push(PermittedLoss { partition, from: Offset(0), since: damage.id, exemption });
        }
        // A single replica reports no high watermark, so `replicas` does not see its losses.
        let faults = model.injected.iter().filter(|(_, fault)| {
            matches!(fault, FaultKind::BrokerPowerLoss | FaultKind::WipedDisk)
        });
        for fault in faults.map(|(event, _)| model.history.event(*event)) {
            for partition in replicas.partitions() {
                let timeline = model.partitions.at(partition.id, fault.id);
                let ends = timeline.logs.get(&fault.node).map(|log| &log.end);
                // The next change of the log's end is its recovery, or the wipe itself.
                let has_lost = ends.is_some_and(|ends| {
                    let before = ends.during(..fault.id).last().map(|(_, end)| end);
                    ends.during(fault.id..).first().map(|(_, end)| end) < before
                        || !is_recovered(model, partition.id, fault)
                });
                if timeline.had_single_replica() && has_lost && timeline.existed_at(fault.id) {
                    all.push(PermittedLoss {
                        partition: partition.id,
                        from: Offset(0),
                        since: fault.id,
                        exemption: Exemption::ReplicasLostData,
                    });
                }
            }
        }
        Losses(all)
    }

    /// Returns the exemptions of the losses that the violation may follow from. It had happened by the event `until`.
    pub(crate) fn covering(
        &self,
        group: Option<&str>,
        violation: &Violation,
        until: EventId,
    ) -> impl Iterator<Item = Exemption> {
        let is_of_group = group.is_some();
        self.0.iter().filter(move |loss| loss.since <= until).filter_map(move |loss| {
            let is_later = violation.why.last().is_none_or(|last| last.event >= loss.since);
            let of_coordinator = match loss.exemption {
                Exemption::RegistrationInterrupted => loss.exemption,
                _ => Exemption::CoordinatorStateLost,
            };
            match loss.partition.topic.as_str() {
                METADATA_TOPIC => is_later.then_some(Exemption::MetadataLost),
                OFFSETS_TOPIC | SHARE_TOPIC => (is_later && is_of_group).then_some(of_coordinator),
                TRANSACTIONS_TOPIC => is_later.then_some(of_coordinator),
                _ => {
                    let mut records = violation.records.iter();
                    // Offset 0 also stands for the whole partition.
                    let is_lost = records.any(|it| {
                        it.partition == *loss.partition
                            && (it.offset >= loss.from || it.offset == Offset(0))
                    });
                    is_lost.then_some(loss.exemption)
                }
            }
        })
    }
}

/// True if the broker found its log again after the fault. A power loss may also take a directory that was never synced.
fn is_recovered(model: &Model<'_>, partition: &TopicPartition, fault: &Event) -> bool {
    let mut later = model.events_of_partition(partition, fault.id..);
    let next = later.find(|event| event.node == fault.node && event.kind.log_end().is_some());
    next.is_some_and(|event| matches!(event.kind.log(), Some((_, LogChange::Recovered { .. }))))
}

/// Returns the partition's first unclean election after one of its replicas was shut down while it registered, with no
/// clean election or ISR expansion in between.
fn election_after_interrupted_registration(
    model: &Model<'_>,
    partition: &TopicPartition,
) -> Option<EventId> {
    let mut since = EventId::default();
    model.events_of_partition(partition, ..).find_map(|event| {
        match event.kind.partition_change()?.1 {
            PartitionChange::Elected { how: ElectionKind::Unclean, .. } => {
                return is_interrupted(model, partition, since..event.id).then_some(event.id);
            }
            PartitionChange::Elected { how: ElectionKind::Clean, .. } => since = event.id,
            // An unclean election itself fills the empty ISR first.
            PartitionChange::IsrExpanded { was, .. } if !was.is_empty() => since = event.id,
            _ => {}
        }
        None
    })
}

/// True if a replica was shut down during these events, after it had registered and before it was unfenced.
fn is_interrupted(model: &Model<'_>, partition: &TopicPartition, during: Range<EventId>) -> bool {
    model.brokers.iter().any(|(broker, states)| {
        let mut stops = model.stops(broker).filter(|(stop, _)| during.contains(stop));
        stops.any(|(stop, loss)| {
            let earlier =
                states.during(..stop).iter().map(|(it, _)| &model.history.event(*it).kind);
            let mut own = earlier.rev().take_while(|it| {
                !it.is_stop() && !matches!(it.cluster(), Some(ClusterEvent::BrokerUnfenced { .. }))
            });
            loss == Loss::Nothing
                && own.any(|it| matches!(it.cluster(), Some(ClusterEvent::BrokerRegistered { .. })))
                && model.partitions.at(partition, stop).replicas().contains(broker)
        })
    })
}
