//! What the names of outputs suggest. A hint decides whether a missing output is a finding or a question, and whether a further
//! one is asked about.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use indexmap::IndexMap;
use retrial_history::{Change, Field, Medium, Output};
use retrial_plan::{ContractPlan, Plan, ProducerPlan, Untested};

use retrial_attribution::judge::{
    ids::{self, has_digit, is_time, lower_words},
    items::payload,
    ledger::{Input, Ledger, last_name},
    serial::SerialRun,
    template::words,
};

pub(super) const LOOKUP: &str = "a lookup";
pub(super) const METRIC: &str = "a metric or a checkpoint";
pub(super) const LOG: &str = "a log";

/// The words that mark the destination of rejected records.
const DEAD_LETTERS: [&str; 11] = [
    "dlq",
    "dlt",
    "dead",
    "deadletter",
    "poison",
    "rejected",
    "invalid",
    "parked",
    "quarantine",
    "malformed",
    "unprocessable",
];
/// The further words that mark a rejection in a printed line, or in the name of a program's only output.
const COMPLAINTS: [&str; 7] =
    ["skipped", "skipping", "failed", "error", "errors", "warn", "warning"];

/// The beginnings of the words by which a result reports a failure.
pub(crate) const FAILURES: [&str; 9] =
    ["fail", "error", "reject", "declin", "cancel", "abort", "unavail", "timeout", "dead"];

/// True if a value is one word that reports a failure.
pub(crate) fn is_failure(value: &str) -> bool {
    matches!(words(value)[..], [word] if !has_digit(word) && FAILURES.iter().any(|mark| word.to_lowercase().contains(mark)))
}

/// Returns what an output looks like, if that is something which programs often lose on purpose: `a cache`.
pub fn hint(output: &Output) -> Option<&'static str> {
    let path = output.destination.split_once(' ').map_or("", |(_, path)| path);
    match output.medium {
        Medium::Query => Some(LOOKUP),
        Medium::Request if is_login(output, path) => Some(LOOKUP),
        Medium::Request => is_telemetry(path).then_some("telemetry"),
        Medium::Expiring => Some("a cache"),
        Medium::Draft => Some("a temporary file"),
        Medium::Printed => Some(LOG),
        Medium::File => of_file(path),
        Medium::Topic | Medium::Store | Medium::View => None,
    }
}

/// True unless an output looks like a lookup, a log, a temporary file or telemetry.
pub fn looks_like_work(output: &Output) -> bool {
    output.medium == Medium::Expiring || (output.medium != Medium::View && hint(output).is_none())
}

/// True for a destination that is named like the changelog of a state store.
pub(super) fn is_changelog(destination: &str) -> bool {
    destination.strip_prefix("topic ").is_some_and(retrial_plan::is_changelog)
}

/// Returns the hint that all entries of a destination have at the end.
pub(super) fn of_destination(runs: &[SerialRun; 2], name: &str) -> Option<&'static str> {
    let last =
        runs.iter().flat_map(|run| run.ledger.writes_to(name)).filter(|write| write.next.is_none());
    last.map(|write| hint(&write.output)).reduce(|one, other| one.and(other))?
}

/// True unless a destination looks like a lookup, a log, a temporary file or telemetry. Those may have any content.
pub(super) fn is_work(runs: &[SerialRun; 2], name: &str) -> bool {
    let mut writes = runs.iter().flat_map(|run| run.ledger.writes_to(name));
    of_destination(runs, name).is_none()
        || writes.any(|write| write.output.medium == Medium::Expiring)
}

/// True for a field that may be computed from a secret, which differs between machines and must not be saved.
fn is_signature(field: &str) -> bool {
    const MARKS: [&str; 8] =
        ["auth", "authorization", "bearer", "hmac", "jwt", "sig", "signature", "token"];
    let name = last_name(field);
    MARKS.iter().any(|mark| name.ends_with(mark)) || name.contains("signature")
}

/// True for a field whose value must not be saved.
pub(super) fn is_secret(field: &str) -> bool {
    is_signature(field) || (field.starts_with(Field::HEADERS) && is_credential(field))
}

/// True for a field that is named like a password or a key. In a record's own work, such a name is often that of an id.
pub(super) fn is_credential(field: &str) -> bool {
    const MARKS: [&str; 9] =
        ["auth", "cookie", "cred", "key", "pass", "pwd", "secret", "session", "token"];
    field != Field::KEY && MARKS.iter().any(|mark| last_name(field).contains(mark))
}

/// True for a constant header that the program seems to set itself. Those of its client library change with its version.
pub(super) fn is_own_header(field: &str, value: &str) -> bool {
    let is_plain = (value.len() <= 16 && value.chars().all(char::is_alphabetic))
        || value.parse::<u8>().is_ok();
    field.starts_with("headers.x-") && is_plain && !is_secret(field)
}

