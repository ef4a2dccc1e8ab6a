//! Combines connections and metadata: discovers brokers from the bootstrap addresses and keeps the metadata fresh.

use std::task::Context;

use retrial_protocol::codecs::Request;

use super::{
    Metadata, NetworkClient, NodeKey, Readiness, WantedTopics,
    channel::FailureCause,
    metadata::{AutoCreate, MissingTopics},
    multiplexer::{ClientResponse, Expect, NetworkEvent},
    versions::{FinalizedFeatures, decode},
};
use crate::{prelude::*, retry::Backoff};

#[derive(Clone, Debug)]
pub(crate) struct ClusterConfig {
    pub(crate) common: CommonClientConfig,
    /// `max.in.flight.requests.per.connection`.
    pub(crate) max_in_flight: usize,
    pub(crate) wanted: WantedTopics,
    pub(crate) auto_create: AutoCreate,
    pub(crate) missing_topics: MissingTopics,
}

/// The response to one of the owner's requests, or its failure.
pub(crate) struct Event<C> {
    pub(crate) context: C,
    pub(crate) client_response: ClientResponse,
}

enum Purpose<C> {
    Metadata,
    Owner(C),
}

/// A client's connections to the cluster. `C` is the context that the owner attaches to each request and gets back with
/// its response.
pub(crate) struct Cluster<C> {
    network: NetworkClient<Purpose<C>>,
    metadata: Metadata,
    bootstrap: Vec<(NodeKey, Address)>,
    /// True while metadata is requested from the bootstrap addresses.
    bootstrapping: bool,
    metadata_in_flight: bool,
    rng: ChaCha8Rng,
    events: VecDeque<Event<C>>,
}

impl<C> Cluster<C> {
    /// Returns a cluster with no connections yet. `env.rng` must be a namespace that no other client uses.
    pub(crate) fn new(env: &Env, bootstrap: &[Address], config: ClusterConfig) -> Self {
        let mut network = NetworkClient::new(
            env.network.clone(),
            config.common.clone(),
            config.max_in_flight,
            env.rng.stream("client/network"),
        );
        let now = env.clock.now();
        let bootstrap: Vec<_> = bootstrap
            .iter()
            .enumerate()
            .map(|(index, address)| (NodeKey::Bootstrap(index), address.clone()))
            .collect();
        for (key, address) in &bootstrap {
            network.set_node(*key, address, now);
        }
        Cluster {
            network,
            metadata: Metadata::new(
                config.wanted,
                config.auto_create,
                config.missing_topics,
                config.common.metadata_max_age,
                Backoff::of_retries(&config.common),
            ),
            bootstrap,
            bootstrapping: true,
            metadata_in_flight: false,
            rng: env.rng.stream("client/metadata"),
            events: VecDeque::new(),
        }
    }

    pub(crate) fn metadata(&self) -> &Metadata {
        &self.metadata
    }

    pub(crate) fn metadata_mut(&mut self) -> &mut Metadata {
        &mut self.metadata
    }

    pub(crate) fn next_event(&mut self) -> Option<Event<C>> {
        self.events.pop_front()
    }

    /// Returns the nodes for requests that any broker can serve: the known brokers, or the bootstrap addresses while
    /// bootstrapping.
    fn candidates(&self) -> Vec<NodeKey> {
        if self.bootstrapping {
            self.bootstrap.iter().map(|(key, _)| *key).collect()
        } else {
            self.metadata.brokers().keys().map(|broker| NodeKey::Broker(*broker)).collect()
        }
    }

    /// Returns the least loaded node if it is ready; otherwise starts connecting to it.
    pub(crate) fn any_ready_node(&mut self, now: Instant) -> Option<NodeKey> {
        let candidates = self.candidates();
        let node = self.network.least_loaded(&candidates, now)?;
        match self.network.ready(node, now) {
            Readiness::Ready if self.network.can_send(node) => Some(node),
            _ => None,
        }
    }

    pub(crate) fn ready(&mut self, node: NodeKey, now: Instant) -> Readiness {
        self.network.ready(node, now)
    }

    pub(crate) fn can_send(&self, node: NodeKey) -> bool {
        self.network.can_send(node)
    }

    pub(crate) fn is_unavailable(&self, node: NodeKey, now: Instant) -> bool {
        self.network.is_unavailable(node, now)
    }

    pub(crate) fn has_in_flight(&self) -> bool {
        self.network.has_in_flight()
    }

    /// Adds a coordinator, with a connection of its own.
    pub(crate) fn set_node(&mut self, node: NodeKey, address: &Address, now: Instant) {
        self.network.set_node(node, address, now);
    }

    pub(crate) fn disconnect(&mut self, node: NodeKey, now: Instant) {
        self.network.disconnect(node, FailureCause::Disconnected, now);
    }

    pub(crate) fn request_timeout(&self) -> Duration {
        self.network.config().request_timeout
    }

    pub(crate) fn features(&self) -> FinalizedFeatures {
        self.network.features()
    }

    /// Returns the highest version of a request that both sides support; `None` also without a connection.
    pub(crate) fn highest_version<R: Request>(&self, node: NodeKey) -> Option<i16> {
        self.network.highest_version(node, R::KEY, R::VERSIONS)
    }

