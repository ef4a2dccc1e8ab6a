//! Ancillary data (cmsg(3)): descriptors, credentials and the fields of the IP header.

use std::{
    net::IpAddr,
    os::fd::{AsFd as _, OwnedFd},
    sync::Arc,
};

use retrial_trap::Syscall;

use super::{
    Family, Socket, SocketId,
    address::{as_ipv6, field},
    inbox::{Envelope, IpHeader},
};
use crate::{descriptors::ObjectId, errno::Errno, kernel::Kernel};

/// The size of `struct cmsghdr`, and the alignment of each.
const HEADER_BYTES: usize = 16;
const ALIGNMENT: usize = 8;

/// The limit on the ancillary data of a message, in bytes (`net.core.optmem_max`).
const MAX_CONTROL_BYTES: u64 = 20_480;

/// The limit on descriptors in one message (`SCM_MAX_FD`).
const MAX_RIGHTS: usize = 253;

/// The limit on descriptors in flight. This process holds those of the host meanwhile.
const MAX_RIGHTS_IN_FLIGHT: usize = 512;

/// `net.ipv4.ip_default_ttl`.
pub(super) const DEFAULT_HOP_LIMIT: i32 = 64;

/// `struct ucred`, with virtual ids.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Credentials {
    pub process: i32,
    pub user: u32,
    pub group: u32,
}

impl Credentials {
    pub fn encode(self) -> Vec<u8> {
        [self.process.to_ne_bytes(), self.user.to_ne_bytes(), self.group.to_ne_bytes()].concat()
    }
}

/// An open file description on its way to another process (`SCM_RIGHTS`).
#[derive(Clone)]
pub(super) enum Right {
    /// The message holds a reference to the object.
    Virtual(ObjectId),
    Host(Arc<OwnedFd>),
}

/// The ancillary data that a sender supplies.
#[derive(Default)]
pub(super) struct Control {
    pub descriptors: Vec<i32>,
    pub credentials: Option<Credentials>,
    hop_limit: Option<i32>,
    traffic_class: Option<i32>,
}

/// The ancillary data for a receiver.
pub(super) struct ControlBuffer {
    pub bytes: Vec<u8>,
    capacity: usize,
    /// `MSG_CTRUNC`.
    pub is_truncated: bool,
}

impl ControlBuffer {
    pub fn new(capacity: usize) -> ControlBuffer {
        ControlBuffer { bytes: Vec::new(), capacity, is_truncated: false }
    }

    fn room(&self) -> usize {
        self.capacity - self.bytes.len()
    }

    /// Adds as much of an item as fits.
    fn put(&mut self, level: i32, kind: i32, data: &[u8]) {
        let length = (HEADER_BYTES + data.len()).min(self.room());
        self.is_truncated |= length < HEADER_BYTES + data.len();
        if length >= HEADER_BYTES {
            self.bytes.extend(length.to_ne_bytes());
            self.bytes.extend([level, kind].map(i32::to_ne_bytes).as_flattened());
            self.bytes.extend(&data[..length - HEADER_BYTES]);
            self.bytes.resize(self.bytes.len().next_multiple_of(ALIGNMENT).min(self.capacity), 0);
        }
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
}

/// Decodes a hop limit or traffic class, where -1 asks for the default.
fn header_field(data: &[u8]) -> Result<Option<i32>, Errno> {
    match data.try_into().map(i32::from_ne_bytes) {
        Ok(-1) => Ok(None),
        Ok(value @ 0..=255) => Ok(Some(value)),
        _ => Err(Errno(libc::EINVAL)),
    }
}

impl Kernel {
    /// Returns the credentials of the calling process.
    pub(super) fn credentials(&self) -> Credentials {
        let (user, group) = self.sandbox.user();
        Credentials { process: self.process().virtual_pid, user, group }
    }

