//! Quotas: limits on clients' use of the broker, enforced by throttling (KIP-13, KIP-219).
//!
//! `rate`, `tokens`, `limits` and `metered` are sans-io. `client_quotas` shares them between connections, `meter`
//! charges one request, and `throttle_time` writes the result into responses. `replication` throttles replication.

pub(crate) mod client_quotas;
pub(crate) mod limits;
pub(crate) mod meter;
pub(crate) mod metered;
pub(crate) mod rate;
pub(crate) mod replication;
pub(crate) mod throttle_time;
pub(crate) mod tokens;
