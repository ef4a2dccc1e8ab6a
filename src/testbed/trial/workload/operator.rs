//! Executes the admin operations of the plan's steps, one at a time.
//!
//! If the cluster rejects an operation or it times out, the error is recorded with its step as the cause, and the next operation
//! proceeds.

use retrial_client::{
    Admin, AdminConfig, ClientError, Consumer, ElectionType, NewTopic, OffsetsByPartition,
    PartitionResults, TopicResults,
};
use retrial_config::{ConsumerConfig, Settings, Side};
use retrial_env::{Address, Clock, Env, Instant};
use retrial_plan::{self as plan, Action, Plan, SeekTo, Span};
use retrial_types::{BrokerId, Offset, SortedMap, Timestamp, TopicPartition};

use super::{actors::Operation, describe, observe::ClientRecorder};

/// Executes one admin operation with a new client.
pub(super) async fn execute(
    env: &Env,
    bootstrap: &[Address],
    recorder: &ClientRecorder,
    plan: &Plan,
    operation: &Operation,
) {
    let done = match operation.action.clone() {
        Action::ResetOffsets { group, to } => reset_offsets(env, bootstrap, &group, plan, to).await,
        Action::DeleteOffsets { group } => delete_offsets(env, bootstrap, &group, plan).await,
        Action::Describe => return describe::start(env, bootstrap, plan),
        operation => {
            call_admin(&Admin::new(env, bootstrap, AdminConfig::default()), operation).await
        }
    };
    if let Err(error) = done {
        recorder.error_of(operation.step, &error);
    }
}

/// Returns the settings of the testbed's own consumers.
pub(super) fn config(client_id: &str, group: Option<&str>) -> ConsumerConfig {
    let mut settings = Settings::new(Side::Consumer);
    let given = [("client.id", client_id), ("enable.auto.commit", "false")];
    let given = given.into_iter().chain(group.map(|group| ("group.id", group)));
    for (name, value) in given.chain([("auto.offset.reset", "earliest")]) {
        settings.set(name, value).expect("the table has these names");
    }
    ConsumerConfig::from_settings(&settings).expect("these settings fit together")
}

async fn call_admin(admin: &Admin, operation: Action) -> Result<(), ClientError> {
    match operation {
        Action::CreateTopic { topic, partitions, replication_factor } => {
            let topic = NewTopic {
                name: topic.as_str().into(),
                partitions: partitions as i32,
                replication_factor: replication_factor.map_or(-1, |factor| factor as i16),
                replicas: Vec::new(),
                settings: SortedMap::new(),
            };
            of_topics(admin.create_topics(&[topic]).await?)
        }
        Action::DeleteTopic { topic } => {
            of_topics(admin.delete_topics(&[topic.as_str().into()]).await?)
        }
        Action::AddPartitions { topic, partitions } => {
            let counts = [(topic.as_str().into(), partitions as i32)].into();
            of_topics(admin.create_partitions(&counts).await?)
        }
        Action::AlterConfig { topic, config, replace } => {
            let settings = config.into_iter().collect();
            match replace {
                true => admin.replace_topic_config(&topic.as_str().into(), &settings).await,
                false => admin.alter_topic_config(&topic.as_str().into(), &settings).await,
            }
        }
        Action::Reassign { partition, replicas } => {
            let ids = replicas.iter().filter_map(|name| id(name)).collect();
            reassign(admin, partition, Some(ids)).await
        }
        Action::CancelReassignment { partition } => reassign(admin, partition, None).await,
        Action::DeleteGroup { group } => admin.delete_group(&group.as_str().into()).await,
        Action::DeleteRecords { partition, before } => {
            let before = match before {
                SeekTo::Offset(offset) => Some(Offset(offset)),
                _ => None,
            };
            admin.delete_records(&partition, before).await.map(|_| ())
        }
        Action::Elect { partition, election } => {
            let election = match election {
                plan::ElectionType::Preferred => ElectionType::Preferred,
                plan::ElectionType::Unclean => ElectionType::Unclean,
            };
            let partitions = partition.as_ref().map(std::slice::from_ref);
            of_partitions(admin.elect_leaders(election, partitions).await?)
        }
        // The nemesis executes all other actions.
        _ => Ok(()),
    }
}

