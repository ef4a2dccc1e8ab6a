//! Support for message versions newer than those in `kafka-protocol`.
//!
//! Each differs in only a few fields from the latest version that the library knows, so the encoded bytes are
//! translated between the two, guided by a layout of the message. A new field becomes a tagged field of its structure,
//! which the library preserves.

use std::collections::BTreeMap;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use uuid::Uuid;

use super::unsigned_varint;

/// A structure's unknown tagged fields, in the library's representation.
pub type TaggedFields = BTreeMap<i32, Bytes>;

/// The tag for the `transaction.version` level of a marker. Between themselves, brokers also send it in version 1.
pub const TRANSACTION_VERSION: i32 = 0;
/// Private tags, which no Kafka message uses.
const TOPIC_ID: i32 = 10_000;
const CLUSTER_ID: i32 = 10_001;
const NODE_ID: i32 = 10_002;
const ERROR_MESSAGE: i32 = 10_003;
const IS_CORDONED: i32 = 10_004;

/// `ShareAcquireMode` of ShareFetch.
pub const ACQUIRE_MODE: Number = Number { tag: 10_010, size: 1 };
/// `IsRenewAck` of ShareFetch and ShareAcknowledge.
pub const IS_RENEWAL: Number = Number { tag: 10_011, size: 1 };
/// `AcquisitionLockTimeoutMs` of the ShareAcknowledge response.
pub const LOCK_TIMEOUT: Number = Number { tag: 10_012, size: 4 };
/// `DeliveryCompleteCount` of a share partition's state.
pub const COMPLETE_COUNT: Number = Number { tag: 10_013, size: 4 };
/// `Lag` of the DescribeShareGroupOffsets response.
pub const LAG: Number = Number { tag: 10_014, size: 8 };

/// An integer field that only a later version has, carried as a tagged field.
#[derive(Clone, Copy)]
pub struct Number {
    tag: i32,
    size: usize,
}

impl Number {
    /// Returns the field's value; `None` in a version without it.
    pub fn get(self, fields: &TaggedFields) -> Option<i64> {
        fields.get(&self.tag)?.clone().try_get_int(self.size).ok()
    }

    /// Returns tagged fields in which this field has the given value.
    pub fn of(self, value: i64) -> TaggedFields {
        [(self.tag, Bytes::copy_from_slice(&value.to_be_bytes()[8 - self.size..]))].into()
    }
}

/// The fields of a structure, in wire order. All later versions are flexible, so tagged fields follow implicitly. An
/// empty layout means that both versions encode identically.
pub(super) type Layout = &'static [Field];

#[derive(Clone, Copy)]
pub(super) enum Field {
    /// Fixed-size fields with this total size in bytes.
    Fixed(usize),
    /// A string or an array whose elements have this size in bytes.
    Elements(usize),
    Structures(Layout),
    Structure(Layout),
    /// A string that the later version drops.
    Removed,
    Added(Added),
}

/// A field that only the later version has.
#[derive(Clone, Copy)]
pub(super) struct Added {
    tag: i32,
    field: &'static Field,
    default: &'static [u8],
}

use Field::{Elements, Fixed, Removed, Structure, Structures};

const TEXT: Field = Elements(1);
const NUMBERS: Field = Elements(4);

const fn added(tag: i32, field: &'static Field, default: &'static [u8]) -> Field {
    Field::Added(Added { tag, field, default })
}

const ID: Field = added(TOPIC_ID, &Fixed(16), &[0; 16]);
const COMMITTED: Field = Structures(&[Removed, ID, Structures(&[Fixed(4 + 8 + 4), TEXT])]);

pub(super) const SAME: Layout = &[];
/// Version 5 (KIP-1242).
pub(super) const API_VERSIONS_REQUEST: Layout =
    &[TEXT, TEXT, added(CLUSTER_ID, &TEXT, &[0]), added(NODE_ID, &Fixed(4), &[255; 4])];
