//! Initialises each partition's position from its committed offset, or else from `auto.offset.reset`
//! (`OffsetsRequestManager`, and the part of `CommitRequestManager` that fetches committed offsets).

use kafka_protocol::messages::{
    list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic},
    offset_fetch_request::{
        OffsetFetchRequestGroup, OffsetFetchRequestTopic, OffsetFetchRequestTopics,
    },
};
use retrial_config::TruncationDetection;
use retrial_types::partitions_by_topic;
use tokio::sync::oneshot::{self, error::TryRecvError};

use super::{
    context::Context,
    coordinator::Coordinator,
    position::Position,
    request::{Generation, KnownPositions, Request, Validation},
    subscription::ResetStrategy,
    validation,
};
use crate::prelude::*;
use crate::{
    error::{ClientError, Result, check_code, code_error},
    network::{ClientResponse, NodeKey, is_stale_metadata, wire_name},
};

/// Special timestamps in ListOffsets.
pub(crate) const LATEST: i64 = -1;
pub(crate) const EARLIEST: i64 = -2;

impl ResetStrategy {
    fn timestamp(self, cx: &Context) -> i64 {
        match self {
            ResetStrategy::Earliest => EARLIEST,
            ResetStrategy::Latest => LATEST,
            ResetStrategy::ByDuration(age) => {
                let age = i64::try_from(age.as_millis()).unwrap_or(i64::MAX);
                // Negative timestamps have special meanings.
                Timestamp::from(cx.clock.wall_time()).0.saturating_sub(age).max(0)
            }
        }
    }
}

/// What an OffsetFetch was sent for: the partitions, and the id of the assignment that they belonged to.
#[derive(PartialEq, Eq)]
struct CommittedQuery {
    partitions: Vec<TopicPartition>,
    assignment: u64,
}

/// Finds the positions of newly assigned partitions.
#[derive(Default)]
pub(crate) struct Positions {
    /// The OffsetFetch in flight.
    pending: Option<(oneshot::Receiver<KnownPositions>, CommittedQuery)>,
    retry_at: Instant,
    failures: u32,
    /// The error of a reset or validation, which the next poll returns.
    error: Option<ClientError>,
}

impl Positions {
    /// Makes progress towards a position for every assigned partition (`updateFetchPositions`). Returns false while
    /// committed offsets are being fetched, during which the consumer sends no fetches.
    pub(crate) fn poll(
        &mut self,
        cx: &mut Context,
        coordinator: Option<&mut Coordinator>,
    ) -> Result<bool> {
        if let Some(error) = self.error.take() {
            return Err(error);
        }
        if cx.subscription.has_all_positions() {
            return Ok(true);
        }
        let is_restored = match coordinator {
            Some(coordinator) => self.restore_committed(cx, coordinator)?,
            None => true,
        };
        validation::send(cx);
        if !is_restored {
            return Ok(false);
        }
        // Partitions without a committed offset.
        let unset = cx.subscription.initializing();
        match cx.default_reset() {
            None if !unset.is_empty() => return Err(ClientError::NoOffsetForPartition(unset)),
            None => {}
            Some(strategy) => {
                for partition in &unset {
                    cx.subscription.request_reset(partition, strategy)?;
                }
            }
        }
        send_resets(cx);
        Ok(true)
    }

    /// Returns when a blocked poll must wake up to retry a request.
    pub(crate) fn deadlines(&self, cx: &Context) -> [Instant; 2] {
        [self.retry_at, cx.subscription.next_retry(cx.now)]
    }

