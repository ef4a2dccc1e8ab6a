//! All connections of one client, their requests and their responses.

use std::{io, task::Context};

use kafka_protocol::{
    messages::ResponseHeader,
    protocol::{Decodable, HeaderVersion},
};
use retrial_env::{Network, Stream};
use retrial_protocol::{codecs::Request, message::encode_request};

use super::{
    channel::{Channel, ConnectionState, Failure, FailureCause, InFlight, Wire},
    versions::{BrokerVersions, FinalizedFeatures, decode},
};
use crate::prelude::*;
use crate::{
    error::{ClientError, Result},
    retry::Backoff,
};

/// The purpose of a connection. The group coordinator has its own, as in Kafka, so that a heartbeat never queues behind
/// a long-polling fetch to the same broker.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum NodeKey {
    Bootstrap(usize),
    Broker(BrokerId),
    Coordinator(BrokerId),
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Readiness {
    Ready,
    Connecting,
    /// The last attempt failed; the next one starts at this instant at the earliest.
    BackingOff(Instant),
}

/// The outcome of a request.
#[derive(Debug)]
pub(crate) enum ClientResponse {
    Received {
        version: i16,
        body: Bytes,
    },
    /// The request expects no response (`acks=0`), and has been queued on the socket.
    NoneExpected,
    Failed(Failure),
}

impl ClientResponse {
    /// Returns a response's message and version, or the error if there is none.
    pub(crate) fn read<M: Codec>(self) -> Result<(M, i16)> {
        match self {
            ClientResponse::Received { version, body } => decode(body, version)
                .map(|message| (message, version))
                .map_err(ClientError::Protocol),
            ClientResponse::Failed(Failure { cause: FailureCause::UnsupportedVersion, .. }) => {
                Err(ClientError::Broker(ResponseError::UnsupportedVersion))
            }
            ClientResponse::Failed(Failure { cause: FailureCause::TimedOut, .. }) => {
                Err(ClientError::Timeout("request.timeout.ms has passed".into()))
            }
            ClientResponse::Failed(_) | ClientResponse::NoneExpected => {
                Err(ClientError::Disconnect)
            }
        }
    }
}

/// A network event since the last poll.
pub(crate) enum NetworkEvent<C> {
    Ready,
    Lost,
    Completed(C, ClientResponse),
}

/// Whether a request gets a response.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Expect {
    Response,
    Nothing,
}

pub(crate) struct NetworkClient<C> {
    network: Arc<dyn Network>,
    config: CommonClientConfig,
    max_in_flight: usize,
    rng: ChaCha8Rng,
    channels: SortedMap<NodeKey, Channel<C>>,
    correlation: i32,
    /// The latest finalized features that any broker has reported.
    features: FinalizedFeatures,
    events: VecDeque<NetworkEvent<C>>,
    /// Wakes the polling task, so that it also handles requests that other tasks send.
    waker: Waker,
}

impl<C> NetworkClient<C> {
    pub(crate) fn new(
        network: Arc<dyn Network>,
        config: CommonClientConfig,
        max_in_flight: usize,
        rng: ChaCha8Rng,
    ) -> Self {
        NetworkClient {
            network,
            config,
            max_in_flight,
            rng,
            channels: SortedMap::new(),
            correlation: 0,
            features: FinalizedFeatures::default(),
            events: VecDeque::new(),
            waker: Waker::noop().clone(),
        }
    }

    pub(crate) fn config(&self) -> &CommonClientConfig {
        &self.config
    }

    /// Adds the node. If its address changed, its old connection ends.
    pub(crate) fn set_node(&mut self, node: NodeKey, address: &Address, now: Instant) {
        if self.channels.get(&node).is_some_and(|channel| channel.address != *address) {
            self.remove_node(node, now);
        }
        let task = &self.waker;
        self.channels.entry(node).or_insert_with(|| Channel::new(address.clone(), task));
    }

    pub(crate) fn remove_node(&mut self, node: NodeKey, now: Instant) {
        self.disconnect(node, FailureCause::Disconnected, now);
        self.channels.remove(&node);
    }

