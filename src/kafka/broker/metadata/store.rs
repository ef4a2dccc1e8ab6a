//! The metadata that this node has read: the committed records, the image that they add up to, and the image that the
//! broker applies.
//!
//! Reading follows the quorum's high watermark at once. Applying opens partitions and so waits for the disk; that is
//! the work of `broker/publisher.rs`.

use retrial_replica::{BrokerStanding, Brokers, KnownBroker};

use crate::prelude::*;
use crate::{
    config::BrokerEndpoint,
    metadata::{
        decisions::Pending, log::MetadataLog, snapshot_file::Contents,
        snapshot_schedule::SnapshotSchedule,
    },
    runtime::signal::Signal,
};

/// Bytes of the metadata log replayed at once.
const REPLAY_BYTES: usize = 1 << 20;

/// The metadata log, and the images that its records make.
pub struct MetadataStore {
    pub log: Arc<MetadataLog>,
    node: BrokerId,
    state: Lock<Images>,
    committed: Signal<Offset>,
    published: Signal<Offset>,
    /// The broker may apply its metadata, because the controller says that it has read its own registration.
    pub caught_up: Signal<bool>,
    open: Signal<bool>,
    ended: Signal<bool>,
}

/// `published <= loaded.end`, and everything loaded is committed.
struct Images {
    loaded: Loaded,
    applied: Arc<Image>,
    /// Counts how often another image was applied.
    version: u64,
    snapshots: SnapshotSchedule,
}

/// The committed records that this node has read, and the image that they add up to.
#[derive(Clone)]
#[allow(missing_docs)]
pub struct Loaded {
    pub image: Arc<Image>,
    /// Records before it are in the image.
    pub end: Offset,
    /// The epoch of the last of them, and when it was appended.
    pub epoch: LeaderEpoch,
    pub last_appended: Timestamp,
    /// True if there ever was a topic. All may be deleted.
    pub has_had_topics: bool,
}

impl Default for Loaded {
    fn default() -> Self {
        Loaded {
            image: Arc::default(),
            end: Offset(0),
            epoch: LeaderEpoch(0),
            last_appended: Timestamp::NONE,
            has_had_topics: false,
        }
    }
}

impl Loaded {
    /// No snapshot is made before the cluster has had its first topics, so there were some.
    fn of_snapshot(id: OffsetAndEpoch, contents: Contents) -> Self {
        Loaded {
            image: Arc::new(contents.image),
            end: id.offset,
            epoch: id.epoch,
            last_appended: contents.last_contained,
            has_had_topics: true,
        }
    }

    /// Applies the records, and reports what each of them changes.
    pub fn replay(&mut self, batches: Bytes, mut report: impl FnMut(Offset, Vec<Event>)) {
        for batch in Batches::new(batches).flatten() {
            if batch.header.last_offset() >= self.end {
                self.epoch = batch.header.leader_epoch;
                self.last_appended = batch.header.max_timestamp;
            }
            // Control records are the quorum's own.
            if batch.header.last_offset() < self.end || batch.header.attributes.is_control() {
                self.end = self.end.max(batch.header.next_offset());
                continue;
            }
            let records = batch.records().into_iter().flatten().flatten();
            for (index, record) in records.enumerate() {
                let value = record.value.as_deref().unwrap_or_default();
                match MetadataRecord::decode(value) {
                    // The image stays the same one, so that no part looks for changes.
                    Ok(MetadataRecord::NoOp) => {}
                    Ok(record) => {
                        let image = Arc::make_mut(&mut self.image);
                        self.has_had_topics |= matches!(record, MetadataRecord::Topic { .. });
                        let pending = Pending::of(&record, image);
                        image.apply(record);
                        if let Some(pending) = pending {
                            let offset = batch.header.base_offset + index as i64;
                            report(offset, pending.applied(image));
                        }
                    }
                    Err(error) => tracing::warn!(%error, "metadata record passed over"),
                }
            }
            self.end = batch.header.next_offset();
        }
    }
}

