//! The sum of a hunt, in a form that can be stored, continued and merged with those of other shards.

use std::{collections::BTreeMap, time::Duration};

use retrial_plan::Guarantee;
use serde::{Deserialize, Serialize};

use crate::{Anomaly, Find};

/// The most seeds that are listed for one anomaly.
const MOST_SEEDS: usize = 20;

/// The sum of some seeds.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Summary {
    /// How many seeds are done, counted once for each ground.
    pub seeds: u64,
    /// Their trials, with variations and without repetitions.
    pub trials: u64,
    /// The seeds whose plans cannot run on Apache Kafka, by the reason.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub left_out: BTreeMap<String, u64>,
    /// The virtual time of these trials.
    pub simulated: Duration,
    /// For each state of a history and each decision of the code: how many trials of each ground reached it.
    pub reached: BTreeMap<String, BTreeMap<String, u64>>,
    /// How often each guarantee that a drawn plan expects has held, with something to judge.
    pub held: BTreeMap<Guarantee, u64>,
    /// How often each could not be judged, by the reason.
    pub unknown: BTreeMap<Guarantee, BTreeMap<String, u64>>,
    /// Each anomaly of each ground, in their order.
    pub found: Vec<FoundAnomaly>,
}

/// An anomaly, and the seeds of one ground that show it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct FoundAnomaly {
    /// The name of the ground.
    pub ground: String,
    /// How many seeds show it.
    pub count: u64,
    /// The smallest of them.
    pub seeds: Vec<u64>,
    /// The find of the first seed.
    pub find: Find,
}

impl Summary {
    /// Adds other seeds. The result is the same in any order.
    pub fn merge(&mut self, other: Summary) {
        self.seeds += other.seeds;
        self.trials += other.trials;
        add(&mut self.left_out, other.left_out);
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

    /// True if a seed gave two different runs. No other result means anything then.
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
        (&self.find.anomaly, &self.ground)
    }

    fn merge(&mut self, other: FoundAnomaly) {
        if other.seeds < self.seeds {
            self.find = other.find;
        }
        self.count += other.count;
        self.seeds.extend(other.seeds);
        self.seeds.sort_unstable();
        self.seeds.truncate(MOST_SEEDS);
    }
}
