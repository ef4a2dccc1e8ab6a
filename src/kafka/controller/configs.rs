//! Dynamic configuration of topics, nodes and groups (`ConfigurationControlManager`): AlterConfigs,
//! IncrementalAlterConfigs, and the settings that the controller itself reads.
//!
//! The broker that receives a request checks that a node's setting is dynamic (`ConfigAdminManager`). Other resource
//! types are not implemented. A change of `min.insync.replicas` affects the eligible leader replicas (KIP-966) at the
//! partition's next change, not immediately.

use kafka_protocol::messages::{
    alter_configs_request::AlterConfigsResource,
    alter_configs_response::AlterConfigsResourceResponse,
    incremental_alter_configs_request::{
        AlterConfigsResource as IncrementalResource, AlterableConfig,
    },
    incremental_alter_configs_response::AlterConfigsResourceResponse as IncrementalResponse,
};
use retrial_config::{ConsumerGroupSettings, Settings, Side};

use super::{
    Adjustment, ConfigChange, Controller, ControllerConfig, ControllerResponse, Effect, Rejection,
    Request, altered, changed_settings, check_topic_name, reject, state::ControllerResult, wire,
};
use crate::prelude::*;

/// The resource named in a request: its `ConfigResource.Type` id and its name.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
struct ConfigResourceName {
    kind: i8,
    name: StrBytes,
}

/// Rejects a dead-letter topic for a share group (KIP-1191). The feature is not implemented, and accepting the setting
/// would leave an operator relying on a topic that stays empty.
fn check_dead_letters(
    before: &SortedMap<String, String>,
    after: &SortedMap<String, String>,
) -> Result<(), Rejection> {
    const NAME: &str = "errors.deadletterqueue.topic.name";
    if after.get(NAME).is_none_or(|topic| topic.is_empty() || before.get(NAME) == Some(topic)) {
        return Ok(());
    }
    let message = format!("{NAME} is not supported: records that are given up go to no topic.");
    reject(ResponseError::InvalidConfig, message)
}

/// Validates a topic's overrides on top of the broker's defaults. Only simulated trials allow very small segments.
pub(crate) fn check_topic_settings(
    given: &[(String, Option<String>)],
    config: &ControllerConfig,
) -> Result<(), Rejection> {
    let without: Vec<_> = given.iter().filter(|(_, value)| value.is_none()).collect();
    if !without.is_empty() {
        let names: Vec<_> = without.iter().map(|(name, _)| name.as_str()).collect();
        let message = format!("Null value not supported for topic configs: {}", names.join(","));
        return reject(ResponseError::InvalidConfig, message);
    }
    let pairs = given.iter().filter_map(|(name, value)| Some((name.as_str(), value.as_deref()?)));
    let settings = Settings::from_request(Side::Topic, pairs)
        .map_err(|message| (ResponseError::InvalidConfig, message))?;
    const SEGMENT: &str = "segment.bytes";
    if settings.is_set(SEGMENT) && settings.int(SEGMENT) < config.smallest_segment {
        let message = format!(
            "Invalid value {} for configuration {SEGMENT}: Value must be at least {}",
            settings.int(SEGMENT),
            config.smallest_segment
        );
        return reject(ResponseError::InvalidConfig, message);
    }
    if settings.boolean("remote.storage.enable") {
        let message = "Tiered Storage functionality is disabled in the broker. Topic cannot be configured with remote \
                       log storage.";
        return reject(ResponseError::InvalidConfig, message);
    }
    if let Err(errors) = config.broker.topic_defaults.with_overrides(&settings) {
        let errors: Vec<_> = errors.iter().map(ToString::to_string).collect();
        return reject(ResponseError::InvalidConfig, errors.join("; "));
    }
    Ok(())
}

impl Controller {
    /// Handles AlterConfigs, which replaces all settings of a resource.
    pub fn handle_alter_configs(
        &mut self,
        now: Instant,
        request: Request<AlterConfigsRequest>,
        effects: &mut Vec<Effect>,
    ) {
        let requested = request.body.resources.iter().map(|resource| {
            let name = resource_name(resource.resource_type, &resource.resource_name);
            (name, replacement(resource))
        });
        let (records, results) = self.alter(requested.collect(), request.body.validate_only);
        let responses = results.into_iter().map(|(resource, result)| {
            let (code, message) = code_and_message(result);
            AlterConfigsResourceResponse::default()
                .with_resource_type(resource.kind)
                .with_resource_name(resource.name)
                .with_error_code(code)
                .with_error_message(message)
        });
        let response = AlterConfigsResponse::default().with_responses(responses.collect());
        let response = ControllerResponse::AlterConfigs(response);
        self.write_and_reply(now, request.token, ControllerResult { records, response }, effects);
    }

