//! API version negotiation, and response decoding.

use retrial_protocol::message::decode_response_body;

use crate::prelude::*;

/// The versions that one broker supports, by API key.
#[derive(Clone, Default, Debug)]
pub(crate) struct BrokerVersions(SortedMap<i16, VersionRange>);

impl BrokerVersions {
    pub(crate) fn from_response(response: &ApiVersionsResponse) -> Self {
        let versions = response
            .api_keys
            .iter()
            .map(|api| (api.api_key, VersionRange { min: api.min_version, max: api.max_version }));
        BrokerVersions(versions.collect())
    }

    /// Returns the highest version that both sides support.
    pub(crate) fn highest_common(&self, api_key: i16, ours: VersionRange) -> Option<i16> {
        let ours = VersionRange { min: ours.min, max: ours.max.min(highest(api_key)) };
        let shared = ours.intersect(self.0.get(&api_key)?);
        (!shared.is_empty()).then_some(shared.max)
    }
}

/// The cluster's finalized feature levels, from an ApiVersions response (KIP-584).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct FinalizedFeatures {
    /// The finalized features epoch, which increases with each change.
    pub(crate) epoch: i64,
    /// `transaction.version`; 0 if the cluster has none.
    pub(crate) transaction_version: i16,
}

impl Default for FinalizedFeatures {
    fn default() -> Self {
        FinalizedFeatures { epoch: -1, transaction_version: 0 }
    }
}

impl FinalizedFeatures {
    pub(crate) fn from_response(response: &ApiVersionsResponse) -> Self {
        let mut features = response.finalized_features.iter();
        let transactions = features.find(|it| it.name.as_str() == "transaction.version");
        FinalizedFeatures {
            epoch: response.finalized_features_epoch,
            transaction_version: transactions.map_or(0, |it| it.max_version_level),
        }
    }

    pub(crate) fn newer(self, other: Self) -> Self {
        if other.epoch > self.epoch { other } else { self }
    }
}

/// Caps the version that the clients use, where `kafka-protocol` supports a newer one.
///
/// Produce 13, Fetch 13, OffsetFetch 10, OffsetCommit 10 and TxnOffsetCommit 6 identify topics only by id. The preceding versions
/// use names and otherwise have the same fields, so the cap saves the clients from tracking a second key per partition. The other
/// later versions add nothing that the clients use, and would change the digests.
fn highest(api_key: i16) -> i16 {
    match ApiKey::try_from(api_key) {
        Ok(ApiKey::Produce | ApiKey::Fetch) => 12,
        Ok(ApiKey::OffsetFetch | ApiKey::OffsetCommit) => 9,
        Ok(ApiKey::TxnOffsetCommit) => 5,
        Ok(ApiKey::ListOffsets) => 10,
        Ok(ApiKey::DescribeLogDirs) => 4,
        Ok(ApiKey::DeleteGroups) => 2,
        Ok(ApiKey::ShareAcknowledge) => 1,
        Ok(ApiKey::DescribeShareGroupOffsets) => 0,
        _ => i16::MAX,
    }
}

/// Decodes a response body. The error is a human-readable message.
pub(crate) fn decode<M: Codec>(body: Bytes, version: i16) -> Result<M, String> {
    decode_response_body(body, version).map_err(|error| error.to_string())
}
