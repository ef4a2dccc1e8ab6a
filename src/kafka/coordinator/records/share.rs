//! The records of share groups (KIP-932): keys 10 to 15.

use super::consumer::{
    GroupEpoch, Partitions, TargetEpoch, decode_partitions, encode_partitions, put_names,
    take_names,
};
use crate::fields::{Reader, Record, RecordError, Schema, Writer};
use crate::prelude::*;

const MEMBER: i16 = 10;
const GROUP: i16 = 11;
const TARGET: i16 = 12;
const MEMBER_TARGET: i16 = 13;
const ASSIGNMENT: i16 = 14;
const STATES: i16 = 15;
const VALUE: Schema = Schema { name: "share group value", latest: 0, flexible: 0 };

/// One change of a share group. `None` is a tombstone.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum ShareRecord {
    Member(MemberId, Option<Details>),
    Group(Option<GroupEpoch>),
    Target(Option<TargetEpoch>),
    MemberTarget(MemberId, Option<Partitions>),
    Assignment(MemberId, Option<Assignment>),
    States(Option<States>),
}

/// The metadata and subscription that a member reported.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub(crate) struct Details {
    pub rack_id: Option<StrBytes>,
    pub client_id: StrBytes,
    pub client_host: StrBytes,
    pub topics: SortedSet<TopicName>,
}

/// The assignment last sent to a member.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub(crate) struct Assignment {
    pub epoch: i32,
    pub previous_epoch: i32,
    pub partitions: Partitions,
}

/// The partitions for which share coordinators hold state for the group.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub(crate) struct States {
    pub initializing: Partitions,
    pub initialized: Partitions,
    pub deleting: SortedSet<Uuid>,
    /// The names of all these topics.
    pub names: SortedMap<Uuid, TopicName>,
}

impl ShareRecord {
    pub(crate) fn encode(&self, group: &GroupId) -> Record {
        let (kind, member, value) = match self {
            ShareRecord::Member(id, it) => (MEMBER, Some(id), it.as_ref().map(Details::encode)),
            ShareRecord::Group(it) => (GROUP, None, it.map(encode_epoch)),
            ShareRecord::Target(it) => (TARGET, None, it.as_ref().map(TargetEpoch::encode)),
            ShareRecord::MemberTarget(id, it) => {
                (MEMBER_TARGET, Some(id), it.as_ref().map(encode_partitions))
            }
            ShareRecord::Assignment(id, it) => {
                (ASSIGNMENT, Some(id), it.as_ref().map(Assignment::encode))
            }
            ShareRecord::States(it) => (STATES, None, it.as_ref().map(States::encode)),
        };
        let mut key = Writer::key(kind);
        key.text(group.as_str());
        if let Some(member) = member {
            key.text(member.as_str());
        }
        Record { key: key.bytes.freeze(), value }
    }

    /// Returns `None` for a record of another kind.
    pub(crate) fn decode(
        key: Bytes,
        value: Option<Bytes>,
    ) -> Result<Option<(GroupId, Self)>, RecordError> {
        let mut key = Reader::key(key)?;
        if !(MEMBER..=STATES).contains(&key.version) {
            return Ok(None);
        }
        let group = GroupId::from(key.text()?.as_str());
        let value = value.map(|value| Reader::value(&VALUE, value)).transpose()?;
        let record = match key.version {
            GROUP => ShareRecord::Group(value.map(decode_epoch).transpose()?),
            TARGET => ShareRecord::Target(value.map(TargetEpoch::decode).transpose()?),
            STATES => ShareRecord::States(value.map(States::decode).transpose()?),
            kind => {
                let id = MemberId::from(key.text()?.as_str());
                match kind {
                    MEMBER => ShareRecord::Member(id, value.map(Details::decode).transpose()?),
                    ASSIGNMENT => {
                        ShareRecord::Assignment(id, value.map(Assignment::decode).transpose()?)
                    }
                    _ => ShareRecord::MemberTarget(id, value.map(decode_partitions).transpose()?),
                }
            }
        };
        Ok(Some((group, record)))
    }
}

