//! The subscriptions and assignments embedded in JoinGroup and SyncGroup (`ConsumerProtocol`).

use bytes::{Buf, BufMut, BytesMut};
use kafka_protocol::messages::{
    ConsumerProtocolAssignment, ConsumerProtocolSubscription,
    consumer_protocol_assignment::TopicPartition as AssignedTopic,
    consumer_protocol_subscription::TopicPartition as OwnedTopic,
};
use retrial_protocol::message::decode_versioned;

use crate::prelude::*;

/// The `protocol_type` of consumer groups.
pub(crate) const PROTOCOL_TYPE: &str = "consumer";
const VERSION: i16 = 3;

/// A member, as its JoinGroup describes it to the leader.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct MemberSubscription {
    pub(crate) member: MemberId,
    pub(crate) instance: Option<String>,
    pub(crate) topics: Vec<TopicName>,
    /// The partitions that the member keeps during the rebalance; none with the eager protocol.
    pub(crate) owned: Vec<TopicPartition>,
    /// The generation in which the member owned them.
    pub(crate) generation: GenerationId,
    /// Opaque data for the assignor.
    pub(crate) user_data: Option<Bytes>,
}

impl MemberSubscription {
    /// Takes the owned partitions from the `sticky` assignor's user data. Missing or malformed data means none.
    pub(crate) fn with_sticky_data(self) -> Self {
        let previous = self.user_data.clone().and_then(decode_sticky);
        let (owned, generation) = previous.unwrap_or((Vec::new(), GenerationId(-1)));
        MemberSubscription { owned, generation, ..self }
    }
}

/// Partitions by member; every member has an entry.
pub(crate) type Assignment = SortedMap<MemberId, Vec<TopicPartition>>;

pub(crate) fn encode_subscription<'a>(
    topics: impl Iterator<Item = &'a TopicName>,
    owned: &[TopicPartition],
    generation: GenerationId,
    user_data: Option<Bytes>,
) -> Bytes {
    let topics = topics.map(|topic| text(topic.as_str())).collect();
    let owned = numbers_by_topic(owned).into_iter().map(|(topic, partitions)| {
        OwnedTopic::default().with_topic(topic.into()).with_partitions(partitions)
    });
    let subscription = ConsumerProtocolSubscription::default()
        .with_topics(topics)
        .with_user_data(user_data)
        .with_owned_partitions(owned.collect())
        .with_generation_id(generation.0);
    versioned(&subscription)
}

pub(crate) fn decode_subscription(
    member: MemberId,
    instance: Option<String>,
    bytes: Bytes,
) -> Result<MemberSubscription, String> {
    let subscription: ConsumerProtocolSubscription =
        decode_versioned(bytes).map_err(|error| error.to_string())?;
    let owned = subscription.owned_partitions.iter().flat_map(|owned| {
        let name = TopicName::from(owned.topic.as_str());
        owned.partitions.iter().map(move |number| TopicPartition::new(name.clone(), *number))
    });
    Ok(MemberSubscription {
        member,
        instance,
        topics: subscription.topics.iter().map(|topic| TopicName::from(topic.as_str())).collect(),
        owned: owned.collect(),
        generation: GenerationId(subscription.generation_id),
        user_data: subscription.user_data,
    })
}

/// Encodes the `sticky` assignor's user data: the member's previous assignment (`STICKY_ASSIGNOR_USER_DATA_V1`).
pub(crate) fn encode_sticky(partitions: &[TopicPartition], generation: GenerationId) -> Bytes {
    let topics = numbers_by_topic(partitions);
    let mut bytes = BytesMut::new();
    bytes.put_i32(topics.len() as i32);
    for (topic, numbers) in &topics {
        bytes.put_i16(topic.len() as i16);
        bytes.put_slice(topic.as_bytes());
        bytes.put_i32(numbers.len() as i32);
        numbers.iter().for_each(|number| bytes.put_i32(*number));
    }
    bytes.put_i32(generation.0);
    bytes.freeze()
}

fn decode_sticky(mut bytes: Bytes) -> Option<(Vec<TopicPartition>, GenerationId)> {
    let mut partitions = Vec::new();
    for _ in 0..bytes.try_get_i32().ok()? {
        let length = usize::try_from(bytes.try_get_i16().ok()?).ok()?;
        let topic = TopicName::from(str::from_utf8(bytes.get(..length)?).ok()?);
        bytes.advance(length);
        for _ in 0..bytes.try_get_i32().ok()? {
            partitions.push(TopicPartition::new(topic.clone(), bytes.try_get_i32().ok()?));
        }
    }
    // Version 0 has no generation.
    Some((partitions, GenerationId(bytes.try_get_i32().unwrap_or(-1))))
}

