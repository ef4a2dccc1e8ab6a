//! Versions, features, brokers and the quorum.

use kafka_protocol::messages::describe_quorum_request::{PartitionData, TopicData};
use kafka_protocol::messages::{
    ApiKey, ApiVersionsRequest, DescribeClusterRequest, DescribeQuorumRequest, MetadataRequest,
    UnregisterBrokerRequest, UpdateFeaturesRequest, metadata_request::MetadataRequestTopic,
    update_features_request::FeatureUpdateKey,
};
use uuid::Uuid;

use crate::oracle::{message::message, session::Session};

fn api_versions_of(client_software_name: &'static str) -> ApiVersionsRequest {
    message!(ApiVersionsRequest { client_software_name, client_software_version: "1" })
}

pub fn api_versions(session: &mut Session<'_>) {
    let ask = api_versions_of("oracle");
    for version in 0..=2 {
        session.until(version, &ApiVersionsRequest::default(), |response| response.error_code == 0);
    }
    let offer = session.call_unrecorded(5, &ask);
    session.about("APIs on offer");
    let mut features = Vec::new();
    for it in &offer.supported_features {
        features.push(format!("{} {}..={}", it.name.as_str(), it.min_version, it.max_version));
    }
    for it in &offer.finalized_features {
        features.push(format!("{} is {}", it.name.as_str(), it.max_version_level));
    }
    features.sort();
    for api in &offer.api_keys {
        let name = ApiKey::try_from(api.api_key)
            .map_or_else(|()| api.api_key.to_string(), |key| format!("{key:?}"));
        session.note(&format!("{name} {}..={}", api.min_version, api.max_version));
    }
    session.about("features");
    features.iter().for_each(|feature| session.note(feature));
    session.about("errors");
    for version in [3, 4] {
        session.call(version, &api_versions_of("a b"));
    }
    let head = [0, 18, 0, 5, 0, 0, 0, 1, 0, 1, b'a', 0, 2, b'a', 2, b'1'];
    for (what, rest) in [
        ("another cluster", &[2, b'b', 0, 0, 0, 1, 0][..]),
        ("a node without its cluster", &[0, 0, 0, 0, 1, 0]),
        ("a cluster without a node", &[2, b'b', 255, 255, 255, 255, 0]),
    ] {
        session.raw(&format!("ApiVersions 5 for {what}"), &[&head, rest].concat());
    }
    // An unsupported version gets a version 0 response, so that a newer client can retry.
    session.raw("ApiVersions 99", &[0, 18, 0, 99, 0, 0, 0, 1, 0, 1, b'a', 0]);
    session.raw("Metadata 99", &[0, 3, 0, 99, 0, 0, 0, 1, 0, 1, b'a', 0]);
    session.raw("an unknown API", &[3, 0, 0, 0, 0, 0, 0, 1, 0, 1, b'a']);
}

pub fn describe_cluster(session: &mut Session<'_>) {
    session.call_all_versions(&DescribeClusterRequest::default());
    session.call_all_versions(&message!(DescribeClusterRequest {
        include_cluster_authorized_operations: true
    }));
    for endpoint_type in [2, 3] {
        session.call_all_versions(&message!(DescribeClusterRequest { endpoint_type }));
    }
    session.call_all_versions(&message!(DescribeClusterRequest { include_fenced_brokers: true }));
    session.about("a broker that does not exist");
    session.call_all_versions(&message!(UnregisterBrokerRequest { broker_id: 77 }));
}

pub fn metadata(session: &mut Session<'_>) {
    let id = session.topic("metadata", 2, &[]);
    session.about("a topic, one that does not exist, and one that cannot");
    let topics = ["metadata", "metadata-none", "a topic?", "..", ""]
        .map(|name| message!(MetadataRequestTopic { name }));
    session.call_all_versions(&message!(MetadataRequest { topics }));
    let internal = message!(MetadataRequestTopic { name: "__consumer_offsets" });
    session.call_all_versions(&message!(MetadataRequest { topics: [internal] }));
    session.about("no topics");
    session.call_all_versions(&message!(MetadataRequest { topics: vec![] }));
    session.about("by id");
    let topics = [id, Uuid::from_u128(7)].map(|id| message!(MetadataRequestTopic { topic_id: id }));
    session.call_all_versions(&message!(MetadataRequest { topics: topics.to_vec() }));
    session.about("by id and name");
    let both = message!(MetadataRequestTopic { topic_id: id, name: "metadata" });
    session.call_all_versions(&message!(MetadataRequest { topics: [both] }));
    session.about("operations");
    let topic = message!(MetadataRequestTopic { name: "metadata" });
    session.call_all_versions(&message!(MetadataRequest {
        topics: [topic],
        include_topic_authorized_operations: true,
        allow_auto_topic_creation: false
    }));
    session.call_all_versions(&message!(MetadataRequest {
        topics: vec![],
        include_cluster_authorized_operations: true
    }));
}

