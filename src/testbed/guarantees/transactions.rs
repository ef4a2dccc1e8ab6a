//! Guarantees about transactions. A transaction is what a program did from `beginTransaction()` until its call to
//! commit or abort returned.
//!
//! A record is *visible* if a `read_committed` consumer could receive it while it was in the log.

use std::cmp::Reverse;

use retrial_history::{EventId, RecordId, TransactionOutcome};
use retrial_model::{Fate, Model, ReportedOutcome, StoredRecord, Transaction, is_part_of};
use retrial_plan::{Exemption, Reference, Subject};
use retrial_types::{SortedMap, SortedSet};
use rustc_hash::{FxHashMap as HashMap, FxHashSet as HashSet};

use crate::anomalies::{
    AbortedButVisible, CommittedWithFailure, Cycle, DirtyRead, DirtyState, Hanging,
};
use crate::anomalies::{Place, StuckStableOffset, Torn, TransactionOvertaken};
use crate::check::{Check, Exclusion};
use crate::order::Order;
use crate::{logs::is_lost, reads::stored};

/// `transactions-atomic`: either all records of a transaction are visible to `read_committed` consumers or none is, in
/// agreement with the outcome that was reported to its program.
///
/// *Examines* each transaction with at least one record that belongs to the producer or group, or that wrote to the
/// topic. If the program never requested the commit, the transaction must not be visible. If the commit got no
/// response, either outcome is allowed.
///
/// *Excludes* `deleted-by-policy` and `after-read-back` for a record that got no marker. *Does not check* the transaction's
/// offsets: `effect-exactly-once` covers those.
pub(crate) fn transactions_atomic<'a>(model: &'a Model<'a>, of: &'a str) -> Check<'a> {
    let mut check = Check::of_logs(model);
    let mut incomplete = Vec::new();
    let mut torn = Vec::new();
    let mut aborted = Vec::new();
    for transaction in model.transactions.all.iter().filter(|it| concerns(model, it, of)) {
        let mut visible = Vec::new();
        let mut missing = Vec::new();
        for record in &transaction.sent {
            let copies = model.stored.copies(record);
            let best = copies
                .max_by_key(|copy| (!copy.is_lost(), copy.is_visible(), Reverse(copy.offset)));
            let Some(copy) = best else { continue };
            let is_aborted = transaction.reported_outcome() == ReportedOutcome::Aborted;
            if copy.is_visible() && (is_aborted || !copy.is_lost()) {
                visible.push(copy.place());
            } else if copy.is_lost() {
                missing.extend(model.ack_of(record).map(|acked| (acked.partition, acked.offset)));
            } else if copy.fate == Fate::Present || copy.outcome != Some(TransactionOutcome::Open) {
                missing.push(copy.place());
            } else {
                check.excluded.extend(is_lost(model, copy).err());
            }
        }
        let failed = transaction.sent.iter().find_map(|record| send_failure(model, record));
        check.checked += u64::from(!visible.is_empty() || !missing.is_empty());
        match (transaction.reported_outcome(), failed) {
            (ReportedOutcome::Committed, Some(failed)) => {
                incomplete.push(CommittedWithFailure { transaction, failed })
            }
            (ReportedOutcome::Aborted, _) if !visible.is_empty() => {
                aborted.push(AbortedButVisible { transaction, counted: visible })
            }
            (ReportedOutcome::Committed, _) if !missing.is_empty() => {
                torn.push(Torn { transaction, missing })
            }
            (ReportedOutcome::Unknown, _) if !missing.is_empty() && !visible.is_empty() => {
                torn.push(Torn { transaction, missing })
            }
            _ => {}
        }
    }
    check.with(incomplete).with(torn).with(aborted)
}

fn concerns(model: &Model<'_>, transaction: &Transaction<'_>, of: &str) -> bool {
    let mut copies = transaction.sent.iter().flat_map(|record| model.stored.copies(record));
    let group = Reference::parse(of).as_kind(Subject::Group);
    is_part_of(transaction.node, of)
        || group.is_some_and(|group| model.works_for(transaction.node, group))
        || copies.any(|copy| Model::matches_partition(copy.partition, of))
}

/// Returns the event at which the send failed. For a real program this counts only if the record is in no log.
fn send_failure(model: &Model<'_>, record: &RecordId) -> Option<EventId> {
    model
        .send_failure(record)
        .filter(|_| !model.is_program(&record.producer) || !model.is_logged(record))
}