fn numbers_by_topic(partitions: &[TopicPartition]) -> SortedMap<StrBytes, Vec<i32>> {
    let mut topics: SortedMap<StrBytes, Vec<i32>> = SortedMap::new();
    for partition in partitions {
        let name = text(partition.topic.as_str());
        topics.entry(name).or_default().push(partition.partition);
    }
    topics
}

pub(crate) fn encode_assignment(partitions: &[TopicPartition]) -> Bytes {
    let topics = numbers_by_topic(partitions).into_iter().map(|(topic, partitions)| {
        AssignedTopic::default().with_topic(topic.into()).with_partitions(partitions)
    });
    let assignment =
        ConsumerProtocolAssignment::default().with_assigned_partitions(topics.collect());
    versioned(&assignment)
}

/// Returns the assigned partitions, sorted by topic and number. Empty bytes mean no partitions.
pub(crate) fn decode_assignment(bytes: Bytes) -> Result<Vec<TopicPartition>, String> {
    if bytes.is_empty() {
        return Ok(Vec::new());
    }
    let assignment: ConsumerProtocolAssignment =
        decode_versioned(bytes).map_err(|error| error.to_string())?;
    let mut partitions = Vec::new();
    for topic in &assignment.assigned_partitions {
        let name = TopicName::from(topic.topic.as_str());
        let numbers = topic.partitions.iter();
        partitions.extend(numbers.map(|number| TopicPartition::new(name.clone(), *number)));
    }
    partitions.sort();
    Ok(partitions)
}

fn versioned<M: Codec>(message: &M) -> Bytes {
    let mut bytes = BytesMut::new();
    bytes.put_i16(VERSION);
    message.write(&mut bytes, VERSION).expect("all fields exist in this version");
    bytes.freeze()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn an_assignment_survives_the_wire_sorted() {
        let partitions =
            [TopicPartition::new("u", 1), TopicPartition::new("t", 2), TopicPartition::new("t", 0)];
        let decoded = decode_assignment(encode_assignment(&partitions)).unwrap();
        let shown: Vec<String> = decoded.iter().map(ToString::to_string).collect();
        assert_eq!(shown, ["t-0", "t-2", "u-1"]);
    }

    #[test]
    fn a_subscription_survives_the_wire() {
        let topics = [TopicName::from("a"), TopicName::from("b")];
        let owned = [TopicPartition::new("a", 0), TopicPartition::new("b", 2)];
        let bytes = encode_subscription(topics.iter(), &owned, GenerationId(4), None);
        assert_eq!(&bytes[..2], [0, 3]);
        let read = decode_subscription("m".into(), None, bytes).unwrap();
        assert_eq!((&read.topics[..], &read.owned[..]), (&topics[..], &owned[..]));
        assert_eq!(read.generation, GenerationId(4));
    }

    #[test]
    fn the_data_of_sticky_has_the_layout_of_java() {
        let owned = vec![TopicPartition::new("t", 2)];
        let bytes = encode_sticky(&owned, GenerationId(4));
        assert_eq!(bytes[..], [0, 0, 0, 1, 0, 1, b't', 0, 0, 0, 1, 0, 0, 0, 2, 0, 0, 0, 4]);
        assert_eq!(decode_sticky(bytes), Some((owned, GenerationId(4))));
    }

    #[test]
    fn malformed_messages_of_the_consumer_protocol_are_rejected() {
        let decode_subscription = |bytes| decode_subscription("m".into(), None, bytes);
        assert!(decode_subscription(Bytes::from_static(&[0])).is_err());
        assert!(decode_subscription(Bytes::from_static(&[0, 3, 0])).is_err());
        // Two billion topics in six bytes.
        let absurd = Bytes::from_static(&[0, 3, 0x7f, 255, 255, 255]);
        assert!(decode_subscription(absurd.clone()).is_err());
        assert!(decode_assignment(absurd).is_err());
    }

    proptest! {
        #[test]
        fn no_subscription_or_assignment_causes_a_panic(bytes in prop::collection::vec(any::<u8>(), 0..80)) {
            let _ = decode_subscription("m".into(), None, bytes.clone().into());
            let _ = decode_sticky(bytes.clone().into());
            let _ = decode_assignment(bytes.into());
        }
    }
}
