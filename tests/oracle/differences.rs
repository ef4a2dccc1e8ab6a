//! The intended differences from Apache Kafka.

/// Lines that are allowed to differ. An entry that no longer matches any difference is an error.
pub struct Difference {
    pub case: &'static str,
    /// A substring of lines that appear only in Apache Kafka's transcript.
    pub kafka: Option<&'static str>,
    /// A substring of lines that appear only in this broker's transcript.
    pub here: Option<&'static str>,
    pub because: &'static str,
}

type Text = &'static str;

const fn both(case: Text, kafka: Text, here: Text, because: Text) -> Difference {
    Difference { case, kafka: Some(kafka), here: Some(here), because }
}

const fn only_kafka(case: Text, kafka: Text, because: Text) -> Difference {
    Difference { case, kafka: Some(kafka), here: None, because }
}

const fn only_here(case: Text, here: Text, because: Text) -> Difference {
    Difference { case, kafka: None, here: Some(here), because }
}

const GROUPS: Text = "the newer group protocols are missing";
const VOTERS: Text = "the voters are fixed, and are the brokers of one process";
const RELEASE: Text = "a new cluster has the metadata of Kafka 4.0";
const REASON: Text = "the response has an error message, where Kafka's has none";
const TRIALS: Text = "no client reads it, and the packets of trials stay as they are";
const LOGGERS: Text = "the levels of loggers cannot be changed";
const CORDONED: Text = "no directory can be cordoned";
const TIMES: Text = "the producer's times would be lost";
const REPEATED: Text = "a duplicate entry gets two results";
const ERROR_RESPONSE: Text = "an invalid request gets an error response";

pub const INTENDED: &[Difference] = &[
    only_kafka("api_versions", "DelegationToken", "there are no delegation tokens"),
    only_kafka("api_versions", "StreamsGroup", GROUPS),
    only_kafka("api_versions", "streams.version is", GROUPS),
    both(
        "api_versions",
        "share.version is",
        "share.version is",
        "records that are given up go to no topic",
    ),
    only_kafka("api_versions", "RaftVoter", VOTERS),
    only_kafka("api_versions", "UnregisterController", VOTERS),
    only_kafka("api_versions", "kraft.version is", VOTERS),
    both("api_versions", "metadata.version is", "metadata.version is", RELEASE),
    both("rights", "GroupAuthorizationFailed", "the client may not describe it", REASON),
    only_kafka("rights", "TransactionalIdAuthorizationFailed", REASON),
    both("describe_quorum", "name: \"CONTROLLER\"", "name: \"PLAINTEXT\"", VOTERS),
    both("malformed", "37 bytes", "the connection is closed", "texts are read as UTF-8 alone"),
    both("malformed", "the connection is closed", "25 bytes", ERROR_RESPONSE),
    both("update_features", "from 33 to 7", "from 25 to 7", RELEASE),
    both("create_topics", "are registered or some", "are registered.", CORDONED),
    both("alter_configs", "UnknownServerError", "Unknown operations type 9", ERROR_RESPONSE),
    both("alter_configs", "Null value not supported", "Unknown operations type 9", ERROR_RESPONSE),
    both("describe_configs", "This most likely occurs", "Unsupported resource type", REASON),
    both("describe_configs", "documentation", "documentation", "the texts are this project's own"),
    only_kafka("describe_configs", "resource_type: 8", LOGGERS),
    both("describe_configs", "config_resources:", "config_resources: []", LOGGERS),
    both("describe_configs", "advertised.listeners", "advertised.listeners", "a flag sets it"),
    both("rights_to_settings", "ClusterAuthorization", "ClusterAuthorization", REASON),
    both("create_partitions", "UnknownTopic", "UnknownTopic", REASON),
    both("replicas", "NoReassignmentInProgress", "NoReassignmentInProgress", REASON),
    both("produce", "error_message", "error_message", REASON),
    only_here("produce", "log_start_offset: -1", TRIALS),
    both("broken_batches", "with the broker's", "with the broker's", TIMES),
    only_kafka("broken_batches", "6..=8", TIMES),
    only_here("idempotence", "error_message", REASON),
    only_here("idempotence", "log_start_offset: -1", TRIALS),
    only_here("fetch", "aborted_transactions: []", TRIALS),
    only_here("delete_records", "aborted_transactions: []", TRIALS),
    both("fetch_as_a_follower", "", "connection is closed", "followers have a port of their own"),
    both("list_offsets", "InvalidRequest", "{timestamp: -1", REPEATED),
    both("find_coordinator", "node_id: 1, host", "node_id: 1, host", TRIALS),
    both("find_coordinator", "InvalidRequest", "InvalidRequest", REASON),
    both("markers", "UnknownServerError", "InvalidProducerEpoch", ERROR_RESPONSE),
    only_here("compaction", "epoch 0 none", "see the departures in `log/clean/cleaning.rs`"),
    both("acls", "UnknownServerError", "InvalidRequest", ERROR_RESPONSE),
    both("acls", "the connection is closed", "results:", ERROR_RESPONSE),
];
