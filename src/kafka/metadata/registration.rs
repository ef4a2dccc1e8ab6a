//! The registrations of brokers and partitions in the metadata log.

use retrial_types::{BrokerEpoch, BrokerId, LeaderEpoch, PartitionEpoch};
use uuid::Uuid;

/// `DirectoryId`: directory ids with a special meaning.
pub mod directory {
    use uuid::Uuid;

    /// The metadata log records no directory for the replica.
    pub const MIGRATING: Uuid = Uuid::from_u128(0);
    /// The broker must still choose a directory.
    pub const UNASSIGNED: Uuid = Uuid::from_u128(1);
    /// An offline directory.
    pub const LOST: Uuid = Uuid::from_u128(2);

    /// True for the first hundred ids, which are never assigned to a directory.
    pub fn is_reserved(id: Uuid) -> bool {
        id.as_u128() < 100
    }
}

/// One of a broker's advertised listeners.
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct BrokerEndpoint {
    pub name: String,
    pub host: String,
    pub port: u16,
    /// `SecurityProtocol.id`: 0 for PLAINTEXT.
    pub security_protocol: i16,
}

/// The levels of a feature that a broker supports.
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct BrokerFeature {
    pub name: String,
    pub min: i16,
    pub max: i16,
}

/// One incarnation of a broker: `RegisterBrokerRecord`, with later changes.
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct BrokerRegistration {
    pub id: BrokerId,
    pub epoch: BrokerEpoch,
    /// Random id that the broker chooses at each start.
    pub incarnation: Uuid,
    pub endpoints: Vec<BrokerEndpoint>,
    pub features: Vec<BrokerFeature>,
    pub rack: Option<String>,
    /// True if it may neither lead nor be in an ISR.
    pub fenced: bool,
    /// True while it hands over its leaderships before shutting down.
    pub in_controlled_shutdown: bool,
    /// The log directories that are online (KIP-858).
    pub directories: Vec<Uuid>,
}

impl BrokerRegistration {
    /// True if it may lead partitions and be in their ISR.
    pub fn is_active(&self) -> bool {
        !self.fenced && !self.in_controlled_shutdown
    }

    /// True if a replica in this directory can be used (`DirectoryId.isOnline`).
    pub fn has_online_directory(&self, id: Uuid) -> bool {
        match id {
            directory::MIGRATING | directory::UNASSIGNED => true,
            directory::LOST => false,
            id => self.directories.is_empty() || self.directories.contains(&id),
        }
    }

    /// Returns the directory for a new replica; the broker chooses if it has several.
    pub fn default_directory(&self) -> Uuid {
        match self.directories[..] {
            [] => directory::MIGRATING,
            [only] => only,
            _ => directory::UNASSIGNED,
        }
    }
}

/// `BrokerRegistrationChangeRecord`: `None` means no change.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct RegistrationChange {
    /// A fenced broker leads no partition, and clients do not see it.
    pub fenced: Option<bool>,
    /// Only a new registration ends a controlled shutdown.
    pub enters_controlled_shutdown: bool,
    /// Empty means no change.
    pub directories: Vec<Uuid>,
}

/// Whether a leader elected outside the ISR has recovered (KIP-704).
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum LeaderRecoveryState {
    /// The leader may serve the partition.
    #[default]
    Recovered,
    /// Elected uncleanly: the ISR is only the leader, until the leader reports its recovery.
    Recovering,
}

impl LeaderRecoveryState {
    /// Returns the value used in requests and records.
    pub fn code(self) -> i8 {
        match self {
            LeaderRecoveryState::Recovered => 0,
            LeaderRecoveryState::Recovering => 1,
        }
    }

    /// The inverse of [`Self::code`].
    pub fn from_code(code: i8) -> Option<Self> {
        match code {
            0 => Some(LeaderRecoveryState::Recovered),
            1 => Some(LeaderRecoveryState::Recovering),
            _ => None,
        }
    }
}

