//! Consumer-specific settings (`ConsumerConfig`).

use super::{ANY_INT, BOOLEAN, LIST, TEXT, int, list_of, one_of};
use crate::ClientLibrary::{Kafkajs, Librdkafka};

settings! {
    modelled "allow.auto.create.topics": BOOLEAN => "true",
        "Whether subscribing to or being assigned an unknown topic may create it.";
    modelled "auto.commit.interval.ms": int(0) => "5000",
        "With `enable.auto.commit`, how often `poll()` commits the records that earlier polls returned. In librdkafka, 0 stops the timer.";
    modelled "auto.commit.threshold": int(0), Only(Kafkajs) => "0",
        "Only in kafkajs (`autoCommitThreshold`): the number of handled records after which it commits in the middle of a batch. 0 disables it.";
    modelled "auto.offset.reset": one_of(&["earliest", "latest", "none"]), OrDuration => "latest",
        "Where a consumer starts if its group has no committed offset, or if its position is out of range: at the start of the log, at its end, or with an exception. Java's `by_duration:PT1H` starts at the first record of the last hour, and waits until there is one. It has no effect otherwise.";
    modelled "check.crcs": BOOLEAN => "true",
        "Whether to verify the checksum of every fetched batch.";
    modelled "client.rack": TEXT => "",
        "The consumer's rack, for fetching from a follower in the same rack (KIP-392).";
    modelled "default.api.timeout.ms": int(0) => "60000",
        "Timeout of blocking calls such as `commitSync()` and `position()`.";
    modelled "enable.auto.commit": BOOLEAN => "true",
        "Whether the client commits automatically. `poll()` and a rebalance commit what earlier polls returned. `close()` also commits the latest batch, processed or not.";
    modelled "enable.auto.offset.store": BOOLEAN, Only(Librdkafka) => "true",
        "Only in librdkafka: whether a record's offset is stored for the next commit as soon as the record is returned. If false, the application stores it (loop step `store-offsets`).";
    other "exclude.internal.topics": BOOLEAN => "true",
        "Whether pattern subscriptions exclude internal topics.";
    modelled "fetch.max.bytes": int(0) => "52428800",
        "Maximum bytes in one Fetch response. A larger first batch is returned anyway.";
    modelled "fetch.max.wait.ms": int(0) => "500",
        "How long a broker waits for `fetch.min.bytes` before it responds with less.";
    modelled "fetch.min.bytes": int(0) => "1",
        "Minimum bytes that a broker accumulates before it responds to a fetch.";
    modelled "group.id": TEXT => "",
        "The consumer group, which shares partitions and committed offsets. The testbed sets it for groups.";
    modelled "group.instance.id": TEXT, NotEmpty => "",
        "Makes the member static (KIP-345): it can restart within its session timeout without causing a rebalance.";
    modelled "group.protocol": one_of(&["classic", "consumer"]), AnyCase => "classic",
        "Who computes the assignment: the group's leader (classic), or the coordinator (consumer, KIP-848).";
    modelled "group.remote.assignor": TEXT => "",
        "The server-side assignor for the consumer protocol: `uniform` or `range`.";
    modelled "heartbeat.interval.ms": int(0), Wider(ANY_INT) => "3000",
        "How often a member sends a heartbeat, which is also how it learns of rebalances. Keep it at or below a third of `session.timeout.ms`.";
    other "internal.throw.on.fetch.stable.offset.unsupported": BOOLEAN => "false",
        "Whether a consumer fails if the broker does not support fetching stable offsets. Kafka Streams sets it.";
    modelled "isolation.level": one_of(&["read_uncommitted", "read_committed"]) => "read_uncommitted",
        "Whether records of open and aborted transactions are returned.";
    other "key.deserializer": TEXT => "",
        "Deserializer class for keys.";
    modelled "max.partition.fetch.bytes": int(0) => "1048576",
        "Maximum bytes per partition in one Fetch response.";
    modelled "max.poll.interval.ms": int(1) => "300000",
        "Maximum time between polls. After it the client assumes that the application is stuck and leaves the group, so its partitions are reassigned.";
    modelled "max.poll.records": int(1) => "500",
        "Maximum number of records that one `poll()` returns.";
    modelled "message.max.bytes": int(0), Only(Librdkafka) => "1000000",
        "Only in librdkafka: the least that `fetch.max.bytes` may be.";
    modelled "partition.assignment.strategy": list_of(&[ "range", "roundrobin", "sticky", "cooperative-sticky", "RangeAssignor", "RoundRobinAssignor", "StickyAssignor", "CooperativeStickyAssignor"]), Wider(LIST) => "range,cooperative-sticky",
        "The assignors that the member supports, in order of preference, as short names or Java class names.";
    other "receive.buffer.bytes": int(-1) => "65536",
        "The socket's receive buffer.";
    modelled "session.timeout.ms": int(0), Wider(ANY_INT) => "45000",
        "How long the coordinator waits for a heartbeat before it removes the member and reassigns its partitions.";
    modelled "share.acknowledgement.mode": one_of(&["implicit", "explicit"]) => "implicit",
        "Whether the application acknowledges each record explicitly. In implicit mode, the next `poll()` or commit accepts all records of the last poll.";
    modelled "share.acquire.mode": one_of(&["batch_optimized", "record_limit"]), AnyCase => "batch_optimized",
        "Whether a share consumer acquires whole batches, or never more than `max.poll.records`.";
    other "value.deserializer": TEXT => "",
        "Deserializer class for values.";
}
