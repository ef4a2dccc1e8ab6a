//! Checks the invariants when a replica's role, log or high watermark changes, or a partition's ISR.

use retrial_history::{BatchAt, Event, EventId, NodeName, PartitionChange, Setup};
use retrial_model::{OFFSETS_TOPIC, TRANSACTIONS_TOPIC};
use retrial_plan::Exemption;
use retrial_types::{Offset, SortedSet};

use super::divergence::Divergence;
use super::invariant::{Detected, Invariant};
use super::log::{CommittedBatch, StoredBatch};
use super::partition::{Partition, Truncation};
use super::view::{View, names};
use crate::violation::Evidence;

impl<'a> Partition<'a> {
    pub(super) fn leads(
        &mut self,
        event: &'a Event,
        epoch: i32,
        start: Offset,
        view: &View<'_, 'a>,
    ) -> Vec<Detected> {
        let mut detected = Vec::new();
        let node = &event.node;
        self.record_takeover(event, epoch, start, view);
        self.examine(Invariant::OneLeaderPerEpoch);
        let (other, since) = *self.leaders.entry(epoch).or_insert((node, event.id));
        if other != node {
            let what = format!("{other} and {node} both lead {} in epoch {epoch}", self.id);
            let why = vec![
                Evidence::new(since, format!("{other} leads in epoch {epoch}")),
                Evidence::new(event.id, format!("{node} leads in epoch {epoch}")),
            ];
            detected.push(Detected::new(Invariant::OneLeaderPerEpoch, what, why));
        }
        detected.extend(self.leads_as_reported(view, event, epoch));
        let lacks = self.lacks(event, epoch);
        let same_upto =
            lacks.as_ref().and_then(|detected| detected.offsets).map_or(start, |(first, _)| first);
        detected.extend(lacks);
        let replica = self.replica(node);
        replica.compared = replica.compared.min(same_upto);
        replica.inherits_high_watermark = true;
        detected
    }

    /// Checks that the controller gave the epoch to this broker; the history has its election by then.
    fn leads_as_reported(
        &mut self,
        view: &View<'_, 'a>,
        event: &Event,
        epoch: i32,
    ) -> Option<Detected> {
        let reported = view.reported()?;
        self.examine(Invariant::ServesInEpoch);
        let named = match view.election(epoch).map(|it| &it.leader) {
            Some(Some(leader)) if *leader == event.node => return None,
            Some(Some(leader)) => format!("epoch {epoch} is {leader}'s"),
            Some(None) => format!("epoch {epoch} has no leader"),
            None => format!("the controller's last epoch is {}", reported.epoch),
        };
        let what = format!("{} leads {} in epoch {epoch}, and {named}", event.node, self.id);
        let why = vec![
            Evidence::new(reported.event, named),
            Evidence::new(event.id, format!("{} leads in epoch {epoch}", event.node)),
        ];
        Some(Detected::new(Invariant::ServesInEpoch, what, why))
    }

    /// Checks that the new leader has everything that leaders of earlier epochs exposed as committed. Missing records
    /// are then forgotten, because this leader's records replace them.
    fn lacks(&mut self, event: &'a Event, epoch: i32) -> Option<Detected> {
        self.examine(Invariant::CommittedStays);
        let log = &self.replicas.entry(&event.node).or_default().log;
        let from = self.compared_from.max(log.start());
        let first = *self.committed.from(from).iter().find(|shown| {
            shown.epoch < epoch
                && shown.batch.base >= from
                && log.at(shown.batch.base).is_none_or(|placed| placed.batch != shown.batch)
        })?;
        let last = self.committed.end() + -1;
        let there = log.at(first.batch.base).map(|placed| placed.event);
        let detected = self.gone(event, &first, last, there);
        self.forget_committed(first.batch.base);
        Some(detected)
    }