/// Decodes a share group member record into group, member and client host; `None` for any other record. The host is
/// `None` for a tombstone.
pub fn share_member(
    key: Bytes,
    value: Option<Bytes>,
) -> Option<(GroupId, MemberId, Option<StrBytes>)> {
    let (group, ShareRecord::Member(member, details)) = ShareRecord::decode(key, value).ok()??
    else {
        return None;
    };
    Some((group, member, details.map(|details| details.client_host)))
}

fn encode_epoch(epoch: GroupEpoch) -> Bytes {
    let mut out = Writer::value(&VALUE, 0);
    out.bytes.put_i32(epoch.epoch);
    out.bytes.put_i64(epoch.topics_hash);
    out.end_struct();
    out.bytes.freeze()
}

fn decode_epoch(mut value: Reader) -> Result<GroupEpoch, RecordError> {
    Ok(GroupEpoch { epoch: value.i32()?, topics_hash: value.i64()? })
}

impl Details {
    fn encode(&self) -> Bytes {
        let mut out = Writer::value(&VALUE, 0);
        out.nullable_text(self.rack_id.as_deref());
        out.text(&self.client_id);
        out.text(&self.client_host);
        put_names(&mut out, &self.topics);
        out.end_struct();
        out.bytes.freeze()
    }

    fn decode(mut value: Reader) -> Result<Self, RecordError> {
        Ok(Details {
            rack_id: value.nullable_text()?,
            client_id: value.text()?,
            client_host: value.text()?,
            topics: take_names(&mut value)?,
        })
    }
}

impl Assignment {
    fn encode(&self) -> Bytes {
        let mut out = Writer::value(&VALUE, 0);
        out.bytes.put_i32(self.epoch);
        out.bytes.put_i32(self.previous_epoch);
        // A member of a share group is always stable.
        out.bytes.put_i8(0);
        // The rest is encoded like a target assignment, minus the version.
        out.bytes.put_slice(&encode_partitions(&self.partitions)[2..]);
        out.bytes.freeze()
    }

    fn decode(mut value: Reader) -> Result<Self, RecordError> {
        let epoch = value.i32()?;
        let previous_epoch = value.i32()?;
        value.i8()?;
        Ok(Assignment { epoch, previous_epoch, partitions: decode_partitions(value)? })
    }
}

impl States {
    fn encode(&self) -> Bytes {
        let mut out = Writer::value(&VALUE, 0);
        for topics in [&self.initializing, &self.initialized] {
            out.count(topics.len());
            for (topic, partitions) in topics {
                self.put_topic(&mut out, topic);
                out.numbers(partitions.iter().copied());
                out.end_struct();
            }
        }
        out.count(self.deleting.len());
        for topic in &self.deleting {
            self.put_topic(&mut out, topic);
            out.end_struct();
        }
        out.end_struct();
        out.bytes.freeze()
    }

    fn put_topic(&self, out: &mut Writer, topic: &Uuid) {
        out.bytes.put_slice(topic.as_bytes());
        out.text(self.names.get(topic).map_or("", TopicName::as_str));
    }

    fn decode(mut value: Reader) -> Result<Self, RecordError> {
        let mut states = States::default();
        for mut topics in [Some(&mut states.initializing), Some(&mut states.initialized), None] {
            for _ in 0..value.count()? {
                let topic = value.uuid()?;
                states.names.insert(topic, TopicName::from(value.text()?.as_str()));
                match &mut topics {
                    Some(topics) => {
                        drop(topics.insert(topic, value.numbers()?.into_iter().collect()))
                    }
                    None => drop(states.deleting.insert(topic)),
                }
                value.end_struct()?;
            }
        }
        Ok(states)
    }
}
