//! Lists the interesting states that a trial reached.
//!
//! A campaign that claims "safe settings hold whatever happens" proves nothing if nothing happened. It names the states
//! that some of its trials must reach, and fails if none did. Examples are a retry that met its first attempt in the
//! log, and a torn tail removed by recovery. Only the history counts: a fault that affected nothing is no state.

mod transactions;

use std::sync::Arc;

use retrial_history::{
    BrokerEvent, ClientEvent, ClusterEvent, Event, EventKind, FaultKind, GroupChange, History,
    LeaveReason, LogChange, Loss, MachineEvent, OffsetReach, Outcome, PartitionChange,
    ProgramEvent, RemovalReason, ReplicaChange, Settlement,
};
use retrial_invariants::METADATA;
use retrial_plan::named;
use retrial_types::{Offset, SortedMap, SortedSet, TopicPartition, node_id};
use rustc_hash::{FxHashMap as HashMap, FxHashSet as HashSet};
use serde::Serialize;

/// A state that some trial of a campaign should reach.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum CoverageGoal {
    /// A member died with processed records that its last successful commit does not cover.
    MemberKilledBetweenProcessingAndCommit,
    /// A member died with records that it had received and not finished.
    MemberKilledWithRecordsInHand,
    /// A rebalance began, or partitions were taken away, while a member had unfinished records.
    RebalanceWithRecordsInHand,
    /// A member continued to process a partition that it had lost.
    ProcessedAfterLosingThePartition,
    /// A record was delivered to its group twice.
    DeliveredTwice,
    /// The coordinator refused a commit.
    CommitRejected,
    /// A commit's outcome is unknown to its member.
    CommitOutcomeUnknown,
    /// A broker that had accepted commits of a group stopped, started and coordinated that group again.
    CoordinatorReloaded,
    /// A member left its group because it did not poll for too long.
    PollTimeout,
    /// The coordinator removed a member because its session expired.
    SessionExpired,
    /// A group had no usable position, and started from the log's start or end.
    PositionReset,
    /// The lock of a share group's member ran out.
    LockExpired,
    /// A member of a share group could not acknowledge records.
    AcknowledgementRefused,
    /// A producer sent a batch again.
    BatchRetried,
    /// A retried batch was already in the log, and the broker recognised it.
    RetryWasDuplicate,
    /// A send ended, and its producer does not know whether the record is in the log.
    SendOutcomeUnknown,
    /// An application sent a record a second time.
    RecordResent,
    /// A broker refused an append.
    AppendRejected,
    /// A broker refused a batch for its size.
    BatchTooLarge,
    /// Compaction rewrote a log.
    Compacted,
    /// Recovery removed a torn tail.
    RecoveryCutTornTail,
    /// A recovered log ends below the last append: a power loss took records.
    RecoveryLostRecords,
    /// A broker failed because of its disk.
    StorageFailed,
    /// A machine lost its power.
    PowerLost,
    /// A machine's disk was emptied.
    DiskWiped,
    /// A machine was paused and came back.
    Paused,
    /// A partition that had a leader got another one.
    LeaderMoved,
    /// A partition had no leader.
    Leaderless,
    /// The controller removed a replica from an ISR.
    IsrShrunk,
    /// The controller added a replica to an ISR.
    IsrGrown,
    /// A replica truncated records that its leader does not have.
    ReplicaTruncated,
    /// A leader reported to a follower where their logs diverge.
    Diverged,
    /// A second controller became the active one.
    ControllerMoved,
    /// The controller fenced a broker.
    BrokerFenced,
    /// A reassignment gave a partition other replicas.
    ReplicasMoved,
    /// An operator deleted a topic.
    TopicDeleted,
    /// It did so while a broker was down.
    TopicDeletedWhileDown,
    /// A group was given a partition that its topic did not have at first.
    AddedPartitionAssigned,
    /// A group was given a partition of a topic that the cluster did not have at first.
    NewTopicAssigned,
    /// A program died between the begin of a transaction and the call that ends it.
    KilledInTransaction,
    /// A program died before it had the answer to a commit or an abort.
    KilledWhileCommitting,
    /// Two open transactions had records in one partition.
    TransactionsOverlapped,
    /// A program aborted its transaction.
    TransactionAborted,
    /// A coordinator aborted a transaction that was open for too long.
    TransactionTimedOut,
    /// A new process aborted the transaction of the one before it.
    TransactionTakenOver,
    /// Two brokers ended transactions of one producer.
    TransactionCoordinatorMoved,
    /// A rebalance began before the one before it had ended.
    RebalanceWithinRebalance,
    /// A coordinator loaded a group whose rebalance had not ended.
    CoordinatorLostInRebalance,
    /// The coordinator refused a commit for its old generation or member epoch.
    OldEpochRefused,
    /// A static member was refused, because another member has its instance id.
    StaticMemberFenced,
    /// A group of KIP-848 waited for a member to give up a partition.
    RevocationAwaited,
    /// A group had members of both protocols.
    ProtocolsMixed,
}