/// `read-committed`: the group receives no record of a transaction that is aborted or still open.
///
/// *Examines* every delivered record of a transaction, and every aborted one that a `read_committed` group was spared. *Does not check* a delivery between the program's request to
/// commit and the marker, if the transaction is then committed.
pub(crate) fn read_committed<'a>(model: &'a Model<'a>, group: &'a str) -> Check<'a> {
    let mut check = Check::of_logs(model);
    let mut seen = HashSet::default();
    let mut dirty = Vec::new();
    for (poll, record, id) in model.delivered_to(group) {
        let Some(transaction) = model.transactions.of_record(id) else { continue };
        check.checked += 1;
        let place = (&record.partition, record.offset);
        let state = match stored(model, poll, record).map(|stored| (stored.outcome, stored.fate)) {
            Some((Some(TransactionOutcome::Aborted), _)) => DirtyState::Aborted,
            Some((Some(TransactionOutcome::Open), Fate::Present)) => DirtyState::NeverEnded,
            _ if transaction.reported_outcome() == ReportedOutcome::Aborted => DirtyState::Aborted,
            _ if transaction.commit_requested.is_none_or(|requested| poll.id < requested) => {
                DirtyState::StillOpen
            }
            _ => continue,
        };
        dirty.extend(seen.insert(place).then_some(DirtyRead { poll, record, transaction, state }));
    }
    let is_spared = |record: &&StoredRecord<'_>| {
        let timeline = model.partitions.of_replica(record.partition, record.since);
        record.outcome == Some(TransactionOutcome::Aborted)
            && model.positions_in(group, record.partition, timeline).next().is_some()
            && !seen.contains(&record.place())
    };
    if model.reads_committed(group) {
        check.checked += model.stored.all().filter(is_spared).count() as u64;
    }
    check.with(dirty)
}

/// `transactions-in-order`: in each partition the transactions of one `transactional.id` follow each other in the order
/// in which they began.
///
/// *Examines* every record of a transaction that was in a log, committed or not.
pub(crate) fn transactions_in_order<'a>(model: &'a Model<'a>, of: &'a str) -> Check<'a> {
    let mut check = Check::of_logs(model);
    let mut late = Vec::new();
    let mut order = Order::new();
    for record in model.stored.all().filter(|record| Model::matches_partition(record.partition, of))
    {
        let Some(own) = model.transactions.of_record(record.id) else { continue };
        let streams =
            record.branches().map(|branch| (record.partition, branch, own.transactional_id));
        let overtaken_by =
            order.append(streams, (own.initialised, own.begun), (own, record.offset));
        late.extend(
            overtaken_by
                .map(|overtaking| TransactionOvertaken { late: (own, record.place()), overtaking }),
        );
    }
    check.checked = order.compared().count() as u64;
    check.with(late)
}

/// Excludes an open transaction that its program was still using while the logs were read back.
fn unless_ongoing<'a>(model: &Model<'_>, place: Place<'a>) -> Result<Place<'a>, Exclusion> {
    let is_ongoing = model.logs.get(place.0).is_some_and(|log| place.1 >= log.end)
        || model.transaction_at(place.0, place.1).is_some_and(|it| it.last_event > model.read_back);
    if is_ongoing {
        Err(Exclusion::at(Exemption::AfterReadBack, model.read_back))
    } else {
        Ok(place)
    }
}

/// `no-hanging-transaction`: after all faults have ended, a marker follows every batch of a transaction.
///
/// *Examines* every such batch in the final logs. *Excludes* `after-read-back`.
pub(crate) fn no_hanging_transaction<'a>(model: &'a Model<'a>, of: &'a str) -> Check<'a> {
    Check::at_end(model, || {
        let mut check = Check::default();
        let mut hanging = Vec::new();
        for partition in model.last_stable.keys().filter(|it| Model::matches_partition(it, of)) {
            for (batch, outcome) in model.transaction_outcomes.batches(partition) {
                let open = (*outcome == TransactionOutcome::Open)
                    .then(|| unless_ongoing(model, (partition, batch.base)));
                let open = check.examine(open.transpose()).flatten();
                hanging.extend(open.map(|place| Hanging { place, producer: batch.producer_id }));
            }
        }
        check.with(hanging)
    })
}

