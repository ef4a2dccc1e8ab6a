//! A UDP socket. The only reachable peer is the built-in DNS server.

use std::{collections::VecDeque, net::SocketAddr};

use crate::{
    descriptors::{Object, ObjectId},
    errno::Errno,
    kernel::Kernel,
    polling::Readiness,
};

/// The DNS port.
const DNS_PORT: u16 = 53;

#[derive(Default)]
pub(crate) struct Udp {
    pub local: Option<SocketAddr>,
    pub peer: Option<SocketAddr>,
    pub is_ipv6: bool,
    /// `SO_RCVTIMEO`, in nanoseconds; `None` waits indefinitely.
    pub timeout: Option<u64>,
    incoming: VecDeque<(Vec<u8>, SocketAddr)>,
    arrivals: u64,
}

impl Udp {
    pub fn new(is_ipv6: bool) -> Self {
        Udp { is_ipv6, ..Udp::default() }
    }

    /// Returns the next datagram, truncated to `limit` bytes.
    pub fn receive(&mut self, limit: usize) -> Option<Vec<u8>> {
        let (mut bytes, _) = self.incoming.pop_front()?;
        bytes.truncate(limit);
        Some(bytes)
    }

    /// Returns the sender of the next datagram.
    pub fn next_sender(&self) -> Option<SocketAddr> {
        self.incoming.front().map(|(_, sender)| *sender)
    }

    pub fn readable(&self) -> usize {
        self.incoming.front().map_or(0, |(bytes, _)| bytes.len())
    }

    pub fn readiness(&self) -> Readiness {
        let readable = if self.incoming.is_empty() { 0 } else { libc::EPOLLIN as u32 };
        Readiness { events: readable | libc::EPOLLOUT as u32, edge: self.arrivals }
    }
}

impl Kernel {
    /// Sends a datagram. A DNS query gets an immediate response; anything else is dropped.
    pub fn send_datagram(
        &mut self,
        socket: ObjectId,
        bytes: &[u8],
        to: SocketAddr,
    ) -> Result<usize, Errno> {
        let response = self.hosts.respond(bytes).filter(|_| to.port() == DNS_PORT);
        if let Some(name) = self.hosts.unknown_name(bytes).filter(|_| response.is_some()) {
            self.observer.on_unreachable(&name, None);
        }
        if let (Some(response), Object::Udp(udp)) = (response, &mut self.opened(socket).object) {
            udp.incoming.push_back((response, to));
            udp.arrivals += 1;
            self.needs_retry = true;
        }
        Ok(bytes.len())
    }
}
