//! A consumer's subscription, its assigned partitions, and its position in each (`SubscriptionState`).

use super::{
    pattern::TopicPattern,
    position::{Position, PositionsByPartition},
};
use crate::prelude::*;
use crate::{
    error::{ClientError, Result},
    network::Metadata,
};

/// The reset policy for a partition without a usable position.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum ResetStrategy {
    Earliest,
    Latest,
    /// The first record that is at most this old.
    ByDuration(Duration),
}

/// How partitions are assigned.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub(crate) enum Mode {
    #[default]
    None,
    /// `subscribe`: the group assigns them.
    Topics(SortedSet<TopicName>),
    /// `assign`: the application assigns them.
    Manual,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Fetching {
    /// Waiting for the committed offset.
    Initializing,
    AwaitReset {
        strategy: ResetStrategy,
        retry_at: Instant,
    },
    /// Waiting for the leader to confirm that its log has not been truncated below the position.
    AwaitValidation {
        position: Position,
        retry_at: Instant,
    },
    At(Position),
}

/// One assigned partition.
#[derive(Clone, Debug)]
struct Assigned {
    fetching: Fetching,
    /// The leader epoch for which the position is valid, or is being validated.
    leader_epoch: Option<LeaderEpoch>,
    /// The position that a commit covers. `None` until the position is known.
    consumed: Option<Position>,
    /// The highest position that has been committed or set. librdkafka only commits positions past it.
    settled: Option<Position>,
    paused: bool,
    /// True while a rebalance revokes the partition: polls return no more of its records.
    pending_revocation: bool,
    /// The offset after the last record that the consumer may read.
    end: Option<Offset>,
}

impl Assigned {
    fn new() -> Self {
        Assigned {
            fetching: Fetching::Initializing,
            leader_epoch: None,
            consumed: None,
            settled: None,
            paused: false,
            pending_revocation: false,
            end: None,
        }
    }

    fn set_position(&mut self, to: Position) {
        self.fetching = Fetching::At(to);
        self.consumed = Some(to);
        self.settle(to);
    }

    fn settle(&mut self, position: Position) {
        if position.is_after(self.settled) {
            self.settled = Some(position);
        }
    }
}

#[derive(Default, Debug)]
pub(crate) struct Subscription {
    mode: Mode,
    /// The regular expression of the subscription. In a classic group `mode` has the topics that match.
    pub(crate) pattern: Option<TopicPattern>,
    /// Topics of all members of the group, if this one is the leader.
    group_topics: SortedSet<TopicName>,
    assigned: SortedMap<TopicPartition, Assigned>,
    assignment_id: u64,
    /// Offsets that were stored after their partitions were revoked. Only librdkafka before 1.9 keeps them.
    stored_late: PositionsByPartition,
}

impl Subscription {
    pub(crate) fn mode(&self) -> &Mode {
        &self.mode
    }

    /// Returns the topics to which the application subscribes; `None` if the group does not assign partitions.
    pub(crate) fn topics(&self) -> Option<&SortedSet<TopicName>> {
        match &self.mode {
            Mode::Topics(topics) => Some(topics),
            Mode::None | Mode::Manual => None,
        }
    }

    pub(crate) fn is_group_managed(&self) -> bool {
        self.topics().is_some()
    }

    pub(crate) fn group_topics(&self) -> &SortedSet<TopicName> {
        &self.group_topics
    }

    pub(crate) fn set_group_topics(&mut self, topics: SortedSet<TopicName>) {
        self.group_topics = topics;
    }

    /// Returns the topics whose metadata the consumer needs.
    pub(crate) fn metadata_topics(&self) -> SortedSet<TopicName> {
        let assigned = self.assigned.keys().map(|partition| &partition.topic);
        let subscribed = self.topics().into_iter().flatten();
        assigned.chain(subscribed).chain(&self.group_topics).cloned().collect()
    }