pub fn describe_quorum(session: &mut Session<'_>) {
    session.names.vary("high_watermark");
    let ask = |topic: &'static str, partition| {
        let partition = message!(PartitionData { partition_index: partition });
        let topic = message!(TopicData { topic_name: topic, partitions: [partition] });
        message!(DescribeQuorumRequest { topics: [topic] })
    };
    for (topic, partition) in [("__cluster_metadata", 0), ("__cluster_metadata", 1), ("none", 0)] {
        session.call_all_versions(&ask(topic, partition));
    }
    session.call_all_versions(&DescribeQuorumRequest::default());
}

/// Malformed frames. Each either closes the connection or leaves it usable.
pub fn malformed(session: &mut Session<'_>) {
    let head = |key: i16, version: i16| {
        [&key.to_be_bytes()[..], &version.to_be_bytes(), &[0, 0, 0, 7]].concat()
    };
    let mut send =
        |what: &str, head: Vec<u8>, rest: &[u8]| session.raw(what, &[&head, rest].concat());
    send("an empty frame", vec![], &[]);
    send("half a header", vec![0, 3], &[]);
    send("Metadata 1 without a client id", head(3, 1), &[255, 255, 0, 0, 0, 0]);
    send("Metadata 1 with a client id that is cut off", head(3, 1), &[0, 9, b'a']);
    send("Metadata 1 with a client id that is no text", head(3, 1), &[0, 1, 255, 0, 0, 0, 0]);
    send("Metadata 1 with bytes at its end", head(3, 1), &[0, 1, b'a', 0, 0, 0, 0, 1, 2, 3]);
    send("Metadata 1 that is cut off", head(3, 1), &[0, 1, b'a', 0, 0, 0, 2]);
    send("Metadata 1 with 2 billion topics", head(3, 1), &[0, 1, b'a', 127, 255, 255, 255]);
    let null = [0, 1, b'a', 0, 0, 0, 1, 255, 255];
    send("Metadata 1 with a topic whose name is null", head(3, 1), &null);
    let tagged = [0, 1, b'a', 1, 9, 1, 5, 1, 0, 0, 0, 0];
    send("Metadata 9 with an unknown tagged field in its header", head(3, 9), &tagged);
    let tagged = [0, 1, b'a', 0, 1, 0, 0, 0, 1, 9, 1, 5];
    send("Metadata 9 with an unknown tagged field at its end", head(3, 9), &tagged);
    let cut = [0, 1, b'a', 0, 1, 0, 0, 0, 1, 9, 5, 5];
    send("Metadata 9 whose tagged field is cut off", head(3, 9), &cut);
    send("Heartbeat 0 whose group is null", head(12, 0), &[0, 1, b'a', 255, 255, 0, 0, 0, 1, 0, 0]);
    send("a version below 0", head(3, -1), &[0, 1, b'a', 0, 0, 0, 0]);
    send("an API below 0", head(-1, 0), &[0, 1, b'a']);
}

/// A broker rejects controller APIs on its client listener.
pub fn requests_of_nodes(session: &mut Session<'_>) {
    let nodes = [
        ApiKey::Vote,
        ApiKey::BeginQuorumEpoch,
        ApiKey::EndQuorumEpoch,
        ApiKey::AlterPartition,
        ApiKey::Envelope,
        ApiKey::FetchSnapshot,
        ApiKey::BrokerRegistration,
        ApiKey::BrokerHeartbeat,
        ApiKey::AllocateProducerIds,
        ApiKey::AssignReplicasToDirs,
    ];
    for key in nodes {
        let version = key.valid_versions().min;
        let head = [key as i16, version].map(i16::to_be_bytes).concat();
        let flexible = key.request_header_version(version) >= 2;
        let rest =
            if flexible { &[0, 0, 0, 1, 0, 1, b'a', 0, 0][..] } else { &[0, 0, 0, 1, 0, 1, b'a'] };
        session.raw(&format!("{key:?}"), &[&head, rest].concat());
    }
    let mut begin = vec![0, 53, 0, 0, 0, 0, 0, 1, 0, 1, b'a', 255, 255, 0, 0, 0, 1, 0, 18];
    begin.extend(b"__cluster_metadata");
    for number in [1, 0, 2, i32::MAX] {
        begin.extend(number.to_be_bytes());
    }
    session.raw("BeginQuorumEpoch of the last epoch", &begin);
}

pub fn update_features(session: &mut Session<'_>) {
    let mut update = |feature: &'static str, max_version_level, upgrade_type| {
        let feature_updates =
            [message!(FeatureUpdateKey { feature, max_version_level, upgrade_type })];
        session.call_all_versions(&message!(UpdateFeaturesRequest {
            feature_updates,
            validate_only: true
        }));
    };
    update("metadata.version", 1, 1);
    update("metadata.version", 7, 1);
    update("metadata.version", 7, 2);
    update("metadata.version", 99, 1);
    update("metadata.version", 0, 1);
    update("metadata.version", 20, 7);
    update("transaction.version", 1, 1);
    update("transaction.version", 1, 2);
    update("transaction.version", -1, 1);
    update("none", 1, 1);
    update("", 1, 1);
    session.call_all_versions(&UpdateFeaturesRequest::default());
    let twice = ["transaction.version"; 2]
        .map(|feature| message!(FeatureUpdateKey { feature, max_version_level: 2 }));
    session.call_all_versions(&message!(UpdateFeaturesRequest {
        feature_updates: twice,
        validate_only: true
    }));
}
