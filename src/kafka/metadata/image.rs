//! The metadata image: the cluster state that results from replaying the metadata log (Kafka's `MetadataImage`).

use std::{collections::BTreeMap, sync::Arc};

use retrial_security::{Acls, ScramCredential, ScramMechanism};
use retrial_types::{BrokerEpoch, BrokerId, ProducerId, SortedMap, TopicName, TopicPartition};
use uuid::Uuid;

use super::{
    BrokerRegistration, ClientQuotas, ConfigResource, MetadataRecord, PartitionChange,
    PartitionImage, RegistrationChange,
};

/// Kafka writes this feature first, because it determines how later records are read.
pub const METADATA_VERSION: &str = "metadata.version";

/// A topic with its partitions and configuration overrides.
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct TopicImage {
    pub name: TopicName,
    pub id: Uuid,
    /// By partition number.
    pub partitions: SortedMap<i32, Arc<PartitionImage>>,
    /// Configuration overrides. Other settings have their defaults.
    pub config: SortedMap<String, String>,
}

/// Settings by name.
type Config = SortedMap<String, String>;

/// The metadata at one offset of its log. It is cheap to clone, because images share their unchanged parts.
///
/// - `names` has the id of each topic in `topics` exactly once.
/// - No entry is empty: a topic or node without settings has none, and neither has an entity without quotas.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Image {
    features: Arc<SortedMap<String, i16>>,
    brokers: Arc<SortedMap<BrokerId, Arc<BrokerRegistration>>>,
    topics: Arc<SortedMap<TopicName, Arc<TopicImage>>>,
    names: Arc<BTreeMap<Uuid, TopicName>>,
    /// Keyed by node id; the empty string holds the cluster-wide defaults.
    broker_configs: Arc<SortedMap<String, Arc<Config>>>,
    group_configs: Arc<SortedMap<String, Arc<Config>>>,
    client_quotas: Arc<ClientQuotas>,
    next_producer_id: ProducerId,
    /// By user and mechanism.
    scram: Arc<SortedMap<(String, ScramMechanism), ScramCredential>>,
    acls: Arc<Acls>,
}

impl Image {
    /// Returns all topics, in the order of their names.
    pub fn topics(&self) -> impl Iterator<Item = &Arc<TopicImage>> {
        self.topics.values()
    }

    /// Finds a topic by its name.
    pub fn topic(&self, name: &str) -> Option<&Arc<TopicImage>> {
        self.topics.get(name)
    }

    /// Finds a topic by its id. A recreated topic has a new id.
    pub fn topic_by_id(&self, id: Uuid) -> Option<&Arc<TopicImage>> {
        self.topics.get(self.names.get(&id)?)
    }

    /// Returns the replicas, the ISR and the leader of a partition.
    pub fn partition(&self, partition: &TopicPartition) -> Option<&PartitionImage> {
        let topic = self.topic(partition.topic.as_str())?;
        topic.partitions.get(&partition.partition).map(Arc::as_ref)
    }

    /// Returns all registered brokers, including fenced ones.
    pub fn brokers(&self) -> impl Iterator<Item = &Arc<BrokerRegistration>> {
        self.brokers.values()
    }

    /// Returns the registration of a broker, fenced or not.
    pub fn broker(&self, id: BrokerId) -> Option<&Arc<BrokerRegistration>> {
        self.brokers.get(&id)
    }

    /// Returns the dynamic configuration of a node, or the cluster-wide defaults if `node` is empty.
    pub fn broker_config(&self, node: &str) -> Option<&SortedMap<String, String>> {
        self.broker_configs.get(node).map(Arc::as_ref)
    }

    /// Returns the configuration overrides of a resource.
    pub fn config(&self, resource: &ConfigResource) -> Option<&SortedMap<String, String>> {
        match resource {
            ConfigResource::Topic(name) => self.topic(name.as_str()).map(|topic| &topic.config),
            ConfigResource::Broker(node) => self.broker_config(node),
            ConfigResource::Group(group) => self.group_configs.get(group).map(Arc::as_ref),
        }
    }