    fn gone(
        &self,
        event: &Event,
        first: &CommittedBatch<'_>,
        last: Offset,
        there: Option<EventId>,
    ) -> Detected {
        let id = self.id;
        let offset = first.batch.base;
        let node = &event.node;
        let what = match there {
            Some(_) => format!("{id}@{offset} was committed, and {node} leads with other records"),
            None => format!("{id}@{offset} was committed, and {node} leads without it"),
        };
        let says = format!("{} showed {id}@{offset} as committed, epoch {}", first.by, first.epoch);
        let mut why = vec![Evidence::new(first.event, says)];
        if let Some(there) = there {
            why.push(Evidence::new(there, format!("{node} has another record at {offset}")));
        }
        why.push(Evidence::new(event.id, what.clone()));
        let offsets = Some((offset, last));
        Detected {
            offsets,
            epoch: first.batch.epoch,
            ..Detected::new(Invariant::CommittedStays, what, why)
        }
    }

    /// Checks that the first record that a replica is about to truncate is not the committed one.
    pub(super) fn keeps_committed(
        &mut self,
        view: &View<'_, 'a>,
        truncation: &Truncation<'_>,
    ) -> Option<Detected> {
        self.examine(Invariant::FollowersKeepCommitted);
        let replica = self.replicas.get(&**truncation.node)?;
        let own = replica.log.at(truncation.to)?;
        let shown = self.committed.at(truncation.to).filter(|shown| shown.batch == own.batch)?;
        // A leader of an earlier epoch may lack records that were committed in a later one.
        if view
            .followed(truncation.node, truncation.event)
            .is_some_and(|(.., epoch)| epoch < shown.epoch)
        {
            return self.exempt(Exemption::StaleLeader);
        }
        // After an unclean election a deposed leader may continue with its followers, and what it commits then is lost.
        if view.unclean_elections(shown.epoch).any(|elected| elected < shown.event) {
            return self.exempt(Exemption::UncleanElection);
        }
        let Truncation { node, from, to, event } = truncation;
        let what = format!("{node} truncates {} from {from} to {to}, which is committed", self.id);
        let why = vec![
            Evidence::new(
                shown.event,
                format!("{} showed {}@{to} as committed", shown.by, self.id),
            ),
            Evidence::new(*event, what.clone()),
        ];
        Some(Detected::new(Invariant::FollowersKeepCommitted, what, why))
    }

    /// Checks that a recovered log ends no earlier than its last sync.
    pub(super) fn keeps_synced(&mut self, event: &Event, end: Offset) -> Option<Detected> {
        self.examine(Invariant::SyncedStays);
        let synced = self.synced(&event.node);
        (end < synced).then(|| {
            let node = &event.node;
            let what = format!(
                "{node} had synced {} up to {synced}, and recovers it up to {end}",
                self.id
            );
            Detected::new(Invariant::SyncedStays, what.clone(), vec![Evidence::new(event.id, what)])
        })
    }

    /// Checks that the batches on a disk are contiguous, except where compaction may have removed some. As in Kafka, a
    /// power loss during a truncation may restore only some of the segments, and the follower truncates them again.
    pub(super) fn has_no_gap(
        &mut self,
        event: &Event,
        batches: &[BatchAt],
        view: &View<'_, 'a>,
    ) -> Option<Detected> {
        let is_compacted = match self.id.topic.as_str() {
            OFFSETS_TOPIC | TRANSACTIONS_TOPIC => true,
            name => view.setup().topics.get(name)?.compacted,
        };
        self.examine(Invariant::NoGap);
        // An empty segment may follow the gap.
        let end = self.replicas.get(&*event.node).filter(|_| is_compacted).map(|it| it.log.end());
        let nexts = batches.iter().skip(1).map(|next| next.base).chain(end);
        let ends = batches.iter().map(|batch| batch.last + 1);
        let gaps = ends.zip(nexts).filter(|(from, to)| from < to && *to > self.compared_from);
        let has_lost_power = view.loss(&event.node).is_some();
        let own = self
            .truncations
            .iter()
            .filter(|truncation| has_lost_power && *truncation.node == event.node);
        let (undone, others): (Vec<_>, Vec<_>) = gaps.partition(|(from, _)| {
            own.clone().any(|truncation| (truncation.to..truncation.from).contains(from))
        });
        self.exempted.extend(undone.iter().map(|_| Exemption::TruncationUndone));
        let (from, to) = others.first()?;
        let what = format!("{} has nothing of {} from {from} up to {to}", event.node, self.id);
        Some(Detected::new(Invariant::NoGap, what.clone(), vec![Evidence::new(event.id, what)]))
    }

