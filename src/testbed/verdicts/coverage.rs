//! Determines the coverage goals that a trial reached.
//!
//! A campaign that claims "safe settings hold under any faults" proves nothing if no fault had an effect. It therefore
//! names the goals that some of its trials must reach, and fails if none does. Examples are a retry that was
//! deduplicated, and a torn tail removed by recovery. Goals are read from the history, so a fault that affected nothing
//! reaches none.

use retrial_history::{
    BrokerEvent, ClientEvent, ClusterEvent, DecisionReason, Event, EventId, EventKind, FaultKind,
    GroupChange, LeaveReason, LogChange, Loss, MachineEvent, Outcome, PartitionChange,
    ProgramEvent, RemovalReason, ReplicaChange, Settlement, TransactionChange, TransactionResult,
};
use retrial_model::{END, MachineState, Model, SeenRecord, Transaction, withdrawal};
use retrial_plan::named;
use retrial_types::{SortedMap, SortedSet, TopicPartition, node_id};
use serde::Serialize;

use CoverageGoal::*;

/// A state that some trial of a campaign should reach.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum CoverageGoal {
    /// A member died with processed records that its last successful commit does not cover.
    MemberKilledBetweenProcessingAndCommit,
    /// A member died with records that it had received and not finished.
    MemberKilledWithUnfinishedRecords,
    /// A rebalance began, or partitions were taken away, while a member had unfinished records.
    RebalanceWithUnfinishedRecords,
    /// A member continued to process a partition that it had lost, or that another had taken over.
    ProcessedAfterLosingThePartition,
    /// A record was delivered to its group twice.
    DeliveredTwice,
    /// The coordinator rejected a commit.
    CommitRejected,
    /// A commit's outcome is unknown to its member.
    CommitOutcomeUnknown,
    /// A broker that had accepted commits of a group stopped, started and coordinated that group again.
    CoordinatorReloaded,
    /// A member left its group because it did not poll for too long.
    PollTimeout,
    /// The coordinator removed a member because its session expired.
    SessionExpired,
    /// A group had no valid position, and reset it to the start or end of the log.
    PositionReset,
    /// A share group member's acquisition lock expired.
    LockExpired,
    /// A member of a share group could not acknowledge records.
    AcknowledgementRejected,
    /// A producer retried a batch.
    BatchRetried,
    /// A retried batch was already in the log, and the broker recognised it.
    RetryWasDuplicate,
    /// A send ended, and its producer does not know whether the record is in the log.
    SendOutcomeUnknown,
    /// An application sent a record a second time.
    RecordResent,
    /// A broker rejected an append.
    AppendRejected,
    /// A broker rejected a batch as too large.
    BatchTooLarge,
    /// Compaction rewrote a log.
    Compacted,
    /// Recovery removed a torn tail.
    RecoveryCutTornTail,
    /// A recovered log ends before the last append: records were lost in a power loss.
    RecoveryLostRecords,
    /// A broker failed because of its disk.
    StorageFailed,
    /// A machine lost power.
    PowerLost,
    /// A machine's disk was wiped.
    DiskWiped,
    /// A machine was paused and resumed.
    Paused,
    /// A partition's leader changed.
    LeaderMoved,
    /// A partition had no leader.
    Leaderless,
    /// The controller removed a replica from an ISR.
    IsrShrunk,
    /// The controller added a replica to an ISR.
    IsrExpanded,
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
    /// An operator deleted a topic while a broker was down.
    TopicDeletedWhileDown,
    /// A group was given a partition that its topic did not have at first.
    AddedPartitionAssigned,
    /// A group was given a partition of a topic that the cluster did not have at first.
    NewTopicAssigned,
    /// A program died between the start of a transaction and the call that ends it.
    KilledInTransaction,
    /// A program died while it awaited the response to a commit.
    KilledWhileCommitting,
    /// Two open transactions had records in one partition.
    TransactionsOverlapped,
    /// A program aborted its transaction.
    TransactionAborted,
    /// A coordinator aborted a transaction that was open for too long.
    TransactionTimedOut,
    /// A new process aborted its predecessor's transaction.
    TransactionTakenOver,
    /// Two brokers ended transactions of one producer.
    TransactionCoordinatorMoved,
    /// A rebalance began before the previous one had ended.
    RebalanceWithinRebalance,
    /// A coordinator loaded a group whose rebalance had not ended.
    CoordinatorLostInRebalance,
    /// The coordinator rejected a commit because of a stale generation or member epoch.
    OldEpochRejected,
    /// A static member was fenced, because another member has its instance id.
    StaticMemberFenced,
    /// A KIP-848 group waited for a member to revoke a partition.
    RevocationAwaited,
    /// A group had members of both protocols.
    ProtocolsMixed,
    /// A partition got a new leader while a send to it had no outcome yet.
    LeaderMovedDuringSend,
}

