//! The client quota state that all connections of a broker share.

use std::sync::atomic::Ordering;

use retrial_metadata::ClientQuotas as Given;

use crate::prelude::*;
use crate::{
    metadata::subscriber::{ImageChange, Subscriber},
    quotas::{
        limits::{ClientIdentity, Limits},
        metered::{Grant, Metered},
        rate::{Rate, Windows},
        tokens::Tokens,
    },
};

/// The resource that a rate quota limits.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Measure {
    /// `producer_byte_rate`
    BytesIn,
    /// `consumer_byte_rate`
    BytesOut,
    /// `request_percentage`: processing time, in percent of one thread.
    Work,
}

/// The configured client quotas and their current usage.
pub struct ClientQuotas {
    /// False if no quota is configured, which lets requests skip the lock.
    is_set: AtomicBool,
    /// The cap on the throttle time of request and connection quotas: one window, as in Kafka.
    max_throttle_time: Duration,
    state: Lock<Meters>,
}

struct Meters {
    bytes_in: Metered<Rate>,
    bytes_out: Metered<Rate>,
    work: Metered<Rate>,
    partitions: Metered<Tokens>,
    connections: Metered<Rate>,
}

impl Meters {
    fn of(&mut self, measure: Measure) -> &mut Metered<Rate> {
        match measure {
            Measure::BytesIn => &mut self.bytes_in,
            Measure::BytesOut => &mut self.bytes_out,
            Measure::Work => &mut self.work,
        }
    }
}

impl ClientQuotas {
    pub fn new(settings: &Settings) -> Self {
        let windows = Windows::of(settings, "quota");
        let state = Meters {
            bytes_in: Metered::new(windows),
            bytes_out: Metered::new(windows),
            work: Metered::new(windows),
            partitions: Metered::new(Windows::of(settings, "controller.quota")),
            connections: Metered::new(windows),
        };
        let is_set = AtomicBool::new(false);
        let state = Lock::new(state);
        ClientQuotas { is_set, max_throttle_time: windows.length, state }
    }

    /// True if any client has a quota.
    pub fn is_set(&self) -> bool {
        self.is_set.load(Ordering::Relaxed)
    }

    /// Records usage and returns the throttle time.
    pub fn count(
        &self,
        now: Instant,
        client: ClientIdentity<'_>,
        measure: Measure,
        amount: f64,
    ) -> Duration {
        let wait = self.state.lock().of(measure).count(now, client, amount);
        if measure == Measure::Work { wait.min(self.max_throttle_time) } else { wait }
    }

    /// Returns the largest single amount that does not exceed the quota by itself; `None` without a quota.
    pub fn max_burst(&self, client: ClientIdentity<'_>, measure: Measure) -> Option<f64> {
        self.state.lock().of(measure).max_burst(client)
    }

    /// Charges created or deleted partitions to the controller mutation quota (KIP-599).
    pub fn take_partitions(
        &self,
        now: Instant,
        client: ClientIdentity<'_>,
        partitions: usize,
        is_strict: bool,
    ) -> Grant {
        self.state.lock().partitions.take(now, client, partitions as f64, is_strict)
    }

    /// Records a connection from an address. If it exceeds the rate, returns how long to hold it before closing it.
    pub fn admit(&self, now: Instant, address: &str) -> Duration {
        if !self.is_set() {
            return Duration::ZERO;
        }
        self.state.lock().connections.admit(now, address).min(self.max_throttle_time)
    }

    fn set(&self, given: &Given) {
        let state = &mut *self.state.lock();
        state.bytes_in.limits = Limits::new(given, "producer_byte_rate");
        state.bytes_out.limits = Limits::new(given, "consumer_byte_rate");
        state.work.limits = Limits::new(given, "request_percentage");
        state.partitions.limits = Limits::new(given, "controller_mutation_rate");
        state.connections.limits = Limits::new(given, "connection_creation_rate");
        self.is_set.store(!given.is_empty(), Ordering::Relaxed);
    }
}

impl Subscriber for ClientQuotas {
    fn apply<'a>(&'a self, change: &'a ImageChange) -> BoxFuture<'a, Result<(), LogError>> {
        let given = change.after.client_quotas();
        if !Arc::ptr_eq(change.before.client_quotas(), given) {
            self.set(given);
        }
        Box::pin(std::future::ready(Ok(())))
    }
}
