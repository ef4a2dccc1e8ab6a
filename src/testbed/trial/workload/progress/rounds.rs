//! What a trial that runs in rounds needs to know about its programs.

use std::time::Duration;

use retrial_env::Instant;
use retrial_machines::Machines;
use retrial_model::extra_name;
use retrial_types::TopicPartition;

use super::Progress;

impl Progress {
    /// Returns the time since the last progress, or since the last fault if that is later.
    pub(crate) fn silence(&self, now: Instant) -> Duration {
        let account = self.account.lock();
        now.since(account.last_change().max(account.last_work()))
    }

    /// True if the trial has waited long enough for its clients, real or simulated.
    pub(crate) fn has_timed_out(&self, now: Instant) -> bool {
        let is_awake = now >= self.account.lock().awaited_until;
        self.silence(now) >= self.plan.idle_timeout()
            && is_awake
            && (self.plan.has_programs() || self.is_stalled(now))
    }

    /// True if a real program has exited with an error since this time.
    pub(crate) fn has_failed_since(&self, since: Instant) -> bool {
        self.account.lock().work.programs.values().any(|it| it.last_failure >= Some(since))
    }

    /// True if each running real member has committed all that it has received.
    pub(crate) fn has_committed(&self, machines: &Machines) -> bool {
        let account = self.account.lock();
        let mut live = account.work.programs.iter().filter(|(node, _)| machines.is_up(node));
        live.all(|(node, it)| {
            it.group
                .as_ref()
                .is_none_or(|group| account.uncommitted_by(group, node, true).is_none())
        })
    }

    /// True if the commit that a coordinator has just accepted from this member passes unfinished work, or if no input is
    /// left after it.
    pub(crate) fn is_early_or_last(&self, group: &str, member: &str, machines: &Machines) -> bool {
        let account = self.account.lock();
        let committed = |partition: &TopicPartition| {
            let plan = self.plan.groups.get(group);
            let consumer = plan.map(|plan| plan.consumer_of(member, partition.topic.as_str()));
            account.committed(consumer.as_deref().and_then(extra_name).unwrap_or(group), partition)
        };
        let is_early = match (account.work.groups.get(group), account.work.programs.get(member)) {
            (Some(work), Some(program)) => {
                let mut held =
                    program.process.unfinished.keys().filter(|it| work.undone.contains(it));
                held.any(|delivery| committed(&delivery.partition) > delivery.offset)
                    || !program.process.sends.is_empty()
            }
            _ => account.consumers.get(member).is_some_and(|it| it.has_records_in_hand()),
        };
        let mut sources = self.plan.producers.iter().filter(|(_, it)| !it.is_program());
        // A transaction marker may follow the last record.
        is_early
            || (!sources.any(|(name, _)| machines.is_up(name))
                && account
                    .received_by(member)
                    .all(|(_, partition, _)| committed(partition) + 1 >= account.end(partition)))
    }
}
