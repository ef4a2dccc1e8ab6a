//! Joining a group and rejoining it (`ConsumerCoordinator.onJoinPrepare` .. `onJoinComplete`). The steps are: revoke
//! partitions, JoinGroup, assign if this member is the leader, SyncGroup, apply the assignment.
//!
//! The eager protocol revokes all partitions in the first step. With the cooperative one (KIP-429) a member keeps them.
//! In the last step it revokes only those that it has lost, and then rejoins.
//!
//! These steps advance only inside the application's `poll`.

use kafka_protocol::messages::{
    join_group_request::JoinGroupRequestProtocol, sync_group_request::SyncGroupRequestAssignment,
};
use retrial_config::OwnedPartitions;

use super::{
    assignor::Assignor,
    commits::Commits,
    context::Context,
    coordinator::Coordinator,
    known_topics::{self, KnownTopics, Search},
    member::{Callback, JoinStep, Member, revocation_callback},
    membership::{MemberIdPolicy, Membership},
    protocol::{self, MemberSubscription},
    request::{Generation, Request, millis},
};
use crate::prelude::*;
use crate::{
    error::{ClientError, Result},
    network::{ClientResponse, NodeKey},
};

/// How much longer than the rebalance timeout Java waits for a JoinGroup response (`JOIN_GROUP_TIMEOUT_LAPSE`).
const JOIN_TIMEOUT_LAPSE: Duration = Duration::from_secs(5);

/// The phase of a rebalance (Kafka's `joinFuture`).
enum JoinPhase {
    None,
    JoinSent,
    /// The response is buffered until the application polls.
    JoinReceived(Generation, ClientResponse),
    /// This member is the group's leader and waits for metadata of all the group's topics, newer than this version.
    Assigning {
        members: Vec<MemberSubscription>,
        after_version: Option<u64>,
    },
    SyncSent,
    Done(Result<Bytes>),
}

pub(crate) struct Rebalance {
    assignors: Vec<Assignor>,
    phase: JoinPhase,
    /// No JoinGroup before this instant.
    retry_at: Instant,
    /// The topics of the last JoinGroup.
    joined_subscription: Option<SortedSet<TopicName>>,
    /// The topics and partition counts with which librdkafka last joined. It rejoins if they change.
    joined_topics: Option<KnownTopics>,
    search: Search,
    /// The partition counts of the last assignment, if this member is the leader.
    assignment_snapshot: Option<SortedMap<TopicName, i32>>,
    /// The previous assignment and its generation, for the `sticky` assignor's user data.
    previous: Option<(Vec<TopicPartition>, GenerationId)>,
}

impl Rebalance {
    pub(crate) fn new(assignors: Vec<Assignor>) -> Self {
        Rebalance {
            assignors,
            phase: JoinPhase::None,
            retry_at: Instant::default(),
            joined_subscription: None,
            joined_topics: None,
            search: Search::default(),
            assignment_snapshot: None,
            previous: None,
        }
    }

    /// Abandons any rebalance in progress, because the application has unsubscribed.
    pub(crate) fn unsubscribe(&mut self) {
        self.phase = JoinPhase::None;
        self.joined_subscription = None;
        self.joined_topics = None;
        self.assignment_snapshot = None;
    }

    /// Returns when a blocked poll must retry the join.
    pub(crate) fn retries_at(&self) -> [Instant; 2] {
        [self.retry_at, self.search.next_at()]
    }

    /// True if the assignment is out of date or a rebalance is in progress.
    fn is_needed_or_pending(&self, cx: &Context, membership: &mut Membership) -> bool {
        let snapshot = self.assignment_snapshot.as_ref();
        let joined = self.joined_subscription.as_ref();
        if snapshot.is_some_and(|snapshot| *snapshot != partition_counts(cx)) {
            membership.request_rejoin_if_necessary("cached metadata has changed");
        } else if joined.is_some_and(|joined| Some(joined) != cx.subscription.topics()) {
            membership.request_rejoin_if_necessary("subscription has changed");
        } else if self
            .joined_topics
            .as_ref()
            .is_some_and(|joined| !known_topics::are_current(cx, joined))
        {
            membership.request_rejoin_if_necessary("Metadata for subscribed topic(s) has changed");
        }
        membership.needs_rejoin() || !matches!(self.phase, JoinPhase::None)
    }

