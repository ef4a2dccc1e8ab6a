//! Explains Kafka's own terms, as lessons and reports use them.

use super::words;

words! {
    /// Terms in the order of the lessons. Every word in a lesson's `teaches` is here or in another list.
    CONCEPTS
    "record": "One message: a key, a value, headers and a timestamp. The key may be missing."
    "topic": "A named stream of records. It consists of one or more partitions."
    "partition": "One log of a topic. Kafka keeps the order of records within a partition, not between partitions."
    "key": "The part of a record that decides its partition, such as a customer's number. Records with the same key go to the same partition, until the number of partitions changes."
    "partitioner": "The part of a producer that chooses a record's partition. It uses the hash of the key. Without a key it chooses at random."
    "offset": "The number of a record in its partition. Each partition counts from 0, so an offset means nothing without its partition."
    "segment": "A part of a partition's log, in a file of its own. Its file name is its first offset. Kafka deletes whole segments, not single records."
    "broker": "A Kafka server. It stores partitions and answers producers and consumers."
    "consumer-group": "Consumers with the same group.id. They share the partitions of their topics, so each record goes to one of them. Every other group gets all records too."
    "share-group": "Consumers that read a topic as a queue (KIP-932). Several of them may read one partition. The leader locks each record for one member, which acknowledges it. There is no committed offset, and no order."
    "delivery-count": "How often a share group has got a record. A record that comes back at share.delivery.count.limit is given up."
    "assignment": "The list of partitions that each member of a consumer group reads."
    "assign": "With assign() a program names the partitions that its consumer reads. The consumer joins no group, even if it has a group.id. subscribe() joins one."
    "coordinator": "The broker that manages a consumer group: its members, its rebalances and its committed offsets."
    "rebalance": "The members of a consumer group get a new assignment, because a member joined or left or the partitions changed."
    "assignor": "The rule that divides the partitions among the members of a group, such as range, roundrobin or sticky. In a classic group one member applies it. With group.protocol=consumer the coordinator does."
    "static-membership": "A member with a group.instance.id keeps its place in the group while it restarts. If it returns within its session, it gets its partitions back without a rebalance."
    "generation": "The number of a group's current assignment. Each rebalance raises it. The coordinator refuses a commit with an old number."
    "offset-commit": "A consumer stores the offset to continue from. The group's next consumer of that partition starts there. A commit does not prove that records were processed."
    "position": "The offset that a running consumer reads next. It is in the program's memory. poll() and seek() change it, and the committed offset stays as it is."
    "consumer-restart": "A consumer that starts again is a new member of its group. It continues from the committed offset, not from where the old process stopped."
    "delivery-semantics": "At most once: records may be lost, none is processed twice. At least once: none is lost, some may be processed twice. Exactly once: neither happens."
    "client-differences": "Client libraries differ in the records that commit() covers and in the moment of auto-commit. See java, kafka-python and librdkafka."
    "replica": "One copy of a partition, on one broker."
    "replication-factor": "The number of copies of each partition. With 1, a broker that is down takes its partitions with it."
    "partition-leadership": "One replica of each partition is its leader. Producers write to it. The other replicas, the followers, copy from it."
    "isr": "In-sync replicas: the leader and the followers that have kept up with it. acks=all waits for all of them."
    "high-watermark": "The offset up to which every in-sync replica has the log. Consumers read only records below it. These survive the next clean election."
    "controller": "The node that manages the cluster's metadata and chooses partition leaders. Several nodes can be controllers, and one of them is active. Kafka 4 has no ZooKeeper."
    "metadata": "The cluster's own data: its brokers, topics, partitions, leaders and in-sync replicas. Clients ask any broker for it to find a partition's leader."
    "leader-election": "The controller chooses a new leader for a partition. It takes the first live in-sync replica in the order of the assignment. Replicas do not vote."
    "preferred-leader": "The first replica in a partition's assignment. The controller makes it the leader again after it has caught up."
    "epoch": "The number of a period with one owner. A leader epoch belongs to one leader of a partition. Requests and records with an old number are recognised."
    "fencing": "Kafka shuts out a broker, producer or member that may be outdated. The controller fences a broker when its heartbeats stop: the broker then leads nothing."
    "truncation": "A follower deletes the end of its log where it differs from the leader's log. Then it copies the leader's records."
    "reassignment": "An operator moves a partition to other brokers. Kafka does not do this by itself, not even for a new broker."
    "availability": "Clients can write to and read from a partition. A partition without a leader is not available."
    "not-enough-replicas": "The leader refuses a write with acks=all, because the partition has fewer in-sync replicas than min.insync.replicas."
    "single-point-of-failure": "A part whose failure alone stops the system or loses data. A partition with one in-sync replica has one."
    "partitions-are-no-backup": "Partitions divide a topic's records and do not copy them. Only replicas are copies."
    "flush": "A producer's flush() waits until every sent record is acknowledged or has failed. The setting acks decides who acknowledges. A disk's flush, or sync, writes the page cache to the disk."
    "page-cache": "Memory in which the operating system keeps file data before it writes it to the disk. It survives a killed process and not a power cut."
    "failure-domains": "Groups of machines that fail together, such as a rack or a power line. Replicas protect data if they are in different ones."
    "transaction": "Records and offsets of one producer that count together or not at all. The producer's transactional.id survives a restart, and its coordinator decides the result."
    "marker": "A record at the end of a transaction in each of its partitions. It says whether the transaction was committed or aborted. Consumers never see markers, but each takes an offset."
    "last-stable-offset": "The offset before which all transactions have ended. Consumers with isolation.level=read_committed read up to it."
    "idempotent-effect": "An effect that is the same if it is applied twice, such as setting a value by key. With it, repeated records do no harm."
    "KAFKA_BOOTSTRAP_SERVERS": "The environment variable in which a real program finds the brokers."
}

words! {
    /// The errors that Retrial records for real programs.
    PROGRAM_ERRORS
    "ProgramFailed": "A real program ended with an error or by a signal, or broke a limit. The message has its last lines on standard error."
    "NoAnswer": "A real program called a service, and the connection ended without an answer."
}
