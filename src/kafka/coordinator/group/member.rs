//! One member of a group (`ClassicGroupMember`).

use kafka_protocol::messages::join_group_request::JoinGroupRequestProtocol;

use super::RequestToken;
use crate::prelude::*;

#[derive(Clone, PartialEq, Debug)]
pub(super) struct Member {
    pub id: MemberId,
    /// Set for a static member (KIP-345).
    pub instance_id: Option<StrBytes>,
    pub client_id: Arc<str>,
    pub client_host: StrBytes,
    pub rebalance_timeout_ms: i32,
    pub session_timeout_ms: i32,
    /// In order of preference, each with the member's metadata for it.
    pub protocols: Vec<JoinGroupRequestProtocol>,
    pub assignment: Bytes,
    /// The pending JoinGroup, completed when the join phase ends.
    pub awaiting_join: Option<RequestToken>,
    /// The pending SyncGroup, completed when the assignment is durable.
    pub awaiting_sync: Option<RequestToken>,
    /// True until its first generation begins. A new member cannot send heartbeats, so waiting does not extend its
    /// session.
    pub is_new: bool,
}

impl Member {
    pub(super) fn session_timeout(&self) -> Duration {
        millis(self.session_timeout_ms)
    }

    pub(super) fn is_static(&self) -> bool {
        self.instance_id.is_some()
    }

    pub(super) fn supports(&self, protocol: &str) -> bool {
        self.protocols.iter().any(|known| &*known.name == protocol)
    }

    /// Returns the member's metadata for a protocol. It is empty for an unsupported protocol, which the group never
    /// selects.
    pub(super) fn metadata(&self, protocol: &str) -> Bytes {
        let known = self.protocols.iter().find(|known| &*known.name == protocol);
        known.map(|known| known.metadata.clone()).unwrap_or_default()
    }

    /// True if the member's session cannot expire, because it is waiting for the coordinator.
    pub(super) fn has_satisfied_heartbeat(&self) -> bool {
        !self.is_new && (self.awaiting_join.is_some() || self.awaiting_sync.is_some())
    }

    /// Returns the host from which the member joined. Reuses the `client.id` string if it is the same, as it often is.
    pub(super) fn client(&self) -> Arc<str> {
        match self.client_host.strip_prefix('/') {
            Some(host) if host == &*self.client_id => Arc::clone(&self.client_id),
            _ => host_name(&self.client_host),
        }
    }

    pub(super) fn joined(&self) -> GroupChange {
        GroupChange::MemberJoined { member: self.id.0.clone(), client: self.client() }
    }
}

/// Extracts the host from an address as groups store it: `/10.0.0.7`.
pub(super) fn host_name(host: &str) -> Arc<str> {
    host.trim_start_matches('/').into()
}

/// Converts a client's milliseconds; a negative number counts as zero.
pub(super) fn millis(ms: i32) -> Duration {
    Duration::from_millis(u64::try_from(ms).unwrap_or(0))
}
