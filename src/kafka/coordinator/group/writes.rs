//! Appends in flight: the change that each makes once it is committed, and the requests that wait for it.

use kafka_protocol::messages::{
    join_group_request::JoinGroupRequestProtocol, offset_fetch_request::OffsetFetchRequestGroup,
};

use super::share::ShareChange;
use super::{
    AppendToken, GroupResponse, OffsetsVisible, RequestToken,
    consumer::{Change, ConsumerGroup},
};
use crate::{prelude::*, records::OffsetValue};

/// The purpose of an append.
#[derive(Debug)]
pub(super) enum Write {
    /// A new group; if the record is lost, the group is removed.
    NewGroup {
        group: GroupId,
    },
    /// A group without members. The loss of this record does no harm, because the members are gone anyway.
    EmptyGeneration {
        group: GroupId,
    },
    Assignment {
        group: GroupId,
        generation: GenerationId,
        assignment: SortedMap<MemberId, Bytes>,
    },
    StaticRejoin(Box<StaticRejoin>),
    ShareGroup(Box<ShareChange>),
    Commit(Commit),
    EndTransaction {
        producer: ProducerIdAndEpoch,
        result: TransactionResult,
    },
    Tombstones {
        groups: Vec<GroupId>,
        offsets: Vec<(GroupId, TopicPartition)>,
    },
    /// A change of a consumer group.
    ConsumerGroup(Box<Change>),
}

/// A static member rejoined under a new id while the group was stable.
#[derive(Debug)]
pub(super) struct StaticRejoin {
    pub group: GroupId,
    pub generation: GenerationId,
    pub request: RequestToken,
    pub old: MemberId,
    pub new: MemberId,
    pub leader_before: Option<MemberId>,
    pub protocols_before: Vec<JoinGroupRequestProtocol>,
    pub rebalance_timeout_ms_before: i32,
    pub session_timeout_ms_before: i32,
    pub skipping: SkipAssignment,
}

/// Whether the client supports `SkipAssignment` (JoinGroup version 9, KIP-814).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum SkipAssignment {
    Supported,
    Unsupported,
}

#[derive(Debug)]
pub(super) struct Commit {
    pub group: GroupId,
    /// The host of the committing client.
    pub client: Arc<str>,
    /// The producer whose transaction has these offsets.
    pub producer: Option<ProducerIdAndEpoch>,
    pub offsets: Vec<(TopicPartition, OffsetValue)>,
}

impl Write {
    /// True if the write still takes effect when it is committed after its timeout.
    pub(super) fn survives_timeout(&self) -> bool {
        matches!(
            self,
            Write::Commit(_)
                | Write::EndTransaction { .. }
                | Write::ShareGroup(_)
                | Write::Tombstones { .. }
                | Write::ConsumerGroup(_)
        )
    }

    /// Returns the groups whose other changes wait for this write.
    pub(super) fn changed_groups(&self) -> Vec<GroupId> {
        match self {
            Write::ShareGroup(change) => vec![change.id.clone()],
            Write::Tombstones { groups, .. } => groups.clone(),
            Write::ConsumerGroup(change) => vec![change.group.id.clone()],
            _ => Vec::new(),
        }
    }

    fn concerns(&self, group: &str) -> bool {
        match self {
            Write::NewGroup { group: own }
            | Write::EmptyGeneration { group: own }
            | Write::Assignment { group: own, .. } => own.as_str() == group,
            Write::StaticRejoin(rejoin) => rejoin.group.as_str() == group,
            Write::ShareGroup(change) => change.id.as_str() == group,
            Write::Commit(commit) => commit.group.as_str() == group,
            // Until the transaction ends its offsets are pending, which already protects them and their groups from
            // expiry.
            Write::EndTransaction { .. } => false,
            Write::Tombstones { groups, offsets } => {
                groups.iter().any(|own| own.as_str() == group)
                    || offsets.iter().any(|(own, _)| own.as_str() == group)
            }
            Write::ConsumerGroup(change) => change.group.id.as_str() == group,
        }
    }
}

/// Why a reply waits for an append.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum WaitReason {
    /// The reply depends on the append, and fails with it.
    Promise,
    /// Clients see the coordinator's responses in the order of its log, so the reply must not overtake the append.
    Order,
}

#[derive(Debug)]
pub(super) enum DeferredResponse {
    Ready(GroupResponse),
    /// An OffsetFetch, evaluated when the append completes.
    Fetch(OffsetFetchRequestGroup, OffsetsVisible),
}

#[derive(Debug)]
pub(super) struct Deferred {
    pub request: RequestToken,
    pub reply: DeferredResponse,
    pub reason: WaitReason,
}

impl Deferred {
    /// Creates a reply that fails if its append fails.
    pub(super) fn promise(request: RequestToken, response: GroupResponse) -> Self {
        Deferred { request, reply: DeferredResponse::Ready(response), reason: WaitReason::Promise }
    }
}

#[derive(Debug)]
pub(super) struct Pending {
    pub write: Write,
    pub replies: Vec<Deferred>,
}

#[derive(Debug, Default)]
pub(super) struct Writes {
    pending: SortedMap<AppendToken, Pending>,
    next: u64,
}

impl Writes {
    pub(super) fn begin(&mut self, write: Write) -> AppendToken {
        let token = AppendToken(self.next);
        self.next += 1;
        self.pending.insert(token, Pending { write, replies: Vec::new() });
        token
    }

    /// Returns the next append's token.
    pub(super) fn next_token(&self) -> AppendToken {
        AppendToken(self.next)
    }

    pub(super) fn take(&mut self, token: AppendToken) -> Option<Pending> {
        self.pending.remove(&token)
    }

    pub(super) fn get_mut(&mut self, token: AppendToken) -> Option<&mut Pending> {
        self.pending.get_mut(&token)
    }

    pub(super) fn last_mut(&mut self) -> Option<&mut Pending> {
        self.pending.values_mut().next_back()
    }

    /// Returns the last append before `token`.
    pub(super) fn before_mut(&mut self, token: AppendToken) -> Option<&mut Pending> {
        let mut before = self.pending.iter_mut().rev().skip_while(|(own, _)| **own >= token);
        before.next().map(|(_, pending)| pending)
    }

    pub(super) fn concern(&self, group: &str) -> bool {
        self.pending.values().any(|pending| pending.write.concerns(group))
    }

    /// If a consumer group has a change in flight, returns the group as it will be after that change.
    pub(super) fn changing(&self, group: &str) -> Option<&Arc<ConsumerGroup>> {
        self.pending.values().find_map(|pending| match &pending.write {
            Write::ConsumerGroup(change) if change.group.id.as_str() == group => {
                Some(&change.group)
            }
            _ => None,
        })
    }

    /// Returns the partitions for which unfinished commits will set the group's offset.
    pub(super) fn committing<'a>(
        &'a self,
        group: &'a str,
    ) -> impl Iterator<Item = &'a TopicPartition> {
        let commits = self.pending.values().filter_map(move |pending| match &pending.write {
            Write::Commit(commit) if commit.group.as_str() == group => Some(commit),
            _ => None,
        });
        commits.flat_map(|commit| commit.offsets.iter().map(|(partition, _)| partition))
    }

    pub(super) fn drain(&mut self) -> impl Iterator<Item = Pending> {
        std::mem::take(&mut self.pending).into_values()
    }
}
