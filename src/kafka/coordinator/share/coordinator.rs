//! The share coordinator: the state of the share partitions stored in one partition of `__share_group_state`.
//!
//! Requests are validated against the state that results from the appends in flight, and their responses are sent once
//! these are committed. `stored` always equals a replay of the committed log.
//!
//! The topic cannot be compacted, because all updates of a share partition have the same key. Instead the coordinator
//! periodically writes a snapshot of each state, and the broker then deletes the earlier records.

use std::collections::VecDeque;

use retrial_config::ShareConfig;

use super::{
    records::{Snapshot, StateRecord},
    state::{ShareKey, ShareState, combine},
};
use crate::prelude::*;
use crate::{
    fields::{RecordError, fits_record},
    group::consumer::Rejection,
    interface::{
        AppendToken, Content, Coordinator, Effect, Effects, Now, RequestToken, client_error,
    },
};

/// A request about one share partition.
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub enum StateOperation {
    /// The group coordinator initialises or resets the state.
    Initialize {
        state_epoch: i32,
        start: i64,
    },
    /// A leader reads the state, and fences earlier leaders.
    Read {
        leader_epoch: i32,
    },
    Write(ShareState),
    Delete,
    /// Reads the state for an operator.
    Summarize,
}

/// The state after an operation.
pub type StateResult = Result<ShareState, Rejection>;

/// The two steps that the broker performs for the share coordinator to delete old records of `__share_group_state`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Pruning {
    /// Remember the log end offset. Snapshots of all states follow.
    Begin,
    /// These snapshots are committed: delete the records before the remembered offset.
    Finish,
}

#[derive(Clone, Default, Debug)]
struct Stored {
    snapshot: Snapshot,
    /// The number of updates since the last snapshot.
    updates: usize,
}

#[derive(Debug)]
struct Pending {
    append: AppendToken,
    key: ShareKey,
    record: StateRecord,
    /// The requests that wait for it, each with its response.
    replies: Vec<(RequestToken, ShareState)>,
    deadline: Instant,
}

/// The coordinator of one partition of `__share_group_state`.
#[derive(Debug)]
pub struct ShareCoordinator {
    config: ShareConfig,
    image: Arc<Image>,
    stored: BTreeMap<ShareKey, Stored>,
    pending: VecDeque<Pending>,
    next_append: u64,
    /// When old records are deleted next. It is only set after a change.
    prune_at: Instant,
    /// The last append of the snapshots that allow a deletion.
    prunes_after: Option<AppendToken>,
}

impl ShareCoordinator {
    /// Creates an empty coordinator, ready to replay its partition.
    pub fn new(config: ShareConfig) -> Self {
        ShareCoordinator {
            config,
            image: Arc::default(),
            stored: BTreeMap::new(),
            pending: VecDeque::new(),
            next_append: 0,
            prune_at: Instant::FAR_FUTURE,
            prunes_after: None,
        }
    }

    /// Handles a new metadata image.
    pub fn handle_metadata(&mut self, image: &Arc<Image>) {
        self.image = Arc::clone(image);
    }

    /// Deletes the states of topics that do not exist any more.
    pub fn handle_topics_deleted(&mut self, now: Now, effects: &mut Effects<Self>) {
        for key in self.keys() {
            if self.image.topic_by_id(key.topic).is_none() {
                self.change(now, key, StateRecord::Tombstone, effects);
            }
        }
    }

    /// Handles one share partition of a request.
    pub fn handle(
        &mut self,
        now: Now,
        request: RequestToken,
        key: ShareKey,
        operation: StateOperation,
        effects: &mut Effects<Self>,
    ) {
        let initialises = matches!(operation, StateOperation::Initialize { .. });
        match self.decide(now, &key, operation) {
            Ok(Some(record)) => self.change(now, key.clone(), record, effects),
            Ok(None) => {}
            Err(rejection) => {
                return effects.push(Effect::Reply { request, response: Err(rejection) });
            }
        }
        if initialises && let Some(topic) = self.image.topic_by_id(key.topic) {
            let partition = TopicPartition::new(topic.name.as_str(), key.partition);
            let change = GroupChange::ShareInitialised { partition };
            effects.push(Effect::Observe(change.of(key.group.0.clone())));
        }
        let state = self.latest(&key).unwrap_or_default().snapshot.state;
        match self.pending.iter_mut().rfind(|pending| pending.key == key) {
            Some(pending) => {
                if pending.replies.is_empty() {
                    pending.deadline = now.instant + self.config.write_timeout;
                }
                pending.replies.push((request, state));
            }
            None => effects.push(Effect::Reply { request, response: Ok(state) }),
        }
    }