    /// Returns the names of the groups that have settings.
    pub fn groups_with_config(&self) -> impl Iterator<Item = &str> {
        self.group_configs.keys().map(String::as_str)
    }

    /// Returns the quotas of all users, client ids and addresses.
    pub fn client_quotas(&self) -> &Arc<ClientQuotas> {
        &self.client_quotas
    }

    /// Returns the levels of the enabled features.
    pub fn features(&self) -> &SortedMap<String, i16> {
        &self.features
    }

    /// Returns the partitions of topics that were deleted since an earlier image.
    pub fn deleted_since(&self, earlier: &Image) -> Vec<TopicPartition> {
        let mut partitions = Vec::new();
        for topic in earlier.topics().filter(|topic| !self.names.contains_key(&topic.id)) {
            for partition in topic.partitions.keys() {
                partitions.push(TopicPartition::new(topic.name.clone(), *partition));
            }
        }
        partitions
    }

    /// Returns the first producer id after all allocated blocks.
    pub fn next_producer_id(&self) -> ProducerId {
        self.next_producer_id
    }

    /// Returns all ACLs.
    pub fn acls(&self) -> &Acls {
        &self.acls
    }

    /// Returns a user's SCRAM credential for a mechanism.
    pub fn scram_credential(
        &self,
        mechanism: ScramMechanism,
        user: &str,
    ) -> Option<&ScramCredential> {
        self.scram.get(&(user.to_owned(), mechanism))
    }

    /// Returns all credentials, by user.
    pub fn scram_credentials(
        &self,
    ) -> impl Iterator<Item = (&str, ScramMechanism, &ScramCredential)> {
        self.scram
            .iter()
            .map(|((user, mechanism), credential)| (user.as_str(), *mechanism, credential))
    }

    /// Applies one record. A record for an unknown topic, broker or broker epoch indicates an inconsistent log and is
    /// ignored, whereas Kafka treats it as fatal.
    pub fn apply(&mut self, record: MetadataRecord) {
        match record {
            MetadataRecord::RegisterBroker(broker) => {
                Arc::make_mut(&mut self.brokers).insert(broker.id, Arc::new(broker));
            }
            MetadataRecord::UnregisterBroker { id, epoch } => {
                if self.broker(id).is_some_and(|broker| broker.epoch == epoch) {
                    Arc::make_mut(&mut self.brokers).remove(&id);
                }
            }
            MetadataRecord::RegistrationChange { id, epoch, change } => {
                self.change_registration(id, epoch, &change);
            }
            MetadataRecord::FenceBroker { id, epoch } => self.fence(id, epoch, true),
            MetadataRecord::UnfenceBroker { id, epoch } => self.fence(id, epoch, false),
            MetadataRecord::Topic { name, id } => self.add_topic(name, id),
            MetadataRecord::Partition { topic_id, partition, image } => {
                if let Some(topic) = self.topic_mut(topic_id) {
                    topic.partitions.insert(partition, Arc::new(image));
                }
            }
            MetadataRecord::PartitionChange { topic_id, partition, change } => {
                self.change_partition(topic_id, partition, &change);
            }
            MetadataRecord::RemoveTopic { id } => {
                if let Some(name) = Arc::make_mut(&mut self.names).remove(&id) {
                    Arc::make_mut(&mut self.topics).remove(&name);
                }
            }
            MetadataRecord::Config { resource, name, value } => {
                self.configure(resource, name, value);
            }
            MetadataRecord::ClientQuota { entity, name, value } => {
                let quotas = Arc::make_mut(&mut self.client_quotas);
                let of_entity = quotas.entry(entity.clone()).or_default();
                match value {
                    Some(value) => of_entity.insert(name, value),
                    None => of_entity.remove(&name),
                };
                if of_entity.is_empty() {
                    quotas.remove(&entity);
                }
            }
            MetadataRecord::ProducerIds { next, .. } => self.next_producer_id = next,
            MetadataRecord::FeatureLevel { name, level: 0 } => {
                Arc::make_mut(&mut self.features).remove(&name);
            }
            MetadataRecord::FeatureLevel { name, level } => {
                Arc::make_mut(&mut self.features).insert(name, level);
            }
            MetadataRecord::ScramCredential { user, mechanism, credential } => {
                Arc::make_mut(&mut self.scram).insert((user, mechanism), credential);
            }
            MetadataRecord::RemoveScramCredential { user, mechanism } => {
                Arc::make_mut(&mut self.scram).remove(&(user, mechanism));
            }
            MetadataRecord::Acl { id, acl } => Arc::make_mut(&mut self.acls).insert(id, acl),
            MetadataRecord::RemoveAcl { id } => Arc::make_mut(&mut self.acls).remove(id),
            MetadataRecord::NoOp => {}
        }
    }

