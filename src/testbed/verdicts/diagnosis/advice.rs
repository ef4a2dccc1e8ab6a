//! Adapts the remedy of a cause to the clients and the cluster of a trial.
//!
//! A remedy must not advise what the history shows that they do already. If nothing of it is left, there is no
//! advice. Nor is there any for a cause that is only what remains when no other fits.
//! A library is blamed only for what the application cannot have caused.

mod settings;

use retrial_history::{
    ClientEvent, Event, Field, Output, PartitionOffset, ProducerSetup, ProgramEvent, RecordId,
};
use retrial_invariants::{Advice, Violation, unassigned};
use retrial_model::{CommitCall, END, Entry, ReportedOutcome};
use retrial_plan::{BugIn, Cause, RecordAt};
use retrial_types::TopicPartition;

use crate::diagnosis::case::Case;
use crate::diagnosis::causes::{failed_record, failures_on};

type Remedy = Option<&'static str>;

const STOP_WORK: &str = "Stop work on a partition when it is revoked or lost.";

/// Returns the advice for a violation of `of`. `is_real` is true if it involves a real program.
pub(crate) fn advice_for(
    case: &Case<'_>,
    of: &str,
    violation: &Violation,
    is_real: bool,
) -> Advice {
    let usual = Advice::of(violation.cause);
    // Sequence numbers are on the wire, and only the library chooses them. What it returns to the application is not.
    if is_real
        && matches!(usual.bug, Some(BugIn::Client | BugIn::Either))
        && violation.cause != Cause::FalseDuplicate
    {
        return Advice { bug: None, remedy: None };
    }
    let seen = Seen { case, of, violation };
    let remedy = if is_real { usual.remedy } else { seen.of_simulated(usual.remedy) };
    let rules = [
        Seen::of_work,
        Seen::of_members,
        Seen::of_sends,
        Seen::of_cluster,
        Seen::of_replication,
        Seen::of_keys,
    ];
    Advice { remedy: rules.iter().fold(remedy, |remedy, rule| rule(&seen, remedy)), ..usual }
}

/// What the history shows of the program behind a violation. Each rule returns `usual` for the causes of the others.
struct Seen<'i, 'a> {
    case: &'i Case<'a>,
    of: &'i str,
    violation: &'i Violation,
}

