//! Which votes each role grants.

use super::*;

const NOW: Now = Now { instant: Instant::from_nanos(0), jitter: Jitter(0) };

/// Returns replica `local` in epoch 5, with one record of epoch 4 that needs no sync.
fn replica(local: ReplicaKey, leader: Option<i32>, voted: Option<i32>) -> (Quorum, MemoryLog) {
    let mut config = QuorumConfig::new(local, "c", &[key(1), key(2), key(3)]);
    config.policies.quorum_flush = QuorumFlush::Never;
    let log = MemoryLog { entries: vec![Entry { epoch: 4, value: 0 }], ..MemoryLog::default() };
    let stored = ElectionState {
        epoch: LeaderEpoch(5),
        leader: leader.map(BrokerId),
        voted: voted.map(key),
    };
    let quorum = Quorum::start(NOW, config, Some(stored), &log, &mut Vec::new());
    (quorum, log)
}

fn vote(candidate: ReplicaKey, epoch: i32, last: (i64, i32), ballot: Ballot) -> VoteRequest {
    VoteRequest {
        cluster_id: Some("c".into()),
        voter: None,
        replica: candidate,
        epoch: LeaderEpoch(epoch),
        last: OffsetAndEpoch::new(Offset(last.0), LeaderEpoch(last.1)),
        ballot,
    }
}

fn respond(quorum: &mut Quorum, log: &MemoryLog, request: VoteRequest) -> String {
    let mut effects = Vec::new();
    quorum.handle_request(NOW, log, RequestToken(0), Request::Vote(request), &mut effects);
    let line = effects.iter().find_map(|effect| match effect {
        Effect::Respond { response, .. } => Some(show::response(response)),
        _ => None,
    });
    line.expect("Vote gets an immediate response")
}

#[test]
fn each_role_grants_or_rejects_votes_by_its_rules() {
    let observer = key(9);
    let roles = [
        ("unattached", key(1), None, None),
        ("voted for 2", key(1), None, Some(2)),
        ("voted for 3", key(1), None, Some(3)),
        ("candidate", key(1), None, Some(1)),
        ("follower of 3", key(1), Some(3), None),
        ("resigned", key(1), Some(1), None),
        ("observer", observer, None, None),
    ];
    let mut shown = String::new();
    for (name, local, leader, voted) in roles {
        shown += &format!("{name}\n");
        for ballot in [Ballot::PreVote, Ballot::Vote] {
            for (what, epoch, last) in
                [("same epoch", 5, (1, 4)), ("later epoch", 6, (1, 4)), ("short log", 6, (9, 3))]
            {
                let (mut quorum, log) = replica(local, leader, voted);
                let line = respond(&mut quorum, &log, vote(key(2), epoch, last, ballot));
                shown += &format!("    {ballot:?} of 2, {what}: {line}\n");
            }
        }
    }
    insta::assert_snapshot!(shown);
}

#[test]
fn a_vote_goes_to_one_directory_only() {
    let (mut quorum, log) = replica(key(1), None, Some(2));
    let wiped = ReplicaKey::new(BrokerId(2), uuid::Uuid::from_u128(77));
    let line = respond(&mut quorum, &log, vote(wiped, 5, (1, 4), Ballot::Vote));
    assert_eq!(line, "not granted, epoch 5 led by nobody");
    let line = respond(&mut quorum, &log, vote(key(2), 5, (1, 4), Ballot::Vote));
    assert_eq!(line, "granted, epoch 5 led by nobody");
}

#[test]
fn requests_for_others_are_rejected() {
    let (mut quorum, log) = replica(key(1), None, None);
    let request = vote(key(2), 6, (1, 4), Ballot::Vote);
    let other = VoteRequest { cluster_id: Some("d".into()), ..request.clone() };
    assert_eq!(respond(&mut quorum, &log, other), "rejected: InconsistentClusterId");
    let wiped = ReplicaKey::new(BrokerId(1), uuid::Uuid::from_u128(77));
    let other = VoteRequest { voter: Some(wiped), ..request.clone() };
    let line = respond(&mut quorum, &log, other);
    assert_eq!(line, "not granted, InvalidVoterKey, epoch 6 led by nobody");
    let stale = VoteRequest { epoch: LeaderEpoch(5), ..request.clone() };
    let line = respond(&mut quorum, &log, stale);
    assert_eq!(line, "not granted, FencedLeaderEpoch, epoch 6 led by nobody");
    let line = respond(&mut quorum, &log, vote(key(2), 7, (1, 7), Ballot::Vote));
    assert_eq!(line, "not granted, InvalidRequest, epoch 6 led by nobody");
}

/// `quorum-state` is lost or older than the log, so the replica's vote in the log's epoch is unknown.
#[test]
fn a_replica_is_never_in_an_earlier_epoch_than_its_log() {
    let log = MemoryLog { entries: vec![Entry { epoch: 4, value: 0 }], ..MemoryLog::default() };
    let older = ElectionState { epoch: LeaderEpoch(3), leader: None, voted: Some(key(2)) };
    for stored in [None, Some(older)] {
        let config = QuorumConfig::new(key(1), "c", &[key(1), key(2), key(3)]);
        let quorum = Quorum::start(NOW, config, stored, &log, &mut Vec::new());
        let expected = ElectionState { epoch: LeaderEpoch(4), leader: None, voted: None };
        assert_eq!(quorum.election(), expected);
    }
}

/// Replica 3 won the election in which this one voted for itself. Its next request makes this replica follow it again.
#[test]
fn a_restarted_candidate_follows_the_winner() {
    let (mut quorum, log) = replica(key(1), Some(3), Some(1));
    assert_eq!((quorum.role(), quorum.leader()), (RoleName::Candidate, None));
    let request = BeginQuorumEpochRequest {
        cluster_id: Some("c".into()),
        voter: None,
        leader: BrokerId(3),
        epoch: LeaderEpoch(5),
    };
    let (request, effects) = (Request::BeginQuorumEpoch(request), &mut Vec::new());
    quorum.handle_request(NOW, &log, RequestToken(0), request, effects);
    assert_eq!((quorum.role(), quorum.leader()), (RoleName::Follower, Some(BrokerId(3))));
}

#[test]
fn the_last_epoch_is_rejected() {
    let (mut quorum, log) = replica(key(1), None, None);
    let line = respond(&mut quorum, &log, vote(key(2), i32::MAX, (1, 4), Ballot::Vote));
    assert_eq!(line, "not granted, InvalidRequest, epoch 5 led by nobody");
}
