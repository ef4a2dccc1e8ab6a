//! Cryptography whose every byte is the same in each trial. It keeps no secret.
//!
//! rustls's own provider takes keys and nonces from the operating system. Programs would then receive other bytes in
//! each run, and even other lengths, since that of an ECDSA signature varies.

use std::sync::Arc;

use ring::{agreement, rand::SecureRandom, signature, signature::KeyPair as _};
use rustls::{
    Error, NamedGroup, PeerMisbehaved, SignatureAlgorithm, SignatureScheme,
    crypto::{ActiveKeyExchange, CryptoProvider, GetRandomFailed, SharedSecret, SupportedKxGroup},
    sign::{Signer, SigningKey},
};

/// Returns a generator that repeats one byte. ring's trait is sealed, and its only other generator is the system's.
#[allow(deprecated)]
fn constant(byte: u8) -> impl SecureRandom {
    ring::test::rand::FixedByteRandom { byte }
}

static X25519: Group = Group(NamedGroup::X25519, &agreement::X25519);
static P256: Group = Group(NamedGroup::secp256r1, &agreement::ECDH_P256);

/// Returns the ciphers of ring, without randomness.
#[allow(deprecated, reason = "trials need no post-quantum algorithms")]
pub(super) fn provider() -> CryptoProvider {
    CryptoProvider {
        kx_groups: vec![&X25519, &P256],
        secure_random: &NoRandomness,
        ..rustls::crypto::ring::default_provider()
    }
}

#[derive(Debug)]
struct NoRandomness;

impl rustls::crypto::SecureRandom for NoRandomness {
    fn fill(&self, bytes: &mut [u8]) -> Result<(), GetRandomFailed> {
        bytes.fill(1);
        Ok(())
    }
}

#[derive(Debug)]
struct Group(NamedGroup, &'static agreement::Algorithm);

struct KeyExchange {
    group: NamedGroup,
    private: agreement::EphemeralPrivateKey,
    public: agreement::PublicKey,
}

impl SupportedKxGroup for Group {
    fn start(&self) -> Result<Box<dyn ActiveKeyExchange>, Error> {
        let private = agreement::EphemeralPrivateKey::generate(self.1, &constant(1));
        let private = private.expect("the constant is a valid scalar");
        let public = private.compute_public_key().expect("a valid scalar has a public key");
        Ok(Box::new(KeyExchange { group: self.0, private, public }))
    }

    fn name(&self) -> NamedGroup {
        self.0
    }
}

impl ActiveKeyExchange for KeyExchange {
    fn complete(self: Box<Self>, peer: &[u8]) -> Result<SharedSecret, Error> {
        let peer = agreement::UnparsedPublicKey::new(self.private.algorithm(), peer);
        agreement::agree_ephemeral(self.private, &peer, |secret| SharedSecret::from(secret))
            .map_err(|_| PeerMisbehaved::InvalidKeyShare.into())
    }

    fn pub_key(&self) -> &[u8] {
        self.public.as_ref()
    }

    fn group(&self) -> NamedGroup {
        self.group
    }
}

/// An ECDSA key on P-256, which every TLS client supports.
#[derive(Clone, Debug)]
pub(super) struct Key(Arc<signature::EcdsaKeyPair>);

impl Key {
    /// Returns the key with this number, from 1 to 254.
    pub(super) fn numbered(number: u8) -> Key {
        let (algorithm, random) = (&signature::ECDSA_P256_SHA256_ASN1_SIGNING, constant(number));
        let encoded = signature::EcdsaKeyPair::generate_pkcs8(algorithm, &random);
        let encoded = encoded.expect("the constant is a valid scalar");
        let pair = signature::EcdsaKeyPair::from_pkcs8(algorithm, encoded.as_ref(), &random);
        Key(Arc::new(pair.expect("ring reads its own keys")))
    }

    fn signature(&self, message: &[u8]) -> Vec<u8> {
        // ring hashes the message into the nonce.
        let signature = self.0.sign(&constant(1), message).expect("the hash is a valid nonce");
        signature.as_ref().to_vec()
    }
}

impl rcgen::PublicKeyData for Key {
    fn der_bytes(&self) -> &[u8] {
        self.0.public_key().as_ref()
    }

    fn algorithm(&self) -> &'static rcgen::SignatureAlgorithm {
        &rcgen::PKCS_ECDSA_P256_SHA256
    }
}

impl rcgen::SigningKey for Key {
    fn sign(&self, message: &[u8]) -> Result<Vec<u8>, rcgen::Error> {
        Ok(self.signature(message))
    }
}

impl SigningKey for Key {
    fn choose_scheme(&self, offered: &[SignatureScheme]) -> Option<Box<dyn Signer>> {
        offered.contains(&self.scheme()).then(|| Box::new(self.clone()) as _)
    }

    fn algorithm(&self) -> SignatureAlgorithm {
        SignatureAlgorithm::ECDSA
    }
}

impl Signer for Key {
    fn sign(&self, message: &[u8]) -> Result<Vec<u8>, Error> {
        Ok(self.signature(message))
    }

    fn scheme(&self) -> SignatureScheme {
        SignatureScheme::ECDSA_NISTP256_SHA256
    }
}
