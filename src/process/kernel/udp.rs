//! A UDP socket of a program. There is nobody to talk to but the name server.

use std::{collections::VecDeque, net::SocketAddr};

use crate::{
    descriptors::{Object, ObjectId},
    errno::Errno,
    kernel::Kernel,
    polling::Readiness,
};

/// The port of name servers.
const NAMES: u16 = 53;

#[derive(Default)]
pub(crate) struct Udp {
    pub local: Option<SocketAddr>,
    pub peer: Option<SocketAddr>,
    pub is_version_six: bool,
    /// How long a call waits for a datagram, in nanoseconds; `None` for ever.
    pub patience: Option<u64>,
    incoming: VecDeque<(Vec<u8>, SocketAddr)>,
    arrivals: u64,
}

impl Udp {
    pub fn new(is_version_six: bool) -> Self {
        Udp { is_version_six, ..Udp::default() }
    }

    /// Returns the next datagram, cut to the limit.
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
    /// Sends a datagram. Questions for names are answered at once, and everything else is lost.
    pub fn send_datagram(
        &mut self,
        socket: ObjectId,
        bytes: &[u8],
        to: SocketAddr,
    ) -> Result<usize, Errno> {
        let answer = self.names.answer(bytes).filter(|_| to.port() == NAMES);
        if let Some(name) = self.names.unknown_name(bytes).filter(|_| answer.is_some()) {
            self.observer.unreachable(&name, None);
        }
        if let (Some(answer), Object::Udp(udp)) = (answer, &mut self.opened(socket).object) {
            udp.incoming.push_back((answer, to));
            udp.arrivals += 1;
            self.news = true;
        }
        Ok(bytes.len())
    }
}
