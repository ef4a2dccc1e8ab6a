//! Tells from the history's events when a trial has become quiet.

mod programs;
mod setup_errors;
mod work;

use std::{borrow::Cow, cell::RefCell, sync::Arc, time::Duration};

use retrial_coordinator::OFFSETS_TOPIC;
use retrial_env::{Instant, Lock};
use retrial_history::{
    ClientEvent, ClusterEvent, Event, EventKind, GroupChange, LogChange, MachineEvent, NodeName,
    OffsetReach, PartitionChange, ProgramEvent, ReplicaChange, Setup, TransactionResult,
    TrialEvent, Watcher,
};
use retrial_plan::{Action, ClientLibrary, Plan, Start};
use retrial_types::{Offset, SortedMap, SortedSet, TopicName, TopicPartition};
use retrial_wire::Written;

use self::work::{Work, machine_of};
use super::advance::{Advance, Patience};
use super::healing::Healing;
use super::remainder::{Remainder, patience};
use crate::cluster::{Machines, Status};
use crate::programs::Probes;

/// The state of the trial so far.
pub(crate) struct Progress {
    plan: Arc<Plan>,
    account: Lock<Account>,
    transactions: Transactions,
    probes: Probes,
    written: Arc<Written>,
    patience: Patience,
}

struct Transactions {
    /// The groups and readers that get only committed records.
    committed_only: SortedSet<Arc<str>>,
    /// How long an open transaction is waited for when nothing else is left.
    patience: Duration,
    /// Since when nothing else is left.
    since: Lock<Option<Instant>>,
}

#[derive(Default)]
struct Account {
    log_ends: SortedMap<TopicPartition, Offset>,
    committed: SortedMap<(Arc<str>, TopicPartition), Offset>,
    /// The first record that each share group has not finished, as the partition's leader knows it.
    share_starts: SortedMap<(Arc<str>, TopicPartition), Offset>,
    /// Partitions of each topic that exists or existed: steps may add some, or delete them all.
    topics: SortedMap<TopicName, SortedSet<TopicPartition>>,
    /// The topics that each group reads.
    subscriptions: SortedMap<Arc<str>, Vec<Arc<str>>>,
    consumers: SortedMap<NodeName, Consumer>,
    groups: SortedMap<Arc<str>, GroupAccount>,
    /// When each broker last became leader of a partition of `__consumer_offsets`, as a count.
    led_since: SortedMap<NodeName, u64>,
    /// The newest leader epoch of each partition of `__consumer_offsets`.
    offsets_epochs: SortedMap<i32, i32>,
    healing: Healing,
    advance: Advance,
    work: Work,
    /// Until when real programs are watched for duplicates.
    lingers_until: Instant,
    /// When the first step fired that can make a program fail.
    first_fault: Option<Instant>,
    /// True if the plan has transactions, or a real program has begun one.
    has_transactions: bool,
    /// The topics of which each client has had a partition.
    assigned: SortedSet<(NodeName, TopicName)>,
    /// The logs of leaders, if the trial has transactions.
    remainders: RefCell<SortedMap<TopicPartition, Arc<Remainder>>>,
}

/// The state of a group, as its coordinator's events show it.
#[derive(Default)]
struct GroupAccount {
    /// When its coordinator became leader, as in [`Account::led_since`].
    coordinator_since: u64,
    rebalancing: bool,
    /// True if the rebalance is one of KIP-848.
    reconciles: bool,
    generation: i32,
    /// Number of members in that generation.
    members: usize,
}

impl GroupAccount {
    /// Returns the state by Kafka's name.
    fn state(&self) -> &'static str {
        match (self.rebalancing, self.members) {
            (true, _) if self.reconciles => "Reconciling",
            (true, _) => "PreparingRebalance",
            (false, 0) => "Empty",
            (false, _) => "Stable",
        }
    }
}

/// Access to the logs of a trial with transactions.
#[derive(Clone, Copy)]
struct Log<'a> {
    machines: &'a Machines,
    /// True if the consumers get only committed records.
    committed: bool,
}

/// The progress of one consumer.
#[derive(Default)]
struct Consumer {
    positions: SortedMap<TopicPartition, Offset>,
    /// True if the last poll returned records that may still be in hand.
    busy: bool,
    /// Number of records given to workers and not finished.
    handed_off: u64,
    /// True if it received a record since its last start.
    delivered: bool,
    /// Partitions of which it received a record.
    given: SortedSet<TopicPartition>,
    /// Its generation since its last start.
    joined: Option<i32>,
}

