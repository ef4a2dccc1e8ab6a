//! The queue of ISR changes that this broker's leaders propose to the controller.

use retrial_replica::AlterPartition;

use crate::prelude::*;

/// The changes not yet sent in an AlterPartition request, in order.
#[derive(Default)]
pub struct IsrChanges {
    wanted: Lock<Vec<IsrChange>>,
    more: Notify,
}

/// A new ISR that a partition's leader proposes.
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
