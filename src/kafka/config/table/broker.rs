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
        "How long a partition leader tries to add its partition to a transaction while the last one ends.";
    modelled "add.partitions.to.txn.retry.backoff.ms": int(1) => "20",
        "How long a partition leader waits before it tries again to add its partition to a transaction.";
    other "advertised.listeners": LIST => "",
        "The addresses clients are told.";
    other "alter.config.policy.class.name": CLASS => "",
        "Code that may refuse changes of settings.";
    other "alter.log.dirs.replication.quota.window.num": int(1) => "11",
        "Windows over which copying between log directories is averaged.";
    other "alter.log.dirs.replication.quota.window.size.seconds": int(1) => "1",
        "Length of such a window.";
    modelled "auto.create.topics.enable": BOOLEAN => "true",
        "Whether asking for a topic's metadata creates it.";
    modelled "auto.leader.rebalance.enable": BOOLEAN => "true",
        "Whether leadership returns to preferred replicas.";
    other "background.threads": int(0) => "10",
        "Threads for chores.";
    modelled "broker.heartbeat.interval.ms": int(0) => "2000",
        "How often a broker tells the controller that it lives.";
    other "broker.id": int(-1) => "-1",
        "The broker's number.";
    other "broker.rack": TEXT => "",
        "Where the broker stands.";
    modelled "broker.session.timeout.ms": int(0) => "9000",
        "When the controller takes a silent broker for dead.";
    other "client.quota.callback.class": CLASS => "",
        "Code that sets clients' quotas.";
    other "compression.gzip.level": int_to(-1, 9) => "-1",
        "Default of topics' `compression.gzip.level`.";
    other "compression.lz4.level": int_to(1, 17) => "9",
        "Default of topics' `compression.lz4.level`.";
    modelled "compression.type": one_of(&["uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"]) => "producer",
        "Default of topics' `compression.type`.";
    other "compression.zstd.level": int_to(-131072, 22) => "3",
        "Default of topics' `compression.zstd.level`.";
    modelled "connections.max.idle.ms": long(0) => "600000",
        "When the broker closes a connection nobody uses.";
    modelled "controlled.shutdown.enable": BOOLEAN => "true",
        "Whether a broker that stops hands its partitions over first.";
    other "controller.listener.names": LIST => "",
        "Listeners of the controllers.";
    other "controller.performance.always.log.threshold.ms": long(0) => "2000",
        "From when on the controller logs a slow event.";
    other "controller.performance.sample.period.ms": long(100) => "60000",
        "How often the controller logs how long its events take.";
    other "controller.quorum.append.linger.ms": int(0) => "25",
        "How long the active controller gathers records for one write.";
    other "controller.quorum.auto.join.enable": BOOLEAN => "false",
        "Whether a new controller becomes a voter by itself.";
    other "controller.quorum.bootstrap.servers": TEXT => "",
        "Controllers to ask first.";
    modelled "controller.quorum.election.backoff.max.ms": int(0) => "1000",
        "The longest pause after an election that nobody won.";
    modelled "controller.quorum.election.timeout.ms": int(0) => "1000",
        "When a voter stands for election.";
    modelled "controller.quorum.fetch.max.bytes": int(1) => "8388608",
        "Bytes of the metadata log in one answer (KIP-1219; the default is what was fixed before).";
    modelled "controller.quorum.fetch.snapshot.max.bytes": int(1) => "8388608",
        "The same for its snapshots.";
    modelled "controller.quorum.fetch.timeout.ms": int(0) => "2000",
        "When a silent leader is given up.";
    modelled "controller.quorum.request.timeout.ms": int(0) => "2000",
        "How long a voter waits for another one's answer.";
    modelled "controller.quorum.retry.backoff.ms": int(0) => "20",
        "Pause after a voter that could not be reached.";
    other "controller.quorum.voters": TEXT => "",
        "The controllers and their addresses.";
    other "controller.socket.timeout.ms": ANY_INT => "30000",
        "How long a broker waits for the controller's answer.";
    other "cordoned.log.dirs": LIST => "",
        "Log directories that get no new partitions.";
    other "create.topic.policy.class.name": CLASS => "",
        "Code that may refuse new topics.";
    modelled "default.replication.factor": short(1) => "1",
        "Replicas of topics created without saying how many.";
    other "delete.records.purgatory.purge.interval.requests": ANY_INT => "1",
        "When parked deletions that are done are swept out. They are removed at once here.";
    modelled "delete.topic.enable": BOOLEAN => "true",
        "Whether topics can be deleted.";
    other "early.start.listeners": LIST => "",
        "Listeners that open before the broker is ready.";
    other "errors.deadletterqueue.auto.create.topics.enable": BOOLEAN => "false",
        "Whether topics for records that share groups give up are created.";
    other "errors.deadletterqueue.topic.name.prefix": TEXT => "dlq.",
        "How the names of such topics begin.";
    modelled "fetch.max.bytes": int(1024) => "57671680",
        "Bytes one fetch answer may have, whatever the client asks.";
    other "fetch.purgatory.purge.interval.requests": int(0) => "1000",
        "When parked fetches that are done are swept out. They are removed at once here.";
    other "follower.fetch.last.tiered.offset.enable": BOOLEAN => "false",
        "Whether an empty follower starts behind what is in tiered storage.";
    modelled "initial.broker.registration.timeout.ms": int(0) => "60000",
        "How long a broker that starts waits for a controller to register it, before it stops.";
    other "inter.broker.listener.name": TEXT => "",
        "The listener brokers use among themselves.";
    other "internal.metadata.delete.delay.millis": ANY_LONG => "60000",
        "How long removed files of the metadata log stay.";
    other "internal.metadata.log.segment.bytes": ANY_INT => "",
        "The same as `metadata.log.segment.bytes`, for Kafka's tests.";
    other "internal.metadata.max.batch.size.in.bytes": ANY_INT => "8388608",
        "Bytes of one batch of metadata.";
    other "kafka.metrics.polling.interval.secs": int(1) => "10",
        "How often metrics are written, by reporters that write.";
    other "kafka.metrics.reporters": LIST => "",
        "Where the older kind of metrics goes.";
    modelled "leader.imbalance.check.interval.seconds": long(1) => "300",
        "How often leadership is balanced.";
    other "leader.imbalance.per.broker.percentage": int(0) => "10",
        "Imbalance that is left alone.";
    other "listeners": LIST => "PLAINTEXT://:9092",
        "The addresses the broker listens at.";
    other "log.dir.failure.timeout.ms": long(1) => "30000",
        "How long a broker stays that cannot tell the controller of a failed log directory.";
    modelled "max.connection.creation.rate": int(0) => "2147483647",
        "New connections a second; further ones wait.";
    modelled "max.connections": int(0) => "2147483647",
        "Connections the broker holds; whoever comes then waits until one ends.";
    modelled "max.connections.per.ip": int(0) => "2147483647",
        "Connections of one address; further ones are closed at once.";
    modelled "max.connections.per.ip.overrides": TEXT => "",
        "The same for single addresses: `address:count`, comma-separated. Names are not looked up.";
    other "max.decompressed.message.bytes": int_to(1, 2147483639) => "2147483639",
        "Default of topics' `max.decompressed.message.bytes`.";
    modelled "max.incremental.fetch.session.cache.slots": int(0) => "1000",
        "Clients whose fetches may name only what has changed.";
    modelled "max.request.partition.size.limit": int(1) => "2000",
        "Partitions that one answer to DescribeTopicPartitions holds.";
    modelled "message.max.bytes": int(0) => "1048588",
        "Default of topics' `max.message.bytes`.";
    other "metric.reporters": LIST => "org.apache.kafka.common.metrics.JmxReporter",
        "Where metrics go.";
    other "metrics.num.samples": int(1) => "2",
        "Samples kept per metric.";
    other "metrics.recording.level": TEXT => "INFO",
        "Which metrics are kept.";
    other "metrics.sample.window.ms": long(1) => "30000",
        "Length of one metric sample.";
    modelled "min.insync.replicas": int(1) => "1",
        "Default of topics' `min.insync.replicas`.";
    other "node.id": int(0) => "",
        "The number of the node.";
    other "num.io.threads": int(1) => "8",
        "Threads that serve requests.";
    other "num.network.threads": int(1) => "3",
        "Threads that read and write sockets.";
    modelled "num.partitions": int(1) => "1",
        "Partitions of topics created without saying how many.";
    other "num.recovery.threads.per.data.dir": int(0) => "2",
        "Threads that recover logs at a start.";
    other "num.replica.alter.log.dirs.threads": ANY_INT => "",
        "Threads that copy between log directories.";
    other "num.replica.fetchers": int(0) => "1",
        "Fetchers per leader.";
    modelled "offset.metadata.max.bytes": int(0) => "4096",
        "Bytes of text a commit may carry per partition.";
    modelled "offsets.commit.timeout.ms": int(1) => "5000",
        "How long a commit waits for replicas.";
    modelled "offsets.load.buffer.size": int(1) => "5242880",
        "Bytes read at once when a coordinator loads its partition.";
    modelled "offsets.retention.check.interval.ms": long(1) => "600000",
        "How often offsets of empty groups are looked at.";
    modelled "offsets.retention.minutes": int(1) => "10080",
        "How long an empty group's offsets are kept.";
    modelled "offsets.topic.compression.codec": int_to(0, 4) => "0",
        "Codec of the offsets topic's batches.";
    modelled "offsets.topic.num.partitions": int(1) => "50",
        "Partitions of `__consumer_offsets`.";
    modelled "offsets.topic.replication.factor": short(1) => "3",
        "Replicas of `__consumer_offsets`. The topic cannot be created with fewer brokers.";
    modelled "offsets.topic.segment.bytes": int(1) => "104857600",
        "`segment.bytes` of `__consumer_offsets`.";
    other "process.roles": LIST => "",
        "Broker, controller, or both.";
    modelled "producer.id.expiration.check.interval.ms": int(1) => "600000",
        "How often old producer ids are dropped.";
    modelled "producer.id.expiration.ms": int(1) => "86400000",
        "When the broker forgets a producer that has stopped writing, and with it how to recognise its retries.";
    other "producer.purgatory.purge.interval.requests": ANY_INT => "1000",
        "When parked writes that are done are swept out. They are removed at once here.";
    modelled "queued.max.request.bytes": long(i64::MIN) => "-1",
        "Bytes of requests that are read or handled at one time; no limit below 1.";
    other "queued.max.requests": int(1) => "500",
        "Requests that wait for a thread.";
    modelled "replica.fetch.backoff.ms": int(0) => "1000",
        "How long a follower waits after an error.";
    modelled "replica.fetch.max.bytes": int(0) => "1048576",
        "Bytes a follower asks for per partition.";
    modelled "replica.fetch.min.bytes": int(0) => "1",
        "Bytes a follower waits for.";
    modelled "replica.fetch.response.max.bytes": int(0) => "10485760",
        "Bytes a follower fetches at once.";
    modelled "replica.fetch.wait.max.ms": int(0) => "500",
        "How long a follower's fetch waits at the leader.";
    modelled "replica.high.watermark.checkpoint.interval.ms": long(0) => "5000",
        "How often high watermarks are written.";
    modelled "replica.lag.time.max.ms": long(0) => "30000",
        "When a follower that does not catch up leaves the in-sync set.";
    modelled "replica.selector.class": TEXT => "",
        "Which replica consumers read from.";
    other "replica.socket.receive.buffer.bytes": ANY_INT => "65536",
        "Bytes that a follower's socket may hold.";
    modelled "replica.socket.timeout.ms": int(0) => "30000",
        "How long a follower waits for its leader.";
    modelled "request.timeout.ms": int(0) => "30000",
        "How long a broker waits for another's answer.";
    other "security.inter.broker.protocol": TEXT => "PLAINTEXT",
        "How brokers talk among themselves.";
    other "server.max.startup.time.ms": long(0) => "9223372036854775807",
        "How long a node may take to start.";
    other "share.fetch.purgatory.purge.interval.requests": ANY_INT => "1000",
        "When parked fetches of share groups that are done are swept out.";
    other "socket.connection.setup.timeout.max.ms": ANY_LONG => "30000",
        "Longest time to wait for a connection to another node after several failures.";
    other "socket.connection.setup.timeout.ms": ANY_LONG => "10000",
        "How long to wait for a connection to another node.";
    other "socket.listen.backlog.size": int(1) => "50",
        "Connections that may wait to be accepted.";
    other "socket.receive.buffer.bytes": int(-1) => "102400",
        "Bytes a socket may hold.";
    modelled "socket.request.max.bytes": int(1) => "104857600",
        "Bytes of the largest request; a longer one closes its connection.";
    other "socket.send.buffer.bytes": int(-1) => "102400",
        "Bytes a socket may hold.";
    other "telemetry.max.bytes": int(1) => "1048576",
        "Bytes of metrics that a client may send at once.";
    modelled "transaction.abort.timed.out.transaction.cleanup.interval.ms": int(1) => "10000",
        "How often the coordinator aborts transactions that have timed out.";
    modelled "transaction.max.timeout.ms": int(1) => "900000",
        "Longest transaction timeout a producer may ask for.";
    modelled "transaction.partition.verification.enable": BOOLEAN => "true",
        "Whether a partition leader asks the coordinator before it lets a producer begin a transaction there.";
    modelled "transaction.remove.expired.transaction.cleanup.interval.ms": int(1) => "3600000",
        "How often the coordinator removes expired transactional ids.";
    modelled "transaction.state.log.load.buffer.size": int(1) => "5242880",
        "Bytes read at once when a coordinator loads its transactions.";
    modelled "transaction.state.log.min.isr": int(1) => "2",
        "`min.insync.replicas` of `__transaction_state`.";
    modelled "transaction.state.log.num.partitions": int(1) => "50",
        "Partitions of `__transaction_state`.";
    modelled "transaction.state.log.replication.factor": short(1) => "3",
        "Replicas of `__transaction_state`. The topic cannot be created with fewer brokers.";
    modelled "transaction.state.log.segment.bytes": int(1) => "104857600",
        "`segment.bytes` of `__transaction_state`.";
    modelled "transaction.two.phase.commit.enable": BOOLEAN => "false",
        "Whether a producer may leave the decision on its transactions to another system, without a timeout (KIP-939).";
    modelled "transactional.id.expiration.ms": int(1) => "604800000",
        "When the coordinator forgets a transactional id that is not in use.";
    modelled "unclean.leader.election.enable": BOOLEAN => "false",
        "Default of topics' `unclean.leader.election.enable`.";
    other "unclean.leader.election.interval.ms": long(1) => "300000",
        "How often the controller looks for partitions that need an unclean election.";
    other "unstable.api.versions.enable": BOOLEAN => "false",
        "Whether versions of requests are served that may still change.";
    other "unstable.feature.versions.enable": BOOLEAN => "false",
        "Whether features can be enabled that may still change.";
}