impl Progress {
    pub(crate) fn new(
        plan: Arc<Plan>,
        setup: &Setup,
        probes: Probes,
        written: Arc<Written>,
    ) -> Self {
        let committed = setup.groups.iter().filter(|(_, group)| group.read_committed);
        let committed_only = committed.map(|(name, _)| name.clone()).collect();
        let transactions =
            Transactions { committed_only, patience: patience(&plan), since: Lock::default() };
        let subscriptions = setup.groups.iter().map(|(name, it)| (name.clone(), it.topics.clone()));
        let account = Account {
            advance: Advance::of(&plan),
            work: Work::new(&plan, setup),
            subscriptions: subscriptions.collect(),
            has_transactions: plan.has_transactions(),
            first_fault: (plan.network.loss > 0.0).then(Instant::default),
            ..Account::default()
        };
        let patience = Patience::of(&plan);
        Progress { plan, account: Lock::new(account), transactions, probes, written, patience }
    }

    /// Returns the logs that show what a group, a reader or a real consumer can read, if the trial has transactions.
    fn log<'a>(&self, account: &Account, reader: &str, machines: &'a Machines) -> Option<Log<'a>> {
        account.has_transactions.then(|| {
            // Only its requests show the isolation level of a real program.
            let mut members = self.plan.groups.get(reader).into_iter().flat_map(|it| &it.members);
            let committed = self.transactions.committed_only.contains(reader)
                || self.written.reads_committed(reader)
                || members.any(|member| self.written.reads_committed(member));
            Log { machines, committed }
        })
    }

    /// Returns in words why the trial is not quiet; `None` if nothing is left to send, deliver, process or commit. An
    /// open transaction counts until its coordinator should have ended it, and a real program until the idle timeout.
    pub(crate) fn pending(&self, machines: &Machines) -> Option<String> {
        let account = self.account.lock();
        let pending = self.pending_clients(&account, machines).next().map(|(_, what)| what);
        if pending.is_some() || !account.has_transactions {
            return pending;
        }
        let now = machines.world.now();
        let mut since = self.transactions.since.lock();
        let Some(partition) = account.open_transaction(machines) else {
            *since = None;
            return None;
        };
        let is_late = now >= *since.get_or_insert(now) + self.transactions.patience
            && !self.waits_for_programs(&account, now);
        (!is_late).then(|| format!("a transaction in {partition} is open"))
    }

    /// True if nothing new will come: the programs that still run repeat themselves, or wait for something that does not
    /// happen.
    pub(crate) fn stands_still(&self, now: Instant) -> bool {
        let account = self.account.lock();
        self.patience.is_over(account.advance.last(), now)
            && !self.waits_for_programs(&account, now)
    }

    /// True if something new came lately, so that the trial only needs more time.
    pub(crate) fn goes_on(&self, now: Instant) -> bool {
        let account = self.account.lock();
        self.patience.is_fresh(account.advance.last().max(account.work.last_progress), now)
    }

    /// Notes that the heal has ended a fault, so that clients get their full time again.
    pub(crate) fn healed(&self, now: Instant) {
        self.account.lock().advance.healed(now);
    }

    /// Returns the events that cut off the clients with pending work, because the trial ends by the scenario key `key`.
    /// A simulated client that has been stuck for longer than any of its timeouts would not have acted any more.
    pub(crate) fn cut_offs(&self, machines: &Machines, key: &str) -> Vec<TrialEvent> {
        let account = self.account.lock();
        let now = machines.world.now();
        let is_stuck = self.patience.is_over(account.advance.last_change(), now);
        let unsettled = account.groups.keys().filter_map(|name| {
            let what = self.group_unsettled(&account, name, machines)?;
            self.waits_for(&account, name, now).then_some((&**name, what))
        });
        let mut clients = SortedMap::new();
        for (name, what) in self.pending_clients(&account, machines).chain(unsettled) {
            let members = self.plan.groups.get(name).map(|group| group.members.clone());
            for client in members.unwrap_or_else(|| vec![name.to_owned()]) {
                if !is_stuck || account.work.programs.contains_key(client.as_str()) {
                    clients.entry(client).or_insert_with(|| what.clone());
                }
            }
        }
        let events = clients.iter().map(|(client, what)| TrialEvent::CutOff {
            client: client.as_str().into(),
            what: what.as_str().into(),
            key: key.into(),
        });
        events.collect()
    }

    /// True if the plan has real programs, and their idle timeout has not passed.
    fn waits_for_programs(&self, account: &Account, now: Instant) -> bool {
        self.plan.has_programs() && !self.is_idle(account, now)
    }

    /// False for a real producer or group whose idle timeout has passed.
    fn waits_for(&self, account: &Account, name: &str, now: Instant) -> bool {
        let Work { programs, groups, .. } = &account.work;
        !(programs.contains_key(name) || groups.contains_key(name)) || !self.is_idle(account, now)
    }

    /// Returns each producer, group and reader that has work pending, with that work in words.
    fn pending_clients<'a>(
        &'a self,
        account: &'a Account,
        machines: &'a Machines,
    ) -> impl Iterator<Item = (&'a str, String)> {
        let Plan { producers, groups, readers, .. } = &*self.plan;
        let now = machines.world.now();
        let waits = |node: &str, start: &Start| {
            machines.status(node) == Some(Status::Waiting) && !matches!(start, Start::ByStep)
        };
        let producers = producers.iter().filter(move |(name, producer)| {
            let works = machines.is_up(name) || machines.is_returning(name);
            waits(name, &producer.start) || (works && self.waits_for(account, name, now))
        });
        let producers =
            producers.map(|(name, _)| (name.as_str(), format!("{name} has not sent everything")));
        let groups = groups.iter().filter_map(move |(name, group)| {
            let what = if group.members.iter().any(|member| waits(member, &group.start)) {
                format!("{name} has not started")
            } else if self.waits_for(account, name, now) {
                self.group_pending(account, name, machines)?
            } else {
                return None;
            };
            Some((name.as_str(), what))
        });
        let readers = readers.iter().filter_map(move |(name, reader)| {
            let what = if waits(name, &reader.start) {
                format!("{name} has not started")
            } else if machines.is_returning(name) {
                format!("{name} starts again soon")
            } else {
                let log = self.log(account, name, machines);
                let mut partitions = reader.assign.iter().filter(|_| machines.is_up(name));
                let unread =
                    partitions.find_map(|it| account.partition_pending(it, &[name], log))?;
                format!("{name}: {unread}")
            };
            Some((name.as_str(), what))
        });
        producers.chain(groups).chain(readers)
    }

    /// Returns the work that a group has pending once it has started.
    fn group_pending(&self, account: &Account, name: &str, machines: &Machines) -> Option<String> {
        let log = self.log(account, name, machines);
        account.group_pending(name, &self.plan, machines, log).or_else(|| {
            let mut members = self.plan.groups[name].members.iter();
            members.find_map(|member| self.in_hand(account, member, machines))
        })
    }

    /// Returns in words a group that has not settled.
    pub(crate) fn unsettled(&self, machines: &Machines) -> Option<String> {
        let account = self.account.lock();
        let now = machines.world.now();
        let mut names = account.groups.keys().filter(|name| self.waits_for(&account, name, now));
        names.find_map(|name| self.group_unsettled(&account, name, machines))
    }

    /// Returns in words why a group has not settled: it rebalances, or a live member is not in its last generation or is
    /// leaving. A member that crashed stays in its group until its session ends.
    fn group_unsettled(
        &self,
        account: &Account,
        name: &str,
        machines: &Machines,
    ) -> Option<String> {
        let group = account.groups.get(name)?;
        let members = &self.plan.groups.get(name)?.members;
        if let Some(member) = members.iter().find(|member| machines.is_leaving(member)) {
            return Some(format!("{member} is on its way out of {name}"));
        }
        match self.outsider(account, name, machines) {
            Some(member) => {
                Some(format!("{member} is not in {name}'s generation {}", group.generation))
            }
            None => group.rebalancing.then(|| format!("{name} is {}", group.state())),
        }
    }

    /// Returns a member that runs, and is not in its group's generation.
    fn outsider(&self, account: &Account, name: &str, machines: &Machines) -> Option<&String> {
        let plan = self.plan.groups.get(name)?;
        // librdkafka does not join while none of its topics exists.
        let joins =
            plan.client != ClientLibrary::Librdkafka || account.has_topics(name, &self.plan);
        let mut members = plan.members.iter();
        members.find(|member| joins && machines.is_up(member) && account.is_outside(name, member))
    }

    /// True if the plan's brokers serve, and its topics exist.
    pub(crate) fn has_cluster(&self) -> bool {
        let account = self.account.lock();
        account.healing.serving() >= self.plan.cluster.brokers as usize
            && self.plan.topics.keys().all(|topic| account.topics.contains_key(topic.as_str()))
    }

    pub(crate) fn unhealed(&self) -> Option<String> {
        self.account.lock().healing.open()
    }

    pub(crate) fn leader(&self, partition: &TopicPartition) -> Option<NodeName> {
        self.account.lock().healing.leader(partition).cloned()
    }

    pub(crate) fn leaderless(&self) -> SortedSet<TopicPartition> {
        self.account.lock().healing.leaderless()
    }

    /// Returns each group's state by Kafka's name, from its coordinator's events.
    pub(crate) fn group_states(&self, machines: &Machines) -> Vec<(Arc<str>, &'static str)> {
        let account = self.account.lock();
        let states = account.groups.iter().map(|(name, group)| {
            // Apache Kafka writes a classic group only when its rebalance is over.
            let is_hidden = self.plan.run.apache_kafka.is_some()
                && !group.rebalancing
                && self.outsider(&account, name, machines).is_some();
            (name.clone(), if is_hidden { "Unknown" } else { group.state() })
        });
        states.collect()
    }
}

