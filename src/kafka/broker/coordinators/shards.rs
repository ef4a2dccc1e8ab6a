//! The coordinators of one kind on this broker, one for each partition of their topic that it leads.

use std::sync::{OnceLock, atomic::Ordering};

use retrial_coordinator::{Caller, Coordinator, Effects, Now, Request, RequestToken};

use crate::prelude::*;
use crate::{
    coordinators::{
        kind::{Kind, NewMetadata},
        shard::{Shard, Shared},
    },
    metadata::subscriber::{ImageChange, Subscriber},
    partition::partitions::Partitions,
    storage::logs::Logs,
};

/// One coordinator for each partition of an internal topic that this broker leads.
pub struct Coordinators<K: Kind> {
    shared: Arc<Shared<K>>,
    partitions: Arc<Partitions>,
    shards: Lock<SortedMap<i32, Arc<Shard<K>>>>,
    tokens: AtomicU64,
    /// The number of partitions that the internal topic had when this process first saw it. Kafka's coordinators read it once, in
    /// `startup`, so partitions that are added move no key until a broker restarts.
    partition_count: OnceLock<i32>,
}

/// A coordinator's handler method for one request type.
pub(crate) type Handle<C, B> = fn(&mut C, Now, Request<B>, &mut Effects<C>);

impl<K: Kind> Coordinators<K> {
    pub fn new(logs: Logs, kind: K) -> Self {
        Coordinators {
            shared: Arc::new(Shared { context: logs.context, kind }),
            partitions: logs.partitions,
            shards: Lock::default(),
            tokens: AtomicU64::new(0),
            partition_count: OnceLock::new(),
        }
    }

    pub fn kind(&self) -> &K {
        &self.shared.kind
    }

    /// Returns the broker that coordinates `key`; `None` until the internal topic exists.
    pub fn coordinator_of(&self, key: &str) -> Option<BrokerId> {
        let image = self.shared.context.metadata.applied_image();
        let index = self.index_of(key)?;
        Some(image.topic(K::TOPIC)?.partitions.get(&index)?.leader)
    }

    /// Returns the partition of the internal topic that `key` maps to, whichever broker leads it.
    pub fn index_of(&self, key: &str) -> Option<i32> {
        let count = self.partition_count(&self.shared.context.metadata.applied_image())?;
        Some(retrial_types::partition_of_key(key, count))
    }

    fn partition_count(&self, image: &Image) -> Option<i32> {
        let now = i32::try_from(image.topic(K::TOPIC)?.partitions.len()).ok()?;
        Some(*self.partition_count.get_or_init(|| now))
    }

    /// Runs a read-only query on the coordinator of `key`; `None` if it is not on this broker.
    pub fn read<T>(&self, key: &str, read: impl FnOnce(&K::Coordinator, Now) -> T) -> Option<T> {
        self.shard(key)?.read(read)
    }

    /// Runs a read-only query on every coordinator of this broker.
    pub fn read_all<T>(&self, read: impl Fn(&K::Coordinator, Now) -> T) -> Vec<T> {
        self.all().iter().filter_map(|shard| shard.read(&read)).collect()
    }

    /// Passes a request to the coordinator of `key` and waits for the response, without a timeout. Returns `None` if
    /// this broker is not the coordinator.
    pub async fn call(
        &self,
        key: &str,
        input: impl FnOnce(&mut K::Coordinator, Now, RequestToken, &mut Effects<K::Coordinator>),
    ) -> Option<<K::Coordinator as Coordinator>::Response> {
        self.call_partition(self.index_of(key)?, AppendOrigin::Coordinator, input).await
    }

    /// Like [`Self::call`], for a `handle_` method that takes a client's request as it is.
    pub async fn handle<B>(
        &self,
        key: &str,
        caller: Caller,
        body: B,
        handle: Handle<K::Coordinator, B>,
    ) -> Option<<K::Coordinator as Coordinator>::Response> {
        self.call(key, |coordinator, now, token, effects| {
            handle(coordinator, now, Request { token, caller, body }, effects);
        })
        .await
    }

