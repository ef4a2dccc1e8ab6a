//! One partition under random operations: brokers fetch, crash, lose power and fall behind. Messages are slow or lost,
//! and the controller's metadata arrives at any time. The invariants are checked after every effect.

use proptest::{collection::vec, prelude::*, strategy::ValueTree};

use super::*;

const BROKERS: usize = 3;

#[derive(Clone, Debug)]
enum Step {
    Produce(usize),
    /// A write to any broker that leads.
    ProduceSomewhere(RequiredAcks),
    Send(usize),
    /// One follower's request and its response are delivered immediately.
    Fetch(usize),
    Deliver(prop::sample::Index),
    Drop(prop::sample::Index),
    See(usize, usize),
    Fence(usize),
    Unfence(usize),
    Elect(usize),
    Kill(usize),
    LosePower(usize, u8),
    Restart(usize),
    Checkpoint(usize),
    Sync(usize),
    DeleteRecords(u8),
    /// Milliseconds.
    Tick(u64),
}

fn step() -> impl Strategy<Value = Step> {
    let node = || 0..BROKERS;
    let index = any::<prop::sample::Index>;
    prop_oneof![
        2 => node().prop_map(Step::Produce),
        8 => Just(Step::ProduceSomewhere(RequiredAcks::All)),
        3 => Just(Step::ProduceSomewhere(RequiredAcks::Leader)),
        8 => node().prop_map(Step::Send),
        14 => node().prop_map(Step::Fetch),
        16 => index().prop_map(Step::Deliver),
        2 => index().prop_map(Step::Drop),
        10 => (node(), prop_oneof![1..4_usize, Just(usize::MAX)])
            .prop_map(|(node, images)| Step::See(node, images)),
        2 => node().prop_map(Step::Fence),
        4 => node().prop_map(Step::Unfence),
        2 => node().prop_map(Step::Elect),
        2 => node().prop_map(Step::Kill),
        1 => (node(), 0..4_u8).prop_map(|(node, lost)| Step::LosePower(node, lost)),
        5 => node().prop_map(Step::Restart),
        2 => node().prop_map(Step::Checkpoint),
        1 => node().prop_map(Step::Sync),
        1 => (0..3_u8).prop_map(Step::DeleteRecords),
        4 => prop_oneof![1..2000_u64, 10_000..40_000_u64].prop_map(Step::Tick),
    ]
}

fn walk() -> impl Strategy<Value = Vec<Step>> {
    vec(step(), 150)
}

/// Events that a walk reached, so that a test can check its coverage.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum CoveredEvent {
    LeaderChanged,
    IsrShrank,
    IsrGrew,
    Truncated,
    FullyTruncated,
    Acknowledged,
    PowerLost,
    RequestRejected,
    Unavailable,
    Healed,
}

struct Walk {
    world: World,
    power_lost: bool,
    reached: SortedSet<CoveredEvent>,
    /// All steps so far, to explain a violation.
    trace: Vec<String>,
}

impl Walk {
    fn new(setup: Setup) -> Self {
        Walk {
            world: World::new(setup),
            power_lost: false,
            reached: SortedSet::new(),
            trace: Vec::new(),
        }
    }

    fn leaders(&self) -> Vec<usize> {
        let leads = |id: &usize| {
            let replica = self.world.nodes[*id].replica.as_ref();
            replica.is_some_and(|replica| replica.leader().is_some())
        };
        (0..BROKERS).filter(leads).collect()
    }

