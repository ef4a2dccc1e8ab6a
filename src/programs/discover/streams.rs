//! Recognizes stream processors, and plans the event time of their records.
//!
//! Their results depend on the timestamps of records. With the time of the send, no trial would have the windows of the serial
//! run, so each record gets a timestamp that depends only on its number.

use retrial_model::extra_name;
use retrial_plan::{STATE_FILES, is_changelog};
use retrial_types::SortedSet;
use retrial_verdicts::Trial;

use retrial_check::trials::is_internal;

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

/// What a program's outputs show of a stream processing framework.
#[derive(Default)]
pub(super) struct Stream {
    /// True if it writes a changelog.
    pub has_store: bool,
    /// True if that has binary keys, as the store of a window does.
    pub has_windows: bool,
    pub is_repartitioned: bool,
}

impl Stream {
    pub fn of(trial: &Trial) -> Self {
        let (is_internal, mut stream) = (internal_topics(trial), Stream::default());
        for output in trial.history.events.iter().filter_map(|event| event.kind.output()) {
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
        stream
    }

    /// Returns the output that stands for the files of the stores, with the reason why it need not be compared.
    pub fn waiver(&self) -> Option<(String, String)> {
        let why = "they are restored from their changelogs";
        self.has_store.then(|| (STATE_FILES.into(), why.into()))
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
