//! Batches items into requests to other brokers, with at most one request in flight per broker.

use futures_util::{StreamExt, stream::FuturesUnordered};
use retrial_protocol::codecs::Request;

use crate::prelude::*;
use crate::{
    config::BrokerEndpoint,
    controller::channel::{BrokerChannel, ControllerChannels},
    peer::PeerError,
};

/// An item that can be batched with others into one request.
pub(crate) trait Item: Send + Sync + Sized + 'static {
    type Request: Request<Response: Send> + Send + Sync;
    /// The request version used between brokers.
    const VERSION: i16;

    fn request(items: &[Self]) -> Self::Request;
}

pub(crate) type BatchResult<T> =
    Result<<<T as Item>::Request as kafka_protocol::protocol::Request>::Response, PeerError>;

pub(crate) struct Outboxes<T: Item> {
    channels: ControllerChannels,
    by_broker: SortedMap<BrokerId, Outbox<T>>,
    in_flight: FuturesUnordered<BoxFuture<'static, Completed<T>>>,
}

struct Outbox<T> {
    address: Address,
    items: Vec<T>,
    /// `None` while a request is in flight.
    channel: Option<BrokerChannel>,
}

struct Completed<T: Item> {
    broker: BrokerId,
    channel: BrokerChannel,
    items: Vec<T>,
    result: BatchResult<T>,
}

impl<T: Item> Outboxes<T> {
    pub(crate) fn new(channels: ControllerChannels) -> Self {
        Outboxes { channels, by_broker: SortedMap::new(), in_flight: FuturesUnordered::new() }
    }

    /// Returns the items for the next request to a broker.
    pub(crate) fn items(&mut self, broker: &BrokerEndpoint) -> &mut Vec<T> {
        let address = self.channels.context.config.node_address(broker);
        let outbox = self.by_broker.entry(broker.id).or_insert_with(|| {
            let channel = Some(self.channels.open_to_broker(broker.id, address.clone()));
            Outbox { address: address.clone(), items: Vec::new(), channel }
        });
        outbox.address = address;
        &mut outbox.items
    }

    /// Sends the queued items to each broker that has no request in flight.
    pub(crate) fn send(&mut self) {
        for (broker, outbox) in &mut self.by_broker {
            if outbox.items.is_empty() {
                continue;
            }
            let Some(mut channel) = outbox.channel.take() else { continue };
            channel.set_address(&outbox.address);
            let broker = *broker;
            let items = std::mem::take(&mut outbox.items);
            self.in_flight.push(Box::pin(async move {
                let result = channel.send(T::VERSION, &T::request(&items)).await;
                Completed { broker, channel, items, result }
            }));
        }
    }

    /// Waits for the next response, and returns it with the items of its request. Cancel-safe.
    pub(crate) async fn next(&mut self) -> (Vec<T>, BatchResult<T>) {
        let Some(completed) = self.in_flight.next().await else {
            return std::future::pending().await;
        };
        let Completed { broker, channel, items, result } = completed;
        if let Some(outbox) = self.by_broker.get_mut(&broker) {
            outbox.channel = Some(channel);
        }
        (items, result)
    }
}
