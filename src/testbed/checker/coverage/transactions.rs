//! Finds the interesting states that transactions reached.

use retrial_history::{
    DecisionReason, EventKind, History, Loss, MachineEvent, NodeName, Outcome, ProgramEvent,
    TransactionChange, TransactionResult,
};
use retrial_types::{SortedMap, SortedSet, TopicPartition};
use rustc_hash::FxHashMap as HashMap;

use super::CoverageGoal;

/// The call of a transaction that a program has made last.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Call {
    Begin,
    End,
}

pub(crate) fn reached(history: &History) -> SortedSet<CoverageGoal> {
    let mut reached = SortedSet::new();
    let mut open: HashMap<&NodeName, Call> = HashMap::default();
    let mut coordinators: SortedMap<&str, &NodeName> = SortedMap::new();
    // The partitions that have records of each program's last transaction.
    let mut written: SortedSet<(&NodeName, &TopicPartition)> = SortedSet::new();
    for event in &history.events {
        let state = match &event.kind {
            EventKind::Program(ProgramEvent::TransactionBegun) => {
                open.insert(&event.node, Call::Begin);
                written.retain(|(node, _)| **node != event.node);
                continue;
            }
            EventKind::Program(ProgramEvent::SendEnded {
                partition: Some(partition),
                outcome: Outcome::Ok,
                ..
            }) if open.contains_key(&event.node) => {
                written.insert((&event.node, partition));
                let mut others =
                    written.iter().filter(|(node, it)| **node != event.node && *it == partition);
                if !others.any(|(node, _)| open.get(node) == Some(&Call::Begin)) {
                    continue;
                }
                CoverageGoal::TransactionsOverlapped
            }
            EventKind::Program(ProgramEvent::TransactionEnding { .. }) => {
                open.insert(&event.node, Call::End);
                continue;
            }
            EventKind::Program(ProgramEvent::TransactionEnded { result, outcome: Outcome::Ok }) => {
                open.remove(&event.node);
                match result {
                    TransactionResult::Abort => CoverageGoal::TransactionAborted,
                    TransactionResult::Commit => continue,
                }
            }
            EventKind::Machine(MachineEvent::Stopped { loss }) => match open.remove(&event.node) {
                Some(Call::Begin) if *loss != Loss::Nothing => CoverageGoal::KilledInTransaction,
                Some(Call::End) if *loss != Loss::Nothing => CoverageGoal::KilledWhileCommitting,
                _ => continue,
            },
            EventKind::Transaction {
                transactional_id,
                change: TransactionChange::Decided { reason, .. },
            } => {
                let before = coordinators.insert(transactional_id, &event.node);
                if before.is_some_and(|before| *before != event.node) {
                    reached.insert(CoverageGoal::TransactionCoordinatorMoved);
                }
                match reason {
                    DecisionReason::Timeout => CoverageGoal::TransactionTimedOut,
                    DecisionReason::Replaced => CoverageGoal::TransactionTakenOver,
                    DecisionReason::Asked => continue,
                }
            }
            _ => continue,
        };
        reached.insert(state);
    }
    reached
}
