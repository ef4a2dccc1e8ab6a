//! Members leave, or the coordinator removes them.

use kafka_protocol::messages::leave_group_request::MemberIdentity;

use super::{
    draft::Draft,
    group::{LEAVING_STATIC, Member},
    response::Rejection,
};
use crate::prelude::*;
use crate::records::consumer::{Assignment, ConsumerRecord, Owned, TargetEpoch};

impl Draft<'_> {
    /// Handles a heartbeat with which a member leaves. A static member may leave temporarily, and then keeps its
    /// partitions.
    pub(super) fn leave(
        &mut self,
        body: &ConsumerGroupHeartbeatRequest,
    ) -> Result<ConsumerGroupHeartbeatResponse, Rejection> {
        let id = MemberId::from(body.member_id.as_str());
        let member = match &body.instance_id {
            None => self.members.get(&id).cloned().ok_or_else(|| self.unknown(id.as_str()))?,
            Some(instance) => {
                let known = self.static_member(instance).cloned().ok_or_else(|| {
                    let message = format!("Instance id {instance} is unknown.");
                    Rejection::new(ResponseError::UnknownMemberId, message)
                })?;
                self.check_instance(&known, &id, instance)?;
                known
            }
        };
        if body.instance_id.is_some() && body.member_epoch == LEAVING_STATIC {
            self.leave_temporarily(&member);
        } else {
            self.fence(std::slice::from_ref(&member.id), RemovalReason::Left(None));
        }
        Ok(ConsumerGroupHeartbeatResponse::default()
            .with_member_id(Some(text(id.as_str())))
            .with_member_epoch(body.member_epoch))
    }

    fn leave_temporarily(&mut self, member: &Member) {
        let mut assigned = member.assignment.assigned.clone();
        for epoch in assigned.values_mut().flat_map(|partitions| partitions.values_mut()) {
            *epoch = 0;
        }
        let known = member.assignment.clone();
        let assignment =
            Assignment { epoch: LEAVING_STATIC, assigned, revoking: Owned::new(), ..known };
        self.write(ConsumerRecord::Assignment(member.id.clone(), Some(assignment)));
    }

    /// Removes members. The others get a new target assignment with their next heartbeats.
    pub(super) fn fence(&mut self, members: &[MemberId], reason: RemovalReason) {
        if members.is_empty() {
            return;
        }
        let left = members.iter().filter_map(|id| self.members.get(id)?.pattern().cloned());
        let left: SortedSet<StrBytes> = left.collect();
        for member in members {
            self.remove(member);
        }
        self.reason = Some(reason);
        if self.may_downgrade() {
            return self.downgrade();
        }
        for pattern in left {
            if self.subscriber_count(&pattern) == 0 {
                self.write(ConsumerRecord::Pattern(pattern, None));
            }
        }
        self.renew_epoch(true);
        if self.members.is_empty() {
            let epoch = self.epoch.epoch;
            let target = TargetEpoch { epoch, made_at: Timestamp(0) };
            self.write(ConsumerRecord::Target(Some(target)));
        }
    }

    /// Returns the member that a LeaveGroup request names. Administrators name a static one by its instance alone.
    pub(super) fn named(&self, identity: &MemberIdentity) -> Result<MemberId, ResponseError> {
        let id = MemberId::from(identity.member_id.as_str());
        let Some(instance) = &identity.group_instance_id else {
            let known = self.members.contains_key(&id);
            return if known { Ok(id) } else { Err(ResponseError::UnknownMemberId) };
        };
        let known = self.static_member(instance).ok_or(ResponseError::UnknownMemberId)?;
        if identity.member_id.is_empty() || known.id == id {
            Ok(known.id.clone())
        } else {
            Err(ResponseError::FencedInstanceId)
        }
    }
}
