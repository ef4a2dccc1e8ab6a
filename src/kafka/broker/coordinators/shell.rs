//! The coordinators of one kind on this broker, one for each partition of their topic that it leads.

use std::sync::atomic::Ordering;

use retrial_coordinator::{Caller, Coordinator, Effects, Now, Request, RequestToken};

use crate::prelude::*;
use crate::{
    coordinators::{
        kind::{Kind, NewMetadata},
        shard::{Shard, Surroundings},
    },
    metadata::subscriber::{ImageChange, Subscriber},
    partition::partitions::Partitions,
    storage::logs::Logs,
};

/// One coordinator for each partition of an internal topic that this broker leads.
pub struct Coordinators<K: Kind> {
    surroundings: Arc<Surroundings<K>>,
    partitions: Arc<Partitions>,
    shards: Lock<SortedMap<i32, Arc<Shard<K>>>>,
    tokens: AtomicU64,
}

/// A coordinator's method for one kind of request.
pub(crate) type Handle<C, B> = fn(&mut C, Now, Request<B>, &mut Effects<C>);

impl<K: Kind> Coordinators<K> {
    pub fn new(logs: Logs, kind: K) -> Self {
        Coordinators {
            surroundings: Arc::new(Surroundings { context: logs.context, kind }),
            partitions: logs.partitions,
            shards: Lock::default(),
            tokens: AtomicU64::new(0),
        }
    }

    pub fn kind(&self) -> &K {
        &self.surroundings.kind
    }

    /// Returns the broker that coordinates a group or a transactional id; `None` while there is no topic.
    pub fn coordinator_of(&self, key: &str) -> Option<BrokerId> {
        let image = self.surroundings.context.metadata.applied_image();
        let index = self.index_of(key)?;
        Some(image.topic(K::TOPIC)?.partitions.get(&index)?.leader)
    }

    /// Returns the partition of the topic that keeps the state of `key`, whichever broker leads it.
    pub fn index_of(&self, key: &str) -> Option<i32> {
        let image = self.surroundings.context.metadata.applied_image();
        let count = i32::try_from(image.topic(K::TOPIC)?.partitions.len()).ok()?;
        Some(retrial_types::partition_of_key(key, count))
    }

    /// Reads something from the coordinator of `key`; `None` if it is on another broker.
    pub fn read<T>(&self, key: &str, read: impl FnOnce(&K::Coordinator, Now) -> T) -> Option<T> {
        self.shard(key)?.read(read)
    }

    /// Reads the same from all coordinators of this broker.
    pub fn read_all<T>(&self, read: impl Fn(&K::Coordinator, Now) -> T) -> Vec<T> {
        self.all().iter().filter_map(|shard| shard.read(&read)).collect()
    }

    /// Gives a request to the coordinator of `key` and waits for the answer, however long that takes. Returns `None` if
    /// this broker does not coordinate it.
    pub async fn ask(
        &self,
        key: &str,
        put: impl FnOnce(&mut K::Coordinator, Now, RequestToken, &mut Effects<K::Coordinator>),
    ) -> Option<<K::Coordinator as Coordinator>::Response> {
        self.ask_in(self.index_of(key)?, AppendOrigin::Coordinator, put).await
    }

    /// Gives a client's request to the `handle_` method of the coordinator of `key`, as [`Self::ask`] does.
    pub async fn handle<B>(
        &self,
        key: &str,
        caller: Caller,
        body: B,
        handle: Handle<K::Coordinator, B>,
    ) -> Option<<K::Coordinator as Coordinator>::Response> {
        self.ask(key, |coordinator, now, token, effects| {
            handle(coordinator, now, Request { token, caller, body }, effects);
        })
        .await
    }

    /// Gives a request to the coordinator of a partition, as [`Self::ask`] does. Batches of a transaction are appended
    /// with `origin`.
    pub async fn ask_in(
        &self,
        partition: i32,
        origin: AppendOrigin,
        put: impl FnOnce(&mut K::Coordinator, Now, RequestToken, &mut Effects<K::Coordinator>),
    ) -> Option<<K::Coordinator as Coordinator>::Response> {
        let shard = self.shards.lock().get(&partition).cloned()?;
        let token = RequestToken(self.tokens.fetch_add(1, Ordering::Relaxed));
        let answer = shard.ask(token, origin, put).await;
        tokio::select! {
            biased;
            answer = answer => answer.ok(),
            // The clients find the coordinator again.
            () = self.surroundings.context.shutdown.wait() => None,
        }
    }

    /// Tells the coordinator of a partition something that needs no answer. Does not wait.
    pub fn tell(
        &self,
        partition: i32,
        tell: impl FnOnce(&mut K::Coordinator, Now, &mut Effects<K::Coordinator>),
    ) {
        let shard = self.shards.lock().get(&partition).cloned();
        if let Some(shard) = shard {
            shard.tell(tell);
        }
    }

    fn shard(&self, key: &str) -> Option<Arc<Shard<K>>> {
        self.shards.lock().get(&self.index_of(key)?).cloned()
    }

    fn all(&self) -> Vec<Arc<Shard<K>>> {
        self.shards.lock().values().cloned().collect()
    }

    /// Loads the coordinators of the partitions that this broker has come to lead, drops those that it has lost, and
    /// tells all which partitions were deleted.
    ///
    /// A partition is read in full before anybody can ask, so no request finds a coordinator that is loading.
    async fn apply_metadata(&self, metadata: &NewMetadata<'_>, deleted: &[TopicPartition]) {
        self.resign_lost();
        for shard in self.all() {
            shard.learn(metadata);
        }
        if !deleted.is_empty() {
            for shard in self.all() {
                shard
                    .turn(|it, now, effects| K::partitions_deleted(it, now, deleted, effects))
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
            let shard = Arc::new(Shard::load(Arc::clone(&self.surroundings), partition, epoch));
            shard.learn(metadata);
            self.shards.lock().insert(*index, Arc::clone(&shard));
            shard.begin().await;
        }
    }

    /// Drops the coordinators that this broker has lost. Requests that wait for them must find the new ones.
    fn resign_lost(&self) {
        for shard in self.all().into_iter().filter(|shard| is_lost(shard)) {
            self.shards.lock().remove(&shard.partition.id.partition);
            shard.resign();
        }
    }
}

/// Lets the coordinators follow the metadata.
impl<K: Kind> Subscriber for Coordinators<K> {
    fn apply<'a>(&'a self, change: &'a ImageChange) -> BoxFuture<'a, Result<(), LogError>> {
        Box::pin(async move {
            let deleted = change.after.deleted_since(&change.before);
            let has_new_topics =
                change.after.topics().any(|topic| change.before.topic_by_id(topic.id).is_none());
            let metadata = NewMetadata { image: &change.after, end: change.end, has_new_topics };
            self.apply_metadata(&metadata, &deleted).await;
            Ok(())
        })
    }
}

/// True if this broker no longer leads the shard's partition as it did.
fn is_lost<K: Kind>(shard: &Shard<K>) -> bool {
    let leads = shard.partition.lock().leads();
    shard.partition.is_retired()
        || leads.is_none_or(|epoch| K::ENDS_WITH_EPOCH && epoch != shard.epoch)
}
