//! Producer-specific settings (`ProducerConfig`).

use super::{ANY_INT, BOOLEAN, TEXT, int, int_to, librdkafka::PARTITIONERS, long, one_of};
use crate::ClientLibrary::Librdkafka;

settings! {
    modelled "acks": one_of(&["all", "-1", "0", "1"]) => "all",
        "Which replicas must have a record before it is acknowledged: none (0), the leader (1), or every in-sync replica (all).";
    modelled "batch.size": int(0) => "16384",
        "Maximum size of a batch for one partition, in bytes. A full batch is sent without lingering.";
    modelled "buffer.memory": long(0) => "33554432",
        "Memory for records that are not acknowledged yet. When it is full, `send()` blocks for up to `max.block.ms`.";
    other "buffer.memory.allocation.strategy": one_of(&["full", "incremental"]), AnyCase => "full",
        "How the producer's memory is divided among batches.";
    other "client.rack": TEXT => "",
        "The producer's rack, for `partitioner.rack.aware`.";
    other "compression.gzip.level": int_to(-1, 9), NotZero => "-1",
        "Compression level for gzip.";
    other "compression.lz4.level": int_to(1, 17) => "9",
        "Compression level for lz4.";
    modelled "compression.type": one_of(&["none", "gzip", "snappy", "lz4", "zstd"]) => "none",
        "The compression codec for batches. By default, the broker stores them as they arrive.";
    other "compression.zstd.level": int_to(-131072, 22) => "3",
        "Compression level for zstd.";
    modelled "delivery.timeout.ms": int(0) => "120000",
        "Upper bound on the time from `send()` returning to its outcome, including all retries. When it expires, the send fails with a TimeoutException, and the record may or may not have been written. In librdkafka, 0 means no limit.";
    modelled "enable.idempotence": BOOLEAN => "true",
        "Whether batches carry sequence numbers, so that the leader drops duplicates and rejects gaps. Retries then neither duplicate nor reorder records within one producer session. Requires acks=all, retries, and at most 5 requests in flight.";
    other "key.serializer": TEXT => "",
        "Serializer class for keys. The testbed sends text.";
    modelled "linger.ms": long(0) => "5",
        "How long a batch that is not full waits for more records (0 before Kafka 4.0).";
    modelled "max.block.ms": long(0) => "60000",
        "How long `send()` may block, waiting for metadata or for space in `buffer.memory`.";
    modelled "max.in.flight.requests.per.connection": int(1) => "5",
        "Maximum number of unacknowledged requests per broker. Above 1 and without idempotence, a retried batch can be appended after later ones.";
    modelled "max.request.size": int(0) => "1048576",
        "Maximum size of a request, and therefore of a record, in bytes.";
    other "metadata.max.idle.ms": long(5000) => "300000",
        "How long the producer caches the metadata of a topic that it no longer sends to.";
    modelled "partitioner": PARTITIONERS, Only(Librdkafka) => "consistent_random",
        "Only in librdkafka: the hash that chooses the partition of a key. `consistent` is CRC-32, and `murmur2_random` agrees with Java. Records without a key go to a random partition if the name ends in `random`, and otherwise all to the same one.";
    other "partitioner.adaptive.partitioning.enable": BOOLEAN => "true",
        "Whether records without a key avoid slow brokers.";
    other "partitioner.availability.timeout.ms": long(0) => "0",
        "How long a broker may accept no batches before the partitioner treats it as unavailable.";
    other "partitioner.class": TEXT => "",
        "A custom partitioner class, which replaces the built-in one.";
    modelled "partitioner.ignore.keys": BOOLEAN => "false",
        "Whether records with a key are partitioned as if they had none.";
    other "partitioner.rack.aware": BOOLEAN => "false",
        "Whether records without a key go to partitions whose leader is in the producer's rack.";
    modelled "queue.buffering.max.messages": int(0), Only(Librdkafka) => "100000",
        "Only in librdkafka: the maximum number of buffered records. Beyond it, `produce()` fails immediately with `_QUEUE_FULL`. 0 means no limit.";
    other "receive.buffer.bytes": int(-1) => "32768",
        "The socket's receive buffer.";
    modelled "retries": int(0) => "2147483647",
        "How many times a batch is resent after a retriable error. Prefer `delivery.timeout.ms` for limiting retries.";
    modelled "sticky.partitioning.linger.ms": int(0), Only(Librdkafka) => "10",
        "Only in librdkafka: how long records without a key stay on one partition. Unless it is set, it is twice `linger.ms`. With 0, each record gets a random partition.";
    modelled "transaction.timeout.ms": int(0), Wider(ANY_INT) => "60000",
        "How long a transaction may stay open before the coordinator aborts it and fences its producer.";
    other "transaction.two.phase.commit.enable": BOOLEAN => "false",
        "Whether the producer takes part in an external two-phase commit (KIP-939).";
    modelled "transactional.id": TEXT, NotEmpty => "",
        "Enables transactions, and identifies the producer across restarts. A new instance with the same id fences the old one and ends its open transaction.";
    other "value.serializer": TEXT => "",
        "Serializer class for values. The testbed sends text.";
}