    fn change_registration(
        &mut self,
        id: BrokerId,
        epoch: BrokerEpoch,
        change: &RegistrationChange,
    ) {
        if self.broker(id).is_none_or(|broker| broker.epoch != epoch) {
            return;
        }
        let broker = Arc::make_mut(&mut self.brokers).get_mut(&id).expect("checked above");
        let broker = Arc::make_mut(broker);
        broker.fenced = change.fenced.unwrap_or(broker.fenced);
        broker.in_controlled_shutdown |= change.enters_controlled_shutdown;
        if !change.directories.is_empty() {
            broker.directories.clone_from(&change.directories);
        }
    }

    fn fence(&mut self, id: BrokerId, epoch: BrokerEpoch, fenced: bool) {
        let change = RegistrationChange { fenced: Some(fenced), ..Default::default() };
        self.change_registration(id, epoch, &change);
    }

    fn add_topic(&mut self, name: TopicName, id: Uuid) {
        Arc::make_mut(&mut self.names).insert(id, name.clone());
        let topic = TopicImage {
            name: name.clone(),
            id,
            partitions: SortedMap::new(),
            config: SortedMap::new(),
        };
        Arc::make_mut(&mut self.topics).insert(name, Arc::new(topic));
    }

    fn topic_mut(&mut self, id: Uuid) -> Option<&mut TopicImage> {
        let name = self.names.get(&id)?;
        Arc::make_mut(&mut self.topics).get_mut(name).map(Arc::make_mut)
    }

    fn change_partition(&mut self, topic: Uuid, partition: i32, change: &PartitionChange) {
        let partitions = self.topic_mut(topic).map(|topic| &mut topic.partitions);
        if let Some(image) = partitions.and_then(|partitions| partitions.get_mut(&partition)) {
            Arc::make_mut(image).change(change);
        }
    }

    fn configure(&mut self, resource: ConfigResource, name: String, value: Option<String>) {
        let is_group = matches!(resource, ConfigResource::Group(_));
        match resource {
            ConfigResource::Topic(topic) => {
                let topics = Arc::make_mut(&mut self.topics);
                if let Some(topic) = topics.get_mut(&topic) {
                    set(&mut Arc::make_mut(topic).config, name, value);
                }
            }
            ConfigResource::Broker(owner) | ConfigResource::Group(owner) => {
                let configs =
                    if is_group { &mut self.group_configs } else { &mut self.broker_configs };
                let configs = Arc::make_mut(configs);
                let config = configs.entry(owner.clone()).or_default();
                set(Arc::make_mut(config), name, value);
                if config.is_empty() {
                    configs.remove(&owner);
                }
            }
        }
    }

