//! Settings `log.*` of `server.properties`: defaults of topics, and the intervals of periodic tasks on logs.

use super::super::{
    ANY_INT, ANY_LONG, BOOLEAN, DOUBLE, LIST, TEXT, double, int, list_of, long, one_of,
};

settings! {
    modelled "log.cleaner.backoff.ms": long(0) => "15000",
        "How long the log cleaner sleeps when no log needs compaction.";
    modelled "log.cleaner.dedupe.buffer.size": long(i64::MIN) => "134217728",
        "Memory for the log cleaner's offset map, at 24 bytes per key.";
    modelled "log.cleaner.delete.retention.ms": long(0) => "86400000",
        "Default for the topic setting `delete.retention.ms`.";
    modelled "log.cleaner.enable": BOOLEAN => "true",
        "Whether compaction runs.";
    modelled "log.cleaner.io.buffer.load.factor": DOUBLE => "0.9",
        "Maximum load factor of the log cleaner's offset map.";
    modelled "log.cleaner.io.buffer.size": int(0) => "524288",
        "Size of the log cleaner's I/O buffers.";
    modelled "log.cleaner.io.max.bytes.per.second": DOUBLE => "1.7976931348623157E308",
        "Limit on the log cleaner's combined reads and writes, in bytes per second.";
    modelled "log.cleaner.max.compaction.lag.ms": long(1) => "9223372036854775807",
        "Default for the topic setting `max.compaction.lag.ms`.";
    modelled "log.cleaner.min.cleanable.ratio": double(0.0, 1.0) => "0.5",
        "Default for the topic setting `min.cleanable.dirty.ratio`.";
    modelled "log.cleaner.min.compaction.lag.ms": long(0) => "0",
        "Default for the topic setting `min.compaction.lag.ms`.";
    other "log.cleaner.threads": int(0) => "1",
        "Log cleaner threads.";
    modelled "log.cleanup.policy": list_of(&["compact", "delete"]) => "delete",
        "Default for the topic setting `cleanup.policy`.";
    other "log.dir": TEXT => "/tmp/kafka-logs",
        "The log directory.";
    other "log.dirs": LIST => "",
        "The log directories; overrides `log.dir`.";
    modelled "log.flush.interval.messages": long(1) => "9223372036854775807",
        "Default for the topic setting `flush.messages`.";
    modelled "log.flush.interval.ms": long(0), Wider(ANY_LONG) => "",
        "Default for the topic setting `flush.ms`. Falls back to `log.flush.scheduler.interval.ms`.";
    modelled "log.flush.offset.checkpoint.interval.ms": int(0) => "60000",
        "How often recovery points are checkpointed, which limits how much log is validated after a crash.";
    modelled "log.flush.scheduler.interval.ms": long(0), Wider(ANY_LONG) => "9223372036854775807",
        "How often the broker checks for logs whose `flush.ms` has elapsed. By default it checks only once, 30 s after startup.";
    modelled "log.flush.start.offset.checkpoint.interval.ms": int(0) => "60000",
        "How often log start offsets are checkpointed.";
    modelled "log.index.interval.bytes": int(0) => "4096",
        "Default for the topic setting `index.interval.bytes`.";
    modelled "log.index.size.max.bytes": int(4) => "10485760",
        "Default for the topic setting `segment.index.bytes`.";
    modelled "log.initial.task.delay.ms": long(0) => "30000",
        "Delay after startup before periodic log tasks first run.";
    other "log.local.retention.bytes": long(-2) => "-2",
        "Default for the topic setting `local.retention.bytes`.";
    other "log.local.retention.ms": long(-2) => "-2",
        "Default for the topic setting `local.retention.ms`.";
    modelled "log.message.timestamp.after.max.ms": long(0) => "3600000",
        "Default for the topic setting `message.timestamp.after.max.ms` (one hour since Kafka 4.0).";
    modelled "log.message.timestamp.before.max.ms": long(0) => "9223372036854775807",
        "Default for the topic setting `message.timestamp.before.max.ms`.";
    modelled "log.message.timestamp.type": one_of(&["CreateTime", "LogAppendTime"]) => "CreateTime",
        "Default for the topic setting `message.timestamp.type`.";
    other "log.preallocate": BOOLEAN => "false",
        "Default for the topic setting `preallocate`.";
    modelled "log.retention.bytes": long(-1), Wider(ANY_LONG) => "-1",
        "Default for the topic setting `retention.bytes`.";
    modelled "log.retention.check.interval.ms": long(1) => "300000",
        "How often retention is applied.";
    modelled "log.retention.hours": int(-1), Wider(ANY_INT) => "168",
        "Default for the topic setting `retention.ms`, in hours.";
    modelled "log.retention.minutes": int(-1), Wider(ANY_INT) => "",
        "Default for the topic setting `retention.ms`, in minutes. Overrides `log.retention.hours`.";
    modelled "log.retention.ms": long(-1), Wider(ANY_LONG) => "",
        "Default for the topic setting `retention.ms`. Overrides `log.retention.minutes`.";
    modelled "log.roll.hours": int(1) => "168",
        "Default for the topic setting `segment.ms`, in hours.";
    other "log.roll.jitter.hours": int(0) => "0",
        "Default for the topic setting `segment.jitter.ms`, in hours.";
    other "log.roll.jitter.ms": ANY_LONG => "",
        "Default for the topic setting `segment.jitter.ms`. Overrides `log.roll.jitter.hours`.";
    modelled "log.roll.ms": long(1), Wider(ANY_LONG) => "",
        "Default for the topic setting `segment.ms`. Overrides `log.roll.hours`.";
    modelled "log.segment.bytes": int(14) => "1073741824",
        "Default for the topic setting `segment.bytes`, with the same minimum.";
    modelled "log.segment.delete.delay.ms": long(0) => "60000",
        "Default for the topic setting `file.delete.delay.ms`.";
}
