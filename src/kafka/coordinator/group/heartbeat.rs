//! Heartbeat: keeps a member's session alive, and notifies it of a rebalance.

use super::{Effect, GroupCoordinator, GroupResponse, GroupState, Now, Request, consumer::Input};
use crate::prelude::*;

impl GroupCoordinator {
    /// Handles Heartbeat. Renews the member's session, and returns REBALANCE_IN_PROGRESS if it must rejoin.
    pub fn handle_heartbeat(
        &mut self,
        now: Now,
        request: Request<HeartbeatRequest>,
        effects: &mut Vec<Effect>,
    ) {
        if self.is_consumer_input(&request.body.group_id) {
            let group = GroupId::from(request.body.group_id.as_str());
            return self.on_input(now, &group, Input::ClassicHeartbeat(Box::new(request)), effects);
        }
        let token = request.token;
        let body = request.body;
        let rejected = if body.group_id.is_empty() {
            ResponseError::InvalidGroupId
        } else if let Some(mut context) = self.context(&body.group_id, now, effects) {
            let instance = body.group_instance_id.as_ref();
            match context.group.validate_member(&body.member_id, instance) {
                Err(error) => error,
                Ok(()) if body.generation_id != context.group.generation.0 => {
                    ResponseError::IllegalGeneration
                }
                Ok(()) => {
                    context.renew_session(&body.member_id);
                    let rebalancing = context.group.state == GroupState::PreparingRebalance;
                    let error = rebalancing.then_some(ResponseError::RebalanceInProgress);
                    return context.reply_in_order(token, GroupResponse::heartbeat(error));
                }
            }
        } else {
            ResponseError::UnknownMemberId
        };
        let response = GroupResponse::heartbeat(Some(rejected));
        effects.push(Effect::Reply { request: token, response });
    }
}