/// True for a request for an access token (RFC 6749, section 3.2).
fn is_login(output: &Output, path: &str) -> bool {
    let mut fields = output.content.fields.iter();
    path.ends_with("token")
        && fields
            .any(|field| field.name.contains("grant_type") || field.value.contains("grant_type"))
}

/// True for the standard endpoints of collectors. `*` stands for a number in the name of a destination.
fn is_telemetry(url: &str) -> bool {
    match url.split('/').skip(1).collect::<Vec<_>>()[..] {
        // OTLP, and pushed metrics.
        ["v1", signal] | ["otlp", "v1", signal] => matches!(signal, "traces" | "metrics" | "logs"),
        ["metrics", ..] | ["api", "v1", "write"] => true,
        // Zipkin, Jaeger, Loki and Sentry.
        ["api", "v1" | "v2", "spans"] | ["api", "traces"] | ["api", "*", "envelope" | "store"] => {
            true
        }
        ["api", "prom", "push"] | ["loki", "api", "v1", "push"] => true,
        // Datadog's agent and its API.
        [version, "traces" | "stats" | "config" | "pipeline_stats"] => version.starts_with("v0."),
        ["telemetry", "proxy", ..] | ["profiling", "v1", "input"] | ["api", "v2", "logs"] => true,
        ["api", "v1" | "v2", "series" | "check_run" | "distribution_points"] => true,
        _ => false,
    }
}

fn of_file(path: &str) -> Option<&'static str> {
    let (directories, name) = path.rsplit_once('/').unwrap_or(("", path));
    let is_in = |names: &[&str]| directories.split('/').any(|directory| names.contains(&directory));
    // Numbers and `gz` do not count, as in `app.log.1.gz`.
    let extension = name.split('.').skip(1).filter(|part| !["*", "gz"].contains(part)).last();
    // The write-ahead log of a store, such as `000004.log`, has the data.
    if name == "*.log" && !is_in(&["log", "logs"]) {
        None
    } else if extension.is_some_and(|extension| extension == "log" || extension.starts_with("log-"))
        || is_in(&["log", "logs"])
    {
        Some(LOG)
    } else {
        (name.ends_with('~') || extension == Some("bak") || is_in(&[".cache"])).then_some("a cache")
    }
}

/// Returns the only output of a program whose other outputs look like logs, caches or offsets. That is a file or an expiring
/// entry with the ids of records, or a stream with at most one line for each. If it has both, only a copy of the records shows
/// which is the log.
pub(super) fn only_output(run: &SerialRun) -> Option<&Arc<str>> {
    let (mut files, mut streams, mut seen) = (BTreeSet::new(), BTreeSet::new(), BTreeSet::new());
    let (mut is_repeated, mut has_copies, mut others) = (false, true, BTreeSet::new());
    for write in &run.ledger.writes {
        let (output, named) = (&write.output, run.ledger.named_in(&write.output.content));
        match (hint(output), output.medium) {
            (None, _) if write.during.is_some() => _ = others.insert(&output.destination),
            _ if named.is_empty() => {}
            (_, Medium::File | Medium::Expiring) => {
                files.insert(&output.destination);
                let written = lower_words(output.content.fields.iter().map(|field| &*field.value));
                has_copies &= named.iter().all(|work| {
                    let received =
                        payload(&run.ledger.inputs[*work].content).map(|field| &*field.value);
                    lower_words(received).is_subset(&written)
                });
            }
            (_, Medium::Printed) => {
                streams.insert(&output.destination);
                is_repeated |= !named.into_iter().all(|work| seen.insert(work));
            }
            _ => return None,
        }
    }
    let is_offsets = |name: &&Arc<str>| {
        has_only_offsets(run, name) || (is_opaque(run, name) && !has_ids(run, name))
    };
    let mut candidates = match (files.is_empty(), streams.is_empty()) {
        _ if !others.iter().all(is_offsets) => return None,
        (true, _) if !is_repeated && others.is_empty() => streams,
        (_, false) if !has_copies => return None,
        _ => files,
    };
    candidates.pop_first().filter(|_| candidates.is_empty())
}

pub(super) fn is_file(run: &SerialRun, name: &str) -> bool {
    run.ledger.writes_to(name).any(|write| write.output.medium == Medium::File)
}

/// True for a file whose content cannot be compared.
pub(super) fn is_opaque(run: &SerialRun, name: &str) -> bool {
    is_file(run, name) && run.unreadable(name).is_some()
}

/// Returns the path of the file that has this table, if it is one of an embedded database.
pub(super) fn embedded_database(destination: &str) -> Option<&str> {
    Some(destination.strip_prefix("table ")?.split_once(" in ")?.1)
}