    /// Checks that a follower has done any required sync before it appends the next fetch. Otherwise a power loss could
    /// leave old records among the new ones, or lose acknowledged ones.
    pub(super) fn has_synced(&mut self, event: &'a Event) -> Option<Detected> {
        self.examine(Invariant::FollowerSyncs);
        // The batches of one fetch come at the same time.
        let pending =
            self.replica(&event.node).pending_sync.take_if(|pending| pending.at < event.at)?;
        let node = &event.node;
        let what = format!("{node} appends to {}, and has not synced its last change", self.id);
        let why = vec![
            Evidence::new(pending.id, format!("{node} changes {}, and must sync that", self.id)),
            Evidence::new(event.id, what.clone()),
        ];
        Some(Detected::new(Invariant::FollowerSyncs, what, why))
    }

    /// Applies a new replica set, and checks that no in-sync replica is removed while an added one is still catching
    /// up.
    pub(super) fn reassigned(
        &mut self,
        event: &Event,
        view: &View<'_, 'a>,
        replicas: SortedSet<&'a str>,
    ) -> Option<Detected> {
        self.examine(Invariant::ReassignmentWaits);
        let reported = view.reported()?;
        let before = names(reported.replicas);
        for added in replicas.iter().filter(|it| !before.contains(*it)) {
            self.catching_up.insert(added, event.id);
        }
        // A broker deletes the log of a partition that leaves it, and begins a new one if the partition returns.
        for (_, moved) in self
            .replicas
            .iter_mut()
            .filter(|(it, _)| before.contains(*it) != replicas.contains(*it))
        {
            moved.synced = Offset(0);
            moved.may_be_new = true;
        }
        // The decision that ends a reassignment may also add the last new replica to the ISR.
        let later = view.model.events_of_partition(self.id, event.id..);
        let isr = later.take_while(|next| next.at == event.at).find_map(|next| {
            match next.kind.partition_change()? {
                (_, PartitionChange::IsrExpanded { isr, .. }) => Some(names(isr)),
                _ => None,
            }
        });
        self.catching_up.retain(|node, _| {
            replicas.contains(node) && isr.as_ref().is_none_or(|isr| !isr.contains(node))
        });
        // A cancellation returns to the replicas from before some reassignment.
        let is_cancelled =
            view.assignments().iter().rev().skip(1).any(|(_, it)| names(it) == replicas);
        let removed =
            reported.isr.iter().filter(|it| !is_cancelled && !replicas.contains(&***it)).min()?;
        let (lagging, added) = self.catching_up.iter().next()?;
        let what = format!("{} loses {removed}, and {lagging} has not caught up", self.id);
        let why = vec![
            Evidence::new(*added, format!("a reassignment added {lagging}")),
            Evidence::new(event.id, what.clone()),
        ];
        Some(Detected::new(Invariant::ReassignmentWaits, what, why))
    }

