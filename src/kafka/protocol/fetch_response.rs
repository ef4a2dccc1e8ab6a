//! Encodes Fetch responses without their records, for zero-copy sending.
//!
//! The generated encoder needs all records in memory and copies them into the frame. This one writes topics and
//! partitions field by field and leaves gaps, into which the records are spliced while the frame is sent.

use bytes::{BufMut, BytesMut};
use kafka_protocol::{
    messages::FetchResponse,
    protocol::{Encodable, HeaderVersion, StrBytes},
};
use uuid::Uuid;

use super::{
    message::{MessageError, begin_response, finish, unreadable},
    unsigned_varint,
};

/// Since this version lengths are compact, and every structure ends with tagged fields.
const FLEXIBLE_SINCE: i16 = 12;
/// Since this version an error code and a session id follow the throttle time.
const SESSIONS_SINCE: i16 = 7;
const LOG_STARTS_SINCE: i16 = 5;
/// Since this version a client may be sent to a follower (KIP-392).
const PREFERRED_REPLICAS_SINCE: i16 = 11;
/// Since this version topics are named by id.
const TOPIC_IDS_SINCE: i16 = 13;
/// The tag and the size of `DivergingEpoch`: an epoch, an offset and no tagged fields.
const DIVERGING_EPOCH: (u8, u8) = (0, 13);
/// The tag and the size of `CurrentLeader`: a broker, an epoch and no tagged fields.
const CURRENT_LEADER: (u8, u8) = (1, 9);

/// The result for one topic.
#[derive(Clone, Debug)]
#[allow(missing_docs)]
pub struct FetchedTopic {
    /// Encoded before version 13; later versions use `id` instead.
    pub name: StrBytes,
    pub id: Uuid,
    pub partitions: Vec<FetchedPartition>,
}

/// The result for one partition, like Kafka's `PartitionData`.
#[derive(Clone, Debug)]
#[allow(missing_docs)]
pub struct FetchedPartition {
    pub index: i32,
    pub error_code: i16,
    pub high_watermark: i64,
    pub last_stable_offset: i64,
    pub log_start_offset: i64,
    /// The aborted transactions, as producer id and first offset.
    pub aborted: Option<Vec<(i64, i64)>>,
    /// The diverging epoch and its end offset.
    pub diverging: Option<(i32, i64)>,
    /// The current leader and its epoch (KIP-951).
    pub leader: Option<(i32, i32)>,
    /// -1 for none.
    pub preferred_read_replica: i32,
    /// The size of its records in bytes.
    pub size: usize,
}

/// A frame without its records.
#[derive(Debug)]
pub struct FrameWithGaps {
    /// The encoded frame. Its length prefix includes the records.
    pub frame: BytesMut,
    /// The byte positions in `frame` at which to insert records: one per partition that has any, in ascending order.
    pub gaps: Vec<usize>,
}

/// Encodes a response, leaving gaps for the records. `head` supplies the top-level fields and must have no topics.
pub fn encode_fetch_response(
    correlation_id: i32,
    version: i16,
    head: &FetchResponse,
    topics: &[FetchedTopic],
) -> Result<FrameWithGaps, MessageError> {
    let frame = begin_response(correlation_id, FetchResponse::header_version(version));
    let mut writer = Writer { frame, version, gaps: Vec::new() };
    let begin = writer.frame.len();
    let encoded = head.encode(&mut writer.frame, version);
    encoded.map_err(|error| unreadable("response", error))?;
    // The encoded `head` consists of fixed-size fields, a topic count of 0 and tagged fields. Replace the count.
    let fixed = if version >= SESSIONS_SINCE { 10 } else { 4 };
    let tail = writer.frame[begin + fixed..].to_vec();
    writer.frame.truncate(begin + fixed);
    writer.put_count(topics.len())?;
    topics.iter().try_for_each(|topic| writer.put_topic(topic))?;
    let nothing = if writer.is_flexible() { 1 } else { 4 };
    writer.frame.put_slice(&tail[nothing..]);
    let Writer { frame, gaps, .. } = writer;
    let sizes = topics.iter().flat_map(|topic| &topic.partitions).map(|partition| partition.size);
    Ok(FrameWithGaps { frame: finish(frame, sizes.sum())?, gaps })
}