    /// Returns the record that an operation needs.
    fn decide(
        &self,
        now: Now,
        key: &ShareKey,
        operation: StateOperation,
    ) -> Result<Option<StateRecord>, Rejection> {
        let known = self.latest(key);
        let needs_state =
            matches!(operation, StateOperation::Read { .. } | StateOperation::Write(_));
        if known.is_some() || !needs_state {
            self.check(key)?;
        }
        match (operation, known) {
            (StateOperation::Summarize, _) | (StateOperation::Delete, None) => Ok(None),
            (StateOperation::Delete, Some(_)) => Ok(Some(StateRecord::Tombstone)),
            (StateOperation::Initialize { state_epoch, start }, known) => {
                let before = known.as_ref().map(|known| &known.snapshot);
                if before.is_some_and(|it| it.state.state_epoch > state_epoch) {
                    return Err(ResponseError::FencedStateEpoch.into());
                }
                let complete = if start < 0 { -1 } else { 0 };
                let state = ShareState { state_epoch, start, complete, ..ShareState::default() };
                Ok(Some(snapshot(now, before, state)))
            }
            (StateOperation::Read { .. }, None) => uninitialized("Read"),
            (StateOperation::Write(_), None) => uninitialized("Write"),
            (StateOperation::Read { leader_epoch }, Some(known)) => {
                let state = &known.snapshot.state;
                if leader_epoch == -1 || leader_epoch == state.leader_epoch {
                    return Ok(None);
                }
                let change = ShareState { leader_epoch, batches: Vec::new(), ..*state };
                self.update(now, known, change)
            }
            (StateOperation::Write(change), Some(known)) => self.update(now, known, change),
        }
    }

    fn check(&self, key: &ShareKey) -> Result<(), Rejection> {
        if key.partition < 0 {
            let message = "The partition id cannot be a negative number.";
            return Err(Rejection::new(ResponseError::InvalidRequest, message));
        }
        if !fits_record(key.group.as_str()) {
            return Err(ResponseError::InvalidRequest.into());
        }
        let topic = self.image.topic_by_id(key.topic);
        let exists = topic.is_some_and(|topic| topic.partitions.contains_key(&key.partition));
        if exists { Ok(()) } else { Err(ResponseError::UnknownTopicOrPartition.into()) }
    }

    fn update(
        &self,
        now: Now,
        known: Stored,
        mut change: ShareState,
    ) -> Result<Option<StateRecord>, Rejection> {
        let mut state = known.snapshot.state.clone();
        if change.leader_epoch != -1 && change.leader_epoch < state.leader_epoch {
            reached!("share coordinator: refuses a write of a former leader");
            return Err(ResponseError::FencedLeaderEpoch.into());
        }
        if change.state_epoch != -1 && change.state_epoch < state.state_epoch {
            return Err(ResponseError::FencedStateEpoch.into());
        }
        if known.updates < self.config.updates_per_snapshot {
            change.batches = combine(change.batches.iter(), change.start);
            return Ok(Some(StateRecord::Update(known.snapshot.epoch, change)));
        }
        state.merge(&change);
        Ok(Some(snapshot(now, Some(&known.snapshot), state)))
    }

    /// Returns a state as it will be after the appends in flight.
    fn latest(&self, key: &ShareKey) -> Option<Stored> {
        let own = self.pending.iter().filter(|pending| pending.key == *key);
        own.fold(self.stored.get(key).cloned(), |stored, pending| applied(stored, &pending.record))
    }

    fn keys(&self) -> SortedSet<ShareKey> {
        self.stored.keys().chain(self.pending.iter().map(|it| &it.key)).cloned().collect()
    }

    fn change(
        &mut self,
        now: Now,
        key: ShareKey,
        record: StateRecord,
        effects: &mut Effects<Self>,
    ) {
        self.prune_at = self.prune_at.min(now.instant + self.config.prune_interval);
        self.append(key, record, effects);
    }

    fn append(&mut self, key: ShareKey, record: StateRecord, effects: &mut Effects<Self>) {
        let append = AppendToken(self.next_append);
        self.next_append += 1;
        let content = Content::Records(vec![record.encode(&key)]);
        let deadline = Instant::FAR_FUTURE;
        self.pending.push_back(Pending { append, key, record, replies: Vec::new(), deadline });
        effects.push(Effect::Append { append, content });
    }

