//! The server side of SCRAM (RFC 5802), for whatever password a program has.
//!
//! A client verifies that the server knows its password, so it cannot simply be let in. Its proof is tested against the
//! words of the program's own configuration (`candidates`). They stay in memory, and appear in no event or message.

mod candidates;

use std::{
    collections::BTreeMap,
    num::NonZeroU32,
    sync::{Mutex, PoisonError},
};

use base64::{Engine as _, prelude::BASE64_STANDARD as BASE64};
use retrial_plan::{Plan, shortened};
use ring::{digest, hmac, pbkdf2};

/// The fewest that clients accept.
const ITERATIONS: NonZeroU32 = NonZeroU32::new(4096).expect("it is not 0");

/// The most salted passwords that are cached.
const MAX_CACHED: usize = 50_000;

/// The salt is fixed, so that a process derives each only once. The cache holds a pure function, so no trial depends on it.
static SALTED: Mutex<BTreeMap<(Hash, String), Vec<u8>>> = Mutex::new(BTreeMap::new());

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Hash {
    /// Only MongoDB has it, and applies it to a digest of the password.
    Sha1,
    Sha256,
    Sha512,
}

impl Hash {
    fn algorithms(self) -> (hmac::Algorithm, pbkdf2::Algorithm) {
        match self {
            Hash::Sha1 => (hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY, pbkdf2::PBKDF2_HMAC_SHA1),
            Hash::Sha256 => (hmac::HMAC_SHA256, pbkdf2::PBKDF2_HMAC_SHA256),
            Hash::Sha512 => (hmac::HMAC_SHA512, pbkdf2::PBKDF2_HMAC_SHA512),
        }
    }

    fn digest(self) -> &'static digest::Algorithm {
        self.algorithms().0.digest_algorithm()
    }

    fn sign(self, key: impl AsRef<[u8]>, text: &str) -> hmac::Tag {
        hmac::sign(&hmac::Key::new(self.algorithms().0, key.as_ref()), text.as_bytes())
    }

    /// MongoDB's C driver insists on this length.
    fn salt(self) -> Vec<u8> {
        vec![1; self.digest().output_len() - 4]
    }

    fn salted(self, user: &str, password: &str) -> Vec<u8> {
        let password = match self {
            Hash::Sha1 => format!("{:x}", md5::compute(format!("{user}:mongo:{password}"))),
            _ => password.to_owned(),
        };
        let mut cache = SALTED.lock().unwrap_or_else(PoisonError::into_inner);
        if cache.len() == MAX_CACHED {
            cache.clear();
        }
        let salted = cache.entry((self, password)).or_insert_with_key(|(_, password)| {
            let mut key = vec![0; self.digest().output_len()];
            pbkdf2::derive(
                self.algorithms().1,
                ITERATIONS,
                &self.salt(),
                password.as_bytes(),
                &mut key,
            );
            key
        });
        salted.clone()
    }
}

/// A SCRAM exchange that waits for the client's proof.
pub struct Scram {
    hash: Hash,
    user: String,
    /// The first message of each side, with which the signed text begins.
    transcript: String,
}

impl Scram {
    /// Also returns the reply to the client's first message. `None` if that is invalid, or the mechanism is not SCRAM.
    pub fn begin(mechanism: &str, message: &[u8]) -> Option<(Scram, Vec<u8>)> {
        let hash = match mechanism {
            "SCRAM-SHA-1" => Hash::Sha1,
            "SCRAM-SHA-256" => Hash::Sha256,
            "SCRAM-SHA-512" => Hash::Sha512,
            _ => return None,
        };
        let bare = str::from_utf8(message).ok()?.splitn(3, ',').nth(2)?;
        let field = |name: &str| bare.split(',').find_map(|it| it.strip_prefix(name));
        let user = field("n=")?.replace("=2C", ",").replace("=3D", "=");
        let reply =
            format!("r={}retrial,s={},i={ITERATIONS}", field("r=")?, BASE64.encode(hash.salt()));
        Some((Scram { hash, user, transcript: format!("{bare},{reply}") }, reply.into_bytes()))
    }

    /// Returns the reply to the client's final message.
    ///
    /// # Errors
    /// A clause with the remedy, if no candidate fits the proof.
    pub fn finish(&self, message: &[u8], plan: &Plan) -> Result<Vec<u8>, String> {
        let reply = self.reply(message, &candidates::of_plan(plan, &self.user));
        let reply =
            reply.or_else(|| self.reply(message, &candidates::of_files(&plan.folder, &self.user)));
        reply.ok_or_else(|| {
            format!(
                "SCRAM needs the password of the user `{}`, which was not found in the program's environment, command \
                 line or files. Put it into any variable, with `env`",
                shortened(&self.user, 40)
            )
        })
    }

    fn reply(&self, message: &[u8], passwords: &[String]) -> Option<Vec<u8>> {
        let Scram { hash, user, transcript } = self;
        let (unproven, proof) = str::from_utf8(message).ok()?.rsplit_once(",p=")?;
        let (signed, proof) = (format!("{transcript},{unproven}"), BASE64.decode(proof).ok()?);
        let salted = passwords.iter().map(|it| hash.salted(user, it)).find(|salted| {
            let key = hash.sign(salted, "Client Key");
            let signature = hash.sign(digest::digest(hash.digest(), key.as_ref()), &signed);
            key.as_ref()
                .iter()
                .zip(signature.as_ref())
                .map(|(a, b)| a ^ b)
                .eq(proof.iter().copied())
        })?;
        let signature = hash.sign(hash.sign(salted, "Server Key"), &signed);
        Some(format!("v={}", BASE64.encode(signature)).into_bytes())
    }
}