    pub(crate) fn subscribe(&mut self, topics: SortedSet<TopicName>) -> Result<()> {
        if self.mode == Mode::Manual || self.pattern.is_some() {
            return Err(mutually_exclusive());
        }
        // The assignment changes in the next rebalance, not here.
        self.mode = Mode::Topics(topics);
        Ok(())
    }

    pub(crate) fn subscribe_to_pattern(&mut self, pattern: TopicPattern) -> Result<()> {
        match self.mode {
            Mode::None => self.mode = Mode::Topics(SortedSet::new()),
            _ if self.pattern.is_none() => return Err(mutually_exclusive()),
            _ => {}
        }
        self.pattern = Some(pattern);
        Ok(())
    }

    /// Subscribes to the topics that the regular expression matches now, if there is one.
    pub(crate) fn update_pattern_subscription(
        &mut self,
        metadata: &Metadata,
        library: ClientLibrary,
    ) {
        if let Some(topics) =
            self.pattern.as_mut().and_then(|it| it.match_topics(metadata, library))
        {
            self.mode = Mode::Topics(topics);
        }
    }

    /// Replaces the assignment; positions of partitions that stay are kept.
    pub(crate) fn assign_manually(&mut self, partitions: SortedSet<TopicPartition>) -> Result<()> {
        if self.is_group_managed() {
            return Err(mutually_exclusive());
        }
        self.mode = Mode::Manual;
        self.set_assignment(partitions);
        Ok(())
    }

    /// Returns a counter that increases with each new assignment (`assignmentId`).
    pub(crate) fn assignment_id(&self) -> u64 {
        self.assignment_id
    }

    /// Replaces the assigned partitions.
    pub(crate) fn set_assignment(&mut self, partitions: impl IntoIterator<Item = TopicPartition>) {
        self.assignment_id += 1;
        let mut old = std::mem::take(&mut self.assigned);
        for partition in partitions {
            let state = old.remove(&partition).unwrap_or_else(Assigned::new);
            self.assigned.insert(partition, state);
        }
    }

    pub(crate) fn remove(&mut self, partitions: &[TopicPartition]) {
        self.assigned.retain(|partition, _| !partitions.contains(partition));
    }

    pub(crate) fn unsubscribe(&mut self) {
        *self = Subscription::default();
    }

    pub(crate) fn subscribed(&self, topic: &TopicName) -> bool {
        self.topics().is_some_and(|topics| topics.contains(topic))
    }

    pub(crate) fn assignment(&self) -> Vec<TopicPartition> {
        self.assigned.keys().cloned().collect()
    }

    pub(crate) fn is_assigned(&self, partition: &TopicPartition) -> bool {
        self.assigned.contains_key(partition)
    }

    fn get_mut(&mut self, partition: &TopicPartition) -> Result<&mut Assigned> {
        self.assigned.get_mut(partition).ok_or_else(|| {
            ClientError::IllegalState(format!("no current assignment for partition {partition}"))
        })
    }

    /// Returns the offset of the next record to return.
    pub(crate) fn position(&self, partition: &TopicPartition) -> Option<Offset> {
        match self.assigned.get(partition)?.fetching {
            Fetching::At(position) => Some(position.offset),
            _ => None,
        }
    }

    /// Moves the position past records that a poll returns.
    pub(crate) fn advance(&mut self, partition: &TopicPartition, to: Position) {
        if let Some(state) = self.assigned.get_mut(partition)
            && matches!(state.fetching, Fetching::At(_))
        {
            state.fetching = Fetching::At(to);
        }
    }

    /// Sets the position; this also ends a reset in progress.
    pub(crate) fn seek(&mut self, partition: &TopicPartition, to: Offset) -> Result<()> {
        let state = self.get_mut(partition)?;
        state.leader_epoch = None;
        state.set_position(to.into());
        Ok(())
    }