/// Version 3.
pub(super) const DELETE_GROUPS_RESPONSE: Layout =
    &[Fixed(4), Structures(&[TEXT, Fixed(2), added(ERROR_MESSAGE, &TEXT, &[0])])];
/// Version 5 (KIP-1066).
pub(super) const DESCRIBE_LOG_DIRS_RESPONSE: Layout = &[
    Fixed(4 + 2),
    Structures(&[
        Fixed(2),
        TEXT,
        Structures(&[TEXT, Structures(&[Fixed(4 + 8 + 8 + 1)])]),
        Fixed(8 + 8),
        added(IS_CORDONED, &Fixed(1), &[0]),
    ]),
];
/// Version 10 (KIP-848).
pub(super) const OFFSET_COMMIT_REQUEST: Layout = &[TEXT, Fixed(4), TEXT, TEXT, COMMITTED];
/// Version 10 (KIP-848).
pub(super) const OFFSET_FETCH_REQUEST: Layout =
    &[Structures(&[TEXT, TEXT, Fixed(4), Structures(&[Removed, ID, NUMBERS])]), Fixed(1)];
/// Version 6 (KIP-1319).
pub(super) const TXN_OFFSET_COMMIT_REQUEST: Layout =
    &[TEXT, TEXT, Fixed(8 + 2 + 4), TEXT, TEXT, COMMITTED];
/// Version 6 (KIP-1319).
pub(super) const TXN_OFFSET_COMMIT_RESPONSE: Layout =
    &[Fixed(4), Structures(&[Removed, ID, Structures(&[Fixed(4 + 2)])])];
/// Version 2 (KIP-1228).
pub(super) const WRITE_TXN_MARKERS_REQUEST: Layout = &[Structures(&[
    Fixed(8 + 2 + 1),
    Structures(&[TEXT, NUMBERS]),
    Fixed(4),
    added(TRANSACTION_VERSION, &Fixed(1), &[0]),
])];

const RENEWS: Field = added(IS_RENEWAL.tag, &Fixed(1), &[0]);
const COMPLETE: Field = added(COMPLETE_COUNT.tag, &Fixed(4), &[255; 4]);
const ACKNOWLEDGED: Field =
    Structures(&[Fixed(16), Structures(&[Fixed(4), Structures(&[Fixed(8 + 8), Elements(1)])])]);

/// Version 2 (KIP-1206, KIP-1222).
pub(super) const SHARE_FETCH_REQUEST: Layout = &[
    TEXT,
    TEXT,
    Fixed(6 * 4),
    added(ACQUIRE_MODE.tag, &Fixed(1), &[0]),
    RENEWS,
    ACKNOWLEDGED,
    Structures(&[Fixed(16), NUMBERS]),
];
/// Version 2 (KIP-1222).
pub(super) const SHARE_ACKNOWLEDGE_REQUEST: Layout = &[TEXT, TEXT, Fixed(4), RENEWS, ACKNOWLEDGED];
/// Version 2 (KIP-1222).
pub(super) const SHARE_ACKNOWLEDGE_RESPONSE: Layout = &[
    Fixed(4 + 2),
    TEXT,
    added(LOCK_TIMEOUT.tag, &Fixed(4), &[0; 4]),
    Structures(&[Fixed(16), Structures(&[Fixed(4 + 2), TEXT, Structure(&[Fixed(4 + 4)])])]),
    Structures(&[Fixed(4), TEXT, Fixed(4), TEXT]),
];
/// Version 1 (KIP-1226).
pub(super) const WRITE_SHARE_STATE_REQUEST: Layout = &[
    TEXT,
    Structures(&[
        Fixed(16),
        Structures(&[Fixed(4 + 4 + 4 + 8), COMPLETE, Structures(&[Fixed(8 + 8 + 1 + 2)])]),
    ]),
];
/// Version 1 (KIP-1226).
pub(super) const SHARE_SUMMARY_RESPONSE: Layout =
    &[Structures(&[Fixed(16), Structures(&[Fixed(4 + 2), TEXT, Fixed(4 + 4 + 8), COMPLETE])])];
