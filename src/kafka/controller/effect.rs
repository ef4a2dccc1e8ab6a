//! Inputs and effects of the controller.

use std::fmt;

use kafka_protocol::messages::{
    alter_configs_response::AlterConfigsResourceResponse,
    create_partitions_response::CreatePartitionsTopicResult,
    create_topics_response::CreatableTopicResult, delete_topics_response::DeletableTopicResult,
    incremental_alter_configs_response::AlterConfigsResourceResponse as IncrementalResourceResponse,
};
use rand::SeedableRng;

use crate::prelude::*;

/// Identifies a request until its [`Effect::Reply`]. The shell chooses it, and never reuses one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct RequestToken(pub u64);

/// One request. Exactly one [`Effect::Reply`] with its token follows, from this call or a later one.
#[derive(Clone, Debug)]
#[allow(missing_docs)]
pub struct Request<R> {
    pub token: RequestToken,
    pub body: R,
    /// The client's quota for creating and deleting partitions.
    pub quota: PartitionQuota,
}

impl<R> Request<R> {
    /// Returns a request without a quota.
    pub fn new(token: RequestToken, body: R) -> Self {
        Request { token, body, quota: PartitionQuota::default() }
    }
}

/// The seed for a request's random choices (replica placement, topic and ACL ids). The shell generates one per request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct RandomSeed(pub u64);

impl RandomSeed {
    pub(super) fn stream(self) -> ChaCha8Rng {
        ChaCha8Rng::seed_from_u64(self.0)
    }
}

/// An error code with its message for the client.
pub type Rejection = (ResponseError, String);

pub(crate) fn reject<T>(code: ResponseError, message: impl Into<String>) -> Result<T, Rejection> {
    Err((code, message.into()))
}

/// Decides whether a client may create or delete a given number of partitions now (`controller_mutation_rate`,
/// KIP-599).
#[derive(Clone, Default)]
pub struct PartitionQuota(Option<Arc<Decide>>);

type Decide = dyn Fn(usize) -> Result<(), Rejection> + Send + Sync;

impl PartitionQuota {
    /// `decide` receives the number of partitions to create or delete, and may reject them.
    pub fn new(decide: impl Fn(usize) -> Result<(), Rejection> + Send + Sync + 'static) -> Self {
        PartitionQuota(Some(Arc::new(decide)))
    }

    pub(super) fn take(&self, partitions: usize) -> Result<(), Rejection> {
        match &self.0 {
            Some(decide) => decide(partitions),
            None => Ok(()),
        }
    }
}

impl fmt::Debug for PartitionQuota {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "PartitionQuota({})", if self.0.is_some() { "limited" } else { "unlimited" })
    }
}

/// An action for the shell, which performs them in order.
#[derive(Clone, PartialEq, Debug)]
#[allow(missing_docs)]
pub enum Effect {
    /// Append these to the metadata log as one batch, whose first record gets the offset `base`. If the log ends
    /// elsewhere or this node no longer leads, resign the controller.
    Append {
        base: Offset,
        records: Vec<MetadataRecord>,
    },
    Reply {
        request: RequestToken,
        response: ControllerResponse,
    },
}

/// Defines [`ControllerResponse`], and its conversions to and from each response message.
macro_rules! responses {
    ($($kind:ident($response:ty),)+) => {
        /// The response to a request, as one of Kafka's messages.
        #[derive(Clone, PartialEq, Debug)]
        #[allow(missing_docs)]
        pub enum ControllerResponse {
            $($kind($response),)+
        }

        $(impl From<$response> for ControllerResponse {
            fn from(response: $response) -> Self {
                ControllerResponse::$kind(response)
            }
        }

        impl TryFrom<ControllerResponse> for $response {
            type Error = ControllerResponse;

            fn try_from(response: ControllerResponse) -> Result<Self, ControllerResponse> {
                match response {
                    ControllerResponse::$kind(response) => Ok(response),
                    other => Err(other),
                }
            }
        })+
    };
}

responses! {
    Registration(BrokerRegistrationResponse),
    Heartbeat(BrokerHeartbeatResponse),
    Unregistration(UnregisterBrokerResponse),
    Features(UpdateFeaturesResponse),
    CreateTopics(CreateTopicsResponse),
    DeleteTopics(DeleteTopicsResponse),
    CreatePartitions(CreatePartitionsResponse),
    AlterPartition(AlterPartitionResponse),
    AssignReplicas(AssignReplicasToDirsResponse),
    ElectLeaders(ElectLeadersResponse),
    Reassign(AlterPartitionReassignmentsResponse),
    Reassignments(ListPartitionReassignmentsResponse),
    AlterConfigs(AlterConfigsResponse),
    IncrementalAlterConfigs(IncrementalAlterConfigsResponse),
    ProducerIds(AllocateProducerIdsResponse),
    CreateAcls(CreateAclsResponse),
    DeleteAcls(DeleteAclsResponse),
    AlterScramCredentials(AlterUserScramCredentialsResponse),
    AlterClientQuotas(AlterClientQuotasResponse),
}