    /// Fetches committed offsets and applies them. Returns false until the response has arrived.
    fn restore_committed(
        &mut self,
        cx: &mut Context,
        coordinator: &mut Coordinator,
    ) -> Result<bool> {
        let partitions = cx.subscription.initializing();
        if partitions.is_empty() {
            return Ok(true);
        }
        let wanted = CommittedQuery { partitions, assignment: cx.subscription.assignment_id() };
        // A response for an earlier assignment is discarded, even if it had the same partitions: another member may
        // have committed in between (`PendingCommittedOffsetRequest.sameRequest`).
        if let Some((mut response, requested)) = self.pending.take()
            && requested == wanted
        {
            match response.try_recv() {
                Ok(Ok(committed)) => {
                    self.failures = 0;
                    apply_committed(cx, committed);
                    return Ok(true);
                }
                Ok(Err(error)) if retries_offset_fetch(cx, &error) => {
                    self.retry_at = cx.now + cx.retry_delay(self.failures);
                    self.failures += 1;
                }
                Ok(Err(error)) => return Err(error),
                Err(TryRecvError::Empty) => {
                    self.pending = Some((response, requested));
                    return Ok(false);
                }
                Err(TryRecvError::Closed) => {}
            }
        }
        if self.retry_at <= cx.now
            && let Some(response) = send_offset_fetch(cx, coordinator, &wanted.partitions)?
        {
            self.pending = Some((response, wanted));
        }
        Ok(false)
    }

    pub(crate) fn handle_reset(
        &mut self,
        cx: &mut Context,
        partitions: Vec<(TopicPartition, ResetStrategy)>,
        client_response: ClientResponse,
    ) {
        let offsets = read_list_offsets(client_response).unwrap_or_default();
        let retry_at = cx.retry_soon();
        for (partition, strategy) in partitions {
            match offsets.get(&partition) {
                // No record is recent enough. Java asks again once `request.timeout.ms` has passed since it last asked.
                Some(Ok(Offset(-1))) if matches!(strategy, ResetStrategy::ByDuration(_)) => {}
                Some(Ok(offset)) => {
                    let offset = *offset;
                    if cx.subscription.reset_to(&partition, strategy, offset) {
                        let why = match strategy {
                            ResetStrategy::Earliest => PositionReason::ResetToEarliest,
                            ResetStrategy::Latest => PositionReason::ResetToLatest,
                            ResetStrategy::ByDuration(_) => PositionReason::ResetByDuration,
                        };
                        cx.events.emit(|| ClientEvent::PositionSet { partition, offset, why });
                    }
                }
                Some(Err(error)) if !error.is_retriable() => {
                    self.error = Some(ClientError::Broker(*error));
                    cx.subscription.set_retry(&partition, retry_at);
                }
                Some(Err(_)) | None => {
                    cx.subscription.set_retry(&partition, retry_at);
                    cx.cluster.metadata_mut().request_update();
                }
            }
        }
    }

    pub(crate) fn handle_validation(
        &mut self,
        cx: &mut Context,
        requested: Vec<Validation>,
        client_response: ClientResponse,
    ) {
        if let Err(error) = validation::handle(cx, requested, client_response) {
            self.error.get_or_insert(error);
        }
    }
}

/// True if OffsetFetch is retried after this error. librdkafka also retries UNKNOWN_MEMBER_ID, and leaves it to the
/// next heartbeat to handle.
pub(crate) fn retries_offset_fetch(cx: &Context, error: &ClientError) -> bool {
    let is_unknown = *error == ClientError::Broker(ResponseError::UnknownMemberId);
    error.is_retriable()
        || error.is_stale_epoch()
        || is_unknown && cx.config.library == ClientLibrary::Librdkafka
}

/// Applies committed offsets (`refreshCommittedOffsets`).
fn apply_committed(cx: &mut Context, committed: SortedMap<TopicPartition, Option<Position>>) {
    for (partition, position) in committed {
        let Some(mut position) = position else { continue };
        if cx.config.policy.truncation_detection == TruncationDetection::Off {
            position.epoch = None;
        }
        if let Some(epoch) = position.epoch {
            cx.cluster.metadata_mut().update_last_seen_epoch(&partition, epoch);
        }
        if cx.subscription.is_initializing(&partition) {
            cx.subscription.restore(&partition, position, cx.config.library);
            cx.events.emit(|| ClientEvent::PositionSet {
                partition,
                offset: position.offset,
                why: PositionReason::Committed,
            });
        }
    }
}