    pub(crate) fn nodes(&self) -> impl Iterator<Item = NodeKey> + '_ {
        self.channels.keys().copied()
    }

    pub(crate) fn in_flight(&self, node: NodeKey) -> usize {
        self.channels.get(&node).map_or(0, |channel| channel.in_flight.len())
    }

    pub(crate) fn has_in_flight(&self) -> bool {
        self.channels.values().any(|channel| !channel.in_flight.is_empty())
    }

    /// True if a request could be sent at once, without starting a connection.
    pub(crate) fn can_send(&self, node: NodeKey) -> bool {
        self.channels.get(&node).is_some_and(|channel| {
            channel.is_ready() && channel.in_flight.len() < self.max_in_flight
        })
    }

    /// True if the connection was lost and is in its reconnect backoff.
    pub(crate) fn is_unavailable(&self, node: NodeKey, now: Instant) -> bool {
        self.channels.get(&node).is_none_or(|channel| {
            matches!(channel.state, ConnectionState::Idle)
                && channel.failures > 0
                && channel.retry_at > now
        })
    }

    /// Returns whether the node can be used, and starts connecting if it may.
    pub(crate) fn ready(&mut self, node: NodeKey, now: Instant) -> Readiness {
        let Some(channel) = self.channels.get_mut(&node) else {
            return Readiness::BackingOff(Instant::FAR_FUTURE);
        };
        match channel.state {
            ConnectionState::Connected(_) if channel.is_ready() => Readiness::Ready,
            ConnectionState::Connected(_) | ConnectionState::Connecting { .. } => {
                Readiness::Connecting
            }
            ConnectionState::Idle if channel.retry_at > now => {
                Readiness::BackingOff(channel.retry_at)
            }
            ConnectionState::Idle => {
                let attempt = self.network.connect(channel.address.clone());
                channel.state = ConnectionState::Connecting {
                    attempt,
                    deadline: now + self.config.connection_setup_timeout,
                };
                // The task that reads must poll the attempt, so that the attempt can wake it.
                channel.waker().wake();
                Readiness::Connecting
            }
        }
    }

    /// Returns the node among `candidates` with the least load (`NetworkClient.leastLoadedNode`). This is the ready
    /// node with the fewest requests in flight, else one that is connecting, else one that may be tried. The search
    /// starts at a random node, to spread the clients.
    pub(crate) fn least_loaded(&mut self, candidates: &[NodeKey], now: Instant) -> Option<NodeKey> {
        if candidates.is_empty() {
            return None;
        }
        let start = rand::RngExt::random_range(&mut self.rng, 0..candidates.len());
        let rotated = candidates[start..].iter().chain(&candidates[..start]);
        rotated
            .filter_map(|node| {
                let channel = self.channels.get(node)?;
                let rank = match channel.state {
                    ConnectionState::Connected(_) if self.can_send(*node) => {
                        (0, channel.in_flight.len())
                    }
                    ConnectionState::Connected(_) if channel.is_ready() => return None,
                    ConnectionState::Connected(_) | ConnectionState::Connecting { .. } => (1, 0),
                    ConnectionState::Idle if channel.retry_at <= now => (2, 0),
                    ConnectionState::Idle => return None,
                };
                Some((rank, *node))
            })
            .min_by_key(|(rank, _)| *rank)
            .map(|(_, node)| node)
    }

    /// True if a candidate is connected, connecting, or may be tried now.
    pub(crate) fn is_any_available(&self, candidates: &[NodeKey], now: Instant) -> bool {
        candidates.iter().filter_map(|node| self.channels.get(node)).any(|channel| {
            !matches!(channel.state, ConnectionState::Idle) || channel.retry_at <= now
        })
    }

    /// Returns the features of the cluster, as far as a broker has sent them.
    pub(crate) fn features(&self) -> FinalizedFeatures {
        self.features
    }

    /// Returns the highest version of a request within `range` that the node supports; `None` also without a connection.
    pub(crate) fn highest_version(
        &self,
        node: NodeKey,
        api_key: i16,
        range: VersionRange,
    ) -> Option<i16> {
        match &self.channels.get(&node)?.state {
            ConnectionState::Connected(wire) => {
                wire.versions.as_ref()?.highest_common(api_key, range)
            }
            _ => None,
        }
    }

    /// Sends to a node for which [`Self::can_send`] is true. `build` gets the highest version in common within
    /// `versions`. Without one, or if the connection breaks, the failure arrives as an event.
    pub(crate) fn send<R: Request>(
        &mut self,
        node: NodeKey,
        versions: VersionRange,
        build: impl FnOnce(i16) -> R,
        expect: Expect,
        context: C,
        deadline: Instant,
    ) {
        let Some(version) = self.highest_version(node, R::KEY, versions) else {
            let is_ready = self.channels.get(&node).is_some_and(Channel::is_ready);
            let cause = if is_ready {
                FailureCause::UnsupportedVersion
            } else {
                FailureCause::Disconnected
            };
            let failed = ClientResponse::Failed(Failure { cause, was_sent: false });
            self.events.push_back(NetworkEvent::Completed(context, failed));
            self.waker.wake_by_ref();
            return;
        };
        let body = build(version);
        self.transmit(node, &body, version, expect, Some(context), deadline);
    }

    fn transmit<R: Request>(
        &mut self,
        node: NodeKey,
        body: &R,
        version: i16,
        expect: Expect,
        context: Option<C>,
        deadline: Instant,
    ) {
        self.correlation = self.correlation.wrapping_add(1) & i32::MAX;
        let frame = encode_request(self.correlation, &self.config.client_id, version, body)
            .expect("a body is built for its version, and bounded by max.request.size")
            .freeze();
        let channel = self.channels.get_mut(&node).expect("checked by the caller");
        let waker = channel.waker();
        let ConnectionState::Connected(wire) = &mut channel.state else {
            unreachable!("checked by the caller")
        };
        let end = wire.queue(frame);
        let written = wire.flush(&mut Context::from_waker(&waker));
        if expect == Expect::Nothing && written.is_ok() {
            // Kafka completes such a request when its last byte is written. Here bytes in a full socket buffer also
            // count as written: `acks = 0` promises no more.
            if let Some(context) = context {
                self.events
                    .push_back(NetworkEvent::Completed(context, ClientResponse::NoneExpected));
                self.waker.wake_by_ref();
            }
            return;
        }
        channel.in_flight.push_back(InFlight {
            correlation: self.correlation,
            version,
            response_header_version: R::Response::header_version(version),
            context,
            deadline,
            end,
        });
        if written.is_err() {
            // The reading task gets the same error and fails all requests in flight, in order.
            waker.wake();
        }
    }

    pub(crate) fn next_event(&mut self) -> Option<NetworkEvent<C>> {
        self.events.pop_front()
    }

    /// Returns the earliest timeout of a request or of a connection attempt.
    pub(crate) fn next_deadline(&self) -> Instant {
        self.channels.values().map(Channel::deadline).min().unwrap_or(Instant::FAR_FUTURE)
    }

    /// Moves bytes both ways, and completes or times out connections and requests. [`Self::next_event`] returns the
    /// results.
    pub(crate) fn poll(&mut self, cx: &mut Context<'_>, now: Instant) {
        if !self.waker.will_wake(cx.waker()) {
            self.waker = cx.waker().clone();
            self.channels.values().for_each(|channel| channel.set_task(&self.waker));
        }
        let nodes: Vec<NodeKey> = self
            .channels
            .iter()
            .filter(|(_, channel)| channel.take_ready() || channel.deadline() <= now)
            .map(|(node, _)| *node)
            .collect();
        for node in nodes {
            self.poll_node(node, now);
        }
    }

    fn poll_node(&mut self, node: NodeKey, now: Instant) {
        let Some(channel) = self.channels.get_mut(&node) else { return };
        let expired = channel.deadline() <= now;
        let waker = channel.waker();
        let cx = &mut Context::from_waker(&waker);
        match &mut channel.state {
            ConnectionState::Idle => {}
            ConnectionState::Connecting { attempt, .. } => match attempt.as_mut().poll(cx) {
                Poll::Ready(Ok(stream)) => {
                    self.on_connected(node, stream, now);
                    self.poll_connected(cx, node, now);
                }
                Poll::Ready(Err(_)) => self.disconnect(node, FailureCause::Disconnected, now),
                Poll::Pending if expired => self.disconnect(node, FailureCause::TimedOut, now),
                Poll::Pending => {}
            },
            ConnectionState::Connected(_) => {
                self.poll_connected(cx, node, now);
                let channel = self.channels.get(&node);
                if channel.is_some_and(|channel| channel.deadline() <= now) {
                    self.disconnect(node, FailureCause::TimedOut, now);
                }
            }
        }
    }

    /// Sends ApiVersions on a new connection. The node is ready once the response has arrived.
    fn on_connected(&mut self, node: NodeKey, stream: Stream, now: Instant) {
        let channel = self.channels.get_mut(&node).expect("the node that is polled");
        channel.state = ConnectionState::Connected(Wire::new(stream));
        let deadline = now + self.config.request_timeout;
        let request = ApiVersionsRequest::default()
            .with_client_software_name(StrBytes::from_static_str("retrial"))
            .with_client_software_version(StrBytes::from_static_str(env!("CARGO_PKG_VERSION")));
        self.transmit(node, &request, 3, Expect::Response, None, deadline);
    }

    fn poll_connected(&mut self, cx: &mut Context<'_>, node: NodeKey, now: Instant) {
        loop {
            let Some(channel) = self.channels.get_mut(&node) else { return };
            let ConnectionState::Connected(wire) = &mut channel.state else { return };
            let read = match wire.flush(cx) {
                Ok(()) => wire.poll_frame(cx),
                Err(error) => Poll::Ready(Err(error)),
            };
            let handled = match read {
                Poll::Pending => return,
                Poll::Ready(Ok(frame)) => self.receive(node, frame, now),
                Poll::Ready(Err(error)) => Err(error),
            };
            if handled.is_err() {
                self.disconnect(node, FailureCause::Disconnected, now);
                return;
            }
        }
    }

    /// Matches a frame with the oldest request in flight, because brokers respond in order.
    fn receive(&mut self, node: NodeKey, mut frame: Bytes, now: Instant) -> io::Result<()> {
        let channel = self.channels.get_mut(&node).expect("the node that is polled");
        let request =
            channel.in_flight.pop_front().ok_or_else(|| invalid("unsolicited response"))?;
        let header = ResponseHeader::decode(&mut frame, request.response_header_version)
            .map_err(|_| invalid("unreadable response header"))?;
        if header.correlation_id != request.correlation {
            channel.in_flight.push_front(request);
            return Err(invalid("correlation id mismatch"));
        }
        match request.context {
            Some(context) => {
                let client_response =
                    ClientResponse::Received { version: request.version, body: frame };
                self.events.push_back(NetworkEvent::Completed(context, client_response));
                Ok(())
            }
            None => self.handle_api_versions(node, frame, request.version, now),
        }
    }

    fn handle_api_versions(
        &mut self,
        node: NodeKey,
        mut body: Bytes,
        version: i16,
        now: Instant,
    ) -> io::Result<()> {
        let code = body.first_chunk::<2>().map(|code| i16::from_be_bytes(*code));
        if version > 0 && code == Some(ResponseError::UnsupportedVersion.code()) {
            // A broker that does not support the requested version responds in version 0, so retry with that.
            let deadline = now + self.config.request_timeout;
            let request = ApiVersionsRequest::default();
            self.transmit(node, &request, 0, Expect::Response, None, deadline);
            return Ok(());
        }
        let response = ApiVersionsResponse::read(&mut body, version)
            .map_err(|_| io::Error::from(io::ErrorKind::InvalidData))?;
        self.features = self.features.newer(FinalizedFeatures::from_response(&response));
        let channel = self.channels.get_mut(&node).expect("the node that is polled");
        if let ConnectionState::Connected(wire) = &mut channel.state {
            wire.versions = Some(BrokerVersions::from_response(&response));
        }
        channel.failures = 0;
        self.events.push_back(NetworkEvent::Ready);
        Ok(())
    }

    /// Closes the connection, fails all requests in flight on it, in order, and starts the reconnect backoff.
    pub(crate) fn disconnect(&mut self, node: NodeKey, cause: FailureCause, now: Instant) {
        let Some(channel) = self.channels.get_mut(&node) else { return };
        let wire = match std::mem::replace(&mut channel.state, ConnectionState::Idle) {
            ConnectionState::Idle => return,
            ConnectionState::Connecting { .. } => None,
            ConnectionState::Connected(wire) => Some(wire),
        };
        let backoff =
            Backoff::new(self.config.reconnect_backoff, self.config.reconnect_backoff_max);
        channel.retry_at = now + backoff.delay(channel.failures, &mut self.rng);
        channel.failures += 1;
        for request in channel.in_flight.drain(..) {
            let was_sent = wire.as_ref().is_some_and(|wire| wire.has_written(request.end));
            let cause = match cause {
                FailureCause::TimedOut if request.deadline > now => FailureCause::Disconnected,
                other => other,
            };
            if let Some(context) = request.context {
                let client_response = ClientResponse::Failed(Failure { cause, was_sent });
                self.events.push_back(NetworkEvent::Completed(context, client_response));
            }
        }
        self.events.push_back(NetworkEvent::Lost);
        self.waker.wake_by_ref();
    }

    /// Returns when the next of `candidates` leaves its reconnect backoff; the far future if none is in one.
    pub(crate) fn next_reconnect(&self, candidates: &[NodeKey], now: Instant) -> Instant {
        let waiting = candidates.iter().filter_map(|node| {
            let channel = self.channels.get(node)?;
            (matches!(channel.state, ConnectionState::Idle) && channel.retry_at > now)
                .then_some(channel.retry_at)
        });
        waiting.min().unwrap_or(Instant::FAR_FUTURE)
    }
}

fn invalid(text: &'static str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, text)
}
