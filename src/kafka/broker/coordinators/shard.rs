//! One partition of an internal topic, and the coordinator that it backs.
//!
//! A coordinator is a sans-io state machine. The shard feeds it requests and the time, and executes its effects in
//! order. Records are appended while the coordinator is locked, so the log order matches the order of its state
//! changes. Syncs run without the lock, and their results are delivered in append order.

use retrial_coordinator::{AppendToken, Content, Coordinator, Effect, Effects, Now, RequestToken};
use tokio::sync::oneshot;

use crate::prelude::*;
use crate::{
    context::Context,
    coordinators::{
        batches,
        kind::{Kind, NewMetadata},
    },
    partition::partition::{Partition, Written},
    runtime::timers::TimerKey,
};

/// The origin of a coordinator's own, non-transactional records.
const ORIGIN: AppendOrigin = AppendOrigin::Coordinator;

/// The state that all shards of one kind share.
pub(crate) struct Shared<K> {
    pub context: Context,
    pub kind: K,
}

pub(crate) struct Shard<K: Kind> {
    pub partition: Arc<Partition>,
    /// The leader epoch in which the coordinator was loaded.
    pub epoch: LeaderEpoch,
    shared: Arc<Shared<K>>,
    state: Lock<ShardState<K::Coordinator>>,
}

struct ShardState<C: Coordinator> {
    /// `None` after the coordinator has resigned.
    coordinator: Option<C>,
    waiting: SortedMap<RequestToken, oneshot::Sender<C::Response>>,
    /// Appends whose outcome has not been delivered to the coordinator yet, in order.
    appends: VecDeque<Append>,
    timer: Option<(Instant, TimerKey)>,
}

/// An append in progress.
struct Append {
    token: AppendToken,
    /// The append is committed once the high watermark reaches this offset.
    required: Offset,
    /// The result of the local write, once it has been settled (synced, if the topic requires it).
    outcome: Option<Result<(), ResponseError>>,
}

/// Appends that are in the log but not yet settled.
struct Pending<K: Kind> {
    shard: Arc<Shard<K>>,
    unsettled: VecDeque<Unsettled>,
}

struct Unsettled {
    append: AppendToken,
    written: Written,
}

impl<K: Kind> Pending<K> {
    /// Settles the appends, and any further ones that their completion causes.
    async fn settle(self) {
        let Pending { shard, mut unsettled } = self;
        while let Some(Unsettled { append, written }) = unsettled.pop_front() {
            let settled = shard.partition.settle(&written).await;
            let result = settled.map_err(|_| ResponseError::KafkaStorageError);
            let mut state = shard.state.lock();
            unsettled.extend(shard.on_append_settled(&mut state, append, result));
        }
        shard.schedule();
    }
}

impl<K: Kind> Shard<K> {
    /// Creates the coordinator and replays the partition's log into it.
    pub(crate) fn load(
        shared: Arc<Shared<K>>,
        partition: Arc<Partition>,
        epoch: LeaderEpoch,
    ) -> Self {
        let kind = &shared.kind;
        let mut coordinator = kind.coordinator();
        let now = shared.now();
        batches::replay(&partition, kind.load_buffer_bytes(), now, &mut coordinator);
        let state = ShardState {
            coordinator: Some(coordinator),
            waiting: SortedMap::new(),
            appends: VecDeque::new(),
            timer: None,
        };
        Shard { partition, epoch, shared, state: Lock::new(state) }
    }

    /// Notifies the coordinator that loading is complete.
    pub(crate) async fn begin(self: &Arc<Self>) {
        let epoch = self.epoch;
        self.drive_and_settle(|coordinator, now, effects| coordinator.loaded(now, epoch, effects))
            .await;
    }

    /// Runs a read-only query on the coordinator; `None` if it has resigned.
    pub(crate) fn read<T>(&self, read: impl FnOnce(&K::Coordinator, Now) -> T) -> Option<T> {
        let now = self.shared.now();
        self.state.lock().coordinator.as_ref().map(|coordinator| read(coordinator, now))
    }

