//! Topic settings. One that is not set falls back to the broker's default (see `views/topic.rs`).

use super::{BOOLEAN, LIST, double, int, int_to, list_of, long, one_of};

settings! {
    modelled "cleanup.policy": list_of(&["compact", "delete"]) => "delete",
        "What happens to old segments: deleted, or compacted to the last record of each key. With an empty value all stay.";
    other "compression.gzip.level": int_to(-1, 9) => "-1",
        "Effort of gzip, where the broker compresses.";
    other "compression.lz4.level": int_to(1, 17) => "9",
        "Effort of lz4, where the broker compresses.";
    modelled "compression.type": one_of(&["uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"]) => "producer",
        "The codec of stored batches. `producer` stores them as they come; otherwise the broker compresses those that have another codec.";
    other "compression.zstd.level": int_to(-131072, 22) => "3",
        "Effort of zstd, where the broker compresses.";
    modelled "delete.retention.ms": long(0) => "86400000",
        "How long tombstones survive compaction.";
    other "errors.deadletterqueue.group.enable": BOOLEAN => "false",
        "Let share groups write records that they gave up into this topic.";
    modelled "file.delete.delay.ms": long(0) => "60000",
        "How long a removed segment's files stay under another name.";
    modelled "flush.messages": long(1) => "9223372036854775807",
        "Records after which each replica syncs its log before it acknowledges them. Never by default: durability comes from replicas.";
    modelled "flush.ms": long(0) => "9223372036854775807",
        "Time since its last sync after which a log is synced. The broker looks only every `log.flush.scheduler.interval.ms`, which is never by default.";
    other "follower.replication.throttled.replicas": LIST => "",
        "Replicas whose fetching is throttled.";
    modelled "index.interval.bytes": int(0) => "4096",
        "Bytes of log between entries of the offset index.";
    modelled "internal.segment.bytes": int(14) => "",
        "The same as `segment.bytes`, and stronger. Kafka has it for tests that need smaller segments than 1 MiB.";
    other "leader.replication.throttled.replicas": LIST => "",
        "Replicas whose reading is throttled.";
    other "local.retention.bytes": long(-2) => "-2",
        "Local size before tiered segments go.";
    other "local.retention.ms": long(-2) => "-2",
        "Local age before tiered segments go.";
    modelled "max.compaction.lag.ms": long(1) => "9223372036854775807",
        "When a record must have been compacted.";
    other "max.decompressed.message.bytes": int(0) => "2147483639",
        "The most bytes of an unpacked batch. Here it is 128 MiB, or 128 times the size.";
    modelled "max.message.bytes": int(0) => "1048588",
        "Bytes of the largest batch the topic takes.";
    modelled "message.timestamp.after.max.ms": long(0) => "9223372036854775807",
        "How far ahead of the broker's clock a record's timestamp may be.";
    modelled "message.timestamp.before.max.ms": long(0) => "9223372036854775807",
        "How far behind the broker's clock a record's timestamp may be.";
    modelled "message.timestamp.type": one_of(&["CreateTime", "LogAppendTime"]) => "CreateTime",
        "Whether timestamps are the producer's or the leader's.";
    modelled "min.cleanable.dirty.ratio": double(0.0, 1.0) => "0.5",
        "Share of uncompacted bytes that makes a log worth cleaning.";
    modelled "min.compaction.lag.ms": long(0) => "0",
        "How long a record is safe from compaction.";
    modelled "min.insync.replicas": int(1) => "1",
        "The fewest in-sync replicas, leader included. With fewer, the leader refuses writes with acks=all.";
    other "preallocate": BOOLEAN => "false",
        "Reserve a segment's file at its creation.";
    other "remote.copy.lag.bytes": long(-1) => "-1",
        "Bytes that may wait for tiered storage.";
    other "remote.copy.lag.ms": long(-1) => "0",
        "How long a segment may wait for tiered storage.";
    other "remote.log.copy.disable": BOOLEAN => "false",
        "Stop copying to tiered storage.";
    other "remote.log.delete.on.disable": BOOLEAN => "false",
        "Delete tiered data when tiering ends.";
    other "remote.storage.enable": BOOLEAN => "false",
        "Tiered storage.";
    modelled "retention.bytes": long(-1) => "-1",
        "Bytes of a partition beyond which whole old segments go; -1 for no bound.";
    modelled "retention.ms": long(-1) => "604800000",
        "Age of a segment's newest record beyond which the segment goes; -1 for ever.";
    modelled "segment.bytes": int(14) => "1073741824",
        "Bytes after which a new segment begins. Kafka 4 wants at least 1 MiB (KIP-1030), and so does `retrial serve`. A trial may have less, so that a lesson can show several segments.";
    modelled "segment.index.bytes": int(4) => "10485760",
        "Bytes of a segment's offset index; a full index begins a new segment.";
    other "segment.jitter.ms": long(0) => "0",
        "Random part taken off `segment.ms`.";
    modelled "segment.ms": long(1) => "604800000",
        "Age after which a new segment begins.";
    modelled "unclean.leader.election.enable": BOOLEAN => "false",
        "Whether a replica that lags may lead when no other is left.";
}
