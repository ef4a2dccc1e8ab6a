//! A follower's requests, and its handling of the responses.

use super::{script::play, *};

fn truncating(truncation: Truncation) -> Setup {
    let policy = ReplicaPolicy { truncation, ..Default::default() };
    Setup { policy, ..Setup::default() }
}

#[test]
fn a_follower_ahead_of_its_leader_retries_later() {
    cluster().plays(transcript!(@r"
    elect b1
    see b2
        b2: follows b1 in epoch 1
    fetch b2
        b2 sends: fetch from 0 (epoch 1)
        b2 receives: UNKNOWN_LEADER_EPOCH
    send b2
        b2 sends: nothing
    tick 1000
    see b1
        b1: leads in epoch 1
    fetch b2
        b2 sends: fetch from 0 (epoch 1)
        b2 receives: nothing with high watermark 0
        b2: appends nothing
    "));
}

#[test]
fn a_follower_behind_the_metadata_waits_for_it() {
    cluster().plays(transcript!(@r"
    elect b1
    see b0 b1
        b0: follows b1 in epoch 1
        b1: leads in epoch 1
    fetch b2
        b2 sends: fetch from 0 (epoch 0)
        b2 receives: FENCED_LEADER_EPOCH
    send b2
        b2 sends: nothing
    tick 5000
    send b2
        b2 sends: nothing
    see b2
        b2: follows b1 in epoch 1
    fetch b2
        b2 sends: fetch from 0 (epoch 1)
        b2 receives: nothing with high watermark 0
        b2: appends nothing
    "));
}

#[test]
fn the_response_to_an_outdated_fetch_is_dropped() {
    cluster().plays(transcript!(@r"
    produce b0
    send b2
        b2 sends: fetch from 0 (epoch 0)
    take b2
    elect b1
    see b1 b2
        b1: leads in epoch 1
        b2: follows b1 in epoch 1
    give b2
        b2 receives: a0 with high watermark 0
    logs
        b0 0:  | a0
        b1 0:  |
        b2 0:  |
    "));
}

#[test]
fn a_lost_fetch_is_sent_again() {
    cluster().plays(transcript!(@r"
    produce b0
    send b2
        b2 sends: fetch from 0 (epoch 0)
    take b2
    drop b2
    fetch b2
        b2 sends: fetch from 0 (epoch 0)
        b2 receives: a0 with high watermark 0
        b2: appends a0
    "));
}

#[test]
fn a_broker_out_of_the_assignment_is_rejected() {
    cluster().plays(transcript!(@r"
    reassign b0 b1
    see b0
    fetch b2
        b2 sends: fetch from 0 (epoch 0)
        b2 receives: UNKNOWN_LEADER_EPOCH
    "));
}

#[test]
fn a_follower_below_the_leaders_log_start_truncates_fully() {
    cluster().plays(transcript!(@r"
    fence b2
    see b0 b1
    produce b0
    produce b0
    fetch b1
        b1 sends: fetch from 0 (epoch 0)
        b0: low watermark moved
        b1 receives: a0 b0 with high watermark 0
        b1: appends a0 b0
    fetch b1
        b1 sends: fetch from 2 after epoch 0 (epoch 0)
        b0: high watermark 2
        b0: a acknowledged
        b0: b acknowledged
        b1 receives: nothing with high watermark 0
        b1: appends nothing
    fetch b1
        b1 sends: fetch from 2 after epoch 0 (epoch 0)
        b1 receives: nothing with high watermark 2
        b1: appends nothing
        b1: high watermark 2
    delete-records b0 2
    fetch b1
        b1 sends: fetch from 2 after epoch 0 (epoch 0)
        b1 receives: nothing with high watermark 2
        b1: appends nothing
        b1: log starts at 2
    unfence b2
    see b0
    fetch b2
        b2 sends: fetch from 0 (epoch 0)
        b2 receives: OFFSET_OUT_OF_RANGE
    fetch b2
        b2 sends: where does the log end (epoch 0)
        b2 receives: at 2
    fetch b2
        b2 sends: where does the log start (epoch 0)
        b2 receives: at 2
        b2: empties its log, starts at 2
    fetch b2
        b2 sends: fetch from 2 (epoch 0)
        b0: * b2 may join the ISR
        b0: proposes ISR [b0@0 b1@0 b2@0] in epoch 0, partition epoch 1
        b0: low watermark moved
        b2 receives: nothing with high watermark 2
        b2: appends nothing
        b2: log starts at 2
    logs
        b0 2:  |
        b1 2:  |
        b2 2:  |
    "));
}

/// The leader wrote more records before the follower looked up its end offset. The logs diverge, and without an epoch
/// in the fetch the follower cannot detect it.
#[test]
fn a_follower_back_in_range_resumes_fetching() {
    World::new(truncating(Truncation::HighWatermark)).after_an_unclean_election().plays(
        transcript!(@r"
    produce b2 acks=1
    produce b2 acks=1
    produce b2 acks=1
    fetch b1
        b1 sends: where does the log end (epoch 1)
        b1 receives: at 3
    fetch b1
        b1 sends: where does the log start (epoch 1)
        b1 receives: at 0
    fetch b1
        b1 sends: fetch from 2 (epoch 1)
        b2: * b1 may join the ISR
        b2: proposes ISR [b1@0 b2@0] in epoch 1, partition epoch 2
        b1 receives: e1 with high watermark 0
        b1: appends e1
        b1: high watermark 0
    logs
        b0 0: a0 b0 |
        b1 0:  | a0 b0 e1
        b2 0:  | c1 d1 e1
    "),
    );
}

#[test]
fn a_follower_above_the_leaders_end_truncates() {
    World::new(truncating(Truncation::HighWatermark)).after_an_unclean_election().plays(
        transcript!(@r"
    fetch b1
        b1 sends: where does the log end (epoch 1)
        b1 receives: at 0
        b1: truncates to 0
    fetch b1
        b1 sends: fetch from 0 (epoch 1)
        b2: * b1 may join the ISR
        b2: proposes ISR [b1@0 b2@0] in epoch 1, partition epoch 2
        b1 receives: nothing with high watermark 0
        b1: appends nothing
    "),
    );
}

#[test]
fn epochs_may_be_queried_before_fetching() {
    World::new(truncating(Truncation::LeaderEpochKip279)).with_one_record_fetched().plays(
        transcript!(@r"
    produce b0 acks=1
    elect b1
    see b1
        b1: leads in epoch 1
    produce b1 acks=1
    elect b2
    see b2
        b2: leads in epoch 2
    produce b2
    see b0 b1
        b0: follows b2 in epoch 2
        b1: follows b2 in epoch 2
    fetch b1
        b1 sends: where does epoch 1 end (epoch 2)
        b1 receives: epoch 0 ends at 1
        b1: truncates to 1
    fetch b1
        b1 sends: fetch from 1 (epoch 2)
        b1 receives: d2 with high watermark 0
        b1: appends d2
    fetch b0
        b0 sends: where does epoch 0 end (epoch 2)
        b0 receives: epoch 0 ends at 1
        b0: truncates to 1
    fetch b0
        b0 sends: fetch from 1 (epoch 2)
        b2: high watermark 1
        b2: low watermark moved
        b0 receives: d2 with high watermark 0
        b0: appends d2
    logs
        b0 0:  | a0 d2
        b1 0:  | a0 d2
        b2 0: a0 | d2
    "),
    );
}

/// The divergence cannot be found, because the records to compare are deleted.
#[test]
fn a_divergence_below_the_leaders_log_start_truncates_fully() {
    cluster().plays(transcript!(@r"
    min-isr b0 1
    produce b0 acks=1
    fetch b1
        b1 sends: fetch from 0 (epoch 0)
        b1 receives: a0 with high watermark 0
        b1: appends a0
    produce b0 acks=1
    produce b0 acks=1
    produce b0 acks=1
    elect-unclean b1
    see b1
        b1: leads in epoch 1
    produce b1 acks=1
    elect-unclean b0
    see b0
        b0: leads in epoch 2
        b0: high watermark 4
    delete-records b0 3
    see b1
        b1: follows b0 in epoch 2
    fetch b1
        b1 sends: fetch from 2 after epoch 1 (epoch 2)
        b1 receives: OFFSET_OUT_OF_RANGE
    fetch b1
        b1 sends: where does the log end (epoch 2)
        b1 receives: at 4
    fetch b1
        b1 sends: where does the log start (epoch 2)
        b1 receives: at 3
        b1: empties its log, starts at 3
    "));
}

/// Sends b1's fetch to b0, and returns true if b0 handles it as a repetition.
fn repeats(world: &mut World) -> bool {
    world.send(1).unwrap();
    let Some(Body::Request { fetch: Some(fetch), .. }) = world.net.pop().map(|sent| sent.body)
    else {
        panic!("b1 fetches");
    };
    is_repeated_fetch(world, &fetch)
}

fn is_repeated_fetch(world: &mut World, fetch: &FollowerFetch) -> bool {
    world.act(0, |replica, context, _| replica.handle_repeated_fetch(context, fetch)).unwrap()
}

#[test]
fn a_repeated_fetch_is_distinguished_from_others() {
    let mut world = run(Setup::default(), "fetch b1 b2");
    assert!(repeats(&mut world));
    play(&mut world, "produce b0 acks=1");
    assert!(!repeats(&mut world), "there is a record to fetch");
    play(&mut world, "fetch b1");
    assert!(!repeats(&mut world), "b0 has not heard that b1 has it");
    play(&mut world, "fetch b1");
    assert!(repeats(&mut world));
    // The repetition counts as a fetch: b1 had the whole log 20 s before the next record, not 40 s.
    play(&mut world, "tick 20000");
    assert!(repeats(&mut world));
    play(&mut world, "tick 20000");
    play(&mut world, "produce b0 acks=1");
    play(&mut world, "tick 1");
    let leaves = |transcript: &String| transcript.contains("should leave the ISR");
    let transcript: Vec<_> =
        world.transcript.iter().filter(|transcript| leaves(transcript)).collect();
    assert_eq!(transcript, ["b0: * [b2] should leave the ISR"]);
    play(&mut world, "elect b2");
    play(&mut world, "elect b0");
    play(&mut world, "see b0");
    assert!(!repeats(&mut world), "b1 means an older epoch");
}
