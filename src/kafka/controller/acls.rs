//! Access control lists (`AclControlManager`, `AclApis`).

use kafka_protocol::messages::{
    create_acls_request::AclCreation,
    create_acls_response::AclCreationResult,
    delete_acls_request::DeleteAclsFilter,
    delete_acls_response::{DeleteAclsFilterResult, DeleteAclsMatchingAcl},
};
use retrial_metadata::METADATA_VERSION;
use retrial_security::{
    Acl, AclFilter, CLUSTER_NAME, Choice, Operation, PatternChoice, PatternType, Permission,
    ResourceType, Subnet,
};

use super::{
    Controller, ControllerResponse, Effect, RandomSeed, Rejection, Request, reject,
    state::ControllerResult, topics::generate_id, wire,
};
use crate::prelude::*;

/// Maximum number of records that one request may write (`QuorumController.MAX_RECORDS_PER_USER_OP`).
const MAX_RECORDS: usize = 10_000;
/// The lowest `metadata.version` level at which an ACL's host may be a CIDR subnet.
const SUBNETS_SINCE: i16 = 32;

impl Controller {
    /// Handles CreateAcls.
    pub fn handle_create_acls(
        &mut self,
        now: Instant,
        request: Request<CreateAclsRequest>,
        seed: RandomSeed,
        effects: &mut Vec<Effect>,
    ) {
        let mut random = seed.stream();
        let mut records = Vec::new();
        // ACLs added by this request, which are not in the image yet.
        let mut new: Vec<Acl> = Vec::new();
        let results = request.body.creations.iter().map(|creation| {
            let result = AclCreationResult::default();
            match acl(creation).and_then(|acl| self.check_host(&acl.host).map(|()| acl)) {
                Ok(_) if records.len() == MAX_RECORDS => {
                    rejected(result, ResponseError::PolicyViolation, too_many())
                }
                Ok(acl) => {
                    if !self.image.acls().contains(&acl) && !new.contains(&acl) {
                        new.push(acl.clone());
                        records.push(MetadataRecord::Acl { id: generate_id(&mut random), acl });
                    }
                    result
                }
                Err((code, message)) => rejected(result, code, message),
            }
        });
        let response = CreateAclsResponse::default().with_results(results.collect());
        let response = ControllerResponse::CreateAcls(response);
        self.write_and_reply(now, request.token, ControllerResult { records, response }, effects);
    }

    /// Checks the host of a new entry (`AclControlManager.validateHostPattern`).
    fn check_host(&self, host: &str) -> Result<(), Rejection> {
        let level = self.image.features().get(METADATA_VERSION).copied().unwrap_or_default();
        if host.is_empty() {
            reject(ResponseError::InvalidRequest, "Host pattern cannot be null or empty")
        } else if !host.contains('/') {
            Ok(())
        } else if level < SUBNETS_SINCE {
            let message =
                "CIDR-based ACL host patterns require metadata version 4.4-IV1 or higher.";
            reject(ResponseError::UnsupportedVersion, message)
        } else if Subnet::parse(host).is_none() {
            reject(ResponseError::InvalidRequest, format!("Invalid CIDR notation '{host}'"))
        } else {
            Ok(())
        }
    }

    /// Handles DeleteAcls. The response lists the ACLs that each filter removed.
    pub fn handle_delete_acls(
        &mut self,
        now: Instant,
        request: Request<DeleteAclsRequest>,
        effects: &mut Vec<Effect>,
    ) {
        // Two filters may match the same ACL.
        let mut removed: SortedMap<Uuid, MetadataRecord> = SortedMap::new();
        let results = request.body.filters.iter().map(|requested| {
            let result = DeleteAclsFilterResult::default();
            match self.remove_matching(requested, &mut removed) {
                Ok(matching) => result.with_error_message(None).with_matching_acls(matching),
                Err((code, message)) => result
                    .with_error_code(code.code())
                    .with_error_message(Some(wire::text(message))),
            }
        });
        let response = DeleteAclsResponse::default().with_filter_results(results.collect());
        let records = removed.into_values().collect();
        let response = ControllerResponse::DeleteAcls(response);
        self.write_and_reply(now, request.token, ControllerResult { records, response }, effects);
    }