    fn apply(&mut self, key: ShareKey, record: &StateRecord) {
        if let Some(stored) = applied(self.stored.remove(&key), record) {
            self.stored.insert(key, stored);
        }
    }

    fn prune(&mut self, now: Now, effects: &mut Effects<Self>) {
        self.prune_at = Instant::FAR_FUTURE;
        effects.push(Effect::Do(Pruning::Begin));
        for key in self.keys() {
            let record = self.latest(&key).map_or(StateRecord::Tombstone, |known| {
                snapshot(now, Some(&known.snapshot), known.snapshot.state.clone())
            });
            self.append(key, record, effects);
        }
        self.prunes_after = self.pending.back().map(|last| last.append);
        if self.prunes_after.is_none() {
            effects.push(Effect::Do(Pruning::Finish));
        }
    }
}

/// Returns the snapshot that follows another one.
fn snapshot(now: Now, before: Option<&Snapshot>, state: ShareState) -> StateRecord {
    let epoch = before.map_or(0, |before| before.epoch.wrapping_add(1));
    let written_at = now.timestamp().0;
    StateRecord::Snapshot(Snapshot { epoch, created_at: written_at, written_at, state })
}

fn applied(stored: Option<Stored>, record: &StateRecord) -> Option<Stored> {
    match record {
        StateRecord::Snapshot(snapshot) => Some(Stored { snapshot: snapshot.clone(), updates: 0 }),
        // An update without a state: its snapshot was pruned from the log, and a later one follows.
        StateRecord::Update(_, change) => stored.map(|mut stored| {
            stored.snapshot.state.merge(change);
            stored.updates += 1;
            stored
        }),
        StateRecord::Tombstone => None,
    }
}

impl Pending {
    fn complete(
        &mut self,
        result: Result<(), ResponseError>,
        effects: &mut Effects<ShareCoordinator>,
    ) {
        self.deadline = Instant::FAR_FUTURE;
        for (request, state) in self.replies.drain(..) {
            let response = result.map(|()| state).map_err(Rejection::from);
            effects.push(Effect::Reply { request, response });
        }
    }
}

impl Coordinator for ShareCoordinator {
    type Response = StateResult;
    type Task = Pruning;

    fn replay(
        &mut self,
        _: Now,
        _: Option<ProducerIdAndEpoch>,
        key: Bytes,
        value: Option<Bytes>,
    ) -> Result<(), RecordError> {
        let (key, record) = StateRecord::decode(key, value)?;
        self.apply(key, &record);
        Ok(())
    }

    /// Does nothing: no transaction writes to the topic.
    fn replay_marker(&mut self, _: Now, _: ProducerIdAndEpoch, _: TransactionResult) {}

    fn loaded(&mut self, now: Now, _: LeaderEpoch, effects: &mut Effects<Self>) {
        self.handle_topics_deleted(now, effects);
    }

    fn resign(mut self, effects: &mut Effects<Self>) {
        for pending in &mut self.pending {
            pending.complete(Err(ResponseError::NotCoordinator), effects);
        }
    }

    fn next_deadline(&self) -> Instant {
        self.pending.iter().map(|pending| pending.deadline).fold(self.prune_at, Instant::min)
    }

    fn handle_deadline(&mut self, now: Now, effects: &mut Effects<Self>) {
        // The record still takes effect if it is committed later.
        for pending in self.pending.iter_mut().filter(|it| it.deadline <= now.instant) {
            pending.complete(Err(ResponseError::CoordinatorNotAvailable), effects);
        }
        if self.prune_at <= now.instant {
            self.prune(now, effects);
        }
    }

    fn handle_append_done(
        &mut self,
        _: Now,
        append: AppendToken,
        result: Result<(), ResponseError>,
        effects: &mut Effects<Self>,
    ) {
        let mut pending = self.pending.pop_front().expect("a completed append was in flight");
        assert_eq!(pending.append, append, "appends complete in order");
        pending.complete(result.map_err(client_error), effects);
        if result.is_err() {
            self.prunes_after = None;
            return;
        }
        self.apply(pending.key, &pending.record);
        if self.prunes_after.take_if(|last| *last == append).is_some() {
            effects.push(Effect::Do(Pruning::Finish));
        }
    }
}

fn uninitialized<T>(what: &str) -> Result<T, Rejection> {
    let message = format!("{what} operation on uninitialized share partition not allowed.");
    Err(Rejection::new(ResponseError::InvalidRequest, message))
}
