//! The languages that a scenario may embed: schemas and SQL. Their parsers come with the support for real programs.
//!
//! Without them, those parts of a file are not checked. Such a build cannot run the file either, and says so.

use std::sync::OnceLock;

use retrial_plan::{Plan, SchemaType, payloads::Formats};

/// Parses the schemas and queries in scenario files.
pub trait Languages: Sync {
    /// Returns the formats of a plan's producers, and the first invalid subject of its Schema Registry with the reason.
    fn formats(&self, plan: &Plan) -> (Box<dyn Formats>, Option<(String, String)>);
    /// Returns the names of the files that a schema refers to.
    fn imports(&self, kind: SchemaType, schema: &str) -> Vec<String>;
    /// Returns why SQLite rejects a query, if it does.
    fn sqlite_error(&self, query: &str) -> Option<String>;
}

/// The parsers of this process, if it has any.
pub static LANGUAGES: OnceLock<&dyn Languages> = OnceLock::new();
