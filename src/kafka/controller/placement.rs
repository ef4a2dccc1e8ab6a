//! Placement of new partitions' replicas on brokers (`StripedReplicaPlacer`).
//!
//! Replicas are assigned round-robin over the racks, and over the brokers within each rack, and each partition starts
//! one position later than the previous one. A fenced broker is used only when its rack has no other broker left, and
//! never as the first replica. The starting positions are random, and the order is reshuffled each time every unfenced
//! broker has been chosen as leader.

use rand::{Rng, RngExt, seq::SliceRandom};

use super::{Rejection, reject};
use crate::prelude::*;

/// A broker that may get replicas.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct UsableBroker {
    pub id: BrokerId,
    pub rack: Option<String>,
    pub fenced: bool,
}

/// The brokers of one rack, in round-robin order.
#[derive(Default)]
struct BrokerList {
    brokers: Vec<BrokerId>,
    /// Number of brokers already used for the current partition.
    index: usize,
    /// Index of the current partition's first broker.
    offset: usize,
    /// The last partition that used a broker from this list.
    round: usize,
}

impl BrokerList {
    fn begin(&mut self, random: &mut impl Rng) {
        if !self.brokers.is_empty() {
            self.brokers.sort();
            self.offset = random.random_range(0..self.brokers.len());
        }
    }

    /// Returns the next broker; `None` once the partition has all of them.
    fn next(&mut self, round: usize) -> Option<BrokerId> {
        let count = self.brokers.len();
        if count == 0 {
            return None;
        }
        if self.round != round {
            self.round = round;
            self.index = 0;
            self.offset = (self.offset + 1) % count;
        }
        let broker = self.brokers[(self.index + self.offset) % count];
        (self.index < count).then(|| {
            self.index += 1;
            broker
        })
    }
}

#[derive(Default)]
struct Rack {
    unfenced: BrokerList,
    fenced: BrokerList,
}

impl Rack {
    fn next(&mut self, round: usize) -> Option<BrokerId> {
        self.unfenced.next(round).or_else(|| self.fenced.next(round))
    }
}

struct Racks {
    racks: Vec<Rack>,
    unfenced: usize,
    /// Partitions placed in total, and since the last shuffle.
    round: usize,
    since_shuffle: usize,
    offset: usize,
}

impl Racks {
    fn new(brokers: &[UsableBroker], random: &mut impl Rng) -> Self {
        // Sorted by name; brokers without a rack come first.
        let mut racks: SortedMap<Option<&String>, Rack> = SortedMap::new();
        for broker in brokers {
            let rack = racks.entry(broker.rack.as_ref()).or_default();
            let list = if broker.fenced { &mut rack.fenced } else { &mut rack.unfenced };
            list.brokers.push(broker.id);
        }
        let mut racks: Vec<_> = racks.into_values().collect();
        for rack in &mut racks {
            rack.fenced.begin(random);
            rack.unfenced.begin(random);
        }
        let unfenced = brokers.iter().filter(|broker| !broker.fenced).count();
        let offset = random.random_range(0..racks.len());
        Racks { racks, unfenced, round: 0, since_shuffle: 0, offset }
    }

    /// Places the next partition. There are at least `factor` brokers, and at least one is unfenced.
    fn place(&mut self, factor: usize, random: &mut impl Rng) -> Vec<BrokerId> {
        // With only one unfenced broker there is no other order.
        if self.since_shuffle == self.unfenced && self.unfenced > 1 {
            self.shuffle(random);
            self.since_shuffle = 0;
        }
        let count = self.racks.len();
        let round = self.round;
        self.offset %= count;
        let mut first = self.offset;
        let leader = loop {
            if let Some(leader) = self.racks[first].unfenced.next(round) {
                break leader;
            }
            first = (first + 1) % count;
        };
        let mut placed = vec![leader];
        let mut at = self.offset;
        // The leader's rack is skipped in the first round.
        let mut skip = Some(first);
        while placed.len() < factor {
            if skip == Some(at) {
                skip = None;
            } else {
                placed.extend(self.racks[at].next(round));
            }
            at = (at + 1) % count;
        }
        self.round += 1;
        self.since_shuffle += 1;
        self.offset += 1;
        placed
    }

    fn shuffle(&mut self, random: &mut impl Rng) {
        self.racks.shuffle(random);
        for rack in &mut self.racks {
            rack.fenced.brokers.shuffle(random);
            rack.unfenced.brokers.shuffle(random);
        }
    }
}

/// Returns the replicas of each partition, with the preferred leader first.
pub(super) fn place_replicas(
    brokers: &[UsableBroker],
    partitions: usize,
    factor: usize,
    random: &mut impl Rng,
) -> Result<Vec<Vec<BrokerId>>, Rejection> {
    let total = brokers.len();
    let problem = if brokers.iter().all(|broker| broker.fenced) {
        "All brokers are currently fenced.".into()
    } else if factor > total {
        format!(
            "The target replication factor of {factor} cannot be reached because only {total} broker(s) are \
             registered."
        )
    } else {
        let mut racks = Racks::new(brokers, random);
        return Ok((0..partitions).map(|_| racks.place(factor, random)).collect());
    };
    reject(ResponseError::InvalidReplicationFactor, problem)
}
