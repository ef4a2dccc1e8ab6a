//! The schemas that the registry, the simulated producers and the observers of real programs share.

use std::sync::Arc;

use retrial_env::Lock;
use retrial_history::{ProgramEvent, RecordId};
use retrial_plan::payloads::{Generator, Part, shortened};
use retrial_plan::{Plan, ProducerPlan};
use retrial_schemas::{Response, Schemas};

/// The schemas of one trial; cheap to clone.
#[derive(Clone)]
pub struct SharedSchemas(Arc<Lock<Schemas>>);

/// A record's key and value as JSON, as far as they have a schema.
pub struct Decoded {
    key: Option<String>,
    value: Option<String>,
}

impl SharedSchemas {
    /// Returns those that a validated plan begins with.
    pub fn new(plan: &Plan) -> Self {
        let schemas = Schemas::new(plan).expect("the plan's schemas are checked");
        SharedSchemas(Arc::new(Lock::new(schemas)))
    }

    /// Returns the generator of a simulated producer, and registers its schemas.
    pub fn generator(&self, name: &str, plan: &ProducerPlan) -> Generator {
        Generator::new(name, plan, &mut *self.0.lock()).expect("the plan's producers are checked")
    }

    /// Executes a request to the registry.
    pub(crate) fn respond(&self, line: &str, body: &[u8]) -> Response {
        self.0.lock().respond(line, body)
    }

    /// Decodes the key and the value of a record.
    pub fn decode(&self, topic: &str, key: &[u8], value: &[u8]) -> Decoded {
        let schemas = self.0.lock();
        Decoded {
            key: schemas.decode(topic, Part::Key, key),
            value: schemas.decode(topic, Part::Value, value),
        }
    }

    /// Decodes data that begins with the id of its schema.
    pub(crate) fn decode_body(&self, body: &[u8]) -> Option<String> {
        self.0.lock().decode_framed(body)
    }
}

impl Decoded {
    /// Returns the key and the value, each as JSON, or else as it is.
    pub fn or<'d>(&'d self, key: &'d [u8], value: &'d [u8]) -> [&'d [u8]; 2] {
        [(&self.key, key), (&self.value, value)]
            .map(|(json, bytes)| json.as_ref().map_or(bytes, String::as_bytes))
    }

    /// Returns the event that shows the content of a record before it is sent; `None` if nothing was decoded.
    pub fn event(&self, record: &RecordId) -> Option<ProgramEvent> {
        let content = match (&self.key, &self.value) {
            (None, None) => return None,
            (None, Some(value)) => shortened(value),
            (Some(key), None) => format!("key {}", shortened(key)),
            (Some(key), Some(value)) => {
                format!("key {}, value {}", shortened(key), shortened(value))
            }
        };
        Some(ProgramEvent::Serialised { record: record.clone(), content: content.into() })
    }
}
