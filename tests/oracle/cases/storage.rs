//! The data directory.

use kafka_protocol::messages::alter_replica_log_dirs_request::{
    AlterReplicaLogDir, AlterReplicaLogDirTopic,
};
use kafka_protocol::messages::describe_log_dirs_request::DescribableLogDirTopic;
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use kafka_protocol::messages::{AlterReplicaLogDirsRequest, DescribeLogDirsRequest, FetchRequest};
use retrial_protocol::batch::{BatchOptions, Compression};

use super::configs::set;
use super::records::{batch, plain, produce_to};
use crate::oracle::message::message;
use crate::oracle::session::{Session, owned};

pub fn compression(session: &mut Session<'_>) {
    for (topic, setting) in [("kept", "producer"), ("zipped", "gzip"), ("plain", "uncompressed")] {
        let id = session.topic(topic, 1, &[("compression.type", setting)]);
        session.about(&format!("compression.type={setting}"));
        for codec in Compression::ALL {
            let records = batch(codec, Some("k"), &["a", "b"], &BatchOptions::default());
            session.until(9, &produce_to(topic, id, 0, records), |response| {
                response.responses[0].partition_responses[0].error_code == 0
            });
        }
        session.disk(&format!("{topic}-0"));
    }
    let id = session.topic("stamped", 1, &[("message.timestamp.type", "LogAppendTime")]);
    let response = session.call_unrecorded(9, &produce_to("stamped", id, 0, plain(&["a"])));
    let stamp = response.responses[0].partition_responses[0].log_append_time_ms;
    session.names.name("time", &stamp.to_string());
    session.disk("stamped-0");
}

/// One key is overwritten in several segments; a reader gets few records, and no error.
pub fn compaction(session: &mut Session<'_>) {
    let settings = [("segment.bytes", "1048576"), ("min.cleanable.dirty.ratio", "0.01")];
    let id = session.topic("compacted", 1, &settings);
    for number in 0..7 {
        let value = number.to_string().repeat(500_000);
        session.call_unrecorded(9, &produce_to("compacted", id, 0, plain(&[&value])));
    }
    // Enable compaction only now, so that the cleaner sees all segments at once.
    let compact = set(2, "compacted", ("cleanup.policy", "compact"));
    session.until(1, &compact, |response| response.responses[0].error_code == 0);
    let partition = message!(FetchPartition { partition_max_bytes: 1 << 20 });
    let topic = message!(FetchTopic { topic: "compacted", partitions: [partition] });
    let fetch = message!(FetchRequest { replica_id: -1, max_bytes: 1 << 20, topics: [topic] });
    session.until(12, &fetch, |response| {
        let records = response.responses[0].partitions[0].records.as_ref();
        // The first batch that is left is the last one of the clean segments.
        records.is_some_and(|records| records.len() >= 8 && records[7] >= 5)
    });
    session.disk("compacted-0");
    session.call(12, &fetch);
}

pub fn log_dirs(session: &mut Session<'_>) {
    session.topic("placed-once", 2, &[]);
    let data = session.data().to_owned();
    session.names.name("directory", &format!("{data:?}"));
    let topic =
        |name: &'static str| message!(DescribableLogDirTopic { topic: name, partitions: [0, 7] });
    let topics = [topic("placed-once"), topic("placed-nowhere")];
    session.call_all_versions(&message!(DescribeLogDirsRequest { topics }));
    session.call_all_versions(&message!(DescribeLogDirsRequest { topics: vec![] }));
    for path in [data.as_str(), "/nowhere", "relative", ""] {
        let topics = ["placed-once", "placed-nowhere"]
            .map(|name| message!(AlterReplicaLogDirTopic { name, partitions: [0, 7] }));
        let dir = message!(AlterReplicaLogDir { path: owned(path), topics });
        session.call_all_versions(&message!(AlterReplicaLogDirsRequest { dirs: [dir] }));
    }
}
