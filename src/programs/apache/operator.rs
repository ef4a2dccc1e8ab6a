//! Sets up a new Apache Kafka cluster through the admin API: feature levels, share group settings and the plan's
//! topics. Retrial's own controller writes these itself when it first starts.

use kafka_protocol::messages::{
    IncrementalAlterConfigsRequest, UpdateFeaturesRequest,
    incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig},
    update_features_request::FeatureUpdateKey,
};
use retrial_client::{Admin, NewTopic};
use retrial_coordinator::transaction::TransactionVersion;
use retrial_plan::{Plan, replicas_of_topics};
use retrial_protocol::{ResponseError, message::text};
use retrial_types::BrokerId;

use super::settings;

/// Any broker forwards these requests to the controller.
const TARGET_BROKER: BrokerId = BrokerId(1);
/// `ConfigResource.Type.GROUP`.
const GROUP: i8 = 32;
/// `FeatureUpdate.UpgradeType`.
const UPGRADE: i8 = 1;
const SAFE_DOWNGRADE: i8 = 2;

/// A part of the plan that the cluster has rejected.
#[derive(Clone, Debug, thiserror::Error)]
#[error("Apache Kafka did not take {what}: {why}")]
pub struct Rejected {
    what: String,
    why: String,
}

/// Applies the plan to a new cluster. `major` is the release's major version.
///
/// # Errors
/// Fails with the first request that Kafka rejects.
pub async fn set_up(admin: &Admin, plan: &Plan, major: u32) -> Result<(), Rejected> {
    let version = plan.historical_bugs.transactions.transaction_version;
    // Earlier releases lack this feature, and support only the first transaction protocol.
    if version != TransactionVersion::default() && major >= 4 {
        set_feature(admin, "transaction.version", version as i16, SAFE_DOWNGRADE).await?;
    }
    if plan.share_groups().next().is_some() {
        set_feature(admin, "share.version", 1, UPGRADE).await?;
    }
    for (group, settings) in plan.share_groups() {
        configure_group(admin, &group, &settings).await?;
    }
    create_topics(admin, plan, major).await
}

async fn set_feature(admin: &Admin, name: &str, level: i16, how: i8) -> Result<(), Rejected> {
    let update = FeatureUpdateKey::default()
        .with_feature(text(name))
        .with_max_version_level(level)
        .with_upgrade_type(how);
    let request = UpdateFeaturesRequest::default().with_feature_updates(vec![update]);
    let what = format!("{name} {level}");
    let response = admin
        .request_once(TARGET_BROKER, &request)
        .await
        .map_err(|error| rejection(&what, error))?;
    check(&what, response.error_code, response.error_message.as_deref())
}

async fn configure_group(
    admin: &Admin,
    group: &str,
    settings: &[(String, String)],
) -> Result<(), Rejected> {
    let settings = settings.iter().map(|(name, value)| {
        AlterableConfig::default().with_name(text(name)).with_value(Some(text(value)))
    });
    let resource = AlterConfigsResource::default()
        .with_resource_type(GROUP)
        .with_resource_name(text(group))
        .with_configs(settings.collect());
    let request = IncrementalAlterConfigsRequest::default().with_resources(vec![resource]);
    let what = format!("the settings of {group}");
    let response = admin
        .request_once(TARGET_BROKER, &request)
        .await
        .map_err(|error| rejection(&what, error))?;
    let mut results = response.responses.iter();
    results.try_for_each(|one| check(&what, one.error_code, one.error_message.as_deref()))
}

async fn create_topics(admin: &Admin, plan: &Plan, major: u32) -> Result<(), Rejected> {
    let topics = plan.topics.iter().zip(replicas_of_topics(plan));
    let topics: Vec<NewTopic> = topics
        .map(|((name, topic), replicas)| NewTopic {
            name: name.as_str().into(),
            partitions: -1,
            replication_factor: -1,
            replicas,
            settings: settings::of_topic(plan, &topic.config, major).into_iter().collect(),
        })
        .collect();
    let results =
        admin.create_topics(&topics).await.map_err(|error| rejection("the topics", error))?;
    results.into_iter().try_for_each(|(topic, result)| {
        result.map_err(|error| rejection(&format!("topic {topic}"), error))
    })
}

fn check(what: &str, code: i16, message: Option<&str>) -> Result<(), Rejected> {
    let Some(error) = ResponseError::try_from_code(code) else { return Ok(()) };
    Err(rejection(what, message.map_or_else(|| error.to_string(), str::to_owned)))
}

fn rejection(what: &str, why: impl std::fmt::Display) -> Rejected {
    Rejected { what: what.to_owned(), why: why.to_string() }
}
