//! Entries for the Kafka terms that lessons and reports use.

use super::words;

words! {
    /// Terms in the order of the lessons. Every word in a lesson's `teaches` must be here or in another list.
    CONCEPTS
    "record": "One message: a key, a value, headers and a timestamp. The key is optional."
    "topic": "A named stream of records. It consists of one or more partitions."
    "partition": "One log of a topic. Kafka preserves the order of records within a partition, but not across partitions."
    "key": "The part of a record that determines its partition, such as a customer id. Records with the same key go to the same partition, until the number of partitions changes."
    "partitioner": "The part of a producer that chooses a record's partition. It uses the hash of the key. Without a key it chooses at random."
    "offset": "The position of a record in its partition. Each partition counts from 0, so an offset means nothing without its partition."
    "segment": "A section of a partition's log, stored in a file that is named after its first offset. Retention deletes whole segments, not individual records."
    "broker": "A Kafka server. It stores partitions and serves producers and consumers."
    "consumer-group": "Consumers with the same group.id. They share the partitions of their topics, so each record goes to one of them. Each group receives all records, independently of other groups."
    "share-group": "Consumers that read a topic as a queue (KIP-932). Several of them may read one partition. The leader locks each record for one member, which acknowledges it. There is no committed offset, and no order."
    "delivery-count": "The number of times that a record has been delivered to a share group. A record that is released after share.delivery.count.limit deliveries is archived."
    "assignment": "The list of partitions that each member of a consumer group reads."
    "assign": "With assign(), a program chooses the partitions that its consumer reads. Unlike with subscribe(), the consumer does not join a group, even if it has a group.id."
    "coordinator": "The broker that manages a consumer group: its members, its rebalances and its committed offsets."
    "rebalance": "The redistribution of partitions among the members of a consumer group, because a member joined or left or the partitions changed."
    "assignor": "The strategy that divides the partitions among the members of a group, such as range, roundrobin or sticky. In a classic group it runs on the group leader, one of the members; with group.protocol=consumer it runs on the coordinator."
    "static-membership": "A member with a group.instance.id keeps its place in the group while it restarts. If it returns within its session timeout, it gets its partitions back without a rebalance."
    "generation": "The number of a group's current assignment. Each rebalance increments it, and the coordinator rejects commits from an older generation."
    "offset-commit": "A consumer stores the offset to continue from. The group's next consumer of that partition starts there. A commit does not prove that records were processed."
    "position": "The offset that a running consumer reads next. It exists only in the consumer's memory. poll() and seek() change it without changing the committed offset."
    "consumer-restart": "A restarted consumer is a new member of its group. It resumes from the committed offset, not from where the old process stopped."
    "delivery-semantics": "At most once: records may be lost, none is processed twice. At least once: none is lost, some may be processed twice. Exactly once: neither happens."
    "client-differences": "Client libraries differ in the records that commit() covers and in when auto-commit happens. See java, kafka-python and librdkafka."
    "replica": "One copy of a partition, on one broker."
    "replication-factor": "The number of copies of each partition. With 1, a partition is unavailable whenever its broker is down."
    "partition-leadership": "One replica of each partition is its leader. Producers write to it. The other replicas, the followers, replicate from it."
    "isr": "In-sync replicas: the leader and the followers that have kept up with it. acks=all waits for all of them."
    "high-watermark": "The offset up to which every in-sync replica has the log. Consumers read only records below it. These survive the next clean election."
    "controller": "The node that manages the cluster's metadata and chooses partition leaders. Several nodes can be controllers, and one of them is active. Kafka 4 has no ZooKeeper."
    "metadata": "The state of the cluster: its brokers, topics, partitions, leaders and in-sync replicas. Clients ask any broker for it to find a partition's leader."
    "leader-election": "The controller chooses a new leader for a partition. It takes the first live in-sync replica in the order of the assignment. Replicas do not vote."
    "preferred-leader": "The first replica in a partition's assignment. The controller makes it the leader again after it has caught up."
    "epoch": "A counter that increases with each change of owner. For example, each leader of a partition has its own leader epoch, by which stale requests and records are detected."
    "fencing": "Locking out a broker, producer or member that may be a zombie. For example, the controller fences a broker whose heartbeats stop, and the broker then leads no partitions."
    "truncation": "A follower deletes the end of its log from the point where it diverges from the leader's, and then replicates the leader's records."
    "reassignment": "An operator moves a partition to other brokers. Kafka does not do this by itself, not even for a new broker."
    "availability": "Clients can write to and read from a partition. A partition without a leader is not available."
    "not-enough-replicas": "The leader rejects a write with acks=all, because the partition has fewer in-sync replicas than min.insync.replicas."
    "single-point-of-failure": "A part whose failure alone stops the system or loses data. A partition with one in-sync replica has one."
    "partitions-are-no-backup": "Partitions divide a topic's records and do not copy them. Only replicas are copies."
    "flush": "A producer's flush() waits until every sent record is acknowledged or has failed. The setting acks decides who acknowledges. A disk's flush, or sync, writes the page cache to the disk."
    "page-cache": "Memory in which the operating system keeps file data before it writes it to the disk. It survives a killed process but not a power loss."
    "failure-domains": "Groups of machines that fail together, such as a rack or a power line. Replicas protect data only if they are in different failure domains."
    "transaction": "A set of records and offsets from one producer that are committed or aborted atomically. The transactional.id identifies the producer across restarts, and its coordinator decides the outcome."
    "marker": "A control record that ends a transaction in each of its partitions. It says whether the transaction was committed or aborted. Consumers never see markers, but each occupies an offset."
    "last-stable-offset": "The offset before which all transactions have ended. Consumers with isolation.level=read_committed read up to it."
    "idempotent-effect": "An effect whose result is the same if it is applied twice, such as setting a value by key. It makes duplicate deliveries harmless."
    "KAFKA_BOOTSTRAP_SERVERS": "The environment variable that tells a real program the addresses of the brokers."
}

words! {
    /// The values of `run.end` other than a time.
    ENDS
    "quiescent": "Every step has fired, and nothing is left to send, deliver, process or commit. By default the workload and the faults end then. The last line of a timeline says that the trial has become quiescent again after all faults were healed."
}

words! {
    /// The errors that Retrial records for real programs.
    PROGRAM_ERRORS
    "ProgramFailed": "A real program exited with an error, was killed by a signal, or exceeded a resource limit. The message contains the tail of its stderr."
    "NoAnswer": "A real program called a service, and the connection closed without a response."
}
