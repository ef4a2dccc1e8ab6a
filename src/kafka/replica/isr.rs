//! A leader's view of the ISR: confirmed by the controller, or with a pending change.

use super::AlterPartition;
use crate::prelude::*;

/// `CommittedPartitionState`, `PendingExpandIsr` and `PendingShrinkIsr` of Kafka's `Partition`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Isr {
    committed: SortedSet<BrokerId>,
    pending: Option<Pending>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
struct Pending {
    change: Change,
    sent: AlterPartition,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Change {
    Expand(BrokerId),
    Shrink(SortedSet<BrokerId>),
}

impl Isr {
    pub(crate) fn committed(isr: SortedSet<BrokerId>) -> Self {
        Isr { committed: isr, pending: None }
    }

    /// Returns the last ISR that the controller confirmed to this leader.
    pub(crate) fn members(&self) -> &SortedSet<BrokerId> {
        &self.committed
    }

    /// True if `broker` is in the maximal ISR, that is, it may be a member once the pending request completes. A
    /// pending shrink is ignored, because it may fail.
    pub(crate) fn maximal_contains(&self, broker: BrokerId) -> bool {
        let joining = matches!(&self.pending, Some(Pending { change: Change::Expand(joining), .. }) if *joining == broker);
        joining || self.committed.contains(&broker)
    }

    /// Returns the maximal ISR (KIP-497).
    pub(crate) fn maximal(&self) -> SortedSet<BrokerId> {
        let mut isr = self.committed.clone();
        if let Some(Pending { change: Change::Expand(joining), .. }) = &self.pending {
            isr.insert(*joining);
        }
        isr
    }

    pub(crate) fn maximal_size(&self) -> usize {
        match &self.pending {
            Some(Pending { change: Change::Expand(_), .. }) => self.committed.len() + 1,
            Some(_) | None => self.committed.len(),
        }
    }

    pub(crate) fn is_pending(&self) -> bool {
        self.pending.is_some()
    }

    pub(crate) fn pending_request(&self) -> Option<&AlterPartition> {
        self.pending.as_ref().map(|pending| &pending.sent)
    }

    /// Returns the ISR after `change`.
    pub(crate) fn after(&self, change: &Change) -> SortedSet<BrokerId> {
        let mut isr = self.committed.clone();
        match change {
            Change::Expand(joining) => {
                isr.insert(*joining);
            }
            Change::Shrink(leaving) => isr.retain(|member| !leaving.contains(member)),
        }
        isr
    }

    pub(crate) fn propose(&mut self, change: Change, sent: AlterPartition) {
        self.pending = Some(Pending { change, sent });
    }

    /// Drops the pending change, reverting to the last confirmed ISR.
    pub(crate) fn withdraw(&mut self) {
        self.pending = None;
    }
}
