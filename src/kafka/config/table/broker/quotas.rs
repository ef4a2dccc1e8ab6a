//! Quota settings. They take effect only in `retrial serve`; clients in a trial have no quotas.

use super::super::{int, long};

settings! {
    served "controller.quota.window.num": int(1) => "11",
        "Number of samples for controller mutation quotas, which limit the creation and deletion of partitions.";
    served "controller.quota.window.size.seconds": int(1) => "1",
        "Length of each sample for controller mutation quotas.";
    served "follower.replication.throttled.rate": long(0) => "",
        "Bytes per second that this broker may fetch for throttled replicas. Can only be set dynamically.";
    served "leader.replication.throttled.rate": long(0) => "",
        "Bytes per second that this broker may serve to throttled replicas. Can only be set dynamically.";
    served "quota.window.num": int(1) => "11",
        "Number of samples for client quotas.";
    served "quota.window.size.seconds": int(1) => "1",
        "Length of each sample for client quotas.";
    served "replica.alter.log.dirs.io.max.bytes.per.second": long(0) => "",
        "Bytes per second for moving replicas between log directories. Can only be set dynamically. Retrial's brokers have one directory.";
    served "replication.quota.window.num": int(1) => "11",
        "Number of samples for replication quotas.";
    served "replication.quota.window.size.seconds": int(1) => "1",
        "Length of each sample for replication quotas.";
}
