//! Tests of share partitions and of the share coordinator.

use proptest::prelude::*;
use retrial_config::{BrokerConfig, Settings, ShareConfig, ShareGroupConfig, Side};
use retrial_env::WallTime;
use retrial_metadata::{MetadataRecord, PartitionImage};

use super::{records::StateRecord, *};
use crate::prelude::*;
use crate::{Content, Coordinator, Effect, Effects, Now, RequestToken};

const ACCEPT: i8 = 1;
const RELEASE: i8 = 2;
const RENEW: i8 = 4;

pub(crate) fn config() -> ShareConfig {
    BrokerConfig::from_settings(&Settings::new(Side::Broker)).unwrap().share
}

fn at(seconds: u64) -> Instant {
    Instant::default() + Duration::from_secs(seconds)
}

/// A share partition over a log of batches with ten records each, and its stored state.
struct Harness {
    share: SharePartition,
    stored: ShareState,
}

impl Harness {
    fn new(config: ShareGroupConfig) -> Self {
        let stored = ShareState { start: 0, ..ShareState::default() };
        Harness { share: SharePartition::new(TopicPartition::new("t", 0), config, &stored), stored }
    }

    /// Returns first offset, last offset and delivery of what the member gets.
    fn fetch(
        &mut self,
        now: u64,
        member: &str,
        max_records: i64,
        is_exact: bool,
    ) -> Vec<(i64, i64, i16)> {
        let from = self.share.next_offset().map_or(0, |it| it.0 / 10);
        let batches =
            (from..30).map(|it| LogBatch { first: it * 10, last: it * 10 + 9, is_aborted: false });
        let holder = Holder { member: member.into(), client: member.into() };
        let limit = AcquireLimit { max_records, is_exact };
        let got = self.share.acquire(at(now), &holder, &batches.collect::<Vec<_>>(), limit);
        got.iter().map(|it| (it.first.0, it.last.0, it.delivery)).collect()
    }

    fn acknowledge(
        &mut self,
        now: u64,
        member: &str,
        (first, last): (i64, i64),
        how: i8,
    ) -> Result<(), ResponseError> {
        let reported = [Acknowledgement { first, last, types: vec![how] }];
        self.share
            .handle_acknowledgements(at(now), &member.into(), &reported)
            .map_err(|it| it.error)
    }

    fn write(&mut self, succeeds: bool) {
        let Some((token, change)) = self.share.take_write() else { return };
        if succeeds {
            self.stored.merge(&change);
        }
        self.share.handle_written(token, succeeds);
    }

    fn move_leader(&mut self) {
        self.share =
            SharePartition::new(TopicPartition::new("t", 0), self.share.config, &self.stored);
    }
}

#[test]
fn members_get_whole_batches_unless_they_request_a_limit() {
    let mut harness = Harness::new(ShareGroupConfig { max_locks: 25, ..config().group });
    assert_eq!(harness.fetch(0, "a", 3, false), [(0, 9, 1)]);
    assert_eq!(harness.fetch(0, "b", 3, true), [(10, 12, 1)]);
    assert_eq!(harness.fetch(0, "b", 500, true), [(13, 24, 1)]);
    assert_eq!(harness.share.next_offset(), None, "the limit of locks is reached");
    harness.acknowledge(0, "a", (0, 9), ACCEPT).unwrap();
    assert_eq!(harness.share.next_offset(), None, "the acknowledgement is not stored yet");
    harness.write(true);
    assert_eq!(harness.fetch(0, "a", 500, false), [(25, 39, 1)]);
}

#[test]
fn a_lock_expires_unless_it_is_renewed() {
    let mut harness = Harness::new(config().group);
    harness.fetch(0, "a", 1, false);
    harness.acknowledge(20, "a", (0, 4), RENEW).unwrap();
    harness.share.handle_deadline(at(30));
    assert_eq!(harness.share.next_deadline(), Some(at(50)));
    assert_eq!(harness.fetch(30, "b", 1, false), [(5, 9, 2)]);
    assert_eq!(
        harness.acknowledge(31, "a", (0, 9), ACCEPT),
        Err(ResponseError::InvalidRecordState)
    );
    assert_eq!(
        harness.acknowledge(31, "a", (0, 4), ACCEPT),
        Ok(()),
        "the rejected request changed nothing"
    );
}

