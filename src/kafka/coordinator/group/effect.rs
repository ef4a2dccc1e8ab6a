//! Responses and effects of the group coordinator.

use std::convert::Infallible;

use kafka_protocol::messages::{
    delete_groups_response::DeletableGroupResult, offset_fetch_response::OffsetFetchResponseGroup,
};

use super::consumer::{HeartbeatResult, Rejection};
use super::share::ShareResult;
use crate::{interface, prelude::*};

/// Which offsets an OffsetFetch returns.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum OffsetsVisible {
    /// Those already committed.
    Committed,
    /// `require_stable`: it waits for the commits in flight and includes them. A partition with an offset in an open
    /// transaction gets the error UNSTABLE_OFFSET_COMMIT.
    Stable,
}

/// A group coordinator has no tasks for the broker, only replies, appends and events.
pub type Effect = interface::Effect<GroupResponse, Infallible>;

pub(super) fn observe(group: &GroupId, change: GroupChange) -> Effect {
    Effect::Observe(Event::Group { group: group.0.clone(), change })
}

/// The response to a request, as a Kafka message that is valid in the request's version.
#[derive(Clone, PartialEq, Debug)]
#[allow(missing_docs)]
pub enum GroupResponse {
    Join(JoinGroupResponse),
    Sync(SyncGroupResponse),
    Heartbeat(HeartbeatResponse),
    Leave(LeaveGroupResponse),
    OffsetCommit(OffsetCommitResponse),
    TxnOffsetCommit(TxnOffsetCommitResponse),
    /// The marker of a transaction is committed, or the error for WriteTxnMarkers.
    EndTransaction(Result<(), ResponseError>),
    /// One group of an OffsetFetch; the shell combines the groups of one request.
    OffsetFetch(OffsetFetchResponseGroup),
    /// The groups of a DeleteGroups request that belong to this partition.
    DeleteGroups(Vec<DeletableGroupResult>),
    OffsetDelete(OffsetDeleteResponse),
    Share(Result<ShareResult, Rejection>),
    ConsumerHeartbeat(HeartbeatResult),
}

impl GroupResponse {
    pub(super) fn join_error(member: &str, error: ResponseError) -> Self {
        GroupResponse::Join(
            JoinGroupResponse::default().with_member_id(text(member)).with_error_code(error.code()),
        )
    }

    pub(super) fn sync_error(error: ResponseError) -> Self {
        GroupResponse::Sync(SyncGroupResponse::default().with_error_code(error.code()))
    }

    pub(super) fn heartbeat(error: Option<ResponseError>) -> Self {
        let code = error.map_or(0, |error| error.code());
        GroupResponse::Heartbeat(HeartbeatResponse::default().with_error_code(code))
    }

    pub(super) fn leave_error(error: ResponseError) -> Self {
        GroupResponse::Leave(LeaveGroupResponse::default().with_error_code(error.code()))
    }

    pub(super) fn rejected_heartbeat(rejection: &Rejection) -> Self {
        let response = rejection.to_response();
        GroupResponse::ConsumerHeartbeat(HeartbeatResult { response, unresolved: Vec::new() })
    }

    /// Turns the response into an error, because its append failed.
    pub(super) fn failed(self, error: ResponseError) -> Self {
        let code = error.code();
        match self {
            GroupResponse::Join(join) => GroupResponse::join_error(&join.member_id, error),
            GroupResponse::Sync(_) => GroupResponse::sync_error(error),
            GroupResponse::Share(_) => GroupResponse::Share(Err(error.into())),
            GroupResponse::Heartbeat(_) => GroupResponse::heartbeat(Some(error)),
            GroupResponse::Leave(_) => GroupResponse::leave_error(error),
            GroupResponse::OffsetCommit(mut response) => {
                for partition in response.topics.iter_mut().flat_map(|topic| &mut topic.partitions)
                {
                    partition.error_code = code;
                }
                GroupResponse::OffsetCommit(response)
            }
            GroupResponse::TxnOffsetCommit(mut response) => {
                for partition in response.topics.iter_mut().flat_map(|topic| &mut topic.partitions)
                {
                    partition.error_code = code;
                }
                GroupResponse::TxnOffsetCommit(response)
            }
            GroupResponse::EndTransaction(_) => GroupResponse::EndTransaction(Err(match error {
                // The transaction coordinator sends markers to partition leaders, and understands only their error
                // codes.
                ResponseError::CoordinatorNotAvailable | ResponseError::NotCoordinator => {
                    ResponseError::NotLeaderOrFollower
                }
                other => other,
            })),
            GroupResponse::OffsetFetch(mut group) => {
                group.topics.clear();
                GroupResponse::OffsetFetch(group.with_error_code(code))
            }
            GroupResponse::DeleteGroups(mut results) => {
                for result in &mut results {
                    result.error_code = code;
                }
                GroupResponse::DeleteGroups(results)
            }
            GroupResponse::OffsetDelete(_) => {
                GroupResponse::OffsetDelete(OffsetDeleteResponse::default().with_error_code(code))
            }
            GroupResponse::ConsumerHeartbeat(_) => {
                GroupResponse::rejected_heartbeat(&Rejection::from(error))
            }
        }
    }
}

pub(super) fn wire_id(member: Option<&MemberId>) -> StrBytes {
    member.map_or_else(StrBytes::default, |member| text(member.as_str()))
}
