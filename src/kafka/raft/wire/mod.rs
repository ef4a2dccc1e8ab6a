//! Conversion between the quorum's messages and Kafka's: Vote 0 to 2, BeginQuorumEpoch and EndQuorumEpoch 0 to 1, Fetch
//! up to 18, FetchSnapshot 0 to 1.
//!
//! Messages are encoded for the latest of these versions, and decoded from any. The nodes' addresses in some messages
//! (KIP-853) are left out and ignored, because voters and their addresses are configured.

mod requests;
mod responses;

pub use requests::InvalidMessage;
pub use responses::{
    to_begin_quorum_epoch_response, to_end_quorum_epoch_response, to_fetch_response,
    to_fetch_snapshot_response, to_vote_response,
};

use uuid::Uuid;

/// `Topic.CLUSTER_METADATA_TOPIC_NAME`; its one partition is 0.
pub const METADATA_TOPIC: &str = "__cluster_metadata";

/// `Uuid.METADATA_TOPIC_ID`
pub const METADATA_TOPIC_ID: Uuid = Uuid::from_u128(1);
