//! Transactions after a power loss: the index and the producers' state agree with the batches that survived.

use super::historical::{after_power_loss, flush, flush_due};
use super::*;

/// Appends without a verification, as the coordinator does.
fn write(log: &mut Log, batch: &Bytes) {
    let now = WallTime(1_000);
    append_from(log, AppendOrigin::Coordinator, batch, LeaderEpoch(0), now).unwrap();
}

/// Aborted transactions with their first and last offsets, and the first offsets of open ones.
type Known = (Vec<(ProducerId, Offset, Offset)>, SortedMap<ProducerId, Offset>);

/// Derives the aborted and open transactions from the log's batches.
fn written(log: &Log) -> Known {
    let (mut aborted, mut open) = (Vec::new(), SortedMap::new());
    for batch in all_batches(log, 1 << 20) {
        let (producer, at) = (batch.header.producer_id, batch.header.base_offset);
        match EndTransactionMarker::read(&batch).unwrap() {
            None => drop(open.entry(producer).or_insert(at)),
            Some(marker) => {
                let first = open.remove(&producer).filter(|_| marker.result == Abort);
                aborted.extend(first.map(|first| (producer, first, at)));
            }
        }
    }
    (aborted, open)
}

/// Returns the same from the index and from the producers' state.
fn known(log: &Log) -> Known {
    let aborted = log.aborted_transactions(Offset(0), log.end_offset()).unwrap();
    let aborted = aborted.iter().map(|it| (it.producer_id, it.first_offset, it.last_offset));
    let open = log.active_producers().filter_map(|it| Some((it.id, it.transaction_start?)));
    (aborted.collect(), open.collect())
}

#[test]
fn markers_and_index_agree_after_a_power_loss() {
    let actions = async |log: &mut Log| {
        let [one, two] = [1, 2].map(pid);
        for round in 0..8 {
            write(log, &transactional(one, round, b"x"));
            write(log, &transactional(two, round, b"x"));
            write(log, &marker(one, if round % 4 == 3 { Commit } else { Abort }));
            if round % 3 == 1 {
                write(log, &marker(two, Abort));
            }
            match round {
                5 => flush(log).await,
                6.. => {}
                _ => flush_due(log).await,
            }
        }
    };
    let found = after_power_loss(LogPolicy::default(), actions, |log| {
        assert_eq!(known(log), written(log));
        (log.end_offset(), known(log).0.len())
    });
    let ends: SortedSet<_> = found.iter().map(|(end, _)| *end).collect();
    assert!(ends.len() > 2, "the power loss takes more or less: {found:?}");
}