struct Writer {
    frame: BytesMut,
    version: i16,
    gaps: Vec<usize>,
}

impl Writer {
    fn is_flexible(&self) -> bool {
        self.version >= FLEXIBLE_SINCE
    }

    fn put_count(&mut self, count: usize) -> Result<(), MessageError> {
        let count = i32::try_from(count).map_err(|error| unreadable("response", error))?;
        if self.is_flexible() {
            unsigned_varint::put(&mut self.frame, count as u32 + 1);
        } else {
            self.frame.put_i32(count);
        }
        Ok(())
    }

    fn put_no_tags(&mut self) {
        if self.is_flexible() {
            self.frame.put_u8(0);
        }
    }

    fn put_topic(&mut self, topic: &FetchedTopic) -> Result<(), MessageError> {
        let FetchedTopic { name, id, partitions } = topic;
        if self.version >= TOPIC_IDS_SINCE {
            self.frame.put_slice(id.as_bytes());
        } else if self.is_flexible() {
            self.put_count(name.len())?;
            self.frame.put_slice(name.as_bytes());
        } else {
            let length =
                i16::try_from(name.len()).map_err(|error| unreadable("response", error))?;
            self.frame.put_i16(length);
            self.frame.put_slice(name.as_bytes());
        }
        self.put_count(partitions.len())?;
        partitions.iter().try_for_each(|partition| self.put_partition(partition))?;
        self.put_no_tags();
        Ok(())
    }

    fn put_partition(&mut self, partition: &FetchedPartition) -> Result<(), MessageError> {
        self.frame.put_i32(partition.index);
        self.frame.put_i16(partition.error_code);
        self.frame.put_i64(partition.high_watermark);
        self.frame.put_i64(partition.last_stable_offset);
        if self.version >= LOG_STARTS_SINCE {
            self.frame.put_i64(partition.log_start_offset);
        }
        self.put_aborted(partition.aborted.as_deref())?;
        if self.version >= PREFERRED_REPLICAS_SINCE {
            self.frame.put_i32(partition.preferred_read_replica);
        }
        self.put_count(partition.size)?;
        if partition.size > 0 {
            self.gaps.push(self.frame.len());
        }
        if self.is_flexible() {
            self.put_tags(partition);
        }
        Ok(())
    }

    fn put_aborted(&mut self, aborted: Option<&[(i64, i64)]>) -> Result<(), MessageError> {
        let Some(aborted) = aborted else {
            if self.is_flexible() {
                self.frame.put_u8(0);
            } else {
                self.frame.put_i32(-1);
            }
            return Ok(());
        };
        self.put_count(aborted.len())?;
        for (producer, first) in aborted {
            self.frame.put_i64(*producer);
            self.frame.put_i64(*first);
            self.put_no_tags();
        }
        Ok(())
    }