    /// Advances as far as possible without waiting (`joinGroupIfNeeded` with an expired timer).
    pub(crate) fn poll(
        &mut self,
        cx: &mut Context,
        coordinator: &mut Coordinator,
        membership: &mut Membership,
        commits: &mut Commits,
    ) -> Result<JoinStep> {
        cx.subscription.update_pattern_subscription(cx.cluster.metadata(), cx.config.library);
        let is_librdkafka = cx.config.library == ClientLibrary::Librdkafka;
        if is_librdkafka {
            self.search.report_missing(cx);
        }
        while self.is_needed_or_pending(cx, membership) {
            // librdkafka reports lost partitions even without a coordinator.
            if is_librdkafka
                && membership.is_lost()
                && membership.needs_join_prepare()
                && let Some(callback) = prepare(cx, membership)
            {
                return Ok(JoinStep::Invoke(callback));
            }
            let Some(node) = coordinator.ready(cx)? else { return Ok(JoinStep::Wait) };
            if membership.needs_join_prepare() {
                if !commits.poll_commit_before_revocation(cx, coordinator, membership) {
                    return Ok(JoinStep::Wait);
                }
                if let Some(callback) = prepare(cx, membership) {
                    return Ok(JoinStep::Invoke(callback));
                }
            }
            match std::mem::replace(&mut self.phase, JoinPhase::None) {
                JoinPhase::None if self.retry_at > cx.now || self.awaits_topics(cx) => {
                    return Ok(JoinStep::Wait);
                }
                JoinPhase::None if is_librdkafka => {
                    let Some(topics) = self.search.topics(cx) else { return Ok(JoinStep::Wait) };
                    self.send_join(cx, membership, node, topics.keys().cloned().collect());
                    self.joined_topics = Some(topics);
                }
                JoinPhase::None => {
                    let topics = cx.subscription.topics().cloned().unwrap_or_default();
                    self.send_join(cx, membership, node, topics);
                }
                JoinPhase::JoinReceived(sent, client_response) => {
                    let read = coordinator
                        .read::<JoinGroupResponse>(cx, client_response, |read| read.error_code);
                    let joined = read.and_then(|(response, error)| match error {
                        None => self.on_joined(cx, membership, node, response),
                        Some(error) => {
                            Err(handle_join_error(cx, membership, &sent, error, &response))
                        }
                    });
                    self.phase = joined.unwrap_or_else(|error| JoinPhase::Done(Err(error)));
                }
                JoinPhase::Assigning { members, after_version } => {
                    let metadata = cx.cluster.metadata();
                    if after_version.is_some_and(|version| metadata.version() <= version) {
                        self.phase = JoinPhase::Assigning { members, after_version };
                        return Ok(JoinStep::Wait);
                    }
                    let assignments = self.assign(cx, membership, &members);
                    self.phase = send_sync(cx, membership, node, assignments);
                }
                JoinPhase::Done(Ok(assignment)) => {
                    if let Some(callback) = self.complete(cx, membership, commits, assignment)? {
                        return Ok(JoinStep::Invoke(callback));
                    }
                }
                JoinPhase::Done(Err(error)) => self.on_failure(cx, membership, error)?,
                waiting @ (JoinPhase::JoinSent | JoinPhase::SyncSent) => {
                    self.phase = waiting;
                    return Ok(JoinStep::Wait);
                }
            }
        }
        Ok(JoinStep::Settled)
    }