/// Sends OffsetFetch if the coordinator is ready.
pub(crate) fn send_offset_fetch(
    cx: &mut Context,
    coordinator: &mut Coordinator,
    partitions: &[TopicPartition],
) -> Result<Option<oneshot::Receiver<KnownPositions>>> {
    let Some(node) = coordinator.ready(cx)? else { return Ok(None) };
    let group = coordinator.group();
    let member = cx.offset_fetch_member.clone();
    let (sender, response) = oneshot::channel();
    cx.cluster.send(node, Request::Committed(sender), cx.now, |version| {
        offset_fetch_request(version, group, member, partitions)
    });
    Ok(Some(response))
}

pub(crate) fn read_committed_offsets(
    cx: &mut Context,
    coordinator: &mut Coordinator,
    client_response: ClientResponse,
) -> KnownPositions {
    let (response, error) =
        coordinator.read::<OffsetFetchResponse>(cx, client_response, |response| {
            response.groups.first().map_or(response.error_code, |group| group.error_code)
        })?;
    if let Some(error) = error {
        return Err(ClientError::Broker(error));
    }
    let mut offsets = SortedMap::new();
    for topic in response.groups.iter().flat_map(|group| &group.topics) {
        for part in &topic.partitions {
            check_code(part.error_code)?;
            let partition = TopicPartition::new(topic.name.as_str(), part.partition_index);
            let position = Position::read(part.committed_offset, part.committed_leader_epoch);
            offsets.insert(partition, position);
        }
    }
    // Before version 8 there is one group.
    for topic in &response.topics {
        for part in &topic.partitions {
            check_code(part.error_code)?;
            let partition = TopicPartition::new(topic.name.as_str(), part.partition_index);
            let position = Position::read(part.committed_offset, part.committed_leader_epoch);
            offsets.insert(partition, position);
        }
    }
    Ok(offsets)
}

/// True if a partition whose leader is known waits for its reset offset.
pub(crate) fn awaits_reset(cx: &Context) -> bool {
    let metadata = cx.cluster.metadata();
    cx.subscription.resets().any(|(partition, ..)| metadata.leader(partition).is_some())
}

/// Requests the reset offsets from the leaders.
pub(crate) fn send_resets(cx: &mut Context) {
    let mut by_leader: SortedMap<BrokerId, Vec<(TopicPartition, ResetStrategy)>> = SortedMap::new();
    for (partition, strategy) in cx.subscription.due_resets(cx.now) {
        match cx.cluster.metadata().leader(&partition) {
            Some(leader) => by_leader.entry(leader).or_default().push((partition, strategy)),
            None => cx.request_metadata(),
        }
    }
    for (leader, partitions) in by_leader {
        let node = NodeKey::Broker(leader);
        if !cx.sendable(node) {
            continue;
        }
        let retry_at = cx.now + cx.config.common.request_timeout;
        for (partition, _) in &partitions {
            cx.subscription.set_retry(partition, retry_at);
        }
        let requested =
            partitions.iter().map(|(partition, reset)| (partition, reset.timestamp(cx)));
        let request = list_offsets_request(cx, requested);
        cx.cluster.send(node, Request::Reset(partitions), cx.now, |_| request);
    }
}

fn list_offsets_request<'a>(
    cx: &Context,
    requested: impl Iterator<Item = (&'a TopicPartition, i64)>,
) -> ListOffsetsRequest {
    let partitions = requested.map(|(partition, timestamp)| {
        let requested = ListOffsetsPartition::default()
            .with_partition_index(partition.partition)
            .with_current_leader_epoch(-1)
            .with_timestamp(timestamp);
        (partition, requested)
    });
    let topics = by_topic(partitions).into_iter().map(|(topic, partitions)| {
        ListOffsetsTopic::default().with_name(wire_name(topic)).with_partitions(partitions)
    });
    ListOffsetsRequest::default()
        .with_replica_id(kafka_protocol::messages::BrokerId(-1))
        .with_isolation_level(cx.config.isolation_level.id())
        .with_topics(topics.collect())
}

