//! What every report of a trial must mention, whatever its format: escapes, random addresses, system calls that are not
//! simulated, and programs that are stuck.

use std::{collections::BTreeSet, ops::Not};

use retrial_history::ProgramEvent;
use retrial_verdicts::Trial;

use crate::sentence::sentence;

/// The most notices of each kind that are kept of a sweep or a hunt.
const MAX_NOTICES: usize = 10;

const RANDOM_ADDRESSES: &str =
    "its seed may not repeat it exactly: this host gives programs random addresses";

/// The limits of the simulation that one or more trials met.
#[derive(Clone, PartialEq, Eq, Debug, Default, serde::Serialize, serde::Deserialize)]
pub struct Notices {
    /// Why the trials cannot be repeated exactly.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub escapes: BTreeSet<String>,
    /// True if the host randomised the addresses of real programs. Unlike an escape, that need not change a trial.
    #[serde(default, rename = "random-addresses", skip_serializing_if = "Not::not")]
    pub random_addresses: bool,
    /// The system calls that failed because they are not simulated.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub unsupported: BTreeSet<String>,
    /// The programs that were deadlocked or stopped, with what each thread waited for.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub stuck: BTreeSet<String>,
}

impl Notices {
    /// Returns those of one trial.
    pub fn of(trial: &Trial) -> Notices {
        let mut notices =
            Notices { random_addresses: trial.has_random_addresses, ..Notices::default() };
        for event in &trial.history.events {
            let kind = match event.kind.program() {
                Some(ProgramEvent::Escaped { .. }) => &mut notices.escapes,
                Some(ProgramEvent::Unsupported { .. }) => &mut notices.unsupported,
                Some(ProgramEvent::Stuck { .. }) => &mut notices.stuck,
                _ => continue,
            };
            keep(kind, format!("{} {}", event.node, sentence(&event.kind)));
        }
        notices
    }

    /// Adds those of other trials. The order of merges does not matter.
    pub fn merge(&mut self, other: Notices) {
        other.escapes.into_iter().for_each(|text| keep(&mut self.escapes, text));
        self.random_addresses |= other.random_addresses;
        other.unsupported.into_iter().for_each(|text| keep(&mut self.unsupported, text));
        other.stuck.into_iter().for_each(|text| keep(&mut self.stuck, text));
    }

    /// True if there are none.
    pub fn is_empty(&self) -> bool {
        *self == Notices::default()
    }

    /// Returns a sentence for each.
    pub fn sentences(&self) -> impl Iterator<Item = String> {
        let escapes =
            self.escapes.iter().map(|why| format!("it cannot be repeated exactly: {why}"));
        let addresses = self.random_addresses.then(|| RANDOM_ADDRESSES.to_owned());
        escapes.chain(addresses).chain(self.unsupported.iter().chain(&self.stuck).cloned())
    }

    /// Returns the sentences as lines that begin with `prefix`.
    pub fn lines(&self, prefix: &str) -> String {
        self.sentences().map(|sentence| format!("{prefix}{sentence}\n")).collect()
    }

    /// Returns the label of the command that runs a trial again. Both have the same length.
    pub fn label(&self) -> &'static str {
        if self.escapes.is_empty() { "reproduce" } else { "try again" }
    }
}

fn keep(notices: &mut BTreeSet<String>, text: String) {
    notices.insert(text);
    if notices.len() > MAX_NOTICES {
        notices.pop_last();
    }
}