named!(CoverageGoal);

/// Returns the states that the trial reached.
pub fn reached(history: &History) -> SortedSet<CoverageGoal> {
    let mut watch = Watch::of(history);
    history.events.iter().for_each(|event| watch.take(event));
    watch.reached.extend(transactions::reached(history));
    watch.reached.extend(history.events.iter().filter_map(of_share_group));
    watch.reached.extend(history.events.iter().find_map(|event| of_new_topic(history, event)));
    watch.reached
}

fn of_new_topic(history: &History, event: &Event) -> Option<CoverageGoal> {
    let ClientEvent::Joined { partitions, .. } = event.kind.client()? else { return None };
    let is_new = partitions.iter().any(|it| !history.setup.topics.contains_key(it.topic.as_str()));
    is_new.then_some(CoverageGoal::NewTopicAssigned)
}

/// Returns the state of a share group that the event shows.
fn of_share_group(event: &Event) -> Option<CoverageGoal> {
    match &event.kind {
        EventKind::Group {
            change: GroupChange::Settled { how: Settlement::LockExpired, .. },
            ..
        } => Some(CoverageGoal::LockExpired),
        EventKind::Client(ClientEvent::Acknowledged {
            outcome: Outcome::Failed { .. }, ..
        }) => Some(CoverageGoal::AcknowledgementRefused),
        _ => None,
    }
}

/// The records and partitions of one machine of a group.
#[derive(Default)]
struct Member<'a> {
    group: &'a str,
    /// Records that were delivered and not finished, by partition.
    in_hand: SortedMap<&'a TopicPartition, SortedSet<Offset>>,
    /// End of the processed records that are not committed, by partition.
    uncommitted: SortedMap<&'a TopicPartition, Offset>,
    /// Partitions taken away and not given back since.
    lost: SortedSet<&'a TopicPartition>,
}

impl Member<'_> {
    fn holds_records(&self) -> bool {
        self.in_hand.values().any(|offsets| !offsets.is_empty())
    }

    fn finished(&mut self, partition: &TopicPartition, offset: Offset) {
        if let Some(offsets) = self.in_hand.get_mut(partition) {
            offsets.remove(&offset);
        }
    }
}

/// The groups that a broker coordinates.
#[derive(Default)]
struct Coordinator<'a> {
    /// Groups whose commits it accepted since its last start.
    has: SortedSet<&'a str>,
    /// Groups whose commits it had accepted when it stopped.
    had: SortedSet<&'a str>,
}

#[derive(Default)]
struct Watch<'a> {
    reached: SortedSet<CoverageGoal>,
    members: HashMap<&'a str, Member<'a>>,
    /// Machines of each group.
    groups: HashMap<&'a str, &'a [Arc<str>]>,
    delivered: HashSet<(&'a str, &'a TopicPartition, Offset)>,
    coordinators: HashMap<&'a str, Coordinator<'a>>,
    /// End of each replica's log, from appends and recoveries.
    log_ends: HashMap<(&'a str, &'a TopicPartition), Offset>,
    /// The last leader of each partition.
    leaders: HashMap<&'a TopicPartition, &'a str>,
    /// The last active controller.
    controller: Option<&'a str>,
    paused: HashSet<&'a str>,
    /// The brokers that have stopped, and not started again.
    down: HashSet<&'a str>,
    /// The groups whose rebalance has not ended.
    rebalancing: HashSet<&'a str>,
    /// Time at which the first partition of each topic was created.
    born: HashMap<&'a str, u64>,
    /// Partitions that were created after their topic's first one.
    added: HashSet<&'a TopicPartition>,
}

