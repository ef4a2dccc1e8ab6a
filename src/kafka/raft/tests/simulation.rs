//! Replicas under random message loss, delays, power losses, network partitions and snapshots. The invariants must hold
//! by default, and must be violated when a historical bug is enabled.

use proptest::prelude::*;

use super::{watcher::Violation, world::Weather, *};
use crate::CommitRule;

/// The parameters and fault rates of a run. Rates are per million steps.
#[derive(Clone, Debug)]
struct Climate {
    voters: i32,
    observers: i32,
    weather: Weather,
    power_loss: u32,
    /// Only the leader loses power.
    leader_loss: u32,
    restart: u32,
    sever: u32,
    mend: u32,
    append: u32,
    snapshot: u32,
    resign: u32,
    seed: u64,
}

fn climate() -> impl Strategy<Value = Climate> {
    let weather = (1..5_usize, 0..100_000_u32, 0..50_000_u32, 1_000..100_000_u64, 0..5_000_u32)
        .prop_map(|(fetch_records, lost, late, sync, mid_call_crash)| Weather {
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
    (weather, faults, load, sizes).prop_map(|(weather, faults, load, sizes)| {
        let (power_loss, leader_loss, restart, sever, mend) = faults;
        let (append, snapshot, resign) = load;
        let (voters, observers, seed) = sizes;
        Climate {
            voters,
            observers,
            weather,
            power_loss,
            leader_loss,
            restart,
            sever,
            mend,
            append,
            snapshot,
            resign,
            seed,
        }
    })
}

/// Counts the events that a run covered, to detect a search that exercises nothing.
#[derive(Clone, Copy, Default, Debug)]
struct Met {
    steps: u64,
    leaders: usize,
    committed: usize,
    truncations: u64,
    installs: u64,
}

fn befall(world: &mut World, climate: &Climate) {
    let any = |world: &mut World| world.dice.below(world.nodes.len() as u64) as usize;
    if world.dice.hits(climate.power_loss) {
        let at = any(world);
        // Some processes are only killed: unsynced records remain, still unsynced.
        if world.dice.below(4) == 0 {
            world.crash(at, usize::MAX);
        } else {
            world.lose_power(at);
        }
    }
    if world.dice.hits(climate.leader_loss)
        && let Some(leader) = world.leader()
    {
        world.lose_power(leader);
    }
    if world.dice.hits(climate.restart) {
        let at = any(world);
        if world.nodes[at].quorum.is_none() {
            world.start(at);
        }
    }
    if world.dice.hits(climate.sever) {
        let (at, way) = (any(world), world.dice.below(3));
        world.nodes[at].severed = [way != 0, way != 1];
    }
    if world.dice.hits(climate.mend) {
        let at = any(world);
        world.nodes[at].severed = [false; 2];
    }
    if world.dice.hits(climate.append) {
        let at = any(world);
        world.append(at);
    }
    if world.dice.hits(climate.snapshot) {
        let at = any(world);
        world.snapshot(at);
    }
    if world.dice.hits(climate.resign)
        && let Some(leader) = world.leader()
    {
        world.resign(leader);
    }
}

/// Returns the violation, if one happens within `steps`.
fn search(climate: &Climate, policies: QuorumPolicies, steps: u64) -> (World, Option<Violation>) {
    let mut world = World::new(climate.voters, climate.observers, policies, climate.seed);
    world.weather = climate.weather.clone();
    for at in 0..world.nodes.len() {
        world.start(at);
    }
    for _ in 0..steps {
        befall(&mut world, climate);
        if world.next_event() < retrial_env::Instant::FAR_FUTURE {
            world.step();
        }
        if let Some(violation) = world.watcher.violation.take() {
            return (world, Some(violation));
        }
    }
    (world, None)
}

/// Clears all faults. Within a minute there must be a leader, and all logs must be equal.
fn heal(world: &mut World) -> Result<(), String> {
    world.weather = Weather::FINE;
    for at in 0..world.nodes.len() {
        world.nodes[at].severed = [false; 2];
        if world.nodes[at].quorum.is_none() {
            world.start(at);
        }
    }
    for _ in 0..60 {
        world.run_for(Duration::from_secs(1));
        let appended = world.leader().is_some_and(|leader| world.append(leader));
        world.run_for(Duration::from_secs(1));
        if appended && world.is_level() {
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

fn met(world: &World) -> Met {
    Met {
        steps: world.steps,
        leaders: world.watcher.leaders(),
        committed: world.watcher.committed.len(),
        truncations: world.truncations,
        installs: world.installs,
    }
}

fn holds(climate: &Climate, policies: QuorumPolicies, steps: u64) -> Met {
    let (mut world, violation) = search(climate, policies, steps);
    assert_eq!(violation, None, "after {} steps, at {}", world.steps, world.now);
    let healed = heal(&mut world);
    assert_eq!((healed, world.watcher.violation.take()), (Ok(()), None));
    met(&world)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(96))]

    #[test]
    fn committed_records_survive_and_the_quorum_recovers(climate in climate()) {
        holds(&climate, QuorumPolicies::default(), 4_000);
    }

    #[test]
    fn the_quorum_is_as_safe_without_pre_vote(climate in climate()) {
        let policies = QuorumPolicies { pre_vote: PreVote::Off, ..QuorumPolicies::default() };
        holds(&climate, policies, 2_000);
    }
}

/// Returns a profile with every kind of fault enabled.
fn rough(voters: i32, seed: u64) -> Climate {
    Climate {
        voters,
        observers: 1,
        weather: Weather {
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
        sever: 6_000,
        mend: 15_000,
        append: 50_000,
        snapshot: 3_000,
        resign: 500,
        seed,
    }
}

#[test]
fn random_faults_reach_every_kind_of_event() {
    let mut sum = Met::default();
    for seed in 0..20 {
        let met = holds(&rough(3, seed), QuorumPolicies::default(), 5_000);
        sum.steps += met.steps;
        sum.leaders += met.leaders;
        sum.committed += met.committed;
        sum.truncations += met.truncations;
        sum.installs += met.installs;
    }
    let enough =
        sum.leaders > 200 && sum.committed > 500 && sum.truncations > 20 && sum.installs > 20;
    assert!(enough, "{sum:?}");
}

/// Regression test from the random search: the checker once mistook such a leader for one that had lost records.
#[test]
fn a_leader_that_late_votes_elect_does_no_harm() {
    let weather = Weather {
        latency: (500, 20_000),
        late: 37_037,
        lost: 92_132,
        sync: (100, 71_221),
        mid_call_crash: 641,
        first_commit_crash: 12_820,
        fetch_records: 3,
        snapshot_bytes: 25,
    };
    let climate = Climate {
        voters: 5,
        observers: 1,
        weather,
        power_loss: 21,
        leader_loss: 2_015,
        restart: 33_032,
        sever: 112,
        mend: 14_022,
        append: 190_020,
        snapshot: 77,
        resign: 453,
        seed: 4_300_101_647_946_833_133,
    };
    let (mut world, violation) = search(&climate, QuorumPolicies::default(), 4_000);
    assert_eq!((violation, world.watcher.overtaken_leaders), (None, 1));
    assert_eq!((heal(&mut world), world.watcher.violation), (Ok(()), None));
}

/// Tries seeds from 0 on, and returns the first violation with its seed.
fn seeds_to_violation(
    climate: impl Fn(u64) -> Climate,
    policies: QuorumPolicies,
    steps: u64,
    most: u64,
) -> (u64, Violation) {
    for seed in 0..most {
        if let (_, Some(violation)) = search(&climate(seed), policies, steps) {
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
    let (_, violation) = seeds_to_violation(|seed| rough(3, seed), policies, 5_000, 200);
    assert!(is_loss(&violation), "{violation:?}");
    for seed in 0..10 {
        holds(&rough(3, seed), QuorumPolicies::default(), 5_000);
    }
}

/// Returns a profile in which leaders rarely survive until their first record is replicated. Syncs are immediate.
fn short_reigns(seed: u64) -> Climate {
    Climate {
        weather: Weather {
            sync: (100, 500),
            first_commit_crash: 500_000,
            fetch_records: 1,
            ..rough(3, seed).weather
        },
        observers: 0,
        power_loss: 0,
        leader_loss: 15_000,
        restart: 30_000,
        sever: 5_000,
        mend: 20_000,
        append: 100_000,
        snapshot: 0,
        resign: 0,
        ..rough(3, seed)
    }
}

/// KAFKA-12619: the leader commits records of an older epoch before one of its own.
#[test]
fn committing_before_an_own_record_loses_committed_records() {
    let policies =
        QuorumPolicies { commit_rule: CommitRule::EpochStart, ..QuorumPolicies::default() };
    let (_, violation) = seeds_to_violation(short_reigns, policies, 5_000, 200);
    assert!(is_loss(&violation), "{violation:?}");
    for seed in 0..10 {
        holds(&short_reigns(seed), QuorumPolicies::default(), 5_000);
    }
}

/// Figure 8 of the Raft paper. It does not rely on the off-by-one error, so the rule of 2.8 survives the same seed.
#[test]
fn committing_records_of_any_epoch_loses_more() {
    let under = |commit_rule| QuorumPolicies { commit_rule, ..QuorumPolicies::default() };
    let five = |seed| Climate { voters: 5, ..short_reigns(seed) };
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
