//! Replaces the names of files in the tree with their contents.
//!
//! A plan therefore needs no other file, and neither do the traces and shrunk scenarios that contain it.
#![allow(clippy::disallowed_methods, reason = "files are read before any trial")]

use std::{fs::File, io::Read as _, path::Path};

use retrial_types::SortedMap;

use super::problem::{Findings, Place};
use super::tree::{Node, Table, Value};

/// The most bytes that files may add to a plan. It leaves room for the rest in a scenario file that contains them.
pub(super) const MAX_EMBEDDED_BYTES: usize = 768 << 10;

/// Where the samples of each producer came from: the file, and the line number of each.
pub(super) type SampleLines = SortedMap<String, (String, Vec<usize>)>;

/// Embeds the files that the tree names. They are relative to `directory`. A key whose file cannot be read is removed.
pub(super) fn embed(root: &mut Table, directory: &Path, found: &mut Findings) -> SampleLines {
    let mut lines = SampleLines::new();
    for (name, header, producer) in root.named_mut("producers") {
        if producer.get("program").is_some() {
            continue;
        }
        if let Some(origin) = samples(producer, header, directory, found) {
            lines.insert(name.to_owned(), origin);
        }
    }
    lines
}

/// Replaces the name of a sample file with as many of its lines as the producer sends.
fn samples(
    producer: &mut Table,
    header: Place,
    directory: &Path,
    found: &mut Findings,
) -> Option<(String, Vec<usize>)> {
    let file = producer.text("samples")?.to_owned();
    let wanted = producer.integer("records").and_then(|records| usize::try_from(records).ok());
    let node = &mut producer.entry_mut("samples")?.node;
    let place = node.place;
    match lines(directory, &file, wanted.unwrap_or(usize::MAX).max(1)) {
        Ok(lines) => {
            let (numbers, texts): (_, Vec<_>) = lines.into_iter().unzip();
            let nodes = texts.into_iter().map(|text| Node { value: Value::Text(text), place });
            node.value = Value::List(nodes.collect());
            Some((file, numbers))
        }
        Err(why) => {
            found.add(place, why);
            // Further errors would only follow from this one.
            for key in
                ["samples", "key", "key-format", "value", "value-format", "headers", "timestamp"]
            {
                producer.take(key);
            }
            producer.fill("records", header, Value::Integer(0));
            None
        }
    }
}

/// Returns the first `wanted` lines of a file that are not blank, each with its number.
fn lines(directory: &Path, file: &str, wanted: usize) -> Result<Vec<(usize, String)>, String> {
    let bytes = read(directory, file)?;
    let is_cut = bytes.len() > MAX_EMBEDDED_BYTES;
    let lines = (1..).zip(bytes.split_inclusive(|byte| *byte == b'\n'));
    let lines = lines.filter(|(_, line)| !line.trim_ascii().is_empty());
    let lines = lines.filter(|(_, line)| !is_cut || line.ends_with(b"\n")).take(wanted);
    let lines = lines.map(|(number, line)| match str::from_utf8(line) {
        Ok(text) => Ok((number, text.trim_end_matches(['\r', '\n']).to_owned())),
        Err(_) => Err(format!(
            "{file}:{number}: the line is not UTF-8; write binary samples in Base64, with value-format = \"base64\""
        )),
    });
    let lines: Vec<_> = lines.collect::<Result<_, _>>()?;
    match lines.len() {
        read if is_cut && read < wanted => Err(format!(
            "{file} is too large: {MAX_EMBEDDED_BYTES} bytes are allowed, which hold {read} of its lines; set `records` to send fewer"
        )),
        0 => Err(format!("{file} is empty")),
        _ => Ok(lines),
    }
}

/// Reads a file without its byte-order mark, up to a few bytes beyond [`MAX_EMBEDDED_BYTES`].
///
/// A scenario may come from anybody, and what it reads ends up in reports, so the file must be below its directory.
fn read(directory: &Path, file: &str) -> Result<Vec<u8>, String> {
    const MARK: &[u8] = "\u{feff}".as_bytes();
    let failed = |error: std::io::Error| format!("cannot read {file}: {error}");
    let path = directory.join(file).canonicalize().map_err(failed)?;
    if !path.starts_with(directory.canonicalize().map_err(failed)?) {
        return Err(format!("cannot read {file}: it is outside the scenario's directory"));
    }
    if !path.is_file() {
        return Err(format!("cannot read {file}: it is not a regular file"));
    }
    let mut bytes = Vec::new();
    let limit = (MARK.len() + MAX_EMBEDDED_BYTES + 1) as u64;
    File::open(path).and_then(|it| it.take(limit).read_to_end(&mut bytes)).map_err(failed)?;
    Ok(bytes.strip_prefix(MARK).unwrap_or(&bytes).to_vec())
}
