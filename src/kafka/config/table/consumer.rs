//! Consumer-specific settings (`ConsumerConfig`).

use super::{BOOLEAN, TEXT, int, list_of, one_of};

settings! {
    modelled "allow.auto.create.topics": BOOLEAN => "true",
        "Whether asking for a topic may create it.";
    modelled "auto.commit.interval.ms": int(0) => "5000",
        "How often `poll()` commits what earlier polls returned, with `enable.auto.commit`.";
    modelled "auto.commit.threshold": int(0) => "0",
        "Only in kafkajs (`autoCommitThreshold`): the number of handled records after which it commits before the end of a batch. 0 is none.";
    modelled "auto.offset.reset": one_of(&["earliest", "latest", "none"]) => "latest",
        "Where a consumer begins if its group has no committed offset, or if the committed one points to deleted records: the start of the log, its end, or an exception. Not used otherwise.";
    modelled "check.crcs": BOOLEAN => "true",
        "Check the checksum of every batch read.";
    modelled "client.rack": TEXT => "",
        "Where the consumer stands, for reading from a near follower.";
    modelled "default.api.timeout.ms": int(0) => "60000",
        "How long calls such as `commitSync()` and `position()` may take.";
    modelled "enable.auto.commit": BOOLEAN => "true",
        "The client commits by itself. `poll()` and a rebalance commit what earlier polls returned. `close()` also commits the latest batch, processed or not.";
    modelled "enable.auto.offset.store": BOOLEAN => "true",
        "Only in librdkafka: a record counts as done, for commits, as soon as a call returns it. With false the program says so (loop step `store-offsets`).";
    other "exclude.internal.topics": BOOLEAN => "true",
        "Whether a pattern leaves internal topics out.";
    modelled "fetch.max.bytes": int(0) => "52428800",
        "Bytes a broker should put into one fetch; a first batch larger than that comes all the same.";
    modelled "fetch.max.wait.ms": int(0) => "500",
        "How long a broker waits for `fetch.min.bytes` before it answers with less.";
    modelled "fetch.min.bytes": int(0) => "1",
        "Bytes worth an answer.";
    modelled "group.id": TEXT => "",
        "The group whose partitions are shared and under which offsets are committed. The testbed sets it for groups.";
    modelled "group.instance.id": TEXT => "",
        "A name that makes the member static: it may restart within its session without a rebalance.";
    modelled "group.protocol": one_of(&["classic", "consumer"]) => "classic",
        "Who computes the assignment: a member (classic), or the broker (KIP-848).";
    modelled "group.remote.assignor": TEXT => "",
        "The broker's assignor under the consumer protocol: `uniform` or `range`.";
    modelled "heartbeat.interval.ms": int(0) => "3000",
        "How often a member tells the coordinator that it lives, and hears of rebalances. At most a third of `session.timeout.ms` is wise.";
    other "internal.throw.on.fetch.stable.offset.unsupported": BOOLEAN => "false",
        "Whether a consumer fails with brokers that cannot tell stable offsets. Kafka Streams sets it.";
    modelled "isolation.level": one_of(&["read_uncommitted", "read_committed"]) => "read_uncommitted",
        "Whether records of open and aborted transactions are returned.";
    other "key.deserializer": TEXT => "",
        "Turns bytes into keys.";
    modelled "max.partition.fetch.bytes": int(0) => "1048576",
        "Bytes a broker should return per partition.";
    modelled "max.poll.interval.ms": int(1) => "300000",
        "Longest time between polls before the client leaves the group by itself: the handler hangs, others take its partitions.";
    modelled "max.poll.records": int(1) => "500",
        "Records one `poll()` returns at most.";
    modelled "partition.assignment.strategy": list_of(&[ "range", "roundrobin", "sticky", "cooperative-sticky", "RangeAssignor", "RoundRobinAssignor", "StickyAssignor", "CooperativeStickyAssignor"]) => "range,cooperative-sticky",
        "Assignors the member offers, preferred first; short names or Java's class names.";
    other "receive.buffer.bytes": int(-1) => "65536",
        "The socket's receive buffer.";
    modelled "session.timeout.ms": int(0) => "45000",
        "When the coordinator takes a silent member for dead and gives its partitions away.";
    modelled "share.acknowledgement.mode": one_of(&["implicit", "explicit"]) => "implicit",
        "Whether the program of a share consumer acknowledges each record itself. Otherwise the next `poll()` or commit accepts all records of the last poll.";
    modelled "share.acquire.mode": one_of(&["batch_optimized", "record_limit"]) => "batch_optimized",
        "Whether a share consumer gets whole batches, or never more than `max.poll.records`.";
    other "value.deserializer": TEXT => "",
        "Turns bytes into values.";
}
