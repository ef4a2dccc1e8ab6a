//! The records of consumer groups (KIP-848): key versions 3 to 8, and 16.

use crate::fields::{Reader, Record, RecordError, Schema, Writer};
use crate::prelude::*;

/// `apiKey` of each schema.
mod kind {
    pub(super) const GROUP: i16 = 3;
    pub(super) const TOPICS: i16 = 4;
    pub(super) const MEMBER: i16 = 5;
    pub(super) const TARGET: i16 = 6;
    pub(super) const MEMBER_TARGET: i16 = 7;
    pub(super) const ASSIGNMENT: i16 = 8;
    pub(super) const PATTERN: i16 = 16;
}

/// All values have only version 0, which is flexible.
const VALUE: Schema = Schema { name: "consumer group value", latest: 0, flexible: 0 };
const VERSION: i16 = 0;
/// The tag of the only tagged field of each value.
const TAG: i64 = 0;

/// Partitions by topic id. No topic has an empty set.
pub type Partitions = SortedMap<Uuid, SortedSet<i32>>;
/// A member's partitions, each with the member epoch in which it was assigned.
pub type Owned = SortedMap<Uuid, SortedMap<i32, i32>>;

/// One change of a consumer group. `None` is a tombstone.
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub enum ConsumerRecord {
    Group(Option<GroupEpoch>),
    /// The group's topics as releases before 4.1 stored them. Newer ones only delete this record.
    Topics(Option<()>),
    Member(MemberId, Option<MemberDetails>),
    Target(Option<TargetEpoch>),
    MemberTarget(MemberId, Option<Partitions>),
    Assignment(MemberId, Option<Assignment>),
    Pattern(StrBytes, Option<MatchingTopics>),
}

/// The group epoch, and a hash of the subscribed topics' metadata at that epoch.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
#[allow(missing_docs)]
pub struct GroupEpoch {
    pub epoch: i32,
    pub topics_hash: i64,
}

/// The metadata of the target assignment.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TargetEpoch {
    /// The group epoch for which the assignment was computed.
    pub epoch: i32,
    /// When the assignment was computed; 0 if the next one need not wait for `group.consumer.assignment.interval.ms`.
    pub made_at: Timestamp,
}

/// The metadata and subscription that a member reported.
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct MemberDetails {
    pub instance_id: Option<StrBytes>,
    pub rack_id: Option<StrBytes>,
    pub client_id: StrBytes,
    pub client_host: StrBytes,
    pub topics: SortedSet<TopicName>,
    pub pattern: Option<StrBytes>,
    pub rebalance_timeout_ms: i32,
    pub assignor: Option<StrBytes>,
    /// Set if the member uses the classic protocol.
    pub classic: Option<ClassicMember>,
}

/// The metadata that only a classic-protocol member reports.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
#[allow(missing_docs)]
pub struct ClassicMember {
    pub session_timeout_ms: i32,
    /// Names of protocols, each with the member's metadata for it.
    pub protocols: Vec<(StrBytes, Bytes)>,
}

/// A member's reconciliation state (`MemberState`).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum MemberState {
    /// It owns exactly its target assignment.
    Stable,
    /// It must revoke partitions first.
    Unrevoked,
    /// It is waiting for other members to revoke partitions.
    Unreleased,
    /// A state written by a later release.
    Unknown,
}

/// The partitions of a member.
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct Assignment {
    pub epoch: i32,
    pub previous_epoch: i32,
    pub progress: MemberState,
    pub assigned: Owned,
    /// Partitions that the member must revoke, and may still own.
    pub revoking: Owned,
}

/// The topics that a regular expression matched, and when.
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct MatchingTopics {
    pub topics: SortedSet<TopicName>,
    /// The version of the metadata.
    pub version: i64,
    pub found_at: Timestamp,
}

impl ConsumerRecord {
    /// True if the record is a tombstone.
    pub fn is_tombstone(&self) -> bool {
        match self {
            ConsumerRecord::Group(value) => value.is_none(),
            ConsumerRecord::Topics(value) => value.is_none(),
            ConsumerRecord::Member(_, value) => value.is_none(),
            ConsumerRecord::Target(value) => value.is_none(),
            ConsumerRecord::MemberTarget(_, value) => value.is_none(),
            ConsumerRecord::Assignment(_, value) => value.is_none(),
            ConsumerRecord::Pattern(_, value) => value.is_none(),
        }
    }

