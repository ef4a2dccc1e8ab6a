//! Rewrites broker addresses in responses to real clients.
//!
//! Brokers advertise the names of their simulated machines, but a real client can reach only ports on the host.

use bytes::{Bytes, BytesMut};
use kafka_protocol::{
    messages::{
        ApiKey, DescribeClusterResponse, FetchResponse, FindCoordinatorResponse, MetadataResponse,
        ProduceResponse,
    },
    protocol::{HeaderVersion, StrBytes},
};
use retrial_protocol::{
    codecs::Codec,
    message::{decode_response, encode_response},
};

/// The address at which real clients find brokers.
const LOOPBACK: &str = "127.0.0.1";

/// The host port that proxies each broker's machine.
pub(super) type Ports = Vec<(String, u16)>;

/// Replaces a broker's address with that of its proxy port.
fn replace(host: &mut StrBytes, port: &mut i32, ports: &Ports) {
    if let Some((_, here)) = ports.iter().find(|(name, _)| name.as_str() == host.as_str()) {
        *host = StrBytes::from_static_str(LOOPBACK);
        *port = i32::from(*here);
    }
}

/// Returns the response with rewritten addresses and a length prefix; `None` if its API contains no broker addresses.
pub(super) fn translate(
    frame: &Bytes,
    key: i16,
    version: i16,
    correlation: i32,
    ports: &Ports,
) -> Option<BytesMut> {
    let response = Response { frame, version, correlation };
    match ApiKey::try_from(key).ok()? {
        ApiKey::Metadata => response.change(|metadata: &mut MetadataResponse| {
            for broker in &mut metadata.brokers {
                replace(&mut broker.host, &mut broker.port, ports);
            }
        }),
        ApiKey::FindCoordinator => response.change(|found: &mut FindCoordinatorResponse| {
            replace(&mut found.host, &mut found.port, ports);
            for coordinator in &mut found.coordinators {
                replace(&mut coordinator.host, &mut coordinator.port, ports);
            }
        }),
        ApiKey::DescribeCluster => response.change(|cluster: &mut DescribeClusterResponse| {
            for broker in &mut cluster.brokers {
                replace(&mut broker.host, &mut broker.port, ports);
            }
        }),
        // These name the new leader of a partition (KIP-951).
        ApiKey::Produce if version >= 10 => response.change(|produced: &mut ProduceResponse| {
            for node in &mut produced.node_endpoints {
                replace(&mut node.host, &mut node.port, ports);
            }
        }),
        ApiKey::Fetch if version >= 16 => response.change(|fetched: &mut FetchResponse| {
            for node in &mut fetched.node_endpoints {
                replace(&mut node.host, &mut node.port, ports);
            }
        }),
        _ => None,
    }
}

struct Response<'a> {
    frame: &'a Bytes,
    version: i16,
    correlation: i32,
}

impl Response<'_> {
    fn change<M: Codec + HeaderVersion>(&self, change: impl FnOnce(&mut M)) -> Option<BytesMut> {
        let mut message =
            decode_response(self.frame.clone(), self.correlation, self.version).ok()?;
        change(&mut message);
        encode_response(self.correlation, self.version, &message).ok()
    }
}
