//! The terms of partition leaders, as the brokers themselves saw them.
//!
//! A broker begins to lead later than the controller elects it. A partition with a single replica reports no terms.

use retrial_history::{Event, EventId, EventKind, LogChange, ReplicaChange};
use retrial_types::{Offset, TopicPartition};
use rustc_hash::FxHashMap as HashMap;

use crate::timelines::Timeline;

/// The time from when a broker began to lead a partition until it stopped, or the next term began.
pub struct Term<'a> {
    /// The broker's `Leads` event.
    pub began: &'a Event,
    /// The batches that reached it: appended, or recognised as retries.
    pub batches: Vec<EventId>,
    /// True while its high watermark is below its log end. It is set again whenever the high watermark moves.
    pub awaits_replica: Timeline<bool>,
    end: Offset,
}

/// The terms of each partition name, in order.
#[derive(Default)]
pub(crate) struct Terms<'a>(pub HashMap<&'a TopicPartition, Vec<Term<'a>>>);

impl<'a> Terms<'a> {
    /// Applies an event of a log or a replica.
    pub(crate) fn apply(&mut self, event: &'a Event, partition: &'a TopicPartition) {
        if let Some((_, ReplicaChange::Leads { start, .. })) = event.kind.replica() {
            let awaits_replica = Timeline::default();
            let term = Term { began: event, batches: Vec::new(), awaits_replica, end: *start };
            return self.0.entry(partition).or_default().push(term);
        }
        let last = self.0.get_mut(partition).and_then(|terms| terms.last_mut());
        let Some(term) = last.filter(|term| term.began.node == event.node) else { return };
        match &event.kind {
            EventKind::Log {
                change: LogChange::Appended { .. } | LogChange::Deduplicated { .. },
                ..
            } => {
                term.end = event.kind.log_end().map_or(term.end, |(_, end)| end.max(term.end));
                term.batches.push(event.id);
                if term.awaits_replica.now() != Some(&true) {
                    term.awaits_replica.set(event.id, true);
                }
            }
            EventKind::Replica { change: ReplicaChange::HighWatermark { offset }, .. } => {
                term.awaits_replica.set(event.id, *offset < term.end);
            }
            _ => {}
        }
    }
}
