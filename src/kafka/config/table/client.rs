//! Settings that all clients share, with the same type, default and meaning (`CommonClientConfigs`).

use super::{ANY_LONG, BOOLEAN, Kind, LIST, TEXT, double, int, int_to, long, one_of};
use crate::ClientLibrary::Librdkafka;

/// The ranges that only clients enforce for settings that they share with brokers (`SaslConfigs`).
pub(super) const RANGES: [(&str, Kind); 4] = [
    ("sasl.login.refresh.buffer.seconds", int_to(0, 3600)),
    ("sasl.login.refresh.min.period.seconds", int_to(0, 900)),
    ("sasl.login.refresh.window.factor", double(0.5, 1.0)),
    ("sasl.login.refresh.window.jitter", double(0.0, 0.25)),
];

settings! {
    other "bootstrap.controllers": LIST => "",
        "Controller addresses for an admin client that bypasses the brokers.";
    other "bootstrap.resolve.timeout.ms": long(0) => "0",
        "How long a client tries to resolve the host names in `bootstrap.servers`.";
    other "bootstrap.servers": LIST => "",
        "Broker addresses used to discover the cluster. The testbed fills them in.";
    other "client.dns.lookup": one_of(&["use_all_dns_ips", "resolve_canonical_bootstrap_servers_only"]) => "use_all_dns_ips",
        "How the client resolves a broker's host name.";
    modelled "client.id": TEXT => "",
        "The name under which the client appears in the broker's logs and member ids. The testbed sets it to the actor's name.";
    other "connections.max.idle.ms": ANY_LONG => "540000",
        "How long a connection may be idle before the client closes it.";
    other "enable.metrics.push": BOOLEAN => "true",
        "Whether the client sends its metrics to the cluster.";
    other "interceptor.classes": LIST => "",
        "Interceptor classes, which see every record.";
    other "metadata.cluster.check.enable": BOOLEAN => "true",
        "Whether a client rejects brokers that belong to a different cluster.";
    modelled "metadata.max.age.ms": long(0) => "300000",
        "How often the client refreshes its metadata even if nothing indicates a change.";
    other "metadata.recovery.rebootstrap.trigger.ms": long(0) => "300000",
        "How long a client goes without metadata before it returns to the bootstrap servers.";
    modelled "metadata.recovery.strategy": one_of(&["none", "rebootstrap"]), AnyCase => "rebootstrap",
        "Whether a client that can reach no known broker returns to the bootstrap servers (KIP-899).";
    other "metric.reporters": LIST => "org.apache.kafka.common.metrics.JmxReporter",
        "Metrics reporter classes.";
    other "metrics.num.samples": int(1) => "2",
        "Samples kept per metric.";
    other "metrics.recording.level": one_of(&["INFO", "DEBUG", "TRACE"]) => "INFO",
        "The level of detail at which metrics are recorded.";
    other "metrics.sample.window.ms": long(0) => "30000",
        "Length of one metric sample.";
    modelled "reconnect.backoff.max.ms": long(0) => "1000",
        "Maximum backoff before reconnecting to a broker.";
    modelled "reconnect.backoff.ms": long(0) => "50",
        "Initial backoff before reconnecting to a broker; doubles up to `reconnect.backoff.max.ms`.";
    modelled "request.timeout.ms": int(0) => "30000",
        "How long the client waits for a response before it closes the connection, and then retries or fails.";
    modelled "retry.backoff.max.ms": long(0) => "1000",
        "Maximum backoff between retries.";
    modelled "retry.backoff.ms": long(0) => "100",
        "Initial backoff before a retry; doubles, with jitter, up to `retry.backoff.max.ms`.";
    other "sasl.mechanism": TEXT => "GSSAPI",
        "The SASL mechanism with which the client authenticates.";
    other "sasl.oauthbearer.header.urlencode": BOOLEAN => "false",
        "Whether the client id and secret are URL-encoded for the OAuth provider.";
    other "security.protocol": one_of(&["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"]), AnyCase => "PLAINTEXT",
        "How connections are secured.";
    other "send.buffer.bytes": int(-1) => "131072",
        "The socket's send buffer.";
    other "socket.connection.setup.timeout.max.ms": ANY_LONG => "30000",
        "Upper bound of the connection timeout, which grows with each failure.";
    modelled "socket.connection.setup.timeout.ms": long(0), Wider(ANY_LONG) => "10000",
        "How long to wait for a connection to be established.";
    modelled "topic.metadata.refresh.interval.ms": int(-1), Only(Librdkafka) => "300000",
        "Only in librdkafka: how often the client refreshes its metadata. With -1 or 0 it waits until the metadata expires, after `metadata.max.age.ms`.";
}
