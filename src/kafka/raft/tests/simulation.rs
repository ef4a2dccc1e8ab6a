//! Replicas under random message loss, delays, power losses, network partitions and snapshots. The invariants must hold
//! by default, and must be violated when a historical bug is enabled.

use proptest::prelude::*;

use super::{invariants::Violation, world::NetworkFaults, *};
use crate::CommitRule;

/// The parameters and fault rates of a run. Rates are per million steps.
#[derive(Clone, Debug)]
struct FaultProfile {
    voters: i32,
    observers: i32,
    network: NetworkFaults,
    power_loss: u32,
    /// Only the leader loses power.
    leader_loss: u32,
    restart: u32,
    network_partition: u32,
    heal: u32,
    append: u32,
    snapshot: u32,
    resign: u32,
    seed: u64,
}

fn profile() -> impl Strategy<Value = FaultProfile> {
    let network = (1..5_usize, 0..100_000_u32, 0..50_000_u32, 1_000..100_000_u64, 0..5_000_u32)
        .prop_map(|(fetch_records, lost, late, sync, mid_call_crash)| NetworkFaults {
            latency: (500, 20_000),
            late,
            lost,
            sync: (100, sync),
            mid_call_crash,
            first_commit_crash: mid_call_crash * 20,
            fetch_records,
            snapshot_bytes: 25,
        });
    let faults = (0..3_000_u32, 0..3_000_u32, 5_000..40_000_u32, 0..8_000_u32, 2_000..20_000_u32);
    let load = (10_000..200_000_u32, 0..10_000_u32, 0..2_000_u32);
    let sizes = (prop::sample::select(vec![3, 5]), 0..2_i32, any::<u64>());
    (network, faults, load, sizes).prop_map(|(network, faults, load, sizes)| {
        let (power_loss, leader_loss, restart, network_partition, heal) = faults;
        let (append, snapshot, resign) = load;
        let (voters, observers, seed) = sizes;
        FaultProfile {
            voters,
            observers,
            network,
            power_loss,
            leader_loss,
            restart,
            network_partition,
            heal,
            append,
            snapshot,
            resign,
            seed,
        }
    })
}

/// Counts the events that a run covered, to detect a search that exercises nothing.
#[derive(Clone, Copy, Default, Debug)]
struct Coverage {
    steps: u64,
    leaders: usize,
    committed: usize,
    truncations: u64,
    installs: u64,
}

fn inject_faults(world: &mut World, profile: &FaultProfile) {
    let any = |world: &mut World| world.rng.below(world.nodes.len() as u64) as usize;
    if world.rng.hits(profile.power_loss) {
        let at = any(world);
        // Some processes are only killed: unsynced records remain, still unsynced.
        if world.rng.below(4) == 0 {
            world.crash(at, usize::MAX);
        } else {
            world.lose_power(at);
        }
    }
    if world.rng.hits(profile.leader_loss)
        && let Some(leader) = world.leader()
    {
        world.lose_power(leader);
    }
    if world.rng.hits(profile.restart) {
        let at = any(world);
        if world.nodes[at].quorum.is_none() {
            world.start(at);
        }
    }
    if world.rng.hits(profile.network_partition) {
        let (at, way) = (any(world), world.rng.below(3));
        world.nodes[at].partitioned = [way != 0, way != 1];
    }
    if world.rng.hits(profile.heal) {
        let at = any(world);
        world.nodes[at].partitioned = [false; 2];
    }
    if world.rng.hits(profile.append) {
        let at = any(world);
        world.append(at);
    }
    if world.rng.hits(profile.snapshot) {
        let at = any(world);
        world.snapshot(at);
    }
    if world.rng.hits(profile.resign)
        && let Some(leader) = world.leader()
    {
        world.resign(leader);
    }
}

/// Returns the violation, if one happens within `steps`.
fn search(
    profile: &FaultProfile,
    policies: QuorumPolicies,
    steps: u64,
) -> (World, Option<Violation>) {
    let mut world = World::new(profile.voters, profile.observers, policies, profile.seed);
    world.network = profile.network.clone();
    for at in 0..world.nodes.len() {
        world.start(at);
    }
    for _ in 0..steps {
        inject_faults(&mut world, profile);
        if world.next_event() < retrial_env::Instant::FAR_FUTURE {
            world.step();
        }
        if let Some(violation) = world.checker.violation.take() {
            return (world, Some(violation));
        }
    }
    (world, None)
}

