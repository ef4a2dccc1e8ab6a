//! Parses lines about transactions.
//!
//! ```text
//! shop initialises till-1               it has this transactional.id
//! shop cannot-initialise till-1 TimeoutException
//! shop opens                            beginTransaction()
//! shop ends commit                      the call and its result; `abort` likewise
//! shop tries-to commit                  the call; no result
//! shop fails-to commit                  its result is an error
//! billing/1 adds 5                      offsets of orders-0 to its transaction
//! billing/1 makes billing/1#0 from 2    a record that it sends for the one that it processes, orders-0@2
//! b1 decides till-1 abort timeout       as a coordinator, and why: `requested`, `timeout`, `replaced`
//! b1 completes till-1 abort             all markers are written
//! b1 lacks-marker till-1 orders-0 NotEnoughReplicasException   the partition rejected it
//! b1 gets-marker till-1 orders-0        it accepted the marker after such an error
//! b1 takes 7@0..1 7@2:commit            as the leader of orders-0, a batch and a marker of producer 7
//! b1 rebuilds 7=1~0 8=-~- 2             producer 7 has its last record at 1 and is open from 0; an abort is listed at 2
//! b1 holds orders-0 3 7@0..1 7@2:commit the last stable offset, and the batches and markers of producers by their id
//! ```

use retrial_history::{
    EventId, FinalEvent, KnownProducer, LogChange, Outcome, ProgramEvent, TransactionChange,
    TransactionPart, TransactionResult, TransactionalBatch,
};
use retrial_types::Offset;

use super::script::{Script, offset, partition, range, reach, reaches};

fn result(word: &str) -> TransactionResult {
    serde_json::from_value(word.into()).unwrap()
}

/// Parses `7@0..1`, or a marker: `7@2:commit`.
fn batch(word: &str) -> TransactionalBatch {
    let (producer, rest) = word.split_once('@').unwrap();
    let (offsets, marker) = match rest.split_once(':') {
        Some((offsets, marker)) => (offsets, Some(result(marker))),
        None => (rest, None),
    };
    let offsets: Vec<Offset> = range(offsets).collect();
    TransactionalBatch {
        base: offsets[0],
        last: offsets[offsets.len() - 1],
        producer_id: producer.parse().unwrap(),
        producer_epoch: 0,
        marker,
    }
}

/// Parses a batch, perhaps with the epochs of its producer and its coordinator, `7@2:commit/3/1`, or with its base
/// sequence: `7@2#5`.
fn taken(word: &str) -> LogChange {
    let (word, base_sequence) = word.split_once('#').unwrap_or((word, "0"));
    let mut parts = word.split('/');
    let batch = batch(parts.next().unwrap());
    let producer_epoch = parts.next().map_or(0, |epoch| epoch.parse().unwrap());
    let coordinator_epoch = parts.next().map_or(0, |epoch| epoch.parse().unwrap());
    LogChange::Appended {
        base_offset: batch.base,
        records: (batch.last - batch.base + 1) as u32,
        epoch: 0,
        checksum: 0,
        producer_id: batch.producer_id,
        base_sequence: base_sequence.parse().unwrap(),
        transaction: Some(TransactionPart {
            producer_epoch,
            marker: batch.marker.map(|it| (it, coordinator_epoch)),
        }),
    }
}

fn rebuilt(words: &[&str]) -> LogChange {
    let mut producers = Vec::new();
    let mut aborted = Vec::new();
    for word in words {
        match word.split(['=', '~']).collect::<Vec<_>>()[..] {
            [id, last, open_from] => producers.push(KnownProducer {
                id: id.parse().unwrap(),
                last: last.parse().ok().map(Offset),
                open_from: open_from.parse().ok().map(Offset),
            }),
            _ => aborted.push(offset(word)),
        }
    }
    LogChange::ProducersRebuilt { start: Offset(0), producers, aborted }
}

impl Script {
    /// True if the line was about transactions.
    pub(crate) fn transact(&mut self, node: &str, verb: &str, words: &[&str]) -> bool {
        let change = match verb {
            "decides" => TransactionChange::Decided {
                result: result(words[1]),
                reason: serde_json::from_value(words[2].into()).unwrap(),
            },
            "completes" => TransactionChange::Completed { result: result(words[1]) },
            "lacks-marker" => TransactionChange::MarkerRejected {
                partition: partition(words[1]),
                error: words[2].into(),
            },
            "gets-marker" => TransactionChange::MarkerWritten { partition: partition(words[1]) },
            "holds" => {
                let partition = partition(words[0]);
                let last_stable = offset(words[1]);
                let batches = words[2..].iter().copied().map(batch).collect();
                self.event(node, FinalEvent::Transactions { partition, last_stable, batches });
                return true;
            }
            "takes" => {
                let (of, words) = match words {
                    ["O", rest @ ..] => ("__consumer_offsets-0", rest),
                    _ => ("orders-0", words),
                };
                for word in words {
                    self.event(node, taken(word).of(partition(of)));
                }
                return true;
            }
            "rebuilds" => {
                self.event(node, rebuilt(words).of(partition("orders-0")));
                return true;
            }
            "makes" if words.len() == 3 => {
                let record = words[0].parse().unwrap();
                let sent = ProgramEvent::Sent { record, topic: "refunds".into(), key: None };
                self.caused(node, self.processing(words[2]), sent);
                return true;
            }
            _ => return self.call(node, verb, words),
        };
        self.event(node, change.of(words[0].into()));
        true
    }

    /// True if the line was a call of a program.
    fn call(&self, node: &str, verb: &str, words: &[&str]) -> bool {
        let event = match verb {
            "initialises" => ProgramEvent::TransactionsInitialised {
                transactional_id: words[0].into(),
                outcome: Outcome::Ok,
            },
            "cannot-initialise" => ProgramEvent::TransactionsInitialised {
                transactional_id: words[0].into(),
                outcome: Outcome::Unknown { error: words[1].into() },
            },
            "opens" => ProgramEvent::TransactionBegun,
            "adds" => ProgramEvent::OffsetsSent { offsets: reaches(words), outcome: Outcome::Ok },
            "tries-to" => ProgramEvent::TransactionEnding { result: result(words[0]) },
            "fails-to" => ProgramEvent::TransactionEnded {
                result: result(words[0]),
                outcome: Outcome::Failed { error: "an error".into() },
            },
            "ends" if !words.is_empty() => {
                let result = result(words[0]);
                self.event(node, ProgramEvent::TransactionEnding { result });
                ProgramEvent::TransactionEnded { result, outcome: Outcome::Ok }
            }
            _ => return false,
        };
        self.event(node, event);
        true
    }

    /// Returns the latest `Processing` event of the record.
    fn processing(&self, word: &str) -> EventId {
        let wanted = reach(word);
        self.find(|kind| {
            matches!(kind.program(), Some(ProgramEvent::Processing { partition, offset, .. })
                if *partition == wanted.partition && *offset == wanted.offset)
        })
    }
}
