//! What real programs asked of their operating system. It explains why two runs differ, and is no part of the digest.

use std::collections::BTreeMap;

use super::NodeName;

/// The most system calls that are kept of one trial.
const MAX_CALLS: usize = 200_000;

/// The system calls of all real programs, and the files that they loaded.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct SystemLog {
    /// The first 200,000 intercepted calls, each as a line that begins with its machine.
    pub calls: Vec<String>,
    /// A hash of the content of each binary, library and file of the scenario that a program loaded, by path.
    pub loaded: BTreeMap<String, String>,
}

impl SystemLog {
    /// Appends a call, unless the log is full.
    pub fn add_call(&mut self, node: &NodeName, call: &str) {
        if self.calls.len() < MAX_CALLS {
            self.calls.push(format!("{node} {call}"));
        }
    }

    /// Adds a file. If its path is known, the first content stays.
    pub fn add_file(&mut self, path: &str, hash: u64) {
        self.loaded.entry(path.to_owned()).or_insert_with(|| format!("{hash:016x}"));
    }
}
