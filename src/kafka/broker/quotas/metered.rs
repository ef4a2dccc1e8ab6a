//! One quota type: its limits and each client's usage.

use crate::prelude::*;
use crate::quotas::{
    limits::{Limits, Sharing, Who},
    rate::{Rate, Windows},
    tokens::Tokens,
};

/// The number of tracked clients at which expired entries are first swept.
const ROOM: usize = 1000;

/// The usage of the clients that share a quota.
pub(crate) trait Use: Default {
    /// True if the usage has expired, so that dropping the entry changes nothing.
    fn is_over(&self, now: Instant, windows: Windows) -> bool;
}

impl Use for Rate {
    fn is_over(&self, now: Instant, windows: Windows) -> bool {
        self.is_idle(now, windows)
    }
}

impl Use for Tokens {
    fn is_over(&self, now: Instant, _: Windows) -> bool {
        self.is_full(now)
    }
}

/// Only clients with a limit are in `used`.
pub(crate) struct Metered<U> {
    pub limits: Limits,
    windows: Windows,
    used: BTreeMap<Sharing, U>,
    /// The size of `used` that triggers the next sweep.
    room: usize,
}

impl<U: Use> Metered<U> {
    pub(crate) fn new(windows: Windows) -> Self {
        Metered { limits: Limits::default(), windows, used: BTreeMap::new(), room: ROOM }
    }

    /// Returns a client's usage and limit; `None` without a limit.
    fn find(&mut self, now: Instant, who: Who<'_>) -> Option<(&mut U, f64)> {
        let (sharing, limit) = self.limits.find(who)?;
        Some((self.used(now, sharing), limit))
    }

    fn used(&mut self, now: Instant, sharing: Sharing) -> &mut U {
        if self.used.len() >= self.room {
            let windows = self.windows;
            self.used.retain(|_, used| !used.is_over(now, windows));
            self.room = ROOM.max(2 * self.used.len());
        }
        self.used.entry(sharing).or_default()
    }
}

impl Metered<Rate> {
    /// Records usage and returns the throttle time.
    pub(crate) fn count(&mut self, now: Instant, who: Who<'_>, amount: f64) -> Duration {
        let windows = self.windows;
        let Some((rate, limit)) = self.find(now, who) else { return Duration::ZERO };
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
    pub(crate) fn most_at_once(&self, who: Who<'_>) -> Option<f64> {
        let (_, limit) = self.limits.find(who)?;
        Some(limit * (self.windows.span() - self.windows.length).as_secs_f64())
    }
}

impl Metered<Tokens> {
    /// Takes tokens from the client's bucket. If the bucket is in debt, a strict quota rejects the request and a
    /// lenient one grants it with a throttle time.
    pub(crate) fn take(
        &mut self,
        now: Instant,
        who: Who<'_>,
        tokens: f64,
        is_strict: bool,
    ) -> Taken {
        let windows = self.windows;
        let Some((bucket, rate)) = self.find(now, who) else { return Taken::All };
        let debt = bucket.debt(now, windows, rate);
        if is_strict && !debt.is_zero() {
            return Taken::Nothing(debt);
        }
        bucket.take(now, windows, rate, tokens);
        match bucket.debt(now, windows, rate) {
            debt if is_strict || debt.is_zero() => Taken::All,
            debt => Taken::OnCredit(debt),
        }
    }
}

/// The outcome of a request for tokens.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Taken {
    All,
    /// Granted, but the client is throttled for this long.
    OnCredit(Duration),
    /// Rejected; the client may retry after this long.
    Nothing(Duration),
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
        let who = Who { user: "bob", client_id: "x" };
        assert_eq!(quota.count(at(0), who, 1e9), Duration::ZERO);
        assert!(quota.used.is_empty());
        quota.limits = for_all("client-id", 10.0);
        assert_eq!(quota.most_at_once(who), Some(100.0));
        assert_eq!(quota.count(at(0), who, 200.0), Duration::from_secs(10));
        for number in 0..ROOM {
            let client_id = &number.to_string();
            assert_eq!(quota.count(at(5), Who { user: "", client_id }, 1.0), Duration::ZERO);
        }
        assert_eq!(quota.used.len(), ROOM + 1);
        quota.count(at(11), Who { user: "", client_id: "y" }, 1.0);
        quota.room = 0;
        quota.count(at(20), Who { user: "", client_id: "z" }, 1.0);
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
    fn a_strict_quota_refuses_and_another_one_throttles() {
        let mut quota = Metered::<Tokens>::new(WINDOWS);
        quota.limits = for_all("user", 1.0);
        let who = Who { user: "bob", client_id: "" };
        assert_eq!(quota.take(at(0), who, 15.0, true), Taken::All);
        assert_eq!(quota.take(at(0), who, 1.0, true), Taken::Nothing(Duration::from_secs(4)));
        assert_eq!(quota.take(at(0), who, 1.0, false), Taken::OnCredit(Duration::from_secs(5)));
        assert_eq!(quota.take(at(5), who, 1.0, true), Taken::All);
    }
}