    /// Reads and checks the ancillary data of sendmsg(2). Items of another family's levels are ignored.
    pub(super) fn read_control(
        &mut self,
        family: Family,
        address: u64,
        length: u64,
    ) -> Result<Control, Errno> {
        if length > MAX_CONTROL_BYTES {
            return Err(Errno(libc::ENOBUFS));
        }
        let invalid = Errno(libc::EINVAL);
        let bytes = self.read_bytes(address, length as usize)?;
        let mut rest = &bytes[..];
        let mut control = Control::default();
        while rest.len() >= HEADER_BYTES {
            let length = usize::from_ne_bytes(field(rest, 0)?);
            let data = rest.get(HEADER_BYTES..length).ok_or(invalid)?;
            let (level, kind) = (field(rest, 8)?, field(rest, 12)?);
            match (family, i32::from_ne_bytes(level), i32::from_ne_bytes(kind)) {
                (Family::Unix, libc::SOL_SOCKET, libc::SCM_RIGHTS) => {
                    let numbers = data.as_chunks().0.iter().copied().map(i32::from_ne_bytes);
                    control.descriptors.extend(numbers);
                }
                (Family::Unix, libc::SOL_SOCKET, libc::SCM_CREDENTIALS) => {
                    // An ordinary user may only state the truth.
                    let own = self.credentials();
                    if data != own.encode() {
                        return Err(if data.len() == 12 { Errno(libc::EPERM) } else { invalid });
                    }
                    control.credentials = Some(own);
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

    /// Takes hold of the caller's descriptors, for a message.
    pub(super) fn acquire_rights(&mut self, numbers: &[i32]) -> Result<Vec<Right>, Errno> {
        if self.sockets.rights_in_flight + numbers.len() > MAX_RIGHTS_IN_FLIGHT {
            return Err(Errno(libc::ETOOMANYREFS));
        }
        let mut rights = Vec::new();
        for number in numbers.iter().map(|number| *number as u64) {
            rights.push(if self.is_host_fd(number) {
                let copy = self.duplicate_from_program(number).ok_or(Errno(libc::EBADF))?;
                Right::Host(Arc::new(copy))
            } else {
                Right::Virtual(self.object(number)?)
            });
        }
        for right in &rights {
            if let Right::Virtual(object) = right {
                self.opened(*object).references += 1;
            }
        }
        self.sockets.rights_in_flight += rights.len();
        Ok(rights)
    }

    /// Lets go of the descriptors of a message that has been received or discarded.
    pub(super) fn release_rights(&mut self, rights: Vec<Right>) {
        if rights.is_empty() {
            return;
        }
        self.sockets.rights_in_flight -= rights.len();
        let objects = rights.into_iter().filter_map(|right| match right {
            Right::Virtual(object) => Some(object),
            Right::Host(_) => None,
        });
        self.release_all(objects.collect());
    }

    /// Gives the caller a descriptor for a right; `None` if it has too many.
    fn install_right(
        &mut self,
        call: &Syscall,
        right: &Right,
        closes_on_exec: bool,
    ) -> Option<i32> {
        match right {
            Right::Virtual(object) => self.allocate_fd(*object, closes_on_exec, 0).ok(),
            Right::Host(file) => {
                self.supervisor.install_fd(call, file.as_fd(), closes_on_exec).ok()
            }
        }
    }

    /// Fills in the ancillary data that the socket has asked for, and installs the descriptors that fit. `flags` are
    /// those of recvmsg(2).
    pub(super) fn fill_control(
        &mut self,
        call: &Syscall,
        id: SocketId,
        envelope: &Envelope,
        flags: i32,
        buffer: &mut ControlBuffer,
    ) {
        let options = &self.sockets[id].options;
        if let Some(credentials) = envelope.credentials
            && options.is_set(libc::SOL_SOCKET, libc::SO_PASSCRED)
        {
            buffer.put(libc::SOL_SOCKET, libc::SCM_CREDENTIALS, &credentials.encode());
        }
        if let Some(header) = envelope.header {
            for (level, option, kind, data) in self.header_items(header) {
                if options.is_set(level, option) {
                    buffer.put(level, kind, &data);
                }
            }
        }
        let fitting = buffer.room().saturating_sub(HEADER_BYTES) / size_of::<i32>();
        let closes_on_exec = flags & libc::MSG_CMSG_CLOEXEC != 0;
        let rights = envelope.rights.iter().take(fitting);
        let numbers = rights.map_while(|right| self.install_right(call, right, closes_on_exec));
        let numbers: Vec<[u8; 4]> = numbers.map(i32::to_ne_bytes).collect();
        buffer.is_truncated |= numbers.len() < envelope.rights.len();
        if !numbers.is_empty() {
            buffer.put(libc::SOL_SOCKET, libc::SCM_RIGHTS, numbers.as_flattened());
        }
    }

    /// Returns what an IP header can be reported as: the level, the option that asks for it, the type and the data.
    fn header_items(&self, header: IpHeader) -> Vec<(i32, i32, i32, Vec<u8>)> {
        let interface = self.interface_of(header.to).to_ne_bytes();
        let hop_limit = header.hop_limit.to_ne_bytes().to_vec();
        let (four, six) = (libc::IPPROTO_IP, libc::IPPROTO_IPV6);
        let destination = [&as_ipv6(header.to).octets()[..], &interface].concat();
        let mut items = vec![(six, libc::IPV6_RECVPKTINFO, libc::IPV6_PKTINFO, destination)];
        match header.to {
            IpAddr::V4(to) => items.extend([
                (
                    four,
                    libc::IP_PKTINFO,
                    libc::IP_PKTINFO,
                    [interface, to.octets(), to.octets()].concat(),
                ),
                (four, libc::IP_RECVTTL, libc::IP_TTL, hop_limit),
                (four, libc::IP_RECVTOS, libc::IP_TOS, vec![header.traffic_class as u8]),
            ]),
            IpAddr::V6(_) => items.extend([
                (six, libc::IPV6_RECVHOPLIMIT, libc::IPV6_HOPLIMIT, hop_limit),
                (
                    six,
                    libc::IPV6_RECVTCLASS,
                    libc::IPV6_TCLASS,
                    header.traffic_class.to_ne_bytes().to_vec(),
                ),
            ]),
        }
        items
    }
}