/// Clears all faults. Within a minute there must be a leader, and all logs must be equal.
fn heal(world: &mut World) -> Result<(), String> {
    world.network = NetworkFaults::NONE;
    for at in 0..world.nodes.len() {
        world.nodes[at].partitioned = [false; 2];
        if world.nodes[at].quorum.is_none() {
            world.start(at);
        }
    }
    for _ in 0..60 {
        world.run_for(Duration::from_secs(1));
        let appended = world.leader().is_some_and(|leader| world.append(leader));
        world.run_for(Duration::from_secs(1));
        if appended && world.has_converged() {
            return Ok(());
        }
    }
    let roles: Vec<_> = world
        .nodes
        .iter()
        .map(|node| node.quorum.as_ref().map(|it| (it.role(), it.epoch(), it.high_watermark())))
        .collect();
    Err(format!("not level at {}: {roles:?}", world.now))
}

fn coverage_of(world: &World) -> Coverage {
    Coverage {
        steps: world.steps,
        leaders: world.checker.leaders(),
        committed: world.checker.committed.len(),
        truncations: world.truncations,
        installs: world.installs,
    }
}

fn holds(profile: &FaultProfile, policies: QuorumPolicies, steps: u64) -> Coverage {
    let (mut world, violation) = search(profile, policies, steps);
    assert_eq!(violation, None, "after {} steps, at {}", world.steps, world.now);
    let healed = heal(&mut world);
    assert_eq!((healed, world.checker.violation.take()), (Ok(()), None));
    coverage_of(&world)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(96))]

    #[test]
    fn committed_records_survive_and_the_quorum_recovers(profile in profile()) {
        holds(&profile, QuorumPolicies::default(), 4_000);
    }

    #[test]
    fn the_quorum_is_as_safe_without_pre_vote(profile in profile()) {
        let policies = QuorumPolicies { pre_vote: PreVote::Off, ..QuorumPolicies::default() };
        holds(&profile, policies, 2_000);
    }
}

/// Returns a profile with every kind of fault enabled.
fn all_faults(voters: i32, seed: u64) -> FaultProfile {
    FaultProfile {
        voters,
        observers: 1,
        network: NetworkFaults {
            latency: (500, 20_000),
            late: 20_000,
            lost: 20_000,
            sync: (100, 20_000),
            mid_call_crash: 500,
            first_commit_crash: 10_000,
            fetch_records: 1,
            snapshot_bytes: 25,
        },
        power_loss: 2_000,
        leader_loss: 2_000,
        restart: 20_000,
        network_partition: 6_000,
        heal: 15_000,
        append: 50_000,
        snapshot: 3_000,
        resign: 500,
        seed,
    }
}

#[test]
fn random_faults_reach_every_kind_of_event() {
    let mut sum = Coverage::default();
    for seed in 0..20 {
        let coverage = holds(&all_faults(3, seed), QuorumPolicies::default(), 5_000);
        sum.steps += coverage.steps;
        sum.leaders += coverage.leaders;
        sum.committed += coverage.committed;
        sum.truncations += coverage.truncations;
        sum.installs += coverage.installs;
    }
    let enough =
        sum.leaders > 200 && sum.committed > 500 && sum.truncations > 20 && sum.installs > 20;
    assert!(enough, "{sum:?}");
}

/// Regression test from the random search: the checker once mistook such a leader for one that had lost records.
#[test]
fn a_leader_that_late_votes_elect_does_no_harm() {
    let network = NetworkFaults {
        latency: (500, 20_000),
        late: 37_037,
        lost: 92_132,
        sync: (100, 71_221),
        mid_call_crash: 641,
        first_commit_crash: 12_820,
        fetch_records: 3,
        snapshot_bytes: 25,
    };
    let profile = FaultProfile {
        voters: 5,
        observers: 1,
        network,
        power_loss: 21,
        leader_loss: 2_015,
        restart: 33_032,
        network_partition: 112,
        heal: 14_022,
        append: 190_020,
        snapshot: 77,
        resign: 453,
        seed: 4_300_101_647_946_833_133,
    };
    let (mut world, violation) = search(&profile, QuorumPolicies::default(), 4_000);
    assert_eq!((violation, world.checker.overtaken_leaders), (None, 1));
    assert_eq!((heal(&mut world), world.checker.violation), (Ok(()), None));
}