impl<'a> Watch<'a> {
    fn of(history: &'a History) -> Self {
        let mut watch = Watch::default();
        for (name, group) in &history.setup.groups {
            watch.groups.insert(name, &group.members);
            for member in &group.members {
                watch.members.insert(member, Member { group: name, ..Member::default() });
            }
        }
        watch
    }

    fn take(&mut self, event: &'a Event) {
        let node = &*event.node;
        let reached = match &event.kind {
            EventKind::Replica { partition, change } => self.take_replica(node, partition, change),
            EventKind::Partition { partition, change } => {
                self.take_decision(event, partition, change)
            }
            EventKind::Log { partition, change } => self.take_log(node, partition, change),
            EventKind::Cluster(ClusterEvent::BrokerFenced { .. }) => {
                Some(CoverageGoal::BrokerFenced)
            }
            EventKind::Cluster(ClusterEvent::TopicDeleted { topic }) => {
                self.born.remove(&**topic);
                self.added.retain(|partition| partition.topic.as_str() != &**topic);
                if !self.down.is_empty() {
                    self.reached.insert(CoverageGoal::TopicDeletedWhileDown);
                }
                Some(CoverageGoal::TopicDeleted)
            }
            EventKind::Broker(BrokerEvent::StorageFailed { .. }) => {
                Some(CoverageGoal::StorageFailed)
            }
            EventKind::Client(ClientEvent::BatchRetried { .. }) => Some(CoverageGoal::BatchRetried),
            EventKind::Program(ProgramEvent::Sent { record, .. }) => {
                (record.attempt > 1).then_some(CoverageGoal::RecordResent)
            }
            EventKind::Program(ProgramEvent::SendEnded { outcome, .. }) => {
                matches!(outcome, Outcome::Unknown { .. })
                    .then_some(CoverageGoal::SendOutcomeUnknown)
            }
            _ => None,
        };
        self.reached.extend(reached);
        self.take_machine(event);
        self.take_coordinator(event);
        self.take_member(event);
        let reached = self.take_rebalance(event);
        self.reached.extend(reached);
    }

    fn take_rebalance(&mut self, event: &'a Event) -> Option<CoverageGoal> {
        use CoverageGoal::*;
        if let Some(ClientEvent::Error { name, .. }) = event.kind.client() {
            let is_fenced =
                matches!(&**name, "FencedInstanceIdException" | "UnreleasedInstanceIdException");
            return is_fenced.then_some(StaticMemberFenced);
        }
        let (group, change) = event.kind.group()?;
        match change {
            GroupChange::RebalanceStarted { .. } => {
                (!self.rebalancing.insert(group)).then_some(RebalanceWithinRebalance)
            }
            GroupChange::Loaded { .. } => {
                self.rebalancing.remove(&**group).then_some(CoordinatorLostInRebalance)
            }
            GroupChange::Generation { .. } => {
                self.rebalancing.remove(&**group);
                None
            }
            GroupChange::Reconciling { revoking, is_mixed, .. } => {
                self.reached.extend(is_mixed.then_some(ProtocolsMixed));
                (!revoking.is_empty()).then_some(RevocationAwaited)
            }
            GroupChange::CommitRejected { error, .. } => {
                matches!(&**error, "IllegalGeneration" | "StaleMemberEpoch")
                    .then_some(OldEpochRefused)
            }
            _ => None,
        }
    }