named!(CoverageGoal);

/// Returns the goals that the trial reached.
pub(crate) fn reached(model: &Model<'_>) -> SortedSet<CoverageGoal> {
    let mut reached = SortedSet::new();
    reached.extend(model.classify(END, |event| shown_by(model, event)).flatten().copied());
    let groups = model.history.setup.groups.keys().flat_map(|group| of_group(model, group));
    let all = groups.chain(of_partitions(model)).chain(of_transactions(model));
    reached.extend(all.filter_map(|(goal, is_reached)| is_reached.then_some(goal)));
    reached
}

/// Returns the goals that one event shows.
fn shown_by(model: &Model<'_>, event: &Event) -> &'static [CoverageGoal] {
    use EventKind::{Broker, Client, Cluster, Group, Log, Machine, Partition, Program, Replica};
    match &event.kind {
        Program(ProgramEvent::Sent { record, .. }) if record.attempt > 1 => &[RecordResent],
        Program(ProgramEvent::SendEnded { outcome: Outcome::Unknown { .. }, .. }) => {
            &[SendOutcomeUnknown]
        }
        Client(ClientEvent::BatchRetried { .. }) => &[BatchRetried],
        Client(ClientEvent::CommitEnded { outcome: Outcome::Unknown { .. }, .. }) => {
            &[CommitOutcomeUnknown]
        }
        Client(ClientEvent::Acknowledged { outcome: Outcome::Failed { .. }, .. }) => {
            &[AcknowledgementRejected]
        }
        Client(ClientEvent::PositionSet { why, .. }) if why.is_reset() => &[PositionReset],
        Client(ClientEvent::Error { name, .. }) if name.ends_with("InstanceIdException") => {
            &[StaticMemberFenced]
        }
        Client(_) if withdrawal(event) == Some(&LeaveReason::PollTimeout) => &[PollTimeout],
        Log { change, .. } => match change {
            LogChange::Deduplicated { .. } => &[RetryWasDuplicate],
            LogChange::AppendRejected { error } if error.contains("max.message.bytes") => {
                &[AppendRejected, BatchTooLarge]
            }
            LogChange::AppendRejected { .. } => &[AppendRejected],
            LogChange::Cleaned { .. } => &[Compacted],
            LogChange::Truncated { .. } => &[ReplicaTruncated],
            LogChange::Recovered { cut_bytes: 1.., .. } => &[RecoveryCutTornTail],
            _ => &[],
        },
        Replica { change: ReplicaChange::Diverged { .. }, .. } => &[Diverged],
        Partition { change: PartitionChange::Elected { leader: None, .. }, .. } => &[Leaderless],
        Partition { change: PartitionChange::IsrShrunk { .. }, .. } => &[IsrShrunk],
        Partition { change: PartitionChange::IsrExpanded { .. }, .. } => &[IsrExpanded],
        Partition { change: PartitionChange::ReplicasChanged { .. }, .. } => &[ReplicasMoved],
        Cluster(ClusterEvent::BrokerFenced { .. }) => &[BrokerFenced],
        Cluster(ClusterEvent::TopicDeleted { .. }) => {
            let mut nodes = model.machines.iter().filter(|(name, _)| node_id(name).is_some());
            match nodes.any(|(_, it)| matches!(it.at(event.id), Some(MachineState::Stopped(_)))) {
                true => &[TopicDeleted, TopicDeletedWhileDown],
                false => &[TopicDeleted],
            }
        }
        Broker(BrokerEvent::StorageFailed { .. }) => &[StorageFailed],
        Machine(MachineEvent::Resumed) => &[Paused],
        Machine(MachineEvent::Stopped { loss: Loss::Power }) => &[PowerLost],
        Machine(MachineEvent::Fault { fault: FaultKind::WipedDisk, .. }) => &[DiskWiped],
        Group { group, change } => shown_by_decision(model, event.id, group, change),
        EventKind::Transaction { change: TransactionChange::Decided { reason, .. }, .. } => {
            match reason {
                DecisionReason::Timeout => &[TransactionTimedOut],
                DecisionReason::Replaced => &[TransactionTakenOver],
                DecisionReason::Requested => &[],
            }
        }
        _ => &[],
    }
}

fn shown_by_decision(
    model: &Model<'_>,
    event: EventId,
    group: &str,
    change: &GroupChange,
) -> &'static [CoverageGoal] {
    let before = event.0.checked_sub(1).map(EventId);
    let was_rebalancing =
        before.and_then(|it| model.groups.get(group)?.is_rebalancing.at(it)) == Some(&true);
    match change {
        GroupChange::RebalanceStarted { .. } if was_rebalancing => &[RebalanceWithinRebalance],
        GroupChange::Loaded { .. } if was_rebalancing => &[CoordinatorLostInRebalance],
        GroupChange::Reconciling { revoking, is_mixed, .. } => {
            match (revoking.is_empty(), is_mixed) {
                (true, false) => &[],
                (true, true) => &[ProtocolsMixed],
                (false, false) => &[RevocationAwaited],
                (false, true) => &[ProtocolsMixed, RevocationAwaited],
            }
        }
        GroupChange::CommitRejected { error, .. } => match &**error {
            "IllegalGeneration" | "StaleMemberEpoch" => &[CommitRejected, OldEpochRejected],
            _ => &[CommitRejected],
        },
        GroupChange::MemberLeft { reason: RemovalReason::SessionTimeout, .. } => &[SessionExpired],
        GroupChange::Settled { how: Settlement::LockExpired, .. } => &[LockExpired],
        _ => &[],
    }
}

