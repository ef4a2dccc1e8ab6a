//! Historical bugs of Kafka's log. Each test shows the bug under the old policy, and its absence under the default.
//! Numbers refer to `scenarios/historical`.

use retrial_env::Env;
use retrial_sim::{MachineOptions, World, WorldOptions};

use super::*;
use crate::{
    DuplicateWindow, EpochCheckpointFsync, FirstSequenceOnEmptyState, HighWatermarkCheckpoint,
    ProducerStateRetention, SegmentDirFsync, TransactionVerification,
};

const NOW: WallTime = WallTime(1_000);

async fn boot(world: &World) -> Env {
    let (sender, receiver) = tokio::sync::oneshot::channel();
    world.start("m", |env| {
        Box::pin(async move {
            drop(sender.send(env));
            std::future::pending().await
        })
    });
    receiver.await.unwrap()
}

/// Opens a log whose segments take three batches of [`append`].
async fn open(env: &Env, policy: LogPolicy, recovery_point: i64) -> Log {
    let config = TopicConfig { segment_bytes: 3 * batch(&[b"x"]).len() as u32, ..config() };
    let options = OpenOptions { policy, ..options(recovery_point, Shutdown::Unclean) };
    let log = Log::open(env.disk.clone(), DIR, Arc::new(config), &options).await;
    log.unwrap().0
}

fn append(log: &mut Log, epoch: i32, count: usize) {
    for _ in 0..count {
        let (batch, epoch) = (batch(&[b"x"]), LeaderEpoch(epoch));
        append_from(log, AppendOrigin::Client, &batch, epoch, NOW).unwrap();
    }
}

pub async fn flush(log: &mut Log) {
    let pending = log.begin_flush();
    let synced = pending.sync().await;
    log.complete_flush(pending, synced, Instant::default()).unwrap();
}

/// Performs the flushes that the broker's storage task would perform.
pub async fn flush_due(log: &mut Log) {
    while let Some(pending) = log.due_flush() {
        let synced = pending.sync().await;
        log.complete_flush(pending, synced, Instant::default()).unwrap();
    }
}

/// Runs `actions` followed by a power loss under many seeds, and collects what `seen` returns for the recovered logs. The
/// seed determines which unsynced pages and directory entries survive.
pub fn after_power_loss<T: Ord>(
    policy: LogPolicy,
    actions: impl AsyncFn(&mut Log),
    seen: impl Fn(&Log) -> T,
) -> SortedSet<T> {
    let one = |seed| {
        let run = async |world: World| {
            world.add_machine("m", MachineOptions::default());
            let env = boot(&world).await;
            let mut log = open(&env, policy, 0).await;
            actions(&mut log).await;
            let recovery_point = log.recovery_point().0;
            drop(log);
            world.power_loss("m");
            let env = boot(&world).await;
            seen(&open(&env, policy, recovery_point).await)
        };
        World::run(seed, WorldOptions::default(), run).unwrap()
    };
    (0..60).map(one).collect()
}

/// Returns the old policy of scenario 18.
fn unsynced() -> LogPolicy {
    LogPolicy { epoch_checkpoint_fsync: EpochCheckpointFsync::Off, ..LogPolicy::default() }
}

/// 18: the log's end was truncated, as a follower's is, and `leader-epoch-checkpoint` was written again.
#[test]
fn an_unsynced_epoch_checkpoint_loses_leader_epochs() {
    let actions = async |log: &mut Log| {
        append(log, 1, 3);
        append(log, 2, 3);
        flush(log).await;
        log.truncate_to(Offset(3), NOW).unwrap();
        flush_due(log).await;
    };
    let epoch = |log: &Log| (log.end_offset() >= Offset(3)).then(|| log.epoch_for(Offset(0)));
    let known = Some(Some(LeaderEpoch(1)));
    assert_eq!(after_power_loss(unsynced(), actions, epoch), SortedSet::from([Some(None), known]));
    assert_eq!(after_power_loss(LogPolicy::default(), actions, epoch), SortedSet::from([known]));
}

