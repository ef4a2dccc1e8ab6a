//! One quota type: its limits and each client's usage.

use crate::prelude::*;
use crate::quotas::{
    limits::{ClientIdentity, Limits, QuotaKey},
    rate::{Rate, Windows},
    tokens::Tokens,
};

/// The number of tracked clients at which expired entries are first swept.
const MIN_SWEEP_SIZE: usize = 1000;

/// The usage of the clients that share a quota.
pub(crate) trait Usage: Default {
    /// True if the usage has expired, so that dropping the entry changes nothing.
    fn is_expired(&self, now: Instant, windows: Windows) -> bool;
}

impl Usage for Rate {
    fn is_expired(&self, now: Instant, windows: Windows) -> bool {
        self.is_idle(now, windows)
    }
}

impl Usage for Tokens {
    fn is_expired(&self, now: Instant, _: Windows) -> bool {
        self.is_full(now)
    }
}

/// Only clients with a limit are in `used`.
pub(crate) struct Metered<U> {
    pub limits: Limits,
    windows: Windows,
    used: BTreeMap<QuotaKey, U>,
    /// The size of `used` that triggers the next sweep.
    sweep_at: usize,
}

impl<U: Usage> Metered<U> {
    pub(crate) fn new(windows: Windows) -> Self {
        Metered {
            limits: Limits::default(),
            windows,
            used: BTreeMap::new(),
            sweep_at: MIN_SWEEP_SIZE,
        }
    }

    /// Returns a client's usage and limit; `None` without a limit.
    fn find(&mut self, now: Instant, client: ClientIdentity<'_>) -> Option<(&mut U, f64)> {
        let (key, limit) = self.limits.find(client)?;
        Some((self.used(now, key), limit))
    }

    fn used(&mut self, now: Instant, key: QuotaKey) -> &mut U {
        if self.used.len() >= self.sweep_at {
            let windows = self.windows;
            self.used.retain(|_, used| !used.is_expired(now, windows));
            self.sweep_at = MIN_SWEEP_SIZE.max(2 * self.used.len());
        }
        self.used.entry(key).or_default()
    }
}

impl Metered<Rate> {
    /// Records usage and returns the throttle time.
    pub(crate) fn count(
        &mut self,
        now: Instant,
        client: ClientIdentity<'_>,
        amount: f64,
    ) -> Duration {
        let windows = self.windows;
        let Some((rate, limit)) = self.find(now, client) else { return Duration::ZERO };
        rate.record(now, windows, amount);
        rate.excess(now, windows, limit)
    }

    /// Records one connection from an address. If that would exceed the rate, records nothing and returns the delay.
    pub(crate) fn admit(&mut self, now: Instant, address: &str) -> Duration {
        let windows = self.windows;
        let Some(limit) = self.limits.of_address(address) else { return Duration::ZERO };
        let rate = self.used(now, (address.to_owned(), String::new()));
        rate.record(now, windows, 1.0);
        let excess = rate.excess(now, windows, limit);
        if !excess.is_zero() {
            rate.record(now, windows, -1.0);
        }
        excess
    }

    /// Returns the largest single amount that does not exceed the quota by itself; `None` without a quota.
    pub(crate) fn max_burst(&self, client: ClientIdentity<'_>) -> Option<f64> {
        let (_, limit) = self.limits.find(client)?;
        Some(limit * (self.windows.span() - self.windows.length).as_secs_f64())
    }
}

impl Metered<Tokens> {
    /// Takes tokens from the client's bucket. If the bucket is in debt, a strict quota rejects the request and a
    /// lenient one grants it with a throttle time.
    pub(crate) fn take(
        &mut self,
        now: Instant,
        client: ClientIdentity<'_>,
        tokens: f64,
        is_strict: bool,
    ) -> Grant {
        let windows = self.windows;
        let Some((bucket, rate)) = self.find(now, client) else { return Grant::Granted };
        let debt = bucket.debt(now, windows, rate);
        if is_strict && !debt.is_zero() {
            return Grant::Rejected(debt);
        }
        bucket.take(now, windows, rate, tokens);
        match bucket.debt(now, windows, rate) {
            debt if is_strict || debt.is_zero() => Grant::Granted,
            debt => Grant::Throttled(debt),
        }
    }
}

/// The outcome of a request for tokens.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Grant {
    Granted,
    /// Granted, but the client is throttled for this long.
    Throttled(Duration),
    /// Rejected; the client may retry after this long.
    Rejected(Duration),
}

#[cfg(test)]
mod tests {
    use retrial_metadata::{ClientQuotas, QuotaEntity, QuotaValue};

    use super::*;

    const WINDOWS: Windows = Windows { count: 11, length: Duration::from_secs(1) };

    fn for_all(kind: &str, value: f64) -> Limits {
        let entity = QuotaEntity::from([(kind.to_owned(), None)]);
        let quota = [("rate".to_owned(), QuotaValue::new(value))].into();
        Limits::new(&ClientQuotas::from([(entity, quota)]), "rate")
    }

    fn at(seconds: u64) -> Instant {
        Instant::default() + Duration::from_secs(seconds)
    }

    #[test]
    fn each_client_has_its_own_meter_which_expires() {
        let mut quota = Metered::<Rate>::new(WINDOWS);
        let client = ClientIdentity { user: "bob", client_id: "x" };
        assert_eq!(quota.count(at(0), client, 1e9), Duration::ZERO);
        assert!(quota.used.is_empty());
        quota.limits = for_all("client-id", 10.0);
        assert_eq!(quota.max_burst(client), Some(100.0));
        assert_eq!(quota.count(at(0), client, 200.0), Duration::from_secs(10));
        for number in 0..MIN_SWEEP_SIZE {
            let client_id = &number.to_string();
            assert_eq!(
                quota.count(at(5), ClientIdentity { user: "", client_id }, 1.0),
                Duration::ZERO
            );
        }
        assert_eq!(quota.used.len(), MIN_SWEEP_SIZE + 1);
        quota.count(at(11), ClientIdentity { user: "", client_id: "y" }, 1.0);
        quota.sweep_at = 0;
        quota.count(at(20), ClientIdentity { user: "", client_id: "z" }, 1.0);
        assert_eq!(quota.used.len(), 2);
    }

    #[test]
    fn an_address_that_connects_too_often_is_not_counted() {
        let mut quota = Metered::<Rate>::new(WINDOWS);
        quota.limits = for_all("ip", 1.0);
        let admitted = (0..50).filter(|_| quota.admit(at(0), "::1").is_zero()).count();
        assert_eq!(admitted, 10);
        assert!(quota.admit(at(11), "::1").is_zero());
    }

    #[test]
    fn a_strict_quota_rejects_and_a_lenient_one_throttles() {
        let mut quota = Metered::<Tokens>::new(WINDOWS);
        quota.limits = for_all("user", 1.0);
        let client = ClientIdentity { user: "bob", client_id: "" };
        assert_eq!(quota.take(at(0), client, 15.0, true), Grant::Granted);
        assert_eq!(quota.take(at(0), client, 1.0, true), Grant::Rejected(Duration::from_secs(4)));
        assert_eq!(quota.take(at(0), client, 1.0, false), Grant::Throttled(Duration::from_secs(5)));
        assert_eq!(quota.take(at(5), client, 1.0, true), Grant::Granted);
    }
}