impl Account {
    fn group_pending(
        &self,
        name: &str,
        plan: &Plan,
        machines: &Machines,
        log: Option<Log<'_>>,
    ) -> Option<String> {
        let group = &plan.groups[name];
        if let Some(member) = group.members.iter().find(|member| machines.is_returning(member)) {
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

    /// Returns why a share group is not finished: a record is in flight or unread, or a member is still at work.
    fn share_pending(
        &self,
        name: &str,
        plan: &Plan,
        live: &[&str],
        log: Option<Log<'_>>,
    ) -> Option<String> {
        for topic in &self.subscriptions[name] {
            for partition in self.partitions(topic, plan).iter() {
                let start = self.share_starts.get(&(name.into(), partition.clone()));
                let start = start.copied().unwrap_or_default();
                let end = self.end(partition);
                let is_unread = log.filter(|_| start < end).and_then(|log| {
                    Some(self.remainder(partition, log.machines)?.is_unread(start, log.committed))
                });
                if is_unread.unwrap_or(start < end) {
                    return Some(format!("{name} is at {start} of {end} in {partition}"));
                }
            }
        }
        let busy = live.iter().find(|node| self.consumers.get(**node).is_some_and(|it| it.busy));
        busy.map(|node| format!("{name}: {node} has records in hand"))
    }

    /// True if the group has a generation, and the member is not in it.
    fn is_outside(&self, group: &str, member: &str) -> bool {
        let joined = self.consumers.get(member).and_then(|consumer| consumer.joined);
        self.groups.get(group).is_some_and(|group| joined != Some(group.generation))
    }

    /// Returns the group's committed offset; 0 without one.
    fn committed(&self, group: &str, partition: &TopicPartition) -> Offset {
        self.committed.get(&(Arc::from(group), partition.clone())).copied().unwrap_or_default()
    }

    /// Returns the partitions that a subscription to the topic reads.
    fn partitions(&self, topic: &str, plan: &Plan) -> Cow<'_, SortedSet<TopicPartition>> {
        self.topics.get(topic).map(Cow::Borrowed).unwrap_or_else(|| {
            let planned = plan.topics.get(topic).map_or(0, |topic| topic.partitions as i32);
            Cow::Owned((0..planned).map(|number| TopicPartition::new(topic, number)).collect())
        })
    }

    /// True if one of the group's topics exists.
    fn has_topics(&self, group: &str, plan: &Plan) -> bool {
        self.subscriptions[group].iter().any(|topic| !self.partitions(topic, plan).is_empty())
    }

    /// Forgets the topic, because another topic of that name begins from nothing.
    fn delete(&mut self, topic: &str) {
        self.topics.insert(TopicName::from(topic), SortedSet::new());
        self.log_ends.retain(|partition, _| partition.topic.as_str() != topic);
        self.committed.retain(|(_, partition), _| partition.topic.as_str() != topic);
        self.share_starts.retain(|(_, partition), _| partition.topic.as_str() != topic);
        // Consumers keep their positions, and continue from them if the topic is created again.
    }

    /// Returns why the partition is not finished: these consumers have not reached its end, or still hold records of
    /// it. In a trial with transactions, `log` shows what they can read.
    fn partition_pending(
        &self,
        partition: &TopicPartition,
        live: &[&str],
        log: Option<Log<'_>>,
    ) -> Option<String> {
        let owner = live.iter().find_map(|node| {
            let consumer = self.consumers.get(*node)?;
            consumer.positions.contains_key(partition).then_some((consumer, node))
        });
        let Some((consumer, node)) = owner else {
            return Some(format!("no member reads {partition}"));
        };
        let end = self.end(partition);
        let position = consumer.positions[partition];
        if position < end {
            let is_unread = log.and_then(|log| {
                let remainder = self.remainder(partition, log.machines)?;
                Some(remainder.is_unread(position, log.committed))
            });
            if is_unread.unwrap_or(true) {
                return Some(format!("{node} is at {position} of {end} in {partition}"));
            }
        }
        if consumer.busy || consumer.handed_off > 0 {
            return Some(format!("{node} has records in hand"));
        }
        None
    }

    fn open_transaction(&self, machines: &Machines) -> Option<&TopicPartition> {
        let topics = self.topics.iter().filter(|(topic, _)| !topic.as_str().starts_with("__"));
        topics.flat_map(|(_, partitions)| partitions).find(|partition| {
            let remainder = self.remainder(partition, machines);
            remainder.is_some_and(|it| it.has_open_transaction())
        })
    }

    /// Returns the log of the partition's leader; `None` without one. The disk is read again only after a change.
    fn remainder(&self, partition: &TopicPartition, machines: &Machines) -> Option<Arc<Remainder>> {
        let leader = self.healing.leader(partition)?;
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

    /// Returns the end of the partition for its readers.
    fn end(&self, partition: &TopicPartition) -> Offset {
        let end = self.healing.end(partition).or_else(|| self.log_ends.get(partition).copied());
        end.unwrap_or_default()
    }

    /// True if one of these consumers received a record of the partition since its last start.
    fn was_given(&self, partition: &TopicPartition, live: &[&str]) -> bool {
        let mut consumers = live.iter().filter_map(|node| self.consumers.get(*node));
        consumers.any(|consumer| consumer.given.contains(partition))
    }

    /// True if auto-commit has not caught up with the delivered records.
    fn uncommitted(&self, group: &str, partition: &TopicPartition, live: &[&str]) -> bool {
        let mut consumers = live.iter().filter_map(|node| self.consumers.get(*node));
        let is_delivered = consumers
            .any(|consumer| consumer.delivered && consumer.positions.contains_key(partition));
        is_delivered && self.committed(group, partition) < self.end(partition)
    }

    /// Returns the group for an event of its coordinator `node`; `None` if another broker has taken the group over. A
    /// replaced coordinator may continue for a while, and its decisions are in no log.
    fn group(&mut self, node: &NodeName, name: &Arc<str>) -> Option<&mut GroupAccount> {
        let since = self.led_since.get(node).copied().unwrap_or_default();
        let group = self.groups.entry(Arc::clone(name)).or_default();
        let is_deposed = since < group.coordinator_since;
        group.coordinator_since = group.coordinator_since.max(since);
        (!is_deposed).then_some(group)
    }

    fn consumer(&mut self, node: &NodeName) -> &mut Consumer {
        self.consumers.entry(node.clone()).or_default()
    }

    fn take(&mut self, event: &Event) {
        self.healing.take(event);
        self.advance.take(event);
        self.work.take(event);
        let node = &event.node;
        match &event.kind {
            EventKind::Log { partition, change } => {
                let end = match change {
                    LogChange::Appended { base_offset, records, transaction, .. } => {
                        self.has_transactions |= transaction.is_some();
                        *base_offset + i64::from(*records)
                    }
                    LogChange::Recovered { end, .. } => *end,
                    _ => return,
                };
                self.log_ends.insert(partition.clone(), end);
            }
            EventKind::Partition { partition, change: PartitionChange::Created { .. } } => {
                self.topics.entry(partition.topic.clone()).or_default().insert(partition.clone());
            }
            EventKind::Cluster(ClusterEvent::TopicDeleted { topic }) => self.delete(topic),
            EventKind::Replica { partition, change: ReplicaChange::Leads { epoch, .. } }
                if partition.topic.as_str() == OFFSETS_TOPIC =>
            {
                // A broker that is behind with the metadata leads in epochs that are over.
                let newest = self.offsets_epochs.entry(partition.partition).or_insert(*epoch);
                if *epoch < *newest {
                    return;
                }
                *newest = *epoch;
                let turn = self.led_since.values().max().map_or(1, |last| last + 1);
                self.led_since.insert(node.clone(), turn);
            }
            EventKind::Group { group, change } => self.take_of_group(node, group, change),
            EventKind::Client(event) => self.take_of_client(node, event),
            EventKind::Program(event) => self.take_of_program(node, event),
            EventKind::Machine(MachineEvent::Stopped { .. }) => {
                *self.consumer(node) = Consumer::default()
            }
            _ => {}
        }
    }

    fn take_of_group(&mut self, node: &NodeName, name: &Arc<str>, change: &GroupChange) {
        match change {
            GroupChange::OffsetsCommitted { offsets, .. }
            | GroupChange::TransactionEnded {
                offsets, result: TransactionResult::Commit, ..
            } => {
                for OffsetReach { partition, offset } in offsets {
                    self.committed.insert((name.clone(), partition.clone()), *offset);
                }
            }
            GroupChange::ShareLoaded { partition, start, .. }
            | GroupChange::ShareAdvanced { partition, start } => {
                self.share_starts.insert((name.clone(), partition.clone()), *start);
            }
            GroupChange::RebalanceStarted { .. } | GroupChange::Reconciling { .. } => {
                let Some(group) = self.group(node, name) else { return };
                group.reconciles = matches!(change, GroupChange::Reconciling { .. });
                group.rebalancing = true;
            }
            GroupChange::Generation { generation, members, .. }
            | GroupChange::Loaded { generation, members, .. } => {
                let Some(group) = self.group(node, name) else { return };
                group.rebalancing = false;
                group.members = members.len();
                group.generation = *generation;
            }
            _ => {}
        }
    }

    fn take_of_client(&mut self, node: &NodeName, event: &ClientEvent) {
        match event {
            ClientEvent::Joined { generation, partitions } => {
                self.assigned.extend(partitions.iter().map(|it| (node.clone(), it.topic.clone())));
                self.consumer(node).joined = Some(*generation)
            }
            ClientEvent::LeftGroup { .. } | ClientEvent::WentSilent { .. } => {
                self.consumer(node).joined = None
            }
            ClientEvent::PositionSet { partition, offset, .. } => {
                let consumer = self.consumer(node);
                consumer.given.remove(partition);
                consumer.positions.insert(partition.clone(), *offset);
            }
            ClientEvent::Revoked { partitions } | ClientEvent::Lost { partitions } => {
                self.consumer(node).positions.retain(|it, _| !partitions.contains(it));
            }
            _ => {}
        }
    }

    fn take_of_program(&mut self, node: &NodeName, event: &ProgramEvent) {
        match event {
            ProgramEvent::Polled { records } => {
                // The fetches of a real program do not show whether its application is busy.
                let is_simulated = !self.work.programs.contains_key(machine_of(node));
                let consumer = self.consumer(node);
                consumer.busy = is_simulated && !records.is_empty();
                consumer.delivered |= !records.is_empty();
                for record in records {
                    if !consumer.given.contains(&record.partition) {
                        consumer.given.insert(record.partition.clone());
                    }
                    consumer.positions.insert(record.partition.clone(), record.offset + 1);
                }
            }
            ProgramEvent::HandedOff { .. } => self.consumer(node).handed_off += 1,
            ProgramEvent::Processed { .. } | ProgramEvent::ProcessingFailed { .. } => {
                let consumer = self.consumer(node);
                consumer.handed_off = consumer.handed_off.saturating_sub(1);
            }
            _ => {}
        }
    }
}

impl Watcher for Progress {
    fn note(&self, event: &Event) {
        let mut account = self.account.lock();
        account.take(event);
        if let Some(TrialEvent::Step { step, .. }) = event.kind.trial()
            && !is_harmless(&self.plan.steps[*step].action)
        {
            account.first_fault.get_or_insert(Instant::from_nanos(event.at));
        }
    }
}

/// True if the action neither stops nor disturbs anything.
pub(crate) fn is_harmless(action: &Action) -> bool {
    use Action::{AlterConfig, CreateTopic, Describe, Note, Start};
    matches!(action, Note | Describe | Start { .. } | CreateTopic { .. } | AlterConfig { .. })
}
