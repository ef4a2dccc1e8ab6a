//! ISR changes that leaders on this broker want, until the controller is asked for them.

use retrial_replica::AlterPartition;

use crate::prelude::*;

/// The changes that no request has taken yet, in order.
#[derive(Default)]
pub struct IsrChanges {
    wanted: Lock<Vec<IsrChange>>,
    more: Notify,
}

/// An ISR for which the leader of a partition wants to ask the controller.
pub struct IsrChange {
    pub id: TopicPartition,
    pub topic_id: Uuid,
    pub wanted: AlterPartition,
}

impl IsrChanges {
    pub(crate) fn add(&self, change: IsrChange) {
        self.wanted.lock().push(change);
        self.more.notify_one();
    }

    pub(crate) fn take(&self) -> Vec<IsrChange> {
        std::mem::take(&mut *self.wanted.lock())
    }

    /// Waits until a change was added.
    pub(crate) async fn wait(&self) {
        self.more.notified().await;
    }
}