    /// Handles IncrementalAlterConfigs, which changes individual settings.
    pub fn handle_incremental_alter_configs(
        &mut self,
        now: Instant,
        request: Request<IncrementalAlterConfigsRequest>,
        effects: &mut Vec<Effect>,
    ) {
        let requested = request.body.resources.iter().map(|resource| {
            let name = resource_name(resource.resource_type, &resource.resource_name);
            (name, adjustments(resource))
        });
        let (records, results) = self.alter(requested.collect(), request.body.validate_only);
        let responses = results.into_iter().map(|(resource, result)| {
            let (code, message) = code_and_message(result);
            IncrementalResponse::default()
                .with_resource_type(resource.kind)
                .with_resource_name(resource.name)
                .with_error_code(code)
                .with_error_message(message)
        });
        let response = ControllerResponse::IncrementalAlterConfigs(
            IncrementalAlterConfigsResponse::default().with_responses(responses.collect()),
        );
        self.write_and_reply(now, request.token, ControllerResult { records, response }, effects);
    }

    #[expect(clippy::type_complexity, reason = "each resource with its result, in order")]
    fn alter(
        &self,
        requested: Vec<(ConfigResourceName, Result<ConfigChange, Rejection>)>,
        validate_only: bool,
    ) -> (Vec<MetadataRecord>, Vec<(ConfigResourceName, Result<(), Rejection>)>) {
        let mut times: BTreeMap<ConfigResourceName, usize> = BTreeMap::new();
        for (resource, _) in &requested {
            *times.entry(resource.clone()).or_default() += 1;
        }
        let mut records = Vec::new();
        let results = requested.into_iter().map(|(resource, change)| {
            let result = if times[&resource] > 1 {
                reject(ResponseError::InvalidRequest, "Each resource must appear at most once.")
            } else {
                change.and_then(|change| self.alter_resource(&resource, &change))
            };
            let result = result.map(|changes| records.extend(changes));
            (resource, result)
        });
        let results = results.collect();
        (if validate_only { Vec::new() } else { records }, results)
    }

    fn alter_resource(
        &self,
        resource: &ConfigResourceName,
        change: &ConfigChange,
    ) -> Result<Vec<MetadataRecord>, Rejection> {
        let resource = self.resource(resource)?;
        let none = SortedMap::new();
        let before = self.image.config(&resource).unwrap_or(&none);
        let side = match resource {
            ConfigResource::Topic(_) => Side::Topic,
            ConfigResource::Broker(_) => Side::Broker,
            ConfigResource::Group(_) => Side::Group,
        };
        let after = altered(side, before, change)?;
        match &resource {
            ConfigResource::Topic(_) => {
                let given: Vec<_> =
                    after.iter().map(|(name, value)| (name.clone(), Some(value.clone()))).collect();
                check_topic_settings(&given, &self.config)?;
            }
            ConfigResource::Broker(node) => self.check_min_isr(node, before, &after)?,
            ConfigResource::Group(_) => {
                let pairs = after.iter().map(|(name, value)| (name.as_str(), value.as_str()));
                let checked = Settings::from_request(side, pairs).and_then(|own| {
                    ConsumerGroupSettings::check(&own, &self.config.broker.settings)?;
                    self.config.broker.share.check_group(&own).map_err(|(_, why)| why)
                });
                checked.map_err(|message| (ResponseError::InvalidConfig, message))?;
                check_dead_letters(before, &after)?;
            }
        }
        self.check_presence(&resource)?;
        Ok(changed_settings(&resource, before, &after, change))
    }

    /// Returns the resource in the request, if it is valid (`ControllerConfigurationValidator`).
    fn resource(&self, requested: &ConfigResourceName) -> Result<ConfigResource, Rejection> {
        let name = requested.name.as_str();
        let problem = match requested.kind {
            2 if name.is_empty() => "Default topic resources are not allowed.".to_owned(),
            2 => {
                check_topic_name(name)?;
                return Ok(ConfigResource::Topic(name.into()));
            }
            4 if name.is_empty() => return Ok(ConfigResource::Broker(String::new())),
            4 => match name.parse::<i32>() {
                Err(_) => "Unable to parse broker name as a base 10 number.".to_owned(),
                Ok(id) if id < 0 => "Invalid negative broker ID.".to_owned(),
                Ok(id) => return Ok(ConfigResource::Broker(id.to_string())),
            },
            32 if name.is_empty() => "Default group resources are not allowed.".to_owned(),
            32 => return Ok(ConfigResource::Group(name.to_owned())),
            // Client metrics, and the loggers of brokers.
            kind @ (8 | 16) => format!("Unsupported resource type: {kind}"),
            kind => format!("Unknown resource type {kind}"),
        };
        reject(ResponseError::InvalidRequest, problem)
    }

    /// While eligible leader replicas are enabled (KIP-966), rejects changing `min.insync.replicas` for a single
    /// broker, and removing its cluster-wide value.
    fn check_min_isr(
        &self,
        node: &str,
        before: &SortedMap<String, String>,
        after: &SortedMap<String, String>,
    ) -> Result<(), Rejection> {
        const NAME: &str = "min.insync.replicas";
        let level = self.image.features().get("eligible.leader.replicas.version");
        let before = before.get(NAME);
        let after = after.get(NAME);
        let problem = match (before, after) {
            _ if level.is_none_or(|level| *level < 1) || before == after => return Ok(()),
            _ if !node.is_empty() => {
                "Broker-level min.insync.replicas cannot be altered while ELR is enabled."
            }
            (Some(_), None) => {
                "Cluster-level min.insync.replicas cannot be removed while ELR is enabled."
            }
            _ => return Ok(()),
        };
        reject(ResponseError::InvalidConfig, problem)
    }

