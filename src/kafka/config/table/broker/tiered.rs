//! Settings of tiered storage (KIP-405), which is not implemented.

use super::super::{BOOLEAN, TEXT, double, int, long};

settings! {
    other "log.remote.copy.lag.bytes": long(-1) => "-1",
        "Default of topics' `remote.copy.lag.bytes`.";
    other "log.remote.copy.lag.ms": long(-1) => "0",
        "Default of topics' `remote.copy.lag.ms`.";
    other "remote.fetch.max.wait.ms": int(1) => "500",
        "How long a fetch waits for tiered storage.";
    other "remote.list.offsets.request.timeout.ms": long(1) => "30000",
        "How long a search by timestamp waits for tiered storage.";
    other "remote.log.index.file.cache.total.size.bytes": long(1) => "1073741824",
        "Bytes for copies of indexes from tiered storage.";
    other "remote.log.index.file.cache.ttl.ms": long(-1) => "900000",
        "How long such a copy is kept without use.";
    other "remote.log.manager.copier.thread.pool.size": int(1) => "10",
        "Threads that copy segments to tiered storage.";
    other "remote.log.manager.copy.max.bytes.per.second": long(1) => "9223372036854775807",
        "Bytes a second that go to tiered storage.";
    other "remote.log.manager.copy.quota.window.num": int(1) => "11",
        "Windows over which that is averaged.";
    other "remote.log.manager.copy.quota.window.size.seconds": int(1) => "1",
        "Length of such a window.";
    other "remote.log.manager.expiration.thread.pool.size": int(1) => "10",
        "Threads that delete from tiered storage.";
    other "remote.log.manager.fetch.max.bytes.per.second": long(1) => "9223372036854775807",
        "Bytes a second that come from tiered storage.";
    other "remote.log.manager.fetch.quota.window.num": int(1) => "11",
        "Windows over which that is averaged.";
    other "remote.log.manager.fetch.quota.window.size.seconds": int(1) => "1",
        "Length of such a window.";
    other "remote.log.manager.follower.thread.pool.size": int(1) => "2",
        "Threads that follow what leaders have in tiered storage.";
    other "remote.log.manager.task.interval.ms": long(1) => "30000",
        "How often a partition's segments are looked at for tiered storage.";
    other "remote.log.manager.task.retry.backoff.max.ms": long(1) => "30000",
        "Longest pause after a failure of tiered storage.";
    other "remote.log.manager.task.retry.backoff.ms": long(1) => "500",
        "First pause after a failure of tiered storage.";
    other "remote.log.manager.task.retry.jitter": double(0.0, 0.5) => "0.2",
        "Random part of those pauses.";
    other "remote.log.manager.thread.pool.size": int(1) => "2",
        "Threads that plan the work of tiered storage.";
    other "remote.log.metadata.custom.metadata.max.bytes": int(0) => "128",
        "Bytes of a plug-in's own data for each segment.";
    other "remote.log.metadata.manager.class.name": TEXT => "org.apache.kafka.server.log.remote.metadata.storage.TopicBasedRemoteLogMetadataManager",
        "Code that remembers what is in tiered storage.";
    other "remote.log.metadata.manager.class.path": TEXT => "",
        "Where that code lies.";
    other "remote.log.metadata.manager.impl.prefix": TEXT => "rlmm.config.",
        "How the settings of that code begin.";
    other "remote.log.metadata.manager.listener.name": TEXT => "",
        "The listener that this code connects to.";
    other "remote.log.reader.max.pending.tasks": int(1) => "100",
        "Reads that may wait for a thread of tiered storage.";
    other "remote.log.reader.threads": int(1) => "10",
        "Threads that read from tiered storage.";
    other "remote.log.storage.manager.class.name": TEXT => "",
        "Code that stores segments elsewhere.";
    other "remote.log.storage.manager.class.path": TEXT => "",
        "Where that code lies.";
    other "remote.log.storage.manager.impl.prefix": TEXT => "rsm.config.",
        "How the settings of that code begin.";
    other "remote.log.storage.system.enable": BOOLEAN => "false",
        "Whether the broker has tiered storage.";
}
