//! LeaveGroup: members leave, or an administrator removes them.

use kafka_protocol::messages::{
    leave_group_request::MemberIdentity, leave_group_response::MemberResponse,
};

use super::{
    Effect, GroupCoordinator, GroupResponse, GroupState, Now, Request, consumer::Input,
    context::GroupContext,
};
use crate::prelude::*;

/// From this version on several members may leave at once, each with its own error.
const BATCHED: i16 = 3;

impl GroupCoordinator {
    /// Handles LeaveGroup, for one member or a batch of members.
    pub fn handle_leave_group(
        &mut self,
        now: Now,
        mut request: Request<LeaveGroupRequest>,
        effects: &mut Vec<Effect>,
    ) {
        let token = request.token;
        let version = request.caller.api_version;
        if version < BATCHED {
            let alone = MemberIdentity::default().with_member_id(request.body.member_id.clone());
            request.body.members = vec![alone];
        }
        let response = if request.body.group_id.is_empty() {
            let code = ResponseError::InvalidGroupId.code();
            LeaveGroupResponse::default().with_error_code(code)
        } else if self.is_consumer_input(&request.body.group_id) {
            let group = GroupId::from(request.body.group_id.as_str());
            return self.on_input(now, &group, Input::Leave(Box::new(request)), effects);
        } else if let Some(mut context) = self.context(&request.body.group_id, now, effects) {
            return context.leave(request);
        } else {
            let unknown = Err(ResponseError::UnknownMemberId);
            leave_response(
                request.body.members.into_iter().map(|member| (member, unknown)),
                version,
            )
        };
        let response = GroupResponse::Leave(response);
        effects.push(Effect::Reply { request: token, response });
    }
}

impl GroupContext<'_> {
    fn leave(&mut self, request: Request<LeaveGroupRequest>) {
        let mut results = Vec::with_capacity(request.body.members.len());
        let mut left = Vec::new();
        for member in request.body.members {
            let result = self.leave_one(&member);
            if let Ok(id) = &result {
                left.push(id.clone());
            }
            results.push((member, result.map(|_| ())));
        }
        let first_append = self.writes.next_token();
        if !left.is_empty() {
            match self.group.state {
                GroupState::Stable | GroupState::CompletingRebalance => {
                    let names: Vec<_> = left.iter().map(MemberId::as_str).collect();
                    self.prepare_rebalance(format!("{} left", names.join(", ")));
                }
                GroupState::PreparingRebalance => self.maybe_complete_join(),
                GroupState::Empty => {}
            }
        }
        let response = leave_response(results.into_iter(), request.caller.api_version);
        let response = GroupResponse::Leave(response);
        if self.writes.next_token() == first_append {
            self.reply_in_order(request.token, response);
        } else {
            self.promise(first_append, request.token, response);
        }
    }

    /// Removes one member. Without a member id, an administrator names a static member by its instance.
    fn leave_one(&mut self, member: &MemberIdentity) -> Result<MemberId, ResponseError> {
        let instance = member.group_instance_id.as_ref();
        let id = if member.member_id.is_empty() {
            let owner = instance.and_then(|instance| self.group.static_members.get(instance));
            owner.cloned().ok_or(ResponseError::UnknownMemberId)?
        } else {
            MemberId::from(member.member_id.as_str())
        };
        if self.group.is_pending(id.as_str()) {
            self.remove_pending(id.as_str());
            return Ok(id);
        }
        if !member.member_id.is_empty() {
            self.group.validate_member(id.as_str(), instance)?;
        }
        let reported = member.reason.as_deref().filter(|reported| !reported.is_empty());
        self.remove_member(id.as_str(), RemovalReason::Left(reported.map(Into::into)));
        Ok(id)
    }
}

pub(super) fn leave_response(
    results: impl Iterator<Item = (MemberIdentity, Result<(), ResponseError>)>,
    version: i16,
) -> LeaveGroupResponse {
    let members = results.map(|(member, result)| {
        MemberResponse::default()
            .with_member_id(member.member_id)
            .with_group_instance_id(member.group_instance_id)
            .with_error_code(result.err().map_or(0, |error| error.code()))
    });
    let mut members: Vec<MemberResponse> = members.collect();
    if version >= BATCHED {
        return LeaveGroupResponse::default().with_members(members);
    }
    let code = members.pop().map_or(0, |alone| alone.error_code);
    LeaveGroupResponse::default().with_error_code(code)
}
