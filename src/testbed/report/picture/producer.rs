//! The table of a producer whose records were not all acknowledged: a column for each record.

use retrial_history::{EventId, NodeName, ProgramEvent, RecordId};
use retrial_model::Model;
use retrial_types::SortedMap;

use super::super::text;
use super::tables::{Row, RowHead, Table};
use super::{cells::Cell, columns::columns};

/// The states of each record, by its number, with the events that began them.
type States = SortedMap<i64, Vec<(EventId, Cell, RecordId)>>;

pub(super) struct ProducerTable {
    pub name: NodeName,
    pub table: Table,
    states: States,
}

/// Returns the tables of the producers that have a record without an acknowledgement.
pub(super) fn producers(model: &Model<'_>) -> Vec<ProducerTable> {
    let mut sends: Vec<_> = model.sent.iter().map(|(record, sent)| (*sent, *record)).collect();
    sends.sort_unstable_by_key(|(sent, _)| *sent);
    let mut all: SortedMap<&NodeName, States> = SortedMap::new();
    for (sent, record) in sends {
        let node = &model.history.event(sent).node;
        // The output of a group is in the row of its effects.
        if model.group_of(retrial_model::machine_of(node)).is_some() {
            continue;
        }
        let end = match model.ack_of(record) {
            Some(acked) => Some((acked.event, Cell::Acked)),
            None => model
                .send_failure(record)
                .or_else(|| exit(model, node, sent))
                .map(|it| (it, Cell::Failed)),
        };
        let states = all.entry(node).or_default().entry(record.number as i64).or_default();
        let changes = [(sent, Cell::Sent)].into_iter().chain(end);
        states.extend(changes.map(|(event, cell)| (event, cell, record.clone())));
    }
    all.retain(|_, states| states.keys().any(|it| last(states, *it) != Some(Cell::Acked)));
    let tables = all.into_iter().map(|(name, states)| {
        let end = states.keys().last().map_or(0, |last| last + 1);
        let columns = columns(end, &[], |number| last(&states, number));
        let table =
            Table { name: name.to_string(), columns, rows: vec![RowHead::new("", "send()")] };
        ProducerTable { name: name.clone(), table, states }
    });
    tables.collect()
}

fn last(states: &States, number: i64) -> Option<Cell> {
    states.get(&number)?.last().map(|(_, cell, _)| *cell)
}

/// Returns the event at which the program first ended after a send, discarding its buffer.
fn exit(model: &Model<'_>, node: &NodeName, sent: EventId) -> Option<EventId> {
    let done = model.producer_events.get(node).into_iter().flatten().find(|event| {
        event.id > sent && matches!(event.kind.program(), Some(ProgramEvent::ProducerDone { .. }))
    });
    done.map(|event| event.id).into_iter().chain(model.stop_after(node, sent)).min()
}

impl ProducerTable {
    /// Returns the table's note, followed by its row, after an event.
    pub(super) fn rows(&self, model: &Model<'_>, event: EventId) -> Vec<Row> {
        let row = self.table.row(|number| {
            let states = self.states.get(&number).into_iter().flatten();
            let now = states.take_while(|(id, ..)| *id <= event).last();
            now.map_or((Cell::Empty, None), |(_, cell, record)| (*cell, Some(record)))
        });
        let state = model.machines.get(&self.name).and_then(|states| states.at(event));
        let is_up = state.is_none_or(|state| text::state(*state) != "down");
        let setup = model.history.setup.producers.get(&self.name);
        let note = setup.map_or(String::new(), |setup| format!("to {}", setup.topic));
        vec![Row { note, is_up: true, ..Row::default() }, Row { is_up, ..row }]
    }
}
