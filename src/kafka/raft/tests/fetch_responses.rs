//! How a follower handles Fetch responses, including ones that no correct leader sends.

use super::*;

const NOW: Now = Now { instant: Instant::from_nanos(0), jitter: Jitter(0) };
const LEADER: BrokerId = BrokerId(3);

/// Replica 1 follows replica 3 in epoch 5, with two records of epoch 4 that are synced.
struct Follower {
    quorum: Quorum,
    log: MemoryLog,
    asked: Correlation,
}

impl Follower {
    fn new() -> Self {
        let mut config = QuorumConfig::new(key(1), "c", &[key(1), key(2), key(3)]);
        config.policies.quorum_flush = QuorumFlush::Never;
        let entry = |value| Entry { epoch: 4, value };
        let log = MemoryLog { entries: vec![entry(0), entry(1)], ..MemoryLog::default() };
        let stored = ElectionState { epoch: LeaderEpoch(5), leader: Some(LEADER), voted: None };
        let mut effects = Vec::new();
        let quorum = Quorum::start(NOW, config, Some(stored), &log, &mut effects);
        Follower { quorum, log, asked: sent_request(&effects).expect("it fetches") }
    }

    /// Delivers a response from the leader, and returns the effects.
    fn receive(&mut self, high_watermark: i64, outcome: FetchOutcome) -> Vec<Effect> {
        let response = Response::Fetch(FetchResponse {
            status: ResponseStatus { error: None, epoch: LeaderEpoch(5), leader: Some(LEADER) },
            high_watermark: Some(Offset(high_watermark)),
            log_start: Offset(0),
            outcome,
        });
        let mut effects = Vec::new();
        self.quorum.handle_response(NOW, &self.log, LEADER, self.asked, response, &mut effects);
        self.asked = sent_request(&effects).unwrap_or(self.asked);
        effects
    }
}

fn sent_request(effects: &[Effect]) -> Option<Correlation> {
    effects.iter().find_map(|effect| match effect {
        Effect::Send { correlation, .. } => Some(*correlation),
        _ => None,
    })
}

const NOTHING: FetchOutcome = FetchOutcome::Records(Bytes::new());

fn at(offset: i64, epoch: i32) -> OffsetAndEpoch {
    OffsetAndEpoch::new(Offset(offset), LeaderEpoch(epoch))
}

#[test]
fn a_leader_that_truncates_committed_records_is_not_followed() {
    let mut follower = Follower::new();
    assert!(follower.receive(2, NOTHING).contains(&Effect::HighWatermarkMoved(Offset(2))));
    let fell = Fault::HighWatermarkDecreased { reported: Offset(1), known: Offset(2) };
    assert!(follower.receive(1, NOTHING).contains(&Effect::Halt(fell)));
}

#[test]
fn committed_records_are_never_truncated() {
    let mut follower = Follower::new();
    let cut = follower.receive(1, FetchOutcome::Diverging(at(0, 0)));
    assert!(cut.contains(&Effect::TruncateLog { to: Offset(0) }), "{cut:?}");
    let mut follower = Follower::new();
    follower.receive(1, NOTHING);
    let rejected = follower.receive(1, FetchOutcome::Diverging(at(0, 0)));
    let fault = Fault::CommittedTruncated { to: Offset(0), high_watermark: Offset(1) };
    assert!(rejected.contains(&Effect::Halt(fault)), "{rejected:?}");
}

/// A power loss hit after the snapshot was complete but before it replaced the log, which has a later epoch.
#[test]
fn an_already_complete_snapshot_is_installed_immediately() {
    let mut follower = Follower::new();
    let snapshot = at(7, 3);
    follower.receive(0, FetchOutcome::Snapshot(snapshot));
    assert_eq!(follower.quorum.fetching_snapshot(), Some((snapshot, 0)));
    let mut follower = Follower::new();
    follower.log.snapshots.insert(snapshot, 70);
    let effects = follower.receive(0, FetchOutcome::Snapshot(snapshot));
    assert!(effects.contains(&Effect::InstallSnapshot { snapshot }), "{effects:?}");
}