impl<'a> Seen<'_, 'a> {
    fn of_work(&self, usual: Remedy) -> Remedy {
        use Cause::*;
        let Seen { case, of, violation } = *self;
        match violation.cause {
            CommittedBeforeProcessing if case.runs_programs(of) && self.records().next().is_some() => Some(
                "Commit an offset only after the records that it causes are acknowledged, and turn off automatic commits that can run ahead.",
            ),
            CommittedBeforeProcessing if self.commits_after_work() => None,
            SkippedAfterError if self.attempts() > 1 => Some(
                "When the retries run out, stop without a commit or write the record to a dead-letter topic.",
            ),
            // These say where it went wrong, and not why. With a hand-written effect, that effect may be what is wrong.
            SkippedByProgram if case.contract(of).is_some() => None,
            RepeatedByProgram | ReorderedByProgram | ReorderedBetweenHops => None,
            AcceptedTooEarly | LostBetweenHops | RepeatedBetweenHops if !self.is_interrupted() => None,
            OutputDiffers if self.is("unexpected") => Some(
                "Find the path that writes this only after a fault. If it is intended, `mask` the \
                 field that differs, or `waive` \"further writes to OUTPUT\" in the contract.",
            ),
            OutputDiffers if self.is_stateful() && self.attempts() == 0 => self.has_taken_over().then_some(
                "This value depends on earlier records. Keep that state where it survives a restart and a rebalance.",
            ),
            OutputDiffers if self.attempts() == 0 => None,
            // The trial shows that the program waits, and not for what.
            HandlerBlocked if case.runs_programs(of) => None,
            ReprocessedAfterRebalance if self.is("reordered") => Some(STOP_WORK),
            // These have neither unique keys nor idempotency keys.
            ResponseLost if self.writes_to("redis ") || self.writes_to("mail ") => None,
            ResponseLost if self.writes_to("index ") => Some(
                "Derive the id of the document from its record, and write the whole document, so that a retry replaces it.",
            ),
            ResponseLost if self.writes_to("bucket ") => Some(
                "Derive the key of the object from its record, so that a retry replaces it.",
            ),
            ResponseLost if self.writes().any(|write| case.history.setup.servers.contains(&write.node)) => Some(
                "Make the write idempotent, such as with a unique key: a commit without a response may have succeeded.",
            ),
            LostByDatabase if self.writes_to("collection ") => Some(
                "Write with w=majority or j=true, so that MongoDB responds only after its journal is synced.",
            ),
            LostByDatabase if self.writes_to("file ") => Some(
                "Sync the file before you commit the offset.",
            ),
            LostByDatabase if self.writes_to("redis ") => Some(
                "Run Redis with appendonly yes and appendfsync always, or keep there only what can be rebuilt.",
            ),
            NotRevoked => Some(STOP_WORK),
            Redelivered if !case.shares.contains_key(of) => None,
            ReprocessedAfterRestart | ReprocessedAfterRebalance | ReprocessedAfterHandover
                if self.commits_in_transactions() =>
            {
                self.outputs().any(|it| it.record.is_none()).then(|| ReprocessedAfterAbort.remedy())
            }
            ReprocessedAfterRebalance if self.has_tried_to_commit() => Some(
                "Make the work idempotent, because a member can lose a partition before its commit.",
            ),
            OffsetsOutsideTransaction if self.commits_in_transactions() => self
                .commits()
                .next()
                .map(|_| "Turn off the consumer's own commits, including the automatic ones."),
            NotRewound if self.entry().is_some_and(|it| it.delivered.len() > 1) => None,
            PendingOffsets if case.history.setup.groups.get(of)?.read_committed => None,
            TotalDiffers => self.is("duplicate").then_some(
                "Store an id or the offset with each write, so that a repetition changes nothing.",
            ),
            _ => usual,
        }
    }

    fn of_members(&self, usual: Remedy) -> Remedy {
        use Cause::*;
        let Seen { case, of, violation } = *self;
        let is_restarted = |exit: &Event| case.starts(&exit.node).any(|it| it > exit.id);
        let has_commits =
            || !case.group(of).commit_calls.is_empty() || self.commits_in_transactions();
        match violation.cause {
            NotCommitted | ReprocessedAfterHandover if self.commits_finished_offsets() => Some(
                "Commit the offset of the next record, which is that of the finished one plus one. \
                 Every commit had the offset of a finished record.",
            ),
            HandlerFails
                if case.runs_programs(of)
                    && self
                        .events()
                        .filter_map(failed_record)
                        .all(|it| failures_on(case, of, it) < 2) =>
            {
                None
            }
            NotCommitted if has_commits() => {
                (self.commits().count() == 1).then_some("Retry a commit that fails.")
            }
            ResetToEarliest if has_commits() => Some(
                "Make the work idempotent, or set auto.offset.reset=none to handle the reset yourself.",
            ),
            ProgramFailed if self.events().any(is_restarted) => Some(
                "Handle the error that ends the program, because a restart does not get past it.",
            ),
            NoMember if case.history.setup.groups.get(of)?.members.len() > 1 => {
                Some("Have a supervisor restart the members that stop, even with exit code 0.")
            }
            NeverAssigned if unassigned(case, of, self.partition()?).is_none() => Some(
                "Let the client watch for new partitions (WatchPartitionChanges in kafka-go) or refresh its metadata more often, or restart a member after you add some.",
            ),
            CouldNotStart if self.events().any(|it| case.last_receipt(&it.node).is_some()) => None,
            _ => usual,
        }
    }

    /// The wire does not show whether the library or the application has repeated a send, so a remedy allows for both.
    fn of_sends(&self, usual: Remedy) -> Remedy {
        use Cause::*;
        let Some((producer, setup)) = self.producer().filter(|it| self.case.is_real(it.0)) else {
            return usual;
        };
        let mut transactions =
            self.case.transactions.all.iter().filter(|it| **it.node == *producer);
        let is_transactional = transactions.clone().next().is_some();
        let is_fault =
            |event: &Event| self.case.all_faults().iter().any(|it| it.event.id == event.id);
        match self.violation.cause {
            RetryDuplicate | RetryReorder if setup.idempotent => None,
            RetryDuplicate => Some(
                "Set enable.idempotence=true, and if the program itself repeats a failed send, deduplicate in the consumer.",
            ),
            RetryReorder => Some(
                "Set enable.idempotence=true, and if the program itself repeats a failed send, hold back the later records of its key.",
            ),
            Resent if self.is("reordered") => Some(RetriedLater.remedy()),
            Resent if setup.idempotent => Some(
                "Deduplicate in the consumer, because idempotence does not cover a second send.",
            ),
            ResentAfterRestart | OvertakenAfterRestart | ConnectionLost if is_transactional => None,
            ConnectionLost if self.has_retried() => None,
            // The history does not show how many requests were in flight.
            SequenceGap => None,
            NeverSent if self.is("rejected-write") && self.events().any(is_fault) => None,
            RecordTooLarge | InvalidRecord if !self.is("rejected-write") => {
                Some(DeliveryNotChecked.remedy())
            }
            FalseDuplicate
                if transactions.any(|it| it.reported_outcome() == ReportedOutcome::Aborted) =>
            {
                Some(
                    "Before an abort, wait until every send is acknowledged, and otherwise create a new producer.",
                )
            }
            _ => usual,
        }
    }

    fn of_replication(&self, usual: Remedy) -> Remedy {
        use Cause::*;
        let Some(partition) = self.partition() else { return usual };
        let setup = &self.case.history.setup;
        let replicas = self.case.partitions.last(partition).replicas().len();
        let topic = setup.topics.get(&partition.topic.0);
        let required =
            topic.map_or(setup.min_insync_replicas, |it| it.min_insync_replicas) as usize;
        let retry = || match self.producer() {
            Some(_) if !self.has_retried() => Some("Retry the send."),
            Some((name, _)) if !self.case.is_real(name) => self.outlast_outage(),
            _ => None,
        };
        let cause = self.violation.cause;
        match cause {
            DamagedLog if replicas >= 3 => {
                Some("Restore a damaged replica from the others before it can lead.")
            }
            // The leader has given up on the follower, so `replica.lag.time.max.ms` was not the problem.
            NotReplicated if self.has_asked_to_shrink(partition) => retry(),
            TruncatedAfterElection | UnflushedPowerLoss | WipedDisk | LyingDisk => {
                let Some((_, producer)) = self.producer() else { return usual };
                match (&*producer.acks == "all", replicas >= 3 && required >= 2) {
                    (true, true)
                        if cause == UnflushedPowerLoss
                            && !topic.is_some_and(|it| it.syncs_each_append) =>
                    {
                        Some("Keep the replicas from sharing their power, or set flush.messages=1.")
                    }
                    (true, true) if cause == LyingDisk => Some("Use disks that honour fsync."),
                    (true, true) if cause == WipedDisk => Some("Replace one disk at a time."),
                    (true, true) => None,
                    (true, false) if replicas >= 3 => Some("Set min.insync.replicas=2."),
                    (true, false) => {
                        Some("Give the topic three replicas and min.insync.replicas=2.")
                    }
                    (false, true) => Some("Set acks=all."),
                    (false, false) => usual,
                }
            }
            NoLeader | DiskFailed if replicas > 1 => retry(),
            NoLeader | DiskFailed if self.has_retried() => Some("Replicate the partition."),
            NotEnoughReplicas if replicas > required => retry(),
            NotEnoughReplicas if self.has_retried() => {
                Some("Keep more replicas than min.insync.replicas.")
            }
            _ => usual,
        }
    }

    /// Covers the keys of records and the idempotency keys of calls.
    fn of_keys(&self, usual: Remedy) -> Remedy {
        let case = self.case;
        let keys: Vec<_> = self.records().map(|it| case.key_of(it)).collect();
        let has_one_key = matches!(keys[..], [Some(one), Some(other)] if one == other);
        let cause = self.violation.cause;
        if cause == Cause::KeyMoved || (cause == Cause::KeyNotKept && has_one_key) {
            let topic = &self.partition()?.topic;
            let first = case
                .acked
                .iter()
                .find(|it| it.partition.topic == *topic)
                .map_or(END, |it| it.event);
            return Some(
                match case
                    .partitions
                    .all()
                    .any(|(id, it)| id.topic == *topic && it.created() > first)
                {
                    true => "Do not add partitions to a topic whose keys must stay in order.",
                    false => "Use one partitioner that hashes the key in all producers.",
                },
            );
        }
        let keys: Vec<_> = self.outputs().filter_map(idempotency_key).collect();
        match keys[..] {
            [.., one, other] if self.is("duplicate") => Some(match one == other {
                true => {
                    "Both calls had the same idempotency key: if the real service honours it, set the service's `idempotency-key`."
                }
                false => {
                    "Derive the idempotency key from the input's own id, so that a repetition has the same one."
                }
            }),
            _ => usual,
        }
    }

    fn is(&self, anomaly: &str) -> bool {
        *self.violation.anomaly == *anomaly
    }

    fn events(&self) -> impl Iterator<Item = &'a Event> {
        self.violation.why.iter().map(|it| self.case.history.event(it.event))
    }

    /// True if the evidence shows what interrupted the work: a stop, or the end of a send.
    fn is_interrupted(&self) -> bool {
        self.events().any(|event| {
            event.kind.is_stop()
                || matches!(event.kind.program(), Some(ProgramEvent::SendEnded { .. }))
        })
    }

    /// Returns the outputs from which the work in the evidence was inferred.
    fn outputs(&self) -> impl Iterator<Item = &'a Output> {
        self.writes().filter_map(|write| write.kind.output())
    }

    /// True if one of those goes to this kind of destination, such as `redis `.
    fn writes_to(&self, kind: &str) -> bool {
        self.outputs().any(|output| output.destination.starts_with(kind))
    }

    fn writes(&self) -> impl Iterator<Item = &'a Event> {
        self.events().filter_map(|event| self.case.history.write_behind(event.id))
    }

    /// Returns the records whose sends are in the evidence.
    fn records(&self) -> impl Iterator<Item = &'a RecordId> {
        self.events().filter_map(|event| match event.kind.program()? {
            ProgramEvent::Sent { record, .. } | ProgramEvent::SendEnded { record, .. } => {
                Some(record)
            }
            ProgramEvent::Observed { output, .. } | ProgramEvent::Reached { output, .. } => {
                output.as_ref()
            }
            _ => event.kind.output()?.record.as_ref(),
        })
    }

    fn producer(&self) -> Option<(&'a str, &'a ProducerSetup)> {
        let name = &self.records().next()?.producer;
        Some((name, self.case.history.setup.producers.get(name)?))
    }

    /// Returns the partition of the send in the evidence, or else that of the violation's first record.
    fn partition(&self) -> Option<&TopicPartition> {
        let end = self.records().find_map(|it| {
            self.case.send_failure(it).or_else(|| Some(self.case.ack_of(it)?.event))
        });
        let target = end.and_then(|it| self.case.history.event(it).kind.partition());
        target.or_else(|| Some(&self.violation.records.first()?.partition))
    }

    /// True if the producer retries. Attempts that never reach a broker are invisible, so any retry counts.
    fn has_retried(&self) -> bool {
        self.producer().is_some_and(|(name, setup)| {
            let mut events = self.case.events_on(name, ..);
            setup.idempotent
                || events.any(|it| {
                    matches!(it.kind.client(), Some(ClientEvent::BatchRetried { .. }))
                        || matches!(it.kind.program(), Some(ProgramEvent::Sent { record, .. }) if record.attempt > 1)
                })
        })
    }

    fn entry(&self) -> Option<&Entry> {
        let RecordAt { partition, offset } = self.violation.records.first()?;
        self.case.consumption.group(self.of)?.get(partition)?.get(offset)?.last()
    }

    /// True if the evidence has a write whose content depends on the earlier records of its key.
    fn is_stateful(&self) -> bool {
        let stateful = self.case.contract(self.of).map_or(&[][..], |contract| &contract.stateful);
        let mut writes =
            self.events().filter_map(|event| self.case.history.event(event.cause?).kind.output());
        writes.any(|output| stateful.contains(&output.destination))
    }

    /// True if another process than the last one in the evidence has received records of the partition before.
    fn has_taken_over(&self) -> bool {
        let (case, record) = (self.case, self.violation.records.first());
        let Some((last, record)) = self.events().last().zip(record) else { return false };
        let seen =
            case.consumption.seen_by(self.of).filter(|seen| *seen.partition == record.partition);
        seen.flat_map(|seen| &seen.entry.delivered).filter(|poll| **poll < last.id).any(|poll| {
            case.history.event(*poll).node != last.node
                || case.stop_after(&last.node, *poll).is_some_and(|stop| stop < last.id)
        })
    }

    /// Returns how often the work on the first record failed.
    fn attempts(&self) -> usize {
        let Some(record) = self.violation.records.first() else { return 0 };
        failures_on(self.case, self.of, (&record.partition, record.offset))
    }

    /// Returns the members' attempts to commit past the first record.
    fn commits(&self) -> impl Iterator<Item = &CommitCall<'a>> {
        self.case.group(self.of).commit_calls.iter().filter(|call| {
            self.violation.records.first().is_some_and(|record| {
                call.offsets
                    .iter()
                    .any(|it| it.partition == record.partition && it.offset > record.offset)
            })
        })
    }

    /// True if the group has made several commits, and each had the offset of a record that was finished by then. A single
    /// one may only have been overtaken by the work.
    fn commits_finished_offsets(&self) -> bool {
        let calls = &self.case.group(self.of).commit_calls;
        let is_finished =
            |call: &CommitCall<'_>, PartitionOffset { partition, offset }: &PartitionOffset| {
                let entries = self
                    .case
                    .consumption
                    .group(self.of)
                    .and_then(|it| it.get(partition)?.get(offset));
                entries
                    .into_iter()
                    .flatten()
                    .any(|entry| entry.processed.first().is_some_and(|done| *done < call.invoked))
            };
        calls.iter().filter(|call| !call.offsets.is_empty()).count() > 1
            && calls.iter().all(|call| call.offsets.iter().all(|offset| is_finished(call, offset)))
    }

    fn commits_after_work(&self) -> bool {
        let done = self.entry().and_then(|it| it.processed.first());
        self.is("unseen") && done.is_some_and(|done| self.commits().all(|it| it.invoked > *done))
    }

    /// True if the member that first received the record tried to commit it before it received it again.
    fn has_tried_to_commit(&self) -> bool {
        let polls = self.entry().into_iter().flat_map(|it| &it.delivered);
        let mut polls = polls.map(|it| self.case.history.event(*it));
        let Some(first) = polls.next() else { return false };
        let again = polls.find(|it| it.node == first.node).map_or(END, |it| it.id);
        self.commits().any(|it| *it.member == first.node && it.invoked < again)
    }

    fn commits_in_transactions(&self) -> bool {
        let mut all = self.case.transactions.all.iter();
        all.any(|it| !it.offsets.is_empty() && self.case.works_for(it.node, self.of))
    }
}

/// Returns the `Idempotency-Key` header of a call, with or without a vendor's prefix.
fn idempotency_key(output: &Output) -> Option<&str> {
    let mut fields = output.content.fields.iter().filter(|_| output.record.is_none());
    let header =
        fields.find(|it| it.name.starts_with(Field::HEADERS) && it.name.contains("idempotency"))?;
    Some(&header.value)
}
