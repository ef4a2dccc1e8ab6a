//! The admin client: creates and deletes topics, describes the cluster, lists offsets.
//!
//! Each call sends one request and retries it until `default.api.timeout.ms`. Like the other clients it has one
//! background task, which only does network I/O.

use std::task::Context;

use kafka_protocol::messages::{
    create_topics_request::{CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig},
    delete_topics_request::DeleteTopicState,
    list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic},
};
use retrial_protocol::codecs::Request;

use super::super::{
    error::{ClientError, Result},
    network::{
        AutoCreate, ClientResponse, Cluster, ClusterConfig, CoordinatorType, Failure, FailureCause,
        LazyTimer, MissingTopics, NodeKey, Readiness, WantedTopics, decode, find_coordinator,
        is_stale_metadata, read_coordinator, wire_name,
    },
    retry::Backoff,
};
use crate::{error::check_code, prelude::*};

/// The first version of FindCoordinator with batched keys (KIP-699). All brokers since 3.0 support it.
const BATCHED_KEYS_VERSION: i16 = 4;

/// The settings of an admin client; [`Default`] has Kafka's values.
#[derive(Clone, Debug)]
#[allow(missing_docs)]
pub struct AdminConfig {
    pub common: CommonClientConfig,
    pub default_api_timeout: Duration,
}

impl Default for AdminConfig {
    fn default() -> Self {
        let common = CommonClientConfig {
            client_id: "admin".into(),
            request_timeout: Duration::from_secs(30),
            retry_backoff: Duration::from_millis(100),
            retry_backoff_max: Duration::from_secs(1),
            reconnect_backoff: Duration::from_millis(50),
            reconnect_backoff_max: Duration::from_secs(1),
            connection_setup_timeout: Duration::from_secs(10),
            metadata_max_age: Duration::from_secs(300),
            rebootstraps: true,
        };
        AdminConfig { common, default_api_timeout: Duration::from_secs(60) }
    }
}

/// A topic to create.
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct NewTopic {
    pub name: TopicName,
    /// -1 for the broker's `num.partitions`.
    pub partitions: i32,
    /// -1 for the broker's `default.replication.factor`.
    pub replication_factor: i16,
    /// An explicit replica assignment per partition, preferred leader first. If it is not empty, `partitions` and
    /// `replication_factor` must be -1.
    pub replicas: Vec<Vec<BrokerId>>,
    /// Topic settings, under their Kafka names.
    pub settings: SortedMap<String, String>,
}

/// A broker and the address that it advertises: Kafka's `Node`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct BrokerDescription {
    pub id: BrokerId,
    pub address: Address,
}

/// A partition's leader, according to one broker's metadata.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PartitionDescription {
    pub partition: TopicPartition,
    /// `None` while the partition has no leader.
    pub leader: Option<BrokerId>,
    pub leader_epoch: LeaderEpoch,
}

/// The kind of offset to list.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum OffsetSpec {
    /// The log start offset.
    Earliest,
    /// The offset after the last record that consumers can read.
    Latest,
}

/// The destination of a request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Target {
    /// The controller, or any broker while the controller is unknown.
    Controller,
    Broker(BrokerId),
}

/// A client for operators, like Java's `Admin`.
pub struct Admin {
    shared: Arc<Shared>,
    config: AdminConfig,
    retry: Backoff,
    rng: Lock<ChaCha8Rng>,
}

struct Shared {
    clock: Arc<dyn Clock>,
    state: Lock<Calls>,
}

struct Calls {
    cluster: Cluster<u64>,
    next_call: u64,
    responses: VecDeque<(u64, ClientResponse)>,
    waiters: Vec<Waker>,
    task: Waker,
    closed: bool,
}

