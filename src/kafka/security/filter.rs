//! Filters of DescribeAcls and DeleteAcls (`AclBindingFilter`).

use crate::acl::{Acl, Operation, PatternType, Permission, ResourceType};

/// The code that means any value in a filter.
const ANY: i8 = 1;
/// `PatternType.MATCH`
const MATCH: i8 = 2;

/// One field of a filter: a specific value, or any.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub enum Choice<T> {
    Any,
    Only(T),
}

impl<T: PartialEq> Choice<T> {
    /// Decodes a request's code, using `one` for specific values; `None` if it is unknown.
    pub fn from_code(code: i8, one: impl Fn(i8) -> Option<T>) -> Option<Self> {
        if code == ANY { Some(Choice::Any) } else { one(code).map(Choice::Only) }
    }

    fn has(&self, value: &T) -> bool {
        match self {
            Choice::Any => true,
            Choice::Only(only) => only == value,
        }
    }
}

/// The pattern types that a filter selects.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub enum PatternChoice {
    Any,
    /// All patterns that match the filter's resource name: literal, wildcard and prefixed.
    Match,
    Only(PatternType),
}

impl PatternChoice {
    /// Decodes a request's code; `None` if it is unknown.
    pub fn from_code(code: i8) -> Option<Self> {
        match code {
            ANY => Some(PatternChoice::Any),
            MATCH => Some(PatternChoice::Match),
            code => PatternType::from_code(code).map(PatternChoice::Only),
        }
    }
}

/// A filter over ACLs (`AclBindingFilter`). A string field that is `None` matches anything.
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct AclFilter {
    pub resource_type: Choice<ResourceType>,
    pub resource_name: Option<String>,
    pub pattern_type: PatternChoice,
    pub principal: Option<String>,
    pub host: Option<String>,
    pub operation: Choice<Operation>,
    pub permission: Choice<Permission>,
}

impl AclFilter {
    /// True if the ACL matches every field of the filter.
    pub fn matches(&self, acl: &Acl) -> bool {
        self.resource_type.has(&acl.resource_type)
            && self.matches_pattern(acl)
            && self.principal.as_ref().is_none_or(|principal| *principal == acl.principal)
            && self.host.as_ref().is_none_or(|host| *host == acl.host)
            && self.operation.has(&acl.operation)
            && self.permission.has(&acl.permission)
    }

    /// `ResourcePatternFilter.matches`
    fn matches_pattern(&self, acl: &Acl) -> bool {
        match (self.pattern_type, self.resource_name.as_deref()) {
            (PatternChoice::Only(wanted), _) if wanted != acl.pattern_type => false,
            (_, None) => true,
            (PatternChoice::Match, Some(name)) => acl.matches_name(name),
            (_, Some(name)) => acl.resource_name == name,
        }
    }
}
