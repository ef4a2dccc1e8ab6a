//! SyncGroup: the leader sends the assignment of a generation, and every member gets its own part.

use super::{
    Effect, GroupCoordinator, GroupResponse, GroupState, Now, Request,
    consumer::Input,
    context::{Deadline, GroupContext},
    subscription::assigned_partitions,
    writes::Write,
};
use crate::{prelude::*, records::Record};

impl GroupCoordinator {
    /// Handles SyncGroup. The response is sent once the leader's assignment is committed.
    pub fn handle_sync_group(
        &mut self,
        now: Now,
        request: Request<SyncGroupRequest>,
        effects: &mut Vec<Effect>,
    ) {
        let token = request.token;
        let error = if request.body.group_id.is_empty() {
            ResponseError::InvalidGroupId
        } else if self.is_consumer_input(&request.body.group_id) {
            let group = GroupId::from(request.body.group_id.as_str());
            return self.on_input(now, &group, Input::Sync(Box::new(request)), effects);
        } else {
            match self.context(&request.body.group_id, now, effects) {
                Some(mut context) if context.group.state != GroupState::Empty => {
                    return context.sync(request);
                }
                _ => ResponseError::UnknownMemberId,
            }
        };
        effects.push(Effect::Reply { request: token, response: GroupResponse::sync_error(error) });
    }
}

impl GroupContext<'_> {
    fn sync(&mut self, request: Request<SyncGroupRequest>) {
        let token = request.token;
        if let Err(error) = self.validate_sync(&request.body) {
            return self.reply(token, GroupResponse::sync_error(error));
        }
        let member = &request.body.member_id;
        match self.group.state {
            GroupState::Empty | GroupState::PreparingRebalance => {
                let response = GroupResponse::sync_error(ResponseError::RebalanceInProgress);
                self.reply(token, response);
            }
            GroupState::CompletingRebalance => {
                self.await_sync(member, token);
                self.on_member_synced(member);
                if self.group.is_leader(member) {
                    self.write_assignment(request.body);
                }
            }
            GroupState::Stable => {
                self.on_member_synced(member);
                let assignment = self.group.members[member.as_str()].assignment.clone();
                let response = SyncGroupResponse::default()
                    .with_protocol_type(self.group.protocol_type.clone())
                    .with_protocol_name(self.group.protocol.clone())
                    .with_assignment(assignment);
                self.reply(token, GroupResponse::Sync(response));
            }
        }
    }

    fn validate_sync(&self, request: &SyncGroupRequest) -> Result<(), ResponseError> {
        let instance = request.group_instance_id.as_ref();
        self.group.validate_member(&request.member_id, instance)?;
        if request.generation_id != self.group.generation.0 {
            return Err(ResponseError::IllegalGeneration);
        }
        if differs(&request.protocol_type, &self.group.protocol_type)
            || differs(&request.protocol_name, &self.group.protocol)
        {
            return Err(ResponseError::InconsistentGroupProtocol);
        }
        Ok(())
    }

    /// Records that this member has sent SyncGroup.
    fn on_member_synced(&mut self, member: &str) {
        self.group.pending_syncs.remove(member);
        if self.group.pending_syncs.is_empty() {
            self.deadlines.cancel(&Deadline::Sync(self.group.id.clone()));
        }
    }

    fn write_assignment(&mut self, request: SyncGroupRequest) {
        let mut given: SortedMap<StrBytes, Bytes> =
            request.assignments.into_iter().map(|it| (it.member_id, it.assignment)).collect();
        // A member missing in the leader's assignment gets an empty one. Unknown members in it are ignored.
        let members = self.group.members.keys().cloned();
        let assignment: SortedMap<MemberId, Bytes> = members
            .map(|member| {
                let own = given.remove(member.as_str().as_bytes()).unwrap_or_default();
                (member, own)
            })
            .collect();
        let value = self.group.to_value(|member| assignment[&member.id].clone());
        let group = self.group.id.clone();
        let record = Record::group(&group, Some(&value));
        let generation = self.group.generation;
        self.append(Write::Assignment { group, generation, assignment }, vec![record]);
    }

    /// Applies the leader's assignment once it is durable, or starts a rebalance if it was lost. If members joined or
    /// left meanwhile, a rebalance is already in progress, and the result does not matter.
    pub(super) fn on_assignment_written(
        &mut self,
        generation: GenerationId,
        mut assignment: SortedMap<MemberId, Bytes>,
        result: Result<(), ResponseError>,
    ) {
        if self.group.state != GroupState::CompletingRebalance
            || self.group.generation != generation
        {
            reached!("groups: drops an assignment that a rebalance has overtaken");
            return;
        }
        if let Err(error) = result {
            self.reset_assignment(error);
            return self.prepare_rebalance(format!("the assignment could not be stored: {error}"));
        }
        for member in self.group.members.values_mut() {
            member.assignment = assignment.remove(&member.id).unwrap_or_default();
        }
        self.group.transition(GroupState::Stable, self.now);
        self.observe_assignment();
        self.complete_syncs(None);
    }

    pub(super) fn observe_assignment(&mut self) {
        let owners = if self.group.is_consumer_group() { self.owners() } else { Vec::new() };
        self.observe(GroupChange::Generation {
            generation: self.group.generation.0,
            members: self.group.clients(),
            owners,
        });
    }

    fn owners(&self) -> Vec<(TopicPartition, Arc<str>)> {
        let members = self.group.members.values();
        members
            .flat_map(|member| {
                let partitions = assigned_partitions(&member.assignment).into_iter();
                partitions.map(|partition| (partition, member.client()))
            })
            .collect()
    }
}

/// True if a request names another protocol than the group has. Old clients do not name it.
fn differs(requested: &Option<StrBytes>, own: &Option<StrBytes>) -> bool {
    requested.as_ref().zip(own.as_ref()).is_some_and(|(requested, own)| requested != own)
}
