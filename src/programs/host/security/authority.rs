//! The certificate authority of a trial. Its key is public, so only simulated machines may trust it.

use std::sync::Arc;

use bytes::BufMut as _;
use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer,
    KeyUsagePurpose,
};
use ring::digest;
use rustls::{
    ServerConfig,
    server::NoServerSessionStorage,
    sign::{CertifiedKey, SingleCertAndKey},
};

use super::keys::{Key, provider};

/// The password of the JDK's own trust store.
pub const TRUSTSTORE_PASSWORD: &str = "changeit";

/// A certificate authority that has issued one certificate, for all brokers and services.
pub struct Authority {
    /// Its own certificate.
    pub pem: String,
    /// The same as a Java key store (JKS).
    pub truststore: Vec<u8>,
    /// The server's side of TLS 1.2 and 1.3. It requests no client certificate, and resumes no sessions.
    pub(super) config: Arc<ServerConfig>,
}

impl Authority {
    /// Issues the certificate for these host names and IP addresses.
    pub(super) fn new(hosts: Vec<String>) -> Result<Authority, rcgen::Error> {
        let (own_key, server_key) = (Key::numbered(2), Key::numbered(3));
        let mut own = CertificateParams::default();
        own.distinguished_name.push(DnType::CommonName, "Retrial CA");
        own.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        own.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        let root = own.self_signed(&own_key)?;

        let mut server = CertificateParams::new(hosts)?;
        server.distinguished_name.push(DnType::CommonName, "Retrial");
        server.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        server.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
        // Python 3.13 requires it (`VERIFY_X509_STRICT`).
        server.use_authority_key_identifier_extension = true;
        let server = server.signed_by(&server_key, &Issuer::new(own, own_key))?;

        let certified = CertifiedKey::new(vec![server.into()], Arc::new(server_key));
        let mut config = ServerConfig::builder_with_provider(Arc::new(provider()))
            .with_safe_default_protocol_versions()
            .expect("the provider has ciphers for both versions")
            .with_no_client_auth()
            .with_cert_resolver(Arc::new(SingleCertAndKey::from(certified)));
        config.session_storage = Arc::new(NoServerSessionStorage {});
        config.send_tls13_tickets = 0;
        Ok(Authority { pem: root.pem(), truststore: jks(root.der()), config: Arc::new(config) })
    }
}

/// Returns a key store with one trusted certificate (`sun.security.provider.JavaKeyStore`).
fn jks(certificate: &[u8]) -> Vec<u8> {
    const MAGIC: u32 = 0xfeed_feed;
    const VERSION: u32 = 2;
    const TRUSTED_CERTIFICATE: u32 = 2;
    let put_text = |store: &mut Vec<u8>, text: &str| {
        store.put_u16(text.len() as u16);
        store.put_slice(text.as_bytes());
    };
    let mut store = Vec::new();
    let entries = 1;
    [MAGIC, VERSION, entries, TRUSTED_CERTIFICATE].into_iter().for_each(|it| store.put_u32(it));
    put_text(&mut store, "retrial");
    // The time of its creation.
    store.put_u64(0);
    put_text(&mut store, "X.509");
    store.put_u32(certificate.len() as u32);
    store.put_slice(certificate);
    let mut checksum = digest::Context::new(&digest::SHA1_FOR_LEGACY_USE_ONLY);
    TRUSTSTORE_PASSWORD.encode_utf16().for_each(|unit| checksum.update(&unit.to_be_bytes()));
    checksum.update(b"Mighty Aphrodite");
    checksum.update(&store);
    store.put_slice(checksum.finish().as_ref());
    store
}
