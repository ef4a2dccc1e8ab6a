//! TLS on accepted connections, through rustls.

use std::{io, sync::Arc};

use retrial_env::{BoxFuture, Handshake, Secured, Stream};
use rustls::crypto::ring;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, pem, pem::PemObject};
use rustls::server::WebPkiClientVerifier;
use rustls::{RootCertStore, ServerConfig, SupportedProtocolVersion, version};
use tokio_rustls::TlsAcceptor;

use super::distinguished_name;

/// Whether clients must present a certificate (`ssl.client.auth`).
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
#[allow(missing_docs)]
pub enum ClientAuth {
    #[default]
    None,
    /// A certificate is optional, but must be valid if presented.
    Requested,
    Required,
}

/// A protocol version that a listener accepts (`ssl.enabled.protocols`).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub enum TlsVersion {
    V1_2,
    V1_3,
}

/// The TLS settings of a listener. Certificates and the key are PEM text.
#[derive(Clone, Copy)]
#[allow(missing_docs)]
pub struct TlsSettings<'a> {
    /// The server's certificate, followed by its issuers.
    pub chain: &'a str,
    pub key: &'a str,
    pub client_auth: ClientAuth,
    /// The CA certificates against which client certificates are verified.
    pub trusted: &'a str,
    pub versions: &'a [TlsVersion],
}

/// Invalid TLS settings. The messages never include key material.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    #[error("no certificate in PEM format")]
    NoCertificate,
    #[error("no trusted CA certificate in PEM format for verifying clients")]
    NoTrusted,
    #[error("the private key is encrypted, which is not supported: decrypt it with `openssl pkey`")]
    EncryptedKey,
    #[error("no private key in PEM format: {0}")]
    NoKey(pem::Error),
    #[error("the certificate has no readable subject")]
    NoName,
    #[error("malformed certificate: {0}")]
    Malformed(pem::Error),
    #[error("cannot verify client certificates: {0}")]
    Verifier(#[from] rustls::server::VerifierBuilderError),
    #[error(transparent)]
    Rejected(#[from] rustls::Error),
}

/// The server's side of TLS.
pub struct Tls {
    acceptor: TlsAcceptor,
    subject: String,
    hosts: Vec<String>,
}

impl Tls {
    /// Parses the key and certificates.
    ///
    /// # Errors
    /// If a certificate or the key is missing or malformed, the key is encrypted, or rustls rejects the combination.
    pub fn new(settings: TlsSettings<'_>) -> Result<Self, TlsError> {
        let chain = certificates(settings.chain)?;
        if chain.is_empty() {
            return Err(TlsError::NoCertificate);
        }
        if settings.key.contains("ENCRYPTED") {
            return Err(TlsError::EncryptedKey);
        }
        let key =
            PrivateKeyDer::from_pem_slice(settings.key.as_bytes()).map_err(TlsError::NoKey)?;
        #[expect(
            deprecated,
            reason = "ring has no post-quantum keys; aws-lc has, and takes far longer to build"
        )]
        let provider = Arc::new(ring::default_provider());
        let versions = settings.versions.iter().map(|version| match version {
            TlsVersion::V1_2 => &version::TLS12,
            TlsVersion::V1_3 => &version::TLS13,
        });
        let versions: Vec<&'static SupportedProtocolVersion> = versions.collect();
        let config = ServerConfig::builder_with_provider(Arc::clone(&provider))
            .with_protocol_versions(&versions)?;
        let config = if settings.client_auth == ClientAuth::None {
            config.with_no_client_auth()
        } else {
            let mut trusted = RootCertStore::empty();
            for certificate in certificates(settings.trusted)? {
                trusted.add(certificate)?;
            }
            if trusted.is_empty() {
                return Err(TlsError::NoTrusted);
            }
            let verifier = WebPkiClientVerifier::builder_with_provider(Arc::new(trusted), provider);
            config.with_client_cert_verifier(match settings.client_auth {
                ClientAuth::Required => verifier.build()?,
                _ => verifier.allow_unauthenticated().build()?,
            })
        };
        let own = &chain[0];
        let subject = subject(own).map_err(|_| TlsError::NoName)?;
        let hosts = webpki::EndEntityCert::try_from(own).map_err(|_| TlsError::NoName)?;
        let mut hosts: Vec<_> = hosts.valid_dns_names().map(str::to_owned).collect();
        hosts.sort_unstable();
        let acceptor = TlsAcceptor::from(Arc::new(config.with_single_cert(chain, key)?));
        Ok(Tls { acceptor, subject, hosts })
    }

    /// Returns the distinguished name of the server's certificate.
    pub fn subject(&self) -> &str {
        &self.subject
    }

    /// Returns the DNS names in the server's certificate, sorted.
    pub fn hosts(&self) -> &[String] {
        &self.hosts
    }
}

fn certificates(pem: &str) -> Result<Vec<CertificateDer<'static>>, TlsError> {
    let all = CertificateDer::pem_slice_iter(pem.as_bytes());
    all.collect::<Result<_, _>>().map_err(TlsError::Malformed)
}

impl Handshake for Tls {
    fn accept(&self, stream: Stream) -> BoxFuture<'static, io::Result<Secured>> {
        let handshake = self.acceptor.accept(stream);
        Box::pin(async move {
            let stream = handshake.await?;
            let (_, session) = stream.get_ref();
            let presented = session.peer_certificates().and_then(<[_]>::first);
            let client = presented.map(subject).transpose()?;
            Ok(Secured { stream: Box::new(stream), client_subject: client })
        })
    }
}

/// Returns the certificate's subject as a distinguished name.
fn subject(certificate: &CertificateDer<'_>) -> io::Result<String> {
    readable_subject(certificate)
        .ok_or_else(|| io::Error::new(io::ErrorKind::InvalidData, "malformed certificate subject"))
}

fn readable_subject(certificate: &CertificateDer<'_>) -> Option<String> {
    // rustls exposes the subject only of trust anchors, so add the certificate to a scratch root store.
    let mut reader = RootCertStore::empty();
    reader.add(certificate.clone().into_owned()).ok()?;
    distinguished_name::to_text(&reader.roots.first()?.subject)
}
