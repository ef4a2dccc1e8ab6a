//! A client's metadata: brokers, topics, partitions and their leaders.
//!
//! No I/O: responses go in, requests come out, and [`Metadata::due_at`] returns when to refresh.

use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
use uuid::Uuid;

use crate::{error::code_error, prelude::*, retry::Backoff};

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct PartitionMetadata {
    pub(crate) leader: Option<BrokerId>,
    pub(crate) epoch: LeaderEpoch,
}

/// The topics that a refresh requests.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum WantedTopics {
    All,
    Named(SortedSet<TopicName>),
}

/// The `allow_auto_topic_creation` flag of Metadata requests.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum AutoCreate {
    Allowed,
    Disallowed,
}

/// When a client next requests metadata for a topic that does not exist.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum MissingTopics {
    /// After the retry backoff.
    RetrySoon,
    /// With the next regular refresh.
    RetryOnRefresh,
}

#[derive(Debug)]
pub(crate) struct Metadata {
    wanted: WantedTopics,
    auto_create: AutoCreate,
    missing_topics: MissingTopics,
    max_age: Duration,
    backoff: Backoff,
    brokers: SortedMap<BrokerId, Address>,
    controller: Option<BrokerId>,
    topics: SortedMap<TopicName, Vec<PartitionMetadata>>,
    names: SortedMap<Uuid, TopicName>,
    errors: SortedMap<TopicName, ResponseError>,
    /// Internal topics, such as `__consumer_offsets`.
    internal: SortedSet<TopicName>,
    /// True if the last request was for all topics.
    requested_all: bool,
    /// True if `topics` came from such a request.
    has_all_topics: bool,
    /// Number of responses applied.
    version: u64,
    update_requested: bool,
    /// `None` before the first response.
    last_success: Option<Instant>,
    /// No request before this instant.
    allowed_at: Instant,
    failures: u32,
}

impl Metadata {
    pub(crate) fn new(
        wanted: WantedTopics,
        auto_create: AutoCreate,
        missing_topics: MissingTopics,
        max_age: Duration,
        backoff: Backoff,
    ) -> Self {
        Metadata {
            wanted,
            auto_create,
            missing_topics,
            max_age,
            backoff,
            brokers: SortedMap::new(),
            controller: None,
            topics: SortedMap::new(),
            names: SortedMap::new(),
            errors: SortedMap::new(),
            internal: SortedSet::new(),
            requested_all: false,
            has_all_topics: false,
            version: 0,
            update_requested: false,
            last_success: None,
            allowed_at: Instant::default(),
            failures: 0,
        }
    }

    pub(crate) fn version(&self) -> u64 {
        self.version
    }

    pub(crate) fn brokers(&self) -> &SortedMap<BrokerId, Address> {
        &self.brokers
    }

    pub(crate) fn controller(&self) -> Option<BrokerId> {
        self.controller
    }

    pub(crate) fn topics(&self) -> impl Iterator<Item = (&TopicName, &[PartitionMetadata])> {
        self.topics.iter().map(|(topic, partitions)| (topic, partitions.as_slice()))
    }

    /// True if [`Self::topics`] returns all topics of the cluster.
    pub(crate) fn has_all_topics(&self) -> bool {
        self.has_all_topics
    }

    pub(crate) fn is_internal(&self, topic: &TopicName) -> bool {
        self.internal.contains(topic)
    }

    /// Returns the partitions of a topic, indexed by number; `None` while the topic is not known.
    pub(crate) fn partitions(&self, topic: &TopicName) -> Option<&[PartitionMetadata]> {
        self.topics.get(topic).map(Vec::as_slice)
    }

    /// Returns the name of the topic with this id.
    pub(crate) fn name_of(&self, id: Uuid) -> Option<&TopicName> {
        self.names.get(&id)
    }

    pub(crate) fn partition(&self, partition: &TopicPartition) -> Option<&PartitionMetadata> {
        self.topics.get(&partition.topic)?.get(usize::try_from(partition.partition).ok()?)
    }