impl ControllerResponse {
    /// Turns the response into a NOT_CONTROLLER error: top-level if the API has such a field, otherwise for each entry.
    pub fn not_controller(self) -> Self {
        use ControllerResponse as R;
        let code = ResponseError::NotController.code();
        match self {
            R::Registration(_) => {
                let response = BrokerRegistrationResponse::default().with_error_code(code);
                R::Registration(response.with_broker_epoch(-1))
            }
            R::Heartbeat(_) => {
                R::Heartbeat(BrokerHeartbeatResponse::default().with_error_code(code))
            }
            R::Unregistration(_) => {
                R::Unregistration(UnregisterBrokerResponse::default().with_error_code(code))
            }
            R::Features(_) => R::Features(UpdateFeaturesResponse::default().with_error_code(code)),
            R::CreateTopics(response) => {
                let failed = response.topics.into_iter().map(|topic| {
                    let failed = CreatableTopicResult::default().with_name(topic.name);
                    failed.with_error_code(code)
                });
                R::CreateTopics(CreateTopicsResponse::default().with_topics(failed.collect()))
            }
            R::DeleteTopics(response) => {
                let failed = response.responses.into_iter().map(|topic| {
                    let failed = DeletableTopicResult::default().with_name(topic.name);
                    failed.with_topic_id(topic.topic_id).with_error_code(code)
                });
                R::DeleteTopics(DeleteTopicsResponse::default().with_responses(failed.collect()))
            }
            R::CreatePartitions(response) => {
                let failed = response.results.into_iter().map(|topic| {
                    let failed = CreatePartitionsTopicResult::default().with_name(topic.name);
                    failed.with_error_code(code)
                });
                let response = CreatePartitionsResponse::default();
                R::CreatePartitions(response.with_results(failed.collect()))
            }
            R::AlterPartition(_) => {
                R::AlterPartition(AlterPartitionResponse::default().with_error_code(code))
            }
            R::AssignReplicas(_) => {
                R::AssignReplicas(AssignReplicasToDirsResponse::default().with_error_code(code))
            }
            R::ElectLeaders(_) => {
                R::ElectLeaders(ElectLeadersResponse::default().with_error_code(code))
            }
            R::Reassign(_) => {
                let response = AlterPartitionReassignmentsResponse::default();
                R::Reassign(response.with_error_code(code))
            }
            R::Reassignments(_) => {
                let response = ListPartitionReassignmentsResponse::default();
                R::Reassignments(response.with_error_code(code))
            }
            R::AlterConfigs(_) | R::IncrementalAlterConfigs(_) => self.configs_not_altered(code),
            R::ProducerIds(_) => {
                R::ProducerIds(AllocateProducerIdsResponse::default().with_error_code(code))
            }
            R::CreateAcls(_)
            | R::DeleteAcls(_)
            | R::AlterScramCredentials(_)
            | R::AlterClientQuotas(_) => self.security_not_altered(code),
        }
    }

    fn security_not_altered(self, code: i16) -> Self {
        use ControllerResponse as R;
        match self {
            R::CreateAcls(mut response) => {
                response.results.iter_mut().for_each(|result| result.error_code = code);
                R::CreateAcls(response)
            }
            R::DeleteAcls(mut response) => {
                for result in &mut response.filter_results {
                    result.error_code = code;
                    result.matching_acls.clear();
                }
                R::DeleteAcls(response)
            }
            R::AlterScramCredentials(mut response) => {
                response.results.iter_mut().for_each(|result| result.error_code = code);
                R::AlterScramCredentials(response)
            }
            R::AlterClientQuotas(mut response) => {
                response.entries.iter_mut().for_each(|entry| entry.error_code = code);
                R::AlterClientQuotas(response)
            }
            other => other,
        }
    }

    fn configs_not_altered(self, code: i16) -> Self {
        use ControllerResponse as R;
        match self {
            R::AlterConfigs(response) => {
                let failed = response.responses.into_iter().map(|resource| {
                    AlterConfigsResourceResponse::default()
                        .with_resource_type(resource.resource_type)
                        .with_resource_name(resource.resource_name)
                        .with_error_code(code)
                });
                R::AlterConfigs(AlterConfigsResponse::default().with_responses(failed.collect()))
            }
            R::IncrementalAlterConfigs(response) => {
                let failed = response.responses.into_iter().map(|resource| {
                    IncrementalResourceResponse::default()
                        .with_resource_type(resource.resource_type)
                        .with_resource_name(resource.resource_name)
                        .with_error_code(code)
                });
                let response = IncrementalAlterConfigsResponse::default();
                R::IncrementalAlterConfigs(response.with_responses(failed.collect()))
            }
            other => other,
        }
    }
}