/// A pending ListOffsets response, and the partitions that it covers.
type AwaitedOffsets = (oneshot::Receiver<KnownPositions>, Vec<TopicPartition>);

/// Sends the application's ListOffsets to every leader that is ready. Also returns the partitions for which nothing
/// could be sent.
pub(crate) fn send_list_offsets(
    cx: &mut Context,
    partitions: &[TopicPartition],
    timestamp: i64,
) -> (Vec<AwaitedOffsets>, Vec<TopicPartition>) {
    let mut by_leader: SortedMap<Option<BrokerId>, Vec<TopicPartition>> = SortedMap::new();
    for partition in partitions {
        cx.cluster.metadata_mut().add_topic(&partition.topic);
        let leader = cx.cluster.metadata().leader(partition);
        by_leader.entry(leader).or_default().push(partition.clone());
    }
    let mut responses = Vec::new();
    let mut unsent = Vec::new();
    for (leader, partitions) in by_leader {
        let node = leader.map(NodeKey::Broker).filter(|node| cx.sendable(*node));
        let Some(node) = node else {
            if leader.is_none() {
                cx.request_metadata();
            }
            unsent.extend(partitions);
            continue;
        };
        let requested = partitions.iter().map(|partition| (partition, timestamp));
        let request = list_offsets_request(cx, requested);
        let (sender, response) = oneshot::channel();
        let context = Request::ListOffsets(sender, partitions.clone());
        cx.cluster.send(node, context, cx.now, |_| request);
        responses.push((response, partitions));
    }
    (responses, unsent)
}

pub(crate) fn read_offsets(
    cx: &mut Context,
    partitions: Vec<TopicPartition>,
    client_response: ClientResponse,
) -> KnownPositions {
    let offsets = read_list_offsets(client_response)?;
    let mut positions = SortedMap::new();
    for partition in partitions {
        let position = match offsets.get(&partition) {
            Some(Ok(offset)) => Some((*offset).into()),
            Some(Err(error)) => {
                if is_stale_metadata(*error) {
                    cx.cluster.metadata_mut().request_update();
                }
                return Err(ClientError::Broker(*error));
            }
            None => None,
        };
        positions.insert(partition, position);
    }
    Ok(positions)
}

fn offset_fetch_request(
    version: i16,
    group: StrBytes,
    member: Option<Generation>,
    partitions: &[TopicPartition],
) -> OffsetFetchRequest {
    let by_topic = partitions_by_topic(partitions).into_iter();
    let request = OffsetFetchRequest::default().with_require_stable(version >= 7);
    if version < 8 {
        let topics = by_topic.map(|(topic, numbers)| {
            OffsetFetchRequestTopic::default()
                .with_name(wire_name(topic))
                .with_partition_indexes(numbers)
        });
        return request.with_group_id(group.into()).with_topics(Some(topics.collect()));
    }
    let topics = by_topic.map(|(topic, numbers)| {
        OffsetFetchRequestTopics::default()
            .with_name(wire_name(topic))
            .with_partition_indexes(numbers)
    });
    request.with_groups(vec![
        OffsetFetchRequestGroup::default()
            .with_group_id(group.into())
            .with_member_id(member.as_ref().map(|it| text(it.member.as_str())))
            .with_member_epoch(member.map_or(-1, |it| it.id.0))
            .with_topics(Some(topics.collect())),
    ])
}

type ListedOffsets = SortedMap<TopicPartition, Result<Offset, ResponseError>>;

fn read_list_offsets(client_response: ClientResponse) -> Result<ListedOffsets> {
    let (response, _) = client_response.read::<ListOffsetsResponse>()?;
    let mut offsets = SortedMap::new();
    for topic in &response.topics {
        for part in &topic.partitions {
            let partition = TopicPartition::new(topic.name.as_str(), part.partition_index);
            let offset = code_error(part.error_code).map_or(Ok(Offset(part.offset)), Err);
            offsets.insert(partition, offset);
        }
    }
    Ok(offsets)
}