    fn put_tags(&mut self, partition: &FetchedPartition) {
        let FetchedPartition { diverging, leader, .. } = partition;
        self.frame.put_u8(u8::from(diverging.is_some()) + u8::from(leader.is_some()));
        if let Some((epoch, end)) = diverging {
            self.frame.put_slice(&[DIVERGING_EPOCH.0, DIVERGING_EPOCH.1]);
            self.frame.put_i32(*epoch);
            self.frame.put_i64(*end);
            self.frame.put_u8(0);
        }
        if let Some((leader, epoch)) = leader {
            self.frame.put_slice(&[CURRENT_LEADER.0, CURRENT_LEADER.1]);
            self.frame.put_i32(*leader);
            self.frame.put_i32(*epoch);
            self.frame.put_u8(0);
        }
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use kafka_protocol::messages::{
        TopicName,
        fetch_response::{
            AbortedTransaction, EpochEndOffset, FetchableTopicResponse, LeaderIdAndEpoch,
            PartitionData,
        },
    };
    use proptest::prelude::*;

    use super::*;
    use crate::message::encode_response;

    prop_compose! {
        fn partition(version: i16)(
            index in 0..99_i32,
            error_code in 0..9_i16,
            offset in -1..1_000_000_i64,
            aborted in prop::option::of(prop::collection::vec((0..9_i64, 0..9_i64), 0..3)),
            diverging in prop::option::of((0..9_i32, 0..9_i64)),
            leader in prop::option::of((0..9_i32, 0..9_i32)),
            preferred in -1..4_i32,
            size in 0..300_usize,
        ) -> FetchedPartition {
            FetchedPartition {
                index,
                error_code,
                high_watermark: offset,
                last_stable_offset: offset / 2,
                log_start_offset: if version < 5 { -1 } else { offset / 3 },
                aborted,
                diverging: diverging.filter(|_| version >= FLEXIBLE_SINCE),
                leader: leader.filter(|_| version >= FLEXIBLE_SINCE),
                preferred_read_replica: if version < 11 { -1 } else { preferred },
                size,
            }
        }
    }

    fn topic(version: i16) -> impl Strategy<Value = FetchedTopic> {
        let name = if version < 13 { "[a-z]{1,9}" } else { "" };
        let id = if version < 13 { Just(0).boxed() } else { any::<u128>().boxed() };
        let partitions = prop::collection::vec(partition(version), 0..4);
        (name, id, partitions).prop_map(|(name, id, partitions)| FetchedTopic {
            name: StrBytes::from_string(name),
            id: Uuid::from_u128(id),
            partitions,
        })
    }

    fn response() -> impl Strategy<Value = (i16, FetchResponse, Vec<FetchedTopic>)> {
        (4..=18_i16).prop_flat_map(|version| {
            let session = if version < 7 { Just(0).boxed() } else { any::<i32>().boxed() };
            let topics = prop::collection::vec(topic(version), 0..200);
            (session, any::<i32>(), topics).prop_map(move |(session, throttle, topics)| {
                let head = FetchResponse::default();
                (version, head.with_throttle_time_ms(throttle).with_session_id(session), topics)
            })
        })
    }

    fn of_library(topic: &FetchedTopic) -> FetchableTopicResponse {
        let partition = |it: &FetchedPartition| {
            let transaction = |(id, first): &(i64, i64)| {
                AbortedTransaction::default()
                    .with_producer_id((*id).into())
                    .with_first_offset(*first)
            };
            let aborted = it.aborted.as_ref().map(|ids| ids.iter().map(transaction).collect());
            let mut data = PartitionData::default()
                .with_partition_index(it.index)
                .with_error_code(it.error_code)
                .with_high_watermark(it.high_watermark)
                .with_last_stable_offset(it.last_stable_offset)
                .with_log_start_offset(it.log_start_offset)
                .with_aborted_transactions(aborted)
                .with_preferred_read_replica(it.preferred_read_replica.into())
                .with_records(Some(Bytes::from(vec![7; it.size])));
            if let Some((epoch, end)) = it.diverging {
                data.diverging_epoch =
                    EpochEndOffset::default().with_epoch(epoch).with_end_offset(end);
            }
            if let Some((leader, epoch)) = it.leader {
                data.current_leader = LeaderIdAndEpoch::default()
                    .with_leader_id(leader.into())
                    .with_leader_epoch(epoch);
            }
            data
        };
        FetchableTopicResponse::default()
            .with_topic(TopicName(topic.name.clone()))
            .with_topic_id(topic.id)
            .with_partitions(topic.partitions.iter().map(partition).collect())
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(64))]
        #[test]
        fn a_fetch_response_with_its_records_equals_the_librarys_encoding(
            (version, head, topics) in response(),
        ) {
            let around = encode_fetch_response(9, version, &head, &topics).unwrap();
            let whole = head.with_responses(topics.iter().map(of_library).collect());
            let whole = encode_response(9, version, &whole).unwrap();
            let partitions = topics.iter().flat_map(|topic| &topic.partitions);
            let mut sizes = partitions.map(|partition| partition.size).filter(|size| *size > 0);
            let (mut filled, mut from) = (Vec::new(), 0);
            for place in around.gaps {
                filled.extend_from_slice(&around.frame[from..place]);
                filled.resize(filled.len() + sizes.next().unwrap(), 7);
                from = place;
            }
            filled.extend_from_slice(&around.frame[from..]);
            prop_assert!(sizes.next().is_none());
            prop_assert_eq!(filled, whole);
        }
    }
}