    fn check_presence(&self, resource: &ConfigResource) -> Result<(), Rejection> {
        match resource {
            ConfigResource::Topic(name) if self.image.topic(name.as_str()).is_none() => {
                let message = format!("The topic '{name}' does not exist.");
                reject(ResponseError::UnknownTopicOrPartition, message)
            }
            ConfigResource::Broker(node) if !node.is_empty() && !self.is_node(node) => {
                let message = format!("No node with id {node} found.");
                reject(ResponseError::BrokerIdNotRegistered, message)
            }
            _ => Ok(()),
        }
    }

    /// True if the node is this controller or a registered broker. Departure from Kafka: the ids of the other
    /// controllers are not known here.
    fn is_node(&self, name: &str) -> bool {
        let id = name.parse().map(BrokerId);
        id.is_ok_and(|id| id == self.config.node || self.image.broker(id).is_some())
    }

    /// Resolves a setting for a topic: its own override, then this controller's dynamic setting, then the cluster-wide
    /// one. `None` if only the static configuration applies.
    fn dynamic_setting<'a>(&'a self, topic: &'a TopicImage, name: &str) -> Option<&'a String> {
        topic
            .config
            .get(name)
            .or_else(|| self.image.broker_config(&self.config.node.to_string())?.get(name))
            .or_else(|| self.image.broker_config("")?.get(name))
    }

    pub(super) fn is_unclean_allowed(&self, topic: &TopicImage) -> bool {
        const NAME: &str = "unclean.leader.election.enable";
        match self.dynamic_setting(topic, NAME) {
            Some(value) => value.trim().eq_ignore_ascii_case("true"),
            None => self.config.broker.topic_defaults.unclean_leader_election,
        }
    }

    /// Returns `min.insync.replicas`, but at most the topic's number of replicas.
    pub(super) fn min_isr(&self, topic: &TopicImage) -> usize {
        let given = self
            .dynamic_setting(topic, "min.insync.replicas")
            .and_then(|value| value.trim().parse::<usize>().ok());
        let default = self.config.broker.topic_defaults.min_insync_replicas;
        let target = given.unwrap_or_else(|| usize::try_from(default).unwrap_or(1));
        let replicas = topic.partitions.values().next().map_or(1, |first| first.replicas.len());
        target.min(replicas)
    }
}

fn resource_name(kind: i8, name: &StrBytes) -> ConfigResourceName {
    ConfigResourceName { kind, name: name.clone() }
}

fn code_and_message(result: Result<(), Rejection>) -> (i16, Option<StrBytes>) {
    match result {
        Ok(()) => (0, None),
        Err((code, message)) => (code.code(), Some(wire::text(message))),
    }
}

/// Rejects a request that names a setting twice.
fn check_repeated<'a>(names: impl Iterator<Item = &'a StrBytes> + Clone) -> Result<(), Rejection> {
    let different: SortedSet<_> = names.clone().collect();
    if different.len() == names.count() {
        return Ok(());
    }
    reject(ResponseError::InvalidRequest, "Error due to duplicate config keys")
}

/// Returns the change that AlterConfigs requests for one resource.
pub fn replacement(requested: &AlterConfigsResource) -> Result<ConfigChange, Rejection> {
    check_repeated(requested.configs.iter().map(|config| &config.name))?;
    let given = requested.configs.iter().map(|config| {
        let value = given_value(&config.name, config.value.as_ref())?;
        Ok((config.name.to_string(), value))
    });
    Ok(ConfigChange::Replace(given.collect::<Result<_, Rejection>>()?))
}

/// Returns the change that IncrementalAlterConfigs requests for one resource.
pub fn adjustments(requested: &IncrementalResource) -> Result<ConfigChange, Rejection> {
    check_repeated(requested.configs.iter().map(|config| &config.name))?;
    let given =
        requested.configs.iter().map(|config| Ok((config.name.to_string(), adjustment(config)?)));
    Ok(ConfigChange::Adjust(given.collect::<Result<_, Rejection>>()?))
}

fn given_value(name: &StrBytes, value: Option<&StrBytes>) -> Result<String, Rejection> {
    value.map(ToString::to_string).ok_or_else(|| {
        (ResponseError::InvalidRequest, format!("Null value not supported for : {name}"))
    })
}

/// Converts an operation by its number in `AlterConfigOp.OpType`.
fn adjustment(config: &AlterableConfig) -> Result<Adjustment, Rejection> {
    let value = config.value.as_ref();
    match config.config_operation {
        0 => Ok(Adjustment::Set(given_value(&config.name, value)?)),
        1 => Ok(Adjustment::Delete),
        2 => Ok(Adjustment::Append(given_value(&config.name, value)?)),
        3 => Ok(Adjustment::Subtract(given_value(&config.name, value)?)),
        other => reject(ResponseError::InvalidRequest, format!("Unknown operations type {other}")),
    }
}