    fn take_machine(&mut self, event: &'a Event) {
        match event.kind.machine() {
            Some(MachineEvent::Paused) => {
                self.paused.insert(&event.node);
            }
            Some(MachineEvent::Resumed) if self.paused.remove(&*event.node) => {
                self.reached.insert(CoverageGoal::Paused);
            }
            Some(MachineEvent::Fault { fault: FaultKind::WipedDisk, .. }) => {
                self.reached.insert(CoverageGoal::DiskWiped);
            }
            Some(MachineEvent::Started { .. }) => {
                self.down.remove(&*event.node);
            }
            Some(MachineEvent::Stopped { loss }) => {
                self.down.extend(node_id(&event.node).map(|_| &*event.node));
                if *loss == Loss::Power {
                    self.reached.insert(CoverageGoal::PowerLost);
                }
                if let Some(coordinator) = self.coordinators.get_mut(&*event.node) {
                    coordinator.had = std::mem::take(&mut coordinator.has);
                }
                if let Some(member) = self.members.get_mut(&*event.node) {
                    if *loss != Loss::Nothing && !member.uncommitted.is_empty() {
                        self.reached.insert(CoverageGoal::MemberKilledBetweenProcessingAndCommit);
                    }
                    if *loss != Loss::Nothing && member.holds_records() {
                        self.reached.insert(CoverageGoal::MemberKilledWithRecordsInHand);
                    }
                    *member = Member { group: member.group, ..Member::default() };
                }
            }
            _ => {}
        }
    }

    fn take_replica(
        &mut self,
        node: &'a str,
        of: &TopicPartition,
        change: &ReplicaChange,
    ) -> Option<CoverageGoal> {
        match change {
            ReplicaChange::Leads { .. } if of.topic.as_str() == METADATA => {
                (self.controller.replace(node)? != node).then_some(CoverageGoal::ControllerMoved)
            }
            ReplicaChange::Diverged { .. } => Some(CoverageGoal::Diverged),
            _ => None,
        }
    }

    fn take_decision(
        &mut self,
        event: &Event,
        of: &'a TopicPartition,
        change: &'a PartitionChange,
    ) -> Option<CoverageGoal> {
        if let PartitionChange::Created { .. } = change {
            let born = *self.born.entry(of.topic.as_str()).or_insert(event.at);
            self.added.extend((born < event.at).then_some(of));
        }
        match change {
            PartitionChange::Elected { leader: None, .. } => Some(CoverageGoal::Leaderless),
            PartitionChange::Created { leader, .. } | PartitionChange::Elected { leader, .. } => {
                let leader = leader.as_deref()?;
                (self.leaders.insert(of, leader)? != leader).then_some(CoverageGoal::LeaderMoved)
            }
            PartitionChange::IsrShrunk { .. } => Some(CoverageGoal::IsrShrunk),
            PartitionChange::IsrGrown { .. } => Some(CoverageGoal::IsrGrown),
            PartitionChange::ReplicasChanged { .. } => Some(CoverageGoal::ReplicasMoved),
        }
    }

    fn take_log(
        &mut self,
        node: &'a str,
        of: &'a TopicPartition,
        change: &LogChange,
    ) -> Option<CoverageGoal> {
        match change {
            LogChange::Deduplicated { .. } => Some(CoverageGoal::RetryWasDuplicate),
            LogChange::AppendRejected { error } => {
                self.reached.extend(
                    error.contains("max.message.bytes").then_some(CoverageGoal::BatchTooLarge),
                );
                Some(CoverageGoal::AppendRejected)
            }
            LogChange::Cleaned { .. } => Some(CoverageGoal::Compacted),
            LogChange::Truncated { to, .. } => {
                self.log_ends.insert((node, of), *to);
                Some(CoverageGoal::ReplicaTruncated)
            }
            LogChange::Appended { base_offset, records, .. }
            | LogChange::Replicated { base_offset, records, .. } => {
                self.log_ends.insert((node, of), *base_offset + i64::from(*records));
                None
            }
            LogChange::Recovered { end, cut_bytes } => {
                self.reached.extend((*cut_bytes > 0).then_some(CoverageGoal::RecoveryCutTornTail));
                (self.log_ends.insert((node, of), *end)? > *end)
                    .then_some(CoverageGoal::RecoveryLostRecords)
            }
            _ => None,
        }
    }