    fn take(&mut self, step: &Step) {
        let world = &mut self.world;
        match step {
            Step::Produce(id) => {
                let _rejected = world.produce(*id, RequiredAcks::All).is_err();
            }
            Step::ProduceSomewhere(acks) => {
                // Every other time this is an outdated leader, not the current one.
                let leaders = self.leaders();
                if let Some(id) = leaders.get(self.world.net.len() % leaders.len().max(1)) {
                    let _rejected = self.world.produce(*id, *acks).is_err();
                }
            }
            Step::Send(id) => {
                if world.net.len() < 12 {
                    world.send(*id);
                }
            }
            Step::Fetch(id) => fetch(world, *id),
            Step::Deliver(which) if !world.net.is_empty() => {
                world.deliver(which.index(world.net.len()));
            }
            Step::Drop(which) if !world.net.is_empty() => drop_message(world, *which),
            Step::Deliver(_) | Step::Drop(_) => {}
            Step::See(id, images) => world.see(*id, *images),
            Step::Fence(id) => {
                world.controller.fence(BrokerId(i32::try_from(*id).unwrap()));
                world.check();
            }
            Step::Unfence(id) => world.unfence(*id),
            Step::Elect(id) => {
                world.controller.elect(BrokerId(i32::try_from(*id).unwrap()));
                world.check();
            }
            Step::Kill(id) => world.kill(*id),
            // Only once, because replication does not promise to survive two power losses in a row.
            Step::LosePower(id, lost) if !self.power_lost => {
                self.power_lost = true;
                let end = world.nodes[*id].log.end_offset();
                world.lose_power(*id, Offset(end.0 - i64::from(*lost)));
            }
            Step::LosePower(..) => {}
            Step::Restart(id) => world.restart(*id),
            Step::Checkpoint(id) => world.checkpoint(*id),
            Step::Sync(id) => world.sync(*id),
            Step::DeleteRecords(back) => {
                if let Some(id) = self.leaders().last() {
                    let before = self.world.nodes[*id].log.high_watermark;
                    self.world.delete_records(*id, Offset(before.0 - i64::from(*back)));
                }
            }
            Step::Tick(milliseconds) => world.tick(Duration::from_millis(*milliseconds)),
        }
        self.trace.push(format!("{step:?}"));
        self.note();
    }

    fn note(&mut self) {
        for transcript in self.world.transcript.drain(..) {
            self.trace.push(transcript.clone());
            let reached = match transcript.split_once(": ").map_or("", |(_, what)| what) {
                what if what.starts_with("leads") => CoveredEvent::LeaderChanged,
                what if what.starts_with("truncates") => CoveredEvent::Truncated,
                what if what.starts_with("empties") => CoveredEvent::FullyTruncated,
                what if what.ends_with("acknowledged") => CoveredEvent::Acknowledged,
                what if what.ends_with("may join the ISR") => CoveredEvent::IsrGrew,
                what if what.ends_with("should leave the ISR") => CoveredEvent::IsrShrank,
                "* the ISR stays" => CoveredEvent::RequestRejected,
                _ => continue,
            };
            self.reached.insert(reached);
        }
        if self.power_lost {
            self.reached.insert(CoveredEvent::PowerLost);
        }
    }

    /// Restarts all brokers and ends all delays. Then there must be a leader, a full ISR, and equal logs.
    fn heal(&mut self) {
        let world = &mut self.world;
        world.net.retain(|message| matches!(message.body, Body::Alter { .. } | Body::Altered(_)));
        for _ in 0..200 {
            for id in 0..BROKERS {
                world.restart(id);
                world.see(id, usize::MAX);
                world.unfence(id);
                world.see(id, usize::MAX);
                world.send(id);
            }
            while !world.net.is_empty() {
                world.deliver(0);
            }
            world.tick(Duration::from_millis(1100));
            if has_converged(world) {
                self.reached.insert(CoveredEvent::Healed);
                break;
            }
        }
        if self.world.controller.latest().partition.leader.is_none() {
            // No remaining broker surely has all committed records, so there must be no leader.
            let partition = &self.world.controller.latest().partition;
            assert!(partition.isr.is_empty() && self.world.controller.elr.is_empty());
            self.reached.insert(CoveredEvent::Unavailable);
        }
        self.note();
    }

    /// Checks the result of a walk.
    fn verdict(&mut self) -> Result<(), String> {
        if let Some(violation) = self.world.violations.first() {
            return Err(violation.clone());
        }
        if self.reached.contains(&CoveredEvent::Unavailable) {
            return Ok(());
        }
        if !self.reached.contains(&CoveredEvent::Healed) {
            return Err(format!("it does not heal: {:?}", self.world.controller.latest()));
        }
        for (offset, record) in &self.world.acked {
            let log = &self.world.nodes[0].log;
            let deleted = *offset < log.start_offset();
            if !deleted && log.get(*offset).is_none_or(|entry| entry.1 != *record) {
                return Err(format!("the acknowledged record {record} is lost"));
            }
        }
        Ok(())
    }
}

fn fetch(world: &mut World, id: usize) {
    if world.send(id).is_some() {
        world.deliver(world.net.len() - 1);
        if matches!(world.net.last().map(|message| &message.body), Some(Body::Response { .. })) {
            world.deliver(world.net.len() - 1);
        }
    }
}

/// Drops a message, unless it is to or from the controller, because those are retried until they succeed.
fn drop_message(world: &mut World, which: prop::sample::Index) {
    let at = which.index(world.net.len());
    if matches!(world.net[at].body, Body::Request { .. } | Body::Response { .. }) {
        world.net.remove(at);
    }
}

