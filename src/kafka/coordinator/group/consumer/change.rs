//! The changes of groups under way, and the inputs that wait for them.

use std::collections::VecDeque;

use super::{answer::Refusal, search::FoundTopics};
use crate::prelude::*;
use crate::{
    group::{Effect, GroupResponse, share::ShareInput, turn::Deadline},
    interface::{AppendToken, Request},
};

/// An input of one group.
#[derive(Debug)]
pub(in crate::group) enum Input {
    Heartbeat(Box<Request<ConsumerGroupHeartbeatRequest>>),
    /// A classic member leaves, or an administrator removes members.
    Leave(Box<Request<LeaveGroupRequest>>),
    SessionEnded(MemberId),
    /// A member did not give up its partitions in time.
    RevocationEnded(MemberId),
    TopicsFound(FoundTopics),
    /// With the random id for a new member.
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
    /// True if the append takes longer than `offsets.commit.timeout.ms`. Then clients do not wait for it.
    is_late: bool,
}

/// The groups that have a change under way.
#[derive(Default, Debug)]
pub(crate) struct Changes(BTreeMap<GroupId, Waiting>);

impl Input {
    /// Returns the deadline of a member, if its end is the input.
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

    /// Returns the answer to a request that cannot be handled.
    pub(crate) fn refused(&self, error: ResponseError) -> Option<Effect> {
        let (request, response) = match self {
            Input::Share(ShareInput::Request(request)) => {
                (request.token, GroupResponse::Share(Err(error.into())))
            }
            Input::Share(ShareInput::SessionEnded(_)) => return None,
            Input::Heartbeat(request) => {
                (request.token, GroupResponse::refused_heartbeat(&Refusal::from(error)))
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
    /// True if a change of the group is under way.
    pub(crate) fn contains(&self, group: &str) -> bool {
        self.0.contains_key(group)
    }

    pub(crate) fn begin(&mut self, group: &GroupId, append: AppendToken) {
        self.0.insert(group.clone(), Waiting { append, inputs: VecDeque::new(), is_late: false });
    }

    /// Ends the change that this append makes. Returns the inputs that waited for it.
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

    /// Lets an input wait if a change of its group is under way. Returns the input if it need not wait.
    pub(in crate::group) fn hold(
        &mut self,
        group: &GroupId,
        input: Input,
        effects: &mut Vec<Effect>,
    ) -> Option<Input> {
        let Some(waiting) = self.0.get_mut(group) else { return Some(input) };
        let refused =
            waiting.is_late.then(|| input.refused(ResponseError::CoordinatorNotAvailable));
        match refused.flatten() {
            Some(refused) => effects.push(refused),
            None => waiting.inputs.push_back(input),
        }
        None
    }

    /// Answers the requests that wait for a change that takes too long.
    pub(crate) fn set_late(&mut self, group: &GroupId, effects: &mut Vec<Effect>) {
        let Some(waiting) = self.0.get_mut(group) else { return };
        waiting.is_late = true;
        waiting.inputs.retain(|input| {
            let refused = input.refused(ResponseError::CoordinatorNotAvailable);
            let is_request = refused.is_some();
            effects.extend(refused);
            !is_request
        });
    }

    /// Answers all requests that wait, when the coordinator ends.
    pub(crate) fn resign(&mut self, effects: &mut Vec<Effect>) {
        let waiting = std::mem::take(&mut self.0).into_values();
        let inputs = waiting.flat_map(|waiting| waiting.inputs);
        effects.extend(inputs.filter_map(|input| input.refused(ResponseError::NotCoordinator)));
    }
}
