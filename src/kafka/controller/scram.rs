//! Credentials of SCRAM users (`ScramControlManager`).

use kafka_protocol::messages::{
    alter_user_scram_credentials_request::ScramCredentialUpsertion,
    alter_user_scram_credentials_response::AlterUserScramCredentialsResult,
};
use retrial_security::{ScramCredential, ScramMechanism};

use super::{
    Controller, ControllerResponse, Effect, Rejection, Request, reject, state::ControllerResult,
    wire,
};
use crate::prelude::*;

const MAX_ITERATIONS: i32 = 16_384;

impl Controller {
    /// Handles AlterUserScramCredentials (KIP-554).
    pub fn handle_alter_scram_credentials(
        &mut self,
        now: Instant,
        request: Request<AlterUserScramCredentialsRequest>,
        effects: &mut Vec<Effect>,
    ) {
        let deletions = request.body.deletions.iter().map(|requested| {
            let record = self.delete_credential(&requested.name, requested.mechanism);
            (&requested.name, record)
        });
        let upsertions = request
            .body
            .upsertions
            .iter()
            .map(|requested| (&requested.name, upsert_credential(requested)));
        let mut by_user: BTreeMap<&StrBytes, Result<MetadataRecord, Rejection>> = BTreeMap::new();
        for (user, record) in deletions.chain(upsertions) {
            match by_user.get_mut(user) {
                None => {
                    by_user.insert(user, record);
                }
                Some(known) if known.is_ok() => {
                    let message = "A user credential cannot be altered twice in the same request";
                    *known = reject(ResponseError::DuplicateResource, message);
                }
                Some(_) => {}
            }
        }
        let mut records = Vec::new();
        let results = by_user.into_iter().map(|(user, outcome)| {
            let result = AlterUserScramCredentialsResult::default().with_user(user.clone());
            match outcome {
                Ok(record) => {
                    records.push(record);
                    result.with_error_message(None)
                }
                Err((code, message)) => result
                    .with_error_code(code.code())
                    .with_error_message(Some(wire::text(message))),
            }
        });
        let results = results.collect();
        let response = AlterUserScramCredentialsResponse::default().with_results(results);
        let response = ControllerResponse::AlterScramCredentials(response);
        self.write_and_reply(now, request.token, ControllerResult { records, response }, effects);
    }

    fn delete_credential(&self, user: &str, mechanism: i8) -> Result<MetadataRecord, Rejection> {
        let mechanism = check_user(user, mechanism)?;
        if self.image.scram_credential(mechanism, user).is_none() {
            let message = "Attempt to delete a user credential that does not exist";
            return reject(ResponseError::ResourceNotFound, message);
        }
        Ok(MetadataRecord::RemoveScramCredential { user: user.to_owned(), mechanism })
    }
}

fn upsert_credential(requested: &ScramCredentialUpsertion) -> Result<MetadataRecord, Rejection> {
    let mechanism = check_user(&requested.name, requested.mechanism)?;
    if requested.iterations < ScramMechanism::MIN_ITERATIONS {
        return reject(ResponseError::UnacceptableCredential, "Too few iterations");
    }
    if requested.iterations > MAX_ITERATIONS {
        return reject(ResponseError::UnacceptableCredential, "Too many iterations");
    }
    let credential = ScramCredential::from_salted_password(
        mechanism,
        &requested.salted_password,
        requested.salt.to_vec(),
        requested.iterations,
    );
    Ok(MetadataRecord::ScramCredential { user: requested.name.to_string(), mechanism, credential })
}

fn check_user(user: &str, mechanism: i8) -> Result<ScramMechanism, Rejection> {
    if user.is_empty() {
        let message = "Username must not be empty";
        return reject(ResponseError::UnacceptableCredential, message);
    }
    match ScramMechanism::from_code(mechanism) {
        Some(mechanism) => Ok(mechanism),
        None => reject(ResponseError::UnsupportedSaslMechanism, "Unknown SCRAM mechanism"),
    }
}
