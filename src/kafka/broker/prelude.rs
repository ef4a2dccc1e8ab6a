//! Common imports, including all of Kafka's request and response types.

pub(crate) use std::{
    collections::{BTreeMap, HashSet, VecDeque},
    io,
    sync::{
        Arc, MutexGuard, Weak,
        atomic::{AtomicBool, AtomicU64},
    },
    time::Duration,
};

pub(crate) use bytes::{BufMut, Bytes, BytesMut};
pub(crate) use kafka_protocol::{
    messages::{
        BrokerId as WireBrokerId, GroupId as WireGroupId, ProducerId as WireProducerId,
        TopicName as WireTopicName, *,
    },
    protocol::StrBytes,
};
pub(crate) use rand_chacha::ChaCha8Rng;
pub(crate) use retrial_config::{
    BrokerConfig, BrokerLayers, CleanupPolicy, IsolationLevel, MetadataLogConfig, Settings,
    TopicConfig,
};
pub(crate) use retrial_controller::{
    Controller, ControllerResponse, Effect as ControllerEffect, Rejection, check_topic_name,
};
pub(crate) use retrial_coordinator::{
    OFFSETS_TOPIC, TRANSACTIONS_TOPIC,
    group::{GroupCoordinator, GroupResponse},
    is_internal,
    transaction::{MarkersToSend, ProducerIdSource, TransactionCoordinator, TransactionResponse},
};
pub(crate) use retrial_env::{Address, BoxFuture, Disk, Env, Instant, Lock, Stream, WallTime};
pub(crate) use retrial_events::{BrokerEvent, Event, LogChange, ReplicaChange};
pub(crate) use retrial_log::{
    AppendError, AppendOrigin, CheckpointError, Log, LogError, MinOneMessage, Slice,
};
pub(crate) use retrial_metadata::{
    Image, METADATA_TOPIC, MetadataRecord, PartitionImage, TopicImage,
};
pub(crate) use retrial_protocol::{
    ResponseError,
    batch::{BatchBuilder, BatchHeader, BatchOptions, Batches, Compression},
    message::{RequestHead, text},
};
pub(crate) use retrial_raft::{OffsetAndEpoch, RoleName};
pub(crate) use retrial_replica::{
    AcksState, FollowerFetch, ReadFrom, Replica, ReplicaContext, RequiredAcks,
};
pub(crate) use retrial_security::{Principal, Requester};
pub(crate) use retrial_types::{
    BrokerEpoch, BrokerId, LeaderEpoch, Offset, ProducerId, ProducerIdAndEpoch, Sequence,
    SortedMap, SortedSet, Timestamp, TopicName, TopicPartition, reached,
};
pub(crate) use tokio::sync::Notify;
pub(crate) use uuid::Uuid;