/// One partition: Kafka's `PartitionRegistration`.
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct PartitionImage {
    /// The preferred leader comes first.
    pub replicas: Vec<BrokerId>,
    /// The log directory of each replica; empty if the metadata log records none (KIP-858).
    pub directories: Vec<Uuid>,
    pub isr: Vec<BrokerId>,
    /// Replicas that a reassignment removes, and those it adds; all are in `replicas`.
    pub removing: Vec<BrokerId>,
    pub adding: Vec<BrokerId>,
    /// [`BrokerId::NONE`] if no replica can lead.
    pub leader: BrokerId,
    pub recovery: LeaderRecoveryState,
    /// Incremented by each election, and when replicas are removed.
    pub leader_epoch: LeaderEpoch,
    /// Incremented by each change.
    pub partition_epoch: PartitionEpoch,
    /// Eligible leader replicas (ELR): replicas outside the ISR that have all committed records (KIP-966).
    pub eligible: Vec<BrokerId>,
    /// The last known ELR. For a leaderless partition, a single entry is its last known leader.
    pub last_known_eligible: Vec<BrokerId>,
}

impl PartitionImage {
    /// Creates a partition with all replicas in sync, led by the first.
    pub fn new(replicas: Vec<BrokerId>) -> Self {
        PartitionImage {
            leader: replicas.first().copied().unwrap_or(BrokerId::NONE),
            isr: replicas.clone(),
            replicas,
            directories: Vec::new(),
            removing: Vec::new(),
            adding: Vec::new(),
            recovery: LeaderRecoveryState::Recovered,
            leader_epoch: LeaderEpoch(0),
            partition_epoch: PartitionEpoch(0),
            eligible: Vec::new(),
            last_known_eligible: Vec::new(),
        }
    }

    /// False while the partition is offline.
    pub fn has_leader(&self) -> bool {
        self.leader != BrokerId::NONE
    }

    /// True if there is a leader that is not in sync, which no election produces.
    pub fn has_leader_outside_isr(&self) -> bool {
        self.has_leader() && !self.isr.contains(&self.leader)
    }

    /// True if the first replica leads.
    pub fn has_preferred_leader(&self) -> bool {
        self.replicas.first() == Some(&self.leader)
    }

    /// True while replicas are being added or removed.
    pub fn is_reassigning(&self) -> bool {
        !self.removing.is_empty() || !self.adding.is_empty()
    }

    /// Returns the directory of a broker's replica.
    pub fn directory(&self, broker: BrokerId) -> Uuid {
        let index = self.replicas.iter().position(|replica| *replica == broker);
        index.and_then(|index| self.directories.get(index)).copied().unwrap_or(directory::MIGRATING)
    }

    /// Describes why a controller cannot take over this partition, or returns `None` if it can.
    pub fn inconsistency(&self) -> Option<&'static str> {
        if self.has_leader_outside_isr() {
            Some("its leader is not in the ISR")
        } else if self.leader_epoch.0 == i32::MAX || self.partition_epoch.0 == i32::MAX {
            Some("an epoch has the largest possible value")
        } else {
            None
        }
    }

    /// Applies a change, as `PartitionRegistration.merge` does. Epochs saturate, which is an
    /// [inconsistency](Self::inconsistency).
    pub fn change(&mut self, change: &PartitionChange) {
        let resized =
            change.replicas.as_ref().is_some_and(|new| new.len() != self.directories.len());
        replace(&mut self.replicas, &change.replicas);
        replace(&mut self.isr, &change.isr);
        replace(&mut self.removing, &change.removing);
        replace(&mut self.adding, &change.adding);
        replace(&mut self.eligible, &change.eligible);
        replace(&mut self.last_known_eligible, &change.last_known_eligible);
        match &change.directories {
            Some(directories) => self.directories.clone_from(directories),
            None if resized => self.directories.clear(),
            None => {}
        }
        if let Some(leader) = change.leader {
            self.leader = leader;
            self.leader_epoch.0 = self.leader_epoch.0.saturating_add(1);
        }
        self.recovery = change.recovery.unwrap_or(self.recovery);
        self.partition_epoch.0 = self.partition_epoch.0.saturating_add(1);
    }
}

/// `PartitionChangeRecord`: `None` means no change.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[allow(missing_docs)]
pub struct PartitionChange {
    pub isr: Option<Vec<BrokerId>>,
    /// Setting the current leader again only bumps the leader epoch.
    pub leader: Option<BrokerId>,
    pub replicas: Option<Vec<BrokerId>>,
    pub removing: Option<Vec<BrokerId>>,
    pub adding: Option<Vec<BrokerId>>,
    pub recovery: Option<LeaderRecoveryState>,
    pub directories: Option<Vec<Uuid>>,
    pub eligible: Option<Vec<BrokerId>>,
    pub last_known_eligible: Option<Vec<BrokerId>>,
}

fn replace(list: &mut Vec<BrokerId>, new: &Option<Vec<BrokerId>>) {
    if let Some(new) = new {
        list.clone_from(new);
    }
}