    /// Encodes the record for `__consumer_offsets`.
    pub fn encode(&self, group: &GroupId) -> Record {
        let (kind, name) = match self {
            ConsumerRecord::Group(_) => (kind::GROUP, None),
            ConsumerRecord::Topics(_) => (kind::TOPICS, None),
            ConsumerRecord::Member(member, _) => (kind::MEMBER, Some(member.as_str())),
            ConsumerRecord::Target(_) => (kind::TARGET, None),
            ConsumerRecord::MemberTarget(member, _) => (kind::MEMBER_TARGET, Some(member.as_str())),
            ConsumerRecord::Assignment(member, _) => (kind::ASSIGNMENT, Some(member.as_str())),
            ConsumerRecord::Pattern(pattern, _) => (kind::PATTERN, Some(pattern.as_str())),
        };
        let mut key = Writer::key(kind);
        key.text(group.as_str());
        if let Some(name) = name {
            key.text(name);
        }
        let value = match self {
            ConsumerRecord::Group(value) => value.as_ref().map(GroupEpoch::encode),
            ConsumerRecord::Topics(value) => value.map(|()| Bytes::new()),
            ConsumerRecord::Member(_, value) => value.as_ref().map(MemberDetails::encode),
            ConsumerRecord::Target(value) => value.as_ref().map(TargetEpoch::encode),
            ConsumerRecord::MemberTarget(_, value) => value.as_ref().map(encode_partitions),
            ConsumerRecord::Assignment(_, value) => value.as_ref().map(Assignment::encode),
            ConsumerRecord::Pattern(_, value) => value.as_ref().map(MatchingTopics::encode),
        };
        Record { key: key.bytes.freeze(), value }
    }

    /// Reads the rest of a key and its value. Returns `None` for a key of another kind.
    pub(super) fn decode(
        mut key: Reader,
        value: Option<Bytes>,
    ) -> Result<Option<(GroupId, Self)>, RecordError> {
        if !(kind::GROUP..=kind::ASSIGNMENT).contains(&key.version) && key.version != kind::PATTERN
        {
            return Ok(None);
        }
        let group = GroupId::from(key.text()?.as_str());
        let record = match key.version {
            kind::TOPICS => ConsumerRecord::Topics(value.map(|_| ())),
            kind::GROUP => {
                let value = value.map(reader).transpose()?.map(GroupEpoch::decode);
                ConsumerRecord::Group(value.transpose()?)
            }
            kind::TARGET => {
                let value = value.map(reader).transpose()?.map(TargetEpoch::decode);
                ConsumerRecord::Target(value.transpose()?)
            }
            kind::PATTERN => {
                let pattern = key.text()?;
                let value = value.map(reader).transpose()?.map(MatchingTopics::decode);
                ConsumerRecord::Pattern(pattern, value.transpose()?)
            }
            kind => {
                let member = MemberId::from(key.text()?.as_str());
                let value = value.map(reader).transpose()?;
                ConsumerRecord::of_member(kind, member, value)?
            }
        };
        Ok(Some((group, record)))
    }

    fn of_member(kind: i16, member: MemberId, value: Option<Reader>) -> Result<Self, RecordError> {
        Ok(match kind {
            kind::MEMBER => {
                ConsumerRecord::Member(member, value.map(MemberDetails::decode).transpose()?)
            }
            kind::MEMBER_TARGET => {
                ConsumerRecord::MemberTarget(member, value.map(decode_partitions).transpose()?)
            }
            _ => ConsumerRecord::Assignment(member, value.map(Assignment::decode).transpose()?),
        })
    }
}

/// Returns the content of a struct's only tagged field.
fn tagged(value: &mut Reader) -> Result<Option<Reader>, RecordError> {
    let fields = value.end_struct()?.into_iter();
    let known = fields.into_iter().find(|(tag, _)| *tag == TAG);
    Ok(known.map(|(_, bytes)| Reader::field(bytes)))
}

