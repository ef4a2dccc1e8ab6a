//! The inputs of a share group, their results, and the changes that they make.

use super::group::ShareGroup;
use crate::prelude::*;
use crate::{
    interface::Request,
    records::{consumer::Partitions, share::ShareRecord},
};

/// A request about one share group.
#[derive(Clone, Debug)]
pub enum ShareRequest {
    /// A member's heartbeat. The result lists the partitions whose state the shell must initialize.
    Heartbeat(ShareGroupHeartbeatRequest),
    /// An operator resets the start offsets of these partitions, so the shell must reinitialise their state.
    Alter(Partitions),
    /// Share coordinators have initialised the state of these partitions.
    Initialized(Partitions),
    /// An operator deletes the state of these topics, or of all. The result lists their partitions.
    DeleteStates(Option<SortedSet<Uuid>>),
    /// Share coordinators have deleted the state of these topics.
    StatesDeleted(SortedSet<Uuid>),
    /// Deletes a group that has no state any more.
    Delete,
}

/// The result of a [`ShareRequest`].
#[derive(Clone, PartialEq, Default, Debug)]
pub struct ShareResult {
    /// The response, if the request was a heartbeat.
    pub heartbeat: ShareGroupHeartbeatResponse,
    /// The partitions whose state the shell must initialize or delete.
    pub partitions: Partitions,
    /// The topics that the group had before a heartbeat. Their new partitions begin at offset 0, whatever
    /// `share.auto.offset.reset` says, so that the group misses none of their first records.
    pub known_topics: SortedSet<Uuid>,
    /// The state epoch with which to initialise the partitions.
    pub state_epoch: i32,
}

#[derive(Debug)]
pub(crate) enum ShareInput {
    Request(Box<Request<ShareRequest>>),
    SessionEnded(MemberId),
}

/// A change of a group that is being appended.
#[derive(Debug)]
pub(crate) struct ShareChange {
    pub id: GroupId,
    /// `None` if the group is deleted.
    pub(super) group: Option<Arc<ShareGroup>>,
    /// True if the records are the first ones of the group.
    pub(super) is_first: bool,
    pub(super) records: Vec<ShareRecord>,
    pub(super) events: Vec<GroupChange>,
}
