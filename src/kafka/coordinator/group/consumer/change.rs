//! Serialises the changes of a group: while one is being appended, further inputs are queued.

use std::collections::VecDeque;

use super::{response::Rejection, search::FoundTopics};
use crate::prelude::*;
use crate::{
    group::{Effect, GroupResponse, context::Deadline, share::ShareInput},
    interface::{AppendToken, Request},
};

/// An input of one group.
#[derive(Debug)]
pub(in crate::group) enum Input {
    Heartbeat(Box<Request<ConsumerGroupHeartbeatRequest>>),
    /// A classic member leaves, or an administrator removes members.
    Leave(Box<Request<LeaveGroupRequest>>),
    SessionEnded(MemberId),
    /// A member did not revoke its partitions in time.
    RevocationEnded(MemberId),
    TopicsFound(FoundTopics),
    /// The `Uuid` is the random id to use if the member is new.
    Join(Box<Request<JoinGroupRequest>>, Uuid),
    Sync(Box<Request<SyncGroupRequest>>),
    ClassicHeartbeat(Box<Request<HeartbeatRequest>>),
    /// A classic member did not send JoinGroup or SyncGroup in time.
    ClassicWaitEnded(MemberId, RemovalReason),
    /// A deadline of a classic group that is being upgraded.
    ClassicDeadline(Deadline),
    Share(ShareInput),
}

/// The inputs that wait for the append of a group's change.
#[derive(Debug)]
struct Waiting {
    append: AppendToken,
    inputs: VecDeque<Input>,
    /// True once the append has exceeded `offsets.commit.timeout.ms`. Requests are then rejected instead of queued.
    is_late: bool,
}

/// The groups that have a change in flight.
#[derive(Default, Debug)]
pub(crate) struct Changes(BTreeMap<GroupId, Waiting>);

impl Input {
    /// If the input is the expiry of a member's deadline, returns that deadline.
    pub(in crate::group) fn deadline(&self, group: &GroupId) -> Option<Deadline> {
        let (key, member): (fn(GroupId, MemberId) -> Deadline, _) = match self {
            Input::SessionEnded(member) => (Deadline::Member, member),
            Input::RevocationEnded(member) => (Deadline::Revocation, member),
            Input::ClassicWaitEnded(member, RemovalReason::SyncTimeout) => {
                (Deadline::MemberSync, member)
            }
            Input::ClassicWaitEnded(member, _) => (Deadline::MemberJoin, member),
            Input::Share(ShareInput::SessionEnded(member)) => (Deadline::ShareMember, member),
            _ => return None,
        };
        Some(key(group.clone(), member.clone()))
    }

    /// Returns the error reply for this input; `None` if it is not a request.
    pub(crate) fn rejected(&self, error: ResponseError) -> Option<Effect> {
        let (request, response) = match self {
            Input::Share(ShareInput::Request(request)) => {
                (request.token, GroupResponse::Share(Err(error.into())))
            }
            Input::Share(ShareInput::SessionEnded(_)) => return None,
            Input::Heartbeat(request) => {
                (request.token, GroupResponse::rejected_heartbeat(&Rejection::from(error)))
            }
            Input::Leave(request) => (request.token, GroupResponse::leave_error(error)),
            Input::Join(request, _) => {
                (request.token, GroupResponse::join_error(&request.body.member_id, error))
            }
            Input::Sync(request) => (request.token, GroupResponse::sync_error(error)),
            Input::ClassicHeartbeat(request) => {
                (request.token, GroupResponse::heartbeat(Some(error)))
            }
            Input::SessionEnded(_)
            | Input::RevocationEnded(_)
            | Input::TopicsFound(_)
            | Input::ClassicWaitEnded(..)
            | Input::ClassicDeadline(_) => return None,
        };
        Some(Effect::Reply { request, response })
    }
}

impl Changes {
    /// True if a change of the group is in flight.
    pub(crate) fn contains(&self, group: &str) -> bool {
        self.0.contains_key(group)
    }

    pub(crate) fn begin(&mut self, group: &GroupId, append: AppendToken) {
        self.0.insert(group.clone(), Waiting { append, inputs: VecDeque::new(), is_late: false });
    }

    /// Completes the change made by this append, and returns the inputs queued for it.
    pub(in crate::group) fn end(
        &mut self,
        group: &GroupId,
        append: AppendToken,
    ) -> VecDeque<Input> {
        if self.0.get(group).is_some_and(|waiting| waiting.append != append) {
            return VecDeque::new();
        }
        self.0.remove(group).map(|waiting| waiting.inputs).unwrap_or_default()
    }

    /// Queues the input if its group has a change in flight. Otherwise returns it.
    pub(in crate::group) fn hold(
        &mut self,
        group: &GroupId,
        input: Input,
        effects: &mut Vec<Effect>,
    ) -> Option<Input> {
        let Some(waiting) = self.0.get_mut(group) else { return Some(input) };
        let rejected =
            waiting.is_late.then(|| input.rejected(ResponseError::CoordinatorNotAvailable));
        match rejected.flatten() {
            Some(rejected) => effects.push(rejected),
            None => waiting.inputs.push_back(input),
        }
        None
    }

    /// Rejects the requests queued for a change that has timed out.
    pub(crate) fn set_late(&mut self, group: &GroupId, effects: &mut Vec<Effect>) {
        let Some(waiting) = self.0.get_mut(group) else { return };
        waiting.is_late = true;
        waiting.inputs.retain(|input| {
            let rejected = input.rejected(ResponseError::CoordinatorNotAvailable);
            let is_request = rejected.is_some();
            effects.extend(rejected);
            !is_request
        });
    }

    /// Rejects all queued requests when the coordinator resigns.
    pub(crate) fn resign(&mut self, effects: &mut Vec<Effect>) {
        let waiting = std::mem::take(&mut self.0).into_values();
        let inputs = waiting.flat_map(|waiting| waiting.inputs);
        effects.extend(inputs.filter_map(|input| input.rejected(ResponseError::NotCoordinator)));
    }
}
