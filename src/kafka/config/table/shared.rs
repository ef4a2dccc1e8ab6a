//! TLS, SASL and other settings that brokers and clients share. The TLS settings take effect only in `retrial serve`.

use super::{
    ANY_INT, ANY_LONG, BOOLEAN, CLASS, DOUBLE, Kind, LIST, PASSWORD, TEXT, int_to, list_of, one_of,
    short,
};

const STORES: Kind = one_of(&["JKS", "PKCS12", "PEM"]);

settings! {
    other "config.providers": LIST => "",
        "Classes that fetch the values of settings from elsewhere.";
    other "sasl.client.callback.handler.class": CLASS => "",
        "Code that gives a client's mechanism its credentials.";
    served "sasl.jaas.config": PASSWORD => "",
        "How a login finds its credentials. On a broker: the users of PLAIN with their passwords, as listener.name.NAME.plain.sasl.jaas.config.";
    other "sasl.kerberos.kinit.cmd": TEXT => "/usr/bin/kinit",
        "The command that renews a Kerberos ticket.";
    other "sasl.kerberos.min.time.before.relogin": ANY_LONG => "60000",
        "Milliseconds between two renewals of a Kerberos ticket.";
    other "sasl.kerberos.service.name": TEXT => "",
        "The Kerberos name under which brokers run.";
    other "sasl.kerberos.ticket.renew.jitter": DOUBLE => "0.05",
        "Random part of the time until a Kerberos ticket is renewed.";
    other "sasl.kerberos.ticket.renew.window.factor": DOUBLE => "0.8",
        "Share of a Kerberos ticket's life after which it is renewed.";
    other "sasl.login.callback.handler.class": CLASS => "",
        "Code that gives a login its credentials.";
    other "sasl.login.class": CLASS => "",
        "Code that logs in.";
    other "sasl.login.connect.timeout.ms": ANY_INT => "",
        "How long a login waits for a connection to an OAuth provider.";
    other "sasl.login.read.timeout.ms": ANY_INT => "",
        "How long a login waits for an OAuth provider's answer.";
    other "sasl.login.refresh.buffer.seconds": short(-32768) => "300",
        "How long before its end a credential is renewed at the latest.";
    other "sasl.login.refresh.min.period.seconds": short(-32768) => "60",
        "Shortest time between two renewals of a credential.";
    other "sasl.login.refresh.window.factor": DOUBLE => "0.8",
        "Share of a credential's life after which it is renewed.";
    other "sasl.login.refresh.window.jitter": DOUBLE => "0.05",
        "Random part of the time until a credential is renewed.";
    other "sasl.login.retry.backoff.max.ms": ANY_LONG => "10000",
        "Longest pause between attempts to reach an OAuth provider.";
    other "sasl.login.retry.backoff.ms": ANY_LONG => "100",
        "First pause between attempts to reach an OAuth provider.";
    other "sasl.oauthbearer.allow.unverified.audience": BOOLEAN => "false",
        "Whether tokens are taken without a check of whom they are for.";
    other "sasl.oauthbearer.allow.unverified.issuer": BOOLEAN => "false",
        "Whether tokens are taken without a check of who issued them.";
    other "sasl.oauthbearer.assertion.algorithm": TEXT => "RS256",
        "How an OAuth assertion is signed.";
    other "sasl.oauthbearer.assertion.claim.aud": TEXT => "",
        "Whom an OAuth assertion is for.";
    other "sasl.oauthbearer.assertion.claim.exp.seconds": int_to(0, 86400) => "300",
        "How long an OAuth assertion is valid.";
    other "sasl.oauthbearer.assertion.claim.iss": TEXT => "",
        "Who issues an OAuth assertion.";
    other "sasl.oauthbearer.assertion.claim.jti.include": BOOLEAN => "false",
        "Whether an OAuth assertion has an id of its own.";
    other "sasl.oauthbearer.assertion.claim.nbf.seconds": int_to(0, 3600) => "60",
        "How long before it was made an OAuth assertion is valid.";
    other "sasl.oauthbearer.assertion.claim.sub": TEXT => "",
        "Whom an OAuth assertion is about.";
    other "sasl.oauthbearer.assertion.file": TEXT => "",
        "A file with a finished OAuth assertion.";
    other "sasl.oauthbearer.assertion.private.key.file": TEXT => "",
        "A file with the key that signs OAuth assertions.";
    other "sasl.oauthbearer.assertion.private.key.passphrase": PASSWORD => "",
        "The password of the key that signs OAuth assertions.";
    other "sasl.oauthbearer.assertion.template.file": TEXT => "",
        "A file with further parts of an OAuth assertion.";
    other "sasl.oauthbearer.client.credentials.client.id": TEXT => "",
        "The client's name at its OAuth provider.";
    other "sasl.oauthbearer.client.credentials.client.secret": PASSWORD => "",
        "The client's password at its OAuth provider.";
    other "sasl.oauthbearer.clock.skew.seconds": ANY_INT => "30",
        "How far the clocks of an OAuth provider and a broker may differ.";
    other "sasl.oauthbearer.expected.audience": LIST => "",
        "For whom a broker takes OAuth tokens.";
    other "sasl.oauthbearer.expected.issuer": TEXT => "",
        "Whose OAuth tokens a broker takes.";
    other "sasl.oauthbearer.jwks.endpoint.refresh.ms": ANY_LONG => "3600000",
        "How often the keys of an OAuth provider are fetched.";
    other "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms": ANY_LONG => "10000",
        "Longest pause between attempts to fetch those keys.";
    other "sasl.oauthbearer.jwks.endpoint.retry.backoff.ms": ANY_LONG => "100",
        "First pause between attempts to fetch those keys.";
    other "sasl.oauthbearer.jwks.endpoint.url": TEXT => "",
        "Where an OAuth provider has its keys.";
    other "sasl.oauthbearer.jwt.retriever.class": CLASS => "org.apache.kafka.common.security.oauthbearer.DefaultJwtRetriever",
        "Code that fetches OAuth tokens.";
    other "sasl.oauthbearer.jwt.validator.class": CLASS => "org.apache.kafka.common.security.oauthbearer.DefaultJwtValidator",
        "Code that checks OAuth tokens.";
    other "sasl.oauthbearer.scope": TEXT => "",
        "What an OAuth token shall allow.";
    other "sasl.oauthbearer.scope.claim.name": TEXT => "scope",
        "The part of an OAuth token that says what it allows.";
    other "sasl.oauthbearer.sub.claim.name": TEXT => "sub",
        "The part of an OAuth token that says whom it is about.";
    other "sasl.oauthbearer.token.endpoint.url": TEXT => "",
        "Where an OAuth provider gives out tokens.";
    other "security.providers": TEXT => "",
        "Classes with algorithms for Java's security.";
    other "ssl.cipher.suites": LIST => "",
        "The ciphers of TLS; without a list, all that are safe.";
    served "ssl.enabled.protocols": list_of(&["TLSv1.2", "TLSv1.3"]) => "TLSv1.2,TLSv1.3",
        "The versions of TLS.";
    other "ssl.endpoint.identification.algorithm": TEXT => "https",
        "How a client checks that a certificate belongs to the host; empty for not at all.";
    other "ssl.engine.factory.class": CLASS => "",
        "Code that makes TLS connections.";
    other "ssl.key.password": PASSWORD => "",
        "The password of the private key.";
    other "ssl.keymanager.algorithm": TEXT => "SunX509",
        "Java's algorithm that chooses a key.";
    served "ssl.keystore.certificate.chain": PASSWORD => "",
        "The own certificate in PEM, followed by those that signed it.";
    served "ssl.keystore.key": PASSWORD => "",
        "The own private key in PEM.";
    served "ssl.keystore.location": TEXT => "",
        "A file with the own private key and certificates.";
    other "ssl.keystore.password": PASSWORD => "",
        "The password of the key store; PEM has none.";
    served "ssl.keystore.type": STORES => "JKS",
        "The format of the key store; only PEM works here.";
    other "ssl.protocol": TEXT => "TLSv1.3",
        "The version of TLS with which Java begins.";
    other "ssl.provider": TEXT => "",
        "Java's security provider for TLS.";
    other "ssl.secure.random.implementation": TEXT => "",
        "Java's random numbers for TLS.";
    other "ssl.trustmanager.algorithm": TEXT => "PKIX",
        "Java's algorithm that checks certificates.";
    served "ssl.truststore.certificates": PASSWORD => "",
        "The certificates in PEM that sign those of the others.";
    served "ssl.truststore.location": TEXT => "",
        "A file with the certificates that sign those of the others.";
    other "ssl.truststore.password": PASSWORD => "",
        "The password of the trust store; PEM has none.";
    served "ssl.truststore.type": STORES => "JKS",
        "The format of the trust store; only PEM works here.";
}