    /// True while a member with a pattern subscription waits for fresh metadata before joining.
    fn awaits_topics(&self, cx: &mut Context) -> bool {
        let Some(pattern) = &mut cx.subscription.pattern else { return false };
        if self.search.next_at() > cx.now {
            return true;
        }
        let waits = !pattern.may_join(cx.cluster.metadata_mut());
        cx.wake_task();
        waits
    }

    fn send_join(
        &mut self,
        cx: &mut Context,
        membership: &mut Membership,
        node: NodeKey,
        topics: SortedSet<TopicName>,
    ) {
        let owned = cx.subscription.assignment();
        let generation = membership.generation().clone();
        let owned_in = membership.generation_of_owned(cx);
        let protocols = self.assignors.iter().map(|assignor| {
            let previous = self.previous.as_ref().filter(|_| *assignor == Assignor::Sticky);
            let data = previous.map(|(partitions, id)| protocol::encode_sticky(partitions, *id));
            JoinGroupRequestProtocol::default()
                .with_name(StrBytes::from_static_str(assignor.name()))
                .with_metadata(protocol::encode_subscription(topics.iter(), &owned, owned_in, data))
        });
        let reason = membership.begin_join();
        let rebalance_timeout = cx.config.max_poll_interval;
        let request = JoinGroupRequest::default()
            .with_group_id(membership.group().into())
            .with_session_timeout_ms(millis(cx.config.session_timeout))
            .with_rebalance_timeout_ms(millis(rebalance_timeout))
            .with_member_id(text(generation.member.as_str()))
            .with_group_instance_id(membership.instance())
            .with_protocol_type(StrBytes::from_static_str(protocol::PROTOCOL_TYPE))
            .with_protocols(protocols.collect())
            .with_reason(Some(StrBytes::from_string(reason)));
        self.phase = JoinPhase::JoinSent;
        self.joined_subscription = cx.subscription.topics().cloned();
        self.assignment_snapshot = None;
        let timeout = cx.config.common.request_timeout.max(rebalance_timeout + JOIN_TIMEOUT_LAPSE);
        let deadline = cx.now + timeout;
        cx.cluster.send_until(node, Request::Join(generation), deadline, |version| {
            if version < 8 { request.with_reason(None) } else { request }
        });
    }

    /// Buffers the JoinGroup response until the application polls.
    pub(crate) fn handle_join(&mut self, sent: Generation, client_response: ClientResponse) {
        if matches!(self.phase, JoinPhase::JoinSent) {
            self.phase = JoinPhase::JoinReceived(sent, client_response);
        }
    }

    /// Applies a JoinGroup response with a new generation.
    fn on_joined(
        &mut self,
        cx: &mut Context,
        membership: &mut Membership,
        node: NodeKey,
        response: JoinGroupResponse,
    ) -> Result<JoinPhase> {
        let named = response.protocol_name.as_ref().map(|name| name.as_str());
        let protocol = self.assignors.iter().copied().find(|a| Some(a.name()) == named);
        if protocol.is_none() {
            return Err(ClientError::Broker(ResponseError::InconsistentGroupProtocol));
        }
        let id = GenerationId(response.generation_id);
        let member = MemberId::from(response.member_id.as_str());
        if !membership.on_joined(cx, Generation { id, member, protocol }) {
            // The member left in the meantime, for example after `max.poll.interval.ms`, so it joins again.
            return Err(ClientError::Disconnect);
        }
        if response.leader != response.member_id {
            return Ok(send_sync(cx, membership, node, Vec::new()));
        }
        let mut members = Vec::with_capacity(response.members.len());
        for member in response.members {
            let instance = member.group_instance_id.map(|instance| instance.as_str().to_owned());
            let id = MemberId::from(member.member_id.as_str());
            let subscription = protocol::decode_subscription(id, instance, member.metadata);
            let subscription = subscription.map_err(ClientError::Protocol)?;
            let is_sticky = protocol == Some(Assignor::Sticky);
            members.push(if is_sticky { subscription.with_sticky_data() } else { subscription });
        }
        if cx.config.policy.owned_partitions == OwnedPartitions::MaxGenerationOnly {
            let latest = members.iter().map(|member| member.generation).max();
            let stale = members.iter_mut().filter(|member| Some(member.generation) < latest);
            stale.for_each(|member| member.owned.clear());
        }
        let topics = members.iter().flat_map(|member| member.topics.clone()).collect();
        cx.subscription.set_group_topics(topics);
        cx.update_wanted_topics();
        // Metadata that is out of date is refreshed first (`ensureFreshMetadata`).
        let metadata = cx.cluster.metadata();
        let after_version = metadata.update_is_requested().then(|| metadata.version());
        Ok(JoinPhase::Assigning { members, after_version })
    }

