//! Topic settings. One that is not set falls back to the broker's default (see `views/topic.rs`).

use super::{ANY_INT, ANY_LONG, BOOLEAN, LIST, double, int, int_to, list_of, long, one_of};

settings! {
    modelled "cleanup.policy": list_of(&["compact", "delete"]) => "delete",
        "What happens to old segments: they are deleted, or compacted to the last record of each key. An empty value keeps everything.";
    other "compression.gzip.level": int_to(-1, 9), NotZero => "-1",
        "Compression level for gzip, if the broker compresses.";
    other "compression.lz4.level": int_to(1, 17) => "9",
        "Compression level for lz4, if the broker compresses.";
    modelled "compression.type": one_of(&["uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"]) => "producer",
        "The codec of stored batches. `producer` keeps the producer's; otherwise the broker recompresses batches that use another codec.";
    other "compression.zstd.level": int_to(-131072, 22) => "3",
        "Compression level for zstd, if the broker compresses.";
    modelled "delete.retention.ms": long(0) => "86400000",
        "How long tombstones survive compaction.";
    other "errors.deadletterqueue.group.enable": BOOLEAN => "false",
        "Whether share groups may use this topic as their dead-letter topic.";
    modelled "file.delete.delay.ms": long(0) => "60000",
        "How long the renamed files of a deleted segment stay on disk.";
    modelled "flush.messages": long(1) => "9223372036854775807",
        "Number of records after which each replica syncs its log before acknowledging them. Never by default: durability comes from replication.";
    modelled "flush.ms": long(0) => "9223372036854775807",
        "Time since the last sync after which a log is synced. The broker only checks every `log.flush.scheduler.interval.ms`, which is never by default.";
    other "follower.replication.throttled.replicas": LIST => "",
        "Replicas whose replication is throttled on the follower's side.";
    modelled "index.interval.bytes": int(0) => "4096",
        "Bytes of log between entries of the offset index.";
    modelled "internal.segment.bytes": int(14), Wider(ANY_INT) => "",
        "Overrides `segment.bytes`. Kafka has it for tests that need segments smaller than 1 MiB.";
    other "leader.replication.throttled.replicas": LIST => "",
        "Replicas whose replication is throttled on the leader's side.";
    other "local.retention.bytes": long(-2) => "-2",
        "Local log size above which segments that are in tiered storage are deleted locally.";
    other "local.retention.ms": long(-2) => "-2",
        "Age at which segments that are in tiered storage are deleted locally.";
    modelled "max.compaction.lag.ms": long(1) => "9223372036854775807",
        "Maximum time before a record becomes eligible for compaction.";
    other "max.decompressed.message.bytes": int_to(1, 2_147_483_639) => "2147483639",
        "Maximum size of a batch after decompression. Retrial's limit is 128 MiB, or 128 times the compressed size.";
    modelled "max.message.bytes": int(0) => "1048588",
        "Maximum size of a record batch that the topic accepts.";
    modelled "message.timestamp.after.max.ms": long(0) => "3600000",
        "How far ahead of the broker's clock a record's timestamp may be.";
    modelled "message.timestamp.before.max.ms": long(0) => "9223372036854775807",
        "How far behind the broker's clock a record's timestamp may be.";
    modelled "message.timestamp.type": one_of(&["CreateTime", "LogAppendTime"]) => "CreateTime",
        "Whether a record's timestamp is set by the producer or by the leader.";
    modelled "min.cleanable.dirty.ratio": double(0.0, 1.0) => "0.5",
        "Fraction of uncompacted bytes at which a log becomes eligible for compaction.";
    modelled "min.compaction.lag.ms": long(0) => "0",
        "Minimum time before a record may be compacted.";
    modelled "min.insync.replicas": int(1) => "1",
        "Minimum size of the ISR, including the leader. Below it, the leader rejects writes with acks=all.";
    other "preallocate": BOOLEAN => "false",
        "Whether a new segment's file is preallocated.";
    other "remote.copy.lag.bytes": long(-1) => "-1",
        "Bytes that may wait for tiered storage.";
    other "remote.copy.lag.ms": long(-1) => "0",
        "How long a segment may wait for tiered storage.";
    other "remote.log.copy.disable": BOOLEAN => "false",
        "Stop copying to tiered storage.";
    other "remote.log.delete.on.disable": BOOLEAN => "false",
        "Delete tiered data when tiering ends.";
    other "remote.storage.enable": BOOLEAN => "false",
        "Whether the topic uses tiered storage.";
    modelled "retention.bytes": long(-1), Wider(ANY_LONG) => "-1",
        "Partition size above which the oldest segments are deleted; -1 means no limit.";
    modelled "retention.ms": long(-1) => "604800000",
        "Age of a segment's newest record at which the segment is deleted; -1 means no limit.";
    modelled "segment.bytes": int(14) => "1073741824",
        "Size at which a new segment is rolled. Kafka 4 requires at least 1 MiB (KIP-1030), and so does `retrial serve`. A trial may use less, so that a lesson can show several segments.";
    modelled "segment.index.bytes": int(4) => "10485760",
        "Maximum size of a segment's offset index; a full index rolls a new segment.";
    other "segment.jitter.ms": long(0) => "0",
        "Maximum random jitter subtracted from `segment.ms`.";
    modelled "segment.ms": long(1) => "604800000",
        "Age at which a new segment is rolled.";
    modelled "unclean.leader.election.enable": BOOLEAN => "false",
        "Whether an out-of-sync replica may become leader when no other is left, at the risk of losing records.";
}