/// `last-stable-offset-advances`: after all transactions have ended, consumers with `read_committed` can read to the end.
///
/// *Examines* the last stable offset of each log with transactions. *Excludes* `after-read-back`.
pub(crate) fn last_stable_offset_advances<'a>(model: &'a Model<'a>, of: &'a str) -> Check<'a> {
    Check::at_end(model, || {
        let mut check = Check::default();
        let mut stuck = Vec::new();
        for (partition, (_, stable)) in
            model.last_stable.iter().filter(|(it, _)| Model::matches_partition(it, of))
        {
            let log = model
                .logs
                .get(partition)
                .filter(|_| !model.transaction_outcomes.batches(partition).is_empty());
            let Some(log) = log else { continue };
            let open = (*stable < log.end).then(|| unless_ongoing(model, (partition, *stable)));
            stuck.extend(
                check.examine(open.transpose()).flatten().map(|place| StuckStableOffset { place }),
            );
        }
        check.with(stuck)
    })
}

/// The dependency graph: for each transaction, those that depend directly on it. Nodes are indexes into the list of all
/// transactions.
type Graph = SortedMap<usize, SortedSet<usize>>;

/// `no-read-cycle`: no two transactions read each other's records, directly or transitively (G1c in
/// `jepsen.tests.kafka`).
///
/// *Examines* each pair of transactions in which one received a record of the other.
pub(crate) fn no_read_cycle<'a>(model: &'a Model<'a>) -> Check<'a> {
    let mut graph = Graph::new();
    for (reader, transaction) in model.transactions.all.iter().enumerate() {
        let records = transaction.received.iter().filter_map(|it| it.record.as_ref());
        for writer in records.filter_map(|record| model.transactions.writer_of(record)) {
            graph.entry(writer).or_default().insert(reader);
        }
    }
    acyclic(model, &graph, true)
}

/// `no-write-cycle`: no transactions wrote to two partitions in opposite orders (G0). Kafka does not guarantee this.
///
/// *Examines* each pair of transactions whose committed records are adjacent in a log.
pub(crate) fn no_write_cycle<'a>(model: &'a Model<'a>) -> Check<'a> {
    let mut graph = Graph::new();
    let mut last = HashMap::default();
    for record in model.stored.all().filter(|record| record.is_visible()) {
        let Some(writer) = model.transactions.writer_of(record.id) else { continue };
        for branch in record.branches() {
            let before = last.insert((record.partition, branch), writer);
            if let Some(before) = before.filter(|before| *before != writer) {
                graph.entry(before).or_default().insert(writer);
            }
        }
    }
    acyclic(model, &graph, false).and(Check::of_logs(model))
}

fn acyclic<'a>(model: &'a Model<'a>, graph: &Graph, by_reads: bool) -> Check<'a> {
    let mut check = Check::default();
    check.checked = graph.values().map(|next| next.len() as u64).sum();
    let found = cycle(graph).map(|cycle| Cycle {
        transactions: cycle.iter().map(|it| &model.transactions.all[*it]).collect(),
        by_reads,
    });
    check.with(Vec::from_iter(found))
}

/// Returns a cycle of the graph, if it has one.
fn cycle(graph: &Graph) -> Option<Vec<usize>> {
    let mut waits: SortedMap<usize, usize> = SortedMap::new();
    for next in graph.values().flatten() {
        *waits.entry(*next).or_default() += 1;
    }
    let mut free: Vec<usize> =
        graph.keys().copied().filter(|node| !waits.contains_key(node)).collect();
    while let Some(node) = free.pop() {
        for next in graph.get(&node).into_iter().flatten() {
            let left = waits.get_mut(next).expect("it waits for this one");
            *left -= 1;
            if *left == 0 {
                waits.remove(next);
                free.push(*next);
            }
        }
    }
    // Every remaining node has a remaining predecessor, so following predecessors must lead into a cycle.
    let mut path = vec![*waits.keys().next()?];
    loop {
        let last = path.last()?;
        let mut left = graph.iter().filter(|(node, _)| waits.contains_key(node));
        let next = *left.find(|(_, leads_to)| leads_to.contains(last))?.0;
        if let Some(start) = path.iter().position(|node| *node == next) {
            let mut cycle = path.split_off(start);
            cycle.reverse();
            return Some(cycle);
        }
        path.push(next);
    }
}
