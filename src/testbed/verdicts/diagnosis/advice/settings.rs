//! Leaves out of a remedy the settings that the cluster or a simulated client has already.

use retrial_history::{ClientEvent, CommitKind};
use retrial_plan::{Action, Cause, EffectKind, ElectionType};
use retrial_types::TopicPartition;

use super::{Remedy, Seen};

impl Seen<'_, '_> {
    /// Unlike the wire of a real program, the history of a simulated client shows the kind of each commit.
    pub(super) fn of_simulated(&self, usual: Remedy) -> Remedy {
        use Cause::*;
        let Seen { case, of, violation } = *self;
        let group = case.history.setup.groups.get(of);
        let is_idempotent = group.is_some_and(|group| group.effect == EffectKind::Upsert);
        let producer = self.producer().map(|(_, producer)| producer);
        match violation.cause {
            CommittedBeforeProcessing if !self.commits_automatically() => {
                Some("Commit an offset only after its record is processed.")
            }
            ClosedAfterError if !self.commits_automatically() => {
                Some("On the way out, commit only the offsets of processed records, or nothing.")
            }
            ReprocessedAfterRestart | ReprocessedAfterRebalance | LockLost if is_idempotent => None,
            LockExpired if is_idempotent => {
                Some("Acknowledge records sooner, or raise share.record.lock.duration.ms.")
            }
            OffsetsOutsideTransaction if !self.commits_automatically() => {
                Some("Commit the offsets with sendOffsetsToTransaction().")
            }
            EagerRebalance if group.is_some_and(|group| !group.is_eager) => None,
            PollTimeout if self.polls_single_records() => {
                Some("Raise max.poll.interval.ms above the time that one record takes.")
            }
            RetryDuplicate | RetryReorder if producer.is_some_and(|it| it.idempotent) => None,
            OvertakenAfterRestart if self.is_transactional() => None,
            NeverSent if self.is("rejected-write") && self.was_killed() => {
                Some("After a restart, send again what was not acknowledged.")
            }
            _ => usual,
        }
    }

    pub(super) fn of_cluster(&self, usual: Remedy) -> Remedy {
        use Cause::*;
        let setup = &self.case.history.setup;
        let is_dedicated = setup.voters.iter().all(|voter| !self.case.brokers.contains_key(voter));
        let is_forced = |action: &Action| {
            matches!(action, Action::Elect { election: ElectionType::Unclean, .. })
        };
        match self.violation.cause {
            NoQuorum if setup.voters.len() >= 3 && is_dedicated => {
                Some("Keep a majority of the controllers running and connected.")
            }
            NoQuorum if setup.voters.len() >= 3 => Some(
                "Keep a majority of the controllers running and connected: give them machines of their own.",
            ),
            MetadataLost if setup.voters.len() >= 3 => Some(
                "Give the controllers disks that honour fsync, and never let a wiped one vote under its old identity.",
            ),
            UncleanElection if setup.actions.iter().any(is_forced) => {
                Some("Wait for an in-sync replica instead of forcing an election.")
            }
            NotTruncated if setup.historical_bugs.is_empty() && !setup.apache_kafka => {
                Some("Use disks that honour fsync.")
            }
            _ => usual,
        }
    }

    /// Returns the advice for a simulated producer whose retries have run out.
    pub(super) fn outlast_outage(&self) -> Remedy {
        let (name, _) = self.producer()?;
        let has_resent = self.case.sent.keys().any(|it| *it.producer == *name && it.attempt > 1);
        Some(match has_resent {
            true => "Raise delivery.timeout.ms above the longest outage.",
            false => {
                "Send a failed record again, or raise delivery.timeout.ms above the longest outage."
            }
        })
    }

    /// True if the partition's leader requested a smaller ISR while the events of the evidence went on.
    pub(super) fn has_asked_to_shrink(&self, partition: &TopicPartition) -> bool {
        let Some((first, last)) = self.events().next().zip(self.events().last()) else {
            return false;
        };
        let requests = &self.case.partitions.at(partition, last.id).awaits_isr_change;
        requests.at(first.id) == Some(&true)
            || requests.during(first.id..=last.id).iter().any(|(_, is_asked)| *is_asked)
    }

    fn commits_automatically(&self) -> bool {
        use CommitKind::{Auto, Close};
        self.case.events_of_members(self.of, ..).any(|event| {
            matches!(
                event.kind.client(),
                Some(ClientEvent::CommitInvoked { kind: Auto | Close, .. })
            )
        })
    }

    fn polls_single_records(&self) -> bool {
        self.case.group(self.of).polls.iter().all(|poll| poll.kind.polled().len() <= 1)
    }

    fn is_transactional(&self) -> bool {
        self.records().any(|record| self.case.transactions.of_record(record).is_some())
    }

    /// True if a step has killed the process, which therefore had no chance to wait.
    fn was_killed(&self) -> bool {
        self.events().any(|event| event.kind.is_stop() && event.cause.is_some())
    }
}
