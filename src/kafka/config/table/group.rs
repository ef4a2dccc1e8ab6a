//! Settings of groups (`GroupConfig`).
//!
//! They are about groups of the newer protocols (KIP-848, KIP-932, KIP-1071). A classic group has none.

use super::{BOOLEAN, LIST, TEXT, int, long, one_of};

settings! {
    served "consumer.assignment.interval.ms": int(0) => "1000",
        "Minimum time between two assignments of the consumer group.";
    other "consumer.assignor.offload.enable": BOOLEAN => "true",
        "Whether the consumer group's assignment is computed on a background thread.";
    served "consumer.heartbeat.interval.ms": int(1) => "5000",
        "How often the group's members send heartbeats.";
    served "consumer.session.timeout.ms": int(1) => "45000",
        "How long the coordinator waits for a heartbeat before it removes a member of the consumer group.";
    other "errors.deadletterqueue.copy.record.enable": BOOLEAN => "false",
        "Whether a dead-letter record includes a copy of the original record.";
    other "errors.deadletterqueue.topic.name": TEXT => "",
        "The dead-letter topic for records that the share group cannot deliver.";
    modelled "share.assignment.interval.ms": int(0) => "1000",
        "Minimum time between two assignments of the share group.";
    other "share.assignor.offload.enable": BOOLEAN => "true",
        "Whether the share group's assignment is computed on a background thread.";
    modelled "share.auto.offset.reset": TEXT => "latest",
        "Where a new share group starts: `earliest`, `latest`, or a duration before now, such as `by_duration:PT1H`.";
    modelled "share.delivery.count.limit": int(2) => "5",
        "Maximum number of delivery attempts per record.";
    modelled "share.heartbeat.interval.ms": int(1) => "5000",
        "How often members of a share group send heartbeats.";
    modelled "share.isolation.level": one_of(&["read_committed", "read_uncommitted"]) => "read_uncommitted",
        "Whether a share group sees records of transactions that are not committed.";
    modelled "share.partition.max.record.locks": int(100) => "2000",
        "Maximum number of in-flight records per partition.";
    modelled "share.record.lock.duration.ms": int(1000) => "30000",
        "How long a member holds the acquisition lock on a record.";
    modelled "share.renew.acknowledge.enable": BOOLEAN => "true",
        "Whether a member may renew the acquisition lock on a record.";
    modelled "share.session.timeout.ms": int(1) => "45000",
        "How long the coordinator waits for a heartbeat before it removes a member of the share group.";
    other "streams.acceptable.recovery.lag": long(0) => "10000",
        "Maximum lag, in records, at which a state store may take over an active task.";
    other "streams.assignment.interval.ms": int(0) => "1000",
        "Minimum time between two assignments of the Streams group.";
    other "streams.assignor.name": TEXT => "",
        "The assignor of the Streams group.";
    other "streams.assignor.offload.enable": BOOLEAN => "true",
        "Whether the Streams group's assignment is computed on a background thread.";
    other "streams.heartbeat.interval.ms": int(1) => "5000",
        "How often members of the Streams group send heartbeats.";
    other "streams.initial.rebalance.delay.ms": int(0) => "3000",
        "How long an empty Streams group waits for more members before its first rebalance.";
    other "streams.num.standby.replicas": int(0) => "0",
        "Number of standby replicas per task.";
    other "streams.num.warmup.replicas": int(0) => "2",
        "Maximum number of warm-up replicas, which restore state before a task moves.";
    other "streams.rack.aware.assignment.tags": LIST => "",
        "Client tags across which standby replicas are spread.";
    other "streams.session.timeout.ms": int(1) => "45000",
        "How long the coordinator waits for a heartbeat before it removes a member of the Streams group.";
    other "streams.task.offset.interval.ms": int(1) => "60000",
        "How often members report the offsets of their state stores.";
}