/// True for a table to which a timer keeps adding rows with binary content, and with nothing else that could be
/// compared: each other column is constant, a time, or a part of the primary key.
pub(super) fn has_snapshots(run: &SerialRun, name: &str) -> bool {
    let [_, last_input, end] = run.times;
    let (mut values, mut has_binary, mut is_growing) = (BTreeMap::new(), false, false);
    for write in run.ledger.writes_to(name) {
        let Change::Set(key) = &write.output.change else { continue };
        is_growing |= write.previous.is_none() && write.at > last_input + (end - last_input) / 3;
        for Field { name, value, .. } in &write.output.content.fields {
            has_binary |= is_binary(name);
            let is_free = is_binary(name) || key.contains(&**value) || has_time(value);
            if !is_free && *values.entry(name).or_insert(value) != value {
                return false;
            }
        }
    }
    embedded_database(name).is_some() && has_binary && is_growing
}

/// True for a field that is named like a duration or a property of a process.
pub(super) fn is_measurement(field: &str) -> bool {
    const MARKS: [&str; 8] =
        ["duration", "elapsed", "latency", "took", "uptime", "millis", "pid", "thread"];
    MARKS.iter().any(|mark| last_name(field).starts_with(mark))
        || field.ends_with("_ms")
        || field.ends_with("Ms")
}

/// True for a field that stands for binary content, which may have anything in it.
pub(super) fn is_binary(field: &str) -> bool {
    field.rsplit_once('.').is_some_and(|(_, member)| Field::BINARY.contains(&member))
}

pub(super) fn has_time(text: &str) -> bool {
    ids::words(text).any(is_time)
}

/// True if an output has the id of a record. If keys recur, one that the run happens to send only once does not count.
pub(super) fn has_ids(run: &SerialRun, name: &str) -> bool {
    let Ledger { inputs, ids, .. } = &run.ledger;
    let key = |work: usize| (&run.samples[work], inputs[work].slots().get(Field::KEY));
    let mut seen = BTreeSet::new();
    let recurring = (0..inputs.len()).map(key).filter(|it| it.1.is_some() && !seen.insert(*it));
    let recurring = BTreeSet::from_iter(recurring.map(|(sample, _)| sample));
    let mut fields = run.ledger.writes_to(name).flat_map(|write| &write.output.content.fields);
    fields.any(|field| {
        ids.find_in(field).into_iter().any(|work| match key(work) {
            (sample, Some(key)) if recurring.contains(sample) && field.value.contains(&**key) => {
                ids.find(&field.value.replace(key, " ")).contains(&work)
            }
            _ => true,
        })
    })
}

/// True if an output has no id of a record, but the last offset of each partition, and if nothing but offsets and times
/// changes in it. A count of records may look the same.
pub(super) fn has_only_offsets(run: &SerialRun, name: &str) -> bool {
    let mut values: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for field in run.ledger.writes_to(name).flat_map(|write| &write.output.content.fields) {
        // The number in the name of a file says nothing.
        if &*field.name != "path" && !is_time(&field.value) {
            values.entry(&field.name).or_default().insert(&field.value);
        }
    }
    let numbers = |texts: &BTreeSet<&str>| {
        let parts = texts.iter().flat_map(|text| ids::words(text)).flat_map(|word| word.split('-'));
        BTreeSet::from_iter(parts.filter_map(|word| word.parse::<i64>().ok()))
    };
    let changing = Vec::from_iter(values.values().filter(|texts| texts.len() > 1).map(numbers));
    let receipts = run.ledger.inputs.iter().flat_map(|input| &input.receipts);
    let ends = receipts.map(|receipt| (&receipt.delivery.partition, receipt.delivery.offset.0));
    let ends = IndexMap::<_, _>::from_iter(ends);
    let highest = ends.values().max().map_or(0, |last| last + 1);
    !ends.is_empty()
        && !has_ids(run, name)
        && changing.len() <= ends.len()
        && changing.iter().all(|numbers| numbers.last().is_some_and(|most| *most <= highest))
        && ends.values().all(|last| {
            changing.iter().any(|numbers| numbers.contains(last) || numbers.contains(&(last + 1)))
        })
}

/// True if a text has one of these words.
fn has(text: &str, marks: &[&str]) -> bool {
    let text = text.to_lowercase();
    text.split(|character: char| !character.is_alphanumeric()).any(|word| marks.contains(&word))
}