#[test]
fn an_acknowledgement_that_is_not_stored_leaves_the_lock() {
    let mut harness = Harness::new(config().group);
    harness.fetch(0, "a", 1, false);
    harness.acknowledge(0, "a", (0, 9), ACCEPT).unwrap();
    harness.write(false);
    harness.share.handle_session_ended(&"a".into());
    assert_eq!(harness.fetch(0, "b", 1, false), [(0, 9, 2)]);
}

#[test]
fn redelivered_records_go_in_smaller_batches_and_are_finally_archived() {
    let mut harness = Harness::new(config().group);
    let mut portions = Vec::new();
    for _ in 0..6 {
        let got = harness.fetch(0, "a", 1, false)[0];
        portions.push(got);
        harness.acknowledge(0, "a", (got.0, got.1), RELEASE).unwrap();
        harness.write(true);
    }
    assert_eq!(portions, [(0, 9, 1), (0, 9, 2), (0, 9, 3), (0, 4, 4), (0, 0, 5), (1, 1, 5)]);
}

#[test]
fn gaps_aborted_batches_and_deleted_records_are_skipped() {
    let mut harness = Harness::new(config().group);
    harness.share.handle_log_start(Offset(3));
    let batches = [(0, 4, false), (8, 9, true), (20, 21, false)];
    let batches = batches.map(|(first, last, is_aborted)| LogBatch { first, last, is_aborted });
    let holder = Holder { member: "a".into(), client: "a".into() };
    let got = harness.share.acquire(
        at(0),
        &holder,
        &batches,
        AcquireLimit { max_records: 9, is_exact: false },
    );
    assert_eq!(got.iter().map(ToString::to_string).collect::<Vec<_>>(), ["t-0@3..4", "t-0@20..21"]);
}

proptest! {
    /// No record is redelivered after its acceptance is stored, and none is skipped before it reaches the delivery
    /// limit.
    #[test]
    fn accepted_records_stay_done_and_others_come_again(
        steps in prop::collection::vec((0..8_u8, 0..2_usize, -2..40_i64, 0..12_i64, any::<bool>()), 0..80),
    ) {
        let mut harness = Harness::new(ShareGroupConfig { max_locks: 25, ..config().group });
        let mut accepted = SortedSet::new();
        let mut deliveries = [0; 300];
        for (now, (kind, member, first, count, flag)) in (0..).step_by(4).zip(steps) {
            let member = ["a", "b"][member];
            match kind {
                0..=2 => for (first, last, delivery) in harness.fetch(now, member, count, flag) {
                    for offset in first..=last {
                        prop_assert!(!accepted.contains(&offset) && delivery <= 5);
                        deliveries[offset as usize] = delivery.max(deliveries[offset as usize]);
                    }
                },
                3 | 4 => {
                    let first = first.max(harness.share.start);
                    let how = if kind == 3 { ACCEPT } else { RELEASE };
                    let is_taken = harness.acknowledge(now, member, (first, first + count), how).is_ok();
                    harness.write(flag);
                    if is_taken && flag && how == ACCEPT {
                        accepted.extend(first..=first + count);
                    }
                }
                5 => harness.share.handle_deadline(at(now)),
                6 => harness.share.handle_session_ended(&member.into()),
                _ => harness.move_leader(),
            }
            harness.write(true);
            for offset in 0..harness.share.start {
                prop_assert!(accepted.contains(&offset) || deliveries[offset as usize] == 5);
            }
        }
    }

    #[test]
    fn hostile_records_never_panic(key in any::<Vec<u8>>(), value in any::<Vec<u8>>()) {
        let _ = StateRecord::decode(key.into(), Some(value.clone().into()));
        let key = StateRecord::Tombstone.encode(&self::key()).key;
        let _ = StateRecord::decode(key, Some([&[0, 0], &value[..]].concat().into()));
    }
}