    fn take_coordinator(&mut self, event: &'a Event) {
        use GroupChange::*;
        let Some((group, change)) = event.kind.group() else { return };
        let is_of_members = matches!(
            change,
            MemberJoined { .. } | MemberLeft { .. } | RebalanceStarted { .. } | Generation { .. }
        );
        if !is_of_members
            && !matches!(change, Loaded { .. } | OffsetsCommitted { .. } | CommitRejected { .. })
        {
            return;
        }
        let coordinator = self.coordinators.entry(&event.node).or_default();
        if coordinator.had.remove(&**group) {
            self.reached.insert(CoverageGoal::CoordinatorReloaded);
        }
        match change {
            OffsetsCommitted { .. } => {
                coordinator.has.insert(group);
            }
            CommitRejected { .. } => {
                self.reached.insert(CoverageGoal::CommitRejected);
            }
            MemberLeft { reason: RemovalReason::SessionTimeout, .. } => {
                self.reached.insert(CoverageGoal::SessionExpired);
            }
            RebalanceStarted { .. } => {
                let members = self.groups.get(&**group).copied().unwrap_or_default();
                let mut members = members.iter().filter_map(|name| self.members.get(&**name));
                if members.any(Member::holds_records) {
                    self.reached.insert(CoverageGoal::RebalanceWithRecordsInHand);
                }
            }
            _ => {}
        }
    }

    fn take_member(&mut self, event: &'a Event) {
        let Some(member) = self.members.get_mut(&*event.node) else { return };
        match event.kind.program() {
            Some(ProgramEvent::Polled { records }) => {
                // A poll replaces the batch before it: the member has dropped that batch's unfinished records.
                member.in_hand.clear();
                for record in records {
                    let offsets = member.in_hand.entry(&record.partition).or_default();
                    offsets.insert(record.offset);
                    if !self.delivered.insert((member.group, &record.partition, record.offset)) {
                        self.reached.insert(CoverageGoal::DeliveredTwice);
                    }
                }
            }
            Some(ProgramEvent::Processed { partition, offset, .. }) => {
                if member.lost.contains(partition) {
                    self.reached.insert(CoverageGoal::ProcessedAfterLosingThePartition);
                }
                member.finished(partition, *offset);
                let end = member.uncommitted.entry(partition).or_default();
                *end = (*end).max(*offset + 1);
            }
            Some(ProgramEvent::ProcessingFailed { partition, offset, .. }) => {
                member.finished(partition, *offset);
            }
            _ => {}
        }
        match event.kind.client() {
            Some(ClientEvent::CommitEnded { outcome, offsets, .. }) => match outcome {
                Outcome::Ok => {
                    for OffsetReach { partition, offset } in offsets {
                        if member.uncommitted.get(partition).is_some_and(|end| end <= offset) {
                            member.uncommitted.remove(partition);
                        }
                    }
                }
                Outcome::Failed { .. } => {}
                Outcome::Unknown { .. } => {
                    self.reached.insert(CoverageGoal::CommitOutcomeUnknown);
                }
            },
            Some(ClientEvent::Joined { partitions, .. }) => {
                for partition in partitions {
                    member.lost.remove(partition);
                    if self.added.contains(partition) {
                        self.reached.insert(CoverageGoal::AddedPartitionAssigned);
                    }
                }
            }
            Some(ClientEvent::Revoked { partitions } | ClientEvent::Lost { partitions }) => {
                if member.holds_records() {
                    self.reached.insert(CoverageGoal::RebalanceWithRecordsInHand);
                }
                member.lost.extend(partitions);
                for partition in partitions {
                    member.uncommitted.remove(partition);
                }
            }
            Some(ClientEvent::LeftGroup { reason } | ClientEvent::WentSilent { reason })
                if *reason == LeaveReason::PollTimeout =>
            {
                self.reached.insert(CoverageGoal::PollTimeout);
            }
            Some(ClientEvent::PositionSet { why, .. }) if why.is_reset() => {
                self.reached.insert(CoverageGoal::PositionReset);
            }
            _ => {}
        }
    }
}