    pub(super) fn high_watermark(
        &mut self,
        event: &'a Event,
        offset: Offset,
        view: &View<'_, 'a>,
    ) -> Vec<Detected> {
        let setup = view.setup();
        let replica = self.replica(&event.node);
        let before = std::mem::replace(&mut replica.high_watermark, offset);
        let is_first_of_term = std::mem::take(&mut replica.inherits_high_watermark);
        let from = replica.compared;
        replica.compared = from.max(offset);
        let Some((epoch, since)) = view.leads(&event.node) else {
            return self.compare(event, from, offset).into_iter().collect();
        };
        let mut detected = Vec::new();
        self.examine(Invariant::HighWatermarkRises);
        if offset < before && !is_first_of_term {
            let node = &event.node;
            let what = format!("high watermark of {} on {node}: {before} to {offset}", self.id);
            let why = vec![
                Evidence::new(since, format!("{node} leads in epoch {epoch}")),
                Evidence::new(event.id, what.clone()),
            ];
            detected.push(Detected::new(Invariant::HighWatermarkRises, what, why));
        }
        let is_new = offset > self.committed.end();
        detected.extend(self.record_committed(event, epoch, from, offset));
        detected.extend(match self.is_metadata() {
            true => self.within_majority(event, offset, setup).or_else(|| {
                let counts = is_new && syncs_its_log(setup);
                counts.then(|| self.synced_by_majority(event, offset, setup))?
            }),
            false => self.within_isr(view, event, epoch, offset),
        });
        detected
    }

    /// Checks and records the batches between `from` and `to`, which a leader exposes as committed.
    fn record_committed(
        &mut self,
        event: &'a Event,
        epoch: i32,
        from: Offset,
        to: Offset,
    ) -> Option<Detected> {
        let log = &self.replicas.get(&*event.node)?.log;
        let batches: Vec<StoredBatch> = log.between(from.max(self.compared_from), to).to_vec();
        let mut detected = None;
        for StoredBatch { batch, event: there } in batches {
            self.examine(Invariant::CommittedStays);
            if let Some(shown) = self.committed.at(batch.base).copied() {
                if shown.batch == batch {
                    continue;
                }
                let last = self.committed.end() + -1;
                let epoch = batch.epoch.min(shown.batch.epoch);
                detected.get_or_insert_with(|| Detected {
                    epoch,
                    ..self.gone(event, &shown, last, Some(there))
                });
                self.forget_committed(batch.base);
            }
            let shown = CommittedBatch { batch, by: &event.node, epoch, event: event.id };
            self.committed.push(shown);
        }
        detected
    }

    /// Checks that a follower has the records that leaders have exposed, up to its high watermark.
    fn compare(&mut self, event: &Event, from: Offset, to: Offset) -> Option<Detected> {
        let log = &self.replicas.get(&*event.node)?.log;
        let mut compared = 0;
        let mut other = None;
        for placed in log.between(from.max(self.compared_from), to) {
            let Some(shown) = self.committed.at(placed.batch.base) else { continue };
            compared += 1;
            if shown.batch != placed.batch {
                other.get_or_insert((*placed, *shown));
            }
        }
        (0..compared).for_each(|_| self.examine(Invariant::ReplicasAgree));
        let (placed, shown) = other?;
        let id = self.id;
        let offset = placed.batch.base.max(shown.batch.base);
        let node = &event.node;
        let what = format!("{node} shows other records at {id}@{offset} than {}", shown.by);
        let why = vec![
            Evidence::new(placed.event, format!("{node} has its record at {offset}")),
            Evidence::new(shown.event, format!("{} showed {id}@{offset} as committed", shown.by)),
            Evidence::new(event.id, format!("{node}'s high watermark rises to {to}")),
        ];
        let offsets = Some((offset, placed.batch.last.min(to + -1)));
        let divergence = Some(Divergence { node: node.clone(), own: placed, event: event.id });
        let epoch = placed.batch.epoch.min(shown.batch.epoch);
        Some(Detected {
            offsets,
            divergence,
            epoch,
            ..Detected::new(Invariant::ReplicasAgree, what, why)
        })
    }

