//! Recognizes stream processors, and plans the event time of their records.
//!
//! Their results depend on the timestamps of records. With the time of the send, no trial would have the windows of the serial
//! run, so each record gets a timestamp that depends only on its number.

use retrial_model::extra_name;
use retrial_plan::{STATE_FILES, is_changelog};
use retrial_types::SortedSet;
use retrial_verdicts::Trial;

use crate::outputs::is_internal;

/// The timestamps of a story: two records in one window, a third that closes it 1,000 s later, and a late one for it. The next
/// story begins at the time of the third. All 60 are within the day before a trial, for which a changelog keeps its windows.
pub(super) const WINDOWED: [&str; 4] = [
    "{pass+1767160}000000",
    "{pass+1767160}000001",
    "{pass+1767161}000000",
    "{pass+1767160}000002",
];
/// The timestamp of all other records. Where several partitions feed one task, any two timestamps could make one of them late.
pub(super) const CONSTANT: &str = "2026-01-01T00:00:00Z";
/// The tables of Bytewax's recovery store, which has its offsets and snapshots.
const RECOVERY_TABLES: [&str; 5] = ["parts", "exs", "snaps", "fronts", "commits"];

/// What a program's outputs show of a stream processing framework.
#[derive(Default)]
pub(super) struct Stream {
    /// True if it writes a changelog.
    pub has_store: bool,
    /// True if that has binary keys, as the store of a window does.
    pub has_windows: bool,
    pub is_repartitioned: bool,
    /// The outputs of a recovery store.
    recovery: Vec<String>,
}

impl Stream {
    pub fn of(trial: &Trial) -> Self {
        let (is_internal, mut stream, mut names) =
            (internal_topics(trial), Stream::default(), SortedSet::new());
        for output in trial.history.events.iter().filter_map(|event| event.kind.output()) {
            names.insert(&*output.destination);
            match output.destination.strip_prefix("topic ").filter(|topic| is_internal(topic)) {
                Some(topic) if is_changelog(topic) => {
                    stream.has_store = true;
                    stream.has_windows |=
                        output.content.fields.iter().any(|field| &*field.name == "key.hash");
                }
                Some(_) => stream.is_repartitioned = true,
                None => {}
            }
        }
        for file in names.iter().filter_map(|name| name.strip_prefix("table snaps in ")) {
            let tables = RECOVERY_TABLES.map(|table| format!("table {table} in {file}"));
            // The first is written when the store is created, which may be before the trial.
            if file.ends_with("part-*.sqlite3")
                && tables[1..].iter().all(|table| names.contains(&&**table))
            {
                stream.recovery.extend(tables);
            }
        }
        stream
    }

    /// Returns the outputs that only the framework writes and reads, each with the reason why it need not be compared.
    pub fn waivers(&self) -> impl Iterator<Item = (String, String)> {
        let files = self
            .has_store
            .then(|| (STATE_FILES.into(), "they are restored from their changelogs".into()));
        self.recovery
            .iter()
            .map(|table| (table.clone(), "the recovery store of Bytewax".into()))
            .chain(files)
    }
}

/// Returns a test for the topics of Kafka, and for those that a framework has named after a group of the trial.
pub(super) fn internal_topics(trial: &Trial) -> impl Fn(&str) -> bool {
    let clients = trial.history.events.iter().filter_map(|event| extra_name(&event.node));
    let groups: SortedSet<&str> =
        clients.chain(trial.plan.groups.keys().map(String::as_str)).collect();
    move |topic| {
        let is_named_after = |group: &&str| {
            topic.contains(&format!("{group}-")) && topic != format!("{group}-changelog")
        };
        is_internal(topic) && (topic.starts_with("__") || groups.iter().any(is_named_after))
    }
}