    /// Passes a metadata update to the coordinator.
    pub(crate) fn on_metadata(&self, metadata: &NewMetadata<'_>) {
        if let Some(coordinator) = &mut self.state.lock().coordinator {
            K::on_metadata(coordinator, metadata);
        }
    }

    /// Unloads the coordinator and responds to its pending requests.
    pub(crate) fn resign(self: &Arc<Self>) {
        let mut state = self.state.lock();
        let Some(coordinator) = state.coordinator.take() else { return };
        state.appends.clear();
        let mut effects = Vec::new();
        coordinator.resign(&mut effects);
        // A coordinator appends nothing when it resigns.
        self.execute(&mut state, ORIGIN, effects);
    }

    /// Calls the coordinator, executes its effects, and waits until its appends are settled.
    pub(crate) async fn drive_and_settle(
        self: &Arc<Self>,
        input: impl FnOnce(&mut K::Coordinator, Now, &mut Effects<K::Coordinator>),
    ) {
        self.drive(ORIGIN, |_, coordinator, now, effects| input(coordinator, now, effects))
            .settle()
            .await;
    }

    /// Passes a request to the coordinator. The receiver yields the response, or closes if the coordinator has
    /// resigned. Transactional batches are appended with `origin`.
    pub(crate) async fn call(
        self: &Arc<Self>,
        token: RequestToken,
        origin: AppendOrigin,
        input: impl FnOnce(&mut K::Coordinator, Now, RequestToken, &mut Effects<K::Coordinator>),
    ) -> oneshot::Receiver<<K::Coordinator as Coordinator>::Response> {
        let (sender, receiver) = oneshot::channel();
        let pending = self.drive(origin, |waiting, coordinator, now, effects| {
            waiting.insert(token, sender);
            input(coordinator, now, token, effects);
        });
        pending.settle().await;
        receiver
    }

    /// Calls the coordinator and executes its effects synchronously. Returns the appends that remain to be settled.
    fn drive(
        self: &Arc<Self>,
        origin: AppendOrigin,
        input: impl FnOnce(
            &mut SortedMap<RequestToken, oneshot::Sender<<K::Coordinator as Coordinator>::Response>>,
            &mut K::Coordinator,
            Now,
            &mut Effects<K::Coordinator>,
        ),
    ) -> Pending<K> {
        let mut state = self.state.lock();
        let mut effects = Vec::new();
        let ShardState { coordinator, waiting, .. } = &mut *state;
        if let Some(coordinator) = coordinator.as_mut().filter(|_| !self.partition.is_retired()) {
            input(waiting, coordinator, self.shared.now(), &mut effects);
        }
        let unsettled = self.execute(&mut state, origin, effects);
        Pending { shard: Arc::clone(self), unsettled }
    }

    /// Calls the coordinator without waiting; its appends are settled on the disk queue.
    pub(crate) fn notify(
        self: &Arc<Self>,
        input: impl FnOnce(&mut K::Coordinator, Now, &mut Effects<K::Coordinator>),
    ) {
        let pending =
            self.drive(ORIGIN, |_, coordinator, now, effects| input(coordinator, now, effects));
        if pending.unsettled.is_empty() {
            self.schedule();
        } else {
            self.shared.context.disk_queue.push(pending.settle());
        }
    }

    /// Runs when the high watermark has moved, which may have committed pending appends.
    async fn handle_committed(self: Arc<Self>) {
        let unsettled = self.advance(&mut self.state.lock());
        Pending { shard: self, unsettled }.settle().await;
    }

    /// Executes the effects. Returns the appends that must be settled.
    fn execute(
        self: &Arc<Self>,
        state: &mut ShardState<K::Coordinator>,
        origin: AppendOrigin,
        effects: Effects<K::Coordinator>,
    ) -> VecDeque<Unsettled> {
        let mut unsettled = VecDeque::new();
        let Shared { context, kind } = &*self.shared;
        for effect in effects {
            match effect {
                Effect::Reply { request, response } => {
                    // The client may have disconnected.
                    if let Some(sender) = state.waiting.remove(&request) {
                        let _ = sender.send(response);
                    }
                }
                Effect::Observe(event) => context.events.observe(event),
                Effect::Do(task) => kind.perform(self.partition.id.partition, task),
                Effect::Append { append, content } => {
                    let origin = match content {
                        Content::Records(_) => ORIGIN,
                        Content::OfTransaction(..) | Content::EndOfTransaction(..) => origin,
                    };
                    unsettled.extend(self.append(state, append, origin, &content));
                }
            }
        }
        unsettled
    }

