//! TLS, SASL and other settings that brokers and clients share. The TLS settings take effect only in `retrial serve`.

use super::{
    ANY_INT, ANY_LONG, BOOLEAN, CLASS, DOUBLE, Kind, LIST, PASSWORD, TEXT, int_to, list_of, one_of,
    short,
};

const STORES: Kind = one_of(&["JKS", "PKCS12", "PEM"]);

settings! {
    other "config.providers": LIST => "",
        "Classes that resolve setting values from external sources.";
    other "sasl.client.callback.handler.class": CLASS => "",
        "Class that supplies credentials to the SASL client.";
    served "sasl.jaas.config": PASSWORD => "",
        "The JAAS login configuration. On a broker, it lists the PLAIN users and their passwords, as listener.name.NAME.plain.sasl.jaas.config.";
    other "sasl.kerberos.kinit.cmd": TEXT => "/usr/bin/kinit",
        "The command that renews a Kerberos ticket.";
    other "sasl.kerberos.min.time.before.relogin": ANY_LONG => "60000",
        "Milliseconds between two renewals of a Kerberos ticket.";
    other "sasl.kerberos.service.name": TEXT => "",
        "The Kerberos principal name under which brokers run.";
    other "sasl.kerberos.ticket.renew.jitter": DOUBLE => "0.05",
        "Jitter added to the renewal time of a Kerberos ticket.";
    other "sasl.kerberos.ticket.renew.window.factor": DOUBLE => "0.8",
        "Fraction of a Kerberos ticket's lifetime after which it is renewed.";
    other "sasl.login.callback.handler.class": CLASS => "",
        "Class that supplies credentials to the login module.";
    other "sasl.login.class": CLASS => "",
        "Class that performs the SASL login.";
    other "sasl.login.connect.timeout.ms": ANY_INT => "",
        "How long a login waits for a connection to an OAuth provider.";
    other "sasl.login.read.timeout.ms": ANY_INT => "",
        "How long a login waits for an OAuth provider's response.";
    other "sasl.login.refresh.buffer.seconds": short(-32768) => "300",
        "Minimum time before its expiry at which a credential is refreshed.";
    other "sasl.login.refresh.min.period.seconds": short(-32768) => "60",
        "Minimum time between two refreshes of a credential.";
    other "sasl.login.refresh.window.factor": DOUBLE => "0.8",
        "Fraction of a credential's lifetime after which it is refreshed.";
    other "sasl.login.refresh.window.jitter": DOUBLE => "0.05",
        "Jitter added to the refresh time of a credential.";
    other "sasl.login.retry.backoff.max.ms": ANY_LONG => "10000",
        "Maximum backoff between login attempts at an OAuth provider.";
    other "sasl.login.retry.backoff.ms": ANY_LONG => "100",
        "Initial backoff between login attempts at an OAuth provider.";
    other "sasl.oauthbearer.allow.unverified.audience": BOOLEAN => "false",
        "Whether tokens are accepted without verifying their audience.";
    other "sasl.oauthbearer.allow.unverified.issuer": BOOLEAN => "false",
        "Whether tokens are accepted without verifying their issuer.";
    other "sasl.oauthbearer.assertion.algorithm": one_of(&["ES256", "RS256"]), AnyCase => "RS256",
        "The signing algorithm for OAuth assertions.";
    other "sasl.oauthbearer.assertion.claim.aud": TEXT => "",
        "The audience claim of an OAuth assertion.";
    other "sasl.oauthbearer.assertion.claim.exp.seconds": int_to(0, 86400) => "300",
        "How long an OAuth assertion is valid.";
    other "sasl.oauthbearer.assertion.claim.iss": TEXT => "",
        "The issuer claim of an OAuth assertion.";
    other "sasl.oauthbearer.assertion.claim.jti.include": BOOLEAN => "false",
        "Whether an OAuth assertion includes a unique id claim.";
    other "sasl.oauthbearer.assertion.claim.nbf.seconds": int_to(0, 3600) => "60",
        "How far the not-before claim of an OAuth assertion is in the past.";
    other "sasl.oauthbearer.assertion.claim.sub": TEXT => "",
        "The subject claim of an OAuth assertion.";
    other "sasl.oauthbearer.assertion.file": TEXT => "",
        "A file with a pre-generated OAuth assertion.";
    other "sasl.oauthbearer.assertion.private.key.file": TEXT => "",
        "A file with the key that signs OAuth assertions.";
    other "sasl.oauthbearer.assertion.private.key.passphrase": PASSWORD => "",
        "The password of the key that signs OAuth assertions.";
    other "sasl.oauthbearer.assertion.template.file": TEXT => "",
        "A file with additional headers and claims for OAuth assertions.";
    other "sasl.oauthbearer.client.credentials.client.id": TEXT => "",
        "The OAuth client id.";
    other "sasl.oauthbearer.client.credentials.client.secret": PASSWORD => "",
        "The OAuth client secret.";
    other "sasl.oauthbearer.clock.skew.seconds": ANY_INT => "30",
        "How far the clocks of an OAuth provider and a broker may differ.";
    other "sasl.oauthbearer.expected.audience": LIST => "",
        "The audiences that a broker accepts in OAuth tokens.";
    other "sasl.oauthbearer.expected.issuer": TEXT => "",
        "The issuer that a broker accepts in OAuth tokens.";
    other "sasl.oauthbearer.jwks.endpoint.refresh.ms": ANY_LONG => "3600000",
        "How often the OAuth provider's key set (JWKS) is refreshed.";
    other "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms": ANY_LONG => "10000",
        "Maximum backoff between attempts to fetch the OAuth provider's key set.";
    other "sasl.oauthbearer.jwks.endpoint.retry.backoff.ms": ANY_LONG => "100",
        "Initial backoff between attempts to fetch the OAuth provider's key set.";
    other "sasl.oauthbearer.jwks.endpoint.url": TEXT => "",
        "The URL of the OAuth provider's key set (JWKS).";
    other "sasl.oauthbearer.jwt.retriever.class": CLASS => "org.apache.kafka.common.security.oauthbearer.DefaultJwtRetriever",
        "Class that retrieves OAuth tokens.";
    other "sasl.oauthbearer.jwt.validator.class": CLASS => "org.apache.kafka.common.security.oauthbearer.DefaultJwtValidator",
        "Class that validates OAuth tokens.";
    other "sasl.oauthbearer.scope": TEXT => "",
        "The scope to request for an OAuth token.";
    other "sasl.oauthbearer.scope.claim.name": TEXT => "scope",
        "The name of the claim that holds an OAuth token's scope.";
    other "sasl.oauthbearer.sub.claim.name": TEXT => "sub",
        "The name of the claim that holds an OAuth token's subject.";
    other "sasl.oauthbearer.token.endpoint.url": TEXT => "",
        "The URL of the OAuth provider's token endpoint.";
    other "security.providers": TEXT => "",
        "Classes that supply Java security providers.";
    other "ssl.cipher.suites": LIST => "",
        "The enabled TLS cipher suites; by default, all that are available.";
    served "ssl.enabled.protocols": list_of(&["TLSv1.2", "TLSv1.3"]), Wider(LIST) => "TLSv1.2,TLSv1.3",
        "The enabled TLS versions.";
    other "ssl.endpoint.identification.algorithm": TEXT => "https",
        "How a client verifies the server's host name; empty disables verification.";
    other "ssl.engine.factory.class": CLASS => "",
        "Class that creates TLS engines.";
    other "ssl.key.password": PASSWORD => "",
        "The password of the private key.";
    other "ssl.keymanager.algorithm": TEXT => "SunX509",
        "The algorithm of Java's key manager factory.";
    served "ssl.keystore.certificate.chain": PASSWORD => "",
        "The certificate in PEM format, followed by its issuers.";
    served "ssl.keystore.key": PASSWORD => "",
        "The private key in PEM format.";
    served "ssl.keystore.location": TEXT => "",
        "The key store file, with the private key and certificate chain.";
    other "ssl.keystore.password": PASSWORD => "",
        "The password of the key store; not used with PEM.";
    served "ssl.keystore.type": STORES, Wider(TEXT) => "JKS",
        "The format of the key store. Retrial supports only PEM.";
    other "ssl.protocol": TEXT => "TLSv1.3",
        "The protocol of Java's `SSLContext`.";
    other "ssl.provider": TEXT => "",
        "Java's security provider for TLS.";
    other "ssl.secure.random.implementation": TEXT => "",
        "Java's `SecureRandom` implementation for TLS.";
    other "ssl.trustmanager.algorithm": TEXT => "PKIX",
        "The algorithm of Java's trust manager factory.";
    served "ssl.truststore.certificates": PASSWORD => "",
        "The trusted CA certificates in PEM format.";
    served "ssl.truststore.location": TEXT => "",
        "The trust store file, with the trusted CA certificates.";
    other "ssl.truststore.password": PASSWORD => "",
        "The password of the trust store; not used with PEM.";
    served "ssl.truststore.type": STORES, Wider(TEXT) => "JKS",
        "The format of the trust store. Retrial supports only PEM.";
}
