//! A partition's leader, ISR and eligible replicas after a change of the partition or the brokers
//! (`PartitionChangeBuilder`).

use retrial_metadata::{LeaderRecoveryState, PartitionChange};

use super::{EligibleLeaders, reassignments::completed};
use crate::prelude::*;

/// Which replicas may be elected.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Election {
    /// The preferred replica, if it is in the ISR.
    Preferred,
    /// The current leader if possible; else the first replica in the ISR, or an eligible one if the ISR is empty.
    Online,
    /// As a last resort any available replica.
    Unclean,
}

/// Collects the target state of a partition, from which `build` computes the change record.
pub(super) struct ChangeBuilder<'a> {
    partition: &'a PartitionImage,
    cluster: ClusterView<'a>,
    pub election: Election,
    pub isr: Vec<BrokerId>,
    pub replicas: Vec<BrokerId>,
    pub removing: Vec<BrokerId>,
    pub adding: Vec<BrokerId>,
    pub recovery: LeaderRecoveryState,
    /// A replica that may have lost records.
    pub unclean_shutdown: Option<BrokerId>,
    /// The new directory of a broker's replica.
    pub directory: Option<(BrokerId, Uuid)>,
    eligible: Vec<BrokerId>,
}

/// The cluster's state on which a change depends.
pub(super) struct ClusterView<'a> {
    /// True if a broker may lead: it is active, and the replica's directory is online.
    pub may_lead: Box<dyn Fn(BrokerId) -> bool + 'a>,
    pub default_directory: Box<dyn Fn(BrokerId) -> Uuid + 'a>,
    pub eligible_leaders: EligibleLeaders,
    /// The topic's setting, but at most its number of replicas.
    pub min_isr: usize,
}

struct Elected {
    leader: BrokerId,
    is_unclean: bool,
}

impl Elected {
    fn cleanly(leader: BrokerId) -> Self {
        Elected { leader, is_unclean: false }
    }

    fn uncleanly(leader: BrokerId) -> Self {
        Elected { leader, is_unclean: true }
    }
}

impl<'a> ChangeBuilder<'a> {
    pub(crate) fn new(partition: &'a PartitionImage, cluster: ClusterView<'a>) -> Self {
        ChangeBuilder {
            cluster,
            election: Election::Online,
            isr: partition.isr.clone(),
            replicas: partition.replicas.clone(),
            removing: partition.removing.clone(),
            adding: partition.adding.clone(),
            recovery: partition.recovery,
            unclean_shutdown: None,
            directory: None,
            eligible: partition.eligible.clone(),
            partition,
        }
    }

    /// Returns the change; `None` if nothing changes.
    pub(crate) fn build(mut self) -> Option<PartitionChange> {
        let mut change = PartitionChange::default();
        self.complete_reassignment();
        self.compute_eligible();
        self.elect(&mut change);
        let loses_replicas =
            self.partition.replicas.iter().any(|replica| !self.replicas.contains(replica));
        if loses_replicas && change.leader.is_none() {
            // Bump the leader epoch to fence the removed replicas.
            change.leader = Some(self.partition.leader);
        }
        self.keep_eligible(&mut change);
        // Without ELR the last member stays in the ISR even when it is gone.
        let is_isr_allowed = !self.isr.is_empty() || self.has_elr();
        if change.isr.is_none() && is_isr_allowed && self.isr != self.partition.isr {
            change.isr = Some(self.isr.clone());
        }
        self.keep_last_leader(&mut change);
        self.assign(&mut change);
        if self.recovery != self.partition.recovery {
            change.recovery = Some(self.recovery);
        }
        (change != PartitionChange::default()).then_some(change)
    }

    fn has_elr(&self) -> bool {
        self.cluster.eligible_leaders == EligibleLeaders::Kip966
    }

    fn complete_reassignment(&mut self) {
        if let Some((replicas, isr)) =
            completed(&self.replicas, &self.removing, &self.adding, &self.isr)
        {
            reached!(
                self.removing.contains(&self.partition.leader),
                "controller: ends a reassignment that removes the leader"
            );
            self.replicas = replicas;
            self.isr = isr;
            self.removing.clear();
            self.adding.clear();
        }
    }

    /// Computes the eligible leader replicas (KIP-966). A replica that leaves an ISR below `min.insync.replicas` has
    /// all committed records, because the high watermark does not move from then on.
    ///
    /// Departure from Kafka: a reassignment's removed replicas are not eligible. Kafka lists them, but never elects
    /// them.
    fn compute_eligible(&mut self) {
        if !self.has_elr() {
            return;
        }
        if self.isr.len() >= self.cluster.min_isr {
            return self.eligible.clear();
        }
        let mut eligible: SortedSet<_> =
            self.eligible.iter().chain(&self.partition.isr).copied().collect();
        eligible.retain(|id| {
            self.replicas.contains(id)
                && !self.isr.contains(id)
                && self.unclean_shutdown != Some(*id)
        });
        self.eligible = eligible.into_iter().collect();
    }