    /// Computes the group's assignment as its leader.
    fn assign(
        &mut self,
        cx: &Context,
        membership: &Membership,
        members: &[MemberSubscription],
    ) -> Vec<SyncGroupRequestAssignment> {
        let counts = partition_counts(cx);
        let assignor = membership.generation().protocol.unwrap_or(Assignor::Range);
        let shares = assignor.assign(members, &counts);
        self.assignment_snapshot = Some(counts);
        let shares = shares.iter().map(|(member, partitions)| {
            SyncGroupRequestAssignment::default()
                .with_member_id(StrBytes::from_string(member.to_string()))
                .with_assignment(protocol::encode_assignment(partitions))
        });
        shares.collect()
    }

    pub(crate) fn handle_sync(
        &mut self,
        cx: &mut Context,
        coordinator: &mut Coordinator,
        membership: &mut Membership,
        sent: &Generation,
        client_response: ClientResponse,
    ) {
        use ResponseError as E;
        let read =
            coordinator.read::<SyncGroupResponse>(cx, client_response, |read| read.error_code);
        if !matches!(self.phase, JoinPhase::SyncSent) {
            return;
        }
        self.phase = JoinPhase::Done(match read {
            Err(error) => Err(error),
            Ok((response, None)) if membership.on_synced() => Ok(response.assignment),
            Ok((_, None)) => Err(ClientError::Broker(E::IllegalGeneration)),
            Ok((_, Some(error))) => {
                if let E::UnknownMemberId | E::IllegalGeneration = error
                    && membership.generation() == sent
                {
                    membership.on_fenced(cx, error);
                }
                Err(ClientError::Broker(error))
            }
        });
    }

    /// Applies the assignment, unless the membership was lost between the response and this poll.
    fn complete(
        &mut self,
        cx: &mut Context,
        membership: &mut Membership,
        commits: &mut Commits,
        assignment: Bytes,
    ) -> Result<Option<Callback>> {
        if !membership.is_stable() {
            let reason =
                "rebalance failed since the generation was modified before it was completed";
            membership.reset_and_rejoin(reason, MemberIdPolicy::Dropped);
            return Ok(None);
        }
        membership.on_assigned();
        let partitions =
            protocol::decode_assignment(assignment.clone()).map_err(ClientError::Protocol)?;
        if partitions.iter().any(|partition| !cx.subscription.subscribed(&partition.topic)) {
            membership.set_needs_join_prepare(true);
            membership
                .request_rejoin("received assignment does not match the current subscription");
            return Ok(None);
        }
        let mut revoked = cx.subscription.assignment();
        revoked.retain(|partition| !partitions.contains(partition));
        if !revoked.is_empty() {
            reached!("consumer: revokes partitions in a cooperative rebalance, and joins again");
            membership.request_rejoin("need to revoke partitions and re-join");
            // Once the callback has run, the next step applies the rest of the assignment.
            self.phase = JoinPhase::Done(Ok(assignment));
            return Ok(Some(Callback::Revoked(revoked)));
        }
        membership.set_needs_join_prepare(true);
        commits.restart_auto_commit(cx);
        let mut added = partitions.clone();
        added.retain(|partition| !cx.subscription.is_assigned(partition));
        cx.subscription.set_assignment(partitions.iter().cloned());
        cx.update_wanted_topics();
        self.previous = Some((partitions.clone(), membership.generation().id));
        let generation = membership.generation().id.0;
        cx.events.emit(|| ClientEvent::Joined { generation, partitions });
        Ok(Some(Callback::Assigned(added)))
    }

