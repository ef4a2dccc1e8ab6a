//! Settings `metadata.*` of `server.properties`: the metadata log, its snapshots, and their retention.

use super::super::{TEXT, int, long};

/// `Records.LOG_OVERHEAD`
const LOG_OVERHEAD: i64 = 12;

settings! {
    other "metadata.log.dir": TEXT => "",
        "The directory of the metadata log.";
    modelled "metadata.log.max.record.bytes.between.snapshots": long(1) => "20971520",
        "Bytes of metadata records after which a new snapshot is taken.";
    modelled "metadata.log.max.snapshot.interval.ms": long(0) => "3600000",
        "Maximum time between metadata snapshots, if anything has changed; 0 disables the limit.";
    modelled "metadata.log.segment.bytes": int(LOG_OVERHEAD) => "1073741824",
        "Size at which the metadata log rolls a new segment.";
    modelled "metadata.log.segment.min.bytes": int(LOG_OVERHEAD) => "8388608",
        "Minimum allowed `metadata.log.segment.bytes`; for Kafka's own tests.";
    modelled "metadata.log.segment.ms": long(i64::MIN) => "604800000",
        "Age at which the metadata log rolls a new segment.";
    modelled "metadata.max.idle.interval.ms": int(0) => "500",
        "How often an idle controller writes a no-op record; 0 means never.";
    modelled "metadata.max.retention.bytes": long(i64::MIN) => "104857600",
        "Combined size of metadata log and snapshots above which old snapshots and the log before them are deleted; -1 means no limit.";
    modelled "metadata.max.retention.ms": long(i64::MIN) => "604800000",
        "Age at which a metadata snapshot is deleted, along with the log before the next one; -1 means never.";
}