/// 18: the same when DeleteRecords moves the log's start.
#[test]
fn an_epoch_checkpoint_truncated_from_the_start_is_not_synced_either() {
    let actions = async |log: &mut Log| {
        append(log, 1, 3);
        append(log, 2, 4);
        flush(log).await;
        log.set_high_watermark(Offset(7));
        log.advance_start_offset(Offset(1)).unwrap();
        flush_due(log).await;
    };
    let epoch = |log: &Log| log.epoch_for(Offset(1));
    let known = Some(LeaderEpoch(1));
    assert_eq!(after_power_loss(unsynced(), actions, epoch), SortedSet::from([None, known]));
    assert_eq!(after_power_loss(LogPolicy::default(), actions, epoch), SortedSet::from([known]));
}

/// A new epoch makes the file durable, including earlier removals.
#[test]
fn a_new_epoch_is_synced_under_either_policy() {
    let actions = async |log: &mut Log| {
        append(log, 1, 3);
        append(log, 2, 3);
        flush(log).await;
        log.truncate_to(Offset(3), NOW).unwrap();
        flush_due(log).await;
        append(log, 3, 1);
        flush(log).await;
    };
    let epochs = |log: &Log| (log.epoch_for(Offset(0)), log.epoch_for(Offset(3)));
    let known = (Some(LeaderEpoch(1)), Some(LeaderEpoch(3)));
    assert_eq!(after_power_loss(unsynced(), actions, epochs), SortedSet::from([known]));
}

/// 18: three segments, each synced, but the names of some are not.
#[test]
fn a_segment_whose_name_is_not_synced_vanishes_whole() {
    let actions = async |log: &mut Log| {
        append(log, 1, 9);
        flush(log).await;
        assert_eq!(log.recovery_point(), Offset(9));
    };
    let missing = |log: &Log| -> Vec<i64> {
        let readable = |offset: &i64| {
            let from = Offset(*offset);
            let read = log.read(from, 1, log.end_offset(), MinOneMessage::Yes);
            read.is_ok_and(|read| !read.records.is_empty() && read.next_offset == from + 1)
        };
        (0..9).filter(|offset| !readable(offset)).collect()
    };
    let off = SegmentDirFsync::Off;
    let old = LogPolicy { segment_dir_fsync: off, ..LogPolicy::default() };
    let found = after_power_loss(old, actions, missing);
    assert!(found.contains(&vec![]), "sometimes all survive: {found:?}");
    assert!(found.contains(&vec![6, 7, 8]), "the last segment: {found:?}");
    assert!(found.contains(&vec![3, 4, 5]), "a hole in the middle: {found:?}");
    let whole = SortedSet::from([vec![]]);
    assert_eq!(after_power_loss(LogPolicy::default(), actions, missing), whole);
}

fn with_policy(policy: LogPolicy) -> Fixture {
    let options = OpenOptions { policy, ..options(0, Shutdown::Unclean) };
    Fixture::open(Default::default(), config(), &options)
}

fn first_sequence(rule: FirstSequenceOnEmptyState) -> Fixture {
    with_policy(LogPolicy { first_sequence_on_empty_state: rule, ..LogPolicy::default() })
}

/// 28: two batches are in flight to a new partition, and the second arrives first.
#[test]
fn the_first_batch_of_a_new_partition_may_be_shut_out_by_the_second() {
    let (first, second) = (sequenced(7, 0, 0, b"a"), sequenced(7, 0, 1, b"b"));
    let mut log = first_sequence(FirstSequenceOnEmptyState::Any);
    log.append(&second).unwrap();
    let out_of_order = |log: &mut Fixture, batch, known| {
        let rejected = log.append(batch);
        let last = |error: &AppendError| match error {
            AppendError::OutOfOrderSequence { last, .. } => Some(*last),
            _ => None,
        };
        assert_eq!(rejected.as_ref().err().and_then(last), Some(Sequence(known)), "{rejected:?}");
    };
    out_of_order(&mut log, &first, 1);
    out_of_order(&mut log, &first, 1);

    for rule in [FirstSequenceOnEmptyState::ZeroInEmptyLog, FirstSequenceOnEmptyState::Zero] {
        let mut log = first_sequence(rule);
        out_of_order(&mut log, &second, -1);
        log.append(&first).unwrap();
        log.append(&second).unwrap();
        let values: Vec<_> = log.contents().into_iter().map(|(_, value)| value).collect();
        assert_eq!(values, [b"a", b"b"]);
    }
}

