//! Patches `ThrottleTimeMs` into encoded responses.

use crate::prelude::*;

/// Size of the length prefix and the correlation id.
const HEAD_BYTES: usize = 8;

/// Returns the field's byte position in a response frame. `None` if the response has no such field, or if
/// variable-length fields precede it, as in Produce and ApiVersions.
fn position(api: ApiKey, version: i16) -> Option<usize> {
    let (since, before) = match api {
        ApiKey::Produce
        | ApiKey::ApiVersions
        | ApiKey::SaslHandshake
        | ApiKey::SaslAuthenticate
        | ApiKey::WriteTxnMarkers
        | ApiKey::InitializeShareGroupState
        | ApiKey::ReadShareGroupState
        | ApiKey::WriteShareGroupState
        | ApiKey::DeleteShareGroupState
        | ApiKey::ReadShareGroupStateSummary
        | ApiKey::DescribeQuorum => return None,
        // The error code comes first.
        ApiKey::OffsetDelete => (0, 2),
        ApiKey::Metadata | ApiKey::OffsetCommit | ApiKey::OffsetFetch => (3, 0),
        ApiKey::ListOffsets | ApiKey::JoinGroup | ApiKey::OffsetForLeaderEpoch => (2, 0),
        ApiKey::DescribeGroups
        | ApiKey::FindCoordinator
        | ApiKey::Heartbeat
        | ApiKey::LeaveGroup
        | ApiKey::ListGroups
        | ApiKey::SyncGroup => (1, 0),
        _ => (0, 0),
    };
    let tags = usize::from(api.response_header_version(version) >= 1);
    (version >= since).then_some(HEAD_BYTES + tags + before)
}

/// Raises the throttle time in a response to at least `wait`, and returns the resulting time.
pub(crate) fn write(frame: &mut [u8], api: ApiKey, version: i16, wait: Duration) -> Duration {
    let field = position(api, version).and_then(|at| frame.get_mut(at..at + 4)?.try_into().ok());
    let Some(field): Option<&mut [u8; 4]> = field else { return wait };
    let wait = to_field(wait).max(i32::from_be_bytes(*field));
    *field = wait.to_be_bytes();
    Duration::from_millis(wait.unsigned_abs().into())
}

/// Converts a duration to the field's milliseconds, saturating.
pub(crate) fn to_field(wait: Duration) -> i32 {
    i32::try_from(wait.as_millis()).unwrap_or(i32::MAX)
}

#[cfg(test)]
mod tests {
    use retrial_protocol::message::encode_response;

    use super::*;

    #[test]
    fn the_time_is_written_where_the_codec_reads_it() {
        let wait = Duration::from_millis(1234);
        macro_rules! check {
            ($api:ident, $response:ident, $versions:expr) => {
                for version in $versions {
                    let response = $response::default();
                    let mut frame = encode_response(7, version, &response).unwrap();
                    write(&mut frame, ApiKey::$api, version, wait);
                    let response = response.with_throttle_time_ms(1234);
                    assert_eq!(frame, encode_response(7, version, &response).unwrap());
                }
            };
        }
        check!(Metadata, MetadataResponse, 0..=13);
        check!(Heartbeat, HeartbeatResponse, 0..=4);
        check!(CreateTopics, CreateTopicsResponse, 2..=7);
        check!(OffsetDelete, OffsetDeleteResponse, 0..=0);
    }

    #[test]
    fn the_longer_of_two_throttle_times_is_kept() {
        let response = CreateTopicsResponse::default().with_throttle_time_ms(500);
        let mut frame = encode_response(7, 7, &response).unwrap();
        let written = write(&mut frame, ApiKey::CreateTopics, 7, Duration::from_millis(100));
        assert_eq!(written, Duration::from_millis(500));
        assert_eq!(frame, encode_response(7, 7, &response).unwrap());
    }
}