    pub(crate) fn leader(&self, partition: &TopicPartition) -> Option<BrokerId> {
        self.partition(partition)?.leader
    }

    /// Notes a leader epoch that was found elsewhere (`updateLastSeenEpochIfNewer`). If it is newer than the metadata, the
    /// leader is not known until the next update.
    pub(crate) fn update_last_seen_epoch(
        &mut self,
        partition: &TopicPartition,
        epoch: LeaderEpoch,
    ) {
        let Ok(index) = usize::try_from(partition.partition) else { return };
        let partitions = self.topics.get_mut(&partition.topic);
        let known = partitions.and_then(|partitions| partitions.get_mut(index));
        if let Some(known) = known.filter(|known| known.epoch < epoch) {
            *known = PartitionMetadata { leader: None, epoch };
            self.update_requested = true;
        }
    }

    /// Returns the reason why the last response had no partitions for the topic.
    pub(crate) fn error(&self, topic: &TopicName) -> Option<ResponseError> {
        self.errors.get(topic).copied()
    }

    /// Adds a topic to the refreshes, and requests one if the topic is new.
    pub(crate) fn add_topic(&mut self, topic: &TopicName) {
        if let WantedTopics::Named(topics) = &mut self.wanted
            && !topics.contains(topic)
        {
            topics.insert(topic.clone());
            self.request_new_topics();
        }
    }

    /// Replaces the topics that refreshes request.
    pub(crate) fn set_wanted(&mut self, wanted: WantedTopics) {
        if self.wanted != wanted {
            self.wanted = wanted;
            self.request_new_topics();
        }
    }

    /// Requests an update without backoff, because these topics have never been requested.
    fn request_new_topics(&mut self) {
        self.update_requested = true;
        self.allowed_at = Instant::default();
    }

    pub(crate) fn request_update(&mut self) {
        self.update_requested = true;
    }

    pub(crate) fn update_is_requested(&self) -> bool {
        self.update_requested
    }

    /// Returns when the next refresh is due: never before the backoff after the last one has ended.
    pub(crate) fn due_at(&self) -> Instant {
        let expires = match self.last_success {
            _ if self.update_requested => Instant::default(),
            None => Instant::default(),
            Some(at) => at + self.max_age,
        };
        expires.max(self.allowed_at)
    }

    pub(crate) fn request(&self) -> MetadataRequest {
        let topics = match &self.wanted {
            WantedTopics::All => None,
            WantedTopics::Named(names) => Some(
                names
                    .iter()
                    .map(|name| {
                        let name = text(name.as_str());
                        MetadataRequestTopic::default().with_name(Some(name.into()))
                    })
                    .collect(),
            ),
        };
        MetadataRequest::default()
            .with_topics(topics)
            .with_allow_auto_topic_creation(self.auto_create == AutoCreate::Allowed)
    }

    /// Records that a refresh has been sent. An update requested after this point needs a new one.
    pub(crate) fn on_request_sent(&mut self) {
        self.update_requested = false;
        self.requested_all = self.wanted == WantedTopics::All;
    }

    /// Forgets brokers and topics, because no known broker can be reached (`Metadata.rebootstrap`).
    pub(crate) fn clear(&mut self) {
        self.version += 1;
        self.has_all_topics = false;
        self.brokers.clear();
        self.controller = None;
        self.topics.clear();
        self.names.clear();
        self.errors.clear();
        self.update_requested = true;
    }

    pub(crate) fn on_failure(&mut self, now: Instant, rng: &mut ChaCha8Rng) {
        self.update_requested = true;
        self.allowed_at = now + self.backoff.delay(self.failures, rng);
        self.failures += 1;
    }

