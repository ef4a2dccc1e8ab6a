//! Creation and deletion of topics.

use kafka_protocol::messages::{
    TopicName as WireTopicName, create_topics_request::CreatableTopic,
    create_topics_response::CreatableTopicResult, delete_topics_response::DeletableTopicResult,
};
use rand::Rng;
use retrial_metadata::{METADATA_TOPIC, directory};
use retrial_types::TopicName;

use super::{
    Controller, ControllerResponse, Effect, PartitionQuota, RandomSeed, Rejection, Request,
    check_topic_name, check_topic_settings, names::check_collision, placement::place_replicas,
    reject, state::ControllerResult, wire,
};
use crate::prelude::*;

/// Maximum number of partitions in one request (`ReplicationControlManager.MAX_PARTITIONS_PER_BATCH`).
pub(crate) const MAX_PARTITIONS: i32 = 10_000;

/// Returns a topic's records in Kafka's order: settings before partitions.
pub(crate) fn topic_records(
    name: &TopicName,
    id: Uuid,
    partitions: Vec<PartitionImage>,
    config: Vec<(String, Option<String>)>,
) -> Vec<MetadataRecord> {
    let topic = MetadataRecord::Topic { name: name.clone(), id };
    let settings = config.into_iter().map(|(setting, value)| MetadataRecord::Config {
        resource: ConfigResource::Topic(name.clone()),
        name: setting,
        value,
    });
    let partitions = (0..).zip(partitions).map(|(partition, image)| MetadataRecord::Partition {
        topic_id: id,
        partition,
        image,
    });
    [topic].into_iter().chain(settings).chain(partitions).collect()
}

/// Generates a random id. As in Kafka's `Uuid.randomUuid`, it is not reserved, and its text does not begin with a dash.
pub(super) fn generate_id(random: &mut impl Rng) -> Uuid {
    // Value of the six bits that base64url writes as `-`.
    const DASH: u8 = 62;
    loop {
        let mut bytes = [0; 16];
        random.fill_bytes(&mut bytes);
        let id = uuid::Builder::from_random_bytes(bytes).into_uuid();
        if id.as_bytes()[0] >> 2 != DASH && !directory::is_reserved(id) {
            return id;
        }
    }
}

impl Controller {
    /// Handles CreateTopics. The shell adds the topics' configurations to the response.
    pub fn handle_create_topics(
        &mut self,
        now: Instant,
        request: Request<CreateTopicsRequest>,
        seed: RandomSeed,
        effects: &mut Vec<Effect>,
    ) {
        let mut random = seed.stream();
        let body = &request.body;
        let mut times: BTreeMap<&WireTopicName, usize> = BTreeMap::new();
        for topic in &body.topics {
            *times.entry(&topic.name).or_default() += 1;
        }
        let too_many = self.requested_partitions(body) > i64::from(MAX_PARTITIONS);
        let mut records = Vec::new();
        let mut response = CreateTopicsResponse::default();
        for topic in &body.topics {
            let times = times.get_mut(&topic.name).expect("each topic is counted");
            let created = if too_many {
                let message = "Excessively large number of partitions per request.";
                reject(ResponseError::PolicyViolation, message)
            } else if *times == 0 {
                continue;
            } else if *times > 1 {
                // All entries for a duplicated topic are rejected with a single result, as in `ControllerApis`.
                *times = 0;
                reject(ResponseError::InvalidRequest, "Duplicate topic name.")
            } else {
                self.create_topic(topic, &request.quota, &mut random)
            };
            response.topics.push(match created {
                Ok((new_records, result)) => {
                    records.extend(new_records);
                    result
                }
                Err((code, message)) => CreatableTopicResult::default()
                    .with_name(topic.name.clone())
                    .with_error_code(code.code())
                    .with_error_message(Some(wire::text(message)))
                    .with_num_partitions(-1)
                    .with_replication_factor(-1),
            });
        }
        if body.validate_only {
            records.clear();
        }
        let response = ControllerResponse::CreateTopics(response);
        self.write_and_reply(now, request.token, ControllerResult { records, response }, effects);
    }

    /// Returns the total number of partitions requested. Invalid counts are rejected later, per topic.
    fn requested_partitions(&self, request: &CreateTopicsRequest) -> i64 {
        let partitions = request.topics.iter().map(|topic| match topic.num_partitions {
            _ if !topic.assignments.is_empty() => topic.assignments.len() as i64,
            -1 => i64::from(self.config.broker.num_partitions),
            partitions => i64::from(partitions.max(0)),
        });
        partitions.sum()
    }

