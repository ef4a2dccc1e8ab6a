//! Ancillary data (cmsg(3)): descriptors, credentials and the fields of the IP header.

use std::net::IpAddr;

use zerocopy::IntoBytes as _;

use super::{
    Socket, Sockets,
    address::{Family, as_ipv6},
    inbox::{Envelope, IpHeader, Right},
    interfaces::interface_of,
};
use crate::{
    abi::{
        arguments::Fd,
        socket::{Cmsghdr, In6Pktinfo, InPktinfo, Msghdr, Ucred, prefix},
    },
    descriptors::ObjectId,
    errno::Errno,
    memory::Memory,
};

/// The size of `struct cmsghdr`, and the alignment of each.
const HEADER_BYTES: usize = size_of::<Cmsghdr>();
const ALIGNMENT: usize = align_of::<Cmsghdr>();

/// The limit on the ancillary data of a message, in bytes (`net.core.optmem_max`).
const MAX_CONTROL_BYTES: usize = 20_480;

/// The limit on descriptors in one message (`SCM_MAX_FD`).
const MAX_RIGHTS: usize = 253;

/// The limit on descriptors in flight. This process holds those of the host meanwhile.
const MAX_RIGHTS_IN_FLIGHT: usize = 512;

/// `net.ipv4.ip_default_ttl`.
pub(super) const DEFAULT_HOP_LIMIT: i32 = 64;

/// The ancillary data that a sender supplies.
#[derive(Default)]
pub(crate) struct Control {
    pub descriptors: Vec<Fd>,
    hop_limit: Option<i32>,
    traffic_class: Option<i32>,
}

/// The ancillary data for a receiver.
pub(crate) struct ControlBuffer {
    pub bytes: Vec<u8>,
    capacity: usize,
    /// `MSG_CTRUNC`.
    pub is_truncated: bool,
}

impl ControlBuffer {
    fn room(&self) -> usize {
        self.capacity - self.bytes.len()
    }

    /// Adds as much of an item as fits.
    fn put(&mut self, level: i32, kind: i32, data: &[u8]) {
        let length = (HEADER_BYTES + data.len()).min(self.room());
        self.is_truncated |= length < HEADER_BYTES + data.len();
        if length >= HEADER_BYTES {
            let header = Cmsghdr { cmsg_len: length, cmsg_level: level, cmsg_type: kind };
            self.bytes.extend(header.as_bytes());
            self.bytes.extend(&data[..length - HEADER_BYTES]);
            self.bytes.resize(self.bytes.len().next_multiple_of(ALIGNMENT).min(self.capacity), 0);
        }
    }

    /// Adds the descriptors that fit. `install` gives the receiver one, unless it has too many.
    pub fn put_rights(&mut self, rights: &[Right], install: impl FnMut(&Right) -> Option<Fd>) {
        let fitting = self.room().saturating_sub(HEADER_BYTES) / size_of::<Fd>();
        let installed: Vec<Fd> = rights.iter().take(fitting).map_while(install).collect();
        self.is_truncated |= installed.len() < rights.len();
        if !installed.is_empty() {
            self.put(libc::SOL_SOCKET, libc::SCM_RIGHTS, installed.as_bytes());
        }
    }
}

/// Decodes a hop limit or traffic class, where -1 asks for the default.
fn header_field(data: &[u8]) -> Result<Option<i32>, Errno> {
    match data.try_into().map(i32::from_ne_bytes) {
        Ok(-1) => Ok(None),
        Ok(value @ 0..=255) => Ok(Some(value)),
        _ => Err(Errno(libc::EINVAL)),
    }
}

impl Socket {
    /// Returns the IP header of a datagram to this address.
    pub(super) fn ip_header(&self, to: IpAddr, control: &Control) -> IpHeader {
        let (level, hops, class) = match to {
            IpAddr::V4(_) => (libc::IPPROTO_IP, libc::IP_TTL, libc::IP_TOS),
            IpAddr::V6(_) => (libc::IPPROTO_IPV6, libc::IPV6_UNICAST_HOPS, libc::IPV6_TCLASS),
        };
        IpHeader {
            to,
            hop_limit: control.hop_limit.unwrap_or_else(|| self.int_option(level, hops)),
            traffic_class: control.traffic_class.unwrap_or_else(|| self.int_option(level, class)),
        }
    }