    /// Like [`Self::call`], but addresses the coordinator by partition. Transactional batches are appended with
    /// `origin`.
    pub async fn call_partition(
        &self,
        partition: i32,
        origin: AppendOrigin,
        input: impl FnOnce(&mut K::Coordinator, Now, RequestToken, &mut Effects<K::Coordinator>),
    ) -> Option<<K::Coordinator as Coordinator>::Response> {
        let shard = self.shards.lock().get(&partition).cloned()?;
        let token = RequestToken(self.tokens.fetch_add(1, Ordering::Relaxed));
        let receiver = shard.call(token, origin, input).await;
        tokio::select! {
            biased;
            receiver = receiver => receiver.ok(),
            // The client gets NOT_COORDINATOR and rediscovers the coordinator.
            () = self.shared.context.shutdown.wait() => None,
        }
    }

    /// Passes an input that needs no response to the coordinator of a partition. Does not wait.
    pub fn notify(
        &self,
        partition: i32,
        input: impl FnOnce(&mut K::Coordinator, Now, &mut Effects<K::Coordinator>),
    ) {
        let shard = self.shards.lock().get(&partition).cloned();
        if let Some(shard) = shard {
            shard.notify(input);
        }
    }

    fn shard(&self, key: &str) -> Option<Arc<Shard<K>>> {
        self.shards.lock().get(&self.index_of(key)?).cloned()
    }

    fn all(&self) -> Vec<Arc<Shard<K>>> {
        self.shards.lock().values().cloned().collect()
    }

    /// Loads the coordinators of partitions that this broker now leads, unloads those that it no longer leads, and
    /// notifies all of deleted partitions.
    ///
    /// A coordinator is published only after its partition has been fully replayed, so no request sees it loading.
    async fn apply_metadata(&self, metadata: &NewMetadata<'_>, deleted: &[TopicPartition]) {
        self.resign_lost();
        for shard in self.all() {
            shard.on_metadata(metadata);
        }
        if !deleted.is_empty() {
            for shard in self.all() {
                shard
                    .drive_and_settle(|it, now, effects| {
                        K::on_partitions_deleted(it, now, deleted, effects)
                    })
                    .await;
            }
        }
        let Some(topic) = metadata.image.topic(K::TOPIC) else { return };
        for index in topic.partitions.keys() {
            let id = TopicPartition::new(K::TOPIC, *index);
            let Some(partition) = self.partitions.get(&id) else { continue };
            let leads = partition.lock().leads();
            let Some(epoch) = leads.filter(|_| !self.shards.lock().contains_key(index)) else {
                continue;
            };
            let shard = Arc::new(Shard::load(Arc::clone(&self.shared), partition, epoch));
            shard.on_metadata(metadata);
            self.shards.lock().insert(*index, Arc::clone(&shard));
            shard.begin().await;
        }
    }

    /// Unloads the coordinators whose partitions this broker no longer leads, failing their pending requests.
    fn resign_lost(&self) {
        for shard in self.all().into_iter().filter(|shard| is_lost(shard)) {
            self.shards.lock().remove(&shard.partition.id.partition);
            shard.resign();
        }
    }
}

/// Loads and unloads coordinators as leadership changes.
impl<K: Kind> Subscriber for Coordinators<K> {
    fn apply<'a>(&'a self, change: &'a ImageChange) -> BoxFuture<'a, Result<(), LogError>> {
        Box::pin(async move {
            self.partition_count(&change.after);
            let deleted = change.after.deleted_since(&change.before);
            let has_new_topics =
                change.after.topics().any(|topic| change.before.topic_by_id(topic.id).is_none());
            let metadata = NewMetadata { image: &change.after, end: change.end, has_new_topics };
            self.apply_metadata(&metadata, &deleted).await;
            Ok(())
        })
    }
}

/// True if the leadership under which the shard was loaded has ended.
fn is_lost<K: Kind>(shard: &Shard<K>) -> bool {
    let leads = shard.partition.lock().leads();
    shard.partition.is_retired()
        || leads.is_none_or(|epoch| K::RELOADS_ON_NEW_EPOCH && epoch != shard.epoch)
}
