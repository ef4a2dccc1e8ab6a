//! Checks that the transactions of one `transactional.id` follow each other in each partition.
//!
//! A record of an earlier transaction behind one of a later transaction was written by a process that was already
//! replaced, or arrived after its transaction had ended.

use retrial_types::{Offset, TopicPartition};
use rustc_hash::FxHashMap as HashMap;

use crate::verdict::{Breaches, Verdict, Violation, at};
use crate::{causes::why_it_counts, index::Index};
use retrial_model::Transaction;

pub(crate) fn one_after_the_other(index: &Index<'_>, of: &str) -> Verdict {
    let mut examined = 0;
    let mut breaches = Breaches::new();
    for (partition, log) in index.logs.iter().filter(|(partition, _)| Index::is_of(partition, of)) {
        // The last transaction of each id so far, with the place of one of its records.
        let mut last: HashMap<&str, (&Transaction<'_>, Offset)> = HashMap::default();
        for record in log.records {
            let Some(id) = &record.id else { continue };
            let Some(transaction) = index.transactions.of_record(id) else { continue };
            examined += 1;
            let began = (transaction.initialised, transaction.begun);
            match last.get(transaction.transactional_id) {
                Some((later, there)) if (later.initialised, later.begun) > began => {
                    breaches.add(
                        (partition, transaction.begun),
                        at(partition, record.offset),
                        || behind(index, partition, record.offset, transaction, later, *there),
                    );
                }
                _ => {
                    last.insert(transaction.transactional_id, (transaction, record.offset));
                }
            }
        }
    }
    Verdict::of(index, examined, breaches.into_violations(), "no record is part of a transaction")
}

fn behind(
    index: &Index<'_>,
    partition: &TopicPartition,
    offset: Offset,
    transaction: &Transaction<'_>,
    later: &Transaction<'_>,
    there: Offset,
) -> Violation {
    let reason = why_it_counts(index, transaction, (partition, offset));
    let first = at(partition, there);
    let second = at(partition, offset);
    let name = transaction.name();
    let later_name = later.name();
    let what =
        format!("{second} of {name} stands behind {first} of {later_name}, which began later");
    Violation::new("reordered", what, reason)
        .of([second])
        .because(transaction.begun, format!("{name} began"))
        .because(later.begun, format!("{later_name} began after it"))
}
