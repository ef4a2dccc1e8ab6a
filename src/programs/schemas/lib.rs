//! Avro, Protobuf and JSON Schema.
//!
//! [`Schemas`] answers the requests to a Schema Registry, and encodes and decodes the keys and values that have a schema.
//!
//! | module | contents |
//! |---|---|
//! | `schema` | Avro, Protobuf and JSON Schema: parsing, compatibility, and values to and from JSON |
//! | `framing` | Confluent's wire format |
//! | `registry` | the state and the REST API of the Schema Registry |
//! | `schemas` | the schemas of one trial |

mod framing;
mod registry;
mod schema;
mod schemas;
#[cfg(test)]
mod tests;

pub use registry::Response;
pub use schema::imports;
pub use schemas::Schemas;

use retrial_plan::payloads::shortened;
