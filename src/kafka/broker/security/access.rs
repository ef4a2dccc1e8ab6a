//! Authorization of requests (`AuthHelper`).

use retrial_security::{Authorizer, CLUSTER_NAME, Operation, ResourceType};

use crate::prelude::*;

/// A resource that ACLs protect.
#[derive(Clone, Copy, Debug)]
pub enum Resource<'a> {
    Cluster,
    Topic(&'a str),
    Group(&'a str),
    TransactionalId(&'a str),
}

impl<'a> Resource<'a> {
    fn key(self) -> (ResourceType, &'a str) {
        match self {
            Resource::Cluster => (ResourceType::Cluster, CLUSTER_NAME),
            Resource::Topic(name) => (ResourceType::Topic, name),
            Resource::Group(name) => (ResourceType::Group, name),
            Resource::TransactionalId(name) => (ResourceType::TransactionalId, name),
        }
    }

    /// Returns the authorization error for this resource type.
    fn authorization_error(self) -> ResponseError {
        match self {
            Resource::Cluster => ResponseError::ClusterAuthorizationFailed,
            Resource::Topic(_) => ResponseError::TopicAuthorizationFailed,
            Resource::Group(_) => ResponseError::GroupAuthorizationFailed,
            Resource::TransactionalId(_) => ResponseError::TransactionalIdAuthorizationFailed,
        }
    }
}

/// The authorization context of one request.
pub enum Access<'a> {
    /// Other nodes, and all clients if there is no authorizer.
    Full,
    Limited {
        authorizer: &'a Authorizer,
        image: Arc<Image>,
        requester: &'a Requester,
    },
}

impl Access<'_> {
    /// Authorizes an operation on a resource. Fails with the resource type's authorization error.
    pub fn check(&self, operation: Operation, resource: Resource<'_>) -> Result<(), ResponseError> {
        match self {
            Access::Full => Ok(()),
            Access::Limited { authorizer, image, requester } => {
                let is_allowed =
                    authorizer.allows(image.acls(), requester, operation, resource.key());
                if is_allowed {
                    return Ok(());
                }
                tracing::debug!(user = %requester.principal, host = requester.host, ?operation, ?resource, "denied");
                Err(resource.authorization_error())
            }
        }
    }

    pub fn allows(&self, operation: Operation, resource: Resource<'_>) -> bool {
        self.check(operation, resource).is_ok()
    }

    /// True if the operation may be allowed on some topic.
    pub fn allows_on_any_topic(&self, operation: Operation) -> bool {
        match self {
            Access::Full => true,
            Access::Limited { authorizer, image, requester } => {
                authorizer.allows_any(image.acls(), requester, operation, ResourceType::Topic)
            }
        }
    }

    /// Returns the allowed subset of the operations in `all`. Both are `authorized_operations` bit fields.
    pub fn operations(&self, all: i32, resource: Resource<'_>) -> i32 {
        if let Access::Full = self {
            return all;
        }
        let allowed = (0..31_i8).filter(|code| {
            let operation = Operation::from_code(*code).filter(|_| all & (1 << code) != 0);
            operation.is_some_and(|operation| self.allows(operation, resource))
        });
        allowed.fold(0, |allowed, code| allowed | 1 << code)
    }
}
