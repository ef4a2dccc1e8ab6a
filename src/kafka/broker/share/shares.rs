//! The share partitions that this broker leads, and the sessions of their members (`SharePartitionManager`).
//!
//! A share partition is loaded at the first fetch of its group, and dropped with the group's last session.

use retrial_coordinator::{
    group::consumer::Refusal,
    share::{Acknowledgement, ShareKey},
};
use retrial_types::GroupId;

use crate::prelude::*;
use crate::{
    metadata::features::SHARE_VERSION,
    partition::partition::Partition,
    share::{
        errands::Errands,
        led::{Led, store},
        persister::Persister,
        sessions::{SessionKey, Sessions},
    },
};

/// The share partitions of one group, by topic id and partition index.
type OfGroup = BTreeMap<(Uuid, i32), Arc<Led>>;

/// The share sessions of this broker, and the share partitions that it leads.
pub struct Shares {
    pub(crate) persister: Arc<Persister>,
    pub(crate) errands: Errands,
    pub(crate) sessions: Lock<Sessions>,
    led: Lock<BTreeMap<GroupId, OfGroup>>,
}

impl Shares {
    pub(crate) fn new(persister: Persister) -> Self {
        let context = &persister.context;
        Shares {
            errands: Errands::start(context),
            sessions: Lock::new(Sessions::new(context.config.broker.share.max_sessions)),
            led: Lock::default(),
            persister: Arc::new(persister),
        }
    }

    /// Fails with UNSUPPORTED_VERSION while `share.version` is 0.
    pub(crate) fn check_enabled(&self) -> Result<(), ResponseError> {
        let image = self.persister.context.metadata.applied_image();
        let is_enabled = image.features().get(SHARE_VERSION).is_some_and(|level| *level > 0);
        if is_enabled { Ok(()) } else { Err(ResponseError::UnsupportedVersion) }
    }

    /// Returns a group's share partition, which may still be loading.
    pub(crate) fn open(
        &self,
        group: &GroupId,
        partition: Arc<Partition>,
    ) -> Result<Arc<Led>, ResponseError> {
        let epoch = partition.lock().leads().ok_or(ResponseError::NotLeaderOrFollower)?;
        let key = ShareKey {
            group: group.clone(),
            topic: partition.topic_id,
            partition: partition.id.partition,
        };
        let place = (key.topic, key.partition);
        let mut all = self.led.lock();
        let own = all.entry(group.clone()).or_default();
        if own.get(&place).is_none_or(|led| led.is_over()) {
            let led = Led::load(key, partition, epoch, Arc::clone(&self.persister), &self.errands);
            // Otherwise a group that always has a session would keep the logs of deleted topics open.
            own.retain(|_, led| !led.partition.is_retired());
            own.insert(place, led);
        }
        Ok(Arc::clone(&own[&place]))
    }

    /// Applies a member's acknowledgements, and returns each partition's result once it is persisted.
    pub(crate) async fn acknowledge(
        &self,
        (group, member): &SessionKey,
        asked: Vec<((Uuid, i32), Vec<Acknowledgement>)>,
    ) -> Vec<((Uuid, i32), Result<(), Refusal>)> {
        let mut results = Vec::with_capacity(asked.len());
        let mut waiting = Vec::new();
        let mut changes = Vec::new();
        for (place, acknowledgements) in asked {
            let led = self.led.lock().get(group).and_then(|own| own.get(&place).cloned());
            let driven = led.ok_or(ResponseError::UnknownTopicOrPartition).and_then(|led| {
                led.drive(|share, now| {
                    share.handle_acknowledgements(now, member, &acknowledgements)
                })
            });
            let result = match driven {
                Ok(Some((result, change))) => {
                    waiting.extend(change.is_some().then_some(results.len()));
                    changes.extend(change);
                    result
                }
                Ok(None) => Err(ResponseError::InvalidRecordState.into()),
                Err(error) => Err(error.into()),
            };
            results.push((place, result));
        }
        for (index, stored) in waiting.into_iter().zip(store(changes).await) {
            results[index].1 = stored.map_err(Refusal::from);
        }
        results
    }

    /// Closes a session and releases the member's acquired records. The future completes when that is persisted.
    pub(crate) fn close(self: &Arc<Self>, key: &SessionKey) -> impl Future<Output = ()> + use<> {
        self.sessions.lock().remove(key);
        let (group, member) = key.clone();
        let own = self.led.lock().get(&group).cloned().unwrap_or_default();
        let changes = own
            .values()
            .filter_map(|led| led.drive(|share, _| share.handle_session_ended(&member)).ok()??.1);
        let changes = changes.collect();
        let shares = Arc::clone(self);
        async move {
            store(changes).await;
            let sessions = shares.sessions.lock();
            if !sessions.has_group(&group) {
                shares.led.lock().remove(&group);
            }
        }
    }

    /// Closes the sessions of a closed connection.
    pub(crate) fn connection_ended(self: &Arc<Self>, connection: &Address) {
        let ended = self.sessions.lock().over(connection);
        for key in ended {
            self.errands.push(self.close(&key));
        }
    }
}
