//! Chooses how long a fault lasts. Kafka reacts only once a timeout has passed, so the durations come from the plan's own.

use std::time::Duration;

use rand::{RngExt as _, seq::IndexedRandom as _};
use rand_chacha::ChaCha8Rng;
use retrial_config::{BrokerConfig, ConsumerConfig, GroupProtocol, ProducerConfig};
use retrial_machines::sample;
use retrial_plan::{ChaosPlan, Plan};

use crate::runner::broker_config;

/// No fault waits for a longer timeout, which is usually meant as "never".
const LONGEST_TIMEOUT: Duration = Duration::from_secs(600);

/// How long a fault outlasts a timeout at least. The others notice with their next heartbeat, and then need time to take over.
const TAKEOVER: Duration = Duration::from_secs(4);

/// What a fault needs in order to do harm.
#[derive(Clone, Copy, PartialEq, Debug)]
pub(super) enum Length {
    /// Any duration may do.
    Any,
    /// Like `Any`, for a fault that follows another. Each second of it costs time, so it is mostly brief.
    Further,
    /// Kafka has to give up on its client.
    Outlasting,
    /// The cluster has to replace a leader.
    Failover,
}

/// A timeout of a machine.
#[derive(Clone, Copy, PartialEq)]
struct Timeout {
    after: Duration,
    /// True if a client then loses its partitions, its records or its transaction.
    is_fatal: bool,
}

pub(super) struct Durations<'p> {
    plan: &'p Plan,
    chaos: &'p ChaosPlan,
    broker: BrokerConfig,
}

impl<'p> Durations<'p> {
    pub(super) fn new(plan: &'p Plan, chaos: &'p ChaosPlan) -> Self {
        Durations { plan, chaos, broker: broker_config(plan) }
    }

    /// Returns how long a fault of this machine or topic lasts.
    pub(super) fn choose(&self, victim: &str, length: Length, rng: &mut ChaCha8Rng) -> Duration {
        let brief = sample(&self.chaos.duration(), rng);
        if self.chaos.lasts.is_some() {
            return brief;
        }
        let timeouts = self.timeouts_of(victim);
        let fatal: Vec<_> = timeouts.iter().filter(|timeout| timeout.is_fatal).collect();
        let lasts = match length {
            // A controller may have to be elected first, and the broker's session begins anew with it.
            Length::Failover => Some(beyond(self.broker.broker_session_timeout * 2, rng)),
            Length::Outlasting if !fatal.is_empty() && rng.random_ratio(3, 4) => {
                fatal.choose(rng).map(|timeout| beyond(timeout.after, rng))
            }
            Length::Any if rng.random_ratio(2, 3) => None,
            Length::Further if rng.random_ratio(7, 8) => None,
            _ => around_one_of(&timeouts, rng),
        };
        let lasts = lasts.unwrap_or(brief).min(self.longest(victim));
        Duration::from_millis(lasts.as_millis().max(1) as u64)
    }

    /// A fault has to leave room within `run.limit`, and must not let the records of a protected producer expire.
    fn longest(&self, victim: &str) -> Duration {
        let Durations { plan, chaos, .. } = *self;
        let is_consumer = plan.group_of(victim).is_some() || plan.readers.contains_key(victim);
        let protected = plan.producers.iter().filter(|(name, _)| chaos.protects(name, plan));
        let configs = protected.filter_map(|(name, producer)| producer.client_config(name).ok());
        let deliveries = configs.filter(|_| !is_consumer).map(|config| config.delivery_timeout);
        let limits = deliveries.chain(plan.run.limit.map(|limit| limit.0));
        limits.min().map_or(Duration::MAX, |limit| limit / 4)
    }

    /// Returns the timeouts of a client. Those of all clients apply to anything else, since they may wait for it.
    fn timeouts_of(&self, victim: &str) -> Vec<Timeout> {
        let Plan { producers, groups, readers, .. } = self.plan;
        let members = groups.values().flat_map(|group| &group.members);
        let clients = producers.keys().chain(members).chain(readers.keys());
        let mut all = match clients.clone().any(|client| client == victim) {
            true => self.of_client(victim),
            false => {
                let own =
                    [self.broker.broker_session_timeout, self.broker.replication.lag_time_max];
                let of_clients = clients.flat_map(|client| self.of_client(client));
                of_clients.chain(own.map(|after| Timeout { after, is_fatal: false })).collect()
            }
        };
        all.retain(|timeout| !timeout.after.is_zero() && timeout.after <= LONGEST_TIMEOUT);
        all.sort_by_key(|timeout| (timeout.after, !timeout.is_fatal));
        all.dedup_by_key(|timeout| timeout.after);
        all
    }

    fn of_client(&self, name: &str) -> Vec<Timeout> {
        let plan = self.plan;
        let mut all = Vec::new();
        if let Some((group_name, group)) = plan.group_of(name) {
            let consumer = group.client_config(group_name, name).into_iter();
            all.extend(consumer.flat_map(|config| self.of_member(&config)));
            let producer = group.producer_config(name).into_iter().flatten();
            all.extend(producer.flat_map(|config| of_producer(&config)));
        }
        let producer = plan.producers.get(name).and_then(|it| it.client_config(name).ok());
        all.extend(producer.iter().flat_map(of_producer));
        let reader = plan.readers.get(name).and_then(|it| it.client_config(name).ok());
        all.extend(reader.iter().flat_map(of_calls));
        all
    }

    fn of_member(&self, config: &ConsumerConfig) -> Vec<Timeout> {
        let session = match config.group_protocol {
            GroupProtocol::Classic => config.session_timeout,
            GroupProtocol::Consumer => self.broker.consumer_groups.session_timeout,
        };
        let poll = Timeout { after: config.max_poll_interval, is_fatal: false };
        [[Timeout { after: session, is_fatal: true }, poll], of_calls(config)].concat()
    }
}

fn of_calls(config: &ConsumerConfig) -> [Timeout; 2] {
    [config.common.request_timeout, config.default_api_timeout]
        .map(|after| Timeout { after, is_fatal: false })
}

fn of_producer(config: &ProducerConfig) -> Vec<Timeout> {
    let transaction = config.transactional_id.as_ref().map(|_| config.transaction_timeout);
    let fatal = [config.delivery_timeout].into_iter().chain(transaction);
    let request = Timeout { after: config.common.request_timeout, is_fatal: false };
    fatal.map(|after| Timeout { after, is_fatal: true }).chain([request]).collect()
}

/// Returns a duration just below or above one of the timeouts. The long ones cost more, and are rarer.
fn around_one_of(timeouts: &[Timeout], rng: &mut ChaCha8Rng) -> Option<Duration> {
    let weight = |timeout: &Timeout| 1_000_000 / (timeout.after.as_millis() as u64 + 1).isqrt();
    let timeout = timeouts.choose_weighted(rng, weight).ok()?.after;
    Some(match rng.random() {
        true => beyond(timeout, rng),
        false => timeout * rng.random_range(70..=95) / 100,
    })
}

fn beyond(timeout: Duration, rng: &mut ChaCha8Rng) -> Duration {
    timeout + TAKEOVER + (timeout / 10 + TAKEOVER) * rng.random_range(0..=100) / 100
}
