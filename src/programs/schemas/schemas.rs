//! All schemas of a trial: those of its plan, and those that programs register.

use std::sync::Arc;

use retrial_plan::payloads::{Encode, Formats, Part};
use retrial_plan::{Plan, SchemaPlan};

use crate::framing;
use crate::registry::{Registry, Response};
use crate::schema::Schema;

/// A schema with which a simulated producer writes to a topic.
struct Written {
    topic: String,
    part: Part,
    schema: Arc<Schema>,
    message: Vec<usize>,
}

/// The schemas of one trial.
#[derive(Default)]
pub struct Schemas {
    registry: Registry,
    /// True if the plan has a Schema Registry. Keys and values then begin with the id of their schema.
    is_served: bool,
    written: Vec<Written>,
}

impl Schemas {
    /// Registers the `subjects` of the plan's registry. A generator adds those of its producer.
    ///
    /// # Errors
    /// Returns the first subject whose schema is invalid, and why.
    pub fn new(plan: &Plan) -> Result<Self, (String, String)> {
        let service = plan.schema_registry().map(|(_, service)| service);
        let mut schemas = Schemas { is_served: service.is_some(), ..Schemas::default() };
        for (subject, schema) in service.iter().flat_map(|service| &service.subjects) {
            schemas.registry.declare(subject, schema).map_err(|why| (subject.clone(), why))?;
        }
        Ok(schemas)
    }

    /// Returns a key or a value as JSON, or `None` if it has no known schema or does not fit it. Without a registry, the
    /// schemas of the topic's simulated producers are tried.
    pub fn decode(&self, topic: &str, part: Part, bytes: &[u8]) -> Option<String> {
        if self.is_served {
            return self.decode_framed(bytes);
        }
        // A null would pass for a Protobuf message with only defaults.
        let mut candidates = self
            .written
            .iter()
            .filter(|it| it.topic == topic && it.part == part && !bytes.is_empty());
        candidates.find_map(|it| it.schema.decode(&it.message, bytes))
    }

    /// Like [`Schemas::decode`], for bytes from anywhere that begin with the id of their schema.
    pub fn decode_framed(&self, bytes: &[u8]) -> Option<String> {
        let (id, rest) = framing::split_id(bytes).filter(|_| self.is_served)?;
        let schema = self.registry.schema(id)?;
        if !matches!(**schema, Schema::Protobuf(_)) {
            return schema.decode(&[], rest);
        }
        let decoded = framing::split_message(rest).and_then(|(at, rest)| schema.decode(&at, rest));
        // The serializer of kafkajs omits the position of the message.
        decoded.or_else(|| schema.decode(&[0], rest).filter(|_| !rest.is_empty()))
    }

    /// Executes a request to the Schema Registry. `line` is its method and its target: `GET /schemas/ids/1`.
    pub fn respond(&mut self, line: &str, body: &[u8]) -> Response {
        self.registry.respond(line, body)
    }
}

impl Formats for Schemas {
    /// Registers a producer's schema under the subject of `TopicNameStrategy`, and returns its encoder.
    fn encoder(&mut self, topic: &str, part: Part, plan: &SchemaPlan) -> Result<Encode, String> {
        let subject = format!("{topic}-{}", if part == Part::Key { "key" } else { "value" });
        let (id, schema) = self.registry.declare(&subject, plan)?;
        let message = schema.message(plan.message.as_deref());
        let message = message.map_err(|why| format!("{}: {why}", plan.schema))?;
        let header = if self.is_served { framing::header(id, &message) } else { Vec::new() };
        let topic = topic.to_owned();
        self.written.push(Written {
            topic,
            part,
            schema: Arc::clone(&schema),
            message: message.clone(),
        });
        Ok(Box::new(move |text| Ok([&header[..], &schema.encode(&message, text)?].concat())))
    }
}
