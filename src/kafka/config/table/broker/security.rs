//! Authentication and authorization settings. They take effect only in `retrial serve`; clients in a trial are trusted.

use super::super::{
    ANY_INT, ANY_LONG, BOOLEAN, CLASS, LIST, PASSWORD, TEXT, int, list_of, long, one_of,
};

settings! {
    served "allow.everyone.if.no.acl.found": BOOLEAN => "false",
        "Whether everyone may access a resource that has no ACL.";
    served "authorizer.class.name": one_of(&["org.apache.kafka.metadata.authorizer.StandardAuthorizer"]), Wider(TEXT) => "",
        "The authorizer that enforces ACLs. Without one, every client may do everything.";
    other "connection.failed.authentication.delay.ms": int(0) => "100",
        "How long the broker delays closing a connection after failed authentication.";
    served "connections.max.reauth.ms": ANY_LONG => "0",
        "Maximum session lifetime before a client must re-authenticate; 0 means no limit (KIP-368).";
    other "delegation.token.expiry.check.interval.ms": long(1) => "3600000",
        "How often expired delegation tokens are removed.";
    other "delegation.token.expiry.time.ms": long(1) => "86400000",
        "How long a delegation token is valid before it must be renewed.";
    other "delegation.token.max.lifetime.ms": long(1) => "604800000",
        "How long a delegation token can be renewed.";
    other "delegation.token.secret.key": PASSWORD => "",
        "The secret for generating and verifying delegation tokens. Without it, they are disabled.";
    served "listener.security.protocol.map": TEXT => "SASL_SSL:SASL_SSL,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT",
        "The security protocol of each listener, by the listener's name.";
    other "principal.builder.class": CLASS => "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder",
        "Class that derives the principal from a connection.";
    served "sasl.enabled.mechanisms": list_of(&["GSSAPI", "PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"]), Wider(LIST) => "GSSAPI",
        "The SASL mechanisms with which clients may authenticate.";
    other "sasl.kerberos.principal.to.local.rules": LIST => "DEFAULT",
        "Rules that map Kerberos principals to user names.";
    other "sasl.mechanism.controller.protocol": TEXT => "GSSAPI",
        "SASL mechanism for connections to controllers.";
    other "sasl.mechanism.inter.broker.protocol": TEXT => "GSSAPI",
        "SASL mechanism for connections between brokers.";
    other "sasl.server.callback.handler.class": CLASS => "",
        "Class that verifies clients' credentials.";
    served "sasl.server.max.receive.size": int(1), Wider(ANY_INT) => "524288",
        "Maximum size of a request before authentication has completed.";
    other "ssl.allow.dn.changes": BOOLEAN => "false",
        "Whether a renewed certificate may have a different distinguished name.";
    other "ssl.allow.san.changes": BOOLEAN => "false",
        "Whether a renewed certificate may have different subject alternative names.";
    served "ssl.client.auth": one_of(&["required", "requested", "none"]) => "none",
        "Whether clients must present a certificate.";
    other "ssl.principal.mapping.rules": TEXT => "DEFAULT",
        "Rules that map a certificate's distinguished name to a user name.";
    served "super.users": TEXT => "",
        "Principals that bypass ACLs, separated by semicolons, as in User:alice;User:bob.";
}
