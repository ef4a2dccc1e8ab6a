//! Random ids.

use retrial_log::id_to_text;
use uuid::Uuid;

/// Generates a random id (`Uuid.randomUuid`). Its text form never starts with `-`, which a command line would parse as
/// a flag. Kafka's reserved ids are not version 4 UUIDs, so they cannot occur.
pub(crate) fn random_id(rng: &mut impl rand::Rng) -> Uuid {
    loop {
        let mut bytes = [0; 16];
        rng.fill_bytes(&mut bytes);
        let id = uuid::Builder::from_random_bytes(bytes).into_uuid();
        if !id_to_text(id).starts_with('-') {
            return id;
        }
    }
}
