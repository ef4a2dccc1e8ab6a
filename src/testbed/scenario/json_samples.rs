//! Splits a file of JSON into samples, however it is laid out.

use serde_json::value::RawValue;

/// The size limit of a file of samples.
pub const MAX_SAMPLE_FILE_BYTES: u64 = 64 << 20;

/// Returns the values of JSON Lines, of pretty-printed JSON or of one array. Each is on one line, and comes with the number of
/// the line on which it began. Its numbers and the order of its fields are as written.
///
/// # Errors
/// Gives the line and the column at which the text is no JSON.
pub fn json_samples(file: &str, text: &str) -> Result<Vec<(usize, String)>, String> {
    let invalid =
        |error: serde_json::Error| format!("{file}:{}: this is not JSON: {error}", error.line());
    let documents = serde_json::Deserializer::from_str(text).into_iter::<&RawValue>();
    let mut values = documents.collect::<Result<Vec<_>, _>>().map_err(invalid)?;
    if let [only] = values[..]
        && only.get().starts_with('[')
    {
        values = serde_json::from_str(text).map_err(invalid)?;
    }
    let (mut line, mut counted) = (1, 0);
    let samples = values.into_iter().map(|value| {
        let start = value.get().as_ptr().addr() - text.as_ptr().addr();
        line += text[counted..start].matches('\n').count();
        counted = start;
        // A string of JSON has no line break.
        (line, value.get().lines().map(str::trim).collect())
    });
    Ok(samples.collect())
}
