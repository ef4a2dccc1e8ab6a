//! A controller in memory: the partition's registration, clean elections, AlterPartition, eligible leader replicas. Its
//! log is a list of images, and each broker has read it up to one of them.

use retrial_types::SortedMap;

use super::*;
use crate::{BrokerStatus, PartitionMetadata};

#[derive(Clone, Debug)]
pub struct Image {
    pub partition: PartitionMetadata,
    pub brokers: SortedMap<BrokerId, KnownBroker>,
}

/// `eligible.leader.replicas.version`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Elr {
    Off,
    On,
}

/// The state of a returning broker's log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Returning {
    Whole,
    /// The broker lost power and unsynced records.
    Lossy,
}

#[derive(Debug)]
pub struct Controller {
    pub images: Vec<Image>,
    pub elr: SortedSet<BrokerId>,
    mode: Elr,
    min_isr: usize,
}

impl Controller {
    /// Creates brokers 0 to `brokers - 1`, all in sync, with the first as leader.
    pub fn new(brokers: i32, min_isr: usize, mode: Elr) -> Self {
        let ids: Vec<BrokerId> = (0..brokers).map(BrokerId).collect();
        let context =
            |_: &BrokerId| KnownBroker { epoch: BrokerEpoch(0), status: BrokerStatus::Active };
        let image = Image {
            brokers: ids.iter().map(|id| (*id, context(id))).collect(),
            partition: PartitionMetadata {
                leader: Some(BrokerId(0)),
                leader_epoch: LeaderEpoch(0),
                partition_epoch: PartitionEpoch(0),
                isr: ids.iter().copied().collect(),
                replicas: ids,
                adding: Vec::new(),
                removing: Vec::new(),
            },
        };
        Controller { images: vec![image], elr: SortedSet::new(), mode, min_isr }
    }

    pub fn latest(&self) -> &Image {
        self.images.last().unwrap()
    }

    /// Appends an image changed by `change`; the partition epoch counts changes of the partition.
    fn write(&mut self, change: impl FnOnce(&mut Image)) {
        let mut image = self.latest().clone();
        change(&mut image);
        if image.partition != self.latest().partition {
            image.partition.partition_epoch.0 += 1;
        }
        self.images.push(image);
    }

    fn shrink_or_grow(&mut self, isr: SortedSet<BrokerId>) {
        if self.mode == Elr::On {
            self.elr.extend(self.latest().partition.isr.clone());
            self.elr.retain(|member| isr.len() < self.min_isr && !isr.contains(member));
        }
        self.write(|image| image.partition.isr = isr);
    }

    /// Elects the first assigned replica that is active and in the ISR; with an empty ISR, an eligible one.
    fn elect_if_needed(&mut self) {
        let latest = self.latest();
        let active = |id: &BrokerId| latest.brokers[id].status == BrokerStatus::Active;
        let partition = &latest.partition;
        if partition.leader.is_some_and(|leader| active(&leader)) {
            return;
        }
        let isr = partition.replicas.iter().find(|id| active(id) && partition.isr.contains(id));
        let eligible = || {
            let may =
                |id: &&BrokerId| active(id) && partition.isr.is_empty() && self.elr.contains(id);
            partition.replicas.iter().find(may)
        };
        let elected = isr.or_else(eligible).copied();
        if elected == partition.leader {
            return;
        }
        self.write(|image| {
            image.partition.leader = elected;
            image.partition.leader_epoch.0 += 1;
        });
        if let Some(leader) = elected.filter(|leader| !self.latest().partition.isr.contains(leader))
        {
            self.shrink_or_grow([leader].into());
        }
    }

    pub fn fence(&mut self, id: BrokerId) {
        self.write(|image| {
            image.brokers.get_mut(&id).unwrap().status = BrokerStatus::Fenced;
        });
        let mut isr = self.latest().partition.isr.clone();
        // Without eligible replicas the last member of the ISR stays in it.
        if isr.remove(&id) && (self.mode == Elr::On || !isr.is_empty()) {
            self.shrink_or_grow(isr);
        }
        self.elect_if_needed();
    }

    pub fn unfence(&mut self, id: BrokerId) {
        self.write(|image| {
            image.brokers.get_mut(&id).unwrap().status = BrokerStatus::Active;
        });
        self.elect_if_needed();
    }

    /// Registers a new incarnation as fenced. A broker that may have lost records is no longer an eligible replica.
    pub fn register(&mut self, id: BrokerId, returning: Returning) -> BrokerEpoch {
        self.fence(id);
        if returning == Returning::Lossy {
            self.elr.remove(&id);
        }
        let epoch = BrokerEpoch(i64::try_from(self.images.len()).unwrap());
        self.write(|image| image.brokers.get_mut(&id).unwrap().epoch = epoch);
        epoch
    }

    pub fn shut_down(&mut self, id: BrokerId) {
        self.write(|image| {
            image.brokers.get_mut(&id).unwrap().status = BrokerStatus::InControlledShutdown;
        });
    }

    /// Elects the broker as ElectLeaders does, if it may lead.
    pub fn elect(&mut self, id: BrokerId) {
        let Image { partition, brokers } = self.latest();
        let active = brokers[&id].status == BrokerStatus::Active;
        if active && partition.isr.contains(&id) && partition.leader != Some(id) {
            self.write(|image| {
                image.partition.leader = Some(id);
                image.partition.leader_epoch.0 += 1;
            });
        }
    }

    /// Elects any replica, as an unclean election does.
    pub fn elect_unclean(&mut self, id: BrokerId) {
        self.elr.clear();
        self.write(|image| {
            image.partition.leader = Some(id);
            image.partition.leader_epoch.0 += 1;
            image.partition.isr = [id].into();
        });
    }

    pub fn reassign(&mut self, replicas: Vec<BrokerId>) {
        self.write(|image| image.partition.replicas = replicas);
    }

    /// Handles AlterPartition (`ReplicationControlManager.alterPartition`). `None` is STALE_BROKER_EPOCH for the whole
    /// request.
    pub fn alter(
        &mut self,
        from: BrokerId,
        from_epoch: BrokerEpoch,
        request: &AlterPartition,
    ) -> Option<Result<AlteredPartition, ResponseError>> {
        if self.latest().brokers[&from].epoch != from_epoch {
            return None;
        }
        let Image { partition, brokers } = self.latest();
        let isr: SortedSet<BrokerId> = request.new_isr.iter().map(|(id, _)| *id).collect();
        let ineligible = |(id, epoch): &(BrokerId, BrokerEpoch)| {
            let broker = &brokers[id];
            broker.status != BrokerStatus::Active
                || (*epoch != BrokerEpoch(-1) && *epoch != broker.epoch)
        };
        let error = if request.leader_epoch < partition.leader_epoch {
            Some(ResponseError::FencedLeaderEpoch)
        } else if partition.leader != Some(from) || !isr.contains(&from) {
            Some(ResponseError::InvalidRequest)
        } else if request.partition_epoch < partition.partition_epoch {
            Some(ResponseError::InvalidUpdateVersion)
        } else if request.new_isr.iter().any(ineligible) {
            Some(ResponseError::IneligibleReplica)
        } else {
            None
        };
        if let Some(error) = error {
            return Some(Err(error));
        }
        self.shrink_or_grow(isr);
        let PartitionMetadata { leader_epoch, partition_epoch, isr, .. } =
            self.latest().partition.clone();
        Some(Ok(AlteredPartition { leader_epoch, partition_epoch, isr }))
    }
}
