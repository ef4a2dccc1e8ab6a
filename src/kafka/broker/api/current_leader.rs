//! The present leader of a partition, which a client gets with the error that this broker does not lead (KIP-951).

use crate::{config::BrokerEndpoint, metadata::store::MetadataStore, prelude::*};

/// Collects the leaders of an answer.
pub(crate) struct CurrentLeaders<'a> {
    metadata: &'a MetadataStore,
    image: Arc<Image>,
    told: SortedSet<BrokerId>,
}

impl<'a> CurrentLeaders<'a> {
    pub(crate) fn new(metadata: &'a MetadataStore) -> Self {
        CurrentLeaders { metadata, image: metadata.applied_image(), told: SortedSet::new() }
    }

    /// Returns the partition's leader; `None` if there is no such partition.
    pub(crate) fn tell(&mut self, topic: &str, partition: i32) -> Option<(BrokerId, LeaderEpoch)> {
        let partition = self.image.topic(topic)?.partitions.get(&partition)?;
        self.told.insert(partition.leader);
        Some((partition.leader, partition.leader_epoch))
    }

    pub(crate) fn name(&self, id: uuid::Uuid) -> Option<String> {
        Some(self.image.topic_by_id(id)?.name.to_string())
    }

    /// Returns where the collected leaders can be reached.
    pub(crate) fn endpoints(&self) -> impl Iterator<Item = BrokerEndpoint> + '_ {
        self.told.iter().filter_map(|id| self.metadata.endpoint(*id))
    }
}

/// Returns the endpoints of the collected leaders, as the response in that module has them.
macro_rules! endpoints {
    ($module:ident, $leaders:expr) => {{
        let endpoints = $leaders.endpoints().map(|it| {
            $module::NodeEndpoint::default()
                .with_node_id(WireBrokerId(it.id.0))
                .with_host(text(&it.advertised.host))
                .with_port(it.advertised.port.into())
                .with_rack(it.rack.as_deref().map(text))
        });
        endpoints.collect()
    }};
}
pub(crate) use endpoints;