    /// Checks that every member of the ISR has what its leader counts as committed. The ISR is the one that the leader
    /// knows, or the controller's if that is newer. A leader of an earlier epoch is not checked.
    fn within_isr(
        &mut self,
        view: &View<'_, 'a>,
        event: &Event,
        epoch: i32,
        offset: Offset,
    ) -> Option<Detected> {
        let reported = view.reported().filter(|reported| reported.epoch == epoch)?;
        let own = self.replicas.get(&*event.node)?;
        let isr = match own.confirmed {
            Some((partition_epoch, isr)) if partition_epoch > reported.partition_epoch => isr,
            _ => reported.isr,
        };
        let last = own.log.at(offset + -1).map(|placed| placed.batch);
        self.examine(Invariant::HighWatermarkWithinIsr);
        let lagging = isr.iter().filter(|member| self.lacks_at(member, offset, last)).min()?;
        let says = format!("the ISR is {{{}}}", joined(isr));
        Some(self.too_high(event, offset, lagging, Evidence::new(reported.event, says)))
    }

    /// True if a replica lacks the record before `offset`. A replica that lost records by a fault does not count: it
    /// had them, and is about to leave the ISR.
    fn lacks_at(&self, member: &str, offset: Offset, last: Option<BatchAt>) -> bool {
        let Some(replica) = self.replicas.get(member) else { return offset > Offset(0) };
        if replica.loss.is_some() || offset <= self.compared_from.max(replica.log.start()) {
            return false;
        }
        replica.log.end() < offset
            || last.is_some_and(|last| {
                replica.log.at(offset + -1).is_some_and(|placed| placed.batch != last)
            })
    }

    fn too_high(&self, event: &Event, offset: Offset, lagging: &str, isr: Evidence) -> Detected {
        let replica = self.replicas.get(lagging);
        let end = replica.map_or(Offset(0), |replica| replica.log.end());
        let id = self.id;
        let node = &event.node;
        let what =
            format!("high watermark of {id} is {offset} on {node}, and {lagging} ends at {end}");
        let mut why = vec![isr];
        if let Some(last) = replica.and_then(|replica| replica.log.last()) {
            why.push(Evidence::new(last.event, format!("{lagging} has {id} up to {end}")));
        }
        why.push(Evidence::new(event.id, what.clone()));
        let logs = [self.replicas.get(&**node), replica].into_iter().flatten().map(|it| &it.log);
        let last = logs.filter_map(|log| log.at(offset + -1).or(log.last()));
        let epoch = last.map(|placed| placed.batch.epoch).min().unwrap_or(i32::MIN);
        Detected { epoch, ..Detected::new(Invariant::HighWatermarkWithinIsr, what, why) }
    }

    /// Checks that a majority of the voters has what the quorum's leader counts as committed.
    fn within_majority(
        &mut self,
        event: &Event,
        offset: Offset,
        setup: &Setup,
    ) -> Option<Detected> {
        self.examine(Invariant::HighWatermarkWithinIsr);
        let last = self.replicas.get(&*event.node)?.log.at(offset + -1).map(|placed| placed.batch);
        let lacking = minority(setup, |voter| !self.lacks_at(voter, offset, last))?;
        let says = format!("{} of {} voters lack it", lacking.len(), setup.voters.len());
        Some(self.too_high(event, offset, lacking[0], Evidence::new(event.id, says)))
    }

    /// Checks that a majority has synced a record when it is first counted as committed, because a voter's Fetch
    /// acknowledges only synced records (KAFKA-10533).
    fn synced_by_majority(
        &mut self,
        event: &Event,
        offset: Offset,
        setup: &Setup,
    ) -> Option<Detected> {
        self.examine(Invariant::HighWatermarkWithinIsr);
        let lacking = minority(setup, |voter| self.synced(voter) >= offset)?;
        let id = self.id;
        let node = &event.node;
        let lagging = lacking[0];
        let what = format!(
            "high watermark of {id} is {offset} on {node}, and {lagging} has synced up to {}",
            self.synced(lagging)
        );
        let says = format!("{} of {} voters have not synced it", lacking.len(), setup.voters.len());
        let why = vec![Evidence::new(event.id, says), Evidence::new(event.id, what.clone())];
        Some(Detected::new(Invariant::HighWatermarkWithinIsr, what, why))
    }

    /// Returns the end of what the replica has synced.
    fn synced(&self, node: &str) -> Offset {
        self.replicas.get(node).map_or(Offset(0), |replica| replica.synced)
    }

