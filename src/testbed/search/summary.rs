//! The results of a hunt, in a form that can be stored, resumed, and merged across shards.

use std::{collections::BTreeMap, time::Duration};

use retrial_plan::Guarantee;
use retrial_report::Notices;
use serde::{Deserialize, Serialize};

use crate::{Anomaly, Find};

/// The most seeds that are listed for one anomaly.
const MAX_SEEDS: usize = 20;

/// The aggregated results of a set of seeds.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Summary {
    /// The number of completed seeds, counting each once per search space.
    pub seeds: u64,
    /// The number of their trials, including variations but not determinism checks.
    pub trials: u64,
    /// The number of seeds skipped because their plans cannot run on Apache Kafka, by reason.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub left_out: BTreeMap<String, u64>,
    /// The virtual time of these trials.
    pub simulated: Duration,
    /// For each state and coverage point, how many trials of each search space reached it.
    pub reached: BTreeMap<String, BTreeMap<String, u64>>,
    /// How often each expected guarantee held non-vacuously.
    pub held: BTreeMap<Guarantee, u64>,
    /// How often each guarantee's verdict was unknown, by reason.
    pub unknown: BTreeMap<Guarantee, BTreeMap<String, u64>>,
    /// The limits of the simulation that any trial met.
    #[serde(default, skip_serializing_if = "Notices::is_empty")]
    pub notices: Notices,
    /// The anomalies, sorted by kind and search space.
    pub found: Vec<FoundAnomaly>,
}

/// An anomaly, and the seeds of one search space that show it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct FoundAnomaly {
    /// The name of the search space.
    pub space: String,
    /// How many seeds show it.
    pub count: u64,
    /// The smallest of them.
    pub seeds: Vec<u64>,
    /// The find of the first seed.
    pub find: Find,
}

impl Summary {
    /// Merges the results of other seeds. The order of merges does not matter.
    pub fn merge(&mut self, other: Summary) {
        self.seeds += other.seeds;
        self.trials += other.trials;
        add(&mut self.left_out, other.left_out);
        self.notices.merge(other.notices);
        self.simulated += other.simulated;
        for (state, trials) in other.reached {
            add(self.reached.entry(state).or_default(), trials);
        }
        add(&mut self.held, other.held);
        for (guarantee, reasons) in other.unknown {
            add(self.unknown.entry(guarantee).or_default(), reasons);
        }
        for found in other.found {
            match self.found.binary_search_by(|known| known.key().cmp(&found.key())) {
                Ok(at) => self.found[at].merge(found),
                Err(at) => self.found.insert(at, found),
            }
        }
    }

    /// True if a seed gave two different runs, which invalidates all other results.
    pub fn is_not_deterministic(&self) -> bool {
        self.found.iter().any(|found| found.find.anomaly == Anomaly::NotDeterministic)
    }
}

fn add<K: Ord>(counts: &mut BTreeMap<K, u64>, more: BTreeMap<K, u64>) {
    for (key, count) in more {
        *counts.entry(key).or_default() += count;
    }
}

impl FoundAnomaly {
    fn key(&self) -> (&Anomaly, &str) {
        (&self.find.anomaly, &self.space)
    }

    fn merge(&mut self, other: FoundAnomaly) {
        if other.seeds < self.seeds {
            self.find = other.find;
        }
        self.count += other.count;
        self.seeds.extend(other.seeds);
        self.seeds.sort_unstable();
        self.seeds.truncate(MAX_SEEDS);
    }
}
