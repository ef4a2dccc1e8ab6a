//! Settings of groups and their coordinators.

use super::super::{
    ANY_INT, BOOLEAN, CLASS, LIST, TEXT, int, int_to, list_of, long, one_of, short,
};

settings! {
    modelled "group.consumer.assignment.interval.ms": int(0) => "1000",
        "Minimum time between two assignments of a consumer group (KIP-848).";
    other "group.consumer.assignor.offload.enable": BOOLEAN => "true",
        "Whether the assignments of consumer groups are computed on a background thread.";
    modelled "group.consumer.assignors": LIST, NotEmpty => "uniform,range",
        "The server-side assignors for consumer groups (KIP-848); the first is the default.";
    modelled "group.consumer.heartbeat.interval.ms": int(1) => "5000",
        "Default heartbeat interval of consumer groups (KIP-848).";
    served "group.consumer.max.assignment.interval.ms": int(0) => "15000",
        "Maximum allowed value of the group setting `consumer.assignment.interval.ms`.";
    served "group.consumer.max.heartbeat.interval.ms": int(1) => "15000",
        "Maximum allowed value of the group setting `consumer.heartbeat.interval.ms`.";
    served "group.consumer.max.session.timeout.ms": int(1) => "60000",
        "Maximum allowed value of the group setting `consumer.session.timeout.ms`.";
    modelled "group.consumer.max.size": int(1) => "2147483647",
        "Maximum number of members in a consumer group (KIP-848).";
    modelled "group.consumer.migration.policy": one_of(&["disabled", "downgrade", "upgrade", "bidirectional"]), AnyCase => "bidirectional",
        "In which directions a non-empty group may convert between the classic and the consumer protocol.";
    served "group.consumer.min.assignment.interval.ms": int(0) => "0",
        "Minimum allowed value of the group setting `consumer.assignment.interval.ms`.";
    served "group.consumer.min.heartbeat.interval.ms": int(1) => "5000",
        "Minimum allowed value of the group setting `consumer.heartbeat.interval.ms`.";
    served "group.consumer.min.session.timeout.ms": int(1) => "45000",
        "Minimum allowed value of the group setting `consumer.session.timeout.ms`.";
    modelled "group.consumer.regex.refresh.interval.ms": int(10000) => "600000",
        "How often regular expression subscriptions are resolved again.";
    modelled "group.consumer.session.timeout.ms": int(1) => "45000",
        "Default session timeout of consumer groups (KIP-848).";
    other "group.coordinator.append.linger.ms": int(-1) => "-1",
        "How long a coordinator accumulates records before it writes them; -1 means until it is idle.";
    other "group.coordinator.background.threads": int(1) => "2",
        "Threads for the group coordinator's background work.";
    other "group.coordinator.cached.buffer.max.bytes": int(524288) => "1048588",
        "Maximum size of a write buffer that the group coordinator keeps for reuse.";
    other "group.coordinator.rebalance.protocols": list_of(&["classic", "consumer", "share", "streams"]) => "classic,consumer,streams",
        "The enabled group protocols. Retrial always serves the classic and the consumer protocol.";
    other "group.coordinator.threads": int(1) => "4",
        "Threads of the group coordinators.";
    modelled "group.initial.rebalance.delay.ms": int(0), Wider(ANY_INT) => "3000",
        "How long an empty group waits for more members before its first rebalance.";
    modelled "group.max.session.timeout.ms": int(0), Wider(ANY_INT) => "1800000",
        "Maximum session timeout that a classic member may request.";
    modelled "group.max.size": int(1) => "2147483647",
        "Maximum number of members in a classic group.";
    modelled "group.min.session.timeout.ms": int(0), Wider(ANY_INT) => "6000",
        "Minimum session timeout that a classic member may request.";
    modelled "group.share.assignment.interval.ms": int(0) => "1000",
        "Default minimum time between two assignments of a share group.";
    other "group.share.assignor.offload.enable": BOOLEAN => "true",
        "Whether the assignments of share groups are computed on a background thread.";
    other "group.share.assignors": LIST => "simple",
        "Assignors of share groups.";
    modelled "group.share.delivery.count.limit": int_to(2, 10) => "5",
        "Default maximum number of delivery attempts per record in a share group.";
    other "group.share.dlq.manager.class.name": TEXT => "org.apache.kafka.server.share.dlq.DefaultShareGroupDLQManager",
        "Class that writes a share group's undeliverable records to a dead-letter topic.";
    modelled "group.share.heartbeat.interval.ms": int(1) => "5000",
        "Default heartbeat interval of share groups.";
    modelled "group.share.initialize.retry.interval.ms": int(1) => "30000",
        "How long before the initialisation of a share group's state is retried.";
    modelled "group.share.max.assignment.interval.ms": int(0) => "15000",
        "Maximum allowed value of the group setting `share.assignment.interval.ms`.";
    modelled "group.share.max.delivery.count.limit": int_to(5, 25) => "10",
        "Maximum allowed value of the group setting `share.delivery.count.limit`.";
    modelled "group.share.max.heartbeat.interval.ms": int(1) => "15000",
        "Maximum allowed value of the group setting `share.heartbeat.interval.ms`.";
    modelled "group.share.max.partition.max.record.locks": int_to(2000, 10000) => "4000",
        "Maximum allowed value of the group setting `share.partition.max.record.locks`.";
    modelled "group.share.max.record.lock.duration.ms": int_to(30000, 3600000) => "60000",
        "Maximum allowed value of the group setting `share.record.lock.duration.ms`.";
    modelled "group.share.max.session.timeout.ms": int(1) => "60000",
        "Maximum allowed value of the group setting `share.session.timeout.ms`.";
    modelled "group.share.max.share.sessions": int(1) => "2000",
        "Maximum number of share sessions per broker.";
    modelled "group.share.max.size": int_to(1, 1000) => "200",
        "Maximum number of members in a share group.";
    modelled "group.share.min.assignment.interval.ms": int(0) => "0",
        "Minimum allowed value of the group setting `share.assignment.interval.ms`.";
    modelled "group.share.min.delivery.count.limit": int_to(2, 5) => "2",
        "Minimum allowed value of the group setting `share.delivery.count.limit`.";
    modelled "group.share.min.heartbeat.interval.ms": int(1) => "5000",
        "Minimum allowed value of the group setting `share.heartbeat.interval.ms`.";
    modelled "group.share.min.partition.max.record.locks": int_to(100, 2000) => "100",
        "Minimum allowed value of the group setting `share.partition.max.record.locks`.";
    modelled "group.share.min.record.lock.duration.ms": int_to(1000, 30000) => "15000",
        "Minimum allowed value of the group setting `share.record.lock.duration.ms`.";
    modelled "group.share.min.session.timeout.ms": int(1) => "45000",
        "Minimum allowed value of the group setting `share.session.timeout.ms`.";
    modelled "group.share.partition.max.record.locks": int_to(100, 10000) => "2000",
        "Default maximum number of in-flight records per partition in a share group.";
    other "group.share.persister.class.name": TEXT => "org.apache.kafka.server.share.persister.DefaultStatePersister",
        "Class that persists the state of share groups.";
    modelled "group.share.record.lock.duration.ms": int_to(1000, 3600000) => "30000",
        "Default duration of a share consumer's acquisition lock on a record.";
    modelled "group.share.session.timeout.ms": int(1) => "45000",
        "Default session timeout of share groups.";
    other "group.streams.acceptable.recovery.lag": long(0) => "10000",
        "Maximum lag, in records, at which a state store may take over an active task.";
    other "group.streams.assignment.interval.ms": int(0) => "1000",
        "Default minimum time between two assignments of a Streams group.";
    other "group.streams.assignor.offload.enable": BOOLEAN => "true",
        "Whether the assignments of Streams groups are computed on a background thread.";
    other "group.streams.assignors": LIST => "sticky",
        "Assignors of Streams groups.";
    other "group.streams.heartbeat.interval.ms": int(1) => "5000",
        "Default heartbeat interval of Streams groups.";
    other "group.streams.initial.rebalance.delay.ms": int(0) => "3000",
        "How long an empty Streams group waits for more members before its first rebalance.";
    other "group.streams.max.assignment.interval.ms": int(0) => "15000",
        "Maximum allowed value of the group setting `streams.assignment.interval.ms`.";
    other "group.streams.max.heartbeat.interval.ms": int(1) => "15000",
        "Maximum allowed value of the group setting `streams.heartbeat.interval.ms`.";
    other "group.streams.max.session.timeout.ms": int(1) => "60000",
        "Maximum allowed value of the group setting `streams.session.timeout.ms`.";
    other "group.streams.max.size": int(1) => "2147483647",
        "Maximum number of members in a Streams group.";
    other "group.streams.max.standby.replicas": int(0) => "2",
        "Maximum allowed value of the group setting `streams.num.standby.replicas`.";
    other "group.streams.max.warmup.replicas": int(0) => "20",
        "Maximum allowed value of the group setting `streams.num.warmup.replicas`.";
    other "group.streams.min.assignment.interval.ms": int(0) => "0",
        "Minimum allowed value of the group setting `streams.assignment.interval.ms`.";
    other "group.streams.min.heartbeat.interval.ms": int(1) => "5000",
        "Minimum allowed value of the group setting `streams.heartbeat.interval.ms`.";
    other "group.streams.min.session.timeout.ms": int(1) => "45000",
        "Minimum allowed value of the group setting `streams.session.timeout.ms`.";
    other "group.streams.min.task.offset.interval.ms": int(1) => "15000",
        "Minimum allowed value of the group setting `streams.task.offset.interval.ms`.";
    other "group.streams.num.standby.replicas": int(0) => "0",
        "Default number of standby replicas per task.";
    other "group.streams.num.warmup.replicas": int(0) => "2",
        "Default maximum number of warm-up replicas, which restore state before a task moves.";
    other "group.streams.rack.aware.assignment.tags": LIST => "",
        "Client tags across which standby replicas are spread.";
    other "group.streams.session.timeout.ms": int(1) => "45000",
        "Default session timeout of Streams groups.";
    other "group.streams.task.offset.interval.ms": int(1) => "60000",
        "How often members report the offsets of their state stores.";
    other "group.streams.topology.description.plugin.class": CLASS => "",
        "Plug-in class that stores topology descriptions.";
    other "share.coordinator.append.linger.ms": int(-1) => "-1",
        "How long the share coordinator accumulates records before it writes them.";
    other "share.coordinator.cached.buffer.max.bytes": int(524288) => "1048588",
        "Maximum size of a write buffer that the share coordinator keeps for reuse.";
    other "share.coordinator.cold.partition.snapshot.interval.ms": int(1) => "300000",
        "How often idle share-partitions are snapshotted.";
    modelled "share.coordinator.load.buffer.size": int(1) => "5242880",
        "Read buffer size when the share coordinator loads its partition.";
    modelled "share.coordinator.snapshot.update.records.per.snapshot": int_to(0, 500) => "500",
        "Number of update records between two snapshots of a share-partition.";
    modelled "share.coordinator.state.topic.compression.codec": ANY_INT => "0",
        "Compression codec id for `__share_group_state`.";
    modelled "share.coordinator.state.topic.min.isr": short(1) => "2",
        "`min.insync.replicas` of `__share_group_state`.";
    modelled "share.coordinator.state.topic.num.partitions": int(1) => "50",
        "Partitions of `__share_group_state`.";
    modelled "share.coordinator.state.topic.prune.interval.ms": int(1) => "300000",
        "How often old state is deleted from `__share_group_state`.";
    modelled "share.coordinator.state.topic.replication.factor": short(1) => "3",
        "Replication factor of `__share_group_state`.";
    modelled "share.coordinator.state.topic.segment.bytes": int(1) => "104857600",
        "`segment.bytes` of `__share_group_state`.";
    other "share.coordinator.threads": int(1) => "1",
        "Threads of the share coordinators.";
    modelled "share.coordinator.write.timeout.ms": int(1) => "5000",
        "How long a write of the share coordinator waits for replication.";
}