    /// Schedules the next attempt to join, or returns a fatal error.
    fn on_failure(
        &mut self,
        cx: &Context,
        membership: &mut Membership,
        error: ClientError,
    ) -> Result<()> {
        use ResponseError as E;
        self.retry_at = cx.now;
        if error != ClientError::Broker(E::MemberIdRequired) {
            let name = error.exception_name();
            membership.request_rejoin(&format!("rebalance failed due to {name}"));
        }
        match error {
            ClientError::Broker(
                E::UnknownMemberId
                | E::IllegalGeneration
                | E::RebalanceInProgress
                | E::MemberIdRequired,
            ) => Ok(()),
            error if error.is_retriable() => {
                self.retry_at = cx.retry_soon();
                Ok(())
            }
            error => Err(error),
        }
    }
}

/// Returns the listener callback for the partitions to revoke before joining, if there are any.
fn prepare(cx: &mut Context, membership: &mut Membership) -> Option<Callback> {
    membership.set_needs_join_prepare(false);
    cx.subscription.set_group_topics(SortedSet::new());
    let mut partitions = cx.subscription.assignment();
    if cx.config.is_cooperative() && !membership.is_lost() {
        partitions.retain(|partition| !cx.subscription.subscribed(&partition.topic));
    }
    if partitions.is_empty() {
        return None;
    }
    Some(revocation_callback(cx, membership.is_lost(), partitions))
}

/// Handles an error in a JoinGroup response, and returns it.
fn handle_join_error(
    cx: &Context,
    membership: &mut Membership,
    sent: &Generation,
    error: ResponseError,
    response: &JoinGroupResponse,
) -> ClientError {
    match error {
        ResponseError::UnknownMemberId if membership.generation() == sent => {
            membership.on_fenced(cx, error);
        }
        ResponseError::MemberIdRequired => {
            membership.on_member_id_required(MemberId::from(response.member_id.as_str()));
        }
        _ => {}
    }
    ClientError::Broker(error)
}

fn send_sync(
    cx: &mut Context,
    membership: &Membership,
    node: NodeKey,
    assignments: Vec<SyncGroupRequestAssignment>,
) -> JoinPhase {
    let generation = membership.generation().clone();
    let name = generation.protocol.map(|assignor| StrBytes::from_static_str(assignor.name()));
    let request = SyncGroupRequest::default()
        .with_group_id(membership.group().into())
        .with_generation_id(generation.id.0)
        .with_member_id(text(generation.member.as_str()))
        .with_group_instance_id(membership.instance())
        .with_protocol_type(Some(StrBytes::from_static_str(protocol::PROTOCOL_TYPE)))
        .with_protocol_name(name)
        .with_assignments(assignments);
    cx.cluster.send(node, Request::Sync(generation), cx.now, |version| match version {
        0..5 => request.with_protocol_type(None).with_protocol_name(None),
        _ => request,
    });
    JoinPhase::SyncSent
}

fn partition_counts(cx: &Context) -> SortedMap<TopicName, i32> {
    let topics = cx.subscription.group_topics();
    let counts = topics.iter().filter_map(|topic| {
        let partitions = cx.cluster.metadata().partitions(topic)?;
        Some((topic.clone(), i32::try_from(partitions.len()).unwrap_or(i32::MAX)))
    });
    counts.collect()
}