    fn append(
        self: &Arc<Self>,
        state: &mut ShardState<K::Coordinator>,
        append: AppendToken,
        origin: AppendOrigin,
        content: &Content,
    ) -> VecDeque<Unsettled> {
        let Shared { context, kind, .. } = &*self.shared;
        let now = Timestamp::from(context.wall_time());
        let batch = batches::encode(content, kind.compression(), now);
        let written = self.partition.write(&batch, origin, K::ACKS);
        let required = written.as_ref().map_or(Offset(0), Written::required);
        state.appends.push_back(Append { token: append, required, outcome: None });
        match written {
            Ok(written) => [Unsettled { append, written }].into(),
            Err(error) => self.on_append_settled(state, append, Err(error.code())),
        }
    }

    /// Records the local result of an append.
    fn on_append_settled(
        self: &Arc<Self>,
        state: &mut ShardState<K::Coordinator>,
        append: AppendToken,
        result: Result<(), ResponseError>,
    ) -> VecDeque<Unsettled> {
        if let Some(append) = state.appends.iter_mut().find(|known| known.token == append) {
            append.outcome = Some(result);
        }
        self.advance(state)
    }

    /// Delivers the outcomes of the leading appends that are committed or have failed, in order. The rest follow when
    /// the high watermark moves.
    fn advance(self: &Arc<Self>, state: &mut ShardState<K::Coordinator>) -> VecDeque<Unsettled> {
        let mut unsettled = VecDeque::new();
        while let Some(Append { token, required, outcome: Some(result) }) = state.appends.front() {
            let token = *token;
            let required = *required;
            let result = *result;
            if result.is_ok() && !self.is_committed(required) {
                break;
            }
            state.appends.pop_front();
            let mut effects = Vec::new();
            if let Some(coordinator) = &mut state.coordinator {
                let now = self.shared.now();
                coordinator.handle_append_done(now, token, result, &mut effects);
            }
            unsettled.extend(self.execute(state, ORIGIN, effects));
        }
        unsettled
    }

    /// True if the high watermark has reached `required`. Otherwise registers a callback for its next move.
    fn is_committed(self: &Arc<Self>, required: Offset) -> bool {
        let is_committed = || self.partition.log().high_watermark() >= required;
        if is_committed() {
            return true;
        }
        let shard = Arc::downgrade(self);
        self.partition.on_high_watermark(async move {
            if let Some(shard) = shard.upgrade() {
                shard.handle_committed().await;
            }
        });
        // The high watermark may have moved before the callback was registered.
        is_committed()
    }

    /// Arms the timer for the coordinator's next deadline. An earlier timer is left in place: one spurious wake-up is
    /// cheaper than rescheduling at every heartbeat.
    fn schedule(self: &Arc<Self>) {
        let mut state = self.state.lock();
        let next =
            state.coordinator.as_ref().map_or(Instant::FAR_FUTURE, K::Coordinator::next_deadline);
        if next == Instant::FAR_FUTURE || state.timer.is_some_and(|(at, _)| at <= next) {
            return;
        }
        let timers = &self.shared.context.timers;
        if let Some((_, key)) = state.timer.take() {
            timers.cancel(key);
        }
        let shard = Arc::downgrade(self);
        let key = timers.schedule(next, move || {
            if let Some(shard) = shard.upgrade() {
                shard.state.lock().timer = None;
                shard.notify(K::Coordinator::handle_deadline);
            }
        });
        state.timer = Some((next, key));
    }
}

impl<K> Shared<K> {
    fn now(&self) -> Now {
        Now { instant: self.context.now(), wall: self.context.wall_time() }
    }
}