/// Version 1 (KIP-1226).
pub(super) const SHARE_OFFSETS_RESPONSE: Layout = &[
    Fixed(4),
    Structures(&[
        TEXT,
        Structures(&[
            TEXT,
            Fixed(16),
            Structures(&[Fixed(4 + 8 + 4), added(LAG.tag, &Fixed(8), &[255; 8]), Fixed(2), TEXT]),
        ]),
        Fixed(2),
        TEXT,
    ]),
];

/// Returns the topic id that a later version sends instead of the name; nil if absent.
pub fn topic_id(fields: &TaggedFields) -> Uuid {
    fields.get(&TOPIC_ID).and_then(|id| Uuid::from_slice(id).ok()).unwrap_or_default()
}

/// Returns the tagged fields of a topic with this id.
pub fn with_topic_id(id: Uuid) -> TaggedFields {
    let id = (!id.is_nil()).then(|| (TOPIC_ID, Bytes::copy_from_slice(id.as_bytes())));
    id.into_iter().collect()
}

/// Returns the cluster id and node id that an ApiVersions request expects (KIP-1242); `None` and -1 where unspecified.
pub fn intended_node(fields: &TaggedFields) -> Option<(Option<Bytes>, i32)> {
    let mut cluster = fields.get(&CLUSTER_ID)?.clone();
    let is_null = unsigned_varint::take(&mut cluster)? == 0;
    let node = fields.get(&NODE_ID)?.clone().try_get_i32().ok()?;
    Some(((!is_null).then_some(cluster), node))
}

/// The versions of one message after the last one that the library knows.
#[derive(Clone, Copy)]
pub(super) struct LaterVersions {
    pub last_known: i16,
    pub layouts: &'static [Layout],
}

impl LaterVersions {
    pub(super) fn newest(self) -> i16 {
        self.last_known + self.layouts.len() as i16
    }

    fn layout(self, version: i16) -> Option<Layout> {
        let index = usize::try_from(i32::from(version) - i32::from(self.last_known) - 1);
        index.ok().and_then(|index| self.layouts.get(index)).copied()
    }

    /// Returns the library version to which `version` is translated.
    pub(super) fn known(self, version: i16) -> i16 {
        self.layout(version).map_or(version, |_| self.last_known)
    }

    /// Translates a message of this version, at the front of `body`, to the known version.
    pub(super) fn before_reading(self, body: &mut Bytes, version: i16) -> Result<(), String> {
        let Some(layout @ [_, ..]) = self.layout(version) else { return Ok(()) };
        let mut known = BytesMut::with_capacity(body.len() + 64);
        to_known(layout, body, &mut known).ok_or("it ends too early")?;
        known.put(body.split_off(0));
        *body = known.freeze();
        Ok(())
    }

    /// Translates the message at `frame[begin..]` from the known version to this version.
    pub(super) fn after_writing(self, frame: &mut BytesMut, begin: usize, version: i16) {
        let Some(layout @ [_, ..]) = self.layout(version) else { return };
        let mut known = frame.split_off(begin).freeze();
        to_later(layout, &mut known, frame).expect("the library writes all fields");
    }
}

/// Translates one structure from the later version to the known one; `None` if the input is truncated.
fn to_known(layout: Layout, from: &mut Bytes, to: &mut BytesMut) -> Option<()> {
    let mut moved = Vec::new();
    for field in layout {
        match field {
            Structures(inner) => each(inner, from, to, to_known)?,
            Structure(inner) => to_known(inner, from, to)?,
            Removed => to.put_u8(1),
            Field::Added(added) => moved.push((added.tag, take(added.field, from)?)),
            field => to.put(take(field, from)?),
        }
    }
    let mut tagged = take_tagged(from)?;
    tagged.extend(moved);
    put_tagged(to, &tagged);
    Some(())
}