/// Ends a struct whose only tagged field is a number. Its default, 0, is left out.
fn end_with_number(out: &mut Writer, number: i64) {
    if number == 0 {
        out.end_struct();
    } else {
        out.end_struct_with(&[(TAG as usize, &number.to_be_bytes())]);
    }
}

impl GroupEpoch {
    fn encode(&self) -> Bytes {
        let mut out = Writer::value(&VALUE, VERSION);
        out.bytes.put_i32(self.epoch);
        end_with_number(&mut out, self.topics_hash);
        out.bytes.freeze()
    }

    fn decode(mut value: Reader) -> Result<Self, RecordError> {
        let epoch = value.i32()?;
        let topics_hash = tagged(&mut value)?.map_or(Ok(0), |mut field| field.i64())?;
        Ok(GroupEpoch { epoch, topics_hash })
    }
}

impl TargetEpoch {
    pub(super) fn encode(&self) -> Bytes {
        let mut out = Writer::value(&VALUE, VERSION);
        out.bytes.put_i32(self.epoch);
        end_with_number(&mut out, self.made_at.0);
        out.bytes.freeze()
    }

    pub(super) fn decode(mut value: Reader) -> Result<Self, RecordError> {
        let epoch = value.i32()?;
        let made_at = tagged(&mut value)?.map_or(Ok(0), |mut field| field.i64())?;
        Ok(TargetEpoch { epoch, made_at: Timestamp(made_at) })
    }
}

impl MemberDetails {
    fn encode(&self) -> Bytes {
        let mut out = Writer::value(&VALUE, VERSION);
        out.nullable_text(self.instance_id.as_deref());
        out.nullable_text(self.rack_id.as_deref());
        out.text(&self.client_id);
        out.text(&self.client_host);
        put_names(&mut out, &self.topics);
        out.nullable_text(self.pattern.as_deref());
        out.bytes.put_i32(self.rebalance_timeout_ms);
        out.nullable_text(self.assignor.as_deref());
        ClassicMember::end(self.classic.as_ref(), &mut out);
        out.bytes.freeze()
    }

    fn decode(mut value: Reader) -> Result<Self, RecordError> {
        Ok(MemberDetails {
            instance_id: value.nullable_text()?,
            rack_id: value.nullable_text()?,
            client_id: value.text()?,
            client_host: value.text()?,
            topics: take_names(&mut value)?,
            pattern: value.nullable_text()?,
            rebalance_timeout_ms: value.i32()?,
            assignor: value.nullable_text()?,
            classic: ClassicMember::decode(tagged(&mut value)?)?,
        })
    }
}

impl ClassicMember {
    /// Ends the enclosing struct, with this as its tagged field. Like Kafka, it omits an empty value, and writes `None`
    /// as an explicit null.
    fn end(classic: Option<&Self>, out: &mut Writer) {
        let mut field = Writer::field();
        field.presence(classic.is_some());
        if let Some(classic) = classic {
            if *classic == ClassicMember::default() {
                return out.end_struct();
            }
            field.bytes.put_i32(classic.session_timeout_ms);
            field.count(classic.protocols.len());
            for (name, metadata) in &classic.protocols {
                field.text(name);
                field.blob(metadata);
                field.end_struct();
            }
            field.end_struct();
        }
        out.end_struct_with(&[(TAG as usize, &field.bytes)]);
    }

    fn decode(field: Option<Reader>) -> Result<Option<Self>, RecordError> {
        let Some(mut field) = field else { return Ok(Some(ClassicMember::default())) };
        if !field.presence()? {
            return Ok(None);
        }
        let session_timeout_ms = field.i32()?;
        let mut protocols = Vec::new();
        for _ in 0..field.count()? {
            let name = field.text()?;
            let metadata = field.blob()?;
            field.end_struct()?;
            protocols.push((name, metadata));
        }
        Ok(Some(ClassicMember { session_timeout_ms, protocols }))
    }
}

impl MemberState {
    fn code(self) -> i8 {
        match self {
            MemberState::Stable => 0,
            MemberState::Unrevoked => 1,
            MemberState::Unreleased => 2,
            MemberState::Unknown => 127,
        }
    }

    fn from_code(code: i8) -> Self {
        match code {
            0 => MemberState::Stable,
            1 => MemberState::Unrevoked,
            2 => MemberState::Unreleased,
            _ => MemberState::Unknown,
        }
    }
}