    /// Reads and checks the ancillary data of sendmsg(2). Items of another family's levels are ignored.
    pub fn read_control(
        &self,
        memory: Memory,
        message: &Msghdr,
        credentials: impl Fn() -> Ucred,
    ) -> Result<Control, Errno> {
        if message.msg_controllen > MAX_CONTROL_BYTES {
            return Err(Errno(libc::ENOBUFS));
        }
        let invalid = Errno(libc::EINVAL);
        let bytes = memory.read_bytes(message.msg_control, message.msg_controllen)?;
        let mut rest = &bytes[..];
        let mut control = Control::default();
        while let Ok(Cmsghdr { cmsg_len: length, cmsg_level, cmsg_type }) = prefix(rest) {
            let data = rest.get(HEADER_BYTES..length).ok_or(invalid)?;
            match (self.family, cmsg_level, cmsg_type) {
                (Family::Unix, libc::SOL_SOCKET, libc::SCM_RIGHTS) => {
                    let numbers = data.as_chunks().0.iter().copied().map(i32::from_ne_bytes);
                    control.descriptors.extend(numbers.map(Fd));
                }
                (Family::Unix, libc::SOL_SOCKET, libc::SCM_CREDENTIALS) => {
                    // An ordinary user may only state the truth.
                    let own = credentials();
                    if data != own.as_bytes() {
                        let is_well_formed = data.len() == size_of::<Ucred>();
                        return Err(if is_well_formed { Errno(libc::EPERM) } else { invalid });
                    }
                }
                (Family::Unix, libc::SOL_SOCKET, _) => return Err(invalid),
                (Family::Ipv4, libc::IPPROTO_IP, libc::IP_TTL)
                | (Family::Ipv6, libc::IPPROTO_IPV6, libc::IPV6_HOPLIMIT) => {
                    control.hop_limit = header_field(data)?;
                }
                (Family::Ipv4, libc::IPPROTO_IP, libc::IP_TOS) if data.len() == 1 => {
                    control.traffic_class = Some(data[0].into());
                }
                (Family::Ipv4, libc::IPPROTO_IP, libc::IP_TOS)
                | (Family::Ipv6, libc::IPPROTO_IPV6, libc::IPV6_TCLASS) => {
                    control.traffic_class = header_field(data)?;
                }
                _ => {}
            }
            rest = rest.get(length.next_multiple_of(ALIGNMENT)..).unwrap_or_default();
        }
        if control.descriptors.len() > MAX_RIGHTS {
            return Err(invalid);
        }
        Ok(control)
    }

    /// Returns the ancillary data that the socket has asked for, in a buffer of `capacity` bytes.
    pub fn control_for(&self, envelope: &Envelope, capacity: usize) -> ControlBuffer {
        use libc::*;
        let mut buffer = ControlBuffer { bytes: Vec::new(), capacity, is_truncated: false };
        let mut offer = |level, option, kind, data: &[u8]| {
            if self.options.is_set(level, option) {
                buffer.put(level, kind, data);
            }
        };
        if let Some(credentials) = envelope.credentials {
            offer(SOL_SOCKET, SO_PASSCRED, SCM_CREDENTIALS, credentials.as_bytes());
        }
        let Some(IpHeader { to, hop_limit, traffic_class }) = envelope.header else {
            return buffer;
        };
        let index = interface_of(to);
        let info = In6Pktinfo { ipi6_addr: as_ipv6(to).octets(), ipi6_ifindex: index };
        offer(IPPROTO_IPV6, IPV6_RECVPKTINFO, IPV6_PKTINFO, info.as_bytes());
        if let IpAddr::V4(to) = to {
            let info =
                InPktinfo { ipi_ifindex: index, ipi_spec_dst: to.octets(), ipi_addr: to.octets() };
            offer(IPPROTO_IP, IP_PKTINFO, IP_PKTINFO, info.as_bytes());
            offer(IPPROTO_IP, IP_RECVTTL, IP_TTL, hop_limit.as_bytes());
            offer(IPPROTO_IP, IP_RECVTOS, IP_TOS, &[traffic_class as u8]);
        } else {
            offer(IPPROTO_IPV6, IPV6_RECVHOPLIMIT, IPV6_HOPLIMIT, hop_limit.as_bytes());
            offer(IPPROTO_IPV6, IPV6_RECVTCLASS, IPV6_TCLASS, traffic_class.as_bytes());
        }
        buffer
    }
}

impl Sockets {
    pub fn check_room_for_rights(&self, count: usize) -> Result<(), Errno> {
        let has_room = self.rights_in_flight + count <= MAX_RIGHTS_IN_FLIGHT;
        if has_room { Ok(()) } else { Err(Errno(libc::ETOOMANYREFS)) }
    }

    /// Ends the flight of these rights. Returns the objects to which they held a reference.
    pub fn release_rights(&mut self, rights: Vec<Right>) -> Vec<ObjectId> {
        self.rights_in_flight -= rights.len();
        let objects = rights.into_iter().filter_map(|right| match right {
            Right::Virtual(object) => Some(object),
            Right::Host(_) => None,
        });
        objects.collect()
    }
}
