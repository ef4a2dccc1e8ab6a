//! Distinguishes the producers of one process.
//!
//! Ordering, idempotence and transactions are guaranteed per producer. The first has the machine's name, and others are
//! named `MACHINE+producer-2` and so on. A producer that replaces a closed one inherits its name.

use std::sync::Arc;

use retrial_history::NodeName;

use crate::wire::{Origin, Wire};

pub(crate) struct Producer {
    pub node: NodeName,
    client: Arc<str>,
    kind: Kind,
    /// The producer ids that it has used.
    ids: Vec<i64>,
    /// The open connections on which it has sent records.
    connections: Vec<u64>,
    /// The number of its open transaction.
    pub transaction: Option<u64>,
}

/// The settings that never change in the life of a producer.
#[derive(Clone, PartialEq, Eq)]
pub(crate) enum Kind {
    Plain { acks: i16 },
    Idempotent,
    Transactional(Arc<str>),
}

impl Producer {
    pub(crate) fn on_disconnect(&mut self, connection: u64) {
        self.connections.retain(|open| *open != connection);
    }

    pub(crate) fn is_transactional(&self) -> bool {
        matches!(self.kind, Kind::Transactional(_))
    }
}

impl Wire {
    /// Returns the index of the producer with this transactional id.
    pub(crate) fn transactional_producer(&mut self, origin: &Origin, id: &str) -> usize {
        let kind = Kind::Transactional(id.into());
        let known = self.producers.iter().position(|producer| producer.kind == kind);
        known.unwrap_or_else(|| self.add_producer(origin, kind))
    }

    /// Returns the index of the producer that sends a batch outside of a transaction.
    pub(crate) fn producer(&mut self, origin: &Origin, id: Option<i64>, acks: i16) -> usize {
        let kind = id.map_or(Kind::Plain { acks }, |_| Kind::Idempotent);
        let all = self.producers.iter().enumerate();
        let alike = all.filter(|(_, it)| it.kind == kind && it.client == origin.client);
        let ranked = alike.filter_map(|(index, it)| Some((self.rank(it, origin, id)?, index)));
        let known = ranked.min().map(|(_, index)| index);
        let index = known.unwrap_or_else(|| self.add_producer(origin, kind));
        let producer = &mut self.producers[index];
        producer.ids.extend(id.filter(|id| !producer.ids.contains(id)));
        if !producer.connections.contains(&origin.connection) {
            producer.connections.push(origin.connection);
        }
        index
    }

    /// Ranks how likely a batch is to be this producer's, 0 being best; `None` if it cannot be.
    fn rank(&self, producer: &Producer, origin: &Origin, id: Option<i64>) -> Option<u8> {
        if id.is_some_and(|id| producer.ids.contains(&id)) {
            return Some(0);
        }
        if producer.connections.contains(&origin.connection) {
            return Some(1);
        }
        // A producer has one connection to each broker.
        let broker = self.broker_of(origin.connection);
        let mut others = producer.connections.iter();
        let is_busy = others.any(|other| id.is_some() || self.broker_of(*other) == broker);
        (!is_busy).then_some(2)
    }

    fn add_producer(&mut self, origin: &Origin, kind: Kind) -> usize {
        let index = self.producers.len();
        let node = match index {
            0 => Arc::clone(&self.machine),
            _ => format!("{}+producer-{}", self.machine, index + 1).into(),
        };
        self.producers.push(Producer {
            node,
            client: Arc::clone(&origin.client),
            kind,
            ids: Vec::new(),
            connections: Vec::new(),
            transaction: None,
        });
        index
    }
}