impl Admin {
    /// Creates a client and starts its background task. `env.rng` must be a namespace that no other client uses.
    pub fn new(env: &Env, bootstrap: &[Address], config: AdminConfig) -> Self {
        let retry = Backoff::of_retries(&config.common);
        let cluster = ClusterConfig {
            common: config.common.clone(),
            max_in_flight: 100,
            wanted: WantedTopics::All,
            auto_create: AutoCreate::Disallowed,
            missing_topics: MissingTopics::RetrySoon,
        };
        let state = Calls {
            cluster: Cluster::new(env, bootstrap, cluster),
            next_call: 0,
            responses: VecDeque::new(),
            waiters: Vec::new(),
            task: Waker::noop().clone(),
            closed: false,
        };
        let shared = Arc::new(Shared { clock: env.clock.clone(), state: Lock::new(state) });
        let mut task =
            AdminTask { shared: shared.clone(), timer: LazyTimer::new(env.clock.clone()) };
        env.tasks.spawn("admin", Box::pin(poll_fn(move |cx| task.poll(cx))));
        Admin { shared, config, retry, rng: Lock::new(env.rng.stream("admin/retry")) }
    }

    /// Creates topics and returns a result per topic. `Broker(TopicAlreadyExists)` also occurs if the first attempt
    /// created the topic and its response was lost.
    ///
    /// # Errors
    /// `Timeout`, or a non-retriable top-level error.
    pub async fn create_topics(&self, topics: &[NewTopic]) -> Result<TopicResults> {
        let request = CreateTopicsRequest::default()
            .with_timeout_ms(self.timeout_ms())
            .with_topics(topics.iter().map(creatable).collect());
        self.call(Target::Controller, &request, |response| {
            topic_results(response.topics.iter().map(|one| (one.name.as_str(), one.error_code)))
        })
        .await
    }

    /// Deletes topics and returns a result per topic.
    ///
    /// # Errors
    /// As [`Admin::create_topics`]; `Broker(UnsupportedVersion)` from brokers that do not support it.
    pub async fn delete_topics(&self, topics: &[TopicName]) -> Result<TopicResults> {
        let names = topics.iter().map(wire_name);
        let states = names.clone().map(|name| DeleteTopicState::default().with_name(Some(name)));
        // Older versions send `topic_names` and newer ones `topics`, so fill in both.
        let request = DeleteTopicsRequest::default()
            .with_timeout_ms(self.timeout_ms())
            .with_topic_names(names.collect())
            .with_topics(states.collect());
        self.call(Target::Controller, &request, |response| {
            let results = response.responses.iter();
            topic_results(
                results.filter_map(|it| Some((it.name.as_ref()?.as_str(), it.error_code))),
            )
        })
        .await
    }

    /// Refreshes the metadata and returns the brokers.
    ///
    /// # Errors
    /// `Timeout` after `default.api.timeout.ms`.
    pub async fn describe_cluster(&self) -> Result<Vec<BrokerDescription>> {
        self.refresh().await?;
        let state = self.shared.state.lock();
        let brokers = state.cluster.metadata().brokers().iter();
        Ok(brokers
            .map(|(&id, address)| BrokerDescription { id, address: address.clone() })
            .collect())
    }

    /// Refreshes the metadata and returns the partitions of all topics, sorted.
    ///
    /// # Errors
    /// `Timeout` after `default.api.timeout.ms`.
    pub async fn describe_topics(&self) -> Result<Vec<PartitionDescription>> {
        self.refresh().await?;
        let state = self.shared.state.lock();
        let mut described = Vec::new();
        for (topic, partitions) in state.cluster.metadata().topics() {
            for (number, partition) in (0..).zip(partitions) {
                described.push(PartitionDescription {
                    partition: TopicPartition { topic: topic.clone(), partition: number },
                    leader: partition.leader,
                    leader_epoch: partition.epoch,
                });
            }
        }
        Ok(described)
    }

