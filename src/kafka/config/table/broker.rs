//! Settings of `server.properties`.

use super::{ANY_INT, ANY_LONG, BOOLEAN, CLASS, LIST, TEXT, int, int_to, long, one_of, short};

pub(super) mod groups;
pub(super) mod log;
pub(super) mod metadata;
pub(super) mod quotas;
pub(super) mod security;
pub(super) mod tiered;

settings! {
    modelled "add.partitions.to.txn.retry.backoff.max.ms": int(0) => "100",
        "How long a leader keeps retrying to add its partition to a transaction while the producer's previous transaction is completing.";
    modelled "add.partitions.to.txn.retry.backoff.ms": int(1) => "20",
        "Backoff between a leader's attempts to add its partition to a transaction.";
    other "advertised.listeners": LIST => "",
        "The addresses that the broker advertises to clients.";
    other "alter.config.policy.class.name": CLASS => "",
        "Plug-in class that can reject configuration changes.";
    other "alter.log.dirs.replication.quota.window.num": int(1) => "11",
        "Number of samples for the quota on moving replicas between log directories.";
    other "alter.log.dirs.replication.quota.window.size.seconds": int(1) => "1",
        "Length of each sample for the quota on moving replicas between log directories.";
    modelled "auto.create.topics.enable": BOOLEAN => "true",
        "Whether a metadata request for an unknown topic creates it.";
    modelled "auto.leader.rebalance.enable": BOOLEAN => "true",
        "Whether the controller periodically moves leadership back to the preferred replicas.";
    other "background.threads": int(1) => "10",
        "Threads for background tasks.";
    modelled "broker.heartbeat.interval.ms": int(0), Wider(ANY_INT) => "2000",
        "How often a broker sends a heartbeat to the controller.";
    other "broker.id": ANY_INT => "-1",
        "The broker's id.";
    other "broker.rack": TEXT => "",
        "The broker's rack, for rack-aware replica placement and fetching.";
    modelled "broker.session.timeout.ms": int(0), Wider(ANY_INT) => "9000",
        "How long the controller waits for a heartbeat before it fences a broker.";
    other "client.quota.callback.class": CLASS => "",
        "Plug-in class that computes client quotas.";
    other "compression.gzip.level": int_to(-1, 9), NotZero => "-1",
        "Default for the topic setting `compression.gzip.level`.";
    other "compression.lz4.level": int_to(1, 17) => "9",
        "Default for the topic setting `compression.lz4.level`.";
    modelled "compression.type": one_of(&["uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"]) => "producer",
        "Default for the topic setting `compression.type`.";
    other "compression.zstd.level": int_to(-131072, 22) => "3",
        "Default for the topic setting `compression.zstd.level`.";
    modelled "connections.max.idle.ms": long(0), Wider(ANY_LONG) => "600000",
        "How long a connection may be idle before the broker closes it.";
    modelled "controlled.shutdown.enable": BOOLEAN => "true",
        "Whether a broker moves its leaderships to other brokers before it shuts down.";
    other "controller.listener.names": LIST => "",
        "Names of the listeners that controllers use.";
    other "controller.performance.always.log.threshold.ms": long(0) => "2000",
        "Processing time above which the controller always logs an event.";
    other "controller.performance.sample.period.ms": long(100) => "60000",
        "How often the controller logs how long its events take.";
    other "controller.quorum.append.linger.ms": int(0) => "25",
        "How long the active controller accumulates records before it writes them.";
    other "controller.quorum.auto.join.enable": BOOLEAN => "false",
        "Whether a new controller joins the voters automatically.";
    other "controller.quorum.bootstrap.servers": TEXT => "",
        "Controller addresses used to discover the metadata quorum.";
    modelled "controller.quorum.election.backoff.max.ms": int(0) => "1000",
        "Maximum backoff before a new election, after one that had no winner.";
    modelled "controller.quorum.election.timeout.ms": int(0) => "1000",
        "How long a voter waits without a leader before it starts an election.";
    modelled "controller.quorum.fetch.max.bytes": int(1) => "1048576",
        "Maximum bytes of the metadata log in one Fetch response (KIP-1219; the default used to be hard-coded).";
    modelled "controller.quorum.fetch.snapshot.max.bytes": int(1) => "1048576",
        "Maximum bytes of a metadata snapshot in one FetchSnapshot response.";
    modelled "controller.quorum.fetch.timeout.ms": int(0) => "2000",
        "How long a voter goes without a successful fetch from the leader before it starts an election.";
    modelled "controller.quorum.request.timeout.ms": int(0) => "2000",
        "How long a voter waits for another voter's response.";
    modelled "controller.quorum.retry.backoff.ms": int(0) => "20",
        "Backoff after a failed request to another voter.";
    other "controller.quorum.voters": TEXT => "",
        "The ids and addresses of the voters of a static metadata quorum.";
    other "controller.socket.timeout.ms": ANY_INT => "30000",
        "How long a broker waits for the controller's response.";
    other "cordoned.log.dirs": LIST => "",
        "Log directories that get no new partitions.";
    other "create.topic.policy.class.name": CLASS => "",
        "Plug-in class that can reject the creation of topics.";
    modelled "default.replication.factor": short(1), Wider(ANY_INT) => "1",
        "Replication factor of topics that are created without one.";
    other "delete.records.purgatory.purge.interval.requests": ANY_INT => "1",
        "How often, in requests, completed DeleteRecords requests are purged from the purgatory. Retrial removes them immediately.";
    modelled "delete.topic.enable": BOOLEAN => "true",
        "Whether topics can be deleted.";
    other "early.start.listeners": LIST => "",
        "Listeners that open before the broker is ready.";
    other "errors.deadletterqueue.auto.create.topics.enable": BOOLEAN => "false",
        "Whether the dead-letter topics of share groups are created automatically.";
    other "errors.deadletterqueue.topic.name.prefix": TEXT => "dlq.",
        "Name prefix of dead-letter topics.";
    modelled "fetch.max.bytes": int(1024) => "57671680",
        "Maximum bytes in one Fetch response, whatever the client requests.";
    other "fetch.purgatory.purge.interval.requests": ANY_INT => "1000",
        "How often, in requests, completed fetches are purged from the purgatory. Retrial removes them immediately.";
    other "follower.fetch.last.tiered.offset.enable": BOOLEAN => "false",
        "Whether an empty follower starts fetching after the last offset in tiered storage.";
    modelled "initial.broker.registration.timeout.ms": int(0), Wider(ANY_INT) => "60000",
        "How long a starting broker tries to register with the controller before it exits.";
    other "inter.broker.listener.name": TEXT => "",
        "The listener for traffic between brokers.";
    other "internal.metadata.delete.delay.millis": ANY_LONG => "60000",
        "How long deleted files of the metadata log stay on disk.";
    other "internal.metadata.log.segment.bytes": ANY_INT => "",
        "Overrides `metadata.log.segment.bytes`; for Kafka's own tests.";
    other "internal.metadata.max.batch.size.in.bytes": ANY_INT => "8388608",
        "Maximum size of a batch in the metadata log.";
    other "kafka.metrics.polling.interval.secs": int(1) => "10",
        "How often polling metrics reporters run.";
    other "kafka.metrics.reporters": LIST => "",
        "Reporter classes for the older Yammer metrics.";
    modelled "leader.imbalance.check.interval.seconds": long(1) => "300",
        "How often the controller checks whether the preferred replicas are the leaders.";
    other "leader.imbalance.per.broker.percentage": int(0) => "10",
        "Leader imbalance per broker that is tolerated.";
    other "listeners": LIST => "PLAINTEXT://:9092",
        "The addresses on which the broker listens.";
    other "log.dir.failure.timeout.ms": long(1) => "30000",
        "How long a broker keeps running if it cannot report a failed log directory to the controller.";
    modelled "max.connection.creation.rate": int(0) => "2147483647",
        "Maximum new connections per second; further ones are delayed.";
    modelled "max.connections": int(0) => "2147483647",
        "Maximum number of connections; further ones wait until one closes.";
    modelled "max.connections.per.ip": int(0) => "2147483647",
        "Maximum number of connections per IP address; further ones are closed immediately.";
    modelled "max.connections.per.ip.overrides": TEXT => "",
        "Overrides of `max.connections.per.ip`, as comma-separated `address:count`. Host names are not resolved.";
    other "max.decompressed.message.bytes": int_to(1, 2147483639) => "2147483639",
        "Default for the topic setting `max.decompressed.message.bytes`.";
    modelled "max.incremental.fetch.session.cache.slots": int(0) => "1000",
        "Maximum number of incremental fetch sessions (KIP-227).";
    modelled "max.request.partition.size.limit": int(1) => "2000",
        "Maximum number of partitions in one DescribeTopicPartitions response.";
    modelled "message.max.bytes": int(0) => "1048588",
        "Default for the topic setting `max.message.bytes`.";
    other "metric.reporters": LIST => "org.apache.kafka.common.metrics.JmxReporter",
        "Metrics reporter classes.";
    other "metrics.num.samples": int(1) => "2",
        "Samples kept per metric.";
    other "metrics.recording.level": TEXT => "INFO",
        "The level of detail at which metrics are recorded.";
    other "metrics.sample.window.ms": long(1) => "30000",
        "Length of one metric sample.";
    modelled "min.insync.replicas": int(1) => "1",
        "Default for the topic setting `min.insync.replicas`.";
    other "node.id": int(0) => "",
        "The node's id.";
    other "num.io.threads": int(1) => "8",
        "Threads that serve requests.";
    other "num.network.threads": int(1) => "3",
        "Threads that read and write sockets.";
    modelled "num.partitions": int(1) => "1",
        "Partition count of topics that are created without one.";
    other "num.recovery.threads.per.data.dir": int(1) => "2",
        "Threads per log directory that recover logs at startup.";
    other "num.replica.alter.log.dirs.threads": ANY_INT => "",
        "Threads that move replicas between log directories.";
    other "num.replica.fetchers": int(1) => "1",
        "Fetcher threads per source broker.";
    modelled "offset.metadata.max.bytes": int(0), Wider(ANY_INT) => "4096",
        "Maximum size of the metadata string of a committed offset.";
    modelled "offsets.commit.timeout.ms": int(1) => "5000",
        "How long an offset commit waits for replication.";
    modelled "offsets.load.buffer.size": int(1) => "5242880",
        "Read buffer size when a group coordinator loads its partition.";
    modelled "offsets.retention.check.interval.ms": long(1) => "600000",
        "How often expired offsets are removed.";
    modelled "offsets.retention.minutes": int(1) => "10080",
        "How long an empty group's offsets are kept.";
    modelled "offsets.topic.compression.codec": int_to(0, 4), Wider(ANY_INT) => "0",
        "Compression codec id for `__consumer_offsets`.";
    modelled "offsets.topic.num.partitions": int(1) => "50",
        "Partitions of `__consumer_offsets`.";
    modelled "offsets.topic.replication.factor": short(1) => "3",
        "Replication factor of `__consumer_offsets`. The topic cannot be created with fewer brokers.";
    modelled "offsets.topic.segment.bytes": int(1) => "104857600",
        "`segment.bytes` of `__consumer_offsets`.";
    other "process.roles": LIST => "",
        "The node's roles: broker, controller, or both.";
    modelled "producer.id.expiration.check.interval.ms": int(1) => "600000",
        "How often expired producer ids are removed.";
    modelled "producer.id.expiration.ms": int(1) => "86400000",
        "How long a leader keeps the state of an inactive producer. After that, it can no longer deduplicate its retries.";
    other "producer.purgatory.purge.interval.requests": ANY_INT => "1000",
        "How often, in requests, completed Produce requests are purged from the purgatory. Retrial removes them immediately.";
    modelled "queued.max.request.bytes": long(i64::MIN) => "-1",
        "Maximum total bytes of requests being read or handled; 0 or less means no limit.";
    other "queued.max.requests": int(1) => "500",
        "Maximum number of requests waiting for a handler thread.";
    modelled "replica.fetch.backoff.ms": int(0) => "1000",
        "How long a follower backs off after a fetch error.";
    modelled "replica.fetch.max.bytes": int(0) => "1048576",
        "Maximum bytes per partition in a follower's fetch.";
    modelled "replica.fetch.min.bytes": int(0), Wider(ANY_INT) => "1",
        "Minimum bytes that a follower's fetch waits for.";
    modelled "replica.fetch.response.max.bytes": int(0) => "10485760",
        "Maximum bytes in the whole response to a follower's fetch.";
    modelled "replica.fetch.wait.max.ms": int(0), Wider(ANY_INT) => "500",
        "How long a follower's fetch waits at the leader.";
    modelled "replica.high.watermark.checkpoint.interval.ms": long(0), Wider(ANY_LONG) => "5000",
        "How often high watermarks are checkpointed to disk.";
    modelled "replica.lag.time.max.ms": long(0), Wider(ANY_LONG) => "30000",
        "How long a follower may fail to catch up before the leader removes it from the ISR.";
    modelled "replica.selector.class": TEXT => "",
        "Class that selects the replica from which a consumer fetches (KIP-392).";
    other "replica.socket.receive.buffer.bytes": ANY_INT => "65536",
        "Socket receive buffer size for replication.";
    modelled "replica.socket.timeout.ms": int(0), Wider(ANY_INT) => "30000",
        "How long a follower waits for its leader's response.";
    modelled "request.timeout.ms": int(0), Wider(ANY_INT) => "30000",
        "How long a broker waits for another node's response.";
    other "security.inter.broker.protocol": TEXT => "PLAINTEXT",
        "Security protocol for traffic between brokers.";
    other "server.max.startup.time.ms": long(0) => "9223372036854775807",
        "How long a node may take to start.";
    other "share.fetch.purgatory.purge.interval.requests": ANY_INT => "1000",
        "How often, in requests, completed share fetches are purged from the purgatory.";
    other "socket.connection.setup.timeout.max.ms": ANY_LONG => "30000",
        "Upper bound of the connection timeout to another node, which grows with each failure.";
    other "socket.connection.setup.timeout.ms": ANY_LONG => "10000",
        "How long to wait for a connection to another node.";
    other "socket.listen.backlog.size": int(1) => "50",
        "Maximum number of connections waiting to be accepted.";
    other "socket.receive.buffer.bytes": ANY_INT => "102400",
        "Socket receive buffer size (SO_RCVBUF).";
    modelled "socket.request.max.bytes": int(1) => "104857600",
        "Maximum size of a request; a larger one closes its connection.";
    other "socket.send.buffer.bytes": ANY_INT => "102400",
        "Socket send buffer size (SO_SNDBUF).";
    other "telemetry.max.bytes": int(1) => "1048576",
        "Maximum size of the metrics that a client may push in one request.";
    modelled "transaction.abort.timed.out.transaction.cleanup.interval.ms": int(1) => "10000",
        "How often the coordinator aborts transactions that have timed out.";
    modelled "transaction.max.timeout.ms": int(1) => "900000",
        "Maximum transaction timeout that a producer may request.";
    modelled "transaction.partition.verification.enable": BOOLEAN => "true",
        "Whether a leader verifies with the coordinator that a partition is part of a transaction before writing to it (KIP-890).";
    modelled "transaction.remove.expired.transaction.cleanup.interval.ms": int(1) => "3600000",
        "How often the coordinator removes expired transactional ids.";
    modelled "transaction.state.log.load.buffer.size": int(1) => "5242880",
        "Read buffer size when a transaction coordinator loads its partition.";
    modelled "transaction.state.log.min.isr": int(1) => "2",
        "`min.insync.replicas` of `__transaction_state`.";
    modelled "transaction.state.log.num.partitions": int(1) => "50",
        "Partitions of `__transaction_state`.";
    modelled "transaction.state.log.replication.factor": short(1) => "3",
        "Replication factor of `__transaction_state`. The topic cannot be created with fewer brokers.";
    modelled "transaction.state.log.segment.bytes": int(1) => "104857600",
        "`segment.bytes` of `__transaction_state`.";
    modelled "transaction.two.phase.commit.enable": BOOLEAN => "false",
        "Whether producers may take part in an external two-phase commit, with transactions that never time out (KIP-939).";
    modelled "transactional.id.expiration.ms": int(1) => "604800000",
        "How long the coordinator keeps an unused transactional id.";
    modelled "unclean.leader.election.enable": BOOLEAN => "false",
        "Default for the topic setting `unclean.leader.election.enable`.";
    other "unclean.leader.election.interval.ms": long(1) => "300000",
        "How often the controller checks for partitions that need an unclean election.";
    other "unstable.api.versions.enable": BOOLEAN => "false",
        "Whether unstable API versions are served.";
    other "unstable.feature.versions.enable": BOOLEAN => "false",
        "Whether unstable feature versions can be enabled.";
}
