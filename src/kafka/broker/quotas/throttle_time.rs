//! The field of answers that tells a client how long it is throttled (`ThrottleTimeMs`).

use crate::prelude::*;

/// A frame begins with its length and the correlation id.
const HEAD_BYTES: usize = 8;

/// Returns the position of the field in the frame of an answer. `None` if the answer has no such field, or if others
/// without a fixed length precede it, as in those to Produce and ApiVersions.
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

/// Writes the time into an answer, if it has none yet or a shorter one. Returns the time in the answer.
pub(crate) fn write(frame: &mut [u8], api: ApiKey, version: i16, wait: Duration) -> Duration {
    let field = position(api, version).and_then(|at| frame.get_mut(at..at + 4)?.try_into().ok());
    let Some(field): Option<&mut [u8; 4]> = field else { return wait };
    let wait = to_field(wait).max(i32::from_be_bytes(*field));
    *field = wait.to_be_bytes();
    Duration::from_millis(wait.unsigned_abs().into())
}

/// Returns the time as the field has it.
pub(crate) fn to_field(wait: Duration) -> i32 {
    i32::try_from(wait.as_millis()).unwrap_or(i32::MAX)
}

#[cfg(test)]
mod tests {
    use kafka_protocol::messages::*;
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
        let told = write(&mut frame, ApiKey::CreateTopics, 7, Duration::from_millis(100));
        assert_eq!(told, Duration::from_millis(500));
        assert_eq!(frame, encode_response(7, 7, &response).unwrap());
    }
}
