//! The members of a group in one process, and the requests of the classic protocol.

use std::{sync::Arc, time::Duration};

use kafka_protocol::messages::{
    ConsumerProtocolAssignment, ConsumerProtocolSubscription, HeartbeatResponse, JoinGroupRequest,
    JoinGroupResponse, LeaveGroupRequest, SyncGroupResponse,
};
use kafka_protocol::protocol::StrBytes;
use retrial_history::{ClientEvent, LeaveReason};
use retrial_protocol::{ResponseError, exception::exception_of, message::decode_versioned};
use retrial_types::{SortedSet, TopicPartition};

use crate::readers::Reader;
use crate::reconciling::Reconciling;
use crate::wire::{Origin, RequestContext, Wire};

/// The protocol type of consumers. Kafka Connect and Schema Registry have groups of other types.
const CONSUMER: &str = "consumer";

/// One consumer that subscribes.
#[derive(Default)]
pub(crate) struct Member {
    /// Empty until the coordinator has assigned one.
    pub id: StrBytes,
    pub client: Arc<str>,
    /// The connection on which it last joined.
    connection: u64,
    /// `None` outside of the group.
    pub generation: Option<i32>,
    pub assigned: SortedSet<TopicPartition>,
    pub reconciling: Reconciling,
}

/// The indexes of a reader and of one of its members.
#[derive(Clone, Copy)]
pub(crate) struct MemberAt {
    pub reader: usize,
    pub member: usize,
}

impl Reader {
    /// Revokes all of a member's partitions except `kept`.
    pub(crate) fn revoke_all_but(&mut self, member: usize, kept: &SortedSet<TopicPartition>) {
        let partitions = self.remove_all_but(member, kept);
        if !partitions.is_empty() {
            self.emit(ClientEvent::Revoked { partitions });
        }
    }

    fn remove_all_but(
        &mut self,
        member: usize,
        kept: &SortedSet<TopicPartition>,
    ) -> Vec<TopicPartition> {
        let assigned = &mut self.members[member].assigned;
        let partitions: Vec<_> =
            assigned.iter().filter(|it| !kept.contains(*it)).cloned().collect();
        assigned.retain(|partition| kept.contains(partition));
        partitions.iter().for_each(|partition| self.cursor(partition).revoke());
        partitions
    }

    /// Adds partitions to a member, and reports the combined assignment of the process's members in that generation.
    pub(crate) fn assign(
        &mut self,
        member: usize,
        generation: i32,
        given: SortedSet<TopicPartition>,
    ) {
        // Another member in the process may not know yet that it has lost them.
        for other in (0..self.members.len()).filter(|other| *other != member) {
            let rest = self.members[other].assigned.iter().filter(|it| !given.contains(*it));
            self.lose_all_but(other, &rest.cloned().collect());
        }
        given.iter().for_each(|partition| _ = self.cursor(partition));
        self.members[member].generation = Some(generation);
        self.members[member].assigned.extend(given);
        let current = self.members.iter().filter(|it| it.generation == Some(generation));
        let all: SortedSet<_> = current.flat_map(|it| it.assigned.iter().cloned()).collect();
        self.emit(ClientEvent::Joined { generation, partitions: all.into_iter().collect() });
    }

    fn lose_all_but(&mut self, member: usize, kept: &SortedSet<TopicPartition>) {
        let partitions = self.remove_all_but(member, kept);
        if !partitions.is_empty() {
            self.emit(ClientEvent::Lost { partitions });
        }
    }

    /// Handles a member that the coordinator has fenced or no longer knows.
    pub(crate) fn lose(&mut self, member: usize, code: ResponseError) {
        self.lose_all_but(member, &SortedSet::new());
        let reason = LeaveReason::Fenced(exception_of(code).into());
        self.withdraw(member, ClientEvent::LeftGroup { reason });
    }

    /// Removes a member from the group. The event is reported only for the process's last member.
    pub(crate) fn withdraw(&mut self, member: usize, event: ClientEvent) {
        self.revoke_all_but(member, &SortedSet::new());
        let was_member = self.members[member].generation.take().is_some();
        if was_member && self.members.iter().all(|it| it.generation.is_none()) {
            self.emit(event);
        }
    }
}

impl Wire {
    /// Returns the member with this id.
    pub(crate) fn member(&self, group: &str, id: &str) -> Option<MemberAt> {
        let reader = self.readers.iter().position(|it| it.group.as_deref() == Some(group))?;
        let mut members = self.readers[reader].members.iter();
        let member = members.position(|it| !id.is_empty() && *it.id == *id)?;
        Some(MemberAt { reader, member })
    }