    pub(crate) fn update(
        &mut self,
        response: MetadataResponse,
        now: Instant,
        rng: &mut ChaCha8Rng,
    ) {
        self.version += 1;
        self.failures = 0;
        self.has_all_topics = self.requested_all;
        self.last_success = Some(now);
        self.allowed_at = now + self.backoff.delay(0, rng);
        let brokers = response.brokers.iter().map(|broker| {
            let port = u16::try_from(broker.port).unwrap_or_default();
            (BrokerId(broker.node_id.0), Address::new(broker.host.as_str(), port))
        });
        self.brokers = brokers.collect();
        let controller = BrokerId(response.controller_id.0);
        self.controller = (controller.0 >= 0).then_some(controller);
        let known = std::mem::take(&mut self.topics);
        let known_ids = std::mem::take(&mut self.names);
        self.errors.clear();
        for topic in &response.topics {
            let Some(name) = &topic.name else { continue };
            let name = TopicName::from(name.0.as_str());
            if let Some(error) = code_error(topic.error_code) {
                let is_missing = error == ResponseError::UnknownTopicOrPartition;
                let waits = is_missing && self.missing_topics == MissingTopics::RetryOnRefresh;
                if is_stale_metadata(error) && !waits {
                    self.update_requested = true;
                }
                self.errors.insert(name, error);
                continue;
            }
            // Leader epochs restart when a topic is recreated with a new id.
            let before = known.get(&name).filter(|_| known_ids.contains_key(&topic.topic_id));
            let partitions = self.read_partitions(topic, before);
            self.names.insert(topic.topic_id, name.clone());
            self.internal.extend(topic.is_internal.then(|| name.clone()));
            self.topics.insert(name, partitions);
        }
        if let WantedTopics::Named(wanted) = &self.wanted
            && wanted
                .iter()
                .any(|name| !self.topics.contains_key(name) && !self.errors.contains_key(name))
        {
            self.update_requested = true;
        }
    }

    /// Returns the partitions of a response. A known leader stays if the response has an older leader epoch, because
    /// that broker lags behind. A leader that the response's brokers do not include has no address, and counts as unknown
    /// (`MetadataResponse.toPartitionInfo`).
    fn read_partitions(
        &mut self,
        topic: &kafka_protocol::messages::metadata_response::MetadataResponseTopic,
        known: Option<&Vec<PartitionMetadata>>,
    ) -> Vec<PartitionMetadata> {
        let count = topic.partitions.iter().map(|p| p.partition_index + 1).max().unwrap_or(0);
        let unknown = PartitionMetadata { leader: None, epoch: LeaderEpoch(-1) };
        let mut partitions = vec![unknown; usize::try_from(count).unwrap_or(0)];
        for partition in &topic.partitions {
            let Ok(index) = usize::try_from(partition.partition_index) else { continue };
            let leader = BrokerId(partition.leader_id.0);
            let fresh = PartitionMetadata {
                leader: (leader.0 >= 0).then_some(leader),
                epoch: LeaderEpoch(partition.leader_epoch),
            };
            if fresh.leader.is_none() || code_error(partition.error_code).is_some() {
                self.update_requested = true;
            }
            let mut newest = match known.and_then(|known| known.get(index)) {
                Some(old) if fresh.epoch.0 >= 0 && old.epoch > fresh.epoch => old.clone(),
                _ => fresh,
            };
            if newest.leader.take_if(|leader| !self.brokers.contains_key(leader)).is_some() {
                self.update_requested = true;
            }
            partitions[index] = newest;
        }
        partitions
    }
}

/// Converts a topic name to its wire type.
pub(crate) fn wire_name(topic: &TopicName) -> kafka_protocol::messages::TopicName {
    StrBytes::from_string(topic.to_string()).into()
}

/// True for errors that mean that the client's metadata is stale (`InvalidMetadataException`).
pub(crate) fn is_stale_metadata(error: ResponseError) -> bool {
    use ResponseError as E;
    matches!(
        error,
        E::UnknownTopicOrPartition
            | E::LeaderNotAvailable
            | E::NotLeaderOrFollower
            | E::ReplicaNotAvailable
            | E::NetworkException
            | E::KafkaStorageError
            | E::FencedLeaderEpoch
            | E::ListenerNotFound
            | E::UnknownTopicId
            | E::InconsistentTopicId
            | E::PreferredLeaderNotAvailable
            | E::EligibleLeadersNotAvailable
    )
}