impl MetadataStore {
    pub fn new(log: Arc<MetadataLog>, node: BrokerId, now: Instant) -> Self {
        let snapshots = SnapshotSchedule::new(now);
        let loaded = Loaded::default();
        let applied = Arc::default();
        let state = Images { loaded, applied, version: 0, snapshots };
        MetadataStore {
            log,
            node,
            state: Lock::new(state),
            committed: Signal::new(Offset(0)),
            published: Signal::new(Offset(0)),
            caught_up: Signal::new(false),
            open: Signal::new(false),
            ended: Signal::new(false),
        }
    }

    /// Returns the image that the broker applies.
    pub fn applied_image(&self) -> Arc<Image> {
        Arc::clone(&self.state.lock().applied)
    }

    /// Returns the image of all committed records that this node has read. The broker may not have applied them yet.
    pub fn committed_image(&self) -> Arc<Image> {
        Arc::clone(&self.state.lock().loaded.image)
    }

    /// Returns a number that changes with the applied image.
    pub fn metadata_version(&self) -> u64 {
        self.state.lock().version
    }

    /// Replaces the applied image. Returns the one before.
    pub fn apply(&self, image: &Arc<Image>) -> Arc<Image> {
        let mut state = self.state.lock();
        if !Arc::ptr_eq(&state.applied, image) {
            state.version += 1;
        }
        std::mem::replace(&mut state.applied, Arc::clone(image))
    }

    /// Notes that all records before `offset` are committed.
    pub fn commit(&self, offset: Offset) {
        let offset = self.log.lock().set_high_watermark(offset);
        // The records of a snapshot are committed, even before the quorum says so.
        self.committed.set(offset.max(self.committed.get()));
    }

    pub fn committed(&self) -> Offset {
        self.committed.get()
    }

    /// Waits until more is committed than `seen`.
    pub async fn wait_for_more_than(&self, seen: Offset) {
        self.committed.wait_for(|end| end != seen).await;
    }

    /// Replays the committed records.
    pub fn load(&self) -> Result<Loaded, LogError> {
        let mut state = self.state.lock();
        loop {
            let (read, from) = {
                let log = self.log.lock();
                let from = state.loaded.end;
                let upto = log.high_watermark();
                if from >= upto {
                    return Ok(state.loaded.clone());
                }
                (log.read(from, REPLAY_BYTES, upto, MinOneMessage::Yes), from)
            };
            match read {
                Ok(read) if !read.records.is_empty() => {
                    state.snapshots.loaded(read.records.len() as u64);
                    state.loaded.replay(read.records, |offset, decisions| {
                        self.log.events.observe_metadata(offset, decisions);
                    });
                }
                Ok(_) => return Ok(state.loaded.clone()),
                Err(error) => {
                    let source = std::io::Error::other(format!("from offset {from}: {error}"));
                    let path = self.log.id.to_string();
                    return Err(LogError::Io { action: "replay", path, source });
                }
            }
        }
    }

    /// Loads a snapshot, if it has more records than are loaded.
    pub fn load_snapshot(&self, now: Instant, id: OffsetAndEpoch, contents: Contents) {
        let mut state = self.state.lock();
        // `kafka-storage format` writes a snapshot of offset 0, which has the levels of features.
        let is_first = state.loaded.end == Offset(0);
        if id.offset <= state.loaded.end && !is_first {
            return;
        }
        state.loaded = Loaded::of_snapshot(id, contents);
        state.snapshots.snapshot_loaded(now);
        drop(state);
        self.committed.set(id.offset.max(self.committed.get()));
    }

    /// Returns the records that a snapshot shall be made of, if it is time for one. A cluster that has initial topics
    /// makes none before it has created them, because a snapshot does not tell whether there were topics before it.
    pub fn due_snapshot(
        &self,
        now: Instant,
        config: &MetadataLogConfig,
        has_initial_topics: bool,
    ) -> Option<Loaded> {
        let mut state = self.state.lock();
        let has_begun = !has_initial_topics || state.loaded.has_had_topics;
        if !has_begun || !state.snapshots.is_due(now, config) {
            return None;
        }
        state.snapshots.begin(now);
        Some(state.loaded.clone())
    }

    /// Notes that the snapshot is on the disk, or is not needed.
    pub fn snapshot_written(&self) {
        self.state.lock().snapshots.written();
    }