    fn create_topic(
        &self,
        topic: &CreatableTopic,
        quota: &PartitionQuota,
        random: &mut ChaCha8Rng,
    ) -> Result<(Vec<MetadataRecord>, CreatableTopicResult), Rejection> {
        // Its first partition would use the same directory as the metadata log.
        if topic.name.as_str() == METADATA_TOPIC {
            let message = format!("Creation of internal topic {METADATA_TOPIC} is prohibited.");
            return reject(ResponseError::InvalidRequest, message);
        }
        check_topic_name(&topic.name)?;
        check_collision_or_presence(&topic.name, self)?;
        let given = topic.configs.iter();
        let given: Vec<_> = given
            .map(|config| (config.name.to_string(), config.value.as_ref().map(ToString::to_string)))
            .collect();
        check_topic_settings(&given, &self.config)?;
        let replicas = if topic.assignments.is_empty() {
            self.place_topic(topic, random)?
        } else {
            self.assigned(topic)?
        };
        let mut partitions = Vec::with_capacity(replicas.len());
        for (index, replicas) in replicas.into_iter().enumerate() {
            match self.new_partition(&replicas) {
                Some(partition) => partitions.push(partition),
                None if topic.assignments.is_empty() => return Err(all_fenced(replicas.len())),
                None => return Err(assignment_fenced(index)),
            }
        }
        quota.take(partitions.len())?;
        let count = i32::try_from(partitions.len()).expect("within MAX_PARTITIONS");
        let factor = partitions.first().map_or(0, |partition| partition.replicas.len());
        let factor = i16::try_from(factor).expect("an i16, or at most the broker count");
        let id = generate_id(random);
        let result = CreatableTopicResult::default()
            .with_name(topic.name.clone())
            .with_topic_id(id)
            .with_error_message(None)
            .with_num_partitions(count)
            .with_replication_factor(factor);
        let name = TopicName::from(topic.name.as_str());
        Ok((topic_records(&name, id, partitions, given), result))
    }

    fn place_topic(
        &self,
        topic: &CreatableTopic,
        random: &mut ChaCha8Rng,
    ) -> Result<Vec<Vec<BrokerId>>, Rejection> {
        let factor = match topic.replication_factor {
            -1 => self.config.broker.default_replication_factor,
            factor => factor,
        };
        let Some(factor) = usize::try_from(factor).ok().filter(|factor| *factor > 0) else {
            let message =
                "Replication factor must be larger than 0, or -1 to use the default value.";
            return reject(ResponseError::InvalidReplicationFactor, message);
        };
        let count = match topic.num_partitions {
            -1 => self.config.broker.num_partitions,
            count => count,
        };
        let Some(count) = usize::try_from(count).ok().filter(|count| *count > 0) else {
            let message = "Number of partitions was set to an invalid non-positive value.";
            return reject(ResponseError::InvalidPartitions, message);
        };
        let placed = place_replicas(&self.usable_brokers(), count, factor, random);
        placed.map_err(|(code, why)| {
            (code, format!("Unable to replicate the partition {factor} time(s): {why}"))
        })
    }

    /// Returns the replicas that the request assigns.
    fn assigned(&self, topic: &CreatableTopic) -> Result<Vec<Vec<BrokerId>>, Rejection> {
        if topic.replication_factor != -1 {
            return reject(
                ResponseError::InvalidRequest,
                "A manual partition assignment was specified, but replication factor was not set to -1.",
            );
        }
        if topic.num_partitions != -1 {
            return reject(
                ResponseError::InvalidRequest,
                "A manual partition assignment was specified, but numPartitions was not set to -1.",
            );
        }
        let mut assigned = SortedMap::new();
        let mut factor = None;
        for assignment in &topic.assignments {
            let replicas = wire::brokers(&assignment.broker_ids);
            self.check_assignment(&replicas, factor)?;
            factor = Some(replicas.len());
            let index = assignment.partition_index;
            if assigned.insert(index, replicas).is_some() {
                let message =
                    format!("Found multiple manual partition assignments for partition {index}");
                return reject(ResponseError::InvalidReplicaAssignment, message);
            }
        }
        if !(0..).zip(assigned.keys()).all(|(expected, index)| expected == *index) {
            let message = "partitions should be a consecutive 0-based integer sequence";
            return reject(ResponseError::InvalidReplicaAssignment, message);
        }
        Ok(assigned.into_values().collect())
    }

