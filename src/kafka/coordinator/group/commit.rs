//! OffsetCommit: which members may commit, and what is written.

use kafka_protocol::messages::{
    offset_commit_request::OffsetCommitRequestPartition,
    offset_commit_response::{OffsetCommitResponsePartition, OffsetCommitResponseTopic},
};

use super::{
    Effect, GroupCoordinator, GroupResponse, GroupState, Now, Request,
    consumer::{Committer, ConsumerGroup},
    context::Deadline,
    effect::observe,
    member::{Member, host_name},
    policy::CommitFencing,
    transaction::within_transaction,
    writes::{Commit, Deferred, DeferredResponse, WaitReason, Write},
};
use crate::prelude::*;
use crate::{
    fields::fits_record,
    interface::Content,
    records::{OffsetValue, Record},
};

/// The first versions of OffsetCommit and TxnOffsetCommit in which a member of an unknown group gets
/// GROUP_ID_NOT_FOUND.
const KNOWS_GROUP_ID_NOT_FOUND: (i16, i16) = (9, 6);
/// `OffsetCommitRequest.DEFAULT_RETENTION_TIME`: the broker's retention applies.
const DEFAULT_RETENTION: i64 = -1;

impl GroupCoordinator {
    /// Handles a commit; the shell has checked that the topics and partitions exist.
    pub fn handle_offset_commit(
        &mut self,
        now: Now,
        request: Request<OffsetCommitRequest>,
        effects: &mut Vec<Effect>,
    ) {
        self.commit(now, request, None, effects);
    }

    /// Handles a commit; with a producer it is part of that producer's transaction.
    pub(super) fn commit(
        &mut self,
        now: Now,
        request: Request<OffsetCommitRequest>,
        producer: Option<ProducerIdAndEpoch>,
        effects: &mut Vec<Effect>,
    ) {
        let token = request.token;
        if let Err(error) = self.validate_commit(&request, producer) {
            reached!(
                producer.is_some(),
                "groups: refuses a former member's offsets in a transaction"
            );
            let change = GroupChange::CommitRejected {
                client: self.committer(&request),
                error: error.to_string().into(),
            };
            effects.push(observe(&GroupId::from(request.body.group_id.as_str()), change));
            let response = commit_response(success_response(&request.body), producer).failed(error);
            return effects.push(Effect::Reply { request: token, response });
        }
        if producer.is_none()
            && let Some(mut context) = self.context(&request.body.group_id, now, effects)
        {
            context.renew_session(&request.body.member_id);
        }
        let (response, offsets) = self.plan_commit(now, &request.body);
        let reply = DeferredResponse::Ready(commit_response(response, producer));
        if offsets.is_empty() {
            return self.reply_in_order(
                Deferred { request: token, reply, reason: WaitReason::Order },
                effects,
            );
        }
        let group = GroupId::from(request.body.group_id.as_str());
        let records = offsets
            .iter()
            .map(|(partition, value)| Record::offset(&group, partition, Some(value)))
            .collect();
        let content = match producer {
            None => Content::Records(records),
            Some(producer) => Content::OfTransaction(producer, records),
        };
        let client = self.committer(&request);
        let commit = Commit { group, client, producer, offsets };
        let promise = Deferred { request: token, reply, reason: WaitReason::Promise };
        self.append(now, Write::Commit(commit), content, Some(promise), effects);
    }

    /// Checks a commit, as `ClassicGroup.validateOffsetCommit` does. A negative generation is a commit without
    /// membership, for example of a consumer that assigns its own partitions. It is valid while the group is empty.
    ///
    /// Within a transaction members may also commit before they know their new assignment. Old producers do not send
    /// their generation, so they may commit at any time.
    fn validate_commit(
        &self,
        request: &Request<OffsetCommitRequest>,
        producer: Option<ProducerIdAndEpoch>,
    ) -> Result<(), ResponseError> {
        let body = &request.body;
        let is_plain = producer.is_none();
        if !is_plain && body.group_id.is_empty() {
            return Err(ResponseError::InvalidGroupId);
        }
        if self.share_groups.contains_key(body.group_id.as_str()) {
            return Err(ResponseError::GroupIdNotFound);
        }
        let generation = body.generation_id_or_member_epoch;
        if !fits_record(&body.group_id) || !body.topics.iter().all(|topic| fits_record(&topic.name))
        {
            return Err(ResponseError::InvalidRequest);
        }
        // The commit will follow any in-flight change in the log, so validate against the changed group: a member that
        // is being removed cannot commit.
        let known = self.consumer_groups.get(body.group_id.as_str());
        if let Some(group) =
            known.map(|known| self.writes.changing(&body.group_id).unwrap_or(known))
        {
            return self.check_member_epoch(group, request, is_plain);
        }
        if is_plain && self.config.policy.commit_fencing == CommitFencing::Off {
            return Ok(());
        }
        let Some(group) = self.groups.get(body.group_id.as_str()) else {
            let (plain, within_transaction) = KNOWS_GROUP_ID_NOT_FOUND;
            let since = if is_plain { plain } else { within_transaction };
            return match generation {
                ..0 => Ok(()),
                _ if request.caller.api_version >= since => Err(ResponseError::GroupIdNotFound),
                _ => Err(ResponseError::IllegalGeneration),
            };
        };
        if generation < 0 && group.state == GroupState::Empty {
            return Ok(());
        }
        let outside =
            generation < 0 && body.member_id.is_empty() && body.group_instance_id.is_none();
        if outside {
            return if is_plain { Err(ResponseError::UnknownMemberId) } else { Ok(()) };
        }
        group.validate_member(&body.member_id, body.group_instance_id.as_ref())?;
        if generation != group.generation.0 {
            reached!("groups: refuses a commit of another generation");
            return Err(ResponseError::IllegalGeneration);
        }
        // The member must send SyncGroup first, because it does not know its new assignment yet. In
        // `PreparingRebalance` members may still commit, for partitions that they may lose.
        if is_plain && group.state == GroupState::CompletingRebalance {
            return Err(ResponseError::RebalanceInProgress);
        }
        Ok(())
    }