    /// Adds removal records for the ACLs that match one filter, and returns these ACLs.
    fn remove_matching(
        &self,
        requested: &DeleteAclsFilter,
        removed: &mut SortedMap<Uuid, MetadataRecord>,
    ) -> Result<Vec<DeleteAclsMatchingAcl>, Rejection> {
        let filter = filter(requested)?;
        let found: Vec<_> = self.image.acls().matching(&filter).collect();
        if removed.len() + found.len() > MAX_RECORDS {
            return reject(ResponseError::PolicyViolation, too_many());
        }
        removed.extend(found.iter().map(|(id, _)| (*id, MetadataRecord::RemoveAcl { id: *id })));
        Ok(found.into_iter().map(|(_, acl)| deleted(acl)).collect())
    }
}

fn too_many() -> String {
    format!("Cannot change more than {MAX_RECORDS} acls in a single request.")
}

fn rejected(result: AclCreationResult, code: ResponseError, message: String) -> AclCreationResult {
    result.with_error_code(code.code()).with_error_message(Some(wire::text(message)))
}

/// Validates an entry of CreateAcls (`AclControlManager.validateNewAcl`).
fn acl(creation: &AclCreation) -> Result<Acl, Rejection> {
    let acl = Acl {
        resource_type: ResourceType::from_code(creation.resource_type)
            .ok_or_else(|| invalid_code("resourceType", creation.resource_type))?,
        resource_name: creation.resource_name.to_string(),
        pattern_type: PatternType::from_code(creation.resource_pattern_type)
            .ok_or_else(|| invalid_code("patternType", creation.resource_pattern_type))?,
        principal: creation.principal.to_string(),
        host: creation.host.to_string(),
        operation: Operation::from_code(creation.operation)
            .ok_or_else(|| invalid_code("operation", creation.operation))?,
        permission: Permission::from_code(creation.permission_type)
            .ok_or_else(|| invalid_code("permissionType", creation.permission_type))?,
    };
    if acl.resource_type == ResourceType::Cluster && acl.resource_name != CLUSTER_NAME {
        let message = format!("The only valid name for the CLUSTER resource is {CLUSTER_NAME}");
        return reject(ResponseError::InvalidRequest, message);
    }
    if acl.resource_name.is_empty() {
        return reject(ResponseError::InvalidRequest, "Invalid empty resource name");
    }
    if !acl.principal.contains(':') {
        let message = format!(
            "Could not parse principal from `{}` (no colon is present separating the principal type from the \
             principal name)",
            acl.principal
        );
        return reject(ResponseError::InvalidRequest, message);
    }
    Ok(acl)
}

fn invalid_code(what: &str, code: i8) -> Rejection {
    (ResponseError::InvalidRequest, format!("Invalid {what} {code}"))
}

/// Validates a filter of DeleteAcls (`AclControlManager.validateFilter`).
fn filter(requested: &DeleteAclsFilter) -> Result<AclFilter, Rejection> {
    Ok(AclFilter {
        resource_type: Choice::from_code(requested.resource_type_filter, ResourceType::from_code)
            .ok_or_else(|| unknown("patternFilter"))?,
        resource_name: requested.resource_name_filter.as_ref().map(ToString::to_string),
        pattern_type: PatternChoice::from_code(requested.pattern_type_filter)
            .ok_or_else(|| unknown("patternFilter"))?,
        principal: requested.principal_filter.as_ref().map(ToString::to_string),
        host: requested.host_filter.as_ref().map(ToString::to_string),
        operation: Choice::from_code(requested.operation, Operation::from_code)
            .ok_or_else(|| unknown("entryFilter"))?,
        permission: Choice::from_code(requested.permission_type, Permission::from_code)
            .ok_or_else(|| unknown("entryFilter"))?,
    })
}

fn unknown(what: &str) -> Rejection {
    (ResponseError::InvalidRequest, format!("Unknown {what}."))
}

fn deleted(acl: &Acl) -> DeleteAclsMatchingAcl {
    DeleteAclsMatchingAcl::default()
        .with_error_message(None)
        .with_resource_type(acl.resource_type.code())
        .with_resource_name(wire::text(&acl.resource_name))
        .with_pattern_type(acl.pattern_type.code())
        .with_principal(wire::text(&acl.principal))
        .with_host(wire::text(&acl.host))
        .with_operation(acl.operation.code())
        .with_permission_type(acl.permission.code())
}
