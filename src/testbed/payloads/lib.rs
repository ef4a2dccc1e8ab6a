//! What the records of a trial contain.
//!
//! A [`Generator`] makes the records of one simulated producer. Nothing here reads a file, a clock or a random number:
//! the plan has the contents of all files, and the caller supplies the time.
//!
//! | module | contents |
//! |---|---|
//! | `generator` | makes a record from a producer's templates and samples |
//! | `placeholder` | the placeholders of those templates |
//! | `encoder` | turns the text of a key or a value into bytes |

mod encoder;
mod generator;
mod placeholder;
#[cfg(test)]
mod tests;

pub use generator::{Generated, Generator, Invalid};
pub use placeholder::{render, unknown_placeholder};

/// The most characters of a text that a message quotes.
const MAX_QUOTED_CHARS: usize = 200;

/// Cuts a text down to what a message may quote.
fn shortened(text: &str) -> String {
    match text.char_indices().nth(MAX_QUOTED_CHARS) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}