    /// Queries each partition's leader for an offset.
    ///
    /// # Errors
    /// `Timeout` after `default.api.timeout.ms`, or the first non-retriable error of any partition.
    pub async fn list_offsets(
        &self,
        partitions: &[TopicPartition],
        spec: OffsetSpec,
    ) -> Result<SortedMap<TopicPartition, Offset>> {
        let deadline = self.deadline();
        let mut missing = partitions.to_vec();
        let mut found = SortedMap::new();
        let mut attempts = 0;
        while !missing.is_empty() {
            let mut by_leader: SortedMap<BrokerId, Vec<TopicPartition>> = SortedMap::new();
            let mut leaderless = Vec::new();
            for partition in missing.drain(..) {
                let leader = self.shared.state.lock().cluster.metadata().leader(&partition);
                match leader {
                    Some(leader) => by_leader.entry(leader).or_default().push(partition),
                    None => leaderless.push(partition),
                }
            }
            for (leader, requested) in by_leader {
                let request = list_offsets_request(&requested, spec);
                let client_response =
                    self.attempt(Target::Broker(leader), &request, deadline).await;
                match client_response.and_then(|response| read_offsets(&response)) {
                    Ok(offsets) => found.extend(offsets),
                    Err(error) if error.is_retriable() => leaderless.extend(requested),
                    Err(error) => return Err(error),
                }
            }
            missing = leaderless;
            if !missing.is_empty() {
                self.back_off(attempts, deadline).await?;
                attempts += 1;
                self.refresh_until(deadline).await?;
            }
        }
        Ok(found)
    }

    /// Sends an arbitrary request to one broker without retries, and returns the raw response.
    ///
    /// # Errors
    /// `Timeout`, `Disconnect`, or `Broker(UnsupportedVersion)`.
    pub async fn request_once<R: Request + Clone>(
        &self,
        broker: BrokerId,
        request: &R,
    ) -> Result<R::Response> {
        self.attempt(Target::Broker(broker), request, self.deadline()).await
    }

    /// Sends the request to a group's coordinator, which is looked up again before each retry.
    pub(super) async fn call_coordinator<R: Request + Clone>(
        &self,
        group: &GroupId,
        request: &R,
        accept: impl Fn(R::Response) -> Result<()>,
    ) -> Result<()> {
        let find =
            find_coordinator(CoordinatorType::Group, &group.to_string(), BATCHED_KEYS_VERSION);
        let deadline = self.deadline();
        let mut attempts = 0;
        loop {
            let (coordinator, _) = self
                .call(Target::Controller, &find, |found| {
                    read_coordinator(&found, BATCHED_KEYS_VERSION)
                })
                .await?;
            match self
                .attempt(Target::Broker(coordinator), request, deadline)
                .await
                .and_then(&accept)
            {
                Err(error) if error.is_retriable() => self.back_off(attempts, deadline).await?,
                done => return done,
            }
            attempts += 1;
        }
    }

    /// Waits until the partition has a leader, and returns it.
    pub(super) async fn leader(&self, partition: &TopicPartition) -> Result<BrokerId> {
        let deadline = self.deadline();
        let mut attempts = 0;
        loop {
            self.refresh_until(deadline).await?;
            if let Some(leader) = self.shared.state.lock().cluster.metadata().leader(partition) {
                return Ok(leader);
            }
            self.back_off(attempts, deadline).await?;
            attempts += 1;
        }
    }

    /// Returns the value for the `timeout_ms` field of controller requests.
    pub(super) fn timeout_ms(&self) -> i32 {
        i32::try_from(self.config.common.request_timeout.as_millis()).unwrap_or(i32::MAX)
    }

    fn deadline(&self) -> Instant {
        self.shared.clock.now() + self.config.default_api_timeout
    }

    async fn refresh(&self) -> Result<()> {
        self.refresh_until(self.deadline()).await
    }