    /// Returns the offset of the last record that the controller shall take for read: the last one that the broker has
    /// applied or, before it has applied any, the last one that it has loaded.
    pub fn last_read(&self) -> Offset {
        let published = self.published.get();
        let end = if published > Offset(0) { published } else { self.state.lock().loaded.end };
        end + -1
    }

    /// True if the broker has applied metadata.
    pub fn is_published(&self) -> bool {
        self.published.get() > Offset(0)
    }

    pub fn published(&self) -> Offset {
        self.published.get()
    }

    /// Notes that the broker has applied all records before `end`. Returns the end before.
    pub fn set_published(&self, end: Offset) -> Offset {
        self.published.set(end)
    }

    /// Lets clients in.
    pub fn open(&self) {
        if !self.open.get() {
            self.open.set(true);
        }
    }

    /// Waits until the broker has applied everything that it knows to be committed now.
    pub async fn wait_until_applied(&self) {
        let committed = self.committed.get();
        self.published.wait_for(|end| end >= committed).await;
    }

    /// Waits until the broker serves clients.
    ///
    /// By then it has applied metadata in which it is unfenced and the initial topics exist, because a faster client
    /// might create them otherwise. Kafka lets clients in before the broker is unfenced.
    pub async fn wait_until_open(&self) {
        self.open.wait_for(|is_open| is_open).await;
    }

    /// Waits until the broker has applied metadata of which that is true.
    pub async fn wait_until(&self, is_so: impl Fn(&Image) -> bool) {
        self.published.wait_for(|end| end > Offset(0) && is_so(&self.applied_image())).await;
        // The image is replaced before the partitions follow it.
        self.wait_until_applied().await;
    }

    /// Waits until the broker has applied metadata that has its own registration.
    pub async fn wait_until_published(&self) {
        self.published.wait_for(|end| end > Offset(0)).await;
    }

    /// Notes that the publisher has ended.
    pub fn end(&self) {
        self.ended.set(true);
    }

    /// Waits until the publisher has ended and opens no log any more.
    pub async fn wait_for_end(&self) {
        self.ended.wait_for(|ended| ended).await;
    }

    /// Returns where a registered broker can be reached.
    pub fn endpoint(&self, id: BrokerId) -> Option<BrokerEndpoint> {
        let image = self.applied_image();
        let registration = image.broker(id)?;
        // Brokers have one listener.
        let listener = registration.endpoints.first()?;
        let advertised = Address::new(listener.host.as_str(), listener.port);
        Some(BrokerEndpoint { id, advertised, rack: registration.rack.clone() })
    }

    /// Returns the leader that clients are told: a registered one, fenced or not
    /// (`KRaftMetadataCache.getAliveEndpoint`).
    pub fn leader_for_clients(&self, partition: &PartitionImage) -> Option<BrokerId> {
        Some(partition.leader).filter(|leader| self.broker(*leader).is_some())
    }

    /// Returns the replicas that cannot be reached now.
    pub fn offline_replicas(&self, partition: &PartitionImage) -> Vec<BrokerId> {
        let image = self.applied_image();
        let offline = partition.replicas.iter().copied().filter(|&id| {
            let directory = partition.directory(id);
            self.broker(id).is_none_or(|broker| broker.standing == BrokerStanding::Fenced)
                || image.broker(id).is_some_and(|broker| !broker.has_online_directory(directory))
        });
        offline.collect()
    }
}

impl Brokers for MetadataStore {
    fn broker(&self, id: BrokerId) -> Option<KnownBroker> {
        let image = self.applied_image();
        let broker = image.broker(id)?;
        let standing = match () {
            () if broker.fenced => BrokerStanding::Fenced,
            () if broker.in_controlled_shutdown => BrokerStanding::InControlledShutdown,
            () => BrokerStanding::Active,
        };
        Some(KnownBroker { epoch: broker.epoch, standing })
    }

    fn is_in_rack(&self, id: BrokerId, rack: &str) -> bool {
        let image = self.applied_image();
        image.broker(id).is_some_and(|broker| broker.rack.as_deref() == Some(rack))
    }

    fn own_epoch(&self) -> BrokerEpoch {
        self.applied_image().broker(self.node).map_or(BrokerEpoch::NONE, |broker| broker.epoch)
    }
}