/// Translates one structure from the known version to the later one.
fn to_later(layout: Layout, from: &mut Bytes, to: &mut BytesMut) -> Option<()> {
    let mut missing = Vec::new();
    for field in layout {
        match field {
            Structures(inner) => each(inner, from, to, to_later)?,
            Structure(inner) => to_later(inner, from, to)?,
            Removed => drop(take(&TEXT, from)?),
            Field::Added(added) => missing.push((to.len(), added)),
            field => to.put(take(field, from)?),
        }
    }
    let mut tagged = take_tagged(from)?;
    for (place, added) in missing.into_iter().rev() {
        // This keeps the frame's spare capacity. With `split_off`, every structure would reallocate the whole frame.
        let after = to[place..].to_vec();
        to.truncate(place);
        to.put(tagged.remove(&added.tag).unwrap_or(Bytes::from_static(added.default)));
        to.put_slice(&after);
    }
    put_tagged(to, &tagged);
    Some(())
}

type Translate = fn(Layout, &mut Bytes, &mut BytesMut) -> Option<()>;

/// Translates an array of structures.
fn each(layout: Layout, from: &mut Bytes, to: &mut BytesMut, translate: Translate) -> Option<()> {
    let count = unsigned_varint::take(from)?;
    unsigned_varint::put(to, count);
    // Every structure consumes at least one byte, so a bogus count fails quickly.
    (1..count).try_for_each(|_| translate(layout, from, to))
}

/// Takes a field without nested structures from the front of `from`.
fn take(field: &Field, from: &mut Bytes) -> Option<Bytes> {
    let size = match field {
        Fixed(size) => *size,
        Elements(each) => {
            let mut rest = &from[..];
            let count = unsigned_varint::take(&mut rest)?.saturating_sub(1) as usize;
            from.len() - rest.len() + count * each
        }
        Structures(_) | Structure(_) | Removed | Field::Added(_) => return None,
    };
    (size <= from.len()).then(|| from.split_to(size))
}

fn take_tagged(from: &mut Bytes) -> Option<TaggedFields> {
    let mut tagged = TaggedFields::new();
    for _ in 0..unsigned_varint::take(from)? {
        let tag = unsigned_varint::take(from)? as i32;
        let size = unsigned_varint::take(from)? as usize;
        tagged.insert(tag, take(&Fixed(size), from)?);
    }
    Some(tagged)
}

fn put_tagged(to: &mut BytesMut, tagged: &TaggedFields) {
    unsigned_varint::put(to, tagged.len() as u32);
    for (tag, value) in tagged {
        unsigned_varint::put(to, *tag as u32);
        unsigned_varint::put(to, value.len() as u32);
        to.put_slice(value);
    }
}