/// True if the member's last poll before the event had returned a record that it had not finished.
fn has_unfinished_record(model: &Model<'_>, group: &str, member: &str, event: EventId) -> bool {
    let polls = model.activity.get(member).map_or(&[][..], |it| &it.polls);
    let last = polls[..polls.partition_point(|poll| *poll < event)].last();
    let last =
        last.filter(|poll| model.stop_after(member, **poll).is_none_or(|stop| stop >= event));
    last.is_some_and(|poll| {
        model.history.event(*poll).kind.polled().iter().any(|it| {
            let entry =
                model.consumption.entry(group, &it.partition, it.offset, it.record.as_ref());
            let mut ends = entry
                .into_iter()
                .flat_map(|it| &it.processed)
                .chain(model.failed.get(&(group, &it.partition, it.offset)));
            !ends.any(|end| (*poll..event).contains(end))
        })
    })
}

/// True if a member processed the record and was killed before committing it, while it still owned the partition.
fn is_killed_before_commit(model: &Model<'_>, group: &str, seen: SeenRecord<'_>) -> bool {
    let commits = model.commits.get(&(group, seen.partition)).map_or(&[][..], Vec::as_slice);
    seen.entry.processed.iter().any(|done| {
        let member = &model.history.event(*done).node;
        let Some((kill, Loss::Process | Loss::Power)) =
            model.stops(member).find(|(it, _)| it > done)
        else {
            return false;
        };
        let mut between = commits[commits.partition_point(|it| it.event < *done)..]
            .iter()
            .take_while(|it| it.event < kill);
        !between.any(|commit| commit.upto > seen.offset)
            && model.position(member, seen.partition, kill).is_some()
    })
}

fn of_group(model: &Model<'_>, group: &str) -> [(CoverageGoal, bool); 8] {
    let log = model.group(group);
    let setup = &model.history.setup;
    let members = &setup.groups[group].members;
    let kills =
        members.iter().flat_map(|it| model.stops(it).map(move |(stop, loss)| (it, stop, loss)));
    let mut kills = kills.filter(|(.., loss)| *loss != Loss::Nothing);
    let rebalances = log
        .coordinator_events
        .iter()
        .filter(|it| matches!(it.kind.group(), Some((_, GroupChange::RebalanceStarted { .. }))));
    let rebalances = rebalances.flat_map(|event| members.iter().map(|member| (member, event.id)));
    let revocations =
        log.ownerships.values().flatten().filter_map(|it| it.ended).filter(|it| !it.kind.is_stop());
    let mut disturbances = rebalances.chain(revocations.map(|event| (&event.node, event.id)));
    let is_zombie = model.consumption.seen_by(group).any(|seen| {
        let ownerships = log.ownerships.get(seen.partition).map_or(&[][..], Vec::as_slice);
        seen.entry.processed.iter().any(|done| {
            let last = ownerships.iter().rfind(|it| {
                it.began.id < *done && it.began.node == model.history.event(*done).node
            });
            last.is_some_and(|own| {
                let is_successor = |other: &Event| {
                    other.node != own.began.node && (own.began.id..*done).contains(&other.id)
                };
                own.ended.is_some_and(|ended| ended.id < *done && !ended.kind.is_stop())
                    || ownerships.iter().any(|other| is_successor(other.began))
            })
        })
    });
    // The first commit that each coordinator accepted.
    let mut firsts = SortedMap::new();
    let is_reloaded = log.coordinator_events.iter().any(|event| {
        if let Some((_, GroupChange::OffsetsCommitted { .. })) = event.kind.group() {
            firsts.entry(&event.node).or_insert(event.id);
        }
        let stop = firsts.get(&&event.node).and_then(|first| model.stop_after(&event.node, *first));
        stop.is_some_and(|stop| stop < event.id)
    });
    let assigned: SortedSet<_> = log.joins.iter().flat_map(|join| join.partitions).collect();
    let has_added = assigned.iter().any(|partition| {
        let first = TopicPartition::new(partition.topic.as_str(), 0);
        let created = model.partitions.last(partition).created();
        let first = model.partitions.at(&first, created);
        first.existed_at(created)
            && model.history.event(first.created()).at < model.history.event(created).at
    });
    [
        (
            MemberKilledWithUnfinishedRecords,
            kills.any(|(member, kill, _)| has_unfinished_record(model, group, member, kill)),
        ),
        (
            MemberKilledBetweenProcessingAndCommit,
            model.consumption.seen_by(group).any(|it| is_killed_before_commit(model, group, it)),
        ),
        (
            RebalanceWithUnfinishedRecords,
            disturbances.any(|(member, event)| has_unfinished_record(model, group, member, event)),
        ),
        (ProcessedAfterLosingThePartition, is_zombie),
        (
            DeliveredTwice,
            model.consumption.seen_by(group).any(|seen| seen.entry.delivered.len() > 1),
        ),
        (CoordinatorReloaded, is_reloaded),
        (AddedPartitionAssigned, has_added),
        (NewTopicAssigned, assigned.iter().any(|it| !setup.topics.contains_key(it.topic.as_str()))),
    ]
}

