//! Settings of tiered storage (KIP-405), which is not implemented.

use super::super::{BOOLEAN, TEXT, double, int, long};

settings! {
    other "log.remote.copy.lag.bytes": long(-1) => "-1",
        "Default for the topic setting `remote.copy.lag.bytes`.";
    other "log.remote.copy.lag.ms": long(-1) => "0",
        "Default for the topic setting `remote.copy.lag.ms`.";
    other "remote.fetch.max.wait.ms": int(1) => "500",
        "How long a fetch waits for tiered storage.";
    other "remote.list.offsets.request.timeout.ms": long(1) => "30000",
        "How long a ListOffsets request waits for tiered storage.";
    other "remote.log.index.file.cache.total.size.bytes": long(1) => "1073741824",
        "Size of the local cache of indexes from tiered storage.";
    other "remote.log.index.file.cache.ttl.ms": long(-1) => "900000",
        "How long an unused index from tiered storage stays cached.";
    other "remote.log.manager.copier.thread.pool.size": int(1) => "10",
        "Threads that copy segments to tiered storage.";
    other "remote.log.manager.copy.max.bytes.per.second": long(1) => "9223372036854775807",
        "Maximum bytes per second copied to tiered storage.";
    other "remote.log.manager.copy.quota.window.num": int(1) => "11",
        "Number of samples for the quota on copying to tiered storage.";
    other "remote.log.manager.copy.quota.window.size.seconds": int(1) => "1",
        "Length of each sample for the quota on copying to tiered storage.";
    other "remote.log.manager.expiration.thread.pool.size": int(1) => "10",
        "Threads that delete from tiered storage.";
    other "remote.log.manager.fetch.max.bytes.per.second": long(1) => "9223372036854775807",
        "Maximum bytes per second fetched from tiered storage.";
    other "remote.log.manager.fetch.quota.window.num": int(1) => "11",
        "Number of samples for the quota on fetching from tiered storage.";
    other "remote.log.manager.fetch.quota.window.size.seconds": int(1) => "1",
        "Length of each sample for the quota on fetching from tiered storage.";
    other "remote.log.manager.follower.thread.pool.size": int(1) => "2",
        "Threads with which followers track the offsets in tiered storage.";
    other "remote.log.manager.task.interval.ms": long(1) => "30000",
        "How often the tiered storage tasks of a partition run.";
    other "remote.log.manager.task.retry.backoff.max.ms": long(1) => "30000",
        "Maximum backoff after a tiered storage failure.";
    other "remote.log.manager.task.retry.backoff.ms": long(1) => "500",
        "Initial backoff after a tiered storage failure.";
    other "remote.log.manager.task.retry.jitter": double(0.0, 0.5) => "0.2",
        "Jitter of the backoff after a tiered storage failure.";
    other "remote.log.manager.thread.pool.size": int(1) => "2",
        "Threads that schedule tiered storage tasks.";
    other "remote.log.metadata.custom.metadata.max.bytes": int(0) => "128",
        "Maximum size of a plug-in's custom metadata per segment.";
    other "remote.log.metadata.manager.class.name": TEXT => "org.apache.kafka.server.log.remote.metadata.storage.TopicBasedRemoteLogMetadataManager",
        "The `RemoteLogMetadataManager` class, which tracks the segments in tiered storage.";
    other "remote.log.metadata.manager.class.path": TEXT => "",
        "Class path of the `RemoteLogMetadataManager`.";
    other "remote.log.metadata.manager.impl.prefix": TEXT => "rlmm.config.",
        "Prefix of the settings passed to the `RemoteLogMetadataManager`.";
    other "remote.log.metadata.manager.listener.name": TEXT => "",
        "The listener to which the `RemoteLogMetadataManager` connects.";
    other "remote.log.reader.max.pending.tasks": int(1) => "100",
        "Maximum number of queued reads from tiered storage.";
    other "remote.log.reader.threads": int(1) => "10",
        "Threads that read from tiered storage.";
    other "remote.log.storage.manager.class.name": TEXT => "",
        "The `RemoteStorageManager` class, which stores segments remotely.";
    other "remote.log.storage.manager.class.path": TEXT => "",
        "Class path of the `RemoteStorageManager`.";
    other "remote.log.storage.manager.impl.prefix": TEXT => "rsm.config.",
        "Prefix of the settings passed to the `RemoteStorageManager`.";
    other "remote.log.storage.system.enable": BOOLEAN => "false",
        "Whether tiered storage is enabled on the broker.";
}