    /// Sets the position to the committed one. Only the Java client validates it first. kafka-python and kafkajs drop
    /// its epoch.
    pub(crate) fn restore(
        &mut self,
        partition: &TopicPartition,
        committed: Position,
        library: ClientLibrary,
    ) {
        let Some(state) = self.assigned.get_mut(partition) else { return };
        state.leader_epoch = None;
        state.set_position(match library {
            ClientLibrary::KafkaPython | ClientLibrary::Kafkajs => committed.offset.into(),
            ClientLibrary::Java | ClientLibrary::Librdkafka => committed,
        });
        if committed.epoch.is_some() && library == ClientLibrary::Java {
            let retry_at = Instant::default();
            state.fetching = Fetching::AwaitValidation { position: committed, retry_at };
        }
    }

    /// Marks positions for validation if their leader has changed, because the new leader may lack records that the
    /// consumer has read (`validatePositionsOnMetadataChange`). A position without an epoch cannot be validated.
    pub(crate) fn validate_on_leader_change(&mut self, metadata: &Metadata) {
        for (partition, state) in self.assigned.iter_mut() {
            let known = metadata.partition(partition).filter(|known| known.leader.is_some());
            let Some(epoch) = known.map(|known| known.epoch) else { continue };
            let (Fetching::At(position) | Fetching::AwaitValidation { position, .. }) =
                state.fetching
            else {
                continue;
            };
            let before = state.leader_epoch.replace(epoch);
            if position.epoch.is_some() && before.is_some_and(|before| before != epoch) {
                let retry_at = Instant::default();
                state.fetching = Fetching::AwaitValidation { position, retry_at };
            }
        }
    }

    /// Returns the positions to validate that have no request in flight and are not backing off.
    pub(crate) fn due_validations(&self, now: Instant) -> PositionsByPartition {
        let due = self.assigned.iter().filter_map(|(partition, state)| match state.fetching {
            Fetching::AwaitValidation { position, retry_at } if retry_at <= now => {
                Some((partition.clone(), position))
            }
            _ => None,
        });
        due.collect()
    }

    /// Records that a validation request has been sent to the leader of this epoch.
    pub(crate) fn begin_validation(
        &mut self,
        partition: &TopicPartition,
        leader_epoch: LeaderEpoch,
        until: Instant,
    ) {
        if let Some(state) = self.assigned.get_mut(partition) {
            state.leader_epoch = Some(leader_epoch);
        }
        self.set_retry(partition, until);
    }

    /// True if a response for this position and leader epoch is still relevant.
    pub(crate) fn awaits_validation(
        &self,
        partition: &TopicPartition,
        requested: Position,
        leader_epoch: LeaderEpoch,
    ) -> bool {
        self.assigned.get(partition).is_some_and(|state| {
            state.leader_epoch == Some(leader_epoch)
                && matches!(state.fetching, Fetching::AwaitValidation { position, .. } if position == requested)
        })
    }

    /// Completes a validation that found no truncation.
    pub(crate) fn complete_validation(&mut self, partition: &TopicPartition) {
        if let Some(state) = self.assigned.get_mut(partition)
            && let Fetching::AwaitValidation { position, .. } = state.fetching
        {
            state.fetching = Fetching::At(position);
        }
    }

    /// Completes a validation that found a truncation, by rewinding to the point of divergence.
    pub(crate) fn rewind(&mut self, partition: &TopicPartition, to: Position) {
        if let Some(state) = self.assigned.get_mut(partition) {
            state.set_position(to);
        }
    }

    pub(crate) fn request_reset(
        &mut self,
        partition: &TopicPartition,
        strategy: ResetStrategy,
    ) -> Result<()> {
        let retry_at = Instant::default();
        let state = self.get_mut(partition)?;
        state.fetching = Fetching::AwaitReset { strategy, retry_at };
        state.consumed = None;
        Ok(())
    }