/// True if the partition of a send got another leader between the call and its outcome.
fn has_met_election(model: &Model<'_>, end: &Event) -> bool {
    let Some(ProgramEvent::SendEnded { record, partition: Some(partition), .. }) =
        end.kind.program()
    else {
        return false;
    };
    let leaders = &model.partitions.at(partition, end.id).leaders;
    model.sent(record).is_some_and(|sent| {
        let mut elected = leaders.during(sent..end.id).iter().filter(|(_, it)| it.leader.is_some());
        leaders.at(sent).is_some_and(|old| elected.any(|(_, new)| new.leader != old.leader))
    })
}

fn of_partitions(model: &Model<'_>) -> [(CoverageGoal, bool); 4] {
    let has_moved = model.partitions.all().any(|(_, partition)| {
        let mut leaders =
            partition.leaders.changes().iter().filter_map(|(_, it)| it.leader.as_ref());
        leaders.next().is_some_and(|first| leaders.any(|leader| leader != first))
    });
    let has_lost = model.recoveries.iter().any(|(partition, recoveries)| {
        recoveries.iter().any(|(event, end)| {
            let log =
                model.partitions.at(partition, *event).logs.get(&model.history.event(*event).node);
            log.is_some_and(|log| {
                log.end.until(*event).iter().nth_back(1).is_some_and(|(_, before)| before > end)
            })
        })
    });
    let controller_moved = model.controller.changes().windows(2).any(|it| it[0].1 != it[1].1);
    let has_met_send = has_moved && model.send_ends.iter().any(|end| has_met_election(model, end));
    [
        (LeaderMoved, has_moved),
        (LeaderMovedDuringSend, has_met_send),
        (ControllerMoved, controller_moved),
        (RecoveryLostRecords, has_lost),
    ]
}

fn of_transactions(model: &Model<'_>) -> [(CoverageGoal, bool); 5] {
    let all = &model.transactions.all;
    let is_killed = |it: &&Transaction<'_>| matches!(model.history.event(it.last_event).kind.machine(), Some(MachineEvent::Stopped { loss }) if *loss != Loss::Nothing);
    // The transaction that wrote to each partition last.
    let mut writers = SortedMap::new();
    let overlaps = model.acked.iter().any(|acked| {
        let Some(own) = model.transactions.of_record(acked.record) else { return false };
        writers.insert(acked.partition, own).is_some_and(|other: &Transaction<'_>| {
            other.node != own.node
                && acked.event < other.commit_requested.unwrap_or(END).min(other.last_event)
        })
    });
    // The first broker that decided on each transactional id.
    let mut deciders = SortedMap::new();
    let has_moved = model.transactions.coordinated.iter().any(|event| {
        matches!(event.kind.transaction(), Some((id, TransactionChange::Decided { .. }))
            if **deciders.entry(id).or_insert(&event.node) != event.node)
    });
    [
        (TransactionCoordinatorMoved, has_moved),
        (KilledInTransaction, all.iter().filter(is_killed).any(|it| it.commit_requested.is_none())),
        (
            KilledWhileCommitting,
            all.iter().filter(is_killed).any(|it| it.commit_requested.is_some()),
        ),
        (
            TransactionAborted,
            all.iter().any(|it| matches!(it.confirmed_end, Some((_, TransactionResult::Abort)))),
        ),
        (TransactionsOverlapped, overlaps),
    ]
}
