//! Queries the model's timelines for what consumers have left to read and commit.

use std::{borrow::Cow, cell::RefCell, ops::Deref, sync::Arc};

use retrial_env::Instant;
use retrial_history::{Event, EventId, NodeName, Setup};
use retrial_machines::Machines;
use retrial_model::{END, Timelines, extra_name, machine_of};
use retrial_plan::{ClientLibrary, GroupPlan, Plan, is_changelog};
use retrial_types::{Offset, SortedMap, SortedSet, TopicPartition};

use crate::workload::{healing::unhealed, remainder::Remainder};

/// The model of a trial so far, to which it dereferences, and what the runner knows besides.
#[derive(Default)]
pub struct Account {
    /// The model so far.
    pub timelines: Timelines,
    /// The topics that each group reads.
    pub subscriptions: SortedMap<Arc<str>, Vec<Arc<str>>>,
    /// When the first step fired that can make a program fail.
    pub first_fault: Option<Instant>,
    /// When the heal phase ended a fault.
    pub healed: Instant,
    /// The idle timeout does not pass before this time, because a sleeping thread of a real program may yet do its work.
    pub awaited_until: Instant,
    /// True if the trial runs in rounds, which wait for commits themselves.
    pub has_rounds: bool,
    plans_transactions: bool,
    /// Caches that the cluster was found healed, until the next event.
    is_healed: bool,
    /// The logs of leaders, if the trial has transactions.
    remainders: RefCell<SortedMap<TopicPartition, Arc<Remainder>>>,
}

/// Access to the logs of a trial with transactions.
#[derive(Clone, Copy)]
pub struct Log<'a> {
    pub machines: &'a Machines,
    /// True if the consumers get only committed records.
    pub committed: bool,
}

impl Deref for Account {
    type Target = Timelines;

    fn deref(&self) -> &Timelines {
        &self.timelines
    }
}

impl Account {
    pub(super) fn new(plan: &Plan, setup: &Setup) -> Self {
        let subscriptions = setup.groups.iter().map(|(name, it)| (name.clone(), it.topics.clone()));
        Account {
            timelines: Timelines::new(setup),
            subscriptions: subscriptions.collect(),
            has_rounds: plan.milestones() > 0,
            plans_transactions: plan.has_transactions(),
            first_fault: (plan.network.loss > 0.0).then(Instant::default),
            ..Account::default()
        }
    }

    /// True if the plan has transactions, or a real program has begun one.
    pub(super) fn has_transactions(&self) -> bool {
        self.plans_transactions || self.has_transactional_batches
    }

    /// Returns the time of the last progress, other than a new phase, or of the last end of a fault.
    pub(super) fn last_change(&self) -> Instant {
        self.advance.last_change.max(self.healed)
    }

    /// Returns when a real program or a request last made progress.
    pub(super) fn last_work(&self) -> Instant {
        let callers = self.requests.callers.values().map(|caller| caller.last_progress);
        callers.fold(self.work.last_progress, Instant::max)
    }

    pub(super) fn unhealed(&mut self) -> Option<String> {
        let open = if self.is_healed { None } else { unhealed(&self.timelines) };
        self.is_healed = open.is_none();
        open
    }

    pub(super) fn group_pending(
        &self,
        name: &str,
        plan: &Plan,
        machines: &Machines,
        log: Option<Log<'_>>,
    ) -> Option<String> {
        let group = &plan.groups[name];
        if let Some(member) = group.members.iter().find(|member| machines.is_restarting(member)) {
            return Some(format!("{member} starts again soon"));
        }
        let members = group.members.iter().map(String::as_str);
        let live: Vec<&str> = members.filter(|member| machines.is_up(member)).collect();
        if live.is_empty() {
            return None;
        }
        if group.share.is_some() {
            return self.share_pending(name, plan, &live, log);
        }
        let commits = group.app.steps.iter().any(|step| step.commits());
        let auto = !commits
            && !group.is_program()
            && group.members.iter().any(|member| group.auto_commits(member));
        // librdkafka and kafkajs commit offsets of records only, not positions without any.
        let only_given = matches!(group.client, ClientLibrary::Librdkafka | ClientLibrary::Kafkajs);
        for topic in &self.subscriptions[name] {
            for partition in self.partitions(topic, plan).iter() {
                if let Some(reason) = self.partition_pending(partition, &live, log) {
                    return Some(format!("{name}: {reason}"));
                }
                let given = !only_given || self.was_given(partition, &live);
                if auto && given && self.uncommitted(name, partition, &live) {
                    return Some(format!("{name} has not committed all of {partition}"));
                }
            }
        }
        None
    }

