//! Renders record batches as text, from responses and from disk.

use bytes::Bytes;
use retrial_protocol::batch::{Batch, Batches, EndTransactionMarker};

use super::names::Names;

/// Returns a line for each batch, with its records.
pub fn describe(bytes: Bytes, names: &mut Names) -> Vec<String> {
    let mut lines = Vec::new();
    for batch in Batches::new(bytes) {
        match batch {
            Ok(batch) => {
                let line = line(&batch, names);
                lines.push(names.within(&line));
            }
            Err(error) => lines.push(format!("unreadable: {error}")),
        }
    }
    lines
}

fn line(batch: &Batch, names: &mut Names) -> String {
    let header = &batch.header;
    let mut line = format!("{}..={}", header.base_offset, header.last_offset());
    if let Err(error) = batch.check_crc() {
        line += &format!(" ({error})");
    }
    line += &format!(" epoch {}", header.leader_epoch);
    line += &format!(" {}", header.attributes.compression().map_or("unknown codec", |c| c.name()));
    if header.attributes.is_transactional() {
        line += " transactional";
    }
    if header.has_producer_id() {
        let producer = names.name("producer", &header.producer_id.to_string());
        line += &format!(" {producer}/{} at {}", header.producer_epoch, header.base_sequence);
    }
    if let Ok(Some(marker)) = EndTransactionMarker::read(batch) {
        return format!("{line}: {marker:?}");
    }
    match batch.records() {
        Err(error) => line += &format!(": {error}"),
        Ok(records) => {
            for record in records {
                let text = |part: &Option<Bytes>| {
                    part.as_ref()
                        .map_or("null".into(), |part| short(&part.escape_ascii().to_string()))
                };
                line += &match record {
                    Err(error) => format!("; {error}"),
                    Ok(record) => {
                        let [key, value] = [&record.key, &record.value].map(text);
                        format!("; {}@{} {key}={value}", record.offset, record.timestamp)
                    }
                };
            }
        }
    }
    line
}

fn short(text: &str) -> String {
    if text.len() <= 20 { text.into() } else { format!("{}.. ({})", &text[..10], text.len()) }
}
