//! Parses lines about replicas. They refer to orders-0 unless a letter follows the verb: `R` for refunds-0, `M` for the
//! metadata log, `P` for orders-1, `O` for `__consumer_offsets`, and `T` and `U` for partitions 0 and 1 of
//! `__transaction_state`.
//!
//! ```text
//! c makes b1,b2,b3            the controller: replicas, all in sync, led by the first in epoch 0
//! c elects b2 unclean         in the next epoch; `nobody` is a leader too
//! c shrinks b1,b2             the ISR, in the next partition epoch; `grows` likewise, after the leader's request unless `unasked`
//! c deletes orders            the topic
//! c registers b1              `unfences` likewise
//! c assigns b4,b2             other replicas, by a reassignment
//! b1 leads 0@0                epoch 0 begins at 0 in its log; with a trailing `deleted`, in the topic that was deleted
//! b2 follows b1 0
//! b1 writes 0..4 0            one batch per offset, in epoch 0; a trailing `=7` sets their checksum
//! b2 copies 0..4 0
//! b1 syncs M 3                flushes its log up to this offset
//! b1 shows 5                  its high watermark
//! b1 confirms b1,b2 1         the leader knows this ISR of partition epoch 1
//! b1 asks-without b2          the leader requests an ISR without b2; `is-denied`
//! b2 parts b1@3               b1 reports that their logs diverge at 3
//! b2 cuts 5..3
//! b2 finds 0..2 0             the batches on its disk
//! b2 boots
//! b2 votes b1 3               for this candidate, in epoch 3
//! b1 compacts 2 without 0
//! b1 recognises 2             a retry of the batch at this offset
//! b1 expires 3                retention deletes what is before this
//! b1 expires-producer 7       removes the state of this producer
//! shop is-rejected shop#1 NotEnoughReplicasException   (or another error; `orders-0@shop#1` names the partition)
//! trial checks                the end, after everything has healed
//! trial finds-no-leader orders-0
//! ```

use std::sync::Arc;

use retrial_history::{
    BatchAt, BrokerEvent, Cleaning, ClusterEvent, ElectionKind, FinalEvent, LogChange,
    MachineEvent, NodeName, PartitionChange, Phase, ReplicaChange, TrialEvent,
};
use retrial_types::TopicPartition;

use super::script::{Script, offset, partition, range};

fn names(word: &str) -> Vec<NodeName> {
    word.split(',').filter_map(optional_node).collect()
}

fn optional_node(word: &str) -> Option<NodeName> {
    (word != "nobody").then(|| word.into())
}

/// Parses `0..4 1 =7` (offsets, epoch, checksum) into one batch per offset. `+` starts another run.
fn batches(words: &[&str]) -> Vec<BatchAt> {
    words.split(|word| *word == "+").flat_map(batches_of).collect()
}

fn batches_of(words: &[&str]) -> Vec<BatchAt> {
    let epoch: i32 = words[1].parse().unwrap();
    let mark = words.get(2).map_or(0, |mark| mark.trim_start_matches('=').parse().unwrap());
    range(words[0])
        .map(|offset| BatchAt { base: offset, last: offset, epoch, checksum: mark })
        .collect()
}

impl Script {
    /// True if the line was about replicas.
    pub(crate) fn replicate(&mut self, node: &str, verb: &str, words: &[&str]) -> bool {
        let (partition, words) = match words.split_first() {
            Some((&"M", rest)) => (TopicPartition::new("__cluster_metadata", 0), rest),
            Some((&"O", rest)) => (TopicPartition::new("__consumer_offsets", 0), rest),
            Some((&"T", rest)) => (TopicPartition::new("__transaction_state", 0), rest),
            Some((&"U", rest)) => (TopicPartition::new("__transaction_state", 1), rest),
            Some((&"R", rest)) => (TopicPartition::new("refunds", 0), rest),
            Some((&"P", rest)) => (TopicPartition::new("orders", 1), rest),
            _ => (TopicPartition::new("orders", 0), words),
        };
        self.controller(node, verb, partition.clone(), words)
            || self.broker(node, verb, partition, words)
    }

