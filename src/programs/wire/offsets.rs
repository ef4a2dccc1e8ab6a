//! The offsets that a consumer commits and looks up.

use kafka_protocol::messages::{
    ListOffsetsRequest, ListOffsetsResponse, OffsetCommitRequest, OffsetCommitResponse,
    OffsetFetchRequest, OffsetFetchResponse, OffsetForLeaderEpochResponse,
};
use retrial_history::{ClientEvent, CommitKind, Outcome, PartitionOffset, PositionReason};
use retrial_protocol::ResponseError;
use retrial_types::{Offset, TopicPartition};

use crate::wire::{Origin, RequestContext, Wire, outcome};

/// The special timestamps that select the end and the start of a log (`ListOffsetsRequest`).
const LATEST: i64 = -1;
const EARLIEST: i64 = -2;

/// An offset commit in flight.
pub(crate) struct Commit {
    reader: usize,
    /// The member that commits, and its generation at that time.
    member: Option<(usize, Option<i32>)>,
    offsets: Vec<PartitionOffset>,
}

/// A ListOffsets lookup, with the reason that a move to its result would get.
pub(crate) struct Lookup {
    partition: TopicPartition,
    why: PositionReason,
}

impl Wire {
    pub(crate) fn on_offset_commit_request(
        &mut self,
        origin: &Origin,
        request: &OffsetCommitRequest,
    ) -> RequestContext {
        let mut offsets = Vec::new();
        for topic in &request.topics {
            for one in &topic.partitions {
                let partition =
                    self.topics.partition(&topic.name, topic.topic_id, one.partition_index);
                let offset = Offset(one.committed_offset);
                offsets.extend(partition.map(|partition| PartitionOffset { partition, offset }));
            }
        }
        let index = self.reader(origin, &request.group_id);
        let member = self.member(&request.group_id, &request.member_id);
        let reader = &mut self.readers[index];
        // A client may commit the result of a reset before it fetches from there.
        for PartitionOffset { partition, offset } in &offsets {
            let cursor = reader.cursor(partition);
            if !cursor.has_position()
                && cursor.lookup(*offset).is_some()
                && reader.has(&origin.client, partition)
            {
                reader.move_to(partition, *offset, true, true);
            }
        }
        reader
            .emit(ClientEvent::CommitInvoked { kind: CommitKind::Sync, offsets: offsets.clone() });
        let member = member.map(|at| (at.member, reader.members[at.member].generation));
        RequestContext::Commit(Commit { reader: index, member, offsets })
    }

    pub(crate) fn on_offset_commit_response(
        &mut self,
        commit: Commit,
        response: &OffsetCommitResponse,
    ) {
        use ResponseError::{
            CoordinatorNotAvailable, FencedInstanceId, NotCoordinator, RequestTimedOut,
            UnknownMemberId,
        };
        let partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
        let code = partitions.map(|one| one.error_code).find(|code| *code != 0).unwrap_or(0);
        let Commit { reader, member, .. } = commit;
        let outcome = match (outcome(code), ResponseError::try_from_code(code)) {
            // A coordinator also returns these for a commit that it has appended, if that is not replicated in time or
            // the coordinator is replaced.
            (
                Outcome::Failed { error },
                Some(CoordinatorNotAvailable | NotCoordinator | RequestTimedOut),
            ) => Outcome::Unknown { error },
            (outcome, _) => outcome,
        };
        self.end_commit(commit, outcome);
        let reader = &mut self.readers[reader];
        if let Some(code @ (UnknownMemberId | FencedInstanceId)) =
            ResponseError::try_from_code(code)
            && let Some((member, generation)) = member
            && reader.members[member].generation == generation
        {
            reader.lose(member, code);
        }
    }

    pub(crate) fn end_commit(&mut self, commit: Commit, outcome: Outcome) {
        let Commit { reader, offsets, .. } = commit;
        let reader = &mut self.readers[reader];
        if outcome == Outcome::Ok {
            offsets.iter().for_each(|it| reader.cursor(&it.partition).on_commit(it.offset));
        }
        reader.emit(ClientEvent::CommitEnded { kind: CommitKind::Sync, outcome, offsets });
    }

    pub(crate) fn on_offset_fetch_response(
        &mut self,
        origin: &Origin,
        request: &OffsetFetchRequest,
        response: &OffsetFetchResponse,
    ) {
        let mut found = Vec::new();
        for topic in response.topics.iter().filter(|_| response.error_code == 0) {
            for one in topic.partitions.iter().filter(|one| one.error_code == 0) {
                let partition = TopicPartition::new(topic.name.as_str(), one.partition_index);
                found.push((&request.group_id, partition, one.committed_offset));
            }
        }
        for group in response.groups.iter().filter(|group| group.error_code == 0) {
            for topic in &group.topics {
                for one in topic.partitions.iter().filter(|one| one.error_code == 0) {
                    let partition =
                        self.topics.partition(&topic.name, topic.topic_id, one.partition_index);
                    found.extend(partition.map(|it| (&group.group_id, it, one.committed_offset)));
                }
            }
        }
        for (group, partition, offset) in found {
            let reader = self.reader(origin, group);
            // -1 means that there is no committed offset.
            let offset = (offset >= 0).then_some(Offset(offset));
            self.readers[reader].cursor(&partition).on_commit_fetched(offset);
        }
    }

    pub(crate) fn list_offsets(request: &ListOffsetsRequest) -> Vec<Lookup> {
        let mut lookups = Vec::new();
        for topic in &request.topics {
            for one in &topic.partitions {
                let why = match one.timestamp {
                    EARLIEST => PositionReason::ResetToEarliest,
                    LATEST => PositionReason::ResetToLatest,
                    _ => PositionReason::Seek,
                };
                let partition = TopicPartition::new(topic.name.as_str(), one.partition_index);
                lookups.push(Lookup { partition, why });
            }
        }
        lookups
    }

    pub(crate) fn on_list_offsets_response(
        &mut self,
        origin: &Origin,
        lookups: &[Lookup],
        response: &ListOffsetsResponse,
    ) {
        for topic in &response.topics {
            for one in topic.partitions.iter().filter(|one| one.error_code == 0) {
                let partition = TopicPartition::new(topic.name.as_str(), one.partition_index);
                if let Some(lookup) = lookups.iter().find(|lookup| lookup.partition == partition) {
                    self.record_lookup(origin, &partition, Offset(one.offset), lookup.why);
                }
            }
        }
    }

    /// Handles an OffsetForLeaderEpoch response. After a truncation, a consumer rewinds to the end of its epoch
    /// (KIP-320).
    pub(crate) fn on_epoch_end_response(
        &mut self,
        origin: &Origin,
        response: &OffsetForLeaderEpochResponse,
    ) {
        for topic in &response.topics {
            for one in topic.partitions.iter().filter(|one| one.error_code == 0) {
                let partition = TopicPartition::new(topic.topic.as_str(), one.partition);
                let end = Offset(one.end_offset);
                self.record_lookup(origin, &partition, end, PositionReason::LogTruncated);
            }
        }
    }

    /// These requests name no group, so the offset is recorded for every reader that may have sent one.
    fn record_lookup(
        &mut self,
        origin: &Origin,
        of: &TopicPartition,
        offset: Offset,
        why: PositionReason,
    ) {
        let has_no_group = self.has_no_group();
        for (index, reader) in self.readers.iter_mut().enumerate() {
            if reader.has(&origin.client, of) || (index == 0 && has_no_group) {
                reader.cursor(of).record_lookup(offset, why);
            }
        }
    }
}
