//! Creation of partitions, for a new topic or by CreatePartitions.

use kafka_protocol::messages::{
    create_partitions_request::CreatePartitionsTopic,
    create_partitions_response::CreatePartitionsTopicResult,
};

use super::{
    Controller, ControllerResponse, Effect, MAX_PARTITIONS, PartitionQuota, RandomSeed, Rejection,
    Request,
    placement::{UsableBroker, place_replicas},
    reject,
    state::ControllerResult,
    topics::{all_fenced, assignment_fenced},
    wire,
};
use crate::prelude::*;

impl Controller {
    /// Handles CreatePartitions, which adds partitions to topics.
    pub fn handle_create_partitions(
        &mut self,
        now: Instant,
        request: Request<CreatePartitionsRequest>,
        seed: RandomSeed,
        effects: &mut Vec<Effect>,
    ) {
        let mut random = seed.stream();
        let mut requested: BTreeMap<_, Vec<&CreatePartitionsTopic>> = BTreeMap::new();
        for topic in &request.body.topics {
            requested.entry(&topic.name).or_default().push(topic);
        }
        let mut records = Vec::new();
        let mut results = Vec::new();
        for (name, topics) in requested {
            let result = match topics[..] {
                [topic] => self.create_partitions(topic, &request.quota, &mut random),
                _ => reject(ResponseError::InvalidRequest, "Duplicate topic name."),
            };
            let entry = CreatePartitionsTopicResult::default().with_name(name.clone());
            results.push(match result {
                Ok(new_records) => {
                    records.extend(new_records);
                    entry.with_error_message(None)
                }
                Err((code, message)) => {
                    entry.with_error_code(code.code()).with_error_message(Some(wire::text(message)))
                }
            });
        }
        if request.body.validate_only {
            records.clear();
        }
        let response = CreatePartitionsResponse::default().with_results(results);
        let response = ControllerResponse::CreatePartitions(response);
        self.write_and_reply(now, request.token, ControllerResult { records, response }, effects);
    }

    fn create_partitions(
        &self,
        requested: &CreatePartitionsTopic,
        quota: &PartitionQuota,
        random: &mut ChaCha8Rng,
    ) -> Result<Vec<MetadataRecord>, Rejection> {
        let Some(topic) = self.image.topic(&requested.name) else {
            let message = "This server does not host this topic-partition.";
            return reject(ResponseError::UnknownTopicOrPartition, message);
        };
        let present = i32::try_from(topic.partitions.len()).expect("partition indexes are i32");
        let added = check_count(&requested.name, present, requested.count)?;
        if let Some(chosen) = &requested.assignments
            && chosen.len() != added
        {
            let message = format!(
                "Attempted to add {added} additional partition(s), but only {} assignment(s) were specified.",
                chosen.len()
            );
            return reject(ResponseError::InvalidReplicaAssignment, message);
        }
        quota.take(added)?;
        let factor = topic.partitions.values().next().map_or(1, |first| first.replicas.len());
        let replicas = match &requested.assignments {
            None => place_replicas(&self.usable_brokers(), added, factor, random)?,
            Some(chosen) => {
                let chosen: Vec<_> =
                    chosen.iter().map(|one| wire::brokers(&one.broker_ids)).collect();
                for replicas in &chosen {
                    self.check_assignment(replicas, Some(factor))?;
                }
                chosen
            }
        };
        let mut records = Vec::with_capacity(replicas.len());
        for (partition, replicas) in (present..).zip(replicas) {
            let Some(image) = self.new_partition(&replicas) else {
                return Err(match &requested.assignments {
                    None => all_fenced(factor),
                    Some(_) => assignment_fenced(partition.cast_unsigned() as usize),
                });
            };
            records.push(MetadataRecord::Partition { topic_id: topic.id, partition, image });
        }
        Ok(records)
    }

    /// Creates a partition; `None` if none of the replicas can lead.
    pub(super) fn new_partition(&self, replicas: &[BrokerId]) -> Option<PartitionImage> {
        let isr: Vec<_> = replicas.iter().copied().filter(|id| self.is_active(*id)).collect();
        let directories = replicas.iter().map(|id| self.default_directory(*id)).collect();
        let leader = *isr.first()?;
        Some(PartitionImage { isr, leader, directories, ..PartitionImage::new(replicas.to_vec()) })
    }

    /// Checks an assignment as `ReplicationControlManager.validateManualPartitionAssignment` does.
    pub(super) fn check_assignment(
        &self,
        replicas: &[BrokerId],
        factor: Option<usize>,
    ) -> Result<(), Rejection> {
        let mut seen = SortedSet::new();
        let mut sorted = replicas.to_vec();
        sorted.sort();
        let twice = sorted.iter().find(|id| !seen.insert(**id));
        let unknown = sorted.iter().find(|id| self.image.broker(**id).is_none());
        let start = "The manual partition assignment includes";
        let problem = if replicas.is_empty() {
            format!("{start} an empty replica list.")
        } else if let Some(id) = unknown {
            format!("{start} broker {id}, but no such broker is registered.")
        } else if let Some(id) = twice {
            format!("{start} the broker {id} more than once.")
        } else if let Some(factor) = factor.filter(|factor| *factor != replicas.len()) {
            format!(
                "{start} a partition with {} replica(s), but this is not consistent with previous partitions, \
                 which have {factor} replica(s).",
                replicas.len()
            )
        } else {
            return Ok(());
        };
        reject(ResponseError::InvalidReplicaAssignment, problem)
    }

    pub(super) fn usable_brokers(&self) -> Vec<UsableBroker> {
        let usable = self.heartbeats.usable().map(|(id, fenced)| {
            let rack = self.image.broker(id).and_then(|broker| broker.rack.clone());
            UsableBroker { id, rack, fenced }
        });
        usable.collect()
    }
}

/// Returns the number of partitions to add.
fn check_count(topic: &str, present: i32, target: i32) -> Result<usize, Rejection> {
    let problem = if target == present {
        format!("Topic already has {present} partition(s).")
    } else if target < present {
        format!(
            "The topic {topic} currently has {present} partition(s); {target} would not be an increase."
        )
    } else if target > MAX_PARTITIONS {
        format!("Number of partitions must be from 1 to {MAX_PARTITIONS}.")
    } else {
        return Ok(usize::try_from(target - present).expect("the count increases"));
    };
    reject(ResponseError::InvalidPartitions, problem)
}