    pub(super) fn confirmed(
        &mut self,
        view: &View<'_, 'a>,
        event: &'a Event,
        isr: &'a [NodeName],
        partition_epoch: i32,
    ) -> Option<Detected> {
        self.replica(&event.node).confirmed = Some((partition_epoch, isr));
        let (_, reported) = view.isrs().find(|(epoch, _)| *epoch == partition_epoch)?;
        self.same_isr(&event.node, event.id, [isr, reported], partition_epoch)
    }

    pub(super) fn isr_changed(
        &mut self,
        view: &View<'_, 'a>,
        event: &'a Event,
        isr: &[NodeName],
        partition_epoch: i32,
    ) -> Vec<Detected> {
        self.catching_up.retain(|node, _| isr.iter().all(|member| **member != **node));
        let unrequested = self.joined_unrequested(view, event, &names(isr));
        // A leader may know the ISR before any broker reads it in the metadata.
        let mut early = Vec::new();
        for (node, replica) in &self.replicas {
            let known = replica.confirmed.filter(|(known, _)| *known == partition_epoch);
            early.extend(known.map(|(_, own)| (*node, own)));
        }
        let early = early.into_iter();
        let others = early
            .filter_map(|(node, own)| self.same_isr(node, event.id, [own, isr], partition_epoch));
        others.chain(unrequested).collect()
    }

    /// Checks that a leader requested each addition to the ISR. If no previous member remains, the controller elected
    /// the new one instead.
    fn joined_unrequested(
        &mut self,
        view: &View<'_, 'a>,
        event: &Event,
        isr: &SortedSet<&str>,
    ) -> Option<Detected> {
        let before = names(view.reported()?.isr);
        let joined: Vec<&str> = isr.difference(&before).copied().collect();
        let is_elected = joined.len() == isr.len();
        let mut unrequested = None;
        for member in joined {
            match self.proposed.iter().position(|invited| *invited == member) {
                Some(request) => _ = self.proposed.remove(request),
                None => unrequested = unrequested.or(Some(member)),
            }
        }
        let member = unrequested.filter(|_| !is_elected)?;
        let what = format!("{member} joins the ISR of {}, and no leader requested that", self.id);
        Some(Detected::new(
            Invariant::IsrByLeader,
            what.clone(),
            vec![Evidence::new(event.id, what)],
        ))
    }

    fn same_isr(
        &mut self,
        node: &str,
        event: EventId,
        [isr, reported]: [&[NodeName]; 2],
        partition_epoch: i32,
    ) -> Option<Detected> {
        self.examine(Invariant::IsrByController);
        if names(reported) == names(isr) {
            return None;
        }
        let what = format!(
            "{node} uses the ISR {{{}}} of {}, and the controller's is {{{}}} (epoch {partition_epoch})",
            joined(isr),
            self.id,
            joined(reported)
        );
        let why = vec![Evidence::new(event, what.clone())];
        Some(Detected::new(Invariant::IsrByController, what, why))
    }
}

/// Returns the members of an ISR as text: `b1,b2`.
fn joined(isr: &[NodeName]) -> String {
    names(isr).iter().copied().collect::<Vec<_>>().join(",")
}

/// Returns the voters for which `counts` is false, if the others are not a majority.
fn minority(setup: &Setup, counts: impl Fn(&str) -> bool) -> Option<Vec<&str>> {
    let voters = setup.voters.iter().map(|voter| &**voter);
    let lacking: Vec<_> = voters.filter(|voter| !counts(voter)).collect();
    let rest = setup.voters.len() - lacking.len();
    (!lacking.is_empty() && rest * 2 <= setup.voters.len()).then_some(lacking)
}

/// True if the quorum syncs its log. Before 2.8 it did not, and guaranteed only that a majority has the record.
fn syncs_its_log(setup: &Setup) -> bool {
    !setup.historical_bugs.iter().any(|bug| &**bug == "quorum-flush")
}
