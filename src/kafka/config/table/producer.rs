//! Producer-specific settings (`ProducerConfig`).

use super::{BOOLEAN, TEXT, int, int_to, long, one_of};

settings! {
    modelled "acks": one_of(&["all", "-1", "0", "1"]) => "all",
        "How many replicas must have a record before the producer hears that it is written: none (0), the leader (1), or every in-sync replica (all).";
    modelled "batch.size": int(0) => "16384",
        "Bytes a batch for one partition may hold; a full batch leaves at once.";
    modelled "buffer.memory": long(0) => "33554432",
        "Bytes of unsent records the producer holds; beyond it `send()` waits up to `max.block.ms`.";
    other "buffer.memory.allocation.strategy": TEXT => "full",
        "How the producer's memory is divided among batches.";
    other "client.rack": TEXT => "",
        "Where the producer stands, for `partitioner.rack.aware`.";
    other "compression.gzip.level": int_to(-1, 9) => "-1",
        "Effort of gzip.";
    other "compression.lz4.level": int_to(1, 17) => "9",
        "Effort of lz4.";
    modelled "compression.type": one_of(&["none", "gzip", "snappy", "lz4", "zstd"]) => "none",
        "How a batch's records are compressed. The broker stores them as they come.";
    other "compression.zstd.level": int_to(-131072, 22) => "3",
        "Effort of zstd.";
    modelled "delivery.timeout.ms": int(0) => "120000",
        "Upper bound from `send()` returning to its outcome, all retries included. When it passes, the outcome is a TimeoutException, and whether the record was written may be unknown.";
    modelled "enable.idempotence": BOOLEAN => "true",
        "Number the batches so that the leader drops repetitions and refuses gaps: retries neither double nor reorder within one producer session. Needs acks=all, retries and at most 5 requests in flight.";
    other "key.serializer": TEXT => "",
        "Turns keys into bytes. The testbed sends text.";
    modelled "linger.ms": long(0) => "5",
        "How long a batch that is not full waits for more records (0 before Kafka 4.0).";
    modelled "max.block.ms": long(0) => "60000",
        "How long `send()` may wait for metadata or for room in `buffer.memory`.";
    modelled "max.in.flight.requests.per.connection": int(1) => "5",
        "Unanswered requests per broker. Above 1 and without idempotence, a retry can land behind later records.";
    modelled "max.request.size": int(0) => "1048576",
        "Bytes of the largest request, and so of the largest record.";
    other "metadata.max.idle.ms": long(5000) => "300000",
        "When the producer forgets a topic it no longer sends to.";
    other "partitioner.adaptive.partitioning.enable": BOOLEAN => "true",
        "Whether records without a key avoid slow brokers.";
    other "partitioner.availability.timeout.ms": long(0) => "0",
        "When a broker that takes no batches counts as unavailable to the partitioner.";
    other "partitioner.class": TEXT => "",
        "Code that chooses partitions instead of the built-in rules.";
    modelled "partitioner.ignore.keys": BOOLEAN => "false",
        "Spread records that have a key as if they had none.";
    other "partitioner.rack.aware": BOOLEAN => "false",
        "Whether records without a key go to partitions whose leader is in the producer's rack.";
    modelled "queue.buffering.max.messages": int(0) => "100000",
        "Only in librdkafka: the number of records that the producer holds. Beyond it, `produce()` fails at once with `_QUEUE_FULL` and does not wait. 0 is no limit.";
    other "receive.buffer.bytes": int(-1) => "32768",
        "The socket's receive buffer.";
    modelled "retries": int(0) => "2147483647",
        "How often a batch is sent again after a passing error. `delivery.timeout.ms` is the better bound.";
    modelled "transaction.timeout.ms": int(0) => "60000",
        "When the coordinator aborts an open transaction and fences its producer.";
    other "transaction.two.phase.commit.enable": BOOLEAN => "false",
        "Whether another system decides when transactions end (KIP-939).";
    modelled "transactional.id": TEXT => "",
        "Name of a producer with transactions. A new process with the same name ends the transaction of the old one and fences it.";
    other "value.serializer": TEXT => "",
        "Turns values into bytes. The testbed sends text.";
}
