//! What the records of simulated producers contain.
//!
//! A [`Generator`] makes them from a producer's templates and samples. Nothing here reads a file, a clock or a random number:
//! the plan has the contents of all files, and the caller supplies the time.

mod encoder;
mod generator;
mod placeholder;
mod unusual;

use serde_json::Value;

pub use generator::{Generated, Generator, Invalid};
pub use placeholder::{render, rendered_bytes, unknown_placeholder};
pub use unusual::most_unusual_bytes;

use crate::SchemaPlan;

/// The part of a record that a schema describes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub enum Part {
    Key,
    Value,
}

/// Turns the text of a key or a value into bytes, or says why it does not fit.
pub type Encode = Box<dyn Fn(&str) -> Result<Vec<u8>, String> + Send + Sync>;

/// Provides the formats that need a schema.
pub trait Formats {
    /// Returns the encoder for the keys or the values of a topic.
    ///
    /// # Errors
    /// Fails if the schema is invalid.
    fn encoder(&mut self, topic: &str, part: Part, schema: &SchemaPlan) -> Result<Encode, String>;
}

/// Knows no schema language.
pub struct NoSchemas;

impl Formats for NoSchemas {
    fn encoder(&mut self, _: &str, _: Part, schema: &SchemaPlan) -> Result<Encode, String> {
        Err(format!("{}: this build has no schema languages", schema.schema))
    }
}

/// The most characters of a text that a message or an event quotes.
const MAX_QUOTED_CHARS: usize = 200;

/// Cuts a text down to what a message or an event may quote.
pub fn shortened(text: &str) -> String {
    crate::shortened(text, MAX_QUOTED_CHARS)
}

/// Parses the text of one key, value or sample.
pub fn parse_value(text: &str) -> Result<Value, String> {
    serde_json::from_str(text).map_err(|error| {
        // The line within the text would be mistaken for that of the sample file.
        let why = error.to_string().replace(" at line 1 column ", " at column ");
        format!("`{}` is not JSON: {why}", shortened(text))
    })
}
