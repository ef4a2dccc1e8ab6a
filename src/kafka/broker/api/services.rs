//! The parts of the node that a request may use. Only the handlers see all of them.

use std::ops::Deref;

use kafka_protocol::messages::api_versions_response::ApiVersion;

use crate::prelude::*;
use crate::{
    api::call::{Answer, Call, Client, Close, Operation, Resource},
    context::Context,
    controller::{forwarding::Forwarding, producer_ids::ProducerIds},
    current_tls::CurrentTls,
    fetch_sessions::cache::SessionCache,
    groups::coordinators::Groups,
    partition::{partition::Partition, partitions::Partitions},
    quorum::handle::Quorum,
    quotas::{client_quotas::ClientQuotas, meter::Meter},
    security::access::Access,
    share::shares::Shares,
    transactions::{coordinators::Transactions, verification::Verification},
};

/// The parts of a node that handlers use.
pub struct Services {
    pub context: Context,
    /// `None` if clients connect without TLS.
    pub tls: Option<Arc<CurrentTls>>,
    pub partitions: Arc<Partitions>,
    pub groups: Arc<Groups>,
    pub shares: Arc<Shares>,
    pub transactions: Arc<Transactions>,
    pub verification: Verification,
    pub fetch_sessions: Lock<SessionCache>,
    pub producer_ids: Arc<ProducerIds>,
    pub quorum: Quorum,
    pub forwarding: Arc<Forwarding>,
    pub quotas: Arc<ClientQuotas>,
    /// The APIs that ApiVersions offers.
    pub offered: Vec<ApiVersion>,
    pub answer_forwarded: AnswerForwarded,
}

/// Answers a request from an Envelope, which another broker has forwarded to the active controller.
pub(crate) type AnswerForwarded =
    for<'a> fn(&'a Services, &'a Client, Bytes) -> BoxFuture<'a, Answer>;

/// So `services.config` and `services.metadata` are those of the context.
impl Deref for Services {
    type Target = Context;

    fn deref(&self) -> &Context {
        &self.context
    }
}

impl Services {
    /// Waits until the broker serves clients (`SocketServer.enableRequestProcessing`).
    pub async fn wait_until_open(&self) -> Result<(), Close> {
        tokio::select! {
            biased;
            () = self.metadata.wait_until_open() => Ok(()),
            () = self.context.shutdown.wait() => Err(Close::Stopping),
        }
    }

    /// Returns the rights of a client. They change with the metadata.
    pub fn access_of<'a>(&'a self, client: &'a Client) -> Access<'a> {
        let authorizer = self.config.security.as_ref().and_then(|it| it.authorizer.as_ref());
        match (authorizer, &client.requester) {
            (Some(authorizer), Some(who)) => {
                Access::Limited { authorizer, image: self.metadata.applied_image(), who }
            }
            _ => Access::Full,
        }
    }

    /// Returns what counts a request's use of its client's quotas. `None` for nodes, and if no client has a quota.
    pub fn meter(&self, client: &Client, client_id: Option<&StrBytes>) -> Option<Arc<Meter>> {
        let who = client.requester.as_ref().filter(|_| self.quotas.is_set())?;
        Some(Arc::new(Meter::new(&self.quotas, &self.context, &who.principal, client_id)))
    }

    /// Returns the error of requests about ACLs on a broker that has none.
    pub fn check_authorizer(&self) -> Result<(), ResponseError> {
        let authorizer = self.config.security.as_ref().and_then(|it| it.authorizer.as_ref());
        authorizer.map(|_| ()).ok_or(ResponseError::SecurityDisabled)
    }

    /// Returns the partition for an operation on its topic, if the client may perform it.
    pub fn partition_for(
        &self,
        call: &Call<'_>,
        operation: Operation,
        topic: &str,
        partition: i32,
    ) -> Result<Arc<Partition>, ResponseError> {
        call.check(operation, Resource::Topic(topic))?;
        self.find_partition(topic, partition)
    }

    /// Returns the partition. If this broker has no replica of it, the error tells clients why.
    pub fn find_partition(
        &self,
        topic: &str,
        partition: i32,
    ) -> Result<Arc<Partition>, ResponseError> {
        let found = self.partitions.find(topic, partition);
        found.ok_or_else(|| missing(&self.metadata.applied_image(), topic, partition))
    }

    /// Returns the broker that clients shall ask what only the controller decides: the active controller or, if clients
    /// do not know it as a broker, another one, which forwards such requests.
    ///
    /// `image` is the one from which the response lists the brokers. librdkafka would wait for one that is not listed.
    pub fn controller_for_clients(&self, image: &Image) -> BrokerId {
        let others = image.brokers().map(|broker| broker.id);
        let mut all = self.quorum.leader().into_iter().chain([self.config.broker_id]).chain(others);
        all.find(|id| image.broker(*id).is_some_and(|broker| !broker.fenced))
            .unwrap_or(BrokerId::NONE)
    }
}

/// Sets the name of a topic that a request has by its id. That of an unknown topic stays empty.
pub(crate) fn name_by_id(image: &Image, id: Uuid, name: &mut WireTopicName) {
    if let Some(topic) = image.topic_by_id(id) {
        *name = WireTopicName(text(topic.name.as_str()));
    }
}

/// Returns the error for a partition that this broker has no replica of: another broker leads it, or there is none.
pub(crate) fn missing(image: &Image, topic: &str, partition: i32) -> ResponseError {
    let known = image.topic(topic).is_some_and(|topic| topic.partitions.contains_key(&partition));
    if known { ResponseError::NotLeaderOrFollower } else { ResponseError::UnknownTopicOrPartition }
}
