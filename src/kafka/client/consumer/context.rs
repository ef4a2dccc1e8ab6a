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

/// The number of requests that a consumer pipelines to one broker (`ConsumerUtils`), so that commits and heartbeats do
/// not wait for each other.
const MAX_IN_FLIGHT: usize = 100;

pub(crate) struct Context {
    pub(crate) config: ConsumerConfig,
    /// The time at which the application's call or the background task took the lock.
    pub(crate) now: Instant,
    pub(crate) cluster: Cluster<Request>,
    pub(crate) subscription: Subscription,
    pub(crate) events: Events,
    /// The membership with which a member of KIP-848 asks for committed offsets, while it is in its group.
    pub(crate) fetches_as: Option<Generation>,
    retry: Backoff,
    rng: ChaCha8Rng,
    /// The earliest end of a reconnect backoff for which a request of the current poll waits.
    reconnect_at: Option<Instant>,
    /// Wakes the background task.
    task: Waker,
    /// Wakes the application's waiting call, if there is one.
    app: Waker,
    /// Counts events for a waiting call, so that it misses none between checking and waiting.
    activity: u64,
    /// True while a call of the application waits.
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
            cluster: Cluster::new(env, bootstrap, cluster_config(&config)),
            subscription: Subscription::default(),
            events,
            fetches_as: None,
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

    /// Forgets the reconnect backoffs for which earlier polls waited.
    pub(crate) fn begin_poll(&mut self) {
        self.reconnect_at = None;
    }

    pub(crate) fn next_reconnect(&self) -> Instant {
        self.reconnect_at.unwrap_or(Instant::FAR_FUTURE)
    }

    /// Returns the wait after `failures` earlier failures.
    pub(crate) fn retry_delay(&mut self, failures: u32) -> Duration {
        self.retry.delay(failures, &mut self.rng)
    }

    /// Returns the end of the shortest wait after a failure.
    pub(crate) fn retry_soon(&self) -> Instant {
        self.now + self.retry.initial()
    }

    pub(crate) fn default_reset(&self) -> Option<ResetStrategy> {
        match self.config.auto_offset_reset {
            OffsetReset::Earliest => Some(ResetStrategy::Earliest),
            OffsetReset::Latest => Some(ResetStrategy::Latest),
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

    /// Requests metadata for a call of the application.
    pub(crate) fn request_metadata(&mut self) {
        self.cluster.metadata_mut().request_update();
        self.wake_task();
    }

    /// Notes that the application's call begins to wait, or ends its wait.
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

    /// Wakes the application's waiting call, which checks its condition again.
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
            AutoCreate::Refused
        },
        missing_topics: match config.library {
            ClientLibrary::Librdkafka => MissingTopics::AskLater,
            _ => MissingTopics::AskSoon,
        },
    }
}