/// Resets offsets as `kafka-consumer-groups --reset-offsets` does: with a commit from a non-member, which the
/// coordinator rejects while the group has members. Share groups have a dedicated API.
async fn reset_offsets(
    env: &Env,
    bootstrap: &[Address],
    group: &str,
    plan: &Plan,
    to: SeekTo,
) -> Result<(), ClientError> {
    let admin = Admin::new(env, bootstrap, AdminConfig::default());
    let partitions = partitions_of(&admin, &plan.topics_of(&plan.groups[group])).await?;
    let mut consumer = Consumer::new(env, bootstrap, config("operator", Some(group)), None)?;
    let offsets = match to {
        SeekTo::Beginning => consumer.beginning_offsets(&partitions).await?,
        SeekTo::End => consumer.end_offsets(&partitions).await?,
        SeekTo::Offset(offset) => {
            partitions.iter().map(|partition| (partition.clone(), Offset(offset))).collect()
        }
        SeekTo::Time(time) => offsets_since(&mut consumer, &*env.clock, &partitions, time).await?,
    };
    if plan.groups[group].share.is_some() {
        return admin.alter_share_group_offsets(&group.into(), &offsets).await;
    }
    consumer.assign(partitions).await?;
    consumer.commit_sync(Some(offsets)).await
}

async fn delete_offsets(
    env: &Env,
    bootstrap: &[Address],
    group: &str,
    plan: &Plan,
) -> Result<(), ClientError> {
    let admin = Admin::new(env, bootstrap, AdminConfig::default());
    let topics = plan.topics_of(&plan.groups[group]);
    if plan.groups[group].share.is_some() {
        return admin.delete_share_group_offsets(&group.into(), &topics).await;
    }
    admin.delete_offsets(&group.into(), &partitions_of(&admin, &topics).await?).await
}

/// Returns the partitions that these topics have now.
async fn partitions_of(
    admin: &Admin,
    topics: &[String],
) -> Result<Vec<TopicPartition>, ClientError> {
    let all = admin.describe_topics().await?.into_iter().map(|described| described.partition);
    Ok(all.filter(|it| topics.iter().any(|topic| topic == it.topic.as_str())).collect())
}

/// Returns the offset of each partition's first record with a timestamp at or after a trial time, or else its end
/// offset.
pub(super) async fn offsets_since(
    consumer: &mut Consumer,
    clock: &dyn Clock,
    partitions: &[TopicPartition],
    time: Span,
) -> Result<OffsetsByPartition, ClientError> {
    // The monotonic clock counts from the beginning of the trial.
    let passed = clock.now().since(Instant::default());
    let began = Timestamp::from(clock.wall_time()).0 - passed.as_millis() as i64;
    let since = Timestamp(began + time.0.as_millis() as i64);
    let mut offsets = consumer.end_offsets(partitions).await?;
    offsets.extend(consumer.offsets_for_time(partitions, since).await?);
    Ok(offsets)
}

async fn reassign(
    admin: &Admin,
    partition: TopicPartition,
    replicas: Option<Vec<BrokerId>>,
) -> Result<(), ClientError> {
    let moves = [(partition, replicas)].into();
    of_partitions(admin.alter_partition_reassignments(&moves).await?)
}

/// Returns the id of a broker's name: `b4`.
fn id(broker: &str) -> Option<BrokerId> {
    broker.strip_prefix('b')?.parse().ok().map(BrokerId)
}

fn of_topics(results: TopicResults) -> Result<(), ClientError> {
    results.into_values().collect()
}

fn of_partitions(results: PartitionResults) -> Result<(), ClientError> {
    results.into_values().collect()
}
