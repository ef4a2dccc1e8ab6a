//! Records of `__consumer_offsets`, in Kafka's binary format.
//!
//! A key begins with its version, which determines the record's type: 0 and 1 are offsets, 2 is a classic group, and
//! [`consumer`] has the records of consumer groups (KIP-848). A value begins with its own version. A record without a
//! value deletes the key. The schemas are Kafka's `group-coordinator/src/main/resources/common/message/*.json`.

pub mod consumer;
pub(crate) mod share;

use consumer::ConsumerRecord;
pub use share::share_member;

use crate::fields::{Reader, Schema, Writer};
use crate::prelude::*;

pub use crate::fields::Record;
pub(crate) use crate::fields::RecordError;

/// Versions of an OffsetCommitKey.
const OFFSET_KEYS: std::ops::RangeInclusive<i16> = 0..=1;
/// The only version of a GroupMetadataKey.
const GROUP_KEY: i16 = 2;
const OFFSET_VALUE: Schema = Schema { name: "offset commit value", latest: 4, flexible: 4 };
const GROUP_VALUE: Schema = Schema { name: "group metadata value", latest: 4, flexible: 4 };
/// The only version of an offset with its own expiry time.
const EXPIRING_OFFSET: i16 = 1;
/// The version that Kafka writes (`MetadataVersion.offsetCommitValueVersion`, `groupMetadataValueVersion`). Version 4
/// is only for future readers.
const WRITTEN_VALUE: i16 = 3;
const NONE: i64 = -1;

/// The decoded form of a record.
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub enum GroupRecord {
    Offset {
        group: GroupId,
        partition: TopicPartition,
        value: Option<OffsetValue>,
    },
    Group {
        group: GroupId,
        value: Option<GroupValue>,
    },
    /// A change of a consumer group.
    Consumer {
        group: GroupId,
        record: ConsumerRecord,
    },
    /// A kind that this coordinator ignores: other group types and future records.
    Other {
        key_version: i16,
    },
}

/// A committed offset.
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct OffsetValue {
    pub offset: Offset,
    pub leader_epoch: Option<LeaderEpoch>,
    pub metadata: StrBytes,
    pub committed_at: Timestamp,
    /// Set only by old clients that requested their own retention time.
    pub expires_at: Option<Timestamp>,
}

/// A generation of a group with its members' assignments.
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct GroupValue {
    pub protocol_type: StrBytes,
    pub generation: GenerationId,
    pub protocol: Option<StrBytes>,
    pub leader: Option<MemberId>,
    /// The time when the group entered its state; unknown in records of old versions.
    pub state_since: Option<Timestamp>,
    pub members: Vec<MemberValue>,
}

/// A member of a classic group, as stored in the group's record.
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct MemberValue {
    pub member: MemberId,
    pub instance_id: Option<StrBytes>,
    pub client_id: StrBytes,
    pub client_host: StrBytes,
    /// -1 in records of version 0, which lack this field.
    pub rebalance_timeout_ms: i32,
    pub session_timeout_ms: i32,
    /// The member's metadata for the chosen protocol.
    pub subscription: Bytes,
    pub assignment: Bytes,
}

impl Record {
    /// Encodes a committed offset; without a value, its tombstone.
    pub fn offset(
        group: &GroupId,
        partition: &TopicPartition,
        value: Option<&OffsetValue>,
    ) -> Self {
        let mut out = Writer::key(*OFFSET_KEYS.end());
        out.text(group.as_str());
        out.text(partition.topic.as_str());
        out.bytes.put_i32(partition.partition);
        let key = out.bytes.freeze();
        Record { key, value: value.map(|value| value.encode(value.written_version())) }
    }

    /// Encodes a classic group; without a value, its tombstone.
    pub fn group(group: &GroupId, value: Option<&GroupValue>) -> Self {
        let mut out = Writer::key(GROUP_KEY);
        out.text(group.as_str());
        let key = out.bytes.freeze();
        Record { key, value: value.map(|value| value.encode(WRITTEN_VALUE)) }
    }
}

impl GroupRecord {
    /// Reads a record of `__consumer_offsets`.
    pub fn decode(key: Bytes, value: Option<Bytes>) -> Result<Self, RecordError> {
        let mut key = Reader::key(key)?;
        if OFFSET_KEYS.contains(&key.version) {
            let group = GroupId::from(key.text()?.as_str());
            let topic = TopicName::from(key.text()?.as_str());
            let partition = TopicPartition::new(topic, key.i32()?);
            let value = value.map(OffsetValue::decode).transpose()?;
            return Ok(GroupRecord::Offset { group, partition, value });
        }
        if key.version == GROUP_KEY {
            let group = GroupId::from(key.text()?.as_str());
            let value = value.map(GroupValue::decode).transpose()?;
            return Ok(GroupRecord::Group { group, value });
        }
        let key_version = key.version;
        let record = ConsumerRecord::decode(key, value)?;
        Ok(match record {
            Some((group, record)) => GroupRecord::Consumer { group, record },
            None => GroupRecord::Other { key_version },
        })
    }
}