    /// Validates a commit to a consumer group. Old producers understand only the classic protocol's error code.
    fn check_member_epoch(
        &self,
        group: &ConsumerGroup,
        request: &Request<OffsetCommitRequest>,
        is_plain: bool,
    ) -> Result<(), ResponseError> {
        let body = &request.body;
        let by = Committer {
            member: &body.member_id,
            is_static: body.group_instance_id.is_some(),
            epoch: body.generation_id_or_member_epoch,
            api_version: request.caller.api_version,
            is_transactional: !is_plain,
        };
        let partitions = body.topics.iter().flat_map(|topic| {
            let id = self.metadata.image.topic(&topic.name).map(|known| known.id);
            topic.partitions.iter().map(move |partition| (id, partition.partition_index))
        });
        let (_, within_transaction) = KNOWS_GROUP_ID_NOT_FOUND;
        let is_old = !is_plain && request.caller.api_version < within_transaction;
        group.check_commit(&by, partitions).map_err(|error| match error {
            ResponseError::StaleMemberEpoch if is_old => ResponseError::IllegalGeneration,
            other => other,
        })
    }

    fn plan_commit(
        &self,
        now: Now,
        request: &OffsetCommitRequest,
    ) -> (OffsetCommitResponse, Vec<(TopicPartition, OffsetValue)>) {
        let mut response = success_response(request);
        let mut offsets = Vec::new();
        let expires_at = match request.retention_time_ms {
            DEFAULT_RETENTION => None,
            own => Some(Timestamp(now.wall.0.saturating_add(own))),
        };
        for (topic, entry) in request.topics.iter().zip(&mut response.topics) {
            let name = TopicName::from(topic.name.as_str());
            for (partition, entry) in topic.partitions.iter().zip(&mut entry.partitions) {
                if self.is_too_large(partition) {
                    entry.error_code = ResponseError::OffsetMetadataTooLarge.code();
                    continue;
                }
                let id = TopicPartition::new(name.clone(), partition.partition_index);
                let metadata = partition.committed_metadata.as_deref().unwrap_or_default();
                let epoch = partition.committed_leader_epoch;
                let value = OffsetValue {
                    offset: Offset(partition.committed_offset),
                    leader_epoch: (epoch >= 0).then_some(LeaderEpoch(epoch)),
                    // This is a copy, because a slice would keep the whole request in memory.
                    metadata: text(metadata),
                    committed_at: now.timestamp(),
                    expires_at,
                };
                offsets.push((id, value));
            }
        }
        (response, offsets)
    }

    /// True if the metadata is too long. Java counts UTF-16 units, and a string never has more of them than UTF-8
    /// bytes.
    fn is_too_large(&self, partition: &OffsetCommitRequestPartition) -> bool {
        let Some(metadata) = partition.committed_metadata.as_deref() else { return false };
        let max = self.config.offset_metadata_max_bytes;
        (metadata.len() > max && metadata.encode_utf16().count() > max) || !fits_record(metadata)
    }

    /// Returns the host name of the committing client.
    fn committer(&self, request: &Request<OffsetCommitRequest>) -> Arc<str> {
        let group = self.groups.get(request.body.group_id.as_str());
        let member = group.and_then(|group| group.members.get(request.body.member_id.as_str()));
        member.map_or_else(|| host_name(&request.caller.client_host), Member::client)
    }

    /// Appends records that are not tied to a single classic group; compare `GroupContext::append`.
    pub(super) fn append(
        &mut self,
        now: Now,
        write: Write,
        content: Content,
        reply: Option<Deferred>,
        effects: &mut Vec<Effect>,
    ) {
        let append = self.writes.begin(write);
        self.deadlines.set(Deadline::Append(append), now.instant + self.config.commit_timeout);
        let pending = self.writes.get_mut(append).expect("the append was just begun");
        pending.replies.extend(reply);
        effects.push(Effect::Append { append, content });
    }

    /// Responds once the appends in flight have completed.
    pub(super) fn reply_in_order(&mut self, deferred: Deferred, effects: &mut Vec<Effect>) {
        match self.writes.last_mut() {
            Some(pending) => pending.replies.push(deferred),
            None => {
                let response = self.read(deferred.reply);
                effects.push(Effect::Reply { request: deferred.request, response });
            }
        }
    }
}

/// Wraps the response for the API that was used: TxnOffsetCommit if there is a producer, otherwise OffsetCommit.
fn commit_response(
    response: OffsetCommitResponse,
    producer: Option<ProducerIdAndEpoch>,
) -> GroupResponse {
    match producer {
        None => GroupResponse::OffsetCommit(response),
        Some(_) => GroupResponse::TxnOffsetCommit(within_transaction(response)),
    }
}

/// Returns a response that reports success for every partition.
fn success_response(request: &OffsetCommitRequest) -> OffsetCommitResponse {
    let topics = request.topics.iter().map(|topic| {
        let partitions = topic.partitions.iter().map(|partition| {
            OffsetCommitResponsePartition::default().with_partition_index(partition.partition_index)
        });
        OffsetCommitResponseTopic::default()
            .with_name(topic.name.clone())
            .with_topic_id(topic.topic_id)
            .with_partitions(partitions.collect())
    });
    OffsetCommitResponse::default().with_topics(topics.collect())
}
