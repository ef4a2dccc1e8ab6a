//! The configuration of a quorum replica.

pub use retrial_historical_bugs::quorum::*;

use super::ReplicaKey;
use crate::prelude::*;

/// `KafkaRaftClient.MAX_FETCH_SIZE_BYTES`; KIP-1219 makes it two settings.
const FETCH_MAX_BYTES: i32 = 8 * 1024 * 1024;

/// The voters, and the `controller.quorum.*` settings of one replica.
#[derive(Clone, PartialEq, Debug)]
#[allow(missing_docs)]
pub struct QuorumConfig {
    pub local: ReplicaKey,
    /// Requests with a different cluster id are rejected.
    pub cluster_id: String,
    /// `controller.quorum.voters`, with their directories where they are known.
    pub voters: SortedMap<BrokerId, Uuid>,
    /// `controller.quorum.election.timeout.ms`. Each actual timeout is randomised between this and twice this.
    pub election_timeout: Duration,
    /// `controller.quorum.election.backoff.max.ms`
    pub election_backoff_max: Duration,
    /// `controller.quorum.fetch.timeout.ms`
    pub fetch_timeout: Duration,
    /// `controller.quorum.request.timeout.ms`
    pub request_timeout: Duration,
    /// `controller.quorum.retry.backoff.ms`
    pub retry_backoff: Duration,
    /// `controller.quorum.fetch.max.bytes`
    pub fetch_max_bytes: i32,
    /// `controller.quorum.fetch.snapshot.max.bytes`
    pub fetch_snapshot_max_bytes: i32,
    pub policies: QuorumPolicies,
}

impl QuorumConfig {
    /// Returns Kafka's defaults (`QuorumConfig`).
    pub fn new(local: ReplicaKey, cluster_id: impl Into<String>, voters: &[ReplicaKey]) -> Self {
        QuorumConfig {
            local,
            cluster_id: cluster_id.into(),
            voters: voters.iter().map(|voter| (voter.id, voter.directory)).collect(),
            election_timeout: Duration::from_millis(1000),
            election_backoff_max: Duration::from_millis(1000),
            fetch_timeout: Duration::from_millis(2000),
            request_timeout: Duration::from_millis(2000),
            retry_backoff: Duration::from_millis(20),
            fetch_max_bytes: FETCH_MAX_BYTES,
            fetch_snapshot_max_bytes: FETCH_MAX_BYTES,
            policies: QuorumPolicies::default(),
        }
    }

    /// True if the replica matches a configured voter, by id and (if configured) directory id.
    pub fn is_voter(&self, replica: ReplicaKey) -> bool {
        self.voters
            .get(&replica.id)
            .is_some_and(|&directory| ReplicaKey::new(replica.id, directory).matches(replica))
    }

    /// Returns the number of voters needed to elect a leader or commit a record.
    pub fn majority(&self) -> usize {
        self.voters.len() / 2 + 1
    }

    /// Returns all voters except this replica.
    pub fn others(&self) -> impl Iterator<Item = ReplicaKey> + '_ {
        self.voters
            .iter()
            .filter(|(id, _)| **id != self.local.id)
            .map(|(&id, &directory)| ReplicaKey::new(id, directory))
    }
}