impl OffsetValue {
    fn written_version(&self) -> i16 {
        if self.expires_at.is_some() { EXPIRING_OFFSET } else { WRITTEN_VALUE }
    }

    fn encode(&self, version: i16) -> Bytes {
        let mut out = Writer::value(&OFFSET_VALUE, version);
        out.bytes.put_i64(self.offset.0);
        if version >= 3 {
            out.bytes.put_i32(self.leader_epoch.map_or(-1, |epoch| epoch.0));
        }
        out.text(&self.metadata);
        out.bytes.put_i64(self.committed_at.0);
        if version == EXPIRING_OFFSET {
            out.bytes.put_i64(self.expires_at.map_or(NONE, |at| at.0));
        }
        out.end_struct();
        out.bytes.freeze()
    }

    fn decode(bytes: Bytes) -> Result<Self, RecordError> {
        let mut value = Reader::value(&OFFSET_VALUE, bytes)?;
        let offset = Offset(value.i64()?);
        let leader_epoch = if value.version >= 3 { value.i32()? } else { -1 };
        let metadata = value.text()?;
        let committed_at = Timestamp(value.i64()?);
        let expires_at = if value.version == EXPIRING_OFFSET { value.i64()? } else { NONE };
        value.end_struct()?;
        Ok(OffsetValue {
            offset,
            leader_epoch: (leader_epoch >= 0).then_some(LeaderEpoch(leader_epoch)),
            metadata,
            committed_at,
            expires_at: (expires_at != NONE).then_some(Timestamp(expires_at)),
        })
    }
}

impl GroupValue {
    fn encode(&self, version: i16) -> Bytes {
        let mut out = Writer::value(&GROUP_VALUE, version);
        out.text(&self.protocol_type);
        out.bytes.put_i32(self.generation.0);
        out.nullable_text(self.protocol.as_deref());
        out.nullable_text(self.leader.as_ref().map(MemberId::as_str));
        if version >= 2 {
            out.bytes.put_i64(self.state_since.map_or(NONE, |since| since.0));
        }
        out.count(self.members.len());
        for member in &self.members {
            member.encode(version, &mut out);
        }
        out.end_struct();
        out.bytes.freeze()
    }

    fn decode(bytes: Bytes) -> Result<Self, RecordError> {
        let mut value = Reader::value(&GROUP_VALUE, bytes)?;
        let protocol_type = value.text()?;
        let generation = GenerationId(value.i32()?);
        let protocol = value.nullable_text()?;
        let leader = value.nullable_text()?.map(|leader| MemberId::from(leader.as_str()));
        let state_since = if value.version >= 2 { value.i64()? } else { NONE };
        let count = value.count()?;
        let members =
            (0..count).map(|_| MemberValue::decode(&mut value)).collect::<Result<_, _>>()?;
        value.end_struct()?;
        Ok(GroupValue {
            protocol_type,
            generation,
            protocol,
            leader,
            state_since: (state_since != NONE).then_some(Timestamp(state_since)),
            members,
        })
    }
}

impl MemberValue {
    fn encode(&self, version: i16, out: &mut Writer) {
        out.text(self.member.as_str());
        if version >= 3 {
            out.nullable_text(self.instance_id.as_deref());
        }
        out.text(&self.client_id);
        out.text(&self.client_host);
        if version >= 1 {
            out.bytes.put_i32(self.rebalance_timeout_ms);
        }
        out.bytes.put_i32(self.session_timeout_ms);
        out.blob(&self.subscription);
        out.blob(&self.assignment);
        out.end_struct();
    }

    fn decode(value: &mut Reader) -> Result<Self, RecordError> {
        let member = MemberId::from(value.text()?.as_str());
        let instance_id = if value.version >= 3 { value.nullable_text()? } else { None };
        let client_id = value.text()?;
        let client_host = value.text()?;
        let rebalance_timeout_ms = if value.version >= 1 { value.i32()? } else { -1 };
        let session_timeout_ms = value.i32()?;
        let subscription = value.blob()?;
        let assignment = value.blob()?;
        value.end_struct()?;
        Ok(MemberValue {
            member,
            instance_id,
            client_id,
            client_host,
            rebalance_timeout_ms,
            session_timeout_ms,
            subscription,
            assignment,
        })
    }
}

#[cfg(test)]
mod tests;