    /// Sends with the default `request.timeout.ms`.
    pub(crate) fn send<R: Request>(
        &mut self,
        node: NodeKey,
        context: C,
        now: Instant,
        build: impl FnOnce(i16) -> R,
    ) {
        self.send_within(node, R::VERSIONS, context, now, build);
    }

    /// Sends in a version within `versions`.
    pub(crate) fn send_within<R: Request>(
        &mut self,
        node: NodeKey,
        versions: VersionRange,
        context: C,
        now: Instant,
        build: impl FnOnce(i16) -> R,
    ) {
        let deadline = now + self.request_timeout();
        let context = Purpose::Owner(context);
        self.network.send(node, versions, build, Expect::Response, context, deadline);
    }

    pub(crate) fn send_until<R: Request>(
        &mut self,
        node: NodeKey,
        context: C,
        deadline: Instant,
        build: impl FnOnce(i16) -> R,
    ) {
        let context = Purpose::Owner(context);
        self.network.send(node, R::VERSIONS, build, Expect::Response, context, deadline);
    }

    /// Sends a request that gets no response (`acks=0`).
    pub(crate) fn send_without_response<R: Request>(
        &mut self,
        node: NodeKey,
        context: C,
        now: Instant,
        build: impl FnOnce(i16) -> R,
    ) {
        let deadline = now + self.request_timeout();
        let context = Purpose::Owner(context);
        self.network.send(node, R::VERSIONS, build, Expect::Nothing, context, deadline);
    }

    /// Does network I/O, applies metadata responses and sends a refresh if one is due. Returns true if anything
    /// happened; responses to the owner's requests are then available from [`Self::next_event`].
    pub(crate) fn poll(&mut self, cx: &mut Context<'_>, now: Instant) -> bool {
        self.network.poll(cx, now);
        let mut happened = false;
        while let Some(event) = self.network.next_event() {
            happened = true;
            match event {
                NetworkEvent::Ready => {}
                NetworkEvent::Lost => self.metadata.request_update(),
                NetworkEvent::Completed(Purpose::Owner(context), client_response) => {
                    self.events.push_back(Event { context, client_response });
                }
                NetworkEvent::Completed(Purpose::Metadata, client_response) => {
                    self.metadata_in_flight = false;
                    self.handle_metadata(client_response, now);
                }
            }
        }
        self.refresh_metadata(now);
        happened
    }

    fn handle_metadata(&mut self, client_response: ClientResponse, now: Instant) {
        let response = match client_response {
            ClientResponse::Received { version, body } => {
                decode::<MetadataResponse>(body, version).ok()
            }
            ClientResponse::NoneExpected | ClientResponse::Failed(_) => None,
        };
        // A broker that is still starting returns an empty broker list.
        match response.filter(|response| !response.brokers.is_empty()) {
            None => self.metadata.on_failure(now, &mut self.rng),
            Some(response) => {
                self.metadata.update(response, now, &mut self.rng);
                self.bootstrapping = false;
                self.apply_brokers(now);
            }
        }
    }

    /// Applies the metadata's brokers to the network client; connections are opened when first needed.
    fn apply_brokers(&mut self, now: Instant) {
        for (broker, address) in self.metadata.brokers() {
            self.network.set_node(NodeKey::Broker(*broker), address, now);
        }
        let gone: Vec<NodeKey> = self
            .network
            .nodes()
            .filter(|node| match node {
                NodeKey::Bootstrap(_) => self.network.in_flight(*node) == 0,
                NodeKey::Broker(broker) => !self.metadata.brokers().contains_key(broker),
                NodeKey::Coordinator(_) => false,
            })
            .collect();
        for node in gone {
            self.network.remove_node(node, now);
        }
    }

    fn refresh_metadata(&mut self, now: Instant) {
        if self.metadata_in_flight || self.metadata.due_at() > now {
            return;
        }
        self.maybe_rebootstrap(now);
        let Some(node) = self.any_ready_node(now) else { return };
        self.metadata.on_request_sent();
        self.metadata_in_flight = true;
        let deadline = now + self.request_timeout();
        let request = self.metadata.request();
        let versions = MetadataRequest::VERSIONS;
        let expect = Expect::Response;
        self.network.send(node, versions, |_| request, expect, Purpose::Metadata, deadline);
    }

    /// Falls back to the bootstrap addresses if no known broker is connected or may be tried now
    /// (`NetworkClient.DefaultMetadataUpdater.maybeUpdate`). The metadata is cleared, so that `send()` waits for the
    /// next response.
    fn maybe_rebootstrap(&mut self, now: Instant) {
        if self.bootstrapping
            || !self.network.config().rebootstraps
            || self.network.is_any_available(&self.candidates(), now)
        {
            return;
        }
        self.bootstrapping = true;
        self.metadata.clear();
        for (key, address) in &self.bootstrap {
            self.network.set_node(*key, address, now);
        }
    }

    /// Returns when [`Self::poll`] must run again even if nothing arrives.
    pub(crate) fn next_deadline(&self, now: Instant) -> Instant {
        let mut deadline = self.network.next_deadline();
        if !self.metadata_in_flight {
            let due = self.metadata.due_at();
            // If a refresh is due and no broker is available, the next chance is the end of a backoff.
            let chance =
                if due > now { due } else { self.network.next_reconnect(&self.candidates(), now) };
            deadline = deadline.min(chance);
        }
        deadline
    }
}
