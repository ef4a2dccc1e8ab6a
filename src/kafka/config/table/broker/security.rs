//! Authentication and authorization settings. They take effect only in `retrial serve`; clients in a trial are trusted.

use super::super::{ANY_LONG, BOOLEAN, CLASS, LIST, PASSWORD, TEXT, int, list_of, long, one_of};

settings! {
    served "allow.everyone.if.no.acl.found": BOOLEAN => "false",
        "Whether everyone may use a resource that no ACL is about.";
    served "authorizer.class.name": one_of(&["org.apache.kafka.metadata.authorizer.StandardAuthorizer"]) => "",
        "The authorizer that applies ACLs. Without one every client may do everything.";
    other "connection.failed.authentication.delay.ms": int(0) => "100",
        "How long the answer to a wrong password takes.";
    served "connections.max.reauth.ms": ANY_LONG => "0",
        "How long a client may go on before it must prove again who it is; 0 for as long as it likes (KIP-368).";
    other "delegation.token.expiry.check.interval.ms": long(1) => "3600000",
        "How often expired delegation tokens are removed.";
    other "delegation.token.expiry.time.ms": long(1) => "86400000",
        "How long a delegation token is valid before it must be renewed.";
    other "delegation.token.max.lifetime.ms": long(1) => "604800000",
        "How long a delegation token can be renewed.";
    other "delegation.token.secret.key": PASSWORD => "",
        "The key that makes delegation tokens. Without one there are none.";
    served "listener.security.protocol.map": TEXT => "SASL_SSL:SASL_SSL,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT",
        "The security protocol of each listener, by the listener's name.";
    other "principal.builder.class": CLASS => "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder",
        "Code that finds a user's name from the connection.";
    served "sasl.enabled.mechanisms": list_of(&["GSSAPI", "PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"]) => "GSSAPI",
        "The mechanisms by which clients may prove who they are.";
    other "sasl.kerberos.principal.to.local.rules": LIST => "DEFAULT",
        "How a Kerberos name becomes a user's.";
    other "sasl.mechanism.controller.protocol": TEXT => "GSSAPI",
        "How nodes prove to controllers who they are.";
    other "sasl.mechanism.inter.broker.protocol": TEXT => "GSSAPI",
        "How brokers prove to each other who they are.";
    other "sasl.server.callback.handler.class": CLASS => "",
        "Code that checks clients' credentials.";
    served "sasl.server.max.receive.size": int(1) => "524288",
        "Largest request of a client that has not proven yet who it is.";
    other "ssl.allow.dn.changes": BOOLEAN => "false",
        "Whether a renewed certificate may have another distinguished name.";
    other "ssl.allow.san.changes": BOOLEAN => "false",
        "Whether a renewed certificate may have other alternative names.";
    served "ssl.client.auth": one_of(&["required", "requested", "none"]) => "none",
        "Whether clients must show a certificate.";
    other "ssl.principal.mapping.rules": TEXT => "DEFAULT",
        "How the name in a certificate becomes a user's.";
    served "super.users": TEXT => "",
        "Users who may do everything, separated by semicolons, as in User:alice;User:bob.";
}