    fn elect(&mut self, change: &mut PartitionChange) {
        let Elected { leader, is_unclean } = self.elected();
        if leader == self.partition.leader {
            return;
        }
        change.leader = Some(leader);
        if self.eligible.contains(&leader) {
            reached!("controller: elects an eligible replica outside of the ISR");
            self.isr = vec![leader];
            self.eligible.retain(|id| *id != leader);
        }
        if is_unclean {
            // Records that only the other replicas have are lost.
            change.isr = Some(vec![leader]);
            if self.partition.recovery == LeaderRecoveryState::Recovered {
                change.recovery = Some(LeaderRecoveryState::Recovering);
            }
        }
    }

    fn elected(&self) -> Elected {
        let current = self.partition.leader;
        let preferred = self.replicas.first().copied().unwrap_or(BrokerId::NONE);
        if self.election == Election::Preferred && self.is_valid_leader(preferred) {
            return Elected::cleanly(preferred);
        }
        if self.is_valid_leader(current) {
            return Elected::cleanly(current);
        }
        if let Some(online) = self.replicas.iter().find(|id| self.is_valid_leader(**id)) {
            return Elected::cleanly(*online);
        }
        if let Some(last) = self.last_leader() {
            reached!("controller: elects the last leader because no replica is eligible");
            return Elected::uncleanly(last);
        }
        let mut available = self.replicas.iter().filter(|id| (self.cluster.may_lead)(**id));
        match available.next() {
            Some(available) if self.election == Election::Unclean => Elected::uncleanly(*available),
            _ => Elected::cleanly(BrokerId::NONE),
        }
    }

    fn is_valid_leader(&self, id: BrokerId) -> bool {
        let has_committed_records =
            self.isr.contains(&id) || (self.isr.is_empty() && self.eligible.contains(&id));
        has_committed_records && (self.cluster.may_lead)(id)
    }

    /// Returns the last leader, if it is available, and no replica is in sync or eligible (`canElectLastKnownLeader`;
    /// before KAFKA-19522 it was elected even if unavailable).
    fn last_leader(&self) -> Option<BrokerId> {
        if !self.has_elr() || !self.eligible.is_empty() || !self.isr.is_empty() {
            return None;
        }
        match self.partition.last_known_eligible[..] {
            [last] if (self.cluster.may_lead)(last) => Some(last),
            _ => None,
        }
    }

    fn keep_eligible(&mut self, change: &mut PartitionChange) {
        let was_unclean = change.isr.is_some();
        if was_unclean || !self.has_elr() {
            self.eligible.clear();
        }
        if self.eligible != self.partition.eligible {
            change.eligible = Some(self.eligible.clone());
        }
    }

    /// Stores the last leader when the ISR becomes empty, and removes it when there is a leader again.
    fn keep_last_leader(&self, change: &mut PartitionChange) {
        if !self.has_elr() {
            return;
        }
        let partition = self.partition;
        let leader = change.leader.unwrap_or(partition.leader);
        let last_known = &partition.last_known_eligible;
        if change.isr.as_ref().is_some_and(Vec::is_empty) && last_known[..] != [partition.leader] {
            change.last_known_eligible = Some(vec![partition.leader]);
        } else if leader != BrokerId::NONE && !last_known.is_empty() {
            change.last_known_eligible = Some(Vec::new());
        }
    }

    fn assign(&self, change: &mut PartitionChange) {
        let partition = self.partition;
        let directories = self.replicas.iter().map(|id| match self.directory {
            Some((broker, directory)) if broker == *id => directory,
            _ if partition.replicas.contains(id) => partition.directory(*id),
            _ => (self.cluster.default_directory)(*id),
        });
        let directories: Vec<_> = directories.collect();
        // A partition without directory assignments gets none until one is reported or its replicas change.
        let has_no_directories = partition.directories.is_empty()
            && self.directory.is_none()
            && self.replicas == partition.replicas;
        if !has_no_directories && directories != partition.directories {
            change.directories = Some(directories);
        }
        change.replicas = changed(&self.replicas, &partition.replicas);
        change.removing = changed(&self.removing, &partition.removing);
        change.adding = changed(&self.adding, &partition.adding);
    }
}

/// Returns the new list if it differs.
fn changed(new: &[BrokerId], old: &[BrokerId]) -> Option<Vec<BrokerId>> {
    (new != old).then(|| new.to_vec())
}