    /// Returns the member that is joining, with either protocol. One that has lost its id is recognised by its
    /// connection, or replaces a member whose connection is closed.
    pub(crate) fn enter(
        &mut self,
        origin: &Origin,
        group: &str,
        id: &StrBytes,
        instance: Option<&StrBytes>,
        session: Duration,
    ) -> MemberAt {
        let reader = self.reader(origin, group);
        let Reader { node, members, group_connections, .. } = &self.readers[reader];
        self.written.record_member(node, session, instance.map(StrBytes::as_str));
        self.record_group(reader);
        let alike = (0..members.len()).filter(|it| members[*it].client == origin.client);
        let known = (self.member(group, id).map(|at| at.member))
            .or_else(|| alike.clone().find(|it| members[*it].connection == origin.connection))
            .or_else(|| {
                alike.clone().find(|it| !group_connections.contains(&members[*it].connection))
            });
        let Reader { members, group_connections, .. } = &mut self.readers[reader];
        let member = known.unwrap_or_else(|| {
            members.push(Member { client: Arc::clone(&origin.client), ..Member::default() });
            members.len() - 1
        });
        members[member].id = id.clone();
        members[member].connection = origin.connection;
        group_connections.insert(origin.connection);
        MemberAt { reader, member }
    }

    /// Handles a JoinGroup request. A rejoining member has revoked the partitions that it does not list as owned.
    pub(crate) fn on_join_group_request(
        &mut self,
        origin: &Origin,
        request: &JoinGroupRequest,
    ) -> Option<RequestContext> {
        if *request.protocol_type != *CONSUMER {
            return None;
        }
        let session = Duration::from_millis(u64::try_from(request.session_timeout_ms).unwrap_or(0));
        self.written.record_rebalance_timeout(request.rebalance_timeout_ms);
        let instance = request.group_instance_id.as_ref();
        let at = self.enter(origin, &request.group_id, &request.member_id, instance, session);
        let metadata = request.protocols.first().map(|protocol| protocol.metadata.clone());
        let subscription = metadata.and_then(|metadata| decode_versioned(metadata).ok());
        let subscription: ConsumerProtocolSubscription = subscription.unwrap_or_default();
        let mut owned = SortedSet::new();
        for topic in &subscription.owned_partitions {
            for partition in &topic.partitions {
                owned.insert(TopicPartition::new(topic.topic.as_str(), *partition));
            }
        }
        self.readers[at.reader].revoke_all_but(at.member, &owned);
        Some(RequestContext::Join(at))
    }

    pub(crate) fn on_join_group_response(&mut self, at: MemberAt, response: JoinGroupResponse) {
        if !response.member_id.is_empty() {
            self.readers[at.reader].members[at.member].id = response.member_id;
        }
    }

    pub(crate) fn on_sync_group_response(
        &mut self,
        at: MemberAt,
        generation: i32,
        response: SyncGroupResponse,
    ) {
        if response.error_code != 0 {
            return;
        }
        let assignment: ConsumerProtocolAssignment =
            decode_versioned(response.assignment).unwrap_or_default();
        let mut partitions = SortedSet::new();
        for topic in &assignment.assigned_partitions {
            for partition in &topic.partitions {
                partitions.insert(TopicPartition::new(topic.topic.as_str(), *partition));
            }
        }
        let reader = &mut self.readers[at.reader];
        reader.revoke_all_but(at.member, &partitions);
        reader.assign(at.member, generation, partitions);
    }

    /// Handles a Heartbeat response. A member that the coordinator no longer knows has lost its partitions.
    pub(crate) fn on_heartbeat_response(
        &mut self,
        at: MemberAt,
        generation: i32,
        response: &HeartbeatResponse,
    ) {
        use ResponseError::{FencedInstanceId, IllegalGeneration, UnknownMemberId};
        let reader = &mut self.readers[at.reader];
        // Clients ignore the response if they have joined again since the request.
        if let Some(code @ (UnknownMemberId | IllegalGeneration | FencedInstanceId)) =
            ResponseError::try_from_code(response.error_code)
            && reader.members[at.member].generation == Some(generation)
        {
            reader.lose(at.member, code);
        }
    }

    pub(crate) fn on_leave_group_request(&mut self, request: &LeaveGroupRequest) {
        let first = request.members.first();
        let id = first.map_or(&request.member_id, |member| &member.member_id);
        let Some(at) = self.member(&request.group_id, id) else { return };
        let reason = match first.and_then(|member| member.reason.as_deref()) {
            Some(said) if said.contains("poll timeout") => LeaveReason::PollTimeout,
            Some(said) if said.contains("unsubscribe") => LeaveReason::Unsubscribed,
            Some(said) if said.contains("clos") => LeaveReason::Closed,
            _ => LeaveReason::Unstated,
        };
        self.readers[at.reader].withdraw(at.member, ClientEvent::LeftGroup { reason });
    }
}
