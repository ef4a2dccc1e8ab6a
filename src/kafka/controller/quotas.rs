//! Client quotas (`ClientQuotaControlManager`).

use std::collections::BTreeMap;

// From `core`, because the determinism rules ban the standard library's networking module.
use core::net::IpAddr;

use kafka_protocol::messages::{
    alter_client_quotas_request::OpData,
    alter_client_quotas_response::{EntityData, EntryData},
};
use retrial_metadata::{
    QuotaEntity, QuotaValue,
    quota_type::{CLIENT_ID, IP, USER},
};

use super::{
    Controller, ControllerResponse, Effect, Rejection, Request, reject, state::ControllerResult,
    wire,
};
use crate::prelude::*;

/// A quota's name and, if it must be an integer, its maximum value and the type name for error messages.
type Quota = (&'static str, Option<(f64, &'static str)>);

/// The quotas of users and client ids.
const CLIENT_QUOTAS: &[Quota] = &[
    ("producer_byte_rate", Some((i64::MAX as f64, "a LONG"))),
    ("consumer_byte_rate", Some((i64::MAX as f64, "a LONG"))),
    ("request_percentage", None),
    ("controller_mutation_rate", None),
];
const IP_QUOTAS: &[Quota] = &[("connection_creation_rate", Some((i32::MAX as f64, "an INT")))];

impl Controller {
    /// Handles AlterClientQuotas. The changes to each entity are applied atomically.
    pub fn handle_alter_client_quotas(
        &mut self,
        now: Instant,
        request: Request<AlterClientQuotasRequest>,
        effects: &mut Vec<Effect>,
    ) {
        let mut records = Vec::new();
        let mut results: BTreeMap<QuotaEntity, Result<(), Rejection>> = BTreeMap::new();
        for requested in &request.body.entries {
            let parts = requested.entity.iter().map(|part| {
                (part.entity_type.to_string(), part.entity_name.as_ref().map(ToString::to_string))
            });
            let entity: QuotaEntity = parts.collect();
            let mut changes = BTreeMap::new();
            let mut changed = requested.ops.iter().map(|op| changes.insert(&op.key, op).is_none());
            let is_repeated = !changed.all(|is_new| is_new) || results.contains_key(&entity);
            let result = if is_repeated {
                // As in Kafka, the first entry's changes are still applied.
                let message = format!("Ignoring duplicate entity {}", format_entity(&entity));
                reject(ResponseError::InvalidRequest, message)
            } else {
                self.alter_quotas(&entity, changes.into_values())
                    .map(|new_records| records.extend(new_records))
            };
            results.insert(entity, result);
        }
        if request.body.validate_only {
            records.clear();
        }
        let entries = results.into_iter().map(|(entity, result)| to_entry(entity, result));
        let response = AlterClientQuotasResponse::default().with_entries(entries.collect());
        let response = ControllerResponse::AlterClientQuotas(response);
        self.write_and_reply(now, request.token, ControllerResult { records, response }, effects);
    }

    fn alter_quotas<'a>(
        &self,
        entity: &QuotaEntity,
        changes: impl Iterator<Item = &'a OpData>,
    ) -> Result<Vec<MetadataRecord>, Rejection> {
        let quotas = quotas_of(entity)?;
        let present = self.image.client_quotas().get(entity);
        let mut records = Vec::new();
        for change in changes {
            let name = change.key.to_string();
            let before = present.and_then(|present| present.get(&name)).copied();
            let after = if change.remove {
                None
            } else {
                check_value(quotas, &name, change.value)?;
                Some(QuotaValue::new(change.value))
            };
            if before != after {
                let entity = entity.clone();
                records.push(MetadataRecord::ClientQuota { entity, name, value: after });
            }
        }
        Ok(records)
    }
}

fn invalid(message: String) -> Rejection {
    (ResponseError::InvalidRequest, message)
}

/// Returns the quotas that the entity may have.
///
/// Departure from Kafka: host names are not resolved.
fn quotas_of(entity: &QuotaEntity) -> Result<&'static [Quota], Rejection> {
    if entity.is_empty() {
        return Err(invalid("Invalid empty client quota entity".into()));
    }
    for (kind, name) in entity {
        if ![USER, CLIENT_ID, IP].contains(&kind.as_str()) {
            return Err(invalid(format!("Unhandled client quota entity type: {kind}")));
        }
        if name.as_deref() == Some("") {
            return Err(invalid(format!("Empty {kind} not supported")));
        }
    }
    match entity.get(IP) {
        None => Ok(CLIENT_QUOTAS),
        Some(_) if entity.len() > 1 => {
            let message = "Invalid quota entity combination, IP entity shouldnot be combined with User or ClientId";
            Err(invalid(message.into()))
        }
        Some(Some(name)) if name.parse::<IpAddr>().is_err() => {
            Err(invalid(format!("{name} is not a valid IP or resolvable host.")))
        }
        Some(_) => Ok(IP_QUOTAS),
    }
}

fn check_value(quotas: &[Quota], name: &str, value: f64) -> Result<(), Rejection> {
    let Some((_, whole)) = quotas.iter().find(|(known, _)| *known == name) else {
        return Err(invalid(format!("Invalid configuration key {name}")));
    };
    if value <= 0.0 {
        return Err(invalid(format!("Quota {name} must be greater than 0")));
    }
    match whole {
        Some((largest, kind)) if value > *largest => {
            Err(invalid(format!("Proposed value for {name} is too large for {kind}.")))
        }
        Some(_) if (value % 1.0).abs() > 1e-6 => {
            Err(invalid(format!("{name} cannot be a fractional value.")))
        }
        _ => Ok(()),
    }
}

/// Formats the entity as Kafka's error messages do.
fn format_entity(entity: &QuotaEntity) -> String {
    let parts =
        entity.iter().map(|(kind, name)| format!("{kind}={}", name.as_deref().unwrap_or("null")));
    format!("ClientQuotaEntity(entries={{{}}})", parts.collect::<Vec<_>>().join(", "))
}

fn to_entry(entity: QuotaEntity, result: Result<(), Rejection>) -> EntryData {
    let parts = entity.into_iter().map(|(kind, name)| {
        EntityData::default()
            .with_entity_type(wire::text(kind))
            .with_entity_name(name.map(wire::text))
    });
    let entry = EntryData::default().with_entity(parts.collect());
    match result {
        Ok(()) => entry.with_error_message(None),
        Err((code, message)) => {
            entry.with_error_code(code.code()).with_error_message(Some(wire::text(message)))
        }
    }
}
