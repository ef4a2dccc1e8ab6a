//! The combined policies of a cluster and its clients, and the description of one switch.

use std::collections::BTreeMap;

use crate::{controller::Policies, group::GroupPolicy, log::LogPolicy};
use crate::{quorum::QuorumPolicies, replica::ReplicaPolicy, transaction::TransactionPolicy};
use retrial_config::{ConsumerPolicy, ProducerPolicy};
use serde::{Deserialize, Serialize};

/// The historical bugs, and other release-specific behaviour, that a cluster and its clients exhibit. The default
/// enables none of them.
///
/// It is serialised as a flat table of the differences from the default: `truncation = "high-watermark"`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(try_from = "BTreeMap<String, String>", into = "BTreeMap<String, String>")]
#[allow(missing_docs)]
pub struct HistoricalBugs {
    pub replica: ReplicaPolicy,
    pub quorum: QuorumPolicies,
    pub controller: Policies,
    pub log: LogPolicy,
    pub transactions: TransactionPolicy,
    pub producer: ProducerPolicy,
    pub groups: GroupPolicy,
    pub consumer: ConsumerPolicy,
}

/// One key of `[historical-bugs]`: a behaviour that differs between releases of Kafka or of a client library.
#[derive(Debug)]
pub struct Switch {
    /// The key in a scenario file.
    pub key: &'static str,
    /// One sentence on what the switch controls.
    pub description: &'static str,
    /// Its values, with the default first.
    pub choices: &'static [Choice],
    pub(super) is: fn(&HistoricalBugs, &'static str) -> bool,
    pub(super) set: fn(&mut HistoricalBugs, &'static str),
}

/// One value of a switch.
#[derive(PartialEq, Eq, Debug)]
pub struct Choice {
    /// The value in a scenario file.
    pub name: &'static str,
    /// The releases that behave this way: `since 2.7`, `before 0.11`.
    pub versions: &'static str,
    /// What it does and, for a bug, what goes wrong.
    pub effect: &'static str,
}

impl Switch {
    /// Returns the default value, which is the behaviour of Kafka 4.1 or a stricter one.
    pub fn default(&self) -> &'static Choice {
        &self.choices[0]
    }

    /// Returns the value with this name.
    pub fn choice(&self, name: &str) -> Option<&'static Choice> {
        self.choices.iter().find(|choice| choice.name == name)
    }

    /// Returns the value that `bugs` has selected.
    pub fn chosen(&self, bugs: &HistoricalBugs) -> &'static Choice {
        let chosen = self.choices.iter().find(|choice| (self.is)(bugs, choice.name));
        chosen.expect("every value of a policy has a choice in the table")
    }
}
