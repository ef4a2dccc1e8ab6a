//! An ACL: an access control entry bound to a resource pattern (`AclBinding`).

use crate::subnet::Subnet;

/// The name of the only resource of type CLUSTER.
pub const CLUSTER_NAME: &str = "kafka-cluster";

/// Defines an enum with the numeric codes that Kafka's requests and metadata records use.
macro_rules! codes {
    ($(#[$doc:meta])* $name:ident { $($variant:ident = $code:literal,)+ }) => {
        $(#[$doc])*
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
        #[allow(missing_docs)]
        pub enum $name {
            $($variant = $code,)+
        }

        impl $name {
            /// Returns the code used in requests and metadata records.
            pub fn code(self) -> i8 {
                self as i8
            }

            /// Returns the value of a code; `None` for ANY, UNKNOWN and codes that Kafka does not have.
            pub fn from_code(code: i8) -> Option<Self> {
                match code {
                    $($code => Some($name::$variant),)+
                    _ => None,
                }
            }
        }
    };
}

codes! {
    ResourceType {
        Topic = 2,
        Group = 3,
        Cluster = 4,
        TransactionalId = 5,
        DelegationToken = 6,
        User = 7,
    }
}

codes! {
    PatternType {
        Literal = 3,
        Prefixed = 4,
    }
}

codes! {
    /// `AclOperation`
    Operation {
        All = 2,
        Read = 3,
        Write = 4,
        Create = 5,
        Delete = 6,
        Alter = 7,
        Describe = 8,
        ClusterAction = 9,
        DescribeConfigs = 10,
        AlterConfigs = 11,
        IdempotentWrite = 12,
        CreateTokens = 13,
        DescribeTokens = 14,
        TwoPhaseCommit = 15,
    }
}

codes! {
    /// `AclPermissionType`
    Permission {
        Deny = 2,
        Allow = 3,
    }
}

/// The resource name or host that matches everything.
pub(crate) const WILDCARD: &str = "*";
const EVERY_USER: &str = "User:*";

/// Allows or denies an operation on the resources that match a pattern.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
#[allow(missing_docs)]
pub struct Acl {
    pub resource_type: ResourceType,
    pub resource_name: String,
    pub pattern_type: PatternType,
    /// `User:alice`, or `User:*` for every user.
    pub principal: String,
    /// An IP address, a subnet, or `*`.
    pub host: String,
    pub operation: Operation,
    pub permission: Permission,
}

impl Acl {
    /// True if the resource pattern matches this name. The resource type is not compared.
    pub fn matches_name(&self, name: &str) -> bool {
        match self.pattern_type {
            PatternType::Literal => self.resource_name == name || self.resource_name == WILDCARD,
            PatternType::Prefixed => name.starts_with(&self.resource_name),
        }
    }

    /// True if the ACL's principal and host match.
    pub fn matches_client(&self, principal: &str, host: &str) -> bool {
        (self.principal == principal || self.principal == EVERY_USER)
            && (self.host == host
                || self.host == WILDCARD
                || Subnet::parse(&self.host).is_some_and(|it| it.contains(host)))
    }

    /// True if the ACL applies to the operation. An ALLOW can imply other operations, such as DESCRIBE for READ, but a
    /// DENY implies none (`StandardAuthorizerData.findResult`).
    pub fn covers(&self, operation: Operation) -> bool {
        use Operation as O;
        if self.operation == operation || self.operation == O::All {
            return true;
        }
        self.permission == Permission::Allow
            && match operation {
                O::Describe => {
                    matches!(self.operation, O::Read | O::Write | O::Delete | O::Alter)
                }
                O::DescribeConfigs => self.operation == O::AlterConfigs,
                _ => false,
            }
    }
}
