//! Transcripts of a few replicas under scripted events.
//!
//! A script has one command per line, followed by the replicas' timestamped actions. `2: <- 1 ...` is a request or
//! response from 1 arriving at 2; Fetches that return nothing new are omitted. A message or a sync takes 1 ms. An
//! election timeout is 1 s plus the replica's `jitter` (0 to 100) as a percentage.

use std::{fmt::Write as _, time::Duration};

use super::*;

struct Transcript {
    world: World,
    shown: String,
}

fn number<T: std::str::FromStr>(word: &str) -> T {
    word.parse().unwrap_or_else(|_| panic!("`{word}` is no number"))
}

fn node(word: &str) -> usize {
    number::<usize>(word) - 1
}

impl Transcript {
    fn play(voters: i32, observers: i32, policies: QuorumPolicies, script: &str) -> String {
        let mut world = World::new(voters, observers, policies, 0);
        world.transcript = Some(Vec::new());
        for node in &mut world.nodes {
            node.jitter = Some(0);
        }
        let mut transcript = Transcript { world, shown: String::new() };
        for line in script.lines().map(str::trim).filter(|line| !line.is_empty()) {
            writeln!(transcript.shown, "{line}").unwrap();
            let words: Vec<&str> = line.split_whitespace().collect();
            transcript.act(&words);
            for line in transcript.world.transcript.as_mut().unwrap().drain(..) {
                if is_informative(&line) {
                    writeln!(transcript.shown, "    {line}").unwrap();
                }
            }
            assert_eq!(transcript.world.checker.violation, None, "{}", transcript.shown);
        }
        transcript.shown
    }

    fn act(&mut self, words: &[&str]) {
        let world = &mut self.world;
        match words {
            ["start", nodes @ ..] => nodes.iter().for_each(|at| world.start(node(at))),
            ["run", milliseconds] => world.run_for(Duration::from_millis(number(milliseconds))),
            ["jitter", at, percent] => {
                world.nodes[node(at)].jitter = Some(u32::MAX / 100 * number::<u32>(percent));
            }
            ["append", at, count] => {
                for _ in 0..number(count) {
                    assert!(world.append(node(at)), "{at} may not append");
                }
            }
            ["isolate", at] => world.nodes[node(at)].partitioned = [true; 2],
            ["heal", at] => world.nodes[node(at)].partitioned = [false; 2],
            ["power-loss", nodes @ ..] => nodes.iter().for_each(|at| world.crash(node(at), 0)),
            ["kill", nodes @ ..] => nodes.iter().for_each(|at| world.crash(node(at), usize::MAX)),
            ["snapshot", at] => {
                assert!(world.snapshot(node(at)), "{at} has nothing to put into it")
            }
            ["wipe", at] => {
                // A new directory, which the voters do not know.
                world.nodes[node(at)].config.local.directory = uuid::Uuid::from_u128(99);
            }
            ["resign", at] => world.resign(node(at)),
            ["logs"] => self.logs(),
            other => panic!("{other:?} is no command"),
        }
    }

    fn logs(&mut self) {
        for (at, node) in self.world.nodes.iter().enumerate() {
            let epochs: Vec<String> =
                node.log.entries[node.log.start..].iter().map(|it| it.epoch.to_string()).collect();
            let start = node.log.start;
            let role = node.quorum.as_ref().map(|quorum| {
                let known = quorum.high_watermark().map_or(-1, |known| known.0);
                format!("{:?} epoch {} hw {known}", quorum.role(), quorum.epoch())
            });
            let role = role.unwrap_or_else(|| "down".into());
            writeln!(self.shown, "    {}: {role}, from {start}: [{}]", at + 1, epochs.join(" "))
                .unwrap();
        }
    }
}

/// True if the line belongs in the transcript. Fetch requests do not, nor do empty responses unless they fence an
/// epoch.
fn is_informative(line: &str) -> bool {
    let nothing = line.contains(" 0 records hw ") && !line.contains("Fenced");
    !line.contains(" fetch epoch ") && !nothing
}