    /// Applies the result of a reset, unless a revocation or a seek has superseded it.
    pub(crate) fn reset_to(
        &mut self,
        partition: &TopicPartition,
        strategy: ResetStrategy,
        offset: Offset,
    ) -> bool {
        match self.assigned.get_mut(partition) {
            Some(state) if matches!(state.fetching, Fetching::AwaitReset { strategy: requested, .. } if requested == strategy) =>
            {
                state.leader_epoch = None;
                state.set_position(offset.into());
                true
            }
            _ => false,
        }
    }

    /// Returns the partitions to reset, each with the instant of its next request.
    pub(crate) fn resets(&self) -> impl Iterator<Item = (&TopicPartition, ResetStrategy, Instant)> {
        self.assigned.iter().filter_map(|(partition, state)| match state.fetching {
            Fetching::AwaitReset { strategy, retry_at } => Some((partition, strategy, retry_at)),
            _ => None,
        })
    }

    /// Returns the partitions to reset that have no request in flight and are not backing off.
    pub(crate) fn due_resets(&self, now: Instant) -> Vec<(TopicPartition, ResetStrategy)> {
        let due = self.resets().filter(|(.., at)| *at <= now);
        due.map(|(partition, strategy, _)| (partition.clone(), strategy)).collect()
    }

    /// Returns when the next reset or validation after `now` is due.
    pub(crate) fn next_retry(&self, now: Instant) -> Instant {
        let retries = self.assigned.values().filter_map(|state| match state.fetching {
            Fetching::AwaitReset { retry_at, .. } | Fetching::AwaitValidation { retry_at, .. } => {
                Some(retry_at)
            }
            Fetching::Initializing | Fetching::At(_) => None,
        });
        retries.filter(|at| *at > now).min().unwrap_or(Instant::FAR_FUTURE)
    }

    pub(crate) fn set_retry(&mut self, partition: &TopicPartition, at: Instant) {
        if let Some(state) = self.assigned.get_mut(partition)
            && let Fetching::AwaitReset { retry_at, .. }
            | Fetching::AwaitValidation { retry_at, .. } = &mut state.fetching
        {
            *retry_at = at;
        }
    }

    /// Returns the partitions whose committed offset is not known yet.
    pub(crate) fn initializing(&self) -> Vec<TopicPartition> {
        self.assigned
            .iter()
            .filter(|(_, state)| matches!(state.fetching, Fetching::Initializing))
            .map(|(partition, _)| partition.clone())
            .collect()
    }

    pub(crate) fn is_initializing(&self, partition: &TopicPartition) -> bool {
        self.assigned
            .get(partition)
            .is_some_and(|state| matches!(state.fetching, Fetching::Initializing))
    }

    pub(crate) fn has_all_positions(&self) -> bool {
        self.assigned.values().all(|state| matches!(state.fetching, Fetching::At(_)))
    }

    pub(crate) fn mark_pending_revocation(&mut self, partitions: &[TopicPartition]) {
        for (partition, state) in self.assigned.iter_mut() {
            state.pending_revocation |= partitions.contains(partition);
        }
    }

    pub(crate) fn pause(&mut self, partition: &TopicPartition) -> Result<()> {
        self.get_mut(partition)?.paused = true;
        Ok(())
    }

    pub(crate) fn resume(&mut self, partition: &TopicPartition) -> Result<()> {
        self.get_mut(partition)?.paused = false;
        Ok(())
    }

    pub(crate) fn is_paused(&self, partition: &TopicPartition) -> bool {
        self.assigned.get(partition).is_some_and(|state| state.paused)
    }

    pub(crate) fn paused(&self) -> Vec<TopicPartition> {
        let paused = self.assigned.iter().filter(|(_, state)| state.paused);
        paused.map(|(partition, _)| partition.clone()).collect()
    }

    pub(crate) fn is_fetchable(&self, partition: &TopicPartition) -> bool {
        self.assigned.get(partition).is_some_and(|state| {
            !state.paused && !state.pending_revocation && matches!(state.fetching, Fetching::At(_))
        })
    }