    /// Returns a snapshot: records that produce this image, in the order of `MetadataImage.write`.
    ///
    /// Topics are sorted by name, brokers by id; Kafka writes them in unspecified order.
    pub fn records(&self) -> Vec<MetadataRecord> {
        let mut records = Vec::new();
        let (first, others): (Vec<_>, Vec<_>) =
            self.features.iter().partition(|(name, _)| *name == METADATA_VERSION);
        for (name, level) in first.into_iter().chain(others) {
            records.push(MetadataRecord::FeatureLevel { name: name.clone(), level: *level });
        }
        for broker in self.brokers() {
            records.push(MetadataRecord::RegisterBroker(BrokerRegistration::clone(broker)));
        }
        for topic in self.topics() {
            records.push(MetadataRecord::Topic { name: topic.name.clone(), id: topic.id });
            for (partition, image) in &topic.partitions {
                records.push(MetadataRecord::Partition {
                    topic_id: topic.id,
                    partition: *partition,
                    image: PartitionImage::clone(image),
                });
            }
        }
        for (node, config) in self.broker_configs.iter() {
            add_config(&mut records, &ConfigResource::Broker(node.clone()), config);
        }
        for topic in self.topics() {
            add_config(&mut records, &ConfigResource::Topic(topic.name.clone()), &topic.config);
        }
        for (group, config) in self.group_configs.iter() {
            add_config(&mut records, &ConfigResource::Group(group.clone()), config);
        }
        for (entity, quotas) in self.client_quotas.iter() {
            records.extend(quotas.iter().map(|(name, value)| MetadataRecord::ClientQuota {
                entity: entity.clone(),
                name: name.clone(),
                value: Some(*value),
            }));
        }
        if self.next_producer_id > ProducerId(0) {
            records.push(MetadataRecord::ProducerIds {
                broker: BrokerId::NONE,
                epoch: BrokerEpoch::NONE,
                next: self.next_producer_id,
            });
        }
        for (id, acl) in self.acls.iter() {
            records.push(MetadataRecord::Acl { id, acl: acl.clone() });
        }
        for (user, mechanism, credential) in self.scram_credentials() {
            records.push(MetadataRecord::ScramCredential {
                user: user.to_owned(),
                mechanism,
                credential: credential.clone(),
            });
        }
        records
    }
}

fn add_config(records: &mut Vec<MetadataRecord>, resource: &ConfigResource, config: &Config) {
    for (name, value) in config {
        records.push(MetadataRecord::Config {
            resource: resource.clone(),
            name: name.clone(),
            value: Some(value.clone()),
        });
    }
}

/// Sets a value, or removes it.
fn set(config: &mut Config, name: String, value: Option<String>) {
    match value {
        Some(value) => config.insert(name, value),
        None => config.remove(&name),
    };
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replay_builds_an_image_and_leaves_old_images_unchanged() {
        let id = Uuid::from_u128(9);
        let mut image = Image::default();
        image.apply(MetadataRecord::Topic { name: "orders".into(), id });
        let before = image.clone();
        image.apply(MetadataRecord::Partition {
            topic_id: id,
            partition: 0,
            image: PartitionImage::new(vec![BrokerId(2)]),
        });
        let orders = TopicPartition::new("orders", 0);
        assert_eq!(image.partition(&orders).unwrap().leader, BrokerId(2));
        assert_eq!(before.partition(&orders), None);
        assert_eq!(image.topic_by_id(id).unwrap().name.as_str(), "orders");
    }

    #[test]
    fn a_removed_topic_leaves_nothing_to_one_of_the_same_name() {
        let (old, new) = (Uuid::from_u128(1), Uuid::from_u128(2));
        let topic = |id| MetadataRecord::Topic { name: "orders".into(), id };
        let mut image = Image::default();
        image.apply(topic(old));
        let (name, value) = ("retention.ms".to_owned(), Some("5".to_owned()));
        let resource = ConfigResource::Topic("orders".into());
        image.apply(MetadataRecord::Config { resource, name, value });
        let partition = |topic_id| MetadataRecord::Partition {
            topic_id,
            partition: 3,
            image: PartitionImage::new(vec![BrokerId(2)]),
        };
        image.apply(partition(old));
        let before = image.clone();
        image.apply(MetadataRecord::RemoveTopic { id: old });
        assert_eq!(image.deleted_since(&before), [TopicPartition::new("orders", 3)]);
        assert!(image.topic("orders").is_none() && image.topic_by_id(old).is_none());
        image.apply(topic(new));
        image.apply(partition(new));
        assert!(image.topic("orders").unwrap().config.is_empty());
        assert_eq!(image.deleted_since(&before), [TopicPartition::new("orders", 3)]);
        // This topic is already deleted, and another has its name.
        image.apply(MetadataRecord::RemoveTopic { id: old });
        assert_eq!(image.topic("orders").unwrap().id, new);
    }
}
