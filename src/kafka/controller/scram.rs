//! Credentials of SCRAM users (`ScramControlManager`).

use kafka_protocol::messages::{
    alter_user_scram_credentials_request::ScramCredentialUpsertion,
    alter_user_scram_credentials_response::AlterUserScramCredentialsResult,
};
use retrial_security::{ScramCredential, ScramMechanism};

use super::{
    Controller, ControllerResponse, Effect, Refusal, Request, refuse, state::Decision, wire,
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
        let deletions = request.body.deletions.iter().map(|asked| {
            let record = self.delete_credential(&asked.name, asked.mechanism);
            (&asked.name, record)
        });
        let upsertions =
            request.body.upsertions.iter().map(|asked| (&asked.name, upsert_credential(asked)));
        let mut by_user: BTreeMap<&StrBytes, Result<MetadataRecord, Refusal>> = BTreeMap::new();
        for (user, record) in deletions.chain(upsertions) {
            match by_user.get_mut(user) {
                None => {
                    by_user.insert(user, record);
                }
                Some(known) if known.is_ok() => {
                    let message = "A user credential cannot be altered twice in the same request";
                    *known = refuse(ResponseError::DuplicateResource, message);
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
        self.decide(now, request.token, Decision { records, response }, effects);
    }

    fn delete_credential(&self, user: &str, mechanism: i8) -> Result<MetadataRecord, Refusal> {
        let mechanism = check_user(user, mechanism)?;
        if self.image.scram_credential(mechanism, user).is_none() {
            let message = "Attempt to delete a user credential that does not exist";
            return refuse(ResponseError::ResourceNotFound, message);
        }
        Ok(MetadataRecord::RemoveScramCredential { user: user.to_owned(), mechanism })
    }
}

fn upsert_credential(asked: &ScramCredentialUpsertion) -> Result<MetadataRecord, Refusal> {
    let mechanism = check_user(&asked.name, asked.mechanism)?;
    if asked.iterations < ScramMechanism::MIN_ITERATIONS {
        return refuse(ResponseError::UnacceptableCredential, "Too few iterations");
    }
    if asked.iterations > MAX_ITERATIONS {
        return refuse(ResponseError::UnacceptableCredential, "Too many iterations");
    }
    let credential = ScramCredential::from_salted_password(
        mechanism,
        &asked.salted_password,
        asked.salt.to_vec(),
        asked.iterations,
    );
    Ok(MetadataRecord::ScramCredential { user: asked.name.to_string(), mechanism, credential })
}

fn check_user(user: &str, mechanism: i8) -> Result<ScramMechanism, Refusal> {
    if user.is_empty() {
        let message = "Username must not be empty";
        return refuse(ResponseError::UnacceptableCredential, message);
    }
    match ScramMechanism::from_code(mechanism) {
        Some(mechanism) => Ok(mechanism),
        None => refuse(ResponseError::UnsupportedSaslMechanism, "Unknown SCRAM mechanism"),
    }
}