    pub(crate) fn fetchable(&self) -> impl Iterator<Item = (&TopicPartition, Offset)> {
        self.assigned.iter().filter_map(|(partition, state)| match state.fetching {
            Fetching::At(position) if !state.paused && !state.pending_revocation => {
                Some((partition, position.offset))
            }
            _ => None,
        })
    }

    /// Sets the position that a commit covers.
    pub(crate) fn set_consumed(&mut self, partition: &TopicPartition, position: Position) {
        if let Some(state) = self.assigned.get_mut(partition) {
            state.consumed = Some(position);
        }
    }

    /// Keeps an offset stored for a revoked partition until it is reassigned. Storing an offset while the partition is
    /// assigned discards the kept one.
    pub(crate) fn keep_if_revoked(&mut self, partition: TopicPartition, position: Position) {
        if self.is_assigned(&partition) {
            self.stored_late.remove(&partition);
        } else {
            self.stored_late.insert(partition, position);
        }
    }

    /// Returns the positions that a commit without explicit offsets commits (`allConsumed`). The Java client omits
    /// those that it is validating. librdkafka and kafkajs commit only those stored since the last commit
    /// (`rd_kafka_topic_partition_list_set_offsets`, `uncommittedOffsets`).
    pub(crate) fn positions_to_commit(&self, library: ClientLibrary) -> PositionsByPartition {
        let wanted = self.assigned.iter().filter_map(|(partition, state)| {
            if let Some(late) = self.stored_late.get(partition) {
                return Some((partition.clone(), *late));
            }
            let consumed = state.consumed?;
            let is_wanted = match library {
                ClientLibrary::Java => matches!(state.fetching, Fetching::At(_)),
                ClientLibrary::KafkaPython => true,
                ClientLibrary::Librdkafka | ClientLibrary::Kafkajs => {
                    consumed.is_after(state.settled)
                }
            };
            is_wanted.then(|| (partition.clone(), consumed))
        });
        wanted.collect()
    }

    /// Returns the number of offsets that have been consumed but not committed.
    pub(crate) fn uncommitted(&self) -> usize {
        let open = self.assigned.values().map(|state| match (state.consumed, state.settled) {
            (Some(consumed), Some(settled)) => (consumed.offset - settled.offset).max(0),
            _ => 0,
        });
        usize::try_from(open.sum::<i64>()).unwrap_or(usize::MAX)
    }

    /// Rewinds each position to the consumed one. Returns those that changed.
    pub(crate) fn rewind_to_consumed(&mut self) -> Vec<(TopicPartition, Offset)> {
        let mut changed = Vec::new();
        for (partition, state) in self.assigned.iter_mut() {
            if let (Fetching::At(position), Some(consumed)) = (&mut state.fetching, state.consumed)
                && position.offset != consumed.offset
            {
                *position = consumed;
                changed.push((partition.clone(), consumed.offset));
            }
        }
        changed
    }

    /// Records a successful commit of these positions.
    pub(crate) fn set_committed(&mut self, positions: &PositionsByPartition) {
        for (partition, position) in positions {
            self.stored_late.remove(partition);
            if let Some(state) = self.assigned.get_mut(partition) {
                state.settle(*position);
            }
        }
    }

    pub(crate) fn set_end(&mut self, partition: &TopicPartition, end: Offset) {
        if let Some(state) = self.assigned.get_mut(partition) {
            state.end = Some(end);
        }
    }

    /// Returns the number of records between the position and the last known end of the log.
    pub(crate) fn lag(&self, partition: &TopicPartition) -> Option<i64> {
        let state = self.assigned.get(partition)?;
        let Fetching::At(position) = state.fetching else { return None };
        Some((state.end? - position.offset).max(0))
    }
}

fn mutually_exclusive() -> ClientError {
    ClientError::IllegalState(
        "subscription to topics, partitions and pattern are mutually exclusive".into(),
    )
}