    fn controller(&mut self, node: &str, verb: &str, of: TopicPartition, words: &[&str]) -> bool {
        match verb {
            "makes" => {
                self.isr = names(words[0]);
                self.leader = self.isr.first().cloned();
                let created = PartitionChange::Created {
                    topic_id: self.topic_id(&of, words),
                    replicas: names(words[0]),
                    leader: self.leader.clone(),
                    isr: names(words[0]),
                    epoch: 0,
                    partition_epoch: 0,
                };
                self.event(node, created.of(of));
            }
            "elects" => {
                self.epochs = (self.epochs.0 + 1, self.epochs.1 + 1);
                let leader = optional_node(words[0]);
                let how = match (&leader, words.get(1)) {
                    (None, _) => ElectionKind::Leaderless,
                    (Some(_), Some(_)) => ElectionKind::Unclean,
                    (Some(_), None) => ElectionKind::Clean,
                };
                let (epoch, partition_epoch) = self.epochs;
                let was = std::mem::replace(&mut self.leader, leader.clone());
                let elected = PartitionChange::Elected { leader, was, epoch, partition_epoch, how };
                self.event(node, elected.of(of));
            }
            "shrinks" | "grows" => {
                self.epochs.1 += 1;
                let isr = names(words[0]);
                let partition_epoch = self.epochs.1;
                let was = std::mem::replace(&mut self.isr, isr.clone());
                if let Some(leader) =
                    self.leader.as_ref().filter(|_| verb == "grows" && words.len() == 1)
                {
                    let joining =
                        isr.iter().filter(|member| !was.contains(member)).cloned().collect();
                    let requested = ReplicaChange::IsrChangeRequested {
                        joining,
                        leaving: Vec::new(),
                        partition_epoch: self.epochs.1,
                    };
                    self.event(leader, requested.of(of.clone()));
                }
                let change = match verb {
                    "shrinks" => PartitionChange::IsrShrunk { isr, was, partition_epoch },
                    _ => PartitionChange::IsrExpanded { isr, was, partition_epoch },
                };
                self.event(node, change.of(of));
            }
            "registers" => self
                .event(node, ClusterEvent::BrokerRegistered { broker: words[0].into(), epoch: 1 }),
            "unfences" => {
                self.event(node, ClusterEvent::BrokerUnfenced { broker: words[0].into() })
            }
            "deletes" => {
                self.deleted.push(words[0].into());
                self.event(node, ClusterEvent::TopicDeleted { topic: words[0].into() })
            }
            "assigns" => self
                .event(node, PartitionChange::ReplicasChanged { replicas: names(words[0]) }.of(of)),
            "heals" => self.event(node, TrialEvent::Phase { phase: Phase::Heal }),
            "checks" => self.event(node, TrialEvent::Phase { phase: Phase::Check }),
            "finds-no-leader" => {
                self.event(node, FinalEvent::Leaderless { partition: partition(words[0]) })
            }
            "votes" => {
                let epoch = words[1].parse().unwrap();
                self.event(node, BrokerEvent::Voted { epoch, candidate: words[0].into() })
            }
            "resumes-with" => {
                let epoch = words[1].parse().unwrap();
                self.event(
                    node,
                    BrokerEvent::ElectionRead { epoch, chosen: optional_node(words[0]) },
                )
            }
            "applies" => self.event(node, BrokerEvent::MetadataApplied { upto: offset(words[0]) }),
            "boots" => self.event(node, MachineEvent::Started { incarnation: 2 }),
            _ => return false,
        }
        true
    }

    /// Returns the id of the partition's topic, which changes with each deletion.
    fn topic_id(&self, of: &TopicPartition, words: &[&str]) -> Arc<str> {
        let deletions = self.deleted.iter().filter(|topic| *topic == of.topic.as_str()).count();
        format!("id-{}", deletions - usize::from(words.last() == Some(&"deleted"))).into()
    }

