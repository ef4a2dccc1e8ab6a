//! Explains why a replica exposes or keeps different records than its leader.
//!
//! This needs the whole history, because the cause depends on whether the follower truncates its own records after
//! exposing them, or never does.

use retrial_history::{END, EventId, NodeName, ReplicaChange};
use retrial_plan::Cause;
use retrial_types::Offset;

use super::{log::StoredBatch, partition::Partition, view::View};
use crate::violation::Evidence;

/// A batch of a replica at an offset where leaders have exposed a different one.
#[derive(Clone, Debug)]
pub(super) struct Divergence {
    pub node: NodeName,
    pub own: StoredBatch,
    /// The event that showed it.
    pub event: EventId,
}

impl Partition<'_> {
    /// Returns the cause, with evidence beyond the divergence itself. Returns `None` if the history shows no cause.
    pub(super) fn why(
        &self,
        view: &View<'_, '_>,
        divergence: &Divergence,
    ) -> Option<(Cause, Vec<Evidence>)> {
        self.shown_before_truncation(view, divergence)
            .or_else(|| self.stale_follower(view, divergence))
            .or_else(|| self.not_truncated(view, divergence))
    }

    /// Checks whether the replica knew where the logs diverge, raised its high watermark past that, and truncated only
    /// then.
    fn shown_before_truncation(
        &self,
        view: &View<'_, '_>,
        divergence: &Divergence,
    ) -> Option<(Cause, Vec<Evidence>)> {
        let Divergence { node, own, event } = divergence;
        let earlier = view.model.events_of_partition(self.id, ..*event).rev();
        let (reported, leader, end) =
            earlier.filter(|it| it.node == *node && view.includes(it.id)).find_map(|it| {
                let ReplicaChange::Diverged { leader, end, .. } = it.kind.replica()?.1 else {
                    return None;
                };
                let last = own.batch.last;
                let is_pending =
                    *end <= last && self.truncation(node, last, it.id, *event).is_none();
                is_pending.then_some((it.id, leader, end))
            })?;
        let (truncation, says) = self.truncation(node, own.batch.last, *event, END)?;
        let learns = format!("{node} learns that its log diverges from {leader}'s at {end}");
        let why = vec![Evidence::new(reported, learns), Evidence::new(truncation, says)];
        Some((Cause::ShownBeforeTruncation, why))
    }

    /// Checks whether the replica appended records of an epoch that it did not know, after records that the leader had
    /// truncated.
    fn stale_follower(
        &self,
        view: &View<'_, '_>,
        divergence: &Divergence,
    ) -> Option<(Cause, Vec<Evidence>)> {
        let Divergence { node, own, .. } = divergence;
        let taken = self.copied_after(view, divergence)?;
        let (followed, leader, known) = view.followed(node, taken.event)?;
        let leader = leader.filter(|_| known < taken.batch.epoch)?;
        let epoch = taken.batch.epoch;
        let offset = taken.batch.base;
        let follows =
            format!("{node} follows {leader} in epoch {known}, and does not know a later one");
        let takes = format!("{node} takes a record of epoch {epoch} at {offset}, after its own");
        let mut why = vec![Evidence::new(followed, follows), Evidence::new(taken.event, takes)];
        let truncation = self.truncation(leader, own.batch.last, own.event, taken.event);
        why.extend(truncation.map(|(truncation, says)| Evidence::new(truncation, says)));
        Some((Cause::StaleFollower, why))
    }

    /// Checks whether it kept its own records when it began to follow.
    fn not_truncated(
        &self,
        view: &View<'_, '_>,
        divergence: &Divergence,
    ) -> Option<(Cause, Vec<Evidence>)> {
        let Divergence { node, own, event } = divergence;
        let (followed, leader, epoch) = view.followed(node, *event)?;
        let leader = leader.filter(|_| own.event < followed)?;
        if self.truncation(node, own.batch.last, followed, *event).is_some() {
            return None;
        }
        let offset = own.batch.base;
        let says =
            format!("{node} follows {leader} in epoch {epoch}, and keeps its record at {offset}");
        let mut why = vec![Evidence::new(followed, says)];
        why.extend(self.copied_after(view, divergence).map(|taken| {
            let says =
                format!("{node} takes {leader}'s record at {}, after its own", taken.batch.base);
            Evidence::new(taken.event, says)
        }));
        Some((Cause::NotTruncated, why))
    }

    /// Returns the first batch that the replica copied from a leader after its own one.
    fn copied_after(&self, view: &View<'_, '_>, divergence: &Divergence) -> Option<StoredBatch> {
        let Divergence { node, own, .. } = divergence;
        let log = &self.replicas.get(&**node)?.log;
        log.between(own.batch.last + 1, log.end()).iter().copied().find(|taken| {
            taken.event > own.event
                && matches!(view.followed(node, taken.event), Some((_, Some(_), _)))
        })
    }

    /// Returns the first truncation of the replica's log to `offset` or below, between two events.
    fn truncation(
        &self,
        node: &NodeName,
        offset: Offset,
        after: EventId,
        before: EventId,
    ) -> Option<(EventId, String)> {
        let truncation = self.truncations.iter().find(|truncation| {
            truncation.node == node
                && truncation.to <= offset
                && truncation.event > after
                && truncation.event < before
        })?;
        Some((
            truncation.event,
            format!("{node} truncates {} to {}", truncation.from, truncation.to),
        ))
    }
}