/// True if all of these outputs are topics with a copy of each record, and the program says more about each: in further fields, or
/// in a line with a complaint. That is what a dead-letter handler does. A plain copy is work.
fn puts_aside(run: &SerialRun, outputs: &BTreeSet<&str>) -> bool {
    let inputs = &run.ledger.inputs;
    let mut remarked = BTreeSet::<usize>::new();
    for write in &run.ledger.writes {
        let (Output { destination, medium, content, .. }, works) =
            (&*write.output, run.causes(write));
        let values = || content.fields.iter().map(|field| &*field.value);
        if outputs.contains(&**destination) {
            let (written, records) =
                (lower_words(values()), works.iter().map(|work| &inputs[*work]));
            let is_copied = |input: &Input| {
                lower_words(payload(&input.content).map(|field| &*field.value)).is_subset(&written)
            };
            if *medium != Medium::Topic || !records.clone().all(is_copied) {
                return false;
            }
            let all = records.flat_map(|input| &input.content.fields).map(|field| &*field.value);
            let received = lower_words(all);
            let is_remark = |word: &String| !has_digit(word) && !received.contains(word);
            remarked.extend(works.iter().filter(|_| written.iter().any(is_remark)));
        } else if values().any(|text| {
            has(text, &COMPLAINTS)
                || has(text, &DEAD_LETTERS)
                || text.contains("Error")
                || text.contains("Exception")
        }) {
            remarked.extend(works);
        }
    }
    remarked.len() == inputs.len()
}

/// Looks for samples that the program may have rejected, since a serial run cannot tell that from work. Notes those as
/// untested. If it may have rejected all, returns that, with the remedy. What the scenario requires itself is work.
pub(super) fn rejection(
    plan: &Plan,
    given: &ContractPlan,
    contract: &mut ContractPlan,
    run: &SerialRun,
) -> Option<String> {
    let required: Vec<_> =
        contract.causes.iter().filter(|cause| !contract.ask.contains_key(&cause.output)).collect();
    let is_own = |name: &str| given.level_of(name).is_some() && !given.is_outdated;
    let is_suspect = |cause: &&retrial_plan::CausedOutput| {
        let text = cause.content.get("line").unwrap_or(&cause.output);
        given.level_of(&cause.output).is_none()
            && (has(text, &DEAD_LETTERS) || has(text, &COMPLAINTS))
    };
    if required.iter().all(is_suspect) {
        let names: BTreeSet<_> = required.iter().map(|cause| &*cause.output).collect();
        return Some(format!(
            "it may have rejected every record, because all that they cause is at {}. Give it records that it accepts \
             (`value`, or `retrial check --records`). If that is its work, say so in `require`, or with \
             `retrial check --expect '{}=at-least-once'`",
            Vec::from_iter(names.iter().copied()).join(" and "),
            names.first()?
        ));
    }
    let rejected =
        required.iter().filter(|cause| has(&cause.output, &DEAD_LETTERS) && !is_own(&cause.output));
    let rejected = rejected.filter_map(|cause| {
        let name = Untested::Sample(cause.sample.as_ref()?).to_string();
        let why = format!("it reaches {}, so the program may have rejected it", cause.output);
        contract.waiver(&name).is_none().then_some((name, why))
    });
    let mut rejected: Vec<_> = rejected.collect();
    let status = |(sample, input): (&String, &Input)| {
        let of_sample = required.iter().filter(|cause| cause.sample.as_ref() == Some(sample));
        let copied = lower_words(input.content.fields.iter().map(|field| &*field.value));
        let mut values =
            of_sample.flat_map(|cause| cause.content.values()).map(|value| value.to_lowercase());
        values.find(|value| {
            (DEAD_LETTERS.contains(&&**value) || is_failure(value))
                && !copied.iter().any(|word| is_failure(word) || word == value)
        })
    };
    let statuses: Option<Vec<_>> = run.samples.iter().zip(&run.ledger.inputs).map(status).collect();
    if let Some([status, ..]) = statuses.as_deref() {
        let why = format!(
            "each sample causes an output that says `{status}`, so the program may have rejected them all"
        );
        rejected.push((Untested::Sample("that succeeds").to_string(), why));
    }
    let is_made_up = plan.producers.values().any(|it| it.value.0 == ProducerPlan::MADE_UP_VALUE);
    let outputs = BTreeSet::from_iter(required.iter().map(|cause| &*cause.output));
    if is_made_up && !outputs.iter().any(|name| is_own(name)) && puts_aside(run, &outputs) {
        let why = "it only passes on each made-up record with an error or further fields, so it may have rejected them all. \
                   Give it records that it accepts (`retrial check --records`)";
        rejected.push((Untested::Sample("that succeeds").to_string(), why.into()));
    }
    if !contract.merged.is_empty()
        && required.iter().all(|cause| {
            is_changelog(&cause.output)
                || cause
                    .output
                    .strip_prefix("topic ")
                    .is_some_and(|topic| run.reads.contains(topic))
        })
    {
        let why = "the samples change only its state stores. If a window has to close, give the producer a `timestamp` that advances";
        rejected.push((Untested::Sample("with a result").to_string(), why.into()));
    }
    contract.untested.extend(rejected);
    None
}