    async fn refresh_until(&self, deadline: Instant) -> Result<()> {
        let seen = {
            let mut state = self.shared.state.lock();
            state.cluster.metadata_mut().request_update();
            state.task.wake_by_ref();
            state.cluster.metadata().version()
        };
        self.until(deadline, |state, _| {
            if state.cluster.metadata().version() > seen { Poll::Ready(()) } else { Poll::Pending }
        })
        .await
    }

    /// Retries the request until `accept` returns a result or a non-retriable error.
    pub(super) async fn call<R: Request + Clone, T>(
        &self,
        target: Target,
        request: &R,
        accept: impl Fn(R::Response) -> Result<T>,
    ) -> Result<T> {
        let deadline = self.deadline();
        let mut attempts = 0;
        loop {
            match self.attempt(target, request, deadline).await.and_then(&accept) {
                Err(error) if error.is_retriable() && self.shared.clock.now() < deadline => {
                    if matches!(error, ClientError::Broker(code) if is_stale_metadata(code) || code == ResponseError::NotController)
                    {
                        self.shared.state.lock().cluster.metadata_mut().request_update();
                    }
                    self.back_off(attempts, deadline).await?;
                    attempts += 1;
                }
                done => return done,
            }
        }
    }

    async fn attempt<R: Request + Clone>(
        &self,
        target: Target,
        request: &R,
        deadline: Instant,
    ) -> Result<R::Response> {
        let mut sent = None;
        let client_response = self
            .until(deadline, |state, now| {
                let call = match sent {
                    Some(call) => call,
                    None => {
                        let Some(node) = state.node(target, now) else { return Poll::Pending };
                        state.next_call += 1;
                        let call = state.next_call;
                        state.cluster.send(node, call, now, |_| request.clone());
                        sent = Some(call);
                        call
                    }
                };
                let index = state.responses.iter().position(|(id, _)| *id == call);
                match index.and_then(|index| state.responses.remove(index)) {
                    Some((_, client_response)) => Poll::Ready(client_response),
                    None => Poll::Pending,
                }
            })
            .await?;
        match client_response {
            ClientResponse::Received { version, body } => {
                decode(body, version).map_err(ClientError::Protocol)
            }
            ClientResponse::Failed(Failure { cause: FailureCause::UnsupportedVersion, .. }) => {
                Err(ClientError::Broker(ResponseError::UnsupportedVersion))
            }
            ClientResponse::Failed(_) | ClientResponse::NoneExpected => {
                Err(ClientError::Disconnect)
            }
        }
    }

    async fn back_off(&self, attempts: u32, deadline: Instant) -> Result<()> {
        let delay = self.retry.delay(attempts, &mut self.rng.lock());
        let now = self.shared.clock.now();
        if now >= deadline {
            return Err(timed_out());
        }
        self.shared.clock.sleep_until(deadline.min(now + delay)).await;
        Ok(())
    }

    /// Re-evaluates `check` after each network event until it is ready or `deadline` passes.
    async fn until<T>(
        &self,
        deadline: Instant,
        mut check: impl FnMut(&mut Calls, Instant) -> Poll<T>,
    ) -> Result<T> {
        let mut timer = LazyTimer::new(self.shared.clock.clone());
        poll_fn(|cx| {
            let now = self.shared.clock.now();
            {
                let mut state = self.shared.state.lock();
                if let Poll::Ready(done) = check(&mut state, now) {
                    return Poll::Ready(Ok(done));
                }
                if !state.waiters.iter().any(|waker| waker.will_wake(cx.waker())) {
                    state.waiters.push(cx.waker().clone());
                }
            }
            timer.poll_until(cx, deadline).map(|()| Err(timed_out()))
        })
        .await
    }
}

impl Drop for Admin {
    fn drop(&mut self) {
        let mut state = self.shared.state.lock();
        state.closed = true;
        state.task.wake_by_ref();
    }
}

