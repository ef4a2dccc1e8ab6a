//! Checks the contents of simulated producers' records, by making all of them, and the Schema Registry.

use retrial_plan::payloads::{Formats, Generator, Invalid, NoSchemas};
use retrial_plan::{Format, Plan, ProducerPlan, ServiceKind, ServicePlan, TextTemplate};

use super::{clients::MAX_RECORDS, cursor::Cursor, record_bytes::record_bytes};
use crate::files::{MAX_EMBEDDED_BYTES, SampleLines};
use crate::problem::{Findings, Place};
use crate::tree::Table;

pub(crate) fn payloads(plan: &Plan, root: &Table, lines: &SampleLines, found: &mut Findings) {
    let top = Cursor { table: root, header: Place::default() };
    let mut room = Room(Some(MAX_EMBEDDED_BYTES));
    let mut schemas = registry(plan, top.inner("services"), &mut room, found);
    let fits = record_bytes(plan, top, schemas.as_deref_mut(), found);
    for (name, producer) in plan.producers.iter().filter(|(_, it)| !it.is_program()) {
        let at = top.inner("producers").inner(name);
        keys(producer, at, found);
        room.take(producer.samples.iter().map(|it| &it.0), at.value("samples"), found);
        for (key, format) in
            [("key-format", &producer.key_format), ("value-format", &producer.value_format)]
        {
            if let Format::Schema(schema) = format {
                room.take(schema.files.values(), at.value(key), found);
            }
        }
        // Too many records are reported elsewhere.
        let is_sane = fits && producer.records <= MAX_RECORDS.unsigned_abs();
        let formats = match &mut schemas {
            Some(schemas) => &mut **schemas,
            None if producer.has_schema() => continue,
            None => &mut NoSchemas,
        };
        let made = Generator::new(name, producer, formats)
            .and_then(|generator| if is_sane { generator.validate() } else { Ok(()) });
        if let Err(invalid) = made {
            report(&invalid, lines.get(name), at, found);
        }
    }
}

/// Checks the keys of all services that depend on their kind, and returns the schemas of the registry.
fn registry(
    plan: &Plan,
    services: Cursor<'_>,
    room: &mut Room,
    found: &mut Findings,
) -> Option<Box<dyn Formats>> {
    let first = plan.schema_registry().map_or("", |(name, _)| name.as_str());
    for (name, service) in &plan.services {
        let at = services.inner(name);
        keys_of_kind(service, at, found);
        if service.kind != ServiceKind::SchemaRegistry {
            if !service.subjects.is_empty() {
                let message = "`subjects` has no effect: this service is no Schema Registry";
                found.add(at.entry("subjects"), message).help("add kind = \"schema-registry\"");
            }
            continue;
        }
        if name != first {
            let message =
                format!("a scenario has at most one Schema Registry, and `{first}` is one");
            found.add(at.entry("kind"), message);
        }
        let files = service.subjects.values().flat_map(|schema| schema.files.values());
        room.take(files, at.value("subjects"), found);
    }
    let (formats, invalid) = crate::LANGUAGES.get()?.formats(plan);
    if let Some((subject, why)) = invalid {
        found.add(services.inner(first).inner("subjects").value(&subject), why);
    }
    Some(formats)
}

/// Checks that a service with a protocol of its own has none of the keys that define an HTTP service.
fn keys_of_kind(service: &ServicePlan, at: Cursor<'_>, found: &mut Findings) {
    let (kind, own) = match service.kind {
        ServiceKind::Http => return,
        ServiceKind::SchemaRegistry => ("a Schema Registry", Some("subjects")),
        ServiceKind::Smtp => ("an SMTP server", None),
        ServiceKind::Elasticsearch => ("Elasticsearch", Some("routes")),
        ServiceKind::S3 => ("S3", Some("routes")),
    };
    let usual = ServicePlan::default();
    let given = [
        ("status", service.status != usual.status),
        ("body", service.body != usual.body),
        ("routes", !service.routes.is_empty()),
        ("idempotency-key", service.idempotency_key.is_some()),
        ("real", service.real.is_some()),
    ];
    for (key, _) in given.into_iter().filter(|(key, is_given)| *is_given && Some(*key) != own) {
        let own = own.map(|it| format!("{it}, ")).unwrap_or_default();
        found
            .add(at.entry(key), format!("`{key}` does not apply to {kind}"))
            .help(format!("it has port, names, {own}latency, fails and loses-responses"));
    }
}

/// The bytes that are left for the contents of files; `None` once they have run out.
struct Room(Option<usize>);

impl Room {
    fn take<'t>(
        &mut self,
        texts: impl Iterator<Item = &'t String>,
        at: Place,
        found: &mut Findings,
    ) {
        let Some(left) = self.0 else { return };
        // A file has them as quoted strings, each on an indented line.
        let quoted = texts.map(|text| serde_json::Value::from(&**text).to_string().len() + 4);
        self.0 = left.checked_sub(quoted.sum());
        if self.0.is_none() {
            let message = format!(
                "the samples and schemas are too large: together they may have {MAX_EMBEDDED_BYTES} bytes as quoted strings"
            );
            found.add(at, message).help("use fewer samples; they repeat if `records` is higher");
        }
    }
}

/// Reports the keys that contradict each other.
fn keys(plan: &ProducerPlan, at: Cursor<'_>, found: &mut Findings) {
    if plan.key.is_none() && plan.key_format != Format::Text {
        let message = "`key-format` has no effect: the records have no key";
        found.add(at.entry("key-format"), message).help("add `key`, or remove it");
    }
    if at.is_explicit("samples") && plan.samples.is_empty() {
        found.add(at.value("samples"), "`samples` is empty");
    }
    if plan.headers.contains_key(ProducerPlan::ID_HEADER) {
        let name = ProducerPlan::ID_HEADER;
        let message = format!("the header `{name}` is reserved: it has the record's id");
        found.add(at.inner("headers").entry(name), message);
    }
    if !plan.tombstones {
        return;
    }
    if plan.key.is_none() {
        let message = "a tombstone needs a key";
        found.add(at.entry("tombstones"), message).help("add `key`, for example \"user-{i}\"");
    }
    let has_format = plan.value_format != Format::Text;
    for (key, is_set) in
        [("value", plan.value != TextTemplate::default()), ("value-format", has_format)]
    {
        if is_set {
            found.add(at.entry(key), "a tombstone has no value").help(format!("remove `{key}`"));
        }
    }
}

fn report(
    invalid: &Invalid,
    origin: Option<&(String, Vec<usize>)>,
    at: Cursor<'_>,
    found: &mut Findings,
) {
    let place = invalid.sample.map_or(at.value(invalid.key), |index| at.item("samples", index));
    let line = invalid
        .sample
        .zip(origin)
        .and_then(|(index, (file, lines))| Some(format!("{file}:{}: ", lines.get(index)?)));
    let problem = found.add(place, format!("{}{invalid}", line.unwrap_or_default()));
    problem.help = invalid.help.map(str::to_owned);
}
