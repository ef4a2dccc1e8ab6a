//! Quota settings. They take effect only in `retrial serve`; clients in a trial have no quotas.

use super::super::{int, long};

settings! {
    served "controller.quota.window.num": int(1) => "11",
        "Windows over which the controller counts the partitions that a client creates and deletes.";
    served "controller.quota.window.size.seconds": int(1) => "1",
        "Length of such a window.";
    served "follower.replication.throttled.rate": long(0) => "",
        "Bytes a second that this broker copies of throttled replicas; can only be set while it runs.";
    served "leader.replication.throttled.rate": long(0) => "",
        "Bytes a second that others copy of throttled replicas here; can only be set while it runs.";
    served "quota.window.num": int(1) => "11",
        "Windows over which the use of a client's quotas is averaged.";
    served "quota.window.size.seconds": int(1) => "1",
        "Length of such a window.";
    served "replica.alter.log.dirs.io.max.bytes.per.second": long(0) => "",
        "Bytes a second that move between log directories; can only be set while a broker runs. Brokers have one directory here.";
    served "replication.quota.window.num": int(1) => "11",
        "Windows over which the copying of throttled replicas is averaged.";
    served "replication.quota.window.size.seconds": int(1) => "1",
        "Length of such a window.";
}