    /// Handles DeleteTopics, by name or by id.
    pub fn handle_delete_topics(
        &mut self,
        now: Instant,
        request: Request<DeleteTopicsRequest>,
        effects: &mut Vec<Effect>,
    ) {
        let mut requested: BTreeMap<TopicRef, usize> = BTreeMap::new();
        for named in named(request.body) {
            *requested.entry(named).or_default() += 1;
        }
        let once = requested
            .iter()
            .filter(|(named, times)| matches!(named, TopicRef::Name(_)) && **times == 1);
        let by_name: Vec<_> = once.filter_map(|(named, _)| self.find(named).ok()).collect();
        let mut records = Vec::new();
        let mut responses = Vec::new();
        for (named, times) in requested.iter() {
            let deleted = match (named, self.find(named)) {
                (TopicRef::Name(_), _) if *times > 1 => {
                    reject(ResponseError::InvalidRequest, "Duplicate topic name.")
                }
                (TopicRef::Id(_), _) if *times > 1 => {
                    reject(ResponseError::InvalidRequest, "Duplicate topic id.")
                }
                // The result for the topic's name covers its id too.
                (TopicRef::Id(_), Ok(id)) if by_name.contains(&id) => continue,
                (TopicRef::Name(name), Ok(id)) if requested.contains_key(&TopicRef::Id(id)) => {
                    let reason = "The provided topic name maps to an ID that was already supplied.";
                    let both = TopicRef::Invalid(Some(name.clone()), id);
                    let rejected = reject(ResponseError::InvalidRequest, reason);
                    responses.push(self.deleted(&both, rejected));
                    continue;
                }
                (_, Ok(id)) => {
                    let topic = self.image.topic_by_id(id);
                    let partitions = topic.map_or(0, |topic| topic.partitions.len());
                    request.quota.take(partitions).map(|()| id)
                }
                (_, found) => found,
            };
            if let Ok(id) = deleted {
                records.push(MetadataRecord::RemoveTopic { id });
            }
            responses.push(self.deleted(named, deleted));
        }
        let response = DeleteTopicsResponse::default().with_responses(responses);
        let response = ControllerResponse::DeleteTopics(response);
        self.write_and_reply(now, request.token, ControllerResult { records, response }, effects);
    }

    fn find(&self, named: &TopicRef) -> Result<Uuid, Rejection> {
        match named {
            TopicRef::Name(name) => match self.image.topic(name) {
                Some(topic) => Ok(topic.id),
                None => reject(
                    ResponseError::UnknownTopicOrPartition,
                    "This server does not host this topic-partition.",
                ),
            },
            TopicRef::Id(id) => match self.image.topic_by_id(*id) {
                Some(topic) => Ok(topic.id),
                None => reject(
                    ResponseError::UnknownTopicId,
                    "This server does not host this topic ID.",
                ),
            },
            TopicRef::Invalid(None, _) => {
                reject(ResponseError::InvalidRequest, "Neither topic name nor id were specified.")
            }
            TopicRef::Invalid(Some(_), _) => reject(
                ResponseError::InvalidRequest,
                "You may not specify both topic name and topic id.",
            ),
        }
    }

    fn deleted(&self, named: &TopicRef, deleted: Result<Uuid, Rejection>) -> DeletableTopicResult {
        let known = deleted.as_ref().ok().and_then(|id| self.image.topic_by_id(*id));
        let (name, id) = match (known, named) {
            (Some(topic), _) => (Some(wire::wire_topic(topic.name.as_str())), topic.id),
            (None, TopicRef::Name(name)) => (Some(name.clone()), Uuid::nil()),
            (None, TopicRef::Id(id)) => (None, *id),
            (None, TopicRef::Invalid(name, id)) => (name.clone(), *id),
        };
        let result = DeletableTopicResult::default().with_name(name).with_topic_id(id);
        match deleted {
            Ok(_) => result,
            Err((code, message)) => {
                result.with_error_code(code.code()).with_error_message(Some(wire::text(message)))
            }
        }
    }
}

/// How a request identifies a topic.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum TopicRef {
    Name(WireTopicName),
    Id(Uuid),
    /// Invalid: both name and id, or neither.
    Invalid(Option<WireTopicName>, Uuid),
}

fn named(request: DeleteTopicsRequest) -> impl Iterator<Item = TopicRef> {
    let names = request.topic_names.into_iter().map(TopicRef::Name);
    let states = request.topics.into_iter().map(|state| match (state.name, state.topic_id) {
        (Some(name), id) if id.is_nil() => TopicRef::Name(name),
        (None, id) if !id.is_nil() => TopicRef::Id(id),
        (name, id) => TopicRef::Invalid(name, id),
    });
    names.chain(states)
}

fn check_collision_or_presence(name: &str, controller: &Controller) -> Result<(), Rejection> {
    if controller.image.topic(name).is_some() {
        let message = format!("Topic '{name}' already exists.");
        return reject(ResponseError::TopicAlreadyExists, message);
    }
    check_collision(name, &controller.image)
}

pub(super) fn all_fenced(factor: usize) -> Rejection {
    let message = format!(
        "Unable to replicate the partition {factor} time(s): All brokers are currently fenced or in controlled \
         shutdown."
    );
    (ResponseError::InvalidReplicationFactor, message)
}

pub(super) fn assignment_fenced(index: usize) -> Rejection {
    let message = format!(
        "All brokers specified in the manual partition assignment for partition {index} are fenced or in \
         controlled shutdown."
    );
    (ResponseError::InvalidReplicaAssignment, message)
}
