//! Imports shared by most modules of this crate, including all of Kafka's request and response types.

pub(crate) use std::{collections::BTreeMap, sync::Arc};

pub(crate) use kafka_protocol::{messages::*, protocol::StrBytes};
pub(crate) use rand_chacha::ChaCha8Rng;
pub(crate) use retrial_env::Instant;
pub(crate) use retrial_metadata::{
    BrokerRegistration, ConfigResource, MetadataRecord, PartitionImage, TopicImage,
};
pub(crate) use retrial_protocol::ResponseError;
pub(crate) use retrial_types::{BrokerEpoch, BrokerId, Offset, SortedMap, SortedSet, reached};
pub(crate) use uuid::Uuid;