impl Assignment {
    fn encode(&self) -> Bytes {
        let mut out = Writer::value(&VALUE, VERSION);
        out.bytes.put_i32(self.epoch);
        out.bytes.put_i32(self.previous_epoch);
        out.bytes.put_i8(self.progress.code());
        put_owned(&mut out, &self.assigned);
        put_owned(&mut out, &self.revoking);
        out.end_struct();
        out.bytes.freeze()
    }

    fn decode(mut value: Reader) -> Result<Self, RecordError> {
        let epoch = value.i32()?;
        let previous_epoch = value.i32()?;
        let progress = MemberState::from_code(value.i8()?);
        let assigned = take_owned(&mut value, epoch)?;
        let revoking = take_owned(&mut value, epoch)?;
        value.end_struct()?;
        Ok(Assignment { epoch, previous_epoch, progress, assigned, revoking })
    }
}

impl MatchingTopics {
    fn encode(&self) -> Bytes {
        let mut out = Writer::value(&VALUE, VERSION);
        put_names(&mut out, &self.topics);
        out.bytes.put_i64(self.version);
        out.bytes.put_i64(self.found_at.0);
        out.end_struct();
        out.bytes.freeze()
    }

    fn decode(mut value: Reader) -> Result<Self, RecordError> {
        let topics = take_names(&mut value)?;
        let version = value.i64()?;
        let found_at = Timestamp(value.i64()?);
        value.end_struct()?;
        Ok(MatchingTopics { topics, version, found_at })
    }
}

pub(super) fn put_names(out: &mut Writer, names: &SortedSet<TopicName>) {
    out.count(names.len());
    for name in names {
        out.text(name.as_str());
    }
}

pub(super) fn take_names(value: &mut Reader) -> Result<SortedSet<TopicName>, RecordError> {
    let names = (0..value.count()?).map(|_| Ok(TopicName::from(value.text()?.as_str())));
    names.collect::<Result<Vec<_>, _>>().map(SortedSet::from_iter)
}

pub(super) fn encode_partitions(partitions: &Partitions) -> Bytes {
    let mut out = Writer::value(&VALUE, VERSION);
    out.count(partitions.len());
    for (topic, numbers) in partitions {
        out.bytes.put_slice(topic.as_bytes());
        out.numbers(numbers.iter().copied());
        out.end_struct();
    }
    out.end_struct();
    out.bytes.freeze()
}

pub(super) fn decode_partitions(mut value: Reader) -> Result<Partitions, RecordError> {
    let mut topics = Vec::new();
    for _ in 0..value.count()? {
        let topic = value.uuid()?;
        let numbers = value.numbers()?;
        value.end_struct()?;
        topics.push((topic, SortedSet::from_iter(numbers)));
    }
    value.end_struct()?;
    Ok(topics.into_iter().collect())
}

fn put_owned(out: &mut Writer, owned: &Owned) {
    out.count(owned.len());
    for (topic, partitions) in owned {
        out.bytes.put_slice(topic.as_bytes());
        out.numbers(partitions.keys().copied());
        let mut epochs = Writer::field();
        epochs.numbers(partitions.values().copied());
        out.end_struct_with(&[(TAG as usize, &epochs.bytes)]);
    }
}

/// Records of releases before 4.3 have no epochs for the partitions. They count as assigned in the member's epoch.
fn take_owned(value: &mut Reader, epoch: i32) -> Result<Owned, RecordError> {
    let mut topics = Vec::new();
    for _ in 0..value.count()? {
        let topic = value.uuid()?;
        let numbers = value.numbers()?;
        let epochs = tagged(value)?.map_or(Ok(None), |mut field| field.nullable_numbers())?;
        let epochs = epochs.filter(|epochs| epochs.len() == numbers.len());
        let epochs = epochs.unwrap_or_else(|| vec![epoch.max(0); numbers.len()]);
        topics.push((topic, numbers.into_iter().zip(epochs).collect()));
    }
    Ok(topics.into_iter().collect())
}

fn reader(value: Bytes) -> Result<Reader, RecordError> {
    Reader::value(&VALUE, value)
}