/// Runs a script on three voters and `observers` observers. Replica 1 has the shortest election timeout, and 3 the
/// longest.
fn three(observers: i32, policies: QuorumPolicies, script: &str) -> String {
    Transcript::play(3, observers, policies, &format!("jitter 2 50\njitter 3 90\n{script}"))
}

/// Runs a script on three voters that have elected replica 1.
fn led_by_1(script: &str) -> String {
    three(0, QuorumPolicies::default(), &format!("start 1 2 3\nrun 1100\n{script}"))
}

fn without_pre_vote() -> QuorumPolicies {
    QuorumPolicies { pre_vote: PreVote::Off, ..QuorumPolicies::default() }
}

#[test]
fn the_first_election_of_three() {
    let script = "
        start 1 2 3
        run 1020
        append 1 2
        run 20
        logs";
    insta::assert_snapshot!(three(0, QuorumPolicies::default(), script));
}

#[test]
fn a_split_vote_is_followed_by_another_election() {
    let script = "
        jitter 2 0
        jitter 3 0
        start 1 2 3
        run 1001
        jitter 2 90
        jitter 3 60
        run 300
        logs";
    insta::assert_snapshot!(Transcript::play(3, 0, without_pre_vote(), script));
}

#[test]
fn a_deposed_leader_truncates_unreplicated_records() {
    let script = "
        isolate 1
        append 1 2
        run 3600
        logs
        append 2 1
        heal 1
        run 3000
        logs";
    insta::assert_snapshot!(led_by_1(script));
}

#[test]
fn a_leader_that_was_restarted_neither_leads_nor_votes_in_its_epoch() {
    let script = "
        power-loss 1
        start 1
        run 100
        logs";
    insta::assert_snapshot!(led_by_1(script));
}

#[test]
fn votes_and_epochs_survive_the_loss_of_all_power() {
    let script = "
        append 1 1
        run 20
        power-loss 1 2 3
        start 2 3
        run 4000
        logs";
    insta::assert_snapshot!(led_by_1(script));
}

#[test]
fn a_voter_that_was_isolated_does_not_disturb_the_others() {
    let script = "
        isolate 3
        run 10000
        logs
        heal 3
        run 4000
        logs";
    insta::assert_snapshot!(led_by_1(script));
}

#[test]
fn without_pre_vote_a_voter_that_was_isolated_disturbs_the_others() {
    let script = "
        start 1 2 3
        run 1100
        isolate 3
        run 10000
        logs
        heal 3
        run 4000
        logs";
    insta::assert_snapshot!(three(0, without_pre_vote(), script));
}

#[test]
fn a_leader_without_fetches_from_a_majority_resigns() {
    let script = "
        kill 2 3
        run 4000
        logs";
    insta::assert_snapshot!(led_by_1(script));
}

#[test]
fn a_resigning_leader_names_its_successor() {
    let script = "
        isolate 2
        append 1 1
        run 100
        heal 2
        resign 1
        run 100
        logs";
    insta::assert_snapshot!(led_by_1(script));
}

#[test]
fn a_voter_behind_the_log_start_fetches_a_snapshot() {
    let script = "
        start 1 2
        run 1100
        append 1 20
        run 20
        snapshot 1
        append 1 2
        start 3
        run 100
        logs";
    insta::assert_snapshot!(three(0, QuorumPolicies::default(), script));
}

#[test]
fn a_single_voter_elects_itself() {
    let script = "
        start 1
        run 10
        append 1 1
        run 10
        power-loss 1
        start 1
        run 2000
        logs";
    insta::assert_snapshot!(Transcript::play(1, 0, QuorumPolicies::default(), script));
}

#[test]
fn an_observer_finds_the_leader_and_never_votes() {
    let script = "
        start 1 2 3
        run 1100
        start 4
        run 20
        append 1 1
        run 20
        kill 1
        run 4000
        logs";
    insta::assert_snapshot!(three(1, QuorumPolicies::default(), script));
}

#[test]
fn a_wiped_voter_is_another_replica() {
    let script = "
        start 1 2
        wipe 3
        run 1100
        start 3
        append 1 1
        run 1100
        logs";
    insta::assert_snapshot!(three(0, QuorumPolicies::default(), script));
}
