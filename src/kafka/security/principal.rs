//! The identity under which a client is authorized (`KafkaPrincipal`).

use std::{fmt, sync::Arc};

const USER: &str = "User:";

/// A user, in the form used by ACLs: `User:alice`.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Principal(Arc<str>);

impl Principal {
    /// Returns the principal `User:{name}`.
    pub fn user(name: &str) -> Self {
        Principal(format!("{USER}{name}").into())
    }

    /// Returns the principal of an unauthenticated client.
    pub fn anonymous() -> Self {
        Principal::user("ANONYMOUS")
    }

    /// Returns the type and the name, as in `User:alice`.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns the name without its type.
    pub fn name(&self) -> &str {
        &self.0[USER.len()..]
    }
}

impl fmt::Display for Principal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}
