//! Explains why a replica exposes or keeps different records than its leader.
//!
//! This needs the whole history, because the cause depends on whether the follower truncates its own records after
//! exposing them, or never does.

use retrial_history::{EventId, NodeName};
use retrial_plan::Cause;
use retrial_types::Offset;

use super::{log::StoredBatch, partition::Partition};
use crate::violation::Evidence;

/// A batch of a replica at an offset where leaders have exposed a different one.
#[derive(Clone, Debug)]
pub(super) struct Divergence {
    pub node: NodeName,
    pub own: StoredBatch,
    /// The event that showed it.
    pub event: EventId,
}

/// A follower learnt who its leader is.
#[derive(Debug)]
pub(super) struct Followed<'a> {
    pub event: EventId,
    pub leader: Option<&'a NodeName>,
    pub epoch: i32,
}

/// A leader reported to a follower that their logs diverge at `end` at the latest.
#[derive(Debug)]
pub(super) struct DivergedFrom<'a> {
    pub event: EventId,
    pub leader: &'a NodeName,
    pub end: Offset,
}

impl Partition<'_> {
    /// Returns the cause, with evidence beyond the divergence itself. Returns `None` if the history shows no cause.
    pub(super) fn why(&self, divergence: &Divergence) -> Option<(Cause, Vec<Evidence>)> {
        self.shown_before_truncation(divergence)
            .or_else(|| self.stale_follower(divergence))
            .or_else(|| self.not_truncated(divergence))
    }

    /// Checks whether the replica knew where the logs diverge, raised its high watermark past that, and truncated only
    /// then.
    fn shown_before_truncation(&self, divergence: &Divergence) -> Option<(Cause, Vec<Evidence>)> {
        let Divergence { node, own, event } = divergence;
        let reported = self.replicas.get(&**node)?.divergence_reports.iter().rfind(|reported| {
            let end = own.batch.last;
            reported.event < *event
                && reported.end <= end
                && self.truncation(node, end, reported.event, *event).is_none()
        })?;
        let (truncation, says) =
            self.truncation(node, own.batch.last, *event, EventId(u32::MAX))?;
        let learns = format!(
            "{node} learns that its log diverges from {}'s at {}",
            reported.leader, reported.end
        );
        let why = vec![Evidence::new(reported.event, learns), Evidence::new(truncation, says)];
        Some((Cause::ShownBeforeTruncation, why))
    }

    /// Checks whether the replica appended records of an epoch that it did not know, after records that the leader had
    /// truncated.
    fn stale_follower(&self, divergence: &Divergence) -> Option<(Cause, Vec<Evidence>)> {
        let Divergence { node, own, .. } = divergence;
        let (followed, taken) = self.copied_after(divergence)?;
        let leader = followed.leader.filter(|_| followed.epoch < taken.batch.epoch)?;
        let epoch = taken.batch.epoch;
        let offset = taken.batch.base;
        let known = followed.epoch;
        let follows =
            format!("{node} follows {leader} in epoch {known}, and does not know a later one");
        let takes = format!("{node} takes a record of epoch {epoch} at {offset}, after its own");
        let mut why =
            vec![Evidence::new(followed.event, follows), Evidence::new(taken.event, takes)];
        let truncation = self.truncation(leader, own.batch.last, own.event, taken.event);
        why.extend(truncation.map(|(truncation, says)| Evidence::new(truncation, says)));
        Some((Cause::StaleFollower, why))
    }

    /// Checks whether it kept its own records when it began to follow.
    fn not_truncated(&self, divergence: &Divergence) -> Option<(Cause, Vec<Evidence>)> {
        let Divergence { node, own, event } = divergence;
        let followed = self.followed(node, *event)?;
        let leader = followed.leader.filter(|_| own.event < followed.event)?;
        if self.truncation(node, own.batch.last, followed.event, *event).is_some() {
            return None;
        }
        let epoch = followed.epoch;
        let offset = own.batch.base;
        let says =
            format!("{node} follows {leader} in epoch {epoch}, and keeps its record at {offset}");
        let mut why = vec![Evidence::new(followed.event, says)];
        why.extend(self.copied_after(divergence).map(|(_, taken)| {
            let says =
                format!("{node} takes {leader}'s record at {}, after its own", taken.batch.base);
            Evidence::new(taken.event, says)
        }));
        Some((Cause::NotTruncated, why))
    }

    /// Returns the first batch that the replica copied after its own one, and the leader that it followed then.
    fn copied_after(
        &self,
        Divergence { node, own, .. }: &Divergence,
    ) -> Option<(&Followed<'_>, StoredBatch)> {
        let log = &self.replicas.get(&**node)?.log;
        let later_batches = log.between(own.batch.last + 1, log.end());
        let (taken, followed) = later_batches.iter().find_map(|taken| {
            let followed = self.followed(node, taken.event)?;
            (taken.event > own.event && followed.leader.is_some()).then_some((taken, followed))
        })?;
        Some((followed, *taken))
    }

    fn followed(&self, node: &NodeName, at: EventId) -> Option<&Followed<'_>> {
        self.replicas.get(&**node)?.followed.iter().rfind(|followed| followed.event < at)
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
