//! The server side of a SCRAM exchange (RFC 5802, `ScramSaslServer`).

use base64::{Engine, prelude::BASE64_STANDARD as BASE64};
use subtle::ConstantTimeEq;

use crate::{
    error::SaslError,
    scram::{ScramCredential, ScramMechanism},
};

/// The client-first message.
struct ClientFirst<'a> {
    /// The user that the client wants to act as; empty for the authenticating user.
    authorization_id: String,
    name: String,
    nonce: &'a str,
    /// The message without its GS2 header, which is part of the signed `AuthMessage`.
    bare: &'a str,
}

/// The server's state after it has sent the server-first message.
#[derive(Debug)]
pub struct Challenge {
    mechanism: ScramMechanism,
    pub user: String,
    credential: ScramCredential,
    nonce: String,
    /// The client-first and server-first messages, with which `AuthMessage` starts.
    signed: String,
}

impl Challenge {
    /// Processes the client-first message and returns the server-first message, with salt and nonce.
    pub fn begin(
        mechanism: ScramMechanism,
        message: &[u8],
        credential: impl FnOnce(&str) -> Option<ScramCredential>,
        server_nonce: &str,
    ) -> Result<(Self, Vec<u8>), SaslError> {
        let first = str::from_utf8(message)
            .ok()
            .and_then(ClientFirst::read)
            .ok_or(SaslError::Credentials)?;
        let credential = credential(&first.name).ok_or(SaslError::Credentials)?;
        if !first.authorization_id.is_empty() && first.authorization_id != first.name {
            return Err(SaslError::Rejected(
                "Authentication failed: Client requested an authorization id that is different from username"
                    .into(),
            ));
        }
        let nonce = format!("{}{server_nonce}", first.nonce);
        let salt = BASE64.encode(&credential.salt);
        let response = format!("r={nonce},s={salt},i={}", credential.iterations);
        let signed = format!("{},{response}", first.bare);
        let challenge = Challenge { mechanism, user: first.name, credential, nonce, signed };
        Ok((challenge, response.into_bytes()))
    }

    /// Verifies the proof in the client-final message, and returns the server-final message.
    pub fn finish(&self, message: &[u8]) -> Result<Vec<u8>, SaslError> {
        let message = str::from_utf8(message).ok();
        let (unproven, proof) =
            message.and_then(|text| text.rsplit_once(",p=")).ok_or(SaslError::Credentials)?;
        let mut fields = unproven.split(',');
        let binding = fields.next().and_then(|field| field.strip_prefix("c="));
        let nonce = fields.next().and_then(|field| field.strip_prefix("r="));
        let proof = BASE64.decode(proof).map_err(|_| SaslError::Credentials)?;
        if binding.is_none() || nonce != Some(self.nonce.as_str()) {
            return Err(SaslError::Credentials);
        }
        let signed = format!("{},{unproven}", self.signed);
        let ScramCredential { stored_key, server_key, .. } = &self.credential;
        let signature = self.mechanism.hmac(stored_key, signed.as_bytes());
        if proof.len() != signature.len() {
            return Err(SaslError::Credentials);
        }
        let client_key: Vec<u8> = proof.iter().zip(&signature).map(|(a, b)| a ^ b).collect();
        if !bool::from(self.mechanism.hash(&client_key).ct_eq(stored_key)) {
            return Err(SaslError::Credentials);
        }
        let own = self.mechanism.hmac(server_key, signed.as_bytes());
        Ok(format!("v={}", BASE64.encode(own)).into_bytes())
    }
}

impl<'a> ClientFirst<'a> {
    /// Reads `n,a=ID,n=NAME,r=NONCE`. Channel binding and delegation tokens are not supported.
    fn read(text: &'a str) -> Option<Self> {
        let (id, bare) = text.strip_prefix("n,")?.split_once(',')?;
        let authorization_id = match id {
            "" => String::new(),
            id => unescape(id.strip_prefix("a=")?)?,
        };
        let mut fields = bare.split(',');
        let name = unescape(fields.next()?.strip_prefix("n=")?)?;
        let nonce = fields.next()?.strip_prefix("r=").filter(|nonce| !nonce.is_empty())?;
        let is_token = fields.any(|field| field == "tokenauth=true");
        (!is_token).then_some(ClientFirst { authorization_id, name, nonce, bare })
    }
}

/// Reads a name in which `,` and `=` are written `=2C` and `=3D`.
fn unescape(name: &str) -> Option<String> {
    let mut parts = name.split('=');
    let mut plain = parts.next()?.to_owned();
    for part in parts {
        let (escape, rest) = part.split_at_checked(2)?;
        plain.push(match escape {
            "2C" => ',',
            "3D" => '=',
            _ => return None,
        });
        plain.push_str(rest);
    }
    Some(plain).filter(|plain| !plain.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The example of RFC 7677.
    #[test]
    fn the_exchange_of_the_rfc_succeeds_and_one_wrong_bit_does_not() {
        let mechanism = ScramMechanism::Sha256;
        let salt = BASE64.decode("W22ZaJ0SNY7soEsUEjb6gQ==").unwrap();
        let find = |name: &str| {
            (name == "user").then(|| ScramCredential::from_password(mechanism, "pencil", salt))
        };
        let first = b"n,,n=user,r=rOprNGfwEbeRWgbNEkqO";
        let nonce = "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0";
        let (challenge, response) = Challenge::begin(mechanism, first, find, nonce).unwrap();
        let expected = "r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096";
        assert_eq!(response, expected.as_bytes());
        let last = "c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,\
                    p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=";
        let proven = challenge.finish(last.as_bytes()).unwrap();
        assert_eq!(proven, b"v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=");
        for wrong in [last.replace("p=dH", "p=eH"), last.replace("k0,", "k1,"), "p=".into()] {
            assert!(challenge.finish(wrong.as_bytes()).is_err(), "{wrong}");
        }
    }

    #[test]
    fn names_may_have_commas() {
        assert_eq!(unescape("a=2Cb=3D"), Some("a,b=".into()));
        assert_eq!(unescape("a=2"), None);
        assert_eq!(unescape("a=2c"), None);
    }
}
