//! The parts of a consumer that its request managers share: connections, the subscription, time and retries.

use retrial_config::{ConsumerConfig, OffsetReset};

use super::{
    request::{Generation, Request},
    subscription::{ResetStrategy, Subscription},
};
use crate::prelude::*;
use crate::{
    network::{
        AutoCreate, Cluster, ClusterConfig, MissingTopics, NodeKey, Readiness, WantedTopics,
    },
    observer::Events,
    retry::Backoff,
};

/// The maximum number of requests in flight per connection (`ConsumerUtils`). It is high, so that commits and
/// heartbeats do not block each other.
const MAX_IN_FLIGHT: usize = 100;

pub(crate) struct Context {
    pub(crate) config: ConsumerConfig,
    /// The time at which the application's call or the background task took the lock.
    pub(crate) now: Instant,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) cluster: Cluster<Request>,
    pub(crate) subscription: Subscription,
    pub(crate) events: Events,
    /// The member id and epoch that a KIP-848 member sends in OffsetFetch; `None` outside a group.
    pub(crate) offset_fetch_member: Option<Generation>,
    retry: Backoff,
    rng: ChaCha8Rng,
    /// The earliest expiry of a reconnect backoff that blocks a request of the current poll.
    reconnect_at: Option<Instant>,
    /// Wakes the background task.
    task: Waker,
    /// Wakes the application's blocked call, if any.
    app: Waker,
    /// An event counter, which prevents lost wakeups between checking a condition and waiting.
    activity: u64,
    /// True while the application is blocked in a call.
    pub(crate) in_call: bool,
}

impl Context {
    pub(crate) fn new(
        env: &Env,
        bootstrap: &[Address],
        config: ConsumerConfig,
        events: Events,
    ) -> Self {
        Context {
            now: env.clock.now(),
            clock: Arc::clone(&env.clock),
            cluster: Cluster::new(env, bootstrap, cluster_config(&config)),
            subscription: Subscription::default(),
            events,
            offset_fetch_member: None,
            retry: Backoff::of_retries(&config.common),
            rng: env.rng.stream("consumer/retry"),
            reconnect_at: None,
            task: Waker::noop().clone(),
            app: Waker::noop().clone(),
            activity: 0,
            in_call: false,
            config,
        }
    }

    /// True if a request can be sent to the node now; otherwise connects if needed.
    pub(crate) fn sendable(&mut self, node: NodeKey) -> bool {
        match self.cluster.ready(node, self.now) {
            Readiness::Ready => self.cluster.can_send(node),
            Readiness::Connecting => false,
            Readiness::BackingOff(until) => {
                self.reconnect_at = Some(self.reconnect_at.map_or(until, |at| at.min(until)));
                false
            }
        }
    }

    /// Clears the reconnect deadline of the previous poll.
    pub(crate) fn begin_poll(&mut self) {
        self.reconnect_at = None;
    }

    pub(crate) fn next_reconnect(&self) -> Instant {
        self.reconnect_at.unwrap_or(Instant::FAR_FUTURE)
    }

    /// Returns the retry backoff after `failures` earlier failures.
    pub(crate) fn retry_delay(&mut self, failures: u32) -> Duration {
        self.retry.delay(failures, &mut self.rng)
    }

    /// Returns when the initial retry backoff would expire.
    pub(crate) fn retry_soon(&self) -> Instant {
        self.now + self.retry.initial()
    }

    pub(crate) fn default_reset(&self) -> Option<ResetStrategy> {
        match self.config.auto_offset_reset {
            OffsetReset::Earliest => Some(ResetStrategy::Earliest),
            OffsetReset::Latest => Some(ResetStrategy::Latest),
            OffsetReset::ByDuration(age) => Some(ResetStrategy::ByDuration(age)),
            OffsetReset::None => None,
        }
    }

    /// Requests metadata for the subscribed and assigned topics. The group's leader also needs the other members'
    /// topics, and a regular expression needs all.
    pub(crate) fn update_wanted_topics(&mut self) {
        let wanted = match self.subscription.pattern {
            Some(_) => WantedTopics::All,
            None => WantedTopics::Named(self.subscription.metadata_topics()),
        };
        self.cluster.metadata_mut().set_wanted(wanted);
        self.wake_task();
    }

    /// Requests a metadata refresh and wakes the background task to send it.
    pub(crate) fn request_metadata(&mut self) {
        self.cluster.metadata_mut().request_update();
        self.wake_task();
    }

    /// Records whether the application is blocked in a call. kafkajs only heartbeats while it is.
    pub(crate) fn set_in_call(&mut self, in_call: bool) {
        self.in_call = in_call;
        if in_call && self.config.library == ClientLibrary::Kafkajs {
            self.wake_task();
        }
    }

    pub(crate) fn wake_task(&self) {
        self.task.wake_by_ref();
    }

    pub(crate) fn set_task(&mut self, waker: &Waker) {
        self.task.clone_from(waker);
    }

    /// Wakes the application's blocked call, which then rechecks its condition.
    pub(crate) fn wake_app(&mut self) {
        self.activity += 1;
        self.app.wake_by_ref();
    }

    pub(crate) fn activity(&self) -> u64 {
        self.activity
    }

    /// Returns `Ready` if there was an event after `seen`. Otherwise the next event wakes the application's call.
    pub(crate) fn poll_activity(&mut self, app: &Waker, seen: u64) -> Poll<()> {
        if self.activity != seen {
            return Poll::Ready(());
        }
        self.app.clone_from(app);
        Poll::Pending
    }
}

pub(crate) fn cluster_config(config: &ConsumerConfig) -> ClusterConfig {
    ClusterConfig {
        common: config.common.clone(),
        max_in_flight: MAX_IN_FLIGHT,
        wanted: WantedTopics::Named(SortedSet::new()),
        auto_create: if config.allow_auto_create_topics {
            AutoCreate::Allowed
        } else {
            AutoCreate::Disallowed
        },
        missing_topics: match config.library {
            ClientLibrary::Librdkafka => MissingTopics::RetryOnRefresh,
            _ => MissingTopics::RetrySoon,
        },
    }
}