/// 28: the same in a log with another producer's records.
#[test]
fn among_the_records_of_others_the_second_batch_may_still_come_first() {
    let taken = |rule| {
        let mut log = first_sequence(rule);
        log.append(&sequenced(8, 0, 0, b"x")).unwrap();
        log.append(&sequenced(7, 0, 1, b"b")).is_ok()
    };
    assert!(taken(FirstSequenceOnEmptyState::ZeroInEmptyLog));
    assert!(!taken(FirstSequenceOnEmptyState::Zero));
}

/// 28: producer state is deleted with the records, and the producer must still be able to continue.
#[test]
fn a_log_that_held_records_takes_any_first_sequence() {
    let taken = |rule| {
        let mut log = first_sequence(rule);
        log.append(&sequenced(7, 0, 0, b"a")).unwrap();
        log.truncate_fully_and_start_at(Offset(1), NOW).unwrap();
        let info = log.append(&sequenced(7, 0, 1, b"b"));
        info.map(|info| (info.outcome, info.first_offset)).ok()
    };
    let appended = Some((Outcome::Appended, Offset(1)));
    assert_eq!(taken(FirstSequenceOnEmptyState::Any), appended);
    assert_eq!(taken(FirstSequenceOnEmptyState::ZeroInEmptyLog), appended);
    // The client next tries a new epoch.
    assert_eq!(taken(FirstSequenceOnEmptyState::Zero), None);
}

/// 3 (KAFKA-1647): the replica's tests show the consequence.
#[test]
fn a_restart_may_reset_the_high_watermark() {
    let restored = |rule| {
        let policy = LogPolicy { high_watermark_checkpoint: rule, ..LogPolicy::default() };
        let mut log = with_policy(policy);
        log.fill(3);
        [log.restore_high_watermark(Offset(2)), log.restore_high_watermark(Offset(9))]
    };
    assert_eq!(restored(HighWatermarkCheckpoint::Kept), [Offset(2), Offset(3)]);
    assert_eq!(restored(HighWatermarkCheckpoint::ResetAtStart), [Offset(0), Offset(0)]);
}

/// 27: the responses to two batches were lost, and the producer retries both.
#[test]
fn a_log_that_knows_only_the_last_batch_rejects_the_one_before() {
    let repeated = |window| {
        let policy = LogPolicy { duplicate_window: window, ..LogPolicy::default() };
        let mut log = with_policy(policy);
        let both = [sequenced(7, 0, 0, b"a"), sequenced(7, 0, 1, b"b")];
        for batch in &both {
            log.append(batch).unwrap();
        }
        both.map(|batch| log.append(&batch).map(|info| info.outcome).ok())
    };
    let known = Some(Outcome::Duplicate);
    assert_eq!(repeated(DuplicateWindow::FiveBatches), [known, known]);
    assert_eq!(repeated(DuplicateWindow::LastBatch), [None, known]);
}

/// 30: the producer with epoch 0 was fenced by epoch 1, whose records are deleted.
#[test]
fn a_producer_that_was_fenced_may_write_again_when_records_are_deleted() {
    let taken = |retention| {
        let policy = LogPolicy { producer_state_retention: retention, ..LogPolicy::default() };
        let mut log = with_policy(policy);
        log.append(&sequenced(7, 1, 0, b"a")).unwrap();
        log.set_high_watermark(Offset(1));
        log.advance_start_offset(Offset(1)).unwrap();
        log.append(&sequenced(7, 0, 3, b"b")).is_ok()
    };
    assert!(taken(ProducerStateRetention::WithRecords));
    assert!(!taken(ProducerStateRetention::UntilExpiration));
}

/// 33: a batch is delayed until its transaction has been aborted.
#[test]
fn a_late_batch_may_start_a_hanging_transaction() {
    let hidden = |verification| {
        let policy = LogPolicy { transaction_verification: verification, ..LogPolicy::default() };
        let mut log = with_policy(policy);
        let producer = pid(7);
        log.append_verified(&transactional(producer, 0, b"a")).unwrap();
        log.mark(producer, TransactionResult::Abort).unwrap();
        let late = log.append(&transactional(producer, 1, b"late"));
        let end = log.commit_all();
        (late.is_ok(), end - log.last_stable_offset())
    };
    assert_eq!(hidden(TransactionVerification::Off), (true, 1));
    assert_eq!(hidden(TransactionVerification::On), (false, 0));
}