#[cfg(test)]
mod tests {
    use kafka_protocol::{
        messages::{
            delete_groups_response::DeletableGroupResult,
            offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic},
            write_txn_markers_request::WritableTxnMarker,
            *,
        },
        protocol::StrBytes,
    };
    use proptest::prelude::*;

    use super::*;
    use crate::codecs::Codec;

    const ID: Uuid = Uuid::from_u128(7);

    fn written(message: &impl Codec, version: i16) -> BytesMut {
        let mut frame = BytesMut::from(&b"head"[..]);
        message.write(&mut frame, version).unwrap();
        frame.split_off(4)
    }

    fn read<M: Codec>(bytes: &[u8], version: i16) -> Result<M, String> {
        M::read(&mut Bytes::copy_from_slice(bytes), version)
    }

    #[test]
    fn added_fields_have_their_places_and_defaults() {
        let groups = ["a", "b"].map(|group| {
            let group = StrBytes::from_static_str(group).into();
            DeletableGroupResult::default().with_group_id(group).with_error_code(69)
        });
        let response = DeleteGroupsResponse::default().with_results(groups.into());
        let results = [3, 2, b'a', 0, 69, 0, 0, 2, b'b', 0, 69, 0, 0];
        assert_eq!(written(&response, 3), [&[0; 4][..], &results, &[0]].concat()[..]);

        let marker = WritableTxnMarker::default()
            .with_unknown_tagged_field(TRANSACTION_VERSION, Bytes::from_static(&[2]));
        let request = WriteTxnMarkersRequest::default().with_markers(vec![marker]);
        let bytes = [&[2][..], &[0; 8 + 2 + 1], &[1], &[0; 4], &[2], &[0], &[0]].concat();
        assert_eq!(written(&request, 2), bytes[..]);
        assert_eq!(read::<WriteTxnMarkersRequest>(&bytes, 2).unwrap(), request);
    }

    #[test]
    fn topics_have_ids_and_no_names() {
        let partition = OffsetCommitRequestPartition::default().with_committed_offset(5);
        let topic = OffsetCommitRequestTopic::default()
            .with_name(StrBytes::from_static_str("gone").into())
            .with_partitions(vec![partition])
            .with_unknown_tagged_fields(with_topic_id(ID));
        let request = OffsetCommitRequest::default().with_topics(vec![topic]);
        let bytes = written(&request, 10);
        assert!(bytes.windows(16).any(|part| part == ID.as_bytes()));
        assert!(!bytes.windows(4).any(|part| part == b"gone"));
        let mut body = bytes.clone();
        body.put_slice(b"rest");
        let mut body = body.freeze();
        let returned = OffsetCommitRequest::read(&mut body, 10).unwrap();
        assert_eq!(&body[..], b"rest", "the bytes after a message stay");
        assert_eq!(topic_id(&returned.topics[0].unknown_tagged_fields), ID);
        assert_eq!(returned.topics[0].partitions, request.topics[0].partitions);
        assert_eq!(written(&returned, 10), bytes);
        for end in 0..bytes.len() {
            assert!(read::<OffsetCommitRequest>(&bytes[..end], 10).is_err(), "{end}");
        }
    }

    #[test]
    fn api_versions_can_name_the_expected_node() {
        let intended = |rest: &[u8]| {
            let request = read::<ApiVersionsRequest>(&[&[1, 1], rest, &[0]].concat(), 5).unwrap();
            intended_node(&request.unknown_tagged_fields)
        };
        assert_eq!(intended(&[0, 0, 0, 0, 1]), Some((None, 1)));
        let id = Some(Bytes::from_static(b"id"));
        assert_eq!(intended(&[3, b'i', b'd', 0, 0, 0, 1]), Some((id, 1)));
    }

    /// If the frame were copied for each structure, this would take minutes.
    #[test]
    fn a_large_message_is_copied_once() {
        let group =
            DeletableGroupResult::default().with_group_id(StrBytes::from_static_str("a").into());
        let response = DeleteGroupsResponse::default().with_results(vec![group; 200_000]);
        let bytes = written(&response, 3);
        assert_eq!(bytes.len(), written(&response, 2).len() + 200_000);
    }

    /// Decodes arbitrary bytes in the latest version. Whatever decodes must survive a round trip.
    fn attempt<M: Codec + PartialEq + std::fmt::Debug>(bytes: &[u8]) {
        let version = M::newest_version();
        if let Ok(message) = read::<M>(bytes, version) {
            let again = read::<M>(&written(&message, version), version);
            assert_eq!(again.unwrap(), message);
        }
    }

    proptest! {
        #[test]
        fn malicious_bytes_never_panic(bytes in prop::collection::vec(
            prop_oneof![4 => 0..4_u8, 1 => Just(255_u8), 1 => any::<u8>()], 0..80,
        )) {
            attempt::<ApiVersionsRequest>(&bytes);
            attempt::<DeleteGroupsResponse>(&bytes);
            attempt::<DescribeLogDirsResponse>(&bytes);
            attempt::<ListOffsetsRequest>(&bytes);
            attempt::<OffsetCommitRequest>(&bytes);
            attempt::<OffsetFetchRequest>(&bytes);
            attempt::<ShareAcknowledgeRequest>(&bytes);
            attempt::<ShareAcknowledgeResponse>(&bytes);
            attempt::<ShareFetchRequest>(&bytes);
            attempt::<TxnOffsetCommitRequest>(&bytes);
            attempt::<TxnOffsetCommitResponse>(&bytes);
            attempt::<WriteTxnMarkersRequest>(&bytes);
        }
    }
}
