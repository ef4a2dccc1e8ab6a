//! Replaces the names of files in the tree with their contents.
//!
//! A plan therefore needs no other file, and neither do the traces and shrunk scenarios that contain it.

use std::path::{Path, PathBuf};

use retrial_plan::SchemaType;
use retrial_types::SortedMap;

use super::json_samples::{MAX_SAMPLE_FILE_BYTES, json_samples};
use super::problem::{Findings, Place};
use super::tree::{Node, Table, Value};
use super::user_files::{decode, decode_lossy, read_head};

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
        producer.entries.retain_mut(|entry| {
            !entry.key.ends_with("-format") || schema(&mut entry.node, directory, found)
        });
    }
    for (.., service) in root.named_mut("services") {
        if let Some(subjects) = service.table_mut("subjects") {
            subjects.entries.retain_mut(|entry| schema(&mut entry.node, directory, found));
        }
    }
    lines
}

/// If the node names a schema, makes it a table with the contents of its `files`. Returns false if one cannot be read.
fn schema(node: &mut Node, directory: &Path, found: &mut Findings) -> bool {
    let place = node.place;
    let mut table = match &node.value {
        Value::Table(table) => table.clone(),
        _ => Table::default(),
    };
    if let Value::Text(_) = node.value {
        table.fill("schema", place, node.value.clone());
    }
    // `read` reports all that is not a schema.
    let Some(main) = table.text("schema").map(str::to_owned) else { return true };
    let Some(kind) = SchemaType::of_file(&main) else { return true };
    table.fill("files", place, Value::Table(Table::default()));
    let Some(files) = table.table_mut("files") else { return true };
    let mut open = vec![(main.clone(), PathBuf::from(main))];
    while let Some((name, path)) = open.pop() {
        if files.get(&name).is_some() {
            continue;
        }
        let text = match schema_text(directory, &path.to_string_lossy(), files) {
            Ok(text) => text,
            Err(why) => {
                found.add(place, why);
                return false;
            }
        };
        // An import that is nowhere is either built in, or reported with its line when the schema is parsed.
        let imports = crate::LANGUAGES.get().map(|languages| languages.imports(kind, &text));
        open.extend(imports.into_iter().flatten().filter_map(|import| {
            let mut places = path.ancestors().skip(1).map(|root| root.join(&import));
            // Whether a file exists elsewhere is none of the scenario's business.
            let is_inside = |file: &PathBuf| {
                let [file, directory] =
                    [&directory.join(file), &directory.join(".")].map(|it| it.canonicalize().ok());
                file.zip(directory).is_some_and(|(file, directory)| file.starts_with(directory))
            };
            places.find(is_inside).map(|path| (import.clone(), path))
        }));
        files.fill(&name, place, Value::Text(text));
    }
    node.value = Value::Table(table);
    true
}

/// Reads a file of a schema, which has the files `others` already.
fn schema_text(directory: &Path, file: &str, others: &Table) -> Result<String, String> {
    let bytes = read(directory, file)?;
    let texts = others.entries.iter().filter_map(|entry| others.text(&entry.key));
    if bytes.len() + texts.map(str::len).sum::<usize>() > MAX_EMBEDDED_BYTES {
        return Err(format!("{file} is too large: a schema may have {MAX_EMBEDDED_BYTES} bytes"));
    }
    decode(file.as_ref(), &bytes).map_err(|error| error.to_string())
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

/// Returns the first `wanted` samples of a file, each with the number of its line.
fn lines(directory: &Path, file: &str, wanted: usize) -> Result<Vec<(usize, String)>, String> {
    let bytes = read(directory, file)?;
    let text = decode_lossy(&bytes);
    let lines = (1..).zip(text.lines()).filter(|(_, line)| !line.trim().is_empty());
    let mut lines = Vec::from_iter(lines.map(|(number, line)| (number, line.to_owned())));
    // Other lines need not be JSON, since they may have placeholders or be malformed on purpose.
    if lines.first().is_some_and(|(_, line)| ["{", "[", "[{"].contains(&line.trim())) {
        lines = json_samples(file, &text)?;
    }
    let first_unused = lines.get(wanted).map_or(usize::MAX, |(number, _)| *number);
    if let Some(error) = decode(file.as_ref(), &bytes).err().filter(|it| it.line < first_unused) {
        return Err(format!(
            "{error}, and write binary samples in Base64, with value-format = \"base64\""
        ));
    }
    lines.truncate(wanted);
    let mut room = MAX_EMBEDDED_BYTES;
    let fits = |(_, line): &&(usize, String)| {
        room.checked_sub(line.len() + 1).inspect(|left| room = *left).is_some()
    };
    match lines.iter().take_while(fits).count() {
        read if read < lines.len() => Err(format!(
            "{file} is too large: {MAX_EMBEDDED_BYTES} bytes are allowed, which hold {read} of its lines; set `records` to send fewer"
        )),
        0 => Err(format!("{file} is empty")),
        _ => Ok(lines),
    }
}

/// Reads the beginning of a file, which has far more than a plan can embed.
///
/// A scenario may come from anybody, and what it reads ends up in reports, so the file must be below its directory.
fn read(directory: &Path, file: &str) -> Result<Vec<u8>, String> {
    let failed = |error: std::io::Error| format!("cannot read {file}: {error}");
    let path = directory.join(file).canonicalize().map_err(failed)?;
    if !path.starts_with(directory.canonicalize().map_err(failed)?) {
        return Err(format!("cannot read {file}: it is outside the scenario's directory"));
    }
    if !path.is_file() {
        return Err(format!("cannot read {file}: it is not a regular file"));
    }
    read_head(&directory.join(file), MAX_SAMPLE_FILE_BYTES).map_err(|error| error.to_string())
}
