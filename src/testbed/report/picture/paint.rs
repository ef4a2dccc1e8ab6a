//! Recomputes the tables after each event that may affect them, and records each change of a row.

use retrial_history::{
    ClientEvent, ClusterEvent, Event, EventId, EventKind, FinalEvent, GroupChange, LogChange,
    MachineEvent, ProgramEvent, ReplicaChange,
};
use retrial_model::Model;
use retrial_types::TopicPartition;

use super::super::{Report, records::partitions};
use super::scenes::{opening_scene, scenes};
use super::tables::{Change, Picture, Row, Table};
use super::{
    partition::{Cursor, PartitionTable},
    producer::producers,
};

/// Computes the tables of a trial over time, for at most `max_tables` partitions. If there are more, those named by a
/// violation are preferred.
pub fn picture(report: &Report, max_tables: usize) -> Picture {
    let trial = &report.trial;
    let model = Model::of(&trial.history);
    let scenes = scenes(report);
    let mut partitions = partitions(report, &model);
    let omitted = partitions.len().saturating_sub(max_tables);
    if omitted > 0 {
        partitions.sort_by_key(|records| records.named.is_empty());
        partitions.truncate(max_tables);
    }
    let mut picture = Picture { omitted, ..Picture::default() };
    let events = &trial.history.events;
    for records in &partitions {
        let table = PartitionTable::new(report, &model, records, &scenes);
        let mut cursor = Cursor::default();
        let changing = events.iter().filter(|event| concerns(event, &records.partition));
        picture.add(&table.table, changing.chain(events.last()), |event| {
            table.rows(event, &mut cursor)
        });
    }
    for producer in producers(&model) {
        let changing = model.events_on(&producer.name, ..);
        picture.add(&producer.table, changing, |event| {
            producer.rows(&model, event).into_iter().enumerate().collect()
        });
    }
    picture.changes.sort_by_key(|change| change.event);
    for record in picture.changes.iter().flat_map(|change| &change.now.records).flatten() {
        if !picture.producers.contains(&record.producer) {
            picture.producers.push(record.producer.clone());
        }
    }
    picture.opens = opening_scene(trial, &scenes, &picture);
    picture.scenes = scenes;
    picture
}

impl Picture {
    /// Adds a table with its changes at these events. `rows` returns those that an event may have changed, each with its
    /// index. The table's note has the index 0.
    fn add<'e>(
        &mut self,
        table: &Table,
        events: impl Iterator<Item = &'e Event>,
        mut rows: impl FnMut(EventId) -> Vec<(usize, Row)>,
    ) {
        let mut last = vec![Row::default(); table.rows.len() + 1];
        for event in events.map(|event| event.id) {
            for (index, now) in rows(event) {
                if last[index] != now {
                    last[index].clone_from(&now);
                    let row = index.checked_sub(1);
                    self.changes.push(Change { event, table: self.tables.len(), row, now });
                }
            }
        }
        self.tables.push(table.clone());
    }
}

/// True if the event may change the table of the partition.
fn concerns(event: &Event, partition: &TopicPartition) -> bool {
    use GroupChange::{Generation, OffsetsCommitted, OffsetsRemoved, Reconciling};
    use LogChange::{Cleaned, StartMoved};
    use MachineEvent::{Crashed, Healed};
    use ProgramEvent::{Effect, Observed, Polled, Processed, SendEnded, Sent};
    match &event.kind {
        EventKind::Machine(change) => !matches!(change, Healed { .. } | Crashed { .. }),
        EventKind::Group { change, .. } => {
            matches!(
                change,
                Generation { .. }
                    | Reconciling { .. }
                    | OffsetsCommitted { .. }
                    | OffsetsRemoved { .. }
            )
        }
        // A sent record may be the effect of a record in another topic, and work on a retry topic counts for the
        // original record.
        EventKind::Program(Polled { .. } | Sent { .. } | Observed { .. } | Processed { .. })
        | EventKind::Cluster(ClusterEvent::TopicDeleted { .. }) => true,
        kind if kind.partition() != Some(partition) => false,
        EventKind::Log { change: StartMoved { .. } | Cleaned { .. }, .. }
        | EventKind::Replica { change: ReplicaChange::HighWatermark { .. }, .. }
        | EventKind::Partition { .. }
        | EventKind::Client(ClientEvent::PositionSet { .. })
        | EventKind::Program(Effect { .. } | SendEnded { .. })
        | EventKind::Final(FinalEvent::Log { .. }) => true,
        kind => kind.log_end().is_some(),
    }
}