impl Calls {
    fn node(&mut self, target: Target, now: Instant) -> Option<NodeKey> {
        let broker = match target {
            Target::Controller => self.cluster.metadata().controller(),
            Target::Broker(broker) => Some(broker),
        };
        let Some(broker) = broker else { return self.cluster.any_ready_node(now) };
        let node = NodeKey::Broker(broker);
        let ready = self.cluster.ready(node, now) == Readiness::Ready;
        (ready && self.cluster.can_send(node)).then_some(node)
    }
}

struct AdminTask {
    shared: Arc<Shared>,
    timer: LazyTimer,
}

impl AdminTask {
    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        let mut state = self.shared.state.lock();
        state.task = cx.waker().clone();
        loop {
            if state.closed {
                return Poll::Ready(());
            }
            let now = self.shared.clock.now();
            let happened = state.cluster.poll(cx, now);
            while let Some(event) = state.cluster.next_event() {
                state.responses.push_back((event.context, event.client_response));
            }
            if happened {
                state.waiters.drain(..).for_each(Waker::wake);
            }
            let deadline = state.cluster.next_deadline(now);
            if self.timer.poll_until(cx, deadline).is_pending() {
                return Poll::Pending;
            }
        }
    }
}

fn timed_out() -> ClientError {
    ClientError::Timeout("default.api.timeout.ms has passed".into())
}

fn creatable(topic: &NewTopic) -> CreatableTopic {
    let settings = topic.settings.iter().map(|(name, value)| {
        CreatableTopicConfig::default().with_name(text(name)).with_value(Some(text(value)))
    });
    let replicas = topic.replicas.iter().enumerate().map(|(partition, brokers)| {
        CreatableReplicaAssignment::default()
            .with_partition_index(partition as i32)
            .with_broker_ids(brokers.iter().map(|broker| broker.0.into()).collect())
    });
    CreatableTopic::default()
        .with_assignments(replicas.collect())
        .with_name(wire_name(&topic.name))
        .with_num_partitions(topic.partitions)
        .with_replication_factor(topic.replication_factor)
        .with_configs(settings.collect())
}

/// The result of a request, per topic.
pub type TopicResults = SortedMap<TopicName, Result<()>>;

/// Returns the result of each topic; a retriable error fails the whole call, which is then retried.
pub(super) fn topic_results<'a>(
    codes: impl Iterator<Item = (&'a str, i16)>,
) -> Result<TopicResults> {
    let mut results = TopicResults::new();
    for (name, code) in codes {
        match check_code(code) {
            Err(ClientError::Broker(error)) if error.is_retriable() => {
                return Err(ClientError::Broker(error));
            }
            result => results.insert(TopicName::from(name), result),
        };
    }
    Ok(results)
}

fn list_offsets_request(partitions: &[TopicPartition], spec: OffsetSpec) -> ListOffsetsRequest {
    let timestamp = match spec {
        OffsetSpec::Earliest => -2,
        OffsetSpec::Latest => -1,
    };
    let topics = by_topic(partitions.iter().map(|partition| {
        let requested = ListOffsetsPartition::default()
            .with_partition_index(partition.partition)
            .with_current_leader_epoch(-1)
            .with_timestamp(timestamp);
        (partition, requested)
    }));
    let topics = topics.into_iter().map(|(topic, partitions)| {
        ListOffsetsTopic::default().with_name(wire_name(topic)).with_partitions(partitions)
    });
    ListOffsetsRequest::default()
        .with_replica_id(kafka_protocol::messages::BrokerId(-1))
        .with_topics(topics.collect())
}

fn read_offsets(response: &ListOffsetsResponse) -> Result<SortedMap<TopicPartition, Offset>> {
    let mut offsets = SortedMap::new();
    for topic in &response.topics {
        for part in &topic.partitions {
            check_code(part.error_code)?;
            let partition = TopicPartition::new(topic.name.as_str(), part.partition_index);
            offsets.insert(partition, Offset(part.offset));
        }
    }
    Ok(offsets)
}
