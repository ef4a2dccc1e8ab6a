//! What a trial that runs in rounds needs to know about its programs.

use std::time::Duration;

use retrial_env::Instant;
use retrial_history::{NodeName, ProgramEvent};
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
        self.silence(now) >= self.plan.idle_timeout()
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

    /// Returns an event for each real program that has stopped working. The idle timeout must have passed without a fault.
    /// `is_short` is true if a total lacks some work.
    pub(crate) fn hangs(
        &self,
        machines: &Machines,
        is_short: bool,
    ) -> Vec<(NodeName, ProgramEvent)> {
        let account = self.account.lock();
        let hangs = account.work.programs.iter().filter_map(|(node, program)| {
            let left = program.group.as_deref().and_then(|group| {
                let additional = account.left_additional(&self.plan.groups[group], node);
                account.is_outside(group, node).then_some(group).or(additional.map(String::as_str))
            });
            let how = match &program.group {
                _ if machines.is_restarting(node) => "keeps exiting with an error".to_owned(),
                _ if !machines.is_up(node)
                    || self.could_still_act(&account, node, program, machines).is_some() =>
                {
                    return None;
                }
                None if self.plan.run.paced => return None,
                None => "is running, and has neither sent a record nor exited".to_owned(),
                Some(_) if left.is_some() => format!("is running, and has not rejoined {}", left?),
                Some(group) => {
                    let log = self.log(&account, group, machines);
                    let read =
                        account.consumers.get(node)?.reading().map(|(partition, _)| partition);
                    let mut read = read.filter(|partition| account.is_work(partition));
                    let unread =
                        read.find(|it| account.partition_pending(it, &[node], log).is_some());
                    let is_owed = is_short || !program.process.unfinished.is_empty();
                    let held = account.uncommitted_by(group, node, true).filter(|_| is_owed);
                    format!(
                        "is running, and has not gone on with {}",
                        unread.or(held.map(|it| it.1))?
                    )
                }
            };
            Some((node.clone(), ProgramEvent::Hung { how: how.into() }))
        });
        hangs.collect()
    }
}