    fn broker(&mut self, node: &str, verb: &str, of: TopicPartition, words: &[&str]) -> bool {
        if let Some(change) = change_of_replica(verb, words, self.topic_id(&of, words)) {
            self.event(node, change.of(of));
        } else if let Some(change) = change_of_log(verb, words) {
            self.event(node, change.of(of.clone()));
            if let ("compacts", [_, "without", gaps @ ..]) = (verb, words) {
                let gaps = gaps.iter().map(|word| offset(word)..offset(word) + 1).collect();
                let cleaning = Cleaning { event: self.find(|_| true), gaps };
                self.log_histories.entry(of).or_default().1.push(cleaning);
            }
        } else if matches!(verb, "writes" | "copies") {
            let is_appended = verb == "writes" && of.topic.as_str() != "__cluster_metadata";
            for batch in batches(words) {
                self.event(node, log_change(batch, is_appended).of(of.clone()));
            }
        } else {
            return false;
        }
        true
    }
}

fn change_of_replica(verb: &str, words: &[&str], topic_id: Arc<str>) -> Option<ReplicaChange> {
    Some(match verb {
        "leads" => {
            let (epoch, start) = words[0].split_once('@').unwrap();
            ReplicaChange::Leads { topic_id, epoch: epoch.parse().unwrap(), start: offset(start) }
        }
        "follows" => {
            let epoch = words[1].parse().unwrap();
            ReplicaChange::Follows { topic_id, leader: optional_node(words[0]), epoch }
        }
        "shows" => ReplicaChange::HighWatermark { offset: offset(words[0]) },
        "confirms" => ReplicaChange::IsrConfirmed {
            isr: names(words[0]),
            partition_epoch: words[1].parse().unwrap(),
        },
        "asks-without" => ReplicaChange::IsrChangeRequested {
            joining: Vec::new(),
            leaving: names(words[0]),
            partition_epoch: words.get(1).map_or(0, |epoch| epoch.parse().unwrap()),
        },
        "is-denied" => ReplicaChange::IsrChangeRejected,
        "parts" => {
            let (leader, end) = words[0].split_once('@').unwrap();
            ReplicaChange::Diverged { leader: leader.into(), epoch: 0, end: offset(end) }
        }
        _ => return None,
    })
}

fn change_of_log(verb: &str, words: &[&str]) -> Option<LogChange> {
    Some(match verb {
        "syncs" => LogChange::Flushed { upto: offset(words[0]) },
        "expires" => LogChange::StartMoved { offset: offset(words[0]) },
        "expires-producer" => LogChange::ProducerExpired { producer_id: words[0].parse().unwrap() },
        "damages" => {
            let base = offset(words[0]);
            LogChange::Damaged { base, last: base, how: "flipped-bit".into() }
        }
        "recognises" => LogChange::Deduplicated { base_offset: offset(words[0]), base_sequence: 0 },
        "compacts" => LogChange::Cleaned { upto: offset(words[0]) },
        "cuts" => {
            let (from, to) = words[0].split_once("..").unwrap();
            LogChange::Truncated { from: offset(from), to: offset(to) }
        }
        "finds" => LogChange::Found { batches: batches(words) },
        _ => return None,
    })
}

/// Returns the log change for a batch that was appended from a producer, or replicated from a leader.
fn log_change(batch: BatchAt, is_appended: bool) -> LogChange {
    let BatchAt { base, epoch, checksum, .. } = batch;
    match is_appended {
        true => LogChange::Appended {
            base_offset: base,
            records: 1,
            epoch,
            checksum,
            producer_id: -1,
            base_sequence: -1,
            transaction: None,
        },
        false => LogChange::Replicated { base_offset: base, records: 1, epoch, checksum },
    }
}