fn key() -> ShareKey {
    ShareKey { group: "g".into(), topic: Uuid::from_u128(7), partition: 0 }
}

/// A share coordinator and its log.
struct Store {
    coordinator: ShareCoordinator,
    log: Vec<crate::records::Record>,
    /// Where the latest snapshots begin.
    noted: usize,
}

impl Store {
    const NOW: Now = Now { instant: Instant::from_nanos(0), wall: WallTime(1) };

    fn of(log: Vec<crate::records::Record>) -> Self {
        let mut image = Image::default();
        image.apply(MetadataRecord::Topic { name: "t".into(), id: key().topic });
        let replicas = PartitionImage::new(vec![retrial_types::BrokerId(1)]);
        image.apply(MetadataRecord::Partition {
            topic_id: key().topic,
            partition: 0,
            image: replicas,
        });
        let mut config = config();
        config.updates_per_snapshot = 3;
        let mut coordinator = ShareCoordinator::new(config);
        coordinator.handle_metadata(&Arc::new(image));
        for record in &log {
            coordinator.replay(Self::NOW, None, record.key.clone(), record.value.clone()).unwrap();
        }
        Store { coordinator, log, noted: 0 }
    }

    /// Commits all appends, and returns the last response.
    fn execute(&mut self, mut effects: Effects<ShareCoordinator>) -> Option<StateResult> {
        let mut reply = None;
        while !effects.is_empty() {
            match effects.remove(0) {
                Effect::Reply { response, .. } => reply = Some(response),
                Effect::Append { append, content: Content::Records(records) } => {
                    self.log.extend(records);
                    self.coordinator.handle_append_done(Self::NOW, append, Ok(()), &mut effects);
                }
                Effect::Do(Pruning::Begin) => self.noted = self.log.len(),
                Effect::Do(Pruning::Finish) => drop(self.log.drain(..self.noted)),
                Effect::Observe(_) => {}
                other => panic!("{other:?}"),
            }
        }
        reply
    }

    fn send(&mut self, operation: StateOperation) -> Result<ShareState, ResponseError> {
        let mut effects = Vec::new();
        self.coordinator.handle(Self::NOW, RequestToken(0), key(), operation, &mut effects);
        self.execute(effects).unwrap().map_err(|rejection| rejection.error)
    }
}

#[test]
fn a_coordinator_matches_a_replay_of_its_pruned_log_and_fences_old_leaders() {
    let mut store = Store::of(Vec::new());
    store.send(StateOperation::Initialize { state_epoch: 2, start: -1 }).unwrap();
    store.send(StateOperation::Read { leader_epoch: 1 }).unwrap();
    let change = |leader_epoch, state_epoch, first| {
        let batches = vec![StateBatch { first, last: first, state: 2, deliveries: 1 }];
        StateOperation::Write(ShareState {
            state_epoch,
            leader_epoch,
            start: 0,
            complete: 1,
            batches,
        })
    };
    for first in [1, 2, 5, 9, 3] {
        let state = store.send(change(1, 2, first));
        assert_eq!(Store::of(store.log.clone()).send(StateOperation::Summarize), state);
    }
    assert_eq!(store.send(change(0, 2, 7)), Err(ResponseError::FencedLeaderEpoch));
    assert_eq!(store.send(change(1, 1, 7)), Err(ResponseError::FencedStateEpoch));
    let mut effects = Vec::new();
    let later = Now { instant: store.coordinator.next_deadline(), ..Store::NOW };
    store.coordinator.handle_deadline(later, &mut effects);
    store.execute(effects);
    assert_eq!((store.log.len(), store.coordinator.next_deadline()), (1, Instant::FAR_FUTURE));
    let state = Store::of(store.log).send(StateOperation::Summarize).unwrap();
    let ranges: Vec<_> = state.batches.iter().map(|it| (it.first, it.last)).collect();
    assert_eq!(ranges, [(1, 3), (5, 5), (9, 9)]);
}