fn has_converged(world: &World) -> bool {
    let partition = &world.controller.latest().partition;
    let (first, rest) = world.nodes.split_first().unwrap();
    let end = first.log.end_offset();
    partition.leader.is_some()
        && partition.isr.len() == BROKERS
        && rest.iter().all(|node| node.log.end_offset() == end)
        && world.nodes.iter().all(|node| node.log.high_watermark == end)
        && rest.iter().all(|node| {
            let from = node.log.start_offset().max(first.log.start_offset());
            (from.0..end.0).all(|at| node.log.get(Offset(at)) == first.log.get(Offset(at)))
        })
}

fn walked(setup: Setup, steps: &[Step]) -> Walk {
    let mut walk = Walk::new(setup);
    for step in steps {
        walk.take(step);
        if !walk.world.violations.is_empty() {
            return walk;
        }
    }
    walk.heal();
    walk
}

fn holds(setup: Setup, steps: &[Step]) -> Result<(), TestCaseError> {
    let mut walk = walked(setup, steps);
    let verdict = walk.verdict();
    prop_assert!(verdict.is_ok(), "{}\n{}", verdict.unwrap_err(), walk.trace.join("\n"));
    Ok(())
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(400))]

    #[test]
    fn committed_records_stay_and_all_replicas_converge(steps in walk()) {
        holds(Setup::default(), &steps)?;
    }

    /// KIP-279's truncation is as safe, only slower.
    #[test]
    fn querying_for_epochs_before_fetching_is_as_safe(steps in walk()) {
        let policy = ReplicaPolicy { truncation: Truncation::LeaderEpochKip279, ..Default::default() };
        holds(Setup { policy, ..Setup::default() }, &steps)?;
    }
}

/// Returns walks from one seed, so that a count of them is always the same.
fn walks() -> impl Iterator<Item = Vec<Step>> {
    let mut runner = proptest::test_runner::TestRunner::deterministic();
    std::iter::from_fn(move || Some(walk().new_tree(&mut runner).unwrap().current()))
}

/// Returns the number of walks, up to `most`, before one violates an invariant.
fn walks_to_violation(setup: Setup, most: usize) -> Option<usize> {
    walks().take(most).position(|steps| walked(setup, &steps).verdict().is_err())
}

#[test]
fn random_walks_cover_all_kinds_of_events() {
    let reached: SortedSet<CoveredEvent> =
        walks().take(300).flat_map(|steps| walked(Setup::default(), &steps).reached).collect();
    let all = [
        CoveredEvent::LeaderChanged,
        CoveredEvent::IsrShrank,
        CoveredEvent::IsrGrew,
        CoveredEvent::Truncated,
        CoveredEvent::FullyTruncated,
        CoveredEvent::Acknowledged,
        CoveredEvent::PowerLost,
        CoveredEvent::RequestRejected,
        CoveredEvent::Healed,
    ];
    let missing: Vec<_> = all.iter().filter(|one| !reached.contains(one)).collect();
    assert!(missing.is_empty(), "never reached: {missing:?}");
}

#[track_caller]
fn found(policy: ReplicaPolicy, most: usize) {
    let setup = Setup { policy, ..Setup::default() };
    let walks = walks_to_violation(setup, most);
    assert!(walks.is_some(), "{most} walks find nothing");
}

#[test]
fn random_walks_find_truncation_to_the_high_watermark() {
    found(ReplicaPolicy { truncation: Truncation::HighWatermark, ..Default::default() }, 3000);
}

#[test]
fn random_walks_find_diverging_fetches_that_count() {
    let diverging_fetch = DivergingFetch::CountsAsProgress;
    found(ReplicaPolicy { diverging_fetch, ..Default::default() }, 3000);
}

#[test]
fn random_walks_find_the_last_replica_standing() {
    let setup = Setup { elr: Elr::Off, ..Setup::default() };
    assert!(walks_to_violation(setup, 3000).is_some());
}

#[test]
fn random_walks_find_an_epochs_end_without_its_epoch() {
    found(ReplicaPolicy { truncation: Truncation::LeaderEpochKip101, ..Default::default() }, 3000);
}

#[test]
fn random_walks_find_high_watermarks_set_before_truncation() {
    let follower_applies = FollowerApplies::HighWatermarkThenTruncate;
    found(ReplicaPolicy { follower_applies, ..Default::default() }, 3000);
}

#[test]
fn random_walks_find_high_watermarks_under_min_isr() {
    found(ReplicaPolicy { under_min_isr: UnderMinIsr::Advances, ..Default::default() }, 3000);
}
