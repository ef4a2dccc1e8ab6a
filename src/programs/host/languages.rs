//! Parses the schemas and queries in scenario files.

use retrial_plan::{Plan, SchemaType, payloads::Formats};
use retrial_scenario::Languages;
use retrial_schemas::Schemas;

pub(crate) struct Parsers;

impl Languages for Parsers {
    fn formats(&self, plan: &Plan) -> (Box<dyn Formats>, Option<(String, String)>) {
        match Schemas::new(plan) {
            Ok(schemas) => (Box::new(schemas), None),
            Err(invalid) => (Box::<Schemas>::default(), Some(invalid)),
        }
    }

    fn imports(&self, kind: SchemaType, schema: &str) -> Vec<String> {
        retrial_schemas::imports(kind, schema)
    }

    fn sqlite_error(&self, query: &str) -> Option<String> {
        retrial_sinks::sqlite_query::check(query).err().map(|error| error.to_string())
    }
}