    /// Describes a partition of an additional group that none of the running members reads.
    pub(super) fn unassigned(
        &self,
        group: &GroupPlan,
        plan: &Plan,
        machines: &Machines,
    ) -> Option<String> {
        let live = || group.members.iter().filter(|member| machines.is_up(member));
        let mut topics = group
            .additional_groups
            .iter()
            .flat_map(|(name, topics)| topics.iter().map(move |topic| (name, topic)));
        topics.find_map(|(name, topic)| {
            live().next()?;
            let partitions = self.partitions(topic, plan);
            let unread = partitions.iter().find(|partition| {
                live().all(|member| {
                    self.position(&GroupPlan::client_in(member, name), partition).is_none()
                })
            })?;
            Some(format!("no member reads {unread}"))
        })
    }

    /// Returns an additional group whose current generation lacks the member's process.
    pub fn left_additional<'g>(&self, group: &'g GroupPlan, member: &str) -> Option<&'g String> {
        group
            .additional_groups
            .keys()
            .find(|name| self.is_outside(name, &GroupPlan::client_in(member, name)))
    }

    /// Returns why a share group is not finished: a record is in flight or unread, or a member is still processing.
    fn share_pending(
        &self,
        name: &str,
        plan: &Plan,
        live: &[&str],
        log: Option<Log<'_>>,
    ) -> Option<String> {
        for topic in &self.subscriptions[name] {
            for partition in self.partitions(topic, plan).iter() {
                let group = self.groups.get(name);
                let start = group.and_then(|it| it.share_starts.get(partition)?.changes().last());
                let start = self.since_deletion(partition, start.copied());
                let end = self.end(partition);
                let is_unread = log.filter(|_| start < end).and_then(|log| {
                    Some(self.remainder(partition, log.machines)?.is_unread(start, log.committed))
                });
                if is_unread.unwrap_or(start < end) {
                    return Some(format!("{name} is at {start} of {end} in {partition}"));
                }
            }
        }
        let busy = live.iter().find(|node| self.has_records_in_hand(node));
        busy.map(|node| format!("{name}: {node} has records in hand"))
    }

    /// Returns the generation of a group, which is 0 during its first rebalance; `None` before that.
    pub(super) fn generation(&self, group: &str) -> Option<i32> {
        let group = self.groups.get(group).filter(|it| it.state().is_some())?;
        Some(group.generations.now().map_or(0, |(generation, _)| *generation))
    }

    pub(super) fn is_rebalancing(&self, group: &str) -> bool {
        self.groups.get(group).is_some_and(|it| it.is_rebalancing.now() == Some(&true))
    }

    /// Returns the generation that the consumer's process has joined.
    pub fn joined(&self, consumer: &str) -> Option<i32> {
        *self.consumers.get(consumer)?.generation.now()?
    }

    /// Returns the consumer's position, if it reads the partition.
    pub(super) fn position(&self, consumer: &str, partition: &TopicPartition) -> Option<Offset> {
        *self.consumers.get(consumer)?.positions.get(partition)?.now()?
    }

    /// True if the group has a generation, and the member is not in it. A real program that assigns its partitions itself may use
    /// a group only for its offsets, so that nobody ever joins it.
    pub fn is_outside(&self, group: &str, member: &str) -> bool {
        let is_unused = |generation| {
            generation == 0
                && !self.is_rebalancing(group)
                && self.work.programs.contains_key(machine_of(member))
        };
        self.generation(group).is_some_and(|generation| {
            self.joined(member) != Some(generation) && !is_unused(generation)
        })
    }

    /// Returns the group's committed offset; 0 without one.
    pub fn committed(&self, group: &str, partition: &TopicPartition) -> Offset {
        let commit = self.groups.get(group).and_then(|it| it.last_committed(partition));
        self.since_deletion(partition, commit)
    }

    /// True if the group has ever committed an offset.
    pub fn has_committed(&self, group: &str) -> bool {
        let mut partitions = self.partitions.topics().values().flatten();
        let timeline = self.groups.get(group);
        timeline
            .is_some_and(|own| partitions.any(|partition| own.last_committed(partition).is_some()))
    }

    /// Returns an offset that an event set, or 0 if the partition was deleted since: a recreated one starts empty.
    fn since_deletion(&self, partition: &TopicPartition, set: Option<(EventId, Offset)>) -> Offset {
        let deleted = self.partitions.last_deletion(partition);
        set.filter(|(event, _)| Some(*event) > deleted).map_or(Offset(0), |(_, offset)| offset)
    }

    /// Returns the leader of a partition that exists.
    pub(super) fn leader(&self, partition: &TopicPartition) -> Option<&NodeName> {
        let state = self.partitions.last(partition);
        state.leader_at(END).filter(|_| !state.is_deleted())
    }

    /// Returns the topic's partitions, from the plan if the topic does not exist yet.
    pub fn partitions(&self, topic: &str, plan: &Plan) -> Cow<'_, SortedSet<TopicPartition>> {
        self.partitions.topics().get(topic).map(Cow::Borrowed).unwrap_or_else(|| {
            let planned = plan.topics.get(topic).map_or(0, |topic| topic.partitions as i32);
            Cow::Owned((0..planned).map(|number| TopicPartition::new(topic, number)).collect())
        })
    }

    /// True if one of the group's topics exists.
    pub(super) fn has_topics(&self, group: &str, plan: &Plan) -> bool {
        self.subscriptions[group].iter().any(|topic| !self.partitions(topic, plan).is_empty())
    }

    /// Returns why the partition is not finished: these consumers have not reached its end, or still hold records of
    /// it. In a trial with transactions, `log` shows what they can read.
    pub fn partition_pending(
        &self,
        partition: &TopicPartition,
        live: &[&str],
        log: Option<Log<'_>>,
    ) -> Option<String> {
        let owner = live.iter().find_map(|node| Some((node, self.position(node, partition)?)));
        let Some((node, position)) = owner else {
            return Some(format!("no member reads {partition}"));
        };
        let end = self.end(partition);
        if position < end {
            let is_unread = log.and_then(|log| {
                let remainder = self.remainder(partition, log.machines)?;
                Some(remainder.is_unread(position, log.committed))
            });
            if is_unread.unwrap_or(true) {
                return Some(format!("{node} is at {position} of {end} in {partition}"));
            }
        }
        self.has_records_in_hand(node).then(|| format!("{node} has records in hand"))
    }

    /// True if the consumer is simulated, and may still be processing records.
    fn has_records_in_hand(&self, consumer: &str) -> bool {
        !self.work.programs.contains_key(machine_of(consumer))
            && self.consumers.get(consumer).is_some_and(|it| it.has_records_in_hand())
    }

    /// Returns a partition whose leader has an open transaction.
    pub fn open_transaction(&self, machines: &Machines) -> Option<&TopicPartition> {
        let topics =
            self.partitions.topics().iter().filter(|(topic, _)| !topic.as_str().starts_with("__"));
        topics.flat_map(|(_, partitions)| partitions).find(|partition| {
            let remainder = self.remainder(partition, machines);
            remainder.is_some_and(|it| it.has_open_transaction())
        })
    }

    /// Returns the log of the partition's leader; `None` without one. The disk is read again only after a change.
    fn remainder(&self, partition: &TopicPartition, machines: &Machines) -> Option<Arc<Remainder>> {
        let leader = self.leader(partition)?;
        let disk = machines.world.disk(leader);
        let mut known = self.remainders.borrow_mut();
        if let Some(remainder) = known.get(partition)
            && remainder.is_of(leader, &disk, partition)
        {
            return Some(Arc::clone(remainder));
        }
        let remainder = Arc::new(Remainder::read(leader, &disk, partition));
        known.insert(partition.clone(), Arc::clone(&remainder));
        Some(remainder)
    }

    /// Returns the partition's end offset as consumers see it. Records that the leader does not have are not counted.
    pub fn end(&self, partition: &TopicPartition) -> Offset {
        let state = self.partitions.last(partition);
        let only = state.replicas().first().filter(|_| state.replicas().len() == 1);
        let log = only.or(state.leader_at(END)).and_then(|node| state.logs.get(node));
        let end = log.and_then(|log| log.end.changes().last()).or(state.appended.changes().last());
        self.since_deletion(partition, end.copied())
    }

    /// True if the process of one of these consumers received a record of the partition since it set its position.
    fn was_given(&self, partition: &TopicPartition, live: &[&str]) -> bool {
        live.iter().any(|node| {
            self.consumers.get(*node).is_some_and(|it| it.has_polled_since_seek(partition))
                && self.received_by(node).any(|(_, of, _)| of == partition)
        })
    }

    /// True if auto-commit has not caught up with the delivered records.
    fn uncommitted(&self, group: &str, partition: &TopicPartition, live: &[&str]) -> bool {
        let is_delivered = live.iter().any(|node| {
            self.position(node, partition).is_some() && self.received_by(node).next().is_some()
        });
        is_delivered && self.committed(group, partition) < self.end(partition)
    }

    pub(super) fn apply(&mut self, event: &Event) {
        self.timelines.apply(event);
        self.is_healed = false;
    }

    /// False for a changelog, which Quix Streams keeps assigned and paused once it has restored its store.
    pub fn is_work(&self, partition: &TopicPartition) -> bool {
        !is_changelog(partition.topic.as_str()) || self.work.is_input(&partition.topic.0)
    }

    /// Returns a consumer of the process and a partition of which it has received more records than its group has
    /// committed. `is_member` selects the consumers that have joined their group, or the others, which may never
    /// commit.
    pub fn uncommitted_by(
        &self,
        group: &str,
        node: &str,
        is_member: bool,
    ) -> Option<(&NodeName, &TopicPartition)> {
        let found = self.received_by(node).find(|(client, partition, next)| {
            let group = extra_name(client).unwrap_or(group);
            self.joined(client).is_some() == is_member
                && self.is_work(partition)
                && self.position(client, partition).is_some()
                && self.committed(group, partition) < *next
        });
        found.map(|(client, partition, _)| (client, partition))
    }
}