/// Tries seeds from 0 on, and returns the first violation with its seed.
fn seeds_to_violation(
    profile: impl Fn(u64) -> FaultProfile,
    policies: QuorumPolicies,
    steps: u64,
    most: u64,
) -> (u64, Violation) {
    for seed in 0..most {
        if let (_, Some(violation)) = search(&profile(seed), policies, steps) {
            return (seed, violation);
        }
    }
    panic!("no violation in {most} seeds");
}

/// True if committed records are lost or about to be; a mere risk does not count.
fn is_loss(violation: &Violation) -> bool {
    matches!(
        violation,
        Violation::LeaderLacksCommitted { .. }
            | Violation::CommittedChanged { .. }
            | Violation::Halted { .. }
    )
}

/// KAFKA-10533: a voter acknowledges records that it may lose.
#[test]
fn acknowledging_before_fsync_loses_committed_records() {
    let policies = QuorumPolicies { quorum_flush: QuorumFlush::Never, ..QuorumPolicies::default() };
    let (_, violation) = seeds_to_violation(|seed| all_faults(3, seed), policies, 5_000, 200);
    assert!(is_loss(&violation), "{violation:?}");
    for seed in 0..10 {
        holds(&all_faults(3, seed), QuorumPolicies::default(), 5_000);
    }
}

/// Returns a profile in which leaders rarely survive until their first record is replicated. Syncs are immediate.
fn short_leaderships(seed: u64) -> FaultProfile {
    FaultProfile {
        network: NetworkFaults {
            sync: (100, 500),
            first_commit_crash: 500_000,
            fetch_records: 1,
            ..all_faults(3, seed).network
        },
        observers: 0,
        power_loss: 0,
        leader_loss: 15_000,
        restart: 30_000,
        network_partition: 5_000,
        heal: 20_000,
        append: 100_000,
        snapshot: 0,
        resign: 0,
        ..all_faults(3, seed)
    }
}

/// KAFKA-12619: the leader commits records of an older epoch before one of its own.
#[test]
fn committing_before_an_own_record_loses_committed_records() {
    let policies =
        QuorumPolicies { commit_rule: CommitRule::EpochStart, ..QuorumPolicies::default() };
    let (_, violation) = seeds_to_violation(short_leaderships, policies, 5_000, 200);
    assert!(is_loss(&violation), "{violation:?}");
    for seed in 0..10 {
        holds(&short_leaderships(seed), QuorumPolicies::default(), 5_000);
    }
}

/// Figure 8 of the Raft paper. It does not rely on the off-by-one error, so the rule of 2.8 survives the same seed.
#[test]
fn committing_records_of_any_epoch_loses_more() {
    let under = |commit_rule| QuorumPolicies { commit_rule, ..QuorumPolicies::default() };
    let five = |seed| FaultProfile { voters: 5, ..short_leaderships(seed) };
    let lost =
        |seed, rule| search(&five(seed), under(rule), 5_000).1.is_some_and(|it| is_loss(&it));
    let found = (0..200)
        .find(|&seed| lost(seed, CommitRule::AnyEpoch) && !lost(seed, CommitRule::EpochStart));
    let seed = found.expect("a seed on which the rules differ");
    holds(&five(seed), under(CommitRule::OwnEpochRecord), 5_000);
}

#[test]
fn a_lone_voter_leads_at_once() {
    let mut world = World::new(1, 1, QuorumPolicies::default(), 1);
    world.start(0);
    world.start(1);
    world.run_for(Duration::from_millis(100));
    assert_eq!(world.nodes[0].quorum.as_ref().map(|it| it.role()), Some(RoleName::Leader));
    heal(&mut world).unwrap();
}
