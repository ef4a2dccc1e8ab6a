//! Client quotas as stored in the metadata.

use std::fmt;

use retrial_types::SortedMap;

/// The types of entities (`ClientQuotaEntity`).
pub mod quota_type {
    /// A principal name.
    pub const USER: &str = "user";
    /// A `client.id`.
    pub const CLIENT_ID: &str = "client-id";
    /// A client's IP address.
    pub const IP: &str = "ip";
}

/// The clients that a quota applies to: a name for each [`quota_type`]. `None` selects that type's default entity.
pub type QuotaEntity = SortedMap<String, Option<String>>;

/// The quotas of each entity, by their names.
pub type ClientQuotas = SortedMap<QuotaEntity, SortedMap<String, QuotaValue>>;

/// The value of a quota. It is kept as bits, so that records and images can be compared.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct QuotaValue(u64);

impl QuotaValue {
    /// Wraps a quota value.
    pub fn new(value: f64) -> Self {
        QuotaValue(value.to_bits())
    }

    /// Returns the number, in the quota's own unit.
    pub fn get(self) -> f64 {
        f64::from_bits(self.0)
    }
}

impl fmt::Debug for QuotaValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.get())
    }
}
